/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/mount/patrol.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/scrub_notes.h"
#include "base/text.h"
#include "vmfs/core.h"
#include "vmfs/mount/patrol_step.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>

#define ATTRIBUTE_EVERY "trusted.botella.scrub-every"
#define ATTRIBUTE_CLEAN "trusted.botella.scrub-clean"
#define DEFAULT_EVERY_S (UINT64_C(7) * 24 * 3600)
#define LOOK_S UINT64_C(600) /* between two reads of the schedule */

struct patrol {
    struct patrol_config config;
    struct patrol_state state;
    pthread_t thread;
    pthread_mutex_t mutex; /* guards the rest */
    pthread_cond_t changed;
    bool is_woken, is_stopped;
};

/* --- the schedule ----------------------------------------------------------------------------- */

static int
load_text(struct vmfs_volume *vol, const char *name, char *to, size_t size)
{
    struct vmfs_inode *root;
    size_t length = 0;

    int error = vmfs_inode_get(vol, vmfs_root(vol), 0, &root);
    if (error)
        return error;
    error = vmfs_getxattr(root, name, to, size - 1, &length);
    vmfs_inode_put(root);

    to[error ? 0 : length] = '\0';
    return error;
}

static uint64_t
load(struct vmfs_volume *vol, const char *name, uint64_t fallback)
{
    char text[24];
    uint64_t value;

    if (load_text(vol, name, text, sizeof text) || text_u64(text, &value) || value > INT64_MAX)
        return fallback;
    return value;
}

static int
store(struct vmfs_volume *vol, const char *name, uint64_t value)
{
    struct vmfs_inode *root;
    char text[24];
    int length = snprintf(text, sizeof text, "%llu", (unsigned long long)value);

    int error = vmfs_inode_get(vol, vmfs_root(vol), 0, &root);
    if (error)
        return error;

    error = vmfs_setxattr(root, name, text, (size_t)length, 0);
    if (!error)
        error = vmfs_fsync(root, false);
    vmfs_inode_put(root);
    return error;
}

struct patrol_schedule
patrol_read_schedule(struct vmfs_volume *vol)
{
    return (struct patrol_schedule){
        .every_s = load(vol, ATTRIBUTE_EVERY, DEFAULT_EVERY_S),
        .clean_s = load(vol, ATTRIBUTE_CLEAN, 0),
        .data_ended_s = load(vol, SCRUB_NOTE_ENDED, 0),
    };
}

int
patrol_read_tally(struct vmfs_volume *vol, char *to, size_t size)
{
    int error = load_text(vol, SCRUB_NOTE_TALLY, to, size);
    return error == -ENODATA ? 0 : error;
}

int
patrol_set_interval(struct patrol *patrol, uint64_t every_s)
{
    int error = store(patrol->config.vol, ATTRIBUTE_EVERY, every_s);
    if (error)
        return error;

    SCOPED_LOCK(&patrol->mutex);
    patrol->is_woken = true;
    pthread_cond_signal(&patrol->changed);
    return 0;
}

/* --- the thread ------------------------------------------------------------------------------- */

static unsigned
rank_of(struct lockspace *ls)
{
    struct lock_slot_info slots[LOCK_SLOTS_MAX];
    int count = lockspace_slots(ls, slots, LOCK_SLOTS_MAX);
    unsigned rank = 0;

    for (int i = 0; i < count && !slots[i].mine; i++)
        rank += slots[i].state == LOCK_SLOT_ACTIVE;
    return rank;
}

/* Scrubs if that is due.  Returns the seconds until the next look. */
static uint64_t
look(struct patrol *patrol)
{
    const struct patrol_config *config = &patrol->config;
    struct vmfs_volume *vol = config->vol;
    if (vmfs_check(vol) || lockspace_is_suspended(vol->ls))
        return LOOK_S;

    const struct patrol_schedule schedule = patrol_read_schedule(vol);
    const struct patrol_facts facts = {
        .now_s = clock_now_ns() / NS_PER_S,
        .wall_s = (uint64_t)clock_wall_ns() / NS_PER_S,
        .clean_s = schedule.clean_s,
        .every_s = schedule.every_s,
        .rank = rank_of(vol->ls),
        .knows_damage = config->knows_damage(config->arg),
        .has_needed_mirror = atomic_load(&vol->wants_scrub),
    };
    uint64_t clean_s = schedule.clean_s;
    if (patrol_step(&patrol->state, &facts)) {
        if (config->scrub(config->arg))
            clean_s = facts.wall_s;
        patrol->state = (struct patrol_state){ .idle_since_s = clock_now_ns() / NS_PER_S };
    }

    /* Without the record, the other hosts and our next mount look for the damage too. */
    if (config->knows_damage(config->arg))
        clean_s = 0;
    int error = clean_s == schedule.clean_s ? 0 : store(vol, ATTRIBUTE_CLEAN, clean_s);
    if (error)
        log_warn("volume %s: the outcome of its scrub cannot be stored: %s", vol->super.label,
                 bot_strerror(error));

    return schedule.every_s ? MIN_OF(schedule.every_s, LOOK_S) : LOOK_S;
}

/* Returns false when the thread is to end. */
static bool
rest(struct patrol *patrol, uint64_t seconds)
{
    const struct timespec until = clock_monotonic_after_ms(seconds * 1000);
    int error = 0;

    SCOPED_LOCK(&patrol->mutex);
    while (!patrol->is_woken && !patrol->is_stopped && !error)
        error = pthread_cond_clockwait(&patrol->changed, &patrol->mutex, CLOCK_MONOTONIC, &until);
    patrol->is_woken = false;
    return !patrol->is_stopped;
}

static void *
run(void *patrol)
{
    uint64_t seconds = LOOK_S;
    while (rest(patrol, seconds))
        seconds = look(patrol);
    return NULL;
}

int
patrol_start(const struct patrol_config *config, struct patrol **ret_patrol)
{
    struct patrol *patrol = malloc(sizeof *patrol);
    if (!patrol)
        return -ENOMEM;

    *patrol = (struct patrol){
        .config = *config,
        .state.idle_since_s = clock_now_ns() / NS_PER_S,
        .mutex = PTHREAD_MUTEX_INITIALIZER,
        .changed = PTHREAD_COND_INITIALIZER,
    };
    int error = -pthread_create(&patrol->thread, NULL, run, patrol);
    if (error) {
        free(patrol);
        return error;
    }

    *ret_patrol = patrol;
    return 0;
}

void
patrol_stop(struct patrol *patrol)
{
    if (!patrol)
        return;

    pthread_mutex_lock(&patrol->mutex);
    patrol->is_stopped = true;
    pthread_cond_signal(&patrol->changed);
    pthread_mutex_unlock(&patrol->mutex);

    pthread_join(patrol->thread, NULL);
    pthread_cond_destroy(&patrol->changed);
    pthread_mutex_destroy(&patrol->mutex);
    free(patrol);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/mount/upkeep.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "vmfs/format/mirror.h"
#include "vmfs/format/wanted_copy.h"
#include "vmfs/fsck/gaps.h"
#include "vmfs/fsck/start.h"
#include "vmfs/guest/wanted.h"
#include "vmfs/space/twin.h"
#include "vmfs/volume/feature.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>

#define ROUND_MS 5000U
#define BREATH_MS 200U /* between two steps of a long closing of gaps */

enum job { JOB_START, JOB_FEATURES, JOB_WANTED, JOB_GAPS, JOBS };

struct upkeep {
    struct vmfs_volume *vol;
    struct vmfs_gaps *gaps;
    pthread_t thread;

    /* The thread's. */
    struct vmfs_start start;
    struct vmfs_features features;
    bool owes_copies; /* guests may have been started before the volume kept desired states twice */
    int told[JOBS];   /* the last error of each */

    pthread_mutex_t mutex; /* guards the rest */
    pthread_cond_t changed;
    bool is_stopped, may_add;
    struct vmfs_features shown;
    uint64_t mirrored_ms; /* when all metadata was last seen to have its mirror, or the mount */
};

/* --- the status ------------------------------------------------------------------------------- */

/* Why some metadata has one copy, as volume-calls.md names it; NULL if none has. */
static const char *
reason_of(const struct vmfs_super *super, const struct vmfs_features *features,
          const struct vmfs_gaps_count *gaps, bool lacks_twin)
{
    if (!vmfs_has_mirror(super) && features->grow_bytes)
        return "no_room";
    if (!vmfs_feature_is_on(super, VMFS_INCOMPAT_MIRROR))
        return features->awaits_hosts ? "hosts" : "copying";
    if (gaps->starved)
        return "full";
    if (gaps->blocks)
        return !vmfs_full_mirror_is_on(super) && features->awaits_hosts ? "hosts" : "copying";
    if (lacks_twin)
        return "journal";
    return gaps->unchecked ? "checking" : NULL;
}

/* With the mutex. */
static const char *
judge(struct upkeep *upkeep, struct vmfs_gaps_count *ret_gaps)
{
    const struct vmfs_super *super = &upkeep->vol->super;

    *ret_gaps = (struct vmfs_gaps_count){};
    if (vmfs_feature_is_on(super, VMFS_INCOMPAT_MIRROR))
        *ret_gaps = vmfs_gaps_count(upkeep->gaps);

    const char *reason = reason_of(super, &upkeep->shown, ret_gaps,
                                   vmfs_twin_is_missing(upkeep->vol));
    if (!reason)
        upkeep->mirrored_ms = clock_now_ms();
    return reason;
}

void
upkeep_add_status(struct upkeep *upkeep, json_t *status)
{
    struct vmfs_gaps_count gaps;

    SCOPED_LOCK(&upkeep->mutex);
    const char *reason = judge(upkeep, &gaps);
    json_object_set_new(status, "metadata_mirror", json_boolean(!reason));
    if (!upkeep->vol->read_only && !vmfs_full_mirror_is_on(&upkeep->vol->super))
        json_object_set_new(status, "upgrade", json_string(upkeep->may_add ? "allowed" : "held"));
    if (!reason)
        return;

    uint64_t age_ms = clock_now_ms() - upkeep->mirrored_ms;
    json_t *why = json_pack("{s:s, s:I}", "reason", reason, "age_ms", (json_int_t)age_ms);
    if (gaps.blocks)
        json_object_set_new(why, "blocks", json_integer((json_int_t)gaps.blocks));
    if (!vmfs_has_mirror(&upkeep->vol->super) && upkeep->shown.grow_bytes)
        json_object_set_new(why, "grow_bytes", json_integer((json_int_t)upkeep->shown.grow_bytes));
    json_object_set_new(status, "one_copy", why);
}

void
upkeep_allow_features(struct upkeep *upkeep)
{
    SCOPED_LOCK(&upkeep->mutex);
    upkeep->may_add = true;
}

/* --- the thread ------------------------------------------------------------------------------- */

static void
tell(struct upkeep *upkeep, enum job job, int error)
{
    static const char *const texts[JOBS] = {
        [JOB_START] = "its first 8 MiB cannot be checked or healed",
        [JOB_FEATURES] = "it cannot be upgraded yet",
        [JOB_WANTED] = "the desired states of its guests cannot be copied yet",
        [JOB_GAPS] = "its metadata mirror cannot be completed yet",
    };
    if (error == -EAGAIN || error == -ECANCELED || error == BOT_ELOCKED || vmfs_check(upkeep->vol))
        return;

    if (error && error != upkeep->told[job])
        log_warn("volume %s: %s: %s", upkeep->vol->super.label, texts[job], bot_strerror(error));
    upkeep->told[job] = error;
}

static void
add_features(struct upkeep *upkeep)
{
    pthread_mutex_lock(&upkeep->mutex);
    upkeep->features.may_add = upkeep->may_add;
    pthread_mutex_unlock(&upkeep->mutex);

    tell(upkeep, JOB_FEATURES, vmfs_features_step(upkeep->vol, &upkeep->features));

    SCOPED_LOCK(&upkeep->mutex);
    upkeep->shown = upkeep->features;
}

static void
copy_wanted(struct upkeep *upkeep)
{
    if (!upkeep->owes_copies || !vmfs_keeps_wanted_copies(&upkeep->vol->super))
        return;

    int error = vmfs_wanted_copy_all(upkeep->vol);
    upkeep->owes_copies = error != 0;
    tell(upkeep, JOB_WANTED, error);
}

/* Returns whether gaps are left that could be closed now. */
static bool
work(struct upkeep *upkeep, bool is_round)
{
    struct vmfs_volume *vol = upkeep->vol;
    if (vmfs_check(vol) || (!vol->read_only && lockspace_is_suspended(vol->ls)))
        return false;

    if (is_round && !vol->read_only)
        tell(upkeep, JOB_START, vmfs_start_look(vol, &upkeep->start));
    if (is_round) {
        add_features(upkeep);
        copy_wanted(upkeep);
    }

    bool has_more;
    tell(upkeep, JOB_GAPS, vmfs_gaps_step(upkeep->gaps, clock_now_ms(), &has_more));

    struct vmfs_gaps_count gaps;
    SCOPED_LOCK(&upkeep->mutex);
    (void)judge(upkeep, &gaps);
    return has_more;
}

/* Returns false when the thread is to end. */
static bool
rest(struct upkeep *upkeep, uint64_t ms)
{
    const struct timespec until = clock_monotonic_after_ms(ms);
    int error = 0;

    SCOPED_LOCK(&upkeep->mutex);
    while (!upkeep->is_stopped && !error)
        error = pthread_cond_clockwait(&upkeep->changed, &upkeep->mutex, CLOCK_MONOTONIC, &until);
    return !upkeep->is_stopped;
}

/* The first round waits too, as a mount is usually followed by the start of guests. */
static void *
run(void *upkeep)
{
    uint64_t round_ms = 0;
    bool has_more = false;

    while (rest(upkeep, has_more ? BREATH_MS : ROUND_MS)) {
        bool is_round = !has_more || clock_now_ms() >= round_ms + ROUND_MS;
        has_more = work(upkeep, is_round);
        if (is_round)
            round_ms = clock_now_ms();
    }
    return NULL;
}

int
upkeep_start(struct vmfs_volume *vol, struct upkeep **ret_upkeep)
{
    struct upkeep *upkeep = malloc(sizeof *upkeep);
    if (!upkeep)
        return -ENOMEM;

    *upkeep = (struct upkeep){
        .vol = vol,
        .owes_copies = !vol->read_only && !vmfs_keeps_wanted_copies(&vol->super),
        .mutex = PTHREAD_MUTEX_INITIALIZER,
        .changed = PTHREAD_COND_INITIALIZER,
        .shown.awaits_hosts = true,
        .mirrored_ms = clock_now_ms(),
    };
    int error = vmfs_gaps_open(vol, &upkeep->gaps);
    if (!error)
        error = -pthread_create(&upkeep->thread, NULL, run, upkeep);
    if (error) {
        vmfs_gaps_close(upkeep->gaps);
        free(upkeep);
        return error;
    }

    *ret_upkeep = upkeep;
    return 0;
}

void
upkeep_stop(struct upkeep *upkeep)
{
    if (!upkeep)
        return;

    vmfs_gaps_stop(upkeep->gaps);
    pthread_mutex_lock(&upkeep->mutex);
    upkeep->is_stopped = true;
    pthread_cond_signal(&upkeep->changed);
    pthread_mutex_unlock(&upkeep->mutex);

    pthread_join(upkeep->thread, NULL);
    vmfs_gaps_close(upkeep->gaps);
    pthread_cond_destroy(&upkeep->changed);
    pthread_mutex_destroy(&upkeep->mutex);
    free(upkeep);
}

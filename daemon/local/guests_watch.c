/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/local/guests_watch.h"

#include "base/clock.h"
#include "base/read_batch.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/worker.h"
#include "daemon/local/guests.h"
#include "hypervisor/files/guest_folder.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define FAULT_SIZE 240
#define CHECK_INTERVAL_MS 1000 /* between two checks in the whole cluster, on average */

/* One running guest in one round. */
struct watched {
    struct watched *next;
    char name[GUEST_NAME_SIZE], uuid[37], volume[GUEST_PATH_SIZE], folder[GUEST_PATH_SIZE * 2];
    char images[GUEST_CDROMS_MAX][GUEST_PATH_SIZE], boot[2][GUEST_PATH_SIZE]; /* "": none */

    bool due;
    uint64_t checked_ms;
    bool image_missing[GUEST_CDROMS_MAX], boot_missing[2];
    struct stat read;       /* guest.conf when it was last found good, to skip reading it */
    char fault[FAULT_SIZE]; /* of guest.conf; "": none */
};

struct round {
    struct guests_watch *watch;
    struct watched *guests;
    uint64_t period_ms; /* between two checks of one guest */
};

struct guests_watch {
    struct guest_host *host;
    struct worker *worker;
    struct round *last; /* the latest that has ended, or NULL */
    bool busy;          /* the thread has a round */
};

/* --- on the thread ---------------------------------------------------------------------------- */

static bool
is_unchanged(const struct stat *a, const struct stat *b)
{
    return a->st_ino == b->st_ino && a->st_size == b->st_size &&
           a->st_mtim.tv_sec == b->st_mtim.tv_sec && a->st_mtim.tv_nsec == b->st_mtim.tv_nsec;
}

static void
compare(struct watched *guest, const struct guest_conf *conf)
{
    if (strcmp(conf->name, guest->name) || strcasecmp(conf->uuid, guest->uuid))
        snprintf(guest->fault, FAULT_SIZE, "name must be %s and uuid %s", guest->name, guest->uuid);
    for (unsigned n = 0; n < GUEST_DISKS_MAX && !guest->fault[0]; n++)
        if (guest_folder_lacks_disk(guest->folder, conf, n))
            snprintf(guest->fault, FAULT_SIZE, "disk.%u.file does not exist", n);
        else if (guest_folder_check_disk(guest->folder, conf, n, NULL, 0))
            snprintf(guest->fault, FAULT_SIZE, "disk.%u.file is not a raw image", n);
}

static void
check_definition(struct watched *guest)
{
    char path[GUEST_FOLDER_PATH_SIZE];
    struct stat st = { 0 };
    int error = stat(guest_folder_path(guest->folder, GUEST_CONF_NAME, path), &st) ? -errno : 0;
    if (!error && is_unchanged(&st, &guest->read))
        return;

    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    if (!error)
        error = conf ? guest_conf_read(path, NULL, conf) : -ENOMEM;

    /* Other errors are the volume's, which has alarms of its own. */
    if (!error)
        compare(guest, conf);
    else if (error == -ENOENT)
        snprintf(guest->fault, FAULT_SIZE, "the file is missing");
    else if (error == BOT_ECONFIG || error == BOT_EVERSION || error == -EFBIG)
        snprintf(guest->fault, FAULT_SIZE, "see botella check %s", guest->name);

    bool is_good = !error && !guest->fault[0];
    guest->read = is_good ? st : (struct stat){ 0 };
}

static void
round_work(void *arg)
{
    const struct round *round = arg;
    for (struct watched *guest = round->guests; guest; guest = guest->next) {
        if (!guest->due)
            continue;

        guest->fault[0] = '\0';
        read_batch_begin(guest->volume);
        read_batch_guest(guest->volume, guest->name);
        check_definition(guest);
        for (size_t n = 0; n < ARRAY_SIZE(guest->images); n++)
            guest->image_missing[n] = guest_folder_lacks(guest->folder, guest->images[n]);
        for (size_t n = 0; n < ARRAY_SIZE(guest->boot); n++)
            guest->boot_missing[n] = guest_folder_lacks(guest->folder, guest->boot[n]);
        read_batch_end(guest->volume);
    }
}

static void
round_free(void *arg)
{
    struct round *round = arg;
    while (round && round->guests) {
        struct watched *guest = round->guests;
        round->guests = guest->next;
        free(guest);
    }
    free(round);
}

/* --- on the loop ------------------------------------------------------------------------------ */

static void
round_done(void *arg)
{
    struct round *round = arg;
    round_free(round->watch->last);
    round->watch->last = round;
    round->watch->busy = false;
}

static bool
uses_same_files(const struct watched *a, const struct watched *b)
{
    return !strcmp(a->folder, b->folder) && !strcmp(a->uuid, b->uuid) &&
           !memcmp(a->images, b->images, sizeof a->images) &&
           !memcmp(a->boot, b->boot, sizeof a->boot);
}

static void
add_guest(void *arg, struct guest *guest)
{
    struct round *round = arg;
    const struct qemu_config *resolved = guest_resolved(guest);
    enum guest_state state = guest_machine(guest)->state;
    if (!resolved || (state != GUEST_RUNNING && state != GUEST_PAUSED))
        return;

    struct watched *new = calloc(1, sizeof *new);
    if (!new)
        return;

    const struct guest_conf *conf = &resolved->conf;
    snprintf(new->name, sizeof new->name, "%s", guest_name(guest));
    snprintf(new->volume, sizeof new->volume, "%s", guest_volume(guest));
    snprintf(new->folder, sizeof new->folder, "%s", guest_directory(guest));
    memcpy(new->uuid, conf->uuid, sizeof new->uuid);
    memcpy(new->boot[0], conf->boot_kernel, GUEST_PATH_SIZE);
    memcpy(new->boot[1], conf->boot_initrd, GUEST_PATH_SIZE);
    for (unsigned n = 0; n < GUEST_CDROMS_MAX; n++)
        if (conf->cdroms[n].media == GUEST_MEDIA_INSERTED)
            memcpy(new->images[n], conf->cdroms[n].file, GUEST_PATH_SIZE);

    /* A guest whose files are the same keeps its findings and the time of its last check. */
    const struct round *last = round->watch->last;
    for (const struct watched *old = last ? last->guests : NULL; old; old = old->next)
        if (uses_same_files(old, new))
            *new = *old;

    new->due = !new->checked_ms || clock_now_ms() - new->checked_ms >= round->period_ms;
    if (new->due)
        new->checked_ms = clock_now_ms();
    new->next = round->guests;
    round->guests = new;
}

void
guests_watch_tick(struct guests_watch *watch, size_t running_in_cluster)
{
    struct round *round = watch->busy ? NULL : calloc(1, sizeof *round);
    if (!round)
        return;

    round->watch = watch;
    round->period_ms = running_in_cluster * CHECK_INTERVAL_MS;
    guest_host_each(watch->host, add_guest, round);

    int error = worker_submit(watch->worker, round_work, round_done, round_free, round);
    watch->busy = !error;
    if (error)
        round_free(round);
}

void
guests_watch_alarms(const struct guests_watch *watch, const struct agent *agent, json_t *status)
{
    for (const struct watched *g = watch->last ? watch->last->guests : NULL; g; g = g->next) {
        const struct guest *guest = guest_find(watch->host, g->name);
        if (!guest || guest_is_down(guest))
            continue;

        if (g->fault[0])
            alarm_raise(status, ALARM_CONF_INVALID, guests_subject(agent, guest), "why", g->fault);
        for (size_t n = 0; n < ARRAY_SIZE(g->images); n++)
            if (g->image_missing[n])
                alarm_raise(status, ALARM_IMAGE_MISSING, guests_subject(agent, guest), "file",
                            g->images[n]);
        for (size_t n = 0; n < ARRAY_SIZE(g->boot); n++)
            if (g->boot_missing[n])
                alarm_raise(status, ALARM_BOOT_FILE_MISSING, guests_subject(agent, guest), "file",
                            g->boot[n]);
    }
}

int
guests_watch_open(qb_loop_t *loop, struct guest_host *host, struct guests_watch **ret_watch)
{
    struct guests_watch *watch = calloc(1, sizeof *watch);
    if (!watch)
        return -ENOMEM;

    int error = worker_open(loop, &watch->worker);
    if (error) {
        free(watch);
        return error;
    }

    watch->host = host;
    *ret_watch = watch;
    return 0;
}

void
guests_watch_close(struct guests_watch *watch)
{
    if (!watch)
        return;
    worker_close(watch->worker);
    round_free(watch->last);
    free(watch);
}

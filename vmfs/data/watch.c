/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The threads that watch descriptors for the front ends.  That of the LUN's queue is the first, and
 * the only one by default.  Others plan requests and pass them to it; it runs all completions.
 */
#include "base/scope.h"
#include "lun/engine.h"
#include "vmfs/data/data.h"

#include <errno.h>

struct vmfs_watchers {
    unsigned count;
    _Atomic unsigned turn;
    struct engine *engines[VMFS_DATA_THREADS_MAX];
};

static uint64_t
no_timer(void *arg, uint64_t now_ns)
{
    (void)arg, (void)now_ns;
    return UINT64_MAX;
}

static bool
never_busy(void *arg)
{
    (void)arg;
    return false;
}

int
vmfs_watchers_open(struct vmfs_volume *vol, unsigned threads)
{
    static const struct engine_ops ops = { .tick = no_timer, .busy = never_busy };
    if (threads <= 1)
        return 0;
    struct vmfs_watchers *watchers = vol->watchers = calloc(1, sizeof *watchers);
    int err = watchers ? 0 : -ENOMEM;
    while (!err && watchers->count + 1 < MIN_OF(threads, VMFS_DATA_THREADS_MAX)) {
        err = engine_open(&ops, NULL, &watchers->engines[watchers->count]);
        watchers->count += !err;
    }
    return err;
}

void
vmfs_watchers_close(struct vmfs_volume *vol)
{
    for (unsigned i = 0; vol->watchers && i < vol->watchers->count; i++)
        engine_close(vol->watchers->engines[i]);
    free(vol->watchers);
    vol->watchers = NULL;
}

int
vmfs_io_watch(struct vmfs_volume *vol, struct lun_watch *watch)
{
    int err = lun_queue_watch(vol->queue, watch);
    if (err == -EOPNOTSUPP)
        vol->cannot_watch = true;
    return err;
}

int
vmfs_io_watch_any(struct vmfs_volume *vol, struct lun_watch *watch)
{
    struct vmfs_watchers *watchers = vol->watchers;
    if (!watchers)
        return vmfs_io_watch(vol, watch);
    return engine_watch(watchers->engines[watchers->turn++ % watchers->count], watch);
}

bool
vmfs_io_can_watch(struct vmfs_volume *vol)
{
    return !vol->cannot_watch;
}

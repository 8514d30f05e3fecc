/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * snapshot.hold and snapshot.release: one instant on several hosts or volumes.
 *
 * After its snapshot, the I/O of a file stays held until all other snapshots have been taken.  So
 * none of them has a write that depends on a write which another one lacks.
 */
#include "vmfs/mount/ctl.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/rpc.h"
#include "base/scope.h"

#include <errno.h>
#include <pthread.h>
#include <string.h>

#define HOLD_MS 1000 /* if the caller has died */
#define HOLD_MAX_MS 10000

struct hold {
    struct hold *next;
    const struct vmfs_volume *vol;
    const char *snapshot;
    struct vmfs_ctl_job *job;
    bool is_released;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t released = PTHREAD_COND_INITIALIZER;
static struct hold *holds;

static void
await_release(void *arg)
{
    struct hold *hold = arg;
    uint64_t ms = MIN_OF(array_time_scale(HOLD_MS), (uint64_t)HOLD_MAX_MS);
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += (time_t)(ms / 1000);

    SCOPED_LOCK(&mutex);
    hold->next = holds;
    holds = hold;

    vmfs_ctl_job_progress(hold->job, json_pack("{s:b}", "held", true));
    while (!hold->is_released &&
           !pthread_cond_clockwait(&released, &mutex, CLOCK_MONOTONIC, &until))
        continue;

    struct hold **link = &holds;
    while (*link != hold)
        link = &(*link)->next;
    *link = hold->next;
}

int
vmfs_ctl_snapshot_hold(struct vmfs_volume *vol, const json_t *args, struct vmfs_ctl_job *job,
                       json_t **ret_result)
{
    struct hold hold = { .vol = vol, .snapshot = rpc_args_text(args, "snapshot"), .job = job };
    if (!json_object_get(args, "paths") || json_object_get(args, "guest"))
        return -EINVAL;

    int err = vmfs_ctl_snapshot_create_held(vol, args, await_release, &hold, ret_result);
    if (!err)
        json_object_set_new(*ret_result, "released", json_boolean(hold.is_released));
    return err;
}

int
vmfs_ctl_snapshot_release(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    const char *snapshot = rpc_args_text(args, "snapshot");
    if (!snapshot)
        return -EINVAL;

    SCOPED_LOCK(&mutex);
    for (struct hold *hold = holds; hold; hold = hold->next)
        if (hold->vol == vol && strcmp(hold->snapshot, snapshot) == 0)
            hold->is_released = true;
    pthread_cond_broadcast(&released);
    *ret_result = json_object();
    return 0;
}

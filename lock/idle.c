/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "lock/idle.h"

#include "base/log.h"
#include "lock/slot.h"

#include <errno.h>

#define HOST_BITS UINT64_C(0xffffffffff) /* of a leaving host's key */
#define IDLE UINT64_C(0x69646c652e)      /* "idle." */
#define TRIES 5

uint64_t
lock_idle_key(uint16_t volume_key)
{
    static const uint8_t any_host[16];
    return (slot_leave_key(volume_key, any_host) & ~HOST_BITS) | IDLE;
}

bool
lock_key_is_idle(uint64_t key)
{
    uint16_t volume_key = (uint16_t)(key >> 48);
    return volume_key != 0 && key == lock_idle_key(volume_key);
}

bool
lock_keys_are_idle(const struct lun_pr *keys)
{
    if (keys->key_count == 0 || keys->key_count > LUN_PR_KEYS_MAX)
        return false;

    for (unsigned i = 0; i < keys->key_count; i++)
        if (!lock_key_is_idle(keys->keys[i]))
            return false;
    return true;
}

static int
run(struct lun_queue *queue, enum lun_op op, struct lun_pr *pr)
{
    int result = BOT_EATTENTION;
    for (unsigned i = 0; i < TRIES && result == BOT_EATTENTION; i++)
        result = lun_run(queue, &(struct lun_io){ .op = op, .pr = pr });
    return result < 0 ? result : 0;
}

struct census {
    bool is_idle;
    unsigned count;
    uint64_t first_key;
};

static int
count_keys(struct lun_queue *queue, struct census *ret_census)
{
    uint64_t keys[LUN_PR_KEYS_MAX];
    struct lun_pr pr = { .keys = keys };

    *ret_census = (struct census){ 0 };
    int error = run(queue, LUN_PR_READ_KEYS, &pr);
    if (error)
        return error == -EOPNOTSUPP ? 0 : error;

    ret_census->is_idle = lock_keys_are_idle(&pr);
    ret_census->count = pr.key_count;
    ret_census->first_key = pr.key_count ? keys[0] : 0;
    return 0;
}

/* Key 0 unregisters.  The last registration decides for all whether they outlive a power loss. */
static int
set_key(struct lun_queue *queue, uint64_t key)
{
    struct lun_pr pr = { .new_key = key, .aptpl = true };
    if (run(queue, LUN_PR_REGISTER, &pr) == 0)
        return 0;

    pr.aptpl = false;
    return run(queue, LUN_PR_REGISTER, &pr);
}

int
lock_idle_look(struct lun_queue *queue)
{
    struct census census;
    int error = count_keys(queue, &census);
    return error ? error : census.is_idle;
}

int
lock_idle_enter(struct lun_queue *queue, struct lock_visit *ret_visit)
{
    struct census before, after;

    *ret_visit = (struct lock_visit){ 0 };
    int error = count_keys(queue, &before);
    if (error || !before.is_idle)
        return error;

    error = set_key(queue, before.first_key);
    if (!error)
        error = count_keys(queue, &after);
    if (error)
        return error;

    /* The sessions of a block device are also those of this host's mounts and other tools. */
    bool is_shared = queue->lun->info.reach == LUN_REACH_BLOCK;
    if (is_shared)
        return after.is_idle ? 0 : BOT_ERESERVED;

    /* A host that has joined just now may have missed our key. */
    if (!after.is_idle)
        return set_key(queue, 0);

    /* A session that was registered already may be the one that keeps the LUN reserved. */
    if (after.count > before.count)
        ret_visit->queue = queue;
    return 0;
}

void
lock_idle_leave(struct lock_visit *visit)
{
    int error = visit->queue ? set_key(visit->queue, 0) : 0;
    if (error)
        log_debug("lock: a tool's key stays until the next mount: %s", bot_strerror(error));
    visit->queue = NULL;
}

/* It preempts, as a CLEAR would also remove the keys of a host that joins just now. */
int
lock_idle_release(struct lun_queue *queue)
{
    struct census census;
    struct lun_pr pr = { 0 };

    int error = count_keys(queue, &census);
    if (error || !census.is_idle)
        return error;
    error = run(queue, LUN_PR_READ_RESERVATION, &pr);
    if (error)
        return error;

    pr = (struct lun_pr){ .key = census.first_key + 1,
                          .victim = census.first_key,
                          .type = pr.held ? pr.type : LUN_PR_WRITE_EXCLUSIVE_REGISTRANTS_ONLY };
    error = set_key(queue, pr.key);
    if (error)
        return error;

    /* A conflict: the idle key was this session's own, or a host has taken it over. */
    error = run(queue, LUN_PR_PREEMPT, &pr);
    int left = set_key(queue, 0);
    if (error && error != BOT_ERESERVED)
        return error;
    return left ? left : 1;
}

static int
reserve(struct lun_queue *queue, const struct lock_geometry *geometry)
{
    struct lun_pr pr = { .key = lock_idle_key(geometry->volume_key),
                         .type = (enum lun_pr_type)geometry->pr_type };
    struct census census;

    int error = count_keys(queue, &census);
    if (error || census.count > 0)
        return error;

    error = set_key(queue, pr.key);
    return error ? error : run(queue, LUN_PR_RESERVE, &pr);
}

int
lock_idle_reserve(struct lun *lun, const struct lock_geometry *geometry)
{
    struct lun_queue *queue;
    if (geometry->fence != LOCK_FENCE_PR)
        return 0;

    /* LIO would ignore the visits of tools if the holder had their initiator name. */
    int error = lun_queue_open(lun, &(struct lun_queue_options){ .role = "beat" }, &queue);
    if (error)
        return error;

    error = reserve(queue, geometry);
    lun_queue_close(queue);
    return error;
}

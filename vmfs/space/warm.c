/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/space/warm.h"

#include "base/clock.h"
#include "base/scope.h"

#define TX_BLOCKS 16U

uint64_t
vmfs_warm_room(struct vmfs_groups *groups, uint64_t number)
{
    uint64_t most = VMFS_WARM_BYTES >> groups->vol->super.cluster_shift;
    uint64_t room = MIN_OF(groups->demand + groups->last_demand, most);

    for (struct vmfs_group *one = TAILQ_FIRST(&groups->owned); one; one = TAILQ_NEXT(one, link))
        room -= MIN_OF(room, (uint64_t)one->warm_count);
    return groups->vol->lun->info.can_unmap && vmfs_group_if_owned(groups, number) ? room : 0;
}

void
vmfs_warm_set(struct vmfs_group *group, uint32_t from, uint32_t count, bool warm)
{
    for (uint32_t n = from; n < from + count && (warm || group->warm_count); n++) {
        group->warm_count += (uint32_t)warm - bits_get(group->warm, n);
        bits_set(group->warm, n, warm);
    }
}

static bool
is_usable(const struct vmfs_group *group, uint32_t n)
{
    return bits_get(group->warm, n) && !bits_get(group->promised, n) &&
           !bits_get(group->bitmap->bitmap->bits, n);
}

struct vmfs_group *
vmfs_warm_find(struct vmfs_groups *groups, uint32_t want, uint32_t *ret_from)
{
    uint32_t end = groups->vol->super.group_clusters;

    groups->demand += want;
    for (struct vmfs_group *one = TAILQ_FIRST(&groups->owned); one; one = TAILQ_NEXT(one, link)) {
        uint32_t n = one->warm_count ? bits_find(one->warm, 0, end, true) : end;
        while (n < end && !is_usable(one, n))
            n = bits_find(one->warm, n + 1, end, true);
        *ret_from = n;
        if (n < end)
            return one;
    }
    return NULL;
}

/* Returns 1 if there was a run to queue. */
static int
queue_run(struct vmfs_groups *groups)
{
    const struct vmfs_super *super = &groups->vol->super;
    uint32_t from = 0, count = 0;
    struct vmfs_tx *tx;

    int err = vmfs_tx_begin(groups->vol, TX_BLOCKS, &tx);
    if (err)
        return err;

    struct vmfs_group *group = vmfs_warm_find(groups, 0, &from);
    if (!group) {
        vmfs_tx_abort(tx);
        return 0;
    }
    while (from + count < super->group_clusters && is_usable(group, from + count))
        count++;

    /* The free queue takes only clusters that are in use. */
    err = vmfs_group_mark(tx, group, from, count);
    if (!err)
        err = vmfs_free_clusters(tx, vmfs_group_first_cluster(super, group->number) + from, count);
    if (err) {
        vmfs_tx_abort(tx);
        return err;
    }

    (void)vmfs_tx_commit(tx);
    return 1;
}

int
vmfs_warm_expire(struct vmfs_groups *groups, bool now)
{
    if (!now && clock_now_ms() < groups->demand_ends_ms)
        return 0;

    uint64_t demand = atomic_exchange(&groups->demand, 0);
    bool has_ended = now ? demand || groups->last_demand : !demand && groups->last_demand;
    groups->last_demand = now ? 0 : demand;
    groups->demand_ends_ms = clock_now_ms() + VMFS_WARM_PERIOD_MS;
    if (!has_ended)
        return 0;

    int result;
    do
        result = queue_run(groups);
    while (result > 0);
    return result;
}

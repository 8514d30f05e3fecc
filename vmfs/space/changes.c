/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How hosts agree on free space without reading every group again and again.
 *
 * Each slot has a block of change counters (format.md, section 6).  A host that has changed a group
 * brings its summary home, and then increments the group's counter in its own block.  All hosts sum
 * these blocks, and read the groups whose sum has changed.  The counters are only hints: any
 * content is valid, and the free-space thread still visits all groups slowly.
 */
#include "vmfs/space/group_private.h"

#include "base/clock.h"
#include "base/scope.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#define GROUPS_PER_COUNTER 8u
#define LATE_PARTS 128u /* all hosts together announce at most this part of the volume late */
#define HOSTS_MIN 8u
#define LARGE_MS 2000u
#define SMALL_MS 30000u

_Static_assert(GROUPS_COUNTERS * sizeof(__le16) == VMFS_BLOCK_BYTES, "the counters fill a block");
_Static_assert(LOCK_SLOTS_MAX <= VMFS_MIB / 4 / VMFS_BLOCK_BYTES, "all slots have room");

static uint32_t
counter_of(uint64_t number)
{
    return (uint32_t)(number / GROUPS_PER_COUNTER % GROUPS_COUNTERS);
}

void
vmfs_groups_changed(struct vmfs_groups *groups, uint64_t number, uint32_t clusters)
{
    SCOPED_LOCK(&groups->mutex);
    if (!groups->changes.clusters)
        groups->changes.since_ms = clock_now_ms();
    groups->changes.clusters += clusters;
    bits_set(groups->changes.counters, counter_of(number), true);
}

static bool
take_if_due(struct vmfs_groups *groups, bool now, struct vmfs_group_changes *ret_changes)
{
    SCOPED_LOCK(&groups->mutex);
    const struct vmfs_super *super = &groups->vol->super;
    uint64_t large = groups->usable * super->group_clusters / LATE_PARTS /
                     MAX_OF((unsigned)super->slot_count, HOSTS_MIN);
    uint64_t delay_ms = groups->changes.clusters >= large ? LARGE_MS : SMALL_MS;

    if (!groups->changes.clusters || (!now && clock_now_ms() - groups->changes.since_ms < delay_ms))
        return false;

    *ret_changes = groups->changes;
    memset(&groups->changes, 0, sizeof groups->changes);
    return true;
}

static void
put_back(struct vmfs_groups *groups, const struct vmfs_group_changes *changes)
{
    SCOPED_LOCK(&groups->mutex);
    groups->changes.since_ms = clock_now_ms();
    groups->changes.clusters += changes->clusters;
    for (size_t n = 0; n < sizeof changes->counters; n++)
        groups->changes.counters[n] |= changes->counters[n];
}

static int
increment(struct vmfs_volume *vol, const struct vmfs_group_changes *changes)
{
    uint64_t slot = lockspace_self(vol->ls).slot;
    uint64_t offset = VMFS_CHANGES_OFFSET + slot * VMFS_BLOCK_BYTES;
    CLEANUP_FREE __le16 *counters = aligned_alloc(VMFS_BLOCK_BYTES, VMFS_BLOCK_BYTES);
    if (!counters)
        return -ENOMEM;

    int err = lun_read(vol->queue, offset, counters, VMFS_BLOCK_BYTES);
    if (err)
        return err;

    for (uint32_t n = 0; n < GROUPS_COUNTERS; n++)
        counters[n] = htole16((uint16_t)(le16toh(counters[n]) + bits_get(changes->counters, n)));
    return lun_write(vol->queue, offset, counters, VMFS_BLOCK_BYTES, false);
}

int
vmfs_groups_announce(struct vmfs_volume *vol, bool now)
{
    struct vmfs_group_changes changes;

    if (!vol->groups)
        return 0;

    SCOPED_LOCK(&vol->groups->announcing);
    if (!take_if_due(vol->groups, now, &changes))
        return 0;

    struct vmfs_tx *tx;
    int err = vmfs_tx_begin(vol, 0, &tx); /* waits for the one that noted the last change */
    if (!err) {
        vmfs_tx_abort(tx);
        err = vmfs_checkpoint(vol, NULL);
    }

    if (!err)
        err = increment(vol, &changes);
    if (err)
        put_back(vol->groups, &changes);
    return err;
}

static void
mark_stale(struct vmfs_groups *groups, const __le16 *counters, uint64_t begun)
{
    uint16_t sums[GROUPS_COUNTERS] = { 0 };
    for (size_t n = 0; n < (size_t)groups->vol->super.slot_count * GROUPS_COUNTERS; n++)
        sums[n % GROUPS_COUNTERS] = (uint16_t)(sums[n % GROUPS_COUNTERS] + le16toh(counters[n]));

    SCOPED_LOCK(&groups->mutex);
    for (uint64_t n = 0; n < groups->begun; n++)
        if (groups->table[n] && sums[counter_of(n)] != groups->sums[counter_of(n)])
            groups->table[n]->stale = true;
    memcpy(groups->sums, sums, sizeof sums);
    groups->begun = MAX_OF(groups->begun, begun);
}

int
vmfs_groups_refresh(struct vmfs_volume *vol)
{
    size_t size = (size_t)vol->super.slot_count * VMFS_BLOCK_BYTES;
    CLEANUP_FREE __le16 *counters = aligned_alloc(VMFS_BLOCK_BYTES, size);
    if (!counters)
        return -ENOMEM;

    uint64_t begun = 0;
    int err = lun_read(vol->queue, VMFS_CHANGES_OFFSET, counters, size);
    if (!err)
        err = vmfs_groups_read_begun(vol, &begun);
    if (err)
        return err;

    mark_stale(vol->groups, counters, begun);
    return vmfs_groups_look_unseen(vol->groups, GROUPS_LOOK_MAX, true);
}

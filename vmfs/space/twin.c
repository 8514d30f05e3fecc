/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/space/twin.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "vmfs/meta/heal.h"
#include "vmfs/meta/journal.h"
#include "vmfs/meta/journal_ring.h"
#include "vmfs/meta/journal_survey.h"
#include "vmfs/space/group_private.h"
#include "vmfs/space/reserve.h"

#include <endian.h>
#include <errno.h>

#define DISTANCE_PARTS 16U /* of the volume; mkfs begins a quarter of a small one */
#define DISTANCE_BYTES_MAX (1ULL << 30)
#define GROUPS_READ_MAX 64U /* in one attempt */
#define RETRY_MS 30000U
#define TX_BLOCKS 16U

static uint32_t
twin_clusters(const struct vmfs_volume *vol)
{
    return (uint32_t)(vmfs_journal_place_of(vol)->bytes >> vol->super.cluster_shift);
}

static uint64_t
distance_from_journal(const struct vmfs_volume *vol, uint64_t offset)
{
    uint64_t journal = vmfs_journal_place_of(vol)->offset;
    return offset > journal ? offset - journal : journal - offset;
}

static uint64_t
journal_group(const struct vmfs_volume *vol)
{
    return vmfs_group_of_block(&vol->super, vmfs_journal_place_of(vol)->offset >> VMFS_BLOCK_SHIFT);
}

bool
vmfs_twin_fits(const struct vmfs_volume *vol, const struct vmfs_disk_run *run)
{
    const struct vmfs_super *super = &vol->super;
    uint64_t start = le64toh(run->start);
    uint64_t group = vmfs_group_of_cluster(super, start);

    if (le32toh(run->kind) != VMFS_RUN_CLUSTERS || le32toh(run->count) != twin_clusters(vol) ||
        group == VMFS_GROUP_NONE || group == journal_group(vol))
        return false;

    uint64_t offset = start << super->cluster_shift;
    for (unsigned n = 0; journal_twin_place(super, group, n); n++)
        if (journal_twin_place(super, group, n) == offset)
            return true;
    return false;
}

/* --- in one group ----------------------------------------------------------------------------- */

static bool
is_distant(const struct vmfs_volume *vol, uint64_t offset)
{
    uint64_t least = MIN_OF(vol->super.size_bytes / DISTANCE_PARTS, DISTANCE_BYTES_MAX);
    return distance_from_journal(vol, offset) >= least;
}

/* The last space of a volume is for guests, and for the journals of other hosts. */
static bool
can_spare(const struct vmfs_volume *vol, uint32_t free_clusters)
{
    return free_clusters >= 2 * twin_clusters(vol);
}

/* The first cluster, within the group, of a distant place that is free in 'bits' and, if that is
 * given, in 'promised'; 0: there is none. */
static uint32_t
find_place(const struct vmfs_volume *vol, uint64_t group, const uint8_t *bits,
           const uint8_t *promised)
{
    const struct vmfs_super *super = &vol->super;
    uint64_t offset;

    if (!can_spare(vol, super->group_clusters - bits_count(bits, 0, super->group_clusters)))
        return 0;

    for (unsigned n = 0; (offset = journal_twin_place(super, group, n)); n++) {
        uint64_t start = offset >> super->cluster_shift;
        uint32_t from = (uint32_t)(start - vmfs_group_first_cluster(super, group));
        uint32_t to = from + twin_clusters(vol);

        if (!is_distant(vol, offset) || !vmfs_clusters_are_valid(super, start, to - from))
            continue;
        if (bits_find(bits, from, to, true) == to &&
            (!promised || bits_find(promised, from, to, true) == to))
            return from;
    }
    return 0;
}

static int
allocate(struct vmfs_volume *vol, struct vmfs_group *group, uint64_t *ret_start)
{
    struct vmfs_tx *tx;
    int err = vmfs_tx_begin(vol, TX_BLOCKS, &tx);
    if (err)
        return err;

    uint32_t from = 0;
    if (group->owned)
        from = find_place(vol, group->number, group->bitmap->bitmap->bits, group->promised);
    uint64_t start = vmfs_group_first_cluster(&vol->super, group->number) + from;

    err = from ? vmfs_group_mark(tx, group, from, twin_clusters(vol)) : -ENOSPC;
    if (!err)
        err = vmfs_reserve_add_twin(tx, start, twin_clusters(vol));
    if (err) {
        vmfs_tx_abort(tx);
        return err;
    }

    *ret_start = start;
    return vmfs_sync(vol, vmfs_tx_commit(tx));
}

/* The group was taken only for the twin, and another host may need it. */
static int
give_back(struct vmfs_volume *vol, struct vmfs_group *group)
{
    struct vmfs_lock *lock;
    struct vmfs_tx *tx;
    int err = vmfs_tx_begin(vol, 1, &tx);
    if (err)
        return err;

    bool gives = group->owned && !group->promised_count;
    if (gives)
        vmfs_group_disown(vol->groups, group);
    (void)vmfs_tx_commit(tx);
    if (!gives)
        return 0;

    /* As the only group that is known, it would be the first choice for data. */
    pthread_mutex_lock(&vol->groups->mutex);
    group->seen = false;
    pthread_mutex_unlock(&vol->groups->mutex);

    err = vmfs_lock_get(vol, vmfs_group_lock_address(&vol->super, group->number), &lock);
    if (err)
        return err;
    err = vmfs_lock_try_release(vol, lock);
    vmfs_lock_put(vol, lock);
    return err;
}

/* Its bitmap is read without the lock first, so that only a promising group is taken. */
static bool
is_promising(struct vmfs_volume *vol, uint64_t number)
{
    alignas(VMFS_BLOCK_BYTES) struct vmfs_disk_bitmap bitmap;
    uint64_t block = vmfs_group_block(&vol->super, number, VMFS_GROUP_BITMAP);
    bool is_damaged;

    return !vmfs_heal_read(vol, block, &bitmap, &is_damaged) &&
           find_place(vol, number, bitmap.bits, NULL);
}

/* -ENOSPC: this group will not do. */
static int
try_group(struct vmfs_volume *vol, uint64_t number, uint64_t *ret_start)
{
    struct vmfs_group *group = vmfs_group_find(vol->groups, number);
    if (!group)
        return -ENOMEM;
    if (group->owned)
        return allocate(vol, group, ret_start);
    if (!is_promising(vol, number) || vmfs_groups_try_one(vol->groups, group))
        return -ENOSPC;

    int err = allocate(vol, group, ret_start);
    int given = give_back(vol, group);
    return err ? err : given;
}

/* --- in the volume ---------------------------------------------------------------------------- */

static bool
may_have_room(struct vmfs_volume *vol, uint64_t number)
{
    SCOPED_LOCK(&vol->groups->mutex);
    const struct vmfs_group *group = vol->groups->table[number];

    if (number == journal_group(vol))
        return false;
    return !group || group->owned || !group->seen ||
           (!group->damaged && can_spare(vol, group->seen_free));
}

/* From both ends towards the journal, the more distant first. */
static int
try_begun_groups(struct vmfs_volume *vol, uint64_t *ret_start)
{
    uint64_t home = journal_group(vol);
    uint64_t low = 0;
    uint64_t high = vol->groups->begun;
    unsigned tried = 0;
    int err = -ENOSPC;

    while (low < high && tried < GROUPS_READ_MAX && err == -ENOSPC) {
        bool is_low_farther = home + home >= low + high;
        uint64_t number = is_low_farther ? low++ : --high;
        if (!may_have_room(vol, number))
            continue;

        tried++;
        err = try_group(vol, number, ret_start);
    }
    return err;
}

static int
try_new_group(struct vmfs_volume *vol, uint64_t *ret_start)
{
    uint64_t number = vol->groups->begun;
    int err = vmfs_groups_begin_new(vol->groups);
    if (err)
        return err > 0 ? -ENOSPC : err;

    struct vmfs_group *group = vmfs_group_find(vol->groups, number);
    if (!group)
        return -ENOMEM;
    err = allocate(vol, group, ret_start);
    int given = give_back(vol, group);
    return err ? err : given;
}

/* The next groups may be too near to the journal, so it goes on past those. */
static int
try_new_groups(struct vmfs_volume *vol, uint64_t *ret_start)
{
    for (;;) {
        uint64_t number = vol->groups->begun;
        int err = try_new_group(vol, ret_start);
        if (err != -ENOSPC || vol->groups->begun == number ||
            is_distant(vol, vmfs_group_lock_address(&vol->super, number)))
            return err;
    }
}

static int
fill(struct vmfs_volume *vol, uint64_t offset)
{
    const struct journal_place *place = vmfs_journal_place_of(vol);

    int err = journal_ring_clear_anchor(vol->queue, offset);
    if (!err)
        err = journal_ring_fill(vol->queue, place, offset, 0, journal_ring_bytes(place));

    /* It could still land, on commits or after the twin was freed. */
    if (err == BOT_EUNKNOWN)
        vmfs_volume_fail(vol, err);
    return err;
}

static int
attach(struct vmfs_volume *vol)
{
    struct vmfs_journal_stats stats;
    uint64_t start;
    bool is_filled = false;

    int err = vmfs_reserve_find_twin(vol, &start);
    if (err)
        return err;

    uint64_t offset = start << vol->super.cluster_shift;
    vmfs_journal_stats(vol, &stats);
    if (stats.twin && stats.twin == offset)
        return 0;

    if (start) {
        err = journal_ring_is_filled(vol->queue, vmfs_journal_place_of(vol), offset, &is_filled);
    } else {
        err = try_begun_groups(vol, &start);
        if (err == -ENOSPC)
            err = try_new_groups(vol, &start);
        offset = start << vol->super.cluster_shift;
    }

    if (!err && !is_filled)
        err = fill(vol, offset);
    return err ? err : vmfs_journal_set_twin(vol, offset);
}

static int
attempt(struct vmfs_volume *vol)
{
    int err = attach(vol);

    vol->groups->twin_due_ms = err ? clock_now_ms() + RETRY_MS : 0;
    return err;
}

int
vmfs_twin_open(struct vmfs_volume *vol)
{
    int err = attempt(vol);
    if (err && !atomic_load(&vol->failed))
        log_warn("volume %s: this host's journal has no second copy yet: %s", vol->super.label,
                 bot_strerror(err));

    /* A host that has written nothing else needs no groups and no stocks. */
    SCOPED_LOCK(&vol->groups->mutex);
    vol->groups->active = vol->groups->hungry = false;
    return atomic_load(&vol->failed);
}

int
vmfs_twin_stock(struct vmfs_volume *vol)
{
    uint64_t due_ms = vol->groups->twin_due_ms;
    if (!due_ms || clock_now_ms() < due_ms)
        return 0;

    int err = attempt(vol);
    if (!err)
        log_note("volume %s: this host's journal has its second copy now", vol->super.label);
    return err;
}

bool
vmfs_twin_is_missing(struct vmfs_volume *vol)
{
    struct vmfs_journal_stats stats;
    if (vol->read_only)
        return false;

    vmfs_journal_stats(vol, &stats);
    return !stats.twin;
}

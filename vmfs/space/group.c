/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which groups are ours, and counters.
 *
 *      table[number] -> struct vmfs_group      made when first looked at
 *      owned list                              lock begun, bitmap, summary and chunk map referenced
 *
 * A group stays owned until another host wants it, or this one has too many: taking a group costs I/O, so hosts keep to
 * different ones.  Failure modes: a group whose blocks cannot be read or are damaged is never used again by this host (fsck
 * tells more); all others go on.
 */
#include "vmfs/space/group_private.h"
#include "vmfs/format/mirror.h"
#include "vmfs/format/super.h"
#include "vmfs/meta/heal.h"
#include "vmfs/meta/vlock.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define SPACE_PATIENCE_MS   5000u       /* how long a write waits for what hosts are freeing */
#define SPACE_FULL_MS       1000u       /* ... and when none is seen to: their queues may not be at home yet */
#define SPACE_RESERVE_MS    20000u      /* ... and for the reserve, which hosts that are short take from each other */
#define SPACE_LOOK_MS       100u

static _Thread_local uint64_t floor_met;        /* vmfs_groups_starve() */
static _Thread_local uint32_t kind_wanted;      /* vmfs_groups_want_mirrored() */

struct vmfs_group *
vmfs_group_find(struct vmfs_groups *groups, uint64_t number)
{
    assert(number < groups->vol->super.group_count);
    SCOPED_LOCK(&groups->mutex);
    struct vmfs_group *group = groups->table[number];
    if (group)
        return group;
    group = calloc(1, sizeof *group);
    if (!group)
        return NULL;
    group->number = number;
    groups->table[number] = group;
    return group;
}

struct vmfs_group *
vmfs_group_if_owned(struct vmfs_groups *groups, uint64_t number)
{
    if (number == VMFS_GROUP_NONE)
        return NULL;
    SCOPED_LOCK(&groups->mutex);
    struct vmfs_group *group = groups->table[number];
    return group && group->owned ? group : NULL;
}

void
vmfs_group_end_lock(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    int err = vmfs_lock_end(vol, lock, VMFS_LOCK_WRITE);
    assert(err == 0 || atomic_load(&vol->failed));      /* the end of a WRITE does not fail */
    vmfs_lock_put(vol, lock);
}

/* --- owning ----------------------------------------------------------------------------------------------------------------- */

static void
put_buffers(struct vmfs_volume *vol, struct vmfs_group *group)
{
    vmfs_buf_put(vol, group->bitmap);
    vmfs_buf_put(vol, group->summary);
    vmfs_buf_put(vol, group->chunkmap);
    group->bitmap = group->summary = group->chunkmap = NULL;
}

bool
vmfs_group_fits(const struct vmfs_super *super, const struct vmfs_disk_bitmap *bitmap, const struct vmfs_disk_summary *summary,
                const struct vmfs_disk_bitmap *chunkmap)
{
    uint32_t clusters = super->group_clusters, chunks = bits_count(chunkmap->bits, 0, clusters);
    for (uint32_t n = 0; n < clusters; n += 64)
        if (bits_word(chunkmap->bits, n) & ~bits_word(bitmap->bits, n))
            return false;
    return le32toh(summary->clusters_free) <= clusters - bits_count(bitmap->bits, 0, clusters)
        && le32toh(summary->inode_items_free) <= chunks * vmfs_chunk_items(super, VMFS_CHUNK_INODES)
        && le32toh(summary->node_items_free) <= chunks * vmfs_chunk_items(super, VMFS_CHUNK_NODES);
}

static int
get_buffers(struct vmfs_volume *vol, struct vmfs_group *group, struct vmfs_lock *lock)
{
    const struct vmfs_super *super = &vol->super;
    uint64_t number = group->number;
    int err = vmfs_buf_get(vol, lock, vmfs_group_block(super, number, VMFS_GROUP_BITMAP), VMFS_BLOCK_BITMAP, number,
                           &group->bitmap);
    if (!err)
        err = vmfs_buf_get(vol, lock, vmfs_group_block(super, number, VMFS_GROUP_SUMMARY), VMFS_BLOCK_SUMMARY, number,
                           &group->summary);
    if (!err)
        err = vmfs_buf_get(vol, lock, vmfs_group_block(super, number, VMFS_GROUP_CHUNKMAP), VMFS_BLOCK_CHUNKMAP, number,
                           &group->chunkmap);
    if (!err && !vmfs_group_fits(super, group->bitmap->bitmap, group->summary->summary, group->chunkmap->bitmap))
        err = BOT_ECORRUPT;
    if (err)
        put_buffers(vol, group);
    return err;
}

int
vmfs_group_own(struct vmfs_groups *groups, struct vmfs_group *group, struct vmfs_lock *lock)
{
    struct vmfs_volume *vol = groups->vol;
    uint32_t mibs = vol->super.group_clusters / vmfs_mib_clusters(&vol->super);
    assert(!group->owned);
    size_t size = ROUND_UP(vol->super.group_clusters, 64u) / 8;
    uint8_t *reserved = calloc(1, ROUND_UP(mibs, 64u) / 8), *promised = calloc(1, size), *lost = calloc(1, size);
    uint8_t *warm = calloc(1, size), *in_window = calloc(1, ROUND_UP(mibs, 64u) / 8);
    int err = reserved && in_window && promised && lost && warm ? get_buffers(vol, group, lock) : -ENOMEM;
    if (err) {
        free(reserved);
        free(in_window);
        free(promised);
        free(lost);
        free(warm);
        if (err == -ENOMEM)
            return err;
        if (!atomic_load(&vol->failed)) {
            log_err("group %lu cannot be used: %s; run fsck.botella", (unsigned long)group->number, bot_strerror(err));
            SCOPED_LOCK(&groups->mutex);
            group->damaged = true;
        }
        return err;
    }
    SCOPED_LOCK(&groups->mutex);
    group->mib_reserved = reserved;
    group->mib_in_window = in_window;
    group->promised = promised;
    group->lost = lost;
    group->warm = warm;
    group->promised_count = group->warm_count = 0;
    group->lock = lock;
    group->owned = true;
    group->unready_hint = 0;
    group->bare_free[VMFS_CHUNK_INODES] = group->bare_free[VMFS_CHUNK_NODES] = 0;
    group->cluster_hint = group->no_mib.skips = group->no_unreserved.skips = 0;
    group->mib_hint = group->chunk_hint[VMFS_CHUNK_INODES] = group->chunk_hint[VMFS_CHUNK_NODES] = 0;
    TAILQ_INSERT_TAIL(&groups->owned, group, link);
    groups->owned_count++;
    return 0;
}

void
vmfs_group_disown(struct vmfs_groups *groups, struct vmfs_group *group)
{
    struct vmfs_volume *vol = groups->vol;
    struct vmfs_lock *lock = group->lock;
    assert(group->owned);
    vmfs_reservations_drop(groups, group);
    pthread_mutex_lock(&groups->mutex);
    TAILQ_REMOVE(&groups->owned, group, link);
    groups->owned_count--;
    group->owned = false;
    group->wanted = false;
    group->seen = true;
    group->seen_taken = false;
    group->seen_free = vmfs_group_free(group);
    group->seen_inodes = vmfs_group_items_free(group, VMFS_CHUNK_INODES);
    group->seen_nodes = vmfs_group_items_free(group, VMFS_CHUNK_NODES);
    group->seen_mirrored = vmfs_group_is_mirrored(group);
    group->seen_chunks = vmfs_group_inode_chunks(group);
    group->seen_mirror_slots = vmfs_group_mirror_slots(group);
    group->lock = NULL;
    put_buffers(vol, group);
    free(group->mib_reserved);
    free(group->mib_in_window);
    free(group->promised);
    free(group->lost);
    free(group->warm);
    group->mib_reserved = group->mib_in_window = group->promised = group->lost = group->warm = NULL;
    pthread_mutex_unlock(&groups->mutex);
    vmfs_locks_unready(vol, lock->address, lock->address + ((uint64_t)vol->super.group_clusters << vol->super.cluster_shift));
    vmfs_group_end_lock(vol, lock);
}

uint64_t
vmfs_groups_owned_free(const struct vmfs_groups *groups)
{
    const struct vmfs_group *group;
    uint64_t clusters = 0;
    TAILQ_FOREACH(group, &groups->owned, link)
        clusters += vmfs_group_left(group);
    return clusters;
}

uint32_t
vmfs_group_items_mirrored(const struct vmfs_group *group, uint32_t kind)
{
    uint32_t items = kind == VMFS_CHUNK_INODES ? group->seen_inodes : group->seen_nodes;
    bool is_mirrored = group->seen_mirrored;
    if (group->owned) {
        items = vmfs_group_items_free(group, kind);
        is_mirrored = vmfs_group_is_mirrored(group);
    }

    uint32_t bare = is_mirrored ? 0 : group->bare_free[kind];
    return items - MIN_OF(items, bare);
}

uint64_t
vmfs_groups_owned_items(const struct vmfs_groups *groups, uint32_t kind)
{
    const struct vmfs_group *group;
    bool may_be_bare = vmfs_groups_may_go_bare(groups, kind);
    uint64_t items = 0;
    TAILQ_FOREACH(group, &groups->owned, link)
        items += may_be_bare ? vmfs_group_items_free(group, kind) : vmfs_group_items_mirrored(group, kind);
    return items;
}

uint32_t
vmfs_group_chunk_room(const struct vmfs_groups *groups, const struct vmfs_group *group)
{
    uint32_t slots = vmfs_mirror_room(&groups->vol->super, vmfs_group_mirror_slots(group));
    return MIN_OF(slots, vmfs_group_left(group));
}

bool
vmfs_groups_have_chunk_room(const struct vmfs_groups *groups, const struct vmfs_group *except)
{
    const struct vmfs_group *group;
    if (!vmfs_feature_is_on(&groups->vol->super, VMFS_INCOMPAT_MIRROR))
        return true;

    TAILQ_FOREACH(group, &groups->owned, link)
        if (group != except && vmfs_group_chunk_room(groups, group) >= vmfs_mirror_room_low(&groups->vol->super))
            return true;
    return false;
}

bool
vmfs_groups_can_mirror(const struct vmfs_groups *groups, uint32_t kind, const struct vmfs_group *except)
{
    const struct vmfs_super *super = &groups->vol->super;
    if (!vmfs_feature_is_on(super, VMFS_INCOMPAT_MIRROR))
        return true;

    const struct vmfs_group *group;
    uint64_t items = 0;
    TAILQ_FOREACH(group, &groups->owned, link)
        if (group != except)
            items += vmfs_group_items_mirrored(group, kind) + vmfs_group_chunk_room(groups, group) * vmfs_chunk_items(super, kind);
    return items >= (kind == VMFS_CHUNK_NODES ? GROUPS_NODES_LOW : 1);
}

uint64_t
vmfs_groups_floor(const struct vmfs_groups *groups, enum vmfs_use use)
{
    return GROUPS_FLOOR_CLUSTERS + use * groups->small_clusters;
}

uint64_t
vmfs_groups_low_clusters(const struct vmfs_groups *groups)
{
    const struct vmfs_super *super = &groups->vol->super;
    uint64_t low = GROUPS_LOW_BYTES >> super->cluster_shift, half = super->group_clusters / 2;
    return MIN_OF(low, half) + vmfs_groups_floor(groups, VMFS_USE_LARGE);
}

uint64_t
vmfs_groups_window_clusters(const struct vmfs_groups *groups)
{
    const struct vmfs_group *group;
    uint64_t mibs = 0;
    TAILQ_FOREACH(group, &groups->owned, link)
        mibs += group->window_mibs;
    return mibs * vmfs_mib_clusters(&groups->vol->super);
}

/* What windows hold, and a stock for the next ones, which many files may open at once. */
static uint64_t
room_for_windows(const struct vmfs_groups *groups)
{
    uint64_t held = vmfs_groups_window_clusters(groups);
    return held + MIN_OF(held, (uint64_t)groups->vol->super.group_clusters / 2);
}

bool
vmfs_groups_want_more(const struct vmfs_groups *groups)
{
    uint64_t low = vmfs_groups_low_clusters(groups), all = vmfs_groups_owned_free(groups);
    if (all < low || all >= low + room_for_windows(groups))
        return all < low;

    /* With too many, one that has room would be released for each that is taken. */
    const struct vmfs_group *group;
    unsigned roomy = 0;
    TAILQ_FOREACH(group, &groups->owned, link)
        roomy += vmfs_group_left(group) >= vmfs_mib_clusters(&groups->vol->super);
    return roomy < GROUPS_OWNED_MAX * 3 / 4;
}

/* --- giving up -------------------------------------------------------------------------------------------------------------- */

void
vmfs_groups_wanted(struct vmfs_volume *vol, uint64_t address)
{
    struct vmfs_groups *groups = vol->groups;
    uint64_t number = vmfs_group_of_cluster(&vol->super, address >> vol->super.cluster_shift);
    if (!groups || number == VMFS_GROUP_NONE || vmfs_group_lock_address(&vol->super, number) != address)
        return;
    SCOPED_LOCK(&groups->mutex);
    struct vmfs_group *group = groups->table[number];
    if (!group || !group->owned)
        return;
    group->wanted = true;
    groups->asked_ms = clock_now_ms();
    groups->kicked = true;
    pthread_cond_broadcast(&groups->work);
}

/* The next group that another host wants and can have, or NULL. */
static struct vmfs_group *
next_wanted(struct vmfs_groups *groups)
{
    struct vmfs_group *group;
    SCOPED_LOCK(&groups->mutex);
    TAILQ_FOREACH(group, &groups->owned, link)
        if (group->wanted && !group->promised_count)
            return group;
    return NULL;
}

/* Does not take 'group' again just because it is free, for a while. */
static void
leave_alone(struct vmfs_groups *groups, struct vmfs_group *group)
{
    SCOPED_LOCK(&groups->mutex);
    group->not_before_ms = clock_now_ms() + GROUPS_RETRY_MS;
}

int
vmfs_groups_give(struct vmfs_groups *groups)
{
    struct vmfs_group *group;
    while ((group = next_wanted(groups))) {
        struct vmfs_tx *tx;
        int err = vmfs_tx_begin(groups->vol, 1, &tx);   /* nobody is allocating from it now */
        if (err)
            return err;
        bool gives = group->owned && !group->promised_count;
        if (gives)
            vmfs_group_disown(groups, group);
        (void)vmfs_tx_commit(tx);
        if (gives)
            leave_alone(groups, group);
    }
    return 0;
}

/* Free items of metadata count too: they would have to be made again elsewhere. */
static uint64_t
worth_of(const struct vmfs_group *group)
{
    return (uint64_t)vmfs_group_free(group) + vmfs_group_items_free(group, VMFS_CHUNK_INODES)
        + vmfs_group_items_free(group, VMFS_CHUNK_NODES);
}

static bool
is_needed_for_mirrors(const struct vmfs_groups *groups, const struct vmfs_group *group)
{
    for (uint32_t kind = VMFS_CHUNK_INODES; kind <= VMFS_CHUNK_NODES; kind++)
        if (vmfs_groups_can_mirror(groups, kind, NULL) && !vmfs_groups_can_mirror(groups, kind, group))
            return true;
    return vmfs_groups_have_chunk_room(groups, NULL) && !vmfs_groups_have_chunk_room(groups, group);
}

/* The fullest owned group if there are too many, else the emptiest if the others have plenty; in an open transaction. */
static struct vmfs_group *
find_surplus(struct vmfs_groups *groups)
{
    uint64_t low = vmfs_groups_low_clusters(groups), all = vmfs_groups_owned_free(groups);
    struct vmfs_group *group, *best = NULL, *fullest = NULL;
    TAILQ_FOREACH(group, &groups->owned, link) {
        if (group->promised_count || group->warm_count)
            continue;
        if (is_needed_for_mirrors(groups, group))
            continue;           /* it would be taken again at once */
        if (!best || vmfs_group_free(group) > vmfs_group_free(best))
            best = group;
        if (!fullest || worth_of(group) < worth_of(fullest))
            fullest = group;
    }
    if (!best)
        return NULL;
    if (groups->owned_count > GROUPS_OWNED_MAX && (!vmfs_group_free(fullest) || all - vmfs_group_free(fullest) >= low))
        return fullest;
    if (best->window_mibs)
        return NULL;
    return all - vmfs_group_free(best) >= GROUPS_PLENTY * low + room_for_windows(groups) ? best : NULL;
}

int
vmfs_groups_shed(struct vmfs_groups *groups)
{
    struct vmfs_volume *vol = groups->vol;
    for (;;) {
        struct vmfs_lock *lock;
        struct vmfs_tx *tx;
        int err = vmfs_tx_begin(vol, 1, &tx);
        if (err)
            return err;
        struct vmfs_group *group = find_surplus(groups);
        if (group) {
            err = vmfs_lock_get(vol, vmfs_group_lock_address(&vol->super, group->number), &lock);
            if (!err) {
                bool is_roomy = vmfs_group_free(group) >= vol->super.group_clusters / 8;
                vmfs_group_disown(groups, group);
                if (is_roomy)           /* the rest of a full one may be needed at once, when nothing else is left */
                    leave_alone(groups, group);
            }
        }
        (void)vmfs_tx_commit(tx);
        if (!group || err)
            return err;
        /* Who allocates may have taken it again already, and keeps it: then it is not to spare. */
        err = vmfs_lock_try_release(vol, lock);
        vmfs_lock_put(vol, lock);
        if (err)
            return err;
    }
}

int
vmfs_group_ask_lock(struct vmfs_groups *groups, struct vmfs_lock *lock, uint64_t timeout_ms)
{
    uint64_t since_ms = clock_now_ms();
    for (;;) {
        uint64_t until_ms = vmfs_lock_deadline_ms(groups->vol, since_ms, timeout_ms);
        uint64_t now_ms = clock_now_ms(), left_ms = until_ms > now_ms ? until_ms - now_ms : 0;
        int err = vmfs_lock_begin(groups->vol, lock, VMFS_LOCK_WRITE, MIN_OF(left_ms, (uint64_t)GROUPS_ASK_SLICE_MS));
        if (err != BOT_ELOCKED || left_ms == 0)
            return err;
        err = vmfs_groups_give(groups);
        if (err)
            return err;
    }
}

/* --- the thread's ear ------------------------------------------------------------------------------------------------------- */

void
vmfs_groups_kick(struct vmfs_groups *groups, bool hungry)
{
    SCOPED_LOCK(&groups->mutex);
    groups->kicked = groups->active = true;
    groups->hungry = groups->hungry || hungry;
    pthread_cond_broadcast(&groups->work);
}

void
vmfs_groups_starve(struct vmfs_groups *groups, uint64_t floor)
{
    floor_met = floor;
    vmfs_groups_kick(groups, true);
}

void
vmfs_groups_want_mirrored(struct vmfs_groups *groups, uint32_t kind)
{
    kind_wanted = kind;
    groups->wants_mirrored = true;
    vmfs_groups_kick(groups, false);
}

bool
vmfs_space_await_mirror(struct vmfs_volume *vol)
{
    struct vmfs_groups *groups = vol->groups;
    uint32_t kind = kind_wanted;
    if (!kind)
        return false;
    kind_wanted = 0;

    SCOPED_LOCK(&groups->mutex);
    while (!atomic_load(&vol->failed) && !groups->lacks_mirrored[kind] && !vmfs_groups_can_mirror(groups, kind, NULL)) {
        groups->wants_mirrored = groups->kicked = true;
        pthread_cond_broadcast(&groups->work);
        pthread_cond_wait(&groups->progress, &groups->mutex);
    }
    return !atomic_load(&vol->failed);
}

/* Whether a host that is there, we included, has something in its free queue, or files to destroy. */
static bool
somebody_is_freeing(struct vmfs_volume *vol)
{
    size_t size = vol->super.slot_count * (size_t)VMFS_BLOCK_BYTES;
    CLEANUP_FREE uint8_t *roots = aligned_alloc(VMFS_BLOCK_BYTES, size);
    CLEANUP_FREE struct lock_slot_info *infos = calloc(LOCK_SLOTS_MAX, sizeof *infos);
    if (!roots || !infos || lun_read(vol->queue, VMFS_SLOT_OFFSET, roots, size))
        return false;
    int count = lockspace_slots(vol->ls, infos, LOCK_SLOTS_MAX);
    for (int n = 0; n < count; n++) {
        const struct vmfs_disk_slot *root = (const void *)(roots + (unsigned)n * VMFS_BLOCK_BYTES);
        uint64_t block = (VMFS_SLOT_OFFSET >> VMFS_BLOCK_SHIFT) + (unsigned)n;
        if (infos[n].state == LOCK_SLOT_ACTIVE && !vmfs_block_check(&vol->super, root, block, VMFS_BLOCK_SLOT, NULL)
            && (root->queue_entries || root->orphan_head))
            return true;
    }
    return false;
}

/* Waits for two rounds of the thread (the one under way may have begun before what we would like it to see), or until the
 * owned groups have plenty.  Returns whether there is something now that was not there before. */
static bool
wait_for_rounds(struct vmfs_groups *groups, uint64_t floor)
{
    SCOPED_LOCK(&groups->mutex);
    uint64_t until = groups->rounds + 2;
    uint64_t nodes = vmfs_groups_owned_items(groups, VMFS_CHUNK_NODES);
    uint64_t inodes = vmfs_groups_owned_items(groups, VMFS_CHUNK_INODES);
    while (groups->rounds < until && !atomic_load(&groups->vol->failed)) {
        groups->hungry = groups->kicked = true;
        groups->hungry_floor = MAX_OF(groups->hungry_floor, floor);
        pthread_cond_broadcast(&groups->work);
        pthread_cond_wait(&groups->progress, &groups->mutex);
        if (vmfs_groups_owned_free(groups) >= vmfs_groups_low_clusters(groups))
            break;
    }
    return vmfs_groups_owned_free(groups) > floor
        || (nodes == 0 && vmfs_groups_owned_items(groups, VMFS_CHUNK_NODES) > 0)
        || (inodes == 0 && vmfs_groups_owned_items(groups, VMFS_CHUNK_INODES) > 0);
}

bool
vmfs_space_look(struct vmfs_volume *vol)
{
    return wait_for_rounds(vol->groups, vmfs_groups_floor(vol->groups, VMFS_USE_LARGE));
}

static bool
has_reserve_above(struct vmfs_volume *vol, uint64_t floor)
{
    struct vmfs_space space;
    return floor < vmfs_groups_floor(vol->groups, VMFS_USE_LARGE) && !vmfs_groups_space(vol, &space) && space.clusters_free > floor;
}

bool
vmfs_space_is_elsewhere(struct vmfs_volume *vol)
{
    uint64_t floor = MAX_OF(floor_met, (uint64_t)GROUPS_FLOOR_CLUSTERS);
    if (!has_reserve_above(vol, floor))
        return false;
    SCOPED_LOCK(&vol->groups->mutex);
    return vmfs_groups_owned_free(vol->groups) <= floor;
}

int
vmfs_space_wait(struct vmfs_volume *vol)
{
    if (vmfs_space_await_mirror(vol))
        return 0;

    uint64_t began_ms = clock_now_ms(), floor = MAX_OF(floor_met, (uint64_t)GROUPS_FLOOR_CLUSTERS);
    bool freeing = false, reserved = false;
    floor_met = 0;
    for (;;) {
        freeing = freeing || somebody_is_freeing(vol);
        /* Once is enough: a group that another host did not hand over counts as full until it is read again. */
        reserved = reserved || has_reserve_above(vol, floor);
        bool better = wait_for_rounds(vol->groups, floor);
        int failed = atomic_load(&vol->failed);
        if (failed || better)
            return failed;
        uint64_t patience_ms = reserved || has_reserve_above(vol, floor) ? SPACE_RESERVE_MS : freeing ? SPACE_PATIENCE_MS : SPACE_FULL_MS;
        if (clock_now_ms() - began_ms >= array_time_scale(patience_ms))
            return -ENOSPC;
        clock_sleep_ms(SPACE_LOOK_MS);
    }
}

/* --- counters --------------------------------------------------------------------------------------------------------------- */

int
vmfs_groups_space(struct vmfs_volume *vol, struct vmfs_space *ret_space)
{
    struct vmfs_groups *groups = vol->groups;
    const struct vmfs_super *super = &vol->super;
    uint64_t usable = super->group_clusters - 1;
    int err = vmfs_groups_look_unseen(groups, GROUPS_LOOK_MAX, false);
    if (err)
        return err;
    SCOPED_LOCK(&groups->mutex);
    uint64_t count = MAX_OF(groups->usable, groups->begun), chunks = 0;
    struct vmfs_space space = { .clusters = count * usable - vmfs_mirror_hosted_by(super, 0, count), .groups = count };
    space.groups_begun = groups->begun;
    space.groups_owned = groups->owned_count;
    space.clusters_free = (count - groups->begun) * usable - vmfs_mirror_hosted_by(super, groups->begun, count);
    for (uint64_t n = 0; n < groups->begun; n++) {
        const struct vmfs_group *group = groups->table[n];
        if (group && group->owned) {
            space.clusters_free += vmfs_group_free(group);
            space.inodes_free += vmfs_group_items_free(group, VMFS_CHUNK_INODES);
            chunks += vmfs_group_inode_chunks(group);
        } else if (group && group->seen && !group->damaged) {
            space.clusters_free += group->seen_free;
            space.inodes_free += group->seen_inodes;
            chunks += group->seen_chunks;
        }
    }
    space.clusters_for_data = space.clusters_free - MIN_OF(space.clusters_free, vmfs_groups_floor(groups, VMFS_USE_LARGE));
    space.clusters_for_small = space.clusters_free - MIN_OF(space.clusters_free, vmfs_groups_floor(groups, VMFS_USE_SMALL));
    uint64_t inodes = chunks * vmfs_chunk_items(super, VMFS_CHUNK_INODES);
    space.inodes_used = inodes > space.inodes_free ? inodes - space.inodes_free : 0;        /* others change them meanwhile */
    *ret_space = space;
    return 0;
}

/* --- opening and closing ---------------------------------------------------------------------------------------------------- */

int
vmfs_groups_read_begun(struct vmfs_volume *vol, uint64_t *ret_begun)
{
    CLEANUP_FREE struct vmfs_disk_volume *volume = aligned_alloc(VMFS_BLOCK_BYTES, VMFS_BLOCK_BYTES);
    bool is_damaged;
    if (!volume)
        return -ENOMEM;
    int err = BOT_ECHECKSUM;
    for (unsigned round = 0; round < 3 && err; round++)         /* somebody may be writing it */
        err = vmfs_heal_read(vol, VMFS_VOLUME_BLOCK, volume, &is_damaged);
    if (!err)
        *ret_begun = le64toh(volume->groups_begun);
    return err;
}

static void
set_usable(struct vmfs_groups *groups, uint64_t usable)
{
    const struct vmfs_super *super = &groups->vol->super;
    groups->usable = usable;
    groups->small_clusters = MIN_OF(usable * super->group_clusters / GROUPS_SMALL_PARTS, GROUPS_SMALL_BYTES >> super->cluster_shift);
}

int
vmfs_groups_open(struct vmfs_volume *vol)
{
    struct vmfs_groups *groups = calloc(1, sizeof *groups);
    if (!groups)
        return -ENOMEM;
    groups->vol = vol;
    set_usable(groups, vmfs_groups_usable(&vol->super));
    groups->table = calloc(vol->super.group_count, sizeof *groups->table);
    uint64_t begun = 0;
    int err = groups->table ? vmfs_groups_read_begun(vol, &begun) : -ENOMEM;
    groups->begun = begun;
    if (err) {
        free(groups->table);
        free(groups);
        return err;
    }
    pthread_condattr_t attr;
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(&groups->work, &attr);
    pthread_condattr_destroy(&attr);
    pthread_cond_init(&groups->progress, NULL);
    pthread_mutex_init(&groups->mutex, NULL);
    pthread_mutex_init(&groups->announcing, NULL);
    pthread_mutex_init(&groups->beginning, NULL);
    TAILQ_INIT(&groups->owned);
    /* Hosts begin to look at different places, so that they do not all try the same groups. */
    if (vol->ls && !vol->read_only)
        groups->cursor = groups->begun * lockspace_self(vol->ls).slot / vol->super.slot_count;
    vol->groups = groups;
    return 0;
}

/* Others look at these without a lock: each is larger than it was, or the same. */
static void
set_size(struct vmfs_super *mine, const struct vmfs_super *super)
{
    mine->size_bytes = super->size_bytes;
    mine->super2_offset = super->super2_offset;
    mine->group_count = super->group_count;
}

int
vmfs_groups_follow(struct vmfs_volume *vol, const struct vmfs_super *super)
{
    struct vmfs_groups *groups = vol->groups;
    uint64_t known = vol->super.group_count, usable = vmfs_groups_usable(super);
    vmfs_super_follow(&vol->super, super);
    if (super->group_count < known || usable < vmfs_groups_usable(&vol->super))
        return 0;
    if (groups && super->group_count > known) {
        SCOPED_LOCK(&groups->mutex);
        struct vmfs_group **table = reallocarray(groups->table, super->group_count, sizeof *table);
        if (!table)
            return -ENOMEM;
        memset(table + known, 0, (super->group_count - known) * sizeof *table);
        groups->table = table;
    }
    if (super->group_count > known)
        set_size(&vol->super, super);
    vol->super.groups_closed = super->groups_closed;
    if (groups) {
        SCOPED_LOCK(&groups->mutex);
        set_usable(groups, usable);
    }
    return 0;
}

void
vmfs_groups_close(struct vmfs_volume *vol)
{
    struct vmfs_groups *groups = vol->groups;
    struct vmfs_group *group;
    if (!groups)
        return;
    while ((group = TAILQ_FIRST(&groups->owned)))
        vmfs_group_disown(groups, group);
    vol->groups = NULL;
    for (uint64_t n = 0; n < vol->super.group_count; n++)
        free(groups->table[n]);
    pthread_cond_destroy(&groups->work);
    pthread_cond_destroy(&groups->progress);
    pthread_mutex_destroy(&groups->mutex);
    pthread_mutex_destroy(&groups->announcing);
    pthread_mutex_destroy(&groups->beginning);
    free(groups->table);
    free(groups);
}

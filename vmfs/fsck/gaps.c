/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Homes are read without locks, so they may be old.  That can only delay the flag: a header that
 * names a slot has all items that were allocated without it, and an item that names the slot was
 * written after that.
 */
#include "vmfs/fsck/gaps.h"

#include "base/clock.h"
#include "base/scope.h"
#include "vmfs/format/bits.h"
#include "vmfs/format/mirror.h"
#include "vmfs/fsck/fsck_mirror.h"
#include "vmfs/fsck/scrub_heal.h"
#include "vmfs/inode/inode.h"
#include "vmfs/meta/heal.h"
#include "vmfs/space/areas.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>

#define STEP_MS 2000U
#define LOCK_MS 3000U
#define PAUSE_MIN_MS 4000U /* before a group is visited again; it doubles while nothing helps */
#define PAUSE_MAX_MS 60000U
#define SLOT_TRIES 8U /* another host may have emptied the area that we chose */

/* What the last visit has left in a group. */
struct outcome {
    uint32_t blocks, starved;
    uint32_t pause_ms; /* 0: it was never visited */
    uint64_t due_ms;
    uint64_t bare_taken; /* vmfs_areas_bare_taken() before it */
    bool could_close;
};

struct vmfs_gaps {
    struct vmfs_volume *vol;
    pthread_mutex_t mutex; /* for changes of the outcomes, and for other threads that read them */
    struct outcome *outcomes;
    uint64_t outcome_count;
    uint64_t next; /* the group that the next step begins with */
    bool has_own_lists;
    _Atomic bool is_stopped;
};

struct visit {
    struct fsck_cluster cluster;
    alignas(VMFS_BLOCK_BYTES) struct vmfs_disk_bitmap map;
    uint32_t slots[VMFS_GROUP_CLUSTERS_MAX]; /* of the chunks, by cluster of the group */
    struct vmfs_gaps *gaps;
    struct vmfs_volume *vol;
    uint64_t group;
    bool may_close;
    bool serves_empty; /* chunks without an item in use get slots too */
    int slot_error;    /* why no more slots are asked for */
    bool is_flushed;   /* the journal has been emptied since the chunks got their slots */
    uint64_t locked;   /* the last file that another host has kept */
    uint32_t changed;
    bool is_open; /* something keeps the group from being flagged */
    struct outcome outcome;
};

/* --- one item --------------------------------------------------------------------------------- */

static int
name_in(struct vmfs_tx *tx, struct vmfs_lock *lock, uint64_t block, uint32_t slot)
{
    struct vmfs_volume *vol = vmfs_tx_volume(tx);
    struct vmfs_buf *buf;
    int error = vmfs_buf_get(vol, lock, block, 0, 0, &buf);
    if (error) {
        vmfs_tx_abort(tx);
        return error;
    }

    vmfs_tx_set(tx, buf, header->mirror_slot, htole32(slot));
    (void)vmfs_tx_commit(tx);
    vmfs_buf_put(vol, buf);
    return 0;
}

static int
name_own_list(struct vmfs_volume *vol, uint64_t block, uint32_t slot)
{
    struct vmfs_tx *tx;
    int error = vmfs_tx_begin(vol, 1, &tx);
    if (error)
        return error;

    int found = scrub_own_slot_has(vol, block);
    if (found > 0)
        return name_in(tx, NULL, block, slot);

    vmfs_tx_abort(tx);
    return found ? found : -ENOENT;
}

/* Returns 1 if no snapshot shares the node. */
static int
name_if_shared(const struct vmfs_tree *tree, uint64_t block, uint32_t slot)
{
    struct vmfs_volume *vol = tree->vol;
    struct vmfs_buf *node;
    int error = vmfs_buf_get(vol, tree->lock, block, VMFS_BLOCK_EXTENTS, 0, &node);
    if (error)
        return error;

    uint32_t birth = le32toh(node->header->birth);
    if (birth > le32toh(tree->inode->inode->shared_epoch))
        error = 1;
    if (!error && !vmfs_nodes_are_home(vol, tree->lock, birth))
        error = vmfs_checkpoint(vol, tree->lock);
    if (!error)
        error = vmfs_heal_name_slot(vol, node, slot);

    vmfs_buf_put(vol, node);
    return error;
}

static int
name_in_file(const struct vmfs_tree *tree, const struct vmfs_disk_node *item, uint32_t slot)
{
    uint64_t block = le64toh(item->header.block);
    uint16_t type = le16toh(item->header.type);

    int found = type == VMFS_BLOCK_INODE ? 1 : scrub_file_has(tree, item);
    if (found <= 0)
        return found ? found : -ENOENT;

    int result = type == VMFS_BLOCK_EXTENTS ? name_if_shared(tree, block, slot) : 1;
    if (result != 1)
        return result;

    struct vmfs_tx *tx;
    int error = vmfs_tx_begin(tree->vol, 1, &tx);
    return error ? error : name_in(tx, tree->lock, block, slot);
}

/* Makes the valid 'item' name 'slot'.  -ENOENT: nothing leads to it any more. */
static int
name_slot(struct vmfs_volume *vol, const struct vmfs_disk_node *item, uint32_t slot)
{
    uint64_t owner = le64toh(item->header.owner);
    if (owner == lockspace_self(vol->ls).slot)
        return name_own_list(vol, le64toh(item->header.block), slot);
    if (owner < VMFS_SLOTS_MAX)
        return BOT_ELOCKED;

    struct vmfs_inode *inode;
    int error = vmfs_inode_get(vol, owner, 0, &inode);
    if (error)
        return error == -ESTALE ? -ENOENT : error;

    struct vmfs_access access;
    error = vmfs_access_begin_within(&access, inode, VMFS_LOCK_WRITE, true, LOCK_MS);
    if (!error) {
        error = name_in_file(&access.tree, item, slot);
        vmfs_access_close(&access);
    }
    vmfs_inode_put(inode);
    return error == -ESTALE ? -ENOENT : error;
}

/* --- one group -------------------------------------------------------------------------------- */

static uint64_t
header_of(const struct visit *visit, uint32_t n)
{
    const struct vmfs_super *super = &visit->vol->super;
    return vmfs_group_block(super, visit->group, 0) + (uint64_t)n * vmfs_cluster_blocks(super);
}

static int
read_block(struct vmfs_volume *vol, uint64_t block, void *ret_data)
{
    bool is_damaged;
    return vmfs_heal_read(vol, block, ret_data, &is_damaged);
}

static int
give_slot(struct visit *visit, uint32_t n)
{
    uint64_t cluster = vmfs_cluster_of_block(&visit->vol->super, header_of(visit, n));
    int error = -EAGAIN;
    for (unsigned tries = 0; tries < SLOT_TRIES && error == -EAGAIN; tries++)
        error = vmfs_areas_give_slot(visit->vol, cluster, &visit->slots[n]);
    return error;
}

/* The first pass.  The blocks of a chunk that stays without a slot are counted here. */
static int
visit_header(struct visit *visit, uint32_t n)
{
    const struct vmfs_disk_chunk *chunk = (const void *)visit->cluster.blocks[0];
    int error = read_block(visit->vol, header_of(visit, n), visit->cluster.blocks[0]);
    if (error)
        return error;

    visit->slots[n] = le32toh(chunk->header.mirror_slot);
    if (visit->slots[n])
        return 0;

    if (visit->may_close && !visit->slot_error && (chunk->used || visit->serves_empty))
        visit->slot_error = give_slot(visit, n);
    if (visit->slots[n]) {
        visit->changed++;
        return 0;
    }

    uint32_t blocks = (uint32_t)__builtin_popcountll(le64toh(chunk->used));
    visit->outcome.blocks += blocks;
    visit->outcome.starved += visit->slot_error == -ENOSPC ? blocks : 0;
    visit->is_open = true;
    return 0;
}

/* Brings the headers home.  A replay must also not find older images of the items. */
static int
flush_once(struct visit *visit)
{
    int error = visit->is_flushed ? 0 : vmfs_checkpoint(visit->vol, NULL);
    visit->is_flushed = !error;
    return error;
}

static int
visit_item(struct visit *visit, unsigned n, uint32_t slot)
{
    struct vmfs_volume *vol = visit->vol;
    const struct vmfs_disk_node *item = (const void *)visit->cluster.blocks[n];

    /* It is new and not yet at home, or damaged, which is a scrub's matter. */
    if (vmfs_block_check(&vol->super, item, visit->cluster.first + n, 0, NULL)) {
        visit->is_open = true;
        return 0;
    }
    if (le32toh(item->header.mirror_slot) == slot ||
        scrub_is_list_of_free_slot(vol->queue, &vol->super, &item->header))
        return 0;

    uint64_t owner = le64toh(item->header.owner);
    int error = BOT_ELOCKED;
    if (visit->may_close && (!visit->locked || visit->locked != owner)) {
        error = flush_once(visit);
        if (error)
            return error;
        error = name_slot(vol, item, slot);
    }

    if (error == BOT_ELOCKED)
        visit->locked = owner;
    visit->changed += !error;
    visit->is_open |= error != 0;
    visit->outcome.blocks += error && error != -ENOENT;
    return vmfs_check(vol);
}

/* The second pass. */
static int
visit_items(struct visit *visit, uint32_t n)
{
    struct vmfs_volume *vol = visit->vol;
    const struct vmfs_disk_chunk *chunk = (const void *)visit->cluster.blocks[0];
    unsigned count = vmfs_cluster_blocks(&vol->super);
    uint64_t header = header_of(visit, n);
    if (!visit->slots[n])
        return 0;

    int error = fsck_read_cluster(vol->queue, header, count, &visit->cluster);
    if (!error && vmfs_block_check(&vol->super, chunk, header, VMFS_BLOCK_CHUNK, NULL))
        error = read_block(vol, header, visit->cluster.blocks[0]);
    if (error)
        return error;

    /* The host that has given it the slot may not have written that home yet. */
    visit->is_open |= le32toh(chunk->header.mirror_slot) != visit->slots[n];
    for (unsigned item = 1; item < count && !error; item++)
        if (fsck_chunk_uses(chunk, item))
            error = visit_item(visit, item, visit->slots[n]);
    return error;
}

static int
each_chunk(struct visit *visit, int (*pass)(struct visit *, uint32_t))
{
    uint32_t end = visit->vol->super.group_clusters;
    int error = 0;

    for (uint32_t n = bits_find(visit->map.bits, 0, end, true); n < end && !error;
         n = bits_find(visit->map.bits, n + 1, end, true))
        error = visit->gaps->is_stopped ? -ECANCELED : pass(visit, n);
    return error;
}

static int
visit_group(struct visit *visit)
{
    struct vmfs_volume *vol = visit->vol;
    uint64_t map = vmfs_group_block(&vol->super, visit->group, VMFS_GROUP_CHUNKMAP);

    int error = read_block(vol, map, &visit->map);
    if (!error)
        error = each_chunk(visit, visit_header);
    if (!error && visit->changed)
        error = flush_once(visit);

    /* Before full-mirror, an item always names the slot of its chunk. */
    if (!error && vmfs_has_full_mirror(&vol->super))
        error = each_chunk(visit, visit_items);
    if (!error && visit->changed)
        error = vmfs_checkpoint(vol, NULL);
    if (error || visit->is_open || !visit->may_close)
        return error;

    uint32_t chunks = bits_count(visit->map.bits, 0, vol->super.group_clusters);
    error = vmfs_areas_set_mirrored(vol, visit->group, chunks);
    return error == -EAGAIN || error == BOT_ELOCKED ? 0 : error;
}

/* --- this host's lists ------------------------------------------------------------------------ */

static int
name_list_if_bare(struct vmfs_volume *vol, uint64_t block)
{
    alignas(VMFS_BLOCK_BYTES) uint8_t data[VMFS_BLOCK_BYTES];
    const struct vmfs_disk_header *header = (const void *)data;

    int error = block ? read_block(vol, block - block % vmfs_cluster_blocks(&vol->super), data) : 0;
    if (error || !block || !header->mirror_slot)
        return error;

    error = name_own_list(vol, block, le32toh(header->mirror_slot));
    return error == -ENOENT ? 0 : error;
}

/* A group is flagged without the lists of free slots.  These two blocks of them last. */
static int
name_own_lists(struct vmfs_volume *vol)
{
    alignas(VMFS_BLOCK_BYTES) uint8_t data[VMFS_BLOCK_BYTES];
    const struct vmfs_disk_slot *root = (const void *)data;

    int error = read_block(vol, VMFS_SLOT_BLOCK(lockspace_self(vol->ls).slot), data);
    if (!error)
        error = name_list_if_bare(vol, le64toh(root->reserve_head));
    if (!error)
        error = name_list_if_bare(vol, le64toh(root->queue_tail));
    return error;
}

/* --- all groups ------------------------------------------------------------------------------- */

static int
grow_outcomes(struct vmfs_gaps *gaps, uint64_t count)
{
    if (count <= gaps->outcome_count)
        return 0;

    SCOPED_LOCK(&gaps->mutex);
    struct outcome *outcomes = reallocarray(gaps->outcomes, count, sizeof *outcomes);
    if (!outcomes)
        return -ENOMEM;

    memset(outcomes + gaps->outcome_count, 0, (count - gaps->outcome_count) * sizeof *outcomes);
    gaps->outcomes = outcomes;
    gaps->outcome_count = count;
    return 0;
}

static bool
may_close(const struct vmfs_volume *vol)
{
    return !vol->read_only && vmfs_full_mirror_is_on(&vol->super);
}

static bool
is_current(const struct vmfs_gaps *gaps, const struct outcome *outcome)
{
    return outcome->pause_ms && outcome->could_close == may_close(gaps->vol) &&
           outcome->bare_taken == vmfs_areas_bare_taken(gaps->vol);
}

static void
store(struct vmfs_gaps *gaps, uint64_t group, struct outcome outcome)
{
    SCOPED_LOCK(&gaps->mutex);
    gaps->outcomes[group] = outcome;
}

static int
work_on(struct vmfs_gaps *gaps, uint64_t group, uint64_t now_ms)
{
    CLEANUP_FREE struct visit *visit = aligned_alloc(alignof(struct visit), sizeof *visit);
    if (!visit)
        return -ENOMEM;

    memset(visit, 0, sizeof *visit);
    visit->gaps = gaps;
    visit->vol = gaps->vol;
    visit->group = group;
    visit->may_close = may_close(gaps->vol);
    visit->serves_empty = !vmfs_gaps_count(gaps).starved;
    visit->outcome.could_close = visit->may_close;
    visit->outcome.bare_taken = vmfs_areas_bare_taken(gaps->vol);

    int error = visit_group(visit);
    if (error == -ECANCELED)
        return error;
    if (error)
        visit->outcome.blocks++; /* at least the one that cannot be read */

    uint32_t pause_ms = visit->changed ? 0 : 2 * gaps->outcomes[group].pause_ms;
    pause_ms = MAX_OF(pause_ms, PAUSE_MIN_MS);
    visit->outcome.pause_ms = MIN_OF(pause_ms, PAUSE_MAX_MS);
    visit->outcome.due_ms = now_ms + visit->outcome.pause_ms;
    store(gaps, group, visit->outcome);
    return error;
}

int
vmfs_gaps_step(struct vmfs_gaps *gaps, uint64_t now_ms, bool *ret_more)
{
    struct vmfs_volume *vol = gaps->vol;
    uint64_t groups = vmfs_areas_groups(vol);
    uint64_t until_ms = clock_now_ms() + STEP_MS;

    *ret_more = false;
    if (!vmfs_feature_is_on(&vol->super, VMFS_INCOMPAT_MIRROR))
        return 0;

    int error = grow_outcomes(gaps, groups);
    if (error)
        return error;
    if (may_close(vol) && !gaps->has_own_lists) {
        error = name_own_lists(vol);
        gaps->has_own_lists = !error;
    }

    for (; gaps->next < groups; gaps->next++) {
        const struct outcome *last = &gaps->outcomes[gaps->next];
        if (!vmfs_areas_may_have_gaps(vol, gaps->next)) {
            store(gaps, gaps->next, (struct outcome){});
            continue;
        }
        if (is_current(gaps, last) && now_ms < last->due_ms)
            continue;

        *ret_more = clock_now_ms() >= until_ms;
        if (*ret_more || gaps->is_stopped)
            return error;

        int group_error = work_on(gaps, gaps->next, now_ms);
        error = error ? error : group_error;
    }

    gaps->next = 0;
    return error;
}

struct vmfs_gaps_count
vmfs_gaps_count(struct vmfs_gaps *gaps)
{
    struct vmfs_gaps_count count = {};
    uint64_t groups = vmfs_areas_groups(gaps->vol);

    SCOPED_LOCK(&gaps->mutex);
    for (uint64_t group = 0; group < groups; group++) {
        if (!vmfs_areas_may_have_gaps(gaps->vol, group))
            continue;

        const struct outcome unvisited = {};
        const struct outcome *outcome = group < gaps->outcome_count ? &gaps->outcomes[group]
                                                                    : &unvisited;
        count.blocks += outcome->blocks;
        count.starved += outcome->starved;
        count.unchecked += !is_current(gaps, outcome);
    }
    return count;
}

void
vmfs_gaps_stop(struct vmfs_gaps *gaps)
{
    gaps->is_stopped = true;
}

int
vmfs_gaps_open(struct vmfs_volume *vol, struct vmfs_gaps **ret_gaps)
{
    struct vmfs_gaps *gaps = malloc(sizeof *gaps);
    if (!gaps)
        return -ENOMEM;

    *gaps = (struct vmfs_gaps){ .vol = vol, .mutex = PTHREAD_MUTEX_INITIALIZER };
    *ret_gaps = gaps;
    return 0;
}

void
vmfs_gaps_close(struct vmfs_gaps *gaps)
{
    if (!gaps)
        return;

    pthread_mutex_destroy(&gaps->mutex);
    free(gaps->outcomes);
    free(gaps);
}

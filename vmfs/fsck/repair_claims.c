/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Clusters that two have.  Nothing on the volume says which file wrote them last, so both get the content: one keeps the place, the
 * other one a copy.  Against the filesystem's own structures a file has no say: it gets a hole.  Only what two have is copied or given up: an
 * extent that has more is cut.
 */
#include "vmfs/fsck/repair_private.h"

#include "base/scope.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* Reads cluster 'from'; what the array has lost of it reads as zeros, and '*ret_lost' is set. */
static void
read_cluster(struct repair *r, uint64_t from, uint8_t *data, bool *ret_lost)
{
    uint64_t first = from * r->fsck->cluster_blocks;
    size_t bytes = (size_t)1 << r->fsck->super.cluster_shift;
    int error = lun_read(r->fsck->queue, from << r->fsck->super.cluster_shift, data, bytes);
    if (!error)
        return;
    *ret_lost = fsck_is_lost(r->fsck, first, error);
    for (unsigned n = 0; n < r->fsck->cluster_blocks; n++)
        repair_read(r, first + n, data + (size_t)n * VMFS_BLOCK_BYTES);
}

/* Copies 'count' clusters; false without memory, or if the LUN does not answer. */
static bool
copy_clusters(struct repair *r, uint64_t from, uint64_t to, uint64_t count, bool *ret_lost)
{
    size_t bytes = (size_t)1 << r->fsck->super.cluster_shift;
    uint8_t *data = aligned_alloc(VMFS_BLOCK_BYTES, bytes);
    if (!data) {
        r->error = -ENOMEM;
        return false;
    }
    for (uint64_t n = 0; n < count && !r->error && !r->fsck->error; n++) {
        read_cluster(r, from + n, data, ret_lost);
        repair_write(r, (to + n) << r->fsck->super.cluster_shift, data, bytes);
    }
    free(data);
    return !r->error && !r->fsck->error;
}

/* The block with the extent of a claim: a leaf, or the inode. */
struct leaf {
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    struct vmfs_disk_extent *extents;
    __le16 *count;
    unsigned most;
    bool is_inline;
};

/* Reads it; returns the extent, or NULL if it is not there any more. */
static struct vmfs_disk_extent *
open_leaf(struct repair *r, const struct fsck_claim *claim, struct leaf *leaf)
{
    struct vmfs_disk_inode *inode = (struct vmfs_disk_inode *)leaf->data;
    struct vmfs_disk_node *node = (struct vmfs_disk_node *)leaf->data;
    leaf->is_inline = claim->node == claim->inode + 1;
    if (!repair_get(r, claim->node, leaf->is_inline ? VMFS_BLOCK_INODE : VMFS_BLOCK_EXTENTS, leaf->data))
        return NULL;
    leaf->extents = (struct vmfs_disk_extent *)(leaf->is_inline ? inode->inline_area : node->body);
    leaf->count = leaf->is_inline ? &inode->root.count : &node->count;
    leaf->most = leaf->is_inline ? VMFS_INLINE_EXTENTS_MAX : VMFS_EXTENTS_MAX;
    for (unsigned i = 0; i < le16toh(*leaf->count); i++)
        if (le64toh(leaf->extents[i].logical) == claim->logical &&
            (vmfs_physical_of(&r->fsck->super, &leaf->extents[i]) == claim->start ||
             vmfs_base_cluster(vmfs_base_of(&r->fsck->super, &leaf->extents[i])) == claim->start))
            return &leaf->extents[i];
    return NULL;
}

/* If 'claim' is for the base of 'extent': that is at 'to' from now on, or gone for 0. */
static bool
move_base(struct repair *r, const struct fsck_claim *claim, struct vmfs_disk_extent *extent, uint64_t to)
{
    uint64_t base = vmfs_base_of(&r->fsck->super, extent);
    if (vmfs_base_cluster(base) != claim->start)
        return false;
    vmfs_extent_set_base(&r->fsck->super, extent, to ? vmfs_base_make(&r->fsck->super, to, vmfs_base_birth(base)) : 0);
    return true;
}

/* Makes two extents of that of 'claim', the first with 'length' clusters: '*ret_first'; 'claim' is the other one then.  False: the volume has no
 * room for another extent. */
static bool
cut_claim(struct repair *r, struct fsck_claim *claim, uint64_t length, struct fsck_claim *ret_first)
{
    struct leaf leaf;
    struct vmfs_disk_extent *extent = open_leaf(r, claim, &leaf);
    if (extent && le16toh(*leaf.count) == leaf.most)
        extent = repair_make_room(r, claim) ? open_leaf(r, claim, &leaf) : NULL;
    if (!extent)
        return false;
    unsigned count = le16toh(*leaf.count);
    *ret_first = *claim;
    ret_first->length = length;
    claim->start += length;
    claim->logical += length;
    claim->length -= length;
    memmove(extent + 1, extent, (size_t)(&leaf.extents[count] - extent) * sizeof *extent);
    extent[0].length = htole32((uint32_t)length);
    extent[1].length = htole32((uint32_t)claim->length);
    extent[1].logical = htole64(claim->logical);
    extent[1].physical = htole64(claim->start);
    *leaf.count = htole16((uint16_t)(count + 1));
    repair_put(r, claim->node, leaf.data);
    return true;
}

/* Gives the extent of 'claim' the place 'to', with what is in it. */
static void
copy_claim(struct repair *r, const struct fsck_claim *claim, uint64_t to)
{
    struct leaf leaf;
    struct vmfs_disk_extent *extent = open_leaf(r, claim, &leaf);
    bool lost = false;
    if (!extent || !copy_clusters(r, claim->start, to, claim->length, &lost))
        return;
    if (!move_base(r, claim, extent, to))
        vmfs_extent_store(extent, to, vmfs_units_of(&r->fsck->super, extent), vmfs_base_of(&r->fsck->super, extent));
    else if (!vmfs_base_of(&r->fsck->super, extent))
        lost = true;
    repair_put(r, claim->node, leaf.data);
    repair_did(r, lost, "claim", claim->inode, "inode %llu: %llu clusters from %llu on, which are cross-linked, are copied%s",
               (unsigned long long)claim->inode, (unsigned long long)claim->length, (unsigned long long)claim->logical,
               lost ? ", except for those that the array cannot read" : "");
}

/* Takes the extent of 'claim' out.  The last one of a leaf cannot go: it gets a place that reads as zeros. */
static void
give_up_claim(struct repair *r, const struct fsck_claim *claim, const char *why)
{
    struct leaf leaf;
    struct vmfs_disk_extent *extent = open_leaf(r, claim, &leaf);
    if (!extent)
        return;
    unsigned count = le16toh(*leaf.count);
    if (move_base(r, claim, extent, 0)) {
        ;                       /* its own units stay */
    } else if (count > 1 || leaf.is_inline) {
        memmove(extent, extent + 1, (size_t)(&leaf.extents[count] - (extent + 1)) * sizeof *extent);
        *leaf.count = htole16((uint16_t)(count - 1));
    } else {
        uint64_t to = repair_take_clusters(r, 1);
        if (!to)
            return;             /* it stays as it is, and is found again */
        extent->physical = htole64(to);
        extent->length = htole32(1);
        extent->mask = 0;
    }
    repair_put(r, claim->node, leaf.data);
    repair_did(r, true, "claim", claim->inode, "inode %llu: %llu clusters from %llu on, which are cross-linked, are a hole%s",
               (unsigned long long)claim->inode, (unsigned long long)claim->length, (unsigned long long)claim->logical, why);
}

/* Copies the extent of 'rest', in as many parts as room is found for.  What there is none for is given up. */
static void
copy_in_parts(struct repair *r, struct fsck_claim rest)
{
    for (uint64_t length = rest.length; length && !r->error; length = MIN_OF(length, rest.length)) {
        struct fsck_claim part = rest;
        uint64_t to = repair_take_clusters(r, (uint32_t)length);
        if (!to) {
            length /= 2;
            continue;
        }
        if (length == rest.length) {
            rest.length = 0;
        } else if (!cut_claim(r, &rest, length, &part)) {
            repair_mark_clusters(r, to, (uint32_t)length, false);
            return;
        }
        copy_claim(r, &part, to);
    }
    if (rest.length && !r->error)
        give_up_claim(r, &rest, ", as there is no space for a copy");
}

/* Moves those clusters of 'claim' that 'other' has, too, and only these.  'claim' is what it has behind them then, if anything. */
static void
mend_claim(struct repair *r, struct fsck_claim *claim, const struct fsck_claim *other)
{
    uint64_t other_end = other->start + other->length;
    struct fsck_claim shared;
    if (claim->start < other->start && !cut_claim(r, claim, other->start - claim->start, &shared))
        return;
    shared = *claim;
    if (claim->start + claim->length <= other_end)
        claim->length = 0;
    else if (!cut_claim(r, claim, other_end - claim->start, &shared))
        return;
    if (other->kind == FSCK_CLAIM_EXTENT || other->kind == FSCK_CLAIM_DEAD)
        copy_in_parts(r, shared);
    else
        give_up_claim(r, &shared, "");
}

bool
repair_conflict(const struct repair *r, const struct fsck_claim **ret_a, const struct fsck_claim **ret_b)
{
    const struct fsck_claim *claims = r->fsck->claims.items;
    size_t far = 0;
    if (!repair_found(r, "cluster-used-twice", 0))
        return false;
    for (size_t i = 1; i < r->fsck->claims.count; i++) {
        *ret_a = &claims[far];
        *ret_b = &claims[i];
        if ((*ret_a)->start + (*ret_a)->length > (*ret_b)->start && !fsck_may_share(*ret_a, *ret_b))
            return true;
        if ((*ret_a)->start + (*ret_a)->length < (*ret_b)->start + (*ret_b)->length)
            far = i;
    }
    return false;
}

static bool
overlap(const struct fsck_claim *a, const struct fsck_claim *b)
{
    return a->start < b->start + b->length && b->start < a->start + a->length;
}

/* All in a round: who got another place is in nobody's way any more, and what is left of a long one is compared with those behind.  Lists of what
 * is to be freed had their turn before. */
void
repair_claims(struct repair *r)
{
    struct fsck_claim *claims = r->fsck->claims.items;
    size_t far = 0;
    bool any = repair_found(r, "cluster-used-twice", 0);
    for (size_t i = 1; any && i < r->fsck->claims.count && !r->error; i++) {
        struct fsck_claim *a = &claims[far], *b = &claims[i];
        struct fsck_claim *loser = b->kind == FSCK_CLAIM_EXTENT ? b : a;
        const struct fsck_claim *other = loser == b ? a : b;
        if (overlap(a, b) && !fsck_may_share(a, b) && loser->kind == FSCK_CLAIM_EXTENT && other->kind != FSCK_CLAIM_QUEUE)
            mend_claim(r, loser, other);
        if (a->start + a->length < b->start + b->length)
            far = i;
    }
}

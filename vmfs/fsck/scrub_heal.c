/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A node names its owner, but it may have been freed since, and another host may be about to write
 * it for another file.  So the owner's lock is not enough: the owner must still lead to the node.
 */
#include "vmfs/fsck/scrub_heal.h"

#include "lock/slot.h"
#include "vmfs/format/geometry.h"
#include "vmfs/inode/inode.h"
#include "vmfs/meta/heal.h"
#include "vmfs/tree/node.h"
#include "vmfs/tree/snaptable.h"

#include <endian.h>
#include <errno.h>

#define LOCK_MS 3000U
#define CHAIN_MAX (1U << 24) /* a damaged list may be a loop */

/* The functions that search for the block return 1 if they find it, else 0 or an error. */
struct sought {
    uint64_t block;
    uint16_t type;
    unsigned level; /* of a node */
    uint64_t key;   /* one that is below the node */
};

static int
chain_has(struct vmfs_volume *vol, struct vmfs_lock *lock, __le64 head, uint64_t block)
{
    uint64_t next = le64toh(head);
    for (unsigned steps = 0; next && next != block; steps++) {
        if (steps >= CHAIN_MAX)
            return BOT_ECORRUPT;

        struct vmfs_buf *list;
        int error = vmfs_buf_get(vol, lock, next, VMFS_BLOCK_LIST, 0, &list);
        if (error)
            return error;

        next = le64toh(list->list->next);
        vmfs_buf_put(vol, list);
    }
    return next == block;
}

static const struct vmfs_node_kind *
kind_of(uint16_t type)
{
    return type == VMFS_BLOCK_DIR ? &vmfs_node_dir : &vmfs_node_extents;
}

/* The first key of a branch is always 0, so one with a single child has to ask that. */
static int
find_key(const struct vmfs_tree *tree, const struct vmfs_disk_node *top, struct sought *sought)
{
    struct vmfs_disk_node node __attribute__((aligned(4096))) = *top;
    const struct vmfs_node_kind *kind = kind_of(sought->type);

    for (unsigned depth = 0; node.level && le16toh(node.count) == 1; depth++) {
        if (depth >= VMFS_DEPTH_MAX)
            return BOT_ECORRUPT;

        struct vmfs_buf *child;
        uint64_t block = vmfs_node_branch(kind, &node, 0).block;
        int error = vmfs_tree_get(tree, block, sought->type, 0, &child);
        if (error)
            return error;

        node = *child->node;
        vmfs_buf_put(tree->vol, child);
    }

    __le64 first; /* extents and directory entries both begin with their key */
    memcpy(&first, node.body, sizeof first);
    sought->key = node.level ? vmfs_node_branch(kind, &node, 1).key : le64toh(first);
    return 0;
}

static int
tree_has(const struct vmfs_tree *tree, const struct vmfs_disk_root *root,
         const struct sought *sought)
{
    struct vmfs_path path;
    if (le16toh(root->level) <= sought->level)
        return 0;

    int error = vmfs_path_find_above(tree, kind_of(sought->type), root, sought->key, 0,
                                     sought->level, &path);
    if (error)
        return error;

    bool is_found = path.buf[sought->level]->block == sought->block;
    vmfs_path_put(tree, &path);
    return is_found;
}

static int
snapshot_has(const struct vmfs_tree *tree, const struct vmfs_snap_place *place,
             const struct sought *sought)
{
    const struct vmfs_disk_snapshot *snapshot = vmfs_snap_entry(place);
    bool has_tree = !(le32toh(snapshot->flags) & VMFS_SNAPSHOT_DELETED) || snapshot->clones;

    switch (sought->type) {
    case VMFS_BLOCK_SNAPSHOTS:
        return place->buf->block == sought->block;
    case VMFS_BLOCK_LIST:
        return chain_has(tree->vol, tree->lock, snapshot->dead.head, sought->block);
    case VMFS_BLOCK_EXTENTS:
        return has_tree ? tree_has(tree, &snapshot->root, sought) : 0;
    default:
        return 0;
    }
}

static int
head_has(const struct vmfs_tree *tree, const struct sought *sought)
{
    const struct vmfs_disk_inode *inode = tree->inode->inode;

    switch (sought->type) {
    case VMFS_BLOCK_OVERFLOW:
        return le64toh(inode->overflow_block) == sought->block ||
               le64toh(inode->xattr_block) == sought->block;
    case VMFS_BLOCK_LIST:
        return chain_has(tree->vol, tree->lock, inode->dead.head, sought->block);
    case VMFS_BLOCK_SNAPSHOTS:
        return 0;
    default:
        return tree_has(tree, &inode->root, sought);
    }
}

int
scrub_file_has(const struct vmfs_tree *tree, const struct vmfs_disk_node *node)
{
    struct sought sought = {
        .block = le64toh(node->header.block),
        .type = le16toh(node->header.type),
        .level = le16toh(node->level),
    };
    bool is_node = sought.type == VMFS_BLOCK_EXTENTS || sought.type == VMFS_BLOCK_DIR;
    int result = is_node ? find_key(tree, node, &sought) : 0;
    if (!result)
        result = head_has(tree, &sought);
    if (result)
        return result;

    struct vmfs_snap_place place;
    result = vmfs_snaptable_begin(tree, &place);
    while (!result && place.buf) {
        result = snapshot_has(tree, &place, &sought);
        if (result)
            vmfs_snaptable_put(tree, &place);
        else
            result = vmfs_snaptable_advance(tree, &place);
    }
    return result;
}

static int
heal_if_found(struct vmfs_volume *vol, uint64_t block, int found)
{
    if (found < 0)
        return found;
    return found ? vmfs_heal_block(vol, block) : -ENOENT;
}

static int
heal_node(struct vmfs_volume *vol, const struct vmfs_disk_node *node)
{
    struct vmfs_inode *inode;
    struct vmfs_access access;

    int error = vmfs_inode_get(vol, le64toh(node->header.owner), 0, &inode);
    if (error)
        return error;

    error = vmfs_access_begin_within(&access, inode, VMFS_LOCK_WRITE, false, LOCK_MS);
    if (!error) {
        error = heal_if_found(vol, le64toh(node->header.block), scrub_file_has(&access.tree, node));
        vmfs_access_close(&access);
    }
    vmfs_inode_put(inode);
    return error == -ESTALE ? -ENOENT : error;
}

int
scrub_own_slot_has(struct vmfs_volume *vol, uint64_t block)
{
    unsigned slot = lockspace_self(vol->ls).slot;
    struct vmfs_buf *root;
    int error = vmfs_buf_get(vol, NULL, VMFS_SLOT_BLOCK(slot), VMFS_BLOCK_SLOT, slot, &root);
    if (error)
        return error;

    int found = chain_has(vol, NULL, root->slot->reserve_head, block);
    if (!found)
        found = chain_has(vol, NULL, root->slot->queue_head, block);
    vmfs_buf_put(vol, root);
    return found;
}

/* The lists of a slot are its host's alone, and change only in transactions. */
static int
heal_slot_list(struct vmfs_volume *vol, uint64_t slot, uint64_t block)
{
    struct vmfs_tx *tx;
    if (slot != lockspace_self(vol->ls).slot)
        return BOT_ELOCKED;

    int error = vmfs_tx_begin(vol, 1, &tx);
    if (error)
        return error;

    error = heal_if_found(vol, block, scrub_own_slot_has(vol, block));
    vmfs_tx_abort(tx);
    return error;
}

static bool
slot_is_free(struct lun_queue *queue, const struct vmfs_super *super, uint64_t slot)
{
    alignas(VMFS_BLOCK_BYTES) uint8_t place[LOCK_PLACE_BYTES];
    struct slot_state state;

    return !lun_read(queue, VMFS_STATE_OFFSET + slot * LOCK_PLACE_BYTES, place, sizeof place) &&
           !slot_state_decode(place, (uint16_t)slot, super->volume_key, &state) &&
           state.state == LOCK_SLOT_FREE;
}

bool
scrub_is_list_of_free_slot(struct lun_queue *queue, const struct vmfs_super *super,
                           const struct vmfs_disk_header *header)
{
    uint64_t owner = le64toh(header->owner);
    return le16toh(header->type) == VMFS_BLOCK_LIST && owner < VMFS_SLOTS_MAX &&
           slot_is_free(queue, super, owner);
}

/* A host that takes a free slot meanwhile reads the same content from the good copy. */
static int
heal_slot_root(struct vmfs_volume *vol, uint64_t slot)
{
    if (slot != lockspace_self(vol->ls).slot && !slot_is_free(vol->queue, &vol->super, slot))
        return BOT_ELOCKED;
    return vmfs_heal_block(vol, VMFS_SLOT_BLOCK(slot));
}

/* For a block that has the same lock for ever. */
static int
heal_under(struct vmfs_volume *vol, uint64_t address, uint64_t block)
{
    struct vmfs_lock *lock;
    int error = vmfs_lock_get(vol, address, &lock);
    if (error)
        return error;

    error = vmfs_lock_begin(vol, lock, VMFS_LOCK_WRITE, LOCK_MS);
    if (!error) {
        error = vmfs_heal_block(vol, block);
        vmfs_lock_close(vol, lock, VMFS_LOCK_WRITE);
    }
    vmfs_lock_put(vol, lock);
    return error;
}

int
scrub_heal(struct vmfs_volume *vol, uint64_t block)
{
    struct vmfs_disk_node node __attribute__((aligned(4096)));
    bool home_is_damaged;
    if (vol->read_only)
        return -EROFS;

    int error = vmfs_heal_read(vol, block, &node, &home_is_damaged);
    if (error)
        return error;

    uint16_t type = le16toh(node.header.type);
    uint64_t owner = le64toh(node.header.owner);
    if (type == VMFS_BLOCK_VOLUME)
        return heal_under(vol, VMFS_VOLUME_OFFSET, block);
    if (type == VMFS_BLOCK_SLOT)
        return heal_slot_root(vol, owner);
    if (type < VMFS_BLOCK_BITMAP || type > VMFS_BLOCK_OVERFLOW)
        return -ENOENT;
    if (type <= VMFS_BLOCK_CHUNK)
        return heal_under(vol, vmfs_group_lock_address(&vol->super, owner), block);
    if (type == VMFS_BLOCK_INODE)
        return heal_under(vol, owner << VMFS_BLOCK_SHIFT, block);
    if (owner < VMFS_SLOTS_MAX)
        return heal_slot_list(vol, owner, block);
    return heal_node(vol, &node);
}

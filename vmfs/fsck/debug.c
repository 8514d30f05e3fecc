/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/fsck/debug.h"

#include "base/scope.h"
#include "vmfs/format/geometry.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* Adds blocks [first, first + count) to 'object' by 'names'; a single one becomes the object. */
static int
show(struct lun_queue *queue, const struct vmfs_super *super, uint64_t first, const char *const *names, unsigned count,
     json_t **ret_object)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    json_t *object = count > 1 ? json_object() : NULL;
    for (unsigned i = 0; i < count; i++) {
        int error = lun_read(queue, (first + i) << VMFS_BLOCK_SHIFT, data, sizeof data);
        if (error) {
            json_decref(object);
            return error;
        }
        json_t *block = vmfs_debug_block(super, first + i, data);
        if (object)
            (void)json_object_set_new(object, names[i], block);
        else
            object = block;
    }
    *ret_object = object;
    return 0;
}

/* --- paths -------------------------------------------------------------------------------------------------------------------- */

struct search {
    struct lun_queue *queue;
    const struct vmfs_super *super;
    uint64_t dir;
    const char *name;
    size_t length;
    unsigned nodes_left;        /* a tree that leads in circles ends */
};

static uint64_t
search_entries(const struct search *search, const uint8_t *at, size_t bytes)
{
    for (const uint8_t *end = at + bytes; at < end;) {
        const struct vmfs_disk_dirent *entry = (const struct vmfs_disk_dirent *)at;
        if (entry->name_length == search->length && !memcmp(entry->name, search->name, search->length))
            return le64toh(entry->inode);
        at += sizeof *entry + entry->name_length;
    }
    return 0;
}

/* Looks through the whole tree, as its keys may be what is wrong. */
static uint64_t
search_node(struct search *search, uint64_t block)
{
    CLEANUP_FREE struct vmfs_disk_node *node = aligned_alloc(4096, sizeof *node);
    if (!node || !search->nodes_left || lun_read(search->queue, block << VMFS_BLOCK_SHIFT, node, sizeof *node) ||
        vmfs_block_check(search->super, node, block, VMFS_BLOCK_DIR, NULL) || le64toh(node->header.owner) != search->dir)
        return 0;
    search->nodes_left--;
    if (!node->level)
        return search_entries(search, node->body, le16toh(node->bytes));
    uint64_t found = 0;
    for (unsigned i = 0; i < le16toh(node->count) && !found; i++)
        found = search_node(search, le64toh(((const struct vmfs_disk_dirbranch *)node->body)[i].block));
    return found;
}

static uint64_t
search_directory(struct search *search)
{
    struct vmfs_disk_inode inode __attribute__((aligned(4096)));
    if (lun_read(search->queue, (search->dir + 1) << VMFS_BLOCK_SHIFT, &inode, sizeof inode) ||
        vmfs_block_check(search->super, &inode, search->dir + 1, VMFS_BLOCK_INODE, NULL) || !S_ISDIR(le32toh(inode.mode)))
        return 0;
    return inode.root.level ? search_node(search, le64toh(inode.root.block))
                            : search_entries(search, inode.inline_area, le16toh(inode.root.bytes));
}

/* The inode that 'path' leads to, or 0. */
static uint64_t
walk(struct lun_queue *queue, const struct vmfs_super *super, const char *path)
{
    uint64_t inode = super->root_inode;
    for (path += strspn(path, "/"); *path && inode; path += strspn(path, "/")) {
        struct search search = { .queue = queue, .super = super, .dir = inode, .name = path, .length = strcspn(path, "/"),
                                 .nodes_left = 1u << 20 };
        inode = search_directory(&search);
        path += search.length;
    }
    return inode;
}

/* --- all ---------------------------------------------------------------------------------------------------------------------- */

static int
show_slot(struct lun_queue *queue, const struct vmfs_super *super, uint64_t slot, json_t **ret_object)
{
    json_t *state, *root = NULL;
    int error = show(queue, super, (VMFS_STATE_OFFSET >> VMFS_BLOCK_SHIFT) + slot, NULL, 1, &state);
    if (error)
        return error;
    error = show(queue, super, (VMFS_SLOT_OFFSET >> VMFS_BLOCK_SHIFT) + slot, NULL, 1, &root);
    *ret_object = error ? NULL : json_pack("{s:o, s:o}", "state", state, "root", root);
    if (error)
        json_decref(state);
    return error;
}

int
vmfs_debug(struct lun_queue *queue, const struct vmfs_super *super, const char *what, uint64_t number, json_t **ret_object)
{
    static const char *const group[] = { "lock", "bitmap", "summary", "chunk_map" }, *const inode[] = { "lock", "inode" };
    if (*what == '/') {
        number = walk(queue, super, what);
        if (!number)
            return -ENOENT;
        what = "INODE";
    }
    if (!strcmp(what, "SUPER"))
        return show(queue, super, VMFS_SUPER0_OFFSET >> VMFS_BLOCK_SHIFT, NULL, 1, ret_object);
    if (!strcmp(what, "SLOT"))
        return number < super->slot_count ? show_slot(queue, super, number, ret_object) : -ERANGE;
    if (!strcmp(what, "GROUP"))
        return number >= super->group_count ? -ERANGE : show(queue, super, vmfs_group_block(super, number, 0), group,
                                                             ARRAY_SIZE(group), ret_object);
    if (!strcmp(what, "INODE"))
        return vmfs_inode_is_valid(super, number) ? show(queue, super, number, inode, ARRAY_SIZE(inode), ret_object) : -ERANGE;
    if (!strcmp(what, "BLOCK"))
        return number < super->size_bytes >> VMFS_BLOCK_SHIFT ? show(queue, super, number, NULL, 1, ret_object) : -ERANGE;
    return -EINVAL;
}

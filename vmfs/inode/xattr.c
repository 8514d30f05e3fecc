/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Extended attributes.
 *
 * An attribute is whole in one of two places: the inode's own block, where most fit, or one block more.  What is set anew goes
 * into the first place that has room.  Each change is one transaction, so that a crash leaves the old value or the new one.
 */
#include "vmfs/inode/xattr.h"

#include "base/scope.h"
#include "vmfs/meta/tx.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

/* --- the two places ----------------------------------------------------------------------------------------------------------- */

struct place {
    struct vmfs_buf *buf;       /* NULL: there is no such block */
    size_t offset, size;
};

struct places {
    struct place place[2];      /* the inode's, the block's */
};

static uint8_t *
area_of(const struct place *place)
{
    return place->buf->data + place->offset;
}

static int
open_places(const struct vmfs_tree *tree, struct places *ret_places)
{
    struct vmfs_buf *inode = tree->inode, *more = NULL;
    uint64_t block = le64toh(inode->inode->xattr_block);
    int err = 0;
    if (block)
        err = vmfs_tree_get(tree, block, VMFS_BLOCK_OVERFLOW, le64toh(inode->header->owner), &more);
    if (err)
        return err;
    *ret_places = (struct places){ { { inode, offsetof(struct vmfs_disk_inode, xattrs), VMFS_INODE_XATTR_BYTES },
                                     { more, sizeof(struct vmfs_disk_header), VMFS_BODY_BYTES } } };
    return 0;
}

static void
close_places(const struct vmfs_tree *tree, struct places *places)
{
    vmfs_buf_put(tree->vol, places->place[1].buf);
}

static const struct vmfs_disk_xattr *
find_in(const struct place *place, const char *name, size_t *ret_at)
{
    const struct vmfs_disk_xattr *attr;
    size_t at = 0;
    do {
        *ret_at = at;
        attr = place->buf ? vmfs_xattr_next(area_of(place), place->size, &at) : NULL;
    } while (attr && !vmfs_xattr_is(attr, name));
    return attr;
}

/* How many bytes of it are used. */
static size_t
used_of(const struct place *place)
{
    size_t at = 0;
    while (vmfs_xattr_next(area_of(place), place->size, &at))
        ;
    return MIN_OF(at, place->size);
}

/* --- within an access -------------------------------------------------------------------------------------------------------- */

int
vmfs_xattr_get(const struct vmfs_tree *tree, const char *name, void *value, size_t size, size_t *ret_length)
{
    struct places places;
    size_t at;
    if (!tree->inode->inode->xattr_block && !tree->inode->inode->xattrs[0])
        return -ENODATA;
    int err = open_places(tree, &places);
    if (err)
        return err;
    const struct vmfs_disk_xattr *attr = find_in(&places.place[0], name, &at);
    if (!attr)
        attr = find_in(&places.place[1], name, &at);
    size_t length = attr ? le16toh(attr->value_length) : 0;
    if (!attr)
        err = -ENODATA;
    else if (size && length > size)
        err = -ERANGE;
    else if (size)
        memcpy(value, attr->data + attr->name_length, length);
    if (!err)
        *ret_length = length;
    close_places(tree, &places);
    return err;
}

/* Closes the gap that an attribute leaves. */
static void
cut_out(struct vmfs_tx *tx, const struct place *place, size_t at)
{
    uint8_t *area = area_of(place);
    size_t used = used_of(place), bytes = vmfs_xattr_bytes((const void *)(area + at));
    vmfs_tx_change(tx, place->buf, place->offset + at, used - at);
    memmove(area + at, area + at + bytes, used - at - bytes);
    memset(area + used - bytes, 0, bytes);
}

/* 0: 'name' was not there; 1: it was; or an error.  A block that has nothing else is given back. */
static int
take_out(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct places *places, const char *name)
{
    size_t at;
    struct place *more = &places->place[1];
    if (find_in(&places->place[0], name, &at)) {
        cut_out(tx, &places->place[0], at);
        return 1;
    }
    const struct vmfs_disk_xattr *attr = find_in(more, name, &at);
    if (!attr)
        return 0;
    if (used_of(more) != vmfs_xattr_bytes(attr)) {
        cut_out(tx, more, at);
        return 1;
    }
    int err = vmfs_free_node(tx, more->buf->block);
    if (err)
        return err;
    vmfs_tx_set(tx, tree->inode, inode->xattr_block, 0);
    vmfs_buf_put(tree->vol, more->buf);
    more->buf = NULL;
    return 1;
}

static bool
has_room(const struct place *place, size_t bytes)
{
    return place->buf && used_of(place) + bytes <= place->size;
}

static int
add_block(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct place *place)
{
    uint64_t block, owner = le64toh(tree->inode->header->owner);
    int err = vmfs_alloc_node(tx, tree->inode->block, &block);
    if (!err)
        err = vmfs_tx_new(tx, tree->lock, block, VMFS_BLOCK_OVERFLOW, owner, &place->buf);
    if (!err)
        vmfs_tx_set(tx, tree->inode, inode->xattr_block, htole64(block));
    return err;
}

static int
put_in(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct places *places, const char *name, const void *value, size_t size)
{
    struct vmfs_disk_xattr head = { .name_length = (uint8_t)strlen(name), .value_length = htole16((uint16_t)size) };
    size_t bytes = sizeof head + head.name_length + size;
    struct place *place = &places->place[!has_room(&places->place[0], bytes)];
    int err = 0;
    if (!place->buf && bytes <= place->size)
        err = add_block(tx, tree, place);
    if (!err && !has_room(place, bytes))
        err = -ENOSPC;
    if (err)
        return err;
    size_t used = used_of(place);
    uint8_t *to = area_of(place) + used;
    vmfs_tx_change(tx, place->buf, place->offset + used, bytes);
    memcpy(to, &head, sizeof head);
    memcpy(to + sizeof head, name, head.name_length);
    if (size)
        memcpy(to + sizeof head + head.name_length, value, size);
    return 0;
}

int
vmfs_xattr_set(struct vmfs_tx *tx, const struct vmfs_tree *tree, const char *name, const void *value, size_t size)
{
    struct places places;
    if (size + strlen(name) > VMFS_XATTR_BYTES_MAX)
        return -ENOSPC;
    int err = open_places(tree, &places);
    if (err)
        return err;
    err = take_out(tx, tree, &places, name);
    if (err >= 0)
        err = put_in(tx, tree, &places, name, value, size);
    close_places(tree, &places);
    return err;
}

int
vmfs_xattr_remove(struct vmfs_tx *tx, const struct vmfs_tree *tree, const char *name)
{
    struct places places;
    int err = open_places(tree, &places);
    if (err)
        return err;
    err = take_out(tx, tree, &places, name);
    close_places(tree, &places);
    return err < 0 ? err : err ? 0 : -ENODATA;
}

int
vmfs_xattr_copy(struct vmfs_tx *tx, const struct vmfs_tree *from, const struct vmfs_tree *to)
{
    struct places origin, copy;
    int err = open_places(from, &origin);
    if (err)
        return err;
    err = open_places(to, &copy);
    if (!err && origin.place[1].buf)
        err = add_block(tx, to, &copy.place[1]);
    for (unsigned i = 0; !err && i < 2; i++) {
        const struct place *place = &copy.place[i];
        size_t used = origin.place[i].buf ? used_of(&origin.place[i]) : 0;
        if (!used)
            continue;
        vmfs_tx_change(tx, place->buf, place->offset, used);
        memcpy(area_of(place), area_of(&origin.place[i]), used);
    }
    if (!err)
        close_places(to, &copy);
    close_places(from, &origin);
    return err;
}

/* --- for front ends ------------------------------------------------------------------------------------------------------------- */

static bool
is_acl(const char *name)
{
    return strcmp(name, VMFS_XATTR_ACCESS) == 0 || strcmp(name, VMFS_XATTR_DEFAULT) == 0;
}

static int
check_name(const char *name)
{
    static const char *const prefixes[] = { "user.", "trusted.", "security." };
    if (strlen(name) > UINT8_MAX)
        return -ERANGE;
    for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++)
        if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0)
            return name[strlen(prefixes[i])] ? 0 : -EINVAL;
    return is_acl(name) ? 0 : -EOPNOTSUPP;
}

struct xattr_args {
    const char *name;
    const void *value;
    void *to;
    size_t size, length;
    unsigned flags;
    bool trusted;
};

static int
read_value(const struct vmfs_tree *tree, void *arg)
{
    struct xattr_args *args = arg;
    return vmfs_xattr_get(tree, args->name, args->to, args->size, &args->length);
}

int
vmfs_getxattr(struct vmfs_inode *inode, const char *name, void *value, size_t size, size_t *ret_length)
{
    struct xattr_args args = { .name = name, .to = value, .size = size };
    int err = check_name(name);
    if (!err)
        err = vmfs_inode_read(inode, read_value, &args);
    if (!err)
        *ret_length = args.length;
    return err;
}

static int
change_value(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    const struct xattr_args *args = arg;
    size_t length;
    int err = vmfs_xattr_get(tree, args->name, NULL, 0, &length);
    if (err && err != -ENODATA)
        return err;
    if (!err && (args->flags & VMFS_XATTR_CREATE))
        return -EEXIST;
    if (err && (args->flags & VMFS_XATTR_REPLACE))
        return -ENODATA;
    if (is_acl(args->name))
        err = vmfs_acl_set(tx, tree, args->name, args->value, args->size, args->flags & VMFS_XATTR_DROP_SET_GROUP);
    else
        err = vmfs_xattr_set(tx, tree, args->name, args->value, args->size);
    if (!err)
        vmfs_inode_touch(tx, tree, false, true);
    vmfs_tx_once(tx);
    return err;
}

int
vmfs_setxattr(struct vmfs_inode *inode, const char *name, const void *value, size_t size, unsigned flags)
{
    struct xattr_args args = { .name = name, .value = value, .size = size, .flags = flags };
    int err = check_name(name);
    return err ? err : vmfs_inode_change(inode, change_value, &args);
}

static int
remove_value(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    int err = vmfs_xattr_remove(tx, tree, arg);
    if (err == -ENODATA && is_acl(arg))
        return 0;                       /* a list that is not there says what none says */
    if (!err)
        vmfs_inode_touch(tx, tree, false, true);
    vmfs_tx_once(tx);
    return err;
}

int
vmfs_removexattr(struct vmfs_inode *inode, const char *name)
{
    int err = check_name(name);
    return err ? err : vmfs_inode_change(inode, remove_value, (void *)(uintptr_t)name);
}

static int
read_names(const struct vmfs_tree *tree, void *arg)
{
    struct xattr_args *args = arg;
    struct places places;
    char *to = args->to;
    int err = open_places(tree, &places);
    if (err)
        return err;
    args->length = 0;
    for (unsigned i = 0; i < 2 && places.place[i].buf; i++) {
        const struct vmfs_disk_xattr *attr;
        size_t at = 0;
        while ((attr = vmfs_xattr_next(area_of(&places.place[i]), places.place[i].size, &at))) {
            size_t from = args->length;
            if (!args->trusted && attr->name_length > 8 && memcmp(attr->data, "trusted.", 8) == 0)
                continue;
            args->length += attr->name_length + 1u;
            if (args->length > args->size)
                continue;
            memcpy(to + from, attr->data, attr->name_length);
            to[args->length - 1] = '\0';
        }
    }
    close_places(tree, &places);
    return args->size && args->length > args->size ? -ERANGE : 0;
}

int
vmfs_listxattr(struct vmfs_inode *inode, bool trusted, char *names, size_t size, size_t *ret_length)
{
    struct xattr_args args = { .to = names, .size = size, .trusted = trusted };
    int err = vmfs_inode_read(inode, read_names, &args);
    if (!err)
        *ret_length = args.length;
    return err;
}

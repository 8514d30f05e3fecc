/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"
#include "tests/vmfs/block_samples.h"

#include "base/crc32c.h"
#include "base/scope.h"
#include "vmfs/inode/inode.h"
#include "vmfs/inode/xattr.h"

#include <endian.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CLUSTER 65536u

const char *const sample_names[SAMPLE_LAST] = {
    [VMFS_BLOCK_SUPER] = "superblock", [VMFS_BLOCK_VOLUME] = "volume", [VMFS_BLOCK_SLOT] = "slot",
    [VMFS_BLOCK_BITMAP] = "bitmap", [VMFS_BLOCK_SUMMARY] = "summary", [VMFS_BLOCK_CHUNKMAP] = "chunk map",
    [VMFS_BLOCK_CHUNK] = "chunk", [VMFS_BLOCK_LIST] = "list", [VMFS_BLOCK_SNAPSHOTS] = "snapshots",
    [VMFS_BLOCK_OVERFLOW] = "overflow", [SAMPLE_LOCK] = "lock", [SAMPLE_STATE] = "STATE",
    [SAMPLE_FILE] = "file", [SAMPLE_FILE_TREE] = "file with a tree", [SAMPLE_SNAPPED] = "file with snapshots",
    [SAMPLE_CLONE] = "clone", [SAMPLE_DIR] = "directory", [SAMPLE_DIR_TREE] = "directory with a tree",
    [SAMPLE_SYMLINK] = "symlink", [SAMPLE_SYMLINK_LONG] = "long symlink", [SAMPLE_ORPHAN] = "orphan",
    [SAMPLE_DEVICE] = "device", [SAMPLE_EXTENT_BRANCH] = "extent branch", [SAMPLE_EXTENT_LEAF] = "extent leaf",
    [SAMPLE_DIR_BRANCH] = "directory branch", [SAMPLE_DIR_LEAF] = "directory leaf",
    [SAMPLE_DEAD] = "dead list", [SAMPLE_ATTRIBUTES] = "file with attributes", [SAMPLE_ATTRIBUTES_MORE] = "attributes",
};

/* --- the volume -------------------------------------------------------------------------------------------------------- */

static void
write_at(struct vmfs_inode *inode, uint64_t offset, size_t size)
{
    uint8_t *data = aligned_alloc(4096, ROUND_UP(size, 4096));
    assert_non_null(data);
    memset(data, 0x5a, size);
    assert_int_equal(vmfs_write(inode, offset, data, size), size);
    free(data);
}

static int
take_snapshot(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    uint32_t epoch;
    return vmfs_snap_take(tx, tree, arg, 77, &epoch);
}

static void
make_clone(struct mount_host *host, struct vmfs_inode *origin)
{
    struct vmfs_inode *clone;
    assert_int_equal(vmfs_clone(origin, "first", host->root, "clone", &clone), 0);
    struct vmfs_setattr size = { .set = VMFS_SET_SIZE, .size = 20 * CLUSTER };
    assert_int_equal(vmfs_setattr(clone, &size), 0);
    vmfs_inode_put(clone);
}

static void
make_files(struct mount_host *host)
{
    struct vmfs_inode *inode = mount_make(host->root, "file", S_IFREG | 0644);
    write_at(inode, 0, 3 * CLUSTER);
    write_at(inode, 5 * CLUSTER + 4096, 8192);
    assert_int_equal(vmfs_fallocate(inode, 0, 9 * CLUSTER, 2 * CLUSTER), 0);
    assert_int_equal(vmfs_setxattr(inode, "user.colour", "red", 3, 0), 0);
    vmfs_inode_put(inode);
    inode = mount_make(host->root, "tree", S_IFREG | 0644);
    for (unsigned i = 0; i < 160; i++)
        write_at(inode, i * 2ull * CLUSTER + i % 16 * 4096, 4096);
    vmfs_inode_put(inode);
    inode = mount_make(host->root, "snapped", S_IFREG | 0644);
    for (unsigned i = 0; i < 10; i++)
        write_at(inode, i * 2ull * CLUSTER, CLUSTER);
    assert_int_equal(vmfs_inode_change(inode, take_snapshot, (char[]){ "first" }), 0);
    write_at(inode, 0, 5 * CLUSTER);
    assert_int_equal(vmfs_inode_change(inode, take_snapshot, (char[]){ "second" }), 0);
    write_at(inode, CLUSTER, 4 * CLUSTER);
    make_clone(host, inode);
    vmfs_inode_put(inode);
}

static void
make_names(struct mount_host *host)
{
    char name[220];
    struct vmfs_inode *dir = mount_make(host->root, "many", S_IFDIR | 0755);
    struct vmfs_inode *inode = mount_make(dir, "file", S_IFREG | 0600);
    for (unsigned i = 0; i < 120; i++) {
        snprintf(name, sizeof name, "%0*u", 20 + (int)i, i);
        assert_int_equal(vmfs_link(inode, dir, name), 0);
    }
    vmfs_inode_put(inode);
    inode = mount_make(dir, "below", S_IFDIR | 0700);
    vmfs_inode_put(mount_make(inode, "below", S_IFDIR | 0700));
    vmfs_inode_put(inode);
    vmfs_inode_put(dir);
    char target[3000];
    memset(target, 't', sizeof target - 1);
    target[sizeof target - 1] = 0;
    struct vmfs_new what = { .mode = S_IFLNK | 0777, .target = target };
    assert_int_equal(vmfs_make(host->root, "long", &what, &inode), 0);
    vmfs_inode_put(inode);
    what.target = "a target of even length.";
    assert_int_equal(vmfs_make(host->root, "short", &what, &inode), 0);
    vmfs_inode_put(inode);
    what = (struct vmfs_new){ .mode = S_IFBLK | 0600, .rdev = 0x801 };
    assert_int_equal(vmfs_make(host->root, "device", &what, &inode), 0);
    vmfs_inode_put(inode);
}

/* More extended attributes than an inode has room for, access control lists among them; a directory has one to hand on. */
static void
make_attributes(struct mount_host *host)
{
    static const int tags[] = { ACL_USER_OBJ, ACL_USER, ACL_GROUP_OBJ, ACL_MASK, ACL_OTHER };
    struct {
        struct posix_acl_xattr_header header;
        struct posix_acl_xattr_entry entries[ARRAY_SIZE(tags)];
    } acl = { .header.a_version = htole32(POSIX_ACL_XATTR_VERSION) };
    char name[32], value[900];
    for (unsigned i = 0; i < ARRAY_SIZE(tags); i++)
        acl.entries[i] = (struct posix_acl_xattr_entry){ htole16((uint16_t)tags[i]), htole16(5),
                                                         htole32(tags[i] == ACL_USER ? 7 : ACL_UNDEFINED_ID) };
    struct vmfs_inode *dir = mount_make(host->root, "shared", S_IFDIR | 0755);
    assert_int_equal(vmfs_setxattr(dir, VMFS_XATTR_DEFAULT, &acl, sizeof acl, 0), 0);
    struct vmfs_inode *inode = mount_make(dir, "attributes", S_IFREG | 0644);
    memset(value, 'v', sizeof value);
    for (unsigned i = 0; i < 5; i++) {
        snprintf(name, sizeof name, "user.number %u", i);
        assert_int_equal(vmfs_setxattr(inode, name, value, sizeof value - i, 0), 0);
    }
    vmfs_inode_put(inode);
    vmfs_inode_put(dir);
}

/* A file without a name stays on the slot's chain, as when the host had no time left to destroy it. */
static void
make_orphan(struct mount_host *host, const char *name)
{
    struct vmfs_inode *inode = mount_make(host->root, name, S_IFREG | 0600);
    assert_int_equal(vmfs_open(inode, true), 0);
    write_at(inode, 0, 2 * CLUSTER);
    assert_int_equal(vmfs_unlink(host->root, name), 0);
    vmfs_inode_set_unlinked(inode, false);
    vmfs_close(inode);
    vmfs_inode_put(inode);
}

/* --- samples ---------------------------------------------------------------------------------------------------------------- */

static void
add_sample(struct samples *w, unsigned kind, unsigned type, uint64_t block)
{
    if (w->seen[kind]++ == 0 && w->count < ARRAY_SIZE(w->items))
        w->items[w->count++] = (struct sample){ .kind = kind, .type = type, .block = block };
}

static const void *
block_at(const struct samples *w, uint64_t block)
{
    return w->ram->image + (block << VMFS_BLOCK_SHIFT);
}

static void
sample_inode(struct samples *w, uint64_t block)
{
    const struct vmfs_disk_inode *inode = block_at(w, block);
    uint32_t mode = le32toh(inode->mode);
    bool tree = inode->root.level;
    unsigned kind = SAMPLE_DEVICE;
    if (S_ISREG(mode))
        kind = !inode->nlink ? SAMPLE_ORPHAN : inode->origin_inode ? SAMPLE_CLONE : inode->snapshots ? SAMPLE_SNAPPED
             : inode->xattr_block ? SAMPLE_ATTRIBUTES : tree ? SAMPLE_FILE_TREE : SAMPLE_FILE;
    else if (S_ISDIR(mode))
        kind = tree ? SAMPLE_DIR_TREE : SAMPLE_DIR;
    else if (S_ISLNK(mode))
        kind = inode->overflow_block ? SAMPLE_SYMLINK_LONG : SAMPLE_SYMLINK;
    bool empty = (kind == SAMPLE_FILE && !inode->clusters) || (kind == SAMPLE_DIR && !inode->dir_entries);
    if (!empty && (!S_ISDIR(mode) || inode->parent != inode->header.owner))
        add_sample(w, kind, VMFS_BLOCK_INODE, block);
}

static void
sample_node(struct samples *w, uint64_t block)
{
    const struct vmfs_disk_node *node = block_at(w, block);
    unsigned type = le16toh(node->header.type), kind = type;
    if (type == VMFS_BLOCK_EXTENTS)
        kind = node->level ? SAMPLE_EXTENT_BRANCH : SAMPLE_EXTENT_LEAF;
    if (type == VMFS_BLOCK_DIR)
        kind = node->level ? SAMPLE_DIR_BRANCH : SAMPLE_DIR_LEAF;
    if (type == VMFS_BLOCK_LIST && le64toh(node->header.owner) >= LOCK_SHARERS_MAX)
        kind = SAMPLE_DEAD;             /* an inode's; else a slot's free queue */
    if (type == VMFS_BLOCK_OVERFLOW) {
        const struct vmfs_disk_inode *inode = block_at(w, le64toh(node->header.owner) + 1);
        kind = inode->xattr_block ? SAMPLE_ATTRIBUTES_MORE : type;
    }
    add_sample(w, kind, type, block);
}

static void
find_samples(struct samples *w)
{
    const uint64_t group = VMFS_GROUPS_OFFSET >> VMFS_BLOCK_SHIFT;
    add_sample(w, VMFS_BLOCK_SUPER, VMFS_BLOCK_SUPER, VMFS_SUPER0_OFFSET >> VMFS_BLOCK_SHIFT);
    add_sample(w, VMFS_BLOCK_VOLUME, VMFS_BLOCK_VOLUME, (VMFS_VOLUME_OFFSET >> VMFS_BLOCK_SHIFT) + 1);
    add_sample(w, VMFS_BLOCK_SLOT, VMFS_BLOCK_SLOT, VMFS_SLOT_OFFSET >> VMFS_BLOCK_SHIFT);
    add_sample(w, SAMPLE_STATE, 0, VMFS_STATE_OFFSET >> VMFS_BLOCK_SHIFT);
    add_sample(w, SAMPLE_LOCK, 0, group);
    add_sample(w, VMFS_BLOCK_BITMAP, VMFS_BLOCK_BITMAP, group + 1);
    add_sample(w, VMFS_BLOCK_SUMMARY, VMFS_BLOCK_SUMMARY, group + 2);
    add_sample(w, VMFS_BLOCK_CHUNKMAP, VMFS_BLOCK_CHUNKMAP, group + 3);
    for (uint64_t at = VMFS_GROUPS_OFFSET; at < SAMPLES_LUN_BYTES; at += CLUSTER) {
        const struct vmfs_disk_chunk *chunk = block_at(w, at >> VMFS_BLOCK_SHIFT);
        uint64_t block = at >> VMFS_BLOCK_SHIFT, used = le64toh(chunk->used);
        if (le32toh(chunk->header.magic) != VMFS_MAGIC || le16toh(chunk->header.type) != VMFS_BLOCK_CHUNK)
            continue;
        bool inodes = le32toh(chunk->kind) == VMFS_CHUNK_INODES;
        add_sample(w, VMFS_BLOCK_CHUNK, VMFS_BLOCK_CHUNK, block);
        for (unsigned n = 0; n < le32toh(chunk->items); n++)
            if (used >> n & 1)
                (inodes ? sample_inode : sample_node)(w, block + (inodes ? 2 + 2 * n : 1 + n));
    }
}

void
samples_find(struct samples *samples, struct ram_lun *ram)
{
    samples->ram = ram;
    find_samples(samples);
    for (unsigned kind = SAMPLE_LOCK; kind < SAMPLE_LAST; kind++)
        if (!samples->seen[kind])
            fail_msg("the volume has no %s", sample_names[kind]);
    for (unsigned type = VMFS_BLOCK_SUPER; type <= VMFS_BLOCK_OVERFLOW; type++)
        if (!samples->seen[type] && type != VMFS_BLOCK_INODE && type != VMFS_BLOCK_EXTENTS && type != VMFS_BLOCK_DIR &&
            type != VMFS_BLOCK_LIST)        /* a free queue may have been emptied by now */
            fail_msg("the volume has no %s", sample_names[type]);
}

void
sample_seal(const struct sample *sample, uint8_t *data)
{
    if (sample->type)
        vmfs_block_seal(data);
    else {
        __le32 crc = htole32(crc32c(data, 508));
        memcpy(data + 508, &crc, sizeof crc);
    }
}

struct ram_lun *
samples_volume(void)
{
    struct mount_host a;
    struct ram_lun *ram = mount_lun(SAMPLES_LUN_BYTES, false);
    mount_up(&a, ram, 0);
    make_files(&a);
    make_names(&a);
    make_attributes(&a);
    make_orphan(&a, "orphan 1");
    make_orphan(&a, "orphan 2");
    vmfs_inode_put(mount_make(a.root, "gone", S_IFREG | 0600));
    assert_int_equal(vmfs_unlink(a.root, "gone"), 0);
    mount_down(&a);
    fake_lockspace_detach(&ram->lun);
    ram->direct = true;
    return ram;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The check of a volume notices every field.  A volume with all kinds of blocks is made and found clean; then, in a sample of
 * each kind of block, byte after byte is changed and the block sealed again, so that it is the field and not the checksum that
 * is wrong.  Each time the check must find something, unless the byte is in the table of those that may have any value.
 *
 * Not among the samples: journals (test-replay.c, fuzz-journal.c), and what every life of a host writes anew before it counts, so
 * that damage there is none: heartbeats, and the notes of the size.
 */
#include "tests/test.h"

#include "base/scope.h"
#include "tests/vmfs/block_samples.h"
#include "vmfs/fsck/fsck.h"

#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define XATTRS_AT offsetof(struct vmfs_disk_inode, xattrs)

/* Bytes [from, to) of a sample of 'kind' (0: of every block with a header) that may have any value. */
struct exception {
    unsigned kind, from, to;
    const char *why;
};

static const struct exception exceptions[] = {
    { 0, 16, 24, "sequence: any version" },
    { 0, 24, 28, "crc: made again" },
    { SAMPLE_LOCK, 24, 40, "sequence, token: any" },
    { SAMPLE_LOCK, 64, 128, "app: its owner's" },
    { SAMPLE_LOCK, 508, 512, "crc: made again" },
    { SAMPLE_STATE, 12, 16, "generation: any" },
    { SAMPLE_STATE, 56, 80, "token, host_uuid: any" },
    { SAMPLE_STATE, 80, 144, "host_name: any" },
    { SAMPLE_STATE, 508, 512, "crc: made again" },
    { VMFS_BLOCK_INODE, 69, 70, "mode: the type is in its other bits, permissions are free" },
    { VMFS_BLOCK_INODE, 68, 69, "mode: permissions" },
    { VMFS_BLOCK_INODE, 72, 80, "uid, gid" },
    { VMFS_BLOCK_INODE, 104, 136, "times" },
    { SAMPLE_FILE, 88, 96, "size: fallocate may keep more" },
    { SAMPLE_FILE_TREE, 88, 96, "size" },
    { SAMPLE_SNAPPED, 88, 96, "size" },
    { SAMPLE_CLONE, 88, 96, "size" },
    { SAMPLE_ORPHAN, 88, 96, "size" },
    { SAMPLE_ATTRIBUTES, 88, 96, "size" },
    { SAMPLE_FILE, 144, 152, "parent: a hint" },
    { SAMPLE_FILE_TREE, 144, 152, "parent: a hint" },
    { SAMPLE_SNAPPED, 144, 152, "parent: a hint" },
    { SAMPLE_CLONE, 144, 152, "parent: a hint" },
    { SAMPLE_ORPHAN, 144, 152, "parent: a hint" },
    { SAMPLE_ATTRIBUTES, 144, 152, "parent: a hint" },
    { SAMPLE_SYMLINK, 144, 152, "parent: a hint" },
    { SAMPLE_SYMLINK_LONG, 144, 152, "parent: a hint" },
    { SAMPLE_DEVICE, 144, 152, "parent: a hint" },
    { SAMPLE_ORPHAN, 64, 68, "generation: no name says which" },
    { SAMPLE_FILE, 168, 184, "dir_seed: of no directory" },
    { SAMPLE_FILE_TREE, 168, 184, "dir_seed: of no directory" },
    { SAMPLE_SNAPPED, 168, 184, "dir_seed: of no directory" },
    { SAMPLE_SNAPPED, 268, 269, "rollback_epoch: any of its snapshots" },
    { SAMPLE_CLONE, 168, 184, "dir_seed: of no directory" },
    { SAMPLE_ORPHAN, 168, 184, "dir_seed: of no directory" },
    { SAMPLE_ATTRIBUTES, 168, 184, "dir_seed: of no directory" },
    { SAMPLE_SYMLINK, 168, 184, "dir_seed: of no directory" },
    { SAMPLE_SYMLINK_LONG, 168, 184, "dir_seed: of no directory" },
    { SAMPLE_DEVICE, 168, 184, "dir_seed: of no directory" },
    { SAMPLE_DEVICE, 136, 144, "rdev: any" },
    { SAMPLE_SYMLINK, 88, 89, "size: one byte less is another target" },
    { SAMPLE_SYMLINK_LONG, 88, 90, "size: one byte less is another target" },
    { SAMPLE_SYMLINK, 512, 2048, "text" },
    { SAMPLE_SYMLINK_LONG, 512, 2048, "text" },
    { VMFS_BLOCK_OVERFLOW, 64, 4096, "text" },
    { VMFS_BLOCK_INODE, 84, 85, "flags: GUEST_RUN may be on any" },
    { VMFS_BLOCK_INODE, 208, 212, "epoch: any above the births" },
    { SAMPLE_EXTENT_LEAF, 72, 74, "logical: moved within a hole" },
    { SAMPLE_EXTENT_LEAF, 96, 104, "mask: what was written" },
    { SAMPLE_EXTENT_LEAF, 104, 106, "logical: moved within a hole" },
    { SAMPLE_DIR_BRANCH, 88, 96, "key: any bound between the leaves" },
    { SAMPLE_DIR_BRANCH, 104, 112, "key: any bound between the leaves" },
    { SAMPLE_DIR_BRANCH, 120, 128, "key: any bound between the leaves" },
    { SAMPLE_FILE, 512, 513, "logical: moved within a hole" },
    { SAMPLE_ORPHAN, 512, 518, "logical: moved, behind the end too" },
    { SAMPLE_FILE, 2051, 2052, "value_length: zeros follow" },
    { SAMPLE_FILE, 2052, 2066, "name and value of an attribute" },
    { VMFS_BLOCK_SNAPSHOTS, 84, 85, "flags: deleted, which is no fault" },
    { VMFS_BLOCK_SNAPSHOTS, 88, 104, "created_ns, size: any" },
    { VMFS_BLOCK_SNAPSHOTS, 160, 224, "name: any" },
};

struct world {
    struct ram_lun *ram;
    struct lun_queue *queue;
    struct samples samples;
    unsigned tried, missed, allowed;
};

/* --- checking ---------------------------------------------------------------------------------------------------------------- */

static void
tell_finding(void *arg, const struct fsck_finding *finding)
{
    if (*(bool *)arg && finding->severity != FSCK_NOTE)
        print_error("fsck: %s: %s\n", finding->code, finding->text);
}

static uint64_t
findings(struct world *w, bool tell)
{
    const struct fsck_options options = { .finding = tell_finding, .arg = &tell };
    struct fsck_result result;
    int error = vmfs_fsck(&w->ram->lun, w->queue, &options, &result);
    return error ? 1 : result.errors + result.leaks;
}

/* Where what an inode has inline ends; its attributes, behind that, count to the end. */
static unsigned
inline_end(const uint8_t *data)
{
    const struct vmfs_disk_inode *inode = (const struct vmfs_disk_inode *)data;
    unsigned at = offsetof(struct vmfs_disk_inode, inline_area);
    if (inode->root.level)
        return at;
    return at + le16toh(inode->root.count) * (unsigned)(S_ISREG(le32toh(inode->mode)) ? sizeof(struct vmfs_disk_extent) : 0)
              + le16toh(inode->root.bytes);
}

/* Where the entries among which 'byte' is end: the room behind them means nothing. */
static unsigned
entries_end(const struct sample *sample, const uint8_t *data, unsigned byte)
{
    const struct vmfs_disk_node *node = (const struct vmfs_disk_node *)data;
    unsigned count = le16toh(node->count);
    if (sample->type == VMFS_BLOCK_INODE)
        return byte < XATTRS_AT ? inline_end(data) : VMFS_BLOCK_BYTES;
    switch (sample->kind) {
    case SAMPLE_EXTENT_LEAF: return 72 + 32 * count;
    case SAMPLE_EXTENT_BRANCH: return 72 + 24 * count;
    case SAMPLE_DIR_LEAF: return 72 + le16toh(node->bytes);
    case SAMPLE_DIR_BRANCH: return 72 + 16 * count;
    case SAMPLE_DEAD:
    case VMFS_BLOCK_LIST: return 80 + 24 * le32toh(((const struct vmfs_disk_list *)data)->count);
    default: return VMFS_BLOCK_BYTES;
    }
}

/* The lowest byte of an entry's key is a collision index, which may be any.  Which entries come first in a leaf, and so where the
 * next begins, depends on the directory's seed. */
static bool
is_collision_index(const struct sample *sample, const uint8_t *data, unsigned byte)
{
    unsigned at = sample->kind == SAMPLE_DIR ? offsetof(struct vmfs_disk_inode, inline_area) : 72;
    if (sample->kind != SAMPLE_DIR_LEAF && (sample->kind != SAMPLE_DIR || byte < at))
        return false;
    while (at < byte)
        at += sizeof(struct vmfs_disk_dirent) + ((const struct vmfs_disk_dirent *)(data + at))->name_length;
    return at == byte;
}

/* Any of the 16 units of a one-cluster extent may be unwritten.  Whether a file begins with such an extent depends on the allocator. */
static bool
is_unit_mask(const struct sample *sample, const uint8_t *data, unsigned byte)
{
    const struct vmfs_disk_inode *inode = (const struct vmfs_disk_inode *)data;
    const unsigned at = offsetof(struct vmfs_disk_inode, inline_area), mask_at = at + offsetof(struct vmfs_disk_extent, mask);
    return sample->type == VMFS_BLOCK_INODE && S_ISREG(le32toh(inode->mode)) && byte >= mask_at && byte < mask_at + 2 &&
           le32toh(((const struct vmfs_disk_extent *)(data + at))->length) == 1;
}

static bool
is_free(const struct sample *sample, const uint8_t *data, unsigned byte)
{
    for (size_t i = 0; i < ARRAY_SIZE(exceptions); i++) {
        const struct exception *e = &exceptions[i];
        bool applies = e->kind == sample->kind || (sample->type && (e->kind == 0 || e->kind == sample->type));
        if (applies && byte >= e->from && byte < e->to)
            return true;
    }
    return is_collision_index(sample, data, byte) || is_unit_mask(sample, data, byte);
}

/* Changes a byte of the sample and checks; puts it back. */
static void
try_byte(struct world *w, const struct sample *sample, unsigned byte, uint8_t flip)
{
    uint8_t *data = w->ram->image + (sample->block << VMFS_BLOCK_SHIFT), saved[VMFS_BLOCK_BYTES];
    if (byte >= entries_end(sample, data, byte) || is_free(sample, data, byte)) {
        w->allowed++;
        return;
    }
    memcpy(saved, data, sizeof saved);
    data[byte] ^= flip;
    sample_seal(sample, data);
    w->tried++;
    if (!findings(w, false)) {
        print_error("not seen: %s, block %lu, byte %u: %02x -> %02x\n", sample_names[sample->kind], (unsigned long)sample->block,
                    byte, saved[byte], data[byte]);
        w->missed++;
    }
    memcpy(data, saved, sizeof saved);
}

/* Where the fields of a block end: what is behind them repeats itself, or must be zero. */
static unsigned
fields_end(const struct sample *sample)
{
    if (sample->type == VMFS_BLOCK_INODE)
        return offsetof(struct vmfs_disk_inode, inline_area) + sizeof(struct vmfs_disk_extent);
    switch (sample->kind) {
    case VMFS_BLOCK_SUPER: return sizeof(struct vmfs_disk_super) + 8;
    case VMFS_BLOCK_SNAPSHOTS: return offsetof(struct vmfs_disk_snapshots, entry[1]);
    case SAMPLE_LOCK:
    case SAMPLE_STATE: return LOCK_RECORD_BYTES + 8;
    default: return 128;
    }
}

static void
try_bytes(struct world *w, const struct sample *sample, unsigned from, unsigned to)
{
    for (unsigned byte = from; byte < to; byte += test_brief(5))
        try_byte(w, sample, byte, 1);
    for (unsigned byte = from + 3; byte < to; byte += 4 * test_brief(5))
        try_byte(w, sample, byte, 0x80);
}

static struct world *
world_up(void)
{
    struct world *w = calloc(1, sizeof *w);
    assert_non_null(w);
    w->ram = samples_volume();
    assert_int_equal(lun_queue_open(&w->ram->lun, &(struct lun_queue_options){ .role = "tool" }, &w->queue), 0);
    return w;
}

static void
test_every_field_is_checked(void **state)
{
    struct world *w = world_up();
    (void)state;
    assert_int_equal(findings(w, true), 0);
    samples_find(&w->samples, w->ram);
    for (unsigned i = 0; i < w->samples.count; i++) {
        const struct sample *sample = &w->samples.items[i];
        uint8_t *last = w->ram->image + ((sample->block + 1) << VMFS_BLOCK_SHIFT) - 1;
        *last ^= 1;             /* the checksum, or zeros behind a lock's or STATE's */
        if (!findings(w, false))
            fail_msg("a damaged %s (block %lu) is not seen", sample_names[sample->kind], (unsigned long)sample->block);
        *last ^= 1;
        try_bytes(w, sample, 0, fields_end(sample));
        if (sample->kind == SAMPLE_FILE)
            try_bytes(w, sample, XATTRS_AT, XATTRS_AT + 32);
    }
    print_message("%u changes in %u blocks, %u not seen; %u bytes may be anything\n", w->tried, w->samples.count, w->missed, w->allowed);
    assert_int_equal(w->missed, 0);
    assert_int_equal(findings(w, true), 0);
    lun_queue_close(w->queue);
    ram_lun_free(w->ram);
    free(w);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_field_is_checked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

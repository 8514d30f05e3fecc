/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finding, judging and writing the superblock, on LUNs that were damaged in every way. */
#include "tests/test.h"
#include "tests/vmfs/ram_lun.h"
#include "tests/vmfs/sample.h"

#include "base/scope.h"
#include "vmfs/format/super.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define SIZE (4ull << 30)

struct fixture {
    struct ram_lun *ram;
    struct lun_queue *queue;
    struct vmfs_super super;
    char why[400];
};

static void
up(struct fixture *f)
{
    memset(f, 0, sizeof *f);
    f->ram = ram_lun_new(SIZE, false);
    assert_int_equal(lun_queue_open(&f->ram->lun, &(struct lun_queue_options){ .role = "tool" }, &f->queue), 0);
    f->ram->lun.info.id_length = 8;
    memcpy(f->ram->lun.info.id, "ORIGINAL", 8);
    sample_super(&f->super);
    f->super.lun_id_length = f->ram->lun.info.id_length;
    memset(f->super.lun_id, 0, sizeof f->super.lun_id);
    memcpy(f->super.lun_id, f->ram->lun.info.id, f->ram->lun.info.id_length);
    f->super.block_bytes = f->ram->lun.info.block_bytes;
    assert_int_equal(vmfs_super_write(f->queue, &f->super), 0);
}

static void
down(struct fixture *f)
{
    lun_queue_close(f->queue);
    ram_lun_free(f->ram);
}

static uint8_t *
copy_at(struct fixture *f, unsigned n)
{
    return f->ram->image + vmfs_super_offset(n, f->super.size_bytes);
}

/* Reads the superblock, which must not change the LUN. */
static int
read_super(struct fixture *f, struct vmfs_super *ret_super, bool *ret_read_only)
{
    uint64_t writes = f->ram->writes;
    memset(f->why, 0, sizeof f->why);
    int err = vmfs_super_read(&f->ram->lun, f->queue, ret_super, ret_read_only, f->why, sizeof f->why);
    assert_int_equal(f->ram->writes, writes);
    return err;
}

static void
expect_error(struct fixture *f, int error, const char *part_of_why)
{
    struct vmfs_super super;
    bool read_only;
    assert_int_equal(read_super(f, &super, &read_only), error);
    if (!strstr(f->why, part_of_why))
        fail_msg("'%s' is not in '%s'", part_of_why, f->why);
}

static void
test_read_what_was_written(void **state)
{
    (void)state;
    struct fixture f;
    struct vmfs_super super;
    bool read_only = true;
    up(&f);
    assert_int_equal(read_super(&f, &super, &read_only), 0);
    assert_false(read_only);
    assert_memory_equal(&super, &f.super, sizeof super);
    assert_int_equal(super.sequence, 4);
    down(&f);
}

/* Any two copies may be gone. */
static void
test_one_copy_is_enough(void **state)
{
    (void)state;
    struct vmfs_super super;
    bool read_only;
    for (unsigned left = 0; left < VMFS_SUPER_COPIES; left++) {
        struct fixture f;
        up(&f);
        for (unsigned n = 0; n < VMFS_SUPER_COPIES; n++)
            if (n != left)
                copy_at(&f, n)[100 + n] ^= 0x10;
        assert_int_equal(read_super(&f, &super, &read_only), 0);
        assert_memory_equal(&super, &f.super, sizeof super);
        down(&f);
    }
}

static void
test_highest_sequence_wins(void **state)
{
    (void)state;
    for (unsigned newest = 0; newest < VMFS_SUPER_COPIES; newest++) {
        struct fixture f;
        struct vmfs_super super;
        bool read_only;
        up(&f);
        strcpy(f.super.label, "renamed");
        f.super.sequence++;
        vmfs_super_encode(&f.super, vmfs_super_offset(newest, f.super.size_bytes), copy_at(&f, newest));
        assert_int_equal(read_super(&f, &super, &read_only), 0);
        assert_string_equal(super.label, "renamed");
        down(&f);
    }
}

/* What another volume left at the end does not count, however high its sequence. */
static void
test_copy_of_another_volume(void **state)
{
    (void)state;
    struct fixture f;
    struct vmfs_super super, other;
    bool read_only;
    up(&f);
    other = f.super;
    other.uuid[5] ^= 1;
    other.sequence = 1000;
    vmfs_super_encode(&other, other.super2_offset, copy_at(&f, 2));
    assert_int_equal(read_super(&f, &super, &read_only), 0);
    assert_memory_equal(super.uuid, f.super.uuid, sizeof super.uuid);
    down(&f);
}

/* A write that is cut after any of its I/Os leaves the old or the new superblock. */
static void
test_write_cut_anywhere(void **state)
{
    (void)state;
    for (uint64_t n = 1;; n++) {
        struct fixture f;
        struct vmfs_super super;
        bool read_only;
        up(&f);
        strcpy(f.super.label, "renamed");
        ram_lun_fail_at(f.ram, n, -EIO, true);
        int err = vmfs_super_write(f.queue, &f.super);
        uint64_t failed = f.ram->failed_count;
        ram_lun_fail_at(f.ram, 0, 0, false);
        assert_int_equal(read_super(&f, &super, &read_only), 0);
        if (strcmp(super.label, "renamed"))
            assert_string_equal(super.label, "fast");
        down(&f);
        if (!failed) {
            assert_int_equal(err, 0);
            assert_true(n > 3);
            break;
        }
        assert_int_equal(err, -EIO);
    }
}

static void
test_no_volume(void **state)
{
    (void)state;
    struct fixture f;
    up(&f);
    for (unsigned n = 0; n < VMFS_SUPER_COPIES; n++)
        memset(copy_at(&f, n), 0, VMFS_BLOCK_BYTES);
    expect_error(&f, BOT_EMAGIC, "no Botella volume");
    down(&f);
}

static void
test_all_copies_damaged(void **state)
{
    (void)state;
    struct fixture f;
    up(&f);
    for (unsigned n = 0; n < VMFS_SUPER_COPIES; n++)
        copy_at(&f, n)[200] ^= 1;
    expect_error(&f, BOT_ECHECKSUM, "no copy of its superblock is intact");
    down(&f);
}

static void
test_truncated(void **state)
{
    (void)state;
    struct fixture f;
    up(&f);
    f.ram->lun.info.size_bytes = VMFS_MIB + 512;        /* ends in the midst of the first copy */
    expect_error(&f, BOT_EMAGIC, "no Botella volume");
    f.ram->lun.info.size_bytes = 0;
    expect_error(&f, BOT_EMAGIC, "no Botella volume");
    f.ram->size_bytes = f.ram->lun.info.size_bytes = SIZE - VMFS_MIB;
    expect_error(&f, BOT_ESHRUNK, "shrunk");
    f.ram->size_bytes = f.ram->lun.info.size_bytes = SIZE;
    down(&f);
}

static void
test_version(void **state)
{
    (void)state;
    struct fixture f;
    up(&f);
    for (unsigned n = 0; n < VMFS_SUPER_COPIES; n++) {
        ((struct vmfs_disk_header *)(void *)copy_at(&f, n))->version = htole16(VMFS_VERSION + 1);
        vmfs_block_seal(copy_at(&f, n));
    }
    expect_error(&f, BOT_EVERSION, "version");
    down(&f);
}

static void
test_features(void **state)
{
    (void)state;
    struct fixture f;
    struct vmfs_super super;
    bool read_only = false;
    up(&f);
    f.super.compat = 0x10;
    f.super.ro_compat = 0x20;
    assert_int_equal(vmfs_super_write(f.queue, &f.super), 0);
    assert_int_equal(read_super(&f, &super, &read_only), 0);
    assert_true(read_only);
    f.super.incompat = 1ull << 40;
    assert_int_equal(vmfs_super_write(f.queue, &f.super), 0);
    expect_error(&f, BOT_EFEATURE, "features");
    down(&f);
}

static void
test_other_lun(void **state)
{
    (void)state;
    struct fixture f;
    struct vmfs_super super;
    bool read_only;
    up(&f);
    f.ram->lun.info.block_bytes = f.super.block_bytes == 512 ? 4096 : 512;
    expect_error(&f, BOT_EBLOCKSIZE, "blocks of");
    f.ram->lun.info.block_bytes = f.super.block_bytes;
    f.ram->lun.info.id_length = 4;
    memcpy(f.ram->lun.info.id, "copy", 4);
    expect_error(&f, BOT_EIDENTITY, "copy");
    f.super.lun_id_length = 0;                  /* formatted where no identity was known: not judged */
    memset(f.super.lun_id, 0, sizeof f.super.lun_id);
    assert_int_equal(vmfs_super_write(f.queue, &f.super), 0);
    assert_int_equal(read_super(&f, &super, &read_only), 0);
    down(&f);
}

static void
test_unreadable(void **state)
{
    (void)state;
    struct fixture f;
    up(&f);
    ram_lun_fail_at(f.ram, 1, -EIO, true);
    expect_error(&f, -EIO, "cannot be read");
    down(&f);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_read_what_was_written),
        cmocka_unit_test(test_one_copy_is_enough),
        cmocka_unit_test(test_highest_sequence_wins),
        cmocka_unit_test(test_copy_of_another_volume),
        cmocka_unit_test(test_write_cut_anywhere),
        cmocka_unit_test(test_no_volume),
        cmocka_unit_test(test_all_copies_damaged),
        cmocka_unit_test(test_truncated),
        cmocka_unit_test(test_version),
        cmocka_unit_test(test_features),
        cmocka_unit_test(test_other_lun),
        cmocka_unit_test(test_unreadable),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

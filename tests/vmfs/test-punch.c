/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A volume on a real file: what is punched out of its files, or deleted, makes the file below smaller. */
#include "tests/test.h"

#include "base/clock.h"
#include "lun/lun.h"
#include "vmfs/core.h"
#include "vmfs/space/freeq.h"
#include "vmfs/volume/mkfs.h"
#include "vmfs/vmfs.h"

#include <fcntl.h>
#include <linux/falloc.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define SIZE    (256ull << 20)
#define PIECE   (1u << 20)
#define DISK    (24u * PIECE)
#define GUARD_MS 60000u

static char folder[] = "/tmp/botella-punch.XXXXXX", path[64];

static void
make_volume(struct lun *lun)
{
    const struct vmfs_mkfs_options options = { .label = "test", .slots = 4 };
    struct vmfs_mkfs_verdict verdict;
    struct vmfs_super super;
    struct lun_queue *queue;
    char why[256] = "";
    assert_int_equal(lun_queue_open(lun, &(struct lun_queue_options){ .role = "tool" }, &queue), 0);
    assert_int_equal(vmfs_mkfs_claims(lun, queue, &verdict), 0);
    if (vmfs_mkfs_plan(&options, &lun->info, &verdict, &super, why, sizeof why))
        fail_msg("%s", why);
    assert_int_equal(vmfs_mkfs_write(lun, queue, &super), 0);
    lun_queue_close(queue);
}

static uint64_t
taken(void)
{
    struct stat st;
    assert_int_equal(stat(path, &st), 0);
    return (uint64_t)st.st_blocks * 512;
}

/* Until the file has become smaller by 'bytes' since 'before'; the time is a guard only.  Writing the journal home saves some seconds. */
static void
wait_less(struct vmfs_volume *vol, uint64_t before, uint64_t bytes)
{
    uint64_t until_ms = clock_now_ms() + GUARD_MS;
    while (taken() + bytes > before + PIECE / 2) {      /* some metadata may have come */
        if (clock_now_ms() > until_ms)
            fail_msg("%lu of %lu bytes are still there, not %lu less", (unsigned long)taken(), (unsigned long)before, (unsigned long)bytes);
        assert_int_equal(vmfs_checkpoint(vol, NULL), 0);
        clock_sleep_ms(100);
    }
}

static void
test_space_goes_back(void **state)
{
    const struct lun_options lun_options = { .host_id = "00000001-0000-4000-8000-000000000000" };
    const struct vmfs_mount_options options = { .host_name = "test", .host_uuid = { 0, 0, 0, 1, 0, 0, 0x40, 0, 0x80 } };
    struct vmfs_inode *root, *disk;
    struct vmfs_volume *vol;
    struct lun *lun;
    char why[256] = "";
    (void)state;
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    assert_true(fd >= 0 && ftruncate(fd, (off_t)SIZE) == 0);
    close(fd);
    if (lun_open(path, &lun_options, &lun, why, sizeof why))
        fail_msg("%s", why);
    make_volume(lun);
    if (vmfs_mount(lun, &options, &vol, why, sizeof why))
        fail_msg("%s", why);
    assert_int_equal(vmfs_inode_get(vol, vmfs_root(vol), 0, &root), 0);
    assert_int_equal(vmfs_make(root, "disk", &(struct vmfs_new){ .mode = S_IFREG | 0600 }, &disk), 0);
    uint8_t *data = aligned_alloc(4096, PIECE);
    assert_non_null(data);
    memset(data, 0xda, PIECE);
    for (uint64_t at = 0; at < DISK; at += PIECE)
        assert_int_equal(vmfs_write(disk, at, data, PIECE), PIECE);
    assert_int_equal(vmfs_sync_all(vol), 0);
    assert_int_equal(vmfs_freeq_step(vol), 0);      /* the metadata that the thread allocates ahead must not come later */
    assert_int_equal(vmfs_checkpoint(vol, NULL), 0);

    uint64_t before = taken();
    assert_true(before >= DISK);
    assert_int_equal(vmfs_fallocate(disk, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 4 * PIECE, 8 * PIECE), 0);
    wait_less(vol, before, 8 * PIECE);
    assert_int_equal(vmfs_read(disk, 12 * PIECE, data, PIECE), PIECE);
    assert_true(data[0] == 0xda && !memcmp(data, data + 1, PIECE - 1));
    assert_int_equal(vmfs_read(disk, 11 * PIECE, data, PIECE), PIECE);
    assert_true(data[0] == 0 && !memcmp(data, data + 1, PIECE - 1));

    before = taken();
    vmfs_inode_put(disk);
    assert_int_equal(vmfs_unlink(root, "disk"), 0);
    wait_less(vol, before, 16 * PIECE);
    free(data);
    vmfs_inode_put(root);
    assert_int_equal(vmfs_unmount(vol), 0);
    lun_close(lun);
}

int
main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(test_space_goes_back) };
    if (!mkdtemp(folder))
        return 1;
    snprintf(path, sizeof path, "%s/lun", folder);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    char command[96];
    snprintf(command, sizeof command, "rm -rf %s", folder);
    return system(command) ? 1 : failed;
}

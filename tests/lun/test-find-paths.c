/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A volume that is named by its label gets all iSCSI paths to its LUN. */
#include "tests/test.h"

#include "base/file.h"
#include "tests/lun/rig.h"
#include "vmfs/format/super.h"
#include "vmfs/volume/find.h"
#include "vmfs/volume/mkfs.h"

#include <dirent.h>
#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>

/* Replaces the C library's, so that the search finds no block devices of this machine. */
int
/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): its names are reserved */
scandir(const char *folder, struct dirent ***entries, int (*filter)(const struct dirent *),
        int (*compare)(const struct dirent **, const struct dirent **))
{
    (void)folder, (void)entries, (void)filter, (void)compare;
    errno = ENOENT;
    return -1;
}

/* The search reads nothing else, so the volume may be larger than the scripted LUN. */
static void
write_superblock(void)
{
    static uint8_t block[VMFS_BLOCK_BYTES];
    const struct vmfs_mkfs_options options = { .label = "fast", .slots = 2 };
    const struct vmfs_mkfs_verdict verdict = { .probed = true, .caw = true, .pr_type = 7 };
    struct vmfs_super super;
    open_lun();
    struct lun_info info = rig.lun->info;
    info.size_bytes = 1U << 30;
    if (vmfs_mkfs_plan(&options, &info, &verdict, &super, rig.why, sizeof rig.why))
        fail_msg("%s", rig.why);
    super.sequence = 1;
    uint64_t offset = vmfs_super_offset(0, super.size_bytes);
    vmfs_super_encode(&super, offset, block);
    assert_int_equal(lun_write(rig.queue, offset, block, sizeof block, false), 0);
    close_lun();
}

static int
remove_one(const char *path, const struct stat *st, int type, struct FTW *walk)
{
    (void)st, (void)type, (void)walk;
    return remove(path);
}

static void
test_paths_under_two_target_names(void **unused)
{
    (void)unused;
    char root[] = "test-find-paths.XXXXXX", path[300], text[300], *source = NULL;
    unsigned first = fake_target_port(rig.target, 0), second = fake_target_port(rig.target, 1);
    fake_target_set(rig.target, &(struct fake_array){ .two_targets = true });
    write_superblock();
    assert_non_null(mkdtemp(root));
    snprintf(path, sizeof path, "%s" BOTELLA_SYSCONFDIR, root);
    assert_int_equal(file_make_folder(path, 0700), 0);
    snprintf(path, sizeof path, "%s" BOTELLA_SYSCONFDIR "/botella.conf", root);
    snprintf(text, sizeof text, "scan = 127.0.0.1:%u, 127.0.0.1:%u\n", first, second);
    assert_int_equal(file_replace(path, text, strlen(text), 0600), 0);
    int error = vmfs_find_tag("LABEL=fast", false, &rig.options, root, &source, text, sizeof text);
    assert_int_equal(nftw(root, remove_one, 8, FTW_DEPTH | FTW_PHYS), 0);
    if (error)
        fail_msg("%s", text);
    snprintf(text, sizeof text, "iscsi://127.0.0.1:%u/%s/0,127.0.0.1:%u/%s-b/0", first, FAKE_IQN,
             second, FAKE_IQN);
    assert_string_equal(source, text);
    free(source);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(test_paths_under_two_target_names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A mounted volume keeps two copies of all metadata: no new gaps, old ones, its start, upgrades. */
#include "tests/test.h"

#include "base/scope.h"
#include "tests/vmfs/block_samples.h"
#include "tests/vmfs/mirror_fixture.h"
#include "vmfs/format/mirror.h"
#include "vmfs/format/super.h"
#include "vmfs/fsck/gaps.h"
#include "vmfs/fsck/start.h"
#include "vmfs/space/freeq.h"
#include "vmfs/volume/feature.h"
#include "vmfs/volume/gpt.h"
#include "vmfs/volume/grow.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define MIB (1ULL << 20)
#define LUN_BYTES (1024 * MIB)
#define FLOOD 2200U /* more files than the mirror of SAMPLES_LUN_BYTES has room for */

static int
of_this_release(void **state)
{
    (void)state;
    return setenv("BOTELLA_TEST_MIRROR", "1", true);
}

static int
of_release_6(void **state)
{
    (void)state;
    return setenv("BOTELLA_TEST_MIRROR", "0.6.0", true);
}

static int
of_release_5(void **state)
{
    (void)state;
    return unsetenv("BOTELLA_TEST_MIRROR");
}

static struct vmfs_gaps_count
visit_gaps(struct mount_host *host)
{
    struct vmfs_gaps *gaps;
    bool has_more = true;

    assert_int_equal(vmfs_checkpoint(host->vol, NULL), 0);
    assert_int_equal(vmfs_gaps_open(host->vol, &gaps), 0);
    while (has_more)
        assert_int_equal(vmfs_gaps_step(gaps, 0, &has_more), 0);

    struct vmfs_gaps_count count = vmfs_gaps_count(gaps);
    vmfs_gaps_close(gaps);
    return count;
}

static void
grow(struct ram_lun *ram, struct mount_host *host, uint64_t more_bytes)
{
    struct vmfs_growth growth;
    char why[200];

    ram_lun_grow(ram, ram->size_bytes + ROUND_UP(more_bytes, MIB));
    assert_int_equal(vmfs_grow(host->vol, 0, false, &growth, why, sizeof why), 0);
    assert_true(growth.finished);
}

static uint64_t
count_lent(const struct ram_lun *ram)
{
    const struct vmfs_super super = super_of(ram);
    uint64_t lent = 0;

    for (uint64_t group = 0; group < super.group_count; group++) {
        const struct vmfs_disk_summary *summary =
            (void *)block_at(ram, vmfs_group_block(&super, group, VMFS_GROUP_SUMMARY));
        lent += le32toh(summary->mirror_lent);
    }
    return lent;
}

/* --- new metadata ----------------------------------------------------------------------------- */

static void
files_wait_for_a_mirror(void **state)
{
    struct ram_lun *ram = mount_lun(LUN_BYTES, false);
    (void)state;

    /* The thread that gets groups falls behind a creator that needs no I/O. */
    ram->delay_us = 300;
    make_files(ram, 0, 2500);
    ram->delay_us = 0;
    assert_int_equal(count_unmirrored(ram), 0);
    (void)mount_lun_free(ram);
}

static void
another_host_gives_up_the_last_mirror_slots(void **state)
{
    struct ram_lun *ram = mount_lun(SAMPLES_LUN_BYTES, false);
    struct mount_host a;
    (void)state;

    /* It holds every group, and keeps them as they are full. */
    mount_up(&a, ram, 1);
    struct vmfs_inode *file = mount_make(a.root, "large", S_IFREG | 0600);
    assert_int_equal(vmfs_fallocate(file, 0, 0, 170 * MIB), 0);
    vmfs_inode_put(file);

    struct mount_host b;
    mount_up(&b, ram, 0);
    for (unsigned i = 0; i < 300; i++) {
        char name[16];
        snprintf(name, sizeof name, "%u", i);
        vmfs_inode_put(mount_make(b.root, name, S_IFREG | 0600));
    }
    mount_down(&b);
    mount_down(&a);

    assert_int_equal(count_unmirrored(ram), 0);
    (void)mount_lun_free(ram);
}

static void
files_after_a_flood_are_mirrored(void **state)
{
    struct ram_lun *ram = mount_lun(SAMPLES_LUN_BYTES, false);
    struct mount_host a;
    char name[16];
    (void)state;

    make_files(ram, 0, FLOOD);
    mount_up(&a, ram, 0);
    for (unsigned i = 0; i < FLOOD; i++) {
        snprintf(name, sizeof name, "%u", i);
        assert_int_equal(vmfs_unlink(a.root, name), 0);
    }
    mount_down(&a);

    mount_up(&a, ram, 0);
    for (unsigned i = 0; i < 600; i++) {
        snprintf(name, sizeof name, "new%u", i);
        vmfs_inode_put(mount_make(a.root, name, S_IFREG | 0600));
    }
    assert_int_equal(vmfs_checkpoint(a.vol, NULL), 0);
    for (unsigned i = 0; i < 600; i++) {
        snprintf(name, sizeof name, "new%u", i);
        assert_int_not_equal(mirror_of(ram, inode_block(&a, name)), 0);
    }
    mount_down(&a);
    (void)mount_lun_free(ram);
}

/* --- gaps ------------------------------------------------------------------------------------- */

static void
gaps_are_counted_and_close_after_a_growth(void **state)
{
    struct ram_lun *ram = mount_lun(SAMPLES_LUN_BYTES, false);
    struct mount_host a;
    (void)state;

    make_files(ram, 0, FLOOD);
    mount_up(&a, ram, 0);
    struct vmfs_gaps_count count = visit_gaps(&a);
    assert_true(count.blocks > 200);
    assert_int_equal(count.starved, vmfs_full_mirror_is_on(&a.vol->super) ? count.blocks : 0);
    assert_in_range(scrub(&a).unmirrored, count.blocks, 2 * count.blocks); /* with the headers */

    grow(ram, &a, SAMPLES_LUN_BYTES);
    mount_upgrade(&a, 1);
    struct vmfs_scrub_result result = scrub(&a);
    assert_int_equal(result.unmirrored + result.damaged + result.healed, 0);
    mount_down(&a);

    /* The repair keeps the loans, so the second round finds the same. */
    uint64_t lent = count_lent(ram);
    assert_true(lent > 30);
    assert_all_mirrored(ram);
    assert_int_equal(count_lent(ram), lent);
    assert_all_mirrored(ram);
    ram_lun_free(ram);
}

/* --- the start -------------------------------------------------------------------------------- */

static const struct {
    uint64_t offset, size;
} start_ranges[] = {
    { 0, 2 * MIB },
    { 4 * MIB, 4 * MIB },
};

static void
wipe_start(struct ram_lun *ram)
{
    for (size_t i = 0; i < ARRAY_SIZE(start_ranges); i++)
        memset(ram->image + start_ranges[i].offset, 0, start_ranges[i].size);
}

static enum vmfs_gpt_state
gpt_of(struct mount_host *host)
{
    struct vmfs_gpt_verdict verdict;
    assert_int_equal(vmfs_gpt_look(host->vol->queue, lun_size(host->vol->lun), &host->vol->super,
                                   &verdict),
                     0);
    return verdict.state;
}

static void
the_start_heals_while_mounted(void **state)
{
    struct ram_lun *ram = samples_volume();
    struct mount_host hosts[2];
    struct vmfs_start starts[2] = {};
    (void)state;

    for (unsigned n = 0; n < 2; n++) {
        mount_up(&hosts[n], ram, n);
        assert_int_equal(vmfs_start_look(hosts[n].vol, &starts[n]), 0);
        assert_false(hosts[n].vol->wants_scrub);
    }

    /* Only the hosts' memory has a superblock. */
    const struct vmfs_super super = super_of(ram);
    wipe_start(ram);
    destroy(ram, super.super2_offset >> VMFS_BLOCK_SHIFT);
    destroy(ram, vmfs_super_spare_offset(&super) >> VMFS_BLOCK_SHIFT);

    for (unsigned n = 0; n < 2; n++)
        assert_int_equal(vmfs_start_look(hosts[n].vol, &starts[n]), 0);
    assert_true(hosts[0].vol->wants_scrub);
    assert_int_equal(gpt_of(&hosts[0]), VMFS_GPT_WHOLE);
    assert_int_equal(scrub(&hosts[1]).damaged, 0);

    mount_down(&hosts[0]);
    mount_down(&hosts[1]);
    (void)mount_lun_free(ram);
}

static void
a_host_mounts_without_the_start(void **state)
{
    struct ram_lun *ram = samples_volume();
    struct mount_host a;
    (void)state;

    /* This host needs a journal too. */
    wipe_start(ram);
    mount_up(&a, ram, 3);
    write_text(a.root, "new", "text");

    struct vmfs_scrub_result result = scrub(&a);
    assert_int_equal(result.damaged, 0);
    assert_true(result.healed >= a.vol->super.slot_count);
    mount_down(&a);
    (void)mount_lun_free(ram);
}

static void
a_repair_restores_the_start_from_its_mirror(void **state)
{
    struct ram_lun *ram = samples_volume();
    struct repair_result result;
    uint8_t root[VMFS_BLOCK_BYTES];
    (void)state;

    memcpy(root, block_at(ram, VMFS_SLOT_BLOCK(0)), sizeof root);
    const struct vmfs_disk_slot *slot = (const void *)root;
    assert_int_not_equal(slot->reserve_head, 0);
    wipe_start(ram);
    assert_int_equal(repair(ram, false, &result), 0);
    assert_memory_equal(block_at(ram, VMFS_SLOT_BLOCK(0)), root, sizeof root);

    destroy(ram, mirror_of(ram, VMFS_VOLUME_BLOCK));
    destroy(ram, mirror_of(ram, VMFS_SLOT_BLOCK(15)));
    assert_int_equal(repair(ram, false, &result), 0);
    assert_int_equal(result.before.errors, 2);
    (void)mount_lun_free(ram);
}

static void
the_superblock_of_another_volume_stays(void **state)
{
    struct ram_lun *ram = mount_lun(LUN_BYTES, false);
    struct vmfs_super other = super_of(ram);
    struct mount_host a;
    (void)state;

    mount_up(&a, ram, 0);
    other.uuid[0]++;
    vmfs_super_encode(&other, VMFS_SUPER0_OFFSET, ram->image + VMFS_SUPER0_OFFSET);
    destroy(ram, VMFS_SUPER1_OFFSET >> VMFS_BLOCK_SHIFT);
    assert_int_equal(vmfs_start_heal_supers(a.vol, NULL), BOT_EIDENTITY);
    assert_true(vmfs_is_zero(ram->image + VMFS_SUPER1_OFFSET, 512));

    mount_down(&a);
    fake_lockspace_detach(&ram->lun);
    ram_lun_free(ram);
}

/* --- upgrades --------------------------------------------------------------------------------- */

static void
step(struct mount_host *host, struct vmfs_features *features)
{
    assert_int_equal(vmfs_features_step(host->vol, features), 0);
}

static void
an_upgrade_waits_for_every_host(void **state)
{
    struct ram_lun *ram = mount_lun(LUN_BYTES, false);
    struct vmfs_features eager = { .may_add = true };
    struct vmfs_features held = {};
    struct mount_host a;
    struct mount_host b;
    (void)state;

    mount_up(&a, ram, 0);
    mount_up(&b, ram, 1);
    for (unsigned round = 0; round < 3; round++) {
        step(&a, &eager);
        step(&b, &held);
    }
    assert_true(eager.awaits_hosts);
    assert_int_equal(super_of(ram).sequence, 1);

    /* The consent ends with the daemon that gave it. */
    held.may_add = true;
    step(&b, &held);
    mount_crash(&b);
    mount_up(&b, ram, 1);
    step(&a, &eager);
    assert_int_equal(super_of(ram).sequence, 1);

    step(&b, &held);
    step(&a, &eager);
    step(&a, &eager);
    assert_int_equal(super_of(ram).pending, VMFS_INCOMPAT_FULL_MIRROR);

    step(&b, &held);
    step(&a, &eager);
    assert_int_equal(super_of(ram).pending, 0);
    mount_down(&a);
    mount_down(&b);
    (void)mount_lun_free(ram);
}

static void
remove_gpt(struct ram_lun *ram)
{
    struct vmfs_super super = super_of(ram);
    super.compat &= ~VMFS_COMPAT_GPT;
    memset(ram->image, 0, MIB);
    for (unsigned i = 0; i < VMFS_SUPER_COPIES; i++) {
        uint64_t offset = vmfs_super_offset(i, super.size_bytes);
        vmfs_super_encode(&super, offset, ram->image + offset);
    }
}

struct reader {
    struct vmfs_inode *file;
    _Atomic bool is_stopped;
    _Atomic unsigned failures;
};

static void *
read_on(void *arg)
{
    struct reader *reader = arg;
    alignas(VMFS_BLOCK_BYTES) uint8_t data[VMFS_BLOCK_BYTES];

    while (!reader->is_stopped) {
        ssize_t got = vmfs_read(reader->file, 0, data, sizeof data);
        reader->failures += got != sizeof data || data[0] != 0x5a;
        usleep(200);
    }
    return NULL;
}

static void
an_old_volume_is_mirrored_while_in_use(void **state)
{
    static const uint8_t uuid[16] = { 1 };
    static const char *const disks[] = { "disk" };
    struct ram_lun *ram = samples_volume();
    struct mount_host hosts[2];
    (void)state;

    remove_gpt(ram);
    make_files(ram, 0, 400); /* more chunks than one area has slots */
    mount_up(&hosts[0], ram, 0);
    mount_up(&hosts[1], ram, 1);

    struct vmfs_inode *guests = mount_walk(&hosts[1], "vms");
    struct vmfs_inode *folder = mount_make(guests, "web", S_IFDIR | 0755);
    write_text(folder, "disk", "kept");
    vmfs_inode_put(folder);
    vmfs_inode_put(guests);
    assert_int_equal(vmfs_guest_prepare(hosts[1].vol, "web", uuid, disks, 1), 0);
    assert_int_equal(vmfs_guest_take(hosts[1].vol, "web"), 0);

    struct reader reader = { .file = mount_walk(&hosts[0], "clone") };
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, read_on, &reader), 0);
    mount_upgrade(hosts, 2);
    reader.is_stopped = true;
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(reader.failures, 0);
    vmfs_inode_put(reader.file);

    assert_int_equal(gpt_of(&hosts[0]), VMFS_GPT_WHOLE);
    struct vmfs_scrub_result result = scrub(&hosts[1]);
    assert_int_equal(result.unmirrored + result.damaged + result.healed, 0);

    assert_int_equal(vmfs_guest_release(hosts[1].vol, "web"), 0);
    mount_down(&hosts[0]);
    mount_down(&hosts[1]);
    assert_true(count_lent(ram) > 0);
    assert_all_mirrored(ram);
    ram_lun_free(ram);
}

static void
an_upgrade_survives_a_power_cut(void **state)
{
    struct ram_lun *ram = samples_volume();
    struct mount_host a;
    (void)state;

    mount_up(&a, ram, 0); /* this destroys the orphans */
    mount_down(&a);
    uint64_t inodes = mount_lun_check(ram).inodes;

    mount_up(&a, ram, 0);
    struct ram_lun *before = ram_lun_record_copy(ram);
    mount_upgrade(&a, 1);
    ram_lun_record(ram, false);
    mount_down(&a);

    size_t count = ram_lun_log_count(ram);
    size_t stride = count / (getenv("BOTELLA_BRIEF") ? 6 : 20) | 1;
    for (size_t cut = 0; cut < count; cut += cut < 40 ? 3 : stride) {
        struct ram_lun *after = ram_lun_copy(before);
        struct vmfs_start start = {};
        after->direct = true;
        ram_lun_cut(ram, cut, cut, true, after->image);

        mount_up(&a, after, 0);
        assert_int_equal(vmfs_start_look(a.vol, &start), 0);
        mount_upgrade(&a, 1);
        mount_down(&a);
        assert_all_mirrored(after);
        assert_int_equal(mount_lun_check_and_free(after).inodes, inodes);
    }

    ram_lun_free(before);
    (void)mount_lun_free(ram);
}

static void
a_full_old_volume_says_how_much_it_must_grow(void **state)
{
    struct ram_lun *ram = mount_lun(SAMPLES_LUN_BYTES, false);
    struct vmfs_features features = { .may_add = true };
    struct mount_host a;
    (void)state;

    mount_up(&a, ram, 0);
    struct vmfs_inode *file = mount_make(a.root, "file", S_IFREG | 0600);
    assert_int_equal(vmfs_fallocate(file, 0, 0, 255 * MIB), 0);
    vmfs_inode_put(file);
    assert_int_equal(vmfs_checkpoint(a.vol, NULL), 0);

    for (unsigned round = 0; round < 4; round++)
        step(&a, &features);
    assert_false(vmfs_has_mirror(&a.vol->super));
    assert_in_range(features.grow_bytes, MIB, 200 * MIB);

    grow(ram, &a, features.grow_bytes);
    mount_upgrade(&a, 1);
    mount_down(&a);
    assert_all_mirrored(ram);
    ram_lun_free(ram);
}

/* The other host has not read the superblock since, and begins the groups that host the areas. */
static void
a_host_that_has_missed_the_mirror_spares_its_areas(void **state)
{
    struct ram_lun *ram = mount_lun(LUN_BYTES, false);
    struct vmfs_features features[2] = { { .may_add = true }, { .may_add = true } };
    struct mount_host hosts[2];
    (void)state;

    mount_up(&hosts[0], ram, 0);
    mount_up(&hosts[1], ram, 1);
    for (unsigned round = 0; round < 3; round++) {
        step(&hosts[1], &features[1]);
        step(&hosts[0], &features[0]);
    }
    assert_int_equal(super_of(ram).pending, VMFS_INCOMPAT_MIRROR);

    struct vmfs_inode *file = mount_make(hosts[1].root, "file", S_IFREG | 0600);
    assert_int_equal(vmfs_fallocate(file, 0, 0, 700 * MIB), 0);
    vmfs_inode_put(file);

    mount_upgrade(hosts, 2);
    mount_down(&hosts[0]);
    mount_down(&hosts[1]);
    assert_all_mirrored(ram);
    ram_lun_free(ram);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(files_wait_for_a_mirror, of_this_release),
        cmocka_unit_test_setup(another_host_gives_up_the_last_mirror_slots, of_this_release),
        cmocka_unit_test_setup(files_after_a_flood_are_mirrored, of_this_release),
        cmocka_unit_test_setup(gaps_are_counted_and_close_after_a_growth, of_this_release),
        cmocka_unit_test_setup(gaps_are_counted_and_close_after_a_growth, of_release_6),
        cmocka_unit_test_setup(the_start_heals_while_mounted, of_this_release),
        cmocka_unit_test_setup(a_host_mounts_without_the_start, of_this_release),
        cmocka_unit_test_setup(a_repair_restores_the_start_from_its_mirror, of_this_release),
        cmocka_unit_test_setup(the_superblock_of_another_volume_stays, of_this_release),
        cmocka_unit_test_setup(an_upgrade_waits_for_every_host, of_release_6),
        cmocka_unit_test_setup(an_old_volume_is_mirrored_while_in_use, of_release_5),
        cmocka_unit_test_setup(an_upgrade_survives_a_power_cut, of_release_5),
        cmocka_unit_test_setup(a_full_old_volume_says_how_much_it_must_grow, of_release_5),
        cmocka_unit_test_setup(a_host_that_has_missed_the_mirror_spares_its_areas, of_release_5),
    };
    cmocka_set_test_filter(getenv("VMFS_TEST_FILTER"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}

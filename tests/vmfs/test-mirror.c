/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The metadata mirror: its layout, healing on a mounted volume, and enabling it afterwards. */
#include "tests/test.h"

#include "base/scope.h"
#include "tests/vmfs/block_samples.h"
#include "tests/vmfs/mirror_fixture.h"
#include "vmfs/format/mirror.h"
#include "vmfs/format/super.h"
#include "vmfs/fsck/repair.h"
#include "vmfs/fsck/scrub.h"
#include "vmfs/fsck/scrub_heal.h"
#include "vmfs/meta/heal.h"
#include "vmfs/space/freeq.h"
#include "vmfs/volume/grow.h"
#include "vmfs/volume/mkfs.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#define LUN_BYTES (1ULL << 30)

static void
use_mirror(bool is_on)
{
    if (is_on)
        setenv("BOTELLA_TEST_MIRROR", "1", true);
    else
        unsetenv("BOTELLA_TEST_MIRROR");
}

static int
with_mirror(void **state)
{
    (void)state;
    use_mirror(true);
    return 0;
}

/* --- the layout ------------------------------------------------------------------------------- */

static void
check_layout(const struct vmfs_super *super)
{
    uint32_t size = super->mirror.area_clusters;
    uint64_t hosted = 0;
    CLEANUP_FREE uint64_t *used = calloc(super->group_count, sizeof *used * 256);
    assert_non_null(used);
    assert_true(vmfs_mirror_layout_is_valid(super));

    for (uint64_t group = 0; group < super->group_count; group++) {
        uint64_t first = vmfs_group_first_cluster(super, group);
        uint64_t place = vmfs_mirror_place(super, vmfs_group_block(super, group, 0), 0);
        uint64_t area = vmfs_cluster_of_block(super, place);
        uint64_t host = vmfs_group_of_cluster(super, area);
        uint64_t from_end = vmfs_group_first_cluster(super, host + 1) - area;

        /* It lies in what its host has set aside, and shares that with no other. */
        assert_in_range(host, super->mirror.first_host, super->group_count - 1);
        assert_in_range(from_end, size, vmfs_mirror_hosted(super, host));
        assert_int_equal(from_end % size, 0);
        assert_int_equal(used[host * 256 + from_end / size]++, 0);
        assert_false(vmfs_clusters_are_valid(super, area, 1));

        uint64_t gap = area > first ? area - first - super->group_clusters : first - area - size;
        assert_true(gap << super->cluster_shift >= vmfs_mirror_distance(super));

        hosted += vmfs_mirror_hosted(super, group);
        assert_int_equal(vmfs_mirror_hosted_by(super, 0, group + 1), hosted);
    }
}

static void
areas_are_apart_and_distant(void **state)
{
    const struct vmfs_mkfs_verdict verdict = { .probed = true, .caw = true, .pr_type = 7 };
    unsigned enabled = 0;
    (void)state;

    for (uint64_t seed = 0, dice = 0; seed < 300; seed++) {
        uint64_t mib = 256ULL << ram_random(&dice) % 14;
        struct lun_info info = { .size_bytes = (mib + ram_random(&dice) % mib) << 20,
                                 .block_bytes = 512 };
        struct vmfs_mkfs_options options = { .cluster_bytes = 16384U << ram_random(&dice) % 5,
                                             .slots = 1 + (unsigned)(ram_random(&dice) % 64),
                                             .mirror = seed % 2 };
        struct vmfs_super super;
        char why[200];
        assert_int_equal(vmfs_mkfs_plan(&options, &info, &verdict, &super, why, sizeof why), 0);

        if (options.mirror) {
            uint64_t least = MIN_OF(super.size_bytes / 5, 128ULL << 30);
            assert_true(vmfs_mirror_distance(&super) >= least);
        } else if (vmfs_mirror_plan(&super, ram_random(&dice) % super.group_count, 40, 1)) {
            continue;
        }
        enabled += !options.mirror;
        check_layout(&super);

        assert_int_equal(vmfs_grow_plan(&super, 2 * info.size_bytes, why, sizeof why), 0);
        check_layout(&super);
    }
    assert_true(enabled > 75);
}

/* --- healing ---------------------------------------------------------------------------------- */

static void
a_scrub_heals_every_block(bool of_mirrors)
{
    struct ram_lun *ram = samples_volume();
    struct mount_host a;
    mount_up(&a, ram, 0);
    assert_int_equal(vmfs_freeq_drain(a.vol, 20000), 0);
    mount_settle(&a);

    CLEANUP_FREE struct blocks *blocks = list_blocks(ram);
    assert_true(blocks->count > 80);
    for (unsigned i = 0; i < blocks->count; i++) {
        assert_int_not_equal(blocks->mirrors[i], 0);
        destroy(ram, of_mirrors ? blocks->mirrors[i] : blocks->homes[i]);
    }

    struct vmfs_scrub_result result = scrub(&a);
    assert_int_equal(result.damaged, 0);
    assert_true(result.healed > blocks->count / 2); /* on the way, reads heal the others */
    assert_true(a.vol->healed >= result.healed);

    assert_int_equal(scrub(&a).healed, 0);
    mount_down(&a);
    (void)mount_lun_free(ram);
}

static void
a_scrub_heals_every_home(void **state)
{
    (void)state;
    a_scrub_heals_every_block(false);
}

static void
a_scrub_heals_every_mirror(void **state)
{
    (void)state;
    a_scrub_heals_every_block(true);
}

static void
only_the_holder_of_the_lock_heals(void **state)
{
    static const uint8_t uuid[16] = { 1 };
    static const char *const disks[] = { "disk" };
    struct ram_lun *ram = mount_lun(LUN_BYTES, false);
    struct mount_host a, b;
    (void)state;

    mount_up(&a, ram, 0);
    struct vmfs_inode *guests = mount_walk(&a, "vms");
    struct vmfs_inode *folder = mount_make(guests, "web", S_IFDIR | 0755);
    write_text(folder, "disk", "kept");
    vmfs_inode_put(folder);
    vmfs_inode_put(guests);
    assert_int_equal(vmfs_guest_prepare(a.vol, "web", uuid, disks, 1), 0);
    uint64_t block = inode_block(&a, "vms/web/disk");
    mount_down(&a);

    mount_up(&a, ram, 0);
    mount_up(&b, ram, 1);
    assert_int_equal(vmfs_guest_take(a.vol, "web"), 0);
    destroy(ram, block);
    assert_text(&b, "vms/web/disk", "kept");
    assert_int_equal(scrub_heal(b.vol, block), BOT_ELOCKED);
    assert_true(b.vol->wants_scrub);
    assert_true(vmfs_is_zero(block_at(ram, block), 512));

    /* The guest moves to a host that has never seen the block intact. */
    assert_int_equal(vmfs_guest_release(a.vol, "web"), 0);
    destroy(ram, block);
    assert_int_equal(vmfs_guest_take(b.vol, "web"), 0);
    assert_text(&b, "vms/web/disk", "kept");
    assert_int_equal(b.vol->healed, 1);

    assert_int_equal(vmfs_guest_release(b.vol, "web"), 0);
    mount_down(&a);
    mount_down(&b);
    (void)mount_lun_free(ram);
}

static void
a_freed_node_is_not_healed(void **state)
{
    struct ram_lun *ram = mount_lun(LUN_BYTES, false);
    struct mount_host a;
    (void)state;

    mount_up(&a, ram, 0);
    struct vmfs_inode *file = mount_make(a.root, "file", S_IFREG | 0600);
    for (uint64_t i = 0; i < 60; i++)
        assert_int_equal(vmfs_write(file, i << 17, "x", 1), 1);
    mount_settle(&a);

    const struct vmfs_disk_inode *inode = (void *)block_at(ram, inode_block(&a, "file"));
    uint64_t leaf = le64toh(inode->root.block);
    destroy(ram, leaf);
    assert_int_equal(scrub_heal(a.vol, leaf), 0);

    assert_int_equal(vmfs_setattr(file, &(struct vmfs_setattr){ .set = VMFS_SET_SIZE }), 0);
    assert_int_equal(vmfs_checkpoint(a.vol, NULL), 0);
    destroy(ram, leaf);
    assert_int_equal(scrub_heal(a.vol, leaf), -ENOENT);

    vmfs_inode_put(file);
    mount_down(&a);
    (void)mount_lun_free(ram);
}

/* --- damaged heads of groups ------------------------------------------------------------------ */

static void
damage_head(struct ram_lun *ram, uint64_t group, unsigned which, bool is_unreadable)
{
    const struct vmfs_super super = super_of(ram);
    uint64_t block = vmfs_group_block(&super, group, which);

    destroy(ram, block);
    ram->unreadable = is_unreadable ? block << VMFS_BLOCK_SHIFT : 0;
}

/* The host in slot 0 tries group 0 first for its journal. */
static void
a_new_host_joins_beside_a_damaged_group(void **state)
{
    (void)state;

    for (unsigned which = VMFS_GROUP_LOCK; which <= VMFS_GROUP_SUMMARY; which++) {
        struct ram_lun *ram = mount_lun(LUN_BYTES, false);
        struct mount_host a;

        damage_head(ram, 0, which, which == VMFS_GROUP_SUMMARY);
        mount_up(&a, ram, 0);
        assert_true(a.vol->wants_scrub);

        assert_int_equal(scrub(&a).damaged, 0);
        mount_down(&a);
        (void)mount_lun_free(ram);
    }
}

/* Allocates nearly all free space, except for 'groups_spared'.  Returns the error. */
static int
fill_beside_damage(unsigned which, bool is_unreadable, unsigned groups_spared)
{
    struct ram_lun *ram = mount_lun(LUN_BYTES, false);
    const struct vmfs_super super = super_of(ram);
    uint64_t group_bytes = (uint64_t)super.group_clusters << super.cluster_shift;
    struct mount_host a;
    struct statvfs st;

    mount_up(&a, ram, 0);
    assert_int_equal(vmfs_statfs(a.vol, &st), 0);
    mount_down(&a);
    uint64_t bytes = st.f_bavail * st.f_frsize - groups_spared * group_bytes - group_bytes / 4;

    damage_head(ram, super.slot_count - 1, which, is_unreadable);
    mount_up(&a, ram, 0);
    struct vmfs_inode *file = mount_make(a.root, "file", S_IFREG | 0600);
    int error = vmfs_fallocate(file, 0, 0, ROUND_DOWN(bytes, VMFS_MIB));
    vmfs_inode_put(file);
    mount_down(&a);

    fake_lockspace_detach(&ram->lun);
    ram_lun_free(ram);
    return error;
}

static void
a_group_with_a_damaged_head_is_used(void **state)
{
    (void)state;

    assert_int_equal(fill_beside_damage(VMFS_GROUP_SUMMARY, false, 0), 0);
    for (unsigned which = VMFS_GROUP_LOCK; which <= VMFS_GROUP_CHUNKMAP; which++)
        assert_int_equal(fill_beside_damage(which, true, 0), 0);
}

static void
without_a_mirror_the_other_groups_are_used(void **state)
{
    (void)state;

    use_mirror(false);
    for (unsigned which = VMFS_GROUP_LOCK; which <= VMFS_GROUP_CHUNKMAP; which++)
        assert_int_equal(fill_beside_damage(which, true, 1), 0);
}

/* --- outdated mirrors ------------------------------------------------------------------------- */

/* The power fails at each write of a checkpoint.  After the replay, the mirror alone must do. */
static void
a_replay_brings_mirrors_up_to_date(void **state)
{
    struct ram_lun *ram = mount_lun(SAMPLES_LUN_BYTES, true);
    struct mount_host a;
    (void)state;

    mount_up(&a, ram, 0);
    write_text(a.root, "file", "old");
    mount_without_timers(&a);
    uint64_t block = inode_block(&a, "file");

    struct vmfs_inode *file = mount_walk(&a, "file");
    assert_int_equal(vmfs_write(file, 0, "newer", 5), 5);
    assert_int_equal(vmfs_fsync(file, false), 0);
    vmfs_inode_put(file);

    struct ram_lun *before = ram_lun_record_copy(ram);
    assert_int_equal(vmfs_checkpoint(a.vol, NULL), 0);
    ram_lun_record(ram, false);
    mount_crash(&a);
    assert_true(ram_lun_log_count(ram) >= 3);

    for (size_t cut = 0; cut < 8 * ram_lun_log_count(ram); cut++) {
        struct ram_lun *after = ram_lun_copy(before);
        ram_lun_cut(ram, cut / 8, cut, false, after->image);
        mount_up(&a, after, 0);
        mount_down(&a);

        destroy(after, block);
        mount_up(&a, after, 0);
        assert_text(&a, "file", "newer");
        assert_int_equal(scrub_heal(a.vol, block), 0);
        mount_down(&a);
        (void)mount_lun_free(after);
    }

    ram_lun_free(before);
    fake_lockspace_detach(&ram->lun);
    ram_lun_free(ram);
}

/* The bitmap that a host wrote when it placed its journal stays at the end of that journal. */
static void
a_recovery_brings_no_old_bitmap_back(void **state)
{
    struct ram_lun *ram = mount_lun(SAMPLES_LUN_BYTES, false);
    const struct vmfs_super super = super_of(ram);
    uint64_t bitmap = vmfs_group_block(&super, 0, VMFS_GROUP_BITMAP);
    struct vmfs_lock *lock;
    struct mount_host a;
    (void)state;

    mount_up(&a, ram, 0);
    struct vmfs_inode *file = mount_make(a.root, "file", S_IFREG | 0600);
    assert_int_equal(vmfs_fallocate(file, 0, 0, 230ULL << 20), 0); /* in every group */
    vmfs_inode_put(file);
    mount_without_timers(&a);
    mount_settle(&a);

    assert_int_equal(vmfs_lock_get(a.vol, vmfs_group_lock_address(&super, 0), &lock), 0);
    assert_int_equal(vmfs_lock_begin(a.vol, lock, VMFS_LOCK_WRITE, 1000), 0);
    assert_int_equal(vmfs_lock_end(a.vol, lock, VMFS_LOCK_WRITE), 0);
    vmfs_lock_put(a.vol, lock);
    mount_crash(&a);

    destroy(ram, bitmap);
    mount_up(&a, ram, 0);
    assert_int_equal(scrub_heal(a.vol, bitmap), 0);
    mount_down(&a);
    (void)mount_lun_free(ram);
}

static void
a_mirror_of_an_earlier_volume_is_none(void **state)
{
    struct ram_lun *earlier = mount_lun(LUN_BYTES, false);
    struct ram_lun *ram = mount_lun(LUN_BYTES, false); /* with the same UUID */
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    struct mount_host a;
    bool is_damaged;
    (void)state;

    mount_up(&a, ram, 0);
    uint64_t block = inode_block(&a, "vms");
    uint64_t mirror = mirror_of(ram, block);
    destroy(ram, block);
    assert_int_equal(vmfs_heal_read(a.vol, block, data, &is_damaged), 0);

    memcpy(block_at(ram, mirror), block_at(earlier, mirror), VMFS_BLOCK_BYTES);
    assert_int_equal(vmfs_heal_read(a.vol, block, data, &is_damaged), BOT_EMAGIC);

    mount_down(&a);
    fake_lockspace_detach(&ram->lun);
    ram_lun_free(ram);
    ram_lun_free(earlier);
}

static void
a_lost_write_is_found(void **state)
{
    struct ram_lun *ram = mount_lun(LUN_BYTES, false);
    uint8_t old_home[VMFS_BLOCK_BYTES], old_mirror[VMFS_BLOCK_BYTES];
    struct mount_host a;
    (void)state;

    mount_up(&a, ram, 0);
    uint64_t block = inode_block(&a, "vms");
    uint64_t mirror = mirror_of(ram, block);
    memcpy(old_home, block_at(ram, block), VMFS_BLOCK_BYTES);
    memcpy(old_mirror, block_at(ram, mirror), VMFS_BLOCK_BYTES);

    struct vmfs_inode *guests = mount_walk(&a, "vms");
    write_text(guests, "file", "new");
    vmfs_inode_put(guests);
    mount_settle(&a);

    memcpy(block_at(ram, mirror), old_mirror, VMFS_BLOCK_BYTES);
    assert_int_equal(scrub(&a).healed, 1);

    /* The mirror is now the only copy with the new name, so it must not be overwritten. */
    memcpy(block_at(ram, block), old_home, VMFS_BLOCK_BYTES);
    assert_int_equal(scrub(&a).damaged, 1);
    assert_memory_not_equal(block_at(ram, mirror), old_mirror, VMFS_BLOCK_BYTES);

    mount_down(&a);
    fake_lockspace_detach(&ram->lun);
    ram_lun_free(ram);
}

/* --- room ------------------------------------------------------------------------------------- */

/* An area of this volume has room for about 100 inodes. */
static void
a_full_area_stops_nothing(void **state)
{
    struct ram_lun *ram = mount_lun(SAMPLES_LUN_BYTES, false);
    (void)state;

    make_files(ram, 0, 500);
    assert_int_equal(count_unmirrored(ram), 0);

    make_files(ram, 500, 2500);
    assert_true(count_unmirrored(ram) > 500);
    (void)mount_lun_free(ram);
}

/* On a thin LUN, a checkpoint must not need new space for the mirror of a new inode. */
static void
the_mirrors_of_new_inodes_are_allocated(void **state)
{
    enum { NEVER_WRITTEN = 0x3c };
    struct ram_lun *ram = mount_lun(SAMPLES_LUN_BYTES, false);
    const struct vmfs_super super = super_of(ram);
    const uint32_t cluster_blocks = vmfs_cluster_blocks(&super);
    unsigned unused = 0;
    (void)state;

    for (uint64_t group = 0; group < super.group_count; group++) {
        uint64_t area = vmfs_mirror_place(&super, vmfs_group_block(&super, group, 0), 0);
        for (uint32_t n = 0; n < super.mirror.area_clusters * cluster_blocks; n++)
            if (*block_at(ram, area + n) == 0)
                *block_at(ram, area + n) = NEVER_WRITTEN;
    }
    make_files(ram, 0, 50);

    CLEANUP_FREE struct blocks *blocks = list_blocks(ram);
    for (unsigned i = 0; i < blocks->count; i++) {
        const struct vmfs_disk_chunk *chunk = (void *)block_at(ram, blocks->homes[i]);
        bool is_from_mkfs = blocks->homes[i] + 1 == super.root_inode;
        if (le16toh(chunk->header.type) != VMFS_BLOCK_CHUNK ||
            le32toh(chunk->kind) != VMFS_CHUNK_INODES || is_from_mkfs)
            continue;

        for (uint32_t item = 0; item < le32toh(chunk->items); item++) {
            uint64_t mirror = blocks->mirrors[i] + 2 * (uint64_t)(item + 1);
            assert_int_not_equal(*block_at(ram, mirror), NEVER_WRITTEN);
            unused += !(le64toh(chunk->used) >> item & 1);
        }
    }
    assert_true(unused > 0);
    (void)mount_lun_free(ram);
}

static void
note_loss(void *arg)
{
    atomic_store((atomic_bool *)arg, true);
}

/* The filler may land at any time, and would then wipe the mirrors of the next chunk. */
static void
a_lost_write_to_a_mirror_slot_fails_the_volume(void **state)
{
    struct ram_lun *ram = mount_lun(SAMPLES_LUN_BYTES, false);
    const struct vmfs_super super = super_of(ram);
    const struct vmfs_new what = { .mode = S_IFREG | 0600 };
    atomic_bool is_lost = false;
    struct vmfs_inode *file;
    struct mount_host a;
    int error = 0;
    (void)state;

    mount_up(&a, ram, 0);
    mount_without_timers(&a);
    ram->loses_only_filler = true;
    ram_lun_lose(ram, LUN_WRITE, 1ULL << super.cluster_shift, note_loss, &is_lost);
    for (unsigned i = 0; !error && i < 1000; i++) {
        char name[16];
        snprintf(name, sizeof name, "first%u", i);
        error = vmfs_make(a.root, name, &what, &file);
        if (!error)
            vmfs_inode_put(file);
    }
    assert_true(is_lost);
    assert_int_not_equal(error, 0);
    assert_int_not_equal(vmfs_make(a.root, "again", &what, &file), 0);
    mount_crash(&a);

    (void)ram_lun_land(ram);
    make_files(ram, 0, 50);
    (void)mount_lun_free(ram);
}

/* --- enabling --------------------------------------------------------------------------------- */

static void
enabling_survives_a_power_cut(void **state)
{
    struct repair_result result;
    (void)state;

    use_mirror(false);
    struct ram_lun *ram = samples_volume();
    uint64_t inodes = mount_lun_check(ram).inodes;

    struct ram_lun *before = ram_lun_record_copy(ram);
    assert_int_equal(repair(ram, true, &result), 0);
    ram_lun_record(ram, false);
    assert_all_mirrored(ram);

    size_t step = getenv("BOTELLA_BRIEF") ? 37 : 5;
    for (size_t cut = 0; cut < ram_lun_log_count(ram); cut += step) {
        struct ram_lun *after = ram_lun_copy(before);
        after->direct = true;
        ram_lun_cut(ram, cut, cut, false, after->image);

        assert_int_equal(repair(after, true, &result), 0);
        assert_all_mirrored(after);
        assert_int_equal(mount_lun_check_and_free(after).inodes, inodes);
    }

    make_files(ram, 0, 50);
    assert_all_mirrored(ram);
    ram_lun_free(before);
    ram_lun_free(ram);
}

static void
a_full_volume_is_grown_first(void **state)
{
    struct ram_lun *ram;
    struct mount_host a;
    struct repair_result result;
    struct vmfs_growth growth;
    char why[200];
    unsigned mib;
    (void)state;

    use_mirror(false);
    ram = mount_lun(SAMPLES_LUN_BYTES, false);
    mount_up(&a, ram, 0);
    struct vmfs_inode *file = mount_make(a.root, "file", S_IFREG | 0600);
    assert_int_equal(vmfs_fallocate(file, 0, 0, 255ULL << 20), 0);
    vmfs_inode_put(file);
    mount_down(&a);
    (void)mount_lun_check(ram);

    uint64_t writes = ram->writes;
    assert_int_equal(repair(ram, true, &result), BOT_EREFUSED);
    assert_int_equal(ram->writes, writes);

    const char *advice = strstr(result.after.why, "LUN by ");
    assert_non_null(advice);
    mib = (unsigned)strtoul(advice + strlen("LUN by "), NULL, 10);
    assert_in_range(mib, 1, 200);

    ram_lun_grow(ram, ram->size_bytes + ((uint64_t)mib << 20));
    mount_up(&a, ram, 0);
    assert_int_equal(vmfs_grow(a.vol, 0, false, &growth, why, sizeof why), 0);
    mount_down(&a);
    (void)mount_lun_check(ram);

    assert_int_equal(repair(ram, true, &result), 0);
    assert_all_mirrored(ram);
    ram_lun_free(ram);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(areas_are_apart_and_distant),
        cmocka_unit_test_setup(a_scrub_heals_every_home, with_mirror),
        cmocka_unit_test_setup(a_scrub_heals_every_mirror, with_mirror),
        cmocka_unit_test_setup(only_the_holder_of_the_lock_heals, with_mirror),
        cmocka_unit_test_setup(a_freed_node_is_not_healed, with_mirror),
        cmocka_unit_test_setup(a_new_host_joins_beside_a_damaged_group, with_mirror),
        cmocka_unit_test_setup(a_group_with_a_damaged_head_is_used, with_mirror),
        cmocka_unit_test(without_a_mirror_the_other_groups_are_used),
        cmocka_unit_test_setup(a_replay_brings_mirrors_up_to_date, with_mirror),
        cmocka_unit_test_setup(a_recovery_brings_no_old_bitmap_back, with_mirror),
        cmocka_unit_test_setup(a_mirror_of_an_earlier_volume_is_none, with_mirror),
        cmocka_unit_test_setup(a_lost_write_is_found, with_mirror),
        cmocka_unit_test_setup(a_full_area_stops_nothing, with_mirror),
        cmocka_unit_test_setup(the_mirrors_of_new_inodes_are_allocated, with_mirror),
        cmocka_unit_test_setup(a_lost_write_to_a_mirror_slot_fails_the_volume, with_mirror),
        cmocka_unit_test(enabling_survives_a_power_cut),
        cmocka_unit_test(a_full_volume_is_grown_first),
    };
    cmocka_set_test_filter(getenv("VMFS_TEST_FILTER"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The journal's twin, and the recovery of a host whose journal is damaged in one ring or both. */
#include "tests/test.h"
#include "tests/vmfs/mount_fixture.h"

#include "base/scope.h"
#include "lock/slot.h"
#include "vmfs/format/logbook.h"
#include "vmfs/meta/journal_private.h"
#include "vmfs/space/freeq.h"
#include "vmfs/space/group_private.h"
#include "vmfs/space/reserve.h"
#include "vmfs/space/twin.h"

#include <errno.h>
#include <stdio.h>

#define LUN_BYTES (256ULL << 20)
#define SECTOR 512U
#define WRITES 4U

/* 'web' writes and 'db' is idle on the host that dies; 'mail' runs on the other. */
enum guest { WEB, DB, MAIL, GUESTS };
static const char *const names[GUESTS] = { "web", "db", "mail" };

struct world {
    struct ram_lun *ram;
    struct mount_host victim, other;
    uint64_t run_records[GUESTS];
    struct journal_place place;
    uint64_t twin;
    uint64_t obsolete;            /* the position of a commit before the tail */
    uint64_t commits[WRITES + 1]; /* those of the writes of 'web', and the end */
};

static struct vmfs_inode *
open_in(struct mount_host *host, enum guest guest, const char *file)
{
    char path[64];
    snprintf(path, sizeof path, "vms/%s/%s", names[guest], file);
    return mount_walk(host, path);
}

static void
start_guest(struct world *w, struct mount_host *host, enum guest guest)
{
    static const char *const disks[] = { "disk" };
    const uint8_t uuid[16] = { (uint8_t)(guest + 1) };
    struct vmfs_inode *guests = mount_walk(host, "vms");
    struct vmfs_inode *folder = mount_make(guests, names[guest], S_IFDIR | 0755);

    vmfs_inode_put(mount_make(folder, "disk", S_IFREG | 0600));
    vmfs_inode_put(folder);
    vmfs_inode_put(guests);
    assert_int_equal(vmfs_guest_prepare(host->vol, names[guest], uuid, disks, 1), 0);
    assert_int_equal(vmfs_guest_take(host->vol, names[guest]), 0);

    struct vmfs_inode *record = open_in(host, guest, "run.json");
    w->run_records[guest] = vmfs_inode_number(record);
    vmfs_inode_put(record);
}

static void
write_unit(struct vmfs_inode *disk, unsigned n)
{
    alignas(VMFS_BLOCK_BYTES) uint8_t data[VMFS_BLOCK_BYTES];

    memset(data, (int)n + 1, sizeof data);
    assert_int_equal(vmfs_write(disk, (uint64_t)n * VMFS_MIB, data, sizeof data), sizeof data);
    assert_int_equal(vmfs_fsync(disk, false), 0);
}

static uint64_t
head_of(const struct mount_host *host)
{
    SCOPED_LOCK(&host->vol->journal->mutex);
    return host->vol->journal->head_position;
}

static uint64_t
twin_of(const struct mount_host *host)
{
    struct vmfs_journal_stats stats;
    vmfs_journal_stats(host->vol, &stats);
    return stats.twin;
}

/* The victim has died with the flushed writes of 'web' only in its journal. */
static void
world_up(struct world *w)
{
    *w = (struct world){ .ram = mount_lun(LUN_BYTES, false) };
    mount_up(&w->victim, w->ram, 0);
    mount_up(&w->other, w->ram, 1);
    start_guest(w, &w->victim, WEB);
    start_guest(w, &w->victim, DB);
    start_guest(w, &w->other, MAIL);

    mount_without_timers(&w->victim);
    struct vmfs_inode *disk = open_in(&w->victim, WEB, "disk");
    w->obsolete = head_of(&w->victim);
    write_unit(disk, WRITES);
    mount_settle(&w->victim);

    for (unsigned n = 0; n < WRITES; n++) {
        w->commits[n] = head_of(&w->victim);
        write_unit(disk, n);
    }
    w->commits[WRITES] = head_of(&w->victim);
    vmfs_inode_put(disk);

    w->place = *vmfs_journal_place_of(w->victim.vol);
    w->twin = twin_of(&w->victim);
    assert_int_not_equal(w->twin, 0);
    mount_crash(&w->victim);
}

static void
zero(struct world *w, uint64_t extent, uint64_t position, uint64_t bytes)
{
    memset(w->ram->image + journal_offset_in(&w->place, extent, position), 0, bytes);
}

static void
zero_both(struct world *w, uint64_t position, uint64_t bytes)
{
    zero(w, w->place.offset, position, bytes);
    zero(w, w->twin, position, bytes);
}

static void
recover(struct world *w)
{
    assert_int_equal(fake_lockspace_recover(w->other.vol->ls, w->place.slot), 0);
}

/* A bit for each guest whose run record is in doubt. */
static unsigned
doubted(struct world *w)
{
    CLEANUP_FREE struct vmfs_logbooks *books = NULL;
    assert_int_equal(vmfs_logbooks_read(w->other.vol->queue, &w->other.vol->super, &books), 0);

    const struct vmfs_logbook *book = &books->of[w->place.slot];
    unsigned guests = 0;
    for (unsigned i = 0; i < book->doubt_count; i++)
        for (unsigned guest = 0; guest < GUESTS; guest++)
            if (!book->doubts[i].inode || book->doubts[i].inode == w->run_records[guest])
                guests |= 1U << guest;
    return guests;
}

/* How many of the writes of 'web' are there; they must be the first ones. */
static unsigned
writes_left(struct world *w)
{
    alignas(VMFS_BLOCK_BYTES) uint8_t data[VMFS_BLOCK_BYTES];
    struct vmfs_inode *disk = open_in(&w->other, WEB, "disk");
    unsigned count = 0;

    for (unsigned n = 0; n < WRITES; n++) {
        assert_int_equal(vmfs_read(disk, (uint64_t)n * VMFS_MIB, data, sizeof data), sizeof data);
        assert_true(data[0] == 0 || (data[0] == n + 1 && count == n));
        count += data[0] != 0;
    }
    vmfs_inode_put(disk);
    return count;
}

static void
expect_no_loss(struct world *w)
{
    recover(w);
    assert_int_equal(writes_left(w), WRITES);
    assert_int_equal(doubted(w), 0);
    mount_down(&w->other);
    (void)mount_lun_free(w->ram);
}

static void
print_errors(void *arg, const struct fsck_finding *finding)
{
    (void)arg;
    if (finding->severity == FSCK_ERROR)
        print_error("fsck: %s: %s\n", finding->code, finding->text);
}

/* Leaks are allowed, but nothing else. */
static void
expect_sound(struct world *w)
{
    const struct fsck_options options = { .finding = print_errors };
    struct fsck_result result;
    struct lun_queue *queue;

    mount_down(&w->other);
    fake_lockspace_detach(&w->ram->lun);
    assert_int_equal(lun_queue_open(&w->ram->lun, &(struct lun_queue_options){ 0 }, &queue), 0);
    assert_int_equal(vmfs_fsck(&w->ram->lun, queue, &options, &result), 0);
    lun_queue_close(queue);
    assert_int_equal(result.errors, 0);
    ram_lun_free(w->ram);
}

/* --- one ring --------------------------------------------------------------------------------- */

static void
test_one_commit_of_one_ring(void **state)
{
    struct world w;
    (void)state;

    for (unsigned i = 0; i < 2 * WRITES; i++) {
        world_up(&w);
        uint64_t extent = i % 2 ? w.twin : w.place.offset;
        zero(&w, extent, w.commits[i / 2], SECTOR);
        expect_no_loss(&w);
    }
}

static void
test_last_commit_looks_torn(void **state)
{
    struct world w;
    (void)state;

    world_up(&w);
    w.ram->image[journal_offset_of(&w.place, w.commits[WRITES - 1]) + SECTOR] ^= 1;
    expect_no_loss(&w);
}

static void
test_last_write_is_lost(void **state)
{
    struct world w;
    (void)state;

    world_up(&w);
    journal_filler_encode(w.ram->image + journal_offset_of(&w.place, w.commits[WRITES - 1]),
                          w.commits[WRITES] - w.commits[WRITES - 1]);
    expect_no_loss(&w);
}

/* Nothing names the twin any more, or only the first commit is left, which is older than it. */
static void
test_whole_journal(void **state)
{
    struct world w;
    (void)state;

    for (uint64_t kept = 0; kept <= 2ULL * VMFS_BLOCK_BYTES; kept += VMFS_BLOCK_BYTES) {
        world_up(&w);
        memset(w.ram->image + w.place.offset + kept, 0, w.place.bytes - kept);
        expect_no_loss(&w);
    }
}

static void
test_own_host_returns(void **state)
{
    struct world w;
    (void)state;

    world_up(&w);
    memset(w.ram->image + w.place.offset, 0, w.place.bytes);
    mount_up(&w.victim, w.ram, 0);
    assert_int_equal(twin_of(&w.victim), w.twin);

    /* The journal is whole again, and does without the twin. */
    mount_crash(&w.victim);
    memset(w.ram->image + w.twin, 0, w.place.bytes);
    expect_no_loss(&w);
}

/* --- both rings ------------------------------------------------------------------------------- */

static void
test_obsolete_commit(void **state)
{
    struct world w;
    (void)state;

    world_up(&w);
    zero_both(&w, w.obsolete, SECTOR);
    expect_no_loss(&w);
}

static void
test_other_commits_in_each_ring(void **state)
{
    struct world w;
    (void)state;

    world_up(&w);
    for (unsigned n = 0; n < WRITES; n++)
        zero(&w, n % 2 ? w.twin : w.place.offset, w.commits[n], SECTOR);
    expect_no_loss(&w);
}

static void
test_middle_is_lost(void **state)
{
    struct world w;
    (void)state;

    world_up(&w);
    zero_both(&w, w.commits[1], SECTOR);
    recover(&w);
    assert_int_equal(doubted(&w), 1U << WEB);
    assert_int_equal(writes_left(&w), 1);
    expect_sound(&w);
}

static void
test_tail_is_lost(void **state)
{
    struct world w;
    (void)state;

    world_up(&w);
    zero_both(&w, w.commits[2], 16ULL * VMFS_BLOCK_BYTES);
    recover(&w);
    assert_int_equal(doubted(&w), 1U << WEB | 1U << DB);
    assert_int_equal(writes_left(&w), 2);
    expect_sound(&w);
}

/* The clusters that only lost commits had allocated are not given to another file. */
static void
test_everything_is_lost(void **state)
{
    struct world w;
    (void)state;

    world_up(&w);
    memset(w.ram->image + w.place.offset, 0, w.place.bytes);
    memset(w.ram->image + w.twin, 0, w.place.bytes);
    recover(&w);
    assert_int_equal(doubted(&w), 1U << WEB | 1U << DB);

    alignas(VMFS_BLOCK_BYTES) uint8_t unit[VMFS_BLOCK_BYTES];
    memset(unit, WRITES, sizeof unit);
    uint64_t at = VMFS_GROUPS_OFFSET;
    while (memcmp(w.ram->image + at, unit, sizeof unit) != 0)
        at += sizeof unit;

    const struct vmfs_super *super = &w.other.vol->super;
    uint64_t group = vmfs_group_of_block(super, at >> VMFS_BLOCK_SHIFT);
    uint64_t bitmap = vmfs_group_block(super, group, VMFS_GROUP_BITMAP) << VMFS_BLOCK_SHIFT;
    uint64_t n = (at >> super->cluster_shift) - vmfs_group_first_cluster(super, group);
    assert_true(bits_get(((struct vmfs_disk_bitmap *)(w.ram->image + bitmap))->bits, (uint32_t)n));
    expect_sound(&w);
}

/* The last commit looks torn in both rings, but a BEAT was written after it. */
static void
test_beat_proves_a_loss(void **state)
{
    struct world w;
    (void)state;

    for (unsigned has_beat = 0; has_beat < 2; has_beat++) {
        world_up(&w);
        uint64_t last = w.commits[WRITES - 1];
        w.ram->image[journal_offset_in(&w.place, w.place.offset, last) + SECTOR] ^= 1;
        w.ram->image[journal_offset_in(&w.place, w.twin, last) + SECTOR] ^= 1;

        struct slot_beat beat = {
            .slot = w.place.slot,
            .volume_key = w.other.vol->super.volume_key,
            .generation = w.place.generation,
            .incarnation = 1,
            .journal_end = has_beat ? w.commits[WRITES] : last,
        };
        slot_beat_encode(&beat, w.ram->image + VMFS_BEAT_OFFSET +
                                    (uint64_t)w.place.slot * LOCK_PLACE_BYTES);
        recover(&w);
        assert_int_equal(doubted(&w), has_beat ? 1U << WEB | 1U << DB : 0);
        assert_int_equal(writes_left(&w), WRITES - 1);
        expect_sound(&w);
    }
}

/* --- its space -------------------------------------------------------------------------------- */

static void
test_twin_stays_with_its_slot(void **state)
{
    struct ram_lun *ram = mount_lun(LUN_BYTES, false);
    struct mount_host host;
    (void)state;

    mount_up(&host, ram, 0);
    uint64_t twin = twin_of(&host);
    assert_true(twin > vmfs_journal_place_of(host.vol)->offset + LUN_BYTES / 2);
    mount_down(&host);

    /* The reserve can be used up without it. */
    mount_up(&host, ram, 0);
    assert_int_equal(twin_of(&host), twin);
    vmfs_inode_put(mount_make(host.root, "file", S_IFREG | 0600));
    mount_without_timers(&host);
    assert_int_equal(vmfs_reserve_fill(host.vol), 0);

    struct vmfs_tx *tx;
    uint64_t start;
    uint32_t taken = 0;
    assert_int_equal(vmfs_tx_begin(host.vol, 16, &tx), 0);
    for (uint32_t got; vmfs_reserve_take(tx, UINT32_MAX, &start, &got) == 0;)
        taken += got;
    vmfs_tx_abort(tx);
    assert_int_equal(taken, VMFS_RESERVE_CLUSTERS);

    mount_down(&host);
    (void)mount_lun_free(ram);
}

static void
test_twin_comes_when_there_is_room(void **state)
{
    struct ram_lun *ram = mount_lun(LUN_BYTES, false);
    struct mount_host first;
    struct mount_host second;
    (void)state;

    /* The second slot has a journal, but its twin went with its recovery. */
    mount_up(&first, ram, 0);
    mount_up(&second, ram, 1);
    mount_crash(&second);
    assert_int_equal(fake_lockspace_recover(first.vol->ls, 1), 0);
    assert_int_equal(vmfs_freeq_drain(first.vol, 60000), 0);

    struct vmfs_inode *file = mount_make(first.root, "all", S_IFREG | 0600);
    int error = 0;
    for (uint64_t at = 0; !error; at += VMFS_MIB)
        error = vmfs_fallocate(file, 0, at, VMFS_MIB);
    assert_int_equal(error, -ENOSPC);
    vmfs_inode_put(file);
    assert_int_equal(vmfs_checkpoint(first.vol, NULL), 0);

    mount_up(&second, ram, 1);
    mount_without_timers(&second);
    assert_int_equal(twin_of(&second), 0);
    assert_true(vmfs_twin_is_missing(second.vol));

    assert_int_equal(vmfs_unlink(first.root, "all"), 0);
    mount_down(&first);
    assert_int_equal(vmfs_groups_look(second.vol->groups, GROUPS_LOOK_MAX), 0);
    second.vol->groups->twin_due_ms = 1;
    assert_int_equal(vmfs_freeq_step(second.vol), 0);
    assert_int_not_equal(twin_of(&second), 0);
    assert_false(vmfs_twin_is_missing(second.vol));

    mount_down(&second);
    (void)mount_lun_free(ram);
}

/* The groups that are begun are all held, and the next ones are near the last journals. */
static void
test_every_host_of_an_empty_volume_has_a_twin(void **state)
{
    struct ram_lun *ram = mount_lun(4 * LUN_BYTES, false);
    struct mount_host hosts[12];
    unsigned lacking = 0;
    (void)state;

    for (unsigned n = 0; n < ARRAY_SIZE(hosts); n++) {
        const char name[] = { (char)('a' + n), '\0' };
        mount_up(&hosts[n], ram, n);
        lacking += vmfs_twin_is_missing(hosts[n].vol);

        struct vmfs_inode *file = mount_make(hosts[n].root, name, S_IFREG | 0600);
        write_unit(file, 0);
        vmfs_inode_put(file);
    }

    for (unsigned n = 0; n < ARRAY_SIZE(hosts); n++)
        mount_down(&hosts[n]);
    (void)mount_lun_free(ram);
    assert_int_equal(lacking, 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_commit_of_one_ring),
        cmocka_unit_test(test_last_commit_looks_torn),
        cmocka_unit_test(test_last_write_is_lost),
        cmocka_unit_test(test_whole_journal),
        cmocka_unit_test(test_own_host_returns),
        cmocka_unit_test(test_obsolete_commit),
        cmocka_unit_test(test_other_commits_in_each_ring),
        cmocka_unit_test(test_middle_is_lost),
        cmocka_unit_test(test_tail_is_lost),
        cmocka_unit_test(test_everything_is_lost),
        cmocka_unit_test(test_beat_proves_a_loss),
        cmocka_unit_test(test_twin_stays_with_its_slot),
        cmocka_unit_test(test_twin_comes_when_there_is_room),
        cmocka_unit_test(test_every_host_of_an_empty_volume_has_a_twin),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

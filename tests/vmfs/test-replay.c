/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Replay: what counts and what does not, damage, and recoverers that die half-way. */
#include "tests/test.h"
#include "tests/vmfs/volume_fixture.h"

#include "vmfs/meta/buf.h"
#include "vmfs/meta/journal_scan.h"

#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define AT 1024u

struct fixture {
    struct volume_array array;
    struct volume_host a, b, c;
    uint64_t inode[3];
    struct lock_slot_info info;     /* of a's slot, when it died */
    struct vmfs_replay_report report;
    char why[256];
};

/* Host a has nodes 2i and 2i + 1 under lock i, with content 10 + i, and dies with all of that in the journal only. */
static int
setup(void **state)
{
    struct fixture *f = test_calloc(1, sizeof(*f));

    volume_array_up(&f->array, 256 << 20, 256 << 10, true);
    f->a.options.no_background = f->b.options.no_background = f->c.options.no_background = true;
    volume_host_up(&f->a, &f->array, 0);
    volume_host_up(&f->b, &f->array, 1);
    volume_host_up(&f->c, &f->array, 2);
    for (unsigned i = 0; i < 3; i++) {
        struct vmfs_lock *lock;
        struct vmfs_tx *tx;

        f->inode[i] = volume_inode(&f->array, i);
        volume_lock_format(&f->a, f->inode[i]);
        lock = volume_lock_begin(&f->a, f->inode[i]);
        assert_int_equal(vmfs_tx_begin(&f->a.vol, 2, &tx), 0);
        for (unsigned k = 0; k < 2; k++) {
            struct vmfs_buf *buf;

            assert_int_equal(vmfs_tx_new(tx, lock, volume_node(&f->array, 2 * i + k), VMFS_BLOCK_OVERFLOW, f->inode[i], &buf),
                             0);
            buf->data[AT] = (uint8_t)(10 + i);
            vmfs_buf_put(&f->a.vol, buf);
        }
        vmfs_tx_commit(tx);
        volume_lock_end(&f->a, lock);
    }
    *state = f;
    return 0;
}

static int
teardown(void **state)
{
    struct fixture *f = *state;

    volume_host_crash(&f->a);
    volume_host_crash(&f->b);
    volume_host_crash(&f->c);
    volume_array_down(&f->array);
    test_free(f);
    return 0;
}

static void
kill_a(struct fixture *f)
{
    struct lock_slot_info info[16];

    assert_int_equal(vmfs_sync(&f->a.vol, 0), 0);
    assert_int_equal(lockspace_slots(f->a.ls, info, 16), 16);
    f->info = info[0];
    volume_host_crash(&f->a);
}

static int
replay(struct fixture *f)
{
    memset(&f->report, 0, sizeof(f->report));
    return vmfs_replay(f->b.vol.queue, &f->array.super, 0, &f->info, &f->report, f->why, sizeof(f->why));
}

static uint8_t *
home(struct fixture *f, unsigned node)
{
    return f->array.ram->image + volume_node(&f->array, node) * VMFS_BLOCK_BYTES;
}

static uint8_t *
place(struct fixture *f, unsigned inode)
{
    return f->array.ram->image + f->inode[inode] * VMFS_BLOCK_BYTES;
}

static void
test_all_comes_home(void **state)
{
    struct fixture *f = *state;
    bool dirty;

    kill_a(f);
    assert_int_equal(vmfs_replay_needed(f->b.vol.queue, &f->array.super, 0, &f->info, &dirty), 0);
    assert_true(dirty);
    assert_int_equal(replay(f), 0);
    assert_int_equal(f->report.records, 6);
    assert_int_equal(f->report.blocks, 6);
    assert_int_equal(f->report.written, 6);
    for (unsigned n = 0; n < 6; n++) {
        assert_int_equal(vmfs_block_check(&f->array.super, home(f, n), volume_node(&f->array, n), 0, NULL), 0);
        assert_int_equal(home(f, n)[AT], 10 + n / 2);
    }
    assert_int_equal(vmfs_replay_needed(f->b.vol.queue, &f->array.super, 0, &f->info, &dirty), 0);
    assert_false(dirty);
    home(f, 0)[AT] = 99;
    assert_int_equal(replay(f), 0);
    assert_int_equal(f->report.blocks, 0);
    assert_int_equal(home(f, 0)[AT], 99);
}

/* The locks are what decides: changed in any respect, the records of what they protect count no more. */
static void
test_only_what_the_dead_host_holds(void **state)
{
    struct fixture *f = *state;
    struct lock_record record, changed;

    kill_a(f);
    assert_int_equal(lock_record_decode(place(f, 1), f->inode[1] * VMFS_BLOCK_BYTES, &record), 0);
    for (unsigned i = 0; i < 6; i++) {
        uint8_t *image = ram_lun_copy_image(f->array.ram);

        changed = record;
        switch (i) {
        case 0: changed.sequence++; break;
        case 1: changed.sequence--; break;
        case 2: changed.owner.slot = 1; break;
        case 3: changed.owner.generation++; break;
        case 4: changed.parent = f->inode[2] * VMFS_BLOCK_BYTES; break;
        case 5:
            changed.phase = LOCK_PHASE_GRANTED;
            changed.other = (struct lock_host){ .slot = 1, .generation = 1 };
            break;
        }
        lock_record_encode(&changed, place(f, 1));
        assert_int_equal(replay(f), 0);
        assert_int_equal(f->report.foreign, 2);
        assert_int_equal(f->report.written, 4);
        assert_int_equal(home(f, 1)[AT], 10);
        assert_int_equal(home(f, 2)[AT], 0);
        assert_int_equal(home(f, 3)[AT], 0);
        assert_int_equal(home(f, 4)[AT], 12);
        for (uint64_t at = 0; at < f->array.super.size_bytes; at += VMFS_BLOCK_BYTES)
            if (memcmp(f->array.ram->image + at, image + at, VMFS_BLOCK_BYTES))
                memcpy(f->array.ram->image + at, image + at, VMFS_BLOCK_BYTES);
        lock_record_encode(&record, place(f, 1));
        ram_lun_free_image(f->array.ram, image);
    }
}

/* Another life of the slot has another journal, whatever stands there. */
static void
test_other_generation(void **state)
{
    struct fixture *f = *state;

    kill_a(f);
    f->info.generation++;
    assert_int_equal(replay(f), 0);
    assert_int_equal(f->report.commits, 0);
    f->info.generation--;
    f->info.journal_offset += VMFS_BLOCK_BYTES;
    assert_int_equal(replay(f), BOT_ECORRUPT);      /* it looks destroyed */
    assert_int_equal(home(f, 0)[AT], 0);
    f->info.journal_bytes = 0;
    assert_int_equal(replay(f), 0);
}

static void
test_damaged_lock_record(void **state)
{
    struct fixture *f = *state;

    kill_a(f);
    place(f, 1)[30] ^= 1;
    assert_int_equal(replay(f), BOT_ECORRUPT);
    assert_non_null(strstr(f->why, "lock record at byte"));
    assert_int_equal(home(f, 0)[AT], 0);
    place(f, 1)[30] ^= 1;
    assert_int_equal(replay(f), 0);
    assert_int_equal(f->report.written, 6);
}

/* What is at home is torn or unreadable: the image repairs it. */
static void
test_damaged_home(void **state)
{
    struct fixture *f = *state;

    kill_a(f);
    memset(home(f, 0), 0xee, 512);
    memset(home(f, 3) + 2048, 0xee, 2048);
    assert_int_equal(replay(f), 0);
    assert_int_equal(f->report.written, 6);
    assert_int_equal(home(f, 0)[AT], 10);
    assert_int_equal(home(f, 3)[AT], 11);
}

/* Reading what is at home fails with a medium error, n-th block after n-th: it is written all the same. */
static void
test_unreadable_home(void **state)
{
    struct fixture *f = *state;
    uint64_t n, reads_before;
    unsigned done = 0;

    kill_a(f);
    uint8_t *image = ram_lun_copy_image(f->array.ram);
    for (n = 1;; n++) {
        int r;

        reads_before = f->array.ram->reads;
        ram_lun_fail_at(f->array.ram, n, -EIO, false);
        r = replay(f);
        if (r == 0 && f->array.ram->failed_count > 0) {
            assert_int_equal(f->report.written, 6);
            done++;
        } else if (r == 0) {
            break;
        }
        ram_lun_fail_at(f->array.ram, 0, 0, false);
        assert_true(r == 0 || r == -EIO);
        for (uint64_t at = 0; at < f->array.super.size_bytes; at += VMFS_BLOCK_BYTES)
            if (memcmp(f->array.ram->image + at, image + at, VMFS_BLOCK_BYTES))
                memcpy(f->array.ram->image + at, image + at, VMFS_BLOCK_BYTES);
    }
    assert_true(done >= 6);             /* and what is read of the journal in one piece is read in smaller ones */
    assert_true(f->array.ram->reads > reads_before);
    ram_lun_fail_at(f->array.ram, 0, 0, false);
    ram_lun_free_image(f->array.ram, image);
}

/* --- damage in the journal ---------------------------------------------------------------------------------------------------------------- */

/* Bytes of the journal at 'position'. */
static uint8_t *
journal_at(struct fixture *f, uint64_t position)
{
    return f->array.ram->image + f->info.journal_offset + VMFS_BLOCK_BYTES + position;
}

static void
test_damage_between_tail_and_end(void **state)
{
    struct fixture *f = *state;
    struct vmfs_lock *lock = volume_lock_begin(&f->a, f->inode[0]);
    struct vmfs_disk_commit *commit;
    uint64_t first, second;

    assert_int_equal(vmfs_sync(&f->a.vol, 0), 0);
    struct vmfs_tx *tx;
    struct vmfs_buf *buf;
    assert_int_equal(vmfs_buf_get(&f->a.vol, lock, volume_node(&f->array, 0), 0, 0, &buf), 0);
    assert_int_equal(vmfs_tx_begin(&f->a.vol, 1, &tx), 0);
    vmfs_tx_change(tx, buf, AT, 1);
    buf->data[AT] = 77;
    vmfs_tx_commit(tx);
    vmfs_buf_put(&f->a.vol, buf);
    volume_lock_end(&f->a, lock);
    kill_a(f);
    /* position 0 is the commit of vmfs_journal_open(), then the six blocks, then the one byte */
    first = VMFS_BLOCK_BYTES;
    commit = (struct vmfs_disk_commit *)journal_at(f, first);
    second = first + journal_commit_bytes(le32toh(commit->stream_bytes));
    assert_int_equal(le32toh(commit->records), 6);
    assert_int_equal(le32toh(((struct vmfs_disk_commit *)journal_at(f, second))->records), 1);

    journal_at(f, first)[5000] ^= 1;
    assert_int_equal(replay(f), BOT_ECORRUPT);
    assert_non_null(strstr(f->why, "changes may be lost"));
    assert_int_equal(home(f, 0)[AT], 0);
    journal_at(f, first)[5000] ^= 1;

    /* The last one damaged is the torn one that nobody was told of, unless the anchor names it. */
    journal_at(f, second)[500] ^= 1;
    assert_int_equal(replay(f), BOT_ECORRUPT);
    memset(f->array.ram->image + f->info.journal_offset, 0, VMFS_BLOCK_BYTES);
    assert_int_equal(replay(f), 0);
    assert_int_equal(home(f, 0)[AT], 10);
}

/* The array has lost a block of the journal, or of a lock: that is an error, but for a repair that goes on with what is left. */
static void
test_lost_blocks(void **state)
{
    struct fixture *f = *state;
    struct vmfs_replay_report report;

    kill_a(f);
    f->array.ram->unreadable = f->info.journal_offset + 2 * VMFS_BLOCK_BYTES;         /* the commit of the six blocks */
    assert_int_equal(replay(f), BOT_ECORRUPT);
    assert_int_equal(vmfs_replay_trusting(f->b.vol.queue, &f->array.super, 0, &f->info, VMFS_TRUST_LOCKS, &report, NULL, 0), BOT_ECORRUPT);
    f->array.ram->unreadable = f->inode[1] * VMFS_BLOCK_BYTES;
    assert_int_equal(replay(f), BOT_EMEDIUM);
    assert_int_equal(home(f, 0)[AT], 0);
    assert_int_equal(vmfs_replay_trusting(f->b.vol.queue, &f->array.super, 0, &f->info, VMFS_TRUST_LOCKS, &report, NULL, 0), 0);
    assert_int_equal(report.written, 6);
}

/* The anchor is an aid only, also when the array has lost it. */
static void
test_lost_anchor(void **state)
{
    struct fixture *f = *state;

    kill_a(f);
    f->array.ram->unreadable = f->info.journal_offset;
    assert_int_equal(replay(f), 0);
    assert_int_equal(f->report.written, 6);
}

/* The commit that the anchor names is before the tail. */
static void
test_obsolete_commit(void **state)
{
    struct fixture *f = *state;

    kill_a(f);
    f->array.ram->unreadable = f->info.journal_offset + VMFS_BLOCK_BYTES;
    assert_int_equal(replay(f), 0);
    assert_int_equal(f->report.written, 6);
}

/* Whichever commit is damaged, but the last: it is told, and nothing is written, wherever reading begins. */
static void
test_damage_anywhere(void **state)
{
    struct fixture *f = *state;
    uint64_t at = VMFS_BLOCK_BYTES;
    char why[256];

    for (unsigned i = 0; i < 5; i++) {
        struct vmfs_lock *lock = volume_lock_begin(&f->a, f->inode[0]);
        struct vmfs_tx *tx;
        struct vmfs_buf *buf;

        assert_int_equal(vmfs_sync(&f->a.vol, 0), 0);
        assert_int_equal(vmfs_buf_get(&f->a.vol, lock, volume_node(&f->array, 0), 0, 0, &buf), 0);
        assert_int_equal(vmfs_tx_begin(&f->a.vol, 1, &tx), 0);
        vmfs_tx_change(tx, buf, AT, 1);
        buf->data[AT] = (uint8_t)(70 + i);
        vmfs_tx_commit(tx);
        vmfs_buf_put(&f->a.vol, buf);
        volume_lock_end(&f->a, lock);
    }
    kill_a(f);
    for (unsigned i = 0; i < 5; i++) {
        struct vmfs_disk_commit *commit = (struct vmfs_disk_commit *)journal_at(f, at);
        uint64_t next = at + journal_commit_bytes(le32toh(commit->stream_bytes));

        commit->stream_bytes ^= htole32(1u << 31);
        assert_int_equal(replay(f), BOT_ECORRUPT);
        assert_non_null(strstr(f->why, "journal"));
        assert_int_equal(home(f, 0)[AT], 0);
        commit->stream_bytes ^= htole32(1u << 31);
        for (unsigned byte = 0; byte < JOURNAL_FIRST_PREFIX; byte++) {      /* any field */
            ((uint8_t *)commit)[byte] ^= 1;
            if (replay(f) != BOT_ECORRUPT)
                fail_msg("commit %u, byte %u: the damage is not seen", i, byte);
            ((uint8_t *)commit)[byte] ^= 1;
        }
        at = next;
    }
    journal_at(f, at)[100] ^= 1;
    assert_int_equal(vmfs_replay_trusting(f->b.vol.queue, &f->array.super, 0, &f->info, VMFS_TRUST_END, NULL, why, sizeof(why)), 0);
    assert_int_equal(home(f, 0)[AT], 73);
}

/* --- recoverers ----------------------------------------------------------------------------------------------------------------------------- */

struct adopter {
    struct fixture *f;
    bool die;                       /* before it is done */
};

/* Changes the count in a slot's block by 'more'; 'lock' NULL: our own. */
static void
add_to_slot(struct volume_host *host, struct vmfs_tx *tx, struct vmfs_lock *lock, unsigned slot, int64_t more)
{
    struct vmfs_buf *buf;

    assert_int_equal(vmfs_buf_get(&host->vol, lock, (VMFS_SLOT_OFFSET >> VMFS_BLOCK_SHIFT) + slot, VMFS_BLOCK_SLOT, slot, &buf),
                     0);
    uint64_t count = le64toh(buf->slot->reserve_clusters) + (uint64_t)more;
    vmfs_tx_set(tx, buf, slot->reserve_clusters, htole64(count));
    vmfs_tx_set(tx, buf, slot->reserve_head, count ? htole64(volume_node(host->array, 0)) : 0);
    vmfs_buf_put(&host->vol, buf);
}

/* Takes over what belongs to the dead host's slot: moves 10 of its count to our own slot's. */
static int
adopt(void *arg, struct volume_host *host, unsigned slot, const struct lock_slot_info *info)
{
    struct adopter *adopter = arg;
    struct vmfs_lock *lock;
    struct vmfs_tx *tx;

    assert_int_equal(vmfs_lock_adopt(&host->vol, slot, info->generation, &lock), 0);
    assert_int_equal(vmfs_lock_begin(&host->vol, lock, VMFS_LOCK_WRITE, 0), 0);
    assert_int_equal(vmfs_tx_begin(&host->vol, 2, &tx), 0);
    add_to_slot(host, tx, lock, slot, -10);
    add_to_slot(host, tx, NULL, lockspace_self(host->ls).slot, 10);
    vmfs_tx_commit(tx);
    assert_int_equal(vmfs_lock_end(&host->vol, lock, VMFS_LOCK_WRITE), 0);
    if (adopter->die) {
        assert_int_equal(vmfs_sync(&host->vol, 0), 0);
        fake_lockspace_kill(host->ls, true);
        vmfs_lock_put(&host->vol, lock);
        return BOT_EFENCED;
    }
    vmfs_lock_put(&host->vol, lock);
    return 0;
}

static struct vmfs_disk_slot *
slot_block(struct fixture *f, unsigned slot)
{
    return (struct vmfs_disk_slot *)(f->array.ram->image + VMFS_SLOT_OFFSET + slot * VMFS_BLOCK_BYTES);
}

static uint64_t
count_of(struct fixture *f, unsigned slot)
{
    assert_int_equal(vmfs_block_check(&f->array.super, slot_block(f, slot), (VMFS_SLOT_OFFSET >> VMFS_BLOCK_SHIFT) + slot,
                                      VMFS_BLOCK_SLOT, NULL), 0);
    return le64toh(slot_block(f, slot)->reserve_clusters);
}

static void
use_own_slot(struct volume_host *host, unsigned slot, int64_t more)
{
    struct vmfs_tx *tx;

    assert_int_equal(vmfs_tx_begin(&host->vol, 1, &tx), 0);
    add_to_slot(host, tx, NULL, slot, more);
    vmfs_tx_commit(tx);
}

static void
test_adopted_before_the_slot_is_free(void **state)
{
    struct fixture *f = *state;
    struct adopter adopter = { .f = f };

    use_own_slot(&f->a, 0, 100);
    kill_a(f);
    f->b.replayed = adopt;
    f->b.arg = &adopter;
    assert_int_equal(fake_lockspace_recover(f->b.ls, 0), 0);
    assert_int_equal(count_of(f, 0), 90);
    assert_int_equal(vmfs_checkpoint(&f->b.vol, NULL), 0);
    assert_int_equal(count_of(f, 1), 10);
    volume_host_up(&f->a, &f->array, 0);
}

/* The recoverer dies in adopting: the next one must not bring back what it had taken away already, and what was moved has
 * exactly one owner. */
static void
test_recoverer_dies_adopting(void **state)
{
    struct fixture *f = *state;
    struct adopter first = { .f = f, .die = true }, second = { .f = f };

    use_own_slot(&f->a, 0, 100);
    kill_a(f);
    f->b.replayed = adopt;
    f->b.arg = &first;
    assert_int_equal(fake_lockspace_recover(f->b.ls, 0), BOT_EFENCED);
    volume_host_crash(&f->b);
    assert_int_equal(count_of(f, 0), 100);
    /* The recoverer's own journal comes first. */
    assert_int_equal(fake_lockspace_recover(f->c.ls, 0), BOT_ELOCKED);
    assert_int_equal(fake_lockspace_recover(f->c.ls, 1), 0);
    assert_int_equal(f->c.report.written, 2);
    assert_int_equal(f->c.report.foreign, 0);
    assert_int_equal(count_of(f, 0), 90);
    assert_int_equal(count_of(f, 1), 10);
    f->c.replayed = adopt;
    f->c.arg = &second;
    assert_int_equal(fake_lockspace_recover(f->c.ls, 0), 0);
    f->c.replayed = NULL;
    assert_int_equal(f->c.report.written, 0);
    assert_int_equal(vmfs_checkpoint(&f->c.vol, NULL), 0);
    assert_int_equal(count_of(f, 0), 80);
    assert_int_equal(count_of(f, 1), 10);
    assert_int_equal(count_of(f, 2), 10);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_all_comes_home, setup, teardown),
        cmocka_unit_test_setup_teardown(test_only_what_the_dead_host_holds, setup, teardown),
        cmocka_unit_test_setup_teardown(test_other_generation, setup, teardown),
        cmocka_unit_test_setup_teardown(test_damaged_lock_record, setup, teardown),
        cmocka_unit_test_setup_teardown(test_damaged_home, setup, teardown),
        cmocka_unit_test_setup_teardown(test_unreadable_home, setup, teardown),
        cmocka_unit_test_setup_teardown(test_damage_between_tail_and_end, setup, teardown),
        cmocka_unit_test_setup_teardown(test_lost_blocks, setup, teardown),
        cmocka_unit_test_setup_teardown(test_lost_anchor, setup, teardown),
        cmocka_unit_test_setup_teardown(test_obsolete_commit, setup, teardown),
        cmocka_unit_test_setup_teardown(test_damage_anywhere, setup, teardown),
        cmocka_unit_test_setup_teardown(test_adopted_before_the_slot_is_free, setup, teardown),
        cmocka_unit_test_setup_teardown(test_recoverer_dies_adopting, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

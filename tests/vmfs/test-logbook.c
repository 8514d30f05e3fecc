/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The logbooks keep doubts until they are settled, and date the LUN for each host. */
#include "vmfs/format/logbook.h"

#include "base/scope.h"
#include "tests/test.h"
#include "tests/vmfs/ram_lun.h"
#include "tests/vmfs/sample.h"
#include "vmfs/volume/visit.h"

static struct vmfs_super super;
static struct ram_lun *ram;
static struct lun_queue *queue;

static int
setup(void **)
{
    sample_super(&super);
    ram = ram_lun_new(VMFS_GROUPS_OFFSET, false);
    return lun_queue_open(&ram->lun, &(struct lun_queue_options){ .role = "data" }, &queue);
}

static int
teardown(void **)
{
    lun_queue_close(queue);
    ram_lun_free(ram);
    return 0;
}

static struct vmfs_logbooks *
read_books(void)
{
    struct vmfs_logbooks *books;
    assert_int_equal(vmfs_logbooks_read(queue, &super, &books), 0);
    return books;
}

static void
add(unsigned slot, struct vmfs_doubt doubt)
{
    assert_int_equal(vmfs_logbook_add(queue, &super, slot, &doubt, 1), 0);
}

static void
doubts_stay_until_any_slot_has_settled_them(void **)
{
    add(1, (struct vmfs_doubt){ VMFS_DOUBT_JOURNAL, 2048, 65536, 4096 });
    add(1, (struct vmfs_doubt){ VMFS_DOUBT_REPAIR });

    CLEANUP_FREE struct vmfs_logbooks *before = read_books();
    const struct vmfs_doubt *first = &before->of[1].doubts[0];
    assert_int_equal(before->of[1].doubt_count, 2);
    assert_int_equal(first->cause, VMFS_DOUBT_JOURNAL);
    assert_true(first->inode == 2048 && first->offset == 65536 && first->length == 4096);
    assert_true(first[1].serial > first->serial);

    before->settled[1] = first->serial;
    assert_int_equal(vmfs_logbooks_write(queue, &super, before, 0), 0);
    add(1, (struct vmfs_doubt){ VMFS_DOUBT_REVERT });

    CLEANUP_FREE struct vmfs_logbooks *after = read_books();
    assert_int_equal(after->of[1].doubt_count, 2);
    assert_int_equal(after->of[1].doubts[0].cause, VMFS_DOUBT_REPAIR);
    assert_int_equal(after->of[1].doubts[1].cause, VMFS_DOUBT_REVERT);
}

static void
a_clock_that_is_behind_settles_nothing(void **)
{
    CLEANUP_FREE struct vmfs_logbooks *books = read_books();
    books->settled[0] = 5000;

    vmfs_logbooks_add(books, 0, &(struct vmfs_doubt){ VMFS_DOUBT_REPAIR }, 1, 7);
    assert_true(books->of[0].doubts[0].serial > 5000);
}

static void
too_many_doubts_concern_every_guest(void **)
{
    struct vmfs_doubt many[3 * VMFS_LOGBOOK_DOUBTS];
    for (unsigned i = 0; i < ARRAY_SIZE(many); i++)
        many[i] = (struct vmfs_doubt){ VMFS_DOUBT_JOURNAL, 2048 + i };

    add(0, (struct vmfs_doubt){ VMFS_DOUBT_REPAIR, 4096 });
    assert_int_equal(vmfs_logbook_add(queue, &super, 0, many, ARRAY_SIZE(many)), 0);

    CLEANUP_FREE struct vmfs_logbooks *books = read_books();
    const struct vmfs_doubt *doubts = books->of[0].doubts;
    assert_true(doubts[0].cause == VMFS_DOUBT_REPAIR && doubts[0].inode == 0);
    assert_true(doubts[1].cause == VMFS_DOUBT_JOURNAL && doubts[1].inode == 0);
}

static void
damage_to_one_logbook_spares_the_others(void **)
{
    for (unsigned slot = 0; slot < 3; slot++)
        add(slot, (struct vmfs_doubt){ VMFS_DOUBT_JOURNAL });
    ram->unreadable = VMFS_LOGBOOK_OFFSET;
    ram->image[VMFS_LOGBOOK_OFFSET + VMFS_BLOCK_BYTES + 3000] ^= 1;

    CLEANUP_FREE struct vmfs_logbooks *books = read_books();
    assert_int_equal(books->of[0].doubt_count, 0);
    assert_int_equal(books->of[1].doubt_count, 0);
    assert_int_equal(books->of[2].doubt_count, 1);
}

static void
an_earlier_volume_leaves_no_doubts(void **)
{
    add(0, (struct vmfs_doubt){ VMFS_DOUBT_REVERT });
    super.uuid[0] ^= 1;

    CLEANUP_FREE struct vmfs_logbooks *books = read_books();
    assert_int_equal(books->of[0].doubt_count, 0);
}

static void
a_slot_keeps_the_visits_of_its_last_hosts(void **)
{
    CLEANUP_FREE struct vmfs_logbooks *books = read_books();
    for (uint8_t host = 1; host <= VMFS_LOGBOOK_VISITS; host++)
        vmfs_logbooks_visit(books, 0, (struct vmfs_visit){ { host }, host });
    vmfs_logbooks_visit(books, 0, (struct vmfs_visit){ { 1 }, 100 });
    assert_false(books->has_gap);

    vmfs_logbooks_visit(books, 0, (struct vmfs_visit){ { 99 }, 1 });
    assert_int_equal(vmfs_logbooks_write(queue, &super, books, 0), 0);

    CLEANUP_FREE struct vmfs_logbooks *after = read_books();
    assert_true(after->has_gap);
    assert_int_equal(vmfs_logbooks_visits(after, 0, (uint8_t[16]){ 1 }), 100);
    assert_int_equal(vmfs_logbooks_visits(after, 0, (uint8_t[16]){ 2 }), 0);
    assert_int_equal(vmfs_logbooks_visits(after, 0, (uint8_t[16]){ 3 }), 3);
}

static void
only_an_unreported_loss_of_visits_is_a_revert(void **)
{
    static const struct {
        uint64_t count, era; /* on the LUN; the host remembers 5 and 1 */
        bool has_gap, has_seen_revert;
        bool expected;
    } cases[] = {
        { 5, 1, .expected = false },
        { 6, 1, .expected = false }, /* a crash before the memory was written */
        { 4, 1, .expected = true },
        { 4, 0, .expected = true },  /* to before an earlier revert */
        { 4, 2, .expected = false }, /* another host has reported it */
        { 0, 1, .expected = true },  /* to before this host's first mount */
        { 0, 1, .has_gap = true, .expected = false },
        { 4, 1, .has_gap = true, .expected = true },
        { 5, 1, .has_seen_revert = true, .expected = true },
        { 5, 2, .has_seen_revert = true, .expected = false },
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        const struct visit_memory memory = {
            .host = { 1 }, .slot = 1, .count = 5, .era = 1, .is_reverted = cases[i].has_seen_revert
        };
        CLEANUP_FREE struct vmfs_logbooks *books = read_books();
        books->era = cases[i].era;
        books->has_gap = cases[i].has_gap;
        if (cases[i].count)
            vmfs_logbooks_visit(books, 1, (struct vmfs_visit){ { 1 }, cases[i].count });
        vmfs_logbooks_visit(books, 1, (struct vmfs_visit){ { 2 }, 1000 });

        assert_int_equal(visit_finds_revert(&memory, books), cases[i].expected);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int
main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(doubts_stay_until_any_slot_has_settled_them),
        TEST(a_clock_that_is_behind_settles_nothing),
        TEST(too_many_doubts_concern_every_guest),
        TEST(damage_to_one_logbook_spares_the_others),
        TEST(an_earlier_volume_leaves_no_doubts),
        TEST(a_slot_keeps_the_visits_of_its_last_hosts),
        TEST(only_an_unreported_loss_of_visits_is_a_revert),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The marks of changes: a volume tells exactly who is behind, and only a real loss is reported. */
#include "daemon/state/record.h"

#include "base/json_member.h"
#include "base/replica.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define HOSTS 4
#define KEY "k"

static const struct roster roster = { .uuid = "ours", .host_count = 1, .hosts[0].uuid = "self" };

static json_t *
entry_of(const struct replica *host)
{
    return json_object_get(host->entries, KEY);
}

static void
change(struct replica *host, const char *field, int value, int64_t now_ms)
{
    json_auto_t *fields = json_pack("{s:i}", field, value);
    replica_change(host, KEY, fields, now_ms);
    replica_mark(host, KEY);
}

static void
push(const struct replica *from, struct replica *to)
{
    json_auto_t *entry = json_deep_copy(entry_of(from));
    replica_merge(to, entry);
}

/* Gives 'host' a round on the volume whose record is '*stored'. */
static bool
is_behind(const struct replica *host, json_t **stored)
{
    json_t *marks = json_object_get(entry_of(host), "seen");
    const struct record_input input = {
        .stored = *stored,
        .roster = &roster,
        .self = "self",
        .name = "h",
        .marks = marks,
        .zone_marks = marks,
    };
    struct record_verdict verdict = record_step(&input);

    json_decref(verdict.shutdowns);
    json_auto_t *changes = verdict.changes;
    json_auto_t *old = *stored;
    *stored = verdict.next ? verdict.next : json_incref(old);
    return record_missing(changes, marks);
}

static void
test_a_host_is_behind_if_it_lacks_a_change_with_any_clocks(void **state)
{
    (void)state;
    for (unsigned round = 1; round <= 300; round++) {
        struct replica hosts[HOSTS];
        uint64_t known[HOSTS] = { 0 }; /* each change is a bit */
        uint64_t all = 0;
        json_auto_t *stored = NULL;
        unsigned seed = round;
        for (int i = 0; i < HOSTS; i++)
            replica_init(&hosts[i], (char[]){ (char)('a' + i), 0 });

        for (int step = 1; step < 64; step++) {
            int host = rand_r(&seed) % HOSTS, from = rand_r(&seed) % HOSTS;
            if (from == host) {
                change(&hosts[host], step % 2 ? "x" : "y", step, rand_r(&seed) % 20);
                known[host] |= 1ULL << step;
                all |= known[host];
            } else {
                push(&hosts[from], &hosts[host]);
                known[host] |= known[from];
            }
            if (is_behind(&hosts[host], &stored) != (known[host] != all))
                fail_msg("seed %u, step %d", round, step);
        }

        for (int i = 0; i < HOSTS; i++)
            replica_clear(&hosts[i]);
    }
}

static void
on_lost(void *losses, const char *key, const char *host, json_t *fields, json_t *value)
{
    (void)value;
    json_array_append_new(losses, json_pack("[s, s, O]", key, host, fields));
}

static void
test_only_an_unknown_change_of_the_same_field_is_lost(void **state)
{
    json_auto_t *losses = json_array(), *expected = json_pack("[[s, s, [s]]]", KEY, "a", "both");
    struct replica a, b;
    (void)state;

    replica_init(&a, "a");
    replica_init(&b, "b");
    a.lost = b.lost = on_lost;
    a.data = b.data = losses;

    change(&a, "known", 1, 1000);
    push(&a, &b);

    change(&a, "both", 1, 2000);
    change(&a, "same", 1, 2001);
    change(&a, "own", 1, 2002);
    change(&b, "known", 2, 3000);
    change(&b, "both", 2, 3001);
    change(&b, "same", 1, 3002);

    push(&a, &b);
    push(&b, &a);
    assert_true(json_equal(losses, expected));

    replica_clear(&a);
    replica_clear(&b);
}

static bool
writes(const char *cluster, int version, const char *self, bool has_strangers)
{
    json_auto_t *stored = json_pack("{s:s, s:i}", "cluster", cluster, "version", version);
    const struct record_input input = {
        .stored = stored,
        .roster = &roster,
        .self = self,
        .name = "h",
        .has_strangers = has_strangers,
    };
    struct record_verdict verdict = record_step(&input);

    json_auto_t *next = verdict.next;
    json_decref(verdict.changes);
    json_decref(verdict.shutdowns);
    return next;
}

static void
test_a_record_of_others_is_left_alone(void **state)
{
    (void)state;
    assert_true(writes("ours", 1, "self", true));
    assert_true(writes("theirs", 1, "self", false));
    assert_false(writes("theirs", 1, "self", true));
    assert_false(writes("ours", 2, "self", false));
    assert_false(writes("ours", 1, "removed", false));
}

static struct roster *
roster_of_three(uint64_t generation)
{
    struct roster *three = calloc(1, sizeof *three);
    assert_non_null(three);
    *three = (struct roster){
        .generation = generation,
        .ca_host = "a",
        .host_count = 3,
        .hosts = { { "a", "ua", 1 }, { "b", "ub", 2 }, { "c", "uc", 3 } },
    };
    return three;
}

static void
test_no_two_hosts_begin_the_same_term(void **state)
{
    (void)state;
    for (unsigned seed = 1, round = 0; round < 1000; round++) {
        uint64_t generation = 1 + (uint64_t)rand_r(&seed);
        struct roster *one = roster_of_three(generation);
        struct roster *other = roster_of_three(1 + (uint64_t)rand_r(&seed) % generation);

        assert_int_equal(roster_begin_term(one, "b"), 0);
        assert_int_equal(roster_begin_term(other, "c"), 0);
        assert_true(one->generation / ROSTER_TERM > generation / ROSTER_TERM);
        assert_int_not_equal(one->generation / ROSTER_TERM, other->generation / ROSTER_TERM);

        roster_free(one);
        roster_free(other);
    }
}

static void
test_a_later_term_keeps_the_removals_of_an_earlier_one(void **state)
{
    struct roster *earlier = roster_of_three(3);
    struct roster *by_b = roster_of_three(3);
    struct roster *by_c = roster_of_three(3);
    (void)state;

    assert_int_equal(roster_remove(earlier, "c"), 0);
    assert_int_equal(roster_begin_term(by_b, "b"), 0);
    assert_int_equal(roster_begin_term(by_c, "c"), 0);

    assert_int_equal(roster_keep_removals(by_b, earlier), 1);
    assert_true(roster_is_removed(by_b, "uc"));
    assert_int_equal(roster_keep_removals(by_b, earlier), 0);
    assert_int_equal(roster_keep_removals(by_c, earlier), -EBUSY);

    roster_free(earlier);
    roster_free(by_b);
    roster_free(by_c);
}

static void
test_a_rebuild_is_known_also_if_a_host_has_joined_since_the_backup(void **state)
{
    struct roster_removed known[] = { { "ua", "a" }, { "ub", "b" } };
    const struct roster rebuilt = {
        .host_count = 1,
        .hosts[0].uuid = "new",
        .removed = known,
        .removed_count = 2,
    };
    struct roster *production = roster_of_three(3);
    struct roster *smaller = roster_of_three(3);
    (void)state;

    assert_int_equal(roster_remove(smaller, "c"), 0);
    assert_true(record_is_rebuild(&rebuilt, production));
    assert_false(record_is_rebuild(smaller, production));
    assert_false(record_is_rebuild(production, &rebuilt));

    roster_free(production);
    roster_free(smaller);
}

/* Gives the only host of 'own' a round on the volume.  Returns whether the record counted. */
static bool
visits(const struct roster *own, const struct roster **recorded, json_t **stored,
       const char *volume, int64_t added_ms, int64_t now_ms)
{
    json_auto_t *marks = json_pack("{s:i}", own->hosts[0].uuid, 1);
    json_auto_t *signed_roster = json_pack("{s:s}", "roster", own->hosts[0].uuid);
    const struct record_input input = {
        .stored = *stored,
        .recorded = *recorded,
        .roster = own,
        .self = own->hosts[0].uuid,
        .signed_roster = signed_roster,
        .marks = marks,
        .zone_marks = marks,
        .name = "h",
        .volume = volume,
        .added_ms = added_ms,
        .now_ms = now_ms,
    };
    bool counts = !record_is_foreign(&input);
    struct record_verdict verdict = record_step(&input);

    assert_true(counts || !record_missing(verdict.changes, marks));
    json_decref(verdict.changes);
    json_decref(verdict.shutdowns);
    if (verdict.next) {
        json_decref(*stored);
        *stored = verdict.next;
    }
    if (json_says(*stored, "roster", own->hosts[0].uuid))
        *recorded = own;
    return counts;
}

static struct roster_removed old_host[] = { { "old", "a" } };
static const struct roster original = { .uuid = "ours", .host_count = 1, .hosts[0].uuid = "old" };
static const struct roster restored = {
    .uuid = "ours",
    .host_count = 1,
    .hosts[0].uuid = "new",
    .removed = old_host,
    .removed_count = 1,
};

static void
test_a_rebuild_counts_only_where_it_has_taken_the_volume(void **state)
{
    static const struct {
        const char *volume; /* its UUID when the original one returns */
        int64_t added_ms;
        bool was_ours; /* before the restored cluster came */
        bool counts;
    } cases[] = {
        { "v", 10, true, true },
        { "v", 0, false, false },        /* a rehearsal has made it */
        { "resigned", 10, true, false }, /* it has used a copy */
        { "v", 40, true, false },        /* an administrator has added it again */
    };
    (void)state;

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct roster *recorded = NULL;
        json_auto_t *stored = NULL;
        if (cases[i].was_ours)
            assert_true(visits(&original, &recorded, &stored, "v", 10, 20));
        assert_true(visits(&restored, &recorded, &stored, "v", 10, 30));
        assert_ptr_equal(recorded, &restored);

        assert_int_equal(visits(&original, &recorded, &stored, cases[i].volume, cases[i].added_ms,
                                50),
                         cases[i].counts);
        const struct roster *winner = cases[i].counts ? &restored : &original;
        assert_ptr_equal(recorded, winner);

        /* A rehearsal that still runs does not get it back. */
        assert_true(visits(&restored, &recorded, &stored, cases[i].volume, 10, 60));
        assert_ptr_equal(recorded, winner);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_host_is_behind_if_it_lacks_a_change_with_any_clocks),
        cmocka_unit_test(test_only_an_unknown_change_of_the_same_field_is_lost),
        cmocka_unit_test(test_a_record_of_others_is_left_alone),
        cmocka_unit_test(test_a_rebuild_is_known_also_if_a_host_has_joined_since_the_backup),
        cmocka_unit_test(test_a_rebuild_counts_only_where_it_has_taken_the_volume),
        cmocka_unit_test(test_no_two_hosts_begin_the_same_term),
        cmocka_unit_test(test_a_later_term_keeps_the_removals_of_an_earlier_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

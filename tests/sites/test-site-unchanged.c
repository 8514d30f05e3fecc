/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which sectors of a message count as unchanged, what the receiver keeps, and their wire format. */
#include "tests/test.h"

#include "base/scope.h"
#include "base/table.h"
#include "sites/wire.h"

#include <string.h>

#define SECTOR ((size_t)SITE_SECTOR_BYTES)
#define LENGTH (9 * SECTOR + 100) /* ten sectors, of which the last is short */

static const struct site_piece whole = { 0, LENGTH };

static void
assert_span(struct byte_span span, uint64_t begin, uint64_t end)
{
    assert_int_equal(span.begin, begin);
    assert_int_equal(span.end, end);
}

static void
test_a_write_arrives_and_the_rest_stays(void **unused)
{
    uint8_t ours[LENGTH], theirs[LENGTH], message[LENGTH], expected[LENGTH];
    (void)unused;

    /* The sender's LUN has changed sectors 2, 5 and 9, and the guest has written to 0 and 5. */
    memset(theirs, 'a', LENGTH);
    memcpy(ours, theirs, LENGTH);
    ours[2 * SECTOR + 511] = ours[5 * SECTOR] = ours[LENGTH - 1] = '?';
    memcpy(message, ours, LENGTH);
    message[0] = 'w';
    memset(message + 5 * SECTOR, 'w', SECTOR);

    struct site_unchanged sent = { 0 };
    site_unchanged_mark(&sent, whole, message, ours);
    json_auto_t *json = json_object();
    site_wire_unchanged_encode(json, &sent, LENGTH);
    assert_string_equal(json_string_value(json_object_get(json, "unchanged")), "de03");

    struct site_unchanged marks;
    assert_null(site_wire_unchanged(json, LENGTH, &marks));
    assert_span(site_unchanged_keep(&marks, whole, message, theirs), 2 * SECTOR, LENGTH);

    memcpy(expected, theirs, LENGTH);
    expected[0] = 'w';
    memset(expected + 5 * SECTOR, 'w', SECTOR);
    assert_memory_equal(message, expected, LENGTH);
    assert_span(site_unchanged_keep(&marks, whole, message, theirs), 0, 0);
}

static void
test_a_piece_leaves_the_others_alone(void **unused)
{
    static uint8_t message[BACKUP_DATA_FRAME_MAX], base[BACKUP_DATA_FRAME_MAX];
    const struct site_piece last = { sizeof message - SECTOR, SECTOR };
    struct site_unchanged marks = { 0 };
    (void)unused;

    json_auto_t *json = json_object();
    site_wire_unchanged_encode(json, &marks, sizeof message);
    assert_int_equal(json_object_size(json), 0);

    site_unchanged_mark(&marks, last, message, base);
    assert_true(site_unchanged_any(&marks, last));
    assert_false(site_unchanged_any(&marks, (struct site_piece){ 0, last.at }));

    base[0] = base[last.at + 7] = 1;
    assert_span(site_unchanged_keep(&marks, last, message, base), last.at, sizeof message);
    assert_int_equal(message[last.at + 7], 1);
    assert_int_equal(message[0], 0);
}

static void
test_malformed_marks(void **unused)
{
    static const char *const bad[] = { "\"\"", "\"ff\"", "\"ff0300\"", "\"ffzz\"", "1023", "null" };
    struct site_unchanged marks;
    (void)unused;

    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        json_auto_t *json = json_pack("{s:o}", "unchanged",
                                      json_loads(bad[i], JSON_DECODE_ANY, NULL));
        assert_non_null(site_wire_unchanged(json, LENGTH, &marks));
    }

    /* Without the member, everything counts as written. */
    json_auto_t *plain = json_object();
    memset(&marks, 0xff, sizeof marks);
    assert_null(site_wire_unchanged(plain, LENGTH, &marks));
    assert_false(site_unchanged_any(&marks, whole));
}

static void
test_a_span_stays_in_its_bounds(void **unused)
{
    static const json_int_t bad[][2] = {
        { 511, 2 },   { 512, 1537 },  { 1024, 0 },
        { 1024, -1 }, { -512, 1536 }, { INT64_MAX, INT64_MAX },
    };
    const struct byte_span bounds = { 512, 2048 };
    struct byte_span span;
    (void)unused;

    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        json_auto_t *json = json_pack("{s:I, s:I}", "offset", bad[i][0], "length", bad[i][1]);
        assert_non_null(site_wire_span(json, bounds, &span));
    }

    json_auto_t *all = site_wire_span_encode(bounds);
    assert_null(site_wire_span(all, bounds, &span));
    assert_span(span, 512, 2048);

    assert_null(site_wire_span_encode((struct byte_span){ 512, 512 }));
    assert_null(site_wire_span(NULL, bounds, &span));
    assert_span(span, 0, 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_write_arrives_and_the_rest_stays),
        cmocka_unit_test(test_a_piece_leaves_the_others_alone),
        cmocka_unit_test(test_malformed_marks),
        cmocka_unit_test(test_a_span_stays_in_its_bounds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Locked bytes of a file, against a table that says of each byte and owner what he has. */
#include "tests/test.h"

#include "base/scope.h"
#include "vmfs/flock/image.h"

#include <errno.h>

#define OWNERS 4u
#define BYTES  24u              /* the last one stands for all up to the end */
#define STEPS  60000u

typedef enum vmfs_flock_mode table[OWNERS][BYTES];

static struct vmfs_span
span_of(uint64_t owner, unsigned first, unsigned last, enum vmfs_flock_mode mode)
{
    return (struct vmfs_span){ .first = first, .last = last == BYTES - 1 ? INT64_MAX : last, .mode = mode, .owner = owner,
                               .handle = 100 + owner };
}

static struct vmfs_span
any_span(uint64_t *seed)
{
    uint64_t draw = *seed = *seed * 6364136223846793005ull + 1442695040888963407ull;
    unsigned a = (unsigned)(draw >> 20) % BYTES, b = (unsigned)(draw >> 30) % BYTES;
    return span_of((draw >> 40) % OWNERS, MIN_OF(a, b), MAX_OF(a, b), (draw >> 50) % 3);
}

static bool
is_in_the_way(table has, const struct vmfs_span *wanted)
{
    for (unsigned owner = 0; owner < OWNERS; owner++)
        for (unsigned byte = 0; byte < BYTES && owner != wanted->owner; byte++)
            if (byte >= wanted->first && byte <= wanted->last && has[owner][byte] != VMFS_FLOCK_NONE &&
                (has[owner][byte] == VMFS_FLOCK_EXCLUSIVE || wanted->mode == VMFS_FLOCK_EXCLUSIVE))
                return true;
    return false;
}

/* Each run of bytes of one mode is one span, and there is no other. */
static void
check_all(const struct vmfs_spans *spans, table has)
{
    unsigned count = 0, runs = 0;
    enum vmfs_flock_mode most = VMFS_FLOCK_NONE;
    for (const struct vmfs_span *span = spans->first; span; span = span->next) {
        count++;
        assert_int_equal(span->handle, 100 + span->owner);
        for (uint64_t byte = span->first; byte <= MIN_OF(span->last, (uint64_t)BYTES - 1); byte++)
            assert_int_equal(has[span->owner][byte], span->mode);
    }
    for (unsigned owner = 0; owner < OWNERS; owner++) {
        for (unsigned byte = 0; byte < BYTES; byte++) {
            const struct vmfs_span one = span_of(owner, byte, byte, VMFS_FLOCK_NONE);
            assert_int_equal(vmfs_spans_has(spans, &one), has[owner][byte] != VMFS_FLOCK_NONE);
            runs += has[owner][byte] != VMFS_FLOCK_NONE && (byte == 0 || has[owner][byte] != has[owner][byte - 1]);
            most = MAX_OF(most, has[owner][byte]);
        }
    }
    assert_int_equal(count, runs);
    assert_int_equal(vmfs_image_plain_mode(spans, NULL), most);
}

/* Locks are taken when nobody is in the way, as programs do it, so that no byte has two owners but to share it. */
static void
test_as_a_table(void **state)
{
    struct vmfs_spans spans = { 0 };
    table has = { { 0 } };
    uint64_t seed = 1;
    unsigned refused = 0;
    (void)state;
    for (unsigned i = 0; i < STEPS; i++) {
        const struct vmfs_span what = any_span(&seed);
        const struct vmfs_span *blocker = what.mode ? vmfs_spans_blocker(&spans, &what) : NULL;
        assert_int_equal(blocker != NULL, what.mode && is_in_the_way(has, &what));
        if (blocker) {
            assert_true(blocker->owner != what.owner && blocker->first <= what.last && blocker->last >= what.first);
            assert_true(blocker->mode == VMFS_FLOCK_EXCLUSIVE || what.mode == VMFS_FLOCK_EXCLUSIVE);
            refused++;
            continue;
        }
        enum vmfs_flock_mode expected = vmfs_image_plain_mode(&spans, &what);
        assert_int_equal(vmfs_spans_set(&spans, &what), 0);
        for (uint64_t byte = what.first; byte <= MIN_OF(what.last, (uint64_t)BYTES - 1); byte++)
            has[what.owner][byte] = what.mode;
        check_all(&spans, has);
        assert_int_equal(vmfs_image_plain_mode(&spans, NULL), expected);
    }
    assert_in_range(refused, STEPS / 10, STEPS * 9 / 10);
    vmfs_spans_clear(&spans);
    assert_null(spans.first);
}

static void
test_one_owner(void **state)
{
    struct vmfs_spans spans = { 0 };
    const struct vmfs_span all = span_of(1, 0, BYTES - 1, VMFS_FLOCK_EXCLUSIVE), middle = span_of(1, 5, 9, VMFS_FLOCK_SHARED),
                           gone = span_of(1, 0, BYTES - 1, VMFS_FLOCK_NONE), reader = span_of(2, 6, 6, VMFS_FLOCK_SHARED),
                           wide = span_of(2, 6, 10, VMFS_FLOCK_SHARED);
    (void)state;
    assert_int_equal(vmfs_spans_set(&spans, &all), 0);
    assert_int_equal(vmfs_spans_set(&spans, &middle), 0);
    assert_null(vmfs_spans_blocker(&spans, &reader));
    assert_int_equal(vmfs_spans_blocker(&spans, &wide)->first, 10);
    assert_int_equal(vmfs_spans_through(&spans, 101)->owner, 1);
    assert_null(vmfs_spans_through(&spans, 102));
    assert_int_equal(vmfs_spans_set(&spans, &gone), 0);
    assert_null(spans.first);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_owner),
        cmocka_unit_test(test_as_a_table),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

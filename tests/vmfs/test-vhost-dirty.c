/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Every byte that is marked is taken once, and nothing beyond the disk. */
#include "tests/test.h"

#include "vmfs/vhost/vhost_dirty.h"

#include <stdlib.h>

#define MARKS 50

static void
check_size(uint64_t size, unsigned *seed)
{
    struct vhost_dirty dirty = { 0 };
    uint64_t at[MARKS], offset = 0, total = 0;
    unsigned found = 0;
    vhost_dirty_mark(&dirty, 0, size);
    assert_int_equal(vhost_dirty_take(&dirty, &offset), 0);
    assert_int_equal(vhost_dirty_start(&dirty, size), 0);
    assert_int_equal(vhost_dirty_take(&dirty, &offset), size);
    for (unsigned i = 0; i < MARKS; i++) {
        at[i] = i ? ((uint64_t)rand_r(seed) << 31 | (uint64_t)rand_r(seed)) % size : size - 1;
        vhost_dirty_mark(&dirty, at[i], 4096);
    }
    vhost_dirty_mark(&dirty, size, UINT64_MAX);
    for (uint64_t length; (length = vhost_dirty_take(&dirty, &offset)); offset += length) {
        assert_true(offset + length <= size);
        total += length;
        for (unsigned i = 0; i < MARKS; i++)
            found += at[i] >= offset && at[i] < offset + length;
    }
    assert_int_equal(found, MARKS);
    assert_true(total <= (2ULL * MARKS) << dirty.shift);
    offset = 0;
    assert_int_equal(vhost_dirty_take(&dirty, &offset), 0);
    vhost_dirty_stop(&dirty);
}

static void
test_marks_are_taken_once(void **state)
{
    unsigned seed = 1;
    (void)state;
    for (uint64_t size = 512; size < 1ULL << 46; size = size * 7 + 512)
        check_size(size, &seed);
}

int
main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(test_marks_are_taken_once) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

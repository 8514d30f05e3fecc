/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Only a thread that scans a directory without a pause is answered as of an earlier instant. */
#include "tests/test.h"

#include "vmfs/mount/fuse_scan.h"

#include <stdbool.h>

#define THREAD 100
#define ROOT 1
#define DIRECTORY 2
#define AHEAD 32
#define STEP_NS 10000

static struct fuse_scans scans;
static uint64_t now_ns;
static unsigned read_aheads;

/* Returns the instant as of which the name is found. */
static uint64_t
look_up(uint32_t thread, uint64_t dir, uint64_t cookie)
{
    now_ns += STEP_NS;
    uint64_t as_of_ns = fuse_scan_request(&scans, thread, now_ns);
    enum fuse_scan_step step = fuse_scan_lookup(&scans, thread, dir, cookie);
    if (step == FUSE_SCAN_READ_AHEAD) {
        fuse_scan_ahead(&scans, thread, cookie + AHEAD - 1, now_ns);
        read_aheads++;
    }
    fuse_scan_answered(&scans, thread, now_ns);
    return step == FUSE_SCAN_GO_ON ? as_of_ns : now_ns;
}

static bool
is_current(uint32_t thread, uint64_t dir, uint64_t cookie)
{
    uint64_t as_of_ns = look_up(thread, dir, cookie);
    return as_of_ns == now_ns;
}

/* As ls -l does, with three walks of the path for each of the files 1 to 100. */
static int
scan(void **state)
{
    (void)state;
    scans = (struct fuse_scans){ .mutex = PTHREAD_MUTEX_INITIALIZER };
    now_ns = 1000 * FUSE_SCAN_AGE_NS;
    read_aheads = 0;
    for (unsigned walk = 0; walk < 300; walk++) {
        look_up(THREAD, ROOT, 7);
        look_up(THREAD, DIRECTORY, walk / 3 + 1);
    }
    return 0;
}

static void
test_a_scan_reads_ahead(void **state)
{
    (void)state;
    assert_int_equal(read_aheads, 3);
    assert_true(is_current(THREAD + 1, DIRECTORY, 101));
    assert_false(is_current(THREAD, DIRECTORY, 101));
}

static void
test_a_pause_ends_it(void **state)
{
    (void)state;
    now_ns += FUSE_SCAN_PAUSE_NS;
    for (unsigned cookie = 101; cookie <= 100 + FUSE_SCAN_RUN; cookie++)
        assert_true(is_current(THREAD, DIRECTORY, cookie));
}

static void
test_a_slow_answer_is_no_pause(void **state)
{
    (void)state;
    now_ns += 2 * FUSE_SCAN_PAUSE_NS;
    fuse_scan_answered(&scans, THREAD, now_ns);
    assert_false(is_current(THREAD, DIRECTORY, 101));
}

static void
test_anything_else_ends_it(void **state)
{
    static const uint64_t others[][2] = {
        { DIRECTORY, 99 },
        { DIRECTORY, 0 },
        { ROOT, 8 },
        { DIRECTORY + 1, 101 },
    };
    for (unsigned i = 0; i < sizeof others / sizeof others[0]; i++) {
        scan(state);
        assert_true(is_current(THREAD, others[i][0], others[i][1]));
        assert_true(is_current(THREAD, DIRECTORY, 101));
    }
    scan(state);
    fuse_scan_end(&scans, THREAD);
    assert_true(is_current(THREAD, DIRECTORY, 101));
}

static void
test_the_instant_is_recent(void **state)
{
    (void)state;
    for (uint64_t i = 0; i < 3 * FUSE_SCAN_AGE_NS / STEP_NS; i++) {
        uint64_t as_of_ns = look_up(THREAD, DIRECTORY, 100);
        assert_in_range(now_ns - as_of_ns, 0, FUSE_SCAN_AGE_NS);
    }
}

static void
test_random_names_are_no_scan(void **state)
{
    unsigned short seed[3] = { 1, 2, 3 };
    (void)state;
    fuse_scan_end(&scans, THREAD);
    for (unsigned i = 0; i < 100000; i++) {
        uint32_t thread = (uint32_t)nrand48(seed) % (FUSE_SCANS_MAX + 2);
        uint64_t dir = (uint64_t)nrand48(seed) % (i % 2 ? 2 : 2 * FUSE_SCAN_LEVELS);
        assert_true(is_current(thread, dir, (uint64_t)nrand48(seed)));
    }
    assert_int_equal(read_aheads, 3);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_a_scan_reads_ahead, scan),
        cmocka_unit_test_setup(test_a_pause_ends_it, scan),
        cmocka_unit_test_setup(test_a_slow_answer_is_no_pause, scan),
        cmocka_unit_test_setup(test_anything_else_ends_it, scan),
        cmocka_unit_test_setup(test_the_instant_is_recent, scan),
        cmocka_unit_test_setup(test_random_names_are_no_scan, scan),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

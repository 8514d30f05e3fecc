/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The writer on real files, with an fsync() that stalls or fails on demand. */
#include "tests/test.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/scope.h"
#include "base/writer.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#define PENDING 1

static qb_loop_t *loop;
static atomic_bool stalls, fails;
static atomic_uint syncs;

int
fsync(int fd)
{
    bool failed = fails;
    (void)fd;
    syncs++;
    while (stalls)
        clock_sleep_ms(1);
    errno = EIO;
    return failed ? -1 : 0;
}

static void
on_done(void *outcome, int error, const char *why)
{
    assert_true(!error || strstr(why, "cannot be stored"));
    *(int *)outcome = error;
    qb_loop_stop(loop);
}

static int
await(const int *outcome)
{
    while (*outcome == PENDING)
        qb_loop_run(loop);
    return *outcome;
}

static int
wait_since(uint64_t mark)
{
    int outcome = PENDING;
    writer_wait(mark, writer_mark(), on_done, &outcome);
    return await(&outcome);
}

/* "": it does not exist. */
static void
expect_text(int (*read_file)(const char *, size_t, char **, size_t *), const char *path,
            const char *expected)
{
    CLEANUP_FREE char *text = NULL;
    size_t size;
    assert_int_equal(read_file(path, 100, &text, &size), *expected ? 0 : -ENOENT);
    assert_string_equal(text ? text : "", expected);
}

static int
set_up(void **state)
{
    (void)state;
    syncs = 0;
    return writer_open(loop);
}

static int
tear_down(void **state)
{
    (void)state;
    stalls = fails = false;
    writer_close();
    (void)unlink("a");
    (void)unlink("b");
    (void)unlink("c");
    (void)unlink("c.1");
    return 0;
}

/* The stalled write fails in the end, and the newest one keeps its promise. */
static void
only_a_promise_waits_for_a_stalled_disk(void **state)
{
    int outcome = PENDING;
    (void)state;
    stalls = fails = true;
    writer_replace("a", "first", 0600, WRITER_PROMISED);
    writer_wait(0, writer_mark(), on_done, &outcome);
    while (!syncs)
        clock_sleep_ms(1);
    uint64_t mark = writer_mark();
    for (int i = 0; i < 100; i++)
        writer_replace("a", "last", 0600, WRITER_SYNCED);
    writer_append("c", "line", 100);
    assert_int_equal(wait_since(mark), 0);
    assert_int_equal(outcome, PENDING);
    expect_text(file_read, "a", "");
    fails = false;
    stalls = false;
    assert_int_equal(await(&outcome), 0);
    expect_text(file_read, "a", "last");
    assert_int_equal(syncs, 3);
}

static void
failure_is_reported_and_repeated(void **state)
{
    (void)state;
    fails = true;
    writer_replace("a", "kept", 0600, WRITER_PROMISED);
    assert_int_equal(wait_since(0), -EIO);
    assert_int_equal(wait_since(0), -EIO);
    assert_int_equal(writer_error("a"), -EIO);
    assert_int_equal(wait_since(writer_mark()), 0);
    fails = false;
    writer_close();
    expect_text(file_read, "a", "kept");
}

static void
lines_are_mended_and_rotated(void **state)
{
    (void)state;
    writer_replace("c", "cut", 0600, WRITER_UNSYNCED);
    writer_append("c", "one", 10);
    writer_append("c", "two", 10);
    writer_append("c", "three", 10);
    writer_close();
    expect_text(file_read, "c.1", "cut\none\ntwo\n");
    expect_text(file_read, "c", "three\n");
    assert_int_equal(syncs, 0);
}

static void
success_means_that_the_disk_has_the_last_write(void **state)
{
    static const char *const paths[] = { "a", "b", "c" };
    char model[3][16] = { "" };
    unsigned seed = 1;
    (void)state;
    for (unsigned step = 0; step < 600; step++) {
        unsigned n = (unsigned)rand_r(&seed) % 3, action = (unsigned)rand_r(&seed) % 8;
        uint64_t mark = writer_mark();
        fails = rand_r(&seed) % 4 == 0;
        snprintf(model[n], sizeof model[n], "%u", step);
        if (action < 2) {
            model[n][0] = '\0';
            writer_remove(paths[n], WRITER_PROMISED);
        } else {
            writer_replace(paths[n], model[n], 0600, action < 5 ? WRITER_PROMISED : WRITER_SYNCED);
        }
        if ((action == 1 || action == 2) && wait_since(mark) == 0)
            expect_text(file_read, paths[n], model[n]);
        for (n = 0; n < 3; n++)
            expect_text(writer_read, paths[n], model[n]);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_a_promise_waits_for_a_stalled_disk, set_up, tear_down),
        cmocka_unit_test_setup_teardown(failure_is_reported_and_repeated, set_up, tear_down),
        cmocka_unit_test_setup_teardown(lines_are_mended_and_rotated, set_up, tear_down),
        cmocka_unit_test_setup_teardown(success_means_that_the_disk_has_the_last_write, set_up,
                                        tear_down),
    };
    char folder[] = "/tmp/botella-writer.XXXXXX";
    if (!mkdtemp(folder) || chdir(folder))
        return 99;
    alarm(90);
    loop = qb_loop_create();
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    qb_loop_destroy(loop);
    return rmdir(folder) || failed;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What every backup target must do.  Runs on a temporary directory, or on the empty target
 * $TARGET_URL with the file $TARGET_CREDENTIALS. */
#include "backup/target/target.h"
#include "base/scope.h"

#include <errno.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define RACERS 4

static char scratch[] = "/tmp/botella-target.XXXXXX";
static struct target *target;
static struct target_error why;

#define EXPECT(expected, call)                                                \
    do {                                                                      \
        int got = (call);                                                     \
        if (got != (expected))                                                \
            fail_msg("%s is %d, not %d: %s", #call, got, expected, why.text); \
    } while (0)

static struct target *
open_target(void)
{
    const struct target_options options = { .credentials = getenv("TARGET_CREDENTIALS") };
    const char *url = getenv("TARGET_URL");
    struct target *opened = NULL;
    EXPECT(0, target_open(url ? url : scratch, &options, &opened, &why));
    return opened;
}

static int
set_up(void **state)
{
    (void)state;
    target = open_target();
    return 0;
}

/* Each test removes what it has made, so this finds partial files that were left behind. */
static int
tear_down(void **state)
{
    struct target_listing listing;
    (void)state;
    EXPECT(0, target_list(target, "", &listing, &why));
    size_t count = listing.count;
    target_listing_free(&listing);
    target_close(target);
    return count != 0;
}

static uint64_t
next_random(uint64_t *seed)
{
    *seed = *seed * 6364136223846793005ULL + 1442695040888963407ULL;
    return *seed >> 33;
}

static void
test_contents_and_ranges(void **state)
{
    static const size_t sizes[] = { 0, 1, 4097, (9 << 20) + 3 };
    uint64_t seed = 1, size = 0;
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(sizes); i++) {
        char *data = malloc(sizes[i] + 1);
        void *copy = NULL;
        size_t copy_size = 0;
        for (size_t at = 0; at < sizes[i]; at++)
            data[at] = (char)next_random(&seed);
        EXPECT(0, target_put(target, "object", data, sizes[i], &why)); /* replaces the last one */
        EXPECT(0, target_size(target, "object", &size, &why));
        assert_int_equal(size, sizes[i]);
        EXPECT(0, target_get_all(target, "object", sizes[i], &copy, &copy_size, &why));
        assert_int_equal(copy_size, sizes[i]);
        assert_memory_equal(copy, data, sizes[i]);
        for (unsigned round = 0; sizes[i] > 1 && round < 4; round++) {
            size_t offset = round ? next_random(&seed) % sizes[i] : sizes[i] - 1;
            size_t length = 1 + next_random(&seed) % (sizes[i] - offset);
            EXPECT(0, target_get(target, "object", offset, copy, length, &why));
            assert_memory_equal(copy, data + offset, length);
        }
        EXPECT(-ENODATA, target_get(target, "object", 0, copy, sizes[i] + 1, &why));
        EXPECT(-ENODATA, target_get(target, "object", sizes[i] + 5, copy, 1, &why));
        free(copy);
        free(data);
    }
    EXPECT(-EFBIG, target_get_all(target, "object", 100, &(void *){ 0 }, &(size_t){ 0 }, &why));
    EXPECT(0, target_remove(target, "object", &why));
}

static void
test_missing(void **state)
{
    struct target_listing listing;
    uint64_t size;
    char byte;
    (void)state;
    EXPECT(-ENOENT, target_get(target, "none", 0, &byte, 1, &why));
    assert_non_null(strstr(why.text, "none"));
    assert_non_null(strstr(why.text, target_name(target)));
    EXPECT(-ENOENT, target_size(target, "none", &size, &why));
    EXPECT(-ENOENT, target_size(target, "no/ne", &size, &why));
    EXPECT(-ENOENT, target_list(target, "none", &listing, &why));
    EXPECT(-ENOENT, target_list(target, "no/ne", &listing, &why));
    EXPECT(-ENOENT, target_remove(target, "none", &why));
    EXPECT(-ENOENT, target_rmdir(target, "none", &why));
    EXPECT(-ENOENT, target_put(target, "no/ne", "x", 1, &why));
    EXPECT(-ENOENT, target_lock(target, "no/ne", &why));
}

static void
test_directories(void **state)
{
    struct target_listing listing;
    (void)state;
    EXPECT(0, target_mkdir(target, "a/b.1/c+d=e@f", &why));
    EXPECT(0, target_mkdir(target, "a/b.1", &why));
    EXPECT(0, target_put(target, "a/b.1/z", "12345", 5, &why));
    EXPECT(0, target_put(target, "a/b.1/2026", "", 0, &why));
    EXPECT(0, target_list(target, "a/b.1", &listing, &why));
    assert_int_equal(listing.count, 3);
    assert_string_equal(listing.entries[0].name, "2026");
    assert_string_equal(listing.entries[1].name, "c+d=e@f");
    assert_string_equal(listing.entries[2].name, "z");
    assert_true(!listing.entries[0].is_directory && listing.entries[1].is_directory);
    assert_int_equal(listing.entries[2].size, 5);
    target_listing_free(&listing);
    EXPECT(0, target_rmdir(target, "a/b.1/c+d=e@f", &why));
    EXPECT(-ENOTEMPTY, target_rmdir(target, "a/b.1", &why));
    EXPECT(0, target_remove(target, "a/b.1/z", &why));
    EXPECT(0, target_remove(target, "a/b.1/2026", &why));
    EXPECT(0, target_rmdir(target, "a/b.1", &why));
    EXPECT(-ENOENT, target_list(target, "a/b.1", &listing, &why));
    EXPECT(0, target_rmdir(target, "a", &why));
}

static void
test_paths_stay_below_the_root(void **state)
{
    static const char *const paths[] = { "",   "..", "../x", "a/../x", "/x",   "a//b",    "a/",
                                         ".x", "-x", "a b",  "a\"b",   "a\\b", "a\r\nPWD" };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
        EXPECT(-EINVAL, target_put(target, paths[i], "x", 1, &why));
        EXPECT(-EINVAL, target_remove(target, paths[i], &why));
    }
}

struct racer {
    pthread_t thread;
    struct target *target;
    int locked, shared;
};

static void *
race(void *arg)
{
    struct racer *racer = arg;
    struct target_error error;
    char text[4] = "";
    racer->locked = target_lock(racer->target, "lock", &error);
    racer->shared = target_get(target, "shared", 0, text, 3, &error) || strcmp(text, "abc") != 0;
    return NULL;
}

static void
test_one_of_many_gets_the_lock(void **state)
{
    struct racer racers[RACERS];
    (void)state;
    EXPECT(0, target_put(target, "shared", "abc", 3, &why));
    for (unsigned i = 0; i < RACERS; i++)
        racers[i].target = open_target();
    for (unsigned round = 0; round < 3; round++) {
        unsigned winners = 0;
        for (unsigned i = 0; i < RACERS; i++)
            assert_int_equal(pthread_create(&racers[i].thread, NULL, race, &racers[i]), 0);
        for (unsigned i = 0; i < RACERS; i++)
            pthread_join(racers[i].thread, NULL);
        for (unsigned i = 0; i < RACERS; i++) {
            assert_true(racers[i].locked == 0 || racers[i].locked == -EEXIST);
            assert_int_equal(racers[i].shared, 0);
            winners += racers[i].locked == 0;
        }
        assert_int_equal(winners, 1);
        EXPECT(0, target_rmdir(target, "lock", &why));
    }
    for (unsigned i = 0; i < RACERS; i++)
        target_close(racers[i].target);
    EXPECT(0, target_remove(target, "shared", &why));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_contents_and_ranges, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_missing, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_directories, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_paths_stay_below_the_root, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_one_of_many_gets_the_lock, set_up, tear_down),
    };
    signal(SIGPIPE, SIG_IGN);
    if (!mkdtemp(scratch))
        return 1;
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    rmdir(scratch);
    return failed;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a loss of power leaves of the memory LUN. */
#include "tests/test.h"

#include "tests/lun/memory.h"

#include <string.h>

#define SIZE (16u << 20)

static struct memory_store *store;
static struct lun *lun;
static struct lun_queue *queue;

static int
open_store(void **state)
{
    (void)state;
    assert_int_equal(memory_store_create(&(struct memory_options){ .size_bytes = SIZE, .volatile_cache = true }, &store), 0);
    assert_int_equal(memory_lun_open(store, NULL, &lun), 0);
    assert_int_equal(lun_queue_open(lun, NULL, &queue), 0);
    return 0;
}

static int
close_store(void **state)
{
    (void)state;
    lun_queue_close(queue);
    lun_close(lun);
    memory_store_free(store);
    return 0;
}

static void
write_byte(uint64_t offset, uint8_t value, size_t size, bool fua)
{
    uint8_t data[65536];
    memset(data, value, size);
    assert_int_equal(lun_write(queue, offset, data, size, fua), 0);
}

static uint8_t
read_byte(struct lun_queue *from, uint64_t offset)
{
    uint8_t data[512];
    assert_int_equal(lun_read(from, offset, data, sizeof data), 0);
    return data[0];
}

static void
flushed_survives(void **state)
{
    (void)state;
    write_byte(0, 1, 512, false);
    write_byte(512, 2, 512, true);
    assert_int_equal(lun_flush(queue), 0);
    write_byte(1024, 3, 512, false);
    write_byte(0, 4, 512, false);
    write_byte(1536, 5, 512, true);
    memory_store_crash(store, MEMORY_CRASH_DROP, 0);
    assert_int_equal(read_byte(queue, 0), 1);
    assert_int_equal(read_byte(queue, 512), 2);
    assert_int_equal(read_byte(queue, 1024), 0);
    assert_int_equal(read_byte(queue, 1536), 5);
}

static void
order_of_fua(void **state)
{
    (void)state;
    write_byte(0, 1, 512, false);
    write_byte(0, 2, 512, true);
    for (uint64_t seed = 0; seed < 20; seed++) {
        memory_store_crash(store, MEMORY_CRASH_RANDOM, seed);
        assert_int_equal(read_byte(queue, 0), 2);   /* never the older one */
    }
    write_byte(0, 3, 512, true);
    assert_int_equal(lun_unmap(queue, 0, 512), 0);
    memory_store_crash(store, MEMORY_CRASH_KEEP, 0);
    assert_int_equal(read_byte(queue, 0), 0);
}

/* Random crashes lose, keep, tear and reorder; all four must be seen. */
static void
random_crashes(void **state)
{
    (void)state;
    bool lost = false, kept = false, torn = false, reordered = false;
    write_byte(0, 1, 4096, false);
    write_byte(8192, 2, 512, false);
    for (uint64_t seed = 1; seed < 200; seed++) {
        struct memory_store *after;
        struct lun *copy;
        struct lun_queue *q;
        assert_int_equal(memory_store_fork(store, MEMORY_CRASH_RANDOM, seed, &after), 0);
        assert_int_equal(memory_lun_open(after, NULL, &copy), 0);
        assert_int_equal(lun_queue_open(copy, NULL, &q), 0);
        unsigned there = 0;
        for (uint64_t at = 0; at < 4096; at += 512)
            there += read_byte(q, at) == 1;
        bool second = read_byte(q, 8192) == 2;
        lost |= !second;
        kept |= second;
        torn |= there > 0 && there < 8;
        reordered |= second && there < 8;
        lun_queue_close(q);
        lun_close(copy);
        memory_store_free(after);
    }
    assert_true(lost && kept && torn && reordered);
    assert_int_equal(read_byte(queue, 0), 1);       /* forks do not touch the original */
}

struct watcher {
    uint64_t calls;
    struct memory_store *at_third;
};

static void
on_change(void *arg, uint64_t number)
{
    struct watcher *watcher = arg;
    watcher->calls++;
    assert_true(number == watcher->calls);
    if (number == 3)
        assert_int_equal(memory_store_fork(store, MEMORY_CRASH_KEEP, 0, &watcher->at_third), 0);
}

static void
forks_in_between(void **state)
{
    (void)state;
    struct watcher watcher = { 0 };
    memory_store_watch(store, on_change, &watcher);
    for (uint8_t i = 1; i <= 6; i++)
        write_byte(i * 512, i, 512, false);
    memory_store_watch(store, NULL, NULL);
    assert_int_equal(watcher.calls, 6);
    assert_int_equal(memory_store_changes(store), 6);
    struct lun *copy;
    struct lun_queue *q;
    assert_int_equal(memory_lun_open(watcher.at_third, NULL, &copy), 0);
    assert_int_equal(lun_queue_open(copy, NULL, &q), 0);
    assert_int_equal(read_byte(q, 3 * 512), 3);
    assert_int_equal(read_byte(q, 4 * 512), 0);
    lun_queue_close(q);
    lun_close(copy);
    memory_store_free(watcher.at_third);
}

static void
power_and_registrations(void **state)
{
    (void)state;
    uint64_t keys[LUN_PR_KEYS_MAX];
    for (int aptpl = 0; aptpl < 2; aptpl++) {
        struct lun_pr pr = { .new_key = 5, .aptpl = aptpl, .keys = keys };
        struct lun_io io = { .op = LUN_PR_REGISTER, .pr = &pr };
        while (lun_run(queue, &io) == BOT_EATTENTION)
            ;
        memory_store_crash(store, MEMORY_CRASH_KEEP, 0);
        io.op = LUN_PR_READ_KEYS;
        assert_int_equal(lun_run(queue, &io), BOT_EATTENTION);
        assert_int_equal(lun_run(queue, &io), 0);
        assert_int_equal(pr.key_count, aptpl);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(flushed_survives, open_store, close_store),
        cmocka_unit_test_setup_teardown(order_of_fua, open_store, close_store),
        cmocka_unit_test_setup_teardown(random_crashes, open_store, close_store),
        cmocka_unit_test_setup_teardown(forks_in_between, open_store, close_store),
        cmocka_unit_test_setup_teardown(power_and_registrations, open_store, close_store),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

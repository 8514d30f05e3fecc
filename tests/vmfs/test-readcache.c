/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Metadata read in pieces: always what is on the LUN, in fewer reads; a piece that cannot be read costs no block that can. */
#include "tests/test.h"

#include "base/scope.h"
#include "lun/filter/filter.h"
#include "tests/lun/memory.h"
#include "vmfs/fsck/readcache.h"

#include <errno.h>
#include <string.h>

#define BLOCK  4096u
#define BLOCKS 20003u               /* more than the cache holds; the last piece is not whole */
#define ARMED  1000000u             /* never reached: operations are only counted */

struct setup {
    struct memory_store *store;
    struct lun *fail;
    struct lun_queue *queue;
    struct readcache *cache;
};

static void
set_up(struct setup *s)
{
    struct lun *lun;
    uint64_t data[BLOCK / 8];
    assert_int_equal(memory_store_create(&(struct memory_options){ .size_bytes = BLOCKS * (uint64_t)BLOCK }, &s->store), 0);
    for (uint64_t n = 0; n < BLOCKS; n++) {
        for (size_t i = 0; i < ARRAY_SIZE(data); i++)
            data[i] = n;
        memory_store_poke(s->store, n * BLOCK, data, sizeof data);
    }
    assert_int_equal(memory_lun_open(s->store, &(struct lun_options){ .host_id = "00000000-0000-4000-8000-000000000001" }, &lun), 0);
    assert_int_equal(filter_fail_open(lun, &s->fail), 0);
    assert_int_equal(lun_queue_open(s->fail, &(struct lun_queue_options){ .role = "tool" }, &s->queue), 0);
    assert_non_null(s->cache = readcache_new(s->queue));
    filter_fail_arm(s->fail, FILTER_OP(LUN_READ), ARMED, false, -EIO);
}

static void
tear_down(struct setup *s)
{
    readcache_free(s->cache);
    lun_queue_close(s->queue);
    lun_close(s->fail);
    memory_store_free(s->store);
}

static void
expect_block(struct setup *s, uint64_t number)
{
    uint64_t data[BLOCK / 8];
    assert_int_equal(readcache_read(s->cache, number, data), 0);
    for (size_t i = 0; i < ARRAY_SIZE(data); i++)
        assert_int_equal(data[i], number);
}

static void
neighbours_come_along(void **state)
{
    struct setup s;
    (void)state;
    set_up(&s);
    for (uint64_t n = 0; n < 160; n++) {
        readcache_ahead(s.cache, n + 40);
        expect_block(&s, n);
    }
    assert_in_range(filter_fail_count(s.fail), 2, 13);      /* 200 blocks */
    tear_down(&s);
}

static void
any_order_will_do(void **state)
{
    struct setup s;
    uint64_t random = 1;
    (void)state;
    set_up(&s);
    for (unsigned i = 0; i < 20000; i++) {
        random = random * 6364136223846793005ull + 1442695040888963407ull;
        if (random >> 63)
            readcache_ahead(s.cache, (random >> 20) % (BLOCKS + 100));
        else
            expect_block(&s, (random >> 20) % BLOCKS);
    }
    expect_block(&s, BLOCKS - 1);
    tear_down(&s);
}

static void
a_bad_piece_costs_no_good_block(void **state)
{
    uint8_t data[BLOCK];
    struct setup s;
    (void)state;
    set_up(&s);
    filter_fail_arm(s.fail, FILTER_OP(LUN_READ), 1, false, -EIO);
    expect_block(&s, 5);
    expect_block(&s, 6);
    filter_fail_arm(s.fail, FILTER_OP(LUN_READ), 1, true, -EIO);
    assert_int_equal(readcache_read(s.cache, 7, data), -EIO);
    readcache_ahead(s.cache, 100);
    assert_int_equal(readcache_read(s.cache, 100, data), -EIO);
    tear_down(&s);
}

/* --- a LUN that takes its time ------------------------------------------------------------------------------------------------ */

struct slow {
    struct lun lun;
    struct lun_queue queue;
    struct lun_io *io[8];           /* under way */
    unsigned count;
};

static void
submit(struct lun_queue *queue, struct lun_io *io)
{
    struct slow *slow = CONTAINER_OF(queue, struct slow, queue);
    assert_true(slow->count < ARRAY_SIZE(slow->io));
    for (unsigned n = 0; n < slow->count; n++)
        assert_ptr_not_equal(slow->io[n]->iov[0].iov_base, io->iov[0].iov_base);
    slow->io[slow->count++] = io;
}

static const struct lun_ops slow_ops = { .name = "slow", .submit = submit };

/* Whatever lies between two pieces that are told, they are not read into the same memory at once. */
static void
no_two_pieces_are_read_to_one_place(void **state)
{
    struct slow slow = { .lun.info.size_bytes = 1ull << 40 };
    (void)state;
    slow.queue = (struct lun_queue){ .ops = &slow_ops, .lun = &slow.lun };
    for (uint64_t distance = 32; distance <= 1u << 20; distance *= 2) {
        struct readcache *cache = readcache_new(&slow.queue);
        assert_non_null(cache);
        readcache_ahead(cache, 0);
        readcache_ahead(cache, distance);
        readcache_ahead(cache, 7 * 16);         /* now what was told before is begun */
        assert_in_range(slow.count, 1, 2);
        while (slow.count) {
            struct lun_io *io = slow.io[--slow.count];
            io->done(io, -EIO);
        }
        readcache_free(cache);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(neighbours_come_along),
        cmocka_unit_test(any_order_will_do),
        cmocka_unit_test(a_bad_piece_costs_no_good_block),
        cmocka_unit_test(no_two_pieces_are_read_to_one_place),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

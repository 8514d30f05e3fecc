/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The iSCSI backend over two paths that fail, come back and freeze by turns while it is loaded:
 *      paths SOURCE COMMAND SECONDS GROUPS
 * COMMAND is run with two arguments: cut, mend, freeze or thaw, and the number of the path.  One path always works.  GROUPS: 1 or 2
 * portal groups, which must be found out.  With one a path is then frozen for longer than an I/O may take, and no write is unknown.
 *
 * Each block carries the number of its last write; a writer writes it again and again, each time with the next number, and a
 * reader sees that what was reported as done is there.  What must hold:
 *
 *      reads, flushes                      never fail
 *      writes                              done, or BOT_EUNKNOWN if the path that had them stayed away too long; then the same
 *                                          content is written again, after that path has come back (nothing can land late then)
 *      compare-and-writes                  done, or BOT_EUNKNOWN; then the block tells, and if it has not landed it may still
 *      what is on the LUN                  the number that was reported last, at each look and at the end
 */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lun/backend.h"
#include "lun/iscsi/iscsi_queue.h"
#include "tests/lun/hosts.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { WRITERS = 8, BLOCK = 4096, AREA = 8 << 20, CAW_AT = 1 << 20, PATHS = 2 };

static const char *source, *command;
static unsigned seconds, groups;
static struct host host;
static _Atomic bool stopping;
static _Atomic unsigned lost_count, back_count[PATHS], failures, written[WRITERS];
static _Atomic unsigned writes, unknown_writes, reads, caws, unknown_caws, flushes;

/* The lock layer would register and look at its slot; here every path that is back may be used. */
static void
on_event(void *arg, enum lun_event event, unsigned path)
{
    (void)arg;
    if (event == LUN_EVENT_PATH_LOST)
        lost_count++;
    if (event == LUN_EVENT_PATH_BACK) {
        back_count[path]++;
        (void)!lun_path_allow(host.data, path, true);
    }
}

static void
run(const char *what, unsigned path)
{
    char line[600];
    snprintf(line, sizeof line, "%s %s %u", command, what, path);
    assert_int_equal(system(line), 0);
}

static void
failed(const char *what, int error, uint64_t number)
{
    fprintf(stderr, "# %s: %s (number %llu)\n", what, error ? bot_strerror(error) : "wrong content", (unsigned long long)number);
    failures++;
    stopping = true;
}

/* After an unknown outcome: until both paths have been there again nothing is known to have ended. */
static void
wait_both_back(unsigned was[PATHS])
{
    uint64_t until = clock_now_ms() + 30000;
    while ((back_count[0] == was[0] && back_count[1] == was[1]) && clock_now_ms() < until)
        clock_sleep_ms(10);
}

static void *
write_on(void *arg)
{
    unsigned me = (unsigned)(uintptr_t)arg;
    uint64_t at = AREA + me * BLOCK, number = 0;
    uint8_t *out = aligned_alloc(4096, BLOCK), *in = aligned_alloc(4096, BLOCK);
    while (!stopping) {
        number++;
        memset(out, (int)(number * 13 + me), BLOCK);
        memcpy(out, &number, sizeof number);
        int error;
        for (;;) {
            unsigned was[PATHS] = { back_count[0], back_count[1] };
            error = lun_write(host.data, at, out, BLOCK, number % 16 == 0);
            if (error != BOT_EUNKNOWN)
                break;
            unknown_writes++;
            wait_both_back(was);
            for (uint64_t until = clock_now_ms() + 30000; lun_has_doubts(host.data) && clock_now_ms() < until;)
                clock_sleep_ms(10);         /* the path that came back need not be the one that had the write */
        }
        writes++;
        written[me]++;
        if (error < 0)
            failed("write", error, number);
        if (number % 4 == 0 || stopping) {
            error = lun_read(host.data, at, in, BLOCK);
            reads++;
            if (error < 0 || memcmp(in, out, BLOCK) != 0)
                failed("read", error, number);
        }
    }
    free(out);
    free(in);
    return NULL;
}

static void *
flush_on(void *arg)
{
    (void)arg;
    while (!stopping) {
        int error = lun_flush(host.data);
        flushes++;
        if (error < 0)
            failed("flush", error, 0);
        clock_sleep_ms(50);
    }
    return NULL;
}

static void *
count_on(void *arg)
{
    (void)arg;
    uint32_t block = host.lun->info.block_bytes;
    uint64_t number = 1, in_doubt = 0;      /* the number that a compare-and-write with an unknown outcome may still write */
    while (!stopping) {
        uint8_t old[BLOCK] = { 0 }, new[BLOCK] = { 0 };
        uint64_t next = number + 1;
        memcpy(old, &number, sizeof number);
        memcpy(new, &next, sizeof next);
        unsigned was[PATHS] = { back_count[0], back_count[1] };
        int error = lun_caw(host.data, CAW_AT, old, new);
        if (error == -EOPNOTSUPP)
            break;                          /* tgt */
        caws++;
        if (error == BOT_EUNKNOWN || error == BOT_EATTENTION) {
            unknown_caws += error == BOT_EUNKNOWN;
            if (error == BOT_EUNKNOWN) {
                in_doubt = next;
                wait_both_back(was);
            }
            error = lun_read(host.data, CAW_AT, old, block);
            memcpy(&next, old, sizeof next);
            if (error < 0 || next < number || next > number + 1)
                failed("compare-and-write", error, number);
        } else if (error == BOT_EMISCOMPARE && in_doubt == next) {
            error = lun_read(host.data, CAW_AT, old, block);
            if (error < 0 || memcmp(old, new, block) != 0)
                failed("compare-and-write that landed late", error < 0 ? error : 0, number);
        } else if (error < 0) {
            failed("compare-and-write", error, number);
        }
        number = next;
    }
    return NULL;
}

/* One path goes and comes back; the other one works all the time. */
static void
disturb(unsigned *seed)
{
    unsigned path = (unsigned)rand_r(seed) % PATHS, was = back_count[path];
    bool freeze = rand_r(seed) % 3 == 0;
    run(freeze ? "freeze" : "cut", path);
    clock_sleep_ms(200 + (unsigned)rand_r(seed) % 2500);
    run(freeze ? "thaw" : "mend", path);
    /* a freeze may have been too short for the session to be given up */
    for (uint64_t until = clock_now_ms() + (freeze ? 3000 : 30000); back_count[path] == was && clock_now_ms() < until;)
        clock_sleep_ms(10);
    if (!freeze && back_count[path] == was)
        failed("a path that was mended did not come back", -ETIMEDOUT, path);
    clock_sleep_ms(300);
}

/* What was found out of the portals, of the sessions that are there now. */
static enum standin_pair_state
groups_found(void)
{
    const struct iscsi_queue *q = (const struct iscsi_queue *)host.data;
    const struct standin_pair *pair = &q->standin.step.pairs[0][1];
    bool fresh = true;
    for (unsigned path = 0; path < PATHS; path++)
        fresh = fresh && __atomic_load_n(&pair->lives[path], __ATOMIC_ACQUIRE) ==
                __atomic_load_n(&q->paths[path].session.lives, __ATOMIC_ACQUIRE);
    return fresh ? __atomic_load_n(&pair->state, __ATOMIC_ACQUIRE) : STANDIN_UNKNOWN;
}

static void
wait_groups_found(void)
{
    for (uint64_t until = clock_now_ms() + 60000; groups_found() == STANDIN_UNKNOWN && clock_now_ms() < until;)
        clock_sleep_ms(10);
    assert_int_equal(groups_found(), groups == 1 ? STANDIN_ONE_GROUP : STANDIN_TWO_GROUPS);
}

/* A path stays dead for longer than an I/O may take: nobody hears of it, and what comes out of it when it thaws lands nowhere. */
static void
stay_dead(unsigned path)
{
    unsigned lost = lost_count, was = back_count[path], unknown = unknown_writes, at[WRITERS];
    wait_groups_found();
    run("freeze", path);
    for (uint64_t until = clock_now_ms() + 20000; lost_count == lost && clock_now_ms() < until;)
        clock_sleep_ms(10);
    assert_true(lost_count > lost);
    clock_sleep_ms(LUN_TIMEOUT_MS_DEFAULT + 1000);
    for (unsigned i = 0; i < WRITERS; i++)
        at[i] = written[i];
    for (unsigned i = 0; i < WRITERS; i++)
        for (uint64_t until = clock_now_ms() + 30000; written[i] < at[i] + 8 && !stopping;) {
            if (clock_now_ms() > until)
                failed("a writer stands still while one path works", -ETIMEDOUT, i);
            clock_sleep_ms(10);
        }
    if (unknown_writes != unknown)
        failed("a write was not known to have ended", BOT_EUNKNOWN, unknown_writes - unknown);
    run("thaw", path);
    for (uint64_t until = clock_now_ms() + 30000; back_count[path] == was && clock_now_ms() < until;)
        clock_sleep_ms(10);
    if (back_count[path] == was)
        failed("a path that thawed did not come back", -ETIMEDOUT, path);
}

static void
paths_by_turns(void **state)
{
    (void)state;
    char why[256] = "";
    uint8_t zero[BLOCK] = { 0 };
    uint64_t one = 1;
    if (lun_open(source, &(struct lun_options){ .host_id = "paths", .threads = 2 }, &host.lun, why, sizeof why) < 0)
        fail_msg("%s", why);
    struct lun_queue_options queue = { .role = "data", .event = on_event };
    assert_int_equal(lun_queue_open(host.lun, &queue, &host.data), 0);
    assert_int_equal(host.lun->info.path_count, PATHS);
    memcpy(zero, &one, sizeof one);
    assert_int_equal(lun_write(host.data, CAW_AT, zero, BLOCK, false), 0);
    pthread_t threads[WRITERS + 2];
    for (unsigned i = 0; i < WRITERS; i++)
        pthread_create(&threads[i], NULL, write_on, (void *)(uintptr_t)i);
    pthread_create(&threads[WRITERS], NULL, flush_on, NULL);
    pthread_create(&threads[WRITERS + 1], NULL, count_on, NULL);
    wait_groups_found();
    for (unsigned path = 0; path < PATHS && groups == 1 && !stopping; path++)
        stay_dead(path);
    unsigned seed = 5, rounds = 0;
    for (uint64_t until = clock_now_ms() + seconds * 1000ull; clock_now_ms() < until && !stopping; rounds++)
        disturb(&seed);
    stopping = true;
    for (unsigned i = 0; i < WRITERS + 2; i++)
        pthread_join(threads[i], NULL);
    fprintf(stderr, "# %u disturbances, %u times a path was lost: %u writes (%u unknown, written again), %u reads, %u flushes, %u "
            "compare-and-writes (%u unknown)\n", rounds, lost_count, writes, unknown_writes, reads, flushes, caws, unknown_caws);
    assert_int_equal(failures, 0);
    assert_true(lost_count > 0);
    lun_queue_close(host.data);
    lun_close(host.lun);
}

/* --- reservations ------------------------------------------------------------------------------------------------------------- */

static struct {
    struct lun_queue *queue;
    _Atomic unsigned lost, back;
} holder[2];                            /* data, beat */

static void
on_holder_event(void *arg, enum lun_event event, unsigned path)
{
    unsigned i = (unsigned)(uintptr_t)arg;
    (void)path;
    holder[i].lost += event == LUN_EVENT_PATH_LOST;
    holder[i].back += event == LUN_EVENT_PATH_BACK;
}

static void
wait_holder(const _Atomic unsigned *count, unsigned least)
{
    for (uint64_t until = clock_now_ms() + 60000; *count < least && clock_now_ms() < until;)
        clock_sleep_ms(10);
    assert_true(*count >= least);
}

static int
reserve_with(struct lun_queue *queue, enum lun_op op, struct lun_pr pr)
{
    struct lun_io io = { .op = op, .pr = &pr };
    int r = BOT_EATTENTION;
    for (unsigned i = 0; i < 5 && r == BOT_EATTENTION; i++)
        r = lun_run(queue, &io);
    return r;
}

/* Whoever holds a reservation, by whichever session, writes over every path that it has registered. */
static void
the_holder_writes_over_each_path(void **state)
{
    (void)state;
    enum { KEY = 0x7a };
    static const char *const roles[] = { "data", "beat" };
    char why[256] = "";
    uint8_t block[BLOCK] __attribute__((aligned(BLOCK))) = { 1 };
    assert_int_equal(lun_open(source, &(struct lun_options){ .host_id = "paths", .threads = 2 }, &host.lun, why, sizeof why), 0);
    for (unsigned i = 0; i < 2; i++) {
        struct lun_queue_options options = { .role = roles[i], .event = on_holder_event, .arg = (void *)(uintptr_t)i };
        assert_int_equal(lun_queue_open(host.lun, &options, &holder[i].queue), 0);
    }
    for (unsigned path = 0; path < PATHS; path++) {
        for (unsigned i = 0; i < 2; i++)
            assert_int_equal(reserve_with(holder[i].queue, LUN_PR_REGISTER, (struct lun_pr){ .new_key = KEY }), 0);
        assert_int_equal(reserve_with(holder[1].queue, LUN_PR_RESERVE, (struct lun_pr){ .key = KEY, .type = 7 }), 0);
        run("cut", path);
        for (unsigned i = 0; i < 2; i++) {
            wait_holder(&holder[i].lost, path + 1);
            assert_int_equal(lun_write(holder[i].queue, AREA, block, sizeof block, false), 0);
        }
        run("mend", path);
        for (unsigned i = 0; i < 2; i++) {
            wait_holder(&holder[i].back, path + 1);
            struct lun_pr pr = { .new_key = KEY, .only_path = (uint8_t)(path + 1) };
            assert_int_equal(reserve_with(holder[i].queue, LUN_PR_REGISTER, pr), 0);
            assert_int_equal(lun_path_allow(holder[i].queue, path, true), 0);
        }
    }
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(reserve_with(holder[i].queue, LUN_PR_REGISTER, (struct lun_pr){ .new_key = 0 }), 0);
        lun_queue_close(holder[i].queue);
    }
    lun_close(host.lun);
}

int
main(int argc, char **argv)
{
    if (argc != 5) {
        fprintf(stderr, "usage: paths SOURCE COMMAND SECONDS GROUPS\n");
        return 2;
    }
    source = argv[1];
    command = argv[2];
    seconds = (unsigned)atoi(argv[3]);
    groups = (unsigned)atoi(argv[4]);
    const struct CMUnitTest tests[] = { cmocka_unit_test(paths_by_turns), cmocka_unit_test(the_holder_writes_over_each_path) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

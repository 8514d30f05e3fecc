/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The iSCSI backend when things break: faults SOURCE FREEZE THAW CUT MEND
 * SOURCE has two paths; the other arguments are shell commands that stop the array, let it go on, cut the first path, mend it.
 */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lun/probe/caw_check.h"
#include "tests/lun/hosts.h"

#include <errno.h>
#include <iscsi/iscsi.h>
#include <iscsi/scsi-lowlevel.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FAULTS_TOO_SLOW 75              /* exit status */

static const char *source, *freeze, *thaw, *cut, *mend;

static void
shell(const char *command)
{
    assert_int_equal(system(command), 0);
}

static bool
wait_until(bool (*condition)(void *), void *arg, uint64_t ms)
{
    uint64_t until = clock_now_ms() + ms;
    while (!condition(arg) && clock_now_ms() < until)
        clock_sleep_ms(5);
    return condition(arg);
}

/* --- compare-and-writes among preempts and resets ------------------------------------------------------------------------------ */

struct counter {
    struct host host;
    uint64_t key;
    uint64_t wins, unknown;         /* unknown: it may have won and somebody else after it */
    int error;
    _Atomic bool *stop;
    _Atomic bool freeze, frozen;    /* stands still between two of them, as a host whose heartbeat stood still for long */
};

static int
register_key(struct lun_queue *queue, uint64_t key)
{
    struct lun_pr pr = { .new_key = key };
    return pr_run(queue, LUN_PR_REGISTER, &pr);
}

/* Counts up; who was fenced registers again, as a host that joins anew. */
static void *
count(void *arg)
{
    struct counter *c = arg;
    uint8_t old[4096] = { 0 }, new[4096];
    uint32_t block = c->host.lun->info.block_bytes;
    while (!*c->stop && c->error == 0) {
        c->frozen = c->freeze;
        if (c->frozen) {
            clock_sleep_ms(1);
            continue;
        }
        uint64_t number;
        memcpy(new, old, sizeof new);
        memcpy(&number, old, sizeof number);
        number++;
        memcpy(new, &number, sizeof number);
        memcpy(new + 8, &c->key, sizeof c->key);
        int error = lun_caw(c->host.data, 0, old, new);
        if (error == 0) {
            memcpy(old, new, sizeof old);
            c->wins++;
            continue;
        }
        if (error == BOT_ERESERVED)
            error = register_key(c->host.data, c->key);
        /* Timed out: never sent, as its sessions were ended again before the new ones' quiet time was over. */
        if (error < 0 && error != BOT_EMISCOMPARE && error != BOT_EATTENTION && error != BOT_EUNKNOWN && error != -ETIMEDOUT)
            c->error = error;
        if (error == BOT_EUNKNOWN) {        /* did it win?  The block says whose number it holds */
            if (lun_read(c->host.data, 0, old, block) < 0)
                c->error = -EIO;
            bool won = memcmp(old, new, 16) == 0;
            c->wins += won;
            c->unknown += !won;
            continue;
        }
        if (c->error == 0 && lun_read(c->host.data, 0, old, block) < 0)
            c->error = -EIO;
    }
    return NULL;
}

/* A fence that takes longer than LUN_CAW_QUIET_MS is outside of the promise of lun_expel(): LIO may stop to answer then.  So nothing that
 * follows means anything; the script begins again with a new array. */
static void
fence_took(uint64_t start_ms)
{
    uint64_t took_ms = clock_now_ms() - start_ms;
    if (took_ms <= LUN_CAW_QUIET_MS)
        return;
    fprintf(stderr, "# a fence took %lu ms: this machine is too slow just now\n", (unsigned long)took_ms);
    fflush(NULL);
    _exit(FAULTS_TOO_SLOW);
}

static void
caw_survives_fencing(void **state)
{
    (void)state;
    static struct counter counters[3];
    static _Atomic bool stop;           /* static: the threads and events still use them when an assertion ends this function */
    static struct host judge;
    stop = false;
    host_open(&judge, source, "judge");
    uint8_t block[4096] = { 0 };
    assert_int_equal(lun_write(judge.data, 0, block, 4096, false), 0);
    assert_int_equal(register_key(judge.data, 0x1), 0);
    struct lun_pr take = { .key = 1, .type = LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS };
    assert_int_equal(pr_run(judge.data, LUN_PR_RESERVE, &take), 0);
    pthread_t threads[3];
    for (unsigned i = 0; i < 3; i++) {
        char name[8];
        snprintf(name, sizeof name, "count%u", i);
        counters[i] = (struct counter){ .key = 0x10 + i, .stop = &stop };
        host_open(&counters[i].host, source, name);
        counters[i].host.allow_back = true;
        assert_int_equal(register_key(counters[i].host.data, counters[i].key), 0);
        pthread_create(&threads[i], NULL, count, &counters[i]);
    }
    for (unsigned i = 0; i < 12; i++) {
        clock_sleep_ms(700);
        char name[8];
        snprintf(name, sizeof name, "count%u", i % 3);
        struct lun_pr preempt = { .key = 1, .victim = 0x10 + i % 3, .type = LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS };
        struct counter *victim = &counters[i % 3];
        victim->freeze = true;          /* nobody is fenced who has renewed or locked anything just now (lock/slot_io.c) */
        while (!victim->frozen && victim->error == 0)
            clock_sleep_ms(1);
        uint64_t start;
        do {                            /* as the lock layer does it (lock/fence.c) */
            start = clock_now_ms();
            int expel_error = lun_expel(judge.lun, name, &judge.lun->portals);
            fence_took(start);
            if (expel_error < 0)
                fail_msg("fence %u: the sessions of %s cannot be ended: %s", i, name, bot_strerror(expel_error));
        } while (clock_now_ms() - start > LUN_CAW_QUIET_MS / 3);
        int error = pr_run(judge.data, LUN_PR_PREEMPT, &preempt);
        assert_true(error == 0 || error == BOT_ERESERVED);      /* it was not there just now */
        victim->freeze = false;         /* it thaws, and believes in its key */
        assert_int_equal(lun_expel(judge.lun, name, &judge.lun->portals), 0);
        fence_took(start);
    }
    stop = true;
    uint64_t wins = 0, unknown = 0, number;
    for (unsigned i = 0; i < 3; i++) {
        pthread_join(threads[i], NULL);
        if (counters[i].error)
            fail_msg("host %u: %s", i, bot_errname(counters[i].error));
        wins += counters[i].wins;
        unknown += counters[i].unknown;
    }
    assert_int_equal(lun_read(judge.data, 0, block, 4096), 0);
    memcpy(&number, block, sizeof number);
    assert_true(wins > 0);
    fprintf(stderr, "# %lu compare-and-writes won, %lu unknown\n", (unsigned long)wins, (unsigned long)unknown);
    assert_in_range(number, wins, wins + unknown);
    struct lun_pr clear = { .key = 1 };
    assert_int_equal(pr_run(judge.data, LUN_PR_CLEAR, &clear), 0);
    for (unsigned i = 0; i < 3; i++)
        host_close(&counters[i].host);
    host_close(&judge);
}

/* --- a reset by somebody else while writes are in flight --------------------------------------------------------------------------- */

static void
reset_in_flight(void **state)
{
    (void)state;
    struct host a, b;
    host_open(&a, source, "a");
    host_open(&b, source, "b");
    static uint8_t data[32][65536];
    for (int round = 0; round < 3; round++) {
        struct batch batch;
        batch_begin(&batch, 32);
        for (unsigned i = 0; i < 32; i++) {
            memset(data[i], (int)(round * 32 + i + 1), sizeof data[i]);
            batch_add(&batch, a.data, LUN_WRITE, (1 << 20) + i * 65536, data[i], sizeof data[i]);
        }
        struct lun_io reset = { .op = LUN_RESET };
        assert_int_equal(lun_run(b.data, &reset), 0);
        batch_wait(&batch);
        for (unsigned i = 0; i < 32; i++)
            assert_int_equal(batch.results[i], 65536);
        batch_end(&batch);
        static uint8_t back[32 * 65536];
        assert_int_equal(lun_read(b.data, 1 << 20, back, sizeof back), 0);
        assert_memory_equal(back, data, sizeof back);
    }
    assert_true(check_all(&a) == 0 && host_saw(&a, LUN_EVENT_RESET));
    host_close(&a);
    host_close(&b);
}

/* --- an array that stands still -------------------------------------------------------------------------------------------------------- */

static void
frozen_array(void **state)
{
    (void)state;
    struct host a;
    host_open_options(&a, source, &(struct lun_options){ .host_id = "a", .timeout_ms = 800 });
    uint8_t *out = malloc(65536), *in = malloc(65536);
    memset(out, 0, 65536);
    assert_int_equal(lun_write(a.data, 2 << 20, out, 65536, false), 0);
    memset(out, 7, 65536);
    shell(freeze);
    uint64_t start = clock_now_ms();
    assert_int_equal(lun_write(a.data, 2 << 20, out, 65536, false), BOT_EUNKNOWN);
    int error = lun_read(a.data, 2 << 20, in, 65536);
    assert_true(error == BOT_EUNKNOWN || error == -ETIMEDOUT);
    uint8_t zero[512] = { 0 };
    error = lun_caw(a.beat, 0, zero, zero);
    assert_true(error == BOT_EUNKNOWN || error == -ETIMEDOUT);
    assert_true(clock_now_ms() - start < 3 * 800 + 1500);
    memset(out, 0x99, 65536);   /* the buffers are ours again: nothing of this may reach the LUN */
    free(out);
    free(in);
    shell(thaw);
    uint8_t block[512];
    for (int tries = 0; tries < 20 && (error = lun_read(a.data, 2 << 20, block, 512)) < 0; tries++)
        clock_sleep_ms(100);
    assert_int_equal(error, 0);
    assert_true(block[0] == 7 || block[0] == 0);
    host_close(&a);
}

/* --- a path that breaks and comes back ----------------------------------------------------------------------------------------------------- */

static bool
lost(void *arg)
{
    return host_saw(arg, LUN_EVENT_PATH_LOST);
}

static bool
back(void *arg)
{
    return host_saw(arg, LUN_EVENT_PATH_BACK);
}

static void
cut_path(void **state)
{
    (void)state;
    struct host a;
    host_open(&a, source, "a");
    static uint8_t data[4096];
    struct batch batch;
    batch_begin(&batch, 400);
    for (unsigned i = 0; i < 400; i++) {
        batch_add(&batch, a.data, i % 4 ? LUN_READ : LUN_WRITE, (4 << 20) + i * 4096, data, 4096);
        if (i == 200)
            shell(cut);
        clock_sleep_ms(1);
    }
    batch_wait(&batch);
    unsigned unknown = 0;
    for (unsigned i = 0; i < 400; i++) {
        if (i % 4)
            assert_int_equal(batch.results[i], 4096);       /* reads cost nothing */
        else if (batch.results[i] == BOT_EUNKNOWN)
            unknown++;                                      /* writes that were in flight on the path */
        else
            assert_int_equal(batch.results[i], 4096);
    }
    batch_end(&batch);
    assert_true(unknown <= 64);
    assert_true(wait_until(lost, &a, 5000));
    assert_int_equal(lun_write(a.data, 0, data, 4096, false), 0);
    shell(mend);
    assert_true(wait_until(back, &a, 8000));
    assert_int_equal(lun_path_allow(a.data, 0, true), 0);
    assert_int_equal(lun_write(a.data, 0, data, 4096, false), 0);
    assert_false(host_saw(&a, LUN_EVENT_GONE));
    host_close(&a);
}

/* --- fencing without a reset --------------------------------------------------------------------------------------------------------- */

enum { FLIGHTS = 32, FLIGHT_BYTES = 16384, AREA = 6 << 20 };

struct stream {
    struct host host;
    uint8_t data[FLIGHTS][FLIGHT_BYTES];
    struct iovec iov[FLIGHTS];
    struct lun_io ios[FLIGHTS];
    _Atomic unsigned in_flight, done;
    _Atomic bool stopping;
};

static void
stream_send(struct stream *s, unsigned i)
{
    memset(s->data[i], s->data[i][0] + 1, FLIGHT_BYTES);
    lun_submit(s->host.data, &s->ios[i]);
}

static void
stream_done(struct lun_io *io, int result)
{
    struct stream *s = io->arg;
    s->done++;
    if (s->stopping || result < 0)
        s->in_flight--;
    else
        stream_send(s, (unsigned)(io - s->ios));
}

/* Preempts a host that has many writes in flight, ends its sessions, and looks whether anything lands afterwards. */
static unsigned
fence_writer(struct host *judge, bool expel)
{
    static struct stream s;
    static uint8_t before[FLIGHTS * FLIGHT_BYTES], after[FLIGHTS * FLIGHT_BYTES];
    host_open(&s.host, source, "victim");
    assert_int_equal(register_key(s.host.data, 0xb), 0);
    s.in_flight = FLIGHTS;
    s.done = 0;
    s.stopping = false;
    for (unsigned i = 0; i < FLIGHTS; i++) {
        s.iov[i] = (struct iovec){ s.data[i], FLIGHT_BYTES };
        s.ios[i] = (struct lun_io){ .op = LUN_WRITE, .once = true, .offset = AREA + i * FLIGHT_BYTES, .iov = &s.iov[i],
                                    .iovcnt = 1, .done = stream_done, .arg = &s };
        stream_send(&s, i);
    }
    while (s.done < FLIGHTS)
        clock_sleep_ms(1);
    struct lun_pr preempt = { .key = 1, .victim = 0xb, .type = LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS };
    assert_int_equal(pr_run(judge->data, LUN_PR_PREEMPT, &preempt), 0);
    if (expel)
        assert_int_equal(lun_expel(judge->lun, "victim", &judge->lun->portals), 0);
    assert_int_equal(lun_read(judge->data, AREA, before, sizeof before), 0);
    clock_sleep_ms(1500);
    assert_int_equal(lun_read(judge->data, AREA, after, sizeof after), 0);
    s.stopping = true;
    while (s.in_flight > 0)
        clock_sleep_ms(5);
    host_close(&s.host);
    unsigned late = 0;
    for (size_t at = 0; at < sizeof before; at += 4096)
        late += memcmp(before + at, after + at, 4096) != 0;
    return late;
}

static void
expelled(void **state)
{
    (void)state;
    struct host judge;
    host_open_options(&judge, source, &(struct lun_options){ .host_id = "judge", .timeout_ms = 20000 });
    assert_int_equal(register_key(judge.data, 1), 0);
    struct lun_pr take = { .key = 1, .type = LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS };
    assert_int_equal(pr_run(judge.data, LUN_PR_RESERVE, &take), 0);
    unsigned without = fence_writer(&judge, false), with = 0;
    for (int round = 0; round < 5; round++)
        with += fence_writer(&judge, true);
    fprintf(stderr, "# late blocks: %u after a preempt alone, %u in 5 rounds with the victim's sessions ended\n", without, with);
    assert_int_equal(with, 0);
    struct lun_pr clear = { .key = 1 };
    assert_int_equal(pr_run(judge.data, LUN_PR_CLEAR, &clear), 0);
    host_close(&judge);
}

/* --- an array that has lost the atomicity of its compare-and-writes ------------------------------------------------------------------ */

/* What lun/ never does: compare-and-writes of a host that has no registration, over a session of its own. */
static void
refused_caws(unsigned count)
{
    struct iscsi_context *context = iscsi_create_context("iqn.2026-11.org.botella.test:stranger");
    assert_non_null(context);
    struct iscsi_url *url = NULL;
    char text[512], portal[128], rest[256];
    assert_int_equal(sscanf(source, "iscsi://%127[^,/]%*[^/]/%255s", portal, rest), 2);
    snprintf(text, sizeof text, "iscsi://%s/%s", portal, rest);
    url = iscsi_parse_full_url(context, text);
    assert_non_null(url);
    iscsi_set_targetname(context, url->target);
    iscsi_set_session_type(context, ISCSI_SESSION_NORMAL);
    assert_int_equal(iscsi_full_connect_sync(context, url->portal, url->lun), 0);
    for (unsigned i = 0; i < count; i++) {
        uint8_t data[1024];
        memset(data, 0x5a, sizeof data);        /* all zeros would kill the target */
        struct scsi_task *task = iscsi_compareandwrite_sync(context, url->lun, 0, data, sizeof data, 512, 0, 0, 0, 0, 0);
        assert_non_null(task);
        assert_int_equal(task->status, SCSI_STATUS_RESERVATION_CONFLICT);
        scsi_free_scsi_task(task);
    }
    iscsi_destroy_url(url);
    iscsi_logout_sync(context);
    iscsi_destroy_context(context);
}

/* The last test: the target is of no use afterwards. */
static void
loss_is_noticed(void **state)
{
    (void)state;
    static struct host a;
    host_open(&a, source, "a");
    assert_int_equal(register_key(a.data, 1), 0);
    struct lun_pr take = { .key = 1, .type = LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS };
    assert_int_equal(pr_run(a.data, LUN_PR_RESERVE, &take), 0);
    assert_int_equal(lun_caw_check(a.data, 1 << 20, 24), 1);
    refused_caws(3);
    assert_int_equal(lun_caw_check(a.data, 1 << 20, 24), 0);
    struct lun_pr clear = { .key = 1 };
    assert_int_equal(pr_run(a.data, LUN_PR_CLEAR, &clear), 0);
    host_close(&a);
}

int
main(int argc, char **argv)
{
    if (argc != 6) {
        fprintf(stderr, "usage: faults SOURCE FREEZE THAW CUT MEND\n");
        return 2;
    }
    source = argv[1];
    freeze = argv[2];
    thaw = argv[3];
    cut = argv[4];
    mend = argv[5];
    if (getenv("BOTELLA_FAULTS_ONLY"))      /* one of them, for looking closer */
        cmocka_set_test_filter(getenv("BOTELLA_FAULTS_ONLY"));
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(expelled), cmocka_unit_test(caw_survives_fencing), cmocka_unit_test(reset_in_flight),
        cmocka_unit_test(frozen_array), cmocka_unit_test(cut_path),
        cmocka_unit_test(loss_is_noticed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

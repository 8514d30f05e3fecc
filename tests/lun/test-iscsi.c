/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The iSCSI backend against a target that does what a test says. */
#include "tests/test.h"

#include "base/scope.h"
#include "lun/cdb.h"
#include "tests/lun/fake_target.h"

#include <dlfcn.h>
#include <errno.h>
#include <malloc.h>
#include <netdb.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <string.h>

#define HOST        "77c1e2a4-0a3b-4c5d-8e6f-102132435465"
#define WRITES      8
#define WRITE_BYTES (1u << 20)

/* Waits for what must come; it takes moments. */
static void
wait_for(sem_t *what)
{
    struct timespec until;
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += 60;
    assert_int_equal(sem_timedwait(what, &until), 0);
}

/* --- a host ---------------------------------------------------------------------------------------------------------------------- */

struct user {
    struct lun *lun;
    struct lun_queue *queue;
    _Atomic unsigned lost, back;    /* paths, as told */
    _Atomic unsigned writes_lost;
    sem_t is_lost, is_back;
};

static void
on_event(void *arg, enum lun_event event, unsigned path)
{
    struct user *user = arg;
    user->lost += event == LUN_EVENT_PATH_LOST;
    user->back += event == LUN_EVENT_PATH_BACK;
    user->writes_lost += event == LUN_EVENT_WRITES_LOST;
    if (event == LUN_EVENT_PATH_LOST)
        sem_post(&user->is_lost);
    if (event != LUN_EVENT_PATH_BACK)
        return;
    (void)!lun_path_allow(user->queue, path, true);
    sem_post(&user->is_back);
}

static void
user_open_as(struct user *user, const char *id, const struct fake_target *target, const char *host, const char *order)
{
    char source[300], why[300] = "";
    memset(user, 0, sizeof *user);
    sem_init(&user->is_lost, 0, 0);
    sem_init(&user->is_back, 0, 0);
    fake_target_source(target, host, order, source, sizeof source);
    if (lun_open(source, &(struct lun_options){ .host_id = id, .threads = 2 }, &user->lun, why, sizeof why) < 0)
        fail_msg("%s", why);
    assert_int_equal(lun_queue_open(user->lun, &(struct lun_queue_options){ .role = "data", .event = on_event, .arg = user },
                                    &user->queue), 0);
}

static void
user_open(struct user *user, const struct fake_target *target, const char *host, const char *order)
{
    user_open_as(user, HOST, target, host, order);
}

static void
user_close(struct user *user)
{
    lun_queue_close(user->queue);
    lun_close(user->lun);
    sem_destroy(&user->is_lost);
    sem_destroy(&user->is_back);
}

/* --- writes that end before their data has gone out --------------------------------------------------------------------------------- */

/*
 * Many writes and a command behind them, all sent before the first answer comes.  Then the target asks for all data, and reads none of it until
 * the queue's thread has gone around a few times.
 */
struct crowd {
    struct user user;
    struct fake_target *target;
    unsigned answer;                /* to each write; FAKE_GOOD: none, as the unit is reset */
    bool own;                       /* by this host */
    _Atomic bool armed, deaf;
    unsigned rounds;
    struct lun_io go, writes[WRITES], check, reset, round;
    struct iovec iov[WRITES];
    uint8_t *data;
    _Atomic int results[WRITES];
    sem_t done;
};

static unsigned
crowd_judge(void *arg, struct fake_target *target, unsigned portal, uint8_t opcode)
{
    struct crowd *c = arg;
    (void)portal;
    bool write = opcode == 0x8a;
    if (!c->armed || (write && !c->answer))
        return FAKE_GOOD;
    if (write)
        return c->answer;
    c->armed = false;               /* the check behind them */
    fake_target_be_deaf(target, true);
    c->deaf = true;
    if (c->answer || c->own)
        return FAKE_GOOD;
    fake_target_reset(target);
    return FAKE_SENSE(6, 0x2903);
}

static void
on_write(struct lun_io *io, int result)
{
    struct crowd *c = io->arg;
    c->results[io - c->writes] = result;
    sem_post(&c->done);
}

static void
on_check(struct lun_io *io, int result)
{
    (void)io, (void)result;
}

static void
on_reset(struct lun_io *io, int result)
{
    struct crowd *c = io->arg;
    (void)result;
    sem_post(&c->done);
}

/* In each round what has come is read, and as much is sent as the target's socket takes. */
static void
on_round(struct lun_io *io, int result)
{
    struct crowd *c = io->arg;
    (void)result;
    c->rounds += c->deaf;
    if (c->rounds == 2 && c->own)
        lun_submit(c->user.queue, &c->reset);
    if (c->rounds == 4)
        fake_target_be_deaf(c->target, false);
    else
        lun_submit(c->user.queue, &c->round);
}

static void
on_go(struct lun_io *io, int result)
{
    struct crowd *c = io->arg;
    (void)result;
    c->armed = true;
    for (unsigned i = 0; i < WRITES; i++)
        lun_submit(c->user.queue, &c->writes[i]);
    lun_submit(c->user.queue, &c->check);
    lun_submit(c->user.queue, &c->round);
}

static void
run_crowd(unsigned answer, bool own)
{
    struct crowd *c = calloc(1, sizeof *c);
    assert_non_null(c);
    c->answer = answer;
    c->own = own;
    c->target = fake_target_begin(crowd_judge, c);
    user_open(&c->user, c->target, "127.0.0.1", "0");
    assert_int_equal(posix_memalign((void **)&c->data, 4096, WRITE_BYTES), 0);
    memset(c->data, FAKE_FILL, WRITE_BYTES);
    sem_init(&c->done, 0, 0);
    for (unsigned i = 0; i < WRITES; i++) {
        c->iov[i] = (struct iovec){ c->data, WRITE_BYTES };
        c->writes[i] = (struct lun_io){ .op = LUN_WRITE, .offset = i * (uint64_t)WRITE_BYTES, .iov = &c->iov[i], .iovcnt = 1,
                                        .timeout_ms = 60000, .done = on_write, .arg = c };
    }
    c->check = (struct lun_io){ .op = LUN_CHECK, .done = on_check, .arg = c };
    c->reset = (struct lun_io){ .op = LUN_RESET, .done = on_reset, .arg = c };
    c->round = (struct lun_io){ .op = LUN_NOTHING, .done = on_round, .arg = c };
    c->go = (struct lun_io){ .op = LUN_NOTHING, .done = on_go, .arg = c };
    lun_submit(c->user.queue, &c->go);
    for (unsigned i = 0; i < WRITES + (own ? 1u : 0u); i++)
        wait_for(&c->done);
    for (unsigned i = 0; i < WRITES; i++)
        assert_int_equal(c->results[i], WRITE_BYTES);
    assert_true(fake_target_is_filled(c->target));      /* also what went out for the ones that had ended */
    assert_int_equal(c->user.lost, 0);
    user_close(&c->user);
    fake_target_end(c->target);
    sem_destroy(&c->done);
    free(c->data);
    free(c);
}

/* Another host resets the unit: nobody answers to the writes, whose data still waits to be sent. */
static void
test_reset_ends_writes_whose_data_waits(void **unused)
{
    (void)unused;
    run_crowd(FAKE_GOOD, false);
}

/* The target has asked for data and does not wait for it ("becoming ready"). */
static void
test_answer_comes_before_the_data(void **unused)
{
    (void)unused;
    run_crowd(FAKE_EARLY | FAKE_SENSE(2, 0x0401), false);
}

/* Our own reset waits until all that was sent before it is out: it would come to the unit first, and libiscsi ends the session over that. */
static void
test_own_reset_overtakes_nothing(void **unused)
{
    (void)unused;
    run_crowd(FAKE_GOOD, true);
}

/* --- two controllers --------------------------------------------------------------------------------------------------------------- */

static unsigned
standby_judge(void *arg, struct fake_target *target, unsigned portal, uint8_t opcode)
{
    const _Atomic int *standby = arg;
    (void)target;
    return *standby == (int)portal && cdb_needs_active_path(&opcode) ? FAKE_SENSE(2, 0x040b) : FAKE_GOOD;
}

/* The array moves the unit from one controller to the other, and back; the sessions stay. */
static void
test_path_in_standby_is_passed_by(void **unused)
{
    (void)unused;
    static const int moves[] = { 0, 1, 0, -1 };
    _Atomic int standby = 0;
    uint8_t old[512] = { 0 }, new[512] = { 0 }, now[512];
    struct fake_target *target = fake_target_begin(standby_judge, &standby);
    struct user user;
    user_open(&user, target, "127.0.0.1", "01");
    for (unsigned i = 0; i < ARRAY_SIZE(moves); i++) {
        standby = moves[i];
        new[0]++;
        assert_int_equal(lun_caw(user.queue, 0, old, new), 0);
        assert_int_equal(lun_run(user.queue, &(struct lun_io){ .op = LUN_CHECK }), 0);
        assert_int_equal(lun_write(user.queue, 4096, new, sizeof new, false), 0);
        assert_int_equal(lun_read(user.queue, 4096, now, sizeof now), 0);
        assert_memory_equal(now, new, sizeof now);
        old[0]++;
    }
    assert_int_equal(user.lost, 0);
    user_close(&user);
    fake_target_end(target);
}

static unsigned
unavailable_judge(void *arg, struct fake_target *target, unsigned portal, uint8_t opcode)
{
    (void)arg, (void)target;
    return portal == 0 && (opcode == 0x5f || cdb_needs_active_path(&opcode)) ? FAKE_SENSE(2, 0x040c) : FAKE_GOOD;
}

/* A key that cannot be registered over one path now is registered over the other, and there when the path is back, which is told. */
static void
test_key_over_an_unavailable_path(void **unused)
{
    (void)unused;
    struct fake_target *target = fake_target_begin(unavailable_judge, NULL);
    struct user user;
    user_open(&user, target, "127.0.0.1", "01");
    struct lun_pr pr = { .new_key = 7 };
    struct lun_io io = { .op = LUN_PR_REGISTER, .pr = &pr };
    assert_int_equal(lun_run(user.queue, &io), 0);
    wait_for(&user.is_back);
    assert_int_equal(user.lost, 1);
    pr.only_path = 1;
    assert_int_equal(lun_run(user.queue, &io), -EBUSY);
    assert_int_equal(user.lost, 1);
    user_close(&user);
    fake_target_end(target);
}

/* --- a cache that cannot be written ------------------------------------------------------------------------------------------------ */

static unsigned
flush_judge(void *arg, struct fake_target *target, unsigned portal, uint8_t opcode)
{
    _Atomic unsigned *answer = arg;
    (void)target, (void)portal;
    return opcode == 0x91 ? atomic_exchange(answer, FAKE_GOOD) : FAKE_GOOD;
}

/* The array says once that it could not write what it had confirmed; the next flush it calls good. */
static void
test_flush_of_what_the_array_could_not_write(void **unused)
{
    (void)unused;
    static const struct { unsigned answer; int result, result_unheard; unsigned events; } cases[] = {
        { FAKE_DEFERRED | FAKE_SENSE(1, 0x0c01), 0, 0, 0 },         /* it could in the end */
        { FAKE_DEFERRED | FAKE_SENSE(3, 0x0c00), 0, -EIO, 1 },
        { FAKE_DEFERRED | FAKE_SENSE(4, 0x4400), 0, -EIO, 1 },
        { FAKE_SENSE(3, 0x0c00), -EIO, -EIO, 1 },
        { FAKE_SENSE(4, 0x4400), -EIO, -EIO, 1 },
    };
    _Atomic unsigned answer = FAKE_GOOD;
    struct fake_target *target = fake_target_begin(flush_judge, &answer);
    struct user user;
    user_open(&user, target, "127.0.0.1", "0");
    for (unsigned i = 0; i < ARRAY_SIZE(cases); i++) {
        struct lun_queue *deaf;
        assert_int_equal(lun_queue_open(user.lun, &(struct lun_queue_options){ .role = "tool" }, &deaf), 0);
        answer = cases[i].answer;
        assert_int_equal(lun_flush(deaf), cases[i].result_unheard);
        assert_int_equal(lun_flush(deaf), cases[i].result_unheard);
        lun_queue_close(deaf);
        user.writes_lost = 0;
        answer = cases[i].answer;
        assert_int_equal(lun_flush(user.queue), cases[i].result);
        assert_int_equal(user.writes_lost, cases[i].events);
    }
    user_close(&user);
    fake_target_end(target);
}

/* --- names of portals -------------------------------------------------------------------------------------------------------------- */

#define NAME "array.test"

static struct {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    bool silent;                    /* the name server is */
    unsigned waiting;
    const char *number;             /* what it says */
} names = { .mutex = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER };

/* The program's own, for all of it; libiscsi too. */
int
getaddrinfo(const char *node, const char *service, const struct addrinfo *hints, struct addrinfo **ret_found)
{
    int (*real)(const char *, const char *, const struct addrinfo *, struct addrinfo **);
    *(void **)&real = dlsym(RTLD_NEXT, "getaddrinfo");
    if (strcmp(node, NAME) != 0)
        return real(node, service, hints, ret_found);
    struct timespec until;
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += 10;
    SCOPED_LOCK(&names.mutex);
    names.waiting++;
    pthread_cond_broadcast(&names.changed);
    int timed_out = 0;
    while (names.silent && !timed_out)
        timed_out = pthread_cond_timedwait(&names.changed, &names.mutex, &until);
    names.waiting--;
    return timed_out ? EAI_AGAIN : real(names.number, service, hints, ret_found);
}

static void
set_names(bool silent, const char *number)
{
    SCOPED_LOCK(&names.mutex);
    names.silent = silent;
    names.number = number;
    pthread_cond_broadcast(&names.changed);
}

/* One path dies, and so does the name server: what goes over the other one waits for neither. */
static void
test_nobody_waits_for_a_name_server(void **unused)
{
    (void)unused;
    struct fake_target *target = fake_target_begin(NULL, NULL);
    struct user user;
    uint8_t block[512] = { 1 };
    set_names(false, "127.0.0.1");
    user_open(&user, target, NAME, "01");
    set_names(true, "127.0.0.1");
    fake_target_shut(target, 0, true);
    wait_for(&user.is_lost);
    pthread_mutex_lock(&names.mutex);
    while (names.waiting == 0)
        pthread_cond_wait(&names.changed, &names.mutex);
    pthread_mutex_unlock(&names.mutex);
    assert_int_equal(lun_write(user.queue, 0, block, sizeof block, false), 0);
    pthread_mutex_lock(&names.mutex);
    assert_true(names.waiting > 0);
    pthread_mutex_unlock(&names.mutex);
    fake_target_shut(target, 0, false);     /* back at the address that is known */
    wait_for(&user.is_back);
    set_names(false, "127.0.0.1");
    user_close(&user);
    fake_target_end(target);
}

/* The portal is at another address when its session is to begin again. */
static void
test_portal_moves(void **unused)
{
    (void)unused;
    struct fake_target *target = fake_target_begin(NULL, NULL);
    struct user user;
    set_names(false, "127.0.0.1");
    user_open(&user, target, NAME, "0");
    set_names(false, "127.0.0.2");
    fake_target_move(target, 0, "127.0.0.2");
    wait_for(&user.is_back);
    user_close(&user);
    fake_target_end(target);
}

/* --- fencing ------------------------------------------------------------------------------------------------------------------------ */

/* The names of a host's sessions go by how it names the portals.  Whoever ends them may name them in another order, or more of them. */
static void
test_sessions_end_whatever_the_order_of_portals(void **unused)
{
    (void)unused;
    static const struct { const char *victim, *fencer; int error; unsigned ends; } cases[] = {
        { "01", "01", 0, 2 }, { "01", "10", 0, 2 }, { "1", "01", 0, 1 }, { "0", "10", 0, 1 }, { "01", "1", -EACCES, 0 },
    };
    struct fake_target *target = fake_target_begin(NULL, NULL);
    for (unsigned i = 0; i < ARRAY_SIZE(cases); i++) {
        struct user victim, fencer;
        user_open(&victim, target, "127.0.0.1", cases[i].victim);
        user_open_as(&fencer, "a0b1c2d3-0a3b-4c5d-8e6f-102132435465", target, "127.0.0.1", cases[i].fencer);
        assert_int_equal(lun_expel(fencer.lun, HOST, &victim.lun->portals), cases[i].error);
        for (unsigned k = 0; k < cases[i].ends; k++)
            wait_for(&victim.is_lost);
        assert_int_equal(victim.lost, cases[i].ends);
        assert_int_equal(fencer.lost, 0);
        user_close(&fencer);
        user_close(&victim);
    }
    fake_target_end(target);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_reset_ends_writes_whose_data_waits),
        cmocka_unit_test(test_answer_comes_before_the_data),
        cmocka_unit_test(test_own_reset_overtakes_nothing),
        cmocka_unit_test(test_path_in_standby_is_passed_by),
        cmocka_unit_test(test_key_over_an_unavailable_path),
        cmocka_unit_test(test_flush_of_what_the_array_could_not_write),
        cmocka_unit_test(test_nobody_waits_for_a_name_server),
        cmocka_unit_test(test_portal_moves),
        cmocka_unit_test(test_sessions_end_whatever_the_order_of_portals),
    };
    mallopt(M_PERTURB, 0x5a);       /* what is used after it was freed is nonsense */
    return cmocka_run_group_tests(tests, NULL, NULL);
}

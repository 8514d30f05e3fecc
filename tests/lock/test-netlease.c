/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The network lease's thread, with a kernel and a clock made here: what the kernel is told, to the millisecond. */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lock/netlease.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#define GUARD_MS 60000          /* nothing here takes so long, however busy the machine is: it hangs */
#define SET "volume-00010203-0405-0607-0809-0a0b0c0d0e0f"

/* What happens in a call of the kernel. */
struct call {
    int error;
    uint64_t takes_ms;          /* so long by the clock made here */
};

struct kernel {
    pthread_mutex_t mutex;
    pthread_cond_t cond;
    uint64_t now_ns;
    unsigned looks;             /* at the clock */
    char said[4096];            /* "hold 5850 | held | drop | ..." */
    unsigned calls, news;
    struct call next[8];        /* of the coming calls; then: 0, no time */
    unsigned first, planned;
    bool hang, closed;
    bool holding;               /* a hold has begun, and the thread has not yet read the clock after it */
    unsigned hanging;
};

static struct kernel kernel;
static struct netlease *lease;

static void
say(const char *text)
{
    size_t length = strlen(kernel.said);
    snprintf(kernel.said + length, sizeof kernel.said - length, "%s%s", length ? " | " : "", text);
    pthread_cond_broadcast(&kernel.cond);
}

static int
called(struct kernel *k, const char *set, const char *text)
{
    assert_string_equal(set, SET);
    SCOPED_LOCK(&k->mutex);
    say(text);
    k->holding = strcmp(text, "drop") != 0;
    k->calls++;
    k->hanging++;
    pthread_cond_broadcast(&k->cond);
    while (k->hang)
        pthread_cond_wait(&k->cond, &k->mutex);
    k->hanging--;
    struct call call = k->first < k->planned ? k->next[k->first++] : (struct call){ 0 };
    k->now_ns += call.takes_ms * NS_PER_MS;
    return call.error;
}

static int
hold(void *context, const char *set, uint64_t ms)
{
    char text[64];
    snprintf(text, sizeof text, "hold %llu", (unsigned long long)ms);
    return called(context, set, text);
}

static int
drop(void *context, const char *set)
{
    return called(context, set, "drop");
}

static uint64_t
now(void *context)
{
    struct kernel *k = context;
    SCOPED_LOCK(&k->mutex);
    k->looks++;
    k->holding = false;
    return k->now_ns;
}

static void
closed(void *context)
{
    ((struct kernel *)context)->closed = true;
}

static const struct netlease_ops ops = { hold, drop, now, closed };

static void
told(void *arg, enum netlease_state state, int error)
{
    struct kernel *k = arg;
    char text[64];
    SCOPED_LOCK(&k->mutex);
    snprintf(text, sizeof text, "%s%s%s", netlease_state_name(state), error ? " " : "", error ? bot_errname(error) : "");
    say(text);
    k->news++;
}

/* Waits until what was said ends with 'text'; then the thread has done so much. */
static void
expect(const char *text)
{
    uint64_t end_ms = clock_now_ms() + GUARD_MS;
    for (;;) {
        pthread_mutex_lock(&kernel.mutex);
        bool is_so = strcmp(kernel.said, text) == 0 && (!kernel.holding || kernel.hang);
        bool wrong = strncmp(kernel.said, text, strlen(kernel.said)) != 0;
        if (is_so || wrong || clock_now_ms() > end_ms) {
            char said[sizeof kernel.said];
            memcpy(said, kernel.said, sizeof said);
            kernel.said[0] = '\0';
            pthread_mutex_unlock(&kernel.mutex);
            assert_string_equal(said, text);
            return;
        }
        pthread_mutex_unlock(&kernel.mutex);
        clock_sleep_ms(1);
    }
}

static void
plan(int error, uint64_t takes_ms)
{
    SCOPED_LOCK(&kernel.mutex);
    kernel.next[kernel.planned++] = (struct call){ error, takes_ms };
}

static void
at(uint64_t ms, uint64_t more_ns)
{
    SCOPED_LOCK(&kernel.mutex);
    kernel.now_ns = ms * NS_PER_MS + more_ns;
}

/* The same, and waits until the thread has seen it: it looks at the clock by itself. */
static void
at_seen(uint64_t ms)
{
    uint64_t end_ms = clock_now_ms() + GUARD_MS;
    pthread_mutex_lock(&kernel.mutex);
    kernel.now_ns = ms * NS_PER_MS;
    unsigned looks = kernel.looks;
    while (kernel.looks - looks < 2 && clock_now_ms() < end_ms) {
        pthread_mutex_unlock(&kernel.mutex);
        clock_sleep_ms(1);
        pthread_mutex_lock(&kernel.mutex);
    }
    assert_true(kernel.looks - looks >= 2);
    pthread_mutex_unlock(&kernel.mutex);
}

static void
voice(uint64_t start_ms, uint64_t sure_ms, uint64_t until_ms)
{
    const struct netlease_voice v = { start_ms * NS_PER_MS, sure_ms * NS_PER_MS, until_ms * NS_PER_MS };
    netlease_until(lease, &v);
}

/* Sure of all its lease. */
static void
until(uint64_t ms)
{
    voice(ms - 6000, ms, ms);
}

static int
start(uint64_t step_ms)
{
    struct netlease_options options = { .ops = &ops, .context = &kernel, .told = told, .arg = &kernel, .step_ns = step_ms * NS_PER_MS };
    kernel = (struct kernel){ .now_ns = 1000 * NS_PER_MS };
    pthread_mutex_init(&kernel.mutex, NULL);
    pthread_cond_init(&kernel.cond, NULL);
    for (uint8_t i = 0; i < 16; i++)
        options.volume_uuid[i] = i;
    return netlease_start(&options, &lease);
}

/* It is never taken to be stopped, whatever the clock does. */
static int
setup(void **state)
{
    (void)state;
    return start(1000000);
}

/* As with S = 100 ms. */
static int
setup_steps(void **state)
{
    (void)state;
    return start(50);
}

static int
teardown(void **state)
{
    (void)state;
    assert_int_equal(netlease_stop(lease, GUARD_MS), 0);
    netlease_free(lease);
    assert_true(kernel.closed);
    return 0;
}

/* A beat that began at 1000 and a lease of 6000: at 1150, when the kernel is told, 5850 remain. */
static void
the_time_counts_from_the_start_of_the_beat(void **state)
{
    (void)state;
    at(1150, 0);
    until(7000);
    expect("hold 5850 | held");
    at(1400, 1);
    until(7250);
    expect("hold 5849");                /* less, never more, than what remains */
    at(7000, 0);
    until(7249);
    expect("hold 249");                 /* sooner than before */
}

static void
what_is_over_is_dropped(void **state)
{
    (void)state;
    until(7000);
    expect("hold 6000 | held");
    at(6999, 1);
    until(7000);                        /* nothing new: no call */
    until(7001);
    expect("hold 1");
    at(7001, 1);
    until(7002);                        /* less than a millisecond */
    expect("drop");
}

static void
lost_rights_mute_at_once_and_for_ever(void **state)
{
    (void)state;
    until(7000);
    expect("hold 6000 | held");
    netlease_end(lease);
    expect("drop | over");
    until(9000);
    netlease_end(lease);
    assert_int_equal(netlease_stop(lease, GUARD_MS), 0);
    expect("");
}

/* The host stood still between the look at the clock and the kernel's. */
static void
a_freeze_in_the_call_is_found(void **state)
{
    (void)state;
    plan(0, 60000);
    until(7000);
    expect("hold 6000 | held | drop");
    plan(0, 3000);
    at(70000, 0);
    until(76000);                       /* it thawed in time, but the kernel's end is up to 3 s late */
    expect("hold 6000 | hold 3000");
}

/* Beats that are late mute nobody while this host goes on, until its lease is over. */
static void
it_goes_on_while_beats_are_late(void **state)
{
    (void)state;
    voice(1000, 1094, 1200);
    expect("hold 94 | held");
    at_seen(1050);
    at_seen(1056);
    expect("");                         /* enough is held */
    at_seen(1057);
    expect("hold 50");                  /* until 1107 */
    at_seen(1069);
    expect("");
    at_seen(1100);
    expect("hold 50");                  /* until 1150 */
    at_seen(1149);
    expect("hold 50");
    at_seen(1180);
    expect("hold 20");                  /* its lease */
    at_seen(1190);
    at_seen(1230);
    expect("");
    voice(1215, 1309, 1415);
    expect("hold 79");
    voice(1210, 1220, 1420);            /* a beat that took longer than S: counts as long as we go on */
    expect("hold 50");
}

/* Stopped for longer than a step: what is held runs out, and only a beat that began later opens it again. */
static void
whoever_was_stopped_stays_mute(void **state)
{
    (void)state;
    voice(1000, 1094, 1600);
    expect("hold 94 | held");
    at_seen(1040);
    at_seen(1300);                      /* after S: may have been fenced */
    expect("drop");                     /* to be sure; the kernel had done it by itself */
    at_seen(1310);
    voice(1030, 1124, 1630);            /* a beat that was under way in the stop */
    at_seen(1320);
    expect("");
    voice(1310, 1404, 1910);
    expect("hold 84");
    at_seen(1400);                      /* stopped, but not for S */
    at_seen(1410);
    expect("drop");
    voice(1401, 1495, 2001);
    expect("hold 85");
}

static void
refusals_are_told_when_they_mute(void **state)
{
    (void)state;
    until(7000);
    expect("hold 6000 | held");
    plan(-ENOBUFS, 0);
    at(1250, 0);
    until(7250);
    expect("hold 6000");                /* the earlier one lasts: nobody is mute */
    plan(-ENOBUFS, 0);
    plan(-ENOBUFS, 0);
    at(7000, 0);
    until(12000);
    expect("hold 5000 | failed ENOBUFS");
    until(12250);
    expect("hold 5250");                /* told once */
    until(12500);
    expect("hold 5500 | held");
}

static void
without_a_table_it_does_nothing_and_says_so_once(void **state)
{
    (void)state;
    for (int i = 0; i < 3; i++)
        plan(-ENOENT, 0);
    until(7000);
    expect("hold 6000 | unused ENOENT");
    until(7250);
    expect("hold 6250");
    until(7500);
    expect("hold 6500");
    until(7750);                        /* botellad has made it */
    expect("hold 6750 | held");
}

/* Beats and I/O call from their threads: a kernel that does not answer must not hold them up. */
static void
a_kernel_that_hangs_delays_nobody(void **state)
{
    (void)state;
    kernel.hang = true;
    until(7000);
    expect("hold 6000");
    for (uint64_t i = 0; i < 1000; i++)
        until(7001 + i);
    netlease_end(lease);
    assert_int_equal(netlease_stop(lease, 10), -ETIMEDOUT);
    netlease_free(lease);               /* frees nothing: the thread is in it */
    pthread_mutex_lock(&kernel.mutex);
    kernel.hang = false;
    pthread_cond_broadcast(&kernel.cond);
    pthread_mutex_unlock(&kernel.mutex);
    assert_int_equal(netlease_stop(lease, GUARD_MS), 0);
    expect("held | drop | over");
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_time_counts_from_the_start_of_the_beat, setup, teardown),
        cmocka_unit_test_setup_teardown(what_is_over_is_dropped, setup, teardown),
        cmocka_unit_test_setup_teardown(lost_rights_mute_at_once_and_for_ever, setup, teardown),
        cmocka_unit_test_setup_teardown(a_freeze_in_the_call_is_found, setup, teardown),
        cmocka_unit_test_setup_teardown(it_goes_on_while_beats_are_late, setup_steps, teardown),
        cmocka_unit_test_setup_teardown(whoever_was_stopped_stays_mute, setup_steps, teardown),
        cmocka_unit_test_setup_teardown(refusals_are_told_when_they_mute, setup, teardown),
        cmocka_unit_test_setup_teardown(without_a_table_it_does_nothing_and_says_so_once, setup, teardown),
        cmocka_unit_test_setup_teardown(a_kernel_that_hangs_delays_nobody, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

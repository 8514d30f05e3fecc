/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Three nodes on the loopback twin of corosync; test-membership-corosync.sh does the same with the real one. */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "tests/cluster/membership_loopback.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

enum { NODES = 3 };

static qb_loop_t *loop;
static struct loopback_bus *bus;
static struct node {
    struct loopback_node driver;
    struct membership *membership;
    char transcript[4096];
    unsigned hints;
} nodes[NODES + 1];                     /* by id, from 1 */
static bool (*until)(void);
static uint64_t deadline_ms;
static bool in_time;

static void
tick(void *data)
{
    (void)data;
    qb_loop_timer_handle timer;
    in_time = until && until();
    if (in_time || clock_now_ms() >= deadline_ms)
        qb_loop_stop(loop);
    else
        qb_loop_timer_add(loop, QB_LOOP_LOW, NS_PER_MS, NULL, tick, &timer);
}

static bool
run(bool (*condition)(void), unsigned ms)
{
    qb_loop_timer_handle timer;
    until = condition;
    deadline_ms = clock_now_ms() + ms;
    qb_loop_timer_add(loop, QB_LOOP_LOW, NS_PER_MS, NULL, tick, &timer);
    qb_loop_run(loop);
    return in_time;
}

__attribute__((format(printf, 2, 3))) static void
note(struct node *node, const char *format, ...)
{
    size_t at = strlen(node->transcript);
    va_list list;
    va_start(list, format);
    vsnprintf(node->transcript + at, sizeof node->transcript - at, format, list);
    va_end(list);
}

static void on_state(void *data, bool up) { note(data, "%s;", up ? "up" : "down"); }
static void on_joined(void *data, uint32_t id) { note(data, "+%u;", id); }
static void on_left(void *data, uint32_t id, enum membership_left why)
{
    note(data, "-%u(%s);", id, membership_left_name(why));
}

static void
on_hint(void *data, uint32_t id, const void *bytes, size_t size)
{
    struct node *node = data;
    node->hints++;
    if (size < 10) {
        char text[10] = "";
        memcpy(text, bytes, size);
        note(data, "%u:%s;", id, text);
    }
}

static void
start(uint32_t id)
{
    struct node *node = &nodes[id];
    memset(node, 0, sizeof *node);
    node->driver = (struct loopback_node){ bus, id };
    struct membership_config config = {
        .loop = loop, .ops = &membership_loopback, .driver = &node->driver, .state = on_state, .joined = on_joined,
        .left = on_left, .hint = on_hint, .data = node,
    };
    assert_int_equal(membership_open(&config, &node->membership), 0);
}

static void
stop(uint32_t id)
{
    membership_close(nodes[id].membership);
    nodes[id].membership = NULL;
}

static int
setup(void **state)
{
    (void)state;
    loop = qb_loop_create();
    bus = loopback_bus_new();
    return 0;
}

static int
teardown(void **state)
{
    (void)state;
    for (uint32_t id = 1; id <= NODES; id++)
        stop(id);
    loopback_bus_free(bus);
    qb_loop_destroy(loop);
    return 0;
}

static bool
sees(uint32_t who, unsigned count)
{
    uint32_t ids[MEMBERSHIP_HOSTS_MAX];
    return nodes[who].membership && membership_list(nodes[who].membership, ids) == count;
}

static bool all_three(void) { return sees(1, 3) && sees(2, 3) && sees(3, 3); }
static bool first_two(void) { return sees(1, 2) && sees(2, 2); }
static bool one_alone(void) { return sees(1, 1); }
static bool three_lost(void) { return !membership_up(nodes[3].membership); }
static bool got_hints(void) { return nodes[1].hints && nodes[2].hints && nodes[3].hints; }

static void
start_all(void)
{
    start(1);
    assert_true(run(one_alone, 3000));
    start(2);
    assert_true(run(first_two, 3000));
    start(3);
    assert_true(run(all_three, 3000));
}

static void
coming_and_going(void **state)
{
    (void)state;
    start_all();
    assert_string_equal(nodes[1].transcript, "up;+1;+2;+3;");
    assert_true(membership_has(nodes[2].membership, 3));
    stop(3);
    assert_true(run(first_two, 3000));
    assert_string_equal(nodes[1].transcript, "up;+1;+2;+3;-3(left);");
    loopback_set(bus, 2, false);
    assert_true(run(one_alone, 3000));
    assert_string_equal(nodes[1].transcript, "up;+1;+2;+3;-3(left);-2(the host has left the ring);");
}

static void
hints_reach_all(void **state)
{
    (void)state;
    start_all();
    assert_int_equal(membership_send(nodes[2].membership, "hello", 5), 0);
    assert_true(run(got_hints, 3000));
    for (uint32_t id = 1; id <= NODES; id++)
        assert_non_null(strstr(nodes[id].transcript, "2:hello;"));
    static char big[MEMBERSHIP_HINT_MAX + 1];
    assert_int_equal(membership_send(nodes[2].membership, big, sizeof big), -EMSGSIZE);
    assert_int_equal(membership_send(nodes[2].membership, big, sizeof big - 1), 0);
}

static void
hints_are_limited(void **state)
{
    (void)state;
    start_all();
    unsigned sent = 0, refused = 0;
    for (unsigned i = 0; i < 1000; i++) {
        int error = membership_send(nodes[1].membership, "xxxxxxxxxxxx", 12);
        assert_true(error == 0 || error == -EAGAIN);
        sent += error == 0;
        refused += error != 0;
    }
    assert_true(sent >= MEMBERSHIP_BURST && refused > 0);
    run(NULL, 100);
    assert_int_equal(nodes[3].hints, sent);
    assert_int_equal(membership_send(nodes[1].membership, "later", 5), 0);  /* it goes on */
}

static void
corosync_dies_and_comes_back(void **state)
{
    (void)state;
    start_all();
    loopback_set(bus, 3, false);
    assert_true(run(three_lost, 3000));
    assert_true(run(first_two, 3000));
    assert_string_equal(nodes[3].transcript + strlen(nodes[3].transcript) - 5, "down;");    /* and nobody "left" */
    assert_null(strchr(nodes[3].transcript, '-'));
    assert_false(membership_has(nodes[3].membership, 1));
    assert_int_equal(membership_send(nodes[3].membership, "x", 1), -ENOTCONN);
    nodes[3].transcript[0] = '\0';
    loopback_set(bus, 3, true);
    assert_true(run(all_three, 3000));
    assert_int_equal(strncmp(nodes[3].transcript, "up;", 3), 0);
    assert_non_null(strstr(nodes[3].transcript, "+1;"));
    assert_int_equal(membership_send(nodes[3].membership, "again", 5), 0);
    assert_true(run(got_hints, 3000));
}

/* A driver that hangs, as a call into a stopped corosync does. */
static int
stuck_open(void *driver, const struct membership_sink *sink, void **ret_session, int *ret_fd)
{
    (void)sink, (void)ret_session, (void)ret_fd;
    atomic_store((atomic_bool *)driver, true);
    clock_sleep_ms(500);
    return -ENOTCONN;
}

static void
a_stuck_corosync_does_not_hold_up_the_loop(void **state)
{
    (void)state;
    static const struct membership_ops stuck = { .open = stuck_open };
    atomic_bool opened = false;
    struct membership *membership;
    struct membership_config config = { .loop = loop, .ops = &stuck, .driver = &opened };
    uint64_t begin = clock_now_ms();
    assert_int_equal(membership_open(&config, &membership), 0);
    while (!opened)
        run(NULL, 1);
    assert_int_equal(membership_send(membership, "x", 1), -ENOTCONN);
    assert_true(clock_now_ms() - begin < 400);
    membership_close(membership);
}

int
main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(coming_and_going), TEST(hints_reach_all), TEST(hints_are_limited), TEST(corosync_dies_and_comes_back),
        TEST(a_stuck_corosync_does_not_hold_up_the_loop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

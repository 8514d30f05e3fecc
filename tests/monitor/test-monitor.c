/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The pure parts: replies of a guest agent, the steps of a freeze, and the rates of `top`. */
#include "tests/test.h"

#include "hypervisor/agent/freeze_state.h"
#include "hypervisor/agent/qga_reply.h"
#include "hypervisor/monitor/guest_usage.h"

#include <string.h>

static enum qga_step
feed(struct qga_stream *stream, const char *text, json_t **ret_reply)
{
    return qga_stream_feed(stream, (const uint8_t *)text, strlen(text), ret_reply);
}

/* Takes over 'value'. */
static void
assert_json(json_t *value, const char *expected)
{
    char *text = json_dumps(value, JSON_COMPACT);
    for (char *at = text; (at = strchr(at, '"'));)
        *at = '\'';
    assert_string_equal(text, expected);
    free(text);
    json_decref(value);
}

static void
stale_replies_are_skipped(void **state)
{
    struct qga_stream stream = { .token = 7 };
    json_t *reply = NULL;
    (void)state;
    assert_int_equal(feed(&stream, "half a line}\n{\"return\": 7}\n", &reply), QGA_MORE);
    assert_int_equal(feed(&stream, "\xff{\"return\": 6}\n{\"return\": 7}\n", &reply), QGA_MORE);
    assert_int_equal(feed(&stream, "\xff{\"ret\xff{\"retu", &reply), QGA_MORE);
    assert_int_equal(feed(&stream, "rn\": 7}\r\n{\"return\": 1}\n", &reply), QGA_SYNCED);
    assert_int_equal(feed(&stream, "\n{\"return\"", &reply), QGA_MORE);
    assert_int_equal(feed(&stream, ": 2}\n", &reply), QGA_REPLY);
    assert_json(reply, "{'return':2}");
    qga_stream_clear(&stream);
}

static void
garbage_and_floods_are_invalid(void **state)
{
    static const char *const garbage[] = { "[]\n", "{}\n", "{\"return\": \"\xc3\"}\n", "\xff\n" };
    static const uint8_t flood[1024];
    json_t *reply = NULL;
    (void)state;
    for (size_t i = 0; i < sizeof garbage / sizeof garbage[0]; i++) {
        struct qga_stream stream = { .token = 7 };
        assert_int_equal(feed(&stream, "\xff{\"return\": 7}\n", &reply), QGA_SYNCED);
        assert_int_equal(feed(&stream, garbage[i], &reply), QGA_INVALID);
        qga_stream_clear(&stream);
    }
    struct qga_stream stream = { .token = 7 };
    for (size_t sent = 0; sent < QGA_BYTES_MAX; sent += sizeof flood)
        assert_int_equal(qga_stream_feed(&stream, flood, sizeof flood, &reply), QGA_MORE);
    assert_int_equal(qga_stream_feed(&stream, flood, 1, &reply), QGA_INVALID);
    assert_null(reply);
    qga_stream_clear(&stream);
}

static void
addresses_are_rebuilt(void **state)
{
    json_t *result = json_loads(
        "[7, {\"name\": \"lo\", \"hardware-address\": \"00:00:00:00:00:00\", \"ip-addresses\": "
        "[{\"ip-address\": \"127.0.0.1\"}, {\"ip-address\": \"::1\"}]},"
        "{\"name\": \"eth\\u001b[2J\", \"hardware-address\": \"52:54:00:AB:00:01\","
        "\"ip-addresses\": [{\"ip-address\": \"192.0.2.1\", \"prefix\": 24}, null,"
        "{\"ip-address\": \"192.0.2.1; reboot\"}, {\"ip-address\": \"FE80::1%12\", \"prefix\": -1},"
        "{\"ip-address\": \"2001:DB8:0::5\", \"prefix\": 129}]}]",
        0, NULL);
    json_t *interfaces = qga_interfaces(result);
    (void)state;
    assert_json(qga_addresses(interfaces), "['192.0.2.1','2001:db8::5']");
    assert_json(interfaces, "[{'name':'eth?[2J','mac':'52:54:00:ab:00:01',"
                            "'addresses':['192.0.2.1/24','fe80::1','2001:db8::5']}]");
    json_decref(result);
}

static void
lists_are_limited(void **state)
{
    json_t *result = json_array(), *addresses = json_array();
    (void)state;
    for (unsigned n = 0; n < 100; n++) {
        json_array_append_new(addresses, json_pack("{s:s}", "ip-address", "192.0.2.1"));
        json_array_append_new(result, json_pack("{s:O}", "ip-addresses", addresses));
    }
    json_t *interfaces = qga_interfaces(result), *all = qga_addresses(interfaces);
    assert_int_equal(json_array_size(all), QGA_INTERFACES_MAX * QGA_ADDRESSES_MAX);
    json_decref(all);
    json_decref(interfaces);
    json_decref(addresses);
    json_decref(result);
}

/* A guest whose commands succeed, fail with or without effect, or never arrive. */
struct world {
    enum freeze_state state;
    unsigned command; /* in flight: FREEZE_DO_FREEZE, FREEZE_DO_THAW or 0 */
    bool frozen, timer, guarded;
};

static void
happen(struct world *world, enum freeze_event event)
{
    unsigned actions = freeze_step(&world->state, event);
    unsigned command = actions & (FREEZE_DO_FREEZE | FREEZE_DO_THAW);
    assert_false(command && world->command);
    world->command |= command;
    if (actions)
        world->timer = actions & (FREEZE_DO_LIMIT | FREEZE_DO_RETRY);
    world->guarded = (world->guarded || actions & FREEZE_DO_FREEZE) &&
                     !(actions & FREEZE_DO_DISMISS);
}

static void
a_frozen_guest_always_has_a_thaw_coming(void **state)
{
    struct world world = { 0 };
    unsigned seed = 1, thaws = 0;
    (void)state;
    for (unsigned n = 0; n < 100000; n++) {
        unsigned choice = (unsigned)rand_r(&seed) % 8, command = world.command;
        if (choice < 3) {
            happen(&world, choice ? FREEZE_EV_END : FREEZE_EV_BEGIN);
        } else if (choice == 3 && world.timer) {
            world.timer = false;
            happen(&world, FREEZE_EV_TIMER);
        } else if (choice > 3 && command) {
            bool was = world.frozen;
            world.command = 0;
            world.frozen = choice < 6 ? command == FREEZE_DO_FREEZE : was;
            thaws += was && !world.frozen;
            enum freeze_event good = was != world.frozen ? FREEZE_EV_DONE : FREEZE_EV_NOTHING;
            happen(&world, choice == 4 ? good : choice == 7 ? FREEZE_EV_UNSENT : FREEZE_EV_FAILED);
        }
        assert_true(world.state == FREEZE_IDLE || world.command || world.timer);
        assert_true(!world.frozen || (world.state != FREEZE_IDLE && world.guarded));
        assert_true(world.state != FREEZE_IDLE || !world.guarded);
    }
    assert_true(thaws > 1000);
}

static void
rates_come_from_two_samples_of_one_process(void **state)
{
    json_t *before = json_loads(
        "{\"a\": {\"pid\": 1, \"counters\": {\"up\": [100, 1000], \"reset\": [9, 1000]}},"
        "\"b\": {\"pid\": 2, \"counters\": {\"up\": [1, 1000]}}}",
        0, NULL);
    json_t *after = json_loads(
        "{\"a\": {\"pid\": 1, \"gauges\": {\"guest\": \"a\"}, \"counters\": "
        "{\"up\": [200, 2500], \"reset\": [1, 2500], \"none\": null}},"
        "\"b\": {\"pid\": 3, \"gauges\": {\"guest\": \"b\"}, \"counters\": {\"up\": [5, 2000]}}}",
        0, NULL);
    (void)state;
    assert_json(guest_usage_rates(before, after),
                "[{'guest':'a','up':67,'reset':null,'none':null},{'guest':'b','up':null}]");
    json_decref(before);
    json_decref(after);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(stale_replies_are_skipped),
        cmocka_unit_test(garbage_and_floods_are_invalid),
        cmocka_unit_test(addresses_are_rebuilt),
        cmocka_unit_test(lists_are_limited),
        cmocka_unit_test(a_frozen_guest_always_has_a_thaw_coming),
        cmocka_unit_test(rates_come_from_two_samples_of_one_process),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

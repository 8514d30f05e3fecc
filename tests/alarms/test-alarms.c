/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The identity of alarms, and what each channel is told. */
#include "daemon/alarms/told.h"

#include "base/scope.h"
#include "base/table.h"
#include "daemon/alarms/legacy.h"
#include "daemon/alarms/syslog_url.h"
#include "daemon/settings/settings.h"
#include "tests/test.h"

#include <string.h>

#define ALARMS 4
#define CHANNELS 2
#define DELAY_MS 3000

struct world {
    json_t *seen, *state, *away;
    json_t *standing[CHANNELS]; /* what each receiver believes: { ID: true } */
    unsigned raised[CHANNELS];
    int64_t now_ms;
};

static bool
same_alarm(const char *text_on_a, const char *text_on_b)
{
    char one[ALARM_ID_SIZE], other[ALARM_ID_SIZE];
    legacy_id("a", text_on_a, one);
    legacy_id("b", text_on_b, other);
    return strcmp(one, other) == 0;
}

static void
test_legacy_identity(void **state)
{
    (void)state;
    assert_true(same_alarm("volume v is 91 % full: 9.0 GiB are free",
                           "volume v is 97 % full: 900 MiB are free, for 2 days"));
    assert_true(same_alarm("volume v has been suspended for 4.2 s: all paths are down",
                           "volume v has been suspended for 3 min: all paths are down"));
    assert_true(same_alarm("no connection to host c: refused", "no connection to host c: timeout"));
    assert_true(
        same_alarm("host c is silent on the network", "host c is not heard on the network"));
    assert_false(
        same_alarm("host c1 is silent on the network", "host c2 is silent on the network"));
    assert_false(same_alarm("guest 101 is paused: no space", "guest 102 is paused: no space"));
    assert_false(
        same_alarm("guest web: its file systems may be frozen", "guest web: x.iso is gone"));
    assert_false(
        same_alarm("failover is disarmed on this host", "failover is disarmed on this host"));
}

static void
test_syslog_url(void **state)
{
    static const char *const bad[] = { "logs",      "udp://",     "tcp://a:",  "tcp://a:0",
                                       "tcp://a/b", "udp://[::1", "udp://::1", "tcp://a:65536" };
    struct syslog_url url;
    (void)state;
    assert_true(syslog_url_parse("tcp://[2001:db8::1]:601", &url) && url.tcp);
    assert_string_equal(url.host, "2001:db8::1");
    assert_string_equal(url.port, "601");
    assert_true(syslog_url_parse("udp://logs.example.org", &url) && !url.tcp);
    assert_string_equal(url.port, "514");
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
        assert_false(syslog_url_parse(bad[i], &url));
}

static struct world
new_world(void)
{
    return (struct world){ json_object(),
                           json_object(),
                           json_object(),
                           { json_object(), json_object() },
                           .now_ms = 1000 };
}

static void
free_world(struct world *world)
{
    json_decref(world->seen);
    json_decref(world->state);
    json_decref(world->away);
    for (unsigned i = 0; i < CHANNELS; i++)
        json_decref(world->standing[i]);
}

/* Raising and clearing must alternate. */
static void
receive(struct world *world, unsigned channel)
{
    json_t *notices = told_pending(world->state, 1u << channel), *notice;
    size_t i;
    json_array_foreach(notices, i, notice) {
        const char *id = json_text(notice, "id");
        bool raised = strcmp(json_text(notice, "state"), "raised") == 0;
        assert_true(raised == !json_object_get(world->standing[channel], id));
        if (raised)
            json_object_set_new(world->standing[channel], id, json_true());
        else
            json_object_del(world->standing[channel], id);
        world->raised[channel] += raised;
        told_confirm(world->state, 1u << channel, notice);
    }
    json_decref(notices);
}

/* One second in which hosts a and b report 'texts'; 'working' has a bit per channel. */
static void
tick(struct world *world, json_t *texts, unsigned working)
{
    world->now_ms += 1000;
    const struct told_input input = { world->seen,
                                      world->away,
                                      (1u << CHANNELS) - 1,
                                      true,
                                      { world->now_ms, world->now_ms, DELAY_MS } };
    json_t *reports = json_pack("{s:{s:O}, s:{s:O}}", "a", "alarms", texts, "b", "alarms", texts);
    alarms_observe(world->seen, reports, &input.time);
    json_decref(reports);
    told_step(world->state, &input);
    for (unsigned channel = 0; channel < CHANNELS; channel++)
        if (working >> channel & 1)
            receive(world, channel);
}

static void
run_for(struct world *world, unsigned seconds, json_t *texts)
{
    while (seconds--)
        tick(world, texts, 3);
    json_decref(texts);
}

static json_t *
texts_of(unsigned present, unsigned figure)
{
    json_t *texts = json_array();
    for (unsigned i = 0; i < ALARMS; i++)
        if (present >> i & 1)
            json_array_append_new(texts, json_sprintf("volume v%u is %u %% full", i, figure));
    return texts;
}

static void
test_random_alarms_outages_and_handovers(void **state)
{
    (void)state;
    for (unsigned first = 1; first <= 40; first++) {
        struct world world = new_world();
        unsigned seed = first, present = 0, working = 3;
        for (unsigned step = 0; step < 150; step++) {
            present ^= 1u << rand_r(&seed) % (2 * ALARMS);
            working ^= 1u << rand_r(&seed) % 12;
            json_t *texts = texts_of(present, step), *old = world.state;
            tick(&world, texts, working);
            json_decref(texts);
            if (rand_r(&seed) % 10 == 0) {
                told_adopt(world.state = json_object(), old);
                json_decref(old);
            }
        }
        run_for(&world, 6, texts_of(present, 1));
        for (unsigned channel = 0; channel < CHANNELS; channel++)
            assert_int_equal(json_object_size(world.standing[channel]),
                             __builtin_popcount(present % (1u << ALARMS)));
        run_for(&world, 6, json_array());
        assert_int_equal(json_object_size(world.state), 0);
        free_world(&world);
    }
}

static void
test_delay_and_absent_host(void **state)
{
    struct world world = new_world();
    (void)state;
    run_for(&world, 2, texts_of(1, 90));
    run_for(&world, 5, json_array());
    assert_int_equal(world.raised[0], 0);
    run_for(&world, 5, json_pack("[s]", "failover is disarmed on this host"));
    assert_int_equal(world.raised[0], 2);
    json_object_set_new(world.away, "b", json_true());
    run_for(&world, 9, json_array());
    assert_int_equal(json_object_size(world.standing[0]), 1);
    free_world(&world);
}

static void
test_storm_fits_the_settings(void **state)
{
    struct world world = new_world();
    json_t *texts = json_array();
    (void)state;
    for (unsigned i = 0; i < 640; i++)
        json_array_append_new(texts, json_sprintf("guest g%u is paused: no space", i));
    run_for(&world, 5, texts);
    assert_non_null(json_object_get(world.standing[0], TOLD_OVERFLOW_ID));
    assert_true(world.raised[0] > 150);
    run_for(&world, 3, json_array());
    assert_true(json_dumpb(world.state, NULL, 0, JSON_COMPACT) <= SETTINGS_VALUE_MAX);
    assert_int_equal(json_object_size(world.standing[0]), 0);
    free_world(&world);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_legacy_identity),
        cmocka_unit_test(test_syslog_url),
        cmocka_unit_test(test_random_alarms_outages_and_handovers),
        cmocka_unit_test(test_delay_and_absent_host),
        cmocka_unit_test(test_storm_fits_the_settings),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

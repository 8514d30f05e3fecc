/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The identity of alarms, and what each channel is told. */
#include "daemon/alarms/told.h"

#include "api/message.h"
#include "base/scope.h"
#include "base/table.h"
#include "daemon/state/alarms_text.h"
#include "daemon/alarms/syslog_url.h"
#include "daemon/settings/settings.h"
#include "tests/test.h"

#include <stdio.h>
#include <string.h>

#define ALARMS 4
#define CHANNELS 2
#define DELAY_MS 3000

struct world {
    json_t *seen, *state, *away;
    json_t *standing[CHANNELS]; /* what each receiver believes: { ID: true }; false: may repeat */
    unsigned raised[CHANNELS];
    int64_t now_ms;
};

static bool
same_alarm(const char *text_on_a, const char *text_on_b)
{
    char one[ALARM_ID_SIZE], other[ALARM_ID_SIZE];
    alarm_text_id("a", text_on_a, one);
    alarm_text_id("b", text_on_b, other);
    return strcmp(one, other) == 0;
}

static void
test_identity_of_texts(void **state)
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

/* Raising and clearing must alternate, unless an alarm gets worse. */
static void
receive(struct world *world, unsigned channel)
{
    json_t *notices = told_pending(world->state, 1u << channel, world->now_ms), *notice;
    size_t i;
    json_array_foreach(notices, i, notice) {
        const char *id = json_text(notice, "id");
        bool raised = strcmp(json_text(notice, "state"), "raised") == 0;
        const json_t *standing = json_object_get(world->standing[channel], id);
        assert_true(raised == !standing || json_is_false(standing));
        if (raised)
            json_object_set_new(world->standing[channel], id, json_true());
        else
            json_object_del(world->standing[channel], id);
        world->raised[channel] += raised;
        told_confirm(world->state, 1u << channel, notice);
    }
    json_decref(notices);
}

/* One second in which hosts a and b send 'report'; 'working' has a bit per channel. */
static void
tick(struct world *world, json_t *report, unsigned working)
{
    world->now_ms += 1000;
    const struct told_input input = { world->seen,
                                      world->away,
                                      (1u << CHANNELS) - 1,
                                      true,
                                      { world->now_ms, world->now_ms, DELAY_MS } };
    json_t *reports = json_pack("{s:O, s:O}", "a", report, "b", report);
    alarms_observe(world->seen, reports, &input.time);
    json_decref(reports);
    told_step(world->state, &input);
    for (unsigned channel = 0; channel < CHANNELS; channel++)
        if (working >> channel & 1)
            receive(world, channel);
}

static void
run_for(struct world *world, unsigned seconds, json_t *report)
{
    while (seconds--)
        tick(world, report, 3);
    json_decref(report);
}

static json_t *
report_of(unsigned present, unsigned figure)
{
    static const char *const names[ALARMS] = { "v0", "v1", "v2", "v3" };
    json_t *report = json_object();
    for (unsigned i = 0; i < ALARMS; i++)
        if (present >> i & 1)
            alarm_raise(report, ALARM_VOLUME_FULL, subject_volume(names[i]), "volume", names[i],
                        "used_percent", figure);
    return report;
}

static json_t *
without_details(json_t *report)
{
    json_object_del(report, "alarm_details");
    return report;
}

/* The next sender cannot know whether an unconfirmed clearing has reached a receiver. */
static void
hand_over(struct world *world, json_t *stored)
{
    const char *id;
    json_t *entry;
    json_object_foreach(stored, id, entry)
        for (unsigned i = 0; i < CHANNELS; i++)
            if (json_object_get(entry, "cleared_ms") && json_object_get(world->standing[i], id))
                json_object_set_new(world->standing[i], id, json_false());

    json_t *adopted = json_object();
    told_adopt(adopted, stored);
    json_decref(world->state);
    world->state = adopted;
}

/* The sender fails just after it has told of a clearing, and its last second is not stored. */
static void
test_alarm_comes_back_after_a_lost_clearing(void **state)
{
    struct world world = new_world();
    json_auto_t *none = json_object();
    json_auto_t *stored = NULL;
    (void)state;

    run_for(&world, 6, report_of(1, 90));
    assert_int_equal(json_object_size(world.standing[0]), 1);
    for (unsigned second = 0; second < 10 && json_object_size(world.standing[0]); second++) {
        json_decref(stored);
        stored = json_deep_copy(world.state);
        tick(&world, none, 3);
    }
    assert_int_equal(json_object_size(world.standing[0]), 0);

    /* The next sender has watched the alarm come back before it takes over. */
    json_object_clear(world.state);
    for (unsigned second = 0; second < 6; second++) {
        json_auto_t *report = report_of(1, 90);
        tick(&world, report, 0);
    }
    hand_over(&world, stored);

    run_for(&world, 6, report_of(1, 90));
    for (unsigned channel = 0; channel < CHANNELS; channel++) {
        assert_int_equal(json_object_size(world.standing[channel]), 1);
        assert_int_equal(world.raised[channel], 2);
    }
    free_world(&world);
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
            json_t *report = report_of(present, step % 90);
            tick(&world, report, working);
            json_decref(report);
            if (rand_r(&seed) % 10 == 0)
                hand_over(&world, world.state);
        }
        run_for(&world, 6, report_of(present, 1));
        for (unsigned channel = 0; channel < CHANNELS; channel++)
            assert_int_equal(json_object_size(world.standing[channel]),
                             __builtin_popcount(present % (1u << ALARMS)));
        run_for(&world, 6, json_object());
        assert_int_equal(json_object_size(world.state), 0);
        free_world(&world);
    }
}

/* The sender has raised it, and failed before its state reached anybody. */
static void
test_a_new_sender_clears_what_it_has_witnessed(void **state)
{
    (void)state;
    for (unsigned seconds = 1; seconds <= 5; seconds++) {
        struct world world = new_world();
        json_auto_t *none = json_object();
        struct told_input input = { .away = world.away, .time.delay_ms = DELAY_MS };
        run_for(&world, seconds, report_of(1, 90));

        json_auto_t *witnessed = json_copy(world.seen);
        bool was_raised = world.raised[0];
        for (unsigned i = 0; i < CHANNELS; i++) {
            const char *id;
            json_t *value;
            json_object_foreach(world.standing[i], id, value)
                json_object_set_new(world.standing[i], id, json_false());
        }
        hand_over(&world, none);
        run_for(&world, 10, report_of(0, 0));

        input.seen = witnessed;
        told_recall(world.state, &input);
        assert_int_equal(json_object_size(world.state), was_raised);
        run_for(&world, 5, report_of(0, 0));
        assert_int_equal(json_object_size(world.standing[0]), 0);
        assert_int_equal(json_object_size(world.state), 0);
        free_world(&world);
    }
}

static void
test_delay_and_absent_host(void **state)
{
    struct world world = new_world();
    (void)state;
    run_for(&world, 2, report_of(1, 90));
    run_for(&world, 5, json_object());
    assert_int_equal(world.raised[0], 0);
    json_t *report = json_object();
    alarm_raise(report, ALARM_FAILOVER_DISARMED, NULL);
    run_for(&world, 5, report);
    assert_int_equal(world.raised[0], 2);
    json_object_set_new(world.away, "b", json_true());
    run_for(&world, 9, json_object());
    assert_int_equal(json_object_size(world.standing[0]), 1);
    free_world(&world);
}

static void
test_storm_fits_the_settings(void **state)
{
    struct world world = new_world();
    json_t *report = json_object();
    (void)state;
    for (unsigned i = 0; i < 640; i++) {
        char name[16];
        snprintf(name, sizeof name, "g%u", i);
        alarm_raise(report, ALARM_GUEST_PAUSED, subject_guest(NULL, "v", name));
        json_array_set_new(json_object_get(report, "alarms"), i,
                           json_sprintf("guest %s is paused: no space", name));
    }
    run_for(&world, 5, report);
    assert_non_null(json_object_get(world.standing[0], TOLD_OVERFLOW_ID));
    assert_true(world.raised[0] > 150);
    run_for(&world, 3, json_object());
    hand_over(&world, world.state);
    assert_true(json_object_size(world.state) > 150);
    assert_true(json_dumpb(world.state, NULL, 0, JSON_COMPACT) <= SETTINGS_VALUE_MAX);
    run_for(&world, TOLD_HOLD_MS / 1000, json_object());
    assert_int_equal(json_object_size(world.standing[0]), 0);
    free_world(&world);
}

static void
test_gaining_details_neither_repeats_nor_clears(void **state)
{
    struct world world = new_world();
    (void)state;
    run_for(&world, 5, without_details(report_of(1, 90)));
    run_for(&world, 5, report_of(3, 91));
    json_object_clear(world.seen); /* a restart */
    run_for(&world, 9, report_of(3, 93));
    json_t *reworded = report_of(3, 94);
    json_object_set_new(reworded, "alarms", json_pack("[ss]", "other words", "other words"));
    run_for(&world, 9, reworded);
    assert_int_equal(world.raised[0], 2);
    assert_int_equal(json_object_size(world.standing[0]), 2);
    run_for(&world, 5, json_object());
    assert_int_equal(json_object_size(world.standing[0]), 0);
    free_world(&world);
}

/* Returns how many alarms the status of host a lists, if b reports a second one. */
static size_t
merged(enum alarm_kind kind, json_t *of_a, json_t *of_b, const char *key)
{
    json_auto_t *a = json_pack("{s:s}", "host", "a");
    json_auto_t *others = json_pack("{s:{s:s}}", "b", "host", "b");
    alarm_raise(a, kind, of_a, key, "this host");
    alarm_raise(json_object_get(others, "b"), kind, of_b, key, "7: x");
    alarm_merge(a, others);
    return json_array_size(json_object_get(a, "alarms"));
}

static void
test_identity(void **state)
{
    static const struct {
        enum alarm_kind kind;
        const char *uuid, *volume, *name, *differing;
        size_t count;
    } cases[] = {
        { ALARM_GUEST_DOWN, "1", "v", "renamed", "why", 1 },
        { ALARM_GUEST_DOWN, "2", "v", "host", "why", 2 },
        { ALARM_GUEST_DOWN, "1", "copy", "host", "why", 2 },
        { ALARM_IMAGE_MISSING, "1", "v", "host", "file", 2 },
        { ALARM_FAILOVER_GAP, "2", "v", "a", "guests", 1 },
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        json_t *other = subject_guest(cases[i].uuid, cases[i].volume, cases[i].name);
        assert_int_equal(merged(cases[i].kind, subject_guest("1", "v", "host"), other,
                                cases[i].differing),
                         cases[i].count);
    }
    assert_int_equal(merged(ALARM_HOST_DISCONNECTED, NULL, NULL, "why"), 1);
    assert_int_equal(merged(ALARM_HOST_DISCONNECTED, NULL, NULL, "which"), 2);
    assert_int_equal(merged(ALARM_PORT_TAKEN, NULL, NULL, "why"), 2);
}

static void
test_undeclared_subjects_are_dropped(void **state)
{
    json_auto_t *status = json_pack("{s:s}", "host", "a");
    (void)state;
    alarm_raise(status, ALARM_FAILOVER_GAP, NULL);
    alarm_raise(status, ALARM_VOLUME_LOST, subject_guest("1", "v", "web"));
    for (size_t i = 0; i < 2; i++) {
        assert_non_null(alarm_details(status, i));
        assert_int_equal(json_array_size(json_object_get(alarm_details(status, i), "subjects")), 0);
    }
}

static void
test_older_text_never_gets_subjects(void **state)
{
    json_auto_t *seen = json_object();
    json_auto_t *reports = json_pack("{s:{s:[s]}, s:o}", "a", "alarms",
                                     "volume v0 is 1 % full: secret", "b", report_of(1, 90));
    (void)state;
    alarms_observe(seen, reports, &(struct alarm_time){ 0 });
    assert_int_equal(json_object_size(seen), 1);
    assert_null(
        strstr(json_text(json_object_iter_value(json_object_iter(seen)), "text"), "secret"));
    json_object_del(reports, "b");
    alarms_observe(seen, reports, &(struct alarm_time){ 0 });
    const json_t *alarm = json_object_iter_value(json_object_iter(seen));
    assert_non_null(strstr(json_text(alarm, "text"), "secret"));
    assert_int_equal(json_array_size(json_object_get(alarm, "subjects")), 0);
}

/* The console's renderer gets the same cases. */
static void
test_messages(void **state)
{
    char path[4096], text[100];
    const char *top = getenv("srcdir"), *message, *expected;
    json_t *one, *values;
    size_t i;
    (void)state;
    snprintf(path, sizeof path, "%s/tests/alarms/messages.json", top ? top : ".");
    json_auto_t *cases = json_load_file(path, 0, NULL);
    assert_true(json_array_size(cases));
    json_array_foreach(cases, i, one) {
        assert_int_equal(json_unpack(one, "[sos]", &message, &values, &expected), 0);
        assert_string_equal(message_render(message, values, text, sizeof text), expected);
        for (size_t size = 1; size <= strlen(expected); size++) {
            json_auto_t *valid = json_string(message_render(message, values, text, size));
            assert_true(valid && strlen(text) < size && !strncmp(text, expected, strlen(text)));
        }
    }
    json_auto_t *figures = notice_values("n", 1536, "bad", "\xff");
    message_render("{n:size} {n:duration} {bad}", figures, text, sizeof text);
    assert_string_equal(text, "1.5 KiB 1.5 s ?");
}

static void
test_plurals(void **state)
{
    static const struct {
        int ok;
        bool snapshots;
        const char *text;
    } cases[] = {
        { 1, false, "backup job j: 1 guest backed up" },
        { 2, false, "backup job j: 2 guests backed up" },
        { 1, true, "snapshot job j: 1 snapshot taken" },
        { 0, true, "snapshot job j: 0 snapshots taken" },
    };
    char text[100];
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        json_auto_t *values = notice_values("job", "j", "ok", cases[i].ok, "snapshots",
                                            cases[i].snapshots);
        message_render(event_kinds[EVENT_JOB_DONE].message, values, text, sizeof text);
        assert_string_equal(text, cases[i].text);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_identity_of_texts),
        cmocka_unit_test(test_identity),
        cmocka_unit_test(test_undeclared_subjects_are_dropped),
        cmocka_unit_test(test_older_text_never_gets_subjects),
        cmocka_unit_test(test_gaining_details_neither_repeats_nor_clears),
        cmocka_unit_test(test_messages),
        cmocka_unit_test(test_plurals),
        cmocka_unit_test(test_syslog_url),
        cmocka_unit_test(test_random_alarms_outages_and_handovers),
        cmocka_unit_test(test_alarm_comes_back_after_a_lost_clearing),
        cmocka_unit_test(test_a_new_sender_clears_what_it_has_witnessed),
        cmocka_unit_test(test_delay_and_absent_host),
        cmocka_unit_test(test_storm_fits_the_settings),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

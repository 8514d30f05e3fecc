/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Run records over a control socket that answers like mount.botella's. */
#include "tests/test.h"

#include "base/scope.h"
#include "hypervisor/run_record_rpc.h"
#include "tests/hypervisor/wait.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define OUR_UUID "6f2a3b1c-0d4e-4f5a-8b9c-1d2e3f405162"

static qb_loop_t *loop;
static struct rpc_verbs *verbs;
static struct rpc_server *server;
static struct rpc_conn *conn;
static char path[64];

/* What the "daemon" does next, and what it was asked. */
static int answer_error;
static const char *shown, *answer = "{}";
static char asked[256];

static void
on_call(struct rpc_request *request, json_t *args, void *data)
{
    (void)data;
    if (!strcmp(rpc_request_verb(request), "guest.show")) {
        if (shown)
            rpc_request_result(request, json_loads(shown, 0, NULL));
        else
            rpc_request_error(request, -ENOENT, "no such guest");
        return;
    }
    char *text = json_dumps(args, JSON_COMPACT | JSON_SORT_KEYS);
    snprintf(asked, sizeof asked, "%s %s", rpc_request_verb(request), text);
    free(text);
    if (answer_error)
        rpc_request_error(request, answer_error, "volume fast: it is so");
    else
        rpc_request_result(request, json_loads(answer, 0, NULL));
}

static struct rpc_conn *
find_conn(void *context, const char *volume)
{
    (void)context;
    return strcmp(volume, "/vmfs/fast") ? NULL : conn;
}

struct outcome {
    bool done;
    int error;
    struct run_record_state state;
    char why[256];
};

static void
on_done(void *arg, int error, const struct run_record_state *state, const char *why)
{
    struct outcome *outcome = arg;
    assert_false(outcome->done);
    outcome->done = true;
    outcome->error = error;
    outcome->state = *state;
    snprintf(outcome->why, sizeof outcome->why, "%s", why);
}

static struct run_record_rpc rpc = { .conn = find_conn, .host_uuid = OUR_UUID };

static struct outcome
wait_for(struct outcome *outcome)
{
    assert_false(outcome->done); /* never from within */
    assert_true(wait_until(loop, wait_flag, &outcome->done, 5000));
    return *outcome;
}

#define DO(operation, ...) ({ struct outcome o_ = { 0 };                                                               \
    run_record_rpc_ops.operation(&rpc, "/vmfs/fast", "web1", ##__VA_ARGS__, on_done, &o_); wait_for(&o_); })

static void
operations_are_calls(void **state)
{
    (void)state;
    answer_error = 0;
    const char *disks[] = { "a.img", "b.img" };
    assert_int_equal(DO(prepare, "UUID", disks, 2).error, 0);
    assert_string_equal(asked, "guest.prepare {\"disks\":[\"a.img\",\"b.img\"],\"name\":\"web1\",\"uuid\":\"UUID\"}");
    assert_false(DO(prepare_and_take, "UUID", disks, 2).state.ours); /* an older mount.botella */
    assert_non_null(strstr(asked, "\"take\":true"));
    answer = "{\"taken\": {\"phase\": \"held\", \"mine\": true, \"held\": true,"
             " \"wanted\": \"stopped\", \"owner\": {\"alive\": true}}}";
    struct outcome outcome = DO(prepare_and_take, "UUID", disks, 2);
    assert_true(outcome.state.ours && outcome.state.stopped);
    answer = "{}";
    outcome = DO(take);
    assert_string_equal(asked, "guest.take {\"name\":\"web1\"}");
    assert_true(outcome.error == 0 && outcome.state.ours && outcome.state.phase == RUN_RECORD_HELD);
    outcome = DO(grant, "OTHER-UUID");
    assert_string_equal(asked, "guest.grant {\"name\":\"web1\",\"to\":\"OTHER-UUID\"}");
    assert_int_equal(outcome.state.phase, RUN_RECORD_GRANTED);
    assert_int_equal(DO(accept).state.phase, RUN_RECORD_HELD);
    assert_int_equal(DO(give_back).state.phase, RUN_RECORD_RETURNED);
    assert_true(DO(take_back).state.ours);
    assert_int_equal(DO(set_wanted, true, "root").error, 0);
    assert_string_equal(asked, "guest.set_wanted {\"by\":\"root\",\"name\":\"web1\",\"wanted\":\"running\"}");
    assert_int_equal(DO(write_config, "{}").error, 0);
    assert_int_equal(DO(publish).error, 0);
    assert_string_equal(asked, "guest.checkpoint {\"name\":\"web1\"}");
    const struct run_record_disk served = { .file = "a.img", .socket = "/run/a.sock", .user = 7, .serial = "s", .discard = true };
    assert_int_equal(DO(serve, &served).error, 0);
    assert_string_equal(asked, "disk.serve {\"discard\":true,\"file\":\"a.img\",\"guest\":\"web1\",\"read_only\":false,\"serial\":\"s\","
                               "\"socket\":\"/run/a.sock\",\"tell_errors\":false,\"user\":7}");
    outcome = DO(release);
    assert_false(outcome.state.ours);
    assert_int_equal(outcome.state.phase, RUN_RECORD_FREE);
}

static void
on_bypass(void *arg, const char *id, unsigned block_bytes, const char *why)
{
    struct outcome *outcome = arg;
    outcome->done = true;
    outcome->error = id ? (int)block_bytes : -1;
    snprintf(outcome->why, sizeof outcome->why, "%s", id ? id : why);
}

static void
a_way_past_the_mount_is_asked_for(void **state)
{
    (void)state;
    struct outcome answered = { 0 }, refused = { 0 }, alone = { 0 };
    answer_error = 0;
    answer = "{\"id\": \"BOTELLA-1\", \"block_bytes\": 4096}";
    run_record_rpc_ops.bypass(&rpc, "/vmfs/fast", "web1", "a.img", on_bypass, &answered);
    wait_for(&answered);
    assert_string_equal(asked, "bypass.expect {\"path\":\"vms/web1/a.img\"}");
    assert_int_equal(answered.error, 4096);
    assert_string_equal(answered.why, "BOTELLA-1");
    answer = "{\"refused\": \"it has holes\"}";
    run_record_rpc_ops.bypass(&rpc, "/vmfs/fast", "web1", "a.img", on_bypass, &refused);
    assert_string_equal(wait_for(&refused).why, "it has holes");
    answer = "{}";
    run_record_rpc_ops.bypass(&rpc, "/vmfs/slow", "web1", "a.img", on_bypass, &alone);
    assert_int_equal(wait_for(&alone).error, -1);
}

static void
what_only_a_person_starts_is_told(void **state)
{
    static const struct { const char *wanted, *by; bool given_up, copied; } cases[] = {
        { "stopped", RUN_RECORD_GIVEN_UP, true, false }, { "running", RUN_RECORD_GIVEN_UP, false, false },
        { "stopped", RUN_RECORD_COPIED, false, true }, { "running", RUN_RECORD_COPIED, false, false },
        { "stopped", "root", false, false },
    };
    (void)state;
    assert_true(strlen(RUN_RECORD_GIVEN_UP) < 35);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct run_record_state record;
        json_t *json = json_pack("{s:s, s:s, s:s, s:i, s:n}", "phase", "held", "wanted", cases[i].wanted, "wanted_by", cases[i].by,
                                 "deaths_next", 4, "owner");
        assert_int_equal(run_record_from_json(json, OUR_UUID, &record), 0);
        assert_int_equal(record.given_up, cases[i].given_up);
        assert_int_equal(record.copied, cases[i].copied);
        assert_int_equal(record.deaths, 4);
        json_decref(json);
    }
}

static void
refusals_say_who(void **state)
{
    (void)state;
    answer_error = BOT_ELOCKED;
    shown = "{\"phase\":\"held\",\"mine\":false,\"held\":false,\"sequence\":7,\"other\":null,"
            "\"owner\":{\"slot\":1,\"generation\":3,\"alive\":true,\"host\":\"h2\"}}";
    struct outcome outcome = DO(take);
    assert_int_equal(outcome.error, BOT_ELOCKED);
    assert_string_equal(outcome.state.owner, "h2");
    assert_string_equal(outcome.why, "volume fast: it is so");
    shown = NULL;
    assert_int_equal(DO(take).error, BOT_ELOCKED);
    answer_error = BOT_ENOTRUNNING;
    assert_int_equal(DO(release).error, BOT_ESTALE);
    answer_error = BOT_ERUNNING;
    assert_int_equal(DO(take).error, 0);
    answer_error = BOT_EFENCED;
    assert_int_equal(DO(accept).error, BOT_EFENCED);
    answer_error = 0;
}

static void
records_are_read(void **state)
{
    (void)state;
    static const struct { const char *json; enum run_record_phase phase; bool ours,
                          to_us; const char *owner; } cases[] = {
        { "{\"phase\":\"held\",\"mine\":true,\"held\":true,\"owner\":{\"alive\":true,\"host\":\"h1\"},\"other\":null}",
          RUN_RECORD_HELD, true, false, "h1" },
        /* kept in memory, but nobody runs it */
        { "{\"phase\":\"held\",\"mine\":true,\"held\":false,\"owner\":{\"alive\":true,\"host\":\"h1\"},\"other\":null}",
          RUN_RECORD_FREE, false, false, "" },
        { "{\"phase\":\"held\",\"mine\":false,\"held\":false,\"owner\":{\"alive\":false,\"host\":\"h2\"},"
          "\"other\":null}",
          RUN_RECORD_FREE, false, false, "" },
        { "{\"phase\":\"held\",\"mine\":false,\"held\":false,\"owner\":null,\"other\":null}", RUN_RECORD_FREE, false,
          false,
          "" },
        { "{\"phase\":\"granted\",\"mine\":true,\"held\":false,\"owner\":{\"alive\":true,\"host\":\"h1\"},"
          "\"other\":{\"alive\":true,\"host\":\"h2\",\"host_uuid\":\"0\"}}", RUN_RECORD_GRANTED, true, false, "h1" },
        { "{\"phase\":\"granted\",\"mine\":false,\"held\":false,\"owner\":{\"alive\":true,\"host\":\"h2\"},"
          "\"other\":{\"alive\":true,\"host\":\"h1\",\"host_uuid\":\"" OUR_UUID "\"}}", RUN_RECORD_GRANTED, false, true,
              "h2" },
        /* granted to an earlier life of this host */
        { "{\"phase\":\"granted\",\"mine\":false,\"held\":false,\"owner\":{\"alive\":true,\"host\":\"h2\"},"
          "\"other\":{\"alive\":false,\"host\":\"h1\",\"host_uuid\":\"" OUR_UUID "\"}}", RUN_RECORD_GRANTED, false,
              false, "h2" },
        { "{\"phase\":\"returned\",\"mine\":true,\"held\":false,\"owner\":{\"alive\":true},\"other\":{\"alive\":true}}",
          RUN_RECORD_RETURNED, true, false, "(unknown)" },
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        shown = cases[i].json;
        struct outcome outcome = DO(read);
        if (outcome.error || outcome.state.phase != cases[i].phase || outcome.state.ours != cases[i].ours ||
            outcome.state.granted_to_us != cases[i].to_us || strcmp(outcome.state.owner, cases[i].owner))
            fail_msg("case %d: %s %s", (int)i, run_record_phase_name(outcome.state.phase), outcome.state.owner);
    }
    shown = NULL;
    assert_int_equal(DO(read).state.phase, RUN_RECORD_FREE);
    shown = "{\"phase\":\"stolen\"}";
    assert_int_equal(DO(read).error, BOT_EPROTO);
    shown = "[]";
    assert_int_equal(DO(read).error, BOT_EPROTO);
}

static void
without_a_connection_it_is_told(void **state)
{
    (void)state;
    struct outcome outcome = { 0 };
    run_record_rpc_ops.take(&rpc, "/vmfs/away", "web1", on_done, &outcome);
    assert_int_equal(wait_for(&outcome).error, -ENOTCONN);
    assert_non_null(strstr(outcome.why, "mount.botella of /vmfs/away"));
    outcome = (struct outcome){ 0 };
    run_record_rpc_ops.read(&rpc, "/vmfs/away", "web1", on_done, &outcome);
    assert_int_equal(wait_for(&outcome).error, -ENOTCONN);
    /* The daemon dies with a call under way. */
    struct outcome lost = { 0 };
    run_record_rpc_ops.take(&rpc, "/vmfs/fast", "web1", on_done, &lost);
    rpc_server_close(server);
    server = NULL;
    assert_int_equal(wait_for(&lost).error, BOT_EUNKNOWN);
    conn = NULL; /* gone by itself */
}

static int
set_up(void **state)
{
    (void)state;
    static const char *const names[] = {
        "guest.prepare", "guest.take", "guest.release", "guest.grant", "guest.accept", "guest.give_back",
            "guest.take_back",
        "guest.show", "guest.set_wanted", "guest.checkpoint", "bypass.expect", "disk.serve", "guest.write_config",
    };
    loop = rpc.loop = qb_loop_create();
    verbs = rpc_verbs_new();
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        assert_int_equal(rpc_verbs_add(verbs, names[i], on_call, NULL), 0);
    snprintf(path, sizeof path, "/tmp/botella-record-%d", (int)getpid());
    assert_int_equal(rpc_server_open(loop, path, verbs, &server), 0);
    struct rpc_conn_config config = { .loop = loop };
    assert_int_equal(rpc_connect_unix(path, &config, &conn), 0);
    return 0;
}

static int
tear_down(void **state)
{
    (void)state;
    char lock[80];
    rpc_conn_close(conn);
    rpc_server_close(server);
    rpc_verbs_free(verbs);
    qb_loop_destroy(loop);
    snprintf(lock, sizeof lock, "%s.lock", path);
    unlink(lock);
    return 0;
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(operations_are_calls), cmocka_unit_test(a_way_past_the_mount_is_asked_for),
        cmocka_unit_test(what_only_a_person_starts_is_told),
        cmocka_unit_test(refusals_say_who), cmocka_unit_test(records_are_read),
        cmocka_unit_test(without_a_connection_it_is_told),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}

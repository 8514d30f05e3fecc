/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One operation is one call; when it is refused because of the record's state, guest.show follows, so that people are
 * told who holds it.  Without a connection an operation ends with -ENOTCONN, from the loop like all others.
 *
 * mount.botella says BOT_ERUNNING when a record that is to be taken is held by itself, which is what was wanted, and
 * BOT_ENOTRUNNING when one that is to be given away is not held.
 */
#include "hypervisor/run_record_rpc.h"

#include "base/loop.h"
#include "base/scope.h"
#include "base/time_limit.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define TIMEOUT_MS 30000    /* longer than a drain of writes and a wait for another host's lock */

struct call {
    const struct run_record_rpc *rpc;
    char volume[512], guest[64];
    enum run_record_phase phase;    /* what it comes to when it succeeds */
    bool ours;
    bool take, read;
    run_record_done *done;
    void *arg;
    int error;
    char why[256];
};

static void
finish(struct call *call, int error, const struct run_record_state *state, const char *why)
{
    call->done(call->arg, error, state, why);
    free(call);
}

/* --- what guest.show says ----------------------------------------------------------------------------------------- */

static void
host_name(const json_t *host, char to[64])
{
    const char *name = json_string_value(json_object_get(host, "host"));
    snprintf(to, 64, "%s", name ? name : json_is_object(host) ? "(unknown)" : "");
}

int
run_record_from_json(const json_t *json, const char *host_uuid, struct run_record_state *ret_state)
{
    const char *phase = rpc_args_text(json, "phase");
    const json_t *owner = json_object_get(json, "owner"), *other = json_object_get(json, "other");
    struct run_record_state state = { 0 };
    if (!phase || run_record_phase_parse(phase, &state.phase))
        return BOT_EPROTO;
    state.sequence = (uint64_t)json_integer_value(json_object_get(json, "sequence"));
    state.parked = run_record_is_parked(rpc_args_text(json, "wanted_by"));
    state.deaths = (unsigned)json_integer_value(json_object_get(json, "deaths_next"));
    const char *wanted = rpc_args_text(json, "wanted"), *by = rpc_args_text(json, "wanted_by");
    state.wanted = wanted && strcmp(wanted, "running") == 0;
    state.stopped = wanted && strcmp(wanted, "stopped") == 0;
    state.given_up = state.stopped && by && strcmp(by, RUN_RECORD_GIVEN_UP) == 0;
    state.copied = state.stopped && by && strcmp(by, RUN_RECORD_COPIED) == 0;
    bool mine = json_is_true(json_object_get(json, "mine")), held = json_is_true(json_object_get(json, "held"));
    host_name(owner, state.owner);
    host_name(other, state.other);
    /* Kept in memory for a while after use, or left by a dead life: nobody runs it. */
    bool dead = json_is_object(owner) && !json_is_true(json_object_get(owner, "alive"));
    if (state.phase == RUN_RECORD_HELD && (!json_is_object(owner) || dead || (mine && !held)))
        state.phase = RUN_RECORD_FREE;
    state.ours = mine && (held || state.phase != RUN_RECORD_HELD) && state.phase != RUN_RECORD_FREE;
    const char *uuid = json_string_value(json_object_get(other, "host_uuid"));
    state.granted_to_us = state.phase == RUN_RECORD_GRANTED && uuid && host_uuid && !strcasecmp(uuid, host_uuid) &&
                          json_is_true(json_object_get(other, "alive"));
    if (state.phase == RUN_RECORD_FREE)
        state.owner[0] = state.other[0] = '\0';
    *ret_state = state;
    return 0;
}

static void
on_show(void *data, const struct rpc_answer *answer)
{
    struct call *call = data;
    struct run_record_state state = { 0 };
    int error = answer->error;
    if (error == -ENOENT && call->read) { /* it was never started: there is no record yet */
        finish(call, 0, &state, "");
        return;
    }
    if (!error)
        error = run_record_from_json(answer->result, call->rpc->host_uuid, &state);
    if (call->read)
        finish(call, error, &state, error ? answer->message : "");
    else
        finish(call, call->error, &state, call->why);
}

static void
show(struct call *call)
{
    struct rpc_conn *conn = call->rpc->conn(call->rpc->context, call->volume);
    struct rpc_callback callback = { .done = on_show, .data = call };
    int error = conn ? rpc_conn_call(conn, "guest.show", json_pack("{s:s}", "name", call->guest), TIMEOUT_MS, &callback)
                     : -ENOTCONN;
    if (error)
        finish(call, call->read ? error : call->error, &(struct run_record_state){ 0 },
               call->read ? bot_strerror(error) : call->why);
}

/* --- operations --------------------------------------------------------------------------------------------------- */

static void
on_answer(void *data, const struct rpc_answer *answer)
{
    struct call *call = data;
    int error = answer->error;
    if (call->take && error == BOT_ERUNNING)
        error = 0;
    if (!call->take && error == BOT_ENOTRUNNING)
        error = BOT_ESTALE;
    if (!error) {
        struct run_record_state state = { .phase = call->phase, .ours = call->ours };
        const json_t *taken = json_object_get(answer->result, "taken");
        if (taken && run_record_from_json(taken, call->rpc->host_uuid, &state))
            state.ours = false;
        finish(call, 0, &state, "");
        return;
    }
    call->error = error;
    snprintf(call->why, sizeof call->why, "%s", answer->message);
    if (error == BOT_ELOCKED || error == BOT_ESTALE)
        show(call);
    else
        finish(call, error, &(struct run_record_state){ 0 }, call->why);
}

static void
not_sent(void *data)
{
    struct call *call = data;
    finish(call, call->error, &(struct run_record_state){ 0 }, call->why);
}

static void
read_soon(void *data)
{
    show(data);
}

static struct call *
new_call(void *context, const char *volume, const char *guest, run_record_done *done, void *arg)
{
    struct call *call = calloc(1, sizeof *call);
    if (!call)
        return NULL;
    *call = (struct call){ .rpc = context, .done = done, .arg = arg };
    snprintf(call->volume, sizeof call->volume, "%s", volume);
    snprintf(call->guest, sizeof call->guest, "%s", guest);
    return call;
}

/* Sends 'verb' with 'args' (taken over).  Without memory for the call there is nothing to end it with: that is a
 * crash. */
static void
send_call(struct call *call, const char *verb, json_t *args)
{
    assert(call);
    struct rpc_conn *conn = call->rpc->conn(call->rpc->context, call->volume);
    struct rpc_callback callback = { .done = on_answer, .data = call };
    int error = conn && args ? rpc_conn_call(conn, verb, args, TIMEOUT_MS, &callback) : conn ? -ENOMEM : -ENOTCONN;
    if (!conn)
        json_decref(args);
    if (!error)
        return;
    call->error = error;
    snprintf(call->why, sizeof call->why, "mount.botella of %.160s cannot be reached: %s", call->volume,
             bot_strerror(error));
    if (loop_soon(call->rpc->loop, not_sent, call, NULL))
        not_sent(call);
}

static json_t *
named(const char *guest)
{
    return json_pack("{s:s}", "name", guest);
}

static void
send_prepare(struct call *call, const char *uuid, const char *const *disks, size_t disk_count, bool take)
{
    json_t *list = json_array();
    assert(call);
    for (size_t i = 0; i < disk_count; i++)
        (void)json_array_append_new(list, json_string(disks[i]));
    json_t *args = json_pack("{s:s, s:s, s:o}", "name", call->guest, "uuid", uuid, "disks", list);
    if (take)
        (void)json_object_set_new(args, "take", json_true());
    send_call(call, "guest.prepare", args);
}

static void
prepare(void *context, const char *volume, const char *guest, const char *uuid,
        const char *const *disks, size_t disk_count, run_record_done *done, void *arg)
{
    send_prepare(new_call(context, volume, guest, done, arg), uuid, disks, disk_count, false);
}

static void
prepare_and_take(void *context, const char *volume, const char *guest, const char *uuid,
                 const char *const *disks, size_t disk_count, run_record_done *done, void *arg)
{
    send_prepare(new_call(context, volume, guest, done, arg), uuid, disks, disk_count, true);
}

#define OPERATION(function, verb, phase_after, ours_after, is_take)                                                    \
    static void                                                                                                        \
    function(void *context, const char *volume, const char *guest, run_record_done *done, void *arg)                   \
    {                                                                                                                  \
        struct call *call = new_call(context, volume, guest, done, arg);                                               \
        assert(call);                                                                                                  \
        call->phase = phase_after;                                                                                     \
        call->ours = ours_after;                                                                                       \
        call->take = is_take;                                                                                          \
        send_call(call, verb, named(guest));                                                                           \
    }
OPERATION(take, "guest.take", RUN_RECORD_HELD, true, true)
OPERATION(release, "guest.release", RUN_RECORD_FREE, false, false)
OPERATION(accept_grant, "guest.accept", RUN_RECORD_HELD, true, false)
OPERATION(give_back, "guest.give_back", RUN_RECORD_RETURNED, false, false)
OPERATION(take_back, "guest.take_back", RUN_RECORD_HELD, true, false)
OPERATION(publish, "guest.checkpoint", RUN_RECORD_HELD, true, false)

static void
grant(void *context, const char *volume, const char *guest, const char *host, run_record_done *done, void *arg)
{
    struct call *call = new_call(context, volume, guest, done, arg);
    assert(call);
    call->phase = RUN_RECORD_GRANTED;
    call->ours = true;
    send_call(call, "guest.grant", json_pack("{s:s, s:s}", "name", guest, "to", host));
}

static void
read_record(void *context, const char *volume, const char *guest, run_record_done *done, void *arg)
{
    struct call *call = new_call(context, volume, guest, done, arg);
    assert(call);
    call->read = true;
    if (loop_soon(call->rpc->loop, read_soon, call, NULL))
        read_soon(call);
}

static void
set_wanted(void *context, const char *volume, const char *guest, bool running, const char *by, run_record_done *done,
           void *arg)
{
    send_call(new_call(context, volume, guest, done, arg), "guest.set_wanted",
              json_pack("{s:s, s:s, s:s}", "name", guest, "wanted", running ? "running" : "stopped", "by", by));
}

static void
write_config(void *context, const char *volume, const char *guest, const char *text, run_record_done *done, void *arg)
{
    send_call(new_call(context, volume, guest, done, arg), "guest.write_config",
              json_pack("{s:s, s:s}", "name", guest, "text", text));
}

static void
serve(void *context, const char *volume, const char *guest, const struct run_record_disk *disk, run_record_done *done, void *arg)
{
    send_call(new_call(context, volume, guest, done, arg), "disk.serve",
              json_pack("{s:s, s:s, s:s, s:I, s:s, s:b, s:b, s:b}", "guest", guest, disk->path ? "path" : "file",
                        disk->path ? disk->path : disk->file, "socket", disk->socket, "user",
                        (json_int_t)disk->user, "serial", disk->serial, "read_only", disk->read_only, "discard", disk->discard,
                        "tell_errors", disk->tell_errors));
}

struct disk_call {
    run_record_answer *done;
    void *arg;
};

static void
on_disk_call(void *data, const struct rpc_answer *answer)
{
    struct disk_call *call = data;
    call->done(call->arg, answer->error, answer->result, answer->error ? answer->message : "");
    free(call);
}

static int
disk_call(void *context, const char *volume, const char *verb, json_t *args, uint64_t timeout_ms, run_record_answer *done, void *arg)
{
    const struct run_record_rpc *rpc = context;
    struct rpc_conn *conn = rpc->conn(rpc->context, volume);
    struct disk_call *call = conn && args ? malloc(sizeof *call) : NULL;
    if (!call) {
        json_decref(args);
        return conn ? -ENOMEM : -ENOTCONN;
    }
    *call = (struct disk_call){ done, arg };
    timeout_ms = time_limit_volume_call_ms(verb, args, timeout_ms);
    int error = rpc_conn_call(conn, verb, args, timeout_ms, &(struct rpc_callback){ .done = on_disk_call, .data = call });
    if (error)
        free(call);
    return error;
}

/* --- ways past the mount ------------------------------------------------------------------------------------------------------ */

struct bypass_call {
    run_record_bypass_done *done;
    void *arg;
};

static void
on_bypass(void *data, const struct rpc_answer *answer)
{
    struct bypass_call *call = data;
    const char *id = rpc_args_text(answer->result, "id"), *refused = rpc_args_text(answer->result, "refused");
    json_int_t block_bytes = json_integer_value(json_object_get(answer->result, "block_bytes"));
    call->done(call->arg, answer->error ? NULL : id, (unsigned)block_bytes, answer->error ? answer->message : refused ? refused : "");
    free(call);
}

static void
no_bypass(void *data)
{
    on_bypass(data, &(struct rpc_answer){ .error = -ENOTCONN, .message = "mount.botella cannot be reached" });
}

static void
bypass(void *context, const char *volume, const char *guest, const char *file, run_record_bypass_done *done, void *arg)
{
    const struct run_record_rpc *rpc = context;
    struct bypass_call *call = malloc(sizeof *call);
    char path[1024];
    assert(call);
    *call = (struct bypass_call){ .done = done, .arg = arg };
    snprintf(path, sizeof path, "vms/%s/%s", guest, file);
    struct rpc_conn *conn = rpc->conn(rpc->context, volume);
    struct rpc_callback callback = { .done = on_bypass, .data = call };
    int error = conn ? rpc_conn_call(conn, "bypass.expect", json_pack("{s:s}", "path", path), TIMEOUT_MS, &callback) : -ENOTCONN;
    if (error && loop_soon(rpc->loop, no_bypass, call, NULL))
        no_bypass(call);
}

const struct run_record_ops run_record_rpc_ops = {
    .prepare = prepare, .take = take, .release = release, .grant = grant, .accept = accept_grant,
    .prepare_and_take = prepare_and_take, .give_back = give_back,
    .take_back = take_back, .read = read_record, .set_wanted = set_wanted, .write_config = write_config,
    .publish = publish, .serve = serve, .disk_call = disk_call, .bypass = bypass,
};

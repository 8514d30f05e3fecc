/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/cmd/storage_session.h"

#include "api/args.h"
#include "base/table.h"
#include "cli/cmd/volumes_here.h"
#include "cli/credentials.h"
#include "cli/interrupt.h"
#include "cli/run.h"
#include "storage/calls.h"
#include "storage/volumes.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PING_MS 2000

/* ---- progress and Ctrl-C ---- */

static void
on_interrupt(void *data)
{
    struct command *command = ((struct storage_session *)data)->command;
    command_hooks(command).ready(command);
}

static void
warn(struct storage_session *session, const char *text)
{
    if (json_object_get(session->warned, text))
        return;
    json_object_set_new(session->warned, text, json_true());
    command_end_progress(session->command);
    fprintf(stderr, "botella: %s\n", text);
}

static void
on_progress(void *data, json_t *body)
{
    struct storage_session *session = data;
    if (rpc_args_text(body, "warning"))
        warn(session, rpc_args_text(body, "warning"));
    else
        command_hooks(session->command).progress(session->command, body);
}

/* ---- through botellad, or directly ---- */

static void
drop_daemon(struct storage_session *session)
{
    rpc_client_close(session->daemon);
    session->daemon = NULL;
}

static bool
daemon_responds(struct storage_session *session)
{
    json_t *pong = NULL;
    int error = rpc_client_call(session->daemon, "rpc.ping", NULL, PING_MS, NULL, &pong);
    json_decref(pong);
    if (error)
        warn(session, "botellad does not respond; continuing without it");
    return !error;
}

static void
connect_daemon(struct storage_session *session)
{
    if (!credentials_connect(&session->host, &session->daemon) && !daemon_responds(session))
        drop_daemon(session);
}

static struct storage_op
op_of(struct storage_session *session)
{
    return (struct storage_op){
        .run_dir = session->host.run_dir,
        .state_dir = session->host.state_dir,
        .cancel_fd = -1,
        .progress = on_progress,
        .data = session,
    };
}

static int
call_directly(struct storage_session *session, const char *call, const json_t *args,
              json_t **ret_result)
{
    struct storage_op op = op_of(session);
    if (credentials_are_limited(&session->host))
        return command_fail(session->command, -EACCES,
                            "botellad cannot answer this now, and only root can do without it");
    if (json_flag(args, "no_wait"))
        return command_fail(session->command, BOT_EREFUSED,
                            "--no-wait needs botellad, which is unavailable on this host");
    int error = storage_run(&op, call, args, ret_result);
    storage_op_clear(&op);
    command_end_progress(session->command);
    return error ? command_fail(session->command, error, "%s", op.op.why)
                 : run_cut_page(session->command, ret_result);
}

/* Returns 0 or a negative error. */
static int
call_daemon(struct storage_session *session, const struct api_verb *verb, json_t *args,
            json_t **ret_result)
{
    struct command *command = session->command;
    if (api_is_task(verb, args) && !json_flag(args, "no_wait"))
        interrupt_cancels_task(command);
    const struct rpc_client_hooks hooks = {
        .progress = on_progress,
        .ready = command->interrupted ? on_interrupt : NULL,
        .fd = command->interrupt_fd,
        .data = session,
    };
    int error = rpc_client_call(session->daemon, verb->call, json_incref(args), 0, &hooks,
                                ret_result);
    interrupt_restore(command);
    command_end_progress(command);
    return error;
}

static bool
is_query(const struct api_verb *verb, const json_t *args)
{
    return !api_mutates(verb, args) && !api_is_task(verb, args);
}

/* A change or a task that botellad may have begun is never repeated. */
static bool
may_repeat(struct storage_session *session, const struct api_verb *verb, const json_t *args,
           int error)
{
    if (error == -ENOSYS)
        return true;
    if (!is_query(verb, args))
        return false;
    return error == -EMSGSIZE || error == -ESHUTDOWN ||
           (error == BOT_EUNKNOWN && !daemon_responds(session));
}

/* botellad relays a query if it has not yet noticed that the volume is mounted here too. */
static bool
was_misrouted(struct storage_session *session, const json_t *args, const json_t *result)
{
    if (!json_object_get(result, "answered_by"))
        return false;
    struct storage_op op = op_of(session);
    json_t *volume = storage_volume(&op, args);
    bool is_here = volume != NULL;
    json_decref(volume);
    storage_op_clear(&op);
    if (is_here)
        warn(session, "the volume is mounted on this host after all; asking it directly");
    return is_here;
}

int
storage_session_call(struct storage_session *session, const char *call, json_t *args,
                     json_t **ret_result)
{
    const struct api_verb *verb = api_verb_by_call(call);
    const char *task = session->command->task;
    char why[STORAGE_MESSAGE_SIZE];
    if (!session->daemon)
        return call_directly(session, call, args, ret_result);
    int error = call_daemon(session, verb, args, ret_result);
    if (!error && is_query(verb, args) && was_misrouted(session, args, *ret_result)) {
        json_decref(*ret_result);
        return call_directly(session, call, args, ret_result);
    }
    if (!error)
        return 0;
    snprintf(why, sizeof why, "%s", rpc_client_message(session->daemon));
    if (may_repeat(session, verb, args, error)) {
        drop_daemon(session);
        return call_directly(session, call, args, ret_result);
    }
    int code = command_fail(session->command, error, "%s", why);
    if (code == EXIT_UNKNOWN && task[0])
        fprintf(stderr, "For the outcome: botella task wait %s\n", task);
    return code;
}

int
storage_session_plan(struct storage_session *session, const char *call, json_t *args,
                     json_t **ret_result)
{
    json_t *dry = json_copy(args);
    json_object_set_new(dry, "dry_run", json_true());
    int code = storage_session_call(session, call, dry, ret_result);
    json_decref(dry);
    if (code)
        return code;
    json_t *plan = json_object_get(*ret_result, "plan");
    json_object_set_new(args, "plan", plan ? json_incref(plan) : json_array());
    return 0;
}

int
storage_session_report(struct storage_session *session, json_t *result, const char *key,
                       verb_formatter *show)
{
    const char *message;
    int error = api_incomplete(result, &message);
    json_t *shown = json_copy(key ? json_object_get(result, key) : result);
    json_object_del(shown, "warnings");
    json_object_del(shown, "incomplete");
    json_object_del(shown, "plan");
    int code = command_show(session->command, shown, show);
    if (!code && error)
        code = command_fail(session->command, error, "%s", message);
    json_decref(result);
    return code;
}

/* ---- whole verbs ---- */

static int
run_session(struct storage_session *session, storage_runner *run)
{
    struct command *command = session->command;
    json_t *args = NULL;
    int code = volumes_host(command, &session->host);
    if (code)
        return code;
    code = run_args(command, &args);
    if (!code) {
        session->warned = json_object();
        connect_daemon(session);
        code = run(session, args);
    }
    drop_daemon(session);
    json_decref(session->warned);
    json_decref(args);
    host_clear(&session->host);
    return code;
}

int
storage_session_run(struct command *command, storage_runner *run)
{
    return run_session(&(struct storage_session){ .command = command }, run);
}

static int
call_and_report(struct storage_session *session, json_t *args)
{
    json_t *result = NULL;
    int code = storage_session_call(session, session->command->verb->call, args, &result);
    return code ? code : storage_session_report(session, result, session->key, session->show);
}

int
storage_verb(struct command *command, const char *key, verb_formatter *show)
{
    struct storage_session session = { .command = command, .key = key, .show = show };
    return run_session(&session, call_and_report);
}

/* ---- VOLUME|SOURCE ---- */

static bool
is_same_source(const char *a, const char *b)
{
    struct stat one, other;
    if (!strcmp(a, b))
        return true;
    if (stat(a, &one) || stat(b, &other))
        return false;
    if (S_ISBLK(one.st_mode) && S_ISBLK(other.st_mode))
        return one.st_rdev == other.st_rdev;
    return one.st_dev == other.st_dev && one.st_ino == other.st_ino;
}

/* A relative path means something only in this process, so sources are compared here. */
static bool
is_mounted_here(struct storage_session *session, const char *name, json_t *args)
{
    struct storage_op op = op_of(session);
    json_t *volumes = storage_volumes(&op), *volume, *uuid = NULL;
    bool named = false;
    size_t i;
    json_array_foreach(volumes, i, volume) {
        named = named || storage_volume_is(volume, name);
        if (*json_str(volume, "source") && is_same_source(json_str(volume, "source"), name))
            uuid = json_object_get(volume, "uuid");
    }
    if (named || uuid)
        json_object_set_new(args, "volume", named ? rpc_json_text(name) : json_incref(uuid));
    json_decref(volumes);
    storage_op_clear(&op);
    return named || uuid;
}

bool
storage_session_is_mounted(struct storage_session *session, json_t *args)
{
    const char *name = session->command->args[0];
    json_t *volume = NULL;
    struct stat file;
    if (is_mounted_here(session, name, args))
        return true;
    if (!session->daemon || strstr(name, "://") || (!stat(name, &file) && !S_ISDIR(file.st_mode)))
        return false;
    json_object_set_new(args, "volume", rpc_json_text(name));
    int error = rpc_client_call(session->daemon, "volume.show", json_incref(args), 0, NULL,
                                &volume);
    json_decref(volume);
    return error != -ENOENT && error != -ENOSYS; /* the call itself reports any other error */
}

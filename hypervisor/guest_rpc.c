/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * From calls to wishes and back.  A request that waits is the argument of the wait; the answer is sent when that ends,
 * also when nobody is there any more to hear it.
 */
#include "hypervisor/guest_rpc.h"

#include "base/array_time.h"
#include "base/scope.h"
#include "base/table.h"
#include "hypervisor/guest_files.h"
#include "hypervisor/guest_priv.h"
#include "hypervisor/guest_rpc_priv.h"
#include "hypervisor/monitor/guest_agent.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define STOP_WAIT_MS 5000
#define STOP_CANCEL_MS 60000    /* for a migration to end */

/* Who asks, for people: a user of this host, or another host.  botellad's dispatcher has looked up the name. */
static void
say_peer(const struct rpc_peer *peer, char to[36])
{
    if (peer->user[0] && peer->kind == RPC_PEER_HOST)
        snprintf(to, 36, "%.17s@%.17s", peer->user, peer->host);
    else if (peer->user[0])
        snprintf(to, 36, "%.35s", peer->user);
    else if (peer->kind == RPC_PEER_HOST)
        snprintf(to, 36, "host %.30s", peer->host);
    else if (peer->kind == RPC_PEER_LOCAL && peer->uid == 0)
        snprintf(to, 36, "root");
    else
        snprintf(to, 36, "uid %u", (unsigned)peer->uid);
}

/* Finds the guest that the request is about, or answers with what is wrong and returns NULL. */
struct guest *
guest_rpc_guest(struct rpc_request *request, json_t *args, struct guest_host *host)
{
    char why[GUEST_WHY_SIZE] = "";
    struct guest *guest = NULL;
    const char *name = rpc_args_text(args, "guest");
    int error = name ? guest_get(host, name, rpc_args_text(args, "volume"), &guest, why, sizeof why) : -EINVAL;
    if (error) {
        rpc_request_error(request, error, "%s", name ? *why ? why : bot_strerror(error) : "\"guest\" is missing");
        return NULL;
    }
    return guest;
}

/* --- wishes ------------------------------------------------------------------------------------------------------- */

struct waiting {
    struct rpc_request *request;
    json_t *args;
    struct guest_host *host;
    char name[GUEST_NAME_SIZE];
    enum guest_event event;
    bool *answered;         /* while wish() is on the stack */
};

static json_t *
state_of(struct guest_host *host, const char *name)
{
    struct guest *guest = guest_find(host, name);
    return json_pack("{s:s, s:s}", "guest", name, "state",
                     guest_state_name(guest ? guest_machine(guest)->state : GUEST_STOPPED));
}

static json_t *
outcome_of(struct guest_host *host, const char *name, enum guest_event event)
{
    const struct guest *guest = guest_find(host, name);
    json_t *result = state_of(host, name);
    if (event == GUEST_EV_START && guest && guest->was_resumed)
        json_object_set_new(result, "resumed", json_true());
    if (event == GUEST_EV_SHUTDOWN_FORCE && guest && !guest_machine(guest)->powered_off)
        json_object_set_new(result, "warning",
                            json_string("it did not power off, so its power was cut"));
    return result;
}

/* A wish has failed; if the guest does not run here, its run record has the last word. */
static void
refuse(struct rpc_request *request, json_t *args, const struct guest_host *host, int error, const char *why)
{
    const struct guest_host_ops *ops = host->config.ops;
    if (error == BOT_ENOTRUNNING && ops && ops->elsewhere)
        ops->elsewhere(host->config.context, request, args);
    else
        rpc_request_error(request, error, "%s", why);
}

static void
on_wished(void *arg, int error, const char *why)
{
    struct waiting *waiting = arg;
    char text[GUEST_WHY_SIZE + GUEST_NAME_SIZE];
    snprintf(text, sizeof text, "guest %s: %s", waiting->name, why ? why : "");
    const struct guest *guest = guest_find(waiting->host, waiting->name);
    if (waiting->answered)
        *waiting->answered = true;
    if (error)
        refuse(waiting->request, waiting->args, waiting->host, error, text);
    else if (waiting->event == GUEST_EV_RESUME && guest && guest_machine(guest)->state == GUEST_PAUSED)
        rpc_request_error(waiting->request, BOT_EQEMU, "guest %s is still paused%s%s", waiting->name, guest->why[0] ? ": " : "", guest->why);
    else
        rpc_request_result(waiting->request, outcome_of(waiting->host, waiting->name, waiting->event));
    json_decref(waiting->args);
    free(waiting);
}

/* Makes a wish; answers when it has come true, or at once with 'no_wait'. */
static void
wish(struct rpc_request *request, json_t *args, struct guest_host *host, enum guest_event event)
{
    char why[4096] = "", by[36];
    bool answered = false;
    struct guest *guest = guest_rpc_guest(request, args, host);
    if (!guest)
        return;
    bool waits = !json_is_true(json_object_get(args, "no_wait"));
    struct waiting *waiting = waits ? calloc(1, sizeof *waiting) : NULL;
    if (waits && !waiting) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }
    if (waits) {
        *waiting = (struct waiting){ .request = request, .args = json_incref(args), .host = host, .event = event, .answered = &answered };
        snprintf(waiting->name, sizeof waiting->name, "%s", guest_name(guest));
    }
    say_peer(rpc_request_peer(request), by);
    if (json_is_true(json_object_get(args, "drain")))
        snprintf(by, sizeof by, RUN_RECORD_DRAINED);
    if (rpc_args_text(args, "parked_on"))
        run_record_parked_on(rpc_args_text(args, "parked_on"), by);
    int error = guest_wish_by(guest, event, by, waits ? on_wished : NULL, waiting, why, sizeof why);
    if (!error && event == GUEST_EV_START && !guest_is_down(guest))
        guest->discards_memory = json_is_true(json_object_get(args, "discard_memory"));
    if (error) {
        if (waiting)
            json_decref(waiting->args);
        free(waiting);
        refuse(request, args, host, error, *why ? why : bot_strerror(error));
    } else if (!waits) {
        rpc_request_result(request, state_of(host, guest_name(guest)));
    } else if (!answered) {
        waiting->answered = NULL;
        for (struct guest_waiter *waiter = guest->waiters; waiter; waiter = waiter->next)
            if (waiter->arg == waiting)
                waiter->request = request;
        rpc_request_progress(request, json_pack("{s:o}", "begun", state_of(host, guest_name(guest))));
    }
}

static void
handle_start(struct rpc_request *request, json_t *args, void *host)
{
    wish(request, args, host, GUEST_EV_START);
}

static void
handle_shutdown(struct rpc_request *request, json_t *args, void *host)
{
    bool force = json_is_true(json_object_get(args, "force"));
    wish(request, args, host, force ? GUEST_EV_SHUTDOWN_FORCE : GUEST_EV_SHUTDOWN);
}

struct waiting_stop {
    struct waiting_stop *next;
    struct rpc_request *request;
    json_t *args;
    uint64_t until_ms;
};

/* If QEMU ended now, the outcome of another command would be unknown. */
static bool
is_changing(struct guest_host *host, const json_t *args)
{
    const char *name = rpc_args_text(args, "guest");
    const struct guest *guest = name ? guest_find(host, name) : NULL;
    return guest && !guest_is_down(guest) && (guest->changing || guest->switching || guest->machine.state == GUEST_MIGRATING);
}

static void
handle_stop(struct rpc_request *request, json_t *args, void *data)
{
    struct guest_host *host = data;
    struct waiting_stop *stop = is_changing(host, args) ? malloc(sizeof *stop) : NULL;
    const struct guest *guest = stop ? guest_rpc_guest(request, args, host) : NULL;
    if (!stop) {
        wish(request, args, host, GUEST_EV_STOP);
    } else if (!guest) {
        free(stop);
    } else {
        const struct guest_host_ops *ops = host->config.ops;
        bool cancels = guest->machine.state == GUEST_MIGRATING && ops && ops->cancel_migration;
        *stop = (struct waiting_stop){ host->stops, request, json_copy(args), array_time_ms() + (cancels ? STOP_CANCEL_MS : STOP_WAIT_MS) };
        host->stops = stop;
        if (cancels)
            ops->cancel_migration(host->config.context, guest->name);
    }
}

void
guest_rpc_resume_stops(struct guest_host *host)
{
    for (struct waiting_stop **link = &host->stops, *stop; (stop = *link);) {
        if (!host->closing && is_changing(host, stop->args) && array_time_ms() < stop->until_ms) {
            link = &stop->next;
            continue;
        }
        *link = stop->next;
        const struct guest *guest = guest_find(host, rpc_args_text(stop->args, "guest"));
        if (host->closing) {
            rpc_request_error(stop->request, -ECANCELED, "botellad is stopping");
        } else if (!guest || guest_is_down(guest)) {
            guest_rpc_handle(stop->request, stop->args, host);
        } else {
            json_object_set_new(stop->args, "volume", json_string(guest->volume)); /* it may have moved */
            wish(stop->request, stop->args, host, GUEST_EV_STOP);
        }
        json_decref(stop->args);
        free(stop);
    }
}

static void
handle_reboot(struct rpc_request *request, json_t *args, void *host)
{
    wish(request, args, host, GUEST_EV_REBOOT);
}

static void
handle_reset(struct rpc_request *request, json_t *args, void *host)
{
    wish(request, args, host, GUEST_EV_RESET);
}

static void
handle_pause(struct rpc_request *request, json_t *args, void *host)
{
    wish(request, args, host, GUEST_EV_PAUSE);
}

static void
handle_resume(struct rpc_request *request, json_t *args, void *host)
{
    const struct guest *guest = guest_find(host, json_text(args, "guest"));
    const char *on = rpc_args_text(args, "on"), *self = ((const struct guest_host *)host)->name;
    if (on && guest && !guest_is_down(guest) && strcmp(on, self + strlen("host ")))
        rpc_request_error(request, BOT_EREFUSED, "guest %s is not suspended, but on %s: resume it without --on, then migrate it", guest->name, self);
    else
        wish(request, args, host, GUEST_EV_RESUME);
}

/* --- show --------------------------------------------------------------------------------------------------------- */

/* An answer that waits for the guest's run record. */
struct asked {
    struct rpc_request *request;
    json_t *entry;
};

static void
on_record(void *arg, int error, const struct run_record_state *state, const char *why)
{
    struct asked *asked = arg;
    json_t *record = error ? json_pack("{s:o}", "error", rpc_json_text(why))
                           : json_pack("{s:s, s:s, s:b}", "phase", run_record_phase_name(state->phase), "owner",
                                       state->owner,
                                       "ours", state->ours);
    (void)json_object_set_new(asked->entry, "record", record);
    rpc_request_result(asked->request, asked->entry);
    free(asked);
}

void
guest_rpc_show(struct rpc_request *request, struct guest *guest)
{
    char wrong[4096] = "";
    if (guest_is_down(guest) && guest_reload(guest, wrong, sizeof wrong) == 0)
        wrong[0] = '\0';
    json_t *entry = guest_to_json(guest, true);
    if (wrong[0])
        (void)json_object_set_new(entry, "errors", rpc_json_text(wrong));
    struct asked *asked = entry && guest_is_down(guest) ? malloc(sizeof *asked) : NULL;
    if (!entry) {
        rpc_request_error(request, -ENOMEM, "out of memory");
    } else if (!asked) {
        guest_agent_show(guest, request, entry);
    } else {
        *asked = (struct asked){ request, entry };
        guest_ask_record(guest, on_record, asked);
    }
}

static void
handle_show(struct rpc_request *request, json_t *args, void *host)
{
    struct guest *guest = guest_rpc_guest(request, args, host);
    if (guest)
        guest_rpc_show(request, guest);
}

static void
handle_console(struct rpc_request *request, json_t *args, void *host)
{
    char serial[GUEST_PATH_SIZE], vnc[GUEST_PATH_SIZE], log[GUEST_PATH_SIZE * 2];
    struct guest *guest = guest_rpc_guest(request, args, host);
    if (!guest)
        return;
    const struct qemu_config *config = guest_resolved(guest);
    json_t *result = json_pack("{s:s}", "log", guest_console_log_path(guest, log, sizeof log));
    if (config && config->conf.serial)
        (void)json_object_set_new(result, "serial", json_string(guest_serial_path(guest, serial, sizeof serial)));
    if (config && config->conf.display == GUEST_DISPLAY_VNC)
        (void)json_object_set_new(result, "vnc", json_string(guest_vnc_path(guest, vnc, sizeof vnc)));
    rpc_request_result(request, result);
}

/* --- calls ---------------------------------------------------------------------------------------------------------- */

enum look {
    LOOK_NEVER,
    LOOK_DOWN,      /* unless the guest runs here: then all is known */
    LOOK_ONE,       /* always at the guest's files */
};

static const struct call {
    const char *name;
    rpc_handler *handler;
    enum look look;
} calls[] = {
    { "guest.show", handle_show, LOOK_ONE },
    { "guest.check", guest_rpc_check, LOOK_ONE }, { "guest.create", guest_rpc_create, LOOK_NEVER },
    { "guest.set", guest_rpc_set, LOOK_DOWN },    { "guest.delete", guest_rpc_delete, LOOK_DOWN },
    { "guest.start", handle_start, LOOK_DOWN },   { "guest.shutdown", handle_shutdown, LOOK_DOWN },
    { "guest.stop", handle_stop, LOOK_DOWN },     { "guest.reboot", handle_reboot, LOOK_DOWN },
    { "guest.reset", handle_reset, LOOK_DOWN },   { "guest.pause", handle_pause, LOOK_DOWN },
    { "guest.resume", handle_resume, LOOK_DOWN }, { "guest.console", handle_console, LOOK_DOWN },
};

/* A call that waits until its guest's files were looked at. */
struct waiting_call {
    const struct call *call;
    struct rpc_request *request;
    json_t *args;
    struct guest_host *host;
};

static void
looked(void *arg)
{
    struct waiting_call *waiting = arg;
    waiting->call->handler(waiting->request, waiting->args, waiting->host);
    json_decref(waiting->args);
    free(waiting);
}

static void
look_first(const struct call *call, struct rpc_request *request, json_t *args, struct guest_host *host)
{
    const char *const names[] = { rpc_args_text(args, "guest") };
    struct waiting_call *waiting = calloc(1, sizeof *waiting);
    bool all = !names[0];
    if (waiting)
        *waiting = (struct waiting_call){ call, request, json_incref(args), host };
    if (waiting && !guest_host_look(host, rpc_args_text(args, "volume"), all ? NULL : names, all ? 0 : 1, looked, waiting))
        return;
    if (waiting)
        json_decref(args);
    free(waiting);
    rpc_request_error(request, -ENOMEM, "out of memory");
}

/* A volume may be called by its label or UUID, too. */
static void
find_volume(const struct guest_host *host, json_t *args)
{
    const struct guest_host_ops *ops = host->config.ops;
    const char *volume = rpc_args_text(args, "volume");
    const char *path = volume && ops && ops->mount_point ? ops->mount_point(host->config.context, volume) : NULL;
    if (path && strcmp(path, volume))
        json_object_set_new(args, "volume", json_string(path));
}

/* Every call comes through here. */
void
guest_rpc_handle(struct rpc_request *request, json_t *args, void *host)
{
    find_volume(host, args);
    const struct call *call = calls;
    while (strcmp(call->name, rpc_request_verb(request)))
        call++;
    const char *name = rpc_args_text(args, "guest"), *volume = rpc_args_text(args, "volume");
    struct guest *guest = name ? guest_find(host, name) : NULL;
    bool here = guest && !guest_is_down(guest) && (!volume || !strcmp(volume, guest_volume(guest)));
    bool scanned = name && guest_host_looked(host, volume, name); /* by our caller, just now */
    if (scanned || call->look == LOOK_NEVER || (call->look == LOOK_DOWN && (here || !name)))
        call->handler(request, args, host);
    else
        look_first(call, request, args, host);
}

int
guest_rpc_register(struct rpc_verbs *verbs, struct guest_host *host)
{
    for (size_t i = 0; i < ARRAY_SIZE(calls); i++) {
        int error = rpc_verbs_add(verbs, calls[i].name, guest_rpc_handle, host);
        if (error && error != -EEXIST)
            return error;
    }
    return 0;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Calls that are for another host are passed on: those about a guest to the host where it runs (guest.migrate, shutdown, stop, ...), those
 * about a host to that one (host.plan, host.maintenance).
 *
 *      request --> look which volume has the guest --> guest.show there: its owner --> the same call to that host --> answer
 */
#include "daemon/guests_private.h"

#include "base/scope.h"
#include "hypervisor/guest_files.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A call that is passed on to another host: to the one on which the guest runs, if it is about one. */
struct relay {
    struct guests *guests;
    struct rpc_request *request;
    char guest[64], volume[37];     /* the volume that has it: its UUID */
    json_t *args;
};

static void
relay_free(struct relay *relay)
{
    json_decref(relay->args);
    free(relay);
}

static void
relay_done(void *data, const struct rpc_answer *answer)
{
    struct relay *relay = data;
    if (answer->error)
        rpc_request_error(relay->request, answer->error, "%s", answer->message);
    else
        rpc_request_result(relay->request, json_incref(answer->result));
    relay_free(relay);
}

static void
relay_progress(void *data, json_t *progress)
{
    struct relay *relay = data;
    rpc_request_progress(relay->request, json_incref(progress));
}

static void
unwanted(void *data, const struct rpc_answer *answer)
{
    struct relay *relay = data;
    if (answer->error)
        rpc_request_error(relay->request, answer->error, "guest %s runs nowhere, but is still wanted: %s", relay->guest, answer->message);
    else
        rpc_request_result(relay->request, json_pack("{s:s, s:s}", "guest", relay->guest, "state", "stopped"));
    relay_free(relay);
}

/* It runs nowhere.  Who wants it stopped does not want it started by failover either.  Returns whether it is being told so. */
static bool
want_no_more(struct relay *relay, const json_t *shown)
{
    const char *verb = rpc_request_verb(relay->request), *wanted = rpc_args_text(shown, "wanted");
    struct volume *volume = volumes_find(relay->guests->agent->volumes, relay->volume);
    const struct rpc_callback callback = { .done = unwanted, .data = relay };
    if ((strcmp(verb, "guest.stop") && strcmp(verb, "guest.shutdown")) || !wanted || strcmp(wanted, "running") || !volume)
        return false;
    return !volume_call(volume, "guest.set_wanted", json_pack("{s:s, s:s, s:s}", "name", relay->guest, "wanted", "stopped", "by",
                                                              "botella stop"), SHOW_MS, &callback);
}

static void
owner_shown(void *data, const struct rpc_answer *answer)
{
    struct relay *relay = data;
    const json_t *owner = answer->error ? NULL : json_object_get(answer->result, "owner");
    const char *host = json_is_object(owner) && json_is_true(json_object_get(owner, "alive")) ? rpc_args_text(owner, "host") : NULL;
    const struct rpc_callback callback = { .done = relay_done, .progress = relay_progress, .data = relay };
    int error = answer->error;
    if (error) {
        rpc_request_error(relay->request, error, "nobody can say where guest %s runs: %s", relay->guest, answer->message);
    } else if (host && strcmp(host, relay->guests->agent->host.name) != 0) {
        error = guests_call_host(relay->guests, host, rpc_request_verb(relay->request), json_incref(relay->args), GUESTS_RELAY_MS, &callback);
        if (!error)
            return;
        rpc_request_error(relay->request, error, "guest %s runs on host %s, which cannot be reached: %s", relay->guest, host,
                          bot_strerror(error));
    } else {
        if (want_no_more(relay, answer->result))
            return;
        rpc_request_error(relay->request, BOT_ENOTRUNNING, "guest %s is not running", relay->guest);
    }
    relay_free(relay);
}

/* Asks the volume that has the guest who owns it.  Returns 0, -ENOENT: this one has it not, or another error. */
static int
ask_owner(struct relay *relay, struct volume *volume)
{
    const char *only = rpc_args_text(relay->args, "volume");
    const struct guest_look *look = guest_host_looked(relay->guests->host, volume->mount_point, relay->guest);
    const struct rpc_callback callback = { .done = owner_shown, .data = relay };
    if (!volume->known || volume->lost || !look || look->error || (only && volumes_find(relay->guests->agent->volumes, only) != volume))
        return -ENOENT;
    memcpy(relay->volume, volume->uuid, sizeof relay->volume);
    if (only)                               /* it may be mounted elsewhere there */
        json_object_set_new(relay->args, "volume", json_string(volume->uuid));
    return volume_call(volume, "guest.show", json_pack("{s:s}", "name", relay->guest), SHOW_MS, &callback);
}

static void
relay_looked(void *arg)
{
    struct relay *relay = arg;
    struct guests *guests = relay->guests;
    const char *silent = NULL;
    for (struct volume *volume = volumes_first(guests->agent->volumes); volume; volume = volume->next) {
        int error = ask_owner(relay, volume);
        if (!error)
            return;
        if (error != -ENOENT)
            silent = volume->label;
    }
    const struct guest_look *look = guest_host_looked(guests->host, NULL, "");
    if (look && !silent)
        silent = look->volume;
    if (silent)
        rpc_request_error(relay->request, -ETIMEDOUT, "guest %s: where it runs is not known, as volume %s does not answer", relay->guest,
                          silent);
    else
        rpc_request_error(relay->request, -ENOENT, "there is no guest %s on a volume mounted here", relay->guest);
    relay_free(relay);
}

void
guests_pass_on(struct guests *guests, struct rpc_request *request, const char *guest, json_t *args)
{
    const char *const names[] = { guest };
    struct relay *relay = strlen(guest) < sizeof relay->guest ? calloc(1, sizeof *relay) : NULL;
    if (relay) {
        *relay = (struct relay){ .guests = guests, .request = request, .args = json_incref(args) };
        snprintf(relay->guest, sizeof relay->guest, "%s", guest);
        if (!guest_host_look(guests->host, NULL, names, 1, relay_looked, relay))
            return;
        relay_free(relay);
    }
    rpc_request_error(request, -ENOENT, "there is no guest %s on a volume mounted here", guest);
}

void
guests_elsewhere(void *guests, struct rpc_request *request, json_t *args)
{
    guests_pass_on(guests, request, rpc_args_text(args, "guest"), args);
}

/* Passes the call on to 'host', or answers what hinders that. */
static void
pass_to(struct guests *guests, struct rpc_request *request, const char *host, json_t *args, uint64_t timeout_ms)
{
    struct relay *relay = calloc(1, sizeof *relay);
    const struct rpc_callback callback = { .done = relay_done, .progress = relay_progress, .data = relay };
    int error = -ENOMEM;
    if (relay) {
        *relay = (struct relay){ .guests = guests, .request = request };
        error = guests_call_host(guests, host, rpc_request_verb(request), json_incref(args), timeout_ms, &callback);
    }
    if (error) {
        free(relay);
        rpc_request_error(request, error, "host %s cannot be reached: %s", host, bot_strerror(error));
    }
}

bool
guests_are_asked(struct guests *guests, struct rpc_request *request, const char *host, json_t *args, uint64_t timeout_ms)
{
    if (!host || !roster_find(guests->agent->host.roster, host)) {
        rpc_request_error(request, host ? -ENOENT : -EINVAL, "there is no host %s in the cluster", host ? host : "without name");
        return false;
    }
    if (strcmp(host, guests->agent->host.name) == 0)
        return true;
    pass_to(guests, request, host, args, timeout_ms);
    return false;
}

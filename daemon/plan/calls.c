/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verbs that use the feasibility check and the plan. */
#include "daemon/plan/plan.h"

#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/calls/calls.h"
#include "daemon/inventory/inventory.h"
#include "daemon/local/guests.h"
#include "daemon/plan/capacity.h"
#include "daemon/plan/newcomers.h"
#include "daemon/plan/reason.h"
#include "daemon/sites/sites.h"
#include "hypervisor/guest_files.h"
#include "hypervisor/guest_rpc.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* --- guest.start and guest.check -------------------------------------------------------------- */

/*
 * One call, on its way to the handler of hypervisor/guest_rpc.h:
 *
 *      guest.start: read guest.conf -> ask the other sites -> ask this host -> pass_on()
 *      guest.check: read guest.conf -> ask this host -> ask the other hosts -> pass_on()
 *
 * Where a step cannot be taken, the call is passed on at once, and that handler says what is wrong.
 */
struct vetting {
    struct guests *guests;
    struct rpc_request *request;
    json_t *args;                 /* the request's */
    json_t *questions;            /* the one about the guest, once its guest.conf has been read */
    json_t *hosts;                /* { HOST: [reason] } */
    bool check;                   /* the call is guest.check */
    bool has_asked;               /* the other sites */
    bool has_fitted;              /* this host has had no objection */
    char warning[GUEST_WHY_SIZE]; /* for the result of a start */
};

static void
release(struct vetting *vetting)
{
    json_decref(vetting->questions);
    json_decref(vetting->hosts);
    free(vetting);
}

static bool
has_willing_host(json_t *hosts)
{
    const char *host;
    json_t *reasons;
    json_object_foreach(hosts, host, reasons)
        if (!json_array_size(reasons))
            return true;
    return false;
}

/* Gives a reason from this host's 'own' to all other hosts. */
static void
share_reason(json_t *hosts, const json_t *own, json_t *reason)
{
    const char *host;
    json_t *reasons;
    json_object_foreach(hosts, host, reasons)
        if (reasons != own)
            json_array_append(reasons, reason);
}

/* A guest is good if its definition is, and some host could start it. */
static void
amend_check(const struct vetting *vetting, json_t *result)
{
    json_t *errors = json_object_get(result, "errors");
    json_t *own = json_object_get(vetting->hosts, vetting->guests->agent->host.name);
    bool fits = !own || has_willing_host(vetting->hosts); /* without 'own', nobody was asked */
    bool is_good = fits;
    json_t *json;
    size_t i;

    json_array_foreach(own, i, json) {
        const struct reason reason = reason_parse(json);
        if ((reason.shared || !fits) && !json_array_has_text(errors, reason.text))
            json_array_append(errors, json_object_get(json, "text"));
        if (reason.shared) {
            share_reason(vetting->hosts, own, json);
            is_good = false;
        }
    }

    if (!is_good)
        json_object_set_new(result, "good", json_false());
    json_object_set(result, "hosts", vetting->hosts);
}

static void
on_handled(void *data, const struct rpc_answer *answer)
{
    struct vetting *vetting = data;
    if (answer->error) {
        rpc_request_error(vetting->request, answer->error, "%s", answer->message);
        release(vetting);
        return;
    }

    json_t *result = json_deep_copy(answer->result);
    if (vetting->check)
        amend_check(vetting, result);
    else
        json_object_set_new(result, "warning", rpc_json_text(vetting->warning));
    rpc_request_result(vetting->request, result);
    release(vetting);
}

static void
on_progress(void *data, json_t *progress)
{
    const struct vetting *vetting = data;
    rpc_request_progress(vetting->request, json_incref(progress));
}

/* Has the call's own handler do the rest. */
static void
pass_on(struct vetting *vetting)
{
    struct guests *guests = vetting->guests;
    struct rpc_request *request = vetting->request;
    json_t *args = vetting->args;

    if (fit_is_stopped(guests->fit)) {
        rpc_request_error(request, -ECANCELED, "botellad is stopping");
        release(vetting);
        return;
    }

    bool amends_result = vetting->check || vetting->warning[0];
    if (!amends_result) {
        release(vetting);
        guest_rpc_handle(request, args, guests->host);
        return;
    }

    const struct rpc_callback callback = { .done = on_handled,
                                           .progress = on_progress,
                                           .data = vetting };
    struct rpc_request *inner = rpc_request_new(rpc_request_verb(request), json_incref(args),
                                                rpc_request_peer(request), &callback);
    if (inner)
        guest_rpc_handle(inner, args, guests->host);
}

static void
on_others(void *arg, json_t *answers)
{
    struct vetting *vetting = arg;
    json_object_update(vetting->hosts, json_object_get(answers, json_str(vetting->args, "guest")));
    pass_on(vetting);
}

/* The verbs that change the devices of a stopped guest refuse a suspended one. */
static const char *
advice(const struct vetting *vetting)
{
    const json_t *question = json_array_get(vetting->questions, 0);
    const struct inventory_entry *entry = inventory_table_find(vetting->guests->agent->known,
                                                               json_str(question, "volume"),
                                                               json_str(question, "guest"));
    if (!entry || !entry->guest.suspended)
        return "";
    return ". It stays suspended: choose another host with --on, change what it needs with botella "
           "set (such as cdrom.0.media=ejected or nic.0.network=NAME), or discard its memory with "
           "botella stop";
}

static void
ask_others(struct vetting *vetting)
{
    struct fit *fit = vetting->guests->fit;
    json_auto_t *others = json_array();

    fit_add_candidates(fit, json_str(json_array_get(vetting->questions, 0), "zone"), others);
    if (fit_ask(fit, FIT_CHECK, vetting->questions, others, on_others, vetting))
        pass_on(vetting);
}

static void look_at(struct vetting *vetting);

static void
on_own(void *arg, json_t *answers)
{
    struct vetting *vetting = arg;
    const char *guest = json_str(vetting->args, "guest");
    const char *self = vetting->guests->agent->host.name;

    json_object_update(vetting->hosts, json_object_get(answers, guest));
    if (vetting->check) {
        ask_others(vetting);
        return;
    }

    char why[2 * GUEST_WHY_SIZE];
    int error = fit_refusal(json_object_get(vetting->hosts, self), guest, self, why, sizeof why);
    if (error) {
        rpc_request_error(vetting->request, error, "%s%s", why, advice(vetting));
        release(vetting);
        return;
    }

    /* If the answer has taken time, another guest may have begun to start meanwhile. */
    vetting->has_fitted = true;
    if (guest_host_looked(vetting->guests->host, rpc_args_text(vetting->args, "volume"), guest))
        pass_on(vetting);
    else
        look_at(vetting);
}

/* Whether the guest is up, or a host that responds holds it.  The handler's refusal of a start
 * then says more than the feasibility check would. */
static bool
has_host(struct guests *guests, const struct volume *volume, const struct guest *guest)
{
    const struct inventory_table *table = inventory_table(guests->agent->inventory);
    const struct inventory_entry *entry = inventory_table_find(table, volume->uuid,
                                                               guest_name(guest));
    const char *owner = entry ? inventory_owner(table, entry) : NULL;

    if (!guest_is_down(guest))
        return true;
    return owner && inventory_holds(table, entry, owner) &&
           inventory_table_host(table, owner)->reachable;
}

static void on_look(void *arg);

static void
look_at(struct vetting *vetting)
{
    const char *const names[] = { rpc_args_text(vetting->args, "guest") };
    if (guest_host_look(vetting->guests->host, rpc_args_text(vetting->args, "volume"), names, 1,
                        on_look, vetting))
        pass_on(vetting);
}

static void
on_sites_asked(void *arg, int error, const char *why)
{
    struct vetting *vetting = arg;
    vetting->has_asked = true;
    if (!error) {
        look_at(vetting);
        return;
    }

    rpc_request_error(vetting->request, error, "guest %s: %s", json_text(vetting->args, "guest"),
                      why);
    release(vetting);
}

/* Whether 'look' has found the definition of a guest 'name' that could be started. */
static bool
is_startable(const struct guest_look *look, const char *name)
{
    return !look->error && !look->conf_error && !look->not_raw && !look->conf.is_template &&
           strcmp(look->conf.name, name) == 0;
}

static void
ask_self(struct vetting *vetting, const struct volume *volume, const struct guest_conf *conf)
{
    struct guests *guests = vetting->guests;
    json_auto_t *self = json_pack("[s]", guests->agent->host.name);

    capacity_warn(guests, conf->memory_bytes, vetting->warning, sizeof vetting->warning);

    json_t *question = fit_question(volume, conf, NULL);
    json_object_set_new(question, "placed", json_boolean(json_flag(vetting->args, "placed")));
    json_array_append_new(vetting->questions, question);
    if (fit_ask(guests->fit, FIT_START, vetting->questions, self, on_own, vetting))
        pass_on(vetting);
}

/* Nothing comes between this check and the start, so two starts cannot take the same room. */
static void
take_room(struct vetting *vetting, const struct volume *volume, const struct guest_conf *conf)
{
    char why[GUEST_WHY_SIZE];
    bool placed = json_flag(vetting->args, "placed");
    int error = fit_has_room(vetting->guests, volume->mount_point, conf, placed, why, sizeof why);
    if (!error) {
        pass_on(vetting);
        return;
    }

    rpc_request_error(vetting->request, error, "guest %s cannot run on host %s: %s", conf->name,
                      vetting->guests->agent->host.name, why);
    release(vetting);
}

static void
on_look(void *arg)
{
    struct vetting *vetting = arg;
    struct guests *guests = vetting->guests;
    const char *name = json_str(vetting->args, "guest");
    struct guest *guest = NULL;
    char why[GUEST_WHY_SIZE];

    if (guest_get(guests->host, name, rpc_args_text(vetting->args, "volume"), &guest, why,
                  sizeof why)) {
        pass_on(vetting);
        return;
    }

    const struct guest_look *look = guest_host_looked(guests->host, guest_volume(guest), name);
    const struct volume *volume = guests_volume_of(guests, guest);
    if (!look || !volume || !is_startable(look, name)) {
        pass_on(vetting);
        return;
    }

    bool starts = !vetting->check;
    if (starts && has_host(guests, volume, guest)) {
        pass_on(vetting);
        return;
    }
    if (vetting->has_fitted) {
        take_room(vetting, volume, &look->conf);
        return;
    }
    if (starts && !vetting->has_asked) {
        /* 'look' does not outlast this callback, so on_sites_asked() reads the guest again. */
        if (sites_ask_start(guests->agent, volume, &look->conf, on_sites_asked, vetting))
            return;
    }

    ask_self(vetting, volume, &look->conf);
}

static void
on_start_or_check(struct rpc_request *request, json_t *args, void *data)
{
    struct guests *guests = data;
    const char *name = rpc_args_text(args, "guest");
    const char *named = rpc_args_text(args, "volume");
    const struct volume *volume = named ? volumes_find(guests->agent->volumes, named) : NULL;
    const struct guest *known = name ? guest_find(guests->host, name) : NULL;
    bool check = strcmp(rpc_request_verb(request), "guest.check") == 0;

    bool is_unknown = !name || (named && !volume);
    bool is_started_already = !check && known && !guest_is_down(known);
    struct vetting *vetting = NULL;
    if (!is_unknown && !is_started_already)
        vetting = malloc(sizeof *vetting);
    if (!vetting) {
        guest_rpc_handle(request, args, guests->host);
        return;
    }

    *vetting = (struct vetting){
        .guests = guests,
        .request = request,
        .args = args,
        .questions = json_array(),
        .hosts = json_object(),
        .check = check,
    };
    if (volume)
        json_object_set_new(args, "volume", json_string(volume->mount_point));
    look_at(vetting);
}

/* --- failover.plan ---------------------------------------------------------------------------- */

static void
on_refreshed(void *request, json_t *specs)
{
    if (specs)
        rpc_request_result(request, json_incref(specs));
    else
        rpc_request_error(request, -ECANCELED, "botellad is stopping");
}

static bool
is_meant(const json_t *args, const char *host)
{
    return !rpc_args_text(args, "host") || json_says(args, "host", host);
}

/* Each host answers with its own guests. */
static void
on_plan(struct rpc_request *request, json_t *args, void *data)
{
    struct guests *guests = data;
    const char *host = rpc_args_text(args, "host");

    if (host && !roster_find(guests->agent->host.roster, host))
        rpc_request_error(request, -ENOENT, "there is no host %.64s in the cluster", host);
    else if (!is_meant(args, guests->agent->host.name))
        rpc_request_result(request, json_array());
    else if (plan_refresh(guests->plan, on_refreshed, request))
        rpc_request_error(request, -ENOMEM, "out of memory");
}

/* Whether each guest that is to be restarted has a host for that. */
static bool
is_complete(const json_t *specs)
{
    for (size_t i = 0; i < json_array_size(specs); i++) {
        const json_t *spec = json_array_get(specs, i);
        if (json_flag(spec, "restart") && !rpc_args_text(spec, "to"))
            return false;
    }
    return true;
}

static json_t *
merge_plans(json_t *parts, json_t *unreachable, const json_t *args)
{
    json_t *hosts = json_array();
    bool all_ok = true;
    const char *host;
    json_t *part;
    json_object_foreach(parts, host, part) {
        bool ok = is_complete(part);
        all_ok = all_ok && ok;
        if (is_meant(args, host))
            json_array_append_new(hosts, json_pack("{s:s, s:b, s:O}", "host", host, "ok", ok,
                                                   "guests", part));
    }

    json_t *silent = json_array();
    json_t *name;
    size_t i;
    json_array_foreach(unreachable, i, name)
        if (is_meant(args, json_string_value(name)))
            json_array_append(silent, name);

    return json_pack("{s:b, s:o, s:o}", "ok", all_ok, "hosts", hosts, "unreachable", silent);
}

int
plan_add_verbs(struct guests *guests)
{
    static const struct {
        const char *call;
        rpc_handler *handler;
    } verbs[] = {
        { "guest.start", on_start_or_check },
        { "guest.check", on_start_or_check },
        { "site.fit", newcomers_on_call },
    };
    struct agent *agent = guests->agent;

    for (size_t i = 0; i < ARRAY_SIZE(verbs); i++) {
        int error = rpc_verbs_add(agent->verbs, verbs[i].call, verbs[i].handler, guests);
        if (error)
            return error;
    }

    int error = capacity_open(guests);
    if (error)
        return error;
    return calls_add_merged(agent->calls, "failover.plan", on_plan, guests, merge_plans);
}

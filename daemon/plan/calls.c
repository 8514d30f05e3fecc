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
#include "daemon/sites/sites.h"
#include "hypervisor/guest_files.h"
#include "hypervisor/guest_rpc.h"
#include "migrate/failover.h"
#include "migrate/placing.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* --- guest.start and guest.check -------------------------------------------------------------- */

struct vetting {
    struct guests *guests;
    struct rpc_request *request;
    json_t *args, *questions;
    json_t *hosts;                /* { HOST: [reason] } */
    bool check, has_asked;        /* the other sites */
    char warning[GUEST_WHY_SIZE]; /* for the result of a start */
};

static void
release(struct vetting *vetting)
{
    json_decref(vetting->questions);
    json_decref(vetting->hosts);
    free(vetting);
}

/* A guest is good if its definition is, and some host could start it. */
static void
on_checked(void *data, const struct rpc_answer *answer)
{
    struct vetting *vetting = data;
    json_t *result = answer->error ? NULL : json_deep_copy(answer->result), *reasons, *reason;
    json_t *errors = json_object_get(result, "errors");
    json_t *own = json_object_get(vetting->hosts, vetting->guests->agent->host.name);
    bool fits = !own, shared = false;
    const char *host;
    size_t i;
    json_object_foreach(vetting->hosts, host, reasons)
        fits = fits || !json_array_size(reasons);
    json_array_foreach(own, i, reason) {
        bool everywhere = json_is_true(json_object_get(reason, "shared"));
        shared = shared || everywhere;
        if ((everywhere || !fits) && !json_array_has_text(errors, json_text(reason, "text")))
            json_array_append(errors, json_object_get(reason, "text"));
        json_object_foreach(vetting->hosts, host, reasons)
            if (everywhere && reasons != own)
                json_array_append(reasons, reason);
    }
    if (shared || !fits)
        json_object_set_new(result, "good", json_false());
    json_object_set(result, "hosts", vetting->hosts);
    if (answer->error)
        rpc_request_error(vetting->request, answer->error, "%s", answer->message);
    else
        rpc_request_result(vetting->request, result);
    release(vetting);
}

static void
on_started(void *data, const struct rpc_answer *answer)
{
    struct vetting *vetting = data;
    json_t *result = answer->error ? NULL : json_deep_copy(answer->result);
    json_object_set_new(result, "warning", rpc_json_text(vetting->warning));
    if (answer->error)
        rpc_request_error(vetting->request, answer->error, "%s", answer->message);
    else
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
    const struct rpc_callback amend = { vetting->check ? on_checked : on_started, on_progress,
                                        vetting };
    if (vetting->check || vetting->warning[0])
        request = rpc_request_new(rpc_request_verb(request), json_incref(args),
                                  rpc_request_peer(request), &amend);
    else
        release(vetting);
    if (request)
        guest_rpc_handle(request, args, guests->host);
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
                                                               json_text(question, "volume"),
                                                               json_text(question, "guest"));
    if (!entry || !entry->guest.suspended)
        return "";
    return ". It stays suspended: choose another host with --on, change what it needs with botella "
           "set (such as cdrom.0.media=ejected or nic.0.network=NAME), or discard its memory with "
           "botella stop";
}

static void
on_own(void *arg, json_t *answers)
{
    struct vetting *vetting = arg;
    struct guests *guests = vetting->guests;
    const char *guest = json_text(vetting->args, "guest"), *self = guests->agent->host.name;
    char why[2 * GUEST_WHY_SIZE];
    json_object_update(vetting->hosts, json_object_get(answers, guest));
    int error = fit_refusal(json_object_get(vetting->hosts, self), guest, self, why, sizeof why);
    if (error && !vetting->check) {
        rpc_request_error(vetting->request, error, "%s%s", why, advice(vetting));
        release(vetting);
        return;
    }
    json_t *others = json_array();
    fit_add_candidates(guests->fit, json_str(json_array_get(vetting->questions, 0), "zone"),
                       others);
    if (!vetting->check ||
        fit_ask(guests->fit, FIT_CHECK, vetting->questions, others, on_others, vetting))
        pass_on(vetting);
    json_decref(others);
}

/* Whether a start is refused for a reason that says more than the feasibility check would. */
static bool
has_host(struct guests *guests, const struct volume *volume, const struct guest *guest)
{
    const struct inventory_table *table = inventory_table(guests->agent->inventory);
    const struct inventory_entry *entry = inventory_table_find(table, volume->uuid,
                                                               guest_name(guest));
    const char *owner = entry ? inventory_owner(table, entry) : NULL;
    return !guest_is_down(guest) || (owner && inventory_holds(table, entry, owner) &&
                                     inventory_table_host(table, owner)->reachable);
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

static void
on_look(void *arg)
{
    struct vetting *vetting = arg;
    struct guests *guests = vetting->guests;
    const char *name = json_text(vetting->args, "guest");
    const struct guest_look *look = NULL;
    char why[GUEST_WHY_SIZE];
    struct guest *guest = NULL;
    if (!guest_get(guests->host, name, rpc_args_text(vetting->args, "volume"), &guest, why,
                   sizeof why))
        look = guest_host_looked(guests->host, guest_volume(guest), name);
    const struct volume *volume = look ? guests_volume_of(guests, guest) : NULL;
    if (!volume || look->error || look->conf_error || look->not_raw || look->conf.is_template ||
        strcmp(look->conf.name, name) != 0 ||
        (!vetting->check && has_host(guests, volume, guest))) {
        pass_on(vetting);
        return;
    }
    if (!vetting->check && !vetting->has_asked &&
        sites_ask_start(guests->agent, volume, &look->conf, on_sites_asked, vetting))
        return;
    capacity_warn(guests, look->conf.memory_bytes, vetting->warning, sizeof vetting->warning);
    json_t *self = json_pack("[s]", guests->agent->host.name);
    json_array_append_new(vetting->questions, fit_question(volume, &look->conf, NULL));
    if (fit_ask(guests->fit, FIT_START, vetting->questions, self, on_own, vetting))
        pass_on(vetting);
    json_decref(self);
}

static void
on_start_or_check(struct rpc_request *request, json_t *args, void *data)
{
    struct guests *guests = data;
    const char *const names[] = { rpc_args_text(args, "guest") };
    const char *named = rpc_args_text(args, "volume");
    const struct volume *volume = named ? volumes_find(guests->agent->volumes, named) : NULL;
    const struct guest *known = names[0] ? guest_find(guests->host, names[0]) : NULL;
    bool check = strcmp(rpc_request_verb(request), "guest.check") == 0;
    bool needless = !names[0] || (named && !volume) || (!check && known && !guest_is_down(known));
    struct vetting *vetting = needless ? NULL : malloc(sizeof *vetting);
    if (!vetting) {
        guest_rpc_handle(request, args, guests->host);
        return;
    }
    *vetting = (struct vetting){ guests, request, args, json_array(), json_object(), check };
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

static json_t *
merge_plans(json_t *parts, json_t *unreachable, const json_t *args)
{
    json_t *hosts = json_array(), *silent = json_array(), *part, *item;
    const char *host;
    bool all_ok = true;
    size_t i;
    json_object_foreach(parts, host, part) {
        bool ok = true;
        json_array_foreach(part, i, item)
            ok = ok &&
                 (rpc_args_text(item, "to") || !json_is_true(json_object_get(item, "restart")));
        all_ok = all_ok && ok;
        if (is_meant(args, host))
            json_array_append_new(hosts, json_pack("{s:s, s:b, s:O}", "host", host, "ok", ok,
                                                   "guests", part));
    }
    json_array_foreach(unreachable, i, item)
        if (is_meant(args, json_string_value(item)))
            json_array_append(silent, item);
    return json_pack("{s:b, s:o, s:o}", "ok", all_ok, "hosts", hosts, "unreachable", silent);
}

int
plan_add_verbs(struct guests *guests)
{
    struct agent *agent = guests->agent;
    int error = rpc_verbs_add(agent->verbs, "guest.start", on_start_or_check, guests);
    if (!error)
        error = rpc_verbs_add(agent->verbs, "guest.check", on_start_or_check, guests);
    if (!error)
        error = rpc_verbs_add(agent->verbs, "site.fit", newcomers_on_call, guests);
    if (!error)
        error = capacity_open(guests);
    return error ? error
                 : calls_add_merged(agent->calls, "failover.plan", on_plan, guests, merge_plans);
}

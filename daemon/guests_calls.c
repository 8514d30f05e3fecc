/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What people ask about guests, their moves, failover, and hosts that are worked on. */
#include "daemon/guests_private.h"

#include "base/table.h"

#include "base/clock.h"
#include "base/scope.h"
#include "hypervisor/guest_rpc.h"
#include "migrate/failover.h"
#include "migrate/migration.h"

#include <errno.h>
#include <string.h>

/* A host that died too often gets no guests.  Returns true if it has refused. */
static bool
refuse_quarantined(struct guests *guests, struct rpc_request *request, const char *to)
{
    uint64_t since_ns = failover_quarantined_ns(guests->failover, to);
    char age[32];
    if (!since_ns)
        return false;
    rpc_request_error(request, BOT_EREFUSED, "host %s is in quarantine for %s, as it died three times in an hour; after fixing "
                      "the cause: botella host release %s", to,
                      text_duration((clock_now_ns() - since_ns) / NS_PER_MS, age, sizeof age), to);
    return true;
}

/* Whether 'guest' may go to host 'to', as far as the cluster is concerned; else 'request' is answered. */
static bool
may_go_to(struct guests *guests, struct rpc_request *request, struct guest *guest, const char *to)
{
    const struct roster_host *host = roster_find(guests->agent->host.roster, to);
    const struct volume *volume = volumes_find(guests->agent->volumes, guest_volume(guest));
    if (volume && volume->zone[0] && host && !roster_zones_have(&host->zones, volume->zone)) {
        rpc_request_error(request, BOT_EZONE, "host %s is not in zone %s, to which guest %s belongs", to, volume->zone, guest_name(guest));
        return false;
    }
    return !refuse_quarantined(guests, request, to);
}

/* Moves 'guest', which runs here; 'to' NULL: to where it fits best. */
static void
migrate(struct guests *guests, struct rpc_request *request, struct guest *guest, const char *to, bool dry_run)
{
    char why[GUEST_WHY_SIZE] = "";
    json_t *plan = to ? NULL : failover_plan(guests->failover, guest_name(guest));
    const json_t *planned = json_array_get(plan, 0);
    if (!to)
        to = rpc_args_text(planned, "to");
    if (!to) {
        const char *reason = rpc_args_text(planned, "why");
        rpc_request_error(request, BOT_EREFUSED, "no host can take guest %s: %s", guest_name(guest), reason ? reason : "its volume is unavailable");
    } else if (may_go_to(guests, request, guest, to)) {
        int error = dry_run ? migrations_check(guests->migrations, guest, to, why, sizeof why)
                            : migrations_start(guests->migrations, guest, to, request, why, sizeof why);
        if (error)
            rpc_request_error(request, error, "%s", why);
        else if (!dry_run)
            failover_sends(guests->failover, to, guest_conf(guest)->memory_bytes);
        else
            rpc_request_result(request, json_pack("{s:s, s:s, s:s, s:b}", "guest", guest_name(guest), "from", guests->agent->host.name,
                                                  "to", to, "possible", true));
    }
    json_decref(plan);
}

/* Ends the migration of 'name', which leaves this host, or another one, which is asked then. */
static void
cancel(struct guests *guests, struct rpc_request *request, const char *name, json_t *args)
{
    const struct guest *guest = guest_find(guests->host, name);
    bool waits = !json_is_true(json_object_get(args, "no_wait"));
    int error = migrations_cancel(guests->migrations, name, waits ? request : NULL);
    if (!error && !waits)
        rpc_request_result(request, NULL);
    else if (error == -EALREADY)
        rpc_request_error(request, error, "the migration of guest %s is being cancelled already", name);
    else if (error && ((guest && guest_machine(guest)->held) || rpc_request_peer(request)->kind == RPC_PEER_HOST))
        rpc_request_error(request, BOT_EREFUSED, "guest %s is not being migrated", name);
    else if (error)
        guests_pass_on(guests, request, name, args);
}

/* guest.migrate {guest, to?, from?, dry_run?}: with 'from', only if it runs there; or {guest, cancel, no_wait?}. */
static void
on_migrate(struct rpc_request *request, json_t *args, void *data)
{
    struct guests *guests = data;
    const char *name = rpc_args_text(args, "guest"), *to = rpc_args_text(args, "to"), *from = rpc_args_text(args, "from");
    struct guest *guest = name ? guest_find(guests->host, name) : NULL;
    if (!name)
        rpc_request_error(request, -EINVAL, "a guest name is required");
    else if (json_is_true(json_object_get(args, "cancel")))
        cancel(guests, request, name, args);
    else if (to && !roster_find(guests->agent->host.roster, to))
        rpc_request_error(request, -ENOENT, "there is no host %s in the cluster", to);
    else if (from && !guests_are_asked(guests, request, from, args, GUESTS_RELAY_MS))
        return;
    else if (guest && guest_machine(guest)->qemu)
        migrate(guests, request, guest, to, json_is_true(json_object_get(args, "dry_run")));
    else if (from || rpc_request_peer(request)->kind == RPC_PEER_HOST)
        rpc_request_error(request, BOT_ENOTRUNNING, "guest %s is not running on %s", name, guests->agent->host.name);
    else
        guests_pass_on(guests, request, name, args);
}

/* host.plan {host}: where its guests would go. */
static void
on_plan(struct rpc_request *request, json_t *args, void *data)
{
    struct guests *guests = data;
    if (guests_are_asked(guests, request, rpc_args_text(args, "host"), args, SHOW_MS))
        rpc_request_result(request, failover_plan(guests->failover, NULL));
}

/* Guests that were to start by themselves when their volume was mounted. */
static void
start_waiting(struct guests *guests)
{
    for (struct volume *volume = volumes_first(guests->agent->volumes); volume; volume = volume->next)
        if (volume->starts_wait)
            guests_autostart(guests, volume);
}

/* host.maintenance {host, on}. */
static void
on_maintenance(struct rpc_request *request, json_t *args, void *data)
{
    struct guests *guests = data;
    bool on = json_is_true(json_object_get(args, "on"));
    if (!guests_are_asked(guests, request, rpc_args_text(args, "host"), args, SHOW_MS))
        return;
    bool was = maintenance_is_on(&guests->maintenance);
    int error = maintenance_set(&guests->maintenance, on);
    if (error) {
        rpc_request_error(request, error, "%s cannot be %s: %s", guests->maintenance.path, on ? "written" : "removed", bot_strerror(error));
        return;
    }
    if (!on)
        start_waiting(guests);
    if (on != was)
        agent_tell(guests->agent, "host.maintenance", json_pack("{s:b}", "on", on), "this host %s", on ? "is in maintenance: it accepts no guests"
                                                                                                   : "accepts guests again");
    rpc_request_result(request, json_pack("{s:s, s:b, s:b}", "host", guests->agent->host.name, "on", on, "was", was));
}

static void
on_migrations(struct rpc_request *request, json_t *args, void *data)
{
    struct guests *guests = data;
    (void)args;
    rpc_request_result(request, migrations_list(guests->migrations));
}

static void
on_failover_status(struct rpc_request *request, json_t *args, void *data)
{
    struct guests *guests = data;
    (void)args;
    rpc_request_result(request, json_pack("{s:b, s:o, s:o, s:o}", "armed", failover_is_armed(guests->failover), "hosts",
                                          failover_status(guests->failover), "orphans", failover_orphans(guests->failover), "unseen",
                                          failover_unseen(guests->failover)));
}

static void
on_failover_history(struct rpc_request *request, json_t *args, void *data)
{
    struct guests *guests = data;
    (void)args;
    rpc_request_result(request, failover_history(guests->failover));
}

static void
on_failover_arm(struct rpc_request *request, json_t *args, void *data)
{
    struct guests *guests = data;
    bool armed = json_is_true(json_object_get(args, "armed"));
    failover_arm(guests->failover, armed);
    agent_tell(guests->agent, armed ? "failover.armed" : "failover.disarmed", NULL, "failover: this host %s",
               armed ? "is armed again" : "is disarmed");
    rpc_request_result(request, NULL);
}

static void
ignored(void *data, const struct rpc_answer *answer)
{
    (void)data, (void)answer;       /* who did not hear it has an alarm in its status, which says how it is ended there */
}

/* host.release {host}: every host judges for itself, so all are told. */
static void
on_release(struct rpc_request *request, json_t *args, void *data)
{
    struct guests *guests = data;
    const char *host = rpc_args_text(args, "host");
    const struct roster *roster = guests->agent->host.roster;
    const struct rpc_callback callback = { .done = ignored };
    bool was = false, asked_here = rpc_request_peer(request)->kind != RPC_PEER_HOST;
    if (!host || !roster_find(roster, host)) {
        rpc_request_error(request, host ? -ENOENT : -EINVAL, "there is no host %s in the cluster", host ? host : "without name");
        return;
    }
    int error = failover_release(guests->failover, host, &was);
    for (unsigned i = 0; asked_here && i < roster->host_count; i++)
        if (strcmp(roster->hosts[i].name, guests->agent->host.name) != 0)
            (void)!guests_call_host(guests, roster->hosts[i].name, "host.release", json_pack("{s:s}", "host", host), SHOW_MS, &callback);
    if (!error && was)
        agent_tell(guests->agent, "host.released", json_pack("{s:s}", "which", host), "host %s: released from quarantine", host);
    rpc_request_result(request, json_pack("{s:s, s:b}", "host", host, "was_quarantined", was));
}

int
guests_add_verbs(struct guests *guests)
{
    static const struct { const char *name; rpc_handler *handler; } table[] = {
        { "guest.migrate", on_migrate }, { "migrate.list", on_migrations }, { "failover.status", on_failover_status },
        { "failover.history", on_failover_history }, { "failover.arm", on_failover_arm },
        { "host.release", on_release }, { "host.plan", on_plan }, { "host.maintenance", on_maintenance },
    };
    /* Other hosts pass on what their people ask of this one, and of guests that run here. */
    static const struct { const char *name; rpc_handler *handler; } from_hosts[] = {
        { "guest.migrate", on_migrate }, { "host.release", on_release }, { "host.plan", on_plan }, { "host.maintenance", on_maintenance },
    };
    struct agent *agent = guests->agent;
    int error = guest_rpc_register(agent->verbs, guests->host);
    for (size_t i = 0; !error && i < ARRAY_SIZE(table); i++)
        error = rpc_verbs_add(agent->verbs, table[i].name, table[i].handler, guests);
    if (!error)
        error = guest_rpc_register(agent->peer_verbs, guests->host);
    for (size_t i = 0; !error && i < ARRAY_SIZE(from_hosts); i++)
        error = rpc_verbs_add(agent->peer_verbs, from_hosts[i].name, from_hosts[i].handler, guests);
    if (!error)
        error = migrations_add_peer_verbs(guests->migrations, agent->peer_verbs);
    return error ? error : failover_add_peer_verbs(guests->failover, agent->peer_verbs);
}

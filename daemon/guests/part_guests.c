/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Volumes, guests, migration and failover: the glue between the agent and the folders that know about them.
 *
 *      volumes (control sockets)  -> guests (hypervisor/), failover, hints
 *      network's word             -> failover
 *      QEMU's events              -> migrations, failover's timeline, events
 *
 * What people ask is in guests_calls.c, what `botella status` says in guests_status.c.
 */
#include "base/mutate.h"
#include "base/table.h"
#include "daemon/state/witness.h"
#include "daemon/members/members.h"
#include "daemon/parts.h"

#include "daemon/bin/part_bin.h"
#include "daemon/local/guests_identity.h"
#include "daemon/guests/guests_private.h"
#include "daemon/local/guests_qemu.h"
#include "daemon/local/guests_watch.h"
#include "daemon/local/net_lease.h"
#include "daemon/inventory/inventory.h"
#include "daemon/plan/plan.h"
#include "daemon/settings/settings.h"
#include "daemon/sites/sites.h"
#include "daemon/storage/rejoin.h"
#include "daemon/zones/uplinks.h"
#include "daemon/zones/zones.h"

#include "base/clock.h"
#include "base/debug_stop.h"
#include "base/log.h"
#include "base/scope.h"
#include "cluster/hint.h"
#include "daemon/calls/calls.h"
#include "hypervisor/devices/guest_export_events.h"
#include "hypervisor/guest_files.h"
#include "hypervisor/qemu/qemu.h"
#include "migrate/failover.h"
#include "migrate/migration.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* --- other hosts ------------------------------------------------------------------------------------------------------------------- */

static int
call_host(void *context, const char *host, const char *verb, json_t *args, uint64_t timeout_ms, const struct rpc_callback *callback)
{
    struct guests *guests = context;
    return agent_call_host(guests->agent, host, verb, args, timeout_ms, callback);
}

static const char *
net_address(void *context, const char *name)
{
    struct guests *guests = context;
    const struct roster_host *host = roster_find(guests->agent->host.roster, name);
    return host ? host->address[0] : NULL;
}

static const char *
listen_address(void *context, const char *zone)
{
    struct guests *guests = context;
    return zones_address(guests->agent, guests->agent->host.name, zone, "migration");
}

static const char *
net_uuid(void *context, const char *name)
{
    struct guests *guests = context;
    const struct roster_host *host = roster_find(guests->agent->host.roster, name);
    return host ? host->uuid : NULL;
}

static const struct migrations_net net = { .call = call_host, .address = net_address, .uuid = net_uuid, .listen_address = listen_address };

static bool
is_standby(void *context, const char *name)
{
    struct guests *guests = context;
    const struct roster_host *host = roster_find(guests->agent->host.roster, name);
    return host && host->standby;
}

static bool
in_maintenance(void *context)
{
    const struct guests *guests = context;
    return maintenance_is_on(&guests->maintenance) || guests->shutting_down || (!guests->agent->host.self && !MUTATE(REMOVED_STARTS));
}

static bool
is_quiet(void *context, const char *volume)
{
    const struct guests *guests = context;
    return inventory_is_quiet(guests->agent->inventory, volume);
}

static void
zones_of(void *context, const char *name, const char *ret_zones[PLACE_ZONES_MAX + 1])
{
    _Static_assert(PLACE_ZONES_MAX >= ROSTER_ZONES_MAX, "all zones of a host must fit");
    struct guests *guests = context;
    zones_served(guests->agent, name, ret_zones);
}

static json_t *
residents(void *context)
{
    const struct guests *guests = context;
    return plan_residents(guests->plan);
}

static bool
is_cut_off(void *context, const char *host, const json_t *spec)
{
    const struct guests *guests = context;
    return uplinks_is_cut_off(guests->agent, host, spec);
}

static json_t *
planned(void *context, const char *host, const char *volume)
{
    const struct guests *guests = context;
    return plan_of_host(guests->plan, host, volume);
}

static json_t *
last_owned(void *context, const char *host, const char *volume)
{
    const struct guests *guests = context;
    return inventory_guests_of(guests->agent->inventory, host, volume);
}

static bool
is_busy_elsewhere(void *context, const char *volume)
{
    const struct guests *guests = context;
    return plan_is_busy_elsewhere(guests->plan, volume);
}

static json_t *
identify(void *context, const char *volume, const char *guest)
{
    const struct guests *guests = context;
    return inventory_selection(guests->agent->known, volume, guest);
}

/* "host" of an event is who tells it; the host that it is about is "which". */
static void
tell(void *context, const char *event, const json_t *body)
{
    struct guests *guests = context;
    json_t *full = json_deep_copy(body), *host = json_object_get(body, "host");
    if (full && host)
        json_object_set(full, "which", host);
    if (strncmp(event, "failover.", 9) == 0) {
        json_object_set_new(full, "actor", json_string("failover"));
        calls_yield(guests->agent->calls);
    }
    agent_event_named(guests->agent, event, full);
}

static int
may_arrive(void *context, const char *mount_point, const struct qemu_config *config, char *why, size_t why_size)
{
    const struct guests *guests = context;
    const struct volume *volume = volumes_find(guests->agent->volumes, mount_point);
    int error = qemu_offer_check_cpu(guests->agent->offer, config->cpu_vendor, config->cpu_features, why, why_size);
    if (!error && volume)
        error = uplinks_check_mtus(guests->agent, volume, &config->conf, config->nic_mtus, why, why_size);
    return error || !volume ? error : uplinks_check(guests->agent, volume, &config->conf, why, why_size);
}

static void
reached(void *context, const char *place)
{
    struct guests *guests = context;
    debug_stop_here(guests->agent->host.run_dir, place);
}

/* --- guests --------------------------------------------------------------------------------------------------------------------------- */

static int
confine(void *context, const char *mount_point, const struct guest_conf *conf, struct guest_confinement *ret_confinement)
{
    struct agent *agent = ((struct guests *)context)->agent;
    const struct volume *volume = agent->volumes ? volumes_find(agent->volumes, mount_point) : NULL;
    return volume ? zones_confine(agent, volume, conf, ret_confinement) : -ENODEV;
}

static bool
closed(void *context, char *why, size_t why_size)
{
    const struct guests *guests = context;
    const char *self = guests->agent->host.name;
    snprintf(why, why_size, "host %s is in maintenance; to let it accept guests again: botella host maintenance %s off", self, self);
    if (guests->shutting_down)
        snprintf(why, why_size, "the cluster is shutting down; to end that: botella cluster shutdown --cancel");
    if (!guests->agent->host.self)
        snprintf(why, why_size, "host %s was removed from the cluster", self);
    const struct volume *old = volumes_too_old(guests->agent->volumes);
    if (old)
        snprintf(why, why_size, VOLUME_TOO_OLD_TEXT, self, old->label, old->label);
    return old || in_maintenance(context);
}

static bool
must_wait(void *context, const char *mount_point, const char *name)
{
    const struct guests *guests = context;
    const struct volume *volume = guests->agent->volumes ? volumes_find(guests->agent->volumes, mount_point) : NULL;
    return guests->shutting_down || (!guests->agent->host.self && !MUTATE(REMOVED_STARTS)) ||
           (volume && (members_awaits(guests->agent, volume) || inventory_awaits(guests->agent->inventory, volume->uuid, name) ||
                       sites_awaits(guests->agent, volume, name)));
}

static bool
is_cold(void *context, const char *mount_point, const char *name)
{
    const struct agent *agent = ((const struct guests *)context)->agent;
    const struct volume *volume = agent->volumes ? volumes_find(agent->volumes, mount_point) : NULL;
    const struct inventory_table *table = agent->known;
    return volume && witness_is_cold(table, inventory_table_find(table, volume->uuid, name));
}

static void
changed(void *context, struct guest *guest, enum guest_state before)
{
    struct guests *guests = context;
    const struct guest_machine *machine = guest_machine(guest);
    zones_guests_changed(guests->agent);
    migrations_guest_changed(guests->migrations, guest);
    failover_guest_changed(guests->failover, guest);
    guests_report_change(guests, guest, before);
    /* A start that no call has asked for is failover's, or automatic. */
    bool starts = machine->state == GUEST_TAKING || before == GUEST_TAKING || before == GUEST_LAUNCHING || before == GUEST_STARTING;
    const char *actor = starts && !machine->crashes && guest_by(guest)[0] ? guest_by(guest) : NULL;
    struct migration_leftover leftover = { 0 };
    const char *cause = guests_pause_cause(guest);
    if (migrations_leftover(guests->migrations, guest, before, &leftover))
        cause = machine->state != GUEST_STOPPED ? "leftover" : leftover.moved ? "migrated" : "not-migrated";
    json_t *values = notice_values("actor", actor, "guest", guest_name(guest),
                                   "guest_uuid", guest_conf(guest)->uuid, "volume", guest_volume(guest),
                                   "before", guest_state_name(before),
                                   "state", guest_state_name(machine->state),
                                   "cause", cause, "now_ns", clock_now_ns());
    json_object_update_new(values, notice_values("from", leftover.from, "to", leftover.to));
    agent_event(guests->agent, EVENT_GUEST_STATE, values);
}

static void
crashed(void *context, struct guest *guest, bool again, const char *how)
{
    struct guests *guests = context;
    agent_event(guests->agent, EVENT_GUEST_CRASHED,
                notice_values("guest", guest_name(guest), "guest_uuid", guest_conf(guest)->uuid,
                              "again", again, "how", how));
}

static void
vm_event_seen(void *context, struct guest *guest, const struct vm_event *event)
{
    struct guests *guests = context;
    migrations_vm_event(guests->migrations, guest, event);
    bool stopped = event->kind == VM_EVENT_CPUS_STOPPED;
    if (stopped || event->kind == VM_EVENT_CPUS_RESUMED)
        agent_event(guests->agent, EVENT_GUEST_CPUS,
                    notice_values("guest", guest_name(guest), "guest_uuid", guest_conf(guest)->uuid,
                                  "what", stopped ? "STOP" : "RESUME", "now_ns", event->seen_ns));
}

static int
volume_uuid(void *context, const char *mount_point, char *to)
{
    struct guests *guests = context;
    const struct volume *volume = volumes_find(guests->agent->volumes, mount_point);
    if (!volume)
        return -ENODEV;
    memcpy(to, volume->uuid, sizeof volume->uuid);
    return 0;
}

static int
find_network(void *context, const char *mount_point, const char *network, struct tap_port *ret_port, char *why, size_t why_size)
{
    struct guests *guests = context;
    const struct volume *volume = volumes_find(guests->agent->volumes, mount_point);
    if (volume)
        return zones_find_network(guests->agent, volume->zone, network, ret_port, why, why_size);
    snprintf(why, why_size, "its volume %s is not mounted here", mount_point);
    return -ENODEV;
}

static const char *
mount_point_of(void *context, const char *name)
{
    struct guests *guests = context;
    const struct volume *volume = volumes_find(guests->agent->volumes, name);
    return volume ? volume->mount_point : NULL;
}

static bool
volume_may_come(void *context)
{
    const struct guests *guests = context;
    const struct volume *volume = volumes_first(guests->agent->volumes);
    while (volume && volume->known)
        volume = volume->next;
    return volume != NULL;
}

static json_t *
survey(void *context)
{
    const struct guests *guests = context;
    return bin_survey(guests->agent);
}

static void
deleted(void *context, const char *volume, const char *name, const char *uuid, const char *bin)
{
    struct guests *guests = context;
    json_auto_t *entry = json_pack("{s:s?, s:s, s:s}", "id", bin, "guest", name, "uuid", uuid);
    bin_tell(guests->agent, volume, entry, "deleted");
}

static void
cancel_migration(void *context, const char *name)
{
    const struct guests *guests = context;
    (void)!migrations_cancel(guests->migrations, name, NULL);
}

static const struct guest_host_ops guest_ops = {
    .volume_uuid = volume_uuid, .mount_point = mount_point_of, .volume_may_come = volume_may_come, .closed = closed,
    .may_start = guests_check_start, .changed = changed, .crashed = crashed, .vm_event = vm_event_seen,
    .elsewhere = guests_not_running, .is_unique = guests_identity_check, .has_room = fit_has_room, .zone = guests_zone,
    .network = find_network, .confine = confine, .survey = survey, .deleted = deleted,
    .restarted = guests_note_restart, .must_wait = must_wait, .is_cold = is_cold, .may_start_itself = guests_may_start_itself,
    .cancel_migration = cancel_migration,
};

static struct rpc_conn *
record_conn(void *context, const char *mount_point)
{
    struct guests *guests = context;
    struct volume *volume = volumes_find(guests->agent->volumes, mount_point);
    return volume ? volume->conn : NULL;
}

/* --- volumes ------------------------------------------------------------------------------------------------------------------------------ */

static void
volume_added(void *context, struct volume *volume)
{
    struct guests *guests = context;
    zones_seal_volumes(guests->agent);
    guests_disks_came(volume);
    int error = guest_host_add_volume(guests->host, volume->mount_point);
    if (error)
        log_err("volume %s: its guests cannot be used: %s", volume->label, bot_strerror(error));
    net_lease_volume(guests->net_lease, volume);
    failover_volume_added(guests->failover, volume);
    rejoin_volume_back(guests->rejoin, volume);
    rejoin_volume_added(guests->rejoin, volume);
    agent_event(guests->agent, EVENT_VOLUME_MOUNTED,
                notice_values("volume", volume->label, "mount_point", volume->mount_point));
    inventory_changed(guests->agent->inventory);
    guests_autostart(guests, volume);
}

struct running {
    const char *mount_point;
    int count;
};

static void
count_running(void *arg, struct guest *guest)
{
    struct running *running = arg;
    running->count += guest_machine(guest)->qemu && strcmp(guest_volume(guest), running->mount_point) == 0;
}

static void
volume_gone(void *context, struct volume *volume, bool lost, const char *why)
{
    struct guests *guests = context;
    struct running running = { .mount_point = volume->mount_point };
    guest_host_each(guests->host, count_running, &running);
    agent_event(guests->agent, lost ? EVENT_VOLUME_LOST : EVENT_VOLUME_GONE,
                notice_values("volume", volume->label, "why", why, "guests", running.count,
                              "code", lost ? volume->lost_code : NULL));
    /* Without its daemon a guest's disk answers nothing: its QEMU cannot go on either way. */
    guest_host_remove_volume(guests->host, volume->mount_point, true);
    guests_disks_gone(guests, volume);
    net_lease_volume_gone(guests->net_lease, volume);
    rejoin_volume_gone(guests->rejoin, volume, lost);
    inventory_changed(guests->agent->inventory);
}

/* Another host wants a lock of a volume: it goes by corosync to the host that has it. */
static void
send_hint(struct guests *guests, const struct volume *volume, const json_t *body)
{
    json_t *hint = json_deep_copy(body);
    if (hint) {
        json_object_set_new(hint, "hint", json_string("lock"));
        json_object_set_new(hint, "volume", json_string(volume->uuid));
        agent_hint(guests->agent, hint);
    }
}

/* Its guests have stood still, and go on. */
static void
volume_resumed(struct guests *guests, struct volume *volume, const json_t *body)
{
    long long away_ms = json_integer_value(json_object_get(body, "away_ms"));
    agent_event(guests->agent, EVENT_VOLUME_RESUMED,
                notice_values("volume", volume->label, "away_ms", away_ms));
    net_lease_volume(guests->net_lease, volume);
    rejoin_volume_added(guests->rejoin, volume);
}

/* What a guest writes to a disk that QEMU does not serve waits in mount.botella: QEMU knows nothing of it. */
static void
disk_waits(struct guests *guests, const struct volume *volume, const json_t *body)
{
    const char *guest = rpc_args_text(body, "guest"), *why = rpc_args_text(body, "why");
    if (guest && guest_export_waits(guests->host, guest, json_is_true(json_object_get(body, "full"))))
        return;
    agent_event(guests->agent, EVENT_GUEST_DISK,
                notice_values("guest", guest ? guest : "", "volume", volume->label,
                              "waits", (bool)why, "why", why));
}

static void
volume_event(void *context, struct volume *volume, const char *name, json_t *body)
{
    struct guests *guests = context;
    const char *what = rpc_args_text(body, "event");
    bool only_late = what && (strcmp(what, "late") == 0 || strcmp(what, "back") == 0);
    if ((strcmp(name, "host") == 0 && !only_late) || strcmp(name, "resumed") == 0)
        inventory_volume_event(guests->agent->inventory, volume->uuid);
    if (what && (strncmp(what, "fence", 5) == 0 || strncmp(what, "recovered", 9) == 0))
        calls_yield(guests->agent->calls);
    if (strcmp(name, "hint_wanted") == 0)
        send_hint(guests, volume, body);
    else if (strcmp(name, "host") == 0)
        failover_volume_event(guests->failover, volume, name, body);
    else if (strcmp(name, "space_low") == 0 && !json_is_true(json_object_get(body, "low")))
        guest_host_space_back(guests->host, volume->mount_point);
    else if (strcmp(name, "net_lease") == 0)
        net_lease_volume(guests->net_lease, volume);
    else if (strcmp(name, "resumed") == 0)
        volume_resumed(guests, volume, body);
    else if (strcmp(name, "damage") == 0)
        agent_event(guests->agent, EVENT_VOLUME_DAMAGE,
                    notice_values("volume", volume->label, "found", json_incref(body),
                                  "blocks", json_number(body, "damaged")));
    else if (strcmp(name, "disk_waits") == 0)
        disk_waits(guests, volume, body);
    else if (strcmp(name, "disk_fails") == 0 && rpc_args_text(body, "guest"))
        guest_export_fails(guests->host, rpc_args_text(body, "guest"));
    else if (strcmp(name, "disk_silent") == 0 && rpc_args_text(body, "guest"))
        guest_export_silent(guests->host, rpc_args_text(body, "guest"));
    else if (strcmp(name, "bin_purged") == 0)
        bin_tell(guests->agent, volume->uuid, body, "space");
    else if (strcmp(name, "file_misled") == 0)
        agent_event(guests->agent, EVENT_VOLUME_DAMAGE,
                    notice_values("volume", volume->label, "found", json_incref(body),
                                  "inode", json_number(body, "inode")));
}

static void
set_zone(void *context, struct volume *volume)
{
    zones_set_zone(((struct guests *)context)->agent, volume);
}

static const struct volumes_ops volume_ops = { .added = volume_added, .gone = volume_gone, .event = volume_event, .set_zone = set_zone };

static void
hint_taken(void *data, const struct rpc_answer *answer)
{
    (void)data, (void)answer;       /* a hint: if it is lost, the request in the BEAT comes */
}

static void
on_hint(void *self, const struct roster_host *from, const json_t *hint)
{
    struct guests *guests = self;
    const struct rpc_callback callback = { .done = hint_taken };
    struct hint_lock lock;
    (void)from;
    if (!hint_is_lock(hint, &lock))
        return;
    struct volume *volume = volumes_find(guests->agent->volumes, lock.volume);
    if (!volume || volume->self_slot < 0 || lock.slot != (unsigned)volume->self_slot)
        return;
    json_t *args = json_pack("{s:I, s:s, s:i}", "address", (json_int_t)lock.address, "mode", lock.shared ? "shared" : "exclusive",
                             "by_slot", (int)lock.by_slot);
    int error = volume_call(volume, "hint", args, SHOW_MS, &callback);
    if (error)
        log_debug("a hint was lost: %s", bot_strerror(error));
}

/* --- the part ----------------------------------------------------------------------------------------------------------------------------------- */

static void
close_part(void *self)
{
    struct guests *guests = self;
    guests->agent->guests = NULL;
    /* First those who would act stop; then what they have asked for ends, which calls them back; then they go. */
    if (guests->agent->settings)
        settings_unwatch(guests->agent->settings, guests);
    fit_stop(guests->fit);
    migrations_stop(guests->migrations);
    failover_stop(guests->failover);
    if (guests->host)
        guest_host_stop_looking(guests->host);
    volumes_close(guests->agent->volumes);
    guests->agent->volumes = NULL;
    guests_watch_close(guests->watch);
    zones_attach(guests->agent, NULL);
    guest_host_close(guests->host);
    guests_close_moves(guests);
    guests_close_evacuation(guests);
    migrations_close(guests->migrations);
    failover_close(guests->failover);
    plan_close(guests->plan);
    fit_close(guests->fit);
    rejoin_close(guests->rejoin);
    net_lease_close(guests->net_lease);
    guests_qemu_close(guests->qemu);
    json_decref(guests->dismissed);
    free(guests);
}

static int
open_hypervisor(struct guests *guests)
{
    struct agent *agent = guests->agent;
    char why[GUEST_WHY_SIZE] = "", log_dir[HOST_PATH_SIZE + 16], cgroup[256];
    /* Hosts that share one hierarchy of control groups (a lab) tell their own place in it. */
    const char *base = getenv("BOTELLA_CGROUP");
    if (base && *base)
        snprintf(cgroup, sizeof cgroup, "%s", base);
    else
        snprintf(cgroup, sizeof cgroup, "botella/%s", agent->host.name);
    guests->record = (struct run_record_rpc){ .loop = agent->loop, .conn = record_conn, .context = guests,
                                              .host_uuid = agent->host.uuid };
    struct guest_host_config config = {
        .loop = agent->loop, .run_directory = agent->host.run_dir,
        .log_directory = host_path(agent->host.state_dir, "log", log_dir, sizeof log_dir), .cgroup = cgroup,
        .qemu = QEMU_PROGRAM, .defers_qemu = true, .unprivileged = geteuid() == 0,
        .name = guests->agent->host.name, .host_id = agent->host.uuid, .conf_directory = agent->host.conf_dir,
        .record = &run_record_rpc_ops, .record_context = &guests->record, .ops = &guest_ops, .context = guests,
        .netgate = net_lease_gate(guests->net_lease),
    };
    int error = guest_host_open(&config, &guests->host, why, sizeof why);
    if (error)
        log_err("guests cannot be run here: %s", why[0] ? why : bot_strerror(error));
    return error ? error : guests_qemu_open(guests, &guests->qemu);
}

static int
open_migrate(struct guests *guests)
{
    struct agent *agent = guests->agent;
    struct migrations_config migrations = {
        .loop = agent->loop, .self = agent->host.name, .guests = guests->host, .volumes = agent->volumes,
        .record = &run_record_rpc_ops, .record_context = &guests->record, .net = &net, .net_context = guests, .tell = tell,
        .tell_context = guests, .reached = reached, .may_arrive = may_arrive,
    };
    struct failover_config failover = {
        .loop = agent->loop, .self = agent->host.name, .state_dir = agent->host.state_dir, .identify = identify,
        .standby = agent->host.self && agent->host.self->standby, .guests = guests->host, .volumes = agent->volumes,
        .net = &net, .net_context = guests, .is_standby = is_standby,
        .in_maintenance = in_maintenance, .is_quiet = is_quiet, .zones = zones_of, .tell = tell, .context = guests,
        .residents = residents, .planned = planned, .last_owned = last_owned, .is_busy_elsewhere = is_busy_elsewhere,
        .is_cut_off = is_cut_off,
    };
    int error = migrations_open(&migrations, &guests->migrations);
    return error ? error : failover_open(&failover, &guests->failover);
}

/* Guests whose QEMUs outlived an earlier botellad.  Before anything is heard of volumes and other hosts: one volume may be lost, another
 * host may ask about a guest that it is sending. */
static void
adopt(struct guests *guests)
{
    zones_attach(guests->agent, guests->host);
    int found = guest_host_adopt(guests->host);
    if (found > 0)
        log_note("found %d guests of a previous botellad", found);
    migrations_adopt(guests->migrations);
    net_lease_settled(guests->net_lease);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    struct guests *guests = calloc(1, sizeof *guests);
    if (!guests)
        return -ENOMEM;
    guests->agent = agent;
    guests->dismissed = json_object();
    maintenance_open(&guests->maintenance, agent->host.state_dir);
    int error = net_lease_open(agent, &guests->net_lease);
    if (!error)
        error = open_hypervisor(guests);
    if (!error)
        error = guests_watch_open(agent->loop, guests->host, &guests->watch);
    if (!error)
        error = rejoin_open(agent, guests->host, &guests->rejoin);
    /* Nothing comes from the volumes before the loop runs, so what their callbacks use may follow. */
    if (!error)
        error = volumes_open(agent->loop, agent->host.run_dir, &volume_ops, guests, &agent->volumes);
    if (!error)
        error = open_migrate(guests);
    if (!error)
        error = fit_open(guests, &guests->fit);
    if (!error)
        error = plan_open(guests, &guests->plan);
    if (!error)
        error = guests_add_verbs(guests);
    if (error) {
        close_part(guests);
        return error;
    }
    adopt(guests);
    agent->guests = guests;
    *ret_self = guests;
    return 0;
}

static void
on_network(void *self, const struct roster_host *host, bool silent)
{
    struct guests *guests = self;
    if (silent)
        calls_yield(guests->agent->calls);
    migrations_network(guests->migrations, host->name, silent);
    failover_network(guests->failover, host->name, host->uuid, silent, clock_now_ns());
}

static void
on_channel(void *self, const char *host, bool up)
{
    struct guests *guests = self;
    if (up)
        failover_reached(guests->failover);
    else
        failover_lost(guests->failover, host);
}

static void
on_report(void *self, json_t *report)
{
    guests_add_report(self, report);
    guests_identity_report(self, report);
    plan_report(((struct guests *)self)->plan, report);
}

static void
on_inventory(void *self, const struct inventory_table *table)
{
    struct guests *guests = self;
    guests_tidy(guests, table);
    guests_follow_orders(guests);
    guests_qemu_tick(guests->qemu);
    guests_store_clocks(guests);
    plan_tick(guests->plan, table);
    size_t running = 0;
    for (size_t i = 0; i < table->host_count; i++)
        running += json_object_size(table->hosts[i].reported.guests);
    if (!failover_is_busy(guests->failover))
        guests_watch_tick(guests->watch, running);
}

const struct agent_part part_guests = {
    .name = "guests", .open = open_part, .close = close_part, .network = on_network, .channel = on_channel, .hint = on_hint,
    .status = guests_add_status, .report = on_report, .inventory = on_inventory,
};

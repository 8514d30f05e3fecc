/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/check.h"

#include "base/room.h"
#include "base/scope.h"
#include "base/text.h"
#include "import/network_map.h"
#include "import/plan.h"
#include "import/vsphere/copy.h"
#include "import/vsphere/depend.h"
#include "import/vsphere/lease.h"
#include "import/vsphere/pass.h"
#include "import/vsphere/route.h"
#include "import/warm.h"

#include <string.h>

#define PLACED_AT_ONCE 100 /* a call has a limited size */

/* --- names ------------------------------------------------------------------------------------ */

static int
check_maps(const struct batch *batch, const json_t *options)
{
    json_auto_t *networks = estate_network_names(batch->client.objects);

    int error = network_map_check(json_str(options, "network"), networks, batch->client.why);
    if (error)
        return error;
    return route_check_luns(batch->client.objects, json_str(options, "luns"), batch->client.why);
}

int
check_names(const struct batch *batch, const struct estate_list *list)
{
    json_t *objects = batch->client.objects;
    const char *map = json_str(batch->args.import.options, "network");
    json_auto_t *used = json_object();
    const json_t *ids;
    const char *name;

    for (size_t i = 0; i < list->count; i++)
        estate_add_networks(objects, json_object_get(objects, list->guests[i].id), used);
    json_object_foreach(used, name, ids)
        if (json_array_size(ids) > 1 && network_map_names(map, name))
            return WHY(batch->client.why, BOT_EREFUSED,
                       "--network: these guests use %zu networks that are called \"%s\" (%s, %s): "
                       "move those of each datacenter or switch with a command of their own",
                       json_array_size(ids), name, soap_text(json_array_get(ids, 0), ""),
                       soap_text(json_array_get(ids, 1), ""));

    return check_maps(batch, batch->args.import.options);
}

/* --- privileges and the license --------------------------------------------------------------- */

/* 'names' has privileges with blanks between them.  What is granted is not asked again. */
static int
check_privileges(struct batch *batch, const json_t *entity, const char *names)
{
    struct vsphere *client = &batch->client;
    json_auto_t *key = json_pack("s++", soap_text(entity, ""), " ", names);
    CLEANUP_FREE char *copy = strdup(names);
    json_auto_t *needed = json_array();
    json_auto_t *granted = NULL;

    for (char *rest = copy; rest && *rest;)
        json_array_append_new(needed, json_string(strsep(&rest, " ")));
    if (!*names || json_flag(batch->granted, soap_text(key, "")))
        return 0;

    /* vsphere_call() fills in the session. */
    json_t *args = json_pack("{s:o, s:s, s:O}", "entity",
                             soap_ref(soap_text(entity, "@type"), soap_text(entity, "")),
                             "sessionId", "", "privId", needed);
    int error = vsphere_call(client, soap_get(client->content, "authorizationManager"),
                             "HasPrivilegeOnEntity", args, &granted);
    if (error)
        return error;

    const json_t *object = json_object_get(client->objects, soap_text(entity, ""));
    const char *name = soap_text(object, soap_get(object, "name") ? "name" : "summary/name");
    for (size_t i = 0; i < json_array_size(needed); i++)
        if (!soap_is(soap_item(granted, "", i), "", "true"))
            return WHY(client->why, BOT_EREFUSED, "the vSphere user lacks the privilege %s on %s",
                       soap_text(json_array_get(needed, i), ""),
                       *name ? name : soap_text(entity, ""));

    member_set_flag(batch->granted, soap_text(key, ""), true);
    return 0;
}

/* The same for each object of the guest's 'property'. */
static int
check_privileges_on_all(const struct remote *remote, const char *property, const char *names)
{
    const json_t *ref;

    soap_foreach(soap_get(remote->vm, property), "ManagedObjectReference", i, ref) {
        int error = check_privileges(remote->batch, ref, names);
        if (error)
            return error;
    }
    return 0;
}

static int
check_datastore_privileges(const struct remote *remote, const struct route *route)
{
    const json_t *disk;

    /* The plan has read the .vmx file, and an export needs no other. */
    for (size_t i = 0; !route->has_no_files && (disk = estate_disk(remote->vm, i)); i++) {
        const char *file = soap_text(disk, "backing/fileName");
        const json_t *store = estate_locate(remote->batch->client.objects, remote->vm, &file);

        int error = check_privileges(remote->batch, store,
                                     "Datastore.Browse Datastore.FileManagement");
        if (!error && route->is_warm)
            error = batch_check_datastore(remote->batch, store);
        if (error)
            return error;
    }
    return 0;
}

/* vCenter takes no host with the free license, whose edition other clients know by these names. */
static int
check_license(struct batch *batch)
{
    struct vsphere *client = &batch->client;
    json_auto_t *manager = json_deep_copy(soap_get(client->content, "licenseManager"));
    const json_t *license;

    if (batch->has_license || !manager || !soap_is(client->content, "about/apiType", "HostAgent"))
        return 0;
    int error = vsphere_refresh(client, manager);
    if (error == -ECANCELED || error == -EHOSTUNREACH)
        return error;

    soap_foreach(manager, "licenses/LicenseManagerLicenseInfo", i, license)
        if (soap_is(license, "editionKey", "esxBasic") ||
            has_prefix(soap_text(license, "editionKey"), "esx.hypervisor"))
            return WHY(client->why, BOT_EREFUSED, SOAP_FREE_LICENSE);
    batch->has_license = true;
    return 0;
}

/* Which kinds of changes a command makes to a guest. */
struct changes {
    bool takes_snapshots, deletes_snapshots, powers_off, powers_on, edits_nics;
};

static int
check_permitted(const struct remote *remote, struct changes changes)
{
    char names[400];

    snprintf(names, sizeof names, "%s%s%s%s%s",
             changes.takes_snapshots ? "VirtualMachine.State.CreateSnapshot " : "",
             changes.deletes_snapshots ? "VirtualMachine.State.RemoveSnapshot " : "",
             changes.powers_off ? "VirtualMachine.Interact.PowerOff " : "",
             changes.powers_on ? "VirtualMachine.Interact.PowerOn " : "",
             changes.edits_nics ? "VirtualMachine.Interact.DeviceConnection "
                                  "VirtualMachine.Config.EditDevice"
                                : "");

    int error = *names ? check_license(remote->batch) : 0;
    if (!error)
        error = check_privileges(remote->batch, remote->vm, names);
    if (!error && changes.edits_nics)
        error = check_privileges_on_all(remote, "network", "Network.Assign");
    return error;
}

/* --- one guest -------------------------------------------------------------------------------- */

static bool
starts_copy(const struct remote *remote)
{
    return remote->journal.was_running && !remote->batch->args.no_start;
}

/* Checks the guest as of the last refresh, and notes it and the options in the journal. */
static int
note_guest(struct remote *remote)
{
    const struct batch_args *args = &remote->batch->args;
    struct journal *journal = &remote->journal;
    struct estate_guest now = estate_describe(remote->batch->client.objects, remote->vm);
    json_auto_t *owner = now.machine;

    if (now.problem)
        return WHY(remote->batch->client.why, BOT_EREFUSED, "%s", now.problem);
    journal_merge_options(journal, args->import.options);
    remote_note_origin(remote);
    if (*args->import.name && remote->sight.warmth == WARM_NONE && remote->sight.copy == COPY_NONE)
        journal_set_name(journal, args->import.name);

    /* A guest that the administrator has shut down for the cutover still counts as running, and a
     * NIC that an earlier cutover has disconnected as connected. */
    const struct estate_guest *last = now.is_running ? &now : remote->guest;
    bool is_running = last->is_running && (now.is_running || args->goal != GOAL_IMPORT);
    if (remote->sight.is_cut_off)
        journal->was_running |= is_running;
    else if (is_running || !journal->was_running)
        journal_set_original(journal, is_running, is_running ? last->nics : now.nics);
    return 0;
}

static int
check_export(const struct remote *remote)
{
    int error = check_privileges(remote->batch, remote->vm, "VApp.Export");
    if (!error && !remote_is_off(remote))
        error = lease_probe(remote->batch, remote->vm);
    return error ? error : depend_reach_host(remote);
}

/* Whether a running guest can be copied before its shutdown.  If not, the user must consent. */
static int
check_warm(const struct remote *remote, const struct route *route)
{
    struct why *why = remote->batch->client.why;
    const char *unfrozen = estate_unfrozen(remote->vm);
    char time[32];
    int error = 0;

    if (unfrozen) {
        error = WHY(why, BOT_EREFUSED, "snapshots do not freeze %s", unfrozen);
    } else if (route->has_no_files) {
        error = WHY(why, BOT_EREFUSED, "vSAN has no files from which its last writes could come");
    } else if (route->exports_snapshot) {
        error = check_export(remote);
        if (error != BOT_EREFUSED && error != SOAP_UNKNOWN_METHOD && error != -ENETUNREACH)
            return error;
        why_set(why,
                "ESXi does not serve its files while it runs, this host does not have their "
                "LUN, and it cannot be exported (%s)",
                why->text);
    }

    if (!error)
        return 0;
    return WHY(why, BOT_EREFUSED,
               "it can only be copied while it is down, for about %s: %s; to accept that, use "
               "--cutover --cold",
               route_format_ms(route->cold_ms, time), why->text);
}

static int
check_shutdown(const struct remote *remote, json_t *report)
{
    if (!estate_has_tools(remote->vm) && remote->batch->count > 1)
        return WHY(remote->batch->client.why, BOT_EREFUSED,
                   "VMware Tools are not running: move it alone with --guest, and shut it down "
                   "when the command says so");
    return depend_check(remote, report);
}

static int
check_route(const struct remote *remote, json_t *report)
{
    const struct route route = route_plan(remote);
    enum batch_goal goal = remote->batch->args.goal;
    bool is_cutover = goal == GOAL_CUTOVER;
    bool is_on = !remote_is_off(remote);

    const struct changes changes = {
        .takes_snapshots = route.is_warm,
        .deletes_snapshots = route.is_warm || (is_cutover && remote->sight.has_snapshots),
        .powers_off = is_cutover && is_on,
        .powers_on = is_cutover && is_on,
        .edits_nics = is_cutover && (remote->sight.is_connected || remote_needs_plugging(remote)),
    };
    int error = check_permitted(remote, changes);
    if (!error && goal != GOAL_IMPORT)
        error = check_datastore_privileges(remote, &route);
    if (!error && route.is_warm)
        error = check_warm(remote, &route);
    else if (!error && route.has_no_files)
        error = check_export(remote);
    if (!error && is_cutover && is_on)
        error = check_shutdown(remote, report);

    if (goal != GOAL_IMPORT && remote->journal.was_running)
        member_set_number(report, "expected_downtime_ms", route.downtime_ms);
    member_set_flag(report, "cold", !route.is_warm && remote->sight.warmth != WARM_USABLE);
    return error;
}

int
check_forward(struct remote *remote, json_t **report)
{
    const struct batch *batch = remote->batch;
    struct journal *journal = &remote->journal;

    int error = note_guest(remote);
    if (error)
        return error;
    if (!journal->has_stage && warm_exists(batch->args.import.mount_point, journal->name))
        return WHY(batch->client.why, -EEXIST,
                   "another import has a warm copy %s: choose another --name", journal->name);

    /* The journal may have maps that an earlier command has given. */
    error = check_maps(batch, journal->options);
    if (!error)
        error = pass_run(remote, PASS_PLAN, report);
    if (error)
        return error;

    if (remote->sight.copy == COPY_NONE)
        journal_set_uuid(journal, json_str(*report, "uuid"));
    return check_route(remote, *report);
}

int
check_revert(struct remote *remote)
{
    const struct vsphere *client = &remote->batch->client;
    const json_t *host = json_object_get(client->objects, soap_text(remote->vm, "runtime.host"));
    struct estate_guest now = estate_describe(client->objects, remote->vm);
    json_auto_t *owner = now.machine;

    bool was_running = remote->journal.was_running || remote->sight.copy == COPY_RUNS;
    const struct changes changes = {
        .deletes_snapshots = remote->sight.has_snapshots,
        .powers_on = was_running && remote_is_off(remote),
        .edits_nics = remote->sight.is_cut_off || (was_running && remote_needs_plugging(remote)),
    };

    if (changes.powers_on && now.problem)
        return WHY(client->why, BOT_EREFUSED, "its original cannot be started: %s", now.problem);
    if (changes.powers_on && now.is_template)
        return WHY(client->why, BOT_EREFUSED,
                   "its original is a template: convert that to a virtual machine in vSphere");
    if (changes.powers_on && soap_is(host, "runtime.inMaintenanceMode", "true"))
        return WHY(client->why, BOT_EREFUSED,
                   "its ESXi host %s is in maintenance mode: end that, or migrate the original",
                   soap_text(host, "name"));
    return check_permitted(remote, changes);
}

/* --- all together ----------------------------------------------------------------------------- */

struct tally
tally_new(void)
{
    return (struct tally){ .identities = json_object(), .starts = json_array() };
}

void
tally_free(struct tally *tally)
{
    json_decref(tally->identities);
    json_decref(tally->starts);
}

static void
add_start(struct tally *tally, const struct remote *remote, const json_t *plan)
{
    CLEANUP_FREE char *text = plan_format_keys(json_object_get(plan, "conf"));
    json_t *files = json_array();
    const json_t *disk;
    size_t i;

    json_array_foreach(json_object_get(plan, "disks"), i, disk)
        json_array_append(files, json_object_get(disk, "file"));
    json_array_append_new(tally->starts,
                          json_pack("{s:s, s:s, s:s?, s:o, s:b, s:b}", "uuid",
                                    json_str(plan, "uuid"), "volume",
                                    remote->batch->args.import.mount_point, "conf", text, "files",
                                    files, "start", true, "is_new", true));
}

/* Returns {what must be unique: the guest's name}. */
static json_t *
identities_of(const json_t *plan, bool starts)
{
    const json_t *conf = json_object_get(plan, "conf");
    json_t *identities = json_object();
    char key[32], text[200];

    snprintf(text, sizeof text, "the UUID %s", json_str(plan, "uuid"));
    member_set_text(identities, text, json_str(plan, "name"));

    for (unsigned n = 0; starts && n < GUEST_NICS_MAX; n++) {
        snprintf(key, sizeof key, "nic.%u.mac", n);
        const char *mac = json_str(conf, key);
        snprintf(key, sizeof key, "nic.%u.network", n);
        snprintf(text, sizeof text, "the MAC address %s on %s", mac, json_str(conf, key));
        if (*mac)
            member_set_text(identities, text, json_str(plan, "name"));
    }
    return identities;
}

int
tally_add(struct tally *tally, const struct remote *remote, const json_t *plan)
{
    const struct batch_args *args = &remote->batch->args;
    struct why *why = remote->batch->client.why;
    bool starts = args->goal != GOAL_IMPORT && starts_copy(remote);
    json_auto_t *identities = identities_of(plan, starts);
    const json_t *name;
    const char *what;

    json_object_foreach(identities, what, name)
        if (json_object_get(tally->identities, what))
            return WHY(why, -EEXIST, "%s has %s too: move one of them with --new-identity",
                       json_str(tally->identities, what), what);

    /* A full volume would pause the guests on it.  Zeros take no space, so a guest that nobody
     * waits for may try. */
    bool needs_space = remote->journal.was_running && remote->sight.warmth == WARM_NONE &&
                       args->goal != GOAL_IMPORT;
    uint64_t bytes = tally->bytes + (needs_space ? route_plan(remote).bytes : 0);
    if (needs_space && room_check(args->import.mount_point, bytes, why->text, sizeof why->text))
        return WHY(why, -ENOSPC, "%s%s; grow the volume, or choose another", why->text,
                   tally->bytes ? ", counting the guests before it" : "");

    tally->bytes = bytes;
    json_object_update(tally->identities, identities);
    if (starts)
        add_start(tally, remote, plan);
    return 0;
}

/* A start leaves the standby free, unless it is this host. */
static int
list_hosts(const struct batch *batch, json_t *names)
{
    json_auto_t *hosts = NULL;
    const json_t *host;
    size_t i;

    int error = copy_call(batch, "host.list", json_object(), &hosts);
    json_array_foreach(hosts, i, host)
        if (json_flag(host, "self") || !json_flag(host, "standby"))
            json_array_append(names, json_object_get(host, "name"));
    return error;
}

/* 'args' is the call, whose "reserved" memory grows by that of its guests. */
static int
place_some(const struct batch *batch, json_t *args, json_t *refused)
{
    json_t *reserved = json_object_get(args, "reserved");
    json_auto_t *result = NULL;
    const json_t *verdict;
    const char *uuid;

    int error = copy_call(batch, "site.fit", json_incref(args), &result);
    json_object_foreach(json_object_get(result, "guests"), uuid, verdict) {
        const char *host = json_str(verdict, "host");
        const char *why = json_str(verdict, "why");
        if (*host)
            member_set_number(reserved, host,
                              member_number(reserved, host) +
                                  member_number(verdict, "memory_bytes"));
        else
            json_object_set_new(refused, uuid,
                                json_pack("s++", "it could not start here: ", why,
                                          "; mend that, change it with --network or KEY=VALUE, or "
                                          "use --no-start"));
    }
    return error;
}

int
tally_place(const struct tally *tally, const struct batch *batch, json_t **ret_refused)
{
    json_auto_t *args = json_pack("{s:[], s:[], s:{}}", "guests", "hosts", "reserved");
    json_t *guests = json_object_get(args, "guests");
    json_auto_t *refused = json_object();
    size_t count = json_array_size(tally->starts);

    int error = count ? list_hosts(batch, json_object_get(args, "hosts")) : 0;
    for (size_t i = 0; !error && i < count; i++) {
        json_array_append(guests, json_array_get(tally->starts, i));
        if (json_array_size(guests) < PLACED_AT_ONCE && i + 1 < count)
            continue;
        error = place_some(batch, args, refused);
        json_array_clear(guests);
    }

    if (!error)
        *ret_refused = json_incref(refused);
    return error;
}

int
check_start(const struct remote *remote, const json_t *plan)
{
    struct tally tally = tally_new();
    json_auto_t *refused = NULL;

    if (starts_copy(remote))
        add_start(&tally, remote, plan);
    int error = tally_place(&tally, remote->batch, &refused);
    tally_free(&tally);

    const char *why = json_str(refused, json_str(plan, "uuid"));
    return *why ? WHY(remote->batch->client.why, BOT_ECONFIG, "%s", why) : error;
}

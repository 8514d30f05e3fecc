/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Gathers the input of daemon/state/compare.h, and probes what only this host can see: its disk,
 * its keys, and whether its QEMU was replaced. */
#include "daemon/parts.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/json_member.h"
#include "base/scope.h"
#include "base/text.h"
#include "base/worker.h"
#include "cluster/pki.h"
#include "daemon/inventory/catalog.h"
#include "daemon/local/guests.h"
#include "daemon/local/guests_qemu.h"
#include "daemon/members/absence.h"
#include "daemon/peers/reach.h"
#include "daemon/plan/plan.h"
#include "daemon/state/compare.h"
#include "daemon/storage/part_fstab.h"
#include "daemon/storage/rejoin.h"
#include "hypervisor/qemu/qemu.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define PROBE_MS 5000

/* A probe runs on the worker's thread, so it has its own copy of all that it needs. */
struct probe {
    struct health *health; /* only for the loop's thread */
    char state_dir[HOST_PATH_SIZE];
    char pki[HOST_PATH_SIZE + 16]; /* the folder of the keys */
    char name[ROSTER_NAME_SIZE];   /* of this host */
    char uuid[ROSTER_UUID_SIZE];

    /* The findings. */
    int disk_error;     /* 0 if 'state_dir' can be written */
    char keys_why[256]; /* "" if the keys are valid */
    struct stat qemu;   /* all zero if the program is missing */
};

struct health {
    struct agent *agent;
    struct worker *worker;
    struct probe last; /* the last one that has ended */
    bool busy;         /* a probe is running */
    uint64_t due_ms;   /* of the next probe */
    struct compare_memory differences;
};

/* The volumes that this host should have mounted.  Their texts are borrowed from 'fstab', the
 * catalog and the rejoin service, so the list must not be kept beyond the present callback. */
struct mounts {
    json_t *fstab; /* fstab_wanted() */
    struct wanted_mount *items;
    size_t count;
};

struct pending {
    struct pending_setting *items;
    size_t count;
};

/* --- probes ----------------------------------------------------------------------------------- */

static void
probe_work(void *arg)
{
    struct probe *probe = arg;
    probe->disk_error = file_check_writable(probe->state_dir);
    if (!pki_check(probe->pki, probe->name, probe->uuid, time(NULL), probe->keys_why,
                   sizeof probe->keys_why))
        probe->keys_why[0] = '\0';
    if (stat(QEMU_PROGRAM, &probe->qemu))
        probe->qemu = (struct stat){ 0 };
}

static void
probe_done(void *arg)
{
    CLEANUP_FREE struct probe *probe = arg;
    struct health *health = probe->health;
    const struct guests *guests = health->agent->guests;

    bool is_replaced = probe->qemu.st_ino != health->last.qemu.st_ino ||
                       probe->qemu.st_ctime != health->last.qemu.st_ctime;
    if (guests && is_replaced) {
        guests_qemu_replaced(guests->qemu);
        fit_forget_cpus(guests->fit);
    }

    health->last = *probe;
    health->busy = false;
}

static void
on_tick(void *self, const struct inventory_table *table)
{
    struct health *health = self;
    (void)table;
    if (health->busy || clock_now_ms() < health->due_ms)
        return;

    struct probe *probe = malloc(sizeof *probe);
    if (!probe)
        return;
    *probe = health->last;
    health->due_ms = clock_now_ms() + PROBE_MS;

    int error = worker_submit(health->worker, probe_work, probe_done, free, probe);
    if (error)
        free(probe);
    else
        health->busy = true;
}

/* --- what should be mounted ------------------------------------------------------------------- */

/* 'json' is a member of fstab_wanted(): the volume's entry in the settings or { in_fstab }, with
 * "why" added.  It is NULL for a mount of which nothing else is known yet. */
static struct wanted_mount
decode_mount(const char *mount_point, const json_t *json)
{
    return (struct wanted_mount){
        .mount_point = mount_point,
        .uuid = rpc_args_text(json, "uuid"),
        .label = json_str(json, "label"),
        .zone = json_str(json, "zone"),
        .source = json_str(json, "source"),
        .watchdog = json_str(json, "watchdog"),
        .why = json_str(json, "why"),
        .in_fstab = json_flag(json, "in_fstab"),
    };
}

static struct wanted_mount *
find_mount(const struct mounts *mounts, const char *mount_point)
{
    for (size_t i = 0; i < mounts->count; i++)
        if (strcmp(mounts->items[i].mount_point, mount_point) == 0)
            return &mounts->items[i];
    return NULL;
}

/* The catalog knows which volume an empty mount point has had.  This completes the wanted mount
 * there, or adds one if the volume was lost and is to be mounted again. */
static void
add_from_catalog(struct mounts *mounts, const struct agent *agent, const char *uuid,
                 const json_t *volume)
{
    const char *point = json_str(volume, "mount_point");
    const char *why = agent->guests ? rejoin_failure(agent->guests->rejoin, point) : NULL;
    struct wanted_mount *mount = find_mount(mounts, point);

    bool is_wanted = mount || why;
    bool is_for_another = mount && mount->uuid && strcmp(mount->uuid, uuid) != 0;
    if (!is_wanted || is_for_another)
        return;
    if (agent->volumes && volumes_find(agent->volumes, point))
        return;

    if (!mount) {
        mount = &mounts->items[mounts->count++];
        *mount = decode_mount(point, NULL);
    }
    mount->uuid = uuid;
    mount->label = json_str(volume, "label");
    mount->zone = json_str(volume, "zone");
    if (why)
        mount->why = why;
}

/* The list is empty without memory.  Free it with clear_mounts(). */
static struct mounts
wanted_mounts(struct agent *agent)
{
    struct mounts mounts = { .fstab = fstab_wanted(agent) };
    json_t *catalog = catalog_seen(agent->inventory);

    size_t most = json_object_size(mounts.fstab) + json_object_size(catalog);
    mounts.items = calloc(most + 1, sizeof *mounts.items);
    if (!mounts.items)
        return mounts;

    const char *key;
    json_t *item;
    json_object_foreach(mounts.fstab, key, item)
        mounts.items[mounts.count++] = decode_mount(key, item);
    json_object_foreach(catalog, key, item)
        add_from_catalog(&mounts, agent, key, item);
    return mounts;
}

static void
clear_mounts(struct mounts *mounts)
{
    free(mounts->items);
    json_decref(mounts->fstab);
}

/* A volume that fails to mount stays in the inventory, and so do its guests. */
static void
add_report(void *self, json_t *report)
{
    const struct health *health = self;
    struct mounts mounts = wanted_mounts(health->agent);
    json_t *volumes = json_object_get(report, "volumes");

    for (size_t i = 0; i < mounts.count; i++) {
        const struct wanted_mount *mount = &mounts.items[i];
        if (!*mount->why || !mount->uuid || json_object_get(volumes, mount->uuid))
            continue;

        json_object_set_new(volumes, mount->uuid,
                            notice_values("label", mount->label, "zone", mount->zone, "mount_point",
                                          mount->mount_point, "lost", (bool)true));
    }
    clear_mounts(&mounts);
}

/* --- settings that are not in effect ---------------------------------------------------------- */

/* 'zone' and 'why' are borrowed.  Of several reasons for one setting, the last counts. */
static void
add_pending(struct pending *pending, const char *kind, const char *name, const char *zone,
            const char *why)
{
    char *what;
    if (asprintf(&what, "%s %s", kind, name) < 0)
        return;

    for (size_t i = 0; i < pending->count; i++) {
        if (strcmp(pending->items[i].what, what) == 0) {
            pending->items[i].zone = zone;
            pending->items[i].why = why;
            free(what);
            return;
        }
    }

    struct pending_setting *items = reallocarray(pending->items, pending->count + 1, sizeof *items);
    if (!items) {
        free(what);
        return;
    }
    items[pending->count++] = (struct pending_setting){ .what = what, .zone = zone, .why = why };
    pending->items = items;
}

static void
clear_pending(struct pending *pending)
{
    for (size_t i = 0; i < pending->count; i++)
        free(pending->items[i].what);
    free(pending->items);
}

static const char needs_remount[] =
    "it takes effect at the next mount; evacuate and reboot this host";

/* Returns why 'volume' does not use the source that 'mount' asks for, or NULL. */
static const char *
why_source_differs(const struct wanted_mount *mount, const struct volume *volume)
{
    /* Only URLs are compared: the name of a block device may differ between hosts. */
    if (!strstr(mount->source, "://"))
        return NULL;

    if (!strstr(volume->source, "://"))
        return needs_remount;
    if (*mount->why)
        return mount->why;
    if (strcmp(mount->source, volume->source) != 0)
        return "run botella volume mount with its label";
    return NULL;
}

static bool
watchdog_differs(const struct wanted_mount *mount, const struct volume *volume)
{
    if (!*mount->watchdog)
        return false;

    bool wants_none = strcmp(mount->watchdog, "off") == 0;
    return strcmp(volume->watchdog, wants_none ? "armed" : "off") == 0;
}

/* 'findings' are those about this host's networks.  Free the result with clear_pending(). */
static struct pending
pending_settings(const struct agent *agent, const struct mounts *mounts, const json_t *findings)
{
    struct pending pending = { 0 };
    if (!agent->volumes || !volumes_first(agent->volumes))
        return pending; /* such a host runs no guests */

    for (size_t i = 0; i < mounts->count; i++) {
        const struct wanted_mount *mount = &mounts->items[i];
        bool has_uuid = mount->uuid && *mount->uuid;
        const struct volume *volume = has_uuid ? volumes_find(agent->volumes, mount->uuid) : NULL;
        if (!volume)
            continue;

        const char *why = why_source_differs(mount, volume);
        if (why)
            add_pending(&pending, "the source of volume", volume->label, volume->zone, why);
        if (watchdog_differs(mount, volume))
            add_pending(&pending, "the watchdog of volume", volume->label, volume->zone,
                        needs_remount);
    }

    for (size_t i = 0; i < json_array_size(findings); i++) {
        const json_t *finding = json_array_get(findings, i);
        const char *network = rpc_args_text(finding, "network");
        if (network)
            add_pending(&pending, "network", network, json_str(finding, "zone"),
                        json_str(finding, "text"));
    }
    return pending;
}

/* --- the part --------------------------------------------------------------------------------- */

/* A former manager's catalog still has the volumes of other zones.  They are left out. */
static json_t *
visible_volumes(struct agent *agent)
{
    json_t *volumes = json_object();
    const char *uuid;
    json_t *volume;

    json_object_foreach(catalog_seen(agent->inventory), uuid, volume) {
        const char *zone = json_str(volume, "zone");
        if (!*zone || zones_reaches(agent, agent->host.name, zone))
            json_object_set(volumes, uuid, volume);
    }
    return volumes;
}

static void
raise_probed(const struct health *health, json_t *status)
{
    const struct agent *agent = health->agent;

    if (health->last.disk_error)
        alarm_raise(status, ALARM_DISK_UNWRITABLE, NULL, "folder", agent->host.state_dir, "why",
                    bot_strerror(health->last.disk_error));
    if (health->last.keys_why[0] && agent->channel)
        alarm_raise(status, ALARM_KEYS_INVALID, NULL, "why", health->last.keys_why);
}

static void
add_status(void *self, json_t *status)
{
    struct health *health = self;
    struct agent *agent = health->agent;

    json_auto_t *volumes = visible_volumes(agent);
    json_auto_t *protections = json_array();
    AGENT_FOR_PARTS(agent, protections, protections);
    const struct inventory_table *table = inventory_table(agent->inventory);

    /* These borrow texts from other parts, so they come after the calls that run those parts. */
    struct mounts mounts = wanted_mounts(agent);
    struct pending pending = pending_settings(agent, &mounts,
                                              json_object_get(status, "network_findings"));

    const struct guests *guests = agent->guests;
    bool has_others = guests && agent->host.roster->host_count > 1;
    json_auto_t *residents = has_others ? plan_residents(guests->plan) : NULL;
    const struct compare_input input = {
        .table = table,
        .awaits_hosts = absence_follows_shutdown(agent),
        .volumes = volumes,
        .mounts = mounts.items,
        .mount_count = mounts.count,
        .settings = pending.items,
        .setting_count = pending.count,
        .now_ms = clock_now_ms(),
        .mounted = agent->volumes ? volumes_first(agent->volumes) : NULL,
        .plan = has_others ? plan_placed(guests->plan) : NULL,
        .residents = residents,
        .protections = protections,
        .roster = agent->host.self ? agent->host.roster : NULL,
    };
    raise_probed(health, status);
    compare_step(&health->differences, &input, status);

    clear_pending(&pending);
    clear_mounts(&mounts);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    struct health *health = calloc(1, sizeof *health);
    if (!health)
        return -ENOMEM;

    int error = worker_open(agent->loop, &health->worker);
    if (error) {
        free(health);
        return error;
    }

    health->agent = agent;
    health->last.health = health;
    text_copy(health->last.state_dir, agent->host.state_dir);
    text_copy(health->last.name, agent->host.name);
    text_copy(health->last.uuid, agent->host.uuid);
    host_path(agent->host.conf_dir, "pki", health->last.pki, sizeof health->last.pki);
    probe_work(&health->last);

    *ret_self = health;
    return 0;
}

static void
close_part(void *self)
{
    struct health *health = self;
    worker_close(health->worker);
    compare_forget(&health->differences);
    free(health);
}

const struct agent_part part_health = {
    .name = "health",
    .open = open_part,
    .close = close_part,
    .status = add_status,
    .report = add_report,
    .inventory = on_tick,
};

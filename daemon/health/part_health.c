/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Gathers the input of compare.h, and probes what only this host can see: its disk and its keys. */
#include "daemon/parts.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "base/worker.h"
#include "cluster/pki.h"
#include "daemon/inventory/catalog.h"
#include "daemon/local/guests.h"
#include "daemon/local/guests_qemu.h"
#include "daemon/peers/reach.h"
#include "daemon/plan/plan.h"
#include "daemon/state/compare.h"
#include "daemon/storage/part_fstab.h"
#include "daemon/storage/rejoin.h"
#include "hypervisor/qemu/qemu.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#define PROBE_MS 5000

struct probe {
    struct health *health; /* the loop's */
    char state_dir[HOST_PATH_SIZE], pki[HOST_PATH_SIZE + 16];
    char name[ROSTER_NAME_SIZE], uuid[ROSTER_UUID_SIZE];
    int disk_error;
    char keys_why[256];
    struct stat qemu;
};

struct health {
    struct agent *agent;
    struct worker *worker;
    struct probe last;
    bool busy;
    uint64_t due_ms;
    json_t *since;
};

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
    if (guests && (probe->qemu.st_ino != health->last.qemu.st_ino ||
                   probe->qemu.st_ctime != health->last.qemu.st_ctime)) {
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
    struct probe *probe = health->busy || clock_now_ms() < health->due_ms ? NULL
                                                                          : malloc(sizeof *probe);
    (void)table;
    if (!probe)
        return;
    *probe = health->last;
    health->due_ms = clock_now_ms() + PROBE_MS;
    health->busy = !worker_submit(health->worker, probe_work, probe_done, free, probe);
    if (!health->busy)
        free(probe);
}

/* The catalog knows which volume a mount point has had. */
static json_t *
wanted_mounts(struct agent *agent)
{
    const struct guests *guests = agent->guests;
    json_t *mounts = fstab_wanted(agent), *volume;
    const char *uuid;
    json_object_foreach(catalog_seen(agent->inventory), uuid, volume) {
        const char *point = json_str(volume, "mount_point");
        const char *why = guests ? rejoin_failure(guests->rejoin, point) : NULL;
        json_t *mount = json_object_get(mounts, point);
        if ((!why && !mount) || (agent->volumes && volumes_find(agent->volumes, point)) ||
            (rpc_args_text(mount, "uuid") && !json_says(mount, "uuid", uuid)))
            continue;
        json_auto_t *more = json_pack("{s:o}", point,
                                      notice_values("uuid", uuid, "label",
                                                    json_str(volume, "label"), "zone",
                                                    json_str(volume, "zone"), "why", why));
        json_object_update_recursive(mounts, more);
    }
    return mounts;
}

/* A volume that fails to mount stays in the inventory, and so do its guests. */
static void
add_report(void *self, json_t *report)
{
    json_auto_t *mounts = wanted_mounts(((struct health *)self)->agent);
    json_t *volumes = json_object_get(report, "volumes"), *mount;
    const char *point;
    json_object_foreach(mounts, point, mount)
        if (*json_str(mount, "why") && !json_object_get(volumes, json_str(mount, "uuid")))
            json_object_set_new(volumes, rpc_args_text(mount, "uuid"),
                                notice_values("label", json_str(mount, "label"), "zone",
                                              json_str(mount, "zone"), "mount_point", point, "lost",
                                              (bool)true));
}

static void
add_pending(json_t *pending, const char *what, const char *name, const char *zone, const char *why)
{
    json_auto_t *key = json_sprintf("%s %s", what, name);
    json_object_set_new(pending, json_string_value(key), notice_values("zone", zone, "why", why));
}

static json_t *
pending_settings(const struct agent *agent, json_t *mounts, const json_t *findings)
{
    static const char remount[] =
        "it takes effect at the next mount; evacuate and reboot this host";
    json_t *pending = json_object(), *item;
    const char *point;
    size_t i;
    if (!agent->volumes || !volumes_first(agent->volumes))
        return pending; /* such a host runs no guests */
    json_object_foreach(mounts, point, item) {
        const struct volume *volume = volumes_find(agent->volumes, json_text(item, "uuid"));
        const char *source = json_str(item, "source"), *watchdog = json_str(item, "watchdog");
        /* The name of a block device may differ between hosts. */
        if (volume && strstr(source, "://") && !strstr(volume->source, "://"))
            add_pending(pending, "the source of volume", volume->label, volume->zone, remount);
        else if (volume && strstr(source, "://") &&
                 (*json_str(item, "why") || strcmp(source, volume->source) != 0))
            add_pending(pending, "the source of volume", volume->label, volume->zone,
                        *json_str(item, "why") ? json_str(item, "why")
                                               : "run botella volume mount with its label");
        if (volume && *watchdog &&
            !strcmp(volume->watchdog, strcmp(watchdog, "off") ? "off" : "armed"))
            add_pending(pending, "the watchdog of volume", volume->label, volume->zone, remount);
    }
    json_array_foreach(findings, i, item)
        if (rpc_args_text(item, "network"))
            add_pending(pending, "network", json_str(item, "network"), json_str(item, "zone"),
                        json_str(item, "text"));
    return pending;
}

static void
add_status(void *self, json_t *status)
{
    struct health *health = self;
    struct agent *agent = health->agent;
    json_auto_t *mounts = wanted_mounts(agent);
    json_auto_t *settings = pending_settings(agent, mounts,
                                             json_object_get(status, "network_findings"));
    json_auto_t *volumes = json_object();
    const char *uuid;
    json_t *volume;
    /* A former manager still remembers the volumes of other zones. */
    json_object_foreach(catalog_seen(agent->inventory), uuid, volume)
        if (!*json_str(volume, "zone") ||
            zones_reaches(agent, agent->host.name, json_str(volume, "zone")))
            json_object_set(volumes, uuid, volume);
    const struct guests *guests = agent->guests;
    json_auto_t *protections = json_array();
    AGENT_FOR_PARTS(agent, protections, protections);
    const struct compare_input input = {
        .table = inventory_table(agent->inventory),
        .volumes = volumes,
        .mounts = mounts,
        .settings = settings,
        .now_ms = clock_now_ms(),
        .mounted = agent->volumes ? volumes_first(agent->volumes) : NULL,
        .plan = guests && agent->host.roster->host_count > 1 ? plan_placed(guests->plan) : NULL,
        .protections = protections,
        .roster = agent->host.self ? agent->host.roster : NULL,
    };
    if (health->last.disk_error)
        alarm_raise(status, ALARM_DISK_UNWRITABLE, NULL, "folder", agent->host.state_dir, "why",
                    bot_strerror(health->last.disk_error));
    if (health->last.keys_why[0] && agent->channel)
        alarm_raise(status, ALARM_KEYS_INVALID, NULL, "why", health->last.keys_why);
    compare_step(&health->since, &input, status);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    struct health *health = calloc(1, sizeof *health);
    int error = health ? worker_open(agent->loop, &health->worker) : -ENOMEM;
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
    json_decref(health->since);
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

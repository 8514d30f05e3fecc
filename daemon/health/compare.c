/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/health/compare.h"

#include "api/alarm.h"
#include "base/rpc.h"
#include "base/table.h"
#include "daemon/inventory/view.h"
#include "hypervisor/run_record.h"

#include <string.h>

struct round {
    const struct compare_input *input;
    const struct inventory_host *self;
    json_t *before, *since, *status;
    unsigned guest_alarms;
};

/* Notes a difference.  Returns whether it has outlasted the grace. */
static bool
lasts(const struct round *round, const char *key)
{
    uint64_t now_ms = round->input->now_ms;
    json_int_t since_ms = json_object_get(round->before, key) ? json_number(round->before, key)
                                                              : (json_int_t)now_ms;
    json_object_set_new(round->since, key, json_integer(since_ms));
    return now_ms - (uint64_t)since_ms >= COMPARE_GRACE_MS;
}

/* --- volumes ---------------------------------------------------------------------------------- */

static bool
has_alarm(const json_t *status, enum alarm_kind kind, const char *volume)
{
    const json_t *alarm;
    size_t i;
    json_array_foreach(json_object_get(status, "alarm_details"), i, alarm)
        if (json_says(alarm, "kind", alarm_kinds[kind].name) &&
            json_find(json_object_get(alarm, "subjects"), "volume_uuid", volume))
            return true;
    return false;
}

static void
raise_missing(const struct round *round, const char *uuid, const char *label, const char *cause)
{
    alarm_raise(round->status, ALARM_VOLUME_MISSING, subject_volume(uuid), "volume", label, "cause",
                cause, "which", strcmp(cause, "nowhere") ? round->self->name : NULL);
}

static void
compare_mount(const struct round *round, const char *mount_point, const json_t *mount)
{
    const char *uuid = json_str(mount, "uuid"), *label = json_str(mount, "label"),
               *why = json_str(mount, "why");
    const struct reported_volume *own = inventory_host_volume(round->self, uuid);
    if ((own && !own->lost) || has_alarm(round->status, ALARM_VOLUME_LOST, uuid))
        return;
    if (*why && json_flag(mount, "in_fstab"))
        alarm_raise(round->status, ALARM_VOLUME_UNMOUNTED, subject_volume(NULL), "mount_point",
                    mount_point, "why", why);
    else if (*why)
        alarm_raise(round->status, ALARM_VOLUME_MOUNT_FAILED, subject_volume(uuid), "volume", label,
                    "mount_point", mount_point, "why", why);
    else if (*uuid && !round->self->reported.maintenance && lasts(round, mount_point))
        raise_missing(round, uuid, label, "unmounted");
}

static void
compare_mounted(const struct round *round, const struct reported_volume *volume)
{
    const json_t *paths = json_object_get(
        json_object_get(json_object_get(round->self->report, "volumes"), volume->uuid), "paths");
    if (volume->lost)
        return;
    if (rpc_args_text(paths, "unsafe"))
        alarm_raise(round->status, ALARM_MULTIPATH_UNSAFE, subject_volume(volume->uuid), "volume",
                    volume->label, "why", json_str(paths, "unsafe"));
    if (json_flag(paths, "degraded"))
        alarm_raise(round->status, ALARM_PATHS_DEGRADED, subject_volume(volume->uuid), "volume",
                    volume->label, "device", rpc_args_text(paths, "device"), "portals",
                    json_incref(json_object_get(paths, "portals")), "count",
                    json_number(paths, "failed"));
    if (!volume->ok && !volume->suspended && lasts(round, volume->uuid))
        raise_missing(round, volume->uuid, volume->label, "unreadable");
}

static void
compare_volume(const struct round *round, const char *uuid, const json_t *volume)
{
    const struct inventory_table *table = round->input->table;
    for (size_t i = 0; i < table->host_count; i++)
        if (table->hosts[i].reachable && inventory_host_volume(&table->hosts[i], uuid))
            return; /* that host judges it */
    if (!round->self->reported.maintenance && lasts(round, uuid) &&
        !has_alarm(round->status, ALARM_VOLUME_MISSING, uuid))
        raise_missing(round, uuid, json_text(volume, "label"), "nowhere");
}

/* --- guests ----------------------------------------------------------------------------------- */

static void
raise_guest(struct round *round, const struct inventory_entry *entry, enum alarm_kind kind,
            const char *key, const char *value)
{
    const char *uuid = rpc_args_text(inventory_told(round->input->table, entry), "uuid");
    if (round->guest_alarms++ < COMPARE_GUESTS_MAX)
        alarm_raise_with(round->status, kind,
                         subject_guest(uuid ? uuid : entry->guest.uuid, entry->volume, entry->name),
                         notice_values(key, value));
}

/* Judges a guest of this host.  Returns false if it is paused, and no alarm explains that. */
static bool
compare_own(struct round *round, const struct inventory_entry *entry, const json_t *told)
{
    const json_t *paused = json_says(told, "state", "paused") ? json_object_get(told, "paused_by")
                                                              : NULL;
    bool by_error = json_array_has_text(paused, "io-error"),
         by_space = json_array_has_text(paused, "no-space");
    if (rpc_args_text(told, "cut_off"))
        raise_guest(round, entry, ALARM_GUEST_NO_UPLINK, "bridge", json_str(told, "cut_off"));
    if (json_says(told, "state", "crashed"))
        raise_guest(round, entry, ALARM_GUEST_CRASHED, "why", NULL);
    else if (json_flag(told, "hung"))
        raise_guest(round, entry, ALARM_GUEST_UNRESPONSIVE, "which", NULL);
    else if (!paused || json_array_has_text(paused, "admin"))
        return true;
    else if (by_error || by_space)
        raise_guest(round, entry, ALARM_GUEST_PAUSED, "cause", by_error ? "io-error" : "space");
    else
        return false;
    return true;
}

/* Returns why a guest stays down, if that is known for certain. */
static const char *
cause_of(const struct inventory_table *table, const struct inventory_entry *entry)
{
    const char *why = json_string_value(inventory_down(table, entry, "why"));
    if (!strcmp(entry->guest.record.by, RUN_RECORD_GIVEN_UP))
        return "failover.limit was reached: that many hosts in a row failed soon after starting "
               "it; investigate, then run botella start";
    if (!strcmp(entry->guest.record.by, RUN_RECORD_CRASHED))
        return "its QEMU crashed and could not be restarted; see botella events, then run "
               "botella start";
    return why;
}

static void
compare_down(struct round *round, const struct inventory_entry *entry, const char *key,
             const json_t *told)
{
    const struct inventory_table *table = round->input->table;
    const struct inventory_host *host =
        inventory_table_host(table, text_or_dash(inventory_owner(table, entry)));
    const char *why = cause_of(table, entry), *owner = inventory_owner(table, entry);
    bool is_due = lasts(round, key);
    /* A start has time limits of its own, which grow with the guest's memory. */
    bool is_starting = json_says(told, "state", "launching") ||
                       json_says(told, "state", "starting");
    if (why)
        raise_guest(round, entry, ALARM_GUEST_DOWN, "why", why);
    else if (!is_due || is_starting)
        return;
    else if (owner && (!host || !host->reachable))
        raise_guest(round, entry, ALARM_GUEST_UNRESPONSIVE, "which", owner);
    else
        raise_guest(round, entry, ALARM_GUEST_DOWN, "why",
                    !inventory_is_readable(table, entry->volume)
                        ? "no reachable host can read its volume"
                    : inventory_down(table, entry, "waits")
                        ? "it waits for a guest with a lower start.order"
                        : "no host has started it yet; see botella failover status");
}

static void
compare_guest(struct round *round, const struct inventory_entry *entry)
{
    const struct inventory_table *table = round->input->table;
    char key[INVENTORY_KEY_SIZE];
    const json_t *own = json_object_get(round->self->reported.guests, inventory_key(entry, key));
    if (own && !compare_own(round, entry, own) && lasts(round, key))
        raise_guest(
            round, entry, ALARM_GUEST_DOWN, "why",
            json_array_has_text(json_object_get(own, "paused_by"), "storage")
                ? "it is paused until its volume works again"
                : "QEMU has paused it, for example after a kernel panic; check its console");
    bool should_run = !strcmp(entry->guest.record.wanted, "running") ||
                      run_record_is_failure(entry->guest.record.by) ||
                      inventory_down(table, entry, "failed");
    if (!should_run || round->self->reported.shutting_down ||
        !json_object_get(round->input->volumes, entry->volume))
        return;
    const json_t *told = inventory_told(table, entry);
    if (!inventory_is_up(told) && !json_says(told, "state", "crashed"))
        compare_down(round, entry, key, told);
}

void
compare_step(json_t **since, const struct compare_input *input, json_t *status)
{
    const struct inventory_table *table = input->table;
    json_auto_t *before = *since;
    struct round round = { input, inventory_table_host(table, table->self), before, json_object(),
                           status };
    const char *key;
    json_t *item;
    size_t n;
    *since = round.since;
    if (!round.self)
        return;
    json_object_foreach(input->mounts, key, item)
        compare_mount(&round, key, item);
    host_report_foreach_volume(round.self->reported, volume)
        compare_mounted(&round, volume);
    json_object_foreach(input->volumes, key, item)
        compare_volume(&round, key, item);
    json_object_foreach(round.self->reported.uplinks, key, item)
        if (json_is_false(item))
            alarm_raise(status, ALARM_UPLINK_DOWN, NULL, "bridge", key);
    /* A corosync that hangs cannot tell its own host. */
    json_array_foreach(json_flag(status, "corosync") ? json_object_get(status, "hosts") : NULL, n,
                       item)
        if (json_says(item, "network", "heard") && !json_flag(item, "in_ring") &&
            lasts(&round, json_str(item, "uuid")))
            alarm_raise(status, ALARM_COROSYNC_MISSING, NULL, "which", json_str(item, "name"));
    json_object_foreach(input->settings, key, item)
        if (lasts(&round, key))
            alarm_raise(status, ALARM_SETTING_PENDING, subject_zone(json_str(item, "zone")), "what",
                        key, "why", json_str(item, "why"));
    for (size_t i = 0; i < table->count; i++)
        compare_guest(&round, table->entries[i]);
    if (round.guest_alarms > COMPARE_GUESTS_MAX)
        alarm_raise(status, ALARM_GUESTS_UNLISTED, NULL, "count",
                    round.guest_alarms - COMPARE_GUESTS_MAX);
}

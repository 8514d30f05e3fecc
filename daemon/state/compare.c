/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/state/compare.h"

#include "api/alarm.h"
#include "base/clock.h"
#include "base/mutate.h"
#include "base/rpc.h"
#include "base/table.h"
#include "daemon/state/record.h"
#include "daemon/state/twin.h"
#include "daemon/state/view.h"
#include "hypervisor/run_record.h"
#include "migrate/volumes.h"

#include <stdio.h>
#include <string.h>

#define GAP_GRACE_MS 5000
#define GAP_NAMES 3
#define POINT_NAMES 5   /* in one alarm */
#define POINT_ALARMS 10 /* of one kind, for a job */
#define NAMES_BYTES 130 /* after which no name is added */

struct round {
    const struct compare_input *input;
    const struct inventory_host *self;
    json_t *before, *since, *status;
    unsigned guest_alarms;
};

/* Notes a difference.  Returns how long it has lasted. */
static uint64_t
age_of(const struct round *round, const char *key)
{
    uint64_t now_ms = round->input->now_ms;
    json_int_t since_ms = json_object_get(round->before, key) ? json_number(round->before, key)
                                                              : (json_int_t)now_ms;
    json_object_set_new(round->since, key, json_integer(since_ms));
    return now_ms - (uint64_t)since_ms;
}

static bool
lasts(const struct round *round, const char *key)
{
    return age_of(round, key) >= COMPARE_GRACE_MS;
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
compare_access(const struct round *round, const struct volume *v)
{
    const char *cause = v->array_error[0] ? v->array_error : NULL;
    uint64_t age_ms = round->input->now_ms - (v->lost ? v->lost_ns : v->suspended_ns) / NS_PER_MS;
    if (v->lost || v->suspended_ns)
        alarm_raise(round->status, v->lost ? ALARM_VOLUME_LOST : ALARM_VOLUME_SUSPENDED,
                    subject_volume(v->uuid), "volume", v->label, "age_ms", age_ms, "mount_point",
                    v->mount_point, "why", v->lost ? v->lost_why : cause, "code",
                    v->lost ? v->lost_code : NULL);
    else if (cause && !v->array_error_is_space)
        alarm_raise(round->status, ALARM_ARRAY_ERROR, subject_volume(v->uuid), "volume", v->label,
                    "why", cause);
}

static void
compare_damage(const struct round *round, const struct volume *volume)
{
    const struct volume_damage *damage = &volume->damage;
    if (damage->blocks || damage->inode)
        alarm_raise(round->status, ALARM_VOLUME_DAMAGED, subject_volume(volume->uuid), "volume",
                    volume->label, "blocks", damage->blocks, "inode", damage->inode);
    if (damage->healed)
        alarm_raise(round->status, ALARM_VOLUME_HEALED, subject_volume(volume->uuid), "volume",
                    volume->label, "blocks", damage->healed);
    if (!damage->slots)
        return;

    /* A slot that is in use matters most. */
    int slot = __builtin_ctzll(damage->slots);
    const char *host = NULL;
    for (int i = slot; i < VOLUME_SLOTS_MAX && !host; i++) {
        if (damage->slots >> i & 1 && volume->slots[i].active) {
            slot = i;
            host = volume->slots[i].host;
        }
    }
    alarm_raise(round->status, ALARM_SLOT_DAMAGED, subject_volume(volume->uuid), "volume",
                volume->label, "slot", slot, "count", __builtin_popcountll(damage->slots), "which",
                host);
}

static void
compare_users(const struct round *round, const struct volume *volume)
{
    char key[80];
    for (const struct volume_slot *slot = volume->slots; slot < volume->slots + VOLUME_SLOTS_MAX;
         slot++) {
        if (!slot->active || record_has_member(round->input->roster, slot->host_uuid))
            continue;
        snprintf(key, sizeof key, "%s %s", volume->uuid, slot->host_uuid);
        if (lasts(round, key))
            alarm_raise(round->status, ALARM_VOLUME_STRANGER, subject_volume(volume->uuid),
                        "volume", volume->label, "which", slot->host);
    }
}

static void
compare_mount(const struct round *round, const char *mount_point, const json_t *mount)
{
    if (MUTATE(BLIND_TO_UNMOUNTED))
        return;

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
    if (rpc_args_text(paths, "unsafe") && !MUTATE(BLIND_TO_MULTIPATH))
        alarm_raise(round->status, ALARM_MULTIPATH_UNSAFE, subject_volume(volume->uuid), "volume",
                    volume->label, "why", json_str(paths, "unsafe"));
    if (json_flag(paths, "degraded") && !MUTATE(BLIND_TO_PATHS))
        alarm_raise(round->status, ALARM_PATHS_DEGRADED, subject_volume(volume->uuid), "volume",
                    volume->label, "device", rpc_args_text(paths, "device"), "portals",
                    json_incref(json_object_get(paths, "portals")), "count",
                    json_number(paths, "failed"));
    if (!volume->ok && !volume->suspended && lasts(round, volume->uuid) &&
        !MUTATE(BLIND_TO_UNREADABLE))
        raise_missing(round, volume->uuid, volume->label, "unreadable");
}

static void
compare_volume(const struct round *round, const char *uuid, const json_t *volume)
{
    if (MUTATE(BLIND_TO_NOWHERE))
        return;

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
    if (rpc_args_text(told, "cut_off") && !MUTATE(BLIND_TO_CUT_OFF))
        raise_guest(round, entry, ALARM_GUEST_NO_UPLINK, "bridge", json_str(told, "cut_off"));
    if (json_says(told, "state", "crashed") && !MUTATE(BLIND_TO_CRASHED))
        raise_guest(round, entry, ALARM_GUEST_CRASHED, "why", NULL);
    else if (json_flag(told, "hung") && !MUTATE(BLIND_TO_HUNG))
        raise_guest(round, entry, ALARM_GUEST_UNRESPONSIVE, "which", NULL);
    else if (!paused || json_array_has_text(paused, "admin") || MUTATE(BLIND_TO_PAUSED))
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

/* Returns whether a twin explains that the guest is down. */
static bool
raise_twin(struct round *round, const struct inventory_entry *entry)
{
    const struct inventory_table *table = round->input->table;
    if (!entry->guest.uuid || inventory_owner(table, entry) ||
        run_record_is_failure(entry->guest.record.by))
        return false;

    const struct twin twin = twin_find(table, round->input->volumes, entry->volume, entry->name,
                                       entry->guest.uuid);
    if (!twin.name)
        return false;
    if (round->guest_alarms++ >= COMPARE_GUESTS_MAX)
        return true;

    const json_t *volume = json_object_get(round->input->volumes, entry->volume);
    json_t *subjects = json_pack("[oo]",
                                 subject_guest(entry->guest.uuid, entry->volume, entry->name),
                                 subject_guest(entry->guest.uuid, twin.volume, twin.name));
    alarm_raise(round->status, ALARM_GUEST_TWIN, subjects, "first", entry->name, "first_volume",
                json_text(volume, "label"), "second", twin.name, "second_volume", twin.label,
                "which", twin.host);
    return true;
}

static void
compare_down(struct round *round, const struct inventory_entry *entry, const char *key,
             const json_t *told)
{
    if (MUTATE(BLIND_TO_DOWN))
        return;

    const struct inventory_table *table = round->input->table;
    const struct inventory_host *host =
        inventory_table_host(table, text_or_dash(inventory_owner(table, entry)));
    const char *why = cause_of(table, entry), *owner = inventory_owner(table, entry);
    bool is_due = lasts(round, key);
    /* A start has time limits of its own, which grow with the guest's memory. */
    bool is_starting = json_says(told, "state", "launching") ||
                       json_says(told, "state", "starting");
    if ((why || is_due) && raise_twin(round, entry))
        return;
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

/* --- protection ------------------------------------------------------------------------------- */

struct naming {
    json_t *subjects;
    char names[2 * NAMES_BYTES];
};

static json_t *
subject_of(const json_t *guest, const char *volume_key)
{
    return subject_guest(rpc_args_text(guest, "uuid"), rpc_args_text(guest, volume_key),
                         json_text(guest, "guest"));
}

/* Takes up to 'most' off the front of 'guests'. */
static struct naming
name_some(json_t *guests, const char *volume_key, size_t most)
{
    struct naming it = { json_array(), "" };
    for (size_t used = 0; most-- && used < NAMES_BYTES && json_array_size(guests);) {
        const json_t *guest = json_array_get(guests, 0);
        used += (size_t)snprintf(it.names + used, sizeof it.names - used, "%s%.63s",
                                 used ? ", " : "", json_text(guest, "guest"));
        json_array_append_new(it.subjects, subject_of(guest, volume_key));
        json_array_remove(guests, 0);
    }
    return it;
}

static void
compare_plan(const struct round *round)
{
    if (MUTATE(BLIND_TO_PLAN_GAP))
        return;

    json_auto_t *exposed = json_array();
    json_t *spec;
    size_t i;
    json_array_foreach(round->input->plan, i, spec)
        if (json_flag(spec, "restart") && !rpc_args_text(spec, "to"))
            json_array_append(exposed, spec);
    size_t count = json_array_size(exposed);
    if (!count || round->self->reported.shutting_down || age_of(round, "plan") < GAP_GRACE_MS)
        return;
    const char *why = json_text(json_array_get(exposed, 0), "why");
    struct naming some = name_some(exposed, "volume", GAP_NAMES);
    alarm_raise(round->status, ALARM_FAILOVER_GAP, some.subjects, "which", round->self->name,
                "count", count, "guests",
                json_sprintf("%s%s", some.names, json_array_size(exposed) ? ", ..." : ""), "why",
                why);
}

static void
raise_points(json_t *status, enum alarm_kind kind, const json_t *job, json_t *guests)
{
    for (unsigned made = 1; json_array_size(guests) && made <= POINT_ALARMS; made++) {
        struct naming some = name_some(guests, "volume_uuid", POINT_NAMES);
        alarm_raise(status, kind, some.subjects, "job", json_str(job, "job"), "guests", some.names,
                    "max_age_ms", json_number(job, "max_age_ms"), "more",
                    made == POINT_ALARMS ? json_array_size(guests) : 0, "snapshots",
                    json_flag(job, "snapshots"));
    }
}

static void
compare_points(json_t *status, const json_t *protection)
{
    json_auto_t *late = json_array(), *damaged = json_array();
    json_int_t max_age_ms = json_number(protection, "max_age_ms");
    const char *site = rpc_args_text(protection, "site");
    json_t *guest;
    size_t i;
    json_array_foreach(json_object_get(protection, "guests"), i, guest) {
        bool is_late = compare_is_late(json_number(guest, "age_ms"), max_age_ms) &&
                       !MUTATE(BLIND_TO_OLD_POINTS);
        if (is_late && site)
            alarm_raise(status, ALARM_SITE_RPO_MISSED, subject_of(guest, "volume_uuid"), "site",
                        site, "rpo_ms", max_age_ms, "why", rpc_args_text(protection, "why"));
        else if (is_late)
            json_array_append(late, guest);
        if (json_flag(guest, "damaged") && !MUTATE(BLIND_TO_DAMAGED))
            json_array_append(damaged, guest);
    }
    raise_points(status, ALARM_BACKUP_OVERDUE, protection, late);
    raise_points(status, ALARM_BACKUP_DAMAGED, protection, damaged);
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
    for (const struct volume *volume = input->mounted; volume; volume = volume->next) {
        if (volume->known && !MUTATE(BLIND_TO_ACCESS))
            compare_access(&round, volume);
        if (volume->known && !volume->lost)
            compare_damage(&round, volume);
        if (volume->known && !volume->lost && input->roster && !MUTATE(BLIND_TO_STRANGER))
            compare_users(&round, volume);
    }
    json_array_foreach(input->protections, n, item)
        compare_points(status, item);
    if (!round.self)
        return;
    compare_plan(&round);
    json_object_foreach(input->mounts, key, item)
        compare_mount(&round, key, item);
    host_report_foreach_volume(round.self->reported, volume)
        compare_mounted(&round, volume);
    json_object_foreach(input->volumes, key, item)
        compare_volume(&round, key, item);
    json_object_foreach(round.self->reported.uplinks, key, item)
        if (json_is_false(item) && !MUTATE(BLIND_TO_UPLINK))
            alarm_raise(status, ALARM_UPLINK_DOWN, NULL, "bridge", key);
    /* A corosync that hangs cannot tell its own host. */
    json_array_foreach(json_flag(status, "corosync") ? json_object_get(status, "hosts") : NULL, n,
                       item)
        if (json_says(item, "network", "heard") && !json_flag(item, "in_ring") &&
            lasts(&round, json_str(item, "uuid")) && !MUTATE(BLIND_TO_RING))
            alarm_raise(status, ALARM_COROSYNC_MISSING, NULL, "which", json_str(item, "name"));
    json_object_foreach(input->settings, key, item)
        if (lasts(&round, key) && !MUTATE(BLIND_TO_SETTING))
            alarm_raise(status, ALARM_SETTING_PENDING, subject_zone(json_str(item, "zone")), "what",
                        key, "why", json_str(item, "why"));
    for (size_t i = 0; i < table->count; i++)
        compare_guest(&round, table->entries[i]);
    if (round.guest_alarms > COMPARE_GUESTS_MAX && !MUTATE(BLIND_TO_UNLISTED))
        alarm_raise(status, ALARM_GUESTS_UNLISTED, NULL, "count",
                    round.guest_alarms - COMPARE_GUESTS_MAX);
}

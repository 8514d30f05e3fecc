/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/state/compare.h"

#include "api/alarm.h"
#include "base/clock.h"
#include "base/mutate.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "daemon/state/record.h"
#include "daemon/state/twin.h"
#include "daemon/state/view.h"
#include "hypervisor/run_record.h"
#include "migrate/placing.h"
#include "migrate/rescue_step.h"
#include "migrate/volumes.h"

#include <stdio.h>
#include <string.h>

#define ONE_COPY_MS 60000U
#define GAP_GRACE_MS 5000 /* until a gap in the failover plan is an alarm */
#define GAP_NAMES 3       /* guests that this alarm names */
#define POINT_NAMES 5     /* guests that one alarm about restore points names */
#define POINT_ALARMS 10   /* such alarms of one kind, for one job */
#define NAMES_BYTES 130   /* a list of names that has reached this length gets no more */

#define STOPPED_GRACE_MS 5000 /* a live restore starts its guest, or QEMU is restarted */

/* A difference that must last for a while before it is an alarm. */
struct ongoing {
    char *key; /* names what differs: a guest, a volume, a mount point, a host or a setting */
    uint64_t since_ms;
};

/* One call of compare_step(). */
struct round {
    const struct compare_input *input;
    const struct inventory_host *self; /* NULL until this host has made its first report */
    struct compare_memory before;      /* the differences of the last round */
    struct compare_memory *found;      /* those of this one */
    json_t *status;
    unsigned guest_alarms; /* including those beyond COMPARE_GUESTS_MAX, which are not raised */
};

/* --- how long a difference has lasted --------------------------------------------------------- */

static int
by_key(const void *a, const void *b)
{
    return strcmp(((const struct ongoing *)a)->key, ((const struct ongoing *)b)->key);
}

static int
has_key(const void *key, const void *item)
{
    return strcmp(key, ((const struct ongoing *)item)->key);
}

static const struct ongoing *
recall(const struct compare_memory *memory, const char *key)
{
    if (!memory->count)
        return NULL;
    return bsearch(key, memory->items, memory->count, sizeof *memory->items, has_key);
}

/* If an allocation fails, the difference counts as new in the next round. */
static void
remember(struct compare_memory *memory, const char *key, uint64_t since_ms)
{
    if (memory->count == memory->capacity) {
        size_t capacity = MAX_OF(2 * memory->capacity, (size_t)16);
        struct ongoing *items = reallocarray(memory->items, capacity, sizeof *items);
        if (!items)
            return;
        memory->items = items;
        memory->capacity = capacity;
    }

    char *copy = strdup(key);
    if (copy)
        memory->items[memory->count++] = (struct ongoing){ .key = copy, .since_ms = since_ms };
}

void
compare_forget(struct compare_memory *memory)
{
    for (size_t i = 0; i < memory->count; i++)
        free(memory->items[i].key);
    free(memory->items);
    *memory = (struct compare_memory){ 0 };
}

/* Notes a difference, and returns how long it has lasted.  One that a round does not note is over,
 * so it matters where in a function this is called. */
static uint64_t
note_difference(const struct round *round, const char *key)
{
    const struct ongoing *known = recall(&round->before, key);
    uint64_t since_ms = known ? known->since_ms : round->input->now_ms;

    remember(round->found, key, since_ms);
    return round->input->now_ms - since_ms;
}

/* Notes a difference, and returns whether its grace is over. */
static bool
lasts(const struct round *round, const char *key)
{
    return note_difference(round, key) >= COMPARE_GRACE_MS;
}

/* --- volumes ---------------------------------------------------------------------------------- */

/* The paths to a volume's LUN, from this host's report. */
struct paths {
    const char *unsafe; /* why the multipath setup is unsafe, or NULL */
    bool degraded;
    json_int_t failed;  /* how many paths */
    const char *device; /* for the alarm; may be NULL */
    json_t *portals;    /* likewise */
};

static struct paths
decode_paths(const struct inventory_host *host, const char *uuid)
{
    const json_t *volume = json_object_get(json_object_get(host->report, "volumes"), uuid);
    const json_t *paths = json_object_get(volume, "paths");

    return (struct paths){
        .unsafe = rpc_args_text(paths, "unsafe"),
        .degraded = json_flag(paths, "degraded"),
        .failed = json_number(paths, "failed"),
        .device = rpc_args_text(paths, "device"),
        .portals = json_object_get(paths, "portals"),
    };
}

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

/* 'host' is the one that misses the volume, or NULL if all do. */
static void
raise_missing(const struct round *round, const char *uuid, const char *label, const char *cause,
              const char *host)
{
    alarm_raise(round->status, ALARM_VOLUME_MISSING, subject_volume(uuid), "volume", label, "cause",
                cause, "which", host);
}

static void
compare_access(const struct round *round, const struct volume *volume)
{
    const char *array_error = volume->array_error[0] ? volume->array_error : NULL;
    uint64_t now_ms = round->input->now_ms;

    if (volume->lost)
        alarm_raise(round->status, ALARM_VOLUME_LOST, subject_volume(volume->uuid), "volume",
                    volume->label, "age_ms", now_ms - volume->lost_ns / NS_PER_MS, "mount_point",
                    volume->mount_point, "why", volume->lost_why, "code", volume->lost_code);
    else if (volume->suspended_ns)
        alarm_raise(round->status, ALARM_VOLUME_SUSPENDED, subject_volume(volume->uuid), "volume",
                    volume->label, "age_ms", now_ms - volume->suspended_ns / NS_PER_MS,
                    "mount_point", volume->mount_point, "why", array_error);
    else if (array_error && !volume->array_error_is_space)
        alarm_raise(round->status, ALARM_ARRAY_ERROR, subject_volume(volume->uuid), "volume",
                    volume->label, "why", array_error);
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

/* What usually ends by itself within a minute is no alarm until then. */
static void
compare_mirror(const struct round *round, const struct volume *volume)
{
    const struct volume_one_copy *one_copy = &volume->one_copy;
    const char *reason = one_copy->reason;
    if (!*reason || strcmp(reason, "checking") == 0)
        return;

    bool needs_room = strcmp(reason, "no_room") == 0 || strcmp(reason, "full") == 0;
    if (needs_room || one_copy->age_ms >= ONE_COPY_MS)
        alarm_raise(round->status, ALARM_VOLUME_ONE_COPY, subject_volume(volume->uuid), "volume",
                    volume->label, "reason", reason, "bytes", one_copy->grow_bytes);
}

static void
compare_users(const struct round *round, const struct volume *volume)
{
    for (unsigned i = 0; i < VOLUME_SLOTS_MAX; i++) {
        const struct volume_slot *slot = &volume->slots[i];
        if (!slot->active || record_has_member(round->input->roster, slot->host_uuid))
            continue;

        char key[80];
        snprintf(key, sizeof key, "%s %s", volume->uuid, slot->host_uuid);
        if (lasts(round, key))
            alarm_raise(round->status, ALARM_VOLUME_STRANGER, subject_volume(volume->uuid),
                        "volume", volume->label, "which", slot->host);
    }
}

/* Judges what the daemon of a mounted volume tells. */
static void
compare_mounted(const struct round *round, const struct volume *volume)
{
    if (!volume->known)
        return;

    if (!MUTATE(BLIND_TO_ACCESS))
        compare_access(round, volume);
    if (volume->lost)
        return;

    compare_damage(round, volume);
    compare_mirror(round, volume);
    if (volume->cache_too_small)
        alarm_raise(round->status, ALARM_CACHE_TOO_SMALL, subject_volume(volume->uuid), "volume",
                    volume->label);
    if (round->input->roster && !MUTATE(BLIND_TO_STRANGER))
        compare_users(round, volume);
}

static void
compare_wanted(const struct round *round, const struct wanted_mount *mount)
{
    if (MUTATE(BLIND_TO_UNMOUNTED))
        return;

    const char *uuid = mount->uuid ? mount->uuid : "";
    const struct reported_volume *own = inventory_host_volume(round->self, uuid);
    if ((own && !own->lost) || has_alarm(round->status, ALARM_VOLUME_LOST, uuid))
        return;

    if (*mount->why && mount->in_fstab)
        alarm_raise(round->status, ALARM_VOLUME_UNMOUNTED, subject_volume(NULL), "mount_point",
                    mount->mount_point, "why", mount->why);
    else if (*mount->why)
        alarm_raise(round->status, ALARM_VOLUME_MOUNT_FAILED, subject_volume(uuid), "volume",
                    mount->label, "mount_point", mount->mount_point, "why", mount->why);
    else if (*uuid && !round->self->reported.maintenance && lasts(round, mount->mount_point))
        raise_missing(round, uuid, mount->label, "unmounted", round->self->name);
}

/* Judges a volume in this host's report. */
static void
compare_reported(const struct round *round, const struct reported_volume *volume)
{
    if (volume->lost)
        return;

    const struct paths paths = decode_paths(round->self, volume->uuid);
    if (paths.unsafe && !MUTATE(BLIND_TO_MULTIPATH))
        alarm_raise(round->status, ALARM_MULTIPATH_UNSAFE, subject_volume(volume->uuid), "volume",
                    volume->label, "why", paths.unsafe);
    if (paths.degraded && !MUTATE(BLIND_TO_PATHS))
        alarm_raise(round->status, ALARM_PATHS_DEGRADED, subject_volume(volume->uuid), "volume",
                    volume->label, "device", paths.device, "portals", json_incref(paths.portals),
                    "count", paths.failed);

    /* A suspended volume has an alarm of its own. */
    if (volume->ok || volume->suspended)
        return;
    if (lasts(round, volume->uuid) && !MUTATE(BLIND_TO_UNREADABLE))
        raise_missing(round, volume->uuid, volume->label, "unreadable", round->self->name);
}

/* Judges a volume of the catalog, which some reachable host should have. */
static void
compare_cataloged(const struct round *round, const char *uuid, const char *label)
{
    if (MUTATE(BLIND_TO_NOWHERE))
        return;

    const struct inventory_table *table = round->input->table;
    for (size_t i = 0; i < table->host_count; i++)
        if (table->hosts[i].reachable && inventory_host_volume(&table->hosts[i], uuid))
            return; /* that host judges it */

    if (round->self->reported.maintenance || round->input->awaits_hosts)
        return;
    if (lasts(round, uuid) && !has_alarm(round->status, ALARM_VOLUME_MISSING, uuid))
        raise_missing(round, uuid, label, "nowhere", NULL);
}

/* --- guests ----------------------------------------------------------------------------------- */

/* Why a guest is paused.  Of several reasons, the one that comes first here counts. */
enum pause {
    PAUSE_NONE,
    PAUSE_ADMIN,    /* somebody has asked for it */
    PAUSE_IO_ERROR, /* a disk has failed a request */
    PAUSE_NO_SPACE,
    PAUSE_STORAGE, /* it waits for its volume */
    PAUSE_SITE,    /* it has no lease from its second site */
    PAUSE_SLEEP,   /* it has suspended itself to RAM */
    PAUSE_OTHER,
};

/* What a host reports of a guest.  All zero if no host does. */
struct condition {
    bool is_up;
    bool is_starting;
    bool has_crashed;
    bool is_hung; /* its QEMU does not respond */
    enum pause pause;
    const char *cut_off; /* a bridge of the guest whose uplink is down, or NULL */
};

static enum pause
decode_pause(const json_t *told)
{
    const json_t *reasons = json_object_get(told, "paused_by");
    if (!reasons || !json_says(told, "state", "paused"))
        return PAUSE_NONE;

    if (json_array_has_text(reasons, "admin"))
        return PAUSE_ADMIN;
    if (json_array_has_text(reasons, "io-error"))
        return PAUSE_IO_ERROR;
    if (json_array_has_text(reasons, "no-space"))
        return PAUSE_NO_SPACE;
    if (json_array_has_text(reasons, "storage"))
        return PAUSE_STORAGE;
    if (json_array_has_text(reasons, "site"))
        return PAUSE_SITE;
    if (json_array_has_text(reasons, "sleep"))
        return PAUSE_SLEEP;
    return PAUSE_OTHER;
}

static struct condition
decode_condition(const json_t *told)
{
    return (struct condition){
        .is_up = inventory_is_up(told),
        .is_starting = json_says(told, "state", "launching") ||
                       json_says(told, "state", "starting"),
        .has_crashed = json_says(told, "state", "crashed"),
        .is_hung = json_flag(told, "hung"),
        .pause = decode_pause(told),
        .cut_off = rpc_args_text(told, "cut_off"),
    };
}

/* Counts an alarm about a guest.  Returns whether the report has room for it. */
static bool
count_guest_alarm(struct round *round)
{
    return round->guest_alarms++ < COMPARE_GUESTS_MAX;
}

/* The alarm gets the value 'key', unless 'value' is NULL. */
static void
raise_guest(struct round *round, const struct inventory_entry *entry, enum alarm_kind kind,
            const char *key, const char *value)
{
    if (!count_guest_alarm(round))
        return;

    const char *uuid = rpc_args_text(inventory_told(round->input->table, entry), "uuid");
    json_t *subject = subject_guest(uuid ? uuid : entry->guest.uuid, entry->volume, entry->name);
    alarm_raise(round->status, kind, subject, key, value);
}

static void
compare_pause(struct round *round, const struct inventory_entry *entry, const char *key,
              enum pause pause)
{
    if (MUTATE(BLIND_TO_PAUSED))
        return;

    switch (pause) {
    case PAUSE_NONE:
    case PAUSE_ADMIN:
        break;
    case PAUSE_IO_ERROR:
        raise_guest(round, entry, ALARM_GUEST_PAUSED, "cause", "io-error");
        break;
    case PAUSE_NO_SPACE:
        raise_guest(round, entry, ALARM_GUEST_PAUSED, "cause", "space");
        break;
    case PAUSE_STORAGE:
        if (lasts(round, key))
            raise_guest(round, entry, ALARM_GUEST_DOWN, "why",
                        "it is paused until its volume works again");
        break;
    case PAUSE_SITE:
        if (lasts(round, key))
            raise_guest(round, entry, ALARM_GUEST_DOWN, "why",
                        "it is paused, as its second site may have taken it over");
        break;
    case PAUSE_SLEEP:
        if (lasts(round, key))
            raise_guest(round, entry, ALARM_GUEST_DOWN, "why",
                        "it has gone to sleep; run botella resume, and disable sleep inside it");
        break;
    case PAUSE_OTHER:
        if (lasts(round, key))
            raise_guest(round, entry, ALARM_GUEST_DOWN, "why",
                        "QEMU has paused it, for example after a kernel panic; check its console");
        break;
    }
}

/* Judges a guest that this host reports. */
static void
compare_own(struct round *round, const struct inventory_entry *entry, const char *key,
            const struct condition *own)
{
    if (own->cut_off && !MUTATE(BLIND_TO_CUT_OFF))
        raise_guest(round, entry, ALARM_GUEST_NO_UPLINK, "bridge", own->cut_off);

    if (own->has_crashed && !MUTATE(BLIND_TO_CRASHED))
        raise_guest(round, entry, ALARM_GUEST_CRASHED, "why", NULL);
    else if (own->is_hung && !MUTATE(BLIND_TO_HUNG))
        raise_guest(round, entry, ALARM_GUEST_UNRESPONSIVE, "which", NULL);
    else
        compare_pause(round, entry, key, own->pause);
}

/* Returns why a guest stays down, if that is known for certain. */
static const char *
cause_of(const struct inventory_table *table, const struct inventory_entry *entry)
{
    if (!strcmp(entry->guest.record.by, RUN_RECORD_GIVEN_UP))
        return "failover.limit was reached: that many hosts in a row failed soon after starting "
               "it; investigate, then run botella start";
    if (!strcmp(entry->guest.record.by, RUN_RECORD_CRASHED))
        return "its QEMU crashed and could not be restarted; see botella events, then run "
               "botella start";
    return json_string_value(inventory_down(table, entry, "why"));
}

/* Returns the most likely reason why a guest without a known cause is still down. */
static const char *
likely_cause_of(const struct inventory_table *table, const struct inventory_entry *entry)
{
    if (!inventory_is_readable(table, entry->volume))
        return "no reachable host can read its volume";
    return "no host has started it yet; see botella failover status";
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
    if (!count_guest_alarm(round))
        return true;

    const json_t *volume = json_object_get(round->input->volumes, entry->volume);
    json_t *subjects = json_pack("[oo]",
                                 subject_guest(entry->guest.uuid, entry->volume, entry->name),
                                 subject_guest(entry->guest.uuid, twin.volume, twin.name));
    /* The first label is hashed into the ID of the alarm. */
    alarm_raise(round->status, ALARM_GUEST_TWIN, subjects, "first", entry->name, "first_volume",
                text_or_dash(json_str(volume, "label")), "second", twin.name, "second_volume",
                twin.label, "which", twin.host);
    return true;
}

/* Judges a guest that should run and does not. */
static void
compare_down(struct round *round, const struct inventory_entry *entry, const char *key,
             const struct condition *condition)
{
    if (MUTATE(BLIND_TO_DOWN))
        return;

    /* The drain of the last host parks its guests. */
    bool is_parked = run_record_is_parked(entry->guest.record.by);
    if (is_parked && round->self->reported.maintenance)
        return;

    /* A known cause needs no grace. */
    const struct inventory_table *table = round->input->table;
    const char *why = cause_of(table, entry);
    if (!why && inventory_down(table, entry, "waits"))
        return; /* That is intended, and limited.  The guest that it waits for has its own alarm. */

    /* After a shutdown, a guest is first left to the host that it ran on. */
    uint64_t grace_ms = COMPARE_GRACE_MS + (is_parked ? RESCUE_HOME_MS : 0);
    bool is_due = note_difference(round, key) >= grace_ms;
    if (!why && !is_due)
        return;

    if (raise_twin(round, entry))
        return;
    if (why) {
        raise_guest(round, entry, ALARM_GUEST_DOWN, "why", why);
        return;
    }

    /* A start has time limits of its own, which grow with the guest's memory. */
    if (condition->is_starting)
        return;

    const char *owner = inventory_owner(table, entry);
    const struct inventory_host *host = owner ? inventory_table_host(table, owner) : NULL;
    if (owner && (!host || !host->reachable))
        raise_guest(round, entry, ALARM_GUEST_UNRESPONSIVE, "which", owner);
    else
        raise_guest(round, entry, ALARM_GUEST_DOWN, "why", likely_cause_of(table, entry));
}

static bool
should_run(const struct inventory_table *table, const struct inventory_entry *entry)
{
    return strcmp(entry->guest.record.wanted, "running") == 0 ||
           run_record_is_failure(entry->guest.record.by) || inventory_down(table, entry, "failed");
}

static void
raise_stalled(struct round *round, const struct inventory_entry *entry, const char *cause,
              const char *why)
{
    if (!count_guest_alarm(round))
        return;

    const char *label = json_str(json_object_get(round->input->volumes, entry->volume), "label");
    alarm_raise(round->status, ALARM_RESTORE_STALLED,
                subject_guest(entry->guest.uuid, entry->volume, entry->name), "volume",
                *label ? label : entry->volume, "cause", cause, "why", why);
}

/* Judges an unfinished live restore: every host if the guest is stopped, else the one that runs
 * it. */
static void
compare_restore(struct round *round, const struct inventory_entry *entry, const char *key)
{
    const struct inventory_table *table = round->input->table;
    char difference[INVENTORY_KEY_SIZE + 48];
    if (!entry->guest.restoring || !inventory_shows(table, entry))
        return;

    if (!inventory_owner(table, entry)) {
        snprintf(difference, sizeof difference, "restore stopped %s", key);
        if (note_difference(round, difference) >= STOPPED_GRACE_MS)
            raise_stalled(round, entry, "stopped", NULL);
        return;
    }
    if (!inventory_holds(table, entry, table->self))
        return;

    /* With any progress, it is another difference. */
    snprintf(difference, sizeof difference, "restore at %llu %s",
             (unsigned long long)entry->restore.done_bytes, key);
    uint64_t idle_ms = note_difference(round, difference);
    if (entry->restore.error && idle_ms >= COMPARE_GRACE_MS)
        raise_stalled(round, entry, "failing", entry->restore.error);
    else if (idle_ms >= COMPARE_RESTORE_IDLE_MS)
        raise_stalled(round, entry, "idle", NULL);
}

static void
raise_changed(struct round *round, const struct inventory_entry *entry, const char *file)
{
    if (!count_guest_alarm(round))
        return;

    const json_t *range = json_object_get(entry->guest.changed, file);
    alarm_raise(round->status, ALARM_DATA_CHANGED,
                subject_guest(entry->guest.uuid, entry->volume, entry->name), "file", file,
                "offset", json_number(range, "offset"), "length", json_number(range, "length"));
}

/* Data that a backup or replication has found changed, although nothing wrote it. */
static void
compare_data(struct round *round, const struct inventory_entry *entry)
{
    if (!entry->guest.changed || !inventory_shows(round->input->table, entry))
        return;

    const char *file;
    const json_t *range;
    json_object_foreach(entry->guest.changed, file, range)
        raise_changed(round, entry, file);
    if (!json_object_size(entry->guest.changed))
        raise_changed(round, entry, "?");
}

static void
raise_doubt(struct round *round, const struct inventory_entry *entry, const json_t *doubt)
{
    if (!count_guest_alarm(round))
        return;

    alarm_raise(round->status, ALARM_GUEST_IN_DOUBT,
                subject_guest(entry->guest.uuid, entry->volume, entry->name), "cause",
                json_str(doubt, "cause"), "file", rpc_args_text(doubt, "file"), "offset",
                json_number(doubt, "offset"), "length", json_number(doubt, "length"));
}

/* Returns whether the guest is in doubt. */
static bool
compare_doubts(struct round *round, const struct inventory_entry *entry)
{
    if (!entry->guest.doubts || !inventory_shows(round->input->table, entry))
        return false;

    const json_t *doubt;
    size_t i;
    json_array_foreach(entry->guest.doubts, i, doubt)
        raise_doubt(round, entry, doubt);
    return true;
}

static void
compare_guest(struct round *round, const struct inventory_entry *entry)
{
    const struct inventory_table *table = round->input->table;
    char key[INVENTORY_KEY_SIZE];
    inventory_key(entry, key);

    const json_t *told_here = json_object_get(round->self->reported.guests, key);
    if (told_here) {
        const struct condition own = decode_condition(told_here);
        compare_own(round, entry, key, &own);
    }

    bool is_visible = json_object_get(round->input->volumes, entry->volume);
    if (!is_visible || round->self->reported.shutting_down)
        return;

    compare_restore(round, entry, key);
    compare_data(round, entry);
    bool is_in_doubt = compare_doubts(round, entry);
    if (!should_run(table, entry))
        return;

    /* The host on which a guest has crashed raises that alarm. */
    const struct condition condition = decode_condition(inventory_told(table, entry));
    if (condition.is_up || condition.has_crashed)
        return;

    /* The doubt explains that it is down, unless a twin does that better. */
    if (is_in_doubt)
        (void)raise_twin(round, entry);
    else
        compare_down(round, entry, key, &condition);
}

/* --- protection ------------------------------------------------------------------------------- */

/* A guest of the failover plan, a job or a site, as an alarm names it. */
struct named_guest {
    const char *name;
    const char *uuid;   /* NULL if it is unknown */
    const char *volume; /* a UUID; likewise */
};

/* Guests that wait to be named in alarms. */
struct queue {
    struct named_guest *guests;
    size_t count;
    size_t named; /* how many of them have been named */
};

/* The guests of one alarm. */
struct naming {
    json_t *subjects;
    char names[2 * NAMES_BYTES];
};

/* A job or a site: an item of the input's 'protections'. */
struct protection {
    const char *job;       /* "" for a site */
    const char *site;      /* NULL for a job */
    const char *why;       /* why the replication to the site fails, or NULL */
    json_int_t max_age_ms; /* of each guest's newest point; 0: there is no limit */
    bool snapshots;        /* the job takes snapshots, and not backups */
    bool drills;           /* the job's points are proofs */
    bool unconfirmed;      /* such points are an alarm by now */
    const json_t *guests;  /* for decode_point() */
};

/* The newest restore point of a guest. */
struct point {
    struct named_guest guest;
    json_int_t age_ms;
    bool damaged, missing, unconfirmed;
};

static struct named_guest
decode_guest(const json_t *json, const char *volume_key)
{
    /* The name goes into the subject of an alarm, which has "-" for a missing one. */
    return (struct named_guest){
        .name = text_or_dash(json_str(json, "guest")),
        .uuid = rpc_args_text(json, "uuid"),
        .volume = rpc_args_text(json, volume_key),
    };
}

static struct protection
decode_protection(const json_t *json)
{
    return (struct protection){
        .job = json_str(json, "job"),
        .site = rpc_args_text(json, "site"),
        .why = rpc_args_text(json, "why"),
        .max_age_ms = json_number(json, "max_age_ms"),
        .snapshots = json_flag(json, "snapshots"),
        .drills = rpc_args_text(json, "drill") != NULL,
        .unconfirmed = json_flag(json, "unconfirmed"),
        .guests = json_object_get(json, "guests"),
    };
}

static struct point
decode_point(const json_t *json)
{
    return (struct point){
        .guest = decode_guest(json, "volume_uuid"),
        .age_ms = json_number(json, "age_ms"),
        .damaged = json_flag(json, "damaged"),
        .missing = json_says(json, "backup", "missing"),
        .unconfirmed = json_says(json, "backup", "unconfirmed"),
    };
}

static json_t *
subject_of(const struct named_guest *guest)
{
    return subject_guest(guest->uuid, guest->volume, guest->name);
}

/* Without memory, the guest is left out. */
static void
enqueue(struct queue *queue, struct named_guest guest)
{
    struct named_guest *guests = reallocarray(queue->guests, queue->count + 1, sizeof *guests);
    if (!guests)
        return;

    guests[queue->count++] = guest;
    queue->guests = guests;
}

static size_t
unnamed(const struct queue *queue)
{
    return queue->count - queue->named;
}

/* Names up to 'most' more guests of 'queue'.  The caller owns the subjects. */
static struct naming
name_some(struct queue *queue, size_t most)
{
    struct naming naming = { .subjects = json_array() };
    size_t used = 0;

    for (size_t n = 0; n < most && used < NAMES_BYTES && unnamed(queue); n++) {
        const struct named_guest *guest = &queue->guests[queue->named++];
        used += (size_t)snprintf(naming.names + used, sizeof naming.names - used, "%s%.63s",
                                 used ? ", " : "", guest->name);
        json_array_append_new(naming.subjects, subject_of(guest));
    }
    return naming;
}

/* Queues the guests that should fail over, and that no host would restart.  Returns the reason for
 * the first of them, or NULL if there is none. */
static const char *
decode_gaps(const json_t *plan, struct queue *exposed)
{
    const char *why = NULL;
    const json_t *spec;
    size_t i;

    json_array_foreach(plan, i, spec) {
        if (!json_flag(spec, "restart") || rpc_args_text(spec, "to"))
            continue;
        if (!why)
            why = json_text(spec, "why");
        enqueue(exposed, decode_guest(spec, "volume"));
    }
    return why;
}

static void
compare_plan(const struct round *round)
{
    if (MUTATE(BLIND_TO_PLAN_GAP) || round->self->reported.shutting_down)
        return;

    struct queue exposed = { 0 };
    const char *why = decode_gaps(round->input->plan, &exposed);

    if (exposed.count && note_difference(round, "plan") >= GAP_GRACE_MS) {
        struct naming some = name_some(&exposed, GAP_NAMES);
        json_t *names = json_sprintf("%s%s", some.names, unnamed(&exposed) ? ", ..." : "");
        alarm_raise(round->status, ALARM_FAILOVER_GAP, some.subjects, "which", round->self->name,
                    "count", exposed.count, "guests", names, "why", why);
    }
    free(exposed.guests);
}

static void
raise_rule(struct round *round, const json_t *own, const json_t *other, bool is_apart)
{
    const struct named_guest first = decode_guest(own, "volume");
    const struct named_guest second = decode_guest(other, "volume");
    char key[2 * INVENTORY_KEY_SIZE];

    snprintf(key, sizeof key, "rule %.63s %.63s", first.name, second.name);
    if (!lasts(round, key) || !count_guest_alarm(round))
        return;

    json_t *subjects = json_pack("[oo]", subject_of(&first), subject_of(&second));
    alarm_raise(round->status, ALARM_GUEST_RULE_BROKEN, subjects, "first", first.name, "second",
                second.name, "apart", is_apart, "which", round->self->name);
}

/* The host of the guest with the lower name judges a pair. */
static void
compare_rules(struct round *round)
{
    const json_t *residents = round->input->residents;
    const json_t *own, *other;
    size_t i, n;

    json_array_foreach(residents, i, own) {
        if (!json_says(own, "host", round->self->name))
            continue;

        json_array_foreach(residents, n, other) {
            bool is_here = json_says(other, "host", round->self->name);
            if (strcmp(json_str(own, "guest"), json_str(other, "guest")) < 0 &&
                placing_are_related(own, other, is_here ? "apart" : "together"))
                raise_rule(round, own, other, is_here);
        }
    }
}

/* The last alarm that is allowed counts the guests that remain. */
static void
raise_points(json_t *status, enum alarm_kind kind, const struct protection *job,
             struct queue *guests)
{
    for (unsigned made = 1; unnamed(guests) && made <= POINT_ALARMS; made++) {
        struct naming some = name_some(guests, POINT_NAMES);
        size_t more = made == POINT_ALARMS ? unnamed(guests) : 0;
        alarm_raise(status, kind, some.subjects, "job", job->job, "guests", some.names,
                    "max_age_ms", job->max_age_ms, "more", more, "snapshots", job->snapshots);
    }
}

/* A site has an alarm for each late guest; a job names several guests in one. */
static void
compare_points(json_t *status, const struct protection *protection)
{
    struct queue late = { 0 };
    struct queue damaged = { 0 };
    struct queue missing = { 0 };
    struct queue unconfirmed = { 0 };

    for (size_t i = 0; i < json_array_size(protection->guests); i++) {
        const struct point point = decode_point(json_array_get(protection->guests, i));
        bool is_late = compare_is_late(point.age_ms, protection->max_age_ms) &&
                       !MUTATE(BLIND_TO_OLD_POINTS);

        if (is_late && protection->site)
            alarm_raise(status, ALARM_SITE_RPO_MISSED, subject_of(&point.guest), "site",
                        protection->site, "rpo_ms", protection->max_age_ms, "why", protection->why);
        else if (is_late)
            enqueue(&late, point.guest);
        if (point.damaged && !MUTATE(BLIND_TO_DAMAGED))
            enqueue(&damaged, point.guest);
        if (point.missing)
            enqueue(&missing, point.guest);
        if (point.unconfirmed && protection->unconfirmed)
            enqueue(&unconfirmed, point.guest);
    }

    raise_points(status, protection->drills ? ALARM_DRILL_OVERDUE : ALARM_BACKUP_OVERDUE,
                 protection, &late);
    raise_points(status, ALARM_BACKUP_DAMAGED, protection, &damaged);
    raise_points(status, ALARM_BACKUP_MISSING, protection, &missing);
    raise_points(status, ALARM_BACKUP_UNCONFIRMED, protection, &unconfirmed);
    free(late.guests);
    free(damaged.guests);
    free(missing.guests);
    free(unconfirmed.guests);
}

/* --- the step --------------------------------------------------------------------------------- */

static void
compare_volumes(const struct round *round)
{
    const struct compare_input *input = round->input;
    const char *uuid;
    json_t *seen;

    for (size_t i = 0; i < input->mount_count; i++)
        compare_wanted(round, &input->mounts[i]);
    host_report_foreach_volume(round->self->reported, volume)
        compare_reported(round, volume);
    json_object_foreach(input->volumes, uuid, seen)
        compare_cataloged(round, uuid, json_text(seen, "label"));
}

static void
compare_uplinks(const struct round *round)
{
    const char *bridge;
    json_t *works;

    json_object_foreach(round->self->reported.uplinks, bridge, works)
        if (json_is_false(works) && !MUTATE(BLIND_TO_UPLINK))
            alarm_raise(round->status, ALARM_UPLINK_DOWN, NULL, "bridge", bridge);
}

/* A corosync that hangs cannot tell its own host, so the hosts that still hear that one do. */
static void
compare_ring(const struct round *round)
{
    if (!json_flag(round->status, "corosync"))
        return;

    const json_t *host;
    size_t i;
    json_array_foreach(json_object_get(round->status, "hosts"), i, host) {
        bool is_missing = json_says(host, "network", "heard") && !json_flag(host, "in_ring");
        if (is_missing && lasts(round, json_str(host, "uuid")) && !MUTATE(BLIND_TO_RING))
            alarm_raise(round->status, ALARM_COROSYNC_MISSING, NULL, "which",
                        json_str(host, "name"));
    }
}

static void
compare_settings(const struct round *round)
{
    for (size_t i = 0; i < round->input->setting_count; i++) {
        const struct pending_setting *setting = &round->input->settings[i];
        if (lasts(round, setting->what) && !MUTATE(BLIND_TO_SETTING))
            alarm_raise(round->status, ALARM_SETTING_PENDING, subject_zone(setting->zone), "what",
                        setting->what, "why", setting->why);
    }
}

static void
compare_guests(struct round *round)
{
    const struct inventory_table *table = round->input->table;
    for (size_t i = 0; i < table->count; i++)
        compare_guest(round, table->entries[i]);

    if (round->guest_alarms > COMPARE_GUESTS_MAX && !MUTATE(BLIND_TO_UNLISTED))
        alarm_raise(round->status, ALARM_GUESTS_UNLISTED, NULL, "count",
                    round->guest_alarms - COMPARE_GUESTS_MAX);
}

void
compare_step(struct compare_memory *memory, const struct compare_input *input, json_t *status)
{
    struct round round = {
        .input = input,
        .self = inventory_table_host(input->table, input->table->self),
        .before = *memory,
        .found = memory,
        .status = status,
    };
    *memory = (struct compare_memory){ 0 };

    for (const struct volume *volume = input->mounted; volume; volume = volume->next)
        compare_mounted(&round, volume);

    for (size_t i = 0; i < json_array_size(input->protections); i++) {
        const struct protection item = decode_protection(json_array_get(input->protections, i));
        compare_points(status, &item);
    }

    if (round.self) {
        compare_plan(&round);
        compare_rules(&round);
        compare_volumes(&round);
        compare_uplinks(&round);
        compare_ring(&round);
        compare_settings(&round);
        compare_guests(&round);
    }

    compare_forget(&round.before);
    if (memory->count)
        qsort(memory->items, memory->count, sizeof *memory->items, by_key);
}

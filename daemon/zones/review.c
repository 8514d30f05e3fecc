/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A restricted host reviews the guests on its volumes, and raises an alarm for each that it would
 * refuse.  It reads them itself, as stopped guests and those of older hosts are in no plan.
 *
 * A guest is read when its facts have changed and then stood still, one guest at a time, so that a
 * failover is not slowed down.  Only guests with a finding or with absolute paths are read
 * again and again.
 */
#include "daemon/zones/private.h"

#include "base/clock.h"
#include "base/read_batch.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/inventory/inventory.h"
#include "hypervisor/files/guest_folder.h"
#include "hypervisor/files/guest_restore.h"
#include "hypervisor/guest_files.h"
#include "hypervisor/launch/guest_confine.h"
#include "hypervisor/qemu/qemu_files.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define SETTLE_MS 2000
#define AGAIN_MS 10000
#define AGAIN_EACH_MS 1000
#define HOST_FILES_MS 300000

/* One guest under review.  The thread that reads it fills in the fields from 'error' on. */
struct reading {
    struct zones *zones;
    char key[INVENTORY_KEY_SIZE], volume[37];
    char mount_point[VOLUME_PATH_SIZE], guest[GUEST_NAME_SIZE];
    char folder[VOLUME_PATH_SIZE + GUEST_NAME_SIZE + 8];
    json_t *mounts;
    bool running;

    int error;
    struct guest_conf conf;
    struct guest_conf *started; /* the definition of its last start, which a failover uses */
    bool restoring;
    char files[ZONES_WHY_SIZE]; /* what is wrong with them */
    struct host_files host;     /* the second step */
};

static void read_next(struct zones *zones);

static void
read_guest(void *arg)
{
    struct reading *reading = arg;
    char path[GUEST_FOLDER_PATH_SIZE], wrong[256];
    struct guest_conf_text text = { wrong, sizeof wrong, 0 };
    const struct guest_conf_report report = { guest_conf_collect, &text };
    guest_folder_path(reading->folder, GUEST_CONF_NAME, path);

    read_batch_begin(reading->mount_point);
    read_batch_guest(reading->mount_point, reading->guest);
    reading->error = guest_conf_read(path, &report, &reading->conf);
    if (reading->error == -ELOOP)
        snprintf(reading->files, sizeof reading->files, "%.300s is a symbolic link", path);
    if (reading->running)
        reading->started = guest_folder_last_started(reading->folder);

    const struct guest_conf *confs[] = { reading->started, reading->error ? NULL : &reading->conf };
    for (size_t i = 0; i < ARRAY_SIZE(confs); i++) {
        if (!confs[i] || guest_confine_check_files(reading->folder, confs[i], reading->mounts,
                                                   reading->files, sizeof reading->files))
            continue;
        if (!reading->restoring)
            reading->restoring = guest_restore_disks(reading->folder, confs[i]);
    }
    read_batch_end(reading->mount_point);
}

static void
drop_reading(void *arg)
{
    struct reading *reading = arg;
    json_decref(reading->mounts);
    json_decref(reading->host.files);
    json_decref(reading->host.paths);
    free(reading->started);
    free(reading);
}

/* Returns whether the guest is to fail over, and the policy allows it. */
static bool
judge(const struct reading *reading, const struct volume *volume, json_t *record)
{
    struct agent *agent = reading->zones->agent;
    const struct guest_conf *confs[] = { reading->started, reading->error ? NULL : &reading->conf };
    char why[GUEST_WHY_SIZE] = "";
    int error = 0;

    json_object_del(record, "why");
    json_object_del(record, "files");
    if (!reading->error &&
        (reading->conf.is_template || reading->conf.failover == GUEST_FAILOVER_OFF))
        return false;

    for (size_t i = 0; !error && i < ARRAY_SIZE(confs); i++)
        if (confs[i])
            error = confine_check(agent, volume, confs[i], reading->restoring, why, sizeof why);
    if (!error && !reading->files[0])
        return true;

    json_object_set_new(record, "why", rpc_json_text(error ? why : reading->files));
    json_object_set_new(record, "files", json_boolean(!error || reading->restoring));
    return false;
}

static void
set_due(json_t *record, unsigned in_ms)
{
    json_object_set_new(record, "due", json_integer((json_int_t)clock_now_ms() + in_ms));
}

/* One mistake can affect every guest, and must not keep the host and the array busy. */
static unsigned
again_ms(const struct zones *zones)
{
    const char *key;
    json_t *record;
    unsigned findings = 0;
    json_object_foreach(zones->reviews, key, record)
        findings += json_object_get(record, "why") || json_object_get(record, "denied");
    return MAX_OF((unsigned)AGAIN_MS, findings * AGAIN_EACH_MS);
}

static void
check_host_files(void *arg)
{
    struct reading *reading = arg;
    host_files_check(&reading->host, reading->folder);
}

/* This is a prediction, so it raises the alarm but prevents no attempt to fail over. */
static void
on_host_files(void *arg, int error)
{
    const struct reading *reading = arg;
    struct zones *zones = reading->zones;
    json_t *record = json_object_get(zones->reviews, reading->key);
    json_object_del(zones->reading, reading->volume);
    if (!json_object_get(record, "due"))
        set_due(record, error || reading->host.why[0] ? again_ms(zones) : HOST_FILES_MS);
    if (error)
        return;

    json_object_del(record, "denied");
    if (reading->host.why[0])
        json_object_set_new(record, "denied", rpc_json_text(reading->host.why));
    read_next(zones);
}

/* A second step, so that no path is touched before the policy has allowed the definition.  Returns
 * 1 if it has begun, 0 if there is nothing to check, or an error. */
static int
begin_host_files(const struct reading *first, const struct volume *volume)
{
    struct zones *zones = first->zones;
    struct guest_confinement confinement = { 0 };
    json_auto_t *files = json_object();
    if (first->started)
        qemu_files_add(files, first->started);
    if (!first->error)
        qemu_files_add(files, &first->conf);
    if (!json_object_size(files))
        return 0;

    struct reading *reading = malloc(sizeof *reading);
    if (!reading)
        return -ENOMEM;
    int error = zones_confine(zones->agent, volume, first->started ? first->started : &first->conf,
                              &confinement);

    /* The first reading keeps what it owns. */
    *reading = *first;
    reading->mounts = NULL;
    reading->started = NULL;
    reading->host.files = json_deep_copy(files);
    reading->host.paths = json_deep_copy(confinement.paths);
    reading->host.user = guest_confine_usual_user(zones->agent->guest_host, &confinement);
    text_copy(reading->host.zone, volume->zone);
    guest_confinement_clear(&confinement);

    if (!error)
        error = guest_host_work_alone(zones->agent->guest_host, volume->mount_point,
                                      check_host_files, on_host_files, drop_reading, reading);
    if (error) {
        drop_reading(reading);
        return error;
    }
    return 1;
}

static void
on_read(void *arg, int error)
{
    const struct reading *reading = arg;
    struct zones *zones = reading->zones;
    json_t *record = json_object_get(zones->reviews, reading->key);
    struct volumes *volumes = error ? NULL : zones->agent->volumes;
    const struct volume *volume = volumes ? volumes_find(volumes, reading->volume) : NULL;

    bool allowed = volume && record && judge(reading, volume, record);
    int begun = allowed ? begin_host_files(reading, volume) : 0;
    if (begun > 0)
        return; /* on_host_files() goes on */

    json_object_del(zones->reading, reading->volume);
    if (volume && !begun)
        json_object_del(record, "denied");

    bool unreadable = reading->error && reading->error != BOT_ECONFIG && reading->error != -ENOENT;
    bool failed = !volume || begun < 0 || unreadable;
    if (!json_object_get(record, "due") && (failed || json_object_get(record, "why")))
        set_due(record, again_ms(zones));
    if (volume)
        read_next(zones);
}

static void
begin_reading(struct zones *zones, const char *key, json_t *record, const struct volume *volume)
{
    struct reading *reading = calloc(1, sizeof *reading);
    if (!reading)
        return;

    reading->zones = zones;
    text_copy(reading->key, key);
    text_copy(reading->volume, volume->uuid);
    text_copy(reading->mount_point, volume->mount_point);
    text_copy(reading->guest, json_str(record, "guest"));
    snprintf(reading->folder, sizeof reading->folder, "%s/vms/%s", volume->mount_point,
             reading->guest);
    reading->mounts = confine_mounts(zones->agent);
    reading->running = json_flag(record, "running");

    if (guest_host_work_alone(zones->agent->guest_host, volume->mount_point, read_guest, on_read,
                              drop_reading, reading)) {
        drop_reading(reading);
        return;
    }

    json_object_del(record, "due");
    json_object_set_new(zones->reading, volume->uuid, json_true());
}

static void
note_start(void *starting, struct guest *guest)
{
    enum guest_state state = guest_machine(guest)->state;
    *(bool *)starting |= state == GUEST_TAKING || state == GUEST_LAUNCHING;
}

static void
read_next(struct zones *zones)
{
    bool starting = false;
    guest_host_each(zones->agent->guest_host, note_start, &starting);
    if (starting)
        return;

    const char *key;
    json_t *record;
    json_object_foreach(zones->reviews, key, record) {
        uint64_t due_ms = (uint64_t)json_number(record, "due");
        const char *uuid = json_str(record, "volume");
        if (!due_ms || due_ms > clock_now_ms() || json_object_get(zones->reading, uuid))
            continue;
        const struct volume *volume = volumes_find(zones->agent->volumes, uuid);
        if (volume)
            begin_reading(zones, key, record, volume);
    }
}

/* Returns the guest's record: { guest, volume, version, running, due, why, files, denied }. */
static json_t *
update_record(json_t *record, const struct inventory_entry *entry, bool outdated)
{
    const char *wanted = entry->guest.record.wanted;
    record = record ? json_incref(record)
                    : json_pack("{s:s, s:s}", "guest", entry->name, "volume", entry->volume);
    if (outdated || (uint64_t)json_number(record, "version") != entry->version)
        set_due(record, outdated ? 0 : SETTLE_MS);
    json_object_set_new(record, "version", json_integer((json_int_t)entry->version));
    json_object_set_new(record, "running", json_boolean(strcmp(wanted, "running") == 0));
    return record;
}

void
review_tick(struct zones *zones, const struct inventory_table *table)
{
    struct agent *agent = zones->agent;
    if (!zones->agent->guest_host || !agent->volumes || !confine_restricts(agent)) {
        json_object_clear(zones->reviews);
        return;
    }

    json_t *reviews = json_object(), *basis = confine_basis(agent);
    bool outdated = !json_equal(basis, zones->basis);
    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        char key[INVENTORY_KEY_SIZE];
        if (!entry->facts || !volumes_find(agent->volumes, entry->volume))
            continue;
        json_t *record = json_object_get(zones->reviews, inventory_key(entry, key));
        json_object_set_new(reviews, key, update_record(record, entry, outdated));
    }

    json_decref(zones->reviews);
    json_decref(zones->basis);
    zones->reviews = reviews;
    zones->basis = basis;

    if (!zones->reading)
        zones->reading = json_object();
    read_next(zones);
}

const char *
zones_refused_files(struct agent *agent, const struct volume *volume, const char *guest)
{
    char key[INVENTORY_KEY_SIZE];
    snprintf(key, sizeof key, "%s/%.63s", volume->uuid, guest);
    const json_t *record = agent->zones ? json_object_get(agent->zones->reviews, key) : NULL;
    return json_flag(record, "files") ? json_text(record, "why") : NULL;
}

void
review_add_alarms(struct zones *zones, json_t *status)
{
    const struct inventory_table *table = zones->agent->known;
    const char *key;
    json_t *record;
    json_object_foreach(zones->reviews, key, record) {
        const char *why = rpc_args_text(record, json_object_get(record, "why") ? "why" : "denied");
        if (why)
            alarm_raise(status, ALARM_POLICY_REFUSES,
                        inventory_subject(table, json_str(record, "volume"),
                                          json_str(record, "guest")),
                        "which", zones->agent->host.name, "why", why);
    }
}

void
review_close(struct zones *zones)
{
    json_decref(zones->reviews);
    json_decref(zones->reading);
    json_decref(zones->basis);
}

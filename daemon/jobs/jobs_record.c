/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Keeps the record of protection (backup/jobs/record.h): its file, its copies on other hosts, and
 * what the workers of this host see. */
#include "daemon/jobs/private.h"

#include "base/clock.h"
#include "base/json_member.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/writer.h"
#include "daemon/calls/viewer.h"
#include "daemon/inventory/inventory.h"
#include "daemon/parts.h"
#include "daemon/peers/gossip.h"
#include "daemon/peers/reach.h"

#include <string.h>

#define FILE_VERSION 1
#define ENTRIES_PER_MS 2 /* the pause between two writes of the file grows with its size */
#define EXPIRY_PERIOD_MS 3600000

/* --- the file --------------------------------------------------------------------------------- */

static void
store(struct jobs *jobs)
{
    struct kept_record *kept = &jobs->kept;
    json_auto_t *file = json_pack("{s:i, s:o}", "version", FILE_VERSION, "entries",
                                  replica_entries(&kept->record.map));
    CLEANUP_FREE char *text = json_dumps(file, JSON_COMPACT);

    kept->is_dirty = writer_replace(kept->path, text, 0600, WRITER_SYNCED) != 0;
    kept->stored_ms = clock_now_ms();
}

static void
store_if_due(struct jobs *jobs)
{
    const struct kept_record *kept = &jobs->kept;
    uint64_t pause_ms = json_object_size(kept->record.map.entries) / ENTRIES_PER_MS;
    if (kept->is_dirty && clock_now_ms() >= kept->stored_ms + pause_ms)
        store(jobs);
}

static void
changed(struct jobs *jobs)
{
    jobs->kept.is_dirty = true;
    store_if_due(jobs);
    gossip_changed(jobs->agent->gossip);
}

/* The targets have all that it had, so a file that cannot be read is no loss. */
static void
load(struct jobs *jobs)
{
    struct kept_record *kept = &jobs->kept;
    json_auto_t *file = json_load_file(kept->path, 0, NULL);
    if (json_number(file, "version") != FILE_VERSION) {
        if (access(kept->path, F_OK) == 0)
            log_warn("cannot read %s: it will be rebuilt from the backup targets", kept->path);
        return;
    }

    const json_t *entry;
    size_t i;
    json_array_foreach(json_object_get(file, "entries"), i, entry)
        record_merge(&kept->record, entry, jobs_now_ms());
}

/* --- other hosts ------------------------------------------------------------------------------ */

struct recipient {
    const struct jobs *jobs;
    const char *host;
};

static bool
may_have(const struct jobs *jobs, const char *host, const json_t *value)
{
    return zones_reaches(jobs->agent, host, json_str(value, "zone"));
}

static bool
is_for_recipient(const void *data, const char *key)
{
    const struct recipient *to = data;
    return may_have(to->jobs, to->host, replica_get(&to->jobs->kept.record.map, key));
}

static uint64_t
source_changes(void *self)
{
    return ((const struct jobs *)self)->kept.record.map.changes;
}

static json_t *
source_collect(void *self, const char *to, uint64_t after, uint64_t *ret_until)
{
    const struct jobs *jobs = self;
    const struct recipient recipient = { .jobs = jobs, .host = to };
    return replica_collect(&jobs->kept.record.map, after, is_for_recipient, &recipient, ret_until);
}

static void
source_apply(void *self, const char *from, json_t *changes, bool all)
{
    struct jobs *jobs = self;
    bool has_changed = false;
    const json_t *entry;
    size_t i;
    (void)all;

    json_array_foreach(changes, i, entry)
        if (may_have(jobs, from, json_object_get(entry, "value")))
            has_changed |= record_merge(&jobs->kept.record, entry, jobs_now_ms());
    if (has_changed)
        changed(jobs);
}

static const struct gossip_source source = {
    .name = "protection",
    .changes = source_changes,
    .apply = source_apply,
    .collect_for = source_collect,
};

/* --- this host's workers ---------------------------------------------------------------------- */

/* Returns the zone of the guest that was sighted, or NULL if there is no such guest.  Of guests
 * that share the UUID, that of the point's zone is meant. */
static const char *
zone_of_guest(const struct jobs *jobs, const json_t *sighting)
{
    const struct inventory_table *table = jobs->agent->known;
    const char *uuid = json_str(sighting, "uuid");
    const char *found = NULL;
    if (jobs_is_cluster(jobs, uuid))
        return RECORD_CLUSTER_ZONE;

    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        if (!guest_facts_have_uuid(&entry->guest, uuid))
            continue;

        const char *zone = viewer_zone_of(table, entry->volume);
        if (zone && (!found || strcmp(json_str(sighting, "zone"), zone) == 0))
            found = zone;
    }

    /* A guest that cannot be read now still has its backups. */
    if (!found && ledger_has_succeeded(&jobs->ledger, uuid))
        return json_str(sighting, "zone");
    return found;
}

/* A directory may be another one on this host, so a look that nobody has asked for leaves it to the
 * host that has seen a point to say that it is gone. */
static json_t *
other_live_hosts(const struct jobs *jobs)
{
    const struct roster *roster = jobs->agent->host.roster;
    json_t *hosts = json_object();

    for (unsigned i = 0; i < roster->host_count; i++) {
        const char *name = roster->hosts[i].name;
        if (strcmp(name, jobs->agent->host.name) != 0 &&
            gossip_is_current(jobs->agent->gossip, name))
            json_object_set_new(hosts, name, json_true());
    }
    return hosts;
}

static void
sweep(struct jobs *jobs, const struct worker_look *look, const json_t *complete)
{
    const char *url = json_str(complete, "url");
    json_auto_t *spared = look->is_unattended && *url == '/' ? other_live_hosts(jobs) : NULL;
    const struct record_scope scope = {
        .url = url,
        .uuid = rpc_args_text(complete, "uuid"),
        .session = rpc_args_text(complete, "session"),
        .began = look->began,
        .spared = spared,
    };
    record_sweep(&jobs->kept.record, &scope, jobs_now_ms());
}

static void
note_look(struct agent *agent, struct worker_look *look, const json_t *news)
{
    struct jobs *jobs = agent_part_self(agent, &part_jobs);
    if (!jobs)
        return;

    struct record *record = &jobs->kept.record;
    const json_t *sighting = json_object_get(news, "folder");
    const json_t *complete = json_object_get(news, "complete");
    uint64_t before = record->map.changes;

    if (sighting)
        record_note(record, sighting, zone_of_guest(jobs, sighting), look->began, jobs_now_ms());
    else if (complete)
        sweep(jobs, look, complete);
    else
        look->began = before;

    if (record->map.changes != before)
        changed(jobs);
}

/* --- life ------------------------------------------------------------------------------------- */

void
jobs_record_open(struct jobs *jobs)
{
    static const struct target_watcher watcher = { .look = note_look, .doubt = jobs_doubt_target };
    struct kept_record *kept = &jobs->kept;
    record_init(&kept->record, jobs->agent->host.name);
    host_path(jobs->agent->host.state_dir, "protection.json", kept->path, sizeof kept->path);
    load(jobs);
    gossip_add(jobs->agent->gossip, &source, jobs);
    backup_workers_watch(agent_part_self(jobs->agent, &part_backup), &watcher);
}

void
jobs_record_tick(struct jobs *jobs)
{
    struct kept_record *kept = &jobs->kept;
    if (clock_now_ms() >= kept->expired_ms + EXPIRY_PERIOD_MS) {
        kept->expired_ms = clock_now_ms();
        kept->is_dirty |= record_expire(&kept->record, jobs_now_ms());
    }
    store_if_due(jobs);
}

void
jobs_record_close(struct jobs *jobs)
{
    if (jobs->kept.is_dirty)
        store(jobs);
    record_clear(&jobs->kept.record);
}

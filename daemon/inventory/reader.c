/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/inventory/reader.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/peers/gossip.h"
#include "daemon/state/view.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CALL_MS 30000
#define READS_MAX 4    /* at a time, per volume */
#define YIELD_MS 30000 /* the longest time without a background round */

struct reading {
    struct reader *reader;
    struct inventory_entry *entry; /* it stays while it is being read */
    uint64_t ticket;
    bool assertive;
};

struct reader *
readers_find(const struct readers *readers, const char *volume)
{
    struct reader *reader = readers->first;
    while (reader && strcmp(reader->volume, volume) != 0)
        reader = reader->next;
    return reader;
}

bool
reader_is_ok(const struct reader *reader)
{
    return reader && reader->mounted && !reader->failed &&
           (!reader->asked_ms || array_time_ms() - reader->asked_ms < READER_HUNG_MS);
}

static int
call(struct reader *reader, const char *verb, json_t *args, const struct rpc_callback *callback)
{
    struct volumes *volumes = reader->readers->agent->volumes;
    struct volume *volume = volumes ? volumes_find(volumes, reader->volume) : NULL;
    if (volume)
        return volume_call(volume, verb, args, CALL_MS, callback);
    json_decref(args);
    return -ENODEV;
}

static bool
is_of(const struct reader *reader, const struct inventory_entry *entry)
{
    return strcmp(entry->volume, reader->volume) == 0;
}

/* --- one guest -------------------------------------------------------------------------------- */

/* Whether the guest's own processes are fetching its disks on this host. */
static bool
is_restoring_here(const struct inventory_table *table, const struct inventory_entry *entry)
{
    return entry->guest.restoring && inventory_holds(table, entry, table->self);
}

static void
on_read(void *data, const struct rpc_answer *answer)
{
    struct reading reading = *(struct reading *)data;
    struct readers *readers = reading.reader->readers;
    struct inventory_entry *entry = reading.entry;

    free(data);
    reading.reader->reading--;
    entry->reading--;
    entry->missing = entry->missing && entry->due;
    if (readers->stopped)
        return;

    if (answer->error) {
        log_debug("inventory: guest %s: %s", entry->name, answer->message);
        entry->unread = true; /* the next round tries again */
    } else {
        json_t *facts = inventory_facts(entry->name, answer->result);
        if (!inventory_table_read(readers->table, entry, reading.ticket, facts, reading.assertive))
            entry->due = INVENTORY_DUE_NOW;
        json_decref(facts);

        free(entry->restore.error);
        entry->restore = inventory_restore_progress(answer->result);
    }
    readers->progress(readers->arg);
}

static void
start_read(struct reader *reader, struct inventory_entry *entry, bool assertive)
{
    entry->due = INVENTORY_NOT_DUE;
    struct reading *reading = malloc(sizeof *reading);
    if (!reading) {
        entry->unread = true;
        return;
    }
    *reading = (struct reading){
        .reader = reader,
        .entry = entry,
        .ticket = inventory_table_ticket(reader->readers->table),
        .assertive = assertive,
    };

    const struct rpc_callback callback = { .done = on_read, .data = reading };
    json_t *args = json_pack("{s:s}", "name", entry->name);
    if (is_restoring_here(reader->readers->table, entry))
        json_object_set_new(args, "restore_status", json_true());
    int error = call(reader, "guest.describe", args, &callback);
    if (error) {
        free(reading);
        entry->unread = true;
        return;
    }

    reader->reading++;
    entry->reading++;
}

void
reader_yield(struct reader *reader)
{
    uint64_t next_ms = clock_now_ms() + READER_PERIOD_MS;
    if (reader && reader->loaded && !reader->event_ms && next_ms > reader->next_ms &&
        next_ms < reader->round_ms + YIELD_MS)
        reader->next_ms = next_ms;
}

void
reader_read_now(struct reader *reader, struct inventory_entry *entry)
{
    reader_yield(reader);
    start_read(reader, entry, true);
}

/* Each host begins at another guest, so that they share the reading of many new folders. */
static void
start_due(struct reader *reader, enum inventory_due due, bool known_only)
{
    const struct inventory_table *table = reader->readers->table;
    const struct inventory_host *self = inventory_table_host(table, table->self);
    size_t rank = self ? (size_t)(self - table->hosts) : 0;
    size_t first = rank ? table->count * rank / table->host_count : 0;
    for (size_t i = 0; i < table->count && reader->reading < READS_MAX; i++) {
        struct inventory_entry *entry = table->entries[(first + i) % table->count];
        if (entry->due == due && !entry->reading && is_of(reader, entry) &&
            (entry->facts || !known_only))
            start_read(reader, entry, false);
    }
}

/* --- the folders ------------------------------------------------------------------------------ */

/* 'names' is an object with a member for each folder.  Differences are only noted here: the
 * listing may be older than the cache, so a read decides. */
static void
compare(struct reader *reader, json_t *names)
{
    struct inventory_table *table = reader->readers->table;
    const char *name;
    json_t *value;

    json_object_foreach(names, name, value) {
        struct inventory_entry *entry = inventory_table_get(table, reader->volume, name);
        if (entry && !entry->facts) {
            entry->due = INVENTORY_DUE_NOW;
            entry->unread = true;
        }
    }

    for (size_t i = 0; i < table->count; i++) {
        struct inventory_entry *entry = table->entries[i];
        if (!entry->facts || !is_of(reader, entry))
            continue;
        entry->missing = !json_object_get(names, entry->name) && !reader->too_many;
        if (entry->missing)
            entry->due = INVENTORY_DUE_NOW;
        else if (!reader->loaded && entry->seen < reader->since && !entry->due)
            entry->due = INVENTORY_DUE_LATER;
    }
}

/* New notes of doubt may be in any folder. */
static void
take_doubts(struct reader *reader, const json_t *result)
{
    const struct inventory_table *table = reader->readers->table;
    const struct volume_doubts doubts = {
        .settled = (uint64_t)json_number(result, "doubts_stamp"),
        .is_reverted = json_flag(result, "reverted"),
    };

    for (size_t i = 0; doubts.settled != reader->doubts.settled && i < table->count; i++)
        if (is_of(reader, table->entries[i]) && !table->entries[i]->due)
            table->entries[i]->due = INVENTORY_DUE_LATER;
    reader->doubts = doubts;
}

static void
take_listing(struct reader *reader, const json_t *result)
{
    const json_t *list = json_object_get(result, "names");
    const json_t *item;
    size_t i;

    snprintf(reader->stamp, sizeof reader->stamp, "%s", json_str(result, "stamp"));
    take_doubts(reader, result);
    if (!json_is_array(list))
        return; /* unchanged */

    json_t *names = json_object();
    json_array_foreach(list, i, item) {
        const char *name = json_string_value(item);
        if (name)
            json_object_set_new(names, name, json_true());
    }

    reader->too_many = json_flag(result, "more");
    compare(reader, names);
    json_decref(names);
    reader->loaded = true;
}

static void
on_listing(void *data, const struct rpc_answer *answer)
{
    struct reader *reader = data;

    reader->asked_ms = 0;
    if (reader->readers->stopped)
        return;

    reader->listed = reader->asked;
    reader->failed = answer->error != 0;
    if (!answer->error && reader->mounted)
        take_listing(reader, answer->result);
    reader->readers->progress(reader->readers->arg);
}

static void
start_listing(struct reader *reader)
{
    const struct rpc_callback callback = { .done = on_listing, .data = reader };

    reader->wanted = false;
    reader->asked = inventory_table_ticket(reader->readers->table);
    int error = call(reader, "guest.names",
                     json_pack("{s:s}", "stamp", reader->loaded ? reader->stamp : ""), &callback);
    if (!error) {
        reader->asked_ms = array_time_ms();
        return;
    }
    reader->listed = reader->asked;
    reader->failed = true;
}

/* --- the background --------------------------------------------------------------------------- */

/* Whether the record names a live owner that has since left the volume or was recovered. */
static bool
has_lost_owner(const struct volume *volume, const struct inventory_entry *entry)
{
    const char *owner = entry->guest.record.owner;
    if (!entry->guest.record.alive)
        return false;
    for (unsigned i = 0; i < VOLUME_SLOTS_MAX; i++)
        if (volume->slots[i].active && owner && strcmp(volume->slots[i].host, owner) == 0)
            return false;
    return true;
}

/* Nobody announces how a live restore goes on.  Its host watches it, and without one, all do. */
static bool
watches_restore(const struct inventory_table *table, const struct inventory_entry *entry)
{
    if (!entry->guest.restoring)
        return false;
    return is_restoring_here(table, entry) || !inventory_owner(table, entry);
}

/* Asks for a listing, and makes due the guests that are unread, have lost their owner, are being
 * restored or have data that has changed by itself, and one more in turn. */
static void
background_round(struct reader *reader, const struct volume *volume)
{
    const struct inventory_table *table = reader->readers->table;
    bool swept = false;
    size_t start = reader->sweep;

    reader->next_ms = clock_now_ms() + READER_PERIOD_MS;
    reader->round_ms = clock_now_ms();
    reader->wanted = true;

    for (size_t n = 0; n < table->count; n++) {
        size_t at = (start + n) % table->count;
        struct inventory_entry *entry = table->entries[at];
        if (!is_of(reader, entry) || entry->due || entry->reading)
            continue;
        bool is_watched = entry->guest.changed || watches_restore(table, entry);
        if (entry->unread || has_lost_owner(volume, entry) || is_watched) {
            entry->due = INVENTORY_DUE_LATER;
        } else if (entry->facts && !swept) {
            entry->due = INVENTORY_DUE_LATER;
            reader->sweep = at + 1;
            swept = true;
        }
    }
}

/* A read-only mount cannot tell which owners are alive.  It is read only if no host has another. */
static bool
is_ours_to_read(const struct reader *reader, const struct volume *volume)
{
    const struct inventory_table *table = reader->readers->table;
    for (size_t i = 0; volume->read_only && i < table->host_count; i++) {
        const struct reported_volume *told = inventory_host_volume(&table->hosts[i], volume->uuid);
        if (table->hosts[i].reachable && strcmp(table->hosts[i].name, table->self) != 0 && told &&
            told->ok && !told->read_only)
            return false;
    }
    return true;
}

static void
follow_mount(struct reader *reader, const struct volume *volume)
{
    bool mounted = volume && is_ours_to_read(reader, volume);
    if (mounted && !reader->mounted) {
        reader->loaded = reader->failed = false;
        reader->daemon = -1;
        reader->event_ms = clock_now_ms();
        /* Hosts start at different guests, so that together they get round sooner. */
        reader->sweep =
            (size_t)(gossip_epoch(reader->readers->agent->gossip) / 1000 % INVENTORY_ENTRIES_MAX);
    }

    if (volume && volume->daemon != reader->daemon) { /* restarted, perhaps after an upgrade */
        reader->daemon = volume->daemon;
        reader->since = inventory_table_ticket(reader->readers->table);
        reader->next_ms = 0;
    }

    /* Until the next listing, backups would still be refused for the outage that has just ended. */
    bool suspended = volume && volume->suspended_ns;
    if (reader->suspended && !suspended)
        reader->next_ms = 0;
    reader->suspended = suspended;
    reader->mounted = mounted;
}

/* Whether any host has starts of a failover in its queue. */
static bool
is_restarting(const struct inventory_table *table, const char *volume)
{
    for (size_t i = 0; i < table->host_count; i++)
        if (table->hosts[i].reachable &&
            json_object_get(table->hosts[i].reported.restarting, volume))
            return true;
    return false;
}

void
readers_work(struct readers *readers)
{
    struct volumes *volumes = readers->agent->volumes;
    if (readers->stopped || !volumes)
        return;

    for (struct volume *volume = volumes_first(volumes); volume; volume = volume->next) {
        if (!volume->known || readers_find(readers, volume->uuid))
            continue;
        struct reader *reader = calloc(1, sizeof *reader);
        if (!reader)
            continue;
        *reader = (struct reader){ .next = readers->first, .readers = readers };
        text_copy(reader->volume, volume->uuid);
        readers->first = reader;
    }

    for (struct reader *reader = readers->first; reader; reader = reader->next) {
        const struct volume *volume = volumes_find(volumes, reader->volume);
        follow_mount(reader, volume);
        if (!volume || !reader->mounted)
            continue;

        bool yields = volume->failing_over && reader->loaded;
        if (!yields && clock_now_ms() >= reader->next_ms)
            background_round(reader, volume);
        if (reader->wanted && !reader->asked_ms)
            start_listing(reader);

        bool awaited = readers->waiting || readers->publishing;
        if (!reader->loaded || (yields && !awaited && is_restarting(readers->table, volume->uuid)))
            continue;
        start_due(reader, INVENTORY_DUE_NOW, yields && !readers->waiting);
        if (!yields)
            start_due(reader, INVENTORY_DUE_LATER, false);
    }
}

void
readers_clear(struct readers *readers)
{
    while (readers->first) {
        struct reader *reader = readers->first;
        readers->first = reader->next;
        free(reader);
    }
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/state/table.h"

#include "base/maximums.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"

#include <stdio.h>
#include <string.h>

#define ASSERTIVE_STEP 1000
#define VERSION_MAX (INT64_MAX / 2)

void
inventory_table_init(struct inventory_table *table, const char *self)
{
    *table = (struct inventory_table){ 0 };
    snprintf(table->self, sizeof table->self, "%s", self);
}

static void
free_entry(struct inventory_entry *entry)
{
    json_decref(entry->facts);
    free(entry);
}

void
inventory_table_clear(struct inventory_table *table)
{
    for (size_t i = 0; i < table->count; i++)
        free_entry(table->entries[i]);
    free(table->entries);
    while (table->host_count)
        inventory_table_forget_host(table, table->host_count - 1);
    *table = (struct inventory_table){ 0 };
}

/* Returns the index at which the entry is, or belongs. */
static size_t
locate(const struct inventory_table *table, const char *volume, const char *name, bool *ret_found)
{
    size_t low = 0, high = table->count;
    *ret_found = false;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = strverscmp(name, table->entries[middle]->name);
        if (!order)
            order = strcmp(volume, table->entries[middle]->volume);
        if (!order) {
            *ret_found = true;
            return middle;
        }
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

struct inventory_entry *
inventory_table_find(const struct inventory_table *table, const char *volume, const char *name)
{
    bool found;
    size_t at = locate(table, volume, name, &found);
    return found ? table->entries[at] : NULL;
}

const char *
inventory_table_refusal(const struct inventory_table *table, const char *volume, size_t more)
{
    size_t all = more, there = more;
    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        bool exists = entry->facts || entry->unread;
        all += exists;
        there += exists && volume && strcmp(entry->volume, volume) == 0;
    }
    if (all > INVENTORY_ENTRIES_MAX)
        return "a cluster can have at most 16384 guests: delete some first";
    return there > VOLUME_GUESTS_MAX ? VOLUME_GUESTS_REFUSAL : NULL;
}

struct inventory_entry *
inventory_table_get(struct inventory_table *table, const char *volume, const char *name)
{
    bool found;
    size_t at = locate(table, volume, name, &found);
    if (found)
        return table->entries[at];
    if (table->count == INVENTORY_ENTRIES_MAX || text_check_name(name) || strlen(volume) != 36)
        return NULL;
    struct inventory_entry **entries = reallocarray(table->entries, table->count + 1,
                                                    sizeof *entries);
    if (!entries)
        return NULL;
    table->entries = entries;
    struct inventory_entry *entry = calloc(1, sizeof *entry);
    if (!entry)
        return NULL;
    text_copy(entry->name, name);
    text_copy(entry->volume, volume);
    entry->guest = guest_facts_decode(NULL);
    memmove(entries + at + 1, entries + at, (table->count++ - at) * sizeof *entries);
    entries[at] = entry;
    return entry;
}

const char *
inventory_key(const struct inventory_entry *entry, char to[INVENTORY_KEY_SIZE])
{
    snprintf(to, INVENTORY_KEY_SIZE, "%s/%s", entry->volume, entry->name);
    return to;
}

/* --- facts ------------------------------------------------------------------------------------ */

static bool
has_facts(const struct inventory_entry *entry, const json_t *facts)
{
    return entry->version && (facts ? json_equal(entry->facts, facts) : !entry->facts);
}

static void
store(struct inventory_table *table, struct inventory_entry *entry, json_t *facts, uint64_t version,
      const char *origin)
{
    json_incref(facts);
    json_decref(entry->facts);
    entry->facts = facts;
    entry->guest = guest_facts_decode(facts);
    entry->version = version;
    snprintf(entry->origin, sizeof entry->origin, "%s", origin);
    entry->change = ++table->changes;
    entry->doubted = false;
    entry->idle_ticks = 0;
}

uint64_t
inventory_table_ticket(struct inventory_table *table)
{
    return ++table->tickets;
}

bool
inventory_table_read(struct inventory_table *table, struct inventory_entry *entry, uint64_t ticket,
                     json_t *facts, bool assertive)
{
    bool same = has_facts(entry, facts);
    if (entry->seen > ticket && !same)
        return false;
    entry->seen = MAX_OF(entry->seen, ticket);
    entry->unread = false;
    if (!same || assertive || entry->rival)
        store(table, entry, facts,
              MAX_OF(entry->version, entry->rival) + (assertive ? ASSERTIVE_STEP : 1), table->self);
    entry->rival = 0;
    return true;
}

static int
by_change(const void *a, const void *b)
{
    const struct inventory_entry *x = *(void *const *)a, *y = *(void *const *)b;
    return (x->change > y->change) - (x->change < y->change);
}

static json_t *
item_of(const struct inventory_entry *entry)
{
    return json_pack("{s:s, s:s, s:I, s:s, s:b, s:O?}", "name", entry->name, "volume",
                     entry->volume, "version", (json_int_t)entry->version, "origin", entry->origin,
                     "doubted", entry->doubted, "facts", entry->facts);
}

json_t *
inventory_table_collect(const struct inventory_table *table, uint64_t after, bool all,
                        uint64_t *ret_until)
{
    const struct inventory_entry **news = calloc(table->count + 1, sizeof *news);
    size_t count = 0;
    *ret_until = after;
    if (!news)
        return NULL;
    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        if (entry->change > after &&
            (all || entry->doubted || strcmp(entry->origin, table->self) == 0))
            news[count++] = entry;
    }
    qsort(news, count, sizeof *news, by_change);
    json_t *items = count ? json_array() : NULL;
    for (size_t i = 0; i < count && i < INVENTORY_BATCH; i++)
        json_array_append_new(items, item_of(news[i]));
    *ret_until = count > INVENTORY_BATCH ? news[INVENTORY_BATCH - 1]->change : table->changes;
    free(news);
    return items;
}

static void
apply_item(struct inventory_table *table, const json_t *item, bool all)
{
    const char *name = rpc_args_text(item, "name"), *volume = rpc_args_text(item, "volume");
    const char *origin = rpc_args_text(item, "origin");
    long long version = json_number(item, "version");
    json_t *facts = json_object_get(item, "facts");
    if (!name || !volume || !origin || text_check_name(origin) || version < 1 ||
        version > VERSION_MAX)
        return;
    struct inventory_entry *entry = inventory_table_get(table, volume, name);
    if (!entry)
        return;
    facts = json_is_object(facts) ? facts : NULL;
    bool same = has_facts(entry, facts), known = entry->version != 0;
    bool wins = (uint64_t)version > entry->version ||
                ((uint64_t)version == entry->version && strcmp(origin, entry->origin) > 0);
    bool concurrent = (uint64_t)version == entry->version;
    if (wins && !known && !all && facts && entry->unread)
        entry->due = INVENTORY_NOT_DUE; /* a new folder: one host's read serves all */
    if (wins) {
        store(table, entry, facts, (uint64_t)version, origin);
        entry->seen = inventory_table_ticket(table);
        entry->unread = false;
    }
    /* A copy from a host that has just connected may be of any age, whatever its version. */
    bool doubted = all || json_is_true(json_object_get(item, "doubted"));
    if (!known || same || (wins && !concurrent && !doubted))
        return;
    entry->rival = MAX_OF(entry->rival, (uint64_t)version);
    entry->due = INVENTORY_DUE_NOW;
    if (!wins) { /* this host may be unable to read the volume: the others must know */
        entry->doubted = true;
        entry->change = ++table->changes;
    }
}

void
inventory_table_apply(struct inventory_table *table, const json_t *items, bool all)
{
    const json_t *item;
    size_t i;
    json_array_foreach(items, i, item)
        apply_item(table, item, all);
}

/* --- reports ---------------------------------------------------------------------------------- */

const struct inventory_host *
inventory_table_host(const struct inventory_table *table, const char *host)
{
    for (size_t i = 0; i < table->host_count; i++)
        if (strcmp(table->hosts[i].name, host) == 0)
            return &table->hosts[i];
    return NULL;
}

const struct reported_volume *
inventory_host_volume(const struct inventory_host *host, const char *volume)
{
    for (size_t i = 0; host && volume && i < host->reported.volume_count; i++)
        if (strcmp(host->reported.volumes[i].uuid, volume) == 0)
            return &host->reported.volumes[i];
    return NULL;
}

bool
inventory_host_reads(const struct inventory_host *host, const char *volume)
{
    const struct reported_volume *told = inventory_host_volume(host, volume);
    return told && told->ok;
}

static struct inventory_host *
get_host(struct inventory_table *table, const char *name)
{
    size_t at = 0;
    while (at < table->host_count && strverscmp(table->hosts[at].name, name) < 0)
        at++;
    struct inventory_host *host = &table->hosts[at];
    if (at < table->host_count && strcmp(host->name, name) == 0)
        return host;
    if (table->host_count == ARRAY_SIZE(table->hosts) || strlen(name) >= sizeof host->name)
        return NULL;
    memmove(host + 1, host, (table->host_count++ - at) * sizeof *host);
    *host = (struct inventory_host){ .reachable = strcmp(name, table->self) == 0 };
    text_copy(host->name, name);
    return host;
}

void
inventory_table_report(struct inventory_table *table, const char *name, json_t *report)
{
    struct inventory_host *host = json_is_object(report) ? get_host(table, name) : NULL;
    if (!host || (json_number(report, "epoch") == host->reported.epoch &&
                  json_number(report, "serial") < host->reported.serial))
        return;
    struct host_report decoded;
    if (!host_report_decode(report, &decoded))
        return;
    free(host->reported.volumes);
    host->reported = decoded;
    json_incref(report);
    json_decref(host->report);
    host->report = report;
    /* A guest that runs has an entry even while its volume cannot be read. */
    const char *key;
    json_t *guest;
    json_object_foreach(decoded.guests, key, guest) {
        char volume[37];
        if (strlen(key) <= sizeof volume)
            continue;
        snprintf(volume, sizeof volume, "%.36s", key);
        (void)inventory_table_get(table, volume, key + sizeof volume);
    }
}

void
inventory_table_forget_host(struct inventory_table *table, size_t index)
{
    struct inventory_host *host = &table->hosts[index];
    json_decref(host->report);
    free(host->reported.volumes);
    memmove(host, host + 1, (--table->host_count - index) * sizeof *host);
}

static bool
is_needed(const struct inventory_table *table, const struct inventory_entry *entry)
{
    char key[INVENTORY_KEY_SIZE];
    for (size_t i = 0; i < table->host_count; i++) {
        const struct inventory_host *host = &table->hosts[i];
        if ((entry->facts || entry->unread) && inventory_host_volume(host, entry->volume))
            return true;
        if (json_object_get(host->reported.guests, inventory_key(entry, key)))
            return true;
    }
    return entry->reading > 0;
}

void
inventory_table_age(struct inventory_table *table, unsigned ticks)
{
    size_t kept = 0;
    for (size_t i = 0; i < table->count; i++) {
        struct inventory_entry *entry = table->entries[i];
        entry->idle_ticks = is_needed(table, entry) ? 0 : entry->idle_ticks + 1;
        if (entry->idle_ticks > ticks)
            free_entry(entry);
        else
            table->entries[kept++] = entry;
    }
    table->count = kept;
}

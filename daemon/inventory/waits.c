/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Calls that wait until the inventory has caught up with the volumes. */
#include "daemon/inventory/private.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"
#include "daemon/peers/gossip.h"

#include <stdio.h>
#include <string.h>

#define LISTING_MS 500 /* for a volume whose folders are known already */
#define SETTLE_MS 5000
#define PUBLISH_MS 3000
#define SLICE_MS 20 /* of the loop's time: many long lists in a row would hold up its pings */
#define REREAD_MS 120000
#define UNDEFINED_MAX 16 /* folders without guest.conf that a listing looks into again */
#define NAMES_MAX 2

enum kind {
    SETTLE,  /* until new and vanished guests have been read */
    REREAD,  /* until every guest has been read again, and the other hosts know */
    PUBLISH, /* until the named guests have been read again, and the other hosts know */
};

struct inventory_wait {
    struct inventory_wait *next;
    enum kind kind;
    uint64_t began_ms;         /* by clock_now_ms() */
    uint64_t until_ms;         /* by array_time_ms() */
    uint64_t ticket;           /* only a listing with a later ticket counts */
    char volume[37];           /* PUBLISH */
    char names[NAMES_MAX][64]; /* none: every guest */
    void (*done)(void *arg);
    void *arg;
};

static bool
concerns(const struct inventory *inventory, const struct inventory_wait *wait,
         const struct inventory_entry *entry)
{
    bool named = !wait->names[0][0] && wait->kind != PUBLISH;
    for (unsigned i = 0; i < NAMES_MAX; i++)
        named = named || strcmp(wait->names[i], entry->name) == 0;
    if (!named || (wait->kind == PUBLISH && strcmp(wait->volume, entry->volume) != 0))
        return false;
    return reader_is_ok(readers_find(&inventory->readers, entry->volume));
}

static bool
awaits_entry(const struct inventory *inventory, const struct inventory_wait *wait,
             const struct inventory_entry *entry)
{
    if ((entry->due != INVENTORY_DUE_NOW && !entry->reading) || !concerns(inventory, wait, entry))
        return false;
    if (wait->kind != SETTLE)
        return true;
    /* A guest that is known is not worth a wait: a failed host may be holding its folder. */
    return !entry->guest.defined || entry->missing;
}

static bool
awaits_listing(const struct inventory_wait *wait, const struct reader *reader)
{
    if (wait->kind == PUBLISH || !reader_is_ok(reader) || reader->listed > wait->ticket)
        return false;
    return !reader->loaded || wait->kind == REREAD || clock_now_ms() - wait->began_ms < LISTING_MS;
}

static bool
is_over(const struct inventory *inventory, const struct inventory_wait *wait)
{
    if (inventory->readers.stopped || array_time_ms() >= wait->until_ms)
        return true;

    for (const struct reader *reader = inventory->readers.first; reader; reader = reader->next)
        if (awaits_listing(wait, reader))
            return false;
    for (size_t i = 0; i < inventory->table.count; i++)
        if (awaits_entry(inventory, wait, inventory->table.entries[i]))
            return false;
    return true;
}

static void
end(struct inventory *inventory, const struct inventory_wait *wait)
{
    /* What could not be read in time must not pass for current. */
    for (size_t i = 0; wait->kind != SETTLE && i < inventory->table.count; i++)
        if (array_time_ms() >= wait->until_ms &&
            awaits_entry(inventory, wait, inventory->table.entries[i]))
            inventory->table.entries[i]->unread = true;

    if (wait->kind == SETTLE || inventory->readers.stopped) {
        wait->done(wait->arg);
        return;
    }

    inventory_take_alarms(inventory);
    gossip_barrier(inventory->agent->gossip, wait->done, wait->arg);
}

void
inventory_check_waits(struct inventory *inventory)
{
    uint64_t until_ms = clock_now_ms() + SLICE_MS;
    struct inventory_wait **link = &inventory->waits;
    while (*link) {
        struct inventory_wait *wait = *link;
        if (!is_over(inventory, wait)) {
            link = &wait->next;
            continue;
        }

        *link = wait->next;
        inventory->readers.waiting -= wait->kind != PUBLISH;
        inventory->readers.publishing -= wait->kind == PUBLISH;
        end(inventory, wait);
        free(wait);

        if (!inventory->readers.stopped && clock_now_ms() > until_ms) {
            inventory_kick(inventory);
            return;
        }
        link = &inventory->waits; /* the callback may have changed the list */
    }
}

/* Queues a wait.  If that is impossible, it calls 'done' at once and returns NULL. */
static struct inventory_wait *
begin(struct inventory *inventory, enum kind kind, uint64_t limit_ms, void (*done)(void *arg),
      void *arg)
{
    struct inventory_wait *wait = inventory->readers.stopped ? NULL : malloc(sizeof *wait);
    if (!wait) {
        done(arg);
        return NULL;
    }

    *wait = (struct inventory_wait){ .kind = kind,
                                     .began_ms = clock_now_ms(),
                                     .until_ms = array_time_ms() + limit_ms,
                                     .ticket = inventory_table_ticket(&inventory->table),
                                     .done = done,
                                     .arg = arg };

    struct inventory_wait **last = &inventory->waits; /* in order: calls must not overtake */
    while (*last)
        last = &(*last)->next;
    *last = wait;

    inventory->readers.waiting += kind != PUBLISH;
    inventory->readers.publishing += kind == PUBLISH;
    for (struct reader *reader = inventory->readers.first; reader; reader = reader->next)
        reader->wanted = reader->wanted || kind != PUBLISH;
    inventory_kick(inventory);
    return wait;
}

void
inventory_settle(struct inventory *inventory, const char *name, void (*done)(void *arg), void *arg)
{
    struct inventory_wait *wait = begin(inventory, SETTLE, SETTLE_MS, done, arg);
    if (!wait)
        return;
    snprintf(wait->names[0], sizeof wait->names[0], "%s", name ? name : "");

    /* A guest.conf written into an existing folder does not show in a listing. */
    for (size_t i = 0, count = 0; i < inventory->table.count && count < UNDEFINED_MAX; i++) {
        struct inventory_entry *entry = inventory->table.entries[i];
        if (entry->facts && !entry->guest.defined && concerns(inventory, wait, entry)) {
            entry->due = INVENTORY_DUE_NOW;
            count++;
        }
    }
}

void
inventory_reread(struct inventory *inventory, void (*done)(void *arg), void *arg)
{
    struct inventory_wait *wait = begin(inventory, REREAD, REREAD_MS, done, arg);
    if (!wait)
        return;

    for (size_t i = 0; i < inventory->table.count; i++)
        if (concerns(inventory, wait, inventory->table.entries[i]))
            inventory->table.entries[i]->due = INVENTORY_DUE_NOW;
}

void
inventory_publish(struct inventory *inventory, const char *volume, const char *const *names,
                  void (*done)(void *arg), void *arg)
{
    struct inventory_wait *wait = begin(inventory, PUBLISH, PUBLISH_MS, done, arg);
    if (!wait)
        return;

    struct reader *reader = readers_find(&inventory->readers, volume);
    if (!reader || !reader->mounted)
        return;

    text_copy(wait->volume, reader->volume);
    for (unsigned i = 0; i < NAMES_MAX && names[i]; i++) {
        struct inventory_entry *entry = inventory_table_get(&inventory->table, volume, names[i]);
        if (!entry)
            continue;
        text_copy(wait->names[i], entry->name);
        reader_read_now(reader, entry);
    }
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/state/start_order.h"

#include "base/json_member.h"
#include "base/scope.h"

#include <limits.h>
#include <stdio.h>

#define PAUSE_MS 10000 /* without a step, after which the last one is forgotten */
#define MOUNT_MS 3000  /* from a mount until the host reports its automatic starts */

struct round {
    struct start_order *order;
    const struct inventory_table *table;
    const json_t *before; /* the guests of the last step; NULL after a pause */
    const char *volume;   /* the UUID of the one that is being looked at */
    const char *zone;     /* its zone */
};

static void
stamp(json_t *guest, const char *key, uint64_t now_ms)
{
    json_object_set_new(guest, key, json_integer((json_int_t)now_ms));
}

/* Returns 0 if the guest has no such stamp. */
static uint64_t
age_ms(const struct start_order *order, const json_t *guest, const char *key)
{
    return json_object_get(guest, key) ? order->now_ms - (uint64_t)json_number(guest, key) : 0;
}

/* Adds a guest of the catalog if others may have to wait for it.  'known' is its item there. */
static void
add_guest(const struct round *round, const char *name, const json_t *known)
{
    struct start_order *order = round->order;
    const struct inventory_entry *entry = inventory_table_find(round->table, round->volume, name);
    char key[INVENTORY_KEY_SIZE];
    snprintf(key, sizeof key, "%s/%s", round->volume, name);
    const json_t *old = json_object_get(round->before, key);

    bool up = entry && inventory_is_up(inventory_told(round->table, entry));
    bool missing = !entry || !entry->facts || !inventory_is_readable(round->table, round->volume);
    bool just_mounted = json_object_get(old, "missed_ms") &&
                        age_ms(order, old, "missed_ms") < MOUNT_MS;
    bool may_start_itself = json_flag(known, "auto") && (missing || just_mounted);
    bool is_pending = entry && inventory_down(round->table, entry, "pending");
    if (!up && !json_flag(known, "expected") && !may_start_itself && !is_pending)
        return;

    json_t *guest = json_pack("{s:s, s:s, s:I, s:b, s:I, s:O*}", "name", name, "zone", round->zone,
                              "order", json_number(known, "order"), "up", up, "delay_ms",
                              json_number(known, "delay_ms"), "missed_ms",
                              json_object_get(old, "missed_ms"));
    if (up || missing)
        stamp(guest, "since_ms", order->now_ms);
    if (missing)
        stamp(guest, "missed_ms", order->now_ms);

    /* An earlier stamp stands as long as the guest stays up, or stays down. */
    if (up == json_flag(old, "up"))
        json_object_set(guest, "since_ms", json_object_get(old, "since_ms"));

    order->lowest = MIN_OF(order->lowest, json_number(guest, "order"));
    json_object_set_new(order->guests, key, guest);
}

/* The patience with a guest that is down begins when it has nobody to wait for itself. */
static void
stamp_turns(struct start_order *order)
{
    const char *key;
    json_t *guest;

    json_object_foreach(order->guests, key, guest) {
        if (json_object_get(guest, "since_ms"))
            continue;
        if (!start_order_awaits(order, json_str(guest, "zone"), json_number(guest, "order"),
                                (uint64_t)json_number(guest, "delay_ms")))
            stamp(guest, "since_ms", order->now_ms);
    }
}

void
start_order_step(struct start_order *order, const struct inventory_table *table, json_t *volumes,
                 uint64_t now_ms)
{
    json_auto_t *before = order->guests;
    struct round round = {
        .order = order,
        .table = table,
        .before = now_ms - order->now_ms < PAUSE_MS ? before : NULL,
    };
    *order = (struct start_order){ .guests = json_object(), .now_ms = now_ms, .lowest = LLONG_MAX };

    const char *name;
    json_t *volume;
    json_t *guest;
    json_object_foreach(volumes, round.volume, volume) {
        round.zone = json_str(volume, "zone");
        json_object_foreach(json_object_get(volume, "guests"), name, guest)
            add_guest(&round, name, guest);
    }

    stamp_turns(order);
}

const char *
start_order_awaits(const struct start_order *order, const char *zone, long long position,
                   uint64_t delay_ms)
{
    if (position <= order->lowest)
        return NULL;

    const char *key;
    json_t *guest;
    json_object_foreach(order->guests, key, guest) {
        if (json_number(guest, "order") >= position || !json_says(guest, "zone", zone))
            continue;

        uint64_t wait_ms = json_flag(guest, "up") ? delay_ms : START_ORDER_PATIENCE_MS;
        if (age_ms(order, guest, "since_ms") < wait_ms)
            return json_str(guest, "name");
    }
    return NULL;
}

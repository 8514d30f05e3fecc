/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/launch/start_pace.h"

#include <string.h>

int
pace_compare(const struct pace_item *a, const struct pace_item *b)
{
    if (a->order != b->order)
        return a->order < b->order ? -1 : 1;
    if (a->priority != b->priority)
        return a->priority > b->priority ? -1 : 1;
    return strcmp(a->name, b->name);
}

static bool
is_within(const struct pace_item *item, enum pace_state state, uint64_t ms, uint64_t now_ms)
{
    return item->state == state && now_ms - item->since_ms < ms;
}

/* Whether 'item' has to wait for 'other' because of their start.order. */
static bool
waits_for(const struct pace_item *item, const struct pace_item *other, uint64_t now_ms)
{
    if (other->order >= item->order)
        return false;
    return other->state == PACE_WAITING ||
           is_within(other, PACE_STARTING, PACE_PATIENCE_MS, now_ms) ||
           is_within(other, PACE_STARTED, item->delay_ms, now_ms);
}

/* Whether 'other' takes one of the places for parallel starts that 'item' needs. */
static bool
takes_place(const struct pace_item *item, const struct pace_item *other, uint64_t now_ms)
{
    if (strcmp(other->host, item->host) != 0)
        return false;
    return is_within(other, PACE_STARTING, PACE_PATIENCE_MS, now_ms) ||
           (item->cold && is_within(other, PACE_STARTED, PACE_COLD_MS, now_ms));
}

static bool
may_start(const struct pace_item *item, const struct pace_item *items, size_t count,
          uint64_t now_ms)
{
    unsigned busy = 0;
    for (const struct pace_item *other = items; other < items + count; other++) {
        if (waits_for(item, other, now_ms))
            return false;
        if (takes_place(item, other, now_ms))
            busy++;
    }
    return busy < (item->cold ? PACE_COLD_PARALLEL : PACE_PARALLEL);
}

int
pace_next(const struct pace_item *items, size_t count, uint64_t now_ms)
{
    int best = -1;
    for (size_t i = 0; i < count; i++) {
        if (items[i].state != PACE_WAITING)
            continue;
        bool is_earlier = best < 0 || pace_compare(&items[i], &items[best]) < 0;
        if (is_earlier && may_start(&items[i], items, count, now_ms))
            best = (int)i;
    }
    return best;
}

static size_t
count_above(const json_t *orders, json_int_t order)
{
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(orders); i++)
        count += json_integer_value(json_array_get(orders, i)) > order;
    return count;
}

bool
pace_may_shut_down(const json_t *all, const json_t *running, json_int_t order, uint64_t elapsed_ms,
                   uint64_t total_ms)
{
    if (count_above(running, order) == 0)
        return true;

    /* The share of the time that has passed, against the share of the orders that go first. */
    return elapsed_ms * json_array_size(all) >= total_ms * count_above(all, order);
}

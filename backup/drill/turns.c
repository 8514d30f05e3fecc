/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/drill/turns.h"

#include "base/scope.h"

#include <assert.h>
#include <string.h>

static bool
boot_together(const struct turn_guest *a, const struct turn_guest *b)
{
    return *a->group && strcmp(a->group, b->group) == 0 && strcmp(a->zone, b->zone) == 0;
}

static int
by_turn(const void *left, const void *right)
{
    const struct turn_guest *a = left;
    const struct turn_guest *b = right;
    if (a->turn_ms != b->turn_ms)
        return a->turn_ms < b->turn_ms ? -1 : 1;

    int order = strcmp(a->zone, b->zone);
    if (!order)
        order = strcmp(a->group, b->group);
    return order ? order : strverscmp(a->name, b->name);
}

void
turns_order(struct turn_guest *guests, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        guests[i].turn_ms = guests[i].tried_ms;
        for (size_t other = 0; other < count; other++)
            if (boot_together(&guests[i], &guests[other]))
                guests[i].turn_ms = MIN_OF(guests[i].turn_ms, guests[other].tried_ms);
    }

    if (count)
        qsort(guests, count, sizeof *guests, by_turn);
}

size_t
turns_length(const struct turn_guest *guests, size_t count)
{
    assert(count);

    size_t length = 1;
    while (length < count && boot_together(&guests[0], &guests[length]))
        length++;
    return length;
}

uint64_t
turns_allowance_ms(uint64_t budget_ms, uint64_t spent_ms, bool is_first)
{
    if (!budget_ms || is_first)
        return TURNS_UNLIMITED;
    return spent_ms < budget_ms ? budget_ms - spent_ms : 0;
}

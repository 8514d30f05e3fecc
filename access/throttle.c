/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "access/throttle.h"

#include "base/scope.h"

#include <stdio.h>
#include <string.h>

#define DOUBLINGS_MAX 16u

static struct throttle_entry *
find(struct throttle *throttle, const char *key)
{
    for (size_t i = 0; i < throttle->count; i++)
        if (strncmp(throttle->entries[i].key, key, THROTTLE_KEY_SIZE - 1) == 0)
            return &throttle->entries[i];
    return NULL;
}

/* Brings 'entry' (may be NULL) up to date, and returns its failures. */
static unsigned
failures_of(const struct throttle *throttle, struct throttle_entry *entry, uint64_t now_ms)
{
    if (!entry)
        return 0;
    uint64_t steps = throttle->decay_ms ? (now_ms - entry->decayed_ms) / throttle->decay_ms : 0;
    entry->decayed_ms += steps * throttle->decay_ms;
    if (steps >= entry->failures || now_ms - entry->last_ms >= THROTTLE_FORGET_MS)
        entry->failures = 0;
    else
        entry->failures -= (unsigned)steps;
    return entry->failures;
}

uint64_t
throttle_wait_ms(struct throttle *throttle, const char *key, uint64_t now_ms)
{
    struct throttle_entry *entry = find(throttle, key);
    unsigned failures = failures_of(throttle, entry, now_ms);
    if (!entry || failures < throttle->free_attempts)
        return 0;
    unsigned doublings = MIN_OF(failures - throttle->free_attempts, DOUBLINGS_MAX);
    uint64_t wait_ms = (uint64_t)THROTTLE_FIRST_WAIT_MS << doublings;
    uint64_t until_ms = entry->last_ms + MIN_OF(wait_ms, (uint64_t)THROTTLE_WAIT_MAX_MS);
    return until_ms > now_ms ? until_ms - now_ms : 0;
}

static struct throttle_entry *
make_room(struct throttle *throttle, uint64_t now_ms)
{
    if (throttle->count < THROTTLE_KEYS_MAX)
        return &throttle->entries[throttle->count++];
    struct throttle_entry *least = &throttle->entries[0];
    for (size_t i = 1; i < throttle->count; i++) {
        struct throttle_entry *entry = &throttle->entries[i];
        unsigned failures = failures_of(throttle, entry, now_ms);
        unsigned fewest = failures_of(throttle, least, now_ms);
        if (failures < fewest || (failures == fewest && entry->last_ms < least->last_ms))
            least = entry;
    }
    return least;
}

void
throttle_begin(struct throttle *throttle, const char *key, uint64_t now_ms)
{
    struct throttle_entry *entry = find(throttle, key);
    unsigned failures = failures_of(throttle, entry, now_ms);
    if (!entry)
        entry = make_room(throttle, now_ms);
    snprintf(entry->key, sizeof entry->key, "%s", key);
    if (!failures)
        entry->decayed_ms = now_ms;
    entry->failures = failures + 1;
    entry->last_ms = now_ms;
}

void
throttle_refund(struct throttle *throttle, const char *key)
{
    struct throttle_entry *entry = find(throttle, key);
    if (entry && entry->failures)
        entry->failures--;
}

void
throttle_reset(struct throttle *throttle, const char *key)
{
    struct throttle_entry *entry = find(throttle, key);
    if (entry)
        entry->failures = 0;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/place.h"

#include "base/scope.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

static int
by_priority(const void *a, const void *b)
{
    const struct place_guest *x = a, *y = b;
    if (x->priority != y->priority)
        return x->priority > y->priority ? -1 : 1;
    return strcmp(x->name, y->name);
}

static bool
listed(const char *const *list, const char *name)
{
    for (; *list; list++)
        if (strcmp(*list, name) == 0)
            return true;
    return false;
}

static bool
has_word(const char *names, const char *name, int (*compare)(const char *, const char *, size_t))
{
    size_t length = strlen(name);
    for (const char *at = names; at && length && *at; at += strspn(at, ", ")) {
        size_t word = strcspn(at, ", ");
        if (word == length && compare(at, name, length) == 0)
            return true;
        at += word;
    }
    return false;
}

bool
place_names_have(const char *names, const char *name)
{
    return has_word(names, name, strncmp);
}

bool
place_rule_has(const char *rule, const char *name, const char *uuid)
{
    return has_word(rule, name, strncmp) || (uuid && has_word(rule, uuid, strncasecmp));
}

static bool
are_related(const struct place_guest *a, const char *a_names, const struct place_guest *b, const char *b_names)
{
    return (place_rule_has(a_names, b->name, b->uuid) || place_rule_has(b_names, a->name, a->uuid)) && a != b &&
           strcmp(a->zone, b->zone) == 0;
}

/* The later, the nearer the miss: that one is reported. */
enum obstacle { DEAD, ZONE, UNLISTED, MAINTENANCE, QUARANTINE, UNFIT, APART, MEMORY, NONE };

static const char *const reasons[] = {
    [DEAD] = "no host is alive",
    [ZONE] = "no live host serves its zone",
    [UNLISTED] = "no host of its failover.hosts is available",
    [MAINTENANCE] = "the hosts that could take it are in maintenance",
    [QUARANTINE] = "the hosts that could take it are quarantined",
    [UNFIT] = "the other hosts cannot run it",
    [APART] = "each host that could take it has a guest that it must be apart from",
    [MEMORY] = "no host has enough memory left",
};

/* What keeps 'guest' from host 'i', if it needs 'bytes' there. */
static enum obstacle
obstacle(const struct place_guest *guest, const struct place_host *hosts, size_t i, uint64_t bytes)
{
    const struct place_host *host = &hosts[i];
    if (!host->alive || guest->lacking & PLACE_BIT(i))
        return DEAD;
    if (guest->zone[0] && !listed(host->zones, guest->zone))
        return ZONE;
    if (guest->hosts && !listed(guest->hosts, host->name))
        return UNLISTED;
    if (host->maintenance)
        return MAINTENANCE;
    if (host->quarantined)
        return QUARANTINE;
    if (guest->unfit & PLACE_BIT(i))
        return UNFIT;
    if (guest->barred & PLACE_BIT(i))
        return APART;
    if (host->memory_bytes - host->used_bytes < bytes || host->used_bytes > host->memory_bytes)
        return MEMORY;
    return NONE;
}

uint64_t
place_allowed(const struct place_guest *guest, const struct place_host *hosts, size_t host_count)
{
    uint64_t allowed = 0;
    for (size_t i = 0; i < host_count; i++)
        if (obstacle(guest, hosts, i, 0) >= MEMORY)
            allowed |= PLACE_BIT(i);
    return allowed;
}

static int
preference(const struct place_guest *guest, const struct place_host *host)
{
    for (int i = 0; guest->hosts && guest->hosts[i]; i++)
        if (strcmp(guest->hosts[i], host->name) == 0)
            return i;
    return 0;
}

static bool
better(const struct place_guest *guest, uint64_t cut_off, const struct place_host *hosts, size_t index, size_t than_index)
{
    const struct place_host *host = &hosts[index], *than = &hosts[than_index];
    if (guest->avoid && strcmp(guest->avoid, than->name) == 0)
        return true;
    if (guest->avoid && strcmp(guest->avoid, host->name) == 0)
        return false;
    if (!(cut_off & PLACE_BIT(index)) != !(cut_off & PLACE_BIT(than_index)))
        return !(cut_off & PLACE_BIT(index));
    if (guest->hosts && preference(guest, host) != preference(guest, than))
        return preference(guest, host) < preference(guest, than);
    if (host->standby != than->standby)
        return host->standby != guest->moves;
    uint64_t left = host->memory_bytes - host->used_bytes, other = than->memory_bytes - than->used_bytes;
    if (left != other)
        return left > other;
    return strcmp(host->name, than->name) < 0;
}

/* Values of 'host' while guests are being placed. */
enum { NOWHERE = -1, OPEN = -2, IN_GROUP = -3 };

struct board {
    struct place_guest *guests, *end;
    struct place_host *hosts;
    size_t host_count;
};

static void
assign(const struct board *board, struct place_guest *guest, int host)
{
    guest->host = host;
    guest->reason = NULL;
    guest->refused_by = -1;
    board->hosts[host].used_bytes += guest->memory_bytes;
    for (struct place_guest *other = board->guests; other < board->end; other++) {
        if (are_related(guest, guest->apart, other, other->apart))
            other->barred |= PLACE_BIT(host);
        if (are_related(guest, guest->together, other, other->together))
            other->near |= PLACE_BIT(host);
    }
}

static void
place_one(const struct board *board, struct place_guest *guest)
{
    enum obstacle nearest = DEAD;
    int best = NOWHERE;
    for (size_t i = 0; i < board->host_count; i++) {
        enum obstacle why = obstacle(guest, board->hosts, i, guest->memory_bytes);
        if (why != NONE && why > nearest) {
            nearest = why;
            guest->refused_by = why == UNFIT ? (int)i : -1;
        }
        if (why != NONE)
            continue;
        bool near = guest->near & PLACE_BIT(i), best_near = best >= 0 && guest->near & PLACE_BIT(best);
        if (best < 0 || (near != best_near ? near : better(guest, guest->cut_off, board->hosts, i, (size_t)best)))
            best = (int)i;
    }
    guest->host = NOWHERE;
    guest->reason = reasons[nearest];
    if (best >= 0)
        assign(board, guest, best);
}

/* Marks 'first' and the open guests that it is together with, directly or not.  Returns false if two of them must be apart. */
static bool
mark_group(const struct board *board, struct place_guest *first)
{
    bool possible = true;
    first->host = IN_GROUP;
    for (bool grown = true; grown;) {
        grown = false;
        for (const struct place_guest *member = first; member < board->end; member++)
            for (struct place_guest *other = first; member->host == IN_GROUP && other < board->end; other++) {
                if (other->host == OPEN && are_related(member, member->together, other, other->together)) {
                    other->host = IN_GROUP;
                    grown = true;
                }
                possible = possible && !(other->host == IN_GROUP && are_related(member, member->apart, other, other->apart));
            }
    }
    return possible;
}

/* Returns the best host for the whole group of 'first', or NOWHERE. */
static int
host_for_group(const struct board *board, const struct place_guest *first)
{
    uint64_t bytes = 0, near = 0, cut_off = 0;
    int best = NOWHERE;
    for (const struct place_guest *member = first; member < board->end; member++)
        if (member->host == IN_GROUP) {
            bytes += member->memory_bytes;
            near |= member->near;
            cut_off |= member->cut_off;
        }
    for (size_t i = 0; i < board->host_count; i++) {
        bool fits = !near || near & PLACE_BIT(i);
        for (const struct place_guest *member = first; fits && member < board->end; member++)
            fits = member->host != IN_GROUP || obstacle(member, board->hosts, i, bytes) == NONE;
        if (fits && (best < 0 || better(first, cut_off, board->hosts, i, (size_t)best)))
            best = (int)i;
    }
    return best;
}

void
place_guests(struct place_guest *guests, size_t guest_count, struct place_host *hosts, size_t host_count)
{
    const struct board board = { guests, guests + guest_count, hosts, host_count };
    assert(host_count <= 64);
    qsort(guests, guest_count, sizeof *guests, by_priority);
    for (struct place_guest *guest = guests; guest < board.end; guest++) {
        guest->host = guest->failover || guest->moves ? OPEN : NOWHERE;
        guest->reason = "failover is off for it";
        guest->refused_by = -1;
    }
    for (struct place_guest *guest = guests; guest < board.end; guest++) {
        if (guest->host != OPEN)
            continue;
        int host = mark_group(&board, guest) ? host_for_group(&board, guest) : NOWHERE;
        for (struct place_guest *member = guest; member < board.end; member++)
            if (member->host == IN_GROUP && host >= 0)
                assign(&board, member, host);
            else if (member->host == IN_GROUP)
                member->host = OPEN;
        if (host < 0)
            place_one(&board, guest);
    }
    for (struct place_guest *guest = guests; guest < board.end; guest++)
        guest->split = guest->host >= 0 && guest->near & ~PLACE_BIT(guest->host);
}

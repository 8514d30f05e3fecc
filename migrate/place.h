/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Where the guests of a dead host go, or of one that is emptied: a pure function of guests and hosts, so that it can be tested and
 * simulated.  By priority, then by name; the standby first (last for those that are moved: it is kept free for a failure), then the
 * host with the most memory left; a host where it would not start, or would lack an uplink, only if no other can take it;
 * never beyond a host's memory, never
 * outside the guest's zone, never onto a host that is not alive, quarantined, in maintenance, or not in the guest's list.
 *
 * Guests that are to be apart never share a host.  Those that are to be together are placed as one, at the highest priority among them,
 * and join their running companions; only if no host can take them so are they placed one by one.
 */
#ifndef BOTELLA_MIGRATE_PLACE_H
#define BOTELLA_MIGRATE_PLACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PLACE_NAME_MAX 64
#define PLACE_ZONES_MAX 8
#define PLACE_BIT(host) (1ull << (host))    /* so there are at most 64 hosts */

struct place_host {
    char name[PLACE_NAME_MAX];
    bool alive;                 /* and its volumes are mounted */
    bool standby;
    bool quarantined;
    bool maintenance;
    const char *zones[PLACE_ZONES_MAX + 1];     /* it may serve now; NULL-terminated; the texts are the caller's */
    uint64_t memory_bytes;      /* for guests */
    uint64_t used_bytes;        /* in and out: counted up by what is placed */
};

struct place_guest {
    char name[PLACE_NAME_MAX];
    const char *uuid;           /* NULL: not known */
    const char *zone;           /* "": its volume is for every host */
    int priority;               /* higher first */
    uint64_t memory_bytes;
    const char *const *hosts;   /* failover.hosts, in order of preference; NULL: any */
    bool failover;              /* failover = restart */
    bool moves;                 /* while it runs: then failover does not matter */
    const char *avoid;          /* a host where it would not start: only if there is no other; NULL: none */
    const char *together, *apart;   /* names or UUIDs of guests of its zone, separated by commas; NULL: none */
    uint64_t lacking;           /* hosts that do not have its volume, as PLACE_BIT() */
    uint64_t unfit;             /* hosts that have said that they cannot run it */
    uint64_t cut_off;           /* hosts where it would lack an uplink: only if there is no other */
    uint64_t barred, near;      /* in and out: hosts with a guest that it is to be apart from, or together with */
    void *data;                 /* the caller's */
    bool split;                 /* out: it is not together with all that it should be */
    int refused_by;             /* out: an unfit host, if only that keeps it from a place; else -1 */
    int host;                   /* out: index into hosts, -1: nowhere */
    const char *reason;         /* out: static text, why nowhere */
};

/* Whether 'name' is in 'names', which are separated by commas or blanks; NULL has none. */
bool place_names_have(const char *names, const char *name);
/* Whether 'rule' has the guest with this name or UUID; 'rule' and 'uuid' may be NULL. */
bool place_rule_has(const char *rule, const char *name, const char *uuid);

/* The hosts, as PLACE_BIT(), that could take 'guest' if they had the memory for it. */
uint64_t place_allowed(const struct place_guest *guest, const struct place_host *hosts, size_t host_count);

/* Fills in 'host' and 'reason' of 'guest_count' guests, which it also sorts; counts memory in 'hosts'. */
void place_guests(struct place_guest *guests, size_t guest_count, struct place_host *hosts, size_t host_count);

#endif

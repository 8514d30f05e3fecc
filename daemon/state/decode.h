/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Host reports and guest facts, as botellad decides on them (table.h says what they are).  Texts
 * and JSON are borrowed from the received object, which is kept for relaying, as newer hosts add
 * keys.  What an object lacks is NULL, 0 or false unless noted.
 */
#ifndef BOTELLA_DAEMON_STATE_DECODE_H
#define BOTELLA_DAEMON_STATE_DECODE_H

#include <jansson.h>
#include <stdbool.h>

struct reported_volume {
    const char *uuid, *label, *zone, *mount_point; /* never NULL */
    bool read_only, lost, suspended;
    bool ok; /* the host can read it */
    json_int_t total_bytes;
    const char *unheard; /* a host that is on the volume, but not connected */
};

struct host_report {
    json_int_t epoch, serial; /* of its botellad, and within that */
    json_int_t used_bytes;
    json_int_t capacity_bytes; /* the limit on the memory of its guests; 0: none */
    json_int_t notifier;       /* the host with the highest value sends the alarms */
    bool maintenance, standby, shutting_down;
    json_int_t release;  /* N of 0.N.0 */
    bool plans;          /* it reports a failover plan */
    const char *serving; /* the zone that a standby has taken over */
    struct reported_volume *volumes;
    size_t volume_count;
    /* { "UUID/NAME": { uuid, state, held, wanted, paused_by, memory_bytes, cpus } } */
    json_t *guests;
    /* { "UUID/NAME": { why?, waits?, pending?, failed?, dismissed?, witnessed? } } */
    json_t *down;
    json_t *uplinks;                    /* { BRIDGE: whether its uplink works } */
    json_t *restarting;                 /* by the UUID of a volume whose daemon restarts */
    json_t *quarantined;                /* [HOST] */
    json_t *alarms;                     /* [TEXT] */
    json_t *offer;                      /* the hardware that its QEMU has */
    json_t *balance;                    /* daemon/balance/ */
    json_t *addresses, *bridges, *macs; /* daemon/zones/ */
    json_t *ips;                        /* [ADDRESS], of all its interfaces */
};

struct guest_facts {
    bool defined; /* its folder has a guest.conf */
    bool is_template, suspended, starts_itself;
    bool restoring; /* it has a disk that a live restore has not completed */
    const char *uuid, *tags, *owner;
    json_t *changed;   /* { FILE: { offset, length } } of data that has changed by itself */
    json_t *doubts;    /* doubt_note_parse(), if its data is in doubt */
    json_t *placement; /* placing_policy() */
    json_t *drill;     /* guest_drill_encode() */
    struct {
        const char *of;        /* the UUID of its original; NULL: it is no test copy */
        const char *host, *id; /* NULL: it is kept */
    } trial;
    struct {
        const char *phase;  /* NULL: the run record cannot be read */
        const char *owner;  /* the host that it names */
        const char *wanted; /* "running", "stopped", ...; never NULL */
        const char *by;     /* one of the RUN_RECORD_ texts, or "" */
        bool alive;         /* whether that host is alive on the volume */
    } record;
};

/* Returns false without memory.  Free ret_report->volumes. */
bool host_report_decode(const json_t *json, struct host_report *ret_report);
/* 'json' may be NULL. */
struct guest_facts guest_facts_decode(const json_t *json);
/* In either case of letters. */
bool guest_facts_have_uuid(const struct guest_facts *facts, const char *uuid);

/* NOLINTBEGIN(bugprone-macro-parentheses): 'volume' is declared */
#define host_report_foreach_volume(report, volume)                \
    for (const struct reported_volume *volume = (report).volumes; \
         (size_t)((volume) - (report).volumes) < (report).volume_count; (volume)++)
/* NOLINTEND(bugprone-macro-parentheses) */

#endif

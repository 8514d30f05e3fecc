/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Failover: what carries out the judgements of judge_step.h.
 *
 *      BEATs (events of the volumes)  \                     fence, replay: host.recover of each volume
 *                                       judge per host --->  guests of the dead: rescue.h
 *      network (corosync, ping)       /                     timeline
 *
 * What becomes of the guests is rescue.h's; it looks for guests without a host by itself, too, whatever the reason is.
 * The record of each guest decides who runs it in the end: a start takes it by compare-and-write, so that two hosts which both
 * think it is their turn cannot both succeed.
 *
 * The timeline of a failover has, in nanoseconds of this host's clock: last_beat (when the BEAT was seen to move last), silent, late,
 * suspect, fence_begin, fenced, replayed, recovered, and for each guest: taken, running.  It is kept in STATE_DIR/failovers.json,
 * the newest last, at most FAILOVER_HISTORY_MAX.
 */
#ifndef BOTELLA_MIGRATE_FAILOVER_H
#define BOTELLA_MIGRATE_FAILOVER_H

#include "hypervisor/guest.h"
#include "migrate/judge_step.h"
#include "migrate/migration.h"
#include "migrate/place.h"
#include "migrate/volumes.h"

#define FAILOVER_HISTORY_MAX 100

struct failover;

struct failover_config {
    qb_loop_t *loop;
    const char *self;
    const char *state_dir;
    /* Returns the members that identify a guest in a timeline, "guest_uuid" among them.  May be NULL. */
    json_t *(*identify)(void *context, const char *volume, const char *guest);
    bool standby;                               /* this host is the standby */
    struct guest_host *guests;
    struct volumes *volumes;
    const struct migrations_net *net;           /* to other hosts */
    void *net_context;
    bool (*is_standby)(void *context, const char *host);
    /* Whether this host gets no guests, as somebody works on it. */
    bool (*in_maintenance)(void *context);
    /* Whether it is known otherwise that no guest of the volume with this UUID needs a host (rescue.h).  May be NULL. */
    bool (*is_quiet)(void *context, const char *volume);
    /* Fills in the zones that 'host' serves, NULL-terminated (the texts stay until the roster changes). */
    void (*zones)(void *context, const char *host, const char *ret_zones[PLACE_ZONES_MAX + 1]);
    /* Returns the guests that run on the hosts that respond, as an array of residents (placing.h). */
    json_t *(*residents)(void *context);
    /* As in placing.h.  May be NULL. */
    bool (*is_cut_off)(void *context, const char *host, const json_t *spec);
    /* As in rescue.h. */
    json_t *(*planned)(void *context, const char *host, const char *volume);
    json_t *(*last_owned)(void *context, const char *host, const char *volume);
    bool (*is_busy_elsewhere)(void *context, const char *volume);
    /* News for the log and for people; 'body' is borrowed. */
    void (*tell)(void *context, const char *event, const json_t *body);
    void *context;
};

int failover_open(const struct failover_config *config, struct failover **ret_failover) BOT_CHECK_RESULT;
/* As migrations_stop(): starts of guests that are under way still call back.  NULL is fine. */
void failover_stop(struct failover *failover);
/* NULL is fine. */
void failover_close(struct failover *failover);

/* The network's word about a host: 'silent' true = corosync and ping say that it is gone.  At 'now_ns'. */
void failover_network(struct failover *failover, const char *host, const char *host_uuid, bool silent, uint64_t now_ns);
/* The connection to 'host' has ended, so its failover may follow. */
void failover_lost(struct failover *failover, const char *host);
/* The last heartbeat of 'host' before it was last late; 0: not known. */
uint64_t failover_last_beat_ns(struct failover *failover, const char *host);
/* Whether some volume is failing_over. */
bool failover_is_busy(const struct failover *failover);
/* Another host can be called now: it is asked for its memory. */
void failover_reached(struct failover *failover);
/* An event of a volume's daemon. */
void failover_volume_event(struct failover *failover, struct volume *volume, const char *name, const json_t *body);
/* A volume is there: hosts on it are judged. */
void failover_volume_added(struct failover *failover, struct volume *volume);
/* A guest of this host has changed: for the timeline. */
void failover_guest_changed(struct failover *failover, struct guest *guest);

/*
 * Where each guest of this host would go if it had to leave, as JSON array (new), in the order in which they should: guest, to (null:
 * nowhere), why (null, or why nowhere), soon (what hinders it passes by itself).  'name': only that guest; NULL: all.  Guests with
 * failover = off are moved, too.
 */
json_t *failover_plan(struct failover *failover, const char *name);
/* The same, with what hosts have said against guests: { GUEST: { HOST: [reason] } }.  Each item gets its part as "unfit". */
json_t *failover_plan_fit(struct failover *failover, const char *name, const json_t *unfit);

enum failover_place {
    FAILOVER_PLACE_ORPHANS,     /* they have no host */
    FAILOVER_PLACE_IF_DEAD,     /* as if this host had died */
    FAILOVER_PLACE_MOVES,       /* they are migrated away from this host */
};
/* Places 'specs' on the hosts as they are now: see placing_run(). */
int failover_place(struct failover *failover, json_t *specs, enum failover_place how) BOT_CHECK_RESULT;
/* The same with 'more' residents (may be NULL). */
int failover_place_with(struct failover *failover, json_t *specs, enum failover_place how, json_t *more) BOT_CHECK_RESULT;
/* Returns the volumes whose guests this host is restarting: { UUID: true }. */
json_t *failover_busy_volumes(const struct failover *failover);

/* Returns what this host has for guests: { memory_bytes, used_bytes, maintenance }. */
json_t *failover_capacity(struct failover *failover);
/* 'host' has said the same of itself. */
void failover_capacity_told(struct failover *failover, const char *host, const json_t *capacity);
/* Sets this host's memory for guests; 0: its RAM, less a reserve. */
void failover_set_memory(struct failover *failover, uint64_t bytes);

/* Switches failover on or off for this host as the one that acts. */
void failover_arm(struct failover *failover, bool armed);
bool failover_is_armed(const struct failover *failover);

/* States of the hosts, as JSON array (new); "arbiter" is the volume that decides between that host and us (arbiter_step.h). */
json_t *failover_status(struct failover *failover);
/* Guests that are wanted and run nowhere, as JSON array (new): see rescue_status(). */
json_t *failover_orphans(struct failover *failover);
/* Guests that failover cannot see, as JSON array (new): see unseen.h. */
json_t *failover_unseen(struct failover *failover);
/* Timelines, newest last, as JSON array (new). */
json_t *failover_history(struct failover *failover);
/* As rescue_retry(). */
void failover_retry(struct failover *failover, const char *volume, const char *guest);
/* As rescue_expect(). */
void failover_expect(struct failover *failover, struct volume *volume, const char *guest);
/* Ends the quarantine of a host; '*ret_was' tells whether it was in one.  0 or -ENOENT. */
int failover_release(struct failover *failover, const char *host, bool *ret_was) BOT_CHECK_RESULT;
/* Since when 'host' is quarantined, as of clock_now_ns(); 0: it is not. */
uint64_t failover_quarantined_ns(const struct failover *failover, const char *host);

/* A guest with that much memory is on its way to 'host': that counts until the host has said itself what it uses. */
void failover_sends(struct failover *failover, const char *host, uint64_t bytes);

/* Adds the calls from other hosts: "failover.start", "failover.capacity". */
int failover_add_peer_verbs(struct failover *failover, struct rpc_verbs *verbs) BOT_CHECK_RESULT;

#endif

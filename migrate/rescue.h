/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Guests that are wanted and that nobody runs get a host: what carries out rescue_step.h with place.h.
 *
 *      rescue_host()  a host's slot was recovered by us: the guests of its plan  \
 *      rescue_tick()  every few seconds, volume by volume: guest.list             >  place -> queue -> start here, or failover.start
 *
 * A plan only says where to look: each guest's run record is read before its start.  The listing finds what no plan has told.
 * It reads every guest of the volume, so it waits for a failover; known orphans are followed, and retried, by their own records.
 *
 * A guest counts as an orphan if it is wanted running and its run record is free, or names a life of a host that is over (a record that
 * is being handed over to a living host is that host's to accept).  Or if it names this life of this host, which does not run it: the
 * host was switched off and on again so quickly that nobody recovered its slot, or botellad ended while it started or ended the guest.
 * Then it is started here; if that fails, if this host is in maintenance, or if it is not wanted, its record is freed.
 *
 * Everything belongs to the thread of the loop.
 */
#ifndef BOTELLA_MIGRATE_RESCUE_H
#define BOTELLA_MIGRATE_RESCUE_H

#include "hypervisor/guest.h"
#include "migrate/migration.h"
#include "migrate/place.h"
#include "migrate/rescue_step.h"
#include "migrate/volumes.h"

#define RESCUE_LIST_MS      10000       /* between two looks at a volume */
#define RESCUE_LIST_BUSY_MS 1000        /* between two looks at the records of its orphans */
#define RESCUE_LIST_URGENT_MS 250       /* between two listings after we have recovered a host whose guests are not known */
#define RESCUE_HOLD_MS      5000        /* without one, around the recovery of a host whose guests are known */
#define RESCUE_YIELD_MS     120000      /* the longest wait for the starts of another host */

struct rescue;

struct rescue_config {
    const char *self;                           /* name of this host; must stay */
    struct guest_host *guests;
    struct volumes *volumes;
    const struct migrations_net *net;           /* to other hosts */
    void *net_context;
    /* Who we are among the hosts that may act. */
    struct judge_self (*who)(void *context);
    /* Places 'specs' as placing_run() does; 'queued' are further residents.  Returns 0 or -ENOMEM. */
    int (*place)(void *context, json_t *specs, json_t *queued);
    /* Returns the specs (new copies) of the guests that 'host' last ran on 'volume' and that no other has; NULL: not known. */
    json_t *(*planned)(void *context, const char *host, const char *volume);
    /* In place of a plan: returns the names of the guests whose run record last named 'host'; NULL: not known. */
    json_t *(*last_owned)(void *context, const char *host, const char *volume);
    /* Whether another host that responds has starts of guests of 'volume' in its queue. */
    bool (*is_busy_elsewhere)(void *context, const char *volume);
    /* Where the times of guest 'guest', which ran on 'host', belong; NULL: nowhere.  Borrowed. */
    json_t *(*times)(void *context, const char *host, const char *volume, const char *guest);
    /* Whether the periodic listing of the volume with this UUID would find nothing.  It reads every run record, so it is skipped then. */
    bool (*is_quiet)(void *context, const char *volume);
    /* News for people; 'body' is taken over. */
    void (*tell)(void *context, const char *event, json_t *body);
    void *context;
};

int rescue_open(const struct rescue_config *config, struct rescue **ret_rescue) BOT_CHECK_RESULT;
/* Starts nothing any more, and says nothing of what it has started; that may still call back until guests, volumes and the connections
 * to other hosts are closed.  rescue_close() follows then. */
void rescue_stop(struct rescue *rescue);
/* NULL is fine. */
void rescue_close(struct rescue *rescue);

/* The guests that 'host' had in 'slot' of 'volume' are ours to see to, now.  'by_us': we have just recovered that slot. */
void rescue_host(struct rescue *rescue, const char *host, struct volume *volume, unsigned slot, bool by_us);
/* Some host is about to restart the guests that 'host' has on 'volume'. */
void rescue_host_failing(struct rescue *rescue, const char *host, struct volume *volume);
/* 'guest' may need a host soon, and no report will say so: reads its run record. */
void rescue_expect(struct rescue *rescue, struct volume *volume, const char *guest);
/* What has kept 'guest' of the volume with this UUID from starting is over: its back-off ends. */
void rescue_retry(struct rescue *rescue, const char *volume, const char *guest);
/* Returns the volumes with starts in the queue: { UUID: true }. */
json_t *rescue_busy_volumes(const struct rescue *rescue);
/* To be called every 50 to 250 ms. */
void rescue_tick(struct rescue *rescue, uint64_t now_ns);
/* No guest waits for a host, and no failover is under way. */
bool rescue_is_idle(const struct rescue *rescue, uint64_t now_ns);

/* The orphans, as JSON array (new): guest, volume, urgent, since_ms, tries, starting, reason. */
json_t *rescue_status(const struct rescue *rescue, uint64_t now_ns);
/* What the last look at each volume has not shown, as JSON array (new) of what unseen.h says. */
json_t *rescue_unseen(const struct rescue *rescue);

/* Adds the call with which another host asks this one to start a guest ("failover.start"); it is answered when the guest's CPUs
 * run, or will not. */
int rescue_add_peer_verbs(struct rescue *rescue, struct rpc_verbs *verbs) BOT_CHECK_RESULT;

#endif

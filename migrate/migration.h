/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Live migrations of this host, outgoing and incoming: what carries out the actions of source_step.h and dest_step.h with QEMU,
 * the run record, the volume's daemon and the channel to the other host.
 *
 *      S                                                   D
 *      migrate.prepare {id, ..., config, paused} -------->  QEMU -incoming, answers {uri, secret, devices}
 *      (memory, over TLS: dial.h, relay.h) -------------->
 *      migrate.status {id} ------------------------------>  {ready, gone, state, paused}   <------ migrate.ready {id} comes unasked
 *      migrate.accept {id, guest, volume} --------------->  accepts the record, cont, answers {took_ns, accept_ns, paused}
 *      migrate.abort {id, guest, volume, broke} --------->  {why}: with 'broke', what has gone wrong there
 *                                         <------ migrate.ask {id}: does it still exist?   migrate.refused, migrate.runs
 *
 * Without an id, migrate.status is about the caller's last migration of the guest.  An answer to migrate.accept with neither 'took_ns'
 * nor 'paused' says that the memory is lost.
 *
 * The receiver of each call checks the record on the volume; a call grants nothing.  Everything belongs to the loop's thread.
 */
#ifndef BOTELLA_MIGRATE_MIGRATION_H
#define BOTELLA_MIGRATE_MIGRATION_H

#include "hypervisor/guest.h"
#include "migrate/dest_step.h"
#include "migrate/source_step.h"
#include "migrate/volumes.h"

struct migrations;

struct migrations_net {
    /* Calls another host; as channel_call(). */
    int (*call)(void *context, const char *host, const char *verb, json_t *args, uint64_t timeout_ms,
                const struct rpc_callback *callback);
    /* The address of 'host' for memory, and its UUID; NULL if there is no such host. */
    const char *(*address)(void *context, const char *host);
    const char *(*uuid)(void *context, const char *host);
    /* This host's address on the migration network of 'zone'.  May be NULL: address() serves. */
    const char *(*listen_address)(void *context, const char *zone);
};

struct migrations_config {
    qb_loop_t *loop;
    const char *self;                       /* name of this host */
    const char *relay;                      /* as for relay_start(); not copied */
    struct guest_host *guests;
    struct volumes *volumes;
    const struct run_record_ops *record;
    void *record_context;
    const struct migrations_net *net;
    void *net_context;
    /* News for the log, events and timelines; 'body' is borrowed.  May be NULL. */
    void (*tell)(void *context, const char *event, const json_t *body);
    void *tell_context;
    /* A migration has come to 'place' ("source.GRANTED", "dest.READY"); nothing of what is to be done there has been done yet.
     * For debugging: whatever it does, it may not call migrations.  May be NULL; gets 'tell_context'. */
    void (*reached)(void *context, const char *place);
    /* Returns 0, or an error with 'why' if this host could start the guest, but a running one is better off where it is.  'volume' is a
     * mount point.  May be NULL; gets 'tell_context'. */
    int (*may_arrive)(void *context, const char *volume, const struct qemu_config *config, char *why, size_t why_size);
};

/* Texts are copied; the rest must stay. */
int migrations_open(const struct migrations_config *config, struct migrations **ret_migrations) BOT_CHECK_RESULT;
/* Nothing is done any more, whatever comes; those who wait are told.  What is under way at QEMUs, records and other hosts may still
 * call back until these are closed; migrations_close() follows then.  NULL is fine. */
void migrations_stop(struct migrations *migrations);
/* Lets go of everything; QEMUs go on as they are.  NULL is fine. */
void migrations_close(struct migrations *migrations);

/* Goes on with what an earlier botellad left: guests in states MIGRATING and INCOMING.  After guest_host_adopt(), and before other
 * hosts can ask: they would be told that there is no such migration. */
void migrations_adopt(struct migrations *migrations);

/* Adds the calls from other hosts to 'verbs'. */
int migrations_add_peer_verbs(struct migrations *migrations, struct rpc_verbs *verbs) BOT_CHECK_RESULT;

/* How long memory may be copied, and what happens then.  All zeros is the default. */
struct migration_limit {
    bool given;
    uint64_t ms;                            /* if given; 0: no limit */
    bool pause;                             /* pause the guest and finish, rather than cancel */
};

/* Reads "timeout" and "on_timeout" of a call.  Returns false after it has answered 'request' with what is wrong. */
bool migration_limit_parse(struct rpc_request *request, const json_t *args, struct migration_limit *ret_limit) BOT_CHECK_RESULT;
/* Copies those two arguments to 'to', and returns it. */
json_t *migration_limit_pass(const json_t *args, json_t *to);
/* Returns 0 if there is none. */
uint64_t migration_limit_ms(struct migration_limit limit, const struct guest *guest);

/* Whether 'guest' can be moved to host 'to', as far as can be told here.  Returns 0, or a negative error with 'why'. */
int migrations_check(struct migrations *migrations, struct guest *guest, const char *to, char *why, size_t why_size) BOT_CHECK_RESULT;
/* Tests the connection to 'to' and forecasts the migration, which takes about a second.  After 0, 'done' is called once, later;
 * 'forecast' is borrowed, and NULL with an error. */
typedef void migrations_surveyed(void *arg, int error, const char *why, json_t *forecast);
int migrations_survey(struct migrations *migrations, struct guest *guest, const char *to, migrations_surveyed *done,
                      void *arg) BOT_CHECK_RESULT;
/*
 * Moves 'guest' to host 'to'.  'request' is answered when it is over: {"guest", "from", "to", "total_ms", "downtime_ms",
 * "memory_bytes", ...} or an error; progress on the way.  Returns 0, or a negative error with 'why': then it is not answered.
 * Either error is -EAGAIN if the guest has just released a device or gone to sleep, and another attempt should succeed.  The answer
 * is that of migration_explain_loss() if the guest has left this host all the same.
 */
int migrations_start(struct migrations *migrations, struct guest *guest, const char *to, struct migration_limit limit,
                     struct rpc_request *request, char *why, size_t why_size) BOT_CHECK_RESULT;
/* What an answer to migrate.status says of a guest whose run record has left: SOURCE_EV_D_RUNS, D_COLD, D_BUSY, D_REFUSED or D_LOST. */
enum source_event migration_word(const struct rpc_answer *status);
/* Writes the message for SOURCE_REBOOTED or SOURCE_UNCONFIRMED, and returns its error: BOT_EQEMU or BOT_EUNKNOWN. */
int migration_explain_loss(enum source_outcome outcome, const char *guest, const char *to, char *why, size_t why_size);
/* Asks an outgoing migration of 'guest' to end.  'request' (NULL: nobody waits) is answered when it has: {"guest", "from", "to",
 * "cancelled"}, or BOT_EREFUSED if it was too late.  Returns 0, -ENOENT: there is none, or -EALREADY; then it is not answered. */
int migrations_cancel(struct migrations *migrations, const char *guest, struct rpc_request *request) BOT_CHECK_RESULT;
/* How many guests should leave this host at once, by its migration networks and its cores. */
unsigned migrations_parallel(const struct migrations *migrations);
/* forecast_best_rate() of a migration to that host. */
uint64_t migrations_best_rate(const struct migrations *migrations, const char *to, unsigned parallel);
/* What is under way, as JSON array (new). */
json_t *migrations_list(struct migrations *migrations);

/* A migration whose end takes a guest's QEMU off this host, while the guest is another host's. */
struct migration_leftover {
    const char *from, *to; /* valid until the loop's next turn */
    bool moved;
};
/* Whether that is why 'guest' has just changed its state from 'before'. */
bool migrations_leftover(const struct migrations *migrations, const struct guest *guest,
                         enum guest_state before, struct migration_leftover *ret_leftover);

/* From guest_host_ops: something came from QEMU; a guest's state has changed. */
void migrations_vm_event(struct migrations *migrations, struct guest *guest, const struct vm_event *event);
void migrations_guest_changed(struct migrations *migrations, struct guest *guest);
/* The network's word: 'host' has fallen silent, or is heard again.  A guest that stands still for a silent one does so no longer, and no
 * memory is sent to it when none gets through. */
void migrations_network(struct migrations *migrations, const char *host, bool silent);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What outgoing.c and incoming.c share. */
#ifndef BOTELLA_MIGRATE_MIGRATION_PRIVATE_H
#define BOTELLA_MIGRATE_MIGRATION_PRIVATE_H

#include "base/stall.h"
#include "hypervisor/monitor/guest_transfer.h"
#include "migrate/dial.h"
#include "migrate/migration.h"
#include "migrate/relay.h"

#define MIGRATION_ID_SIZE 37
#define MIGRATION_ADOPTED "adopted"     /* the id, at D, of one that an earlier botellad began */
#define OUTGOING_TO_UNKNOWN "?"         /* where to, at S, until the record has told */
#define MIGRATION_EVENTS_MAX 32
#define MIGRATION_CALL_MS 60000
#define MIGRATION_CAUSE_MS 2000         /* for D's QEMU to exit, and so to tell why the transfer has failed */
#define MIGRATION_STUCK_REQUESTS \
    "it has had an I/O error or a full volume, and QEMU cannot migrate the pending requests of a pvscsi disk; " \
    "fix the cause, and try again when it runs"

struct outgoing {
    struct outgoing *next;
    struct migrations *migrations;
    struct source step;
    char id[MIGRATION_ID_SIZE], guest[GUEST_NAME_SIZE], volume[GUEST_PATH_SIZE], to[64];
    char uri[DIAL_URI_SIZE], secret[MIGRATION_SECRET_SIZE];
    struct dial *dial;                  /* while it connects to 'uri' */
    struct relay relay;
    int socket;                         /* to the relay, and shared with QEMU; else -1 */
    struct stall stall;
    uint64_t position;                  /* transfer_position(), as last seen */
    bool has_broken;                    /* QEMU here has failed by itself, so D may know why */
    bool awaits_cause;                  /* D was asked for that, and the report waits for its answer */
    char cause[GUEST_WHY_SIZE];
    bool finishing;                     /* QEMU was told to send the rest */
    bool half_closed;                   /* by outgoing_disconnect() */
    bool may_be_stuck;                  /* the guest was paused, or a disk request has failed since the start */
    uint64_t aim_ms;                    /* QEMU's downtime limit (forecast.h) */
    uint64_t bandwidth;                 /* QEMU's limit; migrate.bandwidth may change during the copy */
    int64_t passes;                     /* over the memory, as last seen */
    bool checkpointing;                 /* in the background */
    uint64_t checkpoint_ns;             /* when the last of those began */
    uint64_t entered_ns[SOURCE_FAILED + 1];     /* each state, the first time; 0: never */
    int64_t accept_ns;                  /* the part of 'took_ns' until D held the record; 0: not told */
    struct rpc_request *request;        /* who waits; NULL: nobody */
    struct rpc_request *canceller;      /* who has asked to end it, and waits; NULL: nobody */
    uint64_t began_ns, stop_ns, told_ns, progress_ns;
    bool timed;                         /* D has answered 'took_ns' to the question of 'told_ns' */
    int64_t took_ns;                    /* at D: from that question's arrival to RESUME; negative: it ran before */
    uint64_t memory_bytes, sent_ns;     /* sent; when that was seen to grow */
    bool silent;                        /* the network does not hear D */
    bool paused;                        /* D keeps it paused, as it was here */
    bool off;                           /* the guest has powered off on the way */
    bool died;                          /* QEMU here has died on the way, and is started again */
    bool adopting;                      /* an earlier botellad began it; QEMU was not asked yet */
    bool is_adopted;                    /* an earlier botellad began it, so D does not know 'id' */
    bool asking, querying, telling;
    enum source_event queue[MIGRATION_EVENTS_MAX];
    unsigned queued;
    bool busy, over;
    unsigned calls;                     /* under way; freed when over and none is left */
    char why[GUEST_WHY_SIZE];
    int refusal;                        /* what D has refused it with */
};

struct incoming {
    struct incoming *next;
    struct migrations *migrations;
    struct dest step;
    char id[MIGRATION_ID_SIZE], guest[GUEST_NAME_SIZE], volume[GUEST_PATH_SIZE], from[64];
    char uri[DIAL_URI_SIZE], secret[MIGRATION_SECRET_SIZE];
    struct relay relay;
    struct qemu_config *config;
    struct rpc_request *prepare, *accept;
    struct rpc_request *abort;          /* waits for the cause of a failure */
    uint64_t doomed_ns;                 /* the transfer has failed, and QEMU has until then to exit by itself; 0: not so */
    uint64_t accept_ns, held_ns, resume_ns;
    bool paused;                        /* a person has paused it at S */
    bool adopting;                      /* as there */
    bool reading, asking;
    bool confirmed;                     /* S's last answer was that it is active */
    enum dest_event queue[MIGRATION_EVENTS_MAX];
    unsigned queued;
    bool busy, over;
    unsigned calls;
    uint64_t over_ns;
    char why[GUEST_WHY_SIZE];
};

struct migrations {
    struct migrations_config config;
    char self[64];
    struct outgoing *outgoing;
    struct incoming *incoming;
    struct survey *surveys;
    struct probe *probes;
    json_t *bandwidths;                 /* host -> bytes a second of the last migration to it */
    int64_t behind_ms;                  /* real time minus array time, at the last tick */
    bool idle;                          /* the timer is slow */
    qb_loop_timer_handle timer;
    bool stopped;                       /* answers that still come change nothing any more */
};

void migration_tell(struct migrations *migrations, const char *event, json_t *body);
void migration_why(char *to, const char *text);
/* 'side' ("source", "dest") of a migration has entered 'state'; call it before its actions. */
void migration_reached(const struct migrations *migrations, const char *side, const char *state);

/* Has the next tick come soon. */
void migration_wake(struct migrations *migrations);
/* Where this host receives the guests of 'volume'; NULL: nowhere. */
const char *migration_listen_address(const struct migrations *migrations, const struct volume *volume);

/* survey.c */
int survey_add_verbs(struct migrations *migrations, struct rpc_verbs *verbs) BOT_CHECK_RESULT;
void survey_tick(struct migrations *migrations);
void survey_stop(struct migrations *migrations);
void survey_close(struct migrations *migrations);

/* outgoing_copy.c */
/* Connects to out->uri; PREPARED or D_REFUSED follows. */
void outgoing_connect(struct outgoing *out);
/* Makes QEMU's writes to the connection fail. */
int outgoing_disconnect(struct outgoing *out, struct guest *guest) BOT_CHECK_RESULT;
/* Closes botellad's copy of the connection. */
void outgoing_hang_up(struct outgoing *out);
/* SOURCE_DO_CHECKPOINT. */
void outgoing_checkpoint(struct outgoing *out);
/* With each tick: ends a copy that makes no progress. */
void outgoing_watch(struct outgoing *out);
/* SOURCE_DO_PAUSE. */
void outgoing_pause(struct outgoing *out);
/* SOURCE_DO_RESUME. */
void outgoing_resume(struct outgoing *out);
/* Keeps the coming pause short, by what QEMU says while it copies. */
void outgoing_steer(struct outgoing *out, const struct transfer_status *status);

/* outgoing_calls.c */
int outgoing_add_verbs(struct migrations *migrations, struct rpc_verbs *verbs) BOT_CHECK_RESULT;

/* outgoing.c */
/* Gives 'event' to the step and carries out what it says; in order, never nested. */
void outgoing_feed(struct outgoing *out, enum source_event event);
void outgoing_read_record(struct outgoing *out);
/* Keeps the first reason why it does not succeed. */
void outgoing_say(struct outgoing *out, const char *text);
void outgoing_tick(struct migrations *migrations);
void outgoing_vm_event(struct migrations *migrations, struct guest *guest, const struct vm_event *event);
void outgoing_guest_changed(struct migrations *migrations, struct guest *guest);
void outgoing_silent(struct migrations *migrations, const char *host, bool silent);
void outgoing_adopt(struct migrations *migrations, struct guest *guest);
/* Answers those who wait. */
void outgoing_stop(struct migrations *migrations);
void outgoing_close(struct migrations *migrations);

/* outgoing_report.c */
/* Takes what QEMU says of its migration, and tells it who waits. */
void outgoing_progress(struct outgoing *out, const struct transfer_status *status);
/* 'event' has taken the step out of state 'before'. */
void outgoing_note_step(struct outgoing *out, enum source_event event, enum source_state before);
/* It is over. */
void outgoing_report(struct outgoing *out);

/* incoming.c */
int incoming_add_verbs(struct migrations *migrations, struct rpc_verbs *verbs) BOT_CHECK_RESULT;
void incoming_tick(struct migrations *migrations);
void incoming_vm_event(struct migrations *migrations, struct guest *guest, const struct vm_event *event);
void incoming_guest_changed(struct migrations *migrations, struct guest *guest);
void incoming_adopt(struct migrations *migrations, struct guest *guest);
void incoming_stop(struct migrations *migrations);
void incoming_close(struct migrations *migrations);

#endif

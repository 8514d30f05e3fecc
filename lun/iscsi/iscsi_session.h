/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One iSCSI session: a path to the LUN.
 *
 *      IDLE --(back-off over)--> CONNECTING --> LOGIN --> IDENTIFY --> UP
 *       ^                             |           |           |         |
 *       +-----------------------------+-----------+-----------+---------+   error, silence, time-out, logout
 *
 * libiscsi's own reconnecting is off, because it would send again what must not be sent twice.  Each login uses the same
 * ISID, so the target ends the old session and its commands before it answers (RFC 7143, 6.3.5): after a login nothing
 * of the session before can land any more; 'lives' counts logins.
 *
 * A login that the target redirects goes back to CONNECTING with the new address.  The next session starts at the configured portal
 * again.  It ends the one before only if both have the same 'group'.
 *
 * Everything happens on one thread, the caller's: it polls iscsi_session_fd(), calls iscsi_session_service() and, before
 * each wait, iscsi_session_tick().  Callbacks may send, but not stop the session.
 *
 * A command that takes too long for its sender is abandoned: the sender's memory is let go at once (libiscsi gets copies
 * or scratch memory in its place), the command itself lives on until the reply or the end of the session.
 */
#ifndef BOTELLA_LUN_ISCSI_ISCSI_SESSION_H
#define BOTELLA_LUN_ISCSI_ISCSI_SESSION_H

#include "lun/cdb.h"
#include "lun/iscsi/iscsi_login.h"

#include <pthread.h>

struct iscsi_context;
struct iscsi_session;
struct iscsi_flight;

/* One command; embedded in the sender's. */
struct iscsi_command {
    struct cdb cdb;
    enum lun_op op;                 /* tells how to read the outcome */
    struct iovec *iov;              /* its data; must stay until done() or iscsi_command_abandon() */
    int iovcnt;
    void (*done)(struct iscsi_command *command, const struct scsi_outcome *outcome);
    struct iscsi_flight *flight;    /* the session's; NULL: not under way */
};

struct iscsi_session_ops {
    void (*up)(void *arg, struct iscsi_session *session);
    /* All commands under way have been completed as SCSI_LOST. */
    void (*down)(void *arg, struct iscsi_session *session);
    void (*events)(void *arg, struct iscsi_session *session, unsigned events);
};

enum iscsi_state { ISCSI_IDLE, ISCSI_CONNECTING, ISCSI_LOGIN, ISCSI_IDENTIFY, ISCSI_UP, ISCSI_LOGOUT };

struct iscsi_session {
    const struct iscsi_session_ops *ops;
    void *arg;
    unsigned path;
    struct iscsi_login login;
    uint32_t silence_ms;            /* without any reply for so long it is given up ... */
    uint32_t caw_silence_ms;        /* ... or for so long with a compare-and-write under way, if that is longer */
    pthread_mutex_t *mutex;         /* NULL, or held by the caller: _service() and _push() unlock it while data moves */
    enum iscsi_state state;
    uint64_t deadline_ns;           /* of connecting, the login or identifying; 0: not set yet */
    uint64_t lives;                 /* successful logins */
    uint32_t group;                 /* where the last one was redirected to (struct iscsi_redirect); 0: it was not */
    unsigned outstanding;
    bool standby;                   /* the array carries nothing over it now */
    int port_group;                 /* ALUA, as of the last login; -1: none */
    bool access_changed;            /* a reply has told of another ALUA state; whoever asks for the new one clears it */
    uint64_t clean_ns;              /* when the last command that met no unit attention was sent: none was pending then */
    int error;                      /* why it went down last, and in words */
    char why[320];
    struct lun_info info;           /* vendor, product, identity, as of the last login */
    struct lun_info expected;       /* identity that it must have; id_length 0: any */

    /* private */
    uint32_t send_ms;               /* for so long the kernel tries to deliver what was sent */
    struct iscsi_context *context;
    struct iscsi_flight *oldest, *newest;
    struct iscsi_flight *leftovers; /* have ended, but data of theirs may be on its way out */
    uint64_t sequence;              /* of the last command sent */
    uint64_t terminated;            /* commands up to this sequence have ended without reply */
    uint64_t state_since_ns, retry_ns, last_reply_ns, probed_ns;
    uint32_t backoff_ms;
    bool doomed, stopping;
    bool unlocked;                  /* 'mutex' */
    unsigned redirect_count;        /* of this login */
    struct iscsi_redirect redirect; /* the last of them */
    struct iscsi_address *redirect_address;     /* not NULL: it has yet to be followed */
    struct iscsi_command internal;  /* probing and identifying */
    struct iovec internal_iov;
    uint8_t internal_data[512];
    unsigned identify_step;
    bool has_alua;
};

/* Prepares a session; nothing is sent before the first tick. */
void iscsi_session_init(struct iscsi_session *session, const struct iscsi_session_ops *ops, void *arg, unsigned path,
                        const struct iscsi_login *login, uint32_t silence_ms);
/* Begins to leave politely; the session is over when it is IDLE again. */
void iscsi_session_logout(struct iscsi_session *session);
/* Ends the session for good, at once; commands under way are completed as SCSI_LOST. */
void iscsi_session_stop(struct iscsi_session *session);

/* Ends the session at the next tick, and begins another one.  'why': in a few words. */
void iscsi_session_give_up(struct iscsi_session *session, const char *why);

/* Sends a TEST UNIT READY if the session is up and idle.  Like any command, it ends the session only if nothing at all is answered for
 * 'silence_ms'. */
void iscsi_session_probe(struct iscsi_session *session, uint64_t now_ns);

int iscsi_session_fd(const struct iscsi_session *session);      /* -1: none */
short iscsi_session_poll_events(const struct iscsi_session *session);
void iscsi_session_service(struct iscsi_session *session, short revents);
/* Does what time asks for; returns when it wants to be called again at the latest. */
uint64_t iscsi_session_tick(struct iscsi_session *session, uint64_t now_ns);
/* Sends out what iscsi_session_send() has queued. */
void iscsi_session_push(struct iscsi_session *session);
/* The same with the mutex held throughout; tells whether nothing is left. */
bool iscsi_session_has_sent_all(struct iscsi_session *session);

/* Sends 'command'; only while UP (asserted).  Returns -ENOMEM, or 0: done() will be called, not from within. */
int iscsi_session_send(struct iscsi_session *session, struct iscsi_command *command) BOT_CHECK_RESULT;
/* Sends a TEST UNIT READY right before the next command: a unit attention that comes up now hits it and not the other. */
int iscsi_session_absorb(struct iscsi_session *session) BOT_CHECK_RESULT;
/* LOGICAL UNIT RESET; done() with SCSI_DONE, SCSI_FAILED or SCSI_LOST.  It overtakes what waits to be sent, and libiscsi does not bear that: so
 * only when iscsi_session_has_sent_all(). */
int iscsi_session_reset_unit(struct iscsi_session *session, struct iscsi_command *command) BOT_CHECK_RESULT;
/* Lets go of a command under way: done() will not be called. */
void iscsi_command_abandon(struct iscsi_command *command);

#endif

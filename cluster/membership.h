/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The fast rumour: which hosts' botellads are there, and hints between them, through corosync's CPG group "botella".
 *
 *      loop's thread            |  thread of the driver (may block in corosync's library)
 *      membership_send() ------queue-----> driver->send()
 *      joined, left, hint <---inbox------- sink
 *
 * The driver has a thread of its own because calls into a corosync that is stopped or stuck may block for ever, and
 * botellad has better things to do then.  When corosync goes, 'state'(false) is told and nothing else; it is tried
 * again every MEMBERSHIP_AGAIN_MS.  When it is back, all who are there are told as joined.
 *
 * Nothing here grants anything or proves anything.  Hints may be lost, late or doubled (docs/design.md, section 2).
 */
#ifndef BOTELLA_CLUSTER_MEMBERSHIP_H
#define BOTELLA_CLUSTER_MEMBERSHIP_H

#include "base/err.h"

#include <qb/qbloop.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define MEMBERSHIP_GROUP      "botella"
#define MEMBERSHIP_HINT_MAX   8192      /* bytes of a hint */
#define MEMBERSHIP_HINTS_A_S  200       /* hints of one host a second ... */
#define MEMBERSHIP_BURST      100       /* ... after this many at once */
#define MEMBERSHIP_HOSTS_MAX  64
#define MEMBERSHIP_AGAIN_MS   250

struct membership;

enum membership_left {
    MEMBERSHIP_LEFT_CLEAN,              /* its botellad said good-bye */
    MEMBERSHIP_LEFT_PROCESS,            /* its botellad died; the host is in the ring */
    MEMBERSHIP_LEFT_HOST,               /* the host is no longer in the ring */
};

/* What a driver tells; from its thread. */
struct membership_sink {
    void *context;
    /* The members now, 'count' node ids without doubles, ours among them if we have joined; 'left' are those that
     * went, with why. */
    void (*members)(void *context, const uint32_t *ids, size_t count, const uint32_t *left,
                    const enum membership_left *why, size_t left_count);
    void (*hint)(void *context, uint32_t id, const void *bytes, size_t size);
};

/* Corosync, or something else that does the same.  All run in the driver's thread. */
struct membership_ops {
    /* Connects and joins.  '*ret_fd' becomes readable when there is something to dispatch. */
    int (*open)(void *driver, const struct membership_sink *sink, void **ret_session, int *ret_fd);
    /* Calls the sink.  Returns 0, or a negative error: the session is lost. */
    int (*dispatch)(void *session);
    /* Returns 0, -EAGAIN (try again soon), or a negative error: the session is lost. */
    int (*send)(void *session, const void *bytes, size_t size);
    void (*close)(void *session);
};

extern const struct membership_ops membership_corosync;

struct membership_config {
    qb_loop_t *loop;
    const struct membership_ops *ops;   /* NULL: corosync */
    void *driver;                       /* for ops->open */
    /* All from the loop.  'state' comes first when corosync is there (again).  Any may be NULL. */
    void (*state)(void *data, bool up);
    void (*joined)(void *data, uint32_t id);
    void (*left)(void *data, uint32_t id, enum membership_left why);
    void (*hint)(void *data, uint32_t id, const void *bytes, size_t size);     /* also our own */
    void *data;
};

/* Starts the thread.  Returns 0 or a negative error; corosync need not be there. */
int membership_open(const struct membership_config *config, struct membership **ret_membership) BOT_CHECK_RESULT;
/* Leaves and ends the thread (if it is stuck in corosync for 2 s, it is left behind).  Accepts NULL. */
void membership_close(struct membership *membership);

/* Sends a hint to all, ourselves among them.  Returns 0, -EAGAIN (too many), -EMSGSIZE, -ENOTCONN (no corosync),
 * -ENOMEM. */
int membership_send(struct membership *membership, const void *bytes, size_t size) BOT_CHECK_RESULT;

/* Is corosync there and have we joined? */
bool membership_up(const struct membership *membership);
/* Is node 'id' a member, as far as we know? */
bool membership_has(const struct membership *membership, uint32_t id);
/* Copies the ids of the members to 'ids'; returns how many. */
size_t membership_list(const struct membership *membership, uint32_t ids[MEMBERSHIP_HOSTS_MAX]);

const char *membership_left_name(enum membership_left why);

#endif

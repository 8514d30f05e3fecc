/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * QMP: the protocol in which QEMU takes commands (docs/interop/qmp-spec of QEMU): JSON objects, one per line, over a
 * UNIX socket.  This is the client, on libqb's loop: nothing blocks, every command has a deadline and a callback,
 * events come as they happen.
 *
 *      qmp_open --connect--> greeting --qmp_capabilities--> ready() --commands, events--> closed()
 *
 * What is promised about callbacks: ready() at most once; closed() exactly once, and last, unless qmp_close() was
 * called before; each command's done() exactly once, never from within qmp_send().  qmp_close() may be called from any
 * callback.
 *
 * A command whose answer did not come (deadline, connection lost) may have been carried out: BOT_EUNKNOWN.  QEMU serves
 * one client per socket; a second one is greeted when the first has gone.
 *
 * All functions belong to the thread of the loop.
 */
#ifndef BOTELLA_HYPERVISOR_QEMU_QMP_H
#define BOTELLA_HYPERVISOR_QEMU_QMP_H

#include "base/err.h"

#include <jansson.h>
#include <qb/qbloop.h>
#include <stdbool.h>
#include <stdint.h>

#define QMP_LINE_MAX (8u << 20)         /* the longest message that is accepted */
#define QMP_TIMEOUT_MS 10000            /* of a command, unless another one is given */

struct qmp;

struct qmp_event {
    const char *name;                   /* "SHUTDOWN" */
    json_t *data;                       /* object, borrowed; NULL if the event has none */
    int64_t wall_us;                    /* when it happened by QEMU's clock: microseconds since 1970; 0 if not said */
    uint64_t seen_ns;                   /* clock_now_ns() when it was read */
};

struct qmp_ops {
    void (*ready)(void *arg);
    void (*event)(void *arg, const struct qmp_event *event);
    /* The connection has ended: -ECONNRESET (QEMU has gone), -ETIMEDOUT (no greeting in time), BOT_EPROTO (not QMP),
     * another errno.  'why' is a sentence.  The qmp still has to be closed by its owner. */
    void (*closed)(void *arg, int error, const char *why);
};

/* Called with the outcome of a command: 0 and its 'result' (borrowed), BOT_EQEMU (QEMU refused: 'why' is what it said),
 * BOT_EUNKNOWN (no answer), -ECANCELED (qmp_close() before it was sent). */
typedef void (*qmp_done)(void *arg, int error, json_t *result, const char *why);

/*
 * Begins to connect to the UNIX socket 'path'; keeps trying while nobody listens there, until 'timeout_ms' are over, in
 * which greeting and negotiation must have ended too.  On success '*ret_qmp' is the caller's.  Returns 0 or -errno
 * (path too long, no memory); whatever goes wrong later is told to closed().
 */
int qmp_open(qb_loop_t *loop, const char *path, uint32_t timeout_ms, const struct qmp_ops *ops, void *arg,
             struct qmp **ret_qmp) BOT_CHECK_RESULT;

/* Ends the connection, calls done() of all commands still open, frees.  NULL is fine. */
void qmp_close(struct qmp *qmp);

/*
 * Sends 'command' with 'arguments' (object or NULL; the reference is taken over, also on errors).  Before ready() it
 * waits in line.  After 'timeout_ms' (0: QMP_TIMEOUT_MS) from now done() is called with BOT_EUNKNOWN and a late answer
 * is dropped.  'done' may be NULL.  Returns 0, -ENOTCONN after the connection has ended, -ENOMEM.
 */
int qmp_send(struct qmp *qmp, const char *command, json_t *arguments, uint32_t timeout_ms, qmp_done done,
             void *arg) BOT_CHECK_RESULT;

/*
 * The same for one of the few commands that QEMU carries out as soon as it reads them ("out of band": yank), though its main loop hangs and
 * earlier commands wait.  -EOPNOTSUPP: this QEMU does not offer that, or is not ready().
 */
int qmp_send_at_once(struct qmp *qmp, const char *command, json_t *arguments, uint32_t timeout_ms, qmp_done done,
                     void *arg) BOT_CHECK_RESULT;

/* Gives QEMU a copy of 'fd', which later commands call 'name'; otherwise as qmp_send().  QEMU keeps only the last
 * descriptor that it has received, so wait for done() before sending another. */
int qmp_send_fd(struct qmp *qmp, const char *name, int fd, qmp_done done, void *arg) BOT_CHECK_RESULT;

bool qmp_is_ready(const struct qmp *qmp);
/* Returns how many commands were sent after the last that QEMU has answered, also if they have timed out. */
uint64_t qmp_backlog(const struct qmp *qmp);

/* Version as greeted, major * 10000 + minor * 100 + micro; 0 before ready(). */
unsigned qmp_version(const struct qmp *qmp);

#endif

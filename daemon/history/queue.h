/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runs the operations of history/store.h on a thread, in order, so that the loop never waits. */
#ifndef BOTELLA_DAEMON_HISTORY_QUEUE_H
#define BOTELLA_DAEMON_HISTORY_QUEUE_H

#include "history/store.h"

#include <qb/qbloop.h>

#define HISTORY_QUEUE_MAX 128

struct history_queue;

/* 'result' is borrowed; it has "error" after a failure. */
typedef void history_done(void *data, json_t *result);

int history_queue_open(qb_loop_t *loop, const char *path,
                       struct history_queue **ret_queue) BOT_CHECK_RESULT;
/* 'input' is taken over.  'done' is called exactly once, possibly before this returns. */
void history_queue_run(struct history_queue *queue, history_op *op, json_t *input,
                       history_done *done, void *data);
unsigned history_queue_length(const struct history_queue *queue);
/* Fails what is waiting, then runs history_write() with 'last' (taken over; may be NULL) unless the
 * thread hangs.  Accepts a NULL queue. */
void history_queue_close(struct history_queue *queue, json_t *last);

#endif

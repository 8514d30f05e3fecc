/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A host's side of the LUN, as lun/iscsi/ behaves (the table of outcomes stands in lun/iscsi/iscsi_io.c): queues with a session for
 * each path, what is tried again and what is unknown, events.
 */
#ifndef BOTELLA_SIM_QUEUE_H
#define BOTELLA_SIM_QUEUE_H

#include "sim/array.h"

/* The LUN as 'host' has it. */
struct lun *queue_lun(unsigned host);
/* Forgets all queues of a daemon that is no more. */
void queue_daemon_ends(unsigned host);
void queue_reset(void);

/* Sets what the tasks of the daemon of 'host' say of their sender. */
void queue_set_lockspace(unsigned host, struct lockspace **ls);

/* A path of 'host' is cut: its sessions notice sooner or later. */
void queue_path_breaks(unsigned host, unsigned path);

/* Whether the daemon of 'host' has a command for data under way that is no question. */
bool queue_changes_something(unsigned host);

/* Whether the daemon that has 'nexus' may send writes over it; true if no daemon has it. */
bool queue_nexus_is_used(unsigned nexus);

/* --- from array.c --------------------------------------------------------------------------------------------------- */

void queue_replied(struct queue_command *command, uint32_t serial, int result);
/* No reply will come: time runs out. */
void queue_nothing_comes(struct queue_command *command, uint32_t serial);
bool queue_is_intent_write(const struct queue_command *command);
void queue_attention(struct queue_command *command, enum lun_event event);
void queue_pr_answer(struct queue_command *command, const struct lun_pr *pr);

#endif

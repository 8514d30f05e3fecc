/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The limit on the memory of this host's guests.  Release 0.1.0 had none for a start, so a host
 * that was upgraded from it only warns until an administrator sets its capacity.
 */
#ifndef BOTELLA_DAEMON_PLAN_CAPACITY_H
#define BOTELLA_DAEMON_PLAN_CAPACITY_H

#include "daemon/agent.h"

struct guests;

/* Records that the host comes from release 0.1.0, if so.  Call it before the first event. */
void capacity_upgrade(const struct host *host);
/* Loads the setting and adds the call host.capacity. */
int capacity_open(struct guests *guests) BOT_CHECK_RESULT;

/* Whether a further guest with 'bytes' of memory may run: 0, or BOT_EREFUSED with 'why'. */
int capacity_check(struct guests *guests, uint64_t bytes, char *why,
                   size_t why_size) BOT_CHECK_RESULT;
/* Whether the host has no limit and is overcommitted with 'bytes' more; then 'text' says so. */
bool capacity_warn(struct guests *guests, uint64_t bytes, char *text, size_t text_size);
/* The same as an alarm. */
void capacity_add_alarm(struct guests *guests, uint64_t bytes, json_t *status);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The task failover.rehearse.  botellad chooses the standby and the guests, and a worker there
 * runs a trial (backup/drill/trial.h) for one host after the other. */
#ifndef BOTELLA_DAEMON_PLAN_REHEARSE_H
#define BOTELLA_DAEMON_PLAN_REHEARSE_H

#include "base/err.h"

struct guests;

int rehearsal_open(struct guests *guests) BOT_CHECK_RESULT;

#endif

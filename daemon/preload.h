/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef BOTELLA_DAEMON_PRELOAD_H
#define BOTELLA_DAEMON_PRELOAD_H

#include "daemon/agent.h"

/* Brings into memory what botellad's loop would otherwise read from the system disk. */
int preload(struct agent *agent) BOT_CHECK_RESULT;

#endif

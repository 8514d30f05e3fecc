/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the verbs of hypervisor/snapshot/ ask of botellad.  Their context is the agent. */
#ifndef BOTELLA_DAEMON_SNAPSHOTS_HOOKS_H
#define BOTELLA_DAEMON_SNAPSHOTS_HOOKS_H

#include "hypervisor/snapshot/snapshot.h"

extern const struct snapshot_hooks snapshots_hooks;

/* foresee.c */
int snapshots_foresee(struct snapshot_op *s) BOT_CHECK_RESULT;

#endif

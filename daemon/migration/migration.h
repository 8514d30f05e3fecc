/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What other parts of botellad need of the part "migration". */
#ifndef BOTELLA_DAEMON_MIGRATION_MIGRATION_H
#define BOTELLA_DAEMON_MIGRATION_MIGRATION_H

#include "daemon/agent.h"

/* The host that is running a rolling maintenance, or NULL. */
const char *rolling_record_runner(struct agent *agent);

#endif

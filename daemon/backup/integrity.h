/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What other parts may tell the part "integrity". */
#ifndef BOTELLA_DAEMON_BACKUP_INTEGRITY_H
#define BOTELLA_DAEMON_BACKUP_INTEGRITY_H

#include "daemon/agent.h"

/* A command on this host may have changed the scrub interval of its volumes. */
void integrity_read_schedules(struct agent *agent);

#endif

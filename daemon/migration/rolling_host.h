/* SPDX-License-Identifier: GPL-2.0-or-later */
/* How the present host of a rolling maintenance fares, as the task and that host both judge it. */
#ifndef BOTELLA_DAEMON_MIGRATION_ROLLING_HOST_H
#define BOTELLA_DAEMON_MIGRATION_ROLLING_HOST_H

#include "daemon/migration/rolling_record.h"

struct inventory_host;

/* Records the volumes and alarms that the host has before the work on it begins. */
void rolling_host_note(struct rolling_record *record, const struct inventory_host *host);
bool rolling_host_has_volumes(const struct rolling_record *record,
                              const struct inventory_host *host);
/* Returns the text of a critical alarm that it did not have before, borrowed from its report; or
 * NULL.  With 'only_own', the alarms about the rest of the cluster do not count. */
const char *rolling_host_new_alarm(const struct rolling_record *record,
                                   const struct inventory_host *host, bool only_own);

/* Returns the arguments of host.hook_run and host.hook_status for the present phase. */
json_t *rolling_host_hook_args(const struct rolling_record *record);
/* Of a call that has not failed.  Only the calls about hooks have a "state". */
enum rolling_outcome rolling_host_outcome(const json_t *result);

#endif

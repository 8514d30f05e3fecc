/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Before a rolling maintenance touches any host, each one says whether it could be evacuated. */
#ifndef BOTELLA_DAEMON_MIGRATION_ROLLING_CHECK_H
#define BOTELLA_DAEMON_MIGRATION_ROLLING_CHECK_H

#include "daemon/migration/rolling_record.h"

typedef void rolling_checked(struct agent *agent, struct rpc_request *request, json_t *args);

/* Either answers 'request' with an error, or calls 'done'.  'record' is not needed afterwards. */
void rolling_check(struct agent *agent, struct rpc_request *request, json_t *args,
                   const struct rolling_record *record, rolling_checked *done);

#endif

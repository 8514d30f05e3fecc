/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Named backup targets.  Each is a cluster setting,
 *
 *      { url, zone?, login?, ssh_key?, known_hosts?, ca_pem?, passphrase? }
 *
 * whose secrets every host that has it writes to RUN_DIR/target.NAME.*.  A name is replaced by the
 * URL and those files before a call runs, so the workers know only URLs and files.
 */
#ifndef BOTELLA_DAEMON_BACKUP_TARGETS_H
#define BOTELLA_DAEMON_BACKUP_TARGETS_H

#include "api/verb.h"
#include "daemon/agent.h"

#define SETTINGS_TARGETS "targets"

/* Replaces the names of targets in the arguments of a call, and supplies a missing API_SOLE_TARGET.
 * Returns 0, or an error with 'why'. */
int targets_resolve_call(struct agent *agent, const struct api_verb *verb, json_t *args, char *why,
                         size_t why_size) BOT_CHECK_RESULT;
/* Returns a copy of a job's settings with the same done; an unknown name stays. */
json_t *targets_resolve_job(const struct agent *agent, const json_t *settings);

#endif

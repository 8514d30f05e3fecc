/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The imports from vSphere that this host runs.  They are noted in the run directory, so the next
 * botellad continues them.  After a reboot it raises an alarm instead: that may be weeks later, and
 * a cutover shuts guests down.
 */
#ifndef BOTELLA_DAEMON_IMPORT_BATCHES_H
#define BOTELLA_DAEMON_IMPORT_BATCHES_H

#include "daemon/agent.h"
#include "import/why.h"

struct batches {
    struct agent *agent;
    json_t *running, *interrupted; /* lists of arguments */
    bool has_rebooted;
};

/* Whether the source of a call is vSphere. */
bool batches_is_one(const json_t *args);
/* Checks the source and the options of any import or inspection, and adds what vSphere needs. */
int batches_prepare(const struct agent *agent, json_t *args, bool is_import,
                    struct why *why) BOT_CHECK_RESULT;

void batches_open(struct batches *batches, struct agent *agent);
void batches_close(struct batches *batches);
/* Returns the entry for batches_end(), which accepts NULL. */
json_t *batches_begin(struct batches *batches, json_t *args, const char *volume);
void batches_end(struct batches *batches, const json_t *entry, bool is_unfinished,
                 const struct rpc_answer *outcome);
/* Starts the interrupted ones whose volume is known. */
void batches_resume(struct batches *batches);

#endif

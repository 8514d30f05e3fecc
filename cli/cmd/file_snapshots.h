/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Snapshots and clones of a single file, which the daemon of its volume is asked for: neither a guest nor botellad is needed. */
#ifndef BOTELLA_CLI_CMD_FILE_SNAPSHOTS_H
#define BOTELLA_CLI_CMD_FILE_SNAPSHOTS_H

#include "cli/command.h"

/* Is the first argument a file?  Names of guests have no slash. */
bool file_is_meant(const struct command *command);

/* What command_call() does for a guest, for that file: 'verb' is one of snapshot.*, 'args' (taken over) are those for botellad.  The result has
 * "path" in place of "guest".  Returns 0 or an exit code, after words. */
int file_call(struct command *command, const char *verb, json_t *args, json_t **ret_result);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the commands for templates and definitions share. */
#ifndef BOTELLA_CLI_CMD_CMD_TEMPLATES_H
#define BOTELLA_CLI_CMD_CMD_TEMPLATES_H

#include "cli/command.h"

/* Whether a `create` command has --from, or an option that needs it.  'is_task': --no-wait does
 * not. */
bool cmd_deploy_is_meant(const struct command *command, bool is_task);
int cmd_deploy(struct command *command);
int cmd_edit(struct command *command);

/* Reads the text file 'path' ("-": standard input) into the member 'key' of 'args'.  Returns 0, or
 * an exit code after a message. */
int cmd_add_file(struct command *command, const char *path, json_t *args, const char *key);

#endif

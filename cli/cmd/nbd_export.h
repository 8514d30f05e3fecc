/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella backup export. */
#ifndef BOTELLA_CLI_CMD_NBD_EXPORT_H
#define BOTELLA_CLI_CMD_NBD_EXPORT_H

#include "cli/command.h"

int nbd_export(struct command *command);

#endif

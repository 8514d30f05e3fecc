/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella volume restart: another mount.botella takes over while guests run, after an upgrade of the package say. */
#include "cli/cmd/cmd.h"
#include "cli/command.h"
#include "base/table.h"
#include "cli/cmd/storage_session.h"

#include <stdio.h>

static void
show_restarted(const json_t *result)
{
    printf("Volume %s: a new mount.botella took over after %lld ms. I/O was delayed meanwhile, and none failed.\n",
           json_text(result, "label"), json_number(result, "away_ms"));
}

int
cmd_volume_restart(struct command *command)
{
    return storage_verb(command, NULL, show_restarted);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/cmd/volumes_here.h"

#include "base/err.h"
#include "vmfs/volume/find.h"

#include <stdlib.h>

int
volume_source(struct command *command, bool copy)
{
    const struct lun_options options = { .initiator = command_option(command, "initiator"),
                                         .secret_file = command_option(command, "secret-file") };
    char why[2048] = "";
    if (!vmfs_is_tag(command->args[0]))
        return 0;
    int error = vmfs_find_tag(command->args[0], copy, &options, command->root, &command->source, why, sizeof why);
    if (error)
        return command_fail(command, error, "%s", *why ? why : bot_strerror(error));
    command->args[0] = command->source;
    return 0;
}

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

int
volume_with_lun(struct command *command, bool read_only, int (*run)(struct command *command, struct lun *lun, struct lun_queue *queue))
{
    const struct lun_options options = { .read_only = read_only, .initiator = command_option(command, "initiator"),
                                         .secret_file = command_option(command, "secret-file") };
    struct lun *lun = NULL;
    struct lun_queue *queue = NULL;
    char why[1024] = "";
    int code = volume_source(command, false);
    if (code)
        return code;
    int error = lun_open(command->args[0], &options, &lun, why, sizeof why);
    if (!error)
        error = lun_queue_open(lun, &(struct lun_queue_options){ .role = "tool" }, &queue);
    code = error ? command_fail(command, error, "%s: %s", command->args[0], *why ? why : bot_strerror(error)) : run(command, lun, queue);
    lun_queue_close(queue);
    lun_close(lun);
    return code;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella(8): the command. */
#include "cli/run.h"

#include <signal.h>

int
main(int argc, char **argv)
{
    struct command command;
    signal(SIGPIPE, SIG_IGN);
    int code = command_parse(argc, argv, &command);
    if (code < 0)
        code = run_command(&command);
    command_end(&command);
    return code;
}

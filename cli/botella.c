/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella(8): the command. */
#include "cli/redact_lines.h"
#include "cli/run.h"

#include <signal.h>
#include <string.h>

int
main(int argc, char **argv)
{
    struct command command;
    if (argc == 2 && strcmp(argv[1], "--redact") == 0)
        return redact_lines();
    signal(SIGPIPE, SIG_IGN);
    int code = command_parse(argc, argv, &command);
    if (code < 0)
        code = run_command(&command);
    command_end(&command);
    return code;
}

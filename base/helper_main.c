/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/helper_main.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>

int
helper_main(json_t *(*work)(const json_t *input))
{
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    signal(SIGPIPE, SIG_IGN);
    FILE *file = fdopen(HELPER_INPUT_FD, "r"); /* json_loadfd() reads byte by byte */
    json_t *input = file ? json_loadf(file, 0, NULL) : NULL;
    if (file)
        (void)fclose(file);
    if (!input) {
        fprintf(stderr, "%s is started by botellad, not by hand\n", program_invocation_short_name);
        return 2;
    }
    json_t *result = work(input);
    int failed = json_dumpfd(result, HELPER_OUTPUT_FD, JSON_COMPACT);
    json_decref(result);
    json_decref(input);
    return failed ? 1 : 0;
}

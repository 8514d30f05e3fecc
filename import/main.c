/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * botella-convert: does one inspection, import or export for botella or botellad.  It answers one
 * call of base/rpc.h.  Anything else on its socket cancels the call; so does the end of the caller.
 *
 * As a process of its own it keeps XML and archive libraries out of both, can fork into jails, and
 * may hang on a dead file server without harm.
 */
#include "base/helper.h"
#include "import/calls.h"
#include "import/source.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

int
main(void)
{
    struct job job;
    json_t *result = NULL;
    const char *call = job_begin(&job, HELPER_FD);
    if (!call) {
        fprintf(stderr, "%s is started by botella import and botella export\n",
                helper_name(HELPER_CONVERT));
        return 2;
    }
    signal(SIGPIPE, SIG_IGN);
    umask(027);
    int error = !strcmp(call, "inspect")  ? source_inspect(&job, &result)
                : !strcmp(call, "import") ? import_run(&job, &result)
                : !strcmp(call, "export") ? export_run(&job, &result)
                                          : WHY(&job.why, -ENOSYS, "there is no call %s", call);
    job_end(&job, error, result);
    return 0;
}

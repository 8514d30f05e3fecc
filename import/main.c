/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * botella-convert: does one inspection, import or export for botella or botellad.  It answers one
 * call of base/rpc.h.  Anything else on its socket cancels the call; so does the end of the caller.
 *
 * As a process of its own it keeps XML and archive libraries out of both, can fork into jails, and
 * may hang on a dead file server without harm.
 */
#include "base/op_serve.h"
#include "import/calls.h"
#include "import/source.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

static int
run(struct op *op, const char *call)
{
    struct job *job = (struct job *)op;
    json_t *result = NULL;
    if (json_object_set_new(op->args, "call", json_string(call)))
        return -EINVAL;
    job->args = import_args_parse(op->args);
    int error = has_prefix(job->args.source, VSPHERE_SCHEME) ? vsphere_run(job, &result)
                : !strcmp(call, "inspect")                   ? source_inspect(job, &result)
                : !strcmp(call, "import")                    ? import_run(job, &result)
                : !strcmp(call, "confirm")                   ? import_confirm(job, &result)
                : !strcmp(call, "export") ? export_run(job, &result)
                                          : WHY(&job->why, -ENOSYS, "there is no call %s", call);
    json_decref(op->result);
    op->result = result;
    return error ? op_fail(op, error, "%s", job->why.text) : 0;
}

int
main(void)
{
    static struct job job;
    umask(027);
    return op_serve(&job.op, run, OP_BY_SOCKET);
}

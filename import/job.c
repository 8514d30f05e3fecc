/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/job.h"

#include "base/clock.h"
#include "base/rpc.h"
#include "base/scope.h"

#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>

#define CALL_MS 3600000
#define PROGRESS_EVERY_MS 250

bool
job_is_cancelled(void)
{
    return poll(&(struct pollfd){ .fd = HELPER_FD, .events = POLLIN }, 1, 0) > 0;
}

int
job_check(struct job *job)
{
    if (job_is_cancelled())
        return WHY(&job->why, -ECANCELED, "cancelled");
    return job->hooks ? job->hooks->watch(job) : 0;
}

void
job_step(struct job *job, uint64_t bytes, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(job->step, sizeof job->step, format, args);
    va_end(args);
    job->step_bytes = bytes;
    job->reported_ms = 0;
    job_progress(job, 0);
}

void
job_progress(struct job *job, double percent)
{
    uint64_t now = clock_now_ms();
    if (now - job->reported_ms < PROGRESS_EVERY_MS || !(percent >= 0 && percent <= 100))
        return;
    job->reported_ms = now;
    json_t *progress = json_pack("{s:o, s:f}", "text", rpc_json_text(job->step), "percent",
                                 percent);
    if (job->step_bytes) {
        member_set_number(progress, "done_bytes",
                          (uint64_t)((double)job->step_bytes * percent / 100));
        member_set_number(progress, "total_bytes", job->step_bytes);
    }
    op_progress(&job->op, progress);
}

int
job_call(const char *path, const char *verb, json_t *args, json_t **ret_result, struct why *why)
{
    json_auto_t *owned = args;
    json_auto_t *unused = NULL;
    struct rpc_client *client;

    if (rpc_client_open(path, &client))
        return WHY(why, -ECONNREFUSED, "%s cannot be reached", path);

    int error = rpc_client_call(client, verb, json_incref(owned), CALL_MS, NULL,
                                ret_result ? ret_result : &unused);
    if (error)
        why_set(why, "%s", rpc_client_message(client));

    rpc_client_close(client);
    return error;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/job.h"

#include "base/clock.h"
#include "base/rpc.h"
#include "base/scope.h"

#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>

#define PROGRESS_EVERY_MS 250

const char *
job_begin(struct job *job, int fd)
{
    char newline;
    json_auto_t *call = json_loadfd(fd, JSON_DISABLE_EOF_CHECK, NULL);
    *job = (struct job){ .fd = fd };
    if (!call || read(fd, &newline, 1) != 1 || !json_is_object(json_object_get(call, "args")))
        return NULL;
    job->id = json_incref(json_object_get(call, "id"));
    job->args = json_incref(json_object_get(call, "args"));
    json_object_set(job->args, "call", json_object_get(call, "call"));
    return member_text(job->args, "call");
}

static void
send_message(const struct job *job, const char *kind, json_t *body)
{
    json_auto_t *message = json_pack("{s:O?, s:o?}", "id", job->id, kind, body);
    CLEANUP_FREE char *line = json_dumps(message, JSON_COMPACT);
    if (line)
        dprintf(job->fd, "%s\n", line);
}

void
job_end(struct job *job, int error, json_t *result)
{
    if (error)
        send_message(job, "error",
                     json_pack("{s:s, s:i, s:o}", "code", bot_errname(error), "number", error,
                               "message", rpc_json_text(job->why.text)));
    else
        send_message(job, "result", json_incref(result));
    json_decref(result);
    json_decref(job->id);
    json_decref(job->args);
    /* The caller closes first, so that a late cancel cannot make it lose the answer. */
    for (char rest[256]; read(job->fd, rest, sizeof rest) > 0;)
        continue;
}

int
job_check(struct job *job)
{
    if (poll(&(struct pollfd){ .fd = job->fd, .events = POLLIN }, 1, 0) > 0)
        return WHY(&job->why, -ECANCELED, "cancelled");
    return 0;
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
    send_message(job, "progress", progress);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* backup verify --boot: proves a restore point by booting a temporary guest from it. */
#include "backup/worker/restore.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define DEFAULT_EXPECT "login:"
#define DEFAULT_TIMEOUT "10min"
#define POLL_MS 500
#define CONSOLE_BYTES_MAX (16U << 20)

static bool
console_shows(struct backup_job *job, json_t *guest, const char *expect)
{
    json_auto_t *paths = NULL;
    if (backup_job_call(job, "guest.console", json_incref(guest), &paths))
        return false;

    CLEANUP_FREE char *text = NULL;
    size_t size;
    if (file_read(json_str(paths, "log"), CONSOLE_BYTES_MAX, &text, &size))
        return false;
    return memmem(text, size, expect, strlen(expect));
}

/* With --expect, only the console counts: the agent starts before most services. */
int
backup_await_boot(struct backup_job *job, json_t *guest, uint64_t timeout_ms, const char **ret_sign)
{
    const char *given = backup_job_text(job, "expect");
    const char *expect = given ? given : DEFAULT_EXPECT;

    for (uint64_t until_ms = clock_now_ms() + timeout_ms; clock_now_ms() < until_ms;) {
        json_t *shown;
        int error = backup_job_call(job, "guest.show", json_incref(guest), &shown);
        if (error)
            return error;
        bool agent = !given && json_says(json_object_get(shown, "agent"), "state", "running");
        bool stopped = json_says(shown, "state", "stopped");
        json_decref(shown);

        *ret_sign = NULL;
        if (agent)
            *ret_sign = "agent";
        else if (console_shows(job, guest, expect))
            *ret_sign = "console";
        if (*ret_sign)
            return 0;
        if (stopped)
            return backup_fail(&job->why, BOT_ENOTRUNNING, "the guest stopped while booting");

        error = backup_job_pause(job, POLL_MS);
        if (error)
            return error;
    }

    char duration[32];
    return backup_fail(
        &job->why, -ETIMEDOUT,
        "the guest did not boot within %s: %sits serial console does not show \"%s\"",
        text_duration(timeout_ms, duration, sizeof duration),
        given ? "" : "no agent responds, and ", expect);
}

static int
boot(struct backup_job *job, json_t *guest, uint64_t timeout_ms, json_t *report)
{
    uint64_t began_ms = clock_now_ms();
    json_t *args = json_copy(guest); /* its console is read on this host */
    json_object_set_new(args, "on", json_string(backup_job_host(job)));
    int error = backup_job_call(job, "guest.start", args, NULL);
    backup_job_activity(job, "waiting for %s to boot", json_text(report, "guest"));
    backup_job_wait(job, timeout_ms);
    if (error)
        return error;

    const char *sign = NULL;
    error = backup_await_boot(job, guest, timeout_ms, &sign);
    if (error)
        return error;

    json_object_set_new(report, "boot",
                        json_pack("{s:s, s:I}", "sign", sign, "duration_ms",
                                  (json_int_t)(clock_now_ms() - began_ms)));
    return 0;
}

/* Stops and purges the temporary guest, or leaves that to botellad.  Keeps job->why. */
static void
discard(struct backup_job *job, json_t *guest)
{
    struct target_error cause = job->why;

    (void)!backup_job_call(job, "guest.stop", json_incref(guest), NULL);
    int error = backup_job_call(job, "guest.delete", json_incref(guest), NULL);
    if (error && error != -ENOENT)
        backup_job_defer_undo(job);
    else
        backup_job_forget_undo(job);

    job->why = cause;
}

int
backup_try_boot(struct backup_job *job, struct backup_store *store, struct backup_point *point,
                json_t *report)
{
    const char *timeout = backup_job_text(job, "timeout");
    const char *expect = backup_job_text(job, "expect");
    uint64_t timeout_ms;
    if (text_time(timeout ? timeout : DEFAULT_TIMEOUT, &timeout_ms) || !timeout_ms)
        return backup_fail(&job->why, -EINVAL, "timeout: expected a time such as 90s or 5min");
    if (expect && !expect[0])
        return backup_fail(&job->why, -EINVAL, "expect: the text is empty");

    char name[BACKUP_NAME_SIZE];
    const struct backup_restoration how = {
        .store = store,
        .point = point,
        .name = name,
        .volume = backup_job_text(job, "volume"),
        .isolated = true,
    };
    int error;
    const struct volume_ref *volume = backup_restore_volume(job, &how, &error);
    if (!volume)
        return error;

    uint64_t random;
    backup_random(&random, sizeof random);
    snprintf(name, sizeof name, "verify-%.39s-%016llx", json_str(point->manifest, "guest"),
             (unsigned long long)random);
    json_t *guest = json_pack("{s:s, s:s, s:b, s:b}", "guest", name, "volume", volume->uuid, "all",
                              true, "purge", true);

    json_t *restored = json_object();
    error = backup_job_record_undo(job, volume->uuid,
                                   json_pack("[[s, O], [s, O]]", "guest.stop", guest,
                                             "guest.delete", guest));
    if (!error)
        error = backup_restore_guest(job, &how, restored);
    if (!error)
        error = boot(job, guest, timeout_ms, report);

    discard(job, guest);
    json_decref(restored);
    json_decref(guest);
    return error;
}

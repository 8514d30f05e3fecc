/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/jobs/plan.h"

#include "backup/jobs/settings.h"
#include "base/table.h"

bool
plan_is_active(const json_t *job, const json_t *run, const json_t *absent)
{
    return run_is(run, "running") &&
           json_number(absent, json_text(run, "host")) <
               job_duration_ms(json_object_get(job, "settings"), "takeover-delay");
}

const json_t *
plan_failed_run(const json_t *runs, int64_t slot_ms)
{
    const json_t *run;
    size_t i;
    json_array_foreach(runs, i, run)
        if (slot_ms && json_number(run, "slot_ms") == slot_ms && run_is(run, "failed"))
            return run;
    return NULL;
}

/* A run that only its post-hook has failed has left nothing to back up. */
static bool
is_incomplete(const json_t *run)
{
    return run_is(run, "failed") && (json_number(run, "failed") || !json_number(run, "ok"));
}

static bool
may_retry(const json_t *settings, const json_t *last, int failures, int64_t now_ms)
{
    int64_t delay_ms = job_duration_ms(settings, "retry-delay");
    if (failures > job_retries(settings))
        return false;
    while (--failures)
        delay_ms *= PLAN_BACKOFF_FACTOR;
    int64_t ended_ms = json_number(last, "ended_ms");
    return ended_ms <= now_ms - delay_ms || ended_ms > now_ms + LEDGER_SKEW_MS;
}

struct job_plan
plan_job(const json_t *job, const json_t *runs, const json_t *absent, int64_t now_ms)
{
    const json_t *settings = json_object_get(job, "settings"), *run;
    const struct job_plan nothing = { 0 };
    struct schedule schedule = job_schedule(settings);
    int64_t slot_ms = schedule_previous(&schedule, now_ms / 1000) * 1000;
    long long attempt = 0;
    const json_t *failed = NULL;
    int failures = 0;
    bool settled = false;
    size_t i;
    int64_t since_ms = json_number(job, "since_ms");
    if (!job_flag(settings, "enabled") || !slot_ms ||
        (slot_ms <= since_ms && since_ms < now_ms + LEDGER_SKEW_MS))
        return nothing;
    json_array_foreach(runs, i, run) {
        long long its_slot_ms = json_number(run, "slot_ms");
        /* A host whose clock is ahead has run the next slot; one that was far off is ignored. */
        bool ahead = its_slot_ms > slot_ms && its_slot_ms < now_ms + LEDGER_SKEW_MS;
        if (plan_is_active(job, run, absent) || ahead)
            return nothing;
        settled |= failed && run_is(run, "ok"); /* also one that was started by hand */
        if (its_slot_ms != slot_ms || run_is(run, "skipped"))
            continue;
        settled |= !run_is(run, "running") && !run_is(run, "interrupted") && !is_incomplete(run);
        if (is_incomplete(run)) {
            failed = run;
            failures++;
        }
        if (json_number(run, "attempt") > attempt)
            attempt = json_number(run, "attempt");
    }
    json_array_foreach(runs, i, run) /* the winner of that claim is not known yet */
        settled |= run_is(run, "skipped") && json_number(run, "slot_ms") == slot_ms &&
                   json_number(run, "attempt") > attempt;
    if (settled || attempt >= PLAN_ATTEMPTS_MAX + failures ||
        (failed && !may_retry(settings, failed, failures, now_ms)))
        return nothing;
    return (struct job_plan){ slot_ms, (int)attempt + 1 };
}

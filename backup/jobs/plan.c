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

struct job_plan
plan_job(const json_t *job, const json_t *runs, const json_t *absent, int64_t now_ms)
{
    const json_t *settings = json_object_get(job, "settings"), *run;
    const struct job_plan nothing = { 0 };
    struct schedule schedule = job_schedule(settings);
    int64_t slot_ms = schedule_previous(&schedule, now_ms / 1000) * 1000;
    long long attempt = 0;
    bool settled = false;
    size_t i;
    if (!job_flag(settings, "enabled") || slot_ms <= json_number(job, "since_ms"))
        return nothing;
    json_array_foreach(runs, i, run) {
        long long its_slot_ms = json_number(run, "slot_ms");
        /* A host whose clock is ahead has run the next slot; one that was far off is ignored. */
        bool ahead = its_slot_ms > slot_ms && its_slot_ms < now_ms + 3600 * 1000LL;
        if (plan_is_active(job, run, absent) || ahead)
            return nothing;
        if (its_slot_ms != slot_ms || run_is(run, "skipped"))
            continue;
        settled |= !run_is(run, "running") && !run_is(run, "interrupted");
        if (json_number(run, "attempt") > attempt)
            attempt = json_number(run, "attempt");
    }
    json_array_foreach(runs, i, run) /* the winner of that claim is not known yet */
        settled |= run_is(run, "skipped") && json_number(run, "slot_ms") == slot_ms &&
                   json_number(run, "attempt") > attempt;
    if (settled || attempt >= PLAN_ATTEMPTS_MAX)
        return nothing;
    return (struct job_plan){ slot_ms, (int)attempt + 1 };
}

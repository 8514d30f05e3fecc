/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/jobs/plan.h"

#include "backup/jobs/settings.h"
#include "base/table.h"

bool
plan_is_active(const json_t *job, const json_t *run, const json_t *absent)
{
    return run_is(run, "running") &&
           json_number(absent, json_str(run, "host")) <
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

/* 'last' is the latest of the slot's 'failures' runs, of which there is at least one. */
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

/* What the runs of a job say about one slot. */
struct slot {
    bool is_settled;      /* no other attempt is needed */
    long long attempt;    /* the highest that was made; 0: none */
    int failures;         /* attempts that have left guests without a backup */
    const json_t *failed; /* the latest of those, or NULL */
};

static struct slot
review_slot(const json_t *runs, int64_t slot_ms)
{
    struct slot slot = { 0 };
    const json_t *run;
    size_t i;

    json_array_foreach(runs, i, run) {
        /* Any later success makes up for a failure, also one that was started by hand. */
        if (slot.failed && run_is(run, "ok"))
            slot.is_settled = true;
        if (json_number(run, "slot_ms") != slot_ms || run_is(run, "skipped"))
            continue;

        if (is_incomplete(run)) {
            slot.failed = run;
            slot.failures++;
        } else if (!run_is(run, "running") && !run_is(run, "interrupted")) {
            slot.is_settled = true;
        }
        if (json_number(run, "attempt") > slot.attempt)
            slot.attempt = json_number(run, "attempt");
    }

    /* Another host has claimed a later attempt, and its run is not known here yet. */
    json_array_foreach(runs, i, run)
        if (run_is(run, "skipped") && json_number(run, "slot_ms") == slot_ms &&
            json_number(run, "attempt") > slot.attempt)
            slot.is_settled = true;

    return slot;
}

struct job_plan
plan_job(const json_t *job, const json_t *runs, const json_t *absent, int64_t now_ms)
{
    const struct job_plan nothing = { 0 };
    const json_t *settings = json_object_get(job, "settings");
    struct schedule schedule = job_schedule(settings);
    int64_t slot_ms = schedule_previous(&schedule, now_ms / 1000) * 1000;

    /* A 'since_ms' far in the future is from a wrong clock, and must not stop the job. */
    int64_t since_ms = json_number(job, "since_ms");
    bool precedes_job = slot_ms <= since_ms && since_ms < now_ms + LEDGER_SKEW_MS;
    if (!job_flag(settings, "enabled") || !slot_ms || precedes_job)
        return nothing;

    const json_t *run;
    size_t i;
    json_array_foreach(runs, i, run) {
        long long its_slot_ms = json_number(run, "slot_ms");
        /* A host whose clock is ahead has run the next slot; one that was far off is ignored. */
        bool ahead = its_slot_ms > slot_ms && its_slot_ms < now_ms + LEDGER_SKEW_MS;
        if (plan_is_active(job, run, absent) || ahead)
            return nothing;
    }

    struct slot slot = review_slot(runs, slot_ms);
    if (slot.is_settled || slot.attempt >= PLAN_ATTEMPTS_MAX + slot.failures)
        return nothing;
    if (slot.failed && !may_retry(settings, slot.failed, slot.failures, now_ms))
        return nothing;

    return (struct job_plan){ .slot_ms = slot_ms, .attempt = (int)slot.attempt + 1 };
}

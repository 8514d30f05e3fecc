/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Fuzz target for a job's settings, as the entries of a ledger that another host sends.  Whatever
 * is taken can be planned, and the next time of a schedule follows the previous one. */
#include "tests/fuzz.h"

#include "backup/jobs/plan.h"
#include "backup/jobs/settings.h"

#include <assert.h>

#define NOW 1774746000

static void
use_job(struct ledger *ledger, const char *name)
{
    const json_t *job = ledger_job(ledger, name), *settings = json_object_get(job, "settings");
    struct schedule schedule = job_schedule(settings);
    struct target_error why;
    int64_t previous = schedule_previous(&schedule, NOW), next = schedule_next(&schedule, NOW);
    assert(previous <= NOW &&
           (!next || (next > NOW && schedule_next(&schedule, previous) == next)));
    if (job_settings_check(settings, &why) == 0)
        assert(job_max_age_ms(settings) >= 0);
    json_t *runs = ledger_runs(ledger, name);
    struct job_plan plan = plan_job(job, runs, NULL, NOW * 1000LL);
    assert(plan.attempt <= PLAN_ATTEMPTS_MAX + JOB_RETRIES_MAX &&
           (!plan.slot_ms || plan.attempt >= 1));
    json_decref(ledger_good(ledger, name));
    json_decref(runs);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    json_t *entries = json_loadb((const char *)data, size, 0, NULL), *name;
    struct ledger ledger;
    size_t i;
    ledger_init(&ledger, "h1");
    ledger_merge(&ledger, entries);
    bool changed_again = ledger_merge(&ledger, entries);
    assert(!changed_again);
    json_t *names = ledger_names(&ledger);
    json_array_foreach(names, i, name)
        use_job(&ledger, json_string_value(name));
    json_decref(names);
    json_decref(entries);
    ledger_clear(&ledger);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/jobs/corpus/job", FUZZ_BUDGET / 10);
}
#endif

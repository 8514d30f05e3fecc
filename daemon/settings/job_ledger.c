/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/settings/job_ledger.h"

#include "backup/jobs/ledger.h"
#include "base/json_member.h"
#include "base/text.h"

#include <stdio.h>

json_t *
jobs_all_settings(struct agent *agent)
{
    const struct ledger *ledger = agent->ledger;
    json_auto_t *names = ledger ? ledger_names(ledger) : NULL;
    json_t *all = json_object();
    for (size_t i = 0; ledger && i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        json_object_set(all, name, json_object_get(ledger_job(ledger, name), "settings"));
    }
    return all;
}

bool
jobs_is_exempt(const struct agent *agent, const char *name)
{
    const struct ledger *ledger = agent->ledger;
    const json_t *job = ledger ? ledger_job(ledger, name) : NULL;
    return job && !json_flag(job, "strict");
}

void
jobs_mark_as(struct agent *agent, const char *marker)
{
    if (agent->ledger)
        text_copy(agent->ledger->map.marker, marker);
}

void
jobs_add_marks(const struct agent *agent, json_t *marks)
{
    const struct ledger *ledger = agent->ledger;
    const char *name, *host;
    json_t *entry, *number;
    char mark[200];
    json_object_foreach(ledger ? ledger->map.entries : NULL, name, entry)
        json_object_foreach(json_object_get(entry, "seen"), host, number) {
            snprintf(mark, sizeof mark, "jobs/%s/%s", name, host);
            json_object_set(marks, mark, number);
        }
}

uint64_t
jobs_changes(const struct agent *agent)
{
    return agent->ledger ? agent->ledger->map.changes : 0;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/migration/rolling_host.h"

#include "base/scope.h"
#include "base/table.h"
#include "daemon/inventory/inventory.h"
#include "daemon/migration/private.h"

static bool
is_usable(const struct reported_volume *volume)
{
    return volume && !volume->lost;
}

/* Returns its critical alarms, as in rolling_record.alarms.  The keys are stored, and other
 * releases compare them with their own, so their form must not change. */
static json_t *
critical_alarms(const struct inventory_host *host, bool only_own)
{
    json_t *alarms = json_object();
    json_t *text;
    size_t i;

    json_array_foreach(host->reported.alarms, i, text) {
        const json_t *details = alarm_details(host->report, i);
        const struct notice_kind *kind = alarm_kind_find(rpc_args_text(details, "kind"));
        bool is_own = kind && kind->subjects & NOTICE_LOCAL;
        if (!json_says(details, "severity", "critical") || (only_own && !is_own))
            continue;

        CLEANUP_FREE char *subjects = json_dumps(json_object_get(details, "subjects"),
                                                 JSON_SORT_KEYS);
        json_auto_t *key = json_sprintf("%s %s", text_or_dash(json_str(details, "kind")),
                                        subjects ? subjects : "");
        json_object_set(alarms, json_string_value(key), text);
    }
    return alarms;
}

void
rolling_host_note(struct rolling_record *record, const struct inventory_host *host)
{
    record->volumes = json_array();
    host_report_foreach_volume(host->reported, told)
        if (is_usable(told))
            json_array_append_new(record->volumes, json_string(told->uuid));

    json_decref(record->alarms);
    record->alarms = critical_alarms(host, false);
}

bool
rolling_host_has_volumes(const struct rolling_record *record, const struct inventory_host *host)
{
    for (size_t i = 0; i < json_array_size(record->volumes); i++) {
        const char *uuid = json_string_value(json_array_get(record->volumes, i));
        if (uuid && !is_usable(inventory_host_volume(host, uuid)))
            return false;
    }
    return true;
}

const char *
rolling_host_new_alarm(const struct rolling_record *record, const struct inventory_host *host,
                       bool only_own)
{
    json_auto_t *alarms = critical_alarms(host, only_own);
    const char *key;
    json_t *text;

    json_object_foreach(alarms, key, text)
        if (!json_object_get(record->alarms, key))
            return json_text(alarms, key);
    return NULL;
}

/* The action is part of the ID, so that a host runs each action once. */
json_t *
rolling_host_hook_args(const struct rolling_record *record)
{
    const char *action = NULL; /* the administrator's hook */
    if (record->phase != ROLLING_WORK)
        action = rolling_phase_name(record->phase);
    else if (record->reboots)
        action = "reboot";

    return json_pack("{s:s+, s:s*}", "id", record->id, action ? action : "", "action", action);
}

enum rolling_outcome
rolling_host_outcome(const json_t *result)
{
    const char *state = rpc_args_text(result, "state");
    if (!state)
        return ROLLING_SUCCEEDED;

    switch (hook_state_parse(state)) {
    case HOOK_DONE:
        return ROLLING_SUCCEEDED;
    case HOOK_NONE:
        return ROLLING_NO_OUTCOME;
    default:
        return ROLLING_HOOK_BUSY;
    }
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/plan/trial.h"

#include "base/json_member.h"
#include "base/rpc.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

const char *
trial_outcome_name(enum trial_outcome outcome)
{
    static const char *const names[] = {
        [TRIAL_BOOTED] = "booted",
        [TRIAL_RUNNING] = "running",
        [TRIAL_FAILED] = "failed",
    };
    assert(outcome != TRIAL_OPEN);
    return names[outcome];
}

static void
add_outcome(const struct trial *trial, json_t *json)
{
    if (trial->outcome == TRIAL_BOOTED) {
        json_object_set_new(json, "sign", json_string(trial->by_agent ? "agent" : "console"));
        json_object_set_new(json, "boot_ms", json_integer((json_int_t)trial->boot_ms));
    }
    json_object_set_new(json, "outcome", json_string(trial_outcome_name(trial->outcome)));
    if (trial->why)
        json_object_set_new(json, "why", rpc_json_text(trial->why));
}

static json_t *
to_json(const struct trial *trial, bool exists)
{
    json_t *json = json_pack("{s:s, s:s*, s:s, s:s, s:s}", "guest", trial->guest, "guest_uuid",
                             trial->guest_uuid[0] ? trial->guest_uuid : NULL, "volume",
                             trial->volume, "host", trial->host, "clone", trial->clone);

    if (exists)
        json_object_set_new(json, "exists", json_true());
    if (trial->was_cloned)
        json_object_set_new(json, "clone_uuid",
                            trial->clone_uuid[0] ? json_string(trial->clone_uuid) : json_null());
    if (trial->outcome != TRIAL_OPEN)
        add_outcome(trial, json);
    if (trial->unverified)
        json_object_set_new(json, "unverified", json_true());
    return json;
}

json_t *
trial_to_result(const struct trial *trial)
{
    return to_json(trial, false);
}

json_t *
trial_to_journal(const struct trial *trial)
{
    return to_json(trial, trial->may_exist);
}

struct trial *
trial_from_journal(const json_t *json)
{
    if (!*json_str(json, "clone"))
        return NULL;
    struct trial *trial = calloc(1, sizeof *trial);
    if (!trial)
        return NULL;

    snprintf(trial->volume, sizeof trial->volume, "%s", json_str(json, "volume"));
    snprintf(trial->clone, sizeof trial->clone, "%s", json_str(json, "clone"));
    snprintf(trial->clone_uuid, sizeof trial->clone_uuid, "%s", json_str(json, "clone_uuid"));
    trial->may_exist = json_flag(json, "exists");
    trial->unverified = json_flag(json, "unverified");
    if (json_says(json, "outcome", trial_outcome_name(TRIAL_FAILED)))
        trial->outcome = TRIAL_FAILED;
    return trial;
}

void
trial_free(struct trial *trial)
{
    free(trial->why);
    free(trial);
}

void
trial_free_all(struct trial **list)
{
    while (*list) {
        struct trial *trial = *list;
        *list = trial->next;
        trial_free(trial);
    }
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Has the witness of a pairing read by every host, and written by the first (sites/witness.c).
 * These are workers of their own, so that a witness that hangs delays no answer of the other site.
 *
 * The state of a run is {site, running?, asked_ms, error?, failures}.
 */
#include "daemon/sites/private.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/table.h"

#include <string.h>

#define ALARM_FAILURES 3

void
witnesses_forget(struct sites *sites, struct site_standing *standing)
{
    json_t **const states[] = { &standing->reading, &standing->writing };
    for (size_t i = 0; i < ARRAY_SIZE(states); i++) {
        if (*states[i])
            sites_cancel(sites, *states[i]);
        json_decref(*states[i]);
        *states[i] = NULL;
    }

    json_decref(standing->agreed);
    standing->agreed = NULL;
    standing->permit.has_witness = false;
}

static void
on_written(struct sites *, json_t *state, struct rpc_request *, const struct rpc_answer *answer)
{
    const char *error = answer->error ? answer->message : rpc_args_text(answer->result, "error");
    json_int_t failures = error ? json_number(state, "failures") + 1 : 0;

    json_object_del(state, "error");
    json_object_set_new(state, "failures", json_integer(failures));
    if (error)
        json_object_set_new(state, "error", rpc_json_text(error));
}

static void
on_read(struct sites *sites, json_t *state, struct rpc_request *request,
        const struct rpc_answer *answer)
{
    struct site_standing *standing = permits_find(sites, json_str(state, "site"));
    on_written(sites, state, request, answer);
    if (!standing || standing->reading != state || answer->error)
        return;

    json_decref(standing->agreed);
    standing->agreed = json_incref(json_object_get(answer->result, "agreed"));
    standing->permit.has_witness = json_string_length(standing->agreed) > 0;
    permits_hear(sites, standing->site, SITE_VOICE_WITNESS, json_number(state, "asked_ms"),
                 answer->result);
}

/* Creates '*state' if necessary.  If a run is due, it notes that one begins. */
static bool
begin_if_due(const struct site_standing *standing, json_t **state)
{
    json_int_t now_ms = (json_int_t)clock_now_ms();
    if (!*state)
        *state = json_pack("{s:s}", "site", standing->site);

    bool is_early = json_object_get(*state, "asked_ms") &&
                    now_ms < json_number(*state, "asked_ms") + sites_period_ms();
    if (is_early || json_object_get(*state, "running"))
        return false;
    return json_object_set_new(*state, "asked_ms", json_integer(now_ms)) == 0;
}

void
witnesses_update(struct sites *sites, struct site_standing *standing)
{
    const json_t *stored = settings_get(sites->agent->settings, SITE_SECTION, standing->site);
    if (!site_pairing_decode(stored).witness.target) {
        witnesses_forget(sites, standing);
        return;
    }

    json_auto_t *pairing = sites_pairing(sites, standing->site);
    if (!json_array_size(json_object_get(pairing, "volumes")))
        return;

    if (begin_if_due(standing, &standing->reading))
        sites_run(sites, "site.witness_read",
                  json_pack("{s:O, s:O*, s:O*}", "pairing", pairing, "told", standing->told,
                            "agreed", standing->agreed),
                  standing->reading, NULL, on_read);

    if (!sites_is_first(sites, pairing))
        json_object_del(standing->writing, "failures");
    else if (begin_if_due(standing, &standing->writing))
        sites_run(sites, "site.witness_write", json_pack("{s:O}", "pairing", pairing),
                  standing->writing, NULL, on_written);
}

/* Returns the state of a run that has failed 'times' in a row, or NULL.  One that has not ended
 * within a lease has failed too, but has no error. */
static const json_t *
failed_run(const struct site_standing *standing, json_int_t times)
{
    const json_t *const states[] = { standing->reading, standing->writing };
    for (size_t i = 0; i < ARRAY_SIZE(states); i++) {
        uint64_t age_ms = clock_now_ms() - (uint64_t)json_number(states[i], "asked_ms");
        bool hangs = json_object_get(states[i], "running") && age_ms > standing->permit.lease_ms;
        if (hangs || json_number(states[i], "failures") >= times)
            return states[i];
    }
    return NULL;
}

static const char *
error_of(const json_t *state)
{
    return rpc_args_text(state, "error") ? json_str(state, "error") : "it does not respond";
}

void
witnesses_describe(const struct sites *sites, const char *site, json_t *item)
{
    const struct site_standing *standing = permits_find(sites, site);
    if (!rpc_args_text(json_object_get(item, "settings"), "witness"))
        return;

    const json_t *failed = standing ? failed_run(standing, 1) : NULL;
    const char *state = standing && standing->agreed ? "ok" : "unknown";
    json_object_set_new(item, "witness",
                        json_pack("{s:s, s:s*}", "state", failed ? "failed" : state, "error",
                                  failed ? error_of(failed) : NULL));
}

void
witnesses_add_alarm(const struct site_standing *standing, json_t *status)
{
    const json_t *failed = failed_run(standing, ALARM_FAILURES);
    if (failed)
        alarm_raise(status, ALARM_SITE_WITNESS_FAILED, NULL, "site", standing->site, "why",
                    error_of(failed));
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Runs site.verdicts for each site to which this host replicates, and keeps the answers: whether
 * its guests could start there (sites/verdict.h).  The other site reads all its replicas for
 * each answer, so the pause grows with the time that one takes.
 */
#include "daemon/sites/private.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"

#include <stdio.h>

#define PAUSE_MS 10000
#define NEW_PAUSE_MS 1000 /* if a guest has not been asked about yet */
#define PAUSE_MAX_MS 600000
#define IDLE_FACTOR 20 /* the hosts together keep the other site busy for at most 1 / this */

static const json_t *
verdict_of(const struct sites *sites, const char *site, const char *uuid)
{
    char key[37];
    snprintf(key, sizeof key, "%s", uuid);
    text_lower(key);
    return json_object_get(json_object_get(json_object_get(sites->verdicts, site), "guests"), key);
}

static void
on_answered(struct sites *sites, json_t *state, struct rpc_request *request,
            const struct rpc_answer *answer)
{
    json_int_t now_ms = (json_int_t)clock_now_ms();
    json_int_t rest_ms = (now_ms - json_number(state, "began_ms")) * IDLE_FACTOR *
                         sites->agent->host.roster->host_count;
    (void)request;

    json_object_del(state, "guests");
    json_object_update(state, answer->error ? NULL : answer->result);
    json_object_update_new(state, json_pack("{s:I, s:I}", "ended_ms", now_ms, "rest_ms",
                                            answer->error ? PAUSE_MS : rest_ms));
}

static void
update(struct sites *sites, const char *site, json_t *state)
{
    json_int_t now_ms = (json_int_t)clock_now_ms();
    json_int_t idle_ms = now_ms - json_number(state, "ended_ms");
    if (json_object_get(state, "running") || idle_ms < NEW_PAUSE_MS)
        return;

    json_auto_t *uuids = streams_replicated(sites, site);
    if (!json_object_size(uuids)) {
        json_object_clear(state);
        return;
    }

    bool has_new = false;
    const char *uuid;
    json_t *value;
    json_object_foreach(uuids, uuid, value)
        has_new |= !json_object_get(json_object_get(state, "asked"), uuid);
    json_int_t pause_ms = MAX_OF(json_number(state, "rest_ms"), has_new ? 0LL : PAUSE_MS);
    if (idle_ms < MIN_OF(pause_ms, (json_int_t)PAUSE_MAX_MS))
        return;

    json_object_update_new(state, json_pack("{s:O, s:I}", "asked", uuids, "began_ms", now_ms));
    sites_run(sites, "site.verdicts",
              json_pack("{s:o, s:O}", "pairing", sites_pairing(sites, site), "uuids", uuids), state,
              NULL, on_answered);
}

void
verdicts_update(struct sites *sites)
{
    json_auto_t *paired = sites_paired(sites->agent);
    const char *site;
    json_t *value;
    void *next;

    json_object_foreach_safe(sites->verdicts, next, site, value) {
        if (json_object_get(paired, site))
            continue;
        sites_cancel(sites, value);
        json_object_del(sites->verdicts, site);
    }

    json_object_foreach(paired, site, value) {
        if (!json_object_get(sites->verdicts, site))
            json_object_set_new(sites->verdicts, site, json_object());
        update(sites, site, json_object_get(sites->verdicts, site));
    }
}

/* A site that has fallen silent since its last answer may have changed in any way. */
static const json_t *
present_verdict(const struct sites *sites, const char *site, const char *uuid)
{
    if (json_object_get(json_object_get(sites->watches, site), "error"))
        return NULL;
    return verdict_of(sites, site, uuid);
}

void
verdicts_describe(const struct sites *sites, const char *site, const char *uuid, json_t *row)
{
    const json_t *verdict = present_verdict(sites, site, uuid);
    json_t *obstacle = json_object_get(verdict, "obstacle");

    const char *startable = "unknown";
    if (verdict)
        startable = obstacle ? "no" : "yes";
    json_object_set_new(row, "startable", json_string(startable));
    json_object_set(row, "obstacle", obstacle);
    json_object_set(row, "proof", json_object_get(verdict_of(sites, site, uuid), "proof"));
}

void
verdicts_add_alarm(const struct sites *sites, const char *site, const json_t *member,
                   json_t *status)
{
    const json_t *verdict = present_verdict(sites, site, json_str(member, "uuid"));
    if (json_object_get(verdict, "obstacle") && json_flag(verdict, "start"))
        alarm_raise(status, ALARM_SITE_CANNOT_START,
                    subject_guest(json_str(member, "uuid"), json_str(member, "volume"),
                                  json_str(member, "guest")),
                    "site", site, "why", json_text(verdict, "obstacle"));
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Asks the other sites now, for a caller that cannot rely on the last watch: a start, or the run of
 * a job.  All who wait for a site share the next short run of site.watch.
 *
 * A watch has "ask", the state of that run: {site, asked_ms, running?, starting, silent?}.
 */
#include "daemon/sites/private.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/conf/guest_conf.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define WAIT_MS 10000 /* the run reads volumes, and one of them may hang */
#define CONNECT_MS 1000
#define MARGIN_MS 250
#define SILENT_MARGIN_MS 100

struct site_asker {
    struct site_asker *next;
    char uuid[37];
    json_t *guest; /* {name, volume_uuid}; NULL: it is no start */
    json_t *sites; /* those that it waits for: {SITE: whether the run has begun} */
    uint64_t until_ms;
    char why[256]; /* of a refusal */
    sites_asked *done;
    void *arg;
};

static void run(struct sites *sites, const char *site);

/* Answers the askers that need wait no longer, or 'all'.  A callback may ask again, so the walk
 * starts anew after each. */
static void
release(struct sites *sites, bool all)
{
    struct site_asker **link = &sites->askers;
    while (*link) {
        struct site_asker *asker = *link;
        if (!all && json_object_size(asker->sites) && clock_now_ms() < asker->until_ms) {
            link = &asker->next;
            continue;
        }

        *link = asker->next;
        if (all)
            asker->done(asker->arg, -ECANCELED, "botellad is stopping");
        else
            asker->done(asker->arg, *asker->why ? BOT_EREFUSED : 0, asker->why);

        json_decref(asker->guest);
        json_decref(asker->sites);
        free(asker);
        link = &sites->askers;
    }
}

static void
on_asked(struct sites *sites, json_t *ask, struct rpc_request *request,
         const struct rpc_answer *answer)
{
    const char *site = json_str(ask, "site");
    const json_t *result = answer->error ? NULL : answer->result;
    json_t *watch = json_object_get(sites->watches, site);
    (void)request;

    json_object_set_new(ask, "silent", json_boolean(json_object_get(result, "silent")));
    json_object_set(watch, "started", json_object_get(ask, "starting"));
    watches_take_away(watch, result);
    permits_hear(sites, site, SITE_VOICE_LINK, json_number(ask, "asked_ms"), result);

    for (struct site_asker *asker = sites->askers; asker; asker = asker->next) {
        const json_t *found = json_object_get(json_object_get(result, "superseded"), asker->uuid);
        if (!json_is_true(json_object_get(asker->sites, site)))
            continue;
        json_object_del(asker->sites, site);
        if (found) {
            snprintf(asker->why, sizeof asker->why, "site %s %s", site,
                     json_text(found, "refusal"));
            watches_hurry(sites, site);
        } else if (result) {
            json_object_del(json_object_get(watch, "superseded"), asker->uuid);
        }
    }

    release(sites, false);
    run(sites, site);
}

/* A site that is up accepts a connection within a few round trips. */
static json_int_t
connect_ms(const json_t *watch, const json_t *ask)
{
    json_int_t trip_ms = json_number(watch, "round_trip_ms");
    bool is_silent = json_object_get(watch, "silent") &&
                     !json_is_false(json_object_get(ask, "silent"));
    json_int_t margin_ms = is_silent ? SILENT_MARGIN_MS : MARGIN_MS;
    return trip_ms ? MIN_OF(margin_ms + 4 * trip_ms, (json_int_t)CONNECT_MS) : CONNECT_MS;
}

/* Starts a run for the askers of 'site' that have none yet, unless one is under way. */
static void
run(struct sites *sites, const char *site)
{
    json_t *watch = json_object_get(sites->watches, site);
    json_t *ask = json_object_get(watch, "ask");
    json_auto_t *starting = json_object();
    bool lists_away = false;
    if (!watch || json_object_get(ask, "running"))
        return;

    for (struct site_asker *asker = sites->askers; asker; asker = asker->next) {
        if (!json_is_false(json_object_get(asker->sites, site)))
            continue;
        json_object_set_new(asker->sites, site, json_true());
        json_object_set(starting, asker->uuid, asker->guest);
        lists_away |= !asker->guest;
    }
    if (!lists_away && !json_object_size(starting))
        return;

    json_t *args = watches_args(sites, site);
    json_object_update_new(args, json_pack("{s:O, s:b, s:I}", "starting", starting, "lists_away",
                                           lists_away, "connect_ms", connect_ms(watch, ask)));
    ask = json_pack("{s:s, s:I, s:O}", "site", site, "asked_ms", (json_int_t)clock_now_ms(),
                    "starting", starting);
    json_object_set_new(watch, "ask", ask);
    sites_run(sites, "site.watch", args, ask, NULL, on_asked);
}

/* 'asker' is copied, and its members are taken over.  Returns false if it will not be called: it
 * waits for no site, or memory is short. */
static bool
enqueue(struct sites *sites, struct site_asker asker)
{
    json_auto_t *names = json_copy(asker.sites);
    struct site_asker *copy = json_object_size(names) ? malloc(sizeof *copy) : NULL;
    const char *site;
    json_t *value;

    if (!copy) {
        json_decref(asker.guest);
        json_decref(asker.sites);
        return false;
    }

    asker.next = sites->askers;
    asker.until_ms = clock_now_ms() + WAIT_MS;
    *copy = asker;
    sites->askers = copy;

    json_object_foreach(names, site, value) {
        if (!json_object_get(sites->watches, site))
            json_object_set_new(sites->watches, site, json_object());
        run(sites, site);
    }
    return true;
}

bool
sites_ask_start(struct agent *agent, const struct volume *volume, const struct guest_conf *conf,
                sites_asked *done, void *arg)
{
    if (!agent->sites)
        return false;

    json_auto_t *paired = sites_paired(agent);
    struct site_asker asker = {
        .guest = json_pack("{s:s, s:s}", "name", conf->name, "volume_uuid", volume->uuid),
        .sites = json_object(),
        .done = done,
        .arg = arg,
    };
    const char *site;
    json_t *pairing;

    text_copy(asker.uuid, conf->uuid);
    text_lower(asker.uuid);
    json_object_foreach(paired, site, pairing)
        if (sites_may_claim(pairing, volume) && !sites_is_activating(agent->sites, asker.uuid))
            json_object_set_new(asker.sites, site, json_false());
    return enqueue(agent->sites, asker);
}

bool
sites_ask_away(struct agent *agent, sites_asked *done, void *arg)
{
    if (!agent->sites)
        return false;

    json_auto_t *paired = sites_paired(agent);
    struct site_asker asker = { .sites = json_object(), .done = done, .arg = arg };
    const char *site;
    json_t *pairing;

    json_object_foreach(paired, site, pairing)
        json_object_set_new(asker.sites, site, json_false());
    return enqueue(agent->sites, asker);
}

void
asks_update(struct sites *sites)
{
    release(sites, sites->runner.stopped);
}

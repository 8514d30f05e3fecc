/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sites/probe.h"

#include "base/scope.h"
#include "sites/link.h"

#include <errno.h>

#define SILENCE_MS 1000
#define MARGIN_MS 100

/* A site that botellad has just found silent for seconds needs only to be silent still. */
static unsigned
silence_ms(const struct site *site)
{
    json_int_t trip_ms = json_number(site->job->op.args, "silent_round_trip_ms");
    if (!trip_ms)
        return SILENCE_MS;
    return (unsigned)MIN_OF(MARGIN_MS + 4 * trip_ms, (json_int_t)SILENCE_MS);
}

/* Sends 'request' (taken over) on a new link, and returns the member 'key' of the answer. */
static int
ask(struct site_probe *probe, json_t *request, const char *key, json_t **ret_value)
{
    CLEANUP_LINK struct site_link *link = NULL;
    json_auto_t *message = request;
    int error = site_link_dial(&probe->site, 0, silence_ms(&probe->site), &link);
    if (error != -ENOTCONN)
        probe->was_reached = true;
    if (error)
        return error;

    site_link_limit(link, SITE_CONNECT_MS);
    const json_t *answer;
    error = site_link_ask(link, json_incref(message), &answer);
    if (error)
        return error;

    *ret_value = json_incref(json_object_get(answer, key));
    return 0;
}

static void *
run(void *arg)
{
    struct site_probe *probe = arg;
    probe->error = ask(probe, json_pack("{s:s, s:O}", "op", "running", "uuids", probe->uuids),
                       "running", &probe->running);

    /* This may fail: the generations are on the other site's array, which may be what is down. */
    if (!probe->error && !json_object_size(probe->running))
        (void)ask(probe, json_pack("{s:s}", "op", "generations"), "generations",
                  &probe->generations);

    atomic_store(&probe->is_over, true);
    return NULL;
}

void
site_probe_begin(struct site_probe *probe, const struct site *site,
                 const struct site_reports *reports)
{
    probe->job = (struct backup_job){ .op.args = site->job->op.args,
                                      .context = site->job->context };
    probe->site = *site;
    probe->site.job = &probe->job;

    probe->uuids = json_array();
    site_reports_foreach(reports, report)
        json_array_append_new(probe->uuids, json_string(report->uuid));

    probe->has_thread = pthread_create(&probe->thread, NULL, run, probe) == 0;
    if (!probe->has_thread)
        run(probe);
}

int
site_probe_end(struct site_probe *probe, const struct site *site, struct site_reports *reports)
{
    if (probe->has_thread)
        pthread_join(probe->thread, NULL);
    if (op_serve_cancelled())
        return site_fail(site, -ECANCELED, "cancelled");

    site_reports_foreach(reports, report) {
        if (json_object_get(probe->running, report->uuid))
            return site_fail(site, BOT_EREFUSED,
                             "guest %s is running at site %s: use site switchover there, or "
                             "--force to run it twice",
                             report->guest, site->name);

        if (probe->error && probe->was_reached) {
            site_fail(site, 0, "site %s is up, and may still run it: %s", site->name,
                      probe->job.why.text);
            site_warn(report, site->job->why.text);
        }
    }
    return 0;
}

void
site_probe_clear(struct site_probe *probe)
{
    json_decref(probe->generations);
    json_decref(probe->uuids);
    json_decref(probe->running);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Makes plans on a thread, and puts them into words; the call balance.plan. */
#include "daemon/balance/private.h"

#include "base/scope.h"
#include "base/table.h"
#include "base/worker.h"
#include "daemon/inventory/inventory.h"
#include "daemon/peers/reach.h"
#include "migrate/placing.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define ADVISINGS_MAX 16

static const char *const reason_names[] = {
    [BALANCE_APART] = "apart", [BALANCE_TOGETHER] = "together", [BALANCE_STANDBY] = "standby",
    [BALANCE_CPU] = "cpu",     [BALANCE_MEMORY] = "memory",     [BALANCE_REFILL] = "refill",
};

/* The loop's part of a request. */
struct advising {
    struct advising *next;
    advice_done *done;
    void *arg;
};

/* The thread's part. */
struct job {
    struct balancer *balancer; /* only the loop may use it */
    struct advising *advising; /* likewise */
    int error;
    size_t count;
    struct zone_job {
        struct survey *survey;
        struct balance_plan plan;
    } zones[];
};

/* --- words ------------------------------------------------------------------------------------ */

static json_int_t
percent(double load)
{
    return load > 0 ? (json_int_t)(MIN_OF(load, 1e6) * 100 + 0.5) : 0;
}

static const char *
guest_name_at(const struct survey *survey, int guest)
{
    return guest < 0 ? NULL : survey->guests[guest].place.name;
}

static json_t *
why_moved(const struct survey *survey, const struct balance_move *move, const char *leader)
{
    const char *from = survey->hosts[move->from].place.name;
    const char *to = survey->hosts[move->to].place.name;
    const char *other = guest_name_at(survey, move->other);

    if (move->companion)
        return json_sprintf("it must stay together with %s", leader);
    switch (move->reason) {
    case BALANCE_APART:
        return json_sprintf("it must be apart from %s, which also runs on %s", other, from);
    case BALANCE_TOGETHER:
        return json_sprintf("it must be together with %s", other);
    case BALANCE_STANDBY:
        return json_sprintf("standby %s must be free for the next failure", from);
    case BALANCE_REFILL:
        return json_sprintf("%s has far less load than the other hosts", to);
    default:
        return json_sprintf("%s load is %lld%% on %s and %lld%% on %s",
                            move->reason == BALANCE_CPU ? "CPU" : "memory",
                            percent(move->from_load), from, percent(move->to_load), to);
    }
}

static json_t *
show_moves(const struct survey *survey, const struct balance_plan *plan)
{
    json_t *moves = json_array();
    if (survey->wait)
        return moves;

    const char *leader = NULL; /* the guest that the following companions move with */
    for (size_t i = 0; i < plan->move_count; i++) {
        const struct balance_move *move = &plan->moves[i];
        const struct place_guest *guest = &survey->guests[move->guest].place;
        if (!move->companion)
            leader = guest->name;

        json_t *shown = json_pack("{s:s, s:s*, s:s, s:s, s:s, s:s, s:o, s:s*, s:I}", "guest",
                                  guest->name, "guest_uuid", guest->uuid, "volume",
                                  json_str(guest->data, "volume"), "from",
                                  survey->hosts[move->from].place.name, "to",
                                  survey->hosts[move->to].place.name, "reason",
                                  reason_names[move->companion ? BALANCE_TOGETHER : move->reason],
                                  "why", why_moved(survey, move, leader), "other",
                                  move->companion ? leader : guest_name_at(survey, move->other),
                                  "duration_ms", (json_int_t)(move->cost_s * 1000));

        if (!move->companion && (move->reason == BALANCE_CPU || move->reason == BALANCE_MEMORY))
            json_object_update_new(shown,
                                   json_pack("{s:I, s:I}", "from_percent", percent(move->from_load),
                                             "to_percent", percent(move->to_load)));
        json_array_append_new(moves, shown);
    }
    return moves;
}

static json_t *
why_blocked(const struct survey *survey, const struct balance_note *note)
{
    const char *host = survey->hosts[note->host].place.name;
    const char *guest = guest_name_at(survey, note->guest);
    const char *other = guest_name_at(survey, note->other);

    switch (note->reason) {
    case BALANCE_APART:
        return json_sprintf("%s and %s must be apart, but neither can be migrated from %s", guest,
                            other, host);
    case BALANCE_TOGETHER:
        return json_sprintf("%s and %s must be together, but cannot be migrated to one host", guest,
                            other);
    case BALANCE_STANDBY:
        return json_sprintf("%s stays on standby %s: no other host can take it", guest, host);
    default:
        return json_sprintf("%s load on %s stays high: no migration that is allowed now would help",
                            note->reason == BALANCE_CPU ? "CPU" : "memory", host);
    }
}

static json_t *
show_notes(const struct survey *survey, const struct balance_plan *plan)
{
    json_t *notes = json_array();
    if (survey->wait)
        return notes;

    for (size_t i = 0; i < plan->note_count; i++) {
        const struct balance_note *note = &plan->notes[i];
        json_array_append_new(notes, json_pack("{s:s, s:s, s:s*, s:s*, s:o}", "reason",
                                               reason_names[note->reason], "host",
                                               survey->hosts[note->host].place.name, "guest",
                                               guest_name_at(survey, note->guest), "other",
                                               guest_name_at(survey, note->other), "why",
                                               why_blocked(survey, note)));
    }
    return notes;
}

static const char *
host_state(const struct place_host *host)
{
    if (host->maintenance)
        return "maintenance";
    if (host->quarantined)
        return "quarantined";
    return host->standby ? "standby" : "active";
}

static json_t *
show_hosts(const struct survey *survey, const struct balance_plan *plan)
{
    json_t *hosts = json_array();
    int counts[BALANCE_HOSTS_MAX] = { 0 };

    for (size_t i = 0; i < survey->zone.guest_count; i++)
        counts[survey->guests[i].place.host]++;

    for (size_t i = 0; i < survey->zone.host_count; i++) {
        const struct place_host *host = &survey->hosts[i].place;
        const double *now = plan->before[i];
        const double *after = survey->wait ? now : plan->after[i];
        const char *state = host_state(host);
        json_array_append_new(hosts,
                              json_pack("{s:s, s:s, s:i, s:I, s:I, s:I, s:I}", "host", host->name,
                                        "state", state, "guests", counts[i], "cpu_percent",
                                        percent(now[BALANCE_CPUS]), "memory_percent",
                                        percent(now[BALANCE_BYTES]), "cpu_percent_after",
                                        percent(after[BALANCE_CPUS]), "memory_percent_after",
                                        percent(after[BALANCE_BYTES])));
    }
    return hosts;
}

static json_t *
show(struct agent *agent, const struct survey *survey, const struct balance_plan *plan)
{
    int measuring = 0, held = 0;
    for (size_t i = 0; i < survey->zone.guest_count; i++) {
        measuring += !survey->guests[i].measured;
        held += survey->guests[i].held;
    }

    return json_pack("{s:s, s:s, s:I, s:s?, s:s?, s:o?, s:i, s:i, s:o, s:o, s:o}", "zone",
                     survey->name, "mode", policy_mode_name(policy_mode(agent, survey->name)),
                     "window_ms", (json_int_t)policy_window_ms(agent, survey->name), "balancer",
                     survey_balancer(agent, agent->known, survey->name), "waits_for",
                     survey_wait_name(survey->wait), "why", survey_wait_text(survey), "measuring",
                     measuring, "held", held, "hosts", show_hosts(survey, plan), "moves",
                     show_moves(survey, plan), "blocked", show_notes(survey, plan));
}

/* --- planning --------------------------------------------------------------------------------- */

static void
work(void *arg)
{
    struct job *job = arg;
    for (size_t i = 0; !job->error && i < job->count; i++)
        job->error = balance_plan(&job->zones[i].survey->zone, &job->zones[i].plan);
}

static void
free_job(void *arg)
{
    struct job *job = arg;
    for (size_t i = 0; i < job->count; i++)
        survey_free(job->zones[i].survey);
    free(job);
}

static void
end_advising(struct balancer *balancer, struct advising *advising, int error, json_t *plans,
             json_t *layouts)
{
    struct advising **link = &balancer->advisings;
    while (*link != advising)
        link = &(*link)->next;
    *link = advising->next;

    advising->done(advising->arg, error, error ? NULL : plans, error ? NULL : layouts);
    free(advising);
}

static void
on_worked(void *arg)
{
    struct job *job = arg;
    json_auto_t *plans = json_array(), *layouts = json_array();

    for (size_t i = 0; !job->error && i < job->count; i++) {
        const struct zone_job *zone = &job->zones[i];
        json_t *plan = show(job->balancer->agent, zone->survey, &zone->plan);
        if (json_array_append_new(plans, plan))
            job->error = -ENOMEM;
        if (json_array_append_new(layouts, survey_layout(zone->survey)))
            job->error = -ENOMEM;
    }

    end_advising(job->balancer, job->advising, job->error, plans, layouts);
    free_job(job);
}

/* Returns a job with a survey of each of 'zones', or NULL without memory. */
static struct job *
new_job(struct balancer *balancer, const json_t *zones, enum survey_purpose purpose)
{
    size_t count = json_array_size(zones);
    struct job *job = calloc(1, sizeof *job + count * sizeof *job->zones);
    if (!job)
        return NULL;

    job->balancer = balancer;
    for (size_t i = 0; i < count; i++) {
        const char *zone = json_string_value(json_array_get(zones, i));
        struct survey *survey = survey_take(balancer->agent, zone, purpose, NULL);
        if (!survey) {
            free_job(job);
            return NULL;
        }
        job->zones[job->count++].survey = survey;
    }
    return job;
}

int
advice_make(struct balancer *balancer, const json_t *zones, enum survey_purpose purpose,
            advice_done *done, void *arg)
{
    size_t waiting = 0;
    for (const struct advising *other = balancer->advisings; other; other = other->next)
        waiting++;
    if (waiting >= ADVISINGS_MAX)
        return -EBUSY;

    if (!balancer->worker) {
        int error = worker_open(balancer->agent->loop, &balancer->worker);
        if (error)
            return error;
    }

    struct advising *advising = malloc(sizeof *advising);
    if (!advising)
        return -ENOMEM;
    struct job *job = new_job(balancer, zones, purpose);
    if (!job) {
        free(advising);
        return -ENOMEM;
    }

    job->advising = advising;
    int error = worker_submit(balancer->worker, work, on_worked, free_job, job);
    if (error) {
        free_job(job);
        free(advising);
        return error;
    }

    *advising = (struct advising){ .next = balancer->advisings, .done = done, .arg = arg };
    balancer->advisings = advising;
    return 0;
}

void
advice_close(struct balancer *balancer)
{
    worker_close(balancer->worker);
    while (balancer->advisings)
        end_advising(balancer, balancer->advisings, -ECANCELED, NULL, NULL);
}

/* --- the call --------------------------------------------------------------------------------- */

static void
on_planned(void *request, int error, json_t *plans, json_t *layouts)
{
    (void)layouts;
    if (error)
        rpc_request_error(request, error, "cannot plan: %s", bot_strerror(error));
    else
        rpc_request_result(request, json_pack("{s:O}", "zones", plans));
}

static json_t *
reached_zones(struct agent *agent)
{
    const struct roster *roster = agent->host.roster;
    json_auto_t *seen = json_object();
    json_t *zones = json_array();

    for (unsigned i = 0; i < roster->host_count; i++)
        for (unsigned n = 0; n < roster->hosts[i].zones.count; n++) {
            const char *zone = roster->hosts[i].zones.names[n];
            if (!json_object_get(seen, zone) && zones_reaches(agent, agent->host.name, zone))
                json_array_append_new(zones, json_string(zone));
            json_object_set_new(seen, zone, json_true());
        }
    return zones;
}

void
advice_on_plan(struct rpc_request *request, json_t *args, void *data)
{
    struct balancer *balancer = data;
    const char *zone = rpc_args_text(args, "zone");
    if (zone && !zones_check_name(balancer->agent, request, zone))
        return;

    json_auto_t *zones = zone ? json_pack("[s]", zone) : reached_zones(balancer->agent);
    int error = advice_make(balancer, zones, SURVEY_SHOW, on_planned, request);
    if (error)
        on_planned(request, error, NULL, NULL);
}

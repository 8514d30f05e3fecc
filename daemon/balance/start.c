/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/balance/start.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/table.h"
#include "daemon/balance/private.h"
#include "daemon/inventory/inventory.h"
#include "daemon/local/guests.h"
#include "daemon/plan/fit.h"
#include "daemon/state/view.h"
#include "hypervisor/guest_files.h"
#include "migrate/placing.h"

#include <stdio.h>
#include <string.h>

/* How long a placed guest counts at most while the chosen host does not report it. */
#define STARTING_MS 5000

struct placement {
    struct agent *agent; /* its balancer may close meanwhile */
    char zone[ROSTER_NAME_SIZE], volume[37], name[GUEST_NAME_SIZE];
    json_t *spec;
    balance_start_done *done;
    void *arg;
};

static void
finish(struct placement *placement, const char *host)
{
    placement->done(placement->arg, host);
    json_decref(placement->spec);
    free(placement);
}

static bool
has_host(const struct inventory_table *table, const char *volume, const char *name)
{
    const struct inventory_entry *entry = inventory_table_find(table, volume, name);
    const char *owner = entry ? inventory_owner(table, entry) : NULL;
    const struct inventory_host *host = owner ? inventory_table_host(table, owner) : NULL;
    return host && host->reachable;
}

/* It changes with the run record, so also if the guest has been stopped again. */
static json_int_t
version_of(const struct inventory_table *table, const json_t *spec)
{
    const struct inventory_entry *entry = inventory_table_find(table, json_str(spec, "volume"),
                                                               json_str(spec, "guest"));
    return entry ? (json_int_t)entry->version : 0;
}

/* Guests that were placed a moment ago count, so that a burst of starts is spread. */
static json_t *
list_starting(struct balancer *balancer, const struct placement *placement)
{
    const struct inventory_table *table = inventory_table(balancer->agent->inventory);
    json_t *specs = json_array();
    json_t *spec;
    const char *key;
    void *next;

    json_object_foreach_safe(balancer->starting, next, key, spec) {
        if (clock_now_ms() - (uint64_t)json_number(spec, "at_ms") > STARTING_MS ||
            placing_is_same(spec, placement->spec) ||
            version_of(table, spec) != json_number(spec, "version") ||
            has_host(table, json_str(spec, "volume"), json_str(spec, "guest")))
            json_object_del(balancer->starting, key);
        else
            json_array_append(specs, spec);
    }
    return specs;
}

/* Returns the index of the host, or a negative error. */
static int
choose(struct survey *survey, const json_t *answers)
{
    struct balance_guest *guest = &survey->guests[survey->zone.guest_count - 1];
    for (size_t i = 0; i < survey->zone.host_count; i++)
        if (json_array_size(json_object_get(answers, survey->hosts[i].place.name)))
            guest->refused |= PLACE_BIT(i);
    return balance_place(&survey->zone);
}

/* Notes the choice for list_starting(). */
static void
note_starting(struct balancer *balancer, const struct placement *placement, const char *host)
{
    json_int_t version = version_of(balancer->agent->known, placement->spec);
    char key[INVENTORY_KEY_SIZE];

    snprintf(key, sizeof key, "%s/%s", placement->volume, placement->name);
    json_object_update_new(placement->spec, json_pack("{s:s, s:I}", "host", host, "at_ms",
                                                      (json_int_t)clock_now_ms()));
    json_object_set_new(placement->spec, "version", json_integer(version));
    json_object_set(balancer->starting, key, placement->spec);
}

static void
on_answers(void *arg, json_t *answers)
{
    struct placement *placement = arg;
    struct balancer *balancer = placement->agent->balancer;
    if (!balancer) {
        finish(placement, NULL);
        return;
    }

    /* choose() expects the guest to be the last of the survey. */
    json_auto_t *more = list_starting(balancer, placement);
    struct survey *survey = NULL;
    if (json_array_append(more, placement->spec) == 0)
        survey = survey_take(placement->agent, placement->zone, SURVEY_START, more);
    if (!survey) {
        finish(placement, NULL);
        return;
    }

    int index = choose(survey, json_object_get(answers, placement->name));
    const char *host = index >= 0 ? survey->hosts[index].place.name : NULL;
    if (host)
        note_starting(balancer, placement, host);

    finish(placement, host);
    survey_free(survey);
}

static void
on_look(void *arg)
{
    struct placement *placement = arg;
    struct agent *agent = placement->agent;
    struct guests *guests = agent->balancer ? agent->balancer->guests : NULL;
    const struct volume *volume = guests ? volumes_find(agent->volumes, placement->volume) : NULL;
    const struct guest_look *look =
        volume ? guest_host_looked(guests->host, volume->mount_point, placement->name) : NULL;

    if (!look || look->error || look->conf_error || look->conf.is_template ||
        strcmp(look->conf.name, placement->name) != 0) {
        finish(placement, NULL);
        return;
    }

    placement->spec = placing_spec(&look->conf, volume->uuid, volume->claimed_zone);
    json_object_set_new(placement->spec, "cpus", json_integer((json_int_t)look->conf.cpu_count));

    json_auto_t *questions = json_pack("[o]", fit_question(volume, &look->conf, NULL));
    json_auto_t *hosts = json_pack("[s]", agent->host.name);
    fit_add_candidates(guests->fit, placement->zone, hosts);
    if (!questions || fit_ask(guests->fit, FIT_CHECK, questions, hosts, on_answers, placement))
        finish(placement, NULL);
}

void
balance_start(struct agent *agent, const char *uuid, const char *name, balance_start_done *done,
              void *arg)
{
    struct guests *guests = agent->balancer ? agent->balancer->guests : NULL;
    const struct volume *volume = guests ? volumes_find(agent->volumes, uuid) : NULL;
    const char *zone = volume && volume->claimed_zone[0] ? volume->claimed_zone
                                                         : policy_zone_of(agent, agent->host.name);
    bool places = volume && policy_mode(agent, zone) == BALANCE_AUTOMATIC &&
                  !has_host(inventory_table(agent->inventory), uuid, name);
    struct placement *placement = places ? malloc(sizeof *placement) : NULL;
    if (!placement) {
        done(arg, NULL);
        return;
    }

    *placement = (struct placement){ .agent = agent, .done = done, .arg = arg };
    snprintf(placement->zone, sizeof placement->zone, "%s", zone);
    snprintf(placement->volume, sizeof placement->volume, "%s", uuid);
    snprintf(placement->name, sizeof placement->name, "%s", name);
    if (guest_host_look(guests->host, volume->mount_point, &name, 1, on_look, placement))
        finish(placement, NULL);
}

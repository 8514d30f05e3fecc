/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/balance/start.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/table.h"
#include "daemon/balance/private.h"
#include "daemon/inventory/inventory.h"
#include "daemon/local/guests.h"
#include "daemon/plan/capacity.h"
#include "daemon/plan/fit.h"
#include "daemon/state/view.h"
#include "daemon/zones/uplinks.h"
#include "hypervisor/guest_files.h"
#include "migrate/failover.h"
#include "migrate/placing.h"

#include <stdio.h>
#include <string.h>

/* How long a placed guest counts at most while the chosen host does not report it. */
#define STARTING_MS 5000

struct placement {
    struct agent *agent; /* its balancer may close meanwhile */
    char zone[ROSTER_NAME_SIZE], volume[37], name[GUEST_NAME_SIZE];
    bool is_balanced; /* the zone is in automatic mode */
    json_t *spec;
    json_t *questions; /* the one about the guest */
    balance_start_done *done;
    void *arg;
};

static void
finish(struct placement *placement, const char *host)
{
    placement->done(placement->arg, host);
    json_decref(placement->spec);
    json_decref(placement->questions);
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

/* Guests that were placed a moment ago count, so that a burst of starts keeps the rules. */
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

/* Notes the choice for list_starting(). */
static void
note_starting(struct balancer *balancer, const struct placement *placement, const char *host)
{
    json_int_t version = version_of(balancer->agent->known, placement->spec);
    char key[INVENTORY_KEY_SIZE];

    snprintf(key, sizeof key, "%s/%s", placement->volume, placement->name);
    json_object_update_new(placement->spec, json_pack("{s:s, s:I}", "host", host, "at_ms",
                                                      (json_int_t)clock_now_ms()));
    json_object_set_new(placement->spec, "pending", json_true());
    json_object_set_new(placement->spec, "version", json_integer(version));
    json_object_set(balancer->starting, key, placement->spec);
}

/* Returns whether the balancer has a choice.  'unfit' is { HOST: [reason] }. */
static bool
choose_by_load(const struct placement *placement, const json_t *starting, const json_t *unfit,
               char ret_host[ROSTER_NAME_SIZE])
{
    /* balance_place() expects the guest to be the last of the survey. */
    json_auto_t *more = json_deep_copy(starting);
    struct survey *survey = NULL;
    if (json_array_append(more, placement->spec) == 0)
        survey = survey_take(placement->agent, placement->zone, SURVEY_START, more);
    if (!survey)
        return false;

    struct balance_guest *guest = &survey->guests[survey->zone.guest_count - 1];
    for (size_t i = 0; i < survey->zone.host_count; i++) {
        const char *host = survey->hosts[i].place.name;
        if (json_array_size(json_object_get(unfit, host)) ||
            uplinks_is_cut_off(placement->agent, host, placement->spec))
            guest->refused |= PLACE_BIT(i);
    }

    int index = balance_place(&survey->zone);
    if (index >= 0)
        snprintf(ret_host, ROSTER_NAME_SIZE, "%s", survey->hosts[index].place.name);
    survey_free(survey);
    return index >= 0;
}

/* Returns whether another host can take the guest. */
static bool
choose_other(const struct placement *placement, json_t *starting, json_t *unfit,
             char ret_host[ROSTER_NAME_SIZE])
{
    json_auto_t *specs = json_pack("[o]", json_copy(placement->spec));
    json_t *spec = json_array_get(specs, 0);
    json_object_set(spec, "unfit", unfit);

    if (failover_place_with(placement->agent->guests->failover, specs, FAILOVER_PLACE_MOVES,
                            starting))
        return false;
    snprintf(ret_host, ROSTER_NAME_SIZE, "%s", json_str(spec, "to"));
    return ret_host[0];
}

/* Whether this host can take the guest beside those that are 'starting' anywhere. */
static bool
fits_here(const struct placement *placement, const json_t *starting, const json_t *unfit)
{
    const char *self = placement->agent->host.name;
    uint64_t bytes = (uint64_t)json_number(placement->spec, "memory_bytes");
    const json_t *other;
    size_t i;

    if (json_array_size(json_object_get(unfit, self)))
        return false;

    json_array_foreach(starting, i, other) {
        bool is_here = json_says(other, "host", self);
        if (placing_are_related(placement->spec, other, is_here ? "apart" : "together"))
            return false;
        if (is_here)
            bytes += (uint64_t)json_number(other, "memory_bytes");
    }

    char why[GUEST_WHY_SIZE];
    return !capacity_check(placement->agent->guests, bytes, why, sizeof why);
}

static void
stay_here(struct balancer *balancer, struct placement *placement)
{
    const char *self = placement->agent->host.name;

    note_starting(balancer, placement, self);
    finish(placement, self);
}

static void
on_all_answers(void *arg, json_t *answers)
{
    struct placement *placement = arg;
    struct agent *agent = placement->agent;
    if (!agent->balancer) {
        finish(placement, NULL);
        return;
    }

    json_auto_t *starting = list_starting(agent->balancer, placement);
    json_t *unfit = json_object_get(answers, placement->name);
    char host[ROSTER_NAME_SIZE];
    bool is_found = placement->is_balanced && choose_by_load(placement, starting, unfit, host);
    if (!is_found)
        is_found = choose_other(placement, starting, unfit, host);

    bool lacks_link = is_found && uplinks_is_cut_off(agent, host, placement->spec);
    if ((!is_found || lacks_link) && fits_here(placement, starting, unfit)) {
        stay_here(agent->balancer, placement);
        return;
    }

    if (is_found)
        note_starting(agent->balancer, placement, host);
    finish(placement, is_found ? host : NULL);
}

static void
ask_all(struct placement *placement)
{
    struct fit *fit = placement->agent->guests->fit;
    json_auto_t *hosts = json_pack("[s]", placement->agent->host.name);

    /* The choice among all hosts keeps a group together where it can. */
    json_object_set_new(json_array_get(placement->questions, 0), "placed", json_true());
    fit_add_candidates(fit, json_str(placement->spec, "zone"), hosts);
    if (fit_ask(fit, FIT_CHECK, placement->questions, hosts, on_all_answers, placement))
        finish(placement, NULL);
}

static void
on_own_answer(void *arg, json_t *answers)
{
    struct placement *placement = arg;
    struct agent *agent = placement->agent;
    if (!agent->balancer) {
        finish(placement, NULL);
        return;
    }

    json_auto_t *starting = list_starting(agent->balancer, placement);
    if (fits_here(placement, starting, json_object_get(answers, placement->name)) &&
        !uplinks_is_cut_off(agent, agent->host.name, placement->spec))
        stay_here(agent->balancer, placement);
    else
        ask_all(placement);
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

    placement->questions = json_pack("[o]", fit_question(volume, &look->conf, NULL));

    json_auto_t *self = json_pack("[s]", agent->host.name);
    if (placement->is_balanced)
        ask_all(placement);
    else if (fit_ask(guests->fit, FIT_CHECK, placement->questions, self, on_own_answer, placement))
        finish(placement, NULL);
}

static void
place(struct agent *agent, const char *uuid, const char *name, bool is_rescue,
      balance_start_done *done, void *arg)
{
    struct guests *guests = agent->balancer ? agent->balancer->guests : NULL;
    const struct volume *volume = guests ? volumes_find(agent->volumes, uuid) : NULL;
    const char *zone = volume && volume->claimed_zone[0] ? volume->claimed_zone
                                                         : policy_zone_of(agent, agent->host.name);
    bool places = volume && agent->host.roster->host_count > 1 &&
                  (is_rescue || !has_host(inventory_table(agent->inventory), uuid, name));
    struct placement *placement = places ? malloc(sizeof *placement) : NULL;
    if (!placement) {
        done(arg, NULL);
        return;
    }

    *placement = (struct placement){
        .agent = agent,
        .is_balanced = !is_rescue && policy_mode(agent, zone) == BALANCE_AUTOMATIC,
        .done = done,
        .arg = arg,
    };
    snprintf(placement->zone, sizeof placement->zone, "%s", zone);
    snprintf(placement->volume, sizeof placement->volume, "%s", uuid);
    snprintf(placement->name, sizeof placement->name, "%s", name);
    if (guest_host_look(guests->host, volume->mount_point, &name, 1, on_look, placement))
        finish(placement, NULL);
}

void
balance_start(struct agent *agent, const char *uuid, const char *name, balance_start_done *done,
              void *arg)
{
    place(agent, uuid, name, false, done, arg);
}

void
balance_start_rescue(struct agent *agent, const char *uuid, const char *name,
                     balance_start_done *done, void *arg)
{
    place(agent, uuid, name, true, done, arg);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * All offers are examined together, as they compete for this host's memory:
 *
 *      a link, and an automatic start is allowed -> fit_ask() -> failover_place() -> "accepts"
 */
#include "daemon/health/taker.h"

#include "base/json_member.h"
#include "base/scope.h"
#include "base/text.h"
#include "daemon/inventory/inventory.h"
#include "daemon/plan/plan.h"
#include "daemon/zones/uplinks.h"
#include "daemon/zones/zones.h"
#include "migrate/failover.h"
#include "migrate/placing.h"

#include <string.h>

struct taker {
    struct guests *guests; /* NULL: it is closed, and on_fit() frees it */
    json_t *examined;      /* { VOLUME: { HOST: "asked_ms" of its letter } } */
    json_t *specs;         /* while fit_ask() is examining them; each with "from" */
    json_t *accepts;       /* { VOLUME: { HOST: { asked_ms, guests: [NAME] } } } */
};

static void
free_taker(struct taker *taker)
{
    json_decref(taker->examined);
    json_decref(taker->specs);
    json_decref(taker->accepts);
    free(taker);
}

/* Returns the object parent[key], which is made if it is missing. */
static json_t *
member_object(json_t *parent, const char *key)
{
    if (!json_object_get(parent, key))
        json_object_set_new(parent, key, json_object());
    return json_object_get(parent, key);
}

static void
accept_guest(struct taker *taker, const json_t *spec)
{
    const char *volume = json_str(spec, "volume");
    const char *from = json_str(spec, "from");
    json_t *answer = member_object(member_object(taker->accepts, volume), from);

    if (!json_object_size(answer)) {
        json_object_set(answer, "asked_ms",
                        json_object_get(json_object_get(taker->examined, volume), from));
        json_object_set_new(answer, "guests", json_array());
    }
    json_array_append(json_object_get(answer, "guests"), json_object_get(spec, "guest"));
}

static void
on_fit(void *arg, json_t *answers)
{
    struct taker *taker = arg;
    if (!taker->guests) {
        free_taker(taker);
        return;
    }

    json_auto_t *specs = taker->specs;
    json_t *spec;
    size_t i;
    taker->specs = NULL;
    json_object_clear(taker->accepts);

    json_array_foreach(specs, i, spec)
        json_object_set(spec, "unfit", json_object_get(answers, json_str(spec, "guest")));
    if (failover_place(taker->guests->failover, specs, FAILOVER_PLACE_ORPHANS))
        return;

    json_array_foreach(specs, i, spec)
        if (json_says(spec, "to", taker->guests->agent->host.name))
            accept_guest(taker, spec);
}

/* What fit_ask() and the placement do not check. */
static bool
is_worth_examining(struct guests *guests, const struct volume *volume,
                   const struct guest_conf *conf, const json_t *offer)
{
    struct agent *agent = guests->agent;
    uint64_t unreachable_ms = (uint64_t)json_number(offer, "unreachable_ms");
    char why[GUEST_WHY_SIZE];

    if (json_flag(offer, "has_uplinks") && !zones_count_uplinks(agent, volume->zone, conf).up)
        return false;
    if (uplinks_spares_standby(agent, agent->host.name, unreachable_ms))
        return false;
    if (guest_host_must_wait(guests->host, volume->mount_point, conf->name))
        return false;
    return guests_may_start_itself(guests, volume->mount_point, conf, why, sizeof why) == 0;
}

/* The volume and the zone are those where the letter was found, whatever it says. */
static void
add_offer(struct taker *taker, const struct volume *volume, const char *from, const json_t *offer,
          json_t *questions)
{
    struct agent *agent = taker->guests->agent;
    const char *text = json_str(offer, "conf");
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    if (!conf || guest_conf_parse(text, strlen(text), "an offer", NULL, conf))
        return;
    if (!is_worth_examining(taker->guests, volume, conf, offer))
        return;

    json_auto_t *spec = plan_freshen(agent->known, placing_spec(conf, volume->uuid, volume->zone));
    const char *hosts = json_str(spec, "hosts");
    if (!spec || (*hosts && !place_names_have(hosts, agent->host.name)))
        return;
    json_object_set_new(spec, "hosts", json_string(agent->host.name));
    json_object_set_new(spec, "from", json_string(from));

    json_t *question = fit_question(volume, conf, NULL);
    json_object_set(question, "running", json_object_get(offer, "running"));
    if (json_array_append_new(questions, question) == 0)
        json_array_append(taker->specs, spec);
}

static void
examine(struct taker *taker, const struct letters *letters)
{
    struct agent *agent = taker->guests->agent;
    json_auto_t *questions = json_array();
    json_auto_t *hosts = json_pack("[s]", agent->host.name);
    const json_t *offer;
    const char *from;
    json_t *letter;
    size_t i;

    taker->specs = json_array();
    for (const struct volume *it = volumes_first(agent->volumes); it; it = it->next)
        json_object_foreach(letters_on(letters, it), from, letter)
            json_array_foreach(json_object_get(letter, "offers"), i, offer)
                add_offer(taker, it, from, offer, questions);

    /* Like a migration, a resumption needs the same machine and every file that QEMU opens. */
    if (json_array_size(questions) &&
        fit_ask(taker->guests->fit, FIT_MIGRATE, questions, hosts, on_fit, taker) == 0)
        return;

    json_decref(taker->specs);
    taker->specs = NULL;
    json_object_clear(taker->accepts);
}

/* No host that could tell of the free run record can be reached. */
static void
expect_guests(struct guests *guests, struct volume *volume, const json_t *letter)
{
    const json_t *item;
    size_t i;

    json_array_foreach(json_object_get(letter, "leaving"), i, item) {
        const char *name = json_string_value(item);
        if (!name || text_check_name(name))
            continue;
        failover_expect(guests->failover, volume, name);
        inventory_refresh(guests->agent->inventory, volume->uuid, name);
    }
}

void
taker_tick(struct taker *taker, const struct letters *letters)
{
    struct guests *guests = taker->guests;
    json_auto_t *asked = json_object();
    char why[GUEST_WHY_SIZE];
    const char *from;
    json_t *letter;

    bool takes_guests = failover_is_armed(guests->failover) &&
                        guest_host_is_open(guests->host, why, sizeof why) == 0;
    for (struct volume *it = volumes_first(guests->agent->volumes); it; it = it->next) {
        json_object_foreach(letters_on(letters, it), from, letter) {
            expect_guests(guests, it, letter);
            if (takes_guests && json_array_size(json_object_get(letter, "offers")))
                json_object_set(member_object(asked, it->uuid), from,
                                json_object_get(letter, "asked_ms"));
        }
    }
    if (taker->specs || json_equal(asked, taker->examined))
        return;

    json_decref(taker->examined);
    taker->examined = json_incref(asked);
    if (json_object_size(asked))
        examine(taker, letters);
    else
        json_object_clear(taker->accepts);
}

json_t *
taker_accepts(const struct taker *taker, const struct volume *volume)
{
    return json_object_get(taker->accepts, volume->uuid);
}

struct taker *
taker_open(struct guests *guests)
{
    struct taker *taker = malloc(sizeof *taker);
    if (taker)
        *taker = (struct taker){ .guests = guests, .accepts = json_object() };
    return taker;
}

void
taker_close(struct taker *taker)
{
    if (taker && taker->specs)
        taker->guests = NULL;
    else if (taker)
        free_taker(taker);
}

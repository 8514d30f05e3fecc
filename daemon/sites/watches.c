/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Runs site.watch for each pairing (sites/watch.c), and holds back starts by its result.
 *
 * A watch has "mounts": for each mount of a volume, until when its protected guests wait for the
 * other site's answer.  It is 0 once that has come.  Other guests wait only until the mount is in
 * "tried", or they are in "started", for which asks.c has asked.
 */
#include "daemon/sites/private.h"

#include "base/clock.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/state/view.h"
#include "hypervisor/conf/guest_conf.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define WAIT_MS 30000 /* less than the retries of an automatic start */
#define NAMES_MAX 8
#define KEY_SIZE 80

static const char *
mount_key(const struct volume *volume, char to[KEY_SIZE])
{
    snprintf(to, KEY_SIZE, "%s/%d/%u", volume->uuid, volume->self_slot, volume->self_generation);
    return to;
}

static bool
is_waiting(const json_t *until_ms)
{
    return !until_ms || json_integer_value(until_ms) > (json_int_t)clock_now_ms();
}

/* While the site does not answer, its jobs are taken to be as they were. */
void
watches_take_away(json_t *watch, const json_t *result)
{
    json_t *away = json_object_get(result, "away"), *guest;
    const char *uuid;

    if (json_object_get(result, "error")) {
        const json_t *before = json_object_get(watch, "away");
        json_object_foreach(away, uuid, guest)
            json_object_set(guest, "backed_up",
                            json_object_get(json_object_get(before, uuid), "backed_up"));
    }
    json_object_set(watch, "away", away);
}

static void
on_watched(struct sites *sites, json_t *watch, struct rpc_request *request,
           const struct rpc_answer *answer)
{
    json_t *mounts = json_object_get(watch, "mounts"), *value;
    const char *error = answer->error ? answer->message : rpc_args_text(answer->result, "error");
    const char *key;
    (void)request;

    permits_hear(sites, json_str(watch, "site"), SITE_VOICE_LINK, json_number(watch, "asked_ms"),
                 answer->error ? NULL : answer->result);
    json_object_del(watch, "error");
    json_object_del(watch, "silent");
    watches_take_away(watch, answer->error ? NULL : answer->result);
    json_object_update(watch, answer->error ? NULL : answer->result);
    json_object_set(watch, "tried", json_object_get(watch, "asked"));
    json_object_update_new(watch,
                           json_pack("{s:I, s:I}", "due_ms",
                                     (json_int_t)clock_now_ms() + sites_period_ms(), "attempt",
                                     json_number(watch, "attempt") + (error != NULL)));
    if (error) {
        json_object_set_new(watch, "error", rpc_json_text(error));
        return;
    }

    /* The answer holds only for the mounts that were there when the question was sent. */
    json_object_foreach(json_object_get(watch, "asked"), key, value)
        if (json_object_get(mounts, key))
            json_object_set_new(mounts, key, json_integer(0));
}

/* Returns whether guests wait for the next answer. */
static bool
follow_mounts(const struct sites *sites, json_t *watch, const json_t *pairing)
{
    const json_t *before = json_object_get(watch, "mounts"), *item;
    json_t *mounts = json_object();
    char key[KEY_SIZE];
    bool waiting = false;
    size_t i;

    json_array_foreach(json_object_get(pairing, "volumes"), i, item) {
        mount_key(volumes_find(sites->agent->volumes, json_str(item, "uuid")), key);
        json_int_t until_ms = json_object_get(before, key) ? json_number(before, key)
                                                           : (json_int_t)clock_now_ms() + WAIT_MS;
        json_object_set_new(mounts, key, json_integer(until_ms));
        waiting |= is_waiting(json_object_get(mounts, key));
    }

    json_object_set_new(watch, "mounts", mounts);
    return waiting;
}

void
watches_hurry(struct sites *sites, const char *site)
{
    json_object_set_new(json_object_get(sites->watches, site), "hurry", json_true());
}

json_t *
watches_args(const struct sites *sites, const char *site)
{
    const json_t *watch = json_object_get(sites->watches, site);
    return json_pack("{s:o?, s:O*, s:O*, s:I, s:I}", "pairing", sites_pairing(sites, site),
                     "generations", json_object_get(watch, "generations"), "superseded",
                     json_object_get(watch, "superseded"), "answered_ms",
                     json_number(watch, "answered_ms"), "attempt", json_number(watch, "attempt"));
}

/* Returns whether a guest has come or gone since the last call. */
static bool
follow_guests(struct sites *sites)
{
    const struct inventory_table *table = sites->agent->known;
    uint64_t before = sites->guests_hash;
    if (sites->hashed_changes == table->changes)
        return false;

    sites->hashed_changes = table->changes;
    sites->guests_hash = 0;
    for (size_t i = 0; i < table->count; i++) {
        uint64_t hash = 0;
        for (const char *at = text_or_dash(table->entries[i]->guest.uuid); *at; at++)
            hash = hash * 131 + (unsigned char)*at;
        sites->guests_hash += hash;
    }
    return sites->guests_hash != before;
}

/* "changed" has the other site ask too, which that site's first host need not hear of. */
static void
update(struct sites *sites, const char *name, json_t *watch)
{
    json_auto_t *pairing = sites_pairing(sites, name);
    json_t *stored = settings_get(sites->agent->settings, SITE_SECTION, name);
    bool is_first = sites_is_first(sites, pairing);
    bool hurries = json_object_get(watch, "hurry");
    bool changed = json_object_get(watch, "changed");

    bool guests_wait = follow_mounts(sites, watch, pairing);
    if (json_object_get(watch, "running"))
        return;
    bool urgent = guests_wait || hurries || changed ||
                  !json_equal(stored, json_object_get(watch, "pairing"));
    if (!urgent && (json_int_t)clock_now_ms() < json_number(watch, "due_ms"))
        return;

    json_object_set(watch, "pairing", stored);
    json_object_update_new(watch, json_pack("{s:s, s:I}", "site", name, "asked_ms",
                                            (json_int_t)clock_now_ms()));
    json_object_set_new(watch, "asked", json_copy(json_object_get(watch, "mounts")));
    json_object_set(watch, "volume",
                    json_object_get(json_array_get(json_object_get(pairing, "volumes"), 0),
                                    "uuid"));
    json_object_del(watch, "hurry");
    json_object_del(watch, "changed");

    json_t *args = watches_args(sites, name);
    json_object_update_new(args, json_pack("{s:o, s:b, s:b, s:b}", "rules",
                                           settings_list(sites->agent->settings, SITE_RULE_SECTION),
                                           "checks_replicas", is_first, "notes_replicas", hurries,
                                           "changed", changed && is_first));
    sites_run(sites, "site.watch", args, watch, NULL, on_watched);
}

void
watches_update(struct sites *sites)
{
    json_auto_t *paired = sites_paired(sites->agent);
    bool changed = json_object_size(paired) && follow_guests(sites);
    json_t *value;
    const char *name;
    void *next;

    json_object_foreach_safe(sites->watches, next, name, value) {
        if (json_object_get(paired, name))
            continue;
        sites_cancel(sites, value);
        json_object_del(sites->watches, name);
    }

    json_object_foreach(paired, name, value) {
        if (!json_object_get(sites->watches, name))
            json_object_set_new(sites->watches, name, json_object());
        if (changed)
            json_object_set_new(json_object_get(sites->watches, name), "changed", json_true());
        update(sites, name, json_object_get(sites->watches, name));
    }
}

/* Only a pairing whose token has not been used yet has 'expires_ms'. */
static const char *
state_of(const json_t *watch, json_int_t expires_ms)
{
    if (expires_ms > clock_wall_ns() / (json_int_t)NS_PER_MS)
        return "invited";
    if (expires_ms)
        return "expired";
    if (json_object_get(watch, "error"))
        return "unreachable";
    return json_object_get(watch, "due_ms") ? "connected" : "unknown";
}

void
watches_describe(const struct sites *sites, const char *name, json_t *item)
{
    const json_t *watch = json_object_get(sites->watches, name);
    json_int_t expires_ms = json_number(settings_get(sites->agent->settings, SITE_SECTION, name),
                                        "expires_ms");
    json_object_set_new(item, "state", json_string(state_of(watch, expires_ms)));
    json_object_set(item, "error", json_object_get(watch, "error"));
}

json_int_t
watches_silent_round_trip_ms(const struct sites *sites, const char *name)
{
    const json_t *watch = json_object_get(sites->watches, name);
    return json_object_get(watch, "silent") ? json_number(watch, "round_trip_ms") : 0;
}

static void
alarm_late(const char *site, const json_t *watch, json_t *status)
{
    const json_t *late = json_object_get(watch, "late"), *item;
    json_t *names = json_array();
    size_t i;
    json_array_foreach(late, i, item)
        if (i < NAMES_MAX)
            json_array_append(names, json_object_get(item, "guest"));
    size_t more = json_array_size(late) - json_array_size(names);
    /* Other hosts receive the subject, with "-" for a missing volume. */
    alarm_raise(status, ALARM_SITE_REPLICA_LATE,
                subject_volume(text_or_dash(json_str(watch, "volume"))), "site", site, "guests",
                names, "more", more);
}

void
watches_add_alarms(const struct sites *sites, json_t *status)
{
    const char *site, *uuid;
    json_t *watch, *guest;
    json_object_foreach(sites->watches, site, watch) {
        if (json_array_size(json_object_get(watch, "late")))
            alarm_late(site, watch, status);
        /* Other hosts receive the subject, with "-" for what is missing. */
        json_object_foreach(json_object_get(watch, "superseded"), uuid, guest)
            alarm_raise(status, ALARM_SITE_SUPERSEDED,
                        subject_guest(uuid, text_or_dash(json_str(guest, "volume_uuid")),
                                      text_or_dash(json_str(guest, "guest"))),
                        "site", site, "why", json_text(guest, "why"));
    }
}

json_t *
sites_away(const struct agent *agent)
{
    const struct inventory_table *table = agent->known;
    json_t *away = json_object(), *watch, *guest;
    const char *site, *uuid;
    char lower[37];

    json_object_foreach(agent->sites ? agent->sites->watches : NULL, site, watch) {
        json_auto_t *place =
            json_pack("{s:s, s:O*}", "site", site, "zone",
                      json_object_get(settings_get(agent->settings, SITE_SECTION, site), "zone"));
        json_object_foreach(json_object_get(watch, "away"), uuid, guest) {
            json_object_set_new(away, uuid, json_copy(guest));
            json_object_update(json_object_get(away, uuid), place);
        }
    }

    /* A guest that is in the inventory is not away. */
    for (size_t i = 0; json_object_size(away) && i < table->count; i++) {
        snprintf(lower, sizeof lower, "%s", text_or_dash(table->entries[i]->guest.uuid));
        text_lower(lower);
        json_object_del(away, lower);
    }
    return away;
}

/* The same check precedes a migration or a new NIC. */
static bool
is_running(struct agent *agent, const struct volume *volume, const char *name)
{
    const struct inventory_table *table = agent->known;
    const struct inventory_entry *entry = inventory_table_find(table, volume->uuid, name);
    json_auto_t *view = entry ? inventory_view(table, entry) : NULL;
    const char *state = json_str(view, "state");
    return (!strcmp(state, "running") || !strcmp(state, "paused") || !strcmp(state, "migrating")) &&
           !json_flag(view, "stale");
}

/* Judges by the other site's last answer, and by the wait for its first one. */
static int
check_answer(struct agent *agent, const char *site, const struct volume *volume,
             const struct guest_conf *conf, char *why, size_t why_size)
{
    char key[KEY_SIZE], uuid[sizeof conf->uuid];
    text_copy(uuid, conf->uuid);
    text_lower(uuid);
    mount_key(volume, key);

    const json_t *watch = json_object_get(agent->sites->watches, site);
    const json_t *superseded = json_object_get(json_object_get(watch, "superseded"), uuid);
    if (superseded) {
        snprintf(why, why_size, "site %s %s", site, json_text(superseded, "refusal"));
        return BOT_EREFUSED;
    }
    if (!is_waiting(json_object_get(json_object_get(watch, "mounts"), key)))
        return 0;

    /* A guest without a rule waits only until the site has been asked once. */
    json_auto_t *rules = settings_list(agent->settings, SITE_RULE_SECTION);
    bool was_asked = json_object_get(json_object_get(watch, "tried"), key) ||
                     json_object_get(json_object_get(watch, "started"), uuid);
    if (!site_rpo_of(rules, site, uuid, conf->tags) && was_asked)
        return 0;

    snprintf(why, why_size,
             "site %s is being asked whether it has taken the guest over; try again in up to %d s",
             site, WAIT_MS / 1000);
    return -EAGAIN;
}

static int
check_site(struct agent *agent, const char *site, const struct volume *volume,
           const struct guest_conf *conf, char *why, size_t why_size)
{
    int error = check_answer(agent, site, volume, conf, why, why_size);
    if (!error)
        error = permits_check_start(agent->sites, site, volume, conf, why, why_size);
    if (!error || !is_running(agent, volume, conf->name))
        return error;

    /* A running guest may come, unless it would be paused here. */
    const struct site_standing *standing = permits_find(agent->sites, site);
    if (standing && standing->permit.has_witness)
        return permits_check_start(agent->sites, site, volume, conf, why, why_size);
    return 0;
}

int
sites_may_start(struct agent *agent, const struct volume *volume, const struct guest_conf *conf,
                char *why, size_t why_size)
{
    char uuid[sizeof conf->uuid];
    text_copy(uuid, conf->uuid);
    text_lower(uuid);
    if (!agent->sites || sites_is_activating(agent->sites, uuid))
        return 0;

    json_auto_t *paired = sites_paired(agent);
    const char *site;
    json_t *pairing;
    json_object_foreach(paired, site, pairing) {
        if (!sites_may_claim(pairing, volume))
            continue;
        int error = check_site(agent, site, volume, conf, why, why_size);
        if (error)
            return error;
    }
    return 0;
}

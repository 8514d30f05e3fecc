/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Runs site.watch for each pairing (backup/site/watch.c), and holds back starts by its result.
 *
 * A watch has "mounts": for each mount of a volume, until when its protected guests wait for the
 * other site's answer.  It is 0 once that has come.
 */
#include "daemon/sites/private.h"

#include "base/clock.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/inventory/view.h"
#include "hypervisor/conf/guest_conf.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define PERIOD_MS 10000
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

static void
on_watched(struct sites *sites, json_t *watch, struct rpc_request *request,
           const struct rpc_answer *answer)
{
    json_t *mounts = json_object_get(watch, "mounts"), *value;
    const char *error = answer->error ? answer->message : rpc_args_text(answer->result, "error");
    const char *key;
    (void)sites, (void)request;
    json_object_del(watch, "error");
    json_object_del(watch, "silent");
    json_object_update(watch, answer->error ? NULL : answer->result);
    json_object_update_new(watch,
                           json_pack("{s:I, s:I}", "due_ms", (json_int_t)clock_now_ms() + PERIOD_MS,
                                     "attempt", json_number(watch, "attempt") + (error != NULL)));
    if (error)
        json_object_set_new(watch, "error", rpc_json_text(error));
    json_object_foreach(json_object_get(watch, "asked"), key, value)
        if (!error && json_object_get(mounts, key))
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
        mount_key(volumes_find(sites->agent->volumes, json_text(item, "uuid")), key);
        json_object_set_new(mounts, key,
                            json_integer(json_object_get(before, key)
                                             ? json_number(before, key)
                                             : (json_int_t)clock_now_ms() + WAIT_MS));
        waiting |= is_waiting(json_object_get(mounts, key));
    }
    json_object_set_new(watch, "mounts", mounts);
    return waiting;
}

static void
update(struct sites *sites, const char *name, json_t *watch)
{
    json_auto_t *pairing = sites_pairing(sites, name);
    const json_t *first = json_array_get(json_object_get(pairing, "hosts"), 0);
    json_t *stored = settings_get(sites->agent->settings, SITE_SECTION, name);
    bool urgent = follow_mounts(sites, watch, pairing) ||
                  !json_equal(stored, json_object_get(watch, "pairing"));
    if (json_object_get(watch, "running") ||
        (!urgent && (json_int_t)clock_now_ms() < json_number(watch, "due_ms")))
        return;
    json_object_set(watch, "pairing", stored);
    json_object_set_new(watch, "asked", json_copy(json_object_get(watch, "mounts")));
    json_object_set(watch, "volume",
                    json_object_get(json_array_get(json_object_get(pairing, "volumes"), 0),
                                    "uuid"));
    sites_run(sites, "site.watch",
              json_pack("{s:O, s:o, s:O*, s:I, s:b}", "pairing", pairing, "rules",
                        settings_list(sites->agent->settings, SITE_RULE_SECTION), "generations",
                        json_object_get(watch, "generations"), "attempt",
                        json_number(watch, "attempt"), "checks_replicas",
                        first && !strcmp(json_string_value(first), sites->agent->host.name)),
              watch, NULL, on_watched);
}

void
watches_update(struct sites *sites)
{
    json_auto_t *paired = sites_paired(sites);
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
        update(sites, name, json_object_get(sites->watches, name));
    }
}

void
watches_describe(const struct sites *sites, const char *name, json_t *item)
{
    const json_t *watch = json_object_get(sites->watches, name);
    json_int_t expires_ms = json_number(settings_get(sites->agent->settings, SITE_SECTION, name),
                                        "expires_ms");
    const char *state = expires_ms > clock_wall_ns() / (json_int_t)NS_PER_MS ? "invited"
                        : expires_ms                                         ? "expired"
                        : json_object_get(watch, "error")                    ? "unreachable"
                        : json_object_get(watch, "due_ms")                   ? "connected"
                                                                             : "unknown";
    json_object_set_new(item, "state", json_string(state));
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
    alarm_raise(status, ALARM_SITE_REPLICA_LATE, subject_volume(json_text(watch, "volume")), "site",
                site, "guests", names, "more", more);
}

void
watches_add_alarms(const struct sites *sites, json_t *status)
{
    const char *site, *uuid;
    json_t *watch, *guest;
    json_object_foreach(sites->watches, site, watch) {
        if (json_array_size(json_object_get(watch, "late")))
            alarm_late(site, watch, status);
        json_object_foreach(json_object_get(watch, "superseded"), uuid, guest)
            alarm_raise(status, ALARM_SITE_SUPERSEDED,
                        subject_guest(uuid, json_text(guest, "volume_uuid"),
                                      json_text(guest, "guest")),
                        "site", site, "why", json_text(guest, "why"));
    }
}

/* The same check precedes a migration or a new NIC. */
static bool
is_running(struct agent *agent, const struct volume *volume, const char *name)
{
    const struct inventory_table *table = inventory_known(agent->inventory);
    const struct inventory_entry *entry = inventory_table_find(table, volume->uuid, name);
    json_auto_t *view = entry ? inventory_view(table, entry) : NULL;
    const char *state = json_text(view, "state");
    return (!strcmp(state, "running") || !strcmp(state, "paused") || !strcmp(state, "migrating")) &&
           !json_is_true(json_object_get(view, "stale"));
}

int
sites_may_start(struct agent *agent, const struct volume *volume, const struct guest_conf *conf,
                char *why, size_t why_size)
{
    if (!agent->sites)
        return 0;
    json_auto_t *paired = sites_paired(agent->sites);
    char key[KEY_SIZE], uuid[sizeof conf->uuid];
    const char *site;
    json_t *pairing;
    text_copy(uuid, conf->uuid);
    text_lower(uuid);
    json_object_foreach(paired, site, pairing) {
        const json_t *watch = json_object_get(agent->sites->watches, site);
        bool superseded = json_object_get(json_object_get(watch, "superseded"), uuid) != NULL;
        if (strcmp(*volume->zone ? volume->zone : "-", json_text(pairing, "zone")) != 0 ||
            !site_allows(pairing, "takeover") ||
            (!superseded && !is_waiting(json_object_get(json_object_get(watch, "mounts"),
                                                        mount_key(volume, key)))))
            continue;
        json_auto_t *rules = settings_list(agent->settings, SITE_RULE_SECTION);
        if (!site_rpo_of(rules, site, uuid, conf->tags) || is_running(agent, volume, conf->name))
            continue;
        if (superseded)
            snprintf(why, why_size, "site %s has taken it over; use botella site failback there",
                     site);
        else
            snprintf(why, why_size,
                     "site %s is being asked whether it has taken the guest over; try again in up "
                     "to %d s",
                     site, WAIT_MS / 1000);
        return superseded ? BOT_EREFUSED : -EAGAIN;
    }
    return 0;
}

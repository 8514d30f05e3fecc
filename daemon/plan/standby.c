/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/plan/standby.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/plan/fit_private.h"
#include "daemon/state/table.h"
#include "hypervisor/launch/guest_prestart.h"
#include "migrate/failover.h"

#include <stdio.h>
#include <string.h>

#define KNOWN_MAX 2048
#define DEFINITION_MAX 32768
#define FORGET_MS 300000 /* a definition that no plan uses */

static bool
is_standby(const struct guests *guests)
{
    return guests->agent->host.self && guests->agent->host.self->standby;
}

json_t *
standby_asked(struct guests *guests, const char *volume, const json_t *question)
{
    json_t *all = guests->fit->standby.known, *conf = json_object_get(question, "conf");
    const char *name = json_text(question, "guest");
    char key[INVENTORY_KEY_SIZE];
    if (!is_standby(guests) || text_check_name(name) || !json_is_string(conf))
        return json_null();
    snprintf(key, sizeof key, "%.36s/%.63s", volume, name);
    if (!json_equal(conf, json_object_get(json_object_get(all, key), "conf"))) {
        json_object_del(all, key);
        if (json_object_size(all) < KNOWN_MAX && json_string_length(conf) <= DEFINITION_MAX)
            json_object_set_new(all, key, json_pack("{s:O}", "conf", conf));
    }
    json_t *known = json_object_get(all, key);
    json_object_set_new(known, "asked_ms", json_integer((json_int_t)clock_now_ms()));
    if (json_is_true(json_object_get(known, "prestarted")))
        return json_pack("{s:b}", "prestarted", true);
    const char *cold = known ? rpc_args_text(known, "cold") : "too many or too large definitions";
    return json_pack("{s:b, s:s}", "prestarted", false, "cold", cold ? cold : PRESTART_PENDING);
}

/* The last report of a host outlasts its recovery. */
static bool
is_member(const struct volume *volume, const char *host)
{
    for (unsigned i = 0; i < VOLUME_SLOTS_MAX; i++)
        if (volume->slots[i].active && strcmp(volume->slots[i].host, host) == 0)
            return true;
    return false;
}

/* Returns whether some host's plan sends the guest 'key' here, and then fills in 'request'. */
static bool
is_planned(const struct guests *guests, const struct inventory_table *table, const char *key,
           struct prestart_request *request)
{
    char uuid[37];
    snprintf(uuid, sizeof uuid, "%.36s", key);
    const struct volume *volume = volumes_find(guests->agent->volumes, uuid);
    for (size_t i = 0; volume && i < table->host_count; i++) {
        const json_t *told = table->hosts[i].reported.guests;
        const json_t *plan = json_object_get(json_object_get(told, key), "plan");
        if (!json_says(plan, "to", table->self) || !is_member(volume, table->hosts[i].name))
            continue;
        request->name = strchr(key, '/') + 1;
        request->volume = volume->mount_point;
        request->priority = (unsigned)json_number(plan, "priority");
        return true;
    }
    return false;
}

void
standby_tick(struct guests *guests, const struct inventory_table *table)
{
    struct standby *standby = &guests->fit->standby;
    CLEANUP_FREE struct prestart_request *requests = calloc(json_object_size(standby->known) + 1,
                                                            sizeof *requests);
    const char *key;
    json_t *known;
    void *next;
    if (!requests || fit_is_stopped(guests->fit) || failover_is_busy(guests->failover))
        return;
    standby->planned = standby->ready = 0;
    json_object_foreach_safe(standby->known, next, key, known) {
        struct prestart_request *request = &requests[standby->planned];
        *request = (struct prestart_request){ .definition = json_text(known, "conf"),
                                              .context = known };
        json_object_del(known, "prestarted");
        json_object_del(known, "cold");
        if (is_standby(guests) && is_planned(guests, table, key, request))
            standby->planned++;
        else if (clock_now_ms() - (uint64_t)json_number(known, "asked_ms") > FORGET_MS)
            json_object_del(standby->known, key);
    }
    prestart_follow(guests->host, requests, standby->planned, standby->budget_bytes);
    for (const struct prestart_request *one = requests; one < requests + standby->planned; one++) {
        standby->ready += !one->cold;
        if (one->cold)
            json_object_set_new(one->context, "cold", rpc_json_text(one->cold));
        else
            json_object_set_new(one->context, "prestarted", json_true());
    }
}

json_t *
standby_status(const struct guests *guests)
{
    const struct standby *standby = &guests->fit->standby;
    if (!is_standby(guests))
        return NULL;
    return json_pack("{s:I, s:I, s:i, s:i}", "budget_bytes", (json_int_t)standby->budget_bytes,
                     "used_bytes", (json_int_t)standby->ready * PRESTART_BYTES, "planned",
                     (int)standby->planned, "ready", (int)standby->ready);
}

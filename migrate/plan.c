/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Where the guests of this host would go if they had to leave (place.h). */
#include "migrate/failover_private.h"

#include "base/json_member.h"
#include "base/scope.h"
#include "hypervisor/conf/guest_drill.h"
#include "migrate/forecast.h"
#include "migrate/placing.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct plan {
    struct failover *failover;
    const char *name;                   /* only this guest; NULL: all */
    const json_t *unfit;
    json_t *residents, *specs;
    json_t *list;
};

static void
tell(const struct plan *plan, const char *guest, const char *to, const char *why, bool soon)
{
    json_array_append_new(plan->list, json_pack("{s:s, s:s?, s:s?, s:b}", "guest", guest, "to", to, "why", why, "soon", soon));
}

/* Its QEMU runs, and is not being ended. */
static bool
is_here(const struct plan *plan, const struct guest *guest)
{
    return !guest_is_down(guest) && guest_machine(guest)->state != GUEST_STOPPING && !guest_gives_way(guest_conf(guest)) &&
           (!plan->name || strcmp(guest_name(guest), plan->name) == 0);
}

/* Why it cannot be moved just now; NULL: it can.  '*ret_soon': that passes by itself. */
static const char *
hindrance(const struct plan *plan, const struct guest *guest, bool *ret_soon)
{
    enum guest_state state = guest_machine(guest)->state;
    *ret_soon = state != GUEST_RUNNING && state != GUEST_PAUSED;
    if (!volumes_find(plan->failover->config.volumes, guest_volume(guest)))
        return "its volume is unavailable";
    if (*ret_soon)
        return guest_state_name(state);
    return guest_stays(guest);
}

static void
tell_stuck(void *arg, struct guest *guest)
{
    const struct plan *plan = arg;
    bool soon;
    const char *why = is_here(plan, guest) ? hindrance(plan, guest, &soon) : NULL;
    if (why)
        tell(plan, guest_name(guest), NULL, why, soon);
}

static void
add_guest(void *arg, struct guest *guest)
{
    struct plan *plan = arg;
    const json_t *resident;
    size_t i;
    bool soon;
    if (!is_here(plan, guest) || hindrance(plan, guest, &soon))
        return;
    const struct volume *volume = volumes_find(plan->failover->config.volumes, guest_volume(guest));
    json_t *spec = placing_spec(guest_conf(guest), volume->uuid, volume->zone);
    json_array_foreach(plan->residents, i, resident)        /* it has the keys that were edited since the start */
        if (placing_is_same(resident, spec)) {
            json_decref(spec);
            spec = json_deep_copy(resident);
            break;
        }
    json_object_del(spec, "unfit");
    json_object_set(spec, "unfit", json_object_get(plan->unfit, guest_name(guest)));
    json_array_append_new(plan->specs, spec);
}

/* The bits are in the order of failover_hosts(). */
static uint64_t
lacking(void *arg, const char *uuid)
{
    const struct failover *failover = arg;
    const struct volume *volume = volumes_find(failover->config.volumes, uuid);
    uint64_t hosts = volume ? 0 : UINT64_MAX;
    unsigned i = 1;
    for (const struct peer *peer = failover->peers; volume && peer && i < VOLUME_SLOTS_MAX; peer = peer->next, i++)
        if (volume_slot_of(volume, peer->uuid) < 0)
            hosts |= PLACE_BIT(i);
    return hosts;
}

static bool
is_cut_off(void *arg, const char *host, const json_t *spec)
{
    const struct failover *failover = arg;
    return failover->config.is_cut_off && failover->config.is_cut_off(failover->config.context, host, spec);
}

int
failover_place_with(struct failover *failover, json_t *specs, enum failover_place how, json_t *more)
{
    struct place_host hosts[VOLUME_SLOTS_MAX];
    json_t *residents = failover->config.residents(failover->config.context);
    json_array_extend(residents, more);
    const struct placing_input input = {
        .hosts = hosts, .host_count = failover_hosts(failover, hosts, ARRAY_SIZE(hosts)), .residents = residents,
        .moves = how == FAILOVER_PLACE_MOVES, .lacking = lacking, .is_cut_off = is_cut_off, .arg = failover,
    };
    hosts[0].alive = how == FAILOVER_PLACE_ORPHANS;
    int error = placing_run(specs, &input);
    json_decref(residents);
    return error;
}

int
failover_place(struct failover *failover, json_t *specs, enum failover_place how)
{
    return failover_place_with(failover, specs, how, NULL);
}

static uint64_t
least_ms(const struct failover *failover, const json_t *spec)
{
    const struct guest *guest = guest_find(failover->config.guests, json_str(spec, "guest"));
    return guest ? forecast_least_ms(guest_conf(guest)->memory_bytes, guest_conf(guest)->migrate_bandwidth) : 0;
}

/* 'specs' are in the order of their priority.  Of equal ones the quickest go first, so that the most have left if time runs out. */
static void
put_quickest_first(const struct failover *failover, json_t *specs)
{
    for (size_t i = 1; i < json_array_size(specs); i++) {
        json_auto_t *spec = json_incref(json_array_get(specs, i));
        uint64_t ms = least_ms(failover, spec);
        size_t to = i;
        while (to && json_number(json_array_get(specs, to - 1), "priority") == json_number(spec, "priority") &&
               least_ms(failover, json_array_get(specs, to - 1)) > ms)
            to--;
        json_array_remove(specs, i);
        json_array_insert(specs, to, spec);
    }
}

json_t *
failover_plan_fit(struct failover *failover, const char *name, const json_t *unfit)
{
    struct plan plan = { failover, name, unfit, failover->config.residents(failover->config.context), json_array(), json_array() };
    const json_t *spec;
    size_t i;
    guest_host_each(failover->config.guests, add_guest, &plan);
    int error = failover_place(failover, plan.specs, FAILOVER_PLACE_MOVES);
    put_quickest_first(failover, plan.specs);
    json_array_foreach(plan.specs, i, spec) {
        tell(&plan, json_str(spec, "guest"), rpc_args_text(spec, "to"), rpc_args_text(spec, "why"), false);
        json_object_set(json_array_get(plan.list, i), "unfit", json_object_get(spec, "unfit"));
    }
    guest_host_each(failover->config.guests, tell_stuck, &plan);
    json_decref(plan.residents);
    json_decref(plan.specs);
    if (!error)
        return plan.list;
    json_decref(plan.list);
    return NULL;
}

json_t *
failover_plan(struct failover *failover, const char *name)
{
    return failover_plan_fit(failover, name, NULL);
}

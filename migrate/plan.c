/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Where the guests of this host would go if they had to leave (place.h). */
#include "migrate/failover_private.h"

#include "base/scope.h"
#include "migrate/place_conf.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define GUESTS_MAX 256          /* that can go, of one volume; whoever carries the plan out asks again when these are away */

struct plan {
    struct failover *failover;
    const char *name;                   /* only this guest; NULL: all */
    const struct volume *volume;        /* at which it is */
    struct place_guest guests[GUESTS_MAX];
    struct place_names names[GUESTS_MAX];
    struct place_host hosts[VOLUME_SLOTS_MAX];
    uint64_t used_bytes[VOLUME_SLOTS_MAX];      /* of the hosts, by what was planned for volumes before */
    size_t guest_count;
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
    return !guest_is_down(guest) && guest_machine(guest)->state != GUEST_STOPPING &&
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
    bool soon;
    if (!is_here(plan, guest) || strcmp(guest_volume(guest), plan->volume->mount_point) != 0 || hindrance(plan, guest, &soon) ||
        plan->guest_count == GUESTS_MAX)
        return;
    struct place_guest *to = &plan->guests[plan->guest_count];
    place_describe(guest_conf(guest), plan->volume->zone, &plan->names[plan->guest_count++], to);
    snprintf(to->name, sizeof to->name, "%s", guest_name(guest));
    to->moves = true;
}

/* The hosts come in the same order each time: we, and those that are known. */
static void
plan_volume(struct plan *plan)
{
    plan->guest_count = 0;
    guest_host_each(plan->failover->config.guests, add_guest, plan);
    size_t hosts = failover_hosts(plan->failover, plan->volume, plan->hosts, VOLUME_SLOTS_MAX);
    plan->hosts[0].alive = false;       /* here they are */
    for (size_t i = 0; i < hosts; i++)
        plan->hosts[i].used_bytes += plan->used_bytes[i];
    place_guests(plan->guests, plan->guest_count, plan->hosts, hosts);
    for (size_t i = 0; i < plan->guest_count; i++) {
        const struct place_guest *guest = &plan->guests[i];
        if (guest->host >= 0)
            plan->used_bytes[guest->host] += guest->memory_bytes;
        tell(plan, guest->name, guest->host < 0 ? NULL : plan->hosts[guest->host].name, guest->reason, false);
    }
}

json_t *
failover_plan(struct failover *failover, const char *name)
{
    CLEANUP_FREE struct plan *plan = calloc(1, sizeof *plan);
    json_t *list = json_array();
    if (!plan || !list) {
        json_decref(list);
        return NULL;
    }
    *plan = (struct plan){ .failover = failover, .name = name, .list = list };
    for (const struct volume *volume = volumes_first(failover->config.volumes); volume; volume = volume->next) {
        plan->volume = volume;
        if (volume->known && !volume->lost)
            plan_volume(plan);
    }
    guest_host_each(failover->config.guests, tell_stuck, plan);
    return list;
}

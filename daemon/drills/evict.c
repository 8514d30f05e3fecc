/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Test copies give way to real guests: their leases are revoked, and then they are stopped. */
#include "daemon/drills/private.h"

#include "backup/drill/lease.h"
#include "base/log.h"
#include "base/text.h"
#include "daemon/local/guests.h"
#include "daemon/plan/capacity.h"
#include "daemon/zones/zones.h"

#include <stdarg.h>
#include <stdio.h>

#define WHY_SIZE 300

struct eviction {
    struct drills *drills; /* not for the thread */
    char run_dir[HOST_PATH_SIZE];
    char why[WHY_SIZE];
    unsigned revoked;
};

static int
revoke_leases(void *arg)
{
    struct eviction *eviction = arg;
    eviction->revoked = lease_revoke_all(eviction->run_dir, eviction->why);
    return 0;
}

static void
list_copy(void *copies, struct guest *guest)
{
    if (!guest_is_down(guest) && guest_gives_way(guest_conf(guest)))
        json_array_append_new(copies, json_pack("{s:s, s:s}", "guest", guest_name(guest), "volume",
                                                guest_volume(guest)));
}

/* The workers would stop the copies, too, but they may be waiting for something else. */
static void
on_revoked(void *arg, const struct rpc_answer *outcome)
{
    struct eviction *eviction = arg;
    struct agent *agent = eviction->drills->agent;
    (void)outcome;

    eviction->drills->is_evicting = false;
    if (eviction->revoked) {
        log_note("%s", eviction->why);
        agent_event(agent, EVENT_DRILL_EVICTED, json_object());
    }
    free(eviction);

    json_auto_t *copies = json_array();
    guest_host_each(agent->guests->host, list_copy, copies);
    for (size_t i = 0; i < json_array_size(copies); i++)
        drills_call(agent, "guest.stop", json_incref(json_array_get(copies, i)));
}

void
drills_evict(struct drills *drills, const char *format, ...)
{
    if (!drills->agent->guests || drills->is_evicting)
        return;
    struct eviction *eviction = calloc(1, sizeof *eviction);
    if (!eviction)
        return;

    char cause[WHY_SIZE - 32];
    va_list args;
    va_start(args, format);
    vsnprintf(cause, sizeof cause, format, args);
    va_end(args);

    eviction->drills = drills;
    text_copy(eviction->run_dir, drills->agent->host.run_dir);
    snprintf(eviction->why, sizeof eviction->why, "the trial was ended, as %s", cause);

    const struct run_config config = {
        .arg = eviction,
        .done = on_revoked,
        .thread = { revoke_leases, .drop = free },
    };
    drills->is_evicting = true;
    (void)run_start(&drills->runner, &config);
}

static const struct volume *
volume_with_full_pool(const struct agent *agent)
{
    for (const struct volume *volume = volumes_first(agent->volumes); volume; volume = volume->next)
        if (volume->pool_full)
            return volume;
    return NULL;
}

void
drills_check_host(struct drills *drills)
{
    struct agent *agent = drills->agent;
    const struct guests_copies copies = guests_copies(agent->guests);
    if (!copies.count)
        return;

    const char *self = agent->host.name;
    const char *serving = zones_serving(agent, self);
    const struct volume *full = volume_with_full_pool(agent);
    char why[GUEST_WHY_SIZE];

    if (maintenance_is_on(&agent->guests->maintenance) || agent->guests->shutting_down)
        drills_evict(drills, "host %s is being emptied", self);
    else if (capacity_check(agent->guests, copies.memory_bytes, why, sizeof why))
        drills_evict(drills, "the guests of host %s need its memory", self);
    else if (serving && zones_foreign_copy(agent, serving))
        drills_evict(drills, "standby %s serves zone %s now", self, serving);
    else if (full)
        drills_evict(drills, "the array has no space left for volume %s", full->label);
}

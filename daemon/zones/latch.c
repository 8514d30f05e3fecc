/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The latch of a standby that is in several zones.  It is taken in memory when a guest begins to
 * start or arrive, and stored when its QEMU exists: a start that is refused leaves the host spare.
 */
#include "daemon/zones/private.h"

#include "base/file.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"
#include "base/writer.h"
#include "daemon/inventory/inventory.h"
#include "hypervisor/conf/guest_drill.h"
#include "hypervisor/guest.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define UNREADABLE "(unknown)" /* no zone has this name, so the host takes no guests */

struct census {
    struct zones *zones;
    const char *zone;         /* the latch's, else that of the first guest */
    unsigned guests, foreign; /* of that zone, and of others */
    bool has_qemu;
};

static bool
has_latch(const struct agent *agent)
{
    return agent->zones && agent->host.self && agent->host.self->zones.count > 1;
}

static void
count_guest(void *arg, struct guest *guest)
{
    struct census *census = arg;
    struct volumes *volumes = census->zones->agent->volumes;
    if (guest_is_down(guest) || guest_gives_way(guest_conf(guest)))
        return;

    const struct volume *volume = volumes ? volumes_find(volumes, guest_volume(guest)) : NULL;
    if (!volume) { /* it was adopted, and its volume has not answered yet */
        census->guests++;
        return;
    }
    if (!volume->zone[0])
        return;

    if (!census->zone)
        census->zone = volume->zone;
    if (strcmp(census->zone, volume->zone) != 0) {
        census->foreign++;
        return;
    }

    census->guests++;
    census->has_qemu |= guest_machine(guest)->qemu;
}

static struct census
take_census(struct zones *zones)
{
    struct census census = { .zones = zones, .zone = zones->serving[0] ? zones->serving : NULL };
    if (zones->agent->guest_host)
        guest_host_each(zones->agent->guest_host, count_guest, &census);
    return census;
}

static void
store(struct zones *zones)
{
    char text[ROSTER_NAME_SIZE + 1];
    snprintf(text, sizeof text, "%s\n", zones->serving);
    writer_replace(zones->latch_path, text, 0644, WRITER_SYNCED);
}

void
latch_open(struct zones *zones)
{
    CLEANUP_FREE char *text = NULL;
    size_t size;
    host_path(zones->agent->host.state_dir, "serving", zones->latch_path, sizeof zones->latch_path);
    int error = file_read(zones->latch_path, ROSTER_NAME_SIZE + 2, &text, &size);
    if (error == -ENOENT)
        return;

    if (!error)
        text[strcspn(text, "\r\n")] = '\0';
    text_copy(zones->serving, error || text_check_name(text) ? UNREADABLE : text);
    zones->committed = true;
}

void
zones_attach(struct agent *agent, struct guest_host *guests)
{
    if (agent->zones)
        agent->guest_host = guests;
}

void
zones_guests_changed(struct agent *agent)
{
    struct zones *zones = agent->zones;
    if (!has_latch(agent) || zones->committed)
        return;

    struct census census = take_census(zones);
    if (!census.guests)
        zones->serving[0] = '\0';
    else if (!zones->serving[0] && census.zone)
        text_copy(zones->serving, census.zone);
    if (!census.has_qemu)
        return;

    zones->committed = true;
    store(zones);
    agent_event(agent, EVENT_ZONE_LATCHED, notice_values("zone", zones->serving));
}

const char *
zones_serving(struct agent *agent, const char *host)
{
    if (strcmp(host, agent->host.name) == 0)
        return has_latch(agent) && agent->zones->serving[0] ? agent->zones->serving : NULL;
    const struct inventory_host *known = inventory_table_host(agent->known, host);
    return known ? known->reported.serving : NULL;
}

unsigned
zones_served(struct agent *agent, const char *name, const char *ret_zones[ROSTER_ZONES_MAX + 1])
{
    const struct roster_host *host = roster_find(agent->host.roster, name);
    const char *serving = host && host->zones.count > 1 ? zones_serving(agent, name) : NULL;
    unsigned count = 0;
    for (unsigned i = 0; host && i < host->zones.count; i++)
        if (!serving || strcmp(serving, host->zones.names[i]) == 0)
            ret_zones[count++] = host->zones.names[i];
    ret_zones[count] = NULL;
    return count;
}

bool
zones_is_spare(struct agent *agent)
{
    return has_latch(agent) && !agent->zones->serving[0];
}

struct copy_search {
    struct volumes *volumes;
    const char *zone, *found;
};

static void
find_foreign_copy(void *arg, struct guest *guest)
{
    struct copy_search *search = arg;
    if (guest_is_down(guest) || !guest_gives_way(guest_conf(guest)))
        return;

    const struct volume *volume = volumes_find(search->volumes, guest_volume(guest));
    if (volume && volume->zone[0] && strcmp(volume->zone, search->zone) != 0)
        search->found = volume->zone;
}

const char *
zones_foreign_copy(struct agent *agent, const char *zone)
{
    struct copy_search search = { .volumes = agent->volumes, .zone = zone };
    if (agent->guest_host && agent->volumes && *zone)
        guest_host_each(agent->guest_host, find_foreign_copy, &search);
    return search.found;
}

int
zones_release(struct agent *agent, char *why, size_t why_size)
{
    struct zones *zones = agent->zones;
    char before[ROSTER_NAME_SIZE];
    if (!zones_serving(agent, agent->host.name))
        return 0;

    unsigned guests = take_census(zones).guests;
    if (guests) {
        snprintf(why, why_size,
                 "standby %s still runs %u guest%s of zone %s: migrate or stop %s "
                 "first",
                 agent->host.name, guests, guests == 1 ? "" : "s", zones->serving,
                 guests == 1 ? "it" : "them");
        return BOT_EREFUSED;
    }

    int error = writer_remove(zones->latch_path, WRITER_PROMISED);
    if (error) {
        snprintf(why, why_size, "cannot remove %s: %s", zones->latch_path, bot_strerror(error));
        return error;
    }

    text_copy(before, zones->serving);
    zones->serving[0] = '\0';
    zones->committed = false;
    agent_event(agent, EVENT_ZONE_RELEASED, notice_values("zone", before));
    zones_guests_changed(agent);
    inventory_changed(agent->inventory);
    return 0;
}

void
latch_on_release(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    char why[ZONES_WHY_SIZE];
    (void)args;
    if (!has_latch(agent)) {
        rpc_request_error(request, BOT_EREFUSED, "host %s is not a standby of several zones",
                          agent->host.name);
        return;
    }

    json_t *result = json_pack("{s:s, s:s?}", "host", agent->host.name, "released",
                               zones_serving(agent, agent->host.name));
    int error = zones_release(agent, why, sizeof why);
    if (error)
        rpc_request_error(request, error, "%s", why);
    else
        rpc_request_result(request, json_incref(result));
    json_decref(result);
}

void
latch_add_alarms(struct zones *zones, json_t *status)
{
    const char *self = zones->agent->host.name;
    if (!zones_serving(zones->agent, self) || !zones->committed)
        return;

    struct census census = take_census(zones);
    if (writer_error(zones->latch_path))
        alarm_raise(status, ALARM_STANDBY_UNWRITABLE, NULL, "which", self, "file",
                    zones->latch_path, "why", bot_strerror(writer_error(zones->latch_path)));
    if (census.foreign)
        alarm_raise(status, ALARM_STANDBY_MIXED, NULL, "which", self, "serving", zones->serving,
                    "count", census.foreign);
    else if (!census.guests)
        alarm_raise(status, ALARM_STANDBY_RESERVED, NULL, "which", self, "serving", zones->serving);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/members/absence.h"

#include "base/clock.h"
#include "base/json_member.h"
#include "daemon/members/members.h"
#include "daemon/state/table.h"

#define PLANNED_ABSENCE_MS 900000 /* a server can take minutes to test its memory */

/* Whether it was empty and closed when this host last heard of it. */
static bool
was_seen_to_go(struct agent *agent, const char *name)
{
    struct ping_status ping;
    if (!agent->ping || !ping_status(agent->ping, name, &ping) || !ping.ever || !ping.silent ||
        clock_now_ms() - ping.heard_ms > PLANNED_ABSENCE_MS)
        return false;

    const struct inventory_host *host = inventory_table_host(agent->known, name);
    return host && (host->reported.maintenance || host->reported.shutting_down) &&
           !json_object_size(host->reported.guests);
}

static bool
is_still_expected(struct agent *agent, const char *name)
{
    struct ping_status ping;
    return clock_now_ms() - agent->started_ms <= PLANNED_ABSENCE_MS && agent->ping &&
           ping_status(agent->ping, name, &ping) && !ping.ever;
}

static bool
is_excused_by_peer(const struct agent *agent, const char *name)
{
    for (size_t i = 0; agent->known && i < agent->known->host_count; i++) {
        const struct inventory_host *peer = &agent->known->hosts[i];
        if (peer->reachable && json_array_has_text(json_object_get(peer->report, "away"), name))
            return true;
    }
    return false;
}

bool
absence_is_planned(struct agent *agent, const char *name)
{
    if (!is_still_expected(agent, name))
        return was_seen_to_go(agent, name);

    json_auto_t *shutdowns = members_shutdowns(agent, NULL);
    return json_object_get(shutdowns, name) || members_has_returned(agent) ||
           is_excused_by_peer(agent, name);
}

bool
absence_follows_shutdown(struct agent *agent)
{
    const struct roster *roster = agent->host.roster;
    for (unsigned i = 0; members_has_returned(agent) && i < roster->host_count; i++)
        if (is_still_expected(agent, roster->hosts[i].name))
            return true;
    return false;
}

void
absence_add_report(struct agent *agent, json_t *report)
{
    const struct roster *roster = agent->host.roster;
    json_auto_t *away = json_array();

    for (unsigned i = 0; i < roster->host_count; i++)
        if (was_seen_to_go(agent, roster->hosts[i].name))
            json_array_append_new(away, json_string(roster->hosts[i].name));
    if (json_array_size(away))
        json_object_set(report, "away", away);
}

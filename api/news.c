/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "api/news.h"

#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

/* Why a host is judged as it is (migrate/judge_step.h). */
static const char *
state_reason(const char *state)
{
    static const struct { const char *state, *reason; } reasons[] = {
        { "alive", "its heartbeat is active and it responds on the network" },
        { "isolated", "its heartbeat on the volume is active, but it does not respond on the network: it keeps running and its guests do not fail "
                      "over" },
        { "storage-lost", "it responds on the network, but its heartbeat on the volume has stopped: it may have lost the LUN. If "
                          "that lasts, its guests fail over when its lease expires" },
        { "suspect", "its heartbeat has stopped and it does not respond on the network" },
        { "recovering", "it is being fenced and its journal replayed" },
        { "dead", "it is fenced from the volume and its journal is replayed: its guests may start elsewhere" },
        { "gone", "it has left the volume cleanly" },
    };
    for (size_t i = 0; i < ARRAY_SIZE(reasons); i++)
        if (!strcmp(reasons[i].state, state))
            return reasons[i].reason;
    return "no reason is known";
}

/* What an event of the lock layer means (vmfs/mount/ctl.h). */
static const char *
slot_event(const char *event)
{
    static const struct { const char *event, *text; } texts[] = {
        { "joined", "has mounted it" },
        { "left", "has unmounted it" },
        { "late", "its heartbeat has stopped" },
        { "back", "its heartbeat has resumed" },
        { "fence_begin", "is being fenced by this host" },
        { "fenced", "is fenced: its writes no longer reach the LUN" },
        { "replayed", "its journal is replayed" },
        { "recovered", "its slot and all its locks were freed by this host" },
        { "recovered_elsewhere", "another host has recovered it" },
        { "lun_lost", "the LUN does not respond" },
        { "lun_back", "the LUN responds again" },
        { "caw_broken", "the array's compare-and-write is not atomic: no lock is taken over until its target is restarted" },
        { "caw_sound", "the array's compare-and-write is atomic again" },
        { "pool_low", "the array reports that the LUN's storage pool is low on space" },
    };
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
        if (!strcmp(texts[i].event, event))
            return texts[i].text;
    return event;
}

/* Guests of a volume that failover cannot see (migrate/unseen.h). */
static void
unseen_text(const json_t *body, char *to, size_t size)
{
    const json_t *guests = json_object_get(body, "guests");
    const char *volume = json_text(body, "volume"), *why = json_text(body, "why");
    char names[200];
    if (json_array_size(guests))
        snprintf(to, size, "volume %s: no failover for %s: %s cannot be read: %s", volume,
                 json_list(body, "guests", names, sizeof names), json_array_size(guests) == 1 ? "its run record" : "their run records", why);
    else
        snprintf(to, size, "volume %s: no failover for its guests: they cannot be listed: %s", volume, why);
}

/* What became of the guest, and the reason, if there is one: it was cancelled, or has powered off. */
static void
failed_migration_text(const json_t *body, char *to, size_t size)
{
    const char *why = rpc_args_text(body, "why");
    snprintf(to, size, "guest %s was not migrated to %s: %s%s%s", json_text(body, "guest"), json_text(body, "to"), json_text(body, "outcome"),
             why && *why ? ": " : "", why ? why : "");
}

const char *
news_text(const char *event, const json_t *body, char *to, size_t size)
{
    const char *host = json_text(body, "host"), *guest = json_text(body, "guest");
    bool started = json_is_true(json_object_get(body, "started"));
    if (!strcmp(event, "host.state"))
        snprintf(to, size, "host %s: %s: %s%s", host, json_text(body, "state"), state_reason(json_text(body, "state")),
                 json_is_true(json_object_get(body, "quarantined"))
                     ? "; it is quarantined, as it died three times in an hour: it accepts no guests until `botella host release`" : "");
    else if (!strcmp(event, "failover.guest"))
        snprintf(to, size, "guest %s was down (desired state: running): %s %s%s%s%s", guest, started ? "started" : "not started",
                 json_object_get(body, "to") ? "on " : "", json_object_get(body, "to") ? json_text(body, "to") : "anywhere",
                 started ? "" : ": ", started ? "" : json_text(body, "why"));
    else if (!strcmp(event, "failover.unseen"))
        unseen_text(body, to, size);
    else if (!strcmp(event, "migrate.failed"))
        failed_migration_text(body, to, size);
    else if (!strcmp(event, "migrate.copying"))
        snprintf(to, size, "guest %s: its memory is being copied to %s", guest,
                 json_text(body, "to"));
    else if (!strcmp(event, "migrate.done"))
        snprintf(to, size, "guest %s was migrated to %s", guest, json_text(body, "to"));
    else if (!strcmp(event, "migrate.arrived"))
        snprintf(to, size, "guest %s was migrated here from %s", guest, json_text(body, "from"));
    else if (!strcmp(event, "volume.host"))
        snprintf(to, size, "volume %s: host %s (slot %lld): %s", json_text(body, "volume"), host, json_number(body, "slot"),
                 slot_event(json_text(body, "what")));
    else
        snprintf(to, size, "%s %s", strcmp(guest, "-") ? guest : host, event);
    return to;
}

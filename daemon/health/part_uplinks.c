/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Moves guests away from this host while their uplink is down here and up on another host. */
#include "daemon/parts.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/table.h"
#include "daemon/inventory/inventory.h"
#include "daemon/local/guests.h"
#include "daemon/peers/reach.h"
#include "daemon/plan/plan.h"
#include "daemon/settings/settings.h"
#include "daemon/zones/uplinks.h"
#include "daemon/zones/zones.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define SECTION "uplinks" /* settings: { ZONE: { stay: true } } */
#define MOVE_AFTER_MS 10000
#define RETRY_MS 30000
#define SETTLED_MS 3600000 /* until a guest that was moved may be moved again */

/* Guests are known by their keys in the inventory. */
struct uplinks {
    struct guests *guests; /* NULL: closed, and freed when the move ends */
    json_t *cut_off;       /* { KEY: { guest, volume, zone, bridge, due_ms } } */
    json_t *before;        /* the same of the last tick */
    json_t *moved;         /* { KEY: when } */
    json_t *moving;        /* one at a time */
    char key[INVENTORY_KEY_SIZE];
};

/* --- moving guests away ----------------------------------------------------------------------- */

static void
end_move(struct uplinks *uplinks)
{
    json_object_set_new(uplinks->moving, "due_ms",
                        json_integer((json_int_t)clock_now_ms() + RETRY_MS));
    json_decrefp(&uplinks->moving);
    if (uplinks->guests)
        return;
    json_decref(uplinks->cut_off);
    json_decref(uplinks->moved);
    free(uplinks);
}

static void
on_migrated(void *data, const struct rpc_answer *answer)
{
    struct uplinks *uplinks = data;
    if (answer->error)
        log_warn("guest %s stays without its uplink: %s", json_str(uplinks->moving, "guest"),
                 answer->message);
    else
        json_object_set_new(uplinks->moved, uplinks->key, json_integer((json_int_t)clock_now_ms()));
    end_move(uplinks);
}

static void
on_planned(void *data, json_t *moves)
{
    struct uplinks *uplinks = data;
    struct agent *agent = uplinks->guests ? uplinks->guests->agent : NULL;
    const struct rpc_peer peer = { .kind = RPC_PEER_LOCAL, .uid = geteuid(), .user = "botellad" };
    const char *to = json_str(json_array_get(moves, 0), "to"),
               *volume = json_str(uplinks->moving, "volume");
    const char *guest = json_str(uplinks->moving, "guest"),
               *bridge = json_str(uplinks->moving, "bridge");
    if (!agent || !uplinks_has_link(inventory_table_host(agent->known, to), volume, bridge)) {
        end_move(uplinks);
        return;
    }
    log_note("guest %s: migrating to host %s, as the uplink of bridge %s is down", guest, to,
             bridge);
    rpc_verbs_call(agent->client_verbs, "guest.migrate",
                   notice_values("guest", guest, "volume", volume, "from", agent->host.name, "to",
                                 to),
                   &peer, &(struct rpc_callback){ .done = on_migrated, .data = uplinks }, NULL);
}

static bool
may_move(const struct agent *agent, const struct inventory_table *table, const char *key,
         const json_t *guest)
{
    for (size_t i = 0; i < table->host_count; i++)
        if (table->hosts[i].reachable &&
            json_object_get(json_object_get(table->hosts[i].report, "uplink_moves"), key))
            return false;
    return (json_int_t)clock_now_ms() >= json_number(guest, "due_ms") &&
           !json_flag(settings_get(agent->settings, SECTION, json_text(guest, "zone")), "stay");
}

static void
survey_guest(void *arg, struct guest *guest)
{
    struct uplinks *uplinks = arg;
    const struct volume *volume = guests_volume_of(uplinks->guests, guest);
    const struct qemu_config *running = guest_resolved(guest);
    char key[INVENTORY_KEY_SIZE];
    struct tap_port port;
    if (!volume || !running ||
        !zones_is_cut_off(uplinks->guests->agent, volume->zone, &running->conf, &port))
        return;
    snprintf(key, sizeof key, "%s/%s", volume->uuid, guest_name(guest));
    json_t *old = json_object_get(uplinks->before, key);
    json_object_set_new(uplinks->cut_off, key,
                        json_says(old, "bridge", port.bridge)
                            ? json_incref(old)
                            : notice_values("guest", guest_name(guest), "volume", volume->uuid,
                                            "zone", volume->zone, "bridge", port.bridge, "due_ms",
                                            clock_now_ms() + MOVE_AFTER_MS));
}

static void
on_tick(void *self, const struct inventory_table *table)
{
    struct uplinks *uplinks = self;
    struct guests *guests = uplinks->guests;
    const char *key;
    json_t *item;
    void *next;
    uplinks->before = uplinks->cut_off;
    uplinks->cut_off = json_object();
    guest_host_each(guests->host, survey_guest, uplinks);
    json_decrefp(&uplinks->before);
    json_object_foreach_safe(uplinks->moved, next, key, item)
        if (clock_now_ms() - (uint64_t)json_integer_value(item) >= SETTLED_MS)
            json_object_del(uplinks->moved, key);
    json_object_foreach(uplinks->moving || guests->shutting_down ? NULL : uplinks->cut_off, key,
                        item) {
        if (!may_move(guests->agent, table, key, item))
            continue;
        uplinks->moving = json_incref(item);
        snprintf(uplinks->key, sizeof uplinks->key, "%s", key);
        if (plan_moves(guests->plan, json_str(item, "guest"), NULL, on_planned, uplinks))
            json_decrefp(&uplinks->moving);
        return;
    }
}

/* --- the part --------------------------------------------------------------------------------- */

static void
add_report(void *self, json_t *report)
{
    const struct uplinks *uplinks = self;
    const char *key;
    json_t *item;
    json_object_foreach(uplinks->cut_off, key, item)
        json_object_set(json_object_get(json_object_get(report, "guests"), key), "cut_off",
                        json_object_get(item, "bridge"));
    json_object_set_new(report, "uplink_moves", json_copy(uplinks->moved));
}

static void
on_set(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    const char *zone = json_str(args, "zone"), *mode = rpc_args_text(args, "mode");
    bool stay = mode ? !strcmp(mode, "stay")
                     : json_flag(settings_get(agent->settings, SECTION, zone), "stay");
    int error;
    if (!zones_check_name(agent, request, zone))
        return;
    if (mode && !stay && strcmp(mode, "migrate") != 0)
        rpc_request_error(request, -EINVAL, "the mode is migrate or stay, not \"%.64s\"", mode);
    else if (mode && (error = settings_set(agent->settings, SECTION, zone,
                                           json_pack("{s:b}", "stay", stay))))
        rpc_request_error(request, error, "nothing was changed: %s", settings_strerror(error));
    else
        rpc_request_result(request, notice_values("zone", zone, "mode", stay ? "stay" : "migrate"));
}

static int
open_part(struct agent *agent, void **ret_self)
{
    struct guests *guests = agent->guests;
    int error = guests && agent->settings
                    ? rpc_verbs_add(agent->verbs, "zone.uplink", on_set, agent)
                    : -ENOENT;
    struct uplinks *uplinks = error ? NULL : malloc(sizeof *uplinks);
    if (!uplinks)
        return error ? error : -ENOMEM;
    *uplinks = (struct uplinks){ guests, .moved = json_object() };
    *ret_self = uplinks;
    return 0;
}

static void
close_part(void *self)
{
    struct uplinks *uplinks = self;
    uplinks->guests = NULL;
    if (!uplinks->moving)
        end_move(uplinks);
}

const struct agent_part part_uplinks = {
    .name = "uplinks",
    .open = open_part,
    .close = close_part,
    .report = add_report,
    .inventory = on_tick,
};

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps this host's guests on their networks.  A tap that has lost its bridge is attached again,
 * and guests are moved away while their uplink is down here and up on another host: by
 * migration, or else as isolation.h says.
 */
#include "daemon/parts.h"

#include "base/clock.h"
#include "base/json_member.h"
#include "base/log.h"
#include "base/text.h"
#include "daemon/health/isolation.h"
#include "daemon/inventory/inventory.h"
#include "daemon/local/guests.h"
#include "daemon/peers/reach.h"
#include "daemon/plan/plan.h"
#include "daemon/settings/settings.h"
#include "daemon/zones/uplinks.h"
#include "daemon/zones/zones.h"
#include "hypervisor/devices/guest_nic.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define MOVE_AFTER_MS 10000 /* from the loss of the uplink */
#define RETRY_MS 30000      /* from the end of an attempt to move a guest */
#define SETTLED_MS 120000   /* until a guest that was moved may be moved again */

/* A guest that runs here on a bridge whose uplink is down. */
struct cut_off {
    struct cut_off *next;
    char key[INVENTORY_KEY_SIZE]; /* in the inventory */
    char name[64];
    char volume[37]; /* a UUID */
    char zone[64];
    char bridge[IFNAMSIZ];
    uint64_t since_ms;
    uint64_t due_ms; /* when to try to move it */
    bool is_moving;
};

struct uplinks {
    struct guests *guests;   /* NULL: the part has closed, and the end of the move frees this */
    struct cut_off *cut_off; /* as of the last tick */
    json_t
        *moved; /* "uplink_moves" of this host's report: { KEY: when it was moved away, in ms } */
    bool busy;  /* a move is in progress; there is one at a time */
    struct cut_off moving; /* its guest: a copy, as the guest may leave the list meanwhile */
    struct isolation *isolation;
};

/* A pass over this host's guests, which makes the list anew. */
struct survey {
    struct guests *guests;
    const struct cut_off *before; /* the old list */
    struct cut_off **end;         /* of the new one */
};

static void
free_list(struct cut_off *list)
{
    while (list) {
        struct cut_off *next = list->next;
        free(list);
        list = next;
    }
}

static void
free_uplinks(struct uplinks *uplinks)
{
    free_list(uplinks->cut_off);
    json_decref(uplinks->moved);
    free(uplinks);
}

static void
reattach(void *links, struct guest *guest)
{
    guest_nic_reattach(guest, links);
    guest_nic_follow_mtus(guest, links);
}

/* --- moving guests away ----------------------------------------------------------------------- */

static void
end_move(struct uplinks *uplinks)
{
    if (!uplinks->guests) {
        free_uplinks(uplinks);
        return;
    }

    uplinks->busy = false;
    for (struct cut_off *guest = uplinks->cut_off; guest; guest = guest->next) {
        if (guest->is_moving) {
            guest->is_moving = false;
            guest->due_ms = clock_now_ms() + RETRY_MS;
        }
    }
}

static void
on_migrated(void *data, const struct rpc_answer *answer)
{
    struct uplinks *uplinks = data;
    const struct cut_off *guest = &uplinks->moving;

    if (answer->error)
        log_warn("guest %s stays without its uplink: %s", guest->name, answer->message);
    else
        json_object_set_new(uplinks->moved, guest->key, json_integer((json_int_t)clock_now_ms()));
    end_move(uplinks);
}

static void
on_planned(void *data, json_t *moves)
{
    struct uplinks *uplinks = data;
    if (!uplinks->guests) {
        end_move(uplinks);
        return;
    }

    struct agent *agent = uplinks->guests->agent;
    const struct cut_off *guest = &uplinks->moving;
    const char *to = json_str(json_array_get(moves, 0), "to");
    if (!uplinks_has_link(inventory_table_host(agent->known, to), guest->volume, guest->bridge) ||
        uplinks_spares_standby(agent, to, clock_now_ms() - guest->since_ms)) {
        end_move(uplinks);
        return;
    }

    log_note("guest %s: migrating to host %s, as the uplink of bridge %s is down", guest->name, to,
             guest->bridge);

    const struct rpc_peer peer = { .kind = RPC_PEER_LOCAL, .uid = geteuid(), .user = "botellad" };
    const struct rpc_callback callback = { .done = on_migrated, .data = uplinks };
    json_t *args = notice_values("guest", guest->name, "volume", guest->volume, "from",
                                 agent->host.name, "to", to);
    rpc_verbs_call(agent->client_verbs, "guest.migrate", args, &peer, &callback, NULL);
}

static void
begin_move(struct uplinks *uplinks, struct cut_off *guest)
{
    guest->is_moving = true;
    uplinks->busy = true;
    uplinks->moving = *guest;
    uplinks->moving.next = NULL;

    int error = plan_moves(uplinks->guests->plan, guest->name, NULL, on_planned, uplinks);
    if (error) {
        /* The next tick tries again. */
        guest->is_moving = false;
        uplinks->busy = false;
    }
}

/* Keeps a guest from going back and forth between hosts whose uplinks fail by turns. */
static bool
was_moved_lately(const struct inventory_table *table, const char *key)
{
    for (size_t i = 0; i < table->host_count; i++)
        if (table->hosts[i].reachable &&
            json_object_get(json_object_get(table->hosts[i].report, "uplink_moves"), key))
            return true;
    return false;
}

static bool
may_move(const struct agent *agent, const struct inventory_table *table,
         const struct cut_off *guest)
{
    return !was_moved_lately(table, guest->key) && clock_now_ms() >= guest->due_ms &&
           !uplinks_zone_stays(agent, guest->zone);
}

static void
survey_guest(void *arg, struct guest *guest)
{
    struct survey *survey = arg;
    const struct volume *volume = guests_volume_of(survey->guests, guest);
    const struct qemu_config *running = guest_resolved(guest);
    struct tap_port port;
    if (!volume || !running)
        return;
    if (!zones_is_cut_off(survey->guests->agent, volume->zone, &running->conf, &port))
        return;

    struct cut_off *found = malloc(sizeof *found);
    if (!found)
        return;

    *found = (struct cut_off){ .since_ms = clock_now_ms(),
                               .due_ms = clock_now_ms() + MOVE_AFTER_MS };
    snprintf(found->key, sizeof found->key, "%s/%s", volume->uuid, guest_name(guest));
    snprintf(found->name, sizeof found->name, "%s", guest_name(guest));
    text_copy(found->volume, volume->uuid);
    text_copy(found->zone, volume->zone);
    text_copy(found->bridge, port.bridge);

    /* A guest that was already cut off from this bridge goes on where it was. */
    for (const struct cut_off *old = survey->before; old; old = old->next) {
        if (strcmp(old->key, found->key) == 0 && strcmp(old->bridge, found->bridge) == 0) {
            *found = *old;
            found->next = NULL;
            break;
        }
    }

    *survey->end = found;
    survey->end = &found->next;
}

static void
survey_guests(struct uplinks *uplinks)
{
    struct cut_off *list = NULL;
    struct survey survey = { .guests = uplinks->guests, .before = uplinks->cut_off, .end = &list };

    guest_host_each(uplinks->guests->host, survey_guest, &survey);
    free_list(uplinks->cut_off);
    uplinks->cut_off = list;
}

static void
forget_settled_moves(struct uplinks *uplinks)
{
    const char *key;
    json_t *when;
    void *next;

    json_object_foreach_safe(uplinks->moved, next, key, when)
        if (clock_now_ms() - (uint64_t)json_integer_value(when) >= SETTLED_MS)
            json_object_del(uplinks->moved, key);
}

static void
on_tick(void *self, const struct inventory_table *table)
{
    struct uplinks *uplinks = self;

    guest_host_each(uplinks->guests->host, reattach, zones_links(uplinks->guests->agent));
    survey_guests(uplinks);
    forget_settled_moves(uplinks);
    isolation_tick(uplinks->isolation);
    if (uplinks->busy || uplinks->guests->shutting_down)
        return;

    for (struct cut_off *guest = uplinks->cut_off; guest; guest = guest->next) {
        if (may_move(uplinks->guests->agent, table, guest)) {
            begin_move(uplinks, guest);
            return;
        }
    }
}

/* --- the part --------------------------------------------------------------------------------- */

static void
add_report(void *self, json_t *report)
{
    const struct uplinks *uplinks = self;
    const json_t *guests = json_object_get(report, "guests");

    for (const struct cut_off *guest = uplinks->cut_off; guest; guest = guest->next)
        json_object_set_new(json_object_get(guests, guest->key), "cut_off",
                            rpc_json_text(guest->bridge));
    json_object_set_new(report, "uplink_moves", json_copy(uplinks->moved));
}

static void
answer_mode(struct rpc_request *request, const char *zone, bool stays)
{
    rpc_request_result(request, notice_values("zone", zone, "mode", stays ? "stay" : "migrate"));
}

/* zone.uplink: sets a zone's mode, or only shows it if none is given. */
static void
on_set(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    const char *zone = json_str(args, "zone");
    const char *mode = rpc_args_text(args, "mode");

    if (!zones_check_name(agent, request, zone))
        return;
    if (!mode) {
        answer_mode(request, zone, uplinks_zone_stays(agent, zone));
        return;
    }

    bool stays = strcmp(mode, "stay") == 0;
    if (!stays && strcmp(mode, "migrate") != 0) {
        rpc_request_error(request, -EINVAL, "the mode is migrate or stay, not \"%.64s\"", mode);
        return;
    }

    int error = settings_set(agent->settings, UPLINKS_SECTION, zone,
                             json_pack("{s:b}", "stay", stays));
    if (error)
        rpc_request_error(request, error, "nothing was changed: %s", settings_strerror(error));
    else
        answer_mode(request, zone, stays);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    if (!agent->guests || !agent->settings)
        return -ENOENT;

    int error = rpc_verbs_add(agent->verbs, "zone.uplink", on_set, agent);
    if (error)
        return error;

    struct uplinks *uplinks = malloc(sizeof *uplinks);
    if (!uplinks)
        return -ENOMEM;

    *uplinks = (struct uplinks){ .guests = agent->guests, .moved = json_object() };
    error = isolation_open(agent->guests, &uplinks->isolation);
    if (error) {
        free_uplinks(uplinks);
        return error;
    }

    *ret_self = uplinks;
    return 0;
}

static void
close_part(void *self)
{
    struct uplinks *uplinks = self;

    isolation_close(uplinks->isolation);
    uplinks->guests = NULL;
    if (!uplinks->busy)
        free_uplinks(uplinks);
}

const struct agent_part part_uplinks = {
    .name = "uplinks",
    .open = open_part,
    .close = close_part,
    .report = add_report,
    .inventory = on_tick,
};

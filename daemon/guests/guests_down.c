/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A command for a guest that is not running here.  The dispatcher has found no other host that runs
 * it.  `stop` and `shutdown` still have work to do if failover is waiting to start it, and
 * `stop` if it is suspended.
 */
#include "daemon/guests/guests_private.h"

#include "base/clock.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/inventory/inventory.h"
#include "daemon/snapshots/snapshots.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DISMISS_MS 3000 /* long enough for each host to see the dismissal at a tick */

/* One such command.  It is freed when the request is answered or handed on. */
struct down {
    struct guests *guests;
    struct rpc_request *request;
    json_t *args; /* the request's */
    char guest[GUEST_NAME_SIZE], volume[37];
};

/* Calls the daemon of the guest's volume.  Takes over 'args', also if it fails. */
static int
call_volume(struct down *down, const char *verb, json_t *args,
            void (*done)(void *data, const struct rpc_answer *answer))
{
    struct volumes *volumes = down->guests->agent->volumes;
    struct volume *volume = volumes ? volumes_find(volumes, down->volume) : NULL;
    const struct rpc_callback callback = { .done = done, .data = down };
    if (volume)
        return volume_call(volume, verb, args, SHOW_MS, &callback);
    json_decref(args);
    return -ENODEV;
}

static void
on_stopped(void *arg, int error, const char *why)
{
    struct down *down = arg;
    if (error)
        rpc_request_error(down->request, error, "guest %s: %s", down->guest, why);
    else
        rpc_request_result(down->request,
                           json_pack("{s:s, s:s}", "guest", down->guest, "state", "stopped"));
    free(down);
}

/* Failover may have begun to start the guest on this host meanwhile.  Returns whether it has. */
static bool
stop_if_starting(struct down *down)
{
    char why[GUEST_WHY_SIZE] = "";
    struct guest *guest = guest_find(down->guests->host, down->guest);
    const struct volume *volume = guest ? guests_volume_of(down->guests, guest) : NULL;
    if (!volume || strcmp(volume->uuid, down->volume) != 0 || guest_is_down(guest) ||
        guest_machine_is_leftover(guest_machine(guest)))
        return false;

    int error = guest_wish_by(guest, GUEST_EV_STOP, "botella stop", on_stopped, down, why,
                              sizeof why);
    if (error) {
        rpc_request_error(down->request, error, "%s", why);
        free(down);
    }
    return true;
}

static void
on_unwanted(void *data, const struct rpc_answer *answer)
{
    struct down *down = data;
    if (stop_if_starting(down))
        return;
    if (answer->error)
        rpc_request_error(down->request, answer->error,
                          "guest %s is down, but failover may still start it: %s", down->guest,
                          answer->message);
    else if (strcmp(rpc_request_verb(down->request), "guest.stop") == 0)
        snapshots_stop(down->guests->agent, down->request, down->guest, down->volume, true);
    else
        rpc_request_result(down->request,
                           json_pack("{s:s, s:s}", "guest", down->guest, "state", "stopped"));
    free(down);
}

static void
set_unwanted(struct down *down)
{
    json_t *args = json_pack("{s:s, s:s, s:s}", "name", down->guest, "wanted", "stopped", "by",
                             "botella stop");
    int error = call_volume(down, "guest.set_wanted", args, on_unwanted);
    if (error)
        on_unwanted(down, &(struct rpc_answer){ .error = error,
                                                .message = "its volume does not respond" });
}

/* Has all hosts drop their automatic start of the guest, or its failure.  Returns whether any had
 * one. */
static bool
dismiss(const struct down *down)
{
    const struct inventory_table *table = inventory_table(down->guests->agent->inventory);
    const struct inventory_entry *entry = inventory_table_find(table, down->volume, down->guest);
    if (!entry)
        return false;

    bool has_start = inventory_down(table, entry, "failed") ||
                     inventory_down(table, entry, "pending") ||
                     run_record_is_failure(entry->guest.record.by);
    if (!has_start)
        return false;

    char key[INVENTORY_KEY_SIZE];
    json_object_set_new(down->guests->dismissed, inventory_key(entry, key),
                        json_integer((json_int_t)clock_now_ms() + DISMISS_MS));
    return true;
}

/* Decides by the guest's run record what is left to do for the command. */
static void
on_record(void *data, const struct rpc_answer *answer)
{
    struct down *down = data;
    const char *verb = rpc_request_verb(down->request);
    const json_t *record = answer->result;
    bool stops = strcmp(verb, "guest.stop") == 0 || strcmp(verb, "guest.shutdown") == 0;
    bool was_pending = false;

    if (stops) {
        if (stop_if_starting(down))
            return;
        was_pending = dismiss(down);
    }

    const json_t *owner = json_object_get(record, "owner");
    if (!json_flag(owner, "alive"))
        owner = json_object_get(record, "other"); /* its source died in a hand-over */
    bool is_taken = json_flag(owner, "alive") && !json_flag(record, "mine");
    bool needs_stop_recorded = (was_pending && !answer->error) ||
                               json_says(record, "wanted", "running") ||
                               run_record_is_failure(json_str(record, "wanted_by"));

    if (answer->error && answer->error != -ENOENT) {
        rpc_request_error(down->request, answer->error, "cannot tell where guest %s runs: %s",
                          down->guest, answer->message);
    } else if (is_taken) {
        rpc_request_error(down->request, -EBUSY, "host %s has just taken guest %s; try again",
                          json_text(owner, "host"), down->guest);
    } else if (stops && needs_stop_recorded) {
        set_unwanted(down);
        return;
    } else if (was_pending) {
        on_unwanted(down, &(struct rpc_answer){ 0 });
        return;
    } else if (strcmp(verb, "guest.resume") == 0) {
        snapshots_resume(down->guests->agent, down->request, down->args, down->volume);
    } else if (strcmp(verb, "guest.stop") == 0) {
        snapshots_stop(down->guests->agent, down->request, down->guest, down->volume, false);
    } else {
        rpc_request_error(down->request, BOT_ENOTRUNNING, "guest %s is not running", down->guest);
    }
    free(down);
}

void
guests_not_running(void *context, struct rpc_request *request, json_t *args)
{
    struct guests *guests = context;
    const struct guest *guest = guest_find(guests->host, json_str(args, "guest"));
    const struct volume *volume = guest ? guests_volume_of(guests, guest) : NULL;
    struct down *down = volume ? malloc(sizeof *down) : NULL;
    if (!down) {
        rpc_request_error(request, BOT_ENOTRUNNING, "guest %s is not running",
                          json_text(args, "guest"));
        return;
    }

    *down = (struct down){ .guests = guests, .request = request, .args = args };
    text_copy(down->guest, guest_name(guest));
    text_copy(down->volume, volume->uuid);

    int error = call_volume(down, "guest.show", json_pack("{s:s}", "name", guest_name(guest)),
                            on_record);
    if (error)
        on_record(down,
                  &(struct rpc_answer){ .error = error, .message = "its volume does not respond" });
}

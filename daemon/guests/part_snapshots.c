/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Snapshots and clones of guests, on the host that runs the guest if there is one, and the definitions that go with them.
 *
 *      dispatcher -> snapshot.list of the volume -> its snapshot.create, delete, diff, clone or rollback
 *
 * All but list and diff hold the guest's lock (guest_lock.h), so its disks and its definition change together.
 * A guest with an agent has its file systems frozen around snapshot.create.
 *
 * What spans several of these calls (notes, memory, the tree) is in daemon/snapshots/, which gets the verbs first.
 *
 * The volume's daemon decides, by its locks; what is said here before is for people.
 */
#include "daemon/parts.h"

#include "base/file.h"
#include "base/log.h"
#include "base/read_batch.h"
#include "base/runner.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "base/time_limit.h"
#include "daemon/dispatch/maximums.h"
#include "daemon/guests/snapshot_args.h"
#include "daemon/guests/snapshot_call.h"
#include "daemon/guests/snapshot_point.h"
#include "daemon/inventory/inventory.h"
#include "daemon/monitor/monitor.h"
#include "daemon/sites/sites.h"
#include "daemon/snapshots/snapshots.h"
#include "hypervisor/change/move_records.h"
#include "hypervisor/conf/guest_clone.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/conf/guest_update.h"
#include "hypervisor/guest_agent.h"
#include "hypervisor/guest_memory.h"
#include "hypervisor/guest_snapshot.h"
#include "hypervisor/snapshot_tree.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define LIST_MS 10000
#define FREEZE_TIMEOUT_S 30

static const char *const verbs[] = {
    "snapshot.create", "snapshot.list", "snapshot.delete", "snapshot.diff", "snapshot.rollback", "snapshot.clone",
};

struct ask {
    struct snapshots *part;             /* not after an error: it may be closed */
    struct agent *agent;
    struct rpc_request *request;
    json_t *args;
    const char *verb;
    char guest[64], snapshot[64];
    unsigned next;                      /* volume to be looked at */
    char asked[37];                     /* the one that is */
    char label[64], uuid[37], mount_point[VOLUME_PATH_SIZE];    /* the guest's volume; "" until it is found */
    char folder[VOLUME_PATH_SIZE + 72];
    json_t *list;                       /* its snapshots */
    char *text;                         /* clone, rollback: the definition to write; NULL: none */
    int error;                          /* of the worker */
    char why[1024];
    json_t *result;
    bool has_definition;                /* create, rollback: guest.conf was saved, restored */
    bool is_restoring;                  /* the reason of 'error' */
    bool was_active, wants_freeze;      /* create */
    struct freeze freeze;
    enum guest_freeze freeze_mode;      /* of the guest if it runs here with an agent; else GUEST_FREEZE_AUTO */
    void (*work)(void *data), (*worked)(void *data);    /* waits for the lock, reads or writes definitions */
    bool asked_lock, is_lent;           /* the lock is the loan's */
    struct guest_lock *lock;
    struct snapshot_loan *loan;         /* NULL: the call is not part of another one */
    json_t *effects;                    /* rollback: see guest_snapshot_load() */
    json_t *pairings;                   /* clone, rollback */
    struct site_arrival arrival;        /* the same, if the snapshot is a point of replication */
};

static void
ask_free(void *data)
{
    struct ask *ask = data;
    freeze_abandon(&ask->freeze);
    guest_unlock_soon(ask->is_lent ? NULL : ask->lock);
    json_decref(ask->effects);
    json_decref(ask->pairings);
    site_arrival_clear(&ask->arrival);
    json_decref(ask->args);
    json_decref(ask->list);
    json_decref(ask->result);
    free(ask->text);
    free(ask);
}

#define REFUSE(ask, error, ...)                                                                                          \
    do {                                                                                                                \
        rpc_request_error((ask)->request, (error), __VA_ARGS__);                                                        \
        ask_free(ask);                                                                                                  \
    } while (0)

static bool
is(const struct ask *ask, const char *verb)
{
    return strcmp(ask->verb, verb) == 0;
}

static int
run_work(void *data)
{
    struct ask *ask = data;
    bool batched = ask->lock && is(ask, "snapshot.create");     /* the batch begins after the lock was taken */
    if (batched) {
        read_batch_begin(ask->mount_point);
        read_batch_guest(ask->mount_point, ask->guest);
    }
    ask->work(ask);
    if (batched)
        read_batch_end(ask->mount_point);
    return 0;
}

static void
on_worked(void *data, const struct rpc_answer *outcome)
{
    struct ask *ask = data;
    if (outcome->error)
        REFUSE(ask, outcome->error, "%s", outcome->message);
    else
        ask->worked(ask);
}

static void
submit(struct ask *ask, void (*work)(void *data), void (*done)(void *data))
{
    ask->work = work;
    ask->worked = done;
    run_start(&ask->part->runner, &(struct run_config){ ask, on_worked, ask->request, .thread = { run_work, .drop = ask_free } });
}

/* --- doing it ------------------------------------------------------------------------------------------------------------------ */

static void
tell(const struct ask *ask)
{
    static const struct { const char *verb; enum event_kind event; } events[] = {
        { "snapshot.create", EVENT_GUEST_SNAPSHOT },
        { "snapshot.delete", EVENT_GUEST_SNAPSHOT_DELETED },
        { "snapshot.rollback", EVENT_GUEST_ROLLBACK },
        { "snapshot.clone", EVENT_GUEST_CLONED },
    };
    const char *what = is(ask, "snapshot.clone") ? rpc_args_text(ask->args, "to") : ask->snapshot;
    for (size_t i = 0; i < ARRAY_SIZE(events); i++)
        if (is(ask, events[i].verb) && (!ask->is_lent || is(ask, "snapshot.rollback") || strcmp(what, GUEST_SUSPENDED)))
            agent_event(ask->agent, events[i].event,
                        notice_values("guest", ask->guest, "volume", ask->label, "what", what));
}

static void
add_consistency(const struct ask *ask, json_t *result)
{
    bool quiesced = ask->wants_freeze && !ask->freeze.why[0];
    const char *consistency = quiesced ? "quiesced" : ask->was_active ? "crash-consistent" : "stopped";
    json_object_set_new(result, "quiesced", json_boolean(quiesced));
    json_object_set_new(result, "consistency", json_string(consistency));
    if (quiesced)
        json_object_set_new(result, "frozen_ms", json_integer((json_int_t)ask->freeze.frozen_ms));
    else if (ask->wants_freeze)
        json_object_set_new(result, "quiesce_error", rpc_json_text(ask->freeze.why));
}

static void
finish(struct ask *ask)
{
    json_t *result = json_is_object(ask->result) ? json_incref(ask->result) : json_object();
    if (json_is_array(ask->result))
        json_object_set(result, "files", ask->result);
    json_object_set_new(result, "guest", json_string(ask->guest));
    json_object_set_new(result, "volume", json_string(ask->label));
    if (ask->snapshot[0])
        json_object_set_new(result, "snapshot", json_string(ask->snapshot));
    if (is(ask, "snapshot.clone"))
        json_object_set(result, "clone", json_object_get(ask->args, "to"));
    if (is(ask, "snapshot.create") || is(ask, "snapshot.rollback"))
        json_object_set_new(result, "definition", json_boolean(ask->has_definition));
    if (is(ask, "snapshot.create"))
        add_consistency(ask, result);
    if (is(ask, "snapshot.delete") && snapshot_delete_cost(ask->snapshot))
        json_object_set_new(result, "warning", json_string(snapshot_delete_cost(ask->snapshot)));
    json_object_update(result, ask->effects);
    snapshot_point_warn(&ask->arrival, result);
    tell(ask);
    rpc_request_result(ask->request, result);
    ask_free(ask);
}

/* Another host has the guest's disks: it was unreachable, or has just taken them. */
static void
owner_shown(void *data, const struct rpc_answer *answer)
{
    struct ask *ask = data;
    const char *host = rpc_args_text(json_object_get(answer->result, "owner"), "host");
    if (host && is(ask, "snapshot.rollback"))
        REFUSE(ask, BOT_ERUNNING, "guest %s runs on host %s: shut it down first", ask->guest, host);
    else if (host && strcmp(host, ask->agent->host.name) != 0 &&
             (!agent_is_connected(ask->agent, host) || agent_is_silent(ask->agent, host)))
        REFUSE(ask, -ENOTCONN, "guest %s runs on host %s, which cannot be reached", ask->guest, host);
    else
        REFUSE(ask, BOT_ELOCKED, "guest %s is moving to another host; try again", ask->guest);
}

static struct guest_snapshot
snapshot_of(const struct ask *ask)
{
    return (struct guest_snapshot){ ask->mount_point, ask->guest, ask->snapshot };
}

/* On the worker, after the volume has done its part. */
static void
define(void *data)
{
    struct ask *ask = data;
    const struct guest_snapshot snapshot = snapshot_of(ask);
    if (is(ask, "snapshot.clone")) {
        guest_unlock(ask->lock);        /* before that of the clone is taken */
        ask->lock = NULL;
        if (json_object_del(ask->result, "defined"))
            ask->error = guest_clone_define(ask->mount_point, rpc_args_text(ask->args, "to"), ask->text, ask->why, sizeof ask->why);
    } else if (is(ask, "snapshot.delete")) {
        guest_snapshot_forget(&snapshot);
        snapshot_tree_forget(ask->folder, ask->snapshot);
    } else if (is(ask, "snapshot.create")) {
        int error = guest_snapshot_save(&snapshot, json_object_get(ask->result, "files"));
        ask->has_definition = !error;
        ask->was_active = ask->was_active || guest_memory_is_suspended(ask->folder) > 0;
        if (error) {
            log_warn("guest %s: snapshot %s holds its disks, but not its guest.conf: %s", ask->guest, ask->snapshot,
                     bot_strerror(error));
            json_object_set_new(ask->result, "warning", json_sprintf("it has the disks, but not guest.conf: %s", bot_strerror(error)));
        }
    } else if (is(ask, "snapshot.rollback")) {
        char why[512] = "";
        ask->error = guest_snapshot_restore(ask->lock, ask->text, why, sizeof why);
        ask->has_definition = ask->text && !ask->error;
        if (ask->error)
            snprintf(ask->why, sizeof ask->why, "guest %s: its disks were rolled back, but not its guest.conf: %s; repeat the rollback",
                     ask->guest, why);
    }
    if (ask->lock && !ask->is_lent)
        guest_lock_allow_starts(ask->lock);
}

static void
defined(void *data)
{
    struct ask *ask = data;
    if (ask->error)
        REFUSE(ask, ask->error, "%s", ask->why);
    else
        finish(ask);
}

/* A freeze also ends when botellad stops, after this part and the volumes have closed. */
static bool
refuse_stopping(struct ask *ask, int error)
{
    if (ask->agent->volumes)
        return false;
    REFUSE(ask, error, "botellad is stopping");
    return true;
}

static void
submit_define(void *data)
{
    struct ask *ask = data;
    if (!refuse_stopping(ask, BOT_EUNKNOWN))
        submit(ask, define, defined);
}

static void
done(void *data, const struct rpc_answer *answer)
{
    struct ask *ask = data;
    if (answer->error)
        freeze_abandon(&ask->freeze);
    else if (ask->loan && ask->loan->taken)
        ask->loan->taken(ask->loan);
    struct volume *volume = answer->error == BOT_ELOCKED ? volumes_find(ask->agent->volumes, ask->uuid) : NULL;
    const struct rpc_callback callback = { .done = owner_shown, .data = ask };
    if (volume && !volume_call(volume, "guest.show", json_pack("{s:s}", "name", ask->guest), LIST_MS, &callback))
        return;
    if (answer->error == BOT_ERUNNING)
        REFUSE(ask, BOT_ERUNNING, "guest %s runs on host %s: shut it down first", ask->guest, ask->agent->host.name);
    else if (answer->error == -EBUSY)
        REFUSE(ask, -EBUSY, "guest %s: a disk of it is open, is being rolled back, or an earlier rollback was interrupted: %s", ask->guest,
               answer->message);
    else if (answer->error == -ENOENT && is(ask, "snapshot.create"))
        REFUSE(ask, -ENOENT, "guest %s: %s; a snapshot or suspend needs at least one disk image", ask->guest, answer->message);
    else if (answer->error == -E2BIG)
        REFUSE(ask, -E2BIG, "guest %s: there are more than 64 files in %s/vms/%s", ask->guest, ask->mount_point, ask->guest);
    else if (answer->error == -EEXIST && is(ask, "snapshot.clone"))
        REFUSE(ask, -EEXIST, "there is a guest %s on volume %s already", rpc_args_text(ask->args, "to"), ask->label);
    else if (answer->error == -EINVAL && is(ask, "snapshot.diff") && rpc_args_text(ask->args, "to"))
        REFUSE(ask, -EINVAL, "guest %s: snapshot %s is not newer than %s", ask->guest, rpc_args_text(ask->args, "to"), ask->snapshot);
    else if (answer->error)
        REFUSE(ask, answer->error, "guest %s: %s", ask->guest, answer->message);
    else {
        ask->result = json_deep_copy(answer->result);
        ask->was_active |= monitor_find_guest(ask->agent, ask->guest, ask->uuid) != NULL;
        ask->freeze.done = submit_define;
        if (is(ask, "snapshot.diff"))
            finish(ask);
        else if (!freeze_end(&ask->freeze))
            submit_define(ask);
    }
}

static void
act(struct ask *ask)
{
    struct volume *volume = volumes_find(ask->agent->volumes, ask->uuid);
    const struct rpc_callback callback = { .done = done, .data = ask };
    json_object_set_new(ask->args, "is_held", json_boolean(ask->loan && ask->loan->is_held));
    json_object_set_new(ask->args, "definition", json_string(ask->text ? ask->text : ""));
    json_object_set_new(ask->args, "point_conf", ask->arrival.text ? json_string(ask->arrival.text) : json_null());
    int error = volume ? snapshot_call(ask->agent, volume, ask->verb, json_copy(ask->args), &callback) : -ENODEV;
    if (error)
        REFUSE(ask, error, "guest %s: volume %s does not respond: %s", ask->guest, ask->label, bot_strerror(error));
    else
        rpc_request_progress(ask->request, json_pack("{s:{s:s, s:s, s:s, s:b}}", "begun", "guest", ask->guest, "volume", ask->label,
                                                     "snapshot", ask->snapshot, "running", true));
}

static void
frozen(void *data)
{
    if (!refuse_stopping(data, -ECANCELED))
        act(data);
}

void
snapshots_go(struct ask *ask, bool takes)
{
    if (!takes)
        REFUSE(ask, -ECANCELED, "cancelled");
    else
        frozen(ask);
}

/* A snapshot is taken even if the freeze fails; its result says so. */
static void
freeze_and_act(struct ask *ask)
{
    struct guest *guest = monitor_find_guest(ask->agent, ask->guest, ask->uuid);
    long long seconds = json_number(ask->args, "freeze_timeout");
    ask->was_active = guest != NULL;
    if (ask->loan && ask->loan->ready) {
        ask->loan->ready(ask->loan, ask, ask->snapshot);
        return;
    }
    ask->wants_freeze = guest && guest_has_agent(guest) && ask->freeze_mode != GUEST_FREEZE_NO &&
                        !json_is_true(json_object_get(ask->args, "no_quiesce"));
    ask->freeze = (struct freeze){ (uint32_t)(seconds ? seconds : FREEZE_TIMEOUT_S) * 1000, frozen, .arg = ask };
    if (!ask->wants_freeze || !guest_freeze(guest, ask->freeze_mode, &ask->freeze))
        act(ask);
}

/* --- the definition that a clone or a rollback needs ---------------------------------------------------------------------------- */

static const json_t *find(const struct ask *ask, const char *name);

/* On the worker. */
static void
prepare(void *data)
{
    struct ask *ask = data;
    struct guest_snapshot snapshot = snapshot_of(ask);
    const char *to = rpc_args_text(ask->args, "to");
    ask->error = guest_snapshot_check_restored(&snapshot, ask->why, sizeof ask->why);
    ask->is_restoring = ask->error != 0;
    if (ask->error)
        return;
    if (is(ask, "snapshot.create")) {
        if (!json_is_true(json_object_get(ask->args, "skip_luns")))
            ask->error = guest_snapshot_check_whole(&snapshot, ask->why, sizeof ask->why);
        return;
    }
    if (is(ask, "snapshot.rollback"))
        ask->effects = json_object();
    if (ask->snapshot[0])
        ask->error = snapshot_point_read(&snapshot, is(ask, "snapshot.clone"), ask->pairings, &ask->arrival, ask->why, sizeof ask->why);
    if (ask->snapshot[0] && !ask->error)
        ask->error = guest_snapshot_load(&snapshot, json_object_get(find(ask, ask->snapshot), "files"), &ask->text, ask->effects,
                                         ask->why, sizeof ask->why);
    /* mount.botella holds the run record for the disks only, and guest.conf follows. */
    if (!ask->error && ask->lock && is(ask, "snapshot.rollback") && !json_is_true(json_object_get(ask->args, "dry_run")) &&
        guest_lock_bar_starts(ask->lock))
        log_warn("guest %s: its folder cannot be marked; do not start it during the rollback", ask->guest);
    if (ask->error || !is(ask, "snapshot.clone"))
        return;
    CLEANUP_FREE char *saved = ask->text;
    ask->text = NULL;
    ask->error = guest_clone_text(ask->mount_point, ask->guest, saved, to, &ask->text, ask->why, sizeof ask->why);
}

static void
act_or_tell(struct ask *ask)
{
    if (!json_is_true(json_object_get(ask->args, "dry_run"))) {
        if (is(ask, "snapshot.create"))
            freeze_and_act(ask);
        else
            act(ask);
        return;
    }
    json_t *result = json_pack("{s:s, s:s, s:s, s:b}", "guest", ask->guest, "volume", ask->label, "snapshot", ask->snapshot,
                               "dry_run", true);
    if (is(ask, "snapshot.delete") && snapshot_delete_cost(ask->snapshot))
        json_object_set_new(result, "warning", json_string(snapshot_delete_cost(ask->snapshot)));
    json_object_update(result, ask->effects);
    snapshot_point_warn(&ask->arrival, result);
    if (ask->loan && !ask->loan->definition) {
        ask->loan->definition = ask->text;
        ask->text = NULL;
    }
    rpc_request_result(ask->request, result);
    ask_free(ask);
}

/* Other errors are for the rollback itself to find. */
static void
room_checked(void *data, const struct rpc_answer *answer)
{
    struct ask *ask = data;
    if (answer->error == -ENOSPC)
        REFUSE(ask, -ENOSPC, "guest %s: %s", ask->guest, answer->message);
    else
        act_or_tell(ask);
}

static bool
check_room(struct ask *ask)
{
    struct volume *volume = volumes_find(ask->agent->volumes, ask->uuid);
    return volume && is(ask, "snapshot.rollback") && json_is_true(json_object_get(ask->args, "dry_run")) &&
           !snapshot_call(ask->agent, volume, "snapshot.room", json_copy(ask->args), &(struct rpc_callback){ .done = room_checked, .data = ask });
}

static void
prepared(void *data)
{
    struct ask *ask = data;
    if (ask->is_restoring)
        REFUSE(ask, ask->error, "guest %s: %s", ask->guest, ask->why);
    else if (ask->error && is(ask, "snapshot.create"))
        REFUSE(ask, ask->error, "guest %s: %s; to take a snapshot of its other disks, use --skip-luns or --partial", ask->guest, ask->why);
    else if (ask->error)
        REFUSE(ask, ask->error, "guest %s cannot be %s: %s", ask->guest, is(ask, "snapshot.clone") ? "cloned" : "rolled back", ask->why);
    else if (!check_room(ask))
        act_or_tell(ask);
}

/* --- what can be said before ------------------------------------------------------------------------------------------------------ */

static const json_t *
find(const struct ask *ask, const char *name)
{
    size_t i;
    json_t *entry;
    json_array_foreach(ask->list, i, entry)
        if (strcmp(rpc_args_text(entry, "snapshot"), name) == 0)
            return entry;
    return NULL;
}

/* Refuses a snapshot that is not there, telling which are. */
static bool
refuse_missing(struct ask *ask, const char *name)
{
    char names[600] = "";
    size_t i, used = 0;
    json_t *entry;
    if (find(ask, name))
        return false;
    json_array_foreach(ask->list, i, entry)
        if (used < sizeof names - 80)
            used += (size_t)snprintf(names + used, sizeof names - used, "%s%s", i ? ", " : "", rpc_args_text(entry, "snapshot"));
    REFUSE(ask, -ENOENT, "guest %s has no snapshot %s; it has %s", ask->guest, name, *names ? names : "none");
    return true;
}

/* A name that nobody has given: the time, and what makes it the only one. */
static void
name_snapshot(struct ask *ask)
{
    char stamp[32];
    time_t now = time(NULL);
    struct tm utc;
    strftime(stamp, sizeof stamp, "%Y-%m-%dT%H%M%SZ", gmtime_r(&now, &utc));
    snprintf(ask->snapshot, sizeof ask->snapshot, "%s", stamp);
    for (unsigned n = 2; find(ask, ask->snapshot); n++)
        snprintf(ask->snapshot, sizeof ask->snapshot, "%s-%u", stamp, n);
    json_object_set_new(ask->args, "snapshot", json_string(ask->snapshot));
}

/* The guest's volume and snapshots are known. */
static void
proceed(struct ask *ask)
{
    const char *to = rpc_args_text(ask->args, "to");
    if (is(ask, "snapshot.list")) {
        rpc_request_result(ask->request, json_incref(ask->list));
        ask_free(ask);
        return;
    }
    if (is(ask, "snapshot.create")) {
        if (!ask->snapshot[0])
            name_snapshot(ask);
        else if (find(ask, ask->snapshot)) {
            REFUSE(ask, -EEXIST, "guest %s has a snapshot %s already", ask->guest, ask->snapshot);
            return;
        }
    } else if (ask->snapshot[0] && refuse_missing(ask, ask->snapshot)) {
        return;
    }
    if (is(ask, "snapshot.diff") && to && refuse_missing(ask, to))
        return;
    const struct inventory_table *table = inventory_table(ask->agent->inventory);
    const struct inventory_entry *entry = inventory_table_find(table, ask->uuid, ask->guest);
    bool whole = is(ask, "snapshot.create") && !json_is_true(json_object_get(ask->args, "partial"));
    const char *refusal = maximums_of_snapshots(ask->agent, ask->verb, ask->uuid, ask->snapshot, json_array_size(ask->list));
    if (refusal) {
        REFUSE(ask, BOT_EREFUSED, "%s", refusal);
    } else if (is(ask, "snapshot.rollback") && entry && inventory_holds(table, entry, table->self)) {
        REFUSE(ask, BOT_ERUNNING, "guest %s runs on host %s: shut it down first", ask->guest, table->self);
    } else if (!whole && !is(ask, "snapshot.clone") && !is(ask, "snapshot.rollback")) {
        act_or_tell(ask);
    } else {
        ask->pairings = whole ? NULL : sites_copy_pairings(ask->agent);
        submit(ask, prepare, prepared);
    }
}

/* --- finding the guest ------------------------------------------------------------------------------------------------------------ */

static void look(struct ask *ask);

static void
looked(void *data, const struct rpc_answer *answer)
{
    struct ask *ask = data;
    if (answer->error && answer->error != -ENOENT) {
        REFUSE(ask, answer->error, "guest %s: %s", ask->guest, answer->message);
        return;
    }
    const struct volume *volume = volumes_find(ask->agent->volumes, ask->asked);
    if (!answer->error && volume) {
        if (ask->uuid[0]) {
            REFUSE(ask, BOT_EREFUSED, "guest %s is on volumes %s and %s: choose one with --volume", ask->guest, ask->label, volume->label);
            return;
        }
        text_copy(ask->label, volume->label);
        text_copy(ask->uuid, volume->uuid);
        text_copy(ask->mount_point, volume->mount_point);
        snprintf(ask->folder, sizeof ask->folder, "%s/vms/%s", volume->mount_point, ask->guest);
        if (ask->loan) {
            text_copy(ask->loan->volume, volume->uuid);
            text_copy(ask->loan->mount_point, volume->mount_point);
        }
        ask->list = json_incref(answer->result);
    }
    look(ask);
}

/* agent.freeze applies without a restart. */
static void
read_freeze_mode(struct ask *ask)
{
    char path[sizeof ask->mount_point + sizeof ask->guest + 32];
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    snprintf(path, sizeof path, "%s/vms/%s/" GUEST_CONF_NAME, ask->mount_point, ask->guest);
    if (conf && !guest_conf_read(path, NULL, conf))
        ask->freeze_mode = guest_freeze_mode(conf);
}

/* On the worker. */
static void
take_lock(void *data)
{
    struct ask *ask = data;
    if (!ask->is_lent)
        ask->error = guest_lock(ask->mount_point, ask->guest, &ask->lock, ask->why, sizeof ask->why);
    if (ask->error == -ENOSPC && is(ask, "snapshot.delete"))
        ask->error = 0;
    else if (!ask->error)
        ask->error = guest_conf_confirm(guest_lock_folder(ask->lock), rpc_args_text(ask->args, GUEST_CONF_CHECKED), ask->snapshot[0],
                                        ask->why, sizeof ask->why);
    if (!ask->error)
        ask->error = move_check_snapshot_call(ask->mount_point, ask->guest, ask->verb, ask->snapshot, ask->why, sizeof ask->why);
    if (!ask->error && ask->freeze_mode != GUEST_FREEZE_AUTO)
        read_freeze_mode(ask);
}

/* Its snapshots are listed again, as they may have changed during the wait. */
static void
locked(void *data)
{
    struct ask *ask = data;
    if (ask->error) {
        REFUSE(ask, ask->error, "%s", ask->why);
        return;
    }
    json_object_del(ask->args, GUEST_CONF_CHECKED);
    json_object_set_new(ask->args, "volume", json_string(ask->uuid));
    json_decref(ask->list);
    ask->list = NULL;
    ask->uuid[0] = '\0';
    ask->next = 0;
    look(ask);
}

static void
lock_and_proceed(struct ask *ask)
{
    const struct guest *guest = is(ask, "snapshot.create") && !ask->asked_lock ? monitor_find_guest(ask->agent, ask->guest, ask->uuid) : NULL;
    if (guest && guest_has_agent(guest))
        ask->freeze_mode = guest_freeze_mode(&guest_resolved(guest)->conf);
    if (ask->asked_lock || is(ask, "snapshot.list") || is(ask, "snapshot.diff")) {
        proceed(ask);
    } else {
        ask->asked_lock = true;
        submit(ask, take_lock, locked);
    }
}

/* Asks the next volume, until all were. */
static void
look(struct ask *ask)
{
    const char *only = rpc_args_text(ask->args, "volume");
    const struct rpc_callback callback = { .done = looked, .data = ask };
    bool measures = ask->loan && ask->loan->measures;
    struct volume *volume = volumes_first(ask->agent->volumes);
    for (unsigned n = 0; volume; volume = volume->next, n++) {
        if (n < ask->next || !volume->known || volume->lost || (only && volumes_find(ask->agent->volumes, only) != volume))
            continue;
        ask->next = n + 1;
        text_copy(ask->asked, volume->uuid);
        json_t *args = json_pack("{s:s, s:b}", "guest", ask->guest, "space", measures);
        uint64_t limit_ms = time_limit_volume_call_ms("snapshot.list", args, LIST_MS);
        int error = ask->asked_lock || is(ask, "snapshot.list") || is(ask, "snapshot.diff")
                        ? snapshot_call(ask->agent, volume, "snapshot.list", args, &callback)
                        : volume_call(volume, "snapshot.list", args, limit_ms, &callback);     /* it only finds the guest */
        if (error)
            REFUSE(ask, error, "volume %s does not respond: %s", volume->label, bot_strerror(error));
        return;
    }
    if (ask->uuid[0])
        lock_and_proceed(ask);
    else
        REFUSE(ask, -ENOENT, "there is no guest %s on %s", ask->guest, only ? "that volume" : "any volume");
}

void
snapshots_call(struct snapshots *part, struct rpc_request *request, json_t *args, struct snapshot_loan *loan)
{
    const char *wrong = snapshot_args_check(rpc_request_verb(request), args), *snapshot = rpc_args_text(args, "snapshot");
    struct ask *ask = wrong ? NULL : calloc(1, sizeof *ask);
    if (!ask) {
        rpc_request_error(request, wrong ? -EINVAL : -ENOMEM, "%s", wrong ? wrong : "out of memory");
        return;
    }
    *ask = (struct ask){ .part = part, .agent = part->agent, .request = request, .args = json_copy(args), .loan = loan };
    ask->lock = loan ? loan->lock : NULL;
    ask->is_lent = ask->lock != NULL;
    for (size_t i = 0; i < ARRAY_SIZE(verbs); i++)
        if (strcmp(verbs[i], rpc_request_verb(request)) == 0)
            ask->verb = verbs[i];
    text_copy(ask->guest, rpc_args_text(args, "guest"));
    text_copy(ask->snapshot, snapshot ? snapshot : "");
    look(ask);
}

/* --- the part ------------------------------------------------------------------------------------------------------------------------ */

static void
close_part(void *self)
{
    struct snapshots *part = self;
    runner_stop(&part->runner);
    snapshot_watch_close(part->watch);
    free(part);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    struct snapshots *part = calloc(1, sizeof *part);
    if (!part)
        return -ENOMEM;
    *part = (struct snapshots){ agent, { agent->loop } };
    int error = snapshots_add_verbs(part);
    if (error) {
        close_part(part);
        return error;
    }
    *ret_self = part;
    return 0;
}

const struct agent_part part_snapshots = {
    .name = "snapshots", .open = open_part, .close = close_part, .status = snapshot_watch_status, .inventory = snapshot_watch_tick,
};

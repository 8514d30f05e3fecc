/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A copy is a leftover if its guest.conf names a trial, and either that is this host's and has no
 * lease, or its host has left the copy's volume.  No trial can come back from either.
 */
#include "daemon/drills/private.h"

#include "backup/drill/lease.h"
#include "base/clock.h"
#include "base/json_member.h"
#include "base/text.h"
#include "daemon/local/guests.h"
#include "daemon/state/view.h"
#include "hypervisor/monitor/guest_logs.h"
#include "hypervisor/net/island.h"

#include <stdio.h>
#include <string.h>

#define IDLE_MS 5000 /* between looks for islands without a copy */
#define RETRY_MS 20000

struct sweep {
    struct drills *drills; /* not for the thread */
    char run_dir[HOST_PATH_SIZE];
    json_t *trials; /* { ID: whether its lease is held }, of this host's copies */
};

static int
check_leases(void *arg)
{
    struct sweep *sweep = arg;
    const char *id;
    json_t *held;

    json_object_foreach(sweep->trials, id, held)
        json_object_set(sweep->trials, id, json_boolean(lease_is_held(sweep->run_dir, id)));
    lease_sweep(sweep->run_dir, island_remove_all);
    return 0;
}

static void
drop_sweep(void *arg)
{
    struct sweep *sweep = arg;
    json_decref(sweep->trials);
    free(sweep);
}

static bool
is_on_trial(const struct inventory_entry *entry)
{
    const struct guest_facts *facts = &entry->guest;
    return facts->uuid && facts->trial.of && facts->trial.host && facts->trial.id &&
           !text_check_name(facts->trial.id);
}

static bool
is_ours(const struct agent *agent, const struct inventory_entry *entry)
{
    return strcmp(entry->guest.trial.host, agent->host.name) == 0;
}

static bool
has_left(const struct volume *volume, const char *host)
{
    for (size_t i = 0; i < VOLUME_SLOTS_MAX; i++)
        if (volume->slots[i].active && strcmp(volume->slots[i].host, host) == 0)
            return false;
    return true;
}

static bool
is_leftover(const struct sweep *sweep, const struct inventory_entry *entry)
{
    const struct agent *agent = sweep->drills->agent;
    const struct volume *volume = volumes_find(agent->volumes, entry->volume);
    if (!volume || volume->lost || volume->read_only || entry->unread)
        return false;

    if (is_ours(agent, entry))
        return json_is_false(json_object_get(sweep->trials, entry->guest.trial.id));
    return !agent_is_connected(agent, entry->guest.trial.host) &&
           has_left(volume, entry->guest.trial.host);
}

/* Adds [CALL, ARGS] for the next step of its removal, unless that was tried a moment ago. */
static void
plan_removal(struct drills *drills, const struct inventory_entry *entry, json_t *calls)
{
    bool runs = inventory_owner(drills->agent->known, entry) != NULL;
    const char *call = runs ? "guest.stop" : "guest.delete";
    char key[64];

    snprintf(key, sizeof key, "%s %.36s", call, entry->guest.uuid);
    if ((uint64_t)json_number(drills->attempts, key) > clock_now_ms())
        return;
    json_object_set_new(drills->attempts, key, json_integer((json_int_t)clock_now_ms() + RETRY_MS));

    json_t *args = json_pack("{s:s, s:s}", "guest", entry->name, "volume", entry->volume);
    if (!runs)
        json_object_update_new(args, json_pack("{s:s, s:b, s:b}", "uuid", entry->guest.uuid, "all",
                                               true, "purge", true));
    json_array_append_new(calls, json_pack("{s:s, s:o}", "call", call, "args", args));
}

static void
on_checked(void *arg, const struct rpc_answer *outcome)
{
    struct sweep *sweep = arg;
    struct drills *drills = sweep->drills;
    const struct inventory_table *table = drills->agent->known;
    json_auto_t *calls = json_array();

    drills->is_sweeping = false;
    for (size_t i = 0; !outcome->error && i < table->count; i++)
        if (is_on_trial(table->entries[i]) && is_leftover(sweep, table->entries[i]))
            plan_removal(drills, table->entries[i], calls);
    drop_sweep(sweep);

    /* A call may change the table. */
    const json_t *call;
    size_t i;
    json_array_foreach(calls, i, call)
        drills_call(drills->agent, json_str(call, "call"),
                    json_incref(json_object_get(call, "args")));
}

/* Each trial names its copies differently, so their logs would pile up. */
static void
remove_logs(struct drills *drills, const struct inventory_table *table)
{
    json_auto_t *gone = json_copy(drills->logged);
    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        if (!entry->guest.defined)
            continue;

        json_object_del(gone, entry->name);
        if (is_on_trial(entry))
            json_object_set(drills->logged, entry->name, json_true());
        else
            json_object_del(drills->logged, entry->name);
    }

    const char *name;
    json_t *value;
    json_object_foreach(gone, name, value) {
        guest_logs_remove(drills->agent->guests->host, name);
        json_object_del(drills->logged, name);
    }
}

void
drills_sweep(struct drills *drills, const struct inventory_table *table)
{
    remove_logs(drills, table);

    bool has_copies = json_object_size(drills->logged) > 0;
    if (!has_copies)
        json_object_clear(drills->attempts);
    if (drills->is_sweeping || (!has_copies && clock_now_ms() < drills->sweep_due_ms))
        return;

    struct sweep *sweep = malloc(sizeof *sweep);
    if (!sweep)
        return;
    *sweep = (struct sweep){ .drills = drills, .trials = json_object() };
    text_copy(sweep->run_dir, drills->agent->host.run_dir);
    for (size_t i = 0; i < table->count; i++)
        if (is_on_trial(table->entries[i]) && is_ours(drills->agent, table->entries[i]))
            json_object_set(sweep->trials, table->entries[i]->guest.trial.id, json_true());

    const struct run_config config = {
        .arg = sweep,
        .done = on_checked,
        .thread = { check_leases, .drop = drop_sweep },
    };
    drills->is_sweeping = true;
    drills->sweep_due_ms = clock_now_ms() + IDLE_MS;
    (void)run_start(&drills->runner, &config);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps guest data intact without a command.  It only decides when (integrity_step.h):
 *
 *      a volume's schedule is due      -> volume.scrub, on the first host that can write to it
 *      a guest has a finding           -> backup.repair, on its host or else on that one
 *      a volume is filling up          -> backup.release_sums, on that one
 *
 * The first two follow the volume's schedule, which its mount.botella reads for us.
 */
#include "daemon/backup/integrity.h"

#include "base/clock.h"
#include "base/json_member.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/scrub_notes.h"
#include "base/text.h"
#include "daemon/backup/integrity_step.h"
#include "daemon/parts.h"
#include "daemon/state/view.h"

#include <errno.h>
#include <string.h>

#define SCHEDULE_MS 60000

struct watched {
    struct watched *next;
    struct agent *agent;
    char uuid[37];
    struct integrity_state state;
    json_t *tried; /* GUEST: its findings at the last repair */
};

struct integrity {
    struct agent *agent;
    struct watched *first; /* those of volumes that are no longer mounted stay */
    uint64_t changes;      /* of the inventory, when it was last searched for findings */
    json_t *damaged;       /* VOLUME: { GUEST: true } */
};

/* A call in progress, which may outlast the part. */
struct errand {
    struct agent *agent;
    char uuid[37];
    enum integrity_action action;
};

static struct watched *
find(struct agent *agent, const char *uuid)
{
    struct integrity *self = agent_part_self(agent, &part_integrity);
    if (!self)
        return NULL;

    for (struct watched *watched = self->first; watched; watched = watched->next)
        if (strcmp(watched->uuid, uuid) == 0)
            return watched;

    struct watched *watched = malloc(sizeof *watched);
    if (!watched)
        return NULL;
    *watched = (struct watched){
        .next = self->first,
        .agent = agent,
        .state = { .since_s = clock_now_ms() / 1000 },
        .tried = json_object(),
    };
    text_copy(watched->uuid, uuid);
    self->first = watched;
    return watched;
}

static bool
is_first_writer(const struct inventory_table *table, const char *uuid)
{
    for (size_t i = 0; i < table->host_count; i++) {
        const struct inventory_host *host = &table->hosts[i];
        const struct reported_volume *volume = inventory_host_volume(host, uuid);
        if (host->reachable && volume && volume->ok && !volume->read_only)
            return strcmp(host->name, table->self) == 0;
    }
    return false;
}

/* Returns a guest of this host with a finding that no repair has tried, or NULL. */
static const struct inventory_entry *
next_to_repair(const struct integrity *self, const struct watched *watched)
{
    const struct inventory_table *table = watched->agent->known;
    const char *name;
    json_t *value;

    json_object_foreach(json_object_get(self->damaged, watched->uuid), name, value) {
        const struct inventory_entry *entry = inventory_table_find(table, watched->uuid, name);
        if (!entry || !entry->guest.changed ||
            json_equal(entry->guest.changed, json_object_get(watched->tried, name)))
            continue;

        const char *owner = inventory_owner(table, entry);
        if (owner ? strcmp(owner, table->self) == 0 : is_first_writer(table, watched->uuid))
            return entry;
    }
    return NULL;
}

/* --- calls ------------------------------------------------------------------------------------ */

static void
on_answer(void *data, const struct rpc_answer *answer)
{
    CLEANUP_FREE struct errand *errand = data;
    struct watched *watched = find(errand->agent, errand->uuid);
    if (!watched)
        return;

    const struct integrity_schedule schedule = {
        .every_s = (uint64_t)json_number(answer->result, "every_s"),
        .ended_s = (uint64_t)json_number(answer->result, "data_ended_s"),
    };
    bool is_schedule = errand->action == INTEGRITY_ASK && !answer->error;
    integrity_ended(&watched->state, errand->action, is_schedule ? &schedule : NULL,
                    clock_now_ms() / 1000);

    if (answer->error && errand->action != INTEGRITY_ASK)
        log_note("the upkeep of guest data on volume %s: %s", errand->uuid, answer->message);
}

static void
call(struct rpc_verbs *verbs, const char *verb, json_t *args, struct errand *errand)
{
    struct rpc_peer peer = { .kind = RPC_PEER_LOCAL, .uid = geteuid(), .user = "botellad" };
    text_copy(peer.host, errand->agent->host.name);
    rpc_verbs_call(verbs, verb, args, &peer,
                   &(struct rpc_callback){ .done = on_answer, .data = errand }, NULL);
}

static void
ask_schedule(struct volume *volume, struct errand *errand)
{
    const struct rpc_callback callback = { .done = on_answer, .data = errand };
    int error = volume_call(volume, "volume.scrub_schedule", json_object(), SCHEDULE_MS, &callback);
    if (error)
        on_answer(errand, &(struct rpc_answer){ .error = error });
}

static void
act(struct watched *watched, struct volume *volume, enum integrity_action action,
    const struct inventory_entry *damaged)
{
    struct agent *agent = watched->agent;
    struct errand *errand = malloc(sizeof *errand);
    if (!errand) {
        integrity_ended(&watched->state, action, NULL, clock_now_ms() / 1000);
        return;
    }
    *errand = (struct errand){ .agent = agent, .action = action };
    text_copy(errand->uuid, volume->uuid);

    json_t *args = action == INTEGRITY_ASK ? NULL : json_pack("{s:s}", "volume", volume->uuid);
    if (action == INTEGRITY_ASK) {
        ask_schedule(volume, errand);
    } else if (action == INTEGRITY_RELEASE) {
        call(agent->verbs, "backup.release_sums", args, errand);
    } else if (action == INTEGRITY_SCRUB) {
        json_object_set_new(args, "resume", json_true());
        call(agent->client_verbs, "volume.scrub", args, errand);
    } else {
        json_object_set_new(watched->tried, damaged->name, json_deep_copy(damaged->guest.changed));
        json_object_set_new(args, "guest", json_string(damaged->name));
        call(agent->client_verbs, "backup.repair", args, errand);
    }
}

/* --- the part --------------------------------------------------------------------------------- */

static void
look_at(struct integrity *self, struct volume *volume)
{
    struct agent *agent = self->agent;
    struct watched *watched = find(agent, volume->uuid);
    if (!watched)
        return;

    uint64_t now_s = clock_now_ms() / 1000;
    const char *name;
    json_t *value;
    void *next;
    bool retries = integrity_retries(&watched->state, now_s);
    json_object_foreach_safe(watched->tried, next, name, value)
        if (retries || !json_object_get(json_object_get(self->damaged, volume->uuid), name))
            json_object_del(watched->tried, name);

    const struct inventory_entry *damaged = next_to_repair(self, watched);
    const struct integrity_facts facts = {
        .now_s = now_s,
        .wall_s = (uint64_t)clock_wall_ns() / NS_PER_S,
        .is_first = is_first_writer(agent->known, volume->uuid),
        .has_damaged_guest = damaged,
        .is_filling = volume->pool_full ||
                      scrub_is_above(volume->total_bytes, volume->free_bytes, SCRUB_KEEPS_PERCENT),
    };

    enum integrity_action action = integrity_step(&watched->state, &facts);
    if (action != INTEGRITY_WAIT)
        act(watched, volume, action, damaged);
}

static void
find_damaged(struct integrity *self, const struct inventory_table *table)
{
    self->changes = table->changes;
    json_object_clear(self->damaged);

    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        if (!entry->guest.changed)
            continue;

        if (!json_object_get(self->damaged, entry->volume))
            json_object_set_new(self->damaged, entry->volume, json_object());
        json_object_set_new(json_object_get(self->damaged, entry->volume), entry->name,
                            json_true());
    }
}

static void
on_inventory(void *data, const struct inventory_table *table)
{
    struct integrity *self = data;
    if (self->changes != table->changes)
        find_damaged(self, table);

    for (struct volume *volume = volumes_first(self->agent->volumes); volume; volume = volume->next)
        if (volume->known && !volume->lost && !volume->read_only && !volume->failing_over &&
            !volume->suspended_ns)
            look_at(self, volume);
}

void
integrity_read_schedules(struct agent *agent)
{
    for (struct volume *volume = volumes_first(agent->volumes); volume; volume = volume->next) {
        struct watched *watched = volume->known ? find(agent, volume->uuid) : NULL;
        if (watched)
            watched->state.is_outdated = true;
    }
}

static void
close_part(void *data)
{
    struct integrity *self = data;
    while (self->first) {
        struct watched *watched = self->first;
        self->first = watched->next;
        json_decref(watched->tried);
        free(watched);
    }

    json_decref(self->damaged);
    free(self);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    if (!agent->volumes)
        return BOT_EREFUSED; /* the part "guests" did not open, and has said why */

    struct integrity *self = malloc(sizeof *self);
    if (!self)
        return -ENOMEM;

    *self = (struct integrity){ .agent = agent, .damaged = json_object() };
    *ret_self = self;
    return 0;
}

const struct agent_part part_integrity = {
    .name = "integrity",
    .open = open_part,
    .close = close_part,
    .inventory = on_inventory,
};

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Storage outages (outages.md): pauses the guests of a suspended volume and resumes them.
 *
 * A host without the LUN cannot see that it was fenced, so it asks the others once a second.  One
 * that has seen its slot recovered says so, and the paused guests are stopped: they run elsewhere.
 */
#include "daemon/parts.h"

#include "base/log.h"
#include "base/table.h"
#include "daemon/inventory/inventory.h"
#include "daemon/local/guests.h"
#include "hypervisor/guest_outage.h"

#include <errno.h>
#include <string.h>

#define CALL_MS 10000

static bool
is_suspended(const struct volume *volume)
{
    return volume->known && !volume->lost && volume->suspended_ns != 0;
}

static bool
names_suspended(void *volumes, const char *name)
{
    const struct volume *volume = volumes_find(volumes, name);
    return volume && is_suspended(volume);
}

static const char *
cause_of(const struct volume *volume)
{
    return volume->array_error[0] ? volume->array_error : NULL;
}

static void
on_change(void *self, struct volume *volume, uint64_t lasted_ms)
{
    struct guests *guests = self;
    guest_host_suspend(guests->host, names_suspended, guests->agent->volumes);
    if (is_suspended(volume))
        agent_event(guests->agent, EVENT_VOLUME_SUSPENDED,
                    notice_values("volume", volume->label, "why", cause_of(volume)));
    else
        agent_event(guests->agent, EVENT_VOLUME_RESTORED,
                    notice_values("volume", volume->label, "suspended_ms", lasted_ms));
    inventory_changed(guests->agent->inventory);
}

static json_t *
hint_new(const char *what, const struct volume *volume, json_int_t slot, json_int_t generation)
{
    return json_pack("{s:s, s:s, s:I, s:I}", "hint", what, "volume", volume->uuid, "slot", slot,
                     "generation", generation);
}

static void
on_inventory(void *self, const struct inventory_table *table)
{
    struct guests *guests = self;
    struct agent *agent = guests->agent;
    (void)table;
    /* A suspended volume may have been lost, or a guest may be new. */
    guest_host_suspend(guests->host, names_suspended, agent->volumes);
    for (const struct volume *v = volumes_first(agent->volumes); v; v = v->next)
        if (is_suspended(v))
            agent_hint(agent, hint_new("suspended", v, v->self_slot, v->self_generation));
}

static void
on_told(void *data, const struct rpc_answer *answer)
{
    /* The volume reports its loss by itself.  If the call has failed, the hint comes again. */
    (void)data, (void)answer;
}

static void
on_hint(void *self, const struct roster_host *from, const json_t *hint)
{
    struct agent *agent = ((struct guests *)self)->agent;
    const char *what = rpc_args_text(hint, "hint"), *uuid = rpc_args_text(hint, "volume");
    json_int_t slot = json_integer_value(json_object_get(hint, "slot"));
    json_int_t generation = json_integer_value(json_object_get(hint, "generation"));
    struct volume *volume = what && uuid ? volumes_find(agent->volumes, uuid) : NULL;
    if (!volume || slot < 0 || slot >= VOLUME_SLOTS_MAX)
        return;

    if (strcmp(what, "suspended") == 0 && volume->slots[slot].generation > generation)
        agent_hint(agent, hint_new("recovered", volume, slot, generation));

    if (strcmp(what, "recovered") != 0 || !is_suspended(volume) || slot != volume->self_slot ||
        generation != volume->self_generation)
        return;

    const struct rpc_callback callback = { .done = on_told };
    json_t *args = json_pack("{s:I, s:I}", "slot", slot, "generation", generation);
    log_note("volume %s: host %s reports that this host was fenced", volume->label, from->name);
    if (volume_call(volume, "volume.fenced", args, CALL_MS, &callback))
        log_warn("volume %s: mount.botella cannot be told so", volume->label);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    *ret_self = agent->guests;
    if (!*ret_self)
        return -ENOENT;
    volumes_on_suspension(agent->volumes, on_change, *ret_self);
    return 0;
}

const struct agent_part part_outage = {
    .name = "outage",
    .open = open_part,
    .hint = on_hint,
    .inventory = on_inventory,
};

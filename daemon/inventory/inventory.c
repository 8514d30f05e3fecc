/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The inventory's life: this host's report, replication, and the call guest.list. */
#include "daemon/inventory/private.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/table.h"
#include "daemon/inventory/catalog.h"
#include "daemon/inventory/selection.h"
#include "daemon/peers/gossip.h"
#include "daemon/state/witness.h"
#include "hypervisor/run_record.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define TICK_MS 1000
#define ORDER_MS 250
#define WAIT_POLL_MS 50
#define AGE_EVERY_TICKS 10
#define AGE_LIMIT 60         /* ten minutes */
#define EVENT_SETTLE_MS 2000 /* until a volume's daemon has read the slots after an event */
#define STATUS_GUESTS_SAFE 200
#define STATUS_GUESTS_MAX 1000 /* a message holds 1 MiB */

/* --- this host's report ----------------------------------------------------------------------- */

/* A host that uses 'volume' but cannot tell this one of its changes, or NULL. */
static const char *
unheard_host(const struct inventory *inventory, const struct volume *volume)
{
    for (int i = 0; !volume->lost && i < VOLUME_SLOTS_MAX; i++)
        if (volume->slots[i].active && i != volume->self_slot &&
            !gossip_is_current(inventory->agent->gossip, volume->slots[i].host))
            return volume->slots[i].host;
    return NULL;
}

static json_t *
report_volumes(const struct inventory *inventory)
{
    struct volumes *all = inventory->agent->volumes;
    json_t *volumes = json_object();
    for (struct volume *volume = all ? volumes_first(all) : NULL; volume; volume = volume->next) {
        if (!volume->known || (volume->lost && volumes_find(all, volume->uuid)))
            continue;

        const struct reader *reader = readers_find(&inventory->readers, volume->uuid);
        json_object_set_new(volumes, volume->uuid,
                            json_pack("{s:s, s:s, s:s, s:b, s:b, s:b, s:s*}", "label",
                                      volume->label, "zone", volume->zone, "mount_point",
                                      volume->mount_point, "read_only", volume->read_only, "lost",
                                      volume->lost, "ok", !volume->lost && reader_is_ok(reader),
                                      "unheard", unheard_host(inventory, volume)));
        json_object_set_new(json_object_get(volumes, volume->uuid), "total_bytes",
                            json_integer((json_int_t)volume->total_bytes));
        if (volume->suspended_ns)
            json_object_set_new(json_object_get(volumes, volume->uuid), "suspended", json_true());
    }
    return volumes;
}

void
inventory_report_down(json_t *report, const char *key, const char *what, json_t *value)
{
    json_auto_t *more = json_pack("{s:{s:{s:o}}}", "down", key, what, value);
    json_object_update_recursive(report, more);
}

/* Builds this host's report anew, and publishes it under the next serial if it has changed. */
static void
update_report(struct inventory *inventory)
{
    struct agent *agent = inventory->agent;
    json_t *report = json_pack("{s:o, s:n, s:b}", "volumes", report_volumes(inventory), "alarms",
                               "standby", agent->host.self && agent->host.self->standby);
    json_object_update(report, inventory->alarms);

    const char *key;
    json_t *value;
    json_object_foreach(inventory->witnessed, key, value)
        inventory_report_down(report, key, "witnessed", json_true());

    if (report)
        AGENT_FOR_PARTS(agent, report, report);
    if (!report || json_equal(report, inventory->report)) {
        json_decref(report);
        return;
    }

    json_decref(inventory->report);
    inventory->report = report;
    json_t *numbered = json_copy(report);
    json_object_set_new(numbered, "epoch", json_integer(gossip_epoch(agent->gossip)));
    json_object_set_new(numbered, "serial", json_integer((json_int_t)++inventory->serial));
    inventory_table_report(&inventory->table, agent->host.name, numbered);
    json_decref(numbered);
    gossip_changed(agent->gossip);
}

void
inventory_take_alarms(struct inventory *inventory)
{
    update_report(inventory);
    inventory->is_taking_alarms = true;
    json_t *status = agent_host_status(inventory->agent);
    inventory->is_taking_alarms = false;

    json_decref(inventory->alarms);
    inventory->alarms = json_pack("{s:[]}", "alarms");
    alarm_add_all(inventory->alarms, status);
    json_decref(status);
    update_report(inventory);
}

const struct inventory_table *
inventory_table(struct inventory *inventory)
{
    struct inventory_table *table = &inventory->table;
    if (inventory->readers.stopped)
        return table;

    if (!inventory->is_taking_alarms)
        update_report(inventory);
    for (size_t i = table->host_count; i-- > 0;) {
        struct inventory_host *host = &table->hosts[i];
        if (strcmp(host->name, table->self) == 0)
            continue;
        host->reachable = gossip_is_current(inventory->agent->gossip, host->name);
        if (!roster_find(inventory->agent->host.roster, host->name))
            inventory_table_forget_host(table, i);
    }
    return table;
}

/* --- replication ------------------------------------------------------------------------------ */

static uint64_t
report_changes(void *self)
{
    return ((struct inventory *)self)->serial;
}

static json_t *
collect_report(void *self, uint64_t after, bool all, uint64_t *ret_until)
{
    struct inventory *inventory = self;
    const struct inventory_host *host = inventory_table_host(&inventory->table,
                                                             inventory->table.self);
    (void)after, (void)all;
    *ret_until = inventory->serial;
    return host ? json_incref(host->report) : NULL;
}

static void
apply_report(void *self, const char *from, json_t *report, bool all)
{
    struct inventory *inventory = self;
    (void)all;
    if (strcmp(from, inventory->table.self) == 0)
        return;
    inventory_table_report(&inventory->table, from, report);
    witness_report(&inventory->table, from, clock_now_ms());
}

static uint64_t
facts_changes(void *self)
{
    return ((struct inventory *)self)->table.changes;
}

static json_t *
collect_facts(void *self, uint64_t after, bool all, uint64_t *ret_until)
{
    return inventory_table_collect(&((struct inventory *)self)->table, after, all, ret_until);
}

static void
apply_facts(void *self, const char *from, json_t *items, bool all)
{
    struct inventory *inventory = self;
    const json_t *item;
    size_t i;
    (void)from;
    inventory_table_apply(&inventory->table, items, all);

    json_array_foreach(all ? NULL : items, i, item) {
        struct reader *reader = readers_find(&inventory->readers, json_str(item, "volume"));
        reader_yield(reader);
        if (reader && !json_is_object(json_object_get(item, "facts")))
            reader->stamp[0] = '\0'; /* the next listing confirms that it is gone */
    }

    /* A host that was away may bring back guests that were deleted long ago. */
    for (struct reader *reader = inventory->readers.first; all && reader; reader = reader->next)
        reader->stamp[0] = '\0';
    inventory_kick(inventory);
}

static const struct gossip_source reports = {
    .name = "report",
    .changes = report_changes,
    .collect = collect_report,
    .apply = apply_report,
    .in_greeting = true,
};

static const struct gossip_source facts = {
    .name = "facts",
    .changes = facts_changes,
    .collect = collect_facts,
    .apply = apply_facts,
};

/* --- work ------------------------------------------------------------------------------------- */

static void
on_soon(void *data)
{
    struct inventory *inventory = data;
    inventory->soon = 0;
    readers_work(&inventory->readers);
    (void)inventory_table(inventory);
    catalog_follow(inventory);
    first_names_learn(inventory);
    inventory_check_waits(inventory);
    gossip_changed(inventory->agent->gossip);
    if (inventory->waits && !inventory->soon)
        agent_timer(inventory->agent, &inventory->soon, WAIT_POLL_MS, on_soon, inventory);
}

void
inventory_kick(struct inventory *inventory)
{
    if (!inventory->readers.stopped)
        agent_timer(inventory->agent, &inventory->soon, 0, on_soon, inventory);
}

static void
on_progress(void *arg)
{
    inventory_kick(arg);
}

static void
on_tick(void *data)
{
    struct inventory *inventory = data;
    inventory->tick = 0;

    if (++inventory->ticks % AGE_EVERY_TICKS == 0)
        inventory_table_age(&inventory->table, AGE_LIMIT);
    first_names_save(inventory);

    (void)inventory_table(inventory);
    json_decref(inventory->witnessed);
    inventory->witnessed = witness_step(&inventory->table, clock_now_ms());
    inventory_take_alarms(inventory);

    AGENT_FOR_PARTS(inventory->agent, inventory, &inventory->table);
    (void)inventory_table(inventory); /* publishes what the parts have changed */

    catalog_tick(inventory);
    inventory_kick(inventory);
    agent_timer(inventory->agent, &inventory->tick, TICK_MS, on_tick, inventory);
}

void
inventory_changed(struct inventory *inventory)
{
    if (inventory->readers.stopped)
        return;
    readers_work(&inventory->readers);
    update_report(inventory);
}

void
inventory_volume_event(struct inventory *inventory, const char *volume)
{
    struct reader *reader = readers_find(&inventory->readers, volume);
    if (reader)
        reader->event_ms = clock_now_ms();
}

void
inventory_refresh(struct inventory *inventory, const char *volume, const char *name)
{
    struct inventory_entry *entry = inventory_table_get(&inventory->table, volume, name);
    if (entry)
        entry->due = INVENTORY_DUE_NOW;
    inventory_kick(inventory);
}

struct volume_doubts
inventory_doubts(const struct inventory *inventory, const char *volume)
{
    const struct reader *reader = readers_find(&inventory->readers, volume);
    return reader && reader->mounted && reader->loaded ? reader->doubts
                                                       : (struct volume_doubts){ 0 };
}

bool
inventory_is_quiet(struct inventory *inventory, const char *volume)
{
    struct reader *reader = readers_find(&inventory->readers, volume);
    if (!reader_is_ok(reader) || !reader->loaded || reader->too_many)
        return false;
    const struct volume *mounted = volumes_find(inventory->agent->volumes, volume);
    if (!mounted || unheard_host(inventory, mounted))
        return false;

    if (reader->event_ms) {
        if (clock_now_ms() - reader->event_ms >= EVENT_SETTLE_MS)
            reader->event_ms = 0;
        return false;
    }

    const struct inventory_table *table = inventory_table(inventory);
    for (size_t i = 0; i < table->count; i++)
        if (strcmp(table->entries[i]->volume, volume) == 0 &&
            inventory_needs_failover(table, table->entries[i]))
            return false;
    return true;
}

json_t *
inventory_guests_of(struct inventory *inventory, const char *host, const char *volume)
{
    const struct inventory_table *table = &inventory->table;
    const struct reader *reader = readers_find(&inventory->readers, volume);
    /* A host that has never reported has not published its starts either. */
    if (!reader || !reader->loaded || reader->too_many || !inventory_table_host(table, host))
        return NULL;

    json_auto_t *names = json_array();
    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        const char *owner = entry->guest.record.owner;
        if (strcmp(entry->volume, volume) != 0)
            continue;
        if (entry->unread && !entry->facts)
            return NULL;
        if (owner && strcmp(owner, host) == 0)
            json_array_append_new(names, json_string(entry->name));
    }
    return json_array_size(names) ? json_incref(names) : NULL;
}

const char *
inventory_awaits(struct inventory *inventory, const char *uuid, const char *name)
{
    const struct inventory_table *table = &inventory->table;
    const struct inventory_entry *entry = inventory_table_find(table, uuid, name);
    const json_t *volume = json_object_get(catalog_seen(inventory), uuid);
    const json_t *guest = json_object_get(json_object_get(volume, "guests"), name);
    if (!witness_is_cold(table, entry) || (entry && inventory_is_up(inventory_told(table, entry))))
        return NULL;

    if (clock_now_ms() - inventory->order.now_ms >= ORDER_MS)
        start_order_step(&inventory->order, inventory_table(inventory), catalog_seen(inventory),
                         clock_now_ms());
    return start_order_awaits(&inventory->order, json_str(volume, "zone"),
                              json_number(guest, "order"),
                              (uint64_t)json_number(guest, "delay_ms"));
}

/* --- answers ---------------------------------------------------------------------------------- */

json_t *
inventory_volumes(struct inventory *inventory)
{
    return inventory_list_volumes(inventory_table(inventory));
}

void
inventory_add_alarms(const struct inventory *inventory, json_t *status)
{
    for (const struct reader *reader = inventory->readers.first; reader; reader = reader->next) {
        struct volumes *volumes = inventory->agent->volumes;
        const struct volume *volume = volumes ? volumes_find(volumes, reader->volume) : NULL;
        if (volume && volume->too_old)
            alarm_raise(status, ALARM_VOLUME_OUTDATED, subject_volume(volume->uuid), "volume",
                        volume->label);
        if (volume && reader->too_many)
            alarm_raise(status, ALARM_TOO_MANY_GUESTS, subject_volume(volume->uuid), "volume",
                        volume->label);
    }
}

void
inventory_add_status(struct inventory *inventory, json_t *status, bool no_guests)
{
    const struct inventory_table *table = inventory_table(inventory);
    json_auto_t *others = json_object();
    for (size_t i = 0; i < table->host_count; i++)
        if (table->hosts[i].reachable && strcmp(table->hosts[i].name, table->self) != 0)
            json_object_set(others, table->hosts[i].name, table->hosts[i].report);
    alarm_merge(status, others);

    size_t used = json_dumpb(status, NULL, 0, JSON_COMPACT);
    size_t total;
    json_t *guests = inventory_list(table, NULL, 0, no_guests ? 0 : STATUS_GUESTS_MAX, &total);
    /* Long tags and error texts could make even these too many. */
    while (json_array_size(guests) > STATUS_GUESTS_SAFE &&
           used + json_dumpb(guests, NULL, 0, JSON_COMPACT) > RPC_LINE_MAX * 3 / 4)
        for (size_t n = json_array_size(guests) / 4; n > 0; n--)
            json_array_remove(guests, json_array_size(guests) - 1);

    json_object_set_new(status, "guests", guests);
    json_object_set_new(status, "guests_total", json_integer((json_int_t)total));
    json_object_set_new(status, "cluster_volumes", inventory_list_volumes(table));
}

struct listing {
    struct inventory *inventory;
    struct rpc_request *request;
    json_t *args;
};

/* Marks the drained ones of 'guests' whose turn has not come; `host undrain` starts them when it
 * has.  Returns 'guests'. */
static json_t *
with_turns(struct inventory *inventory, json_t *guests)
{
    json_t *guest;
    size_t i;
    json_array_foreach(guests, i, guest) {
        const struct inventory_entry *entry = inventory_table_find(&inventory->table,
                                                                   json_str(guest, "volume_uuid"),
                                                                   json_str(guest, "name"));
        if (entry && !strcmp(entry->guest.record.by, RUN_RECORD_DRAINED) &&
            inventory_awaits(inventory, entry->volume, entry->name))
            json_object_set_new(guest, "awaits_turn", json_true());
    }
    return guests;
}

static void
list_settled(void *arg)
{
    CLEANUP_FREE struct listing *listing = arg;
    const struct inventory_table *table = inventory_table(listing->inventory);
    const char *name = rpc_args_text(listing->args, "volume");
    size_t offset = (size_t)json_number(listing->args, "offset");
    size_t limit = (size_t)json_number(listing->args, "limit");
    char volume[37], why[300];

    int error = name ? inventory_find_volume(table, name, volume, why, sizeof why) : 0;
    if (error) {
        rpc_request_error(listing->request, error, "%s", why);
        return;
    }

    json_t *guests = inventory_list(table, name ? volume : NULL, offset, limit ? limit : SIZE_MAX,
                                    NULL);
    rpc_request_result(listing->request, with_turns(listing->inventory, guests));
}

static void
on_list(struct rpc_request *request, json_t *args, void *data)
{
    struct listing *listing = malloc(sizeof *listing);
    if (!listing) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }

    *listing = (struct listing){ .inventory = data, .request = request, .args = args };
    if (json_flag(args, "refresh"))
        inventory_reread(data, list_settled, listing);
    else
        inventory_settle(data, NULL, list_settled, listing);
}

/* --- life ------------------------------------------------------------------------------------- */

int
inventory_open(struct agent *agent, struct inventory **ret_inventory)
{
    struct inventory *inventory = calloc(1, sizeof *inventory);
    if (!inventory)
        return -ENOMEM;

    int error = rpc_verbs_add(agent->verbs, "guest.list", on_list, inventory);
    if (error) {
        free(inventory);
        return error;
    }

    inventory->agent = agent;
    inventory_table_init(&inventory->table, agent->host.name);
    first_names_load(inventory);
    inventory->readers = (struct readers){
        .agent = agent, .table = &inventory->table, .progress = on_progress, .arg = inventory
    };

    inventory->pages = json_object();
    error = catalog_open(inventory);
    if (!error)
        error = rpc_verbs_add(agent->peer_verbs, "inventory.reread", selection_on_reread,
                              inventory);
    if (error) {
        inventory_close(inventory);
        return error;
    }

    gossip_add(agent->gossip, &reports, inventory);
    gossip_add(agent->gossip, &facts, inventory);
    agent_timer(agent, &inventory->tick, TICK_MS, on_tick, inventory);
    inventory_kick(inventory);
    agent->known = &inventory->table;
    *ret_inventory = inventory;
    return 0;
}

void
inventory_stop(struct inventory *inventory)
{
    if (!inventory)
        return;
    inventory->readers.stopped = true;
    first_names_save(inventory);
    agent_timer_stop(inventory->agent, &inventory->tick);
    agent_timer_stop(inventory->agent, &inventory->soon);
    inventory_check_waits(inventory);
}

void
inventory_close(struct inventory *inventory)
{
    if (!inventory)
        return;
    catalog_close(inventory->catalog);
    json_decref(inventory->pages);
    json_decref(inventory->witnessed);
    start_order_clear(&inventory->order);
    readers_clear(&inventory->readers);
    json_decref(inventory->table.first_names);
    inventory_table_clear(&inventory->table);
    json_decref(inventory->report);
    json_decref(inventory->alarms);
    free(inventory);
}

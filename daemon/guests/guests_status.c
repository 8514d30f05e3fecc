/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Guests in `botella status`: what runs, what is wrong, since when, and the way back. */
#include "daemon/guests/guests_private.h"

#include "daemon/local/guests_identity.h"
#include "daemon/local/guests_qemu.h"
#include "daemon/local/guests_watch.h"
#include "daemon/inventory/inventory.h"
#include "daemon/local/net_lease.h"
#include "daemon/plan/capacity.h"
#include "base/table.h"

#include "daemon/plan/standby.h"
#include "migrate/failover.h"
#include "migrate/migration.h"

#define UNSEEN_SUBJECTS_MAX 16

const char *
guests_pause_cause(const struct guest *guest)
{
    const struct guest_machine *machine = guest_machine(guest);
    if (machine->state != GUEST_PAUSED || machine->paused_by & GUEST_PAUSED_ADMIN)
        return NULL;
    if (machine->paused_by & GUEST_PAUSED_ERROR)
        return "io-error";
    return machine->paused_by & GUEST_PAUSED_SPACE ? "space" : NULL;
}

/* What is wrong, since when, and the way back. */
static void
add_alarms(json_t *status)
{
    const json_t *host;
    size_t i;
    json_array_foreach(json_object_get(json_object_get(status, "failover"), "hosts"), i, host)
        if (json_is_true(json_object_get(host, "quarantined")))
            alarm_raise(status, ALARM_HOST_QUARANTINED, NULL, "which", json_text(host, "host"),
                        "age_ms", json_number(host, "quarantined_ms"));
}

static json_t *
unseen_subjects(const struct inventory_table *table, const json_t *unseen)
{
    const json_t *names = json_object_get(unseen, "guests"), *name;
    const char *label = json_text(unseen, "volume");
    char uuid[37], why[200];
    size_t i;
    if (!json_array_size(names) || json_array_size(names) > UNSEEN_SUBJECTS_MAX)
        return subject_volume(inventory_find_volume(table, label, uuid, why, sizeof why) ? NULL : uuid);
    json_t *subjects = json_array();
    json_array_foreach(names, i, name)
        json_array_append_new(subjects, inventory_subject(table, label, json_is_string(name) ? json_string_value(name) : ""));
    return subjects;
}

/* Guests that failover cannot see. */
static void
alarm_unseen(const struct inventory_table *table, json_t *status, const json_t *unseen)
{
    const json_t *of_volume;
    size_t i;
    json_array_foreach(unseen, i, of_volume)
        alarm_raise(status, ALARM_FAILOVER_UNSEEN, unseen_subjects(table, of_volume),
                    "volume", json_text(of_volume, "volume"), "why", json_text(of_volume, "why"),
                    "guests", json_incref(json_object_get(of_volume, "guests")));
}

/* What `botella host ls` shows of this host as the others show it of theirs. */
static void
add_maintenance(const struct guests *guests, json_t *status)
{
    json_t *host;
    size_t i;
    bool on = maintenance_is_on(&guests->maintenance);
    json_array_foreach(json_object_get(status, "hosts"), i, host)
        if (json_is_true(json_object_get(host, "self")))
            json_object_set_new(host, "maintenance", json_boolean(on));
    if (guests->maintenance_ordered)
        json_object_set_new(status, "maintenance_ordered", json_true());
    if (on)
        alarm_raise(status, ALARM_HOST_MAINTENANCE, NULL, "which", guests->agent->host.name,
                    "age_ms", maintenance_age_ms(&guests->maintenance));
}

/* Failover polls the maintenance mode, whereas a report has it when the command returns. */
static void
update_maintenance(const struct inventory_table *table, json_t *status)
{
    json_t *host;
    size_t i;
    json_array_foreach(json_object_get(json_object_get(status, "failover"), "hosts"), i, host) {
        const struct inventory_host *known = inventory_table_host(table, json_str(host, "host"));
        json_t *on = json_object_get(known ? known->report : NULL, "maintenance");
        if (json_is_boolean(on))
            json_object_set(host, "maintenance", on);
    }
}

void
guests_add_status(void *self, json_t *status)
{
    struct guests *guests = self;
    json_object_set_new(status, "migrations", migrations_list(guests->migrations));
    json_t *orphans = failover_orphans(guests->failover), *unseen = failover_unseen(guests->failover);
    json_object_set_new(status, "failover", json_pack("{s:b, s:o, s:o, s:o}", "armed", failover_is_armed(guests->failover), "hosts",
                                                      failover_status(guests->failover), "orphans", orphans, "unseen", unseen));
    json_object_set_new(json_object_get(status, "failover"), "prestart", standby_status(guests));
    const struct inventory_table *table = guests->agent->known;
    update_maintenance(table, status);
    alarm_unseen(table, status, unseen);
    capacity_add_alarm(guests, 0, status);
    net_lease_status(guests->net_lease, status);
    if (!failover_is_armed(guests->failover))
        alarm_raise(status, ALARM_FAILOVER_DISARMED, NULL);
    guests_watch_alarms(guests->watch, guests->agent, status);
    guests_identity_alarms(guests, status);
    guests_qemu_alarms(guests->qemu, status);
    add_maintenance(guests, status);
    add_alarms(status);
}

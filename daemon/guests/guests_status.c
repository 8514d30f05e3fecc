/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Guests in `botella status`: what runs, what is wrong, since when, and the way back. */
#include "daemon/guests/guests_private.h"

#include "daemon/guests/guests_identity.h"
#include "daemon/guests/guests_watch.h"
#include "daemon/inventory/inventory.h"
#include "daemon/guests/net_lease.h"
#include "daemon/plan/capacity.h"
#include "daemon/plan/plan.h"
#include "api/news.h"
#include "base/table.h"

#include "base/clock.h"
#include "migrate/failover.h"
#include "migrate/migration.h"

#define UNSEEN_SUBJECTS_MAX 16

const char *
guests_pause_reason(const struct guest *guest)
{
    const struct guest_machine *machine = guest_machine(guest);
    if (machine->state != GUEST_PAUSED || machine->paused_by & GUEST_PAUSED_ADMIN)
        return "";
    if (machine->paused_by & GUEST_PAUSED_ERROR)
        return "a disk returns I/O errors; retrying every 30 s";
    return machine->paused_by & GUEST_PAUSED_SPACE ? "its volume is full; it resumes automatically when space is available" : "";
}

json_t *
guests_subject(const struct agent *agent, const struct guest *guest)
{
    return inventory_subject(inventory_known(agent->inventory), guest_volume(guest), guest_name(guest));
}

struct walk {
    const struct agent *agent;
    json_t *status;
};

static void
alarm_guest(void *arg, struct guest *guest)
{
    const struct walk *walk = arg;
    const char *reason = guests_pause_reason(guest);
    if (reason[0])
        alarm_add(walk->status, guests_subject(walk->agent, guest),
                  "guest %s is paused: %s", guest_name(guest), reason);
    if (guest_machine(guest)->state == GUEST_CRASHED)
        alarm_add(walk->status, guests_subject(walk->agent, guest),
                  "guest %s is down, as its QEMU crashed repeatedly: see %s.qemu.log in /var/lib/botella/log, then botella start %s",
                  guest_name(guest), guest_name(guest), guest_name(guest));
}

/* What is wrong, since when, and the way back. */
static void
add_alarms(struct guests *guests, json_t *status)
{
    const json_t *host;
    uint64_t now_ns = clock_now_ns();
    char age[32];
    size_t i;
    for (const struct volume *volume = volumes_first(guests->agent->volumes); volume; volume = volume->next)
        if (volume->known && volume->lost)
            alarm_add(status, subject_volume(volume->uuid),
                      "this host has lost volume %s %s ago: %s; to recover: umount %s, then mount it again",
                      volume->label, text_duration((now_ns - volume->lost_ns) / NS_PER_MS, age, sizeof age),
                      volume->lost_why, volume->mount_point);
    json_array_foreach(json_object_get(json_object_get(status, "failover"), "hosts"), i, host)
        if (json_is_true(json_object_get(host, "quarantined")))
            agent_alarm(status, "host %s is in quarantine for %s, as it died three times in an hour: it accepts no guests until "
                        "`botella host release %s`", json_text(host, "host"),
                        text_duration((unsigned long long)json_number(host, "quarantined_ms"), age, sizeof age),
                        json_text(host, "host"));
}

/* Guests that stay down though they are wanted. */
static void
alarm_orphans(const struct inventory_table *table, json_t *status, const json_t *orphans)
{
    const json_t *orphan;
    size_t i;
    json_array_foreach(orphans, i, orphan) {
        const char *reason = rpc_args_text(orphan, "reason");
        if (reason && reason[0] && !json_is_true(json_object_get(orphan, "starting")))
            alarm_add(status, inventory_subject(table, json_text(orphan, "volume"), json_text(orphan, "guest")),
                      "guest %s is down (desired state: running): %s", rpc_args_text(orphan, "guest"), reason);
    }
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
    char text[280];
    size_t i;
    json_array_foreach(unseen, i, of_volume)
        alarm_add(status, unseen_subjects(table, of_volume),
                  "%s", news_text("failover.unseen", of_volume, text, sizeof text));
}

/* What `botella host ls` shows of this host as the others show it of theirs. */
static void
add_maintenance(const struct guests *guests, json_t *status)
{
    json_t *host;
    char age[32];
    size_t i;
    bool on = maintenance_is_on(&guests->maintenance);
    json_array_foreach(json_object_get(status, "hosts"), i, host)
        if (json_is_true(json_object_get(host, "self")))
            json_object_set_new(host, "maintenance", json_boolean(on));
    if (on)
        agent_alarm(status, "this host is in maintenance for %s: it accepts no guests until `botella host maintenance %s off`",
                    text_duration(maintenance_age_ms(&guests->maintenance), age, sizeof age), guests->agent->host.name);
}

void
guests_add_status(void *self, json_t *status)
{
    struct guests *guests = self;
    json_object_set_new(status, "migrations", migrations_list(guests->migrations));
    json_t *orphans = failover_orphans(guests->failover), *unseen = failover_unseen(guests->failover);
    json_object_set_new(status, "failover", json_pack("{s:b, s:o, s:o, s:o}", "armed", failover_is_armed(guests->failover), "hosts",
                                                      failover_status(guests->failover), "orphans", orphans, "unseen", unseen));
    const struct inventory_table *table = inventory_known(guests->agent->inventory);
    alarm_orphans(table, status, orphans);
    alarm_unseen(table, status, unseen);
    plan_add_alarms(guests->plan, status);
    char overcommitted[400];
    if (capacity_warn(guests, 0, overcommitted, sizeof overcommitted))
        agent_alarm(status, "%s", overcommitted);
    net_lease_status(guests->net_lease, status);
    if (!failover_is_armed(guests->failover))
        agent_alarm(status, "failover is disarmed on this host");
    guest_host_each(guests->host, alarm_guest, &(struct walk){ guests->agent, status });
    guests_watch_alarms(guests->watch, guests->agent, status);
    guests_identity_alarms(guests, status);
    add_maintenance(guests, status);
    add_alarms(guests, status);
}

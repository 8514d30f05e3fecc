/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Whether a guest may start on this host, automatic starts, and the notice of a restart. */
#include "daemon/local/guests.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/process.h"
#include "daemon/local/guests_identity.h"
#include "daemon/local/guests_qemu.h"
#include "daemon/local/net_lease.h"
#include "daemon/notices/notices.h"
#include "daemon/sites/sites.h"
#include "daemon/state/identity.h"
#include "daemon/zones/zones.h"
#include "hypervisor/files/guest_doubt.h"
#include "migrate/failover.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define SAME_FAILURE_MS 30000 /* between a host's last heartbeat and its last report */

/* Zones are hard: the volume's must be one of ours (a guest's zone is its volume's).  A volume
 * without one is for every host. */
int
guests_may_start(struct guests *guests, const char *volume_path, const struct guest_conf *conf,
                 char *why, size_t why_size)
{
    struct volume *volume = volumes_find(guests->agent->volumes, volume_path);
    if (!volume) {
        snprintf(why, why_size, "its volume %s is not mounted here", volume_path);
        return -ENODEV;
    }
    if (conf->is_template) {
        snprintf(why, why_size,
                 "%s is a template: deploy it with botella create --from, "
                 "or use botella template --undo",
                 conf->name);
        return BOT_EREFUSED;
    }

    if (!process_has_cpus(conf->cpu_pin)) {
        snprintf(why, why_size, "cpu.pin = %s names no CPU that host %s has", conf->cpu_pin,
                 guests->agent->host.name);
        return BOT_EREFUSED;
    }

    int error = zones_may_run(guests->agent, volume, conf, why, why_size);
    if (error)
        return error;
    return net_lease_allows(guests->net_lease, volume, conf, why, why_size);
}

int
guests_check_start(void *context, const char *volume, const struct guest_conf *conf, char *why,
                   size_t why_size)
{
    struct guests *guests = context;
    int error = guests_may_start(guests, volume, conf, why, why_size);
    if (error)
        return error;

    error = sites_may_start(guests->agent, volumes_find(guests->agent->volumes, volume), conf, why,
                            why_size);
    if (error)
        return error;
    return guests_qemu_can_run(guests->qemu, conf, why, why_size);
}

/* The start itself looks for a doubt again, but takes the run record for that. */
int
guests_may_start_itself(void *context, const char *mount_point, const struct guest_conf *conf,
                        char *why, size_t why_size)
{
    int error = guests_identity_check_twin(context, mount_point, conf, why, why_size);
    if (error)
        return error;

    const struct agent *agent = ((struct guests *)context)->agent;
    const struct volume *volume = volumes_find(agent->volumes, mount_point);
    const struct inventory_entry *entry =
        volume ? inventory_table_find(agent->known, volume->uuid, conf->name) : NULL;
    if (!entry || !entry->guest.doubts || !guest_facts_have_uuid(&entry->guest, conf->uuid))
        return 0;

    snprintf(why, why_size, GUEST_DOUBT_REFUSAL, conf->name);
    return BOT_EREFUSED;
}

int
guests_admit(struct guests *guests, const char *volume, const struct guest_conf *conf, char *why,
             size_t why_size)
{
    int error = guests_identity_check(guests, volume, conf, why, why_size);
    if (error)
        return error;
    return guests_check_start(guests, volume, conf, why, why_size);
}

/* Names a life of this host on the volume. */
static const char *
life_name(const struct volume *volume, int slot, uint32_t generation, char to[80])
{
    snprintf(to, 80, "%s slot %d generation %u", volume->uuid, slot, generation);
    return to;
}

void
guests_autostart(struct guests *guests, struct volume *volume)
{
    const char *serving = zones_serving(guests->agent, guests->agent->host.name);
    if (volume->zone[0] &&
        (zones_is_spare(guests->agent) || (serving && strcmp(serving, volume->zone) != 0)))
        return; /* the order of mounts must not decide which zone a standby serves */

    volume->starts_wait = maintenance_is_on(&guests->maintenance) ||
                          !guests_qemu_is_ready(guests->qemu);
    if (volume->starts_wait)
        return;

    char mount[80], lost[80];
    const char *life = life_name(volume, volume->self_slot, volume->self_generation, mount);
    const char *before = NULL;
    if (volume->lost_slot >= 0)
        before = life_name(volume, volume->lost_slot, volume->lost_generation, lost);

    if (!guest_host_autostart(guests->host, volume->mount_point, life, before))
        log_info("volume %s: its guests with start = auto have been started before", volume->label);
}

/* Guests that were to start by themselves when their volume was mounted. */
void
guests_start_waiting(struct guests *guests)
{
    for (struct volume *volume = volumes_first(guests->agent->volumes); volume;
         volume = volume->next)
        if (volume->starts_wait)
            guests_autostart(guests, volume);
}

/* Returns the text "NAME (DOWNTIME s)".  Without a witness, this host knows only a part of the
 * downtime, which ">" marks. */
static json_t *
with_downtime(struct guests *guests, const struct volume *volume, const char *name,
              uint64_t crashed_ms)
{
    const struct inventory_entry *entry = inventory_table_find(guests->agent->known, volume->uuid,
                                                               name);
    uint64_t since_ms = entry && entry->confirmed_ms ? entry->confirmed_ms
                                                     : guests->agent->started_ms;
    bool is_exact = entry && entry->witnessed;
    uint64_t beat_ms =
        is_exact ? failover_last_beat_ns(guests->failover, entry->confirmed_by) / NS_PER_MS : 0;
    bool is_same_failure = beat_ms && beat_ms + SAME_FAILURE_MS > since_ms &&
                           beat_ms < since_ms + SAME_FAILURE_MS;

    if (crashed_ms)
        since_ms = crashed_ms;
    else if (is_same_failure)
        since_ms = beat_ms;

    return json_sprintf("%s (%s%.1f s)", name, is_exact || crashed_ms ? "" : "> ",
                        (double)(clock_now_ms() - since_ms) / 1000);
}

void
guests_note_restart(void *context, struct guest *guest, uint64_t crashed_ms)
{
    struct guests *guests = context;
    const struct volume *volume = guests_volume_of(guests, guest);
    if (!volume)
        return;

    json_t *subject = subject_guest(guest_conf(guest)->uuid, volume->uuid, guest_name(guest));
    json_t *text = with_downtime(guests, volume, guest_name(guest), crashed_ms);
    notices_add_restart(guests->agent, crashed_ms ? "crash" : "failover", volume->uuid, subject,
                        text);
}

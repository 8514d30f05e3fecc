/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/monitor/guest_live.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "hypervisor/conf/guest_clock.h"
#include "hypervisor/conf/guest_key.h"
#include "hypervisor/guest_priv.h"
#include "hypervisor/net/shape.h"
#include "hypervisor/qemu/qmp_reply.h"

#include <stdio.h>
#include <string.h>

#define OFFSET_PAUSE_MS 10000 /* a guest cannot make its host write more often */

static void
report(struct guest *guest, int error, const char *key, const char *why)
{
    guest_say(guest, error, "%s applies only at its next start: %s", key, why);
    log_warn("guest %s: %s", guest->name, guest->why);
}

static void
follow_cpus(struct guest *guest, const struct guest_conf *before)
{
    const struct guest_conf *conf = &guest->resolved->conf;

    if (conf->cpu_limit_percent != before->cpu_limit_percent ||
        conf->cpu_weight != before->cpu_weight) {
        int error = guest->grouped ? cgroup_change_cpu(&guest->group, conf->cpu_limit_percent,
                                                       conf->cpu_weight)
                                   : BOT_EREFUSED;
        if (error)
            report(guest, error, "cpu.limit or cpu.weight", "its control group cannot be changed");
    }

    if (strcmp(conf->cpu_pin, before->cpu_pin) != 0) {
        int error = process_pin(guest->process.pid, conf->cpu_pin);
        if (error)
            report(guest, error, "cpu.pin", bot_strerror(error));
    }
}

static void
on_throttled(void *guest, int error, json_t *result, const char *why)
{
    (void)result;
    if (error == BOT_EQEMU)
        report(guest, error, "a limit of its disks", why);
}

/* A disk that was started with limits has a throttle group, which then steps back. */
static void
follow_disk(struct guest *guest, unsigned n, const struct guest_disk *before)
{
    const struct guest_disk *disk = &guest->resolved->conf.disks[n];
    if (disk->iops == before->iops && disk->bandwidth == before->bandwidth)
        return;

    bool is_virtio = disk->bus == GUEST_BUS_VIRTIO_BLK;
    int error = qmp_run(guest->qmp, qmp_throttle_disk(n, is_virtio, disk->iops, disk->bandwidth), 0,
                        on_throttled, guest);
    if (!error)
        error = qmp_run(guest->qmp, qmp_open_throttle_group(n), 0, NULL, NULL);
    if (error)
        report(guest, error, "a limit of its disks", bot_strerror(error));
}

static void
follow_nic(struct guest *guest, unsigned n, const struct guest_nic *before)
{
    uint64_t limit = guest->resolved->conf.nics[n].limit;
    int error = limit == before->limit ? 0 : shape_change_limit(guest->taps[n], limit);
    if (error)
        report(guest, error, "the limit of a NIC", bot_strerror(error));
}

static bool
can_follow(const struct guest *guest)
{
    enum guest_state state = guest->machine.state;
    bool is_up = state == GUEST_RUNNING || state == GUEST_PAUSED || state == GUEST_SHUTTING ||
                 state == GUEST_MIGRATING;
    return is_up && guest->resolved && guest_qmp(guest) && !guest->change[0] && !guest->is_checked;
}

struct choice {
    struct guest *guest;
    const struct guest_conf *defined;
    struct guest_conf *next;
    bool has_changed;
};

/* The host's policy may forbid a value, as it would at a start.  The other keys still apply. */
static void
take_if_allowed(void *arg, const struct guest_key_ref *ref)
{
    struct choice *choice = arg;
    struct guest *guest = choice->guest;
    char why[GUEST_WHY_SIZE / 2] = "", key[64];
    if (!guest_key_take_live(ref, choice->next, choice->defined))
        return;

    int error = guest_may_start(guest, choice->next, why, sizeof why);
    if (!error) {
        choice->has_changed = true;
        return;
    }

    (void)guest_key_take_live(ref, choice->next, &guest->resolved->conf);
    guest_key_name(ref, key, sizeof key);
    guest_say(guest, error, "%s is not applied: %s", key, why);
    guest->has_refused_keys = true;
}

void
guest_live_follow(struct guest *guest, const struct guest_conf *defined)
{
    (void)guest_clock_format(guest_clock_offset(defined, time(NULL)), guest->defined_offset);
    if (!can_follow(guest) || strcasecmp(guest->resolved->conf.uuid, defined->uuid) != 0)
        return;

    CLEANUP_FREE struct guest_conf *next = malloc(sizeof *next);
    CLEANUP_FREE struct guest_conf *before = malloc(sizeof *before);
    if (!next || !before)
        return;
    *before = guest->resolved->conf;
    *next = *before;

    if (guest->has_refused_keys)
        guest_say(guest, 0, "%s", "");
    guest->has_refused_keys = false;

    struct choice choice = { .guest = guest, .defined = defined, .next = next };
    guest_key_walk(take_if_allowed, &choice);
    if (!choice.has_changed)
        return;

    guest->resolved->conf = *next;
    (void)guest_conf_take_live(&guest->conf, next);
    guest->machine.shutdown_ms = (uint32_t)next->shutdown_timeout_ms;
    if (guest_keep_copy(guest))
        log_warn("guest %s: its limits cannot be saved for a restart of botellad", guest->name);

    follow_cpus(guest, before);
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        follow_disk(guest, n, &before->disks[n]);
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++)
        follow_nic(guest, n, &before->nics[n]);
}

/* --- the hardware clock ----------------------------------------------------------------------- */

void
guest_live_note_clock(struct guest *guest, int64_t clock_s)
{
    if (!guest->resolved || guest->resolved->conf.rtc != GUEST_RTC_LOCAL)
        return;

    /* Another date is no time zone, and is not kept. */
    int64_t base_s = guest_clock_offset(&guest->resolved->conf, time(NULL));
    if (!guest_clock_format(base_s + clock_s, guest->new_offset))
        guest->new_offset[0] = '\0';
}

static void
on_clock_read(void *arg, int error, json_t *result, const char *why)
{
    struct guest *guest = arg;
    time_t clock;
    (void)why;

    if (error || !qmp_clock(result, &clock))
        return;
    if (!guest_clock_format(clock - time(NULL), guest->new_offset))
        guest->new_offset[0] = '\0';
}

/* An incoming guest has its clock only once it has arrived. */
static void
read_clock(struct guest *guest)
{
    if (!guest->clock_is_unread || !can_follow(guest) || guest->machine.state == GUEST_MIGRATING)
        return;

    guest->clock_is_unread = false;
    if (guest->resolved->conf.rtc == GUEST_RTC_LOCAL &&
        qmp_run(guest->qmp, qmp_query_clock(), 0, on_clock_read, guest))
        guest->clock_is_unread = true;
}

/* Returns false if the clock is where it was: rtc.offset may then have an administrator's edit. */
static bool
record_clock(struct guest *guest, const char offset[GUEST_OFFSET_SIZE])
{
    if (!guest->resolved)
        return true;
    if (strcmp(offset, guest->resolved->clock_offset) == 0)
        return false;

    memcpy(guest->resolved->clock_offset, offset, GUEST_OFFSET_SIZE);
    if (can_follow(guest) && guest_keep_copy(guest))
        log_warn("guest %s: its clock cannot be saved for a restart of botellad", guest->name);
    return true;
}

bool
guest_live_take_clock(struct guest *guest, char ret_offset[GUEST_OFFSET_SIZE])
{
    read_clock(guest);
    if (!guest->new_offset[0] || clock_now_ms() < guest->next_offset_ms)
        return false;

    memcpy(ret_offset, guest->new_offset, GUEST_OFFSET_SIZE);
    guest->new_offset[0] = '\0';
    if (!record_clock(guest, ret_offset) || strcmp(ret_offset, guest->defined_offset) == 0)
        return false;

    memcpy(guest->defined_offset, ret_offset, GUEST_OFFSET_SIZE);
    guest->next_offset_ms = clock_now_ms() + OFFSET_PAUSE_MS;
    return true;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A guest's QMP: from actions to commands, from QEMU's events to the machine's.
 *
 * A command may be answered after the guest has gone on (QEMU restarted, guest stopped): answers are matched by the
 * connection, which is closed before the next QEMU is started, so that none of an old one arrives.
 */
#include "hypervisor/guest_priv.h"
#include "hypervisor/monitor/guest_live.h"

#include "base/array_time.h"
#include "base/log.h"
#include "hypervisor/conf/guest_time.h"
#include "hypervisor/monitor/guest_agent.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* --- events ------------------------------------------------------------------------------------------------------- */

void
guest_watch_transfer(struct guest *guest, int fd)
{
    if (guest->transfer_events > 0)
        close(guest->transfer_events);
    guest->transfer_events = fd < 0 ? 0 : fcntl(fd, F_DUPFD_CLOEXEC, 1);
}

static void
note_times(struct guest *guest, const struct vm_event *event)
{
    if (event->kind == VM_EVENT_CPUS_STOPPED)
        guest->stopped_us = event->wall_us;
    else if (event->kind == VM_EVENT_CPUS_RESUMED)
        guest->resumed_us = event->wall_us;
    else if (event->kind == VM_EVENT_TRANSFER && guest->transfer_events > 0)
        (void)eventfd_write(guest->transfer_events, 1);
}

/* QEMU 10 aborts if it resumes a sleeping guest after a copy of its memory. */
static void
note_sleep(struct guest *guest, bool sleeps)
{
    guest->sleeps = sleeps;
    if (guest->machine.state == GUEST_MIGRATING || guest->change[0])
        guest_wake(guest, false);
}

static void
note_reset(struct guest *guest)
{
    note_sleep(guest, false);
    guest_feed(guest, GUEST_EV_WAS_RESET);
}

static void
on_event(void *arg, const struct qmp_event *event)
{
    struct guest *guest = arg;
    const struct vm_event decoded = qmp_decode_event(event);
    note_times(guest, &decoded);
    guest_agent_event(guest, &decoded);
    if (decoded.kind == VM_EVENT_CPUS_STOPPED)
        guest_feed(guest, GUEST_EV_CPUS_STOPPED);
    else if (decoded.kind == VM_EVENT_CPUS_RESUMED)
        guest_feed(guest, GUEST_EV_CPUS_RUN);
    else if (decoded.kind == VM_EVENT_POWERED_OFF)
        guest_feed(guest, GUEST_EV_POWERED_OFF);
    else if (decoded.kind == VM_EVENT_NO_SPACE)
        guest_feed(guest, GUEST_EV_NO_SPACE);
    else if (decoded.kind == VM_EVENT_IO_ERROR)
        guest_feed(guest, GUEST_EV_IO_ERROR);
    else if (decoded.kind == VM_EVENT_RESET)
        note_reset(guest);
    else if (decoded.kind == VM_EVENT_SLEEPS || decoded.kind == VM_EVENT_WOKE)
        note_sleep(guest, decoded.kind == VM_EVENT_SLEEPS);
    else if (decoded.kind == VM_EVENT_CLOCK_SET)
        guest_live_note_clock(guest, decoded.clock_s);
    else if (decoded.kind == VM_EVENT_DEVICE_DELETED)
        guest->devices_changed = true; /* a guest may release a device long after it was asked to */
    const struct guest_host_ops *ops = guest->host->config.ops;
    if (ops && ops->vm_event)
        ops->vm_event(guest->host->config.context, guest, &decoded);
}

static void on_plain(void *arg, int error, json_t *result, const char *why);

/* Pulls the cables that guest.conf wants pulled: before `cont`, for commands are carried out in order. */
static void
set_links(struct guest *guest)
{
    for (unsigned n = 0; guest->resolved && n < GUEST_NICS_MAX; n++) {
        const struct guest_nic *nic = &guest->resolved->conf.nics[n];
        char id[16];
        if (!nic->present || nic->link == GUEST_LINK_UP)
            continue;
        snprintf(id, sizeof id, QEMU_ID_NIC, n);
        int error = qmp_run(guest->qmp, qmp_set_link(id, false), 0, on_plain, guest);
        if (error)
            log_warn("guest %s: the link of nic.%u stays up: %s", guest->name, n, bot_strerror(error));
    }
}

static void
on_ready(void *arg)
{
    struct guest *guest = arg;
    guest->clock_is_unread = true;
    set_links(guest);
    guest_agent_open(guest);
    if (guest->resuming && guest->machine.state != GUEST_STOPPING)
        guest_resume_load(guest);
    else
        guest_feed(guest, GUEST_EV_QMP_READY);
}

static void
on_closed(void *arg, int error, const char *why)
{
    struct guest *guest = arg;
    if (error != -ECONNRESET)
        guest_say(guest, error, "QMP: %s (%s)", why, bot_strerror(error));
    guest_disconnect(guest);
    guest_feed(guest, GUEST_EV_QMP_LOST);
}

static const struct qmp_ops ops = { on_ready, on_event, on_closed };

void
guest_connect(struct guest *guest)
{
    char path[GUEST_PATH_SIZE];
    if (guest->qmp)
        return;
    guest_run_path(guest, "qmp.sock", path, sizeof path);
    int error = qmp_open(guest->host->loop, path, guest_time_start_ms(launch_conf(guest), GUEST_LAUNCH_MS), &ops, guest, &guest->qmp);
    if (error) {
        guest_say(guest, error, "cannot talk to QEMU: %s", bot_strerror(error));
        guest_feed(guest, GUEST_EV_QMP_LOST);
    }
}

void
guest_disconnect(struct guest *guest)
{
    struct qmp *qmp = guest->qmp;
    guest->qmp = NULL;
    guest_watch_transfer(guest, -1);
    qmp_close(qmp);
    guest_agent_close(guest);
}

/* --- commands ----------------------------------------------------------------------------------------------------- */

/* Sends; what cannot be sent ends like what failed. */
static void
send_command(struct guest *guest, struct qmp_command command, uint32_t timeout_ms, qmp_done done)
{
    int error = qmp_run(guest->qmp, command, timeout_ms, done, guest);
    if (error && done)
        done(guest, error, NULL, bot_strerror(error));
}

static void
on_cont(void *arg, int error, json_t *result, const char *why)
{
    (void)result;
    struct guest *guest = arg;
    if (!error) {
        guest_feed(guest, GUEST_EV_CPUS_RUN);
        return;
    }
    if (error == -ECANCELED || error == BOT_EUNKNOWN)
        return; /* the connection has gone: its end, QEMU's, or the next look at it says how it is */
    guest_say(guest, error, "cont: %s", why);
    guest_feed(guest, GUEST_EV_CONT_FAILED);
}

void
guest_cont(struct guest *guest)
{
    guest->cont_waits = guest->gates_wait > 0;
    if (guest->cont_waits)
        return;                         /* guest_gate.c goes on */
    send_command(guest, qmp_cont(), guest_time_start_ms(launch_conf(guest), GUEST_START_MS), on_cont);
}

static void
on_stopped(void *arg, int error, json_t *result, const char *why)
{
    (void)result;
    struct guest *guest = arg;
    if (!error)
        guest_feed(guest, GUEST_EV_CPUS_STOPPED);
    else
        guest_say(guest, error, "stop: %s", why);
}

void
guest_stop_cpus(struct guest *guest)
{
    guest->cont_waits = false;
    send_command(guest, qmp_stop(), 0, on_stopped);
}

static void
on_plain(void *arg, int error, json_t *result, const char *why)
{
    (void)result;
    struct guest *guest = arg;
    if (error && error != BOT_EUNKNOWN)
        log_warn("guest %s: QEMU refused: %s", guest->name, why);
}

void
guest_command(struct guest *guest, struct qmp_command command)
{
    send_command(guest, command, 0, on_plain);
}

#define WAKING_MS 10000

void
guest_wake(struct guest *guest, bool to_shut_down)
{
    if (!guest->sleeps)
        return;
    guest_command(guest, qmp_system_wakeup());
    guest->press_ms = to_shut_down ? array_time_ms() + WAKING_MS : 0;
}

/* --- looking ------------------------------------------------------------------------------------------------------ */

/* Why the CPUs stand still, as far as the disks know: events may have been lost over a restart. */
static void
on_block(void *arg, int error, json_t *result, const char *why)
{
    (void)why;
    struct guest *guest = arg;
    if (error)
        return; /* the connection has gone; the next one looks again */
    guest->machine.look_reasons = (qmp_any_drive_full(result) ? GUEST_PAUSED_SPACE : 0) |
                                  (qmp_any_drive_failed(result) ? GUEST_PAUSED_ERROR : 0);
    guest_feed(guest, GUEST_EV_LOOK_PAUSED);
}

static void
on_status(void *arg, int error, json_t *result, const char *why)
{
    (void)why;
    struct guest *guest = arg;
    enum qmp_state state = qmp_state(result);
    if (error || state == QMP_STATE_UNKNOWN)
        return;
    guest->machine.look_reasons = 0;
    if (state == QMP_STATE_RUNNING)
        note_sleep(guest, qmp_sleeps(result));
    if (state == QMP_STATE_RUNNING)
        guest_feed(guest, GUEST_EV_LOOK_RUNNING);
    else if (state == QMP_STATE_OFF)
        guest_feed(guest, GUEST_EV_LOOK_OFF);
    else if (state == QMP_STATE_IO_ERROR)
        send_command(guest, qmp_query_block(), 0, on_block);
    else
        guest_feed(guest, GUEST_EV_LOOK_PAUSED);
}

void
guest_look(struct guest *guest)
{
    send_command(guest, qmp_query_status(), 0, on_status);
}

#define PING_MS 5000

static void
on_ping(void *arg, int error, json_t *result, const char *why)
{
    (void)result, (void)why;
    ((struct guest *)arg)->ping_is_open = error == BOT_EUNKNOWN;
}

void
guest_ping(struct guest *guest)
{
    if (guest->press_ms && array_time_ms() >= guest->press_ms) {
        guest->press_ms = 0;
        if (guest->machine.state == GUEST_SHUTTING)
            guest_power_down(guest);
    }
    struct qmp *qmp = guest_qmp(guest);
    bool is_asked = qmp && guest->machine.ran && !guest->switching && !guest->machine.suspended;     /* these two block the monitor */
    guest->ping_is_open = guest->ping_is_open && is_asked && qmp_backlog(qmp);
    if (!is_asked || guest->ping_is_open || array_time_ms() - guest->pinged_ms < PING_MS)
        return;
    guest->pinged_ms = array_time_ms();
    guest->ping_is_open = true;
    send_command(guest, qmp_query_status(), 0, on_ping);
}

bool
guest_is_hung(const struct guest *guest)
{
    return guest->ping_is_open && array_time_ms() - guest->pinged_ms >= GUEST_HUNG_MS;
}

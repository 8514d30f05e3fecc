/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The source's work around the copy: the connection, a short pause, and resuming the guest. */
#include "migrate/migration_private.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "hypervisor/conf/guest_time.h"
#include "migrate/forecast.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#define SETTLE_NS (3 * NS_PER_S) /* with one QMP timeout, less than the deadline of RESUMING */

static struct guest *
guest_of(const struct outgoing *out)
{
    return guest_find(out->migrations->config.guests, out->guest);
}

static void
on_connected(void *arg, int fd)
{
    struct outgoing *out = arg;
    char why[GUEST_WHY_SIZE];
    out->dial = NULL;

    if (fd < 0) {
        dial_explain(out->to, out->uri, fd, why, sizeof why);
        outgoing_say(out, why);
        outgoing_feed(out, SOURCE_EV_D_REFUSED);
        return;
    }

    int socket = relay_start(&out->relay, out->migrations->config.relay, RELAY_SENDS, fd,
                             out->secret);
    explicit_bzero(out->secret, sizeof out->secret);
    close(fd);
    if (socket < 0) {
        snprintf(why, sizeof why, "cannot start botella-relay: %s", bot_strerror(socket));
        outgoing_say(out, why);
        outgoing_feed(out, SOURCE_EV_D_REFUSED);
        return;
    }

    out->socket = socket;
    outgoing_feed(out, SOURCE_EV_PREPARED);
}

void
outgoing_connect(struct outgoing *out)
{
    migration_reached(out->migrations, "source", "DIALING");
    int error = dial_start(out->migrations->config.loop, out->uri, on_connected, out, &out->dial);
    if (error)
        on_connected(out, error);
}

static void
explain_stall(const struct outgoing *out, char *why, size_t why_size)
{
    uint64_t now_ns = clock_now_ns();
    uint64_t half_ns = STALL_MS / 2 * NS_PER_MS;

    if (out->querying && now_ns - out->progress_ns >= half_ns)
        snprintf(why, why_size, "the transfer has stalled, as its QEMU does not respond");
    else if (out->sent_ns && now_ns - out->sent_ns < half_ns)
        snprintf(why, why_size, "the transfer has stalled: QEMU sends, but gets no further");
    else
        snprintf(why, why_size,
                 "the transfer has stalled: host %s has taken no memory for a minute; check that "
                 "host, and the migration network and its MTU",
                 out->to);
}

void
outgoing_watch(struct outgoing *out)
{
    const struct guest *guest = guest_of(out);
    char why[GUEST_WHY_SIZE];
    if (!guest || out->step.state != SOURCE_COPYING)
        return;

    /* Before the first pass, QEMU goes through all of the guest's page tables. */
    uint64_t limit_ms = out->passes ? STALL_MS : guest_time_scan_ms(guest_conf(guest), STALL_MS);
    if (stall_note(&out->stall, out->position, array_time_ms()) < limit_ms)
        return;

    explain_stall(out, why, sizeof why);
    outgoing_say(out, why);
    outgoing_feed(out, SOURCE_EV_D_REFUSED);
}

/* A yank also ends the return path, whose thread in QEMU 7.2 then closes the socket.  A writer that
 * has not woken by then waits for ever, and in the last phase it holds QEMU's global lock. */
int
outgoing_disconnect(struct outgoing *out, struct guest *guest)
{
    out->half_closed = false;
    if (out->finishing && out->socket >= 0)
        out->half_closed = shutdown(out->socket, SHUT_WR) == 0;
    if (out->half_closed)
        return 0;
    return guest_transfer_disconnect(guest);
}

void
outgoing_hang_up(struct outgoing *out)
{
    if (out->half_closed && out->socket >= 0)
        (void)shutdown(out->socket, SHUT_RDWR);
    dial_cancel(out->dial);
    out->dial = NULL;
    scope_close(&out->socket);
    out->socket = -1;
}

static bool
start_checkpoint(struct outgoing *out, void (*done)(void *data, const struct rpc_answer *answer))
{
    struct volume *volume = volumes_find(out->migrations->config.volumes, out->volume);
    if (!volume)
        return false;

    const struct rpc_callback callback = { .done = done, .data = out };
    if (volume_call(volume, "guest.checkpoint", json_pack("{s:s}", "name", out->guest),
                    MIGRATION_CALL_MS, &callback))
        return false;
    out->calls++;
    return true;
}

static void
on_checkpointed(void *data, const struct rpc_answer *answer)
{
    struct outgoing *out = data;
    out->calls--;
    if (answer->error)
        outgoing_say(out, answer->message);
    outgoing_feed(out, answer->error ? SOURCE_EV_CHECKPOINT_FAILED : SOURCE_EV_CHECKPOINTED);
}

/* The grant repeats the checkpoint, and fails if that does. */
static void
on_checkpointed_ahead(void *data, const struct rpc_answer *answer)
{
    struct outgoing *out = data;
    (void)answer;
    out->calls--;
    out->checkpointing = false;
}

/* A checkpoint every second of the copy leaves the grant little to write back.  None begins in the
 * last half second, as it could reach into the pause. */
static void
checkpoint_ahead(struct outgoing *out, const struct transfer_status *status)
{
    uint64_t now_ns = clock_now_ns();
    bool ends_soon = status->remaining_bytes <= status->bytes_per_s / 2;
    bool is_due = now_ns - MAX_OF(out->checkpoint_ns, out->step.entered_ns) >= NS_PER_S;
    if (out->checkpointing || ends_soon || !is_due)
        return;

    out->checkpoint_ns = now_ns;
    out->checkpointing = start_checkpoint(out, on_checkpointed_ahead);
}

static void
on_disks_checked(void *arg, int error, const char *why)
{
    struct outgoing *out = arg;
    out->calls--;
    if (error)
        outgoing_say(out, error == -EIO ? MIGRATION_STUCK_REQUESTS : why);
    outgoing_feed(out, error ? SOURCE_EV_CHECKPOINT_FAILED : SOURCE_EV_CHECKPOINTED);
}

/* QEMU has drained the disks by now, so no request can fail after this. */
static void
check_disks(struct outgoing *out)
{
    struct guest *guest = guest_of(out);
    if (guest && guest_sleeps(guest)) {
        outgoing_say(out, "it has gone to sleep");
        out->refusal = -EAGAIN;
        outgoing_feed(out, SOURCE_EV_CHECKPOINT_FAILED);
        return;
    }

    if (!guest || !out->may_be_stuck || !guest_transfer_needs_idle_disks(guest))
        outgoing_feed(out, SOURCE_EV_CHECKPOINTED);
    else if (guest_transfer_check_disks(guest, on_disks_checked, out))
        outgoing_feed(out, SOURCE_EV_CHECKPOINT_FAILED);
    else
        out->calls++;
}

/* In the pause the checkpoint is left to the grant: the destination reads no disk before `cont`. */
void
outgoing_checkpoint(struct outgoing *out)
{
    if (out->step.state == SOURCE_SWITCHOVER) {
        check_disks(out);
    } else if (!start_checkpoint(out, on_checkpointed)) {
        outgoing_say(out, "its volume does not respond");
        outgoing_feed(out, SOURCE_EV_CHECKPOINT_FAILED);
    }
}

static void
on_relaxed(void *arg, int error, const char *why)
{
    struct outgoing *out = arg;
    out->calls--;
    if (error)
        log_warn("guest %s: migration: cannot raise its limits: %s", out->guest, why);
}

static void
set_limits(struct outgoing *out, struct guest *guest, uint64_t aim_ms)
{
    if (guest_transfer_set_limits(guest, aim_ms, on_relaxed, out))
        return;
    out->aim_ms = aim_ms;
    out->bandwidth = guest_conf(guest)->migrate_bandwidth;
    out->calls++;
}

void
outgoing_steer(struct outgoing *out, const struct transfer_status *status)
{
    if (out->migrations->stopped || out->step.state != SOURCE_COPYING ||
        status->phase != TRANSFER_ACTIVE)
        return;

    struct guest *guest = guest_of(out);
    checkpoint_ahead(out, status);

    if (guest && !out->step.timed_out && out->bandwidth != guest_conf(guest)->migrate_bandwidth)
        set_limits(out, guest, out->aim_ms);

    /* The downtime limit is reconsidered once in each pass. */
    if (!guest || out->step.timed_out || status->passes <= out->passes)
        return;
    out->passes = status->passes;
    uint64_t aim_ms = forecast_next_aim_ms(out->aim_ms, guest_conf(guest)->migrate_downtime_ms,
                                           (uint64_t)status->passes, status->throttle_percent > 0);
    if (aim_ms != out->aim_ms)
        set_limits(out, guest, aim_ms);
}

static void
on_paused(void *arg, int error, const char *why)
{
    struct outgoing *out = arg;
    out->calls--;
    /* Without an answer, QEMU is still flushing the disks. */
    if (!error || error == BOT_EUNKNOWN || out->step.state != SOURCE_COPYING)
        return;
    outgoing_say(out, why);
    outgoing_feed(out, SOURCE_EV_CANCEL);
}

/* A huge downtime limit would pause it too, but then QEMU reports no progress. */
void
outgoing_pause(struct outgoing *out)
{
    log_warn("guest %s: its migration to %s has reached the time limit; pausing it to finish",
             out->guest, out->to);

    if (guest_transfer_lift_bandwidth(guest_of(out), on_relaxed, out) == 0)
        out->calls++;

    out->calls++;
    int error = guest_transfer_pause(guest_of(out), on_paused, out);
    if (error)
        on_paused(out, error, "it could not be paused at the time limit");
}

static void
on_resumed(void *arg, int error, const char *why)
{
    struct outgoing *out = arg;
    out->calls--;
    if (error)
        outgoing_say(out, why);
    outgoing_feed(out, error ? SOURCE_EV_RESUME_FAILED : SOURCE_EV_RESUMED);
}

static void
resume(struct outgoing *out)
{
    struct guest *guest = guest_of(out);
    out->died = guest && !guest_machine(guest)->qemu;
    if (!guest || guest_migration(guest, GUEST_EV_MIGRATE_KEPT, on_resumed, out))
        outgoing_feed(out, SOURCE_EV_RESUME_FAILED);
    else
        out->calls++;
}

static void
on_settled(void *arg, int error, const char *why)
{
    struct outgoing *out = arg;
    (void)why;
    out->calls--;
    if (out->migrations->stopped)
        return;

    if (error == -EAGAIN && clock_now_ns() - out->step.entered_ns < SETTLE_NS)
        outgoing_resume(out);
    else
        resume(out);
}

/* QEMU reports the end of a transfer a moment before it accepts `cont`. */
void
outgoing_resume(struct outgoing *out)
{
    if (out->stop_ns && !guest_transfer_check_settled(guest_of(out), on_settled, out))
        out->calls++;
    else
        resume(out);
}

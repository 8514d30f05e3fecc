/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The source's work before the pause: the connection, and what keeps the pause short. */
#include "migrate/migration_private.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "migrate/forecast.h"

static void
on_connected(void *arg, int fd)
{
    struct outgoing *out = arg;
    char why[GUEST_WHY_SIZE];
    out->dial = NULL;
    if (fd < 0) {
        dial_explain(out->to, out->uri, fd, why, sizeof why);
        outgoing_say(out, why);
    } else {
        out->socket = fd;
    }
    outgoing_feed(out, fd < 0 ? SOURCE_EV_D_REFUSED : SOURCE_EV_PREPARED);
}

void
outgoing_connect(struct outgoing *out)
{
    int error = dial_start(out->migrations->config.loop, out->uri, on_connected, out, &out->dial);
    if (error)
        on_connected(out, error);
}

void
outgoing_hang_up(struct outgoing *out)
{
    dial_cancel(out->dial);
    out->dial = NULL;
    scope_close(&out->socket);
    out->socket = -1;
}

static bool
start_checkpoint(struct outgoing *out, void (*done)(void *data, const struct rpc_answer *answer))
{
    struct volume *volume = volumes_find(out->migrations->config.volumes, out->volume);
    const struct rpc_callback callback = { .done = done, .data = out };
    if (!volume || volume_call(volume, "guest.checkpoint", json_pack("{s:s}", "name", out->guest),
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

/* Leaves the grant little to write back, but must not reach into the pause. */
static void
checkpoint_ahead(struct outgoing *out, const struct transfer_status *status)
{
    uint64_t now_ns = clock_now_ns();
    if (out->checkpointing || status->remaining_bytes <= status->bytes_per_s / 2 ||
        now_ns - MAX_OF(out->checkpoint_ns, out->step.entered_ns) < NS_PER_S)
        return;
    out->checkpoint_ns = now_ns;
    out->checkpointing = start_checkpoint(out, on_checkpointed_ahead);
}

/* In the pause it is left to the grant: the destination reads no disk before `cont`. */
void
outgoing_checkpoint(struct outgoing *out)
{
    if (out->step.state == SOURCE_SWITCHOVER) {
        outgoing_feed(out, SOURCE_EV_CHECKPOINTED);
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
        log_warn("guest %s: migration: cannot raise the downtime limit: %s", out->guest, why);
}

void
outgoing_steer(struct outgoing *out, const struct transfer_status *status)
{
    if (out->migrations->stopped || out->step.state != SOURCE_COPYING ||
        status->phase != TRANSFER_ACTIVE)
        return;
    struct guest *guest = guest_find(out->migrations->config.guests, out->guest);
    checkpoint_ahead(out, status);
    if (!guest || status->passes <= out->passes)
        return;
    out->passes = status->passes;
    uint64_t aim_ms = forecast_next_aim_ms(out->aim_ms, guest_conf(guest)->migrate_downtime_ms,
                                           (uint64_t)status->passes, status->throttle_percent > 0);
    if (aim_ms != out->aim_ms && !guest_transfer_set_limits(guest, aim_ms, on_relaxed, out)) {
        out->aim_ms = aim_ms;
        out->calls++;
    }
}

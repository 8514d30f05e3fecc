/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What people are told of a guest that leaves this host: how far it is, and what became of it. */
#include "migrate/migration_private.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/table.h"
#include "base/text.h"
#include "migrate/forecast.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>

#define MEASURED_BYTES (16 << 20)       /* less says nothing about the bandwidth */

/* Milliseconds until the transfer ends; null if that cannot be told. */
static json_t *
eta_of(const struct outgoing *out, const struct transfer_status *status)
{
    const struct guest *guest = guest_find(out->migrations->config.guests, out->guest);
    if (!guest || status->bytes_per_s <= 0 || status->dirty_bytes_per_s >= status->bytes_per_s)
        return json_null();
    const struct forecast forecast = forecast_run(&(struct forecast_input){
        (uint64_t)status->remaining_bytes, (uint64_t)status->dirty_bytes_per_s, (uint64_t)status->bytes_per_s,
        guest_conf(guest)->migrate_downtime_ms });
    return forecast.finishes ? json_integer((json_int_t)forecast.total_ms) : json_null();
}

void
outgoing_progress(struct outgoing *out, const struct transfer_status *status)
{
    uint64_t before = out->memory_bytes;
    json_int_t total = status->total_bytes, remaining = status->remaining_bytes;
    char text[200], slowed[48] = "";
    const char *state = status->phase_name;
    int slowed_percent = status->throttle_percent;
    out->memory_bytes = (uint64_t)status->transferred_bytes;
    out->position = transfer_position(status);
    if (out->memory_bytes != before || !out->sent_ns)
        out->sent_ns = clock_now_ns();
    if (out->memory_bytes != before)
        outgoing_feed(out, SOURCE_EV_SENT);
    if (!out->request || !status->has_memory)
        return;
    if (out->step.timed_out && out->step.pause_at_limit)
        text_copy(slowed, ", paused at the time limit");
    else if (slowed_percent)        /* it writes faster than its memory can be sent: auto-converge */
        snprintf(slowed, sizeof slowed, ", throttled by %d %%", slowed_percent);
    snprintf(text, sizeof text, "%s: transferring memory to %s%s", out->guest, out->to, slowed);
    rpc_request_progress(out->request, json_pack("{s:s, s:s, s:I, s:I, s:I, s:i, s:I, s:I, s:o}", "text", text, "state", state ? state : "",
                                                 "transferred", (json_int_t)out->memory_bytes, "remaining", remaining, "total", total,
                                                 "slowed_percent", slowed_percent, "done_bytes", total - remaining, "total_bytes",
                                                 total, "eta_ms", eta_of(out, status)));
}

void
outgoing_note_step(struct outgoing *out, enum source_event event, enum source_state before)
{
    static const char *const waits[SOURCE_FAILED + 1] = {
        [SOURCE_CHECKPOINT] = "timed out writing the guest's metadata to its volume",
        [SOURCE_COPYING] = "the memory transfer stalled after the guest was paused at the time limit",
        [SOURCE_FINISHING] = "timed out sending the guest's last state",
        [SOURCE_WAITING] = "timed out waiting for the other host to load the guest's state",
    };
    if (!out->entered_ns[out->step.state])
        out->entered_ns[out->step.state] = out->step.entered_ns;
    if (before == SOURCE_COPYING && out->step.timed_out && !out->step.pause_at_limit) {
        char why[200], limit[32];
        snprintf(why, sizeof why, "its memory was not copied within %s; raise --timeout, or use --on-timeout pause",
                 text_duration(out->step.deadlines.copy_ms, limit, sizeof limit));
        outgoing_say(out, why);
        out->refusal = -ETIMEDOUT;
    } else if (event == SOURCE_EV_TICK && waits[before]) {
        outgoing_say(out, waits[before]);
    }
}

/* The parts of the downtime; NULL if the hand-over did not go straight through. */
static json_t *
pause_of(const struct outgoing *out)
{
    uint64_t flushed_ns = out->entered_ns[SOURCE_SWITCHOVER], sent_ns = out->entered_ns[SOURCE_GRANTING];
    if (out->accept_ns <= 0 || flushed_ns < out->stop_ns || out->entered_ns[SOURCE_DOUBT] || out->step.timed_out)
        return NULL;
    return json_pack("{s:f, s:f, s:f, s:f, s:f}", "flush_ms", (double)(flushed_ns - out->stop_ns) / 1e6, "transfer_ms",
                     (double)(sent_ns - flushed_ns) / 1e6, "grant_ms", (double)(out->told_ns - sent_ns) / 1e6, "accept_ms",
                     (double)out->accept_ns / 1e6, "resume_ms", (double)(out->took_ns - out->accept_ns) / 1e6);
}

/* For later forecasts. */
static void
keep_bandwidth(const struct outgoing *out)
{
    const struct guest *guest = guest_find(out->migrations->config.guests, out->guest);
    uint64_t began_ns = out->entered_ns[SOURCE_COPYING];
    if (!guest || guest_conf(guest)->migrate_bandwidth || out->memory_bytes < MEASURED_BYTES || !began_ns || out->sent_ns <= began_ns)
        return;
    json_object_set_new(out->migrations->bandwidths, out->to,
                        json_integer((json_int_t)((double)out->memory_bytes * 1e9 / (double)(out->sent_ns - began_ns))));
}

static void
report_success(struct outgoing *out)
{
    uint64_t now_ns = clock_now_ns();
    double total_ms = (double)(now_ns - out->began_ns) / 1e6;
    char stood[64] = "downtime unknown";
    json_t *body = json_pack("{s:s, s:s, s:s, s:f, s:n, s:I, s:b}", "guest", out->guest, "from", out->migrations->self, "to", out->to,
                             "total_ms", total_ms, "downtime_ms", "memory_bytes", (json_int_t)out->memory_bytes, "paused", out->paused);
    int64_t downtime_ns;
    if (out->paused)
        snprintf(stood, sizeof stood, "it stays paused there");
    else if (source_downtime(out->stop_ns, out->told_ns, out->timed ? &out->took_ns : NULL, &downtime_ns)) {
        json_object_set_new(body, "downtime_ms", json_real((double)downtime_ns / 1e6));
        snprintf(stood, sizeof stood, "downtime %.1f ms", (double)downtime_ns / 1e6);
        json_t *pause = pause_of(out);
        if (pause)
            json_object_set_new(body, "pause", pause);
    }
    if (out->step.timed_out)
        json_object_set_new(body, "timed_out", json_true());
    keep_bandwidth(out);
    log_note("guest %s: migrated to %s in %.0f ms; %s", out->guest, out->to, total_ms, stood);
    migration_tell(out->migrations, "migrate.done", json_incref(body));
    if (out->request)
        rpc_request_result(out->request, json_incref(body));
    json_decref(body);
}

int
migration_explain_loss(enum source_outcome outcome, const char *guest, const char *to, char *why, size_t why_size)
{
    assert(outcome == SOURCE_REBOOTED || outcome == SOURCE_UNCONFIRMED);
    if (outcome == SOURCE_REBOOTED) {
        snprintf(why, why_size, "guest %s has lost its memory on the way to %s, and boots again there; see its QEMU log on that host",
                 guest, to);
        return BOT_EQEMU;
    }

    snprintf(why, why_size, "guest %s has left, but host %s has not confirmed that it continues there; it may be down or have booted "
             "again: see botella show %s and botella alarm ls", guest, to, guest);
    return BOT_EUNKNOWN;
}

static void
report_failure(struct outgoing *out, const char *outcome)
{
    int error = out->off ? BOT_ENOTRUNNING : out->step.outcome == SOURCE_CANCELLED ? -ECANCELED : out->refusal ? out->refusal : BOT_EPEER;
    log_warn("guest %s: not migrated to %s: %s%s%s", out->guest, out->to, outcome, out->why[0] ? ": " : "", out->why);
    migration_tell(out->migrations, "migrate.failed", json_pack("{s:s, s:s, s:s, s:s}", "guest", out->guest, "to", out->to, "outcome",
                                                                outcome, "why", out->why));
    if (!out->request)
        return;

    if (source_has_left(&out->step)) {
        char why[GUEST_WHY_SIZE];
        error = migration_explain_loss(out->step.outcome, out->guest, out->to, why, sizeof why);
        rpc_request_error(out->request, error, "%s", why);
        return;
    }
    rpc_request_error(out->request, error, "guest %s was not migrated to %s: %s%s%s", out->guest, out->to, outcome,
                      out->why[0] ? ": " : "", out->why);
}

/* Whoever has asked to cancel it wants to know whether the guest is still here. */
static void
answer_canceller(struct outgoing *out, const char *outcome)
{
    if (!out->canceller)
        return;
    if (out->step.outcome == SOURCE_MOVED)
        rpc_request_error(out->canceller, BOT_EREFUSED, "it was too late to cancel: guest %s has migrated to %s", out->guest, out->to);
    else if (out->step.outcome == SOURCE_CANCELLED || out->step.outcome == SOURCE_KEPT)
        rpc_request_result(out->canceller, json_pack("{s:s, s:s, s:s, s:b}", "guest", out->guest, "from", out->migrations->self, "to",
                                                     out->to, "cancelled", true));
    else
        rpc_request_error(out->canceller, BOT_EQEMU, "guest %s was not migrated to %s: %s", out->guest, out->to, outcome);
    out->canceller = NULL;
}

static const char *
outcome_of(const struct outgoing *out)
{
    static const char *const outcomes[] = {
        [SOURCE_MOVED] = "",
        [SOURCE_REBOOTED] = "it has lost its memory, and boots again there",
        [SOURCE_UNCONFIRMED] = "it has left, but that host has not confirmed that it continues",
        [SOURCE_KEPT] = "it runs here as before",
        [SOURCE_CANCELLED] = "it was cancelled and runs here as before",
        [SOURCE_DIED] = "its QEMU died during the migration",
        [SOURCE_STOPPED] = "it is stopped here and could not be resumed",
    };
    bool runs = out->step.outcome == SOURCE_KEPT || out->step.outcome == SOURCE_CANCELLED;
    return out->off ? "it has powered off" : out->died && runs ? "its QEMU died during the migration, and it was restarted here"
                                                               : outcomes[out->step.outcome];
}

/* QEMU here knows only that its socket has failed.  The relay or the other host may know why. */
static void
name_cause(struct outgoing *out)
{
    char failure[GUEST_WHY_SIZE / 4];
    relay_failure(&out->relay, failure, sizeof failure);
    if (!out->has_broken)
        return;
    if (!*failure)
        snprintf(failure, sizeof failure, "%.250s", out->why);
    if (out->cause[0])
        snprintf(out->why, sizeof out->why, "on host %s: %.600s%s%s", out->to, out->cause, *failure ? "; here: " : "", failure);
    else
        migration_why(out->why, failure);
}

void
outgoing_report(struct outgoing *out)
{
    const char *outcome = outcome_of(out);
    if (out->over)
        return;
    out->over = true;
    name_cause(out);
    outgoing_hang_up(out);
    relay_stop(&out->relay);
    if (out->step.outcome == SOURCE_KEPT && !out->died)
        outgoing_say(out, "the memory transfer broke off; see the guest's QEMU log on both hosts");
    if (out->off)
        out->why[0] = '\0';                     /* nothing failed */
    if (out->step.outcome == SOURCE_MOVED)
        report_success(out);
    else
        report_failure(out, outcome);
    out->request = NULL;
    answer_canceller(out, outcome);
}

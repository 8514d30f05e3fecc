/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What people are told of a guest that leaves this host: how far it is, and what became of it. */
#include "migrate/migration_private.h"

#include "base/clock.h"
#include "base/log.h"

#include <errno.h>
#include <stdio.h>

void
outgoing_progress(struct outgoing *out, const struct transfer_status *status)
{
    uint64_t before = out->memory_bytes;
    json_int_t total = status->total_bytes, remaining = status->remaining_bytes;
    char text[200], slowed[48] = "";
    const char *state = status->phase_name;
    int slowed_percent = status->throttle_percent;
    out->memory_bytes = (uint64_t)status->transferred_bytes;
    if (out->memory_bytes != before || !out->sent_ns)
        out->sent_ns = clock_now_ns();
    if (!out->request || !status->has_memory)
        return;
    if (slowed_percent)             /* it writes faster than its memory can be sent: auto-converge */
        snprintf(slowed, sizeof slowed, ", throttled by %d %%", slowed_percent);
    snprintf(text, sizeof text, "%s: transferring memory to %s%s", out->guest, out->to, slowed);
    rpc_request_progress(out->request, json_pack("{s:s, s:s, s:I, s:I, s:I, s:i, s:I, s:I}", "text", text, "state", state ? state : "",
                                                 "transferred", (json_int_t)out->memory_bytes, "remaining", remaining, "total", total,
                                                 "slowed_percent", slowed_percent, "done_bytes", total - remaining, "total_bytes",
                                                 total));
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
    }
    log_note("guest %s: migrated to %s in %.0f ms; %s", out->guest, out->to, total_ms, stood);
    migration_tell(out->migrations, "migrate.done", json_incref(body));
    if (out->request)
        rpc_request_result(out->request, json_incref(body));
    json_decref(body);
}

static void
report_failure(struct outgoing *out, const char *outcome)
{
    int error = out->off ? BOT_ENOTRUNNING : out->step.outcome == SOURCE_CANCELLED ? -ECANCELED : out->refusal ? out->refusal : BOT_EPEER;
    log_warn("guest %s: not migrated to %s: %s%s%s", out->guest, out->to, outcome, out->why[0] ? ": " : "", out->why);
    migration_tell(out->migrations, "migrate.failed", json_pack("{s:s, s:s, s:s, s:s}", "guest", out->guest, "to", out->to, "outcome",
                                                                outcome, "why", out->why));
    if (out->request)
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
    static const char *const outcomes[] = { "", "it runs here as before", "it was cancelled and runs here as before",
                                            "its QEMU died during the migration", "it is stopped here and could not be resumed" };
    bool runs = out->step.outcome == SOURCE_KEPT || out->step.outcome == SOURCE_CANCELLED;
    return out->off ? "it has powered off" : out->died && runs ? "its QEMU died during the migration, and it was restarted here"
                                                               : outcomes[out->step.outcome];
}

void
outgoing_report(struct outgoing *out)
{
    const char *outcome = outcome_of(out);
    if (out->over)
        return;
    out->over = true;
    if (out->off)
        out->why[0] = '\0';                     /* nothing failed */
    if (out->step.outcome == SOURCE_MOVED) {    /* its QEMU here ends, and takes the secret along */
        report_success(out);
    } else {
        guest_transfer_forget_key(guest_find(out->migrations->config.guests, out->guest), out->id);
        report_failure(out, outcome);
    }
    out->request = NULL;
    answer_canceller(out, outcome);
}

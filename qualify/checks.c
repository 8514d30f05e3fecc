/* SPDX-License-Identifier: GPL-2.0-or-later */
/* No host vouches for itself: another one reads what it says that it has written. */
#include "qualify/checks.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "lock/timeouts.h"
#include "qualify/judge.h"

#include <errno.h>
#include <string.h>

#define WAIT_MS 90000
#define POLL_MS 500
#define PAUSE_MAX_MS 15000 /* a command that a fence has aborted silently takes longer */
#define GUEST_RECORDS 10   /* on each host */

int
check_probe(struct qualify *q, size_t host)
{
    json_auto_t *made = NULL;
    int outcome = qualify_step(q, host, "format", NULL, &made);
    json_object_set(q->op.result, "probe", json_object_get(made, "reasons"));
    if (outcome)
        return outcome;
    snprintf(q->uuid, sizeof q->uuid, "%s", json_str(made, "uuid"));
    json_object_set(q->op.result, "fencing", json_object_get(made, "fencing"));
    q->by_cable = json_number(made, "nvme");
    q->by_intents = json_number(made, "intents");
    return op_reword(&q->op, 0, "%s, and persistent reservations of type %lld; %s",
                     q->by_intents ? "Locks by intents" : "COMPARE AND WRITE",
                     json_number(made, "pr_type"),
                     json_number(made, "xcopy") ? "EXTENDED COPY works"
                                                : "EXTENDED COPY is not used");
}

static int
mount_on(struct qualify *q, size_t first, size_t count, bool shared)
{
    int error = 0;
    q->shared |= shared;
    for (size_t host = first; !error && host < first + count; host++)
        error = qualify_step(q, host, "mount", json_pack("{s:b}", "shared", shared), NULL);
    return error;
}

/* All hosts raise one counter at the same time. */
static int
contend(struct qualify *q, const char *step)
{
    json_auto_t *results = NULL, *end = NULL;
    long long sum = 0;
    int outcome = qualify_everywhere(q, step, NULL, &results);
    if (!outcome)
        outcome = qualify_step(q, 0, step, json_pack("{s:b}", "only_read", true), &end);
    if (outcome)
        return outcome;
    for (size_t i = 0; i < json_array_size(results); i++)
        sum += json_number(json_array_get(results, i), "increments");
    return op_reword(&q->op, sum && sum == json_number(end, "counter") ? 0 : UNSAFE,
                     "%zu hosts made %lld increments; the counter is %lld",
                     json_array_size(results), sum, json_number(end, "counter"));
}

int
check_atomicity(struct qualify *q, size_t host)
{
    (void)host;
    return contend(q, "count-caw");
}

int
check_locking(struct qualify *q, size_t host)
{
    int error = mount_on(q, host, json_array_size(q->hosts), false);
    return error ? error : contend(q, "count-flock");
}

/* Returns STALLED if a write of 'ms' is beyond 'limit_ms' by no more than the hosts' stalls. */
static int
excuse_stall(struct qualify *q, long long ms, long long limit_ms)
{
    if (ms <= limit_ms || ms - q->stalled_ms > limit_ms)
        return 0;
    return op_reword(&q->op, STALLED,
                     "a write took %lld ms, but a host stood still for %lld ms; repeat this when "
                     "the hosts are less busy",
                     ms, q->stalled_ms);
}

/* The next host reads what 'host' has written.  It must equal 'earlier', unless that is NULL. */
static int
confirm_writes(struct qualify *q, size_t host, const json_t *written, const json_t *earlier)
{
    const json_t *acknowledged = json_object_get(written, "acknowledged");
    json_auto_t *seen = NULL;
    long long sum = 0;
    int outcome = qualify_step(q, host + 1, "read",
                               json_pack("{s:s}", "file", json_str(written, "file")), &seen);
    if (outcome)
        return outcome;
    const char *fault = judge_records(acknowledged, json_object_get(seen, "rings"));
    if (earlier && !json_equal(json_object_get(earlier, "rings"), json_object_get(seen, "rings")))
        fault = "a write reached the LUN after the host was fenced";
    if (fault)
        return op_reword(&q->op, UNSAFE, "%s", fault);
    for (size_t i = 0; i < json_array_size(acknowledged); i++)
        sum += json_integer_value(json_array_get(acknowledged, i));
    if (earlier)
        return op_reword(&q->op, 0,
                         "fenced by %s after %lld writes: none lost, none late; "
                         "the other hosts' slowest write took %lld ms",
                         qualify_host(q, host + 1), sum, json_number(earlier, "slowest_ms"));
    if (excuse_stall(q, json_number(written, "slowest_ms"), LOCK_GUEST_PATIENCE_MS))
        return STALLED;
    if (json_number(written, "slowest_ms") > LOCK_GUEST_PATIENCE_MS)
        return op_reword(&q->op, UNSAFE, "a write took %lld ms",
                         json_number(written, "slowest_ms"));
    return op_reword(&q->op, 0,
                     "%lld paths cut in turn: %lld writes, none lost, the slowest %lld ms",
                     json_number(written, "paths"), sum, json_number(written, "slowest_ms"));
}

/* Keeps the longest pause of all checks, as far as the array has caused it. */
static void
note_pause(struct qualify *q, long long ms)
{
    q->longest_pause_ms = MAX_OF(q->longest_pause_ms, ms - q->stalled_ms);
}

/* Leaves the slowest write of both survivors in the result of the first. */
static int
judge_survivors(struct qualify *q, json_t *fencer, const json_t *bystander)
{
    long long ms = MAX_OF(json_number(fencer, "slowest_ms"), json_number(bystander, "slowest_ms"));
    if (excuse_stall(q, ms, PAUSE_MAX_MS))
        return STALLED;

    note_pause(q, ms);
    json_object_set_new(fencer, "slowest_ms", json_integer(ms));
    json_object_set_new(q->op.result, "fence_pause_ms",
                        json_integer(MAX_OF(ms, json_number(q->op.result, "fence_pause_ms"))));
    return ms <= PAUSE_MAX_MS
               ? 0
               : op_reword(&q->op, UNSAFE,
                           "the fence stalled a write of a healthy host for %lld ms", ms);
}

int
check_fencing(struct qualify *q, size_t host)
{
    json_auto_t *results = NULL, *victim = json_pack("{s:s}", "victim", qualify_host(q, host));
    bool has_bystander = json_array_size(q->hosts) > 2;
    int outcome = mount_on(q, host, 2 + has_bystander, false);
    if (outcome)
        return outcome;
    json_t *calls = json_pack("[o, o]", qualify_call(q, host + 1, "fence", json_incref(victim)),
                              qualify_call(q, host, "be-fenced", json_incref(victim)));
    if (has_bystander)
        json_array_append_new(calls, qualify_call(q, host + 2, "stand-by", json_incref(victim)));
    outcome = qualify_together(q, calls, &results);
    if (!outcome)
        outcome = judge_survivors(q, json_array_get(results, 0), json_array_get(results, 2));
    const json_t *written = json_array_get(results, 1);
    if (!outcome && !json_is_true(json_object_get(written, "stopped")))
        return op_reword(&q->op, UNSAFE, "it went on writing after it was fenced");
    if (!outcome)
        outcome = qualify_step(q, host, "write-fenced", NULL, NULL);
    return outcome ? outcome : confirm_writes(q, host, written, json_array_get(results, 0));
}

int
check_paths(struct qualify *q, size_t host)
{
    json_auto_t *written = NULL;
    if (q->is_unattended)
        return op_reword(&q->op, -ECANCELED, "the cables of an earlier host were not pulled");
    int outcome = qualify_step(q, host, "cut-paths", NULL, &written);
    q->is_unattended = q->by_cable && outcome < 0;
    note_pause(q, json_number(written, "slowest_ms"));
    if (!outcome)
        outcome = mount_on(q, host + 1, 1, false);
    return outcome ? outcome : confirm_writes(q, host, written, NULL);
}

/* --- migration -------------------------------------------------------------------------------- */

static int
await_volume(struct qualify *q)
{
    for (uint64_t until = clock_now_ms() + WAIT_MS; clock_now_ms() < until && !q->op.cancelled;) {
        json_auto_t *status = NULL;
        const json_t *volume;
        size_t i;
        int error = qualify_verb(q, "status", NULL, &status);
        if (error)
            return error;
        json_array_foreach(json_object_get(status, "cluster_volumes"), i, volume)
            if (json_says(volume, "uuid", q->uuid) &&
                json_array_size(json_object_get(volume, "hosts")) == json_array_size(q->hosts))
                return 0;
        clock_sleep_ms(POLL_MS);
    }
    return op_reword(&q->op, -ETIMEDOUT, "not every botellad has noticed the test volume");
}

/* Waits until the guest has written on 'host'.  '*ring' is what was seen last, or NULL. */
static int
await_records(struct qualify *q, size_t host, json_t **ring)
{
    long long first = -1;

    /* It counts polls, so that a stall of this host costs only one. */
    for (unsigned polls = 0; polls < WAIT_MS / POLL_MS; polls++) {
        json_auto_t *now = NULL;
        int error = q->op.cancelled ? -ECANCELED : qualify_step(q, host, "read-guest", NULL, &now);
        if (error)
            return error;
        first = first < 0 ? json_number(now, "last") : first;
        if (*ring && json_number(now, "run") != json_number(*ring, "run"))
            return op_reword(&q->op, UNSAFE, "the guest was restarted on %s",
                             qualify_host(q, host));
        if (json_number(now, "last") >= first + GUEST_RECORDS) {
            json_decref(*ring);
            *ring = json_incref(now);
            return 0;
        }
        clock_sleep_ms(POLL_MS);
    }
    return op_reword(&q->op, *ring ? UNSAFE : -ETIMEDOUT, "the guest does not write on %s",
                     qualify_host(q, host));
}

static int
start_guest(struct qualify *q, size_t host)
{
    int error = mount_on(q, host, json_array_size(q->hosts), true);
    if (!error)
        error = await_volume(q);
    if (!error)
        error = qualify_verb(q, "guest.create",
                             json_pack("{s:{s:s, s:s, s:s}, s:[s]}", "conf", "memory", "32M",
                                       "display", "none", "failover", "off", "disks",
                                       QUALIFY_GUEST_DISK),
                             NULL);
    if (!error)
        error = qualify_step(q, host, "install-guest", NULL, NULL);
    if (error)
        return error;
    return qualify_verb(q, "guest.start", json_pack("{s:s}", "on", qualify_host(q, host)), NULL);
}

int
check_migration(struct qualify *q, size_t host)
{
    json_auto_t *ring = NULL, *end = NULL;
    size_t count = json_array_size(q->hosts);
    double longest_ms = 0;
    int outcome = start_guest(q, host);
    if (!outcome)
        outcome = await_records(q, host, &ring);
    for (size_t to = host + 1; !outcome && to <= host + count; to++) {
        json_auto_t *moved = NULL;
        outcome = qualify_verb(q, "guest.migrate", json_pack("{s:s}", "to", qualify_host(q, to)),
                               &moved);
        longest_ms = MAX_OF(longest_ms, json_number_value(json_object_get(moved, "downtime_ms")));
        if (!outcome)
            outcome = await_records(q, to, &ring);
    }
    if (!outcome)
        outcome = qualify_verb(q, "guest.stop", NULL, NULL);
    if (!outcome)
        outcome = qualify_step(q, host + 1, "read-guest", NULL, &end);
    if (outcome)
        return outcome;
    if (!json_is_true(json_object_get(end, "whole")) ||
        json_number(end, "last") < json_number(ring, "last"))
        return op_reword(&q->op, UNSAFE, "a write of the guest is lost");
    return op_reword(&q->op, 0,
                     "%zu migrations: %lld records without a gap, downtime up to %.0f ms", count,
                     json_number(end, "last"), longest_ms);
}

int
check_filesystem(struct qualify *q, size_t host)
{
    int outcome = qualify_step(q, host, "fsck", NULL, NULL);
    return outcome ? outcome : op_reword(&q->op, 0, "fsck.botella finds no damage");
}

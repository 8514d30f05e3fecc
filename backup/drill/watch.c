/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Starts the copies of a trial in their order, and gathers the facts for their verdicts. */
#include "backup/drill/trial.h"

#include "backup/drill/evidence.h"
#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"

#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#define POLL_MS 500
#define LOGIN_PROMPT "login:"

struct watch {
    struct trial *trial;
    struct trial_copy *next; /* to be started; NULL: not chosen yet */
    uint64_t next_ms;        /* when its start.delay is over */
    bool is_full;            /* the host has refused 'next' beside the copies that are running */
};

static size_t
index_of(const struct trial *trial, const struct trial_copy *copy)
{
    return (size_t)(copy - trial->copies);
}

static uint64_t
timeout_of(const struct trial *trial, const struct trial_copy *copy)
{
    return copy->keys.timeout_ms && !trial->has_timeout ? copy->keys.timeout_ms : trial->timeout_ms;
}

/* botellad cancels a worker that is silent for longer than it has announced. */
static void
announce_wait(const struct trial *trial)
{
    uint64_t longest_ms = 0;
    trial_foreach(trial, copy)
        if (copy->stage == TRIAL_MADE || copy->stage == TRIAL_BOOTING)
            longest_ms = MAX_OF(longest_ms, timeout_of(trial, copy) + copy->start_delay_ms);

    if (longest_ms)
        backup_job_wait(trial->job, longest_ms);
}

/* --- starting --------------------------------------------------------------------------------- */

/* A host without room says nothing about a backup or a replica, but it is what a rehearsal of a
 * failover is meant to find. */
static bool
is_about_guest(const struct trial *trial, int error)
{
    if (error == -ECANCELED || error == -ENOTCONN || error == -ENOSPC || error == BOT_ELOCKED)
        return false;

    bool is_about_host = error == BOT_EREFUSED || error == BOT_EZONE || error == -ENOMEM;
    return trial->source == DRILL_FAILOVER || !is_about_host;
}

void
trial_started(struct trial *trial, struct trial_copy *copy, int error)
{
    assert(copy->stage == TRIAL_MADE);

    if (!error) {
        copy->stage = TRIAL_BOOTING;
        copy->has_started = true;
        copy->is_running = true;
        copy->started_ms = clock_now_ms();
        backup_job_activity(trial->job, "waiting for %s to boot", copy->guest);
        announce_wait(trial);
        return;
    }

    if (trial_is_over(trial))
        return;
    if (trial->may_decline) {
        trial->error = TRIAL_DECLINED;
        trial->why = trial->job->why;
        return;
    }
    trial_fail(trial, copy, error, is_about_guest(trial, error));
}

static struct trial_copy *
first_in_order(const struct trial *trial)
{
    struct trial_copy *first = NULL;
    trial_foreach(trial, copy)
        if (copy->stage == TRIAL_MADE && (!first || copy->start_order < first->start_order))
            first = copy;
    return first;
}

static bool
has_running(const struct trial *trial)
{
    trial_foreach(trial, copy)
        if (copy->is_running)
            return true;
    return false;
}

/* Returns whether another start may follow at once. */
static bool
start_next(struct watch *watch)
{
    struct trial *trial = watch->trial;

    if (!watch->next) {
        watch->next = first_in_order(trial);
        if (!watch->next)
            return false;

        /* A delay lets the others come up first, so the first copy needs none. */
        uint64_t delay_ms = has_running(trial) ? watch->next->start_delay_ms : 0;
        watch->next_ms = clock_now_ms() + delay_ms;
    }
    if (watch->is_full || clock_now_ms() < watch->next_ms)
        return false;

    uint64_t began_ms = clock_now_ms();
    json_t *args = trial_args(watch->next);
    json_object_set_new(args, "on", json_string(backup_job_host(trial->job)));
    int error = backup_job_call(trial->job, "guest.start", args, NULL);

    watch->is_full = error == BOT_EREFUSED && trial->boots_in_waves && has_running(trial);
    if (watch->is_full)
        return false;

    trial_started(trial, watch->next, error);
    watch->next->started_ms = began_ms;
    watch->next = NULL;
    return true;
}

static void
end_wave(struct watch *watch)
{
    trial_foreach(watch->trial, copy) {
        if (copy->is_running)
            (void)!backup_job_call(watch->trial->job, "guest.stop", trial_args(copy), NULL);
        copy->is_running = false;
    }
    watch->is_full = false;
}

/* --- judging ---------------------------------------------------------------------------------- */

/* A pause for its storage or by an administrator may end. */
static bool
is_down(const json_t *shown)
{
    const json_t *causes = json_object_get(shown, "paused_by");
    return json_says(shown, "state", "stopped") || json_says(shown, "state", "crashed") ||
           json_array_has_text(causes, "other") || json_array_has_text(causes, "io-error");
}

static struct judge_facts
gather(const struct trial *trial, const struct trial_copy *copy, const json_t *shown,
       const struct evidence_console *console)
{
    const struct probe_order *order = &trial->orders[index_of(trial, copy)];
    const struct probe_finding *finding = &trial->findings[index_of(trial, copy)];
    const char *text = trial->expect ? trial->expect : LOGIN_PROMPT;
    uint32_t all_ports = (1U << order->port_count) - 1;
    bool needs_ports = copy->keys.ports[0] != '\0';

    return (struct judge_facts){
        .needs_ports = needs_ports,
        .needs_text = trial->expect != NULL,
        .accepts_text = trial->is_boot_test,
        .agent_answers = json_says(json_object_get(shown, "agent"), "state", "running"),
        .ports_open = finding->open && (!needs_ports || finding->open == all_ports),
        .speaks_tcp = finding->open || finding->refused,
        .shows_text = console->size && memmem(console->bytes, console->size, text, strlen(text)),
        .is_down = is_down(shown),
        .is_late = clock_now_ms() - copy->started_ms >= timeout_of(trial, copy),
    };
}

static int
explain_ports(const struct trial *trial, struct trial_copy *copy, const char *timeout)
{
    const struct probe_order *order = &trial->orders[index_of(trial, copy)];
    const struct probe_finding *finding = &trial->findings[index_of(trial, copy)];
    unsigned i = (unsigned)__builtin_ctz(~finding->open);
    assert(i < GUEST_PORTS_MAX);

    if (finding->refused & 1U << i)
        return backup_fail(&copy->why, -ETIMEDOUT,
                           "after %s, the guest at %s still refuses connections to port %u",
                           timeout, copy->address, order->ports[i]);
    return backup_fail(&copy->why, -ETIMEDOUT, "the guest did not respond on port %u within %s%s",
                       order->ports[i], timeout,
                       copy->address[0] || copy->keys.address[0]
                           ? ""
                           : "; if it has booted, set drill.address");
}

/* Sets copy->why, and returns the copy's error. */
static int
explain(const struct trial *trial, struct trial_copy *copy)
{
    char timeout[32];
    text_duration(timeout_of(trial, copy), timeout, sizeof timeout);

    switch (copy->verdict.lack) {
    case JUDGE_LACKS_NOTHING:
        return 0;
    case JUDGE_LACKS_POWER:
        return backup_fail(&copy->why, BOT_ENOTRUNNING, "the guest stopped while booting");
    case JUDGE_LACKS_TEXT:
        return backup_fail(&copy->why, -ETIMEDOUT,
                           "the guest did not boot within %s: its serial console does not show "
                           "\"%s\"",
                           timeout, trial->expect);
    case JUDGE_LACKS_PORTS:
        return explain_ports(trial, copy, timeout);
    case JUDGE_LACKS_ANSWER:
        break;
    }

    if (copy->verdict.passed)
        return backup_fail(&copy->why, 0, "only its serial console has shown that it boots");
    if (trial->is_boot_test)
        return backup_fail(&copy->why, -ETIMEDOUT,
                           "the guest did not boot within %s: no agent responds, and its serial "
                           "console does not show \"" LOGIN_PROMPT "\"; none of the usual ports is "
                           "open",
                           timeout);
    return backup_fail(&copy->why, -ETIMEDOUT,
                       "neither an agent nor a usual port has responded within %s; see its "
                       "screenshot, and set drill.ports if it works",
                       timeout);
}

static void
pronounce(struct trial *trial, struct trial_copy *copy, struct judge_verdict verdict)
{
    const struct frame_address *address = &trial->findings[index_of(trial, copy)].address;
    if (frame_address_is_set(address))
        inet_ntop(address->is_v6 ? AF_INET6 : AF_INET, address->bytes, copy->address,
                  sizeof copy->address);

    copy->stage = TRIAL_OVER;
    copy->verdict = verdict;
    copy->boot_ms = clock_now_ms() - copy->started_ms;
    copy->error = explain(trial, copy);
    backup_job_activity(trial->job, "%s: %s", copy->guest, judge_outcome_name(verdict.outcome));
    announce_wait(trial);
}

/* A copy that waits for its storage, or for an administrator, has not had its time. */
static bool
is_held_up(const json_t *shown)
{
    return json_array_size(json_object_get(shown, "paused_by")) && !is_down(shown);
}

static void
examine(struct trial *trial, struct trial_copy *copy)
{
    struct backup_job *job = trial->job;
    json_auto_t *shown = NULL;
    int error = backup_job_call(job, "guest.show", trial_args(copy), &shown);
    if (error) {
        if (!trial_is_over(trial))
            trial_fail(trial, copy, error, false);
        return;
    }

    CLEANUP_CONSOLE struct evidence_console console = evidence_read_console(shown);
    const struct judge_facts facts = gather(trial, copy, shown, &console);
    const struct judge_verdict verdict = judge(&facts);
    if (verdict.outcome == JUDGE_OPEN)
        return;

    /* botellad revokes the lease before it stops the copies. */
    if (!verdict.passed && trial_is_over(trial))
        return;
    if (!verdict.passed && is_held_up(shown)) {
        error = backup_fail(&job->why, -EAGAIN, "its copy was paused, and had no time to boot");
        trial_fail(trial, copy, error, false);
        return;
    }

    error = !verdict.passed && trial->blame ? trial->blame(trial, copy) : 0;
    if (error) {
        trial_fail(trial, copy, error, trial_is_about_source(error));
        return;
    }

    pronounce(trial, copy, verdict);
    if (!copy->is_old)
        copy->has_screenshot = evidence_keep(job, trial_args(copy), trial->source,
                                             drill_slot(copy->uuid, trial->url).text, &console);
}

/* Returns whether any copy is still booting. */
static bool
examine_all(struct trial *trial)
{
    trial->error = prober_collect(&trial->prober, trial->findings, trial->count, &trial->why);

    bool is_booting = false;
    trial_foreach(trial, copy) {
        if (copy->stage == TRIAL_BOOTING && !trial->error)
            examine(trial, copy);
        if (copy->stage == TRIAL_BOOTING)
            is_booting = true;
    }
    return is_booting;
}

void
trial_watch(struct trial *trial)
{
    struct watch watch = { .trial = trial };
    if (trial->start_all && !trial_is_over(trial))
        trial->start_all(trial);

    while (!trial_is_over(trial)) {
        if (!trial->start_all && start_next(&watch))
            continue;

        bool is_booting = examine_all(trial);
        if (!is_booting && !watch.next)
            return;
        if (!is_booting && watch.is_full) {
            end_wave(&watch);
            continue;
        }

        struct pollfd finding = { .fd = trial->prober.fd, .events = POLLIN };
        (void)poll(&finding, 1, POLL_MS);
    }
}

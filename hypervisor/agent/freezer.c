/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/agent/freezer.h"

#include "base/clock.h"
#include "base/log.h"
#include "hypervisor/agent/freeze_state.h"
#include "hypervisor/agent/thaw_guard.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CALL_MS 5000 /* for commands that nobody waits for */
#define RETRY_MS 2000
#define GUARD_MARGIN_MS 6000 /* the guard acts only if botellad has missed its own limit */

struct freezer {
    qb_loop_t *loop;
    struct qga *qga;
    char name[64];
    enum freeze_state state;
    struct freeze *freeze; /* the caller's; NULL: there is none, or it was detached */
    uint64_t begun_ms;
    int guard;                        /* thaw_guard.h; -1: none */
    qb_loop_timer_handle timer;       /* for FREEZE_EV_TIMER */
    qb_loop_timer_handle check_timer; /* until freezer_check() asks again */
    bool check_wanted, checking;
    bool closing; /* the agent's commands are being cancelled */
};

static void feed(struct freezer *freezer, enum freeze_event event, const char *why);

static void
stop_timer(struct freezer *freezer, qb_loop_timer_handle *timer)
{
    if (*timer)
        (void)qb_loop_timer_del(freezer->loop, *timer);
    *timer = 0;
}

static void
set_timer(struct freezer *freezer, qb_loop_timer_handle *timer, uint64_t ms, void (*fn)(void *))
{
    if (qb_loop_timer_add(freezer->loop, QB_LOOP_MED, ms * NS_PER_MS, freezer, fn, timer))
        *timer = 0;
}

static void
on_timer(void *arg)
{
    struct freezer *freezer = arg;
    freezer->timer = 0;
    feed(freezer, FREEZE_EV_TIMER, "the guest was thawed at the time limit");
}

/* Both commands return the number of file systems that they have changed. */
static void
on_outcome(void *arg, const struct qga_outcome *outcome)
{
    struct freezer *freezer = arg;
    if (freezer->closing)
        return;

    if (outcome->error)
        feed(freezer, outcome->sent ? FREEZE_EV_FAILED : FREEZE_EV_UNSENT, outcome->why);
    else if (json_integer_value(outcome->result) > 0)
        feed(freezer, FREEZE_EV_DONE, "");
    else if (freezer->state == FREEZE_FREEZING)
        feed(freezer, FREEZE_EV_NOTHING, "the guest agent froze no file system");
    else
        feed(freezer, FREEZE_EV_NOTHING, "the guest was thawed early");
}

/* Returns false if it cannot be sent. */
static bool
thaw(struct freezer *freezer)
{
    uint32_t timeout_ms = freezer->freeze ? freezer->freeze->limit_ms : CALL_MS;
    return !qga_call(freezer->qga, "guest-fsfreeze-thaw", timeout_ms, on_outcome, freezer);
}

static void
detach(struct freezer *freezer)
{
    if (freezer->freeze)
        freezer->freeze->freezer = NULL;
    freezer->freeze = NULL;
}

static void
log_change(const struct freezer *freezer, enum freeze_state before, const char *why)
{
    if (before != FREEZE_RECOVERING && freezer->state == FREEZE_RECOVERING)
        log_warn("guest %s: %s; thawing its file systems", freezer->name, why);
    else if (before == FREEZE_RECOVERING && freezer->state == FREEZE_IDLE)
        log_note("guest %s: its file systems are thawed", freezer->name);
}

/* Each step shows the guard that botellad is alive, until it is dismissed. */
static void
update_guard(struct freezer *freezer, unsigned actions)
{
    if (freezer->guard < 0)
        return;

    if (actions & FREEZE_DO_DISMISS) {
        thaw_guard_dismiss(freezer->guard);
        freezer->guard = -1;
    } else {
        thaw_guard_renew(freezer->guard);
    }
}

/* The caller's callback comes last: it may free the freezer. */
static void
feed(struct freezer *freezer, enum freeze_event event, const char *why)
{
    struct freeze *freeze = freezer->freeze;
    enum freeze_state before = freezer->state;
    unsigned actions = freeze_step(&freezer->state, event);
    if (!actions)
        return;

    log_change(freezer, before, why);
    stop_timer(freezer, &freezer->timer);
    update_guard(freezer, actions);

    if (freeze && actions & FREEZE_DO_SPOIL)
        snprintf(freeze->why, sizeof freeze->why, "%s", why);
    if (freeze && before == FREEZE_THAWING)
        freeze->frozen_ms = clock_now_ms() - freezer->begun_ms;
    if (actions & FREEZE_DO_SPOIL || freezer->state == FREEZE_IDLE)
        detach(freezer);

    if (actions & FREEZE_DO_LIMIT)
        set_timer(freezer, &freezer->timer, freeze ? freeze->limit_ms : 0, on_timer);
    bool retry = actions & FREEZE_DO_RETRY;
    if (!retry && actions & FREEZE_DO_THAW)
        retry = !thaw(freezer);
    if (retry)
        set_timer(freezer, &freezer->timer, RETRY_MS, on_timer);

    if (freeze && actions & FREEZE_DO_TELL)
        freeze->done(freeze->arg);
}

/* The guard starts first, so that the guest is never frozen without one. */
static int
send_freeze(struct freezer *freezer, uint32_t limit_ms)
{
    int guard = thaw_guard_start(qga_address(freezer->qga), limit_ms + GUARD_MARGIN_MS);
    if (guard < 0)
        return guard;

    int error = qga_call(freezer->qga, "guest-fsfreeze-freeze", limit_ms, on_outcome, freezer);
    if (error) {
        thaw_guard_dismiss(guard);
        return error;
    }

    freezer->guard = guard;
    return 0;
}

bool
freeze_begin(struct freezer *freezer, struct freeze *freeze)
{
    if (freezer->state != FREEZE_IDLE) {
        snprintf(freeze->why, sizeof freeze->why, "%s",
                 freezer->state == FREEZE_RECOVERING
                     ? "the guest agent has not confirmed the previous thaw yet"
                     : "another snapshot of the guest is in progress");
        return false;
    }

    int error = send_freeze(freezer, freeze->limit_ms);
    if (error) {
        snprintf(freeze->why, sizeof freeze->why, "cannot start the freeze: %s",
                 bot_strerror(error));
        return false;
    }

    freezer->freeze = freeze;
    freezer->begun_ms = clock_now_ms();
    freeze->freezer = freezer;
    feed(freezer, FREEZE_EV_BEGIN, "");
    return true;
}

bool
freeze_end(struct freeze *freeze)
{
    if (!freeze->freezer)
        return false;
    feed(freeze->freezer, FREEZE_EV_END, "");
    return true;
}

void
freeze_abandon(struct freeze *freeze)
{
    struct freezer *freezer = freeze->freezer;
    if (!freezer)
        return;
    detach(freezer);
    feed(freezer, FREEZE_EV_END, "");
}

static void
on_check_timer(void *arg)
{
    struct freezer *freezer = arg;
    freezer->check_timer = 0;
    freezer_check(freezer, freezer->check_wanted);
}

/* An agent that refuses the question has its freeze commands disabled. */
static void
on_status(void *arg, const struct qga_outcome *outcome)
{
    struct freezer *freezer = arg;
    const char *status = json_string_value(outcome->result);
    freezer->checking = false;
    if (freezer->closing)
        return;

    bool frozen = status && !strcmp(status, "frozen");
    bool unanswered = outcome->error && outcome->error != BOT_EREFUSED;
    if (unanswered || (frozen && !freezer_is_idle(freezer)))
        set_timer(freezer, &freezer->check_timer, RETRY_MS, on_check_timer);
    else if (frozen)
        feed(freezer, FREEZE_EV_FOUND, "it was left frozen");
}

void
freezer_check(struct freezer *freezer, bool wanted)
{
    freezer->check_wanted = wanted;
    stop_timer(freezer, &freezer->check_timer);
    if (!wanted || freezer->checking)
        return;

    int error = qga_call(freezer->qga, "guest-fsfreeze-status", CALL_MS, on_status, freezer);
    freezer->checking = !error;
}

bool
freezer_is_idle(const struct freezer *freezer)
{
    return freezer->state == FREEZE_IDLE;
}

bool
freezer_is_overdue(const struct freezer *freezer)
{
    return freezer->state == FREEZE_RECOVERING;
}

struct freezer *
freezer_new(qb_loop_t *loop, struct qga *qga, const char *name)
{
    struct freezer *freezer = malloc(sizeof *freezer);
    if (!freezer)
        return NULL;
    *freezer = (struct freezer){ .loop = loop, .qga = qga, .guard = -1 };
    snprintf(freezer->name, sizeof freezer->name, "%s", name);
    return freezer;
}

void
freezer_free(struct freezer *freezer)
{
    struct freeze *freeze = freezer->freeze;
    bool waits = freezer->state != FREEZE_FROZEN; /* the caller, for its callback */

    freezer->closing = true;
    detach(freezer);
    if (freeze)
        snprintf(freeze->why, sizeof freeze->why, "the guest has stopped or left this host");

    qga_free(freezer->qga);
    stop_timer(freezer, &freezer->timer);
    stop_timer(freezer, &freezer->check_timer);
    if (freezer->guard >= 0)
        close(freezer->guard); /* Without a dismissal, that makes it thaw. */
    free(freezer);

    if (freeze && waits)
        freeze->done(freeze->arg);
}

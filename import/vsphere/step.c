/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/step.h"

#include <assert.h>

static struct step
act(enum action action)
{
    return (struct step){ .action = action };
}

static struct step
refuse(enum refusal refusal)
{
    return (struct step){ .action = STEP_REFUSE, .refusal = refusal };
}

static bool
has_begun(const struct sight *it)
{
    return it->state != JOURNAL_NEW && it->state != JOURNAL_COPYING;
}

static bool
is_known(const struct sight *it)
{
    return it->power == POWER_ON || it->power == POWER_OFF;
}

/* Only a journal with its origin proves that the copy is not another guest's. */
static bool
may_discard(const struct sight *it)
{
    return it->copy == COPY_FRESH && it->has_origin;
}

/* Deletes the snapshots and the warm copy, and then does 'last'. */
static struct step
clean_up(const struct sight *it, enum action last)
{
    if (it->has_snapshots)
        return act(STEP_DELETE_SNAPSHOTS);
    return act(it->warmth == WARM_NONE ? last : STEP_DROP_WARM);
}

/* --- forward ---------------------------------------------------------------------------------- */

static struct step
copy_running(enum aim aim, const struct sight *it)
{
    if (aim == AIM_IMPORT)
        return refuse(REFUSAL_RUNNING);
    if (it->cold)
        return act(STEP_SHUT_DOWN);

    if (it->warmth == WARM_STALE)
        return clean_up(it, STEP_DROP_WARM);
    if (!it->has_copied || it->warmth != WARM_USABLE)
        return act(STEP_COPY_WARM);
    return act(aim == AIM_WARM ? STEP_DONE : STEP_SHUT_DOWN);
}

static struct step
copy_stopped(enum aim aim, const struct sight *it)
{
    /* For a later cutover, the journal keeps the options. */
    if (aim == AIM_WARM)
        return act(it->state == JOURNAL_NEW ? STEP_FALL_BACK : STEP_DONE);
    if (aim == AIM_IMPORT)
        return act(it->has_copied ? STEP_DONE : STEP_COPY_ALL);

    bool has_lost_warmth = it->warmth == WARM_STALE || it->warmth == WARM_BEGUN;
    if (has_lost_warmth && it->was_running && !it->cold && (it->has_shut_down || !it->is_quick))
        return refuse(REFUSAL_LONG_OUTAGE);

    if (!it->has_seen_off)
        return act(STEP_SHUT_DOWN);
    if (it->is_connected)
        return act(STEP_DISCONNECT);
    if (has_lost_warmth)
        return act(STEP_DROP_WARM);
    return act(it->warmth == WARM_USABLE ? STEP_COPY_REST : STEP_COPY_ALL);
}

static struct step
forward_without_copy(enum aim aim, const struct sight *it)
{
    bool is_off = it->power == POWER_OFF;
    bool is_stopping = it->state == JOURNAL_STOPPING;

    if (it->has_seen_off && !is_off)
        return refuse(REFUSAL_RESTARTED);
    /* A guest that its administrator has deleted here is not brought back. */
    if (it->state == JOURNAL_MOVED && is_off && it->proof != PROOF_DIFFERS)
        return refuse(REFUSAL_COPY_GONE);
    if (is_stopping && it->may_be_stopping)
        return aim == AIM_CUTOVER ? act(STEP_SHUT_DOWN) : refuse(REFUSAL_CUTOVER_BEGUN);
    if (is_stopping && is_off && aim == AIM_WARM)
        return refuse(REFUSAL_CUTOVER_BEGUN);

    /* A guest that an earlier command has shut down has passed the checks, and must not wait. */
    bool is_continued = is_stopping && is_off && aim == AIM_CUTOVER;
    if (!it->is_checked && !is_continued)
        return act(STEP_CHECK);
    if (has_begun(it) && !(is_stopping && is_off))
        return act(STEP_FALL_BACK);
    return is_off ? copy_stopped(aim, it) : copy_running(aim, it);
}

static struct step
forward_with_old_copy(const struct sight *it)
{
    if (!may_discard(it))
        return refuse(REFUSAL_DIVERGED);
    if (it->has_seen_off)
        return refuse(REFUSAL_RESTARTED);
    return act(it->is_checked ? STEP_DISCARD : STEP_CHECK);
}

static struct step
forward_with_copy(enum aim aim, const struct sight *it)
{
    if (it->power == POWER_ON || it->proof == PROOF_DIFFERS)
        return forward_with_old_copy(it);

    /* A copy that has run cannot be compared.  Its report says if it has no proof. */
    bool has_run = it->has_started || it->copy == COPY_RUNS;
    if (it->proof == PROOF_NONE && !has_run)
        return act(STEP_COMPARE);
    if (it->proof == PROOF_NONE && it->is_connected && !it->has_origin)
        return refuse(REFUSAL_DIVERGED);

    if (aim == AIM_WARM && it->state != JOURNAL_MOVED)
        return refuse(REFUSAL_CUTOVER_BEGUN);
    if (aim != AIM_CUTOVER)
        return act(STEP_DONE);

    /* Once the move has ended, it is the administrator who stops and starts the guest. */
    bool is_open = it->state != JOURNAL_MOVED || (it->copy == COPY_FRESH && !has_run);
    bool starts = is_open && it->was_running && !it->no_start && it->copy != COPY_RUNS;
    if (it->is_connected && (starts || it->state != JOURNAL_MOVED))
        return act(STEP_DISCONNECT);
    if (starts)
        return act(STEP_START);
    if (it->state != JOURNAL_MOVED)
        return act(STEP_FINISH);
    return clean_up(it, STEP_DONE);
}

static struct step
forward(enum aim aim, const struct sight *it)
{
    if (it->state == JOURNAL_REVERTING)
        return refuse(REFUSAL_REVERT_BEGUN);

    /* The check says best why a guest that nothing has been done to cannot move. */
    if (!is_known(it))
        return has_begun(it) || it->is_checked ? refuse(REFUSAL_UNKNOWN_POWER) : act(STEP_CHECK);
    return it->copy == COPY_NONE ? forward_without_copy(aim, it) : forward_with_copy(aim, it);
}

static struct step
restore(const struct sight *it)
{
    /* Only what Botella has shut down does it start again. */
    bool powers_on = it->power == POWER_OFF && it->was_asked && !it->has_powered_on;

    if (it->state == JOURNAL_NEW || it->state == JOURNAL_REVERTING || !is_known(it))
        return act(STEP_DONE);
    if (it->copy != COPY_NONE) {
        /* A copy that is finished and current stays, even if the clean-up has failed. */
        bool is_outdated = it->power == POWER_ON || it->proof == PROOF_DIFFERS;
        bool has_failed = it->state != JOURNAL_MOVED || (it->has_seen_off && is_outdated);
        bool gives_way = has_failed && may_discard(it) && (powers_on || it->power == POWER_ON);
        return act(gives_way ? STEP_DISCARD : STEP_DONE);
    }
    if (it->state == JOURNAL_MOVED)
        return act(STEP_DONE);

    if (it->may_be_stopping)
        return act(STEP_AWAIT_OFF);
    if (it->is_cut_off)
        return act(STEP_RECONNECT);
    if (powers_on)
        return act(STEP_POWER_ON);
    if (it->is_unplugged)
        return act(STEP_PLUG_IN);
    if (has_begun(it))
        return act(STEP_FALL_BACK);
    return it->warmth == WARM_USABLE ? act(STEP_DONE) : clean_up(it, STEP_DONE);
}

/* --- back ------------------------------------------------------------------------------------- */

static struct step
abandon(const struct sight *it)
{
    if (it->state == JOURNAL_NEW)
        return act(STEP_DONE);
    if (it->state == JOURNAL_REVERTING)
        return refuse(REFUSAL_REVERT_BEGUN);

    bool is_down = it->power != POWER_ON || it->may_be_stopping;
    bool is_serving = it->state == JOURNAL_MOVED || it->copy == COPY_RUNS;
    if (!is_serving && (it->is_cut_off || (has_begun(it) && (is_down || it->copy != COPY_NONE))))
        return refuse(REFUSAL_CUTOVER_BEGUN);

    /* The journal goes last, so that a repeated command finds what remains. */
    return clean_up(it, is_serving ? STEP_DONE : STEP_FORGET);
}

static struct step
revert(const struct sight *it)
{
    if (!has_begun(it) && !it->is_cut_off)
        return abandon(it);
    if (!is_known(it))
        return refuse(REFUSAL_UNKNOWN_POWER);
    if (it->state != JOURNAL_REVERTING)
        return act(it->is_checked ? STEP_TURN_BACK : STEP_CHECK);

    if (it->copy == COPY_RUNS || it->copy == COPY_WANTED)
        return act(STEP_STOP);
    if (it->copy != COPY_NONE && !it->is_retired)
        return act(STEP_RETIRE);

    if (it->may_be_stopping)
        return act(STEP_AWAIT_OFF);
    if (it->is_cut_off)
        return act(STEP_RECONNECT);
    if (it->power == POWER_OFF && (it->was_running || it->was_serving) && !it->has_powered_on)
        return act(STEP_POWER_ON);
    if (it->is_unplugged)
        return act(STEP_PLUG_IN);
    return clean_up(it, STEP_FORGET);
}

static struct step
resume(const struct sight *it)
{
    bool is_unchanged = it->power == POWER_OFF && it->proof != PROOF_DIFFERS && !it->has_powered_on;

    if (it->state != JOURNAL_REVERTING || it->copy == COPY_NONE || !is_unchanged)
        return act(STEP_DONE);
    if (it->is_connected)
        return act(STEP_DISCONNECT);
    if (it->has_retired)
        return act(STEP_REINSTATE);
    return act(it->was_serving && it->copy != COPY_RUNS ? STEP_START : STEP_FINISH);
}

struct step
step_next(enum aim aim, const struct sight *sight)
{
    assert(sight->copy == COPY_NONE || has_begun(sight));
    assert(sight->power == POWER_ON || !sight->may_be_stopping);

    switch (aim) {
    case AIM_IMPORT:
    case AIM_WARM:
    case AIM_CUTOVER:
        break;
    case AIM_ABANDON:
        return abandon(sight);
    case AIM_REVERT:
        return revert(sight);
    case AIM_RESTORE:
        return restore(sight);
    case AIM_RESUME:
        return resume(sight);
    }
    return forward(aim, sight);
}

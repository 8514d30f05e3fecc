/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/move.h"

#include "base/clock.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "import/baseline.h"
#include "import/vsphere/answer.h"
#include "import/vsphere/check.h"
#include "import/vsphere/copy.h"
#include "import/vsphere/pass.h"
#include "import/vsphere/proof.h"
#include "import/vsphere/route.h"
#include "import/warm.h"

#include <assert.h>
#include <poll.h>
#include <string.h>

#define PASSES_MAX 4
#define TRIES_MAX 4                /* of one action, whether it fails or somebody undoes it */
#define BACKLOG_MS UINT64_C(60000) /* a shorter one is worth no new export */

struct move {
    struct remote *remote;
    struct journal *journal; /* these three are the remote's */
    struct sight *sight;
    struct why *why;

    json_t *report; /* of the last pass, or NULL */
    json_t *plan;   /* of the check, with the guest's "conf"; or NULL */
    json_t *notes;  /* an object with further "notes" for the report */

    struct why lost; /* why the importer has refused the warm copy, or "" */

    bool is_known;         /* the sight is current */
    bool has_changed;      /* as in struct outcome */
    bool has_published;    /* this command has made the copy */
    bool has_failed_start; /* of a copy that had never run */
    bool has_started;      /* by this command */
};

/* --- looking ---------------------------------------------------------------------------------- */

static const char *
volume_of(const struct move *move)
{
    return move->remote->batch->args.import.mount_point;
}

/* An export cannot be brought up to date.  Another one helps if the guest has written much more
 * since than it would during that. */
static bool
is_export_outdated(const struct move *move)
{
    const struct journal *journal = move->journal;

    if (journal->has_timing && !journal->is_warm)
        return true; /* a last copy has written to it, and the guest has run again */
    if (move->sight->power != POWER_ON || move->sight->has_copied)
        return false;
    return route_backlog_ms(move->remote) > MAX_OF(BACKLOG_MS, 2 * journal->expected_downtime_ms);
}

static enum warmth
judge_warmth(const struct move *move)
{
    const struct journal *journal = move->journal;

    /* Without a stage of ours, a warm copy of this name belongs to another import. */
    if (!journal->has_stage)
        return WARM_NONE;
    if (!warm_exists(volume_of(move), journal->name))
        return WARM_NONE;

    if (!proof_basis_holds(journal->basis, move->remote->vm, journal->is_exported))
        return WARM_STALE;
    if (journal->is_exported && is_export_outdated(move))
        return WARM_STALE;
    return journal->has_timing ? WARM_USABLE : WARM_BEGUN;
}

/* Completes the sight for the last refresh. */
static int
look(struct move *move)
{
    const struct journal *journal = move->journal;
    struct sight *sight = move->sight;

    int error = copy_look(move->remote, &sight->copy);
    if (error)
        return error;
    if (move->has_failed_start && (sight->copy == COPY_STOPPED || sight->copy == COPY_WANTED))
        sight->copy = COPY_FRESH;

    remote_look(move->remote);
    sight->proof = proof_compare(journal->content, move->remote->vm);
    sight->warmth = judge_warmth(move);
    sight->is_quick = route_plan(move->remote).cold_ms <= ROUTE_SHORT_MS;

    sight->state = journal->state;
    sight->has_origin = journal->origin != NULL;
    sight->was_running = journal->was_running;
    sight->was_asked = journal->was_asked;
    sight->has_started = journal->has_started;
    sight->was_serving = journal->was_serving;
    sight->has_retired = journal->retired != NULL;
    move->is_known = true;
    return 0;
}

/* The first look of a command.  What the guest has written since a warm pass decides what follows.
 */
static int
look_first(struct move *move, enum aim aim)
{
    bool may_build_on = (aim == AIM_WARM || aim == AIM_CUTOVER) && move->journal->has_timing &&
                        move->journal->state == JOURNAL_COPYING;

    int error = may_build_on ? remote_measure(move->remote) : 0;
    return error ? error : look(move);
}

static int
look_again(struct move *move, bool settles)
{
    struct remote *remote = move->remote;

    move->is_known = false;
    int error = settles ? vsphere_settle(&remote->batch->client, remote->vm) : 0;
    if (!error)
        error = remote_refresh(remote);

    /* The original was off and unchanged a moment ago, so the guest need not wait for vSphere. */
    if (error == -EHOSTUNREACH && move->has_published && move->journal->state == JOURNAL_IMPORTED)
        error = 0;
    return error ? error : look(move);
}

/* --- copying ---------------------------------------------------------------------------------- */

/* An export that was interrupted goes on with its snapshot, and keeps the finished disks. */
static int
freeze(struct move *move, bool exports)
{
    struct remote *remote = move->remote;
    struct journal *journal = move->journal;

    if (!exports || !proof_newest_snapshot(remote->vm, journal->snapshot) ||
        move->sight->warmth == WARM_NONE) {
        int error = remote_snapshot(remote);
        if (!error)
            error = remote_refresh(remote);
        if (error)
            return error;
    }

    /* The new basis must vouch for all that the old one has. */
    bool has_copy = warm_exists(volume_of(move), journal->name);
    if (!proof_newest_snapshot(remote->vm, journal->snapshot) ||
        (has_copy && !proof_basis_holds(journal->basis, remote->vm, journal->is_exported)))
        return WHY(move->why, -EAGAIN, "its snapshots keep being changed in VMware");

    if (!has_copy)
        journal_drop_warm(journal);
    journal_replace(&journal->basis, proof_basis(remote->vm));
    journal->is_exported = exports;
    journal->is_warm = false;
    return remote_save(remote);
}

/* What the guest writes during a pass takes at most about as long to copy as that pass, so the last
 * one predicts the downtime. */
static int
run_warm_pass(struct move *move, bool exports)
{
    struct remote *remote = move->remote;
    struct journal *journal = move->journal;

    int error = freeze(move, exports);
    if (error)
        return error;

    uint64_t began_ms = clock_now_ms();
    error = pass_run(remote, PASS_WARM, &move->report);
    if (error)
        return error;
    uint64_t ms = clock_now_ms() - began_ms;

    if (!journal->has_timing)
        journal->whole_ms = ms;
    journal->has_timing = true;
    journal->is_warm = true;
    journal->expected_downtime_ms = exports ? route_plan(remote).downtime_ms : ms;
    return remote_save(remote);
}

/* Runs passes until one is short, or saves less than a quarter of the time of the one before. */
static int
converge(struct move *move)
{
    const struct journal *journal = move->journal;
    uint64_t last_ms = UINT64_MAX;

    for (unsigned n = 0; n < PASSES_MAX; n++) {
        int error = run_warm_pass(move, false);
        if (error)
            return error;

        uint64_t ms = journal->expected_downtime_ms;
        if (ms < ROUTE_SHORT_MS || ms > last_ms / 4 * 3 || remote_is_off(move->remote))
            break;
        last_ms = ms;
    }
    return 0;
}

static int
copy_warm(struct move *move)
{
    struct remote *remote = move->remote;
    bool exports = route_plan(remote).exports_snapshot;
    int error = 0;

    if (!exports)
        error = converge(move);
    else if (!move->journal->is_exported || move->sight->warmth != WARM_USABLE)
        error = run_warm_pass(move, true);

    /* If its files stay locked, the next try checks whether it can be exported instead. */
    if (error == -EBUSY && !exports) {
        remote->hides_files = remote->was_locked;
        remote->was_locked = true;
        move->sight->is_checked = !remote->hides_files;
    }
    move->sight->has_copied = !error;
    return error;
}

/* Tells the rest of the batch, and botellad, that the guest is published. */
static void
announce(const struct move *move)
{
    const struct journal *journal = move->journal;
    struct batch *batch = move->remote->batch;

    json_array_append_new(batch->args.import.uuids, json_string(journal->uuid));
    op_progress(&batch->job->op,
                json_pack("{s:s+, s:{s:s, s:s}}", "text", journal->name, ": imported", "imported",
                          "name", journal->name, "uuid", journal->uuid));
}

/* The pass has checked, after its last read, that the original still has 'content'. */
static int
note_proof(struct move *move, json_t *content)
{
    remote_note_origin(move->remote);
    journal_replace(&move->journal->content, json_incref(content));
    if (move->journal->state == JOURNAL_STOPPING)
        return remote_enter(move->remote, JOURNAL_IMPORTED);
    return remote_save(move->remote);
}

static int
publish(struct move *move, enum pass_kind kind)
{
    struct journal *journal = move->journal;
    json_auto_t *content = proof_content(move->remote->vm);

    /* If the importer refuses the warm copy, the next step decides what follows. */
    int error = pass_run(move->remote, kind, &move->report);
    if (error == BOT_EREFUSED && kind == PASS_CUTOVER && !move->remote->batch->filling) {
        move->lost = *move->why;
        journal_drop_warm(journal);
        return -EAGAIN;
    }
    if (error)
        return error;

    announce(move);
    move->has_published = true;
    move->sight->has_copied = true;
    if (journal->state != JOURNAL_STOPPING)
        return 0; /* a plain import */

    journal_replace(&journal->report, json_deep_copy(move->report));
    return note_proof(move, content);
}

static int
compare(struct move *move)
{
    json_auto_t *content = proof_content(move->remote->vm);

    char folder[PATH_MAX];
    snprintf(folder, sizeof folder, "%s/vms/%s", volume_of(move), move->journal->name);

    int error = pass_compare(move->remote, folder);
    if (error == -EILSEQ) {
        journal_replace(&move->journal->content, proof_content_differs());
        return remote_save(move->remote);
    }
    if (error)
        return error;

    machine_note(move->notes, "its copy was compared with the original, and is equal");
    return note_proof(move, content);
}

static int
drop_warm(struct move *move)
{
    int error = warm_abandon(volume_of(move), move->journal->name, false, move->why);
    if (error)
        return error;

    if (move->sight->warmth == WARM_STALE && move->sight->is_checked)
        machine_note(move->notes, "its earlier warm copy was not used, as its snapshots have "
                                  "changed or grown, or nothing proves that they have not");
    journal_drop_warm(move->journal);
    move->sight->has_copied = false;
    return remote_save(move->remote);
}

/* --- the other actions ------------------------------------------------------------------------ */

static int
check(struct move *move, enum aim aim)
{
    json_auto_t *plan = NULL;

    int error = aim == AIM_REVERT ? check_revert(move->remote) : check_forward(move->remote, &plan);
    if (error)
        return error;

    json_decref(move->plan);
    move->plan = json_incref(plan);
    move->sight->is_checked = true;
    return 0;
}

static int
shut_down(struct move *move)
{
    struct remote *remote = move->remote;
    struct journal *journal = move->journal;
    bool is_on = !remote_is_off(remote);

    /* The warm passes may have taken hours since the batch was checked. */
    if (journal->state != JOURNAL_STOPPING) {
        int error = check_start(remote, move->plan);
        if (!error)
            error = remote_enter(remote, JOURNAL_STOPPING);
        if (error)
            return error;
    }

    move->has_changed = true;
    int error = remote_shut_down(remote);
    if (error)
        return error;

    move->sight->has_seen_off = true;
    move->sight->has_shut_down = is_on && journal->was_asked;
    journal->has_stopped = true;
    return remote_save(remote);
}

/* An edit or a merge may change what stands for the content of the disks, but not that itself.
 * So may a run of the original meanwhile, so a copy that can still be compared loses its proof. */
static int
change_keeping_proof(struct move *move, int (*change)(struct remote *remote))
{
    struct remote *remote = move->remote;
    bool has_proof = move->sight->proof == PROOF_SAME && move->sight->power == POWER_OFF;

    int error = change(remote);
    if (error || !has_proof)
        return error;

    error = remote_refresh(remote);
    if (error || !remote_is_off(remote))
        return error;
    if (proof_compare(move->journal->content, remote->vm) == PROOF_SAME)
        return 0;

    bool is_comparable = move->sight->copy == COPY_FRESH && !move->journal->has_started;
    journal_replace(&move->journal->content, is_comparable ? NULL : proof_content(remote->vm));
    return remote_save(remote);
}

static int
finish(struct move *move, bool has_started)
{
    move->journal->has_started |= has_started;
    move->journal->was_serving = false;
    return remote_enter(move->remote, JOURNAL_MOVED);
}

static int
start(struct move *move)
{
    int error = copy_start(move->remote);
    if (error) {
        move->has_failed_start = move->sight->copy == COPY_FRESH;
        return WHY(move->why, BOT_ECONFIG, "its copy does not start: %s", move->why->text);
    }

    move->has_started = true;
    return finish(move, true);
}

/* In JOURNAL_IMPORTED, a copy that is gone is made again. */
static int
discard(struct move *move)
{
    int error = remote_enter(move->remote, JOURNAL_IMPORTED);
    if (!error)
        error = copy_discard(move->remote);
    if (error)
        return error;

    machine_note(move->notes, "an earlier copy, which had never run and was older than the "
                              "original, is now in the recycle bin");
    move->has_failed_start = false;
    move->sight->is_checked = false;
    return 0;
}

static int
turn_back(struct move *move)
{
    enum copy copy = move->sight->copy;

    move->journal->was_serving = copy == COPY_RUNS || copy == COPY_WANTED;
    move->journal->was_running |= move->journal->was_serving;
    move->journal->has_started |= copy == COPY_RUNS;
    return remote_enter(move->remote, JOURNAL_REVERTING);
}

static int
retire(struct move *move)
{
    int error = copy_retire(move->remote);
    if (error)
        return error;

    machine_note(move->notes,
                 "what it has written here is only in the stopped copy, whose links are now down; "
                 "before another --cutover, remove that with botella delete %s",
                 move->remote->copy_name);
    move->sight->is_retired = true;
    return 0;
}

static int
power_on(struct move *move)
{
    int error = remote_power_on(move->remote);
    move->sight->has_powered_on = !error;
    return error;
}

/* A comparison cannot tell which side has changed, unless the copy has never run. */
static int
refuse_diverged(const struct move *move)
{
    json_auto_t *compared = proof_content_differs();
    bool is_unclear = json_equal(move->journal->content, compared) &&
                      move->sight->copy != COPY_FRESH && move->sight->power == POWER_OFF;
    const char *cause = is_unclear ? "its copy differs from the original, and may have run here"
                                   : "the original has run or changed since it was copied";

    return WHY(move->why, BOT_EREFUSED,
               "%s, so each side may have data that the other lacks: to continue with the copy, "
               "leave the original off, and use --abandon to delete its snapshots; to continue "
               "with the original, use --revert, or botella delete %s and repeat --cutover",
               cause, move->remote->copy_name);
}

static int
refuse(const struct move *move, enum refusal refusal)
{
    struct why *why = move->why;
    char time[32];

    switch (refusal) {
    case REFUSAL_UNKNOWN_POWER:
        return WHY(why, BOT_EREFUSED,
                   "it is suspended, or vSphere has lost its host or asks a question about it: "
                   "mend that, and repeat the command");
    case REFUSAL_CUTOVER_BEGUN:
        return WHY(why, BOT_EREFUSED,
                   "its cutover has begun: finish it with --cutover, or use --revert");
    case REFUSAL_REVERT_BEGUN:
        return WHY(why, -EBUSY, "an earlier command was interrupted: finish it with --revert");
    case REFUSAL_RUNNING:
        return WHY(why, -EBUSY, "it is running: copy it with --warm, or move it with --cutover");
    case REFUSAL_RESTARTED:
        return WHY(why, -EBUSY,
                   "another user or program has started it in VMware during the cutover");
    case REFUSAL_COPY_GONE:
        return WHY(why, -ENOENT,
                   "it was imported before, but is no longer here: use --revert to start afresh");
    case REFUSAL_LONG_OUTAGE:
        return WHY(why, BOT_EREFUSED,
                   "its warm copy cannot be finished (%.300s), and a new one would keep it down "
                   "for about %s: let it run and repeat --cutover, or add --cold",
                   *move->lost.text ? move->lost.text : "nothing proves that it is current",
                   route_format_ms(route_plan(move->remote).cold_ms, time));
    case REFUSAL_DIVERGED:
        break;
    }
    return refuse_diverged(move);
}

static int
perform(struct move *move, enum aim aim, struct step step)
{
    struct remote *remote = move->remote;

    switch (step.action) {
    case STEP_DONE:
        break;
    case STEP_REFUSE:
        return refuse(move, step.refusal);
    case STEP_CHECK:
        return check(move, aim);
    case STEP_SHUT_DOWN:
        return shut_down(move);
    case STEP_AWAIT_OFF:
        return remote_await_off(remote);
    case STEP_DISCONNECT:
        return change_keeping_proof(move, remote_disconnect);
    case STEP_RECONNECT:
        return change_keeping_proof(move, remote_reconnect);
    case STEP_POWER_ON:
        return power_on(move);
    case STEP_PLUG_IN:
        return remote_plug_in(remote);
    case STEP_DELETE_SNAPSHOTS:
        return change_keeping_proof(move, remote_delete_snapshots);
    case STEP_COPY_WARM:
        return copy_warm(move);
    case STEP_COPY_REST:
        return publish(move, PASS_CUTOVER);
    case STEP_COPY_ALL:
        return publish(move, PASS_COLD);
    case STEP_COMPARE:
        return compare(move);
    case STEP_DROP_WARM:
        return drop_warm(move);
    case STEP_START:
        return start(move);
    case STEP_STOP:
        return copy_shut_down(remote);
    case STEP_RETIRE:
        return retire(move);
    case STEP_REINSTATE:
        return copy_reinstate(remote);
    case STEP_DISCARD:
        return discard(move);
    case STEP_FALL_BACK:
        journal_fall_back(move->journal);
        return remote_save(remote);
    case STEP_FINISH:
        return finish(move, move->sight->copy == COPY_RUNS);
    case STEP_TURN_BACK:
        return turn_back(move);
    case STEP_FORGET:
        return remote_forget(remote);
    }
    return 0;
}

/* --- the loop --------------------------------------------------------------------------------- */

static bool
changes_guest(enum aim aim, enum action action)
{
    bool is_harmless = action == STEP_REFUSE || action == STEP_CHECK || action == STEP_COMPARE ||
                       action == STEP_SHUT_DOWN; /* which checks first, and says so itself */
    return aim != AIM_IMPORT && !is_harmless && action < STEP_FALL_BACK;
}

/* Whether it is known to leave vSphere alone, and to be quick. */
static bool
is_local(enum action action)
{
    return action >= STEP_FALL_BACK || action == STEP_RETIRE || action == STEP_REINSTATE;
}

/* A copy fails in many ways if somebody starts the guest or changes its snapshots meanwhile. */
static bool
may_pass(enum action action, int error)
{
    bool copies = action >= STEP_COPY_WARM && action <= STEP_COMPARE;

    if (action == STEP_REFUSE)
        return false;
    return vsphere_is_passing(error) || (copies && (error == -ENOENT || error == -EBUSY));
}

static int
pursue(struct move *move, enum aim aim)
{
    struct http *http = &move->remote->batch->client.http;
    bool recovers = aim == AIM_RESTORE || aim == AIM_RESUME;
    unsigned tries[STEP_FORGET + 1] = { 0 };

    for (;;) {
        struct step step = step_next(aim, move->sight);
        if (step.action == STEP_DONE)
            return 0;
        if (++tries[step.action] > TRIES_MAX)
            return WHY(move->why, -EBUSY, "another user or program keeps changing it");

        move->has_changed |= changes_guest(aim, step.action);
        int error = perform(move, aim, step);
        if (error && (tries[step.action] == TRIES_MAX || !may_pass(step.action, error)))
            return error;

        /* A cancellation must not leave the guest down. */
        http->ignores_cancel = recovers || move->journal->state == JOURNAL_IMPORTED;
        error = is_local(step.action) && !error ? look(move) : look_again(move, error != 0);
        if (error)
            return error;
    }
}

static bool
has_lost_botellad(void)
{
    return poll(&(struct pollfd){ .fd = HELPER_FD, .events = POLLRDHUP }, 1, 0) > 0;
}

/* Returns the guest to the side where it ran, after 'aim' has failed.  It adds to the message. */
static void
recover(struct move *move, enum aim aim, int error)
{
    const struct why cause = *move->why;
    bool goes_forward = aim == AIM_WARM || aim == AIM_CUTOVER;

    /* The next botellad continues an interrupted command.  A guest that is still shutting down
     * could not be started, and one whose server is gone has just been waited for. */
    move->is_known = false;
    if (has_lost_botellad() || error == -EHOSTUNREACH)
        return;

    move->remote->batch->client.http.ignores_cancel = true;
    int failure = look_again(move, true);
    if (!failure && error != -ETIME && (goes_forward || aim == AIM_REVERT))
        failure = pursue(move, goes_forward ? AIM_RESTORE : AIM_RESUME);

    struct why both = cause;
    if (failure)
        why_set(&both, "%.400s; undoing that has failed too: %.300s", cause.text, move->why->text);
    if (failure && failure != -EHOSTUNREACH)
        (void)!look_again(move, true);
    move->is_known &= failure != -EHOSTUNREACH;
    *move->why = both;
}

/* --- the outcome ------------------------------------------------------------------------------ */

static const char *
place_of(const struct move *move)
{
    const struct sight *sight = move->sight;
    bool is_here = sight->copy == COPY_RUNS;

    if (!move->is_known || sight->may_be_stopping || sight->copy == COPY_WANTED)
        return NULL;
    if (sight->power == POWER_ON)
        return is_here ? "both" : "vmware";
    if (sight->power == POWER_OFF)
        return is_here ? "here" : "nowhere";
    return NULL;
}

/* Says where the guest runs after a failure, and what to do unless the cause has said that. */
static void
advise(const struct move *move, enum aim aim, const char *place)
{
    static const struct {
        const char *place, *words;
    } places[] = {
        { "vmware", "it runs in VMware" },
        { "here", "it runs here" },
        { "both", "it runs at both sides" },
        { "nowhere", "it is off at both sides" },
    };
    const char *words = "it may be off at both sides";
    enum journal_state state = move->journal->state;

    for (size_t i = 0; place && i < ARRAY_SIZE(places); i++)
        if (!strcmp(place, places[i].place))
            words = places[i].words;
    if (!place && (state == JOURNAL_NEW || state == JOURNAL_COPYING || state == JOURNAL_MOVED))
        words = "its state is unknown";

    bool is_open = state == JOURNAL_STOPPING || state == JOURNAL_IMPORTED;
    const char *advice = "repeat the command when that is mended";
    if (aim == AIM_CUTOVER && is_open)
        advice = "repeat --cutover, or go back with --revert";
    else if (state == JOURNAL_COPYING && move->journal->datastores)
        advice = "repeat the command, or delete its snapshots with --abandon";
    why_set(move->why, "%.750s; %s; %s", move->why->text, words, advice);
}

/* For a failure that has changed nothing, and that says nothing about the guest. */
static void
advise_repeat(const struct move *move, int error)
{
    if (vsphere_is_passing(error) || error == -EHOSTUNREACH)
        why_set(move->why, "%.750s; repeat the command", move->why->text);
}

static json_t *
bare_report(const struct journal *journal)
{
    return json_pack("{s:s, s:s, s:[], s:[]}", "name", journal->name, "uuid", journal->uuid,
                     "disks", "notes");
}

static void
add_notes(json_t *report, const json_t *from)
{
    const json_t *note;
    size_t i;

    json_array_foreach(json_object_get(from, "notes"), i, note)
        machine_note(report, "%s", soap_text(note, ""));
}

static json_t *
report_earlier(const struct move *move)
{
    const struct journal *journal = move->journal;
    json_t *report = journal->report ? json_deep_copy(journal->report) : bare_report(journal);

    machine_note(report, "an earlier run has imported it");
    if (move->remote->batch->args.import.verify)
        machine_note(report, "this command has compared nothing, as the copy may have run");
    if (move->sight->proof == PROOF_NONE)
        machine_note(report, "that run has recorded no proof that the copy has the original's last "
                             "data: check this before you delete the original");
    return report;
}

static json_t *
report_forward(const struct move *move, enum aim aim, bool is_preview)
{
    const struct sight *sight = move->sight;
    bool is_copied = move->report || (aim == AIM_WARM && sight->warmth == WARM_USABLE);
    json_t *report = move->report ? json_incref(move->report)
                     : move->plan ? json_deep_copy(move->plan)
                                  : report_earlier(move);

    if (is_preview)
        return report;
    json_object_del(report, "conf");
    if (aim != AIM_WARM || !move->plan) {
        json_object_del(report, "expected_downtime_ms");
    } else if (is_copied) {
        uint64_t backlog_ms = move->report ? 0 : route_backlog_ms(move->remote);
        member_set_number(report, "expected_downtime_ms",
                          MAX_OF(move->journal->expected_downtime_ms, backlog_ms));
    } else {
        json_array_clear(json_object_get(report, "disks"));
        json_object_del(report, "expected_downtime_ms");
        machine_note(report, "it is powered off, so --cutover will copy it");
    }

    if (sight->copy == COPY_RUNS) {
        member_set_flag(report, "started", true);
        answer_expect(move->remote, report, move->has_started);
    }
    return report;
}

static enum aim
aim_of(enum batch_goal goal)
{
    static const enum aim aims[] = {
        [GOAL_WATCH] = AIM_ABANDON,   [GOAL_IMPORT] = AIM_IMPORT,   [GOAL_WARM] = AIM_WARM,
        [GOAL_CUTOVER] = AIM_CUTOVER, [GOAL_ABANDON] = AIM_ABANDON, [GOAL_REVERT] = AIM_REVERT,
    };

    assert(goal != GOAL_INSPECT);
    return aims[goal];
}

static bool
goes_back(enum aim aim)
{
    return aim == AIM_ABANDON || aim == AIM_REVERT;
}

static struct move
begin(struct remote *remote)
{
    const struct batch_args *args = &remote->batch->args;

    remote->sight = (struct sight){ .cold = args->cold, .no_start = args->no_start };
    return (struct move){
        .remote = remote,
        .journal = &remote->journal,
        .sight = &remote->sight,
        .why = remote->batch->client.why,
        .notes = json_pack("{s:[]}", "notes"),
    };
}

/* 'is_silent': it has failed, or there was nothing to undo. */
static void
end(struct move *move, enum aim aim, bool is_preview, bool is_silent, struct outcome *outcome)
{
    *outcome = (struct outcome){ .runs = place_of(move), .has_changed = move->has_changed };
    if (!is_silent) {
        outcome->report = goes_back(aim) ? bare_report(move->journal)
                                         : report_forward(move, aim, is_preview);
        add_notes(outcome->report, move->notes);
        member_set_text(outcome->report, "runs", outcome->runs ? outcome->runs : "");
    }
    json_decref(move->report);
    json_decref(move->plan);
    json_decref(move->notes);
}

/* Once no snapshot is left, whoever has deleted it, no datastore needs to be watched. */
static int
end_watch(struct move *move)
{
    if (move->sight->has_snapshots || !move->journal->datastores ||
        move->journal->state == JOURNAL_NEW)
        return 0;

    journal_replace(&move->journal->datastores, NULL);
    return remote_save(move->remote);
}

/* Applies this command's options to a cutover that an earlier one has left before the start. */
static int
take_over(struct move *move)
{
    const struct import_args *args = &move->remote->batch->args.import;
    struct sight *sight = move->sight;
    if (sight->power != POWER_OFF || sight->proof == PROOF_DIFFERS)
        return 0;

    bool is_unused = sight->copy == COPY_FRESH && !sight->has_started;
    bool is_unfinished = sight->state == JOURNAL_STOPPING || (is_unused && sight->was_running);
    if (is_unfinished && journal_lacks_options(move->journal, args->options))
        return WHY(move->why, BOT_EREFUSED,
                   "its cutover has begun with another --network or other keys: repeat the command "
                   "without them and with --no-start, and use botella set; or use --revert");

    /* Without its proof, the copy is compared. */
    if (is_unused && args->verify) {
        journal_replace(&move->journal->content, NULL);
        sight->proof = PROOF_NONE;
    }
    return 0;
}

int
move_run(struct remote *remote, enum batch_goal goal, struct outcome *outcome)
{
    enum aim aim = aim_of(goal);
    struct move move = begin(remote);
    enum journal_state state = remote->journal.state;

    /* A guest that an earlier command has left down counts as changed by this one. */
    move.has_changed = aim == AIM_CUTOVER ? state == JOURNAL_STOPPING || state == JOURNAL_IMPORTED
                                          : aim == AIM_REVERT && state == JOURNAL_REVERTING;
    int error = look_first(&move, aim);
    if (!error && aim == AIM_CUTOVER) {
        error = take_over(&move);
        move.has_changed &= !error;
    }

    bool is_idle = !error && step_next(aim, move.sight).action == STEP_DONE;
    if (!error)
        error = pursue(&move, aim);
    if (!error)
        error = end_watch(&move);

    if (error && move.has_changed) {
        recover(&move, aim, error);
        advise(&move, aim, place_of(&move));
    } else {
        advise_repeat(&move, error);
    }
    remote->batch->client.http.ignores_cancel = false;

    end(&move, aim, false, error || (is_idle && goes_back(aim)), outcome);
    return error;
}

int
move_preview(struct remote *remote, enum batch_goal goal, struct outcome *outcome)
{
    enum aim aim = aim_of(goal);
    struct move move = begin(remote);
    struct step step = { .action = STEP_CHECK };

    int error = look_first(&move, aim);
    if (!error && aim == AIM_CUTOVER)
        error = take_over(&move);
    while (!error) {
        step = step_next(aim, move.sight);
        if (step.action != STEP_CHECK && step.action != STEP_REFUSE)
            break;
        error = perform(&move, aim, step);
        if (!error)
            error = look(&move);
    }
    advise_repeat(&move, error);

    end(&move, aim, true, error || (step.action == STEP_DONE && goes_back(aim)), outcome);
    return error;
}

/* --- the comparison after a cutover ----------------------------------------------------------- */

static int
compare_baseline(struct move *move, const char *baseline)
{
    struct remote *remote = move->remote;
    int error = 0;

    for (unsigned tries = 0; tries < TRIES_MAX; tries++) {
        error = look_again(move, error != 0);
        if (error)
            return error;
        if (move->sight->power == POWER_ON || move->sight->proof == PROOF_DIFFERS)
            return refuse_diverged(move);
        if (move->sight->power != POWER_OFF)
            return refuse(move, REFUSAL_UNKNOWN_POWER);

        error = pass_compare(remote, baseline);
        if (!error || !may_pass(STEP_COMPARE, error))
            break;
    }
    if (error != -EILSEQ)
        return error;

    /* From now on, no command takes the copy for the original. */
    journal_replace(&move->journal->content, proof_content_differs());
    error = remote_save(remote);
    if (error)
        return error;
    return WHY(move->why, BOT_ECORRUPT,
               "its copy differs from the original, and may be running on wrong data: use "
               "--revert, then botella delete %s, and repeat --cutover with --cold",
               remote->copy_name);
}

int
move_confirm(struct remote *remote, json_t *report, struct outcome *outcome)
{
    char folder[PATH_MAX], baseline[PATH_MAX];
    *outcome = (struct outcome){ .runs = NULL };

    int error = copy_folder(remote, folder);
    if (error || !baseline_find(folder, baseline))
        return error;

    struct move move = begin(remote);
    error = compare_baseline(&move, baseline);
    if (!error)
        error = baseline_confirm(remote->batch->job, report);

    bool has_advice = error == BOT_EREFUSED ||
                      proof_compare(move.journal->content, remote->vm) == PROOF_DIFFERS;
    if (error && !has_advice)
        why_set(move.why, "it was imported, but is not confirmed: %.700s; repeat the command",
                move.why->text);
    end(&move, AIM_CUTOVER, false, true, outcome);
    return error;
}

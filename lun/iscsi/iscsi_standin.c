/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 *      END    seat 0 logs in over the living path under the names of the dead one; it is up: done; logout
 *      TRY    round 0: seat 0 logs in over the pair's lower path                         (names that nobody else has)
 *             round 1: seat 1 logs in over the higher one; seat 0 must fall              (or answers: two groups)
 *             round 2: seat 0 logs in over the lower one again; seat 1 must fall; logout
 *
 * A session that has fallen is not ticked any more, else it would log in again.  One that we gave up ourselves, because no reply came,
 * has not fallen: the array did not end it.
 */
#include "lun/iscsi/iscsi_standin.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"
#include "lun/backend.h"

#include <errno.h>
#include <string.h>

#define JOB_TIMEOUT_NS  (10 * NS_PER_S)

static void on_up(void *arg, struct iscsi_session *session) { (void)arg, (void)session; }

static void
on_down(void *arg, struct iscsi_session *session)
{
    struct iscsi_standin *s = arg;
    s->seats[session->path].fallen = true;
    s->seats[session->path].by_itself = session->error == -ETIMEDOUT;
}

static const struct iscsi_session_ops session_ops = { .up = on_up, .down = on_down };

/* Has 'seat' log in over the portal of 'over' under the names of the job's path; for a try with an ISID that nobody else has. */
static void
sit_down(struct iscsi_standin *s, unsigned seat, unsigned over)
{
    struct iscsi_login login;
    iscsi_login_to(s->lun, s->step.path, s->step.path, &s->lun->options, s->role, &login);
    text_copy(login.portal, s->lun->source.portals[over]);
    login.address = s->lun->addresses[over];
    if (s->step.job == STANDIN_TRY)
        login.isid = s->isid;
    iscsi_session_init(&s->seats[seat].session, &session_ops, s, seat, &login, LUN_TIMEOUT_MS_DEFAULT);
    s->seats[seat].session.expected = s->lun->lun.info;
    s->seats[seat].used = true;
    s->seats[seat].fallen = s->seats[seat].by_itself = s->seats[seat].leaving = false;
}

/* Ends a session: politely if it is up, so that nothing of it stays at the array. */
static void
leave(struct iscsi_standin *s, unsigned seat)
{
    if (!s->seats[seat].used || s->seats[seat].leaving)
        return;
    iscsi_session_logout(&s->seats[seat].session);
    s->seats[seat].leaving = true;
}

static bool
is_up(const struct iscsi_standin *s, unsigned seat)
{
    const struct iscsi_session *session = &s->seats[seat].session;
    return s->seats[seat].used && !s->seats[seat].fallen && session->state == ISCSI_UP && !session->doomed;
}

/* A redirected login proves nothing about the portal: the next one may be sent elsewhere. */
static bool
is_redirected(const struct iscsi_standin *s)
{
    return (is_up(s, 0) && s->seats[0].session.group) || (is_up(s, 1) && s->seats[1].session.group);
}

static bool
is_seated(const struct iscsi_standin *s)
{
    return s->seats[0].used || s->seats[1].used;
}

/* --- the jobs ------------------------------------------------------------------------------------------------------------------ */

static void
on_answer(struct iscsi_command *command, const struct scsi_outcome *o)
{
    struct iscsi_standin *s = CONTAINER_OF(command, struct iscsi_standin, question);
    s->answered = o->kind != SCSI_LOST;
}

static void
finish(struct iscsi_standin *s, enum standin_event_kind kind, bool one_group, uint64_t now)
{
    unsigned path = s->step.path, over = s->step.over;
    const char *portal = s->lun->source.portals[path], *other = s->lun->source.portals[over];
    if (kind == STANDIN_LOGGED_IN)
        log_note("lun: the commands in flight on %s were aborted: its session was reinstated through %s", portal, other);
    if (kind == STANDIN_TRIED)
        log_note("lun: %s and %s are of %s", portal, other, one_group ? "one portal group" : "two portal groups");
    leave(s, 0);
    leave(s, 1);
    (void)standin_step(&s->step, &(struct standin_event){ .kind = kind, .one_group = one_group }, now);
}

/* The newer session is in: has the older one gone?  If not it is asked. */
static void
watch_older(struct iscsi_standin *s, uint64_t now)
{
    unsigned older = 1 - s->newer;
    if (s->answered) {
        finish(s, STANDIN_TRIED, false, now);
        return;
    }
    if (!s->seats[older].fallen) {
        if (s->asked || !is_up(s, older))
            return;
        s->question = (struct iscsi_command){ .cdb = cdb_test_unit_ready(), .op = LUN_CHECK, .done = on_answer };
        s->asked = iscsi_session_send(&s->seats[older].session, &s->question) == 0;
        if (!s->asked)
            finish(s, STANDIN_FAILED, false, now);
        return;
    }
    if (s->seats[older].by_itself) {
        finish(s, STANDIN_FAILED, false, now);
        return;
    }
    if (s->round++ == 2) {
        finish(s, STANDIN_TRIED, true, now);
        return;
    }
    s->asked = false;
    s->newer = older;
    sit_down(s, older, s->step.path);
}

static void
go_on_trying(struct iscsi_standin *s, uint64_t now)
{
    if (s->seats[s->newer].fallen)
        finish(s, STANDIN_FAILED, false, now);
    else if (!is_up(s, s->newer))
        return;
    else if (s->round > 0)
        watch_older(s, now);
    else {
        s->round = 1;
        s->newer = 1;
        sit_down(s, 1, s->step.over);
    }
}

static void
go_on(struct iscsi_standin *s, uint64_t now)
{
    if (s->step.job == STANDIN_IDLE)
        return;
    if (now >= s->deadline_ns)
        finish(s, STANDIN_FAILED, false, now);
    else if (!iscsi_source_same_target(&s->lun->source, s->step.path, s->step.over))
        finish(s, STANDIN_TRIED, false, now);       /* a portal group belongs to one target */
    else if (is_redirected(s))
        finish(s, s->step.job == STANDIN_TRY ? STANDIN_TRIED : STANDIN_FAILED, false, now);
    else if (s->step.job == STANDIN_TRY)
        go_on_trying(s, now);
    else if (is_up(s, 0))
        finish(s, STANDIN_LOGGED_IN, false, now);
    else if (s->seats[0].fallen)
        finish(s, STANDIN_FAILED, false, now);
}

static void
carry_out(struct iscsi_standin *s, const struct standin_action *action, uint64_t now)
{
    s->round = s->newer = 0;
    s->asked = s->answered = false;
    s->deadline_ns = now + JOB_TIMEOUT_NS;
    switch (action->act) {
    case STANDIN_BEGIN_TRY:
        s->isid = lun_nexus(NULL, NULL) & 0xffffffffffull;
        if (iscsi_source_same_target(&s->lun->source, action->path, action->over))
            sit_down(s, 0, action->path);
        break;
    case STANDIN_BEGIN_END:
        sit_down(s, 0, action->over);
        break;
    case STANDIN_STOP:
        leave(s, 0);
        leave(s, 1);
        break;
    case STANDIN_NOTHING:
        break;
    }
}

/* --- the queue's thread ---------------------------------------------------------------------------------------------------------- */

static uint64_t
tick_seats(struct iscsi_standin *s, uint64_t now)
{
    uint64_t wake = UINT64_MAX;
    for (unsigned seat = 0; seat < ISCSI_STANDIN_SESSIONS; seat++) {
        struct iscsi_session *session = &s->seats[seat].session;
        if (!s->seats[seat].used)
            continue;
        if (!s->seats[seat].fallen) {
            uint64_t at = iscsi_session_tick(session, now);
            wake = MIN_OF(wake, at);
        }
        if (s->seats[seat].leaving && session->state == ISCSI_IDLE && !session->context)
            s->seats[seat].used = false;
    }
    return wake;
}

/* Looks, and begins or stops what is to be; nothing is begun before the sessions of the last job are gone. */
static void
look(struct iscsi_standin *s, const struct standin_look *looks, uint64_t now)
{
    while (s->step.job != STANDIN_IDLE || !is_seated(s)) {
        struct standin_action action = standin_step(&s->step, &(struct standin_event){ .looks = looks }, now);
        if (action.act == STANDIN_NOTHING)
            return;
        carry_out(s, &action, now);
    }
}

uint64_t
iscsi_standin_tick(struct iscsi_standin *s, const struct standin_look *looks, uint64_t now)
{
    if (s->off)
        return UINT64_MAX;
    (void)tick_seats(s, now);
    look(s, looks, now);        /* before its outcome counts: the paths may have changed under the job */
    go_on(s, now);
    uint64_t wake = tick_seats(s, now), again = is_seated(s) ? UINT64_MAX : standin_wake_ns(&s->step, now);
    wake = MIN_OF(wake, again);
    return s->step.job != STANDIN_IDLE ? MIN_OF(wake, s->deadline_ns) : wake;
}

void
iscsi_standin_poll(struct iscsi_standin *s, struct pollfd fds[ISCSI_STANDIN_SESSIONS])
{
    for (unsigned seat = 0; seat < ISCSI_STANDIN_SESSIONS; seat++) {
        struct iscsi_session *session = &s->seats[seat].session;
        fds[seat] = (struct pollfd){ .fd = -1 };
        if (!s->seats[seat].used || s->seats[seat].fallen)
            continue;
        iscsi_session_push(session);
        fds[seat] = (struct pollfd){ .fd = iscsi_session_fd(session), .events = iscsi_session_poll_events(session) };
    }
}

void
iscsi_standin_service(struct iscsi_standin *s, const struct pollfd fds[ISCSI_STANDIN_SESSIONS])
{
    for (unsigned seat = 0; seat < ISCSI_STANDIN_SESSIONS; seat++)
        if (fds[seat].fd >= 0 && fds[seat].revents)
            iscsi_session_service(&s->seats[seat].session, fds[seat].revents);
}

void
iscsi_standin_init(struct iscsi_standin *s, const struct iscsi_lun *lun, unsigned path_count, const char *role, bool off)
{
    *s = (struct iscsi_standin){ .lun = lun, .off = off || path_count < 2 };
    text_copy(s->role, role);
    standin_init(&s->step, path_count);
}

void
iscsi_standin_stop(struct iscsi_standin *s)
{
    for (unsigned seat = 0; seat < ISCSI_STANDIN_SESSIONS; seat++)
        if (s->seats[seat].used)
            iscsi_session_stop(&s->seats[seat].session);
    s->off = true;
}

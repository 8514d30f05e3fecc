/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "lun/iscsi/iscsi_session.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lun/alua.h"
#include "lun/backend.h"
#include "lun/iscsi/iscsi_address.h"
#include "lun/iscsi/iscsi_flight.h"
#include "lun/reply.h"

#include <assert.h>
#include <errno.h>
#include <iscsi/iscsi.h>
#include <iscsi/scsi-lowlevel.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#define LOGIN_TIMEOUT_NS    (5 * NS_PER_S)
#define LOGIN_QUEUED_NS     (30 * NS_PER_S)     /* see login_deadline() */
#define LOOKUP_NS           (10 * NS_PER_MS)    /* between two looks whether the portal's number is there */
#define BACKOFF_FIRST_MS    50
#define BACKOFF_MAX_MS      2000
/* A command without reply for so long may have been ended by somebody's reset: ask the unit. */
#define PROBE_AFTER_NS      (500 * NS_PER_MS)
/* A session that has nothing to do is asked too, so that a dead path and bad news are found early. */
#define IDLE_PROBE_NS       (5 * NS_PER_S)
#define ATTENTIONS_MAX      32
/* An abandoned command without reply for so long will never get one; it takes up room in the target's command window. */
#define FORGOTTEN_NS        (30 * NS_PER_S)
#define LOGOUT_TIMEOUT_NS   (500 * NS_PER_MS)

static void doom(struct iscsi_session *session, int error, const char *format, ...) __attribute__((format(printf, 3, 4)));

/* Condemns the session; tick() carries it out, for we may be deep inside libiscsi. */
static void
doom(struct iscsi_session *session, int error, const char *format, ...)
{
    if (session->doomed)
        return;
    session->doomed = true;
    session->error = error;
    va_list args;
    va_start(args, format);
    vsnprintf(session->why, sizeof session->why, format, args);
    va_end(args);
}

static void
enter(struct iscsi_session *session, enum iscsi_state state)
{
    session->state = state;
    session->state_since_ns = clock_now_ns();
    session->deadline_ns = 0;
}

/* Other threads read the session's state, so libiscsi's callbacks begin by locking it.  Returns how it was. */
static bool
set_unlocked(struct iscsi_session *session, bool unlocked)
{
    bool was = session->unlocked;
    session->unlocked = unlocked;
    if (session->mutex && was != unlocked)
        (unlocked ? pthread_mutex_unlock : pthread_mutex_lock)(session->mutex);
    return was;
}

/* --- commands under way --------------------------------------------------------------------------------------------------- */

void
iscsi_command_abandon(struct iscsi_command *command)
{
    struct iscsi_flight *f = command->flight;
    if (!f)
        return;
    f->owner = NULL;
    command->flight = NULL;
    if (iscsi_flight_copy_data(f) < 0) {        /* then the session goes, at once: libiscsi must not touch the sender's memory again */
        struct iscsi_context *context = f->session->context;
        f->session->context = NULL;
        doom(f->session, -ENOMEM, "out of memory");
        iscsi_destroy_context(context);
    }
}

/* Whether something waits to be sent.  A PDU that is half sent is in no queue. */
static bool
is_sending(const struct iscsi_session *session)
{
    return session->context && (iscsi_out_queue_length(session->context) > 0 || iscsi_which_events(session->context) & POLLOUT);
}

/* As scsi_parse_sense() has it. */
static uint8_t
sense_key(const struct scsi_task *task)
{
    bool deferred = task->sense.error_type == 0x71 || task->sense.error_type == 0x73;
    return (uint8_t)((task->sense.key & 0x0f) | (deferred ? SCSI_DEFERRED : 0));
}

static struct scsi_outcome
outcome_of(const struct iscsi_flight *f, int status, const struct scsi_task *task)
{
    if (f->terminated)
        return (struct scsi_outcome){ .kind = SCSI_ABORTED };
    if (status < 0 || status > 0xff || !task)
        return (struct scsi_outcome){ .kind = SCSI_LOST };
    struct scsi_outcome o = scsi_outcome_of(f->op, (uint8_t)status, sense_key(task), (uint16_t)task->sense.ascq);
    o.reply = lun_reply((uint8_t)status, sense_key(task), (uint16_t)task->sense.ascq);
    o.transferred = (uint32_t)task->expxferlen;
    if (task->residual_status == SCSI_RESIDUAL_UNDERFLOW)
        o.transferred -= MIN_OF((uint32_t)task->residual, o.transferred);
    return o;
}

static void
on_reply(struct iscsi_context *context, int status, void *data, void *private_data)
{
    (void)context;
    struct iscsi_flight *f = private_data;
    struct iscsi_session *session = f->session;
    bool was_unlocked = set_unlocked(session, false);
    struct scsi_outcome o = outcome_of(f, status, data);
    uint64_t sequence = f->sequence;
    if ((o.kind == SCSI_DONE || o.kind == SCSI_FAILED) && f->sent_ns > session->clean_ns)
        session->clean_ns = f->sent_ns;
    if (o.kind == SCSI_ATTENTION)
        session->clean_ns = 0;
    if (o.access_changes && (o.kind == SCSI_ATTENTION || cdb_needs_active_path(f->task->cdb)))
        session->access_changed = true;
    if (o.kind == SCSI_STANDBY || (o.kind == SCSI_DONE && cdb_needs_active_path(f->task->cdb)))
        session->standby = o.kind == SCSI_STANDBY;
    if (o.kind != SCSI_LOST && !f->terminated) {
        session->last_reply_ns = clock_now_ns();
        iscsi_flight_free_leftovers(session, sequence);
    }
    if (o.kind == SCSI_LOST && session->context)        /* libiscsi has given the session up, and says so at its next error only */
        doom(session, -ECONNABORTED, "%s: %s", session->login.portal, iscsi_error_text(session->context));
    struct iscsi_command *owner;
    if (o.kind == SCSI_DONE || f->task->xfer_dir != SCSI_XFER_WRITE || !is_sending(session))
        owner = iscsi_flight_end(f);
    else if (iscsi_flight_leave_data(f, &owner) < 0) {
        doom(session, -ENOMEM, "out of memory");        /* which ends it */
        return;
    }
    if (o.reset)
        session->terminated = MAX_OF(session->terminated, sequence - 1);
    if (o.events && session->ops->events)
        session->ops->events(session->arg, session, o.events);
    if (owner)
        owner->done(owner, &o);
    set_unlocked(session, was_unlocked);
}

static int
scsi_direction(enum cdb_direction direction)
{
    return direction == CDB_IN ? SCSI_XFER_READ : direction == CDB_OUT ? SCSI_XFER_WRITE : SCSI_XFER_NONE;
}

static int
send_now(struct iscsi_session *session, struct iscsi_command *command)
{
    struct iscsi_flight *f = iscsi_flight_new(session, command);
    if (!f)
        return -ENOMEM;
    struct cdb *cdb = &command->cdb;
    f->task = scsi_create_task(cdb->length, cdb->bytes, scsi_direction(cdb->direction), (int)cdb->transfer_bytes);
    if (!f->task) {
        free(f);
        return -ENOMEM;
    }
    if (cdb->direction == CDB_IN)
        scsi_task_set_iov_in(f->task, (struct scsi_iovec *)f->iov, f->iovcnt);
    else if (cdb->direction == CDB_OUT)
        scsi_task_set_iov_out(f->task, (struct scsi_iovec *)f->iov, f->iovcnt);
    if (session->outstanding == 0)
        session->last_reply_ns = f->sent_ns;        /* silence is counted from here */
    iscsi_flight_link(f);
    if (iscsi_scsi_command_async(session->context, session->login.lun, f->task, on_reply, NULL, f) < 0) {
        (void)iscsi_flight_end(f);
        return -ENOMEM;
    }
    return 0;
}

int
iscsi_session_send(struct iscsi_session *session, struct iscsi_command *command)
{
    assert(session->state == ISCSI_UP && !session->doomed && !command->flight);
    return send_now(session, command);
}

static void on_absorbed(struct iscsi_command *command, const struct scsi_outcome *o) { (void)command, (void)o; }

int
iscsi_session_absorb(struct iscsi_session *session)
{
    struct iscsi_command command = { .cdb = cdb_test_unit_ready(), .op = LUN_CHECK, .done = on_absorbed };
    int error = send_now(session, &command);
    if (error == 0)
        iscsi_command_abandon(&command);    /* on_reply() does all that is to be done */
    return error;
}

static void
on_reset(struct iscsi_context *context, int status, void *data, void *private_data)
{
    (void)context;
    struct iscsi_flight *f = private_data;
    struct iscsi_session *session = f->session;
    struct scsi_outcome o = { .kind = SCSI_LOST };
    set_unlocked(session, false);
    if (status == SCSI_STATUS_GOOD && data) {
        uint32_t response = *(uint32_t *)data;
        o.kind = response == ISCSI_TMR_FUNC_COMPLETE ? SCSI_DONE : SCSI_FAILED;
        o.error = response == ISCSI_TMR_TMF_NOT_SUPPORTED ? -EOPNOTSUPP : -EIO;
        session->last_reply_ns = clock_now_ns();
        if (o.kind == SCSI_DONE)
            session->terminated = MAX_OF(session->terminated, f->sequence - 1);
    }
    struct iscsi_command *owner = iscsi_flight_end(f);
    if (owner)
        owner->done(owner, &o);
}

int
iscsi_session_reset_unit(struct iscsi_session *session, struct iscsi_command *command)
{
    assert(session->state == ISCSI_UP && !session->doomed && !command->flight);
    struct iscsi_flight *f = iscsi_flight_new(session, command);
    if (!f)
        return -ENOMEM;
    iscsi_flight_link(f);
    /* not iscsi_task_mgmt_lun_reset_async(): that one forgets our own commands before the target has ended them */
    if (iscsi_task_mgmt_async(session->context, session->login.lun, ISCSI_TM_LUN_RESET, 0xffffffff, 0, on_reset, f) < 0) {
        (void)iscsi_flight_end(f);
        return -ENOMEM;
    }
    return 0;
}

/* Ends the commands that a reset has ended at the unit; there will be no reply to them. */
static void
end_terminated(struct iscsi_session *session)
{
    for (struct iscsi_flight *f = session->oldest, *next; f && f->sequence <= session->terminated; f = next) {
        next = f->next;
        if (!f->task)
            continue;
        f->terminated = true;
        if (iscsi_scsi_cancel_task(session->context, f->task) < 0) {
            f->terminated = false;
            doom(session, -ECONNABORTED, "a command was reset while it was being sent");
            return;
        }
    }
    session->terminated = 0;
}

/* --- connecting, login, identity --------------------------------------------------------------------------------------------- */

static void on_identify(struct iscsi_command *command, const struct scsi_outcome *o);

static void
identify_send(struct iscsi_session *session)
{
    static const int pages[] = { -1, 0x83, 0x80 };
    struct iscsi_command *c = &session->internal;
    if (session->identify_step < ATTENTIONS_MAX)
        c->cdb = cdb_test_unit_ready();
    else
        c->cdb = cdb_inquiry(pages[session->identify_step - ATTENTIONS_MAX], sizeof session->internal_data - 1);
    c->op = LUN_CHECK;
    c->iovcnt = c->cdb.direction == CDB_NONE ? 0 : 1;
    session->internal_iov = (struct iovec){ session->internal_data, c->cdb.transfer_bytes };
    c->iov = &session->internal_iov;
    c->done = on_identify;
    if (send_now(session, c) < 0)
        doom(session, -ENOMEM, "out of memory");
}

static void
identified(struct iscsi_session *session)
{
    const struct lun_info *want = &session->expected, *have = &session->info;
    if (want->id_length && (want->id_length != have->id_length || memcmp(want->id, have->id, have->id_length) != 0)) {
        doom(session, BOT_EIDENTITY, "%s: another unit answers there", session->login.portal);
        return;
    }
    session->backoff_ms = BACKOFF_FIRST_MS;
    session->error = 0;
    enter(session, ISCSI_UP);
    session->ops->up(session->arg, session);
}

/* First the unit attentions are fetched (what they tell does not matter yet: whoever uses a new session looks at everything),
 * then INQUIRY data, page 83h, and page 80h if 83h has no name. */
static void
on_identify(struct iscsi_command *command, const struct scsi_outcome *o)
{
    struct iscsi_session *session = CONTAINER_OF(command, struct iscsi_session, internal);
    if (session->state != ISCSI_IDENTIFY || session->doomed)
        return;
    int error = o->kind == SCSI_DONE ? 0 : o->kind == SCSI_FAILED ? o->error : -EIO;
    if (session->identify_step < ATTENTIONS_MAX) {
        session->identify_step = o->kind == SCSI_ATTENTION ? session->identify_step + 1 : ATTENTIONS_MAX;
        identify_send(session);
        return;
    }
    if (o->kind == SCSI_ATTENTION) {
        identify_send(session);
        return;
    }
    switch (session->identify_step++ - ATTENTIONS_MAX) {
    case 0:
        session->has_alua = error == 0 && alua_is_supported(session->internal_data, o->transferred);
        if (error == 0)
            error = cdb_decode_inquiry(session->internal_data, o->transferred, &session->info);
        if (error < 0)
            doom(session, error, "%s: %s", session->login.portal, error == -ENODEV ? "there is no such LUN" :
                 error == -EMEDIUMTYPE ? "the LUN is not a disk" : "INQUIRY failed");
        else
            identify_send(session);
        break;
    case 1:
        session->port_group = error == 0 && session->has_alua ? alua_port_group(session->internal_data, o->transferred) : -1;
        if (error == 0)
            error = cdb_decode_identification(session->internal_data, o->transferred, &session->info);
        if (error < 0)
            identify_send(session);
        else
            identified(session);
        break;
    default:
        if (error == 0)
            error = cdb_decode_serial(session->internal_data, o->transferred, &session->info);
        if (error < 0)
            doom(session, BOT_EIDENTITY, "%s: the LUN does not say who it is (VPD pages 83h and 80h)", session->login.portal);
        else
            identified(session);
    }
}

/* Notes a redirect for the next tick, or ends the session. */
static void
login_failed(struct iscsi_session *session, struct iscsi_context *context)
{
    const char *portal = session->login.portal;
    int redirected = iscsi_login_redirect(context, &session->redirect);
    char refusal[ISCSI_REFUSAL_MAX];
    iscsi_login_refusal(context, refusal, sizeof refusal);
    if (redirected == 0)
        doom(session, iscsi_login_error(context), "%s: login refused: %s", portal, refusal);
    else if (redirected < 0)
        doom(session, -ECONNREFUSED, "%s: the login was redirected to an invalid address", portal);
    else if (++session->redirect_count > ISCSI_REDIRECTS_MAX)
        doom(session, -ECONNREFUSED, "%s: the login was redirected more than %d times", portal, ISCSI_REDIRECTS_MAX);
    else if (!(session->redirect_address = iscsi_address_new(session->redirect.portal)))
        doom(session, -ENOMEM, "out of memory");
    else
        enter(session, ISCSI_CONNECTING);
}

static void
on_login(struct iscsi_context *context, int status, void *data, void *private_data)
{
    (void)data;
    struct iscsi_session *session = private_data;
    if (session->state != ISCSI_LOGIN)
        return;
    if (status != SCSI_STATUS_GOOD) {
        login_failed(session, context);
        return;
    }
    session->lives++;
    session->group = session->redirect_count ? session->redirect.group : 0;
    session->identify_step = 0;
    enter(session, ISCSI_IDENTIFY);
    identify_send(session);
}

/* Whether the kernel throws away what it has not sent yet when the socket is closed.  It would try for minutes otherwise, and a write
 * that was given up long ago would land when the network comes back. */
static int
drop_unsent(struct iscsi_context *context, bool drops)
{
    struct linger at_once = { .l_onoff = drops, .l_linger = 0 };
    return setsockopt(iscsi_get_fd(context), SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
}

/* A process that stalls or is killed cannot give its writes up, so the kernel has to. */
static bool
limit_resending(const struct iscsi_session *session)
{
    int fd = iscsi_get_fd(session->context);
    return setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &session->send_ms, sizeof session->send_ms) == 0 &&
           drop_unsent(session->context, true) == 0;
}

/* Called a second time when the connection breaks. */
static void
on_connect(struct iscsi_context *context, int status, void *data, void *private_data)
{
    (void)data;
    struct iscsi_session *session = private_data;
    set_unlocked(session, false);
    if (session->redirect_address)
        return;     /* the connection is not needed any more */
    if (status != SCSI_STATUS_GOOD || iscsi_set_tcp_keepalive(context, 5, 3, 5) < 0)
        doom(session, -ECONNREFUSED, "%s%s%s: %s", session->login.portal, session->redirect_count ? ", redirected to " : "",
             session->redirect_count ? session->redirect.portal : "", iscsi_error_text(context));
    else if (session->state == ISCSI_CONNECTING && !limit_resending(session))
        doom(session, -ECONNREFUSED, "%s: its TCP timeout cannot be set: %s", session->login.portal, strerror(errno));
    else if (session->state == ISCSI_CONNECTING && iscsi_login_async(context, on_login, session) == 0)
        enter(session, ISCSI_LOGIN);
    else
        doom(session, -ENOMEM, "%s: %s", session->login.portal, iscsi_get_error(context));
}

/* Puts the number of the portal into 'to'; false: it is not known, or not yet. */
static bool
find_portal(struct iscsi_session *session, char to[ISCSI_PORTAL_MAX + 1])
{
    int error = iscsi_address_get(session->login.address, to);
    if (error == -EINPROGRESS) {
        session->retry_ns = clock_now_ns() + LOOKUP_NS;
        session->error = -ETIMEDOUT;
        snprintf(session->why, sizeof session->why, "%s: no name server answers", session->login.portal);
    } else if (error < 0) {
        doom(session, -ECONNREFUSED, "%s: no address is known for that name", session->login.portal);
    }
    return error == 0;
}

static void
connect_to(struct iscsi_session *session, const char *portal)
{
    const struct iscsi_login *login = &session->login;
    struct iscsi_context *context = iscsi_create_context(login->initiator);
    session->context = context;
    session->doomed = false;
    session->terminated = 0;
    session->clean_ns = 0;
    session->standby = false;
    enter(session, ISCSI_CONNECTING);
    if (!context) {
        doom(session, -ENOMEM, "out of memory");
        return;
    }
    iscsi_set_noautoreconnect(context, 1);
    iscsi_set_timeout(context, 0);
    iscsi_set_targetname(context, login->target);
    iscsi_set_session_type(context, ISCSI_SESSION_NORMAL);
    iscsi_set_header_digest(context, login->header_digest ? ISCSI_HEADER_DIGEST_CRC32C_NONE : ISCSI_HEADER_DIGEST_NONE);
    iscsi_set_isid_random(context, (uint32_t)(login->isid >> 16), (uint32_t)(login->isid & 0xffff));
    iscsi_login_set_chap(context, login);
    if (iscsi_connect_async(context, portal, on_connect, session) < 0)
        doom(session, -ECONNREFUSED, "%s: %s", login->portal, iscsi_get_error(context));
}

static void
begin(struct iscsi_session *session)
{
    char portal[ISCSI_PORTAL_MAX + 1];
    session->redirect_count = 0;
    if (find_portal(session, portal))
        connect_to(session, portal);
}

/* Connects to where the login was redirected, once that address is known. */
static void
follow_redirect(struct iscsi_session *session)
{
    char portal[ISCSI_PORTAL_MAX + 1];
    int error = iscsi_address_get(session->redirect_address, portal);
    if (error == -EINPROGRESS)
        return;
    if (error < 0) {
        doom(session, -ECONNREFUSED, "%s, redirected to %s: no address is known for that name", session->login.portal, session->redirect.portal);
        return;
    }
    iscsi_destroy_context(session->context);
    iscsi_address_free(session->redirect_address);
    session->redirect_address = NULL;
    connect_to(session, portal);
}

/* Carries out doom(). */
static void
go_down(struct iscsi_session *session)
{
    enter(session, ISCSI_IDLE);
    struct iscsi_context *context = session->context;
    session->context = NULL;
    if (context)
        (void)drop_unsent(context, session->error != -ESHUTDOWN);       /* not connected yet: nothing to drop */
    if (context)
        iscsi_destroy_context(context);     /* completes what is under way as cancelled */
    iscsi_address_free(session->redirect_address);
    session->redirect_address = NULL;
    iscsi_flight_free_leftovers(session, UINT64_MAX);
    while (session->oldest) {
        struct scsi_outcome lost = { .kind = SCSI_LOST };
        struct iscsi_command *owner = iscsi_flight_end(session->oldest);
        if (owner)
            owner->done(owner, &lost);
    }
    session->doomed = false;
    session->retry_ns = clock_now_ns() + session->backoff_ms * NS_PER_MS;
    session->backoff_ms = MIN_OF(session->backoff_ms * 2, (uint32_t)BACKOFF_MAX_MS);
    session->ops->down(session->arg, session);
}

/* --- time -------------------------------------------------------------------------------------------------------------------- */

static void
on_probe(struct iscsi_command *command, const struct scsi_outcome *o)
{
    (void)command, (void)o;     /* on_reply() has done what there was to do */
}

static void
probe(struct iscsi_session *session, uint64_t now)
{
    session->probed_ns = now;
    session->internal = (struct iscsi_command){ .cdb = cdb_test_unit_ready(), .op = LUN_CHECK, .done = on_probe };
    if (send_now(session, &session->internal) < 0)
        doom(session, -ENOMEM, "out of memory");
}

void
iscsi_session_probe(struct iscsi_session *session, uint64_t now)
{
    if (session->state == ISCSI_UP && !session->doomed && !session->oldest)
        probe(session, now);
}

/* How much silence is borne.  The Linux target may stop for good when a session ends with a compare-and-write under way
 * (docs/internals/lun.md): with one, longer, though another path could go on sooner. */
static uint32_t
silence_ms(const struct iscsi_session *session)
{
    for (const struct iscsi_flight *flight = session->oldest; flight; flight = flight->next)
        if (flight->op == LUN_CAW)
            return MAX_OF(session->silence_ms, session->caw_silence_ms);
    return session->silence_ms;
}

/* While the oldest command gets no reply, asks for unit attentions from time to time; silence for too long is the end. */
static uint64_t
watch(struct iscsi_session *session, uint64_t now)
{
    const struct iscsi_flight *oldest = session->oldest;
    if (!oldest && now >= session->last_reply_ns + IDLE_PROBE_NS)
        probe(session, now);
    if (!oldest)
        return session->last_reply_ns + IDLE_PROBE_NS;
    uint64_t heard = MAX_OF(session->last_reply_ns, oldest->sent_ns);
    uint64_t silence_ns = session->silence_ms * NS_PER_MS;
    if (now >= heard + silence_ns)
        silence_ns = silence_ms(session) * NS_PER_MS;
    if (now >= heard + silence_ns) {
        doom(session, -ETIMEDOUT, "%s: no reply for %u ms", session->login.portal, (unsigned)(silence_ns / NS_PER_MS));
        return now;
    }
    if (now >= oldest->sent_ns + FORGOTTEN_NS && !oldest->owner) {
        doom(session, -ETIMEDOUT, "%s: a command was forgotten there", session->login.portal);
        return now;
    }
    uint64_t probe_at = MAX_OF(oldest->sent_ns, session->probed_ns) + PROBE_AFTER_NS;
    if (now >= probe_at && !session->internal.flight) {
        probe(session, now);
        probe_at = now + PROBE_AFTER_NS;
    }
    probe_at = MAX_OF(probe_at, now + NS_PER_MS);
    return MIN_OF(heard + silence_ns, probe_at);
}

/* After an outage all hosts log in at once, and a target may serve them one at a time.  A request that its TCP has acknowledged is
 * in that queue, and a new attempt would go to the end of it.  TCP keepalive notices a target that dies meanwhile. */
static uint64_t
login_deadline(const struct iscsi_session *session, uint64_t now)
{
    bool identifying = session->state == ISCSI_IDENTIFY;
    bool again = identifying ? session->lives > 1 : session->state == ISCSI_LOGIN && session->lives > 0;
    uint64_t longest = session->state_since_ns + LOGIN_QUEUED_NS;
    uint64_t heard = MAX_OF(session->state_since_ns, identifying ? session->last_reply_ns : 0);
    uint64_t usual = MIN_OF(heard + LOGIN_TIMEOUT_NS, longest);
    int unacknowledged = 0;
    if (now < usual || !again || ioctl(iscsi_session_fd(session), SIOCOUTQ, &unacknowledged) < 0 || unacknowledged)
        return usual;
    return longest;
}

uint64_t
iscsi_session_tick(struct iscsi_session *session, uint64_t now)
{
    if (session->terminated && !session->doomed)
        end_terminated(session);
    if (session->redirect_address && !session->doomed)
        follow_redirect(session);
    if (session->doomed)
        go_down(session);
    switch (session->state) {
    case ISCSI_IDLE:
        if (session->stopping || now < session->retry_ns)
            return session->stopping ? UINT64_MAX : session->retry_ns;
        begin(session);
        return session->doomed ? now : session->state == ISCSI_IDLE ? session->retry_ns : now + LOGIN_TIMEOUT_NS;
    case ISCSI_UP:
        return watch(session, now);
    case ISCSI_LOGOUT:
        if (now < session->state_since_ns + LOGOUT_TIMEOUT_NS)
            return session->state_since_ns + LOGOUT_TIMEOUT_NS;
        doom(session, -ETIMEDOUT, "%s does not respond to the logout", session->login.portal);
        return now;
    default:
        if (now >= session->deadline_ns)
            session->deadline_ns = login_deadline(session, now);
        if (now < session->deadline_ns)
            return session->redirect_address ? now + LOOKUP_NS : session->deadline_ns;
        doom(session, -ETIMEDOUT, "%s does not respond", session->login.portal);
        return now;
    }
}

int
iscsi_session_fd(const struct iscsi_session *session)
{
    return session->context && !session->doomed && !session->redirect_address ? iscsi_get_fd(session->context) : -1;
}

short
iscsi_session_poll_events(const struct iscsi_session *session)
{
    return session->context ? (short)iscsi_which_events(session->context) : 0;
}

void
iscsi_session_service(struct iscsi_session *session, short revents)
{
    if (!session->context || session->doomed)
        return;
    set_unlocked(session, session->state == ISCSI_UP);
    int result = iscsi_service(session->context, revents);
    set_unlocked(session, false);
    if (result < 0 && !session->redirect_address)
        doom(session, -ECONNABORTED, "%s: %s", session->login.portal, iscsi_error_text(session->context));
}

void
iscsi_session_push(struct iscsi_session *session)
{
    if (session->state == ISCSI_UP && iscsi_session_poll_events(session) & POLLOUT)
        iscsi_session_service(session, POLLOUT);
}

bool
iscsi_session_has_sent_all(struct iscsi_session *session)
{
    pthread_mutex_t *mutex = session->mutex;
    session->mutex = NULL;
    iscsi_session_push(session);
    session->mutex = mutex;
    return !session->doomed && !is_sending(session);
}

void
iscsi_session_init(struct iscsi_session *session, const struct iscsi_session_ops *ops, void *arg, unsigned path,
                   const struct iscsi_login *login, uint32_t silence_ms)
{
    *session = (struct iscsi_session){ .ops = ops, .arg = arg, .path = path, .login = *login, .silence_ms = silence_ms,
                                       .send_ms = MAX_OF(silence_ms, (uint32_t)LUN_TIMEOUT_MS_DEFAULT),
                                       .caw_silence_ms = LUN_TIMEOUT_MS_DEFAULT,
                                       .port_group = -1, .backoff_ms = BACKOFF_FIRST_MS };
}

static void
on_logout(struct iscsi_context *context, int status, void *data, void *private_data)
{
    (void)context, (void)status, (void)data;
    doom(private_data, -ESHUTDOWN, "logged out");
}

void
iscsi_session_logout(struct iscsi_session *session)
{
    session->stopping = true;
    if (session->state == ISCSI_UP && !session->doomed && iscsi_logout_async(session->context, on_logout, session) == 0)
        enter(session, ISCSI_LOGOUT);
    else if (session->context)
        doom(session, -ESHUTDOWN, "closed");
}

void
iscsi_session_give_up(struct iscsi_session *session, const char *why)
{
    if (session->state == ISCSI_UP)
        doom(session, -ETIMEDOUT, "%s: %s", session->login.portal, why);
}

void
iscsi_session_stop(struct iscsi_session *session)
{
    session->stopping = true;
    if (session->context || session->oldest)
        go_down(session);
}

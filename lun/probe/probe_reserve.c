/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The probe of persistent reservations.
 *
 * Late writes.  The victim keeps many writes in flight; it is preempted (and aborted) in the middle.  As soon as the
 * preempt has returned the area is read, and again a while later: whatever has changed in between landed late.  Tried with
 * the preemptor holding the reservation and with the victim holding it, because targets differ there.
 *
 * A target that is known to let late writes through is not given the benefit of the doubt when none was seen.
 */
#include "base/clock.h"
#include "base/scope.h"
#include "lun/backend.h"
#include "lun/probe/probe_private.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#define ROUNDS_DEFAULT  6
#define FLIGHTS         24
#define FLIGHT_BYTES    (32u << 10)
#define AREA_BYTES      (FLIGHTS * FLIGHT_BYTES)
#define FLIGHT_WAIT_MS  2000        /* for the answer to a write: there may be none for one that was ended */
#define LATE_WAIT_MS    250
#define END_WAIT_MS     600         /* for a target that forgets registrations a moment after the session */
#define END_STEP_MS     100
#define RECOVERY_MS     120000

_Static_assert(AREA_BYTES <= LUN_PROBE_SCRATCH_MIN, "the area fits the least scratch area");

static uint64_t
key_of(const struct probe *p, unsigned host)
{
    return PROBE_KEY(p->round, host);
}

static int
register_host(struct probe *p, unsigned host, bool aptpl)
{
    struct lun_pr pr = { .new_key = key_of(p, host), .aptpl = aptpl };
    return probe_pr(p, host, LUN_PR_REGISTER, &pr);
}

/* How many registrations have the key of 'host'; or an error. */
static int
count_keys(struct probe *p, unsigned asker, unsigned host)
{
    CLEANUP_FREE uint64_t *keys = calloc(LUN_PR_KEYS_MAX, sizeof *keys);
    if (!keys)
        return -ENOMEM;
    struct lun_pr pr = { .keys = keys };
    int error = probe_pr(p, asker, LUN_PR_READ_KEYS, &pr);
    int count = 0;
    for (uint32_t i = 0; error == 0 && i < pr.key_count && i < LUN_PR_KEYS_MAX; i++)
        count += keys[i] == key_of(p, host);
    return error < 0 ? error : count;
}

/* Removes what the last round left, if it is all ours: a target that mixes registrations up may keep them. */
static int
remove_ours(struct probe *p)
{
    for (unsigned host = 0; host < p->hosts; host++) {
        struct lun_pr leave = { .new_key = 0 };
        (void)probe_pr(p, host, LUN_PR_REGISTER, &leave);
    }
    p->round++;
    CLEANUP_FREE uint64_t *keys = calloc(LUN_PR_KEYS_MAX, sizeof *keys);
    if (!keys)
        return -ENOMEM;
    struct lun_pr pr = { .keys = keys };
    int error = probe_pr(p, 0, LUN_PR_READ_KEYS, &pr);
    if (error < 0 || pr.key_count == 0)
        return error;
    for (uint32_t i = 0; i < pr.key_count && i < LUN_PR_KEYS_MAX; i++)
        if (keys[i] >> 32 != PROBE_KEY(0, 0) >> 32)
            return BOT_EREFUSED;    /* somebody has come while we were at it */
    error = register_host(p, 0, false);
    struct lun_pr clear = { .key = key_of(p, 0) };
    if (error == 0)
        error = probe_pr(p, 0, LUN_PR_CLEAR, &clear);
    return error;
}

void
probe_unregister(struct probe *p)
{
    int error = remove_ours(p);
    if (error < 0 && error != -EOPNOTSUPP)
        probe_note(p, "persistent reservations: registrations of the probe may be left (%s)", bot_errname(error));
}

/* All register; 'holder' reserves. */
static int
reserve(struct probe *p, enum lun_pr_type type, unsigned holder)
{
    int error = remove_ours(p);
    for (unsigned host = 0; host < p->hosts && error == 0; host++)
        error = register_host(p, host, false);
    struct lun_pr pr = { .key = key_of(p, holder), .type = type };
    return error < 0 ? error : probe_pr(p, holder, LUN_PR_RESERVE, &pr);
}

static int
preempt(struct probe *p, unsigned by, unsigned victim, enum lun_pr_type type)
{
    struct lun_pr pr = { .key = key_of(p, by), .victim = key_of(p, victim), .type = type };
    return probe_pr(p, by, p->verdict.preempt_abort ? LUN_PR_PREEMPT_ABORT : LUN_PR_PREEMPT, &pr);
}

/* --- rights ---------------------------------------------------------------------------------------------------------------------- */

static bool
expect_write(struct probe *p, unsigned host, bool allowed, enum lun_pr_type type, const char *when)
{
    int error = probe_write(p, host, 0, (uint8_t)p->round);
    if (error == (allowed ? 0 : BOT_ERESERVED))
        return true;
    probe_note(p, "reservation type %d: %s, host %u %s", (int)type, when, host + 1,
               error == 0 ? "could still write" : allowed ? "could not write any more" : bot_errname(error));
    return false;
}

static bool
expect_keys(struct probe *p, unsigned asker, unsigned host, bool there, enum lun_pr_type type, const char *when)
{
    int want = there ? p->luns[host]->info.path_count : 0;
    int count = count_keys(p, asker, host);
    if (count == want || (there && count > 0 && want > 1))
        return true;
    probe_note(p, "reservation type %d: %s, host %u has %d registrations instead of %d", (int)type, when, host + 1, count,
               want);
    return false;
}

/* Whether 'members' (a bit for each host) are registered, as 'asker' sees it, and can write, and the others are not and cannot. */
static bool
expect_members(struct probe *p, unsigned members, unsigned asker, enum lun_pr_type type, const char *when)
{
    bool good = true;
    for (unsigned host = 0; host < p->hosts && good; host++)
        good = expect_keys(p, asker, host, members >> host & 1, type, when) && expect_write(p, host, members >> host & 1, type, when);
    return good;
}

/* Whether the third host can write under a reservation of 'holder'; BOT_ERESERVED if it alone cannot. */
static int
third_writes(struct probe *p, enum lun_pr_type type, unsigned holder)
{
    if (reserve(p, type, holder) < 0 || probe_write(p, 1, 0, 0) < 0)
        return -EIO;
    return probe_write(p, 2, 0, 0);
}

/* The first and the third host have one initiator name.  Targets that derive from LIO keep rights by name, and do not admit a
 * second session with the name of the holder.  Mounts never have one, so the probe goes on without it. */
static int
drop_namesake(struct probe *p, enum lun_pr_type type)
{
    if (p->hosts < LUN_PROBE_HOSTS || p->luns[0]->info.reach != LUN_REACH_ISCSI || third_writes(p, type, 0) != BOT_ERESERVED ||
        third_writes(p, type, 1) != 0)
        return 0;
    int error = remove_ours(p);
    probe_note(p, "sessions: the array does not tell two of one initiator name apart");
    p->hosts = LUN_PROBE_HOSTS_MIN;
    p->acts_like_lio = true;
    return error < 0 ? error : probe_session(p, LUN_PROBE_HOSTS - 1, false);
}

/* Whether reservations of 'type' do what they should among registrants. */
static bool
rights_are_kept(struct probe *p, enum lun_pr_type type)
{
    const unsigned all = (1u << p->hosts) - 1, last = p->hosts - 1;
    int error = reserve(p, type, 0);
    if (error < 0) {
        probe_note(p, "reservation type %d: cannot be had (%s)", (int)type, bot_errname(error));
        return false;
    }
    struct lun_pr leave = { .new_key = 0 };
    if (!expect_members(p, all, 0, type, "when all are registered") || probe_pr(p, last, LUN_PR_REGISTER, &leave) < 0 ||
        !expect_write(p, last, false, type, "when it has unregistered") || register_host(p, last, false) < 0 ||
        !expect_write(p, last, true, type, "when it has registered again"))
        return false;

    error = preempt(p, 0, 1, type);
    if (error < 0) {
        probe_note(p, "reservation type %d: preempting fails (%s)", (int)type, bot_errname(error));
        return false;
    }
    if (!expect_members(p, all & ~(1u << 1), 0, type, "after host 2 was preempted"))
        return false;
    error = last == 1 ? register_host(p, last, false) : 0;      /* of two hosts it is the only one that can preempt the first */
    if (error == 0)
        error = preempt(p, last, 0, type);                      /* the holder, or one of them */
    if (error < 0) {
        probe_note(p, "reservation type %d: preempting the holder fails (%s)", (int)type, bot_errname(error));
        return false;
    }
    return expect_members(p, 1u << last, last, type, "after host 1 was preempted too");
}

/* --- the end of a session ---------------------------------------------------------------------------------------------------------- */

/* Whether the key of the last host goes when its session does; the array may take a moment for it.  0, or an error that ends the probe. */
static int
look_for_key(struct probe *p, bool *ret_gone)
{
    int count = 1;
    for (unsigned ms = 0; count > 0 && ms < END_WAIT_MS; ms += END_STEP_MS) {
        clock_sleep_ms(END_STEP_MS);
        count = count_keys(p, 0, p->hosts - 1);
    }
    *ret_gone = count == 0;
    return count < 0 ? count : 0;
}

/*
 * Registrations should outlive sessions (SPC-4, 5.13.7).  Where they do not, nobody is registered while the only member of a volume
 * logs in anew (its daemon is restarted, its path was away): the reservation goes, and the writes of a host that was fenced, and
 * has stood still since, are let in.
 */
static int
probe_session_end(struct probe *p)
{
    const unsigned last = p->hosts - 1;
    if (p->luns[last]->info.io_unbounded) {
        probe_note(p, "registrations: whether they outlive their session is not tried, as the kernel keeps its sessions");
        return 0;
    }
    probe_step(p, "a session that ends");
    int error = remove_ours(p);
    if (error == 0)
        error = register_host(p, 0, false);
    if (error == 0)
        error = register_host(p, last, false);
    if (error == 0)
        error = probe_session(p, last, false);
    if (error == 0)
        error = look_for_key(p, &p->verdict.registrations_end);
    int again = probe_session(p, last, true);
    if (again < 0)
        return lun_why(p->why, p->why_size, again, "a session that was ended cannot be had again: %s", bot_strerror(again));
    if (error == 0 && p->verdict.registrations_end)
        probe_note(p, "registrations: they end with their session, so a host that was fenced could write while another logs in: they "
                   "cannot fence here");
    return error;
}

/* --- late writes ------------------------------------------------------------------------------------------------------------------- */

struct stream {
    struct probe *p;
    uint8_t *data;                  /* FLIGHTS buffers */
    struct iovec iov[FLIGHTS];
    struct lun_io ios[FLIGHTS];
    uint8_t value[FLIGHTS];
    pthread_mutex_t mutex;
    pthread_cond_t cond;
    unsigned in_flight, done;
    bool stopping;
};

static void
stream_send(struct stream *s, unsigned i)
{
    s->value[i]++;
    memset(s->data + i * FLIGHT_BYTES, s->value[i], FLIGHT_BYTES);
    lun_submit(s->p->queues[1], &s->ios[i]);
}

/* On the queue's thread: goes on writing until it is refused or told to stop. */
static void
stream_done(struct lun_io *io, int result)
{
    struct stream *s = io->arg;
    bool again;
    {
        SCOPED_LOCK(&s->mutex);
        s->done++;
        again = !s->stopping && result >= 0;
        s->in_flight -= !again;
        pthread_cond_signal(&s->cond);
    }
    if (again)
        stream_send(s, (unsigned)(io - s->ios));
}

static void
stream_start(struct stream *s)
{
    uint64_t base = s->p->options->offset;
    s->in_flight = FLIGHTS;
    for (unsigned i = 0; i < FLIGHTS; i++) {
        s->iov[i] = (struct iovec){ s->data + i * FLIGHT_BYTES, FLIGHT_BYTES };
        s->ios[i] = (struct lun_io){ .op = LUN_WRITE, .once = true, .offset = base + i * (uint64_t)FLIGHT_BYTES,
                                     .iov = &s->iov[i], .iovcnt = 1, .timeout_ms = FLIGHT_WAIT_MS, .done = stream_done, .arg = s };
        stream_send(s, i);
    }
    pthread_mutex_lock(&s->mutex);
    while (s->done < FLIGHTS / 2 && s->in_flight > 0)
        pthread_cond_wait(&s->cond, &s->mutex);
    pthread_mutex_unlock(&s->mutex);
}

static void
stream_stop(struct stream *s)
{
    pthread_mutex_lock(&s->mutex);
    s->stopping = true;
    while (s->in_flight > 0)
        pthread_cond_wait(&s->cond, &s->mutex);
    pthread_mutex_unlock(&s->mutex);
}

/* Aborted commands may get no answer (TAS=0).  A kernel then sends nothing over that path until it has recovered it. */
static int
await_victim(struct probe *p)
{
    for (unsigned ms = 0; ms < RECOVERY_MS; ms += END_STEP_MS) {
        if (!lun_has_doubts(p->queues[1]))
            return 0;
        clock_sleep_ms(END_STEP_MS);
    }
    return -ETIMEDOUT;
}

/* Host 1 preempts host 2, which is writing.  Returns the number of blocks that came late, or an error. */
static int
one_fence(struct probe *p, enum lun_pr_type type, unsigned holder, struct stream *s, uint8_t *before, uint8_t *after)
{
    int error = reserve(p, type, holder);
    if (error < 0)
        return error;
    s->stopping = false;
    s->done = 0;
    stream_start(s);
    error = preempt(p, 0, 1, type);
    if (error == 0)
        error = lun_read(p->queues[0], p->options->offset, before, AREA_BYTES);
    if (error == 0)
        clock_sleep_ms(LATE_WAIT_MS);
    if (error == 0)
        error = lun_read(p->queues[0], p->options->offset, after, AREA_BYTES);
    stream_stop(s);
    int late = 0;
    for (unsigned at = 0; error == 0 && at < AREA_BYTES; at += 4096)
        late += memcmp(before + at, after + at, 4096) != 0;
    if (error == 0 && p->luns[1]->info.reach == LUN_REACH_BLOCK)
        error = await_victim(p);
    /* An answer that never came has cost host 2 its session.  REGISTER goes over the paths that are there: so waits for one. */
    if (error == 0)
        error = lun_read(p->queues[1], p->options->offset, before, FLIGHT_BYTES);
    return error < 0 ? error : late;
}

/* Returns the blocks that came late in all rounds, or an error. */
static int
count_late(struct probe *p, enum lun_pr_type type)
{
    unsigned rounds = p->options->fence_rounds ? p->options->fence_rounds : ROUNDS_DEFAULT;
    struct stream *s = calloc(1, sizeof *s);
    uint8_t *memory = aligned_alloc(4096, 3 * AREA_BYTES);
    int total = s && memory ? 0 : -ENOMEM;
    if (total == 0) {
        s->p = p;
        s->data = memory;
        pthread_mutex_init(&s->mutex, NULL);
        pthread_cond_init(&s->cond, NULL);
        for (unsigned round = 0; round < rounds && total >= 0; round++) {
            int late = one_fence(p, type, round % 2, s, memory + AREA_BYTES, memory + 2 * AREA_BYTES);
            total = late < 0 ? late : total + late;
        }
        pthread_mutex_destroy(&s->mutex);
        pthread_cond_destroy(&s->cond);
    }
    free(memory);
    free(s);
    return total;
}

static int
probe_fencing(struct probe *p, enum lun_pr_type type)
{
    /* It takes luck to see LIO's late writes, and the attempt can hang it. */
    if (p->acts_like_lio || p->luns[0]->info.is_lio) {
        probe_note(p, "fencing: this target is known to let writes land after PREEMPT AND ABORT");
        p->verdict.fence_needs_reset = true;
        return 0;
    }
    probe_step(p, "preempting with writes in flight");
    int late = count_late(p, type);
    if (late == 0)
        probe_note(p, "fencing: nothing landed after PREEMPT AND ABORT");
    if (late <= 0)
        return late;
    probe_note(p, "fencing: %d blocks landed after PREEMPT AND ABORT had returned", late);
    p->verdict.late_writes = (unsigned)late;
    p->verdict.fence_needs_reset = true;
    p->verdict.fence_wait_ms = LUN_DRAIN_MS;
    return 0;
}

/* --- the steps ------------------------------------------------------------------------------------------------------------------------- */

/* Whether keys can be registered at all, with APTPL, and whether PREEMPT AND ABORT is there. */
static int
look_at_basics(struct probe *p, bool *ret_there)
{
    *ret_there = false;
    p->round++;
    int error = register_host(p, 0, true);
    p->verdict.aptpl = error == 0;
    p->trouble = 0;                 /* LIO refuses APTPL with an I/O error */
    if (error < 0)
        error = register_host(p, 0, false);
    if (error == BOT_EUNKNOWN)
        return error;
    if (error < 0) {
        probe_note(p, "persistent reservations: not there (%s)", bot_errname(error));
        return 0;
    }
    error = register_host(p, 1, false);
    p->verdict.preempt_abort = true;
    if (error < 0) {
        p->trouble = error;         /* the array has registrations, but does not take this one */
    } else {
        error = preempt(p, 0, 1, LUN_PR_WRITE_EXCLUSIVE_REGISTRANTS_ONLY);
        p->verdict.preempt_abort = error == 0;
        if (error < 0)
            probe_note(p, "persistent reservations: PREEMPT AND ABORT %s", error == -EOPNOTSUPP ? "is not there" : "fails");
    }
    *ret_there = true;
    return 0;
}

int
probe_reservations(struct probe *p)
{
    static const enum lun_pr_type types[] = { LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS,
                                              LUN_PR_WRITE_EXCLUSIVE_REGISTRANTS_ONLY };
    bool there;
    probe_step(p, "persistent reservations");
    int error = look_at_basics(p, &there);
    enum lun_pr_type type = 0;
    for (size_t i = 0; i < ARRAY_SIZE(types) && type == 0 && there && error == 0; i++) {
        error = drop_namesake(p, types[i]);
        if (error == 0 && rights_are_kept(p, types[i]))
            type = types[i];
    }
    if (error == 0 && p->trouble && p->verdict.caw && (type != types[0] || !p->verdict.preempt_abort))
        return probe_unfinished(p, "persistent reservations");
    if (error < 0 || !there)
        return error;
    if (type == 0) {
        probe_note(p, "persistent reservations: they cannot fence here");
        return 0;
    }
    probe_note(p, "persistent reservations: type %d works among %u hosts%s", (int)type, p->hosts,
               p->verdict.aptpl ? ", APTPL is accepted" : ", without APTPL");
    if (p->hosts < LUN_PROBE_HOSTS)
        probe_note(p, "persistent reservations: not tried whether a preempt leaves a third host's access intact: that needs a third path or session");
    if (!p->verdict.preempt_abort) {
        probe_note(p, "fencing: without PREEMPT AND ABORT writes in flight cannot be stopped");
        return 0;
    }
    error = probe_session_end(p);
    if (error < 0 || p->verdict.registrations_end)
        return error;
    error = probe_fencing(p, type);
    if (error == 0)
        p->verdict.pr_type = (uint8_t)type;
    return error;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The mender: a thread that looks at suspect lock records, and gives lockspace_mend() this host's
 * role for each.
 *
 *      a use of the lock fails, a scrub ---.
 *      another host's request -------------+--> job --> a round every ROUND_MS, until the record is
 *      the patrol of running guests -------'            valid or the job's time is over
 *
 * A round never waits for another host, so two menders that ask each other both answer.
 * All state is under the table's mutex, which is released for I/O.
 */
#include "vmfs/meta/vlock_mend.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "lock/mend.h"
#include "vmfs/format/super.h"
#include "vmfs/meta/vlock_place.h"
#include "vmfs/meta/vlock_private.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#define ROUND_MS 50
#define PATIENCE_MS 1000 /* for the other hosts' answers, and ... */
#define PATIENCE_BEATS 4 /* ... so many heartbeats, in which they read the request */
#define REQUESTS_MAX 16  /* entries of our BEAT; the rest are left to those who wait for locks */

/* Why a record is looked at.  Each includes those before it. */
enum purpose {
    TO_CHECK, /* restore it if it is ours, and vote if a ballot is open */
    TO_READ,  /* ask the other hosts, and free it unless a desired state would be lost */
    TO_WRITE, /* free it also then */
};

struct vlock_job {
    TAILQ_ENTRY(vlock_job) link;
    struct vmfs_vlock *vlock; /* referenced */
    enum purpose purpose;
    bool is_renewed; /* asked for again since its round began */
    bool is_joined;  /* somebody has begun to wait for it since then */
    uint64_t due_ms, until_ms;

    /* The thread's own: */
    struct vmfs_lock_place place; /* kind 0: not looked for yet */
    uint64_t missing;             /* slots whose votes are */
    uint64_t asked;               /* slots for which 'requests' has an entry */
    int requests[LOCK_SLOTS_MAX];
};

struct vmfs_mender {
    struct vmfs_locks *locks;
    struct lock_geometry geometry;
    vmfs_reliance_hook *relies;
    TAILQ_HEAD(, vlock_job) jobs; /* the one that is due first is first */
    unsigned request_count;
    struct vlock_patrol patrol;
    pthread_t thread;
    pthread_cond_t work;
    bool is_stopping;
};

/* --- jobs ------------------------------------------------------------------------------------- */

/* Returns whether the record of 'vlock' will be looked at. */
static bool
add_job(struct vmfs_locks *locks, struct vmfs_vlock *vlock, enum purpose purpose)
{
    struct vmfs_mender *mender = locks->mender;
    struct vlock_job *job = vlock->job;

    if (!mender || mender->is_stopping)
        return false;

    if (!job) {
        job = calloc(1, sizeof *job);
        if (!job)
            return false;
        job->vlock = vlock;
        vlock->job = job;
        vmfs_vlock_ref(locks, vlock);
        TAILQ_INSERT_HEAD(&mender->jobs, job, link);
        pthread_cond_signal(&mender->work);
    }

    /* Those who keep asking must not prolong the wait of the first. */
    if (purpose > job->purpose || job->purpose == TO_CHECK) {
        uint64_t beats_ms = (uint64_t)PATIENCE_BEATS * mender->geometry.beat_interval_ms;

        job->purpose = purpose;
        job->until_ms = clock_now_ms() + array_time_scale(PATIENCE_MS) + beats_ms;
        job->is_renewed = true;
    }
    return true;
}

/* Asks the hosts in 'slots', and no others, to look at the record. */
static void
ask(struct vmfs_mender *mender, struct vlock_job *job, uint64_t slots)
{
    struct lockspace *ls = mender->locks->vol->ls;

    slots &= ~(1ULL << lockspace_self(ls).slot);
    if (slots == job->asked)
        return;

    pthread_mutex_unlock(&mender->locks->mutex);
    for (unsigned slot = 0; slot < mender->geometry.slot_count; slot++) {
        uint64_t bit = 1ULL << slot;

        if (job->asked & ~slots & bit) {
            lockspace_withdraw(ls, job->requests[slot]);
            job->asked &= ~bit;
            mender->request_count--;
        } else if (slots & ~job->asked & bit && mender->request_count < REQUESTS_MAX) {
            job->requests[slot] = lockspace_request_look(ls, job->vlock->lock.address, slot);
            if (job->requests[slot] < 0)
                continue;
            job->asked |= bit;
            mender->request_count++;
        }
    }
    pthread_mutex_lock(&mender->locks->mutex);
}

static void
end_job(struct vmfs_mender *mender, struct vlock_job *job, int result)
{
    struct vmfs_vlock *vlock = job->vlock;

    TAILQ_REMOVE(&mender->jobs, job, link);
    vlock->job = NULL;
    vlock->jobs_ended++;
    vlock->mend_result = result;
    pthread_cond_broadcast(&vlock->cond);

    ask(mender, job, 0);
    vmfs_vlock_put(mender->locks, vlock);
    free(job);
}

/* Damage is seldom confined to one block. */
static void
note_rewritten(struct vmfs_volume *vol, uint64_t address, const char *how)
{
    log_warn("volume %s: the lock record at block %" PRIu64 " was damaged, and is rewritten %s: "
             "scrub the volume to look for more damage",
             vol->super.label, address >> VMFS_BLOCK_SHIFT, how);
    atomic_fetch_add(&vol->healed, 1);
    atomic_store(&vol->wants_scrub, true);
}

/* --- records that this host holds ------------------------------------------------------------- */

static void
check_family(struct vmfs_locks *locks, struct vmfs_vlock *root)
{
    struct vmfs_vlock *child;

    (void)add_job(locks, root, TO_CHECK);
    LIST_FOREACH(child, &root->children, child_link)
    (void)add_job(locks, child, TO_CHECK);
}

int
vmfs_vlock_restore(struct vmfs_locks *locks, struct vmfs_vlock *vlock)
{
    struct vmfs_volume *vol = locks->vol;

    while (vlock->updating)
        (void)!vmfs_vlock_wait(locks, vlock, UINT64_MAX);

    int r = vmfs_locks_rights(vol);
    if (r < 0)
        return r;
    assert(vmfs_vlock_is_held(vlock));

    struct lock_mend mend = {
        .address = vlock->lock.address,
        .role = MEND_HOLDER,
        .record = vlock->lock.record,
    };
    vlock->updating = true;
    pthread_mutex_unlock(&locks->mutex);
    r = lockspace_mend(vol->ls, &mend);
    if (mend.has_written)
        note_rewritten(vol, mend.address, "from memory");
    pthread_mutex_lock(&locks->mutex);
    vlock->lock.record.token = mend.record.token;
    vlock->updating = false;
    pthread_cond_broadcast(&vlock->cond);

    /* The records of a guest are usually neighbors. */
    if (mend.has_written)
        check_family(locks, vmfs_vlock_root_of(vlock));
    return r;
}

int
vmfs_vlock_restore_with_root(struct vmfs_locks *locks, struct vmfs_vlock *vlock)
{
    SCOPED_LOCK(&locks->mutex);
    struct vmfs_vlock *root = vmfs_vlock_root_of(vlock);
    int r = vmfs_vlock_restore(locks, root);

    if (r < 0 || root == vlock)
        return r;
    return vmfs_vlock_restore(locks, vlock);
}

/* As a user of the lock, which keeps it on this host and does not delay its other users. */
static int
act_as_holder(struct vmfs_locks *locks, struct vmfs_vlock *vlock)
{
    pthread_mutex_unlock(&locks->mutex);
    int r = vmfs_lock_begin_held(locks->vol, &vlock->lock, VMFS_LOCK_WRITE);
    pthread_mutex_lock(&locks->mutex);
    if (r < 0)
        return r;

    r = vmfs_vlock_restore(locks, vlock);

    pthread_mutex_unlock(&locks->mutex);
    int ended = vmfs_lock_end(locks->vol, &vlock->lock, VMFS_LOCK_WRITE);
    pthread_mutex_lock(&locks->mutex);
    return r < 0 ? r : ended;
}

/* --- the others ------------------------------------------------------------------------------- */

static enum mend_aim
aim_of(enum purpose purpose, const struct vmfs_lock_place *place)
{
    if (purpose == TO_CHECK || place->kind == 0)
        return MEND_ANSWER;
    if (purpose == TO_READ && place->holds_only_wanted)
        return MEND_ASK;
    return MEND_FREE;
}

/* Without the mutex; the lock is busy. */
static int
take_part(struct vmfs_mender *mender, struct vlock_job *job, enum purpose purpose,
          struct lock_mend *mend)
{
    struct vmfs_volume *vol = mender->locks->vol;

    if (purpose != TO_CHECK && job->place.kind == 0) {
        int r = vmfs_lock_place_find(vol, mend->address, mend->sequence != 0, &job->place);
        if (r < 0)
            return r;
    }
    if (mender->relies(vol, mend->address))
        mend->role = MEND_OBJECTOR;
    mend->aim = aim_of(purpose, &job->place);
    mend->kind = job->place.kind;

    int r = lockspace_mend(vol->ls, mend);
    if (mend->has_written && job->place.holds_only_wanted)
        note_rewritten(vol, mend->address, "as free, without its guest's desired state");
    else if (mend->has_written)
        note_rewritten(vol, mend->address, "as free, as no host holds it");

    job->missing = mend->missing;
    return r == BOT_ECORRUPT && job->missing ? -EAGAIN : r;
}

static int
act_as_voter(struct vmfs_mender *mender, struct vlock_job *job)
{
    struct vmfs_locks *locks = mender->locks;
    struct vmfs_vlock *vlock = job->vlock;
    enum purpose purpose = job->purpose;
    struct lock_mend mend = {
        .address = vlock->lock.address,
        .role = vlock->objects ? MEND_OBJECTOR : MEND_VOTER,
        .sequence = vlock->lock.record.sequence,
        .geometry = &mender->geometry,
    };

    /* A take that is under way may have succeeded just before the damage. */
    if (vlock->busy || vmfs_vlock_root_of(vlock)->busy)
        return -EAGAIN;
    assert(!vmfs_vlock_is_held(vlock));

    /* Or a child would count as ours again when its root is, without a read of its record. */
    vlock->known = false;
    vmfs_vlock_drop(locks->vol, vlock);

    vmfs_vlock_set_busy(vlock, true);
    pthread_mutex_unlock(&locks->mutex);
    int r = take_part(mender, job, purpose, &mend);
    pthread_mutex_lock(&locks->mutex);
    vmfs_vlock_set_busy(vlock, false);
    return r;
}

/* --- the thread ------------------------------------------------------------------------------- */

/* -EAGAIN: another round may get further. */
static int
run_round(struct vmfs_mender *mender, struct vlock_job *job)
{
    struct vmfs_locks *locks = mender->locks;
    struct vmfs_vlock *vlock = job->vlock;
    int r = vmfs_locks_rights(locks->vol);

    if (r < 0)
        return r;

    pthread_mutex_unlock(&locks->mutex);
    r = lockspace_inspect(locks->vol->ls, vlock->lock.address);
    pthread_mutex_lock(&locks->mutex);

    if (r == BOT_ECORRUPT && vmfs_vlock_is_held(vlock))
        r = act_as_holder(locks, vlock);
    else if (r == BOT_ECORRUPT)
        r = act_as_voter(mender, job);

    /* With RESERVE(6) or intents, another host's change can be in the way. */
    return r == BOT_ERESERVED || r == BOT_ELOCKED ? -EAGAIN : r;
}

static void
log_failure(const struct vmfs_volume *vol, const struct vlock_job *job, int error)
{
    const char *label = vol->super.label;
    uint64_t block = job->vlock->lock.address >> VMFS_BLOCK_SHIFT;

    if (job->missing)
        log_err("volume %s: the lock record at block %" PRIu64 " stays damaged, as the host in "
                "slot %d has not agreed that it is free: unmount the volume on that host; if "
                "that slot is damaged too and stays so, unmount it everywhere and run fsck.botella",
                label, block, __builtin_ctzll(job->missing));
    else if (error == BOT_ECORRUPT && job->place.holds_only_wanted)
        log_err("volume %s: the run record at block %" PRIu64 " is damaged, and no host holds "
                "it: start its guest, which makes a new record",
                label, block);
    else
        log_err("volume %s: the lock record at block %" PRIu64 " cannot be rewritten (%s): "
                "unmount the volume on all hosts, and run fsck.botella",
                label, block, bot_strerror(error));
}

static void
work_on(struct vmfs_mender *mender, struct vlock_job *job)
{
    struct vmfs_volume *vol = mender->locks->vol;

    job->is_renewed = false;
    job->is_joined = false;
    int r = run_round(mender, job);

    /* The damage that the newcomer has seen may be newer than this round's read. */
    if (r == 0 && job->is_joined)
        return;

    if (r == -EAGAIN)
        ask(mender, job, job->missing);

    /* A failure is no answer to those who have asked for more since the round began. */
    bool may_get_further = r == -EAGAIN || (r < 0 && job->is_renewed);
    uint64_t now_ms = clock_now_ms();
    if (may_get_further && now_ms < job->until_ms) {
        job->due_ms = now_ms + ROUND_MS;
        TAILQ_REMOVE(&mender->jobs, job, link);
        TAILQ_INSERT_TAIL(&mender->jobs, job, link);
        return;
    }

    struct vmfs_vlock *vlock = job->vlock;
    if (r == 0) {
        vlock->is_damage_logged = false;
    } else if (job->purpose != TO_CHECK && !vlock->is_damage_logged && !vmfs_locks_rights(vol)) {
        log_failure(vol, job, r);
        vlock->is_damage_logged = true;
    }
    end_job(mender, job, r == -EAGAIN ? BOT_ECORRUPT : r);
}

static void *
mender_thread(void *arg)
{
    struct vmfs_mender *mender = arg;
    struct vmfs_locks *locks = mender->locks;

    SCOPED_LOCK(&locks->mutex);
    while (!mender->is_stopping) {
        uint64_t now_ms = clock_now_ms();
        struct vmfs_vlock *next = vlock_patrol_next(&mender->patrol, locks, now_ms);
        if (next)
            (void)add_job(locks, next, TO_CHECK);

        struct vlock_job *job = TAILQ_FIRST(&mender->jobs);
        if (job && job->due_ms <= now_ms) {
            work_on(mender, job);
            continue;
        }

        uint64_t due_ms = job ? job->due_ms : mender->patrol.due_ms;
        struct timespec until = clock_monotonic_after_ms(due_ms - now_ms);
        pthread_cond_clockwait(&mender->work, &locks->mutex, CLOCK_MONOTONIC, &until);
    }

    /* No job is added any more. */
    struct vlock_job *later;
    for (struct vlock_job *job = TAILQ_FIRST(&mender->jobs); job; job = later) {
        later = TAILQ_NEXT(job, link);
        end_job(mender, job, -ECANCELED);
    }
    return NULL;
}

int
vmfs_mender_start(struct vmfs_volume *vol, vmfs_reliance_hook *relies)
{
    struct vmfs_mender *mender = calloc(1, sizeof *mender);

    if (!mender)
        return -ENOMEM;
    mender->locks = vol->locks;
    mender->relies = relies;
    vmfs_super_geometry(&vol->super, &mender->geometry);
    TAILQ_INIT(&mender->jobs);
    pthread_cond_init(&mender->work, NULL);

    SCOPED_LOCK(&vol->locks->mutex);
    int r = -pthread_create(&mender->thread, NULL, mender_thread, mender);
    if (r < 0) {
        pthread_cond_destroy(&mender->work);
        free(mender);
        return r;
    }
    vol->locks->mender = mender;
    return 0;
}

void
vmfs_mender_stop(struct vmfs_volume *vol)
{
    struct vmfs_locks *locks = vol->locks;
    struct vmfs_mender *mender = locks ? locks->mender : NULL;

    if (!mender)
        return;

    pthread_mutex_lock(&locks->mutex);
    mender->is_stopping = true;
    pthread_cond_signal(&mender->work);
    pthread_mutex_unlock(&locks->mutex);
    pthread_join(mender->thread, NULL);

    SCOPED_LOCK(&locks->mutex);
    locks->mender = NULL;
    free(mender->patrol.addresses);
    pthread_cond_destroy(&mender->work);
    free(mender);
}

/* --- for those who meet damage ---------------------------------------------------------------- */

static int
await_job(struct vmfs_locks *locks, struct vmfs_vlock *vlock, enum purpose purpose,
          uint64_t until_ms)
{
    if (!add_job(locks, vlock, purpose))
        return BOT_ECORRUPT;
    vlock->job->is_joined = true;

    /* By its number, as the next job may have begun before this thread runs again. */
    uint32_t ended = vlock->jobs_ended;
    while (vlock->jobs_ended == ended) {
        int r = vmfs_vlock_wait(locks, vlock, until_ms);
        if (r < 0)
            return r;
    }
    return vlock->mend_result;
}

bool
vmfs_vlock_await_mend(struct vmfs_locks *locks, struct vmfs_vlock *vlock, enum vmfs_lock_want want,
                      uint64_t until_ms)
{
    enum purpose purpose = want == VMFS_LOCK_WRITE ? TO_WRITE : TO_READ;
    struct lock_record record;

    if (!locks->mender)
        return false;

    /* If this record is valid, the damage is in its parent's. */
    pthread_mutex_unlock(&locks->mutex);
    int r = lockspace_read(locks->vol->ls, vlock->lock.address, &record);
    pthread_mutex_lock(&locks->mutex);
    if (r < 0 || record.parent == 0)
        return await_job(locks, vlock, purpose, until_ms) == 0;

    struct vmfs_vlock *parent = vmfs_vlock_get(locks, record.parent);
    if (!parent)
        return false;
    r = await_job(locks, parent, purpose, until_ms);
    vmfs_vlock_put(locks, parent);
    return r == 0;
}

void
vmfs_vlock_check(struct vmfs_locks *locks, uint64_t address)
{
    struct vmfs_vlock *vlock = vmfs_vlock_get(locks, address);

    if (!vlock)
        return;
    (void)add_job(locks, vlock, TO_CHECK);
    vmfs_vlock_put(locks, vlock);
}

int
vmfs_lock_mend(struct vmfs_volume *vol, uint64_t address)
{
    struct vmfs_lock *lock;

    if (vol->read_only)
        return -EROFS;
    int r = vmfs_lock_get(vol, address, &lock);
    if (r < 0)
        return r;

    struct vmfs_vlock *vlock = vmfs_vlock_cast(lock);
    pthread_mutex_lock(&vol->locks->mutex);
    bool joins = vlock->job && vlock->job->purpose != TO_CHECK;
    r = await_job(vol->locks, vlock, TO_READ, UINT64_MAX);

    /* Another's job may have had too little time left for the other hosts to answer. */
    if (r == BOT_ECORRUPT && joins)
        r = await_job(vol->locks, vlock, TO_READ, UINT64_MAX);
    pthread_mutex_unlock(&vol->locks->mutex);

    vmfs_lock_put(vol, lock);
    return r;
}

int
vmfs_lock_read(struct vmfs_volume *vol, struct vmfs_lock *lock, struct lock_record *ret_record)
{
    struct vmfs_vlock *vlock = vmfs_vlock_cast(lock);
    int r = lockspace_read(vol->ls, lock->address, ret_record);

    if (!lock_is_damage(r))
        return r;

    /* A list of guests and a failover must not wait for other hosts. */
    pthread_mutex_lock(&vol->locks->mutex);
    uint64_t until_ms = vmfs_vlock_is_held(vlock) ? UINT64_MAX : 0;
    bool is_mended = await_job(vol->locks, vlock, TO_READ, until_ms) == 0;
    pthread_mutex_unlock(&vol->locks->mutex);

    return is_mended ? lockspace_read(vol->ls, lock->address, ret_record) : r;
}

int
vmfs_lock_prepare_grant(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    pthread_mutex_lock(&vol->locks->mutex);
    check_family(vol->locks, vmfs_vlock_cast(lock));
    pthread_mutex_unlock(&vol->locks->mutex);

    return vmfs_checkpoint(vol, lock);
}

void
vmfs_lock_object(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    SCOPED_LOCK(&vol->locks->mutex);
    vmfs_vlock_cast(lock)->objects = true;
}

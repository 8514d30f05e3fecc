/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Persistent reservations (SPC-4, 5.13): every queue of every member has the key of its life registered, and a reservation of
 * type 7 (write exclusive, all registrants) or 5 (write exclusive, registrants only) lets the registered write only.
 *
 *      type 7    every registrant is a holder; who joins sends RESERVE too, which is good for a holder
 *      type 5    one holder, with whose registration the reservation goes.  So a holder that leaves keeps it, with a key that says so, and
 *                whoever sees that first preempts the key, which makes him the holder in one step (ls_fence_leave())
 *
 * Who has fenced somebody whose sessions could not be ended, and who has not joined again since, leaves its registrations when it
 * leaves, and who finds such registrations when it joins leaves its own in the same way: if the last member took its key away the
 * reservation would go with it, and a fenced host that has stood still since would go on with its writes (ls->keep_keys).  That
 * stands in our STATE before the host is fenced, so a restarted daemon knows it, and whoever recovers us does (ls_keep_key()).  The
 * word that it may end is an administrator's ("botella volume reservations --clear", mkfs --force), who knows that the host is off.
 *
 * Otherwise the last member leaves the idle key, which keeps only other systems out (idle.h).
 *
 * What a round finds and what follows:
 *
 *      our key is there, the reservation stands     all is well
 *      the reservation is held by one who has left  PREEMPT
 *      our key is there, no reservation             RESERVE (the array lost it)
 *      our key is there fewer times than before     a path or queue lost its registration: as below, with our STATE read
 *      our key is not there                         we were fenced: lost -- but if a reset of the array was seen, it may have
 *                                                   lost all registrations: register anew, then read our STATE, with no
 *                                                   write of ours under way or let through in between; if it is still ours
 *                                                   nobody has recovered us, and who is about to will find the new key
 *                                                   (recover_step.h says why)
 */
#include "lock/lockspace_private.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "lock/idle.h"
#include "lock/intent_private.h"
#include "lock/past.h"
#include "lock/seal.h"
#include "lock/timeouts.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <uuid.h>

#define FENCE_TRIES 5
#define FENCE_LATE_MS 5                 /* between two looks */
#define STATE_ERRORS_MAX 12             /* one after the other: our STATE is lost */

int
ls_fence_wait(struct lockspace *ls, struct lun_queue *queue, struct lun_io *io)
{
    (void)ls;
    return lun_run(queue, io);
}

static bool
fence_counts(enum lun_op op)
{
    return op == LUN_PR_REGISTER || op == LUN_PR_PREEMPT || op == LUN_PR_PREEMPT_ABORT || op == LUN_PR_CLEAR;
}

int
ls_fence_run(struct lockspace *ls, struct lun_queue *queue, enum lun_op op, struct lun_pr *pr, ls_runner *run)
{
    int r = -EIO;
    for (unsigned i = 0; i < FENCE_TRIES; i++) {
        struct lun_io io = { .op = op, .pr = pr };
        int may = fence_counts(op) ? ls_power_before_key(ls, run) : 0;
        if (may < 0)
            return may;
        bool adds_key = op == LUN_PR_REGISTER && pr->new_key && !pr->old_key;
        if (adds_key && ls->beat_started)
            ls->registered_again = true;
        if (adds_key)
            ls_seal_break(ls);
        r = adds_key && ls->geometry.lockop == LOCK_BY_INTENT ? intent_register(ls, queue, &io, run) : run(ls, queue, &io);
        if (adds_key)
            ls_seal_break(ls);
        if (r == BOT_EUNKNOWN)
            ls_power_doubt(ls);
        if (r != BOT_EATTENTION)
            break;
    }
    return r < 0 ? r : 0;
}

/* Whether the array says that registrations outlive a loss of its power.  It does as the last one who registered or unregistered has said, for
 * all keys (SPC-4, 5.13.5).  Only those who write past the guard count on it (lockspace_shuts_out()), and those are on devices of the kernel. */
static bool
fence_is_kept(struct lockspace *ls, struct lun_queue *queue, ls_runner *run)
{
    struct lun_pr pr = { 0 };
    return ls->lun->info.reach == LUN_REACH_BLOCK && ls_fence_run(ls, queue, LUN_PR_CAPABILITIES, &pr, run) == 0 && pr.aptpl_active;
}

/* Whether a registration may have been refused as it was to be kept.  LIO answers with what is -EIO here if it cannot write it down. */
static bool
fence_may_mean_aptpl(int error)
{
    return error == -EIO || !ls_fence_may_try_again(error);
}

/* Registers 'key' (0: unregisters) on all paths of 'queue', or on path n with only_path = n + 1. */
static int
fence_register_queue(struct lockspace *ls, struct lun_queue *queue, uint64_t key, uint8_t only_path, ls_runner *run)
{
    struct lun_pr pr = { .new_key = key, .aptpl = key != 0 || ls->aptpl, .only_path = only_path };
    atomic_store(&ls->confirmed, 0);
    int r = ls_fence_run(ls, queue, LUN_PR_REGISTER, &pr, run);
    if (r < 0 && pr.aptpl && fence_may_mean_aptpl(r)) {
        /* An array that cannot keep registrations over a loss of power; but where it does for others it was something else. */
        pr.aptpl = fence_is_kept(ls, queue, run);
        r = ls_fence_run(ls, queue, LUN_PR_REGISTER, &pr, run);
    }
    if (r == BOT_EUNKNOWN && key != 0 && ls->lun->info.reach == LUN_REACH_BLOCK)
        ls->key_doubted = true;
    /* Registering the same key again changes nothing.  A path that a kernel has found silent is left out then, if others are registered. */
    if (r == BOT_EUNKNOWN && !(only_path && ls_fence_comes_late(ls)))
        r = ls_fence_run(ls, queue, LUN_PR_REGISTER, &pr, run);
    if (r == 0 && key != 0) {
        ls->aptpl = pr.aptpl;
        ls->is_kept = pr.aptpl && fence_is_kept(ls, queue, run);
    }
    return r;
}

int
ls_fence_register(struct lockspace *ls, uint64_t key, ls_runner *run)
{
    int r = fence_register_queue(ls, ls->data, key, 0, run);
    if (r == 0 && ls->beat_queue != ls->data)
        r = fence_register_queue(ls, ls->beat_queue, key, 0, run);
    return r;
}

int
ls_fence_register_anew(struct lockspace *ls)
{
    struct lun_queue *queues[] = { ls->data, ls->beat_queue };
    char why[128];

    for (size_t i = 0; i < ARRAY_SIZE(queues); i++) {
        int r = fence_register_queue(ls, queues[i], 0, 0, ls_fence_wait);
        if (r == 0)
            r = fence_register_queue(ls, queues[i], ls->key, 0, ls_fence_wait);
        if (r < 0)
            return r;
    }
    return ls_fence_reserve(ls, why, sizeof why, ls_fence_wait);
}

/* REGISTER tells, which changes nothing then. */
bool
ls_fence_is_here(struct lockspace *ls, uint64_t key)
{
    bool refused = false;
    for (unsigned path = 0; path < MAX_OF(ls->lun->info.path_count, 1u); path++) {
        struct lun_pr pr = { .old_key = key, .new_key = key, .aptpl = true, .only_path = (uint8_t)(path + 1) };
        int r = ls_fence_run(ls, ls->data, LUN_PR_REGISTER, &pr, ls_fence_wait);
        if (r < 0 && r != BOT_ERESERVED && fence_may_mean_aptpl(r)) {
            pr.aptpl = false;
            r = ls_fence_run(ls, ls->data, LUN_PR_REGISTER, &pr, ls_fence_wait);
        }
        if (r == 0)
            return true;
        refused = refused || r == BOT_ERESERVED;
    }
    return !refused;
}

int
ls_fence_register_path(struct lockspace *ls, struct lun_queue *queue, uint64_t key, unsigned path)
{
    return fence_register_queue(ls, queue, key, (uint8_t)(path + 1), ls_beat_run);
}

int
ls_fence_keep_path(struct lockspace *ls, struct lun_queue *queue, unsigned path)
{
    struct lun_pr pr = { .old_key = ls->key, .new_key = ls->key, .aptpl = ls->aptpl, .only_path = (uint8_t)(path + 1) };
    return ls_fence_run(ls, queue, LUN_PR_REGISTER, &pr, ls_beat_run);
}

bool
ls_fence_comes_late(const struct lockspace *ls)
{
    return lun_late_keys(ls->data) || lun_late_keys(ls->beat_queue);
}

bool
ls_fence_is_settled(struct lockspace *ls)
{
    if (ls_fence_comes_late(ls))
        return false;
    if (ls->key_doubted && ls_fence_look_at_state(ls) == 0)     /* it may have come since STATE was read */
        ls->key_doubted = false;
    return !ls->key_doubted;
}

int
ls_fence_wait_for_keys(const struct lockspace *ls)
{
    uint64_t until_ns = clock_now_ns() + LOCK_GUEST_PATIENCE_MS * NS_PER_MS;
    while (ls_fence_comes_late(ls) && clock_now_ns() < until_ns)
        clock_sleep_ms(FENCE_LATE_MS);
    return ls_fence_comes_late(ls) ? -EBUSY : 0;
}

bool
ls_fence_keeps_to_path(const struct lockspace *ls)
{
    uint32_t back = ls->paths_back[1], away = ls->paths_down[1] | back;
    bool kernel = ls->lun->info.reach == LUN_REACH_BLOCK && ls->geometry.fence == LOCK_FENCE_PR;
    return kernel && (ls_fence_comes_late(ls) || (back && (unsigned)__builtin_popcount(away) < ls->lun->info.path_count));
}

void
ls_fence_confirm(struct lockspace *ls)
{
    atomic_store(&ls->confirmed, ++ls->confirmations);
}

int
ls_fence_reserve(struct lockspace *ls, char *why, size_t why_size, ls_runner *run)
{
    struct lun_pr pr = { .key = ls->key, .type = (enum lun_pr_type)ls->geometry.pr_type };
    int r = ls_fence_run(ls, ls->beat_queue, LUN_PR_RESERVE, &pr, run);
    if (r == 0)
        return 0;
    /* A conflict is fine if the reservation is what we want: with type 5 another member holds it. */
    struct lun_pr now = { 0 };
    int read = ls_fence_run(ls, ls->beat_queue, LUN_PR_READ_RESERVATION, &now, run);
    if (read < 0) {
        snprintf(why, why_size, "the reservation cannot be read: %s", bot_strerror(read));
        return read;
    }
    if (now.held && now.type == pr.type)
        return 0;
    if (now.held)
        snprintf(why, why_size, "another initiator holds a reservation of type %d (key %016llx) on the LUN", (int)now.type,
                 (unsigned long long)now.key);
    else
        snprintf(why, why_size, "the array refuses a reservation of type %d: %s", (int)pr.type, bot_strerror(r));
    return now.held ? BOT_EREFUSED : r;
}

int
ls_fence_read_keys(struct lockspace *ls, struct lun_pr *pr, ls_runner *run)
{
    return ls_fence_run(ls, ls->beat_queue, LUN_PR_READ_KEYS, pr, run);
}

int
ls_fence_keys(struct lockspace *ls, uint64_t *keys, ls_runner *run)
{
    struct lun_pr pr = { .keys = keys };
    int r = ls_fence_run(ls, ls->beat_queue, LUN_PR_READ_KEYS, &pr, run);
    if (r < 0)
        return r;
    return pr.key_count <= LUN_PR_KEYS_MAX ? (int)pr.key_count : -EOVERFLOW;     /* what is not in the list may be there */
}

/* Ends the sessions of 'id'; once more if that took so long that it may be through with its quiet time when the preempt comes. */
static int
fence_end_sessions(struct lockspace *ls, const char *id, const struct lun_portals *portals)
{
    int r = 0;
    for (unsigned i = 0; i < FENCE_TRIES; i++) {
        uint64_t start_ns = clock_now_ns();
        r = lun_expel(ls->lun, id, portals);
        ls->expelled_ns = r < 0 ? 0 : start_ns;
        if (r < 0 || clock_now_ns() - start_ns <= LUN_CAW_QUIET_MS / 3 * NS_PER_MS)
            break;
    }
    return r;
}

/* A preempt and both expels around it must fit into the quiet time (lun_expel()), or a compare-and-write of the victim may have
 * met the preempt. */
static void
fence_check_quiet(struct lockspace *ls)
{
    if (ls->preempted_since_ns == 0 || clock_now_ns() - ls->preempted_since_ns <= LUN_CAW_QUIET_MS * NS_PER_MS)
        return;
    log_warn("lock: ending the sessions of a host and preempting its key took %llu ms, more than %u: if the array is LIO its "
             "compare-and-writes may not be atomic any more (docs/internals/lun.md); they are tried",
             (unsigned long long)((clock_now_ns() - ls->preempted_since_ns) / NS_PER_MS), LUN_CAW_QUIET_MS);
    ls->fence_was_late = true;
}

int
ls_fence_expel(struct lockspace *ls, const struct slot_state *victim)
{
    char id[UUID_STR_LEN];
    if (MUTATE(NO_ABORT))
        return 0;
    ls->expelled = *victim;
    uuid_unparse_lower(victim->host_uuid, id);
    int r = fence_end_sessions(ls, id, &victim->portals);
    if (r < 0 && r != -EOPNOTSUPP)
        log_warn("lock: the sessions of host '%s' (%s) cannot be ended: %s", victim->host_name, id,
                 r == -EACCES ? "it reaches the LUN through a portal that this host does not name" : bot_strerror(r));
    fence_check_quiet(ls);
    ls->preempted_since_ns = 0;
    return r;
}

int
ls_fence_preempt(struct lockspace *ls, uint64_t victim, bool abort)
{
    struct lun_pr pr = { .key = ls->key, .victim = victim, .type = (enum lun_pr_type)ls->geometry.pr_type };
    /* a second key, or a slow array: the victim may be back for long */
    if (!abort && clock_now_ns() - ls->expelled_ns > LUN_CAW_QUIET_MS / 2 * NS_PER_MS) {
        const struct slot_state again = ls->expelled;
        int r = ls_fence_expel(ls, &again);
        if (r < 0)
            return -EIO;        /* once more from the list of keys */
    }
    ls->preempted_since_ns = abort ? 0 : ls->expelled_ns;
    ls->fence_was_late = ls->fence_was_late || abort;       /* nothing keeps it from meeting what is under way */
    if (abort && !ls->lun->info.is_lio) {
        int r = ls_fence_run(ls, ls->beat_queue, LUN_PR_PREEMPT_ABORT, &pr, ls_fence_wait);
        if ((r != -EINVAL && r != -EOPNOTSUPP) || lock_abort_suffices(&ls->geometry, &ls->lun->info))
            return r;
    }
    return ls_fence_run(ls, ls->beat_queue, LUN_PR_PREEMPT, &pr, ls_fence_wait);
}

/* Also what is left of a join that was not finished, and of our last daemon. */
static bool
fence_is_ours(const struct lockspace *ls, uint64_t key)
{
    uint16_t volume = ls->geometry.volume_key;
    bool earlier = ls->incarnation > 1 && slot_key_incarnation(key) < ls->incarnation
        && slot_key_is_of(key, volume, ls->self.slot, ls->self.generation);
    return key == ls->key || slot_key_is_of_join(key, volume, ls->host_uuid) || earlier;
}

int
ls_fence_forget(struct lockspace *ls, uint64_t key, ls_runner *run)
{
    struct lun_pr pr = { .key = ls->key, .victim = key, .type = (enum lun_pr_type)ls->geometry.pr_type };
    return ls_fence_run(ls, ls->beat_queue, LUN_PR_PREEMPT, &pr, run);
}

/* Whether anybody of the volume is registered but us and those who leave: one that joins right now has no slot yet. */
static bool
fence_has_company(struct lockspace *ls)
{
    uint64_t keys[LUN_PR_KEYS_MAX], volume = ls->geometry.volume_key;
    int count = ls_fence_keys(ls, keys, ls_fence_wait);
    bool company = count < 0;
    for (int i = 0; i < count; i++)
        company = company || (keys[i] >> 48 == volume && !fence_is_ours(ls, keys[i]) && !slot_key_is_of_leaving(keys[i], ls->geometry.volume_key));
    return company;
}

/* Puts the key of one who leaves in the place of 'key', on path n with only_path = n + 1.  Whatever else is there is of a change that was not
 * finished, or we are fenced just now: that is unregistered. */
static int
fence_leave_path(struct lockspace *ls, struct lun_queue *queue, uint64_t key, uint8_t only_path)
{
    struct lun_pr pr = {
        .old_key = key, .new_key = slot_leave_key(ls->geometry.volume_key, ls->host_uuid), .aptpl = ls->aptpl, .only_path = only_path,
    };
    int r = ls_fence_run(ls, queue, LUN_PR_REGISTER, &pr, ls_fence_wait);
    if (r == BOT_EUNKNOWN)
        r = ls_fence_run(ls, queue, LUN_PR_REGISTER, &pr, ls_fence_wait);
    if (r == BOT_ERESERVED) {           /* it was carried out, perhaps, and nobody was told */
        pr.old_key = pr.new_key;
        r = ls_fence_run(ls, queue, LUN_PR_REGISTER, &pr, ls_fence_wait);
    }
    return r == BOT_ERESERVED ? fence_register_queue(ls, queue, 0, only_path, ls_fence_wait) : r;
}

/* Path by path: a conflict on one must not cost the others their registration, one of which holds the reservation. */
static int
fence_leave_queue(struct lockspace *ls, struct lun_queue *queue, uint64_t key)
{
    unsigned paths = ls->lun->info.path_count;
    int error = 0;
    for (unsigned path = 0; path < MAX_OF(paths, 1u); path++) {
        int r = fence_leave_path(ls, queue, key, paths > 1 ? (uint8_t)(path + 1) : 0);
        error = r < 0 && r != -ENODEV ? r : error;          /* of a path that is down */
    }
    return error;
}

/* With which key we hold the reservation of type 5; 0: we do not.  Two may leave at once: the last one takes it over, to take it away. */
static uint64_t
fence_holds_with(struct lockspace *ls)
{
    bool held;
    enum lun_pr_type type;
    uint64_t key;
    if (ls->geometry.pr_type != LUN_PR_WRITE_EXCLUSIVE_REGISTRANTS_ONLY)
        return 0;
    if (ls_fence_holder(ls, &held, &type, &key) < 0)
        return ls->key;                 /* perhaps */
    if (held && slot_key_is_of_leaving(key, ls->geometry.volume_key))
        return ls_fence_forget(ls, key, ls_fence_wait) == BOT_ERESERVED ? 0 : ls->key;
    return held && fence_is_ours(ls, key) ? key : 0;
}

static int
fence_leave_queues(struct lockspace *ls, uint64_t key)
{
    bool one = ls->beat_queue == ls->data || ls->lun->info.reach == LUN_REACH_BLOCK;        /* to the array */
    int data = fence_leave_queue(ls, ls->data, key), beat = one ? 0 : fence_leave_queue(ls, ls->beat_queue, key);
    return data < 0 ? data : beat;
}

/* Only the heartbeat's sessions get the idle key: tools have the initiator name of the others, and LIO would ignore them if that held the
 * reservation. */
static int
fence_leave_idle(struct lockspace *ls)
{
    bool one = ls->beat_queue == ls->data || ls->lun->info.reach == LUN_REACH_BLOCK;
    char why[128];

    ls->key = lock_idle_key(ls->geometry.volume_key);
    int r = fence_register_queue(ls, ls->beat_queue, ls->key, 0, ls_fence_wait);
    int data = one ? 0 : fence_register_queue(ls, ls->data, 0, 0, ls_fence_wait);
    if (r < 0 || data < 0)
        return r < 0 ? r : data;
    return ls_fence_reserve(ls, why, sizeof why, ls_fence_wait);
}

/* Whether the LUN has a reservation of 'type' (0: none), and no other member. */
static bool
fence_is_alone_with(struct lockspace *ls, unsigned type)
{
    bool held;
    enum lun_pr_type found;
    uint64_t key;
    return !fence_has_company(ls) && ls_fence_holder(ls, &held, &found, &key) == 0 && (held ? (unsigned)found : 0) == type;
}

int
ls_fence_leave(struct lockspace *ls)
{
    if (atomic_load(&ls->stray_paths))      /* what is lost there may land still: the reservation stands until somebody has the volume again */
        return fence_leave_queues(ls, ls->key);
    uint64_t key = fence_holds_with(ls);
    if (key != 0 && fence_has_company(ls)) {
        int r = fence_leave_queues(ls, key);
        if (r < 0)
            return r;
        clock_sleep_ms(ls->geometry.beat_interval_ms);
        if (fence_has_company(ls))          /* they take it over, or have done so */
            return 0;
    }
    if (ls->stays_reserved && fence_is_alone_with(ls, ls->geometry.pr_type))
        return fence_leave_idle(ls);

    /* Of two that leave at once, each may have counted on the other. */
    int r = ls_fence_register(ls, 0, ls_fence_wait);
    return r == 0 && ls->stays_reserved && fence_is_alone_with(ls, 0) ? fence_leave_idle(ls) : r;
}

static unsigned
fence_count(const uint64_t *keys, unsigned count, uint64_t key)
{
    unsigned found = 0;
    for (unsigned i = 0; i < count && i < LUN_PR_KEYS_MAX; i++)
        found += keys[i] == key;
    return found;
}

/* Which of 'keys' is to be removed next; 0: none. */
static int
fence_find_old(struct lockspace *ls, const uint64_t *keys, int count, uint64_t *ret_key)
{
    uint16_t volume = ls->geometry.volume_key;
    int old = 0;
    *ret_key = 0;
    for (int i = 0; i < count && old == 0; i++) {
        bool ours = slot_key_is_of_join(keys[i], volume, ls->host_uuid) || slot_key_is_of_slot(keys[i], volume, ls->self.slot);
        old = keys[i] != ls->key && (ours || slot_key_is_of_leaving(keys[i], volume));
        if (old == 0 && ls->lun->keeps_sessions && fence_count(keys, (unsigned)i, keys[i]) == 0)
            old = ls_fence_is_over(ls, keys[i], false);
        *ret_key = old > 0 ? keys[i] : 0;
    }
    return old < 0 ? old : 0;
}

/* 'key' is of another slot, and its life is over.  Who leaves frees its slot first and unregisters then; and whose key stays has left it
 * so that the reservation stands, which is for ours from now on.  0: it may be removed, if it is there still. */
static int
fence_take_place(struct lockspace *ls, uint64_t key)
{
    uint64_t keys[LUN_PR_KEYS_MAX];
    if (ls->keep_keys)
        return 0;
    clock_sleep_ms(ls->geometry.beat_interval_ms);
    int count = ls_fence_keys(ls, keys, ls_fence_wait);
    if (count <= 0 || fence_count(keys, (unsigned)count, key) == 0)
        return count < 0 ? count : 0;
    ls->keep_keys = true;
    return ls_keep_key(ls, true);
}

int
ls_fence_clean(struct lockspace *ls)
{
    uint64_t keys[LUN_PR_KEYS_MAX], old, last = 0;
    for (unsigned failures = 0; failures < FENCE_TRIES; last = old) {
        int count = ls_fence_keys(ls, keys, ls_fence_wait);
        int r = count < 0 ? count : fence_find_old(ls, keys, count, &old);
        if (r < 0 || old == 0)
            return r;
        bool of_slot = slot_key_is_of_slot(old, ls->geometry.volume_key, ls->self.slot);
        ls->cleaned = ls->cleaned || of_slot;
        if (!of_slot && !slot_key_is_of_joining(old, ls->geometry.volume_key) && !slot_key_is_of_leaving(old, ls->geometry.volume_key))
            r = fence_take_place(ls, old);
        if (r == 0)
            r = of_slot ? ls_fence_preempt(ls, old, true) : ls_fence_forget(ls, old, ls_fence_wait);
        if (r < 0 && r != BOT_EUNKNOWN && r != BOT_ERESERVED)
            return r;
        failures += r < 0 || old == last;       /* the list tells */
    }
    return -EIO;
}

/*
 * A host that was fenced must not send a COMPARE AND WRITE any more, though the array would refuse it: LIO (kernel 6.1) loses
 * the atomicity of all compare-and-writes of the unit after one that it refused with a reservation conflict.  So after a
 * unit attention that tells of lost registrations we look before we write.
 */
int
ls_fence_look(struct lockspace *ls)
{
    if (ls->geometry.fence != LOCK_FENCE_PR || !atomic_load(&ls->registrations_seen) || ls->key == 0)
        return 0;
    atomic_store(&ls->registrations_seen, false);
    uint64_t keys[LUN_PR_KEYS_MAX];
    int count = ls_fence_keys(ls, keys, ls_fence_wait);
    for (int i = 0; i < count; i++)
        if (keys[i] == ls->key)
            return 0;
    atomic_store(&ls->registrations_seen, true);
    ls_beat_kick(ls);                   /* the beat thread decides what it means */
    return count < 0 ? count : BOT_EATTENTION;
}

/* What the array cannot read once it may read the next time.  What it can never read it has lost, and writes are not held for that. */
static int
fence_state_error(struct lockspace *ls, int error)
{
    ls->state_errors = error == BOT_EMEDIUM ? ls->state_errors + 1 : 0;
    return error == BOT_EMEDIUM && ls->state_errors < STATE_ERRORS_MAX ? -EIO : error;
}

int
ls_fence_look_at_state(struct lockspace *ls)
{
    uint8_t block[LOCK_PLACE_BYTES] __attribute__((aligned(LOCK_PLACE_BYTES)));
    struct iovec iov = { block, ls->block_bytes };
    struct lun_io io = {
        .op = LUN_READ, .offset = ls->geometry.state_offset + ls->self.slot * (uint64_t)LOCK_PLACE_BYTES, .iov = &iov, .iovcnt = 1,
    };
    struct slot_state state, own = ls_past_own(ls);
    if (MUTATE(NO_STATE_AFTER_REGISTER))
        return 0;
    int r = fence_state_error(ls, ls_beat_run(ls, ls->beat_queue, &io));
    if (r >= 0)
        r = slot_state_decode(block, ls->self.slot, ls->geometry.volume_key, &state);
    if (r < 0)
        return r;
    ls_past_see_state(ls, &own, &state);
    if (ls->lost == BOT_EREVERTED)
        return BOT_EREVERTED;
    bool ours = state.state == LOCK_SLOT_ACTIVE && state.generation == ls->self.generation
        && state.incarnation == ls->incarnation;
    ls->state_unread = ls->state_unread && !ours;
    return ours ? 0 : BOT_EFENCED;
}

bool
ls_fence_may_beat(struct lockspace *ls)
{
    return !ls->state_unread || ls_fence_look_at_state(ls) == 0;
}

bool
ls_fence_may_try_again(int error)
{
    return error == BOT_EUNKNOWN || error == -ETIMEDOUT || error == BOT_EATTENTION || error == -EIO || error == -EBUSY
        || error == -ENODEV;
}

/* How many paths are down, or back and not in use yet: their registrations are made, if the array forgot them, before they are. */
static unsigned
fence_paths_down(const struct lockspace *ls)
{
    return (unsigned)(__builtin_popcount(ls->paths_down[0]) + __builtin_popcount(ls->paths_down[1]));
}

/* Those of paths that are down may be there or not (ls_fence_check()).  That there is none by now, as another host was faster, is none to
 * be content with. */
void
ls_fence_count_own(struct lockspace *ls, ls_runner *run)
{
    uint64_t keys[LUN_PR_KEYS_MAX];
    int count = ls_fence_keys(ls, keys, run);
    unsigned own = count > 0 ? fence_count(keys, (unsigned)count, ls->key) : 0;
    ls->listed_keys = own;
    ls->own_keys = MAX_OF(own, 1u) + fence_paths_down(ls) + ls->key_missed;
}

void
ls_fence_count_all(struct lockspace *ls, ls_runner *run)
{
    struct lun_pr pr = { .old_key = ls->key, .new_key = ls->key, .aptpl = ls->aptpl }, again = pr;
    bool missed = ls->key_missed;
    ls->key_missed = false;
    ls_fence_count_own(ls, run);
    int r = ls_fence_run(ls, ls->data, LUN_PR_REGISTER, &pr, run);
    if (r == 0 && ls->beat_queue != ls->data)
        r = ls_fence_run(ls, ls->beat_queue, LUN_PR_REGISTER, &again, run);
    ls->key_missed = r == BOT_ERESERVED && !missed;     /* once: perhaps the array is wrong */
    atomic_fetch_add(&ls->own_keys, ls->key_missed);
}

void
ls_fence_stop_writes(struct lockspace *ls)
{
    ls->held_for_paths = ls->late_only = false;
    if (ls->registering || ls->lost)    /* the guard refuses them then, and nobody would let it go on */
        return;
    guard_stop(ls->guard);
    ls->registering = true;
}

/*
 * The array has fewer registrations of ours than it had, for a reason that need not be fencing.  From here on no write goes down,
 * and none is under way when we register, until STATE has been read behind it: whoever recovers us may have looked for our keys
 * for the last time just before, and then the registration would let a write in that comes too late.  What fails is tried
 * again in the next round; the heartbeat goes on meanwhile, each BEAT once STATE was read (ls_fence_may_beat()).
 */
static int
fence_renew(struct lockspace *ls)
{
    char why[128] = "";
    ls->state_unread = true;            /* if this fails half-way the next BEAT could land though we were fenced */
    int r = ls_stray_shut_out(ls);
    if (r == 0)
        r = ls_fence_register(ls, ls->key, ls_beat_run);
    if (r == 0)
        r = ls_fence_reserve(ls, why, sizeof why, ls_beat_run);
    if (r == 0)
        r = ls_fence_look_at_state(ls);
    return r < 0 ? r : ls_power_begin(ls, ls_beat_run);
}

static void
fence_register_again(struct lockspace *ls, unsigned own, bool missing)
{
    if (!ls->registering) {
        log_warn("lock: the array has lost registrations of ours (%u of %u left); registering again", own, ls->own_keys);
        ls_fence_stop_writes(ls);
    }
    if (!ls->registering || !guard_is_idle(ls->guard) || ls_fence_comes_late(ls))
        return;
    bool whole = !ls->late_only || missing;
    int r = whole ? fence_renew(ls) : ls_fence_look_at_state(ls);
    if (r < 0 && ls_fence_may_try_again(r))
        return;
    if (r < 0) {
        if (r == BOT_EFENCED && ls_fence_register(ls, 0, ls_beat_run) < 0)
            log_warn("lock: our key could not be unregistered");
        ls_lose(ls, BOT_EFENCED, r == BOT_EFENCED ? "the array has lost our registration, and our slot was taken over"
                : "the array has lost our registration and it could not be renewed");
    } else if (whole) {
        ls_fence_count_all(ls, ls_beat_run);
        ls_stray_are_out(ls);
        ls->late_only = !ls_fence_is_settled(ls);
        if (ls->late_only)
            return;
    }
    if (r == 0) {
        ls->key_doubted = false;
        ls_fence_confirm(ls);
    }
    if (!ls->registering)
        return;                         /* lost meanwhile, and told */
    ls->registering = ls->late_only = false;
    guard_resume(ls->guard);
}

bool
ls_fence_was_reset(const struct lockspace *ls)
{
    return ls->registering || atomic_load(&ls->resets) != atomic_load(&ls->resets_checked);
}

bool
ls_fence_may_be_reset(const struct lockspace *ls)
{
    return ls_fence_was_reset(ls) || ls_power_is_silent(ls);
}

/* Takes the place of one who has left: mostly its key holds the reservation, which is ours then.  And of ourselves, as we joined: a kernel may have
 * had that registration still, from an attempt that failed, and who fences us does not look for it. */
static void
fence_take_over(struct lockspace *ls, const struct lun_pr *keys)
{
    uint16_t volume = ls->geometry.volume_key;
    for (unsigned i = 0; i < keys->key_count; i++) {
        uint64_t key = keys->keys[i];
        bool over = slot_key_is_of_leaving(key, volume) || (slot_key_is_of_join(key, volume, ls->host_uuid) && !MUTATE(OLD_KEYS_STAY));
        int r = over && fence_count(keys->keys, i, key) == 0 ? ls_fence_forget(ls, key, ls_beat_run) : 0;
        if (r < 0 && r != BOT_ERESERVED)        /* another was faster */
            log_warn("lock: the registration %016llx cannot be taken over yet: %s", (unsigned long long)key, bot_strerror(r));
    }
}

void
ls_fence_check(struct lockspace *ls, const struct lun_pr *keys, const struct lun_pr *reservation, uint32_t resets)
{
    if (keys->key_count > LUN_PR_KEYS_MAX) {
        log_err("lock: %u keys are registered on the LUN, of which %u can be read: nothing is known of ours", keys->key_count,
                LUN_PR_KEYS_MAX);
        return;
    }
    unsigned own = fence_count(keys->keys, keys->key_count, ls->key);
    bool missing = own + fence_paths_down(ls) < ls->own_keys;
    if (own > 0 && !missing)
        atomic_store(&ls->resets_checked, resets);
    if (ls_power_look(ls, keys) < 0 || ls->lost)
        return;
    if (own == 0 && missing && !ls_fence_was_reset(ls)) {
        ls_lose(ls, BOT_EFENCED, "our key is not registered at the array any more");
        return;
    }
    ls_stray_look(ls);
    if (ls->registering || missing)
        fence_register_again(ls, own, missing);
    if (own == 0 || ls->lost)
        return;                         /* without a key nothing can be reserved */
    fence_take_over(ls, keys);
    if (reservation->held && reservation->type == (enum lun_pr_type)ls->geometry.pr_type)
        return;
    char why[128] = "";
    log_warn("lock: the reservation does not stand any more%s; reserving again", reservation->held ? " (it has another type)" : "");
    int r = ls_fence_reserve(ls, why, sizeof why, ls_beat_run);
    if (r < 0)
        log_err("lock: no reservation protects the volume: %s", why);
}

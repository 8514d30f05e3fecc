/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Who is registered at the array, for people; and taking away what belongs to nobody any more. */
#include "lock/lockspace_private.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "lock/idle.h"

#include <errno.h>
#include <string.h>

/* The slot whose life 'key' is of, if it is of this volume; -1 if not. */
static int
key_slot(const struct lockspace *ls, uint64_t key)
{
    for (uint16_t slot = 0; slot < ls->geometry.slot_count; slot++)
        if (slot_key_is_of_slot(key, ls->geometry.volume_key, slot))
            return slot;
    return -1;
}

/* Under the mutex: does the key belong to a life that STATE still has, or may it? */
static bool
key_is_in_use(const struct lockspace *ls, uint64_t key, int slot)
{
    if (key == ls->key)
        return true;
    if (slot < 0)
        return false;
    if ((unsigned)slot == ls->self.slot)
        return slot_key_is_of(key, ls->geometry.volume_key, (uint16_t)slot, ls->own.generation);
    const struct beat_peer *peer = &ls->beat.peers[slot];
    /* An old build joins with a key of the generation that the free slot names. */
    return !peer->seen || slot_key_is_of(key, ls->geometry.volume_key, (uint16_t)slot, peer->state.generation);
}

int
lockspace_registrations(struct lockspace *ls, struct lock_registrations *ret)
{
    uint64_t keys[LUN_PR_KEYS_MAX];
    *ret = (struct lock_registrations){ 0 };
    if (ls->read_only || ls->geometry.fence != LOCK_FENCE_PR)
        return -EOPNOTSUPP;
    int count = ls_fence_keys(ls, keys, ls_fence_wait);
    if (count < 0)
        return count;
    int r = ls_fence_holder(ls, &ret->held, &ret->type, &ret->holder);
    if (r < 0)
        return r;
    SCOPED_LOCK(&ls->mutex);
    for (int i = 0; i < count; i++) {
        unsigned at = 0;
        while (at < ret->count && ret->items[at].key != keys[i])
            at++;
        if (at == LOCK_REGISTRATIONS_MAX) {
            ret->more = true;
            continue;
        }
        struct lock_registration *item = &ret->items[at];
        if (at == ret->count) {
            ret->count++;
            *item = (struct lock_registration){ .key = keys[i], .slot = key_slot(ls, keys[i]) };
            item->passes = slot_key_is_of_joining(keys[i], ls->geometry.volume_key)
                || slot_key_is_of_leaving(keys[i], ls->geometry.volume_key);
            item->in_use = key_is_in_use(ls, keys[i], item->slot);
            item->keeps = (item->slot >= 0 && !item->in_use) || slot_key_keeps(keys[i], ls->geometry.volume_key);
        }
        item->paths++;
    }
    return 0;
}

void
ls_fence_warn_of_strangers(struct lockspace *ls)
{
    uint64_t keys[LUN_PR_KEYS_MAX];
    int count = ls_fence_keys(ls, keys, ls_fence_wait);
    for (int i = 0; i < count; i++)
        if (keys[i] >> 48 != ls->geometry.volume_key)
            log_warn("lock: a foreign key is registered on the LUN: %016llx; its initiator can write to the volume",
                     (unsigned long long)keys[i]);
}

int
ls_fence_end_idle(struct lockspace *ls)
{
    uint64_t keys[LUN_PR_KEYS_MAX];
    struct lun_pr pr = { .key = ls->key, .type = (enum lun_pr_type)ls->geometry.pr_type };

    int count = ls_fence_keys(ls, keys, ls_fence_wait);
    for (int i = 0; i < count && !pr.victim; i++)
        pr.victim = lock_key_is_idle(keys[i]) ? keys[i] : 0;
    if (!pr.victim)
        return count < 0 ? count : 0;

    /* LIO refuses a session that has the holder's initiator name, but another ISID.  Our two queues have different names. */
    ls->stays_reserved = true;
    int r = ls_fence_run(ls, ls->beat_queue, LUN_PR_PREEMPT, &pr, ls_fence_wait);
    if (r == BOT_ERESERVED && ls->lun->info.is_lio)
        r = ls_fence_run(ls, ls->data, LUN_PR_PREEMPT, &pr, ls_fence_wait);

    /* Otherwise another host was faster, or ls_fence_clean() will tell. */
    if (r < 0 && r != BOT_ERESERVED && r != BOT_EUNKNOWN)
        return r;
    return ls->lun->info.is_lio && ls->lun->info.reach == LUN_REACH_ISCSI ? ls_fence_register_anew(ls) : 0;
}

int
ls_fence_is_over(struct lockspace *ls, uint64_t key, bool if_damaged)
{
    struct slot_state state;
    int slot = key == ls->key ? -1 : key_slot(ls, key);
    if (slot < 0)
        return 0;
    int r = ls_read_state(ls, (unsigned)slot, &state);
    if (r < 0)
        return slot_is_damaged(r) ? if_damaged : r;
    /* An old build joins with a key of the generation that the free slot names; who wants to take a dead host's place, with one of its last
     * incarnation (join.c), which is nobody's if it does not get it. */
    bool wanted = slot_key_incarnation(key) == SLOT_INCARNATION_MAX && state.incarnation != SLOT_INCARNATION_MAX;
    return wanted || !slot_key_is_of(key, ls->geometry.volume_key, (uint16_t)slot, state.generation);
}

static int
keys_look(struct lockspace *ls)
{
    uint64_t keys[LUN_PR_KEYS_MAX];
    int count = ls_fence_keys(ls, keys, ls_fence_wait), over = 0;
    for (int i = 0; i < count && over == 0; i++)        /* kept by a join that came to nothing: of ours, or of fsck here */
        over = slot_key_keeps(keys[i], ls->geometry.volume_key) ? 1 : ls_fence_is_over(ls, keys[i], true);
    return count < 0 ? count : over;
}

int
ls_fence_left_over(struct lockspace *ls)
{
    int r = keys_look(ls);
    if (r <= 0)
        return r;
    clock_sleep_ms(ls->geometry.beat_interval_ms);      /* who leaves frees its slot first and unregisters then */
    return keys_look(ls);
}

bool
ls_fence_takes_place(struct lockspace *ls, const struct slot_state *states, const bool *valid)
{
    bool takes = false;
    for (unsigned i = 0; i < ls->geometry.slot_count && ls->lun->keeps_sessions && !takes; i++)
        takes = valid[i] && states[i].state != LOCK_SLOT_FREE && states[i].keeps_key && ls_fence_is_here(ls, states[i].key);
    return takes;
}

int
ls_fence_remember(struct lockspace *ls, const struct slot_state *victim)
{
    uint32_t before = ls->fenced[victim->slot].generation;
    if (before != 0 && before != victim->generation)
        ls->keep_keys = true;           /* two of one slot: whether the first came back is not asked */
    ls->fenced[victim->slot].generation = victim->generation;
    memcpy(ls->fenced[victim->slot].host_uuid, victim->host_uuid, 16);
    return ls_keep_key(ls, true);
}

int
ls_fence_inherit(struct lockspace *ls, const struct slot_state *victim)
{
    if (!victim->keeps_key)
        return 0;
    ls->keep_keys = true;               /* whom it had fenced we do not know */
    return ls_keep_key(ls, true);
}

/* Whether that host has joined again since: its new sessions have ended the old ones.  Generation g was freed as g + 1. */
static bool
fenced_is_back(const struct lockspace *ls, unsigned slot)
{
    for (unsigned i = 0; i < ls->geometry.slot_count; i++) {
        const struct beat_peer *peer = &ls->beat.peers[i];
        if (!peer->seen || memcmp(peer->state.host_uuid, ls->fenced[slot].host_uuid, 16) != 0)
            continue;
        bool later = i != slot || peer->state.generation != ls->fenced[slot].generation;
        if (later && peer->state.state == LOCK_SLOT_ACTIVE)
            return true;
        if (i == slot && peer->state.generation > slot_generation_next(ls->fenced[slot].generation))
            return true;
    }
    return false;
}

/* With the mutex: whether somebody whom we have fenced, or whom we do not know, may still stand still. */
static bool
fenced_is_away(const struct lockspace *ls)
{
    bool away = ls->keep_keys;
    for (unsigned slot = 0; slot < ls->geometry.slot_count; slot++)
        away = away || (ls->fenced[slot].generation != 0 && !fenced_is_back(ls, slot));
    return away;
}

bool
ls_fence_is_forgotten(const struct lockspace *ls)
{
    return ls->own.keeps_key && !fenced_is_away(ls);
}

bool
ls_fence_outlives(struct lockspace *ls)
{
    SCOPED_LOCK(&ls->mutex);
    return fenced_is_away(ls);
}

void
lockspace_stay_reserved(struct lockspace *ls, bool stays)
{
    ls->stays_reserved = stays;
}

void
lockspace_forget_fenced(struct lockspace *ls)
{
    SCOPED_LOCK(&ls->mutex);
    ls->keep_keys = false;
    memset(ls->fenced, 0, sizeof ls->fenced);
    pthread_cond_broadcast(&ls->recover_cond);      /* it updates our STATE */
}

int
lockspace_forget_key(struct lockspace *ls, uint64_t key)
{
    uint64_t keys[LUN_PR_KEYS_MAX];
    if (ls->read_only || ls->geometry.fence != LOCK_FENCE_PR)
        return -EOPNOTSUPP;
    int r = ls_rights(ls);
    int count = r < 0 ? r : ls_fence_keys(ls, keys, ls_fence_wait);
    if (count < 0)
        return count;
    bool there = false;
    for (int i = 0; i < count; i++)
        there = there || keys[i] == key;
    if (!there)
        return -ENOENT;
    pthread_mutex_lock(&ls->mutex);
    bool in_use = key_is_in_use(ls, key, key_slot(ls, key));
    pthread_mutex_unlock(&ls->mutex);
    if (in_use)
        return BOT_EREFUSED;
    log_note("lock: removing the forgotten registration %016llx", (unsigned long long)key);
    r = ls_fence_forget(ls, key, ls_fence_wait);
    return r == BOT_ERESERVED ? -ENOENT : r;        /* its owner, or another of us, was faster */
}

int
ls_fence_holder(struct lockspace *ls, bool *ret_held, enum lun_pr_type *ret_type, uint64_t *ret_key)
{
    struct lun_pr pr = { 0 };
    int r = ls_fence_run(ls, ls->beat_queue, LUN_PR_READ_RESERVATION, &pr, ls_fence_wait);
    if (r < 0)
        return r;
    *ret_held = pr.held;
    *ret_type = pr.type;
    *ret_key = pr.key;
    return 0;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which other hosts are changing a STATE, and whether they may be fenced.
 *
 * The keys are read before the intents: a member that has preempted a flag key names everything
 * until the array has drained, so one of the two is seen.
 */
#include "lock/intent_private.h"

#include "base/clock.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "lock/timeouts.h"

#include <errno.h>
#include <string.h>

struct survey {
    struct intent_attempt *attempt;
    uint64_t keys[LUN_PR_KEYS_MAX];
    int key_count;
    struct intent_watch before[INTENT_RIVALS_MAX];
    unsigned before_count;
};

/* Adds a rival.  It is overdue once its flag and its heartbeat have been the same for
 * 'patience_ms'. */
static int
add(struct survey *survey, struct intent_rival rival, uint64_t beat, uint64_t patience_ms)
{
    struct intent_attempt *attempt = survey->attempt;
    uint64_t now_ns = clock_now_ns();
    struct intent_watch watch = { .flag = rival.flag, .beat = beat, .since_ns = now_ns };

    for (unsigned i = 0; i < attempt->count; i++)
        if (attempt->rivals[i].flag == rival.flag) /* a key is listed for each path */
            return 0;
    if (attempt->count == INTENT_RIVALS_MAX)
        return -EOVERFLOW;

    for (unsigned i = 0; i < survey->before_count; i++)
        if (survey->before[i].flag == rival.flag && survey->before[i].beat == beat)
            watch = survey->before[i];
    rival.is_overdue = now_ns - watch.since_ns >= patience_ms * NS_PER_MS;

    attempt->watches[attempt->count] = watch;
    attempt->rivals[attempt->count++] = rival;
    return 0;
}

static bool
is_due(struct lockspace *ls, const struct slot_state *state)
{
    SCOPED_LOCK(&ls->mutex);
    return state && ls->beat_started && beat_may_recover_now(&ls->beat, state, clock_now_ns());
}

static int
add_member(void *arg, const struct intent *intent, const struct slot_state *state)
{
    struct survey *survey = arg;
    struct lockspace *ls = survey->attempt->change.ls;
    struct intent_rival rival = { .flag = intent->token ^ intent->host.slot,
                                  .slot = intent->host.slot };
    struct slot_beat beat = { 0 };

    for (int i = 0; i < survey->key_count; i++)
        if (slot_key_is_of_slot(survey->keys[i], ls->geometry.volume_key, rival.slot))
            rival.key = survey->keys[i];

    if (!rival.key || rival.slot == survey->attempt->succeeds || is_due(ls, state))
        return add(survey, rival, 0, 0);

    int r = ls_read_beat(ls, rival.slot, &beat);
    if (r && !slot_is_damaged(r))
        return r;
    return add(survey, rival, beat.sequence, lock_dead_ms(&ls->geometry));
}

/* A joining host has no heartbeat, but loses only its turn by an eviction. */
static int
add_key(struct survey *survey, uint64_t key)
{
    const struct lockspace *ls = survey->attempt->change.ls;
    const struct lock_geometry *g = &ls->geometry;
    const struct intent_rival rival = { .flag = key, .key = key, .slot = LOCK_SLOT_NONE };
    uint16_t succeeds = survey->attempt->succeeds;

    if (succeeds != LOCK_SLOT_NONE && slot_key_is_of_slot(key, g->volume_key, succeeds))
        return add(survey, rival, 0, 0);

    if (!slot_key_is_flag(key, g->volume_key) || MUTATE(INTENT_NO_KEYS))
        return 0;
    bool is_own = slot_key_is_of_join(key, g->volume_key, ls->host_uuid);
    uint64_t patience_ms = g->suspect_ms + 2ULL * lock_drain_ms(g, &ls->lun->info);
    return add(survey, rival, 0, is_own ? 0 : patience_ms);
}

int
intent_survey(struct intent_attempt *attempt)
{
    struct lockspace *ls = attempt->change.ls;
    struct survey survey = { .attempt = attempt, .before_count = attempt->count };
    bool has_key = false;

    memcpy(survey.before, attempt->watches, sizeof survey.before);
    attempt->count = 0;
    survey.key_count = ls_fence_keys(ls, survey.keys, ls_fence_wait);
    if (survey.key_count < 0)
        return survey.key_count;

    for (int i = 0; i < survey.key_count; i++) {
        if (survey.keys[i] == ls->key) {
            has_key = true;
            continue;
        }
        int r = add_key(&survey, survey.keys[i]);
        if (r)
            return r;
    }

    int r = intent_scan(&attempt->change, INTENTS_OF_STATES, attempt->succeeds, add_member,
                        &survey);
    if (r)
        return r;
    return attempt->is_up && !has_key ? BOT_EATTENTION : 0;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/volume/feature.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"
#include "vmfs/format/mirror.h"
#include "vmfs/meta/heal.h"
#include "vmfs/space/areas.h"
#include "vmfs/space/group.h"
#include "vmfs/volume/gpt.h"
#include "vmfs/volume/known.h"
#include "vmfs/volume/volume.h"

#include <errno.h>
#include <stdlib.h>

#define LOCK_MS 3000U
#define REPLAN_MS 600000U /* deletions may have made room for the mirror */
#define COPY_MS 2000U     /* of one step, so that an unmount need not wait long */

struct step {
    struct vmfs_volume *vol;
    struct vmfs_features *features;
    struct vmfs_super super; /* as read, and then as it is to be written */
    struct vmfs_known known;
    struct vmfs_areas_plan plan;
    struct vmfs_lock *lock; /* the volume's, while it is begun */
    uint64_t begun;         /* groups, as seen under it */
};

/* --- the superblock --------------------------------------------------------------------------- */

/* With 'follow_mutex', like write_super(). */
static int
read_super(struct vmfs_volume *vol, struct vmfs_super *ret_super)
{
    bool is_read_only;
    int error = vmfs_volume_read_super(vol, vol->queue, ret_super, &is_read_only, NULL, 0);
    return error ? error : vmfs_groups_follow(vol, ret_super);
}

static int
write_super(struct step *step)
{
    int error = vmfs_super_write(step->vol->queue, &step->super);
    return error ? error : vmfs_groups_follow(step->vol, &step->super);
}

static int
ask_hosts(struct step *step)
{
    return vmfs_known_ask(step->vol->queue, &step->super, VMFS_INCOMPAT_ADDED, &step->known);
}

static bool
all_agree(const struct step *step)
{
    unsigned settled = (unsigned)__builtin_popcountll(step->known.free | step->known.active);
    return !step->known.unaware && settled == step->super.slot_count;
}

/* -EAGAIN if what the step has decided on has changed since. */
static int
check_again(struct step *step)
{
    struct vmfs_super now;
    int error = read_super(step->vol, &now);
    if (error)
        return error;
    if (now.sequence != step->super.sequence)
        return -EAGAIN;

    error = ask_hosts(step);
    if (error)
        return error;
    return all_agree(step) ? 0 : -EAGAIN;
}

/* Runs 'work' while nobody can change the superblock or begin a group. */
static int
exclusively(struct step *step, int (*work)(struct step *))
{
    struct vmfs_volume *vol = step->vol;

    SCOPED_LOCK(&vmfs_mounted_of(vol)->follow_mutex);
    int error = vmfs_volume_lock(vol, LOCK_MS, &step->lock);
    if (error)
        return error;

    error = check_again(step);
    if (!error)
        error = vmfs_groups_pause(vol, step->lock, &step->begun);
    if (!error) {
        error = work(step);
        vmfs_groups_resume(vol);
    }

    int unlocked = vmfs_volume_unlock(vol, step->lock);
    return error ? error : unlocked;
}

/* --- announcing ------------------------------------------------------------------------------- */

static int
announce_full_mirror(struct step *step)
{
    step->super.incompat |= VMFS_INCOMPAT_FULL_MIRROR;
    step->super.pending = VMFS_INCOMPAT_FULL_MIRROR;
    return write_super(step);
}

static int
announce_mirror(struct step *step)
{
    if (step->begun != step->plan.begun)
        return -EAGAIN;

    int error = vmfs_areas_allocate(step->vol, &step->plan);
    if (error)
        return error;

    step->super = step->plan.super;
    step->super.pending = VMFS_INCOMPAT_MIRROR;
    return write_super(step);
}

/* Every host does this, as each reports why the volume has no mirror. */
static int
plan_mirror(struct step *step)
{
    struct vmfs_features *features = step->features;
    if (features->grow_bytes && features->refused_size_bytes == step->super.size_bytes &&
        clock_now_ms() - features->refused_ms < REPLAN_MS)
        return -ENOSPC;

    int error = vmfs_areas_plan(step->vol, &step->super, &step->plan);
    if (error && error != -ENOSPC)
        return error;

    features->grow_bytes = step->plan.grow_bytes;
    features->refused_size_bytes = step->super.size_bytes;
    features->refused_ms = clock_now_ms();
    return error;
}

/* --- finishing -------------------------------------------------------------------------------- */

/* Hosts copy their own roots.  One that has come meanwhile may have changed its root under our
 * copy; a new superblock makes it copy that again. */
static int
copy_fixed_blocks(struct step *step)
{
    uint64_t tokens[VMFS_SLOTS_MAX];
    uint64_t were_free = step->known.free;
    int error = vmfs_heal_copy(step->vol, VMFS_VOLUME_BLOCK);

    for (unsigned slot = 0; slot < step->super.slot_count && !error; slot++) {
        tokens[slot] = step->known.states[slot].token;
        if (were_free >> slot & 1)
            error = vmfs_heal_copy(step->vol, VMFS_SLOT_BLOCK(slot));
    }
    if (!error)
        error = ask_hosts(step);
    if (error)
        return error;

    for (unsigned slot = 0; slot < step->super.slot_count; slot++) {
        if (were_free >> slot & 1 && step->known.states[slot].token != tokens[slot]) {
            error = write_super(step);
            return error ? error : -EAGAIN;
        }
    }
    return 0;
}

/* Another system's table stays, for a scrub to report. */
static int
add_gpt(struct step *step)
{
    struct vmfs_volume *vol = step->vol;
    struct vmfs_gpt_verdict verdict;
    struct lun_info info;

    int error = lun_info_refresh(vol->lun, &info);
    if (!error)
        error = vmfs_gpt_look(vol->queue, info.size_bytes, &step->super, &verdict);
    if (error || verdict.state == VMFS_GPT_FOREIGN)
        return error;

    step->super.compat |= VMFS_COMPAT_GPT;
    return vmfs_gpt_write(vol->queue, info.size_bytes, &step->super);
}

static int
finish(struct step *step)
{
    char distance[32];
    int error = vmfs_has_mirror(&step->super) ? copy_fixed_blocks(step) : 0;
    if (!error && !(step->super.compat & VMFS_COMPAT_GPT))
        error = add_gpt(step);
    if (error)
        return error;

    bool adds_mirror = step->super.pending & VMFS_INCOMPAT_MIRROR;
    step->super.pending = 0;
    error = write_super(step);
    if (error)
        return error;

    if (adds_mirror)
        log_note("volume %s has got a metadata mirror, at least %s away", step->super.label,
                 text_format_size(vmfs_mirror_distance(&step->super), distance, sizeof distance));
    else
        log_note("volume %s is upgraded: releases before 0.7.0 cannot use it any more",
                 step->super.label);
    return 0;
}

static int
count_groups(struct step *step)
{
    (void)step; /* exclusively() has done it */
    return 0;
}

/* Groups that are begun from now on get the mirror of their head at once. */
static int
copy_heads(struct step *step)
{
    uint64_t until_ms = clock_now_ms() + COPY_MS;
    uint64_t *copied = &step->features->heads_copied;
    int error = exclusively(step, count_groups);

    while (!error && *copied < step->begun) {
        error = vmfs_areas_copy_head(step->vol, *copied);
        *copied += !error;
        if (!error && *copied < step->begun && clock_now_ms() >= until_ms)
            error = -EAGAIN;
    }
    return error;
}

/* --- the step --------------------------------------------------------------------------------- */

static int
agree(struct step *step, unsigned slot)
{
    bool owes_root = step->super.pending && vmfs_has_mirror(&step->super);
    int error = owes_root ? vmfs_heal_copy(step->vol, VMFS_SLOT_BLOCK(slot)) : 0;
    if (!error)
        error = vmfs_known_tell(step->vol, &step->super, VMFS_INCOMPAT_ADDED);
    return error ? error : ask_hosts(step);
}

static int
lead(struct step *step)
{
    if (!(step->super.incompat & VMFS_INCOMPAT_FULL_MIRROR))
        return exclusively(step, announce_full_mirror);
    if (!step->super.pending)
        return exclusively(step, announce_mirror);

    int error = step->super.pending & VMFS_INCOMPAT_MIRROR ? copy_heads(step) : 0;
    return error ? error : exclusively(step, finish);
}

static int
run(struct step *step)
{
    struct vmfs_volume *vol = step->vol;
    unsigned self = lockspace_self(vol->ls).slot;

    pthread_mutex_lock(&vmfs_mounted_of(vol)->follow_mutex);
    int error = read_super(vol, &step->super);
    pthread_mutex_unlock(&vmfs_mounted_of(vol)->follow_mutex);
    if (error || step->super.groups_closed || vmfs_full_mirror_is_on(&step->super))
        return error;

    error = ask_hosts(step);
    if (!error && step->known.unaware >> self & 1)
        error = agree(step, self);
    if (error)
        return error;
    step->features->awaits_hosts = !all_agree(step);

    bool is_mirror_next = vmfs_feature_is_on(&step->super, VMFS_INCOMPAT_FULL_MIRROR) &&
                          !vmfs_has_mirror(&step->super);
    error = is_mirror_next ? plan_mirror(step) : 0;
    if (error)
        return error == -ENOSPC ? 0 : error;

    bool is_lowest = !(step->known.active & ((1ULL << self) - 1));
    return all_agree(step) && is_lowest ? lead(step) : 0;
}

int
vmfs_features_step(struct vmfs_volume *vol, struct vmfs_features *features)
{
    if (vmfs_full_mirror_is_on(&vol->super))
        return 0;

    bool has_begun = vol->super.incompat & VMFS_INCOMPAT_FULL_MIRROR;
    if (vol->read_only || !(features->may_add || has_begun)) {
        features->awaits_hosts = true;
        return 0;
    }

    CLEANUP_FREE struct step *step = calloc(1, sizeof *step);
    if (!step)
        return -ENOMEM;

    step->vol = vol;
    step->features = features;
    return run(step);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/fsck/fsck_recover.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lock/idle.h"
#include "lock/slot.h"
#include "lock/timeouts.h"
#include "vmfs/format/logbook.h"
#include "vmfs/fsck/fsck.h"
#include "vmfs/fsck/fsck_beat.h"
#include "vmfs/volume/inuse.h"
#include "vmfs/volume/recover.h"
#include "vmfs/meta/replay.h"
#include "vmfs/meta/replay_loss.h"
#include "vmfs/format/super.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <uuid.h>

/* Whether it is the journal that is to blame, and not the way to the LUN. */
static bool
is_damage(int error)
{
    return error == BOT_ECORRUPT || error == BOT_EMEDIUM;
}

static int
replay(void *arg, unsigned slot, const struct lock_slot_info *info)
{
    struct fsck_host *host = arg;
    struct vmfs_replay_report report = { 0 };
    if (!info->journal_offset)
        return 0;
    int error = vmfs_replay(lockspace_queue(host->ls), &host->super, slot, info, &report, host->why, sizeof host->why);
    if (!is_damage(error) || !host->leave_out)
        return error;
    /* What was found stays in 'why': it is told. */
    error = vmfs_replay_trusting(lockspace_queue(host->ls), &host->super, slot, info, VMFS_TRUST_LOCKS, &report, NULL, 0);
    if (!is_damage(error))
        return error;

    /* The recovery removes the evidence, and the repair may be interrupted before it stores its own doubts. */
    error = vmfs_logbook_add(lockspace_queue(host->ls), &host->super, slot, &(struct vmfs_doubt){ VMFS_DOUBT_JOURNAL }, 1);
    if (error)
        return error;
    error = vmfs_replay_trusting(lockspace_queue(host->ls), &host->super, slot, info, VMFS_TRUST_LOCKS | VMFS_TRUST_END, &report, NULL, 0);
    host->cut_short = host->cut_short || report.is_incomplete;
    if (is_damage(error))
        host->left_out |= 1ull << slot;
    else if (error || !report.is_incomplete)
        return error;
    host->lost_journals |= 1ull << slot;

    /* Nor may a mount after such an interruption reuse clusters that the host's files still name. */
    const struct lock_host dead = { .slot = (uint16_t)slot, .generation = info->generation };
    return replay_loss_contain(lockspace_queue(host->ls), &host->super, dead, NULL);
}

static void
wanted(void *arg, uint64_t address, enum lock_mode mode, unsigned by_slot)
{
    (void)arg, (void)address, (void)mode, (void)by_slot;        /* we have no locks */
}

static void
lost(void *arg, int error, const char *why)
{
    (void)arg, (void)error, (void)why;                          /* the next call on the lockspace tells */
}

static void
event(void *arg, enum lockspace_event what, unsigned slot, uint64_t now_ns)
{
    (void)arg, (void)what, (void)slot, (void)now_ns;
}

/* Whether the LUN is reserved: by hosts that are there, or by one that left this way because it could not shut out a dead one
 * for good.  An idle LUN does not count, as the caller visits it (lock/idle.h). */
static int
is_reserved(struct lun_queue *queue, bool *ret_reserved)
{
    struct lun_pr held = { 0 };
    struct lun_io io = { .op = LUN_PR_READ_RESERVATION, .pr = &held };
    int error = lun_run(queue, &io);
    *ret_reserved = error >= 0 && held.held;
    if (!*ret_reserved)
        return error == -EOPNOTSUPP || error > 0 ? 0 : error;

    int idle = lock_idle_look(queue);
    *ret_reserved = idle == 0;
    return idle < 0 ? idle : 0;
}

/* Whether any slot is taken, as far as STATEs can be read; '*ret_unknown' has a bit for each slot of which that cannot be said. */
static int
any_taken(struct lun_queue *queue, const struct vmfs_super *super, bool *ret_taken, uint64_t *ret_unknown)
{
    uint8_t place[LOCK_PLACE_BYTES] __attribute__((aligned(4096)));
    struct slot_state state;
    *ret_taken = false;
    *ret_unknown = 0;
    for (uint16_t slot = 0; slot < super->slot_count; slot++) {
        int error = lun_read(queue, VMFS_STATE_OFFSET + slot * (uint64_t)LOCK_PLACE_BYTES, place, sizeof place);
        if (error && error != BOT_EMEDIUM)
            return error;
        if (error || slot_state_decode(place, slot, super->volume_key, &state))
            *ret_unknown |= 1ull << slot;
        else if (state.state != LOCK_SLOT_FREE)
            *ret_taken = true;
    }
    return 0;
}

/* Looks at the BEATs of 'slots', which have a bit each.  -EBUSY: one has moved since 'beats', and the host there lives. */
static int
look_at_beats(struct fsck_host *host, struct lun_queue *queue, uint64_t slots, struct fsck_beat *beats, bool first)
{
    for (unsigned slot = 0; slot < host->super.slot_count; slot++) {
        struct fsck_beat now;
        int error = slots >> slot & 1 ? fsck_beat_read(queue, &host->super, slot, &now) : 0;
        if (error)
            return error;
        if (!(slots >> slot & 1))
            continue;
        if (!first && fsck_beat_moved(&beats[slot], &now)) {
            snprintf(host->why, sizeof host->why, "a host has the volume mounted, in slot %u, whose STATE cannot be read: unmount it there", slot);
            return -EBUSY;
        }
        beats[slot] = now;
    }
    return 0;
}

/* A host whose STATE was lost goes on with what it has, and nobody can fence it.  So the BEATs of 'slots', of which no STATE can be read, must
 * stand still for as long as it takes to call a host dead (lock/timeouts.h, 2, 3 and 5). */
static int
wait_for_unknown(struct fsck_host *host, struct lun_queue *queue, uint64_t slots, bool even_unused)
{
    struct fsck_beat beats[VMFS_SLOTS_MAX] = { 0 };
    struct lock_geometry geometry;
    int error = look_at_beats(host, queue, slots, beats, true);
    vmfs_super_geometry(&host->super, &geometry);
    for (unsigned slot = 0; slot < host->super.slot_count; slot++)
        if (!beats[slot].used && !even_unused)
            slots &= ~(1ull << slot);
    uint64_t since_ms = clock_now_ms(), last_ms = since_ms, dead_ms = lock_dead_ms(&geometry) + geometry.fence_wait_ms;
    while (!error && slots && last_ms < since_ms + dead_ms) {
        clock_sleep_ms(geometry.beat_interval_ms);
        error = look_at_beats(host, queue, slots, beats, false);
        uint64_t now_ms = clock_now_ms();
        if (now_ms > last_ms + lock_gap_ms(&geometry))
            since_ms += now_ms - last_ms - lock_gap_ms(&geometry);      /* the host may not have been able to write either */
        last_ms = now_ms;
    }
    return error;
}

int
fsck_host_join(struct fsck_host *host, struct lun *lun, struct lun_queue *queue)
{
    static const struct lockspace_ops ops = { .replay = replay, .wanted = wanted, .lost = lost, .event = event };
    struct lockspace_options options = { .host_name = host->name ? host->name : "fsck", .ops = &ops, .arg = host };
    bool taken, reserved;
    uint64_t unknown;
    int error = vmfs_super_find(queue, lun->info.size_bytes, &host->super, NULL, host->why, sizeof host->why);
    if (error) {
        bool known = error <= BOT_ECHECKSUM || error == BOT_EMEDIUM;        /* what is there; else the LUN does not answer */
        if (known)
            host->why[0] = '\0';
        return known ? 0 : error;
    }
    /* The check will refuse it, and its journals may mean something else. */
    if (fsck_judge_super(&host->super, &lun->info, NULL, 0))
        return 0;
    error = any_taken(queue, &host->super, &taken, &unknown);
    /* Damage that has hit the last STATE may have gone on to erase the BEATs, until their hosts write them again. */
    if (!error)
        error = wait_for_unknown(host, queue, unknown, unknown >> (host->super.slot_count - 1));
    if (!error)
        error = is_reserved(queue, &reserved);
    host->locked_out = !error && reserved && (unsigned)__builtin_popcountll(unknown) == host->super.slot_count;
    if (error || host->locked_out || (!taken && !reserved))
        return error;
    vmfs_super_geometry(&host->super, &options.geometry);
    if (uuid_parse(host->id ? host->id : FSCK_HOST_ID, options.host_uuid))
        return -EINVAL;
    error = lockspace_join(lun, &options, &host->ls, host->why, sizeof host->why);
    /* This host had died: its journal is replayed now, and its locks end with that generation. */
    if (!error && lockspace_incarnation(host->ls) > 1) {
        fsck_host_leave(host);
        error = lockspace_join(lun, &options, &host->ls, host->why, sizeof host->why);
    }
    if (error)
        return error;
    if (reserved)
        lockspace_stay_reserved(host->ls, true);
    error = vmfs_recover_all(host->ls, &host->super, host->why, sizeof host->why);
    if (error)
        fsck_host_leave(host);
    return error;
}

int
fsck_host_admit(struct fsck_host *host, struct lun_queue *queue)
{
    if (!host->locked_out)
        return 0;

    /* The plan may have waited long for consent. */
    int error = wait_for_unknown(host, queue, UINT64_MAX, true);
    if (!error)
        error = vmfs_inuse_clear(queue);

    /* Once a plan is written, hosts may mount the volume again, and must keep their keys. */
    if (!error)
        host->locked_out = false;
    return error;
}

void
fsck_host_leave(struct fsck_host *host)
{
    lockspace_leave(host->ls);
    host->ls = NULL;
}

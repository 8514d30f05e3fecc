/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The frame of the repair.
 *
 * A repair is planned before anything is written.  The plan is an overlay in memory over the LUN (fsck_overlay.h): the check runs
 * on it, a step mends in it what the check's tables say, the check runs again, until it finds nothing more.
 *
 *      check -> first step that finds work -> check -> ... -> nothing left -> "carry it out?" -> LUN
 *
 * The steps stand in the order in which structures lead to each other: superblock, volume block and slots; groups and chunks;
 * inodes; trees, tables and lists; directories; inodes without a name; counters; leaks.  A round ends with the first step that
 * changed something, because what later passes of the check found may only follow from that: with a chunk map gone all inodes seem
 * to be.
 *
 * What each step rests on:
 *
 *      superblock            the copies vote
 *      blocks of groups      their mirrors, if the volume has them (fsck_mirror.c); what follows is for blocks that have none left
 *      bitmap                what is referred to is in use; the rest is free, unless a map was lost (salvage_hold.c)
 *      chunk map, chunks     metadata blocks know their place, type and owner: chunks are found again among clusters that are
 *                            marked but nothing refers to (a guest's imitation would have to know the volume's uuid and its place)
 *      locks, STATEs         made anew, free, with a sequence (generation) above any that is named anywhere
 *      free queues           dropped: what was queued is a leak then, and freed as such
 *      inode                 rebuilt from its nodes (salvage_inode.c); without any it is lost, and its names go
 *      extent node           the nodes below are found by owner and age (salvage_tree.c); without any the range becomes a hole
 *      directory             built anew from all of its leaves; inodes left without a name go to /lost+found
 *
 * Carrying out.  All copies of the superblock get the feature bit VMFS_INCOMPAT_REPAIR first, so that nobody mounts half a repair;
 * it goes last.  New places are taken only where the volume had none before the repair, and blocks are written in the order data,
 * nodes from the leaves up, inodes, marks: an interrupted repair leaves damage of the same kind as before, and the next one mends it.
 * Metadata is written twice, so that a torn write loses nothing (repair_safe.c).
 */
#include "vmfs/fsck/repair.h"

#include "base/mutate.h"
#include "base/scope.h"
#include "vmfs/format/mirror.h"
#include "vmfs/fsck/fsck_mirror.h"
#include "vmfs/fsck/fsck_overlay.h"
#include "vmfs/fsck/repair_private.h"
#include "vmfs/fsck/repair_safe.h"
#include "vmfs/fsck/salvage.h"
#include "vmfs/format/super.h"
#include "vmfs/meta/journal_format.h"

#include <endian.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define IDLE_MAX 100u           /* rounds that may go by without a new low of findings: far more than layers of damage there are */

/* --- blocks of the plan ----------------------------------------------------------------------------------------------------- */

void
repair_did(struct repair *r, bool loses, const char *code, uint64_t inode, const char *format, ...)
{
    if (r->fsck->error)
        return;
    struct repair_change change = { .loses = loses, .code = code, .inode = inode };
    va_list args;
    va_start(args, format);
    vsnprintf(change.text, sizeof change.text, format, args);
    va_end(args);
    r->result->changes++;
    r->result->losses += loses;
    if (loses)
        salvage_note_loss(r, code, inode);
    if (r->options->change)
        r->options->change(r->options->check.arg, &change);
}

void
repair_read(struct repair *r, uint64_t block, void *data)
{
    if (fsck_read(r->fsck, block, data))
        memset(data, 0, VMFS_BLOCK_BYTES);
}

bool
repair_get(struct repair *r, uint64_t block, uint16_t type, void *data)
{
    repair_read(r, block, data);
    return !vmfs_block_check(&r->fsck->super, data, block, type, NULL);
}

bool
repair_get_before(struct repair *r, uint64_t block, uint16_t type, void *data)
{
    int error = r->fsck->error ? r->fsck->error : lun_read(r->lower, block << VMFS_BLOCK_SHIFT, data, VMFS_BLOCK_BYTES);
    if (error)
        (void)fsck_is_lost(r->fsck, block, error);
    if (!error && !vmfs_block_check(&r->fsck->super, data, block, type, NULL))
        return true;
    if (r->fsck->error)
        return false;

    error = vmfs_mirror_find(r->lower, &r->fsck->super, block, data);
    if (error && error != -ENOENT)
        (void)fsck_is_lost(r->fsck, block, error);
    return !error && !vmfs_block_check(&r->fsck->super, data, block, type, NULL);
}

void
repair_write(struct repair *r, uint64_t offset, const void *data, size_t size)
{
    if (!r->error)
        r->error = lun_write(r->fsck->queue, offset, data, size, false);
}

void
repair_put(struct repair *r, uint64_t block, void *data)
{
    struct vmfs_disk_header *header = data;
    header->sequence = htole64(le64toh(header->sequence) + 1);
    vmfs_block_seal(data);
    /* Never make things worse by a mistake here: what the mount would refuse is not written. */
    int error = vmfs_block_check(&r->fsck->super, data, block, 0, NULL);
    if (error && !r->error)
        r->error = error;
    repair_write(r, block << VMFS_BLOCK_SHIFT, data, VMFS_BLOCK_BYTES);
}

void
repair_new(struct repair *r, uint64_t block, uint16_t type, uint64_t owner, void *data)
{
    vmfs_block_init(&r->fsck->super, data, block, type, owner);
    ((struct vmfs_disk_header *)data)->sequence = htole64(r->sequence);
}

bool
repair_found(const struct repair *r, const char *code, uint64_t inode)
{
    for (size_t i = 0; i < r->fsck->notes.count; i++) {
        const struct fsck_note *note = repair_note(r, i);
        if (!strcmp(note->code, code) && (!inode || note->inode == inode))
            return true;
    }
    return false;
}

/* --- planning --------------------------------------------------------------------------------------------------------------- */

static void
say_nothing(void *arg, const struct fsck_finding *finding)
{
    (void)arg;
    (void)finding;
}

/* Notes of blocks with something wrong in them, and not in what others say of them. */
static bool
is_lock(const struct fsck_note *note)
{
    return !strncmp(note->code, "lock-", 5);
}

static bool
is_state(const struct fsck_note *note)
{
    return !strcmp(note->code, "slot-damaged");
}

static bool
is_beat(const struct fsck_note *note)
{
    return !strcmp(note->code, "beat-lost");
}

static bool
is_whole_now(struct repair *r, const struct fsck_note *note)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    const struct vmfs_disk_header *header = (const struct vmfs_disk_header *)data;
    uint64_t address = note->block << VMFS_BLOCK_SHIFT;
    struct slot_state state;
    int error = lun_read(r->fsck->queue, address, data, sizeof data);       /* not from the cache */
    if (error) {
        (void)fsck_is_lost(r->fsck, note->block, error);
        return false;
    }
    if (is_beat(note))
        return true;
    if (is_lock(note))
        return fsck_lock_is_whole(r->fsck, address, data);
    if (is_state(note))
        return !fsck_decode_state(r->fsck, (unsigned)((address - VMFS_STATE_OFFSET) / LOCK_PLACE_BYTES), data, &state);
    return !vmfs_block_check(&r->fsck->super, data, note->block, note->type, NULL) &&
           (note->owner == UINT64_MAX || note->owner == le64toh(header->owner));
}

/* Nothing is given up that looked damaged only once. */
static void
look_again(struct repair *r)
{
    if (MUTATE(FSCK_READS_ONCE))
        return;

    struct fsck *fsck = r->fsck;
    for (size_t i = 0; i < fsck->notes.count && !fsck->error; i++) {
        const struct fsck_note *note = repair_note(r, i);
        if ((!note->type && !is_lock(note) && !is_state(note) && !is_beat(note)) || !is_whole_now(r, note))
            continue;
        snprintf(fsck->result->why, sizeof fsck->result->why, "block %llu was damaged when it was read first, and is intact now",
                 (unsigned long long)note->block);
        fsck->error = BOT_ESTALE;
    }
}

/* One step that changes something; false: there is nothing left to do, or an error. */
static bool
mend(struct repair *r)
{
    static void (*const steps[])(struct repair *) = {
        repair_mirrors, repair_volume, repair_states, repair_slots, repair_groups, repair_chunks, repair_found_again,
        salvage_journals, repair_locks,
        repair_marks, salvage_room, salvage_inodes, repair_inodes, repair_epochs, repair_clones, repair_snapshots, repair_rollbacks,
        repair_queues, repair_dead_lists, repair_extents, salvage_snapshots, repair_claims, repair_directories, repair_lost,
        repair_counts, salvage_unchecked, salvage_hold, repair_leaks, repair_summaries, repair_enable_mirror,
    };
    uint64_t before = r->result->changes;
    bool clean = !r->fsck->notes.count && !before && !r->lost_journals;
    look_again(r);
    if (clean)
        salvage_unchecked(r);
    if (clean && r->result->changes == before)
        repair_enable_mirror(r);
    for (size_t i = 0; i < ARRAY_SIZE(steps) && !clean && !r->error && !r->fsck->error && r->result->changes == before; i++)
        steps[i](r);
    r->error = r->fsck->error ? r->fsck->error : r->error;
    return !r->error && r->result->changes != before;
}

static bool
all_slots_free(const struct fsck *fsck)
{
    for (unsigned i = 0; i < fsck->super.slot_count; i++)
        if (fsck_slot_is_taken(fsck, i))
            return false;
    return true;
}

/* The check does not see this, as repair_super() has cleared the mark in the plan. */
static void
tell_unfinished(struct repair *r)
{
    static const struct fsck_finding finding = {
        .severity = FSCK_ERROR,
        .code = "repair-unfinished",
        .text = "a repair was interrupted: the volume cannot be mounted until it is done",
    };

    r->result->before.errors++;
    r->options->check.finding(r->options->check.arg, &finding);
}

/* Checks what the plan so far would leave; the first time as the user's check. */
static int
look(struct repair *r, unsigned round)
{
    struct fsck_options *silent = &r->silent;
    struct fsck *fsck = r->fsck;
    struct lun *lun = fsck->lun;
    struct lun_queue *queue = fsck->queue;
    *silent = (struct fsck_options){ .finding = say_nothing, .joined = r->options->check.joined, .slot = r->options->check.slot };
    fsck_release(fsck);
    repair_forget_nodes(r);
    *fsck = (struct fsck){ .options = round ? silent : &r->options->check, .result = &r->result->after, .lun = lun,
                           .queue = queue, .repairing = round > 0, .was_interrupted = r->unfinished };
    int error = fsck_check(fsck);
    if (round == 0)
        r->result->before = r->result->after;
    if (round == 0 && r->unfinished)
        tell_unfinished(r);
    for (unsigned i = 0; !error && round == 0 && i < fsck->super.slot_count; i++)
        r->tokens[i] = fsck->state_valid[i] ? fsck->states[i].token : 0;
    if (!error && round == 0 && !all_slots_free(fsck))
        error = -EBUSY;
    return error;
}

static int
plan(struct repair *r)
{
    uint64_t least = UINT64_MAX;
    int error = 0;
    for (unsigned round = 0, idle = 0; idle < IDLE_MAX; round++, idle++) {
        error = look(r, round);
        uint64_t findings = r->result->after.errors + r->result->after.leaks;
        if (findings < least) {
            least = findings;
            idle = 0;
        }
        if (error || !mend(r))  /* even without findings: some steps have work that the check does not see */
            break;
    }
    if (error || r->error)
        return error ? error : r->error;

    salvage_report(r);
    return r->fsck->error;
}

/* --- carrying out ------------------------------------------------------------------------------------------------------------- */

/* In which order blocks are written: what is pointed to before what points to it, marks last. */
enum { TURN_DATA, TURN_NODES, TURN_SNAPSHOTS = TURN_NODES + VMFS_LEVEL_MAX + 1, TURN_INODES, TURN_MARKS, TURN_FIXED, TURN_LAST };

static unsigned
turn_of(const struct vmfs_super *super, uint64_t block, const void *data)
{
    const struct vmfs_disk_header *header = data;
    if (block == (VMFS_VOLUME_OFFSET >> VMFS_BLOCK_SHIFT) + 1)
        return TURN_DATA;       /* nothing may point into a group before it counts */
    if (block < VMFS_GROUPS_OFFSET >> VMFS_BLOCK_SHIFT)
        return TURN_FIXED;
    /* New locks, and the commit that ends a replay, make a journal void: its blocks must be at home first. */
    struct lock_record record;
    if (!lock_record_decode(data, block << VMFS_BLOCK_SHIFT, &record))
        return TURN_FIXED;
    if (journal_is_filler(data) || (le32toh(header->magic) == VMFS_MAGIC && le16toh(header->type) == VMFS_BLOCK_JOURNAL))
        return TURN_FIXED;      /* also in a twin, where a commit does not name its own place */
    if (vmfs_block_check(super, data, block, 0, NULL))
        return TURN_DATA;
    switch (le16toh(header->type)) {
    case VMFS_BLOCK_EXTENTS: return TURN_NODES + le16toh(((const struct vmfs_disk_node *)data)->level);
    case VMFS_BLOCK_SNAPSHOTS: return TURN_SNAPSHOTS;
    case VMFS_BLOCK_INODE: return TURN_INODES;
    case VMFS_BLOCK_CHUNK: case VMFS_BLOCK_BITMAP: case VMFS_BLOCK_CHUNKMAP: case VMFS_BLOCK_SUMMARY: return TURN_MARKS;
    default: return TURN_NODES;
    }
}

struct write_out {
    struct repair *r;
    struct repair_batch *batch;
    unsigned turn;
    uint32_t turns;             /* there is something for these: a bit each */
};

static int
write_block(void *arg, uint64_t block, const void *data)
{
    struct write_out *out = arg;
    const struct vmfs_super *super = &out->r->fsck->super;
    for (unsigned i = 0; i < VMFS_SUPER_COPIES; i++)
        if (block == vmfs_super_offset(i, super->size_bytes) >> VMFS_BLOCK_SHIFT)
            return 0;           /* written apart */
    unsigned turn = turn_of(super, block, data);
    out->turns |= 1u << turn;
    if (turn != out->turn)
        return 0;
    if (!vmfs_block_check(super, data, block, 0, NULL))
        return repair_batch_add(out->batch, data);
    return lun_write(out->r->lower, block << VMFS_BLOCK_SHIFT, data, VMFS_BLOCK_BYTES, false);
}

/* -EBUSY if a host has mounted the volume since the first check began, even if it has left again: the plan is out of date. */
static int
check_no_mount(struct repair *r)
{
    if (MUTATE(FSCK_MOUNTED_SINCE))
        return 0;

    uint8_t place[LOCK_PLACE_BYTES] __attribute__((aligned(4096)));
    const struct fsck_options *check = &r->options->check;
    for (unsigned slot = 0; slot < r->fsck->super.slot_count; slot++) {
        struct slot_state state;
        int error = lun_read(r->lower, VMFS_STATE_OFFSET + slot * (uint64_t)LOCK_PLACE_BYTES, place, sizeof place);
        if (error && error != BOT_EMEDIUM)
            return error;
        uint64_t token = error || fsck_decode_state(r->fsck, slot, place, &state) ? 0 : state.token;
        r->result->outdated = token != r->tokens[slot] && !(check->joined && check->slot == slot);
        if (r->result->outdated)
            return -EBUSY;
    }
    return 0;
}

/* The same for tools that take no slot: another repair, growth, mkfs. */
static int
check_same_super(struct repair *r)
{
    const struct vmfs_super *planned = &r->fsck->super;
    struct vmfs_super now;
    int error = vmfs_super_find(r->lower, r->fsck->lun->info.size_bytes, &now, NULL, NULL, 0);
    r->result->outdated = !error && (now.sequence > planned->sequence || memcmp(now.uuid, planned->uuid, sizeof now.uuid) != 0);
    return r->result->outdated ? -EBUSY : error;
}

static int
write_plan(struct repair *r, struct repair_batch *batch)
{
    struct vmfs_super super = r->fsck->super;
    struct write_out out = { .r = r, .batch = batch, .turns = 1u << TURN_DATA };
    super.incompat |= VMFS_INCOMPAT_REPAIR;
    int error = vmfs_super_write(r->lower, &super);
    /* A mount takes its slot and then reads the superblock, so at least one of the two sees the other. */
    if (!error && !r->unfinished)
        error = check_no_mount(r);
    if (!error && r->options->begin)
        error = r->options->begin(r->options->check.arg, &super);
    for (; out.turn < TURN_LAST && !error; out.turn++) {
        if (!(out.turns >> out.turn & 1))
            continue;
        error = overlay_each(r->fsck->queue, write_block, &out);
        if (!error)
            error = repair_batch_flush(batch);
    }
    if (!error)
        error = repair_write_mirrors(r);
    super.incompat &= ~VMFS_INCOMPAT_REPAIR;
    if (r->result->outdated && r->adds_mirror) {        /* nothing of it was written */
        super.incompat &= ~VMFS_INCOMPAT_MIRROR;
        super.mirror = (struct vmfs_mirror_layout){ 0 };
    }
    if (error && !r->result->outdated)
        return error;
    int cleared = vmfs_super_write(r->lower, &super);
    r->result->broken_off = cleared;
    return cleared ? cleared : error;
}

static int
carry_out(struct repair *r)
{
    struct repair_batch *batch = aligned_alloc(VMFS_BLOCK_BYTES, sizeof *batch);
    int error = batch ? check_same_super(r) : -ENOMEM;
    if (!error)
        error = check_no_mount(r);
    r->result->broken_off = !error;
    /* Torn blocks are restored on the LUN before their copies are cleared. */
    if (!error && r->unfinished)
        error = repair_restore_torn(r, &r->fsck->super, r->lower);
    if (!error && r->unfinished)
        error = lun_flush(r->lower);
    if (!error)
        error = repair_batch_begin(batch, r->lower);
    if (!error)
        error = write_plan(r, batch);
    free(batch);
    return error;
}

int
vmfs_repair(struct lun *lun, struct lun_queue *queue, const struct repair_options *options, struct repair_result *ret_result)
{
    struct fsck fsck = { .options = &options->check, .result = &ret_result->after };
    /* Locks and blocks change far less than 2^20 times a second: no sequence that counted up from 1 comes near this one. */
    struct repair r = { .options = options, .result = ret_result, .fsck = &fsck, .lower = queue,
                        .sequence = (uint64_t)time(NULL) << 20 | 1, .lost_journals = options->lost_journals };
    memset(ret_result, 0, sizeof *ret_result);
    int error = overlay_open(lun, queue, &fsck.lun, &fsck.queue);
    if (error)
        return error;
    error = repair_super(&r, fsck.lun, fsck.queue);
    if (!error)
        error = plan(&r);
    if (!error && ret_result->changes && options->agree(options->check.arg, ret_result)) {
        error = carry_out(&r);
        ret_result->done = !error;
    }
    fsck_release(&fsck);
    repair_forget_nodes(&r);
    fsck_blocks_clear(&r.rebuilt_chunks);
    fsck_blocks_clear(&r.outdated_lists);
    fsck_blocks_clear(&r.lost_snapshots);
    free(r.losses.items);
    free(r.names.items);
    overlay_close(fsck.lun, fsck.queue);
    return error;
}

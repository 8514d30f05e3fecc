/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The frame of the check: superblock, slots, journals, then the passes.  See fsck.h. */
#include "vmfs/fsck/fsck.h"

#include "base/clock.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "vmfs/fsck/fsck_beat.h"
#include "vmfs/fsck/fsck_mirror.h"
#include "vmfs/fsck/fsck_overlay.h"
#include "vmfs/fsck/fsck_private.h"
#include "vmfs/meta/replay.h"
#include "vmfs/format/super.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

void *
fsck_array_add(struct fsck *fsck, struct fsck_array *array, size_t item_bytes)
{
    if (array->count == array->room) {
        size_t room = array->room ? 2 * array->room : 64;
        void *items = reallocarray(array->items, room, item_bytes);
        if (!items) {
            fsck->error = -ENOMEM;
            return NULL;
        }
        array->items = items;
        array->room = room;
    }
    void *item = (uint8_t *)array->items + array->count++ * item_bytes;
    memset(item, 0, item_bytes);
    return item;
}

void
fsck_tell(struct fsck *fsck, enum fsck_severity severity, const char *code, uint64_t block, uint64_t inode,
          const char *format, ...)
{
    if (fsck->error)
        return;
    struct fsck_finding finding = { .severity = severity, .code = code, .block = block, .inode = inode };
    uint64_t max = fsck->options->findings_max ? fsck->options->findings_max : 1000;
    va_list args;
    struct fsck_note *note = severity == FSCK_NOTE ? NULL : fsck_array_add(fsck, &fsck->notes, sizeof *note);
    if (note)
        *note = (struct fsck_note){ .code = code, .block = block, .inode = inode };
    *(severity == FSCK_ERROR ? &fsck->result->errors : severity == FSCK_LEAK ? &fsck->result->leaks
                                                                             : &fsck->result->notes) += 1;
    if (fsck->told++ >= max)
        return;
    va_start(args, format);
    vsnprintf(finding.text, sizeof finding.text, format, args);
    va_end(args);
    fsck->options->finding(fsck->options->arg, &finding);
}

void
fsck_progress(struct fsck *fsck, unsigned pass, const char *what, uint64_t done, uint64_t total)
{
    if (fsck->options->progress)
        fsck->options->progress(fsck->options->arg, pass, what, done, total);
}

static bool
damaged(struct fsck *fsck, uint16_t type, uint64_t owner)
{
    if (!fsck->error) {
        struct fsck_note *note = (struct fsck_note *)fsck->notes.items + fsck->notes.count - 1;
        note->type = type;
        note->owner = owner;
    }
    return false;
}

bool
fsck_is_lost(struct fsck *fsck, uint64_t block, int error)
{
    if (error == BOT_EMEDIUM)
        return true;
    if (!fsck->error)
        snprintf(fsck->result->why, sizeof fsck->result->why, "block %llu cannot be read: %s", (unsigned long long)block,
                 bot_strerror(error));
    fsck->error = fsck->error ? fsck->error : error;
    return false;
}

int
fsck_read(struct fsck *fsck, uint64_t block, void *data)
{
    int error = fsck->error ? fsck->error : overlay_read(fsck->queue, block, data);
    if (error)
        (void)fsck_is_lost(fsck, block, error);
    return error;
}

bool
fsck_block(struct fsck *fsck, uint64_t block, uint16_t type, uint64_t owner, uint64_t inode, void *data)
{
    return fsck_block_is_good(fsck, fsck_read(fsck, block, data), block, type, owner, inode, data);
}

bool
fsck_block_is_good(struct fsck *fsck, int error, uint64_t block, uint16_t type, uint64_t owner, uint64_t inode, const void *data)
{
    const char *why = NULL;
    if (error && !fsck_is_lost(fsck, block, error))
        return false;
    if (error) {
        fsck_tell(fsck, FSCK_ERROR, "block-unreadable", block, inode, "%s block %llu cannot be read: %s",
                  vmfs_block_type_name(type), (unsigned long long)block, bot_strerror(error));
        return damaged(fsck, type, owner);
    }
    error = vmfs_block_check(&fsck->super, data, block, type, &why);
    if (error) {
        fsck_tell(fsck, FSCK_ERROR, "block-damaged", block, inode, "%s block %llu: %s%s%s", vmfs_block_type_name(type),
                  (unsigned long long)block, bot_strerror(error), why ? ": " : "", why ? why : "");
        return damaged(fsck, type, owner);
    }
    const struct vmfs_disk_header *header = data;
    if (owner != UINT64_MAX && le64toh(header->owner) != owner) {
        fsck_tell(fsck, FSCK_ERROR, "block-of-another", block, inode, "%s block %llu belongs to %llu, not to %llu",
                  vmfs_block_type_name(type), (unsigned long long)block, (unsigned long long)le64toh(header->owner),
                  (unsigned long long)owner);
        return damaged(fsck, type, owner);
    }
    return true;
}

bool
fsck_clusters_in_range(const struct fsck *fsck, uint64_t start, uint64_t length)
{
    uint64_t cluster_bytes = 1ull << fsck->super.cluster_shift;
    uint64_t first = VMFS_GROUPS_OFFSET / cluster_bytes;
    uint64_t end = first + fsck->groups_begun * fsck->super.group_clusters;
    return start >= first && length <= end - first && start <= end - length;
}

bool
fsck_item_in_range(const struct fsck *fsck, uint64_t block)
{
    uint64_t cluster = block / fsck->cluster_blocks;
    return block % fsck->cluster_blocks && fsck_clusters_in_range(fsck, cluster, 1);
}

static int
by_number(const void *a, const void *b)
{
    const struct fsck_inode *x = a, *y = b;
    return x->number < y->number ? -1 : x->number > y->number;
}

struct fsck_inode *
fsck_inode_find(const struct fsck *fsck, uint64_t number)
{
    struct fsck_inode key = { .number = number };
    if (!fsck->inodes.count)
        return NULL;
    return bsearch(&key, fsck->inodes.items, fsck->inodes.count, sizeof key, by_number);
}

static int
by_epoch(const void *a, const void *b)
{
    const struct fsck_clone *x = a, *y = b;
    return (x->epoch > y->epoch) - (x->epoch < y->epoch);
}

void
fsck_origins_first(struct fsck *fsck, void (*each)(void *arg, struct fsck_inode *inode), void *arg)
{
    struct fsck_inode *inodes = fsck->inodes.items;
    for (size_t i = 0; i < fsck->inodes.count && !fsck->error; i++)
        if (!inodes[i].origin)
            each(arg, &inodes[i]);

    size_t count = fsck->clones.count;
    if (!count)
        return;
    CLEANUP_FREE struct fsck_clone *clones = calloc(count, sizeof *clones);
    if (!clones) {
        fsck->error = -ENOMEM;
        return;
    }

    memcpy(clones, fsck->clones.items, count * sizeof *clones);
    qsort(clones, count, sizeof *clones, by_epoch);
    for (size_t i = 0; i < count && !fsck->error; i++)
        each(arg, clones[i].inode);
}

void
fsck_claim(struct fsck *fsck, const struct fsck_claim *claim)
{
    struct fsck_claim *to = fsck_array_add(fsck, &fsck->claims, sizeof *to);
    if (to)
        *to = *claim;
}

void
fsck_dangling(struct fsck *fsck, uint64_t number, uint64_t inode)
{
    struct fsck_item *to = fsck_array_add(fsck, &fsck->dangling, sizeof *to);
    if (to)
        *to = (struct fsck_item){ .block = number, .inode = inode };
}

void
fsck_refer(struct fsck *fsck, uint64_t block, uint64_t inode, enum fsck_claim_kind kind)
{
    struct fsck_item *to = fsck_array_add(fsck, &fsck->refs, sizeof *to);
    if (to)
        *to = (struct fsck_item){ .block = block, .inode = inode, .kind = (uint8_t)kind };
}

static size_t
place_in(const struct fsck_blocks *blocks, uint64_t block)
{
    size_t at = (size_t)(block * 0x9e3779b97f4a7c15ull >> 20) & (blocks->room - 1);
    while (blocks->table[at] && blocks->table[at] != block)
        at = (at + 1) & (blocks->room - 1);
    return at;
}

static int
make_room(struct fsck_blocks *blocks)
{
    struct fsck_blocks bigger = { .count = blocks->count, .room = blocks->room ? 2 * blocks->room : 1024 };
    bigger.table = calloc(bigger.room, sizeof *bigger.table);
    if (!bigger.table)
        return -ENOMEM;
    for (size_t i = 0; i < blocks->room; i++)
        if (blocks->table[i])
            bigger.table[place_in(&bigger, blocks->table[i])] = blocks->table[i];
    free(blocks->table);
    *blocks = bigger;
    return 0;
}

bool
fsck_blocks_has(const struct fsck_blocks *blocks, uint64_t block)
{
    return blocks->count && blocks->table[place_in(blocks, block)];
}

void
fsck_blocks_clear(struct fsck_blocks *blocks)
{
    free(blocks->table);
    *blocks = (struct fsck_blocks){ 0 };
}

bool
fsck_is_new(struct fsck *fsck, uint64_t block)
{
    return fsck_blocks_add(fsck, &fsck->walked, block);
}

bool
fsck_blocks_add(struct fsck *fsck, struct fsck_blocks *blocks, uint64_t block)
{
    if (2 * blocks->count >= blocks->room && make_room(blocks)) {
        fsck->error = -ENOMEM;
        return false;
    }
    size_t at = place_in(blocks, block);
    if (blocks->table[at])
        return false;
    blocks->table[at] = block;
    blocks->count++;
    return true;
}

void
fsck_list(struct fsck *fsck, uint64_t head, uint64_t tail, uint64_t entries, uint64_t owner, uint64_t inode,
          fsck_run *run, void *arg)
{
    struct vmfs_disk_list list __attribute__((aligned(4096)));
    uint64_t found = 0, last = 0;
    for (uint64_t block = head; block; block = le64toh(list.next)) {
        bool good = fsck_item_in_range(fsck, block);
        if (good) {
            fsck_refer(fsck, block, inode, FSCK_CLAIM_FIXED);
            if (!fsck_block(fsck, block, VMFS_BLOCK_LIST, owner, inode, &list))
                return;
        }
        if (!good || !fsck_is_new(fsck, block)) {
            fsck_tell(fsck, FSCK_ERROR, "list-broken", block, inode, "list of %llu leads to block %llu, which cannot be part of it",
                      (unsigned long long)owner, (unsigned long long)block);
            return;
        }
        last = block;
        uint32_t first = le32toh(list.first), count = le32toh(list.count);
        found += count - first;
        for (uint32_t i = first; i < count; i++)
            run(fsck, &list.run[i], owner, arg);
    }
    if ((found != entries && entries != UINT64_MAX) || (last != tail && tail != UINT64_MAX))
        fsck_tell(fsck, FSCK_ERROR, "list-count", head, inode,
                  "list of %llu has %llu entries and ends in block %llu; %llu and %llu are recorded",
                  (unsigned long long)owner, (unsigned long long)found, (unsigned long long)last, (unsigned long long)entries,
                  (unsigned long long)tail);
}

/* --- pass 1 ---------------------------------------------------------------------------------------------------------------- */

static void
check_super_copies(struct fsck *fsck)
{
    uint8_t first[VMFS_BLOCK_BYTES] __attribute__((aligned(4096))), data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    const uint64_t offsets[] = { VMFS_SUPER0_OFFSET, VMFS_SUPER1_OFFSET, fsck->super.super2_offset };
    bool have_first = false;
    for (size_t i = 0; i < ARRAY_SIZE(offsets); i++) {
        uint64_t block = offsets[i] >> VMFS_BLOCK_SHIFT;
        if (!fsck_block(fsck, block, VMFS_BLOCK_SUPER, 0, 0, data))
            continue;
        /* Address and checksum differ from copy to copy. */
        struct vmfs_disk_header *header = (struct vmfs_disk_header *)data;
        header->block = 0;
        header->crc = 0;
        if (!have_first)
            memcpy(first, data, sizeof first);
        else if (memcmp(first, data, sizeof first))
            fsck_tell(fsck, FSCK_ERROR, "super-differs", block, 0, "copy %zu of the superblock differs from the first", i);
        have_first = true;
    }
}

static void
check_volume_block(struct fsck *fsck)
{
    struct vmfs_disk_volume volume[VMFS_BLOCK_BYTES / sizeof(struct vmfs_disk_volume)] __attribute__((aligned(4096)));
    _Static_assert(sizeof volume <= VMFS_BLOCK_BYTES, "fits");
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    fsck_lock(fsck, VMFS_VOLUME_OFFSET);
    if (!fsck_block(fsck, (VMFS_VOLUME_OFFSET >> VMFS_BLOCK_SHIFT) + 1, VMFS_BLOCK_VOLUME, 0, 0, data)) {
        fsck->groups_begun = fsck->super.group_count;
        return;
    }
    memcpy(volume, data, sizeof volume[0]);
    fsck->groups_begun = le64toh(volume[0].groups_begun);
}

bool
fsck_slot_is_taken(const struct fsck *fsck, unsigned slot)
{
    bool ours = fsck->options->joined && fsck->options->slot == slot;
    return fsck->state_valid[slot] && fsck->states[slot].state != LOCK_SLOT_FREE && !ours;
}

int
fsck_decode_state(const struct fsck *fsck, unsigned slot, const uint8_t place[LOCK_PLACE_BYTES], struct slot_state *ret_state)
{
    int error = slot_state_decode(place, (uint16_t)slot, fsck->super.volume_key, ret_state);
    for (size_t byte = LOCK_RECORD_BYTES; !error && byte < LOCK_PLACE_BYTES; byte++)
        if (place[byte])
            error = BOT_ECORRUPT;
    return error;
}

/* Reads the STATE of 'slot', which other hosts may change at any moment: not from the cache. */
static void
check_state(struct fsck *fsck, unsigned slot)
{
    uint8_t place[LOCK_PLACE_BYTES] __attribute__((aligned(4096)));
    uint64_t offset = VMFS_STATE_OFFSET + slot * (uint64_t)LOCK_PLACE_BYTES, block = offset >> VMFS_BLOCK_SHIFT;
    int error = fsck->error ? fsck->error : lun_read(fsck->queue, offset, place, sizeof place);
    if (error)
        (void)fsck_is_lost(fsck, block, error);
    else
        error = fsck_decode_state(fsck, slot, place, &fsck->states[slot]);
    fsck->state_valid[slot] = !error;
    if (error)
        fsck_tell(fsck, FSCK_ERROR, "slot-damaged", block, 0, "STATE of slot %u: %s", slot, bot_strerror(error));
}

static void
read_beat(struct fsck *fsck, unsigned slot, struct fsck_beat *ret_beat)
{
    int error = fsck->error ? fsck->error : fsck_beat_read(fsck->queue, &fsck->super, slot, ret_beat);
    if (error) {
        (void)fsck_is_lost(fsck, (VMFS_BEAT_OFFSET >> VMFS_BLOCK_SHIFT) + slot, error);
        *ret_beat = (struct fsck_beat){ 0 };
    }
}

/* Looks at the BEAT of 'slot'.  Returns whether a host may be there: with a STATE that cannot be read nobody knows. */
static bool
check_beat(struct fsck *fsck, unsigned slot, struct fsck_beat *ret_beat)
{
    if (fsck->options->joined && fsck->options->slot == slot)
        return false;
    read_beat(fsck, slot, ret_beat);
    if (ret_beat->lost)
        fsck_tell(fsck, FSCK_ERROR, "beat-lost", (VMFS_BEAT_OFFSET >> VMFS_BLOCK_SHIFT) + slot, 0, "BEAT of slot %u: %s", slot,
                  bot_strerror(BOT_EMEDIUM));
    return fsck->state_valid[slot] ? fsck_slot_is_taken(fsck, slot) : ret_beat->used;
}

/* Reads all STATEs.  Returns -EBUSY if a host is there: its BEAT moves. */
static int
check_slots(struct fsck *fsck)
{
    struct fsck_beat before[VMFS_SLOTS_MAX], now;
    bool watched[VMFS_SLOTS_MAX] = { false }, any = false;
    for (unsigned i = 0; i < fsck->super.slot_count; i++) {
        check_state(fsck, i);
        watched[i] = check_beat(fsck, i, &before[i]);
        any = any || watched[i];
    }
    if (!any || fsck->repairing || fsck->error)
        return fsck->error;
    clock_sleep_ms(2 * fsck->super.beat_interval_ms + 200);
    for (unsigned i = 0; i < fsck->super.slot_count; i++) {
        if (!watched[i])
            continue;
        read_beat(fsck, i, &now);
        if (!fsck_beat_moved(&before[i], &now))
            continue;
        fsck_tell(fsck, FSCK_NOTE, "in-use", 0, 0, "host %s has the volume mounted (slot %u)",
                  fsck->state_valid[i] ? fsck->states[i].host_name : "(its STATE cannot be read)", i);
        if (!fsck->options->even_in_use && !MUTATE(FSCK_MOUNTED))
            return -EBUSY;
    }
    return fsck->error;
}

/* --- pass 2 ---------------------------------------------------------------------------------------------------------------- */

/* A journal that cannot be replayed: it is damaged, or the LUN does not answer. */
static void
tell_journal(struct fsck *fsck, const struct slot_state *state, int error, const char *why)
{
    uint64_t block = state->journal_offset >> VMFS_BLOCK_SHIFT;
    bool damaged = error <= BOT_ECHECKSUM && error >= BOT_ECORRUPT;
    if (damaged || fsck_is_lost(fsck, block, error))
        fsck_tell(fsck, FSCK_ERROR, "journal-damaged", block, 0, "journal of slot %u (host %s) cannot be replayed: %s", state->slot,
                  state->host_name, why[0] ? why : bot_strerror(error));
}

static void
replay_journals(struct fsck *fsck)
{
    for (unsigned i = 0; i < fsck->super.slot_count && !fsck->error; i++) {
        const struct slot_state *state = &fsck->states[i];
        if (!fsck_slot_is_taken(fsck, i) || !state->journal_bytes)
            continue;
        fsck_progress(fsck, 2, "journals", i, fsck->super.slot_count);
        struct lock_slot_info info = { .state = state->state, .generation = state->generation,
                                       .incarnation = state->incarnation, .journal_offset = state->journal_offset,
                                       .journal_bytes = state->journal_bytes };
        char why[256] = "";
        struct vmfs_replay_report report;
        /* A repair replays only journals that have lost their STATE, and the same damage may have hit their locks. */
        unsigned trust = VMFS_TRUST_END | (fsck->repairing ? VMFS_TRUST_LOCKS : 0);
        int error = vmfs_replay_trusting(fsck->queue, &fsck->super, i, &info, trust, &report, why, sizeof why);
        if (error) {
            tell_journal(fsck, state, error, why);
            continue;
        }
        if (report.is_incomplete)
            fsck_tell(fsck, FSCK_ERROR, "journal-damaged", state->journal_offset >> VMFS_BLOCK_SHIFT, 0,
                      "journal of slot %u (host %s) is damaged: changes may be lost", i, state->host_name);
        fsck->result->journals_replayed++;
        fsck_tell(fsck, FSCK_NOTE, "journal", 0, 0,
                  "host %s did not leave the volume cleanly; its journal was replayed in memory (the next mount replays it on disk)",
                  state->host_name);
    }
}

/* --- the whole --------------------------------------------------------------------------------------------------------------- */

void
fsck_release(struct fsck *fsck)
{
    for (uint64_t i = 0; i < fsck->groups_begun; i++) {
        if (fsck->bitmaps)
            free(fsck->bitmaps[i]);
        if (fsck->chunkmaps)
            free(fsck->chunkmaps[i]);
        if (fsck->seen)
            free(fsck->seen[i]);
    }
    free(fsck->seen);
    free(fsck->bitmaps);
    free(fsck->chunkmaps);
    free(fsck->inodes.items);
    free(fsck->inode_chunks.items);
    free(fsck->clones.items);
    free(fsck->epochs.items);
    free(fsck->nodes.items);
    free(fsck->refs.items);
    free(fsck->walked.table);
    free(fsck->dead_inodes.items);
    free(fsck->claims.items);
    free(fsck->notes.items);
    free(fsck->dangling.items);
    free(fsck->broken.items);
}

static int
run_passes(struct fsck *fsck)
{
    fsck_progress(fsck, 1, "superblock and slots", 0, 1);
    check_super_copies(fsck);
    int error = check_slots(fsck);
    if (error)
        return error;
    replay_journals(fsck);
    fsck_fixed_mirrors(fsck);
    check_volume_block(fsck);
    fsck_mirrors(fsck);
    fsck->bitmaps = calloc(fsck->groups_begun + 1, sizeof *fsck->bitmaps);
    fsck->chunkmaps = calloc(fsck->groups_begun + 1, sizeof *fsck->chunkmaps);
    fsck->seen = calloc(fsck->groups_begun + 1, sizeof *fsck->seen);
    if (!fsck->bitmaps || !fsck->chunkmaps || !fsck->seen)
        return -ENOMEM;
    void (*const passes[])(struct fsck *) = { fsck_groups, fsck_inodes, fsck_directories, fsck_slots_space, fsck_compare };
    for (size_t i = 0; i < ARRAY_SIZE(passes) && !fsck->error; i++) {
        passes[i](fsck);
        if (i == 0 && fsck->inodes.count)
            qsort(fsck->inodes.items, fsck->inodes.count, sizeof(struct fsck_inode), by_number);
    }
    return fsck->error;
}

int
fsck_judge_super(const struct vmfs_super *super, const struct lun_info *info, char *why, size_t why_size)
{
    struct vmfs_super finished = *super;
    bool read_only;

    finished.incompat &= ~(VMFS_INCOMPAT_REPAIR | VMFS_INCOMPAT_RESIGN);
    int error = vmfs_super_judge(&finished, info, &read_only, why, why_size);
    return error == BOT_EIDENTITY ? 0 : error;
}

int
fsck_check(struct fsck *fsck)
{
    char why[256] = "";
    memset(fsck->result, 0, sizeof *fsck->result);
    int error = vmfs_super_find(fsck->queue, fsck->lun->info.size_bytes, &fsck->super, NULL, why, sizeof why);
    bool unfinished = !error && fsck->super.incompat & VMFS_INCOMPAT_REPAIR;
    fsck->was_interrupted |= unfinished;
    if (unfinished)
        fsck->super.incompat &= ~VMFS_INCOMPAT_REPAIR;
    if (!error)
        error = fsck_judge_super(&fsck->super, &fsck->lun->info, why, sizeof why);
    if (unfinished)
        fsck_tell(fsck, FSCK_ERROR, "repair-unfinished", 0, 0, "a repair was interrupted: the volume cannot be mounted until it is done");
    if (error) {
        fsck_tell(fsck, FSCK_ERROR, "super-unusable", 0, 0, "%s", why);
        fsck->result->no_volume = true;
        return error;
    }
    fsck->group_bytes = (uint64_t)fsck->super.group_clusters << fsck->super.cluster_shift;
    fsck->cluster_blocks = 1u << (fsck->super.cluster_shift - VMFS_BLOCK_SHIFT);
    snprintf(fsck->result->label, sizeof fsck->result->label, "%s", fsck->super.label);
    return run_passes(fsck);
}

int
vmfs_fsck(struct lun *lun, struct lun_queue *queue, const struct fsck_options *options, struct fsck_result *ret_result)
{
    struct fsck fsck = { .options = options, .result = ret_result };
    memset(ret_result, 0, sizeof *ret_result);
    int error = overlay_open(lun, queue, &fsck.lun, &fsck.queue);
    if (error)
        return error;
    error = fsck_check(&fsck);
    fsck_release(&fsck);
    overlay_close(fsck.lun, fsck.queue);
    return error;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Repair of what stands at fixed places: superblock, volume block, slots, and of locks. */
#include "vmfs/fsck/repair_private.h"

#include "base/scope.h"

#include "vmfs/format/bits.h"
#include "vmfs/meta/journal_survey.h"
#include "vmfs/format/super.h"
#include "vmfs/fsck/repair_safe.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

/* --- superblock ------------------------------------------------------------------------------------------------------------- */

struct candidate {
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    struct vmfs_super super;
    unsigned votes;
};

/* Reads the copy at 'offset' if it is a valid one, and counts who says the same. */
static unsigned
add_candidate(struct repair *r, uint64_t lun_bytes, uint64_t offset, struct candidate *to, unsigned count)
{
    struct candidate *new = &to[count];
    struct vmfs_disk_header *header = (struct vmfs_disk_header *)new->data;
    if (offset > lun_bytes - VMFS_BLOCK_BYTES || fsck_read(r->fsck, offset >> VMFS_BLOCK_SHIFT, new->data) ||
        vmfs_block_check(NULL, new->data, offset >> VMFS_BLOCK_SHIFT, VMFS_BLOCK_SUPER, NULL))
        return count;
    vmfs_super_decode(new->data, &new->super);
    header->block = 0;          /* address and checksum differ from copy to copy */
    header->crc = 0;
    for (unsigned i = 0; i < count; i++)
        if (!memcmp(to[i].data, new->data, sizeof new->data)) {
            to[i].votes++;
            return count;
        }
    new->votes = 1;
    return count + 1;
}

/* Chooses the youngest copy, of several what most say, and lets all copies say it.  Nothing is done if none is whole: the check
 * tells that. */
int
repair_super(struct repair *r, struct lun *lun, struct lun_queue *queue)
{
    struct candidate candidates[VMFS_SUPER_COPIES + 1];
    uint64_t bytes = lun->info.size_bytes, last = ROUND_DOWN(bytes, (uint64_t)VMFS_MIB) - VMFS_MIB;
    if (bytes < VMFS_GROUPS_OFFSET)
        return 0;
    unsigned count = add_candidate(r, bytes, VMFS_SUPER0_OFFSET, candidates, 0);
    count = add_candidate(r, bytes, VMFS_SUPER1_OFFSET, candidates, count);
    uint64_t third = count ? candidates[count - 1].super.super2_offset : last;
    count = add_candidate(r, bytes, third, candidates, count);
    if (third != last)
        count = add_candidate(r, bytes, last, candidates, count);
    if (r->fsck->error)
        return r->fsck->error;
    const struct candidate *best = candidates;
    for (unsigned i = 1; i < count; i++)
        if (candidates[i].super.sequence > best->super.sequence ||
            (candidates[i].super.sequence == best->super.sequence && candidates[i].votes > best->votes))
            best = &candidates[i];
    bool unfinished = count && best->super.incompat & VMFS_INCOMPAT_REPAIR;
    if (!count || (best->votes == VMFS_SUPER_COPIES && !unfinished))
        return 0;
    struct vmfs_super super = best->super;
    super.incompat &= ~VMFS_INCOMPAT_REPAIR;
    for (unsigned i = 0; i < VMFS_SUPER_COPIES; i++) {
        uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
        uint64_t offset = vmfs_super_offset(i, super.size_bytes);
        vmfs_super_encode(&super, offset, data);
        int error = lun_write(queue, offset, data, sizeof data, false);
        if (error)
            return error;
    }
    if (unfinished)
        repair_did(r, false, "unfinished", 0, "an interrupted repair is completed");
    else
        repair_did(r, false, "superblock", 0, "all copies of the superblock are made equal: what %u of them say", best->votes);
    r->unfinished = unfinished;
    if (unfinished)
        r->lost_journals = UINT64_MAX;          /* only the interrupted repair knew which */
    return unfinished ? repair_restore_torn(r, &super, queue) : 0;
}

/* --- volume block ----------------------------------------------------------------------------------------------------------- */

/* How many blocks of the head of 'group' are whole. */
static unsigned
whole_blocks(struct repair *r, uint64_t group)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    const struct vmfs_super *super = &r->fsck->super;
    unsigned found = repair_get(r, vmfs_group_block(super, group, VMFS_GROUP_BITMAP), VMFS_BLOCK_BITMAP, data);
    found += repair_get(r, vmfs_group_block(super, group, VMFS_GROUP_SUMMARY), VMFS_BLOCK_SUMMARY, data);
    return found + repair_get(r, vmfs_group_block(super, group, VMFS_GROUP_CHUNKMAP), VMFS_BLOCK_CHUNKMAP, data);
}

/* Whether anything says that 'group' was begun: its head, or something that leads into it. */
static bool
is_begun(struct repair *r, uint64_t group)
{
    const struct fsck *fsck = r->fsck;
    const uint8_t *seen = group < fsck->groups_begun ? fsck->seen[group] : NULL;
    uint32_t end = fsck->super.group_clusters - vmfs_mirror_hosted(&fsck->super, group);
    return whole_blocks(r, group) > 0 || (seen && bits_find(seen, 1, end, true) < end);     /* the first one is its head */
}

static bool
any_head_is_left(struct repair *r, uint64_t groups)
{
    for (uint64_t group = 0; group < groups; group++)
        if (whole_blocks(r, group) > 0)
            return true;
    return false;
}

/* Groups are begun one after the other, each written whole before it is counted. */
void
repair_volume(struct repair *r)
{
    struct fsck *fsck = r->fsck;
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    struct vmfs_disk_volume *volume = (struct vmfs_disk_volume *)data;
    uint64_t block = (VMFS_VOLUME_OFFSET >> VMFS_BLOCK_SHIFT) + 1, begun = fsck->super.group_count;
    bool whole = repair_get(r, block, VMFS_BLOCK_VOLUME, data);
    if (whole)
        begun = le64toh(volume->groups_begun);
    while (whole && begun < fsck->super.group_count && whole_blocks(r, begun) == 3)
        begun++;
    while (!whole && begun > 0 && !is_begun(r, begun - 1))
        begun--;
    if (!whole && !any_head_is_left(r, begun))          /* any group may hold data then, also beyond the journals */
        begun = vmfs_groups_usable(&fsck->super);
    if (whole && begun == le64toh(volume->groups_begun))
        return;
    if (!whole)
        repair_new(r, block, VMFS_BLOCK_VOLUME, 0, data);
    volume->groups_begun = htole64(begun);
    repair_put(r, block, data);
    repair_did(r, false, "volume-block", 0, "the volume block is rebuilt: %llu groups are initialized", (unsigned long long)begun);
}

/* --- slots -------------------------------------------------------------------------------------------------------------------- */

static void
put_state(struct repair *r, const struct slot_state *state)
{
    uint8_t place[LOCK_PLACE_BYTES] __attribute__((aligned(4096))) = { 0 };
    slot_state_encode(state, place);
    repair_write(r, VMFS_STATE_OFFSET + state->slot * (uint64_t)LOCK_PLACE_BYTES, place, sizeof place);
}

/* Above any that 'slot' has had.  The check has not seen the locks of unused inodes, nor those of chunks that are yet to be found; but on
 * average a slot is not used anew every minute. */
static uint32_t
generation_floor(const struct repair *r, unsigned slot)
{
    uint32_t minutes = (uint32_t)((r->sequence >> 20) / 60);
    return MAX_OF(r->fsck->generations[slot], minutes);
}

/* A free STATE with a generation that neither its heartbeat nor any lock names. */
static void
make_state(struct repair *r, unsigned slot)
{
    uint8_t place[LOCK_PLACE_BYTES] __attribute__((aligned(4096)));
    struct slot_state state;
    struct slot_beat beat;
    uint32_t generation = generation_floor(r, slot);
    repair_read(r, (VMFS_BEAT_OFFSET >> VMFS_BLOCK_SHIFT) + slot, place);
    if (!slot_beat_decode(place, (uint16_t)slot, r->fsck->super.volume_key, &beat))
        generation = MAX_OF(generation, beat.generation);
    slot_state_init(&state, (uint16_t)slot, r->fsck->super.volume_key);
    state.generation = slot_generation_next(slot_generation_next(generation));
    state.token = r->sequence;
    put_state(r, &state);
    r->lost_journals |= 1ull << slot;           /* until it is found and replayed */
    repair_did(r, false, "slot-state", 0, "STATE of slot %u is rebuilt, free", slot);
}

/* Whether the place of its journal cannot be right: it is out of range, or it is said to be where something else is and nothing
 * there is of a journal. */
static bool
journal_misplaced(struct repair *r, const struct slot_state *state)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    const struct vmfs_super *super = &r->fsck->super;
    uint64_t cluster = state->journal_offset >> super->cluster_shift;
    uint64_t count = ROUND_UP(state->journal_bytes, 1ull << super->cluster_shift) >> super->cluster_shift;
    if (!state->journal_bytes)
        return false;
    if (!vmfs_clusters_are_valid(super, cluster, count) || state->journal_offset != cluster << super->cluster_shift)
        return true;
    return repair_found(r, "cluster-used-twice", 0) &&
           !repair_get(r, state->journal_offset >> VMFS_BLOCK_SHIFT, VMFS_BLOCK_JOURNAL, data);
}

static void
forget_journal(struct repair *r, unsigned slot)
{
    struct slot_state state = r->fsck->states[slot];
    state.journal_offset = state.journal_bytes = 0;
    put_state(r, &state);
    repair_did(r, false, "journal-place", 0, "slot %u: the location of its journal is invalid and is cleared", slot);
}

/* BEATs that the array has lost.  Whoever has the slot next writes its own there; until then all others read this one. */
static void
repair_beats(struct repair *r)
{
    const uint8_t place[LOCK_PLACE_BYTES] __attribute__((aligned(4096))) = { 0 };
    for (size_t i = 0; i < r->fsck->notes.count; i++) {
        const struct fsck_note *note = repair_note(r, i);
        unsigned slot = (unsigned)(note->block - (VMFS_BEAT_OFFSET >> VMFS_BLOCK_SHIFT));
        if (strcmp(note->code, "beat-lost") || fsck_slot_is_taken(r->fsck, slot))
            continue;
        repair_write(r, note->block << VMFS_BLOCK_SHIFT, place, sizeof place);
        repair_did(r, false, "slot-beat", 0, "BEAT of slot %u is rewritten, empty", slot);
    }
}

/* The repair has joined by a STATE whose record is whole, so only the rest of its place is damaged. */
static void
clean_own_state(struct repair *r, unsigned slot)
{
    put_state(r, &r->fsck->states[slot]);
    repair_did(r, false, "slot-state", 0, "the unused part of the STATE of slot %u is cleared", slot);
}

void
repair_states(struct repair *r)
{
    const struct fsck *fsck = r->fsck;
    repair_beats(r);
    for (unsigned i = 0; i < fsck->super.slot_count; i++) {
        bool own = fsck->options->joined && fsck->options->slot == i && fsck->states[i].state == LOCK_SLOT_ACTIVE;
        if (!fsck->state_valid[i] && own) {
            clean_own_state(r, i);
        } else if (!fsck->state_valid[i]) {
            make_state(r, i);
        } else if (fsck_slot_is_taken(fsck, i)) {
            /* By repair_journal(): the check has just replayed it. */
            struct slot_state state = slot_state_freed(&fsck->states[i], r->sequence);
            state.generation = MAX_OF(state.generation, slot_generation_next(generation_floor(r, i)));
            put_state(r, &state);
            bool lost = repair_found(r, "journal-damaged", 0);
            if (!lost)
                r->lost_journals &= ~(1ull << i);
            repair_did(r, lost, "journal", 0, lost ? "the journal of slot %u, which cannot be read, is skipped"
                                                   : "the journal of slot %u is replayed", i);
        } else if (fsck->states[i].state == LOCK_SLOT_FREE && journal_misplaced(r, &fsck->states[i])) {
            forget_journal(r, i);
        }
    }
}

/* Gives a journal back to its slot, if that has lost its STATE. */
static bool
restore_journal(struct repair *r, const struct journal_place *place)
{
    const struct fsck *fsck = r->fsck;
    unsigned slot = place->slot;
    if (slot >= fsck->super.slot_count || !fsck->state_valid[slot] || fsck->states[slot].state != LOCK_SLOT_FREE ||
        fsck->states[slot].journal_bytes || place->bytes % VMFS_MIB || place->bytes > VMFS_JOURNAL_BYTES_MAX ||
        !vmfs_clusters_are_valid(&fsck->super, place->offset >> fsck->super.cluster_shift, place->bytes >> fsck->super.cluster_shift))
        return false;
    struct slot_state state = fsck->states[slot];
    state.generation = place->generation;
    if (!slot_state_is_valid(&state) || state.generation == SLOT_GENERATION_MAX)
        return false;
    state = slot_state_joined(&state, fsck->super.uuid, "repair", r->sequence);
    state.journal_offset = place->offset;
    state.journal_bytes = place->bytes;
    if (!slot_state_is_valid(&state))
        return false;
    put_state(r, &state);
    repair_did(r, false, "journal-place", 0, "the journal of slot %u is found again", slot);
    return true;
}

bool
repair_journal(struct repair *r, uint64_t cluster, const void *data)
{
    const struct vmfs_super *super = &r->fsck->super;
    struct journal_anchor anchor;
    return !journal_anchor_parse(vmfs_super_made_as(super), cluster << super->cluster_shift, data, &anchor) && !anchor.is_twin &&
           restore_journal(r, &anchor.place);
}

/* Whether nothing that was found uses the clusters of 'place'. */
static bool
is_unclaimed(const struct fsck *fsck, const struct journal_place *place)
{
    uint64_t cluster = place->offset >> fsck->super.cluster_shift, count = place->bytes >> fsck->super.cluster_shift;
    if (place->offset % VMFS_MIB || !fsck_clusters_in_range(fsck, cluster, count))
        return false;
    uint64_t group = vmfs_group_of_cluster(&fsck->super, cluster);
    uint32_t from = (uint32_t)(cluster - vmfs_group_first_cluster(&fsck->super, group)), to = from + (uint32_t)count;
    return fsck->seen[group] && bits_find(fsck->seen[group], from, to, true) == to;
}

struct twins {
    uint64_t *offsets;
    struct journal_place places[VMFS_SLOTS_MAX];
};

/* Keeps the youngest twin of each slot: that of an earlier life may have been freed and not overwritten. */
static bool
note_twin(void *arg, uint64_t twin, const struct journal_anchor *anchor)
{
    struct twins *twins = arg;
    unsigned slot = anchor->place.slot;
    if (slot < VMFS_SLOTS_MAX && anchor->place.generation > twins->places[slot].generation) {
        twins->places[slot] = anchor->place;
        twins->offsets[slot] = twin;
    }
    return false;
}

void
repair_journals_by_twins(struct repair *r)
{
    const struct fsck *fsck = r->fsck;
    struct twins twins = { .offsets = r->twins };
    if (!r->lost_journals)
        return;
    r->error = journal_twins_find(fsck->queue, &fsck->super, fsck->groups_begun, note_twin, &twins);
    for (unsigned slot = 0; slot < fsck->super.slot_count && !r->error; slot++) {
        const struct journal_place *place = &twins.places[slot];
        bool is_of_last_life = r->twins[slot] && place->generation >= fsck->generations[slot];      /* a later one may have had none */
        if (r->lost_journals >> slot & 1 && is_of_last_life && is_unclaimed(fsck, place))
            (void)restore_journal(r, place);
    }
}

void
repair_slots(struct repair *r)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    for (size_t i = 0; i < r->fsck->notes.count; i++) {
        const struct fsck_note *note = repair_note(r, i);
        if (note->type != VMFS_BLOCK_SLOT)
            continue;
        uint64_t slot = note->block - (VMFS_SLOT_OFFSET >> VMFS_BLOCK_SHIFT);
        repair_new(r, note->block, VMFS_BLOCK_SLOT, slot, data);
        repair_put(r, note->block, data);
        repair_did(r, false, "slot-block", 0, "the block of slot %llu is rebuilt: its pending frees are applied",
                   (unsigned long long)slot);
    }
}

/* What is to be freed, and the chain of orphans, are found again as what nothing refers to. */
void
repair_queues(struct repair *r)
{
    static const char *const codes[] = { "queue-birth", "queue-range", "queue-inode", "inode-queued", "reserve-count",
                                         "orphan-chain",
                                         "orphan-count" };
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    struct vmfs_disk_slot *root = (struct vmfs_disk_slot *)data;
    const struct fsck_claim *a, *b;
    bool bad = repair_conflict(r, &a, &b) && (a->kind == FSCK_CLAIM_QUEUE || b->kind == FSCK_CLAIM_QUEUE);
    for (size_t i = 0; i < ARRAY_SIZE(codes); i++)
        bad = bad || repair_found(r, codes[i], 0);
    for (size_t i = 0; i < r->fsck->notes.count && !bad; i++) {
        const struct fsck_note *note = repair_note(r, i);
        bad = !note->inode && (note->type == VMFS_BLOCK_LIST || !strncmp(note->code, "list-", 5));
    }
    for (unsigned slot = 0; bad && slot < r->fsck->super.slot_count; slot++) {
        uint64_t block = (VMFS_SLOT_OFFSET >> VMFS_BLOCK_SHIFT) + slot;
        if (!repair_get(r, block, VMFS_BLOCK_SLOT, data) || (!root->queue_head && !root->reserve_head && !root->orphan_head &&
                                                             !root->orphan_count && !root->reserve_clusters))
            continue;
        memset(data + sizeof root->header, 0, sizeof data - sizeof root->header);
        repair_put(r, block, data);
        repair_did(r, false, "free-queue", 0, "slot %u: its lists of what is to be freed are dropped; it is freed at once", slot);
    }
}

/* --- locks -------------------------------------------------------------------------------------------------------------------- */

void
repair_make_lock(struct repair *r, uint64_t address, enum lock_kind kind)
{
    uint8_t place[LOCK_PLACE_BYTES] __attribute__((aligned(4096))) = { 0 };
    struct lock_record record;
    lock_record_init(&record, address, kind);
    record.sequence = r->sequence;
    lock_record_encode(&record, place);
    repair_write(r, address, place, sizeof place);
}

/* Whether the lock of inode 'number' said who was to run a guest. */
static bool
holds_only_wanted(const struct repair *r, uint64_t number)
{
    const struct fsck_inode *inode = fsck_inode_find(r->fsck, number);
    return inode && inode->flags & VMFS_INODE_GUEST_RUN && !inode->has_wanted_copy;
}

void
repair_locks(struct repair *r)
{
    for (size_t i = 0; i < r->fsck->notes.count; i++) {
        const struct fsck_note *note = repair_note(r, i);
        if (strncmp(note->code, "lock-", 5))
            continue;
        uint64_t address = note->block << VMFS_BLOCK_SHIFT;
        enum lock_kind kind = fsck_lock_kind(r->fsck, address);
        repair_make_lock(r, address, kind);
        bool lost = kind == LOCK_KIND_INODE && holds_only_wanted(r, note->block);
        repair_did(r, lost, "lock", kind == LOCK_KIND_INODE ? note->block : 0, "the lock at block %llu is rebuilt, free%s",
                   (unsigned long long)note->block, lost ? ": the desired state and host of this guest are lost" : "");
    }
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Judging what looks damaged: whether it is, or only not at home yet.  scrub.h says why this is right. */
#include "vmfs/fsck/scrub_private.h"

#include "base/clock.h"
#include "base/scope.h"
#include "vmfs/format/geometry.h"
#include "vmfs/fsck/fsck_beat.h"
#include "vmfs/fsck/scrub_heal.h"
#include "vmfs/fsck/start.h"
#include "vmfs/meta/journal_scan.h"
#include "vmfs/meta/vlock_mend.h"
#include "vmfs/format/super.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#define PAUSE_MS     1000u
#define WAIT_MS      120000u
#define ROUNDS       5u
#define SCANS        8u
#define EMPTY_BEATS  10u                /* no write of a host that is just coming takes so many heartbeats */

/* How far a slot's journal went at some moment. */
struct mark {
    bool pending;                       /* somebody had the slot, or we do not know */
    bool begun;                         /* the journal had a commit */
    uint32_t generation;                /* 0: the STATE could not be read */
    uint64_t lsn;                       /* of the last transaction in it */
    struct journal_end end;             /* as last seen: looking again goes on from there */
    struct fsck_beat beat;              /* of its host, if the journal had no commit */
};

/* --- journals --------------------------------------------------------------------------------------------------------------- */

bool
scrub_read_state(struct scrub *scrub, unsigned slot, struct slot_state *ret_state)
{
    uint8_t data[LOCK_PLACE_BYTES] __attribute__((aligned(4096)));
    return !lun_read(scrub->queue, VMFS_STATE_OFFSET + slot * (uint64_t)LOCK_PLACE_BYTES, data, sizeof data) &&
           !slot_state_decode(data, (uint16_t)slot, scrub->super.volume_key, ret_state);
}

/* How much of the ring was read to get from 'before' to 'end'. */
static uint64_t
scanned_bytes(const struct journal_place *place, const struct journal_end *before, const struct journal_end *end, uint64_t anchor)
{
    uint64_t from = before->empty ? anchor : before->next_position;
    return end->empty ? journal_ring_bytes(place) : MIN_OF(end->next_position - from, journal_ring_bytes(place));
}

/* Finds the end of a journal that its host goes on writing, from '*end' on if that is known.  A reader that a whole turn of the
 * ring has overtaken is left with an old commit; the anchor, which is written several times in each turn, tells. */
static bool
find_end(struct scrub *scrub, const struct slot_state *state, struct journal_end *end)
{
    struct journal_place place = { .slot = state->slot, .generation = state->generation, .offset = state->journal_offset,
                                   .bytes = state->journal_bytes };
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    memcpy(place.volume, vmfs_super_made_as(&scrub->super), sizeof place.volume);
    if (!journal_place_is_valid(&place, scrub->super.size_bytes))
        return false;
    for (unsigned i = 0; i < SCANS; i++) {
        const struct journal_end before = *end;
        uint64_t position = 0, lsn = 0;
        int err = end->empty ? journal_scan_end(scrub->queue, &place, NULL, end) : journal_scan_on(scrub->queue, &place, end);
        if (err || lun_read(scrub->queue, place.offset, data, sizeof data))
            return false;
        bool anchored = !journal_anchor_decode(&place, data, &position, &lsn);
        if (scrub_pace(scrub, scanned_bytes(&place, &before, end, position)))
            return false;
        if (!anchored || (!end->empty && lsn <= end->last_lsn))
            return true;
        end->empty = true;
    }
    return false;
}

/* Whether a host may still bring the journal of a slot with a damaged STATE home.  One that lives
 * rewrites its BEAT, and holds the locks of what its journal has. */
static bool
may_have_host(struct scrub *scrub, unsigned slot)
{
    struct fsck_beat beat;
    return fsck_beat_read(scrub->queue, &scrub->super, slot, &beat) || beat.whole;
}

static struct mark
mark_journal(struct scrub *scrub, unsigned slot)
{
    struct slot_state state;
    struct mark mark = { .pending = true, .end.empty = true };
    if (!scrub_read_state(scrub, slot, &state)) {
        mark.pending = may_have_host(scrub, slot);
        return mark;
    }
    mark.pending = state.state != LOCK_SLOT_FREE;
    mark.generation = state.generation;
    if (mark.pending && state.journal_bytes) {
        bool found = find_end(scrub, &state, &mark.end);
        mark.begun = !found || !mark.end.empty;
        mark.lsn = found ? mark.end.last_lsn : UINT64_MAX;
    }
    if (mark.pending && !mark.begun && fsck_beat_read(scrub->queue, &scrub->super, slot, &mark.beat))
        mark.beat.whole = false;
    return mark;
}

/* A journal that was overwritten stays empty for as long as its host changes nothing. */
static bool
lives_without_commit(struct scrub *scrub, unsigned slot, const struct mark *mark)
{
    struct fsck_beat now;
    if (!mark->beat.whole || fsck_beat_read(scrub->queue, &scrub->super, slot, &now))
        return false;
    return now.whole && now.generation == mark->generation && now.sequence >= mark->beat.sequence + EMPTY_BEATS;
}

/* Whether all that the journal held at 'mark' is at home. */
static bool
is_home(struct scrub *scrub, unsigned slot, struct mark *mark)
{
    struct slot_state state;
    if (mark->pending && !mark->generation)     /* its STATE may have been repaired since */
        *mark = mark_journal(scrub, slot);
    if (!mark->pending)
        return true;
    if (!mark->generation || !scrub_read_state(scrub, slot, &state))
        return false;
    if (state.state == LOCK_SLOT_FREE || state.generation != mark->generation)
        return true;                    /* it left cleanly, or was recovered */
    if (!find_end(scrub, &state, &mark->end))
        return false;
    if (mark->end.empty)
        return lives_without_commit(scrub, slot, mark);
    if (!mark->begun)                   /* it was just coming, and wrote without a journal: journal_place.c */
        return state.state == LOCK_SLOT_ACTIVE;
    return mark->end.commit.flags & JOURNAL_COMMIT_REPLAYED || mark->end.commit.tail_lsn > mark->lsn;
}

/* What changes in one write needs no journal. */
static bool
is_in_journals(const struct scrub_place *place)
{
    return place->form == SCRUB_NODE || place->form == SCRUB_MIRROR || (place->form == SCRUB_BLOCK && place->type != VMFS_BLOCK_SUPER);
}

static bool
any_is_in_journals(const struct scrub *scrub)
{
    for (unsigned i = 0; i < scrub->suspect_count; i++)
        if (is_in_journals(&scrub->suspects[i].place))
            return true;
    return false;
}

/* Waits until all that journals hold now is at home, if that matters; '*ret_home': whether they got there in time. */
static int
settle(struct scrub *scrub, bool *ret_home)
{
    const struct vmfs_scrub_options *options = scrub->options;
    struct mark marks[VMFS_SLOTS_MAX];
    unsigned left = any_is_in_journals(scrub) ? scrub->super.slot_count : 0;
    for (unsigned i = 0; i < left; i++)
        marks[i] = mark_journal(scrub, i);
    uint64_t end_ms = clock_now_ms() + (options->wait_ms ? options->wait_ms : WAIT_MS);
    do {
        if (options->progress)
            options->progress(options->arg, "rechecking blocks that seem damaged", 0, 0);
        clock_sleep_ms(PAUSE_MS);
        if (options->go_on && !options->go_on(options->arg))
            return -ECANCELED;
        while (left && is_home(scrub, left - 1, &marks[left - 1]))
            left--;
    } while (left && clock_now_ms() < end_ms);
    *ret_home = !left;
    return 0;
}

/* --- suspects --------------------------------------------------------------------------------------------------------------- */

static uint64_t
home_of(const struct scrub_place *place)
{
    return place->form == SCRUB_MIRROR ? place->home : place->block;
}

/* Whether anything must stand there; a volume that has grown has its last superblock elsewhere. */
static int
is_in_use(struct scrub *scrub, const struct scrub_place *place, bool *ret_used)
{
    struct scrub_suspect suspect;
    *ret_used = true;
    if (place->form == SCRUB_BLOCK && place->type == VMFS_BLOCK_SUPER) {
        *ret_used = false;
        for (unsigned i = 0; i < VMFS_SUPER_COPIES; i++)
            *ret_used |= vmfs_super_offset(i, scrub->super.size_bytes) >> VMFS_BLOCK_SHIFT == place->block;
    }
    if (!place->chunk)
        return 0;
    int err = scrub_read(scrub, place->chunk, 1);
    if (err || !scrub_is_good(scrub, 0, &(struct scrub_place){ .block = place->chunk, .type = VMFS_BLOCK_CHUNK }, &suspect))
        return err;
    const struct vmfs_disk_chunk *chunk = (const void *)scrub->data;
    uint64_t item = (home_of(place) - place->chunk - 1) / (le32toh(chunk->kind) == VMFS_CHUNK_INODES ? 2 : 1);
    *ret_used = le64toh(chunk->used) >> item & 1;
    return 0;
}

/* The inode that a block belongs to, as far as its place or its header (in scrub->data) tells. */
static uint64_t
inode_of(const struct scrub *scrub, const struct scrub_suspect *suspect)
{
    const struct scrub_place *place = &suspect->place;
    const struct vmfs_disk_header *header = (const void *)scrub->data;
    if (place->form == SCRUB_LOCK)
        return place->kind == LOCK_KIND_INODE ? place->block : 0;
    if (place->form == SCRUB_BLOCK)
        return place->type == VMFS_BLOCK_INODE ? place->block - 1 : 0;
    if (place->form != SCRUB_NODE || scrub->errors[0] || le32toh(header->magic) != VMFS_MAGIC ||
        le64toh(header->block) != place->block || !vmfs_inode_is_valid(&scrub->super, le64toh(header->owner)))
        return 0;
    return le64toh(header->owner);
}

static const char *
kind_of(const struct scrub_place *place)
{
    switch (place->form) {
    case SCRUB_BLOCK: return vmfs_block_type_name(place->type);
    case SCRUB_NODE: return "node";
    case SCRUB_LOCK: return "lock record";
    case SCRUB_STATE: return "state of a slot";
    case SCRUB_MIRROR: return "mirror";
    }
    return "unknown block";
}

void
scrub_tell(struct scrub *scrub, const struct scrub_suspect *suspect)
{
    const struct vmfs_scrub_options *options = scrub->options;
    const struct vmfs_scrub_damage damage = { .block = suspect->place.block, .kind = kind_of(&suspect->place),
                                              .inode = inode_of(scrub, suspect), .error = suspect->error, .why = suspect->why,
                                              .is_in_use_elsewhere = suspect->is_in_use_elsewhere };
    scrub->result->damaged++;
    if (options->damage)
        options->damage(options->arg, &damage);
}

/* Reads the block that a mirror is compared with; '*ret_good': whether that is valid.  If not, it is a suspect itself. */
static int
read_home(struct scrub *scrub, const struct scrub_place *place, bool *ret_good)
{
    int err = scrub_read(scrub, place->home, 1);
    *ret_good = !err && !scrub->errors[0] && !vmfs_block_check(&scrub->super, scrub->data, place->home, 0, NULL);
    memcpy(scrub->homes, scrub->data, VMFS_BLOCK_BYTES);
    return err;
}

/* A valid record of another kind is not rewritten, so this reads it again. */
static int
heal_lock(struct scrub *scrub, const struct scrub_place *place)
{
    struct scrub_suspect still;
    int err = vmfs_lock_mend(scrub->options->vol, place->block << VMFS_BLOCK_SHIFT);
    if (!err)
        err = scrub_read(scrub, place->block, 1);
    if (err)
        return err;
    return scrub_is_good(scrub, 0, place, &still) ? 0 : still.error;
}

/* The damage is sure. */
static void
heal_or_tell(struct scrub *scrub, struct scrub_suspect *suspect)
{
    struct vmfs_volume *vol = scrub->options->vol;
    bool may_heal = vol && vmfs_has_mirror(&scrub->super) && is_in_journals(&suspect->place);

    int err = -EROFS;
    if (may_heal)
        err = scrub_heal(vol, home_of(&suspect->place));
    else if (vol && suspect->place.form == SCRUB_LOCK)
        err = heal_lock(scrub, &suspect->place);
    else if (vol && suspect->place.type == VMFS_BLOCK_SUPER)
        err = vmfs_start_heal_supers(vol, NULL);
    suspect->is_in_use_elsewhere = err == BOT_ELOCKED;
    if (err)
        scrub_tell(scrub, suspect);
    else
        scrub->result->healed++;
}

/* Reads a suspect again: '*ret_keep' if it still looks damaged but that is not sure. */
static int
look_again(struct scrub *scrub, struct scrub_suspect *suspect, bool home, bool *ret_keep)
{
    struct scrub_suspect now;
    bool used;
    *ret_keep = false;
    int err = is_in_use(scrub, &suspect->place, &used);
    if (!err && used && suspect->place.form == SCRUB_MIRROR)
        err = read_home(scrub, &suspect->place, &used);
    if (err || !used)
        return err;
    err = scrub_read(scrub, suspect->place.block, 1);
    if (err || scrub_is_good(scrub, 0, &suspect->place, &now))
        return err;
    bool same = now.error == suspect->error && now.crc == suspect->crc;
    if (same && (home || !is_in_journals(&suspect->place)))
        heal_or_tell(scrub, &now);
    else
        *ret_keep = true;
    *suspect = now;
    return 0;
}

int
scrub_judge(struct scrub *scrub)
{
    char why[256];
    bool home = true, keep;
    int err = 0;
    for (unsigned round = 0; round < ROUNDS && scrub->suspect_count && home && !err; round++) {
        unsigned kept = 0;
        err = settle(scrub, &home);
        if (!err)                       /* new groups may be referred to since */
            err = vmfs_super_find(scrub->queue, lun_size(scrub->lun), &scrub->super, NULL, why, sizeof why);
        for (unsigned i = 0; i < scrub->suspect_count && !err; i++) {
            struct scrub_suspect *suspect = &scrub->suspects[i];
            err = look_again(scrub, suspect, home, &keep);
            if (!err && keep)
                scrub->suspects[kept++] = *suspect;
        }
        scrub->suspect_count = kept;
    }
    scrub->result->undecided += scrub->suspect_count;
    scrub->suspect_count = 0;
    return err;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/fsck/start.h"

#include "base/log.h"
#include "base/scope.h"
#include "vmfs/format/mirror.h"
#include "vmfs/format/super.h"
#include "vmfs/fsck/scrub_gpt.h"
#include "vmfs/fsck/scrub_heal.h"
#include "vmfs/iobatch.h"
#include "vmfs/volume/gpt.h"
#include "vmfs/volume/volume.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#define LOCK_MS 10000U
#define SECTOR_BYTES 512U

/* --- superblocks ------------------------------------------------------------------------------ */

/* '*ret_super' has sequence 0 if the copy that 'read' has fetched is damaged. */
static int
decode_copy(const struct vmfs_io_item *read, struct vmfs_super *ret_super)
{
    uint64_t block = read->offset >> VMFS_BLOCK_SHIFT;
    int error = read->result;
    if (!error)
        error = vmfs_block_check(NULL, read->data, block, VMFS_BLOCK_SUPER, NULL);
    if (error && !lock_is_damage(error))
        return error;

    *ret_super = (struct vmfs_super){};
    if (!error)
        vmfs_super_decode(read->data, ret_super);
    return 0;
}

static int
read_copy(struct vmfs_volume *vol, uint64_t offset, struct vmfs_super *ret_super)
{
    alignas(VMFS_BLOCK_BYTES) uint8_t data[VMFS_BLOCK_BYTES];
    struct vmfs_io_item read = { .offset = offset, .data = data };

    read.result = lun_read(vol->queue, offset, data, sizeof data);
    return decode_copy(&read, ret_super);
}

static bool
is_ours(const struct vmfs_volume *vol, const struct vmfs_super *super)
{
    return memcmp(super->uuid, vol->super.uuid, sizeof super->uuid) == 0;
}

/* Returns how many copies a volume has. */
static unsigned
list_copies(const struct vmfs_super *super, uint64_t ret_offsets[VMFS_SUPER_COPIES + 1])
{
    unsigned count = 0;
    for (; count < VMFS_SUPER_COPIES; count++)
        ret_offsets[count] = vmfs_super_offset(count, super->size_bytes);
    if (vmfs_has_mirror(super))
        ret_offsets[count++] = vmfs_super_spare_offset(super);
    return count;
}

/* Replaces '*best' by any later copy.  The LUN's end has one after a growth that we have missed. */
static int
find_best(struct vmfs_volume *vol, struct vmfs_super *best)
{
    uint64_t offsets[VMFS_SUPER_COPIES + 2];
    unsigned count = list_copies(&vol->super, offsets);

    struct lun_info info;
    int error = lun_info_refresh(vol->lun, &info);
    if (error)
        return error;
    offsets[count++] = ROUND_DOWN(info.size_bytes, (uint64_t)VMFS_MIB) - VMFS_MIB;

    for (unsigned i = 0; i < count; i++) {
        struct vmfs_super copy;
        error = read_copy(vol, offsets[i], &copy);
        if (error)
            return error;

        if (copy.sequence && !is_ours(vol, &copy) && offsets[i] < VMFS_GROUPS_OFFSET)
            return BOT_EIDENTITY;
        if (copy.sequence > best->sequence && is_ours(vol, &copy))
            *best = copy;
    }
    return 0;
}

/* Whether 'super' says all that this host has learnt, and nothing that keeps it out. */
static bool
is_current(const struct vmfs_volume *vol, const struct vmfs_super *super)
{
    const uint64_t of_tools = VMFS_INCOMPAT_REPAIR | VMFS_INCOMPAT_RESIGN;
    if (!super->sequence || super->incompat & (~VMFS_INCOMPAT_KNOWN | of_tools))
        return false;

    return vmfs_groups_usable(super) >= vmfs_groups_usable(&vol->super) &&
           super->size_bytes >= vol->super.size_bytes &&
           !(vol->super.incompat & ~super->incompat & VMFS_INCOMPAT_ADDED);
}

/* The good copies are not touched, so a crash cannot make anything worse. */
static int
heal_supers(struct vmfs_volume *vol, const struct vmfs_super *remembered)
{
    struct vmfs_super found = {};
    int error = find_best(vol, &found);
    if (error)
        return error;

    const struct vmfs_super *best = found.sequence || !remembered ? &found : remembered;
    if (!is_current(vol, best))
        return BOT_ECORRUPT;

    uint64_t offsets[VMFS_SUPER_COPIES + 1];
    unsigned count = list_copies(best, offsets);
    for (unsigned i = 0; i < count; i++) {
        alignas(VMFS_BLOCK_BYTES) uint8_t data[VMFS_BLOCK_BYTES];
        struct vmfs_super copy;

        error = read_copy(vol, offsets[i], &copy);
        if (error)
            return error;
        if (copy.sequence == best->sequence && is_ours(vol, &copy))
            continue;

        vmfs_super_encode(best, offsets[i], data);
        error = lun_write(vol->queue, offsets[i], data, sizeof data, true);
        if (error)
            return error;
        if (copy.sequence)
            continue; /* a crash has interrupted a change */

        atomic_fetch_add(&vol->healed, 1);
        log_warn("volume %s: the copy of its superblock at byte %" PRIu64 " was damaged, and is "
                 "restored",
                 vol->super.label, offsets[i]);
    }
    return 0;
}

int
vmfs_start_heal_supers(struct vmfs_volume *vol, const struct vmfs_super *remembered)
{
    struct vmfs_lock *lock;
    if (vol->read_only)
        return -EROFS;

    SCOPED_LOCK(&vmfs_mounted_of(vol)->follow_mutex);
    int error = vmfs_volume_lock(vol, LOCK_MS, &lock);
    if (error)
        return error;

    error = heal_supers(vol, remembered);
    int unlocked = vmfs_volume_unlock(vol, lock);
    return error ? error : unlocked;
}

/* --- looking ---------------------------------------------------------------------------------- */

/* The copies of the superblock come first. */
enum { READ_GPT = VMFS_SUPER_COPIES, READ_VOLUME, READ_ROOTS, READS };

struct look {
    struct vmfs_volume *vol;
    struct vmfs_io_item reads[READS];
    bool is_damaged;
    int error; /* the first one; the other places are healed all the same */
};

static void
note(struct look *look, int error)
{
    if (!look->error)
        look->error = error;
}

static void
look_at_supers(struct look *look, struct vmfs_start *start)
{
    struct vmfs_volume *vol = look->vol;
    bool is_damaged = false;
    bool is_behind = false;

    for (unsigned i = 0; i < VMFS_SUPER_COPIES; i++) {
        struct vmfs_super copy;
        int error = decode_copy(&look->reads[i], &copy);
        if (error) {
            note(look, error);
            return;
        }

        is_damaged |= !copy.sequence;
        if (copy.sequence > start->super.sequence && is_ours(vol, &copy))
            start->super = copy;
        is_behind |= copy.sequence < start->super.sequence && is_ours(vol, &copy);
    }

    look->is_damaged |= is_damaged;
    if (is_damaged || is_behind)
        note(look, vmfs_start_heal_supers(vol, &start->super));
}

/* Another host heals its own root, which it may also be writing just now. */
static void
look_at_blocks(struct look *look, const struct vmfs_io_item *read)
{
    struct vmfs_volume *vol = look->vol;
    uint64_t first = read->offset >> VMFS_BLOCK_SHIFT;
    if (read->result && read->result != BOT_EMEDIUM) {
        note(look, read->result);
        return;
    }

    for (unsigned n = 0; n < read->size / VMFS_BLOCK_BYTES; n++) {
        const uint8_t *data = (const uint8_t *)read->data + (size_t)n * VMFS_BLOCK_BYTES;
        if (!read->result && !vmfs_block_check(&vol->super, data, first + n, 0, NULL))
            continue;

        int error = scrub_heal(vol, first + n);
        if (error == BOT_ELOCKED && first != VMFS_VOLUME_BLOCK)
            continue;
        look->is_damaged = true;
        note(look, error);
    }
}

static bool
is_gpt_wiped(const struct vmfs_io_item *read, const struct vmfs_start *start)
{
    if (!(start->super.compat & VMFS_COMPAT_GPT))
        return false;
    return read->result ? read->result == BOT_EMEDIUM : vmfs_is_zero(read->data, SECTOR_BYTES);
}

static void
heal_gpt(struct look *look)
{
    const struct vmfs_scrub_options options = {};
    struct vmfs_scrub_result result = {};
    const char *outcome;

    note(look, vmfs_scrub_gpt(look->vol, false, &options, &result, &outcome));
}

/* 'data' has a block for each read, and one more for each slot. */
static void
read_all(struct look *look, uint8_t *data)
{
    struct vmfs_volume *vol = look->vol;
    struct vmfs_io_item *reads = look->reads;

    for (unsigned i = 0; i < READS; i++) {
        reads[i].data = data + (size_t)i * VMFS_BLOCK_BYTES;
        reads[i].size = VMFS_BLOCK_BYTES;
    }
    for (unsigned i = 0; i < VMFS_SUPER_COPIES; i++)
        reads[i].offset = vmfs_super_offset(i, vol->super.size_bytes);
    reads[READ_GPT].offset = 0;
    reads[READ_VOLUME].offset = VMFS_VOLUME_BLOCK << VMFS_BLOCK_SHIFT;
    reads[READ_ROOTS].offset = VMFS_SLOT_OFFSET;
    reads[READ_ROOTS].size = vol->super.slot_count * VMFS_BLOCK_BYTES;

    (void)!vmfs_iobatch_run(vol->queue, LUN_READ, reads, READS); /* each has a result */
}

int
vmfs_start_look(struct vmfs_volume *vol, struct vmfs_start *start)
{
    size_t size = (READS + (size_t)vol->super.slot_count) * VMFS_BLOCK_BYTES;
    CLEANUP_FREE uint8_t *data = aligned_alloc(VMFS_BLOCK_BYTES, size);
    struct look look = { .vol = vol };
    if (!data)
        return -ENOMEM;

    read_all(&look, data);
    look_at_supers(&look, start);
    look_at_blocks(&look, &look.reads[READ_VOLUME]);
    look_at_blocks(&look, &look.reads[READ_ROOTS]);

    /* A table that is wiped alone waits for the scrub: whoever did it may be about to write more.
     */
    if (look.is_damaged && !look.error)
        heal_gpt(&look);
    look.is_damaged |= is_gpt_wiped(&look.reads[READ_GPT], start);

    if (look.is_damaged && !start->was_damaged)
        atomic_store(&vol->wants_scrub, true);
    start->was_damaged = look.is_damaged;
    return look.error;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Room for a slot's journal, found before there is a journal to record it in.
 *
 *      1. a group's lock is taken                              its bitmap has a run of free clusters
 *      2. the group's new bitmap and summary are written into the last two blocks of that run, and filler into the first
 *      3. STATE of our slot gets the place                     from here the journal is ours
 *      4. bitmap and summary are written at home               lock released
 *
 * Dead between 3 and the end: the group is still locked in our name, so nobody has allocated from it when whoever recovers
 * our slot calls vmfs_journal_place_finish(), which does 4 again from the images of 2 -- also when a block at home is torn.
 * All writes are direct, each durable before the next one: no cache, no transaction.
 *
 * mkfs begins a group for each slot, so a new host usually finds one that nobody holds.  Only when all begun ones are full is a
 * new one begun here, which writes the volume block in place; the new image stands in block VMFS_GROUP_SPARE of the new
 * group first, where fsck finds it should the power fail in the midst of that one write.
 */
#include "vmfs/space/group_private.h"

#include "base/log.h"
#include "base/scope.h"
#include "vmfs/format/mirror.h"
#include "vmfs/format/super.h"
#include "vmfs/meta/journal_ring.h"
#include "vmfs/meta/heal.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define PLACE_TIMEOUT_MS 10000u
#define IMAGE_BYTES (2u * VMFS_BLOCK_BYTES)
_Static_assert(VMFS_GROUP_SUMMARY == VMFS_GROUP_BITMAP + 1, "images are two neighbours");

static void *
part(uint8_t *head, unsigned which)
{
    return head + which * VMFS_BLOCK_BYTES;
}

/* Where the images stand in a journal. */
static uint64_t
images_at(uint64_t offset, uint64_t bytes)
{
    return offset + bytes - IMAGE_BYTES;
}

/* Reads bitmap and summary of a group from byte 'offset', where they or images of them stand, into 'head', and checks them. */
static int
read_head(struct vmfs_volume *vol, uint64_t number, uint64_t offset, uint8_t *head)
{
    const struct vmfs_super *super = &vol->super;
    int err = lun_read(vol->queue, offset, part(head, VMFS_GROUP_BITMAP), IMAGE_BYTES);
    if (!err)
        err = vmfs_block_check(super, part(head, VMFS_GROUP_BITMAP), vmfs_group_block(super, number, VMFS_GROUP_BITMAP),
                               VMFS_BLOCK_BITMAP, NULL);
    if (!err)
        err = vmfs_block_check(super, part(head, VMFS_GROUP_SUMMARY), vmfs_group_block(super, number, VMFS_GROUP_SUMMARY),
                               VMFS_BLOCK_SUMMARY, NULL);
    return err;
}

static int
write_durably(struct vmfs_volume *vol, uint64_t offset, const void *data, size_t size)
{
    int err = lun_write(vol->queue, offset, data, size, true);
    return err ? err : lun_flush(vol->queue);
}

/* Puts the new state of the group into 'head': [from, from + count) used. */
static void
mark(const struct vmfs_super *super, uint8_t *head, uint32_t from, uint32_t count)
{
    struct vmfs_disk_bitmap *bitmap = part(head, VMFS_GROUP_BITMAP);
    struct vmfs_disk_summary *summary = part(head, VMFS_GROUP_SUMMARY);
    for (uint32_t n = from; n < from + count; n++)
        bits_set(bitmap->bits, n, true);
    summary->clusters_free = htole32(super->group_clusters - bits_count(bitmap->bits, 0, super->group_clusters));
    bitmap->header.sequence = htole64(le64toh(bitmap->header.sequence) + 1);
    summary->header.sequence = htole64(le64toh(summary->header.sequence) + 1);
    vmfs_block_seal(bitmap);
    vmfs_block_seal(summary);
}

/* Writes bitmap and summary of 'head' home.  The mirrors come first, as only the homes tell whether this was finished. */
static int
write_home(struct vmfs_volume *vol, uint64_t number, uint8_t *head)
{
    int err = vmfs_mirror_write(vol->queue, &vol->super, part(head, VMFS_GROUP_BITMAP), IMAGE_BYTES / VMFS_BLOCK_BYTES, true);
    if (err)
        return err;
    return write_durably(vol, vmfs_group_block(&vol->super, number, VMFS_GROUP_BITMAP) << VMFS_BLOCK_SHIFT,
                         part(head, VMFS_GROUP_BITMAP), IMAGE_BYTES);
}

/* The first run of 'count' free clusters that begins at a MiB, or 0. */
static uint32_t
find_run(const struct vmfs_super *super, const uint8_t *bits, uint32_t count)
{
    uint32_t size = vmfs_mib_clusters(super);
    for (uint32_t from = size; from + count <= super->group_clusters; from += size)
        if (bits_find(bits, from, from + count, true) == from + count)
            return from;
    return 0;
}

/* A damaged group counts as full: a host that has no journal yet cannot repair it, but its scrub can. */
static int
pass_over_damage(struct vmfs_volume *vol, int err)
{
    if (!lock_is_damage(err))
        return err;
    atomic_store(&vol->wants_scrub, true);
    return -ENOSPC;
}

/* With the group's lock taken: places the journal in it; -ENOSPC if it has no room. */
static int
place_in(struct vmfs_volume *vol, uint64_t number, uint8_t *head, uint64_t *ret_offset)
{
    uint32_t count = (uint32_t)(vol->super.journal_bytes >> vol->super.cluster_shift);
    int err = read_head(vol, number, vmfs_group_block(&vol->super, number, VMFS_GROUP_BITMAP) << VMFS_BLOCK_SHIFT, head);
    if (err)
        return pass_over_damage(vol, err);
    uint32_t from = find_run(&vol->super, ((struct vmfs_disk_bitmap *)part(head, VMFS_GROUP_BITMAP))->bits, count);
    if (!from)
        return -ENOSPC;
    uint64_t offset = (vmfs_group_first_cluster(&vol->super, number) + from) << vol->super.cluster_shift;
    mark(&vol->super, head, from, count);
    err = journal_ring_clear_anchor(vol->queue, offset);
    if (!err)
        err = write_durably(vol, images_at(offset, vol->super.journal_bytes), part(head, VMFS_GROUP_BITMAP), IMAGE_BYTES);
    if (!err)
        err = lockspace_set_journal(vol->ls, offset, vol->super.journal_bytes);
    if (!err)
        err = write_home(vol, number, head);
    if (!err)
        *ret_offset = offset;
    return err;
}

/* A lock's owner may be dead, and can be recovered only once its lease has expired. */
static uint64_t
patience_ms(const struct vmfs_volume *vol)
{
    return PLACE_TIMEOUT_MS + 2 * (uint64_t)vol->super.lease_ms + vmfs_super_fencing(&vol->super, vol->lun).wait_ms;
}

/* Takes the group's lock if nobody holds it, or with 'timeout_ms' asks for it, and tries. */
static int
try_group(struct vmfs_volume *vol, uint64_t number, uint64_t timeout_ms, uint8_t *head, uint64_t *ret_offset)
{
    uint64_t address = vmfs_group_lock_address(&vol->super, number);
    struct lock_record record;
    int err = timeout_ms ? lockspace_take(vol->ls, address, LOCK_EXCLUSIVE, NULL, timeout_ms, &record)
        : lockspace_try(vol->ls, address, LOCK_EXCLUSIVE, NULL, &record);
    if (err)
        return err == BOT_ELOCKED ? -ENOSPC : pass_over_damage(vol, err);
    err = place_in(vol, number, head, ret_offset);
    /* After an error in the midst of it the lock stays: finish() must find the group untouched. */
    if (err && err != -ENOSPC)
        return err;
    int end = lockspace_release(vol->ls, &record);
    return err ? err : end;
}

static int
read_volume(struct vmfs_volume *vol, struct vmfs_disk_volume *volume)
{
    bool is_from_mirror;
    return vmfs_heal_read(vol, VMFS_VOLUME_BLOCK, volume, &is_from_mirror);
}

static int
write_volume(struct vmfs_volume *vol, const struct vmfs_disk_volume *volume)
{
    int err = vmfs_mirror_write(vol->queue, &vol->super, volume, 1, true);
    return err ? err : write_durably(vol, VMFS_VOLUME_BLOCK << VMFS_BLOCK_SHIFT, volume, VMFS_BLOCK_BYTES);
}

/* With the volume's lock taken: begins the next group. */
static int
begin_group(struct vmfs_volume *vol, struct vmfs_disk_volume *volume, uint8_t *head, uint64_t *ret_number)
{
    int err = read_volume(vol, volume);
    if (err)
        return err;
    uint64_t number = le64toh(volume->groups_begun);
    if (number >= vmfs_groups_usable(&vol->super))
        return -ENOSPC;
    err = vmfs_group_write_new(vol->queue, &vol->super, number, head, true);
    if (!err)
        err = lun_flush(vol->queue);
    volume->groups_begun = htole64(number + 1);
    volume->header.sequence = htole64(le64toh(volume->header.sequence) + 1);
    vmfs_block_seal(volume);
    if (!err && vmfs_cluster_blocks(&vol->super) > VMFS_GROUP_SPARE)
        err = write_durably(vol, vmfs_group_block(&vol->super, number, VMFS_GROUP_SPARE) << VMFS_BLOCK_SHIFT, volume,
                            VMFS_BLOCK_BYTES);
    if (!err)
        err = write_volume(vol, volume);
    if (!err)
        *ret_number = number;
    return err;
}

static int
try_new_group(struct vmfs_volume *vol, struct vmfs_disk_volume *volume, uint8_t *head, uint64_t *ret_offset)
{
    struct lock_record record;
    uint64_t number;
    int err = lockspace_take(vol->ls, VMFS_VOLUME_OFFSET, LOCK_EXCLUSIVE, NULL, patience_ms(vol), &record);
    if (err)
        return err;
    err = begin_group(vol, volume, head, &number);
    int end = lockspace_release(vol->ls, &record);
    if (!err)
        err = end;
    return err ? err : try_group(vol, number, patience_ms(vol), head, ret_offset);
}

int
vmfs_journal_place(struct vmfs_volume *vol, uint64_t *ret_offset)
{
    CLEANUP_FREE uint8_t *head = aligned_alloc(VMFS_BLOCK_BYTES, VMFS_GROUP_HEAD_BYTES);
    CLEANUP_FREE struct vmfs_disk_volume *volume = aligned_alloc(VMFS_BLOCK_BYTES, VMFS_BLOCK_BYTES);
    if (!head || !volume)
        return -ENOMEM;
    int err = read_volume(vol, volume);
    if (err == BOT_ECHECKSUM)           /* another host was writing it */
        err = read_volume(vol, volume);
    if (err)
        return err;
    uint64_t begun = le64toh(volume->groups_begun), slot = lockspace_self(vol->ls).slot;
    err = -ENOSPC;
    for (uint64_t n = 0; n < begun && err == -ENOSPC; n++)
        err = try_group(vol, (n + slot) % begun, 0, head, ret_offset);
    if (err == -ENOSPC)
        err = try_new_group(vol, volume, head, ret_offset);
    for (uint64_t n = 0; n < begun && err == -ENOSPC; n++)
        err = try_group(vol, (n + slot) % begun, patience_ms(vol), head, ret_offset);

    /* A group that was passed over may have room, so the remedy is a repair. */
    return err == -ENOSPC && atomic_load(&vol->wants_scrub) ? BOT_ECORRUPT : err;
}

int
vmfs_journal_check_room(struct vmfs_volume *vol)
{
    const struct vmfs_super *super = &vol->super;
    CLEANUP_FREE uint8_t *head = aligned_alloc(VMFS_BLOCK_BYTES, VMFS_GROUP_HEAD_BYTES);
    int err = head ? read_volume(vol, part(head, 0)) : -ENOMEM;
    if (err)
        return err;
    uint64_t begun = le64toh(((struct vmfs_disk_volume *)part(head, 0))->groups_begun);
    if (begun < vmfs_groups_usable(super))
        return 0;
    const struct vmfs_disk_bitmap *bitmap = part(head, VMFS_GROUP_BITMAP);
    uint32_t count = (uint32_t)(super->journal_bytes >> super->cluster_shift);
    for (uint64_t n = 0; n < begun; n++) {
        uint64_t block = vmfs_group_block(super, n, VMFS_GROUP_BITMAP);
        err = read_head(vol, n, block << VMFS_BLOCK_SHIFT, head);
        if (err || find_run(super, bitmap->bits, count))
            return err;
    }
    return -ENOSPC;
}

/* Whether home is behind the images: torn, or with a lower sequence. */
static bool
is_behind(uint8_t *home, bool home_is_whole, uint8_t *image)
{
    for (unsigned which = VMFS_GROUP_BITMAP; which <= VMFS_GROUP_SUMMARY; which++) {
        const struct vmfs_disk_header *at_home = part(home, which), *in_image = part(image, which);
        if (!home_is_whole || le64toh(at_home->sequence) < le64toh(in_image->sequence))
            return true;
    }
    return false;
}

/* The group's lock record is damaged.  Only valid blocks that are older than the images prove that the dead host held it. */
static int
finish_without_record(struct vmfs_volume *vol, uint64_t number, uint8_t *home, uint8_t *image)
{
    for (unsigned which = VMFS_GROUP_BITMAP; which <= VMFS_GROUP_SUMMARY; which++) {
        bool is_from_mirror;
        int err = vmfs_heal_read(vol, vmfs_group_block(&vol->super, number, which), part(home, which), &is_from_mirror);
        if (err)
            return err;
    }
    return is_behind(home, true, image) ? write_home(vol, number, image) : 0;
}

/* A host opens its journal only after it has placed it.  The images may outlast that by far, so they must not replace damaged blocks. */
static bool
was_opened(struct vmfs_volume *vol, struct lock_host host, uint64_t offset, uint64_t bytes)
{
    struct journal_place place = { .slot = host.slot, .generation = host.generation, .offset = offset, .bytes = bytes };
    uint8_t anchor[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    uint64_t position, lsn;

    memcpy(place.volume, vmfs_super_made_as(&vol->super), sizeof place.volume);
    return !lun_read(vol->queue, offset, anchor, sizeof anchor) && !journal_anchor_decode(&place, anchor, &position, &lsn);
}

/* A host without a journal may have died between the two copies of the volume block.  Either is right, as its new group is unused. */
static int
finish_volume(struct vmfs_volume *vol, struct lock_host host, struct vmfs_disk_volume *volume)
{
    struct lock_record record;
    if (!vmfs_mirror_is_kept(&vol->super, VMFS_VOLUME_BLOCK))
        return 0;

    int err = lockspace_read(vol->ls, VMFS_VOLUME_OFFSET, &record);
    if (err || record.mode != LOCK_EXCLUSIVE || !lock_host_equal(record.owner, host))
        return lock_is_damage(err) ? 0 : err;
    err = read_volume(vol, volume);
    if (err)
        return lock_is_damage(err) ? 0 : err;
    return write_volume(vol, volume);
}

int
vmfs_journal_place_finish(struct vmfs_volume *vol, struct lock_host host, uint64_t offset, uint64_t bytes)
{
    const struct vmfs_super *super = &vol->super;
    CLEANUP_FREE uint8_t *heads = aligned_alloc(VMFS_BLOCK_BYTES, 2 * VMFS_GROUP_HEAD_BYTES);
    if (!heads)
        return -ENOMEM;
    if (!offset)
        return finish_volume(vol, host, part(heads, 0));
    uint8_t *home = heads, *image = heads + VMFS_GROUP_HEAD_BYTES;
    uint64_t start = offset >> super->cluster_shift;
    if (!vmfs_clusters_are_valid(super, start, bytes >> super->cluster_shift))
        return BOT_ECORRUPT;
    uint64_t number = vmfs_group_of_cluster(super, start), address = vmfs_group_lock_address(super, number);
    struct lock_record record;
    int err = lockspace_read(vol->ls, address, &record);
    /* Given back, or taken by somebody else since: then it was finished. */
    bool is_damaged = lock_is_damage(err);
    if (!is_damaged && (err || record.mode != LOCK_EXCLUSIVE || !lock_host_equal(record.owner, host)))
        return err;
    err = read_head(vol, number, images_at(offset, bytes), image);
    if (err == BOT_EMAGIC || err == BOT_ECHECKSUM || err == BOT_EADDRESS || err == BOT_ECORRUPT)
        return 0;                       /* the journal has been written over them: it was finished long ago */
    if ((err == BOT_EMEDIUM || is_damaged) && was_opened(vol, host, offset, bytes))
        return 0;
    if (err)
        return err;
    if (is_damaged)
        return finish_without_record(vol, number, home, image);
    err = read_head(vol, number, vmfs_group_block(super, number, VMFS_GROUP_BITMAP) << VMFS_BLOCK_SHIFT, home);
    if (err && was_opened(vol, host, offset, bytes))
        return 0;
    if (err && err != BOT_EMAGIC && err != BOT_ECHECKSUM)
        return err;
    return is_behind(home, err == 0, image) ? write_home(vol, number, image) : 0;
}

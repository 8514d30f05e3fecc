/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The superblock: three equal copies, at 1 MiB, at 6 MiB and in the last MiB of the volume.
 *
 * A change writes all three, one after the other, with the next sequence; of the valid copies the highest sequence wins, so a
 * crash in between leaves the old or the new one, and at most one copy is ever torn.  The place of the third is in the other
 * two; when both are gone it is looked for at the end of the LUN.
 *
 * A volume with a mirror has a spare too, far from both ends.  Only a search finds it (fsck/fsck_search.h).
 *
 * Copies are compared by uuid first: what an earlier, larger or smaller volume left at the end does not count.
 */
#include "vmfs/format/super.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"
#include "lock/timeouts.h"
#include "vmfs/format/geometry.h"
#include "vmfs/format/mirror.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define RESERVED_MS      2000
#define RESERVED_POLL_MS 20

uint64_t
vmfs_super_offset(unsigned n, uint64_t size_bytes)
{
    switch (n) {
    case 0: return VMFS_SUPER0_OFFSET;
    case 1: return VMFS_SUPER1_OFFSET;
    default: return size_bytes - VMFS_MIB;
    }
}

/* The place where the lock of group 0 would have its mirror, which begins at a whole MiB. */
uint64_t
vmfs_super_spare_offset(const struct vmfs_super *super)
{
    return vmfs_mirror_place(super, vmfs_group_block(super, 0, VMFS_GROUP_LOCK), 0) << VMFS_BLOCK_SHIFT;
}

static void __attribute__((format(printf, 3, 4)))
say(char *why, size_t why_size, const char *format, ...)
{
    if (!why || !why_size)
        return;
    va_list args;
    va_start(args, format);
    vsnprintf(why, why_size, format, args);
    va_end(args);
}

/* --- fields ------------------------------------------------------------------------------------------------------------------- */

/* A label or zone: empty, or fit for one; padded with NUL. */
static bool
name_is_valid(const uint8_t name[64])
{
    size_t length = strnlen((const char *)name, 64);
    return length < 64 && vmfs_is_zero(name + length, 64 - length) && (length == 0 || text_check_name((const char *)name) == 0);
}

#define REQUIRE(condition, field)                                                                                       \
    do {                                                                                                                \
        if (!(condition)) {                                                                                             \
            *why = (field);                                                                                             \
            return BOT_ECORRUPT;                                                                                        \
        }                                                                                                               \
    } while (0)

static int
check_layout(const struct vmfs_super *super, const char **why)
{
    uint64_t size = super->size_bytes;
    uint32_t shift = super->cluster_shift;
    REQUIRE(size >= VMFS_SIZE_MIN && size <= INT64_MAX && size % VMFS_MIB == 0, "size of the volume");
    REQUIRE(super->super2_offset == vmfs_super_offset(2, size), "place of the third superblock");
    REQUIRE(shift >= VMFS_CLUSTER_SHIFT_MIN && shift <= VMFS_CLUSTER_SHIFT_MAX, "size of a cluster");
    REQUIRE(super->group_clusters >= (16 * VMFS_MIB) >> shift && super->group_clusters <= VMFS_GROUP_CLUSTERS_MAX
            && super->group_clusters % vmfs_mib_clusters(super) == 0, "clusters of a group");
    uint64_t room = (size - VMFS_GROUPS_OFFSET - VMFS_MIB) >> shift;
    REQUIRE(super->group_count >= 1 && super->group_count <= room / super->group_clusters, "number of groups");
    bool growing = super->incompat & VMFS_INCOMPAT_GROWING;
    REQUIRE(growing == (super->groups_closed > 0) && super->groups_closed < super->group_count, "groups not to be begun yet");
    uint64_t group_bytes = (uint64_t)super->group_clusters << shift;
    REQUIRE(super->journal_bytes >= VMFS_JOURNAL_BYTES_MIN && super->journal_bytes <= VMFS_JOURNAL_BYTES_MAX
            && super->journal_bytes % VMFS_MIB == 0 && super->journal_bytes <= group_bytes / 2, "size of a journal");
    REQUIRE(vmfs_mirror_layout_is_valid(super), "mirror areas");
    REQUIRE(vmfs_inode_is_valid(super, super->root_inode), "root directory");
    return 0;
}

static int
check_locking(const struct vmfs_super *super, const char **why)
{
    bool pr = super->fence == LOCK_FENCE_PR;
    REQUIRE(super->slot_count >= 1 && super->slot_count <= VMFS_SLOTS_MAX, "number of slots");
    REQUIRE(super->volume_key != 0, "key of the volume");
    REQUIRE(super->lockop >= LOCK_BY_CAW && super->lockop <= LOCK_BY_INTENT, "lockop");
    REQUIRE((super->lockop == LOCK_BY_INTENT) == !!(super->incompat & VMFS_INCOMPAT_INTENTS), "lockop");
    REQUIRE(pr || super->fence == LOCK_FENCE_TIME, "fence");
    REQUIRE(super->lockop != (pr ? LOCK_BY_RESERVE6 : LOCK_BY_INTENT), "fence");
    REQUIRE(!pr || super->pr_type == LUN_PR_WRITE_EXCLUSIVE_REGISTRANTS_ONLY
            || super->pr_type == LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS, "type of reservation");
    REQUIRE(pr || super->pr_type == 0, "type of reservation");
    struct lock_geometry geometry;
    vmfs_super_geometry(super, &geometry);
    REQUIRE(lock_geometry_check(&geometry, NULL, 0) == 0, "times");
    return 0;
}

int
vmfs_super_fields_check(const struct vmfs_disk_super *disk, const char **why)
{
    struct vmfs_super super;
    vmfs_super_decode(disk, &super);
    REQUIRE(disk->header.sequence != 0, "sequence");
    REQUIRE(!vmfs_is_zero(disk->uuid, sizeof disk->uuid), "uuid");
    REQUIRE(!memcmp(disk->uuid, disk->header.volume, sizeof disk->uuid), "uuid");
    REQUIRE(name_is_valid(disk->label), "label");
    REQUIRE(name_is_valid(disk->zone), "zone");
    if (super.incompat & ~VMFS_INCOMPAT_KNOWN)
        return 0;               /* what follows may mean something else: vmfs_super_judge() refuses it */
    bool made_as = super.incompat & VMFS_INCOMPAT_MADE_AS;
    REQUIRE(made_as != vmfs_is_zero(disk->made_as, sizeof disk->made_as), "original uuid");
    REQUIRE(memcmp(disk->made_as, disk->uuid, sizeof disk->uuid), "original uuid");
    uint64_t may_be_pending = super.incompat & VMFS_INCOMPAT_FULL_MIRROR ? super.incompat & VMFS_INCOMPAT_ADDED : 0;
    REQUIRE((super.pending & ~may_be_pending) == 0, "pending features");
    REQUIRE(super.block_bytes == 512 || super.block_bytes == 4096, "block size");
    REQUIRE(disk->fence_needs_reset <= 1, "fence");
    REQUIRE(super.unmap_granule_bytes % 512 == 0, "granule of unmap");
    REQUIRE(super.lun_id_length <= sizeof disk->lun_id, "identity of the LUN");
    REQUIRE(vmfs_is_zero(disk->lun_id + super.lun_id_length, sizeof disk->lun_id - super.lun_id_length), "identity of the LUN");
    REQUIRE(disk->reserved == 0 && disk->reserved32 == 0 && disk->reserved_end == 0, "reserved bytes");
    REQUIRE(vmfs_is_zero((const uint8_t *)(disk + 1), VMFS_BLOCK_BYTES - sizeof *disk), "reserved bytes");
    uint64_t block = le64toh(disk->header.block);
    bool is_copy = block == VMFS_SUPER0_OFFSET >> VMFS_BLOCK_SHIFT || block == VMFS_SUPER1_OFFSET >> VMFS_BLOCK_SHIFT
                   || block == super.super2_offset >> VMFS_BLOCK_SHIFT;
    REQUIRE(is_copy || vmfs_has_mirror(&super), "place of the superblock");
    int err = check_layout(&super, why);
    if (err)
        return err;
    REQUIRE(is_copy || block == vmfs_super_spare_offset(&super) >> VMFS_BLOCK_SHIFT, "place of the superblock");
    return check_locking(&super, why);
}

#undef REQUIRE

/* --- on disk and in memory ---------------------------------------------------------------------------------------------------- */

static void
put_names(const struct vmfs_super *super, struct vmfs_disk_super *disk)
{
    memcpy(disk->uuid, super->uuid, sizeof disk->uuid);
    memcpy(disk->made_as, super->made_as, sizeof disk->made_as);
    memcpy(disk->label, super->label, strnlen(super->label, VMFS_LABEL_MAX));
    memcpy(disk->zone, super->zone, strnlen(super->zone, VMFS_LABEL_MAX));
    memcpy(disk->hash_key, super->hash_key, sizeof disk->hash_key);
    assert(super->lun_id_length <= sizeof disk->lun_id);
    memcpy(disk->lun_id, super->lun_id, super->lun_id_length);
}

void
vmfs_super_encode(const struct vmfs_super *super, uint64_t offset, void *to)
{
    struct vmfs_disk_super *disk = to;
    vmfs_block_init(super, to, offset >> VMFS_BLOCK_SHIFT, VMFS_BLOCK_SUPER, 0);
    disk->header.sequence = htole64(super->sequence);
    put_names(super, disk);
    disk->compat = htole64(super->compat);
    disk->ro_compat = htole64(super->ro_compat);
    disk->incompat = htole64(super->incompat);
    disk->pending = htole64(super->pending);
    disk->size_bytes = htole64(super->size_bytes);
    disk->super2_offset = htole64(super->super2_offset);
    disk->group_count = htole64(super->group_count);
    disk->group_clusters = htole32(super->group_clusters);
    disk->cluster_shift = htole32(super->cluster_shift);
    disk->block_bytes = htole32(super->block_bytes);
    disk->slot_count = htole16(super->slot_count);
    disk->volume_key = htole16(super->volume_key);
    disk->lockop = (uint8_t)super->lockop;
    disk->fence = (uint8_t)super->fence;
    disk->pr_type = super->pr_type;
    disk->fence_needs_reset = super->fence_needs_reset;
    disk->fence_wait_ms = htole32(super->fence_wait_ms);
    disk->beat_interval_ms = htole32(super->beat_interval_ms);
    disk->lease_ms = htole32(super->lease_ms);
    disk->suspect_ms = htole32(super->suspect_ms);
    disk->journal_bytes = htole64(super->journal_bytes);
    disk->root_inode = htole64(super->root_inode);
    disk->created_ns = htole64((uint64_t)super->created_ns);
    disk->unmap_granule_bytes = htole32(super->unmap_granule_bytes);
    disk->lun_id_length = htole16(super->lun_id_length);
    disk->groups_closed = htole64(super->groups_closed);
    disk->mirror_first_host = htole64(super->mirror.first_host);
    disk->mirror_stride = htole64(super->mirror.stride);
    disk->mirror_share = htole32(super->mirror.share);
    disk->mirror_area_clusters = htole32(super->mirror.area_clusters);
    disk->mirror_salt = htole32(super->mirror.salt);
    vmfs_block_seal(to);
}

void
vmfs_super_decode(const void *from, struct vmfs_super *ret_super)
{
    const struct vmfs_disk_super *disk = from;
    struct vmfs_super super = {
        .sequence = le64toh(disk->header.sequence),
        .compat = le64toh(disk->compat), .ro_compat = le64toh(disk->ro_compat), .incompat = le64toh(disk->incompat),
        .pending = le64toh(disk->pending),
        .size_bytes = le64toh(disk->size_bytes), .super2_offset = le64toh(disk->super2_offset),
        .group_count = le64toh(disk->group_count), .group_clusters = le32toh(disk->group_clusters),
        .cluster_shift = le32toh(disk->cluster_shift), .block_bytes = le32toh(disk->block_bytes),
        .slot_count = le16toh(disk->slot_count), .volume_key = le16toh(disk->volume_key),
        .lockop = (enum lock_op_kind)disk->lockop, .fence = (enum lock_fence_kind)disk->fence,
        .pr_type = disk->pr_type, .fence_needs_reset = disk->fence_needs_reset != 0,
        .fence_wait_ms = le32toh(disk->fence_wait_ms), .beat_interval_ms = le32toh(disk->beat_interval_ms),
        .lease_ms = le32toh(disk->lease_ms), .suspect_ms = le32toh(disk->suspect_ms),
        .journal_bytes = le64toh(disk->journal_bytes), .root_inode = le64toh(disk->root_inode),
        .created_ns = (int64_t)le64toh(disk->created_ns), .unmap_granule_bytes = le32toh(disk->unmap_granule_bytes),
        .lun_id_length = le16toh(disk->lun_id_length), .groups_closed = le64toh(disk->groups_closed),
        .mirror = { .first_host = le64toh(disk->mirror_first_host), .stride = le64toh(disk->mirror_stride),
                    .share = le32toh(disk->mirror_share), .area_clusters = le32toh(disk->mirror_area_clusters),
                    .salt = le32toh(disk->mirror_salt) },
    };
    memcpy(super.uuid, disk->uuid, sizeof super.uuid);
    memcpy(super.made_as, disk->made_as, sizeof super.made_as);
    memcpy(super.label, disk->label, VMFS_LABEL_MAX);
    memcpy(super.zone, disk->zone, VMFS_LABEL_MAX);
    memcpy(super.hash_key, disk->hash_key, sizeof super.hash_key);
    memcpy(super.lun_id, disk->lun_id, sizeof super.lun_id);
    *ret_super = super;
}

/* Other threads test the bit, and then read what belongs to it. */
void
vmfs_super_follow(struct vmfs_super *mine, const struct vmfs_super *super)
{
    uint64_t added = super->incompat & ~mine->incompat & VMFS_INCOMPAT_ADDED;
    if (added & VMFS_INCOMPAT_MIRROR)
        mine->mirror = super->mirror;
    mine->pending |= added;
    mine->incompat |= added;
    mine->pending &= ~(super->incompat & ~super->pending);
}

const uint8_t *
vmfs_super_made_as(const struct vmfs_super *super)
{
    return super->incompat & VMFS_INCOMPAT_MADE_AS ? super->made_as : super->uuid;
}

struct lock_fencing
vmfs_super_fencing(const struct vmfs_super *super, const struct lun *lun)
{
    struct lock_geometry geometry;
    vmfs_super_geometry(super, &geometry);
    return lock_fencing_of(&geometry, lun);
}

void
vmfs_super_geometry(const struct vmfs_super *super, struct lock_geometry *ret_geometry)
{
    struct lock_geometry geometry = {
        .volume_key = super->volume_key, .slot_count = super->slot_count,
        .state_offset = VMFS_STATE_OFFSET, .beat_offset = VMFS_BEAT_OFFSET, .scratch_offset = VMFS_SCRATCH_OFFSET,
        .intent_offset = VMFS_INTENT_OFFSET, .lockop = super->lockop, .fence = super->fence, .pr_type = super->pr_type,
        .fence_needs_reset = super->fence_needs_reset, .fence_wait_ms = super->fence_wait_ms,
        .beat_interval_ms = super->beat_interval_ms, .lease_ms = super->lease_ms, .suspect_ms = super->suspect_ms,
    };
    memcpy(geometry.volume_uuid, super->uuid, sizeof geometry.volume_uuid);
    *ret_geometry = geometry;
}

/* --- finding -------------------------------------------------------------------------------------------------------------------- */

/* The hosts of a volume with lockop reserve6 reserve its LUN for moments. */
static int
read_when_free(struct lun_queue *queue, uint64_t offset, void *data, uint64_t until_ms)
{
    for (;;) {
        int err = lun_read(queue, offset, data, VMFS_BLOCK_BYTES);
        if (err != BOT_ERESERVED || clock_now_ms() >= until_ms)
            return err;
        clock_sleep_ms(RESERVED_POLL_MS);
    }
}

/* Reads and checks the copy at 'copy->offset'. */
static void
read_copy(struct lun_queue *queue, uint64_t lun_bytes, uint64_t until_ms, void *data, struct vmfs_super_copy *copy,
          struct vmfs_super *super)
{
    if (copy->offset > lun_bytes || lun_bytes - copy->offset < VMFS_BLOCK_BYTES) {
        copy->error = BOT_EMAGIC;
        copy->why = "place";
        return;
    }
    copy->error = read_when_free(queue, copy->offset, data, until_ms);
    if (!copy->error)
        copy->error = vmfs_block_check(NULL, data, copy->offset >> VMFS_BLOCK_SHIFT, VMFS_BLOCK_SUPER, &copy->why);
    if (copy->error)
        return;
    vmfs_super_decode(data, super);
    copy->sequence = super->sequence;
}

/* How much an error tells about what is there; the greatest is reported. */
static int
error_weight(int error)
{
    switch (error) {
    case BOT_EMAGIC: return 1;
    case BOT_ECHECKSUM: return 2;
    case BOT_EADDRESS: case BOT_ECORRUPT: return 3;
    case BOT_EVERSION: return 4;
    default: return 5;                  /* I/O: nothing can be said */
    }
}

static int
none_is_valid(const struct vmfs_super_copy *copies, char *why, size_t why_size)
{
    const struct vmfs_super_copy *worst = &copies[0];
    for (unsigned i = 1; i < VMFS_SUPER_COPIES; i++)
        if (error_weight(copies[i].error) > error_weight(worst->error))
            worst = &copies[i];
    switch (worst->error) {
    case BOT_EMAGIC:
        say(why, why_size, "there is no Botella volume on it");
        break;
    case BOT_EVERSION:
        say(why, why_size, "its superblock has a version that this program does not know (it knows %d): use a newer one",
            VMFS_VERSION);
        break;
    case BOT_ECHECKSUM: case BOT_EADDRESS: case BOT_ECORRUPT:
        say(why, why_size, "no copy of its superblock is intact; the one at byte %llu: %s (%s)",
            (unsigned long long)worst->offset, bot_strerror(worst->error), worst->why);
        break;
    default:
        say(why, why_size, "its superblock cannot be read: %s", bot_strerror(worst->error));
        break;
    }
    return worst->error;
}

int
vmfs_super_find(struct lun_queue *queue, uint64_t lun_bytes, struct vmfs_super *ret_super,
                struct vmfs_super_copy ret_copies[VMFS_SUPER_COPIES], char *why, size_t why_size)
{
    struct vmfs_super_copy copies[VMFS_SUPER_COPIES] = { 0 };
    struct vmfs_super supers[VMFS_SUPER_COPIES];
    int first = -1, best = -1;
    uint64_t until_ms = clock_now_ms() + RESERVED_MS;
    CLEANUP_FREE void *data = aligned_alloc(VMFS_BLOCK_BYTES, VMFS_BLOCK_BYTES);
    if (!data)
        return -ENOMEM;
    for (int i = 0; i < VMFS_SUPER_COPIES; i++) {
        uint64_t size = first >= 0 ? supers[first].size_bytes : ROUND_DOWN(lun_bytes, (uint64_t)VMFS_MIB);
        copies[i].offset = i < 2 || size > VMFS_GROUPS_OFFSET ? vmfs_super_offset((unsigned)i, size) : UINT64_MAX;
        read_copy(queue, lun_bytes, until_ms, data, &copies[i], &supers[i]);
        if (copies[i].error)
            continue;
        if (first < 0)
            first = i;
        if (memcmp(supers[i].uuid, supers[first].uuid, sizeof supers[i].uuid)) {
            copies[i].error = BOT_EADDRESS;
            copies[i].why = "volume";
        } else if (best < 0 || supers[i].sequence > supers[best].sequence) {
            best = i;
        }
    }
    if (ret_copies)
        memcpy(ret_copies, copies, sizeof copies);
    if (best < 0)
        return none_is_valid(copies, why, why_size);
    *ret_super = supers[best];
    return 0;
}

/* --- judging ---------------------------------------------------------------------------------------------------------------- */

static int
judge_identity(const struct vmfs_super *super, const struct lun_info *info, char *why, size_t why_size)
{
    if (super->lun_id_length == 0)
        return 0;
    if (info->id_length == super->lun_id_length && !memcmp(info->id, super->lun_id, info->id_length))
        return 0;
    say(why, why_size, "volume '%s' was created on another LUN: this one is a copy (an array snapshot or clone, or a copied "
        "file). Resignature it with `botella volume resign`", super->label);
    return BOT_EIDENTITY;
}

int
vmfs_super_judge(const struct vmfs_super *super, const struct lun_info *info, bool *ret_read_only, char *why,
                 size_t why_size)
{
    if (super->incompat & ~VMFS_INCOMPAT_KNOWN) {
        say(why, why_size, "volume '%s' uses features that this program does not know (incompat %#llx): use a newer one",
            super->label, (unsigned long long)(super->incompat & ~VMFS_INCOMPAT_KNOWN));
        return BOT_EFEATURE;
    }
    if (super->incompat & VMFS_INCOMPAT_REPAIR) {
        say(why, why_size, "the repair of volume '%s' was not finished: fsck.botella -y", super->label);
        return BOT_EFEATURE;
    }
    if (super->incompat & VMFS_INCOMPAT_RESIGN) {
        say(why, why_size, "volume '%s' is a copy whose resignature did not finish: run `botella volume resign` again", super->label);
        return BOT_EFEATURE;
    }
    if (info->size_bytes < super->size_bytes) {
        say(why, why_size, "the LUN has %llu bytes but volume '%s' needs %llu: it has shrunk (restore its size), or "
            "this host does not see yet that it has grown",
            (unsigned long long)info->size_bytes, super->label, (unsigned long long)super->size_bytes);
        return BOT_ESHRUNK;
    }
    if (info->block_bytes != super->block_bytes) {
        say(why, why_size, "the LUN has blocks of %u bytes but volume '%s' was created with %u: all hosts must see the same size",
            info->block_bytes, super->label, super->block_bytes);
        return BOT_EBLOCKSIZE;
    }
    int err = judge_identity(super, info, why, why_size);
    if (!err)
        *ret_read_only = (super->ro_compat & ~VMFS_RO_COMPAT_KNOWN) != 0;
    return err;
}

/* 'resigns': it is the resigning itself that asks. */
static int
read_super(struct lun *lun, struct lun_queue *queue, bool resigns, struct vmfs_super *ret_super, bool *ret_read_only, char *why,
           size_t why_size)
{
    struct vmfs_super super;
    struct lun_info info = lun->info;
    info.size_bytes = lun_size(lun);
    int err = vmfs_super_find(queue, info.size_bytes, &super, NULL, why, why_size);
    if (!err && super.size_bytes > info.size_bytes)
        err = lun_info_refresh(lun, &info);             /* both may have grown since it was opened */
    if (!err && resigns)
        super.incompat &= ~VMFS_INCOMPAT_RESIGN;
    if (!err)
        err = vmfs_super_judge(&super, &info, ret_read_only, why, why_size);
    if (!err)
        *ret_super = super;
    return err;
}

int
vmfs_super_read(struct lun *lun, struct lun_queue *queue, struct vmfs_super *ret_super, bool *ret_read_only, char *why,
                size_t why_size)
{
    return read_super(lun, queue, false, ret_super, ret_read_only, why, why_size);
}

int
vmfs_volume_read_super(struct vmfs_volume *vol, struct lun_queue *queue, struct vmfs_super *ret_super, bool *ret_read_only, char *why,
                       size_t why_size)
{
    return read_super(vol->lun, queue, vol->resigns, ret_super, ret_read_only, why, why_size);
}

/* --- writing ---------------------------------------------------------------------------------------------------------------- */

int
vmfs_super_write(struct lun_queue *queue, struct vmfs_super *super)
{
    const char *field;
    CLEANUP_FREE void *data = aligned_alloc(VMFS_BLOCK_BYTES, VMFS_BLOCK_BYTES);
    if (!data)
        return -ENOMEM;
    super->sequence++;      /* also if this fails half-way: no two contents have one sequence */

    /* The areas of a mirror that a repair is adding may still turn out to be in use. */
    bool has_spare = vmfs_has_mirror(super) && !(super->incompat & VMFS_INCOMPAT_REPAIR);
    for (unsigned i = 0; i < VMFS_SUPER_COPIES + (unsigned)has_spare; i++) {
        uint64_t offset = i < VMFS_SUPER_COPIES ? vmfs_super_offset(i, super->size_bytes) : vmfs_super_spare_offset(super);
        vmfs_super_encode(super, offset, data);
        int err = vmfs_block_check(NULL, data, offset >> VMFS_BLOCK_SHIFT, VMFS_BLOCK_SUPER, &field);
        if (err)
            return err;
        err = lun_write(queue, offset, data, VMFS_BLOCK_BYTES, true);
        if (!err)
            err = lun_flush(queue);
        if (err)
            return err;
    }
    return 0;
}

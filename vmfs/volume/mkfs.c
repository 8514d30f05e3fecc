/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Making a volume.
 *
 *      wipe          0 to 8 MiB, and what could be a superblock or a partition table at the end     then flush
 *      structures    STATE of each slot, slot roots, volume lock and block, group 0 with root and vms, an empty group for each
 *                    further slot                                                                  then flush
 *      protective GPT
 *      superblock    three copies, each flushed
 *
 * Until the first copy of the superblock is durable nobody takes what is there for a volume.
 */
#include "vmfs/volume/mkfs.h"
#include "vmfs/volume/claim.h"
#include "vmfs/volume/gpt.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/siphash.h"
#include "base/text.h"
#include "lock/record.h"
#include "lock/slot.h"
#include "lun/probe/probe.h"
#include "vmfs/format/geometry.h"
#include "vmfs/format/mirror.h"
#include "vmfs/space/group_private.h"
#include "vmfs/format/partial.h"
#include "vmfs/format/super.h"
#include "vmfs/pool.h"

#include <assert.h>
#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>

#define MKFS_SLOTS          16u
#define MKFS_GROUPS_PER_SLOT 4u
#define MKFS_GROUP_BYTES_MIN (16ull * VMFS_MIB)
#define MKFS_JOURNAL_MIN    (4ull * VMFS_MIB)
#define MKFS_JOURNAL_MAX    (64ull * VMFS_MIB)
#define MKFS_WIPE_BYTES     VMFS_GROUPS_OFFSET

static int __attribute__((format(printf, 4, 5)))
fail(int error, char *why, size_t why_size, const char *format, ...)
{
    if (why && why_size) {
        va_list args;
        va_start(args, format);
        vsnprintf(why, why_size, format, args);
        va_end(args);
    }
    return error;
}

/* --- what the LUN says of itself ----------------------------------------------------------------------------------------------- */

int
vmfs_mkfs_claims(struct lun *lun, struct lun_queue *queue, struct vmfs_mkfs_verdict *ret_verdict)
{
    struct lun_pr pr = { 0 };
    struct lun_io io = { .op = LUN_PR_CAPABILITIES, .pr = &pr };
    struct vmfs_mkfs_verdict verdict = { .caw = lun->info.can_caw, .reserve6 = !lun->info.is_nvme };
    int err = lun_run(queue, &io);
    if (err >= 0 && pr.types & 1u << LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS)
        verdict.pr_type = LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS;
    else if (err >= 0 && pr.types & 1u << LUN_PR_WRITE_EXCLUSIVE_REGISTRANTS_ONLY)
        verdict.pr_type = LUN_PR_WRITE_EXCLUSIVE_REGISTRANTS_ONLY;
    else if (err < 0 && err != -EOPNOTSUPP)
        return err;
    verdict.one_host = lun->info.is_nvme;
    verdict.aptpl = pr.aptpl_capable;
    verdict.fence_needs_reset = verdict.pr_type != 0 && !lun->info.is_nvme;
    if (lun->info.can_unmap && lun->info.unmap_granule_bytes <= UINT32_MAX)
        verdict.unmap_granule_bytes = (uint32_t)lun->info.unmap_granule_bytes;
    *ret_verdict = verdict;
    return 0;
}

struct vmfs_mkfs_verdict
vmfs_mkfs_probed(const struct lun_verdict *found)
{
    return (struct vmfs_mkfs_verdict){
        .probed = true, .caw = found->caw, .reserve6 = found->reserve6, .pr_type = found->pr_type,
        .registrations_end = found->registrations_end, .xcopy = found->xcopy, .one_host = found->one_host, .aptpl = found->aptpl,
        .fence_needs_reset = found->fence_needs_reset, .fence_wait_ms = found->fence_wait_ms,
        .unmap_granule_bytes = found->unmap_granule_bytes,
    };
}

/* --- planning ------------------------------------------------------------------------------------------------------------------- */

uint32_t
vmfs_mkfs_group_clusters(uint64_t size_bytes, uint32_t cluster_shift, unsigned slots)
{
    if (size_bytes < VMFS_GROUPS_OFFSET + VMFS_MIB + MKFS_GROUP_BYTES_MIN)
        return 0;
    uint64_t room = size_bytes - VMFS_GROUPS_OFFSET - VMFS_MIB;
    uint64_t longest = ROUND_DOWN((uint64_t)VMFS_GROUP_CLUSTERS_MAX << cluster_shift, (uint64_t)VMFS_MIB);
    uint64_t target = ROUND_DOWN(room / (slots * MKFS_GROUPS_PER_SLOT), (uint64_t)VMFS_MIB);
    target = MAX_OF(target, MKFS_GROUP_BYTES_MIN);
    target = MIN_OF(target, longest);
    uint64_t best = target, least = MAX_OF(target - target / 8, MKFS_GROUP_BYTES_MIN);
    for (uint64_t bytes = target; bytes >= least; bytes -= VMFS_MIB)
        if (room % bytes < room % best)
            best = bytes;
    return (uint32_t)(best >> cluster_shift);
}

static uint64_t
journal_bytes(uint64_t size_bytes, uint64_t group_bytes)
{
    uint64_t bytes = ROUND_DOWN(size_bytes / 512, (uint64_t)VMFS_MIB);
    uint64_t most = ROUND_DOWN(group_bytes / 4, (uint64_t)VMFS_MIB);
    most = MIN_OF(most, MKFS_JOURNAL_MAX);
    bytes = MAX_OF(bytes, MKFS_JOURNAL_MIN);
    return MIN_OF(bytes, most);
}

static int
random_bytes(void *to, size_t size)
{
    uint8_t *at = to;
    while (size) {
        ssize_t n = getrandom(at, size, 0);
        if (n < 0 && errno != EINTR)
            return -errno;
        if (n > 0) {
            at += n;
            size -= (size_t)n;
        }
    }
    return 0;
}

static int
plan_identity(const struct vmfs_mkfs_options *options, const struct lun_info *info, struct vmfs_super *super, char *why,
              size_t why_size)
{
    static const uint8_t none[16];
    if (options->label[0] && text_check_name(options->label))
        return fail(-EINVAL, why, why_size, "'%s' cannot be a label: 1 to 63 of A-Z a-z 0-9 . _ -", options->label);
    if (options->zone[0] && text_check_name(options->zone))
        return fail(-EINVAL, why, why_size, "'%s' cannot be a zone: 1 to 63 of A-Z a-z 0-9 . _ -", options->zone);
    memcpy(super->label, options->label, sizeof super->label);
    memcpy(super->zone, options->zone, sizeof super->zone);
    memcpy(super->uuid, options->uuid, sizeof super->uuid);
    int err = 0;
    if (!memcmp(super->uuid, none, sizeof none)) {
        err = random_bytes(super->uuid, sizeof super->uuid);
        super->uuid[6] = (uint8_t)((super->uuid[6] & 0x0f) | 0x40);     /* RFC 4122, 4.4: version 4 */
        super->uuid[8] = (uint8_t)((super->uuid[8] & 0x3f) | 0x80);
    }
    if (!err && options->uuid_may_be_reused) {
        super->incompat |= VMFS_INCOMPAT_MADE_AS;
        err = random_bytes(super->made_as, sizeof super->made_as);
    }
    if (!err)
        err = random_bytes(super->hash_key, sizeof super->hash_key);
    while (!err && super->volume_key == 0)
        err = random_bytes(&super->volume_key, sizeof super->volume_key);
    super->created_ns = clock_wall_ns();
    super->lun_id_length = info->id_length;
    memcpy(super->lun_id, info->id, MIN_OF(info->id_length, sizeof super->lun_id));
    return err;
}

static int
plan_layout(const struct vmfs_mkfs_options *options, const struct lun_info *info, struct vmfs_super *super, char *why,
            size_t why_size)
{
    uint32_t cluster = options->cluster_bytes ? options->cluster_bytes : 1u << VMFS_CLUSTER_SHIFT;
    uint64_t size = ROUND_DOWN(options->size_bytes ? options->size_bytes : info->size_bytes, (uint64_t)VMFS_MIB);
    char text[32], least[32];
    if (cluster & (cluster - 1) || cluster < 1u << VMFS_CLUSTER_SHIFT_MIN || cluster > 1u << VMFS_CLUSTER_SHIFT_MAX)
        return fail(-EINVAL, why, why_size, "the cluster size must be 16K, 32K, 64K, 128K or 256K");
    if (size > info->size_bytes)
        return fail(-EINVAL, why, why_size, "the LUN has only %s", text_format_size(info->size_bytes, text, sizeof text));
    if (size > VMFS_SIZE_MAX)
        return fail(-EINVAL, why, why_size, "a volume can have at most 1 EiB: use a smaller LUN");
    if (size < VMFS_SIZE_MIN)
        return fail(-ENOSPC, why, why_size, "%s is too small for a volume: at least %s are needed",
                    text_format_size(size, text, sizeof text), text_format_size(VMFS_SIZE_MIN, least, sizeof least));
    if (info->block_bytes != 512 && info->block_bytes != 4096)
        return fail(BOT_EBLOCKSIZE, why, why_size, "the LUN has blocks of %u bytes: only 512 and 4096 can be used",
                    info->block_bytes);
    super->cluster_shift = (uint32_t)__builtin_ctz(cluster);
    super->size_bytes = size;
    super->super2_offset = vmfs_super_offset(2, size);
    super->block_bytes = info->block_bytes;
    super->group_clusters = vmfs_mkfs_group_clusters(size, super->cluster_shift, super->slot_count);
    uint64_t group_bytes = (uint64_t)super->group_clusters << super->cluster_shift;
    super->group_count = (size - VMFS_GROUPS_OFFSET - VMFS_MIB) / group_bytes;
    super->journal_bytes = journal_bytes(size, group_bytes);
    super->root_inode = vmfs_chunk_item_block(super, vmfs_group_first_cluster(super, 0) + 1, VMFS_CHUNK_INODES, 0);
    if (!options->mirror)
        return 0;

    uint32_t salt;
    super->incompat |= options->no_full_mirror ? 0 : VMFS_INCOMPAT_FULL_MIRROR;
    int err = random_bytes(&salt, sizeof salt);
    return err ? err : vmfs_mirror_plan(super, 0, 0, salt);
}

static enum lock_op_kind
choose_lockop(const struct vmfs_mkfs_options *options, const struct vmfs_mkfs_verdict *verdict)
{
    bool fences = verdict->pr_type && (options->fence ? options->fence == LOCK_FENCE_PR : verdict->probed);
    return options->lockop ? options->lockop : verdict->caw ? LOCK_BY_CAW : fences ? LOCK_BY_INTENT : LOCK_BY_RESERVE6;
}

static int
plan_locking(const struct vmfs_mkfs_options *options, const struct lun_info *info, const struct vmfs_mkfs_verdict *verdict,
             struct vmfs_super *super, char *why, size_t why_size)
{
    enum lock_op_kind lockop = choose_lockop(options, verdict);
    bool can_pr = verdict->pr_type != 0 && lockop != LOCK_BY_RESERVE6;
    enum lock_fence_kind fence = options->fence ? options->fence : can_pr ? LOCK_FENCE_PR : LOCK_FENCE_TIME;
    const char *found = verdict->probed ? "the probe found" : "the LUN says";
    if (lockop == LOCK_BY_CAW && !verdict->caw)
        return fail(BOT_EREFUSED, why, why_size, "--lockop caw: %s that there is no (atomic) COMPARE AND WRITE", found);
    if (lockop == LOCK_BY_RESERVE6 && info->is_nvme)
        return fail(BOT_EREFUSED, why, why_size, "%s", verdict->pr_type ? "an NVMe namespace needs --lockop intent and --fence pr"
                    : "the namespace has no usable NVMe reservations: enable them on the array, or use a LUN over iSCSI or Fibre Channel");
    if (lockop == LOCK_BY_RESERVE6 && !verdict->reserve6)
        return fail(BOT_EREFUSED, why, why_size, "%s that there is neither COMPARE AND WRITE nor RESERVE(6): locks cannot be "
                    "kept on it", found);
    if (fence == LOCK_FENCE_PR && lockop == LOCK_BY_RESERVE6)
        return fail(-EINVAL, why, why_size, "--fence pr needs --lockop caw or intent: RESERVE(6) and persistent reservations exclude "
                    "each other");
    if (fence != LOCK_FENCE_PR && lockop == LOCK_BY_INTENT)
        return fail(options->fence ? -EINVAL : BOT_EREFUSED, why, why_size, "--lockop intent needs --fence pr, and a LUN whose "
                    "persistent reservations can fence");
    if (fence == LOCK_FENCE_PR && verdict->registrations_end)
        return fail(BOT_EREFUSED, why, why_size, "--fence pr: %s that registrations of this array end with the session that made "
                    "them, so that a host that was fenced could write while another one logs in: use --fence time, or a LUN of "
                    "another array", found);
    if (fence == LOCK_FENCE_PR && !can_pr)
        return fail(BOT_EREFUSED, why, why_size, "--fence pr: %s that persistent reservations cannot fence here", found);
    if (fence == LOCK_FENCE_TIME && info->io_unbounded)
        return fail(BOT_EREFUSED, why, why_size, "fencing by time needs writes that complete in bounded time, and the kernel may hold those of a "
                    "block device back for minutes: reach the LUN by iscsi://..., or use --fence pr");
    super->lockop = lockop;
    super->incompat |= lockop == LOCK_BY_INTENT ? VMFS_INCOMPAT_INTENTS : 0;
    super->fence = fence;
    super->pr_type = fence == LOCK_FENCE_PR ? verdict->pr_type : 0;
    super->fence_needs_reset = fence == LOCK_FENCE_PR && verdict->fence_needs_reset;
    super->fence_wait_ms = verdict->fence_wait_ms;
    super->compat = (super->compat & ~VMFS_COMPAT_XCOPY) | (fence == LOCK_FENCE_PR && verdict->xcopy ? VMFS_COMPAT_XCOPY : 0);
    super->unmap_granule_bytes = ROUND_DOWN(verdict->unmap_granule_bytes, 512u);
    struct lock_geometry geometry;
    vmfs_super_geometry(super, &geometry);
    lock_times_fill(&geometry, options->profile);
    if (options->lease_ms)
        geometry.lease_ms = options->lease_ms;
    if (fence == LOCK_FENCE_TIME)
        geometry.fence_wait_ms = MAX_OF(geometry.fence_wait_ms, lock_fence_wait_min_ms(&geometry));
    super->beat_interval_ms = geometry.beat_interval_ms;
    super->suspect_ms = geometry.suspect_ms;
    super->lease_ms = geometry.lease_ms;
    super->fence_wait_ms = geometry.fence_wait_ms;
    return lock_geometry_check(&geometry, why, why_size) ? -EINVAL : 0;
}

int
vmfs_mkfs_plan(const struct vmfs_mkfs_options *options, const struct lun_info *info, const struct vmfs_mkfs_verdict *verdict,
               struct vmfs_super *ret_super, char *why, size_t why_size)
{
    struct vmfs_super super = { .slot_count = (uint16_t)(options->slots ? options->slots : MKFS_SLOTS),
                                .incompat = VMFS_INCOMPAT_INODE_COUNT | (options->partial_cow ? VMFS_INCOMPAT_PARTIAL_COW : 0) };
    if (options->partial_cow && !options->no_wide_epochs)
        super.incompat |= VMFS_INCOMPAT_WIDE_EPOCHS | (options->no_fast_cow ? 0 : VMFS_INCOMPAT_FAST_COW);
    if (options->partial_cow && options->cluster_bytes > 1u << VMFS_PARTIAL_SHIFT_MAX)
        return fail(-EINVAL, why, why_size, "partial-cow needs clusters of at most 64K");
    if (options->slots > VMFS_SLOTS_MAX)
        return fail(-EINVAL, why, why_size, "a volume has 1 to %d slots", VMFS_SLOTS_MAX);
    super.compat = options->no_gpt ? 0 : VMFS_COMPAT_GPT;
    int err = plan_identity(options, info, &super, why, why_size);
    if (!err)
        err = plan_layout(options, info, &super, why, why_size);
    if (!err)
        err = plan_locking(options, info, verdict, &super, why, why_size);
    if (!err)
        *ret_super = super;
    return err;
}

int
vmfs_mkfs_replan_fencing(const struct lun_info *info, const struct vmfs_mkfs_verdict *verdict, struct vmfs_super *super, char *why,
                         size_t why_size)
{
    struct vmfs_super next = *super;
    struct lock_geometry geometry;
    int err = plan_locking(&(struct vmfs_mkfs_options){ .profile = LOCK_PROFILE_SAFE }, info, verdict, &next, why, why_size);
    next.beat_interval_ms = super->beat_interval_ms;
    next.suspect_ms = super->suspect_ms;
    next.lease_ms = super->lease_ms;
    vmfs_super_geometry(&next, &geometry);
    if (!err && lock_geometry_check(&geometry, why, why_size))
        err = -EINVAL;
    if (!err)
        *super = next;
    return err;
}

/* --- writing -------------------------------------------------------------------------------------------------------------------- */

/* A volume being written. */
struct mkfs {
    struct lun_queue *queue;
    const struct vmfs_super *super;
    uint8_t *block;             /* VMFS_BLOCK_BYTES */
    int err;                    /* the first error; nothing is written after it */
};

/* Writes the sealed block in 'm->block'. */
static void
put_block(struct mkfs *m)
{
    struct vmfs_disk_header *header = (void *)m->block;
    uint64_t block = le64toh(header->block);
    header->sequence = htole64(1);
    if (vmfs_has_mirror(m->super) && le16toh(header->type) >= VMFS_BLOCK_CHUNK)     /* the first chunks follow the head of group 0 */
        header->mirror_slot = htole32((uint32_t)(vmfs_cluster_of_block(m->super, block) - vmfs_groups_begin(m->super)));
    vmfs_block_seal(m->block);
    if (!m->err)
        m->err = vmfs_block_check(m->super, m->block, block, 0, NULL);
    if (!m->err)
        m->err = lun_write(m->queue, block << VMFS_BLOCK_SHIFT, m->block, VMFS_BLOCK_BYTES, false);
    if (!m->err)
        m->err = vmfs_mirror_write(m->queue, m->super, m->block, 1, false);
}

static void
put_lock(struct mkfs *m, uint64_t address, enum lock_kind kind)
{
    struct lock_record record;
    memset(m->block, 0, VMFS_BLOCK_BYTES);
    lock_record_init(&record, address, kind);
    lock_record_encode(&record, m->block);
    if (!m->err)
        m->err = lun_write(m->queue, address, m->block, LOCK_PLACE_BYTES, false);
}

static void
put_slots(struct mkfs *m)
{
    for (uint16_t slot = 0; slot < m->super->slot_count; slot++) {
        struct slot_state state;
        memset(m->block, 0, VMFS_BLOCK_BYTES);
        slot_state_init(&state, slot, m->super->volume_key);
        slot_state_encode(&state, m->block);
        if (!m->err)
            m->err = lun_write(m->queue, VMFS_STATE_OFFSET + slot * (uint64_t)VMFS_BLOCK_BYTES, m->block, VMFS_BLOCK_BYTES,
                               false);
        vmfs_block_init(m->super, m->block, (VMFS_SLOT_OFFSET >> VMFS_BLOCK_SHIFT) + slot, VMFS_BLOCK_SLOT, slot);
        put_block(m);
    }
}

/* How many groups are begun at once: one for each slot, so that a new host finds one for its journal. */
static uint64_t
groups_begun(const struct vmfs_super *super)
{
    return MIN_OF(super->group_count, (uint64_t)super->slot_count);
}

static void
put_volume(struct mkfs *m)
{
    put_lock(m, VMFS_VOLUME_OFFSET, LOCK_KIND_VOLUME);
    vmfs_block_init(m->super, m->block, (VMFS_VOLUME_OFFSET >> VMFS_BLOCK_SHIFT) + 1, VMFS_BLOCK_VOLUME, 0);
    ((struct vmfs_disk_volume *)(void *)m->block)->groups_begun = htole64(groups_begun(m->super));
    put_block(m);
}

/* Groups after the first: empty. */
static void
put_empty_groups(struct mkfs *m)
{
    CLEANUP_FREE uint8_t *head = aligned_alloc(VMFS_BLOCK_BYTES, VMFS_GROUP_HEAD_BYTES);
    if (!head && !m->err)
        m->err = -ENOMEM;
    for (uint64_t number = 1; number < groups_begun(m->super) && !m->err; number++)
        m->err = vmfs_group_write_new(m->queue, m->super, number, head, false);
}

/* As a mount does with a new chunk and its mirror slot (places.h). */
static void
fill_chunk(struct mkfs *m, uint64_t cluster, uint32_t mirror_slot)
{
    size_t size = (size_t)1 << m->super->cluster_shift;
    uint64_t block = cluster << vmfs_cluster_shift_blocks(m->super);
    CLEANUP_FREE uint8_t *filler = aligned_alloc(VMFS_BLOCK_BYTES, size);
    if (!filler && !m->err)
        m->err = -ENOMEM;
    if (m->err)
        return;
    memset(filler, VMFS_FILLER_BYTE, size);
    m->err = lun_write(m->queue, block << VMFS_BLOCK_SHIFT, filler, size, false);
    if (!m->err && vmfs_has_mirror(m->super))
        m->err = lun_write(m->queue, vmfs_mirror_place(m->super, block, mirror_slot) << VMFS_BLOCK_SHIFT, filler, size, false);
}

/* Group 0: its first cluster, and in the second one a chunk of inodes, the first two of which are taken. */
static void
put_group(struct mkfs *m)
{
    const struct vmfs_super *super = m->super;
    uint64_t chunk_cluster = vmfs_group_first_cluster(super, 0) + 1;
    uint32_t items = vmfs_chunk_items(super, VMFS_CHUNK_INODES);
    put_lock(m, vmfs_group_lock_address(super, 0), LOCK_KIND_GROUP);

    struct vmfs_disk_bitmap *bitmap = (void *)m->block;
    vmfs_block_init(super, m->block, vmfs_group_block(super, 0, VMFS_GROUP_BITMAP), VMFS_BLOCK_BITMAP, 0);
    bitmap->bits[0] = items >= 2 ? 0x3 : 0x7;
    vmfs_mirror_mark(super, 0, bitmap->bits);
    put_block(m);
    vmfs_block_init(super, m->block, vmfs_group_block(super, 0, VMFS_GROUP_CHUNKMAP), VMFS_BLOCK_CHUNKMAP, 0);
    bitmap->bits[0] = items >= 2 ? 0x2 : 0x6;
    put_block(m);

    struct vmfs_disk_summary *summary = (void *)m->block;
    uint32_t chunks = items >= 2 ? 1 : 2;
    vmfs_block_init(super, m->block, vmfs_group_block(super, 0, VMFS_GROUP_SUMMARY), VMFS_BLOCK_SUMMARY, 0);
    summary->clusters = htole32(super->group_clusters);
    summary->clusters_free = htole32(super->group_clusters - 1 - chunks - vmfs_mirror_hosted(super, 0));
    summary->mirror_slots = htole32(vmfs_has_mirror(super) ? chunks : 0);
    summary->flags = htole32(vmfs_has_full_mirror(super) ? VMFS_SUMMARY_MIRRORED : 0);
    summary->inode_items_free = htole32(chunks * items - 2);
    summary->inode_chunks = htole32(chunks);
    put_block(m);

    for (uint32_t n = 0; n < chunks; n++) {
        struct vmfs_disk_chunk *chunk = (void *)m->block;
        fill_chunk(m, chunk_cluster + n, n + 1);
        vmfs_block_init(super, m->block, (chunk_cluster + n) << vmfs_cluster_shift_blocks(super), VMFS_BLOCK_CHUNK, 0);
        chunk->kind = htole32(VMFS_CHUNK_INODES);
        chunk->items = htole32(items);
        chunk->used = htole64(items >= 2 ? 0x3 : 0x1);
        put_block(m);
        for (uint32_t item = 0; item < items; item++)
            put_lock(m, vmfs_chunk_item_block(super, chunk_cluster + n, VMFS_CHUNK_INODES, item) << VMFS_BLOCK_SHIFT,
                     LOCK_KIND_INODE);
    }
}

/* Begins a directory inode in 'm->block'. */
static struct vmfs_disk_inode *
begin_directory(struct mkfs *m, uint64_t number, uint32_t nlink)
{
    struct vmfs_disk_inode *inode = (void *)m->block;
    vmfs_block_init(m->super, m->block, number + 1, VMFS_BLOCK_INODE, number);
    inode->generation = htole32(1);
    inode->mode = htole32(S_IFDIR | 0755);
    inode->nlink = htole32(nlink);
    inode->atime_ns = inode->mtime_ns = inode->ctime_ns = inode->btime_ns = htole64((uint64_t)m->super->created_ns);
    inode->parent = htole64(m->super->root_inode);
    inode->epoch = htole32(1);
    if (!m->err)
        m->err = random_bytes(inode->dir_seed, sizeof inode->dir_seed);
    return inode;
}

static uint64_t
dirent_key(const uint8_t seed[16], const char *name)
{
    uint64_t key = siphash24(seed, name, strlen(name)) & INT64_MAX & ~0xffull;
    return key < 256 ? key + 256 : key;
}

static void
put_directories(struct mkfs *m)
{
    static const char name[] = "vms";
    const struct vmfs_super *super = m->super;
    bool one_chunk = vmfs_chunk_items(super, VMFS_CHUNK_INODES) >= 2;
    uint64_t cluster = vmfs_group_first_cluster(super, 0) + 1;
    uint64_t vms = vmfs_chunk_item_block(super, one_chunk ? cluster : cluster + 1, VMFS_CHUNK_INODES, one_chunk ? 1 : 0);

    struct vmfs_disk_inode *root = begin_directory(m, super->root_inode, 3);
    struct vmfs_disk_dirent *entry = (void *)root->inline_area;
    entry->key = htole64(dirent_key(root->dir_seed, name));
    entry->inode = htole64(vms);
    entry->generation = htole32(1);
    entry->type = DT_DIR;
    entry->name_length = sizeof name - 1;
    memcpy(entry->name, name, sizeof name - 1);
    root->dir_entries = htole64(1);
    root->root.count = htole16(1);
    root->root.bytes = htole16(sizeof *entry + sizeof name - 1);
    put_block(m);

    (void)begin_directory(m, vms, 2);
    put_block(m);
}

static int
wipe(struct lun_queue *queue, uint64_t from, uint64_t to)
{
    CLEANUP_FREE void *zero = aligned_alloc(VMFS_BLOCK_BYTES, VMFS_MIB);
    if (!zero)
        return -ENOMEM;
    memset(zero, 0, VMFS_MIB);
    int err = 0;
    for (; from < to && !err; from += VMFS_MIB)
        err = lun_write(queue, from, zero, MIN_OF(to - from, (uint64_t)VMFS_MIB), false);
    return err;
}

static int
write_volume(struct lun *lun, struct lun_queue *queue, struct vmfs_super *super, bool is_claimed)
{
    CLEANUP_FREE uint8_t *block = aligned_alloc(VMFS_BLOCK_BYTES, VMFS_BLOCK_BYTES);
    struct mkfs m = { .queue = queue, .super = super, .block = block };
    if (!block)
        return -ENOMEM;
    uint64_t end = ROUND_DOWN(lun->info.size_bytes, (uint64_t)lun->info.block_bytes);
    int err = wipe(queue, 0, is_claimed ? VMFS_CLAIM_OFFSET : MKFS_WIPE_BYTES);
    if (!err && is_claimed)
        err = wipe(queue, VMFS_CLAIM_OFFSET + VMFS_CLAIM_BYTES, MKFS_WIPE_BYTES);
    if (!err)
        err = wipe(queue, super->super2_offset, super->size_bytes);
    if (!err)
        err = wipe(queue, MAX_OF(super->size_bytes, end - VMFS_MIB), end);
    if (!err)
        err = lun_flush(queue);
    if (err)
        return err;
    put_slots(&m);
    put_volume(&m);
    put_group(&m);
    put_empty_groups(&m);
    put_directories(&m);
    if (!m.err)
        m.err = lun_flush(queue);
    if (!m.err && super->compat & VMFS_COMPAT_GPT)
        m.err = vmfs_gpt_write(queue, lun->info.size_bytes, super);
    return m.err ? m.err : vmfs_super_write(queue, super);
}

int
vmfs_mkfs_write(struct lun *lun, struct lun_queue *queue, struct vmfs_super *super)
{
    return write_volume(lun, queue, super, false);
}

int
vmfs_mkfs_write_claimed(struct lun *lun, struct lun_queue *queue, struct vmfs_super *super)
{
    return write_volume(lun, queue, super, true);
}

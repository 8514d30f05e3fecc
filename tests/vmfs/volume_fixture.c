/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"
#include "tests/vmfs/volume_fixture.h"

#include "base/scope.h"
#include "vmfs/meta/buf.h"
#include "vmfs/meta/flush.h"
#include "vmfs/meta/journal_ring.h"
#include "vmfs/format/geometry.h"
#include "vmfs/space/group.h"
#include "vmfs/volume/mkfs.h"

#include <stdio.h>
#include <string.h>

/* Byte offset of the journal of 'slot'. */
static uint64_t
array_journal_offset(const struct volume_array *array, unsigned slot)
{
    return array->super.size_bytes - 2 * VMFS_MIB - (slot + 1) * array->journal_bytes;
}

/* First cluster of the test's group. */
static uint64_t
array_free_cluster(const struct volume_array *array)
{
    return vmfs_group_first_cluster(&array->super, array->super.group_count / 2) + 1;
}

uint64_t
volume_inode(const struct volume_array *array, unsigned n)
{
    uint32_t items = vmfs_chunk_items(&array->super, VMFS_CHUNK_INODES);

    assert_in_range(n, 0, VOLUME_INODES - 1);
    return vmfs_chunk_item_block(&array->super, array_free_cluster(array) + n / items, VMFS_CHUNK_INODES, n % items);
}

uint64_t
volume_node(const struct volume_array *array, unsigned n)
{
    uint32_t items = vmfs_chunk_items(&array->super, VMFS_CHUNK_NODES);

    assert_in_range(n, 0, VOLUME_NODES - 1);
    return vmfs_chunk_item_block(&array->super, array_free_cluster(array) + 64 + n / items, VMFS_CHUNK_NODES, n % items);
}

void
volume_array_up(struct volume_array *array, uint64_t size, uint64_t journal_bytes, bool volatile_cache)
{
    struct vmfs_mkfs_options options = { .label = "test", .slots = 16, .lockop = LOCK_BY_CAW, .fence = LOCK_FENCE_PR };
    struct vmfs_mkfs_verdict verdict = { .probed = true, .caw = true, .pr_type = 7 };
    struct lun_queue *queue;
    char why[256] = "";

    memset(array, 0, sizeof(*array));
    array->ram = ram_lun_new(size, volatile_cache);
    options.uuid[0] = 7;
    assert_int_equal(vmfs_mkfs_plan(&options, &array->ram->lun.info, &verdict, &array->super, why, sizeof(why)), 0);
    assert_int_equal(lun_queue_open(&array->ram->lun, &(struct lun_queue_options){ .role = "tool" }, &queue), 0);
    assert_int_equal(vmfs_mkfs_write(&array->ram->lun, queue, &array->super), 0);
    lun_queue_close(queue);
    array->journal_bytes = journal_bytes;
}

void
volume_array_on(struct volume_array *array, struct ram_lun *ram, const struct volume_array *like)
{
    *array = *like;
    array->ram = ram;
}

void
volume_array_down(struct volume_array *array)
{
    fake_lockspace_detach(&array->ram->lun);
    ram_lun_free(array->ram);
    array->ram = NULL;
}

/* --- hosts -------------------------------------------------------------------------------------------------------------------------- */

static int
host_replay(void *arg, unsigned slot, const struct lock_slot_info *info)
{
    struct volume_host *host = arg;
    struct lun_queue *queue = host->vol.queue, *own = NULL;
    char why[256] = "";
    int r;

    if (!queue) {
        /* Called from within lockspace_join(), for our own slot. */
        r = lun_queue_open(&host->array->ram->lun, &(struct lun_queue_options){ .role = "data" }, &own);
        if (r < 0)
            return r;
        queue = own;
    }
    r = vmfs_replay(queue, &host->array->super, slot, info, &host->report, why, sizeof(why));
    if (r < 0)
        print_message("replay of slot %u: %s\n", slot, why);
    if (r == 0 && host->replayed)
        r = host->replayed(host->arg, host, slot, info);
    if (own)
        lun_queue_close(own);
    return r;
}

static void
host_wanted(void *arg, uint64_t address, enum lock_mode mode, unsigned by_slot)
{
    struct volume_host *host = arg;

    (void)by_slot;
    if (host->vol.locks)
        vmfs_locks_wanted(&host->vol, address, mode);
    if (host->vol.groups)
        vmfs_groups_wanted(&host->vol, address);
}

static void
host_lost(void *arg, int error, const char *why)
{
    struct volume_host *host = arg;

    (void)why;
    vmfs_locks_lost(&host->vol, error);
}

static const struct lockspace_ops host_ops = {
    .replay = host_replay, .wanted = host_wanted, .lost = host_lost,
    .is_pinned = vmfs_lock_record_is_pinned,
};

static void
host_free(struct volume_host *host)
{
    vmfs_locks_stop(&host->vol);
    vmfs_journal_close(&host->vol);
    vmfs_locks_close(&host->vol);
    vmfs_cache_close(&host->vol);
    vmfs_flusher_close(&host->vol);
    lockspace_leave(host->ls);
    host->ls = NULL;
    memset(&host->vol, 0, sizeof(host->vol));
}

/* Does to a slot's first journal what vmfs_journal_place() would. */
static int
place_journal(struct volume_host *host, uint64_t offset)
{
    struct lock_slot_info slots[16];
    int r = lockspace_slots(host->ls, slots, ARRAY_SIZE(slots));

    if (r >= 0 && !slots[lockspace_self(host->ls).slot].journal_bytes)
        r = journal_ring_clear_anchor(host->vol.queue, offset);
    return r < 0 ? r : lockspace_set_journal(host->ls, offset, host->array->journal_bytes);
}

int
volume_host_try_up(struct volume_host *host, struct volume_array *array, unsigned number)
{
    struct lockspace_options options = { .host_name = "test", .ops = &host_ops, .arg = host };
    uint64_t offset;
    int r;

    host->array = array;
    host->number = number;
    memset(&host->vol, 0, sizeof(host->vol));
    memset(&host->report, 0, sizeof(host->report));
    vmfs_super_geometry(&array->super, &options.geometry);
    memset(options.host_uuid, (int)number + 1, sizeof(options.host_uuid));
    r = lockspace_join(&array->ram->lun, &options, &host->ls, NULL, 0);
    if (r < 0)
        return r;
    host->vol.lun = &array->ram->lun;
    host->vol.ls = host->ls;
    host->vol.queue = lockspace_queue(host->ls);
    host->vol.super = array->super;
    offset = array_journal_offset(array, lockspace_self(host->ls).slot);
    r = place_journal(host, offset);
    if (r == 0)
        r = vmfs_flusher_open(&host->vol);
    if (r == 0)
        r = vmfs_cache_open(&host->vol, host->cache_bytes ? host->cache_bytes : VMFS_CACHE_BYTES);
    if (r == 0)
        r = vmfs_locks_open(&host->vol);
    if (r == 0)
        r = vmfs_journal_open(&host->vol, offset, array->journal_bytes, &host->options);
    if (r < 0)
        volume_host_crash(host);
    return r;
}

void
volume_host_up(struct volume_host *host, struct volume_array *array, unsigned number)
{
    int r = volume_host_try_up(host, array, number);

    if (r < 0)
        fail_msg("host %u does not come up: %s", number, bot_strerror(r));
}

void
volume_host_down(struct volume_host *host)
{
    assert_int_equal(vmfs_locks_release_all(&host->vol), 0);
    assert_int_equal(vmfs_checkpoint(&host->vol, NULL), 0);
    host_free(host);
}

void
volume_host_crash(struct volume_host *host)
{
    if (!host->ls)
        return;
    fake_lockspace_kill(host->ls, false);
    vmfs_volume_fail(&host->vol, BOT_EFENCED);
    host_free(host);
}

void
volume_lock_format(struct volume_host *host, uint64_t inode)
{
    struct lock_record record;

    lock_record_init(&record, inode * VMFS_BLOCK_BYTES, LOCK_KIND_INODE);
    assert_int_equal(lockspace_format(host->ls, &record), 0);
}

struct vmfs_lock *
volume_lock_begin(struct volume_host *host, uint64_t inode)
{
    struct vmfs_lock *lock;

    assert_int_equal(vmfs_lock_get(&host->vol, inode * VMFS_BLOCK_BYTES, &lock), 0);
    assert_int_equal(vmfs_lock_begin(&host->vol, lock, VMFS_LOCK_WRITE, 5000), 0);
    return lock;
}

void
volume_lock_end(struct volume_host *host, struct vmfs_lock *lock)
{
    assert_int_equal(vmfs_lock_end(&host->vol, lock, VMFS_LOCK_WRITE), 0);
    vmfs_lock_put(&host->vol, lock);
}

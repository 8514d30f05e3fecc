/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The call about space: docs/reference/volume-calls.md. */
#include "vmfs/mount/ctl.h"

#include "base/scope.h"
#include "vmfs/core.h"
#include "vmfs/volume/recycle.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>

/* How many entries the hosts' free queues have, and how many deleted files wait to be taken apart, as the LUN says. */
static int
count_freeing(struct vmfs_volume *vol, uint64_t *ret_count)
{
    const struct vmfs_super *super = vmfs_super(vol);
    size_t size = super->slot_count * (size_t)VMFS_BLOCK_BYTES;
    CLEANUP_FREE uint8_t *slots = aligned_alloc(VMFS_BLOCK_BYTES, size);
    if (!slots)
        return -ENOMEM;
    int err = lun_read(vol->queue, VMFS_SLOT_OFFSET, slots, size);
    *ret_count = 0;
    for (unsigned n = 0; n < super->slot_count && !err; n++) {
        const struct vmfs_disk_slot *slot = (const void *)(slots + n * VMFS_BLOCK_BYTES);
        if (!vmfs_block_check(super, slot, (VMFS_SLOT_OFFSET >> VMFS_BLOCK_SHIFT) + n, VMFS_BLOCK_SLOT, NULL))
            *ret_count += le64toh(slot->queue_entries) + le64toh(slot->orphan_count);       /* else it is being written */
    }
    return err;
}

static json_t *
usage_json(const struct vmfs_guest_usage *guests, unsigned count, const struct vmfs_recycle_usage *bin, uint64_t used_bytes)
{
    json_t *list = json_array();
    struct vmfs_usage sum = { .used_bytes = bin->used_bytes };
    for (unsigned i = 0; i < count; i++) {
        const struct vmfs_usage *usage = &guests[i].usage;
        sum.size_bytes += usage->size_bytes;
        sum.used_bytes += usage->used_bytes;
        sum.held_bytes += usage->held_bytes;
        (void)json_array_append_new(list, json_pack("{s:s, s:i, s:I, s:I, s:I}", "guest", guests[i].name, "files", (int)usage->files,
                                                    "size_bytes", (json_int_t)usage->size_bytes, "used_bytes",
                                                    (json_int_t)usage->used_bytes, "held_bytes", (json_int_t)usage->held_bytes));
        json_object_set_new(json_array_get(list, i), "folder", json_sprintf("%s/%s", guests[i].is_foreign ? "disks" : "vms", guests[i].name));
    }
    return json_pack("{s:I, s:I, s:i, s:I, s:I, s:I, s:o}", "promised_bytes", (json_int_t)sum.size_bytes,
                     "held_bytes", (json_int_t)sum.held_bytes, "bin_entries", (int)bin->entries, "bin_bytes", (json_int_t)bin->used_bytes,
                     "bin_reclaimable_bytes", (json_int_t)bin->reclaimable_bytes,
                     "other_bytes", (json_int_t)(used_bytes - MIN_OF(used_bytes, sum.used_bytes)), "guests", list);
}

int
vmfs_ctl_usage(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    CLEANUP_FREE struct vmfs_guest_usage *guests = NULL;
    struct vmfs_recycle_usage bin;
    struct statvfs st;
    unsigned count;
    uint64_t freeing;
    (void)args;
    int err = vmfs_usage(vol, &guests, &count);
    if (!err)
        err = vmfs_recycle_usage(vol, &bin);
    if (!err)
        err = vmfs_statfs(vol, &st);
    if (!err)
        err = count_freeing(vol, &freeing);
    if (err)
        return err;
    json_t *json = usage_json(guests, count, &bin, (st.f_blocks - st.f_bfree) * st.f_frsize);
    json_object_set_new(json, "total_bytes", json_integer((json_int_t)(st.f_blocks * st.f_frsize)));
    json_object_set_new(json, "free_bytes", json_integer((json_int_t)(st.f_bfree * st.f_frsize)));
    json_object_set_new(json, "freeing", json_integer((json_int_t)freeing));
    *ret_result = json;
    return 0;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/data/copy.h"

#include "base/log.h"
#include "base/scope.h"
#include "vmfs/space/metamap.h"

#include <errno.h>
#include <string.h>

#define UNIT VMFS_UNIT_BYTES
/* Spares are laid out like a second file, so that they do not compete with its first writes. */
#define SPARE_LOGICAL (1ULL << 48)

int
vmfs_copy_units(struct vmfs_volume *vol, uint64_t to, uint64_t from, uint64_t units)
{
    if (!units)
        return 0;
    size_t bytes = vmfs_cluster_bytes(vol), first = (size_t)__builtin_ctzll(units) * UNIT;
    size_t last = (size_t)(64 - __builtin_clzll(units)) * UNIT;
    CLEANUP_FREE uint8_t *data = aligned_alloc(UNIT, bytes);
    int err = data ? lun_read(vol->queue, from * bytes + first, data + first, last - first)
                   : -ENOMEM;
    for (size_t begin = first, end; !err && begin < last; begin = end + UNIT) {
        for (end = begin; end < last && units >> end / UNIT & 1;)
            end += UNIT;
        if (end > begin)
            err = lun_write(vol->queue, to * bytes + begin, data + begin, end - begin, false);
    }
    return err;
}

/* The destination first gets the opposite of every byte, so that a copy cannot pass by chance. */
static int
copy_and_compare(struct lun_queue *queue, uint64_t to, uint64_t from, size_t size)
{
    CLEANUP_FREE uint8_t *source = aligned_alloc(UNIT, size), *other = aligned_alloc(UNIT, size);
    int err = source && other ? lun_read(queue, from, source, size) : -ENOMEM;
    for (size_t i = 0; !err && i < size; i++)
        other[i] = (uint8_t)~source[i];
    if (!err)
        err = lun_write(queue, to, other, size, false);
    if (!err)
        err = lun_copy(queue, to, from, size);
    if (!err)
        err = lun_read(queue, to, other, size);
    return !err && memcmp(source, other, size) != 0 ? BOT_EMISCOMPARE : err;
}

int
vmfs_copy_in_array(struct vmfs_volume *vol, enum vmfs_offload *offload, uint64_t to, uint64_t from)
{
    size_t bytes = vmfs_cluster_bytes(vol);
    bool proven = *offload == VMFS_OFFLOAD_PROVEN;
    int err = (proven ? lun_copy : copy_and_compare)(vol->queue, to * bytes, from * bytes, bytes);
    if (err == -EBUSY || err == BOT_EATTENTION)
        return err;
    *offload = err ? VMFS_OFFLOAD_OFF : VMFS_OFFLOAD_PROVEN;
    if (err)
        log_warn("EXTENDED COPY failed (%s); this host copies the data itself until the next mount",
                 err == BOT_EMISCOMPARE ? "the copy differs" : bot_strerror(err));
    else if (!proven)
        log_info("using the array's EXTENDED COPY for copy-on-write");
    return err;
}

uint64_t
vmfs_spare_take(struct vmfs_volume *vol, uint64_t inode, uint64_t logical)
{
    const struct vmfs_goal goal = { .inode = inode, .logical = SPARE_LOGICAL + logical };
    struct vmfs_tx *tx;
    uint64_t spare;
    uint32_t got;
    if (vmfs_tx_begin(vol, 0, &tx))
        return 0;
    int err = vmfs_alloc_promise(tx, &goal, 1, &spare, &got);
    if (!err && (err = vmfs_metamap_ask(vol, spare, 1, true)))
        vmfs_alloc_unpromise(tx, spare, 1);
    vmfs_tx_abort(tx);
    return err ? 0 : spare;
}

void
vmfs_spare_release(struct vmfs_volume *vol, uint64_t spare)
{
    struct vmfs_tx *tx;
    if (!spare || vmfs_tx_begin(vol, 0, &tx))
        return;
    vmfs_alloc_unpromise(tx, spare, 1);
    vmfs_tx_abort(tx);
}

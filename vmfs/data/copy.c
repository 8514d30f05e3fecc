/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/data/copy.h"

#include "base/log.h"
#include "base/scope.h"
#include "vmfs/core.h"

#include <errno.h>
#include <stdatomic.h>
#include <string.h>

#define UNIT VMFS_UNIT_BYTES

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

/* -EOPNOTSUPP: the host has to do it. */
static int
copy_in_array(struct vmfs_volume *vol, _Atomic enum vmfs_offload *offload, uint64_t to,
              uint64_t from, size_t size)
{
    enum vmfs_offload state = *offload;
    if (!vol->lun->info.can_copy || state == VMFS_OFFLOAD_OFF)
        return -EOPNOTSUPP;
    int err = state == VMFS_OFFLOAD_PROVEN ? lun_copy(vol->queue, to, from, size)
                                           : copy_and_compare(vol->queue, to, from, size);
    if (!err && state == VMFS_OFFLOAD_UNTRIED &&
        atomic_compare_exchange_strong(offload, &state, VMFS_OFFLOAD_PROVEN))
        log_info("using the array's EXTENDED COPY for copy-on-write");
    if (err && atomic_exchange(offload, VMFS_OFFLOAD_OFF) != VMFS_OFFLOAD_OFF)
        log_warn("EXTENDED COPY failed (%s); this host copies the data itself until the next mount",
                 err == BOT_EMISCOMPARE ? "the copy differs" : bot_strerror(err));
    return !err || err == BOT_EUNKNOWN ? err : -EOPNOTSUPP;
}

int
vmfs_copy_units(struct vmfs_volume *vol, _Atomic enum vmfs_offload *offload, uint64_t to,
                uint64_t from, uint64_t units)
{
    size_t bytes = vmfs_cluster_bytes(vol);
    CLEANUP_FREE uint8_t *data = NULL;
    int err = 0;
    for (size_t begin = 0, end; !err && begin < bytes; begin = end + UNIT) {
        for (end = begin; end < bytes && units >> end / UNIT & 1;)
            end += UNIT;
        if (end > begin)
            err = copy_in_array(vol, offload, to * bytes + begin, from * bytes + begin,
                                end - begin);
        if (err != -EOPNOTSUPP)
            continue;
        err = 0;
        if (!data) {
            data = aligned_alloc(UNIT, bytes);
            err = data ? lun_read(vol->queue, from * bytes, data, bytes) : -ENOMEM;
        }
        if (!err)
            err = lun_write(vol->queue, to * bytes + begin, data + begin, end - begin, false);
    }
    return err;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a block device is: identity of the unit behind every path (equal, or it is refused), size, what it can do. */
#include "lun/block/block.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lun/backend.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#define LOOK_TIMEOUT_MS     5000
#define LOOK_TRIES          40
#define TRANSFER_MAX        (16u << 20)

struct look {
    int fd;
    const char *node;
    uint8_t data[255];
};

/* Asks 'cdb'; returns the bytes of the answer in look->data, or an error. */
static int
ask(struct look *look, const struct cdb *cdb)
{
    memset(look->data, 0, sizeof look->data);
    for (unsigned i = 0; i < LOOK_TRIES; i++) {
        struct scsi_outcome o = block_sg_run(look->fd, LUN_CHECK, cdb, look->data, LOOK_TIMEOUT_MS);
        switch (o.kind) {
        case SCSI_DONE:      return (int)o.transferred;
        case SCSI_FAILED:    return o.error;
        case SCSI_ATTENTION: break;
        case SCSI_BUSY:      clock_sleep_ms(20); break;
        case SCSI_STANDBY:   return -EBUSY;
        case SCSI_ABORTED:   break;
        case SCSI_LOST:      return -ECONNABORTED;
        }
    }
    return -EBUSY;
}

static int
ask_identity(struct look *look, struct lun_info *info)
{
    struct cdb standard = cdb_inquiry(-1, sizeof look->data), name = cdb_inquiry(0x83, sizeof look->data),
               serial = cdb_inquiry(0x80, sizeof look->data);
    int n = ask(look, &standard);
    int error = n < 0 ? n : cdb_decode_inquiry(look->data, (size_t)n, info);
    if (error < 0)
        return error;
    n = ask(look, &name);
    error = n < 0 ? n : cdb_decode_identification(look->data, (size_t)n, info);
    if (error == 0 || error == -ECONNABORTED)
        return error;
    n = ask(look, &serial);
    error = n < 0 ? n : cdb_decode_serial(look->data, (size_t)n, info);
    return error == 0 || error == -ECONNABORTED ? error : BOT_EIDENTITY;
}

static int
ask_abilities(struct look *look, struct block_lun *lun, struct lun_info *info)
{
    struct cdb capacity = cdb_read_capacity16(32), limits_page = cdb_inquiry(0xb0, 64),
               caching = cdb_mode_sense_caching(sizeof look->data);
    bool thin = false, cache = true, fua = false;
    struct cdb_limits limits = { 0 };
    int n = ask(look, &capacity);
    int error = n < 0 ? n : cdb_decode_capacity(look->data, (size_t)n, info, &thin);
    if (error < 0)
        return error;
    n = ask(look, &limits_page);
    if (n >= 0 && cdb_decode_limits(look->data, (size_t)n, &limits) < 0)
        limits = (struct cdb_limits){ 0 };
    info->transfer_max_bytes = TRANSFER_MAX;        /* the kernel splits as it must */
    info->can_caw = limits.caw_max_blocks > 0;
    info->can_unmap = thin && limits.unmap_max_blocks > 0;
    info->unmap_granule_bytes = (uint64_t)limits.unmap_granule_blocks * info->block_bytes;
    info->unmap_alignment_bytes = (uint64_t)limits.unmap_alignment_blocks * info->block_bytes;
    lun->unmap_max_blocks = limits.unmap_max_blocks;
    n = ask(look, &caching);
    if (n < 0 || cdb_decode_caching(look->data, (size_t)n, &cache, &fua) < 0)
        cache = true;       /* who does not say is not trusted with what was not flushed */
    info->volatile_cache = cache;
    info->fua_works = n >= 0 && fua && (!cache || lun->lun.trust_fua) && block_find_has_fua(lun->lun.device);
    return 0;
}

/* Looks at path 'n'; the first that answers is asked for everything. */
static int
look_at(struct block_lun *lun, unsigned n, struct lun_info *info, char *why, size_t why_size)
{
    CLEANUP_CLOSE int fd = open(lun->found.nodes[n], O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    struct look look = { .fd = fd, .node = lun->found.nodes[n] };
    if (fd < 0)
        return lun_why(why, why_size, errno == ENXIO ? -ENODEV : -errno, "%s: %s", look.node, strerror(errno));
    struct lun_info found = { 0 };
    int error = ask_identity(&look, &found);
    if (error == BOT_EIDENTITY)
        return lun_why(why, why_size, error, "%s: the disk does not say who it is (VPD pages 83h and 80h)", look.node);
    if (error == 0 && info->id_length > 0) {
        if (found.id_length == info->id_length && memcmp(found.id, info->id, info->id_length) == 0)
            return 0;
        return lun_why(why, why_size, BOT_EIDENTITY, "the paths of %s lead to different units (%s is another one)", lun->node,
                       look.node);
    }
    if (error == 0)
        error = ask_abilities(&look, lun, &found);
    if (error < 0)
        return lun_why(why, why_size, error, "%s cannot be asked what it is: %s", look.node, bot_strerror(error));
    *info = found;
    return 0;
}

int
block_look(struct block_lun *lun, struct lun_info *ret_info, char *why, size_t why_size)
{
    struct lun_info info = { 0 };
    int error = -ENODEV;
    for (unsigned n = 0; n < lun->found.count; n++) {
        int result = look_at(lun, n, &info, why, why_size);
        if (result == BOT_EIDENTITY || result == BOT_EBLOCKSIZE)
            return result;
        if (result < 0 && info.id_length == 0)
            error = result;
    }
    if (info.id_length == 0)
        return error;
    info.path_count = (uint8_t)lun->found.count;
    info.io_unbounded = true;
    info.kernel_resends = lun->found.multipath;
    info.drain_ms = lun->lost_ms = LUN_DRAIN_MS;        /* SCSI reports no such time */
    info.reach = LUN_REACH_BLOCK;
    *ret_info = info;
    return 0;
}

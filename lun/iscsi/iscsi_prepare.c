/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Turns an I/O into SCSI commands. */
#include "lun/iscsi/iscsi_part.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lun/iov.h"

#include <errno.h>

void
iscsi_io_free(struct iscsi_io *i)
{
    for (uint32_t n = 0; n < i->part_count; n++)
        free(i->parts[n].slice);
    free(i->data);
    free(i);
}

/* Number of commands that 'io' takes, each of at most 'step' bytes. */
static uint32_t
count_parts(struct iscsi_queue *q, const struct lun_io *io, uint64_t *ret_step)
{
    const struct iscsi_lun *lun = (const struct iscsi_lun *)q->queue.lun;
    const struct lun_info *info = &lun->lun.info;

    uint64_t step;
    if (io->copy_from)
        step = LUN_COPY_MAX;
    else if (io->op == LUN_UNMAP)
        step = MIN_OF((uint64_t)lun->unmap_max_blocks * info->block_bytes, (uint64_t)1 << 30);
    else
        step = ROUND_DOWN(info->transfer_max_bytes, info->block_bytes);
    *ret_step = step;

    if (io->op == LUN_READ || io->op == LUN_WRITE || io->op == LUN_UNMAP)
        return (uint32_t)((io->length + step - 1) / step);
    if (io->op == LUN_PR_REGISTER && io->pr->only_path > 0)
        return 1;
    return io->op == LUN_PR_REGISTER || io->op == LUN_CHECK ? q->path_count : 1;
}

static int
prepare_data(struct iscsi_io *i, struct iscsi_part *part)
{
    const struct lun_info *info = &i->queue->queue.lun->info;
    const struct lun_io *io = i->io;
    uint64_t lba = part->offset / info->block_bytes;
    uint32_t blocks = (uint32_t)(part->length / info->block_bytes);
    bool fua = io->fua && info->fua_works;
    struct iscsi_command *c = &part->command;

    c->cdb = io->op == LUN_READ ? cdb_read16(lba, blocks, info->block_bytes)
                                : cdb_write16(lba, blocks, info->block_bytes, fua);
    c->iov = io->iov;
    c->iovcnt = io->iovcnt;

    if (i->part_count > 1) {
        part->slice = calloc((size_t)io->iovcnt, sizeof *part->slice);
        if (!part->slice)
            return -ENOMEM;
        c->iov = part->slice;
        c->iovcnt = iov_slice(io->iov, io->iovcnt, part->offset - io->offset, part->length,
                              part->slice);
    }
    return 0;
}

static void
use_parameters(struct iscsi_part *part)
{
    part->parameters_iov = (struct iovec){
        .iov_base = part->parameters,
        .iov_len = part->command.cdb.transfer_bytes,
    };
    part->command.iov = &part->parameters_iov;
    part->command.iovcnt = 1;
}

/* For parameters that are too long for the part. */
static int
use_data(struct iscsi_io *i, struct iscsi_part *part, struct cdb cdb)
{
    i->data = calloc(1, cdb.transfer_bytes);
    part->command.cdb = cdb;
    use_parameters(part);
    part->parameters_iov.iov_base = i->data;
    return i->data ? 0 : -ENOMEM;
}

static int
prepare_copy(struct iscsi_io *i, struct iscsi_part *part)
{
    const struct lun_info *info = &i->queue->queue.lun->info;
    uint32_t block = info->block_bytes;

    int error = use_data(i, part, cdb_extended_copy());
    if (error)
        return error;

    cdb_copy_parameters(info, i->io->copy_from / block, part->offset / block,
                        (uint16_t)(part->length / block), i->data);
    return 0;
}

static int
prepare(struct iscsi_io *i, struct iscsi_part *part)
{
    const struct lun_info *info = &i->queue->queue.lun->info;
    const struct lun_io *io = i->io;
    struct iscsi_command *c = &part->command;

    c->op = io->op;
    switch (io->op) {
    case LUN_READ:
    case LUN_WRITE:
        return io->copy_from ? prepare_copy(i, part) : prepare_data(i, part);
    case LUN_UNMAP:
        c->cdb = cdb_unmap();
        cdb_unmap_parameters(part->offset / info->block_bytes,
                             (uint32_t)(part->length / info->block_bytes), part->parameters);
        use_parameters(part);
        return 0;
    case LUN_CAW:
        return 0; /* prepare_caw() */
    case LUN_FLUSH:
        c->cdb = iscsi_flush_command(i->queue);
        return 0;
    case LUN_CHECK:
        c->cdb = cdb_test_unit_ready();
        return 0;
    case LUN_RESERVE6:
        c->cdb = cdb_reserve6();
        return 0;
    case LUN_RELEASE6:
        c->cdb = cdb_release6();
        return 0;
    case LUN_PR_READ_KEYS:
    case LUN_PR_READ_RESERVATION:
    case LUN_PR_CAPABILITIES:
        return use_data(i, part, cdb_pr_in(io->op, CDB_PR_IN_BYTES));
    case LUN_RESET:
        return 0;
    default:
        c->cdb = cdb_pr_out(io->op, io->pr);
        cdb_pr_out_parameters(io->op, io->pr, part->parameters);
        use_parameters(part);
        return 0;
    }
}

struct iscsi_io *
iscsi_io_new(struct iscsi_queue *q, struct lun_io *io)
{
    /* A flush has one more part for each other path that has carried a write. */
    uint32_t others = io->op == LUN_FLUSH ? iscsi_route_unflushed(q) : 0;
    uint64_t step;
    uint32_t count = count_parts(q, io, &step) + (uint32_t)__builtin_popcount(others);

    struct iscsi_io *i = calloc(1, sizeof *i + count * sizeof i->parts[0]);
    if (!i)
        return NULL;

    i->queue = q;
    i->io = io;
    i->part_count = count;
    i->left = count;

    uint64_t timeout_ns = (io->timeout_ms ? io->timeout_ms : q->timeout_ms) * NS_PER_MS;
    i->deadline_ns = clock_now_ns() + timeout_ns;
    i->nearly_ns = i->deadline_ns - timeout_ns / 5;

    bool every_path = io->op == LUN_PR_REGISTER || io->op == LUN_CHECK;
    for (uint32_t n = 0; n < count; n++) {
        struct iscsi_part *part = &i->parts[n];
        part->owner = i;
        part->blocked_path = -1;

        part->only_path = every_path ? (int)n : -1;
        if (io->op == LUN_PR_REGISTER && io->pr->only_path > 0)
            part->only_path = io->pr->only_path - 1;
        if (others && n > 0) {
            part->only_path = __builtin_ctz(others);
            others &= others - 1;
        }

        part->offset = io->offset + n * step;
        part->length = every_path ? 0 : MIN_OF(step, io->length - n * step);
        if (prepare(i, part) < 0) {
            iscsi_io_free(i);
            return NULL;
        }
    }
    return i;
}

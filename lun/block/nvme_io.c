/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The commands of block_scsi.c for an NVMe namespace, through the kernel's passthrough, which
 * never resends one (docs/internals/lun.md, "NVMe").  All of this runs on a worker.
 */
#include "lun/block/block.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lun/backend.h"
#include "lun/block/bypass.h"

#include <endian.h>
#include <errno.h>
#include <linux/nvme_ioctl.h>
#include <nvme/types.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>

#define RETRY_MS 20
#define CHUNK_BYTES (32U << 10)
#define UNMAP_BYTES (1U << 30)
#define IGNORE_KEY (1U << 3)

struct job {
    struct block_queue *queue;
    struct block_nvme *nvme;
    const struct lun_io *io;
    uint64_t deadline_ns;
};

/* A write that must wait for a path goes back to its caller, whose lease may end meanwhile. */
static enum block_use
use_of(const struct lun_io *io)
{
    if (!lun_op_writes(io->op))
        return BLOCK_ASK;
    return io->once ? BLOCK_CHANGE : BLOCK_CHANGE_NOW;
}

static struct scsi_outcome
send_once(const struct job *job, struct nvme_passthru_cmd *command)
{
    struct block_queue *q = job->queue;
    if (clock_now_ns() >= job->deadline_ns)
        return (struct scsi_outcome){ .kind = SCSI_FAILED, .error = -ETIMEDOUT };

    int path = block_path_take(q, -1, use_of(job->io), job->deadline_ns);
    if (path < 0) {
        int error = path == -EAGAIN ? BOT_EATTENTION : path;
        return (struct scsi_outcome){ .kind = SCSI_FAILED, .error = error };
    }

    /* With no timeout of ours, as the kernel resets a controller when one expires. */
    int status = ioctl(q->fd, NVME_IOCTL_IO_CMD, command);
    struct scsi_outcome o = nvme_outcome_of(job->io->op, status < 0 ? -errno : status);

    block_path_note(q, 0, o.error != -ENODEV);
    block_path_give_back(q, 0);
    return o;
}

/* When it returns, the command cannot take effect any more. */
static int
run(const struct job *job, struct nvme_passthru_cmd command, void *data, size_t size)
{
    bool only_reads = command.opcode == nvme_cmd_read || command.opcode == nvme_cmd_resv_report;
    bool is_plain_write = use_of(job->io) == BLOCK_CHANGE_NOW;
    bool was_aborted = false;

    command.nsid = job->nvme->nsid;
    command.addr = (uintptr_t)data;
    command.data_len = (uint32_t)size;

    for (;; clock_sleep_ms(RETRY_MS)) {
        struct scsi_outcome o = send_once(job, &command);
        if (o.kind == SCSI_LOST && !only_reads) {
            clock_sleep_ms(block_lost_ms(job->queue));
            return is_plain_write ? BOT_EATTENTION : BOT_EUNKNOWN;
        }

        if (o.kind == SCSI_ABORTED && !only_reads && !is_plain_write)
            return BOT_EUNKNOWN;
        was_aborted |= o.kind == SCSI_ABORTED;
        if (was_aborted && o.error == -ETIMEDOUT)
            return -EIO;

        if (o.kind == SCSI_DONE || (o.error && o.error != -ENODEV))
            return o.error;
    }
}

/* --- blocks ----------------------------------------------------------------------------------- */

static int
transfer(const struct job *job)
{
    const struct lun_io *io = job->io;
    uint32_t block = job->queue->queue.lun->info.block_bytes;

    for (uint64_t at = 0; at < io->length; at += CHUNK_BYTES) {
        uint32_t size = (uint32_t)MIN_OF(io->length - at, (uint64_t)CHUNK_BYTES);
        uint64_t first = (io->offset + at) / block;
        const struct nvme_passthru_cmd command = {
            .opcode = io->op == LUN_READ ? nvme_cmd_read : nvme_cmd_write,
            .cdw10 = (uint32_t)first,
            .cdw11 = (uint32_t)(first >> 32),
            .cdw12 = (size / block - 1) | (io->fua ? NVME_IO_FUA << 16 : 0),
        };
        int error = run(job, command, (uint8_t *)io->iov->iov_base + at, size);
        if (error)
            return error;
    }

    if (block_needs_flush(job->queue, io)) {
        const struct nvme_passthru_cmd flush = { .opcode = nvme_cmd_flush };
        if (run(job, flush, NULL, 0))
            return BOT_EUNKNOWN;
    }
    return (int)io->length;
}

static int
deallocate(const struct job *job)
{
    const struct nvme_passthru_cmd command = { .opcode = nvme_cmd_dsm, .cdw11 = NVME_DSMGMT_AD };
    const struct lun_io *io = job->io;
    uint32_t block = job->queue->queue.lun->info.block_bytes;
    int error = 0;

    for (uint64_t at = 0; !error && at < io->length; at += UNMAP_BYTES) {
        struct nvme_dsm_range range = {
            .nlb = htole32((uint32_t)(MIN_OF(io->length - at, (uint64_t)UNMAP_BYTES) / block)),
            .slba = htole64((io->offset + at) / block),
        };
        error = run(job, command, &range, sizeof range);
    }
    return error;
}

/* --- reports ---------------------------------------------------------------------------------- */

static int
report_as(const struct job *job, bool is_extended, uint32_t size, struct lun_pr *pr)
{
    const struct nvme_passthru_cmd command = { .opcode = nvme_cmd_resv_report,
                                               .cdw10 = size / 4 - 1,
                                               .cdw11 = is_extended };
    CLEANUP_FREE uint8_t *data = calloc(1, size);
    if (!data)
        return -ENOMEM;

    int error = run(job, command, data, size);
    if (error)
        return error;
    return nvme_decode_report(data, size, is_extended, pr);
}

static int
report(const struct job *job, struct lun_pr *pr)
{
    bool is_extended = !job->nvme->has_short_ids;

    int error = report_as(job, is_extended, NVME_PAGE_BYTES, pr);
    /* The controller refuses the format that does not fit the length of its host IDs. */
    if (error == -EINVAL) {
        job->nvme->has_short_ids = is_extended;
        is_extended = !is_extended;
        error = report_as(job, is_extended, NVME_PAGE_BYTES, pr);
    }

    if (error == -EOVERFLOW)
        error = report_as(job, is_extended, NVME_REPORT_MAX, pr);
    if (error)
        return error;

    pr->aptpl_capable = job->nvme->capabilities & NVME_NS_RESCAP_PTPL;
    /* Only this type: under the others, the Linux target ignores a preempt by the holder. */
    if (job->nvme->capabilities & NVME_NS_RESCAP_WEAR)
        pr->types = 1U << LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS;
    return 0;
}

/* --- changes of reservations ------------------------------------------------------------------ */

static int
send_keys(const struct job *job, uint8_t opcode, uint32_t action, uint64_t own, uint64_t other)
{
    uint64_t keys[] = { htole64(own), htole64(other) };
    return run(job, (struct nvme_passthru_cmd){ .opcode = opcode, .cdw10 = action }, keys,
               opcode == nvme_cmd_resv_release ? sizeof keys[0] : sizeof keys);
}

/* Persistence is never switched off: it applies to the keys of all hosts. */
static int
send_register(const struct job *job, uint32_t action)
{
    const struct lun_pr *pr = job->io->pr;
    if (pr->aptpl && job->nvme->capabilities & NVME_NS_RESCAP_PTPL)
        action |= (uint32_t)NVME_RESERVATION_CPTPL_PERSIST << 30;
    return send_keys(job, nvme_cmd_resv_register, action, pr->old_key, pr->new_key);
}

/* Register fails if this host has another key, and on some targets Replace fails if it has none. */
static int
add_key(const struct job *job)
{
    int error = bypass_off_all(job->queue->queue.lun->device);
    if (error)
        return error;
    int opening = block_path_opens(job->queue, 0);
    if (opening < 0)
        return opening;

    error = send_register(job, NVME_RESERVATION_RREGA_REGISTER_KEY);
    if (error == BOT_ERESERVED)
        error = send_register(job, NVME_RESERVATION_RREGA_REPLACE_KEY | IGNORE_KEY);
    if (error == BOT_ERESERVED) /* preempted between the two */
        error = send_register(job, NVME_RESERVATION_RREGA_REGISTER_KEY);

    block_path_opened(job->queue, opening, false); /* run() has waited */
    return error;
}

static int
change_key(const struct job *job)
{
    const struct lun_pr *pr = job->io->pr;

    if (pr->new_key && pr->old_key)
        return send_register(job, NVME_RESERVATION_RREGA_REPLACE_KEY);
    if (pr->new_key)
        return add_key(job);
    if (pr->old_key)
        return send_register(job, NVME_RESERVATION_RREGA_UNREGISTER_KEY);

    /* Any key is to go, so it is no error that there is none. */
    int error = send_register(job, NVME_RESERVATION_RREGA_UNREGISTER_KEY | IGNORE_KEY);
    return error == BOT_ERESERVED ? 0 : error;
}

static int
reserve(const struct job *job)
{
    struct lun_pr *pr = job->io->pr;
    uint32_t type = nvme_type_of(pr->type) << 8;
    int r;

    switch (job->io->op) {
    case LUN_PR_REGISTER:
        r = change_key(job);
        pthread_mutex_lock(&job->queue->mutex);
        if (!r)
            job->queue->key = pr->new_key;
        pthread_mutex_unlock(&job->queue->mutex);
        return r;
    case LUN_PR_RESERVE:
        return send_keys(job, nvme_cmd_resv_acquire, type, pr->key, 0);
    case LUN_PR_RELEASE:
        return send_keys(job, nvme_cmd_resv_release, type, pr->key, 0);
    case LUN_PR_CLEAR:
        return send_keys(job, nvme_cmd_resv_release, NVME_RESERVATION_RRELA_CLEAR, pr->key, 0);
    case LUN_PR_PREEMPT:
    case LUN_PR_PREEMPT_ABORT:
        type |= job->io->op == LUN_PR_PREEMPT ? NVME_RESERVATION_RACQA_PREEMPT
                                              : NVME_RESERVATION_RACQA_PREEMPT_AND_ABORT;
        return send_keys(job, nvme_cmd_resv_acquire, type, pr->key, pr->victim);
    default:
        return report(job, pr);
    }
}

int
block_nvme_run(struct block_queue *q, const struct lun_io *io, uint64_t deadline_ns)
{
    struct block_lun *lun = (struct block_lun *)q->queue.lun;
    const struct job job = { .queue = q, .nvme = &lun->nvme, .io = io, .deadline_ns = deadline_ns };
    bool can_reserve = lun->nvme.capabilities & ~(NVME_NS_RESCAP_PTPL | NVME_NS_RESCAP_IEK_13);

    if (io->op == LUN_READ || io->op == LUN_WRITE)
        return transfer(&job);
    if (io->op == LUN_UNMAP)
        return deallocate(&job);
    if (io->op == LUN_CHECK)
        return block_nvme_is_accessible(lun) ? 0 : -ENODEV;
    if (lun_op_is_pr(io->op) && can_reserve)
        return reserve(&job);
    return -EOPNOTSUPP;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One SCSI command through SG_IO (version 3 of its header), on the node of a path.
 *
 * The kernel's 'host_status' says what became of a command that got no SCSI status: it may have been carried out, so it is
 * SCSI_LOST whichever it is.  The values from 10h to 13h stand beside a SCSI status and are read from that.
 */
#include "lun/block/block.h"

#include <errno.h>
#include <scsi/sg.h>
#include <string.h>
#include <sys/ioctl.h>

#define HOST_STATUS_BESIDE_FIRST 0x10
#define HOST_STATUS_BESIDE_LAST  0x13
#define DRIVER_STATUS_MASK       0x0f
#define DRIVER_TIMEOUT           0x06
#define STATUS_CONFLICT          0x18

#ifndef SG_SCSI_RESET_NO_ESCALATE       /* the C library's header lacks it */
#define SG_SCSI_RESET_NO_ESCALATE 0x100
#endif

static struct scsi_outcome
refused_by_kernel(int error)
{
    struct scsi_outcome o = { .kind = SCSI_FAILED, .error = -error };
    if (error == EINTR)
        o.kind = SCSI_LOST;
    else if (error == ENXIO)        /* the device is offline: nothing was sent */
        o.error = -ENODEV;
    else if (error == ENOTTY)
        o.error = -EOPNOTSUPP;
    return o;
}

struct scsi_outcome
block_sg_run(int fd, enum lun_op op, const struct cdb *cdb, void *data, uint32_t timeout_ms)
{
    uint8_t sense[CDB_SENSE_BYTES] = { 0 }, command[sizeof cdb->bytes];
    memcpy(command, cdb->bytes, sizeof command);
    sg_io_hdr_t hdr = {
        .interface_id = 'S', .cmd_len = cdb->length, .cmdp = command, .mx_sb_len = sizeof sense, .sbp = sense,
        .dxfer_direction = cdb->direction == CDB_IN ? SG_DXFER_FROM_DEV : cdb->direction == CDB_OUT ? SG_DXFER_TO_DEV :
                           SG_DXFER_NONE,
        .dxfer_len = cdb->transfer_bytes, .dxferp = data, .timeout = timeout_ms ? timeout_ms : 1,
    };
    if (ioctl(fd, SG_IO, &hdr) < 0)
        return refused_by_kernel(errno);
    bool beside = hdr.host_status >= HOST_STATUS_BESIDE_FIRST && hdr.host_status <= HOST_STATUS_BESIDE_LAST;
    bool timed_out = (hdr.driver_status & DRIVER_STATUS_MASK) == DRIVER_TIMEOUT;
    if (hdr.status != STATUS_CONFLICT && ((hdr.host_status != 0 && !beside) || timed_out))
        return (struct scsi_outcome){ .kind = SCSI_LOST };
    uint8_t key;
    uint16_t ascq;
    scsi_parse_sense(sense, hdr.sb_len_wr, &key, &ascq);
    struct scsi_outcome o = scsi_outcome_of(op, hdr.status, key, ascq);
    o.transferred = hdr.resid > 0 && (uint32_t)hdr.resid <= cdb->transfer_bytes ? cdb->transfer_bytes - (uint32_t)hdr.resid :
                    cdb->transfer_bytes;
    return o;
}

int
block_sg_reset(int fd)
{
    /* Otherwise the kernel goes on to target, bus and adapter resets, and succeeds if any of them does.  An adapter reset aborts no
     * command of another host. */
    int what = SG_SCSI_RESET_DEVICE | SG_SCSI_RESET_NO_ESCALATE;
    return ioctl(fd, SG_SCSI_RESET, &what) < 0 ? -errno : 0;
}

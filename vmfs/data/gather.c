/* SPDX-License-Identifier: GPL-2.0-or-later */
/* I/O in pieces of memory: those that are next to each other on the LUN go there as one. */
#include "vmfs/data/data.h"

#include <errno.h>
#include <stdlib.h>

int
vmfs_data_gather(struct vmfs_io *io)
{
    if (io->segment_count < 2 || io->gathered)
        return 0;
    struct vmfs_segment *last = io->segments, *end = last + io->segment_count;
    struct iovec *iov = io->gathered = malloc(io->segment_count * sizeof *iov);
    if (!iov)
        return -ENOMEM;
    *iov = last->iov;
    last->lun.iov = iov++;
    for (struct vmfs_segment *segment = last + 1; segment < end; segment++, iov++) {
        *iov = segment->iov;
        if (last->lun.offset + last->bytes != segment->lun.offset) {
            *++last = *segment;
            last->lun.iov = iov;
            continue;
        }
        last->lun.iovcnt++;
        last->bytes += segment->bytes;
    }
    io->segment_count = (unsigned)(last - io->segments) + 1;
    return 0;
}

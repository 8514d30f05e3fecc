/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/lun/fake_sg.h"

#include "lun/block/block.h"

#include <errno.h>
#include <linux/fs.h>
#include <stdarg.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

void
fake_sg_good(sg_io_hdr_t *hdr)
{
    hdr->status = 0;
    hdr->host_status = hdr->driver_status = 0;
    hdr->sb_len_wr = 0;
    hdr->resid = 0;
}

_Atomic bool fake_sg_reset_fails;
_Atomic unsigned fake_sg_escalations;

static int
reset(int what)
{
    enum { NO_ESCALATE = 0x100 };
    if (!fake_sg_reset_fails)
        return 0;
    if (what & NO_ESCALATE) {
        errno = EIO;
        return -1;
    }
    fake_sg_escalations++;
    return 0;
}

int
ioctl(int fd, unsigned long request, ...)
{
    struct stat st;
    va_list args;
    va_start(args, request);
    void *argument = va_arg(args, void *);
    va_end(args);
    if (request == SG_IO)
        return fake_sg_io(fd, argument);
    if (request == SG_SCSI_RESET)
        return reset(*(const int *)argument);
    if (request != BLKGETSIZE64)
        return (int)syscall(SYS_ioctl, fd, request, argument);
    if (fstat(fd, &st))
        return -1;
    *(uint64_t *)argument = (uint64_t)st.st_size;
    return 0;
}

int
block_look(struct block_lun *lun, struct lun_info *ret_info, char *why, size_t why_size)
{
    struct stat st;
    (void)why, (void)why_size;
    if (stat(lun->node, &st))
        return -errno;
    lun->unmap_max_blocks = (uint32_t)(st.st_size / FAKE_SG_BLOCK);
    *ret_info = (struct lun_info){
        .size_bytes = (uint64_t)st.st_size, .block_bytes = FAKE_SG_BLOCK, .can_caw = true, .can_unmap = true,
        .transfer_max_bytes = 1 << 20, .path_count = (uint8_t)lun->found.count, .reach = LUN_REACH_BLOCK,
        .io_unbounded = true,
    };
    return 0;
}

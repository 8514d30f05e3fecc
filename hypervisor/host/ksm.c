/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/host/ksm.h"

#include "base/scope.h"
#include "base/sysfs.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#define KSM "/sys/kernel/mm/ksm"
#define PAGE_BYTES 4096u

int
ksm_start(void)
{
    if (sysfs_number(KSM, "run") == 1)
        return 0;

    CLEANUP_CLOSE int fd = open(KSM "/run", O_WRONLY | O_CLOEXEC);
    if (fd < 0)
        return -errno;
    return write(fd, "1", 1) == 1 ? 0 : -errno;
}

uint64_t
ksm_saved_bytes(void)
{
    /* The kernel counts pages that it has merged with the zero page separately. */
    return (sysfs_number(KSM, "pages_sharing") + sysfs_number(KSM, "ksm_zero_pages")) * PAGE_BYTES;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/mount/harden.h"

#include "base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#ifndef PR_SET_IO_FLUSHER
#define PR_SET_IO_FLUSHER 57
#endif
#ifndef MCL_ONFAULT
#define MCL_ONFAULT 4
#endif

#define OOM_SCORE "-900"

void
harden(void)
{
    int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
    if (fd < 0 || write(fd, OOM_SCORE, strlen(OOM_SCORE)) < 0)
        log_info("cannot adjust the OOM score: %s", strerror(errno));
    if (fd >= 0)
        close(fd);
    if (prctl(PR_SET_IO_FLUSHER, 1, 0, 0, 0))
        log_info("memory is not reserved for writing back (PR_SET_IO_FLUSHER): %s", strerror(errno));
    struct rlimit files = { .rlim_cur = 65536, .rlim_max = 65536 };
    if (setrlimit(RLIMIT_NOFILE, &files))
        log_info("cannot raise the limit of open files: %s", strerror(errno));
    if (mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT)) {
        log_warn("memory is not locked: %s; a host short of memory may stall its guests' disks", strerror(errno));
        munlockall();
    }
}

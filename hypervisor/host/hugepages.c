/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/host/hugepages.h"

#include "base/scope.h"
#include "base/sysfs.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static uint64_t
less(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

int
hugepages_check(const char *pools, uint64_t page_bytes, uint64_t bytes, char *why, size_t why_size)
{
    char pool[256];
    snprintf(pool, sizeof pool, "%s/hugepages-%" PRIu64 "kB", pools, page_bytes >> 10);

    /* Free pages that nobody has reserved, and those that the kernel may still add on demand. */
    uint64_t needed = bytes / page_bytes;
    uint64_t have = less(sysfs_number(pool, "free_hugepages"),
                         sysfs_number(pool, "resv_hugepages"));
    have += less(sysfs_number(pool, "nr_overcommit_hugepages"),
                 sysfs_number(pool, "surplus_hugepages"));
    if (have >= needed)
        return 0;

    snprintf(why, why_size,
             "memory.hugepages: it needs %" PRIu64 " pages of %" PRIu64 " MiB, and this host has "
             "%" PRIu64 " free; raise %s/nr_hugepages to %" PRIu64,
             needed, page_bytes >> 20, have, pool,
             sysfs_number(pool, "nr_hugepages") + needed - have);
    return -ENOMEM;
}

bool
hugepages_are_denied(const char *path)
{
    char text[128] = "";
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || read(fd, text, sizeof text - 1) <= 0)
        return false;
    return strstr(text, "[never]") || strstr(text, "[deny]");
}

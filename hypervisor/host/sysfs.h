/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Counters in /sys and /proc. */
#ifndef BOTELLA_HYPERVISOR_HOST_SYSFS_H
#define BOTELLA_HYPERVISOR_HOST_SYSFS_H

#include <stdint.h>

/* The number in 'directory'/'file'; 0 if it cannot be read. */
uint64_t sysfs_number(const char *directory, const char *file);

#endif

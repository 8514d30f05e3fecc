/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Counters in /sys and /proc. */
#ifndef BOTELLA_BASE_SYSFS_H
#define BOTELLA_BASE_SYSFS_H

#include <stddef.h>
#include <stdint.h>

/* The number in 'directory'/'file'; 0 if it cannot be read. */
uint64_t sysfs_number(const char *directory, const char *file);
/* Its first line, without blanks at the ends; "" if it cannot be read.  Returns 'to'. */
char *sysfs_text(const char *directory, const char *file, char *to, size_t size);
/* The number that is word 'n' of 'text', counted from 0; 0 if there is none. */
uint64_t sysfs_field(const char *text, unsigned n);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Limits of docs/reference/maximums.md that several layers enforce. */
#ifndef BOTELLA_BASE_MAXIMUMS_H
#define BOTELLA_BASE_MAXIMUMS_H

#define VOLUME_GUESTS_MAX 4096
#define VOLUME_GUESTS_REFUSAL "a volume can have at most 4096 guests: choose another volume"
#define GUEST_DISK_BYTES_MAX (1ULL << 50) /* the most that a backup or a replica can describe */
#define GUEST_DISK_REFUSAL "a disk can have at most 1 PiB"

#endif

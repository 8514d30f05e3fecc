/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Numbers that never repeat on a host, not even after a power failure, unless the disk had stored
 * nothing while the last 500 were taken.  A crash leaves a gap. */
#ifndef BOTELLA_BASE_SEQUENCE_H
#define BOTELLA_BASE_SEQUENCE_H

#include <limits.h>
#include <stdint.h>

struct sequence {
    char path[PATH_MAX];
    uint64_t last;     /* handed out */
    uint64_t reserved; /* the file says that numbers up to this one may be in use */
};

/* Continues after what the file 'path' says, and after 'used'.  Before writer_open(). */
void sequence_open(struct sequence *sequence, const char *path, uint64_t used);
uint64_t sequence_next(struct sequence *sequence);
/* Returns the unused reserve, so that an orderly restart leaves no gap. */
void sequence_close(struct sequence *sequence);

#endif

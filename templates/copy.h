/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Copying and reading large files, with progress and cancellation. */
#ifndef BOTELLA_TEMPLATES_COPY_H
#define BOTELLA_TEMPLATES_COPY_H

#include "hypervisor/files/guest_sums.h"
#include "templates/work.h"

#define COPY_SHA256_SIZE 65 /* hexadecimal, with a NUL */

/* Returns how many bytes of the file 'path' are not in holes. */
int copy_measure(struct work *work, const char *path, uint64_t *ret_bytes) BOT_CHECK_RESULT;
/* Creates 'to' as a thin copy of 'from', a clone of the guest's file 'origin': holes and zeros take
 * no space.  It fails for data that the checksums of 'origin' show to be corrupt. */
int copy_thin(struct work *work, const struct guest_file *origin, const char *from,
              const char *to) BOT_CHECK_RESULT;
/* Reads all of 'from' for its checksum.  Unless 'to' is NULL, also creates that as a copy. */
int copy_with_checksum(struct work *work, const char *from, const char *to,
                       char ret_sha256[COPY_SHA256_SIZE]) BOT_CHECK_RESULT;
/* Reads the next 'size' bytes of an upload from work->input. */
int copy_read_input(struct work *work, char *head, size_t size) BOT_CHECK_RESULT;
/* Creates 'to' from 'head', which was read so, and the rest of the upload, work->total_bytes in
 * all. */
int copy_receive(struct work *work, const char *head, size_t head_size, const char *to,
                 char ret_sha256[COPY_SHA256_SIZE]) BOT_CHECK_RESULT;

#endif

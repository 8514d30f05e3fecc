/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A file of checksums: one for each block of the files in a snapshot, whose data never changes
 * (docs/reference/stored-files.md).
 *
 * It is a series of pages, each for one GiB of one file and with a checksum of its own.  What is
 * missing, torn or damaged in it only leaves blocks without a sum.
 */
#ifndef BOTELLA_BASE_SUMS_H
#define BOTELLA_BASE_SUMS_H

#include "base/err.h"

#include <limits.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#define SUMS_BLOCK_BYTES (64U << 10)
#define SUMS_PAGE_BLOCKS 16384U
#define SUMS_PAGE_BYTES ((uint64_t)SUMS_PAGE_BLOCKS * SUMS_BLOCK_BYTES)
#define SUMS_UNKNOWN 0U
#define SUMS_DAMAGED 1U /* fits no data: the block is known to be corrupt */
#define SUMS_DOUBTED 2U /* fits no data: the block may be corrupt */

struct sums_key {
    char file[NAME_MAX + 1];
    uint64_t identity; /* tells the file from another one that later gets its name */
    uint32_t page;
};

struct sums_page {
    uint32_t blocks[SUMS_PAGE_BLOCKS];
};

/* The list of a file's pages.  It keeps no file open. */
struct sums;

/* Returns the sum of a block, which is none of those three.  A short one is padded with zeros. */
uint32_t sums_of(const void *data, size_t size);

/* Writes nothing for a page without sums.  The caller learns of errors from ferror(). */
void sums_append(FILE *stream, const struct sums_key *key, const struct sums_page *page);
/* Completes the file with the time of its snapshot, in ms since 1970. */
void sums_finish(FILE *stream, int64_t time_ms);

/* Returns 0, -ENOENT or another error, and then sets NULL.  The following accept that, as a file
 * without pages. */
int sums_open(const char *path, struct sums **ret_sums) BOT_CHECK_RESULT;
void sums_close(struct sums *sums);
/* Returns that time, or 0 if the file is not complete. */
int64_t sums_time_ms(const struct sums *sums);
/* Gives a page of SUMS_UNKNOWN if there is no intact one for 'key', and after an error.  Returns 0,
 * -ENOENT if the file has been deleted, or another error. */
int sums_read(const struct sums *sums, const struct sums_key *key,
              struct sums_page *ret_page) BOT_CHECK_RESULT;

/* Whether two versions of a block have an equal sector, which may then be the damaged one. */
bool sums_share_sector(const uint8_t *one, const uint8_t *other, size_t size);

/* Returns how long to wait before 'size' bytes are read, at that rate.  '*due_ns' starts at 0. */
unsigned sums_pace_ms(uint64_t *due_ns, uint64_t now_ns, size_t size, uint64_t bytes_per_s);

#endif

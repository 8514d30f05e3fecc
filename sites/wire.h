/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The messages between sites (docs/reference/replica-format.md), which are not trusted.  No I/O.
 *
 * Functions that return a text return NULL, or what is malformed.
 */
#ifndef BOTELLA_SITES_WIRE_H
#define BOTELLA_SITES_WIRE_H

#include "base/err.h"
#include "backup/point.h"
#include "sites/unchanged.h"

#include <jansson.h>

#define SITE_HEADER_BYTES 8
#define SITE_TEXT_MAX (1U << 20)
#define SITE_DATA_MAX BACKUP_STORED_MAX(BACKUP_DATA_FRAME_MAX)
#define SITE_FILES_MAX 64
#define SITE_GROUP_MAX 32
#define SITE_SUMS_MAX 4096                     /* in a message */
#define SITE_SUM_BYTES (8 + BACKUP_HASH_BYTES) /* a block's number and SHA-256 */
#define SITE_GENERATION_MAX (1LL << 50)
#define SITE_CENSUS_MAX 8192 /* guests in a request or an answer */
#define SITE_CLAIMS_BYTES_MAX (1 << 20)

/* Reads the lengths of a message's JSON and of its data. */
const char *site_wire_header(const uint8_t header[SITE_HEADER_BYTES], size_t *ret_length,
                             size_t *ret_size);
/* Returns an object, or NULL. */
json_t *site_wire_message(const uint8_t *text, size_t length);
/* Returns the beginning of 'text' (any JSON value) as a string of printable ASCII. */
json_t *site_wire_printable(const json_t *text);
/* Returns the error of a refusal.  It is never one that has a special meaning for its receiver. */
int site_wire_error(const json_t *message) BOT_CHECK_RESULT;
/* Returns 0 unless 'value' is a usable generation. */
json_int_t site_wire_generation(const json_t *value);
/* Adds the valid members of 'more', {UUID: generation}, to 'claims'.  The higher generation stays.
 */
void site_wire_add_claims(json_t *claims, json_t *more);

/* Returns the object for a span of a file, or NULL if it is empty. */
json_t *site_wire_span_encode(struct byte_span span);
/* The reverse.  The span must lie within 'bounds'. */
const char *site_wire_span(const json_t *object, struct byte_span bounds,
                           struct byte_span *ret_span);

/* What a sender says. */
const char *site_wire_check_cycle(const json_t *request);
const char *site_wire_check_begin(const json_t *message);
/* Of "data" and "zero", which must end within the first 'limit' bytes of the file. */
const char *site_wire_range(const json_t *message, uint64_t limit, uint64_t *ret_offset,
                            size_t *ret_length);
/* Decodes the 'size' bytes at 'stored', which are overwritten, into the range's 'length'. */
const char *site_wire_data(struct backup_codec *codec, const json_t *message, uint8_t *stored,
                           size_t size, uint8_t *raw, size_t length);
/* Adds the marks, if there are any, to "data" or "zero" for 'length' bytes. */
void site_wire_unchanged_encode(json_t *message, const struct site_unchanged *marks, size_t length);
/* The reverse. */
const char *site_wire_unchanged(const json_t *message, size_t length,
                                struct site_unchanged *ret_marks);

/* What a receiver answers about the blocks from 'from' on, in a file that has 'blocks'. */
const char *site_wire_check_sums(const json_t *answer, const uint8_t *sums, size_t size,
                                 uint64_t from, uint64_t blocks);
/* Returns the block of entry 'index'. */
uint64_t site_wire_sum_block(const uint8_t *sums, size_t index);

#endif

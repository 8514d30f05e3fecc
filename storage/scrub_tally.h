/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a scrub has seen of the guest data in a folder or on a volume, and where it notes that. */
#ifndef BOTELLA_STORAGE_SCRUB_TALLY_H
#define BOTELLA_STORAGE_SCRUB_TALLY_H

#include "base/err.h"

#include <jansson.h>
#include <stdint.h>

struct scrub_tally {
    uint64_t ended_s; /* since 1970 */
    uint64_t checked_bytes, damaged_bytes, unreadable_bytes;
    uint64_t covered_bytes; /* that have checksums afterwards */
    uint64_t guests;
    uint64_t guests_without_sums; /* with data that it could not check */
    uint64_t guests_uncovered;    /* those that still have such data */
};

void scrub_tally_add(struct scrub_tally *sum, const struct scrub_tally *part);
/* Returns the shape "scrub_tally" (api/shapes_storage.c). */
json_t *scrub_tally_encode(const struct scrub_tally *tally);
/* Returns false if 'text' is no stored tally. */
bool scrub_tally_parse(const char *text, struct scrub_tally *ret_tally);

/* These return 0 or a negative error.  -ENODATA: 'folder' has none. */
int scrub_tally_store(const char *folder, const struct scrub_tally *tally) BOT_CHECK_RESULT;
int scrub_tally_load(const char *folder, struct scrub_tally *ret_tally) BOT_CHECK_RESULT;

#endif

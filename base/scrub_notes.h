/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the scrub of guest data notes in extended attributes (docs/reference/stored-files.md). */
#ifndef BOTELLA_BASE_SCRUB_NOTES_H
#define BOTELLA_BASE_SCRUB_NOTES_H

#include <stdint.h>

/* On a volume's root, in decimal. */
#define SCRUB_NOTE_ENDED "trusted.botella.scrub-data-ended" /* in seconds since 1970 */
/* On the root and on each folder of guest files: storage/scrub_tally.h. */
#define SCRUB_NOTE_TALLY "trusted.botella.scrub-data"
#define SCRUB_TALLY_BYTES 512

/* How full a volume may be for the scrub to take snapshots, and to keep them. */
#define SCRUB_TAKES_PERCENT 80U
#define SCRUB_KEEPS_PERCENT 85U

static inline bool
scrub_is_above(uint64_t total, uint64_t free, unsigned percent)
{
    return (double)free * 100 < (double)total * (100 - percent);
}

#endif

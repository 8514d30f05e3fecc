/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The check of one file of a guest, for scrub_data.c, and the state that the two share. */
#ifndef BOTELLA_STORAGE_SCRUB_FILE_H
#define BOTELLA_STORAGE_SCRUB_FILE_H

#include "base/sums.h"
#include "storage/scrub_data.h"
#include "storage/scrub_tally.h"

#define SCRUB_RUN_BYTES ((size_t)64 * SUMS_BLOCK_BYTES)
/* A weekly backup covers its guest.  An interrupted scrub counts as long. */
#define SCRUB_RECENT_S (UINT64_C(8) * 24 * 3600)

struct scrub {
    struct storage_op *op;
    const json_t *volume; /* whose data is read */
    const json_t *home;   /* the one whose guests are being visited */
    json_t *foreign;      /* { UUID: true }: it has disks here, and was not visited yet */
    struct scrub_order order;
    uint64_t resumes_after_s; /* when a scrub last ended */
    uint64_t due_ns;          /* of the next read */
    uint64_t told_ms;         /* last progress */
    uint8_t *buffer;          /* SCRUB_RUN_BYTES, aligned */

    struct scrub_tally tally; /* of the guests that are done */
    json_t *damage;
    json_t *cleared;  /* [{guest, volume_uuid}] of those whose doubt has ended */
    json_t *refusals; /* [{guest, why}] of those that got no checksums */
};

struct scrubbed_guest {
    struct scrub *scrub;
    const char *name;
    char home[PATH_MAX];   /* its folder */
    char folder[PATH_MAX]; /* of its files on the scrubbed volume */
    struct scrub_tally tally;
    bool has_own_sums;
    bool needs_own_sums; /* no recent backup covers all its data */

    /* Whether it is in doubt, and all that it has so far is seen to be as it was at 'summed_ms'. */
    bool may_be_cleared;
    int64_t summed_ms;
};

uint64_t scrub_wall_s(void);
/* The files of an unmounted volume look deleted, and those of a lost one unreadable.  Returns 0,
 * -ENODEV or -ECANCELED. */
int scrub_check_mounted(struct scrub *scrub) BOT_CHECK_RESULT;
/* Checks it against the checksums of its last backup, and then against the scrub's own.  Damage is
 * no error: it is noted in the guest's folder, and counted in 'guest'. */
int scrub_check_file(struct scrubbed_guest *guest, const char *name) BOT_CHECK_RESULT;

#endif

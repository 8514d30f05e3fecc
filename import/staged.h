/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Snapshots of the disks of a guest that is not published yet. */
#ifndef BOTELLA_IMPORT_STAGED_H
#define BOTELLA_IMPORT_STAGED_H

#include "import/job.h"

struct staged_guest {
    struct job *job; /* has the volume's "socket" */
    const char *volume, *folder;
};

/* Takes the snapshot of its first 'count' disks. */
int staged_snapshot(const struct staged_guest *guest, const char *snapshot,
                    size_t count) BOT_CHECK_RESULT;
/* Deletes it from the disks that have it, with 'rolls_back' after returning to it.  It may be
 * repeated. */
int staged_drop_snapshot(const struct staged_guest *guest, const char *snapshot,
                         bool rolls_back) BOT_CHECK_RESULT;

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A cutover builds on what earlier passes have copied, and trusts the source's metadata that this
 * has not changed.  Comparing everything would take as long as a cold import.  So the guest starts
 * with a snapshot of its disks as they were copied, the baseline, which is compared afterwards.
 * While that snapshot exists, the import is not done.
 */
#ifndef BOTELLA_IMPORT_BASELINE_H
#define BOTELLA_IMPORT_BASELINE_H

#include "import/job.h"

#include <limits.h>

#define BASELINE_SNAPSHOT "as-imported"

/* What a cutover from files has copied.  It is the guest's IMPORT_MARK_NAME. */
struct baseline_origin {
    uint32_t machine; /* a checksum of its identity in VMware */
    uint32_t disks;   /* one of the metadata of their images, which changes when it runs */
    bool stays_off;   /* --virtio has failed */
};
#define BASELINE_MARK_SIZE 64

const char *baseline_encode(const struct baseline_origin *origin, char to[BASELINE_MARK_SIZE]);
/* Returns false if the guest in 'folder' has no such mark. */
bool baseline_read(const char *folder, struct baseline_origin *ret_origin);

/* Returns whether the guest in 'folder' has one, and writes the folder of its disks. */
bool baseline_find(const char *folder, char ret_path[PATH_MAX]);
/* Returns 1 if its run record proves that it has never been started, 0 if not, or an error.
 * 'socket' is that of its volume. */
int baseline_is_fresh(const char *socket, const char *name, struct why *why);
/* After a comparison without a difference: deletes it, and tells so in the guest's 'report'. */
int baseline_confirm(struct job *job, json_t *report) BOT_CHECK_RESULT;

#endif

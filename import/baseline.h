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

/* Returns whether the guest in 'folder' has one, and writes the folder of its disks. */
bool baseline_find(const char *folder, char ret_path[PATH_MAX]);
/* After a comparison without a difference: deletes it, and tells so in the guest's 'report'. */
int baseline_confirm(struct job *job, json_t *report) BOT_CHECK_RESULT;

#endif

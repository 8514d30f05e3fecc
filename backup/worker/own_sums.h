/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Checksums for data that no backup covers.  The scrub keeps a snapshot of its own for them, in
 * each folder that has such files, and replaces it once it has checked it (storage/scrub_data.h).
 */
#ifndef BOTELLA_BACKUP_WORKER_OWN_SUMS_H
#define BOTELLA_BACKUP_WORKER_OWN_SUMS_H

#include "backup/worker/job.h"

/* backup.sums {guest, volume, data_volume, rate, release?} */
backup_handler backup_own_sums;
/* backup.release_sums {volume}: deletes all those snapshots, as the volume is filling up, or scrubs
 * are turned off. */
backup_handler backup_release_own_sums;

#endif

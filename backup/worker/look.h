/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Tells botellad what is at a target, for the record of protection (backup/jobs/record.h).  A look
 * reads listings, manifests and catalogs, but no data, and needs no key.  It travels as the member
 * "look" of the progress, since the folders of a cluster do not fit into one answer:
 *
 *      { begun: true }, then { folder: SIGHTING }..., then { complete: { url, uuid?, session? } }
 *
 * Without "complete", it says nothing about other folders.
 */
#ifndef BOTELLA_BACKUP_WORKER_LOOK_H
#define BOTELLA_BACKUP_WORKER_LOOK_H

#include "backup/worker/job.h"

/* backup.look {from, credentials?, key_files?}: the whole target.  'key_files' are all that the
 * cluster has for it, with null for "no key".  With them, it tells which points none opens. */
backup_handler backup_look;

/* These two cannot fail the command: what they cannot read is not confirmed. */

/* Looks at what 'call', which has ended with 'error', has read or changed. */
void backup_look_after(struct backup_job *job, const char *call, int error);
/* Looks at the folder to which the guest of 'report' has just been backed up, or has failed to. */
void backup_look_at_guest(struct backup_job *job, struct backup_store *store, const char *session,
                          const json_t *report);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the volume knows of damage in a file, besides the parent's checksums: its findings, and the
 * checksums of the last backup to another target or session (backup/unchanged.h). */
#ifndef BOTELLA_BACKUP_WORKER_WITNESS_H
#define BOTELLA_BACKUP_WORKER_WITNESS_H

#include "backup/writer.h"
#include "hypervisor/files/guest_sums.h"

struct witness;

/* Sets the source's 'witness', 'is_witness_newer' and 'doubted'; its 'base' must be set.  All but
 * file->folder must outlive '*ret_witness', which is to be closed also after an error. */
int witness_open(const struct backup_store *store, const struct guest_file *file,
                 struct backup_source *source, struct witness **ret_witness,
                 struct target_error *why) BOT_CHECK_RESULT;
/* Sets them again, as the snapshot has gone. */
int witness_renew(struct witness *witness, struct target_error *why) BOT_CHECK_RESULT;
/* For backup_plan.check_repairs. */
int witness_check_repairs(struct witness *witness, uint64_t offset,
                          const bool is_fresh[SUMS_PAGE_BLOCKS],
                          struct target_error *why) BOT_CHECK_RESULT;
/* Accepts NULL. */
void witness_close(struct witness *witness);

#endif

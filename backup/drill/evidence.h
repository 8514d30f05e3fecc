/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a test copy has shown at its verdict: its screen and the end of its serial console.  The
 * last of each guest and source stay on the host, as STATE_DIR/drills/SLOT.SOURCE.png and .log.
 */
#ifndef BOTELLA_BACKUP_DRILL_EVIDENCE_H
#define BOTELLA_BACKUP_DRILL_EVIDENCE_H

#include "api/drill_source.h"
#include "backup/worker/job.h"

struct evidence_console {
    char *bytes;
    size_t size;
};

/* 'shown' is the result of guest.show.  A log that cannot be read counts as empty. */
struct evidence_console evidence_read_console(const json_t *shown);
void evidence_clear_console(struct evidence_console *console);
#define CLEANUP_CONSOLE __attribute__((cleanup(evidence_clear_console)))

/* 'copy' (taken over) is the arguments that name it, and 'slot' is a drill_slot().  Returns
 * whether there is a screenshot. */
bool evidence_keep(struct backup_job *job, json_t *copy, enum drill_source source, const char *slot,
                   const struct evidence_console *console);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The worker that lets one user read single files of a restore point or snapshot. */
#ifndef BOTELLA_BACKUP_FILES_SERVE_H
#define BOTELLA_BACKUP_FILES_SERVE_H

#include "backup/worker/job.h"

/* Opens a view, sends the progress {"opened"}, and answers botellad's calls files.* until it is
 * cancelled. */
backup_handler files_serve;

#endif

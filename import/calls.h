/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The calls of botella-convert that write.  Their arguments are those of the verbs, and more. */
#ifndef BOTELLA_IMPORT_CALLS_H
#define BOTELLA_IMPORT_CALLS_H

#include "import/job.h"

/* + {mount_point, socket, botellad, level?, uuids: [in use]} -> {format, guests: [{name, uuid,
 * conf, disks, notes}], failed: [{name, message}]} */
int import_run(struct job *job, json_t **ret_result) BOT_CHECK_RESULT;

/* + {imported: the result of a cutover}.  Compares the baselines of its guests (baseline.h), and
 * returns that result with the outcome. */
int import_confirm(struct job *job, json_t **ret_result) BOT_CHECK_RESULT;

/* Compares the disks of a source that has one guest with those in 'folder'; see fill_compare(). */
int import_compare(struct job *job, const char *folder) BOT_CHECK_RESULT;

/* As import_run(), and "inspect" and "watch", for VSPHERE_SCHEME. */
int vsphere_run(struct job *job, json_t **ret_result) BOT_CHECK_RESULT;
/* + {mount_point, volumes: {label: mount point}} -> {guest, format, files, notes} */
int export_run(struct job *job, json_t **ret_result) BOT_CHECK_RESULT;

#endif

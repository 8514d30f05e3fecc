/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The configuration of a cluster as one JSON document (docs/reference/backup-format.md):
 *
 *      { "version": 1, "files": { PATH: { "mode": N, "base64": TEXT } } }
 *
 * PATH is below etc/ (the configuration directory), state/ (the state directory) or former/ (for
 * reference: it describes hosts that a rebuilt cluster no longer has).
 *
 * Functions that return an int return 0, or a negative error with '*why'.
 */
#ifndef BOTELLA_BACKUP_BUNDLE_H
#define BOTELLA_BACKUP_BUNDLE_H

#include "backup/target/target.h"
#include "cluster/roster.h"

#include <jansson.h>

#define BUNDLE_TEXT_MAX (96U << 20)

/* Reads the files of the host that holds the CA.  What is left out is added to 'warnings'. */
int bundle_collect(const char *conf_dir, const char *state_dir, json_t *warnings,
                   json_t **ret_bundle, struct target_error *why) BOT_CHECK_RESULT;
/* Checks that a cluster can be rebuilt from it, and returns its roster. */
int bundle_check(const json_t *bundle, struct roster **ret_roster,
                 struct target_error *why) BOT_CHECK_RESULT;

/* The rest needs a bundle that has passed that check. */

/* Disables the backup jobs as of 'time_ms', and forgets their runs.  Those that were enabled are
 * added to 'names'. */
int bundle_disable_jobs(json_t *bundle, int64_t time_ms, json_t *names,
                        struct target_error *why) BOT_CHECK_RESULT;
/* Removes the settings that are about the former hosts, and marks the others as restored from a
 * backup of 'time_ms'.  Disables the API tokens, as any may have been revoked since; those that
 * were enabled are added to 'names'. */
int bundle_adapt_settings(json_t *bundle, int64_t time_ms, json_t *names,
                          struct target_error *why) BOT_CHECK_RESULT;
/* Writes the files below 'directory'. */
int bundle_unpack(const json_t *bundle, const char *directory,
                  struct target_error *why) BOT_CHECK_RESULT;

#endif

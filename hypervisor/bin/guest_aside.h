/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Files that a guest no longer has, but some of its snapshots do.  Such a file is "set aside" under
 * the name .aside-N-FILE, so it is not started, snapshotted, backed up or replicated.  It is
 * deleted with its last snapshot, and a rollback to one gives it its name back.
 *
 * File I/O on a volume: not for the thread of a loop.  These return 0 or a negative errno.
 */
#ifndef BOTELLA_HYPERVISOR_BIN_GUEST_ASIDE_H
#define BOTELLA_HYPERVISOR_BIN_GUEST_ASIDE_H

#include "base/err.h"

#include <jansson.h>
#include <stdbool.h>

/* Returns FILE, or NULL if 'name' is not that of a file that is set aside.  No I/O. */
const char *guest_aside_file(const char *name);
/* Appends the names of those in 'folder'. */
int guest_aside_list(const char *folder, json_t *names) BOT_CHECK_RESULT;
/* Whether 'file' is set aside in 'folder'. */
bool guest_aside_has(const char *folder, const char *file);
int guest_aside_put(const char *folder, const char *file) BOT_CHECK_RESULT;
/* -EEXIST: another file has its name by now. */
int guest_aside_restore(const char *folder, const char *name) BOT_CHECK_RESULT;

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the volume does not know about a guest's snapshots: VOLUME/vms/NAME/.snapshot-.tree.
 *
 *      {"format": 1, "current": NAME,
 *       "snapshots": {NAME: {"noted_ns": N, "parent": NAME, "description", "job", "memory": true}}}
 *
 * "current" is the snapshot from which the guest's present state descends.  The volume's list
 * decides which snapshots exist.  One without an entry was taken after the file was written, so it
 * descends from "current" and succeeds it.  Therefore only a rollback and a snapshot with notes
 * write the file.  An entry does not apply to a snapshot of its name that is younger than it.
 *
 * Writers hold the guest's lock.
 */
#ifndef BOTELLA_HYPERVISOR_FILES_SNAPSHOT_TREE_H
#define BOTELLA_HYPERVISOR_FILES_SNAPSHOT_TREE_H

#include "base/err.h"

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#define SNAPSHOT_DESCRIPTION_MAX 1024 /* bytes */

/* --- without I/O --- */

/* Returns the tree with exactly the snapshots of 'list' ([{snapshot, created_ns}], oldest first),
 * and without cycles, whatever 'stored' (may be NULL) holds. */
json_t *snapshot_tree_update(const json_t *stored, const json_t *list, int64_t now_ns);
/* Returns the entry (borrowed), or NULL. */
json_t *snapshot_tree_entry(const json_t *tree, const char *name);
/* Gives the children of 'name' to its parent.  Returns whether it had an entry. */
bool snapshot_tree_remove(json_t *tree, const char *name);
/* "user", "job", "backup" or "suspend". */
const char *snapshot_kind(const json_t *entry, const char *name);
/* What is lost besides the snapshot if it is deleted; NULL: nothing. */
const char *snapshot_delete_cost(const char *name);

/* --- on a volume: not for the thread of a loop --- */

/* '*ret_stored' is NULL if there is no file, or a damaged one. */
int snapshot_tree_read(const char *folder, json_t **ret_stored) BOT_CHECK_RESULT;
int snapshot_tree_write(const char *folder, const json_t *tree) BOT_CHECK_RESULT;
/* The snapshot was deleted: removes its memory and its entry. */
void snapshot_tree_forget(const char *folder, const char *name);
/* Adds parent, current, kind, description, job and memory to each snapshot of 'list'. */
void snapshot_tree_annotate(const char *folder, const json_t *tree, json_t *list);

#endif

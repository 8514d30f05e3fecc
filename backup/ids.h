/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The file "points" of a guest's folder: the ids of its restore points, one a line.  It can be read
 * without a listing, and so reveals a listing that is incomplete.  It is only a hint: releases
 * before 0.3.0 do not update it, and each id has to be looked up.
 *
 * A set of ids is a sorted JSON array.
 */
#ifndef BOTELLA_BACKUP_IDS_H
#define BOTELLA_BACKUP_IDS_H

#include "backup/store.h"

#define BACKUP_IDS "points"

/* Returns id number 'i', or NULL. */
const char *backup_ids_at(const json_t *ids, size_t i);
bool backup_ids_has(const json_t *ids, const char *id);
/* Ignores a text that is no id. */
int backup_ids_add(json_t *ids, const char *id, struct target_error *why) BOT_CHECK_RESULT;
/* Adds the ids in the listing of 'path'. */
int backup_ids_list(struct backup_store *store, const char *path, json_t *ids,
                    struct target_error *why) BOT_CHECK_RESULT;
/* Adds the ids in the file of 'folder', if there is one. */
int backup_ids_read(struct backup_store *store, const char *folder, json_t *ids,
                    struct target_error *why) BOT_CHECK_RESULT;
/* Brings the file up to date; removes it if 'ids' is empty.  The caller holds the lock. */
int backup_ids_write(struct backup_store *store, const char *folder, const json_t *ids,
                     struct target_error *why) BOT_CHECK_RESULT;

#endif

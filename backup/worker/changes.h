/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Changed-block tracking for backups and replication: a snapshot stays as the next one's base. */
#ifndef BOTELLA_BACKUP_WORKER_CHANGES_H
#define BOTELLA_BACKUP_WORKER_CHANGES_H

#include "backup/bitmap.h"
#include "backup/target/target.h"

#include <jansson.h>
#include <sys/stat.h>

#define BACKUP_BASE_PREFIX_SIZE sizeof "backup-01234567-"

/* Returns how the names of the bases for one destination begin. */
void backup_base_prefix(const char *destination, const char *session,
                        char ret_prefix[BACKUP_BASE_PREFIX_SIZE]);
/* Returns what tells a file in a snapshot from another that later gets its name. */
json_t *backup_file_identity(const char *path, const struct stat *status);

/* Calls snapshot.diff for one file from 'offset' on, and returns its list of files. */
typedef int backup_diff_fetch(void *arg, uint64_t offset, json_t **ret_files);

/* A position in the pages of snapshot.diff; all zeros at first. */
struct backup_diff {
    uint64_t begin, end; /* the present range; both are UINT64_MAX after the last */
    json_t *ranges;      /* the present page: [[OFFSET, LENGTH]...] */
    size_t index;        /* of the next range in it */
    uint64_t more;       /* the offset at which the next page begins */
    bool is_last;        /* there is no next page */
};

/* Moves to the next changed range.  'fetch' explains its own errors. */
int backup_diff_next(struct backup_diff *diff, backup_diff_fetch *fetch, void *arg,
                     struct target_error *why) BOT_CHECK_RESULT;
void backup_diff_clear(struct backup_diff *diff);
/* Adds all changed ranges to 'bitmap'. */
int backup_diff_mark(backup_diff_fetch *fetch, void *arg, struct backup_bitmap *bitmap,
                     struct target_error *why) BOT_CHECK_RESULT;

#endif

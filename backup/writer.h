/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Writes a restore point: the changed blocks of each file go into new packs, and the others keep
 * their place in the packs of the parent point.
 *
 * Blocks that did not change are also read again if their pack is missing or damaged, so that a new
 * point never inherits known damage, or if little of their pack is still in use, so that it can be
 * removed with the last old point.
 *
 * After a failure or a crash there is no manifest; backup_prune() removes the rest.
 */
#ifndef BOTELLA_BACKUP_WRITER_H
#define BOTELLA_BACKUP_WRITER_H

#include "backup/lock.h"
#include "backup/survey.h"

struct backup_source {
    json_t *entry; /* for the manifest: "name", "size" and whatever else is to be kept */
    int fd;        /* its content must not change */
    /* The blocks that differ from the parent's file of this name; NULL: not known. */
    const uint8_t *changed;
};

struct backup_plan {
    const struct backup_survey *survey; /* of the folder, taken under the lock */
    struct backup_lock *lock;
    const char *id;              /* after survey->newest_id */
    struct backup_point *parent; /* loaded; NULL for a full backup */
    const struct backup_source *sources;
    unsigned source_count;
    /* Gets the members that the format defines, "read_bytes" and "written_bytes" among them. */
    json_t *manifest;
};

/* Returns a bitmap of no blocks for a file of 'size' bytes, to be freed; NULL without memory. */
uint8_t *backup_bitmap_new(uint64_t size);
/* Adds the blocks that a range of bytes touches, as far as it is inside the file. */
void backup_bitmap_add(uint8_t *bitmap, uint64_t size, uint64_t offset, uint64_t length);

/* Checks that the store's key, or its lack of one, is that of the folder's newest point. */
int backup_check_key(struct backup_store *store, const struct backup_survey *survey,
                     struct target_error *why) BOT_CHECK_RESULT;
int backup_write(struct backup_store *store, const struct backup_plan *plan,
                 struct target_error *why) BOT_CHECK_RESULT;

/* The text of backup/restore.sh. */
extern const char backup_script[];

#endif

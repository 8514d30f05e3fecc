/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Writes a restore point: the changed blocks of each file go into new packs, and the others keep
 * their place in the packs of the parent point.
 *
 * inherit.h decides which unchanged blocks and pages are stored again, and unchanged.h checks the
 * data that is read although the guest has not written it.
 *
 * After a failure or a crash there is no manifest; backup_prune() removes the rest.
 */
#ifndef BOTELLA_BACKUP_WRITER_H
#define BOTELLA_BACKUP_WRITER_H

#include "backup/bitmap.h"
#include "backup/lock.h"
#include "backup/survey.h"
#include "base/span.h"
#include "base/sums.h"

/* A file as an earlier snapshot has it. */
struct backup_base {
    const char *snapshot;
    int fd;
    uint64_t identity;         /* as in struct sums_key */
    const struct sums *sums;   /* may be NULL */
    struct byte_span accepted; /* since then: right as it is now */
};

struct backup_source {
    json_t *entry; /* for the manifest: "name", "size" and whatever else is to be kept */
    int fd;        /* its content must not change */
    /* The blocks that differ from the parent's file of this name; NULL: not known. */
    const struct backup_bitmap *changed;
    uint64_t identity; /* as in struct sums_key */

    /* What tells of damage on the LUN (unchanged.h).  Each may be NULL or empty. */
    const struct backup_base *base;    /* of the parent; its 'accepted' are among 'changed' */
    const struct backup_base *witness; /* of the last backup to another target or session */
    bool is_witness_newer;
    struct byte_span doubted; /* known damage lies in there */

    /* Results. */
    struct byte_span damage;  /* spans what it has found changed, although nothing wrote there */
    struct byte_span corrupt; /* where the point may have such data, for lack of a good copy */
};

struct backup_plan {
    const struct backup_survey *survey; /* of the folder, taken under the lock */
    struct backup_lock *lock;
    const char *id;              /* after survey->newest_id */
    struct backup_point *parent; /* loaded; may be NULL */
    bool is_full;                /* nothing is shared with the parent */
    struct backup_owner owner;
    struct backup_source *sources;
    unsigned source_count;
    /* Gets the members that the format defines, "read_bytes" and "written_bytes" among them. */
    json_t *manifest;
    FILE *sums; /* gets those of the sources; may be NULL */

    /* Another backup may delete a witness at any time.  This gives the source the present one, or
     * none.  It may be NULL if no source has a witness. */
    int (*renew_witness)(void *arg, struct backup_source *source, struct target_error *why);
    /* Fails if a block that was read for the page at 'offset' has been repaired meanwhile.  May be
     * NULL. */
    int (*check_repairs)(void *arg, struct backup_source *source, uint64_t offset,
                         const bool is_fresh[SUMS_PAGE_BLOCKS], struct target_error *why);
    void *arg;
};

/* Checks that the store's key, or its lack of one, is that of the folder's newest point. */
int backup_check_key(struct backup_store *store, const struct backup_survey *survey,
                     struct target_error *why) BOT_CHECK_RESULT;
int backup_write(struct backup_store *store, const struct backup_plan *plan,
                 struct target_error *why) BOT_CHECK_RESULT;

/* The text of backup/restore.sh. */
extern const char backup_script[];

#endif

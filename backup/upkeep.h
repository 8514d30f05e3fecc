/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Pruning, verifying and copying the restore points of one folder.  None needs the key. */
#ifndef BOTELLA_BACKUP_UPKEEP_H
#define BOTELLA_BACKUP_UPKEEP_H

#include "backup/pin.h"
#include "backup/retention.h"
#include "backup/survey.h"

/* ---- prune.c ---- */

#define BACKUP_SETTLE_MS 600000

struct backup_pruning {
    const struct backup_keep *keep; /* NULL: all */
    /* Whose points 'keep' applies to, for each owner separately.  A job without 'created_ms' stands
     * for all jobs of that name. */
    struct backup_owner owner;
    bool with_copies;
    const char *only;         /* a point to remove whatever 'keep' says; may be NULL */
    bool breaks_pins;         /* of 'only' */
    struct backup_lock *lock; /* NULL: a dry run */
    struct backup_pin_judge judge;
    json_t *removed;      /* an array that gets the ids; may be NULL */
    json_t *warnings;     /* an array that gets why more was kept; may be NULL */
    const json_t *spared; /* ids (ids.h) that stay and do not count; may be NULL */
    /* After a backup, the time when that began; else 0.  Packs that were read since then are not
     * verified again, nor are those that have had their turn and that all expiring points use. */
    int64_t backup_began_ms;

    /* Results. */
    size_t kept, of_others; /* the second are among the first */
    uint64_t freed_bytes;
};

/*
 * Removes points, then what interrupted runs have left, and the packs that no point uses.  A
 * damaged or corrupt point stays as long as a whole one would, and until there is a newer whole
 * one; it displaces none.  A pinned point stays; BOT_EREFUSED if that is 'only'.  After a crash,
 * each point is whole or invisible.
 *
 * A server that does not confirm durability may still lose what it has just received.  There, each
 * owner keeps its newest point that was completed BACKUP_SETTLE_MS ago, or else its oldest one.
 *
 * It fails and removes nothing if a listing is in doubt.  With 'keep' also if one of the owner's
 * points that stay has no readable catalog, or if one that displaces another fails its
 * verification.
 */
int backup_prune(struct backup_store *store, const char *folder, struct backup_pruning *pruning,
                 struct target_error *why) BOT_CHECK_RESULT;
/* The same with the result of backup_survey(), which only dry runs may have used before. */
int backup_prune_surveyed(struct backup_store *store, struct backup_survey *survey,
                          struct backup_pruning *pruning,
                          struct target_error *why) BOT_CHECK_RESULT;

/* ---- verify.c ---- */

/*
 * Reads all that 'entry' consists of, but for the packs that an earlier call with this survey has
 * read, and sets its state.  Damaged packs get a marker if the target is writable, so that the next
 * backup or copy replaces their data.  With a key it also authenticates the point and decodes its
 * index.  An error means that it could not be verified.
 */
int backup_verify(struct backup_store *store, struct backup_survey *survey,
                  struct backup_entry *entry, uint64_t *read_bytes,
                  struct target_error *why) BOT_CHECK_RESULT;
/* The same for the packs alone, of a point that a survey without a doubt has found whole. */
int backup_verify_checksums(struct backup_store *store, struct backup_survey *survey,
                            struct backup_entry *entry, struct target_error *why) BOT_CHECK_RESULT;

/* ---- copy.c ---- */

struct backup_copying {
    struct backup_store *from, *to;
    const char *folder;           /* in 'from' */
    struct backup_survey *survey; /* of the folder in 'to', taken under 'lock' */
    struct backup_lock *lock;
    struct backup_owner original; /* of the point in 'from' */
    uint64_t copied_bytes;        /* result */
};

/* Copies the point 'id' with the packs that the destination lacks, and verifies them on the way.
 * Points are to be copied oldest first. */
int backup_copy(struct backup_copying *copying, const char *id,
                struct target_error *why) BOT_CHECK_RESULT;

#endif

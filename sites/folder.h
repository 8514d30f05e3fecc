/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The folder of a guest or replica: its points and changed blocks (replica-format.md).
 *
 * A point is a snapshot of its files, and the file that describes it.  That file is written last
 * and removed first, so a point that has one is complete.  In memory, a point is the JSON of that
 * file plus "snapshot", the local name of its snapshots.
 *
 * A folder has parts: itself, and on each volume a directory for files that are outside it.  A file
 * is known by its name, which is unique among them.  It takes its snapshots along when it moves, so
 * site_point_locate() is the only way from a point to a path.
 *
 * folder.c handles the parts and their files, point.c the points, folder_call.c the calls to a
 * volume's daemon, and folder_changes.c the changed blocks.  The caller owns each JSON value that
 * is returned without const, also after an error.
 */
#ifndef BOTELLA_SITES_FOLDER_H
#define BOTELLA_SITES_FOLDER_H

#include "backup/worker/changes.h"
#include "hypervisor/files/guest_changed.h"
#include "sites/report.h"
#include "sites/site.h"
#include "sites/wire.h"

#include <limits.h>

#define SITE_SNAPSHOT_SIZE 64
#define SITE_NO_BLOCK UINT64_MAX

enum site_kind {
    SITE_SENT,     /* taken here to be sent */
    SITE_RECEIVED, /* from the other site */
    SITE_KEPT,     /* a state from which the guest at the other site does not descend */
};

struct site_folder {
    const struct site *site;
    const struct volume_ref *volume; /* NULL if it is not mounted */
    char place[192];                 /* its path within the volume */
    char path[1024];
    char host[64];    /* of a guest that runs elsewhere, and gets its volume calls there; else "" */
    char others[192]; /* the place of its other parts; "" if it has none */
    const struct site_folder *home; /* the folder that this is a part of; NULL for that itself */
};

/* 'format' gives its place.  It has no other parts. */
void site_folder_init(struct site_folder *folder, const struct site *site,
                      const struct volume_ref *volume, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* With its parts in disks/UUID.  'uuid' is in lower case. */
void site_folder_of_guest(struct site_folder *folder, const struct site *site,
                          const struct volume_ref *volume, const char *name, const char *uuid);

/* Returns the volume of the pairing's zone with this label or UUID if it is mounted, or NULL. */
const struct volume_ref *site_volume(const struct site *site, const char *name);

/* For NULL, a path below which nothing can exist. */
static inline const char *
site_mount_point(const struct volume_ref *volume)
{
    return volume ? volume->mount_point : "/proc/no-volume";
}

/* Returns the label of the part's volume, or "" for the folder itself. */
const char *site_part_label(const struct site_folder *part);
/* Whether it is a guest's folder or a part of one, rather than a replica's. */
bool site_folder_is_guest(const struct site_folder *folder);

/* Part 0 is the folder itself.  Returns false after the last. */
bool site_folder_part_at(const struct site_folder *folder, size_t index,
                         struct site_folder *ret_part);

/* The part need not exist.  -ENODEV if its volume is not mounted. */
int site_folder_part(const struct site_folder *folder, const char *label,
                     struct site_folder *ret_part) BOT_CHECK_RESULT;

/* The same without a message; returns whether the volume is mounted. */
bool site_folder_find_part(const struct site_folder *folder, const char *label,
                           struct site_folder *ret_part);

/* Creates a part on another volume, unless it exists. */
int site_folder_make(const struct site_folder *part) BOT_CHECK_RESULT;

/* -ENODEV if a volume that may have a part is not available, and was not forgotten. */
int site_folder_check_volumes(const struct site_folder *folder) BOT_CHECK_RESULT;

/* file_check_unused() of all parts. */
int site_folder_check_unused(const struct site_folder *folder) BOT_CHECK_RESULT;

/* Returns 'to'. */
const char *site_folder_path(const struct site_folder *folder, const char *name, char to[PATH_MAX]);

/* Returns 'error' with a message about 'path', unless it is 0. */
int site_fail_at(const struct site *site, int error, const char *path);

/* Calls the volume's daemon with 'args' (taken over).  'ret_result' may be NULL. */
int site_volume_call(const struct site_folder *folder, const char *call, json_t *args,
                     json_t **ret_result) BOT_CHECK_RESULT;

/* The same, with 'hooks' for its progress. */
int site_volume_follow(const struct site_folder *folder, const char *call, json_t *args,
                       const struct rpc_client_hooks *hooks, json_t **ret_result) BOT_CHECK_RESULT;

/* Returns {FILE: LABEL} of the files in its other parts; of a guest, only the replicated disks. */
int site_folder_outside(const struct site_folder *folder, json_t **ret_outside) BOT_CHECK_RESULT;

/* Returns the names of the files that a point would hold. */
int site_folder_files(const struct site_folder *folder, json_t **ret_names) BOT_CHECK_RESULT;

/* Returns the results of site_folder_files() and site_folder_outside() at once. */
int site_folder_list(const struct site_folder *folder, json_t **ret_names,
                     json_t **ret_outside) BOT_CHECK_RESULT;
/* Returns the names of the plain files in one part, without hidden ones and our own. */
int site_part_files(const struct site_folder *part, json_t **ret_names) BOT_CHECK_RESULT;

/* '*ret_text' is NULL if the folder has no definition. */
int site_folder_definition(const struct site_folder *folder, char **ret_text) BOT_CHECK_RESULT;

/* Replaces a file durably.  A 'text' of NULL stands for a failed allocation. */
int site_store(const struct site *site, const char *path, const char *text) BOT_CHECK_RESULT;

/* --- points ----------------------------------------------------------------------------------- */

/* Returns the points of this pairing, newest first. */
int site_points(const struct site_folder *folder, json_t **ret_points) BOT_CHECK_RESULT;

/* Returns the point with this ID or snapshot name, or NULL. */
const json_t *site_point_find(const json_t *points, const char *id);

/* Returns a point that is not stored yet, or NULL if 'conf' is not UTF-8.  'files' are names. */
json_t *site_point_new(const struct site_folder *folder, enum site_kind kind, const char *id,
                       const char *conf, json_t *files);

/* Returns, borrowed, what a point has beyond the record of an ordinary snapshot. */
static inline json_t *
site_point_facts(const json_t *point)
{
    return json_object_get(point, "site");
}

/* Both sites know a point by this ID. */
static inline const char *
site_point_id(const json_t *point)
{
    return json_str(site_point_facts(point), "point");
}

/* Every point has this name; it differs between the sites. */
static inline const char *
site_point_snapshot(const json_t *point)
{
    return json_str(point, "snapshot");
}

enum site_kind site_point_kind(const json_t *point);

/* Takes the snapshots of files that nobody writes to, durably.  For others, see instant.h. */
int site_point_take(const struct site_folder *folder, json_t *point) BOT_CHECK_RESULT;

/* The steps of site_point_take().  The first notes where the files are, the second returns their
 * paths in one part, and the third takes the snapshot of those. */
int site_point_place(const struct site_folder *folder, json_t *point) BOT_CHECK_RESULT;
json_t *site_point_paths(const struct site_folder *part, const json_t *point);
int site_snapshot(const struct site_folder *folder, const char *snapshot,
                  json_t *paths) BOT_CHECK_RESULT;

/* What this site's clock showed when the point was completed. */
int64_t site_point_clock_ms(const json_t *point);

/* For how long the guest with these 'points' has been sent from here, whatever the clock did. */
int64_t site_sending_ms(const struct site *site, const json_t *points);

/* Completes it, as newer than all 'points'. */
int site_point_save(const struct site_folder *folder, json_t *point,
                    const json_t *points) BOT_CHECK_RESULT;

/* Whether a replica's retention spares the point, as its guest has data that changed by itself. */
static inline bool
site_point_is_pinned(const json_t *point)
{
    return json_flag(site_point_facts(point), "pinned");
}

/* Changes that for a complete point, durably. */
int site_point_pin(const struct site_folder *folder, json_t *point,
                   bool is_pinned) BOT_CHECK_RESULT;

/* Gives a complete point the kind SITE_KEPT, durably.  Its snapshots keep their name. */
int site_point_keep(const struct site_folder *folder, json_t *point) BOT_CHECK_RESULT;

/* Notes in the base of a cycle, durably, that the point 'id' is about to follow it. */
int site_point_note_successor(const struct site_folder *folder, json_t *base,
                              const char *id) BOT_CHECK_RESULT;

/* Writes the path of 'file' in the point's snapshot, and returns 'to'. */
const char *site_point_path(const struct site_folder *part, const json_t *point, const char *file,
                            char to[PATH_MAX]);

/* Whether the file that has this name in 'part' is the one that had it in 'point' (may be NULL). */
bool site_point_is_in(const struct site_folder *part, const json_t *point, const char *file);

/* Finds the part that has that file now.  BOT_ECORRUPT or -ENODEV if none has. */
int site_point_locate(const struct site_folder *folder, const json_t *point, const char *file,
                      struct site_folder *ret_part) BOT_CHECK_RESULT;

/* The same without a message. */
bool site_point_has(const struct site_folder *folder, const json_t *point, const char *file);

/* Returns the part of a guest's 'file' that counts as written since 'point', because an
 * administrator has accepted its content. */
struct byte_span site_point_accepted(const struct site_folder *folder, const json_t *point,
                                     const char *file);

/* Whether a cycle would find nothing to send: site_point_is_current(), and nothing is accepted. */
int site_point_is_idle(const struct site_folder *folder, const json_t *point,
                       bool *ret_idle) BOT_CHECK_RESULT;

/* Whether the folder has exactly the point's files, unchanged. */
int site_point_is_current(const struct site_folder *folder, const json_t *point,
                          bool *ret_current) BOT_CHECK_RESULT;

/* Makes it incomplete; site_folder_sweep() then frees its space. */
int site_point_forget(const struct site_folder *folder, const json_t *point) BOT_CHECK_RESULT;

/* Whether a cycle has given the snapshot its name. */
bool site_is_cycle_snapshot(const struct site *site, const char *snapshot);

/* Deletes the snapshots of incomplete points, and files that are set aside and in no snapshot.
 * With 'newest', a replica's point, also the files that are neither in that nor in any snapshot. */
int site_folder_sweep(const struct site_folder *folder, const json_t *newest) BOT_CHECK_RESULT;

/* --- changed blocks --------------------------------------------------------------------------- */

/* An iterator over the changed blocks of one file, in units of BACKUP_BLOCK_BYTES. */
struct site_changes {
    const struct site_folder *folder; /* the part that has the file */
    const char *file;
    const char *from; /* a snapshot; NULL: all blocks with data count, and are looked up in 'fd' */
    const char *to;   /* a snapshot; NULL: now */
    int fd;
    uint64_t size;
    struct byte_span accepted; /* counts as changed too */
    struct backup_diff diff;   /* private, zero at first */
};

/* Returns the first block from 'block' on that touches 'span', or SITE_NO_BLOCK. */
uint64_t site_span_next(struct byte_span span, uint64_t block);

/* Returns the first changed block from 'block' on, which must not decrease, or SITE_NO_BLOCK. */
int site_changes_next(struct site_changes *changes, uint64_t block,
                      uint64_t *ret_block) BOT_CHECK_RESULT;

void site_changes_clear(struct site_changes *changes);

/* Reads exactly 'size' bytes of that file. */
int site_changes_read(const struct site_changes *changes, void *to, size_t size,
                      uint64_t offset) BOT_CHECK_RESULT;

#endif

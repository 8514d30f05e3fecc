/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Entries of the recycle bin; base/recycle.h has the layout.  A deleted guest has a *part* with the
 * same ID on each volume that held its files.  The part on its own volume, the *home*, decides the
 * state of all, and botellad changes them only under flock(2) on that part's entry file.
 *
 * Each part has this record; the members on the last line are added when the deletion commits:
 *
 *      { guest, uuid, tags, owner, deleted_ns, mode, uid, gid (of its folder),
 *        volumes: [LABEL] (the home first), volume (of this part), as (its name when it returns),
 *        files, size_bytes (of this part), needs: [disks that stayed outside the bin] }
 *
 * File I/O on volumes.  Functions that return an int return 0, or a negative error with 'why'.
 */
#ifndef BOTELLA_HYPERVISOR_BIN_ENTRY_H
#define BOTELLA_HYPERVISOR_BIN_ENTRY_H

#include "base/recycle.h"
#include "hypervisor/bin/survey.h"
#include "hypervisor/bin/tree.h"

#define BIN_PARTS_MAX 65
#define BIN_GUEST "/guest"
#define BIN_DISKS "/disks"
#define BIN_RUN_RECORD "run.json"
/* On vms/NAME while it has no definition: the ID of the entry that has it. */
#define BIN_FOLDER_MARK "user.botella.deleted"

enum bin_state {
    BIN_KEPT, /* unclaimed */
    BIN_HELD,
    BIN_OPEN,
    BIN_GONE,
    BIN_MISSING,
    BIN_UNMOUNTED,
    BIN_DAMAGED, /* its record or claim is not understood */
};

struct bin_part {
    const struct volume_ref *volume; /* in the survey; NULL with BIN_UNMOUNTED */
    const char *label;
    json_t *record;
    enum bin_state state;
};

struct bin_entry {
    const struct bin_survey *survey;
    char id[RECYCLE_ID_SIZE];
    json_t *record; /* that of parts[0] */
    bool is_home;   /* else parts[0] is the only part that was read */
    struct bin_part parts[BIN_PARTS_MAX];
    unsigned count;
    bool locked;
    int lock_fd;
};

/* Appends the IDs in the bin of 'volume' to 'ids', oldest first. */
int bin_ids(const struct volume_ref *volume, json_t *ids, char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;
/* Creates the bin of 'volume' if it has none, and writes its path. */
int bin_make(const struct volume_ref *volume, char ret_path[PATH_MAX],
             char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;

/* Reads entry 'id' of 'volume'.  -ENOENT: it is gone; -EBUSY: 'lock' is set, and somebody else has
 * it.  'entry' is to be closed in any case. */
int bin_entry_read(struct bin_entry *entry, const struct bin_survey *survey,
                   const struct volume_ref *volume, const char *id, bool lock,
                   char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;
/* Creates an empty, open and locked entry on the "volumes" of 'record'. */
int bin_entry_create(struct bin_entry *entry, const struct bin_survey *survey, const json_t *record,
                     char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;
/* Accepts a zeroed one. */
void bin_entry_close(struct bin_entry *entry);
#define CLEANUP_BIN_ENTRY __attribute__((cleanup(bin_entry_close)))

/* Writes VOLUME/.recycle/ID of part 'n', followed by 'rest'; returns 'to'. */
const char *bin_path(const struct bin_entry *entry, unsigned n, const char *rest,
                     char to[PATH_MAX]);
/* Writes VOLUME/vms/NAME on the home; returns 'to'. */
const char *bin_guest_folder(const struct bin_entry *entry, const char *name, char to[PATH_MAX]);
/* Whether 'folder' is what the deletion has left of the guest's folder. */
bool bin_owns_folder(const struct bin_entry *entry, const char *folder);
/* Returns the volume of its home, or NULL if that is not mounted here. */
const struct volume_ref *bin_home(const struct bin_entry *entry);
/* For a part that is not the home: false if the home is known to be gone. */
bool bin_may_have_home(const struct bin_entry *entry);

/* Stores the record of part 'n'. */
int bin_save(struct bin_entry *entry, unsigned n, char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;
/* Changes the state of part 'n' durably.  -ENOENT: mount.botella has begun to purge it. */
int bin_set_state(struct bin_entry *entry, unsigned n, enum bin_state state,
                  char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;
/* Sets all parts that exist and are not being purged to BIN_KEPT or BIN_HELD, the home first. */
int bin_keep(struct bin_entry *entry, enum bin_state state,
             char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;

/* Checks that each part has what was put there, and adds their space to '*used_bytes'. */
int bin_check_whole(const struct bin_entry *entry, uint64_t *used_bytes,
                    char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;
/* Checks that no host uses a file of it. */
int bin_check_unused(const struct bin_entry *entry, char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;
/* After that check, frees the parts of a locked entry that are mounted here.  A disk that another
 * guest with its UUID names and lacks goes back to disks/UUID instead. */
int bin_purge(struct bin_entry *entry, char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;

#endif

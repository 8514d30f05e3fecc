/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The checksums that backups and the scrub leave in a guest's folder, one file for each of their
 * snapshots.  Each takes over what the newest ones know.  File I/O on a volume.
 */
#ifndef BOTELLA_HYPERVISOR_FILES_GUEST_SUMS_H
#define BOTELLA_HYPERVISOR_FILES_GUEST_SUMS_H

#include "base/sums.h"
#include "hypervisor/conf/guest_conf.h"
#include "hypervisor/files/guest_changed.h"

/* A file of a guest, which is in another 'folder' than the guest's 'home' if it is on another
 * volume. */
struct guest_file {
    const char *home, *folder, *name;
};

/* The file as one snapshot has it. */
struct guest_sums {
    char snapshot[GUEST_NAME_SIZE];
    char path[PATH_MAX];
    uint64_t identity; /* snapshot_identity.h */
    uint64_t size;
    struct byte_span accepted; /* since the snapshot, so that the sums say nothing there */
    struct sums *sums;         /* for sums_close() */
};

/* The scrub names its snapshots like a backup, so every command treats them alike. */
#define GUEST_SUMS_OWN_PREFIX "backup-00000001-"

struct guest_sums_choice {
    enum { GUEST_SUMS_ANY, GUEST_SUMS_BACKUP, GUEST_SUMS_SCRUB } maker;
    const char *skipped; /* a snapshot; may be NULL */
    int64_t before_ms;   /* 0: of any time */
};

/* Whether the snapshot is one of the scrub's. */
bool guest_sums_is_own(const char *snapshot);

/* Finds the newest such snapshot that has the file and complete checksums.  Returns 0, -ENOENT or
 * another error. */
int guest_sums_newest(const struct guest_file *file, const struct guest_sums_choice *choice,
                      struct guest_sums *ret_sums) BOT_CHECK_RESULT;
/* Opens the file in that snapshot.  Returns the descriptor, -ENOENT if it has gone, or an error. */
int guest_sums_open_file(const struct guest_sums *found, int flags) BOT_CHECK_RESULT;

/* A linked clone shares the damage of its origin, whose checksums can thus tell of it.  The first
 * names the origin in the clone's folder.  The second is guest_sums_newest() for the origin's file
 * of that name, and also gives the origin's folder. */
int guest_sums_note_origin(const char *origin, const char *clone) BOT_CHECK_RESULT;
int guest_sums_of_origin(const struct guest_file *file, char ret_folder[PATH_MAX],
                         struct guest_sums *ret_sums) BOT_CHECK_RESULT;

/* Begins a snapshot's checksums for sums_append().  The second closes the stream in any case. */
int guest_sums_create(const char *home, const char *snapshot, FILE **ret_stream) BOT_CHECK_RESULT;
int guest_sums_complete(FILE *stream, int64_t time_ms) BOT_CHECK_RESULT;

/* Gives the time of day, or if hosts' clocks differ a time after all checksums and acceptances in
 * the guest's folder. */
int guest_sums_now_ms(const char *home, int64_t *ret_ms) BOT_CHECK_RESULT;
/* Gives the time of a snapshot's checksums, or 0 unless they are complete. */
int guest_sums_time_ms(const char *home, const char *snapshot, int64_t *ret_ms) BOT_CHECK_RESULT;

#endif

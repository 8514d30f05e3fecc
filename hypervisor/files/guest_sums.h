/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The checksums that backups leave in a guest's folder, one file for each of their snapshots.  Each
 * backup takes over what the newest ones know.  File I/O on a volume.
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

/* Finds the newest snapshot that has the file and complete checksums, other than 'skipped' (may be
 * NULL).  Returns 0, -ENOENT or another error. */
int guest_sums_newest(const struct guest_file *file, const char *skipped,
                      struct guest_sums *ret_sums) BOT_CHECK_RESULT;
/* Gives the time of day, or if hosts' clocks differ a time after all checksums and acceptances in
 * the guest's folder. */
int guest_sums_now_ms(const char *home, int64_t *ret_ms) BOT_CHECK_RESULT;
/* Gives the time of a snapshot's checksums, or 0 unless they are complete. */
int guest_sums_time_ms(const char *home, const char *snapshot, int64_t *ret_ms) BOT_CHECK_RESULT;

#endif

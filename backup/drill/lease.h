/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The *lease* of a trial: the file RUN_DIR/trials/ID, locked for as long as its worker runs.  The
 * copies and islands of a trial without a lease are leftovers, which botellad removes.  To end a
 * trial early, botellad writes the reason into the file.  None of this is for the thread of a loop.
 */
#ifndef BOTELLA_BACKUP_DRILL_LEASE_H
#define BOTELLA_BACKUP_DRILL_LEASE_H

#include "base/err.h"
#include "hypervisor/conf/guest_drill.h"

#include <limits.h>

struct lease {
    int fd; /* -1: not held */
    char id[GUEST_TRIAL_ID_LENGTH + 1];
    char path[PATH_MAX];
};

/* Returns 0 or a negative errno. */
int lease_take(const char *run_dir, struct lease *ret_lease) BOT_CHECK_RESULT;
void lease_release(struct lease *lease);
bool lease_is_revoked(const struct lease *lease, char *why, size_t why_size);

/* For botellad.  In doubt, a lease counts as held. */
bool lease_is_held(const char *run_dir, const char *id);
/* Returns how many leases were held and not yet revoked. */
unsigned lease_revoke_all(const char *run_dir, const char *why);
/* Calls 'clean' with the id of each lease whose worker was killed, and removes its file. */
void lease_sweep(const char *run_dir, void (*clean)(const char *id));

#endif

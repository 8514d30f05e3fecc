/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/jobs/claim.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define CLAIMS_KEPT 10

/* Claims sort by their time.  Failures are ignored, since the next claim tries again. */
static void
remove_old_claims(struct target *target, const char *directory, const char *ours)
{
    struct target_listing listing;
    struct target_error ignored;
    char path[TARGET_PATH_MAX];

    int error = target_list(target, directory, &listing, &ignored);
    for (size_t i = 0; !error && i + CLAIMS_KEPT < listing.count; i++) {
        snprintf(path, sizeof path, "%s/%s", directory, listing.entries[i].name);
        if (strcmp(path, ours) < 0)
            error = target_rmdir(target, path, &ignored);
    }
    target_listing_free(&listing);
}

int
job_claim(struct target *target, const char *job, int64_t slot_ms, int attempt,
          struct target_error *why)
{
    char directory[200], path[TARGET_PATH_MAX];
    snprintf(directory, sizeof directory, "@jobs/%s", job);
    snprintf(path, sizeof path, "%s/%012" PRId64 ".%d", directory, slot_ms / 1000, attempt);

    int error = target_mkdir(target, directory, why);
    if (error)
        return error;
    error = target_lock(target, path, why);
    if (error)
        return error;

    remove_old_claims(target, directory, path);
    return 0;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/mount/fuse_scan.h"

#include "base/scope.h"

#include <stdbool.h>

static struct fuse_scan *
find(struct fuse_scans *scans, uint32_t thread)
{
    for (unsigned i = 0; thread && i < FUSE_SCANS_MAX; i++)
        if (scans->all[i].thread == thread)
            return &scans->all[i];
    return NULL;
}

static struct fuse_scan *
oldest(struct fuse_scans *scans)
{
    struct fuse_scan *found = scans->all;
    for (unsigned i = 1; i < FUSE_SCANS_MAX; i++)
        if (scans->all[i].seen_ns < found->seen_ns)
            found = &scans->all[i];
    return found;
}

uint64_t
fuse_scan_request(struct fuse_scans *scans, uint32_t thread, uint64_t now_ns)
{
    if (!thread)
        return now_ns;

    SCOPED_LOCK(&scans->mutex);
    struct fuse_scan *scan = find(scans, thread);
    if (!scan || now_ns - scan->seen_ns > FUSE_SCAN_PAUSE_NS) {
        if (!scan)
            scan = oldest(scans);
        *scan = (struct fuse_scan){ .thread = thread };
    }

    scan->seen_ns = now_ns;
    if (now_ns - scan->as_of_ns > FUSE_SCAN_AGE_NS)
        scan->as_of_ns = 0;
    return scan->as_of_ns ? scan->as_of_ns : now_ns;
}

void
fuse_scan_answered(struct fuse_scans *scans, uint32_t thread, uint64_t now_ns)
{
    SCOPED_LOCK(&scans->mutex);
    struct fuse_scan *scan = find(scans, thread);
    if (scan)
        scan->seen_ns = now_ns;
}

void
fuse_scan_end(struct fuse_scans *scans, uint32_t thread)
{
    SCOPED_LOCK(&scans->mutex);
    struct fuse_scan *scan = find(scans, thread);
    if (scan)
        *scan = (struct fuse_scan){ 0 };
}

static struct fuse_scan_level *
level_of(struct fuse_scan *scan, uint64_t dir)
{
    for (unsigned i = 0; i < scan->levels; i++)
        if (scan->level[i].dir == dir)
            return &scan->level[i];

    /* A full table starts anew. */
    scan->levels %= FUSE_SCAN_LEVELS;
    scan->level[scan->levels] = (struct fuse_scan_level){ .dir = dir };
    return &scan->level[scan->levels++];
}

/* Each call of the thread walks the same path again, so a repeated name changes nothing. */
enum fuse_scan_step
fuse_scan_lookup(struct fuse_scans *scans, uint32_t thread, uint64_t dir, uint64_t cookie)
{
    SCOPED_LOCK(&scans->mutex);
    struct fuse_scan *scan = find(scans, thread);
    if (!scan)
        return FUSE_SCAN_ENDED; /* it may have been displaced since its request began */

    struct fuse_scan_level *level = level_of(scan, dir);
    bool repeats = cookie && cookie == level->cookie;
    if (!repeats)
        level->run = cookie > level->cookie ? MIN_OF(level->run + 1, FUSE_SCAN_RUN) : 0;
    level->cookie = cookie;

    if (level->run == FUSE_SCAN_RUN)
        return scan->as_of_ns && cookie <= scan->ahead ? FUSE_SCAN_GO_ON : FUSE_SCAN_READ_AHEAD;
    if (repeats || !scan->as_of_ns)
        return FUSE_SCAN_GO_ON;

    *scan = (struct fuse_scan){ .thread = thread, .seen_ns = scan->seen_ns };
    return FUSE_SCAN_ENDED;
}

void
fuse_scan_ahead(struct fuse_scans *scans, uint32_t thread, uint64_t cookie, uint64_t began_ns)
{
    SCOPED_LOCK(&scans->mutex);
    struct fuse_scan *scan = find(scans, thread);
    if (scan) {
        scan->ahead = cookie;
        scan->as_of_ns = began_ns;
    }
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Zones: which hosts, volumes and networks belong together (docs/design.md, section 10).
 *
 * A zone is a type of its own, not a text: nothing of one zone is mounted, started, moved, copied or restored in
 * another, and every check here is asked before anything is done.  No zone at all matches nothing, not even another
 * "none".
 *
 * A standby's latch, networks and mounts are checked elsewhere: see daemon/zones/.
 *
 * Pure functions, from any thread.  A refusal is BOT_EZONE, with a sentence for people in 'why'.
 */
#ifndef BOTELLA_ZONES_ZONE_H
#define BOTELLA_ZONES_ZONE_H

#include "base/err.h"

#include <stdbool.h>
#include <stddef.h>

#define ZONE_NAME_SIZE 64
#define ZONES_PER_HOST_MAX 16

struct zone {
    char name[ZONE_NAME_SIZE];      /* empty: none */
};

struct zone_host {
    char name[ZONE_NAME_SIZE];
    struct zone zones[ZONES_PER_HOST_MAX];
    size_t zone_count;
};

struct zone_volume {
    char name[ZONE_NAME_SIZE];      /* label, or mount point: for messages */
    struct zone zone;               /* from its superblock */
};

/* What a guest needs: its own zone (empty: that of its first volume), and its volumes. */
struct zone_guest {
    char name[ZONE_NAME_SIZE];
    struct zone zone;
    const struct zone_volume *volumes;
    size_t volume_count;
};

/* May 'guest' run on 'host'? */
int zone_allows_start(const struct zone_host *host, const struct zone_guest *guest, char *why, size_t why_size) BOT_CHECK_RESULT;

/* May what is on 'from' be cloned, copied or restored to 'to'? */
int zone_allows_copy(const struct zone_volume *from, const struct zone_volume *to, char *why, size_t why_size)
    BOT_CHECK_RESULT;

#endif

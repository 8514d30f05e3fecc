/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The thread that scrubs a volume regularly.  Its schedule is in attributes of the root directory
 * (docs/reference/stored-files.md), so all hosts share it and it outlasts their mounts.
 */
#ifndef BOTELLA_VMFS_MOUNT_PATROL_H
#define BOTELLA_VMFS_MOUNT_PATROL_H

#include "vmfs/vmfs.h"

struct patrol;

/* The callbacks run on the patrol's thread. */
struct patrol_config {
    struct vmfs_volume *vol;
    bool (*scrub)(void *arg); /* returns whether it has verified every block as good */
    bool (*knows_damage)(void *arg);
    void *arg;
};

struct patrol_schedule {
    uint64_t every_s;      /* 0: never */
    uint64_t clean_s;      /* when an automatic scrub last found nothing, since 1970; 0: unknown */
    uint64_t data_ended_s; /* botellad's part: base/scrub_notes.h */
};

int patrol_start(const struct patrol_config *config, struct patrol **ret_patrol) BOT_CHECK_RESULT;
/* Waits for a running scrub, which the caller must have told to end.  Accepts NULL. */
void patrol_stop(struct patrol *patrol);

/* What is absent or unreadable has its default. */
struct patrol_schedule patrol_read_schedule(struct vmfs_volume *vol);
/* Reads botellad's note of its last scrub of guest data as text; "" if there is none. */
int patrol_read_tally(struct vmfs_volume *vol, char *to, size_t size) BOT_CHECK_RESULT;
/* Stores the interval durably.  Other hosts follow within ten minutes. */
int patrol_set_interval(struct patrol *patrol, uint64_t every_s) BOT_CHECK_RESULT;

#endif

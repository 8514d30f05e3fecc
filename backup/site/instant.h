/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One instant of files on any hosts and volumes.  Those of one host and volume are a part, which
 * one snapshot holds.  With several, each part's I/O waits until the last has its snapshot.
 */
#ifndef BOTELLA_BACKUP_SITE_INSTANT_H
#define BOTELLA_BACKUP_SITE_INSTANT_H

#include "backup/site/folder.h"

struct site_instant {
    const char *snapshot;
    size_t count;
    struct site_part {
        const struct site_folder *folder; /* one of those in it */
        json_t *paths;
    } parts[SITE_GROUP_MAX];
};

/* Adds the files of 'point'.  All points have one name, and outlive 'instant' like their folders.
 */
void site_instant_add(struct site_instant *instant, const struct site_folder *folder,
                      const json_t *point);
/* After an error, some of the snapshots may exist. */
int site_instant_take(const struct site_instant *instant) BOT_CHECK_RESULT;
void site_instant_clear(struct site_instant *instant);

#endif

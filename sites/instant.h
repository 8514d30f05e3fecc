/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One instant of files on any hosts and volumes.  Those of one host and volume are a part, which
 * one snapshot holds.  With several, each part's I/O waits until the last has its snapshot.
 */
#ifndef BOTELLA_SITES_INSTANT_H
#define BOTELLA_SITES_INSTANT_H

#include "sites/folder.h"

#define SITE_PARTS_MAX 64

struct site_instant {
    const char *snapshot; /* the name that all its points have */
    size_t count;
    struct site_part {
        struct site_folder folder; /* one of those in it */
        json_t *paths;             /* within the volume */
    } parts[SITE_PARTS_MAX];
};

/* Adds the files of a new point to 'instant', which is all zeros at first.  All points have one
 * name, and outlive 'instant', as their folders do. */
int site_instant_add(struct site_instant *instant, const struct site_folder *folder,
                     json_t *point) BOT_CHECK_RESULT;
/* Takes the snapshots.  After an error, it tries to delete those that it has taken. */
int site_instant_take(const struct site_instant *instant) BOT_CHECK_RESULT;
void site_instant_clear(struct site_instant *instant);
#define CLEANUP_INSTANT __attribute__((cleanup(site_instant_clear)))

#endif

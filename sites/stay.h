/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a replica has from the time when it was a guest here: its definition, its snapshots and
 * saved memory, files that were set aside, and the disks that are not replicated.
 */
#ifndef BOTELLA_SITES_STAY_H
#define BOTELLA_SITES_STAY_H

#include "sites/arrival.h"
#include "sites/replica.h"

/* Reads what stayed, and calls site_arrive(). */
int site_stay_meet(const struct site_replica *replica, enum site_purpose purpose,
                   const json_t *point, struct site_arrival *ret_arrival) BOT_CHECK_RESULT;
/* Returns the snapshots that are no points: [{snapshot, time_ms, memory, used_bytes?}].
 * 'measures': with "used_bytes". */
int site_stay_snapshots(const struct site_replica *replica, bool measures,
                        json_t **ret_snapshots) BOT_CHECK_RESULT;
/* Returns the image files that stayed on other volumes: [{volume, file, used_bytes}]. */
int site_stay_disks(const struct site_replica *replica, json_t **ret_disks) BOT_CHECK_RESULT;

/* The replica is locked for the following. */

/* Gives the files that were set aside their names back, so that all points are complete. */
int site_stay_restore(const struct site_replica *replica) BOT_CHECK_RESULT;
/* Before a demotion: sets aside what an earlier replica has left on a volume that was absent. */
int site_stay_clear_strays(const struct site_replica *replica) BOT_CHECK_RESULT;
/* Sets the leftovers aside and drops the saved memory, as 'arrival' says. */
int site_stay_clear_away(const struct site_replica *replica,
                         const struct site_arrival *arrival) BOT_CHECK_RESULT;
/* Stores 'text' as its definition, together with the renames of 'arrival'. */
int site_stay_define(const struct site_replica *replica, const struct site_arrival *arrival,
                     const char *text) BOT_CHECK_RESULT;
/* Deletes a snapshot from all its files, with its record and its memory. */
int site_stay_delete_snapshot(const struct site_replica *replica,
                              const char *snapshot) BOT_CHECK_RESULT;
/* Deletes 'disks', of site_stay_disks(); none if another guest needs one. */
int site_stay_delete_disks(const struct site_replica *replica,
                           const json_t *disks) BOT_CHECK_RESULT;

#endif

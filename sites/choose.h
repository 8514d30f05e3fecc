/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which guests or replicas a command means: by its arguments "guests", "tag" and "all". */
#ifndef BOTELLA_SITES_CHOOSE_H
#define BOTELLA_SITES_CHOOSE_H

#include "sites/replica.h"

/* Returns all replicas by name: [{guest, uuid, volume, tags, points, current_ms?, rpo_ms?,
 * deleted_ms?, drill?, error?}], where "points" is [{point, snapshot, kind, time_ms, running}],
 * newest first. */
int site_replicas(const struct site *site, json_t **ret_replicas) BOT_CHECK_RESULT;

/* Fails unless exactly one of the three arguments is given. */
int site_check_selector(const struct site *site) BOT_CHECK_RESULT;

/* The next three add reports with a guest and its UUID, and fail if a name is unknown or none
 * matches.  Those of guests also have "volume_uuid", "was_running" and "rpo_ms". */

/* Among all replicas. */
int site_choose_stored(const struct site *site, struct site_reports *ret_reports) BOT_CHECK_RESULT;

/* For a recovery: a name means the living guest, and the replicas of deleted guests are left out of
 * "tag" and "all" unless "deleted" is set.  The job's result gets "left_out". */
int site_choose_replicas(const struct site *site,
                         struct site_reports *ret_reports) BOT_CHECK_RESULT;

/* Among the guests here.  Without names, it takes only those that a rule covers, or with 'visitors'
 * those that came from the other site. */
int site_choose_guests(const struct site *site, bool visitors,
                       struct site_reports *ret_reports) BOT_CHECK_RESULT;

/* Finds and locks the replica of 'report'; clear it also after an error.  Returns, borrowed from
 * it, the point that report->at or else the argument "at" names, or the newest. */
int site_open_point(const struct site *site, const struct site_report *report,
                    struct site_replica *replica, const json_t **ret_point) BOT_CHECK_RESULT;

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The record of protection: what hosts have last seen in the guests' folders at backup targets.  It
 * is a map of which every host has the part of its zones (base/replica.h).  No I/O, no clock.
 *
 *      ZONE/TARGET/FOLDER  { url, session, uuid, zone, seen_ms, points: [POINT], verified? }
 *      POINT               { point, time_ms, owner, job?, job_created_ms?, place?, files?: [NAME],
 *                            damaged?, failed?, encrypted?, wrong_key? }
 *
 * TARGET is a hash of the URL, and FOLDER the path there.  'points' has the newest point of each
 * owner; it is empty if all are gone.  A point has 'failed' if a verification has found damage,
 * which a mere look cannot refute.  'verified' is { point, time_ms }: the last one that has passed
 * a verification, for as long as it is there.  'wrong_key' is what the last look with keys has
 * found.  The cluster's configuration counts as a guest with the cluster's UUID, in a zone that
 * only managers reach.  protection.h judges all this.
 *
 * A look at a target (backup/worker/look.h) gives a SIGHTING of each folder:
 *
 *      { url, folder, session, uuid, zone, seen_ms, points: [POINT], whole: [ID], passed: [ID] }
 *
 * 'whole' has all points without known damage, and 'passed' those that have just been verified.  A
 * folder that cannot be read has no 'points'.
 */
#ifndef BOTELLA_BACKUP_JOBS_RECORD_H
#define BOTELLA_BACKUP_JOBS_RECORD_H

#include "base/replica.h"

#define RECORD_CLUSTER_ZONE "@cluster" /* no zone can have this name */
#define RECORD_OWNERS_MAX 16 /* in one folder; those with the newest points are recorded */
#define RECORD_ENTRIES_MAX 262144
#define RECORD_KEPT_MS (35 * 86400000LL) /* after the last sighting */

struct record {
    struct replica map;
    json_t *index;    /* { guest's UUID: [value] } */
    uint64_t indexed; /* map.changes at that time */
};

/* The part of a target that a look has read completely. */
struct record_scope {
    const char *url;
    const char *uuid, *session; /* NULL: all */
    uint64_t began;             /* map.changes when the look began */
    /* May be NULL.  The keys are the hosts whose sightings the look does not overrule. */
    const json_t *spared;
};

void record_init(struct record *record, const char *self);
void record_clear(struct record *record);

/* Compares two URLs, ignoring repeated and trailing slashes. */
bool record_is_same_target(const char *url, const char *other_url);

/* Takes an entry of another host or of the file, unless it is malformed or has expired.  Returns
 * whether anything has changed. */
bool record_merge(struct record *record, const json_t *entry, int64_t now_ms);
/* Forgets what has not been seen for RECORD_KEPT_MS.  Each host does that for itself. */
bool record_expire(struct record *record, int64_t now_ms);

/* Stores a sighting (borrowed) of a look that 'began' as in struct record_scope.  'zone' is that of
 * the guest; NULL if there is no such guest, whose folder is then only kept up to date. */
void record_note(struct record *record, const json_t *sighting, const char *zone, uint64_t began,
                 int64_t now_ms);
/* Ends a look: the folders of its scope that it has not noted are gone. */
void record_sweep(struct record *record, const struct record_scope *scope, int64_t now_ms);

/* Returns the values about a guest, or NULL.  The array is valid until the record changes. */
const json_t *record_of(struct record *record, const char *uuid);
/* Returns a value of the target that has 'verified' (borrowed), or NULL. */
const json_t *record_verified(const struct record *record, const char *url);

#endif

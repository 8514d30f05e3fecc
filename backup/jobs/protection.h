/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Whether a guest is backed up: the one step that judges the record (record.h).  Alarms, reports,
 * the checklist, metrics, sites and the console only show its verdict.  No I/O, no clock.
 *
 * A verdict is good only if it names a point that was seen lately and without damage, at a place
 * that the cluster still uses.  A job that has succeeded proves nothing by itself.
 */
#ifndef BOTELLA_BACKUP_JOBS_PROTECTION_H
#define BOTELLA_BACKUP_JOBS_PROTECTION_H

#include <jansson.h>
#include <stdint.h>

#define PROTECTION_SEEN_MS (36 * 3600000LL) /* for how long a sighting counts */

/* From worst to best. */
enum protection_state {
    PROTECTION_NONE,        /* no point is known, and no enabled job would make one */
    PROTECTION_NEVER,       /* a job has yet to make the first */
    PROTECTION_MISSING,     /* a job has made points, and they are gone */
    PROTECTION_DAMAGED,     /* the newest point is, or no key of the cluster opens it */
    PROTECTION_UNCONFIRMED, /* it has not been seen lately, or not where the target is now */
    PROTECTION_TOO_OLD,
    PROTECTION_PARTIAL, /* it lacks a disk that the next backup would take */
    PROTECTION_OK,
};

/* A backup job, as it concerns one guest. */
struct protection_job {
    const char *name;
    int64_t created_ms;
    const char *url;      /* of its target today */
    const char *sessions; /* its setting */
    bool is_scheduled;    /* it is enabled, and selects the guest */
    int64_t max_age_ms;   /* 0: no limit */
    int64_t succeeded_ms; /* the start of its last run that has backed the guest up; 0: none */
};

/* Everything is borrowed. */
struct protection_input {
    const char *zone;
    const char *place;     /* if a copy has its UUID, where this guest is; else NULL */
    const json_t *disks;   /* the files that a backup would take today; NULL: not known */
    const json_t *folders; /* record_of() */

    const struct protection_job *jobs; /* all backup jobs */
    size_t job_count;
    const json_t *urls; /* of the named targets */
    int64_t now_ms;
};

/* It borrows from the input. */
struct protection {
    enum protection_state state;
    bool is_scheduled;  /* an enabled job selects the guest */
    bool is_too_old;    /* also if the state is worse */
    bool has_wrong_key; /* the cause of PROTECTION_DAMAGED */
    const char *job;    /* of the point, or the one that lacks it; may be NULL */
    const char *url;    /* likewise */

    /* The rest is NULL or 0 if there is no point to name. */
    const char *point, *session;
    int64_t time_ms, seen_ms;
    const json_t *files;
};

/* The verdict on the points of one of the input's jobs. */
struct protection protection_by_job(const struct protection_input *input,
                                    const struct protection_job *job);
/* The best verdict on all points of the guest, also those of no job and of disabled ones. */
struct protection protection_of_guest(const struct protection_input *input);

/* Returns those of 'disks' that the verdict's point lacks, as a new array. */
json_t *protection_lacking(const struct protection *verdict, const json_t *disks);
const char *protection_name(enum protection_state state);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The state of each guest in a site operation, such as a failover, and what its caller is told. */
#ifndef BOTELLA_SITES_REPORT_H
#define BOTELLA_SITES_REPORT_H

#include "sites/site.h"

/* Texts are empty if they are not set. */
struct site_report {
    char guest[64], uuid[37], volume_uuid[37];
    char at[64];          /* the point that its group has in common */
    bool is_alone;        /* its group has none */
    bool is_deleted;      /* the other site has deleted the guest of this replica */
    bool was_running;     /* before the operation, or at its point */
    bool discards_memory; /* it is suspended, and arrives stopped */
    json_int_t rpo_ms;    /* its objective; 0: none */
    char point[64];       /* that it was activated from, or that was sent last */
    char kept[64];        /* the snapshot of what it had beyond its points */
    bool active;          /* it has become a guest here */

    bool start;                 /* it is yet to be started */
    json_int_t order, delay_ms; /* its start order and start delay */
    json_t *machine;            /* what site_place() tells site.fit about it */
    json_t *on;                 /* the host that site_place() has found, or NULL */
    json_t *obstacle;           /* the text that says why there is none, or NULL */
    char task[96];              /* of its start or shutdown */
    bool started;

    bool ok;          /* see site_outcome() */
    json_t *warnings; /* [TEXT] */
    json_t *shown;    /* further members of the result, on which nothing is decided */
};

struct site_reports {
    struct site_report *items;
    size_t count;
};

/* Appends a report, which moves the others.  The worker exits if there is no memory. */
struct site_report *site_reports_add(struct site_reports *reports);
void site_reports_clear(struct site_reports *reports);
#define CLEANUP_REPORTS __attribute__((cleanup(site_reports_clear)))

/* NOLINTBEGIN(bugprone-macro-parentheses): 'report' is declared */
#define site_reports_foreach(reports, report)           \
    for (struct site_report *report = (reports)->items; \
         (size_t)((report) - (reports)->items) < (reports)->count; (report)++)
/* NOLINTEND(bugprone-macro-parentheses) */

/* Sets 'ok', and shows 'error' with job->why in the result. */
void site_outcome(const struct site *site, struct site_report *report, int error);
void site_set_started(struct site_report *report, bool started);
/* Adds a warning, unless it has that one. */
void site_warn(struct site_report *report, const char *text);
/* Sets 'guest', 'uuid', 'order' and 'delay_ms' from a valid definition. */
void site_describe(struct site_report *report, const char *conf);
/* Returns the arguments that name its guest in a call. */
json_t *site_guest_args(const struct site_report *report);
/* Returns what the caller or the other site is told. */
json_t *site_reports_encode(const struct site_reports *reports);
/* Makes that the job's result.  'what' follows the number of failures, as in "guests failed". */
void site_summarize(const struct site *site, const struct site_reports *reports, const char *what);

#endif

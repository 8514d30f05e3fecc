/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Whether replicas could become guests here and start.  Nothing in this file changes anything.
 *
 *      a point -> role.c makes the definition -> botellad asks the hosts and places it (site.fit)
 */
#ifndef BOTELLA_SITES_VERDICT_H
#define BOTELLA_SITES_VERDICT_H

#include "sites/link.h"
#include "sites/report.h"

/* Asks botellad for the names of the hosts on which activated guests may start now. */
int site_hosts(const struct site *site, json_t **ret_hosts) BOT_CHECK_RESULT;
/* Judges those of 'reports' that are "ok" after site_prepare_activation(); those with "start" must
 * fit together.  Each gets "on", a host, or "obstacle", a text. */
int site_place(const struct site *site, struct site_reports *reports) BOT_CHECK_RESULT;
/* Gives them the outcome that their activation and start would have.  An obstacle is only a
 * warning for a guest without "start". */
int site_foresee(const struct site *site, struct site_reports *reports) BOT_CHECK_RESULT;

/* Adds "startable" and "obstacle" to 'replicas', which have "uuid". */
void site_describe_verdicts(const struct site *site, json_t *replicas);
/* Handles the request "verdicts", which the call site.verdicts makes. */
int site_answer_verdicts(const struct site *site, struct site_link *link,
                         const json_t *request) BOT_CHECK_RESULT;

/* Begins or renews a read batch on the site's volumes if 'begins', and else ends it.  It is for
 * listings that take no lock. */
void site_read_batch(const struct site *site, bool begins);

#endif

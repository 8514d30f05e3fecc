/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Asks the other site, on a thread, whether guests that are to be failed over still run there. */
#ifndef BOTELLA_SITES_PROBE_H
#define BOTELLA_SITES_PROBE_H

#include "sites/report.h"
#include "sites/site.h"

#include <pthread.h>

struct site_probe {
    atomic_bool is_over; /* site_probe_end() would not wait */
    json_t *generations; /* by UUID, if the site has answered; read it after site_probe_end() */

    /* Private: */
    struct backup_job job; /* for its own 'why' */
    struct site site;
    json_t *uuids, *running;
    int error;
    bool was_reached, has_thread;
    pthread_t thread;
};

/* 'probe' is all zeros.  site_probe_end() must follow. */
void site_probe_begin(struct site_probe *probe, const struct site *site,
                      const struct site_reports *reports);
/* Waits for the outcome.  BOT_EREFUSED if one of them runs.  A silent site counts as dead; one
 * that is there, but cannot tell, adds a warning to the reports. */
int site_probe_end(struct site_probe *probe, const struct site *site,
                   struct site_reports *reports) BOT_CHECK_RESULT;
/* After site_probe_end(), or for one that is all zeros. */
void site_probe_clear(struct site_probe *probe);

#endif

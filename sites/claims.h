/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Claims, {UUID: generation}: the guests that a site has taken over, or is about to.  A failover
 * that waits for the other site's leases has its claims in VOLUME/.replicas/SITE/claims/:
 *
 *      ID.json     the claims, which count only while
 *      ID.lock     is held
 */
#ifndef BOTELLA_SITES_CLAIMS_H
#define BOTELLA_SITES_CLAIMS_H

#include "sites/site.h"

#include <limits.h>

struct site_pending {
    char path[PATH_MAX]; /* without the suffix; empty: it has none */
    int lock_fd;
};

/* Stores 'claims' durably.  They end with site_pending_clear(), or with the process. */
int site_pending_store(const struct site *site, const json_t *claims,
                       struct site_pending *ret_pending) BOT_CHECK_RESULT;
/* Accepts one that is all zeros. */
void site_pending_clear(struct site_pending *pending);
#define CLEANUP_PENDING __attribute__((cleanup(site_pending_clear)))

/* Adds the claims of all failovers that are under way. */
int site_pending_list(const struct site *site, json_t *claims) BOT_CHECK_RESULT;

/* Returns {UUID: true} for the guests of this site that the other one's 'claims' outrank. */
json_t *site_claims_judge(const struct site *site, json_t *claims);

#endif

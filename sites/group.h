/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Consistency groups.  The snapshots of all members are of one instant (instant.h).  Each member's
 * point gets the same ID and "group", the UUIDs of all, and is then sent by itself, from this host.
 * A failover uses the newest point that all their replicas have.
 */
#ifndef BOTELLA_SITES_GROUP_H
#define BOTELLA_SITES_GROUP_H

#include "sites/cycle.h"

/* One cycle of 'members', [{guest, uuid, volume}], in place of the guest of 'order'.  'result' is
 * that of site_send(), with the sums. */
int site_send_group(const struct site *site, const json_t *members, const struct site_order *order,
                    json_t *result) BOT_CHECK_RESULT;
/* Returns the newest point that no replica of its group lacks, or NULL. */
const json_t *site_shared_point(const struct site_replica *replica);
/* Gives the reports of the replicas in groups "at", or "is_alone" if there is no such point; unless
 * the arguments have "at" or "newest". */
void site_choose_instants(const struct site *site, struct site_reports *reports);

#endif

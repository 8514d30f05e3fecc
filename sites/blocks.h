/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Single blocks of a replica, for the repair of its guest (replica-format.md). */
#ifndef BOTELLA_SITES_BLOCKS_H
#define BOTELLA_SITES_BLOCKS_H

#include "backup/worker/repair.h"
#include "sites/link.h"

repair_replica site_offer_replica;
/* Serves the request "blocks". */
int site_answer_blocks(const struct site *site, struct site_link *link,
                       const json_t *request) BOT_CHECK_RESULT;

#endif

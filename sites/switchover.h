/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The planned move of guests to the other site:
 *
 *      cycle -> shut down -> last cycle -> demote -> the other site activates and starts them
 *
 * A guest is demoted before the other site is asked, so at no instant is it a guest at both.  It is
 * brought back only if that site was not asked, or has answered that it is still a replica there.
 */
#ifndef BOTELLA_SITES_SWITCHOVER_H
#define BOTELLA_SITES_SWITCHOVER_H

#include "sites/link.h"

/* Handles the request "handover".  Without guests, it only asks for permission. */
int site_accept_handover(const struct site *site, struct site_link *link,
                         const json_t *request) BOT_CHECK_RESULT;

#endif

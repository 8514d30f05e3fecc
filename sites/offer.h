/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The request "check": before a switchover changes anything, the other site says what it would
 * make of the guests.  An offer has a guest's definition and the names of its files, but no data,
 * so it needs no replica and leaves none.
 */
#ifndef BOTELLA_SITES_OFFER_H
#define BOTELLA_SITES_OFFER_H

#include "sites/folder.h"
#include "sites/link.h"

#define SITE_HANDOVER_MAX 256 /* guests; each holds two descriptors */

/* Fails unless this site can take guests by a switchover. */
int site_check_handover(const struct site *site) BOT_CHECK_RESULT;
/* Adds the offer of the guest in 'folder' to 'offers'. */
int site_offer_add(const struct site_folder *folder, const char *uuid,
                   const struct site_report *report, const char *conf,
                   json_t *offers) BOT_CHECK_RESULT;
/* Sends the offers.  '*ret_answers' gets {ok, error, error_number, warnings} for each, as the other
 * site has sent them.  It is left alone if that site is too old to be asked. */
int site_offer(const struct site *site, const json_t *offers,
               json_t **ret_answers) BOT_CHECK_RESULT;
/* Handles the request "check". */
int site_answer_offers(const struct site *site, struct site_link *link) BOT_CHECK_RESULT;

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The witness of a pairing: a backup target at a third place (docs/internals/sites.md).  Each site
 * writes its claims into a record of its own there, and reads that of the other.
 */
#ifndef BOTELLA_SITES_WITNESS_H
#define BOTELLA_SITES_WITNESS_H

#include "sites/claims.h"

/* Adds the claims of the other site's record, if it has one. */
int site_witness_add_theirs(const struct site *site, json_t *claims) BOT_CHECK_RESULT;
/* Makes this site's record say what its volumes do.  '*ret_was_whole' tells whether it had all of
 * that before. */
int site_witness_publish(const struct site *site, bool *ret_was_whole) BOT_CHECK_RESULT;
/* Publishes the pending claims, and waits until no lease from before them can be left. */
int site_witness_outwait(const struct site *site) BOT_CHECK_RESULT;

#endif

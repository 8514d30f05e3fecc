/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The volumes of a guest's disks, which differ between the sites.  No I/O.
 *
 * The definition in a point is flat: it has no disk.N.volume for a disk that the point holds.  A
 * guest gets those keys from where its files are.  'outside' is {FILE: LABEL}, the files that are
 * on another volume instead of in the folder.
 *
 * Functions that return an int return 0, or a negative error with 'why'.  '*text' is malloc()ed and
 * replaced on success.
 */
#ifndef BOTELLA_SITES_PLACEMENT_H
#define BOTELLA_SITES_PLACEMENT_H

#include "backup/target/target.h"

#include <jansson.h>

/* Flattens the disks that are replicated or are in 'outside' already, and adds them to that. */
int site_definition_flatten(char **text, json_t *outside,
                            struct target_error *why) BOT_CHECK_RESULT;
/* The reverse. */
int site_definition_spread(char **text, const json_t *outside,
                           struct target_error *why) BOT_CHECK_RESULT;

#endif

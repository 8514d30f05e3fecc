/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A guest's definition on its way between sites.  No I/O.
 *
 * Keys that name a host's devices, files or CPUs, and disks outside the guest's folder, are local:
 * they never come from the other site, and a guest that returns gets back those it had here.
 *
 * All return 0, or a negative error with 'why'.  '*text' is malloc()ed and replaced on success.
 */
#ifndef BOTELLA_SITES_DEFINITION_H
#define BOTELLA_SITES_DEFINITION_H

#include "backup/target/target.h"

#include <jansson.h>

/* Checks that it is valid, has 'uuid', and that 'files' (names) has each of its disks, except for
 * those outside its folder with backup = no. */
int site_definition_check(const char *text, const char *uuid, const json_t *files,
                          struct target_error *why) BOT_CHECK_RESULT;
/* Removes the local keys, and adds their names to the array 'dropped'. */
int site_definition_accept(char **text, const json_t *pairing, json_t *dropped,
                           struct target_error *why) BOT_CHECK_RESULT;
/* Maps the networks, and adds the local keys of 'own' (may be NULL).  A disk whose number is taken
 * gets another; that, and a key that is lost, is added to 'warnings'. */
int site_definition_settle(char **text, const json_t *pairing, const char *own, json_t *warnings,
                           struct target_error *why) BOT_CHECK_RESULT;
/* For a test: maps the networks by "test-networks", and removes the other NICs, whose names are
 * added to 'dropped'. */
int site_definition_isolate(char **text, const json_t *pairing, json_t *dropped,
                            struct target_error *why) BOT_CHECK_RESULT;
/* Applies 'settings' (taken over), as guest_text_apply(), and validates the result. */
int site_definition_change(char **text, json_t *settings,
                           struct target_error *why) BOT_CHECK_RESULT;

#endif

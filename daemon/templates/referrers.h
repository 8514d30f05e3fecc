/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps the placement rules that have a guest's name in force while it is renamed.  The name is
 * replaced by the UUID where work->rule_map allows that.  Otherwise the new name is added before
 * the rename and the old one removed after it, so a crash loses no rule.
 *
 * Call these without any guest's lock.
 */
#ifndef BOTELLA_DAEMON_TEMPLATES_REFERRERS_H
#define BOTELLA_DAEMON_TEMPLATES_REFERRERS_H

#include "templates/work.h"

/* Before the rename of the guest with 'uuid'.  Sets work->referrers. */
int referrers_prepare(struct work *work, const char *uuid) BOT_CHECK_RESULT;
/* After it, or after either has failed. */
void referrers_finish(struct work *work, bool renamed);

/* Applies 'map' (guest_rules.h) to the rules of one guest. */
int referrers_rewrite(const char *volume, const char *name, const json_t *map, char *why,
                      size_t why_size) BOT_CHECK_RESULT;

#endif

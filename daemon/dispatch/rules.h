/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Placement rules between users, who give and see names, and guest.conf, which stores UUIDs. */
#ifndef BOTELLA_DAEMON_DISPATCH_RULES_H
#define BOTELLA_DAEMON_DISPATCH_RULES_H

#include "base/worker.h"
#include "daemon/agent.h"

struct call;

/* Returns the map (guest_rules.h) for storing a rule of a guest on 'volume', a UUID.  It gives
 * UUIDs; or names, while a host may be too old for them. */
json_t *rules_map_for_storing(struct agent *agent, const char *volume);
/* Puts the present names into the rules of 'values': a guest as it is shown, or a spec. */
void rules_show(struct agent *agent, json_t *values, const char *volume);

/* Refuses a rename if a rule with the name may be on a volume that this host cannot write to.
 * '*ret_has_namesake': another guest of the zone keeps the name. */
int rules_check_rename(struct agent *agent, const char *volume, const char *name,
                       bool *ret_has_namesake, char *why, size_t why_size) BOT_CHECK_RESULT;
/* Whether the guest runs, and hosts still place by a rule of it that lacks 'member'. */
bool rules_lag(struct agent *agent, const char *volume, const char *name, const char *member);

/* Applies that map to the rules among the arguments of 'call', then calls 'next', possibly at once.
 * If 'call' deletes a guest, the rules that have its name get its UUID first, on '*worker', so that
 * they do not pass to the next guest of that name. */
void rules_before_call(struct agent *agent, struct worker **worker, struct call *call,
                       void (*next)(struct call *call));

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The keys of guest.conf that refer to other guests: apart and together.  No I/O.
 *
 * Each member of such a rule is a UUID or a name.  A name stands for the guests that have it now;
 * it is replaced before one of them gives it up.  All translations are a *map*, a JSON object
 * {MEMBER: [MEMBER, ...]} with UUIDs in lower case; members that it lacks are kept.
 */
#ifndef BOTELLA_HYPERVISOR_CONF_GUEST_RULES_H
#define BOTELLA_HYPERVISOR_CONF_GUEST_RULES_H

#include "hypervisor/conf/guest_text.h"

bool guest_rules_is_key(const char *name);
/* Whether a rule among 'values' ({KEY: text}) has 'member'. */
bool guest_rules_have(const json_t *values, const char *member);

/* Applies 'map' to the rules among 'values'; invalid ones are left alone.  Returns how many have
 * changed; or -E2BIG if one was left alone because it would need more than 'max_size' bytes. */
int guest_rules_map(json_t *values, const json_t *map, size_t max_size);

/* A guest_conf_editor that does the same to a definition. */
int guest_rules_edit(void *map, const char *text, size_t size, char **ret_text, char *why,
                     size_t why_size) BOT_CHECK_RESULT;

/* Returns the map that removes the members of the rules among 'values' that are names. */
json_t *guest_rules_names(const json_t *values);

#endif

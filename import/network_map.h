/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The value of --network: "NETWORK=BRIDGE,...", and at most one BRIDGE alone as the default.  A
 * backslash before a comma makes that part of a name.  No I/O.
 */
#ifndef BOTELLA_IMPORT_NETWORK_MAP_H
#define BOTELLA_IMPORT_NETWORK_MAP_H

#include "hypervisor/conf/guest_conf.h"
#include "import/machine.h"
#include "import/why.h"

/* Writes the bridge for 'network' (NULL: the default), or "" if the map has none.  Returns whether
 * that is the default of a map that names other networks. */
bool network_map_find(const char *map, const char *network, char bridge[GUEST_NAME_SIZE]);
/* Whether it has an entry for 'network', and not only a default. */
bool network_map_names(const char *map, const char *network);

/* Checks that each entry names another one of 'networks', an array of distinct names. */
int network_map_check(const char *map, const json_t *networks, struct why *why) BOT_CHECK_RESULT;

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Asymmetric logical unit access (SPC-4, 5.15): the data that tell the state of a path.  Pure. */
#ifndef BOTELLA_LUN_ALUA_H
#define BOTELLA_LUN_ALUA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum alua_state {
    ALUA_UNKNOWN,
    ALUA_OPTIMIZED,
    ALUA_NON_OPTIMIZED,
    ALUA_INACTIVE, /* standby, unavailable, offline */
    ALUA_TRANSITIONING,
};

/* Whether standard INQUIRY data announce ALUA. */
bool alua_is_supported(const uint8_t *data, size_t size);

/* The target port group of the path that VPD page 83h came over; -1: none is named. */
int alua_port_group(const uint8_t *data, size_t size);

/* The state of 'group' in the answer to REPORT TARGET PORT GROUPS. */
enum alua_state alua_group_state(const uint8_t *data, size_t size, int group);

#endif

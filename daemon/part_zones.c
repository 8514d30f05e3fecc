/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of botellad for zones and their networks. */
#include "daemon/parts.h"

const struct agent_part part_zones = { .name = "zones" };

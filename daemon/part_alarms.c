/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of botellad for alarm notifications. */
#include "daemon/parts.h"

const struct agent_part part_alarms = { .name = "alarms" };

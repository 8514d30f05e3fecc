/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of botellad for the failover plan. */
#include "daemon/parts.h"

const struct agent_part part_plan = { .name = "plan" };

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of botellad for migration of several guests and rolling maintenance. */
#include "daemon/parts.h"

const struct agent_part part_migration = { .name = "migration" };

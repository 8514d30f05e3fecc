/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of botellad for the history database. */
#include "daemon/parts.h"

const struct agent_part part_history = { .name = "history" };

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of botellad for looking into running guests. */
#include "daemon/parts.h"

const struct agent_part part_monitor = { .name = "monitor" };

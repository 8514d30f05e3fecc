/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of botellad for scheduled backup jobs. */
#include "daemon/parts.h"

const struct agent_part part_jobs = { .name = "jobs" };

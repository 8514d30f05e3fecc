/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of botellad for backup and restore. */
#include "daemon/parts.h"

const struct agent_part part_backup = { .name = "backup" };

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of botellad for import and export. */
#include "daemon/parts.h"

const struct agent_part part_import = { .name = "import" };

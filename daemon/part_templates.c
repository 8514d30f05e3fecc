/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of botellad for templates and the ISO library. */
#include "daemon/parts.h"

const struct agent_part part_templates = { .name = "templates" };

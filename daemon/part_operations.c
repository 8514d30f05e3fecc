/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of botellad for certificates, leaving hosts and support bundles. */
#include "daemon/parts.h"

const struct agent_part part_operations = { .name = "operations" };

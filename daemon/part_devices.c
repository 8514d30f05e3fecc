/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of botellad for changes to a guest's devices. */
#include "daemon/parts.h"

const struct agent_part part_devices = { .name = "devices" };

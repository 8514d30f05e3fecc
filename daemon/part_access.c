/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of botellad for rights, logins and the audit log. */
#include "daemon/parts.h"

const struct agent_part part_access = { .name = "access" };

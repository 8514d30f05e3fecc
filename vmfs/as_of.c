/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/as_of.h"

static _Thread_local uint64_t as_of_ns;

void
vmfs_set_as_of(uint64_t ns)
{
    as_of_ns = ns;
}

uint64_t
vmfs_as_of(void)
{
    return as_of_ns;
}

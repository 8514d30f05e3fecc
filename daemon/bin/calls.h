/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The calls guest.undelete, bin.list, bin.purge and bin.retention.  The caller's role on an entry
 * is the one that the guest's UUID, tags, owner and zone give. */
#ifndef BOTELLA_DAEMON_BIN_CALLS_H
#define BOTELLA_DAEMON_BIN_CALLS_H

#include "templates/work.h"

work_operation bin_call_undelete, bin_call_list, bin_call_purge, bin_call_retention;

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef BOTELLA_HYPERVISOR_CHANGE_MOVE_RECORDS_H
#define BOTELLA_HYPERVISOR_CHANGE_MOVE_RECORDS_H

#include "base/err.h"

#include <stddef.h>

/* Whether a move of the guest on the volume mounted at 'volume' allows the snapshot.* call 'verb'
 * about 'snapshot' ("" if it has no name yet).  Returns 0, or -EBUSY with 'why'.  Call it under the
 * guest's lock, and not on the thread of a loop. */
int move_check_snapshot_call(const char *volume, const char *guest, const char *verb,
                             const char *snapshot, char *why, size_t why_size) BOT_CHECK_RESULT;

#endif

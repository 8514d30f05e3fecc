/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What guest.conf says that a running guest does not have yet.  No I/O. */
#ifndef BOTELLA_HYPERVISOR_QEMU_GUEST_PENDING_H
#define BOTELLA_HYPERVISOR_QEMU_GUEST_PENDING_H

#include "hypervisor/conf/guest_conf.h"

#include <jansson.h>

/* Returns [{"key", "current", "next"}] for what the next start changes; a value is null where there
 * is none.  A device that only one of the two has is one entry, such as "disk.1". */
json_t *guest_pending(const struct guest_conf *running,
                      const struct guest_conf *defined) BOT_CHECK_RESULT;
/* Adds to such a 'list' the live keys that differ, for a guest whose host has refused one. */
void guest_pending_add_live(json_t *list, const struct guest_conf *running,
                            const struct guest_conf *defined);
/* Adds rtc.offset unless the guest's clock has that 'offset'. */
void guest_pending_add_clock(json_t *list, const char *offset, const struct guest_conf *defined);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps two guests from running with one UUID or MAC address, as a copied folder would.  It goes by
 * the inventory, a cache: two starts within a moment on different hosts can both pass.  An alarm
 * then reports a shared UUID, but not a shared MAC address.
 */
#ifndef BOTELLA_DAEMON_LOCAL_GUESTS_IDENTITY_H
#define BOTELLA_DAEMON_LOCAL_GUESTS_IDENTITY_H

#include "daemon/local/guests.h"

/* For guest_host_ops.is_unique. */
int guests_identity_check(void *guests, const char *mount_point, const struct guest_conf *conf,
                          char *why, size_t why_size) BOT_CHECK_RESULT;
/* For guest_host_ops.may_start_itself; see daemon/state/twin.h. */
int guests_identity_check_twin(void *guests, const char *mount_point, const struct guest_conf *conf,
                               char *why, size_t why_size) BOT_CHECK_RESULT;
/* Adds the MAC addresses in use on this host to its report. */
void guests_identity_report(struct guests *guests, json_t *report);
/* Adds alarms for guests that share a UUID, and has them read again to notice the repair. */
void guests_identity_alarms(struct guests *guests, json_t *status);

#endif

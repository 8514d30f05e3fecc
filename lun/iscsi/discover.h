/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which units an iSCSI portal has for us. */
#ifndef BOTELLA_LUN_ISCSI_DISCOVER_H
#define BOTELLA_LUN_ISCSI_DISCOVER_H

#include "lun/lun.h"

/* Asks 'portal' (HOST, HOST:PORT, [V6]:PORT) for its targets and each of these for its units, and calls 'found' with the source of
 * each unit as lun_open() takes it, with that portal as its only path.  Targets that do not let us in are told by 'refused' (a
 * sentence).  Changes nothing.  Waits for some seconds at most for each answer.  Errors: -EINVAL, -EACCES, -ECONNREFUSED (the portal does
 * not answer), of the secret file; with a sentence in 'why'. */
int lun_discover(const char *portal, const struct lun_options *options, void (*found)(void *arg, const char *source),
                 void (*refused)(void *arg, const char *text), void *arg, char *why, size_t why_size) BOT_CHECK_RESULT;

#endif

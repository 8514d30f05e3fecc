/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The ID of an alarm in protocol 2: a hash of its first clause of at least four words, without
 * quantities.  Those hosts store their notification state under it, so it is a stored format and
 * must not change.  It only pairs notifications, and has no part in who sees an alarm.
 */
#ifndef BOTELLA_DAEMON_STATE_ALARMS_LEGACY_H
#define BOTELLA_DAEMON_STATE_ALARMS_LEGACY_H

#include "api/alarm.h"

void legacy_id(const char *host, const char *text, char ret_id[ALARM_ID_SIZE]);
/* Whether the ID depends on 'host'. */
bool legacy_is_local(const char *text);

#endif

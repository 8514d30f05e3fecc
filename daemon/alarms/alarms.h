/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What other parts of botellad need of the alarm notifications. */
#ifndef BOTELLA_DAEMON_ALARMS_ALARMS_H
#define BOTELLA_DAEMON_ALARMS_ALARMS_H

#include "daemon/settings/form.h"

/* The settings of `botella alarm set`. */
extern const struct form alarms_form;

#endif

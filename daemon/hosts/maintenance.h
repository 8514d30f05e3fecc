/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Whether somebody works on this host, so that it gets no guests: a file in its state directory, so that a reboot changes nothing. */
#ifndef BOTELLA_DAEMON_HOSTS_MAINTENANCE_H
#define BOTELLA_DAEMON_HOSTS_MAINTENANCE_H

#include "base/err.h"
#include "cluster/host.h"

#include <stdbool.h>
#include <stdint.h>

struct maintenance {
    char path[HOST_PATH_SIZE + 16];
    int64_t since_ns;               /* by the wall clock; 0: it is not */
    bool is_for_admin;              /* an administrator has asked for it; not known if a release before 0.6.0 has begun it */
    bool is_for_task;               /* a rolling task has begun it, and no administrator has asked for it since */
};

void maintenance_open(struct maintenance *maintenance, const char *state_dir);
bool maintenance_is_on(const struct maintenance *maintenance);
/* For how long, in milliseconds; 0 after the clock was put back. */
uint64_t maintenance_age_ms(const struct maintenance *maintenance);
/* Returns 0 or a negative error; then nothing has changed. */
int maintenance_set(struct maintenance *maintenance, bool on) BOT_CHECK_RESULT;
/* Turns it on for an evacuation, and returns likewise.  If it is on already, it stays whose it was. */
int maintenance_begin(struct maintenance *maintenance, bool is_for_task) BOT_CHECK_RESULT;

#endif

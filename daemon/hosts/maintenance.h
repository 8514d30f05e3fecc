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
};

void maintenance_open(struct maintenance *maintenance, const char *state_dir);
bool maintenance_is_on(const struct maintenance *maintenance);
/* For how long, in milliseconds; 0 after the clock was put back. */
uint64_t maintenance_age_ms(const struct maintenance *maintenance);
/* Returns 0 or a negative error; then nothing has changed. */
int maintenance_set(struct maintenance *maintenance, bool on) BOT_CHECK_RESULT;

#endif

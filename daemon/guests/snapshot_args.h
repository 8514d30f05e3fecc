/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef BOTELLA_DAEMON_GUESTS_SNAPSHOT_ARGS_H
#define BOTELLA_DAEMON_GUESTS_SNAPSHOT_ARGS_H

#include <jansson.h>

/* Returns what is wrong with the arguments of a snapshot.* call, or NULL. */
const char *snapshot_args_check(const char *verb, const json_t *args);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Whether a call would exceed docs/reference/maximums.md.  Returns the refusal, or NULL. */
#ifndef BOTELLA_DAEMON_DISPATCH_MAXIMUMS_H
#define BOTELLA_DAEMON_DISPATCH_MAXIMUMS_H

#include "api/verb.h"
#include "daemon/agent.h"

const char *maximums_of_cluster(struct agent *agent, const struct api_verb *verb,
                                const json_t *args);

#endif

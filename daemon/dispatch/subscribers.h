/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Subscriptions to events ("rpc.events") by callers other than root.
 *
 * Token and rights are checked again for each event.  With "hints": true a subscriber also gets
 * "cluster.changed" and "access.changed", which have no data and are not stored: it should reload.
 */
#ifndef BOTELLA_DAEMON_DISPATCH_SUBSCRIBERS_H
#define BOTELLA_DAEMON_DISPATCH_SUBSCRIBERS_H

#include "daemon/calls/identity.h"

struct subscribers {
    struct agent *agent;
    const struct sessions *sessions;
    qb_loop_timer_handle timer; /* runs while there are subscribers */
    uint64_t changes;           /* of the inventory, at the last hint */
    bool present;               /* the last probe has found one */
};

int subscribers_open(struct subscribers *subscribers, struct agent *agent,
                     const struct sessions *sessions) BOT_CHECK_RESULT;
void subscribers_stop(struct subscribers *subscribers);

#endif

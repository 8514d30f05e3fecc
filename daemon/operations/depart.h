/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Takes guests off this host as depart_step.h decides: for `cluster shutdown`, and by the call
 * guest.depart for `host drain`.  Nothing is stored, so after a restart of botellad the order is
 * given again.
 */
#ifndef BOTELLA_DAEMON_OPERATIONS_DEPART_H
#define BOTELLA_DAEMON_OPERATIONS_DEPART_H

#include "daemon/local/guests.h"
#include "daemon/operations/depart_step.h"

enum depart_way { DEPART_BY_SHUTDOWN, DEPART_BY_SUSPENSION, DEPART_BY_POWER_CUT };

/* Is told of each way that is tried for a guest; the last one counts. */
typedef void depart_observer(void *arg, const char *guest, enum depart_way way);

struct depart_order {
    const char *by; /* for its run record; NULL: whoever has wished last */
    uint64_t stop_ms;
    bool may_suspend;
};

struct departures;

int departures_open(struct guests *guests, depart_observer *observer, void *arg,
                    struct departures **ret_departures) BOT_CHECK_RESULT;
void departures_close(struct departures *departures);

/* For a guest that is departing already, it only brings the deadline forward. */
void departures_order(struct departures *departures, struct guest *guest,
                      const struct depart_order *order);
/* Lifts the deadlines of departures_order().  The guests still go down. */
void departures_relax(struct departures *departures);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The alarms that the hosts report, each once.  No I/O, no clock.
 *
 * Hosts report texts, whose figures and reasons vary with time and host.  An alarm is identified by
 * its first clause of at least four words, without quantities; one that says "this host" also by
 * its host.  The set is an object
 *
 *      ID: { id, text, subjects, hosts: [HOST], host?, since_ms, first_ms, last_ms }
 *
 * 'host' is that of "this host".  'hosts' is empty while nobody reports it.  'since_ms' is on the
 * wall clock, 'first_ms' and 'last_ms' are on the monotonic one.
 */
#ifndef BOTELLA_DAEMON_ALARMS_SEEN_H
#define BOTELLA_DAEMON_ALARMS_SEEN_H

#include <jansson.h>
#include <stdint.h>

#define ALARM_ID_SIZE 17

struct alarm_time {
    int64_t now_ms, wall_ms;
    int64_t delay_ms; /* for how long an alarm must be present to be raised, or absent to clear */
};

void alarm_id(const char *host, const char *text, char ret_id[ALARM_ID_SIZE]);

/* 'reports' is { HOST: REPORT }, see base/subject.h.  Drops alarms that were absent for the delay.
 */
void alarms_observe(json_t *seen, const json_t *reports, const struct alarm_time *time);

#endif

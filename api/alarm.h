/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The alarms of a status or of a host's report.  "alarms" has their texts, and "alarm_details" has
 * at the same index
 *
 *      { kind, severity, subjects: [SUBJECT], values }         see base/subject.h
 *
 * An alarm without details, such as an older host's, is only for those who see the whole cluster.
 */
#ifndef BOTELLA_API_ALARM_H
#define BOTELLA_API_ALARM_H

#include "api/notice.h"
#include "base/subject.h"

#define ALARM_ID_SIZE 17
#define ALARM_TEXT_SIZE 700

/* Adds an alarm to the object 'status'; the further arguments are those of notice_values().
 * 'subjects' (taken over) is one subject, an array, or NULL.  The subject of a NOTICE_HOST kind,
 * and the value "guest" for one guest, are added. */
#define alarm_raise(status, kind, subjects, ...) \
    alarm_raise_with(status, kind, subjects, notice_values(__VA_ARGS__))
void alarm_raise_with(json_t *status, enum alarm_kind kind, json_t *subjects, json_t *values);

/* Adds all alarms of 'from'. */
void alarm_add_all(json_t *status, const json_t *from);
/* Adds the alarms of { HOST: REPORT } that 'status' lacks, with their reporter as "host" in the
 * details, and gives all details their "id". */
void alarm_merge(json_t *status, const json_t *reports);
/* Drops the alarms whose subjects (may be NULL) fail 'test'.  The arrays are replaced, not changed,
 * so they may be shared. */
void alarm_keep_if(json_t *status, bool (*test)(const void *arg, const json_t *subjects),
                   const void *arg);

/* Returns the details of alarm 'index', borrowed, or NULL if it has no kind. */
json_t *alarm_details(const json_t *status, size_t index);
/* Whether each host that reports it has an alarm of its own. */
bool alarm_is_local(const json_t *details);
/* The same on all hosts, whatever the alarm's figures, reason and wording. */
void alarm_id(const char *reporter, const json_t *details, char ret_id[ALARM_ID_SIZE]);
/* Adds "severity" and "runbook" to an object that has a known "kind". */
json_t *alarm_annotate(json_t *alarm);

#endif

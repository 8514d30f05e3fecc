/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What an alarm is about.  Its subjects alone decide which users and which zones see it; its text
 * is never searched.  A subject is one of
 *
 *      { host }   { zone }   { volume_uuid }   { guest, guest_uuid, volume_uuid }
 *
 * A status or a host's report has the texts in "alarms", and at the same index of "alarm_subjects"
 * an array of subjects.  An alarm without subjects, such as an older host's, is only for those who
 * see the whole cluster.
 */
#ifndef BOTELLA_BASE_SUBJECT_H
#define BOTELLA_BASE_SUBJECT_H

#include <jansson.h>
#include <stdbool.h>

json_t *subject_host(const char *name);
json_t *subject_zone(const char *name);
json_t *subject_volume(const char *uuid);
/* The name and volume tell a copy from its original.  The UUIDs are NULL if they are unknown. */
json_t *subject_guest(const char *uuid, const char *volume_uuid, const char *name);
/* Whether an event, task or audit record is about the guest 'subject'; see
 * daemon/inventory/identity.h.  A subject without a UUID selects by recorded name or UUID. */
bool subject_selects(const json_t *subject, const json_t *record);

/* Adds an alarm to 'status', which may be any object.  'subjects' (taken over) is one subject or an
 * array, and must cover every guest, volume and zone that the text names. */
void alarm_add(json_t *status, json_t *subjects, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Adds all alarms of 'from'. */
void alarm_add_all(json_t *status, const json_t *from);
/* Returns the subjects of alarm 'index', borrowed, or NULL. */
json_t *alarm_subjects(const json_t *status, size_t index);
/* Drops the alarms whose subjects (may be NULL) fail 'test'.  The arrays are replaced, not changed,
 * so they may be shared. */
void alarm_keep_if(json_t *status, bool (*test)(const void *arg, const json_t *subjects),
                   const void *arg);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What an alarm is about.  Its subjects alone decide which users and which zones see it; its text
 * is never searched.  A subject is one of
 *
 *      { host }   { zone }   { job, zone? }   { volume_uuid }   { guest, guest_uuid, volume_uuid }
 */
#ifndef BOTELLA_BASE_SUBJECT_H
#define BOTELLA_BASE_SUBJECT_H

#include <jansson.h>
#include <stdbool.h>

json_t *subject_host(const char *name);
json_t *subject_zone(const char *name);
/* 'zone' is the one to which the job is confined, or NULL. */
json_t *subject_job(const char *name, const char *zone);
json_t *subject_volume(const char *uuid);
/* The name and volume tell a copy from its original.  The UUIDs are NULL if they are unknown. */
json_t *subject_guest(const char *uuid, const char *volume_uuid, const char *name);
/* Whether an event, task or audit record is about the guest 'subject'; see
 * daemon/state/identity.h.  A subject without a UUID selects by recorded name or UUID. */
bool subject_selects(const json_t *subject, const json_t *record);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which guest a record is about: an alarm's subject, an event, a task, an audit record.
 *
 *      guest         its name when the record was made
 *      guest_uuid    null: there was no such guest.  Missing in the records of older versions,
 *                    where daemon/inventory/first_names.c or else the name decides
 *      volume_uuid   its volume at that time
 *      uuid_shared   true if a copy with the same UUID existed
 *
 * The UUID decides.  Where it is or was shared, the name and the volume must match too.
 */
#ifndef BOTELLA_DAEMON_STATE_IDENTITY_H
#define BOTELLA_DAEMON_STATE_IDENTITY_H

#include "base/subject.h"
#include "daemon/state/view.h"

/* Returns the guest's UUID, borrowed; NULL if it is stopped and its definition is unreadable. */
const char *inventory_uuid(const struct inventory_table *table,
                           const struct inventory_entry *entry);
/* Returns the subject for the guest that is now called 'name' on 'volume' (any of its names).
 * Without a volume: for the one that this host holds, else for the only one of that name. */
json_t *inventory_subject(const struct inventory_table *table, const char *volume,
                          const char *name);
/* Marks 'subject' if its UUID is shared, for a record that is kept.  Returns 'subject'. */
json_t *inventory_mark_shared(const struct inventory_table *table, json_t *subject);
/* Returns the subject that a user's --guest stands for; see subject_selects(). */
json_t *inventory_selection(const struct inventory_table *table, const char *volume,
                            const char *name);
/* Adds the above to a new event that has "guest".  A "guest_uuid" or "uuid" in it is believed.
 * 'of_call' (may be NULL) is the subject of a call that is changing a guest of that name. */
void inventory_stamp_event(const struct inventory_table *table, json_t *event, json_t *of_call);
/* Adds "guest_uuid" to the record of an older version, if it is known. */
void inventory_upgrade_record(const struct inventory_table *table, json_t *record);

/* Returns the guest that 'record' is about; NULL if it is gone, or if that is in doubt. */
const struct inventory_entry *inventory_identify(const struct inventory_table *table,
                                                 const json_t *record);
/* If that guest has been renamed, puts its present name into 'record', and the recorded one into
 * "guest_was". */
void inventory_update_name(const struct inventory_table *table, json_t *record);

#endif

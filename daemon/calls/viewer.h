/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A caller's rights, applied to the inventory: the role on each guest, and what the caller sees. */
#ifndef BOTELLA_DAEMON_CALLS_VIEWER_H
#define BOTELLA_DAEMON_CALLS_VIEWER_H

#include "access/rights.h"
#include "daemon/agent.h"
#include "daemon/state/identity.h"

struct viewer {
    struct agent *agent;
    json_t *identity; /* see identity.h; NULL: root, botellad, or nobody */
    struct access_rights rights;
};

/* Takes over 'identity'.  'is_root': an administrator whatever the grants say. */
void viewer_init(struct viewer *viewer, struct agent *agent, json_t *identity, bool is_root);
void viewer_clear(struct viewer *viewer);

/* Returns the zone of the volume with this UUID ("": it has none), or NULL if it is unknown. */
const char *viewer_zone_of(const struct inventory_table *table, const char *volume);
/* The texts are borrowed from the table.  A copy lacks the UUID that its original is granted by. */
struct access_guest viewer_guest_of(const struct viewer *viewer,
                                    const struct inventory_table *table,
                                    const struct inventory_entry *entry);

/* Returns the role on the guest 'name' (or UUID; may be NULL) of 'volume' (any of its names).
 * Without a volume: the lowest role on all guests of that name. */
enum api_right viewer_role(const struct viewer *viewer, const struct inventory_table *table,
                           const char *volume, const char *name);
/* Returns the highest role on anything. */
enum api_right viewer_best_role(const struct viewer *viewer, const struct inventory_table *table);
/* Returns { ZONE: true } for the zones in which a grant or a guest gives a role. */
json_t *viewer_zones(const struct viewer *viewer, const struct inventory_table *table);

/* Whether 'actor' ("alice@h1"; may be NULL) is this user, on any host. */
bool viewer_is(const struct viewer *viewer, const char *actor);
/* Returns the role on the guest of a record or subject; if there is none, on its volume or zone. */
enum api_right viewer_record_role(const struct viewer *viewer, const struct inventory_table *table,
                                  const json_t *record);
/* Whether the user has a role on every guest, volume and zone among the subjects of an alarm.  An
 * alarm that has none of these needs a role on the cluster. */
bool viewer_sees_subjects(const struct viewer *viewer, const struct inventory_table *table,
                          const json_t *subjects);
bool viewer_sees_event(const struct viewer *viewer, const struct inventory_table *table,
                       const json_t *event);
/* Returns the role on a task, given its summary: that on its guest, else that on the cluster.  The
 * user who has started it may see and cancel it. */
enum api_right viewer_task_role(const struct viewer *viewer, const struct inventory_table *table,
                                const json_t *task);

#endif

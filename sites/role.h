/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Turns a replica into a guest, and a guest into a replica.  Each is one rename of the folder, and
 * neither destroys data: points stay as snapshots, and a guest's last state becomes a point.
 *
 * Each activation raises the guest's generation.  If both sites have the guest, the one with the
 * lower generation is superseded.
 */
#ifndef BOTELLA_SITES_ROLE_H
#define BOTELLA_SITES_ROLE_H

#include "hypervisor/bin/uuid_lock.h"
#include "hypervisor/conf/guest_lock.h"
#include "sites/arrival.h"
#include "sites/replica.h"

/* Locks the guest 'name' in 'folder', which must not be moving, and reads its definition,
 * flattened (placement.h). */
int site_guest_lock(const struct site_folder *folder, const char *name,
                    struct guest_lock **ret_lock, char **ret_conf) BOT_CHECK_RESULT;

/* -EEXIST if a guest in the pairing's zone has this UUID. */
int site_check_no_guest(const struct site *site, const char *uuid) BOT_CHECK_RESULT;

/* -EBUSY: a guest here, in the zone of 'volume', names one of 'paths'. */
int site_check_unnamed(const struct site *site, const struct volume_ref *volume,
                       const json_t *paths) BOT_CHECK_RESULT;

/* Returns the guests of the pairing's zone, as guest.list does, by their UUID in lower case. */
int site_guests(const struct site *site, json_t **ret_guests) BOT_CHECK_RESULT;
/* Whether one of those guests is stopped or has crashed. */
bool site_guest_is_down(const json_t *guest);
/* Whether it is not down, and its host can be reached.  'guest' may be NULL. */
bool site_guest_runs(const json_t *guest);

/* The replicas below are locked.  Each 'report' gets "guest", "uuid" and "volume_uuid". */

/* Makes the stopped guest 'name' the replica.  If the guest has changed since its newest point, its
 * state becomes a point that never expires, and report->kept is the name of that snapshot. 'claims'
 * says that only the other site's word is behind the demotion.  An unchanged state is then kept as
 * well, since that site's points must not make it expire. */
int site_demote(struct site_replica *replica, const char *name, bool claims,
                struct site_report *report) BOT_CHECK_RESULT;

/* Finds what would keep the guest in 'folder' from becoming the replica once it is stopped, and
 * returns its definition.  It changes nothing, so 'replica' need not be locked. */
int site_foresee_demotion(const struct site_replica *replica, const struct site_folder *folder,
                          char **ret_conf) BOT_CHECK_RESULT;

/* Takes a demotion back, if nothing was received since. */
int site_undo_demotion(struct site_replica *replica, const char *name) BOT_CHECK_RESULT;

struct site_activation {
    const json_t *point;   /* that the guest begins with */
    const char *name;      /* NULL: the one it had */
    bool is_handover;      /* the guest continues where it was shut down */
    json_int_t generation; /* to be exceeded, besides that of the record */
    bool is_imagined;      /* the point has not been sent, so it cannot be activated */

    /* Private, zero at first: */
    struct site_arrival arrival;
    struct uuid_lock identity;
    struct guest_lock *lock;
};

/* Checks that the point has its files, and calls site_arrive().  Its warnings go to 'report'. */
int site_point_arrive(const struct site_replica *replica, enum site_purpose purpose,
                      const json_t *point, struct site_report *report,
                      struct site_arrival *ret_arrival) BOT_CHECK_RESULT;

/* Returns up to when the point has the guest's writes. */
json_int_t site_point_time_ms(const struct site_replica *replica, const json_t *point);

/* Makes the guest's definition, and reserves its name and UUID.  It changes nothing.  'report' gets
 * the warnings, point, time_ms, was_running, and what site_start_guests() needs. */
int site_prepare_activation(struct site_replica *replica, struct site_activation *how,
                            struct site_report *report) BOT_CHECK_RESULT;

/* The same without any lock, and without the search for another guest with its UUID. */
int site_foresee_activation(struct site_replica *replica, struct site_activation *how,
                            struct site_report *report) BOT_CHECK_RESULT;

/* After site_prepare_activation(): publishes the replica as a stopped guest. */
int site_activate(struct site_replica *replica, const struct site_activation *how,
                  const struct site_report *report) BOT_CHECK_RESULT;

/* Releases the locks.  Call it also after an error. */
void site_activation_clear(struct site_activation *how);

/* Makes the locked replica's files those of 'point'.  -ENOSPC, if that can be foreseen, changes
 * nothing. */
int site_roll_back(struct site_replica *replica, const json_t *point) BOT_CHECK_RESULT;

/* Completes the rollback of an interrupted activation, if there is one.  Until then, the replica's
 * files cannot be opened. */
int site_finish_rollback(struct site_replica *replica) BOT_CHECK_RESULT;

/* Tells botellad of a change of role, which is "activated" or "demoted". */
void site_announce(const struct site *site, const char *change, const struct site_report *report);

/* ---- start.c ---- */

/* Starts those of 'reports' that have "ok" and "start", by start order.  Sets their "started", and
 * their outcome if that fails.  If it 'undoes' their shutdown, a cancellation does not stop it. */
void site_start_guests(const struct site *site, struct site_reports *reports, bool undoes);

/* Has the activated guests of 'reports' replicated back, with the objective that they had. */
void site_protect_guests(const struct site *site, struct site_reports *reports);

#endif

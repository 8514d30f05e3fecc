/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Keeps the cluster's record (daemon/state/record.h) on each volume, and tells what follows from
 * it: whether this host is still a member, and whether its settings are current. */
#ifndef BOTELLA_DAEMON_MEMBERS_MEMBERS_H
#define BOTELLA_DAEMON_MEMBERS_MEMBERS_H

#include "daemon/agent.h"

/* Whether automatic starts must wait, as the volume may yet show that this host was removed. */
bool members_awaits(const struct agent *agent, const struct volume *volume);
/* Takes the roster of the record 'stored', which was read before 'volume' (a UUID) is mounted. */
void members_preview(struct agent *agent, const char *volume, json_t *stored);
/* Returns why nothing may be deleted by the setting 'rule', such as "jobs/nightly", as a new
 * string; or NULL if this host can show that it is current. */
json_t *members_doubt(struct agent *agent, const char *rule);
/* Returns why this host may lack a revocation, as a new string; or NULL. */
json_t *members_doubt_access(struct agent *agent);
/* Whether a volume has shown a change of that section which this host lacks. */
bool members_lacks(struct agent *agent, const char *section);

/* Records on the volumes that this host is shutting down (daemon/state/record.h), or with NULL that
 * it is not.  'shutdown' is taken over. */
void members_record_shutdown(struct agent *agent, json_t *shutdown);
/* Returns the "shutdowns" that were read on the volumes of 'zone' (NULL: any), as a new object.
 * One that has appeared while this host had the volume mounted has "is_new". */
json_t *members_shutdowns(const struct agent *agent, const char *zone);
/* This host has booted after a shutdown of the cluster. */
void members_note_return(struct agent *agent);
bool members_has_returned(const struct agent *agent);

/* These three call 'done' within a limited time, possibly at once.  That does not mean that all
 * volumes have answered.  'stopping' says that botellad is ending. */
typedef void members_done(void *arg, bool stopping);
/* Reads the records anew. */
void members_check(struct agent *agent, members_done *done, void *arg);
/* The same, but only if a host is unreachable, and for a few seconds at most. */
void members_catch_up(struct agent *agent, members_done *done, void *arg);
/* Waits until the volumes know of a change that was just made. */
void members_flush(struct agent *agent, members_done *done, void *arg);
/* After that: whether a volume of a zone of 'host' has the change. */
bool members_has_told(struct agent *agent, const struct roster_host *host);

/* Registers host.set, and the call with which it checks an address on the host concerned. */
int members_add_address_verbs(struct agent *agent) BOT_CHECK_RESULT;

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The cluster's record on a volume, from which a host that hears nobody learns that it is out of
 * date (docs/reference/stored-files.md).  No I/O and no clock.
 *
 *      { version: 1, cluster: UUID, roster?, signature?, changes: { MARK: NUMBER },
 *        shutdowns?: { HOST: { id, began_ms, until_ms, ended? } },
 *        left?: { volume: UUID, hosts: { UUID: TIME_MS } } }
 *
 * A mark names a part of the settings and a host that has changed it: "SECTION/HOST", or
 * "jobs/JOB/HOST".  Its number grows with each such change.  A set of marks is a dictionary
 * { MARK: NUMBER }, as in base/replica.h; a mark that it lacks has the number 0.
 *
 * "shutdowns" has the hosts that were given a cluster.shutdown, until each boots again or cancels
 * it.  The first to do so marks those with the same "id" as "ended".  The times are on the wall
 * clock.
 *
 * "left" has the hosts that this record once had as members, and when a roster without them
 * replaced theirs.  A rehearsal of a rebuild has the CA too, and signs the removal of all former
 * hosts.  So a roster that shares no host with the reader's counts only where it has taken the
 * volume from them.
 *
 * Any host of the volume can write the record.  So the roster counts only with the CA's signature,
 * a mark can only keep a host from deleting, and a shutdown only stops the guests of its zone.
 */
#ifndef BOTELLA_DAEMON_STATE_RECORD_H
#define BOTELLA_DAEMON_STATE_RECORD_H

#include "cluster/roster.h"

#include <jansson.h>

/* Everything is borrowed. */
struct record_input {
    json_t *stored;                /* the record as it was read; NULL if the volume has none */
    const struct roster *recorded; /* its roster; NULL unless the signature is good */
    const struct roster *roster;   /* this host's roster */
    const char *self;              /* this host's UUID */
    json_t *signed_roster; /* { roster, signature } of 'roster'; NULL if there is none yet */
    json_t *marks;         /* all marks that this host has */
    json_t *zone_marks;    /* those of them that concern the volume's zone */
    const char *name;      /* this host's name */
    json_t *shutdown;      /* its item of "shutdowns"; NULL if it is not shutting down */
    const char *volume;    /* its UUID */
    int64_t added_ms;      /* when this cluster last added it to its mounts; 0 if never */
    int64_t now_ms;        /* both on the wall clock */
    bool has_outlived;     /* it has been on the volume since before a rebuild that is recorded */
    bool has_strangers;    /* a host that is no member has the volume mounted */
    bool forgets;          /* the changes that this host lacks are given up */
};

/* The caller owns the objects. */
struct record_verdict {
    bool is_ours;      /* the record is, or will be, this cluster's */
    json_t *changes;   /* the record's marks, merged with this host's; empty unless 'is_ours' */
    json_t *shutdowns; /* likewise; may be NULL */
    json_t *next;      /* the record to write; NULL if it is up to date, or must be left alone */
};

/* Whether another life of this cluster has written the record, such as a rehearsal.  Nothing in it
 * counts then.  It needs 'stored', the rosters, 'volume', 'added_ms' and 'has_outlived'. */
bool record_is_foreign(const struct record_input *input);

/* Merges what this host knows into a volume's record.  Unknown members of the record are kept. */
struct record_verdict record_step(const struct record_input *input);

/* Returns a mark, borrowed, whose number is higher in 'changes' than in 'marks'; or NULL. */
const char *record_missing(json_t *changes, const json_t *marks);
/* The same, among the marks that begin with 'prefix'. */
const char *record_missing_under(json_t *changes, const json_t *marks, const char *prefix);

/* Returns the highest number of a change that the host 'name' itself has made and now lacks, or 0.
 */
json_int_t record_missing_own(json_t *changes, const json_t *marks, const char *name);

/* Whether 'roster' comes from `cluster restore`: it has none of the hosts of 'former', and has
 * removed those that the backup knew. */
bool record_is_rebuild(const struct roster *roster, const struct roster *former);
/* Whether 'offered', which the CA has signed, replaces 'own' on the host with the UUID 'self'. */
bool record_supersedes(const struct roster *offered, const struct roster *own, const char *self);
/* Whether the host with this UUID is a member. */
bool record_has_member(const struct roster *roster, const char *uuid);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The cluster's record on a volume, from which a host that hears nobody learns that it is out of
 * date (docs/reference/stored-files.md).  No I/O and no clock.
 *
 *      { version: 1, cluster: UUID, roster?, signature?, changes: { MARK: NUMBER } }
 *
 * Any host of the volume can write it.  So the roster counts only with the CA's signature, and a
 * mark (settings_add_marks()) can only keep a host from deleting.
 */
#ifndef BOTELLA_DAEMON_STATE_RECORD_H
#define BOTELLA_DAEMON_STATE_RECORD_H

#include "cluster/roster.h"

#include <jansson.h>

struct record_input {
    json_t *stored;                /* NULL: the volume has none */
    const struct roster *recorded; /* its roster, if the signature is good */
    const struct roster *roster;   /* this host's */
    const char *self;              /* its UUID */
    json_t *signed_roster;         /* { roster, signature } of 'roster'; NULL: it has none yet */
    json_t *marks, *zone_marks;    /* all that it has; those for this volume */
    bool has_strangers;            /* a host that is no member has the volume mounted */
    bool forgets;                  /* the changes that this host lacks are given up */
};

struct record_verdict {
    bool is_ours;    /* the record is, or will be, this cluster's */
    json_t *changes; /* the marks that it has, for record_missing() */
    json_t *next;    /* to be written; NULL: it is up to date */
};

struct record_verdict record_step(const struct record_input *input);
/* Returns a mark of 'changes' that 'marks' lacks, or NULL. */
const char *record_missing(json_t *changes, const json_t *marks);
/* Whether 'offered', which the CA has signed, replaces 'own' on the host with the UUID 'self'. */
bool record_supersedes(const struct roster *offered, const struct roster *own, const char *self);
bool record_has_member(const struct roster *roster, const char *uuid);

#endif

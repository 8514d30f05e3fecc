/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Whether a caller may make a call.  No I/O: the dispatcher looks up what the arguments name.
 *
 * The verb's 'right' is needed on its 'object'.  If the arguments name no such object, or it is
 * unknown, the right is needed on the cluster.
 */
#ifndef BOTELLA_ACCESS_DECIDE_H
#define BOTELLA_ACCESS_DECIDE_H

#include "access/keys.h"
#include "cluster/roster.h"

struct access_target {
    const struct access_guest *guest;      /* NULL: none is named, or it is unknown */
    bool is_template;                      /* that guest */
    const char *definition;                /* its guest.conf; NULL: the next host checks that */
    const char *saved;                     /* its guest.conf in "snapshot"; NULL: there is none */
    const char *zone;                      /* of "destination" or else "volume"; NULL: unknown */
    const json_t *mount_points;            /* of the volumes of that zone */
    const struct roster_zones *host_zones; /* of "host"; NULL: unknown */
    bool sees_zone;                        /* the caller has a role on 'zone' or a guest in it */
    bool is_filtered;                      /* the result is cut down to what the caller may see */
    enum api_right anywhere;               /* the caller's highest role on anything */
};

/* Whether the decision depends on the present guest.conf of the guest. */
bool access_needs_definition(const struct api_verb *verb, const json_t *args);

/* For the owner of a tag who creates a guest: adds the tag to "conf" in 'args' if it names none,
 * and drops the template's owner.  Does nothing for other calls. */
void access_complete_args(const struct access_rights *rights, const struct api_verb *verb,
                          json_t *args, const struct access_target *target);

/* Returns 0, or -EACCES (or -EINVAL, for a definition that cannot be parsed) with 'why'.  'args'
 * have been validated. */
int access_decide(const struct access_rights *rights, const struct api_verb *verb,
                  const json_t *args, const struct access_target *target,
                  char why[ACCESS_WHY_SIZE]) BOT_CHECK_RESULT;

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Roles and grants: which role a caller has on what.  No I/O.
 *
 * A grant is {group, role, scope, name, uuid}.  Its scope is "cluster", "zone", "tag" or "guest";
 * a guest is matched by its UUID.  Grants only add rights: the highest role that applies counts.
 *
 * A group is NAME (Unix), NAME@DOMAIN (directory), user:NAME, user:NAME@DOMAIN or token:NAME.
 */
#ifndef BOTELLA_ACCESS_RIGHTS_H
#define BOTELLA_ACCESS_RIGHTS_H

#include "api/verb.h"

#include <jansson.h>

#define ACCESS_GROUP_SIZE 161

struct access_rights {
    enum api_right cluster;
    enum api_right best;           /* of all its grants */
    json_t *groups;                /* { GROUP: true } */
    json_t *zones, *tags, *guests; /* { NAME or UUID: right } */
    json_t *granted_tags;          /* { TAG: true } for each tag on which anybody has a grant */
    json_t *grants;                /* those that apply */
};

/* What decides the role on a guest.  Each member may be NULL. */
struct access_guest {
    const char *uuid, *tags, *owner, *zone;
    bool is_test_copy; /* only administrators may change it */
};

/* Returns "none", "viewer", "operator", "owner" or "administrator". */
const char *access_role_name(enum api_right right);
/* Returns API_RIGHT_NONE if 'name' is NULL or no role. */
enum api_right access_role_parse(const char *name);

/* Writes the form in which 'group' is stored and compared: directory names ignore ASCII case.
 * Returns false if it is not a valid group. */
bool access_group_normalize(const char *group, char to[ACCESS_GROUP_SIZE]);

/* Returns the groups of a directory user who has 'sids', { SID: present name }.  A name in
 * 'recorded', { GROUP: {sid} }, belongs to that SID alone, whatever that is called now. */
json_t *access_groups_of_sids(json_t *sids, json_t *recorded);
/* The same for a user of PAM or single sign-on, who has { groups, sid?, subject? }: names, and
 * perhaps proof.  'subjects' is { "user:NAME": {subject} }; one without a subject is for the next
 * login.  A name that is also in the array "unproven" counts only with such proof. */
json_t *access_groups_of_names(const json_t *identity, json_t *recorded, json_t *subjects);

/* Collects the rights of a member of 'groups' (an array) from 'grants' (an object of grants).
 * Both may be NULL.  Malformed grants give no right, and neither does a lack of memory. */
void access_rights_init(struct access_rights *rights, json_t *grants, const json_t *groups);
/* Accepts a zeroed structure, which has no right. */
void access_rights_clear(struct access_rights *rights);

/* 'zone' may be NULL. */
enum api_right access_on_zone(const struct access_rights *rights, const char *zone);
/* From grants on this tag only. */
enum api_right access_on_tag(const struct access_rights *rights, const char *tag);
enum api_right access_on_guest(const struct access_rights *rights,
                               const struct access_guest *guest);

/* Returns { TAG: true } for the tags in 'list' ("web, prod"; may be NULL). */
json_t *access_split_tags(const char *list);

#endif

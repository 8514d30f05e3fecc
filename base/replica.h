/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A map of JSON values of which every host has a copy.  No I/O, no clock.
 *
 * An entry is { key, version, origin, value, change }; a deleted key keeps its entry, with the
 * value null.  Of two entries of a key the higher (version, origin) wins, so copies converge in any
 * order.  'change' numbers the changes of this copy, for the cursors of its peers.
 *
 * The fields of an object can be changed on their own, so that concurrent changes of different
 * fields all survive.  The value then has a member
 *
 *      "@versions": { of: STAMP, whole: STAMP, fields: { FIELD: STAMP } }
 *
 * A STAMP is [version, origin], or [version, origin, amendments, ms].  "whole" is that of the last
 * replica_write(), which supersedes all earlier changes.  A copy that merges two such values stores
 * the result above both.  Hosts of protocol 2 know none of this and still read the whole value.
 * When they rewrite it, "of" no longer matches the entry, and it counts as a replica_write().
 *
 * The entry of an administrator's setting also has "seen": { HOST: NUMBER }, the last change by
 * each host that it includes or has replaced.  Hosts before 0.5.0 neither write nor relay that.
 */
#ifndef BOTELLA_BASE_REPLICA_H
#define BOTELLA_BASE_REPLICA_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#define REPLICA_MARKER_SIZE 96
#define REPLICA_ALIAS "~" /* follows the name of the host in a marker that differs from it */

struct replica {
    json_t *entries; /* KEY: entry, in the order of 'change' */
    uint64_t changes;
    char self[64];
    /* The name of this host in "seen".  It differs from 'self' while the host lacks a change of its
     * own, as after a restore from an image: a new change would otherwise claim to include that. */
    char marker[REPLICA_MARKER_SIZE];
    int64_t marked; /* this host's highest number in any "seen" */
    /* May be NULL.  A merge discards what 'host' has written, in favour of a change that was made
     * without knowing of it.  'fields' is empty if that is the whole value; 'value' is then what
     * it had, unless that host is not trusted.  Otherwise it is NULL. */
    void (*lost)(void *data, const char *key, const char *host, json_t *fields, json_t *value);
    void *data;
};

void replica_init(struct replica *replica, const char *self);
void replica_clear(struct replica *replica);

/* Returns the value (borrowed), or NULL. */
json_t *replica_get(const struct replica *replica, const char *key);
/* 'value' is taken over; NULL deletes the key.  The write supersedes all that this copy has seen,
 * even if 'now_ms' is behind. */
void replica_write(struct replica *replica, const char *key, json_t *value, int64_t now_ms);
/* Changes fields of an object.  'fields' (borrowed) maps "MEMBER" or "MEMBER/MEMBER" to the new
 * value; JSON null removes it. */
void replica_change(struct replica *replica, const char *key, json_t *fields, int64_t now_ms);
/* The same for values that were derived from the present ones: any change that this copy has not
 * seen yet wins, and so does an earlier amendment. */
void replica_amend(struct replica *replica, const char *key, json_t *fields, int64_t now_ms);
/* Adds the change that was just made to "seen". */
void replica_mark(struct replica *replica, const char *key);
/* Returns 'value' without its versions. */
json_t *replica_plain(json_t *value);
/* Returns the 'fields' that turn one object into the other; NULL if there are none that do. */
json_t *replica_difference(json_t *from, json_t *to);
/* Returns the entry for a host that may not have it: it deletes an earlier one, and loses against
 * the real one. */
json_t *replica_blank(const json_t *entry);
bool replica_is_blank(const json_t *entry);
/* Raises the numbers of 'to' to those of 'from'.  Returns whether one was lower. */
bool replica_raise(json_t *to, json_t *from);
/* Stores an entry of another copy as far as it is well-formed and wins.  Returns whether anything
 * has changed. */
bool replica_merge(struct replica *replica, const json_t *entry);
/* Answers an entry that the host 'from' may not write.  If it has a change of that host which this
 * copy lacks, the present value is written again so that it replaces that change everywhere, and
 * 'lost' is called.  Returns whether it has done so. */
bool replica_overrule(struct replica *replica, const json_t *entry, const char *from,
                      int64_t now_ms);
/* Counts every entry as changed. */
void replica_touch(struct replica *replica);

/* Returns the next entries that changed after 'after' and that 'wanted' (may be NULL) accepts, or
 * NULL; '*ret_until' is how far that goes. */
json_t *replica_collect(const struct replica *replica, uint64_t after,
                        bool (*wanted)(const void *data, const char *key), const void *data,
                        uint64_t *ret_until);
/* Returns all entries as an array. */
json_t *replica_entries(const struct replica *replica);

#endif

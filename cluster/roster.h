/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The roster: which hosts are in the cluster, and which no longer.  /etc/botella/cluster.conf, the same on every host:
 *
 *      version = 1
 *      generation = 7                  counts every change
 *      cluster = bottle                its name, also corosync's
 *      uuid = 2f9e...                  of the cluster
 *      profile = safe                  or fast: how soon a silent host is suspected
 *      ca-host = alpha                 keeps the CA's key; only there the roster is changed
 *      port = 7421                     TCP: channel; UDP: ping
 *      host.alpha.id = 1               corosync's node id
 *      host.alpha.uuid = 77c1...
 *      host.alpha.address = 10.0.0.1   numeric: no name service in the way of a failover
 *      host.alpha.address2 = 10.0.1.1  optional second link
 *      host.alpha.zones = internal     only a standby may be in several
 *      host.alpha.standby = no
 *      removed.9b0d... = gamma         host UUIDs whose certificates no longer count
 *
 * There is one writer (the host that keeps the CA's key), so of two rosters of a cluster the one with the higher
 * generation is the newer; hosts give it to each other whenever they connect.  No decision that protects data depends
 * on it.  A host that takes the CA over begins a *term*: the generation divided by ROSTER_TERM.  No two hosts can begin
 * the same term, so the generation orders rosters also if the former writer has gone on.
 */
#ifndef BOTELLA_CLUSTER_ROSTER_H
#define BOTELLA_CLUSTER_ROSTER_H

#include "base/conf.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define ROSTER_NAME_SIZE    64
#define ROSTER_UUID_SIZE    37
#define ROSTER_ADDRESS_SIZE 46
#define ROSTER_LINKS        2
#define ROSTER_ZONES_MAX    8
#define ROSTER_HOSTS_MAX    64
#define ROSTER_TERM         1000000     /* generations */
#define ROSTER_PORT         7421
#define ROSTER_SIZE_MAX     (128u << 10)

enum roster_profile { ROSTER_SAFE, ROSTER_FAST };

struct roster_zones {
    char names[ROSTER_ZONES_MAX][ROSTER_NAME_SIZE];
    unsigned count;
};

struct roster_host {
    char name[ROSTER_NAME_SIZE];
    char uuid[ROSTER_UUID_SIZE];
    unsigned id;                                    /* 1 ... */
    char address[ROSTER_LINKS][ROSTER_ADDRESS_SIZE];/* "" = no such link; the first is always there */
    struct roster_zones zones;
    bool standby;
};

struct roster_removed {
    char uuid[ROSTER_UUID_SIZE];
    char name[ROSTER_NAME_SIZE];
};

struct roster {
    uint64_t generation;
    char cluster[ROSTER_NAME_SIZE];
    char uuid[ROSTER_UUID_SIZE];
    char ca_host[ROSTER_NAME_SIZE];
    enum roster_profile profile;
    uint16_t port;
    struct roster_host hosts[ROSTER_HOSTS_MAX];     /* ordered by id */
    unsigned host_count;
    struct roster_removed *removed;
    size_t removed_count;
};

/* Reads a roster from 'size' bytes of 'text', called 'name' in messages.  Returns 0, BOT_ECONFIG with '*why', or
 * -ENOMEM. */
int roster_parse(const char *name, const char *text, size_t size, struct roster **ret_roster, struct conf_error *why)
    BOT_CHECK_RESULT;
/* Reads the file 'path'; also -ENOENT and other errno values. */
int roster_read(const char *path, struct roster **ret_roster, struct conf_error *why) BOT_CHECK_RESULT;
/* Writes 'roster' to the file 'path' (replaced atomically, mode 0644). */
int roster_write(const struct roster *roster, const char *path) BOT_CHECK_RESULT;
/* Returns the text of the file, to be freed; NULL without memory. */
char *roster_text(const struct roster *roster);
/* Returns a copy, or NULL. */
struct roster *roster_copy(const struct roster *roster);
/* Frees; accepts NULL. */
void roster_free(struct roster *roster);

const struct roster_host *roster_find(const struct roster *roster, const char *name);
const struct roster_host *roster_find_id(const struct roster *roster, unsigned id);
/* Was the host with this UUID removed? */
bool roster_is_removed(const struct roster *roster, const char *uuid);

/* Adds 'host' (its id is given here: the smallest free one) and raises the generation.  Returns 0, -EEXIST (name,
 * UUID or address is there already), BOT_EREFUSED (was removed), -EINVAL (name, UUID, address or zone is none),
 * -ENOSPC. */
int roster_add(struct roster *roster, const struct roster_host *host) BOT_CHECK_RESULT;
/* Gives host 'name' those of 'addresses' that are not NULL, and raises the generation.  Returns 0, -ENOENT, -EINVAL or -EEXIST. */
int roster_readdress(struct roster *roster, const char *name, const char *const addresses[ROSTER_LINKS]) BOT_CHECK_RESULT;
/* Moves host 'name' to the removed and raises the generation.  Returns 0, -ENOENT, -EBUSY (it keeps the CA's key) or
 * -ENOMEM. */
int roster_remove(struct roster *roster, const char *name) BOT_CHECK_RESULT;
/* Makes host 'name' the one with the CA's key, in a new term.  Returns 0 or -ENOENT. */
int roster_begin_term(struct roster *roster, const char *name) BOT_CHECK_RESULT;
/* Repeats the removals of 'other' that 'roster' lacks, and keeps its generation.  Returns their number, -EBUSY (one is of
 * the host with the CA's key; nothing has changed) or -ENOMEM. */
int roster_keep_removals(struct roster *roster, const struct roster *other) BOT_CHECK_RESULT;

/* Reads "a, b" into '*ret_zones'.  Returns 0 or -EINVAL. */
int roster_zones_parse(const char *text, struct roster_zones *ret_zones) BOT_CHECK_RESULT;
/* Writes "a, b" into 'to'; returns 'to'. */
const char *roster_zones_text(const struct roster_zones *zones, char *to, size_t size);
bool roster_zones_have(const struct roster_zones *zones, const char *zone);

const char *roster_profile_name(enum roster_profile profile);
/* Returns 0 or -EINVAL. */
int roster_profile_parse(const char *text, enum roster_profile *ret_profile) BOT_CHECK_RESULT;
/* Is 'uuid' one as libuuid writes it, in lower case?  (Text is compared, so there must be one form only.) */
bool roster_uuid_good(const char *uuid);
/* Is 'address' a numeric IPv4 or IPv6 address?  '*ret_family' (may be NULL) is AF_INET or AF_INET6. */
bool roster_address_good(const char *address, int *ret_family);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A pairing with another cluster, as the cluster settings hold it, and the rules that say which
 * guests are replicated to it (docs/reference/replica-format.md).  No I/O.
 *
 * Functions that return an int return 0, or -EINVAL with 'why'.
 */
#ifndef BOTELLA_SITES_PAIRING_H
#define BOTELLA_SITES_PAIRING_H

#include "base/err.h"

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#define SITE_FORMAT 1
#define SITE_SECTION "sites"           /* SITE */
#define SITE_RULE_SECTION "site-rules" /* SITE/guest/UUID, SITE/tag/TAG, SITE/all */

/* The setting "volumes" in a worker's pairing, where that key has the mounted volumes. */
#define SITE_VOLUME_MAP "volume_map"

/* In a worker's pairing: {url, credentials?} of the target that the setting "witness" names. */
#define SITE_WITNESS_ACCESS "witness_access"

#define SITE_ID_BYTES 8
#define SITE_KEY_BYTES 32
#define SITE_ADDRESSES_MAX 16
#define SITE_ADDRESS_SIZE 46
#define SITE_RPO_MIN_MS 5000
#define SITE_RPO_MAX_MS 86400000
#define SITE_RPO_DEFAULT_MS 60000

struct site_witness {
    const char *target;            /* its name; NULL: the pairing has no witness */
    const char *url, *credentials; /* NULL if this host lacks that target */
};

/* A pairing as a worker gets it.  Its members are borrowed from 'json', and NULL if that lacks
 * them.  The settings, which users change, have the functions below. */
struct site_pairing {
    const json_t *json;
    const char *id, *key, *addresses;
    int port;
    bool inviter;          /* this site has issued the token */
    json_int_t expires_ms; /* of a token that has not been used; else 0 */
    const char *volume;    /* for new replicas */
    struct site_witness witness;

    /* What botellad adds. */
    const char *elsewhere; /* the label of a volume of its zone that only other hosts have */
    const char *lost;      /* of one that no host has */
    bool former;           /* it is no longer stored, and has only its zone */
};

struct site_addresses {
    char items[SITE_ADDRESSES_MAX][SITE_ADDRESS_SIZE];
    unsigned count;
};

struct site_pairing site_pairing_decode(const json_t *json);
/* The pairing of volumes without a zone is stored with "" or "-". */
bool site_is_of_zone(const json_t *pairing, const char *zone);

/* Reads numeric addresses that are separated by commas. */
bool site_addresses_parse(const char *text, struct site_addresses *ret_addresses);
/* Whether 'text' (may be NULL) is that many bytes in lower-case hexadecimal. */
bool site_is_hex(const char *text, size_t bytes);
/* Only in lower case. */
bool site_is_uuid(const char *text);

/* Returns the token for {addresses, port, zone, id, key} as a JSON string. */
json_t *site_token_format(const json_t *invitation);
/* Returns that object, or NULL.  Blanks and line ends around the token are ignored. */
json_t *site_token_parse(const char *text);

/* Applies the KEY=VALUE 'changes' of "site set"; an empty value removes a key. */
int site_settings_apply(json_t *pairing, const json_t *changes, char *why,
                        size_t why_size) BOT_CHECK_RESULT;
/* Returns those keys, with defaults, as a new object. */
json_t *site_settings(const json_t *pairing);
/* For how long a replica keeps its points. */
uint64_t site_keep_ms(const json_t *pairing);
/* For how long an answer permits a host to run protected guests.  Both sites rely on it, so it is
 * no setting; tests shorten it with BOTELLA_SITE_LEASE_MS. */
uint64_t site_lease_ms(void);
/* Bytes per second; 0: no limit. */
uint64_t site_bwlimit(const json_t *pairing);
/* 'key' is "switchover" or "takeover". */
bool site_allows(const json_t *pairing, const char *key);
/* Returns the setting 'key', a list of FROM:TO, as a new object. */
json_t *site_network_map(const json_t *pairing, const char *key);
/* Returns this site's label for the other site's volume 'theirs' as a new string, or NULL. */
json_t *site_map_volume(const json_t *pairing, const char *theirs);
/* Whether the setting "paths" lets a definition from the other site name this file. */
bool site_allows_path(const json_t *pairing, const char *path);

/* Reads a recovery point objective.  'text' may be NULL for the default. */
int site_rpo_parse(const char *text, uint64_t *ret_ms, char *why, size_t why_size) BOT_CHECK_RESULT;
/* Returns the shortest objective that 'rules' set for this guest of the pairing's zone, or 0. */
uint64_t site_rpo_of(const json_t *rules, const char *site, const char *uuid, const char *tags);
/* Returns the first of 'tags' that is a group as a new string, or NULL. */
json_t *site_group_of(const json_t *rules, const char *site, const char *tags);
/* Whether 'list', words separated by commas, has 'word'. */
bool site_list_has(const char *list, const char *word);

#endif

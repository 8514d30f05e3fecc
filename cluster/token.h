/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Invitations.  `botella join --token` on the host that keeps the CA makes one; `botella join TOKEN` on the new host
 * uses it.
 *
 *      botella1/ADDRESS/PORT/CA-FINGERPRINT/SECRET
 *
 * The new host finds the cluster at ADDRESS and believes only who shows the CA with this fingerprint; the cluster
 * believes the new host because it knows SECRET.  A token works once and expires; only a hash of the secret is kept,
 * in a file of its own: 'folder'/HASH, where using up is unlinking.  Zones and standby are decided by who makes the
 * token, not by who uses it.
 */
#ifndef BOTELLA_CLUSTER_TOKEN_H
#define BOTELLA_CLUSTER_TOKEN_H

#include "cluster/pki.h"

#define TOKEN_HOURS_MAX (24 * 30)
#define TOKEN_SECRET_BYTES 16
#define TOKEN_SECRET_SIZE  (2 * TOKEN_SECRET_BYTES + 1)
#define TOKEN_TEXT_SIZE    256

struct token {                      /* what the token itself says */
    char address[ROSTER_ADDRESS_SIZE];
    uint16_t port;
    char fingerprint[PKI_FINGERPRINT_SIZE];
    char secret[TOKEN_SECRET_SIZE];
};

struct token_grant {                /* what its user gets; kept beside the hash */
    struct roster_zones zones;
    bool standby;
    int64_t expires_s;              /* wall clock of the host that made it */
};

/* Makes a token for 'grant', kept in 'folder' (made, 0700); fills in '*token's secret.  Returns 0 or a negative
 * error. */
int token_create(const char *folder, const struct token_grant *grant, struct token *token) BOT_CHECK_RESULT;
/* Looks up 'secret'.  Returns 0; BOT_EAUTH if there is no such token or it has expired. */
int token_look(const char *folder, const char *secret, int64_t now_s, struct token_grant *ret_grant) BOT_CHECK_RESULT;
/* Uses it up: of several callers one succeeds, the others get BOT_EAUTH. */
int token_use(const char *folder, const char *secret) BOT_CHECK_RESULT;
/* Returns how many tokens are good at 'now_s', and deletes those that have expired. */
unsigned token_count(const char *folder, int64_t now_s);

/* Writes the token's text into 'to'; returns 'to'. */
const char *token_text(const struct token *token, char to[TOKEN_TEXT_SIZE]);
/* Reads it.  Returns 0 or -EINVAL. */
int token_parse(const char *text, struct token *ret_token) BOT_CHECK_RESULT;

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Validates an ID token, as in section 3.1.3.7 of OpenID Connect Core.  No I/O and no clock. */
#ifndef BOTELLA_ACCESS_LOGIN_ID_TOKEN_H
#define BOTELLA_ACCESS_LOGIN_ID_TOKEN_H

#include <jansson.h>
#include <stdint.h>

#define ID_TOKEN_SKEW_S 60 /* between the provider's clock and ours */
#define ID_TOKEN_AGE_S 600

struct id_token_rules {
    const json_t *keys; /* the provider's JWK Set */
    const char *issuer, *client_id, *nonce;
    int64_t now_s;
};

/* Returns its claims; or NULL, and what is wrong with it. */
json_t *id_token_read(const char *token, const struct id_token_rules *rules, const char **ret_why);

#endif

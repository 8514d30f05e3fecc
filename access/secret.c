/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "access/secret.h"

#include "base/text.h"

#include <errno.h>
#include <gnutls/crypto.h>
#include <stdio.h>
#include <string.h>

int
secret_new(const char *name, char to[SECRET_SIZE])
{
    uint8_t bytes[32];
    char hex[2 * sizeof bytes + 1];
    if (gnutls_rnd(GNUTLS_RND_KEY, bytes, sizeof bytes))
        return -EIO;
    text_hex(bytes, sizeof bytes, hex);
    if (name)
        snprintf(to, SECRET_SIZE, "bta.%.63s.%s", name, hex);
    else
        snprintf(to, SECRET_SIZE, "bts.%s", hex);
    return 0;
}

int
secret_digest(const char *secret, char to[SECRET_DIGEST_SIZE])
{
    uint8_t digest[32];
    if (gnutls_hash_fast(GNUTLS_DIG_SHA256, secret, strlen(secret), digest))
        return -EIO;
    text_hex(digest, sizeof digest, to);
    return 0;
}

bool
secret_token_name(const char *secret, char to[SECRET_NAME_SIZE])
{
    const char *end = strncmp(secret, "bta.", 4) == 0 ? strrchr(secret + 4, '.') : NULL;
    if (!end || end - (secret + 4) >= SECRET_NAME_SIZE)
        return false;
    snprintf(to, SECRET_NAME_SIZE, "%.*s", (int)(end - (secret + 4)), secret + 4);
    return text_check_name(to) == 0;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The secrets of sessions and API tokens.  Only their digests are stored. */
#ifndef BOTELLA_ACCESS_SECRET_H
#define BOTELLA_ACCESS_SECRET_H

#include "base/err.h"

#include <stdbool.h>

#define SECRET_SIZE 136
#define SECRET_NAME_SIZE 64
#define SECRET_DIGEST_SIZE 65

/* Writes "bta.NAME.RANDOM" for the API token 'name', or "bts.RANDOM" for a session (NULL).  RANDOM
 * has 256 bits.  Returns 0 or -EIO. */
int secret_new(const char *name, char to[SECRET_SIZE]) BOT_CHECK_RESULT;
/* Writes the SHA-256 of 'secret' in hexadecimal.  Returns 0 or -EIO. */
int secret_digest(const char *secret, char to[SECRET_DIGEST_SIZE]) BOT_CHECK_RESULT;
/* Whether 'secret' has the form of an API token; then writes its name. */
bool secret_token_name(const char *secret, char to[SECRET_NAME_SIZE]);

#endif

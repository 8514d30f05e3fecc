/* SPDX-License-Identifier: GPL-2.0-or-later */
/* OpenSSH public keys, as in an authorized_keys file.  No I/O. */
#ifndef BOTELLA_TEMPLATES_SSH_KEYS_H
#define BOTELLA_TEMPLATES_SSH_KEYS_H

#include "base/err.h"

#include <jansson.h>

/* Appends the keys in 'text' to the array 'keys', and a sentence on each that is cut short or
 * damaged to 'warnings'.  Returns 0, or -EINVAL with a message in 'why'. */
int ssh_keys_read(const char *text, json_t *keys, json_t *warnings, char *why,
                  size_t why_size) BOT_CHECK_RESULT;

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/secret.h"

#include "base/text.h"

#include <errno.h>
#include <sys/random.h>

int
migration_secret_new(char to[MIGRATION_SECRET_SIZE])
{
    uint8_t bytes[(MIGRATION_SECRET_SIZE - 1) / 2];
    ssize_t got = getrandom(bytes, sizeof bytes, 0);
    if (got != (ssize_t)sizeof bytes)
        return got < 0 ? -errno : -EIO;
    text_hex(bytes, sizeof bytes, to);
    return 0;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* This is not in credentials.c, because the nbdkit plugin links that file without base/mirror.c. */
#include "base/credentials.h"

#include "base/mirror.h"
#include "base/scope.h"
#include "base/secret_file.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

int
credentials_read_mirrored(const char *path, struct credentials *ret_credentials, char *why,
                          size_t why_size)
{
    CLEANUP_FREE char *text = NULL;
    CLEANUP_SECRET struct secret_file file = { 0 };
    struct stat status;
    size_t size;

    if (!mirror_stat(path, &status) &&
        secret_file_check(&credentials_kind, path, &status, why, why_size))
        return BOT_ECONFIG;

    int error = status.st_mode ? mirror_read(path, SECRET_FILE_BYTES_MAX, &text, &size) : -ENOENT;
    if (error) {
        snprintf(why, why_size, "cannot open the credentials file %s: %s", path, strerror(-error));
        return BOT_ECONFIG;
    }

    error = secret_file_decode(&credentials_kind, path, text, size, &file, why, why_size);
    explicit_bzero(text, size);
    if (error)
        return error;

    return credentials_parse(path, file.text, file.size, ret_credentials, why, why_size);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Apart from credentials.c, which the nbdkit plugin has without base/mirror.c. */
#include "backup/target/credentials.h"

#include "backup/target/url.h"
#include "base/mirror.h"
#include "base/scope.h"
#include "base/secret_file.h"

#include <errno.h>
#include <string.h>

int
credentials_read_mirrored(const char *path, struct credentials *ret_credentials,
                          struct target_error *why)
{
    CLEANUP_FREE char *text = NULL;
    CLEANUP_SECRET struct secret_file file = { 0 };
    struct stat status;
    size_t size;
    if (!mirror_stat(path, &status) &&
        secret_file_check(&credentials_kind, path, &status, why->text, sizeof why->text))
        return BOT_ECONFIG;
    int error = status.st_mode ? mirror_read(path, SECRET_FILE_BYTES_MAX, &text, &size) : -ENOENT;
    if (error)
        return target_fail(why, BOT_ECONFIG, "cannot open the credentials file %s: %s", path,
                           strerror(-error));
    error = secret_file_decode(&credentials_kind, path, text, size, &file, why->text,
                               sizeof why->text);
    explicit_bzero(text, size);
    return error ? error : credentials_parse(path, file.text, file.size, ret_credentials, why);
}

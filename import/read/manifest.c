/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The manifest of an OVF package: lines of "SHA256(NAME)= DIGEST". */
#include "import/read/package.h"

#include "base/scope.h"
#include "base/text.h"
#include "import/child.h"

#include <errno.h>
#include <fcntl.h>
#include <gnutls/crypto.h>
#include <stdio.h>
#include <string.h>

#define MANIFEST_BYTES_MAX (1 << 20)
#define BLOCK (1 << 20)
#define DIGEST_MAX 64

static int
digest_file(const struct package_file *file, gnutls_digest_algorithm_t algorithm,
            char ret_hex[2 * DIGEST_MAX + 1], struct why *why)
{
    unsigned char digest[DIGEST_MAX];
    gnutls_hash_hd_t hash;
    int error = 0;
    CLEANUP_FREE char *block = malloc(BLOCK);
    CLEANUP_CLOSE int fd = open(file->path, O_RDONLY | O_CLOEXEC);
    if (!block || fd < 0)
        return WHY_ERRNO(why, file->path);
    if (gnutls_hash_init(&hash, algorithm))
        return WHY(why, -ENOTSUP, "the manifest's digest algorithm is not available");
    for (uint64_t done = 0; !error && done < file->size;) {
        ssize_t got = pread(fd, block, MIN_OF(file->size - done, (uint64_t)BLOCK),
                            (off_t)(file->offset + done));
        if (got <= 0 || gnutls_hash(hash, block, (size_t)got))
            error = WHY(why, -EIO, "cannot read %s", file->path);
        else
            child_progress(done += (uint64_t)got, file->size);
    }
    gnutls_hash_deinit(hash, digest);
    text_hex(digest, gnutls_hash_get_len(algorithm), ret_hex);
    return error;
}

static int
verify_line(const struct package *package, char *line, unsigned number, struct why *why)
{
    char *name = strchr(line, '('), *end = strrchr(line, ')');
    char *expected = end ? strchr(end, '=') : NULL, actual[2 * DIGEST_MAX + 1], chunk[PATH_MAX];
    struct package_file file;
    if (!name || !expected || end < name)
        return WHY(why, BOT_ECONFIG, "line %u of the manifest is not ALGORITHM(FILE)= DIGEST",
                   number);
    *name++ = *end = *expected++ = '\0';
    text_tidy(line);
    text_tidy(expected);
    /* OpenSSL 3 writes SHA2-256. */
    gnutls_digest_algorithm_t algorithm = !has_prefix(line, "SHA")  ? GNUTLS_DIG_UNKNOWN
                                          : has_suffix(line, "256") ? GNUTLS_DIG_SHA256
                                          : has_suffix(line, "512") ? GNUTLS_DIG_SHA512
                                          : has_suffix(line, "1")   ? GNUTLS_DIG_SHA1
                                                                    : GNUTLS_DIG_UNKNOWN;
    if (algorithm == GNUTLS_DIG_UNKNOWN)
        return WHY(why, BOT_ECONFIG, "the manifest uses %.32s, not SHA1, SHA256 or SHA512", line);
    int error = package_find(package, name, &file, why);
    snprintf(chunk, sizeof chunk, "%s.000000000", name);
    if (error == -ENOENT && !package_find(package, chunk, &file, &(struct why){ "" }))
        return 0; /* its chunks have their own lines */
    if (error)
        return WHY(why, error, "a file in the manifest: %s", why->text);
    error = digest_file(&file, algorithm, actual, why);
    if (!error && strcasecmp(actual, expected))
        return WHY(why, BOT_ECHECKSUM,
                   "%s does not match its %s checksum in the manifest: the "
                   "file is damaged or was modified",
                   name, line);
    return error;
}

static int
find_manifest(const struct package *package, struct package_file *ret_file, struct why *why)
{
    char name[NAME_MAX + 4];
    const char *dot = strrchr(package->descriptor, '.'), *member;
    const json_t *place;
    int length = dot ? (int)(dot - package->descriptor) : NAME_MAX;
    snprintf(name, sizeof name, "%.*s.mf", length, package->descriptor);
    int error = package_find(package, name, ret_file, why);
    json_object_foreach(package->members, member, place)
        if (error == -ENOENT && has_suffix(member, ".mf"))
            error = package_find(package, paths_name(member), ret_file, why);
    return error;
}

int
package_verify(const struct package *package, struct why *why)
{
    struct package_file file;
    int error = find_manifest(package, &file, why);
    if (error)
        return error == -ENOENT ? 0 : error;
    if (file.size > MANIFEST_BYTES_MAX)
        return WHY(why, -EFBIG, "the manifest exceeds %d KiB", MANIFEST_BYTES_MAX >> 10);
    CLEANUP_FREE char *text = calloc(1, file.size + 1);
    CLEANUP_CLOSE int fd = open(file.path, O_RDONLY | O_CLOEXEC);
    if (!text || fd < 0 || pread(fd, text, file.size, (off_t)file.offset) != (ssize_t)file.size)
        return WHY(why, -EIO, "cannot read the manifest");
    if (strlen(text) != file.size)
        return WHY(why, BOT_ECONFIG, "the manifest is not a text in UTF-8");
    char *rest = text;
    for (unsigned number = 1; !error && rest; number++) {
        char *line = strsep(&rest, "\n");
        line[strcspn(line, "\r")] = '\0';
        if (*text_skip_blanks(line, line + strlen(line)))
            error = verify_line(package, line, number, why);
    }
    return error;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/target/url.h"

#include "base/quantity.h"
#include "base/redact.h"
#include "base/scope.h"
#include "base/text.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define RETRY_OPEN_MS 30000 /* short, as the address may be mistyped */
#define RETRY_CALL_MS 300000
#define RETRY_MAX_MS 900000
#define DAY_MS 86400000ULL
#define LOCK_MAX_MS (3650 * DAY_MS)
#define ALNUM "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

static const struct {
    const char *prefix;
    enum target_kind kind;
} schemes[] = {
    { "file://", TARGET_DIRECTORY }, { "smb://", TARGET_SMB }, { "cifs://", TARGET_SMB },
    { "nfs://", TARGET_NFS },        { "ftp://", TARGET_FTP }, { "ftps://", TARGET_FTPS },
    { "sftp://", TARGET_SFTP },      { "s3://", TARGET_S3 },   { "s3+http://", TARGET_S3_HTTP },
};

int
target_fail(struct target_error *why, int error, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(why->text, sizeof why->text, format, args);
    va_end(args);
    return error;
}

bool
target_retry_parse(const char *text, struct target_retry *retry)
{
    uint64_t ms = RETRY_CALL_MS;
    if (text && (text_time(text, &ms) || ms > RETRY_MAX_MS))
        return false;
    retry->open_ms = text ? ms : RETRY_OPEN_MS;
    retry->call_ms = ms;
    return true;
}

/* A lock cannot be corrected, so a bare number and "m", which may stand for months, are refused. */
bool
target_lock_for_parse(const char *text, int64_t *ret_seconds)
{
    uint64_t ms;
    if (!quantity_time_with_unit(text, &ms) || !strcasecmp(quantity_unit(text), "m") ||
        strchr(text, '.'))
        return false;
    *ret_seconds = (int64_t)(ms / 1000);
    return ms >= 1000 && ms <= LOCK_MAX_MS;
}

bool
target_path_valid(const char *path)
{
    if (strlen(path) > TARGET_PATH_MAX)
        return false;

    while (*path) {
        size_t length = strspn(path, ALNUM "._+=@-");
        if (!length || *path == '.' || *path == '-')
            return false;
        path += length;
        if (!*path)
            break;

        /* A slash must follow, and then another name. */
        if (path[0] != '/' || !path[1])
            return false;
        path++;
    }
    return true;
}

static int
parse_path(const char *text, bool encoded, struct target_url *url, struct target_error *why)
{
    size_t length = 0;
    for (; *text; text++) {
        unsigned char byte = (unsigned char)*text;
        if (encoded && byte == '%') {
            if (!isxdigit((unsigned char)text[1]) || !isxdigit((unsigned char)text[2]))
                return target_fail(why, BOT_ECONFIG, "write a %% in the target URL as %%25");
            byte = (unsigned char)strtoul((char[]){ text[1], text[2], 0 }, NULL, 16);
            text += 2;
        } else if (encoded && byte == '?') {
            return target_fail(why, BOT_ECONFIG, "a target URL takes no options after ?");
        }
        if (byte < ' ' || byte == 0x7f)
            return target_fail(why, BOT_ECONFIG, "the target contains a control character");
        url->path[length++] = (char)byte;
    }

    while (length && url->path[length - 1] == '/')
        length--;
    url->path[length] = 0;
    return 0;
}

/* Whether 'text', which follows "://", has a login.  A password may contain slashes.  One that
 * begins with digits and a slash cannot be told from a port and a path with "@", which is valid. */
static bool
has_login(const char *text, enum target_kind kind)
{
    const char *at_sign = strchr(text, '@');
    const char *slash = strchrnul(text, '/');

    /* Options of mount.cifs, or DOMAIN/user:password@host. */
    if (strcasestr(text, "password=") || (kind == TARGET_SMB && strchr(strchrnul(slash, ':'), '@')))
        return true;
    if (!at_sign)
        return false;
    if (at_sign < slash)
        return true;

    /* The "@" follows a slash.  It is in the path if only HOST[:PORT] comes before that slash. */
    const char *host_end = *text == '[' ? strchrnul(text, ']') : text;
    const char *mark = host_end + strcspn(host_end, ":%/");
    if (mark >= slash)
        return false;
    size_t digits = strspn(mark + 1, "0123456789");
    bool is_port = *mark == ':' && mark + 1 + digits == slash && (digits || kind == TARGET_NFS);
    return !is_port;
}

/* Reads HOST[:PORT] and advances '*text' to the path. */
static int
parse_server(const char **text, struct target_url *url, struct target_error *why)
{
    const char *at = *text;
    bool bracket = *at == '[';
    if (has_login(at, url->kind))
        return target_fail(why, BOT_ECONFIG,
                           "a target URL has a host and a port, but no user name or password: "
                           "put them into a credentials file");

    at += bracket;
    size_t length = strspn(at, bracket ? "0123456789abcdefABCDEF:." : ALNUM "._-");
    if (!length || length >= sizeof url->host || (bracket && at[length] != ']'))
        return target_fail(why, BOT_ECONFIG, "the target URL has no valid host name");
    memcpy(url->host, at, length);
    at += length + bracket;

    if (*at == ':' && at[1] != '/') {
        at++;
        length = strspn(at, "0123456789");
        unsigned long port = length ? strtoul(at, NULL, 10) : 0;
        if (port < 1 || port > 65535)
            return target_fail(why, BOT_ECONFIG, "the target's port must be from 1 to 65535");
        url->port = (unsigned)port;
        at += length;
    } else if (*at == ':') {
        at++; /* nfs://server:/export, as mount(8) has it */
    }

    if (*at && *at != '/')
        return target_fail(why, BOT_ECONFIG, "the target URL has no valid host name");
    *text = at;
    return 0;
}

static int
check_protocol(const struct target_url *url, struct target_error *why)
{
    if (url->kind == TARGET_SMB && (!url->path[0] || url->path[1] == '/'))
        return target_fail(why, BOT_ECONFIG, "the target names no share: use smb://HOST/SHARE");
    if (url->kind == TARGET_NFS && url->port)
        return target_fail(why, BOT_ECONFIG,
                           "an NFS target takes no port: the server's rpcbind provides it");
    if (url->kind == TARGET_SFTP && strncmp(url->path, "/~", 2) == 0)
        return target_fail(why, BOT_ECONFIG, "an SFTP target needs an absolute path, without ~");

    if (url->kind != TARGET_S3 && url->kind != TARGET_S3_HTTP)
        return 0;
    if (!url->path[0])
        return target_fail(why, BOT_ECONFIG,
                           "an S3 target names the server and the bucket: use s3://HOST/BUCKET");
    if (!target_path_valid(url->path + 1))
        return target_fail(why, BOT_ECONFIG,
                           "a bucket and its prefix consist of letters, digits and ._+=@-, in at "
                           "most %d bytes, and no name begins with a dot or a dash",
                           TARGET_PATH_MAX);
    return 0;
}

/* As in //user:password@host/share. */
static bool
is_share_with_login(const char *text)
{
    const char *mark = text + strspn(text, "/");
    mark += strcspn(mark, ":%/");
    return text[1] == '/' && *mark != '/' && strchr(mark, '@');
}

/* 'text' follows the scheme. */
static int
parse_after_scheme(const char *text, struct target_url *url, struct target_error *why)
{
    if (url->kind != TARGET_DIRECTORY) {
        int error = parse_server(&text, url, why);
        if (error)
            return error;
    }

    int error = parse_path(text, true, url, why);
    if (error)
        return error;
    return check_protocol(url, why);
}

int
target_url_parse(const char *text, struct target_url *ret_url, struct target_error *why)
{
    *ret_url = (struct target_url){ .kind = TARGET_DIRECTORY };
    if (strlen(text) >= TARGET_URL_MAX)
        return target_fail(why, BOT_ECONFIG, "the target is longer than %d bytes",
                           TARGET_URL_MAX - 1);

    /* Its name would be recorded with each backup. */
    if (*text == '/' && (redact_finds(text) || is_share_with_login(text)))
        return target_fail(why, BOT_ECONFIG,
                           "a target must not contain a user name or password: write a share as "
                           "smb://HOST/SHARE, and put them into a credentials file");
    if (strncmp(text, "\\\\", 2) == 0)
        return target_fail(why, BOT_ECONFIG, "write a Windows share as smb://HOST/SHARE");

    if (*text == '/')
        return parse_path(text, false, ret_url, why);
    for (size_t i = 0; i < ARRAY_SIZE(schemes); i++) {
        size_t length = strlen(schemes[i].prefix);
        if (strncasecmp(text, schemes[i].prefix, length) != 0)
            continue;
        ret_url->kind = schemes[i].kind;
        text += length;
        if (ret_url->kind == TARGET_DIRECTORY && *text != '/')
            break;
        return parse_after_scheme(text, ret_url, why);
    }

    return target_fail(why, BOT_ECONFIG,
                       "a target is an absolute path, or a URL that begins with "
                       "smb://, nfs://, ftp://, ftps://, sftp:// or s3://");
}

int
target_url_check(const char *text, struct target_error *why)
{
    struct target_url url;
    return target_url_parse(text, &url, why);
}

char *
target_url_format(const char *scheme, const struct target_url *url, const char *path)
{
    char *text = NULL;
    size_t size;
    FILE *out = open_memstream(&text, &size);
    if (!out)
        return NULL;

    fprintf(out, strchr(url->host, ':') ? "%s://[%s]" : "%s://%s", scheme, url->host);
    if (url->port)
        fprintf(out, ":%u", url->port);
    for (; *path; path++)
        fprintf(out, strchr(ALNUM "/._-", *path) ? "%c" : "%%%02X", (unsigned char)*path);

    if (fclose(out) == 0)
        return text;
    free(text);
    return NULL;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* libssh2 compares hashed names and keys.  It knows neither patterns nor markers, and stops at the
 * first line that it does not understand, so it gets one entry at a time. */
#include "backup/target/known_hosts.h"

#include "base/scope.h"
#include "base/text.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#define BLANKS " \t\r"
#define BASE64 "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
#define SHA1_DIGITS 27
#define NAME_SIZE 300

/* The brackets of "[HOST]:PORT" are no character class. */
static char *
hide_brackets(char *text)
{
    for (char *at = text; (at = strpbrk(at, "[]"));)
        *at = ' ';
    return text;
}

/* An entry without a port holds for every port. */
static bool
matches(char *patterns, const struct known_host_query *query)
{
    char with_port[NAME_SIZE];
    bool found = false;
    snprintf(with_port, sizeof with_port, "[%s]:%u", query->host, query->port);
    hide_brackets(with_port);

    while (patterns) {
        const char *pattern = hide_brackets(strsep(&patterns, ","));
        bool negated = *pattern == '!';
        if (fnmatch(pattern + negated, with_port, FNM_CASEFOLD) &&
            fnmatch(pattern + negated, query->host, FNM_CASEFOLD))
            continue;
        if (negated)
            return false;
        found = true;
    }

    return found;
}

/* "|1|SALT=|HASH=".  libssh2 1.10 leaks memory on a hash of another length. */
static bool
is_hashed(const char *name)
{
    if (strncmp(name, "|1", 2) != 0)
        return false;
    name += 2;

    for (int part = 0; part < 2; part++, name += SHA1_DIGITS + 2)
        if (*name != '|' || strspn(name + 1, BASE64) != SHA1_DIGITS || name[SHA1_DIGITS + 1] != '=')
            return false;
    return !*name;
}

static enum known_host
compare(LIBSSH2_SESSION *session, const char *hashed, const char *key,
        const struct known_host_query *query)
{
    char host[NAME_SIZE];
    text_copy(host, query->host);
    text_lower(host);

    char *entry;
    if (asprintf(&entry, "%s %s %s", hashed ? hashed : host, query->type, key) < 0)
        return KNOWN_HOST_ABSENT;

    int result = LIBSSH2_KNOWNHOST_CHECK_FAILURE;
    LIBSSH2_KNOWNHOSTS *hosts = libssh2_knownhost_init(session);
    if (hosts &&
        !libssh2_knownhost_readline(hosts, entry, strlen(entry), LIBSSH2_KNOWNHOST_FILE_OPENSSH))
        result =
            libssh2_knownhost_checkp(hosts, host, (int)query->port, query->key, query->key_size,
                                     LIBSSH2_KNOWNHOST_TYPE_PLAIN | LIBSSH2_KNOWNHOST_KEYENC_RAW,
                                     NULL);
    if (hosts)
        libssh2_knownhost_free(hosts);
    free(entry);

    if (result == LIBSSH2_KNOWNHOST_CHECK_MATCH)
        return KNOWN_HOST_MATCH;
    return result == LIBSSH2_KNOWNHOST_CHECK_MISMATCH ? KNOWN_HOST_OTHER_KEY : KNOWN_HOST_ABSENT;
}

/* A line is "[@revoked] NAMES TYPE KEY".  Comments and other markers are skipped. */
static enum known_host
check_line(LIBSSH2_SESSION *session, char *line, const struct known_host_query *query)
{
    char *rest;
    char *names = strtok_r(line, BLANKS, &rest);
    bool revoked = names && strcmp(names, "@revoked") == 0;
    if (revoked)
        names = strtok_r(NULL, BLANKS, &rest);
    const char *type = strtok_r(NULL, BLANKS, &rest);
    const char *key = strtok_r(NULL, BLANKS, &rest);
    if (!names || !type || !key || strchr("#@", *names) || strcmp(type, query->type) != 0)
        return KNOWN_HOST_ABSENT;

    bool hashed = is_hashed(names);
    if (!hashed && !matches(names, query))
        return KNOWN_HOST_ABSENT;

    enum known_host found = compare(session, hashed ? names : NULL, key, query);
    if (revoked)
        return found == KNOWN_HOST_MATCH ? KNOWN_HOST_REVOKED : KNOWN_HOST_ABSENT;
    return found;
}

enum known_host
known_hosts_find(LIBSSH2_SESSION *session, const char *text, const struct known_host_query *query)
{
    CLEANUP_FREE char *copy = strdup(text);
    enum known_host best = KNOWN_HOST_ABSENT;
    for (char *rest = copy; rest;)
        best = MAX_OF(best, check_line(session, strsep(&rest, "\n"), query));
    return best;
}

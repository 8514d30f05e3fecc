/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "templates/ssh_keys.h"

#include "base/encoding.h"
#include "base/scope.h"
#include "base/secret_file.h"

#include <errno.h>
#include <gnutls/gnutls.h>
#include <stdint.h>
#include <string.h>

/* YAML forbids control characters, and takes U+2028 and U+2029 for line ends. */
static bool
is_plain(const char *text)
{
    for (const unsigned char *at = (const void *)text; *at; at++) {
        bool is_control = (*at < ' ' && *at != '\t') || *at == 0x7f ||
                          (*at == 0xc2 && at[1] < 0xa0);
        bool is_line_end = *at == 0xe2 && at[1] == 0x80 && (at[2] | 1) == 0xa9;
        bool is_noncharacter = *at == 0xef && at[1] == 0xbf && at[2] >= 0xbe; /* U+FFFE, U+FFFF */
        if (is_control || is_line_end || is_noncharacter)
            return false;
    }
    return true;
}

/* A key is a series of strings, each after its length (RFC 4253, 6.6).  The first is its type, and
 * 'before' ends with that.  A certificate also has bare numbers. */
static bool
is_whole_blob(const gnutls_datum_t *blob, const char *before, size_t before_size)
{
    size_t at = 0;
    size_t count = 0; /* of the strings so far */
    size_t least = 2; /* how many this type of key has */

    for (; blob->size - at >= 4; count++) {
        const uint8_t *field = blob->data + at;
        size_t size = (size_t)field[0] << 24 | (size_t)field[1] << 16 | field[2] << 8 | field[3];
        at += 4;
        if (size > blob->size - at)
            return false;
        at += size;
        if (count)
            continue;

        /* The first string is the type. */
        if (size > before_size || memcmp(before + before_size - size, field + 4, size) != 0)
            return false;
        if (memmem(field + 4, size, "-cert-", strlen("-cert-")))
            return true;
        least = memmem(field + 4, size, "ssh-ed", strlen("ssh-ed")) ? 2 : 3;
    }
    return at == blob->size && count >= least;
}

/* The base64 of every OpenSSH public key begins with the length of its type, so with "AAAA". */
static bool
is_whole(const char *line)
{
    bool whole = false;
    for (const char *at = line; !whole && (at = strstr(at, " AAAA")); at++) {
        const gnutls_datum_t text = { .data = (unsigned char *)at + 1,
                                      .size = (unsigned)strcspn(at + 1, " \t") };
        gnutls_datum_t blob;
        size_t before = (size_t)(at - line);
        while (before && strchr(" \t", line[before - 1]))
            before--;

        if (gnutls_base64_decode2(&text, &blob) < 0)
            continue;
        whole = is_whole_blob(&blob, line, before);
        gnutls_free(blob.data);
    }
    return whole;
}

static int
refuse(char *why, size_t why_size, const char *reason)
{
    snprintf(why, why_size, "--ssh-keys: %s", reason);
    return -EINVAL;
}

int
ssh_keys_read(const char *text, json_t *keys, json_t *warnings, char *why, size_t why_size)
{
    CLEANUP_FREE char *copy = strdup(text);
    if (strstr(text, "PRIVATE KEY"))
        return refuse(why, why_size, "this is a private key; use the .pub file");

    char *rest = copy;
    for (unsigned number = 1; rest; number++) {
        const char *line = secret_trim(strsep(&rest, "\n"));
        if (!*line || *line == '#')
            continue;

        if (!strstr(line, " AAAA") || !is_plain(line) ||
            json_array_append_new(keys, json_string(line))) {
            snprintf(why, why_size, "--ssh-keys: line %u is not an OpenSSH public key", number);
            return -EINVAL;
        }

        /* Files that were joined without a line end between them have a mark within the line. */
        if (warnings && (!is_whole(line) || strstr(line, ENCODING_BOM)))
            json_array_append_new(warnings,
                                  json_sprintf("--ssh-keys: a key on line %u is cut short, damaged "
                                               "or joined to another, so sshd will not accept it",
                                               number));
    }

    return json_array_size(keys) ? 0 : refuse(why, why_size, "the file has no key");
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/credentials.h"

#include "base/scope.h"
#include "base/secret_file.h"
#include "base/text.h"

#include <stdio.h>
#include <string.h>

const struct secret_kind credentials_kind = { .name = "credentials file", .must_own = true };

static const struct {
    const char *key;
    size_t offset;
    bool is_path;
} texts[] = {
    { "user", offsetof(struct credentials, user) },
    { "username", offsetof(struct credentials, user) },
    { "password", offsetof(struct credentials, password) },
    { "access-key", offsetof(struct credentials, user) },
    { "secret-key", offsetof(struct credentials, password) },
    { "region", offsetof(struct credentials, region) },
    { "domain", offsetof(struct credentials, domain) },
    { "key-file", offsetof(struct credentials, key_file), .is_path = true },
    { "known-hosts", offsetof(struct credentials, known_hosts), .is_path = true },
    { "ca-file", offsetof(struct credentials, ca_file), .is_path = true },
};

/* Removes only ASCII blanks and a carriage return: other blanks may be part of a password. */
static char *
trim(char *text)
{
    text += strspn(text, " \t");
    size_t length = strlen(text);
    while (length && strchr(" \t\r", text[length - 1]))
        text[--length] = 0;
    return text;
}

/* Returns what is wrong, or NULL. */
static const char *
set_value(struct credentials *credentials, const char *key, const char *value)
{
    uint64_t id;
    if (strcmp(key, "encrypt") == 0)
        return text_bool(value, &credentials->encrypt) ? "encrypt must be yes or no" : NULL;

    if (strcmp(key, "uid") == 0 || strcmp(key, "gid") == 0) {
        if (text_u64(value, &id) || id > INT32_MAX)
            return "uid and gid must be numbers from 0 to 2147483647";
        int64_t *field = strcmp(key, "uid") == 0 ? &credentials->uid : &credentials->gid;
        *field = (int64_t)id;
        return NULL;
    }

    for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
        char *field = (char *)credentials + texts[i].offset;
        if (strcmp(key, texts[i].key) != 0)
            continue;

        if (*field)
            return "this key is given twice";
        if (strlen(value) >= CREDENTIAL_SIZE || strchr(value, '\r'))
            return "a value must be one line of at most 255 bytes";
        if (texts[i].is_path && *value != '/')
            return "the path must be absolute";
        text_copy_into(field, CREDENTIAL_SIZE, value);
        return NULL;
    }

    return "unknown key; use user, password, domain, key-file, known-hosts, ca-file, encrypt, "
           "uid, gid, access-key, secret-key or region";
}

int
credentials_parse(const char *name, char *text, size_t size, struct credentials *ret_credentials,
                  char *why, size_t why_size)
{
    *ret_credentials = (struct credentials){ .uid = -1, .gid = -1 };
    if (strlen(text) != size) {
        snprintf(why, why_size, "%s is not a UTF-8 text file", name);
        return BOT_ECONFIG;
    }

    for (unsigned number = 1; text; number++) {
        char *value = strsep(&text, "\n");
        char *key = secret_trim(strsep(&value, "=")); /* 'value' is then the rest, or NULL */
        if ((!*key && !value) || *key == '#')
            continue;

        text_lower(key);
        const char *wrong = value ? set_value(ret_credentials, key, trim(value))
                                  : "expected KEY = VALUE";
        if (wrong) {
            snprintf(why, why_size, "%s:%u: %s", name, number, wrong);
            return BOT_ECONFIG;
        }
    }
    return 0;
}

int
credentials_read(const char *path, struct credentials *ret_credentials, char *why, size_t why_size)
{
    CLEANUP_SECRET struct secret_file file = { 0 };
    if (!path)
        return credentials_parse("", (char[]){ "" }, 0, ret_credentials, why, why_size);

    if (secret_file_read(&credentials_kind, path, &file, why, why_size))
        return BOT_ECONFIG;
    return credentials_parse(path, file.text, file.size, ret_credentials, why, why_size);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* manifest.json: a JSON object whose first line holds the checksum and HMAC of the other lines. */
#include "backup/point.h"

#include "base/json_member.h"
#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <nettle/memops.h>
#include <stdio.h>
#include <string.h>
#include <uuid/uuid.h>

#define HEAD_BEGIN "{\"sha256\": \""
#define HEAD_FORMAT HEAD_BEGIN "%s\", \"hmac\": \"%s\",\n"
#define ITERATIONS_MAX 20000000

/* Returns what follows the first line, or NULL. */
static const char *
body_of(const char *text, size_t size, size_t *ret_size)
{
    const char *newline = memchr(text, '\n', size);
    *ret_size = newline ? size - (size_t)(newline + 1 - text) : 0;
    return newline ? newline + 1 : NULL;
}

/* Compares the whole first line, so that no byte of the file is unchecked. */
static bool
checksum_matches(const char *text, size_t size, const json_t *manifest)
{
    uint8_t hash[BACKUP_HASH_BYTES];
    char hex[BACKUP_HASH_TEXT_SIZE], head[256];
    size_t body_size;
    const char *body = body_of(text, size, &body_size);
    const char *mac = json_string_value(json_object_get(manifest, "hmac"));
    if (!body || !mac || (mac[0] && !backup_unhex(mac, hash, sizeof hash)))
        return false;

    backup_hash(body, body_size, hash);
    text_hex(hash, sizeof hash, hex);
    size_t length = (size_t)snprintf(head, sizeof head, HEAD_FORMAT, hex, mac);
    return length == (size_t)(body - text) && memcmp(head, text, length) == 0;
}

static bool
read_files(struct backup_point *point, json_t *files)
{
    json_t *entry;
    size_t i;
    if (!json_is_array(files) || json_array_size(files) > BACKUP_FILES_MAX)
        return false;

    json_array_foreach(files, i, entry) {
        const char *name;
        json_int_t size;
        if (json_unpack(entry, "{s:s, s:I}", "name", &name, "size", &size))
            return false;
        if (size < 0 || size > BACKUP_FILE_BYTES_MAX)
            return false;
        if (!backup_is_file_name(name) || backup_point_file(point, name) >= 0)
            return false;

        point->files[point->file_count++] =
            (struct backup_file){ .name = name, .size = (uint64_t)size, .entry = entry };
    }
    return true;
}

static int
read_encryption(struct backup_point *point, json_t *encryption)
{
    const char *cipher, *kdf, *salt;
    json_int_t iterations;

    if (json_is_null(encryption))
        return 0;

    if (json_unpack(encryption, "{s:s, s:s}", "cipher", &cipher, "kdf", &kdf))
        return BOT_ECORRUPT;
    if (strcmp(cipher, "aes-256-ctr") || strcmp(kdf, "pbkdf2-sha256"))
        return BOT_EVERSION;

    if (json_unpack(encryption, "{s:s, s:I}", "salt", &salt, "iterations", &iterations) ||
        iterations < 1 || iterations > ITERATIONS_MAX ||
        !backup_unhex(salt, point->key.salt, sizeof point->key.salt))
        return BOT_ECORRUPT;

    point->key.iterations = (unsigned)iterations;
    point->encrypted = true;
    return 0;
}

static bool
has_valid_names(const json_t *manifest)
{
    static const char *const required[] = { "guest", "session", "kind", "consistency" };
    static const char *const may_be_empty[] = { "zone", "volume" };

    for (size_t i = 0; i < ARRAY_SIZE(required); i++)
        if (text_check_name(json_str(manifest, required[i])))
            return false;

    for (size_t i = 0; i < ARRAY_SIZE(may_be_empty); i++) {
        const char *name = json_string_value(json_object_get(manifest, may_be_empty[i]));
        if (!name || (name[0] && text_check_name(name)))
            return false;
    }
    return true;
}

static int
read_members(struct backup_point *point)
{
    const char *format;
    json_int_t version;
    if (json_unpack(point->manifest, "{s:s, s:I}", "format", &format, "version", &version) ||
        strcmp(format, "botella-backup") || version < 1)
        return BOT_ECORRUPT;
    if (version > BACKUP_VERSION)
        return BOT_EVERSION;

    const char *id, *uuid, *catalog, *script;
    json_int_t time_ms;
    json_t *files, *encryption;
    if (json_unpack(point->manifest, "{s:s, s:s, s:I, s:s, s:s, s:o, s:o}", "point", &id, "uuid",
                    &uuid, "time_ms", &time_ms, "catalog_sha256", &catalog, "script_sha256",
                    &script, "files", &files, "encryption", &encryption))
        return BOT_ECORRUPT;

    uuid_t parsed;
    if (!has_valid_names(point->manifest) || !backup_is_id(id) || uuid_parse(uuid, parsed) ||
        time_ms < 0)
        return BOT_ECORRUPT;
    if (!backup_unhex(catalog, point->catalog_hash, BACKUP_HASH_BYTES) ||
        !backup_unhex(script, point->script_hash, BACKUP_HASH_BYTES))
        return BOT_ECORRUPT;
    if (!read_files(point, files))
        return BOT_ECORRUPT;

    text_copy(point->id, id);
    return read_encryption(point, encryption);
}

int
backup_manifest_parse(const char *text, size_t size, struct backup_point **ret_point)
{
    struct backup_point *point = calloc(1, sizeof *point);
    if (!point)
        return -ENOMEM;

    point->text = malloc(size + 1);
    if (!point->text) {
        free(point);
        return -ENOMEM;
    }
    memcpy(point->text, text, size);
    point->text[size] = '\0';
    point->text_size = size;

    point->manifest = json_loadb(text, size, JSON_REJECT_DUPLICATES, NULL);
    int error = checksum_matches(text, size, point->manifest) ? read_members(point) : BOT_ECHECKSUM;
    if (error) {
        backup_point_free(point);
        return error;
    }

    *ret_point = point;
    return 0;
}

char *
backup_manifest_format(const json_t *manifest, const struct backup_key *key)
{
    CLEANUP_FREE char *dump = json_dumps(manifest, JSON_INDENT(2));
    if (!dump)
        return NULL;

    /* The first line of the dump, its opening brace, is replaced by the head. */
    char *text;
    if (asprintf(&text, "%s\n", dump + strlen("{\n")) < 0)
        return NULL;
    CLEANUP_FREE char *body = text;

    char hex[BACKUP_HASH_TEXT_SIZE], mac[BACKUP_HASH_TEXT_SIZE] = "";
    uint8_t hash[BACKUP_HASH_BYTES];
    backup_hash(body, strlen(body), hash);
    text_hex(hash, sizeof hash, hex);
    if (key) {
        backup_key_sign(key, body, strlen(body), hash);
        text_hex(hash, sizeof hash, mac);
    }

    return asprintf(&text, HEAD_FORMAT "%s", hex, mac, body) < 0 ? NULL : text;
}

bool
backup_manifest_is_authentic(const struct backup_point *point)
{
    uint8_t stored[BACKUP_HASH_BYTES], actual[BACKUP_HASH_BYTES];
    size_t size;
    const char *body = body_of(point->text, point->text_size, &size);

    backup_key_sign(&point->key, body, size, actual);
    if (!backup_unhex(json_str(point->manifest, "hmac"), stored, sizeof stored))
        return false;
    return memeql_sec(stored, actual, sizeof stored);
}

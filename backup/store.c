/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/store.h"

#include "backup/pin.h"
#include "base/clock.h"
#include "base/encoding.h"
#include "base/scope.h"
#include "base/secret_file.h"
#include "base/text.h"

#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define PACE_STEP_MS 50

int
backup_fail(struct target_error *why, int error, const char *format, ...)
{
    struct target_error message;
    va_list list;
    va_start(list, format);
    vsnprintf(message.text, sizeof message.text, format, list);
    va_end(list);
    *why = message;
    return error;
}

bool
backup_is_damage(int error)
{
    return error == BOT_ECHECKSUM || error == BOT_ECORRUPT || error == -ENOENT ||
           error == -ENODATA || error == -EFBIG;
}

int64_t
backup_wall_ms(void)
{
    return clock_wall_ns() / (int64_t)NS_PER_MS;
}

struct backup_path
backup_path(const char *format, ...)
{
    struct backup_path path;
    va_list list;
    va_start(list, format);
    vsnprintf(path.text, sizeof path.text, format, list);
    va_end(list);
    return path;
}

struct backup_path
backup_pack_path(const char *folder, const char *name, const char *suffix)
{
    return backup_path("%s/data/%s%s", folder, name, suffix);
}

/* The passphrase is the line as it is, even with a byte order mark: older backups depend on it. */
static int
read_passphrase(const char *path, char **ret_passphrase, struct target_error *why)
{
    static const struct secret_kind kind = { .name = "key file" };
    CLEANUP_SECRET struct secret_file file = { 0 };
    if (secret_file_read(&kind, path, &file, why->text, sizeof why->text))
        return BOT_ECONFIG;

    size_t length = strcspn(file.whole, "\r\n");
    /* Anything after the first line would look like a part of the key, and not be one. */
    if (length < PASSPHRASE_MIN || length > PASSPHRASE_MAX || strlen(file.text) != file.size ||
        *secret_trim(file.whole + length))
        return backup_fail(why, BOT_ECONFIG,
                           "key file %s must hold one line of %d to %d bytes, such as the output "
                           "of: openssl rand -base64 32",
                           path, PASSPHRASE_MIN, PASSPHRASE_MAX);

    *ret_passphrase = strndup(file.whole, length);
    return *ret_passphrase ? 0 : backup_fail(why, -ENOMEM, "out of memory");
}

static int
read_former(struct backup_store *store, struct target_error *why)
{
    char path[PATH_MAX], *rest = NULL;
    unsigned count = 0;

    snprintf(path, sizeof path, "%s" BACKUP_FORMER_SUFFIX, store->config.key_file);
    if (access(path, F_OK))
        return 0;

    static const struct secret_kind kind = { .name = "file of former keys" };
    if (secret_file_read(&kind, path, &store->former_file, why->text, sizeof why->text))
        return BOT_ECONFIG;

    for (char *line = strtok_r(store->former_file.whole, "\r\n", &rest); line;
         line = strtok_r(NULL, "\r\n", &rest)) {
        if (strcmp(encoding_skip_bom(line), BACKUP_FORMER_NONE) == 0)
            store->was_plain = true;
        else if (count < BACKUP_FORMER_MAX)
            store->former[count++] = line;
        else
            return backup_fail(why, BOT_ECONFIG, "%.900s has more than %d keys", path,
                               BACKUP_FORMER_MAX);
    }
    return 0;
}

static int
read_keys(struct backup_store *store, struct target_error *why)
{
    if (!store->config.key_file)
        return 0;

    int error = read_passphrase(store->config.key_file, &store->passphrase, why);
    if (error)
        return error;
    return read_former(store, why);
}

int
backup_keys_open(const char *key_file, struct backup_store **ret_store, struct target_error *why)
{
    struct backup_store *store = calloc(1, sizeof *store);
    if (!store)
        return backup_fail(why, -ENOMEM, "out of memory");
    store->config.key_file = key_file;

    int error = read_keys(store, why);
    if (error) {
        backup_store_close(store);
        return error;
    }

    *ret_store = store;
    return 0;
}

int
backup_store_open(const struct backup_store_config *config, struct backup_store **ret_store,
                  struct target_error *why)
{
    const struct target_options options = { .credentials = config->credentials,
                                            .retry = config->retry };
    struct backup_store *store = NULL;
    int error = backup_keys_open(config->key_file, &store, why);
    if (!store)
        return error;

    store->config = *config;
    error = target_open(config->url, &options, &store->target, why);
    if (error) {
        backup_store_close(store);
        return error;
    }

    *ret_store = store;
    return 0;
}

void
backup_store_close(struct backup_store *store)
{
    if (!store)
        return;

    backup_unpin(store);
    target_close(store->target);
    if (store->passphrase)
        explicit_bzero(store->passphrase, strlen(store->passphrase));
    free(store->passphrase);
    secret_file_clear(&store->former_file);
    explicit_bzero(store, sizeof *store);
    free(store);
}

bool
backup_store_cancelled(const struct backup_store *store)
{
    return store->config.cancel && atomic_load(store->config.cancel);
}

int
backup_store_step(struct backup_store *store, uint64_t done, uint64_t total,
                  struct target_error *why)
{
    if (store->config.progress)
        store->config.progress(store->config.arg, done, total);
    return backup_store_cancelled(store) ? backup_fail(why, -ECANCELED, "cancelled") : 0;
}

int
backup_store_pace(struct backup_store *store, size_t size, struct target_error *why)
{
    if (!store->config.bwlimit)
        return 0;

    for (uint64_t now_ns = clock_now_ns(); now_ns < store->paced_ns; now_ns = clock_now_ns()) {
        if (backup_store_cancelled(store))
            return backup_fail(why, -ECANCELED, "cancelled");
        clock_sleep_ms(
            MIN_OF((store->paced_ns - now_ns) / NS_PER_MS + 1, (unsigned long long)PACE_STEP_MS));
    }

    store->paced_ns = clock_now_ns() + size * NS_PER_S / store->config.bwlimit;
    return 0;
}

int
backup_store_put(struct backup_store *store, const char *path, const void *data, size_t size,
                 struct target_error *why)
{
    int error = backup_store_pace(store, size, why);
    if (error)
        return error;
    return target_put(store->target, path, data, size, why);
}

int
backup_store_list(struct backup_store *store, const char *path, struct target_listing *ret_list,
                  struct target_error *why)
{
    int error = target_list(store->target, path, ret_list, why);
    if (error)
        *ret_list = (struct target_listing){ .count = 0 };
    return error == -ENOENT ? 0 : error;
}

int
backup_store_remove(struct backup_store *store, const char *path, struct target_error *why)
{
    int error = target_remove(store->target, path, why);
    return error == -ENOENT ? 0 : error;
}

const struct target_entry *
backup_listed(const struct target_listing *list, const char *name)
{
    for (size_t i = 0; i < list->count; i++)
        if (strcasecmp(list->entries[i].name, name) == 0)
            return &list->entries[i];
    return NULL;
}

int
backup_unlisted(struct target_error *why, const char *path)
{
    return backup_fail(why, -EIO,
                       "the target's listing is incomplete: %s exists, but is not listed "
                       "correctly; check the server's limits and permissions",
                       path);
}

int
backup_store_get(struct backup_store *store, const char *path, size_t max,
                 const uint8_t hash[BACKUP_HASH_BYTES], void **ret_data, size_t *ret_size,
                 struct target_error *why)
{
    void *data;
    int error = target_get_all(store->target, path, max, &data, ret_size, why);
    if (error)
        return error;

    if (!backup_hash_matches(data, *ret_size, hash)) {
        free(data);
        return backup_fail(why, BOT_ECHECKSUM, "%s is damaged: checksum does not match", path);
    }

    *ret_data = data;
    return 0;
}

/* Completes 'key'.  Deriving is slow, so 'last' caches the previous result for 'passphrase'. */
static void
derive(struct backup_key *last, const char *passphrase, struct backup_key *key)
{
    if (last->iterations != key->iterations || memcmp(last->salt, key->salt, sizeof key->salt)) {
        *last = *key;
        backup_key_derive(last, passphrase);
    }
    *key = *last;
}

void
backup_store_derive(struct backup_store *store, struct backup_key *key)
{
    derive(&store->key, store->passphrase, key);
}

/* An editor may have added or removed a byte order mark or blanks since the backup was made, so
 * other spellings of the passphrase are tried too.  restore.sh tries the same. */
static bool
find_key(struct backup_store *store, struct backup_point *point)
{
    char bare[PASSPHRASE_MAX + 1], spelling[PASSPHRASE_MAX + 8];
    const char *line = encoding_skip_bom(store->passphrase);
    text_copy(bare, line);
    secret_trim(bare);
    const char *const parts[BACKUP_SPELLINGS][2] = {
        { bare, "" }, { ENCODING_BOM, line }, { line, "" }, { bare, " " }
    };

    backup_store_derive(store, &point->key);
    bool found = backup_manifest_is_authentic(point);

    for (unsigned i = 0; !found && i < BACKUP_SPELLINGS; i++) {
        snprintf(spelling, sizeof spelling, "%s%s", parts[i][0], parts[i][1]);
        if (strcmp(spelling, store->passphrase) == 0)
            continue;
        derive(&store->other_keys[i], spelling, &point->key);
        found = backup_manifest_is_authentic(point);
    }

    for (unsigned i = 0; !found && i < BACKUP_FORMER_MAX && store->former[i]; i++) {
        derive(&store->former_keys[i], store->former[i], &point->key);
        found = backup_manifest_is_authentic(point);
        point->superseded = found;
    }

    explicit_bzero(bare, sizeof bare);
    explicit_bzero(spelling, sizeof spelling);
    return found;
}

/* --- restore points --------------------------------------------------------------------------- */

/* Reads the manifest at 'path'.  Only the marker BACKUP_COMPLETE tells a manifest that is lost
 * (BOT_ECORRUPT) from one that was never written (-ENOENT). */
static int
read_manifest(struct backup_store *store, const char *path, const char *marker, void **ret_text,
              size_t *ret_size, struct target_error *why)
{
    int error = target_get_all(store->target, path, BACKUP_MANIFEST_MAX, ret_text, ret_size, why);
    if (error != -ENOENT)
        return error;

    uint64_t marker_size;
    error = target_size(store->target, marker, &marker_size, why);
    if (error)
        return error;

    /* A backup may have completed in between. */
    error = target_get_all(store->target, path, BACKUP_MANIFEST_MAX, ret_text, ret_size, why);
    if (error == -ENOENT)
        return backup_fail(why, BOT_ECORRUPT, "%s is missing", path);
    return error;
}

int
backup_point_peek(struct backup_store *store, const char *folder, const char *id,
                  struct backup_point **ret_point, struct target_error *why)
{
    struct backup_path path = backup_path("%s/%s/" BACKUP_MANIFEST, folder, id);
    struct backup_path marker = backup_path("%s/%s/" BACKUP_COMPLETE, folder, id);
    CLEANUP_FREE void *text = NULL;
    size_t size;
    int error = read_manifest(store, path.text, marker.text, &text, &size, why);
    if (error)
        return error;

    struct backup_point *point;
    error = backup_manifest_parse(text, size, &point);
    if (error == BOT_EVERSION)
        return backup_fail(why, error, "%s was written by a newer version of Botella", path.text);
    if (error)
        return backup_fail(why, error, "%s is damaged: %s", path.text, bot_strerror(error));
    if (strcmp(point->id, id)) {
        backup_point_free(point);
        return backup_fail(why, BOT_ECORRUPT, "%s belongs to another restore point", path.text);
    }

    text_copy(point->folder, folder);
    *ret_point = point;
    return 0;
}

int
backup_point_catalog(struct backup_store *store, struct backup_point *point,
                     struct target_error *why)
{
    struct backup_path path = backup_path("%s/%s/" BACKUP_CATALOG, point->folder, point->id);
    CLEANUP_FREE void *text = NULL;
    size_t size;
    int error = backup_store_get(store, path.text, BACKUP_CATALOG_MAX, point->catalog_hash, &text,
                                 &size, why);
    if (error)
        return error;

    error = backup_catalog_parse(point, text, size);
    return error ? backup_fail(why, error, "%s: %s", path.text, bot_strerror(error)) : 0;
}

int
backup_point_load(struct backup_store *store, const char *folder, const char *id,
                  struct backup_point **ret_point, struct target_error *why)
{
    struct backup_point *point = NULL;
    int error = backup_point_peek(store, folder, id, &point, why);
    if (!error)
        error = backup_point_catalog(store, point, why);
    if (error) {
        backup_point_free(point);
        return error;
    }

    *ret_point = point;
    return 0;
}

int
backup_point_check_script(struct backup_store *store, const struct backup_point *point,
                          struct target_error *why)
{
    CLEANUP_FREE void *text = NULL;
    size_t size;
    return backup_store_get(store,
                            backup_path("%s/%s/" BACKUP_SCRIPT, point->folder, point->id).text,
                            BACKUP_MANIFEST_MAX, point->script_hash, &text, &size, why);
}

/* Returns whether 'key_file' is botellad's copy of a named target's key, target.NAME.passphrase. */
static bool
is_of_named_target(const char *key_file, char ret_name[64])
{
    static const char prefix[] = "/target.", suffix[] = ".passphrase";
    const char *file = strrchr(key_file, '/');
    const char *end = strrchr(key_file, '.');
    if (!file || strncmp(file, prefix, strlen(prefix)) != 0 || strcmp(end, suffix) != 0)
        return false;

    const char *name = file + strlen(prefix);
    if (end <= name)
        return false;
    snprintf(ret_name, 64, "%.*s", (int)(end - name), name);
    return true;
}

/* The point is encrypted and there is no key, or the reverse. */
static int
refuse_mismatch(const struct backup_store *store, const struct backup_point *point,
                struct target_error *why)
{
    char name[64];
    if (point->encrypted)
        return backup_fail(why, BOT_EAUTH,
                           "restore point %s is encrypted: use --key-file, or store the key with "
                           "botella target set --key-file",
                           point->id);
    if (is_of_named_target(store->config.key_file, name))
        return backup_fail(why, BOT_EAUTH,
                           "restore point %s is not encrypted, but target %s has a key; if the "
                           "point is yours, run: botella target set %s --allow-plain",
                           point->id, name, name);
    return backup_fail(why, BOT_EAUTH,
                       "restore point %s is not encrypted: leave out --key-file, and use another "
                       "--session for encrypted backups",
                       point->id);
}

int
backup_point_unlock(struct backup_store *store, struct backup_point *point,
                    struct target_error *why)
{
    if (point->unlocked)
        return 0;

    point->superseded = !point->encrypted && store->was_plain;
    if (point->encrypted != (store->passphrase != NULL) && !point->superseded)
        return refuse_mismatch(store, point, why);
    if (point->encrypted && !find_key(store, point))
        return backup_fail(why, BOT_EAUTH,
                           "wrong key for restore point %s, or its manifest was altered (spaces "
                           "and tabs around the original passphrase are part of it)",
                           point->id);

    point->unlocked = true;
    return 0;
}

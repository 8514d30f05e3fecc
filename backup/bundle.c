/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/bundle.h"

#include "backup/jobs/ledger.h"
#include "backup/jobs/settings.h"
#include "backup/store.h"
#include "base/file.h"
#include "base/replica.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "cluster/pki.h"
#include "zones/sections.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <nettle/base64.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define BUNDLE_VERSION 1
#define MAP_VERSION 1 /* of settings.json and jobs.json */
#define FILES_MAX 1000
#define PATH_BYTES_MAX 255
#define CONTENT_BYTES_MAX (64U << 20)
#define ROSTER "former/cluster.conf"
#define JOBS "state/jobs.json"
#define SETTINGS "state/settings.json"
#define TOKENS "tokens/" /* begins their keys in the settings */

static json_t *
files_of(const json_t *bundle)
{
    return json_object_get(bundle, "files");
}

/* Whether 'path' may be in a bundle.  Unpacking such a path never leaves the directory. */
static bool
is_path(const char *path)
{
    bool has_known_top = !strncmp(path, "etc/", 4) || !strncmp(path, "state/", 6) ||
                         !strncmp(path, "former/", 7);
    if (strlen(path) > PATH_BYTES_MAX || !has_known_top)
        return false;

    for (const char *at = path; *at; at++)
        if ((unsigned char)*at < ' ')
            return false;

    /* No component is empty, "." or "..". */
    for (const char *slash = strchr(path, '/'); slash; slash = strchr(slash + 1, '/')) {
        size_t length = strcspn(slash + 1, "/");
        if (length <= 2 && strspn(slash + 1, ".") == length)
            return false;
    }
    return true;
}

/* Returns false without memory. */
static bool
set_file(json_t *bundle, const char *path, unsigned mode, const char *data, size_t size)
{
    size_t length = BASE64_ENCODE_RAW_LENGTH(size);
    CLEANUP_FREE char *text = malloc(length + 1);
    if (!text)
        return false;
    base64_encode_raw(text, size, (const uint8_t *)data);

    json_t *file = json_pack("{s:i, s:s%}", "mode", (int)mode, "base64", text, length);
    return json_object_set_new(files_of(bundle), path, file) == 0;
}

/* Returns the content and a NUL, to be freed; NULL if the file is missing or malformed. */
static char *
content_of(const json_t *bundle, const char *path, size_t *ret_size)
{
    const json_t *text = json_object_get(json_object_get(files_of(bundle), path), "base64");
    if (!json_is_string(text))
        return NULL;

    size_t length = json_string_length(text);
    char *data = malloc(BASE64_DECODE_LENGTH(length) + 1);
    if (!data)
        return NULL;

    struct base64_decode_ctx context;
    base64_decode_init(&context);
    if (!base64_decode_update(&context, ret_size, (uint8_t *)data, length,
                              json_string_value(text)) ||
        !base64_decode_final(&context)) {
        free(data);
        return NULL;
    }

    data[*ret_size] = 0;
    return data;
}

/* --- collecting ------------------------------------------------------------------------------- */

struct collection {
    json_t *bundle, *warnings;
    json_t *directories; /* [[PATH, MASK]] that are yet to be read */
    size_t bytes;        /* of the files so far */
    struct target_error *why;
};

/* 'mask' has the permissions that the directories above leave in effect. */
static int
add_file(struct collection *collection, const char *source, const char *path, unsigned mask)
{
    CLEANUP_FREE char *data = NULL;
    struct stat status;
    size_t size = 0;
    int error;

    if (stat(source, &status))
        error = -errno;
    else
        error = file_read(source, CONTENT_BYTES_MAX - collection->bytes, &data, &size);
    if (error == -ENOENT)
        return 0;
    if (error == -EFBIG || json_object_size(files_of(collection->bundle)) == FILES_MAX)
        return backup_fail(collection->why, -EFBIG,
                           "with %s, the configuration has more than %d files or %u MiB", source,
                           FILES_MAX, CONTENT_BYTES_MAX >> 20);
    if (error)
        return backup_fail(collection->why, error, "cannot read %s: %s", source,
                           bot_strerror(error));

    collection->bytes += size;
    if (!set_file(collection->bundle, path, status.st_mode & mask, data, size))
        return backup_fail(collection->why, -ENOMEM, "out of memory");
    return 0;
}

/* A rebuilt cluster gets new ones, which keeps the former hosts out. */
static bool
is_renewed(const char *path)
{
    return !strcmp(path, "etc/pki/host.key") || !strcmp(path, "etc/pki/host.crt") ||
           !strcmp(path, "etc/cluster.key");
}

static int
add_entry(struct collection *collection, const char *conf_dir, const char *path, unsigned mask)
{
    json_auto_t *text = json_string(path);
    char source[PATH_MAX];
    struct stat status;

    snprintf(source, sizeof source, "%s%s", conf_dir, path + strlen("etc"));
    if (is_renewed(path))
        return 0;
    if (!strcmp(path, "etc/cluster.conf"))
        return add_file(collection, source, ROSTER, mask);
    if (!strcmp(path, "etc/botella.conf"))
        return add_file(collection, source, "former/botella.conf", mask);

    if (stat(source, &status)) {
        if (errno == ENOENT)
            return 0;
        return backup_fail(collection->why, -errno, "cannot read %s: %m", source);
    }

    if (!text || !is_path(path) || !(S_ISREG(status.st_mode) || S_ISDIR(status.st_mode))) {
        struct target_error warning;
        backup_fail(&warning, 0, "%.900s is left out for its type or name", source);
        if (json_array_size(collection->warnings) < 10)
            json_array_append_new(collection->warnings, rpc_json_text(warning.text));
        return 0;
    }

    if (S_ISREG(status.st_mode))
        return add_file(collection, source, path, mask);

    if (json_array_size(collection->directories) == FILES_MAX)
        return backup_fail(collection->why, -EFBIG, "%s has more than %d directories", conf_dir,
                           FILES_MAX);
    if (json_array_append_new(collection->directories, json_pack("[s, i]", path, (int)mask)))
        return backup_fail(collection->why, -ENOMEM, "out of memory");
    return 0;
}

static int
add_directory(struct collection *collection, const char *conf_dir, const json_t *directory)
{
    const char *parent = json_string_value(json_array_get(directory, 0));
    unsigned mask = (unsigned)json_integer_value(json_array_get(directory, 1));
    char source[PATH_MAX];
    struct dirent **entries;
    struct stat status;

    snprintf(source, sizeof source, "%s%s", conf_dir, parent + strlen("etc"));
    if (stat(source, &status))
        return backup_fail(collection->why, -errno, "cannot read %s: %m", source);
    int count = scandir(source, &entries, NULL, alphasort);
    if (count < 0)
        return backup_fail(collection->why, -errno, "cannot read %s: %m", source);

    /* A bundle has no modes of directories, so the files of a private one become private. */
    mask &= status.st_mode & S_IXOTH ? 0777 : 0700;

    int error = 0;
    for (int i = 0; i < count; i++) {
        char path[2 * (PATH_BYTES_MAX + 1)];
        const char *name = entries[i]->d_name;
        snprintf(path, sizeof path, "%.255s/%s", parent, name);
        if (!error && strcmp(name, ".") && strcmp(name, ".."))
            error = add_entry(collection, conf_dir, path, mask);
        free(entries[i]);
    }
    free(entries);
    return error;
}

/* botellad has no such file until there is something to store, or after setting it aside. */
static int
add_state(struct collection *collection, const char *state_dir, const char *path)
{
    char source[PATH_MAX], aside[PATH_MAX + 16];
    snprintf(source, sizeof source, "%s%s", state_dir, path + strlen("state"));
    snprintf(aside, sizeof aside, "%s.unreadable", source);

    if (access(source, F_OK) && !access(aside, F_OK))
        return backup_fail(collection->why, BOT_ECORRUPT, "%s is unreadable; see botella status",
                           source);

    return add_file(collection, source, path, 0700);
}

int
bundle_collect(const char *conf_dir, const char *state_dir, json_t *warnings, json_t **ret_bundle,
               struct target_error *why)
{
    json_auto_t *bundle = json_pack("{s:i, s:{}}", "version", BUNDLE_VERSION, "files");
    json_auto_t *directories = json_pack("[[s, i]]", "etc", 0777);
    struct collection collection = {
        .bundle = bundle, .warnings = warnings, .directories = directories, .why = why
    };
    int error;

    /* The array grows while it is read. */
    for (size_t i = 0; i < json_array_size(directories); i++) {
        error = add_directory(&collection, conf_dir, json_array_get(directories, i));
        if (error)
            return error;
    }

    char fstab[PATH_MAX];
    snprintf(fstab, sizeof fstab, "%s/../fstab", conf_dir);
    error = add_file(&collection, fstab, "former/fstab", 0700);
    if (error)
        return error;

    error = add_state(&collection, state_dir, SETTINGS);
    if (error)
        return error;
    error = add_state(&collection, state_dir, JOBS);
    if (error)
        return error;

    *ret_bundle = json_incref(bundle);
    return 0;
}

/* --- checking --------------------------------------------------------------------------------- */

static bool
is_key_of(gnutls_x509_privkey_t key, gnutls_x509_crt_t certificate)
{
    unsigned char certificate_id[64], key_id[64];
    size_t certificate_size = sizeof certificate_id, key_size = sizeof key_id;

    if (gnutls_x509_crt_get_key_id(certificate, 0, certificate_id, &certificate_size))
        return false;
    if (gnutls_x509_privkey_get_key_id(key, 0, key_id, &key_size))
        return false;
    return certificate_size == key_size && !memcmp(certificate_id, key_id, key_size);
}

static bool
has_matching_ca(const json_t *bundle)
{
    size_t size;
    CLEANUP_FREE char *key_text = content_of(bundle, "etc/pki/ca.key", &size);
    CLEANUP_FREE char *certificate_text = content_of(bundle, "etc/pki/ca.crt", &size);
    if (!key_text || !certificate_text)
        return false;

    gnutls_x509_crt_t certificate;
    if (pki_parse(certificate_text, &certificate))
        return false;

    gnutls_x509_privkey_t key;
    bool matches = false;
    if (pki_parse_key(key_text, &key) == 0) {
        matches = is_key_of(key, certificate);
        gnutls_x509_privkey_deinit(key);
    }

    gnutls_x509_crt_deinit(certificate);
    return matches;
}

static json_t *
map_of(const json_t *bundle, const char *path)
{
    size_t size = 0;
    CLEANUP_FREE char *text = content_of(bundle, path, &size);
    return text ? json_loadb(text, size, 0, NULL) : NULL;
}

static int
check_file(const json_t *bundle, const char *path, const json_t *file, struct target_error *why)
{
    CLEANUP_FREE char *content = content_of(bundle, path, &(size_t){ 0 });
    if (!is_path(path) || !content || json_number(file, "mode") & ~0777LL)
        return backup_fail(why, BOT_ECORRUPT, "the configuration has a malformed entry");
    if (strcmp(path, SETTINGS) && strcmp(path, JOBS))
        return 0;

    json_auto_t *map = map_of(bundle, path);
    if (json_number(map, "version") > MAP_VERSION)
        return backup_fail(why, BOT_EVERSION, "%s needs a newer version of Botella", path);
    if (json_number(map, "version") < 1 || !json_is_array(json_object_get(map, "entries")))
        return backup_fail(why, BOT_ECORRUPT, "%s is damaged", path);
    return 0;
}

int
bundle_check(const json_t *bundle, struct roster **ret_roster, struct target_error *why)
{
    struct conf_error complaint;
    const char *path;
    size_t size = 0;
    json_t *file;

    if (json_number(bundle, "version") > BUNDLE_VERSION)
        return backup_fail(why, BOT_EVERSION, "the configuration needs a newer version of Botella");
    if (json_number(bundle, "version") < 1 || json_object_size(files_of(bundle)) > FILES_MAX)
        return backup_fail(why, BOT_ECORRUPT, "the configuration is malformed");

    json_object_foreach(files_of(bundle), path, file) {
        int error = check_file(bundle, path, file, why);
        if (error)
            return error;
    }

    if (!has_matching_ca(bundle))
        return backup_fail(why, BOT_ECONFIG,
                           "pki/ca.key is missing, or is not the key of pki/ca.crt");

    CLEANUP_FREE char *roster = content_of(bundle, ROSTER, &size);
    int error = roster_parse("cluster.conf", roster ? roster : "", roster ? size : 0, ret_roster,
                             &complaint);
    if (error)
        backup_fail(why, error, "%s", error == BOT_ECONFIG ? complaint.text : bot_strerror(error));
    return error;
}

/* --- restoring -------------------------------------------------------------------------------- */

int
bundle_disable_jobs(json_t *bundle, int64_t time_ms, json_t *names, struct target_error *why)
{
    json_auto_t *map = map_of(bundle, JOBS);
    json_auto_t *definitions = json_array();
    json_auto_t *fields = json_pack("{s:s}", "settings/enabled", "no");
    struct ledger ledger;
    json_t *item;
    size_t i;

    if (!json_object_get(files_of(bundle), JOBS))
        return 0;

    /* The keys of runs contain a slash, and those of jobs do not. */
    json_array_foreach(json_object_get(map, "entries"), i, item)
        if (!strchr(json_str(item, "key"), '/'))
            json_array_append(definitions, item);
    ledger_init(&ledger, "restore");
    ledger_merge(&ledger, definitions);

    json_auto_t *all = ledger_names(&ledger);
    json_array_foreach(all, i, item) {
        const char *name = json_string_value(item);
        if (!job_flag(json_object_get(ledger_job(&ledger, name), "settings"), "enabled"))
            continue;
        replica_change(&ledger.map, name, fields, time_ms);
        json_array_append(names, item);
    }

    json_object_set_new(map, "entries", replica_entries(&ledger.map));
    ledger_clear(&ledger);
    CLEANUP_FREE char *text = json_dumps(map, JSON_COMPACT);
    if (!text || !set_file(bundle, JOBS, 0600, text, strlen(text)))
        return backup_fail(why, -ENOMEM, "out of memory");
    return 0;
}

static void
disable_tokens(struct replica *settings, int64_t time_ms, json_t *names)
{
    json_auto_t *entries = replica_entries(settings);
    json_auto_t *fields = json_pack("{s:b}", "disabled", true);
    json_t *entry;
    size_t i;

    json_array_foreach(entries, i, entry) {
        const char *key = json_str(entry, "key");
        const json_t *token = strncmp(key, TOKENS, strlen(TOKENS)) ? NULL
                                                                   : replica_get(settings, key);
        if (!json_is_object(token) || json_flag(token, "disabled"))
            continue;

        json_array_append_new(names, json_string(key + strlen(TOKENS)));
        replica_change(settings, key, fields, time_ms);
    }
}

int
bundle_adapt_settings(json_t *bundle, int64_t time_ms, json_t *names, struct target_error *why)
{
    json_auto_t *map = map_of(bundle, SETTINGS);
    if (!map)
        map = json_pack("{s:i}", "version", MAP_VERSION);
    sections_omit_hosts(map);

    struct replica settings;
    json_t *entry;
    size_t i;
    replica_init(&settings, "restore");
    json_array_foreach(json_object_get(map, "entries"), i, entry)
        (void)replica_merge(&settings, entry);

    disable_tokens(&settings, time_ms, names);
    replica_write(&settings, SECTION_REBUILD "/" SECTION_REBUILD_KEY,
                  json_pack("{s:I, s:b}", "time_ms", (json_int_t)time_ms, "passive", true),
                  time_ms);
    json_object_set_new(map, "entries", replica_entries(&settings));
    replica_clear(&settings);

    CLEANUP_FREE char *text = json_dumps(map, JSON_COMPACT);
    if (!text || !set_file(bundle, SETTINGS, 0600, text, strlen(text)))
        return backup_fail(why, -ENOMEM, "out of memory");
    return 0;
}

static int
unpack_file(const json_t *bundle, const char *path, mode_t mode, const char *directory)
{
    size_t size = 0;
    CLEANUP_FREE char *data = content_of(bundle, path, &size);
    if (!data)
        return -ENOMEM;

    char to[PATH_MAX];
    snprintf(to, sizeof to, "%s/%.*s", directory, (int)(strrchr(path, '/') - path), path);
    int error = file_make_folder(to, 0700);
    if (error)
        return error;

    snprintf(to, sizeof to, "%s/%s", directory, path);
    return file_replace(to, data, size, mode);
}

int
bundle_unpack(const json_t *bundle, const char *directory, struct target_error *why)
{
    const char *path;
    json_t *file;
    json_object_foreach(files_of(bundle), path, file) {
        int error = unpack_file(bundle, path, (mode_t)json_number(file, "mode"), directory);
        if (error)
            return backup_fail(why, error, "cannot write %s/%s: %s", directory, path,
                               bot_strerror(error));
    }
    return 0;
}

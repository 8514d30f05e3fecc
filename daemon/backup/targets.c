/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/backup/targets.h"

#include "backup/store.h"
#include "backup/target/credentials.h"
#include "backup/target/url.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "base/writer.h"
#include "daemon/jobs/jobs.h"
#include "daemon/parts.h"
#include "daemon/settings/confirm.h"
#include "daemon/settings/settings.h"
#include "templates/pieces.h"

#include <string.h>

#define TARGETS_MAX 64

/* The files that a credentials file can name. */
static const struct {
    const char *member, *key;
} attachments[] = {
    { "ssh_key", "key-file" },
    { "known_hosts", "known-hosts" },
    { "ca_pem", "ca-file" },
};

static json_t *
find(const struct agent *agent, const char *name)
{
    return agent->settings && !text_check_name(name)
               ? settings_get(agent->settings, SETTINGS_TARGETS, name)
               : NULL;
}

/* --- files ------------------------------------------------------------------------------------ */

static json_t *
path_of(const struct agent *agent, const char *name, const char *member)
{
    return json_sprintf("%s/target.%s.%s", agent->host.run_dir, name, member);
}

/* Returns the text of its credentials file. */
static json_t *
credentials_of(const struct agent *agent, const char *name)
{
    const json_t *target = find(agent, name);
    json_t *text = json_string(json_str(target, "login"));
    for (size_t i = 0; text && i < ARRAY_SIZE(attachments); i++) {
        if (!*json_str(target, attachments[i].member))
            continue;
        json_auto_t *before = text, *path = path_of(agent, name, attachments[i].member);
        text = json_pack("s++++", json_string_value(before), "\n", attachments[i].key, " = ",
                         json_string_value(path));
    }
    return text;
}

static void
write_file(const struct agent *agent, const char *name, const char *member, const json_t *text)
{
    json_auto_t *path = path_of(agent, name, member);
    if (path && json_string_length(text))
        writer_replace(json_string_value(path), json_string_value(text), 0600, WRITER_UNSYNCED);
    else if (path)
        writer_remove(json_string_value(path), WRITER_UNSYNCED);
}

static void
write_files(void *self, const char *section, const char *name, json_t *target)
{
    const struct agent *agent = *(struct agent **)self;
    json_auto_t *credentials = credentials_of(agent, name);
    (void)section;
    if (text_check_name(name))
        return;
    for (size_t i = 0; i < ARRAY_SIZE(attachments); i++)
        write_file(agent, name, attachments[i].member,
                   json_object_get(target, attachments[i].member));
    write_file(agent, name, "passphrase", json_object_get(target, "passphrase"));
    write_file(agent, name, "login", credentials);
}

/* --- names ------------------------------------------------------------------------------------ */

/* Returns {url, credentials?, key_file?}, or NULL. */
static json_t *
access_of(const struct agent *agent, const char *name)
{
    const json_t *target = find(agent, name);
    json_auto_t *credentials = credentials_of(agent, name);
    if (!target)
        return NULL;
    return json_pack("{s:s, s:o*, s:o*}", "url", json_str(target, "url"), "credentials",
                     json_string_length(credentials) ? path_of(agent, name, "login") : NULL,
                     "key_file",
                     *json_str(target, "passphrase") ? path_of(agent, name, "passphrase") : NULL);
}

/* Files that the caller has given stay.  'key_key' may be NULL. */
static void
apply(json_t *args, const json_t *access, const char *url_key, const char *login_key,
      const char *key_key)
{
    json_object_set(args, url_key, json_object_get(access, "url"));
    if (!*json_str(args, login_key))
        json_object_set(args, login_key, json_object_get(access, "credentials"));
    if (key_key && !*json_str(args, key_key))
        json_object_set(args, key_key, json_object_get(access, "key_file"));
}

json_t *
targets_resolve_job(const struct agent *agent, const json_t *settings)
{
    json_auto_t *access = access_of(agent, json_str(settings, "to"));
    json_t *copy = json_deep_copy(settings);
    apply(copy, access, "to", "credentials", "key-file");
    return copy;
}

/* Returns { NAME or URL: access } of the named targets, and of the jobs' other ones. */
static json_t *
known_targets(struct agent *agent)
{
    json_auto_t *named = agent->settings ? settings_list(agent->settings, SETTINGS_TARGETS) : NULL;
    json_auto_t *jobs = jobs_all_settings(agent), *urls = json_object();
    json_t *known = json_object(), *value;
    const char *name;
    json_object_foreach(named, name, value) {
        json_object_set_new(known, name, access_of(agent, name));
        json_object_set(urls, json_str(value, "url"), value);
    }
    json_object_foreach(jobs, name, value) {
        const char *url = json_str(value, "to");
        if (*url && text_check_name(url) && !json_object_get(urls, url))
            json_object_set_new(known, url,
                                json_pack("{s:s, s:O*, s:O*}", "url", url, "credentials",
                                          json_object_get(value, "credentials"), "key_file",
                                          json_object_get(value, "key-file")));
    }
    return known;
}

static json_t *
sole_target(struct agent *agent, const char *key, char *why, size_t why_size)
{
    json_auto_t *known = known_targets(agent);
    if (json_object_size(known) == 1)
        return json_incref(json_object_iter_value(json_object_iter(known)));
    snprintf(why, why_size, "arguments are missing: --%s, as the cluster has %s", key,
             json_object_size(known) ? "several backup targets; see botella target ls and job ls"
                                     : "no backup target; see botella target add");
    return NULL;
}

int
targets_resolve_call(struct agent *agent, const struct api_verb *verb, json_t *args, char *why,
                     size_t why_size)
{
    for (const struct api_param *param = verb->params; param->key; param++) {
        const char *name = rpc_args_text(args, param->key);
        if (!param->value || strcmp(param->value, "TARGET") != 0 ||
            (name ? text_check_name(name) != 0 : !(param->flags & API_SOLE_TARGET)))
            continue;
        json_auto_t *access = name ? access_of(agent, name)
                                   : sole_target(agent, param->key, why, why_size);
        if (!access && name)
            snprintf(why, why_size,
                     "host %s knows no backup target %s; see botella target ls, or give "
                     "a URL or an absolute path",
                     agent->host.name, name);
        if (!access)
            return -EINVAL;
        bool is_second = !strcmp(param->key, "to") && api_verb_param(verb, "to_credentials");
        apply(args, access, param->key, is_second ? "to_credentials" : "credentials",
              !is_second && api_verb_param(verb, "key_file") ? "key_file" : NULL);
    }
    return 0;
}

/* --- verbs ------------------------------------------------------------------------------------ */

static json_t *
describe(struct agent *agent, const char *name)
{
    json_auto_t *jobs = jobs_all_settings(agent);
    json_t *users = json_array(), *settings;
    const char *job;
    json_object_foreach(jobs, job, settings)
        if (json_says(settings, "to", name))
            json_array_append_new(users, json_string(job));
    json_t *shown = json_pack("{s:s, s:O*, s:o}", "target", name, "zone",
                              json_object_get(find(agent, name), "zone"), "jobs", users);
    json_object_update_new(shown, access_of(agent, name));
    return shown;
}

static int
check(const json_t *target, const json_t *old, struct target_error *why)
{
    const char *passphrase = json_str(target, "passphrase");
    CLEANUP_FREE char *login = strdup(json_str(target, "login"));
    struct credentials parsed;
    if (!login || credentials_parse("login", login, strlen(login), &parsed, why) ||
        target_url_check(json_str(target, "url"), why))
        return -EINVAL;
    if (*parsed.key_file || *parsed.known_hosts || *parsed.ca_file)
        return target_fail(why, -EINVAL, "the login must not name files: send their contents");
    if (*json_str(old, "passphrase") && !json_says(old, "passphrase", passphrase))
        return target_fail(
            why, BOT_EREFUSED,
            "its backups need the stored passphrase; for a new one, add another target");
    if (*passphrase && (strlen(passphrase) < PASSPHRASE_MIN ||
                        strlen(passphrase) > PASSPHRASE_MAX || strpbrk(passphrase, "\r\n")))
        return target_fail(why, -EINVAL, "the passphrase must be one line of %d to %d bytes",
                           PASSPHRASE_MIN, PASSPHRASE_MAX);
    return 0;
}

/* A new login that does not mention SMB encryption must not switch it off. */
static void
keep_encryption(json_t *target, const json_t *old)
{
    CLEANUP_FREE char *before = strdup(json_str(old, "login"));
    const char *login = json_str(target, "login");
    struct credentials parsed;
    struct target_error why;
    if (!*login || !before || credentials_parse("login", before, strlen(before), &parsed, &why) ||
        !parsed.encrypt)
        return;
    for (const char *line = login; *(line += strspn(line, " \t\r\n")); line += strcspn(line, "\n"))
        if (!strncmp(line, "encrypt", strlen("encrypt")))
            return;
    json_object_set_new(target, "login", json_pack("s+", login, "\nencrypt = yes"));
}

/* 'old' is NULL for a new one. */
static void
store(struct agent *agent, struct rpc_request *request, const json_t *args, const json_t *old)
{
    static const char *const texts[] = { "url", "zone", "login", "passphrase" };
    json_auto_t *target = old ? json_deep_copy(old) : json_object();
    const char *name = json_str(args, "target");
    struct target_error why = { "out of memory" };
    int error = 0;
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
        json_object_set_new(target, texts[i], json_string(rpc_args_text(args, texts[i])));
    for (size_t i = 0; i < ARRAY_SIZE(attachments); i++) {
        const json_t *pieces = json_object_get(args, attachments[i].member);
        CLEANUP_FREE char *text = pieces_join(pieces);
        if (json_is_array(pieces) &&
            json_object_set_new(target, attachments[i].member, json_string(text)))
            error = target_fail(&why, -EINVAL, "its %s is too large, or no text",
                                attachments[i].key);
    }
    keep_encryption(target, old);
    if (error || (error = check(target, old, &why)))
        rpc_request_error(request, error, "%s", why.text);
    else if ((error = settings_set(agent->settings, SETTINGS_TARGETS, name, json_incref(target))))
        rpc_request_error(request, error, "nothing was changed: %s", settings_strerror(error));
    else
        confirm_setting(agent, request, SETTINGS_TARGETS, name, "target", describe(agent, name));
}

static bool
has_zone(const struct roster *roster, const char *zone)
{
    for (unsigned i = 0; i < roster->host_count; i++)
        if (roster_zones_have(&roster->hosts[i].zones, zone))
            return true;
    return false;
}

static void
on_add(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    json_auto_t *all = settings_list(agent->settings, SETTINGS_TARGETS);
    const char *name = json_str(args, "target"), *zone = rpc_args_text(args, "zone");
    if (text_check_name(name))
        rpc_request_error(request, -EINVAL, "a target's name is 1 to 63 of A-Z a-z 0-9 . _ -");
    else if (find(agent, name))
        rpc_request_error(request, -EEXIST, "target %s exists; see botella target set", name);
    else if (json_object_size(all) >= TARGETS_MAX)
        rpc_request_error(request, BOT_EREFUSED, "a cluster has at most %d targets", TARGETS_MAX);
    else if (zone && !has_zone(agent->host.roster, zone))
        rpc_request_error(request, -ENOENT, "there is no zone %.64s; see botella zone ls", zone);
    else
        store(agent, request, args, NULL);
}

/* Returns the target of the call, or answers it. */
static const json_t *
find_or_fail(const struct agent *agent, struct rpc_request *request, const json_t *args)
{
    const json_t *target = find(agent, json_str(args, "target"));
    if (!target)
        rpc_request_error(request, -ENOENT, "there is no target %.64s; see botella target ls",
                          json_str(args, "target"));
    return target;
}

static void
on_set(struct rpc_request *request, json_t *args, void *agent)
{
    const json_t *old = find_or_fail(agent, request, args);
    if (old)
        store(agent, request, args, old);
}

static void
on_remove(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    const char *name = json_str(args, "target");
    int error;
    if (!find_or_fail(agent, request, args))
        return;
    json_auto_t *shown = describe(agent, name);
    const char *job = json_string_value(json_array_get(json_object_get(shown, "jobs"), 0));
    if (job)
        rpc_request_error(request, -EBUSY, "job %s uses target %s: change or delete that job", job,
                          name);
    else if (json_object_get(shown, "key_file") && !json_flag(args, "force"))
        rpc_request_error(request, BOT_EREFUSED,
                          "its backups cannot be read without its passphrase: copy %s to a safe "
                          "place, then add --force",
                          json_str(shown, "key_file"));
    else if ((error = settings_set(agent->settings, SETTINGS_TARGETS, name, NULL)))
        rpc_request_error(request, error, "nothing was changed: %s", settings_strerror(error));
    else
        rpc_request_result(request, json_pack("{s:s}", "target", name));
}

static void
on_list(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    json_auto_t *all = settings_list(agent->settings, SETTINGS_TARGETS);
    json_t *list = json_array(), *target;
    const char *name;
    (void)args;
    json_object_foreach(all, name, target)
        json_array_append_new(list, describe(agent, name));
    rpc_request_result(request, json_pack("{s:o}", "targets", list));
}

static void
close_part(void *self)
{
    settings_unwatch((*(struct agent **)self)->settings, self);
    free(self);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    static const struct {
        const char *call;
        rpc_handler *handler;
    } calls[] = {
        { "target.add", on_add },
        { "target.set", on_set },
        { "target.list", on_list },
        { "target.remove", on_remove },
    };
    if (!agent->settings)
        return -ENODATA;
    json_auto_t *all = settings_list(agent->settings, SETTINGS_TARGETS);
    struct agent **self = malloc(sizeof(struct agent *));
    const char *name;
    json_t *target;
    if (!self)
        return -ENOMEM;
    *self = agent;
    json_object_foreach(all, name, target)
        write_files(self, SETTINGS_TARGETS, name, target);
    int error = settings_watch(agent->settings, SETTINGS_TARGETS, write_files, self);
    for (size_t i = 0; !error && i < ARRAY_SIZE(calls); i++)
        error = rpc_verbs_add(agent->verbs, calls[i].call, calls[i].handler, agent);
    if (error)
        close_part(self);
    else
        *ret_self = self;
    return error;
}

const struct agent_part part_targets = { .name = "targets",
                                         .open = open_part,
                                         .close = close_part };

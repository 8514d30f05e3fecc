/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/backup/targets.h"

#include "backup/jobs/record.h"
#include "backup/store.h"
#include "backup/target/url.h"
#include "base/log.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/parts.h"
#include "daemon/peers/confirm.h"
#include "daemon/peers/reach.h"
#include "daemon/settings/holders.h"
#include "daemon/settings/job_ledger.h"
#include "daemon/settings/pairings.h"
#include "daemon/settings/proofs.h"
#include "daemon/settings/settings.h"
#include "daemon/settings/stored_login.h"
#include "zones/sections.h"

#include <stdio.h>
#include <string.h>
#include <uuid/uuid.h>

#define TARGETS_MAX 64
#define EARLIER "passphrase." /* a field for each, so that no merge loses one */

struct targets {
    struct agent *agent;
    json_t *lost; /* [{ name, host, target }]: the losers of conflicts, until stored */
};

static json_t *
find(const struct agent *agent, const char *name)
{
    if (!agent->settings || text_check_name(name))
        return NULL;
    return settings_get(agent->settings, SETTINGS_TARGETS, name);
}

/* --- files ------------------------------------------------------------------------------------ */

static struct stored_login
login_of(const struct agent *agent, const char *name)
{
    return (struct stored_login){ agent, "target", name, find(agent, name) };
}

/* Returns the passphrases that it has had, as the keys of an object. */
static json_t *
former_keys(const json_t *target)
{
    json_t *keys = json_object(), *value;
    const char *field;
    json_object_foreach((json_t *)target, field, value)
        if (!strncmp(field, EARLIER, strlen(EARLIER)))
            json_object_set(keys, json_string_value(value), json_true());
    json_object_del(keys, json_str(target, "passphrase"));
    return keys;
}

static void
write_files(void *self, const char *section, const char *name, json_t *target)
{
    const struct stored_login login = login_of(((struct targets *)self)->agent, name);
    json_auto_t *keys = former_keys(target);
    json_auto_t *lines = json_string("");
    const char *key;
    json_t *unused;
    (void)section;

    json_object_foreach(keys, key, unused) {
        json_auto_t *before = lines;
        lines = json_pack("s++", json_string_value(before), key, "\n");
    }

    stored_login_write_file(&login, "passphrase" BACKUP_FORMER_SUFFIX, lines);
    stored_login_write_file(&login, "passphrase", json_object_get(target, "passphrase"));
    stored_login_write(&login);
}

/* --- conflicts -------------------------------------------------------------------------------- */

static bool
knows_key(const json_t *target, const char *passphrase)
{
    json_auto_t *former = former_keys(target);
    return json_says(target, "passphrase", passphrase) || json_object_get(former, passphrase);
}

/* The winner may not be stored yet, so the comparison with it waits for the merge to end. */
void
targets_keep_lost(struct agent *agent, const char *key, const char *host, json_t *value)
{
    static const char prefix[] = SETTINGS_TARGETS "/";
    struct targets *targets = agent_part_self(agent, &part_targets);
    if (!targets || !*json_str(value, "passphrase") || strncmp(key, prefix, strlen(prefix)) != 0)
        return;

    json_array_append_new(targets->lost, json_pack("{s:s, s:s, s:O}", "name", key + strlen(prefix),
                                                   "host", host, "target", value));
}

/* Stores 'target' under another name, unless its key is known.  Returns 0 or a negative error. */
static int
store_aside(struct agent *agent, const char *name, const char *host, json_t *target)
{
    const char *passphrase = json_str(target, "passphrase");
    if (!zones_reaches_all(agent, agent->host.name) || knows_key(find(agent, name), passphrase))
        return 0;

    /* Each manager that sees the conflict chooses the same name. */
    char kept[ROSTER_NAME_SIZE];
    snprintf(kept, sizeof kept, "%.38s.%.20s", name, host);
    for (unsigned n = 2; find(agent, kept); n++) {
        if (knows_key(find(agent, kept), passphrase))
            return 0;
        snprintf(kept, sizeof kept, "%.38s.%.20s.%u", name, host, n % 1000);
    }

    int error = settings_set(agent->settings, SETTINGS_TARGETS, kept, json_incref(target));
    if (!error)
        log_note("a target that has lost a conflict is kept as %s", kept);
    return error;
}

void
targets_store_lost(struct agent *agent)
{
    struct targets *targets = agent_part_self(agent, &part_targets);

    while (targets && json_array_size(targets->lost)) {
        const json_t *lost = json_array_get(targets->lost, 0);
        if (store_aside(agent, json_str(lost, "name"), json_str(lost, "host"),
                        json_object_get(lost, "target")))
            return;
        json_array_remove(targets->lost, 0);
    }
}

static void
on_tick(void *self, const struct inventory_table *table)
{
    (void)table;
    targets_store_lost(((struct targets *)self)->agent);
}

/* --- names ------------------------------------------------------------------------------------ */

json_t *
targets_access(const struct agent *agent, const char *name)
{
    const struct stored_login login = login_of(agent, name);
    if (!login.value)
        return NULL;
    return json_pack("{s:s, s:o*, s:o*}", "url", json_str(login.value, "url"), "credentials",
                     stored_login_file(&login), "key_file",
                     *json_str(login.value, "passphrase") ? stored_login_path(&login, "passphrase")
                                                          : NULL);
}

const char *
targets_zone(const struct agent *agent, const char *name)
{
    const json_t *target = find(agent, name);
    return target ? json_str(target, "zone") : NULL;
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
    const char *key = json_object_get(settings, "drill") ? "from" : "to";
    json_auto_t *access = targets_access(agent, json_str(settings, key));
    json_t *copy = json_deep_copy(settings);
    apply(copy, access, key, "credentials", "key-file");
    return copy;
}

json_t *
targets_known(struct agent *agent)
{
    json_auto_t *named = agent->settings ? settings_list(agent->settings, SETTINGS_TARGETS) : NULL;
    json_auto_t *jobs = jobs_all_settings(agent);
    json_auto_t *urls = json_object();
    json_t *known = json_object(), *value;
    const char *name;

    json_object_foreach(named, name, value) {
        json_object_set_new(known, name, targets_access(agent, name));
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

bool
targets_have_url(struct agent *agent, const char *url)
{
    json_auto_t *known = targets_known(agent);
    json_auto_t *jobs = jobs_all_settings(agent);
    const char *name;
    json_t *value;

    json_object_foreach(known, name, value)
        if (record_is_same_target(json_str(value, "url"), url))
            return true;
    json_object_foreach(jobs, name, value)
        if (record_is_same_target(json_str(value, "from"), url))
            return true;
    return false;
}

/* A live restore has recorded its target. */
bool
targets_has_default(const struct api_param *param, const json_t *args)
{
    return param->flags & API_SOLE_TARGET && !json_flag(args, "resume");
}

json_t *
targets_sole(struct agent *agent)
{
    json_auto_t *known = targets_known(agent);
    if (json_object_size(known) != 1)
        return NULL;
    return json_string(json_object_iter_key(json_object_iter(known)));
}

static json_t *
sole_target(struct agent *agent, const char *key, char *why, size_t why_size)
{
    json_auto_t *known = targets_known(agent);
    if (json_object_size(known) == 1)
        return json_incref(json_object_iter_value(json_object_iter(known)));
    snprintf(why, why_size, "arguments are missing: --%s, as the cluster has %s", key,
             json_object_size(known) ? "several backup targets; see botella target ls and job ls"
                                     : "no backup target; see botella target add");
    return NULL;
}

/* This also stops a run whose target has got another server and login since it began. */
static int
check_login(const struct agent *agent, const char *url, const char *file, char *why,
            size_t why_size)
{
    json_auto_t *all = agent->settings ? settings_list(agent->settings, SETTINGS_TARGETS) : NULL;
    const char *name;
    json_t *target;

    json_object_foreach(all, name, target) {
        json_auto_t *access = targets_access(agent, name);
        if (!json_says(access, "credentials", file) ||
            record_is_same_target(json_str(target, "url"), url))
            continue;

        snprintf(why, why_size, "the login of target %s is only for its own URL: use its name",
                 name);
        return BOT_EREFUSED;
    }
    return 0;
}

static int
resolve_param(struct agent *agent, const struct api_verb *verb, const struct api_param *param,
              json_t *args, char *why, size_t why_size)
{
    /* A verb with two targets has separate arguments for the files of the second one. */
    bool is_second = !strcmp(param->key, "to") && api_verb_param(verb, "to_credentials");
    const char *login_key = is_second ? "to_credentials" : "credentials";
    const char *key_key = is_second ? "to_key_file" : "key_file";

    /* A URL or a path stays as it is, and so does a missing target that has no default. */
    const char *name = rpc_args_text(args, param->key);
    if (name ? !text_check_name(name) : targets_has_default(param, args)) {
        json_auto_t *access = name ? targets_access(agent, name)
                                   : sole_target(agent, param->key, why, why_size);
        if (name && targets_check_known(agent, name, why, why_size))
            return -EINVAL;
        if (!access)
            return -EINVAL;
        apply(args, access, param->key, login_key, api_verb_param(verb, key_key) ? key_key : NULL);
    }

    const char *url = rpc_args_text(args, param->key);
    const char *login = rpc_args_text(args, login_key);
    return url && login ? check_login(agent, url, login, why, why_size) : 0;
}

int
targets_resolve_call(struct agent *agent, const struct api_verb *verb, json_t *args, char *why,
                     size_t why_size)
{
    int error = 0;
    for (const struct api_param *param = verb->params; !error && param->key; param++)
        if (param->flags & API_TARGET)
            error = resolve_param(agent, verb, param, args, why, why_size);
    return error;
}

/* --- verbs ------------------------------------------------------------------------------------ */

static json_t *
describe(struct agent *agent, const char *name)
{
    json_auto_t *jobs = jobs_all_settings(agent);
    json_t *users = json_array(), *settings;
    const char *job;

    json_object_foreach(jobs, job, settings)
        if (json_says(settings, "to", name) || json_says(settings, "from", name))
            json_array_append_new(users, json_string(job));

    json_t *shown = json_pack("{s:s, s:s*, s:o}", "target", name, "zone",
                              holders_shown(find(agent, name)), "jobs", users);
    json_object_update_new(shown, targets_access(agent, name));
    return shown;
}

/* Adds 'passphrase' to those that the target has had, unless it is among them. */
static void
keep_key(json_t *target, const char *passphrase)
{
    char field[sizeof EARLIER + UUID_STR_LEN] = EARLIER;
    const char *other;
    json_t *value;
    uuid_t random;

    json_object_foreach(target, other, value)
        if (!strncmp(other, EARLIER, strlen(EARLIER)) && json_says(target, other, passphrase))
            return;

    uuid_generate_random(random);
    uuid_unparse_lower(random, field + strlen(EARLIER));
    json_object_set_new(target, field, json_string(passphrase));
}

static int
take_key(json_t *target, const json_t *old, const json_t *args, struct target_error *why)
{
    const char *key = rpc_args_text(args, "passphrase");
    const char *before = json_str(old, "passphrase");
    json_auto_t *former = former_keys(old);

    if (json_flag(args, "allow_plain"))
        keep_key(target, BACKUP_FORMER_NONE);
    if (!key || strcmp(key, before) == 0)
        return 0;

    if (strlen(key) < PASSPHRASE_MIN || strlen(key) > PASSPHRASE_MAX || strpbrk(key, "\r\n"))
        return target_fail(why, -EINVAL, "the passphrase must be one line of %d to %d bytes",
                           PASSPHRASE_MIN, PASSPHRASE_MAX);
    /* Half of the room is for hosts that add keys during a network split. */
    if (json_object_size(former) >= BACKUP_FORMER_MAX / 2 && !json_object_get(former, key))
        return target_fail(why, BOT_EREFUSED,
                           "a target keeps at most %d former keys; add another target",
                           BACKUP_FORMER_MAX / 2);

    if (old) {
        keep_key(target, *before ? before : BACKUP_FORMER_NONE);
        keep_key(target, key);
    }
    return json_object_set_new(target, "passphrase", json_string(key)) ? -ENOMEM : 0;
}

/* Refuses a change of zone that gives the key to more hosts, which could read its backups. */
static int
check_holders(struct agent *agent, const json_t *target, const json_t *old, const json_t *args,
              struct target_error *why)
{
    const struct roster *roster = agent->host.roster;
    if (!*json_str(old, "passphrase") || json_flag(args, "force"))
        return 0;

    for (unsigned i = 0; i < roster->host_count; i++) {
        const char *host = roster->hosts[i].name;
        if (zones_reaches(agent, host, json_str(target, "zone")) &&
            !zones_reaches(agent, host, json_str(old, "zone")) && !MUTATE(HOLDERS_WIDENED))
            return target_fail(
                why, BOT_EREFUSED,
                "host %s could then read all of its backups: add another target, or use --force",
                host);
    }
    return 0;
}

/* Applies the arguments of target.add or target.set to 'target', and checks the result. */
static int
take_args(struct agent *agent, json_t *target, const json_t *old, const json_t *args,
          struct target_error *why)
{
    json_object_set_new(target, "url", json_string(rpc_args_text(args, "url")));
    int error = stored_login_take(target, args, why);
    if (error)
        return error;
    if (target_url_check(json_str(target, "url"), why))
        return -EINVAL;

    error = take_key(target, old, args, why);
    if (error)
        return error;
    error = holders_choose(agent, SETTINGS_TARGETS, target, old, args, why->text);
    if (error)
        return error;
    return check_holders(agent, target, old, args, why);
}

/* 'old' is NULL for a new one. */
static void
store(struct agent *agent, struct rpc_request *request, const json_t *args, const json_t *old)
{
    json_auto_t *target = old ? json_deep_copy(old) : json_object();
    json_auto_t *named = stored_login_named(args);
    const char *name = json_str(args, "target");
    struct target_error why = { "out of memory" };

    int error = take_args(agent, target, old, args, &why);
    if (error) {
        rpc_request_error(request, error, "%s", why.text);
        return;
    }

    json_auto_t *old_url = json_string(json_str(old, "url"));
    error = settings_update(agent->settings, SETTINGS_TARGETS, name, target, named);
    if (!error && old)
        proofs_follow_target(agent, json_string_value(old_url), json_str(target, "url"));

    if (error)
        rpc_request_error(request, error, "nothing was changed: %s", settings_strerror(error));
    else if (old)
        rpc_request_result(request, describe(agent, name));
    else
        confirm_setting(agent, request, SETTINGS_TARGETS, name, "target", describe(agent, name));
}

static void
on_add(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    json_auto_t *all = settings_list(agent->settings, SETTINGS_TARGETS);
    const char *name = json_str(args, "target");

    if (text_check_name(name))
        rpc_request_error(request, -EINVAL, "a target's name is 1 to 63 of A-Z a-z 0-9 . _ -");
    else if (find(agent, name))
        rpc_request_error(request, -EEXIST, "target %s exists; see botella target set", name);
    else if (json_object_size(all) >= TARGETS_MAX)
        rpc_request_error(request, BOT_EREFUSED, "a cluster has at most %d targets", TARGETS_MAX);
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
    if (!find_or_fail(agent, request, args))
        return;

    json_auto_t *shown = describe(agent, name);
    const char *job = json_string_value(json_array_get(json_object_get(shown, "jobs"), 0));
    if (job) {
        rpc_request_error(request, -EBUSY, "job %s uses target %s: change or delete that job", job,
                          name);
        return;
    }

    json_auto_t *paired = sites_paired(agent);
    const char *site;
    json_t *pairing;
    json_object_foreach(paired, site, pairing) {
        if (!json_says(pairing, "witness", name))
            continue;
        rpc_request_error(request, -EBUSY,
                          "target %s is the witness for site %s: change that with botella site set",
                          name, site);
        return;
    }

    if (json_object_get(shown, "key_file") && !json_flag(args, "force")) {
        rpc_request_error(request, BOT_EREFUSED,
                          "its backups cannot be read without its passphrase: copy %s* to a safe "
                          "place, then add --force",
                          json_str(shown, "key_file"));
        return;
    }

    int error = settings_set(agent->settings, SETTINGS_TARGETS, name, NULL);
    if (error)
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
    struct targets *targets = self;

    settings_unwatch(targets->agent->settings, targets);
    json_decref(targets->lost);
    free(targets);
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
    struct targets *self = malloc(sizeof *self);
    const char *name;
    json_t *target;
    if (!self)
        return -ENOMEM;

    *self = (struct targets){ .agent = agent, .lost = json_array() };
    (void)!section_remove_files(section_find(SETTINGS_TARGETS), agent->host.run_dir);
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

const struct agent_part part_targets = {
    .name = "targets",
    .open = open_part,
    .close = close_part,
    .inventory = on_tick,
};

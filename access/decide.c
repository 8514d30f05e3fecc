/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "access/decide.h"

#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

struct decision {
    const struct api_verb *verb;
    const json_t *args;
    const struct access_target *target;
    struct access_change change;
};

static bool
applies(const struct api_check *check, const json_t *args)
{
    const json_t *value = json_object_get(args, check->param);
    return !check->param || (value && !json_is_null(value) && !json_is_false(value));
}

const struct api_check *
access_find_check(const struct api_verb *verb, const json_t *args, enum api_check_kind kind)
{
    for (const struct api_check *check = verb->checks; check->kind; check++)
        if (check->kind == kind && applies(check, args))
            return check;
    return NULL;
}

static int
deny(char *why, const char *reason)
{
    snprintf(why, ACCESS_WHY_SIZE, "%s", reason);
    return -EACCES;
}

static enum api_right
lower(enum api_right one, enum api_right other)
{
    return one < other ? one : other;
}

/* --- the role on the object ------------------------------------------------------------------- */

static enum api_right
role_on_host(const struct access_rights *rights, const struct roster_zones *zones)
{
    enum api_right role = zones && zones->count ? API_RIGHT_ADMIN : rights->cluster;
    for (unsigned i = 0; zones && i < zones->count; i++)
        role = lower(role, access_on_zone(rights, zones->names[i]));
    return role;
}

static enum api_right
role_on_object(const struct access_rights *rights, const struct api_verb *verb, const json_t *args,
               const struct access_target *target)
{
    enum api_right on_volume = access_on_zone(rights, target->zone);
    enum api_right on_zone = access_on_zone(rights, rpc_args_text(args, "zone"));
    /* Such a verb would reach into a host that need not belong to its object. */
    if (verb->right == API_RIGHT_ADMIN &&
        (verb->route == API_ROUTE_LOCAL || verb->route == API_ROUTE_ALL))
        return rights->cluster;
    switch (verb->object) {
    case API_OBJECT_GUEST:
        if (verb->route == API_ROUTE_VOLUME) /* the guest does not exist yet */
            return on_volume;
        return target->guest ? access_on_guest(rights, target->guest) : rights->cluster;
    case API_OBJECT_VOLUME:
        return on_volume;
    case API_OBJECT_ZONE:
        return api_verb_param(verb, "volume") ? lower(on_zone, on_volume) : on_zone;
    case API_OBJECT_HOST:
        return role_on_host(rights, target->host_zones);
    default:
        return rights->cluster;
    }
}

/* The same words whether or not the object exists. */
static int
lacks_role(enum api_object object, const json_t *args, enum api_right needed, char *why)
{
    static const char *const keys[API_OBJECT_TASK + 1] = {
        [API_OBJECT_GUEST] = "guest",
        [API_OBJECT_HOST] = "host",
        [API_OBJECT_VOLUME] = "volume",
        [API_OBJECT_ZONE] = "zone",
    };
    const char *key = keys[object], *name = key ? rpc_args_text(args, key) : NULL;
    if (name)
        snprintf(why, ACCESS_WHY_SIZE, "it needs the role %s on %s %.100s, or there is no such %s",
                 access_role_name(needed), key, name, key);
    else
        snprintf(why, ACCESS_WHY_SIZE, "it needs the role %s on the cluster",
                 access_role_name(needed));
    return -EACCES;
}

/* --- arguments that reach into the host ------------------------------------------------------- */

/* Root opens a target, with the logins and the network access of its host. */
static int
check_target(const struct decision *decision, const char *name)
{
    const struct access_target *target = decision->target;
    const char *zone = target->backup.zone;
    if (name && text_check_name(name))
        return deny(decision->change.why, "only an administrator of the cluster may name a "
                                          "directory or URL; name a backup target of your zone");

    bool is_own = !zone || (target->zone && strcmp(zone, target->zone) == 0);
    if (is_own && !target->backup.is_foreign)
        return 0;
    return deny(decision->change.why,
                "this zone has no such backup target; name one that was added with its --zone");
}

static int
check_places(const struct decision *decision)
{
    for (const struct api_param *param = decision->verb->params; param->key; param++) {
        const char *text = rpc_args_text(decision->args, param->key);
        if (param->flags & API_HOST_PATH && text) {
            snprintf(decision->change.why, ACCESS_WHY_SIZE,
                     "only an administrator of the cluster may name a file of a host, as in "
                     "\"%s\"; name a backup target of your zone, which has its own login and key",
                     param->key);
            return -EACCES;
        }

        int error = param->flags & API_TARGET ? check_target(decision, text) : 0;
        if (error)
            return error;
    }
    return 0;
}

static int
check_conf(const struct access_change *change, json_t *conf)
{
    const char *key;
    json_t *value;
    json_object_foreach(conf, key, value) {
        if (!json_is_string(value) && !json_is_null(value)) {
            snprintf(change->why, ACCESS_WHY_SIZE, "\"conf\": %.64s must be a string", key);
            return -EINVAL;
        }
        int error = access_check_key(change, key, json_string_value(value));
        if (error)
            return error;
    }
    return 0;
}

static int
check_text(const struct access_change *change, const char *definition, const json_t *pieces)
{
    CLEANUP_FREE char *text = NULL;
    const json_t *piece;
    size_t i, size;
    FILE *to = open_memstream(&text, &size);
    json_array_foreach(pieces, i, piece)
        if (to && json_is_string(piece))
            fputs(json_string_value(piece), to);
    if (to && fclose(to) == 0)
        return access_check_edit(change, definition, text);
    snprintf(change->why, ACCESS_WHY_SIZE, "out of memory");
    return -ENOMEM;
}

static int
check_new_disks(const struct access_change *change, const json_t *disks)
{
    const json_t *disk;
    int error = 0;
    size_t i;
    json_array_foreach(disks, i, disk)
        if (!error && rpc_args_text(disk, "file"))
            error = access_check_file(change, rpc_args_text(disk, "file"), false);
    return error;
}

/* 'disk' is "1", "disk1" or "disk.1"; the handler refuses anything else. */
static int
check_old_disk(const struct access_change *change, const char *disk)
{
    uint64_t number;
    if (strncmp(disk, "disk", 4) == 0)
        disk += 4 + (disk[4] == '.');
    return text_u64(disk, &number) ? 0 : access_check_disk(change, (unsigned)number);
}

static int
check_definition(const struct decision *decision, const struct api_check *check)
{
    const struct access_change *change = &decision->change;
    const char *present = change->definition, *saved = decision->target->saved;
    json_t *value = json_object_get(decision->args, check->param);
    const char *text = json_is_string(value) ? json_string_value(value) : "";
    switch (check->kind) {
    case API_CHECK_FILE:
    case API_CHECK_IMAGE:
        return access_check_file(change, text, check->kind == API_CHECK_IMAGE);
    case API_CHECK_NEW_DISKS:
        return check_new_disks(change, value);
    case API_CHECK_OLD_DISK:
        return check_old_disk(change, text);
    case API_CHECK_NICS:
        return access_check_nics(change);
    case API_CHECK_KEY:
        return access_check_key(change, text, rpc_args_text(decision->args, "value"));
    case API_CHECK_SETTINGS:
        return check_conf(change, value);
    case API_CHECK_TEXT:
        return present ? check_text(change, present, value) : 0;
    case API_CHECK_SNAPSHOT:
        return present && saved ? access_check_revert(change, present, saved) : 0;
    case API_CHECK_COPIES:
        return present ? access_check_copy(change, present) : 0;
    default:
        return deny(change->why, "it needs the role administrator");
    }
}

bool
access_needs_definition(const struct api_verb *verb, const json_t *args)
{
    static const bool always[API_CHECK_KINDS] = {
        [API_CHECK_COPIES] = true, [API_CHECK_NICS] = true,     [API_CHECK_OLD_DISK] = true,
        [API_CHECK_TEXT] = true,   [API_CHECK_SNAPSHOT] = true,
    };
    bool needs = false;
    for (const struct api_check *check = verb->checks; check->kind; check++) {
        json_t *given = json_object_get(args, check->param), *value;
        const char *key;
        needs |= always[check->kind] && applies(check, args);
        if (check->kind == API_CHECK_KEY && json_is_string(given))
            needs |= access_key_needs_definition(json_string_value(given));
        json_object_foreach(given, key, value)
            needs |= access_key_needs_definition(key);
    }
    return needs && (verb->route == API_ROUTE_OWNER || verb->route == API_ROUTE_GUEST);
}

/* --- new guests ------------------------------------------------------------------------------- */

/* Returns the one tag among the keys of 'tags' that the caller owns, or NULL. */
static const char *
only_owned_tag(const struct access_rights *rights, json_t *tags)
{
    const char *tag, *found = NULL;
    json_t *value;
    json_object_foreach(tags, tag, value) {
        if (access_on_tag(rights, tag) < API_RIGHT_OWN)
            continue;
        if (found)
            return NULL;
        found = tag;
    }
    return found;
}

void
access_complete_args(const struct access_rights *rights, const struct api_verb *verb, json_t *args,
                     const struct access_target *target)
{
    if (!access_find_check(verb, args, API_CHECK_CREATES) ||
        access_on_zone(rights, target->zone) >= API_RIGHT_OWN)
        return;
    const struct access_guest *template = access_find_check(verb, args, API_CHECK_TEMPLATE)
                                              ? target->guest
                                              : NULL;
    json_t *given = json_object_get(args, "conf");
    json_t *conf = json_is_object(given) ? json_copy(given) : json_object();
    json_t *inherited = access_split_tags(template ? template->tags : NULL);
    const char *tag = only_owned_tag(rights, inherited);
    if (!tag)
        tag = only_owned_tag(rights, rights->tags);
    if (tag && !json_object_get(conf, "tags"))
        json_object_set_new(conf, "tags", json_string(tag));
    json_object_set_new(args, "conf", conf);
    json_decref(inherited);
}

static enum api_right
role_on_new_guest(const struct access_rights *rights, const json_t *args,
                  const struct access_target *target)
{
    const struct access_guest planned = {
        .zone = target->zone,
        .tags = target->sees_zone ? rpc_args_text(json_object_get(args, "conf"), "tags") : NULL,
    };
    return access_on_guest(rights, &planned);
}

/* --- the decision ----------------------------------------------------------------------------- */

/* Whoever may not release the standby may not take it from the other zones either. */
int
access_decide_latch(const struct access_rights *rights, const struct roster_host *standby,
                    char why[ACCESS_WHY_SIZE])
{
    if (!standby || role_on_host(rights, &standby->zones) == API_RIGHT_ADMIN)
        return 0;
    snprintf(why, ACCESS_WHY_SIZE,
             "this would reserve standby %s for one zone, which needs the role administrator on "
             "all its zones; choose another host",
             standby->name);
    return -EACCES;
}

/* Denies the call if only a grant on the guest's UUID allows it. */
static int
check_without_uuid(const struct decision *decision, const char *reason)
{
    struct access_guest other = *decision->change.guest;
    other.uuid = NULL;
    if (access_on_guest(decision->change.rights, &other) >= decision->verb->right)
        return 0;
    return deny(decision->change.why, reason);
}

static int
check_named_guest(const struct decision *decision, enum api_right needed, enum api_right shown)
{
    const struct access_rights *rights = decision->change.rights;
    const struct access_guest *guest = decision->target->guest;
    if ((guest ? access_on_guest(rights, guest) : rights->cluster) >= needed)
        return 0;
    return lacks_role(API_OBJECT_GUEST, decision->args, shown, decision->change.why);
}

static int
run_check(const struct decision *decision, const struct api_check *check)
{
    const struct access_change *change = &decision->change;
    const struct access_target *target = decision->target;
    enum api_right right = decision->verb->right;
    switch (check->kind) {
    case API_CHECK_CLUSTER:
        if (change->rights->cluster >= right)
            return 0;
        return lacks_role(API_OBJECT_CLUSTER, NULL, right, change->why);
    case API_CHECK_GUEST: /* other hosts may not know the guest, and only filter */
        return target->is_relayed ? 0 : check_named_guest(decision, right, right);
    case API_CHECK_TEMPLATE:
        return check_named_guest(decision, target->is_template ? API_RIGHT_VIEW : right,
                                 API_RIGHT_VIEW);
    case API_CHECK_CREATES:
        if (change->role >= right)
            return 0;
        return deny(change->why,
                    "it needs the role owner on the zone of the volume; or tags=TAG with a tag "
                    "that you own, and a volume in a zone where you see a guest or template");
    case API_CHECK_CLONES:
        return check_without_uuid(decision, "a grant on a single guest does not cover its clones");
    case API_CHECK_VACATES:
        if (!target->has_copy)
            return 0;
        return check_without_uuid(decision, "a copy has this guest's UUID; ask an administrator");
    case API_CHECK_STARTS:
    case API_CHECK_DESTINATION:
        return access_decide_latch(change->rights, target->standby, change->why);
    case API_CHECK_NEW_NAME: /* see check_names() */
        return 0;
    default:
        return check_definition(decision, check);
    }
}

static int
run_checks(const struct decision *decision)
{
    int error = 0;
    for (const struct api_check *check = decision->verb->checks; !error && check->kind; check++)
        if (applies(check, decision->args))
            error = run_check(decision, check);
    return error;
}

/* A name is unique only on its volume, but a host knows its running guests by name alone.  So
 * nobody may take the name of a foreign guest, or act on a host where such a namesake runs. */
static int
check_names(const struct decision *decision)
{
    const struct access_target *target = decision->target;
    const char *guest = rpc_args_text(decision->args, "guest");
    const char *volume = target->zone ? NULL : rpc_args_text(decision->args, "volume");
    if ((guest && strchr(guest, '/')) || (volume && strchr(volume, '/')))
        return deny(decision->change.why,
                    "only an administrator of the cluster may name a path or a LUN");
    if (!target->namesake.name || target->namesake.role >= decision->verb->right)
        return 0;
    snprintf(decision->change.why, ACCESS_WHY_SIZE, "another guest has the name %s%s",
             target->namesake.name,
             target->namesake.runs_here
                 ? " and runs on this host; ask an administrator to rename one"
                 : "");
    return -EACCES;
}

/* To cancel a task takes the right to start it. */
static int
decide_task(const struct api_verb *verb, const json_t *args, const struct access_target *target,
            char *why)
{
    enum api_right needed = verb->right;
    if (needed > API_RIGHT_VIEW && target->task.verb && target->task.verb->right > needed)
        needed = target->task.verb->right;
    if (target->task.is_elsewhere || target->task.role >= needed)
        return 0;
    snprintf(why, ACCESS_WHY_SIZE,
             "it needs the role %s on the object of task %.100s, or there is no such task",
             access_role_name(target->task.role ? needed : verb->right), json_text(args, "task"));
    return -EACCES;
}

int
access_decide(const struct access_rights *rights, const struct api_verb *verb, const json_t *args,
              const struct access_target *target, char why[ACCESS_WHY_SIZE])
{
    if (verb->right == API_RIGHT_NONE)
        return lacks_role(verb->object, args, API_RIGHT_ADMIN, why);
    if (access_find_check(verb, args, API_CHECK_ROOT))
        return target->is_root ? 0 : deny(why, "run the command as root on that host");
    if (verb->flags & (API_NO_ROLE | API_NO_LOGIN) || rights->cluster == API_RIGHT_ADMIN)
        return 0;
    if (verb->route == API_ROUTE_TASK && verb->right < API_RIGHT_ADMIN)
        return decide_task(verb, args, target, why);
    bool creates = access_find_check(verb, args, API_CHECK_CREATES);
    bool is_listing = verb->flags & API_FILTERS && verb->right < API_RIGHT_ADMIN;
    const struct access_guest empty = { .zone = creates ? target->zone : NULL };
    const struct access_change change = {
        .rights = rights,
        .guest = target->guest && !creates ? target->guest : &empty,
        .role = creates ? role_on_new_guest(rights, args, target)
                        : role_on_object(rights, verb, args, target),
        .mount_points = target->mount_points,
        .why = why,
        .definition = target->definition,
    };
    if (!creates && (is_listing ? target->anywhere : change.role) < verb->right)
        return lacks_role(verb->object, args, verb->right, why);
    const struct decision decision = { verb, args, target, change };
    int error = check_places(&decision);
    if (!error)
        error = run_checks(&decision);
    return error ? error : check_names(&decision);
}

int
access_decide_item(const struct access_rights *rights, const struct api_verb *verb,
                   const struct access_guest *guest, const char *definition,
                   char why[ACCESS_WHY_SIZE])
{
    const struct access_target target = { .guest = guest };
    const struct decision decision = {
        .verb = verb,
        .target = &target,
        .change = { rights, guest, access_on_guest(rights, guest), NULL, why, definition },
    };
    if (decision.change.role >= verb->right)
        return run_checks(&decision);
    snprintf(why, ACCESS_WHY_SIZE, "it needs the role %s on the guest, or there is no such guest",
             access_role_name(verb->right));
    return -EACCES;
}

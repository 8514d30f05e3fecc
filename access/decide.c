/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "access/decide.h"

#include "base/rpc.h"
#include "base/scope.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static bool
is_call(const struct api_verb *verb, const char *call)
{
    return verb->call && strcmp(verb->call, call) == 0;
}

static bool
creates(const struct api_verb *verb)
{
    return is_call(verb, "guest.create") || is_call(verb, "template.deploy");
}

static bool
copies(const struct api_verb *verb)
{
    return is_call(verb, "template.deploy") || is_call(verb, "snapshot.clone");
}

static bool
changes_nics(const struct api_verb *verb, const json_t *args)
{
    const char *key;
    json_t *value;
    json_object_foreach(json_object_get(args, "conf"), key, value)
        if (is_call(verb, "guest.set") && access_is_nic_key(key))
            return true;
    return is_call(verb, "nic.add") || is_call(verb, "nic.remove") ||
           (is_call(verb, "nic.set") && json_object_get(args, "network")) ||
           (is_call(verb, "guest.set") && access_is_nic_key(rpc_args_text(args, "key")));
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
lacks_role(const struct api_verb *verb, const json_t *args, enum api_right needed, char *why)
{
    static const char *const keys[API_OBJECT_TASK + 1] = {
        [API_OBJECT_GUEST] = "guest",
        [API_OBJECT_HOST] = "host",
        [API_OBJECT_VOLUME] = "volume",
        [API_OBJECT_ZONE] = "zone",
    };
    const char *key = keys[verb->object], *name = key ? rpc_args_text(args, key) : NULL;
    if (name)
        snprintf(why, ACCESS_WHY_SIZE, "it needs the role %s on %s %.100s, or there is no such %s",
                 access_role_name(needed), key, name, key);
    else
        snprintf(why, ACCESS_WHY_SIZE, "it needs the role %s on the cluster",
                 access_role_name(needed));
    return -EACCES;
}

/* --- arguments that reach into the host ------------------------------------------------------- */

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
check_paths(const struct access_change *change, const struct api_verb *verb, const json_t *args,
            const struct access_target *target)
{
    const char *guest = rpc_args_text(args, "guest"), *volume = rpc_args_text(args, "volume");
    const char *file = rpc_args_text(args, "file");
    const json_t *disk;
    size_t i;
    if ((guest && strchr(guest, '/')) || (volume && !target->zone && strchr(volume, '/'))) {
        snprintf(change->why, ACCESS_WHY_SIZE, "only an administrator may name a path or a LUN");
        return -EACCES;
    }
    int error = file ? access_check_file(change, file, is_call(verb, "cdrom.insert")) : 0;
    json_array_foreach(json_object_get(args, "disks"), i, disk)
        if (!error && rpc_args_text(disk, "file"))
            error = access_check_file(change, rpc_args_text(disk, "file"), false);
    return error;
}

static int
check_args(const struct access_change *change, const struct api_verb *verb, const json_t *args,
           const struct access_target *target)
{
    if (change->role == API_RIGHT_ADMIN)
        return 0;
    int error = check_paths(change, verb, args, target);
    if (!error)
        error = check_conf(change, json_object_get(args, "conf"));
    if (!error && is_call(verb, "guest.set") && rpc_args_text(args, "key"))
        error = access_check_key(change, rpc_args_text(args, "key"), rpc_args_text(args, "value"));
    if (error || !target->definition || !access_needs_definition(verb, args))
        return error;
    if (changes_nics(verb, args))
        return access_check_nics(change);
    if (is_call(verb, "guest.edit"))
        return check_text(change, target->definition, json_object_get(args, "text"));
    if (target->saved)
        error = access_check_revert(change, target->definition, target->saved);
    if (error || !copies(verb))
        return error;
    return access_check_copy(change, target->definition);
}

bool
access_needs_definition(const struct api_verb *verb, const json_t *args)
{
    return copies(verb) || is_call(verb, "snapshot.rollback") || changes_nics(verb, args) ||
           (is_call(verb, "guest.edit") && json_is_array(json_object_get(args, "text")));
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
    if (!creates(verb) || access_on_zone(rights, target->zone) >= API_RIGHT_OWN)
        return;
    const struct access_guest *template = is_call(verb, "template.deploy") ? target->guest : NULL;
    json_t *given = json_object_get(args, "conf");
    json_t *conf = json_is_object(given) ? json_copy(given) : json_object();
    json_t *inherited = access_split_tags(template ? template->tags : NULL);
    const char *tag = only_owned_tag(rights, inherited);
    if (!tag)
        tag = only_owned_tag(rights, rights->tags);
    if (tag && !json_object_get(conf, "tags"))
        json_object_set_new(conf, "tags", json_string(tag));
    if (template && template->owner && template->owner[0] && !json_object_get(conf, "owner"))
        json_object_set_new(conf, "owner", json_string(""));
    json_object_set_new(args, "conf", conf);
    json_decref(inherited);
}

static int
decide_creation(const struct access_rights *rights, const struct api_verb *verb, const json_t *args,
                const struct access_target *target, char *why)
{
    const struct access_guest empty = { .zone = target->zone };
    const struct access_guest planned = {
        .zone = target->zone,
        .tags = target->sees_zone ? rpc_args_text(json_object_get(args, "conf"), "tags") : NULL,
    };
    const struct access_change change = { rights,
                                          &empty,
                                          access_on_guest(rights, &planned),
                                          target->mount_points,
                                          why,
                                          target->definition };
    if (is_call(verb, "template.deploy")) {
        /* A viewer may copy a template, but not the disks of other guests. */
        enum api_right needed = target->is_template ? API_RIGHT_VIEW : API_RIGHT_OWN;
        if (role_on_object(rights, verb, args, target) < needed)
            return lacks_role(verb, args, API_RIGHT_VIEW, why);
    }
    if (change.role >= API_RIGHT_OWN)
        return check_args(&change, verb, args, target);
    snprintf(why, ACCESS_WHY_SIZE,
             "it needs the role owner on the zone of the volume; or tags=TAG with a tag that you "
             "own, and a volume in a zone where you see a guest or template");
    return -EACCES;
}

int
access_decide(const struct access_rights *rights, const struct api_verb *verb, const json_t *args,
              const struct access_target *target, char why[ACCESS_WHY_SIZE])
{
    if (verb->right == API_RIGHT_NONE)
        return lacks_role(verb, args, API_RIGHT_ADMIN, why);
    if (verb->flags & (API_NO_ROLE | API_NO_LOGIN) || rights->cluster == API_RIGHT_ADMIN)
        return 0;
    if (creates(verb))
        return decide_creation(rights, verb, args, target, why);
    struct access_guest guest = target->guest ? *target->guest : (struct access_guest){ 0 };
    const struct access_change change = { rights,
                                          &guest,
                                          role_on_object(rights, verb, args, target),
                                          target->mount_points,
                                          why,
                                          target->definition };
    bool is_listing = target->is_filtered && verb->right < API_RIGHT_ADMIN;
    if ((is_listing ? target->anywhere : change.role) < verb->right)
        return lacks_role(verb, args, verb->right, why);
    guest.uuid = NULL; /* a clone gets another one */
    if (is_call(verb, "snapshot.clone") && access_on_guest(rights, &guest) < API_RIGHT_OWN) {
        snprintf(why, ACCESS_WHY_SIZE, "a grant on a single guest does not cover its clones");
        return -EACCES;
    }
    return check_args(&change, verb, args, target);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sites/definition.h"

#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "hypervisor/conf/guest_key.h"
#include "hypervisor/conf/guest_rules.h"
#include "hypervisor/conf/guest_text.h"
#include "sites/pairing.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define KEY_SIZE 64
#define FAIL(why, error, ...) (snprintf((why)->text, sizeof(why)->text, __VA_ARGS__), (error))

/* The caller frees '*ret_conf', also after an error. */
static int
parse(const char *text, struct guest_conf **ret_conf, struct target_error *why)
{
    *ret_conf = malloc(sizeof **ret_conf);
    if (!*ret_conf)
        return FAIL(why, -ENOMEM, "out of memory");
    return guest_text_parse(text, strlen(text), GUEST_CONF_NAME, *ret_conf, why->text,
                            sizeof why->text);
}

int
site_definition_check(const char *text, const char *uuid, const json_t *files,
                      struct target_error *why)
{
    CLEANUP_FREE struct guest_conf *conf = NULL;
    int error = parse(text, &conf, why);
    if (error)
        return error;
    if (strcasecmp(conf->uuid, uuid) != 0)
        return FAIL(why, -ESTALE, "its definition has another UUID");

    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &conf->disks[n];
        if (!disk->present)
            continue;

        if (disk->lun[0] && disk->backup)
            return FAIL(why, BOT_EREFUSED,
                        "disk.%u is a raw LUN, which cannot be replicated; to leave it out, set "
                        "disk.%u.backup = no",
                        n, n);

        bool is_replicated = !disk->lun[0] && (disk->backup || !disk->volume[0]);
        if (is_replicated && !json_array_has_text(files, disk->file))
            return FAIL(why, BOT_EREFUSED,
                        "disk.%u (%s) is not a complete file in the guest's folder", n, disk->file);
    }
    return 0;
}

int
site_definition_change(char **text, json_t *settings, struct target_error *why)
{
    CLEANUP_FREE char *changed = NULL;
    int error = guest_text_apply(*text, settings, &changed, why->text, sizeof why->text);
    json_decref(settings);
    if (error)
        return error;

    error = guest_text_parse(changed, strlen(changed), GUEST_CONF_NAME, NULL, why->text,
                             sizeof why->text);
    if (error)
        return error;

    free(*text);
    *text = changed;
    changed = NULL;
    return 0;
}

/* --- local keys ------------------------------------------------------------------------------- */

static bool
is_local(const struct guest_key_ref *ref, const char *value, const json_t *pairing)
{
    const struct guest_key *key = ref->key;
    if (!*value)
        return false;

    if (key->kind == GUEST_KEY_PATH)
        return strchr(value, '/') && !site_allows_path(pairing, value);
    if (key->kind == GUEST_KEY_PCI && strcasecmp(value, "none") == 0)
        return false;
    return key->site_local || key->setter == GUEST_SET_HOST || key->kind == GUEST_KEY_CPUS;
}

struct finding {
    const struct guest_conf *conf;
    const json_t *pairing;
    json_t *keys;
};

static void
find_local(void *arg, const struct guest_key_ref *ref)
{
    struct finding *finding = arg;
    char value[GUEST_TEXT_SIZE], name[KEY_SIZE];
    if (ref->key->kind == GUEST_KEY_UNSUPPORTED)
        return;

    guest_key_value(finding->conf, ref, value);
    if (!is_local(ref, value, finding->pairing))
        return;

    guest_key_name(ref, name, sizeof name);
    if (ref->group != GUEST_KEYS_GENERAL)
        strrchr(name, '.')[1] = '\0'; /* the whole device */
    json_object_set_new(finding->keys, name, json_null());

    /* These two are invalid without a kernel. */
    if (strcmp(name, "boot.kernel") == 0)
        json_object_update_new(finding->keys,
                               json_pack("{s:n, s:n}", "boot.initrd", "boot.append"));
}

/* Returns the settings that remove the local keys of 'text'; "disk.1." stands for a whole device.
 * They are found in what the parser has understood.  '*ret_keys' is set also after an error. */
static int
local_keys(const char *text, const json_t *pairing, json_t **ret_keys, struct target_error *why)
{
    CLEANUP_FREE struct guest_conf *conf = NULL;
    int error = parse(text, &conf, why);
    *ret_keys = json_object();
    if (error)
        return error;

    struct finding finding = { .conf = conf, .pairing = pairing, .keys = *ret_keys };
    guest_key_walk(find_local, &finding);
    return 0;
}

/* Whether 'local', a member of local_keys(), stands for a whole device. */
static bool
is_device(const char *local)
{
    return local[strlen(local) - 1] == '.';
}

static bool
is_under(const char *key, const char *local)
{
    if (is_device(local))
        return strncmp(key, local, strlen(local)) == 0;
    return strcmp(key, local) == 0;
}

/* Whether 'values' has a member that 'local', a key or device, stands for. */
static bool
has_under(json_t *values, const char *local)
{
    const char *key;
    json_t *value;
    json_object_foreach(values, key, value)
        if (is_under(key, local))
            return true;
    return false;
}

/* Copies those members. */
static void
copy_under(json_t *to, json_t *values, const char *local)
{
    const char *key;
    json_t *value;
    json_object_foreach(values, key, value)
        if (is_under(key, local))
            json_object_set(to, key, value);
}

/* A name in a placement rule would mean whichever guest has it at this site. */
static int
drop_names(char **text, const json_t *values, json_t *dropped, struct target_error *why)
{
    json_auto_t *names = guest_rules_names(values);
    if (!json_object_size(names))
        return 0;

    char *changed = NULL;
    int error = guest_rules_edit(names, *text, strlen(*text), &changed, why->text,
                                 sizeof why->text);
    if (error || !changed)
        return error;

    json_array_append_new(dropped, json_string("names in apart and together"));
    free(*text);
    *text = changed;
    return 0;
}

int
site_definition_accept(char **text, const json_t *pairing, json_t *dropped,
                       struct target_error *why)
{
    json_auto_t *values = guest_text_values(*text);
    json_auto_t *keys = NULL;
    int error = local_keys(*text, pairing, &keys, why);
    if (error)
        return error;

    error = drop_names(text, values, dropped, why);
    if (error || !json_object_size(keys))
        return error;

    const char *key;
    json_t *value;
    json_object_foreach(keys, key, value) {
        size_t length = is_device(key) ? strlen(key) - 1 : strlen(key);
        if (has_under(values, key))
            json_array_append_new(dropped, json_stringn(key, length));
    }
    error = site_definition_change(text, json_incref(keys), why);
    if (error)
        return error;

    /* The text was edited line by line.  Only the parser can prove that the keys are gone. */
    json_auto_t *left = NULL;
    error = local_keys(*text, pairing, &left, why);
    if (error)
        return error;
    if (json_object_size(left))
        return FAIL(why, BOT_ECONFIG, "%s cannot be removed from its definition",
                    json_object_iter_key(json_object_iter(left)));
    return 0;
}

/* --- networks --------------------------------------------------------------------------------- */

/* Adds to 'settings' what puts the NICs of 'text' on the networks that 'map' gives.  A NIC whose
 * network it lacks is removed and named in 'dropped'; if that is NULL, the NIC stays as it is. */
static int
map_networks(const char *text, const json_t *map, json_t *settings, json_t *dropped,
             struct target_error *why)
{
    CLEANUP_FREE struct guest_conf *conf = NULL;
    int error = parse(text, &conf, why);
    if (error)
        return error;

    for (unsigned n = 0; n < GUEST_NICS_MAX; n++) {
        if (!conf->nics[n].present)
            continue;

        json_t *to = json_object_get(map, conf->nics[n].network);
        char key[KEY_SIZE];
        if (to) {
            snprintf(key, sizeof key, "nic.%u.network", n);
            json_object_set(settings, key, to);
        } else if (dropped) {
            snprintf(key, sizeof key, "nic.%u.", n);
            json_object_set(settings, key, json_null());
            json_array_append_new(dropped, json_sprintf("nic.%u", n));
            if (strstr(conf->boot_order, "network"))
                json_object_set_new(settings, "boot.order", json_null());
        }
    }
    return 0;
}

/* Adds the keys of disk 'from' ("disk.N.") of 'ours' to 'settings', under a number that none of
 * the three has. */
static int
renumber(json_t *settings, json_t *theirs, json_t *ours, const char *from, json_t *warnings,
         struct target_error *why)
{
    const int length = (int)strlen(from);
    char to[KEY_SIZE], renamed[2 * KEY_SIZE];
    const char *key;
    json_t *value;

    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        snprintf(to, sizeof to, "disk.%u.", n);
        if (has_under(theirs, to) || has_under(ours, to) || has_under(settings, to))
            continue;

        json_object_foreach(ours, key, value) {
            if (!is_under(key, from))
                continue;
            snprintf(renamed, sizeof renamed, "%s%s", to, key + length);
            json_object_set(settings, renamed, value);
        }
        json_array_append_new(warnings,
                              json_sprintf("%.*s, which stayed at this site, is disk.%u now: the "
                                           "other site has given its number to another disk",
                                           length - 1, from, n));
        return 0;
    }

    return FAIL(why, BOT_EREFUSED,
                "%.*s stayed at this site, and with it the guest would have more than %d disks",
                length - 1, from, GUEST_DISKS_MAX);
}

/* Adds to 'settings' the local keys of 'own', the definition that the guest had at this site.
 * 'text' is the one that has arrived. */
static int
add_own_keys(json_t *settings, const char *text, const char *own, const json_t *pairing,
             json_t *warnings, struct target_error *why)
{
    json_auto_t *keys = NULL;
    int error = local_keys(own, pairing, &keys, why);
    if (error)
        return error;

    json_auto_t *theirs = guest_text_values(text);
    json_auto_t *ours = guest_text_values(own);
    const char *key;
    json_t *value;
    json_object_foreach(keys, key, value) {
        if (!has_under(ours, key))
            continue;

        if (!has_under(theirs, key)) {
            copy_under(settings, ours, key);
        } else if (is_under(key, "disk.")) {
            error = renumber(settings, theirs, ours, key, warnings, why);
            if (error)
                return error;
        } else {
            json_array_append_new(warnings,
                                  json_sprintf("%s%s of this site is replaced by the other site's",
                                               key, is_device(key) ? "*" : ""));
        }
    }
    return 0;
}

int
site_definition_settle(char **text, const json_t *pairing, const char *own, json_t *warnings,
                       struct target_error *why)
{
    json_auto_t *map = site_network_map(pairing, "networks");
    json_auto_t *settings = json_object();
    int error = map_networks(*text, map, settings, NULL, why);
    if (error)
        return error;

    if (own) {
        error = add_own_keys(settings, *text, own, pairing, warnings, why);
        if (error)
            return error;
    }

    return site_definition_change(text, json_incref(settings), why);
}

/* A clone has its guest's addresses, so it must not get a network that a failover would use. */
static int
check_apart(const char *text, const json_t *pairing, const json_t *tested, struct target_error *why)
{
    CLEANUP_FREE struct guest_conf *conf = NULL;
    int error = parse(text, &conf, why);
    if (error)
        return error;

    /* A failover uses the networks that the map leads to, and those that it does not mention. */
    json_auto_t *map = site_network_map(pairing, "networks");
    json_auto_t *live = json_object();
    const char *key;
    json_t *to;
    json_object_foreach(map, key, to)
        json_object_set_new(live, json_string_value(to), json_true());
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++)
        if (conf->nics[n].present && !json_object_get(map, conf->nics[n].network))
            json_object_set_new(live, conf->nics[n].network, json_true());

    for (unsigned n = 0; n < GUEST_NICS_MAX; n++) {
        const char *network = rpc_args_text(tested, conf->nics[n].network);
        if (conf->nics[n].present && network && json_object_get(live, network))
            return FAIL(why, BOT_EREFUSED,
                        "test-networks puts nic.%u on %s, which a failover would use too; choose "
                        "an isolated network",
                        n, network);
    }
    return 0;
}

int
site_definition_isolate(char **text, const json_t *pairing, json_t *dropped,
                        struct target_error *why)
{
    json_auto_t *map = site_network_map(pairing, "test-networks");
    int error = check_apart(*text, pairing, map, why);
    if (error)
        return error;

    json_auto_t *settings = json_object();
    error = map_networks(*text, map, settings, dropped, why);
    if (error)
        return error;

    return site_definition_change(text, json_incref(settings), why);
}

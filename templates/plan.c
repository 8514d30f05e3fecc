/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "templates/plan.h"

#include "base/json_member.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_key.h"
#include "hypervisor/conf/guest_text.h"
#include "hypervisor/qemu/qemu_config.h"
#include "templates/pieces.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <uuid/uuid.h>

/* An empty 'value' removes the key. */
static void
set_numbered(json_t *settings, const char *group, unsigned n, const char *member, const char *value)
{
    char key[64];
    snprintf(key, sizeof key, "%s.%u.%s", group, n, member);
    json_object_set_new(settings, key, json_string(value));
}

static int
join_file(const json_t *args, const char *key, char **ret_text, char *why, size_t why_size)
{
    const json_t *pieces = json_object_get(args, key);
    if (!json_is_array(pieces) || (*ret_text = pieces_join(pieces)))
        return 0;
    snprintf(why, why_size, "\"%s\" must be a list of texts, at most %zu KiB in all", key,
             PIECES_BYTES_MAX / 1024);
    return -EINVAL;
}

static int
add_own_settings(struct plan *plan, char *why, size_t why_size)
{
    const char *key;
    json_t *value;
    json_object_foreach(json_object_get(plan->args, "conf"), key, value) {
        if (!strcmp(key, "name") || !strcmp(key, "uuid")) {
            snprintf(why, why_size, "%s cannot be set: each new guest gets its own", key);
            return -EINVAL;
        }
        struct guest_key_ref ref;
        char unused[1];
        bool unique = !guest_key_find(key, &ref, unused, sizeof unused) && ref.key->unique;
        if (plan->count > 1 && unique && json_string_length(value)) {
            snprintf(why, why_size, "%.64s cannot be set for several guests at once", key);
            return -EINVAL;
        }
        json_object_set(plan->settings, key, value);
    }
    return 0;
}

/* Tags and owners say who may use the template, and which jobs take it.  Its guests have theirs
 * only if the call names them. */
static void
withhold_keys(struct plan *plan)
{
    for (const struct guest_key *key = NULL; (key = guest_key_next_general(key));) {
        if (!key->not_in[GUEST_DERIVED_DEPLOYED] || json_object_get(plan->settings, key->name))
            continue;
        json_object_set_new(plan->settings, key->name, json_string(""));

        char value[GUEST_TEXT_SIZE];
        guest_key_value(plan->source, &(struct guest_key_ref){ .key = key }, value);
        bool is_obvious = key->kind == GUEST_KEY_YESNO; /* a guest is no template */
        if (value[0] && !is_obvious)
            json_object_set_new(plan->withheld, key->name, rpc_json_text(value));
    }
}

/* The template's own answer file is for another computer, so its drive counts as free. */
static int
place_answer_file(struct plan *plan, const struct guest_conf *source, char *why, size_t why_size)
{
    bool placed = !plan->unattend;
    for (unsigned n = 0; n < GUEST_CDROMS_MAX; n++) {
        char key[32];
        snprintf(key, sizeof key, "cdrom.%u.file", n);
        const char *file = rpc_args_text(plan->settings, key);
        bool is_empty = strcmp(source->cdroms[n].file, GUEST_CDROM_NONE) == 0;
        if (file && is_empty)
            set_numbered(plan->settings, "cdrom", n, "media", "");
        if (!file)
            file = source->cdroms[n].present && !is_empty ? source->cdroms[n].file : "";
        if (*file ? strcmp(file, PLAN_ANSWER_IMAGE) : placed)
            continue;
        set_numbered(plan->settings, "cdrom", n, "file", placed ? "" : PLAN_ANSWER_IMAGE);
        set_numbered(plan->settings, "cdrom", n, "media", "");
        placed = true;
    }
    if (placed)
        return 0;
    snprintf(why, why_size, "--unattend needs a free CD drive; free one with cdrom.1.file=");
    return -EINVAL;
}

static bool
wants_cloud_init(const struct plan *plan)
{
    return json_is_true(json_object_get(plan->args, "cloud_init")) || plan->ssh_keys ||
           plan->user_data || rpc_args_text(plan->args, "user") ||
           (rpc_args_text(plan->args, "address") && !plan->unattend);
}

int
plan_init(struct plan *plan, json_t *args, const char *text, const struct guest_conf *source,
          char *why, size_t why_size)
{
    const json_t *count = json_object_get(args, "count"), *first = json_object_get(args, "first");
    *plan = (struct plan){
        .args = args,
        .text = text,
        .source = source,
        .settings = json_object(),
        .withheld = json_object(),
        .count = json_is_integer(count) ? (unsigned)json_integer_value(count) : 1,
        .first = json_is_integer(first) ? (unsigned)json_integer_value(first) : 1,
        .numbered = json_is_integer(count) || json_is_integer(first),
    };
    if (join_file(args, "ssh_keys", &plan->ssh_keys, why, why_size) ||
        join_file(args, "user_data", &plan->user_data, why, why_size) ||
        join_file(args, "unattend", &plan->unattend, why, why_size) ||
        add_own_settings(plan, why, why_size))
        return -EINVAL;

    withhold_keys(plan);
    if (wants_cloud_init(plan))
        json_object_set_new(plan->settings, "cloud-init", json_string("yes"));
    return place_answer_file(plan, source, why, why_size);
}

void
plan_clear(struct plan *plan)
{
    json_decref(plan->settings);
    json_decref(plan->withheld);
    free(plan->ssh_keys);
    free(plan->user_data);
    free(plan->unattend);
}

static const char *
first_mac(const struct guest_conf *conf, char to[18])
{
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++) {
        if (!conf->nics[n].present)
            continue;
        if (conf->nics[n].mac[0])
            text_copy_into(to, 18, conf->nics[n].mac);
        else
            qemu_derive_mac(conf->uuid, n, to);
        text_lower(to);
        return to;
    }
    return NULL;
}

static int
plan_seeds(const struct plan *plan, struct plan_guest *guest, char *why, size_t why_size)
{
    char mac[18];
    const struct seed_options options = { rpc_args_text(plan->args, "user"), plan->ssh_keys,
                                          plan->user_data, plan->unattend };
    const struct seed_guest seed = { guest->name, guest->conf.uuid, first_mac(&guest->conf, mac),
                                     guest->network };
    int error = 0;
    if (guest->conf.cloud_init)
        error = seed_cloud_init(&options, &seed, &guest->cloud_init, why, why_size);
    if (!error && plan->unattend)
        error = seed_unattend(&options, &seed, &guest->answers, why, why_size);
    return error;
}

/* An empty value among the 'settings' removes its key. */
static int
define(const struct plan *plan, json_t *settings, struct plan_guest *guest, char *why,
       size_t why_size)
{
    const char *key;
    json_t *value;
    json_object_foreach(settings, key, value)
        if (json_is_string(value) && !json_string_length(value))
            json_object_set_new(settings, key, json_null());
    CLEANUP_FREE char *changed = NULL, *complete = NULL;
    int error = guest_text_apply(plan->text, settings, &changed, why, why_size);
    if (!error)
        error = guest_level_complete(changed, plan->level, &complete, why, why_size);
    if (!error) /* what was removed stays removed */
        error = guest_text_apply(complete, settings, &guest->text, why, why_size);
    if (!error)
        error = guest_text_parse(guest->text, strlen(guest->text), GUEST_CONF_NAME, &guest->conf,
                                 why, why_size);
    return error == BOT_ECONFIG ? -EINVAL : error;
}

int
plan_guest(const struct plan *plan, unsigned index, struct plan_guest *guest, char *why,
           size_t why_size)
{
    const json_t *args = plan->args;
    char uuid[37];
    uuid_t binary;
    guest->text = NULL;
    guest->network = guest->cloud_init = guest->answers = NULL;
    if (series_name(json_str(args, "name"), plan->numbered, plan->first + index, guest->name, why,
                    why_size) ||
        series_network(rpc_args_text(args, "address"), rpc_args_text(args, "gateway"),
                       rpc_args_text(args, "dns"), index, &guest->network, why, why_size))
        return -EINVAL;
    uuid_generate_random(binary);
    uuid_unparse_lower(binary, uuid);
    json_t *settings = json_object();
    guest_identity_renew(settings, plan->source);
    json_object_update(settings, plan->settings);
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) { /* a removed disk leaves no WWN behind */
        char key[32];
        snprintf(key, sizeof key, "disk.%u.file", n);
        if (json_object_get(settings, key) && !json_string_length(json_object_get(settings, key)))
            set_numbered(settings, "disk", n, "wwn", "");
    }
    json_object_set_new(settings, "name", json_string(guest->name));
    json_object_set_new(settings, "uuid", json_string(uuid));
    int error = define(plan, settings, guest, why, why_size);
    json_decref(settings);
    return error ? error : plan_seeds(plan, guest, why, why_size);
}

void
plan_guest_clear(struct plan_guest *guest)
{
    free(guest->text);
    json_decref(guest->network);
    json_decref(guest->cloud_init);
    json_decref(guest->answers);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The site.* verbs.  Those that change a pairing or a rule are carried out here, on a manager; the
 * others are handed to a worker.  The key of a rule is SITE/all, SITE/tag/TAG or SITE/guest/UUID.
 */
#include "daemon/sites/private.h"

#include "api/args.h"
#include "base/clock.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "base/volume_name.h"
#include "cluster/pki.h"
#include "daemon/backup/targets.h"
#include "daemon/calls/calls.h"
#include "daemon/peers/protocol.h"
#include "daemon/peers/reach.h"
#include "daemon/state/view.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define TOKEN_MS 86400000
#define SITES_MAX 16
#define AWAY_MAX 256 /* names for a rule */
#define COMMANDS_MAX 64
#define WHY_SIZE 512
#define KEY_SIZE 160
#define WITNESS_RELEASE 7

#define FAIL(error, ...) (snprintf(why, WHY_SIZE, __VA_ARGS__), (error))

/* Returns 0 with '*ret_result', or an error with 'why'. */
typedef int site_change(struct sites *sites, const char *site, json_t *args, json_t **ret_result,
                        char why[WHY_SIZE]);

static int
find(const struct sites *sites, const char *site, json_t **ret_stored, char why[WHY_SIZE])
{
    *ret_stored = settings_get(sites->agent->settings, SITE_SECTION, site);
    if (!*ret_stored)
        return FAIL(-ENOENT, "there is no site %.64s; see botella site ls", site);
    if (json_number(*ret_stored, "format") != SITE_FORMAT)
        return FAIL(BOT_EVERSION, "site %.64s was paired by a later version", site);
    return 0;
}

static int
store(struct sites *sites, const char *section, const char *key, json_t *value, char why[WHY_SIZE])
{
    int error = settings_set(sites->agent->settings, section, key, json_incref(value));
    return error ? FAIL(error, "%s", settings_strerror(error)) : 0;
}

/* Returns what follows "SITE/" in the key of a rule, or NULL. */
static const char *
rule_of(const char *key, const char *site)
{
    size_t length = strlen(site);
    return !strncmp(key, site, length) && key[length] == '/' ? key + length + 1 : NULL;
}

/* Returns the names of the guests of 'rule' that are at 'site', or NULL.  A tag or "all" does not
 * mean the guests that have only visited this site. */
static json_t *
away_of(json_t *away, const char *site, const char *key, json_t *rule)
{
    json_auto_t *rules = json_pack("{s:O}", key, rule);
    json_auto_t *names = json_array();
    bool by_uuid = *rule_of(key, site) == 'g';
    const char *uuid;
    json_t *guest;

    json_object_foreach(away, uuid, guest) {
        if (!json_says(guest, "site", site) || json_array_size(names) >= AWAY_MAX)
            continue;

        bool is_meant;
        if (by_uuid)
            is_meant = !strcmp(strrchr(key, '/') + 1, uuid);
        else
            is_meant = json_flag(guest, "home") &&
                       site_rpo_of(rules, site, uuid, rpc_args_text(guest, "tags"));
        if (!is_meant)
            continue;

        const char *name = rpc_args_text(guest, "name") ? json_text(guest, "name") : uuid;
        json_array_append_new(names, json_string(name));
    }

    return json_array_size(names) ? json_incref(names) : NULL;
}

static json_t *
describe(const struct sites *sites, const char *site)
{
    const struct inventory_table *table = sites->agent->known;
    const json_t *stored = settings_get(sites->agent->settings, SITE_SECTION, site);
    json_auto_t *all = settings_list(sites->agent->settings, SITE_RULE_SECTION);
    json_auto_t *away = sites_away(sites->agent);
    json_t *rules = json_array();
    const char *key;
    json_t *value;

    json_object_foreach(all, key, value) {
        const char *rule = rule_of(key, site);
        if (!rule)
            continue;

        /* A rule has a guest's UUID.  It is shown by its name while the guest is here. */
        const char *slash = strchr(rule, '/');
        const char *name = slash ? slash + 1 : NULL;
        const struct inventory_entry *entry;
        char why[WHY_SIZE];
        if (name && *rule == 'g' && !inventory_find_guest(table, name, NULL, &entry, why, WHY_SIZE))
            name = entry->name;

        json_array_append_new(rules, json_pack("{s:s%, s:s*, s:I, s:O*, s:o*}", "kind", rule,
                                               strcspn(rule, "/"), "name", name, "rpo_ms",
                                               json_number(value, "rpo_ms"), "group",
                                               json_object_get(value, "group"), "away",
                                               away_of(away, site, key, value)));
    }

    json_t *item = json_pack("{s:s, s:s, s:o, s:o}", "site", site, "zone", json_str(stored, "zone"),
                             "settings", site_settings(stored), "rules", rules);
    watches_describe(sites, site, item);
    permits_describe(sites, site, item);
    return item;
}

static void
on_list(struct rpc_request *request, json_t *args, void *data)
{
    const struct sites *sites = data;
    json_auto_t *all = settings_list(sites->agent->settings, SITE_SECTION);
    json_t *list = json_array(), *stored;
    const char *site;
    (void)args;

    json_object_foreach(all, site, stored)
        json_array_append_new(list, describe(sites, site));

    rpc_request_result(request, json_pack("{s:o}", "sites", list));
}

/* --- pairing ---------------------------------------------------------------------------------- */

/* A pairing stores the label, however the volume was named. */
static json_t *
label_of(const struct sites *sites, json_t *name)
{
    json_auto_t *volumes = inventory_volumes(sites->agent->inventory);
    char uuid[37], why[WHY_SIZE];
    if (!json_string_length(name) ||
        inventory_find_volume(inventory_table(sites->agent->inventory), json_string_value(name),
                              uuid, why, sizeof why))
        return json_incref(name);
    return json_incref(json_object_get(volume_name_find(uuid, volumes), "label"));
}

static int
check_volume(const struct sites *sites, const json_t *pairing, const char *label,
             char why[WHY_SIZE])
{
    json_auto_t *volumes = inventory_volumes(sites->agent->inventory);
    const json_t *volume;
    size_t i;
    json_array_foreach(volumes, i, volume)
        if (site_is_of_zone(pairing, json_str(volume, "zone")) &&
            (!label || json_says(volume, "label", label)))
            return 0;
    return FAIL(-ENODEV, "no volume%s%.64s is mounted in zone %s", label ? " " : "",
                label ? label : "", json_text(pairing, "zone"));
}

static int
only_zone(const struct sites *sites, json_t **ret_zone, char why[WHY_SIZE])
{
    json_auto_t *volumes = inventory_volumes(sites->agent->inventory);
    const json_t *zone = json_object_get(json_array_get(volumes, 0), "zone"), *volume;
    size_t i;

    json_array_foreach(volumes, i, volume)
        if (!json_equal(json_object_get(volume, "zone"), zone))
            return FAIL(-EINVAL, "the cluster has several zones: choose one with --zone");

    *ret_zone = zone ? json_deep_copy(zone) : json_string("");
    return 0;
}

/* This host comes first: only a manager can complete a pairing. */
static int
our_addresses(const struct agent *agent, const json_t *args, const char *zone,
              json_t **ret_addresses, char why[WHY_SIZE])
{
    const struct roster *roster = agent->host.roster;
    char text[SITE_ADDRESSES_MAX * SITE_ADDRESS_SIZE];
    struct site_addresses parsed;
    size_t length = (size_t)snprintf(text, sizeof text, "%s", agent->host.self->address[0]);

    for (unsigned i = 0, count = 1; i < roster->host_count && count < SITE_ADDRESSES_MAX; i++) {
        const struct roster_host *host = &roster->hosts[i];
        if (host == agent->host.self || (*zone && !roster_zones_have(&host->zones, zone)))
            continue;
        length += (size_t)snprintf(text + length, sizeof text - length, ",%s", host->address[0]);
        count++;
    }

    const char *chosen = rpc_args_text(args, "addresses") ? json_str(args, "addresses") : text;
    if (!site_addresses_parse(chosen, &parsed))
        return FAIL(-EINVAL, "addresses: expected 1 to 16 IP addresses, separated by commas");
    *ret_addresses = json_string(chosen);
    return 0;
}

/* Completes 'pairing', which has its zone, with what an earlier one of that name had. */
static int
prepare(struct sites *sites, const char *site, const json_t *args, json_t *pairing,
        char why[WHY_SIZE])
{
    json_auto_t *all = settings_list(sites->agent->settings, SITE_SECTION);
    json_t *old = json_object_get(all, site);

    if (text_check_name(site) || !sites->agent->host.self)
        return FAIL(-EINVAL, "a site's name is 1 to 63 of A-Z a-z 0-9 . _ -");
    if (!old && json_object_size(all) >= SITES_MAX)
        return FAIL(-EDQUOT, "a cluster has at most %d pairings", SITES_MAX);
    if (old && !json_number(old, "expires_ms") && !json_is_true(json_object_get(args, "replace")))
        return FAIL(-EEXIST, "site %s is paired already; --replace ends that pairing", site);
    if (old && !site_is_of_zone(pairing, json_str(old, "zone")))
        return FAIL(BOT_EZONE, "site %s is paired for zone %s; choose another name", site,
                    json_text(old, "zone"));

    json_object_set_new(pairing, "volume", label_of(sites, json_object_get(args, "volume")));
    json_object_update_missing(pairing, old);
    json_object_del(pairing, "expires_ms");
    json_object_set_new(pairing, "format", json_integer(SITE_FORMAT));

    return check_volume(sites, pairing, rpc_args_text(pairing, "volume"), why);
}

static int
invite(struct sites *sites, const char *site, json_t *args, json_t **ret_result, char why[WHY_SIZE])
{
    json_auto_t *zone = json_incref(json_object_get(args, "zone")), *addresses = NULL;
    json_int_t expires_ms = clock_wall_ns() / (json_int_t)NS_PER_MS + TOKEN_MS;
    char id[2 * SITE_ID_BYTES + 1], key[2 * SITE_KEY_BYTES + 1];
    int error = json_is_string(zone) ? 0 : only_zone(sites, &zone, why);
    if (error)
        return error;

    error = pki_random_hex(id, SITE_ID_BYTES);
    if (!error)
        error = pki_random_hex(key, SITE_KEY_BYTES);
    if (error)
        return FAIL(error, "no random numbers: %s", bot_strerror(error));

    json_auto_t *pairing = json_pack("{s:O, s:s, s:s, s:b}", "zone", zone, "id", id, "key", key,
                                     "inviter", true);
    error = prepare(sites, site, args, pairing, why);
    if (error)
        return error;
    error = our_addresses(sites->agent, args, json_string_value(zone), &addresses, why);
    if (error)
        return error;

    json_object_set_new(pairing, "expires_ms", json_integer(expires_ms));
    json_auto_t *invitation = json_pack("{s:O, s:i, s:O, s:s, s:s}", "addresses", addresses, "port",
                                        sites_port(sites->agent), "zone", zone, "id", id, "key",
                                        key);
    *ret_result = json_pack("{s:s, s:o, s:I}", "site", site, "token", site_token_format(invitation),
                            "expires_ms", expires_ms);
    return store(sites, SITE_SECTION, site, pairing, why);
}

static int
complete(struct sites *sites, const char *site, json_t *pairing, char why[WHY_SIZE])
{
    int error = store(sites, SITE_SECTION, site, pairing, why);
    if (!error)
        agent_event(sites->agent, EVENT_SITE_PAIRED, notice_values("site", site));
    return error;
}

/* Completes an invitation with the key and the addresses of the site that has used its token. */
static int
paired(struct sites *sites, const char *site, json_t *args, json_t **ret_result, char why[WHY_SIZE])
{
    struct site_addresses parsed;
    json_t *stored;
    (void)ret_result;

    int error = find(sites, site, &stored, why);
    if (error)
        return error;
    if (!json_number(stored, "expires_ms") ||
        !json_equal(json_object_get(stored, "id"), json_object_get(args, "id")))
        return FAIL(BOT_EAUTH, "the token was used or replaced");
    if (!site_is_hex(rpc_args_text(args, "key"), SITE_KEY_BYTES) ||
        !site_addresses_parse(rpc_args_text(args, "addresses"), &parsed))
        return FAIL(-EINVAL, "the key or the addresses are malformed");

    json_auto_t *pairing = json_copy(stored);
    json_object_del(pairing, "expires_ms");
    json_object_set(pairing, "key", json_object_get(args, "key"));
    json_object_set(pairing, "addresses", json_object_get(args, "addresses"));
    json_object_set(pairing, "port", json_object_get(args, "port"));
    return complete(sites, site, pairing, why);
}

static void
on_key_confirmed(struct sites *sites, json_t *state, struct rpc_request *request,
                 const struct rpc_answer *answer)
{
    json_t *pairing = json_object_get(state, "pairing");
    char why[WHY_SIZE];

    json_object_set(pairing, "key", json_object_get(answer->result, "key"));
    if (answer->error) {
        snprintf(why, sizeof why, "%s", answer->message);
        rpc_request_error(request, answer->error, "%s", why);
        return;
    }

    const char *site = json_str(state, "site");
    int error = complete(sites, site, pairing, why);
    if (error)
        rpc_request_error(request, error, "%s", why);
    else
        sites_reply(sites, request, describe(sites, site));
}

/* Completes 'pairing', which is what the token said, or NULL if it was malformed. */
static int
accept_token(struct sites *sites, const char *site, const json_t *args, json_t *pairing,
             json_t **ret_addresses, char why[WHY_SIZE])
{
    if (!pairing)
        return FAIL(-EINVAL, "that is not a token of botella site invite");
    int error = zones_check_manager(sites->agent, why, WHY_SIZE);
    if (error)
        return error;

    json_object_set_new(pairing, "inviter", json_false());
    error = prepare(sites, site, args, pairing, why);
    if (error)
        return error;
    return our_addresses(sites->agent, args, rpc_args_text(pairing, "zone"), ret_addresses, why);
}

static void
on_pair(struct rpc_request *request, json_t *args, void *data)
{
    struct sites *sites = data;
    const char *site = json_str(args, "site");
    json_auto_t *pairing = site_token_parse(json_str(args, "token"));
    json_auto_t *addresses = NULL;
    char why[WHY_SIZE];

    int error = accept_token(sites, site, args, pairing, &addresses, why);
    if (error) {
        rpc_request_error(request, error, "%s", why);
        return;
    }

    json_auto_t *state = json_pack("{s:s, s:O}", "site", site, "pairing", pairing);
    json_t *named = json_copy(pairing);
    json_object_set_new(named, "name", json_string(site));
    sites_run(sites, "site.pair",
              json_pack("{s:o, s:{s:O, s:i}}", "pairing", named, "ours", "addresses", addresses,
                        "port", sites_port(sites->agent)),
              state, request, on_key_confirmed);
}

/* Every host of the zone reads the witness; one that does not would hold no lease. */
static int
check_witness(const struct sites *sites, const json_t *pairing, char why[WHY_SIZE])
{
    const char *target = site_pairing_decode(pairing).witness.target;
    const char *zone = targets_zone(sites->agent, target);
    if (!zone)
        return FAIL(-ENOENT, "there is no target %s; see botella target add", target);
    if (*zone && !site_is_of_zone(pairing, zone))
        return FAIL(BOT_EZONE, "the hosts of zone %s do not have the target %s",
                    json_text(pairing, "zone"), target);
    return protocol_require(sites->agent, WITNESS_RELEASE, "a witness", why, WHY_SIZE);
}

static int
set(struct sites *sites, const char *site, json_t *args, json_t **ret_result, char why[WHY_SIZE])
{
    json_auto_t *changes = json_copy(json_object_get(args, "settings"));
    json_t *stored, *ours;
    const char *theirs;
    (void)ret_result;

    json_object_set_new(changes, "volume", label_of(sites, json_object_get(changes, "volume")));
    int error = find(sites, site, &stored, why);
    if (error)
        return error;

    /* The changes are tried on a copy first. */
    json_auto_t *pairing = json_copy(stored);
    error = site_settings_apply(pairing, changes, why, WHY_SIZE);
    if (error)
        return error;

    if (json_object_get(changes, "volume")) {
        error = check_volume(sites, pairing, rpc_args_text(pairing, "volume"), why);
        if (error)
            return error;
    }
    if (*json_str(changes, "witness")) {
        error = check_witness(sites, pairing, why);
        if (error)
            return error;
    }
    json_auto_t *map = site_network_map(changes, "volumes");
    json_object_foreach(map, theirs, ours) {
        error = check_volume(sites, pairing, json_string_value(ours), why);
        if (error)
            return error;
    }

    error = settings_update(sites->agent->settings, SITE_SECTION, site, pairing, changes);
    return error ? FAIL(error, "%s", settings_strerror(error)) : 0;
}

static int
unpair(struct sites *sites, const char *site, json_t *args, json_t **ret_result, char why[WHY_SIZE])
{
    json_auto_t *rules = settings_list(sites->agent->settings, SITE_RULE_SECTION);
    const char *key;
    json_t *value;
    (void)args;

    int error = find(sites, site, &value, why);
    if (error)
        return error;

    json_object_foreach(rules, key, value) {
        if (!rule_of(key, site))
            continue;
        error = store(sites, SITE_RULE_SECTION, key, NULL, why);
        if (error)
            return error;
    }
    error = store(sites, SITE_SECTION, site, NULL, why);
    if (error)
        return error;

    agent_event(sites->agent, EVENT_SITE_UNPAIRED, notice_values("site", site));
    *ret_result = json_pack("{s:s}", "site", site);
    return 0;
}

/* --- rules ------------------------------------------------------------------------------------ */

/* Finds a guest that can be replicated by 'pairing': one of its zone, with a UUID of its own. */
static int
find_guest(struct sites *sites, const json_t *pairing, const char *word, const char *volume,
           const struct inventory_entry **ret_entry, char why[WHY_SIZE])
{
    const struct inventory_table *table = inventory_table(sites->agent->inventory);
    int error = inventory_find_guest(table, word, volume, ret_entry, why, WHY_SIZE);
    if (error)
        return error;

    const char *zone = sites_zone_of(table, (*ret_entry)->volume);
    const char *uuid = (*ret_entry)->guest.uuid;
    if (!zone || !site_is_of_zone(pairing, zone))
        return FAIL(BOT_EZONE, "guest %.64s is not in zone %s, for which that site is paired", word,
                    json_text(pairing, "zone"));
    if (!uuid)
        return FAIL(BOT_ECONFIG, "guest %.64s has no valid definition; see botella check", word);

    for (size_t i = 0; i < table->count; i++)
        if (table->entries[i] != *ret_entry && inventory_shows(table, table->entries[i]) &&
            guest_facts_have_uuid(&table->entries[i]->guest, uuid))
            return FAIL(BOT_EREFUSED,
                        "guests %s and %s have the same UUID; see \"A copied guest\" "
                        "in the runbooks",
                        (*ret_entry)->name, table->entries[i]->name);
    return 0;
}

static uint64_t
rpo_of(const struct sites *sites, const char *site, const struct inventory_entry *entry)
{
    json_auto_t *rules = settings_list(sites->agent->settings, SITE_RULE_SECTION);
    return site_rpo_of(rules, site, text_or_dash(entry->guest.uuid), entry->guest.tags);
}

/* Adds the keys of the rules that the arguments name to the object 'keys'. */
static int
name_rules(struct sites *sites, const char *site, const json_t *args, json_t *keys,
           char why[WHY_SIZE])
{
    const json_t *guests = json_object_get(args, "guests"), *word;
    const char *tag = rpc_args_text(args, "tag");
    bool all = json_is_true(json_object_get(args, "all"));
    char key[KEY_SIZE];
    json_t *pairing;
    size_t i;

    int error = find(sites, site, &pairing, why);
    if (error)
        return error;
    if (json_number(pairing, "expires_ms"))
        return FAIL(BOT_EREFUSED, "site %s has not used its token yet", site);
    if ((json_array_size(guests) > 0) + (tag != NULL) + all != 1 || (tag && text_check_name(tag)))
        return FAIL(-EINVAL, "give either guests, --tag with a valid name, or --all");

    snprintf(key, sizeof key, "%s/%s%s", site, all ? "all" : "tag/", tag ? tag : "");
    if (all || tag)
        json_object_set_new(keys, key, json_string(all ? "--all" : tag));

    json_array_foreach(guests, i, word) {
        const struct inventory_entry *entry = NULL;
        const char *uuid = json_is_string(word) ? json_string_value(word) : "";
        if (!site_is_uuid(uuid)) {
            error = find_guest(sites, pairing, uuid, NULL, &entry, why);
            if (error)
                return error;
        }
        /* A UUID may be that of a guest which is at the other site now. */
        if (!entry && find_guest(sites, pairing, uuid, NULL, &entry, why))
            entry = NULL;
        if (entry && json_flag(args, "if_needed") && rpo_of(sites, site, entry))
            continue;

        snprintf(key, sizeof key, "%s/guest/%s", site,
                 entry ? text_or_dash(entry->guest.uuid) : uuid);
        text_lower(strchr(key, '/'));
        json_object_set_new(keys, key, entry ? json_string(entry->name) : json_null());
    }
    return 0;
}

/* Stores 'rule' under each of 'keys'.  NULL deletes the rules. */
static int
store_rules(struct sites *sites, json_t *keys, json_t *rule, char why[WHY_SIZE])
{
    const char *key;
    json_t *value;
    json_object_foreach(keys, key, value) {
        int error = store(sites, SITE_RULE_SECTION, key, rule, why);
        if (error)
            return error;
    }
    return 0;
}

static int
protect(struct sites *sites, const char *site, json_t *args, json_t **ret_result,
        char why[WHY_SIZE])
{
    json_auto_t *keys = json_object();
    const char *key;
    json_t *value;
    uint64_t rpo_ms;
    (void)ret_result;

    int error = site_rpo_parse(rpc_args_text(args, "rpo"), &rpo_ms, why, WHY_SIZE);
    if (error)
        return error;
    error = name_rules(sites, site, args, keys, why);
    if (error)
        return error;

    json_object_foreach(keys, key, value)
        if (json_is_null(value) && !json_is_true(json_object_get(args, "if_needed")))
            return FAIL(-ENOENT, "no single guest of that zone has the UUID %s",
                        strrchr(key, '/') + 1);
    bool group = json_is_true(json_object_get(args, "group"));
    if (group && !rpc_args_text(args, "tag"))
        return FAIL(-EINVAL, "--group needs --tag");

    json_auto_t *rule =
        json_pack("{s:I, s:O}", "rpo_ms", (json_int_t)rpo_ms, "zone",
                  json_object_get(settings_get(sites->agent->settings, SITE_SECTION, site),
                                  "zone"));
    if (group)
        json_object_set_new(rule, "group", json_true());

    return store_rules(sites, keys, rule, why);
}

static int
unprotect(struct sites *sites, const char *site, json_t *args, json_t **ret_result,
          char why[WHY_SIZE])
{
    json_auto_t *keys = json_object();
    const char *key;
    json_t *value;
    (void)ret_result;

    int error = name_rules(sites, site, args, keys, why);
    if (error)
        return error;
    json_object_foreach(keys, key, value)
        if (!settings_get(sites->agent->settings, SITE_RULE_SECTION, key))
            return FAIL(-ENOENT, "no rule names %s; see botella site ls",
                        json_is_string(value) ? json_string_value(value) : strrchr(key, '/') + 1);

    return store_rules(sites, keys, NULL, why);
}

static const struct {
    const char *call;
    site_change *change;
} changes[] = {
    { "site.invite", invite }, { "site.paired", paired },   { "site.set", set },
    { "site.unpair", unpair }, { "site.protect", protect }, { "site.unprotect", unprotect },
};

static void
on_change(struct rpc_request *request, json_t *args, void *data)
{
    struct sites *sites = data;
    const char *site = json_str(args, "site");
    json_auto_t *result = NULL;
    char why[WHY_SIZE];

    int error = zones_check_manager(sites->agent, why, sizeof why);
    for (size_t i = 0; !error && i < ARRAY_SIZE(changes); i++)
        if (strcmp(changes[i].call, rpc_request_verb(request)) == 0)
            error = changes[i].change(sites, site, args, &result, why);
    if (error) {
        rpc_request_error(request, error, "%s", why);
        return;
    }

    streams_update(sites, inventory_table(sites->agent->inventory));
    sites_reply(sites, request, result ? json_incref(result) : describe(sites, site));
}

/* --- the worker's calls ----------------------------------------------------------------------- */

struct settling {
    struct rpc_request *request;
    json_t *result;
};

static void
on_settled(void *arg)
{
    CLEANUP_FREE struct settling *settling = arg;
    rpc_request_result(settling->request, settling->result);
}

/* Guests may have come or gone: the next command must see that. */
static void
on_worked(struct sites *sites, json_t *state, struct rpc_request *request,
          const struct rpc_answer *answer)
{
    struct settling *settling = answer->error ? NULL : malloc(sizeof *settling);
    if (!settling) {
        rpc_request_error(request, answer->error ? answer->error : -ENOMEM, "%s", answer->message);
        return;
    }

    if (rpc_args_text(state, "uuid"))
        streams_note(sites, json_str(state, "site"), json_str(state, "uuid"), answer->result);
    *settling = (struct settling){ .request = request, .result = json_incref(answer->result) };
    inventory_settle(sites->agent->inventory, NULL, on_settled, settling);
}

/* Replaces the guest and the volume, as the user named them, by what a cycle needs. */
static int
add_guest(struct sites *sites, json_t *args, char why[WHY_SIZE])
{
    const struct inventory_entry *entry;
    char volume[37] = "";

    if (rpc_args_text(args, "volume")) {
        int error = inventory_find_volume(inventory_table(sites->agent->inventory),
                                          json_str(args, "volume"), volume, why, WHY_SIZE);
        if (error)
            return error;
    }
    int error = find_guest(sites, json_object_get(args, "pairing"), json_str(args, "guest"),
                           *volume ? volume : NULL, &entry, why);
    if (error)
        return error;

    json_object_update_new(args,
                           json_pack("{s:s, s:s, s:s, s:I}", "guest", entry->name, "volume",
                                     entry->volume, "uuid", text_or_dash(entry->guest.uuid),
                                     "rpo_ms",
                                     (json_int_t)rpo_of(sites, json_str(args, "site"), entry)));
    json_auto_t *members = streams_members(sites, json_str(args, "site"), entry);
    json_object_set(args, "members", members);
    return 0;
}

static bool
has_lease(const struct sites *sites, const char *site)
{
    const struct site_standing *standing = permits_find(sites, site);
    return standing && standing->permit.has_witness &&
           !json_object_get(standing->reading, "error") &&
           site_permit_holds(&standing->permit, clock_now_ms());
}

static void
on_work(struct rpc_request *request, json_t *given, void *data)
{
    struct sites *sites = data;
    const char *site = json_str(given, "site"), *call = rpc_request_verb(request);
    json_auto_t *args = json_copy(given);
    char why[WHY_SIZE];
    json_t *stored;

    /* The replicas of a site that is no longer paired can still be listed and removed. */
    int error = find(sites, site, &stored, why);
    bool is_former = error == -ENOENT && site_list_has("site.replicas,site.remove", call);
    json_t *pairing = is_former ? sites_former_pairing(sites, site) : sites_pairing(sites, site);
    if (json_object_set_new(args, "pairing", pairing) == 0)
        error = 0;
    if (!error && sites->runner.count >= COMMANDS_MAX)
        error = FAIL(-EBUSY, "too many site commands are running on this host; try again");

    json_object_set_new(args, "rules", settings_list(sites->agent->settings, SITE_RULE_SECTION));
    json_object_set_new(args, "silent_round_trip_ms",
                        json_integer(watches_silent_round_trip_ms(sites, site)));
    json_object_set_new(args, "has_lease", json_boolean(has_lease(sites, site)));
    if (!error && strcmp(call, "site.sync") == 0)
        error = add_guest(sites, args, why);
    if (error) {
        rpc_request_error(request, error, "%s", why);
        return;
    }

    json_auto_t *state = json_pack("{s:s, s:s*}", "site", site, "uuid",
                                   rpc_args_text(args, "uuid"));
    sites_run(sites, call, json_incref(args), state, request, on_worked);
}

static void
on_hosts(struct rpc_request *request, json_t *args, void *data)
{
    const struct sites *sites = data;
    json_auto_t *pairing = sites_pairing(sites, json_str(args, "site"));
    const char *zone = site_is_of_zone(pairing, "") ? NULL : json_str(pairing, "zone");
    rpc_request_result(request, json_pack("{s:o, s:s*}", "hosts", sites_hosts(sites, pairing),
                                          "zone", zone));
}

static void
on_status(struct rpc_request *request, json_t *args, void *data)
{
    struct sites *sites = data;
    (void)args;
    streams_update(sites, inventory_table(sites->agent->inventory));
    rpc_request_result(request, json_pack("{s:o}", "guests", streams_list(sites)));
}

static json_t *
merge_status(json_t *parts, json_t *unreachable, const json_t *args)
{
    json_t *guests = json_array(), *part;
    const char *host;
    (void)args;

    json_object_foreach(parts, host, part)
        json_array_extend(guests, json_object_get(part, "guests"));
    return json_pack("{s:o, s:O}", "guests", guests, "unreachable", unreachable);
}

/* A host of another zone does not have the pairing. */
static void
on_proceed(struct rpc_request *request, json_t *args, void *data)
{
    struct sites *sites = data;
    const char *site = json_str(args, "site");
    bool is_paired = settings_get(sites->agent->settings, SITE_SECTION, site);

    int error = is_paired ? permits_override(sites, site) : 0;
    if (error)
        rpc_request_error(request, error, "%s", bot_strerror(error));
    else
        rpc_request_result(request, json_pack("{s:b}", "paired", is_paired));
}

static json_t *
merge_proceed(json_t *parts, json_t *unreachable, const json_t *args)
{
    json_t *hosts = json_array(), *part;
    const char *host;
    json_object_foreach(parts, host, part)
        if (json_flag(part, "paired"))
            json_array_append_new(hosts, json_string(host));

    json_t *result = json_pack("{s:o, s:O}", "hosts", hosts, "unreachable", unreachable);
    char why[WHY_SIZE], names[WHY_SIZE / 2];
    int error = 0;
    if (json_array_size(unreachable))
        error = FAIL(-EHOSTUNREACH,
                     "protected guests may still wait on %s: repeat this there, or when they "
                     "respond",
                     json_list(result, "unreachable", names, sizeof names));
    else if (!json_array_size(hosts))
        error = FAIL(-ENOENT, "there is no site %.64s; see botella site ls",
                     json_str(args, "site"));

    if (error)
        api_set_incomplete(result, error, why);
    return result;
}

int
sites_add_verbs(struct sites *sites)
{
    static const char *const works[] = { "site.sync",       "site.replicas", "site.failover",
                                         "site.switchover", "site.failback", "site.test",
                                         "site.demote",     "site.remove",   "drill.replica" };
    struct rpc_verbs *verbs = sites->agent->verbs;

    int error = rpc_verbs_add(verbs, "site.list", on_list, sites);
    if (!error)
        error = rpc_verbs_add(verbs, "site.pair", on_pair, sites);
    if (!error)
        error = rpc_verbs_add(verbs, "site.hosts", on_hosts, sites);
    if (!error)
        error = rpc_verbs_add(verbs, "site.member", members_handle, sites);
    for (size_t i = 0; !error && i < ARRAY_SIZE(changes); i++)
        error = rpc_verbs_add(verbs, changes[i].call, on_change, sites);
    for (size_t i = 0; !error && i < ARRAY_SIZE(works); i++)
        error = rpc_verbs_add(verbs, works[i], on_work, sites);
    if (!error)
        error = calls_add_merged(sites->agent->calls, "site.proceed", on_proceed, sites,
                                 merge_proceed);
    if (error)
        return error;

    return calls_add_merged(sites->agent->calls, "site.status", on_status, sites, merge_status);
}

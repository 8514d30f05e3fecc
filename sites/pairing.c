/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sites/pairing.h"

#include "base/quantity.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/secret_file.h"
#include "base/suggest.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/conf/guest_drill.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TOKEN_PREFIX "botella-site1"
#define LIST_SIZE 2048
#define LEASE_MS 60000
#define DAY_MS 86400000ULL
#define HEX "0123456789abcdef"

/* The parts of a token, which are separated by slashes. */
enum {
    FIELD_PREFIX,
    FIELD_ADDRESSES,
    FIELD_PORT,
    FIELD_ZONE,
    FIELD_ID,
    FIELD_KEY,
    FIELD_COUNT,
};

/* Calls 'visit' for each tidied word of a list.  Returns false as soon as that does, or if the list
 * is too long. */
static bool
all_words(const char *list, bool (*visit)(char *word, void *arg), void *arg)
{
    char copy[LIST_SIZE];
    if ((size_t)snprintf(copy, sizeof copy, "%s", list) >= sizeof copy)
        return false;

    for (char *rest = copy; rest;) {
        char *word = strsep(&rest, ",");
        text_tidy(word);
        if (!visit(word, arg))
            return false;
    }
    return true;
}

static bool
differs(char *word, void *other)
{
    return strcmp(word, other) != 0;
}

bool
site_list_has(const char *list, const char *word)
{
    if (!list || strlen(list) >= LIST_SIZE)
        return false;
    return !all_words(list, differs, (void *)word);
}

static bool
add_address(char *word, void *arg)
{
    struct site_addresses *addresses = arg;
    struct in6_addr parsed;
    if (addresses->count == SITE_ADDRESSES_MAX || strlen(word) >= SITE_ADDRESS_SIZE)
        return false;
    if (inet_pton(AF_INET, word, &parsed) != 1 && inet_pton(AF_INET6, word, &parsed) != 1)
        return false;

    text_copy(addresses->items[addresses->count], word);
    addresses->count++;
    return true;
}

struct site_pairing
site_pairing_decode(const json_t *json)
{
    const json_t *access = json_object_get(json, SITE_WITNESS_ACCESS);
    return (struct site_pairing){
        .json = json,
        .id = rpc_args_text(json, "id"),
        .key = rpc_args_text(json, "key"),
        .addresses = rpc_args_text(json, "addresses"),
        .port = (int)json_number(json, "port"),
        .inviter = json_flag(json, "inviter"),
        .expires_ms = json_number(json, "expires_ms"),
        .volume = rpc_args_text(json, "volume"),
        .witness = { rpc_args_text(json, "witness"), rpc_args_text(access, "url"),
                     rpc_args_text(access, "credentials") },
        .elsewhere = rpc_args_text(json, "elsewhere"),
        .lost = rpc_args_text(json, "lost"),
        .former = json_flag(json, "former"),
    };
}

bool
site_is_of_zone(const json_t *pairing, const char *zone)
{
    return strcmp(text_or_dash(json_str(pairing, "zone")), text_or_dash(zone)) == 0;
}

bool
site_addresses_parse(const char *text, struct site_addresses *ret_addresses)
{
    ret_addresses->count = 0;
    return text && all_words(text, add_address, ret_addresses);
}

bool
site_is_hex(const char *text, size_t bytes)
{
    return text && strspn(text, HEX) == 2 * bytes && !text[2 * bytes];
}

bool
site_is_uuid(const char *text)
{
    if (!text || strnlen(text, 37) != 36)
        return false;

    for (unsigned i = 0; i < 36; i++) {
        bool wants_dash = i == 8 || i == 13 || i == 18 || i == 23;
        if (!strchr(wants_dash ? "-" : HEX, text[i]))
            return false;
    }
    return true;
}

/* --- tokens ----------------------------------------------------------------------------------- */

/* No field of a token is empty: "-" stands for no zone. */
json_t *
site_token_format(const json_t *invitation)
{
    return json_sprintf(TOKEN_PREFIX "/%s/%lld/%s/%s/%s",
                        text_or_dash(json_str(invitation, "addresses")),
                        json_number(invitation, "port"), text_or_dash(json_str(invitation, "zone")),
                        text_or_dash(json_str(invitation, "id")),
                        text_or_dash(json_str(invitation, "key")));
}

json_t *
site_token_parse(const char *text)
{
    char copy[LIST_SIZE];
    if ((size_t)snprintf(copy, sizeof copy, "%s", text) >= sizeof copy)
        return NULL;
    secret_trim(copy);

    char *fields[FIELD_COUNT];
    char *rest = copy;
    for (unsigned i = 0; i < FIELD_COUNT; i++) {
        fields[i] = strsep(&rest, "/");
        if (!fields[i])
            return NULL;
    }
    if (rest || strcmp(fields[FIELD_PREFIX], TOKEN_PREFIX) != 0)
        return NULL;

    struct site_addresses addresses;
    if (!site_addresses_parse(fields[FIELD_ADDRESSES], &addresses))
        return NULL;
    uint64_t port;
    if (text_u64(fields[FIELD_PORT], &port) || !port || port > UINT16_MAX)
        return NULL;
    const char *zone = strcmp(fields[FIELD_ZONE], "-") != 0 ? fields[FIELD_ZONE] : "";
    if (*zone && text_check_name(zone))
        return NULL;
    if (!site_is_hex(fields[FIELD_ID], SITE_ID_BYTES) ||
        !site_is_hex(fields[FIELD_KEY], SITE_KEY_BYTES))
        return NULL;

    return json_pack("{s:s, s:i, s:s, s:s, s:s}", "addresses", fields[FIELD_ADDRESSES], "port",
                     (int)port, "zone", zone, "id", fields[FIELD_ID], "key", fields[FIELD_KEY]);
}

/* --- settings --------------------------------------------------------------------------------- */

static bool
is_addresses(const char *text)
{
    struct site_addresses addresses;
    return site_addresses_parse(text, &addresses);
}

static bool
is_name(const char *text)
{
    return !text_check_name(text);
}

static bool
is_rate(const char *text)
{
    return quantity_bwlimit(text, &(uint64_t){ 0 });
}

static bool
is_keep(const char *text)
{
    uint64_t ms;
    return !text_time(text, &ms) && ms >= DAY_MS / 24 && ms <= 90 * DAY_MS;
}

static bool
is_bool(const char *text)
{
    bool value;
    return !text_bool(text, &value);
}

/* Adds FROM:TO to the object 'map', unless it is malformed or that has FROM already. */
static bool
add_mapping(char *word, void *map)
{
    char *to = strchr(word, ':');
    if (!to)
        return false;
    *to++ = '\0';

    if (!is_name(word) || !is_name(to) || json_object_get(map, word))
        return false;
    return json_object_set_new(map, word, json_string(to)) == 0;
}

static bool
is_map(const char *text)
{
    json_auto_t *map = json_object();
    return all_words(text, add_mapping, map);
}

static bool
is_folder(char *word, void *arg)
{
    (void)arg;
    return word[0] == '/' && word[strspn(word, "/")];
}

static bool
is_folders(const char *text)
{
    return all_words(text, is_folder, NULL);
}

static const struct setting {
    const char *key;
    bool (*is_valid)(const char *text);
    const char *otherwise; /* the default, or NULL */
    const char *expected;  /* what a valid value is, for the error message */
} settings[] = {
    { "addresses", is_addresses, NULL, "1 to 16 IP addresses, separated by commas" },
    { "volume", is_name, NULL, "the label of a volume" },
    { "volumes", is_map, NULL, "THEIRS:OURS,..., with each of theirs once" },
    { "keep", is_keep, "24h", "a time from 1h to 90 days, such as 48h" },
    { "bwlimit", is_rate, NULL, "bytes per second, at least 64K, such as 5M" },
    { "switchover", is_bool, "no", "yes or no" },
    { "takeover", is_bool, "yes", "yes or no" },
    { "witness", is_name, NULL, "the name of a backup target" },
    { "networks", is_map, NULL, "THEIRS:OURS,..., with each of theirs once" },
    { "test-networks", is_map, NULL, "THEIRS:OURS,..., with each of theirs once" },
    { "paths", is_folders, NULL, "absolute paths of directories other than /" },
};

static const struct setting *
find_setting(const char *key)
{
    for (size_t i = 0; i < ARRAY_SIZE(settings); i++)
        if (strcmp(settings[i].key, key) == 0)
            return &settings[i];
    return NULL;
}

/* Returns the setting or its default.  Another version may have stored a value that this one cannot
 * read. */
static const char *
value_of(const json_t *pairing, const char *key)
{
    const struct setting *setting = find_setting(key);
    assert(setting);

    const char *text = rpc_args_text(pairing, key);
    return text && setting->is_valid(text) ? text : setting->otherwise;
}

static int
refuse_unknown(const char *key, char *why, size_t why_size)
{
    struct suggestion meant = { .typed = key };
    for (size_t i = 0; i < ARRAY_SIZE(settings); i++)
        suggest(&meant, settings[i].key);

    if (*meant.text)
        snprintf(why, why_size, "unknown setting %.64s%s", key, meant.text);
    else
        snprintf(why, why_size,
                 "unknown setting %.64s; there are addresses, volume, volumes, keep, "
                 "bwlimit, switchover, takeover, witness, networks, test-networks and paths",
                 key);
    return -EINVAL;
}

int
site_settings_apply(json_t *pairing, const json_t *changes, char *why, size_t why_size)
{
    const char *key;
    json_t *value;
    json_object_foreach((json_t *)changes, key, value) {
        const struct setting *setting = find_setting(key);
        if (!setting)
            return refuse_unknown(key, why, why_size);

        /* Every setting but the addresses can be removed. */
        const char *text = json_is_string(value) ? json_string_value(value) : "";
        bool removes = !*text && setting->is_valid != is_addresses;
        if (!removes && !setting->is_valid(text)) {
            snprintf(why, why_size, "%s: expected %s", key, setting->expected);
            return -EINVAL;
        }

        if (*text)
            json_object_set(pairing, key, value);
        else
            json_object_del(pairing, key);
    }
    return 0;
}

json_t *
site_settings(const json_t *pairing)
{
    json_t *values = json_object();
    for (size_t i = 0; i < ARRAY_SIZE(settings); i++) {
        const char *text = value_of(pairing, settings[i].key);
        if (text)
            json_object_set_new(values, settings[i].key, json_string(text));
    }
    return values;
}

uint64_t
site_keep_ms(const json_t *pairing)
{
    uint64_t ms;
    return text_time(value_of(pairing, "keep"), &ms) ? DAY_MS : ms;
}

uint64_t
site_lease_ms(void)
{
    const char *text = getenv("BOTELLA_SITE_LEASE_MS");
    uint64_t ms;
    return text && !text_u64(text, &ms) && ms ? ms : LEASE_MS;
}

uint64_t
site_bwlimit(const json_t *pairing)
{
    const char *text = value_of(pairing, "bwlimit");
    uint64_t rate;
    return text && !text_size(text, &rate) ? rate : 0;
}

bool
site_allows(const json_t *pairing, const char *key)
{
    bool allows;
    return !text_bool(value_of(pairing, key), &allows) && allows;
}

json_t *
site_network_map(const json_t *pairing, const char *key)
{
    json_t *map = json_object();
    const char *list = value_of(pairing, key);
    if (list)
        all_words(list, add_mapping, map);
    return map;
}

json_t *
site_map_volume(const json_t *pairing, const char *theirs)
{
    json_auto_t *map = json_object();
    if (!all_words(json_str(pairing, SITE_VOLUME_MAP), add_mapping, map))
        return NULL;
    return json_incref(json_object_get(map, theirs));
}

static bool
is_not_above(char *folder, void *path)
{
    size_t length = strlen(folder);
    while (length && folder[length - 1] == '/')
        length--;
    return strncmp(folder, path, length) != 0 || ((const char *)path)[length] != '/';
}

bool
site_allows_path(const json_t *pairing, const char *path)
{
    const char *folders = value_of(pairing, "paths");
    if (!folders || strstr(path, "/.."))
        return false;
    return !all_words(folders, is_not_above, (void *)path);
}

/* --- rules ------------------------------------------------------------------------------------ */

int
site_rpo_parse(const char *text, uint64_t *ret_ms, char *why, size_t why_size)
{
    *ret_ms = SITE_RPO_DEFAULT_MS;
    if (!text)
        return 0;
    if (!text_time(text, ret_ms) && *ret_ms >= SITE_RPO_MIN_MS && *ret_ms <= SITE_RPO_MAX_MS)
        return 0;

    snprintf(why, why_size, "rpo: expected a time from 5s to 24h, such as 30s or 15min");
    return -EINVAL;
}

struct matching {
    const json_t *rules;
    const char *site;
    uint64_t rpo_ms; /* the shortest so far, or 0 */
    json_t *group;   /* the first tag that is one */
};

/* Applies the rule SITE/KINDWORD, if there is one with a valid objective. */
static void
match(struct matching *matching, const char *kind, const char *word)
{
    char key[256];
    snprintf(key, sizeof key, "%.63s/%s%.63s", matching->site, kind, word);
    json_int_t ms = json_number(json_object_get(matching->rules, key), "rpo_ms");
    if (ms < SITE_RPO_MIN_MS || ms > SITE_RPO_MAX_MS)
        return;

    if (!matching->rpo_ms || (uint64_t)ms < matching->rpo_ms)
        matching->rpo_ms = (uint64_t)ms;
}

static bool
match_tag(char *tag, void *matching)
{
    match(matching, "tag/", tag);
    return true;
}

uint64_t
site_rpo_of(const json_t *rules, const char *site, const char *uuid, const char *tags)
{
    struct matching matching = { .rules = rules, .site = site };
    char lower[37];
    snprintf(lower, sizeof lower, "%s", uuid);
    text_lower(lower);

    if (!site_list_has(tags, GUEST_SITE_TEST_TAG))
        match(&matching, "all", "");
    match(&matching, "guest/", lower);
    if (tags)
        all_words(tags, match_tag, &matching);
    return matching.rpo_ms;
}

static bool
match_group(char *tag, void *arg)
{
    struct matching *matching = arg;
    char key[256];
    snprintf(key, sizeof key, "%.63s/tag/%.63s", matching->site, tag);
    if (json_flag(json_object_get(matching->rules, key), "group"))
        matching->group = json_string(tag);
    return !matching->group;
}

json_t *
site_group_of(const json_t *rules, const char *site, const char *tags)
{
    struct matching matching = { .rules = rules, .site = site };
    if (tags)
        all_words(tags, match_group, &matching);
    return matching.group;
}

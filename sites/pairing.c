/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sites/pairing.h"

#include "base/quantity.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/secret_file.h"
#include "base/suggest.h"
#include "base/table.h"
#include "base/text.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define TOKEN_PREFIX "botella-site1"
#define TOKEN_FIELDS 6
#define LIST_SIZE 2048
#define DAY_MS 86400000ULL
#define HEX "0123456789abcdef"

/* Calls 'visit' for each tidied word of a list, until it returns false. */
static bool
all_words(const char *list, bool (*visit)(char *word, void *arg), void *arg)
{
    char copy[LIST_SIZE], *rest = copy;
    bool good = (size_t)snprintf(copy, sizeof copy, "%s", list) < sizeof copy;
    while (good && rest) {
        char *word = strsep(&rest, ",");
        text_tidy(word);
        good = visit(word, arg);
    }
    return good;
}

static bool
differs(char *word, void *other)
{
    return strcmp(word, other) != 0;
}

bool
site_list_has(const char *list, const char *word)
{
    return list && strlen(list) < LIST_SIZE && !all_words(list, differs, (void *)word);
}

static bool
add_address(char *word, void *arg)
{
    struct site_addresses *addresses = arg;
    struct in6_addr parsed;
    if (addresses->count == SITE_ADDRESSES_MAX || strlen(word) >= SITE_ADDRESS_SIZE ||
        (inet_pton(AF_INET, word, &parsed) != 1 && inet_pton(AF_INET6, word, &parsed) != 1))
        return false;
    text_copy(addresses->items[addresses->count], word);
    addresses->count++;
    return true;
}

struct site_pairing
site_pairing_decode(const json_t *json)
{
    return (struct site_pairing){
        .json = json,
        .id = rpc_args_text(json, "id"),
        .key = rpc_args_text(json, "key"),
        .addresses = rpc_args_text(json, "addresses"),
        .port = (int)json_number(json, "port"),
        .inviter = json_flag(json, "inviter"),
        .expires_ms = json_number(json, "expires_ms"),
        .volume = rpc_args_text(json, "volume"),
        .elsewhere = rpc_args_text(json, "elsewhere"),
        .lost = rpc_args_text(json, "lost"),
        .hosts = json_object_get(json, "hosts"),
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
    for (unsigned i = 0; text && i < 36; i++) {
        bool dash = i == 8 || i == 13 || i == 18 || i == 23;
        if (!text[i] || (dash ? text[i] != '-' : !strchr(HEX, text[i])))
            return false;
    }
    return text && !text[36];
}

/* --- tokens ----------------------------------------------------------------------------------- */

json_t *
site_token_format(const json_t *invitation)
{
    return json_sprintf(TOKEN_PREFIX "/%s/%lld/%s/%s/%s", json_text(invitation, "addresses"),
                        json_number(invitation, "port"), json_text(invitation, "zone"),
                        json_text(invitation, "id"), json_text(invitation, "key"));
}

json_t *
site_token_parse(const char *text)
{
    char copy[LIST_SIZE], *rest = copy, *fields[TOKEN_FIELDS];
    struct site_addresses addresses;
    uint64_t port;
    if ((size_t)snprintf(copy, sizeof copy, "%s", text) >= sizeof copy)
        return NULL;
    secret_trim(copy);
    for (unsigned i = 0; i < TOKEN_FIELDS; i++)
        if (!(fields[i] = strsep(&rest, "/")))
            return NULL;
    const char *zone = strcmp(fields[3], "-") != 0 ? fields[3] : "";
    if (rest || strcmp(fields[0], TOKEN_PREFIX) != 0 ||
        !site_addresses_parse(fields[1], &addresses) || text_u64(fields[2], &port) || !port ||
        port > UINT16_MAX || (*zone && text_check_name(zone)) ||
        !site_is_hex(fields[4], SITE_ID_BYTES) || !site_is_hex(fields[5], SITE_KEY_BYTES))
        return NULL;
    return json_pack("{s:s, s:i, s:s, s:s, s:s}", "addresses", fields[1], "port", (int)port, "zone",
                     zone, "id", fields[4], "key", fields[5]);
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

static bool
add_mapping(char *word, void *map)
{
    char *to = strchr(word, ':');
    if (!to)
        return false;
    *to++ = '\0';
    return is_name(word) && is_name(to) && !json_object_get(map, word) &&
           !json_object_set_new(map, word, json_string(to));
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
    const char *otherwise, *expected;
} settings[] = {
    { "addresses", is_addresses, NULL, "1 to 16 IP addresses, separated by commas" },
    { "volume", is_name, NULL, "the label of a volume" },
    { "volumes", is_map, NULL, "THEIRS:OURS,..., with each of theirs once" },
    { "keep", is_keep, "24h", "a time from 1h to 90 days, such as 48h" },
    { "bwlimit", is_rate, NULL, "bytes per second, at least 64K, such as 5M" },
    { "switchover", is_bool, "no", "yes or no" },
    { "takeover", is_bool, "yes", "yes or no" },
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

/* Another version may have stored a value that this one cannot read. */
static const char *
value_of(const json_t *pairing, const char *key)
{
    const struct setting *setting = find_setting(key);
    const char *text = rpc_args_text(pairing, key);
    return text && setting->is_valid(text) ? text : setting->otherwise;
}

int
site_settings_apply(json_t *pairing, const json_t *changes, char *why, size_t why_size)
{
    const char *key;
    json_t *value;
    json_object_foreach((json_t *)changes, key, value) {
        const struct setting *setting = find_setting(key);
        const char *text = json_is_string(value) ? json_string_value(value) : "";
        struct suggestion meant = { key };
        for (size_t i = 0; !setting && i < ARRAY_SIZE(settings); i++)
            suggest(&meant, settings[i].key);
        if (*meant.text) {
            snprintf(why, why_size, "unknown setting %.64s%s", key, meant.text);
            return -EINVAL;
        }
        if (!setting) {
            snprintf(why, why_size,
                     "unknown setting %.64s; there are addresses, volume, volumes, keep, "
                     "bwlimit, switchover, takeover, networks, test-networks and paths",
                     key);
            return -EINVAL;
        }
        if ((*text || setting->is_valid == is_addresses) && !setting->is_valid(text)) {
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
    for (size_t i = 0; i < ARRAY_SIZE(settings); i++)
        if (value_of(pairing, settings[i].key))
            json_object_set_new(values, settings[i].key,
                                json_string(value_of(pairing, settings[i].key)));
    return values;
}

uint64_t
site_keep_ms(const json_t *pairing)
{
    uint64_t ms;
    return text_time(value_of(pairing, "keep"), &ms) ? DAY_MS : ms;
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
    if (value_of(pairing, key))
        all_words(value_of(pairing, key), add_mapping, map);
    return map;
}

json_t *
site_map_volume(const json_t *pairing, const char *theirs)
{
    json_auto_t *map = json_object();
    return all_words(json_text(pairing, SITE_VOLUME_MAP), add_mapping, map)
               ? json_incref(json_object_get(map, theirs))
               : NULL;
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
    return folders && !strstr(path, "/..") && !all_words(folders, is_not_above, (void *)path);
}

/* --- rules ------------------------------------------------------------------------------------ */

int
site_rpo_parse(const char *text, uint64_t *ret_ms, char *why, size_t why_size)
{
    *ret_ms = SITE_RPO_DEFAULT_MS;
    if (!text ||
        (!text_time(text, ret_ms) && *ret_ms >= SITE_RPO_MIN_MS && *ret_ms <= SITE_RPO_MAX_MS))
        return 0;
    snprintf(why, why_size, "rpo: expected a time from 5s to 24h, such as 30s or 15min");
    return -EINVAL;
}

struct matching {
    const json_t *rules;
    const char *site;
    uint64_t rpo_ms;
    json_t *group;
};

static void
match(struct matching *matching, const char *kind, const char *word)
{
    char key[256];
    snprintf(key, sizeof key, "%.63s/%s%.63s", matching->site, kind, word);
    json_int_t ms = json_number(json_object_get(matching->rules, key), "rpo_ms");
    if (ms >= SITE_RPO_MIN_MS && ms <= SITE_RPO_MAX_MS &&
        (!matching->rpo_ms || (uint64_t)ms < matching->rpo_ms))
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
    struct matching matching = { rules, site };
    char lower[37];
    snprintf(lower, sizeof lower, "%s", uuid);
    text_lower(lower);
    if (!site_list_has(tags, SITE_TEST_TAG))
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
    if (json_is_true(json_object_get(json_object_get(matching->rules, key), "group")))
        matching->group = json_string(tag);
    return !matching->group;
}

json_t *
site_group_of(const json_t *rules, const char *site, const char *tags)
{
    struct matching matching = { rules, site };
    if (tags)
        all_words(tags, match_group, &matching);
    return matching.group;
}

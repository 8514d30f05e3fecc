/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What nft(8) is told: from what shall be there and what is.  All in one transaction; "add" of what is there does nothing.
 *
 *      add table, counter, map, chain         stay if they are there
 *      add set for each volume                a set that is there keeps its elements: rights are not interrupted
 *      flush frames, and taps when settled    a frame sees all of the old or all of the new
 *      a chain for each tap, with its rules
 *      delete chains and sets that nobody wants
 *
 * Nothing is wanted: the table is removed, once it is known that no guest of an earlier botellad needs it.
 */
#include "hypervisor/net/netgate.h"

#include "base/scope.h"
#include "lock/netlease.h"

#include <ctype.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define T "bridge " NETLEASE_TABLE " "

const char netgate_removal[] = "add table bridge " NETLEASE_TABLE "\ndelete table bridge " NETLEASE_TABLE "\n";

bool
netgate_name_good(const char *name)
{
    size_t length = strlen(name);
    if (length == 0 || length >= IFNAMSIZ || !isalpha((unsigned char)name[0]) || !strcmp(name, "frames"))
        return false;
    for (const char *c = name; *c; c++)
        if (!isalnum((unsigned char)*c) && *c != '_' && *c != '-' && *c != '.')
            return false;
    return true;
}

/* Calls 'each' for the name of every object of 'kind' in our table. */
static void
each_listed(const json_t *listed, const char *kind, void (*each)(FILE *to, const struct netgate_wish *wish, const char *name),
            FILE *to, const struct netgate_wish *wish)
{
    const json_t *entry;
    size_t i;
    json_array_foreach(json_object_get(listed, "nftables"), i, entry) {
        const json_t *object = json_object_get(entry, kind);
        const char *table = json_string_value(json_object_get(object, "table"));
        const char *name = json_string_value(json_object_get(object, "name"));
        if (name && table && !strcmp(table, NETLEASE_TABLE))
            each(to, wish, name);
    }
}

static bool
is_listed(const json_t *listed, const char *set)
{
    const json_t *entry;
    size_t i;
    json_array_foreach(json_object_get(listed, "nftables"), i, entry) {
        const json_t *object = json_object_get(entry, "set");
        const char *table = json_string_value(json_object_get(object, "table"));
        const char *name = json_string_value(json_object_get(object, "name"));
        if (name && table && !strcmp(table, NETLEASE_TABLE) && !strcmp(name, set))
            return true;
    }
    return false;
}

static const struct netgate_wish_volume *
find_volume(const struct netgate_wish *wish, const char *uuid)
{
    for (size_t i = 0; i < wish->volume_count; i++)
        if (!strcmp(wish->volumes[i].uuid, uuid))
            return &wish->volumes[i];
    return NULL;
}

/* By a volume that is mounted: if its daemon keeps the element.  By one that is not (yet): if there is its set, so that its
 * guests were gated before. */
static bool
gates(const struct netgate_wish *wish, const json_t *listed, const char *uuid)
{
    char set[NETLEASE_SET_SIZE];
    const struct netgate_wish_volume *volume = find_volume(wish, uuid);
    snprintf(set, sizeof set, "%s%s", NETLEASE_SET, uuid);
    return volume ? volume->keeps : is_listed(listed, set);
}

static void
put_lease(FILE *to, const struct netgate_wish *wish, const json_t *listed, const struct netgate_wish_tap *tap)
{
    char set[sizeof NETGATE_LEASE_SET + IFNAMSIZ];
    snprintf(set, sizeof set, NETGATE_LEASE_SET "%s", tap->name);
    if (tap->is_told ? tap->until_ms == UINT64_MAX : !is_listed(listed, set))
        return;
    if (tap->is_told)
        fprintf(to, "add set " T "%s { type iface_type; flags timeout; }\nflush set " T "%s\n", set, set);
    if (tap->is_told && tap->until_ms > wish->now_ms)
        fprintf(to, "add element " T "%s { ether timeout %llums }\n", set, (unsigned long long)(tap->until_ms - wish->now_ms));
    fprintf(to, "add rule " T "%s meta iiftype != @%s counter name muted drop\n", tap->name, set);
}

static void
put_tap(FILE *to, const struct netgate_wish *wish, const json_t *listed, const struct netgate_wish_tap *tap)
{
    fprintf(to, "add chain " T "%s\nflush chain " T "%s\n", tap->name, tap->name);
    for (unsigned i = 0; i < tap->count; i++)
        if (gates(wish, listed, tap->uuids[i]))
            fprintf(to, "add rule " T "%s meta iiftype != @%s%s counter name muted drop\n", tap->name, NETLEASE_SET,
                    tap->uuids[i]);
    put_lease(to, wish, listed, tap);
    fprintf(to, "add element " T "taps { \"%s\" : jump %s }\n", tap->name, tap->name);
}

static bool
tap_wanted(const struct netgate_wish *wish, const char *name)
{
    for (size_t i = 0; i < wish->tap_count; i++)
        if (!strcmp(wish->taps[i].name, name))
            return true;
    return !strcmp(name, "frames");
}

static void
flush_chain(FILE *to, const struct netgate_wish *wish, const char *name)
{
    if (!tap_wanted(wish, name))
        fprintf(to, "flush chain " T "%s\n", name);
}

static void
delete_chain(FILE *to, const struct netgate_wish *wish, const char *name)
{
    if (!tap_wanted(wish, name))
        fprintf(to, "delete chain " T "%s\n", name);
}

static void
delete_set(FILE *to, const struct netgate_wish *wish, const char *name)
{
    size_t prefix = strlen(NETLEASE_SET);
    bool wanted = !strncmp(name, NETLEASE_SET, prefix) && find_volume(wish, name + prefix);
    for (size_t i = 0; !wanted && i < wish->tap_count; i++)
        for (unsigned k = 0; k < wish->taps[i].count; k++)
            wanted = wanted || !strcmp(name + (strlen(name) < prefix ? 0 : prefix), wish->taps[i].uuids[k]);
    for (size_t i = 0; !wanted && !strncmp(name, NETGATE_LEASE_SET, strlen(NETGATE_LEASE_SET)) && i < wish->tap_count; i++)
        wanted = !strcmp(name + strlen(NETGATE_LEASE_SET), wish->taps[i].name) && wish->taps[i].until_ms != UINT64_MAX;
    if (!wanted)
        fprintf(to, "delete set " T "%s\n", name);
}

static void
put_all(FILE *to, const struct netgate_wish *wish, const json_t *listed)
{
    fputs("add table bridge " NETLEASE_TABLE "\n"
          "add counter " T "muted\n"
          "add map " T "taps { type ifname : verdict; }\n"
          "add chain " T "frames { type filter hook prerouting priority -400; policy accept; }\n", to);
    for (size_t i = 0; i < wish->volume_count; i++)
        fprintf(to, "add set " T "%s%s { type iface_type; flags timeout; }\n", NETLEASE_SET, wish->volumes[i].uuid);
    fputs("flush chain " T "frames\n", to);
    if (wish->settled) {
        fputs("flush map " T "taps\n", to);
        each_listed(listed, "chain", flush_chain, to, wish);
    }
    for (size_t i = 0; i < wish->tap_count; i++)
        put_tap(to, wish, listed, &wish->taps[i]);
    fputs("add rule " T "frames iifname vmap @taps\n", to);
    if (wish->settled) {
        each_listed(listed, "chain", delete_chain, to, wish);
        each_listed(listed, "set", delete_set, to, wish);
    }
}

static bool
table_listed(const json_t *listed)
{
    const json_t *entry;
    size_t i;
    json_array_foreach(json_object_get(listed, "nftables"), i, entry) {
        const char *name = json_string_value(json_object_get(json_object_get(entry, "table"), "name"));
        if (name && !strcmp(name, NETLEASE_TABLE))
            return true;
    }
    return false;
}

static void
put_what_is_wanted(FILE *to, const struct netgate_wish *wish, const json_t *listed, bool *ret_check)
{
    static const struct netgate_wish_volume volume = { "00000000-0000-0000-0000-000000000000", true };
    static const struct netgate_wish_tap tap = { "try", 1, { "00000000-0000-0000-0000-000000000000" } };
    static const struct netgate_wish one = { &volume, 1, &tap, 1, false };
    bool nothing = wish->volume_count == 0 && wish->tap_count == 0, there = table_listed(listed);
    *ret_check = nothing && !there;
    if (*ret_check)
        put_all(to, &one, listed);
    else if (nothing && wish->settled)
        fputs(netgate_removal, to);
    else if (!nothing)
        put_all(to, wish, listed);
}

char *
netgate_script(const struct netgate_wish *wish, const char *listed, bool *ret_check)
{
    json_t *json = json_loads(listed, 0, NULL);
    char *text = NULL;
    size_t size = 0;
    FILE *to = json ? open_memstream(&text, &size) : NULL;
    if (to)
        put_what_is_wanted(to, wish, json, ret_check);
    bool bad = to && ferror(to);
    if (to && (fclose(to) || bad)) {
        free(text);
        text = NULL;
    }
    json_decref(json);
    return to ? text : NULL;
}

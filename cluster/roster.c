/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The roster in memory; its text form is in roster_file.c. */
#include "cluster/roster.h"

#include "base/text.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uuid/uuid.h>

const struct roster_host *
roster_find(const struct roster *roster, const char *name)
{
    for (unsigned i = 0; i < roster->host_count; i++)
        if (!strcmp(roster->hosts[i].name, name))
            return &roster->hosts[i];
    return NULL;
}

const struct roster_host *
roster_find_id(const struct roster *roster, unsigned id)
{
    for (unsigned i = 0; i < roster->host_count; i++)
        if (roster->hosts[i].id == id)
            return &roster->hosts[i];
    return NULL;
}

bool
roster_is_removed(const struct roster *roster, const char *uuid)
{
    for (size_t i = 0; i < roster->removed_count; i++)
        if (!strcmp(roster->removed[i].uuid, uuid))
            return true;
    return false;
}

struct roster *
roster_copy(const struct roster *roster)
{
    struct roster *copy = malloc(sizeof *copy);
    if (!copy)
        return NULL;
    *copy = *roster;
    copy->removed = calloc(roster->removed_count + 1, sizeof *copy->removed);
    if (!copy->removed) {
        free(copy);
        return NULL;
    }
    for (size_t i = 0; i < roster->removed_count; i++)
        copy->removed[i] = roster->removed[i];
    return copy;
}

void
roster_free(struct roster *roster)
{
    if (!roster)
        return;
    free(roster->removed);
    free(roster);
}

bool
roster_uuid_good(const char *uuid)
{
    uuid_t binary;
    char text[ROSTER_UUID_SIZE];
    if (uuid_parse(uuid, binary))
        return false;
    uuid_unparse_lower(binary, text);
    return !strcmp(text, uuid);
}

bool
roster_address_good(const char *address, int *ret_family)
{
    unsigned char bytes[sizeof(struct in6_addr)];
    int family = inet_pton(AF_INET, address, bytes) == 1    ? AF_INET
                 : inet_pton(AF_INET6, address, bytes) == 1 ? AF_INET6
                                                            : 0;
    if (!family || strlen(address) >= ROSTER_ADDRESS_SIZE)
        return false;
    if (ret_family)
        *ret_family = family;
    return true;
}

/* Does 'host' make sense by itself? */
static bool
host_good(const struct roster_host *host)
{
    bool good = text_check_name(host->name) == 0 && !strchr(host->name, '.') && roster_uuid_good(host->uuid) &&
                roster_address_good(host->address[0], NULL) &&
                (!host->address[1][0] || roster_address_good(host->address[1], NULL)) && host->zones.count > 0 &&
                (host->standby || host->zones.count == 1);
    for (unsigned i = 0; good && i < host->zones.count; i++)
        good = text_check_name(host->zones.names[i]) == 0;
    return good;
}

/* Is something of 'host' another's already? */
static bool
host_taken(const struct roster *roster, const struct roster_host *host)
{
    for (unsigned i = 0; i < roster->host_count; i++) {
        const struct roster_host *other = &roster->hosts[i];
        if (!strcmp(other->name, host->name) || !strcmp(other->uuid, host->uuid))
            return true;
        for (unsigned a = 0; a < ROSTER_LINKS; a++)
            for (unsigned b = 0; b < ROSTER_LINKS; b++)
                if (host->address[a][0] && !strcmp(host->address[a], other->address[b]))
                    return true;
    }
    return false;
}

int
roster_add(struct roster *roster, const struct roster_host *host)
{
    if (!host_good(host))
        return -EINVAL;
    if (roster_is_removed(roster, host->uuid))
        return BOT_EREFUSED;
    if (host_taken(roster, host))
        return -EEXIST;
    if (roster->host_count == ROSTER_HOSTS_MAX)
        return -ENOSPC;
    unsigned at = 0;
    while (at < roster->host_count && roster->hosts[at].id == at + 1)
        at++;
    memmove(&roster->hosts[at + 1], &roster->hosts[at], (roster->host_count - at) * sizeof roster->hosts[0]);
    roster->hosts[at] = *host;
    roster->hosts[at].id = at + 1;
    roster->host_count++;
    roster->generation++;
    return 0;
}

int
roster_readdress(struct roster *roster, const char *name, const char *const addresses[ROSTER_LINKS])
{
    const struct roster_host *old = roster_find(roster, name);
    if (!old)
        return -ENOENT;
    struct roster_host host = *old;
    for (unsigned link = 0; link < ROSTER_LINKS; link++) {
        const char *address = addresses[link];
        int family, others;
        if (address && (*address || link == 0) && !roster_address_good(address, &family))
            return -EINVAL;
        for (const struct roster_host *other = roster->hosts; address && *address && other < roster->hosts + roster->host_count; other++) {
            if (other != old && (!strcmp(other->address[0], address) || !strcmp(other->address[1], address)))
                return -EEXIST;
            if (other != old && roster_address_good(other->address[link], &others) && others != family)
                return -EINVAL;         /* corosync would not start */
        }
        if (address)
            text_copy(host.address[link], address);
    }
    roster->hosts[old - roster->hosts] = host;
    roster->generation++;
    return 0;
}

int
roster_remove(struct roster *roster, const char *name)
{
    const struct roster_host *host = roster_find(roster, name);
    if (!host)
        return -ENOENT;
    if (!strcmp(roster->ca_host, name))
        return -EBUSY;
    struct roster_removed *removed = reallocarray(roster->removed, roster->removed_count + 1, sizeof *removed);
    if (!removed)
        return -ENOMEM;
    roster->removed = removed;
    removed += roster->removed_count++;
    text_copy(removed->uuid, host->uuid);
    text_copy(removed->name, host->name);
    size_t at = (size_t)(host - roster->hosts);
    roster->host_count--;
    memmove(&roster->hosts[at], &roster->hosts[at + 1], (roster->host_count - at) * sizeof roster->hosts[0]);
    roster->generation++;
    return 0;
}

int
roster_begin_term(struct roster *roster, const char *name)
{
    const struct roster_host *host = roster_find(roster, name);
    if (!host)
        return -ENOENT;

    uint64_t term = roster->generation / ROSTER_TERM + 1;
    while (term % ROSTER_HOSTS_MAX != host->id % ROSTER_HOSTS_MAX)
        term++;
    roster->generation = term * ROSTER_TERM;
    text_copy(roster->ca_host, host->name);
    return 0;
}

int
roster_keep_removals(struct roster *roster, const struct roster *other)
{
    const struct roster_host *ca = roster_find(roster, roster->ca_host);
    uint64_t generation = roster->generation;
    int count = 0, error = 0;
    if (ca && roster_is_removed(other, ca->uuid))
        return -EBUSY;

    for (unsigned i = roster->host_count; !error && i--;) {
        if (roster_is_removed(other, roster->hosts[i].uuid)) {
            error = roster_remove(roster, roster->hosts[i].name);
            count++;
        }
    }
    roster->generation = generation;
    return error ? error : count;
}

int
roster_zones_parse(const char *text, struct roster_zones *ret_zones)
{
    struct roster_zones zones = { 0 };
    while (*text) {
        size_t blank = strspn(text, " \t"), size = strcspn(text + blank, ", \t");
        const char *zone = text + blank;
        if (zones.count == ROSTER_ZONES_MAX || size == 0 || size >= ROSTER_NAME_SIZE)
            return -EINVAL;
        memcpy(zones.names[zones.count], zone, size);
        if (text_check_name(zones.names[zones.count]) || roster_zones_have(&zones, zones.names[zones.count]))
            return -EINVAL;
        zones.count++;
        text = zone + size;
        text += strspn(text, " \t");
        if (*text == ',' && !*++text)
            return -EINVAL;
    }
    if (!zones.count)
        return -EINVAL;
    *ret_zones = zones;
    return 0;
}

const char *
roster_zones_text(const struct roster_zones *zones, char *to, size_t size)
{
    size_t at = 0;
    *to = '\0';
    for (unsigned i = 0; i < zones->count && at < size; i++)
        at += (size_t)snprintf(to + at, size - at, "%s%s", i ? ", " : "", zones->names[i]);
    return to;
}

bool
roster_zones_have(const struct roster_zones *zones, const char *zone)
{
    for (unsigned i = 0; i < zones->count; i++)
        if (!strcmp(zones->names[i], zone))
            return true;
    return false;
}

const char *
roster_profile_name(enum roster_profile profile)
{
    return profile == ROSTER_FAST ? "fast" : "safe";
}

int
roster_profile_parse(const char *text, enum roster_profile *ret_profile)
{
    bool fast = !strcmp(text, "fast");
    if (!fast && strcmp(text, "safe"))
        return -EINVAL;
    *ret_profile = fast ? ROSTER_FAST : ROSTER_SAFE;
    return 0;
}

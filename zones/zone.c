/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "zones/zone.h"

#include "base/text.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

int
zone_parse(const char *name, struct zone *ret_zone)
{
    if (text_check_name(name))
        return -EINVAL;
    snprintf(ret_zone->name, sizeof ret_zone->name, "%s", name);
    return 0;
}

bool
zone_is_none(const struct zone *zone)
{
    return !zone->name[0];
}

bool
zone_equal(const struct zone *a, const struct zone *b)
{
    return !zone_is_none(a) && !strcmp(a->name, b->name);
}

static int __attribute__((format(printf, 3, 4)))
refuse(char *why, size_t why_size, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(why, why_size, format, args);
    va_end(args);
    return BOT_EZONE;
}

/* --- hosts -------------------------------------------------------------------------------------------------------- */

bool
zone_host_has(const struct zone_host *host, const struct zone *zone)
{
    for (size_t i = 0; i < host->zone_count; i++)
        if (zone_equal(&host->zones[i], zone))
            return true;
    return false;
}

int
zone_host_add(struct zone_host *host, const struct zone *zone)
{
    if (zone_is_none(zone))
        return -EINVAL;
    if (zone_host_has(host, zone))
        return -EEXIST;
    if (host->zone_count == ZONES_PER_HOST_MAX)
        return -ENOSPC;
    if (host->zone_count > 0 && !host->standby)
        return BOT_EREFUSED;
    host->zones[host->zone_count++] = *zone;
    return 0;
}

const struct zone *
zone_host_serves(const struct zone_host *host)
{
    if (host->zone_count == 1)
        return &host->zones[0];
    /* A latch to a zone that the host is no longer in opens nothing. */
    return zone_host_has(host, &host->serving) ? &host->serving : NULL;
}

/* Writes the zones of 'host' as "a, b" into 'to'. */
static const char *
list_zones(const struct zone_host *host, char *to, size_t size)
{
    size_t used = 0;
    snprintf(to, size, "no zone");
    for (size_t i = 0; i < host->zone_count && used < size; i++)
        used += (size_t)snprintf(to + used, size - used, "%s%s", i ? ", " : "zone ", host->zones[i].name);
    return to;
}

int
zone_latch(struct zone_host *host, const struct zone *zone, char *why, size_t why_size)
{
    char zones[256];
    if (!zone_host_has(host, zone))
        return refuse(why, why_size, "host %s is in %s and cannot serve zone %s", host->name,
                      list_zones(host, zones, sizeof zones), zone_is_none(zone) ? "(none)" : zone->name);
    const struct zone *serves = zone_host_serves(host);
    if (serves && !zone_equal(serves, zone))
        return refuse(why, why_size, "host %s serves zone %s and cannot serve zone %s at the same time", host->name,
                      serves->name, zone->name);
    if (host->zone_count > 1)
        host->serving = *zone;
    return 0;
}

int
zone_unlatch(struct zone_host *host, unsigned guests, char *why, size_t why_size)
{
    if (guests) {
        snprintf(why, why_size, "host %s runs %u guests of zone %s: migrate or stop them first", host->name, guests,
                 host->serving.name);
        return BOT_EREFUSED;
    }
    host->serving = (struct zone){ "" };
    return 0;
}

/* --- what may go where -------------------------------------------------------------------------------------------- */

int
zone_allows_mount(const struct zone_host *host, const struct zone_volume *volume, char *why, size_t why_size)
{
    char zones[256];
    if (zone_is_none(&volume->zone))
        return refuse(why, why_size, "volume %s has no zone: no host may mount it", volume->name);
    if (!zone_host_has(host, &volume->zone))
        return refuse(why, why_size, "volume %s belongs to zone %s, host %s is in %s", volume->name, volume->zone.name,
                      host->name, list_zones(host, zones, sizeof zones));
    return 0;
}

/* The zone of 'guest': what it says, and everything it touches must be of it. */
static int
zone_of_guest(const struct zone_guest *guest, struct zone *ret_zone, char *why, size_t why_size)
{
    struct zone zone = guest->zone;
    if (zone_is_none(&zone) && guest->volume_count)
        zone = guest->volumes[0].zone;
    if (zone_is_none(&zone))
        return refuse(why, why_size, "guest %s has no zone", guest->name);
    for (size_t i = 0; i < guest->volume_count; i++) {
        const struct zone_volume *volume = &guest->volumes[i];
        if (!zone_equal(&volume->zone, &zone))
            return refuse(why, why_size, "guest %s is of zone %s, its volume %s of %s%s", guest->name, zone.name,
                          volume->name, zone_is_none(&volume->zone) ? "no zone" : "zone ", volume->zone.name);
    }
    for (size_t i = 0; i < guest->network_count; i++) {
        const struct zone_network *network = &guest->networks[i];
        if (!zone_equal(&network->zone, &zone))
            return refuse(why, why_size, "guest %s is of zone %s, its network %s of %s%s", guest->name, zone.name,
                          network->name, zone_is_none(&network->zone) ? "no zone" : "zone ", network->zone.name);
    }
    *ret_zone = zone;
    return 0;
}

int
zone_allows_start(const struct zone_host *host, const struct zone_guest *guest, enum zone_purpose purpose,
                  bool *ret_latch,
                  char *why, size_t why_size)
{
    struct zone zone;
    char zones[256];
    int error = zone_of_guest(guest, &zone, why, why_size);
    if (error)
        return error;
    if (!zone_host_has(host, &zone))
        return refuse(why, why_size, "guest %s is of zone %s, host %s is in %s", guest->name, zone.name, host->name,
                      list_zones(host, zones, sizeof zones));
    const struct zone *serves = zone_host_serves(host);
    if (serves && !zone_equal(serves, &zone))
        return refuse(why, why_size, "guest %s is of zone %s, but standby %s serves zone %s now", guest->name,
                      zone.name,
                      host->name, serves->name);
    if (!serves && purpose != ZONE_FOR_FAILOVER)
        return refuse(why, why_size, "standby %s is in %s and serves none of them yet: only a failover decides which",
                      host->name, list_zones(host, zones, sizeof zones));
    if (ret_latch)
        *ret_latch = !serves;
    return 0;
}

int
zone_allows_migrate(const struct zone_host *source, const struct zone_host *destination, const struct zone_guest *guest,
                    char *why, size_t why_size)
{
    /* The source too: what runs where it should not is not to be spread further. */
    int error = zone_allows_start(source, guest, ZONE_FOR_START, NULL, why, why_size);
    return error ? error : zone_allows_start(destination, guest, ZONE_FOR_START, NULL, why, why_size);
}

int
zone_allows_copy(const struct zone_volume *from, const struct zone_volume *to, char *why, size_t why_size)
{
    if (zone_equal(&from->zone, &to->zone))
        return 0;
    return refuse(why, why_size, "volume %s is of %s%s, volume %s of %s%s", from->name,
                  zone_is_none(&from->zone) ? "no zone" : "zone ", from->zone.name, to->name,
                  zone_is_none(&to->zone) ? "no zone" : "zone ", to->zone.name);
}

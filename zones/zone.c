/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "zones/zone.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static bool
zone_is_none(const struct zone *zone)
{
    return !zone->name[0];
}

static bool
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

static bool
zone_host_has(const struct zone_host *host, const struct zone *zone)
{
    for (size_t i = 0; i < host->zone_count; i++)
        if (zone_equal(&host->zones[i], zone))
            return true;
    return false;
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

/* --- what may go where -------------------------------------------------------------------------------------------- */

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
    *ret_zone = zone;
    return 0;
}

int
zone_allows_start(const struct zone_host *host, const struct zone_guest *guest, char *why, size_t why_size)
{
    struct zone zone;
    char zones[256];
    int error = zone_of_guest(guest, &zone, why, why_size);
    if (error)
        return error;
    if (!zone_host_has(host, &zone))
        return refuse(why, why_size, "guest %s is of zone %s, host %s is in %s", guest->name, zone.name, host->name,
                      list_zones(host, zones, sizeof zones));
    return 0;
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

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/jobs/damage.h"

#include "backup/jobs/settings.h"
#include "base/table.h"

#include <string.h>
#include <time.h>

/* Compares two URLs, ignoring repeated and trailing slashes. */
static bool
is_same_target(const char *a, const char *b)
{
    while (*a && *a == *b) {
        bool slash = *a == '/';
        a += slash ? strspn(a, "/") : 1;
        b += slash ? strspn(b, "/") : 1;
    }
    return !a[strspn(a, "/")] && !b[strspn(b, "/")];
}

/* Without a readable manifest, only the second in its id is known.  0: it is no restore point. */
static int64_t
time_of(const json_t *point)
{
    if (json_number(point, "time_ms"))
        return json_number(point, "time_ms");

    struct tm utc = { 0 };
    if (!strptime(json_str(point, "point"), "%Y-%m-%dT%H%M%SZ", &utc))
        return 0;
    return timegm(&utc) * 1000 + 999;
}

/* Returns { GUEST UUID: its newest point in one of the job's sessions }. */
static json_t *
newest_points(const json_t *settings, const json_t *points)
{
    const char *sessions = job_text(settings, "session");
    json_t *newest = json_object();
    json_t *point;
    size_t i;

    json_array_foreach(points, i, point) {
        const char *uuid = json_str(point, "uuid");
        if (job_has_word(sessions ? sessions : "default", json_str(point, "session")) &&
            time_of(point) > time_of(json_object_get(newest, uuid)))
            json_object_set(newest, uuid, point);
    }
    return newest;
}

json_t *
damage_news(const json_t *settings, const json_t *good, const char *target, const json_t *points,
            bool verified)
{
    json_t *news = json_object();
    const char *to = json_str(settings, "to"); /* A snapshot job has none. */
    if (!*to || !is_same_target(to, target))
        return news;

    json_auto_t *newest = newest_points(settings, points);
    const char *uuid;
    json_t *point;
    json_object_foreach(newest, uuid, point) {
        const json_t *last = json_object_get(good, uuid);
        if (!last || time_of(point) < json_number(last, "ms"))
            continue;

        bool damaged = json_says(point, "state", "damaged");
        bool whole = verified && json_says(point, "state", "ok");
        bool has_changed = json_flag(last, "damaged") ? whole : damaged;
        if (has_changed)
            json_object_set_new(news, uuid, json_boolean(damaged));
    }
    return news;
}

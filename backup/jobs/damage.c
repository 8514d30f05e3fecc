/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/jobs/damage.h"

#include "backup/jobs/settings.h"
#include "base/table.h"

#include <string.h>
#include <time.h>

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
    struct tm utc = { 0 };
    if (json_number(point, "time_ms"))
        return json_number(point, "time_ms");
    return strptime(json_text(point, "point"), "%Y-%m-%dT%H%M%SZ", &utc) ? timegm(&utc) * 1000 + 999
                                                                         : 0;
}

json_t *
damage_news(const json_t *settings, const json_t *good, const char *target, const json_t *points,
            bool verified)
{
    const char *sessions = job_text(settings, "session"), *uuid;
    json_auto_t *newest = json_object();
    json_t *news = json_object(), *point;
    size_t i;
    if (!is_same_target(json_text(settings, "to"), target))
        return news;
    json_array_foreach(points, i, point) {
        uuid = json_text(point, "uuid");
        if (job_has_word(sessions ? sessions : "default", json_text(point, "session")) &&
            time_of(point) > time_of(json_object_get(newest, uuid)))
            json_object_set(newest, uuid, point);
    }
    json_object_foreach(newest, uuid, point) {
        const json_t *last = json_object_get(good, uuid);
        bool damaged = json_says(point, "state", "damaged");
        bool whole = verified && json_says(point, "state", "ok");
        if (last && time_of(point) >= json_number(last, "ms") &&
            (json_is_true(json_object_get(last, "damaged")) ? whole : damaged))
            json_object_set_new(news, uuid, json_boolean(damaged));
    }
    return news;
}

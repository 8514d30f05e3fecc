/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/quarantine.h"

#include "base/scope.h"
#include "base/writer.h"

#include <errno.h>
#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct quarantine {
    char path[PATH_MAX];
    json_t *hosts;                  /* as in the file */
};

/* Makes room for one more host: those of which nothing is to be remembered go, and if need be the one that was noted first. */
static void
make_room(json_t *hosts, const char *host)
{
    if (!json_object_get(hosts, host) && json_object_size(hosts) >= QUARANTINE_HOSTS_MAX)
        json_object_del(hosts, json_object_iter_key(json_object_iter(hosts)));
}

int
quarantine_open(const char *path, struct quarantine **ret_quarantine)
{
    struct quarantine *quarantine = calloc(1, sizeof *quarantine);
    char bad[PATH_MAX + 8];
    if (!quarantine)
        return -ENOMEM;
    snprintf(quarantine->path, sizeof quarantine->path, "%s", path);
    quarantine->hosts = json_load_file(path, JSON_REJECT_DUPLICATES, NULL);
    if (!json_is_object(quarantine->hosts)) {
        json_decref(quarantine->hosts);
        snprintf(bad, sizeof bad, "%s.bad", path);
        quarantine->hosts = json_object();
        int error = rename(path, bad) && errno != ENOENT ? -errno : quarantine->hosts ? 0 : -ENOMEM;
        if (error) {
            quarantine_close(quarantine);
            return error;
        }
    }
    *ret_quarantine = quarantine;
    return 0;
}

void
quarantine_close(struct quarantine *quarantine)
{
    if (!quarantine)
        return;
    json_decref(quarantine->hosts);
    free(quarantine);
}

/* Whether 'then' is a time of the last JUDGE_FLAPS_NS, or later; no number that somebody wrote into the file overflows. */
static bool
is_recent(const json_t *then, int64_t wall_ns)
{
    return json_is_integer(then) && json_integer_value(then) > wall_ns - (int64_t)JUDGE_FLAPS_NS;
}

/* A time of the wall clock as one of ours; what is older than our clock, or lies in the future, is as old as that can say. */
static uint64_t
from_wall(json_int_t then_ns, uint64_t now_ns, int64_t wall_ns)
{
    uint64_t age_ns = wall_ns > then_ns ? (uint64_t)wall_ns - (uint64_t)then_ns : 0;
    return age_ns < now_ns ? now_ns - age_ns : 1;
}

void
quarantine_recall(const struct quarantine *quarantine, const char *host, struct judge *judge, uint64_t now_ns, int64_t wall_ns)
{
    const json_t *entry = json_object_get(quarantine->hosts, host), *deaths = json_object_get(entry, "deaths_wall_ns");
    const json_t *since = json_object_get(entry, "quarantined_wall_ns"), *then;
    size_t i;
    json_array_foreach(deaths, i, then) {
        if (i < JUDGE_FLAPS_MAX && is_recent(then, wall_ns))
            judge->deaths_ns[i] = from_wall(json_integer_value(then), now_ns, wall_ns);
    }
    judge->quarantined = json_is_integer(since);
    judge->quarantined_ns = judge->quarantined ? from_wall(json_integer_value(since), now_ns, wall_ns) : 0;
}

/* What is to be remembered of it, or NULL: nothing, or no memory. */
static json_t *
entry_of(const struct judge *judge, uint64_t now_ns, int64_t wall_ns)
{
    json_t *deaths = json_array();
    for (size_t i = 0; deaths && i < JUDGE_FLAPS_MAX; i++)
        if (judge->deaths_ns[i] && now_ns - judge->deaths_ns[i] < JUDGE_FLAPS_NS)
            json_array_append_new(deaths, json_integer(wall_ns - (json_int_t)(now_ns - judge->deaths_ns[i])));
    if (!judge->quarantined && json_array_size(deaths) == 0) {
        json_decref(deaths);
        return NULL;
    }
    json_t *since = judge->quarantined ? json_integer(wall_ns - (json_int_t)(now_ns - judge->quarantined_ns)) : json_null();
    return json_pack("{s:o, s:o}", "deaths_wall_ns", deaths, "quarantined_wall_ns", since);
}

int
quarantine_note(struct quarantine *quarantine, const char *host, const struct judge *judge, uint64_t now_ns, int64_t wall_ns)
{
    json_t *entry = judge ? entry_of(judge, now_ns, wall_ns) : NULL;
    if (!entry && !json_object_get(quarantine->hosts, host))
        return 0;
    if (entry) {
        make_room(quarantine->hosts, host);
        if (json_object_set_new(quarantine->hosts, host, entry))
            return -ENOMEM;
    } else {
        json_object_del(quarantine->hosts, host);
    }
    CLEANUP_FREE char *text = json_dumps(quarantine->hosts, JSON_INDENT(1));
    return writer_replace(quarantine->path, text, 0644, WRITER_SYNCED);
}

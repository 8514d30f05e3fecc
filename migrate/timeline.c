/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/timeline.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/writer.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct timeline {
    char path[PATH_MAX];
    unsigned max;
    json_t *entries;
};

int
timeline_open(const char *path, unsigned max, struct timeline **ret_timeline)
{
    struct timeline *timeline = calloc(1, sizeof *timeline);
    json_error_t error;
    if (!timeline)
        return -ENOMEM;
    snprintf(timeline->path, sizeof timeline->path, "%s", path);
    timeline->max = max;
    timeline->entries = json_load_file(path, 0, &error);
    if (timeline->entries && !json_is_array(timeline->entries)) {
        json_decref(timeline->entries);
        timeline->entries = NULL;
    }
    if (!timeline->entries && access(path, F_OK) == 0) {
        char bad[PATH_MAX + 8];
        snprintf(bad, sizeof bad, "%s.bad", path);
        if (rename(path, bad)) {
            int result = -errno;
            free(timeline);
            return result;
        }
    }
    if (!timeline->entries)
        timeline->entries = json_array();
    *ret_timeline = timeline;
    return 0;
}

void
timeline_close(struct timeline *timeline)
{
    if (!timeline)
        return;
    json_decref(timeline->entries);
    free(timeline);
}

json_t *
timeline_begin(struct timeline *timeline, const char *host, const char *volume)
{
    json_t *entry = json_pack("{s:s, s:s, s:I, s:I, s:{}, s:{}}", "host", host, "volume", volume, "wall_ns",
                              (json_int_t)clock_wall_ns(), "began_ns", (json_int_t)clock_now_ns(), "times", "guests");
    if (!entry || json_array_append_new(timeline->entries, entry))
        return NULL;
    while (json_array_size(timeline->entries) > timeline->max)
        json_array_remove(timeline->entries, 0);
    return entry;
}

void
timeline_stamp(json_t *entry, const char *what, uint64_t now_ns)
{
    if (entry && now_ns && !json_object_get(entry, what))
        json_object_set_new(entry, what, json_integer((json_int_t)now_ns));
}

int
timeline_save(struct timeline *timeline)
{
    CLEANUP_FREE char *text = json_dumps(timeline->entries, JSON_INDENT(1));
    if (!text)
        return -ENOMEM;
    return writer_replace(timeline->path, text, 0644, WRITER_SYNCED);
}

json_t *
timeline_entries(struct timeline *timeline)
{
    return timeline->entries;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/site/instant.h"

#include <errno.h>
#include <string.h>

static bool
fits(const struct site_part *part, const struct site_folder *folder, size_t files)
{
    return part->folder->volume == folder->volume && !strcmp(part->folder->host, folder->host) &&
           json_array_size(part->paths) + files <= SITE_FILES_MAX;
}

/* This host's parts come first: a stopped guest's locks may take a while, with nothing held yet. */
void
site_instant_add(struct site_instant *instant, const struct site_folder *folder,
                 const json_t *point)
{
    size_t files = json_array_size(json_object_get(point, "files")), at = 0;
    instant->snapshot = json_text(point, "snapshot");
    if (!files)
        return;
    while (at < instant->count && !fits(&instant->parts[at], folder, files))
        at++;
    if (at == instant->count) {
        for (instant->count++; !*folder->host && at && *instant->parts[at - 1].folder->host; at--)
            instant->parts[at] = instant->parts[at - 1];
        instant->parts[at] = (struct site_part){ folder, json_array() };
    }
    site_point_paths(folder, point, instant->parts[at].paths);
}

struct holding {
    const struct site_instant *instant;
    size_t index;
    bool is_held;
    int error; /* of the later parts */
    struct target_error why;
};

static int hold_from(const struct site_instant *instant, size_t index);

/* Whether it came in time shows in the answer to snapshot.hold. */
static void
release(const struct site_instant *instant, size_t index)
{
    (void)!site_volume_call(instant->parts[index].folder, "snapshot.release",
                            json_pack("{s:s}", "snapshot", instant->snapshot), NULL);
}

static void
on_held(void *arg, json_t *progress)
{
    struct holding *holding = arg;
    const struct site_instant *instant = holding->instant;
    if (holding->is_held || !json_is_true(json_object_get(progress, "held")))
        return;
    holding->is_held = true;
    if (holding->index + 1 == instant->count) {
        for (size_t i = 0; i < instant->count; i++)
            release(instant, i);
    } else if ((holding->error = hold_from(instant, holding->index + 1))) {
        holding->why = instant->parts->folder->site->job->why;
        release(instant, holding->index);
    }
}

/* The calls are nested: each next one is made while the one before it waits for its release. */
static int
hold_from(const struct site_instant *instant, size_t index)
{
    const struct site_part *part = &instant->parts[index];
    const struct site *site = part->folder->site;
    struct holding holding = { instant, index };
    const struct rpc_client_hooks hooks = { .progress = on_held, .data = &holding };
    json_auto_t *result = NULL;
    int error = site_volume_follow(part->folder, "snapshot.hold",
                                   json_pack("{s:O, s:s}", "paths", part->paths, "snapshot",
                                             instant->snapshot),
                                   &hooks, &result);
    if (holding.error)
        return site_fail(site, holding.error, "%s", holding.why.text);
    if (!error && (!holding.is_held || !json_is_true(json_object_get(result, "released"))))
        return site_fail(site, -ETIMEDOUT,
                         "the hosts of its group did not take their snapshots in time");
    return error;
}

int
site_instant_take(const struct site_instant *instant)
{
    if (instant->count > 1)
        return hold_from(instant, 0);
    return instant->count
               ? site_snapshot(instant->parts->folder, instant->snapshot, instant->parts->paths)
               : 0;
}

void
site_instant_clear(struct site_instant *instant)
{
    while (instant->count)
        json_decref(instant->parts[--instant->count].paths);
}

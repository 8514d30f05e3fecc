/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sites/instant.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#define ATTEMPTS 3

static bool
fits(const struct site_part *part, const struct site_folder *folder, size_t files)
{
    return part->folder.volume == folder->volume && !strcmp(part->folder.host, folder->host) &&
           json_array_size(part->paths) + files <= SITE_FILES_MAX;
}

/* Returns the index of a new, empty part.  This host's parts come first: a stopped guest's locks
 * may take a while, with nothing held yet. */
static size_t
insert_part(struct site_instant *instant, const struct site_folder *folder)
{
    assert(instant->count < SITE_PARTS_MAX);

    size_t at = instant->count++;
    bool is_here = !*folder->host;
    while (is_here && at > 0 && *instant->parts[at - 1].folder.host) {
        instant->parts[at] = instant->parts[at - 1];
        at--;
    }

    instant->parts[at] = (struct site_part){ .folder = *folder, .paths = json_array() };
    return at;
}

static int
add_paths(struct site_instant *instant, const struct site_folder *folder, json_t *paths)
{
    size_t at = 0;
    while (at < instant->count && !fits(&instant->parts[at], folder, json_array_size(paths)))
        at++;
    if (at == SITE_PARTS_MAX)
        return site_fail(folder->site, -E2BIG, "its files are on too many hosts and volumes");
    if (at == instant->count)
        at = insert_part(instant, folder);

    if (json_array_extend(instant->parts[at].paths, paths))
        return site_fail(folder->site, -ENOMEM, "out of memory");
    return 0;
}

int
site_instant_add(struct site_instant *instant, const struct site_folder *folder, json_t *point)
{
    instant->snapshot = site_point_snapshot(point);
    int error = site_point_place(folder, point);
    if (error)
        return error;

    struct site_folder part;
    for (size_t i = 0; site_folder_part_at(folder, i, &part); i++) {
        json_auto_t *paths = site_point_paths(&part, point);
        if (!json_array_size(paths))
            continue;
        error = add_paths(instant, &part, paths);
        if (error)
            return error;
    }
    return 0;
}

/* A call of snapshot.hold.  It takes one part's snapshot, reports "held", and returns only after
 * snapshot.release or a timeout. */
struct holding {
    const struct site_instant *instant;
    size_t index; /* of that part */
    bool is_held;
    int error; /* of the later parts */
    struct target_error why;
};

static int hold_from(const struct site_instant *instant, size_t index);

/* Whether the release came in time shows in the answer to snapshot.hold. */
static void
release(const struct site_instant *instant, size_t index)
{
    (void)!site_volume_call(&instant->parts[index].folder, "snapshot.release",
                            json_pack("{s:s}", "snapshot", instant->snapshot), NULL);
}

static void
on_held(void *arg, json_t *progress)
{
    struct holding *holding = arg;
    const struct site_instant *instant = holding->instant;
    if (holding->is_held || !json_flag(progress, "held"))
        return;
    holding->is_held = true;

    /* With the last part, all have their snapshots. */
    if (holding->index + 1 == instant->count) {
        for (size_t i = 0; i < instant->count; i++)
            release(instant, i);
        return;
    }

    holding->error = hold_from(instant, holding->index + 1);
    if (holding->error) {
        holding->why = instant->parts->folder.site->job->why;
        release(instant, holding->index);
    }
}

/* The calls are nested: each next one is made while the one before it waits for its release. */
static int
hold_from(const struct site_instant *instant, size_t index)
{
    const struct site_part *part = &instant->parts[index];
    const struct site *site = part->folder.site;
    struct holding holding = { .instant = instant, .index = index };
    const struct rpc_client_hooks hooks = { .progress = on_held, .data = &holding };

    json_t *args = json_pack("{s:O, s:s}", "paths", part->paths, "snapshot", instant->snapshot);
    json_auto_t *result = NULL;
    int error = site_volume_follow(&part->folder, "snapshot.hold", args, &hooks, &result);
    if (holding.error)
        return site_fail(site, holding.error, "%s", holding.why.text);
    if (error)
        return error;

    if (!holding.is_held || !json_flag(result, "released"))
        return site_fail(site, -ETIMEDOUT,
                         "its hosts and volumes did not all take their snapshots in time");
    return 0;
}

/* Deletes the snapshots, and returns whether all are gone.  A later cycle deletes what is left.
 * Keeps job->why. */
static bool
undo(const struct site_instant *instant)
{
    struct backup_job *job = instant->parts->folder.site->job;
    const struct target_error cause = job->why;
    bool is_undone = true;

    for (size_t n = 0; n < instant->count; n++) {
        json_t *path;
        size_t i;
        json_array_foreach(instant->parts[n].paths, i, path) {
            int error = site_volume_call(&instant->parts[n].folder, "snapshot.delete",
                                         json_pack("{s:O, s:s}", "path", path, "snapshot",
                                                   instant->snapshot),
                                         NULL);
            if (error && error != -ENOENT)
                is_undone = false;
        }
    }

    job->why = cause;
    return is_undone;
}

int
site_instant_take(const struct site_instant *instant)
{
    if (!instant->count)
        return 0;
    if (instant->count == 1) /* one snapshot is of one instant by itself */
        return site_snapshot(&instant->parts->folder, instant->snapshot, instant->parts->paths);

    for (unsigned attempt = 1;; attempt++) {
        int error = hold_from(instant, 0);
        if (!error)
            return 0;

        bool is_undone = undo(instant);
        if (!is_undone || error != -ETIMEDOUT || attempt == ATTEMPTS)
            return error;
    }
}

void
site_instant_clear(struct site_instant *instant)
{
    while (instant->count)
        json_decref(instant->parts[--instant->count].paths);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/merge.h"

#include "base/scope.h"
#include "import/child.h"
#include "import/paths.h"
#include "import/read/delta.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

#define WINDOW (UINT64_C(16) << 20) /* what an SEsparse grain table covers */
#define WRITE_BYTES (UINT64_C(1) << 20)
#define LANES 8 /* a delta has mostly small runs, each of which waits for two arrays */

static int
blame(const json_t *extent, int error, struct why *why)
{
    if (!error)
        return 0;
    return WHY(why, error, "%s is %s", paths_name(json_str(extent, "path")), why->text);
}

/* close_delta() follows either way. */
static int
open_delta(const json_t *extent, struct delta *delta, struct why *why)
{
    *delta = (struct delta){ .fd = open(json_str(extent, "path"), O_RDONLY | O_CLOEXEC) };
    if (delta->fd < 0)
        return WHY_ERRNO(why, json_str(extent, "path"));
    return blame(extent, delta_open(delta->fd, member_number(extent, "bytes"), delta, why), why);
}

static void
close_delta(struct delta *delta)
{
    if (delta->fd >= 0)
        close(delta->fd);
    delta_close(delta);
}

/* --- applying --------------------------------------------------------------------------------- */

struct merge {
    struct delta delta;
    int target;
    atomic_uint_fast64_t next, written;
    atomic_bool failed;
};

struct lane {
    struct merge *merge;
    pthread_t thread;
    bool reports, has_thread;
    int error, write_error;
    struct why why;
    char buffer[WRITE_BYTES];
};

static int
write_run(void *arg, const struct delta *delta, const struct delta_run *run, struct why *why)
{
    struct lane *lane = arg;
    int target = lane->merge->target;
    if (!run->position) {
        if (fallocate(target, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)run->offset,
                      (off_t)run->bytes))
            lane->write_error = -errno;
        return lane->write_error;
    }
    for (uint64_t done = 0; done < run->bytes;) {
        size_t size = MIN_OF(run->bytes - done, WRITE_BYTES);
        int error = delta_read(delta->fd, lane->buffer, size, run->position + done, why);
        if (error)
            return error;
        ssize_t written = pwrite(target, lane->buffer, size, (off_t)(run->offset + done));
        if (written <= 0)
            return lane->write_error = written ? -errno : -EIO;
        done += (uint64_t)written;
    }
    lane->merge->written += run->bytes;
    return 0;
}

static void *
run_lane(void *arg)
{
    struct lane *lane = arg;
    struct merge *merge = lane->merge;
    uint64_t at;
    while (!merge->failed && (at = atomic_fetch_add(&merge->next, WINDOW)) < merge->delta.bytes) {
        lane->error = delta_walk(&merge->delta, at, at + WINDOW, write_run, lane, &lane->why);
        if (lane->error)
            merge->failed = true;
        if (lane->reports)
            child_progress(at, merge->delta.bytes);
    }
    return NULL;
}

static int
run_lanes(struct merge *merge, const json_t *extent, struct why *why)
{
    CLEANUP_FREE struct lane *lanes = calloc(LANES, sizeof *lanes);
    int error = 0;
    if (!lanes)
        return WHY(why, -ENOMEM, "out of memory");
    for (struct lane *lane = lanes; lane < lanes + LANES; lane++) {
        lane->merge = merge;
        lane->reports = lane == lanes;
        lane->has_thread = lane != lanes && !pthread_create(&lane->thread, NULL, run_lane, lane);
    }
    run_lane(lanes);
    for (struct lane *lane = lanes; lane < lanes + LANES; lane++) {
        if (lane->has_thread)
            pthread_join(lane->thread, NULL);
        if (lane->write_error)
            error = WHY(why, lane->write_error, "cannot write to the destination: %s",
                        bot_strerror(lane->write_error));
        else if (lane->error)
            error = blame(extent, WHY(why, lane->error, "%s", lane->why.text), why);
    }
    return error;
}

int
merge_apply(const json_t *args, json_t **ret_result, struct why *why)
{
    const json_t *extent = json_object_get(args, "delta");
    CLEANUP_CLOSE int target = open(json_str(args, "target"), O_WRONLY | O_CLOEXEC);
    if (target < 0)
        return WHY_ERRNO(why, "cannot write to the destination");
    struct merge merge = { .target = target };
    int error = open_delta(extent, &merge.delta, why);
    if (!error)
        error = run_lanes(&merge, extent, why);
    close_delta(&merge.delta);
    if (!error)
        *ret_result = json_pack("{s:I}", "bytes", (json_int_t)merge.written);
    return error;
}

/* --- comparing -------------------------------------------------------------------------------- */

/* A window of one side. */
struct view {
    int fd;
    uint64_t at;
    uint64_t next_data; /* of the file, as last found */
    bool has_data;      /* else 'data' is all zeros */
    char data[WINDOW];
};

/* Shows the window 'at' of a disk of 'bytes', which begins at 'start' in the file. */
static int
load(struct view *view, uint64_t at, uint64_t start, uint64_t bytes, struct why *why)
{
    size_t size = at < bytes ? MIN_OF(WINDOW, bytes - at) : 0;
    if (view->next_data <= start + at) {
        off_t found = lseek(view->fd, (off_t)(start + at), SEEK_DATA);
        view->next_data = found >= 0 ? (uint64_t)found : errno == ENXIO ? UINT64_MAX : 0;
    }
    if (view->next_data >= start + at + size)
        size = 0;
    if (view->has_data)
        memset(view->data + size, 0, WINDOW - size);
    view->at = at;
    view->has_data = size > 0;
    return delta_read(view->fd, view->data, size, start + at, why);
}

static int
overlay_run(void *arg, const struct delta *delta, const struct delta_run *run, struct why *why)
{
    struct view *view = arg;
    char *to = view->data + (run->offset - view->at);
    view->has_data = true;
    if (run->position)
        return delta_read(delta->fd, to, run->bytes, run->position, why);
    memset(to, 0, run->bytes);
    return 0;
}

static int
compare(const json_t *args, const struct delta *deltas, bool *same, struct why *why)
{
    const json_t *base = json_object_get(args, "base"), *extents = json_object_get(args, "deltas");
    const uint64_t bytes = member_number(args, "bytes");
    CLEANUP_FREE struct view *source = calloc(1, sizeof *source), *copy = calloc(1, sizeof *copy);
    CLEANUP_CLOSE int flat = open(json_str(base, "path"), O_RDONLY | O_CLOEXEC);
    CLEANUP_CLOSE int target = open(json_str(args, "target"), O_RDONLY | O_CLOEXEC);
    if (!source || !copy || flat < 0 || target < 0)
        return WHY_ERRNO(why, "cannot compare the disk");
    source->fd = flat;
    copy->fd = target;
    for (uint64_t at = 0; *same && at < bytes; at += WINDOW) {
        int error = load(source, at, member_number(base, "offset"), member_number(base, "bytes"),
                         why);
        if (error)
            return blame(base, error, why);
        for (size_t n = 0; n < json_array_size(extents); n++)
            if ((error = delta_walk(&deltas[n], at, at + WINDOW, overlay_run, source, why)))
                return blame(json_array_get(extents, n), error, why);
        if ((error = load(copy, at, 0, bytes, why)))
            return WHY(why, error, "the copy is %s", why->text);
        if (source->has_data || copy->has_data)
            *same = !memcmp(source->data, copy->data, WINDOW);
        child_progress(at, bytes);
    }
    return 0;
}

int
merge_compare(const json_t *args, json_t **ret_result, struct why *why)
{
    const json_t *extents = json_object_get(args, "deltas");
    CLEANUP_FREE struct delta *deltas = calloc(json_array_size(extents) + 1, sizeof *deltas);
    size_t count = 0;
    bool same = true;
    int error = 0;
    if (!deltas)
        return WHY(why, -ENOMEM, "out of memory");
    for (; !error && count < json_array_size(extents); count++)
        error = open_delta(json_array_get(extents, count), &deltas[count], why);
    if (!error)
        error = compare(args, deltas, &same, why);
    while (count)
        close_delta(&deltas[--count]);
    if (!error)
        *ret_result = json_pack("{s:b}", "same", same);
    return error;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/download.h"

#include "base/scope.h"
#include "import/read/delta.h"
#include "import/read/stream.h"

#include <pthread.h>
#include <string.h>

#define PIECES 8
#define PIECE_BYTES ((size_t)2 << 20)
#define HOLE_BYTES ((size_t)64 << 10)
#define ALIGNMENT ((size_t)4096) /* for O_DIRECT */
#define INTERRUPTED 1 /* from on_data(): the request ends, and the next one continues it */

/* Each full piece goes to a thread, so the network does not wait for the LUN. */
static struct piece {
    char data[PIECE_BYTES] __attribute__((aligned(ALIGNMENT)));
    const struct download *download;
    uint64_t at; /* where it belongs in the local file */
    size_t used; /* bytes of 'data' */
    pthread_t thread;
    bool has_thread;
    int error; /* of its work(), with 'why' */
    struct why why;
} pieces[PIECES];

struct flow {
    const struct download *download;
    uint64_t at;           /* where the next byte belongs in the local file */
    unsigned current;      /* the piece that is being filled */
    struct stream *stream; /* of an export */
};

static bool
is_zero(const char *data, size_t size)
{
    return !*data && !memcmp(data, data + 1, size - 1);
}

/* Writes each run of blocks that have data, and leaves holes between the runs. */
static int
write_piece(struct piece *piece)
{
    size_t size = ROUND_UP(piece->used, ALIGNMENT);
    size_t from = 0;

    memset(piece->data + piece->used, 0, size - piece->used);
    while (from < size) {
        size_t to = from;
        while (to < size && !is_zero(piece->data + to, MIN_OF(HOLE_BYTES, size - to)))
            to += MIN_OF(HOLE_BYTES, size - to);

        errno = ENOSPC; /* a short write sets none */
        if (to > from && pwrite(piece->download->fd, piece->data + from, to - from,
                                (off_t)(piece->at + from)) != (ssize_t)(to - from))
            return WHY_ERRNO(&piece->why, "cannot write to the volume");
        from = to + HOLE_BYTES;
    }
    return 0;
}

static int
compare_piece(struct piece *piece)
{
    CLEANUP_FREE char *own = malloc(piece->used);
    if (!own)
        return WHY(&piece->why, -ENOMEM, "out of memory");

    int error = delta_read(piece->download->fd, own, piece->used, piece->at, &piece->why);
    if (error)
        return error;
    return memcmp(own, piece->data, piece->used) ? -EILSEQ : 0;
}

static void *
work(void *arg)
{
    struct piece *piece = arg;
    piece->error = piece->download->compares ? compare_piece(piece) : write_piece(piece);
    return NULL;
}

/* Waits for it, and empties it.  Returns 'error', or else its own. */
static int
reclaim(struct piece *piece, int error, struct why *why)
{
    if (piece->has_thread)
        pthread_join(piece->thread, NULL);
    if (!error && piece->error)
        error = WHY(why, piece->error, "%s", piece->why.text);

    piece->has_thread = false;
    piece->used = 0;
    piece->error = 0;
    return error;
}

/* Hands the current piece to a thread, and waits until the next piece is free. */
static int
submit_piece(struct flow *flow, struct why *why)
{
    struct piece *piece = &pieces[flow->current];

    piece->download = flow->download;
    piece->at = flow->at - piece->used;
    piece->has_thread = pthread_create(&piece->thread, NULL, work, piece) == 0;
    if (!piece->has_thread)
        work(piece);

    flow->current = (flow->current + 1) % PIECES;
    return reclaim(&pieces[flow->current], 0, why);
}

/* Without 'data', it adds zeros. */
static int
add_data(struct flow *flow, const char *data, size_t size, struct why *why)
{
    const struct batch *batch = flow->download->batch;

    while (size) {
        struct piece *piece = &pieces[flow->current];
        size_t part = MIN_OF(size, PIECE_BYTES - piece->used);

        if (data) {
            memcpy(piece->data + piece->used, data, part);
            data += part;
        } else {
            memset(piece->data + piece->used, 0, part);
        }
        piece->used += part;
        flow->at += part;
        size -= part;
        if (piece->used < PIECE_BYTES && flow->at < flow->download->to)
            break;

        int error = submit_piece(flow, why);
        job_progress(batch->job, 100 * (double)flow->at / (double)batch->job->step_bytes);
        if (error)
            return error;
    }
    return 0;
}

/* --- a file ----------------------------------------------------------------------------------- */

static int
on_data(void *arg, const char *data, size_t size, struct why *why)
{
    struct flow *flow = arg;
    const struct batch *batch = flow->download->batch;

    int error = add_data(flow, data, size, why);
    if (error)
        return error;

    /* job_check() needs the connection to check the free space. */
    if (json_object_size(batch->watched) && batch_is_space_check_due(batch))
        return INTERRUPTED;
    return 0;
}

static int
fetch(const struct download *download)
{
    struct batch *batch = download->batch;
    struct flow flow = { .download = download, .at = download->from };
    struct http_request request = {
        .sink = on_data,
        .arg = &flow,
        .offset = download->offset,
        .bytes = download->to - download->from,
    };

    while (request.bytes) {
        int error = job_check(batch->job);
        if (error)
            return error;
        error = vsphere_file(&batch->client, download->datastore, download->path, &request);
        if (error < 0)
            return error;
    }
    return 0;
}

/* --- an export -------------------------------------------------------------------------------- */

/* Returns the first offset from 'at' on at which the local file may not have zeros. */
static uint64_t
next_local_data(const struct download *download, uint64_t at)
{
    if (!download->compares)
        return UINT64_MAX;

    off_t data = lseek(download->fd, (off_t)at, SEEK_DATA);
    if (data >= 0)
        return (uint64_t)data;
    return errno == ENXIO ? UINT64_MAX : at;
}

/* The export has left out the zeros before 'offset'. */
static int
skip_to(struct flow *flow, uint64_t offset, struct why *why)
{
    while (flow->at < offset) {
        size_t used = pieces[flow->current].used;
        if (!used)
            flow->at = MIN_OF(offset, next_local_data(flow->download, flow->at));

        int error = add_data(flow, NULL, MIN_OF(offset - flow->at, PIECE_BYTES - used), why);
        if (error)
            return error;
    }
    return 0;
}

static int
on_grain(void *arg, uint64_t offset, const char *data, size_t size, struct why *why)
{
    int error = skip_to(arg, offset, why);
    return error ? error : add_data(arg, data, size, why);
}

static int
on_stream(void *arg, const char *data, size_t size, struct why *why)
{
    const struct flow *flow = arg;
    return stream_add(flow->stream, data, size, why);
}

static int
on_tick(void *arg)
{
    const struct flow *flow = arg;
    const struct download *download = flow->download;

    int error = job_check(download->batch->job);
    if (error)
        return error;
    return download->keep_alive(download->arg, (unsigned)(flow->at / (download->to / 100 + 1)));
}

static int
fetch_export(const struct download *download)
{
    struct why *why = &download->batch->job->why;
    struct flow flow = { .download = download };
    struct http_request request = {
        .path = download->path, .is_once = true, .sink = on_stream, .tick = on_tick, .arg = &flow
    };

    CLEANUP_FREE struct stream *stream = stream_new(download->to, on_grain, &flow);
    if (!stream)
        return WHY(why, -ENOMEM, "out of memory");
    flow.stream = stream;

    int error = http_run(download->exporter, &request, why);
    free(request.reply);
    if (error)
        return error;
    if (request.status != 200)
        return WHY(why, -EREMOTEIO, "%s refuses the export: HTTP status %ld",
                   download->exporter->server, request.status);

    error = stream_check_end(stream, why);
    return error ? error : skip_to(&flow, download->to, why);
}

int
download_run(const struct download *download)
{
    int error = download->exporter ? fetch_export(download) : fetch(download);

    /* The threads use 'download', so they must end even after an error. */
    for (size_t i = 0; i < PIECES; i++)
        error = reclaim(&pieces[i], error, &download->batch->job->why);
    return error;
}

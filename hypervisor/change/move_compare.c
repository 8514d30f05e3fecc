/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Compares the copies of a move with their originals, as the LUNs have them.
 *
 * A running guest writes to both sides, so a difference may be a write in flight.  One that is
 * still there when it is read again becomes a suspect, which is decided while the guest is paused.
 */
#include "hypervisor/change/move.h"

#include "base/clock.h"
#include "base/scope.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#define CHUNK_BYTES ((size_t)1 << 20)
#define GRANULE_BYTES ((size_t)64 << 10) /* of a suspect */
#define REREADS 3

struct side {
    char path[CHANGE_PATH_SIZE];
    int fd;
    char *data; /* has room for a chunk, and behind it for a granule that is read again */
};

/* The original and the copy of one item. */
struct comparison {
    struct change *change;
    struct side original, copy;
    off_t size; /* of the original; a mirror's copy is rounded up */
};

static void
comparison_close(struct comparison *it)
{
    scope_close(&it->original.fd);
    scope_close(&it->copy.fd);
    free(it->original.data);
    free(it->copy.data);
}
#define COMPARISON(name)                                                                     \
    __attribute__((cleanup(comparison_close))) struct comparison name = { .original.fd = -1, \
                                                                          .copy.fd = -1 }

bool
move_is_stepwise(const struct move_item *item)
{
    return item->history || item->exported;
}

int
move_fail_differs(struct change *change, const char *copy, off_t offset)
{
    return op_fail(&change->op, BOT_ECORRUPT,
                   "the copy %s differs from its original near offset %lld; check the arrays of "
                   "both volumes",
                   copy, (long long)offset);
}

static int
open_side(struct change *change, const struct move *move, unsigned i, bool copy, struct side *side)
{
    if (!move_item_path(change, move, i, copy, side->path))
        return -ENODEV;

    side->fd = open(side->path, O_RDONLY | O_DIRECT | O_NOFOLLOW | O_CLOEXEC);
    if (side->fd < 0)
        return change_fail_errno(change, side->path);

    side->data = aligned_alloc(4096, CHUNK_BYTES + GRANULE_BYTES);
    return side->data ? 0 : -ENOMEM;
}

static int
comparison_open(struct change *change, const struct move *move, unsigned i, struct comparison *it)
{
    it->change = change;
    int error = open_side(change, move, i, false, &it->original);
    if (error)
        return error;
    error = open_side(change, move, i, true, &it->copy);
    if (error)
        return error;

    it->size = lseek(it->original.fd, 0, SEEK_END);
    return it->size < 0 ? change_fail_errno(change, it->original.path) : 0;
}

/* Reads to side->data + 'place'.  What lies beyond the end of the file counts as zeros. */
static int
read_side(struct change *change, const struct side *side, size_t place, off_t at, size_t size)
{
    run_copying(true);
    ssize_t got = pread(side->fd, side->data + place, size, at);
    int error = got < 0 ? change_fail_errno(change, side->path) : 0;
    run_copying(false);
    if (error)
        return error;

    memset(side->data + place + got, 0, size - (size_t)got);
    return 0;
}

static int
read_both(const struct comparison *it, size_t place, off_t at, size_t size)
{
    int error = read_side(it->change, &it->original, place, at, size);
    if (error)
        return error;
    return read_side(it->change, &it->copy, place, at, size);
}

/* Whether the granule at 'place' in the buffers, which is from the offset 'at', differs. */
static bool
differs(const struct comparison *it, size_t place, off_t at)
{
    size_t size = (size_t)MIN_OF(it->size - at, (off_t)GRANULE_BYTES);
    return at < it->size && memcmp(it->original.data + place, it->copy.data + place, size) != 0;
}

static int
reread(const struct comparison *it, off_t at, bool *ret_differs)
{
    int error = read_both(it, CHUNK_BYTES, at, GRANULE_BYTES);
    *ret_differs = !error && differs(it, CHUNK_BYTES, at);
    return error;
}

static int
compare_chunk(const struct comparison *it, unsigned i, off_t begin, struct move_suspects *suspects)
{
    int error = read_both(it, 0, begin, CHUNK_BYTES);

    for (size_t place = 0; !error && place < CHUNK_BYTES; place += GRANULE_BYTES) {
        off_t at = begin + (off_t)place;
        bool is_suspect = differs(it, place, at);
        for (unsigned n = 0; is_suspect && n < REREADS; n++)
            error = reread(it, at, &is_suspect);
        if (!is_suspect)
            continue;

        if (suspects->count == MOVE_SUSPECTS_MAX)
            return move_fail_differs(it->change, it->copy.path, at);
        suspects->places[suspects->count].item = i;
        suspects->places[suspects->count++].offset = at;
    }
    return error;
}

/* Returns the first granule from 'at' on in which the side has data, it->size, or an error. */
static off_t
next_data(const struct comparison *it, const struct side *side, off_t at)
{
    off_t found = lseek(side->fd, at, SEEK_DATA);
    if (found >= 0)
        return ROUND_DOWN(found, (off_t)GRANULE_BYTES);
    return errno == ENXIO ? it->size : change_fail_errno(it->change, side->path);
}

static int
compare_item(struct change *change, const struct move *move, unsigned i, struct move_meter *meter,
             struct move_suspects *suspects)
{
    COMPARISON(it);
    int error = comparison_open(change, move, i, &it);
    uint64_t began_ms = clock_now_ms();
    uint64_t bytes = 0;

    for (off_t at = 0; !error && at < it.size; at += CHUNK_BYTES) {
        off_t in_original = next_data(&it, &it.original, at);
        off_t in_copy = next_data(&it, &it.copy, at);
        at = MIN_OF(in_original, in_copy);
        if (at < 0)
            return (int)at;
        if (at >= it.size)
            break;

        error = compare_chunk(&it, i, at, suspects);
        uint64_t size = (uint64_t)MIN_OF(it.size - at, (off_t)CHUNK_BYTES);
        bytes += size;
        meter->done += size;
        if (!error)
            error = move_pace(change, move, meter, began_ms, bytes);
    }
    return error;
}

int
move_compare(struct change *change, const struct move *move, const struct move_meter *copying,
             struct move_suspects *ret_suspects)
{
    struct move_meter meter = {
        .total = copying->total,
        .bandwidth = copying->bandwidth,
        .told_ms = copying->told_ms,
        .compares = true,
    };
    ret_suspects->count = 0;

    int error = 0;
    for (unsigned i = 0; !error && i < move->count; i++)
        if (!move_is_stepwise(&move->items[i]))
            error = compare_item(change, move, i, &meter, ret_suspects);
    return error;
}

int
move_compare_suspects(struct change *change, const struct move *move,
                      const struct move_suspects *suspects)
{
    for (unsigned n = 0; n < suspects->count; n++) {
        COMPARISON(it);
        off_t at = suspects->places[n].offset;
        bool is_different = false;

        int error = comparison_open(change, move, suspects->places[n].item, &it);
        if (!error)
            error = reread(&it, at, &is_different);
        if (error)
            return error;
        if (is_different)
            return move_fail_differs(change, it.copy.path, at);
    }
    return 0;
}

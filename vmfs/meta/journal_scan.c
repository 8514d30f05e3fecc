/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Finding the end of a journal.
 *
 * Commits are contiguous and only the last can be torn.  From any whole commit on, following the chain until something is not
 * a whole commit gives the end.  The anchor names one such commit; if what stands there is not it (an old anchor, overwritten
 * since), or the anchor is damaged or the array has lost it, every block of the ring is looked at: the commit with the highest position
 * whose checksum is right is the end.
 */
#include "vmfs/meta/journal_scan.h"

#include "base/scope.h"
#include "vmfs/iobatch.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define WINDOW_CHUNK (256u << 10)
#define SEARCH_BYTES (1u << 20)

/* The part of the ring from 'at' on that is in one chunk, at most 'bytes'. */
static uint64_t
window_part(uint64_t ring, uint64_t at, uint64_t bytes)
{
    uint64_t to_end = MIN_OF(WINDOW_CHUNK - at % WINDOW_CHUNK, ring - at);

    return MIN_OF(to_end, bytes);
}

static uint64_t
window_extent(const struct journal_place *place, const struct journal_window *window)
{
    return window->twin ? window->twin : place->offset;
}

static uint64_t
window_offset(const struct journal_place *place, const struct journal_window *window, uint64_t position)
{
    return journal_offset_in(place, window_extent(place, window), position);
}

/* lun_read() of whole blocks, with zeros for those that the array has lost. */
static int
scan_blocks(struct lun_queue *queue, struct journal_window *window, uint64_t offset, uint8_t *to, uint64_t bytes)
{
    int r = lun_read(queue, offset, to, bytes);

    if (r != BOT_EMEDIUM)
        return r;
    window->has_lost_blocks = true;
    r = 0;
    for (uint64_t at = 0; at < bytes && r == 0; at += VMFS_BLOCK_BYTES) {
        r = lun_read(queue, offset + at, to + at, VMFS_BLOCK_BYTES);
        if (r == BOT_EMEDIUM) {
            memset(to + at, 0, VMFS_BLOCK_BYTES);
            r = 0;
        }
    }
    return r;
}

/* The chunk with byte 'at' of the ring; NULL: it cannot be read, or there is no memory. */
static const uint8_t *
window_chunk(struct lun_queue *queue, const struct journal_place *place, struct journal_window *window, uint64_t at)
{
    uint64_t ring = journal_ring_bytes(place), first = ROUND_DOWN(at, (uint64_t)WINDOW_CHUNK);
    uint8_t **chunk;

    if (!window->chunks) {
        window->count = (unsigned)((ring + WINDOW_CHUNK - 1) / WINDOW_CHUNK);
        window->chunks = calloc(window->count, sizeof(*window->chunks));
    }
    if (!window->chunks)
        return NULL;
    chunk = &window->chunks[at / WINDOW_CHUNK];
    if (!*chunk) {
        *chunk = aligned_alloc(VMFS_BLOCK_BYTES, WINDOW_CHUNK);
        if (*chunk && scan_blocks(queue, window, window_offset(place, window, first), *chunk, window_part(ring, first, WINDOW_CHUNK)) < 0) {
            free(*chunk);
            *chunk = NULL;
        }
    }
    return *chunk;
}

/* Loads in parallel the chunks that the longest commit at 'from' would cover.  One that fails is
 * left out, and is read again when it is needed. */
static void
window_read_ahead(struct lun_queue *queue, const struct journal_place *place,
                  struct journal_window *window, uint64_t from)
{
    struct vmfs_io_item items[JOURNAL_COMMIT_MAX / WINDOW_CHUNK + 2];
    uint8_t **chunks[ARRAY_SIZE(items)];
    uint64_t ring = journal_ring_bytes(place);
    unsigned count = 0;

    for (unsigned i = 0; window->chunks && i < window->count && i < ARRAY_SIZE(items); i++) {
        uint64_t n = (from % ring / WINDOW_CHUNK + i) % window->count, at = n * WINDOW_CHUNK;
        void *data = window->chunks[n] ? NULL : aligned_alloc(VMFS_BLOCK_BYTES, WINDOW_CHUNK);

        if (!data)
            continue;
        chunks[count] = &window->chunks[n];
        items[count++] = (struct vmfs_io_item){ .offset = window_offset(place, window, at), .data = data,
                                                .size = (uint32_t)window_part(ring, at, WINDOW_CHUNK) };
    }
    (void)!vmfs_iobatch_run(queue, LUN_READ, items, count);
    for (unsigned i = 0; i < count; i++)
        if (items[i].result == 0)
            *chunks[i] = items[i].data;
        else
            free(items[i].data);
}

void
journal_window_free(struct journal_window *window)
{
    for (unsigned i = 0; window->chunks && i < window->count; i++)
        free(window->chunks[i]);
    free(window->chunks);
    window->chunks = NULL;
}

/* Reads 'bytes' of the ring from 'position' on, round its end. */
static int
scan_read(struct lun_queue *queue, const struct journal_place *place, struct journal_window *window, uint64_t position, uint8_t *to,
          uint64_t bytes)
{
    uint64_t ring = journal_ring_bytes(place);
    int r = 0;

    while (bytes > 0 && r == 0) {
        uint64_t at = position % ring, part = window_part(ring, at, bytes);
        const uint8_t *chunk = window_chunk(queue, place, window, at);

        if (chunk)
            memcpy(to, chunk + at % WINDOW_CHUNK, part);
        else
            r = scan_blocks(queue, window, window_offset(place, window, at), to, part);         /* what is bad in the chunk may not be needed */
        position += part;
        to += part;
        bytes -= part;
    }
    return r;
}

bool
journal_scan_is_missing(int r)
{
    return r == BOT_EMAGIC || r == BOT_EADDRESS || r == BOT_EVERSION || r == BOT_ECORRUPT || r == BOT_ECHECKSUM;
}

int
journal_scan_commit(struct lun_queue *queue, const struct journal_place *place, struct journal_window *window, uint64_t position,
                    struct journal_commit *ret_commit, uint8_t **ret_stream)
{
    CLEANUP_FREE uint8_t *data = aligned_alloc(VMFS_BLOCK_BYTES, VMFS_BLOCK_BYTES);
    CLEANUP_FREE uint8_t *stream = NULL;
    struct journal_commit commit;
    uint64_t bytes;
    int r;

    if (!data)
        return -ENOMEM;
    r = scan_read(queue, place, window, position, data, VMFS_BLOCK_BYTES);
    if (r == 0)
        r = journal_commit_decode_fields(place, data, position % journal_ring_bytes(place), &commit);
    if (r == 0 && commit.position != position)
        r = BOT_EADDRESS;
    if (r < 0)
        return r;
    bytes = journal_commit_bytes(commit.stream_bytes);
    if (bytes > VMFS_BLOCK_BYTES) {
        free(data);
        data = aligned_alloc(VMFS_BLOCK_BYTES, bytes);
        if (!data)
            return -ENOMEM;
        r = scan_read(queue, place, window, position, data, bytes);
        if (r < 0)
            return r;
    }
    stream = malloc(commit.stream_bytes + 1ull);
    if (!stream)
        return -ENOMEM;
    r = journal_commit_decode(&commit, data, stream);
    if (r < 0)
        return r;
    *ret_commit = commit;
    *ret_stream = stream;
    stream = NULL;
    return 0;
}

static int
scan_on(struct lun_queue *queue, const struct journal_place *place, struct journal_window *window, struct journal_end *end)
{
    for (;;) {
        struct journal_commit commit;
        uint8_t *stream;
        int r = journal_scan_commit(queue, place, window, end->next_position, &commit, &stream);

        if (journal_scan_is_missing(r))
            return 0;
        if (r < 0)
            return r;
        free(stream);
        if (commit.previous != end->commit.position || commit.first_lsn != end->last_lsn + 1)
            return 0;               /* what an older turn of the ring left there */
        end->commit = commit;
        end->next_position = commit.position + journal_commit_bytes(commit.stream_bytes);
        end->last_lsn = commit.last_lsn;
    }
}

int
journal_scan_on(struct lun_queue *queue, const struct journal_place *place, struct journal_end *end)
{
    struct journal_window window = { 0 };
    int r = scan_on(queue, place, &window, end);

    journal_window_free(&window);
    return r;
}

static void
scan_set_end(struct journal_end *end, const struct journal_commit *commit)
{
    end->empty = false;
    end->commit = *commit;
    end->next_position = commit->position + journal_commit_bytes(commit->stream_bytes);
    end->last_lsn = commit->last_lsn;
}

static int
scan_from_anchor(struct lun_queue *queue, const struct journal_place *place, struct journal_window *window, struct journal_end *ret_end)
{
    CLEANUP_FREE uint8_t *data = aligned_alloc(VMFS_BLOCK_BYTES, VMFS_BLOCK_BYTES);
    struct journal_commit commit;
    struct journal_anchor anchor;
    uint8_t *stream;
    int r;

    if (!data)
        return -ENOMEM;
    r = scan_blocks(queue, window, window_extent(place, window), data, VMFS_BLOCK_BYTES);
    if (r == 0)
        r = journal_anchor_parse(place->volume, window_extent(place, window), data, &anchor);
    if (r < 0)
        return r;
    if (!journal_anchor_is_of(&anchor, place) || anchor.place.generation != place->generation)
        return BOT_EADDRESS;
    window->anchored = anchor.position + VMFS_BLOCK_BYTES;
    r = journal_scan_commit(queue, place, window, anchor.position, &commit, &stream);
    if (r < 0)
        return r;
    free(stream);
    if (commit.last_lsn != anchor.last_lsn)
        return BOT_EADDRESS;
    scan_set_end(ret_end, &commit);
    return scan_on(queue, place, window, ret_end);
}

/* Looks through 'bytes' of the ring at 'data', which begin at 'ring_at', for the commit with the highest position below
 * 'below'; keeps it in '*best' if it is higher than that. */
static void
scan_chunk(const struct journal_place *place, const uint8_t *data, uint64_t ring_at, uint64_t bytes, uint64_t below,
           struct journal_commit *best, bool *found)
{
    for (uint64_t at = 0; at < bytes; at += VMFS_BLOCK_BYTES) {
        struct journal_commit commit;

        if (journal_commit_decode_fields(place, data + at, ring_at + at, &commit) < 0 || commit.position >= below)
            continue;
        if (!*found || commit.position > best->position) {
            *best = commit;
            *found = true;
        }
    }
}

/* Finds the commit with the highest position below 'below', by its fields alone, in 'bytes' of the ring from 'from' on. */
static int
scan_highest(struct lun_queue *queue, const struct journal_place *place, struct journal_window *window, uint64_t from, uint64_t bytes,
             uint64_t below, struct journal_commit *ret_commit, bool *ret_found)
{
    CLEANUP_FREE uint8_t *data = aligned_alloc(VMFS_BLOCK_BYTES, SEARCH_BYTES);
    uint64_t ring = journal_ring_bytes(place), left = MIN_OF(bytes, ring), at = from % ring;

    if (!data)
        return -ENOMEM;
    *ret_found = false;
    while (left > 0) {
        const uint8_t *known = window->chunks ? window->chunks[at / WINDOW_CHUNK] : NULL;
        uint64_t to_end = MIN_OF((uint64_t)SEARCH_BYTES, ring - at), part = known ? window_part(ring, at, left) : MIN_OF(to_end, left);
        int r = known ? 0 : scan_blocks(queue, window, window_offset(place, window, at), data, part);

        if (r < 0)
            return r;
        scan_chunk(place, known ? known + at % WINDOW_CHUNK : data, at, part, below, ret_commit, ret_found);
        at = (at + part) % ring;
        left -= part;
    }
    return 0;
}

static int
scan_ring(struct lun_queue *queue, const struct journal_place *place, struct journal_window *window, struct journal_end *ret_end)
{
    uint64_t below = UINT64_MAX;

    for (;;) {
        struct journal_commit commit, whole;
        uint8_t *stream;
        bool found;
        int r = scan_highest(queue, place, window, 0, UINT64_MAX, below, &commit, &found);

        if (r < 0 || !found)
            return r;
        r = journal_scan_commit(queue, place, window, commit.position, &whole, &stream);
        if (r == 0) {
            free(stream);
            scan_set_end(ret_end, &whole);
            return 0;
        }
        if (!journal_scan_is_missing(r))
            return r;
        below = commit.position;
    }
}

int
journal_scan_end(struct lun_queue *queue, const struct journal_place *place, struct journal_window *window, struct journal_end *ret_end)
{
    struct journal_end end = { .empty = true };
    struct journal_window own = { 0 };
    int r;

    window = window ? window : &own;
    r = scan_from_anchor(queue, place, window, &end);

    if (journal_scan_is_missing(r)) {
        memset(&end, 0, sizeof(end));
        end.empty = true;
        window->has_gap = true;
        r = scan_ring(queue, place, window, &end);
    }
    journal_window_free(&own);
    if (r == 0)
        *ret_end = end;
    return r;
}

enum journal_behind
journal_judge_behind(const struct journal_place *place, const struct journal_end *end, const uint8_t *data)
{
    uint64_t ring = journal_ring_bytes(place), at = end->next_position % ring;
    struct journal_commit commit;

    if (!data)
        return JOURNAL_BEHIND_DAMAGE;
    if (journal_commit_decode_fields(place, data, at, &commit) == 0 && commit.position >= end->next_position)
        return JOURNAL_BEHIND_BEGUN;
    if (journal_block_is_ours(place, data, at))
        return JOURNAL_BEHIND_UNTOUCHED;
    return end->commit.traits & JOURNAL_TRAIT_FILLED || end->next_position >= ring ? JOURNAL_BEHIND_DAMAGE : JOURNAL_BEHIND_UNKNOWN;
}

/* Judges the block at 'end->next_position', which it reads into 'data'. */
static int
scan_judge(struct lun_queue *queue, const struct journal_place *place, struct journal_window *window, const struct journal_end *end,
           uint8_t *data, enum journal_behind *ret_behind)
{
    int r = scan_read(queue, place, window, end->next_position, data, VMFS_BLOCK_BYTES);

    if (r == 0 && window->has_lost_blocks)      /* the window does not tell them from zeros */
        r = lun_read(queue, window_offset(place, window, end->next_position), data, VMFS_BLOCK_BYTES);
    if (r < 0 && r != BOT_EMEDIUM)
        return r;
    *ret_behind = journal_judge_behind(place, end, r == 0 ? data : NULL);
    return 0;
}

int
journal_scan_behind(struct lun_queue *queue, const struct journal_place *place, struct journal_window *window,
                    const struct journal_end *end, enum journal_behind *ret_behind)
{
    alignas(VMFS_BLOCK_BYTES) uint8_t data[VMFS_BLOCK_BYTES];
    struct journal_end within = *end;
    struct journal_commit begun;
    int r = scan_judge(queue, place, window, end, data, ret_behind);

    if (r < 0 || *ret_behind != JOURNAL_BEHIND_BEGUN)
        return r;
    r = journal_commit_decode_fields(place, data, end->next_position % journal_ring_bytes(place), &begun);

    /* A torn write leaves each sector old or new, and never anything else. */
    for (uint64_t at = VMFS_BLOCK_BYTES; r == 0 && at < journal_commit_bytes(begun.stream_bytes); at += VMFS_BLOCK_BYTES) {
        enum journal_behind block;

        within.next_position = end->next_position + at;
        r = scan_judge(queue, place, window, &within, data, &block);
        if (r == 0 && block == JOURNAL_BEHIND_DAMAGE)
            *ret_behind = block;
    }
    return r;
}

int
journal_scan_last(struct lun_queue *queue, const struct journal_place *place, struct journal_window *window,
                  struct journal_end *ret_end, uint64_t *ret_durable)
{
    struct journal_commit highest;
    enum journal_behind behind;
    bool found;
    int r = journal_scan_end(queue, place, window, ret_end);

    if (r == 0)
        r = journal_scan_behind(queue, place, window, ret_end, &behind);
    if (r < 0)
        return r;

    /* A write that the array has lost hides one commit, and damage any number of them. */
    uint64_t from = ret_end->next_position, bytes = behind == JOURNAL_BEHIND_UNTOUCHED ? JOURNAL_COMMIT_MAX : UINT64_MAX;
    window_read_ahead(queue, place, window, from);
    r = scan_highest(queue, place, window, from, bytes, UINT64_MAX, &highest, &found);
    if (r == 0 && found && highest.position > from) {
        window->has_gap = true;
        r = scan_highest(queue, place, window, 0, UINT64_MAX, UINT64_MAX, &highest, &found);
        if (r == 0)
            r = scan_ring(queue, place, window, ret_end);
    }
    if (r == 0)
        *ret_durable = MAX_OF(window->anchored, found ? highest.position : 0);
    return r;
}

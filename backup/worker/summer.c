/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/worker/summer.h"

#include "backup/source.h"
#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/files/guest_repairs.h"
#include "hypervisor/files/snapshot_identity.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define BLOCK SUMS_BLOCK_BYTES
#define RUN_BLOCKS 16U
#define PROGRESS_MS 1000

struct reading {
    struct summer *summer;
    const struct summer_file *file;
    const atomic_bool *cancel;
    int fd, base_fd;
    uint64_t size;
    uint64_t repairs_seen; /* a position in the volume's log */
    struct byte_span data; /* the extent at or after the present block */

    /* The page in progress. */
    uint64_t offset;
    struct sums_page former, sums;
    bool to_read[SUMS_PAGE_BLOCKS];
    uint8_t buffer[RUN_BLOCKS * BLOCK];
};

static int
pace(struct reading *it, size_t size)
{
    struct summer *summer = it->summer;
    if (clock_now_ms() - summer->told_ms >= PROGRESS_MS) {
        summer->told_ms = clock_now_ms();
        backup_job_activity(summer->job, "computing the checksums of %s", it->file->name);
    }

    unsigned wait_ms = sums_pace_ms(&summer->due_ns, clock_now_ns(), size, summer->bytes_per_s);
    return backup_job_pause(summer->job, wait_ms);
}

/* The offsets must not decrease. */
static int
has_data(struct reading *it, uint64_t offset, bool *ret_has)
{
    if (offset >= it->data.end) {
        int64_t begin = backup_source_seek(it->cancel, it->fd, offset, SEEK_DATA);
        int64_t end = begin < 0 ? begin : backup_source_seek(it->cancel, it->fd, begin, SEEK_HOLE);
        if (end < 0 && end != -ENXIO)
            return (int)end;
        it->data = end < 0 ? (struct byte_span){ UINT64_MAX, UINT64_MAX }
                           : (struct byte_span){ (uint64_t)begin, (uint64_t)end };
    }

    *ret_has = span_overlaps(it->data, span_at(offset, BLOCK));
    return 0;
}

static bool
inherits(const struct reading *it, uint64_t offset, uint32_t former)
{
    if (former == SUMS_UNKNOWN || backup_bitmap_has(it->file->changed, offset / BLOCK))
        return false;
    return it->size >= it->file->base->size || offset + BLOCK <= it->size;
}

static int
plan_page(struct reading *it)
{
    memset(&it->sums, 0, sizeof it->sums);
    memset(it->to_read, 0, sizeof it->to_read);

    int error = 0;
    for (unsigned i = 0; !error && i < SUMS_PAGE_BLOCKS; i++) {
        uint64_t offset = it->offset + (uint64_t)i * BLOCK;
        if (offset >= it->size)
            break;

        if (inherits(it, offset, it->former.blocks[i]))
            it->sums.blocks[i] = it->former.blocks[i];
        else
            error = has_data(it, offset, &it->to_read[i]);
    }
    return error;
}

/* A block that was written in part has the rest from the older snapshot, which must be intact. */
static int
check_former(struct reading *it, unsigned index)
{
    uint64_t offset = it->offset + (uint64_t)index * BLOCK;
    uint32_t former = it->former.blocks[index];
    if (former == SUMS_UNKNOWN || former == it->sums.blocks[index] ||
        span_overlaps(it->file->base->accepted, span_at(offset, BLOCK)))
        return 0;

    int error = pace(it, BLOCK);
    ssize_t got = error ? error
                        : backup_source_read(it->cancel, it->base_fd, it->buffer, BLOCK, offset);
    if (got < 0)
        return (int)got;

    if (sums_of(it->buffer, (size_t)got) != former)
        span_widen(&it->summer->damage, span_at(offset, BLOCK));
    return 0;
}

static int
read_run(struct reading *it, unsigned first, unsigned count)
{
    uint64_t offset = it->offset + (uint64_t)first * BLOCK;
    size_t size = (size_t)MIN_OF((uint64_t)count * BLOCK, it->size - offset);

    int error = pace(it, size);
    ssize_t got = error ? error : backup_source_read(it->cancel, it->fd, it->buffer, size, offset);
    if (got != (ssize_t)size)
        return got < 0 ? (int)got : -ENODATA;

    for (size_t at = 0; at < size; at += BLOCK)
        it->sums.blocks[first + at / BLOCK] = sums_of(it->buffer + at,
                                                      MIN_OF(size - at, (size_t)BLOCK));
    for (unsigned i = first; !error && i < first + count; i++)
        error = check_former(it, i);
    return error;
}

static int
add_page(struct reading *it, uint64_t identity)
{
    const struct guest_sums *base = it->file->base;
    struct sums_key key = { .identity = base ? base->identity : 0,
                            .page = (uint32_t)(it->offset / SUMS_PAGE_BYTES) };
    text_copy(key.file, it->file->name);

    int error = sums_read(base ? base->sums : NULL, &key, &it->former);
    if (!error)
        error = plan_page(it);

    for (unsigned first = 0, next; !error && first < SUMS_PAGE_BLOCKS; first = next) {
        next = first + 1;
        if (!it->to_read[first])
            continue;
        while (next < SUMS_PAGE_BLOCKS && next - first < RUN_BLOCKS && it->to_read[next])
            next++;
        error = read_run(it, first, next - first);
    }
    if (!error)
        error = guest_repairs_missed(it->summer->folder, &it->repairs_seen, it->offset,
                                     SUMS_PAGE_BYTES);
    if (error)
        return error;

    for (unsigned i = 0; i < SUMS_PAGE_BLOCKS; i++)
        it->summer->covered_bytes += it->sums.blocks[i] == SUMS_UNKNOWN ? 0 : BLOCK;
    key.identity = identity;
    sums_append(it->summer->out, &key, &it->sums);
    return pace(it, 0);
}

static int
add_pages(struct reading *it)
{
    const struct summer_file *file = it->file;
    CLEANUP_CLOSE int base_fd = file->base ? guest_sums_open_file(file->base, O_RDONLY) : -1;
    if (file->base && base_fd < 0)
        return base_fd;

    struct stat status = { 0 };
    CLEANUP_CLOSE int fd = open(file->path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &status))
        return -errno;

    it->fd = fd;
    it->base_fd = base_fd;
    it->size = (uint64_t)status.st_size;
    uint64_t identity = snapshot_identity(file->path, status.st_ino);

    int error = guest_repairs_end(it->summer->folder, &it->repairs_seen);
    for (; !error && it->offset < it->size; it->offset += SUMS_PAGE_BYTES)
        error = add_page(it, identity);
    return error;
}

int
summer_add(struct summer *summer, const struct summer_file *file)
{
    struct target_error *why = &summer->job->why;
    CLEANUP_FREE struct reading *it = calloc(1, sizeof *it);
    if (!it)
        return backup_fail(why, -ENOMEM, "out of memory");
    it->summer = summer;
    it->file = file;
    it->cancel = &summer->job->op.cancelled;

    int error = add_pages(it);
    if (!span_is_empty(summer->damage))
        return backup_fail(why, BOT_ECORRUPT, "%s has silent data corruption", file->name);
    return error ? backup_fail(why, error, "%s: %s", file->path, bot_strerror(error)) : 0;
}

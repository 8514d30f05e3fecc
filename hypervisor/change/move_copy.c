/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The copies of a move, as far as botellad writes them. */
#include "hypervisor/change/move.h"

#include "base/clock.h"
#include "base/crc32c.h"
#include "base/file.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "hypervisor/files/guest_check.h"
#include "hypervisor/files/guest_snapshot.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/xattr.h>

#define CHUNK_BYTES (1U << 20)
#define GRANULE_BYTES (64U << 10) /* zeros of this length are not written */
#define SECTOR_BYTES 512
#define XATTR_BYTES 4096
#define WRITTEN_MAX 4096 /* chunks; then they are read back */

/* A chunk that is yet to be read back. */
struct written {
    off_t at;
    uint32_t size, sum;
};

/* The original of an item and its copy, both open. */
struct pair {
    char from[CHANGE_PATH_SIZE], to[CHANGE_PATH_SIZE];
    const char *snapshot; /* of the original; NULL: its present state */
    int in, out;
    struct stat st;            /* of the original */
    bool blank;                /* the copy has no data yet */
    uint64_t began_ms, copied; /* for the limit on bandwidth; 'copied' is in bytes */

    char folder[CHANGE_PATH_SIZE]; /* of the original */
    struct guest_file original;

    /* While data is copied. */
    struct guest_check *check;
    char *buffer;            /* of CHUNK_BYTES */
    struct written *written; /* NULL unless the copy is made in steps */
    size_t written_count;
};

static void
pair_close(struct pair *pair)
{
    scope_close(&pair->in);
    scope_close(&pair->out);
    guest_check_close(pair->check);
    free(pair->buffer);
    free(pair->written);
}
#define PAIR(name) __attribute__((cleanup(pair_close))) struct pair name = { .in = -1, .out = -1 }

static int
pair_open(struct change *change, const struct move *move, unsigned i, bool create,
          struct pair *pair)
{
    if (!move_snapshot_path(change, move, i, false, pair->snapshot, pair->from) ||
        !move_item_path(change, move, i, true, pair->to))
        return -ENODEV;

    pair->in = open(pair->from, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (pair->in < 0 || fstat(pair->in, &pair->st))
        return change_fail_errno(change, pair->from);

    int error = create ? change_make_folders(change, pair->to, 0711) : 0;
    if (error)
        return error;

    int flags = O_WRONLY | O_NOFOLLOW | O_CLOEXEC;
    if (create)
        flags |= O_CREAT | O_EXCL;
    pair->out = open(pair->to, flags, 0600);
    return pair->out < 0 ? change_fail_errno(change, pair->to) : 0;
}

/* Returns 0, or -1 with errno. */
static int
copy_xattrs(const struct pair *pair)
{
    char names[XATTR_BYTES], value[XATTR_BYTES];
    ssize_t length = flistxattr(pair->in, names, sizeof names);
    for (ssize_t at = 0; at < length; at += (ssize_t)strlen(names + at) + 1) {
        ssize_t size = fgetxattr(pair->in, names + at, value, sizeof value);
        if (size < 0 || fsetxattr(pair->out, names + at, value, (size_t)size, 0))
            return -1;
    }
    return length < 0 ? -1 : 0;
}

int
move_create(struct change *change, const struct move *move, unsigned i)
{
    PAIR(pair);
    int error = pair_open(change, move, i, true, &pair);
    if (error)
        return error;

    bool mirrored = move->items[i].node[0];
    off_t size = mirrored ? ROUND_UP(pair.st.st_size, SECTOR_BYTES) : pair.st.st_size;
    if (ftruncate(pair.out, size) || copy_xattrs(&pair) || fsync(pair.out) ||
        file_sync_folder_of(pair.to))
        return change_fail_errno(change, pair.to);

    if (mirrored || move->items[i].exported)
        return change_let_qemu(change, pair.to, true);
    return 0;
}

int
move_resize(struct change *change, const struct move *move, unsigned i, const char *snapshot)
{
    PAIR(pair);
    struct stat st;
    pair.snapshot = snapshot;

    int error = pair_open(change, move, i, false, &pair);
    if (error)
        return error;

    bool mirrored = move->items[i].node[0] && snapshot && guest_snapshot_is_temporary(snapshot);
    off_t size = mirrored ? ROUND_UP(pair.st.st_size, SECTOR_BYTES) : pair.st.st_size;
    if (fstat(pair.out, &st))
        return change_fail_errno(change, pair.to);
    if (st.st_size != size && ftruncate(pair.out, size))
        return change_fail_errno(change, pair.to);
    return 0;
}

static int
zero(struct change *change, const struct pair *pair, off_t at, off_t size)
{
    if (pair->blank || !size)
        return 0;
    if (fallocate(pair->out, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, at, size))
        return change_fail_errno(change, pair->to);
    return 0;
}

static int
put(struct change *change, const struct pair *pair, const char *data, off_t at, size_t size)
{
    for (size_t done = 0; done < size;) {
        ssize_t written = pwrite(pair->out, data + done, size - done, at + (off_t)done);
        if (written <= 0)
            return change_fail_errno(change, pair->to);
        done += (size_t)written;
    }
    return 0;
}

static bool
is_zero_granule(const char *data, size_t left)
{
    return !data[0] && memcmp(data, data + 1, MIN_OF(left, (size_t)GRANULE_BYTES) - 1) == 0;
}

static int
begin_check(struct change *change, const struct move *move, unsigned i, struct pair *pair)
{
    if (!move_item_path(change, move, i, false, pair->folder))
        return -ENODEV;

    char *slash = strrchr(pair->folder, '/');
    *slash = '\0';
    pair->original = (struct guest_file){ change->folder, pair->folder, slash + 1 };

    int error = guest_check_open(&pair->original, 0, &pair->check);
    return error ? op_fail_at(&change->op, error, pair->from) : 0;
}

static int
check_chunk(struct change *change, const struct pair *pair, const char *data, off_t at, size_t size)
{
    uint64_t offset = 0;
    int error = guest_check_data(pair->check, data, size, (uint64_t)at, &offset);
    if (error == BOT_ECORRUPT)
        return op_fail(&change->op, error, GUEST_CHECK_REFUSAL, pair->original.name,
                       (unsigned long long)offset, guest_check_culprit(pair->check));
    return error ? op_fail_at(&change->op, error, pair->from) : 0;
}

/* The chunk may span holes of the original. */
static int
copy_chunk(struct change *change, const struct pair *pair, char *buffer, off_t at, size_t size)
{
    errno = 0; /* A short read does not set it. */
    if (pread(pair->in, buffer, size, at) != (ssize_t)size)
        return change_fail_errno(change, pair->from);
    int error = check_chunk(change, pair, buffer, at, size);

    /* Each turn handles a run of granules that are all zero, or all not. */
    for (size_t from = 0, to = 0; !error && from < size; from = to) {
        bool is_zero = is_zero_granule(buffer + from, size - from);
        do
            to = MIN_OF(to + GRANULE_BYTES, size);
        while (to < size && is_zero_granule(buffer + to, size - to) == is_zero);

        if (is_zero)
            error = zero(change, pair, at + (off_t)from, (off_t)(to - from));
        else
            error = put(change, pair, buffer + from, at + (off_t)from, to - from);
    }
    return error;
}

/* Reads the chunks that have been written since the last call from the LUN.  It is paced like the
 * copy. */
static int
read_back(struct change *change, const struct move *move, struct pair *pair,
          struct move_meter *meter)
{
    if (!pair->written_count)
        return 0;

    move_reached(change, "move.written");
    CLEANUP_CLOSE int fd = open(pair->to, O_RDONLY | O_DIRECT | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return change_fail_errno(change, pair->to);

    for (size_t n = 0; n < pair->written_count; n++) {
        const struct written *chunk = &pair->written[n];
        run_copying(true);
        ssize_t got = pread(fd, pair->buffer, chunk->size, chunk->at);
        int error = got < 0 ? change_fail_errno(change, pair->to) : 0;
        run_copying(false);
        if (error)
            return error;
        if (got != chunk->size || crc32c(pair->buffer, chunk->size) != chunk->sum)
            return move_fail_differs(change, pair->to, chunk->at);

        pair->copied += chunk->size;
        error = move_pace(change, move, meter, pair->began_ms, pair->copied);
        if (error)
            return error;
    }

    pair->written_count = 0;
    return 0;
}

/* Notes the chunk that is in pair->buffer for read_back(). */
static int
note_written(struct change *change, const struct move *move, struct pair *pair, off_t at,
             size_t size, struct move_meter *meter)
{
    if (!pair->written)
        return 0;

    pair->written[pair->written_count++] =
        (struct written){ .at = at, .size = (uint32_t)size, .sum = crc32c(pair->buffer, size) };
    return pair->written_count == WRITTEN_MAX ? read_back(change, move, pair, meter) : 0;
}

/* Returns a position up to which data that begins at 'from' may go, at most 'end'; or -1.  Looking
 * for the hole may read the map of the whole file, which pays only for a long range. */
static off_t
end_of_data(int fd, off_t from, off_t end)
{
    if (end - from <= CHUNK_BYTES)
        return end;

    off_t size = lseek(fd, 0, SEEK_END);
    if (end < size && end - from < size / 64)
        return from + CHUNK_BYTES;

    off_t hole = lseek(fd, from, SEEK_HOLE);
    return MIN_OF(hole, end);
}

/* Finds the next data in [at, end) of the original, as [*ret_from, *ret_to); both are 'end' if
 * there is none.  Returns 0, or -1 with errno. */
static int
find_data(const struct pair *pair, off_t at, off_t end, off_t *ret_from, off_t *ret_to)
{
    off_t from = lseek(pair->in, at, SEEK_DATA);
    *ret_from = *ret_to = end;
    if (from < 0)
        return errno == ENXIO ? 0 : -1;
    if (from >= end)
        return 0;

    *ret_from = from;
    *ret_to = end_of_data(pair->in, from, end);
    return *ret_to < 0 ? -1 : 0;
}

/* st_blocks cannot be used here: it leaves out what a linked clone shares, and counts snapshots and
 * unwritten space. */
static int
measure_range(struct change *change, int fd, const json_t *range, uint64_t cluster, uint64_t *bytes)
{
    uint64_t at = (uint64_t)json_integer_value(json_array_get(range, 0));
    uint64_t end = at + (uint64_t)json_integer_value(json_array_get(range, 1));

    while (at < end) {
        if (change->op.cancelled)
            return op_fail(&change->op, -ECANCELED, "the move was cancelled; nothing has changed");

        off_t from = lseek(fd, (off_t)at, SEEK_DATA);
        if (from < 0)
            return errno == ENXIO ? 0 : -errno;
        if ((uint64_t)from >= end)
            return 0;
        off_t to = end_of_data(fd, from, (off_t)end);
        if (to < 0)
            return -errno;

        at = ROUND_UP((uint64_t)to, cluster);
        *bytes += at - (uint64_t)from / cluster * cluster;
    }
    return 0;
}

int
move_measure_ranges(struct change *change, const char *path, const json_t *ranges, uint64_t cluster,
                    uint64_t *bytes)
{
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    int error = fd < 0 ? -errno : 0;
    for (size_t n = 0; !error && n < json_array_size(ranges); n++)
        error = measure_range(change, fd, json_array_get(ranges, n), cluster, bytes);
    return error ? op_fail_at(&change->op, error, path) : 0;
}

int
move_measure(struct change *change, const char *path, uint64_t cluster, uint64_t *bytes)
{
    CLEANUP_JSON json_t *all = json_pack("[[i, I]]", 0, (json_int_t)INT64_MAX);
    return all ? move_measure_ranges(change, path, all, cluster, bytes) : -ENOMEM;
}

static int
copy_range(struct change *change, const struct move *move, struct pair *pair, off_t at, off_t end,
           struct move_meter *meter)
{
    off_t data_end = at;
    while (at < end) {
        if (at >= data_end) {
            off_t data_start;
            if (find_data(pair, at, end, &data_start, &data_end))
                return change_fail_errno(change, pair->from);
            int error = zero(change, pair, at, data_start - at);
            if (error)
                return error;
            at = data_start;
            continue;
        }

        size_t size = (size_t)MIN_OF(data_end - at, (off_t)CHUNK_BYTES);
        run_copying(true);
        int error = copy_chunk(change, pair, pair->buffer, at, size);
        run_copying(false);
        if (!error)
            error = note_written(change, move, pair, at, size, meter);
        at += (off_t)size;
        pair->copied += size;
        meter->done += size;
        if (error)
            return error;

        error = move_pace(change, move, meter, pair->began_ms, pair->copied);
        if (error)
            return error;
    }
    return 0;
}

int
move_copy_ranges(struct change *change, const struct move *move, unsigned i, const char *snapshot,
                 const json_t *ranges, bool blank, struct move_meter *meter)
{
    PAIR(pair);
    pair.snapshot = snapshot;
    pair.blank = blank;
    pair.began_ms = clock_now_ms();

    bool is_stepwise = move_is_stepwise(&move->items[i]);
    pair.buffer = aligned_alloc(4096, CHUNK_BYTES);
    pair.written = is_stepwise ? calloc(WRITTEN_MAX, sizeof *pair.written) : NULL;
    if (!pair.buffer || (is_stepwise && !pair.written))
        return -ENOMEM;

    int error = pair_open(change, move, i, false, &pair);
    if (!error)
        error = begin_check(change, move, i, &pair);
    for (size_t n = 0; !error && n < json_array_size(ranges); n++) {
        const json_t *range = json_array_get(ranges, n);
        off_t at = json_integer_value(json_array_get(range, 0));
        off_t length = json_integer_value(json_array_get(range, 1));
        error = copy_range(change, move, &pair, at, MIN_OF(at + length, pair.st.st_size), meter);
    }
    return error ? error : read_back(change, move, &pair, meter);
}

int
move_copy(struct change *change, const struct move *move, unsigned i, struct move_meter *meter)
{
    CLEANUP_JSON json_t *all = json_pack("[[i, I]]", 0, (json_int_t)INT64_MAX);
    return all ? move_copy_ranges(change, move, i, NULL, all, true, meter) : -ENOMEM;
}

int
move_flush(struct change *change, const struct move *move, unsigned i)
{
    if (MUTATE(MOVE_UNFLUSHED))
        return 0;

    PAIR(pair);
    int error = pair_open(change, move, i, false, &pair);
    if (error)
        return error;

    if (fchown(pair.out, pair.st.st_uid, pair.st.st_gid) ||
        fchmod(pair.out, pair.st.st_mode & 0777) || fsync(pair.out))
        return change_fail_errno(change, pair.to);
    return 0;
}

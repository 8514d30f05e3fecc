/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "templates/copy.h"

#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/files/guest_check.h"
#include "hypervisor/host/disk_format.h"

#include <errno.h>
#include <fcntl.h>
#include <gnutls/crypto.h>
#include <poll.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#define CHUNK_BYTES ((size_t)4 << 20)
#define CLUSTER_BYTES ((size_t)64 << 10)
#define CANCEL_CHECK_MS 200

struct copy {
    struct work *work;
    const char *from, *to; /* 'to' may be NULL */
    int in, out;
    off_t size;
    char *buffer;
    gnutls_hash_hd_t hash;           /* may be NULL */
    const struct guest_file *origin; /* may be NULL */
    struct guest_check *check;       /* of that */
};

static int
copy_open(struct copy *copy, struct work *work, const char *from, const char *to)
{
    struct stat st;
    *copy = (struct copy){ .work = work, .from = from, .to = to, .out = -1 };
    copy->in = open(from, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (copy->in < 0 || fstat(copy->in, &st))
        return op_fail_at(&work->op, -errno, from);
    if (!S_ISREG(st.st_mode))
        return op_fail(&work->op, -EINVAL, "%s is not a regular file", from);
    copy->size = st.st_size;
    if (!to)
        return 0;
    copy->out = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
    return copy->out < 0 || ftruncate(copy->out, copy->size) ? op_fail_at(&work->op, -errno, to)
                                                             : 0;
}

static void
copy_close(struct copy *copy)
{
    scope_close(&copy->in);
    scope_close(&copy->out);
    free(copy->buffer);
    guest_check_close(copy->check);
}

/* Finds the first range of data from '*start' on.  At the end of the file, it is empty. */
static int
next_data(struct copy *copy, off_t *start, off_t *ret_end)
{
    off_t data = lseek(copy->in, *start, SEEK_DATA);
    off_t hole = data < 0 ? -1 : lseek(copy->in, data, SEEK_HOLE);
    if (hole < 0 && errno != ENXIO)
        return op_fail_at(&copy->work->op, -errno, copy->from);
    *start = hole < 0 ? copy->size : data;
    *ret_end = hole < 0 ? copy->size : hole;
    return 0;
}

static bool
is_zero(const char *bytes, size_t size)
{
    return !bytes[0] && !memcmp(bytes, bytes + 1, size - 1);
}

/* Writes the clusters of the buffer that are not all zeros. */
static int
write_chunk(struct copy *copy, off_t offset, size_t size)
{
    for (size_t at = 0, end; at < size; at = end + CLUSTER_BYTES) {
        end = at;
        while (end < size && !is_zero(copy->buffer + end, MIN_OF(size - end, CLUSTER_BYTES)))
            end = MIN_OF(end + CLUSTER_BYTES, size);
        while (at < end) {
            ssize_t n = pwrite(copy->out, copy->buffer + at, end - at, offset + (off_t)at);
            if (n <= 0)
                return op_fail_at(&copy->work->op, n ? -errno : -ENOSPC, copy->to);
            at += (size_t)n;
        }
    }
    return 0;
}

static int
check_chunk(struct copy *copy, off_t offset, size_t size)
{
    const struct guest_file *origin = copy->origin;
    uint64_t at = 0;
    int error = guest_check_data(copy->check, copy->buffer, size, (uint64_t)offset, &at);
    if (error == BOT_ECORRUPT)
        return op_fail(&copy->work->op, error, GUEST_CHECK_REFUSAL, origin->name,
                       (unsigned long long)at, guest_check_culprit(copy->check));
    return error ? op_fail_at(&copy->work->op, error, origin->name) : 0;
}

static int
copy_range(struct copy *copy, off_t offset, off_t end)
{
    struct work *work = copy->work;
    if (!copy->buffer && !(copy->buffer = aligned_alloc(4096, CHUNK_BYTES)))
        return op_fail_at(&work->op, -ENOMEM, copy->from);
    while (offset < end) {
        if (op_check_cancel(&work->op))
            return -ECANCELED;
        ssize_t n = pread(copy->in, copy->buffer, MIN_OF((size_t)(end - offset), CHUNK_BYTES),
                          offset);
        if (n < 0)
            return op_fail_at(&work->op, -errno, copy->from);
        if (n == 0)
            return op_fail(&work->op, -EIO, "%s was truncated while it was read", copy->from);
        if (copy->hash && gnutls_hash(copy->hash, copy->buffer, (size_t)n))
            return op_fail(&work->op, -EIO, "%s: SHA-256 failed", copy->from);
        int error = copy->origin ? check_chunk(copy, offset, (size_t)n) : 0;
        if (!error && copy->to)
            error = write_chunk(copy, offset, (size_t)n);
        if (error)
            return error;
        offset += n;
        work->done_bytes += (uint64_t)n;
    }
    return 0;
}

int
copy_measure(struct work *work, const char *path, uint64_t *ret_bytes)
{
    struct copy copy;
    int error = copy_open(&copy, work, path, NULL);
    *ret_bytes = 0;
    for (off_t start = 0, end = 0; !error && start < copy.size; start = end) {
        error = next_data(&copy, &start, &end);
        *ret_bytes += error ? 0 : (uint64_t)(end - start);
    }
    copy_close(&copy);
    return error;
}

int
copy_thin(struct work *work, const struct guest_file *origin, const char *from, const char *to)
{
    struct copy copy;
    char mark[128];
    int error = copy_open(&copy, work, from, to);
    copy.origin = origin;
    int check_error = error ? 0 : guest_check_open(origin, 0, &copy.check);
    if (check_error)
        error = op_fail_at(&work->op, check_error, origin->name);
    for (off_t start = 0, end = 0; !error && start < copy.size; start = end) {
        error = next_data(&copy, &start, &end);
        if (!error)
            error = copy_range(&copy, start, end);
    }
    ssize_t marked = error ? -1 : fgetxattr(copy.in, DISK_FORMAT_MARK, mark, sizeof mark);
    if (marked >= 0 && fsetxattr(copy.out, DISK_FORMAT_MARK, mark, (size_t)marked, 0))
        error = op_fail_at(&work->op, -errno, to);
    if (!error && fsync(copy.out))
        error = op_fail_at(&work->op, -errno, to);
    copy_close(&copy);
    return error;
}

int
copy_with_checksum(struct work *work, const char *from, const char *to,
                   char ret_sha256[COPY_SHA256_SIZE])
{
    uint8_t digest[COPY_SHA256_SIZE / 2];
    struct copy copy;
    int error = copy_open(&copy, work, from, to);
    if (!error && gnutls_hash_init(&copy.hash, GNUTLS_DIG_SHA256))
        error = op_fail(&work->op, -EIO, "%s: SHA-256 is not available", from);
    if (!error) {
        error = copy_range(&copy, 0, copy.size);
        gnutls_hash_deinit(copy.hash, digest);
        text_hex(digest, sizeof digest, ret_sha256);
    }
    copy_close(&copy);
    return error;
}

/* --- uploads ---------------------------------------------------------------------------------- */

int
copy_read_input(struct work *work, char *head, size_t size)
{
    for (size_t at = 0; at < size;) {
        if (op_check_cancel(&work->op))
            return -ECANCELED;
        ssize_t n = read(work->input, head + at, size - at);
        if (n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR))
            return op_fail(&work->op, -ECONNABORTED,
                           "the upload was interrupted; nothing was stored");
        if (n < 0) {
            (void)poll(&(struct pollfd){ work->input, POLLIN, 0 }, 1, CANCEL_CHECK_MS);
            continue;
        }
        at += (size_t)n;
        work->done_bytes += (uint64_t)n;
    }
    return 0;
}

/* The first 'filled' bytes are in the buffer already. */
static int
receive_all(struct copy *copy, size_t filled)
{
    int error = 0;
    for (off_t offset = 0; !error && offset < copy->size; offset += (off_t)CHUNK_BYTES) {
        size_t size = MIN_OF((size_t)(copy->size - offset), CHUNK_BYTES);
        error = copy_read_input(copy->work, copy->buffer + filled, size - filled);
        filled = 0;
        if (!error && gnutls_hash(copy->hash, copy->buffer, size))
            error = op_fail(&copy->work->op, -EIO, "%s: SHA-256 failed", copy->to);
        if (!error)
            error = write_chunk(copy, offset, size);
    }
    return error;
}

int
copy_receive(struct work *work, const char *head, size_t head_size, const char *to,
             char ret_sha256[COPY_SHA256_SIZE])
{
    uint8_t digest[COPY_SHA256_SIZE / 2];
    struct copy copy = { .work = work, .to = to, .in = -1, .size = (off_t)work->total_bytes };
    int error = 0;
    copy.out = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
    if (copy.out < 0 || ftruncate(copy.out, copy.size)) {
        error = op_fail_at(&work->op, -errno, to);
    } else if (!(copy.buffer = aligned_alloc(4096, CHUNK_BYTES)) ||
               gnutls_hash_init(&copy.hash, GNUTLS_DIG_SHA256)) {
        error = op_fail_at(&work->op, -ENOMEM, to);
    } else {
        memcpy(copy.buffer, head, head_size);
        error = receive_all(&copy, head_size);
        gnutls_hash_deinit(copy.hash, digest);
        text_hex(digest, sizeof digest, ret_sha256);
    }
    copy_close(&copy);
    return error;
}

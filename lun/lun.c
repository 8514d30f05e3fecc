/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The front of lun/: finds the backend for a source, passes calls on, and runs I/O for those who want to wait for it.
 */
#include "lun/lun.h"

#include "base/scope.h"
#include "base/siphash.h"
#include "lun/backend.h"
#include "lun/iov.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>

static const char *const event_names[] = {
    [LUN_EVENT_PATH_LOST] = "path lost",
    [LUN_EVENT_PATH_BACK] = "path back",
    [LUN_EVENT_REGISTRATIONS_LOST] = "registrations lost",
    [LUN_EVENT_RESET] = "reset",
    [LUN_EVENT_CAPACITY_CHANGED] = "capacity changed",
    [LUN_EVENT_SPACE_LOW] = "space low",
    [LUN_EVENT_GONE] = "gone",
    [LUN_EVENT_PATH_REMOVED] = "path removed",
    [LUN_EVENT_WRITES_LOST] = "writes lost",
};

static const char *const op_names[] = {
    [LUN_READ] = "read", [LUN_WRITE] = "write", [LUN_FLUSH] = "flush", [LUN_UNMAP] = "unmap", [LUN_CAW] = "caw",
    [LUN_CHECK] = "check", [LUN_PR_READ_KEYS] = "pr-read-keys", [LUN_PR_READ_RESERVATION] = "pr-read-reservation",
    [LUN_PR_CAPABILITIES] = "pr-capabilities", [LUN_PR_REGISTER] = "pr-register", [LUN_PR_RESERVE] = "pr-reserve",
    [LUN_PR_RELEASE] = "pr-release", [LUN_PR_CLEAR] = "pr-clear", [LUN_PR_PREEMPT] = "pr-preempt",
    [LUN_PR_PREEMPT_ABORT] = "pr-preempt-abort", [LUN_RESERVE6] = "reserve6", [LUN_RELEASE6] = "release6",
    [LUN_RESET] = "reset", [LUN_NOTHING] = "nothing",
};

const char *
lun_event_name(enum lun_event event)
{
    return (size_t)event < ARRAY_SIZE(event_names) ? event_names[event] : "unknown event";
}

const char *
lun_op_name(enum lun_op op)
{
    return (size_t)op < ARRAY_SIZE(op_names) ? op_names[op] : "unknown operation";
}

bool
lun_op_writes(enum lun_op op)
{
    return op == LUN_WRITE || op == LUN_UNMAP || op == LUN_CAW;
}

bool
lun_op_is_pr(enum lun_op op)
{
    return op >= LUN_PR_READ_KEYS && op <= LUN_PR_PREEMPT_ABORT;
}

int
lun_why(char *why, size_t why_size, int error, const char *format, ...)
{
    if (why && why_size > 0) {
        va_list args;
        va_start(args, format);
        vsnprintf(why, why_size, format, args);
        va_end(args);
    }
    return error;
}

void
lun_init(struct lun *lun, const struct lun_ops *ops, const char *source, const struct lun_options *options)
{
    lun->ops = ops;
    lun->read_only = options->read_only;
    lun->trust_fua = options->trust_fua;
    lun->threads = options->threads;
    lun->timeout_ms = options->timeout_ms ? options->timeout_ms : LUN_TIMEOUT_MS_DEFAULT;
    snprintf(lun->source, sizeof lun->source, "%s", source);
}

uint64_t
lun_nexus(const char *host_id, const char *role)
{
    static const uint8_t key[16] = "botella nexus 1";
    uint64_t nexus = 0;
    if (host_id) {
        char name[256];
        int length = snprintf(name, sizeof name, "%s/%s", host_id, role ? role : "");
        nexus = siphash24(key, name, (size_t)length < sizeof name ? (size_t)length : sizeof name - 1);
    } else {
        while (getrandom(&nexus, sizeof nexus, 0) != sizeof nexus)
            ;
    }
    return nexus ? nexus : 1;
}

/* --- checks ------------------------------------------------------------------------------------------------------------ */

static bool
changes_something(enum lun_op op)
{
    switch (op) {
    case LUN_READ: case LUN_FLUSH: case LUN_CHECK: case LUN_NOTHING:
    case LUN_PR_READ_KEYS: case LUN_PR_READ_RESERVATION: case LUN_PR_CAPABILITIES:
        return false;
    default:
        return true;
    }
}

static int
check_copy(const struct lun *lun, const struct lun_io *io)
{
    uint64_t distance = io->offset > io->copy_from ? io->offset - io->copy_from : io->copy_from - io->offset;
    if (!lun->info.can_copy)
        return -EOPNOTSUPP;
    if (io->op != LUN_WRITE || io->iovcnt || io->fua || io->length > LUN_COPY_MAX || io->length > distance ||
        io->copy_from % lun->info.block_bytes != 0)
        return -EINVAL;
    return io->copy_from > lun_size(lun) || io->length > lun_size(lun) - io->copy_from ? -ERANGE : 0;
}

int
lun_io_check(const struct lun *lun, struct lun_io *io)
{
    const struct lun_info *info = &lun->info;
    if (lun->read_only && changes_something(io->op))
        return -EROFS;
    int error = io->copy_from ? check_copy(lun, io) : 0;
    if (error < 0)
        return error;
    switch (io->op) {
    case LUN_READ: case LUN_WRITE:
        if (!io->copy_from)
            io->length = iov_size(io->iov, io->iovcnt);
        break;
    case LUN_CAW:
        if (io->iovcnt != 2 || io->iov[0].iov_len != info->block_bytes || io->iov[1].iov_len != info->block_bytes)
            return -EINVAL;
        io->length = info->block_bytes;
        break;
    case LUN_UNMAP:
        break;
    default:
        return lun_op_is_pr(io->op) && !io->pr ? -EINVAL : 0;
    }
    if (io->length == 0 || io->offset % info->block_bytes != 0 || io->length % info->block_bytes != 0)
        return -EINVAL;
    uint64_t size_bytes = lun_size(lun);
    if (io->offset > size_bytes || io->length > size_bytes - io->offset)
        return -ERANGE;
    return 0;
}

/* --- opening and dispatch ---------------------------------------------------------------------------------------------- */

int
lun_open(const char *source, const struct lun_options *options, struct lun **ret_lun, char *why, size_t why_size)
{
    static const struct lun_options none;
    if (!options)
        options = &none;
    if (strlen(source) >= sizeof ((struct lun *)NULL)->source)
        return lun_why(why, why_size, -EINVAL, "the name of the LUN is too long");
    if (strncmp(source, "iscsi://", strlen("iscsi://")) == 0)
        return lun_iscsi_open(source, options, ret_lun, why, why_size);
    const char *suffix = strstr(source, "?block=");
    char path[512];
    snprintf(path, sizeof path, "%.*s", (int)(suffix ? suffix - source : (ptrdiff_t)strlen(source)), source);
    struct stat st;
    if (stat(path, &st) < 0)
        return lun_why(why, why_size, -errno, "%s", strerror(errno));       /* the caller names the source */
    if (S_ISREG(st.st_mode))
        return lun_file_open(source, options, ret_lun, why, why_size);
    if (S_ISBLK(st.st_mode) && !suffix)
        return lun_block_open(source, options, ret_lun, why, why_size);
    return lun_why(why, why_size, -EINVAL, "neither a plain file, a block device nor iscsi://...");
}

void
lun_close(struct lun *lun)
{
    if (lun)
        lun->ops->close(lun);
}

int
lun_queue_open(struct lun *lun, const struct lun_queue_options *options, struct lun_queue **ret_queue)
{
    static const struct lun_queue_options none = { .role = "tool" };
    return lun->ops->queue_open(lun, options ? options : &none, ret_queue);
}

void
lun_queue_close(struct lun_queue *queue)
{
    if (queue)
        queue->ops->queue_close(queue);
}

int
lun_info_refresh(struct lun *lun, struct lun_info *ret_info)
{
    int error = lun->ops->info(lun, ret_info);
    /* Queues are at work: what was inside stays so. */
    if (error == 0 && ret_info->size_bytes > lun_size(lun))
        lun->grown_bytes = ret_info->size_bytes;
    return error;
}

void
lun_submit(struct lun_queue *queue, struct lun_io *io)
{
    assert(io->done);
    queue->ops->submit(queue, io);
}

int
lun_queue_watch(struct lun_queue *queue, struct lun_watch *watch)
{
    return queue->ops->watch ? queue->ops->watch(queue, watch) : -EOPNOTSUPP;
}

int
lun_path_allow(struct lun_queue *queue, unsigned path, bool allow)
{
    return queue->ops->path_allow(queue, path, allow);
}

bool
lun_has_doubts(struct lun_queue *queue)
{
    return !queue->ops->has_doubts || queue->ops->has_doubts(queue);
}

uint32_t
lun_late_keys(struct lun_queue *queue)
{
    return queue->ops->late_keys ? queue->ops->late_keys(queue) : 0;
}

int
lun_expel(struct lun *lun, const char *host_id, const struct lun_portals *portals)
{
    return lun->ops->expel ? lun->ops->expel(lun, host_id, portals) : -EOPNOTSUPP;
}

/* --- waiting ------------------------------------------------------------------------------------------------------------ */

#define COPY_ATTENTIONS_MAX 8

struct waiter {
    pthread_mutex_t mutex;
    pthread_cond_t cond;
    bool done;
    int result;
};

static void
wake(struct lun_io *io, int result)
{
    struct waiter *waiter = io->arg;
    SCOPED_LOCK(&waiter->mutex);
    waiter->result = result;
    waiter->done = true;
    pthread_cond_signal(&waiter->cond);
}

int
lun_run(struct lun_queue *queue, struct lun_io *io)
{
    struct waiter waiter = { .mutex = PTHREAD_MUTEX_INITIALIZER, .cond = PTHREAD_COND_INITIALIZER };
    io->done = wake;
    io->arg = &waiter;
    lun_submit(queue, io);
    pthread_mutex_lock(&waiter.mutex);
    while (!waiter.done)
        pthread_cond_wait(&waiter.cond, &waiter.mutex);
    pthread_mutex_unlock(&waiter.mutex);
    pthread_cond_destroy(&waiter.cond);
    pthread_mutex_destroy(&waiter.mutex);
    return waiter.result;
}

/* READ and WRITE give the bytes done; fewer than asked for never come without an error. */
static int
run_all(struct lun_queue *queue, struct lun_io *io)
{
    int result = lun_run(queue, io);
    return result < 0 ? result : 0;
}

int
lun_read(struct lun_queue *queue, uint64_t offset, void *data, size_t size)
{
    struct iovec iov = { data, size };
    return run_all(queue, &(struct lun_io){ .op = LUN_READ, .offset = offset, .iov = &iov, .iovcnt = 1 });
}

int
lun_write(struct lun_queue *queue, uint64_t offset, const void *data, size_t size, bool fua)
{
    struct iovec iov = { (void *)(uintptr_t)data, size };
    return run_all(queue, &(struct lun_io){ .op = LUN_WRITE, .fua = fua, .offset = offset, .iov = &iov, .iovcnt = 1 });
}

int
lun_copy(struct lun_queue *queue, uint64_t offset, uint64_t from, size_t size)
{
    int result = BOT_EATTENTION;        /* which says that it was not carried out; after anything else it is not sent again */
    assert(from != 0);
    for (int i = 0; i < COPY_ATTENTIONS_MAX && result == BOT_EATTENTION; i++)
        result = run_all(queue, &(struct lun_io){ .op = LUN_WRITE, .once = true, .timeout_ms = LUN_TIMEOUT_MS_DEFAULT,
                                                  .offset = offset, .length = size, .copy_from = from });
    return result;
}

int
lun_flush(struct lun_queue *queue)
{
    return run_all(queue, &(struct lun_io){ .op = LUN_FLUSH });
}

int
lun_unmap(struct lun_queue *queue, uint64_t offset, uint64_t length)
{
    return run_all(queue, &(struct lun_io){ .op = LUN_UNMAP, .offset = offset, .length = length });
}

int
lun_caw(struct lun_queue *queue, uint64_t offset, const void *expected, const void *desired)
{
    size_t size = queue->lun->info.block_bytes;
    struct iovec iov[2] = { { (void *)(uintptr_t)expected, size }, { (void *)(uintptr_t)desired, size } };
    return run_all(queue, &(struct lun_io){ .op = LUN_CAW, .offset = offset, .iov = iov, .iovcnt = 2 });
}

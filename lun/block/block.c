/* SPDX-License-Identifier: GPL-2.0-or-later */
/* See block.h. */
#include "lun/block/block.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lun/backend.h"
#include "lun/engine.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>

#define POLL_NS (20 * NS_PER_MS)
#define ALONE_MS 10

/* --- the engine's callbacks -------------------------------------------------------------------------------------------- */

static void
begin(void *arg, struct lun_io *io)
{
    struct block_queue *q = arg;
    int error = lun_io_check(q->queue.lun, io);
    if (error == 0 && io->op == LUN_UNMAP && !q->queue.lun->info.can_unmap)
        error = -EOPNOTSUPP;
    if (error < 0 || io->op == LUN_NOTHING)
        io->done(io, error);
    else if ((io->op == LUN_READ || io->op == LUN_WRITE) && !io->once)
        block_data_begin(q, io);
    else if (io->op == LUN_FLUSH)
        block_data_begin(q, io);
    else
        block_scsi_begin(q, io);
}

static uint64_t
tick(void *arg, uint64_t now_ns)
{
    struct block_queue *q = arg;
    workers_reap(q->workers);
    workers_reap(q->watcher);
    uint64_t wake = MIN_OF(block_scsi_tick(q, now_ns), block_data_tick(q, now_ns));
    wake = MIN_OF(wake, block_watch_tick(q, now_ns));
    return q->busy > 0 ? MIN_OF(wake, now_ns + POLL_NS) : wake;
}

static bool
busy(void *arg)
{
    return ((const struct block_queue *)arg)->busy > 0;
}

static const struct engine_ops engine_ops = { .begin = begin, .tick = tick, .busy = busy };

/* On a worker. */
static void
finished(void *arg)
{
    engine_wake(((struct block_queue *)arg)->engine);
}

/* --- the lun's operations ------------------------------------------------------------------------------------------------ */

static void
block_submit(struct lun_queue *queue, struct lun_io *io)
{
    engine_submit(((struct block_queue *)queue)->engine, io);
}

static int
block_path_allow(struct lun_queue *queue, unsigned path, bool allow)
{
    struct block_queue *q = (struct block_queue *)queue;
    SCOPED_LOCK(&q->mutex);
    if (path >= q->path_count)
        return -EINVAL;
    q->paths[path].allowed = allow && q->paths[path].up;
    pthread_cond_broadcast(&q->changed);
    return 0;
}

static uint32_t
block_late_keys(struct lun_queue *queue)
{
    return block_path_late_keys((struct block_queue *)queue);
}

static bool
block_has_doubts(struct lun_queue *queue)
{
    const struct block_queue *q = (const struct block_queue *)queue;
    return q->abandoned > 0 || clock_now_ns() < q->lost.until_ns;
}

static void
queue_free(struct block_queue *q)
{
    workers_close(q->workers);
    workers_close(q->watcher);
    path_state_close(q->path_state);
    for (unsigned path = 0; path < q->path_count; path++)
        if (q->paths[path].fd >= 0)
            close(q->paths[path].fd);
    if (q->fd >= 0)
        close(q->fd);
    pthread_cond_destroy(&q->changed);
    pthread_mutex_destroy(&q->mutex);
    free(q);
}

static int
block_watch(struct lun_queue *queue, struct lun_watch *watch)
{
    return engine_watch(((struct block_queue *)queue)->engine, watch);
}

static void
block_queue_close(struct lun_queue *queue)
{
    struct block_queue *q = (struct block_queue *)queue;
    engine_close(q->engine);
    queue_free(q);
}

/*
 * Waits until nothing is under way of another process.  It may have been killed, and the kernel keep its writes for as long as it pleases: they
 * would land over newer ones, or, once a key is registered, though this host was fenced.  An open file lives until the last I/O through it has
 * ended, whatever became of its process, and its locks live as long.
 */
static int
wait_until_alone(const struct block_queue *q)
{
    uint64_t until_ns = clock_now_ns() + q->timeout_ms * NS_PER_MS;
    bool beat = q->copies, data = !beat && strcmp(q->options.role, "data") == 0;       /* a tool is alone beside neither */
    struct flock lock = { .l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = beat, .l_len = beat || data ? 1 : 2 };
    while (fcntl(q->fd, F_OFD_SETLK, &lock) < 0) {
        if (errno != EAGAIN && errno != EACCES)
            return -errno;
        if (clock_now_ns() >= until_ns)
            return -EBUSY;
        clock_sleep_ms(ALONE_MS);
    }
    return 0;
}

static int
open_device(struct block_queue *q)
{
    const struct lun *lun = q->queue.lun;
    q->fd = open(((const struct block_lun *)lun)->node, (lun->read_only ? O_RDONLY : O_RDWR) | O_CLOEXEC | O_DIRECT);
    if (q->fd < 0)
        return errno == ENXIO ? -ENODEV : -errno;
    return q->options.alone && !lun->read_only ? wait_until_alone(q) : 0;
}

static int
open_threads(struct block_queue *q)
{
    /* On NVMe, each lost command keeps its worker until it cannot land. */
    int error = workers_open(BLOCK_WORKERS(q->queue.lun->info.is_nvme ? BLOCK_PATHS_MAX : q->path_count), finished, q, &q->workers);
    if (error == 0)
        error = workers_open(BLOCK_WATCHERS(q->path_count), finished, q, &q->watcher);
    return error < 0 ? error : engine_open(&engine_ops, q, lane_count(q->queue.lun, &q->options), &q->engine);
}

static int
block_queue_open(struct lun *base, const struct lun_queue_options *options, struct lun_queue **ret_queue)
{
    struct block_queue *q = calloc(1, sizeof *q);
    if (!q)
        return -ENOMEM;
    q->queue = (struct lun_queue){ .ops = base->ops, .lun = base };
    q->options = *options;
    q->timeout_ms = options->timeout_ms ? options->timeout_ms : base->timeout_ms;
    q->copies = options->role && strcmp(options->role, "beat") == 0;
    pthread_condattr_t monotonic;
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_mutex_init(&q->mutex, NULL);
    pthread_cond_init(&q->changed, &monotonic);
    pthread_condattr_destroy(&monotonic);
    int error = open_device(q);
    if (error == 0) {
        (void)block_path_set(q, &((const struct block_lun *)base)->found);
        block_watch_first(q);
        error = block_data_open(q);
    }
    if (error == 0)
        error = open_threads(q);
    if (error < 0) {
        queue_free(q);
        return error;
    }
    *ret_queue = &q->queue;
    return 0;
}

/* As the unit says, but not larger than the kernel lets us use. */
static int
look(struct block_lun *lun, struct lun_info *ret_info, char *why, size_t why_size)
{
    struct lun_info info;
    int error = block_find(lun->node, lun->any, &lun->found, why, why_size);
    if (error == 0)
        error = (lun->found.nvme ? block_nvme_look : block_look)(lun, &info, why, why_size);
    if (error < 0)
        return error;
    CLEANUP_CLOSE int fd = open(lun->node, O_RDONLY | O_CLOEXEC);
    uint64_t bytes;
    if (fd < 0 || ioctl(fd, BLKGETSIZE64, &bytes) < 0)
        return lun_why(why, why_size, -errno, "%s: %s", lun->node, strerror(errno));
    info.size_bytes = MIN_OF(info.size_bytes, ROUND_DOWN(bytes, (uint64_t)info.block_bytes));
    *ret_info = info;
    return 0;
}

static int
block_info(struct lun *base, struct lun_info *ret_info)
{
    /* of a copy: queues look at what was found when it was opened */
    const struct block_lun *lun = (const struct block_lun *)base;
    struct block_lun again = { .lun.device = base->device, .node = lun->node, .any = lun->any };
    return look(&again, ret_info, NULL, 0);
}

static void
block_close(struct lun *base)
{
    struct block_lun *lun = (struct block_lun *)base;
    free(lun->node);
    free(lun);
}

static const struct lun_ops block_ops = {
    .name = "block", .info = block_info, .queue_open = block_queue_open, .submit = block_submit, .has_doubts = block_has_doubts,
    .path_allow = block_path_allow, .late_keys = block_late_keys, .watch = block_watch, .queue_close = block_queue_close, .close = block_close,
};

static int
open_node(const char *source, bool any, const struct lun_options *options, struct lun **ret_lun, char *why, size_t why_size)
{
    /* Only here: a LUN that is open keeps following its paths (block_watch.c), and botellad raises an alarm. */
    struct multipath map;
    int error = multipath_read(source, &map, why, why_size);
    if (error < 0 && error != -ENOTBLK)
        return error;
    if (error == 0 && multipath_is_unsafe(&map, why, why_size))
        return BOT_EREFUSED;
    struct block_lun *lun = calloc(1, sizeof *lun);
    if (!lun)
        return -ENOMEM;
    lun_init(&lun->lun, &block_ops, source, options);
    lun->lun.keeps_sessions = true;
    lun->any = any;
    struct stat st;
    lun->lun.device = stat(source, &st) == 0 ? st.st_rdev : 0;
    lun->node = strdup(source);
    error = lun->node ? look(lun, &lun->lun.info, why, why_size) : -ENOMEM;
    if (error < 0) {
        block_close(&lun->lun);
        return error;
    }
    *ret_lun = &lun->lun;
    return 0;
}

int
lun_block_open(const char *source, const struct lun_options *options, struct lun **ret_lun, char *why, size_t why_size)
{
    return open_node(source, false, options, ret_lun, why, why_size);
}

int
lun_block_open_paths(const char *source, const struct lun_options *options, struct lun **ret_luns, unsigned least, unsigned count,
                     char *why, size_t why_size)
{
    struct lun *whole;
    int error = open_node(source, false, options, &whole, why, why_size);   /* refuses what must not be used */
    if (error < 0)
        return error;
    struct block_paths found = ((struct block_lun *)whole)->found;
    lun_close(whole);
    if (found.count < least && !found.nvme)
        error = lun_why(why, why_size, BOT_EREFUSED, "%s has %u path%s, and the probe needs %u that the array takes for different hosts: "
                        "add a path, use an iscsi:// source, or do without (--no-probe --lockop caw --fence pr)", source, found.count,
                        found.count == 1 ? "" : "s", least);
    unsigned opened = 0;
    for (; opened < MIN_OF(count, found.count) && error == 0; opened += error == 0)
        error = open_node(found.nodes[opened], true, options, &ret_luns[opened], why, why_size);
    while (error < 0 && opened > 0)
        lun_close(ret_luns[--opened]);
    return error;
}

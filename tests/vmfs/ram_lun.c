/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/vmfs/ram_lun.h"

#include "base/deferred.h"
#include "base/scope.h"
#include "vmfs/format/format.h"
#include "vmfs/pool.h"

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/queue.h>
#include <time.h>

#define RAM_SECTOR 512u
#define RAM_PAGE   4096u

struct ram_item {
    TAILQ_ENTRY(ram_item) link;
    struct lun_io *io;
};

/* One thread that carries out what was submitted, in order, so that done() never runs within submit. */
struct ram_queue {
    struct lun_queue queue;
    struct ram_lun *ram;
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t cond;
    TAILQ_HEAD(, ram_item) items;
    bool closing;
};

uint64_t
ram_random(uint64_t *seed)
{
    uint64_t z = (*seed += 0x9e3779b97f4a7c15ull);

    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9ull;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebull;
    return z ^ (z >> 31);
}

/* What 'io', a write or an UNMAP, makes of the image. */
static struct ram_write
ram_write_of(const struct lun_io *io)
{
    struct ram_write write = { .offset = io->offset, .size = (uint32_t)io->length, .fua = io->fua };
    size_t at = 0;

    write.data = calloc(1, io->length);
    assert(write.data);
    for (int i = 0; i < io->iovcnt; i++) {
        memcpy(write.data + at, io->iov[i].iov_base, io->iov[i].iov_len);
        at += io->iov[i].iov_len;
    }
    return write;
}

static void
ram_log(struct ram_lun *ram, const struct lun_io *io)
{
    if (ram->log_count == ram->log_room) {
        ram->log_room = ram->log_room ? ram->log_room * 2 : 1024;
        ram->log = realloc(ram->log, ram->log_room * sizeof(*ram->log));
        assert(ram->log);
    }
    ram->log[ram->log_count++] = io->op == LUN_FLUSH ? (struct ram_write){ .flush = true } : ram_write_of(io);
}

static int
ram_transfer(struct ram_lun *ram, struct lun_io *io)
{
    uint8_t *at = ram->image + io->offset;

    if (io->offset > lun_size(&ram->lun) || io->length > lun_size(&ram->lun) - io->offset ||
        io->offset % ram->lun.info.block_bytes || io->length % ram->lun.info.block_bytes)
        return -EINVAL;
    if (ram->unreadable && ram->unreadable >= io->offset && ram->unreadable < io->offset + io->length) {
        if (io->op == LUN_READ)
            return BOT_EMEDIUM;
        ram->unreadable = 0;
    }
    for (int i = 0; i < io->iovcnt; i++) {
        if (io->op == LUN_READ)
            memcpy(io->iov[i].iov_base, at, io->iov[i].iov_len);
        else
            memcpy(at, io->iov[i].iov_base, io->iov[i].iov_len);
        at += io->iov[i].iov_len;
    }
    return (int)io->length;
}

static int
ram_caw(struct ram_lun *ram, struct lun_io *io)
{
    uint8_t *at = ram->image + io->offset;

    if (memcmp(at, io->iov[0].iov_base, ram->lun.info.block_bytes))
        return BOT_EMISCOMPARE;
    memcpy(at, io->iov[1].iov_base, ram->lun.info.block_bytes);
    return (int)ram->lun.info.block_bytes;
}

static int
ram_carry_out(struct ram_lun *ram, struct lun_io *io)
{
    switch (io->op) {
    case LUN_READ:
        ram->reads++;
        return ram_transfer(ram, io);
    case LUN_WRITE:
        ram->writes++;
        if (ram->recording)
            ram_log(ram, io);
        return ram_transfer(ram, io);
    case LUN_FLUSH:
        ram->flushes++;
        if (ram->recording)
            ram_log(ram, io);
        return 0;
    case LUN_UNMAP:
        if (ram->recording)
            ram_log(ram, io);
        memset(ram->image + io->offset, 0, io->length);
        return 0;
    case LUN_CAW:
        return ram_caw(ram, io);
    case LUN_CHECK:
        return 0;
    default:
        return -EOPNOTSUPP;
    }
}

static _Thread_local char this_thread;      /* its address identifies the thread */

static void
ram_call(struct ram_lun *ram, uint64_t offset, bool is_after)
{
    pthread_mutex_lock(&ram->mutex);
    bool counts = ram->calls_after == is_after && (!ram->call_thread || ram->call_thread == &this_thread);
    bool now = counts && ram->call_at && --ram->call_at == 0;
    ram->calling = ram->calling || now;
    pthread_mutex_unlock(&ram->mutex);
    if (!now)
        return;
    ram->call_offset = offset;
    ram->call(ram->call_arg);
    SCOPED_LOCK(&ram->mutex);
    ram->calling = false;
    pthread_cond_broadcast(&ram->called);
}

static void
ram_arm_call(struct ram_lun *ram, const void *thread, bool is_after, uint64_t n, void (*call)(void *arg), void *arg)
{
    SCOPED_LOCK(&ram->mutex);
    while (ram->calling)
        pthread_cond_wait(&ram->called, &ram->mutex);
    ram->call = call;
    ram->call_arg = arg;
    ram->call_at = n;
    ram->call_thread = thread;
    ram->calls_after = is_after;
}

void
ram_lun_call_at(struct ram_lun *ram, uint64_t n, void (*call)(void *arg), void *arg)
{
    ram_arm_call(ram, NULL, false, n, call, arg);
}

void
ram_lun_call_after(struct ram_lun *ram, uint64_t n, void (*call)(void *arg), void *arg)
{
    ram_arm_call(ram, NULL, true, n, call, arg);
}

void
ram_lun_call_in(struct ram_lun *ram, uint64_t n, void (*call)(void *arg), void *arg)
{
    assert(ram->direct);
    ram_arm_call(ram, &this_thread, false, n, call, arg);
}

void
ram_lun_lose(struct ram_lun *ram, enum lun_op op, uint64_t bytes, void (*call)(void *arg), void *arg)
{
    SCOPED_LOCK(&ram->mutex);
    assert(!ram->loses && !ram->lost.data);
    ram->loses = true;
    ram->lose_op = op;
    ram->lose_bytes = bytes;
    ram->lose_call = call;
    ram->lose_arg = arg;
}

uint64_t
ram_lun_land(struct ram_lun *ram)
{
    SCOPED_LOCK(&ram->mutex);
    assert(ram->lost.data);
    memcpy(ram->image + ram->lost.offset, ram->lost.data, ram->lost.size);
    free(ram->lost.data);
    ram->lost.data = NULL;
    return ram->lost.offset;
}

static bool
ram_loses(struct ram_lun *ram, const struct lun_io *io)
{
    if (!ram->loses || io->op != ram->lose_op || (ram->lose_bytes && io->length != ram->lose_bytes))
        return false;

    struct ram_write write = ram_write_of(io);
    if (ram->loses_only_filler && (write.data[0] != VMFS_FILLER_BYTE || memcmp(write.data, write.data + 1, write.size - 1))) {
        free(write.data);
        return false;
    }

    ram->loses = false;
    ram->lost = write;
    ram->lose_call(ram->lose_arg);
    return true;
}

static bool
ram_needs_space(const struct ram_lun *ram, const struct lun_io *io)
{
    for (uint64_t at = io->offset; io->op == LUN_WRITE && at < io->offset + io->length; at += RAM_PAGE)
        if (vmfs_is_zero(ram->image + ROUND_DOWN(at, (uint64_t)RAM_PAGE), RAM_PAGE))
            return true;
    return false;
}

static int
ram_answer(struct ram_lun *ram, struct lun_io *io)
{
    SCOPED_LOCK(&ram->mutex);
    ram->io_count++;
    if (ram_loses(ram, io))
        return BOT_EUNKNOWN;
    if (ram->pool_is_full && ram_needs_space(ram, io))
        return -ENOSPC;
    if (ram->fail_at && (ram->io_count == ram->fail_at || (ram->fail_all_after && ram->io_count > ram->fail_at))) {
        ram->failed_count++;
        if (ram->fail_error == BOT_EUNKNOWN)
            (void)ram_carry_out(ram, io);
        return ram->fail_error;
    }
    return ram_carry_out(ram, io);
}

static int
ram_perform(struct ram_lun *ram, struct lun_io *io)
{
    ram_call(ram, io->offset, false);
    int result = ram_answer(ram, io);
    ram_call(ram, io->offset, true);
    return result;
}

static void *
ram_thread(void *arg)
{
    struct ram_queue *queue = arg;

    pthread_mutex_lock(&queue->mutex);
    for (;;) {
        struct ram_item *item = TAILQ_FIRST(&queue->items);

        if (!item) {
            if (queue->closing)
                break;
            pthread_cond_wait(&queue->cond, &queue->mutex);
            continue;
        }
        TAILQ_REMOVE(&queue->items, item, link);
        pthread_mutex_unlock(&queue->mutex);
        if (queue->ram->delay_us)
            nanosleep(&(struct timespec){ .tv_nsec = queue->ram->delay_us * 1000l }, NULL);
        deferred_begin();
        item->io->done(item->io, ram_perform(queue->ram, item->io));
        deferred_end();
        free(item);
        pthread_mutex_lock(&queue->mutex);
    }
    pthread_mutex_unlock(&queue->mutex);
    return NULL;
}

static _Thread_local uint64_t thread_reads;

uint64_t
ram_lun_thread_reads(void)
{
    return thread_reads;
}

static void
ram_submit(struct lun_queue *base, struct lun_io *io)
{
    struct ram_queue *queue = (struct ram_queue *)base;
    struct ram_item *item;

    thread_reads += io->op == LUN_READ;
    if (io->op == LUN_READ || io->op == LUN_WRITE) {
        io->length = 0;
        for (int i = 0; i < io->iovcnt; i++)
            io->length += io->iov[i].iov_len;
    }
    if (queue->ram->direct) {
        io->done(io, ram_perform(queue->ram, io));
        return;
    }
    item = malloc(sizeof(*item));
    assert(item);
    item->io = io;
    SCOPED_LOCK(&queue->mutex);
    assert(!queue->closing);
    TAILQ_INSERT_TAIL(&queue->items, item, link);
    pthread_cond_signal(&queue->cond);
}

static void
ram_queue_close(struct lun_queue *base)
{
    struct ram_queue *queue = (struct ram_queue *)base;

    pthread_mutex_lock(&queue->mutex);
    queue->closing = true;
    pthread_cond_signal(&queue->cond);
    pthread_mutex_unlock(&queue->mutex);
    pthread_join(queue->thread, NULL);
    pthread_cond_destroy(&queue->cond);
    pthread_mutex_destroy(&queue->mutex);
    free(queue);
}

static int
ram_queue_open(struct lun *lun, const struct lun_queue_options *options, struct lun_queue **ret_queue)
{
    struct ram_queue *queue = calloc(1, sizeof(*queue));

    (void)options;
    assert(queue);
    queue->queue.ops = lun->ops;
    queue->queue.lun = lun;
    queue->ram = (struct ram_lun *)lun;
    pthread_mutex_init(&queue->mutex, NULL);
    pthread_cond_init(&queue->cond, NULL);
    TAILQ_INIT(&queue->items);
    assert(!pthread_create(&queue->thread, NULL, ram_thread, queue));
    *ret_queue = &queue->queue;
    return 0;
}

static int
ram_info(struct lun *lun, struct lun_info *ret_info)
{
    struct ram_lun *ram = (struct ram_lun *)lun;

    SCOPED_LOCK(&ram->mutex);
    *ret_info = lun->info;
    ret_info->size_bytes = ram->size_bytes;
    return 0;
}

static void *
ram_look(void *arg)
{
    struct lun_watch *watch = arg;
    struct pollfd pfd = { .fd = watch->fd, .events = POLLIN };

    for (bool more = true; more;) {
        (void)poll(&pfd, 1, -1);
        deferred_begin();
        more = watch->ready(watch);
        deferred_end();
    }
    return NULL;
}

static int
ram_watch(struct lun_queue *queue, struct lun_watch *watch)
{
    pthread_t thread;

    if (!((struct ram_queue *)queue)->ram->watches)
        return -EOPNOTSUPP;
    assert(!pthread_create(&thread, NULL, ram_look, watch) && !pthread_detach(thread));
    return 0;
}

static const struct lun_ops ram_ops = {
    .name = "ram",
    .watch = ram_watch,
    .info = ram_info,
    .queue_open = ram_queue_open,
    .submit = ram_submit,
    .queue_close = ram_queue_close,
};

static uint8_t *
ram_image_new(uint64_t size)
{
    void *image = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

    assert(image != MAP_FAILED);
    return image;
}

uint8_t *
ram_lun_copy_image(const struct ram_lun *ram)
{
    static const uint8_t zero[RAM_PAGE];
    uint8_t *copy = ram_image_new(ram->size_bytes);

    for (uint64_t at = 0; at < ram->size_bytes; at += RAM_PAGE)
        if (memcmp(ram->image + at, zero, RAM_PAGE))
            memcpy(copy + at, ram->image + at, RAM_PAGE);
    return copy;
}

void
ram_lun_free_image(const struct ram_lun *ram, uint8_t *image)
{
    if (image)
        munmap(image, ram->size_bytes);
}

struct ram_lun *
ram_lun_new(uint64_t size, bool volatile_cache)
{
    struct ram_lun *ram = calloc(1, sizeof(*ram));

    assert(ram);
    ram->image = ram_image_new(size);
    ram->lun.ops = &ram_ops;
    ram->size_bytes = ram->lun.info.size_bytes = size;
    ram->lun.info.block_bytes = RAM_SECTOR;
    ram->lun.info.volatile_cache = volatile_cache;
    ram->lun.info.fua_works = true;
    ram->lun.info.can_caw = true;
    ram->lun.info.can_unmap = true;
    ram->lun.info.path_count = 1;
    pthread_mutex_init(&ram->mutex, NULL);
    pthread_cond_init(&ram->called, NULL);
    return ram;
}

static void
ram_log_clear(struct ram_lun *ram)
{
    for (size_t i = 0; i < ram->log_count; i++)
        free(ram->log[i].data);
    free(ram->log);
    ram->log = NULL;
    ram->log_count = ram->log_room = 0;
}

void
ram_lun_free(struct ram_lun *ram)
{
    if (!ram)
        return;
    ram_log_clear(ram);
    free(ram->lost.data);
    ram_lun_free_image(ram, ram->image);
    pthread_mutex_destroy(&ram->mutex);
    pthread_cond_destroy(&ram->called);
    free(ram);
}

void
ram_lun_grow(struct ram_lun *ram, uint64_t size)
{
    SCOPED_LOCK(&ram->mutex);
    void *image = mremap(ram->image, ram->size_bytes, size, MREMAP_MAYMOVE);

    assert(image != MAP_FAILED);
    ram->image = image;
    ram->size_bytes = size;
}

struct ram_lun *
ram_lun_copy(const struct ram_lun *ram)
{
    struct ram_lun *copy = ram_lun_new(ram->size_bytes, ram->lun.info.volatile_cache);

    ram_lun_free_image(copy, copy->image);
    copy->image = ram_lun_copy_image(ram);
    return copy;
}

size_t
ram_lun_log_count(struct ram_lun *ram)
{
    SCOPED_LOCK(&ram->mutex);
    return ram->log_count;
}

struct ram_lun *
ram_lun_take_log(struct ram_lun *ram)
{
    struct ram_lun *other = calloc(1, sizeof(*other));

    assert(other);
    pthread_mutex_init(&other->mutex, NULL);
    pthread_cond_init(&other->called, NULL);
    other->log = ram->log;
    other->log_count = ram->log_count;
    other->log_room = ram->log_room;
    ram->log = NULL;
    ram->log_count = ram->log_room = 0;
    ram->recording = false;
    return other;
}

void
ram_lun_record(struct ram_lun *ram, bool on)
{
    SCOPED_LOCK(&ram->mutex);
    if (on)
        ram_log_clear(ram);
    ram->recording = on;
}

struct ram_lun *
ram_lun_record_copy(struct ram_lun *ram)
{
    SCOPED_LOCK(&ram->mutex);
    ram_log_clear(ram);
    ram->recording = true;
    return ram_lun_copy(ram);
}

void
ram_lun_fail_at(struct ram_lun *ram, uint64_t n, int error, bool all_after)
{
    SCOPED_LOCK(&ram->mutex);
    ram->io_count = 0;
    ram->fail_at = n;
    ram->fail_error = error;
    ram->fail_all_after = all_after;
    ram->failed_count = 0;
}

void
ram_lun_undo(struct ram_lun *ram, const struct ram_lun *log, size_t count, const uint8_t *before)
{
    for (size_t i = 0; i < MIN_OF(count, log->log_count); i++)
        if (!log->log[i].flush)
            memcpy(ram->image + log->log[i].offset, before + log->log[i].offset, log->log[i].size);
}

/* A write that was not flushed: whole, nothing, or any of its sectors. */
static void
ram_cut_one(const struct ram_write *entry, uint64_t *seed, uint8_t *image)
{
    uint64_t how = ram_random(seed) % 4;

    if (how == 0)
        return;
    if (how == 1) {
        memcpy(image + entry->offset, entry->data, entry->size);
        return;
    }
    for (uint32_t at = 0; at < entry->size; at += RAM_SECTOR)
        if (ram_random(seed) & 1)
            memcpy(image + entry->offset + at, entry->data + at, RAM_SECTOR);
}

void
ram_lun_cut(const struct ram_lun *ram, size_t count, uint64_t seed, bool keep_all, uint8_t *image)
{
    size_t flushed = 0, last = MIN_OF(count + 1, ram->log_count);

    for (size_t i = 0; i < count; i++)
        if (ram->log[i].flush)
            flushed = i + 1;
    for (size_t i = 0; i < last; i++) {
        const struct ram_write *entry = &ram->log[i];

        if (entry->flush)
            continue;
        if (i < flushed || (i < count && (entry->fua || keep_all)))
            memcpy(image + entry->offset, entry->data, entry->size);
        else
            ram_cut_one(entry, &seed, image);
    }
}

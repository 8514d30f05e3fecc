/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The front of lun/ over simulated queues, for those who wait. */
#include "sim/fiber.h"
#include "sim/queue.h"

#include <errno.h>
#include <string.h>

struct queue_waiter {
    struct fiber *fiber;
    bool done;
    int result;
};

static void
queue_waiter_done(struct lun_io *io, int result)
{
    struct queue_waiter *waiter = io->arg;
    waiter->result = result;
    waiter->done = true;
    fiber_wake(waiter->fiber);
}

void
lun_submit(struct lun_queue *queue, struct lun_io *io)
{
    queue->ops->submit(queue, io);
}

int
lun_run(struct lun_queue *queue, struct lun_io *io)
{
    struct queue_waiter waiter = { .fiber = fiber_self() };
    io->done = queue_waiter_done;
    io->arg = &waiter;
    lun_submit(queue, io);
    while (!waiter.done)
        fiber_wait(UINT64_MAX);
    return waiter.result;
}

static int
queue_run_all(struct lun_queue *queue, struct lun_io *io)
{
    int result = lun_run(queue, io);
    return result < 0 ? result : 0;
}

int
lun_read(struct lun_queue *queue, uint64_t offset, void *data, size_t size)
{
    struct iovec iov = { data, size };
    return queue_run_all(queue, &(struct lun_io){ .op = LUN_READ, .offset = offset, .iov = &iov, .iovcnt = 1 });
}

int
lun_write(struct lun_queue *queue, uint64_t offset, const void *data, size_t size, bool fua)
{
    struct iovec iov = { (void *)(uintptr_t)data, size };
    return queue_run_all(queue, &(struct lun_io){ .op = LUN_WRITE, .fua = fua, .offset = offset, .iov = &iov, .iovcnt = 1 });
}

int
lun_flush(struct lun_queue *queue)
{
    return queue_run_all(queue, &(struct lun_io){ .op = LUN_FLUSH });
}

int
lun_caw(struct lun_queue *queue, uint64_t offset, const void *expected, const void *desired)
{
    struct iovec iov[2] = { { (void *)(uintptr_t)expected, SIM_BLOCK }, { (void *)(uintptr_t)desired, SIM_BLOCK } };
    return queue_run_all(queue, &(struct lun_io){ .op = LUN_CAW, .offset = offset, .iov = iov, .iovcnt = 2 });
}

int
lun_queue_open(struct lun *lun, const struct lun_queue_options *options, struct lun_queue **ret_queue)
{
    return lun->ops->queue_open(lun, options, ret_queue);
}

void
lun_queue_close(struct lun_queue *queue)
{
    if (queue)
        queue->ops->queue_close(queue);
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
    return queue->ops->has_doubts(queue);
}

uint32_t
lun_late_keys(struct lun_queue *queue)
{
    return queue->ops->late_keys(queue);
}

int
lun_expel(struct lun *lun, const char *host_id, const struct lun_portals *portals)
{
    (void)lun, (void)portals;       /* all hosts have the same */
    const struct sim_host *self = &sim.hosts[fiber_host()];
    if (!sim.config.can_expel)
        return -EOPNOTSUPP;
    fiber_wait(fiber_now_ns() + sim_between_ns(300, 8000));
    for (unsigned path = 0; path < sim.config.paths; path++)
        if (!self->to_array[path] || !self->from_array[path])
            return -ETIMEDOUT;
    if (!array_is_up())
        return -ETIMEDOUT;
    for (unsigned host = 0; host < sim.config.hosts; host++)
        if (strcmp(sim.hosts[host].id, host_id) == 0) {
            TRACE("expels host %u", host);
            array_expel(host);
        }
    fiber_wait(fiber_now_ns() + sim_between_ns(300, 2000));
    return 0;
}

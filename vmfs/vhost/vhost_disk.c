/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The queues of a disk.
 *
 * The eventfds by which the guest is interrupted and kicks are QEMU's, too, which the guest may have taken over: on the LUN's thread, which
 * all guests need, nothing may wait for them.  So kicks are read with RWF_NOWAIT, and interrupts written through an io_uring: a write that
 * would block does so in a thread of the kernel's.
 */
#include "vmfs/vhost/vhost_private.h"

#include "base/clock.h"
#include "base/scope.h"

#include <errno.h>
#include <string.h>
#include <sys/uio.h>

#define AT_ONCE      8u             /* requests that are looked at before their I/O goes out */
#define RING_ENTRIES 64u
#define AGAIN_MS     10u

static const uint64_t one = 1;

/* --- interrupts --------------------------------------------------------------------------------------------------------------------- */

/* Adds to the eventfd 'fd', under the mutex.  With RWF_NOWAIT that is not done if it is full: then others wait to be seen.  Without, the
 * kernel keeps it until there is room. */
static void
signal_event(struct vhost_disk *disk, int fd, int flags)
{
    struct io_uring_cqe *cqe;
    while (io_uring_peek_cqe(&disk->caller, &cqe) == 0)
        io_uring_cqe_seen(&disk->caller, cqe);
    struct io_uring_sqe *sqe = fd >= 0 ? io_uring_get_sqe(&disk->caller) : NULL;
    if (!sqe)
        return;
    io_uring_prep_write(sqe, fd, &one, sizeof one, 0);
    sqe->rw_flags = flags;
    io_uring_submit(&disk->caller);
}

/* Under the mutex. */
static void
one_less_under_way(struct vhost_queue *queue)
{
    if (--queue->under_way == 0 && queue->stopping)
        pthread_cond_broadcast(&queue->disk->changed);
}

/* Under the mutex: 'request' is nobody's any more. */
static void
let_go(struct vhost_request *request)
{
    request->busy = false;
    one_less_under_way(request->queue);
}

/* Under the mutex. */
static void
call_now(struct vhost_queue *queue)
{
    if (vhost_ring_wants_call(&queue->ring))
        signal_event(queue->disk, queue->call, RWF_NOWAIT);
}

static void
call_after_batch(void *arg)
{
    struct vhost_queue *queue = arg;
    SCOPED_LOCK(&queue->disk->mutex);
    queue->call_deferred = false;
    call_now(queue);
    one_less_under_way(queue);
}

/* Under the mutex: interrupts the guest, once for all that this thread completes in its batch. */
static void
call_guest(struct vhost_queue *queue)
{
    if (queue->call_deferred)
        return;
    queue->call_later = (struct deferred){ .run = call_after_batch, .arg = queue };
    queue->call_deferred = deferred_add(&queue->call_later);
    if (queue->call_deferred)
        queue->under_way++;
    else
        call_now(queue);
}

/* Under the mutex. */
static void
count(struct vhost_disk *disk, const struct vhost_request *request)
{
    if (request->type == VIRTIO_BLK_T_IN) {
        disk->reads++;
        disk->read_ns += clock_now_ns() - request->began_ns;
        disk->read_bytes += request->data_bytes;
    } else if (request->type == VIRTIO_BLK_T_OUT) {
        disk->writes++;
        disk->write_ns += clock_now_ns() - request->began_ns;
        disk->written_bytes += request->data_bytes;
    }
}

void
vhost_request_end(struct vhost_request *request, uint8_t status, uint32_t bytes)
{
    struct vhost_queue *queue = request->queue;
    struct vhost_disk *disk = queue->disk;
    *request->status = status;
    vhost_memory_written(&disk->memory, request->status, 1);
    for (unsigned i = 0; bytes && disk->memory.log && i < request->data_count; i++)
        vhost_memory_written(&disk->memory, request->data[i].iov_base, request->data[i].iov_len);
    SCOPED_LOCK(&disk->mutex);
    if (status == VIRTIO_BLK_S_OK)
        count(disk, request);
    vhost_dirty_mark(&disk->dirty, request->offset, request->changed_bytes);
    vhost_ring_push(&queue->ring, request->head, bytes + 1);
    call_guest(queue);
    let_go(request);
}

void
vhost_request_hold(struct vhost_request *request, int error)
{
    struct vhost_queue *queue = request->queue;
    struct vhost_disk *disk = queue->disk;
    SCOPED_LOCK(&disk->mutex);
    request->held = true;
    queue->held++;
    if (disk->holds)
        disk->holds(disk->arg, error);      /* who has it done again then finds it held */
    let_go(request);
}

/* --- the queue ---------------------------------------------------------------------------------------------------------------------- */

/* Under the mutex: the next request, or NULL. */
static struct vhost_request *
next(struct vhost_queue *queue)
{
    uint16_t head;
    int got = 1;
    if (queue->again_first < queue->again_count)
        head = queue->again[queue->again_first++];
    else
        got = vhost_ring_pop(&queue->ring, &head);
    struct vhost_request *request = got == 1 ? &queue->requests[head] : NULL;
    if (got < 0 || (request && (request->busy || request->held)))
        queue->broken = true;
    if (!request || queue->broken)
        return NULL;
    request->busy = true;
    queue->under_way++;
    return request;
}

static struct vhost_request *
take(struct vhost_queue *queue)
{
    SCOPED_LOCK(&queue->disk->mutex);
    return queue->stopping || queue->broken ? NULL : next(queue);
}

static void
break_queue(struct vhost_request *request)
{
    SCOPED_LOCK(&request->queue->disk->mutex);
    request->queue->broken = true;
    let_go(request);
}

/* True: the queue is to be looked after no longer. */
static bool
is_over(struct vhost_queue *queue)
{
    SCOPED_LOCK(&queue->disk->mutex);
    if (!queue->stopping)
        return false;
    queue->watched = false;
    pthread_cond_broadcast(&queue->disk->changed);
    return true;
}

/* On the LUN's thread.  The kicks are read before the ring is looked at for the last time, so none is missed. */
static bool
on_kick(struct lun_watch *watch)
{
    struct vhost_queue *queue = watch->arg;
    uint64_t kicks;
    struct iovec iov = { &kicks, sizeof kicks };
    (void)!preadv2(watch->fd, &iov, 1, -1, RWF_NOWAIT);
    for (unsigned i = 0; i < AT_ONCE; i++) {
        struct vhost_request *request = take(queue);
        if (request && vhost_request_begin(request))
            break_queue(request);
        else if (!request && (queue->broken || queue->stopping || vhost_ring_rest(&queue->ring)))
            return !is_over(queue);
    }
    pthread_mutex_lock(&queue->disk->mutex);
    signal_event(queue->disk, watch->fd, 0);            /* there is more: others first */
    pthread_mutex_unlock(&queue->disk->mutex);
    return !is_over(queue);
}

static int
make_requests(struct vhost_queue *queue)
{
    unsigned size = queue->ring.size;
    queue->requests = calloc(size, sizeof *queue->requests);
    queue->again = calloc(size, sizeof *queue->again);
    if (!queue->requests || !queue->again)
        return -ENOMEM;
    for (unsigned i = 0; i < size; i++) {
        queue->requests[i].queue = queue;
        queue->requests[i].head = (uint16_t)i;
    }
    return 0;
}

static void
free_requests(struct vhost_queue *queue)
{
    free(queue->requests);
    free(queue->again);
    queue->requests = NULL;
    queue->again = NULL;
}

int
vhost_queue_start(struct vhost_queue *queue)
{
    struct vhost_disk *disk = queue->disk;
    bool has_run = queue->ring.undone->version, is_idle = false;
    int err = make_requests(queue);
    if (!err) {
        queue->ring.memory = &disk->memory;
        queue->again_first = 0;
        queue->again_count = vhost_ring_start(&queue->ring, queue->again);
        is_idle = !queue->again_count && vhost_ring_rest(&queue->ring);
        queue->stopping = queue->broken = false;
        queue->held = 0;
        queue->watch.ready = on_kick;
        queue->watch.arg = queue;
        queue->watched = true;
        err = vmfs_io_watch(disk->vol, &queue->watch);
    }
    queue->runs = !err;
    if (err) {
        free_requests(queue);
        return err;
    }
    SCOPED_LOCK(&disk->mutex);
    /* A daemon may have died between a completion and its interrupt.  If there are requests, the first completion repeats it. */
    if (has_run && is_idle)
        signal_event(disk, queue->call, RWF_NOWAIT);
    signal_event(disk, queue->watch.fd, 0);             /* something may have come before */
    return 0;
}

/* QEMU, too, can read what is written to its eventfd: so it is written until the LUN's thread has seen it. */
void
vhost_queue_stop(struct vhost_queue *queue)
{
    struct vhost_disk *disk = queue->disk;
    if (!queue->runs)
        return;
    pthread_mutex_lock(&disk->mutex);
    queue->stopping = true;
    while (queue->under_way || queue->watched) {
        struct timespec until = clock_monotonic_after_ms(AGAIN_MS);
        if (queue->watched)
            signal_event(disk, queue->watch.fd, 0);
        pthread_cond_timedwait(&disk->changed, &disk->mutex, &until);
    }
    pthread_mutex_unlock(&disk->mutex);
    free_requests(queue);
    queue->runs = false;
}

/* What is on the list already comes first. */
void
vhost_queue_retry(struct vhost_queue *queue)
{
    SCOPED_LOCK(&queue->disk->mutex);
    if (!queue->runs || !queue->held)
        return;
    queue->again_count -= queue->again_first;
    memmove(queue->again, queue->again + queue->again_first, queue->again_count * sizeof *queue->again);
    queue->again_first = 0;
    for (unsigned i = 0; i < queue->ring.size; i++)
        if (queue->requests[i].held) {
            queue->requests[i].held = false;
            queue->again[queue->again_count++] = (uint16_t)i;
        }
    queue->held = 0;
    signal_event(queue->disk, queue->watch.fd, 0);
}

/* --- the disk ------------------------------------------------------------------------------------------------------------------------- */

int
vhost_disk_open(struct vhost_disk *disk)
{
    int err = io_uring_queue_init(RING_ENTRIES, &disk->caller, 0);
    if (err)
        return err;
    pthread_condattr_t attr;
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_mutex_init(&disk->mutex, NULL);
    pthread_cond_init(&disk->changed, &attr);
    pthread_condattr_destroy(&attr);
    for (unsigned i = 0; i < VHOST_QUEUES_MAX; i++) {
        disk->queues[i].disk = disk;
        disk->queues[i].watch.fd = disk->queues[i].call = -1;
    }
    return 0;
}

void
vhost_disk_close(struct vhost_disk *disk)
{
    vhost_dirty_stop(&disk->dirty);
    io_uring_queue_exit(&disk->caller);
    pthread_mutex_destroy(&disk->mutex);
    pthread_cond_destroy(&disk->changed);
}

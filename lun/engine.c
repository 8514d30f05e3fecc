/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * See engine.h.  The thread sleeps in io_uring_enter() only, after polling if that pays (busy_poll.h);
 * a read of the eventfd is always in flight there, so that a
 * submission from another thread wakes it, and the caller's file descriptor (engine_watch()) is polled there, too.  Without
 * io_uring (some distributions and containers forbid it) requests are carried out by system calls on the thread, one by one: slow, but
 * the same order of callbacks.  Such a thread watches nothing for others: they would stand still for as long as a LUN does.
 */
#include "lun/engine.h"

#include "base/clock.h"
#include "base/deferred.h"
#include "base/scope.h"
#include "lun/busy_poll.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <liburing.h>
#include <linux/falloc.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define RING_ENTRIES 256
#define REAP_MAX     8

struct engine {
    const struct engine_ops *ops;
    void *arg;
    pthread_t thread;
    int event_fd;

    pthread_mutex_t mutex;          /* guards the five below */
    struct lun_io *first, *last;    /* submitted, not begun */
    bool signalled;                 /* the eventfd is written and not yet read */
    bool stopping;
    struct lun_watch *watches;      /* new ones */

    bool has_ring;                  /* since it was opened */
    bool may_poll;

    /* the thread's */
    struct io_uring ring;
    struct busy_poll poll;
    uint64_t event_value;
    bool armed;                     /* the read of the eventfd is in flight */
    bool again;                     /* the thread itself has submitted something since it last looked */
    struct lun_watch *unpolled;     /* watches that the ring does not know at the moment */
    unsigned in_flight;             /* requests, without the eventfd's */
    struct engine_request *finished;/* without io_uring: done, done() not yet called; in order */
    struct engine_request **finished_end;
};

static _Thread_local const struct engine *here;    /* whose thread this is */

static struct lun_io *
next_of(const struct lun_io *io)
{
    return io->lun_private[0];
}

void
engine_submit(struct engine *engine, struct lun_io *io)
{
    const uint64_t one = 1;
    io->lun_private[0] = NULL;
    SCOPED_LOCK(&engine->mutex);
    assert(!engine->stopping);
    if (engine->last)
        engine->last->lun_private[0] = io;
    else
        engine->first = io;
    engine->last = io;
    if (here == engine) {
        engine->again = true;
        return;
    }
    /* Under the mutex: once it is let go the request may be done and the engine closed by who waited for it. */
    if (!engine->signalled && write(engine->event_fd, &one, sizeof one) < 0)
        abort();    /* cannot happen: the counter of an eventfd of ours does not overflow */
    engine->signalled = true;
}

void
engine_wake(struct engine *engine)
{
    bool wake;
    {
        SCOPED_LOCK(&engine->mutex);
        wake = !engine->signalled;
        engine->signalled = true;
    }
    uint64_t one = 1;
    if (wake && write(engine->event_fd, &one, sizeof one) < 0)
        abort();    /* cannot happen: as above */
}

int
engine_watch(struct engine *engine, struct lun_watch *watch)
{
    if (!engine->has_ring)
        return -EOPNOTSUPP;
    {
        SCOPED_LOCK(&engine->mutex);
        watch->next = engine->watches;
        engine->watches = watch;
    }
    engine_wake(engine);
    return 0;
}

static struct lun_io *
take_submitted(struct engine *engine, bool *ret_stopping)
{
    SCOPED_LOCK(&engine->mutex);
    struct lun_io *first = engine->first;
    engine->first = engine->last = NULL;
    engine->again = false;
    while (engine->watches) {
        struct lun_watch *watch = engine->watches;
        engine->watches = watch->next;
        watch->next = engine->unpolled;
        engine->unpolled = watch;
    }
    *ret_stopping = engine->stopping;
    return first;
}

/* --- with io_uring ------------------------------------------------------------------------------------------------------ */

static struct io_uring_sqe *
get_sqe(struct engine *engine)
{
    struct io_uring_sqe *sqe = io_uring_get_sqe(&engine->ring);
    while (!sqe) {
        io_uring_submit(&engine->ring);
        sqe = io_uring_get_sqe(&engine->ring);
    }
    return sqe;
}

static void
arm_event(struct engine *engine)
{
    struct io_uring_sqe *sqe = get_sqe(engine);
    io_uring_prep_read(sqe, engine->event_fd, &engine->event_value, sizeof engine->event_value, 0);
    io_uring_sqe_set_data(sqe, NULL);
    engine->armed = true;
}

/* What the ring gives back for a watch is its address and one; requests have even ones. */
static void
poll_watches(struct engine *engine)
{
    for (struct lun_watch *watch = engine->unpolled; watch; watch = watch->next) {
        struct io_uring_sqe *sqe = get_sqe(engine);
        io_uring_prep_poll_add(sqe, watch->fd, POLLIN);
        io_uring_sqe_set_data(sqe, (uint8_t *)watch + 1);
    }
    engine->unpolled = NULL;
}

/* 'watch' has something to read. */
static void
call_watch(struct engine *engine, struct lun_watch *watch)
{
    if (!watch->ready(watch))
        return;
    watch->next = engine->unpolled;
    engine->unpolled = watch;
}

static void
ring_start(struct engine *engine, struct engine_request *r)
{
    struct io_uring_sqe *sqe = get_sqe(engine);
    switch (r->op) {
    case ENGINE_READ:
        io_uring_prep_readv(sqe, r->fd, r->iov, (unsigned)r->iovcnt, r->offset);
        break;
    case ENGINE_WRITE:
        io_uring_prep_writev2(sqe, r->fd, r->iov, (unsigned)r->iovcnt, r->offset, r->durable ? RWF_DSYNC : 0);
        break;
    case ENGINE_SYNC:
        io_uring_prep_fsync(sqe, r->fd, IORING_FSYNC_DATASYNC);
        break;
    case ENGINE_PUNCH:
        io_uring_prep_fallocate(sqe, r->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)r->offset, (off_t)r->length);
        break;
    }
    io_uring_sqe_set_data(sqe, r);
}

/* Only a few at once: what their callers submit now shall not wait for the others. */
static void
ring_reap(struct engine *engine)
{
    struct io_uring_cqe *cqe;
    for (unsigned i = 0; i < REAP_MAX && io_uring_peek_cqe(&engine->ring, &cqe) == 0; i++) {
        struct engine_request *request = io_uring_cqe_get_data(cqe);
        int result = cqe->res;
        io_uring_cqe_seen(&engine->ring, cqe);
        if ((uintptr_t)request & 1) {
            call_watch(engine, (struct lun_watch *)((uint8_t *)request - 1));
            continue;
        }
        if (!request) {
            SCOPED_LOCK(&engine->mutex);
            engine->signalled = false;
            engine->armed = false;
            if (!engine->stopping)      /* nothing may be in flight into our memory at the end */
                arm_event(engine);
            continue;
        }
        assert(engine->in_flight > 0);
        engine->in_flight--;
        request->done(request, result);
    }
}

/* Submits, and polls for a completion until 'until_ns'.  No sched_yield(): on a busy core it costs a whole time slice. */
static bool
ring_poll(struct engine *engine, uint64_t until_ns)
{
    struct io_uring_cqe *cqe;
    io_uring_submit(&engine->ring);
    while (io_uring_peek_cqe(&engine->ring, &cqe) != 0)
        if (clock_now_ns() >= until_ns)
            return false;
    return true;
}

static void
ring_sleep(struct engine *engine, uint64_t timeout_ns)
{
    struct io_uring_cqe *cqe;
    struct __kernel_timespec ts = { .tv_sec = (int64_t)(timeout_ns / NS_PER_S), .tv_nsec = (long long)(timeout_ns % NS_PER_S) };
    /* -ETIME and -EINTR are as good as anything else: we look around again */
    (void)io_uring_submit_and_wait_timeout(&engine->ring, &cqe, 1, timeout_ns == UINT64_MAX ? NULL : &ts, NULL);
}

static void
ring_wait(struct engine *engine, uint64_t now_ns, uint64_t timeout_ns)
{
    uint64_t budget_ns = engine->may_poll ? busy_poll_budget(&engine->poll, timeout_ns) : 0;
    if (!budget_ns || !ring_poll(engine, now_ns + budget_ns))
        ring_sleep(engine, timeout_ns == UINT64_MAX ? timeout_ns : timeout_ns - budget_ns);
    if (timeout_ns)
        busy_poll_note(&engine->poll, clock_now_ns() - now_ns);
}

/* --- without io_uring --------------------------------------------------------------------------------------------------- */

static int
call(const struct engine_request *r)
{
    ssize_t n = -1;
    switch (r->op) {
    case ENGINE_READ:
        n = preadv(r->fd, r->iov, r->iovcnt, (off_t)r->offset);
        break;
    case ENGINE_WRITE:
        n = pwritev2(r->fd, r->iov, r->iovcnt, (off_t)r->offset, r->durable ? RWF_DSYNC : 0);
        break;
    case ENGINE_SYNC:
        n = fdatasync(r->fd);
        break;
    case ENGINE_PUNCH:
        n = fallocate(r->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)r->offset, (off_t)r->length);
        break;
    }
    return n < 0 ? -errno : (int)n;
}

static void
plain_reap(struct engine *engine)
{
    while (engine->finished) {
        struct engine_request *request = engine->finished;
        engine->finished = request->next;
        if (!engine->finished)
            engine->finished_end = &engine->finished;
        engine->in_flight--;
        request->done(request, request->result);
    }
    struct pollfd pfd = { .fd = engine->event_fd, .events = POLLIN };
    SCOPED_LOCK(&engine->mutex);
    if (poll(&pfd, 1, 0) == 1 && read(engine->event_fd, &engine->event_value, sizeof engine->event_value) > 0)
        engine->signalled = false;
}

static void
plain_wait(struct engine *engine, uint64_t timeout_ns)
{
    if (engine->finished)
        return;
    struct pollfd pfd = { .fd = engine->event_fd, .events = POLLIN };
    struct timespec ts = { .tv_sec = (time_t)(timeout_ns / NS_PER_S), .tv_nsec = (long)(timeout_ns % NS_PER_S) };
    (void)ppoll(&pfd, 1, timeout_ns == UINT64_MAX ? NULL : &ts, NULL);
}

/* --- both ---------------------------------------------------------------------------------------------------------------- */

void
engine_start(struct engine *engine, struct engine_request *request)
{
    engine->in_flight++;
    request->next = NULL;
    if (engine->has_ring) {
        ring_start(engine, request);
        return;
    }
    request->result = call(request);
    *engine->finished_end = request;
    engine->finished_end = &request->next;
}

static void *
run(void *arg)
{
    struct engine *engine = arg;
    here = engine;
    if (engine->has_ring)
        arm_event(engine);
    for (;;) {
        bool stopping;
        struct lun_io *io = take_submitted(engine, &stopping);
        if (!io && stopping && engine->in_flight == 0 && !engine->armed && !engine->ops->busy(engine->arg))
            break;
        while (io) {
            struct lun_io *next = next_of(io);
            engine->ops->begin(engine->arg, io);
            io = next;
        }
        uint64_t now = clock_now_ns();
        uint64_t wake_at = engine->ops->tick(engine->arg, now);
        uint64_t wait_ns = wake_at == UINT64_MAX ? UINT64_MAX : wake_at > now ? wake_at - now : 0;
        if (engine->again)
            wait_ns = 0;
        if (engine->has_ring) {
            poll_watches(engine);
            ring_wait(engine, now, wait_ns);
            deferred_begin();
            ring_reap(engine);
            deferred_end();
        } else {
            plain_wait(engine, wait_ns);
            plain_reap(engine);
        }
    }
    return NULL;
}

/* With these flags (Linux 5.19) a completion does not interrupt the thread while it runs or polls. */
static bool
open_ring(struct io_uring *ring)
{
    return io_uring_queue_init(RING_ENTRIES, ring, IORING_SETUP_COOP_TASKRUN | IORING_SETUP_TASKRUN_FLAG) == 0 ||
           io_uring_queue_init(RING_ENTRIES, ring, 0) == 0;
}

int
engine_open(const struct engine_ops *ops, void *arg, struct engine **ret_engine)
{
    struct engine *engine = calloc(1, sizeof *engine);
    if (!engine)
        return -ENOMEM;
    engine->ops = ops;
    engine->arg = arg;
    engine->finished_end = &engine->finished;
    pthread_mutex_init(&engine->mutex, NULL);
    engine->event_fd = eventfd(0, EFD_CLOEXEC);
    int error;
    if (engine->event_fd < 0) {
        error = -errno;
        goto fail_free;
    }
    engine->has_ring = !getenv("BOTELLA_NO_IO_URING") && open_ring(&engine->ring);
    engine->may_poll = !getenv("BOTELLA_NO_POLLING") && sysconf(_SC_NPROCESSORS_ONLN) > 1;

    *ret_engine = engine;   /* before its thread can call anybody */
    sigset_t all, old;      /* signals are for the program's own threads */
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &old);
    error = -pthread_create(&engine->thread, NULL, run, engine);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    if (error < 0)
        goto fail_ring;
    return 0;

fail_ring:
    if (engine->has_ring)
        io_uring_queue_exit(&engine->ring);
    close(engine->event_fd);
    *ret_engine = NULL;
fail_free:
    pthread_mutex_destroy(&engine->mutex);
    free(engine);
    return error;
}

void
engine_close(struct engine *engine)
{
    if (!engine)
        return;
    {
        SCOPED_LOCK(&engine->mutex);
        engine->stopping = true;
    }
    uint64_t one = 1;
    if (write(engine->event_fd, &one, sizeof one) < 0)
        abort();
    pthread_join(engine->thread, NULL);
    if (engine->has_ring)
        io_uring_queue_exit(&engine->ring);
    close(engine->event_fd);
    pthread_mutex_destroy(&engine->mutex);
    free(engine);
}

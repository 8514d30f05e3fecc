/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Looks at the paths from time to time: which ones the multipath device has now, and TEST UNIT READY over each, all at once, as a silent
 * one answers nothing for long.
 *
 *      up ---no answer---> down (PATH_LOST) ---answers---> up (PATH_BACK, not registered: waits for lun_path_allow())
 *                            '--- the multipath device has it no more ---> PATH_REMOVED, its place is free
 *      new in the multipath device ----------------------> PATH_BACK
 *
 * The kernel moves writes to a path that is back, or new, by itself and at once.  If this host is not registered there the
 * array refuses them, which block_data.c tells from being fenced.
 */
#include "lun/block/block.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "lun/backend.h"
#include "lun/block/multipath.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

#define WATCH_NS        (5 * NS_PER_S)
#define WATCH_DOWN_NS   (NS_PER_S / 2)
#define ANSWER_MS       7000        /* the kernel gives it no less */
#define ATTENTIONS_MAX  20

void
block_queue_tell(struct block_queue *q, enum lun_event event, unsigned path)
{
    if (q->options.event)
        q->options.event(q->options.arg, event, path);
    else
        q->writes_lost |= event == LUN_EVENT_WRITES_LOST;
}

void
block_queue_tell_all(struct block_queue *q, unsigned events, unsigned path)
{
    for (unsigned event = 0; events >> event; event++)
        if (events >> event & 1)
            block_queue_tell(q, (enum lun_event)event, path);
}

/* --- one path, on a worker ------------------------------------------------------------------------------------------------- */

/* Opens the node of 'path'; returns -1 if that cannot be done yet. */
static int
open_path(struct block_queue *q, unsigned path)
{
    struct block_path *p = &q->paths[path];
    int fd = open(p->node, (q->queue.lun->read_only ? O_RDONLY : O_RDWR) | O_CLOEXEC | O_NONBLOCK);
    SCOPED_LOCK(&q->mutex);
    p->fd = fd;
    return fd;
}

/* Whether the path answers; 'events' of unit attentions on the way. */
static bool
answers(struct block_queue *q, unsigned path, int fd, dev_t device, unsigned *events)
{
    struct cdb ready = cdb_test_unit_ready();
    if (fd >= 0 && q->queue.lun->info.is_nvme)
        return block_nvme_is_accessible((struct block_lun *)q->queue.lun);
    if (fd < 0 || !block_find_is_running(device))
        return false;
    for (unsigned i = 0; i < ATTENTIONS_MAX; i++) {
        struct scsi_outcome o = block_sg_run(fd, LUN_CHECK, &ready, NULL, ANSWER_MS);
        block_path_heard(q, path, &ready, &o);
        if (o.kind != SCSI_ATTENTION)
            return o.kind != SCSI_LOST && !(o.kind == SCSI_FAILED && o.error == -ENODEV);
        block_path_attention(q, path, &o);
        *events |= o.events;
    }
    return true;
}

static void
test_work(struct worker_job *job)
{
    struct block_test *t = (struct block_test *)job;
    struct block_queue *q = t->queue;
    pthread_mutex_lock(&q->mutex);
    int fd = q->paths[t->path].fd;
    dev_t device = q->paths[t->path].device;
    pthread_mutex_unlock(&q->mutex);
    if (fd < 0)
        fd = open_path(q, t->path);
    if (!answers(q, t->path, fd, device, &t->events)) {
        block_path_note(q, t->path, false);
        return;
    }
    SCOPED_LOCK(&q->mutex);
    struct block_path *p = &q->paths[t->path];
    if (!p->up) {
        p->up = true;
        p->allowed = !q->options.event;     /* who does not listen cannot allow */
        t->events |= 1u << LUN_EVENT_PATH_BACK;
        pthread_cond_broadcast(&q->changed);
    }
}

void
block_watch_first(struct block_queue *q)
{
    for (unsigned path = 0; path < q->path_count; path++) {
        struct block_test t = { .queue = q, .path = path };
        test_work(&t.job);
        q->paths[path].allowed = q->told_up[path] = q->paths[path].up;
    }
}

/* --- on the engine's thread ------------------------------------------------------------------------------------------------ */

/* Tells what has changed. */
static void
test_done(struct worker_job *job)
{
    struct block_test *t = (struct block_test *)job;
    struct block_queue *q = t->queue;
    pthread_mutex_lock(&q->mutex);
    bool is_up = q->paths[t->path].up;
    q->paths[t->path].tested = false;
    pthread_mutex_unlock(&q->mutex);
    unsigned back = t->events & 1u << LUN_EVENT_PATH_BACK;
    if (q->told_up[t->path] && (!is_up || back))
        block_queue_tell(q, LUN_EVENT_PATH_LOST, t->path);
    q->told_up[t->path] = is_up;
    q->busy--;
    block_queue_tell_all(q, is_up ? t->events : t->events & ~back, t->path);
}

static void
test_all(struct block_queue *q)
{
    for (unsigned path = 0; path < BLOCK_PATHS_MAX; path++) {
        pthread_mutex_lock(&q->mutex);
        struct block_path *p = &q->paths[path];
        bool due = path < q->path_count && block_path_is_there(p) && !p->tested;
        p->tested = p->tested || due;
        pthread_mutex_unlock(&q->mutex);
        if (!due)
            continue;
        q->tests[path] = (struct block_test){ .job = { .work = test_work, .done = test_done }, .queue = q, .path = path };
        q->busy++;
        workers_push(q->watcher, &q->tests[path].job);
    }
}

/* It was refused when the LUN was opened, but multipathd may have been reconfigured since.  What fails is tried at the next look. */
static void
end_queueing(const struct block_lun *lun)
{
    if (!lun->lun.read_only && multipath_end_queueing(lun->node) > 0)
        log_warn("%s has lost a path, and would hold writes back past this host's lease: queue_if_no_path is switched off", lun->node);
}

static void
search_work(struct worker_job *job)
{
    struct block_queue *q = CONTAINER_OF(job, struct block_queue, search);
    struct block_paths found;
    end_queueing((const struct block_lun *)q->queue.lun);
    if (block_find(((const struct block_lun *)q->queue.lun)->node, false, &found, NULL, 0) == 0)
        q->removed = block_path_set(q, &found);
}

static void
allow_workers(struct block_queue *q)
{
    pthread_mutex_lock(&q->mutex);
    unsigned paths = q->path_count;
    pthread_mutex_unlock(&q->mutex);
    workers_allow(q->workers, BLOCK_WORKERS(paths));
    workers_allow(q->watcher, BLOCK_WATCHERS(paths));
}

static void
search_done(struct worker_job *job)
{
    struct block_queue *q = CONTAINER_OF(job, struct block_queue, search);
    for (unsigned path = 0; path < BLOCK_PATHS_MAX; path++) {
        if (!(q->removed >> path & 1))
            continue;
        if (q->told_up[path])
            block_queue_tell(q, LUN_EVENT_PATH_LOST, path);
        q->told_up[path] = false;
        block_queue_tell(q, LUN_EVENT_PATH_REMOVED, path);
    }
    q->removed = 0;
    q->searching = false;
    q->busy--;
    allow_workers(q);
    test_all(q);
}

/* Tells of those that commands have found lost, and of the last one; returns whether any is down. */
static bool
tell_lost(struct block_queue *q, uint64_t now_ns)
{
    unsigned up = 0, down = 0;
    pthread_mutex_lock(&q->mutex);
    for (unsigned path = 0; path < q->path_count; path++)
        if (block_path_is_there(&q->paths[path]))
            *(q->paths[path].up ? &up : &down) |= 1u << path;
    pthread_mutex_unlock(&q->mutex);
    for (unsigned path = 0; down >> path; path++) {
        if (!(down >> path & 1) || !q->told_up[path])
            continue;
        q->told_up[path] = false;
        block_queue_tell(q, LUN_EVENT_PATH_LOST, path);
    }
    if (up)
        q->down_since_ns = 0;
    else if (q->down_since_ns == 0)
        q->down_since_ns = now_ns;
    bool gone = q->down_since_ns != 0 && now_ns - q->down_since_ns >= q->timeout_ms * NS_PER_MS;
    if (gone && !q->told_gone)
        block_queue_tell(q, LUN_EVENT_GONE, 0);
    q->told_gone = gone;
    return down != 0;
}

uint64_t
block_watch_tick(struct block_queue *q, uint64_t now_ns)
{
    uint64_t interval_ns = tell_lost(q, now_ns) ? WATCH_DOWN_NS : WATCH_NS;
    q->watch_ns = MIN_OF(q->watch_ns, now_ns + interval_ns);
    if (q->searching)
        return UINT64_MAX;              /* its end wakes us */
    if (now_ns < q->watch_ns)
        return q->watch_ns;
    q->watch_ns = now_ns + interval_ns;
    if (!((const struct block_lun *)q->queue.lun)->found.multipath) {
        test_all(q);
        return q->watch_ns;
    }
    q->search = (struct worker_job){ .work = search_work, .done = search_done };
    q->searching = true;
    q->busy++;
    workers_push(q->watcher, &q->search);
    return q->watch_ns;
}

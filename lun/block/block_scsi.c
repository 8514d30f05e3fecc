/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * I/O that has to be a SCSI command of its own: compare-and-write, reservations, UNMAP, TEST UNIT READY, LUN RESET, and
 * reads and writes with 'once' (the kernel would hide a unit attention).
 *
 *      lun_io --copy--> block_scsi --> worker: path by path --> done() on the engine's thread --> lun_io
 *
 *      outcome         check, PR in            unmap               caw, PR out, RESERVE(6), with 'once'
 *      attention       BOT_EATTENTION          again               BOT_EATTENTION
 *      busy            later                   later               later
 *      standby         next path               next path           next path
 *      shut            any will do             BOT_EATTENTION      later               (it answers, and has yet to be let in)
 *      aborted         again                   again               BOT_EUNKNOWN
 *      lost            next path               BOT_EUNKNOWN        BOT_EUNKNOWN        (the kernel may still deliver it)
 *      too late        BOT_EUNKNOWN if a worker has begun with it, else -ETIMEDOUT; what it was copied to lives on, and so does the
 *                      command, as the kernel lets go of none in less than 7 s (block_path.c).  An UNMAP is never given up
 *
 * REGISTER and CHECK go over every path; one that does not answer is left out, for PATH_BACK will tell.  Before a key is registered all
 * bypasses to the LUN are switched off, as it would let them in (bypass.h).  Who gives up waiting for that is told as long as the kernel has it
 * (lun_late_keys()).
 *
 * Before a compare-and-write a TEST UNIT READY fetches a unit attention, and the registration must be known to stand: the Linux
 * target loses the atomicity of all compare-and-writes after one that it refused (iscsi_guard.c).
 */
#include "lun/block/block.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lun/backend.h"
#include "lun/block/bypass.h"
#include "lun/iov.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define BUSY_FIRST_MS   4
#define BUSY_MAX_MS     100
#define CHUNK_BYTES     (64u << 10)     /* of a READ or WRITE; every host adapter takes as much */
#define UNMAP_BYTES     (1u << 30)      /* of one UNMAP */
#define SCAN_NS         (20 * NS_PER_MS)
#define LATE_NS         NS_PER_S        /* without an answer for so long: others take another path */

struct block_scsi {
    struct worker_job job;          /* first */
    struct block_queue *queue;
    struct lun_io *io;              /* NULL: given up */
    struct block_scsi *next, *prev;
    uint64_t deadline_ns;
    _Atomic bool begun, cancelled;
    uint64_t asked_ns;              /* with the queue's mutex: a command waits for its answer since; 0: none does */
    bool late;                      /* the same: for too long */
    /* the worker's */
    int path;                       /* taken; -1: none */
    bool shut;                      /* none could be, before one is let in */
    enum lun_op op;
    bool once, fua, needs_flush;
    uint64_t offset, length;
    struct lun_pr pr;
    uint64_t *keys;                 /* READ KEYS */
    uint8_t *data;                  /* a copy, in and out */
    size_t data_bytes;
    int result;
    unsigned events, event_path;
};

static uint32_t
left_ms(const struct block_scsi *s)
{
    uint64_t now = clock_now_ns();
    return now < s->deadline_ns ? (uint32_t)((s->deadline_ns - now + NS_PER_MS - 1) / NS_PER_MS) : 0;
}

/* --- paths ------------------------------------------------------------------------------------------------------------- */

static void
give_back_path(struct block_scsi *s)
{
    if (s->path >= 0)
        block_path_give_back(s->queue, (unsigned)s->path);
    s->path = -1;
}

/* Takes the first path to try, or the one after that which it has.  'strict': only one that may carry writes.  False: none. */
static bool
take_path(struct block_scsi *s, bool strict)
{
    int after = s->path;
    enum block_use use = !strict ? BLOCK_ASK : s->op == LUN_UNMAP ? BLOCK_CHANGE_NOW : BLOCK_CHANGE;
    give_back_path(s);
    int path = block_path_take(s->queue, after, use, s->deadline_ns);
    s->shut = path == -EAGAIN;
    s->path = path < 0 ? -1 : path;
    return path >= 0;
}

static bool
take_first_path(struct block_scsi *s, bool strict)
{
    give_back_path(s);
    return take_path(s, strict);
}

/* From here on who asked for it looks at how long it takes (block_scsi_tick()). */
static int
begin_asking(struct block_scsi *s)
{
    SCOPED_LOCK(&s->queue->mutex);
    s->asked_ns = clock_now_ns();
    return s->queue->paths[s->path].fd;
}

static void
end_asking(struct block_scsi *s, bool refused)
{
    SCOPED_LOCK(&s->queue->mutex);
    struct block_path *p = &s->queue->paths[s->path];
    p->late -= s->late;
    s->late = false;
    s->asked_ns = 0;
    if (refused)
        p->key_is_sure = false;
}

/* Runs 'cdb' over the path that was taken and notes what it tells about the path. */
static struct scsi_outcome
run_on(struct block_scsi *s, const struct cdb *cdb, void *data)
{
    struct block_queue *q = s->queue;
    unsigned path = (unsigned)s->path;
    int fd = begin_asking(s);
    struct scsi_outcome o = block_sg_run(fd, s->op, cdb, data, left_ms(s));
    end_asking(s, o.kind == SCSI_FAILED && o.error == BOT_ERESERVED);
    if (o.kind == SCSI_LOST && lun_op_writes(s->op))
        (void)lost_command(&q->lost, block_lost_ms(q), clock_now_ns());
    bool gone = o.kind == SCSI_FAILED && o.error == -ENODEV;
    block_path_note(q, path, o.kind != SCSI_LOST && !gone);
    block_path_heard(q, path, cdb, &o);
    if (o.events) {
        block_path_attention(q, path, &o);
        s->events |= o.events;
        s->event_path = path;
    }
    return o;
}

/* Waits before a retry; false: no time is left. */
static bool
pause_busy(struct block_scsi *s, uint32_t *busy_ms)
{
    *busy_ms = *busy_ms ? MIN_OF(*busy_ms * 2, (uint32_t)BUSY_MAX_MS) : BUSY_FIRST_MS;
    if (left_ms(s) <= *busy_ms)
        return false;
    clock_sleep_ms(*busy_ms);
    return true;
}

enum retry { RETRY_NEVER, RETRY_ENDED, RETRY_ALWAYS };

/* Runs 'cdb' over some path.  'retry': what of an outcome that is not good may be sent again.  Returns bytes or an error. */
static int
run_somewhere(struct block_scsi *s, const struct cdb *cdb, void *data, enum retry retry, bool strict)
{
    uint32_t busy_ms = 0;
    bool taken = take_first_path(s, strict);
    while (taken && left_ms(s) > 0) {
        struct scsi_outcome o = run_on(s, cdb, data);
        switch (o.kind) {
        case SCSI_DONE:
            return (int)o.transferred;
        case SCSI_FAILED:
            if (o.error != -ENODEV)
                return o.error;
            taken = take_path(s, strict);       /* it was not sent */
            break;
        case SCSI_ATTENTION:
            if (retry != RETRY_ENDED)
                return BOT_EATTENTION;
            break;
        case SCSI_BUSY:
            if (s->once || !pause_busy(s, &busy_ms))
                return -EBUSY;
            taken = !strict || take_first_path(s, strict);      /* it may carry nothing any more */
            break;
        case SCSI_STANDBY:
            if (s->once || !pause_busy(s, &busy_ms))
                return -EBUSY;
            taken = take_first_path(s, strict);
            break;
        case SCSI_ABORTED:
            if (retry == RETRY_NEVER || !pause_busy(s, &busy_ms))
                return BOT_EUNKNOWN;
            taken = !strict || take_first_path(s, strict);
            break;
        case SCSI_LOST:
            if (retry != RETRY_ALWAYS)
                return BOT_EUNKNOWN;
            taken = take_path(s, strict);
            break;
        }
    }
    return s->shut ? BOT_EATTENTION : -ETIMEDOUT;
}

/* --- the operations, on a worker --------------------------------------------------------------------------------------- */

/* What an outcome means to who asked for more than one path. */
static int
error_of(const struct scsi_outcome *o)
{
    switch (o->kind) {
    case SCSI_DONE:         return 0;
    case SCSI_FAILED:       return o->error;
    case SCSI_ATTENTION:    return BOT_EATTENTION;
    case SCSI_BUSY:
    case SCSI_STANDBY:      return -EBUSY;
    default:                return BOT_EUNKNOWN;
    }
}

/* A registration that lets writes in.  One of a key that is there does not. */
static bool
lets_in(const struct block_scsi *s)
{
    return s->op == LUN_PR_REGISTER && s->pr.new_key != 0 && s->pr.old_key == 0;
}

/* All queues know of it for as long as the kernel has it. */
static int
begin_opening(struct block_scsi *s, int *ret_number)
{
    *ret_number = lets_in(s) ? block_path_opens(s->queue, (unsigned)s->path) : -1;
    return lets_in(s) && *ret_number < 0 ? *ret_number : 0;
}

/* Over the path that was taken.  -ENODEV: it does not answer, and does not count. */
static int
run_there(struct block_scsi *s, const struct cdb *cdb, void *data)
{
    struct block_queue *q = s->queue;
    uint32_t busy_ms = 0;
    struct scsi_outcome o;
    int opening, error = begin_opening(s, &opening);
    if (error < 0)
        return error;
    do {
        o = run_on(s, cdb, data);
    } while (o.kind == SCSI_BUSY && pause_busy(s, &busy_ms));
    if (opening >= 0)
        block_path_opened(q, opening, o.kind == SCSI_LOST);
    if (o.kind == SCSI_LOST && s->op != LUN_PR_REGISTER)
        return -ENODEV;
    if (o.kind == SCSI_STANDBY && s->op == LUN_CHECK)
        return 0;
    if (o.kind == SCSI_STANDBY && s->op == LUN_PR_REGISTER && s->pr.only_path == 0) {
        block_path_note(q, (unsigned)s->path, false);       /* as one that is down: it is registered when it is back */
        return -ENODEV;
    }
    if (o.kind == SCSI_DONE && s->op == LUN_PR_REGISTER) {
        SCOPED_LOCK(&q->mutex);
        q->paths[s->path].key = s->pr.new_key;
        q->paths[s->path].key_is_sure = true;
        if (s->pr.new_key != 0 || s->pr.only_path == 0)
            q->key = s->pr.new_key;
    }
    return error_of(&o);
}

/* The paths that are up and meant, those that are late with an answer or not. */
static uint32_t
meant_paths(struct block_scsi *s, bool late)
{
    struct block_queue *q = s->queue;
    SCOPED_LOCK(&q->mutex);
    uint32_t meant = 0;
    for (unsigned path = 0; path < q->path_count; path++) {
        const struct block_path *p = &q->paths[path];
        bool named = s->op != LUN_PR_REGISTER || s->pr.only_path == 0 || s->pr.only_path == path + 1;
        if (named && p->up && p->fd >= 0 && (p->late > 0) == late)
            meant |= 1u << path;
    }
    return meant;
}

/* Over every path that answers, or over the one that a REGISTER names; the first error counts.  One that is late with an answer comes last,
 * and is taken for lost if a key could be registered over others. */
static int
run_everywhere(struct block_scsi *s, const struct cdb *cdb, void *data)
{
    if (!take_first_path(s, false))
        return -ETIMEDOUT;
    int result = -ENODEV;
    uint32_t done = 0;
    for (unsigned late = 0; late < 2; late++) {
        uint32_t paths = meant_paths(s, late) & ~done;
        done |= paths;
        for (unsigned path = 0; paths >> path; path++) {
            if (!(paths >> path & 1))
                continue;
            if (late && result == 0 && s->op == LUN_PR_REGISTER && s->pr.new_key != 0) {
                block_path_note(s->queue, path, false);
                continue;
            }
            give_back_path(s);
            int error = left_ms(s) == 0 ? -ETIMEDOUT : block_path_take_this(s->queue, path, s->deadline_ns);
            s->path = error < 0 ? -1 : (int)path;
            if (error == 0)
                error = run_there(s, cdb, data);
            if (error != -ENODEV && (result == -ENODEV || result == 0))
                result = error;
        }
    }
    return result;
}

static int
run_pr_in(struct block_scsi *s)
{
    struct cdb cdb = cdb_pr_in(s->op, CDB_PR_IN_BYTES);
    int n = run_somewhere(s, &cdb, s->data, RETRY_ALWAYS, false);
    s->pr.keys = s->keys;
    return n < 0 ? n : cdb_decode_pr_in(s->op, s->data, (size_t)n, &s->pr);
}

/* Whether a key that this host has registered over the path that was taken may be believed to be there: 0, or an error. */
static int
ask_registration(struct block_scsi *s, uint64_t key)
{
    CLEANUP_FREE uint8_t *data = calloc(1, CDB_PR_IN_BYTES);
    CLEANUP_FREE uint64_t *keys = calloc(LUN_PR_KEYS_MAX, sizeof *keys);
    if (!data || !keys)
        return -ENOMEM;
    struct lun_pr pr = { .keys = keys };
    struct cdb cdb = cdb_pr_in(LUN_PR_READ_RESERVATION, CDB_PR_IN_BYTES);
    struct scsi_outcome o = run_on(s, &cdb, data);
    if (o.kind == SCSI_FAILED && o.error == -EOPNOTSUPP)
        return 0;           /* a unit without persistent reservations has none */
    int error = o.kind == SCSI_DONE ? cdb_decode_pr_in(LUN_PR_READ_RESERVATION, data, o.transferred, &pr) : BOT_EATTENTION;
    if (error < 0 || !pr.held)
        return error;
    if (key == 0)
        return BOT_ERESERVED;
    cdb = cdb_pr_in(LUN_PR_READ_KEYS, CDB_PR_IN_BYTES);
    o = run_on(s, &cdb, data);
    error = o.kind == SCSI_DONE ? cdb_decode_pr_in(LUN_PR_READ_KEYS, data, o.transferred, &pr) : BOT_EATTENTION;
    bool found = false;
    for (uint32_t i = 0; error == 0 && i < pr.key_count && i < LUN_PR_KEYS_MAX; i++)
        found |= keys[i] == key;
    if (error < 0)
        return error;
    SCOPED_LOCK(&s->queue->mutex);
    s->queue->paths[s->path].key_is_sure = found;
    return found ? 0 : BOT_ERESERVED;
}

/* What must be so before a compare-and-write is sent over the path that was taken.  0, or an error: nothing was sent. */
static int
caw_guard(struct block_scsi *s)
{
    struct cdb ready = cdb_test_unit_ready();
    struct block_queue *q = s->queue;
    pthread_mutex_lock(&q->mutex);
    uint64_t key = q->paths[s->path].key;
    bool sure = key && q->paths[s->path].key_is_sure;
    pthread_mutex_unlock(&q->mutex);
    if (!sure) {
        int error = ask_registration(s, key);
        if (error < 0)
            return error;
    }
    struct scsi_outcome o = run_on(s, &ready, NULL);
    int error = error_of(&o);
    return error == BOT_EUNKNOWN ? BOT_EATTENTION : error;      /* nothing was asked to change */
}

static int
run_flush(struct block_scsi *s)
{
    struct cdb flush16 = cdb_synchronize_cache16(), flush10 = cdb_synchronize_cache10();
    int result = run_somewhere(s, &flush16, NULL, RETRY_ALWAYS, true);
    return result == -EOPNOTSUPP ? run_somewhere(s, &flush10, NULL, RETRY_ALWAYS, true) : result;
}

static int
run_caw(struct block_scsi *s)
{
    uint32_t block = s->queue->queue.lun->info.block_bytes, busy_ms = 0;
    struct cdb cdb = cdb_compare_and_write(s->offset / block, block, false);
    for (;;) {
        int error = take_first_path(s, true) ? caw_guard(s) : -ETIMEDOUT;
        if (error == -EBUSY && pause_busy(s, &busy_ms))
            continue;
        if (error == -ENODEV)
            continue;       /* that path is noted as gone: another one */
        if (error == 0 && left_ms(s) == 0)
            error = -ETIMEDOUT;
        if (error < 0)
            return error;
        struct scsi_outcome o = run_on(s, &cdb, s->data);
        if ((o.kind == SCSI_BUSY || o.kind == SCSI_STANDBY) && pause_busy(s, &busy_ms))
            continue;
        if (o.kind == SCSI_FAILED && o.error == -ENODEV)
            continue;
        if (o.kind == SCSI_DONE && s->fua && run_flush(s) < 0)
            return BOT_EUNKNOWN;
        return error_of(&o);
    }
}

static int
run_unmap(struct block_scsi *s)
{
    const struct block_lun *lun = (const struct block_lun *)s->queue->queue.lun;
    uint32_t block = lun->lun.info.block_bytes;
    uint64_t step = MIN_OF((uint64_t)lun->unmap_max_blocks, (uint64_t)UNMAP_BYTES / block);
    struct cdb cdb = cdb_unmap();
    for (uint64_t at = 0, left = s->length / block; left > 0;) {
        uint8_t parameters[CDB_UNMAP_BYTES];
        uint32_t now = (uint32_t)MIN_OF(step, left);
        cdb_unmap_parameters(s->offset / block + at, now, parameters);
        int error = run_somewhere(s, &cdb, parameters, RETRY_ENDED, true);
        if (error < 0)
            return error;
        at += now;
        left -= now;
    }
    return 0;
}

/* READ or WRITE of which the kernel must hide nothing. */
static int
run_transfer(struct block_scsi *s)
{
    uint32_t block = s->queue->queue.lun->info.block_bytes;
    for (uint64_t at = 0; at < s->length;) {
        uint32_t now = (uint32_t)MIN_OF((uint64_t)CHUNK_BYTES, s->length - at);
        uint64_t lba = (s->offset + at) / block;
        struct cdb cdb = s->op == LUN_READ ? cdb_read16(lba, now / block, block) : cdb_write16(lba, now / block, block, s->fua);
        int n = run_somewhere(s, &cdb, s->data + at, RETRY_NEVER, s->op == LUN_WRITE);
        if (n < 0)
            return n;
        if ((uint32_t)n != now)
            return -EIO;
        at += now;
    }
    return s->needs_flush && run_flush(s) < 0 ? BOT_EUNKNOWN : (int)s->length;
}

static int
run_reset(struct block_scsi *s)
{
    if (!take_first_path(s, false))
        return -ETIMEDOUT;
    int error = block_sg_reset(begin_asking(s));
    end_asking(s, false);
    return error == -EIO ? BOT_EUNKNOWN : error;
}

static int
run_other(struct block_scsi *s)
{
    struct cdb cdb;
    switch (s->op) {
    case LUN_RESERVE6:
        cdb = cdb_reserve6();
        break;
    case LUN_RELEASE6:
        cdb = cdb_release6();
        break;
    default:
        cdb = cdb_pr_out(s->op, &s->pr);
        cdb_pr_out_parameters(s->op, &s->pr, s->data);
    }
    if (lets_in(s)) {
        const struct block_lun *lun = (const struct block_lun *)s->queue->queue.lun;
        int error = bypass_off_all(lun->lun.device);
        if (error < 0 || left_ms(s) == 0)
            return error < 0 ? error : -ETIMEDOUT;
    }
    int n = s->op == LUN_PR_REGISTER ? run_everywhere(s, &cdb, s->data) : run_somewhere(s, &cdb, s->data, RETRY_NEVER, false);
    return n < 0 ? n : 0;
}

static int
run_nvme(struct block_scsi *s)
{
    struct iovec iov = { s->data, s->data_bytes };
    const struct lun_io io = { .op = s->op, .fua = s->fua || s->needs_flush, .once = s->once, .offset = s->offset, .length = s->length,
                               .iov = &iov, .pr = &s->pr };
    s->pr.keys = s->keys;
    return block_nvme_run(s->queue, &io, s->deadline_ns);
}

static void
work(struct worker_job *job)
{
    struct block_scsi *s = (struct block_scsi *)job;
    struct cdb ready = cdb_test_unit_ready();
    s->begun = true;
    if (s->cancelled)
        return;
    if (s->queue->queue.lun->info.is_nvme) {
        s->result = run_nvme(s);
        return;
    }
    switch (s->op) {
    case LUN_READ: case LUN_WRITE:
        s->result = run_transfer(s);
        break;
    case LUN_CAW:
        s->result = run_caw(s);
        break;
    case LUN_UNMAP:
        s->result = run_unmap(s);
        break;
    case LUN_CHECK:
        s->result = run_everywhere(s, &ready, NULL);
        break;
    case LUN_PR_READ_KEYS: case LUN_PR_READ_RESERVATION: case LUN_PR_CAPABILITIES:
        s->result = run_pr_in(s);
        break;
    case LUN_RESET:
        s->result = run_reset(s);
        break;
    default:
        s->result = run_other(s);
    }
    give_back_path(s);
}

int
block_scsi_find_key(struct block_queue *q, uint32_t timeout_ms)
{
    CLEANUP_FREE uint8_t *data = calloc(1, CDB_PR_IN_BYTES);
    CLEANUP_FREE uint64_t *keys = calloc(LUN_PR_KEYS_MAX, sizeof *keys);
    struct block_scsi s = { .queue = q, .op = LUN_PR_READ_KEYS, .data = data, .keys = keys, .path = -1,
                            .deadline_ns = clock_now_ns() + timeout_ms * NS_PER_MS };
    int error = !data || !keys ? -ENOMEM : q->queue.lun->info.is_nvme ? run_nvme(&s) : run_pr_in(&s);
    give_back_path(&s);
    if (error < 0)
        return error;
    SCOPED_LOCK(&q->mutex);
    for (uint32_t i = 0; i < s.pr.key_count && i < LUN_PR_KEYS_MAX; i++)
        if (keys[i] == q->key)
            return 1;
    return 0;
}

/* --- on the engine's thread -------------------------------------------------------------------------------------------- */

static void
unlink_scsi(struct block_scsi *s)
{
    *(s->prev ? &s->prev->next : &s->queue->first) = s->next;
    if (s->next)
        s->next->prev = s->prev;
}

/* Brings to the caller what the worker found. */
static void
give_back(struct block_scsi *s)
{
    struct lun_io *io = s->io;
    if (lun_op_is_pr(s->op)) {
        uint64_t *keys = io->pr->keys;
        *io->pr = s->pr;
        io->pr->keys = keys;
        if (s->op == LUN_PR_READ_KEYS && keys && s->result == 0)
            memcpy(keys, s->keys, MIN_OF(s->pr.key_count, (uint32_t)LUN_PR_KEYS_MAX) * sizeof *keys);
    }
    if (s->op == LUN_READ && s->result >= 0)
        iov_copy_in(io->iov, io->iovcnt, 0, s->data, s->length);
}

static void
scsi_done(struct worker_job *job)
{
    struct block_scsi *s = (struct block_scsi *)job;
    struct block_queue *q = s->queue;
    struct lun_io *io = s->io;
    int result = s->result;
    q->busy--;
    q->abandoned -= !io && lun_op_writes(s->op);
    block_queue_tell_all(q, s->events, s->event_path);
    if (io) {
        give_back(s);
        unlink_scsi(s);
    }
    free(s->data);
    free(s->keys);
    free(s);
    if (io)
        io->done(io, result);
}

/* Room for data, with what goes out in it. */
static int
copy_data(struct block_scsi *s, const struct lun_io *io)
{
    bool transfer = s->op == LUN_READ || s->op == LUN_WRITE || s->op == LUN_CAW;
    s->data_bytes = s->op == LUN_CAW ? 2 * io->length : transfer ? io->length :
                    s->op >= LUN_PR_READ_KEYS && s->op <= LUN_PR_CAPABILITIES ? CDB_PR_IN_BYTES : CDB_PR_OUT_BYTES;
    if (posix_memalign((void **)&s->data, 4096, ROUND_UP(s->data_bytes, (size_t)4096)) != 0) {
        s->data = NULL;
        return -ENOMEM;
    }
    memset(s->data, 0, s->data_bytes);
    if (s->op == LUN_WRITE || s->op == LUN_CAW)
        iov_copy_out(io->iov, io->iovcnt, 0, s->data, s->data_bytes);
    s->keys = s->op == LUN_PR_READ_KEYS ? calloc(LUN_PR_KEYS_MAX, sizeof *s->keys) : NULL;
    return s->op == LUN_PR_READ_KEYS && !s->keys ? -ENOMEM : 0;
}

void
block_scsi_begin(struct block_queue *q, struct lun_io *io)
{
    struct block_scsi *s = calloc(1, sizeof *s);
    if (!s) {
        io->done(io, -ENOMEM);
        return;
    }
    s->queue = q;
    s->path = -1;
    s->io = io;
    s->op = io->op;
    s->once = io->once;
    s->needs_flush = block_needs_flush(q, io);
    s->fua = io->fua && !s->needs_flush;
    s->offset = io->offset;
    s->length = io->length;
    s->pr = io->pr && lun_op_is_pr(io->op) ? *io->pr : (struct lun_pr){ 0 };
    s->deadline_ns = clock_now_ns() + (io->timeout_ms ? io->timeout_ms : q->timeout_ms) * NS_PER_MS;
    s->job.work = work;
    s->job.done = scsi_done;
    if (copy_data(s, io) < 0) {
        free(s->data);
        free(s->keys);
        free(s);
        io->done(io, -ENOMEM);
        return;
    }
    s->next = q->first;
    if (q->first)
        q->first->prev = s;
    q->first = s;
    q->busy++;
    workers_push(q->workers, &s->job);
}

/* Its path has not answered for too long, or no longer than who asked waits. */
static void
note_late(struct block_scsi *s, uint64_t now_ns)
{
    SCOPED_LOCK(&s->queue->mutex);
    if (s->asked_ns == 0 || s->late || now_ns < MIN_OF(s->asked_ns + LATE_NS, s->deadline_ns))
        return;
    s->late = true;
    s->queue->paths[s->path].late++;
}

uint64_t
block_scsi_tick(struct block_queue *q, uint64_t now_ns)
{
    for (struct block_scsi *s = q->first, *next; s; s = next) {
        next = s->next;
        note_late(s, now_ns);
        /* The lifetime of a lost UNMAP, for which its space stays unused, begins only when the kernel ends it. */
        if (s->op == LUN_UNMAP || now_ns < s->deadline_ns + SCAN_NS)        /* the worker may be just through with it */
            continue;
        struct lun_io *io = s->io;
        s->cancelled = true;
        int result = s->begun ? BOT_EUNKNOWN : -ETIMEDOUT;
        unlink_scsi(s);
        s->io = NULL;
        q->abandoned += lun_op_writes(s->op);
        io->done(io, result);
    }
    return q->first ? now_ns + SCAN_NS : UINT64_MAX;
}

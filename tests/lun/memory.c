/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * See memory.h.  'current' is what readers see, 'stable' what a crash leaves; between them stands a log of the writes since
 * the last flush.  Both are sparse mappings; 'touched' says which chunks hold anything, so that forks copy little.
 *
 * One mutex for the store: an operation is applied whole under it, so nothing is ever in flight when a preempt returns.
 */
#include "tests/lun/memory.h"

#include "base/scope.h"
#include "lun/backend.h"
#include "lun/engine.h"
#include "lun/iov.h"
#include "lun/emulated/reservation.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#define CHUNK_BYTES (64u << 10)

struct log_entry {
    struct log_entry *next;
    uint64_t offset, length;
    bool durable;                   /* written with fua: a crash never loses it */
    bool zero;                      /* unmap: no data follows */
    uint8_t data[];
};

struct memory_store {
    pthread_mutex_t mutex;          /* guards all of it */
    struct memory_options options;
    uint8_t *current, *stable;      /* the same mapping without a volatile cache */
    uint8_t *touched;               /* a byte per chunk */
    struct log_entry *log, **log_end;
    struct reservation reservation;
    bool aptpl;
    uint64_t id;
    uint64_t changes;
    bool crash_in_write;
    void (*watch)(void *arg, uint64_t number);
    void *watch_arg;
    struct memory_queue *queues;
};

struct memory_lun {
    struct lun lun;
    struct memory_store *store;
    char *host_id;
};

struct memory_queue {
    struct lun_queue queue;
    struct lun_queue_options options;
    struct memory_store *store;
    struct engine *engine;
    struct memory_queue *next;      /* of the store */
    uint64_t nexus;
    struct reservation_view view;
    bool replaced;                  /* by another queue of the same nexus */
};

/* --- the platter ---------------------------------------------------------------------------------------------------------- */

static void
touch(struct memory_store *store, uint64_t offset, uint64_t length)
{
    for (uint64_t chunk = offset / CHUNK_BYTES; chunk <= (offset + length - 1) / CHUNK_BYTES; chunk++)
        store->touched[chunk] = 1;
}

static void
log_clear(struct memory_store *store)
{
    while (store->log) {
        struct log_entry *entry = store->log;
        store->log = entry->next;
        free(entry);
    }
    store->log_end = &store->log;
}

/* Writes 'length' bytes of 'iov' at 'offset'; NULL: zeros. */
static int
put(struct memory_store *store, uint64_t offset, uint64_t length, const struct iovec *iov, int count, bool durable)
{
    uint8_t *at = store->current + offset;
    touch(store, offset, length);
    if (store->options.volatile_cache) {
        struct log_entry *entry = malloc(sizeof *entry + (iov ? length : 0));
        if (!entry)
            return -ENOMEM;
        *entry = (struct log_entry){ .offset = offset, .length = length, .durable = durable, .zero = !iov };
        if (iov)
            iov_copy_out(iov, count, 0, entry->data, length);
        *store->log_end = entry;
        store->log_end = &entry->next;
    }
    if (iov)
        iov_copy_out(iov, count, 0, at, length);
    else
        memset(at, 0, length);
    return 0;
}

static void
flush(struct memory_store *store)
{
    for (const struct log_entry *entry = store->log; entry; entry = entry->next)
        memcpy(store->stable + entry->offset, store->current + entry->offset, entry->length);
    log_clear(store);
}

/* xorshift64* (Vigna, "An experimental exploration of Marsaglia's xorshift generators", 2016) */
static uint64_t
random_next(uint64_t *state)
{
    *state ^= *state >> 12;
    *state ^= *state << 25;
    *state ^= *state >> 27;
    return *state * 0x2545f4914f6cdd1dull;
}

/* Brings those blocks of the log to 'platter' that survive. */
static void
replay_log(const struct memory_store *store, uint8_t *platter, enum memory_crash how, uint64_t seed)
{
    uint64_t random = seed * 0x9e3779b97f4a7c15ull | 1;
    for (const struct log_entry *entry = store->log; entry; entry = entry->next) {
        uint32_t block = store->options.block_bytes;
        for (uint64_t at = 0; at < entry->length; at += block) {
            bool lucky = how == MEMORY_CRASH_KEEP || (how == MEMORY_CRASH_RANDOM && random_next(&random) >> 63);
            if (!lucky && !entry->durable)
                continue;
            if (entry->zero)
                memset(platter + entry->offset + at, 0, block);
            else
                memcpy(platter + entry->offset + at, entry->data + at, block);
        }
    }
}

static void
copy_touched(const struct memory_store *store, uint8_t *to, const uint8_t *from)
{
    for (uint64_t chunk = 0; chunk * CHUNK_BYTES < store->options.size_bytes; chunk++) {
        uint64_t at = chunk * CHUNK_BYTES;
        if (store->touched[chunk])
            memcpy(to + at, from + at, MIN_OF((uint64_t)CHUNK_BYTES, store->options.size_bytes - at));
    }
}

static void
reset_sessions(struct memory_store *store)
{
    struct reservation *r = &store->reservation;
    uint32_t resets = r->resets + 1;
    if (store->aptpl)
        r->reserve6 = r->generation = 0;        /* (SPC-4, 5.13.2) */
    else
        memset(r, 0, sizeof *r);
    r->resets = resets;
}

static void
lose_power(struct memory_store *store, enum memory_crash how, uint64_t seed)
{
    if (store->options.volatile_cache) {
        replay_log(store, store->stable, how, seed);
        log_clear(store);
        copy_touched(store, store->current, store->stable);
    }
    reset_sessions(store);
}

void
memory_store_crash(struct memory_store *store, enum memory_crash how, uint64_t seed)
{
    SCOPED_LOCK(&store->mutex);
    lose_power(store, how, seed);
}

void
memory_store_crash_in_write(struct memory_store *store)
{
    SCOPED_LOCK(&store->mutex);
    assert(store->options.no_fua && store->options.volatile_cache);
    store->crash_in_write = true;
}

static uint8_t *
map_zeros(uint64_t size)
{
    void *p = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    return p == MAP_FAILED ? NULL : p;
}

int
memory_store_create(const struct memory_options *options, struct memory_store **ret_store)
{
    struct memory_store *store = calloc(1, sizeof *store);
    if (!store)
        return -ENOMEM;
    store->options = *options;
    if (!store->options.block_bytes)
        store->options.block_bytes = 512;
    assert(options->size_bytes > 0 && options->size_bytes % store->options.block_bytes == 0);
    pthread_mutex_init(&store->mutex, NULL);
    store->log_end = &store->log;
    store->id = lun_nexus(NULL, NULL);
    store->touched = calloc(options->size_bytes / CHUNK_BYTES + 1, 1);
    store->current = map_zeros(options->size_bytes);
    store->stable = options->volatile_cache ? map_zeros(options->size_bytes) : store->current;
    if (!store->touched || !store->current || !store->stable) {
        memory_store_free(store);
        return -ENOMEM;
    }
    *ret_store = store;
    return 0;
}

void
memory_store_free(struct memory_store *store)
{
    if (!store)
        return;
    assert(!store->queues);
    log_clear(store);
    if (store->stable && store->stable != store->current)
        munmap(store->stable, store->options.size_bytes);
    if (store->current)
        munmap(store->current, store->options.size_bytes);
    free(store->touched);
    pthread_mutex_destroy(&store->mutex);
    free(store);
}

/* The mutex is recursive by hand: a watcher, which is called with it held, may fork. */
static __thread const struct memory_store *watching;

int
memory_store_fork(struct memory_store *store, enum memory_crash how, uint64_t seed, struct memory_store **ret_store)
{
    struct memory_store *copy;
    int error = memory_store_create(&store->options, &copy);
    if (error < 0)
        return error;
    if (watching != store)
        pthread_mutex_lock(&store->mutex);
    memcpy(copy->touched, store->touched, store->options.size_bytes / CHUNK_BYTES + 1);
    copy_touched(store, copy->stable, store->stable);
    replay_log(store, copy->stable, how, seed);
    if (copy->current != copy->stable)
        copy_touched(store, copy->current, copy->stable);
    copy->reservation = store->reservation;
    copy->aptpl = store->aptpl;
    copy->id = store->id;
    if (watching != store)
        pthread_mutex_unlock(&store->mutex);
    reset_sessions(copy);
    *ret_store = copy;
    return 0;
}

void
memory_store_watch(struct memory_store *store, void (*changed)(void *arg, uint64_t number), void *arg)
{
    SCOPED_LOCK(&store->mutex);
    store->watch = changed;
    store->watch_arg = arg;
}

void
memory_store_poke(struct memory_store *store, uint64_t offset, const void *data, size_t size)
{
    SCOPED_LOCK(&store->mutex);
    assert(offset + size <= store->options.size_bytes);
    touch(store, offset, size);
    memcpy(store->current + offset, data, size);
    if (store->stable != store->current)
        memcpy(store->stable + offset, data, size);
}

uint64_t
memory_store_changes(struct memory_store *store)
{
    if (watching == store)
        return store->changes;
    SCOPED_LOCK(&store->mutex);
    return store->changes;
}

/* --- operations ------------------------------------------------------------------------------------------------------------- */

static void
changed(struct memory_store *store)
{
    store->changes++;
    if (!store->watch)
        return;
    watching = store;
    store->watch(store->watch_arg, store->changes);
    watching = NULL;
}

static int
do_caw(struct memory_store *store, const struct lun_io *io)
{
    if (store->options.no_caw)
        return -EOPNOTSUPP;
    if (memcmp(store->current + io->offset, io->iov[0].iov_base, io->length) != 0)
        return BOT_EMISCOMPARE;
    return put(store, io->offset, io->length, &io->iov[1], 1, io->fua);
}

static int
do_reservation(struct memory_queue *q, struct lun_io *io)
{
    struct memory_store *store = q->store;
    struct reservation_victims victims;
    if (store->options.no_aptpl && io->op == LUN_PR_REGISTER && io->pr->aptpl)
        return -EOPNOTSUPP;
    int error = reservation_apply(&store->reservation, q->nexus, io, &victims);
    if (error == 0 && io->op == LUN_PR_REGISTER)
        store->aptpl = io->pr->aptpl;
    if (error == 0 && io->op == LUN_PR_CAPABILITIES) {
        io->pr->aptpl_capable = !store->options.no_aptpl;
        io->pr->aptpl_active = store->aptpl;
    }
    (void)reservation_look(&store->reservation, q->nexus, &q->view);    /* our own doing is no news */
    return error;
}

static int
apply(struct memory_queue *q, struct lun_io *io)
{
    struct memory_store *store = q->store;
    int error = reservation_check(&store->reservation, q->nexus, io->op);
    if (error < 0)
        return error;
    switch (io->op) {
    case LUN_READ:
        iov_copy_in(io->iov, io->iovcnt, 0, store->current + io->offset, io->length);
        return (int)io->length;
    case LUN_WRITE:
        error = put(store, io->offset, io->length, io->iov, io->iovcnt, io->fua && !store->options.no_fua);
        break;
    case LUN_UNMAP:
        error = store->options.no_unmap ? -EOPNOTSUPP : put(store, io->offset, io->length, NULL, 0, false);
        break;
    case LUN_CAW:
        error = do_caw(store, io);
        break;
    case LUN_FLUSH:
        flush(store);
        return 0;
    case LUN_CHECK:
        return 0;
    default:
        return do_reservation(q, io);
    }
    if (error < 0)
        return error;
    changed(store);
    return io->op == LUN_UNMAP ? 0 : (int)io->length;
}

/* Makes a write durable, as lun/ and the kernel do it: again after a unit attention, of which the events are returned. */
static unsigned
flush_behind(struct memory_queue *q)
{
    struct memory_store *store = q->store;
    if (store->crash_in_write)
        lose_power(store, MEMORY_CRASH_DROP, 0);
    store->crash_in_write = false;
    flush(store);
    return reservation_look(&store->reservation, q->nexus, &q->view);
}

static void
begin(void *arg, struct lun_io *io)
{
    struct memory_queue *q = arg;
    int error = lun_io_check(q->queue.lun, io);
    unsigned events = 0;
    if (error == 0 && io->op != LUN_NOTHING) {
        SCOPED_LOCK(&q->store->mutex);
        bool plain = io->op == LUN_READ || io->op == LUN_WRITE || io->op == LUN_FLUSH || io->op == LUN_UNMAP;
        events = reservation_look(&q->store->reservation, q->nexus, &q->view);
        if (q->replaced)
            error = -ENODEV;
        else
            error = events && (io->once || !plain) ? BOT_EATTENTION : apply(q, io);
        if (error >= 0 && io->op == LUN_WRITE && io->fua && q->store->options.no_fua)
            events |= flush_behind(q);
    }
    for (unsigned event = 0; events >> event; event++)
        if ((events >> event & 1) && q->options.event)
            q->options.event(q->options.arg, (enum lun_event)event, 0);
    io->done(io, error);
}

static uint64_t
tick(void *arg, uint64_t now_ns)
{
    (void)arg, (void)now_ns;
    return UINT64_MAX;
}

static bool
busy(void *arg)
{
    (void)arg;
    return false;
}

static const struct engine_ops engine_ops = { .begin = begin, .tick = tick, .busy = busy };

/* --- the lun's operations ----------------------------------------------------------------------------------------------------- */

static void
memory_submit(struct lun_queue *queue, struct lun_io *io)
{
    engine_submit(((struct memory_queue *)queue)->engine, io);
}

static int
memory_path_allow(struct lun_queue *queue, unsigned path, bool allow)
{
    (void)queue, (void)path, (void)allow;
    return 0;
}

static void
end_session(struct memory_store *store, uint64_t nexus)
{
    struct lun_pr nothing = { .new_key = 0 };
    struct lun_io io = { .op = LUN_PR_REGISTER, .pr = &nothing };
    struct reservation_victims victims;
    if (store->options.registrations_end && reservation_apply(&store->reservation, nexus, &io, &victims) < 0)
        assert(store->reservation.reserve6 != 0);       /* another's: then nobody is registered */
    reservation_nexus_lost(&store->reservation, nexus);
}

static void
enter(struct memory_queue *q)
{
    struct memory_store *store = q->store;
    SCOPED_LOCK(&store->mutex);
    for (struct memory_queue *other = store->queues; other; other = other->next)
        if (other->nexus == q->nexus)
            other->replaced = true;
    end_session(store, q->nexus);
    (void)reservation_look(&store->reservation, q->nexus, &q->view);    /* what was before us is no news */
    q->next = store->queues;
    store->queues = q;
}

static void
memory_queue_close(struct lun_queue *queue)
{
    struct memory_queue *q = (struct memory_queue *)queue;
    struct memory_store *store = q->store;
    engine_close(q->engine);
    pthread_mutex_lock(&store->mutex);
    struct memory_queue **at = &store->queues;
    while (*at != q)
        at = &(*at)->next;
    *at = q->next;
    if (!q->replaced)
        end_session(store, q->nexus);
    pthread_mutex_unlock(&store->mutex);
    free(q);
}

static int
memory_queue_open(struct lun *base, const struct lun_queue_options *options, struct lun_queue **ret_queue)
{
    struct memory_lun *lun = (struct memory_lun *)base;
    struct memory_queue *q = calloc(1, sizeof *q);
    if (!q)
        return -ENOMEM;
    q->queue = (struct lun_queue){ .ops = base->ops, .lun = base };
    q->options = *options;
    q->store = lun->store;
    q->nexus = lun_nexus(lun->host_id, options->role);
    int error = engine_open(&engine_ops, q, 1, &q->engine);
    if (error < 0) {
        free(q);
        return error;
    }
    enter(q);
    *ret_queue = &q->queue;
    return 0;
}

static int
memory_info(struct lun *base, struct lun_info *ret_info)
{
    const struct memory_store *store = ((struct memory_lun *)base)->store;
    *ret_info = (struct lun_info){
        .size_bytes = store->options.size_bytes, .block_bytes = store->options.block_bytes,
        .volatile_cache = store->options.volatile_cache, .fua_works = !store->options.no_fua, .can_caw = !store->options.no_caw,
        .can_unmap = !store->options.no_unmap, .reads_zero_after_unmap = !store->options.no_unmap,
        .unmap_granule_bytes = store->options.block_bytes, .transfer_max_bytes = 16u << 20, .path_count = 1,
        .id_length = 6 + sizeof store->id, .id = "memory", .vendor = "memory",
    };
    memcpy(ret_info->id + 6, &store->id, sizeof store->id);
    return 0;
}

static void
memory_close(struct lun *base)
{
    free(((struct memory_lun *)base)->host_id);
    free(base);
}

static const struct lun_ops memory_ops = {
    .name = "memory", .info = memory_info, .queue_open = memory_queue_open, .submit = memory_submit,
    .path_allow = memory_path_allow, .queue_close = memory_queue_close, .close = memory_close,
};

int
memory_lun_open(struct memory_store *store, const struct lun_options *options, struct lun **ret_lun)
{
    static const struct lun_options none;
    struct memory_lun *lun = calloc(1, sizeof *lun);
    if (!lun)
        return -ENOMEM;
    if (!options)
        options = &none;
    lun_init(&lun->lun, &memory_ops, "memory", options);
    lun->store = store;
    lun->host_id = options->host_id ? strdup(options->host_id) : NULL;
    if (options->host_id && !lun->host_id) {
        free(lun);
        return -ENOMEM;
    }
    (void)memory_info(&lun->lun, &lun->lun.info);
    *ret_lun = &lun->lun;
    return 0;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#define SIM_SHIM_KEEP
#include "sim/shim.h"

#include "sim/sim.h"

#include <assert.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define ARENA_BYTES     (640u << 10)
#define WAITERS_MAX     32

/* --- waiting ---------------------------------------------------------------------------------------------------------- */

struct shim_waiter {
    struct fiber *fiber;
    struct shim_waiter *next;
    bool queued;
};

/* A mutex that is handed on in order, and a condition; zero is a good beginning for both. */
struct shim_mutex {
    struct fiber *owner;
    struct shim_waiter *first;
};

struct shim_cond {
    struct shim_waiter *first;
};

_Static_assert(sizeof(struct shim_mutex) <= sizeof(pthread_mutex_t), "a mutex has no room");
_Static_assert(sizeof(struct shim_cond) <= sizeof(pthread_cond_t), "a condition has no room");

static void
waiter_append(struct shim_waiter **at, struct shim_waiter *waiter)
{
    while (*at)
        at = &(*at)->next;
    waiter->next = NULL;
    waiter->queued = true;
    *at = waiter;
}

static void
waiter_remove(struct shim_waiter **at, struct shim_waiter *waiter)
{
    while (*at && *at != waiter)
        at = &(*at)->next;
    if (*at)
        *at = waiter->next;
    waiter->queued = false;
}

int
shim_mutex_init(pthread_mutex_t *mutex, const pthread_mutexattr_t *attributes)
{
    (void)attributes;
    memset(mutex, 0, sizeof *mutex);
    return 0;
}

int
shim_mutex_destroy(pthread_mutex_t *mutex)
{
    assert(!((struct shim_mutex *)(void *)mutex)->owner);
    return 0;
}

/* The processor may be taken away here. */
static void
shim_maybe_pause(void)
{
    if (sim.config.preempt && sim_random(256) < sim.config.preempt)
        fiber_wait(fiber_now_ns() + sim_between_ns(0, 400));
}

int
shim_mutex_lock(pthread_mutex_t *mutex)
{
    struct shim_mutex *m = (struct shim_mutex *)(void *)mutex;
    shim_maybe_pause();
    if (!m->owner) {
        m->owner = fiber_self();
        return 0;
    }
    assert(m->owner != fiber_self());
    struct shim_waiter waiter = { .fiber = fiber_self() };
    waiter_append(&m->first, &waiter);
    while (m->owner != fiber_self())
        fiber_wait(UINT64_MAX);
    return 0;
}

int
shim_mutex_trylock(pthread_mutex_t *mutex)
{
    struct shim_mutex *m = (struct shim_mutex *)(void *)mutex;
    if (m->owner)
        return EBUSY;
    m->owner = fiber_self();
    return 0;
}

int
shim_mutex_unlock(pthread_mutex_t *mutex)
{
    struct shim_mutex *m = (struct shim_mutex *)(void *)mutex;
    assert(m->owner == fiber_self());
    struct shim_waiter *next = m->first;
    m->owner = NULL;
    if (next) {
        waiter_remove(&m->first, next);
        m->owner = next->fiber;
        fiber_wake(next->fiber);
    }
    return 0;
}

int
shim_cond_init(pthread_cond_t *cond, const pthread_condattr_t *attributes)
{
    (void)attributes;
    memset(cond, 0, sizeof *cond);
    return 0;
}

int
shim_cond_destroy(pthread_cond_t *cond)
{
    assert(!((struct shim_cond *)(void *)cond)->first);
    return 0;
}

static int
shim_cond_wait_until(pthread_cond_t *cond, pthread_mutex_t *mutex, uint64_t until_ns)
{
    struct shim_cond *c = (struct shim_cond *)(void *)cond;
    struct shim_waiter waiter = { .fiber = fiber_self() };
    waiter_append(&c->first, &waiter);
    shim_mutex_unlock(mutex);
    while (waiter.queued && fiber_now_ns() < until_ns)
        fiber_wait(until_ns);
    bool late = waiter.queued;
    if (late)
        waiter_remove(&c->first, &waiter);
    shim_mutex_lock(mutex);
    return late ? ETIMEDOUT : 0;
}

int
shim_cond_wait(pthread_cond_t *cond, pthread_mutex_t *mutex)
{
    return shim_cond_wait_until(cond, mutex, UINT64_MAX);
}

int
shim_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex, const struct timespec *until)
{
    const struct sim_host *host = &sim.hosts[fiber_host()];
    uint64_t until_ns = (uint64_t)until->tv_sec * NS_PER_S + (uint64_t)until->tv_nsec, now_ns = sim_local_ns(host);
    uint64_t left_ns = until_ns > now_ns ? until_ns - now_ns : 0;
    return shim_cond_wait_until(cond, mutex, fiber_now_ns() + sim_global_ns(host, left_ns));
}

int
shim_cond_broadcast(pthread_cond_t *cond)
{
    struct shim_cond *c = (struct shim_cond *)(void *)cond;
    while (c->first) {
        struct shim_waiter *waiter = c->first;
        waiter_remove(&c->first, waiter);
        fiber_wake(waiter->fiber);
    }
    return 0;
}

int
shim_thread_create(pthread_t *ret_thread, const pthread_attr_t *attributes, void *(*entry)(void *arg), void *arg)
{
    (void)attributes;
    *ret_thread = (pthread_t)(uintptr_t)fiber_start(fiber_host(), "thread", entry, arg);
    return 0;
}

int
shim_thread_join(pthread_t thread, void **ret_value)
{
    (void)ret_value;
    fiber_join((struct fiber *)(uintptr_t)thread);
    return 0;
}

/* --- time ----------------------------------------------------------------------------------------------------------- */

uint64_t
shim_now_ns(void)
{
    assert(fiber_host() != FIBER_NO_HOST);
    uint64_t now_ns = sim_local_ns(&sim.hosts[fiber_host()]);
    fiber_set_looked(now_ns);
    return now_ns;
}

int
shim_clock_gettime(clockid_t clock, struct timespec *ret_time)
{
    (void)clock;
    uint64_t now_ns = shim_now_ns();
    *ret_time = (struct timespec){ .tv_sec = (time_t)(now_ns / NS_PER_S), .tv_nsec = (long)(now_ns % NS_PER_S) };
    return 0;
}

void
shim_sleep_ms(uint64_t ms)
{
    uint64_t until_ns = fiber_now_ns() + sim_global_ns(&sim.hosts[fiber_host()], ms * NS_PER_MS);
    while (fiber_now_ns() < until_ns)
        fiber_wait(until_ns);
}

/* --- memory, and the rest ----------------------------------------------------------------------------------------------- */

static uint8_t arenas[SIM_VOLUMES_MAX][SIM_HOSTS_MAX][ARENA_BYTES] __attribute__((aligned(4096)));
static size_t arena_used[SIM_VOLUMES_MAX][SIM_HOSTS_MAX];
static bool claimed[SIM_VOLUMES_MAX][SIM_HOSTS_MAX];

#define PLACES_KEPT 16
static struct places {
    uint8_t *memory;
    size_t size;
    bool is_free;
} kept[SIM_VOLUMES_MAX][SIM_HOSTS_MAX][PLACES_KEPT];

void
shim_daemon_begins(unsigned host)
{
    arena_used[fiber_context()][host] = 0;
    memset(kept[fiber_context()][host], 0, sizeof kept[0][0]);
    claimed[fiber_context()][host] = false;
}

static uint8_t *
arena_take(size_t size)
{
    int host = fiber_host();
    assert(host != FIBER_NO_HOST);
    size_t at = (arena_used[fiber_context()][host] + 63) & ~(size_t)63;
    assert(at + size <= ARENA_BYTES);
    arena_used[fiber_context()][host] = at + size;
    return &arenas[fiber_context()][host][at];
}

void *
shim_alloc(size_t size)
{
    return memset(arena_take(size), 0, size);
}

void
shim_free(void *memory)
{
    for (unsigned i = 0; memory && i < PLACES_KEPT; i++)
        kept[fiber_context()][fiber_host()][i].is_free |= kept[fiber_context()][fiber_host()][i].memory == memory;
}

static uint8_t *
places_take(size_t size)
{
    struct places *all = kept[fiber_context()][fiber_host()];
    for (struct places *one = all; one < all + PLACES_KEPT; one++)
        if (!one->memory || (one->is_free && one->size == size)) {
            *one = (struct places){ one->memory ? one->memory : arena_take(size), size, false };
            return one->memory;
        }
    return arena_take(size);
}

void *
shim_alloc_places(size_t size)
{
    uint8_t *places = places_take(size);
    assert(size % LOCK_PLACE_BYTES == 0);
    for (size_t at = 0; at < size; at += LOCK_PLACE_BYTES)
        memset(places + at, 0, SIM_BLOCK);
    return places;
}

ssize_t
shim_getrandom(void *to, size_t size, unsigned flags)
{
    (void)flags;
    for (size_t i = 0; i < size; i++)
        ((uint8_t *)to)[i] = (uint8_t)sim_random(256);
    return (ssize_t)size;
}

int
shim_socket(int domain, int type, int protocol)
{
    (void)domain, (void)type, (void)protocol;
    return 1000 + fiber_host();
}

int
shim_bind(int fd, const struct sockaddr *address, socklen_t size)
{
    (void)address, (void)size;
    if (claimed[fiber_context()][fd - 1000]) {
        errno = EADDRINUSE;
        return -1;
    }
    claimed[fiber_context()][fd - 1000] = true;
    return 0;
}

int
shim_close(int fd)
{
    claimed[fiber_context()][fd - 1000] = false;
    return 0;
}

void
shim_log(int level, const char *format, ...)
{
    (void)level;
    if (!sim.tracing)
        return;
    char line[512];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    sim_trace("says: %s", line);
}

/* An assertion of the real code that does not hold is a broken promise like others. */
void __assert_fail(const char *what, const char *file, unsigned line, const char *function) __attribute__((noreturn));
void
__assert_fail(const char *what, const char *file, unsigned line, const char *function)
{
    if (!fiber_self()) {
        fprintf(stderr, "seed %llu: %s:%u: %s: %s\n", (unsigned long long)sim.seed, file, line, function, what);
        abort();
    }
    sim_fail("%s:%u: %s(): assertion '%s' does not hold", file, line, function, what);
    fiber_give_up();
}

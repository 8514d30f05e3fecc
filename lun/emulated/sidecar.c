/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "lun/emulated/sidecar.h"

#include "base/clock.h"
#include "base/scope.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define SIDECAR_MAGIC   0x316364734c746f42ull   /* "BotLsdc1" */
#define SESSIONS_MAX    256

/* Somebody is frozen if he was seen at the same place, having not moved, in looks that were never further apart than this, for
 * SIDECAR_PATIENCE_MS: after a longer gap it may have been ourselves, or the machine. */
#define LOOKS_APART_MS  500

/* OFD locks on the data file */
#define LOCK_STATE      ((off_t)1 << 61)
#define LOCK_LIVE       (LOCK_STATE + 4096)     /* + session */

struct session {
    uint64_t nexus;                 /* 0: never used */
    uint64_t serial;                /* of this session; whoever finds another one here was replaced */
    int32_t pid;
    uint32_t spare;
    uint64_t started;               /* start time of the process: a pid alone may be somebody else's by now */
    _Atomic uint32_t writing;       /* writes in flight */
    _Atomic uint32_t caw_count;     /* of the times it has marked a block, see below */
    _Atomic uint64_t version;       /* all writes in flight were allowed by this version of the state, or a later one */
    _Atomic uint64_t caw_offset;    /* locked for compare-and-write, or UINT64_MAX */
};

struct shared {
    uint64_t magic;
    char boot_id[40];
    uint64_t serials;               /* last given to a session */
    _Atomic uint64_t version;
    _Atomic int32_t holder_pid;     /* of the STATE lock */
    _Atomic uint32_t holder_count;  /* of the times it was taken */
    _Atomic uint64_t holder_started;
    struct session sessions[SESSIONS_MAX];
    struct reservation copies[2];
};

/* How long another process has been seen standing still. */
struct stillness {
    uint32_t count;                 /* what it counts up when it moves */
    uint64_t since_ns, looked_ns;   /* 0: not seen */
};

struct sidecar {
    int data_fd;
    struct shared *shared;
    unsigned index;                 /* our session */
    uint64_t nexus, serial, started;
    uint64_t version;               /* as of which 'view' and 'verdicts' are */
    struct reservation_view view;
    unsigned events;                /* seen, not yet told */
    int verdicts[LUN_RESET + 1];    /* reservation_check() of each operation */
    struct stillness caws[SESSIONS_MAX];    /* at the block that we wait for */
};

/* --- locks and processes ---------------------------------------------------------------------------------------------------- */

static int
lock_at(int fd, off_t offset, short type)
{
    struct flock lock = { .l_type = type, .l_whence = SEEK_SET, .l_start = offset, .l_len = 1 };
    return fcntl(fd, F_OFD_SETLK, &lock) < 0 ? -errno : 0;
}

/* Whether somebody else's open file has the lock. */
static bool
is_locked(int fd, off_t offset)
{
    struct flock lock = { .l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = offset, .l_len = 1 };
    return fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

/* Returns the start time of process 'pid' in clock ticks since boot (field 22 of /proc/PID/stat), 0 if it is not there. */
static uint64_t
process_started(pid_t pid)
{
    char path[40], text[1024];
    snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t n = fd < 0 ? -1 : read(fd, text, sizeof text - 1);
    if (n <= 0)
        return 0;
    text[n] = '\0';
    char *field = strrchr(text, ')');
    for (int i = 2; field && i < 22; i++)
        field = strchr(field + 1, ' ');
    return field ? strtoull(field + 1, NULL, 10) : 0;
}

/* Kills 'pid' if it is still the process that started at 'started'; never ourselves. */
static void
kill_process(pid_t pid, uint64_t started)
{
    if (pid <= 0 || pid == getpid())
        return;
    CLEANUP_CLOSE int pidfd = (int)syscall(SYS_pidfd_open, pid, 0);
    if (pidfd >= 0 && process_started(pid) == started)
        (void)syscall(SYS_pidfd_send_signal, pidfd, SIGKILL, NULL, 0);
}

/* Looks once more at who counts 'count'.  Returns whether he is frozen; then it begins anew. */
static bool
stands_still(struct stillness *stillness, uint32_t count, uint64_t now_ns)
{
    bool same = stillness->looked_ns && stillness->count == count &&
                now_ns - stillness->looked_ns <= LOOKS_APART_MS * NS_PER_MS;
    stillness->looked_ns = now_ns;
    if (same && now_ns - stillness->since_ns < SIDECAR_PATIENCE_MS * NS_PER_MS)
        return false;
    stillness->count = count;
    stillness->since_ns = now_ns;
    return same;
}

/* The STATE lock is held for microseconds; who holds it longer is frozen. */
static void
state_lock(struct sidecar *s)
{
    struct stillness holder = { .count = 0 };
    while (lock_at(s->data_fd, LOCK_STATE, F_WRLCK) < 0) {
        struct timespec ts = { .tv_nsec = 50000 };
        nanosleep(&ts, NULL);
        if (stands_still(&holder, atomic_load(&s->shared->holder_count), clock_now_ns()))
            kill_process(atomic_load(&s->shared->holder_pid), atomic_load(&s->shared->holder_started));
    }
    atomic_fetch_add(&s->shared->holder_count, 1);
    atomic_store(&s->shared->holder_started, s->started);
    atomic_store(&s->shared->holder_pid, getpid());
}

static void
state_unlock(struct sidecar *s)
{
    atomic_store(&s->shared->holder_pid, 0);
    (void)lock_at(s->data_fd, LOCK_STATE, F_UNLCK);
}

/* --- the versioned state ------------------------------------------------------------------------------------------------------ */

static struct reservation *
valid_copy(struct shared *shared, uint64_t version)
{
    return &shared->copies[version & 1];
}

/* Under the STATE lock: the copy to change, made equal to the valid one. */
static struct reservation *
change_begin(struct shared *shared)
{
    uint64_t version = atomic_load(&shared->version);
    struct reservation *copy = valid_copy(shared, version + 1);
    *copy = *valid_copy(shared, version);
    return copy;
}

static void
change_end(struct shared *shared)
{
    atomic_fetch_add(&shared->version, 1);
}

/* Brings view and verdicts up to the state now; under the STATE lock, so that the copy stands still. */
static void
look_locked(struct sidecar *s, bool own_change)
{
    uint64_t version = atomic_load(&s->shared->version);
    const struct reservation *r = valid_copy(s->shared, version);
    unsigned events = reservation_look(r, s->nexus, &s->view);
    s->events |= own_change ? 0 : events;
    for (int op = 0; op <= LUN_RESET; op++)
        s->verdicts[op] = reservation_check(r, s->nexus, (enum lun_op)op);
    s->version = version;
}

static void
look(struct sidecar *s)
{
    if (atomic_load(&s->shared->version) == s->version)
        return;
    state_lock(s);
    look_locked(s, false);
    state_unlock(s);
}

/* A RESERVE(6) ends with its holder's session. */
static void
reap_reserve6(struct sidecar *s)
{
    state_lock(s);
    uint64_t holder = valid_copy(s->shared, atomic_load(&s->shared->version))->reserve6;
    bool alive = false;
    for (unsigned i = 0; i < SESSIONS_MAX && holder; i++)
        alive |= s->shared->sessions[i].nexus == holder && (i == s->index || is_locked(s->data_fd, LOCK_LIVE + i));
    if (holder && !alive) {
        reservation_nexus_lost(change_begin(s->shared), holder);
        change_end(s->shared);
        look_locked(s, false);
    }
    state_unlock(s);
}

int
sidecar_check(struct sidecar *s, enum lun_op op, unsigned *ret_events)
{
    look(s);
    if (s->verdicts[op] == BOT_ERESERVED && s->verdicts[LUN_CHECK] == BOT_ERESERVED)
        reap_reserve6(s);
    *ret_events = s->events;
    s->events = 0;
    if (s->shared->sessions[s->index].serial != s->serial)
        return -ENODEV;
    return s->verdicts[op];
}

int
sidecar_write_begin(struct sidecar *s, enum lun_op op, unsigned *ret_events)
{
    struct session *session = &s->shared->sessions[s->index];
    *ret_events = 0;
    uint32_t before = atomic_fetch_add(&session->writing, 1);
    uint64_t version = atomic_load(&s->shared->version);
    int error;
    if (before == 0) {
        error = sidecar_check(s, op, ret_events);
        atomic_store(&session->version, s->version);
    } else if (version == atomic_load(&session->version)) {
        error = s->verdicts[op];    /* as of 'version': nobody has looked since */
    } else {
        error = -EAGAIN;            /* somebody may be waiting for our writes to end */
    }
    if (error < 0)
        atomic_fetch_sub(&session->writing, 1);
    return error;
}

void
sidecar_write_end(struct sidecar *s)
{
    uint32_t before = atomic_fetch_sub(&s->shared->sessions[s->index].writing, 1);
    assert(before > 0);
}

int
sidecar_apply(struct sidecar *s, struct lun_io *io, struct reservation_victims *ret_victims)
{
    look(s);
    if (s->verdicts[LUN_CHECK] == BOT_ERESERVED)
        reap_reserve6(s);
    state_lock(s);
    int error = reservation_apply(change_begin(s->shared), s->nexus, io, ret_victims);
    if (error == 0)
        change_end(s->shared);
    look_locked(s, true);
    state_unlock(s);
    return error;
}

/* --- waiting for others ---------------------------------------------------------------------------------------------------------- */

static bool
is_victim(const struct reservation_victims *victims, uint64_t nexus)
{
    for (unsigned i = 0; i < victims->count; i++)
        if (victims->nexuses[i] == nexus)
            return true;
    return victims->all;
}

/* Nothing that 'session' began before 'version' is still in flight. */
static bool
has_let_go(struct sidecar *s, unsigned index, uint64_t version)
{
    struct session *session = &s->shared->sessions[index];
    return atomic_load(&session->writing) == 0 || atomic_load(&session->version) >= version ||
           !is_locked(s->data_fd, LOCK_LIVE + index);
}

void
sidecar_drain_begin(struct sidecar *s, struct sidecar_drain *drain, uint64_t now_ns)
{
    drain->version = s->version;
    drain->deadline_ns = now_ns + SIDECAR_PATIENCE_MS * NS_PER_MS;
}

bool
sidecar_drain_poll(struct sidecar *s, struct sidecar_drain *drain, uint64_t now_ns)
{
    bool done = true, late = now_ns >= drain->deadline_ns;
    for (unsigned i = 0; i < SESSIONS_MAX; i++) {
        struct session *session = &s->shared->sessions[i];
        if (i == s->index || session->nexus == 0 || session->nexus == s->nexus)
            continue;
        if (!is_victim(&drain->victims, session->nexus) || has_let_go(s, i, drain->version))
            continue;
        done = false;
        if (late)
            kill_process(session->pid, session->started);
    }
    if (late)
        drain->deadline_ns = now_ns + 100 * NS_PER_MS;
    return done;
}

void
sidecar_caw_mark(struct sidecar *s, uint64_t offset)
{
    struct session *session = &s->shared->sessions[s->index];
    atomic_fetch_add(&session->caw_count, 1);
    atomic_store(&session->caw_offset, offset);
}

void
sidecar_caw_break(struct sidecar *s, uint64_t offset, uint64_t now_ns)
{
    for (unsigned i = 0; i < SESSIONS_MAX; i++) {
        struct session *session = &s->shared->sessions[i];
        bool there = i != s->index && session->nexus && atomic_load(&session->caw_offset) == offset;
        if (!there)
            s->caws[i].looked_ns = 0;
        else if (stands_still(&s->caws[i], atomic_load(&session->caw_count), now_ns) && is_locked(s->data_fd, LOCK_LIVE + i))
            kill_process(session->pid, session->started);
    }
}

/* --- joining and leaving --------------------------------------------------------------------------------------------------------- */

static void
read_boot_id(char *to, size_t size)
{
    CLEANUP_CLOSE int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
    ssize_t n = fd < 0 ? 0 : read(fd, to, size - 1);
    memset(to + (n > 0 ? n : 0), 0, size - (size_t)(n > 0 ? n : 0));
}

/* Under the STATE lock: a new file, or one from before the machine was restarted, becomes that of an array just switched
 * on. */
static void
prepare_locked(struct shared *shared)
{
    char boot_id[sizeof shared->boot_id];
    read_boot_id(boot_id, sizeof boot_id);
    if (shared->magic == SIDECAR_MAGIC && memcmp(shared->boot_id, boot_id, sizeof boot_id) == 0)
        return;
    uint64_t version = atomic_load(&shared->version);
    memset(shared, 0, sizeof *shared);
    atomic_store(&shared->version, version + 2);
    memcpy(shared->boot_id, boot_id, sizeof boot_id);
    shared->magic = SIDECAR_MAGIC;
}

/* Under the STATE lock: replaces sessions of our nexus.  Returns false if one of them still has writes in flight. */
static bool
replace_locked(struct sidecar *s, bool late)
{
    bool done = true;
    for (unsigned i = 0; i < SESSIONS_MAX; i++) {
        struct session *session = &s->shared->sessions[i];
        if (session->nexus != s->nexus)
            continue;
        session->serial = 0;        /* its next check fails */
        if (atomic_load(&session->writing) > 0 && is_locked(s->data_fd, LOCK_LIVE + i)) {
            done = false;
            if (late)
                kill_process(session->pid, session->started);
        }
    }
    if (done) {
        reservation_nexus_lost(change_begin(s->shared), s->nexus);
        change_end(s->shared);      /* also makes the old session look */
    }
    return done;
}

/* Under the STATE lock: takes a session whose owner is dead. */
static int
take_session_locked(struct sidecar *s)
{
    for (unsigned i = 0; i < SESSIONS_MAX; i++) {
        if (lock_at(s->data_fd, LOCK_LIVE + i, F_WRLCK) < 0)
            continue;
        struct session *session = &s->shared->sessions[i];
        session->nexus = s->nexus;
        session->serial = s->serial = ++s->shared->serials;
        session->pid = getpid();
        session->started = s->started;
        atomic_store(&session->writing, 0);
        atomic_store(&session->version, 0);
        atomic_store(&session->caw_offset, UINT64_MAX);
        s->index = i;
        const struct reservation *r = valid_copy(s->shared, atomic_load(&s->shared->version));
        (void)reservation_look(r, s->nexus, &s->view);      /* what was before us is no news */
        look_locked(s, true);
        return 0;
    }
    return -EUSERS;
}

static int
join(struct sidecar *s)
{
    uint64_t deadline = clock_now_ns() + SIDECAR_PATIENCE_MS * NS_PER_MS;
    for (;;) {
        state_lock(s);
        prepare_locked(s->shared);
        atomic_store(&s->shared->holder_started, s->started);
        atomic_store(&s->shared->holder_pid, getpid());
        bool late = clock_now_ns() >= deadline;
        bool replaced = replace_locked(s, late);
        int error = replaced ? take_session_locked(s) : late ? -EBUSY : 0;
        state_unlock(s);
        if (replaced || (error < 0 && clock_now_ns() >= deadline + SIDECAR_PATIENCE_MS * NS_PER_MS))
            return error;
        clock_sleep_ms(5);
    }
}

int
sidecar_open(const char *path, int data_fd, uint64_t nexus, struct sidecar **ret_sidecar)
{
    struct sidecar *s = calloc(1, sizeof *s);
    if (!s)
        return -ENOMEM;
    s->data_fd = data_fd;
    s->nexus = nexus;
    s->started = process_started(getpid());
    char *real = realpath(path, NULL), *name = NULL;
    int error = -ENOENT, fd = -1;
    if (!real || asprintf(&name, "%s.botella-pr", real) < 0)
        goto fail;
    fd = open(name, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0 || ftruncate(fd, sizeof *s->shared) < 0) {
        error = -errno;
        goto fail;
    }
    s->shared = mmap(NULL, sizeof *s->shared, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (s->shared == MAP_FAILED) {
        s->shared = NULL;
        error = -errno;
        goto fail;
    }
    error = join(s);
    if (error < 0)
        goto fail;
    close(fd);
    free(name);
    free(real);
    *ret_sidecar = s;
    return 0;

fail:
    if (s->shared)
        munmap(s->shared, sizeof *s->shared);
    if (fd >= 0)
        close(fd);
    free(name);
    free(real);
    free(s);
    return error;
}

void
sidecar_close(struct sidecar *s)
{
    if (!s)
        return;
    state_lock(s);
    struct session *session = &s->shared->sessions[s->index];
    if (session->serial == s->serial) {
        session->nexus = 0;
        session->serial = 0;
        reservation_nexus_lost(change_begin(s->shared), s->nexus);
        change_end(s->shared);
    }
    (void)lock_at(s->data_fd, LOCK_LIVE + s->index, F_UNLCK);
    state_unlock(s);
    munmap(s->shared, sizeof *s->shared);
    free(s);
}

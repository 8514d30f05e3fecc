/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/meta/flush.h"

#include "base/scope.h"
#include "vmfs/core.h"

#include <assert.h>
#include <errno.h>
#include <semaphore.h>
#include <stdlib.h>

struct vmfs_flusher {
    struct vmfs_volume *vol;
    pthread_mutex_t mutex;
    struct lun_io io;                       /* one at a time */
    uint64_t begun, good;                   /* so many: the one under way, if any, is the last of them; the last that was good */
    struct vmfs_flush *served, *waiting;    /* by it; for the next one */
    struct vmfs_unflushed forgotten;        /* files of which nothing is known any more, or that a daemon before has written */
};

int
vmfs_flusher_open(struct vmfs_volume *vol)
{
    vol->flusher = calloc(1, sizeof *vol->flusher);
    if (!vol->flusher)
        return -ENOMEM;
    vol->flusher->vol = vol;
    vol->flusher->forgotten.written = true;
    pthread_mutex_init(&vol->flusher->mutex, NULL);
    return 0;
}

void
vmfs_flusher_close(struct vmfs_volume *vol)
{
    struct vmfs_flusher *flusher = vol->flusher;
    if (!flusher)
        return;
    assert(!flusher->served && !flusher->waiting);
    pthread_mutex_destroy(&flusher->mutex);
    free(flusher);
    vol->flusher = NULL;
}

static void on_flushed(struct lun_io *io, int result);

/* Begins the next one, if anybody waits and none is under way. */
static void
begin(struct vmfs_flusher *flusher)
{
    {
        SCOPED_LOCK(&flusher->mutex);
        if (flusher->served || !flusher->waiting)
            return;
        flusher->served = flusher->waiting;
        flusher->waiting = NULL;
        flusher->begun++;
        flusher->io = (struct lun_io){ .op = LUN_FLUSH, .done = on_flushed, .arg = flusher };
    }
    lun_submit(flusher->vol->queue, &flusher->io);
}

/* The next one begins before anybody is told: who is told last may be the last user of the volume. */
static void
on_flushed(struct lun_io *io, int result)
{
    struct vmfs_flusher *flusher = io->arg;
    struct vmfs_flush *served;
    {
        SCOPED_LOCK(&flusher->mutex);
        served = flusher->served;
        flusher->served = NULL;
        if (result >= 0)
            flusher->good = flusher->begun;
    }
    begin(flusher);
    while (served) {
        struct vmfs_flush *flush = served;
        served = flush->next;
        flush->done(flush, result);
    }
}

/* Under the mutex: what was written so far is covered by the next flush, and by each after it. */
static void
note(const struct vmfs_flusher *flusher, struct vmfs_unflushed *data)
{
    if (atomic_exchange(&data->written, false) || !data->flush)
        data->flush = flusher->begun + 1;
}

/* Puts 'flush' with those that it has to wait with; false: it need not. */
static bool
must_wait(struct vmfs_flusher *flusher, struct vmfs_flush *flush, struct vmfs_unflushed *data)
{
    SCOPED_LOCK(&flusher->mutex);
    note(flusher, data);
    if (data->flush <= flusher->good)
        return false;
    struct vmfs_flush **list = flusher->served && data->flush <= flusher->begun ? &flusher->served : &flusher->waiting;
    flush->next = *list;
    *list = flush;
    return true;
}

void
vmfs_flush_submit(struct vmfs_volume *vol, struct vmfs_unflushed *data, struct vmfs_flush *flush)
{
    if (must_wait(vol->flusher, flush, data))
        begin(vol->flusher);
    else
        flush->done(flush, 0);
}

void
vmfs_flush_count_reads(struct vmfs_volume *vol, struct vmfs_unflushed *data)
{
    SCOPED_LOCK(&vol->flusher->mutex);      /* or a second fsync could pass between the two */
    if (atomic_exchange(&data->was_read, false))
        data->written = true;
}

void
vmfs_flush_note(struct vmfs_volume *vol, struct vmfs_unflushed *data)
{
    SCOPED_LOCK(&vol->flusher->mutex);
    note(vol->flusher, data);
}

/* --- waiting ------------------------------------------------------------------------------------------------------------------ */

struct run {
    struct vmfs_flush flush;
    sem_t done;
    int error;
};

static void
run_done(struct vmfs_flush *flush, int error)
{
    struct run *run = flush->arg;
    run->error = error;
    sem_post(&run->done);
}

int
vmfs_flush_run(struct vmfs_volume *vol, struct vmfs_unflushed *data)
{
    struct run run = { .flush = { .done = run_done, .arg = &run } };
    sem_init(&run.done, 0, 0);
    vmfs_flush_submit(vol, data, &run.flush);
    while (sem_wait(&run.done))
        assert(errno == EINTR);
    sem_destroy(&run.done);
    return run.error;
}

int
vmfs_flush_all(struct vmfs_volume *vol)
{
    struct vmfs_unflushed all = { .written = true };
    return vmfs_flush_run(vol, &all);
}

/* --- files that are given away ------------------------------------------------------------------------------------------------- */

/* Whether this host has written something that may not be durable. */
static bool
is_due(struct vmfs_flusher *flusher, const struct vmfs_unflushed *data)
{
    SCOPED_LOCK(&flusher->mutex);
    return data->written || data->flush > flusher->good;
}

void
vmfs_flush_forget(struct vmfs_volume *vol, const struct vmfs_unflushed *data)
{
    if (vol->flusher && is_due(vol->flusher, data))
        vol->flusher->forgotten.written = true;
}

int
vmfs_flush_rest(struct vmfs_volume *vol, struct vmfs_unflushed *data)
{
    struct vmfs_flusher *flusher = vol->flusher;
    int err = data && is_due(flusher, data) ? vmfs_flush_run(vol, data) : 0;
    return !err && is_due(flusher, &flusher->forgotten) ? vmfs_flush_run(vol, &flusher->forgotten) : err;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/data/baseline.h"

#include "base/scope.h"
#include "vmfs/data/data.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define PAGE ((size_t)VMFS_BASELINE_BYTES)
#define BUCKETS VMFS_BASELINES_MAX

struct baseline {
    uint64_t number, offset;
    uint32_t generation;
    LIST_ENTRY(baseline) bucket;
    TAILQ_ENTRY(baseline) age;
    uint8_t data[VMFS_BASELINE_BYTES];
    uint8_t stale[VMFS_BASELINE_BYTES / 8]; /* a bit for each byte that write() has replaced */
};

LIST_HEAD(baseline_bucket, baseline);

struct vmfs_baselines {
    pthread_mutex_t mutex;
    unsigned count;
    TAILQ_HEAD(, baseline) by_age;       /* oldest first */
    LIST_HEAD(, vmfs_uncached) uncached; /* the writes under way */
    struct baseline_bucket buckets[BUCKETS];
};

struct vmfs_baselines *
vmfs_baselines_new(void)
{
    struct vmfs_baselines *all = calloc(1, sizeof *all);
    if (!all)
        return NULL;

    pthread_mutex_init(&all->mutex, NULL);
    TAILQ_INIT(&all->by_age);
    return all;
}

void
vmfs_baselines_free(struct vmfs_baselines *all)
{
    if (!all)
        return;

    for (struct baseline *page = TAILQ_FIRST(&all->by_age), *next; page; page = next) {
        next = TAILQ_NEXT(page, age);
        free(page);
    }

    pthread_mutex_destroy(&all->mutex);
    free(all);
}

/* --- the table, under the mutex --------------------------------------------------------------- */

static struct baseline_bucket *
bucket_of(struct vmfs_baselines *all, const struct vmfs_inode *inode, uint64_t offset)
{
    return &all->buckets[((inode->number * 0x9e3779b97f4a7c15ull >> 32) + offset / PAGE) % BUCKETS];
}

static struct baseline *
find(struct vmfs_baselines *all, struct vmfs_inode *inode, uint64_t offset)
{
    struct baseline *page = LIST_FIRST(bucket_of(all, inode, offset));
    while (page && (page->number != inode->number || page->offset != offset ||
                    page->generation != vmfs_inode_generation(inode)))
        page = LIST_NEXT(page, bucket);
    return page;
}

/* Takes 'page' (may be NULL) out of the table and returns it. */
static struct baseline *
detach(struct vmfs_baselines *all, struct baseline *page)
{
    if (page) {
        LIST_REMOVE(page, bucket);
        TAILQ_REMOVE(&all->by_age, page, age);
        all->count--;
    }
    return page;
}

/* Finds or adds a page and makes it the newest.  NULL: out of memory. */
static struct baseline *
touch(struct vmfs_baselines *all, struct vmfs_inode *inode, uint64_t offset)
{
    struct baseline *page = detach(all, find(all, inode, offset));
    if (!page && all->count == VMFS_BASELINES_MAX)
        page = detach(all, TAILQ_FIRST(&all->by_age));
    if (!page)
        page = malloc(sizeof *page);
    if (!page)
        return NULL;

    page->number = inode->number;
    page->generation = vmfs_inode_generation(inode);
    page->offset = offset;

    LIST_INSERT_HEAD(bucket_of(all, inode, offset), page, bucket);
    TAILQ_INSERT_TAIL(&all->by_age, page, age);
    all->count++;
    return page;
}

static void
mark_stale(struct vmfs_baselines *all, const struct vmfs_io *write)
{
    uint64_t end = write->offset + write->size;

    for (uint64_t at = ROUND_DOWN(write->offset, PAGE); all->count && at < end; at += PAGE) {
        struct baseline *page = find(all, write->inode, at);
        if (!page)
            continue;

        size_t to = MIN_OF(end - at, PAGE);
        for (size_t i = MAX_OF(write->offset, at) - at; i < to; i++)
            page->stale[i / 8] |= (uint8_t)(1U << i % 8);
    }
}

/* --- reads and writes ------------------------------------------------------------------------- */

void
vmfs_baselines_expect(struct vmfs_baselines *all, const struct vmfs_io *io)
{
    SCOPED_LOCK(&all->mutex);
    for (size_t at = 0; io->offset % PAGE == 0 && at < io->size; at += PAGE) {
        struct baseline *page = touch(all, io->inode, io->offset + at);
        if (page)
            memset(page->stale, 0, sizeof page->stale);
    }
}

void
vmfs_baselines_fill(struct vmfs_baselines *all, const struct vmfs_io *io, ssize_t result)
{
    SCOPED_LOCK(&all->mutex);
    for (size_t at = 0; at < io->size; at += PAGE) {
        struct baseline *page = find(all, io->inode, io->offset + at);
        if (!page || result < 0) {
            free(detach(all, page));
            continue;
        }

        size_t bytes = at < (size_t)result ? MIN_OF((size_t)result - at, PAGE) : 0;
        memcpy(page->data, (const uint8_t *)io->data + at, bytes);
        memset(page->data + bytes, 0, PAGE - bytes);
    }
}

void
vmfs_baselines_uncached_begin(struct vmfs_baselines *all, struct vmfs_uncached *write,
                              const struct vmfs_io *io)
{
    SCOPED_LOCK(&all->mutex);
    write->io = io;
    LIST_INSERT_HEAD(&all->uncached, write, link);
}

void
vmfs_baselines_uncached_end(struct vmfs_baselines *all, struct vmfs_uncached *write, bool has_run)
{
    SCOPED_LOCK(&all->mutex);
    LIST_REMOVE(write, link);
    if (has_run)
        mark_stale(all, write->io);
}

void
vmfs_baselines_drop(struct vmfs_baselines *all, struct vmfs_inode *inode, uint64_t offset)
{
    SCOPED_LOCK(&all->mutex);
    free(detach(all, find(all, inode, ROUND_DOWN(offset, PAGE))));
}

bool
vmfs_baselines_cover(struct vmfs_baselines *all, const struct vmfs_io *io)
{
    SCOPED_LOCK(&all->mutex);
    for (size_t at = 0; at < io->size; at += PAGE)
        if (find(all, io->inode, io->offset + at))
            return true;
    return false;
}

/* A write may have left the gate, which is closed now, without having ended. */
static void
mark_unended(struct vmfs_baselines *all, const struct vmfs_inode *inode)
{
    SCOPED_LOCK(&all->mutex);
    for (const struct vmfs_uncached *write = LIST_FIRST(&all->uncached); write;
         write = LIST_NEXT(write, link))
        if (write->io->inode == inode)
            mark_stale(all, write->io);
}

/* A vmfs_data_keeper: the file keeps the stale bytes that the map has not changed.  The pages of
 * 'io' become the baselines. */
static bool
keep_stale(const struct vmfs_io *io, uint8_t *kept, void *arg)
{
    struct vmfs_baselines *all = arg;
    const uint8_t *data = io->data;
    bool keeps = false;

    mark_unended(all, io->inode);
    for (size_t at = 0; at < io->size; at += PAGE) {
        SCOPED_LOCK(&all->mutex);
        struct baseline *page = find(all, io->inode, io->offset + at);
        if (!page)
            continue;

        size_t bytes = MIN_OF(io->size - at, PAGE);
        for (size_t i = 0; i < bytes; i++) {
            uint8_t bit = (uint8_t)(1U << i % 8);
            if (data[at + i] != page->data[i])
                page->stale[i / 8] &= (uint8_t)~bit;
            page->data[i] = data[at + i];
            kept[at + i] = page->stale[i / 8] & bit;
            keeps = keeps || kept[at + i];
        }
    }
    return keeps;
}

ssize_t
vmfs_baselines_write(struct vmfs_baselines *all, const struct vmfs_io *io)
{
    /* A byte that the map has changed is no longer stale, so it is not lost if this fails. */
    return vmfs_data_merge(io, keep_stale, all);
}

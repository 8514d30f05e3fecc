/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/data/baseline.h"

#include "base/scope.h"
#include "vmfs/data/data.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#define PAGE ((size_t)VMFS_BASELINE_BYTES)
#define BUCKETS VMFS_BASELINES_MAX

struct baseline {
    uint64_t number, offset;
    uint32_t generation;
    LIST_ENTRY(baseline) bucket;
    TAILQ_ENTRY(baseline) age;
    uint8_t data[VMFS_BASELINE_BYTES];
};

LIST_HEAD(baseline_bucket, baseline);

struct vmfs_baselines {
    pthread_mutex_t mutex;
    unsigned count;
    TAILQ_HEAD(, baseline) by_age; /* oldest first */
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

/* --- the table, under the mutex --- */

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

/* --- reads and writes --- */

void
vmfs_baselines_fill(struct vmfs_baselines *all, const struct vmfs_io *io, size_t length)
{
    SCOPED_LOCK(&all->mutex);
    for (size_t at = 0; io->offset % PAGE == 0 && at < io->size; at += PAGE) {
        struct baseline *page = touch(all, io->inode, io->offset + at);
        size_t bytes = at < length ? MIN_OF(length - at, PAGE) : 0;
        if (!page)
            continue;
        memcpy(page->data, (const uint8_t *)io->data + at, bytes);
        memset(page->data + bytes, 0, PAGE - bytes);
    }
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

/* Sets 'changed' to nonzero for each byte of 'io' that is to be written. */
static void
compare(struct vmfs_baselines *all, const struct vmfs_io *io, uint8_t *changed)
{
    const uint8_t *data = io->data;
    memset(changed, 1, io->size);
    for (size_t at = 0; at < io->size; at += PAGE) {
        SCOPED_LOCK(&all->mutex);
        const struct baseline *page = find(all, io->inode, io->offset + at);
        size_t bytes = page ? MIN_OF(io->size - at, PAGE) : 0;
        for (size_t i = 0; i < bytes; i++)
            changed[at + i] = data[at + i] ^ page->data[i];
    }
}

/* After a failed write it is unknown which changes the file has: the next one is written whole. */
static void
advance(struct vmfs_baselines *all, const struct vmfs_io *io, bool is_written)
{
    for (size_t at = 0; at < io->size; at += PAGE) {
        SCOPED_LOCK(&all->mutex);
        struct baseline *page = find(all, io->inode, io->offset + at);
        if (page && is_written)
            memcpy(page->data, (const uint8_t *)io->data + at, MIN_OF(io->size - at, PAGE));
        else
            free(detach(all, page));
    }
}

ssize_t
vmfs_baselines_write(struct vmfs_baselines *all, const struct vmfs_io *io)
{
    uint8_t *changed = malloc(io->size);
    ssize_t result = -ENOMEM;
    if (changed) {
        compare(all, io, changed);
        result = vmfs_data_merge(io, changed);
        free(changed);
    }
    advance(all, io, result == (ssize_t)io->size);
    return result;
}

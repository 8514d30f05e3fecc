/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/inode/gate.h"

#include "base/scope.h"
#include "vmfs/vmfs.h"

#include <assert.h>

void
vmfs_gate_init(struct vmfs_gate *gate)
{
    pthread_mutex_init(&gate->mutex, NULL);
    pthread_cond_init(&gate->changed, NULL);
    gate->inside = 0;
    gate->closed = 0;
    LIST_INIT(&gate->writes);
    LIST_INIT(&gate->patches);
}

void
vmfs_gate_destroy(struct vmfs_gate *gate)
{
    assert(gate->inside == 0 && gate->closed == 0);
    assert(LIST_EMPTY(&gate->writes) && LIST_EMPTY(&gate->patches));
    pthread_cond_destroy(&gate->changed);
    pthread_mutex_destroy(&gate->mutex);
}

void
vmfs_gate_enter(struct vmfs_gate *gate)
{
    SCOPED_LOCK(&gate->mutex);
    while (gate->closed)
        pthread_cond_wait(&gate->changed, &gate->mutex);
    gate->inside++;
}

bool
vmfs_gate_try_enter(struct vmfs_gate *gate)
{
    SCOPED_LOCK(&gate->mutex);
    gate->inside += !gate->closed;
    return !gate->closed;
}

static bool
overlaps(const struct vmfs_patch *patch, const struct vmfs_io *io)
{
    return io->offset < patch->to && patch->from < io->offset + io->size;
}

/* Under the mutex. */
static inline bool
list_write(struct vmfs_gate *gate, struct vmfs_io *io)
{
    const struct vmfs_patch *patch;
    LIST_FOREACH(patch, &gate->patches, in_gate)
        if (overlaps(patch, io))
            return false;

    LIST_INSERT_HEAD(&gate->writes, io, in_gate);
    io->is_listed = true;
    return true;
}

bool
vmfs_gate_try_enter_io(struct vmfs_gate *gate, struct vmfs_io *io)
{
    SCOPED_LOCK(&gate->mutex);
    if (gate->closed)
        return false;
    if (io->write && !list_write(gate, io))
        return false;

    gate->inside++;
    return true;
}

bool
vmfs_gate_list_write(struct vmfs_gate *gate, struct vmfs_io *io)
{
    SCOPED_LOCK(&gate->mutex);
    assert(gate->inside > 0 && !io->is_listed);
    return list_write(gate, io);
}

bool
vmfs_gate_is_used(struct vmfs_gate *gate)
{
    SCOPED_LOCK(&gate->mutex);
    return gate->inside > 0;
}

/* Under the mutex. */
static inline void
leave(struct vmfs_gate *gate)
{
    assert(gate->inside > 0);
    if (--gate->inside == 0 && gate->closed)
        pthread_cond_broadcast(&gate->changed);
}

void
vmfs_gate_leave(struct vmfs_gate *gate)
{
    SCOPED_LOCK(&gate->mutex);
    leave(gate);
}

void
vmfs_gate_leave_io(struct vmfs_gate *gate, struct vmfs_io *io)
{
    SCOPED_LOCK(&gate->mutex);
    leave(gate);
    if (!io->is_listed)
        return;

    LIST_REMOVE(io, in_gate);
    io->is_listed = false;
    if (!LIST_EMPTY(&gate->patches))
        pthread_cond_broadcast(&gate->changed);
}

void
vmfs_gate_close(struct vmfs_gate *gate)
{
    SCOPED_LOCK(&gate->mutex);
    while (gate->closed)
        pthread_cond_wait(&gate->changed, &gate->mutex);
    gate->closed = 1;
    while (gate->inside)
        pthread_cond_wait(&gate->changed, &gate->mutex);
}

void
vmfs_gate_open(struct vmfs_gate *gate)
{
    SCOPED_LOCK(&gate->mutex);
    assert(gate->closed == 1 && gate->inside == 0);
    gate->closed = 0;
    pthread_cond_broadcast(&gate->changed);
}

/* Under the mutex. */
static bool
is_being_written(const struct vmfs_gate *gate, const struct vmfs_patch *patch)
{
    const struct vmfs_io *io;
    LIST_FOREACH(io, &gate->writes, in_gate)
        if (overlaps(patch, io))
            return true;
    return false;
}

void
vmfs_gate_begin_patch(struct vmfs_gate *gate, struct vmfs_patch *patch)
{
    assert(patch->from < patch->to);
    SCOPED_LOCK(&gate->mutex);
    LIST_INSERT_HEAD(&gate->patches, patch, in_gate);
    while (is_being_written(gate, patch))
        pthread_cond_wait(&gate->changed, &gate->mutex);
}

void
vmfs_gate_end_patch(struct vmfs_gate *gate, struct vmfs_patch *patch)
{
    SCOPED_LOCK(&gate->mutex);
    LIST_REMOVE(patch, in_gate);
}

void
vmfs_ranges_init(struct vmfs_ranges *ranges)
{
    pthread_mutex_init(&ranges->mutex, NULL);
    pthread_cond_init(&ranges->changed, NULL);
    ranges->held = NULL;
}

void
vmfs_ranges_destroy(struct vmfs_ranges *ranges)
{
    assert(!ranges->held);
    pthread_cond_destroy(&ranges->changed);
    pthread_mutex_destroy(&ranges->mutex);
}

static int
is_busy(const struct vmfs_ranges *ranges, uint64_t from, uint64_t to)
{
    for (const struct vmfs_range *r = ranges->held; r; r = r->next)
        if (from < r->to && r->from < to)
            return 1;
    return 0;
}

static void
hold(struct vmfs_ranges *ranges, struct vmfs_range *range, uint64_t from, uint64_t to)
{
    range->from = from;
    range->to = to;
    range->followers = NULL;
    range->next = ranges->held;
    ranges->held = range;
}

void
vmfs_ranges_lock(struct vmfs_ranges *ranges, struct vmfs_range *range, uint64_t from, uint64_t to)
{
    assert(from < to);
    SCOPED_LOCK(&ranges->mutex);
    while (is_busy(ranges, from, to))
        pthread_cond_wait(&ranges->changed, &ranges->mutex);
    hold(ranges, range, from, to);
}

bool
vmfs_ranges_try_lock(struct vmfs_ranges *ranges, struct vmfs_range *range, uint64_t from, uint64_t to)
{
    assert(from < to);
    SCOPED_LOCK(&ranges->mutex);
    if (is_busy(ranges, from, to))
        return false;
    hold(ranges, range, from, to);
    return true;
}

bool
vmfs_ranges_follow(struct vmfs_ranges *ranges, struct vmfs_io *io, uint64_t from, uint64_t to)
{
    SCOPED_LOCK(&ranges->mutex);
    struct vmfs_range *range = ranges->held;
    while (range && !(range->leads && from < range->to && range->from < to))
        range = range->next;
    if (!range)
        return false;
    struct vmfs_io **end = &range->followers;
    while (*end)
        end = &(*end)->next;
    io->next = NULL;
    *end = io;
    return true;
}

struct vmfs_io *
vmfs_ranges_unlock(struct vmfs_ranges *ranges, struct vmfs_range *range)
{
    SCOPED_LOCK(&ranges->mutex);
    struct vmfs_range **at = &ranges->held;
    while (*at && *at != range)
        at = &(*at)->next;
    assert(*at == range);
    *at = range->next;
    pthread_cond_broadcast(&ranges->changed);
    return range->followers;
}

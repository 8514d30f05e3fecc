/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/mount/fuse_batch.h"

#include "base/scope.h"
#include "vmfs/as_of.h"

static struct fuse_batch *
find(struct fuse_batches *batches, uint32_t thread)
{
    for (unsigned i = 0; thread && i < FUSE_BATCHES_MAX; i++)
        if (batches->all[i].thread == thread)
            return &batches->all[i];
    return NULL;
}

static struct fuse_batch *
oldest(struct fuse_batches *batches)
{
    struct fuse_batch *found = batches->all;
    for (unsigned i = 1; i < FUSE_BATCHES_MAX; i++)
        if (batches->all[i].began_ns < found->began_ns)
            found = &batches->all[i];
    return found;
}

void
fuse_batch_begin(struct fuse_batches *batches, uint32_t thread, uint64_t now_ns)
{
    if (!thread)
        return;

    SCOPED_LOCK(&batches->mutex);
    struct fuse_batch *batch = find(batches, thread);
    if (!batch)
        batch = oldest(batches);
    *batch = (struct fuse_batch){ .thread = thread, .began_ns = now_ns };
}

void
fuse_batch_join(struct fuse_batches *batches, uint32_t thread, uint64_t began_ns)
{
    SCOPED_LOCK(&batches->mutex);
    struct fuse_batch *batch = find(batches, thread);
    if (batch)
        batch->began_ns = vmfs_as_of_joined(began_ns, batch->began_ns);
}

void
fuse_batch_end(struct fuse_batches *batches, uint32_t thread)
{
    SCOPED_LOCK(&batches->mutex);
    struct fuse_batch *batch = find(batches, thread);
    if (batch)
        *batch = (struct fuse_batch){ 0 };
}

uint64_t
fuse_batch_as_of(struct fuse_batches *batches, uint32_t thread, uint64_t now_ns)
{
    SCOPED_LOCK(&batches->mutex);
    const struct fuse_batch *batch = find(batches, thread);
    return batch && now_ns - batch->began_ns < FUSE_BATCH_NS ? batch->began_ns : now_ns;
}

void
fuse_batch_cover_files(struct fuse_batches *batches, uint32_t thread)
{
    SCOPED_LOCK(&batches->mutex);
    struct fuse_batch *batch = find(batches, thread);
    if (batch)
        batch->covers_files = true;
}

uint64_t
fuse_batch_files_as_of(struct fuse_batches *batches, uint32_t thread, uint64_t now_ns)
{
    SCOPED_LOCK(&batches->mutex);
    const struct fuse_batch *batch = find(batches, thread);
    bool covered = batch && batch->covers_files && now_ns - batch->began_ns < FUSE_BATCH_NS;
    return covered ? batch->began_ns : 0;
}

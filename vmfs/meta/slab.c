/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/meta/slab.h"

#include "base/scope.h"
#include "vmfs/format/format.h"

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#else
#define ASAN_POISON_MEMORY_REGION(block, size) (void)(block)
#define ASAN_UNPOISON_MEMORY_REGION(block, size) (void)(block)
#endif

#define SLAB_BYTES ((size_t)64 * VMFS_BLOCK_BYTES)

static void
add_unused(struct vmfs_slabs *slabs, void *block)
{
    *(void **)block = slabs->unused;
    slabs->unused = block;
    ASAN_POISON_MEMORY_REGION(block, VMFS_BLOCK_BYTES);
}

static void
add_slab(struct vmfs_slabs *slabs)
{
    void **slab = malloc(SLAB_BYTES);
    if (!slab)
        return;
    *slab = slabs->slabs;
    slabs->slabs = slab;

    /* The link takes the first bytes, so the blocks begin at the next boundary. */
    size_t at = VMFS_BLOCK_BYTES - (uintptr_t)slab % VMFS_BLOCK_BYTES;
    for (; at + VMFS_BLOCK_BYTES <= SLAB_BYTES; at += VMFS_BLOCK_BYTES)
        add_unused(slabs, (char *)slab + at);
}

void *
vmfs_slabs_get(struct vmfs_slabs *slabs)
{
    SCOPED_LOCK(&slabs->mutex);
    if (!slabs->unused)
        add_slab(slabs);

    void **block = slabs->unused;
    if (block) {
        ASAN_UNPOISON_MEMORY_REGION(block, VMFS_BLOCK_BYTES);
        slabs->unused = *block;
    }
    return block;
}

void
vmfs_slabs_put(struct vmfs_slabs *slabs, void *block)
{
    SCOPED_LOCK(&slabs->mutex);
    add_unused(slabs, block);
}

void
vmfs_slabs_free(struct vmfs_slabs *slabs)
{
    while (slabs->slabs) {
        void **slab = slabs->slabs;
        slabs->slabs = *slab;
        free(slab);
    }
    pthread_mutex_destroy(&slabs->mutex);
}

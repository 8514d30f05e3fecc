/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Two hosts and four cluster locks. */
#ifndef BOTELLA_TESTS_VMFS_VLOCK_FIXTURE_H
#define BOTELLA_TESTS_VMFS_VLOCK_FIXTURE_H

#include "tests/test.h"
#include "tests/vmfs/volume_fixture.h"
#include "vmfs/meta/vlock.h"

#define LONG_MS 60000u /* nothing here takes so long */

struct fixture {
    struct volume_array array;
    struct volume_host a, b;
    uint64_t inode[4];
};

static inline int
setup(void **state)
{
    struct fixture *f = test_calloc(1, sizeof(*f));

    volume_array_up(&f->array, 256 << 20, 256 << 10, true);
    volume_host_up(&f->a, &f->array, 0);
    volume_host_up(&f->b, &f->array, 1);
    for (unsigned i = 0; i < 4; i++) {
        f->inode[i] = volume_inode(&f->array, i);
        volume_lock_format(&f->a, f->inode[i]);
    }
    *state = f;
    return 0;
}

static inline int
teardown(void **state)
{
    struct fixture *f = *state;

    if (f->a.ls)
        volume_host_down(&f->a);
    if (f->b.ls)
        volume_host_down(&f->b);
    volume_array_down(&f->array);
    test_free(f);
    return 0;
}

static inline struct vmfs_lock *
get(struct fixture *f, struct volume_host *host, unsigned n)
{
    struct vmfs_lock *lock;

    assert_int_equal(vmfs_lock_get(&host->vol, f->inode[n] * VMFS_BLOCK_BYTES, &lock), 0);
    return lock;
}

static inline void
begin(struct volume_host *host, struct vmfs_lock *lock, enum vmfs_lock_want want)
{
    assert_int_equal(vmfs_lock_begin(&host->vol, lock, want, LONG_MS), 0);
}

static inline void
end(struct volume_host *host, struct vmfs_lock *lock, enum vmfs_lock_want want)
{
    assert_int_equal(vmfs_lock_end(&host->vol, lock, want), 0);
}

#endif

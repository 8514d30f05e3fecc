/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reads and writes for threads that wait for the result. */
#include "vmfs/data/data.h"

#include "base/scope.h"

#include <semaphore.h>

struct waiter {
    sem_t sem;
    ssize_t result;
};

static void
wake(struct vmfs_io *io, ssize_t result)
{
    struct waiter *waiter = io->arg;
    waiter->result = result;
    sem_post(&waiter->sem);
}

ssize_t
vmfs_io_run(struct vmfs_io *io)
{
    struct waiter waiter;

    sem_init(&waiter.sem, 0, 0);
    io->done = wake;
    io->arg = &waiter;

    vmfs_io_submit(io);
    while (sem_wait(&waiter.sem))
        ;

    sem_destroy(&waiter.sem);
    return waiter.result;
}

ssize_t
vmfs_snapshot_read(struct vmfs_inode *inode, uint32_t epoch, uint64_t offset, void *data,
                   size_t size)
{
    size_t done = 0;

    while (done < size) {
        struct vmfs_io io = { .inode = inode,
                              .offset = offset + done,
                              .size = MIN_OF(size - done, (size_t)VMFS_IO_MAX),
                              .data = (uint8_t *)data + done,
                              .snapshot = epoch };
        ssize_t result = vmfs_io_run(&io);
        if (result < 0)
            return result;

        done += (size_t)result;
        if (result == 0 || (size_t)result < io.size)
            break;
    }
    return (ssize_t)done;
}

ssize_t
vmfs_read(struct vmfs_inode *inode, uint64_t offset, void *data, size_t size)
{
    return vmfs_snapshot_read(inode, 0, offset, data, size);
}

ssize_t
vmfs_write(struct vmfs_inode *inode, uint64_t offset, const void *data, size_t size)
{
    size_t done = 0;

    while (done < size) {
        struct vmfs_io io = { .write = true,
                              .inode = inode,
                              .offset = offset + done,
                              .size = MIN_OF(size - done, (size_t)VMFS_IO_MAX),
                              .data = (uint8_t *)(uintptr_t)data + done };
        ssize_t result = vmfs_io_run(&io);
        if (result < 0)
            return done ? (ssize_t)done : result;

        done += (size_t)result;
        if ((size_t)result < io.size)
            break;
    }
    return (ssize_t)done;
}

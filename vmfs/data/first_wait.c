/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * First writes for a caller that waits.  It changes the map on its own thread, and may take the
 * last clusters that its file is allowed or wait for more, without delaying other requests.
 */
#include "vmfs/data/first_private.h"

#include "base/clock.h"

#include <errno.h>

#define YIELD_MS 200U /* for a group that another host wants to be given to it */

static int
write_once(struct vmfs_io *io, unsigned flags, enum vmfs_need need)
{
    struct vmfs_first *first = first_new(io);
    if (!first)
        return -ENOMEM;

    first->flags = flags;
    first->goal.need = need;
    int err = first_start(first, true);
    if (err)
        return err;

    while (sem_wait(io->wait))
        ;
    io->inode->unflushed.written = true;
    (void)first_map(first);
    return io->error;
}

static int
write_piece(struct vmfs_io io, unsigned flags)
{
    sem_t arrived;
    int err = -EAGAIN;

    sem_init(&arrived, 0, 0);
    io.wait = &arrived;

    for (unsigned ms = 0; err == FIRST_AGAIN || (err == -EAGAIN && ms <= YIELD_MS); ms++) {
        if (ms)
            clock_sleep_ms(1);
        err = write_once(&io, flags, ms < YIELD_MS ? VMFS_NEED_LAST : VMFS_NEED_WANTED);
    }

    sem_destroy(&arrived);
    return err;
}

ssize_t
vmfs_first_write(const struct vmfs_io *io, unsigned flags)
{
    struct vmfs_volume *vol = io->inode->vol;
    uint8_t *data = io->data;
    uint64_t step = VMFS_MIB;
    unsigned tries = 0;
    size_t done = 0;

    while (done < io->size) {
        struct vmfs_io piece = {
            .write = true,
            .inode = io->inode,
            .offset = io->offset + done,
            .data = data + done,
        };
        piece.size = MIN_OF(io->size - done, step - piece.offset % step);

        int err = write_piece(piece, flags);
        if (!err) {
            done += piece.size;
            tries = 0;
        } else if (err == -ENOSPC && step == VMFS_MIB) {
            step = vmfs_cluster_bytes(vol); /* as much as there is room for */
        } else if (!vmfs_space_again(vol, err, &tries)) {
            return done && err == -ENOSPC ? (ssize_t)done : err;
        }
    }
    return (ssize_t)done;
}

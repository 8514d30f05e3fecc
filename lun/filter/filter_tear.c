/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/scope.h"
#include "lun/filter/filter.h"
#include "lun/iov.h"

#include <errno.h>
#include <stdlib.h>

struct tear {
    struct filter filter;
    uint64_t number;                /* writes to go; 0: none */
    uint64_t blocks;
    bool torn;
};

/* Shortens 'io' to its first 'size' bytes.  Returns false if nothing is left of it. */
static bool
shorten(struct filter_io *io, uint64_t size)
{
    if (size == 0)
        return false;
    if (size >= iov_size(io->lower.iov, io->lower.iovcnt))
        return true;
    io->iov = calloc((size_t)io->lower.iovcnt, sizeof *io->iov);
    if (!io->iov)
        return false;
    io->lower.iovcnt = iov_slice(io->lower.iov, io->lower.iovcnt, 0, size, io->iov);
    io->lower.iov = io->iov;
    return true;
}

static void
tear_submit(struct filter *filter, struct filter_io *io)
{
    struct tear *tear = (struct tear *)filter;
    bool now = false, dead;
    {
        SCOPED_LOCK(&filter->mutex);
        dead = tear->torn;
        if (!dead && tear->number > 0 && io->lower.op == LUN_WRITE)
            now = tear->torn = --tear->number == 0;
    }
    io->time_ns = now;
    if (dead)
        filter_finish(io, -ENODEV);
    else if (now && !shorten(io, tear->blocks * filter->lun.info.block_bytes))
        filter_finish(io, BOT_EUNKNOWN);
    else
        filter_pass(io);
}

static int
tear_done(struct filter *filter, struct filter_io *io, int result)
{
    (void)filter;
    return io->time_ns ? BOT_EUNKNOWN : result;
}

static const struct filter_ops tear_ops = { .name = "tear", .submit = tear_submit, .done = tear_done };

int
filter_tear_open(struct lun *lower, struct lun **ret_lun)
{
    struct tear *tear = calloc(1, sizeof *tear);
    if (!tear)
        return -ENOMEM;
    filter_init(&tear->filter, &tear_ops, lower);
    *ret_lun = &tear->filter.lun;
    return 0;
}

void
filter_tear_arm(struct lun *lun, uint64_t number, uint64_t blocks)
{
    struct tear *tear = (struct tear *)lun;
    SCOPED_LOCK(&tear->filter.mutex);
    tear->number = number;
    tear->blocks = blocks;
    tear->torn = false;
}

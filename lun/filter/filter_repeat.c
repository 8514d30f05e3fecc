/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A host that writes where it has no right any more: one write is kept and done again right before each later operation that
 * changes data, heartbeats included, as long as the filter lives.  What comes of the repetitions nobody is told.
 */
#include "base/scope.h"
#include "lun/backend.h"
#include "lun/filter/filter.h"
#include "lun/iov.h"

#include <errno.h>
#include <stdlib.h>

struct repeat {
    struct filter filter;
    struct filter_prefix prefix;
    uint64_t number;                /* matching writes to go; 0: none, or it is kept */
    uint64_t offset;
    void *data;                     /* what is kept; aligned, never changed */
    size_t size;
    bool ready;                     /* the first time has been carried out */
};

/* One repetition on its way down, in front of 'io'. */
struct again {
    struct lun_io lower;
    struct iovec iov;
    struct filter_io *io;
};

static void
again_done(struct lun_io *lower, int result)
{
    struct again *again = CONTAINER_OF(lower, struct again, lower);
    struct filter_io *io = again->io;
    (void)result;
    free(again);
    filter_pass(io);
}

/* With the mutex held: keeps a copy of what 'io' writes. */
static void
keep(struct repeat *repeat, struct filter_io *io)
{
    repeat->size = iov_size(io->lower.iov, io->lower.iovcnt);
    repeat->data = aligned_alloc(4096, (repeat->size + 4095) / 4096 * 4096);
    if (!repeat->data)
        abort();        /* tests and demos only: a promise that was not broken proves nothing */
    iov_copy_out(io->lower.iov, io->lower.iovcnt, 0, repeat->data, repeat->size);
    repeat->offset = io->lower.offset;
    io->time_ns = 1;    /* the one that is kept */
}

static void
repeat_submit(struct filter *filter, struct filter_io *io)
{
    struct repeat *repeat = (struct repeat *)filter;
    bool ready;
    {
        SCOPED_LOCK(&filter->mutex);
        ready = repeat->ready;
        if (repeat->number > 0 && filter_prefix_matches(&repeat->prefix, &io->lower) && --repeat->number == 0)
            keep(repeat, io);
    }
    if (!ready || !lun_op_writes(io->lower.op)) {
        filter_pass(io);
        return;
    }
    struct again *again = calloc(1, sizeof *again);
    if (!again)
        abort();
    again->io = io;
    again->iov = (struct iovec){ repeat->data, repeat->size };
    again->lower = (struct lun_io){ .op = LUN_WRITE, .offset = repeat->offset, .length = repeat->size, .iov = &again->iov,
                                    .iovcnt = 1, .done = again_done };
    filter_send(io, &again->lower);
}

static int
repeat_done(struct filter *filter, struct filter_io *io, int result)
{
    struct repeat *repeat = (struct repeat *)filter;
    if (io->time_ns) {
        SCOPED_LOCK(&filter->mutex);
        repeat->ready = true;
    }
    return result;
}

static void
repeat_close(struct filter *filter)
{
    free(((struct repeat *)filter)->data);
}

static const struct filter_ops repeat_ops = {
    .name = "repeat", .submit = repeat_submit, .done = repeat_done, .close = repeat_close,
};

int
filter_repeat_open(struct lun *lower, struct lun **ret_lun)
{
    struct repeat *repeat = calloc(1, sizeof *repeat);
    if (!repeat)
        return -ENOMEM;
    filter_init(&repeat->filter, &repeat_ops, lower);
    *ret_lun = &repeat->filter.lun;
    return 0;
}

int
filter_repeat_arm(struct lun *lun, const char *prefix, uint64_t number)
{
    struct repeat *repeat = (struct repeat *)lun;
    SCOPED_LOCK(&repeat->filter.mutex);
    repeat->number = number;
    return filter_prefix_set(&repeat->prefix, prefix);
}

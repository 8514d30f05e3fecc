/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/scope.h"
#include "lun/filter/filter.h"

#include <errno.h>
#include <stdlib.h>

struct lose {
    struct filter filter;
    unsigned ops;
    uint64_t number;                /* so many to go; 0: none */
};

static void
lose_submit(struct filter *filter, struct filter_io *io)
{
    struct lose *lose = (struct lose *)filter;
    {
        SCOPED_LOCK(&filter->mutex);
        if (lose->number > 0 && filter_matches(lose->ops, io->lower.op))
            io->time_ns = --lose->number == 0;      /* its reply will be lost */
    }
    filter_pass(io);
}

static int
lose_done(struct filter *filter, struct filter_io *io, int result)
{
    (void)filter;
    return io->time_ns ? BOT_EUNKNOWN : result;
}

static const struct filter_ops lose_ops = { .name = "lose", .submit = lose_submit, .done = lose_done };

int
filter_lose_open(struct lun *lower, struct lun **ret_lun)
{
    struct lose *lose = calloc(1, sizeof *lose);
    if (!lose)
        return -ENOMEM;
    filter_init(&lose->filter, &lose_ops, lower);
    *ret_lun = &lose->filter.lun;
    return 0;
}

void
filter_lose_arm(struct lun *lun, unsigned ops, uint64_t number)
{
    struct lose *lose = (struct lose *)lun;
    SCOPED_LOCK(&lose->filter.mutex);
    lose->ops = ops;
    lose->number = number;
}

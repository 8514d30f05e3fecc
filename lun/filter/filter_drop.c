/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A write that is acknowledged and never carried out: what a cache that lies does. */
#include "base/scope.h"
#include "lun/filter/filter.h"
#include "lun/iov.h"

#include <errno.h>
#include <stdlib.h>

struct drop {
    struct filter filter;
    struct filter_prefix prefix;
    uint64_t number;                /* matching writes to go; 0: none */
};

static void
drop_submit(struct filter *filter, struct filter_io *io)
{
    struct drop *drop = (struct drop *)filter;
    bool now = false;
    {
        SCOPED_LOCK(&filter->mutex);
        if (drop->number > 0 && filter_prefix_matches(&drop->prefix, &io->lower))
            now = --drop->number == 0;
    }
    if (now)
        filter_finish(io, (int)iov_size(io->lower.iov, io->lower.iovcnt));
    else
        filter_pass(io);
}

static const struct filter_ops drop_ops = { .name = "drop", .submit = drop_submit };

int
filter_drop_open(struct lun *lower, struct lun **ret_lun)
{
    struct drop *drop = calloc(1, sizeof *drop);
    if (!drop)
        return -ENOMEM;
    filter_init(&drop->filter, &drop_ops, lower);
    *ret_lun = &drop->filter.lun;
    return 0;
}

int
filter_drop_arm(struct lun *lun, const char *prefix, uint64_t number)
{
    struct drop *drop = (struct drop *)lun;
    SCOPED_LOCK(&drop->filter.mutex);
    drop->number = number;
    return filter_prefix_set(&drop->prefix, prefix);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/scope.h"
#include "lun/filter/filter.h"

#include <errno.h>
#include <stdlib.h>

struct freeze {
    struct filter filter;
    bool frozen;
    struct filter_io *first, **end;
};

static void
freeze_submit(struct filter *filter, struct filter_io *io)
{
    struct freeze *freeze = (struct freeze *)filter;
    bool hold;
    {
        SCOPED_LOCK(&filter->mutex);
        hold = freeze->frozen;
        if (hold) {
            io->next = NULL;
            *freeze->end = io;
            freeze->end = &io->next;
        }
    }
    if (!hold)
        filter_pass(io);
}

static const struct filter_ops freeze_ops = { .name = "freeze", .submit = freeze_submit };

int
filter_freeze_open(struct lun *lower, struct lun **ret_lun)
{
    struct freeze *freeze = calloc(1, sizeof *freeze);
    if (!freeze)
        return -ENOMEM;
    filter_init(&freeze->filter, &freeze_ops, lower);
    freeze->end = &freeze->first;
    *ret_lun = &freeze->filter.lun;
    return 0;
}

void
filter_freeze_set(struct lun *lun, bool frozen)
{
    struct freeze *freeze = (struct freeze *)lun;
    struct filter_io *io = NULL;
    {
        SCOPED_LOCK(&freeze->filter.mutex);
        freeze->frozen = frozen;
        if (!frozen) {
            io = freeze->first;
            freeze->first = NULL;
            freeze->end = &freeze->first;
        }
    }
    while (io) {
        struct filter_io *next = io->next;
        filter_pass(io);
        io = next;
    }
}

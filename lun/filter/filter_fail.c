/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/scope.h"
#include "lun/filter/filter.h"

#include <errno.h>
#include <stdlib.h>

struct fail {
    struct filter filter;
    unsigned ops;
    uint64_t number, seen;
    bool and_later;
    int error;
};

static void
fail_submit(struct filter *filter, struct filter_io *io)
{
    struct fail *fail = (struct fail *)filter;
    int error = 0;
    pthread_mutex_lock(&filter->mutex);
    if (filter_matches(fail->ops, io->lower.op)) {
        fail->seen++;
        if (fail->number && (fail->seen == fail->number || (fail->and_later && fail->seen > fail->number)))
            error = fail->error;
    }
    pthread_mutex_unlock(&filter->mutex);
    if (error < 0)
        filter_finish(io, error);
    else
        filter_pass(io);
}

static const struct filter_ops fail_ops = { .name = "fail", .submit = fail_submit };

int
filter_fail_open(struct lun *lower, struct lun **ret_lun)
{
    struct fail *fail = calloc(1, sizeof *fail);
    if (!fail)
        return -ENOMEM;
    filter_init(&fail->filter, &fail_ops, lower);
    *ret_lun = &fail->filter.lun;
    return 0;
}

void
filter_fail_arm(struct lun *lun, unsigned ops, uint64_t number, bool and_later, int error)
{
    struct fail *fail = (struct fail *)lun;
    SCOPED_LOCK(&fail->filter.mutex);
    fail->ops = ops;
    fail->number = number;
    fail->seen = 0;
    fail->and_later = and_later;
    fail->error = error;
}

uint64_t
filter_fail_count(struct lun *lun)
{
    struct fail *fail = (struct fail *)lun;
    SCOPED_LOCK(&fail->filter.mutex);
    return fail->seen;
}

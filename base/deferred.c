/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/deferred.h"

static _Thread_local bool in_batch;
static _Thread_local struct deferred *pending;

void
deferred_begin(void)
{
    in_batch = true;
}

void
deferred_end(void)
{
    while (pending) {
        struct deferred *work = pending;
        pending = work->next;
        work->run(work->arg);
    }
    in_batch = false;
}

bool
deferred_add(struct deferred *work)
{
    if (!in_batch)
        return false;
    work->next = pending;
    pending = work;
    return true;
}

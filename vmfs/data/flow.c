/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/data/flow.h"

#include "base/scope.h"
#include "vmfs/core.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <stdlib.h>

struct vmfs_flow {
    pthread_mutex_t mutex;
    uint64_t bytes;                     /* under way */
    struct vmfs_io *first, *last;       /* wait */
    bool sending;                       /* somebody looks after them: who ends meanwhile, perhaps within 'send', need not */
};

int
vmfs_flow_open(struct vmfs_volume *vol)
{
    vol->flow = calloc(1, sizeof *vol->flow);
    if (!vol->flow)
        return -ENOMEM;
    pthread_mutex_init(&vol->flow->mutex, NULL);
    return 0;
}

void
vmfs_flow_close(struct vmfs_volume *vol)
{
    struct vmfs_flow *flow = vol->flow;
    if (!flow)
        return;
    assert(flow->bytes == 0 && !flow->first);
    pthread_mutex_destroy(&flow->mutex);
    free(flow);
    vol->flow = NULL;
}

/* Counts 'io' if there is room for it; one that is larger than all of it goes alone. */
static bool
admit(struct vmfs_flow *flow, const struct vmfs_io *io)
{
    if (flow->bytes > 0 && flow->bytes + io->flow_bytes > VMFS_FLOW_BYTES)
        return false;
    flow->bytes += io->flow_bytes;
    return true;
}

bool
vmfs_flow_enter(struct vmfs_flow *flow, struct vmfs_io *io)
{
    SCOPED_LOCK(&flow->mutex);
    if (!flow->first && admit(flow, io))
        return true;
    io->next = NULL;
    *(flow->first ? &flow->last->next : &flow->first) = io;
    flow->last = io;
    return false;
}

void
vmfs_flow_leave(struct vmfs_flow *flow, size_t bytes, void (*send)(struct vmfs_io *io))
{
    SCOPED_LOCK(&flow->mutex);
    assert(flow->bytes >= bytes);
    flow->bytes -= bytes;
    if (flow->sending)
        return;
    flow->sending = true;
    while (flow->first && admit(flow, flow->first)) {
        struct vmfs_io *io = flow->first;
        flow->first = io->next;
        pthread_mutex_unlock(&flow->mutex);
        send(io);
        pthread_mutex_lock(&flow->mutex);
    }
    flow->sending = false;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "storage/calls.h"

#include "api/args.h"
#include "base/scope.h"
#include "storage/volumes.h"

#include <errno.h>
#include <string.h>

static const struct {
    const char *name;
    storage_fn *run;
} calls[] = {
    { "host.fence", storage_host_fence },
    { "lock.break", storage_lock_break },
    { "lock.list", storage_lock_list },
    { "lock.show", storage_lock_show },
    { "volume.clear_reservations", storage_reservations_clear },
    { "volume.df", storage_volume_df },
    { "volume.grow", storage_volume_grow },
    { "volume.list", storage_volume_list },
    { "volume.reservations", storage_reservations_show },
    { "volume.restart", storage_volume_restart },
    { "volume.scrub", storage_volume_scrub },
    { "volume.show", storage_volume_show },
};

const char *
storage_call_at(size_t index)
{
    return index < ARRAY_SIZE(calls) ? calls[index].name : NULL;
}

static int
run(struct storage_op *op, const char *call, const json_t *args, json_t **ret_result)
{
    for (size_t i = 0; i < ARRAY_SIZE(calls); i++)
        if (!strcmp(calls[i].name, call))
            return calls[i].run(op, args, ret_result);
    return storage_fail(op, -EINVAL, "%s is not a storage call", call);
}

int
storage_run(struct storage_op *op, const char *call, const json_t *args, json_t **ret_result)
{
    json_t *result = NULL;
    if (!run(op, call, args, &result) && !result)
        storage_fail(op, -ENOMEM, "out of memory");
    if (!op->error)
        storage_fail_unresponsive(op);
    if (!result)
        return op->error;
    if (op->warnings)
        json_object_set(result, "warnings", op->warnings);
    if (op->error)
        api_set_incomplete(result, op->error, op->op.why);
    *ret_result = result;
    return 0;
}

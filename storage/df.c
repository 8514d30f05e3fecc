/* SPDX-License-Identifier: GPL-2.0-or-later */
/* volume.df: used, provisioned and snapshot space, and when a volume will be full. */
#include "storage/calls.h"

#include "api/space_history.h"
#include "base/clock.h"
#include "base/table.h"
#include "cluster/host.h"
#include "storage/volumes.h"

#define USAGE_MS 60000

/* A forecast from the samples that botellad keeps, or null. */
static json_t *
days_to_full(struct storage_op *op, const char *uuid, uint64_t free_bytes)
{
    struct space_history history;
    char path[HOST_PATH_SIZE + 64];
    unsigned days;
    space_history_path(op->state_dir, uuid, path, sizeof path);
    int error = space_history_read(path, &history);
    if (error)
        storage_warn(op, "%s: %s", path, bot_strerror(error));
    int64_t now_s = clock_wall_ns() / (int64_t)NS_PER_S;
    return space_history_forecast(&history, now_s, free_bytes, &days) ? json_integer(days)
                                                                      : json_null();
}

static void
add_usage(struct storage_op *op, const json_t *volume, json_t *usages)
{
    const char *label = json_text(volume, "label"), *uuid = json_str(volume, "uuid");
    json_t *usage;
    int error = storage_volume_ask(op, volume, "volume.usage", NULL, USAGE_MS, &usage);
    if (error) {
        storage_fail(op, error, "volume %s does not report its usage: %s", label,
                     bot_strerror(error));
        return;
    }
    json_object_set_new(usage, "label", json_string(label));
    json_object_set_new(usage, "uuid", json_string(uuid));
    long long room = json_number(usage, "free_bytes") + json_number(usage, "bin_reclaimable_bytes");
    json_object_set_new(usage, "days_to_full", days_to_full(op, uuid, (uint64_t)room));
    json_array_append_new(usages, usage);
}

int
storage_volume_df(struct storage_op *op, const json_t *args, json_t **ret_result)
{
    json_t *volumes = storage_select(op, args), *usages = json_array(), *volume;
    size_t i;
    json_array_foreach(volumes, i, volume)
        add_usage(op, volume, usages);
    json_decref(volumes);
    storage_fail_unresponsive(op);
    return storage_collect(op, usages, ret_result);
}

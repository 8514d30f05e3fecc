/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/dispatch/maximums.h"

#include "base/scope.h"
#include "base/table.h"
#include "daemon/inventory/inventory.h"
#include "hypervisor/snapshot_tree.h"

#include <string.h>

#define SNAPSHOTS_MAX 4096

const char *
maximums_of_cluster(struct agent *agent, const struct api_verb *verb, const json_t *args)
{
    if (!(verb->flags & API_ADDS_GUESTS))
        return NULL;
    return inventory_table_refusal(inventory_known(agent->inventory), NULL,
                                   (size_t)MAX_OF(json_number(args, "count"), 1LL));
}

const char *
maximums_of_snapshots(struct agent *agent, const char *call, const char *volume,
                      const char *snapshot, size_t count)
{
    if (strcmp(call, "snapshot.clone") == 0)
        return inventory_table_refusal(inventory_known(agent->inventory), volume, 1);
    /* Backups and suspending go on at the limit. */
    if (strcmp(call, "snapshot.create") == 0 && count >= SNAPSHOTS_MAX &&
        strcmp(snapshot_kind(NULL, snapshot), "user") == 0)
        return "a guest can have at most 4096 snapshots: delete some first";
    return NULL;
}

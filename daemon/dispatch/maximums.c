/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/dispatch/maximums.h"

#include "base/scope.h"
#include "base/table.h"
#include "daemon/inventory/inventory.h"

const char *
maximums_of_cluster(struct agent *agent, const struct api_verb *verb, const json_t *args)
{
    if (!(verb->flags & API_ADDS_GUESTS))
        return NULL;
    return inventory_table_refusal(agent->known, NULL,
                                   (size_t)MAX_OF(json_number(args, "count"), 1LL));
}

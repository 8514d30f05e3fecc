/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "api/hosts.h"

#include "base/scope.h"

static void
join_state(json_t *host, const json_t *assessed)
{
    static const char *const keys[] = {
        "state", "quarantined", "quarantined_ms", "deaths_in_hour", "maintenance",
    };
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        json_object_set(host, keys[i], json_object_get(assessed, keys[i]));
    json_object_set(host, "state_since_ms", json_object_get(assessed, "since_ms"));
}

void
api_join_host_states(json_t *status)
{
    const json_t *all = json_object_get(json_object_get(status, "failover"), "hosts");
    json_t *host, *assessed;
    size_t i, j;
    json_array_foreach(json_object_get(status, "hosts"), i, host)
        json_array_foreach(all, j, assessed)
            if (json_equal(json_object_get(host, "name"), json_object_get(assessed, "host")))
                join_state(host, assessed);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "storage/describe.h"

#include "base/table.h"
#include "storage/op.h"

#include <stdio.h>

const char *
storage_describe_holder(const json_t *holder, char *to, size_t size)
{
    char age[32];
    const json_t *beat = json_object_get(holder, "beat_age_ms");
    bool gone = json_flag(holder, "gone");
    int length = snprintf(to, size, "%s%s (slot %lld, generation %lld)",
                          gone ? "a host that is gone" : "host ",
                          gone ? "" : json_text(holder, "host"), json_number(holder, "slot"),
                          json_number(holder, "generation"));
    if (length > 0 && (size_t)length < size && json_is_integer(beat))
        snprintf(to + length, size - (size_t)length, ", last heartbeat %s ago",
                 text_duration((unsigned long long)json_integer_value(beat), age, sizeof age));
    return to;
}

const char *
storage_describe_awaited(const json_t *growth, char *to, size_t size)
{
    const json_t *host;
    size_t i, used = 0;
    to[0] = '\0';
    json_array_foreach(json_object_get(growth, "waits_for"), i, host)
        if (used < size)
            used += (size_t)snprintf(to + used, size - used, "%s%s", i ? ", " : "",
                                     json_text(host, "host"));
    return to;
}

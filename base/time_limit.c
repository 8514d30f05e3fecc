/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/time_limit.h"

#include "base/json_member.h"
#include "base/scope.h"

#include <stdbool.h>
#include <string.h>

uint32_t
time_limit_ms(uint32_t base_ms, enum time_limit_work work, uint64_t bytes)
{
    /* Proxmox VE allows the same for MAP and PIN (qemu-server, config_aware_timeout). */
    static const uint64_t ms_per_gib[] = {
        [TIME_LIMIT_SCAN] = 100,
        [TIME_LIMIT_MAP] = 1000,
        [TIME_LIMIT_PIN] = 4000,
        [TIME_LIMIT_COPY] = 1024000, /* 1 MiB/s */
    };

    uint64_t ms = base_ms + (bytes >> 30) * ms_per_gib[work];
    return (uint32_t)MIN_OF(ms, (uint64_t)TIME_LIMIT_MAX_MS);
}

uint64_t
time_limit_volume_call_ms(const char *call, const json_t *args, uint64_t usual_ms)
{
    static const char *const growing[] = {
        "snapshot.clone",    "snapshot.create", "snapshot.delete", "snapshot.diff", "snapshot.hold",
        "snapshot.rollback", "snapshot.room",   "volume.grow",     "volume.scrub",  "volume.usage",
    };

    for (size_t i = 0; i < ARRAY_SIZE(growing); i++)
        if (strcmp(call, growing[i]) == 0)
            return 0;

    bool measures = json_flag(args, "space");
    return measures && strcmp(call, "snapshot.list") == 0 ? 0 : usual_ms;
}

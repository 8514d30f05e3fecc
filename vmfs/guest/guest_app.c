/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/guest/guest_app.h"

#include "base/clock.h"
#include "base/wire.h"

#include <stdlib.h>
#include <string.h>

#define APP_VERSION 1

_Static_assert(28 + VMFS_GUEST_BY_MAX == VMFS_LOCK_APP_BYTES, "the record's bytes are used up");

bool
vmfs_guest_app_is_written(const uint8_t *bytes)
{
    return bytes[0] == APP_VERSION;
}

void
vmfs_guest_app_decode(const uint8_t *from, struct vmfs_guest_app *ret_app)
{
    struct wire w = wire_reader(from, VMFS_LOCK_APP_BYTES);
    memset(ret_app, 0, sizeof *ret_app);
    if (wire_get8(&w) != APP_VERSION)
        return;
    ret_app->wanted = wire_get8(&w);
    ret_app->deaths = wire_get8(&w);
    wire_skip(&w, 1);
    ret_app->since_ns = (int64_t)wire_get64(&w);
    wire_get_bytes(&w, ret_app->uuid, sizeof ret_app->uuid);
    wire_get_bytes(&w, ret_app->by, VMFS_GUEST_BY_MAX);
}

void
vmfs_guest_app_encode(const struct vmfs_guest_app *app, uint8_t to[VMFS_LOCK_APP_BYTES])
{
    struct wire w = wire_writer(to, VMFS_LOCK_APP_BYTES);
    wire_put8(&w, APP_VERSION);
    wire_put8(&w, app->wanted);
    wire_put8(&w, app->deaths);
    wire_put_zero(&w, 1);
    wire_put64(&w, (uint64_t)app->since_ns);
    wire_put_bytes(&w, app->uuid, sizeof app->uuid);
    wire_put_bytes(&w, app->by, VMFS_GUEST_BY_MAX);
}

uint8_t
vmfs_guest_app_deaths_next(const struct vmfs_guest_app *app)
{
    bool soon = llabs(clock_wall_ns() - app->since_ns) < VMFS_GUEST_DEATHS_NS;
    return !soon ? 1 : app->deaths < UINT8_MAX ? (uint8_t)(app->deaths + 1) : UINT8_MAX;
}

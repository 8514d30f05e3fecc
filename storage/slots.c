/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "storage/slots.h"

#include "base/table.h"
#include "storage/volumes.h"

#include <stdio.h>

#define RECOVER_MS 120000

bool
storage_slot_has_heartbeat(const json_t *volume, const json_t *slot)
{
    const json_t *age = json_object_get(slot, "beat_age_ms");
    return json_is_integer(age) && json_integer_value(age) < json_number(volume, "suspect_ms");
}

long long
storage_dead_after_ms(const json_t *volume)
{
    return json_number(volume, "lease_ms") * 9 / 8 + json_number(volume, "beat_interval_ms");
}

const char *
storage_slot_id(const json_t *volume, const json_t *slot, char to[STORAGE_SLOT_ID_SIZE])
{
    snprintf(to, STORAGE_SLOT_ID_SIZE, "%.36s/%lld/%lld", json_str(volume, "uuid"),
             json_number(slot, "slot"), json_number(slot, "generation"));
    return to;
}

int
storage_slot_recover(struct storage_op *op, const json_t *volume, const json_t *slot,
                     json_t **ret_forced)
{
    json_t *args = json_pack("{s:O, s:O, s:i}", "slot", json_object_get(slot, "slot"), "generation",
                             json_object_get(slot, "generation"), "timeout_ms", RECOVER_MS);
    int error = 0;
    if (ret_forced)
        error = storage_volume_ask(op, volume, "host.force", json_incref(args), STORAGE_CALL_MS,
                                   ret_forced);
    if (!error)
        error = storage_volume_ask(op, volume, "host.recover", json_incref(args),
                                   RECOVER_MS + STORAGE_CALL_MS, NULL);
    json_decref(args);
    return error;
}

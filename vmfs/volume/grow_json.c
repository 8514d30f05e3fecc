/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/volume/grow.h"

#include "base/rpc.h"

json_t *
vmfs_growth_json(const struct vmfs_super *super, const struct vmfs_growth *growth)
{
    json_t *waits = json_array();
    for (unsigned i = 0; i < growth->wait_count; i++)
        (void)json_array_append_new(waits, json_pack("{s:i, s:o}", "slot", (int)growth->waits[i].slot, "host",
                                                     rpc_json_text(growth->waits[i].name)));
    return json_pack("{s:o, s:I, s:I, s:b, s:o}", "label", rpc_json_text(super->label), "old_bytes", (json_int_t)growth->old_bytes,
                     "size_bytes", (json_int_t)growth->size_bytes, "finished", growth->finished, "waits_for", waits);
}

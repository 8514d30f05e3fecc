/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The call of the control socket that makes a volume larger. */
#include "vmfs/mount/ctl.h"

#include "base/log.h"
#include "base/rpc.h"
#include "vmfs/volume/grow.h"

#include <errno.h>

int
vmfs_ctl_grow(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    const json_t *wanted = json_object_get(args, "size_bytes");
    struct vmfs_growth growth;
    char why[300] = "";
    if (wanted && (!json_is_integer(wanted) || json_integer_value(wanted) < 0))
        return -EINVAL;
    bool dry_run = json_is_true(json_object_get(args, "dry_run"));
    int err = vmfs_grow(vol, (uint64_t)json_integer_value(wanted), dry_run, &growth, why, sizeof why);
    if (err == BOT_EREFUSED && why[0]) {
        *ret_result = json_pack("{s:o}", "refused", rpc_json_text(why));
        return *ret_result ? 0 : -ENOMEM;
    }
    if (err) {
        log_warn("volume %s cannot grow: %s", vmfs_super(vol)->label, why[0] ? why : bot_strerror(err));
        return err;
    }
    *ret_result = vmfs_growth_json(vmfs_super(vol), &growth);
    return *ret_result ? 0 : -ENOMEM;
}

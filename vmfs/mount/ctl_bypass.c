/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Calls about bypasses: docs/reference/volume-calls.md. */
#include "vmfs/mount/ctl.h"

#include "base/rpc.h"
#include "base/scope.h"
#include "vmfs/inode/bypass.h"

#include <errno.h>

/* Why a file cannot be written past the mount; NULL: that is another error. */
static const char *
reason(const struct vmfs_volume *vol, int err)
{
    switch (err) {
    case -EOPNOTSUPP: return vmfs_bypass_why(vol);
    case -ENODATA: return "some of it was never written";
    case -EBUSY: return "a snapshot or a clone shares some of it";
    case -E2BIG: return "it has too many extents";
    case -EINVAL: return "it is empty, or its size is not a multiple of a cluster";
    case -EAGAIN: return "it is being modified, or a path to the LUN is down";
    default: return NULL;
    }
}

int
vmfs_ctl_bypass(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    const char *path = rpc_args_text(args, "path");
    struct vmfs_inode *inode;
    char id[BYPASS_ID_SIZE];
    int err = path ? vmfs_walk(vol, path, &inode) : -EINVAL;
    if (err)
        return err;
    err = vmfs_bypass_expect(inode, id);
    vmfs_inode_put(inode);
    const char *refused = err ? reason(vol, err) : NULL;
    if (err && !refused)
        return err;
    *ret_result = refused ? json_pack("{s:s}", "refused", refused)
                          : json_pack("{s:s, s:i}", "id", id, "block_bytes", (int)vol->lun->info.block_bytes);
    return 0;
}

int
vmfs_ctl_bypass_list(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    CLEANUP_FREE struct vmfs_bypass_info *infos = NULL;
    unsigned count;
    (void)args;
    int err = vmfs_bypasses_list(vol, &infos, &count);
    if (err)
        return err;
    *ret_result = json_array();
    for (unsigned i = 0; i < count; i++) {
        const char *why = infos[i].on == 1 ? NULL : reason(vol, infos[i].on);
        (void)json_array_append_new(*ret_result, json_pack("{s:I, s:b, s:s?}", "inode", (json_int_t)infos[i].inode, "on",
                                                           infos[i].on == 1, "why", why));
    }
    return 0;
}

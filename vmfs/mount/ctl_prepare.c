/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The call guest.prepare. */
#include "vmfs/mount/ctl.h"

#include "base/json_member.h"
#include "base/rpc.h"
#include "vmfs/guest/guest_find.h"

#include <errno.h>

#define DISKS_MAX 64u

/* If the record is not taken, the answer is that of a release that does not know "take": the
 * caller goes on with guest.take, which says why. */
int
vmfs_ctl_prepare(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    const json_t *list = json_object_get(args, "disks");
    const char *name = rpc_args_text(args, "name");
    const char *disks[DISKS_MAX];
    struct vmfs_guest_info info;
    uint8_t uuid[16];
    size_t count = json_array_size(list);

    if (!name || count > DISKS_MAX)
        return -EINVAL;
    int err = vmfs_uuid_parse(rpc_args_text(args, "uuid"), uuid);
    if (err)
        return err;
    for (size_t i = 0; i < count; i++) {
        disks[i] = json_string_value(json_array_get(list, i));
        if (!disks[i])
            return -EINVAL;
    }

    if (!json_flag(args, "take"))
        return vmfs_guest_prepare(vol, name, uuid, disks, (unsigned)count);

    err = vmfs_guest_prepare_existing(vol, name, uuid, disks, (unsigned)count);
    if (err)
        return err;
    if (!vmfs_guest_take_and_show(vol, name, &info))
        *ret_result = json_pack("{s:o}", "taken", vmfs_json_guest(vol, &info));
    return 0;
}

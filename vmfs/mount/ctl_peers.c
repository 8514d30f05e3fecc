/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The calls by which botellad passes on what it knows of other hosts. */
#include "vmfs/mount/ctl.h"

#include "base/rpc.h"
#include "vmfs/core.h"

#include <errno.h>
#include <string.h>

static int
arg_number(const json_t *args, const char *key, uint64_t max, uint64_t *ret_value)
{
    const json_t *value = json_object_get(args, key);
    if (!json_is_integer(value) || json_integer_value(value) < 0 ||
        (uint64_t)json_integer_value(value) > max)
        return -EINVAL;
    *ret_value = (uint64_t)json_integer_value(value);
    return 0;
}

int
vmfs_ctl_peer_recover(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    struct lockspace *ls = vmfs_lockspace(vol);
    uint64_t slot, generation, timeout_ms;
    (void)ret_result;

    if (!ls)
        return -EROFS;
    if (arg_number(args, "slot", LOCK_SLOTS_MAX - 1, &slot) ||
        arg_number(args, "generation", UINT32_MAX, &generation) ||
        arg_number(args, "timeout_ms", 3600000, &timeout_ms))
        return -EINVAL;

    return lockspace_recover(ls, (unsigned)slot, (uint32_t)generation, timeout_ms);
}

int
vmfs_ctl_peer_network(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    struct lockspace *ls = vmfs_lockspace(vol);
    const json_t *silent = json_object_get(args, "silent");
    uint64_t until_ns = LOCKSPACE_SILENT;
    uint8_t uuid[16];
    (void)ret_result;

    int err = vmfs_uuid_parse(rpc_args_text(args, "host_uuid"), uuid);
    if (err)
        return err;
    if (!json_is_boolean(silent))
        return -EINVAL;
    if (json_object_get(args, "until_ns") && arg_number(args, "until_ns", INT64_MAX, &until_ns))
        return -EINVAL;

    if (ls)
        lockspace_network(ls, uuid, json_is_true(silent) ? until_ns : 0);
    return 0;
}

int
vmfs_ctl_peer_absent(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    struct lockspace *ls = vmfs_lockspace(vol);
    uint8_t uuid[16];
    int err = vmfs_uuid_parse(rpc_args_text(args, "host_uuid"), uuid);
    if (err)
        return err;

    uint64_t until_ns = ls ? lockspace_absent_until_ns(ls, uuid) : 0;
    *ret_result = json_pack("{s:I}", "until_ns", (json_int_t)until_ns);
    return *ret_result ? 0 : -ENOMEM;
}

int
vmfs_ctl_peer_hint(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    const char *mode = rpc_args_text(args, "mode");
    uint64_t address, slot;
    (void)ret_result;

    int err = arg_number(args, "address", INT64_MAX, &address);
    if (!err)
        err = arg_number(args, "by_slot", LOCK_SLOTS_MAX - 1, &slot);
    if (err)
        return err;

    bool shared = mode && strcmp(mode, lock_mode_name(LOCK_SHARED)) == 0;
    vmfs_hinted(vol, address, shared ? LOCK_SHARED : LOCK_EXCLUSIVE, (unsigned)slot);
    return 0;
}

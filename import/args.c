/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/args.h"

#include "base/json_member.h"

struct import_args
import_args_parse(json_t *call)
{
    return (struct import_args){
        .source = json_str(call, "source"),
        .extents = json_str(call, "extents"),
        .allow = json_str(call, "allow"),
        .guest = json_str(call, "guest"),
        .all = json_flag(call, "all"),
        .only = json_object_get(call, "only"),
        .ignore_locks = json_flag(call, "ignore_locks"),
        .mount_point = json_str(call, "mount_point"),
        .socket = json_str(call, "socket"),
        .botellad = json_str(call, "botellad"),
        .uuids = json_object_get(call, "uuids"),
        .level = json_object_get(call, "level"),
        .name = json_str(call, "name"),
        .options = call,
        .warm = json_flag(call, "warm"),
        .cutover = json_flag(call, "cutover"),
        .abandon = json_flag(call, "abandon"),
        .dry_run = json_flag(call, "dry_run"),
        .virtio = json_flag(call, "virtio"),
        .verify = json_flag(call, "verify"),
    };
}

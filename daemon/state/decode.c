/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/state/decode.h"

#include "base/json_member.h"
#include "base/rpc.h"

#include <strings.h>

static struct reported_volume
decode_volume(const char *uuid, const json_t *json)
{
    return (struct reported_volume){
        .uuid = uuid,
        .label = json_str(json, "label"),
        .zone = json_str(json, "zone"),
        .mount_point = json_str(json, "mount_point"),
        .ok = json_flag(json, "ok"),
        .read_only = json_flag(json, "read_only"),
        .lost = json_flag(json, "lost"),
        .suspended = json_flag(json, "suspended"),
        .total_bytes = json_number(json, "total_bytes"),
        .unheard = rpc_args_text(json, "unheard"),
    };
}

bool
host_report_decode(const json_t *json, struct host_report *ret_report)
{
    json_t *volumes = json_object_get(json, "volumes");

    *ret_report = (struct host_report){
        .epoch = json_number(json, "epoch"),
        .serial = json_number(json, "serial"),
        .used_bytes = json_number(json, "used_bytes"),
        .capacity_bytes = json_number(json, "capacity_bytes"),
        .notifier = json_number(json, "notifier"),
        .maintenance = json_flag(json, "maintenance"),
        .standby = json_flag(json, "standby"),
        .plans = json_flag(json, "plans"),
        .release = json_number(json, "release"),
        .serving = rpc_args_text(json, "serving"),
        .volumes = calloc(json_object_size(volumes) + 1, sizeof *ret_report->volumes),
        .guests = json_object_get(json, "guests"),
        .down = json_object_get(json, "down"),
        .uplinks = json_object_get(json, "uplinks"),
        .shutting_down = json_flag(json, "shutting_down"),
        .restarting = json_object_get(json, "restarting"),
        .quarantined = json_object_get(json, "quarantined"),
        .alarms = json_object_get(json, "alarms"),
        .offer = json_object_get(json, "offer"),
        .balance = json_object_get(json, "balance"),
        .addresses = json_object_get(json, "addresses"),
        .bridges = json_object_get(json, "bridges"),
        .ips = json_object_get(json, "ips"),
        .macs = json_object_get(json, "macs"),
    };
    if (!ret_report->volumes)
        return false;

    const char *uuid;
    json_t *volume;
    json_object_foreach(volumes, uuid, volume)
        ret_report->volumes[ret_report->volume_count++] = decode_volume(uuid, volume);
    return true;
}

struct guest_facts
guest_facts_decode(const json_t *json)
{
    const json_t *record = json_object_get(json, "record");

    return (struct guest_facts){
        .defined = json_flag(json, "defined"),
        .suspended = json_flag(json, "suspended"),
        .restoring = json_flag(json, "restoring"),
        .changed = json_object_get(json, "changed"),
        .doubts = json_object_get(json, "doubts"),
        .is_template = json_flag(json, "template"),
        .uuid = rpc_args_text(json, "uuid"),
        .tags = rpc_args_text(json, "tags"),
        .owner = rpc_args_text(json, "owner"),
        .starts_itself = json_flag(json, "auto"),
        .placement = json_object_get(json, "placement"),
        .drill = json_object_get(json, "drill"),
        .trial.of = rpc_args_text(json, "copy_of"),
        .trial.host = rpc_args_text(json, "trial_host"),
        .trial.id = rpc_args_text(json, "trial_id"),
        .record.phase = rpc_args_text(record, "phase"),
        .record.owner = rpc_args_text(record, "owner"),
        .record.wanted = json_str(record, "wanted"),
        .record.by = json_str(record, "by"),
        .record.alive = json_flag(record, "alive"),
    };
}

bool
guest_facts_have_uuid(const struct guest_facts *facts, const char *uuid)
{
    return facts->uuid && strcasecmp(facts->uuid, uuid) == 0;
}

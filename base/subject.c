/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/subject.h"

#include "base/json_member.h"
#include "base/rpc.h"

#include <string.h>

json_t *
subject_host(const char *name)
{
    return json_pack("{s:s}", "host", name);
}

json_t *
subject_zone(const char *name)
{
    return json_pack("{s:s}", "zone", name);
}

json_t *
subject_job(const char *name, const char *zone)
{
    return json_pack("{s:s, s:s*}", "job", name, "zone", zone);
}

json_t *
subject_volume(const char *uuid)
{
    return json_pack("{s:s?}", "volume_uuid", uuid);
}

json_t *
subject_guest(const char *uuid, const char *volume_uuid, const char *name)
{
    return json_pack("{s:o, s:s?, s:s?}", "guest", rpc_json_text(name), "guest_uuid", uuid,
                     "volume_uuid", volume_uuid);
}

bool
subject_selects(const json_t *subject, const json_t *record)
{
    const char *uuid = rpc_args_text(subject, "guest_uuid");
    const char *wanted = uuid ? uuid : rpc_args_text(subject, "guest");
    const char *recorded = rpc_args_text(record, "guest_uuid");
    bool has_uuid = wanted && recorded && strcasecmp(wanted, recorded) == 0;
    if (!uuid || !json_object_get(record, "guest_uuid"))
        return has_uuid || json_same(subject, record, "guest");
    if (!json_object_get(subject, "uuid_shared") && !json_object_get(record, "uuid_shared"))
        return has_uuid;
    return has_uuid && json_same(subject, record, "guest") &&
           (!rpc_args_text(record, "volume_uuid") || json_same(subject, record, "volume_uuid"));
}

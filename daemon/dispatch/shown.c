/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A handler describes a guest as its own host sees it; this makes it the cluster's view. */
#include "daemon/dispatch/private.h"

#include "base/redact.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/calls/rules.h"
#include "daemon/dispatch/quantities.h"
#include "daemon/dispatch/review.h"
#include "daemon/inventory/inventory.h"

#include <string.h>

static json_t *
cached(struct agent *agent, const struct route *route)
{
    const struct inventory_table *table = inventory_table(agent->inventory);
    const struct inventory_entry *entry = inventory_table_find(table, route->volume, route->guest);
    return entry && inventory_shows(table, entry) ? inventory_view(table, entry) : NULL;
}

static void
copy_keys(json_t *to, const json_t *from, const char *const *keys, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (json_object_get(from, keys[i]))
            json_object_set(to, keys[i], json_object_get(from, keys[i]));
}

/* Tells the caller which keys of "conf" were stored. */
static void
add_stored(struct call *call)
{
    json_t *conf = json_object_get(call->args, "conf");
    json_t *value;
    const char *key;
    if (!api_verb_checks(call->verb, API_CHECK_KEY) || call->route.host[0] || !conf)
        return;

    json_t *keys = json_array();
    json_object_foreach(conf, key, value)
        json_array_append_new(keys, json_string(key));
    json_object_set_new(call->result, "stored", keys);
}

static void
complete_guest(struct agent *agent, struct call *call)
{
    static const char *const always[] = { "host",      "volume_label", "volume_uuid",
                                          "stale",     "stale_why",    "template",
                                          "restoring", "in_doubt",     "data_changed" };
    static const char *const running[] = { "state", "wanted", "paused_by", "suspended" };
    static const char *const relative[] = { "held", "volume" };
    json_t *view = cached(agent, &call->route);
    json_t *result = call->result;

    add_stored(call);
    rules_show(agent, result, call->route.volume);
    if (!view || !json_is_object(result)) {
        json_decref(view);
        return;
    }

    bool relayed = call->route.host[0];
    if (!relayed || !json_object_get(result, "volume_uuid"))
        copy_keys(result, view, always, ARRAY_SIZE(always));
    if (!relayed && !json_flag(result, "held"))
        copy_keys(result, view, running, ARRAY_SIZE(running));

    if (!rpc_args_text(view, "host") && json_says(view, "wanted", "running"))
        json_object_set(result, "why", json_object_get(view, "why"));
    if (!*json_str(result, "zone"))
        json_object_set_new(result, "zone",
                            json_string(viewer_zone_of(agent->known, call->route.volume)));
    if (!json_object_get(result, "record"))
        json_object_set(result, "record", json_object_get(view, "record"));

    if (relayed) { /* these are relative to the host that the user has asked */
        json_t *record = json_object_get(result, "record");
        copy_keys(result, view, relative, ARRAY_SIZE(relative));
        /* An unknown mount point is reported as "-", and not as the root. */
        json_object_set_new(result, "directory",
                            json_sprintf("%s/vms/%s", text_or_dash(json_str(view, "volume")),
                                         call->route.guest));
        if (json_object_get(record, "ours"))
            json_object_set(record, "ours", json_object_get(view, "held"));
    }
    json_decref(view);
}

void
shown_complete(struct agent *agent, struct call *call)
{
    if (call->verb->flags & API_SHOWS)
        complete_guest(agent, call);
    if (!call->route.host[0])
        review_result(agent, call);
}

json_t *
shown_begun(const struct agent *agent, const struct call *call, json_t *begun)
{
    json_auto_t *warnings = quantities_warnings(call->verb, call->args);
    json_t *result = json_copy(begun);
    json_object_set_new(result, "task", json_string(call->task_id));
    json_object_set_new(result, "host", json_string(agent->host.name));
    if (json_array_size(warnings))
        json_object_set(result, "name_warnings", warnings);
    return result;
}

bool
shown_from_cache(struct agent *agent, struct call *call)
{
    call->result = cached(agent, &call->route);
    if (!call->result)
        return false;

    json_object_set_new(call->result, "stale", json_true());
    if (!json_object_get(call->result, "stale_why"))
        json_object_set_new(call->result, "stale_why", rpc_json_text(call->message));
    call->error = 0;
    return true;
}

static bool
shows_records(const struct call *call)
{
    return call->verb->flags & API_RECORDS ||
           (call->verb->flags & API_TARGETS && call->viewer.rights.cluster < API_RIGHT_ADMIN);
}

bool
shown_to_caller(struct agent *agent, struct call *call)
{
    if (shows_records(call)) /* before the filter, which would let a viewer guess */
        call->result = redact_json(call->result);

    json_auto_t *whole = json_incref(call->result);
    filter_result(call);
    names_update(agent, call);
    return page_cut(&call->page, whole, &call->result, call->args);
}

void
shown_learn_guest(struct agent *agent, struct call *call)
{
    struct volumes *volumes = agent->volumes;
    const char *name = rpc_args_text(call->result, "name");
    const struct volume *volume = volumes ? volumes_find(volumes, json_str(call->result, "volume"))
                                          : NULL;
    if (call->route.guest[0] || !(call->verb->flags & API_SHOWS) || !name || !volume)
        return;

    snprintf(call->route.guest, sizeof call->route.guest, "%s", name);
    text_copy(call->route.volume, volume->uuid);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Cuts lists down to what a caller without a role on the cluster may see.  This happens on the host
 * that was asked, after the answers of other hosts are merged.  A page is cut out after filtering.
 */
#include "daemon/dispatch/private.h"

#include "base/json_member.h"
#include "base/scope.h"
#include "daemon/inventory/inventory.h"

#include <string.h>

#define STATUS_GUESTS_MAX 500

struct filter {
    const struct call *call;
    const struct viewer *viewer;
    const struct inventory_table *table;
    json_t *zones; /* that the caller sees */
};

typedef bool filter_test(const struct filter *filter, json_t *item);

static void
keep_if(const struct filter *filter, json_t *list, filter_test *test)
{
    for (size_t i = json_array_size(list); i-- > 0;)
        if (!test(filter, json_array_get(list, i)))
            json_array_remove(list, i);
}

static void
keep_first(json_t *list, size_t count)
{
    while (json_array_size(list) > count)
        json_array_remove(list, json_array_size(list) - 1);
}

/* --- items ------------------------------------------------------------------------------------ */

static enum api_right
role_on_listed(const struct filter *filter, const json_t *guest)
{
    return viewer_role(filter->viewer, filter->table, rpc_args_text(guest, "volume_uuid"),
                       rpc_args_text(guest, "name"));
}

static bool
sees_guest(const struct filter *filter, json_t *guest)
{
    return role_on_listed(filter, guest);
}

/* 'item' is the name of a guest, or has it as "guest". */
static bool
sees_named_guest(const struct filter *filter, json_t *item)
{
    const char *name = json_is_string(item) ? json_string_value(item)
                                            : rpc_args_text(item, "guest");
    return viewer_role(filter->viewer, filter->table, NULL, name);
}

static bool
sees_zone(const struct filter *filter, json_t *zone)
{
    return json_object_get(filter->zones, json_str(zone, "name"));
}

static bool
sees_volume(const struct filter *filter, json_t *volume)
{
    return json_object_get(filter->zones, json_str(volume, "zone"));
}

/* 'item' has the host's name as "name" or "host". */
static bool
sees_host(const struct filter *filter, json_t *item)
{
    const char *name = json_str(item, rpc_args_text(item, "name") ? "name" : "host");
    const struct roster_host *host = roster_find(filter->viewer->agent->host.roster, name);
    if (!host)
        return false;

    for (unsigned i = 0; i < host->zones.count; i++)
        if (json_object_get(filter->zones, host->zones.names[i]))
            return true;
    return json_object_get(filter->zones, "");
}

static bool
sees_image(const struct filter *filter, json_t *image)
{
    char uuid[37], why[200];
    if (inventory_find_volume(filter->table, json_str(image, "volume"), uuid, why, sizeof why))
        return false;

    keep_if(filter, json_object_get(image, "used_by"), sees_named_guest);
    json_object_del(image, "needed_by");
    return json_object_get(filter->zones, viewer_zone_of(filter->table, uuid));
}

static bool
sees_event(const struct filter *filter, json_t *event)
{
    return viewer_sees_event(filter->viewer, filter->table, event);
}

static bool
sees_task(const struct filter *filter, json_t *task)
{
    return viewer_task_role(filter->viewer, filter->table, task);
}

static bool
sees_subjects(const void *arg, const json_t *subjects)
{
    const struct filter *filter = arg;
    return viewer_sees_subjects(filter->viewer, filter->table, subjects);
}

static bool
sees_alarm(const struct filter *filter, json_t *alarm)
{
    return sees_subjects(filter, json_object_get(alarm, "subjects"));
}

/* --- results ---------------------------------------------------------------------------------- */

static void
keep_keys(json_t *object, const char *const *keys, size_t count)
{
    const char *key;
    json_t *value;
    void *next;

    json_object_foreach_safe(object, next, key, value) {
        size_t i = 0;
        while (i < count && strcmp(keys[i], key) != 0)
            i++;
        if (i == count)
            json_object_del(object, key);
    }
}

static void
filter_status(const struct filter *filter, json_t *status)
{
    static const char *const keys[] = {
        "host",  "cluster", "cluster_uuid", "profile",    "up_ms",           "version",
        "hosts", "alarms",  "failover",     "migrations", "cluster_volumes", "alarm_details",
    };
    static const char *const failover_keys[] = { "armed", "hosts" };
    json_t *guests = inventory_list(filter->table, NULL, 0, SIZE_MAX, NULL);
    json_t *failover = json_object_get(status, "failover");

    keep_keys(status, keys, ARRAY_SIZE(keys));
    keep_keys(failover, failover_keys, ARRAY_SIZE(failover_keys));
    keep_if(filter, json_object_get(failover, "hosts"), sees_host);
    keep_if(filter, json_object_get(status, "hosts"), sees_host);
    alarm_keep_if(status, sees_subjects, filter);
    keep_if(filter, json_object_get(status, "migrations"), sees_named_guest);
    keep_if(filter, json_object_get(status, "cluster_volumes"), sees_volume);

    keep_if(filter, guests, sees_guest);
    json_object_set_new(status, "guests_total", json_integer((json_int_t)json_array_size(guests)));
    bool no_guests = json_flag(filter->call->args, "no_guests");
    keep_first(guests, no_guests ? 0 : STATUS_GUESTS_MAX);
    json_object_set_new(status, "guests", guests);
}

static void
filter_top(const struct filter *filter, json_t *result)
{
    json_t *rows = json_object_get(result, "guests");
    keep_if(filter, rows, sees_named_guest);
    json_object_set_new(result, "total", json_integer((json_int_t)json_array_size(rows)));
}

static void
filter_events(const struct filter *filter, json_t *result)
{
    json_t *events = json_object_get(result, "events");
    const json_t *selected = json_object_get(result, "selected");
    if (selected && !viewer_record_role(filter->viewer, filter->table, selected))
        json_object_del(result, "selected");
    keep_if(filter, events, sees_event);
}

static const struct rule {
    filter_test *test;                                          /* for each item */
    void (*apply)(const struct filter *filter, json_t *result); /* instead */
} rules[API_ITEMS_KINDS] = {
    [API_ITEMS_GUESTS] = { sees_guest },       [API_ITEMS_STATUS] = { .apply = filter_status },
    [API_ITEMS_TOP] = { .apply = filter_top }, [API_ITEMS_EVENTS] = { .apply = filter_events },
    [API_ITEMS_TASKS] = { sees_task },         [API_ITEMS_HOSTS] = { sees_host },
    [API_ITEMS_ZONES] = { sees_zone },         [API_ITEMS_IN_ZONES] = { sees_volume },
    [API_ITEMS_IMAGES] = { sees_image },       [API_ITEMS_MIGRATIONS] = { sees_named_guest },
    [API_ITEMS_ALARMS] = { sees_alarm },
};

static const struct rule *
rule_of(const struct api_verb *verb)
{
    const struct rule *rule = &rules[verb->items.kind];
    return rule->test || rule->apply ? rule : NULL;
}

/* --- interface -------------------------------------------------------------------------------- */

bool
filter_hides(const struct call *call)
{
    return !call->hops && !call->viewer.rights.cluster && rule_of(call->verb);
}

static void
add_role(const struct filter *filter, json_t *guest)
{
    json_object_set_new(guest, "role",
                        json_string(access_role_name(role_on_listed(filter, guest))));
}

static void
add_roles(const struct filter *filter, json_t *result)
{
    const struct api_verb *verb = filter->call->verb;
    json_t *guests = api_verb_lists_guests(verb) ? call_items(filter->call) : NULL;
    for (size_t i = 0; i < json_array_size(guests); i++)
        add_role(filter, json_array_get(guests, i));
    if (verb->flags & API_SHOWS)
        add_role(filter, result);
}

void
filter_result(struct call *call)
{
    if (call->hops || !call->viewer.identity)
        return;

    struct filter filter = {
        .call = call,
        .viewer = &call->viewer,
        .table = inventory_table(call->viewer.agent->inventory),
    };
    const struct rule *rule = filter_hides(call) ? rule_of(call->verb) : NULL;
    if (rule) {
        /* A handler's result may share members with the daemon's own state. */
        json_t *result = json_deep_copy(call->result);
        json_decref(call->result);
        call->result = result;

        filter.zones = viewer_zones(filter.viewer, filter.table);
        if (rule->apply)
            rule->apply(&filter, result);
        else
            keep_if(&filter, call_items(call), rule->test);
        json_decref(filter.zones);
    }

    add_roles(&filter, call->result);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/placing.h"

#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "migrate/place_conf.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static const char *
unless_empty(const char *text)
{
    return *text ? text : NULL;
}

json_t *
placing_policy(const struct guest_conf *conf)
{
    return json_pack("{s:b, s:I, s:I, s:I, s:I, s:s*, s:s*, s:s*}", "restart",
                     conf->failover == GUEST_FAILOVER_RESTART, "priority",
                     (json_int_t)conf->failover_priority, "order", (json_int_t)conf->start_order,
                     "delay_ms", (json_int_t)conf->start_delay_ms, "limit",
                     (json_int_t)conf->failover_limit, "hosts", unless_empty(conf->failover_hosts),
                     "together", unless_empty(conf->together), "apart", unless_empty(conf->apart));
}

void
placing_set_policy(json_t *spec, const json_t *policy)
{
    static const char *const keys[] = { "restart", "priority", "order",    "delay_ms",
                                        "limit",   "hosts",    "together", "apart" };
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        json_t *value = json_object_get(policy, keys[i]);
        if (value)
            json_object_set(spec, keys[i], value);
        else
            json_object_del(spec, keys[i]);
    }
}

static void
add_networks(json_t *spec, const struct guest_conf *conf)
{
    json_auto_t *networks = json_array();
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++)
        if (conf->nics[n].present)
            json_array_append_new(networks, json_string(conf->nics[n].network));

    if (json_array_size(networks))
        json_object_set(spec, "networks", networks);
}

json_t *
placing_spec(const struct guest_conf *conf, const char *volume, const char *zone)
{
    json_t *spec = json_pack("{s:s, s:s, s:s, s:s, s:I}", "guest", conf->name, "uuid", conf->uuid,
                             "volume", volume, "zone", zone, "memory_bytes",
                             (json_int_t)conf->memory_bytes);
    if (json_object_update_new(spec, placing_policy(conf))) {
        json_decref(spec);
        return NULL;
    }

    add_networks(spec, conf);
    return spec;
}

/* Unlike for json_same(), a missing member equals an empty one. */
static bool
is_equal(const json_t *a, const json_t *b, const char *key)
{
    return strcmp(json_str(a, key), json_str(b, key)) == 0;
}

bool
placing_is_same(const json_t *a, const json_t *b)
{
    return is_equal(a, b, "guest") && is_equal(a, b, "volume");
}

static bool
refers_to(const json_t *spec, const char *rule, const json_t *other)
{
    const char *members = rpc_args_text(spec, rule);
    return members &&
           place_rule_has(members, json_str(other, "guest"), rpc_args_text(other, "uuid"));
}

bool
placing_are_related(const json_t *a, const json_t *b, const char *rule)
{
    return (refers_to(a, rule, b) || refers_to(b, rule, a)) && is_equal(a, b, "zone") &&
           !is_equal(a, b, "guest");
}

struct pace_item
placing_pace(const json_t *spec)
{
    return (struct pace_item){
        .name = json_str(spec, "guest"),
        .host = json_str(spec, "to"),
        .order = (unsigned)json_number(spec, "order"),
        .priority = (unsigned)json_number(spec, "priority"),
        .delay_ms = (uint64_t)json_number(spec, "delay_ms"),
    };
}

static int
host_index(const struct placing_input *input, const char *name)
{
    for (size_t i = 0; i < input->host_count; i++)
        if (strcmp(input->hosts[i].name, name) == 0)
            return (int)i;
    return -1;
}

static bool
is_among(const json_t *specs, const json_t *resident)
{
    const json_t *spec;
    size_t i;
    json_array_foreach(specs, i, spec)
        if (placing_is_same(spec, resident))
            return true;
    return false;
}

/* Marks the hosts of the residents that 'spec' must avoid or join.  A resident that is among
 * 'specs' is being placed itself, so its present host does not count. */
static void
apply_rules(const json_t *specs, const json_t *spec, const struct placing_input *input,
            struct place_guest *guest)
{
    const json_t *resident;
    size_t i;

    json_array_foreach(input->residents, i, resident) {
        bool apart = placing_are_related(spec, resident, "apart");
        if (!apart && !placing_are_related(spec, resident, "together"))
            continue;

        int host = host_index(input, json_str(resident, "host"));
        if (host < 0 || !input->hosts[host].alive || is_among(specs, resident))
            continue;
        if (apart)
            guest->barred |= PLACE_BIT(host);
        else
            guest->near |= PLACE_BIT(host);
    }
}

void
placing_describe(json_t *spec, struct place_names *names, struct place_guest *ret_guest)
{
    *ret_guest = (struct place_guest){
        .uuid = rpc_args_text(spec, "uuid"),
        .zone = json_str(spec, "zone"),
        .priority = (int)json_number(spec, "priority"),
        .memory_bytes = (uint64_t)json_number(spec, "memory_bytes"),
        .hosts = place_split(json_str(spec, "hosts"), names),
        .failover = json_flag(spec, "restart"),
        .avoid = rpc_args_text(spec, "avoid"),
        .together = rpc_args_text(spec, "together"),
        .apart = rpc_args_text(spec, "apart"),
        .data = spec,
    };
    snprintf(ret_guest->name, sizeof ret_guest->name, "%s", json_str(spec, "guest"));
}

static void
describe(json_t *spec, const struct placing_input *input, struct place_names *names,
         struct place_guest *ret_guest)
{
    placing_describe(spec, names, ret_guest);
    ret_guest->moves = input->moves;
    if (input->lacking)
        ret_guest->lacking = input->lacking(input->arg, json_str(spec, "volume"));

    const json_t *unfit = json_object_get(spec, "unfit");
    for (size_t i = 0; i < input->host_count; i++) {
        const char *host = input->hosts[i].name;
        if (json_array_size(json_object_get(unfit, host)))
            ret_guest->unfit |= PLACE_BIT(i);
        if (input->is_cut_off && input->is_cut_off(input->arg, host, spec))
            ret_guest->cut_off |= PLACE_BIT(i);
    }
}

/* The words of a host that has refused say more than those of place.h. */
static json_t *
why_nowhere(const struct place_guest *guest, const struct placing_input *input)
{
    if (guest->refused_by < 0)
        return json_string(guest->reason);
    const char *host = input->hosts[guest->refused_by].name;
    const json_t *reasons = json_object_get(json_object_get(guest->data, "unfit"), host);
    return json_sprintf("host %s: %s", host, json_text(json_array_get(reasons, 0), "text"));
}

static int
by_start(const void *a, const void *b)
{
    struct pace_item x = placing_pace(((const struct place_guest *)a)->data);
    struct pace_item y = placing_pace(((const struct place_guest *)b)->data);
    return pace_compare(&x, &y);
}

static void
count_pending_memory(const struct placing_input *input)
{
    const json_t *resident;
    size_t i;
    json_array_foreach(input->residents, i, resident) {
        if (!json_flag(resident, "pending"))
            continue;
        int host = host_index(input, json_str(resident, "host"));
        if (host >= 0)
            input->hosts[host].used_bytes += (uint64_t)json_number(resident, "memory_bytes");
    }
}

/* Writes the guest's destination, or why it has none, into its spec. */
static void
record_outcome(const struct place_guest *guest, const struct placing_input *input)
{
    json_t *spec = guest->data;
    if (guest->host >= 0) {
        json_object_set_new(spec, "to", json_string(input->hosts[guest->host].name));
        json_object_set_new(spec, "why", json_null());
    } else {
        json_object_set_new(spec, "to", json_null());
        json_object_set_new(spec, "why", why_nowhere(guest, input));
    }
    json_object_set_new(spec, "split", json_boolean(guest->split));

    if (guest->host >= 0 && guest->cut_off & PLACE_BIT(guest->host))
        json_object_set_new(spec, "risk",
                            json_sprintf("its uplink is down on host %s", json_str(spec, "to")));
}

int
placing_run(json_t *specs, const struct placing_input *input)
{
    size_t count = json_array_size(specs);
    CLEANUP_FREE struct place_guest *guests = calloc(count + 1, sizeof *guests);
    CLEANUP_FREE struct place_names *names = calloc(count + 1, sizeof *names);
    if (!guests || !names)
        return -ENOMEM;

    count_pending_memory(input);

    /* Each guest holds a reference to its spec, as 'specs' is overwritten in another order. */
    json_t *spec;
    size_t i;
    json_array_foreach(specs, i, spec) {
        describe(json_incref(spec), input, &names[i], &guests[i]);
        apply_rules(specs, spec, input, &guests[i]);
    }

    place_guests(guests, count, input->hosts, input->host_count);
    if (!input->moves)
        qsort(guests, count, sizeof *guests, by_start);

    for (i = 0; i < count; i++) {
        record_outcome(&guests[i], input);
        json_array_set_new(specs, i, guests[i].data);
    }
    return 0;
}

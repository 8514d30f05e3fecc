/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A stream is one guest's replication to one site.  The host that runs the guest has it; if none
 * does, the first that has its volume.  Its times are those of clock_now_ms().
 *
 * A group has one stream, with "members": that of its first running guest, else of its first one.
 */
#include "daemon/sites/private.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/state/compare.h"
#include "daemon/state/view.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define CYCLES_MAX 16
#define LONG_CYCLES_MAX 12 /* first copies leave room for the others */
#define TICK_MS 1000
#define RETRY_MIN_MS 1000
#define RETRY_MAX_MS 30000
#define KEY_SIZE 104

static json_int_t
now_ms(void)
{
    return (json_int_t)clock_now_ms();
}

static void
set_number(json_t *object, const char *key, json_int_t value)
{
    json_object_set_new(object, key, json_integer(value));
}

static const char *
key_of(const char *site, const char *uuid, char to[KEY_SIZE])
{
    snprintf(to, KEY_SIZE, "%.63s/%.36s", site, uuid);
    text_lower(strchr(to, '/'));
    return to;
}

/* --- cycles ----------------------------------------------------------------------------------- */

static void
succeed(json_t *stream, const json_t *cycle)
{
    json_int_t before_ms = json_number(stream, "current_ms");
    json_t *last = json_deep_copy(cycle);
    json_object_del(last, "site");
    json_object_del(last, "guest");
    json_object_set_new(stream, "last", last);

    if (before_ms)
        set_number(stream, "age_max_ms",
                   MAX_OF(json_number(stream, "age_max_ms"), now_ms() - before_ms));
    set_number(stream, "current_ms", MAX_OF(before_ms, now_ms() - json_number(cycle, "age_ms")));

    json_object_del(stream, "error");
    json_object_del(stream, "failures");
    json_object_del(stream, "retry_ms");
}

static void
fail(json_t *stream, const char *why)
{
    json_int_t failures = json_number(stream, "failures") + 1;
    json_int_t pause_ms = MIN_OF(failures * RETRY_MIN_MS, (json_int_t)RETRY_MAX_MS);
    json_object_set_new(stream, "error", rpc_json_text(why));
    set_number(stream, "failures", failures);
    set_number(stream, "retry_ms", now_ms() + MIN_OF(pause_ms, json_number(stream, "rpo_ms") / 2));
}

/* A cycle may take half of the objective. */
static json_int_t
due_ms(const json_t *stream)
{
    json_int_t current_ms = json_number(stream, "current_ms");
    json_int_t next_ms = current_ms ? current_ms + json_number(stream, "rpo_ms") / 2 - TICK_MS : 0;
    return MAX_OF(json_number(stream, "retry_ms"), next_ms);
}

static json_int_t
deadline_ms(const json_t *stream)
{
    json_int_t from_ms = json_number(stream, "current_ms");
    from_ms = MAX_OF(from_ms ? from_ms : json_number(stream, "since_ms"),
                     json_number(stream, "retry_ms"));
    return from_ms + json_number(stream, "rpo_ms");
}

static void start_due(struct sites *sites);

static void
on_cycle(struct sites *sites, json_t *stream, struct rpc_request *request,
         const struct rpc_answer *answer)
{
    (void)request;
    json_object_del(stream, "percent");
    if (answer->error) {
        fail(stream, answer->message);
        return;
    }
    succeed(stream, answer->result);
    start_due(sites);
}

/* Returns the due stream with the earliest deadline for which there is room, or NULL.  A stream is
 * proven once a cycle has succeeded on this host. */
static json_t *
most_urgent(const struct sites *sites)
{
    json_t *stream, *best = NULL, *best_proven = NULL;
    unsigned running = 0, unproven = 0;
    const char *key;

    json_object_foreach(sites->streams, key, stream) {
        bool proven = json_number(stream, "current_ms") != 0;
        if (json_object_get(stream, "running")) {
            running++;
            if (!proven && json_object_get(stream, "percent"))
                unproven++;
        } else if (due_ms(stream) <= now_ms()) {
            if (!best || deadline_ms(stream) < deadline_ms(best))
                best = stream;
            if (proven && (!best_proven || deadline_ms(stream) < deadline_ms(best_proven)))
                best_proven = stream;
        }
    }

    if (running >= CYCLES_MAX)
        return NULL;
    return unproven >= LONG_CYCLES_MAX ? best_proven : best;
}

static void
start_due(struct sites *sites)
{
    for (json_t *stream; (stream = most_urgent(sites));) {
        json_t *pairing = sites_pairing(sites, json_str(stream, "site"));
        if (!pairing) {
            fail(stream, "the pairing is gone");
            continue;
        }
        if (json_object_get(stream, "shared")) {
            fail(stream, "another guest has the same UUID; see \"A copied guest\" in the runbooks");
            json_decref(pairing);
            continue;
        }

        sites_run(sites, "site.sync",
                  json_pack("{s:o, s:s, s:s, s:s, s:I, s:I, s:O*}", "pairing", pairing, "guest",
                            json_str(stream, "guest"), "uuid", json_str(stream, "guest_uuid"),
                            "volume", json_str(stream, "volume_uuid"), "rpo_ms",
                            json_number(stream, "rpo_ms"), "attempt",
                            json_number(stream, "failures"), "members",
                            json_object_get(stream, "members")),
                  stream, NULL, on_cycle);
    }
}

void
streams_note(struct sites *sites, const char *site, const char *uuid, const json_t *cycle)
{
    char key[KEY_SIZE];
    json_t *stream = json_object_get(sites->streams, key_of(site, uuid, key));
    if (stream && !json_object_get(stream, "members"))
        succeed(stream, cycle);
}

/* --- which guests ----------------------------------------------------------------------------- */

static bool
is_ours(const struct inventory_table *table, const struct inventory_entry *entry)
{
    const char *owner = inventory_owner(table, entry);
    const struct inventory_host *host = owner ? inventory_table_host(table, owner) : NULL;
    if (host && host->reachable)
        return strcmp(owner, table->self) == 0;

    for (size_t i = 0; i < table->host_count; i++)
        if (sites_can_use(&table->hosts[i], entry->volume))
            return strcmp(table->hosts[i].name, table->self) == 0;
    return false;
}

static json_t *
group_of(const json_t *rules, const char *site, const struct inventory_entry *entry)
{
    return site_group_of(rules, site, entry->guest.tags);
}

/* Returns the members of the guest's group, or NULL if it is in none.  '*ret_leader' is the guest
 * whose stream it is. */
static json_t *
list_members(const struct inventory_table *table, const json_t *rules, const char *site,
             const struct inventory_entry *entry, const struct inventory_entry **ret_leader)
{
    json_auto_t *group = group_of(rules, site, entry);
    const char *zone = sites_zone_of(table, entry->volume);
    json_t *members = group && zone ? json_array() : NULL;
    *ret_leader = members ? NULL : entry;

    for (size_t i = 0; members && i < table->count; i++) {
        const struct inventory_entry *other = table->entries[i];
        json_auto_t *theirs = group_of(rules, site, other);
        const char *their_zone = theirs ? sites_zone_of(table, other->volume) : NULL;
        if (!their_zone || strcmp(zone, their_zone) != 0 || !json_equal(group, theirs) ||
            !inventory_shows(table, other))
            continue;

        const char *uuid = text_or_dash(other->guest.uuid);
        json_array_append_new(members, json_pack("{s:s, s:s, s:s, s:I}", "guest", other->name,
                                                 "uuid", uuid, "volume", other->volume, "rpo_ms",
                                                 (json_int_t)site_rpo_of(rules, site, uuid,
                                                                         other->guest.tags)));
        if (!*ret_leader || (!inventory_owner(table, *ret_leader) && inventory_owner(table, other)))
            *ret_leader = other;
    }
    return members;
}

json_t *
streams_members(const struct sites *sites, const char *site, const struct inventory_entry *entry)
{
    json_auto_t *rules = settings_list(sites->agent->settings, SITE_RULE_SECTION);
    const struct inventory_entry *leader;
    return list_members(sites->agent->known, rules, site, entry, &leader);
}

/* A guest whose definition has become invalid keeps its stream, so that the alarm is raised. */
static void
keep_invalid(const struct sites *sites, const struct inventory_entry *entry, const json_t *paired,
             json_t *next)
{
    const char *key;
    json_t *stream;

    json_object_foreach(sites->streams, key, stream)
        if (json_says(stream, "guest", entry->name) &&
            json_says(stream, "volume_uuid", entry->volume) &&
            json_object_get(paired, json_str(stream, "site")))
            json_object_set(next, key, stream);
}

/* Enters the guest's stream to 'site' into 'next', if it has a rule and leads its group. */
static void
add_stream(struct sites *sites, const struct inventory_entry *entry, const char *site,
           const json_t *rules, json_t *next)
{
    const char *uuid = text_or_dash(entry->guest.uuid);
    json_int_t rpo_ms = (json_int_t)site_rpo_of(rules, site, uuid, entry->guest.tags);
    json_t *pairing = settings_get(sites->agent->settings, SITE_SECTION, site);
    json_t *member;
    const struct inventory_entry *leader;
    json_auto_t *members = list_members(sites->agent->known, rules, site, entry, &leader);
    size_t i;

    if (!rpo_ms || leader != entry)
        return;
    json_array_foreach(members, i, member)
        rpo_ms = MIN_OF(rpo_ms, json_number(member, "rpo_ms"));

    char key[KEY_SIZE];
    json_t *stream = json_incref(json_object_get(sites->streams, key_of(site, uuid, key)));
    if (!stream)
        stream = json_pack("{s:s, s:s, s:I}", "site", site, "guest_uuid", uuid, "since_ms",
                           now_ms());

    /* A new key, address or limit applies at once; the cycle resumes. */
    if (!json_equal(json_object_get(stream, "pairing"), pairing)) {
        sites_cancel(sites, stream);
        json_object_del(stream, "retry_ms");
    }

    json_object_update_new(stream,
                           json_pack("{s:s, s:s, s:I, s:O}", "guest", entry->name, "volume_uuid",
                                     entry->volume, "rpo_ms", rpo_ms, "pairing", pairing));

    /* A new member has no replica yet. */
    json_t *before = json_object_get(stream, "members");
    if ((members || before) && !json_equal(members, before)) {
        sites_cancel(sites, stream);
        json_object_del(stream, "current_ms");
        set_number(stream, "since_ms", now_ms());
    }

    json_object_del(stream, "members");
    json_object_del(stream, "group");
    json_object_set(stream, "members", members);
    json_object_set_new(stream, "group", group_of(rules, site, entry));
    json_object_set_new(next, key, stream);
}

/* Returns the stream's guests as [{guest, uuid, volume}], also if it has only one. */
static json_t *
members_of(const json_t *stream)
{
    json_t *members = json_object_get(stream, "members");
    if (members)
        return json_incref(members);
    return json_pack("[{s:s, s:s, s:s}]", "guest", json_str(stream, "guest"), "uuid",
                     json_str(stream, "guest_uuid"), "volume", json_str(stream, "volume_uuid"));
}

/* Sets "shared" in the streams of which a guest has the same UUID as another guest. */
static void
mark_shared(json_t *streams, const struct inventory_table *table)
{
    json_auto_t *counts = json_object();
    const char *key;
    json_t *stream;

    for (size_t i = 0; json_object_size(streams) && i < table->count; i++) {
        const char *uuid = table->entries[i]->guest.uuid;
        if (uuid && inventory_shows(table, table->entries[i]))
            set_number(counts, uuid, json_number(counts, uuid) + 1);
    }

    json_object_foreach(streams, key, stream) {
        json_auto_t *members = members_of(stream);
        bool shared = false;
        for (size_t i = 0; i < json_array_size(members); i++)
            shared |= json_number(counts, json_str(json_array_get(members, i), "uuid")) > 1;
        if (shared)
            json_object_set_new(stream, "shared", json_true());
        else
            json_object_del(stream, "shared");
    }
}

void
streams_update(struct sites *sites, const struct inventory_table *table)
{
    json_auto_t *rules = settings_list(sites->agent->settings, SITE_RULE_SECTION);
    json_auto_t *paired = sites_paired(sites->agent);
    json_t *next = json_object(), *pairing, *stream;
    const char *name;

    for (size_t i = 0; json_object_size(rules) && i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        const char *uuid = entry->guest.uuid;
        const char *zone = sites_zone_of(table, entry->volume);
        if (!zone || entry->guest.trial.of || !inventory_shows(table, entry) ||
            !is_ours(table, entry))
            continue;

        if (!uuid) {
            keep_invalid(sites, entry, paired, next);
            continue;
        }
        json_object_foreach(paired, name, pairing)
            if (site_is_of_zone(pairing, zone))
                add_stream(sites, entry, name, rules, next);
    }

    json_object_foreach(sites->streams, name, stream)
        if (!json_object_get(next, name))
            sites_cancel(sites, stream);
    json_decref(sites->streams);
    sites->streams = next;

    mark_shared(next, table);
    start_due(sites);
}

/* --- reports ---------------------------------------------------------------------------------- */

/* Until its first cycle here, the replica's age is unknown; failures then count as a miss. */
static json_int_t
age_of(const json_t *stream)
{
    json_int_t current_ms = json_number(stream, "current_ms");
    if (!current_ms && json_number(stream, "failures") > 2)
        return INT64_MAX;
    return now_ms() - (current_ms ? current_ms : json_number(stream, "since_ms"));
}

static bool
is_late(const json_t *stream)
{
    return compare_is_late(age_of(stream), json_number(stream, "rpo_ms"));
}

static const char *
state_of(const json_t *stream)
{
    if (is_late(stream))
        return "late";
    return json_number(stream, "current_ms") ? "ok" : "pending";
}

json_t *
streams_replicated(const struct sites *sites, const char *site)
{
    json_t *uuids = json_object(), *stream;
    const char *key;

    json_object_foreach(sites->streams, key, stream) {
        if (!json_number(stream, "current_ms") || !json_says(stream, "site", site))
            continue;

        json_auto_t *members = members_of(stream);
        char uuid[37];
        for (size_t i = 0; i < json_array_size(members); i++) {
            snprintf(uuid, sizeof uuid, "%s", json_str(json_array_get(members, i), "uuid"));
            text_lower(uuid);
            json_object_set_new(uuids, uuid, json_true());
        }
    }
    return uuids;
}

json_t *
streams_list(const struct sites *sites)
{
    static const char *const keys[] = { "group", "site", "rpo_ms", "percent", "error", "last" };
    json_t *list = json_array(), *stream;
    const char *key;

    json_object_foreach(sites->streams, key, stream) {
        json_int_t current_ms = json_number(stream, "current_ms");
        json_auto_t *members = members_of(stream);
        json_auto_t *item = json_pack("{s:s, s:s}", "host", sites->agent->host.name, "state",
                                      state_of(stream));
        for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
            json_object_set(item, keys[i], json_object_get(stream, keys[i]));
        if (current_ms) {
            set_number(item, "age_ms", now_ms() - current_ms);
            set_number(item, "age_max_ms",
                       MAX_OF(json_number(stream, "age_max_ms"), json_number(item, "age_ms")));
        }

        for (size_t i = 0; i < json_array_size(members); i++) {
            const json_t *member = json_array_get(members, i);
            json_t *row = json_pack("{s:s, s:s, s:s}", "guest", json_str(member, "guest"),
                                    "guest_uuid", json_str(member, "uuid"), "volume_uuid",
                                    json_str(member, "volume"));
            json_object_update(row, item);
            verdicts_describe(sites, json_str(stream, "site"), json_str(member, "uuid"), row);
            json_array_append_new(list, row);
        }
    }
    return list;
}

void
streams_add_alarms(const struct sites *sites, json_t *status)
{
    const char *key;
    json_t *stream;
    json_object_foreach(sites->streams, key, stream) {
        json_auto_t *members = members_of(stream);
        const json_t *member;
        size_t i;
        json_array_foreach(members, i, member)
            verdicts_add_alarm(sites, json_str(stream, "site"), member, status);
    }
}

void
streams_add_protections(void *sites, json_t *list)
{
    const char *key;
    json_t *stream, *member;
    size_t i;

    json_object_foreach(((struct sites *)sites)->streams, key, stream) {
        json_auto_t *members = members_of(stream);
        json_t *guests = json_array();
        json_array_foreach(members, i, member)
            json_array_append_new(guests, notice_values("guest", json_str(member, "guest"), "uuid",
                                                        json_str(member, "uuid"), "volume_uuid",
                                                        json_str(member, "volume"), "age_ms",
                                                        age_of(stream)));
        json_array_append_new(list,
                              notice_values("site", json_str(stream, "site"), "max_age_ms",
                                            json_number(stream, "rpo_ms"), "why",
                                            rpc_args_text(stream, "error"), "guests", guests));
    }
}

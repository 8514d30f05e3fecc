/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A round reads a volume's record and writes it back if this host knows more.  There is one after
 * a mount and after each change; and regularly only while something is amiss, so a healthy cluster
 * reads nothing.  Of two hosts that write at once one wins, and the other's next round repairs
 * that.
 */
#include "daemon/members/members.h"

#include "base/clock.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "base/writer.h"
#include "daemon/calls/calls.h"
#include "daemon/parts.h"
#include "daemon/peers/gossip.h"
#include "daemon/peers/protocol.h"
#include "daemon/peers/reach.h"
#include "daemon/settings/job_ledger.h"
#include "daemon/settings/settings.h"
#include "daemon/settings/signed_roster.h"
#include "daemon/state/compare.h"
#include "daemon/state/record.h"

#include <errno.h>
#include <string.h>

#define POLL_MS 10000
#define CALL_MS 60000
#define FLUSH_MS 3000 /* if all hosts get the change over the network */
#define CHECK_MS 30000
#define AWAIT_MS 60000 /* an unreadable record must not keep the guests down */
#define FIRST_RELEASE 5

/* Those of unmounted volumes stay: they are few, and what they have shown remains true. */
struct copy {
    struct copy *next;
    struct members *members; /* NULL: the answer frees it */
    char uuid[37], why[300];
    uint64_t mounted_ns, read_ns; /* 'known_ns' of the mount that was asked, and has answered */
    uint64_t asked, done;         /* numbers of rounds */
    uint64_t due_ms, failing_ms;
    bool busy, proves, forgets;
    json_t *changes;
};

struct waiter {
    struct waiter *next;
    uint64_t round, until_ms;
    members_done *done;
    void *arg;
};

struct members {
    struct agent *agent;
    struct copy *copies;
    struct waiter *waiters;
    json_t *marks, *signed_roster;
    uint64_t counted, round, changed_ms, behind_ms;
};

static struct volume *
volume_of(const struct copy *copy)
{
    struct volumes *volumes = copy->members->agent->volumes;
    struct volume *volume = volumes ? volumes_find(volumes, copy->uuid) : NULL;
    return volume_is(volume, VOLUME_RESPONDING) ? volume : NULL;
}

static struct copy *
find_copy(const struct members *members, const struct volume *volume)
{
    struct copy *copy = members->copies;
    while (copy && strcmp(copy->uuid, volume->uuid) != 0)
        copy = copy->next;
    return copy;
}

static json_t *
marks_of(const struct agent *agent, const char *zone)
{
    json_t *marks = json_object();
    settings_add_marks(agent->settings, zone, marks);
    jobs_add_marks(agent, marks);
    return marks;
}

/* Makes a round due if this host has learned something. */
static void
refresh(struct members *members)
{
    json_t *signed_roster = signed_roster_get(members->agent);
    uint64_t count = settings_changes(members->agent->settings) + jobs_changes(members->agent);
    if (count == members->counted && signed_roster == members->signed_roster)
        return;
    json_auto_t *marks = members->marks, *roster = members->signed_roster;
    members->counted = count;
    members->marks = marks_of(members->agent, NULL);
    members->signed_roster = json_incref(signed_roster);
    if (json_equal(marks, members->marks) && roster == signed_roster)
        return;
    members->round++;
    members->changed_ms = clock_now_ms();
}

/* --- rounds ----------------------------------------------------------------------------------- */

static void advance(struct members *members);

static void
free_copy(struct copy *copy)
{
    json_decref(copy->changes);
    free(copy);
}

static void
end_round(void *arg, const struct rpc_answer *answer)
{
    struct copy *copy = arg;
    bool failed = answer->error && answer->error != -ENOSYS; /* that is an older mount.botella */
    copy->busy = false;
    if (!copy->members) {
        free_copy(copy);
        return;
    }
    copy->done = copy->asked;
    copy->due_ms = clock_now_ms() + POLL_MS;
    copy->proves &= !answer->error;
    copy->failing_ms = !failed ? 0 : copy->failing_ms ? copy->failing_ms : clock_now_ms();
    snprintf(copy->why, sizeof copy->why, "%s", failed ? answer->message : "");
    if (!failed)
        copy->read_ns = copy->mounted_ns;
    advance(copy->members);
}

/* A volume must not name a change that a crash of this host could still undo. */
static bool
is_stored(const struct host *host)
{
    if (MUTATE(RECORDS_UNSTORED))
        return true;

    char path[HOST_PATH_SIZE + 16];
    return !writer_is_pending(host_path(host->state_dir, "settings.json", path, sizeof path)) &&
           !writer_is_pending(host_path(host->state_dir, "jobs.json", path, sizeof path));
}

/* Returns the record to be written, or NULL. */
static json_t *
judge(struct copy *copy, const struct volume *volume, json_t *stored)
{
    struct members *members = copy->members;
    struct agent *agent = members->agent;
    struct roster *recorded = signed_roster_open(agent, stored);
    signed_roster_adopt(agent, recorded);
    refresh(members);
    json_auto_t *zone_marks = marks_of(agent, volume->zone);
    struct record_input input = { stored,
                                  recorded,
                                  agent->host.roster,
                                  agent->host.uuid,
                                  members->signed_roster,
                                  members->marks,
                                  zone_marks,
                                  .forgets = copy->forgets };
    for (const struct volume_slot *slot = volume->slots; slot < volume->slots + VOLUME_SLOTS_MAX;
         slot++)
        input.has_strangers |= slot->active && !record_has_member(input.roster, slot->host_uuid);
    struct record_verdict verdict = record_step(&input);
    roster_free(recorded);
    json_decref(copy->changes);
    copy->changes = verdict.changes;
    copy->proves = verdict.is_ours;
    copy->read_ns = copy->mounted_ns;
    return verdict.next;
}

static void
on_read(void *arg, const struct rpc_answer *answer)
{
    struct copy *copy = arg;
    struct volume *volume = copy->members && !answer->error ? volume_of(copy) : NULL;
    json_auto_t *next = volume ? judge(copy, volume, json_object_get(answer->result, "record"))
                               : NULL;
    const struct rpc_callback callback = { .done = end_round, .data = copy };
    if (answer->error || !copy->members || (volume && (!next || volume->read_only))) {
        copy->forgets = false;
        end_round(copy, answer);
        return;
    }
    /* Otherwise the next tick repeats the round. */
    copy->busy = next && is_stored(&copy->members->agent->host) &&
                 !volume_call(volume, "cluster.record", json_pack("{s:O}", "record", next), CALL_MS,
                              &callback);
    copy->forgets &= !copy->busy;
}

static void
begin_round(struct members *members, struct volume *volume)
{
    struct copy *copy = find_copy(members, volume);
    if (!copy && (copy = malloc(sizeof *copy))) {
        *copy = (struct copy){ members->copies, members };
        text_copy(copy->uuid, volume->uuid);
        members->copies = copy;
    }
    if (!copy || copy->busy ||
        (copy->mounted_ns == volume->known_ns &&
         (copy->done >= members->round ||
          (volume->failing_over && !members->waiters && copy->read_ns == volume->known_ns))))
        return;
    if (copy->mounted_ns != volume->known_ns) {
        copy->proves = false;
        copy->failing_ms = 0;
    }
    copy->mounted_ns = volume->known_ns;
    copy->asked = members->round;
    copy->done = MIN_OF(copy->done, copy->asked - 1);
    copy->busy = !volume_call(volume, "cluster.record", json_object(), CALL_MS,
                              &(struct rpc_callback){ .done = on_read, .data = copy });
}

/* A volume that has not answered in time proves nothing. */
static bool
is_over(struct members *members, const struct waiter *waiter)
{
    for (struct copy *copy = members->copies; copy; copy = copy->next) {
        if (copy->done >= waiter->round || !volume_of(copy))
            continue;
        if (clock_now_ms() < waiter->until_ms)
            return false;
        copy->proves = false;
        copy->failing_ms = copy->failing_ms ? copy->failing_ms : clock_now_ms();
        text_copy(copy->why, "the volume does not respond");
    }
    return true;
}

static void
advance(struct members *members)
{
    struct volumes *volumes = members->agent->volumes;
    refresh(members);
    for (struct volume *v = volumes ? volumes_first(volumes) : NULL; v; v = v->next)
        if (volume_is(v, VOLUME_RESPONDING))
            begin_round(members, v);
    for (struct waiter **link = &members->waiters, *waiter; (waiter = *link);) {
        if (!is_over(members, waiter)) {
            link = &waiter->next;
            continue;
        }
        *link = waiter->next;
        waiter->done(waiter->arg, false);
        free(waiter);
        link = &members->waiters;
    }
}

static void
await(struct members *members, uint64_t until_ms, members_done *done, void *arg)
{
    struct waiter *waiter = members && clock_now_ms() < until_ms ? malloc(sizeof *waiter) : NULL;
    if (!waiter) {
        done(arg, false);
        return;
    }
    *waiter = (struct waiter){ members->waiters, members->round, until_ms, done, arg };
    members->waiters = waiter;
    advance(members);
}

void
members_check(struct agent *agent, members_done *done, void *arg)
{
    struct members *members = agent_part_self(agent, &part_members);
    if (members)
        members->round++;
    await(members, MUTATE(PRUNES_UNREAD) ? 0 : clock_now_ms() + CHECK_MS, done, arg);
}

void
members_flush(struct agent *agent, members_done *done, void *arg)
{
    struct members *members = agent_part_self(agent, &part_members);
    if (members)
        refresh(members);
    json_auto_t *absent = members ? gossip_unreachable(agent->gossip) : NULL;
    uint64_t wait_ms = json_array_size(absent) ? CHECK_MS : FLUSH_MS;
    if (MUTATE(ANSWERS_UNRECORDED))
        wait_ms = 0;
    await(members, members ? members->changed_ms + wait_ms : 0, done, arg);
}

/* --- what follows ----------------------------------------------------------------------------- */

bool
members_awaits(const struct agent *agent, const struct volume *volume)
{
    if (MUTATE(STARTS_UNREAD))
        return false;

    const struct members *members = agent_part_self(agent, &part_members);
    const struct copy *copy = members ? find_copy(members, volume) : NULL;
    return members && (!copy || copy->read_ns != volume->known_ns) &&
           clock_now_ms() < volume->known_ns / NS_PER_MS + AWAIT_MS;
}

bool
members_lacks(struct agent *agent, const char *section)
{
    struct members *members = agent_part_self(agent, &part_members);
    const char *mark;
    json_t *number;
    if (!members)
        return false;
    refresh(members);
    for (const struct copy *copy = members->copies; copy; copy = copy->next)
        json_object_foreach(copy->changes, mark, number)
            if (!strncmp(mark, section, strlen(section)) &&
                json_integer_value(number) > json_number(members->marks, mark))
                return true;
    return false;
}

static json_t *
describe_missing(const struct members *members)
{
    for (const struct copy *copy = members->copies; copy; copy = copy->next) {
        const char *mark = record_missing(copy->changes, members->marks);
        const char *slash = mark ? strrchr(mark, '/') : NULL;
        char text[300];
        if (!slash)
            continue;
        snprintf(text, sizeof text,
                 "host %.63s has changed %.*s; start a host that has the change, or see botella "
                 "cluster accept",
                 slash + 1, (int)MIN_OF(slash - mark, 80L), mark);
        return rpc_json_text(text);
    }
    return NULL;
}

/* Whether a change on that manager would show on one of this host's volumes. */
static bool
is_witnessed(const struct members *members, const struct roster_host *manager)
{
    if (MUTATE(UNWITNESSED_PRUNES))
        return true;

    for (const struct copy *copy = members->copies; copy; copy = copy->next) {
        const struct volume *volume = copy->proves ? volume_of(copy) : NULL;
        if (volume && (!volume->zone[0] || roster_zones_have(&manager->zones, volume->zone)))
            return protocol_knows_release(members->agent, manager->name, FIRST_RELEASE);
    }
    return false;
}

json_t *
members_doubt(struct agent *agent)
{
    struct members *members = agent_part_self(agent, &part_members);
    const struct roster *roster = agent->host.roster;
    if (!members || !agent->host.self)
        return json_string("this host is no working member of the cluster");
    refresh(members);
    json_t *doubt = MUTATE(STALE_PRUNES) ? NULL : describe_missing(members);
    for (const struct roster_host *host = roster->hosts;
         !doubt && host < roster->hosts + roster->host_count; host++)
        if (host != agent->host.self && zones_reaches_all(agent, host->name) &&
            !gossip_is_current(agent->gossip, host->name) && !is_witnessed(members, host))
            doubt = json_sprintf("host %s cannot be reached, and no volume here shows whether it "
                                 "has changed the settings",
                                 host->name);
    return doubt;
}

/* --- the part --------------------------------------------------------------------------------- */

static void
on_accepted(void *request, bool stopping)
{
    if (stopping)
        rpc_request_error(request, -ECANCELED, "botellad is stopping");
    else
        rpc_request_result(request, json_object());
}

static void
on_accept(struct rpc_request *request, json_t *args, void *self)
{
    struct members *members = self;
    char why[400];
    (void)args;
    if (!strcmp(rpc_request_peer(request)->host, members->agent->host.name) &&
        zones_check_manager(members->agent, why, sizeof why)) {
        rpc_request_error(request, BOT_EZONE, "%s", why);
        return;
    }
    for (struct copy *copy = members->copies; copy; copy = copy->next) {
        copy->forgets = volume_of(copy) != NULL;
        json_decrefp(&copy->changes);
    }
    members_check(members->agent, on_accepted, request);
}

static json_t *
merge_accepted(json_t *parts, json_t *unreachable, const json_t *args)
{
    (void)parts, (void)args;
    return json_pack("{s:O}", "unreachable", unreachable);
}

static bool
has_late_host(const struct volume *volume)
{
    for (unsigned i = 0; i < VOLUME_SLOTS_MAX; i++)
        if (volume->slots[i].active && volume->slots[i].late)
            return true;
    return false;
}

static void
on_tick(void *self, const struct inventory_table *table)
{
    struct members *members = self;
    json_auto_t *absent = gossip_unreachable(members->agent->gossip),
                *missing = describe_missing(members);
    uint64_t now_ms = clock_now_ms();
    (void)table;
    members->behind_ms = !missing ? 0 : members->behind_ms ? members->behind_ms : now_ms;
    for (struct copy *copy = members->copies; copy; copy = copy->next) {
        const struct volume *volume = volume_of(copy);
        if (!volume)
            copy->failing_ms = 0; /* that has an alarm of its own */
        /* A failover has the LUN to itself. */
        if (!volume || volume->failing_over || has_late_host(volume) ||
            (copy->proves && !missing && !json_array_size(absent)))
            copy->due_ms = now_ms + POLL_MS;
        else if (now_ms >= copy->due_ms && !copy->busy)
            copy->done = 0;
    }
    advance(members);
}

static void
on_event(void *self, json_t *event)
{
    if (json_says(event, "event", event_kinds[EVENT_VOLUME_MOUNTED].name))
        advance(self);
}

static void
on_roster_stored(void *agent, int error, const char *why)
{
    struct members *members = agent_part_self(agent, &part_members);
    (void)why;
    if (members && !error)
        advance(members);
}

/* Only the CA's host can sign a roster, so it does that as soon as it may. */
static void
on_roster(void *self)
{
    struct agent *agent = ((struct members *)self)->agent;
    char path[HOST_PATH_SIZE + 16];
    if (writer_is_pending(host_path(agent->host.conf_dir, "cluster.conf", path, sizeof path)))
        writer_wait(0, writer_mark(), on_roster_stored, agent);
}

static void
add_status(void *self, json_t *status)
{
    const struct members *members = self;
    json_auto_t *missing = describe_missing(members);
    uint64_t now_ms = clock_now_ms();
    if (missing && members->behind_ms && now_ms - members->behind_ms >= POLL_MS &&
        members->agent->host.self && !MUTATE(STALE_SILENTLY))
        alarm_raise(status, ALARM_SETTINGS_BEHIND, NULL, "why", json_incref(missing));
    for (const struct copy *copy = members->copies; copy; copy = copy->next) {
        const struct volume *volume = volume_of(copy);
        if (volume && copy->failing_ms && now_ms - copy->failing_ms >= COMPARE_GRACE_MS &&
            !MUTATE(RECORD_FAILS_SILENTLY))
            alarm_raise(status, ALARM_RECORD_FAILED, subject_volume(copy->uuid), "volume",
                        volume->label, "why", copy->why);
    }
}

static void
close_part(void *self)
{
    struct members *members = self;
    for (struct waiter *waiter; (waiter = members->waiters); free(waiter)) {
        members->waiters = waiter->next;
        waiter->done(waiter->arg, true);
    }
    for (struct copy *copy; (copy = members->copies);) {
        members->copies = copy->next;
        copy->members = NULL;
        if (!copy->busy)
            free_copy(copy);
    }
    json_decref(members->marks);
    json_decref(members->signed_roster);
    free(members);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    struct members *members = agent->settings ? malloc(sizeof *members) : NULL;
    int error = members ? members_add_address_verbs(agent) : -ENOMEM;
    if (!error)
        error = calls_add_merged(agent->calls, "cluster.accept", on_accept, members,
                                 merge_accepted);
    if (error) {
        free(members);
        return error;
    }
    *members = (struct members){ agent, .round = 1 };
    *ret_self = members;
    return 0;
}

const struct agent_part part_members = {
    .name = "members",
    .open = open_part,
    .close = close_part,
    .status = add_status,
    .inventory = on_tick,
    .event = on_event,
    .roster = on_roster,
};

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps the record on each volume current, in rounds.  A round reads a volume's record and writes
 * it back if this host knows more.  There is one after a mount and after each change.  Rounds are
 * repeated only while something is amiss, so a healthy cluster reads nothing.  If two hosts write
 * at once, one wins, and the other's next round repairs that.
 */
#include "daemon/members/members.h"

#include "base/clock.h"
#include "base/json_member.h"
#include "base/mutate.h"
#include "base/replica.h"
#include "base/scope.h"
#include "base/text.h"
#include "base/writer.h"
#include "daemon/calls/calls.h"
#include "daemon/members/absence.h"
#include "daemon/notices/notices.h"
#include "daemon/parts.h"
#include "daemon/peers/gossip.h"
#include "daemon/peers/reach.h"
#include "daemon/settings/job_ledger.h"
#include "daemon/settings/rebuild.h"
#include "daemon/settings/settings.h"
#include "daemon/settings/signed_roster.h"
#include "daemon/settings/zone_mounts.h"
#include "daemon/state/compare.h"
#include "daemon/state/record.h"
#include "zones/sections.h"

#include <errno.h>
#include <string.h>

#define POLL_MS 10000 /* between the rounds while something is amiss */
#define CALL_MS 60000
#define FLUSH_MS 3000  /* the wait for the volumes if all hosts get the change over the network */
#define CHECK_MS 30000 /* the wait for the volumes otherwise */
#define AWAIT_MS 60000 /* an unreadable record must not keep the guests down */

/* What this host knows of the record on one volume.  The copies of unmounted volumes stay: they are
 * few, and what they have shown remains true. */
struct copy {
    struct copy *next;
    struct members *members; /* NULL: the part has closed, and the pending answer frees this */
    char uuid[37];           /* of the volume */

    /* A volume's 'known_ns' tells one mount of it from the next. */
    uint64_t mounted_ns; /* the mount that was last asked */
    uint64_t read_ns;    /* the mount that last answered */

    uint64_t asked;  /* the number of the last round that was begun */
    uint64_t done;   /* that of the last one that ended; 0 forces another */
    uint64_t due_ms; /* when the round is repeated if something is amiss */
    bool busy;       /* a call to the volume is in progress */
    bool forgets;    /* cluster.accept: this round drops the changes that this host lacks */

    bool proves;       /* the record was read and is this cluster's, so 'changes' is complete */
    bool has_missed;   /* it has shown a change while its author was cut off, and still lacks one */
    json_t *changes;   /* the marks of the record; may be NULL */
    json_t *shutdowns; /* likewise */
    json_t *earlier;   /* those that were there when this mount was first read; likewise */
    char zone[ROSTER_NAME_SIZE]; /* of the volume */
    uint64_t member_ns;  /* the mount during which the record has named this host as a member */
    uint64_t failing_ms; /* since when the rounds fail; 0 if they do not */
    char why[300];       /* why they fail */
};

/* A caller of members_check() or members_flush(). */
struct waiter {
    struct waiter *next;
    uint64_t round;    /* it waits until each volume has ended this round, */
    uint64_t until_ms; /* but no longer than this */
    members_done *done;
    void *arg;
};

struct members {
    struct agent *agent;
    struct copy *copies;
    struct waiter *waiters;
    uint64_t round;     /* the number of the round that each volume should have had; at least 1 */
    uint64_t behind_ms; /* since when a volume shows a change that this host lacks; 0 if none */

    /* What this host has to record, as of the last refresh(). */
    json_t *marks;
    json_t *signed_roster;
    json_t *shutdown;    /* may be NULL */
    bool has_returned;   /* see members_note_return() */
    uint64_t counted;    /* the changes of the settings and jobs, which 'marks' reflects */
    uint64_t changed_ms; /* when the marks or the roster last changed */
};

/* Returns NULL unless the volume is mounted and responds. */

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

    json_auto_t *old_marks = members->marks;
    json_auto_t *old_roster = members->signed_roster;
    members->counted = count;
    members->marks = marks_of(members->agent, NULL);
    members->signed_roster = json_incref(signed_roster);
    if (json_equal(old_marks, members->marks) && old_roster == signed_roster)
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
    json_decref(copy->shutdowns);
    json_decref(copy->earlier);
    free(copy);
}

static void
note_failure(struct copy *copy, const char *why)
{
    if (!copy->failing_ms)
        copy->failing_ms = clock_now_ms();
    snprintf(copy->why, sizeof copy->why, "%s", why);
}

static void
end_round(void *arg, const struct rpc_answer *answer)
{
    struct copy *copy = arg;

    copy->busy = false;
    if (!copy->members) {
        free_copy(copy);
        return;
    }

    copy->done = copy->asked;
    copy->due_ms = clock_now_ms() + POLL_MS;

    if (answer->error) {
        copy->proves = false;
        note_failure(copy, answer->message);
    } else {
        copy->failing_ms = 0;
        copy->why[0] = '\0';
        copy->read_ns = copy->mounted_ns;
    }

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

static bool
has_strangers(const struct volume *volume, const struct roster *roster)
{
    for (unsigned i = 0; i < VOLUME_SLOTS_MAX; i++)
        if (volume->slots[i].active && !record_has_member(roster, volume->slots[i].host_uuid))
            return true;
    return false;
}

/* Returns the marks that this host records on the volumes of 'zone'.  Unless it is a manager, the
 * others may never accept its own changes, and would wait for them for ever. */
static json_t *
marks_to_record(struct agent *agent, const char *zone)
{
    json_t *marks = marks_of(agent, zone);
    if (zones_reaches_all(agent, agent->host.name))
        return marks;

    const char *mark;
    json_t *number;
    void *next;
    json_object_foreach_safe(marks, next, mark, number)
        if (strcmp(strrchr(mark, '/') + 1, agent->host.name) == 0)
            json_object_del(marks, mark);
    return marks;
}

/* A host that was restored from an image lacks changes of its own.  Its new changes must not hide
 * that, so it marks them with another name until it has the old ones again. */
static void
choose_marker(struct members *members)
{
    struct agent *agent = members->agent;
    json_int_t missing = 0;
    for (const struct copy *copy = members->copies; copy; copy = copy->next)
        missing = MAX_OF(missing,
                         record_missing_own(copy->changes, members->marks, agent->host.name));

    char marker[REPLICA_MARKER_SIZE];
    if (missing)
        snprintf(marker, sizeof marker, "%s" REPLICA_ALIAS "%lld", agent->host.name, missing);
    else
        text_copy(marker, agent->host.name);
    settings_mark_as(agent->settings, marker);
    jobs_mark_as(agent, marker);
}

/* Adopts the roster 'recorded' of the record 'stored', unless that is foreign.  Returns the
 * beginning of the input for record_step(). */
static struct record_input
learn_roster(struct agent *agent, const char *volume, json_t *stored, const struct roster *recorded,
             bool has_outlived)
{
    struct record_input input = {
        .stored = stored,
        .recorded = recorded,
        .roster = agent->host.roster,
        .volume = volume,
        .added_ms = json_number(zone_mounts_find(agent, volume), "since_ms"),
        .now_ms = clock_wall_ns() / (int64_t)NS_PER_MS,
        .has_outlived = has_outlived,
    };

    if (!record_is_foreign(&input))
        signed_roster_adopt(agent, recorded);
    input.roster = agent->host.roster; /* that may have replaced it */
    return input;
}

void
members_preview(struct agent *agent, const char *volume, json_t *stored)
{
    struct roster *recorded = signed_roster_open(agent, stored);
    (void)learn_roster(agent, volume, stored, recorded, false);
    roster_free(recorded);
}

/* A host that reconnects counts as current before its changes have arrived. */
static void
note_missed(struct copy *copy)
{
    const struct members *members = copy->members;
    bool had_missed = copy->has_missed;
    const char *mark;
    json_t *number;

    copy->has_missed = false;
    json_object_foreach(copy->changes, mark, number) {
        const char *slash = strrchr(mark, '/');
        if (!slash || json_integer_value(number) <= json_number(members->marks, mark))
            continue;
        if (had_missed || !gossip_is_current(members->agent->gossip, slash + 1))
            copy->has_missed = true;
    }
}

/* Learns from the record 'stored'.  Returns the record to be written, or NULL. */
static json_t *
judge(struct copy *copy, const struct volume *volume, json_t *stored)
{
    struct members *members = copy->members;
    struct agent *agent = members->agent;

    /* A rebuild while this host was alive on the volume was a rehearsal, which dissolves nothing.
     */
    struct roster *recorded = signed_roster_open(agent, stored);
    bool is_rebuilt = record_is_rebuild(recorded, agent->host.roster);
    bool has_outlived = is_rebuilt && copy->member_ns == volume->known_ns;
    if (!is_rebuilt)
        copy->member_ns = volume->known_ns;

    struct record_input input = learn_roster(agent, copy->uuid, stored, recorded, has_outlived);
    refresh(members);

    json_auto_t *zone_marks = marks_to_record(agent, volume->zone);
    input.self = agent->host.uuid;
    input.signed_roster = members->signed_roster;
    input.marks = members->marks;
    input.zone_marks = zone_marks;
    input.name = agent->host.name;
    input.shutdown = members->shutdown;
    input.has_strangers = has_strangers(volume, agent->host.roster);
    input.forgets = copy->forgets;

    struct record_verdict verdict = record_step(&input);
    roster_free(recorded);

    json_decref(copy->changes);
    json_decref(copy->shutdowns);
    copy->changes = verdict.changes;
    copy->shutdowns = verdict.shutdowns;
    note_missed(copy);
    if (copy->read_ns != copy->mounted_ns) {
        json_decref(copy->earlier);
        copy->earlier = json_incref(copy->shutdowns);
    }

    text_copy(copy->zone, volume->zone);
    copy->proves = verdict.is_ours;
    copy->read_ns = copy->mounted_ns;
    choose_marker(members);
    return verdict.next;
}

/* Returns whether the call was sent.  Its answer ends the round. */
static bool
write_record(struct copy *copy, struct volume *volume, json_t *record)
{
    if (!is_stored(&copy->members->agent->host))
        return false;

    const struct rpc_callback callback = { .done = end_round, .data = copy };
    int error = volume_call(volume, "cluster.record", json_pack("{s:O}", "record", record), CALL_MS,
                            &callback);
    return !error;
}

static void
end_without_writing(struct copy *copy, const struct rpc_answer *answer)
{
    copy->forgets = false;
    end_round(copy, answer);
}

/* If this clears 'busy' without ending the round, the next tick repeats the round. */
static void
on_read(void *arg, const struct rpc_answer *answer)
{
    struct copy *copy = arg;
    if (answer->error || !copy->members) {
        end_without_writing(copy, answer);
        return;
    }

    struct volume *volume = volume_of(copy);
    if (!volume) {
        copy->busy = false;
        return;
    }

    json_auto_t *next = judge(copy, volume, json_object_get(answer->result, "record"));
    if (!next || volume->read_only) {
        end_without_writing(copy, answer);
        return;
    }

    copy->busy = write_record(copy, volume, next);
    if (copy->busy)
        copy->forgets = false;
}

/* Returns NULL without memory. */
static struct copy *
find_or_add_copy(struct members *members, const struct volume *volume)
{
    struct copy *copy = find_copy(members, volume);
    if (copy)
        return copy;

    copy = malloc(sizeof *copy);
    if (!copy)
        return NULL;

    *copy = (struct copy){ .next = members->copies, .members = members };
    text_copy(copy->uuid, volume->uuid);
    members->copies = copy;
    return copy;
}

static bool
needs_round(const struct copy *copy, const struct volume *volume)
{
    if (copy->mounted_ns != volume->known_ns)
        return true;
    if (copy->done >= copy->members->round)
        return false;

    /* A failover has the LUN to itself, unless somebody waits for the record. */
    bool is_awaited = copy->members->waiters || copy->read_ns != volume->known_ns;
    return !volume->failing_over || is_awaited;
}

static void
begin_round_if_due(struct members *members, struct volume *volume)
{
    struct copy *copy = find_or_add_copy(members, volume);
    if (!copy || copy->busy || !needs_round(copy, volume))
        return;

    if (copy->mounted_ns != volume->known_ns) {
        copy->mounted_ns = volume->known_ns;
        copy->proves = false;
        copy->failing_ms = 0;
    }

    /* A new mount repeats a round that was done already. */
    copy->asked = members->round;
    copy->done = MIN_OF(copy->done, copy->asked - 1);

    const struct rpc_callback callback = { .done = on_read, .data = copy };
    int error = volume_call(volume, "cluster.record", json_object(), CALL_MS, &callback);
    copy->busy = !error;
}

/* Whether the wait is over.  Volumes that have not answered in time are marked as failing. */
static bool
is_over(struct members *members, const struct waiter *waiter)
{
    for (struct copy *copy = members->copies; copy; copy = copy->next) {
        if (copy->done >= waiter->round || !volume_of(copy))
            continue;
        if (clock_now_ms() < waiter->until_ms)
            return false;

        copy->proves = false;
        note_failure(copy, "the volume does not respond");
    }
    return true;
}

static void
release_waiters(struct members *members)
{
    struct waiter **link = &members->waiters;
    while (*link) {
        struct waiter *waiter = *link;
        if (!is_over(members, waiter)) {
            link = &waiter->next;
            continue;
        }

        *link = waiter->next;
        waiter->done(waiter->arg, false);
        free(waiter);
        link = &members->waiters; /* the callback may have changed the list */
    }
}

static void
advance(struct members *members)
{
    struct volumes *volumes = members->agent->volumes;

    refresh(members);
    choose_marker(members);
    for (struct volume *v = volumes ? volumes_first(volumes) : NULL; v; v = v->next)
        if (volume_is(v, VOLUME_RESPONDING))
            begin_round_if_due(members, v);
    release_waiters(members);
}

/* Calls 'done' when the present round has ended on all volumes, or at 'until_ms'. */
static void
await(struct members *members, uint64_t until_ms, members_done *done, void *arg)
{
    struct waiter *waiter = clock_now_ms() < until_ms ? malloc(sizeof *waiter) : NULL;
    if (!waiter) {
        done(arg, false);
        return;
    }

    *waiter = (struct waiter){
        .next = members->waiters,
        .round = members->round,
        .until_ms = until_ms,
        .done = done,
        .arg = arg,
    };
    members->waiters = waiter;
    advance(members);
}

static bool
has_absent_host(const struct agent *agent)
{
    json_auto_t *absent = gossip_unreachable(agent->gossip);
    return json_array_size(absent) > 0;
}

void
members_check(struct agent *agent, members_done *done, void *arg)
{
    struct members *members = agent_part_self(agent, &part_members);
    if (!members) {
        done(arg, false);
        return;
    }

    members->round++;
    await(members, MUTATE(PRUNES_UNREAD) ? 0 : clock_now_ms() + CHECK_MS, done, arg);
}

void
members_catch_up(struct agent *agent, members_done *done, void *arg)
{
    struct members *members = agent_part_self(agent, &part_members);
    if (!members || !has_absent_host(agent)) {
        done(arg, false);
        return;
    }

    members->round++;
    await(members, clock_now_ms() + FLUSH_MS, done, arg);
}

void
members_flush(struct agent *agent, members_done *done, void *arg)
{
    struct members *members = agent_part_self(agent, &part_members);
    if (!members) {
        done(arg, false);
        return;
    }

    refresh(members);

    uint64_t wait_ms = has_absent_host(agent) ? CHECK_MS : FLUSH_MS;
    if (MUTATE(ANSWERS_UNRECORDED))
        wait_ms = 0;
    await(members, members->changed_ms + wait_ms, done, arg);
}

bool
members_has_told(struct agent *agent, const struct roster_host *host)
{
    const struct members *members = agent_part_self(agent, &part_members);

    for (const struct copy *copy = members ? members->copies : NULL; copy; copy = copy->next) {
        bool is_recorded = volume_of(copy) && copy->proves && !copy->failing_ms;
        if (is_recorded && (!*copy->zone || roster_zones_have(&host->zones, copy->zone)))
            return true;
    }
    return false;
}

void
members_record_shutdown(struct agent *agent, json_t *shutdown)
{
    struct members *members = agent_part_self(agent, &part_members);
    if (!members || members->shutdown == shutdown || json_equal(members->shutdown, shutdown)) {
        json_decref(shutdown);
        return;
    }

    json_decref(members->shutdown);
    members->shutdown = shutdown;
    members->round++;
    members->changed_ms = clock_now_ms();
}

/* --- what follows ----------------------------------------------------------------------------- */

bool
members_awaits(const struct agent *agent, const struct volume *volume)
{
    if (MUTATE(STARTS_UNREAD))
        return false;

    const struct members *members = agent_part_self(agent, &part_members);
    if (!members)
        return false;

    const struct copy *copy = find_copy(members, volume);
    bool is_read = copy && copy->read_ns == volume->known_ns;
    return !is_read && clock_now_ms() < volume->known_ns / NS_PER_MS + AWAIT_MS;
}

static void
add_shutdowns(const struct copy *copy, json_t *all)
{
    const char *host;
    json_t *item;

    json_object_foreach(copy->shutdowns, host, item) {
        const json_t *earlier = json_object_get(copy->earlier, host);
        json_t *added = json_copy(item);
        bool is_new = !earlier || !json_says(earlier, "id", json_str(item, "id"));

        json_object_set_new(added, "is_new", json_boolean(is_new));
        json_object_set_new(all, host, added);
    }
}

void
members_note_return(struct agent *agent)
{
    struct members *members = agent_part_self(agent, &part_members);
    if (members)
        members->has_returned = true;
}

bool
members_has_returned(const struct agent *agent)
{
    const struct members *members = agent_part_self(agent, &part_members);
    return members && members->has_returned;
}

json_t *
members_shutdowns(const struct agent *agent, const char *zone)
{
    const struct members *members = agent_part_self(agent, &part_members);
    json_t *all = json_object();

    for (const struct copy *copy = members ? members->copies : NULL; copy; copy = copy->next)
        if (!zone || !copy->zone[0] || strcmp(copy->zone, zone) == 0)
            add_shutdowns(copy, all);
    return all;
}

bool
members_lacks(struct agent *agent, const char *section)
{
    struct members *members = agent_part_self(agent, &part_members);
    if (!members)
        return false;

    refresh(members);
    for (const struct copy *copy = members->copies; copy; copy = copy->next)
        if (record_missing_under(copy->changes, members->marks, section))
            return true;
    return false;
}

/* Returns a new string about a 'mark' that this host lacks; NULL if that is NULL or malformed. */
static json_t *
describe_mark(const char *mark)
{
    const char *slash = mark ? strrchr(mark, '/') : NULL; /* the host's name follows it */
    if (!slash)
        return NULL;

    char text[300];
    snprintf(text, sizeof text,
             "host %.*s has changed %.*s; start a host that has the change, or see botella "
             "cluster accept",
             (int)MIN_OF(strcspn(slash + 1, REPLICA_ALIAS), (size_t)63), slash + 1,
             (int)MIN_OF(slash - mark, 80L), mark);
    return rpc_json_text(text);
}

/* Returns a new string about a change that this host lacks, or NULL. */
static json_t *
describe_missing(const struct members *members)
{
    json_t *missing = rebuild_doubt(members->agent);
    for (const struct copy *copy = members->copies; copy && !missing; copy = copy->next)
        missing = describe_mark(record_missing(copy->changes, members->marks));
    return missing;
}

static bool
stays_behind(const struct members *members)
{
    return members->behind_ms && clock_now_ms() - members->behind_ms >= POLL_MS;
}

/* Returns a mark of 'section' that this host lacks, or NULL.  A change of a connected host may only
 * have reached the volume first; that host answers its command once this one has it. */
static const char *
missed_mark(const struct members *members, const struct section *section)
{
    char prefix[64];
    snprintf(prefix, sizeof prefix, "%s/", section->name);

    for (const struct copy *copy = members->copies; copy; copy = copy->next) {
        const char *mark = record_missing_under(copy->changes, members->marks, prefix);
        if (!mark)
            continue;

        const char *author = mark + strlen(prefix);
        bool is_connected = gossip_is_current(members->agent->gossip, author);
        if (!is_connected || copy->has_missed || stays_behind(members))
            return mark;
    }
    return NULL;
}

json_t *
members_doubt_access(struct agent *agent)
{
    struct members *members = agent_part_self(agent, &part_members);
    json_t *doubt = rebuild_doubt(agent);
    if (doubt || !members)
        return doubt;

    refresh(members);
    for (const struct section *section = sections; section->name && !doubt; section++)
        if (section->flags & SECTION_ACCESS)
            doubt = describe_mark(missed_mark(members, section));
    return doubt;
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
            return true;
    }
    return false;
}

json_t *
members_doubt(struct agent *agent, const char *rule)
{
    struct members *members = agent_part_self(agent, &part_members);
    const struct roster *roster = agent->host.roster;
    if (!members || !agent->host.self)
        return json_string("this host is no working member of the cluster");

    refresh(members);
    json_t *missing = MUTATE(STALE_PRUNES) ? NULL : describe_missing(members);
    if (missing)
        return missing;
    if (notices_have_conflict(agent, rule))
        return json_sprintf("%s was changed on two hosts at once; check it, then run botella alarm "
                            "ack settings.conflict",
                            rule);

    for (unsigned i = 0; i < roster->host_count; i++) {
        const struct roster_host *host = &roster->hosts[i];
        bool is_other_manager = host != agent->host.self && zones_reaches_all(agent, host->name);
        if (!is_other_manager || gossip_is_current(agent->gossip, host->name))
            continue;

        if (!is_witnessed(members, host))
            return json_sprintf("host %s cannot be reached, and no volume here shows whether it "
                                "has changed the settings",
                                host->name);
    }
    return NULL;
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

/* cluster.accept, on each host: gives up the changes that the volumes show and the host lacks. */
static void
on_accept(struct rpc_request *request, json_t *args, void *self)
{
    struct members *members = self;
    char why[400];
    (void)args;

    bool is_asked_here = strcmp(rpc_request_peer(request)->host, members->agent->host.name) == 0;
    if (is_asked_here && zones_check_manager(members->agent, why, sizeof why)) {
        rpc_request_error(request, BOT_EZONE, "%s", why);
        return;
    }

    int error = is_asked_here ? rebuild_accept(members->agent) : 0;
    if (error) {
        rpc_request_error(request, error, "%s", settings_strerror(error));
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
    json_auto_t *missing = describe_missing(members);
    bool is_amiss = missing || has_absent_host(members->agent);
    uint64_t now_ms = clock_now_ms();
    (void)table;

    if (!missing)
        members->behind_ms = 0;
    else if (!members->behind_ms)
        members->behind_ms = now_ms;

    for (struct copy *copy = members->copies; copy; copy = copy->next) {
        const struct volume *volume = volume_of(copy);
        if (!volume)
            copy->failing_ms = 0; /* that has an alarm of its own */

        /* A failover, which a late host may soon cause, has the LUN to itself. */
        bool may_poll = volume && !volume->failing_over && !has_late_host(volume);
        bool needs_poll = is_amiss || !copy->proves;
        if (!may_poll || !needs_poll)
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

/* Only the CA's host can sign a roster.  It does so in refresh(), once the roster is stored. */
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

    if (missing && stays_behind(members) && members->agent->host.self && !MUTATE(STALE_SILENTLY))
        alarm_raise(status, ALARM_SETTINGS_BEHIND, NULL, "why", json_incref(missing));

    for (const struct copy *copy = members->copies; copy; copy = copy->next) {
        const struct volume *volume = volume_of(copy);
        bool keeps_failing = copy->failing_ms && now_ms - copy->failing_ms >= COMPARE_GRACE_MS;
        if (volume && keeps_failing && !MUTATE(RECORD_FAILS_SILENTLY))
            alarm_raise(status, ALARM_RECORD_FAILED, subject_volume(copy->uuid), "volume",
                        volume->label, "why", copy->why);
    }
}

static void
close_part(void *self)
{
    struct members *members = self;

    while (members->waiters) {
        struct waiter *waiter = members->waiters;
        members->waiters = waiter->next;
        waiter->done(waiter->arg, true);
        free(waiter);
    }

    while (members->copies) {
        struct copy *copy = members->copies;
        members->copies = copy->next;
        copy->members = NULL;
        if (!copy->busy)
            free_copy(copy);
    }

    json_decref(members->marks);
    json_decref(members->shutdown);
    json_decref(members->signed_roster);
    free(members);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    if (!agent->settings)
        return -ENOMEM;

    struct members *members = malloc(sizeof *members);
    if (!members)
        return -ENOMEM;
    *members = (struct members){ .agent = agent, .round = 1 };

    int error = members_add_address_verbs(agent);
    if (!error)
        error = calls_add_merged(agent->calls, "cluster.accept", on_accept, members,
                                 merge_accepted);
    if (error) {
        free(members);
        return error;
    }

    *ret_self = members;
    return 0;
}

static void
add_report(void *self, json_t *report)
{
    const struct members *members = self;
    absence_add_report(members->agent, report);
}

const struct agent_part part_members = {
    .name = "members",
    .report = add_report,
    .open = open_part,
    .close = close_part,
    .status = add_status,
    .inventory = on_tick,
    .event = on_event,
    .roster = on_roster,
};

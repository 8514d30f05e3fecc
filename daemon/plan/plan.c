/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/plan/plan.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/json_member.h"
#include "base/text.h"
#include "daemon/calls/rules.h"
#include "daemon/inventory/inventory.h"
#include "daemon/local/guests.h"
#include "daemon/plan/fit_private.h"
#include "hypervisor/conf/guest_drill.h"
#include "hypervisor/guest_files.h"
#include "migrate/failover.h"
#include "migrate/placing.h"

#include <errno.h>
#include <search.h>
#include <stdio.h>
#include <string.h>

#define SETTLE_MS 10000 /* the longest wait for changes to end */

/* What the plan remembers about a guest that runs here. */
struct note {
    char name[GUEST_NAME_SIZE]; /* comes first, so that a name can stand for its note */
    struct note *next;
    uint64_t seen_tick;      /* the last tick that found it running; 0: none has yet */
    json_int_t version;      /* of its facts, at that tick */
    bool was_read;           /* its guest.conf */
    json_int_t read_version; /* what 'version' was then */
    json_t *edited;          /* its spec with the keys of guest.conf as last read, or NULL */
};

struct plan {
    struct guests *guests;
    struct note *notes;
    void *note_index; /* of the same, by name, for tsearch() */
    uint64_t ticks;
    json_t *hosts_seen;  /* their fingerprint_hosts() at the last tick */
    uint64_t changed_ms; /* of the first change since the hosts were asked; 0: none */
    uint64_t asked_ms;   /* 0: never */
    unsigned refreshing; /* refreshes that are under way */

    /* The input and the output of placing.h, in the form in which hosts exchange them. */
    json_t *unfit;  /* { GUEST: { HOST: [reason] } }: the lasting objections of the hosts */
    json_t *placed; /* [spec], in start order; the specs are never modified */
};

/* One plan_refresh(): read the definitions, ask the hosts, place the guests. */
struct refresh {
    struct plan *plan;
    json_t *versions; /* { GUEST: the "as_of" for its spec }, taken before it is read */
    unsigned looks;   /* reads that are under way, and one more while they are being begun */
    plan_done *done;  /* NULL: nobody waits */
    void *arg;
};

/* One plan_moves(). */
struct moving {
    struct plan *plan;
    char name[GUEST_NAME_SIZE]; /* "": all guests */
    json_t *avoid;
    plan_done *done;
    void *arg;
};

/* For the visitors of guest_host_each() that make a list of specs. */
struct collecting {
    struct plan *plan;
    json_t *specs;
    const char *host; /* for residents: this one */
};

/* --- notes ------------------------------------------------------------------------------------ */

static int
compare_names(const void *a, const void *b)
{
    return strcmp(a, b);
}

static struct note *
find_note(const struct plan *plan, const char *name)
{
    struct note **found = tfind(name, &plan->note_index, compare_names);
    return found ? *found : NULL;
}

/* Finds the note or adds an empty one.  Returns NULL without memory. */
static struct note *
get_note(struct plan *plan, const char *name)
{
    struct note *note = find_note(plan, name);
    if (note)
        return note;

    note = calloc(1, sizeof *note);
    if (!note)
        return NULL;
    text_copy(note->name, name);
    if (!tsearch(note, &plan->note_index, compare_names)) {
        free(note);
        return NULL;
    }

    note->next = plan->notes;
    plan->notes = note;
    return note;
}

static void
drop_note(struct plan *plan, struct note **link)
{
    struct note *note = *link;
    *link = note->next;
    tdelete(note, &plan->note_index, compare_names);
    json_decref(note->edited);
    free(note);
}

/* --- this host's guests ----------------------------------------------------------------------- */

/*
 * A `set` reaches every inventory before it is answered, but the plan of the guest's host only
 * seconds later.  So the facts override a spec whose "as_of" is an earlier version of them.
 */
json_t *
plan_freshen(const struct inventory_table *table, json_t *spec)
{
    const struct inventory_entry *entry = inventory_table_find(table, json_str(spec, "volume"),
                                                               json_str(spec, "guest"));
    if (!entry)
        return spec;

    if (!json_object_get(spec, "uuid"))
        json_object_set_new(spec, "uuid", json_string(entry->guest.uuid));
    if (entry->guest.placement && (json_int_t)entry->version > json_number(spec, "as_of"))
        placing_set_policy(spec, entry->guest.placement);
    return spec;
}

/* Returns the spec of a guest that is not down, or NULL. */
static json_t *
spec_of(const struct plan *plan, const struct guest *guest)
{
    const struct volume *volume = guests_volume_of(plan->guests, guest);
    const struct qemu_config *running = guest_resolved(guest);
    if (!volume || guest_is_down(guest))
        return NULL;

    const struct note *note = find_note(plan, guest_name(guest));
    json_t *spec;
    if (note && note->edited)
        spec = json_copy(note->edited);
    else
        spec = placing_spec(guest_conf(guest), volume->uuid, volume->claimed_zone);

    /* An edit of its memory does not change what the guest uses now. */
    uint64_t bytes = running ? running->conf.memory_bytes : guest_conf(guest)->memory_bytes;
    json_object_set_new(spec, "memory_bytes", json_integer((json_int_t)bytes));
    return plan_freshen(plan->guests->agent->known, spec);
}

/* Whether a start would keep the machine version in 'conf' although the guest is not pinned. */
static bool
keeps_version(struct plan *plan, const struct volume *volume, const struct guest_conf *conf)
{
    struct qemu_zone zone;
    char why[GUEST_WHY_SIZE];
    if (guests_zone(plan->guests, volume->mount_point, conf, &zone, why, sizeof why))
        return false;
    return qemu_zone_has_version(&zone, conf->machine, conf->machine_version);
}

json_t *
plan_question(struct plan *plan, const struct guest *guest, enum fit_purpose purpose)
{
    const struct volume *volume = guests_volume_of(plan->guests, guest);
    const struct qemu_config *running = guest_resolved(guest);
    if (!volume || !running)
        return NULL;

    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    if (!conf)
        return NULL;
    *conf = running->conf;

    bool is_pinned = guest_conf(guest)->machine_version[0];
    if (purpose == FIT_FAILOVER && !is_pinned && !keeps_version(plan, volume, conf))
        conf->machine_version[0] = '\0';

    /* The rule may have changed since the guest was started. */
    json_auto_t *spec = spec_of(plan, guest);
    if (spec)
        snprintf(conf->apart, sizeof conf->apart, "%s", json_str(spec, "apart"));

    return fit_question(volume, conf, purpose == FIT_MIGRATE ? running : NULL);
}

struct asking {
    struct plan *plan;
    enum fit_purpose purpose;
    const char *only; /* this guest; NULL: all */
    json_t *questions;
    json_t *hosts; /* to ask */
};

static void
add_question(void *arg, struct guest *guest)
{
    const struct asking *asking = arg;
    if (asking->only && strcmp(asking->only, guest_name(guest)) != 0)
        return;
    if (guest_gives_way(guest_conf(guest)))
        return;

    json_t *question = plan_question(asking->plan, guest, asking->purpose);
    if (!question)
        return;
    fit_add_candidates(asking->plan->guests->fit, json_str(question, "zone"), asking->hosts);
    json_array_append_new(asking->questions, question);
}

/* Asks the other hosts about the guest 'only', or about all if it is NULL. */
static int
ask_hosts(struct plan *plan, enum fit_purpose purpose, const char *only, fit_answered *done,
          void *arg)
{
    json_auto_t *questions = json_array();
    json_auto_t *hosts = json_array();
    struct asking asking = {
        .plan = plan,
        .purpose = purpose,
        .only = only,
        .questions = questions,
        .hosts = hosts,
    };

    guest_host_each(plan->guests->host, add_question, &asking);
    return fit_ask(plan->guests->fit, purpose, questions, hosts, done, arg);
}

/* Whether placing.h sees that by itself, and sooner than the next question would. */
static bool
is_passing(const struct reason *reason)
{
    switch (reason->check) {
    case REASON_REACHABILITY:
    case REASON_MAINTENANCE:
    case REASON_QUARANTINE:
    case REASON_VOLUME:
    case REASON_RULE:
        return true;
    case REASON_MEMORY:
        return reason->error == BOT_EREFUSED; /* the host's capacity, but not its huge pages */
    default:
        return false;
    }
}

static json_t *
filter_reasons(const json_t *reasons, bool only_lasting)
{
    json_t *kept = json_array();
    json_t *json;
    size_t i;

    json_array_foreach(reasons, i, json) {
        const struct reason reason = reason_parse(json);
        if (!only_lasting || !is_passing(&reason))
            json_array_append(kept, json);
    }
    return kept;
}

/* Returns a copy of 'answers' without the hosts and guests that have no reasons.  With
 * 'only_lasting', the reasons that is_passing() do not count. */
static json_t *
objections(json_t *answers, bool only_lasting)
{
    json_t *all = json_object();
    json_t *hosts, *reasons;
    const char *guest, *host;

    json_object_foreach(answers, guest, hosts) {
        json_auto_t *unfit = json_object();
        json_object_foreach(hosts, host, reasons) {
            json_auto_t *kept = filter_reasons(reasons, only_lasting);
            if (json_array_size(kept))
                json_object_set(unfit, host, kept);
        }
        if (json_object_size(unfit))
            json_object_set(all, guest, unfit);
    }
    return all;
}

/* --- placing ---------------------------------------------------------------------------------- */

static void
add_spec(void *arg, struct guest *guest)
{
    const struct collecting *collecting = arg;
    const struct guest_machine *machine = guest_machine(guest);
    if (!machine->held || machine->wanted != GUEST_WANT_RUNNING ||
        guest_gives_way(guest_conf(guest)))
        return;

    json_t *spec = spec_of(collecting->plan, guest);
    if (!spec)
        return;
    json_t *unfit = json_object_get(collecting->plan->unfit, guest_name(guest));
    if (unfit)
        json_object_set(spec, "unfit", unfit);
    json_array_append_new(collecting->specs, spec);
}

/* Recovery begins with the host's slot.  Whether it needs other damaged metadata is not known. */
static void
note_damage(const struct plan *plan, json_t *spec)
{
    const struct volume *volume = volumes_find(plan->guests->agent->volumes,
                                               json_str(spec, "volume"));
    if (!volume || volume->self_slot < 0 || !rpc_args_text(spec, "to"))
        return;

    if (volume->damage.slots >> volume->self_slot & 1) {
        json_object_set_new(spec, "to", json_null());
        json_object_set_new(spec, "why",
                            json_sprintf("its host's slot on volume %s is damaged", volume->label));
    } else if (volume->damage.blocks || volume->damage.inode) {
        json_object_set_new(spec, "risk",
                            json_sprintf("volume %s has damaged metadata", volume->label));
    }
}

/* Places the guests as if this host had died.  A changed plan goes out with the next report. */
static void
place(struct plan *plan)
{
    json_auto_t *specs = json_array();
    guest_host_each(plan->guests->host, add_spec,
                    &(struct collecting){ .plan = plan, .specs = specs });

    int error = 0;
    if (json_array_size(specs))
        error = failover_place(plan->guests->failover, specs, FAILOVER_PLACE_IF_DEAD);
    if (error)
        return; /* The last plan stays until the next tick. */
    for (size_t i = 0; i < json_array_size(specs); i++)
        note_damage(plan, json_array_get(specs, i));

    if (json_equal(specs, plan->placed))
        return;
    json_decref(plan->placed);
    plan->placed = json_incref(specs);
    inventory_changed(plan->guests->agent->inventory);
}

/* --- refreshing ------------------------------------------------------------------------------- */

/* The plan for people. */
static json_t *
shown(const struct plan *plan)
{
    json_t *specs = json_deep_copy(plan->placed);
    json_t *spec;
    size_t i;

    json_array_foreach(specs, i, spec) {
        const json_t *hosts = json_object_get(plan->guests->fit->prestarts,
                                              json_str(spec, "guest"));
        const json_t *told = json_object_get(hosts, json_str(spec, "to"));
        json_object_set_new(spec, "prestarted", json_boolean(json_flag(told, "prestarted")));
        if (rpc_args_text(told, "cold"))
            json_object_set(spec, "cold", json_object_get(told, "cold"));

        json_object_del(spec, "as_of");
        rules_show(plan->guests->agent, spec, json_str(spec, "volume"));
    }
    return specs;
}

static void
end_refresh(struct refresh *refresh, bool complete)
{
    struct plan *plan = refresh->plan;

    plan->refreshing--;
    if (refresh->done) {
        json_auto_t *specs = complete ? shown(plan) : NULL;
        refresh->done(refresh->arg, specs);
    }

    json_decref(refresh->versions);
    free(refresh);
}

static void
on_answers(void *arg, json_t *answers)
{
    struct refresh *refresh = arg;
    struct plan *plan = refresh->plan;

    if (fit_is_stopped(plan->guests->fit)) {
        end_refresh(refresh, false);
        return;
    }

    json_decref(plan->unfit);
    plan->unfit = objections(answers, true);
    place(plan);
    end_refresh(refresh, true);
}

/* The hosts are asked after the last read. */
static void
close_look(struct refresh *refresh)
{
    refresh->looks--;
    if (refresh->looks)
        return;

    if (ask_hosts(refresh->plan, FIT_FAILOVER, NULL, on_answers, refresh))
        end_refresh(refresh, false);
}

static void
note_definition(struct refresh *refresh, const struct guest_look *look)
{
    struct plan *plan = refresh->plan;
    const struct guest *guest = guest_find(plan->guests->host, look->name);
    const struct volume *volume = guest ? guests_volume_of(plan->guests, guest) : NULL;
    bool is_valid = !look->error && !look->conf_error && strcmp(look->conf.name, look->name) == 0;
    if (!volume || !is_valid)
        return;

    struct note *note = get_note(plan, look->name);
    if (!note)
        return;
    json_decref(note->edited);
    note->edited = placing_spec(&look->conf, volume->uuid, volume->claimed_zone);
    json_object_set(note->edited, "as_of", json_object_get(refresh->versions, look->name));
}

static void
on_look(void *arg)
{
    struct refresh *refresh = arg;
    const struct guest_look *look = guest_host_looked(refresh->plan->guests->host, NULL, NULL);

    for (; look; look = look->next)
        note_definition(refresh, look);
    close_look(refresh);
}

/* A `set` on any host publishes a new version of the guest's facts. */
static json_int_t
version_of(const struct plan *plan, const struct inventory_table *table, const struct guest *guest)
{
    const struct volume *volume = guests_volume_of(plan->guests, guest);
    const struct inventory_entry *entry =
        volume ? inventory_table_find(table, volume->uuid, guest_name(guest)) : NULL;
    return entry ? (json_int_t)entry->version : 0;
}

/* Begins to read the guest.conf of a running guest, if it may have changed. */
static void
look_at(void *arg, struct guest *guest)
{
    struct refresh *refresh = arg;
    struct plan *plan = refresh->plan;
    const char *name = guest_name(guest);
    if (!guest_resolved(guest))
        return;

    /* Somebody who waits for the outcome also gets edits by hand, which change no version. */
    struct note *note = find_note(plan, name);
    bool is_current = note && note->was_read && note->read_version == note->version;
    if (is_current && !refresh->done)
        return;

    const char *const names[] = { name };
    if (guest_host_look(plan->guests->host, guest_volume(guest), names, 1, on_look, refresh))
        return;
    refresh->looks++;

    if (note && note->seen_tick) {
        note->was_read = true;
        note->read_version = note->version;
    }
    const struct inventory_table *table = plan->guests->agent->known;
    json_object_set_new(refresh->versions, name, json_integer(version_of(plan, table, guest)));
}

int
plan_refresh(struct plan *plan, plan_done *done, void *arg)
{
    if (fit_is_stopped(plan->guests->fit))
        return -ENOMEM;

    struct refresh *refresh = malloc(sizeof *refresh);
    if (!refresh)
        return -ENOMEM;
    *refresh = (struct refresh){
        .plan = plan,
        .versions = json_object(),
        .looks = 1,
        .done = done,
        .arg = arg,
    };
    plan->refreshing++;
    plan->changed_ms = 0;
    plan->asked_ms = clock_now_ms();

    guest_host_each(plan->guests->host, look_at, refresh);
    close_look(refresh);
    return 0;
}

/* --- the tick --------------------------------------------------------------------------------- */

/* What one tick finds. */
struct survey {
    struct plan *plan;
    const struct inventory_table *table;
    bool changing; /* the answers of the hosts may differ from those at the last tick */
    bool starting; /* guests are being started here, or restarted anywhere */
};

static void
survey_guest(void *arg, struct guest *guest)
{
    struct survey *survey = arg;
    struct plan *plan = survey->plan;

    enum guest_state state = guest_machine(guest)->state;
    if (state == GUEST_TAKING || state == GUEST_LAUNCHING || state == GUEST_STARTING)
        survey->starting = true;
    if (!guest_resolved(guest))
        return;

    struct note *note = get_note(plan, guest_name(guest));
    if (!note)
        return;
    json_int_t version = version_of(plan, survey->table, guest);
    if (!note->seen_tick || note->version != version)
        survey->changing = true;
    note->seen_tick = plan->ticks;
    note->version = version;
}

/* Removes the guests without a note from 'by_guest'. */
static void
keep_noted(const struct plan *plan, json_t *by_guest)
{
    const char *name;
    json_t *value;
    void *next;
    json_object_foreach_safe(by_guest, next, name, value)
        if (!find_note(plan, name))
            json_object_del(by_guest, name);
}

/* Brings the notes up to date, and forgets the guests that no longer run here. */
static void
survey_guests(struct survey *survey)
{
    struct plan *plan = survey->plan;

    plan->ticks++;
    guest_host_each(plan->guests->host, survey_guest, survey);

    for (struct note **link = &plan->notes; *link;) {
        struct note *note = *link;
        if (note->seen_tick == plan->ticks) {
            link = &note->next;
            continue;
        }
        if (note->seen_tick)
            survey->changing = true;
        drop_note(plan, link);
    }

    keep_noted(plan, plan->unfit);
    keep_noted(plan, plan->guests->fit->prestarts);
}

/*
 * Returns what the answers of the hosts depend on, only to be compared.  Whether a host responds is
 * left out: one that fails is no reason to ask the others, which are about to be busy.
 */
static json_t *
fingerprint_hosts(const struct inventory_table *table)
{
    json_t *hosts = json_object();

    for (size_t i = 0; i < table->host_count; i++) {
        const struct inventory_host *host = &table->hosts[i];
        json_int_t volumes = 0;
        host_report_foreach_volume(host->reported, volume)
            volumes += !volume->lost;
        json_object_set_new(hosts, host->name,
                            json_pack("[I, s?, I, O?, O?]", host->reported.epoch,
                                      host->reported.serving, volumes, host->reported.uplinks,
                                      host->reported.offer));
    }
    return hosts;
}

static void
survey_hosts(struct survey *survey)
{
    struct plan *plan = survey->plan;
    const struct inventory_table *table = survey->table;

    json_t *fingerprint = fingerprint_hosts(table);
    if (!json_equal(fingerprint, plan->hosts_seen))
        survey->changing = true;
    json_decref(plan->hosts_seen);
    plan->hosts_seen = fingerprint;

    for (size_t i = 0; i < table->host_count; i++)
        if (table->hosts[i].reachable && json_object_size(table->hosts[i].reported.restarting))
            survey->starting = true;
}

static bool
is_refresh_due(const struct plan *plan, const struct survey *survey, uint64_t now_ms)
{
    if (!plan->notes || plan->refreshing || failover_is_busy(plan->guests->failover))
        return false;
    if (!plan->changed_ms)
        return now_ms - plan->asked_ms >= PLAN_ASK_MS;

    /* Reading definitions would hold up the guests that are starting. */
    bool is_quiet = !survey->changing && !survey->starting;
    return is_quiet || now_ms - plan->changed_ms >= SETTLE_MS;
}

void
plan_tick(struct plan *plan, const struct inventory_table *table)
{
    struct survey survey = { .plan = plan, .table = table };
    uint64_t now_ms = clock_now_ms();

    survey_guests(&survey);
    standby_tick(plan->guests, table);
    survey_hosts(&survey);
    if (survey.changing && !plan->changed_ms)
        plan->changed_ms = now_ms;

    if (is_refresh_due(plan, &survey, now_ms))
        (void)!plan_refresh(plan, NULL, NULL);
    place(plan);
}

/* --- moves ------------------------------------------------------------------------------------ */

/* Returns NULL for all. */
static const char *
moved_guest(const struct moving *moving)
{
    return moving->name[0] ? moving->name : NULL;
}

/* Adds the caller's objections to 'answers', for the hosts that were asked. */
static void
add_avoided(json_t *answers, json_t *avoid)
{
    const char *guest, *host;
    json_t *hosts, *text;

    json_object_foreach(avoid, guest, hosts) {
        json_object_foreach(hosts, host, text) {
            json_t *reasons = json_object_get(json_object_get(answers, guest), host);
            reason_add(reasons, REASON_MIGRATION, BOT_EPEER, "%s",
                       json_is_string(text) ? json_string_value(text) : "");
        }
    }
}

static void
on_move_answers(void *arg, json_t *answers)
{
    CLEANUP_FREE struct moving *moving = arg;
    struct guests *guests = moving->plan->guests;

    add_avoided(answers, moving->avoid);
    json_decref(moving->avoid);

    json_auto_t *unfit = objections(answers, false);
    json_auto_t *moves = NULL;
    if (!fit_is_stopped(guests->fit))
        moves = failover_plan_fit(guests->failover, moved_guest(moving), unfit);
    moving->done(moving->arg, moves);
}

int
plan_moves(struct plan *plan, const char *name, const json_t *avoid, plan_done *done, void *arg)
{
    struct moving *moving = malloc(sizeof *moving);
    if (!moving)
        return -ENOMEM;
    *moving =
        (struct moving){ .plan = plan, .avoid = json_deep_copy(avoid), .done = done, .arg = arg };
    snprintf(moving->name, sizeof moving->name, "%s", name ? name : "");

    int error = ask_hosts(plan, FIT_MIGRATE, moved_guest(moving), on_move_answers, moving);
    if (error) {
        json_decref(moving->avoid);
        free(moving);
    }
    return error;
}

/* --- what is told ----------------------------------------------------------------------------- */

struct reporting {
    struct plan *plan;
    json_t *guests; /* of the report */
    json_t *placed; /* { GUEST: spec } */
};

/* A guest is reported from the moment it begins to start, before it has been placed. */
static void
report_guest(void *arg, struct guest *guest)
{
    const struct reporting *reporting = arg;
    const struct volume *volume = guests_volume_of(reporting->plan->guests, guest);
    if (!volume || guest_is_down(guest) || guest_gives_way(guest_conf(guest)))
        return;

    char key[INVENTORY_KEY_SIZE];
    snprintf(key, sizeof key, "%s/%s", volume->uuid, guest_name(guest));
    json_t *placed = json_object_get(reporting->placed, guest_name(guest));
    json_t *spec = placed ? json_incref(placed) : spec_of(reporting->plan, guest);
    json_object_set_new(json_object_get(reporting->guests, key), "plan", spec);
}

void
plan_report(struct plan *plan, json_t *report)
{
    json_auto_t *placed = json_object();
    json_t *spec;
    size_t i;
    json_array_foreach(plan->placed, i, spec)
        json_object_set(placed, json_str(spec, "guest"), spec);

    struct reporting reporting = {
        .plan = plan,
        .guests = json_object_get(report, "guests"),
        .placed = placed,
    };
    guest_host_each(plan->guests->host, report_guest, &reporting);

    json_object_set_new(report, "restarting", failover_busy_volumes(plan->guests->failover));
    json_object_set_new(report, "plans", json_true());
}

const json_t *
plan_placed(const struct plan *plan)
{
    return plan->placed;
}

/* --- what the other hosts have told ----------------------------------------------------------- */

static void
add_resident(json_t *residents, json_t *spec, const char *host)
{
    json_object_set_new(spec, "host", json_string(host));
    json_array_append_new(residents, spec);
}

static void
add_own(void *arg, struct guest *guest)
{
    const struct collecting *collecting = arg;
    if (!guest_gives_way(guest_conf(guest)))
        add_resident(collecting->specs, spec_of(collecting->plan, guest), collecting->host);
}

static void
add_reported(json_t *residents, const struct inventory_table *table,
             const struct inventory_host *host)
{
    const char *key;
    json_t *told;

    json_object_foreach(host->reported.guests, key, told) {
        json_t *spec = json_object_get(told, "plan");
        if (json_is_object(spec))
            add_resident(residents, plan_freshen(table, json_copy(spec)), host->name);
    }
}

json_t *
plan_residents(struct plan *plan)
{
    const struct inventory_table *table = inventory_table(plan->guests->agent->inventory);
    json_t *residents = json_array();

    struct collecting own = { .plan = plan, .specs = residents, .host = table->self };
    guest_host_each(plan->guests->host, add_own, &own);

    for (size_t i = 0; i < table->host_count; i++) {
        const struct inventory_host *host = &table->hosts[i];
        if (host->reachable && strcmp(host->name, table->self) != 0)
            add_reported(residents, table, host);
    }
    return residents;
}

static bool
is_held_elsewhere(const struct inventory_table *table, const char *key, const char *dead)
{
    for (size_t i = 0; i < table->host_count; i++) {
        const struct inventory_host *host = &table->hosts[i];
        const json_t *told = json_object_get(host->reported.guests, key);
        if (host->reachable && strcmp(host->name, dead) != 0 && json_flag(told, "held"))
            return true;
    }
    return false;
}

json_t *
plan_of_host(struct plan *plan, const char *name, const char *uuid)
{
    struct agent *agent = plan->guests->agent;
    const struct inventory_table *table = inventory_table(agent->inventory);
    const struct inventory_host *host = inventory_table_host(table, name);
    const struct volume *volume = volumes_find(agent->volumes, uuid);
    const struct reported_volume *mounted = inventory_host_volume(host, uuid);
    size_t length = strlen(uuid);
    const char *key;
    json_t *told;

    /* A host that has lost the volume, or has restarted, no longer tells what ran on it. */
    if (!volume || !mounted || mounted->lost || !host->reported.plans)
        return NULL;

    json_t *specs = json_array();
    json_object_foreach(host->reported.guests, key, told) {
        json_t *spec = json_object_get(told, "plan");
        bool is_on_volume = strncmp(key, uuid, length) == 0 && key[length] == '/';
        if (!is_on_volume || !json_is_object(spec) || is_held_elsewhere(table, key, name))
            continue;

        spec = json_deep_copy(spec);
        json_object_set_new(spec, "guest", json_string(key + length + 1));
        json_object_set_new(spec, "volume", json_string(uuid));
        json_object_set_new(spec, "zone", json_string(volume->claimed_zone));
        json_array_append_new(specs, plan_freshen(table, spec));
    }
    return specs;
}

bool
plan_is_busy_elsewhere(struct plan *plan, const char *volume)
{
    const struct inventory_table *table = plan->guests->agent->known;
    for (size_t i = 0; i < table->host_count; i++) {
        const struct inventory_host *host = &table->hosts[i];
        if (json_object_get(host->reported.restarting, volume) && host->reachable &&
            strcmp(host->name, table->self) != 0)
            return true;
    }
    return false;
}

/* --- life ------------------------------------------------------------------------------------- */

int
plan_open(struct guests *guests, struct plan **ret_plan)
{
    struct plan *plan = malloc(sizeof *plan);
    if (!plan)
        return -ENOMEM;

    *plan = (struct plan){ .guests = guests, .unfit = json_object(), .placed = json_array() };
    *ret_plan = plan;
    return plan_add_verbs(guests);
}

void
plan_close(struct plan *plan)
{
    if (!plan)
        return;

    while (plan->notes)
        drop_note(plan, &plan->notes);
    json_decref(plan->hosts_seen);
    json_decref(plan->unfit);
    json_decref(plan->placed);
    free(plan);
}

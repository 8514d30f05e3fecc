/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/plan/plan.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/calls/rules.h"
#include "daemon/inventory/inventory.h"
#include "daemon/local/guests.h"
#include "daemon/plan/fit_private.h"
#include "hypervisor/guest_files.h"
#include "migrate/failover.h"
#include "migrate/placing.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define SETTLE_MS 10000 /* the longest wait for changes to end */

struct plan {
    struct guests *guests;
    json_t *edited; /* { GUEST: spec } with the keys of guest.conf as last read */
    json_t *read;   /* { GUEST: version of its facts then } */
    json_t *unfit;  /* { GUEST: { HOST: [reason] } } */
    json_t *placed; /* [spec], in start order; the specs are never modified */
    json_t *seen;   /* what the answers of the hosts depend on, as of the last tick */
    uint64_t changed_ms, asked_ms; /* 0: not so */
    unsigned refreshing;
};

struct walk {
    struct plan *plan;
    const char *name;
    json_t *list, *more;
    enum fit_purpose purpose;
};

struct refresh {
    struct plan *plan;
    char name[GUEST_NAME_SIZE]; /* for moves; "": all */
    json_t *avoid;              /* for moves */
    json_t *versions;           /* { GUEST: version of its facts before it was read } */
    unsigned looks;
    plan_done *done;
    void *arg;
};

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
    const json_t *policy = entry ? entry->guest.placement : NULL;
    if (entry && !json_object_get(spec, "uuid"))
        json_object_set_new(spec, "uuid", json_string(entry->guest.uuid));
    if (policy && (json_int_t)entry->version > json_number(spec, "as_of"))
        placing_set_policy(spec, policy);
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
    json_t *edited = json_object_get(plan->edited, guest_name(guest));
    json_t *spec = edited ? json_copy(edited)
                          : placing_spec(guest_conf(guest), volume->uuid, volume->claimed_zone);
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
    return !guests_zone(plan->guests, volume->mount_point, conf, &zone, why, sizeof why) &&
           qemu_zone_has_version(&zone, conf->machine, conf->machine_version);
}

json_t *
plan_question(struct plan *plan, const struct guest *guest, enum fit_purpose purpose)
{
    const struct volume *volume = guests_volume_of(plan->guests, guest);
    const struct qemu_config *running = guest_resolved(guest);
    CLEANUP_FREE struct guest_conf *conf = volume && running ? malloc(sizeof *conf) : NULL;
    if (!conf)
        return NULL;
    *conf = running->conf;
    if (purpose == FIT_FAILOVER && !guest_conf(guest)->machine_version[0] &&
        !keeps_version(plan, volume, conf))
        conf->machine_version[0] = '\0';
    json_t *spec = spec_of(plan, guest);
    if (spec)
        snprintf(conf->apart, sizeof conf->apart, "%s", json_str(spec, "apart"));
    json_decref(spec);
    return fit_question(volume, conf, purpose == FIT_MIGRATE ? running : NULL);
}

/* Collects the questions in 'list' and the hosts to ask in 'more'. */
static void
add_question(void *arg, struct guest *guest)
{
    const struct walk *walk = arg;
    if (walk->name && strcmp(walk->name, guest_name(guest)) != 0)
        return;
    json_t *question = plan_question(walk->plan, guest, walk->purpose);
    if (question)
        fit_add_candidates(walk->plan->guests->fit, json_str(question, "zone"), walk->more);
    json_array_append_new(walk->list, question);
}

static int
ask_hosts(struct refresh *refresh, enum fit_purpose purpose, fit_answered *done)
{
    struct guests *guests = refresh->plan->guests;
    struct walk walk = { refresh->plan, refresh->name[0] ? refresh->name : NULL, json_array(),
                         json_array(), purpose };
    guest_host_each(guests->host, add_question, &walk);
    int error = fit_ask(guests->fit, purpose, walk.list, walk.more, done, refresh);
    json_decref(walk.list);
    json_decref(walk.more);
    return error;
}

/* Whether placing.h sees that by itself, and sooner than the next question would. */
static bool
is_passing(const json_t *reason)
{
    static const char *const checks[] = { "reachability", "maintenance", "quarantine", "volume",
                                          "rule" };
    for (size_t i = 0; i < ARRAY_SIZE(checks); i++)
        if (json_says(reason, "check", checks[i]))
            return true;
    return json_says(reason, "check", "memory") && json_number(reason, "error") == BOT_EREFUSED;
}

/* Returns 'answers' without the hosts and guests that have no reasons; 'lasting': nor such ones. */
static json_t *
objections(json_t *answers, bool lasting)
{
    json_t *all = json_object(), *hosts, *reasons, *reason;
    const char *guest, *host;
    size_t i;
    json_object_foreach(answers, guest, hosts) {
        json_t *unfit = json_object();
        json_object_foreach(hosts, host, reasons) {
            json_t *kept = json_array();
            json_array_foreach(reasons, i, reason)
                if (!lasting || !is_passing(reason))
                    json_array_append(kept, reason);
            if (json_array_size(kept))
                json_object_set(unfit, host, kept);
            json_decref(kept);
        }
        if (json_object_size(unfit))
            json_object_set(all, guest, unfit);
        json_decref(unfit);
    }
    return all;
}

/* --- placing ---------------------------------------------------------------------------------- */

static void
add_spec(void *arg, struct guest *guest)
{
    const struct walk *walk = arg;
    const struct guest_machine *machine = guest_machine(guest);
    json_t *spec = machine->held && machine->wanted == GUEST_WANT_RUNNING
                       ? spec_of(walk->plan, guest)
                       : NULL;
    json_object_set(spec, "unfit", json_object_get(walk->plan->unfit, guest_name(guest)));
    json_array_append_new(walk->list, spec);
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

static void
place(struct plan *plan)
{
    struct walk walk = { plan, .list = json_array() };
    json_t *spec;
    size_t i;
    int error = 0;

    guest_host_each(plan->guests->host, add_spec, &walk);
    if (json_array_size(walk.list))
        error = failover_place(plan->guests->failover, walk.list, FAILOVER_PLACE_IF_DEAD);
    json_array_foreach(walk.list, i, spec)
        note_damage(plan, spec);

    if (error || json_equal(walk.list, plan->placed)) {
        json_decref(walk.list);
        return;
    }
    json_decref(plan->placed);
    plan->placed = walk.list;
    inventory_changed(plan->guests->agent->inventory);
}

/* --- refreshing ------------------------------------------------------------------------------- */

/* The plan for people. */
static json_t *
shown(const struct plan *plan)
{
    json_t *specs = json_deep_copy(plan->placed), *spec;
    size_t i;
    json_array_foreach(specs, i, spec) {
        const json_t *hosts = json_object_get(plan->guests->fit->prestarts,
                                              json_str(spec, "guest"));
        const json_t *told = json_object_get(hosts, json_str(spec, "to"));
        json_object_set_new(spec, "prestarted",
                            json_boolean(json_is_true(json_object_get(told, "prestarted"))));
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
    json_t *specs = refresh->done && complete ? shown(plan) : NULL;
    if (refresh->done)
        refresh->done(refresh->arg, specs);
    json_decref(specs);
    json_decref(refresh->versions);
    free(refresh);
}

static void
on_answers(void *arg, json_t *answers)
{
    struct refresh *refresh = arg;
    struct plan *plan = refresh->plan;
    bool stopped = fit_is_stopped(plan->guests->fit);
    if (!stopped) {
        json_decref(plan->unfit);
        plan->unfit = objections(answers, true);
        place(plan);
    }
    end_refresh(refresh, !stopped);
}

static void
close_look(struct refresh *refresh)
{
    if (--refresh->looks == 0 && ask_hosts(refresh, FIT_FAILOVER, on_answers))
        end_refresh(refresh, false);
}

static void
on_look(void *arg)
{
    struct refresh *refresh = arg;
    struct plan *plan = refresh->plan;
    struct guest_host *host = plan->guests->host;
    for (const struct guest_look *look = guest_host_looked(host, NULL, NULL); look;
         look = look->next) {
        const struct guest *guest = guest_find(host, look->name);
        const struct volume *volume = guest ? guests_volume_of(plan->guests, guest) : NULL;
        if (!volume || look->error || look->conf_error || strcmp(look->conf.name, look->name) != 0)
            continue;
        json_t *spec = placing_spec(&look->conf, volume->uuid, volume->claimed_zone);
        json_object_set(spec, "as_of", json_object_get(refresh->versions, look->name));
        json_object_set_new(plan->edited, look->name, spec);
    }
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

/* Somebody who waits for the outcome gets edits by hand, too. */
static void
look_at(void *arg, struct guest *guest)
{
    struct refresh *refresh = arg;
    struct plan *plan = refresh->plan;
    const char *const names[] = { guest_name(guest) };
    json_t *version = json_object_get(json_object_get(plan->seen, "guests"), names[0]);
    if (!guest_resolved(guest) ||
        (!refresh->done && json_equal(version, json_object_get(plan->read, names[0]))) ||
        guest_host_look(plan->guests->host, guest_volume(guest), names, 1, on_look, refresh))
        return;
    json_object_set(plan->read, names[0], version);
    const struct inventory_table *table = plan->guests->agent->known;
    json_object_set_new(refresh->versions, names[0], json_integer(version_of(plan, table, guest)));
    refresh->looks++;
}

int
plan_refresh(struct plan *plan, plan_done *done, void *arg)
{
    struct refresh *refresh = fit_is_stopped(plan->guests->fit) ? NULL : malloc(sizeof *refresh);
    if (!refresh)
        return -ENOMEM;
    *refresh = (struct refresh){ plan, .versions = json_object(), .looks = 1, .done = done,
                                 .arg = arg };
    plan->refreshing++;
    plan->changed_ms = 0;
    plan->asked_ms = clock_now_ms();
    guest_host_each(plan->guests->host, look_at, refresh);
    close_look(refresh);
    return 0;
}

struct survey {
    struct plan *plan;
    const struct inventory_table *table;
    json_t *guests;
    bool starting;
};

static void
survey_guest(void *arg, struct guest *guest)
{
    struct survey *survey = arg;
    enum guest_state state = guest_machine(guest)->state;
    survey->starting = survey->starting || state == GUEST_TAKING || state == GUEST_LAUNCHING ||
                       state == GUEST_STARTING;
    if (guest_resolved(guest))
        json_object_set_new(survey->guests, guest_name(guest),
                            json_integer(version_of(survey->plan, survey->table, guest)));
}

/* A host that fails is no reason to ask the others: they are about to be busy. */
static json_t *
survey_hosts(struct survey *survey)
{
    json_t *hosts = json_object();
    for (size_t i = 0; i < survey->table->host_count; i++) {
        const struct inventory_host *host = &survey->table->hosts[i];
        json_int_t volumes = 0;
        host_report_foreach_volume(host->reported, volume)
            volumes += !volume->lost;
        json_object_set_new(hosts, host->name,
                            json_pack("[I, s?, I, O?, O?]", host->reported.epoch,
                                      host->reported.serving, volumes, host->reported.uplinks,
                                      host->reported.offer));
        if (host->reachable && json_object_size(host->reported.restarting))
            survey->starting = true;
    }
    return hosts;
}

static void
keep_only(json_t *object, const json_t *guests)
{
    const char *name;
    json_t *value;
    void *next;
    json_object_foreach_safe(object, next, name, value)
        if (!json_object_get(guests, name))
            json_object_del(object, name);
}

void
plan_tick(struct plan *plan, const struct inventory_table *table)
{
    struct survey survey = { plan, table, json_object(), false };
    uint64_t now_ms = clock_now_ms();
    guest_host_each(plan->guests->host, survey_guest, &survey);
    keep_only(plan->edited, survey.guests);
    keep_only(plan->read, survey.guests);
    keep_only(plan->unfit, survey.guests);
    keep_only(plan->guests->fit->prestarts, survey.guests);
    standby_tick(plan->guests, table);
    bool any = json_object_size(survey.guests);
    json_t *seen = json_pack("{s:o, s:o}", "guests", survey.guests, "hosts", survey_hosts(&survey));
    bool changing = !json_equal(seen, plan->seen);
    json_decref(plan->seen);
    plan->seen = seen;
    if (changing && !plan->changed_ms)
        plan->changed_ms = now_ms;
    /* Reading definitions would hold up the guests that are starting. */
    bool due = plan->changed_ms
                   ? (!changing && !survey.starting) || now_ms - plan->changed_ms >= SETTLE_MS
                   : now_ms - plan->asked_ms >= PLAN_ASK_MS;
    if (any && due && !plan->refreshing && !failover_is_busy(plan->guests->failover))
        (void)!plan_refresh(plan, NULL, NULL);
    place(plan);
}

/* --- moves ------------------------------------------------------------------------------------ */

static void
on_move_answers(void *arg, json_t *answers)
{
    CLEANUP_FREE struct refresh *refresh = arg;
    struct guests *guests = refresh->plan->guests;
    const char *guest, *host;
    json_t *hosts, *text;
    json_object_foreach(refresh->avoid, guest, hosts)
        json_object_foreach(hosts, host, text)
            fit_add_reason(json_object_get(json_object_get(answers, guest), host), "migration",
                           BOT_EPEER, "%s", json_is_string(text) ? json_string_value(text) : "");
    json_decref(refresh->avoid);
    json_t *unfit = objections(answers, false);
    json_t *moves = fit_is_stopped(guests->fit)
                        ? NULL
                        : failover_plan_fit(guests->failover,
                                            refresh->name[0] ? refresh->name : NULL, unfit);
    refresh->done(refresh->arg, moves);
    json_decref(moves);
    json_decref(unfit);
}

int
plan_moves(struct plan *plan, const char *name, const json_t *avoid, plan_done *done, void *arg)
{
    struct refresh *refresh = malloc(sizeof *refresh);
    if (!refresh)
        return -ENOMEM;
    *refresh = (struct refresh){ plan, .avoid = json_deep_copy(avoid), .done = done, .arg = arg };
    snprintf(refresh->name, sizeof refresh->name, "%s", name ? name : "");
    int error = ask_hosts(refresh, FIT_MIGRATE, on_move_answers);
    if (error) {
        json_decref(refresh->avoid);
        free(refresh);
    }
    return error;
}

/* --- what is told ----------------------------------------------------------------------------- */

/* A guest is reported from the moment it begins to start, before it has been placed. */
static void
report_guest(void *arg, struct guest *guest)
{
    const struct walk *walk = arg;
    const struct volume *volume = guests_volume_of(walk->plan->guests, guest);
    char key[INVENTORY_KEY_SIZE];
    if (!volume || guest_is_down(guest))
        return;
    snprintf(key, sizeof key, "%s/%s", volume->uuid, guest_name(guest));
    json_t *placed = json_object_get(walk->more, guest_name(guest));
    json_object_set_new(json_object_get(walk->list, key), "plan",
                        placed ? json_incref(placed) : spec_of(walk->plan, guest));
}

void
plan_report(struct plan *plan, json_t *report)
{
    struct walk walk = { plan, .list = json_object_get(report, "guests"), .more = json_object() };
    json_t *spec;
    size_t i;
    json_array_foreach(plan->placed, i, spec)
        json_object_set(walk.more, json_str(spec, "guest"), spec);
    guest_host_each(plan->guests->host, report_guest, &walk);
    json_decref(walk.more);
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
    const struct walk *walk = arg;
    add_resident(walk->list, spec_of(walk->plan, guest), walk->name);
}

json_t *
plan_residents(struct plan *plan)
{
    const struct inventory_table *table = inventory_table(plan->guests->agent->inventory);
    struct walk walk = { plan, table->self, json_array() };
    const char *key;
    json_t *told;
    guest_host_each(plan->guests->host, add_own, &walk);
    for (const struct inventory_host *host = table->hosts; host < table->hosts + table->host_count;
         host++) {
        if (!host->reachable || strcmp(host->name, table->self) == 0)
            continue;
        json_object_foreach(host->reported.guests, key, told)
            if (json_is_object(json_object_get(told, "plan")))
                add_resident(walk.list,
                             plan_freshen(table, json_copy(json_object_get(told, "plan"))),
                             host->name);
    }
    return walk.list;
}

static bool
is_held_elsewhere(const struct inventory_table *table, const char *key, const char *dead)
{
    for (size_t i = 0; i < table->host_count; i++) {
        const struct inventory_host *host = &table->hosts[i];
        const json_t *told = json_object_get(host->reported.guests, key);
        if (host->reachable && strcmp(host->name, dead) != 0 &&
            json_is_true(json_object_get(told, "held")))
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
        if (strncmp(key, uuid, length) != 0 || key[length] != '/' || !json_is_object(spec) ||
            is_held_elsewhere(table, key, name))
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
    *plan = (struct plan){ guests, json_object(), json_object(), json_object(), json_array() };
    *ret_plan = plan;
    return plan_add_verbs(guests);
}

void
plan_close(struct plan *plan)
{
    if (!plan)
        return;
    json_decref(plan->edited);
    json_decref(plan->read);
    json_decref(plan->unfit);
    json_decref(plan->placed);
    json_decref(plan->seen);
    free(plan);
}

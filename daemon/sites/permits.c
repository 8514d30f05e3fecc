/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps this host's permit for each pairing (sites/permit.h), and applies it to starts and to
 * running guests.  RUNDIR/site-permits.json carries the permits over a restart of botellad.
 */
#include "daemon/sites/private.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/state/view.h"
#include "hypervisor/guest_outage.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define ALARM_AFTER_MS 30000
#define SAVED_GRAIN_MS 5000 /* a permit that renews itself is stored only this often */

/* --- the list --------------------------------------------------------------------------------- */

struct site_standing *
permits_find(const struct sites *sites, const char *site)
{
    struct site_standing *standing = sites->standings;
    while (standing && strcmp(standing->site, site) != 0)
        standing = standing->next;
    return standing;
}

static struct site_standing *
get_standing(struct sites *sites, const char *site)
{
    struct site_standing *standing = permits_find(sites, site);
    if (standing)
        return standing;

    standing = malloc(sizeof *standing);
    if (!standing)
        return NULL;
    *standing = (struct site_standing){
        .next = sites->standings,
        .permit.lease_ms = site_lease_ms(),
        .held_ms = clock_now_ms(),
    };
    text_copy(standing->site, site);
    sites->standings = standing;
    return standing;
}

static void
remove_standing(struct sites *sites, struct site_standing **link)
{
    struct site_standing *standing = *link;
    *link = standing->next;
    witnesses_forget(sites, standing);
    json_decref(standing->claimed);
    json_decref(standing->told);
    free(standing);
}

static void
take_claims(struct site_standing *standing, const json_t *claimed)
{
    json_decref(standing->claimed);
    standing->claimed = json_deep_copy(claimed);
}

/* --- across restarts -------------------------------------------------------------------------- */

static const char *
saved_path(const struct sites *sites, char to[HOST_PATH_SIZE + 32])
{
    snprintf(to, HOST_PATH_SIZE + 32, "%s/site-permits.json", sites->agent->host.run_dir);
    return to;
}

static json_t *
encode(const struct site_standing *standing)
{
    const struct site_permit *permit = &standing->permit;
    return json_pack("{s:b, s:b, s:I, s:I, s:o*}", "witness", permit->has_witness, "overridden",
                     permit->is_overridden, "asked_ms", (json_int_t)permit->asked_ms, "until_ms",
                     (json_int_t)(permit->until_ms - permit->until_ms % SAVED_GRAIN_MS), "claimed",
                     json_deep_copy(standing->claimed));
}

/* The next botellad must not apply a lease to guests that a later answer has claimed, so a file
 * that cannot be replaced is removed. */
static void
save(struct sites *sites)
{
    json_auto_t *all = json_object();
    for (const struct site_standing *at = sites->standings; at; at = at->next)
        json_object_set_new(all, at->site, encode(at));
    if (json_equal(all, sites->saved_permits))
        return;

    char path[HOST_PATH_SIZE + 32];
    CLEANUP_FREE char *text = json_dumps(all, JSON_COMPACT);
    saved_path(sites, path);
    int error = text ? file_replace_unsynced(path, text, strlen(text), 0600) : -ENOMEM;
    if (error && remove(path) == 0)
        log_warn("%s cannot be written: %s", path, bot_strerror(error));

    json_decref(sites->saved_permits);
    sites->saved_permits = json_incref(all);
}

void
permits_open(struct sites *sites)
{
    char path[HOST_PATH_SIZE + 32];
    json_t *all = json_load_file(saved_path(sites, path), 0, NULL);
    sites->saved_permits = all ? all : json_object();

    const char *site;
    json_t *saved;
    json_object_foreach(all, site, saved) {
        struct site_standing *standing = get_standing(sites, site);
        if (!standing)
            return;

        standing->permit.has_witness = json_flag(saved, "witness");
        standing->permit.is_overridden = json_flag(saved, "overridden");
        standing->permit.asked_ms = (uint64_t)json_number(saved, "asked_ms");
        standing->permit.until_ms = (uint64_t)json_number(saved, "until_ms");
        take_claims(standing, json_object_get(saved, "claimed"));
    }
}

void
permits_close(struct sites *sites)
{
    while (sites->standings)
        remove_standing(sites, &sites->standings);
    json_decref(sites->saved_permits);
}

/* --- guests ----------------------------------------------------------------------------------- */

/* A guest, and what decides whether a pairing protects it. */
struct subject {
    const struct volume *volume;
    char uuid[37]; /* in lower case */
    const char *tags;
};

static struct subject
subject_of(const struct volume *volume, const char *uuid, const char *tags)
{
    struct subject subject = { .volume = volume, .tags = tags };
    snprintf(subject.uuid, sizeof subject.uuid, "%s", text_or_dash(uuid));
    text_lower(subject.uuid);
    return subject;
}

static const json_t *
pairing_of(const struct sites *sites, const char *site)
{
    return settings_get(sites->agent->settings, SITE_SECTION, site);
}

static bool
protects(const struct sites *sites, const json_t *rules, const char *site,
         const struct subject *subject)
{
    return subject->volume && sites_may_claim(pairing_of(sites, site), subject->volume) &&
           site_rpo_of(rules, site, subject->uuid, subject->tags);
}

static bool
is_claimed(const struct site_standing *standing, const struct subject *subject)
{
    return standing->permit.has_witness && json_object_get(standing->claimed, subject->uuid);
}

struct round {
    struct sites *sites;
    const json_t *rules;
};

static struct subject
subject_of_guest(const struct round *round, const struct guest *guest)
{
    const struct guest_conf *conf = guest_conf(guest);
    const struct volume *volume = volumes_find(round->sites->agent->volumes, guest_volume(guest));

    /* The inventory has the tags as they are now, and not as they were at the start. */
    const struct inventory_entry *entry =
        volume ? inventory_table_find(round->sites->agent->known, volume->uuid, guest_name(guest))
               : NULL;
    bool is_known = entry && guest_facts_have_uuid(&entry->guest, conf->uuid);
    return subject_of(volume, conf->uuid, is_known ? entry->guest.tags : conf->tags);
}

static void
note_running(void *arg, struct guest *guest)
{
    const struct round *round = arg;
    const struct subject subject = subject_of_guest(round, guest);
    if (guest_is_down(guest) || !volume_is(subject.volume, VOLUME_WRITABLE))
        return;

    for (struct site_standing *at = round->sites->standings; at; at = at->next)
        at->runs_guests |= protects(round->sites, round->rules, at->site, &subject);
}

/* A guest whose volume is not known yet stays as the last botellad has left it. */
static void
lease_guest(void *arg, struct guest *guest)
{
    const struct round *round = arg;
    uint64_t until_ms = UINT64_MAX;

    for (const struct site_standing *at = round->sites->standings; at; at = at->next) {
        if (!at->permit.has_witness || guest_is_down(guest))
            continue;
        const struct subject subject = subject_of_guest(round, guest);
        if (!subject.volume || !subject.volume->known)
            return;
        if (protects(round->sites, round->rules, at->site, &subject))
            until_ms = MIN_OF(until_ms,
                              site_permit_runs_until(&at->permit, is_claimed(at, &subject)));
    }
    guest_lease(guest, until_ms);
}

/* --- changes ---------------------------------------------------------------------------------- */

void
permits_hear(struct sites *sites, const char *site, enum site_voice voice, json_int_t asked_ms,
             const json_t *result)
{
    struct site_standing *standing = permits_find(sites, site);
    if (!standing || !result || json_object_get(result, "error"))
        return;

    if (voice == SITE_VOICE_LINK) {
        json_decref(standing->told);
        standing->told = json_string(json_str(result, "witness"));
    }
    if (site_permit_hear(&standing->permit, voice, (uint64_t)asked_ms))
        take_claims(standing, json_object_get(result, "claimed"));
}

void
permits_unclaim(struct sites *sites, const char *uuid)
{
    for (const struct site_standing *at = sites->standings; at; at = at->next)
        json_object_del(at->claimed, uuid);
}

int
permits_override(struct sites *sites, const char *site)
{
    struct site_standing *standing = get_standing(sites, site);
    if (!standing)
        return -ENOMEM;

    site_permit_override(&standing->permit, clock_now_ms());
    save(sites);
    return 0;
}

static bool
has_volume(const struct sites *sites, const json_t *pairing)
{
    for (const struct volume *at = volumes_first(sites->agent->volumes); at; at = at->next)
        if (volume_is(at, VOLUME_WRITABLE) && site_is_of_zone(pairing, at->zone))
            return true;
    return false;
}

static bool
has_voucher(const struct inventory_table *table, const char *site)
{
    for (size_t i = 0; i < table->host_count; i++) {
        const struct inventory_host *host = &table->hosts[i];
        if (host->reachable && strcmp(host->name, table->self) != 0 &&
            json_array_has_text(json_object_get(host->report, "site_permits"), site))
            return true;
    }
    return false;
}

static bool
has_guests(const struct round *round, const char *site)
{
    const struct agent *agent = round->sites->agent;
    for (size_t i = 0; i < agent->known->count; i++) {
        const struct inventory_entry *entry = agent->known->entries[i];
        const struct subject subject = subject_of(volumes_find(agent->volumes, entry->volume),
                                                  entry->guest.uuid, entry->guest.tags);
        if (inventory_shows(agent->known, entry) &&
            protects(round->sites, round->rules, site, &subject))
            return true;
    }
    return false;
}

static void
step(const struct round *round, struct site_standing *standing)
{
    struct sites *sites = round->sites;
    const struct site_sight sight = {
        .now_ms = clock_now_ms(),
        .has_volume = has_volume(sites, pairing_of(sites, standing->site)),
        .runs_guests = standing->runs_guests,
        .has_voucher = has_voucher(sites->agent->known, standing->site),
    };
    witnesses_update(sites, standing);
    site_permit_step(&standing->permit, sight);

    bool holds = site_permit_holds(&standing->permit, sight.now_ms);
    bool vouches = sight.has_volume && site_permit_vouches(&standing->permit, sight.now_ms);
    if (vouches != standing->vouches)
        inventory_changed(sites->agent->inventory);
    standing->vouches = vouches;
    standing->runs_guests = false;

    if (holds || !sight.has_volume)
        standing->held_ms = sight.now_ms;
    bool is_late = standing->permit.asked_ms || sight.now_ms >= standing->held_ms + ALARM_AFTER_MS;
    standing->guests_wait = !holds && is_late && has_guests(round, standing->site);
}

void
permits_update(struct sites *sites)
{
    json_auto_t *paired = sites_paired(sites->agent);
    const char *site;
    json_t *pairing;
    json_object_foreach(paired, site, pairing)
        get_standing(sites, site);

    /* A pairing that is being replaced keeps its permit. */
    for (struct site_standing **link = &sites->standings; *link;) {
        if (pairing_of(sites, (*link)->site))
            link = &(*link)->next;
        else
            remove_standing(sites, link);
    }

    json_auto_t *rules = sites->standings ? settings_list(sites->agent->settings, SITE_RULE_SECTION)
                                          : NULL;
    struct round round = { .sites = sites, .rules = rules };
    if (sites->standings)
        guest_host_each(sites->agent->guest_host, note_running, &round);
    for (struct site_standing *standing = sites->standings; standing; standing = standing->next)
        step(&round, standing);

    save(sites);
    guest_host_each(sites->agent->guest_host, lease_guest, &round);
}

/* --- what follows ----------------------------------------------------------------------------- */

static bool
holds(const struct site_standing *standing)
{
    return standing && site_permit_holds(&standing->permit, clock_now_ms());
}

int
permits_check_start(const struct sites *sites, const char *site, const struct volume *volume,
                    const struct guest_conf *conf, char *why, size_t why_size)
{
    const struct site_standing *standing = permits_find(sites, site);
    const struct subject subject = subject_of(volume, conf->uuid, conf->tags);
    json_auto_t *rules = settings_list(sites->agent->settings, SITE_RULE_SECTION);
    if (!protects(sites, rules, site, &subject))
        return 0;

    if (standing && is_claimed(standing, &subject)) {
        snprintf(why, why_size, "site %s has taken it over, or is doing so", site);
        return BOT_EREFUSED;
    }
    if (holds(standing))
        return 0;

    snprintf(why, why_size,
             "site %s does not respond, and may have taken it over; if it has not, run botella "
             "site proceed %s",
             site, site);
    return -EAGAIN;
}

bool
sites_awaits(const struct agent *agent, const struct volume *volume, const char *name)
{
    const struct sites *sites = agent->sites;
    const struct inventory_entry *entry = inventory_table_find(agent->known, volume->uuid, name);
    if (!sites || !entry)
        return false;

    const struct subject subject = subject_of(volume, entry->guest.uuid, entry->guest.tags);
    for (const struct site_standing *at = sites->standings; at; at = at->next) {
        if (holds(at))
            continue;
        json_auto_t *rules = settings_list(agent->settings, SITE_RULE_SECTION);
        if (protects(sites, rules, at->site, &subject))
            return true;
    }
    return false;
}

void
permits_report(void *self, json_t *report)
{
    const struct sites *sites = self;
    json_auto_t *names = json_array();
    for (const struct site_standing *at = sites->standings; at; at = at->next)
        if (at->vouches)
            json_array_append_new(names, json_string(at->site));

    if (json_array_size(names))
        json_object_set(report, "site_permits", names);
}

static const char *
permit_name(const struct site_standing *standing)
{
    if (!holds(standing))
        return "none";
    return standing->permit.is_overridden ? "overridden" : "held";
}

void
permits_describe(const struct sites *sites, const char *site, json_t *item)
{
    const struct site_standing *standing = permits_find(sites, site);
    json_object_set_new(item, "permit", json_string(permit_name(standing)));
    witnesses_describe(sites, site, item);
}

void
permits_add_alarms(const struct sites *sites, json_t *status)
{
    for (const struct site_standing *at = sites->standings; at; at = at->next) {
        if (at->guests_wait)
            alarm_raise(status, ALARM_SITE_WAITING, NULL, "site", at->site, "paused",
                        at->permit.has_witness);
        witnesses_add_alarm(at, status);
    }
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sites/arrival.h"

#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "hypervisor/conf/guest_text.h"
#include "hypervisor/files/guest_snapshot.h"
#include "hypervisor/files/snapshot_journal.h"
#include "sites/definition.h"
#include "sites/placement.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define KEY_SIZE 32

struct step {
    enum site_purpose purpose;
    const json_t *point, *pairing;
    const struct site_stay *stay;
    struct site_arrival *result;
    struct target_error *why;
    struct guest_conf conf; /* scratch */
};

static int
parse(struct step *it, const char *text)
{
    return guest_text_parse(text, strlen(text), GUEST_CONF_NAME, &it->conf, it->why->text,
                            sizeof it->why->text);
}

static void
warn(struct step *it, json_t *text)
{
    json_array_append_new(it->result->warnings, text);
}

/* A snapshot knows its files by their names, on whichever volume they are. */
static bool
has_file(const json_t *files, const char *name)
{
    const json_t *file;
    size_t i;
    json_array_foreach(files, i, file)
        if (strcmp(guest_snapshot_file_name(file), name) == 0)
            return true;
    return false;
}

/* Whether the disk is never replicated. */
static bool
stays(const struct guest_disk *disk)
{
    return disk->present && (disk->lun[0] || (disk->volume[0] && !disk->backup));
}

static void
remove_disk(json_t *settings, unsigned n)
{
    char key[KEY_SIZE];
    snprintf(key, sizeof key, "disk.%u.", n);
    json_object_set_new(settings, key, json_null());
}

/* --- the definition --------------------------------------------------------------------------- */

/* A disk that has left the folder since has taken its snapshots along, so it is the point's. */
static int
forget_moved_disks(struct step *it, char **own)
{
    json_auto_t *settings = json_object();
    int error = parse(it, *own);
    for (unsigned n = 0; !error && n < GUEST_DISKS_MAX; n++)
        if (stays(&it->conf.disks[n]) && has_file(it->result->files, it->conf.disks[n].file))
            remove_disk(settings, n);
    return error ? error : site_definition_change(own, json_incref(settings), it->why);
}

/* Without a pairing, the other site's network names mean nothing here. */
static int
keep_networks(struct step *it, const char *own)
{
    json_auto_t *ours = guest_text_values(own ? own : ""), *settings = json_object();
    char key[KEY_SIZE];
    int error = parse(it, it->result->text);
    for (unsigned n = 0; !error && n < GUEST_NICS_MAX; n++) {
        snprintf(key, sizeof key, "nic.%u.network", n);
        if (!it->conf.nics[n].present || !it->conf.nics[n].network[0])
            continue;
        if (json_object_get(ours, key))
            json_object_set(settings, key, json_object_get(ours, key));
        else
            warn(it, json_sprintf("nic.%u is on %s, a network of a site that is no longer paired",
                                  n, it->conf.nics[n].network));
    }
    return error ? error
                 : site_definition_change(&it->result->text, json_incref(settings), it->why);
}

static int
settle(struct step *it)
{
    CLEANUP_FREE char *own = it->stay->definition ? strdup(it->stay->definition) : NULL;
    /* A rollback is a way to repair an invalid guest.conf. */
    if (own && it->purpose != SITE_TO_ACTIVATE && forget_moved_disks(it, &own)) {
        free(own);
        own = NULL;
    }
    json_auto_t *outside = it->stay->outside ? json_deep_copy(it->stay->outside) : json_object();
    /* A replicated disk does not count as one that stayed, on whichever volume it was. */
    int error = own ? site_definition_flatten(&own, outside, it->why) : 0;
    if (!error)
        error = site_definition_settle(&it->result->text, it->pairing, own, it->result->warnings,
                                       it->why);
    return error || it->pairing ? error : keep_networks(it, own);
}

/* A point from the time when it was a guest here names this site's devices. */
static int
isolate(struct step *it)
{
    json_auto_t *dropped = json_array();
    const json_t *key;
    size_t i;
    int error = site_definition_accept(&it->result->text, it->pairing, dropped, it->why);
    if (!error)
        error = site_definition_isolate(&it->result->text, it->pairing, dropped, it->why);
    json_array_foreach(dropped, i, key)
        warn(it, json_sprintf("%s is left out", json_string_value(key)));
    return error;
}

static int
leave_out_disks(struct step *it)
{
    json_auto_t *settings = json_object();
    int error = parse(it, it->result->text);
    for (unsigned n = 0; !error && n < GUEST_DISKS_MAX; n++) {
        if (!stays(&it->conf.disks[n]))
            continue;
        remove_disk(settings, n);
        warn(it, json_sprintf("disk.%u is left out: it is not replicated, so no point has it", n));
    }
    return error ? error
                 : site_definition_change(&it->result->text, json_incref(settings), it->why);
}

/* --- the files -------------------------------------------------------------------------------- */

static bool
is_taken(const struct step *it, const char *name)
{
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        if (it->conf.disks[n].present && strcmp(it->conf.disks[n].file, name) == 0)
            return true;
    return has_file(it->result->files, name) || has_file(it->stay->files, name) ||
           has_file(it->stay->taken, name);
}

/* Snapshots, backups and moves need the names of a guest's files to be unique. */
static int
rename_disks(struct step *it)
{
    json_auto_t *settings = json_object();
    char key[KEY_SIZE], name[KEY_SIZE];
    int error = parse(it, it->result->text);
    for (unsigned n = 0; !error && n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &it->conf.disks[n];
        if (!stays(disk) || disk->lun[0] || !has_file(it->result->files, disk->file))
            continue;
        snprintf(name, sizeof name, "disk%u.img", n);
        for (unsigned turn = 2; is_taken(it, name); turn++)
            snprintf(name, sizeof name, "disk%u-%u.img", n, turn);
        snprintf(key, sizeof key, "disk.%u.file", n);
        json_object_set_new(settings, key, json_string(name));
        json_array_append_new(it->result->renames,
                              json_pack("{s:s, s:s, s:s}", "volume", disk->volume, "from",
                                        disk->file, "to", name));
        warn(it, json_sprintf("%s on volume %s is renamed to %s: another file has that name now",
                              disk->file, disk->volume, name));
    }
    return error ? error
                 : site_definition_change(&it->result->text, json_incref(settings), it->why);
}

static void
sort_out(struct step *it, bool is_received)
{
    json_t *file;
    size_t i;
    json_array_foreach(it->stay->files, i, file)
        if (!json_array_has(it->result->files, file))
            json_array_append(it->result->leftovers, file);
    it->result->drops_memory = it->stay->is_suspended && (is_received || !it->stay->is_newest);
    if (it->result->drops_memory)
        warn(it, json_string("the memory that was saved during its last stay here is discarded"));
}

static void
warn_of_dropped(struct step *it, const json_t *dropped)
{
    const json_t *key;
    size_t i;
    json_array_foreach(dropped, i, key)
        warn(it, json_sprintf("%s is not taken from the other site", json_string_value(key)));
}

static int
run(struct step *it)
{
    const json_t *facts = json_object_get(it->point, "site");
    bool is_received = json_says(facts, "kind", "received");
    warn_of_dropped(it, json_object_get(facts, "dropped"));
    if (it->purpose == SITE_TO_TEST)
        return isolate(it);
    int error = is_received ? settle(it) : 0;
    if (error || it->purpose == SITE_TO_ROLL_BACK)
        return error;
    if (it->purpose == SITE_TO_CLONE)
        return leave_out_disks(it);
    sort_out(it, is_received);
    error = rename_disks(it);
    return error ? error : site_definition_spread(&it->result->text, it->stay->outside, it->why);
}

int
site_arrive(enum site_purpose purpose, const json_t *point, const json_t *pairing,
            const struct site_stay *stay, struct site_arrival *ret_arrival,
            struct target_error *why)
{
    CLEANUP_FREE struct step *it = calloc(1, sizeof *it);
    *ret_arrival = (struct site_arrival){ strdup(json_text(point, "conf")),
                                          json_deep_copy(json_object_get(point, "files")),
                                          json_array(), json_array(), json_array() };
    if (!it || !ret_arrival->text) {
        snprintf(why->text, sizeof why->text, "out of memory");
        return -ENOMEM;
    }
    it->purpose = purpose;
    it->point = point;
    it->pairing = pairing;
    it->stay = stay;
    it->result = ret_arrival;
    it->why = why;
    return run(it);
}

int
site_arrive_snapshot(enum site_purpose purpose, const json_t *record, const json_t *pairings,
                     const char *present, struct site_arrival *ret_arrival,
                     struct target_error *why)
{
    const char *site = rpc_args_text(json_object_get(record, "site"), "name");
    *ret_arrival = (struct site_arrival){ 0 };
    return site ? site_arrive(purpose, record, json_object_get(pairings, site),
                              &(struct site_stay){ present }, ret_arrival, why)
                : 0;
}

void
site_arrival_clear(struct site_arrival *arrival)
{
    free(arrival->text);
    json_decref(arrival->files);
    json_decref(arrival->leftovers);
    json_decref(arrival->renames);
    json_decref(arrival->warnings);
    *arrival = (struct site_arrival){ 0 };
}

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

/* The arguments of site_arrive(). */
struct step {
    enum site_purpose purpose;
    const json_t *point, *pairing;
    const struct site_stay *stay;
    struct site_arrival *result;
    struct target_error *why;
    struct guest_conf conf; /* the last result of parse() */
};

static int
parse(struct step *it, const char *text)
{
    return guest_text_parse(text, strlen(text), GUEST_CONF_NAME, &it->conf, it->why->text,
                            sizeof it->why->text);
}

/* 'text' is taken over. */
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

/* A key that ends with a dot stands for all keys of the device. */
static void
remove_disk(json_t *settings, unsigned n)
{
    char key[KEY_SIZE];
    snprintf(key, sizeof key, "disk.%u.", n);
    json_object_set_new(settings, key, json_null());
}

/* --- the definition --------------------------------------------------------------------------- */

/* Removes from 'own' the disks that only seem to have stayed.  One that has left the folder since
 * the point has taken its snapshots along, so it is the point's. */
static int
forget_moved_disks(struct step *it, char **own)
{
    int error = parse(it, *own);
    if (error)
        return error;

    json_t *settings = json_object();
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        if (stays(&it->conf.disks[n]) && has_file(it->result->files, it->conf.disks[n].file))
            remove_disk(settings, n);
    return site_definition_change(own, settings, it->why);
}

/* Without a pairing, the other site's network names mean nothing here.  Each NIC gets the network
 * that it has in 'own', which may be NULL. */
static int
keep_networks(struct step *it, const char *own)
{
    int error = parse(it, it->result->text);
    if (error)
        return error;

    json_auto_t *ours = guest_text_values(own ? own : "");
    json_t *settings = json_object();
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++) {
        if (!it->conf.nics[n].present || !it->conf.nics[n].network[0])
            continue;

        char key[KEY_SIZE];
        snprintf(key, sizeof key, "nic.%u.network", n);
        if (json_object_get(ours, key))
            json_object_set(settings, key, json_object_get(ours, key));
        else
            warn(it, json_sprintf("nic.%u is on %s, a network of a site that is no longer paired",
                                  n, it->conf.nics[n].network));
    }
    return site_definition_change(&it->result->text, settings, it->why);
}

/* Gives a definition from the other site this site's networks, and the local keys it had here. */
static int
settle(struct step *it)
{
    CLEANUP_FREE char *own = it->stay->definition ? strdup(it->stay->definition) : NULL;

    /* A rollback is a way to repair an invalid guest.conf, so it does without such a one. */
    if (own && it->purpose != SITE_TO_ACTIVATE) {
        if (forget_moved_disks(it, &own)) {
            free(own);
            own = NULL;
        }
    }

    /* A replicated disk does not count as one that stayed, on whichever volume it was. */
    if (own) {
        json_auto_t *outside = it->stay->outside ? json_deep_copy(it->stay->outside)
                                                 : json_object();
        int error = site_definition_flatten(&own, outside, it->why);
        if (error)
            return error;
    }

    int error = site_definition_settle(&it->result->text, it->pairing, own, it->result->warnings,
                                       it->why);
    if (error)
        return error;
    return it->pairing ? 0 : keep_networks(it, own);
}

/* Makes the definition from which a test copy is derived. */
static int
isolate(struct step *it)
{
    /* A point from the time when it was a guest here names this site's devices. */
    json_auto_t *dropped = json_array();
    int error = site_definition_accept(&it->result->text, it->pairing, dropped, it->why);
    if (!error && it->purpose == SITE_TO_TEST)
        error = site_definition_isolate(&it->result->text, it->pairing, dropped, it->why);

    const json_t *key;
    size_t i;
    json_array_foreach(dropped, i, key)
        warn(it, json_sprintf("%s is left out", json_string_value(key)));
    return error;
}

static int
leave_out_disks(struct step *it)
{
    int error = parse(it, it->result->text);
    if (error)
        return error;

    json_t *settings = json_object();
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        if (!stays(&it->conf.disks[n]))
            continue;
        remove_disk(settings, n);
        warn(it, json_sprintf("disk.%u is left out: it is not replicated, so no point has it", n));
    }
    return site_definition_change(&it->result->text, settings, it->why);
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

static void
find_free_name(const struct step *it, unsigned disk, char ret_name[KEY_SIZE])
{
    snprintf(ret_name, KEY_SIZE, "disk%u.img", disk);
    for (unsigned turn = 2; is_taken(it, ret_name); turn++)
        snprintf(ret_name, KEY_SIZE, "disk%u-%u.img", disk, turn);
}

/* Renames each disk that stayed here if a file of the point has its name.  Snapshots, backups and
 * moves need the names of a guest's files to be unique. */
static int
rename_disks(struct step *it)
{
    int error = parse(it, it->result->text);
    if (error)
        return error;

    json_t *settings = json_object();
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &it->conf.disks[n];
        if (!stays(disk) || disk->lun[0] || !has_file(it->result->files, disk->file))
            continue;

        char key[KEY_SIZE], name[KEY_SIZE];
        find_free_name(it, n, name);
        snprintf(key, sizeof key, "disk.%u.file", n);
        json_object_set_new(settings, key, json_string(name));
        json_array_append_new(it->result->renames,
                              json_pack("{s:s, s:s, s:s}", "volume", disk->volume, "from",
                                        disk->file, "to", name));
        warn(it, json_sprintf("%s on volume %s is renamed to %s: another file has that name now",
                              disk->file, disk->volume, name));
    }
    return site_definition_change(&it->result->text, settings, it->why);
}

/* Finds what the guest cannot keep of its last stay here. */
static void
sort_out(struct step *it, bool is_received)
{
    json_t *file;
    size_t i;
    json_array_foreach(it->stay->files, i, file)
        if (!json_array_has(it->result->files, file))
            json_array_append(it->result->leftovers, file);

    /* Saved memory fits only the disks that the guest had when it left. */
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
    if (it->purpose == SITE_TO_TEST || it->purpose == SITE_TO_DRILL)
        return isolate(it);

    /* Any other point was taken at this site, and has this site's definition already. */
    if (is_received) {
        int error = settle(it);
        if (error)
            return error;
    }
    if (it->purpose == SITE_TO_ROLL_BACK)
        return 0;
    if (it->purpose == SITE_TO_CLONE)
        return leave_out_disks(it);

    sort_out(it, is_received);
    int error = rename_disks(it);
    if (error)
        return error;
    return site_definition_spread(&it->result->text, it->stay->outside, it->why);
}

int
site_arrive(enum site_purpose purpose, const json_t *point, const json_t *pairing,
            const struct site_stay *stay, struct site_arrival *ret_arrival,
            struct target_error *why)
{
    /* A damaged point that has no definition gets one that cannot be parsed. */
    *ret_arrival = (struct site_arrival){
        .text = strdup(text_or_dash(json_str(point, "conf"))),
        .files = json_deep_copy(json_object_get(point, "files")),
        .leftovers = json_array(),
        .renames = json_array(),
        .warnings = json_array(),
    };
    CLEANUP_FREE struct step *it = calloc(1, sizeof *it);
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
    *ret_arrival = (struct site_arrival){ 0 };
    const char *site = rpc_args_text(json_object_get(record, "site"), "name");
    if (!site)
        return 0;

    const struct site_stay stay = { .definition = present };
    return site_arrive(purpose, record, json_object_get(pairings, site), &stay, ret_arrival, why);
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

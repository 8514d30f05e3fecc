/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/bin/register.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/read_batch.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/bin/entry.h"
#include "hypervisor/conf/guest_text.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <uuid/uuid.h>

#define BATCH_GUESTS 8 /* a read batch expires */
#define UUID_LENGTH 36
#define RECEIVED_POINTS ".snapshot-replica-*.json"
#define RECORD_BYTES_MAX 65536
#define LOCK_TRIES 50
#define LOCK_PAUSE_MS 100

struct walk {
    const struct volume_ref *volume;
    unsigned states;
    register_visitor *visit;
    void *arg;
    char *why;
    const char *site; /* whose folder is being walked */
    unsigned count;   /* of the definitions that were read */
    /* For register_save_records(): the other volumes of the zone, and the one that gets them. */
    const struct bin_survey *survey;
    const struct volume_ref *heir;
};

/* Whether 'name' is a UUID followed by 'suffix'; if so, writes the UUID. */
static bool
split_uuid(const char *name, const char *suffix, char ret_uuid[UUID_LENGTH + 1])
{
    uuid_t parsed;
    snprintf(ret_uuid, UUID_LENGTH + 1, "%.36s", name);
    return !uuid_parse(ret_uuid, parsed) && !strcmp(name + UUID_LENGTH, suffix);
}

/* --- the walk --------------------------------------------------------------------------------- */

/* Completes 'guest' from its definition, and visits it. */
static int
present(const struct walk *walk, struct registered guest)
{
    char title[400];

    if (!guest.text)
        guest.text = "";
    if (!guest.site)
        guest.site = "";
    if (!guest.entry)
        guest.entry = "";

    json_auto_t *values = guest_text_values(guest.text);
    guest.volume = walk->volume;
    guest.values = values;
    if (!guest.error && !values)
        guest.error = -ENOMEM;

    /* A missing UUID becomes "-", because it may have to stand in for the name. */
    if (!guest.uuid)
        guest.uuid = text_or_dash(json_str(values, "uuid"));
    if (!guest.name)
        guest.name = json_str(values, "name");
    if (text_check_name(guest.name))
        guest.name = *guest.entry ? guest.entry : guest.uuid;

    if (*guest.site)
        snprintf(title, sizeof title, "guest %s (at site %s)", guest.name, guest.site);
    else if (*guest.entry)
        snprintf(title, sizeof title, "guest %s (in the recycle bin)", guest.name);
    else
        snprintf(title, sizeof title, "guest %s", guest.name);
    guest.title = title;

    return walk->visit(walk->arg, &guest);
}

/* Reads the definition 'file' in guest.folder.  A folder without it is no guest, unless it is that
 * of a replica. */
static int
visit_folder(struct walk *walk, struct registered guest, const char *file)
{
    CLEANUP_FREE char *text = NULL;
    char path[PATH_MAX];

    if (walk->count++ % BATCH_GUESTS == 0)
        read_batch_begin(walk->volume->mount_point);

    guest.path = tree_path(path, "%s/%s", guest.folder, file);
    guest.error = file_read(path, GUEST_CONF_BYTES_MAX, &text, &guest.size);
    if (guest.error == -ENOENT && guest.state == SURVEY_HERE && walk->states & SURVEY_MOVING)
        guest.error = file_read(tree_path(path, "%s/" MOVE_CONF_OLD, guest.folder),
                                GUEST_CONF_BYTES_MAX, &text, &guest.size);
    if (guest.error == -ENOENT && guest.state == SURVEY_AWAY)
        guest.error = 0;

    if (guest.error == -ENOENT || guest.error == -ENOTDIR)
        return 0;
    guest.text = text;
    return present(walk, guest);
}

static int
visit_here(void *arg, int parent, const struct dirent *entry)
{
    struct walk *walk = arg;
    char folder[PATH_MAX];
    (void)parent;
    if (text_check_name(entry->d_name))
        return 0;

    tree_path(folder, "%s/vms/%s", walk->volume->mount_point, entry->d_name);
    const struct registered guest = {
        .state = SURVEY_HERE,
        .name = entry->d_name,
        .folder = folder,
    };
    return visit_folder(walk, guest, GUEST_CONF_NAME);
}

static int
visit_binned(void *arg, int parent, const struct dirent *entry)
{
    struct walk *walk = arg;
    char id[RECYCLE_ID_SIZE], folder[PATH_MAX];
    (void)parent;
    if (!recycle_parse_id(entry->d_name, RECYCLE_SUFFIX, id))
        return 0;

    tree_path(folder, "%s/" RECYCLE_FOLDER "/%s" BIN_GUEST, walk->volume->mount_point, id);
    const struct registered guest = { .state = SURVEY_BINNED, .entry = id, .folder = folder };
    return visit_folder(walk, guest, GUEST_CONF_NAME);
}

/* The name of a point begins with its time. */
static int
note_newest(void *newest, int parent, const struct dirent *entry)
{
    (void)parent;
    if (!fnmatch(RECEIVED_POINTS, entry->d_name, 0) && strcmp(entry->d_name, newest) > 0)
        text_copy_into(newest, NAME_MAX + 1, entry->d_name);
    return 0;
}

/* A point that cannot be read cannot be activated either, so it needs nothing. */
static int
visit_point(const struct walk *walk, struct registered guest)
{
    char newest[NAME_MAX + 1] = "", path[PATH_MAX];

    int error = tree_each(AT_FDCWD, guest.folder, note_newest, newest);
    if (error || !*newest)
        return bin_fail_at(walk->why, error, guest.folder);

    json_auto_t *point = json_load_file(tree_path(path, "%s/%s", guest.folder, newest), 0, NULL);
    guest.state = SURVEY_POINT;
    guest.path = path;
    guest.text = rpc_args_text(point, "conf");
    guest.size = json_string_length(json_object_get(point, "conf"));
    return guest.size ? present(walk, guest) : 0;
}

static int
visit_replica(void *arg, int parent, const struct dirent *entry)
{
    struct walk *walk = arg;
    char uuid[UUID_LENGTH + 1], folder[PATH_MAX];
    (void)parent;
    if (!split_uuid(entry->d_name, "", uuid))
        return 0;

    tree_path(folder, "%s/" SITE_FOLDER "/%s/%s", walk->volume->mount_point, walk->site, uuid);
    const struct registered guest = {
        .state = SURVEY_AWAY,
        .uuid = uuid,
        .site = walk->site,
        .folder = folder,
    };

    int error = walk->states & SURVEY_AWAY ? visit_folder(walk, guest, GUEST_CONF_NAME) : 0;
    if (error || !(walk->states & SURVEY_POINT))
        return error;
    return visit_point(walk, guest);
}

static int
walk_folder(struct walk *walk, const char *folder, tree_visitor *visit)
{
    char path[PATH_MAX];
    int error = tree_each(AT_FDCWD, tree_path(path, "%s/%s", walk->volume->mount_point, folder),
                          visit, walk);
    return error && !*walk->why ? bin_fail_at(walk->why, error, path) : error;
}

struct sites_walk {
    struct walk *walk;
    tree_visitor *visit;
};

static int
visit_site(void *arg, int parent, const struct dirent *entry)
{
    const struct sites_walk *it = arg;
    char folder[PATH_MAX];
    (void)parent;
    if (entry->d_type != DT_DIR && entry->d_type != DT_UNKNOWN)
        return 0;

    it->walk->site = entry->d_name;
    return walk_folder(it->walk, tree_path(folder, SITE_FOLDER "/%s", entry->d_name), it->visit);
}

/* Calls 'visit' for the entries of each site's folder. */
static int
walk_sites(struct walk *walk, tree_visitor *visit)
{
    char path[PATH_MAX];
    struct sites_walk sites = { .walk = walk, .visit = visit };

    tree_path(path, "%s/" SITE_FOLDER, walk->volume->mount_point);
    int error = tree_each(AT_FDCWD, path, visit_site, &sites);
    return error && !*walk->why ? bin_fail_at(walk->why, error, path) : error;
}

int
register_on(const struct volume_ref *volume, unsigned states, register_visitor *visit, void *arg,
            char why[BIN_WHY_SIZE])
{
    struct walk walk = {
        .volume = volume,
        .states = states,
        .visit = visit,
        .arg = arg,
        .why = why,
    };
    *why = '\0';

    int error = states & SURVEY_HERE ? walk_folder(&walk, "vms", visit_here) : 0;
    if (!error && states & SURVEY_BINNED)
        error = walk_folder(&walk, RECYCLE_FOLDER, visit_binned);
    if (!error && states & (SURVEY_AWAY | SURVEY_POINT))
        error = walk_sites(&walk, visit_replica);

    read_batch_end(volume->mount_point);
    return error;
}

int
register_each(const struct bin_survey *survey, const struct volume_ref *home, unsigned states,
              register_visitor *visit, void *arg, char why[BIN_WHY_SIZE])
{
    int error = 0;
    volume_refs_foreach(survey->volumes, volume)
        if (!error && survey_reaches(home, volume))
            error = register_on(volume, states, visit, arg, why);
    return error;
}

/* --- the records of the pairings -------------------------------------------------------------- */

static const char *
record_path(const struct volume_ref *volume, const char *site, const char *uuid, const char *suffix,
            char to[PATH_MAX])
{
    return tree_path(to, "%s/" SITE_FOLDER "/%s/%s%s", volume->mount_point, site, uuid, suffix);
}

json_t *
register_record(const struct bin_survey *survey, const char *site, const char *uuid)
{
    char lower[UUID_LENGTH + 1], path[PATH_MAX];
    json_t *best = NULL;

    snprintf(lower, sizeof lower, "%.36s", uuid);
    text_lower(lower);

    volume_refs_foreach(survey->volumes, volume) {
        json_auto_t *record = json_load_file(record_path(volume, site, lower, ".json", path), 0,
                                             NULL);
        if (record &&
            (!best || json_number(record, "generation") > json_number(best, "generation"))) {
            json_decref(best);
            best = json_incref(record);
        }
    }
    return best;
}

json_t *
register_left_out(const struct bin_survey *survey, const char *uuid)
{
    json_t *disks = json_object();
    json_t *claims;
    const char *site;

    json_object_foreach(survey->sites, site, claims) {
        json_auto_t *record = register_record(survey, site, uuid);
        json_object_update(disks, json_object_get(record, "left_out"));
    }
    return disks;
}

static int
find_files(void *arg, int parent, const struct dirent *entry)
{
    const struct walk *walk = arg;
    struct tree_size size = { 0 };
    char path[PATH_MAX];
    (void)parent;

    int error = tree_measure(record_path(walk->volume, walk->site, entry->d_name, "", path), &size);
    if (size.files)
        *(bool *)walk->arg = true;
    return error == -ENOTDIR ? 0 : bin_fail_at(walk->why, error, path);
}

int
register_has_replicas(const struct volume_ref *volume, bool *ret_has, char why[BIN_WHY_SIZE])
{
    *ret_has = false;
    *why = '\0';
    struct walk walk = { .volume = volume, .arg = ret_has, .why = why };
    return walk_sites(&walk, find_files);
}

/* Whether another volume of the zone has a record that is at least as new. */
static bool
is_outranked(const struct walk *walk, const char *uuid, const json_t *record)
{
    json_auto_t *other = register_record(walk->survey, walk->site, uuid);
    return other && json_number(other, "generation") >= json_number(record, "generation");
}

/* The caller closes '*ret_fd' after a failure too. */
static int
lock_record(const char *path, int *ret_fd)
{
    *ret_fd = open(path, O_RDONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    for (unsigned tries = 1; *ret_fd < 0 || flock(*ret_fd, LOCK_EX | LOCK_NB); tries++) {
        if (errno != EWOULDBLOCK && errno != EBUSY)
            return -errno;
        if (tries == LOCK_TRIES)
            return -EBUSY;
        clock_sleep_ms(LOCK_PAUSE_MS);
    }
    return 0;
}

static int
save_record(void *arg, int parent, const struct dirent *entry)
{
    const struct walk *walk = arg;
    char uuid[UUID_LENGTH + 1], path[PATH_MAX];
    CLEANUP_CLOSE int lock = -1;
    CLEANUP_FREE char *text = NULL;
    size_t size;
    (void)parent;

    if (!split_uuid(entry->d_name, ".json", uuid))
        return 0;

    int error = file_read(record_path(walk->volume, walk->site, uuid, ".json", path),
                          RECORD_BYTES_MAX, &text, &size);
    json_auto_t *record = error ? NULL : json_loadb(text, size, 0, NULL);
    if (!record || is_outranked(walk, uuid, record))
        return bin_fail_at(walk->why, error, path);

    error = file_make_folder(record_path(walk->heir, walk->site, "", "", path), 0700);
    if (!error)
        error = lock_record(record_path(walk->heir, walk->site, uuid, ".lock", path), &lock);
    if (!error && !is_outranked(walk, uuid, record))
        error = file_replace(record_path(walk->heir, walk->site, uuid, ".json", path), text, size,
                             0640);
    return bin_fail_at(walk->why, error, path);
}

int
register_save_records(const struct bin_survey *survey, const struct volume_ref *volume,
                      char why[BIN_WHY_SIZE])
{
    CLEANUP_SURVEY struct bin_survey zone = {
        .volumes.items = calloc(survey->volumes.count, sizeof *volume),
    };
    if (!zone.volumes.items)
        return bin_fail(why, -ENOMEM, "out of memory");

    volume_refs_foreach(survey->volumes, other)
        if (other != volume && !strcmp(other->zone, volume->zone))
            zone.volumes.items[zone.volumes.count++] = *other;

    /* A volume may be full or read-only; then the next one is tried. */
    int error = 0;
    volume_refs_foreach(zone.volumes, other) {
        struct walk walk = { .volume = volume, .why = why, .survey = &zone, .heir = other };
        *why = '\0';
        error = walk_sites(&walk, save_record);
        if (!error)
            break;
    }
    return error;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/bin/survey.h"

#include "base/mutate.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/bin/entry.h"
#include "hypervisor/bin/register.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/conf/guest_text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <uuid/uuid.h>

#define SEPARATORS " \t\r\n,=:\"'"

int
bin_fail(char why[BIN_WHY_SIZE], int error, const char *format, ...)
{
    char text[BIN_WHY_SIZE]; /* 'why' may be among the arguments */
    va_list list;
    va_start(list, format);
    vsnprintf(text, sizeof text, format, list);
    va_end(list);
    text_copy_into(why, BIN_WHY_SIZE, text);
    return error;
}

int
bin_fail_at(char why[BIN_WHY_SIZE], int error, const char *path)
{
    return error ? bin_fail(why, error, "%s: %s", path, bot_strerror(error)) : 0;
}

struct bin_survey
survey_decode(json_t *json)
{
    struct bin_survey survey = {
        .volumes = volume_refs_decode(json_object_get(json, "volumes")),
        .unseen = volume_refs_decode(json_object_get(json, "unseen")),
        .guests = json_incref(json_object_get(json, "guests")),
        .sites = json_incref(json_object_get(json, "sites")),
    };
    json_decref(json);
    if (!survey.unseen.items)
        survey.volumes.count = 0;
    return survey;
}

void
survey_clear(struct bin_survey *survey)
{
    free(survey->volumes.items);
    free(survey->unseen.items);
    json_decref(survey->guests);
    json_decref(survey->sites);
    *survey = (struct bin_survey){ 0 };
}

const struct volume_ref *
survey_volume(const struct bin_survey *survey, const char *name)
{
    return volume_refs_find(&survey->volumes, name);
}

bool
survey_reaches(const struct volume_ref *volume, const struct volume_ref *other)
{
    return !volume || !*volume->zone || !*other->zone || !strcmp(volume->zone, other->zone);
}

/* --- paths in text ---------------------------------------------------------------------------- */

/* Resolves "//", "/./" and "/NAME/../" in place. */
static void
normalize(char *text)
{
    char *to = text;
    for (const char *at = text; *at;) {
        if (!strncmp(at, "//", 2)) {
            at++;
        } else if (!strncmp(at, "/./", 3)) {
            at += 2;
        } else if (!strncmp(at, "/../", 4)) {
            at += 3;
            while (to > text && *--to != '/')
                continue;
        } else {
            *to++ = *at++;
        }
    }
    *to = '\0';
}

/* Returns the length of the mount point that 'path' is below, or 0. */
static size_t
mount_length(const struct bin_survey *survey, const char *path)
{
    size_t longest = 0;
    volume_refs_foreach(survey->volumes, volume) {
        const char *mount = volume->mount_point;
        size_t length = strlen(mount);
        if (length > longest && !strncmp(path, mount, length) && path[length] == '/')
            longest = length;
    }
    return longest;
}

bool
survey_text_names(const struct bin_survey *survey, const char *text, const char *path)
{
    CLEANUP_FREE char *plain = strdup(text);
    const char *tail = path + mount_length(survey, path);
    if (!plain)
        return true;

    normalize(plain);
    if (!*tail)
        return false;

    /* Look for the path without its mount point, which differs between hosts. */
    for (const char *at = strstr(plain, tail); at; at = strstr(at + 1, tail)) {
        const char *start = at;
        while (start > plain && !strchr(SEPARATORS, start[-1]))
            start--;

        bool ends_there = strchr("/" SEPARATORS, at[strlen(tail)]);
        bool is_other_file = mount_length(survey, start) && strncmp(start, path, strlen(path));
        if (ends_there && !is_other_file)
            return true;
    }
    return false;
}

/* --- asking the register ---------------------------------------------------------------------- */

/* A question to the register, about the guest 'self' on 'home'. */
struct scan {
    const struct bin_survey *survey;
    const struct volume_ref *home;
    const char *self, *uuid;
    char *why;
    const json_t *paths;             /* of survey_check_paths() */
    const struct volume_ref *volume; /* of survey_check_disks() */
    const struct registered *guest;  /* that is being read */
};

static bool
is_self(const struct scan *scan, const struct registered *guest)
{
    return guest->volume == scan->home && !strcmp(guest->name, scan->self);
}

static int
refuse_unread(const struct scan *scan, const struct registered *guest)
{
    return bin_fail(scan->why, BOT_EREFUSED,
                    "cannot tell which files %s uses: %s: %s; repair or remove that file",
                    guest->title, guest->path, bot_strerror(guest->error));
}

static int
find_uuid(void *arg, const struct registered *guest)
{
    const struct scan *scan = arg;
    if (strcasecmp(guest->uuid, scan->uuid) ||
        (guest->state == SURVEY_HERE && is_self(scan, guest)))
        return 0;
    return bin_fail(scan->why, -EEXIST, "%s on volume %s has the same UUID", guest->title,
                    volume_ref_title(guest->volume));
}

static int
check_uuid(void *arg, const struct registered *guest)
{
    const struct scan *scan = arg;
    uuid_t parsed;

    if (is_self(scan, guest))
        return 0;
    if (guest->error)
        return refuse_unread(scan, guest);
    if (uuid_parse(guest->uuid, parsed))
        return bin_fail(scan->why, -EEXIST,
                        "%s on volume %s may have the same UUID, as its " GUEST_CONF_NAME
                        " has no valid one",
                        guest->title, volume_ref_title(guest->volume));
    return find_uuid(arg, guest);
}

/* The register tells about the volumes that it can read from here, the inventory about the rest. */
static int
check_here(struct scan *scan)
{
    const json_t *guest;
    size_t i;

    json_array_foreach(scan->survey->guests, i, guest) {
        const struct volume_ref *volume = survey_volume(scan->survey, json_str(guest, "volume"));
        if (volume && survey_reaches(scan->home, volume))
            continue;
        if (json_says_uuid(guest, "uuid", scan->uuid))
            return bin_fail(scan->why, -EEXIST, "guest %s on volume %s has the same UUID",
                            json_text(guest, "name"), json_text(guest, "volume"));
    }

    return register_each(scan->survey, scan->home, SURVEY_HERE, check_uuid, scan, scan->why);
}

/* The replica of a site that is no longer paired cannot become a guest. */
static int
find_paired(void *arg, const struct registered *guest)
{
    const struct scan *scan = arg;
    if (strcasecmp(guest->uuid, scan->uuid) || !json_object_get(scan->survey->sites, guest->site))
        return 0;
    return bin_fail(scan->why, -EEXIST,
                    "a guest of site %s has the same UUID, and its replica is here; see botella "
                    "site replicas %s %s",
                    guest->site, guest->site, guest->uuid);
}

int
survey_check_away(const struct bin_survey *survey, const struct volume_ref *home, const char *uuid,
                  char why[BIN_WHY_SIZE])
{
    struct scan scan = { .survey = survey, .home = home, .self = "", .uuid = uuid, .why = why };
    return register_each(survey, home, SURVEY_AWAY, find_paired, &scan, why);
}

int
survey_check_uuid(const struct bin_survey *survey, const struct volume_ref *home, const char *name,
                  const char *uuid, char why[BIN_WHY_SIZE])
{
    struct scan scan = { .survey = survey, .home = home, .self = name, .uuid = uuid, .why = why };

    int error = check_here(&scan);
    if (error)
        return error;
    return survey_check_away(survey, home, uuid, why);
}

int
survey_find_uuid(const struct bin_survey *survey, const struct volume_ref *home, const char *name,
                 const char *uuid, char why[BIN_WHY_SIZE])
{
    struct scan scan = { .survey = survey, .home = home, .self = name, .uuid = uuid, .why = why };

    /* A folder that changes its place can escape one pass. */
    for (int pass = 0; pass < 2; pass++) {
        int error = register_each(survey, home, SURVEY_HERE | SURVEY_MOVING, find_uuid, &scan, why);
        if (error == -EEXIST)
            return error;
    }
    return 0;
}

/* Finds a guest in the bin with the UUID whose disk has stayed in disks/UUID of scan->volume. */
static int
find_left_disk(void *arg, const struct registered *guest)
{
    const struct scan *scan = arg;
    const char *mount = scan->volume->mount_point;
    char binned[PATH_MAX], left[PATH_MAX];

    if (strcasecmp(guest->uuid, scan->uuid))
        return 0;
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    if (!conf || guest_conf_parse(guest->text, guest->size, GUEST_CONF_NAME, NULL, conf))
        return find_uuid(arg, guest);

    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const char *file = conf->disks[n].file;
        if (strcmp(conf->disks[n].volume, volume_ref_title(scan->volume)))
            continue;

        tree_path(binned, "%s/" RECYCLE_FOLDER "/%s" BIN_DISKS "/%s", mount, guest->entry, file);
        tree_path(left, "%s/" GUEST_DISKS_FOLDER "/%s/%s", mount, scan->uuid, file);
        if (access(binned, F_OK) && access(left, F_OK) == 0)
            return find_uuid(arg, guest);
    }
    return 0;
}

/* A claim is as old as the last watch, and the guest may have returned since. */
static int
check_claims(const struct scan *scan)
{
    const char *site;
    json_t *claims;
    json_object_foreach(scan->survey->sites, site, claims) {
        json_int_t theirs = json_number(claims, scan->uuid);
        json_auto_t *record = theirs ? register_record(scan->survey, site, scan->uuid) : NULL;
        if (theirs > json_number(record, "generation"))
            return bin_fail(scan->why, -EEXIST, "a guest at site %s has the same UUID", site);
    }
    return 0;
}

int
survey_check_disks(const struct bin_survey *survey, const struct volume_ref *home, const char *name,
                   const char *uuid, const struct volume_ref *volume, char why[BIN_WHY_SIZE])
{
    char lower[UUID_STR_LEN];
    struct scan scan = {
        .survey = survey,
        .home = home,
        .self = name,
        .uuid = lower,
        .why = why,
        .volume = volume,
    };

    snprintf(lower, sizeof lower, "%s", uuid);
    text_lower(lower);

    int error = check_here(&scan);
    if (error)
        return error;
    error = register_each(survey, home, SURVEY_AWAY, find_uuid, &scan, why);
    if (error)
        return error;
    if (volume) {
        error = register_each(survey, home, SURVEY_BINNED, find_left_disk, &scan, why);
        if (error)
            return error;
    }

    return check_claims(&scan);
}

const char *
survey_remedy(enum survey_state state)
{
    if (state == SURVEY_BINNED)
        return "purge that guest first";
    if (state == SURVEY_AWAY)
        return "bring that guest back or remove its replica first";
    return "change that first";
}

static int
check_text(const struct scan *scan, const char *text, const char *where)
{
    const json_t *path;
    size_t i;
    json_array_foreach(scan->paths, i, path)
        if (*text && survey_text_names(scan->survey, text, json_string_value(path)))
            return bin_fail(scan->why, -EBUSY, "%s uses %s (%s); %s", scan->guest->title,
                            json_string_value(path), where, survey_remedy(scan->guest->state));
    return 0;
}

/* A relative link is followed from where the guest will be when it is here again. */
static int
check_link(void *arg, int folder, const struct dirent *entry)
{
    const struct scan *scan = arg;
    char target[PATH_MAX] = "", path[PATH_MAX];

    if (entry->d_type != DT_LNK)
        return 0;
    if (readlinkat(folder, entry->d_name, target, sizeof target - 1) < 0)
        return errno == ENOENT ? 0 : -errno;

    tree_path(path, "%s/vms/%s/%s", scan->guest->volume->mount_point, scan->guest->name, target);
    return check_text(scan, *target == '/' ? target : path, "a symbolic link in its folder");
}

/* Checks the keys that may name a file outside the guest's own folders. */
static int
check_keys(const struct scan *scan, const struct guest_conf *conf)
{
    int error = check_text(scan, conf->boot_kernel, "boot.kernel");
    if (error)
        return error;
    error = check_text(scan, conf->boot_initrd, "boot.initrd");
    if (error)
        return error;
    error = check_text(scan, conf->qemu_args, "qemu.args");

    for (unsigned n = 0; !error && n < GUEST_CDROMS_MAX; n++)
        if (conf->cdroms[n].media == GUEST_MEDIA_INSERTED)
            error = check_text(scan, conf->cdroms[n].file, "as a CD");
    for (unsigned n = 0; !error && n < GUEST_DISKS_MAX; n++)
        error = check_text(scan, conf->disks[n].lun, "as a raw LUN");
    return error;
}

/* An earlier guest of the same name has its own files with it, so it is passed over too. */
static int
check_paths(void *arg, const struct registered *guest)
{
    struct scan *scan = arg;

    if (is_self(scan, guest))
        return 0;
    if (guest->error)
        return refuse_unread(scan, guest);
    if (!guest->size && guest->state != SURVEY_HERE)
        return 0;

    scan->guest = guest;
    int error = tree_each(AT_FDCWD, guest->folder, check_link, scan);
    if (error && error != -ENOTDIR)
        return error;

    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    if (!conf || guest_conf_parse(guest->text, guest->size, GUEST_CONF_NAME, NULL, conf))
        return check_text(scan, guest->text, "in its invalid " GUEST_CONF_NAME);
    return check_keys(scan, conf);
}

int
survey_check_paths(const struct bin_survey *survey, const struct volume_ref *home, const char *name,
                   unsigned states, const json_t *paths, char why[BIN_WHY_SIZE])
{
    if (MUTATE(DELETE_NAMED))
        return 0;

    struct scan scan = { .survey = survey, .home = home, .self = name, .why = why, .paths = paths };
    return register_each(survey, home, states, check_paths, &scan, why);
}

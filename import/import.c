/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Imports guests, one after the other: plan, open all disks, copy them into a stage, publish.
 * Whatever can be checked is checked before the first byte is copied.
 */
#include "import/calls.h"

#include "api/args.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/guest_stage.h"
#include "hypervisor/host/disk_format.h"
#include "import/image.h"
#include "import/plan.h"
#include "import/read/package.h"
#include "import/source.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <uuid/uuid.h>

#define DISK_ALIGNMENT 4096
#define MEDIA_MAX (GUEST_DISKS_MAX + GUEST_CDROMS_MAX)

struct import {
    struct job *job;
    struct source source;
    char volume[PATH_MAX];
    bool dry_run;
    struct guest_stage *stage; /* NULL in a dry run */
    json_t *chosen;            /* machines */
    json_t *places;            /* of package_prepare(); NULL until it is needed */
    bool is_unreadable;        /* package_prepare() has failed: no guest can be imported */
    json_t *imported, *failed;
};

/* A disk or a CD image. */
struct medium {
    const json_t *entry;
    char file[32];
    bool is_disk;
    uint64_t bytes;
    struct image image;
};

struct guest {
    json_t *machine, *keys;
    char name[GUEST_NAME_SIZE], folder[GUEST_STAGE_PATH_SIZE], *text;
    struct medium media[MEDIA_MAX];
    size_t count;
};

static int
choose_guests(struct import *import)
{
    const json_t *args = import->job->args;
    struct why *why = &import->job->why;
    size_t count = json_array_size(import->source.guests);
    json_t *machine = NULL;
    if (*member_text(args, "guest")) {
        int error = source_find(&import->source, member_text(args, "guest"), &machine, why);
        json_array_append(import->chosen, machine);
        return error;
    }
    if (!count)
        return WHY(why, -ENOENT, "the datastore has no guests: no .vmx file was found");
    if ((count > 1 || import->source.version) && !member_flag(args, "all"))
        return WHY(why, -EINVAL,
                   "the source has %zu guest%s: list them with --inspect, and choose "
                   "with --guest NAME or --all",
                   count, count == 1 ? "" : "s");
    json_array_extend(import->chosen, import->source.guests);
    return 0;
}

static int
check_uuid(const struct import *import, const struct guest *guest)
{
    const char *uuid = member_text(guest->keys, "uuid");
    size_t i;
    const json_t *used;
    json_array_foreach(json_object_get(import->job->args, "uuids"), i, used)
        if (!strcasecmp(json_string_value(used), uuid))
            return WHY(&import->job->why, -EEXIST,
                       "another guest has the UUID %s; for a copy with "
                       "a new UUID and new MAC addresses use --new-identity",
                       uuid);
    return 0;
}

static int
plan(const struct import *import, struct guest *guest)
{
    const json_t *args = import->job->args;
    struct why *why = &import->job->why;
    const char *name = member_text(args, "name"), *own = member_text(guest->machine, "name");
    char uuid[UUID_STR_LEN];
    uuid_t binary;
    uuid_generate(binary);
    uuid_unparse_lower(binary, uuid);
    if (!*name && !*(name = plan_name(own, guest->name, sizeof guest->name)))
        return WHY(why, -EINVAL, "\"%s\" cannot be a guest's name: choose one with --name", own);
    int error = guest_stage_check_name(import->volume, name, why->text, sizeof why->text);
    if (error)
        return WHY(why, error, "%s; choose another name with --name", why->text);
    if (name != guest->name)
        text_copy(guest->name, name);
    const struct plan_options options = {
        .name = guest->name,
        .uuid = uuid,
        .networks = member_text(args, "network"),
        .settings = json_object_get(args, "conf"),
        .new_identity = member_flag(args, "new_identity"),
    };
    error = plan_guest(guest->machine, &options, &guest->keys, &guest->text, why);
    if (error && member_flag(guest->machine, "in_use"))
        return -EBUSY;
    return error ? error : check_uuid(import, guest);
}

static bool
is_package(const struct import *import)
{
    return source_is(&import->source, "ovf") || source_is(&import->source, "ova");
}

/* Once for all chosen guests, which share the manifest. */
static int
prepare_package(struct import *import)
{
    struct source *source = &import->source;
    json_auto_t *files = json_array();
    char scratch[PATH_MAX] = "";
    size_t i;
    const json_t *machine;
    if (!is_package(import) || import->places)
        return 0;
    json_array_foreach(import->chosen, i, machine) {
        json_array_extend(files, json_object_get(machine, "disks"));
        json_array_extend(files, json_object_get(machine, "cdroms"));
    }
    for (i = json_array_size(files); i-- > 0;)
        if (!*member_text(json_array_get(files, i), "file"))
            json_array_remove(files, i);
    if (import->stage) {
        paths_join(guest_stage_path(import->stage), ".package-XXXXXX", scratch);
        if (!mkdtemp(scratch))
            return WHY_ERRNO(&import->job->why, "cannot write to the volume");
    }
    json_auto_t *args = json_pack("{s:s, s:b, s:O, s:s, s:O}", "path", source->path, "is_archive",
                                  source_is(source, "ova"), "roots", source->roots, "scratch",
                                  scratch, "files", files);
    const struct jail jail = { source->roots, source->path, *scratch ? scratch : NULL };
    job_step(import->job, 0, "verifying and unpacking %s", paths_name(source->path));
    int error = child_call(import->job, &jail, package_prepare, args, &import->places);
    import->is_unreadable = error != 0;
    if (!error && *scratch)
        json_array_append_new(source->roots, json_string(scratch));
    return error;
}

static int
open_packaged(const struct import *import, struct medium *medium)
{
    const char *file = member_text(medium->entry, "file");
    const json_t *found = json_object_get(import->places, file);
    if (!found && import->dry_run)
        return 0;
    const struct image_place place = {
        member_text(found, "path"),
        member_number(found, "offset"),
        member_number(found, "size"),
        file,
        !medium->is_disk           ? "raw"
        : has_suffix(file, ".vhd") ? "vpc"
                                   : "",
    };
    if (!paths_is_inside(import->source.roots, place.path))
        return paths_refuse(file, &import->job->why);
    int error = image_open(import->job, import->source.roots, &place, &medium->image);
    /* A raw disk has the declared size; anything else that is not recognized is damaged. */
    if (!error && medium->is_disk && !strcmp(medium->image.format, "raw") &&
        medium->image.bytes != medium->bytes &&
        (strcasestr(file, ".vmdk") || strcasestr(file, ".qcow2") ||
         medium->image.bytes < medium->bytes))
        return WHY(&import->job->why, BOT_ECORRUPT,
                   "%s is neither a known disk image nor a raw disk of the declared size", file);
    return error;
}

static int
open_named(const struct import *import, const struct guest *guest, struct medium *medium)
{
    const struct source *source = &import->source;
    const char *file = member_text(medium->entry, "file");
    char folder[PATH_MAX], path[PATH_MAX];
    int found = paths_resolve(source->roots, source_folder(source, guest->machine, folder), file,
                              path, &import->job->why);
    if (found < 0)
        return found;
    if (found && source->version && has_prefix(path, source->datastore.path))
        machine_note(guest->machine, "%s was read from %s on this datastore", file,
                     path + strlen(source->datastore.path));
    else if (found)
        machine_note(guest->machine, "%s was read from %s", file, path);
    const struct image_place place = { path, 0, 0, paths_name(path),
                                       member_text(medium->entry, "format") };
    return image_open(import->job, source->roots, &place, &medium->image);
}

static const char *
top_file(const struct medium *medium)
{
    return json_object_iter_key(json_object_iter(medium->image.files));
}

/* VMware gives a guest's disks on different datastores the same file name. */
static int
check_distinct(const struct import *import, const struct guest *guest, const struct medium *medium)
{
    for (const struct medium *other = guest->media; other < medium; other++)
        if (top_file(other) && !strcmp(top_file(other), top_file(medium)))
            return WHY(&import->job->why, BOT_ECONFIG,
                       "%s and %s lead to the same file: name the "
                       "folder of the other datastore with --allow",
                       member_text(other->entry, "file"), member_text(medium->entry, "file"));
    return 0;
}

static int
open_medium(const struct import *import, const struct guest *guest, struct medium *medium)
{
    medium->bytes = member_number(medium->entry, "capacity_bytes");
    if (!*member_text(medium->entry, "file"))
        return 0;
    int error = is_package(import) ? open_packaged(import, medium)
                                   : open_named(import, guest, medium);
    if (!error && !is_package(import))
        error = check_distinct(import, guest, medium);
    if (error || !medium->image.bytes)
        return error;
    medium->bytes = medium->image.bytes;
    if (json_array_size(medium->image.layers) > 1)
        machine_note(guest->machine, "snapshots are merged: only the current state is imported");
    return 0;
}

static int
open_media(const struct import *import, struct guest *guest)
{
    const json_t *disks = json_object_get(guest->machine, "disks");
    const json_t *cdroms = json_object_get(guest->machine, "cdroms");
    size_t disk_count = json_array_size(disks), total = disk_count + json_array_size(cdroms);
    int error = 0;
    job_step(import->job, 0, "%s: opening its disks", guest->name);
    for (size_t n = 0; !error && n < total; n++) {
        struct medium *medium = &guest->media[guest->count++];
        medium->is_disk = n < disk_count;
        medium->entry = medium->is_disk ? json_array_get(disks, n)
                                        : json_array_get(cdroms, n - disk_count);
        if (medium->is_disk)
            snprintf(medium->file, sizeof medium->file, PLAN_DISK_FILE, n);
        else
            snprintf(medium->file, sizeof medium->file, PLAN_CDROM_FILE, n - disk_count);
        error = open_medium(import, guest, medium);
    }
    return error;
}

static int
copy_medium(const struct import *import, const struct guest *guest, const struct medium *medium)
{
    struct job *job = import->job;
    char path[PATH_MAX];
    job_step(job, medium->bytes, "%s: copying %s (%td of %zu)", guest->name, medium->file,
             medium - guest->media + 1, guest->count);
    CLEANUP_CLOSE int fd = open(paths_join(guest->folder, medium->file, path),
                                O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
    if (fd < 0 || ftruncate(fd, (off_t)ROUND_UP(medium->bytes, DISK_ALIGNMENT)))
        return WHY(&job->why, -errno, "cannot create %s on the volume: %m", medium->file);
    int error = medium->image.bytes ? image_copy(job, &medium->image, path) : 0;
    if (error)
        return error;
    /* The size is kept exactly: GPT has a header in the last sector. */
    if (ftruncate(fd, (off_t)ROUND_UP(medium->bytes, 512)))
        return WHY(&job->why, -errno, "cannot set the size of %s: %m", medium->file);
    /* Whatever its first sector looks like, it is a raw disk. */
    error = medium->is_disk ? disk_format_mark(path) : 0;
    return error ? WHY(&job->why, error, "%s: %s", medium->file, bot_strerror(error)) : 0;
}

/* For all disks at once: the first may change while the last is copied. */
static int
check_idle(const struct import *import, const struct guest *guest)
{
    json_auto_t *files = json_object();
    for (size_t n = 0; n < guest->count; n++) {
        int error = image_check_unchanged(&guest->media[n].image, &import->job->why);
        if (error)
            return error;
        json_object_update(files, guest->media[n].image.files);
    }
    return source_check_idle(import->job, &import->source, guest->machine, files);
}

/* Removes it from this run's stage: the next guest may need the space, or the name. */
static void
discard(const struct guest *guest)
{
    char path[PATH_MAX];
    for (size_t n = 0; n < guest->count; n++)
        (void)unlink(paths_join(guest->folder, guest->media[n].file, path));
    (void)rmdir(guest->folder);
}

static int
build(const struct import *import, struct guest *guest)
{
    struct why *why = &import->job->why;
    int error = guest_stage_add(import->stage, guest->name, guest->folder, why->text,
                                sizeof why->text);
    if (error)
        return error;
    for (size_t n = 0; !error && n < guest->count; n++)
        error = copy_medium(import, guest, &guest->media[n]);
    if (!error)
        error = check_idle(import, guest);
    if (!error)
        error = job_check(import->job);
    if (!error)
        error = guest_stage_publish(import->stage, guest->name, guest->text, why->text,
                                    sizeof why->text);
    if (error)
        discard(guest);
    return error;
}

static void
report(const struct import *import, const struct guest *guest)
{
    json_t *disks = json_array();
    const char *uuid = member_text(guest->keys, "uuid");
    for (const struct medium *medium = guest->media; medium < guest->media + guest->count; medium++)
        json_array_append_new(disks, json_pack("{s:s, s:s, s:I}", "file", medium->file, "source",
                                               member_text(medium->entry, "file"), "bytes",
                                               (json_int_t)medium->bytes));
    json_t *entry = json_pack("{s:s, s:s, s:o, s:O}", "name", guest->name, "uuid", uuid, "disks",
                              disks, "notes", json_object_get(guest->machine, "notes"));
    if (import->dry_run)
        json_object_set(entry, "conf", guest->keys);
    json_array_append_new(import->imported, entry);
    json_array_append_new(json_object_get(import->job->args, "uuids"), json_string(uuid));
}

static int
import_guest(struct import *import, json_t *machine)
{
    CLEANUP_FREE struct guest *guest = calloc(1, sizeof *guest);
    if (!guest)
        return WHY(&import->job->why, -ENOMEM, "out of memory");
    guest->machine = machine;
    int error = plan(import, guest);
    if (!error)
        error = prepare_package(import);
    if (!error)
        error = open_media(import, guest);
    if (!error)
        error = check_idle(import, guest);
    if (!error && !import->dry_run)
        error = build(import, guest);
    if (error)
        error = datastore_explain(&import->source.datastore, error, &import->job->why);
    else
        report(import, guest);
    while (guest->count)
        image_close(&guest->media[--guest->count].image);
    json_decref(guest->keys);
    free(guest->text);
    return error;
}

/* With several guests, one that fails does not stop the others. */
static int
import_chosen(struct import *import, json_t *result)
{
    struct why *why = &import->job->why;
    size_t i, count = json_array_size(import->chosen);
    json_t *machine;
    int last = 0;
    json_array_foreach(import->chosen, i, machine) {
        int error = import_guest(import, machine);
        if (error && (count == 1 || import->is_unreadable))
            return error;
        if (error) {
            last = error;
            json_array_append_new(import->failed,
                                  json_pack("{s:s, s:o}", "name", member_text(machine, "name"),
                                            "message", rpc_json_text(why->text)));
        }
        if (error == -ECANCELED)
            break;
    }
    if (last) {
        why_set(why, "%s%zu of %zu guests %s imported", last == -ECANCELED ? "cancelled: " : "",
                json_array_size(import->imported), count, import->dry_run ? "would be" : "were");
        api_set_incomplete(result, last == -ECANCELED ? last : BOT_ECONFIG, why->text);
    }
    return 0;
}

int
import_run(struct job *job, json_t **ret_result)
{
    json_auto_t *chosen = json_array(), *imported = json_array(), *failed = json_array();
    struct import import = { .job = job, .chosen = chosen, .imported = imported, .failed = failed };
    struct why *why = &job->why;
    import.dry_run = member_flag(job->args, "dry_run");
    if (!realpath(member_text(job->args, "mount_point"), import.volume))
        return WHY_ERRNO(why, member_text(job->args, "mount_point"));
    int error = source_open(job, &import.source);
    json_auto_t *result = json_pack("{s:s, s:b, s:O, s:O}", "format", import.source.format,
                                    "dry_run", import.dry_run, "guests", imported, "failed",
                                    failed);
    if (!error)
        error = choose_guests(&import);
    if (!error && !import.dry_run)
        error = guest_stage_open(import.volume, &import.stage, why->text, sizeof why->text);
    if (!error)
        error = import_chosen(&import, result);
    guest_stage_close(import.stage);
    source_close(&import.source);
    json_decref(import.places);
    if (!error)
        *ret_result = json_incref(result);
    return error;
}

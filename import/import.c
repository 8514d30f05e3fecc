/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Imports guests, one after the other: plan, open all disks, copy them into a stage, publish.
 * Whatever can be checked is checked before the first byte is copied.  A warm pass ends before
 * publishing, and a cutover begins with the stage that it has left.
 */
#include "import/calls.h"

#include "api/args.h"
#include "base/conf.h"
#include "base/crc32c.h"
#include "base/file.h"
#include "base/room.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/files/guest_stage.h"
#include "import/baseline.h"
#include "import/fill.h"
#include "import/paths.h"
#include "import/plan.h"
#include "import/read/package.h"
#include "import/read/vmx.h"
#include "import/uefi.h"
#include "import/v2v.h"
#include "import/virtio.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <uuid/uuid.h>

struct import {
    struct job *job;
    struct source source;
    char volume[PATH_MAX];
    bool dry_run, is_warm, is_cutover;
    struct guest_stage *stage; /* of a cold import, unless it is a dry run */
    json_t *chosen;            /* machines */
    json_t *places;            /* of package_prepare(); NULL until it is needed */
    bool is_unreadable;        /* package_prepare() has failed: no guest can be imported */
    json_t *imported, *failed;
    struct why unconverted; /* about the last guest for which --virtio has failed */
};

struct guest {
    struct fill fill;
    struct guest_stage *stage;
    json_t *options; /* the job's, and those of earlier passes */
    json_t *keys;
    char new_uuid[UUID_STR_LEN], *text;
    bool has_virtio_disks, has_virtio_nics;
};

static int
choose_guests(struct import *import)
{
    const struct import_args *args = &import->job->args;
    struct why *why = &import->job->why;
    size_t count = json_array_size(import->source.guests);
    json_t *machine = NULL;
    if (*args->guest) {
        int error = source_find(&import->source, args->guest, &machine, why);
        json_array_append(import->chosen, machine);
        return error;
    }
    if (!count)
        return WHY(why, -ENOENT, "the datastore has no guests: no .vmx file was found");
    if ((count > 1 || import->source.version) && !args->all)
        return WHY(why, -EINVAL,
                   "the source has %zu guest%s: list them with --inspect, and choose "
                   "with --guest NAME or --all",
                   count, count == 1 ? "" : "s");
    const json_t *only = args->only;
    if (!json_is_array(only))
        return json_array_extend(import->chosen, import->source.guests) ? -ENOMEM : 0;
    for (size_t i = 0; i < json_array_size(only); i++) {
        const char *name = json_string_value(json_array_get(only, i));
        int error = source_find(&import->source, name ? name : "", &machine, why);
        if (error)
            return error;
        json_array_append(import->chosen, machine);
    }
    return json_array_size(only) ? 0 : WHY(why, -EINVAL, "\"only\" names no guest");
}

static int
check_uuid(const struct import *import, const struct guest *guest)
{
    const char *uuid = json_str(guest->keys, "uuid");
    size_t i;
    const json_t *used;
    json_array_foreach(import->job->args.uuids, i, used)
        if (!strcasecmp(json_string_value(used), uuid))
            return WHY(&import->job->why, -EEXIST,
                       "another guest has the UUID %s; for a copy with "
                       "a new UUID and new MAC addresses use --new-identity",
                       uuid);
    return 0;
}

static int
choose_name(const struct import *import, struct guest *guest)
{
    struct why *why = &import->job->why;
    const char *name = import->job->args.name, *own = json_str(guest->fill.machine, "name");
    if (!*name && !*(name = plan_name(own, guest->fill.name, sizeof guest->fill.name)))
        return WHY(why, -EINVAL, "\"%s\" cannot be a guest's name: choose one with --name", own);
    int error = guest_stage_check_name(import->volume, name, why->text, sizeof why->text);
    if (error && !(error == -EEXIST && import->job->args.replaces))
        return WHY(why, error, "%s; choose another name with --name", why->text);
    if (name != guest->fill.name)
        text_copy(guest->fill.name, name);
    return 0;
}

/* The definition depends on the disks and on virt-v2v, so only the final one adds its notes. */
static int
define(const struct import *import, struct guest *guest, bool is_final)
{
    json_auto_t *machine = is_final ? json_incref(guest->fill.machine)
                                    : json_deep_copy(guest->fill.machine);
    const struct plan_options options = {
        .name = guest->fill.name,
        .uuid = guest->new_uuid,
        .networks = json_str(guest->options, "network"),
        .settings = json_object_get(guest->options, "conf"),
        .new_identity = json_flag(guest->options, "new_identity"),
        .level = import->job->args.level,
        .generic = json_flag(guest->options, "generic"),
        .virtio_disks = guest->has_virtio_disks,
        .virtio_nics = guest->has_virtio_nics,
    };
    json_decrefp(&guest->keys);
    free(guest->text);
    guest->text = NULL;
    int error = plan_guest(machine, &options, &guest->keys, &guest->text, &import->job->why);
    if (error && json_flag(machine, "in_use"))
        return -EBUSY;
    return error ? error : check_uuid(import, guest);
}

static const char *
identity_of(const json_t *machine)
{
    return json_str(machine, *json_str(machine, "uuid") ? "uuid" : "name");
}

static uint32_t
identity_sum(const json_t *machine)
{
    return crc32c(identity_of(machine), strlen(identity_of(machine)));
}

static int
open_warm(const struct import *import, struct guest *guest)
{
    struct why *why = &import->job->why;
    struct warm *warm = &guest->fill.warm;
    json_t *machine = guest->fill.machine, *disk;
    size_t i;
    if (json_array_size(json_object_get(machine, "problems")))
        return define(import, guest, false);
    json_array_foreach(json_object_get(machine, "disks"), i, disk)
        if (json_flag(disk, "independent"))
            return WHY(why, BOT_EREFUSED,
                       "%s is an independent or shared disk, which a snapshot does not freeze: "
                       "change its mode in VMware, or use a cold import",
                       json_str(disk, "address"));
    int error = warm_open(import->volume, guest->fill.name, identity_of(machine), warm, why);
    if (error)
        return error;
    if (import->is_cutover && !warm->exists)
        return WHY(why, -ENOENT,
                   "there is no warm copy of %s on this volume: run --warm first, with the same "
                   "--name and --volume.  If it was imported and renamed, give its new --name",
                   guest->fill.name);
    if (import->is_warm)
        machine_drop_note(machine, VMX_NOTE_UNCLEAN);
    warm_merge_options(warm, guest->options);
    guest->stage = warm->stage;
    snprintf(guest->fill.folder, sizeof guest->fill.folder, "%s/%s", guest_stage_path(warm->stage),
             guest->fill.name);
    return 0;
}

static int
plan(const struct import *import, struct guest *guest)
{
    uuid_t binary;
    uuid_generate(binary);
    uuid_unparse_lower(binary, guest->new_uuid);
    int error = choose_name(import, guest);
    if (!error && (import->is_warm || import->is_cutover))
        error = open_warm(import, guest);
    else if (!error && !import->job->hooks && warm_exists(import->volume, guest->fill.name))
        machine_note(guest->fill.machine, "its warm copy is not used: remove that with --abandon");
    return error ? error : define(import, guest, false);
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
        if (!*json_str(json_array_get(files, i), "file"))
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
    const char *file = json_str(medium->entry, "file");
    const json_t *found = json_object_get(import->places, file);
    if (!found && import->dry_run)
        return 0;
    const struct image_place place = {
        json_str(found, "path"),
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
    const char *file = json_str(medium->entry, "file");
    const struct job_hooks *hooks = import->job->hooks;
    char folder[PATH_MAX], path[PATH_MAX], located[PATH_MAX];
    int found = hooks ? hooks->locate(import->job, file, located, sizeof located) : 0;
    if (!found)
        found = paths_resolve(source->roots, source_folder(source, guest->fill.machine, folder),
                              hooks ? located : file, path, &import->job->why);
    if (found < 0)
        return found;
    if (found && source->version && has_prefix(path, source->datastore.path))
        machine_note(guest->fill.machine, "%s was read from %s on this datastore", file,
                     path + strlen(source->datastore.path));
    else if (found)
        machine_note(guest->fill.machine, "%s was read from %s", file, path);
    const struct image_place place = {
        path, 0, 0, paths_name(path), json_str(medium->entry, "format"), import->is_warm
    };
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
    for (const struct medium *other = guest->fill.media; other < medium; other++)
        if (top_file(other) && !strcmp(top_file(other), top_file(medium)))
            return WHY(&import->job->why, BOT_ECONFIG,
                       "%s and %s lead to the same file: name the "
                       "folder of the other datastore with --allow",
                       json_str(other->entry, "file"), json_str(medium->entry, "file"));
    return 0;
}

static int
open_medium(const struct import *import, const struct guest *guest, struct medium *medium)
{
    medium->bytes = member_number(medium->entry, "capacity_bytes");
    if (!*json_str(medium->entry, "file"))
        return 0;
    const char *address = json_str(medium->entry, "address");
    bool streams = import->job->args.streams;
    int error = streams              ? image_open_stream(import->job, address, &medium->image)
                : is_package(import) ? open_packaged(import, medium)
                                     : open_named(import, guest, medium);
    if (!error && !is_package(import) && !streams)
        error = check_distinct(import, guest, medium);
    if (error || !medium->image.bytes)
        return error;
    medium->bytes = medium->image.bytes;
    if (json_flag(guest->fill.machine, "disk_uuids"))
        machine_set_disk_uuid(guest->fill.machine, medium->entry, medium->image.uuid);
    if (json_array_size(medium->image.layers) > 1)
        machine_note(guest->fill.machine,
                     "snapshots are merged: only the current state is imported");
    return 0;
}

static int
open_media(const struct import *import, struct guest *guest)
{
    const json_t *disks = json_object_get(guest->fill.machine, "disks");
    const json_t *cdroms = json_object_get(guest->fill.machine, "cdroms");
    size_t disk_count = json_array_size(disks), total = disk_count + json_array_size(cdroms);
    int error = 0;
    job_step(import->job, 0, "%s: opening its disks", guest->fill.name);
    for (size_t n = 0; !error && n < total; n++) {
        struct medium *medium = &guest->fill.media[guest->fill.count++];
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

/* Removes it from this run's stage: the next guest may need the space, or the name. */
static void
discard(const struct guest *guest)
{
    char path[PATH_MAX];
    (void)unlink(paths_join(guest->fill.folder, GUEST_CONF_NAME, path));
    (void)unlink(paths_join(guest->fill.folder, GUEST_UEFI_VARS_NAME, path));
    (void)unlink(paths_join(guest->fill.folder, GUEST_UEFI_SECURE_VARS_NAME, path));
    for (size_t n = 0; n < guest->fill.count; n++)
        (void)unlink(paths_join(guest->fill.folder, guest->fill.media[n].file, path));
    (void)rmdir(guest->fill.folder);
}

/* If the conversion fails, the guest is imported without it: the copy may have taken hours. */
static int
convert(struct import *import, struct guest *guest, const struct staged_guest *staged)
{
    struct why *why = &import->job->why;
    int error = guest_stage_define(guest->stage, guest->fill.name, guest->text, why->text,
                                   sizeof why->text);
    if (error)
        return error;
    job_step(import->job, 0, "%s: installing virtio drivers", guest->fill.name);
    error = virtio_prepare(staged, guest->fill.machine, &guest->has_virtio_nics);
    if (error == -ECANCELED)
        return error;
    if (error) {
        why_set(&import->unconverted, "%s was imported unchanged, without virtio%s: %s",
                guest->fill.name, import->is_cutover ? ", and was not started" : "", why->text);
        machine_note(guest->fill.machine, "not converted: %s", why->text);
        return virtio_undo(staged);
    }
    guest->has_virtio_disks = true;
    machine_note(guest->fill.machine,
                 "once it has booted, run botella snapshot delete %s " VIRTIO_SNAPSHOT
                 "; if it does not, botella rollback %s " VIRTIO_SNAPSHOT,
                 guest->fill.name, guest->fill.name);
    return 0;
}

static int
write_mark(const struct import *import, const struct guest *guest)
{
    const char *mark = import->job->args.mark;
    char encoded[BASELINE_MARK_SIZE];
    if (!mark && import->is_cutover) {
        const struct baseline_origin origin = {
            .machine = identity_sum(guest->fill.machine),
            .disks = fill_chains_sum(&guest->fill),
            .stays_off = import->job->args.virtio && !guest->has_virtio_disks,
        };
        mark = baseline_encode(&origin, encoded);
    }
    if (!mark)
        return 0;

    char path[PATH_MAX];
    paths_join(guest->fill.folder, IMPORT_MARK_NAME, path);
    int error = file_replace(path, mark, strlen(mark), 0644);
    if (error)
        return WHY(&import->job->why, error, "cannot write %s: %s", path, bot_strerror(error));
    return 0;
}

static int
publish(const struct import *import, struct guest *guest)
{
    struct why *why = &import->job->why;
    int error = job_check(import->job);
    if (!error)
        error = write_mark(import, guest);
    if (!error)
        error = guest_stage_publish(guest->stage, guest->fill.name, guest->text, why->text,
                                    sizeof why->text);
    if (!error)
        guest->fill.warm.exists = false;
    return error;
}

/* An interrupted cutover may have left a conversion half done, and its baseline. */
static int
reopen_folder(const struct staged_guest *staged)
{
    int error = virtio_undo(staged);
    if (error)
        return error;
    return staged_drop_snapshot(staged, BASELINE_SNAPSHOT, false);
}

static int
build(struct import *import, struct guest *guest)
{
    const struct staged_guest staged = { import->job, import->volume, guest->fill.folder };
    struct why *why = &import->job->why;
    bool is_cold = !guest->fill.warm.stage;
    int error = !is_cold && !access(guest->fill.folder, F_OK)
                    ? reopen_folder(&staged)
                    : guest_stage_add(guest->stage, guest->fill.name, guest->fill.folder, why->text,
                                      sizeof why->text);
    if (error)
        return error;

    size_t disks = json_array_size(json_object_get(guest->fill.machine, "disks"));
    error = fill_run(&guest->fill);
    if (!error && import->is_cutover && disks && !import->job->args.verify)
        error = staged_snapshot(&staged, BASELINE_SNAPSHOT, disks);
    if (!error && import->job->args.virtio)
        error = convert(import, guest, &staged);
    if (!error)
        error = define(import, guest, true);
    if (!error)
        error = uefi_prepare(&guest->fill, guest->keys);
    if (!error && !import->is_warm)
        error = publish(import, guest);
    if (error && is_cold)
        discard(guest);
    return error;
}

/* Zeros take no space, so only the copy shows how much of this is needed. */
static const char *
most_needed(const struct guest *guest, char to[32])
{
    uint64_t bytes = 0;
    for (size_t n = 0; n < guest->fill.count; n++)
        bytes += guest->fill.media[n].image.bytes;
    return bytes ? text_format_size(bytes, to, 32) : NULL;
}

/* Checks the definitions with and without --virtio, now that the disks are known. */
static int
preview(const struct import *import, struct guest *guest)
{
    guest->has_virtio_disks = guest->has_virtio_nics = import->job->args.virtio;
    int error = define(import, guest, import->dry_run);
    if (error || import->dry_run)
        return error;
    guest->has_virtio_disks = guest->has_virtio_nics = false;
    return define(import, guest, false);
}

static json_t *
report_medium(const struct guest *guest, const struct medium *medium)
{
    json_t *entry = json_pack("{s:s, s:s, s:I}", "file", medium->file, "source",
                              json_str(medium->entry, "file"), "bytes", (json_int_t)medium->bytes);
    if (guest->fill.warm.stage) {
        member_set_number(entry, "images_kept", medium->present);
        member_set_number(entry, "images_copied",
                          json_array_size(medium->image.layers) - medium->present);
        member_set_number(entry, "delta_bytes", medium->delta_bytes);
    }
    return entry;
}

static void
report(const struct import *import, const struct guest *guest)
{
    json_t *disks = json_array();
    const char *uuid = json_str(guest->keys, "uuid");
    for (size_t n = 0; n < guest->fill.count; n++)
        json_array_append_new(disks, report_medium(guest, &guest->fill.media[n]));
    json_t *entry = json_pack("{s:s, s:s, s:o, s:O}", "name", guest->fill.name, "uuid", uuid,
                              "disks", disks, "notes",
                              json_object_get(guest->fill.machine, "notes"));
    if (import->job->args.virtio)
        member_set_flag(entry, "virtio", guest->has_virtio_disks);
    if (import->job->args.verify)
        member_set_flag(entry, "verified", !import->dry_run);
    if (import->dry_run)
        json_object_set(entry, "conf", guest->keys);
    json_array_append_new(import->imported, entry);
    json_array_append_new(import->job->args.uuids, json_string(uuid));
}

static int
import_guest(struct import *import, json_t *machine)
{
    CLEANUP_FREE struct guest *guest = calloc(1, sizeof *guest);
    if (!guest)
        return WHY(&import->job->why, -ENOMEM, "out of memory");
    guest->fill.machine = machine;
    guest->fill.job = import->job;
    guest->fill.source = &import->source;
    guest->stage = import->stage;
    guest->options = json_copy(import->job->args.options);
    int error = plan(import, guest);
    if (!error)
        error = prepare_package(import);
    bool has_media = !import->job->args.plan_only;
    if (!error && has_media)
        error = open_media(import, guest);
    if (!error && has_media)
        error = fill_prepare(&guest->fill);
    if (!error)
        error = preview(import, guest);
    struct why *why = &import->job->why;
    char most[32];
    if (!error && most_needed(guest, most))
        error = room_check(import->volume, ROOM_FILES_BYTES, why->text, sizeof why->text);
    if (!error && !import->dry_run)
        error = build(import, guest);
    if (error == -ENOSPC && most_needed(guest, most))
        why_set(why, "%s; its disks need up to %s", why->text, most);
    if (error)
        error = datastore_explain(&import->source.datastore, error, &import->job->why);
    else
        report(import, guest);
    while (guest->fill.count)
        image_close(&guest->fill.media[--guest->fill.count].image);
    warm_close(&guest->fill.warm);
    json_decref(guest->options);
    json_decref(guest->keys);
    free(guest->text);
    return error;
}

/* Returns the name that 'machine' gets here, or "". */
static const char *
name_for(const struct import *import, const json_t *machine, char own[GUEST_NAME_SIZE])
{
    const char *given = import->job->args.name;
    return *given ? given : plan_name(json_str(machine, "name"), own, GUEST_NAME_SIZE);
}

/* Writes the folder of the guest with that name.  Returns whether it has a baseline. */
static bool
find_baseline(const struct import *import, const char *name, char ret_folder[PATH_MAX],
              char ret_baseline[PATH_MAX])
{
    char guests[PATH_MAX];
    paths_join(paths_join(import->volume, "vms", guests), name, ret_folder);
    return !text_check_name(name) && baseline_find(ret_folder, ret_baseline);
}

/* A guest that is imported already, with its source. */
struct examination {
    json_t *machine;
    const char *name, *folder;
    const struct baseline_origin *origin; /* may be NULL */
};

/* Opens the source's disks for 'examine'. */
static int
with_media(const struct import *import, const struct examination *it,
           int (*examine)(struct fill *, const struct baseline_origin *))
{
    CLEANUP_FREE struct guest *guest = calloc(1, sizeof *guest);
    if (!guest)
        return WHY(&import->job->why, -ENOMEM, "out of memory");
    if (json_array_size(json_object_get(it->machine, "disks")) > GUEST_DISKS_MAX)
        return -EILSEQ;

    struct fill *fill = &guest->fill;
    fill->job = import->job;
    fill->source = &import->source;
    fill->machine = it->machine;
    text_copy(fill->name, it->name);
    text_copy(fill->folder, it->folder);

    int error = open_media(import, guest);
    if (!error)
        error = examine(fill, it->origin);

    while (fill->count)
        image_close(&fill->media[--fill->count].image);
    return error;
}

/* Fails if the original runs, and with -ESTALE if it has run since. */
static int
check_unchanged(struct fill *fill, const struct baseline_origin *origin)
{
    int error = fill_prepare(fill);
    if (error)
        return error;
    return origin->disks == fill_chains_sum(fill) ? 0 : -ESTALE;
}

/* As fill_compare(), but a difference is -ESTALE if the original has run since. */
static int
compare(struct fill *fill, const struct baseline_origin *origin)
{
    int error = fill_compare(fill);
    bool has_run = error == -EILSEQ && origin && origin->disks != fill_chains_sum(fill);
    return has_run ? -ESTALE : error;
}

/* Returns whether an earlier cutover has published this machine, and has not confirmed it. */
static bool
find_cutover(const struct import *import, const json_t *machine, const char *name,
             char ret_folder[PATH_MAX], struct baseline_origin *ret_origin)
{
    char baseline[PATH_MAX];
    if (!import->is_cutover || import->dry_run || import->job->hooks)
        return false;
    if (!find_baseline(import, name, ret_folder, baseline) || warm_exists(import->volume, name))
        return false;
    return baseline_read(ret_folder, ret_origin) && ret_origin->machine == identity_sum(machine);
}

/* Reports such a guest, for its start and its comparison.  Once it has run, only a person starts
 * it. */
static int
continue_cutover(struct import *import, const struct examination *it)
{
    struct why *why = &import->job->why;
    const char *name = it->name;
    bool stays_off = it->origin->stays_off;
    int is_fresh = baseline_is_fresh(import->job->args.socket, name, why);
    if (is_fresh < 0)
        return is_fresh;

    int error = is_fresh ? with_media(import, it, check_unchanged) : 0;
    if (error == -ESTALE || error == -EILSEQ)
        return WHY(why, BOT_EREFUSED,
                   "%s was imported and has never run here, but its original has changed since: "
                   "delete it here, and import it again",
                   name);
    if (error)
        return datastore_explain(&import->source.datastore, error, why);

    char path[PATH_MAX];
    struct conf *conf = NULL;
    struct conf_error unused;
    if (conf_read(paths_join(it->folder, GUEST_CONF_NAME, path), &conf, &unused))
        return WHY(why, BOT_ECONFIG, "%s cannot be read; see botella show %s", path, name);

    json_t *entry = json_pack("{s:s, s:s, s:[], s:[]}", "name", name, "uuid",
                              conf_text(conf, "uuid", ""), "disks", "notes");
    conf_free(conf);
    if (!is_fresh || stays_off)
        member_set_flag(entry, "started", false);
    if (is_fresh && stays_off)
        why_set(&import->unconverted,
                "%s was imported unchanged, without virtio, and was not started", name);
    machine_note(entry, "an earlier run has imported it");
    json_array_append_new(import->imported, entry);
    return 0;
}

static int
import_or_continue(struct import *import, json_t *machine)
{
    char own[GUEST_NAME_SIZE], folder[PATH_MAX];
    const char *name = name_for(import, machine, own);
    struct baseline_origin origin;

    if (find_cutover(import, machine, name, folder, &origin))
        return continue_cutover(import, &(struct examination){ machine, name, folder, &origin });
    return import_guest(import, machine);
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
        int error = import_or_continue(import, machine);
        if (error && (count == 1 || import->is_unreadable))
            return error;
        if (error) {
            last = error;
            json_array_append_new(import->failed,
                                  json_pack("{s:s, s:o}", "name", json_str(machine, "name"),
                                            "message", rpc_json_text(why->text)));
        }
        if (error == -ECANCELED)
            break;
    }
    if (last) {
        why_set(why, "%s%zu of %zu guests %s %s", last == -ECANCELED ? "cancelled: " : "",
                json_array_size(import->imported), count, import->dry_run ? "would be" : "were",
                import->is_warm ? "copied" : "imported");
        api_set_incomplete(result, last == -ECANCELED ? last : BOT_ECONFIG, why->text);
    } else if (*import->unconverted.text) {
        api_set_incomplete(result, BOT_ECONFIG, import->unconverted.text);
    }
    return 0;
}

/* With --name, the source need not exist any more. */
static int
abandon(struct import *import, json_t *result)
{
    struct job *job = import->job;
    const char *given = job->args.name;
    char own[GUEST_NAME_SIZE];
    job->args.warm = true; /* the guest may be running */
    int error = *given ? 0 : source_open(job, &import->source);
    if (!error && !*given)
        error = choose_guests(import);
    if (error)
        return error;
    plan_name(json_str(json_array_get(import->chosen, 0), "name"), own, sizeof own);
    member_set_text(result, "abandoned", *given ? given : own);
    return warm_abandon(import->volume, *given ? given : own, import->dry_run, &job->why);
}

static int
import_source(struct import *import, json_t *result)
{
    struct why *why = &import->job->why;
    bool is_cold = !import->is_warm && !import->is_cutover;
    if (import->job->args.virtio && !v2v_find())
        return WHY(why, -ENOPKG, "--virtio needs virt-v2v-in-place: install the package virt-v2v");
    int error = source_open(import->job, &import->source);
    if (error)
        return error;
    if (!is_cold && !source_is(&import->source, "vmx") && !source_is(&import->source, "vmfs"))
        return WHY(why, -EINVAL, "--warm and --cutover need a .vmx file or a VMFS datastore");
    if (import->is_warm)
        member_set_flag(result, "warm", true);
    error = choose_guests(import);
    if (!error && is_cold)
        error = room_check(import->volume, 0, why->text, sizeof why->text);
    if (!error && is_cold && !import->dry_run)
        error = guest_stage_open(import->volume, &import->stage, why->text, sizeof why->text);
    return error ? error : import_chosen(import, result);
}

int
import_compare(struct job *job, const char *folder)
{
    struct import import = { .job = job };

    int error = source_open(job, &import.source);
    if (!error) {
        json_t *machine = json_array_get(import.source.guests, 0);
        error = with_media(&import, &(struct examination){ machine, job->args.name, folder },
                           compare);
    }
    source_close(&import.source);
    return error;
}

/* 'report' is the guest's entry in the result. */
static int
confirm_guest(const struct import *import, json_t *machine, json_t *report)
{
    struct why *why = &import->job->why;
    const char *name = json_str(report, "name");
    char folder[PATH_MAX], baseline[PATH_MAX];
    if (!json_array_size(json_object_get(machine, "disks")))
        return 0;
    if (!find_baseline(import, name, folder, baseline))
        return WHY(why, -ENOENT,
                   "%s was imported, but cannot be compared with its source: it was renamed or "
                   "moved, or has lost its snapshot " BASELINE_SNAPSHOT,
                   name);

    struct baseline_origin origin;
    bool has_origin = baseline_read(folder, &origin);
    const struct examination it = { machine, name, baseline, has_origin ? &origin : NULL };
    int error = with_media(import, &it, compare);
    if (error == -ESTALE)
        return WHY(why, error,
                   "%s was imported, but its original has changed since, so nothing can be "
                   "compared: check its data inside it, and delete its snapshot " BASELINE_SNAPSHOT,
                   name);
    if (error == -EILSEQ)
        return WHY(why, BOT_ECORRUPT,
                   "%s differs from its source, and may be running on wrong data: stop it, and "
                   "import the original under another --name, without --cutover",
                   name);
    if (error)
        error = datastore_explain(&import->source.datastore, error, why);
    else
        error = baseline_confirm(import->job, report);
    if (error)
        return WHY(why, error, "%s was imported, but is not confirmed: %s; repeat the command",
                   name, why->text);
    return 0;
}

int
import_confirm(struct job *job, json_t **ret_result)
{
    json_auto_t *chosen = json_array();
    json_auto_t *result = json_deep_copy(json_object_get(job->op.args, "imported"));
    struct import import = { .job = job, .chosen = chosen, .is_cutover = true };
    if (!realpath(job->args.mount_point, import.volume))
        return WHY_ERRNO(&job->why, job->args.mount_point);

    int error = source_open(job, &import.source);
    if (!error)
        error = choose_guests(&import);

    for (size_t i = 0; !error && i < json_array_size(chosen); i++) {
        char own[GUEST_NAME_SIZE];
        json_t *machine = json_array_get(chosen, i);
        json_t *report = json_find(json_object_get(result, "guests"), "name",
                                   name_for(&import, machine, own));
        if (!report || json_object_get(report, "verified"))
            continue;

        int failure = confirm_guest(&import, machine, report);
        if (!failure)
            continue;
        member_set_flag(report, "verified", false);
        machine_note(report, "%s", job->why.text);
        api_set_incomplete(result, failure == -ECANCELED ? failure : BOT_ECONFIG, job->why.text);
    }

    source_close(&import.source);
    if (!error)
        *ret_result = json_incref(result);
    return error;
}

int
import_run(struct job *job, json_t **ret_result)
{
    json_auto_t *chosen = json_array(), *imported = json_array(), *failed = json_array();
    struct import import = { .job = job, .chosen = chosen, .imported = imported, .failed = failed };
    struct why *why = &job->why;
    import.dry_run = job->args.dry_run;
    import.is_warm = job->args.warm;
    import.is_cutover = job->args.cutover;
    if (!realpath(job->args.mount_point, import.volume))
        return WHY_ERRNO(why, job->args.mount_point);
    json_auto_t *result = json_pack("{s:s, s:b, s:O, s:O}", "format", "", "dry_run", import.dry_run,
                                    "guests", imported, "failed", failed);
    int error = job->args.abandon ? abandon(&import, result) : import_source(&import, result);
    member_set_text(result, "format", import.source.format);
    guest_stage_close(import.stage);
    source_close(&import.source);
    json_decref(import.places);
    if (!error)
        *ret_result = json_incref(result);
    return error;
}

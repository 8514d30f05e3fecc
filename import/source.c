/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/source.h"

#include "base/file_use.h"
#include "base/scope.h"
#include "import/image.h"
#include "import/loop.h"
#include "import/read/identify.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define IMAGE_MEMORY_MIB 2048

bool
source_is(const struct source *source, const char *format)
{
    return !strcmp(source->format, format);
}

const char *
source_folder(const struct source *source, const json_t *machine, char to[PATH_MAX])
{
    char path[PATH_MAX];
    if (!source_is(source, "vmfs"))
        return paths_folder(source->path, to);
    return paths_folder(paths_join(source->datastore.path, json_str(machine, "path"), path), to);
}

static int
add_root(struct source *source, const char *path, struct why *why)
{
    char real[PATH_MAX];
    if (*path != '/')
        return WHY(why, -EINVAL, "\"%s\" is not an absolute path", path);
    if (!realpath(path, real))
        return WHY_ERRNO(why, path);
    if (json_array_append_new(source->roots, json_string(real)))
        return WHY(why, BOT_ECONFIG, "the path %s is not UTF-8", real);
    return 0;
}

static int
identify(struct job *job, struct source *source, bool is_device, json_t **ret_found)
{
    char device[LOOP_PATH_SIZE];
    CLEANUP_CLOSE int loop = is_device ? loop_attach(source->path, device, &job->why) : -1;
    if (is_device && loop < 0)
        return loop;
    const char *path = is_device ? device : source->path;
    json_auto_t *visible = json_pack("[s]", path);
    json_auto_t *args = json_pack("{s:s, s:s}", "path", path, "name", paths_name(job->args.source));
    if (!args)
        return WHY(&job->why, BOT_ECONFIG, "the path is not UTF-8");
    return child_call(job, &(struct jail){ visible, path }, identify_source, args, ret_found);
}

static int
open_datastore(struct job *job, struct source *source, const json_t *found)
{
    source->version = (unsigned)member_number(found, "version");
    const struct datastore_source luns = {
        .device = job->args.source,
        .extents = job->args.extents,
        .version = source->version,
        .ignore_locks = job->args.ignore_locks,
        .warm = job->args.warm,
    };
    int error = datastore_open(job, &luns, &source->datastore);
    if (!error)
        error = add_root(source, source->datastore.path, &job->why);
    if (error)
        return error;
    json_auto_t *args = json_pack("{s:O, s:b}", "path", json_array_get(source->roots, 0), "warm",
                                  job->args.warm);
    return child_call(job, &(struct jail){ source->roots }, identify_datastore, args,
                      &source->guests);
}

static int
describe_image(struct job *job, struct source *source, const char *format)
{
    const char *name = paths_name(job->args.source), *dot = strrchr(name, '.');
    const struct image_place place = { source->path, 0, 0, name, format };
    char base[NAME_MAX + 1];
    struct image image;
    int error = image_open(job, source->roots, &place, &image);
    if (!error) {
        bool from_kvm = *image.format == 'q' ||
                        (!strcmp(image.format, "raw") && !has_suffix(name, ".vmdk"));
        snprintf(base, sizeof base, "%.*s", dot ? (int)(dot - name) : NAME_MAX, name);
        json_t *machine = machine_new(base);
        json_t *disk = machine_add_disk(machine, source->path, from_kvm ? "virtio-blk" : "sata");
        member_set_text(disk, "format", image.format);
        member_set_number(disk, "capacity_bytes", image.bytes);
        member_set_number(machine, "memory_mib", IMAGE_MEMORY_MIB);
        member_set_flag(machine, "bare", true);
        machine_note(machine, "a disk image describes no hardware: check cpu.count, memory, "
                              "firmware, os and disk.0.bus");
        source->guests = json_pack("[o]", machine);
    }
    image_close(&image);
    return error;
}

static int
read_guests(struct job *job, struct source *source, bool is_device)
{
    char folder[PATH_MAX];
    json_auto_t *found = NULL;
    CLEANUP_FREE char *allowed = strdup(job->args.allow);
    int error = identify(job, source, is_device, &found);
    if (error)
        return WHY(&job->why, error, "%s: %s", job->args.source, job->why.text);
    snprintf(source->format, sizeof source->format, "%s", json_str(found, "format"));
    if (source_is(source, "vmfs"))
        error = open_datastore(job, source, found);
    else if (*job->args.extents)
        error = WHY(&job->why, -EINVAL, "--extents is for VMFS datastores, and %s is not one",
                    job->args.source);
    else if (is_device || source_is(source, "ova"))
        error = add_root(source, source->path, &job->why);
    else
        error = add_root(source, paths_folder(source->path, folder), &job->why);
    for (char *rest = allowed; !error && rest && *rest;)
        error = add_root(source, strsep(&rest, ","), &job->why);
    if (!error && source_is(source, "image"))
        return describe_image(job, source, json_str(found, "image_format"));
    if (!source->guests)
        source->guests = json_incref(json_object_get(found, "guests"));
    if (!error && job->hooks)
        job->hooks->complete(job, json_array_get(source->guests, 0));
    return error;
}

/* Makes an NFS client notice the files that ESXi has created or replaced there. */
static void
refresh_folder_of(const char *path)
{
    char folder[PATH_MAX], stamp[64];
    (void)image_stamp(paths_folder(path, folder), stamp);
}

int
source_open(struct job *job, struct source *source)
{
    const char *path = job->args.source;
    struct stat st;
    *source = (struct source){ .roots = json_array() };
    refresh_folder_of(path);
    if (!realpath(path, source->path) || stat(source->path, &st))
        return WHY_ERRNO(&job->why, path);
    if (S_ISDIR(st.st_mode))
        return WHY(&job->why, -EISDIR, "%s is a folder: name the .vmx or .ovf file in it", path);
    if (!S_ISREG(st.st_mode) && !S_ISBLK(st.st_mode))
        return WHY(&job->why, BOT_EMAGIC, "%s is neither a file nor a block device", path);
    return read_guests(job, source, S_ISBLK(st.st_mode));
}

void
source_close(struct source *source)
{
    datastore_close(&source->datastore);
    json_decref(source->roots);
    json_decref(source->guests);
}

static int
is_nfs_lock(const struct dirent *entry)
{
    return has_prefix(entry->d_name, ".lck-");
}

/* A guest that runs has NAME.vmx.lck.  On NFS 3, ESXi also keeps a .lck-ID for each open file.
 * For a cutover either is enough, as the guest is known to have been running. */
static int
check_lock_files(struct job *job, const char *vmx, json_t *machine)
{
    char lock[PATH_MAX + 8], folder[PATH_MAX];
    CLEANUP_FREE struct dirent **entries = NULL;
    snprintf(lock, sizeof lock, "%s.lck", vmx);
    refresh_folder_of(vmx);
    bool has_lock = !access(lock, F_OK), is_cutover = job->args.cutover;
    if (!has_lock && !is_cutover)
        return 0;
    int count = scandir(paths_folder(vmx, folder), &entries, is_nfs_lock, NULL);
    if (count < 0)
        return WHY_ERRNO(&job->why, folder);
    for (int i = 0; i < count; i++)
        free(entries[i]);
    if (!has_lock && !count)
        return 0;
    if ((count || is_cutover) && !job->args.ignore_locks)
        return WHY(&job->why, -EBUSY,
                   "%s is in use, locked by an ESXi host (%s): power the guest off; if "
                   "that host has crashed, see --ignore-locks in botella(8)",
                   paths_name(vmx), count ? ".lck-* files" : paths_name(lock));
    machine_note(machine, "%s exists: if VMware still runs this guest, the copy is not consistent",
                 has_lock ? paths_name(lock) : "a .lck-* file");
    return 0;
}

/* On a Botella volume, this finds a Xen domain that runs on any host. */
static int
check_unused(json_t *files, struct why *why)
{
    const char *path;
    const json_t *stamp;
    int error = 0;
    json_object_foreach(files, path, stamp)
        if (!error)
            error = file_check_unused(path, why->text, sizeof why->text);
    return error;
}

int
source_check_idle(struct job *job, const struct source *source, json_t *machine, json_t *files)
{
    char vmx[PATH_MAX];
    if (job->hooks)
        return job->hooks->check_idle(job, machine, files);
    if (source_is(source, "xl"))
        return check_unused(files, &job->why);
    if (job->args.warm)
        return source->version ? datastore_verify(&source->datastore, files, machine, &job->why)
                               : 0;

    /* A folder has no locks if it is a copy, or on NFS 4.1. */
    bool needs_shutdown = job->args.cutover || source_is(source, "vmx");
    if (needs_shutdown && json_flag(machine, "unclean") && !job->args.ignore_locks)
        return WHY(&job->why, -EBUSY,
                   "the guest is still running (cleanShutdown is FALSE): power it off; if its host "
                   "has crashed, see --ignore-locks in botella(8)");
    if (source_is(source, "vmx"))
        return check_lock_files(job, source->path, machine);
    if (!source_is(source, "vmfs"))
        return 0;
    json_auto_t *all = json_copy(files);
    paths_join(source->datastore.path, json_str(machine, "path"), vmx);
    if (!paths_is_inside(source->roots, vmx))
        return paths_refuse(json_str(machine, "path"), &job->why);
    member_set_flag(all, vmx, true);
    return datastore_verify(&source->datastore, all, machine, &job->why);
}

int
source_find(const struct source *source, const char *name, json_t **ret_machine, struct why *why)
{
    size_t i, matches = 0;
    json_t *machine;
    json_array_foreach(source->guests, i, machine) {
        if (!strcmp(json_str(machine, "name"), name) || !strcmp(json_str(machine, "path"), name)) {
            *ret_machine = machine;
            matches++;
        }
    }
    if (matches > 1)
        return WHY(why, BOT_EREFUSED,
                   "%zu guests are called %s: give the path of the .vmx file "
                   "that --inspect shows, or use --all",
                   matches, name);
    if (!matches)
        return WHY(why, -ENOENT, "the source has no guest %s; --inspect lists its guests", name);
    return 0;
}

int
source_inspect(struct job *job, json_t **ret_result)
{
    const char *name = job->args.guest;
    struct source source;
    int error = source_open(job, &source);
    json_t *machine = json_array_get(source.guests, 0);
    if (!error && *name)
        error = source_find(&source, name, &machine, &job->why);
    if (!error) {
        json_t *result = *ret_result = json_pack("{s:s}", "format", source.format);
        if (source.version)
            member_set_number(result, "version", source.version);
        json_object_update(result, machine);
        if (!*name && (source.version || json_array_size(source.guests) > 1))
            json_object_set(result, "guests", source.guests);
    }
    source_close(&source);
    return error;
}

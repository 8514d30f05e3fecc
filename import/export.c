/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Exports a stopped guest.  The files are written in a hidden folder beside the destination, and
 * get their names when all are complete.  Nothing is overwritten.
 */
#include "import/calls.h"

#include "base/file.h"
#include "base/scope.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/files/guest_check.h"
#include "import/image.h"
#include "import/ova_write.h"
#include "import/paths.h"
#include "import/xl_write.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

/* The OVA or the xl configuration, until it is published. */
#define MAIN_NAME "main"
#define CHECK_BYTES ((size_t)1 << 20)

enum format { OVA, QCOW2, XL, FORMATS };
static const struct {
    const char *name, *suffix;
    const char *disk_format, *disk_suffix, *disk_options;
} formats[FORMATS] = {
    [OVA] = { "ova", ".ova", "vmdk", ".vmdk", "subformat=streamOptimized,adapter_type=lsilogic" },
    [QCOW2] = { "qcow2", ".qcow2", "qcow2", ".qcow2", "compat=1.1" },
    [XL] = { "xl", ".cfg", "raw", ".img", "preallocation=off" },
};

struct exporter {
    struct job *job;
    enum format format;
    struct guest_conf conf;
    char folder[PATH_MAX], scratch[PATH_MAX];
    struct ovf_disk disks[GUEST_DISKS_MAX];
    char sources[GUEST_DISKS_MAX][PATH_MAX];
    size_t count;
    json_t *stamps; /* of the files that a start of the guest changes */
    json_t *result;
};

static void
watch(const struct exporter *exporter, const char *path)
{
    char stamp[64];
    member_set_text(exporter->stamps, path, image_stamp(path, stamp));
}

static int
check_unchanged(const struct exporter *exporter)
{
    const char *path;
    const json_t *stamp;
    char now[64];
    json_object_foreach(exporter->stamps, path, stamp)
        if (strcmp(image_stamp(path, now), json_string_value(stamp)))
            return WHY(&exporter->job->why, BOT_ERUNNING,
                       "guest %s was started or modified during the export", exporter->conf.name);
    return job_check(exporter->job);
}

static int
read_definition(struct exporter *exporter)
{
    const json_t *args = exporter->job->op.args, *mount_point;
    char said[700] = "", path[PATH_MAX];
    struct guest_conf_text collected = { said, sizeof said, 0 };
    const char *label;
    snprintf(exporter->folder, sizeof exporter->folder, "%s/vms/%s", json_str(args, "mount_point"),
             json_str(args, "guest"));
    json_object_foreach(json_object_get(args, "volumes"), label, mount_point)
        (void)guest_paths_set_volume(json_string_value(mount_point), label, "");
    watch(exporter, paths_join(exporter->folder, "run.json", path));
    int error = guest_conf_read(paths_join(exporter->folder, GUEST_CONF_NAME, path),
                                &(struct guest_conf_report){ guest_conf_collect, &collected },
                                &exporter->conf);
    return error ? WHY(&exporter->job->why, error, "%s", said) : 0;
}

static int
add_disk(struct exporter *exporter, unsigned n)
{
    struct ovf_disk *disk = &exporter->disks[exporter->count];
    struct why *why = &exporter->job->why;
    char path[PATH_MAX];
    struct stat st;
    int error = guest_disk_path(exporter->folder, &exporter->conf, n, path, sizeof path);
    if (error == -ENOTBLK) {
        machine_note(exporter->result, "disk.%u is a raw LUN and is not exported", n);
        return 0;
    }
    if (error)
        return WHY(why, error,
                   "disk.%u: its volume %s is not mounted on this host, or of another zone", n,
                   exporter->conf.disks[n].volume);
    /* QEMU's user can write to the folder: a link in it must not be followed. */
    if (lstat(path, &st) || !realpath(path, exporter->sources[exporter->count]))
        return WHY_ERRNO(why, path);
    if (!S_ISREG(st.st_mode))
        return WHY(why, BOT_EREFUSED, "%s is not a regular file", path);
    watch(exporter, path);
    *disk = (struct ovf_disk){ .number = n, .capacity_bytes = ROUND_UP((uint64_t)st.st_size, 512) };
    snprintf(disk->file, sizeof disk->file, "%s-disk%zu%s", exporter->conf.name, ++exporter->count,
             formats[exporter->format].disk_suffix);
    return 0;
}

static void
note_losses(const struct exporter *exporter)
{
    const struct guest_conf *conf = &exporter->conf;
    if (exporter->format == QCOW2)
        machine_note(exporter->result, "qcow2 files hold only the disks, not the definition");
    if (conf->firmware == GUEST_FIRMWARE_UEFI)
        machine_note(exporter->result, "UEFI boot entries are not exported");
    if (conf->tpm)
        machine_note(exporter->result, "the content of the TPM is not exported");
    if (conf->boot_kernel[0] && exporter->format != XL)
        machine_note(exporter->result, "boot.kernel is not exported");
    for (unsigned n = 0; n < GUEST_CDROMS_MAX; n++)
        if (conf->cdroms[n].present && conf->cdroms[n].media == GUEST_MEDIA_INSERTED)
            machine_note(exporter->result, "CD images are not exported");
    for (size_t i = 0; exporter->format == OVA && i < exporter->count; i++) {
        enum guest_bus bus = conf->disks[exporter->disks[i].number].bus;
        if (bus == GUEST_BUS_VIRTIO_BLK || bus == GUEST_BUS_SCSI)
            machine_note(exporter->result,
                         "other hypervisors attach virtio disks to LSI Logic SAS: "
                         "the guest needs that driver at boot");
    }
}

/* The disks, unless they are inside an OVA, and then the main file, if the format has one. */
static size_t
output_count(const struct exporter *exporter)
{
    return exporter->format == OVA ? 1 : exporter->count + (exporter->format == XL);
}

static bool
is_main(const struct exporter *exporter, size_t i)
{
    return exporter->format != QCOW2 && i == output_count(exporter) - 1;
}

/* The main file, or else the first disk, is FILE; other disks are FILE-disk1.qcow2 and so on. */
static const char *
destination(const struct exporter *exporter, size_t i, char to[PATH_MAX])
{
    assert(exporter->format < FORMATS);

    const char *file = json_str(exporter->job->op.args, "file");
    const char *suffix = formats[exporter->format].suffix;
    size_t length = strlen(file) - (has_suffix(file, suffix) ? strlen(suffix) : 0);
    if (is_main(exporter, i) || (exporter->format == QCOW2 && !i))
        snprintf(to, PATH_MAX, "%s", file);
    else
        snprintf(to, PATH_MAX, "%.*s-disk%u%s", (int)length, file, exporter->disks[i].number,
                 formats[exporter->format].disk_suffix);
    return to;
}

static int
prepare(struct exporter *exporter)
{
    struct why *why = &exporter->job->why;
    char path[PATH_MAX], folder[PATH_MAX];
    struct stat st;
    int error = read_definition(exporter);
    for (unsigned n = 0; !error && n < GUEST_DISKS_MAX; n++)
        if (exporter->conf.disks[n].present)
            error = add_disk(exporter, n);
    if (error)
        return error;
    if (!output_count(exporter))
        return WHY(why, -ENOENT, "guest %s has no disk to export", exporter->conf.name);
    for (size_t i = 0; i < output_count(exporter); i++)
        if (!lstat(destination(exporter, i, path), &st))
            return WHY(why, -EEXIST, "%s exists already", path);
    if (!realpath(paths_folder(json_str(exporter->job->op.args, "file"), path), folder))
        return WHY_ERRNO(why, path);
    paths_join(folder, ".botella-export-XXXXXX", path);
    if (!mkdtemp(path))
        return WHY_ERRNO(why, folder);
    memcpy(exporter->scratch, path, sizeof path);
    note_losses(exporter);
    return 0;
}

static int
create(const struct exporter *exporter, const char *name, char path[PATH_MAX])
{
    int fd = open(paths_join(exporter->scratch, name, path),
                  O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return fd < 0 ? WHY_ERRNO(&exporter->job->why, path) : fd;
}

/* Returns 0, or an error that is not explained yet. */
static int
check_data(const struct exporter *exporter, struct guest_check *check, int fd, uint64_t *ret_at)
{
    CLEANUP_FREE char *buffer = malloc(CHECK_BYTES);
    int error = buffer ? 0 : -ENOMEM;

    for (off_t at = 0; !error && !exporter->job->op.cancelled; at += (off_t)CHECK_BYTES) {
        off_t data = lseek(fd, at, SEEK_DATA);
        if (data < 0)
            return errno == ENXIO ? 0 : -errno;

        at = ROUND_DOWN(data, (off_t)CHECK_BYTES);
        ssize_t got = pread(fd, buffer, CHECK_BYTES, at);
        error = got < 0 ? -errno
                        : guest_check_data(check, buffer, (size_t)got, (uint64_t)at, ret_at);
    }
    return error;
}

/* qemu-img reads the disk by itself, so one with checksums is read twice. */
static int
check_disk(struct exporter *exporter, size_t i)
{
    const char *path = exporter->sources[i];
    char folder[PATH_MAX];
    const struct guest_file file = { exporter->folder, paths_folder(path, folder),
                                     paths_name(path) };
    struct guest_check *check = NULL;
    uint64_t at = 0;

    int error = guest_check_open(&file, 0, &check);
    if (!error && guest_check_can_fail(check)) {
        job_step(exporter->job, 0, "%s: checking disk.%u", exporter->conf.name,
                 exporter->disks[i].number);
        CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
        error = fd < 0 ? -errno : check_data(exporter, check, fd, &at);
    }

    if (error == BOT_ECORRUPT)
        error = WHY(&exporter->job->why, error, GUEST_CHECK_REFUSAL, file.name,
                    (unsigned long long)at, guest_check_culprit(check));
    else if (error)
        error = WHY(&exporter->job->why, error, "%s: %s", path, bot_strerror(error));

    guest_check_close(check);
    return error ? error : job_check(exporter->job);
}

static int
convert_disk(struct exporter *exporter, size_t i)
{
    struct ovf_disk *disk = &exporter->disks[i];
    char path[PATH_MAX];
    struct stat st;
    CLEANUP_CLOSE int fd = create(exporter, disk->file, path);
    if (fd < 0)
        return fd;
    job_step(exporter->job, disk->capacity_bytes, "%s: converting disk.%u (%zu of %zu)",
             exporter->conf.name, disk->number, i + 1, exporter->count);
    int error = image_export(exporter->job, exporter->sources[i],
                             formats[exporter->format].disk_format,
                             formats[exporter->format].disk_options, path);
    if (error)
        return error;
    if (stat(path, &st) || (exporter->format != OVA && fsync(fd)))
        return WHY_ERRNO(&exporter->job->why, path);
    disk->file_bytes = (uint64_t)st.st_size;
    return 0;
}

static int
write_archive(const struct exporter *exporter)
{
    char path[PATH_MAX];
    CLEANUP_CLOSE int fd = create(exporter, MAIN_NAME, path);
    int error = fd < 0 ? fd
                       : ova_write(exporter->job, &exporter->conf, exporter->scratch,
                                   exporter->disks, exporter->count, fd);
    return !error && fsync(fd) ? WHY_ERRNO(&exporter->job->why, path) : error;
}

static bool
is_on_volume(const struct exporter *exporter)
{
    const char *label;
    const json_t *mount_point;
    struct stat scratch, volume;
    json_object_foreach(json_object_get(exporter->job->op.args, "volumes"), label, mount_point)
        if (!stat(exporter->scratch, &scratch) && !stat(json_string_value(mount_point), &volume) &&
            scratch.st_dev == volume.st_dev)
            return true;
    return false;
}

static int
write_xl(const struct exporter *exporter)
{
    char folder[PATH_MAX], path[PATH_MAX];
    struct xl_export guest = { &exporter->conf, exporter->folder,
                               .on_volume = is_on_volume(exporter) };
    CLEANUP_FREE char *disks = calloc(GUEST_DISKS_MAX, PATH_MAX);
    paths_folder(exporter->scratch, folder);
    for (size_t i = 0; disks && i < exporter->count; i++)
        guest.disks[exporter->disks[i].number] =
            paths_join(folder, paths_name(destination(exporter, i, path)), disks + i * PATH_MAX);
    CLEANUP_FREE char *text = disks ? xl_write(&guest, exporter->result) : NULL;
    if (!text)
        return WHY(&exporter->job->why, -ENOMEM, "out of memory");
    CLEANUP_CLOSE int fd = create(exporter, MAIN_NAME, path);
    if (fd < 0)
        return fd;
    return dprintf(fd, "%s", text) < 0 || fsync(fd) ? WHY_ERRNO(&exporter->job->why, path) : 0;
}

/* Removes 'path' only if it still is the file that this run has put there. */
static void
remove_own(const char *path, const struct stat *own)
{
    struct stat st;
    if (!lstat(path, &st) && st.st_dev == own->st_dev && st.st_ino == own->st_ino &&
        st.st_size == own->st_size)
        (void)unlink(path);
}

static int
rename_new(const char *from, const char *to, struct why *why)
{
    struct stat placeholder;
    if (!renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE))
        return 0;
    if (errno != EINVAL) /* as NFS answers */
        return WHY_ERRNO(why, to);
    if (!link(from, to))
        return 0;
    if (mknod(to, S_IFREG | 0600, 0) || lstat(to, &placeholder))
        return WHY_ERRNO(why, to);
    int error = rename(from, to) ? WHY_ERRNO(why, to) : 0;
    if (error)
        remove_own(to, &placeholder);
    return error;
}

static int
publish(const struct exporter *exporter)
{
    char from[PATH_MAX], to[PATH_MAX];
    struct why *why = &exporter->job->why;
    struct stat files[GUEST_DISKS_MAX + 1];
    for (size_t i = 0; i < output_count(exporter); i++) {
        paths_join(exporter->scratch, is_main(exporter, i) ? MAIN_NAME : exporter->disks[i].file,
                   from);
        int error = stat(from, &files[i]) ? WHY_ERRNO(why, from)
                                          : rename_new(from, destination(exporter, i, to), why);
        if (error) {
            while (i-- > 0)
                remove_own(destination(exporter, i, to), &files[i]);
            return error;
        }
        json_array_append_new(json_object_get(exporter->result, "files"),
                              json_pack("{s:s, s:I}", "path", to, "bytes",
                                        (json_int_t)files[i].st_size));
    }
    int error = file_sync_folder_of(destination(exporter, 0, to));
    return error ? WHY(&exporter->job->why, error, "%s: %s", to, bot_strerror(error)) : 0;
}

static void
remove_scratch(const struct exporter *exporter)
{
    char path[PATH_MAX];
    if (!exporter->scratch[0])
        return;
    for (size_t i = 0; i < exporter->count; i++)
        (void)unlink(paths_join(exporter->scratch, exporter->disks[i].file, path));
    (void)unlink(paths_join(exporter->scratch, MAIN_NAME, path));
    (void)rmdir(exporter->scratch);
}

/* Returns FORMATS if the arguments name none. */
static enum format
choose_format(const json_t *args)
{
    const char *name = json_str(args, "format"), *file = json_str(args, "file");
    for (enum format format = OVA; format < FORMATS; format++)
        if (*name ? !strcmp(name, formats[format].name) : has_suffix(file, formats[format].suffix))
            return format;
    return FORMATS;
}

int
export_run(struct job *job, json_t **ret_result)
{
    enum format format = choose_format(job->op.args);
    if (format == FORMATS)
        return WHY(&job->why, -EINVAL,
                   "use a file name that ends in .ova or .qcow2 (.cfg for Xen), or give "
                   "--format ova, qcow2 or xl");
    json_auto_t *stamps = json_object();
    json_auto_t *result = json_pack("{s:s, s:s, s:[], s:[]}", "guest",
                                    json_str(job->op.args, "guest"), "format", formats[format].name,
                                    "files", "notes");
    CLEANUP_FREE struct exporter *exporter = calloc(1, sizeof *exporter);
    if (!exporter)
        return WHY(&job->why, -ENOMEM, "out of memory");
    exporter->job = job;
    exporter->format = format;
    exporter->stamps = stamps;
    exporter->result = result;
    int error = prepare(exporter);
    for (size_t i = 0; !error && i < exporter->count; i++)
        error = check_disk(exporter, i);
    for (size_t i = 0; !error && i < exporter->count; i++)
        error = convert_disk(exporter, i);
    if (!error)
        error = check_unchanged(exporter);
    if (!error && format == OVA)
        error = write_archive(exporter);
    if (!error && format == XL)
        error = write_xl(exporter);
    if (!error)
        error = publish(exporter);
    remove_scratch(exporter);
    if (!error)
        *ret_result = json_incref(result);
    return error;
}

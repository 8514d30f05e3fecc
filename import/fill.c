/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/fill.h"

#include "base/crc32c.h"
#include "base/file.h"
#include "base/scope.h"
#include "hypervisor/host/disk_format.h"
#include "import/plan.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define DISK_ALIGNMENT 4096

static json_t *
records(const struct fill *fill)
{
    return json_object_get(fill->warm.state, "disks");
}

static json_t *
record_of(const struct fill *fill, const struct medium *medium)
{
    return json_array_get(records(fill), (size_t)(medium - fill->media));
}

static int
check_idle(const struct fill *fill, const struct medium *media, size_t count)
{
    json_auto_t *files = json_object();
    for (size_t n = 0; n < count; n++)
        json_object_update(files, media[n].image.files);
    /* First, as it drops the cached blocks of a LUN. */
    int error = source_check_idle(fill->job, fill->source, fill->machine, files);
    for (size_t n = 0; !error && n < count; n++)
        error = image_check_unchanged(fill->job, &media[n].image);
    return error;
}

static int
find_present(const struct fill *fill, struct medium *medium)
{
    json_auto_t *chain = image_chain(&medium->image);
    struct why reason, *why = &fill->job->why;
    char path[PATH_MAX];
    struct stat st = { 0 };
    bool is_cutover = fill->job->args.cutover;
    if (medium->image.has_mixed_sizes)
        return WHY(why, BOT_EREFUSED, "%s and its parents differ in size: it needs a cold import",
                   json_str(medium->entry, "file"));
    if (stat(paths_join(fill->folder, medium->file, path), &st) && errno != ENOENT)
        return WHY_ERRNO(why, path);
    size_t present = warm_reusable(record_of(fill, medium), chain, &reason);
    if (present && (uint64_t)st.st_size < medium->bytes)
        why_set(&reason, "its file is missing or truncated");
    else if (present && medium->image.stream && present < json_array_size(chain))
        why_set(&reason, "VMware exports only whole disks");
    else if (is_cutover && present == json_array_size(chain))
        why_set(&reason, "the snapshot that it was copied under has been deleted");
    else
        medium->present = present;
    if (!medium->present && is_cutover)
        return WHY(why, BOT_EREFUSED,
                   "the warm copy of %s cannot be used: %s; repeat --warm, or import the guest "
                   "without --cutover",
                   medium->file, reason.text);
    if (!medium->present && record_of(fill, medium))
        machine_note(fill->machine, "%s is copied from the start: %s", medium->file, reason.text);
    return 0;
}

int
fill_prepare(struct fill *fill)
{
    int error = check_idle(fill, fill->media, fill->count);
    for (size_t n = 0; !error && fill->warm.stage && n < fill->count; n++)
        error = find_present(fill, &fill->media[n]);
    return error;
}

/* Stores what is about to be written, and then removes the files that are of no use. */
static int
begin_pass(struct fill *fill)
{
    char path[PATH_MAX];
    json_t *disks = json_array();
    for (const struct medium *medium = fill->media; medium < fill->media + fill->count; medium++)
        json_array_append_new(disks, json_pack("{s:o, s:I}", "chain", image_chain(&medium->image),
                                               "complete", (json_int_t)medium->present));
    json_object_set_new(fill->warm.state, "disks", disks);
    int error = warm_save(&fill->warm, &fill->job->why);
    for (size_t n = 0; !error && n < GUEST_DISKS_MAX; n++) {
        snprintf(path, sizeof path, "%s/" PLAN_DISK_FILE, fill->folder, n);
        if (!fill->media[n].present && unlink(path) && errno != ENOENT)
            error = WHY_ERRNO(&fill->job->why, path);
    }
    return error;
}

static int
copy_medium(const struct fill *fill, struct medium *medium, const char *path)
{
    struct job *job = fill->job;
    job_step(job, medium->bytes, "%s: copying %s (%td of %zu)", fill->name, medium->file,
             medium - fill->media + 1, fill->count);
    CLEANUP_CLOSE int fd =
        open(path, O_WRONLY | O_CLOEXEC | (medium->present ? 0 : O_CREAT | O_EXCL), 0640);
    if (fd < 0 || ftruncate(fd, (off_t)ROUND_UP(medium->bytes, DISK_ALIGNMENT)))
        return WHY(&job->why, -errno, "cannot create %s on the volume: %m", medium->file);
    int error = image_copy(job, &medium->image, medium->present, path, &medium->delta_bytes);
    if (error)
        return error;
    /* The size is kept exactly: GPT has a header in the last sector. */
    if (ftruncate(fd, (off_t)ROUND_UP(medium->bytes, 512)))
        return WHY(&job->why, -errno, "cannot set the size of %s: %m", medium->file);
    /* Whatever its first sector looks like, it is a raw disk. */
    error = medium->is_disk ? disk_format_mark(path) : 0;
    if (!error)
        error = fsync(fd) ? -errno : file_sync_folder_of(path);
    return error ? WHY(&job->why, error, "%s: %s", medium->file, bot_strerror(error)) : 0;
}

static int
complete_medium(struct fill *fill, const struct medium *medium)
{
    int error = check_idle(fill, medium, 1);
    if (error)
        return error;
    member_set_number(record_of(fill, medium), "complete", json_array_size(medium->image.layers));
    return warm_save(&fill->warm, &fill->job->why);
}

static int
verify_medium(struct fill *fill, const struct medium *medium, const char *path)
{
    struct job *job = fill->job;
    bool same = false;
    job_step(job, medium->bytes, "%s: comparing %s with its source", fill->name, medium->file);
    int error = image_compare(job, &medium->image, path, &same);
    if (error || same)
        return error;
    if (!fill->warm.stage)
        return WHY(&job->why, BOT_ECORRUPT, "%s differs from its source: is the guest powered off?",
                   medium->file);
    member_set_flag(record_of(fill, medium), "differs", true);
    error = warm_save(&fill->warm, &job->why);
    return WHY(&job->why, BOT_ECORRUPT, "%s differs from its source: %s", medium->file,
               error ? "remove the warm copy with --abandon"
                     : "repeat --warm, or import the guest without --cutover");
}

int
fill_compare(const struct fill *fill)
{
    struct job *job = fill->job;
    char path[PATH_MAX];

    for (const struct medium *medium = fill->media; medium < fill->media + fill->count; medium++) {
        bool same = false;
        job_step(job, medium->bytes, "%s: comparing %s with its source", fill->name, medium->file);
        if (access(paths_join(fill->folder, medium->file, path), F_OK))
            return errno == ENOENT ? -EILSEQ : WHY_ERRNO(&job->why, path);

        int error = image_compare(job, &medium->image, path, &same);
        if (!error && !same)
            error = check_idle(fill, fill->media, fill->count);
        if (error || !same)
            return error ? error : -EILSEQ;
    }
    return check_idle(fill, fill->media, fill->count);
}

uint32_t
fill_chains_sum(const struct fill *fill)
{
    json_auto_t *chains = json_array();
    for (size_t n = 0; n < fill->count; n++)
        if (fill->media[n].is_disk)
            json_array_append_new(chains, image_chain(&fill->media[n].image));

    CLEANUP_FREE char *text = json_dumps(chains, JSON_COMPACT | JSON_SORT_KEYS);
    return text ? crc32c(text, strlen(text)) : 0;
}

int
fill_run(struct fill *fill)
{
    const struct import_args *args = &fill->job->args;
    char path[PATH_MAX];
    int error = fill->warm.stage ? begin_pass(fill) : 0;
    for (size_t n = 0; !error && n < fill->count; n++) {
        struct medium *medium = &fill->media[n];
        error = copy_medium(fill, medium, paths_join(fill->folder, medium->file, path));
        if (!error && args->warm)
            error = complete_medium(fill, medium);
        if (!error && args->verify && medium->image.bytes)
            error = verify_medium(fill, medium, path);
    }
    /* For all disks at once: the first may change while the last is copied. */
    return error ? error : check_idle(fill, fill->media, fill->count);
}

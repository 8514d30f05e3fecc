/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "templates/deploy.h"

#include "api/args.h"
#include "api/notice.h"
#include "base/json_member.h"
#include "base/maximums.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_lock.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/conf/guest_text.h"
#include "hypervisor/conf/guest_update.h"
#include "hypervisor/files/guest_changed.h"
#include "hypervisor/files/guest_doubt.h"
#include "hypervisor/files/guest_stage.h"
#include "templates/copy.h"
#include "templates/plan.h"
#include "templates/seed_image.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define BASE_SNAPSHOT "base"
#define GUEST_OVERHEAD_BYTES ((uint64_t)512 << 10) /* its definition, seed and inodes */

struct deployment {
    struct work *work;
    const char *template;
    char folder[GUEST_STAGE_PATH_SIZE]; /* the template's */
    struct guest_lock *lock;            /* likewise, until its files are cloned */
    char *text;
    struct guest_conf source;
    struct plan plan;
    struct plan_guest guest;       /* the one in hand */
    json_t *files;                 /* names of the template's files that each guest gets */
    json_t *guests;                /* for the result */
    json_t *clones;                /* the arguments of each snapshot.clone */
    char disk[GUEST_PATH_SIZE];    /* file of the first disk */
    uint64_t disk_bytes;           /* new size of the first disk; 0: unchanged */
    bool linked, moves;            /* 'moves': to another volume */
    struct guest_stage *from, *to; /* on the template's volume and the destination; may be one */
};

/* --- checking --------------------------------------------------------------------------------- */

/* Each guest has its own of these. */
static bool
is_personal(const char *name)
{
    static const char *const names[] = { GUEST_CONF_NAME, "run.json", GUEST_TPM_STATE_NAME,
                                         GUEST_CLOUD_INIT_NAME, PLAN_ANSWER_IMAGE };
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        if (!strcmp(name, names[i]))
            return true;
    return name[0] == '.';
}

static int
list_files(struct deployment *job)
{
    const struct dirent *entry;
    int error = 0;
    DIR *dir = opendir(job->folder);
    if (!dir)
        return op_fail_at(&job->work->op, -errno, job->folder);
    while (!error && (errno = 0, entry = readdir(dir)))
        if (entry->d_type == DT_REG && !is_personal(entry->d_name) &&
            json_array_append_new(job->files, json_string(entry->d_name)))
            error = op_fail(&job->work->op, BOT_EREFUSED, "%s has a file whose name is not UTF-8",
                            job->folder);
    if (!error && errno)
        error = op_fail_at(&job->work->op, -errno, job->folder);
    closedir(dir);
    return error;
}

static int
read_template(struct deployment *job)
{
    struct work *work = job->work;
    char path[WORK_PATH_SIZE];
    size_t size;
    snprintf(job->folder, sizeof job->folder, "%s/vms/%s", work->volume->mount_point,
             job->template);
    int error = op_has(&work->op, "dry_run")
                    ? 0
                    : guest_lock(work->volume->mount_point, job->template, &job->lock, work->op.why,
                                 sizeof work->op.why);
    if (!error)
        error = guest_conf_confirm(job->folder, rpc_args_text(work->op.args, GUEST_CONF_CHECKED),
                                   false, work->op.why, sizeof work->op.why);
    if (!error)
        error = work_read_conf(work, job->template, path, &job->text, &size);
    if (!error)
        error = guest_text_parse(job->text, size, path, &job->source, work->op.why,
                                 sizeof work->op.why);
    if (!error && !job->source.is_template)
        error = op_fail(&work->op, BOT_EREFUSED,
                        "guest %s is not a template; make it one with botella template, or "
                        "copy it with botella clone",
                        job->template);
    if (!error)
        error = work_check_stopped(work, job->template);
    return error ? error : list_files(job);
}

static int
check_file(struct deployment *job, const char *file)
{
    const json_t *name;
    size_t i;
    if (!*file || *file == '/' || !strcmp(file, PLAN_ANSWER_IMAGE))
        return 0;
    json_array_foreach(job->files, i, name)
        if (!strcmp(json_string_value(name), file))
            return 0;
    return op_fail(&job->work->op, BOT_EREFUSED,
                   "template %s: %s is missing, or is not a regular file directly in %s",
                   job->template, file, job->folder);
}

/* Whether a guest with 'conf' will have all that it names. */
static int
check_files(struct deployment *job, const struct guest_conf *conf)
{
    char why[512];
    if (guest_conf_foreign_disk(conf, why, sizeof why))
        return op_fail(&job->work->op, BOT_EREFUSED, "template %s cannot be deployed: %s",
                       job->template, why);
    int error = check_file(job, conf->boot_kernel);
    if (!error)
        error = check_file(job, conf->boot_initrd);
    for (unsigned n = 0; !error && n < GUEST_DISKS_MAX; n++)
        if (conf->disks[n].present)
            error = check_file(job, conf->disks[n].file);
    for (unsigned n = 0; !error && n < GUEST_CDROMS_MAX; n++)
        if (conf->cdroms[n].present && conf->cdroms[n].media == GUEST_MEDIA_INSERTED)
            error = check_file(job, conf->cdroms[n].file);
    return error;
}

static const char *
first_disk(const struct guest_conf *conf)
{
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        if (conf->disks[n].present)
            return conf->disks[n].file;
    return NULL;
}

static int
check_growth(struct deployment *job, const char *disk)
{
    const char *wanted = rpc_args_text(job->work->op.args, "disk");
    char path[WORK_PATH_SIZE], size[32];
    struct stat st;
    if (!wanted)
        return 0;
    if (text_size(wanted, &job->disk_bytes) || job->disk_bytes % 4096 ||
        job->disk_bytes > INT64_MAX)
        return op_fail(&job->work->op, -EINVAL,
                       "--disk needs a size, a multiple of 4096 bytes such as 10G");
    if (job->disk_bytes > GUEST_DISK_BYTES_MAX)
        return op_fail(&job->work->op, -EINVAL, "--disk: " GUEST_DISK_REFUSAL);
    if (!disk)
        return op_fail(&job->work->op, -EINVAL, "--disk: template %s has no disk", job->template);
    text_copy(job->disk, disk);
    snprintf(path, sizeof path, "%s/%s", job->folder, disk);
    if (stat(path, &st))
        return op_fail_at(&job->work->op, -errno, path);
    if (job->disk_bytes >= (uint64_t)st.st_size)
        return 0;
    return op_fail(&job->work->op, -EINVAL, "--disk: a disk cannot shrink; that of %s has %s",
                   job->template, text_format_size((uint64_t)st.st_size, size, sizeof size));
}

static int
check_guest(struct deployment *job, unsigned index)
{
    struct work *work = job->work;
    struct plan_guest *guest = &job->guest;
    int error = plan_guest(&job->plan, index, guest, work->op.why, sizeof work->op.why);
    if (!error && index == 0)
        error = check_files(job, &guest->conf);
    if (!error && index == 0)
        error = check_growth(job, first_disk(&guest->conf));
    if (!error)
        error = guest_stage_check_name(work->destination->mount_point, guest->name, work->op.why,
                                       sizeof work->op.why);
    if (!error) {
        const json_t *subnet = json_array_get(json_object_get(guest->network, "subnets"), 0);
        json_array_append_new(job->guests, json_pack("{s:s, s:s*}", "name", guest->name, "address",
                                                     rpc_args_text(subnet, "address")));
    }
    plan_guest_clear(guest);
    return error;
}

static int
check_space(struct deployment *job)
{
    unsigned copies = job->linked ? job->moves : job->plan.count;
    uint64_t total = 0, bytes;
    for (size_t i = 0; copies && i < json_array_size(job->files); i++) {
        char path[WORK_PATH_SIZE];
        snprintf(path, sizeof path, "%s/%s", job->folder,
                 json_string_value(json_array_get(job->files, i)));
        int error = copy_measure(job->work, path, &bytes);
        if (error)
            return error;
        total += bytes * copies;
    }
    job->work->total_bytes = total;
    return work_check_space(job->work, job->work->destination,
                            total + job->plan.count * GUEST_OVERHEAD_BYTES);
}

static int
check(struct deployment *job)
{
    struct work *work = job->work;
    const struct volume_ref *from = work->volume, *to = work->destination;
    if (strcmp(from->zone, to->zone))
        return op_fail(&work->op, BOT_EZONE,
                       "volume %s is not in the zone of %s, which has template %s", to->label,
                       from->label, job->template);
    int error = read_template(job);
    if (!error)
        error = plan_init(&job->plan, work->op.args, job->text, &job->source, work->op.why,
                          sizeof work->op.why);
    job->plan.level = work->level;
    for (unsigned i = 0; !error && i < job->plan.count; i++)
        error = check_guest(job, i);
    return error ? error : check_space(job);
}

/* --- the base --------------------------------------------------------------------------------- */

/* The name is unique, because a clone's temporary snapshot of the template is named after it. */
static const char *
base_path(const struct guest_stage *stage, size_t index, char to[WORK_PATH_SIZE])
{
    const char *folder = guest_stage_path(stage);
    snprintf(to, WORK_PATH_SIZE, "%s/.%s-%zu", folder, strrchr(folder, '/') + 1, index);
    return to;
}

static const char *
inside(const struct volume_ref *volume, const char *path)
{
    return path + strlen(volume->mount_point) + 1;
}

static json_t *
clone_args(const struct volume_ref *volume, const char *from, const char *snapshot, const char *to)
{
    return json_pack("{s:s, s:s*, s:s}", "path", inside(volume, from), "snapshot", snapshot, "to",
                     inside(volume, to));
}

static bool
shares_base(const struct deployment *job)
{
    return job->linked && job->plan.count > 1;
}

static int
copy_base(struct deployment *job, size_t index, const char *to)
{
    char from[WORK_PATH_SIZE];
    const struct guest_file origin = { job->folder, job->folder,
                                       json_string_value(json_array_get(job->files, index)) };
    return copy_thin(job->work, &origin, base_path(job->from, index, from), to);
}

static int
make_base(struct deployment *job)
{
    struct work *work = job->work;
    char from[WORK_PATH_SIZE], to[WORK_PATH_SIZE];
    size_t count = json_array_size(job->files);
    int error = 0;
    for (size_t i = 0; !error && i < count; i++) {
        snprintf(from, sizeof from, "%s/%s", job->folder,
                 json_string_value(json_array_get(job->files, i)));
        error = op_call(&work->op, work->volume, "snapshot.clone",
                        clone_args(work->volume, from, NULL, base_path(job->from, i, to)), NULL);
    }
    /* Had it been started meanwhile, its files would be from different moments. */
    if (!error)
        error = work_check_stopped(work, job->template);
    guest_unlock(job->lock);
    job->lock = NULL;
    for (size_t i = 0; !error && job->linked && job->moves && i < count; i++)
        error = copy_base(job, i, base_path(job->to, i, to));
    for (size_t i = 0; !error && shares_base(job) && i < count; i++)
        error = op_call(&work->op, work->destination, "snapshot.create",
                        json_pack("{s:s, s:s}", "path",
                                  inside(work->destination, base_path(job->to, i, to)), "snapshot",
                                  BASE_SNAPSHOT),
                        NULL);
    return error;
}

/* --- the guests ------------------------------------------------------------------------------- */

/* A clone is only added to job->clones. */
static int
give_file(struct deployment *job, size_t index, const char *folder)
{
    struct work *work = job->work;
    char base[WORK_PATH_SIZE], path[WORK_PATH_SIZE];
    snprintf(path, sizeof path, "%s/%s", folder,
             json_string_value(json_array_get(job->files, index)));
    base_path(job->linked ? job->to : job->from, index, base);
    if (!job->linked)
        return copy_base(job, index, path);
    if (!shares_base(job))
        return rename(base, path) ? op_fail_at(&work->op, -errno, path) : 0;
    json_t *args = clone_args(work->destination, base, BASE_SNAPSHOT, path);
    return json_array_append_new(job->clones, args) ? op_fail_at(&work->op, -ENOMEM, path) : 0;
}

static int
give_image(struct work *work, const char *folder, const char *name, const char *label,
           json_t *files)
{
    char path[WORK_PATH_SIZE];
    snprintf(path, sizeof path, "%s/%s", folder, name);
    int error = files ? seed_image_write(path, label, files) : 0;
    return error ? op_fail_at(&work->op, error, path) : 0;
}

/* A copy of corrupt data is corrupt too. */
static int
give_findings(struct deployment *job, const char *folder)
{
    int error = guest_changed_copy(job->folder, folder);
    if (!error)
        error = guest_doubt_copy(job->folder, folder);
    if (!error && job->linked && !job->moves)
        error = guest_sums_note_origin(job->folder, folder);
    return error ? op_fail_at(&job->work->op, error, folder) : 0;
}

static int
build_guest(struct deployment *job, unsigned index)
{
    struct work *work = job->work;
    struct plan_guest *guest = &job->guest;
    char folder[GUEST_STAGE_PATH_SIZE];
    int error = plan_guest(&job->plan, index, guest, work->op.why, sizeof work->op.why);
    if (!error)
        error = guest_stage_add(job->to, guest->name, folder, work->op.why, sizeof work->op.why);
    for (size_t i = 0; !error && i < json_array_size(job->files); i++)
        error = give_file(job, i, folder);
    if (!error)
        error = give_findings(job, folder);
    if (!error)
        error = give_image(work, folder, GUEST_CLOUD_INIT_NAME, "cidata", guest->cloud_init);
    if (!error)
        error = give_image(work, folder, PLAN_ANSWER_IMAGE, "UNATTEND", guest->answers);
    if (!error)
        error = guest_stage_define(job->to, guest->name, guest->text, work->op.why,
                                   sizeof work->op.why);
    if (!error)
        json_object_set_new(json_array_get(job->guests, index), "uuid",
                            json_string(guest->conf.uuid));
    plan_guest_clear(guest);
    work->done_steps++;
    return error ? error : op_check_cancel(&work->op);
}

static int
grow_disk(struct deployment *job, unsigned index)
{
    char path[WORK_PATH_SIZE];
    snprintf(path, sizeof path, "%s/%s/%s", guest_stage_path(job->to),
             json_str(json_array_get(job->guests, index), "name"), job->disk);
    return truncate(path, (off_t)job->disk_bytes) ? op_fail_at(&job->work->op, -errno, path) : 0;
}

static int
build(struct deployment *job)
{
    struct work *work = job->work;
    work->total_steps = job->plan.count * (1 + shares_base(job) * json_array_size(job->files));
    int error = guest_stage_open(work->volume->mount_point, &job->from, work->op.why,
                                 sizeof work->op.why);
    if (!error && job->moves)
        error = guest_stage_open(work->destination->mount_point, &job->to, work->op.why,
                                 sizeof work->op.why);
    else
        job->to = job->from;
    if (!error)
        error = make_base(job);
    for (unsigned i = 0; !error && i < job->plan.count; i++)
        error = build_guest(job, i);
    if (!error)
        error = work_call_each(work, work->destination, "snapshot.clone", job->clones);
    for (unsigned i = 0; !error && job->disk_bytes && i < job->plan.count; i++)
        error = grow_disk(job, i);
    if (!error)
        error = op_call(&work->op, work->destination, "volume.sync", NULL, NULL);
    if (error && error != -ECANCELED)
        op_reword(&work->op, error, "no guest was created: %s", work->op.why);
    return error;
}

/* Leaves those that were published in job->guests. */
static int
publish(struct deployment *job)
{
    struct work *work = job->work;
    size_t count = 0;
    int error = 0;
    for (; !error && count < job->plan.count; count += !error)
        error = guest_stage_move(job->to, json_str(json_array_get(job->guests, count), "name"),
                                 work->op.why, sizeof work->op.why);
    while (json_array_size(job->guests) > count)
        json_array_remove(job->guests, json_array_size(job->guests) - 1);
    if (op_call(&work->op, work->destination, "volume.sync", NULL, NULL))
        return op_reword(&work->op, BOT_EUNKNOWN,
                         "%zu guests were created, but may not survive a crash: %s", count,
                         work->op.why);
    if (error)
        op_reword(&work->op, error, "%zu of %u guests were created: %s", count, job->plan.count,
                  work->op.why);
    return error;
}

static int
deploy(struct deployment *job)
{
    struct work *work = job->work;
    bool dry_run = op_has(&work->op, "dry_run");
    int error = check(job);
    if (!error && !dry_run)
        error = build(job);
    if (error)
        return error;
    error = dry_run ? 0 : publish(job);
    size_t count = json_array_size(job->guests);
    if (!count)
        return error;
    work->op.result = json_pack("{s:s, s:s, s:b, s:I, s:O}", "template", job->template, "volume",
                                work->destination->label, "linked", job->linked, "copied_bytes",
                                (json_int_t)work->total_bytes, "guests", job->guests);
    if (json_object_size(job->plan.withheld))
        json_object_set(work->op.result, "not_inherited", job->plan.withheld);
    if (error)
        api_set_incomplete(work->op.result, error, work->op.why);
    if (dry_run)
        json_object_set_new(work->op.result, "dry_run", json_true());
    else
        work->event =
            notice_values("first", json_str(json_array_get(job->guests, 0), "name"), "last",
                          count > 1 ? json_str(json_array_get(job->guests, count - 1), "name")
                                    : NULL);
    return 0;
}

int
deploy_run(struct work *work)
{
    CLEANUP_FREE struct deployment *job = calloc(1, sizeof *job);
    if (!job)
        return op_fail(&work->op, -ENOMEM, "out of memory");
    job->work = work;
    job->template = json_str(work->op.args, "guest");
    job->linked = !op_has(&work->op, "full");
    job->moves = work->destination != work->volume;
    job->files = json_array();
    job->guests = json_array();
    job->clones = json_array();
    int error = deploy(job);
    guest_unlock(job->lock);
    if (job->to != job->from)
        guest_stage_close(job->to);
    guest_stage_close(job->from);
    plan_clear(&job->plan);
    json_decref(job->files);
    json_decref(job->guests);
    json_decref(job->clones);
    free(job->text);
    return error;
}

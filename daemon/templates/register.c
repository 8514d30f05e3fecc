/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * guest.register: makes a guest of a folder with a guest.conf.  A folder outside vms/ is renamed
 * into it; then the definition gets its name, and on request a new identity.  A crash in between
 * leaves what a copy into vms/ leaves, and registering that completes the work.
 */
#include "daemon/templates/browse.h"

#include "api/notice.h"
#include "base/file.h"
#include "base/file_use.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/bin/uuid_lock.h"
#include "hypervisor/conf/guest_identity.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/conf/guest_update.h"
#include "hypervisor/files/guest_stage.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <uuid/uuid.h>

#define RUN_RECORD "run.json"

struct found {
    struct work *work;
    int fd;
    char path[PATH_MAX];   /* on the volume */
    char folder[PATH_MAX]; /* on this host */
    const char *base;      /* the last part of 'path' */
    bool in_place;         /* the folder is directly in vms/ already */
    bool renews;           /* the guest gets a new identity */
    char name[GUEST_NAME_SIZE], uuid[UUID_STR_LEN];
    char *text;
    struct guest_conf conf;
};

static int
check_place(struct found *found)
{
    const char *path = found->path;
    const char *slash = strrchr(path, '/');
    bool in_vms = strncmp(path, "vms/", 4) == 0;
    found->base = slash ? slash + 1 : path;
    found->in_place = in_vms && found->base == path + 4;

    /* strchr() also finds the end of the text, so this is that folder or anything below it. */
    bool in_disks = strncmp(path, GUEST_DISKS_FOLDER, strlen(GUEST_DISKS_FOLDER)) == 0 &&
                    strchr("/", path[strlen(GUEST_DISKS_FOLDER)]);
    bool is_of_volume = !*path || *path == '.' || strstr(path, "/.snapshots") ||
                        strcmp(path, "vms") == 0 || strcmp(path, "iso") == 0;
    if (is_of_volume || in_disks || (in_vms && !found->in_place))
        return op_fail(&found->work->op, BOT_EREFUSED,
                       "/%.500s belongs to the volume or to another guest; a deleted guest comes "
                       "back with botella undelete",
                       path);
    return 0;
}

static int
check_file(const struct found *found, const char *name)
{
    struct stat st;
    int error = fstatat(found->fd, name, &st, AT_SYMLINK_NOFOLLOW) ? -errno : 0;
    if (error || !S_ISREG(st.st_mode))
        return op_fail(&found->work->op, error ? error : BOT_EREFUSED, "%.400s/%.400s: %s",
                       found->path, name, error ? bot_strerror(error) : "it is not a plain file");
    return 0;
}

static int
read_definition(struct found *found)
{
    struct work *work = found->work;
    char path[PATH_MAX];
    size_t size;
    int error = check_file(found, GUEST_CONF_NAME);
    if (error)
        return error;

    error = file_read(tree_path(path, "/proc/self/fd/%d/" GUEST_CONF_NAME, found->fd),
                      GUEST_CONF_BYTES_MAX, &found->text, &size);
    tree_path(path, "%s/" GUEST_CONF_NAME, found->path);
    if (error)
        return op_fail_at(&work->op, error, path);
    return guest_text_parse(found->text, size, path, &found->conf, work->op.why,
                            sizeof work->op.why);
}

static int
check_definition(struct found *found)
{
    struct work *work = found->work;
    const struct guest_conf *conf = &found->conf;
    const char *name = rpc_args_text(work->op.args, "name");
    if (found->in_place && name && strcmp(name, found->base) != 0)
        return op_fail(&work->op, -EINVAL,
                       "a folder in vms/ keeps its name; use botella rename afterwards");
    if (found->in_place)
        name = found->base;
    else if (!name)
        name = conf->name;
    if (text_check_name(name))
        return op_fail(&work->op, -EINVAL, "\"%.64s\" cannot be a guest's name", name);
    text_copy(found->name, name);

    if (conf->zone[0] && strcmp(conf->zone, work->volume->zone) != 0)
        return op_fail(&work->op, BOT_EZONE, "the guest is of zone %s, but volume %s is not",
                       conf->zone, work->volume->label);

    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &conf->disks[n];
        int error = guest_disk_is_local(disk) ? check_file(found, disk->file) : 0;
        if (error)
            return error;
        if (found->renews && disk->present && !guest_disk_is_local(disk) && !disk->shared)
            return op_fail(&work->op, BOT_EREFUSED,
                           "disk.%u is outside the folder and belongs to the original; remove it "
                           "from " GUEST_CONF_NAME " first",
                           n);
    }
    return 0;
}

static int
check_identity(struct found *found, const struct volume_ref *home)
{
    struct work *work = found->work;
    char why[BIN_WHY_SIZE];
    int error = survey_check_uuid(&work->survey, home, found->in_place ? found->name : "",
                                  found->conf.uuid, why);
    if (!error && found->in_place && strcmp(found->conf.name, found->name) == 0)
        return op_fail(&work->op, -EEXIST, "guest %s is registered already", found->name);
    if (!error || (error == -EEXIST && found->renews))
        return 0;
    return op_fail(&work->op, error, "%.900s%s", why,
                   error == -EEXIST ? "; to keep both, register it with --new-identity" : "");
}

static int
edit(void *arg, const char *text, size_t size, char **ret_text, char *why, size_t why_size)
{
    const struct found *found = arg;
    json_auto_t *settings = json_pack("{s:s}", "name", found->name);
    (void)size;
    if (strcmp(text, found->text) != 0) {
        snprintf(why, why_size, "its " GUEST_CONF_NAME " was changed in the meantime; try again");
        return BOT_ESTALE;
    }

    if (found->renews) {
        json_object_set_new(settings, "uuid", json_string(found->uuid));
        guest_identity_renew(settings, &found->conf);
    }
    return guest_text_apply(text, settings, ret_text, why, why_size);
}

/* The run record is tied to the old UUID, and may say that the guest should run. */
static int
publish(struct found *found, const struct guest_lock *lock)
{
    struct work *work = found->work;
    const char *to = guest_lock_folder(lock);
    CLEANUP_CLOSE int parent = openat(found->fd, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    bool drops_record = found->renews || !found->in_place;
    if (drops_record && unlinkat(found->fd, RUN_RECORD, 0) && errno != ENOENT)
        return op_fail_at(&work->op, -errno, RUN_RECORD);
    if (!found->in_place && renameat2(parent, found->base, AT_FDCWD, to, RENAME_NOREPLACE))
        return op_fail_at(&work->op, -errno, to);

    int error = guest_conf_update(lock, edit, found, work->op.why, sizeof work->op.why);
    if (error) {
        if (!found->in_place && renameat2(AT_FDCWD, to, parent, found->base, RENAME_NOREPLACE))
            return op_reword(&work->op, error, "%.800s; the folder is now vms/%s", work->op.why,
                             found->name);
        return error;
    }

    error = file_sync_folder_of(to);
    if (error)
        return op_fail(&work->op, BOT_EUNKNOWN, "guest %s was registered, but not durably: %s",
                       found->name, bot_strerror(error));
    return 0;
}

static int
under_locks(struct found *found)
{
    struct work *work = found->work;
    const char *mount = work->volume->mount_point;
    const struct volume_ref *home = survey_volume(&work->survey, mount);
    CLEANUP_UUID_UNLOCK struct uuid_lock identity = { 0 };
    CLEANUP_GUEST_UNLOCK struct guest_lock *lock = NULL;
    if (!home)
        return op_fail(&work->op, -EAGAIN, "volume %s does not respond", work->volume->label);

    int error = uuid_lock(&work->survey, home, found->conf.uuid, &identity, work->op.why);
    if (error)
        return error;
    error = guest_lock(mount, found->name, &lock, work->op.why, sizeof work->op.why);
    if (error)
        return error;

    error = check_identity(found, home);
    if (error)
        return error;
    if (found->in_place)
        error = work_check_stopped(work, found->name);
    else
        error = guest_stage_check_name(mount, found->name, work->op.why, sizeof work->op.why);
    if (error)
        return error;
    error = file_check_unused(found->folder, work->op.why, sizeof work->op.why);
    if (error)
        return error;

    return op_has(&work->op, "dry_run") ? 0 : publish(found, lock);
}

static int
register_found(struct found *found)
{
    int error = check_place(found);
    if (error)
        return error;
    error = read_definition(found);
    if (error)
        return error;
    error = check_definition(found);
    if (error)
        return error;

    if (found->renews) {
        uuid_t uuid;
        uuid_generate(uuid);
        uuid_unparse_lower(uuid, found->uuid);
    } else {
        text_copy(found->uuid, found->conf.uuid);
    }
    return under_locks(found);
}

int
browse_register(struct work *work)
{
    CLEANUP_FREE struct found *found = calloc(1, sizeof *found);
    bool dry_run = op_has(&work->op, "dry_run");
    if (!found)
        return op_fail(&work->op, -ENOMEM, "out of memory");
    CLEANUP_CLOSE int fd = browse_open(work, found->path);
    if (fd < 0)
        return fd;

    found->work = work;
    found->fd = fd;
    found->renews = op_has(&work->op, "new_identity");
    tree_path(found->folder, "%s/%s", work->volume->mount_point, found->path);
    int error = register_found(found);
    free(found->text);
    if (error)
        return error;

    work->op.result = json_pack("{s:s, s:s*, s:s, s:b}", "guest", found->name, "uuid",
                                dry_run && found->renews ? NULL : found->uuid, "volume",
                                work->volume->label, "dry_run", dry_run);
    if (!dry_run)
        work->event = notice_values("guest", found->name, "guest_uuid", found->uuid);
    return 0;
}

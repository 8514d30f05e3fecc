/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/files/guest_stage.h"

#include "base/file.h"
#include "base/log.h"
#include "base/maximums.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_conf.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <uuid/uuid.h>

#define LOCK_SUFFIX ".lock"
#define ID_LENGTH 36
#define LOCK_TRIES 8
#define PATH_SIZE (GUEST_STAGE_PATH_SIZE + 128)

struct guest_stage {
    char volume[GUEST_PATH_SIZE];
    char path[GUEST_PATH_SIZE + 96];
    int lock_fd;
    bool is_kept;
};

static int
complain(int error, const char *path, char *why, size_t why_size)
{
    snprintf(why, why_size, "%s: %s", path, bot_strerror(error));
    return error;
}

/* --- removing --------------------------------------------------------------------------------- */

/* Follows no symbolic link. */
static int
remove_tree(int parent, const char *name)
{
    if (!unlinkat(parent, name, 0) || errno == ENOENT)
        return 0;
    if (errno != EISDIR)
        return -errno;

    int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return -errno;
    DIR *dir = fdopendir(fd);
    if (!dir) {
        close(fd);
        return -ENOMEM;
    }

    int error = 0;
    for (const struct dirent *entry; (entry = readdir(dir));) {
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        error = remove_tree(fd, entry->d_name);
        if (error)
            break;
    }
    closedir(dir);
    if (error)
        return error;

    return unlinkat(parent, name, AT_REMOVEDIR) ? -errno : 0;
}

/* The caller holds the lock.  Its file goes last, so that a failed removal is tried again. */
static bool
remove_stage(const char *path)
{
    char lock[PATH_SIZE];
    snprintf(lock, sizeof lock, "%s" LOCK_SUFFIX, path);
    int error = remove_tree(AT_FDCWD, path);
    if (error) {
        log_warn("%s cannot be removed: %s", path, bot_strerror(error));
        return false;
    }
    return unlink(lock) == 0;
}

/* Removes the stage of the lock file 'lock_name' if it was abandoned.  Returns whether it did. */
static bool
sweep_one(const char *staging, const char *lock_name)
{
    char path[GUEST_STAGE_PATH_SIZE];
    if (strlen(lock_name) != ID_LENGTH + strlen(LOCK_SUFFIX) ||
        strcmp(lock_name + ID_LENGTH, LOCK_SUFFIX))
        return false;

    snprintf(path, sizeof path, "%s/%.*s" LOCK_SUFFIX, staging, ID_LENGTH, lock_name);
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0 || (flock(fd, LOCK_EX | LOCK_NB) && !MUTATE(SWEEP_LOCKED_STAGE)))
        return false;

    path[strlen(path) - strlen(LOCK_SUFFIX)] = '\0';
    if (!remove_stage(path))
        return false;
    log_note("removed %s, which an interrupted operation had left", path);
    return true;
}

unsigned
guest_stage_sweep(const char *volume)
{
    char staging[GUEST_PATH_SIZE + 16];
    const struct dirent *entry;
    unsigned count = 0;
    snprintf(staging, sizeof staging, "%s/" GUEST_STAGE_FOLDER, volume);
    DIR *dir = opendir(staging);
    if (!dir)
        return 0;

    while ((entry = readdir(dir)))
        count += sweep_one(staging, entry->d_name);
    closedir(dir);
    return count;
}

/* --- the stage -------------------------------------------------------------------------------- */

/* -EAGAIN: another process holds the lock file, or has removed it. */
static int
take_lock(struct guest_stage *stage, int flags)
{
    char lock[PATH_SIZE];
    struct stat st;
    snprintf(lock, sizeof lock, "%s" LOCK_SUFFIX, stage->path);
    int fd = open(lock, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC | flags, 0600);
    if (fd < 0)
        return -errno;

    int error = 0;
    if (flock(fd, LOCK_EX | LOCK_NB) || fstat(fd, &st))
        error = -errno;
    else if (st.st_nlink == 0)
        error = -ENOENT;
    if (error) {
        close(fd);
        return error == -ESTALE || error == -ENOENT ? -EAGAIN : error;
    }

    stage->lock_fd = fd;
    return 0;
}

/* -EAGAIN: a sweep has taken the new lock file before we could. */
static int
try_lock(struct guest_stage *stage)
{
    char id[ID_LENGTH + 1];
    uuid_t uuid;
    uuid_generate_random(uuid);
    uuid_unparse_lower(uuid, id);
    snprintf(stage->path, sizeof stage->path, "%s/" GUEST_STAGE_FOLDER "/%s", stage->volume, id);
    return take_lock(stage, O_EXCL);
}

int
guest_stage_open(const char *volume, struct guest_stage **ret_stage, char *why, size_t why_size)
{
    char staging[PATH_SIZE];
    if (strlen(volume) >= GUEST_PATH_SIZE)
        return complain(-ENAMETOOLONG, volume, why, why_size);

    snprintf(staging, sizeof staging, "%s/" GUEST_STAGE_FOLDER, volume);
    (void)guest_stage_sweep(volume);
    if (mkdir(staging, 0711) && errno != EEXIST)
        return complain(-errno, staging, why, why_size);

    struct guest_stage *stage = calloc(1, sizeof *stage);
    if (!stage)
        return complain(-ENOMEM, staging, why, why_size);
    text_copy(stage->volume, volume);
    stage->lock_fd = -1;

    int error = -EAGAIN;
    for (unsigned i = 0; error == -EAGAIN && i < LOCK_TRIES; i++)
        error = try_lock(stage);
    if (!error && mkdir(stage->path, 0711))
        error = -errno;
    if (error) {
        guest_stage_close(stage);
        return complain(error, staging, why, why_size);
    }

    *ret_stage = stage;
    return 0;
}

/* -EAGAIN: another process has it open. */
static int
make_warm(struct guest_stage *stage, const char *parent)
{
    if (mkdir(parent, 0711) && errno != EEXIST)
        return -errno;

    int error = take_lock(stage, 0);
    if (error)
        return error;

    return mkdir(stage->path, 0711) && errno != EEXIST ? -errno : 0;
}

int
guest_stage_open_warm(const char *volume, const char *name, struct guest_stage **ret_stage,
                      char *why, size_t why_size)
{
    char parent[PATH_SIZE];
    if (text_check_name(name))
        return guest_stage_check_name(volume, name, why, why_size);
    if (strlen(volume) >= GUEST_PATH_SIZE)
        return complain(-ENAMETOOLONG, volume, why, why_size);

    struct guest_stage *stage = malloc(sizeof *stage);
    if (!stage)
        return complain(-ENOMEM, volume, why, why_size);
    *stage = (struct guest_stage){ .lock_fd = -1, .is_kept = true };
    text_copy(stage->volume, volume);
    snprintf(stage->path, sizeof stage->path, GUEST_STAGE_WARM_PATH, volume, name);

    text_copy(parent, stage->path);
    *strrchr(parent, '/') = '\0';
    int error = make_warm(stage, parent);
    if (!error) {
        *ret_stage = stage;
        return 0;
    }

    guest_stage_close(stage);
    if (error != -EAGAIN)
        return complain(error, parent, why, why_size);
    snprintf(why, why_size, "another import of %s is running: see botella tasks", name);
    return -EBUSY;
}

void
guest_stage_keep(struct guest_stage *stage, bool keep)
{
    stage->is_kept = keep;
}

void
guest_stage_close(struct guest_stage *stage)
{
    if (stage && stage->lock_fd >= 0) {
        if (!stage->is_kept)
            (void)remove_stage(stage->path);
        close(stage->lock_fd);
    }
    free(stage);
}

const char *
guest_stage_path(const struct guest_stage *stage)
{
    return stage->path;
}

/* --- its guests ------------------------------------------------------------------------------- */

static int
complain_taken(const char *volume, const char *name, char *why, size_t why_size)
{
    char path[PATH_SIZE];
    snprintf(path, sizeof path, "%s/vms/%s/" GUEST_CONF_NAME, volume, name);
    if (access(path, F_OK))
        snprintf(why, why_size,
                 "there is a folder %s/vms/%s already, without guest.conf: move or remove it",
                 volume, name);
    else
        snprintf(why, why_size, "there is a guest %s on %s already", name, volume);
    return -EEXIST;
}

int
guest_stage_check_name(const char *volume, const char *name, char *why, size_t why_size)
{
    char path[PATH_SIZE];
    struct stat st;
    if (text_check_name(name)) {
        snprintf(why, why_size, "\"%.80s\" cannot be a guest's name: 1 to 63 of A-Z a-z 0-9 . _ -",
                 name);
        return -EINVAL;
    }

    snprintf(path, sizeof path, "%s/vms/%s", volume, name);
    if (!lstat(path, &st))
        return complain_taken(volume, name, why, why_size);
    return errno == ENOENT ? 0 : complain(-errno, path, why, why_size);
}

/* A folder has two links, and one more for each folder in it. */
static nlink_t
count_folders(const char *parent, const char *name)
{
    char path[PATH_SIZE];
    struct stat st;
    snprintf(path, sizeof path, "%s/%s", parent, name);
    return stat(path, &st) || st.st_nlink < 2 ? 0 : st.st_nlink - 2;
}

int
guest_stage_add(struct guest_stage *stage, const char *name, char ret_folder[GUEST_STAGE_PATH_SIZE],
                char *why, size_t why_size)
{
    int error = guest_stage_check_name(stage->volume, name, why, why_size);
    if (error)
        return error;

    if (count_folders(stage->volume, "vms") + count_folders(stage->path, "") >= VOLUME_GUESTS_MAX) {
        snprintf(why, why_size, VOLUME_GUESTS_REFUSAL);
        return BOT_EREFUSED;
    }

    snprintf(ret_folder, GUEST_STAGE_PATH_SIZE, "%s/%s", stage->path, name);
    return mkdir(ret_folder, 0750) ? complain(-errno, ret_folder, why, why_size) : 0;
}

static int
write_new(const char *path, const char *text)
{
    (void)unlink(path);
    CLEANUP_CLOSE int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
    if (fd < 0)
        return -errno;

    for (size_t left = strlen(text); left;) {
        ssize_t n = write(fd, text, left);
        if (n < 0)
            return -errno;
        text += n;
        left -= (size_t)n;
    }
    return 0;
}

int
guest_stage_define(struct guest_stage *stage, const char *name, const char *conf_text, char *why,
                   size_t why_size)
{
    char path[PATH_SIZE];
    struct guest_conf_text collected = { .text = why, .size = why_size };
    const struct guest_conf_report report = { .say = guest_conf_collect, .arg = &collected };
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    if (!conf)
        return complain(-ENOMEM, name, why, why_size);

    int error = guest_conf_parse(conf_text, strlen(conf_text), GUEST_CONF_NAME, &report, conf);
    if (error)
        return error;
    if (strcmp(conf->name, name)) {
        snprintf(why, why_size, "the definition of guest %s has name = %s", name, conf->name);
        return BOT_ECONFIG;
    }

    snprintf(path, sizeof path, "%s/%s/" GUEST_CONF_NAME, stage->path, name);
    error = write_new(path, conf_text);
    return error ? complain(error, path, why, why_size) : 0;
}

static int
sync_files(const char *folder)
{
    const struct dirent *entry;
    int error = 0;
    DIR *dir = opendir(folder);
    if (!dir)
        return -errno;

    while (!error && (entry = readdir(dir))) {
        if (entry->d_type != DT_REG && entry->d_type != DT_UNKNOWN)
            continue;
        CLEANUP_CLOSE int fd = openat(dirfd(dir), entry->d_name,
                                      O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        error = fd < 0 || fsync(fd) ? -errno : 0;
    }

    if (!error && fsync(dirfd(dir)))
        error = -errno;
    closedir(dir);
    return error;
}

int
guest_stage_move(struct guest_stage *stage, const char *name, char *why, size_t why_size)
{
    char from[PATH_SIZE], to[PATH_SIZE];
    snprintf(to, sizeof to, "%s/vms", stage->volume);
    int error = file_make_shared_folder(to, 0755);
    if (error)
        return complain(error, to, why, why_size);

    snprintf(from, sizeof from, "%s/%s", stage->path, name);
    snprintf(to, sizeof to, "%s/vms/%s", stage->volume, name);
    if (!renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE))
        return 0;
    return errno == EEXIST ? complain_taken(stage->volume, name, why, why_size)
                           : complain(-errno, to, why, why_size);
}

int
guest_stage_publish(struct guest_stage *stage, const char *name, const char *conf_text, char *why,
                    size_t why_size)
{
    char path[PATH_SIZE];
    if (text_check_name(name))
        return guest_stage_check_name(stage->volume, name, why, why_size);

    int error = conf_text ? guest_stage_define(stage, name, conf_text, why, why_size) : 0;
    if (error)
        return error;

    snprintf(path, sizeof path, "%s/%s", stage->path, name);
    error = sync_files(path);
    if (error)
        return complain(error, path, why, why_size);

    error = guest_stage_move(stage, name, why, why_size);
    if (error)
        return error;

    snprintf(path, sizeof path, "%s/vms/%s", stage->volume, name);
    error = file_sync_folder_of(path);
    if (error) {
        snprintf(why, why_size, "guest %s was created, but may not survive a crash: %s", name,
                 bot_strerror(error));
        return BOT_EUNKNOWN;
    }
    return 0;
}

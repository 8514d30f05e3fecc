/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The test volume on this host.  botellad sees a mount only if it is "shared". */
#include "qualify/step.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/scope.h"
#include "vmfs/mount/exit_file.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <glob.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>

#define BUSY_MS 20000
#define FSCK_DAMAGE 4

bool
step_claim(struct step *step)
{
    if (mkdir(step->folder, 0755) && (errno != EEXIST || !op_has(&step->op, "clean")))
        return step_error(step, "cannot create %s: %m", step->folder);
    (void)mkdir(step->mount_point, 0755);
    if (op_has(&step->op, "clean"))
        step_restore_paths(step);
    return true;
}

static int
remove_one(const char *path, const struct stat *status, int type, struct FTW *place)
{
    (void)status, (void)type, (void)place;
    return remove(path);
}

bool
step_release(struct step *step)
{
    if ((rmdir(step->mount_point) && errno != ENOENT) ||
        nftw(step->folder, remove_one, 4, FTW_DEPTH | FTW_PHYS | FTW_MOUNT))
        return step_error(step, "cannot remove %s: %m", step->folder);
    return true;
}

bool
step_mount_from(struct step *step, const char *source)
{
    const char *name = step->options.initiator, *secret = step->options.secret_file;
    const char *run = op_has(&step->op, "shared") ? json_str(step->op.args, "run_dir")
                                                  : step->folder;
    const char *chap = rpc_args_text(step->op.args, "chap");
    char kept[PATH_MAX];
    if (chap) { /* the mount outlasts this step */
        snprintf(kept, sizeof kept, "%s/chap", step->folder);
        int error = file_replace(kept, chap, strlen(chap), 0600);
        if (error)
            return step_error(step, "cannot write %s: %s", kept, bot_strerror(error));
        secret = kept;
    }

    /* A test volume is no reason to reset a host. */
    json_auto_t *options =
        json_sprintf("host=%s,hostid=%s,run-dir=%s,nosuid,nodev,suspend=60s,watchdog=off%s%s%s%s",
                     step->host, step->options.host_id, run, name ? ",initiator=" : "",
                     name ? name : "", secret ? ",secret-file=" : "", secret ? secret : "");
    return !step_run(step, (const char *[]){ "mount.botella", source, step->mount_point, "-o",
                                             json_string_value(options), NULL });
}

bool
step_mount(struct step *step)
{
    bool ours = step_open_volume(step);
    step_close_lun(step);
    return ours && step_mount_from(step, step->source);
}

/* While the volume was shared, somebody may have put a guest or an image on it. */
static bool
has_only_test_files(struct step *step, bool must_read)
{
    char pattern[PATH_MAX];
    glob_t found = { 0 };
    bool only = true;
    snprintf(pattern, sizeof pattern, "%s/{*,*/*,.recycle/*,.warm/*}", step->mount_point);
    if (glob(pattern, GLOB_BRACE | GLOB_MARK, NULL, &found) && must_read)
        only = step_error(step, "cannot list the test volume");
    for (size_t i = 0; only && i < found.gl_pathc; i++) {
        const char *name = found.gl_pathv[i] + strlen(step->mount_point) + 1;
        bool is_top_folder = strchr(name, '/') && !strchr(name, '/')[1];
        if (!is_top_folder && strncmp(name, "test.", 5) != 0 &&
            strcmp(name, "vms/" QUALIFY_NAME "/") != 0)
            only = step_error(step, "the test volume is kept, as it holds %s; move that", name);
    }
    globfree(&found);
    return only;
}

static int
open_exit_file(const char *run_dir)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/volume-" QUALIFY_NAME ".sock.exit", run_dir);
    return open(path, O_RDONLY | O_CLOEXEC);
}

bool
step_unmount(struct step *step)
{
    CLEANUP_CLOSE int hidden = open_exit_file(step->folder);
    CLEANUP_CLOSE int shared = open_exit_file(json_str(step->op.args, "run_dir"));
    uint64_t until = clock_now_ms() + BUSY_MS;
    if (shared >= 0 && !has_only_test_files(step, false))
        return false;
    while (umount2(step->mount_point, UMOUNT_NOFOLLOW)) {
        if (errno == EINVAL || errno == ENOENT)
            return true;
        if (errno != EBUSY || clock_now_ms() > until)
            return step_error(step, "cannot unmount %s: %m", step->mount_point);
        clock_sleep_ms(STEP_POLL_MS);
    }
    /* A mount that was fenced ends with an error. */
    if (hidden >= 0)
        (void)!exit_file_wait(hidden);
    if (shared >= 0)
        (void)!exit_file_wait(shared);
    return true;
}

bool
step_confirm_unused(struct step *step)
{
    bool unused = step_mount(step) && has_only_test_files(step, true);
    return step_unmount(step) && unused;
}

bool
step_fsck(struct step *step)
{
    const char *argv[9] = { "fsck.botella", "-n", "-q", "--initiator", step->initiator };
    const char **next = argv + 5;
    if (step->options.secret_file) {
        *next++ = "--secret-file";
        *next++ = step->options.secret_file;
    }
    *next = step->source;
    int code = step_run(step, argv);
    return code == FSCK_DAMAGE ? step_unsafe(step, "%s", json_text(step->op.result, "error"))
                               : !code;
}

int
step_open_file(struct step *step, const char *name, int flags)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/vms", step->mount_point);
    bool mounted = access(path, F_OK) == 0;
    snprintf(path, sizeof path, "%s/%s", step->mount_point, name);
    int fd = mounted ? open(path, flags | O_DIRECT | O_CLOEXEC | O_NOFOLLOW, 0600) : -1;
    if (fd < 0)
        step_note(step, "error", "cannot open %s: %m", path);
    return fd;
}

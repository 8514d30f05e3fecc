/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The steps that format, mount and unmount. */
#include "storage/lun/step.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/helper.h"
#include "base/mutate.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "hypervisor/bin/tree.h"
#include "vmfs/format/super.h"
#include "vmfs/mount/ctl.h"
#include "vmfs/mount/exit_file.h"
#include "vmfs/volume/inuse.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <mntent.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <uuid/uuid.h>

#define MKFS_MS 840000
#define MOUNT_MS 180000
#define RECONNECT_MS 75000
#define BUSY_MS 10000 /* botellad reads the volume in the background */
#define POLL_MS 100
#define FSTAB_BYTES_MAX (1 << 20)

/* Runs a program of sbin.  Returns its output, or NULL; '*ret_failed' says whether it failed. */
static char *
run(const char **argv, uint32_t limit_ms, bool *ret_failed)
{
    const char *name = argv[0];
    char path[PATH_MAX], *text = NULL;
    int status = 0;
    argv[0] = helper_find_program(name, path);
    int error = process_run((char *const *)argv, limit_ms, &text, &status);
    argv[0] = name;
    *ret_failed = error || status;
    if (error) {
        free(text);
        return asprintf(&text, "%s: %s", name, bot_strerror(error)) < 0 ? NULL : text;
    }
    for (char *at = text; at && (at = strchr(at, '\n'));)
        *at = at[1] ? ' ' : '\0';
    return text;
}

static int
refuse_any(void *arg, int folder, const struct dirent *entry)
{
    (void)arg, (void)folder, (void)entry;
    return -ENOTEMPTY;
}

static bool
check_mount_point(struct step *step, const char *key)
{
    const char *dir = json_str(step->op.args, "mount_point");
    struct statx st;
    int error = statx(AT_FDCWD, dir, 0, 0, &st) ? -errno : 0;
    if (!error)
        error = st.stx_attributes & STATX_ATTR_MOUNT_ROOT
                    ? -EBUSY
                    : tree_each(AT_FDCWD, dir, refuse_any, NULL);
    if (!error || error == -ENOENT)
        return true;
    step_note(step, key, "%s cannot be the mount point: %s", dir,
              error == -EBUSY ? "something is mounted on it" : bot_strerror(error));
    return false;
}

/* A new disk of a guest is a file of zeros, too. */
static bool
check_not_on_volume(struct step *step)
{
    struct statfs fs;
    return statfs(step->source, &fs) || fs.f_type != FUSE_SUPER_MAGIC ||
           step_refuse(step, "%s is a file on a volume, not a LUN", step->source);
}

/* It is not opened, which would start it. */
static bool
check_watchdog(struct step *step)
{
    const char *device = json_str(step->op.args, "watchdog");
    char path[PATH_MAX];
    struct stat st;
    if (*device != '/')
        return true;
    if (stat(device, &st))
        return step_refuse(step, "its watchdog %s cannot be used: %m; load its driver", device);
    CLEANUP_FREE char *driver =
        realpath(tree_path(path, "/sys/dev/char/%u:%u", major(st.st_rdev), minor(st.st_rdev)),
                 NULL);
    return (S_ISCHR(st.st_mode) && driver && strstr(driver, "/watchdog")) ||
           step_refuse(step, "%s is not a watchdog device", device);
}

bool
step_check(struct step *step)
{
    bool is_mounted = rpc_args_text(step->op.args, "socket");
    if (!step_locate(step) || !check_not_on_volume(step) || !check_watchdog(step))
        return false;
    step_note(step, "source", "%s", step->source);
    if (step->lun->info.size_bytes != (uint64_t)json_number(step->op.args, "size_bytes"))
        return step_refuse(step, "it sees another size of the LUN: rescan its SCSI devices");
    return (!op_has(&step->op, "empty") || step_check_empty(step)) &&
           (is_mounted || check_mount_point(step, "refused"));
}

/* --- formatting ------------------------------------------------------------------------------- */

/* Returns what mkfs.botella has printed, or NULL. */
static json_t *
run_mkfs(struct step *step)
{
    const char *profile = rpc_args_text(step->op.args, "profile");
    char slots[24];
    bool failed;
    snprintf(slots, sizeof slots, "%lld", json_number(step->op.args, "slots"));
    const char *argv[22] = {
        "mkfs.botella", "--json",
        "--label",      json_str(step->op.args, "label"),
        "--zone",       json_str(step->op.args, "zone"),
        "--slots",      slots,
        "--profile",    profile ? profile : "safe",
        "--initiator",  step->initiator,
    };
    const char **next = argv + 12;
    if (step->options.secret_file) {
        *next++ = "--secret-file";
        *next++ = step->options.secret_file;
    }
    if (op_has(&step->op, "no_probe"))
        *next++ = "--no-probe";
    if (op_has(&step->op, "no_xcopy"))
        *next++ = "--no-xcopy";
    if (!op_has(&step->op, "full_mirror")) { /* it is added once all hosts are upgraded */
        *next++ = "--disable";
        *next++ = "full-mirror";
    }
    *next = step->source;
    CLEANUP_FREE char *text = run(argv, MKFS_MS, &failed);
    const char *start = text ? strstr(text, "{ ") : NULL; /* after any warnings */
    json_t *told = start ? json_loads(start, JSON_DISABLE_EOF_CHECK, NULL) : NULL;
    if (!told)
        step_note(step, "error", "mkfs.botella has failed: %s", text ? text : "out of memory");
    return told;
}

bool
step_format(struct step *step)
{
    if (!step_locate(step) || !step_check_empty(step))
        return false;
    step_close(step);
    json_auto_t *told = run_mkfs(step);
    if (json_is_true(json_object_get(told, "ok")))
        return !json_object_update(step->op.result, told);
    const char *probe = rpc_args_text(told, "probe");
    if (told)
        step_note(step, json_says(told, "error", "BOT_EREFUSED") ? "refused" : "error",
                  "mkfs.botella: %s%s%s",
                  json_text(told,
                            json_string_length(json_object_get(told, "why")) ? "why" : "error"),
                  probe ? "; the probe has found:\n" : "", probe ? probe : "");
    return false;
}

/* --- mounting --------------------------------------------------------------------------------- */

static const char *
secret_path(const struct step *step, char to[PATH_MAX])
{
    return tree_path(to, "%s/chap-%s", json_str(step->op.args, "run_dir"),
                     json_str(step->op.args, "uuid"));
}

static bool
check_volume(struct step *step)
{
    struct vmfs_super super;
    char uuid[UUID_STR_LEN];
    int error = step_find_volume(step, &super);
    if (error)
        return step_error(step, "%s has no usable volume: %s", step->source, bot_strerror(error));
    uuid_unparse_lower(super.uuid, uuid);
    return json_says(step->op.args, "uuid", uuid) ||
           step_error(step, "%s holds another volume, %s (%s)", step->source, super.label, uuid);
}

/* 'path' stays empty if there is no secret. */
static int
write_secret(const struct step *step, char path[PATH_MAX])
{
    const char *secret = rpc_args_text(step->op.args, "chap");
    return secret ? file_replace(secret_path(step, path), secret, strlen(secret), 0600) : 0;
}

/* It takes no slot and writes nothing.  If it fails, botellad reads the record after the mount. */
static bool
finds_removal(struct step *step)
{
    json_auto_t *found = NULL;
    struct vmfs_volume *vol;
    char why[300], key[64];
    if (vmfs_mount(step->lun,
                   &(struct vmfs_mount_options){ .host_name = json_str(step->op.args, "host"),
                                                 .read_only = true },
                   &vol, why, sizeof why))
        return false;
    (void)!vmfs_ctl_cluster_record(vol, NULL, &found);
    (void)!vmfs_unmount(vol);

    const char *host_uuid = json_str(step->op.args, "host_uuid");
    if (!*host_uuid) /* It would match the removal of any host. */
        return false;
    snprintf(key, sizeof key, "\nremoved.%s", host_uuid);
    return strstr(json_str(json_object_get(found, "record"), "roster"), key) &&
           !json_object_update(step->op.result, found);
}

bool
step_mount(struct step *step)
{
    const json_t *args = step->op.args;
    const char *secret = rpc_args_text(args, "chap"), *watchdog = rpc_args_text(args, "watchdog");
    const char *dir = json_str(args, "mount_point");
    bool is_named = rpc_args_text(args, "initiator"), failed;
    char path[PATH_MAX] = "";
    if (!step_locate(step) || !check_volume(step) || !check_mount_point(step, "error"))
        return false;
    if (op_has(&step->op, "unless_removed") && finds_removal(step) && !MUTATE(REMOVED_MOUNTS))
        return true;
    step_close(step);
    int error = file_make_folder(dir, 0755);
    if (!error)
        error = write_secret(step, path);
    if (error)
        return step_error(step, "cannot create %s: %s", *path ? path : dir, bot_strerror(error));
    json_auto_t *options =
        json_sprintf("rejoin,host=%s,hostid=%s,zone=%s,run-dir=%s%s%s%s%s%s%s%s",
                     json_str(args, "host"), json_str(args, "host_uuid"), json_str(args, "zone"),
                     json_str(args, "run_dir"), is_named ? ",initiator=" : "",
                     is_named ? step->initiator : "", secret ? ",secret-file=" : "", path,
                     watchdog ? ",watchdog=" : "", watchdog ? watchdog : "",
                     json_says(args, "trust_fua", "yes") ? ",trust-fua" : "");
    const char *argv[] = {
        "mount.botella", step->source, dir, "-o", json_string_value(options), NULL,
    };
    CLEANUP_FREE char *text = run(argv, MOUNT_MS, &failed);
    return !failed || step_error(step, "%s", text && *text ? text : "mount.botella has failed");
}

bool
step_hosts(struct step *step)
{
    struct vmfs_findings findings = { 0 };
    if (!step_locate(step) || !check_volume(step))
        return false;
    int error = vmfs_inuse_look(step->lun, step->queue, &findings);
    if (error)
        return step_error(step, "cannot read %s: %s", step->source, bot_strerror(error));

    json_auto_t *alive = json_array();
    json_auto_t *dead = json_array();
    for (unsigned i = 0; i < findings.host_count; i++)
        json_array_append_new(findings.hosts[i].beats ? alive : dead,
                              rpc_json_text(findings.hosts[i].name));

    bool is_in_use = json_array_size(alive) > 0;
    const char *state = json_array_size(dead) ? "abandoned" : "unmounted";
    step_note(step, "state", "%s", is_in_use ? "in-use" : state);
    return json_object_set(step->op.result, "hosts", is_in_use ? alive : dead) == 0;
}

/* A daemon that has to log in anew exits instead of answering, and its successor answers. */
bool
step_reconnect(struct step *step)
{
    char path[PATH_MAX] = "";
    if (!step_locate(step) || !check_volume(step))
        return false;
    step_close(step);
    int error = write_secret(step, path);
    if (error)
        return step_error(step, "cannot write %s: %s", path, bot_strerror(error));
    json_auto_t *args = json_pack("{s:s, s:s*}", "source", step->source, "secret_file",
                                  *path ? path : NULL),
                *result = NULL;
    for (uint64_t until_ms = clock_now_ms() + RECONNECT_MS; clock_now_ms() < until_ms;
         clock_sleep_ms(POLL_MS)) {
        struct rpc_client *client;
        if (rpc_client_open(json_str(step->op.args, "socket"), &client))
            continue;
        error = rpc_client_call(client, "volume.reconnect", json_incref(args), RECONNECT_MS, NULL,
                                &result);
        bool is_away = error == BOT_EUNKNOWN || error == -EPIPE;
        if (error && !is_away)
            step_note(step, "error", "%s", rpc_client_message(client));
        rpc_client_close(client);
        if (!is_away)
            return !error;
    }
    return step_error(step, "no mount.botella has taken over; see the system log");
}

bool
step_release(struct step *step)
{
    const char *dir = json_str(step->op.args, "mount_point");
    char path[PATH_MAX];
    if (umount2(dir, UMOUNT_NOFOLLOW))
        return step_error(step, "cannot unmount %s: %m", dir);
    (void)unlink(secret_path(step, path));
    return true;
}

/* --- retiring --------------------------------------------------------------------------------- */

/* A mount.botella without this call never leaves the LUN reserved. */
static int
stay_reserved(const struct volume_ref *volume, bool stays)
{
    struct rpc_client *client;
    json_auto_t *result = NULL;
    int error = rpc_client_open(volume->socket, &client);
    if (error)
        return error;

    error = rpc_client_call(client, "volume.stay_reserved", json_pack("{s:b}", "stays", stays),
                            BUSY_MS, NULL, &result);
    rpc_client_close(client);
    return error == -ENOSYS ? 0 : error;
}

static bool
unmount_unused(struct step *step, const struct volume_ref *volume)
{
    const char *dir = volume->mount_point;
    uint64_t until_ms = clock_now_ms() + BUSY_MS;
    char path[PATH_MAX];
    CLEANUP_CLOSE int exit_file = open(tree_path(path, "%s.exit", volume->socket),
                                       O_RDONLY | O_CLOEXEC);
    for (;; clock_sleep_ms(POLL_MS)) {
        if (!step_check_contents(step) || !step_save_records(step))
            return false;
        if (umount2(dir, UMOUNT_NOFOLLOW) == 0)
            break;
        if (errno != EBUSY)
            return step_error(step, "cannot unmount %s: %m", dir);
        if (clock_now_ms() > until_ms)
            return step_refuse(step, "a program uses %s: find it with fuser -vm", dir);
    }
    int error = exit_file < 0 ? 0 : exit_file_wait(exit_file);
    (void)unlink(secret_path(step, path));
    return !error ||
           step_error(step, "%s is unmounted, but not cleanly: %s", dir, bot_strerror(error));
}

bool
step_unmount(struct step *step)
{
    const struct volume_ref *volume = step_volume(step, json_str(step->op.args, "uuid"));
    if (!volume || stay_reserved(volume, false))
        return step_error(step, "the volume does not respond");
    if (unmount_unused(step, volume))
        return true;

    (void)stay_reserved(volume, true); /* it fails if the volume is unmounted after all */
    return false;
}

static bool
lists(char *line, size_t length, const char *dir)
{
    FILE *file = fmemopen(line, length, "r");
    struct mntent entry;
    char fields[8192];
    bool is_ours = file && getmntent_r(file, &entry, fields, sizeof fields) &&
                   strcmp(entry.mnt_type, "botella") == 0;
    CLEANUP_FREE char *real = is_ours ? realpath(entry.mnt_dir, NULL) : NULL;
    if (file)
        (void)fclose(file);
    return real && strcmp(real, dir) == 0;
}

bool
step_unlist(struct step *step)
{
    const char *dir = rpc_args_text(step->op.args, "directory");
    CLEANUP_FREE char *old = NULL, *new = NULL;
    char path[PATH_MAX];
    size_t old_size = 0, new_size = 0;
    struct stat st = { 0 };
    tree_path(path, "%s" BOTELLA_SYSCONFDIR "/../fstab",
              json_string_value(json_object_get(step->op.args, "root")));
    CLEANUP_FREE char *real = realpath(path, NULL);
    int error = real && !stat(real, &st) ? file_read(real, FSTAB_BYTES_MAX, &old, &old_size)
                                         : -errno;
    FILE *to = error ? NULL : open_memstream(&new, &new_size);
    if (!to)
        return error == -ENOENT ||
               step_error(step, "cannot read %s: %s", path, bot_strerror(error ? error : -ENOMEM));
    for (size_t at = 0, length; at < old_size; at += length) {
        const char *end = memchr(old + at, '\n', old_size - at);
        length = end ? (size_t)(end + 1 - old) - at : old_size - at;
        if (lists(old + at, length, dir ? dir : json_str(step->op.args, "mount_point")))
            (void)fputs("# retired: ", to);
        (void)fwrite(old + at, 1, length, to);
    }
    if (fclose(to))
        error = -ENOMEM;
    else if (new_size != old_size)
        error = file_replace(real, new, new_size, st.st_mode & 07777);
    json_object_set_new(step->op.result, "changed", json_boolean(new_size != old_size));
    return !error || step_error(step, "cannot write %s: %s", real, bot_strerror(error));
}

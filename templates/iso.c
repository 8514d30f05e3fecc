/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "templates/iso.h"

#include "api/args.h"
#include "api/notice.h"
#include "base/file.h"
#include "base/file_use.h"
#include "base/mutate.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/bin/survey.h"
#include "hypervisor/files/guest_stage.h"
#include "templates/copy.h"
#include "templates/iso_users.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#define CHECKSUM_ATTRIBUTE "user.botella.sha256"
#define NAME_LENGTH_MAX 200
#define SECTOR_BYTES 2048
#define DESCRIPTOR_OFFSET ((off_t)16 * SECTOR_BYTES) /* ECMA-119: after the system area */
#define DESCRIPTOR_SECTORS_AT 80                     /* in it: the size of the volume */
#define PADDING_BYTES ((uint64_t)1 << 20)            /* some tools cut it off */

static bool
is_name(const char *name)
{
    size_t length = strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
                                 "0123456789._+-");
    return length && length <= NAME_LENGTH_MAX && !name[length] && !strchr(".-", name[0]);
}

/* --- listing ---------------------------------------------------------------------------------- */

/* Adds the image 'name' of 'volume' to 'images', if there is one. */
static int
describe(struct work *work, const struct volume_ref *volume, const char *name, json_t *images)
{
    char path[WORK_PATH_SIZE], checksum[COPY_SHA256_SIZE] = "";
    struct stat st;
    snprintf(path, sizeof path, "%s/" ISO_FOLDER "/%s", volume->mount_point, name);
    if (lstat(path, &st))
        return errno == ENOENT ? 0 : op_fail_at(&work->op, -errno, path);
    if (!S_ISREG(st.st_mode))
        return 0;
    bool known = lgetxattr(path, CHECKSUM_ATTRIBUTE, checksum, sizeof checksum - 1) > 0;
    json_array_append_new(images,
                          json_pack("{s:o, s:s, s:o, s:I, s:o}", "name", rpc_json_text(name),
                                    "volume", volume->label, "path", rpc_json_text(path),
                                    "size_bytes", (json_int_t)st.st_size, "sha256",
                                    known ? rpc_json_text(checksum) : json_null()));
    return 0;
}

static int
describe_all(struct work *work, const struct volume_ref *volume, const char *only, json_t *images)
{
    char path[WORK_PATH_SIZE];
    struct dirent **entries;
    int error = 0;
    snprintf(path, sizeof path, "%s/" ISO_FOLDER, volume->mount_point);
    int count = scandir(path, &entries, NULL, versionsort);
    if (count < 0)
        return errno == ENOENT ? 0 : op_fail_at(&work->op, -errno, path);
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        if (!error && name[0] != '.' && (!only || !strcmp(name, only)))
            error = describe(work, volume, name, images);
        free(entries[i]);
    }
    free(entries);
    return error;
}

/* Finds the images that the call is about: all, or those with its "name". */
static int
find(struct work *work, json_t *images)
{
    const char *name = rpc_args_text(work->op.args, "name");
    int error = 0;
    for (unsigned i = 0; !error && i < work->op.volumes.count; i++)
        if (!work->volume || work->volume == &work->op.volumes.items[i])
            error = describe_all(work, &work->op.volumes.items[i], name, images);
    if (!error && name && !json_array_size(images))
        return op_fail(&work->op, -ENOENT, "there is no image %.200s; see botella iso ls", name);
    return error;
}

int
iso_list(struct work *work)
{
    work->op.result = json_array();
    int error = find(work, work->op.result);
    return error ? error : iso_users_find(work, work->op.result);
}

/* --- adding ----------------------------------------------------------------------------------- */

/* Catches a web page saved as .iso, and an interrupted download.  'sector' is the one at
 * DESCRIPTOR_OFFSET of the image 'from'. */
static int
check_descriptor(struct work *work, const char *from, const char *sector, uint64_t size)
{
    char has[32], needs[32];
    uint32_t sectors;
    if (memcmp(sector + 1, "CD001", 5) && memcmp(sector + 1, "BEA01", 5))
        return op_fail(&work->op, -EINVAL, "%s is not an ISO 9660 or UDF image", from);
    memcpy(&sectors, sector + DESCRIPTOR_SECTORS_AT, sizeof sectors);
    uint64_t declared = sector[0] == 1 ? (uint64_t)le32toh(sectors) * SECTOR_BYTES : 0;
    if (declared <= size + PADDING_BYTES)
        return 0;
    return op_fail(&work->op, -EINVAL, "%s is truncated: it has %s of %s", from,
                   text_format_size(size, has, sizeof has),
                   text_format_size(declared, needs, sizeof needs));
}

static int
check_source(struct work *work, const char *path, uint64_t *ret_size)
{
    char sector[SECTOR_BYTES] = "";
    struct stat st;
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &st))
        return op_fail_at(&work->op, -errno, path);
    if (!S_ISREG(st.st_mode))
        return op_fail(&work->op, -EINVAL, "%s is not a regular file", path);
    if (pread(fd, sector, sizeof sector, DESCRIPTOR_OFFSET) < 0)
        return op_fail_at(&work->op, -errno, path);
    *ret_size = (uint64_t)st.st_size;
    return check_descriptor(work, path, sector, *ret_size);
}

/* Checks the head of an upload before the rest is sent. */
static int
receive(struct work *work, const char *name, const char *to, char ret_sha256[COPY_SHA256_SIZE])
{
    char head[DESCRIPTOR_OFFSET + SECTOR_BYTES] = "";
    size_t size = (size_t)MIN_OF((uint64_t)work->total_bytes, (uint64_t)sizeof head);
    int error = copy_read_input(work, head, size);
    if (!error)
        error = check_descriptor(work, name, head + DESCRIPTOR_OFFSET, work->total_bytes);
    return error ? error : copy_receive(work, head, size, to, ret_sha256);
}

/* QEMU's user must be able to read it, whatever our umask. */
static int
seal(const char *path, const char *checksum)
{
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fsetxattr(fd, CHECKSUM_ATTRIBUTE, checksum, strlen(checksum), 0))
        return -errno;
    return fchmod(fd, 0444) || fsync(fd) ? -errno : 0;
}

static int
refuse_taken(struct work *work, const char *path)
{
    return op_fail(&work->op, -EEXIST, "%s already exists; remove it, or choose another name",
                   path);
}

/* 'from' is a path, or NULL for an upload. */
static int
store(struct work *work, struct guest_stage *stage, const char *from, const char *to)
{
    const char *expected = rpc_args_text(work->op.args, "sha256");
    char path[WORK_PATH_SIZE], folder[WORK_PATH_SIZE], checksum[COPY_SHA256_SIZE];
    snprintf(path, sizeof path, "%s/.image", guest_stage_path(stage));
    int error = from ? copy_with_checksum(work, from, path, checksum)
                     : receive(work, basename(to), path, checksum);
    if (error)
        return error;
    if (expected && strcasecmp(expected, checksum))
        return op_fail(&work->op, BOT_ECHECKSUM, "%s has the SHA-256 %s, not the one given",
                       from ? from : basename(to), checksum);
    error = seal(path, checksum);
    if (error)
        return op_fail_at(&work->op, error, path);
    snprintf(folder, sizeof folder, "%s/" ISO_FOLDER, work->volume->mount_point);
    error = file_make_shared_folder(folder, 0755);
    if (error)
        return op_fail_at(&work->op, error, folder);
    if (renameat2(AT_FDCWD, path, AT_FDCWD, to, RENAME_NOREPLACE))
        return errno == EEXIST ? refuse_taken(work, to) : op_fail_at(&work->op, -errno, to);
    error = file_sync_folder_of(to);
    return error ? op_fail_at(&work->op, error, to) : 0;
}

static int
check_addition(struct work *work, const char *from, const char *name)
{
    const char *sum = rpc_args_text(work->op.args, "sha256");
    if (from && *from != '/')
        return op_fail(&work->op, -EINVAL, "\"file\" must be an absolute path");
    if (!is_name(name))
        return op_fail(&work->op, -EINVAL,
                       "\"%.200s\" cannot be an image's name; give a NAME of 1 to %d of "
                       "A-Z a-z 0-9 . _ + -",
                       name, NAME_LENGTH_MAX);
    if (sum && (strlen(sum) != COPY_SHA256_SIZE - 1 || sum[strspn(sum, "0123456789abcdefABCDEF")]))
        return op_fail(&work->op, -EINVAL, "--sha256 needs 64 hexadecimal digits");
    if (!work->volume && work->op.volumes.count != 1)
        return op_fail(&work->op, -EINVAL, "%s",
                       work->op.volumes.count ? "several volumes are mounted: choose with --volume"
                                              : "no volume is mounted on this host");
    if (!work->volume)
        work->volume = &work->op.volumes.items[0];
    return 0;
}

static int
add(struct work *work, const char *from, const char *name)
{
    struct guest_stage *stage = NULL;
    char to[WORK_PATH_SIZE];
    uint64_t size = (uint64_t)json_number(work->op.args, "size");
    int error = check_addition(work, from, name);
    if (error)
        return error;
    snprintf(to, sizeof to, "%s/" ISO_FOLDER "/%s", work->volume->mount_point, name);
    if (access(to, F_OK) == 0)
        return refuse_taken(work, to);
    error = from ? check_source(work, from, &size) : 0;
    work->total_bytes = size;
    if (!error)
        error = work_check_space(work, work->volume, size);
    if (!error)
        error = guest_stage_open(work->volume->mount_point, &stage, work->op.why,
                                 sizeof work->op.why);
    if (!error)
        error = store(work, stage, from, to);
    guest_stage_close(stage);
    if (error)
        return error;
    json_t *images = json_array();
    error = describe(work, work->volume, name, images);
    work->op.result = json_incref(json_array_get(images, 0));
    json_decref(images);
    work->event = notice_values("image", name);
    return error;
}

int
iso_add(struct work *work)
{
    const char *from = json_str(work->op.args, "file"),
               *name = rpc_args_text(work->op.args, "name");
    return add(work, from, name ? name : basename(from));
}

int
iso_upload(struct work *work)
{
    return add(work, NULL, json_str(work->op.args, "name"));
}

/* --- verifying and removing ------------------------------------------------------------------- */

int
iso_verify(struct work *work)
{
    char checksum[COPY_SHA256_SIZE];
    json_t *images = json_array(), *image;
    size_t i, damaged = 0;
    work->op.result = json_pack("{s:o}", "images", images);
    int error = work->op.result ? find(work, images) : op_fail(&work->op, -ENOMEM, "out of memory");
    if (error)
        return error;
    json_array_foreach(images, i, image)
        if (rpc_args_text(image, "sha256"))
            work->total_bytes += (uint64_t)json_number(image, "size_bytes");
    json_array_foreach(images, i, image) {
        const char *stored = rpc_args_text(image, "sha256"), *state = "no checksum";
        error = stored ? copy_with_checksum(work, json_str(image, "path"), NULL, checksum) : 0;
        if (error == -ECANCELED)
            return error;
        bool bad = stored && (error || strcmp(stored, checksum));
        if (stored)
            state = error ? "unreadable" : bad ? "damaged" : "good";
        json_object_set_new(image, "state", json_string(state));
        damaged += bad;
    }
    if (damaged) {
        op_reword(&work->op, BOT_ECHECKSUM, "%zu of %zu images failed verification; add them again",
                  damaged, json_array_size(images));
        api_set_incomplete(work->op.result, BOT_ECHECKSUM, work->op.why);
    }
    return 0;
}

static int
check_removal(struct work *work, json_t *images)
{
    const json_t *image = json_array_get(images, 0);
    const char *name = json_text(image, "name");
    char users[400];
    if (json_array_size(images) > 1)
        return op_fail(&work->op, BOT_EREFUSED, "image %s is on volumes %s and %s: use --volume",
                       name, json_text(image, "volume"),
                       json_text(json_array_get(images, 1), "volume"));
    int error = iso_users_find(work, images);
    if (error)
        return op_reword(&work->op, error, "cannot tell whether image %s is in use: %s", name,
                         work->op.why);
    if (json_array_size(json_object_get(image, "used_by")))
        return op_fail(&work->op, -EBUSY, "image %s is in use; eject it first from: %s", name,
                       json_list(image, "used_by", users, sizeof users));
    if (json_array_size(json_object_get(image, "needed_by")) && !op_has(&work->op, "force"))
        return op_fail(&work->op, -EBUSY,
                       "image %s is in the drive of %s, which could not start here without it; "
                       "--force removes it anyway",
                       name, json_list(image, "needed_by", users, sizeof users));
    if (work->unseen[0] && !op_has(&work->op, "force"))
        return op_fail(&work->op, BOT_EREFUSED,
                       "guests on volume %s may use image %s, but that volume is not mounted "
                       "here; run this on a host that has it, or use --force",
                       work->unseen, name);
    json_auto_t *paths = json_pack("[O]", json_object_get(image, "path"));
    if (!MUTATE(ISO_NAMED))
        error = survey_check_paths(&work->survey, NULL, "",
                                   op_has(&work->op, "force") ? SURVEY_HERE : SURVEY_ANY, paths,
                                   work->op.why);
    if (error || MUTATE(ISO_IN_USE))
        return error;
    return file_check_unused(json_str(image, "path"), work->op.why, sizeof work->op.why);
}

int
iso_remove(struct work *work)
{
    json_t *images = json_array();
    int error = find(work, images);
    if (!error)
        error = check_removal(work, images);
    json_t *image = work->op.result = json_incref(json_array_get(images, 0));
    json_decref(images);
    if (error)
        return error;
    if (op_has(&work->op, "dry_run"))
        return json_object_set_new(image, "dry_run", json_true()) ? -ENOMEM : 0;
    work->event = notice_values("image", json_str(image, "name"));
    error = file_remove(json_str(image, "path"));
    return error ? op_fail_at(&work->op, error, json_text(image, "path")) : 0;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/files/guest_nvram.h"

#include "base/file.h"
#include "base/room.h"
#include "base/scope.h"
#include "hypervisor/files/guest_folder.h"
#include "hypervisor/host/secure_boot.h"
#include "hypervisor/qemu/qemu.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

#define VARS_BYTES_MAX (4u << 20)
#define SAVED_VARS_NAME GUEST_UEFI_SECURE_VARS_NAME ".saved"

const char *
guest_nvram_uefi_name(const struct guest_conf *conf)
{
    return conf->secure_boot ? GUEST_UEFI_SECURE_VARS_NAME : GUEST_UEFI_VARS_NAME;
}

/* Creates the UEFI variables from the firmware's template, unless the guest has them. */
static int
make_vars(const char *folder, const struct guest_conf *conf, char *why, size_t why_size)
{
    char path[GUEST_FOLDER_PATH_SIZE];
    const char *pattern = conf->secure_boot ? QEMU_OVMF_SECURE_VARS : QEMU_OVMF_VARS;
    CLEANUP_FREE char *bytes = NULL;
    size_t size;
    struct stat st;
    int error = file_read(pattern, VARS_BYTES_MAX, &bytes, &size);
    if (error) {
        snprintf(why, why_size, "firmware = uefi: %s: %s; install the package ovmf", pattern,
                 bot_strerror(error));
        return error;
    }

    guest_folder_path(folder, guest_nvram_uefi_name(conf), path);
    if (stat(path, &st) == 0) {
        if ((size_t)st.st_size == size)
            return 0;
        snprintf(why, why_size,
                 "%s has %lld bytes, but the firmware needs %zu; restore it, or remove it to start "
                 "with default UEFI variables",
                 path, (long long)st.st_size, size);
        return BOT_ECONFIG;
    }

    error = errno == ENOENT ? 0 : -errno;
    if (!error) {
        bool enrolls = conf->secure_boot && secure_boot_can_enroll();
        if (enrolls && secure_boot_enroll(bytes, size, why, why_size))
            return BOT_ECONFIG;
        error = file_replace(path, bytes, size, 0600);
    }
    if (error)
        snprintf(why, why_size, "%s cannot be created: %s; it needs %zu KiB", path,
                 bot_strerror(error), size >> 10);
    return error;
}

/* swtpm fills the empty file, which it maps into memory. */
static int
make_tpm(const char *folder, char *why, size_t why_size)
{
    char path[GUEST_FOLDER_PATH_SIZE];
    guest_folder_path(folder, GUEST_TPM_STATE_NAME, path);
    CLEANUP_CLOSE int fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    int error = fd < 0 ? -errno : file_sync_folder_of(path);
    if (error) {
        snprintf(why, why_size, "%s cannot be opened: %s", path, bot_strerror(error));
        return error;
    }

    /* Try the mapping here, to explain a failure. */
    void *map = mmap(NULL, 1, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (map == MAP_FAILED) {
        error = -errno;
        snprintf(why, why_size, "tpm = yes needs Linux 6.6 or later: %s cannot be mapped: %s", path,
                 bot_strerror(error));
        return error;
    }
    return munmap(map, 1) ? -errno : 0;
}

int
guest_nvram_make(const char *folder, const struct guest_conf *conf, char *why, size_t why_size)
{
    if (conf->firmware == GUEST_FIRMWARE_UEFI) {
        int error = make_vars(folder, conf, why, why_size);
        if (error)
            return error;
    }
    return conf->tpm ? make_tpm(folder, why, why_size) : 0;
}

/* --- certificates ----------------------------------------------------------------------------- */

static bool
is_outdated(const char *path)
{
    CLEANUP_FREE char *bytes = NULL;
    size_t size;
    return !file_read(path, VARS_BYTES_MAX, &bytes, &size) && !secure_boot_is_current(bytes, size);
}

bool
guest_nvram_is_outdated(const char *folder)
{
    char path[GUEST_FOLDER_PATH_SIZE];
    return is_outdated(guest_folder_path(folder, GUEST_UEFI_SECURE_VARS_NAME, path));
}

bool
guest_nvram_has_certificates(void)
{
    return secure_boot_can_enroll() || !is_outdated(QEMU_OVMF_SECURE_VARS);
}

/* Writes in place, because a new file would lose the snapshots of the old one.  Until that is
 * durable, the file 'saved' has the 'old' content. */
static int
overwrite(const char *path, const char *saved, const char *old, const char *new, size_t size)
{
    CLEANUP_CLOSE int fd = open(path, O_WRONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return -errno;

    int error = file_replace(saved, old, size, 0600);
    if (error)
        return error;

    errno = ENOSPC; /* A short write sets none. */
    if (write(fd, new, size) != (ssize_t)size || fsync(fd))
        return -errno;

    return file_remove(saved);
}

static bool
was_interrupted(const char *saved, char *why, size_t why_size)
{
    if (access(saved, F_OK))
        return false;
    snprintf(
        why, why_size,
        "the enrollment of certificates was interrupted: copy %s over " GUEST_UEFI_SECURE_VARS_NAME
        " with cp, remove it, and try again",
        saved);
    return true;
}

/* Room for the saved copy, and for the blocks that a snapshot shares. */
static int
check_room(const char *folder, size_t size, char *why, size_t why_size)
{
    char mount[GUEST_FOLDER_PATH_SIZE];
    snprintf(mount, sizeof mount, "%s", folder); /* MOUNT/vms/NAME */
    return room_check(dirname(dirname(mount)), 2 * size + ROOM_FILES_BYTES, why, why_size);
}

int
guest_nvram_enroll(const char *folder, bool dry_run, bool *ret_changed, char *why, size_t why_size)
{
    char path[GUEST_FOLDER_PATH_SIZE], saved[GUEST_FOLDER_PATH_SIZE];
    CLEANUP_FREE char *old = NULL, *new = NULL;
    size_t size = 0;
    *ret_changed = false;
    guest_folder_path(folder, GUEST_UEFI_SECURE_VARS_NAME, path);
    if (was_interrupted(guest_folder_path(folder, SAVED_VARS_NAME, saved), why, why_size))
        return BOT_EREFUSED;

    bool exists = !guest_folder_lacks(folder, GUEST_UEFI_SECURE_VARS_NAME);
    const char *source = exists ? path : QEMU_OVMF_SECURE_VARS;
    int error = file_read(source, VARS_BYTES_MAX, &old, &size);
    if (!error) {
        new = malloc(size + 1);
        error = new ? 0 : -ENOMEM;
    }
    if (error) {
        snprintf(why, why_size, "%s: %s", source, bot_strerror(error));
        return error;
    }

    *ret_changed = !secure_boot_is_current(old, size);
    memcpy(new, old, size);
    error = secure_boot_enroll(new, size, why, why_size);
    if (error || !*ret_changed)
        return error;

    error = check_room(folder, size, why, why_size);
    if (error || dry_run)
        return error;

    error = exists ? overwrite(path, saved, old, new, size) : file_replace(path, new, size, 0600);
    if (error && !was_interrupted(saved, why, why_size))
        snprintf(why, why_size, "%s: %s", path, bot_strerror(error));
    return error;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/guest_nvram.h"

#include "base/file.h"
#include "base/scope.h"
#include "hypervisor/guest_folder.h"
#include "hypervisor/qemu/qemu.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>

#define VARS_BYTES_MAX (4u << 20)

const char *
guest_nvram_uefi_name(const struct guest_conf *conf)
{
    return conf->secure_boot ? GUEST_UEFI_SECURE_VARS_NAME : GUEST_UEFI_VARS_NAME;
}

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
    error = errno == ENOENT ? file_replace(path, bytes, size, 0600) : -errno;
    if (error)
        snprintf(why, why_size, "%s cannot be created: %s", path, bot_strerror(error));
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
    void *map = mmap(NULL, 1, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (map != MAP_FAILED)
        return munmap(map, 1) ? -errno : 0;
    error = -errno;
    snprintf(why, why_size, "tpm = yes needs Linux 6.6 or later: %s cannot be mapped: %s", path,
             bot_strerror(error));
    return error;
}

int
guest_nvram_make(const char *folder, const struct guest_conf *conf, char *why, size_t why_size)
{
    int error = conf->firmware == GUEST_FIRMWARE_UEFI ? make_vars(folder, conf, why, why_size) : 0;
    return error || !conf->tpm ? error : make_tpm(folder, why, why_size);
}

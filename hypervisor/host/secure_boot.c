/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/host/secure_boot.h"

#include "base/process.h"
#include "base/scope.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

#define EDITOR "/usr/bin/virt-fw-vars"
#define FOLDER "/usr/lib/python3/dist-packages/virt/firmware/certs/"
#define MICROSOFT "77fa9abd-0359-4d32-bd60-28f4e78f784b" /* the owner of the signatures */
#define EDITOR_MS 60000
#define NOBODY 65534 /* the editor runs unprivileged, as a guest has written the store */

static const struct certificate {
    const char *name, *option, *path;
} certificates[] = {
    { "Windows UEFI CA 2023", "--add-db", FOLDER "WindowsUEFICA2023.pem" },
    { "Microsoft UEFI CA 2023", "--add-db", FOLDER "MicrosoftUEFICA2023.pem" },
    { "Microsoft Corporation KEK 2K CA 2023", "--add-kek",
      FOLDER "MicrosoftCorporationKEK2KCA2023.pem" },
};

static bool
has(const void *store, size_t size, const struct certificate *certificate)
{
    return memmem(store, size, certificate->name, strlen(certificate->name));
}

bool
secure_boot_is_current(const void *store, size_t size)
{
    for (size_t i = 0; i < ARRAY_SIZE(certificates); i++)
        if (!has(store, size, &certificates[i]))
            return false;
    return true;
}

bool
secure_boot_can_enroll(void)
{
    for (size_t i = 0; i < ARRAY_SIZE(certificates); i++)
        if (access(certificates[i].path, R_OK))
            return false;
    return access(EDITOR, X_OK) == 0;
}

/* The editor reads files[0], and writes the store with the missing certificates to files[1]. */
static bool
run_editor(const void *store, size_t size, const int files[2], int log)
{
    const char *argv[8 + 3 * ARRAY_SIZE(certificates)] = {
        EDITOR, "--loglevel", "error", "--input", "/proc/self/fd/3", "--output", "/proc/self/fd/4",
    };
    for (size_t i = 0, used = 7; i < ARRAY_SIZE(certificates); i++) {
        if (has(store, size, &certificates[i]))
            continue;
        argv[used++] = certificates[i].option;
        argv[used++] = MICROSOFT;
        argv[used++] = certificates[i].path;
    }

    const struct process_options options = {
        .argv = (char *const *)argv,
        .fds = files,
        .fd_count = 2,
        .output = log,
        .uid = geteuid() ? 0 : NOBODY,
        .gid = NOBODY,
    };
    struct process process = PROCESS_NONE;
    if (process_start(&options, &process)) {
        process_discard(&process);
        return false;
    }

    int status = -1;
    if (process_wait(&process, EDITOR_MS, &status))
        process_forget(&process);
    else
        process_discard(&process);
    return status == 0;
}

/* Replaces 'store' by the editor's output, and returns whether that is valid.  'in' and 'out' are
 * empty files. */
static bool
edit_store(void *store, size_t size, int in, int out, int log)
{
    if (out < 0 || write(in, store, size) != (ssize_t)size)
        return false;
    if (!run_editor(store, size, (int[]){ in, out }, log))
        return false;

    if (lseek(out, 0, SEEK_END) != (off_t)size)
        return false;
    if (pread(out, store, size, 0) != (ssize_t)size)
        return false;
    return secure_boot_is_current(store, size);
}

/* Reads 'log' into 'text', and returns its last line. */
static const char *
last_line(int log, char *text, size_t size)
{
    ssize_t got = pread(log, text, size - 1, 0);
    text[got > 0 ? got - 1 : 0] = '\0'; /* in place of the final newline */

    const char *newline = strrchr(text, '\n');
    if (newline)
        return newline + 1;
    return *text ? text : "no valid output";
}

int
secure_boot_enroll(void *store, size_t size, char *why, size_t why_size)
{
    if (secure_boot_is_current(store, size))
        return 0;
    if (!secure_boot_can_enroll()) {
        snprintf(why, why_size,
                 "the Secure Boot certificates of 2023 are missing on this host: "
                 "install Debian 13's package python3-virt-firmware");
        return BOT_EREFUSED;
    }

    CLEANUP_CLOSE int in = memfd_create("vars", MFD_CLOEXEC);
    CLEANUP_CLOSE int out = memfd_create("vars", MFD_CLOEXEC);
    CLEANUP_CLOSE int log = memfd_create("log", MFD_CLOEXEC);
    if (edit_store(store, size, in, out, log))
        return 0;

    char said[4096] = "";
    snprintf(why, why_size, EDITOR " could not enroll the Secure Boot certificates: %.200s",
             last_line(log, said, sizeof said));
    return BOT_ECONFIG;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The parts of the feasibility check that may block: files, and whether QEMU runs a CPU model. */
#include "daemon/plan/fit_private.h"

#include "base/scope.h"
#include "base/table.h"
#include "hypervisor/host/process.h"
#include "hypervisor/qemu/qemu.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>

#define QEMU_S 20

/* Returns QEMU's wait status after it was told to quit, or -1. */
static int
run_qemu(const char *cpu, const char *accel, int output)
{
    static const char quit[] = "{\"execute\":\"qmp_capabilities\"}{\"execute\":\"quit\"}";
    const char *argv[] = {
        QEMU_PROGRAM,
        "-nodefaults",
        "-no-user-config",
        "-display",
        "none",
        "-S",
        "-machine",
        "q35",
        "-m",
        "16",
        "-accel",
        accel,
        "-cpu",
        cpu,
        "-chardev",
        "socket,id=qmp,fd=3",
        "-mon",
        "chardev=qmp,mode=control",
        NULL,
    };
    const struct timeval limit = { .tv_sec = QEMU_S };
    struct process process = PROCESS_NONE;
    int ends[2], status = -1;
    char greeting[1024];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends))
        return -1;
    const struct process_options options = {
        .argv = (char *const *)argv, .fds = &ends[1], .fd_count = 1, .output = output
    };
    int error = process_start(&options, &process);
    close(ends[1]);
    (void)setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
    if (!error && recv(ends[0], greeting, sizeof greeting, 0) > 0)
        (void)send(ends[0], quit, sizeof quit - 1, MSG_NOSIGNAL);
    if (!error && !process_wait(&process, QEMU_S * 1000, &status)) {
        (void)process_signal(&process, SIGKILL);
        (void)process_wait(&process, QEMU_S * 1000, NULL);
    }
    process_forget(&process);
    close(ends[0]);
    return status;
}

static int
probe_cpu(const char *model, const char *accel, char *why, size_t why_size)
{
    char cpu[QEMU_CPU_MODEL_SIZE + 16], said[4096];
    CLEANUP_CLOSE int output = memfd_create("qemu", MFD_CLOEXEC);
    snprintf(cpu, sizeof cpu, "%s%s", model, strcmp(accel, "kvm") == 0 ? ",enforce=on" : "");
    int status = output < 0 ? -1 : run_qemu(cpu, accel, output);
    if (status == -1 || !WIFEXITED(status))
        return -EAGAIN;
    if (WEXITSTATUS(status) == 0)
        return 0;
    ssize_t size = pread(output, said, sizeof said - 1, 0);
    said[size > 0 ? size : 0] = '\0';
    said[strcspn(said, "\n")] = '\0';
    const char *colon = strstr(said, ": ");
    snprintf(why, why_size, "%s", colon ? colon + 2 : said);
    return BOT_EQEMU;
}

/* Until a live restore is complete, a disk has another name. */
static bool
is_being_restored(const char *path)
{
    char hidden[PATH_MAX];
    const char *slash = strrchr(path, '/');
    if (!slash)
        return false;
    snprintf(hidden, sizeof hidden, "%.*s/.restore-data.%s", (int)(slash - path), path, slash + 1);
    return access(hidden, F_OK) == 0;
}

int
fit_probe(const json_t *probe, char *why, size_t why_size)
{
    const char *path = rpc_args_text(probe, "path");
    if (!path)
        return probe_cpu(json_text(probe, "cpu"), json_text(probe, "accel"), why, why_size);
    if (access(path, F_OK) == 0)
        return 0;
    if (errno != ENOENT && errno != ENOTDIR)
        return -EAGAIN;
    if (is_being_restored(path))
        return 0;
    snprintf(why, why_size, "%s", bot_strerror(-ENOENT));
    return -ENOENT;
}

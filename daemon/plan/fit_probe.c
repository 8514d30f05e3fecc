/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The parts of the feasibility check that may block: files, and whether QEMU runs a CPU model. */
#include "daemon/plan/fit_private.h"

#include "base/file.h"
#include "hypervisor/qemu/qemu_offer.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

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

static int
check_exists(const char *path)
{
    if (access(path, F_OK) == 0)
        return 0;
    if (errno != ENOENT && errno != ENOTDIR)
        return -EAGAIN;
    return is_being_restored(path) ? 0 : -ENOENT;
}

static void
run_probe(struct fit_probe *probe)
{
    if (probe->kind == FIT_PROBE_CPU) {
        probe->error = qemu_offer_try_cpu(probe->cpu, probe->accel, probe->confined, probe->why,
                                          sizeof probe->why);
        return;
    }

    if (probe->kind == FIT_PROBE_WRITABLE)
        probe->error = file_check_writable(probe->path);
    else
        probe->error = check_exists(probe->path);
    snprintf(probe->why, sizeof probe->why, "%s", bot_strerror(probe->error));
}

static bool
try_same_cpu(const struct fit_probe *a, const struct fit_probe *b)
{
    return a->kind == FIT_PROBE_CPU && b->kind == FIT_PROBE_CPU && strcmp(a->cpu, b->cpu) == 0;
}

void
fit_probe_all(struct fit_probe *probes, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        /* Each trial of a model starts a QEMU, so the outcome of the one before is reused. */
        if (i && try_same_cpu(&probes[i - 1], &probes[i])) {
            probes[i].error = probes[i - 1].error;
            memcpy(probes[i].why, probes[i - 1].why, sizeof probes[i].why);
        } else {
            run_probe(&probes[i]);
        }
    }
}

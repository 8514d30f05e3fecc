/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The parts of the feasibility check that may block: files, and whether QEMU runs a CPU model. */
#include "daemon/plan/fit_private.h"

#include "base/file.h"
#include "base/scope.h"
#include "base/table.h"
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

int
fit_probe(const json_t *probe, char *why, size_t why_size)
{
    const char *path = rpc_args_text(probe, "path");
    if (!path)
        return qemu_offer_try_cpu(json_text(probe, "cpu"), json_text(probe, "accel"),
                                  json_is_true(json_object_get(probe, "confined")), why, why_size);
    if (json_flag(probe, "write")) {
        int error = file_check_writable(path);
        snprintf(why, why_size, "%s", bot_strerror(error));
        return error;
    }
    if (access(path, F_OK) == 0)
        return 0;
    if (errno != ENOENT && errno != ENOTDIR)
        return -EAGAIN;
    if (is_being_restored(path))
        return 0;
    snprintf(why, why_size, "%s", bot_strerror(-ENOENT));
    return -ENOENT;
}

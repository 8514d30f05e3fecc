/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/debug_stop.h"

#include "base/file.h"
#include "base/log.h"
#include "base/scope.h"

#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

void
debug_stop_here(const char *run_dir, const char *place)
{
    char path[PATH_MAX];
    CLEANUP_FREE char *wanted = NULL;
    size_t size;
    if (snprintf(path, sizeof path, "%s/debug-stop", run_dir) >= (int)sizeof path || file_read(path, 256, &wanted, &size))
        return;
    wanted[strcspn(wanted, "\n")] = '\0';
    if (strcmp(wanted, place) != 0)
        return;
    /* First the file: who sees the process stopped need not wonder whether it will stop again. */
    if (unlink(path))
        log_warn("%s cannot be removed: %m", path);
    log_note("stopping at %s, as requested by %s; send SIGCONT to continue", place, path);
    (void)raise(SIGSTOP);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runs an administrator's program before or after a backup.  Blocks. */
#ifndef BOTELLA_BACKUP_JOBS_HOOK_H
#define BOTELLA_BACKUP_JOBS_HOOK_H

#include "backup/target/target.h"

#include <jansson.h>

#define HOOK_OUTPUT_SIZE 4096

struct hook {
    const char *program;       /* an absolute path; no shell is involved */
    const json_t *environment; /* NAME: TEXT, in addition to PATH */
    const json_t *input;       /* for its standard input */
    int64_t timeout_ms;
    bool (*cancelled)(void *data); /* polled; may be NULL */
    void *data;
    char output[HOOK_OUTPUT_SIZE]; /* set to the end of what it has printed */
};

/* Returns 0 if it exits with 0; otherwise -EIO, -ETIMEDOUT, -ECANCELED or BOT_ECONFIG with '*why'.
 * At a timeout or cancellation its process group is terminated. */
int hook_run(struct hook *hook, struct target_error *why) BOT_CHECK_RESULT;

#endif

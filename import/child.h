/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Runs programs and functions in a jail, passes their progress on, and kills them on a cancel.
 * Errors come with job->why.
 */
#ifndef BOTELLA_IMPORT_CHILD_H
#define BOTELLA_IMPORT_CHILD_H

#include "import/jail.h"
#include "import/job.h"

struct child {
    pid_t pid;
    int output, errors;
};

typedef int child_function(const json_t *args, json_t **ret_result, struct why *why);

/* Runs 'function' in the background. */
int child_start(struct job *job, const struct jail *jail, child_function *function,
                const json_t *args, struct child *ret_child) BOT_CHECK_RESULT;
/* Kills it, and writes the end of what it has printed on stderr to 'why', unless that is NULL. */
void child_stop(struct child *child, struct why *why);

/* Runs qemu-img to its end.  Returns its exit status, with its stderr in job->why, or a negative
 * error.  '*ret_json' (may be NULL) gets its output, or NULL if that is not JSON. */
int child_qemu_img(struct job *job, const struct jail *jail, const char *const *argv,
                   json_t **ret_json) BOT_CHECK_RESULT;

/* Runs 'function' to its end. */
int child_call(struct job *job, const struct jail *jail, child_function *function,
               const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
/* For such a function. */
void child_progress(uint64_t done, uint64_t total);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The call that botella-convert is working on: its progress, its cancellation and its answer. */
#ifndef BOTELLA_IMPORT_JOB_H
#define BOTELLA_IMPORT_JOB_H

#include "base/op.h"
#include "import/args.h"
#include "import/machine.h"
#include "import/why.h"

struct job;

/* A disk that VMware sends as a whole. */
struct job_stream {
    uint64_t bytes;
    const char *uuid; /* as ddb.uuid */
    json_t *names;    /* of the descriptors whose data it has, the newest first; a new array */
};

/* For a .vmx file whose guest VMware's API controls (import/vsphere/pass.h). */
struct job_hooks {
    /* Adds what the file does not say. */
    void (*complete)(struct job *job, json_t *machine);
    /* Writes where the disk is read that the .vmx calls 'file'. */
    int (*locate)(struct job *job, const char *file, char *to, size_t size);
    /* Replaces source_check_idle(). */
    int (*check_idle)(struct job *job, json_t *machine, json_t *files);
    /* Copies a flat extent (import/merge.h) to a file of holes.  Returns 1 if it leaves that to
     * qemu-img. */
    int (*copy_flat)(struct job *job, const json_t *extent, const char *target);
    /* With the argument 'streams', these replace all access to the files of the disk at 'address',
     * such as scsi0:1.  A comparison that finds a difference returns -EILSEQ. */
    int (*describe_stream)(struct job *job, const char *address, struct job_stream *ret_stream);
    int (*copy_stream)(struct job *job, const char *address, const char *target, bool compares);
    /* Is called by job_check(). */
    int (*watch)(struct job *job);
};

struct job {
    struct op op;
    struct import_args args; /* those of 'op', or of the current pass of a move from vSphere */
    const struct job_hooks *hooks; /* may be NULL */
    void *hooks_data;
    char step[160];
    uint64_t step_bytes, reported_ms;
    struct why why;
};

bool job_is_cancelled(void);
/* Returns 0, or the reason to stop with job->why. */
int job_check(struct job *job) BOT_CHECK_RESULT;
/* Begins a step of 'bytes' (0: unknown). */
void job_step(struct job *job, uint64_t bytes, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void job_progress(struct job *job, double percent);

/* Calls botellad or a volume at the socket 'path'.  'args' are taken over.  'ret_result' may be
 * NULL. */
int job_call(const char *path, const char *verb, json_t *args, json_t **ret_result,
             struct why *why) BOT_CHECK_RESULT;

#endif

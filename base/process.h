/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Processes that outlive us.  A guest's QEMU is started by one botellad and found again by the next, so a process is
 * known by its number AND the time at which it started; a number alone may be somebody else's by now.  Signals go
 * through a pidfd, which cannot hit another process either.
 */
#ifndef BOTELLA_BASE_PROCESS_H
#define BOTELLA_BASE_PROCESS_H

#include "base/err.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct process {
    pid_t pid;
    uint64_t start_ticks;       /* field 22 of /proc/PID/stat */
    int pidfd;                  /* readable when the process has ended; -1: none */
};

#define PROCESS_NONE { 0, 0, -1 }
#define PROCESS_CGROUPS_MAX 8
#define PROCESS_FD_FIRST 3
#define PROCESS_FDS_MAX 256

struct process_options {
    char *const *argv;          /* argv[0] is the path of the program */
    const int *fds;             /* become descriptors PROCESS_FD_FIRST, +1,
        ... of the child; nothing else is inherited */
    size_t fd_count;
    int output;                 /* becomes standard output and error; -1: /dev/null */
    uid_t uid;                  /* 0: stay what we are */
    gid_t gid;
    const gid_t *groups;        /* supplementary groups, used with uid */
    size_t group_count;
    const int *cgroup_fds;      /* open cgroup.procs files that the child enters before it becomes the program */
    size_t cgroup_count;
    int ruleset;                /* of landlock(7), entered before the program runs; 0: none */
    const char *cpus;           /* "0-3,6": CPUs to run on; NULL or empty: all */
    bool keeps_oom_score;       /* else it gets 0: only what serves guests' storage shares botellad's protection */
    bool dies_with_caller;      /* it is killed when the calling thread ends, or this process is killed */
};

/* Occupies the lowest descriptors, which the kernel copies to every child, so that process_start() cannot wait for the
 * filesystem of a file that is opened later.  Call it before threads start. */
void process_reserve_fds(void);

/* From now on, process_start() in the calling thread does not wait while the program is loaded from the disk.  If that fails,
 * the child says so on its output and exits with one of these, as a shell does. */
void process_skip_exec_wait(void);
#define PROCESS_NOT_EXECUTABLE 126
#define PROCESS_NOT_FOUND 127

/* Starts a process in a session of its own, with default signals and no inherited descriptors.  Returns 0, or the error
 * (negative errno) with which it could not be started: also those that happen in the child. */
int process_start(const struct process_options *options, struct process *ret_process) BOT_CHECK_RESULT;

/* Whether this machine has any of 'cpus', which is as in process_options. */
bool process_has_cpus(const char *cpus);
/* Confines all threads of 'pid' to them.  Returns 0 or a negative errno. */
int process_pin(pid_t pid, const char *cpus) BOT_CHECK_RESULT;

/* Finds the process 'pid' that started at 'start_ticks'.  Returns 0, -ESRCH if it is not there any more (or a
 * zombie). */
int process_find(pid_t pid, uint64_t start_ticks, struct process *ret_process) BOT_CHECK_RESULT;

/* Reads when 'pid' started.  Returns 0, -ESRCH if there is none or it has ended and was not waited for. */
int process_start_ticks(pid_t pid, uint64_t *ret_ticks) BOT_CHECK_RESULT;

/* Sends 'signal'.  Returns 0, -ESRCH if it has ended, another negative errno. */
int process_signal(const struct process *process, int signal);

/* Whether it has ended.  If so and it was our child it is waited for, and '*ret_status' (may be NULL) gets its wait
 * status, or -1 if it was not our child. */
bool process_ended(struct process *process, int *ret_status);

/* Waits at most 'ms' for the end (blocking), then as process_ended(). */
bool process_wait(struct process *process, unsigned ms, int *ret_status);

/* Closes the pidfd; the process goes on. */
void process_forget(struct process *process);
/* Likewise, but it is waited for in the background, so that it leaves no zombie. */
void process_abandon(struct process *process);
/* Kills and abandons it.  Accepts PROCESS_NONE. */
void process_discard(struct process *process);

/* Runs 'argv' for at most 'limit_ms' and returns its standard output and error, at most 1 MiB, malloc()ed, in
 * '*ret_text'. Blocks.  Returns 0, BOT_EQEMU if it ended with another status than 0, -ETIMEDOUT, another negative
 * errno. */
int process_output(char *const *argv, uint32_t limit_ms, char **ret_text) BOT_CHECK_RESULT;

/* The same, whatever it ended with: '*ret_status' gets its wait status. */
int process_run(char *const *argv, uint32_t limit_ms, char **ret_text, int *ret_status) BOT_CHECK_RESULT;

/* Writes "signal 9" or "status 1" for a wait status as given by process_ended() into 'to'; returns 'to'. */
const char *process_status_text(int status, char *to, size_t size);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * botella-backup, the worker process.  botellad starts one for each call, so that a target that
 * hangs delays nothing else:
 *
 *      botellad --the call, on descriptor 3--> worker --progress, answer--> botellad
 *                                                `--snapshots and the like: botellad's socket
 *
 * SIGTERM cancels it.  It is killed if it does not exit soon after, and when botellad exits; what
 * must not be left behind then is in an undo record, which botellad carries out.
 *
 * Functions that return an int return 0, or a negative error with job->why.
 */
#ifndef BOTELLA_BACKUP_WORKER_JOB_H
#define BOTELLA_BACKUP_WORKER_JOB_H

#include "backup/find.h"
#include "backup/lock.h"
#include "base/op_serve.h"
#include "base/table.h"
#include "hypervisor/bin/survey.h"

/* The one call that this process carries out. */
struct backup_job {
    struct op op;
    /* What botellad knows, borrowed from the arguments: {host, host_uuid, run_dir, undo (the path
     * of the undo record), volumes (mounted here), cluster_volumes, conf_dir, state_dir, ca_host,
     * refusals?, targets?}.  See daemon/backup/backup_worker.c. */
    const json_t *context;
    struct bin_survey survey;
    struct target_error why;   /* explains the last error */
    struct rpc_client *client; /* to botellad; NULL until the first call */
    char activity[200];        /* see backup_job_activity() */
    uint64_t reported_ms;      /* when the progress of a store was last passed on */
    bool is_query;   /* its caller waits for an answer, so it does not wait for a target */
    bool has_waited; /* the last target was unreachable, so opening does not wait again */
};

/* A folder's lock with its guards (backup/lock.h). */
struct backup_claim {
    struct backup_lock *lock;
    int guard_fds[BACKUP_GUARDS_MAX]; /* -1: not held */
};

typedef int backup_handler(struct backup_job *job);

/* run.c, restore.c, zone.c */
backup_handler backup_run, backup_run_relayed, backup_restore, backup_restore_zone;
/* points.c */
backup_handler backup_list, backup_prune_all, backup_assign_all, backup_copy_all, backup_verify_all;

/* Waits a moment.  Fails if the job is cancelled. */
int backup_job_pause(struct backup_job *job, unsigned ms) BOT_CHECK_RESULT;

/* Returns an argument, or NULL. */
const char *backup_job_text(const struct backup_job *job, const char *key);
const char *backup_job_host(const struct backup_job *job);
/* Returns the query of the arguments "guest", "session" and "at". */
struct backup_query backup_job_query(const struct backup_job *job);

/* Names what is being done; the stores report their progress under this text. */
void backup_job_activity(struct backup_job *job, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Announces that the activity may report no progress for this long. */
void backup_job_wait(struct backup_job *job, uint64_t limit_ms);
/* Sets "ok" of 'report', and "error" and "error_number" from 'error' and job->why. */
void backup_job_outcome(const struct backup_job *job, json_t *report, int error);
/* Puts 'reports' (taken over) into the result as 'key', with the counts "ok" and "failed".  If any
 * has failed, the result is incomplete: "2 of 5 'what'; the first error", or the only one. */
void backup_job_summarize(struct backup_job *job, const char *key, json_t *reports,
                          const char *what);

/* Opens the target of the argument 'url_key' with the file of the argument 'credentials_key'. */
int backup_job_store(struct backup_job *job, const char *url_key, const char *credentials_key,
                     struct backup_store **ret_store) BOT_CHECK_RESULT;
/* Opens a target { url, credentials?, key_file? }, and does not wait if it is unreachable. */
int backup_job_store_at(struct backup_job *job, const json_t *access,
                        struct backup_store **ret_store) BOT_CHECK_RESULT;
/* Fails unless data of 'zone' (NULL: the cluster's configuration) may go to the target "to". */
int backup_job_admit(struct backup_job *job, const char *zone) BOT_CHECK_RESULT;
/* Returns the argument "lock_for" in seconds, or 0.  backup_job_store() refuses an invalid one. */
int64_t backup_job_lock_for(const struct backup_job *job);
/* Makes a point immutable for "lock_for", if given, and sets "locked_until_ms" of 'report'. */
int backup_job_lock_point(struct backup_job *job, struct backup_store *store,
                          struct backup_lock *lock, const char *folder, const char *id,
                          json_t *report) BOT_CHECK_RESULT;
/* How the job waits for a target.  'retry_for' is that option's value, or NULL. */
int backup_job_retry(struct backup_job *job, const char *retry_for,
                     struct target_retry *ret_retry) BOT_CHECK_RESULT;
/* Locks 'folder'.  'volume' (may be NULL) is that of its guest.  Release also after an error. */
int backup_job_claim(struct backup_job *job, struct backup_store *store, const char *folder,
                     const char *purpose, const struct volume_ref *volume,
                     struct backup_claim *ret_claim) BOT_CHECK_RESULT;
void backup_job_release(struct backup_claim *claim);

/* Runs 'program' (may be NULL) as the hook 'name', with job->op.result as its input and the members
 * job, target, session and state of that in its environment.  Its output goes into "hooks". */
int backup_job_hook(struct backup_job *job, const char *name, const char *program,
                    int64_t timeout_ms) BOT_CHECK_RESULT;

/* Calls botellad with 'args' (taken over).  'ret_result' may be NULL.  If the call is a task, its
 * progress is passed on, and it is cancelled with the job. */
int backup_job_call(struct backup_job *job, const char *call, json_t *args,
                    json_t **ret_result) BOT_CHECK_RESULT;
/* The same, repeated for a while if the guest is migrating or failing over. */
int backup_job_insist(struct backup_job *job, const char *call, json_t *args,
                      json_t **ret_result) BOT_CHECK_RESULT;
/* Likewise calls guest.resume, also through a move or a migration of the guest. */
int backup_job_resume(struct backup_job *job, json_t *args);
/* Returns all guests of the cluster, as guest.list does. */
int backup_job_guests(struct backup_job *job, json_t **ret_guests) BOT_CHECK_RESULT;

/* Durably records 'calls' (taken over), [[CALL, ARGS]...], for botellad to make once 'volume' (a
 * UUID) is mounted, should this process exit before backup_job_forget_undo(). */
int backup_job_record_undo(struct backup_job *job, const char *volume,
                           json_t *calls) BOT_CHECK_RESULT;
void backup_job_forget_undo(struct backup_job *job);
/* Leaves the record to botellad, and makes room for another. */
void backup_job_defer_undo(struct backup_job *job);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the files of the part "jobs" share.  The rules are in backup/jobs/. */
#ifndef BOTELLA_DAEMON_JOBS_PRIVATE_H
#define BOTELLA_DAEMON_JOBS_PRIVATE_H

#include "backup/jobs/plan.h"
#include "backup/jobs/protection.h"
#include "backup/jobs/record.h"
#include "daemon/backup/backup_worker.h"

#define GUESTS_SHOWN_MAX 4096

struct job_run;

/* The record of protection, and its file. */
struct kept_record {
    struct record record;
    char path[HOST_PATH_SIZE + 16];
    bool is_dirty;
    uint64_t stored_ms, expired_ms;
};

/* The looks that this host takes by itself. */
struct looks {
    json_t *tried;  /* URL: { ms, run_ms, keys } of the last one, or { doubted } */
    json_t *keyed;  /* URL: the digest of the keys with which its points have been judged */
    json_t *keying; /* the same for the look under way */
    bool is_busy;
    uint64_t checked_ms, checked_changes;
};

struct jobs {
    struct agent *agent;
    struct ledger ledger;
    char path[HOST_PATH_SIZE + 16];
    bool set_aside;      /* 'path' could not be read at the start */
    json_t *seen;        /* HOST: clock_now_ms() when it was last live */
    json_t *alarms;      /* for alarm_add_all() */
    json_t *protections; /* as in struct compare_input; computed with the alarms */
    uint64_t settled_ms; /* from when the ledger is taken to be up to date; 0: not known yet */
    uint64_t checked_ms, checked_changes; /* when the alarms were computed */
    json_t *unconfirmed; /* JOB: clock_now_ms() since when it has had such a guest */
    struct kept_record kept;
    struct looks looks;
    struct job_run *runs;
    struct job_plan starting; /* while the scheduler calls the dispatcher */
};

/* ---- part_jobs.c ---- */

int64_t jobs_now_ms(void);
/* Stores the ledger, and sends it to the other hosts. */
void jobs_changed(struct jobs *jobs);
/* The same for a command, whose answer waits for the disk.  Returns as writer_replace(). */
int jobs_commit(struct jobs *jobs) BOT_CHECK_RESULT;
/* Returns 'absent' for plan.h. */
json_t *jobs_absent(const struct jobs *jobs);

/* ---- jobs_guests.c; 'view' is from catalog_view() ---- */

/* Returns the field of the ledger that has the setting job_list_key(). */
const char *jobs_list_field(const json_t *settings);
/* Returns that field and "places" of a job for the list in 'settings'.  'known' has its places so
 * far.  A name that no single guest has yet is kept. */
json_t *jobs_resolve(const json_t *view, const json_t *settings, const json_t *known,
                     bool only_readable);
/* Resolves the names that the job still has, and notes where its guests are now. */
void jobs_update_guests(struct jobs *jobs, const char *name, const json_t *view);
/* The same for the jobs that still have a name that is a key of 'guests' (NULL: any name). */
void jobs_bind_names(void *arg, const json_t *guests);
/* Returns the settings with the guests' present names.  A deleted guest keeps its UUID. */
json_t *jobs_shown_settings(const json_t *job, const json_t *view);
/* Returns the SELECTOR of daemon/state/select.h. */
json_t *jobs_selector(const json_t *job);
/* Returns texts about what is probably a mistake in the job's selection. */
json_t *jobs_warnings(const struct jobs *jobs, const json_t *job, const json_t *view);

/* ---- jobs_view.c ---- */

/* Returns the one zone to which the job is confined; NULL: only managers know and run it. */
const char *jobs_zone(const json_t *job);
/* Returns the host that is to run the job, or NULL if none of its hosts is live. */
const char *jobs_runner(const struct jobs *jobs, const json_t *job, const json_t *absent);
/* Returns the job as job.list has it; 'with_guests': as job.show. */
json_t *jobs_describe(struct jobs *jobs, const char *name, const json_t *view, bool with_guests);
/* Returns the job's runs; those that were lost with their host are "interrupted". */
json_t *jobs_history(const struct jobs *jobs, const char *name);
/* Returns the last run that was not skipped and, if 'ended', has a verdict; or NULL. */
json_t *jobs_last_run(const struct jobs *jobs, const char *name, bool ended);
int64_t jobs_age_limit_ms(const struct jobs *jobs, const char *name);
/* Returns a guest's value in 'good' of ledger_good(), or NULL.  'place' is where the guest is if it
 * shares its UUID, and else NULL. */
const json_t *jobs_last_success(const json_t *good, const char *uuid, const json_t *place);
/* Returns the zone of a guest of 'view', or NULL if its volume is unknown. */
const char *jobs_zone_of(const json_t *view, const json_t *guest);
bool jobs_selects(const json_t *selector, const json_t *view, const json_t *guest);
/* Returns the set of the UUIDs of the job's guests whose backup is damaged or gone. */
json_t *jobs_lost_backups(struct jobs *jobs, const char *name);
/* Returns why what the job selects may not go to its target, or NULL. */
json_t *jobs_objection(const struct jobs *jobs, const json_t *job, const json_t *view);
void jobs_add_alarms(struct jobs *jobs, const char *name, const json_t *view, json_t *alarms);

/* ---- jobs_record.c ---- */

void jobs_record_open(struct jobs *jobs);
void jobs_record_tick(struct jobs *jobs);
void jobs_record_close(struct jobs *jobs);

/* ---- jobs_look.c ---- */

/* 'speaks': this host is the first live manager. */
void jobs_look_tick(struct jobs *jobs, const json_t *absent, bool speaks);
/* Has this host look at the target soon. */
void jobs_doubt_target(struct agent *agent, const char *url);

/* ---- jobs_verdict.c ---- */

struct verdicts;

/* Returns { URL: the file with its login, or null } of the named targets and the backup jobs. */
json_t *jobs_targets(const struct jobs *jobs);
/* Whether 'uuid' stands for the cluster's configuration. */
bool jobs_is_cluster(const struct jobs *jobs, const char *uuid);
/* Prepares the verdicts of one backup job, or (NULL) of all.  Returns NULL without memory. */
struct verdicts *verdicts_open(struct jobs *jobs, const json_t *view, const char *only_job);
void verdicts_close(struct verdicts *verdicts);
/* 'item' is from that one job's selection.  The verdict borrows from 'verdicts' and the record. */
struct protection verdicts_by_job(struct verdicts *verdicts, const json_t *item);
/* Returns the names of the guests that no enabled backup job selects. */
json_t *jobs_unscheduled(struct jobs *jobs, const json_t *view);

/* ---- jobs_calls.c ---- */

int jobs_add_verbs(struct jobs *jobs) BOT_CHECK_RESULT;
/* Returns the job that 'args' names; or answers the request and returns NULL. */
json_t *jobs_find(struct jobs *jobs, struct rpc_request *request, const json_t *args);

/* ---- jobs_run.c ---- */

void jobs_on_run(struct rpc_request *request, json_t *args, void *data);
void jobs_on_test(struct rpc_request *request, json_t *args, void *data);
void jobs_on_select(struct rpc_request *request, json_t *args, void *data);
/* Starts a scheduled run as a task of this host. */
void jobs_start(struct jobs *jobs, const char *name, struct job_plan plan);
/* Marks the runs that an earlier botellad of this host has left. */
void jobs_mark_interrupted(struct jobs *jobs);
/* Lets go of the runs in progress, whose workers the part "backup" is about to end. */
void jobs_detach_runs(struct jobs *jobs);

#endif

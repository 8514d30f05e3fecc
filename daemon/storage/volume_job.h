/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The tasks volume.create, volume.mount and volume.retire.  Each runs on a thread of a manager, and
 * gives the steps of storage/lun/step.h to the hosts.  Functions that return an int return 0, or a
 * negative error with job->op.why.
 */
#ifndef BOTELLA_DAEMON_STORAGE_VOLUME_JOB_H
#define BOTELLA_DAEMON_STORAGE_VOLUME_JOB_H

#include "base/op.h"
#include "daemon/storage/fanout.h"

#define VOLUME_STEP_CALL "lun.step"

struct volume_job {
    struct op op;
    int (*run)(struct volume_job *job);
    struct fanout fanout;
    bool has_all_features; /* a new volume may: volume_features_are_allowed() */
    json_t *common;        /* what each step gets */
    /* From volume_job_look():
     *      { self, hosts: [{ name, zones, up }], mounts: zone_mounts.h,
     *        volumes: { UUID: { label, zone, hosts: [those that are up and can read it],
     *                           others: [those that have it, but not so] } } } */
    json_t *view;
};

int volume_create(struct volume_job *job);
int volume_mount(struct volume_job *job);
int volume_retire(struct volume_job *job);

/* Whether every host of the cluster can mount a volume that has full-mirror.  On the loop. */
bool volume_features_are_allowed(struct agent *agent);

/* --- for these --- */

/* Reports progress.  Returns -ECANCELED if the task is cancelled. */
int volume_job_announce(struct volume_job *job, const char *text);
int volume_job_look(struct volume_job *job) BOT_CHECK_RESULT;
/* Returns the names of the zone's hosts that are 'up', or of those that are not. */
json_t *volume_job_hosts(const struct volume_job *job, const char *zone, bool up);
/* Refuses if no host can read a volume whose guests could use something in 'zone'. */
int volume_job_check_readable(struct volume_job *job, const char *zone) BOT_CHECK_RESULT;

/* Gives a step with 'more' (taken over; may be NULL) to all 'hosts' at once.  The first failure is
 * returned.  '*ret_calls' (optional) gets the calls as in fanout.h, whatever the outcome. */
int volume_job_steps(struct volume_job *job, const json_t *hosts, const char *step, json_t *more,
                     json_t **ret_calls);
/* The same for one host; '*ret_result' is optional. */
int volume_job_step(struct volume_job *job, const char *host, const char *step, json_t *more,
                    json_t **ret_result) BOT_CHECK_RESULT;
/* Calls a verb with 'args' (taken over) as the task's caller. */
int volume_job_verb(struct volume_job *job, const char *verb, json_t *args,
                    json_t **ret_result) BOT_CHECK_RESULT;

#endif

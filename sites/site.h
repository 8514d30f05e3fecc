/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Replication to a second site, in the worker botella-backup:
 *
 *      guest -> snapshot -> changed blocks -> link -> replica's files -> snapshot, "a point"
 *                      send.c                             receive.c
 *
 * A replica is a folder outside vms/, so no command can start, copy or back up files that a cycle
 * has half written.  role.c turns it into a guest, and a guest into a replica.
 *
 * Functions that return an int return 0, or a negative error with job->why.
 */
#ifndef BOTELLA_SITES_SITE_H
#define BOTELLA_SITES_SITE_H

#include "backup/worker/job.h"
#include "sites/pairing.h"

/* The other site, as one job of the worker sees it. */
struct site {
    struct backup_job *job;
    struct site_pairing pairing;
    struct volume_refs volumes; /* of its zone, that are mounted here */
    const char *name;           /* this cluster's name for the other one */
    bool starts_here;           /* load balancing does not choose the hosts of its guests */
};

/* Sets job->why, and returns 'error'. */
#define site_fail(site, error, ...) backup_fail(&(site)->job->why, error, __VA_ARGS__)

/* Call this once for a job.  It narrows the job's volumes to those of the pairing. */
static inline struct site
site_enter(struct backup_job *job, const json_t *pairing)
{
    free(job->op.volumes.items);
    job->op.volumes = volume_refs_decode(json_object_get(pairing, "volumes"));

    return (struct site){
        .job = job,
        .pairing = site_pairing_decode(pairing),
        .volumes = job->op.volumes,
        .name = json_str(pairing, "name"),
    };
}

/* The same, for the pairing in the job's arguments. */
static inline struct site
site_of(struct backup_job *job)
{
    return site_enter(job, json_object_get(job->op.args, "pairing"));
}

/* Returns the directory of the daemons' sockets, which botellad gives to every job. */
static inline const char *
site_run_dir(const struct site *site)
{
    return json_str(site->job->context, "run_dir");
}

/* send.c, serve.c, watch.c */
backup_handler site_sync, site_serve, site_watch;
/* witness.c */
backup_handler site_witness_read, site_witness_write;
/* verdict.c */
backup_handler site_ask_verdicts;
/* manage.c */
backup_handler site_pair, site_list_replicas, site_remove, site_demote_named;
/* failover.c, switchover.c, rehearsal.c */
backup_handler site_failover, site_switchover, site_failback, site_test, site_drill;

#endif

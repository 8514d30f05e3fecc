/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The call guest.delete: the steps of bin/delete.h on threads, and the run record between them.
 *
 *      lock, plan -> take the record -> check, move the files -> release it -> commit, unlock
 */
#include "base/json_member.h"
#include "base/log.h"
#include "base/text.h"
#include "hypervisor/bin/delete.h"
#include "hypervisor/conf/guest_lock.h"
#include "hypervisor/guest_files.h"
#include "hypervisor/guest_priv.h"
#include "hypervisor/guest_rpc_priv.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct job {
    atomic_uint references; /* the request, and each work */
    struct rpc_request *request;
    struct guest_host *host;
    bool dry_run;
    int lost; /* the error of an abandoned work, which may still write the members below */

    struct guest_lock *lock;
    struct guest_deletion deletion;
    int error;
};

static void
job_put(void *arg)
{
    struct job *job = arg;
    if (--job->references)
        return;
    guest_unlock_soon(job->lock);
    guest_delete_clear(&job->deletion);
    free(job);
}

/* Runs 'work' on a thread, and then 'done' on the loop; at once if no thread can be started. */
static void
begin(struct job *job, void (*work)(void *arg), void (*done)(void *arg, int error))
{
    job->references++;
    int error = guest_host_work_alone(job->host, job->deletion.volume, work, done, job_put, job);
    if (error) {
        job->references--;
        done(job, error);
    }
}

static struct guest *
guest_of(const struct job *job)
{
    struct guest *guest = guest_find(job->host, job->deletion.name);
    return guest && !strcmp(guest_volume(guest), job->deletion.volume) ? guest : NULL;
}

/* Ends the request, and drops its reference to 'job'. */
static void
answer(struct job *job)
{
    const struct guest_deletion *deletion = &job->deletion;
    if (job->lost)
        rpc_request_error(job->request, job->lost, "guest %s: volume %s became unavailable",
                          deletion->name, deletion->volume);
    else if (job->error)
        rpc_request_error(job->request, job->error, "guest %s: %s", deletion->name, deletion->why);
    else
        rpc_request_result(job->request, json_incref(deletion->result));
    job_put(job);
}

static void
commit(void *arg)
{
    struct job *job = arg;
    job->error = guest_delete_commit(&job->deletion);
    guest_unlock(job->lock);
    job->lock = NULL;
}

static void
on_committed(void *arg, int error)
{
    struct job *job = arg;
    const struct guest_deletion *deletion = &job->deletion;
    const struct guest_host_config *config = &job->host->config;
    struct guest *guest = guest_of(job);
    job->lost = error;

    if (guest && guest_is_down(guest))
        guest_forget(guest);

    if (!error && !job->error && config->ops && config->ops->deleted)
        config->ops->deleted(config->context, deletion->volume, deletion->name, deletion->uuid,
                             rpc_args_text(deletion->result, "bin"));
    answer(job);
}

/* 'arg' is NULL if the request has been answered already. */
static void
on_released(void *arg, int error, const struct run_record_state *state, const char *why)
{
    struct job *job = arg;
    (void)state;
    if (error)
        log_warn("a run record was not released after a deletion: %s", why);
    if (!job)
        return;

    if (job->error)
        answer(job);
    else
        begin(job, commit, on_committed);
}

static void
move_files(void *arg)
{
    struct job *job = arg;
    job->error = guest_delete_files(&job->deletion);
}

/* Gives the run record back.  Every failure while it is held comes here too. */
static void
on_moved(void *arg, int error)
{
    struct job *job = arg;
    struct guest *guest = guest_of(job);
    job->lost = error;
    if (error) {
        answer(job);
        job = NULL;
    }

    if (guest)
        guest_give_record(guest, on_released, job);
    else
        on_released(job, 0, NULL, "");
}

/* After an error the volume still protects the files, and moving them says so. */
static void
on_unwanted(void *arg, int error, const struct run_record_state *state, const char *why)
{
    (void)error, (void)state, (void)why;
    begin(arg, move_files, on_moved);
}

static void
check(void *arg)
{
    struct job *job = arg;
    job->error = guest_delete_check(&job->deletion);
}

/* A refusal leaves the guest's desired state as it is. */
static void
on_checked(void *arg, int error)
{
    struct job *job = arg;
    struct guest *guest = guest_of(job);
    if (error)
        on_moved(job, error);
    else if (!guest)
        on_moved(job, -ENODEV);
    else if (job->error)
        on_moved(job, 0);
    else
        guest_unwant_record(guest, on_unwanted, job);
}

static void
on_taken(void *arg, int error, const struct run_record_state *state, const char *why)
{
    struct job *job = arg;
    struct guest *guest = guest_of(job);

    if (error) {
        job->error = bin_fail(job->deletion.why, error, "%s%s%s", why,
                              state->owner[0] ? ", by host " : "", state->owner);
        answer(job);
    } else if (!guest) {
        on_moved(job, -ENODEV);
    } else if (!guest_is_down(guest)) { /* it is migrating to this host */
        job->error = bin_fail(job->deletion.why, BOT_ERUNNING, "%s", bot_strerror(BOT_ERUNNING));
        on_moved(job, 0);
    } else {
        begin(job, check, on_checked);
    }
}

static void
plan(void *arg)
{
    struct job *job = arg;
    struct guest_deletion *deletion = &job->deletion;

    if (!job->dry_run) {
        job->error = guest_lock(deletion->volume, deletion->name, &job->lock, deletion->why,
                                sizeof deletion->why);
        /* A full volume may have no room for the lock, and a deletion is the way to make room. */
        if (job->error && job->error != -ENOSPC)
            return;
    }

    job->error = guest_delete_plan(deletion);
    if (!job->error && job->dry_run)
        job->error = guest_delete_check(deletion);
}

static void
on_planned(void *arg, int error)
{
    struct job *job = arg;
    job->lost = error;
    if (job->dry_run) {
        answer(job);
        return;
    }

    struct guest *guest = guest_of(job);
    if (guest)
        guest->editing = false;
    else if (!error)
        job->lost = -ENODEV;

    if (!guest || job->lost || job->error)
        answer(job);
    else
        guest_take_record(guest, on_taken, job);
}

json_t *
guest_host_survey(const struct guest_host *host)
{
    const struct guest_host_config *config = &host->config;
    if (config->ops && config->ops->survey)
        return config->ops->survey(config->context);

    json_t *volumes = json_array();
    for (const struct guest_volume *volume = host->volumes; volume; volume = volume->next)
        json_array_append_new(volumes, json_pack("{s:s, s:s}", "label", volume->mountpoint,
                                                 "mount_point", volume->mountpoint));
    return json_pack("{s:o}", "volumes", volumes);
}

static int
check_guest(struct guest *guest, const json_t *args, char why[BIN_WHY_SIZE])
{
    if (json_flag(args, "all") && json_flag(args, "keep_disks"))
        return bin_fail(why, -EINVAL, "\"all\" and \"keep_disks\" exclude each other");

    int error = BOT_ERUNNING;
    if (guest_is_down(guest)) {
        error = guest_check_idle(guest, why, BIN_WHY_SIZE);
        if (error)
            return error;
        error = guest_reload(guest, why, BIN_WHY_SIZE);
    }

    const char *uuid = rpc_args_text(args, "uuid");
    if (!error && uuid && strcasecmp(uuid, guest_conf(guest)->uuid))
        error = bin_fail(why, BOT_EREFUSED, "its UUID is not %.36s", uuid);

    if (error)
        bin_fail(why, error, "guest %s: %s", guest_name(guest), *why ? why : bot_strerror(error));
    return error;
}

/* Fills in what is to be deleted, and how. */
static void
describe_deletion(const struct guest_host *host, const struct guest *guest, const json_t *args,
                  struct guest_deletion *deletion)
{
    deletion->survey = survey_decode(guest_host_survey(host));
    text_copy(deletion->volume, guest_volume(guest));
    text_copy(deletion->name, guest_name(guest));
    text_copy(deletion->uuid, guest_conf(guest)->uuid);

    if (json_flag(args, "all"))
        deletion->what = GUEST_DELETE_ALL;
    else if (json_flag(args, "keep_disks"))
        deletion->what = GUEST_DELETE_CONF;
    else
        deletion->what = GUEST_DELETE_DISKS;
    deletion->purge = json_flag(args, "purge");
    deletion->hold = json_flag(args, "hold");
}

void
guest_rpc_delete(struct rpc_request *request, json_t *args, void *host)
{
    char why[BIN_WHY_SIZE] = "";
    struct guest *guest = guest_rpc_guest(request, args, host);
    if (!guest)
        return;
    int error = check_guest(guest, args, why);
    if (error) {
        rpc_request_error(request, error, "%s", why);
        return;
    }

    struct job *job = calloc(1, sizeof *job);
    if (!job) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }
    job->references = 1;
    job->request = request;
    job->host = host;
    job->dry_run = json_flag(args, "dry_run");
    describe_deletion(host, guest, args, &job->deletion);

    guest->editing = !job->dry_run; /* it does not start here while the lock is awaited */
    begin(job, plan, on_planned);
}

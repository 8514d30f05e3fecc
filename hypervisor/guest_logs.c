/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/guest_logs.h"

#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/guest_priv.h"
#include "hypervisor/host/console.h"
#include "hypervisor/host/logs.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

struct job {
    struct launch_ticket ticket; /* id 0: no launch waits */
    char folder[GUEST_PATH_SIZE], name[GUEST_NAME_SIZE], zone[GUEST_NAME_SIZE], uuid[40];
    char path[GUEST_PATH_SIZE * 2];
    int console, qemu, error;
    off_t offset;
};

static const char *
path_of(struct job *job, const char *kind)
{
    snprintf(job->path, sizeof job->path, "%s/%s.%s.log", job->folder, job->name, kind);
    return job->path;
}

static int
open_log(struct job *job, const char *kind)
{
    int fd = open(path_of(job, kind), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        job->error = -errno;
    return fd;
}

static void
open_work(void *arg)
{
    struct job *job = arg;
    int error = logs_claim(job->folder, job->name, job->uuid, job->zone);
    if (error)
        log_warn("guest %s: its logs may include those of an earlier guest of that name: %s",
                 job->name, bot_strerror(error));
    job->console = open_log(job, "console");
    job->qemu = open_log(job, "qemu");
    job->offset = job->qemu < 0 ? 0 : lseek(job->qemu, 0, SEEK_END);
}

static void
trim_work(void *arg)
{
    const char *path = path_of(arg, "console");
    int error = console_log_trim(path, CONSOLE_LOG_BYTES);
    if (error && error != -ENOENT)
        log_warn("%s cannot be shortened: %s", path, bot_strerror(error));
}

static void
discard_work(void *arg)
{
    (void)unlink(path_of(arg, "console"));
    (void)unlink(path_of(arg, "qemu"));
}

static void
remove_work(void *arg)
{
    const struct job *job = arg;
    logs_remove(job->folder, job->name);
}

static void
drop(void *arg)
{
    struct job *job = arg;
    scope_close(&job->console);
    scope_close(&job->qemu);
    free(job);
}

/* The steps up to the start of QEMU do not wait, so they can borrow the descriptors. */
static void
done(void *arg)
{
    struct job *job = arg;
    struct guest *guest = job->ticket.id ? launch_guest(&job->ticket) : NULL;
    job->ticket.host->log_jobs--;
    if (guest) {
        guest->launch.console_log = job->console;
        guest->launch.qemu_log = job->qemu;
        guest->log_offset = job->offset;
        launch_done(guest, job->error);
    }
    drop(job);
}

static struct job *
job_new(struct guest_host *host, const char *name)
{
    struct job *job = malloc(sizeof *job);
    if (!job)
        return NULL;
    *job = (struct job){ .ticket.host = host, .console = -1, .qemu = -1 };
    text_copy(job->folder, host->log_directory);
    text_copy(job->name, name);
    return job;
}

/* Accepts NULL.  Without a thread, as at exit, a launch fails and other jobs are done at once. */
static void
submit(struct job *job, void (*work)(void *arg))
{
    if (!job)
        return;
    struct guest_host *host = job->ticket.host;
    host->log_jobs++;
    if (host->closing || worker_submit(host->log_worker, work, done, drop, job)) {
        if (job->ticket.id)
            job->error = -ECANCELED;
        else
            work(job);
        done(job);
    }
}

int
launch_open_logs(struct guest *guest)
{
    char zone[GUEST_NAME_SIZE];
    struct job *job = job_new(guest->host, guest->name);
    if (!job)
        return -ENOMEM;
    text_copy(job->uuid, guest->resolved->conf.uuid);
    text_copy(job->zone, guest_paths_zone(guest->volume, zone));
    job->ticket = launch_wait(guest);
    launch_may_abandon(guest, 0, NULL);
    submit(job, open_work);
    return 0;
}

void
guest_logs_trim(const struct guest *guest)
{
    submit(job_new(guest->host, guest->name), trim_work);
}

void
guest_logs_discard(const struct guest *guest)
{
    submit(job_new(guest->host, guest->name), discard_work);
}

void
guest_logs_remove(struct guest_host *host, const char *name)
{
    submit(job_new(host, name), remove_work);
}

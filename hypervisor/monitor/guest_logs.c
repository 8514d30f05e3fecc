/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/monitor/guest_logs.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/guest_priv.h"
#include "hypervisor/host/console.h"
#include "hypervisor/host/logs.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define LOOK_MS 2000
#define BACKLOG_MAX 1024

/* One piece of work for the host's log thread. */
struct job {
    struct launch_ticket ticket; /* id 0: no launch waits */
    char folder[GUEST_PATH_SIZE], name[GUEST_NAME_SIZE], zone[GUEST_NAME_SIZE], uuid[40];
    char path[GUEST_PATH_SIZE * 2]; /* the buffer of path_of() */
    int console, qemu;              /* the logs that open_work() has opened; else -1 */
    int error;
    bool empty;                    /* both were empty then */
    char program[GUEST_PATH_SIZE]; /* QEMU */
    json_t *links;                 /* that it has read or changed */
    struct log_view view;
    struct log_look *look;
};

/* The wait for a job of guest_logs_look(), which may end before the job does. */
struct log_look {
    struct log_query query;
    struct log_look **handle; /* NULL: nobody waits */
    qb_loop_t *loop;
    qb_loop_timer_handle timer;
    atomic_uint owners; /* the job and the handle */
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
    if (fd < 0) {
        log_warn("guest %s runs without the log %s: %m", job->name, job->path);
        fd = open("/dev/null", O_WRONLY | O_APPEND | O_CLOEXEC);
    }
    if (fd < 0)
        job->error = -errno;
    return fd;
}

static ino_t
inode_of(const char *path)
{
    struct stat st;
    return stat(path, &st) ? 0 : st.st_ino;
}

static void
find_inodes(struct job *job)
{
    job->view.inodes[0] = inode_of(job->program);
    job->view.inodes[1] = inode_of(path_of(job, "console"));
    job->view.inodes[2] = inode_of(path_of(job, "qemu"));
}

static void
look_work(void *arg)
{
    struct job *job = arg;
    const struct log_query *query = &job->look->query;
    struct log_view *view = &job->view;
    CLEANUP_CLOSE int fd = open(path_of(job, query->console ? "console" : "qemu"),
                                O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NOATIME);
    view->tail = calloc(1, query->max + 1);
    view->end = fd < 0 ? 0 : lseek(fd, 0, SEEK_END);
    if (fd >= 0 && view->tail) {
        off_t from = MAX_OF(query->from, view->end - (off_t)query->max);
        ssize_t size = pread(fd, view->tail, query->max, from);
        view->size = size > 0 ? (size_t)size : 0;
    }

    find_inodes(job);
}

static void
open_work(void *arg)
{
    struct job *job = arg;
    int error = logs_claim(job->folder, job->links, job->name, job->uuid, job->zone);
    if (error)
        log_warn("guest %s: its logs may include those of an earlier guest of that name: %s",
                 job->name, bot_strerror(error));

    job->console = open_log(job, "console");
    job->qemu = open_log(job, "qemu");
    job->view.end = job->qemu < 0 ? 0 : lseek(job->qemu, 0, SEEK_END);
    job->empty = !job->error && job->view.end == 0 && lseek(job->console, 0, SEEK_END) == 0;
    find_inodes(job);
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
    logs_remove(job->folder, job->links, job->name);
}

static void
release(struct log_look *look)
{
    if (look && atomic_fetch_sub(&look->owners, 1) == 1)
        free(look);
}

void
guest_logs_cancel(struct log_look **handle)
{
    struct log_look *look = *handle;
    if (!look)
        return;

    if (look->timer)
        (void)qb_loop_timer_del(look->loop, look->timer);
    *handle = NULL;
    look->handle = NULL;
    release(look);
}

static void
conclude(struct log_look *look, struct log_view *view)
{
    const struct log_query query = look->query;
    guest_logs_cancel(look->handle);
    query.done(query.arg, view);
}

static void
on_late(void *data)
{
    struct log_look *look = data;
    look->timer = 0;
    conclude(look, NULL);
}

static void
drop(void *arg)
{
    struct job *job = arg;
    scope_close(&job->console);
    scope_close(&job->qemu);
    release(job->look);
    json_decref(job->links);
    free(job->view.tail);
    free(job);
}

/* The steps up to the start of QEMU do not wait, so they can borrow the descriptors. */
static void
done(void *arg)
{
    struct job *job = arg;
    struct guest *guest = job->ticket.id ? launch_guest(&job->ticket) : NULL;
    job->ticket.host->log_jobs--;
    json_object_update(job->ticket.host->log_links, job->links);

    if (job->look && job->look->handle)
        conclude(job->look, job->view.tail ? &job->view : NULL);
    if (guest) {
        guest->launch.console_log = job->console;
        guest->launch.qemu_log = job->qemu;
        guest->log_offset = job->view.end;
        guest->launch.logs_were_empty = job->empty;
        memcpy(guest->launch.inodes, job->view.inodes, sizeof job->view.inodes);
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

    *job = (struct job){ .ticket.host = host, .console = -1, .qemu = -1, .links = json_object() };
    text_copy(job->program, host->qemu);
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
    if (!host->closing && worker_submit(host->log_worker, work, done, drop, job) == 0)
        return;

    if (job->ticket.id)
        job->error = -ECANCELED;
    else
        work(job);
    done(job);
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

void
guest_logs_look(struct guest_host *host, const struct log_query *query, struct log_look **handle)
{
    struct log_look *look = host->log_jobs < BACKLOG_MAX ? malloc(sizeof *look) : NULL;
    struct job *job = look ? job_new(host, query->guest) : NULL;
    if (!job) {
        free(look);
        query->done(query->arg, NULL);
        return;
    }

    *look = (struct log_look){ .query = *query, .handle = handle, .loop = host->loop, .owners = 2 };
    job->look = look;
    *handle = look;
    (void)qb_loop_timer_add(host->loop, QB_LOOP_LOW, LOOK_MS * NS_PER_MS, look, on_late,
                            &look->timer);
    submit(job, look_work);
}

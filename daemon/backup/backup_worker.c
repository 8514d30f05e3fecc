/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/backup/backup_worker.h"

#include "base/clock.h"
#include "base/scope.h"
#include "daemon/inventory/inventory.h"
#include "hypervisor/guest_restore.h"
#include "hypervisor/host/process.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#define PROGRAM "botella-backup"
#define CANCEL_GRACE_MS 10000
#define REAP_MS 100

struct child {
    struct child *next;
    struct backup_workers *workers;
    struct rpc_request *request; /* NULL once it is answered */
    json_t *args;
    struct process process;
    struct rpc_conn *conn;
    qb_loop_timer_handle timer;
    bool cancelled;
    char record[40]; /* the name of its undo record */
};

struct backup_workers {
    struct agent *agent;
    backup_observer *observe;
    struct backup_undo *undo;
    struct child *children;
    bool closing;
};

static bool
record_in_use(void *arg, const char *name)
{
    const struct backup_workers *workers = arg;
    for (const struct child *child = workers->children; child; child = child->next)
        if (child->request && strncmp(name, child->record, strlen(child->record)) == 0)
            return true;
    return false;
}

static void
free_child(struct child *child)
{
    struct child **link = &child->workers->children;
    while (*link != child)
        link = &(*link)->next;
    *link = child->next;
    agent_timer_stop(child->workers->agent, &child->timer);
    process_forget(&child->process);
    json_decref(child->args);
    free(child);
}

/* A process that hangs in the kernel, on a mounted share, exits long after it was killed. */
static void
reap(void *data)
{
    struct child *child = data;
    child->timer = 0;
    if (!child->conn && process_ended(&child->process, NULL))
        free_child(child);
    else
        agent_timer(child->workers->agent, &child->timer, REAP_MS, reap, child);
}

static void
on_closed(void *data, int error)
{
    struct child *child = data;
    (void)error;
    child->conn = NULL;
}

struct settling {
    struct rpc_request *request;
    json_t *result;
};

static void
on_settled(void *arg)
{
    struct settling *settling = arg;
    rpc_request_result(settling->request, settling->result);
    free(settling);
}

/* Guests may have been restored: the next command must see them. */
static void
answer_settled(struct agent *agent, struct rpc_request *request, json_t *result)
{
    struct settling *settling = malloc(sizeof *settling);
    if (!settling) {
        rpc_request_result(request, result);
        return;
    }
    *settling = (struct settling){ request, result };
    inventory_settle(agent->inventory, NULL, on_settled, settling);
}

static void
ignore_answer(void *data, const struct rpc_answer *answer)
{
    (void)data, (void)answer;
}

/* A job raises an alarm if its newest backup of a guest is damaged. */
static void
tell_jobs(const struct child *child, const struct rpc_request *request, const json_t *result)
{
    bool verified = strcmp(rpc_request_verb(request), "backup.verify") == 0;
    if (!verified && strcmp(rpc_request_verb(request), "backup.list") != 0)
        return;
    rpc_verbs_call(child->workers->agent->verbs, "job.points",
                   json_pack("{s:O*, s:O*, s:b}", "from", json_object_get(child->args, "from"),
                             "points", json_object_get(result, "points"), "verified", verified),
                   rpc_request_peer(request), &(struct rpc_callback){ .done = ignore_answer },
                   NULL);
}

static void
on_answer(void *data, const struct rpc_answer *answer)
{
    struct child *child = data;
    struct backup_workers *workers = child->workers;
    struct rpc_request *request = child->request;
    bool died = answer->error == BOT_EUNKNOWN;
    child->request = NULL;
    rpc_request_on_gone(request, NULL, NULL);
    if (!workers->closing && !answer->error)
        tell_jobs(child, request, answer->result);
    if (workers->closing)
        rpc_request_error(request, -ECANCELED, "botellad is stopping");
    else if (died && child->cancelled)
        rpc_request_error(request, -ECANCELED, "cancelled");
    else if (died)
        rpc_request_error(request, -EIO, PROGRAM " was killed or has crashed: %s", answer->message);
    else if (answer->error)
        rpc_request_error(request, answer->error, "%s", answer->message);
    else if (strstr(rpc_request_verb(request), ".restore"))
        answer_settled(workers->agent, request, json_incref(answer->result));
    else
        rpc_request_result(request, json_incref(answer->result));
    if (workers->closing)
        return;
    backup_undo_look(workers->undo);
    agent_timer(workers->agent, &child->timer, REAP_MS, reap, child);
}

static void
on_progress(void *data, json_t *progress)
{
    struct child *child = data;
    child->workers->observe(child->workers->agent, child->args, progress);
    rpc_request_progress(child->request, json_incref(progress));
}

static void
kill_child(void *data)
{
    struct child *child = data;
    struct rpc_conn *conn = child->conn;
    child->timer = 0;
    child->conn = NULL;
    process_signal(&child->process, SIGKILL);
    rpc_conn_close(conn);
}

static void
on_cancel(void *data)
{
    struct child *child = data;
    if (child->cancelled)
        return;
    child->cancelled = true;
    process_signal(&child->process, SIGTERM);
    agent_timer(child->workers->agent, &child->timer, CANCEL_GRACE_MS, kill_child, child);
}

static int
start_child(struct child *child, char *program)
{
    char *const argv[] = { program, NULL };
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair))
        return -errno;
    const struct process_options options = {
        .argv = argv, .fds = &pair[1], .fd_count = 1, .output = STDERR_FILENO
    };
    const struct rpc_conn_config config = {
        .loop = child->workers->agent->loop, .fd = pair[0], .closed = on_closed, .data = child
    };
    int error = fcntl(pair[0], F_SETFL, O_NONBLOCK) ? -errno
                                                    : process_start(&options, &child->process);
    close(pair[1]);
    if (!error)
        error = rpc_conn_open(&config, &child->conn);
    if (error)
        close(pair[0]);
    return error;
}

static json_t *
context_of(const struct child *child)
{
    struct agent *agent = child->workers->agent;
    json_t *volumes = json_array();
    for (const struct volume *volume = agent->volumes ? volumes_first(agent->volumes) : NULL;
         volume; volume = volume->next)
        if (volume->known && !volume->lost && !volume->read_only)
            json_array_append_new(volumes,
                                  json_pack("{s:s, s:s, s:s, s:s, s:I}", "label", volume->label,
                                            "uuid", volume->uuid, "zone", volume->zone,
                                            "mount_point", volume->mount_point, "total_bytes",
                                            (json_int_t)volume->total_bytes));
    return json_pack("{s:s, s:s, s:s, s:o, s:o, s:o}", "host", agent->host.name, "host_uuid",
                     agent->host.uuid, "run_dir", agent->host.run_dir, "undo",
                     json_sprintf("%s/%s", backup_undo_directory(child->workers->undo),
                                  child->record),
                     "volumes", volumes, "cluster_volumes", inventory_volumes(agent->inventory));
}

static unsigned
count_running(const struct backup_workers *workers)
{
    unsigned count = 0;
    for (const struct child *child = workers->children; child; child = child->next)
        count += child->request != NULL;
    return count;
}

void
backup_worker_handle(struct rpc_request *request, json_t *args, void *data)
{
    struct backup_workers *workers = data;
    char program[PATH_MAX];
    if (count_running(workers) >= BACKUP_WORKERS_MAX) {
        rpc_request_error(request, -EBUSY,
                          "host %s has reached the limit of %d backup commands at a time",
                          workers->agent->host.name, BACKUP_WORKERS_MAX);
        return;
    }
    struct child *child = malloc(sizeof *child);
    if (!child) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }
    *child = (struct child){ workers->children, workers, request, json_copy(args), PROCESS_NONE };
    workers->children = child;
    snprintf(child->record, sizeof child->record, "%016llx", (unsigned long long)clock_wall_ns());
    json_object_set_new(child->args, "context", context_of(child));
    guest_restore_program(program);
    const struct rpc_callback callback = { on_answer, on_progress, child };
    int error = start_child(child, program);
    if (!error)
        error = rpc_conn_call(child->conn, rpc_request_verb(request), json_incref(child->args), 0,
                              &callback);
    if (!error) {
        rpc_request_on_gone(request, on_cancel, child);
        rpc_request_progress(request, json_pack("{s:{}}", "begun"));
        return;
    }
    rpc_request_error(request, error, "cannot start %s: %s", program, bot_strerror(error));
    child->request = NULL;
    if (!child->process.pid) {
        free_child(child);
        return;
    }
    kill_child(child);
    reap(child);
}

int
backup_workers_open(struct agent *agent, backup_observer *observe,
                    struct backup_workers **ret_workers)
{
    struct backup_workers *workers = malloc(sizeof *workers);
    if (workers)
        *workers = (struct backup_workers){ agent, observe,
                                            backup_undo_open(agent, record_in_use, workers) };
    if (!workers || !workers->undo) {
        free(workers);
        return -ENOMEM;
    }
    *ret_workers = workers;
    return 0;
}

void
backup_workers_close(struct backup_workers *workers)
{
    workers->closing = true;
    for (struct child *child = workers->children, *next; child; child = next) {
        next = child->next;
        agent_timer_stop(workers->agent, &child->timer);
        kill_child(child);
        free_child(child);
    }
    backup_undo_close(workers->undo);
    free(workers);
}

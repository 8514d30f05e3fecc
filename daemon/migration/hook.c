/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * This host's maintenance hook, or upgrade.sh for a call with an "action".  It may restart botellad
 * or the host, so its state is in files:
 *
 *      STATE_DIR/maintenance-hook.id       the rolling maintenance that it was last started for
 *      STATE_DIR/maintenance-hook.status   its exit status, written by the shell around it
 *      RUN_DIR/maintenance-hook.pid        that shell; missing after a reboot
 */
#include "daemon/migration/private.h"

#include "base/file.h"
#include "base/helper.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/writer.h"
#include "daemon/inventory/inventory.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define STATUS_REBOOT 194 /* the hook has begun a reboot; no signal or common tool gives this */
#define STATUS_SIGNALS 128
#define PATH_SIZE (HOST_PATH_SIZE + 40)

struct paths {
    char program[PATH_MAX], id[PATH_SIZE], status[PATH_SIZE], pid[PATH_SIZE], log[PATH_SIZE];
};

/* A call, and what a thread reads for it from the system disk. */
struct query {
    struct migration_part *part;
    struct rpc_request *request;
    bool may_start, was_running;
    unsigned starts; /* part->hook_starts before the read */
    struct paths paths;
    bool was_started; /* for 'id' */
    long status;
    struct stat program;
    int program_error;
    char action[16];     /* empty: the administrator's hook */
    char last_line[300]; /* of its log */
    char id[];
};

static void
find_paths(const struct host *host, struct paths *paths)
{
    host_path(host->conf_dir, "maintenance-hook", paths->program, PATH_SIZE);
    host_path(host->state_dir, "maintenance-hook.id", paths->id, PATH_SIZE);
    host_path(host->state_dir, "maintenance-hook.status", paths->status, PATH_SIZE);
    host_path(host->run_dir, "maintenance-hook.pid", paths->pid, PATH_SIZE);
    host_path(host->state_dir, "maintenance-hook.log", paths->log, PATH_SIZE);
}

/* Returns its text, or NULL. */
static char *
read_small(const char *path)
{
    char *text;
    size_t size;
    return file_read(path, 8192, &text, &size) ? NULL : text;
}

static bool
is_running(struct migration_part *part, const struct paths *paths)
{
    CLEANUP_FREE char *text = read_small(paths->pid);
    struct process process = PROCESS_NONE;
    char *rest;
    if (part->starting)
        return true;
    if (part->hook.pidfd >= 0 && process_ended(&part->hook, NULL))
        process_forget(&part->hook);
    pid_t pid = text ? (pid_t)strtol(text, &rest, 10) : 0;
    if (pid <= 0 || process_find(pid, strtoull(rest, NULL, 10), &process))
        return false;
    process_forget(&process);
    return true;
}

static void
read_last_line(struct query *query)
{
    FILE *log = fopen(query->paths.log, "re");
    while (log && fgets(query->last_line, sizeof query->last_line, log))
        query->last_line[strcspn(query->last_line, "\n")] = '\0';
    if (log)
        fclose(log);
}

static bool
needs_empty_host(const struct query *query)
{
    return strcmp(query->action, "check") != 0 && strcmp(query->action, "install") != 0;
}

bool
hook_reboot_is_pending(const struct host *host)
{
    char path[PATH_SIZE];
    return !access(host_path(host->run_dir, "reboot-required", path, sizeof path), F_OK) ||
           !access(host_path(host->run_dir, "../reboot-required", path, sizeof path), F_OK);
}

static int
read_state(void *arg)
{
    struct query *query = arg;
    const struct paths *paths = &query->paths;
    CLEANUP_FREE char *id = read_small(paths->id), *status = read_small(paths->status);
    query->was_started = id && strcmp(id, query->id) == 0;
    query->status = status && *status ? strtol(status, NULL, 10) : STATUS_SIGNALS;
    if (query->action[0] && query->status)
        read_last_line(query);
    if (stat(paths->program, &query->program) || access(paths->program, X_OK))
        query->program_error = -errno;
    return 0;
}

static void
answer(struct rpc_request *request, const char *state)
{
    rpc_request_result(request, json_pack("{s:s}", "state", state));
}

static void
answer_ended(const struct query *query)
{
    struct rpc_request *request = query->request;
    bool rebooted = access(query->paths.pid, F_OK) != 0;
    long status = query->status;
    if (!query->was_started)
        answer(request, "none");
    else if (!status || (rebooted && status >= STATUS_SIGNALS && needs_empty_host(query)))
        rpc_request_result(request, json_pack("{s:s, s:b}", "state", "done", "reboot_pending",
                                              hook_reboot_is_pending(&query->part->agent->host)));
    else if (status == STATUS_REBOOT)
        answer(request, "reboot");
    else if (query->action[0])
        rpc_request_error(request, BOT_EPEER, "%s; see %s",
                          status >= STATUS_SIGNALS ? "the work was interrupted" : query->last_line,
                          query->paths.log);
    else
        rpc_request_error(request, BOT_EPEER, "its maintenance hook has failed (%s %ld); see %s",
                          status >= STATUS_SIGNALS ? "killed, status" : "exit status", status,
                          query->paths.log);
}

static int
start(struct migration_part *part, struct query *query)
{
    static char shell[] = "/bin/sh", option[] = "-c",
                script[] = "s=$1 l=$2; shift 2; \"$@\" >\"$l\" 2>&1; echo $? >\"$s\"; sync \"$s\"";
    struct agent *agent = part->agent;
    struct paths *paths = &query->paths;
    bool is_ours = query->action[0];
    char text[64], *const fixed[] = { shell,
                                      option,
                                      script,
                                      shell,
                                      paths->status,
                                      paths->log,
                                      paths->program,
                                      is_ours ? query->action : agent->host.name,
                                      is_ours ? agent->host.run_dir : NULL };
    struct volume *volumes = is_ours && agent->volumes ? volumes_first(agent->volumes) : NULL;
    size_t count = ARRAY_SIZE(fixed);
    for (const struct volume *volume = volumes; volume; volume = volume->next)
        count++;
    CLEANUP_FREE char **argv = calloc(count + 1, sizeof *argv);
    if (!argv)
        return -ENOMEM;
    for (char **next = mempcpy(argv, fixed, sizeof fixed); volumes; volumes = volumes->next)
        if (volumes->known && !volumes->lost)
            *next++ = volumes->label;
    int error = process_start(&(struct process_options){ .argv = argv, .output = -1 }, &part->hook);
    if (error)
        return error;
    snprintf(text, sizeof text, "%d %" PRIu64 "\n", (int)part->hook.pid, part->hook.start_ticks);
    return file_replace(paths->pid, text, strlen(text), 0600);
}

static void
on_recorded(void *arg, int error, const char *why)
{
    CLEANUP_FREE struct query *query = arg;
    struct migration_part *part = query->part;
    struct rpc_request *request = part->starting;
    (void)why;
    part->starting = NULL;
    if (!error)
        error = start(part, query);
    if (error)
        rpc_request_error(request, error, "cannot start %s: %s", query->paths.program,
                          bot_strerror(error));
    else
        answer(request, "running");
}

/* Takes 'query' over. */
static void
record_and_start(struct query *query)
{
    const struct paths *paths = &query->paths;
    uint64_t mark = writer_mark();
    int error = file_replace(paths->pid, "", 0, 0600);
    if (!error)
        error = writer_replace(paths->status, "", 0600, WRITER_PROMISED);
    if (!error)
        error = writer_replace(paths->id, query->id, 0600, WRITER_PROMISED);
    if (error)
        on_recorded(query, error, NULL);
    else
        writer_wait(mark, writer_mark(), on_recorded, query);
}

static bool
is_empty_and_closed(struct agent *agent)
{
    const struct inventory_host *self = inventory_table_host(inventory_table(agent->inventory),
                                                             agent->host.name);
    const char *key;
    json_t *guest;
    if (!self || !self->reported.maintenance)
        return false;
    json_object_foreach(self->reported.guests, key, guest)
        if (json_is_true(json_object_get(guest, "held")))
            return false;
    return true;
}

static void
on_read(void *arg, const struct rpc_answer *outcome)
{
    CLEANUP_FREE struct query *query = arg;
    struct migration_part *part = query->part;
    struct rpc_request *request = query->request;
    const struct stat *st = &query->program;
    if (outcome->error) {
        rpc_request_error(request, outcome->error, "%s", outcome->message);
    } else if (query->was_running || query->starts != part->hook_starts) {
        answer(request, "running");
    } else if (query->was_started || !query->may_start) {
        answer_ended(query);
    } else if (needs_empty_host(query) && !is_empty_and_closed(part->agent)) {
        rpc_request_error(request, BOT_EREFUSED, "host %s has guests, or is not in maintenance",
                          part->agent->host.name);
    } else if (query->program_error) {
        rpc_request_error(request, BOT_EREFUSED, "cannot run %s: %s", query->paths.program,
                          bot_strerror(query->program_error));
    } else if (!query->action[0] &&
               ((st->st_uid && st->st_uid != geteuid()) || st->st_mode & (S_IWGRP | S_IWOTH))) {
        rpc_request_error(request, BOT_EREFUSED, "%s must be owned and writable only by root",
                          query->paths.program);
    } else {
        part->starting = request;
        part->hook_starts++;
        record_and_start(query);
        query = NULL;
    }
}

static void
begin(struct migration_part *part, struct rpc_request *request, const json_t *args, bool may_start)
{
    const char *id = json_text(args, "id"), *action = rpc_args_text(args, "action");
    struct query *query = malloc(sizeof *query + strlen(id) + 1);
    if (!query) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }
    *query = (struct query){ part, request, may_start, .starts = part->hook_starts };
    memcpy(query->id, id, strlen(id) + 1);
    find_paths(&part->agent->host, &query->paths);
    if (action && *action) {
        snprintf(query->action, sizeof query->action, "%s", action);
        helper_path(HELPER_UPGRADE, query->paths.program);
    }
    query->was_running = is_running(part, &query->paths);
    const struct run_config config = {
        query,
        on_read,
        request,
        .thread = { read_state, .drop = free },
    };
    if (query->was_running)
        on_read(query, &(struct rpc_answer){ 0 });
    else
        (void)run_start(&part->hook_reads, &config);
}

void
hook_on_status(struct rpc_request *request, json_t *args, void *part)
{
    begin(part, request, args, false);
}

void
hook_on_run(struct rpc_request *request, json_t *args, void *part)
{
    begin(part, request, args, true);
}

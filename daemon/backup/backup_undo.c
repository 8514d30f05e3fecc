/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Carries out the undo records that killed workers have left, one at a time.  A record is
 *
 *      {"volume": UUID, "calls": [[CALL, ARGS]...]}
 *
 * Its calls are made in order.  The answer to the last one decides whether the record is tried
 * again, except that a call which is refused as busy ends the attempt at once.
 */
#include "daemon/backup/backup_worker.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/json_member.h"
#include "base/log.h"
#include "base/runner.h"
#include "base/scope.h"
#include "base/text.h"
#include "base/writer.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#define LOOK_MS 2000
#define RETRY_MS 30000
#define TRIES_MAX 120
/* If there is nothing to undo, a call that the worker had begun may yet take effect. */
#define TRIES_IF_ABSENT 3

struct backup_undo {
    struct agent *agent; /* NULL: closed while a call was in progress */
    bool (*in_use)(void *arg, const char *name);
    void *arg;
    char directory[HOST_PATH_SIZE + 16];
    qb_loop_timer_handle timer;
    json_t *attempts; /* by record: {"tries", "due_ms"} */
    struct runner scans;
    bool waiting; /* another scan is needed */

    json_t *record; /* being carried out; NULL: none */
    char name[NAME_MAX + 1];
    size_t step;
};

static void call_next(struct backup_undo *undo);

static void
conclude(struct backup_undo *undo, const struct rpc_answer *answer)
{
    json_int_t tries = json_number(json_object_get(undo->attempts, undo->name), "tries") + 1;
    char path[PATH_MAX];
    bool is_absent = answer->error == -ENOENT || answer->error == -EEXIST;

    if (answer->error && tries < (is_absent ? TRIES_IF_ABSENT : TRIES_MAX)) {
        json_object_set_new(undo->attempts, undo->name,
                            json_pack("{s:I, s:I}", "tries", tries, "due_ms",
                                      (json_int_t)clock_now_ms() + RETRY_MS));
    } else {
        if (answer->error && !is_absent)
            log_warn("cannot clean up after an interrupted backup: %s", answer->message);
        snprintf(path, sizeof path, "%s/%s", undo->directory, undo->name);
        writer_remove(path, WRITER_UNSYNCED);
        json_object_del(undo->attempts, undo->name);
    }

    json_decref(undo->record);
    undo->record = NULL;
    backup_undo_look(undo);
}

static void
on_called(void *data, const struct rpc_answer *answer)
{
    struct backup_undo *undo = data;
    if (!undo->agent) {
        json_decref(undo->record);
        free(undo);
        return;
    }
    if (answer->error == -EBUSY) {
        conclude(undo, answer);
        return;
    }

    undo->step++;
    if (undo->step < json_array_size(json_object_get(undo->record, "calls")))
        call_next(undo);
    else
        conclude(undo, answer);
}

static void
call_next(struct backup_undo *undo)
{
    const struct rpc_callback callback = { .done = on_called, .data = undo };
    struct rpc_peer self = { .kind = RPC_PEER_LOCAL, .uid = geteuid(), .user = "botellad" };
    const char *call;
    json_t *args;

    text_copy(self.host, undo->agent->host.name);
    if (json_unpack(json_array_get(json_object_get(undo->record, "calls"), undo->step), "[s, o]",
                    &call, &args))
        conclude(undo, &(struct rpc_answer){ -ENOENT, "invalid record", NULL });
    else
        rpc_verbs_call(undo->agent->client_verbs, call, json_copy(args), &self, &callback, NULL);
}

/* A search for a record to carry out.  Its thread uses 'undo' only through steps on the loop. */
struct scan {
    struct backup_undo *undo;
    char directory[HOST_PATH_SIZE + 16], name[NAME_MAX + 1], path[PATH_MAX];
    json_t *record;
};

static int
check_due(struct run *run, void *arg)
{
    const struct scan *scan = arg;
    struct backup_undo *undo = scan->undo;
    long long due_ms = json_number(json_object_get(undo->attempts, scan->name), "due_ms");
    (void)run;

    if (undo->in_use(undo->arg, scan->name))
        return -EBUSY;
    undo->waiting = true;
    bool is_being_removed = writer_is_pending(scan->path);
    return is_being_removed || due_ms > (long long)clock_now_ms() ? -EAGAIN : 0;
}

static int
check_volume(struct run *run, void *arg)
{
    const struct scan *scan = arg;
    struct volumes *volumes = scan->undo->agent->volumes;
    const char *uuid = json_str(scan->record, "volume");
    const struct volume *volume = volumes ? volumes_find(volumes, uuid) : NULL;
    (void)run;
    return volume && !volume->lost ? 0 : -EAGAIN;
}

/* A record is read only after its worker has gone, which may have changed or removed it. */
static int
find_record(void *arg)
{
    struct scan *scan = arg;
    DIR *directory = opendir(scan->directory);
    if (!directory)
        return 0;

    while (!scan->record) {
        const struct dirent *entry = readdir(directory);
        if (!entry)
            break;

        text_copy(scan->name, entry->d_name);
        snprintf(scan->path, sizeof scan->path, "%s/%s", scan->directory, entry->d_name);
        if (scan->name[0] == '.' || run_on_loop(check_due, scan) || access(scan->path, F_OK))
            continue;

        /* A record that cannot be parsed becomes an empty one, which call_next() gives up on. */
        scan->record = json_load_file(scan->path, 0, NULL);
        if (!scan->record)
            scan->record = json_object();
        else if (run_on_loop(check_volume, scan))
            json_decrefp(&scan->record);
    }

    closedir(directory);
    return 0;
}

static void
drop_scan(void *arg)
{
    struct scan *scan = arg;
    json_decref(scan->record);
    free(scan);
}

static void look(void *data);

static void
on_scanned(void *arg, const struct rpc_answer *outcome)
{
    struct scan *scan = arg;
    struct backup_undo *undo = scan->undo;
    undo->record = json_incref(scan->record);
    undo->step = 0;
    text_copy(undo->name, scan->name);
    drop_scan(scan);

    if (undo->record)
        call_next(undo);
    else if ((undo->waiting || outcome->error) && !undo->timer)
        agent_timer(undo->agent, &undo->timer, LOOK_MS, look, undo);
}

static void
look(void *data)
{
    struct backup_undo *undo = data;
    undo->timer = 0;
    if (undo->record)
        return;

    struct scan *scan = undo->scans.count ? NULL : calloc(1, sizeof *scan);
    if (!scan) {
        agent_timer(undo->agent, &undo->timer, LOOK_MS, look, undo);
        return;
    }

    const struct run_config config = {
        .arg = scan,
        .done = on_scanned,
        .thread = { find_record, .drop = drop_scan },
    };
    scan->undo = undo;
    text_copy(scan->directory, undo->directory);
    undo->waiting = false;
    (void)run_start(&undo->scans, &config);
}

void
backup_undo_look(struct backup_undo *undo)
{
    agent_timer(undo->agent, &undo->timer, 1, look, undo);
}

struct backup_undo *
backup_undo_open(struct agent *agent, bool (*in_use)(void *arg, const char *name), void *arg)
{
    struct backup_undo *undo = malloc(sizeof *undo);
    if (!undo)
        return NULL;

    *undo = (struct backup_undo){
        .agent = agent,
        .in_use = in_use,
        .arg = arg,
        .attempts = json_object(),
    };
    undo->scans.loop = agent->loop;
    host_path(agent->host.state_dir, "backup-undo", undo->directory, sizeof undo->directory);
    (void)!file_make_folder(undo->directory, 0700); /* a worker reports that it is missing */
    backup_undo_look(undo);
    return undo;
}

void
backup_undo_close(struct backup_undo *undo)
{
    agent_timer_stop(undo->agent, &undo->timer);
    runner_stop(&undo->scans);
    json_decref(undo->attempts);
    undo->agent = NULL;
    if (!undo->record)
        free(undo);
}

const char *
backup_undo_directory(const struct backup_undo *undo)
{
    return undo->directory;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/import/watches.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/writer.h"
#include "daemon/import/batches.h"
#include "daemon/notices/notices.h"
#include "import/machine.h"

#include <errno.h>
#include <stdlib.h>

#define FILE_NAME "import-watches.json"
#define ROUND_MS 60000
#define FAILURES_MAX 10 /* in a row, after which an alarm says that nothing is watched */
#define GRACE_MS 60000

static const char *
path_of(const struct watches *watches, char to[HOST_PATH_SIZE + 32])
{
    return host_path(watches->agent->host.state_dir, FILE_NAME, to, HOST_PATH_SIZE + 32);
}

static void
store(const struct watches *watches)
{
    json_auto_t *all = json_array();
    char path[HOST_PATH_SIZE + 32];

    for (const struct import_watch *watch = watches->first; watch; watch = watch->next)
        json_array_append(all, watch->args);
    CLEANUP_FREE char *text = json_dumps(all, 0);
    if (text)
        writer_replace(path_of(watches, path), text, 0600, WRITER_SYNCED);
}

/* A watch that exists keeps its turn, so that a series of commands cannot put that off. */
static void
put(struct watches *watches, json_t *args, uint64_t delay_ms)
{
    struct import_watch **link = &watches->first;

    while (*link &&
           !(json_same((*link)->args, args, "source") && json_same((*link)->args, args, "volume")))
        link = &(*link)->next;
    if (!*link) {
        *link = calloc(1, sizeof **link);
        if (!*link)
            return;
        (*link)->due_ms = clock_now_ms() + delay_ms;
    }

    json_decref((*link)->args);
    (*link)->args = json_incref(args);
    (*link)->failures = 0;
}

static void
drop(struct watches *watches, struct import_watch *watch)
{
    struct import_watch **link = &watches->first;

    while (*link != watch)
        link = &(*link)->next;
    *link = watch->next;
    json_decref(watch->args);
    free(watch);
}

void
watches_open(struct watches *watches, struct agent *agent)
{
    char path[HOST_PATH_SIZE + 32];
    json_t *args;
    size_t i;

    *watches = (struct watches){
        .agent = agent,
        .runner = { agent->loop, 1, "watches of snapshots" },
    };
    json_auto_t *stored = json_load_file(path_of(watches, path), 0, NULL);
    json_array_foreach(stored, i, args)
        put(watches, args, ROUND_MS / 6);
}

void
watches_close(struct watches *watches)
{
    runner_stop(&watches->runner);
    while (watches->first)
        drop(watches, watches->first);
}

void
watches_add(struct watches *watches, const json_t *args, const char *volume)
{
    json_auto_t *own = json_pack("{s:s, s:s}", "source", json_str(args, "source"), "volume",
                                 volume);

    member_set_text(own, "credentials", json_str(args, "credentials"));
    member_set_text(own, "fingerprint", json_str(args, "fingerprint"));
    put(watches, own, ROUND_MS);
    watches->may_grow = true;
    store(watches);
}

static void
count_failure(struct watches *watches, struct import_watch *watch, const char *message)
{
    struct why why;

    if (++watch->failures != FAILURES_MAX)
        return;

    why_set(&why,
            "the datastores of its snapshots cannot be watched: %s; check their free space, "
            "and end the move with --cutover or --abandon",
            message);
    notices_add_import(watches->agent, json_str(watch->args, "source"), why.text);
}

static void
on_progress(void *arg, json_t *progress)
{
    struct watches *watches = arg;

    watches->has_acted |= member_is(progress, "state", "unfinished");
}

static void
on_done(void *arg, const struct rpc_answer *outcome)
{
    struct watches *watches = arg;
    struct import_watch *watch = watches->current;

    watches->current = NULL;
    if (watches->runner.stopped)
        return;

    if (watches->has_acted) {
        notices_add_import(watches->agent, json_str(watch->args, "source"), outcome->message);
    } else if (outcome->error) {
        count_failure(watches, watch, outcome->message);
    } else if (member_number(outcome->result, "watched") || watches->may_grow) {
        watch->failures = 0;
    } else {
        drop(watches, watch);
        store(watches);
    }
}

static void
look_at(struct watches *watches, struct import_watch *watch)
{
    const struct agent *agent = watches->agent;
    const char *name = json_str(watch->args, "volume");
    const struct volume *volume = agent->volumes ? volumes_find(agent->volumes, name) : NULL;
    json_auto_t *args = json_copy(watch->args);
    struct why why;

    if (!volume || !volume->known || volume->lost) {
        count_failure(watches, watch, "the volume with their journals is not mounted here");
        return;
    }
    if (batches_prepare(agent, args, false, &why)) {
        count_failure(watches, watch, why.text);
        return;
    }
    member_set_text(args, "mount_point", volume->mount_point);
    member_set_text(args, "socket", volume->path);

    const struct run_config config = {
        .arg = watches,
        .done = on_done,
        .observe = on_progress,
        .idle_ms = RUN_TASK_IDLE_MS,
        .process = { HELPER_CONVERT, "watch", args, .quiet = true, .watches_socket = true,
                     .grace_ms = GRACE_MS },
    };
    watches->current = watch;
    watches->has_acted = false;
    (void)run_start(&watches->runner, &config);
}

void
watches_tick(struct watches *watches, bool has_batches)
{
    struct import_watch *oldest = watches->first;

    watches->may_grow |= has_batches;
    for (struct import_watch *watch = watches->first; watch; watch = watch->next)
        if (watch->due_ms < oldest->due_ms)
            oldest = watch;
    if (watches->current || !oldest || clock_now_ms() < oldest->due_ms)
        return;

    oldest->due_ms = clock_now_ms() + ROUND_MS;
    watches->may_grow = has_batches;
    look_at(watches, oldest);
}

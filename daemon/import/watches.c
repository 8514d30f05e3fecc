/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/import/watches.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/writer.h"
#include "daemon/import/batches.h"
#include "daemon/notices/notices.h"
#include "import/machine.h"

#include <errno.h>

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
    CLEANUP_FREE char *text = json_dumps(watches->entries, 0);
    char path[HOST_PATH_SIZE + 32];

    if (text)
        writer_replace(path_of(watches, path), text, 0600, WRITER_SYNCED);
}

void
watches_open(struct watches *watches, struct agent *agent)
{
    char path[HOST_PATH_SIZE + 32];

    *watches = (struct watches){
        .agent = agent,
        .runner = { agent->loop, 1, "watches of snapshots" },
        .due_ms = clock_now_ms() + ROUND_MS / 6,
    };
    json_auto_t *stored = json_load_file(path_of(watches, path), 0, NULL);
    watches->entries = json_is_array(stored) ? json_incref(stored) : json_array();
    watches->next = json_array_size(watches->entries);
}

void
watches_close(struct watches *watches)
{
    runner_stop(&watches->runner);
    json_decrefp(&watches->entries);
}

static void
drop(struct watches *watches, const json_t *entry)
{
    for (size_t i = json_array_size(watches->entries); i-- > 0;) {
        const json_t *other = json_array_get(watches->entries, i);
        if (json_same(other, entry, "source") && json_same(other, entry, "volume")) {
            json_array_remove(watches->entries, i);
            watches->next -= i < watches->next;
        }
    }
}

void
watches_add(struct watches *watches, const json_t *args, const char *volume)
{
    json_t *entry = json_pack("{s:s, s:s}", "source", json_str(args, "source"), "volume", volume);

    member_set_text(entry, "credentials", json_str(args, "credentials"));
    member_set_text(entry, "fingerprint", json_str(args, "fingerprint"));
    drop(watches, entry);
    json_array_insert_new(watches->entries, 0, entry);
    watches->next++; /* its first turn is in the next round */
    watches->may_grow = true;
    store(watches);
}

static void
count_failure(struct watches *watches, json_t *entry, const char *message)
{
    uint64_t failures = member_number(entry, "failures") + 1;
    struct why why;

    member_set_number(entry, "failures", failures);
    if (failures != FAILURES_MAX)
        return;

    why_set(&why,
            "the datastores of its snapshots cannot be watched: %s; check their free space, "
            "and end the move with --cutover or --abandon",
            message);
    notices_add_import(watches->agent, json_str(entry, "source"), why.text);
}

static void
on_progress(void *arg, json_t *progress)
{
    struct watches *watches = arg;

    if (member_is(progress, "state", "unfinished"))
        member_set_flag(watches->current, "has_acted", true);
}

static void
on_done(void *arg, const struct rpc_answer *outcome)
{
    struct watches *watches = arg;
    json_auto_t *entry = watches->current;
    bool has_acted = json_flag(entry, "has_acted");

    watches->current = NULL;
    json_object_del(entry, "has_acted");
    if (watches->runner.stopped)
        return;

    if (has_acted) {
        notices_add_import(watches->agent, json_str(entry, "source"), outcome->message);
    } else if (outcome->error) {
        count_failure(watches, entry, outcome->message);
    } else if (member_number(outcome->result, "watched") || watches->may_grow) {
        json_object_del(entry, "failures");
    } else {
        drop(watches, entry);
        store(watches);
    }
}

static void
look_at(struct watches *watches, json_t *entry)
{
    const struct agent *agent = watches->agent;
    const struct volume *volume = agent->volumes
                                      ? volumes_find(agent->volumes, json_str(entry, "volume"))
                                      : NULL;
    json_auto_t *args = json_copy(entry);
    struct why why;

    if (!volume || !volume->known || volume->lost) {
        count_failure(watches, entry, "the volume with their journals is not mounted here");
        return;
    }
    if (batches_prepare(agent, args, false, &why)) {
        count_failure(watches, entry, why.text);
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
    watches->current = json_incref(entry);
    (void)run_start(&watches->runner, &config);
}

void
watches_tick(struct watches *watches, bool has_batches)
{
    watches->may_grow |= has_batches;
    if (watches->current)
        return;

    if (watches->next >= json_array_size(watches->entries) && clock_now_ms() >= watches->due_ms) {
        watches->next = 0;
        watches->due_ms = clock_now_ms() + ROUND_MS;
    }
    json_t *entry = json_array_get(watches->entries, watches->next);
    if (!entry)
        return;

    watches->next++;
    watches->may_grow = has_batches;
    look_at(watches, entry);
}

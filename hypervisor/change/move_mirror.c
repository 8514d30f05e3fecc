/* SPDX-License-Identifier: GPL-2.0-or-later */
/* QEMU's mirror jobs of a move.  They wait to be dismissed, so a restarted botellad finds them. */
#include "hypervisor/change/move.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/table.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define SETTLE_MS 60000 /* for the last writes, and for a job to end */
#define SETTLE_POLL_MS 2

/*
 * A raw image has no backing file, so "top" copies all of it.  With "full", QEMU first zeroes the
 * target.  QEMU 7.2 does not wait for a guest write that is in flight when the zeroing ends, and
 * can overwrite it with older data (tests/devices/test-mirror-race.sh).
 */
#define MIRROR_SYNC "top"
#define MIRROR_COPY_MODE "write-blocking"

static const char *
job_id(unsigned i, char to[CHANGE_ID_SIZE])
{
    snprintf(to, CHANGE_ID_SIZE, "move-%u", i);
    return to;
}

static int
list_nodes(struct change *change, json_t **ret_nodes)
{
    return change_qmp(change, "query-named-block-nodes", json_pack("{s:b}", "flat", true),
                      ret_nodes);
}

/* The node of the copy.  O_DIRECT cannot write the end of a file of any size. */
static json_t *
copy_node(struct change *change, const struct move *move, unsigned i, bool readonly, bool discard)
{
    char path[CHANGE_PATH_SIZE], name[CHANGE_ID_SIZE];
    struct stat st;
    if (!move_item_path(change, move, i, true, path) || stat(path, &st))
        return NULL;
    json_t *node = qemu_raw_node("file", change_next_node(move->items[i].node, name), path,
                                 change->aio, readonly, discard);
    if (st.st_size % 4096) {
        json_object_del(node, "cache");
        json_object_del(json_object_get(node, "file"), "cache");
    }
    return node;
}

static int
start_job(struct change *change, const struct move *move, unsigned i, uint64_t bandwidth)
{
    const struct move_item *item = &move->items[i];
    char id[CHANGE_ID_SIZE], target[CHANGE_ID_SIZE], root[CHANGE_ID_SIZE];
    snprintf(root, sizeof root, "%s", item->node);
    int error = item->disk >= 0 ? change_root_node(change, (unsigned)item->disk, root) : 0;
    /* Without discard, QEMU would write out every hole. */
    if (!error)
        error = change_qmp(change, "blockdev-add", copy_node(change, move, i, false, true), NULL);
    if (error)
        return error;
    json_t *job = json_pack("{s:s, s:s, s:s, s:s, s:s, s:I, s:b}", "job-id", job_id(i, id),
                            "device", root, "target", change_next_node(item->node, target), "sync",
                            MIRROR_SYNC, "copy-mode", MIRROR_COPY_MODE, "speed",
                            (json_int_t)bandwidth, "auto-dismiss", false);
    if (strcmp(root, item->node) != 0) /* the disk's limits stay above it */
        json_object_set_new(job, "replaces", json_string(item->node));
    return change_qmp(change, "blockdev-mirror", job, NULL);
}

int
move_mirror_start(struct change *change, const struct move *move, uint64_t bandwidth)
{
    unsigned disks = 0;
    int error = 0;
    for (unsigned i = 0; i < move->count; i++)
        disks += move->items[i].node[0] && move->items[i].disk >= 0;
    for (unsigned i = 0; !error && i < move->count; i++)
        if (move->items[i].node[0])
            error = start_job(change, move, i, disks ? bandwidth / disks : bandwidth);
    return error;
}

/* Returns how many jobs are not in step yet, or an error.  Adds up their progress. */
static int
count_behind(struct change *change, const struct move *move, bool exactly, double *ret_share)
{
    CLEANUP_JSON json_t *jobs = NULL;
    long long done = 0, all = 0;
    int behind = 0, error = change_qmp(change, "query-block-jobs", NULL, &jobs);
    for (unsigned i = 0; !error && i < move->count; i++) {
        char id[CHANGE_ID_SIZE];
        if (!move->items[i].node[0])
            continue;
        const json_t *job = change_find(jobs, "device", job_id(i, id));
        const char *why = rpc_args_text(job, "error");
        if (!job || strcmp(json_text(job, "status"), "concluded") == 0)
            return change_fail(change, BOT_EQEMU, "copying %s to volume %s failed: %s",
                               move->items[i].file, move->to, why ? why : "the job was cancelled");
        done += json_number(job, "offset");
        all += json_number(job, "len");
        behind += strcmp(json_text(job, "status"), "ready") != 0 ||
                  (exactly && json_number(job, "offset") != json_number(job, "len"));
    }
    *ret_share = all > 0 ? (double)done / (double)all : 0;
    return error ? error : behind;
}

int
move_mirror_wait(struct change *change, const struct move *move, struct move_meter *meter,
                 bool exactly)
{
    uint64_t until_ms = array_time_ms() + SETTLE_MS;
    uint64_t left = meter->total > meter->done ? meter->total - meter->done : 0;
    for (;;) {
        double share = 0;
        int behind = count_behind(change, move, exactly, &share);
        if (behind <= 0)
            return behind;
        int error = move_tell(change, move, meter, (uint64_t)((double)left * share));
        if (error)
            return error;
        if (exactly && array_time_ms() > until_ms)
            return change_fail(change, -ETIMEDOUT, "volume %s does not keep up", move->to);
        clock_sleep_ms(exactly ? SETTLE_POLL_MS : CHANGE_POLL_MS);
    }
}

/* Has all jobs complete or cancel, and returns them once they have concluded. */
static int
conclude(struct change *change, const struct move *move, bool pivot, json_t **ret_jobs)
{
    uint64_t until_ms = array_time_ms() + SETTLE_MS;
    for (bool asked = false;; asked = true) {
        CLEANUP_JSON json_t *jobs = NULL;
        unsigned busy = 0;
        int error = change_qmp(change, "query-jobs", NULL, &jobs);
        for (unsigned i = 0; !error && i < move->count; i++) {
            char id[CHANGE_ID_SIZE];
            const json_t *job = change_find(jobs, "id", job_id(i, id));
            if (!job || strcmp(json_text(job, "status"), "concluded") == 0)
                continue;
            busy++;
            if (!asked)
                (void)change_qmp_try(change, pivot ? "job-complete" : "job-cancel",
                                     json_pack("{s:s}", "id", id));
        }
        if (error || !busy) {
            *ret_jobs = json_incref(jobs);
            return error;
        }
        if (array_time_ms() > until_ms)
            return change_fail(change, -ETIMEDOUT, "QEMU does not finish its mirror jobs");
        clock_sleep_ms(SETTLE_POLL_MS);
    }
}

static int
kill_step(struct change *change, void *arg)
{
    struct guest *guest = change_guest(change);
    (void)arg;
    if (guest)
        guest_kill(guest);
    return 0;
}

/* The copy has been opened for the mirror; now it gets the options of the original. */
static void
adopt_copy(struct change *change, const struct move *move, unsigned i, const json_t *nodes)
{
    const struct move_item *item = &move->items[i];
    const json_t *original = change_find(nodes, "node-name", item->node);
    bool discard = item->disk >= 0 && change->running.conf.disks[item->disk].discard;
    if (!original)
        return;
    json_t *node = copy_node(change, move, i, json_is_true(json_object_get(original, "ro")),
                             discard);
    if (change_qmp_try(change, "blockdev-reopen", json_pack("{s:[o]}", "options", node)))
        log_warn("guest %s: %s has discard = yes until its next start", change->name, item->file);
}

int
move_mirror_end(struct change *change, const struct move *move, bool pivot)
{
    CLEANUP_JSON json_t *jobs = NULL;
    CLEANUP_JSON json_t *nodes = NULL;
    int error = conclude(change, move, pivot, &jobs);
    if (!error)
        error = list_nodes(change, &nodes);
    for (unsigned i = 0; !error && i < move->count; i++) {
        char id[CHANGE_ID_SIZE], copy[CHANGE_ID_SIZE];
        const char *node = move->items[i].node;
        const json_t *job = change_find(jobs, "id", job_id(i, id));
        if (!*node || (pivot && !job))
            continue;
        if (pivot && rpc_args_text(job, "error")) {
            /* The copies are in force and complete, but this QEMU would write to an original. */
            (void)change_call(change, kill_step, NULL);
            return change_fail(change, BOT_EQEMU,
                               "QEMU could not switch to the copy of %s (%s), and is restarted",
                               move->items[i].file, json_text(job, "error"));
        }
        if (pivot)
            adopt_copy(change, move, i, nodes);
        (void)change_qmp_try(change, "blockdev-del",
                             json_pack("{s:s}", "node-name",
                                       pivot ? node : change_next_node(node, copy)));
        snprintf(copy, sizeof copy, "%.20s" CHANGE_FILE_NODE, node);
        if (pivot && change_find(nodes, "node-name", copy))
            (void)change_qmp_try(change, "blockdev-del", json_pack("{s:s}", "node-name", copy));
        if (job)
            error = change_qmp(change, "job-dismiss", json_pack("{s:s}", "id", id), NULL);
    }
    return error;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * botella volume probe: finds out by trying what a LUN can do.
 *
 * It writes to the scratch area that every Botella volume keeps free for this (vmfs/format/format.h), so it harms no volume;
 * anything else that may be on the LUN would be harmed, so it is looked for first.  Afterwards the area has its old content,
 * so that an empty LUN stays empty.
 */
#include "cli/cmd/cmd.h"
#include "cli/cmd/volumes_here.h"
#include "base/table.h"

#include "base/scope.h"
#include "lock/idle.h"
#include "lun/probe/probe.h"
#include "vmfs/format/super.h"
#include "vmfs/format/format.h"
#include "vmfs/volume/claim.h"
#include "vmfs/volume/inuse.h"
#include "vmfs/volume/refence.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define WHY_SIZE 600

static void
show_step(void *arg, const char *step)
{
    (void)arg;
    fprintf(stderr, "%s\n", step);
}

/* Says what was found on the LUN, and whether to go on.  Returns 0 or an exit code. */
static int
judge_findings(struct command *command, const struct vmfs_findings *findings)
{
    bool live = false;
    for (unsigned i = 0; i < findings->count; i++) {
        fprintf(stderr, "%s\n", findings->item[i].text);
        live = live || findings->item[i].kind == VMFS_FOUND_LIVE;
    }
    if (live)
        return command_fail(command, BOT_EREFUSED, "the LUN is in use now: probing it would disturb its users");
    if (findings->count && !command_has(command, "force") && !command_has(command, "apply"))
        return command_fail(command, BOT_EREFUSED, "the LUN is not empty: probing overwrites %u MiB at %u MiB; a Botella volume "
                            "keeps that place free and --force is safe for it, "
                            "but any other data is damaged", LUN_PROBE_SCRATCH_MIN >> 20, (unsigned)(VMFS_SCRATCH_OFFSET >> 20));
    return 0;
}

struct saved {
    struct vmfs_claim claim;
    bool was_idle;              /* its reservation was released for the probe */
    _Alignas(VMFS_BLOCK_BYTES) uint8_t scratch[LUN_PROBE_SCRATCH_MIN];
};

static int
save(struct command *command, struct lun_queue *queue, struct saved *saved)
{
    char why[WHY_SIZE] = "";
    if (queue->lun->info.size_bytes < VMFS_GROUPS_OFFSET)
        return command_fail(command, -EINVAL, "the LUN is too small: the scratch area does not fit");
    int error = lock_idle_release(queue);
    saved->was_idle = error > 0;
    if (error >= 0)
        error = vmfs_claim_take(queue, false, &saved->claim, why, sizeof why);
    if (error == BOT_ERESERVED)
        return command_fail(command, BOT_EREFUSED, "the LUN is reserved: it is in use, or was left by a host that died");
    if (!error && (error = lun_read(queue, VMFS_SCRATCH_OFFSET, saved->scratch, sizeof saved->scratch)))
        (void)vmfs_claim_release(queue, &saved->claim, false);
    return error ? command_fail(command, error, "the LUN cannot be probed: %s", *why ? why : bot_strerror(error)) : 0;
}

/* As the volume's last host had left it. */
static int
reserve_again(struct lun *lun, struct lun_queue *queue)
{
    struct vmfs_super super;
    struct lock_geometry geometry;
    int error = vmfs_super_find(queue, lun->info.size_bytes, &super, NULL, NULL, 0);
    if (error)
        return error;

    vmfs_super_geometry(&super, &geometry);
    return lock_idle_reserve(lun, &geometry);
}

/* With a 'verdict' the volume gets that, too: returns as vmfs_refence(). */
static int
restore(const char *source, const struct lun_options *options, struct saved *saved, const struct lun_verdict *verdict, char *why)
{
    struct lun *lun = NULL;
    struct lun_queue *queue = NULL;
    int error = lun_open(source, options, &lun, NULL, 0);
    if (!error)
        error = lun_queue_open(lun, &(struct lun_queue_options){ .role = "tool" }, &queue);
    if (!error)
        error = lun_write(queue, VMFS_SCRATCH_OFFSET, saved->scratch, sizeof saved->scratch, true);
    if (!error)
        error = vmfs_claim_release(queue, &saved->claim, false);
    if (error)
        fprintf(stderr, "botella: warning: the scratch area cannot be restored: %s\n", bot_strerror(error));
    int applied = !verdict ? 0 : error ? error : vmfs_refence(queue, verdict, why, WHY_SIZE);
    if (saved->was_idle && (error || reserve_again(lun, queue)))
        fprintf(stderr, "botella: warning: the LUN is not reserved until the volume is mounted again\n");
    lun_queue_close(queue);
    lun_close(lun);
    return applied;
}

/* Looks at the LUN before anything is written, and claims it. */
static int
look_first(struct command *command, const char *source, const struct lun_options *options, struct saved *saved)
{
    const struct lun_queue_options queue_options = { .role = "tool" };
    struct vmfs_findings findings = { 0 };
    struct lun *lun;
    struct lun_queue *queue = NULL;
    char why[WHY_SIZE] = "";
    int error = lun_open(source, options, &lun, why, sizeof why);
    if (error)
        return command_fail(command, error, "%s: %s", source, *why ? why : bot_strerror(error));
    error = lun_queue_open(lun, &queue_options, &queue);
    if (!error)
        error = vmfs_inuse_look(lun, queue, &findings);
    int code = error ? command_fail(command, error, "the LUN cannot be inspected: %s", bot_strerror(error))
                     : judge_findings(command, &findings);
    struct vmfs_super super;
    if (!code && command_has(command, "apply") && (error = vmfs_refence_check(queue, &super, why, sizeof why)))
        code = command_fail(command, error, "%s: %s", source, *why ? why : bot_strerror(error));
    if (!code)
        code = save(command, queue, saved);
    lun_queue_close(queue);
    lun_close(lun);
    return code;
}

static const char *
lockop_name(enum lun_lockop lockop)
{
    return lockop == LUN_LOCKOP_CAW ? "caw" : lockop == LUN_LOCKOP_INTENT ? "intent" : lockop == LUN_LOCKOP_RESERVE6 ? "reserve6" : "none";
}

static json_t *
verdict_json(const char *source, const struct lun_verdict *verdict)
{
    json_t *json = json_pack("{s:o,s:s,s:s,s:b,s:b,s:i,s:b,s:b,s:i}", "source", rpc_json_text(source), "lockop",
                             lockop_name(verdict->lockop), "fence", verdict->fence == LUN_FENCE_PR ? "pr" : "time",
                             "caw", verdict->caw, "reserve6", verdict->reserve6, "pr_type", (int)verdict->pr_type,
                             "preempt_abort", verdict->preempt_abort, "fence_needs_reset", verdict->fence_needs_reset,
                             "fence_wait_ms", (int)verdict->fence_wait_ms);
    json_t *more = json_pack("{s:b,s:b,s:b,s:b,s:i,s:i,s:o}", "aptpl", verdict->aptpl, "registrations_end",
                             verdict->registrations_end, "unmap", verdict->unmap,
                             "zero_after_unmap", verdict->zero_after_unmap, "unmap_granule_bytes",
                             (int)verdict->unmap_granule_bytes, "late_writes", (int)verdict->late_writes, "reasons",
                             rpc_json_text(verdict->reasons));
    json_object_update(json, more);
    json_object_set_new(json, "xcopy", json_boolean(verdict->xcopy));
    json_decref(more);
    return json;
}

static void
show_verdict(const json_t *verdict)
{
    bool usable = strcmp(json_text(verdict, "lockop"), "none") != 0;
    printf("%s\n", json_text(verdict, "reasons"));
    if (!usable) {
        printf("Verdict: this LUN cannot hold a Botella volume: locks cannot be changed safely on it.\n");
        return;
    }
    printf("Verdict: locks by %s, fencing by %s", json_text(verdict, "lockop"), json_text(verdict, "fence"));
    if (json_number(verdict, "pr_type"))
        printf(" (reservation type %lld%s)", json_number(verdict, "pr_type"),
               json_is_true(json_object_get(verdict, "fence_needs_reset")) ? "; a host whose sessions cannot be ended is waited for" : "");
    printf(".\n");
    if (json_object_get(verdict, "applied"))
        puts(json_is_true(json_object_get(verdict, "applied")) ? "The volume now fences by persistent reservations, as probed. Mount it again."
                                                               : "The volume already fences by persistent reservations.");
}

int
cmd_volume_probe(struct command *command)
{
    int code = volume_source(command, false);
    if (code)
        return code;
    const char *source = command->args[0];
    const struct lun_options options = { .initiator = command_option(command, "initiator"),
                                         .secret_file = command_option(command, "secret-file") };
    const struct lun_probe_options probe = { .offset = VMFS_SCRATCH_OFFSET, .length = LUN_PROBE_SCRATCH_MIN,
                                             .progress = show_step };
    struct lun_verdict verdict;
    char why[WHY_SIZE] = "";
    CLEANUP_FREE struct saved *saved = aligned_alloc(VMFS_BLOCK_BYTES, sizeof *saved);
    code = saved ? look_first(command, source, &options, saved) : command_fail(command, -ENOMEM, "out of memory");
    if (code)
        return code;
    int error = lun_probe(source, &options, &probe, &verdict, why, sizeof why);
    bool applies = command_has(command, "apply");
    int applied = restore(source, &options, saved, applies && !error ? &verdict : NULL, why);
    if (error)
        return command_fail(command, error, "the probe has failed: %s", *why ? why : bot_strerror(error));
    if (applied < 0)
        return command_fail(command, applied, "%s; the probe has found:\n%s", *why ? why : bot_strerror(applied), verdict.reasons);
    json_t *result = verdict_json(source, &verdict);
    if (applies)
        json_object_set_new(result, "applied", json_boolean(applied));
    code = command_show(command, result, show_verdict);
    return code ? code : verdict.lockop == LUN_LOCKOP_NONE ? EXIT_FAILED : EXIT_DONE;
}

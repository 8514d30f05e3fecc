/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The steps on the raw LUN.  Each one that writes first proves that it is empty, or ours. */
#include "qualify/step.h"

#include "base/scope.h"
#include "base/text.h"
#include "lun/probe/probe.h"
#include "vmfs/format/super.h"
#include "vmfs/volume/inuse.h"
#include "vmfs/volume/mkfs.h"

#include <errno.h>
#include <string.h>
#include <sys/utsname.h>
#include <uuid/uuid.h>

#define MIB ((uint64_t)VMFS_MIB)
#define LUN_BYTES_MIN (1024 * MIB)
#define VOLUME_BYTES_MAX (4096 * MIB)

/* The UUID of a test volume begins with this, so that a label alone has nothing erased. */
static const uint8_t uuid_mark[] = { 0x90, 0xa1, 0x1f, 0x1e };
static _Alignas(4096) char buffer[VMFS_MIB];

static bool
open_lun(struct step *step)
{
    char why[500] = "";
    const struct lun_queue_options tool = { .role = "tool", .why = why, .why_size = sizeof why };
    int error = lun_open(step->source, &step->options, &step->lun, why, sizeof why);
    if (!error)
        error = lun_queue_open(step->lun, &tool, &step->queue);
    return !error || step_error(step, "cannot open the LUN: %s", *why ? why : bot_strerror(error));
}

void
step_close_lun(struct step *step)
{
    lun_queue_close(step->queue);
    lun_close(step->lun);
    step->queue = NULL;
    step->lun = NULL;
}

/* Whether 'error' of vmfs_super_find() describes what the LUN holds, and not a failed read. */
static bool
is_about_content(int error)
{
    return error == BOT_EMAGIC || error == BOT_ECHECKSUM || error == BOT_EADDRESS ||
           error == BOT_ECORRUPT || error == BOT_EVERSION;
}

/* Returns 1 if the LUN has a test volume, 0 if it has none, or the error of a read. */
static int
find_test_volume(struct step *step, struct vmfs_super *super)
{
    char why[300];
    int error = vmfs_super_find(step->queue, step->lun->info.size_bytes, super, NULL, why,
                                sizeof why);
    if (error)
        return is_about_content(error) ? 0 : error;

    if (strcmp(super->label, QUALIFY_NAME) != 0 ||
        memcmp(super->uuid, uuid_mark, sizeof uuid_mark) != 0)
        return 0;

    /* Its first MiB is zero.  Else the LUN has been reused, and the superblock is a remnant. */
    uint64_t offset;
    int reused = vmfs_inuse_read(step->queue, 0, MIB, &offset);
    return reused < 0 ? reused : !reused;
}

static bool
fail_unreadable(struct step *step, int error)
{
    return step_error(step, "cannot read the LUN: %s", bot_strerror(error));
}

bool
step_open_volume(struct step *step)
{
    if (!open_lun(step))
        return false;

    struct vmfs_super super;
    int found = find_test_volume(step, &super);
    if (found < 0)
        return fail_unreadable(step, found);
    return found || step_error(step, "the LUN has no test volume");
}

static void
note_uuid(struct step *step, const struct vmfs_super *super)
{
    char text[UUID_STR_LEN];
    uuid_unparse_lower(super->uuid, text);
    step_note(step, "uuid", "%s", text);
}

/* Notes under 'key' why the LUN must not be overwritten. */
static void
find_objection(struct step *step, const char *key)
{
    struct vmfs_findings findings = { 0 };
    uint64_t offset;
    int found = vmfs_inuse_look(step->lun, step->queue, &findings);
    if (findings.count)
        step_note(step, key, "the LUN is not empty: %s; use a spare LUN", findings.item[0].text);
    else if (step->lun->info.size_bytes < LUN_BYTES_MIN)
        step_note(step, key, "the LUN must have at least 1 GiB");
    else if (!found && !op_has(&step->op, "force"))
        found = vmfs_inuse_sample(step->queue, &offset);
    if (found < 0)
        step_note(step, "error", "cannot inspect the LUN: %s", bot_strerror(found));
    else if (found)
        step_note(step, key, "the LUN holds data of an unknown format; --force destroys it");
}

bool
step_inspect(struct step *step)
{
    struct vmfs_super super;
    struct utsname system;
    char id[2 * LUN_ID_MAX + 1];
    /* A writer's logins show a session limit now, before there is anything to clean up. */
    step->options.read_only = strncmp(step->source, "iscsi://", strlen("iscsi://")) != 0;
    if (!open_lun(step) || uname(&system))
        return false;
    const struct lun_info *info = &step->lun->info;
    text_hex(info->id, info->id_length, id);
    json_object_set_new(step->op.result, "lun",
                        json_pack("{s:o, s:o, s:s, s:I}", "vendor", rpc_json_text(info->vendor),
                                  "product", rpc_json_text(info->product), "id", id, "size_bytes",
                                  (json_int_t)info->size_bytes));
    json_object_set_new(step->op.result, "host",
                        json_pack("{s:s, s:s, s:s, s:i}", "name", step->host, "version",
                                  PACKAGE_VERSION, "kernel", system.release, "paths",
                                  lun_physical_paths(info)));

    int found = find_test_volume(step, &super);
    if (found > 0)
        note_uuid(step, &super);
    if (op_has(&step->op, "clean"))
        return found >= 0 || fail_unreadable(step, found);

    /* After a failed read, find_objection() names the cause, such as a reservation. */
    if (found > 0 || access(step->folder, F_OK) == 0)
        step_note(
            step, "refused",
            "another qualification is running; if it was interrupted, repeat it with --clean");
    else
        find_objection(step, "refused");
    return true;
}

static int
fill(struct step *step, uint64_t offset, int byte)
{
    memset(buffer, byte, MIB);
    return lun_write(step->queue, offset, buffer, MIB, true);
}

static bool
make_volume(struct step *step, const struct lun_verdict *found)
{
    const struct vmfs_mkfs_verdict verdict = vmfs_mkfs_probed(found);
    struct vmfs_mkfs_options options = {
        .label = QUALIFY_NAME,
        .partial_cow = true,
        .no_gpt = true, /* find_test_volume(), also that of earlier releases, needs zeros there */
        .slots = (unsigned)MIN_OF(json_number(step->op.args, "count") + 2,
                                  (long long)VMFS_SLOTS_MAX),
        .profile = op_has(&step->op, "fast") ? LOCK_PROFILE_FAST : LOCK_PROFILE_SAFE,
        .size_bytes = MIN_OF(step->lun->info.size_bytes, VOLUME_BYTES_MAX),
    };
    struct vmfs_super super;
    char why[500] = "";
    uuid_generate_random(options.uuid);
    memcpy(options.uuid, uuid_mark, sizeof uuid_mark);
    int error = vmfs_mkfs_plan(&options, &step->lun->info, &verdict, &super, why, sizeof why);
    if (!error)
        error = vmfs_mkfs_write(step->lun, step->queue, &super);
    if (!error) /* for step_count.c */
        error = fill(step, VMFS_SCRATCH_OFFSET, 0xff);
    if (error)
        return step_error(step, "cannot make the volume: %s", *why ? why : bot_strerror(error));
    note_uuid(step, &super);
    step_number(step, "intents", found->lockop == LUN_LOCKOP_INTENT);
    step_number(step, "pr_type", found->pr_type);
    step_number(step, "nvme", step->lun->info.is_nvme);
    step_note(step, "fencing", "%s", vmfs_super_fencing(&super, step->lun).text);
    step_number(step, "xcopy", found->xcopy);
    return true;
}

bool
step_format(struct step *step)
{
    const struct lun_probe_options probe = { VMFS_SCRATCH_OFFSET, LUN_PROBE_SCRATCH_MIN };
    struct lun_verdict found;
    char why[500] = "";
    if (open_lun(step))
        find_objection(step, "error");
    if (json_object_get(step->op.result, "error"))
        return false;
    step_close_lun(step);
    int error = lun_probe(step->source, &step->options, &probe, &found, why, sizeof why);
    if (error)
        return step_error(step, "the probe has failed: %s", *why ? why : bot_strerror(error));
    json_object_set_new(step->op.result, "reasons", rpc_json_text(found.reasons));
    if (found.fence == LUN_FENCE_PR)
        return open_lun(step) && make_volume(step, &found);
    if (open_lun(step))
        (void)fill(step, VMFS_SCRATCH_OFFSET, 0);
    return step_unsafe(
        step, "%s",
        found.lockop == LUN_LOCKOP_NONE
            ? "the array has no atomic operation for locks"
            : "the array cannot fence a host; only a watchdog would stop its writes");
}

/* A fenced mount stops by itself, so only a write past it shows what the array does. */
bool
step_write_fenced(struct step *step)
{
    if (!step_open_volume(step))
        return false;
    int error = lun_write(step->queue, VMFS_SCRATCH_OFFSET + MIB - 4096, buffer, 4096, true);
    if (!error)
        return step_unsafe(step, "the array accepts its writes although it is fenced");
    return error == BOT_ERESERVED ||
           step_error(step, "no reservation conflict, but: %s", bot_strerror(error));
}

bool
step_erase(struct step *step)
{
    struct vmfs_findings findings = { 0 };
    struct vmfs_super super;
    if (!open_lun(step))
        return false;

    int found = find_test_volume(step, &super);
    if (found < 0)
        return fail_unreadable(step, found);
    if (!found)
        return !op_has(&step->op, "exists") || step_error(step, "cannot find the test volume");

    int error = vmfs_inuse_look(step->lun, step->queue, &findings);
    for (unsigned i = 0; i < findings.count; i++)
        if (findings.item[i].kind == VMFS_FOUND_LIVE)
            return step_error(step, "the test volume is in use: %s", findings.item[i].text);
    if (!error)
        error = vmfs_inuse_clear(step->queue);
    if (!error)
        error = fill(step, super.super2_offset, 0);
    for (uint64_t at = VMFS_GROUPS_OFFSET; !error && at; at -= MIB)
        error = fill(step, at - MIB, 0);
    if (!error && step->lun->info.can_unmap)
        (void)!lun_unmap(step->queue, VMFS_GROUPS_OFFSET, super.super2_offset - VMFS_GROUPS_OFFSET);
    return !error || step_error(step, "cannot erase the test volume: %s", bot_strerror(error));
}

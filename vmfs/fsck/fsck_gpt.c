/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/fsck/fsck_gpt.h"

#include "vmfs/format/super.h"
#include "vmfs/volume/gpt.h"

#include <errno.h>

static const struct fsck_finding findings[] = {
    [VMFS_GPT_OUTDATED] = { FSCK_NOTE, "gpt-outdated",
                            .text = "the partition table does not match the LUN or the volume" },
    [VMFS_GPT_MISSING] = { FSCK_ERROR, "gpt-missing",
                           .text = "the partition table was wiped or is unreadable, so other "
                                   "systems take the LUN for empty" },
    [VMFS_GPT_FOREIGN] = { FSCK_ERROR, "gpt-foreign",
                           .text = "another system has written a partition table, a signature or "
                                   "data to the LUN" },
};

struct sight {
    struct vmfs_super super;
    enum vmfs_gpt_state state;
};

/* Tells what is wrong.  A volume that has never had a table lacks nothing. */
static int
look(struct lun *lun, struct lun_queue *queue, const struct fsck_options *options,
     struct sight *sight)
{
    struct vmfs_gpt_verdict verdict;

    int error = vmfs_super_find(queue, lun_size(lun), &sight->super, NULL, NULL, 0);
    if (!error)
        error = vmfs_gpt_look(queue, lun_size(lun), &sight->super, &verdict);
    if (error)
        return error;

    sight->state = verdict.state;
    if (verdict.state != VMFS_GPT_FOREIGN && !(sight->super.compat & VMFS_COMPAT_GPT))
        sight->state = VMFS_GPT_WHOLE;
    if (sight->state == VMFS_GPT_WHOLE)
        return 0;

    struct fsck_finding finding = findings[sight->state];
    finding.block = verdict.block;
    options->finding(options->arg, &finding);
    return 0;
}

static void
count(const struct sight *sight, struct fsck_result *result)
{
    result->errors += sight->state >= VMFS_GPT_MISSING;
    result->notes += sight->state == VMFS_GPT_OUTDATED;
}

int
fsck_gpt_check(struct lun *lun, struct lun_queue *queue, const struct fsck_options *options,
               struct fsck_result *result)
{
    struct sight sight;
    int error = look(lun, queue, options, &sight);
    if (!error)
        count(&sight, result);
    return error;
}

/* Returns whether it may be written. */
static bool
propose(const struct sight *sight, const struct repair_options *options,
        const struct repair_result *result)
{
    static const struct repair_change renew = {
        .code = "gpt",
        .text = "the partition table is written again",
    };
    static const struct repair_change replace = {
        .loses = true,
        .code = "gpt",
        .text = "the volume's partition table replaces what the other system has written",
    };
    const struct repair_change *change = sight->state == VMFS_GPT_FOREIGN ? &replace : &renew;

    if (options->change)
        options->change(options->check.arg, change);

    /* Whoever has declined the repair of the volume wants the LUN as it is. */
    if (result->changes && !result->done)
        return false;

    struct repair_result plan = *result;
    plan.changes = 1;
    plan.losses = change->loses;
    return options->agree(options->check.arg, &plan);
}

/* The consent may have taken long, and a growth meanwhile would have moved the backup's place. */
static int
write_table(struct lun *lun, struct lun_queue *queue, const struct repair_options *options,
            struct sight *sight, struct repair_result *result)
{
    struct vmfs_super now;
    int error = vmfs_super_find(queue, lun_size(lun), &now, NULL, NULL, 0);
    if (error)
        return error;

    result->outdated = now.sequence != sight->super.sequence;
    if (result->outdated)
        return -EBUSY;

    error = options->begin ? options->begin(options->check.arg, &now) : 0;
    return error ? error : vmfs_gpt_give(queue, lun_size(lun), &now);
}

int
fsck_gpt_repair(struct lun *lun, struct lun_queue *queue, const struct repair_options *options,
                struct repair_result *result)
{
    struct sight sight;
    int error = look(lun, queue, &options->check, &sight);
    if (error || sight.state == VMFS_GPT_WHOLE)
        return error;

    count(&sight, &result->before);
    if (!propose(&sight, options, result)) {
        count(&sight, &result->after);
        return 0;
    }

    error = write_table(lun, queue, options, &sight, result);
    result->done |= !error;
    return error;
}

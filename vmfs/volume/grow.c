/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Growing is a change of the superblock alone: groups are equally long, and begun when they are first used.
 *
 *      before     | 8 MiB | group 0 | ... | group n-1 | rest | third copy |
 *      after      | 8 MiB | group 0 | ... | group n-1 | group n | ...  | group m-1 | rest | third copy |
 *
 * To a host that does not know a group, a reference into it is damage.  So there are two steps:
 *
 *      host that grows it               the LUN                              every host with a slot
 *        1. the new size, its -------->   superblock: m groups, the    <---    reads it every few seconds, and once after its
 *           groups closed                 last m - n closed                    slot has become active
 *                                         KNOWN[slot]: size            <---    "I know it", for this life of the slot
 *        2. reads all STATEs, then <---
 *           the KNOWN of the active
 *           all know: opens them ----->   superblock: m groups         <---    reads it: may begin them
 *
 * Why nobody is left out: a host whose slot was active when the STATEs were read has said that it knows the size, or is waited for.
 * One whose slot becomes active later reads the superblock after that, hence after the first step.  A slot that is being recovered
 * is that of a host that writes nothing any more; who recovers it is one of the others.
 *
 * A crash at any write leaves the old size, or the new one with closed groups, or all done.  Each can be used as it is, and any
 * host that has the volume mounted does the second step (follow.c).
 *
 * Programs that are older than this never say that they know it, so the groups stay closed as long as one has it mounted; and they do
 * not mount a volume that grows.  But one that is mounting it at that very moment is not noticed: update all hosts first.
 *
 * The third copy moves to the new end; its old place is in a new group, whose first user overwrites it.  vmfs_super_find() looks for it
 * where the other two say, so what is left there does no harm.
 */
#include "vmfs/volume/grow.h"

#include "base/scope.h"
#include "base/text.h"
#include "vmfs/format/geometry.h"
#include "vmfs/format/super.h"
#include "vmfs/volume/gpt.h"
#include "vmfs/volume/known.h"

#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static uint64_t
group_bytes(const struct vmfs_super *super)
{
    return (uint64_t)super->group_clusters << super->cluster_shift;
}

int
vmfs_grow_plan(struct vmfs_super *super, uint64_t lun_bytes, char *why, size_t why_size)
{
    uint64_t size = ROUND_DOWN(lun_bytes, (uint64_t)VMFS_MIB);
    char have[32], need[32];
    if (size < super->size_bytes) {
        snprintf(why, why_size, "the LUN has shrunk to %s; volume %s needs %s", text_format_size(lun_bytes, have, sizeof have),
                 super->label, text_format_size(super->size_bytes, need, sizeof need));
        return BOT_ESHRUNK;
    }
    if (size > VMFS_SIZE_MAX) {
        snprintf(why, why_size, "the LUN is too large for volume %s: a volume can have at most 1 EiB", super->label);
        return BOT_EREFUSED;
    }
    uint64_t count = (size - VMFS_GROUPS_OFFSET - VMFS_MIB) / group_bytes(super);
    if (count <= super->group_count) {
        uint64_t next = VMFS_GROUPS_OFFSET + VMFS_MIB + (super->group_count + 1) * group_bytes(super);
        snprintf(why, why_size, "the LUN has %s, and volume %s uses all of it; it can grow when the LUN is %s larger",
                 text_format_size(lun_bytes, have, sizeof have), super->label, text_format_size(next - lun_bytes, need, sizeof need));
        return BOT_EREFUSED;
    }
    super->size_bytes = size;
    super->super2_offset = vmfs_super_offset(2, size);
    super->groups_closed += count - super->group_count;
    super->group_count = count;
    super->incompat |= VMFS_INCOMPAT_GROWING;
    return 0;
}

/* Reads the best copy; 'unfinished': the others do not say the same, and should be written again. */
static int
find(struct lun_queue *queue, uint64_t lun_bytes, struct vmfs_super *ret_super, bool *ret_unfinished, char *why, size_t why_size)
{
    struct vmfs_super_copy copies[VMFS_SUPER_COPIES];
    int err = vmfs_super_find(queue, lun_bytes, ret_super, copies, why, why_size);
    *ret_unfinished = false;
    for (unsigned i = 0; i < VMFS_SUPER_COPIES && !err; i++)
        *ret_unfinished = *ret_unfinished || copies[i].error || copies[i].sequence != ret_super->sequence;
    return err;
}

int
vmfs_grow_begin(struct lun_queue *queue, uint64_t lun_bytes, uint64_t wanted_bytes, bool dry_run, struct vmfs_growth *ret_growth,
                char *why, size_t why_size)
{
    struct vmfs_super super;
    bool unfinished;
    int err = find(queue, lun_bytes, &super, &unfinished, why, why_size);
    if (err)
        return err;
    struct vmfs_growth growth = { .old_bytes = super.size_bytes - super.groups_closed * group_bytes(&super) };
    if (!wanted_bytes || wanted_bytes > super.size_bytes) {
        const struct vmfs_super old = super;
        err = vmfs_grow_plan(&super, lun_bytes, why, why_size);
        if (err == BOT_EREFUSED && (unfinished || super.groups_closed))
            err = 0;
        else
            unfinished = true;
        if (!err && super.size_bytes > old.size_bytes)
            err = vmfs_gpt_check_beyond(queue, &old, why, why_size);
    }
    growth.size_bytes = super.size_bytes;
    if (!err && unfinished && !dry_run)
        err = vmfs_super_write(queue, &super);
    if (!err)
        *ret_growth = growth;
    return err;
}

/* --- who knows it -------------------------------------------------------------------------------------------------------------- */

static void
wait_for(struct vmfs_growth *growth, uint16_t slot, const char *name)
{
    struct vmfs_grow_host *host = &growth->waits[growth->wait_count++];
    host->slot = slot;
    snprintf(host->name, sizeof host->name, "%s", name);
}

static int
ask_hosts(struct lun_queue *queue, const struct vmfs_super *super, struct vmfs_growth *growth)
{
    CLEANUP_FREE struct vmfs_known *known = malloc(sizeof *known);
    int err = known ? vmfs_known_ask(queue, super, 0, known) : -ENOMEM;
    growth->wait_count = 0;
    for (uint16_t slot = 0; slot < super->slot_count && !err; slot++)
        if (known->unaware >> slot & 1)
            wait_for(growth, slot, known->states[slot].host_name);
    return err;
}

int
vmfs_grow_finish(struct lun_queue *queue, uint64_t lun_bytes, struct vmfs_growth *growth)
{
    struct vmfs_super super;
    bool unfinished;
    int err = find(queue, lun_bytes, &super, &unfinished, NULL, 0);
    if (!err && super.groups_closed)
        err = ask_hosts(queue, &super, growth);
    if (err || growth->wait_count)
        return err;
    /* Before the place of its old backup can hold data. */
    err = super.groups_closed ? vmfs_gpt_follow(queue, lun_bytes, &super) : 0;
    if (!err && super.groups_closed) {
        super.groups_closed = 0;
        super.incompat &= ~VMFS_INCOMPAT_GROWING;
        err = vmfs_super_write(queue, &super);
    }
    growth->finished = !err;
    return err;
}

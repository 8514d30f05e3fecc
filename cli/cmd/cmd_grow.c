/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * botella volume grow: a volume takes the room that its LUN has got at the array.
 *
 * A mounted volume grows through storage/grow.c.  The command itself grows one that is mounted nowhere.
 */
#include "cli/cmd/cmd.h"
#include "cli/command.h"
#include "base/table.h"
#include "cli/cmd/storage_session.h"
#include "cli/cmd/volumes_here.h"

#include "base/text.h"
#include "storage/describe.h"
#include "vmfs/volume/grow.h"
#include "vmfs/volume/inuse.h"
#include "lock/idle.h"
#include "vmfs/format/super.h"

#include <errno.h>
#include <stdio.h>

#define WHY_SIZE 600

static void
show_grown(const json_t *result)
{
    char from[32], to[32], hosts[WHY_SIZE];
    bool dry_run = json_is_true(json_object_get(result, "dry_run"));
    printf("Volume %s %s from %s to %s.\n", json_text(result, "label"), dry_run ? "would grow" : "has grown",
           text_format_size((uint64_t)json_number(result, "old_bytes"), from, sizeof from),
           text_format_size((uint64_t)json_number(result, "size_bytes"), to, sizeof to));
    if (!dry_run && !json_is_true(json_object_get(result, "finished")))
        printf("The new space can be used once the volume is mounted and this host, which did not unmount cleanly, is recovered: %s\n",
               storage_describe_awaited(result, hosts, sizeof hosts));
}

static int
show(struct command *command, json_t *result)
{
    json_object_set_new(result, "dry_run", json_boolean(command_has(command, "dry-run")));
    return command_show(command, result, show_grown);
}

/* --- mounted nowhere ------------------------------------------------------------------------------------------------------- */

/* 'super' is read, and the LUN is this volume's and nobody uses it; else an exit code, after words. */
static int
look(struct command *command, struct lun *lun, struct lun_queue *queue, struct vmfs_super *super)
{
    struct vmfs_findings findings = { 0 };
    char why[WHY_SIZE] = "";
    bool read_only = false;
    int error = vmfs_super_read(lun, queue, super, &read_only, why, sizeof why);
    if (!error && read_only)
        return command_fail(command, BOT_EFEATURE, "volume %s uses a feature that this version can only read", super->label);
    if (!error)
        error = vmfs_inuse_look(lun, queue, &findings);
    if (error)
        return command_fail(command, error, "%s: %s", command->args[0], *why ? why : bot_strerror(error));
    for (unsigned i = 0; i < findings.count; i++)
        if (findings.item[i].kind == VMFS_FOUND_LIVE)
            return command_fail(command, BOT_EREFUSED, "volume %s is in use, but not mounted on this host; run this on a host "
                                "that has it mounted: %s", super->label, findings.item[i].text);
    return 0;
}

static int
grow(struct command *command, struct lun *lun, struct lun_queue *queue)
{
    struct vmfs_super super;
    struct vmfs_growth growth;
    char why[WHY_SIZE] = "";
    bool dry_run = command_has(command, "dry-run");
    int code = look(command, lun, queue, &super);
    if (code)
        return code;
    struct lock_visit visit = { 0 };
    int error = dry_run ? 0 : lock_idle_enter(queue, &visit);
    if (!error)
        error = vmfs_grow_begin(queue, lun->info.size_bytes, 0, dry_run, &growth, why, sizeof why);
    /* Somebody may have mounted it since we looked: then its daemon does the rest. */
    if (!error && !dry_run)
        error = vmfs_grow_finish(queue, lun->info.size_bytes, &growth);
    lock_idle_leave(&visit);
    if (error == BOT_ERESERVED)
        return command_fail(command, BOT_EREFUSED, "the LUN has a stale reservation; clear it with: botella volume reservations "
                            "%s --clear", command->args[0]);
    if (error && *why)
        return command_fail(command, error, "%s", why);
    if (error)
        return command_fail(command, error, "the superblock cannot be written: %s; try again", bot_strerror(error));
    return show(command, vmfs_growth_json(&super, &growth));
}

static int
grow_either(struct storage_session *session, json_t *args)
{
    json_t *result;
    if (!storage_session_is_mounted(session, args))
        return volume_with_lun(session->command, false, grow);
    int code = storage_session_call(session, "volume.grow", args, &result);
    return code ? code : storage_session_report(session, result, NULL, show_grown);
}

int
cmd_volume_grow(struct command *command)
{
    return storage_session_run(command, grow_either);
}

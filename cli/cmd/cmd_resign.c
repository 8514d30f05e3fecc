/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * botella volume resign: a copy of a LUN (a snapshot or clone made by the array, a restored backup) can be used.
 *
 * A volume knows the identity of the LUN that it was made on, and a copy is refused, as two volumes of one UUID would be mixed up, and
 * with them their guests.  Either the copy becomes a volume of its own (vmfs/volume/resign.h), or it takes the place of the original, which
 * is gone.
 */
#include "cli/cmd/cmd.h"
#include "base/table.h"
#include "cli/cmd/volumes_here.h"

#include "base/text.h"
#include "hypervisor/conf/guest_clone.h"
#include "hypervisor/conf/guest_conf.h"
#include "hypervisor/conf/guest_rules.h"
#include "hypervisor/run_record.h"
#include "lun/initiator.h"
#include "vmfs/volume/inuse.h"
#include "vmfs/volume/resign.h"
#include "vmfs/format/super.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uuid/uuid.h>

#define WHY_SIZE 600

struct copy {
    struct command *command;
    const char *source;
    struct lun *lun;
    struct vmfs_super super;
    bool begun;                     /* an earlier try was interrupted */
    bool complete;                  /* it is no copy: only copies of the superblock are to be made equal, or the label is to be changed */
    json_t *guests;
    json_t *uuids;                  /* { OLD: [NEW] } of the guests */
};

/* --- looking ---------------------------------------------------------------------------------------------------------------------- */

/* Who uses it now must not be disturbed. */
static int
check_unused(struct copy *copy, struct lun_queue *queue)
{
    struct vmfs_findings findings = { 0 };
    int error = vmfs_inuse_look(copy->lun, queue, &findings);
    if (error)
        return command_fail(copy->command, error, "the LUN cannot be looked at: %s", bot_strerror(error));
    for (unsigned i = 0; i < findings.count; i++)
        if (findings.item[i].kind == VMFS_FOUND_LIVE)
            return command_fail(copy->command, BOT_EREFUSED, "the LUN is in use now: %s", findings.item[i].text);
    return 0;
}

/* Whether there is something to do: 0; -1: no, it is the original; or an exit code, after words. */
static int
judge_copy(struct copy *copy, struct lun_queue *queue)
{
    char why[WHY_SIZE] = "";
    bool read_only;
    struct vmfs_super_copy copies[VMFS_SUPER_COPIES];
    bool write = command_option(copy->command, "label");
    int error = vmfs_super_find(queue, copy->lun->info.size_bytes, &copy->super, copies, why, sizeof why);
    for (unsigned i = 0; i < VMFS_SUPER_COPIES && !error; i++)
        write = write || copies[i].error || copies[i].sequence != copy->super.sequence;
    if (!error) {
        struct vmfs_super super = copy->super;
        copy->begun = super.incompat & VMFS_INCOMPAT_RESIGN;
        super.incompat &= ~VMFS_INCOMPAT_RESIGN;
        error = vmfs_super_judge(&super, &copy->lun->info, &read_only, why, sizeof why);
    }
    copy->complete = !error && !copy->begun && !command_has(copy->command, "force");
    if (copy->complete && !write)
        return -1;
    if (error && error != BOT_EIDENTITY)
        return command_fail(copy->command, error, "%s: %s", copy->source, *why ? why : bot_strerror(error));
    if (!copy->complete && !command_has(copy->command, "replace")
        && vmfs_resign_check_room(queue, &copy->super) == -ENOSPC)
        return command_fail(copy->command, -ENOSPC, "the copy is full, and a resignature needs %u MiB of contiguous space: "
                            "free space on the original and copy it again, or use --replace if the original is gone",
                            (unsigned)(copy->super.journal_bytes >> 20));
    return check_unused(copy, queue);
}

static int
open_copy(struct copy *copy)
{
    const struct lun_options host = { .initiator = command_option(copy->command, "initiator") };
    char name[LUN_INITIATOR_SIZE];
    const struct lun_options options = { .host_id = VMFS_RESIGN_HOST_ID, .initiator = lun_initiator(&host, false, 0, name),
                                         .secret_file = command_option(copy->command, "secret-file") };
    struct lun_queue *queue;
    char why[WHY_SIZE] = "";
    int code = volume_source(copy->command, true);
    if (code)
        return code;
    copy->source = copy->command->args[0];
    int error = lun_open(copy->source, &options, &copy->lun, why, sizeof why);
    if (!error)
        error = lun_queue_open(copy->lun, &(struct lun_queue_options){ .role = "tool" }, &queue);
    if (error)
        return command_fail(copy->command, error, "%s: %s", copy->source, *why ? why : bot_strerror(error));
    code = judge_copy(copy, queue);
    lun_queue_close(queue);
    return code;
}

/* --- doing ------------------------------------------------------------------------------------------------------------------------ */

/* One whose definition is wrong cannot be started as it is. */
static int
renew_guest(void *arg, const char *guest, const char *text, char **ret_text, uint8_t ret_uuid[16])
{
    struct copy *copy = arg;
    char path[128], why[4096] = "", uuid[UUID_STR_LEN];
    snprintf(path, sizeof path, "vms/%s/" GUEST_CONF_NAME, guest);
    int error = guest_clone_conf(text, guest, path, ret_text, ret_uuid, why, sizeof why);
    if (error == BOT_ECONFIG || error == BOT_EVERSION) {
        fprintf(stderr, "botella: guest %s stays as it is: give it another uuid when you put its definition right: %s\n", guest, why);
        return 0;
    }
    if (error)
        return error;
    uuid_unparse_lower(ret_uuid, uuid);
    (void)json_array_append_new(copy->guests, json_pack("{s:s, s:s}", "name", guest, "uuid", uuid));
    json_t *values = guest_text_values(text);
    char old[UUID_STR_LEN];
    snprintf(old, sizeof old, "%s", json_text(values, "uuid"));
    text_lower(old);
    json_decref(values);
    return json_object_set_new(copy->uuids, old, json_pack("[s]", uuid)) ? -ENOMEM : 0;
}

/* Placement rules among the guests of the copy stay among them. */
static int
relink_guest(void *arg, const char *text, char **ret_text)
{
    struct copy *copy = arg;
    char unused[1];
    int error = guest_rules_edit(copy->uuids, text, strlen(text), ret_text, unused, sizeof unused);
    return error == BOT_ECONFIG || error == BOT_EVERSION ? 0 : error;
}

static int
resign(struct copy *copy, bool replace)
{
    const struct vmfs_resign_options options = { .label = command_option(copy->command, "label"), .by = RUN_RECORD_COPIED,
                                                 .renew = renew_guest, .relink = relink_guest, .arg = copy };
    char why[WHY_SIZE] = "";
    if (!replace)
        fprintf(stderr, "Journals are replayed; if hosts had it mounted when it was copied this takes about %u seconds.\n",
                (copy->super.lease_ms + copy->super.suspect_ms) / 1000 + 1);
    int error = replace ? vmfs_resign_same(copy->lun, options.label, &copy->super, why, sizeof why)
                        : vmfs_resign(copy->lun, &options, &copy->super, why, sizeof why);
    if (error == BOT_ERESERVED)
        return command_fail(copy->command, BOT_EREFUSED, "the LUN has a stale reservation: botella volume "
                            "reservations %s --clear", copy->source);
    return error ? command_fail(copy->command, error, "%s: %s; do it again", copy->source, *why ? why : bot_strerror(error)) : 0;
}

static void
show_resigned(const json_t *result)
{
    const char *label = json_text(result, "label"), *uuid = json_text(result, "uuid");
    size_t guests = json_array_size(json_object_get(result, "guests"));
    if (!json_is_true(json_object_get(result, "resigned")))
        printf("Volume %s (%s) was created on this LUN, it is no copy: nothing to do.\n", label, uuid);
    else if (json_is_true(json_object_get(result, "replaces")))
        printf("Volume %s (%s) belongs to this LUN; it can be mounted.\n", label, uuid);
    else
        printf("The copy is volume %s (%s) now; it can be mounted beside the original.\n", label, uuid);
    if (guests)
        printf("Its %zu guest%s new UUIDs and MAC addresses, and start%s only when told to.\n", guests, guests == 1 ? " has" : "s have",
               guests == 1 ? "s" : "");
}

static int
show(struct copy *copy, bool resigned, bool replace)
{
    char uuid[UUID_STR_LEN];
    uuid_unparse_lower(copy->super.uuid, uuid);
    return command_show(copy->command, json_pack("{s:s, s:s, s:b, s:b, s:O}", "label", copy->super.label, "uuid", uuid, "resigned", resigned,
                                                 "replaces", replace, "guests", copy->guests), show_resigned);
}

static void
show_plan(const json_t *plan)
{
    bool copy = json_is_true(json_object_get(plan, "copy")), replace = json_is_true(json_object_get(plan, "replaces"));
    printf("%s of volume %s would %s.\n", copy ? "The copy" : "The label", json_text(plan, "label"),
           !copy ? "be written" : replace ? "be taken for the original" : "be resignatured as a new volume");
}

static bool
confirm(struct copy *copy, bool replace)
{
    if (copy->complete)
        return true;
    if (replace)
        fprintf(stderr, "Volume %s was created on another LUN. If that one is still there and both are used, guests and data are mixed up:\n"
                        "it must be gone, or never be shown to these hosts again.\n", copy->super.label);
    return command_confirm(copy->command, command_has(copy->command, "yes"),
                           replace ? "Take this copy for the volume?" : "Resignature this copy as a new volume?");
}

static int
resign_checked(struct copy *copy)
{
    int code = open_copy(copy);
    bool replace = command_has(copy->command, "replace") || copy->complete;
    if (code)
        return code < 0 ? show(copy, false, false) : code;
    if (command_has(copy->command, "dry-run"))
        return command_show(copy->command, json_pack("{s:s, s:b, s:b, s:b}", "label", copy->super.label, "dry_run", true, "copy",
                                                     !copy->complete, "replaces", replace), show_plan);
    if (!confirm(copy, replace))
        return command_fail(copy->command, BOT_EREFUSED, "not confirmed; use --yes");
    code = resign(copy, replace);
    return code ? code : show(copy, true, replace);
}

int
cmd_volume_resign(struct command *command)
{
    struct copy copy = { .command = command, .guests = json_array(), .uuids = json_object() };
    const char *label = command_option(command, "label");
    int code = label && text_check_name(label)
                   ? command_fail(command, -EINVAL, "'%s' cannot be a label: 1 to 63 of A-Z a-z 0-9 . _ -", label) : resign_checked(&copy);
    lun_close(copy.lun);
    json_decref(copy.uuids);
    json_decref(copy.guests);
    return code;
}

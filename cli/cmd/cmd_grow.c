/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * botella volume grow: a volume takes the room that its LUN has got at the array.
 *
 * Where this host has it mounted, its daemon does it, and we tell whom it waits for.  Where nobody has, we do it ourselves.
 */
#include "cli/cmd/cmd.h"
#include "cli/command.h"
#include "base/table.h"
#include "cli/cmd/volumes_here.h"

#include "base/clock.h"
#include "base/text.h"
#include "vmfs/volume/grow.h"
#include "vmfs/volume/inuse.h"
#include "vmfs/format/super.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define WHY_SIZE        600
#define GROW_TIMEOUT_MS 60000u          /* of a call; and how long hosts are waited for */
#define GROW_LOOK_MS    500u

/* The hosts that are waited for, as in "a, b". */
static const char *
hosts_of(const json_t *result, char *to, size_t size)
{
    const json_t *host;
    size_t i, used = 0;
    to[0] = '\0';
    json_array_foreach(json_object_get(result, "waits_for"), i, host)
        if (used < size)
            used += (size_t)snprintf(to + used, size - used, "%s%s", i ? ", " : "", json_text(host, "host"));
    return to;
}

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
               hosts_of(result, hosts, sizeof hosts));
}

static int
show(struct command *command, json_t *result)
{
    json_object_set_new(result, "dry_run", json_boolean(command_has(command, "dry-run")));
    return command_show(command, result, show_grown);
}

/* --- mounted on this host ------------------------------------------------------------------------------------------------- */

/* Whether both name one file or one device. */
static bool
is_same(const char *a, const char *b)
{
    struct stat one, other;
    if (!strcmp(a, b))
        return true;
    if (stat(a, &one) || stat(b, &other))
        return false;
    if (S_ISBLK(one.st_mode) && S_ISBLK(other.st_mode))
        return one.st_rdev == other.st_rdev;
    return one.st_dev == other.st_dev && one.st_ino == other.st_ino;
}

/* Asks its daemon to do what can be done now.  Returns 0 or an exit code, after words. */
static int
ask(struct command *command, const json_t *volume, long long size_bytes, json_t **ret_result)
{
    json_t *args = json_pack("{s:b, s:I}", "dry_run", command_has(command, "dry-run"), "size_bytes", (json_int_t)size_bytes);
    int error = command_ask_socket(command, json_text(volume, "socket"), "volume.grow", args, GROW_TIMEOUT_MS, ret_result);
    if (error)
        return command_fail(command, error, "volume %s cannot grow: %s; see its log", json_text(volume, "label"),
                            bot_strerror(error));
    if (!json_object_get(*ret_result, "refused"))
        return 0;
    int code = command_fail(command, BOT_EREFUSED, "%s", json_text(*ret_result, "refused"));
    json_decref(*ret_result);
    return code;
}

static int
grow_mounted(struct command *command, const json_t *volume)
{
    uint64_t end_ms = clock_now_ms() + GROW_TIMEOUT_MS;
    char hosts[WHY_SIZE], told[WHY_SIZE] = "";
    json_t *result, *next = NULL;
    int code = ask(command, volume, 0, &result);
    while (!code && !command_has(command, "dry-run") && !json_is_true(json_object_get(result, "finished"))) {
        if (strcmp(hosts_of(result, hosts, sizeof hosts), told))
            fprintf(stderr, "waiting until these hosts know the new size: %s\n", hosts);
        memcpy(told, hosts, sizeof told);
        if (clock_now_ms() >= end_ms) {
            json_decref(result);
            return command_fail(command, -ETIMEDOUT, "the new space of volume %s cannot be used until these hosts detect the new "
                                "size or unmount the volume: %s. See their logs",
                                json_text(volume, "label"), hosts);
        }
        clock_sleep_ms(GROW_LOOK_MS);
        code = ask(command, volume, json_number(result, "size_bytes"), &next);
        if (!code)
            json_object_set(next, "old_bytes", json_object_get(result, "old_bytes"));
        json_decref(result);
        result = next;
    }
    return code ? code : show(command, result);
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
    int error = vmfs_grow_begin(queue, lun->info.size_bytes, 0, dry_run, &growth, why, sizeof why);
    /* Somebody may have mounted it since we looked: then its daemon does the rest. */
    if (!error && !dry_run)
        error = vmfs_grow_finish(queue, lun->info.size_bytes, &growth);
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
grow_unmounted(struct command *command)
{
    const struct lun_options options = { .initiator = command_option(command, "initiator"),
                                         .secret_file = command_option(command, "secret-file") };
    struct lun *lun = NULL;
    struct lun_queue *queue = NULL;
    char why[WHY_SIZE] = "";
    int code = volume_source(command, false);
    if (code)
        return code;
    int error = lun_open(command->args[0], &options, &lun, why, sizeof why);
    if (!error)
        error = lun_queue_open(lun, &(struct lun_queue_options){ .role = "tool" }, &queue);
    code = error ? command_fail(command, error, "%s: %s", command->args[0], *why ? why : bot_strerror(error))
                 : grow(command, lun, queue);
    lun_queue_close(queue);
    lun_close(lun);
    return code;
}

int
cmd_volume_grow(struct command *command)
{
    json_t *volumes, *volume, *here = NULL;
    size_t i;
    int code = volumes_get(command, &volumes);
    if (code)
        return code;
    command->incomplete = false;        /* it is about one */
    json_array_foreach(volumes, i, volume)
        if (volume_is(volume, command->args[0]) || is_same(json_text(volume, "source"), command->args[0]))
            here = volume;
    code = here ? grow_mounted(command, here) : grow_unmounted(command);
    json_decref(volumes);
    return code;
}

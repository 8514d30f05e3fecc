/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * botella volume scan: which volumes this host could mount.  Reads superblocks, and writes nothing.
 *
 * Looked at are the block devices of this host (those under a multipath device or the like are left to that), what "scan" of botella.conf
 * names, and what is named here: files, devices, iSCSI portals with all of their units.
 */
#include "cli/cmd/cmd.h"
#include "base/table.h"
#include "cli/cmd/volumes_here.h"

#include "base/text.h"
#include "vmfs/volume/find.h"
#include "vmfs/format/super.h"

#include <stdio.h>
#include <string.h>
#include <uuid/uuid.h>

#define WHY_SIZE 600

struct scan {
    json_t *volumes;                /* found */
    json_t *mounted;                /* on this host */
};

static void
add_volume(void *arg, const char *source, const struct vmfs_super *super, const struct lun_info *info)
{
    const struct scan *scan = arg;
    char uuid[UUID_STR_LEN], why[WHY_SIZE] = "";
    const json_t *volume, *mounted = NULL;
    bool read_only;
    size_t i;
    int error = vmfs_super_judge(super, info, &read_only, why, sizeof why);
    uuid_unparse_lower(super->uuid, uuid);
    json_array_foreach(scan->mounted, i, volume)
        if (!strcmp(json_text(volume, "uuid"), uuid) && error != BOT_EIDENTITY)
            mounted = volume;
    (void)json_array_append_new(scan->volumes, json_pack("{s:s, s:s, s:s, s:I, s:o, s:o, s:b, s:o}", "label", super->label, "uuid", uuid,
                                "zone", super->zone, "size_bytes", (json_int_t)super->size_bytes, "source", rpc_json_text(source),
                                "mount_point", mounted ? json_string(json_text(mounted, "mount_point")) : json_null(),
                                "copy", error == BOT_EIDENTITY, "refused", error ? rpc_json_text(why) : json_null()));
}

static void
tell(void *arg, const char *text)
{
    (void)arg;
    fprintf(stderr, "botella: %s\n", text);
}

/* --- the command -------------------------------------------------------------------------------------------------------------------- */

static int
scan_all(struct command *command, const struct vmfs_find *find)
{
    char why[WHY_SIZE] = "";
    int error = vmfs_find_on_devices(find);
    if (error)
        return command_fail(command, error, "the block devices cannot be listed: %s", bot_strerror(error));
    error = vmfs_find_at_known(find, command->root, why, sizeof why);
    for (unsigned i = 0; i < command->arg_count && !error; i++)
        error = vmfs_find_at(find, command->args[i], why, sizeof why);
    return error ? command_fail(command, error, "%s", *why ? why : bot_strerror(error)) : 0;
}

/* Whether the same UUID was found elsewhere too: over another path, or as a copy. */
static bool
is_repeated(const json_t *volumes, const json_t *one)
{
    const json_t *volume;
    size_t i;
    json_array_foreach(volumes, i, volume)
        if (volume != one && !strcmp(json_text(volume, "uuid"), json_text(one, "uuid")))
            return true;
    return false;
}

/* Whether it can be mounted, or is. */
static const char *
state_of(const json_t *volume, char *to, size_t size)
{
    if (json_is_true(json_object_get(volume, "copy")))
        return "COPY of another LUN";
    if (json_is_string(json_object_get(volume, "refused")))
        return "cannot be mounted";
    if (!json_is_string(json_object_get(volume, "mount_point")))
        return "not mounted here";
    snprintf(to, size, "mounted on %s", json_text(volume, "mount_point"));
    return to;
}

static void
show_found(const json_t *volumes)
{
    const json_t *volume;
    char size[32];
    size_t i;
    if (!json_array_size(volumes)) {
        printf("No volume was found. iSCSI portals are scanned only if given here or as \"scan\" in botella.conf.\n");
        return;
    }
    struct table *table = table_new("VOLUME|UUID|ZONE|>SIZE|SOURCE|STATE");
    json_array_foreach(volumes, i, volume) {
        char state[4096 + 16];
        table_row(table, "%s|%s|%s|%s|%s|%s%s", json_text(volume, "label"), json_text(volume, "uuid"), json_text(volume, "zone"),
                  text_format_size((uint64_t)json_number(volume, "size_bytes"), size, sizeof size), json_text(volume, "source"),
                  state_of(volume, state, sizeof state),
                  is_repeated(volumes, volume) ? "; duplicate UUID" : "");
    }
    table_print(table);
    json_array_foreach(volumes, i, volume)
        if (json_is_string(json_object_get(volume, "refused")))
            printf("%s: %s\n", json_text(volume, "source"), json_text(volume, "refused"));
}

int
cmd_volume_scan(struct command *command)
{
    const struct lun_options options = { .read_only = true, .initiator = command_option(command, "initiator"),
                                         .secret_file = command_option(command, "secret-file") };
    struct scan scan = { 0 };
    const struct vmfs_find find = { .options = &options, .found = add_volume, .tell = tell, .arg = &scan };
    int code = volumes_get(command, &scan.mounted);
    if (code)
        return code;
    scan.volumes = json_array();
    code = scan_all(command, &find);
    json_decref(scan.mounted);
    if (!code)
        return command_show(command, scan.volumes, show_found);
    json_decref(scan.volumes);
    return code;
}

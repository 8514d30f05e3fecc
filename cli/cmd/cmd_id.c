/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella volume id: which volume is on a LUN.  With --udev as a rule of udev(7) wants to import it (cli/61-botella.rules.in). */
#include "cli/cmd/cmd.h"
#include "base/table.h"
#include "cli/cmd/volumes_here.h"

#include "vmfs/volume/find.h"
#include "vmfs/format/super.h"

#include <errno.h>
#include <stdio.h>
#include <uuid/uuid.h>

static void
add_volume(void *arg, const char *source, const struct vmfs_super *super, const struct lun_info *info)
{
    char uuid[UUID_STR_LEN], why[600] = "";
    json_t **volume = arg;
    bool read_only;
    int error = vmfs_super_judge(super, info, &read_only, why, sizeof why);
    (void)source;
    uuid_unparse_lower(super->uuid, uuid);
    *volume = json_pack("{s:s, s:s, s:s, s:b, s:o}", "label", super->label, "uuid", uuid, "zone", super->zone, "copy", error == BOT_EIDENTITY,
                        "refused", error ? rpc_json_text(why) : json_null());
}

static void
tell(void *arg, const char *text)
{
    (void)arg;
    fprintf(stderr, "botella: %s\n", text);
}

static void
show(const json_t *volume)
{
    printf("LABEL=%s UUID=%s\n", json_text(volume, "label"), json_text(volume, "uuid"));
    if (json_is_string(json_object_get(volume, "refused")))
        printf("%s\n", json_text(volume, "refused"));
}

/* What blkid says of other file systems.  A copy made by the array must not be found by the label of its original. */
static int
show_udev(const json_t *volume)
{
    if (json_is_string(json_object_get(volume, "refused")))
        return EXIT_FAILED;
    printf("ID_FS_USAGE=filesystem\nID_FS_TYPE=botella\nID_FS_UUID=%s\nID_FS_UUID_ENC=%s\n", json_text(volume, "uuid"), json_text(volume, "uuid"));
    if (json_string_length(json_object_get(volume, "label")))
        printf("ID_FS_LABEL=%s\nID_FS_LABEL_ENC=%s\n", json_text(volume, "label"), json_text(volume, "label"));
    return EXIT_DONE;
}

int
cmd_volume_id(struct command *command)
{
    const struct lun_options options = { .read_only = true, .initiator = command_option(command, "initiator"),
                                         .secret_file = command_option(command, "secret-file") };
    json_t *volume = NULL;
    const struct vmfs_find find = { .options = &options, .found = add_volume, .tell = tell, .arg = &volume };
    char why[1024] = "";
    int code = volume_source(command, false);
    if (code)
        return code;
    int error = vmfs_find_lun(&find, command->args[0], why, sizeof why);
    if (error)
        return command_fail(command, error, "%s", why);
    if (!volume)
        return command_fail(command, BOT_EMAGIC, "%s: there is no Botella volume on it", command->args[0]);
    if (command->json || !command_has(command, "udev"))
        return command_show(command, volume, show);
    code = show_udev(volume);
    json_decref(volume);
    return code;
}

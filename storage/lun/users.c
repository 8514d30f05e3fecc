/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The steps that prove that nothing needs a LUN or a volume.  They read the volumes themselves. */
#include "storage/lun/step.h"

#include "base/file.h"
#include "base/recycle.h"
#include "base/scope.h"
#include "hypervisor/bin/survey.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/conf/guest_text.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/vfs.h>

#define STOP (-ECANCELED) /* from a visitor that has noted why */

struct walk {
    struct step *step;
    const json_t *volume; /* that is being read */
    const char *pattern;  /* of the keys that 'matches' gets */
    bool (*matches)(struct step *step, const char *value);
    const char *what;
};

/* --- the definitions on a volume -------------------------------------------------------------- */

/* Returns 0, -ENOENT if the folder has no definition, or another error. */
static int
read_definition(const json_t *volume, const char *name, char **ret_text)
{
    const char *mount = json_text(volume, "mount_point");
    char path[PATH_MAX];
    size_t size;
    int error = file_read(tree_path(path, "%s/vms/%s/" GUEST_CONF_NAME, mount, name),
                          GUEST_CONF_BYTES_MAX, ret_text, &size);
    if (error == -ENOENT)
        error = file_read(tree_path(path, "%s/vms/%s/" MOVE_CONF_OLD, mount, name),
                          GUEST_CONF_BYTES_MAX, ret_text, &size);
    return error == -ENOTDIR ? -ENOENT : error;
}

static int
check_definition(void *arg, int folder, const struct dirent *entry)
{
    const struct walk *walk = arg;
    const char *label = json_text(walk->volume, "label"), *key;
    CLEANUP_FREE char *text = NULL;
    json_t *value;
    (void)folder;
    int error = read_definition(walk->volume, entry->d_name, &text);
    if (error == -ENOENT)
        return 0;
    json_auto_t *values = error ? NULL : guest_text_values(text);
    if (!values) {
        step_note(walk->step, "refused", "cannot tell whether guest %s on volume %s uses %s: %s",
                  entry->d_name, label, walk->what, bot_strerror(error ? error : -ENOMEM));
        return STOP;
    }
    json_object_foreach(values, key, value) {
        if (fnmatch(walk->pattern, key, 0) || !walk->matches(walk->step, json_string_value(value)))
            continue;
        step_note(walk->step, "refused", "guest %s on volume %s uses %s (%s)", entry->d_name, label,
                  walk->what, key);
        return STOP;
    }
    return 0;
}

static bool
each(struct walk *walk, const char *folder, tree_visitor *visit)
{
    const char *mount = json_text(walk->volume, "mount_point");
    char path[PATH_MAX];
    struct statfs fs;
    int error = tree_each(AT_FDCWD, tree_path(path, "%s/%s", mount, folder), visit, walk);
    /* After an unmount, the mount point is an empty folder. */
    if (!error && (statfs(mount, &fs) || fs.f_type != FUSE_SUPER_MAGIC))
        error = -ENODEV;
    if (error && error != STOP)
        return step_error(walk->step, "cannot read %s: %s", path, bot_strerror(error));
    return !error;
}

/* --- raw LUNs of guests ----------------------------------------------------------------------- */

/* An identity is the type of the designator as a byte, and then the designator.  A WWID has the
 * type as one digit, or as "naa.". */
static bool
is_the_lun(struct step *step, const char *name)
{
    const char *id = json_text(step->args, "id");
    if (strncasecmp(name, "naa.", 4) == 0)
        return strncmp(id, "03", 2) == 0 && strcasecmp(name + 4, id + 2) == 0;
    if (!strchr(name, '/') && id[0] == '0' && strcasecmp(name, id + 1) == 0)
        return true;
    char path[PATH_MAX];
    const char *source = strchr(name, '/') ? name
                                           : tree_path(path, "/dev/disk/by-id/scsi-%s", name);
    if (step_open(step, source) == 0)
        return strcasecmp(step->id, id) == 0;
    return strcmp(name, json_text(step->args, "source")) == 0;
}

bool
step_check_guests(struct step *step)
{
    struct walk walk = { step, NULL, "disk.*.lun", is_the_lun, "the LUN" };
    const json_t *uuid;
    size_t i;
    json_array_foreach(json_object_get(step->args, "uuids"), i, uuid) {
        const char *text = json_is_string(uuid) ? json_string_value(uuid) : "";
        walk.volume = step_volume(step, text);
        if (!walk.volume)
            return step_error(step, "cannot read the guests of volume %s", text);
        if (!each(&walk, "vms", check_definition))
            return false;
    }
    return true;
}

/* --- what is on a volume ---------------------------------------------------------------------- */

static int
refuse_guest(void *arg, int folder, const struct dirent *entry)
{
    const struct walk *walk = arg;
    CLEANUP_FREE char *text = NULL;
    (void)folder;
    if (read_definition(walk->volume, entry->d_name, &text) == -ENOENT)
        return 0;
    step_note(walk->step, "refused", "it holds guest %s: move or delete that first", entry->d_name);
    return STOP;
}

static int
refuse_deleted(void *arg, int folder, const struct dirent *entry)
{
    const struct walk *walk = arg;
    char id[RECYCLE_ID_SIZE];
    (void)folder;
    if (!recycle_parse_id(entry->d_name, RECYCLE_SUFFIX, id))
        return 0;
    step_note(walk->step, "refused",
              "its recycle bin holds entry %s: undelete and move the guest, or purge it", id);
    return STOP;
}

static int
check_top(void *arg, int folder, const struct dirent *entry)
{
    static const struct {
        const char *name, *holds; /* NULL: nothing of value */
    } known[] = {
        { ".locks", NULL },
        { ".backup-locks", NULL },
        { ".reservations", NULL },
        { RECYCLE_FOLDER, NULL },
        { "disks", "disks of guests on other volumes: move them with botella disk move" },
        { ".moves", "the journal of an unfinished move" },
        { ".replicas", "replicas of another site's guests" },
        { ".staging", "a guest that is being deployed, imported or restored" },
        { ".warm", "the copy of a warm import: finish or abandon that first" },
    };
    const struct walk *walk = arg;
    struct tree_size size = { .files = entry->d_type != DT_DIR };
    const char *holds = NULL;
    char path[PATH_MAX];
    (void)folder;
    for (size_t i = 0; i < ARRAY_SIZE(known); i++)
        if (strcmp(known[i].name, entry->d_name) == 0 && !(holds = known[i].holds))
            return 0;
    tree_path(path, "%s/%s", json_text(walk->volume, "mount_point"), entry->d_name);
    int error = size.files ? 0 : tree_measure(path, &size);
    if (error || !size.files)
        return error;
    if (holds)
        step_note(walk->step, "refused", "it holds %s (in %s)", holds, entry->d_name);
    else if (!step_flag(walk->step, "keep_files"))
        step_note(walk->step, "refused",
                  "it holds other files (%s): move them, or leave them on the LUN with "
                  "--keep-files",
                  entry->d_name);
    else
        return json_array_append_new(json_object_get(walk->step->result, "files"),
                                     rpc_json_text(entry->d_name))
                   ? -ENOMEM
                   : 0;
    return STOP;
}

bool
step_check_contents(struct step *step)
{
    struct walk walk = { step, step_volume(step, json_text(step->args, "uuid")) };
    if (!walk.volume)
        return step_error(step, "the volume does not respond");
    json_object_set_new(step->result, "files", json_array());
    return each(&walk, "vms", refuse_guest) && each(&walk, RECYCLE_FOLDER, refuse_deleted) &&
           each(&walk, "", check_top);
}

static bool
is_the_volume(struct step *step, const char *label)
{
    return strcmp(label, json_text(step->args, "label")) == 0;
}

bool
step_check_needs(struct step *step)
{
    const json_t *home = step_volume(step, json_text(step->args, "uuid"));
    struct walk walk = { step, NULL, "disk.*.volume", is_the_volume, "it" };
    char why[BIN_WHY_SIZE];
    size_t i;
    if (!step_check_contents(step))
        return false;
    json_array_foreach(json_object_get(step->args, "volumes"), i, walk.volume)
        if (survey_reaches(home, walk.volume) && !each(&walk, "vms", check_definition))
            return false;
    json_auto_t *paths = json_pack("[s]", json_text(home, "mount_point"));
    if (survey_check_paths(step->args, home, "", paths, why))
        return step_refuse(step, "%.800s", why);
    step_note(step, "directory", "%s", json_text(home, "mount_point"));
    return true;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The steps that prove that nothing needs a LUN or a volume.  They read the volumes themselves. */
#include "storage/lun/step.h"

#include "base/mutate.h"
#include "base/recycle.h"
#include "base/scope.h"
#include "hypervisor/bin/register.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/conf/guest_paths.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/vfs.h>

#define STOP (-ECANCELED) /* from a visitor that has noted why */

struct walk {
    struct step *step;
    const struct volume_ref *volume; /* that is being read */
    const char *pattern;             /* of the keys that 'matches' gets */
    bool (*matches)(struct step *step, const char *value);
    const char *what;
};

/* --- the definitions on a volume -------------------------------------------------------------- */

static int
check_definition(void *arg, const struct registered *guest)
{
    const struct walk *walk = arg;
    const char *label = volume_ref_title(walk->volume), *key;
    json_t *value;
    if (guest->error) {
        step_note(walk->step, "refused", "cannot tell whether %s on volume %s uses %s: %s",
                  guest->title, label, walk->what, bot_strerror(guest->error));
        return STOP;
    }
    json_object_foreach(guest->values, key, value) {
        if (fnmatch(walk->pattern, key, 0) || !walk->matches(walk->step, json_string_value(value)))
            continue;
        step_note(walk->step, "refused", "%s on volume %s uses %s (%s); %s", guest->title, label,
                  walk->what, key, survey_remedy(guest->state));
        return STOP;
    }
    return 0;
}

/* After an unmount, the mount point is an empty folder. */
static bool
was_read(const struct walk *walk, int error, const char *why)
{
    const char *mount = walk->volume->mount_point;
    struct statfs fs;
    if (error)
        return error != STOP && step_error(walk->step, "cannot read %.800s", why);
    return (!statfs(mount, &fs) && fs.f_type == FUSE_SUPER_MAGIC) ||
           step_error(walk->step, "cannot read %s: %s", mount, bot_strerror(-ENODEV));
}

static bool
each_guest(struct walk *walk, unsigned states, register_visitor *visit)
{
    char why[BIN_WHY_SIZE];
    return was_read(walk, register_on(walk->volume, states | SURVEY_MOVING, visit, walk, why), why);
}

static bool
each(struct walk *walk, const char *folder, tree_visitor *visit)
{
    char path[PATH_MAX], why[BIN_WHY_SIZE];
    tree_path(path, "%s/%s", walk->volume->mount_point, folder);
    return was_read(walk, bin_fail_at(why, tree_each(AT_FDCWD, path, visit, walk), path), why);
}

/* --- raw LUNs of guests ----------------------------------------------------------------------- */

/* An identity is the type of the designator as a byte, and then the designator.  A WWID has the
 * type as one digit, or as "naa.". */
static bool
is_the_lun(struct step *step, const char *name)
{
    const char *id = json_str(step->op.args, "id");
    if (strncasecmp(name, "naa.", 4) == 0)
        return strncmp(id, "03", 2) == 0 && strcasecmp(name + 4, id + 2) == 0;
    if (!strchr(name, '/') && id[0] == '0' && strcasecmp(name, id + 1) == 0)
        return true;
    char path[PATH_MAX];
    const char *source = strchr(name, '/') ? name
                                           : tree_path(path, "/dev/disk/by-id/scsi-%s", name);
    if (step_open(step, source) == 0)
        return *id && strcasecmp(step->id, id) == 0; /* A LUN may have no identity. */
    return json_says(step->op.args, "source", name);
}

bool
step_check_guests(struct step *step)
{
    if (MUTATE(CREATE_ON_RAW_LUN))
        return true;

    struct walk walk = { step, NULL, "disk.*.lun", is_the_lun, "the LUN" };
    const json_t *uuid;
    size_t i;
    json_array_foreach(json_object_get(step->op.args, "uuids"), i, uuid) {
        const char *text = json_is_string(uuid) ? json_string_value(uuid) : "";
        walk.volume = step_volume(step, text);
        if (!walk.volume)
            return step_error(step, "cannot read the guests of volume %s", text);
        if (!each_guest(&walk, SURVEY_HERE | SURVEY_BINNED | SURVEY_AWAY, check_definition))
            return false;
    }
    return true;
}

/* --- what is on a volume ---------------------------------------------------------------------- */

static int
refuse_guest(void *arg, const struct registered *guest)
{
    if (MUTATE(RETIRE_WITH_GUEST))
        return 0;

    const struct walk *walk = arg;
    step_note(walk->step, "refused", "it holds %s: move or delete that first", guest->title);
    return STOP;
}

static int
refuse_deleted(void *arg, int folder, const struct dirent *entry)
{
    if (MUTATE(RETIRE_WITH_BIN))
        return 0;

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
    if (MUTATE(RETIRE_WITH_FILES))
        return 0;

    static const struct {
        const char *name, *holds; /* NULL: nothing of value */
    } known[] = {
        { ".cluster", NULL },
        { ".locks", NULL },
        { ".vsphere", NULL },
        { ".backup-locks", NULL },
        { ".reservations", NULL },
        { RECYCLE_FOLDER, NULL },
        { SITE_FOLDER, NULL },
        { "disks", "disks of guests on other volumes: move them with botella disk move" },
        { ".moves", "the journal of an unfinished move" },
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
    tree_path(path, "%s/%s", walk->volume->mount_point, entry->d_name);
    int error = size.files ? 0 : tree_measure(path, &size);
    if (error || !size.files)
        return error;
    if (holds)
        step_note(walk->step, "refused", "it holds %s (in %s)", holds, entry->d_name);
    else if (!op_has(&walk->step->op, "keep_files"))
        step_note(walk->step, "refused",
                  "it holds other files (%s): move them, or leave them on the LUN with "
                  "--keep-files",
                  entry->d_name);
    else
        return json_array_append_new(json_object_get(walk->step->op.result, "files"),
                                     rpc_json_text(entry->d_name))
                   ? -ENOMEM
                   : 0;
    return STOP;
}

static bool
has_no_replicas(const struct walk *walk)
{
    if (MUTATE(RETIRE_WITH_REPLICAS))
        return true;

    char why[BIN_WHY_SIZE];
    bool has = false;
    return was_read(walk, register_has_replicas(walk->volume, &has, why), why) &&
           (!has ||
            step_refuse(walk->step, "it holds replicas of another site's guests (in " SITE_FOLDER
                                    "); see botella site replicas and site remove"));
}

bool
step_check_contents(struct step *step)
{
    struct walk walk = { step, step_volume(step, json_str(step->op.args, "uuid")) };
    if (!walk.volume)
        return step_error(step, "the volume does not respond");
    json_object_set_new(step->op.result, "files", json_array());
    return each_guest(&walk, SURVEY_HERE, refuse_guest) &&
           each(&walk, RECYCLE_FOLDER, refuse_deleted) && has_no_replicas(&walk) &&
           each(&walk, "", check_top);
}

static bool
is_the_volume(struct step *step, const char *label)
{
    return json_says(step->op.args, "label", label);
}

/* The definition of a guest that is away may name a disk that it has lost there. */
static int
check_absent(void *arg, const struct registered *guest)
{
    const struct walk *walk = arg;
    const struct volume_ref *home = step_volume(walk->step, json_str(walk->step->op.args, "uuid"));
    struct tree_size size = { 0 };
    char path[PATH_MAX];
    tree_path(path, "%s/" GUEST_DISKS_FOLDER "/%s", home->mount_point, guest->uuid);
    return tree_measure(path, &size) || size.files ? check_definition(arg, guest) : 0;
}

static bool
each_neighbour(struct walk *walk, const struct volume_ref *home, unsigned states,
               register_visitor *visit)
{
    volume_refs_foreach(walk->step->survey.volumes, volume) {
        walk->volume = volume;
        if (survey_reaches(home, volume) && !each_guest(walk, states, visit))
            return false;
    }
    return true;
}

bool
step_check_needs(struct step *step)
{
    const struct volume_ref *home = step_volume(step, json_str(step->op.args, "uuid"));
    struct walk walk = { step, NULL, "disk.*.volume", is_the_volume, "it" };
    char why[BIN_WHY_SIZE];
    if ((home && !each_neighbour(&walk, home, SURVEY_BINNED | SURVEY_AWAY, check_absent)) ||
        !step_check_contents(step) || !each_neighbour(&walk, home, SURVEY_HERE, check_definition))
        return false;
    json_auto_t *paths = json_pack("[s]", home->mount_point);
    if (survey_check_paths(&step->survey, home, "", SURVEY_ANY, paths, why) &&
        !MUTATE(RETIRE_NAMED))
        return step_refuse(step, "%.800s", why);
    step_note(step, "directory", "%s", home->mount_point);
    return true;
}

bool
step_save_records(struct step *step)
{
    char why[BIN_WHY_SIZE];
    return !register_save_records(&step->survey, step_volume(step, json_str(step->op.args, "uuid")),
                                  why) ||
           step_error(step, "its replication records cannot be moved to another volume: %.800s",
                      why);
}

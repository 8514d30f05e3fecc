/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/bin/entry.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/file_use.h"
#include "base/log.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/bin/register.h"
#include "hypervisor/conf/guest_paths.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <uuid/uuid.h>

#define LOCK_WAIT_MS 3000
#define LOCK_POLL_MS 50

static const char *const claims[] = {
    [BIN_HELD] = RECYCLE_HOLD,
    [BIN_OPEN] = RECYCLE_OPEN,
    [BIN_GONE] = RECYCLE_GONE,
};

static const char *
bin_folder(const struct volume_ref *volume, char to[PATH_MAX])
{
    return tree_path(to, "%s/" RECYCLE_FOLDER, volume->mount_point);
}

const char *
bin_path(const struct bin_entry *entry, unsigned n, const char *rest, char to[PATH_MAX])
{
    return tree_path(to, "%s/" RECYCLE_FOLDER "/%s%s", entry->parts[n].volume->mount_point,
                     entry->id, rest);
}

const char *
bin_guest_folder(const struct bin_entry *entry, const char *name, char to[PATH_MAX])
{
    return tree_path(to, "%s/vms/%s", entry->parts[0].volume->mount_point, name);
}

bool
bin_owns_folder(const struct bin_entry *entry, const char *folder)
{
    char id[RECYCLE_ID_SIZE] = "";
    return lgetxattr(folder, BIN_FOLDER_MARK, id, sizeof id - 1) > 0 && !strcmp(id, entry->id);
}

/* --- reading ---------------------------------------------------------------------------------- */

/* A folder whose entry file is lost is listed too, so that it can be purged. */
static int
add_id(void *ids, int folder, const struct dirent *entry)
{
    const char *last = json_string_value(json_array_get(ids, json_array_size(ids) - 1));
    char id[RECYCLE_ID_SIZE];
    (void)folder;

    if (!recycle_parse_id(entry->d_name, entry->d_type == DT_DIR ? "" : RECYCLE_SUFFIX, id))
        return 0;
    if (last && !strcmp(last, id))
        return 0; /* The folder and the file of an entry are neighbours in the listing. */
    return json_array_append_new(ids, json_string(id)) ? -ENOMEM : 0;
}

int
bin_ids(const struct volume_ref *volume, json_t *ids, char why[BIN_WHY_SIZE])
{
    char path[PATH_MAX];
    return bin_fail_at(why, tree_each(AT_FDCWD, bin_folder(volume, path), add_id, ids), path);
}

static const char *
label_at(const json_t *record, size_t n)
{
    return json_string_value(json_array_get(json_object_get(record, "volumes"), n));
}

/* The names in a record become paths, so they are checked here for all who use them. */
static bool
is_valid(const json_t *record)
{
    size_t count = json_array_size(json_object_get(record, "volumes"));
    uuid_t uuid;

    for (size_t n = 0; n < count; n++)
        if (!label_at(record, n))
            return false;
    if (!count || count > BIN_PARTS_MAX)
        return false;

    return !text_check_name(json_str(record, "guest")) &&
           !text_check_name(json_str(record, "as")) && !uuid_parse(json_str(record, "uuid"), uuid);
}

/* Leaves 'text' empty if there is no such attribute. */
static int
read_attribute(const char *path, const char *name, char text[RECYCLE_RECORD_MAX + 1])
{
    ssize_t length = lgetxattr(path, name, text, RECYCLE_RECORD_MAX);
    text[length < 0 ? 0 : length] = '\0';
    return length >= 0 || errno == ENODATA || errno == ERANGE ? 0 : -errno;
}

/* A purge needs no record, so its claim counts even if that is damaged. */
static enum bin_state
state_of(const char *claim, bool has_record)
{
    if (!strcmp(claim, claims[BIN_GONE]))
        return BIN_GONE;
    if (!has_record)
        return BIN_DAMAGED;

    if (!*claim)
        return BIN_KEPT;
    if (!strcmp(claim, claims[BIN_HELD]))
        return BIN_HELD;
    if (!strcmp(claim, claims[BIN_OPEN]))
        return BIN_OPEN;
    return BIN_DAMAGED;
}

static int
read_part(struct bin_entry *entry, unsigned n, char why[BIN_WHY_SIZE])
{
    char path[PATH_MAX], text[RECYCLE_RECORD_MAX + 1], claim[RECYCLE_RECORD_MAX + 1] = "";
    struct bin_part *part = &entry->parts[n];

    int error = read_attribute(bin_path(entry, n, RECYCLE_SUFFIX, path), RECYCLE_RECORD, text);
    if (!error)
        error = read_attribute(path, RECYCLE_CLAIM, claim);
    if (error == -ENOENT || error == -ESTALE) {
        part->state = access(bin_path(entry, n, "", path), F_OK) ? BIN_MISSING : BIN_DAMAGED;
        return 0;
    }

    json_auto_t *record = json_loads(text, 0, NULL);
    part->record = is_valid(record) ? json_incref(record) : NULL;
    part->state = state_of(claim, part->record != NULL);
    return bin_fail_at(why, error, path);
}

/* Opens the entry file of parts[0], with 'flags' besides the usual ones, and locks it. */
static int
lock_home(struct bin_entry *entry, int flags, char why[BIN_WHY_SIZE])
{
    char path[PATH_MAX];
    entry->lock_fd = open(bin_path(entry, 0, RECYCLE_SUFFIX, path),
                          O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC | flags, 0600);
    entry->locked = entry->lock_fd >= 0;

    uint64_t until_ms = array_time_ms() + LOCK_WAIT_MS;
    while (!entry->locked || flock(entry->lock_fd, LOCK_EX | LOCK_NB)) {
        if (errno != EWOULDBLOCK)
            return bin_fail_at(why, errno == ESTALE ? -ENOENT : -errno, path);
        if (array_time_ms() > until_ms)
            return bin_fail(why, -EBUSY, "another command is changing it; try again");
        clock_sleep_ms(LOCK_POLL_MS);
    }
    return 0;
}

static int
read_other_parts(struct bin_entry *entry, char why[BIN_WHY_SIZE])
{
    /* On a copy of the volume, the other parts belong to the original. */
    bool is_copy = !json_says(entry->record, "volume", entry->parts[0].label);

    int error = 0;
    for (unsigned n = 1; !error && label_at(entry->record, n); n++) {
        struct bin_part *part = &entry->parts[entry->count++];
        part->label = label_at(entry->record, n);
        part->volume = survey_volume(entry->survey, part->label);
        part->state = is_copy ? BIN_MISSING : BIN_UNMOUNTED;
        if (part->volume && !is_copy)
            error = read_part(entry, n, why);
        if (part->record && strcmp(label_at(part->record, 0), entry->parts[0].label))
            part->state = BIN_MISSING;
    }
    return error;
}

int
bin_entry_read(struct bin_entry *entry, const struct bin_survey *survey,
               const struct volume_ref *volume, const char *id, bool lock, char why[BIN_WHY_SIZE])
{
    *entry = (struct bin_entry){ .survey = survey, .count = 1 };
    entry->parts[0] = (struct bin_part){ .volume = volume, .label = volume_ref_title(volume) };
    text_copy(entry->id, id);

    int error = lock ? lock_home(entry, 0, why) : 0;
    if (!error || error == -ENOENT)
        error = read_part(entry, 0, why);
    if (error)
        return error;
    if (entry->parts[0].state == BIN_MISSING)
        return bin_fail(why, -ENOENT, "it is no longer in the recycle bin");

    entry->record = entry->parts[0].record;
    entry->is_home = entry->record &&
                     json_says(entry->record, "volume", label_at(entry->record, 0));
    return entry->is_home ? read_other_parts(entry, why) : 0;
}

void
bin_entry_close(struct bin_entry *entry)
{
    for (unsigned n = 0; n < entry->count; n++)
        json_decref(entry->parts[n].record);
    if (entry->locked)
        close(entry->lock_fd);
    *entry = (struct bin_entry){ 0 };
}

const struct volume_ref *
bin_home(const struct bin_entry *entry)
{
    return survey_volume(entry->survey, label_at(entry->record, 0));
}

bool
bin_may_have_home(const struct bin_entry *entry)
{
    const struct volume_ref *home = bin_home(entry);
    char bin[PATH_MAX], path[PATH_MAX];

    if (!json_says(entry->record, "volume", entry->parts[0].label))
        return false;
    if (!home)
        return true;

    tree_path(path, "%s/%s" RECYCLE_SUFFIX, bin_folder(home, bin), entry->id);
    return !access(path, F_OK) || errno != ENOENT;
}

/* --- changing --------------------------------------------------------------------------------- */

int
bin_save(struct bin_entry *entry, unsigned n, char why[BIN_WHY_SIZE])
{
    CLEANUP_FREE char *text = json_dumps(entry->parts[n].record, JSON_COMPACT);
    char path[PATH_MAX];
    bin_path(entry, n, RECYCLE_SUFFIX, path);

    if (!text || strlen(text) > RECYCLE_RECORD_MAX)
        return bin_fail_at(why, text ? -E2BIG : -ENOMEM, path);

    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0 || fsetxattr(fd, RECYCLE_RECORD, text, strlen(text), 0) || fsync(fd))
        return bin_fail_at(why, -errno, path);
    return 0;
}

/* Returns 0, or -1 with errno. */
static int
write_claim(int fd, enum bin_state from, enum bin_state to)
{
    if (to == BIN_KEPT)
        return fremovexattr(fd, RECYCLE_CLAIM);

    /* For an unclaimed part we compete with the purge of mount.botella, and only one may win. */
    int flags = from == BIN_KEPT || from == BIN_GONE ? XATTR_CREATE : 0;
    if (MUTATE(PURGE_UNCLAIMED))
        flags = 0;
    return fsetxattr(fd, RECYCLE_CLAIM, claims[to], RECYCLE_CLAIM_SIZE, flags);
}

int
bin_set_state(struct bin_entry *entry, unsigned n, enum bin_state state, char why[BIN_WHY_SIZE])
{
    struct bin_part *part = &entry->parts[n];
    char path[PATH_MAX];
    if (part->state == state)
        return 0;

    CLEANUP_CLOSE int fd = open(bin_path(entry, n, RECYCLE_SUFFIX, path),
                                O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0 || write_claim(fd, part->state, state)) {
        if (errno != EEXIST && errno != ENOENT && errno != ESTALE)
            return bin_fail_at(why, -errno, path);
        part->state = BIN_GONE;
        return bin_fail(why, -ENOENT, "it has just been purged from volume %s", part->label);
    }

    part->state = state;
    if (fsync(fd) && errno != ESTALE)
        return bin_fail_at(why, -errno, path);

    /* The hosts' sweeps watch this time stamp. */
    (void)utimensat(AT_FDCWD, bin_folder(part->volume, path), NULL, AT_SYMLINK_NOFOLLOW);
    return 0;
}

int
bin_keep(struct bin_entry *entry, enum bin_state state, char why[BIN_WHY_SIZE])
{
    int error = 0;
    for (unsigned n = 0; !error && n < entry->count; n++)
        if (entry->parts[n].state < BIN_GONE)
            error = bin_set_state(entry, n, state, why);
    return error;
}

int
bin_make(const struct volume_ref *volume, char ret_path[PATH_MAX], char why[BIN_WHY_SIZE])
{
    if (mkdir(bin_folder(volume, ret_path), 0700) && errno != EEXIST)
        return bin_fail_at(why, -errno, ret_path);
    return 0;
}

/* An ID begins with a number above all others on the entry's volumes, so IDs sort by age. */
static int
choose_id(struct bin_entry *entry, char why[BIN_WHY_SIZE])
{
    json_auto_t *ids = json_array();
    unsigned long long highest = 0;
    char random[9];
    uuid_t uuid;
    int error = 0;

    for (unsigned n = 0; !error && n < entry->count; n++)
        error = bin_ids(entry->parts[n].volume, ids, why);
    for (size_t i = 0; i < json_array_size(ids); i++)
        highest = MAX_OF(highest, strtoull(json_string_value(json_array_get(ids, i)), NULL, 10));

    uuid_generate_random(uuid);
    text_hex(uuid, 4, random);
    snprintf(entry->id, sizeof entry->id, "%llu-%s", MIN_OF(highest, 1ull << 59) + 1, random);
    return error;
}

static int
create_part(struct bin_entry *entry, unsigned n, char why[BIN_WHY_SIZE])
{
    char path[PATH_MAX];

    int error = bin_make(entry->parts[n].volume, path, why);
    if (error)
        return error;

    if (n == 0) {
        error = lock_home(entry, O_CREAT | O_EXCL, why);
        if (error)
            return error;
    } else if (mknod(bin_path(entry, n, RECYCLE_SUFFIX, path), S_IFREG | 0600, 0)) {
        return bin_fail_at(why, -errno, path);
    }

    error = bin_set_state(entry, n, BIN_OPEN, why);
    if (error)
        return error;
    return bin_save(entry, n, why);
}

int
bin_entry_create(struct bin_entry *entry, const struct bin_survey *survey, const json_t *record,
                 char why[BIN_WHY_SIZE])
{
    *entry = (struct bin_entry){ .survey = survey, .is_home = true };

    if (!is_valid(record))
        return bin_fail(why, -E2BIG, "its files are on more than %d volumes", BIN_PARTS_MAX);

    for (unsigned n = 0; label_at(record, n); n++) {
        const struct volume_ref *volume = survey_volume(survey, label_at(record, n));
        if (!volume)
            return bin_fail(why, -ENODEV, "a volume without a label has no recycle bin");
        json_t *copy = json_deep_copy(record);
        json_object_set_new(copy, "volume", json_string(label_at(record, n)));
        entry->parts[entry->count++] = (struct bin_part){
            .volume = volume,
            .label = volume_ref_title(volume),
            .record = copy,
            .state = BIN_MISSING,
        };
    }

    entry->record = entry->parts[0].record;
    int error = choose_id(entry, why);
    for (unsigned n = 0; !error && n < entry->count; n++)
        error = create_part(entry, n, why);
    return error;
}

/* --- checking and purging --------------------------------------------------------------------- */

static bool
exists(const struct bin_part *part)
{
    return part->state != BIN_MISSING && part->state != BIN_UNMOUNTED;
}

static int
check_part(const struct bin_entry *entry, unsigned n, uint64_t *used_bytes, char why[BIN_WHY_SIZE])
{
    const struct bin_part *part = &entry->parts[n];
    struct tree_size size = { 0 };
    char path[PATH_MAX];

    int error = exists(part) ? tree_measure(bin_path(entry, n, "", path), &size) : 0;
    *used_bytes += size.used_bytes;
    if (error)
        return bin_fail_at(why, error, path);

    if (part->state == BIN_UNMOUNTED)
        return bin_fail(why, -ENODEV, "it has disks on volume %s, which is not mounted here",
                        part->label);
    if (part->state == BIN_GONE || part->state == BIN_MISSING)
        return bin_fail(why, BOT_EREFUSED, "its files on volume %s were purged", part->label);
    if (part->state == BIN_DAMAGED)
        return bin_fail(why, BOT_EREFUSED, "its record is damaged; the files are in %s", path);
    if (size.files != (uint64_t)json_number(part->record, "files") ||
        size.size_bytes != (uint64_t)json_number(part->record, "size_bytes"))
        return bin_fail(why, BOT_EREFUSED, "files in %s are missing or were changed", path);
    return 0;
}

int
bin_check_whole(const struct bin_entry *entry, uint64_t *used_bytes, char why[BIN_WHY_SIZE])
{
    /* All parts are measured.  The home comes last, so that its failure is the one reported. */
    int result = 0;
    for (unsigned n = entry->count; n--;) {
        int error = check_part(entry, n, used_bytes, why);
        if (error)
            result = error;
    }

    if (result || entry->is_home)
        return result;
    return bin_fail(why, BOT_EREFUSED, "these are only disks; its definition %s volume %s",
                    bin_may_have_home(entry) ? "is on" : "was purged from",
                    label_at(entry->record, 0));
}

int
bin_check_unused(const struct bin_entry *entry, char why[BIN_WHY_SIZE])
{
    char path[PATH_MAX];
    int error = 0;
    for (unsigned n = 0; !error && n < entry->count; n++)
        if (exists(&entry->parts[n]))
            error = file_check_unused(bin_path(entry, n, "", path), why, BIN_WHY_SIZE);
    return error;
}

static int
remove_part(struct bin_entry *entry, unsigned n, char why[BIN_WHY_SIZE])
{
    char path[PATH_MAX];
    int error = tree_remove(AT_FDCWD, bin_path(entry, n, "", path));
    if (!error)
        error = tree_remove(AT_FDCWD, bin_path(entry, n, RECYCLE_SUFFIX, path));
    if (!error)
        error = file_sync_folder_of(path);
    return bin_fail_at(why, error, path);
}

struct lending {
    const struct bin_entry *entry;
    unsigned part;
    char *why;
};

static int
move_back(const char *from, const char *folder, const char *to)
{
    int error = file_make_folder(folder, 0711);
    if (error)
        return error;
    if (renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE))
        return -errno;
    return file_sync_folder_of(to);
}

/* Returns to 'guest' the disks in the part that it names and lacks, if it has the entry's UUID. */
static int
give_back(void *arg, const struct registered *guest)
{
    const struct lending *it = arg;
    const struct bin_part *part = &it->entry->parts[it->part];
    const char *uuid = json_str(it->entry->record, "uuid");
    char disks[PATH_MAX], from[PATH_MAX], folder[PATH_MAX], to[PATH_MAX];

    if (!json_says_uuid(it->entry->record, "uuid", guest->uuid))
        return 0;
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    if (!conf || guest_conf_parse(guest->text, guest->size, GUEST_CONF_NAME, NULL, conf))
        return 0;

    bin_path(it->entry, it->part, BIN_DISKS, disks);
    tree_path(folder, "%s/" GUEST_DISKS_FOLDER "/%s", part->volume->mount_point, uuid);
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &conf->disks[n];
        if (strcmp(disk->volume, part->label))
            continue;
        /* The replicated disks of a guest that is away are with its replica. */
        if (guest->state == SURVEY_AWAY && disk->backup)
            continue;

        tree_path(from, "%s/%s", disks, disk->file);
        tree_path(to, "%s/%s", folder, disk->file);
        if (access(from, F_OK) || access(to, F_OK) == 0)
            continue;

        int error = move_back(from, folder, to);
        if (error)
            return bin_fail(it->why, error, "%s needs %s, which cannot be put back: %s",
                            guest->title, from, bot_strerror(error));
        log_info("%s is put back, not purged: %s needs it", to, guest->title);
    }
    return 0;
}

/* An earlier release, or a host that lacks a volume, may have deleted a copy together with the
 * disks of its original. */
static int
return_disks(const struct bin_entry *entry, unsigned n, char why[BIN_WHY_SIZE])
{
    const struct bin_part *part = &entry->parts[n];
    char path[PATH_MAX];

    if (!exists(part) || part->state == BIN_GONE)
        return 0;
    if (access(bin_path(entry, n, BIN_DISKS, path), F_OK))
        return 0;

    struct lending lending = { .entry = entry, .part = n, .why = why };
    return register_each(entry->survey, part->volume, SURVEY_HERE | SURVEY_MOVING | SURVEY_AWAY,
                         give_back, &lending, why);
}

int
bin_purge(struct bin_entry *entry, char why[BIN_WHY_SIZE])
{
    int error = MUTATE(PURGE_IN_USE) ? 0 : bin_check_unused(entry, why);
    for (unsigned n = 0; !error && n < entry->count; n++)
        error = return_disks(entry, n, why);
    if (error)
        return error;

    /* -ENOENT: mount.botella is purging that part already. */
    for (unsigned n = 0; n < entry->count; n++) {
        if (!exists(&entry->parts[n]))
            continue;
        error = bin_set_state(entry, n, BIN_GONE, why);
        if (error && error != -ENOENT)
            return error;
    }

    /* The home goes last. */
    error = 0;
    for (unsigned n = entry->count; !error && n--;)
        if (exists(&entry->parts[n]))
            error = remove_part(entry, n, why);
    return error;
}

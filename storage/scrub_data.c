/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "storage/scrub_data.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/files/guest_sums.h"
#include "hypervisor/files/snapshot_identity.h"
#include "storage/volumes.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define RUN_BLOCKS 64U
#define RUN_BYTES ((size_t)RUN_BLOCKS * SUMS_BLOCK_BYTES)
#define RANGES_TOLD_MAX 1000
#define LISTINGS_MAX 4 /* of the guests, which may be renamed meanwhile */
#define STALLS_MAX 8   /* snapshots of a file that vanish before anything of them is read */
#define PROGRESS_MS 500
/* Reads fail for a moment while the guest's host changes its snapshots. */
#define READ_TRIES 20
#define READ_PAUSE_MS 100

struct scrub {
    struct storage_op *op;
    const json_t *volume; /* whose data is read */
    const json_t *home;   /* the one whose guests are being visited */
    json_t *foreign;      /* { UUID: true }: it has disks here, and was not visited yet */
    uint64_t bytes_per_s;
    uint64_t due_ns;  /* of the next read */
    uint64_t told_ms; /* last progress */
    uint8_t *buffer;  /* RUN_BYTES, aligned */

    uint64_t checked_bytes, damaged_bytes, unreadable_bytes;
    unsigned guests, guests_without_sums;
    json_t *damage;
};

struct guest {
    struct scrub *scrub;
    const char *name;
    char home[PATH_MAX];   /* its folder */
    char folder[PATH_MAX]; /* of its files on the scrubbed volume */
    bool lacks_sums;
};

/* A file, as the newest snapshot with checksums has it. */
struct file {
    const char *name;
    struct guest_sums base;
    uint64_t offset;       /* up to which it is checked, also in earlier snapshots */
    struct sums_page sums; /* of the page at 'offset' */
    struct byte_span damaged;
};

/* --- reading ---------------------------------------------------------------------------------- */

/* The file is open only for a moment, so that a scrub keeps no guest or volume busy.  Returns the
 * descriptor, -ENOENT if the snapshot has gone, or another error. */
static int
open_base(const struct guest_sums *base)
{
    struct stat status = { 0 };
    int fd = open(base->path, O_RDONLY | O_DIRECT | O_CLOEXEC);
    int error = fd < 0 || fstat(fd, &status) ? -errno : 0;
    if (!error && snapshot_identity(base->path, status.st_ino) == base->identity)
        return fd;

    scope_close(&fd);
    return !error || error == -ESTALE ? -ENOENT : error;
}

static int
read_once(struct scrub *scrub, const struct file *file, size_t size)
{
    CLEANUP_CLOSE int fd = open_base(&file->base);
    if (fd < 0)
        return fd;

    ssize_t got = pread(fd, scrub->buffer, size, (off_t)file->offset);
    if (got < 0)
        return errno == ESTALE ? -ENOENT : -errno;
    if ((size_t)got < size && file->offset + (uint64_t)got < file->base.size)
        return -EIO;

    memset(scrub->buffer + got, 0, size - (size_t)got);
    return 0;
}

/* Whether the snapshot has data in the next 'size' bytes. */
static bool
has_data(const struct file *file, uint64_t size)
{
    CLEANUP_CLOSE int fd = open_base(&file->base);
    off_t data = fd < 0 ? -1 : lseek(fd, (off_t)file->offset, SEEK_DATA);
    return data >= 0 && (uint64_t)data < file->offset + size;
}

/* The files of an unmounted volume look deleted, and those of a lost one unreadable. */
static int
check_mounted(struct scrub *scrub)
{
    json_auto_t *status = NULL;
    int error = storage_volume_ask(scrub->op, scrub->volume, "volume.status", NULL,
                                   STORAGE_STATUS_MS, &status);
    if (error == -ECANCELED)
        return error;
    return error || storage_volume_is_lost(status) ? -ENODEV : 0;
}

static int
read_run(struct scrub *scrub, const struct file *file, size_t size)
{
    for (unsigned tries = 1;; tries++) {
        int error = read_once(scrub, file, size);
        if (!error || error == -ENOENT || tries == READ_TRIES)
            return error;
        if (storage_sleep(scrub->op, READ_PAUSE_MS))
            return -ECANCELED;
    }
}

static int
pace(struct scrub *scrub, const char *guest, size_t size)
{
    uint64_t now_ns = clock_now_ns();
    uint64_t wait_ns = scrub->due_ns - MIN_OF(scrub->due_ns, now_ns);
    scrub->due_ns = now_ns + wait_ns + size * NS_PER_S / scrub->bytes_per_s;

    if (now_ns / NS_PER_MS - scrub->told_ms >= PROGRESS_MS) {
        scrub->told_ms = now_ns / NS_PER_MS;
        storage_tell(scrub->op,
                     json_pack("{s:o}", "text",
                               json_sprintf("data of guest %s (%llu MiB in all)", guest,
                                            (unsigned long long)scrub->checked_bytes >> 20)));
    }
    return storage_sleep(scrub->op, (unsigned)(wait_ns / NS_PER_MS));
}

/* --- one file --------------------------------------------------------------------------------- */

static void
add_damage(struct guest *guest, struct file *file, uint64_t offset)
{
    struct scrub *scrub = guest->scrub;
    bool continues = file->damaged.end && file->damaged.end == offset;
    size_t count = json_array_size(scrub->damage);

    scrub->damaged_bytes += SUMS_BLOCK_BYTES;
    span_widen(&file->damaged, (struct byte_span){ offset, offset + SUMS_BLOCK_BYTES });
    if (count == RANGES_TOLD_MAX)
        return;

    if (continues) {
        json_t *last = json_array_get(scrub->damage, count - 1);
        json_int_t length = json_number(last, "length") + SUMS_BLOCK_BYTES;
        json_object_set_new(last, "length", json_integer(length));
        return;
    }
    json_array_append_new(scrub->damage,
                          json_pack("{s:s, s:s, s:o, s:I, s:i}", "guest", guest->name,
                                    "volume_uuid", json_str(scrub->home, "uuid"), "file",
                                    rpc_json_text(file->name), "offset", (json_int_t)offset,
                                    "length", (int)SUMS_BLOCK_BYTES));
}

/* Checks the next 'count' blocks. */
static int
check_run(struct guest *guest, struct file *file, const uint32_t *sums, unsigned count)
{
    struct scrub *scrub = guest->scrub;
    size_t size = (size_t)count * SUMS_BLOCK_BYTES;

    int error = pace(scrub, guest->name, size);
    if (!error)
        error = read_run(scrub, file, size);
    if (error == -ECANCELED || error == -ENOENT)
        return error;
    if (error) {
        if (!scrub->unreadable_bytes)
            storage_warn(scrub->op, "%s cannot be read at offset %llu: %s", file->base.path,
                         (unsigned long long)file->offset, bot_strerror(error));
        scrub->unreadable_bytes += size;
        return check_mounted(scrub);
    }

    const struct byte_span accepted = file->base.accepted;
    scrub->checked_bytes += size;
    for (size_t at = 0; at < size; at += SUMS_BLOCK_BYTES) {
        uint64_t offset = file->offset + at;
        bool is_accepted = offset < accepted.end && offset + SUMS_BLOCK_BYTES > accepted.begin;
        if (sums_of(scrub->buffer + at, SUMS_BLOCK_BYTES) != *sums++ && !is_accepted)
            add_damage(guest, file, offset);
    }
    return 0;
}

static void
note_damage(const struct guest *guest, struct file *file)
{
    int error = file->damaged.end ? guest_changed_note(guest->home, file->name, file->damaged) : 0;
    if (error)
        storage_warn(guest->scrub->op,
                     "the damage of guest %s cannot be noted in %s, so its backups are still "
                     "pruned: %s",
                     guest->name, guest->home, bot_strerror(error));
    file->damaged = (struct byte_span){ 0 };
}

static bool
can_check(uint32_t sum)
{
    return sum != SUMS_UNKNOWN && sum != SUMS_DOUBTED;
}

/* Checks from file->offset to the end of its page. */
static int
check_page(struct guest *guest, struct file *file)
{
    const uint32_t *sums = file->sums.blocks;
    struct sums_key key = { .identity = file->base.identity,
                            .page = (uint32_t)(file->offset / SUMS_PAGE_BYTES) };
    text_copy(key.file, file->name);
    int error = sums_read(file->base.sums, &key, &file->sums);
    if (error)
        return error;

    unsigned first = (unsigned)(file->offset % SUMS_PAGE_BYTES / SUMS_BLOCK_BYTES);
    for (unsigned next; first < SUMS_PAGE_BLOCKS; first = next) {
        bool is_known = can_check(sums[first]);
        unsigned end = is_known ? MIN_OF(first + RUN_BLOCKS, SUMS_PAGE_BLOCKS) : SUMS_PAGE_BLOCKS;
        for (next = first + 1; next < end && can_check(sums[next]) == is_known;)
            next++;

        uint64_t size = (uint64_t)(next - first) * SUMS_BLOCK_BYTES;
        error = is_known ? check_run(guest, file, &sums[first], next - first) : 0;
        if (error)
            return error;
        if (!is_known && !guest->lacks_sums)
            guest->lacks_sums = has_data(file, size);
        file->offset += size;
    }
    return 0;
}

static int
check_snapshot(struct guest *guest, struct file *file)
{
    int error = 0;
    while (!error && file->offset < file->base.size) {
        error = check_page(guest, file);
        note_damage(guest, file);
    }
    return error;
}

/* A backup that ends meanwhile replaces the snapshot, and the check continues in the new one. */
static int
check_file(struct guest *guest, const char *name)
{
    const struct guest_file place = { guest->home, guest->folder, name };
    CLEANUP_FREE struct file *file = calloc(1, sizeof *file);
    if (!file)
        return -ENOMEM;
    file->name = name;

    for (unsigned stalls = 0; stalls < STALLS_MAX;) {
        int error = guest_sums_newest(&place, NULL, &file->base);
        if (error == -ENOENT)
            break;
        if (error)
            return error;

        uint64_t began = file->offset;
        error = check_snapshot(guest, file);
        sums_close(file->base.sums);
        if (error != -ENOENT)
            return error;
        stalls += file->offset == began;
    }

    /* Nothing is left to check in a file that has gone. */
    char path[PATH_MAX];
    struct stat status;
    if (stat(tree_path(path, "%s/%s", guest->folder, name), &status) == 0 && status.st_size)
        guest->lacks_sums = true;
    return 0;
}

/* --- one guest -------------------------------------------------------------------------------- */

/* Adds the names that a snapshot of the folder would have. */
static int
add_file(void *names, int, const struct dirent *entry)
{
    const char *name = entry->d_name;
    if (entry->d_type != DT_REG || *name == '.' || strcmp(name, GUEST_CONF_NAME) == 0 ||
        strcmp(name, "run.json") == 0)
        return 0;
    return json_array_append_new(names, json_string_nocheck(name)) ? -ENOMEM : 0;
}

static bool
find_folders(struct guest *guest)
{
    const struct scrub *scrub = guest->scrub;
    char path[PATH_MAX];

    tree_path(guest->home, "%s/vms/%s", json_str(scrub->home, "mount_point"), guest->name);
    if (scrub->home == scrub->volume) {
        text_copy(guest->folder, guest->home);
        return true;
    }

    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    if (!conf || guest_conf_read(tree_path(path, "%s/" GUEST_CONF_NAME, guest->home), NULL, conf))
        return false;

    text_lower(conf->uuid);
    json_object_del(scrub->foreign, conf->uuid);
    tree_path(guest->folder, "%s/" GUEST_DISKS_FOLDER "/%s", json_str(scrub->volume, "mount_point"),
              conf->uuid);
    return true;
}

static int
check_guest(struct scrub *scrub, const char *name)
{
    struct guest guest = { .scrub = scrub, .name = name };
    json_auto_t *files = json_array();
    if (scrub->op->op.cancelled)
        return -ECANCELED;
    if (!find_folders(&guest))
        return 0;

    int error = tree_each(AT_FDCWD, guest.folder, add_file, files);
    for (size_t i = 0; !error && i < json_array_size(files); i++)
        error = check_file(&guest, json_string_value(json_array_get(files, i)));

    scrub->guests += json_array_size(files) > 0;
    scrub->guests_without_sums += guest.lacks_sums;
    return error;
}

/* --- the volume ------------------------------------------------------------------------------- */

static int
add_name(void *names, int, const struct dirent *entry)
{
    if (entry->d_type != DT_DIR || text_check_name(entry->d_name))
        return 0;
    return json_object_set_new(names, entry->d_name, json_true()) ? -ENOMEM : 0;
}

/* Adds the guests' names or UUIDs in a folder of the volume to the keys of 'names'. */
static int
list_folder(const json_t *volume, const char *folder, json_t *names)
{
    char path[PATH_MAX];
    tree_path(path, "%s/%s", json_str(volume, "mount_point"), folder);
    return tree_each(AT_FDCWD, path, add_name, names);
}

static int
check_guests_of(struct scrub *scrub, const json_t *home)
{
    json_auto_t *done = json_object();
    scrub->home = home;

    for (unsigned listings = 0; listings < LISTINGS_MAX; listings++) {
        json_auto_t *names = json_object();
        size_t before = json_object_size(done);
        int error = list_folder(home, "vms", names);
        if (error)
            return error;

        const char *name;
        json_t *value;
        json_object_foreach(names, name, value) {
            error = json_object_get(done, name) ? 0 : check_guest(scrub, name);
            if (error)
                return error;
            json_object_set(done, name, value);
        }
        if (json_object_size(done) == before)
            break;
    }
    return 0;
}

/* Counts the guests that have disks here, and their folder on a volume that this host lacks. */
static int
count_strangers(struct scrub *scrub)
{
    const char *uuid;
    json_t *value;
    json_object_foreach(scrub->foreign, uuid, value) {
        char path[PATH_MAX];
        json_auto_t *files = json_array();
        tree_path(path, "%s/" GUEST_DISKS_FOLDER "/%s", json_str(scrub->volume, "mount_point"),
                  uuid);
        int error = tree_each(AT_FDCWD, path, add_file, files);
        if (error)
            return error;

        scrub->guests += json_array_size(files) > 0;
        scrub->guests_without_sums += json_array_size(files) > 0;
    }
    return 0;
}

/* The checksums of a disk are in its guest's folder, also if that is on another volume. */
static int
check_foreign_disks(struct scrub *scrub)
{
    int error = list_folder(scrub->volume, GUEST_DISKS_FOLDER, scrub->foreign);
    if (error || !json_object_size(scrub->foreign))
        return error;

    json_auto_t *volumes = storage_volumes(scrub->op);
    const json_t *home;
    size_t i;
    json_array_foreach(volumes, i, home) {
        if (json_says(home, "uuid", json_str(scrub->volume, "uuid")) ||
            strcmp(json_str(home, "zone"), json_str(scrub->volume, "zone")) != 0)
            continue;

        error = check_guests_of(scrub, home);
        if (error)
            return error;
    }
    return count_strangers(scrub);
}

int
storage_scrub_data(struct storage_op *op, const json_t *volume, uint64_t rate_mib,
                   json_t **ret_data)
{
    const char *label = json_str(volume, "label");
    CLEANUP_FREE uint8_t *buffer = aligned_alloc(SUMS_BLOCK_BYTES, RUN_BYTES);
    json_auto_t *foreign = json_object();
    struct scrub scrub = {
        .foreign = foreign,
        .op = op,
        .volume = volume,
        .bytes_per_s = rate_mib << 20,
        .told_ms = clock_now_ms(),
        .buffer = buffer,
        .damage = json_array(),
    };

    int error = buffer ? check_guests_of(&scrub, volume) : -ENOMEM;
    if (!error)
        error = check_foreign_disks(&scrub);
    if (!error)
        error = check_mounted(&scrub);

    *ret_data = json_pack("{s:I, s:I, s:I, s:i, s:i, s:o}", "checked_bytes",
                          (json_int_t)scrub.checked_bytes, "damaged_bytes",
                          (json_int_t)scrub.damaged_bytes, "unreadable_bytes",
                          (json_int_t)scrub.unreadable_bytes, "guests", (int)scrub.guests,
                          "guests_without_checksums", (int)scrub.guests_without_sums, "damage",
                          scrub.damage);

    if (error == -ECANCELED)
        return storage_fail(op, error, "the scrub of volume %s was cancelled", label);
    if (error)
        return storage_fail(op, error, "the guest data of volume %s was not checked completely: %s",
                            label,
                            error == -ENODEV ? "its mount has ended or does not respond"
                                             : bot_strerror(error));
    return 0;
}

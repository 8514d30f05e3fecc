/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "storage/scrub_data.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/scrub_notes.h"
#include "base/text.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/files/guest_doubt.h"
#include "hypervisor/files/guest_sums.h"
#include "storage/scrub_tally.h"
#include "storage/volumes.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define RUN_BLOCKS 64U
#define RUN_BYTES ((size_t)RUN_BLOCKS * SUMS_BLOCK_BYTES)
#define RANGES_TOLD_MAX 1000
#define REFUSALS_TOLD_MAX 100
#define LISTINGS_MAX 4 /* of the guests, which may be renamed meanwhile */
#define STALLS_MAX 8   /* snapshots of a file that vanish before anything of them is read */
#define PROGRESS_MS 500
/* A weekly backup covers its guest.  An interrupted scrub counts as long. */
#define RECENT_S (UINT64_C(8) * 24 * 3600)
/* Reads fail for a moment while the guest's host changes its snapshots. */
#define READ_TRIES 20
#define READ_PAUSE_MS 100

struct scrub {
    struct storage_op *op;
    const json_t *volume; /* whose data is read */
    const json_t *home;   /* the one whose guests are being visited */
    json_t *foreign;      /* { UUID: true }: it has disks here, and was not visited yet */
    struct scrub_order order;
    uint64_t resumes_after_s; /* when a scrub last ended */
    uint64_t due_ns;          /* of the next read */
    uint64_t told_ms;         /* last progress */
    uint8_t *buffer;          /* RUN_BYTES, aligned */

    struct scrub_tally tally; /* of the guests that are done */
    json_t *damage;
    json_t *cleared;  /* [{guest, volume_uuid}] of those whose doubt has ended */
    json_t *refusals; /* [{guest, why}] of those that got no checksums */
};

struct guest {
    struct scrub *scrub;
    const char *name;
    char home[PATH_MAX];   /* its folder */
    char folder[PATH_MAX]; /* of its files on the scrubbed volume */
    struct scrub_tally tally;
    bool has_own_sums;
    bool needs_own_sums; /* no recent backup covers all its data */

    /* Whether it is in doubt, and all that it has so far is seen to be as it was at 'summed_ms'. */
    bool may_be_cleared;
    int64_t summed_ms;
};

/* A file, as the newest snapshot with checksums has it. */
struct file {
    const char *name;
    struct guest_sums base;
    uint64_t offset;          /* up to which it is checked, also in earlier snapshots */
    struct sums_page sums;    /* of the page at 'offset' */
    struct byte_span damaged; /* the range that is being found */
    uint64_t checked_bytes;
    bool lacks_sums, is_damaged;
    bool has_skipped; /* blocks that were accepted */
    int64_t time_ms;  /* of the checksums; 0: there are none */
};

/* --- reading ---------------------------------------------------------------------------------- */

/* The file is open only for a moment, so that a scrub keeps no guest or volume busy. */
static int
open_base(const struct guest_sums *base)
{
    return guest_sums_open_file(base, O_RDONLY | O_DIRECT);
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

/* Whether the snapshot may have data in the next 'size' bytes. */
static bool
may_have_data(const struct file *file, uint64_t size)
{
    CLEANUP_CLOSE int fd = open_base(&file->base);
    off_t data = fd < 0 ? -1 : lseek(fd, (off_t)file->offset, SEEK_DATA);
    if (data < 0)
        return fd < 0 || errno != ENXIO;
    return (uint64_t)data < file->offset + size;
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
    unsigned wait_ms = sums_pace_ms(&scrub->due_ns, now_ns, size, scrub->order.rate_mib << 20);

    if (now_ns / NS_PER_MS - scrub->told_ms >= PROGRESS_MS) {
        scrub->told_ms = now_ns / NS_PER_MS;
        storage_tell(scrub->op,
                     json_pack("{s:o}", "text",
                               json_sprintf("data of guest %s (%llu MiB in all)", guest,
                                            (unsigned long long)scrub->tally.checked_bytes >> 20)));
    }
    return storage_sleep(scrub->op, wait_ms);
}

/* --- one file --------------------------------------------------------------------------------- */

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

/* Beyond the ranges that are told, each page gets one finding. */
static void
add_damage(struct guest *guest, struct file *file, uint64_t offset)
{
    struct scrub *scrub = guest->scrub;
    bool continues = file->damaged.end && file->damaged.end == offset;
    size_t count = json_array_size(scrub->damage);
    if (!continues && count < RANGES_TOLD_MAX)
        note_damage(guest, file);

    guest->tally.damaged_bytes += SUMS_BLOCK_BYTES;
    file->is_damaged = true;
    span_widen(&file->damaged, span_at(offset, SUMS_BLOCK_BYTES));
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
        if (!guest->tally.unreadable_bytes)
            storage_warn(scrub->op, "%s cannot be read at offset %llu: %s", file->base.path,
                         (unsigned long long)file->offset, bot_strerror(error));
        guest->tally.unreadable_bytes += size;
        return check_mounted(scrub);
    }

    const struct byte_span accepted = file->base.accepted;
    file->checked_bytes += size;
    for (size_t at = 0; at < size; at += SUMS_BLOCK_BYTES) {
        uint64_t offset = file->offset + at;
        bool is_accepted = span_overlaps(accepted, span_at(offset, SUMS_BLOCK_BYTES));
        file->has_skipped |= is_accepted;
        if (sums_of(scrub->buffer + at, SUMS_BLOCK_BYTES) != *sums++ && !is_accepted)
            add_damage(guest, file, offset);
    }
    return 0;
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
        if (!is_known && !file->lacks_sums)
            file->lacks_sums = may_have_data(file, size);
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
check_newest(struct guest *guest, struct file *file, const struct guest_sums_choice *choice)
{
    const struct guest_file place = { guest->home, guest->folder, file->name };

    for (unsigned stalls = 0; stalls < STALLS_MAX;) {
        int error = guest_sums_newest(&place, choice, &file->base);
        if (error == -ENOENT)
            break;
        if (error)
            return error;

        uint64_t began = file->offset;
        file->time_ms = sums_time_ms(file->base.sums);
        error = check_snapshot(guest, file);
        sums_close(file->base.sums);
        if (error != -ENOENT)
            return error;
        stalls += file->offset == began;
    }

    /* Nothing is left to check in a file that has gone. */
    char path[PATH_MAX];
    struct stat status;
    tree_path(path, "%s/%s", guest->folder, file->name);
    file->time_ms = 0;
    file->lacks_sums = stat(path, &status) ? errno != ENOENT : status.st_blocks > 0;
    return 0;
}

static uint64_t
wall_s(void)
{
    return (uint64_t)clock_wall_ns() / NS_PER_S;
}

/* Whether all of the file as it is now was compared. */
static bool
is_proven(const struct guest *guest, const struct file *file)
{
    if (!file->time_ms || file->lacks_sums || file->is_damaged || file->has_skipped)
        return false;

    json_auto_t *files = NULL;
    json_t *args = json_pack("{s:o, s:s}", "path",
                             json_sprintf("vms/%s/%s", guest->name, file->name), "snapshot",
                             file->base.snapshot);
    if (storage_volume_ask(guest->scrub->op, guest->scrub->volume, "snapshot.diff", args, 0,
                           &files))
        return false;

    const json_t *changes = json_array_get(files, 0);
    const json_t *ranges = json_object_get(changes, "ranges");
    return json_is_array(ranges) && !json_array_size(ranges) &&
           json_is_null(json_object_get(changes, "next"));
}

static void
weigh_doubt(struct guest *guest, const struct file *backed_up, const struct file *own)
{
    if (!guest->may_be_cleared)
        return;

    const struct file *proof = is_proven(guest, backed_up) ? backed_up : own;
    guest->may_be_cleared = proof == backed_up || is_proven(guest, own);
    guest->summed_ms = MAX_OF(guest->summed_ms, proof->time_ms);
}

/* Checks it against the checksums of its last backup, and then against the scrub's own. */
static int
check_file(struct guest *guest, const char *name)
{
    CLEANUP_FREE struct file *backed_up = calloc(2, sizeof *backed_up);
    if (!backed_up)
        return -ENOMEM;
    struct file *own = &backed_up[1];
    backed_up->name = own->name = name;

    int error = check_newest(guest, backed_up, &(struct guest_sums_choice){ GUEST_SUMS_BACKUP });
    own->lacks_sums = backed_up->is_damaged;
    if (!error && !backed_up->is_damaged)
        error = check_newest(guest, own, &(struct guest_sums_choice){ GUEST_SUMS_SCRUB });

    bool is_old = backed_up->time_ms && (uint64_t)backed_up->time_ms / 1000 + RECENT_S < wall_s();
    guest->needs_own_sums |= backed_up->lacks_sums || is_old;
    guest->has_own_sums |= own->time_ms != 0;
    guest->tally.guests_without_sums |= backed_up->lacks_sums && own->lacks_sums;
    guest->tally.checked_bytes += MAX_OF(backed_up->checked_bytes, own->checked_bytes);
    if (!error)
        weigh_doubt(guest, backed_up, own);
    return error;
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

/* Returns -ECANCELED or 0: a guest that cannot have a snapshot is only left without checksums. */
static int
keep_own_sums(struct guest *guest)
{
    struct scrub *scrub = guest->scrub;
    struct scrub_tally *tally = &guest->tally;
    bool is_suspect = tally->damaged_bytes || tally->unreadable_bytes ||
                      guest_changed_has(guest->home);
    if (is_suspect || json_flag(scrub->volume, "read_only") ||
        (!guest->needs_own_sums && !guest->has_own_sums))
        return 0;

    char socket[PATH_MAX];
    json_auto_t *result = NULL;
    json_t *args = json_pack("{s:s, s:s, s:s, s:I, s:b}", "guest", guest->name, "volume",
                             json_str(scrub->home, "uuid"), "data_volume",
                             json_str(scrub->volume, "uuid"), "rate",
                             (json_int_t)scrub->order.rate_mib, "release", !guest->needs_own_sums);
    int error = storage_ask(scrub->op, tree_path(socket, "%s/botellad.sock", scrub->op->run_dir),
                            "backup.sums", args, 0, &result);
    if (error == -ECANCELED)
        return error;

    if (error && json_array_size(scrub->refusals) < REFUSALS_TOLD_MAX) {
        json_array_append_new(scrub->refusals,
                              json_pack("{s:s, s:o}", "guest", guest->name, "why",
                                        rpc_json_text(access(socket, F_OK) ? "botellad does not run"
                                                                           : scrub->op->reply)));
    } else if (!error && guest->needs_own_sums) {
        tally->covered_bytes = (uint64_t)json_number(result, "covered_bytes");
        tally->guests_uncovered = 0;
    }
    return 0;
}

/* Whether an interrupted scrub has checked it lately. */
static bool
recall(struct guest *guest)
{
    const struct scrub *scrub = guest->scrub;
    struct scrub_tally tally;
    if (!scrub->order.resumes || scrub_tally_load(guest->folder, &tally))
        return false;
    if (tally.ended_s <= scrub->resumes_after_s || wall_s() - tally.ended_s > RECENT_S)
        return false;

    guest->tally = tally;
    return true;
}

static bool
has_only_own_files(const struct guest *guest)
{
    char path[PATH_MAX];
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    if (!conf || guest_conf_read(tree_path(path, "%s/" GUEST_CONF_NAME, guest->home), NULL, conf))
        return false;

    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &conf->disks[n];
        if (!disk->present || disk->lun[0])
            continue;
        if (disk->volume[0] || strchr(disk->file, '/') ||
            access(tree_path(path, "%s/%s", guest->home, disk->file), F_OK))
            return false;
    }
    return true;
}

static void
clear_doubt(struct guest *guest, int64_t began_ms)
{
    const struct scrub_tally *tally = &guest->tally;
    if (!guest->may_be_cleared || !tally->guests || tally->damaged_bytes ||
        tally->unreadable_bytes || !has_only_own_files(guest))
        return;

    int error = guest_doubt_compared(guest->home, guest->summed_ms, began_ms);
    if (error)
        storage_warn(guest->scrub->op, "the doubt about guest %s cannot be ended: %s", guest->name,
                     bot_strerror(error));
    else if (!guest_doubt_has(guest->home))
        json_array_append_new(guest->scrub->cleared,
                              json_pack("{s:s, s:s}", "guest", guest->name, "volume_uuid",
                                        json_str(guest->scrub->home, "uuid")));
}

static int
check_files(struct guest *guest)
{
    struct scrub_tally *tally = &guest->tally;
    json_auto_t *files = json_array();
    int64_t began_ms = clock_wall_ns() / (int64_t)NS_PER_MS;
    guest->may_be_cleared = guest->scrub->home == guest->scrub->volume &&
                            guest_doubt_look(guest->home) > 0;

    int error = tree_each(AT_FDCWD, guest->folder, add_file, files);
    for (size_t i = 0; !error && i < json_array_size(files); i++)
        error = check_file(guest, json_string_value(json_array_get(files, i)));

    tally->guests = json_array_size(files) > 0;
    tally->covered_bytes = tally->checked_bytes;
    tally->guests_uncovered = tally->guests_without_sums;
    if (error)
        return error;

    clear_doubt(guest, began_ms);
    error = keep_own_sums(guest);
    if (error || !guest->scrub->order.resumes || !tally->guests)
        return error;

    tally->ended_s = wall_s();
    error = scrub_tally_store(guest->folder, tally);
    if (error && error != -ENOENT)
        storage_warn(guest->scrub->op, "an interrupted scrub would check guest %s again: %s",
                     guest->name, bot_strerror(error));
    return 0;
}

static int
check_guest(struct scrub *scrub, const char *name)
{
    struct guest guest = { .scrub = scrub, .name = name };
    if (scrub->op->op.cancelled)
        return -ECANCELED;
    if (!find_folders(&guest))
        return 0;

    int error = recall(&guest) ? 0 : check_files(&guest);
    scrub_tally_add(&scrub->tally, &guest.tally);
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

        const struct scrub_tally stranger = { .guests = 1,
                                              .guests_without_sums = 1,
                                              .guests_uncovered = 1 };
        if (json_array_size(files))
            scrub_tally_add(&scrub->tally, &stranger);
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

/* For volume.show, and for the schedule. */
static void
note_end(struct scrub *scrub)
{
    const char *root = json_str(scrub->volume, "mount_point");
    char text[24];
    scrub->tally.ended_s = wall_s();
    if (json_flag(scrub->volume, "read_only"))
        return;

    int length = snprintf(text, sizeof text, "%llu", (unsigned long long)scrub->tally.ended_s);
    int error = scrub_tally_store(root, &scrub->tally);
    if (!error && setxattr(root, SCRUB_NOTE_ENDED, text, (size_t)length, 0))
        error = -errno;
    if (error)
        storage_warn(scrub->op, "the end of the scrub cannot be noted on volume %s: %s",
                     json_str(scrub->volume, "label"), bot_strerror(error));
}

static uint64_t
last_end_s(const json_t *volume)
{
    struct scrub_tally last;
    return scrub_tally_load(json_str(volume, "mount_point"), &last) ? 0 : last.ended_s;
}

int
storage_scrub_data(struct storage_op *op, const json_t *volume, struct scrub_order order,
                   json_t **ret_data)
{
    const char *label = json_str(volume, "label");
    CLEANUP_FREE uint8_t *buffer = aligned_alloc(SUMS_BLOCK_BYTES, RUN_BYTES);
    json_auto_t *foreign = json_object();
    struct scrub scrub = {
        .foreign = foreign,
        .op = op,
        .volume = volume,
        .order = order,
        .resumes_after_s = last_end_s(volume),
        .refusals = json_array(),
        .cleared = json_array(),
        .told_ms = clock_now_ms(),
        .buffer = buffer,
        .damage = json_array(),
    };

    int error = buffer ? check_guests_of(&scrub, volume) : -ENOMEM;
    if (!error)
        error = check_foreign_disks(&scrub);
    if (!error)
        error = check_mounted(&scrub);
    if (!error)
        note_end(&scrub);

    *ret_data = scrub_tally_encode(&scrub.tally);
    json_object_set_new(*ret_data, "damage", scrub.damage);
    json_object_set_new(*ret_data, "cleared", scrub.cleared);
    json_object_set_new(*ret_data, "not_covered", scrub.refusals);

    if (error == -ECANCELED)
        return storage_fail(op, error, "the scrub of volume %s was cancelled", label);
    if (error)
        return storage_fail(op, error, "the guest data of volume %s was not checked completely: %s",
                            label,
                            error == -ENODEV ? "its mount has ended or does not respond"
                                             : bot_strerror(error));
    return 0;
}

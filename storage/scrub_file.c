/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "storage/scrub_file.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/files/guest_sums.h"
#include "storage/volumes.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define RUN_BLOCKS ((unsigned)(SCRUB_RUN_BYTES / SUMS_BLOCK_BYTES))
#define READS_PER_S 512
#define RANGES_TOLD_MAX 1000
#define STALLS_MAX 8 /* snapshots of a file that vanish before anything of them is read */
#define PROGRESS_MS 500
/* Reads fail for a moment while the guest's host changes its snapshots. */
#define READ_TRIES 20
#define READ_PAUSE_MS 100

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

/* A guest's request can wait for a whole read, so a slow scrub makes small ones. */
static size_t
read_size(const struct scrub *scrub)
{
    uint64_t blocks = (scrub->order.rate_mib << 20) / READS_PER_S / SUMS_BLOCK_BYTES;
    return (size_t)MAX_OF(blocks, UINT64_C(1)) * SUMS_BLOCK_BYTES;
}

/* Reads 'size' bytes into the buffer at 'at'; zeros after the end of the file. */
static int
read_part(struct scrub *scrub, const struct file *file, int fd, size_t at, size_t size)
{
    uint64_t offset = file->offset + at;
    ssize_t got = pread(fd, scrub->buffer + at, size, (off_t)offset);
    if (got < 0)
        return errno == ESTALE ? -ENOENT : -errno;
    if ((size_t)got < size && offset + (uint64_t)got < file->base.size)
        return -EIO;

    memset(scrub->buffer + at + got, 0, size - (size_t)got);
    return 0;
}

static int
read_once(struct scrub *scrub, const struct file *file, size_t size)
{
    CLEANUP_CLOSE int fd = open_base(&file->base);
    if (fd < 0)
        return fd;

    size_t step = read_size(scrub);
    int error = 0;
    for (size_t at = 0; !error && at < size; at += step)
        error = read_part(scrub, file, fd, at, MIN_OF(step, size - at));
    return error;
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

int
scrub_check_mounted(struct scrub *scrub)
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
note_damage(const struct scrubbed_guest *guest, struct file *file)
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
add_damage(struct scrubbed_guest *guest, struct file *file, uint64_t offset)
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
check_run(struct scrubbed_guest *guest, struct file *file, const uint32_t *sums, unsigned count)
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
        return scrub_check_mounted(scrub);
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
check_page(struct scrubbed_guest *guest, struct file *file)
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
check_snapshot(struct scrubbed_guest *guest, struct file *file)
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
check_newest(struct scrubbed_guest *guest, struct file *file,
             const struct guest_sums_choice *choice)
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

uint64_t
scrub_wall_s(void)
{
    return (uint64_t)clock_wall_ns() / NS_PER_S;
}

/* Whether all of the file as it is now was compared. */
static bool
is_proven(const struct scrubbed_guest *guest, const struct file *file)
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
weigh_doubt(struct scrubbed_guest *guest, const struct file *backed_up, const struct file *own)
{
    if (!guest->may_be_cleared)
        return;

    const struct file *proof = is_proven(guest, backed_up) ? backed_up : own;
    guest->may_be_cleared = proof == backed_up || is_proven(guest, own);
    guest->summed_ms = MAX_OF(guest->summed_ms, proof->time_ms);
}

int
scrub_check_file(struct scrubbed_guest *guest, const char *name)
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

    bool is_old = backed_up->time_ms &&
                  (uint64_t)backed_up->time_ms / 1000 + SCRUB_RECENT_S < scrub_wall_s();
    guest->needs_own_sums |= backed_up->lacks_sums || is_old;
    guest->has_own_sums |= own->time_ms != 0;
    guest->tally.guests_without_sums |= backed_up->lacks_sums && own->lacks_sums;
    guest->tally.checked_bytes += MAX_OF(backed_up->checked_bytes, own->checked_bytes);
    if (!error)
        weigh_doubt(guest, backed_up, own);
    return error;
}

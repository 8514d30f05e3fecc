/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/worker/mend.h"

#include "backup/source.h"
#include "base/clock.h"
#include "base/crc32c.h"
#include "base/repair_xattr.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/files/guest_repairs.h"
#include "hypervisor/files/guest_sums.h"
#include "hypervisor/files/snapshot_identity.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#define BLOCK SUMS_BLOCK_BYTES
#define SECTOR 512U
#define UNIT 4096U /* what a write copies at least */
#define PROGRESS_MS 1000

enum state {
    DAMAGED,
    REWRITTEN, /* a newer version has a copy of the damage (vmfs/snapshot/repair.h) */
    UNPROVEN,  /* it is known or feared to be damaged, and its checksum is lost */
    REPAIRED,
    OUTDATED, /* it is repaired, and its checksum is that of the damage */
    GONE,     /* with its snapshot */
};

struct damage {
    uint64_t offset;
    uint32_t sum;
    enum state state;
};

/* A file in one snapshot, with the blocks of its findings that fail their checksums. */
struct version {
    char file[NAME_MAX + 1];
    char folder[PATH_MAX];
    struct guest_sums base; /* without its 'sums' */
    struct damage *damage;  /* by offset */
    size_t count, capacity;
};

struct mend {
    struct backup_job *job;
    char name[GUEST_NAME_SIZE], volume_uuid[37], home[PATH_MAX];
    struct guest_conf conf;
    struct guest_findings findings;
    struct version *versions; /* those of a file are newest first */
    size_t count;
    uint64_t repaired_bytes, told_ms;
    struct guest_repairs log; /* of the zone's volumes, as a guest may have moved; by offset */
    uint8_t block[BLOCK], copy[BLOCK];
    struct sums_page page;
};

static int
fail_at(const struct mend *mend, int error, const char *path)
{
    return backup_fail(&mend->job->why, error, "%s: %s", path, bot_strerror(error));
}

/* Also shows botellad that the worker is alive. */
static int
step(struct mend *mend, const char *doing)
{
    if (clock_now_ms() - mend->told_ms >= PROGRESS_MS) {
        mend->told_ms = clock_now_ms();
        backup_job_activity(mend->job, "%s (%s)", doing, mend->name);
    }
    return backup_job_pause(mend->job, 0);
}

/* Returns the descriptor, -ENOENT if the snapshot has gone, or another error. */
static int
open_version(const struct version *version)
{
    return guest_sums_open_file(&version->base, O_RDONLY);
}

/* Reads the snapshot's block into mend->block, and gives its present checksum. */
static int
read_block(struct mend *mend, int fd, uint64_t offset, uint32_t *ret_sum)
{
    memset(mend->block, 0, BLOCK);
    ssize_t got = backup_source_read(&mend->job->op.cancelled, fd, mend->block, BLOCK, offset);
    if (got < 0)
        return backup_source_is_gone((int)got) ? -ENOENT : (int)got;

    *ret_sum = sums_of(mend->block, BLOCK);
    return 0;
}

int
mend_read_file(const char *path, uint64_t offset, uint8_t *to)
{
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    ssize_t got = fd < 0 ? -errno : backup_source_read(NULL, fd, to, BLOCK, offset);
    if (got > 0)
        return 0;
    return got == 0 || backup_source_is_gone((int)got) ? -ENOENT : (int)got;
}

/* --- earlier repairs -------------------------------------------------------------------------- */

static int
compare_repairs(const void *left, const void *right)
{
    const struct guest_repair *a = left, *b = right;
    return (a->offset > b->offset) - (a->offset < b->offset);
}

static int
load_log(struct mend *mend, const char *zone)
{
    volume_refs_foreach(mend->job->op.volumes, volume) {
        uint64_t position = 0;
        if (strcmp(volume->zone, zone) != 0)
            continue;

        int error = guest_repairs_read(volume->mount_point, &position, &mend->log);
        if (error)
            return fail_at(mend, error, volume->mount_point);
    }

    if (mend->log.count)
        qsort(mend->log.items, mend->log.count, sizeof *mend->log.items, compare_repairs);
    return 0;
}

/* Returns the entries about the 'size' bytes at 'offset'. */
static struct guest_repairs
logged(const struct mend *mend, uint64_t offset, uint64_t size)
{
    size_t first = 0, end = mend->log.count;
    while (first < end) {
        size_t middle = (first + end) / 2;
        if (mend->log.items[middle].offset < offset)
            first = middle + 1;
        else
            end = middle;
    }

    while (end < mend->log.count && mend->log.items[end].offset < offset + size)
        end++;
    return (struct guest_repairs){ end > first ? &mend->log.items[first] : NULL, end - first };
}

/* The state of a block whose data has the checksum 'present', as far as the log explains it.
 * Returns false if nothing is or was wrong with it. */
static bool
judge_block(const struct mend *mend, struct damage *block, uint32_t present)
{
    const struct guest_repairs found = logged(mend, block->offset, BLOCK);
    bool has_sum = block->sum > SUMS_DOUBTED;
    block->state = has_sum ? DAMAGED : UNPROVEN;

    for (size_t i = 0; i < found.count; i++) {
        if (found.items[i].good_block != present)
            continue;
        if (block->sum == present)
            block->state = REPAIRED;
        else if (!has_sum || block->sum == found.items[i].bad_block)
            block->state = OUTDATED;
    }
    return block->sum != present || block->state == REPAIRED;
}

/* Whether writing 'entry' would undo an earlier repair. */
static bool
reverses(const struct mend *mend, const struct guest_repair *entry)
{
    const struct guest_repairs found = logged(mend, entry->offset, SECTOR);
    for (size_t i = 0; i < found.count; i++)
        if (found.items[i].good_sector == entry->bad_sector &&
            found.items[i].bad_sector == entry->good_sector)
            return true;
    return false;
}

/* --- finding the blocks ----------------------------------------------------------------------- */

static int
add_damage(struct version *version, struct damage damage)
{
    if (version->count == version->capacity) {
        size_t capacity = 2 * version->capacity + 16;
        struct damage *more = reallocarray(version->damage, capacity, sizeof *more);
        if (!more)
            return -ENOMEM;
        version->damage = more;
        version->capacity = capacity;
    }

    version->damage[version->count++] = damage;
    return 0;
}

/* It also examines what lies between the findings, which an outdated checksum may come to span. */
static int
examine_block(struct mend *mend, struct version *version, int fd, struct damage block)
{
    uint32_t present = 0;
    if (block.sum == SUMS_UNKNOWN ||
        span_overlaps(version->base.accepted, span_at(block.offset, BLOCK)))
        return 0;

    int error = step(mend, "finding the damaged blocks");
    if (!error)
        error = read_block(mend, fd, block.offset, &present);
    return error || !judge_block(mend, &block, present) ? error : add_damage(version, block);
}

static int
examine(struct mend *mend, struct version *version, struct byte_span span)
{
    CLEANUP_CLOSE int fd = open_version(version);
    struct sums_key key = { .identity = version->base.identity };
    text_copy(key.file, version->file);

    int error = fd < 0 ? fd : 0;
    uint64_t first = ROUND_DOWN(span.begin, (uint64_t)BLOCK);
    uint64_t end = MIN_OF(span.end, version->base.size);
    for (uint64_t offset = first; !error && offset < end; offset += BLOCK) {
        key.page = (uint32_t)(offset / SUMS_PAGE_BYTES);
        if (offset == first || offset % SUMS_PAGE_BYTES == 0)
            error = sums_read(version->base.sums, &key, &mend->page);

        uint32_t sum = mend->page.blocks[offset % SUMS_PAGE_BYTES / BLOCK];
        if (!error)
            error = examine_block(mend, version, fd, (struct damage){ offset, sum, DAMAGED });
    }
    return error;
}

/* Returns false if its volume is not mounted here. */
static bool
find_folder(const struct mend *mend, const char *file, char ret_folder[PATH_MAX])
{
    tree_path(ret_folder, "%s", mend->home);
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &mend->conf.disks[n];
        if (!disk->present || !disk->volume[0] || strcmp(disk->file, file) != 0)
            continue;

        const struct volume_ref *volume = op_volume(&mend->job->op, disk->volume);
        if (!volume)
            return false;
        tree_path(ret_folder, "%s/" GUEST_DISKS_FOLDER "/%s", volume->mount_point, mend->conf.uuid);
    }
    return true;
}

/* Adds the versions of 'file' that have checksums. */
static int
add_versions(struct mend *mend, const char *file, struct byte_span span)
{
    char folder[PATH_MAX];
    const struct guest_file place = { mend->home, folder, file };
    struct guest_sums_choice choice = { 0 };
    if (!find_folder(mend, file, folder))
        return backup_fail(&mend->job->why, -ENODEV, "the volume of %s is not mounted on host %s",
                           file, backup_job_host(mend->job));

    for (;;) {
        struct version *more = reallocarray(mend->versions, mend->count + 1, sizeof *more);
        if (!more)
            return backup_fail(&mend->job->why, -ENOMEM, "out of memory");
        mend->versions = more;

        struct version *version = &more[mend->count];
        *version = (struct version){ .count = 0 };
        text_copy(version->file, file);
        text_copy(version->folder, folder);
        int error = guest_sums_newest(&place, &choice, &version->base);
        if (error)
            return error == -ENOENT ? 0 : fail_at(mend, error, folder);

        mend->count++;
        choice.before_ms = sums_time_ms(version->base.sums);
        error = examine(mend, version, span);
        sums_close(version->base.sums);
        if (error && error != -ENOENT)
            return fail_at(mend, error, version->base.path);
    }
}

/* Returns the span of the findings in the file of finding 'index', if that is the first of them. */
static struct byte_span
span_of_file(const struct guest_findings *findings, size_t index)
{
    struct byte_span span = { 0 };
    for (size_t i = 0; i < findings->count; i++) {
        if (strcmp(findings->items[i].file, findings->items[index].file) != 0)
            continue;
        if (i < index)
            return (struct byte_span){ 0 };
        span_widen(&span, findings->items[i].span);
    }
    return span;
}

int
mend_open(struct backup_job *job, const struct volume_ref *volume, const char *name,
          struct mend **ret_mend)
{
    char path[PATH_MAX];
    struct mend *mend = *ret_mend = calloc(1, sizeof *mend);
    if (!mend)
        return backup_fail(&job->why, -ENOMEM, "out of memory");

    mend->job = job;
    text_copy(mend->name, name);
    text_copy(mend->volume_uuid, volume->uuid);
    tree_path(mend->home, "%s/vms/%s", volume->mount_point, name);
    int error = guest_conf_read(tree_path(path, "%s/" GUEST_CONF_NAME, mend->home), NULL,
                                &mend->conf);
    if (error)
        return fail_at(mend, error, path);
    text_lower(mend->conf.uuid);

    error = guest_changed_list(mend->home, &mend->findings);
    if (error)
        return fail_at(mend, error, mend->home);

    error = load_log(mend, volume->zone);
    for (size_t i = 0; !error && i < mend->findings.count; i++) {
        struct byte_span span = span_of_file(&mend->findings, i);
        if (!span_is_empty(span))
            error = add_versions(mend, mend->findings.items[i].file, span);
    }
    return error;
}

const char *
mend_guest_uuid(const struct mend *mend)
{
    return mend->conf.uuid;
}

/* --- repairing -------------------------------------------------------------------------------- */

static bool
wants_copy(const struct damage *block)
{
    return block->state == DAMAGED;
}

bool
mend_is_done(const struct mend *mend)
{
    for (size_t i = 0; i < mend->count; i++)
        for (size_t k = 0; k < mend->versions[i].count; k++)
            if (wants_copy(&mend->versions[i].damage[k]))
                return false;
    return true;
}

/* The repair of a newer version may have repaired this one, or ended its refusal. */
static int
look_again(struct mend *mend, int fd, struct damage *block)
{
    uint32_t present = 0;
    int error = read_block(mend, fd, block->offset, &present);
    if (present == block->sum)
        block->state = REPAIRED;
    return error;
}

/* A newer version that is repaired no longer stands in the way of older ones. */
static void
release_older(struct mend *mend, const struct version *version, uint64_t offset)
{
    const struct version *end = mend->versions + mend->count;
    for (const struct version *older = version + 1; older < end; older++)
        for (size_t i = 0; strcmp(older->file, version->file) == 0 && i < older->count; i++)
            if (older->damage[i].offset == offset && older->damage[i].state == REWRITTEN)
                older->damage[i].state = DAMAGED;
}

#define UNITS (BLOCK / UNIT)

/* Describes how mend->copy differs from mend->block.  Returns the number of entries. */
static size_t
describe(const struct mend *mend, const struct damage *block, struct guest_repair entries[UNITS])
{
    uint32_t bad_block = sums_of(mend->block, BLOCK);
    size_t count = 0;

    for (size_t at = 0; at < BLOCK; at += SECTOR) {
        if (memcmp(mend->block + at, mend->copy + at, SECTOR) == 0)
            continue;

        entries[count++] = (struct guest_repair){
            .offset = block->offset + at,
            .bad_sector = crc32c(mend->block + at, SECTOR),
            .good_sector = crc32c(mend->copy + at, SECTOR),
            .bad_block = bad_block,
            .good_block = block->sum,
        };
        at = ROUND_DOWN(at, (size_t)UNIT) + UNIT - SECTOR;
    }
    return count;
}

static int
write_logged(struct mend *mend, const struct version *version, int fd, uint64_t offset,
             struct guest_repairs entries)
{
    char name[sizeof REPAIR_XATTR + 20];
    snprintf(name, sizeof name, REPAIR_XATTR "%llu", (unsigned long long)offset);

    int error = guest_repairs_add(version->folder, entries.items, entries.count);
    if (error)
        return error == -ENOENT ? -ENODEV : error;
    if (fsetxattr(fd, name, mend->copy, BLOCK, 0))
        return backup_source_is_gone(-errno) ? -ENOENT : -errno;
    return guest_repairs_add(version->folder, entries.items, entries.count);
}

/* Writes mend->copy over mend->block.  A block is repaired only if it then reads right. */
static int
write_block(struct mend *mend, const struct version *version, int fd, struct damage *block)
{
    struct guest_repair entries[UNITS];
    size_t count = describe(mend, block, entries), reversals = 0;
    for (size_t i = 0; i < count; i++)
        reversals += reverses(mend, &entries[i]);
    if (reversals) {
        block->state = reversals == count ? OUTDATED : UNPROVEN;
        return 0;
    }

    int error = write_logged(mend, version, fd, block->offset,
                             (struct guest_repairs){ entries, count });
    if (error == -EEXIST)
        block->state = REWRITTEN;
    if (error)
        return error == -EEXIST || error == -ENXIO ? 0 : error;
    return look_again(mend, fd, block);
}

/* One turn of a copy at one version. */
struct turn {
    struct mend *mend;
    const struct mend_copy *copy;
    const struct version *version;
    int fd;
    struct byte_span written;
    uint64_t written_bytes;
};

static int
try_block(struct turn *turn, struct damage *block)
{
    struct mend *mend = turn->mend;
    const char *path = turn->version->base.path;

    int error = look_again(mend, turn->fd, block);
    if (error || block->state == REPAIRED)
        return error && error != -ENOENT ? fail_at(mend, error, path) : error;

    const struct mend_block wanted = { turn->version->file, block->offset, block->sum };
    memset(mend->copy, 0, BLOCK);
    error = turn->copy->read(turn->copy->arg, &wanted, mend->copy);
    if (error || sums_of(mend->copy, BLOCK) != block->sum)
        return error == -ENOENT ? 0 : error;

    error = write_block(mend, turn->version, turn->fd, block);
    if (error || block->state != REPAIRED)
        return error && error != -ENOENT ? fail_at(mend, error, path) : error;

    release_older(mend, turn->version, block->offset);
    span_widen(&turn->written, span_at(block->offset, BLOCK));
    turn->written_bytes += BLOCK;
    return 0;
}

static void
tell_repair(const struct turn *turn)
{
    const struct mend *mend = turn->mend;
    op_progress(&mend->job->op,
                json_pack("{s:{s:s, s:s, s:s, s:o, s:I, s:I, s:I, s:o}}", "repaired", "guest",
                          mend->name, "uuid", mend->conf.uuid, "volume_uuid", mend->volume_uuid,
                          "file", rpc_json_text(turn->version->file), "offset",
                          (json_int_t)turn->written.begin, "length",
                          (json_int_t)(turn->written.end - turn->written.begin), "bytes",
                          (json_int_t)turn->written_bytes, "copy",
                          rpc_json_text(turn->copy->name)));
}

static int
try_version(struct mend *mend, const struct mend_copy *copy, struct version *version)
{
    CLEANUP_CLOSE int fd = open_version(version);
    struct turn turn = { .mend = mend, .copy = copy, .version = version, .fd = fd };
    int error = fd < 0 && fd != -ENOENT ? fail_at(mend, fd, version->base.path) : MIN_OF(fd, 0);

    for (size_t i = 0; !error && i < version->count; i++) {
        if (!wants_copy(&version->damage[i]))
            continue;
        error = step(mend, "repairing");
        if (!error)
            error = try_block(&turn, &version->damage[i]);
    }

    mend->repaired_bytes += turn.written_bytes;
    if (turn.written_bytes)
        tell_repair(&turn);

    for (size_t i = 0; error == -ENOENT && i < version->count; i++)
        if (version->damage[i].state != REPAIRED)
            version->damage[i].state = GONE;
    return error == -ENOENT ? 0 : error;
}

int
mend_from(struct mend *mend, const struct mend_copy *copy)
{
    int error = 0;
    for (size_t i = 0; !error && i < mend->count; i++)
        error = mend->versions[i].count ? try_version(mend, copy, &mend->versions[i]) : 0;
    return error;
}

/* --- the findings ----------------------------------------------------------------------------- */

static bool
is_mended(enum state state)
{
    return state == REPAIRED || state == OUTDATED;
}

/* A block without a checksum is outdated once it reads like one that was repaired. */
static int
settle_unproven(struct mend *mend, const struct version *version, struct damage *block)
{
    CLEANUP_CLOSE int fd = open_version(version);
    uint32_t present = 0;
    int error = fd < 0 ? fd : read_block(mend, fd, block->offset, &present);
    if (error)
        return error == -ENOENT ? 0 : fail_at(mend, error, version->base.path);

    for (const struct version *it = mend->versions; it < mend->versions + mend->count; it++)
        for (size_t i = 0; strcmp(it->file, version->file) == 0 && i < it->count; i++)
            if (it->damage[i].offset == block->offset && it->damage[i].state == REPAIRED &&
                it->damage[i].sum == present)
                block->state = OUTDATED;
    return 0;
}

/* Gives the span of the outdated blocks of 'file'.  Returns whether all its damage is mended. */
static bool
is_file_mended(const struct mend *mend, const char *file, struct byte_span *ret_outdated)
{
    bool is_whole = true;
    *ret_outdated = (struct byte_span){ 0 };

    for (const struct version *it = mend->versions; it < mend->versions + mend->count; it++) {
        for (size_t i = 0; strcmp(it->file, file) == 0 && i < it->count; i++) {
            is_whole &= is_mended(it->damage[i].state) || it->damage[i].state == GONE;
            if (it->damage[i].state == OUTDATED)
                span_widen(ret_outdated, span_at(it->damage[i].offset, BLOCK));
        }
    }
    return is_whole;
}

/* Has the next backups read the outdated blocks again.  They then take all that lies between those
 * as it is, so that waits until the file has no other damage. */
static int
supersede(struct mend *mend, const char *file, struct mend_outcome *outcome)
{
    struct byte_span outdated;
    bool is_whole = is_file_mended(mend, file, &outdated);
    if (span_is_empty(outdated))
        return 0;

    for (struct version *it = mend->versions; !is_whole && it < mend->versions + mend->count; it++)
        for (size_t i = 0; strcmp(it->file, file) == 0 && i < it->count; i++)
            if (it->damage[i].state == OUTDATED)
                it->damage[i].state = UNPROVEN;
    if (!is_whole)
        return 0;

    int64_t now_ms;
    int error = guest_sums_now_ms(mend->home, &now_ms);
    if (!error)
        error = guest_changed_supersede(mend->home, file, outdated, now_ms);
    outcome->has_corrupt_backups = true;
    return error ? fail_at(mend, error, mend->home) : 0;
}

static int
settle(struct mend *mend, struct mend_outcome *outcome)
{
    int error = 0;
    for (struct version *it = mend->versions; it < mend->versions + mend->count; it++)
        for (size_t i = 0; !error && mend->repaired_bytes && i < it->count; i++)
            if (it->damage[i].state == UNPROVEN)
                error = settle_unproven(mend, it, &it->damage[i]);

    for (size_t i = 0; !error && i < mend->findings.count; i++)
        if (!span_is_empty(span_of_file(&mend->findings, i)))
            error = supersede(mend, mend->findings.items[i].file, outcome);
    return error;
}

/* A finding may come from a comparison that the checksums know nothing of.  So the absence of
 * damage proves nothing: both its ends must have been damaged, and be repaired. */
static bool
is_repaired(const struct mend *mend, const struct guest_finding *finding)
{
    bool has_first = false, has_last = false;

    for (const struct version *it = mend->versions; it < mend->versions + mend->count; it++) {
        for (size_t i = 0; strcmp(it->file, finding->file) == 0 && i < it->count; i++) {
            const struct byte_span block = span_at(it->damage[i].offset, BLOCK);
            if (!span_overlaps(block, finding->span))
                continue;
            if (!is_mended(it->damage[i].state) && it->damage[i].state != GONE)
                return false;

            bool is_seen = is_mended(it->damage[i].state);
            has_first |= is_seen && block.begin <= finding->span.begin;
            has_last |= is_seen && block.end >= finding->span.end;
        }
    }
    return has_first && has_last;
}

/* Several snapshots share a block, so a file counts with its worst. */
static void
count_left(const struct mend *mend, struct mend_outcome *outcome)
{
    struct mend_outcome worst = { 0 };

    for (size_t i = 0; i < mend->count; i++) {
        const struct version *version = &mend->versions[i];
        uint64_t damaged = 0, rewritten = 0;
        for (size_t k = 0; k < version->count; k++) {
            enum state state = version->damage[k].state;
            damaged += !is_mended(state) && state != GONE ? BLOCK : 0;
            rewritten += state == REWRITTEN ? BLOCK : 0;
        }
        if (damaged > worst.damaged_bytes)
            worst = (struct mend_outcome){ .damaged_bytes = damaged, .rewritten_bytes = rewritten };

        if (i + 1 == mend->count || strcmp(version->file, version[1].file) != 0) {
            outcome->damaged_bytes += worst.damaged_bytes;
            outcome->rewritten_bytes += worst.rewritten_bytes;
            worst = (struct mend_outcome){ 0 };
        }
    }
}

int
mend_finish(struct mend *mend, struct mend_outcome *ret_outcome)
{
    struct guest_findings *findings = &mend->findings;
    *ret_outcome = (struct mend_outcome){ .repaired_bytes = mend->repaired_bytes };
    int error = settle(mend, ret_outcome);
    if (error)
        return error;
    count_left(mend, ret_outcome);

    size_t repaired = 0;
    for (size_t i = 0; i < findings->count; i++)
        if (is_repaired(mend, &findings->items[i]))
            findings->items[repaired++] = findings->items[i];
    findings->count = repaired;

    error = repaired ? guest_changed_end(mend->home, findings) : 0;
    ret_outcome->has_finding = guest_changed_has(mend->home);
    return error ? fail_at(mend, error, mend->home) : 0;
}

void
mend_close(struct mend *mend)
{
    if (!mend)
        return;

    for (size_t i = 0; i < mend->count; i++)
        free(mend->versions[i].damage);
    free(mend->versions);
    free(mend->findings.items);
    free(mend->log.items);
    free(mend);
}

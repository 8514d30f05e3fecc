/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/worker/mend.h"

#include "backup/source.h"
#include "base/clock.h"
#include "base/repair_xattr.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/files/guest_sums.h"
#include "hypervisor/files/snapshot_identity.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#define BLOCK SUMS_BLOCK_BYTES
#define PROGRESS_MS 1000

enum state {
    DAMAGED,
    REWRITTEN, /* a newer version has a copy of the damage (vmfs/snapshot/repair.h) */
    UNPROVEN,  /* it is known or feared to be damaged, and its checksum is lost */
    REPAIRED,
    GONE, /* with its snapshot */
};

struct damage {
    uint64_t offset;
    uint32_t sum;
    enum state state;
};

/* A file in one snapshot, with the blocks of its findings that fail their checksums. */
struct version {
    char file[NAME_MAX + 1];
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
    uint8_t block[BLOCK];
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

/* Gives whether the snapshot's block has its checksum. */
static int
check_block(struct mend *mend, int fd, const struct damage *block, bool *ret_is_good)
{
    ssize_t got = backup_source_read(&mend->job->op.cancelled, fd, mend->block, BLOCK,
                                     block->offset);
    if (got < 0)
        return backup_source_is_gone((int)got) ? -ENOENT : (int)got;

    *ret_is_good = sums_of(mend->block, (size_t)got) == block->sum;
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

static bool
is_suspect(const struct mend *mend, const struct version *version, uint64_t offset)
{
    const struct byte_span block = span_at(offset, BLOCK);
    if (span_overlaps(version->base.accepted, block))
        return false;

    for (size_t i = 0; i < mend->findings.count; i++) {
        const struct guest_finding *finding = &mend->findings.items[i];
        if (span_overlaps(finding->span, block) && strcmp(finding->file, version->file) == 0)
            return true;
    }
    return false;
}

static int
examine_block(struct mend *mend, struct version *version, int fd, struct damage block)
{
    bool is_good = false;
    if (block.sum == SUMS_UNKNOWN || !is_suspect(mend, version, block.offset))
        return 0;

    block.state = block.sum > SUMS_DOUBTED ? DAMAGED : UNPROVEN;
    int error = step(mend, "finding the damaged blocks");
    if (!error && block.state == DAMAGED)
        error = check_block(mend, fd, &block, &is_good);
    return error || is_good ? error : add_damage(version, block);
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
    bool is_good = false;
    int error = check_block(mend, fd, block, &is_good);
    if (is_good)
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

/* Writes mend->block.  A block is repaired only if it then reads right. */
static int
write_block(struct mend *mend, int fd, struct damage *block)
{
    char name[sizeof REPAIR_XATTR + 20];
    snprintf(name, sizeof name, REPAIR_XATTR "%llu", (unsigned long long)block->offset);
    if (fsetxattr(fd, name, mend->block, BLOCK, 0) == 0)
        return look_again(mend, fd, block);

    if (errno == EEXIST)
        block->state = REWRITTEN;
    else if (errno != ENXIO)
        return backup_source_is_gone(-errno) ? -ENOENT : -errno;
    return 0;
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
    memset(mend->block, 0, BLOCK);
    error = turn->copy->read(turn->copy->arg, &wanted, mend->block);
    if (error || sums_of(mend->block, BLOCK) != block->sum)
        return error == -ENOENT ? 0 : error;

    error = write_block(mend, turn->fd, block);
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
            if (it->damage[i].state != REPAIRED && it->damage[i].state != GONE)
                return false;

            bool is_seen = it->damage[i].state == REPAIRED;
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
            damaged += state != REPAIRED && state != GONE ? BLOCK : 0;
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
    count_left(mend, ret_outcome);

    size_t repaired = 0;
    for (size_t i = 0; i < findings->count; i++)
        if (is_repaired(mend, &findings->items[i]))
            findings->items[repaired++] = findings->items[i];
    findings->count = repaired;

    int error = repaired ? guest_changed_end(mend->home, findings) : 0;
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
    free(mend);
}

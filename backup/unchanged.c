/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/unchanged.h"

#include "backup/source.h"
#include "base/json_member.h"
#include "base/scope.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#define SECTOR_BYTES 512U

static_assert(BACKUP_BLOCK_BYTES == SUMS_BLOCK_BYTES && BACKUP_PAGE_BLOCKS == SUMS_PAGE_BLOCKS);
static_assert(BACKUP_DATA_FRAME_MAX / BACKUP_BLOCK_BYTES <= 32);

/* One block of a run. */
struct block {
    uint64_t offset;
    size_t at;          /* in the run */
    size_t size;        /* in the source */
    size_t former_size; /* in the parent's file */
    uint32_t sum;       /* of the parent's version */
    bool is_written;
};

/* The versions of a suspect block, padded with zeros. */
struct versions {
    uint8_t lun[BACKUP_BLOCK_BYTES];  /* what the LUN has for the parent's */
    uint8_t copy[BACKUP_BLOCK_BYTES]; /* what the parent has */
};

static size_t
part_before(uint64_t end, uint64_t offset)
{
    return offset < end ? (size_t)MIN_OF(end - offset, (uint64_t)BACKUP_BLOCK_BYTES) : 0;
}

/* Whether 'span' has a part of the block at 'offset'. */
static bool
touches(struct byte_span span, uint64_t offset)
{
    return span_overlaps(span, span_at(offset, BACKUP_BLOCK_BYTES));
}

static struct block
block_of(const struct backup_former *former, const struct backup_run *run, size_t at)
{
    uint64_t offset = run->offset + at;
    return (struct block){
        .offset = offset,
        .at = at,
        .size = part_before(run->offset + run->size, offset),
        .former_size = part_before(former->size, offset),
        .sum = former->sums.blocks[offset % BACKUP_PAGE_BYTES / BACKUP_BLOCK_BYTES],
        .is_written = backup_bitmap_has(former->source->changed, offset / BACKUP_BLOCK_BYTES),
    };
}

/* Whether the source alone cannot tell: the guest has written to the block, or cut it. */
static bool
needs_base(const struct block *block)
{
    return block->is_written || block->size < block->former_size;
}

static bool
is_checked(const struct backup_former *former, const struct block *block)
{
    const struct backup_base *base = former->source->base;
    if (!block->former_size || block->sum == SUMS_DOUBTED)
        return false;
    if (!base)
        return !block->is_written;
    return !touches(base->accepted, block->offset);
}

void
backup_unchanged_expect(struct backup_former *former, const struct backup_page *page)
{
    const uint32_t zeros = sums_of(NULL, 0);
    for (unsigned i = 0; i < BACKUP_PAGE_BLOCKS; i++)
        if (former->sums.blocks[i] == SUMS_UNKNOWN && !(page && page->blocks[i].frame.raw))
            former->sums.blocks[i] = zeros;
}

int
backup_base_failed(const struct backup_source *source, const struct backup_base *base, int error,
                   struct target_error *why)
{
    const char *name = json_str(source->entry, "name");
    if (backup_source_is_gone(error))
        return backup_fail(why, -ESTALE, "snapshot %s of %s was deleted meanwhile; try again",
                           base->snapshot, name);

    return backup_fail(why, error,
                       "cannot check %s against snapshot %s: %s; if that persists, delete the "
                       "snapshot",
                       name, base->snapshot, bot_strerror(error));
}

/* Reads from the parent's snapshot, which must have all those bytes. */
static int
read_base(const struct backup_former *former, uint8_t *to, size_t size, uint64_t offset)
{
    ssize_t got = backup_source_read(former->store->config.cancel, former->source->base->fd, to,
                                     size, offset);
    if (got < 0)
        return (int)got;
    return (size_t)got == size ? 0 : -ENODATA;
}

/* A block of a base that cannot be read stays suspect, and fails when it is settled. */
uint32_t
backup_unchanged_screen(const struct backup_former *former, const struct backup_run *run,
                        uint8_t *scratch)
{
    uint32_t suspects = 0;
    bool has_read = false, has_base = false;
    if (run->offset >= former->size)
        return 0;

    size_t shared = (size_t)MIN_OF(former->size - run->offset, (uint64_t)run->size);
    for (size_t at = 0; at < shared; at += BACKUP_BLOCK_BYTES) {
        const struct block block = block_of(former, run, at);
        if (!is_checked(former, &block))
            continue;

        bool is_clear;
        if (needs_base(&block)) {
            if (!has_read && former->source->base)
                has_base = read_base(former, scratch, shared, run->offset) == 0;
            has_read = true;
            size_t size = MIN_OF(block.former_size, block.size);
            is_clear = has_base && sums_of(scratch + at, size) == block.sum;
        } else {
            is_clear = sums_of(run->raw + at, block.size) == block.sum;
        }
        suspects |= (uint32_t)!is_clear << at / BACKUP_BLOCK_BYTES;
    }
    return suspects;
}

/* Returns 0 if the copy was read, -ENOENT if there is none, or another error. */
static int
fetch_copy(const struct backup_former *former, const struct block *block, uint8_t *to,
           struct target_error *why)
{
    const struct backup_page *page;
    if (!former->reader)
        return -ENOENT;
    int error = backup_reader_page(former->reader, block->offset / BACKUP_PAGE_BYTES, &page, why);
    if (error)
        return error;

    /* Each look for a missing pack would cost a round trip. */
    const struct backup_frame *frame =
        page ? &page->blocks[block->offset % BACKUP_PAGE_BYTES / BACKUP_BLOCK_BYTES].frame : NULL;
    if (frame && frame->raw &&
        !backup_survey_pack(former->survey, former->point->packs[frame->pack].name))
        return -ENOENT;

    return backup_reader_read(former->reader, to, block->former_size, block->offset, why);
}

/* A damaged sector is one that differs from its copy, and that the source still has. */
static void
keep_copy(struct backup_source *source, const struct block *block, const struct versions *versions,
          uint8_t *raw)
{
    for (size_t at = 0; at < block->size; at += SECTOR_BYTES) {
        size_t size = MIN_OF(block->size - at, (size_t)SECTOR_BYTES);
        if (memcmp(versions->lun + at, versions->copy + at, size) == 0 ||
            memcmp(versions->lun + at, raw + at, size) != 0)
            continue;

        memcpy(raw + at, versions->copy + at, size);
        span_widen(&source->damage, span_at(block->offset + at, size));
    }
}

/* Gets what the LUN has for the parent's version of the block. */
static int
load_lun(const struct backup_former *former, const struct block *block, const uint8_t *raw,
         uint8_t *to, struct target_error *why)
{
    const struct backup_base *base = former->source->base;
    if (!base || !needs_base(block)) {
        assert(!block->is_written);
        memcpy(to, raw, block->size);
        return 0;
    }

    int error = read_base(former, to, block->former_size, block->offset);
    return error ? backup_base_failed(former->source, base, error, why) : 0;
}

static int
settle_block(const struct backup_former *former, const struct block *block, uint8_t *raw,
             uint32_t *sum, struct target_error *why)
{
    CLEANUP_FREE struct versions *versions = calloc(1, sizeof *versions);
    if (!versions)
        return backup_fail(why, -ENOMEM, "out of memory");
    if (*sum == block->sum)
        return 0;

    int error = load_lun(former, block, raw, versions->lun, why);
    if (error || sums_of(versions->lun, sizeof versions->lun) == block->sum)
        return error;

    error = fetch_copy(former, block, versions->copy, why);
    if (error && !backup_is_damage(error) && error != -EIO)
        return error;

    bool has_sum = block->sum != SUMS_UNKNOWN;
    if (!error && (!has_sum || sums_of(versions->copy, sizeof versions->copy) == block->sum)) {
        keep_copy(former->source, block, versions, raw);
        *sum = sums_of(raw, block->size);
        return 0;
    }

    if (has_sum && sums_share_sector(versions->lun, raw, block->size)) {
        span_widen(&former->source->damage, span_at(block->offset, block->size));
        *sum = SUMS_DAMAGED;
    }
    return 0;
}

int
backup_unchanged_settle(const struct backup_former *former, const struct backup_run *run,
                        uint32_t suspects, uint32_t *sums, struct target_error *why)
{
    for (size_t at = 0; at < run->size; at += BACKUP_BLOCK_BYTES) {
        size_t index = at / BACKUP_BLOCK_BYTES;
        if (!(suspects >> index & 1))
            continue;

        const struct block block = block_of(former, run, at);
        int error = settle_block(former, &block, run->raw + at, &sums[index], why);
        if (error)
            return error;
    }
    return 0;
}

/* --- another backup's checksums --------------------------------------------------------------- */

/* What is known of a block of the new point. */
struct evidence {
    uint32_t own, parent, witness; /* sums */
    bool is_fresh;                 /* this backup has read it */
    bool is_new;                   /* it was written since the parent, or that lacks it */
    bool is_doubted;
    bool is_witness_newer;
};

/* Whether the witness can tell more than the parent has. */
static bool
needs_witness(struct evidence it)
{
    if (it.witness == SUMS_UNKNOWN || it.witness == it.own || it.own == SUMS_DAMAGED)
        return false;
    if (!it.is_fresh)
        return it.own == SUMS_UNKNOWN && it.is_doubted;
    return it.parent == SUMS_UNKNOWN || (it.is_witness_newer && it.witness != it.parent);
}

/* One block of the new point that is being judged. */
struct inquiry {
    const struct backup_former *former;
    uint64_t offset;
    struct evidence it;
    struct versions *buffers;
    struct target_error *why;
};

/* Sets '*sum' to SUMS_DAMAGED if the block is damaged in the witness, and the point has some of
 * that. */
static int
check_witness(const struct inquiry *inquiry, uint32_t *sum)
{
    const struct backup_store *store = inquiry->former->store;
    struct backup_source *source = inquiry->former->source;
    const struct evidence it = inquiry->it;
    uint8_t *then = inquiry->buffers->lun, *now = inquiry->buffers->copy;
    memset(inquiry->buffers, 0, sizeof *inquiry->buffers);

    ssize_t size = backup_source_read(store->config.cancel, source->witness->fd, then,
                                      BACKUP_BLOCK_BYTES, inquiry->offset);
    if (size < 0)
        return backup_base_failed(source, source->witness, (int)size, inquiry->why);
    if (size == 0 || sums_of(then, BACKUP_BLOCK_BYTES) == it.witness)
        return 0;

    size = backup_source_read(store->config.cancel, source->fd, now, BACKUP_BLOCK_BYTES,
                              inquiry->offset);
    if (size < 0)
        return backup_fail(inquiry->why, (int)size, "cannot read %s from the snapshot: %s",
                           json_str(source->entry, "name"), bot_strerror((int)size));

    bool has_good_copy = it.own > SUMS_DOUBTED && it.own != sums_of(now, (size_t)size);
    if (!has_good_copy && sums_share_sector(then, now, (size_t)size)) {
        *sum = SUMS_DAMAGED;
        span_widen(&source->damage, span_at(inquiry->offset, BACKUP_BLOCK_BYTES));
    }
    return 0;
}

/* Whether the parent's snapshot is seen to have the damage, so that its copy has settled the block.
 */
static bool
is_settled(const struct inquiry *inquiry)
{
    const struct backup_former *former = inquiry->former;
    size_t size = part_before(former->size, inquiry->offset);
    if (!former->source->base || inquiry->it.parent <= SUMS_DOUBTED)
        return false;

    return read_base(former, inquiry->buffers->lun, size, inquiry->offset) == 0 &&
           sums_of(inquiry->buffers->lun, size) != inquiry->it.parent;
}

/* Whether the block may have the damage that is known to lie in its range. */
static bool
is_unproven(const struct inquiry *inquiry)
{
    const struct evidence it = inquiry->it;
    if (!it.is_fresh || !it.is_doubted || it.own == SUMS_DAMAGED)
        return false;
    if (!it.is_new)
        return it.parent == SUMS_DOUBTED;
    return it.own != it.parent && it.own != it.witness && !is_settled(inquiry);
}

static struct evidence
evidence_of(const struct backup_former *former, const struct backup_outcome *page, unsigned i)
{
    const struct backup_source *source = former->source;
    uint64_t offset = page->offset + (uint64_t)i * BACKUP_BLOCK_BYTES;
    bool has_parent = offset < former->size;
    bool has_witness = source->witness && !touches(source->witness->accepted, offset) &&
                       page->witness->blocks[i] != SUMS_DOUBTED;

    return (struct evidence){
        .own = page->sums->blocks[i],
        .parent = has_parent ? former->sums.blocks[i] : SUMS_UNKNOWN,
        .witness = has_witness ? page->witness->blocks[i] : SUMS_UNKNOWN,
        .is_fresh = page->is_fresh[i],
        .is_new = !has_parent || backup_bitmap_has(source->changed, offset / BACKUP_BLOCK_BYTES),
        .is_doubted = touches(source->doubted, offset),
        .is_witness_newer = source->is_witness_newer,
    };
}

int
backup_unchanged_witness(const struct backup_former *former, const struct backup_outcome *page,
                         struct target_error *why)
{
    struct backup_source *source = former->source;
    if (!source->witness && !source->doubted.end)
        return 0;

    CLEANUP_FREE struct versions *buffers = malloc(sizeof *buffers);
    if (!buffers)
        return backup_fail(why, -ENOMEM, "out of memory");

    for (unsigned i = 0; i < BACKUP_PAGE_BLOCKS; i++) {
        uint64_t offset = page->offset + (uint64_t)i * BACKUP_BLOCK_BYTES;
        const struct inquiry inquiry = { former, offset, evidence_of(former, page, i), buffers,
                                         why };
        uint32_t *sum = &page->sums->blocks[i];

        int error = source->witness && needs_witness(inquiry.it) ? check_witness(&inquiry, sum) : 0;
        if (error)
            return error;
        if (*sum != SUMS_DAMAGED && is_unproven(&inquiry))
            *sum = SUMS_DOUBTED;
    }
    return 0;
}

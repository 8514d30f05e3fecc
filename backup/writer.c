/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/writer.h"

#include "backup/commit.h"
#include "backup/inherit.h"
#include "backup/pool.h"
#include "backup/reader.h"
#include "backup/source.h"
#include "backup/unchanged.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define KDF_ITERATIONS 600000
#define FRAME_BLOCKS (BACKUP_DATA_FRAME_MAX / BACKUP_BLOCK_BYTES)
/* A bandwidth limit makes packs smaller only while the point needs no more than so many. */
#define SMALL_PACKS_MAX 65536
/* Up to so many bytes of pages share a pack with data, and the next point stores them again. */
#define INDEX_SMALL_BYTES 4096
#define PACK_PENDING UINT32_MAX
/* Witnesses that vanish while one page is checked. */
#define WITNESS_RENEWALS_MAX 16
#define TOO_LARGE "too much data for one restore point; leave a disk out with disk.N.backup = no"

struct writer {
    struct backup_store *store;
    const struct backup_plan *plan;
    struct backup_point point; /* the parent's packs, then the new ones; the last is in 'pack' */
    struct backup_inheritance inherited;
    struct backup_bitmap *wanted[BACKUP_FILES_MAX]; /* blocks that have changed and are mapped */
    uint64_t read, total;                           /* bytes of the sources: done, and expected */
    uint64_t written;                               /* bytes of the new packs */
    struct backup_pool *pool;
    struct backup_codec *codec; /* for pages; the pool has its own for data */
    uint32_t pack_limit;        /* in bytes */
    uint32_t packs_begun;
    bool pack_open;
    uint8_t *pending; /* the new pages from 'pages_placed' on, as stored; they are in no pack yet */
    size_t pending_size, pages_placed;

    /* The page in progress; constant while the pool has items. */
    struct backup_source *source;
    uint64_t size, page_offset;
    struct backup_former former;
    struct sums_page sums; /* the threads of the pool set those of their items */
    struct sums_page witness_sums;

    struct backup_page page;
    bool to_read[BACKUP_PAGE_BLOCKS];
    char text[BACKUP_FRAME_MAX];
    uint8_t pack[BACKUP_PACK_MAX];
    uint8_t suspect[BACKUP_DATA_FRAME_MAX]; /* the data of an item that is being settled */
};

static uint64_t
blocks_in(uint64_t bytes)
{
    return (bytes + BACKUP_BLOCK_BYTES - 1) / BACKUP_BLOCK_BYTES;
}

static bool
inherits(const struct backup_plan *plan)
{
    return plan->parent && !plan->is_full;
}

static uint64_t
size_of(const struct backup_source *source)
{
    return (uint64_t)json_number(source->entry, "size");
}

/* --- packs ------------------------------------------------------------------------------------ */

static int
flush_pack(struct writer *writer, struct target_error *why)
{
    const char *folder = writer->plan->survey->folder;
    if (!writer->pack_open)
        return 0;

    struct backup_pack *pack = &writer->point.packs[writer->point.pack_count - 1];
    writer->pack_open = false;
    writer->written += pack->size;
    backup_hash(writer->pack, pack->size, pack->hash);

    if (writer->packs_begun == 1) {
        struct backup_path directory = backup_path("%s/data/%s", folder, writer->plan->id);
        int error = target_mkdir(writer->store->target, directory.text, why);
        if (error)
            return error;
    }

    return backup_store_put(writer->store,
                            backup_pack_path(folder, pack->name, BACKUP_PACK_SUFFIX).text,
                            writer->pack, pack->size, why);
}

static int
begin_pack(struct writer *writer, struct target_error *why)
{
    struct backup_point *point = &writer->point;
    if (writer->packs_begun > BACKUP_CATALOG_MAX / BACKUP_CATALOG_LINE_BYTES)
        return backup_fail(why, -EFBIG, TOO_LARGE);

    struct backup_pack *packs = reallocarray(point->packs, point->pack_count + 1, sizeof *packs);
    if (!packs)
        return backup_fail(why, -ENOMEM, "out of memory");
    point->packs = packs;

    struct backup_pack *pack = &packs[point->pack_count++];
    writer->packs_begun++;
    *pack = (struct backup_pack){ .size = 0 };
    snprintf(pack->name, sizeof pack->name, "%.25s/%08u", writer->plan->id,
             writer->packs_begun % 100000000);
    writer->pack_open = true;
    return 0;
}

/* Appends a frame to the open pack, and sets its place. */
static int
append(struct writer *writer, const uint8_t *stored, struct backup_frame *frame,
       struct target_error *why)
{
    struct backup_point *point = &writer->point;
    if (writer->pack_open &&
        point->packs[point->pack_count - 1].size + frame->stored > writer->pack_limit) {
        int error = flush_pack(writer, why);
        if (error)
            return error;
    }

    if (!writer->pack_open) {
        int error = begin_pack(writer, why);
        if (error)
            return error;
    }

    frame->pack = (uint32_t)point->pack_count - 1;
    frame->at = point->packs[frame->pack].size;
    memcpy(writer->pack + frame->at, stored, frame->stored);
    point->packs[frame->pack].size += frame->stored;
    return 0;
}

/* --- reading the source ----------------------------------------------------------------------- */

static int
source_failed(const struct backup_source *source, int error, struct target_error *why)
{
    bool gone = backup_source_is_gone(error);
    return backup_fail(why, gone ? -ESTALE : error, "cannot read %s from the snapshot: %s",
                       json_text(source->entry, "name"),
                       gone ? "the file or the snapshot was deleted" : bot_strerror(error));
}

/* Returns the position, 'size' if there is no more data, or a negative error. */
static int64_t
seek(const struct writer *writer, int fd, uint64_t offset, int whence, uint64_t size)
{
    int64_t found = backup_source_seek(writer->store->config.cancel, fd, offset, whence);
    return found == -ENXIO ? (int64_t)size : found;
}

/* Finds the blocks of file 'index' that are mapped, and are among 'changed' unless that is NULL. */
static int
find_wanted(struct writer *writer, unsigned index, const struct backup_bitmap *changed,
            struct target_error *why)
{
    const struct backup_source *source = &writer->plan->sources[index];
    uint64_t size = size_of(source);
    uint64_t blocks = blocks_in(size);

    writer->wanted[index] = backup_bitmap_new(size);
    if (!writer->wanted[index])
        return backup_fail(why, -ENOMEM, "out of memory");

    /* Looking for a hole may read the whole file's map, which pays only if much has changed. */
    bool seeks_holes = !changed || changed->count > blocks / 64;

    uint64_t mapped_until = 0; /* the block after those that are known to be mapped */
    for (uint64_t block = 0; block < blocks; block++) {
        if (changed)
            block = backup_bitmap_next(changed, block);
        if (block >= blocks)
            break;

        if (block >= mapped_until) {
            int64_t data = seek(writer, source->fd, block * BACKUP_BLOCK_BYTES, SEEK_DATA, size);
            if (data >= (int64_t)size)
                break;

            int64_t hole = data;
            if (data >= 0 && seeks_holes)
                hole = seek(writer, source->fd, data, SEEK_HOLE, size);
            if (hole < 0)
                return source_failed(source, (int)hole, why);

            mapped_until = blocks_in((uint64_t)MAX_OF(hole, data + 1));
            block = (uint64_t)data / BACKUP_BLOCK_BYTES;
        }

        if (changed && !backup_bitmap_has(changed, block))
            continue;
        backup_bitmap_add(writer->wanted[index], block * BACKUP_BLOCK_BYTES, 1);
        writer->total += MIN_OF(size - block * BACKUP_BLOCK_BYTES, (uint64_t)BACKUP_BLOCK_BYTES);
    }
    return 0;
}

static struct backup_run
run_of(const struct writer *writer, const struct backup_item *item, uint8_t *raw)
{
    uint64_t offset = writer->page_offset + (uint64_t)item->first * BACKUP_BLOCK_BYTES;
    return (struct backup_run){ .offset = offset, .size = item->frame.raw, .raw = raw };
}

/* Reads the run, and notes the sums of its blocks. */
static int
read_run(struct writer *writer, const struct backup_run *run)
{
    ssize_t got = backup_source_read(writer->store->config.cancel, writer->source->fd, run->raw,
                                     run->size, run->offset);
    if (got != (ssize_t)run->size)
        return got < 0 ? (int)got : -ENODATA;

    uint32_t *sums = &writer->sums.blocks[(run->offset - writer->page_offset) / BACKUP_BLOCK_BYTES];
    for (size_t at = 0; at < run->size; at += BACKUP_BLOCK_BYTES)
        *sums++ = sums_of(run->raw + at, MIN_OF(run->size - at, (size_t)BACKUP_BLOCK_BYTES));
    return 0;
}

/* Leaves frame->stored at 0 for zeros. */
static int
encode(struct backup_codec *codec, const uint8_t *raw, uint8_t *stored, struct backup_frame *frame)
{
    if (backup_is_zero(raw, frame->raw))
        return 0;
    return backup_frame_encode(codec, raw, stored, frame);
}

/* Reads an item on a thread of the pool, and encodes it unless it has suspect blocks. */
static int
work(void *arg, struct backup_item *item, struct backup_codec *codec, uint8_t *raw)
{
    struct writer *writer = arg;
    const struct backup_run run = run_of(writer, item, raw);
    int error = read_run(writer, &run);
    if (error)
        return error;

    item->suspects = backup_unchanged_screen(&writer->former, &run, item->stored);
    return item->suspects ? 0 : encode(codec, raw, item->stored, &item->frame);
}

/* Does the work of an item with suspect blocks again, here where the target can be used. */
static int
settle(struct writer *writer, const struct backup_item *item, struct backup_frame *frame,
       struct target_error *why)
{
    const struct backup_run run = run_of(writer, item, writer->suspect);
    int error = read_run(writer, &run);
    if (error)
        return source_failed(writer->source, error, why);

    uint32_t suspects = backup_unchanged_screen(&writer->former, &run, item->stored);
    error = backup_unchanged_settle(&writer->former, &run, suspects,
                                    &writer->sums.blocks[item->first], why);
    if (error)
        return error;

    if (encode(writer->codec, run.raw, item->stored, frame))
        return backup_fail(why, -ENOMEM, "out of memory");
    return 0;
}

/* Reports progress and keeps the lock alive. */
static int
step(struct writer *writer, struct target_error *why)
{
    int error = backup_store_step(writer->store, writer->read, MAX_OF(writer->total, writer->read),
                                  why);
    if (error)
        return error;
    return backup_lock_renew(writer->plan->lock, false, why);
}

/* Stores the frame of an item, and enters its blocks into the page. */
static int
finish(void *arg, const struct backup_item *item, struct target_error *why)
{
    struct writer *writer = arg;
    struct backup_frame frame = item->frame;

    int error = step(writer, why);
    if (error)
        return error;
    if (item->error)
        return source_failed(writer->source, item->error, why);

    error = item->suspects ? settle(writer, item, &frame, why) : 0;
    if (error)
        return error;

    writer->read += frame.raw;
    if (!frame.stored)
        return 0;

    error = append(writer, item->stored, &frame, why);
    if (error)
        return error;

    writer->point.packs[frame.pack].raw += frame.raw;
    for (unsigned i = 0; i < item->count; i++)
        writer->page.blocks[item->first + i] =
            (struct backup_block){ .frame = frame, .skip = i * BACKUP_BLOCK_BYTES };
    return 0;
}

/* Reads the blocks in writer->to_read.  Up to FRAME_BLOCKS adjacent ones become one frame. */
static int
read_blocks(struct writer *writer, struct target_error *why)
{
    for (unsigned first = 0, next; first < BACKUP_PAGE_BLOCKS; first = next) {
        next = first + 1;
        if (!writer->to_read[first])
            continue;
        while (next < BACKUP_PAGE_BLOCKS && next - first < FRAME_BLOCKS && writer->to_read[next])
            next++;

        struct backup_item *item;
        int error = backup_pool_next(writer->pool, &item, why);
        if (error)
            return error;

        uint64_t left = writer->size - writer->page_offset - (uint64_t)first * BACKUP_BLOCK_BYTES;
        *item =
            (struct backup_item){ .stored = item->stored, .first = first, .count = next - first };
        item->frame.raw = (uint32_t)MIN_OF(left, (uint64_t)item->count * BACKUP_BLOCK_BYTES);
        backup_pool_submit(writer->pool);
    }

    return backup_pool_drain(writer->pool, why);
}

/* --- pages ------------------------------------------------------------------------------------ */

/* Decides for each block of the page whether it is inherited from 'old', read, or zeros. */
static void
plan_page(struct writer *writer, const struct backup_page *old, const struct backup_bitmap *wanted)
{
    uint64_t first = writer->page_offset / BACKUP_BLOCK_BYTES;
    uint64_t blocks = blocks_in(writer->size);

    memset(&writer->page, 0, sizeof writer->page);
    for (unsigned i = 0; i < BACKUP_PAGE_BLOCKS; i++) {
        uint64_t block = first + i;
        writer->to_read[i] = backup_bitmap_has(wanted, block);

        if (!old || !old->blocks[i].frame.raw || block >= blocks ||
            backup_bitmap_has(writer->source->changed, block))
            continue;

        /* The file may have shrunk, and now end inside this block. */
        bool cut = block * BACKUP_BLOCK_BYTES + backup_block_length(&old->blocks[i]) > writer->size;
        if (cut || writer->plan->is_full || writer->inherited.retired[old->blocks[i].frame.pack])
            writer->to_read[i] = true;
        else
            writer->page.blocks[i] = old->blocks[i];
    }
}

/* For a page whose earlier version cannot be read. */
static void
plan_whole_page(struct writer *writer)
{
    memset(&writer->page, 0, sizeof writer->page);
    for (unsigned i = 0; i < BACKUP_PAGE_BLOCKS; i++)
        writer->to_read[i] = writer->page_offset + (uint64_t)i * BACKUP_BLOCK_BYTES < writer->size;
}

/* Returns false without memory. */
static bool
add_page(struct backup_point *point, const struct backup_page_ref *ref)
{
    void *pages = reallocarray(point->pages, point->page_count + 1, sizeof *ref);
    if (!pages)
        return false;

    point->pages = pages;
    point->pages[point->page_count++] = *ref;
    return true;
}

/* Appends the pending pages as one piece, and closes their pack. */
static int
append_pages(struct writer *writer, struct backup_frame *ret_place, struct target_error *why)
{
    *ret_place = (struct backup_frame){ .stored = (uint32_t)writer->pending_size };
    if (ret_place->stored) {
        int error = append(writer, writer->pending, ret_place, why);
        if (error)
            return error;
    }
    return flush_pack(writer, why);
}

/* A lost page costs a GiB, so each is stored twice: in twin packs, or, if the last ones are small,
 * behind the data and in the file BACKUP_SPARE.  For that, they stay pending. */
static int
place_pages(struct writer *writer, struct target_error *why)
{
    struct backup_point *point = &writer->point;
    bool is_small = writer->pending_size <= INDEX_SMALL_BYTES;
    int error;

    if (!is_small) {
        error = flush_pack(writer, why);
        if (error)
            return error;
    }

    struct backup_frame place;
    error = append_pages(writer, &place, why);
    if (error)
        return error;

    while (writer->pages_placed < point->page_count) {
        struct backup_frame *frame = &point->pages[writer->pages_placed++].frame;
        if (frame->pack != PACK_PENDING)
            continue;
        frame->pack = place.pack;
        frame->at += place.at;
    }

    if (is_small)
        return 0;

    struct backup_frame twin;
    error = append_pages(writer, &twin, why);
    writer->pending_size = 0;
    return error;
}

/* Encodes the page in progress and adds it to the pending ones, unless it has no data. */
static int
store_page(struct writer *writer, unsigned file, struct target_error *why)
{
    struct backup_point *point = &writer->point;
    struct backup_page_ref ref = { .file = file,
                                   .number = (uint32_t)(writer->page_offset / BACKUP_PAGE_BYTES) };

    ref.frame.raw = (uint32_t)backup_page_format(point, ref.number, &writer->page, writer->text);
    if (!ref.frame.raw)
        return 0;

    for (unsigned i = 0; i < BACKUP_PAGE_BLOCKS; i++) {
        const struct backup_block *block = &writer->page.blocks[i];
        if (block->frame.raw)
            point->packs[block->frame.pack].live += backup_block_length(block);
    }

    ref.frame.pack = PACK_PENDING;
    ref.frame.at = (uint32_t)writer->pending_size;
    uint8_t *pending = realloc(writer->pending, ref.frame.at + BACKUP_STORED_MAX(ref.frame.raw));
    if (!pending)
        return backup_fail(why, -ENOMEM, "out of memory");
    writer->pending = pending;

    if (backup_frame_encode(writer->codec, writer->text, pending + ref.frame.at, &ref.frame))
        return backup_fail(why, -ENOMEM, "out of memory");
    if (!add_page(point, &ref))
        return backup_fail(why, -ENOMEM, "out of memory");
    writer->pending_size += ref.frame.stored;

    if (writer->pending_size > writer->pack_limit / 2)
        return place_pages(writer, why);
    return 0;
}

/* Whether the parent's page 'number' can be read from its second copy, as in a salvage. */
static bool
has_second_copy(struct writer *writer, struct backup_reader *base, uint64_t number)
{
    struct backup_point *parent = writer->plan->parent;
    const struct backup_page *page;
    struct target_error ignored;

    parent->lost = json_array();
    int error = backup_reader_page(base, number, &page, &ignored);
    json_decref(parent->lost);
    parent->lost = NULL;
    return !error;
}

/* 'base' reads the parent's version of the file, or is NULL. */
static int
write_page(struct writer *writer, unsigned file, struct backup_reader *base,
           struct target_error *why)
{
    const struct backup_bitmap *wanted = writer->wanted[file];
    const struct backup_page *old = NULL;
    uint64_t number = writer->page_offset / BACKUP_PAGE_BYTES;

    int error = base ? backup_reader_page(base, number, &old, why) : 0;
    if (error && !backup_is_damage(error))
        return error;

    writer->former.reader = !error || has_second_copy(writer, base, number) ? base : NULL;
    if (base && !error)
        backup_unchanged_expect(&writer->former, old);

    if (error)
        plan_whole_page(writer);
    else if (old || backup_bitmap_has_page(wanted, number))
        plan_page(writer, old, wanted);
    else
        return 0;

    error = step(writer, why);
    if (error)
        return error;

    error = read_blocks(writer, why);
    if (error)
        return error;

    return store_page(writer, file, why);
}

static struct sums_key
sums_key_of(const struct writer *writer, uint64_t identity)
{
    struct sums_key key = { .identity = identity,
                            .page = (uint32_t)(writer->page_offset / BACKUP_PAGE_BYTES) };
    text_copy(key.file, json_str(writer->source->entry, "name"));
    return key;
}

/* Reads the sums of the page in progress that 'base' (may be NULL) has.  -ESTALE: it has gone. */
static int
read_sums(const struct writer *writer, const struct backup_base *base, struct sums_page *ret_page,
          struct target_error *why)
{
    const struct sums_key key = sums_key_of(writer, base ? base->identity : 0);
    struct backup_retry retry = { .cancel = writer->store->config.cancel,
                                  .fd = writer->source->fd };

    int error;
    do
        error = sums_read(base ? base->sums : NULL, &key, ret_page);
    while (backup_retry_after(&retry, error));
    return error && base ? backup_base_failed(writer->source, base, error, why) : error;
}

/* Begins the sums of the page in progress with those of its unchanged blocks. */
static int
inherit_sums(struct writer *writer, struct target_error *why)
{
    const struct backup_source *source = writer->source;
    memset(&writer->sums, 0, sizeof writer->sums);
    memset(writer->to_read, 0, sizeof writer->to_read);

    const struct backup_base *base = writer->former.size ? source->base : NULL;
    int error = read_sums(writer, base, &writer->former.sums, why);
    if (error || !base)
        return error;

    bool has_shrunk = writer->size < writer->former.size;
    uint64_t end = has_shrunk ? writer->size / BACKUP_BLOCK_BYTES : blocks_in(writer->size);
    uint64_t first = writer->page_offset / BACKUP_BLOCK_BYTES;
    for (unsigned i = 0; i < BACKUP_PAGE_BLOCKS && first + i < end; i++)
        if (!backup_bitmap_has(source->changed, first + i))
            writer->sums.blocks[i] = writer->former.sums.blocks[i];
    return 0;
}

static int
ask_witness(struct writer *writer, struct target_error *why)
{
    int error = read_sums(writer, writer->source->witness, &writer->witness_sums, why);
    if (error)
        return error;

    const struct backup_outcome page = {
        .offset = writer->page_offset,
        .is_fresh = writer->to_read,
        .witness = &writer->witness_sums,
        .sums = &writer->sums,
    };
    return backup_unchanged_witness(&writer->former, &page, why);
}

static int
ask_present_witness(struct writer *writer, struct target_error *why)
{
    const struct backup_plan *plan = writer->plan;
    for (unsigned renewals = 0;; renewals++) {
        int error = ask_witness(writer, why);
        if (error != -ESTALE || !writer->source->witness || renewals == WITNESS_RENEWALS_MAX)
            return error;

        error = plan->renew_witness(plan->arg, writer->source, why);
        if (error)
            return error;
    }
}

static int
store_sums(struct writer *writer, struct target_error *why)
{
    struct backup_source *source = writer->source;
    const struct backup_plan *plan = writer->plan;
    int error = ask_present_witness(writer, why);
    if (!error && plan->check_repairs)
        error = plan->check_repairs(plan->arg, source, writer->page_offset, writer->to_read, why);
    if (error)
        return error;

    for (unsigned i = 0; i < BACKUP_PAGE_BLOCKS; i++) {
        uint64_t offset = writer->page_offset + (uint64_t)i * BACKUP_BLOCK_BYTES;
        if (writer->sums.blocks[i] == SUMS_DAMAGED || writer->sums.blocks[i] == SUMS_DOUBTED)
            span_widen(&source->corrupt, span_at(offset, BACKUP_BLOCK_BYTES));
    }

    const struct sums_key key = sums_key_of(writer, source->identity);
    if (writer->plan->sums && key.identity)
        sums_append(writer->plan->sums, &key, &writer->sums);
    return 0;
}

static int
write_file(struct writer *writer, unsigned file, struct target_error *why)
{
    struct backup_point *parent = writer->plan->parent;
    struct backup_reader *base = NULL;
    int error = 0;

    writer->source = &writer->plan->sources[file];
    writer->size = size_of(writer->source);

    int old = backup_base_of(writer->plan, writer->source);
    if (old >= 0) {
        error = backup_reader_open(writer->store, parent, (unsigned)old, &base, why);
        if (error)
            return error;
    }
    writer->former = (struct backup_former){
        .store = writer->store,
        .survey = writer->plan->survey,
        .point = parent,
        .size = old >= 0 ? parent->files[old].size : 0,
        .source = writer->source,
    };

    for (uint64_t offset = 0; !error && offset < writer->size; offset += BACKUP_PAGE_BYTES) {
        const struct backup_page_ref *ref = NULL;
        if (base && !writer->plan->is_full)
            ref = backup_catalog_page(parent, (unsigned)old, offset / BACKUP_PAGE_BYTES);

        writer->page_offset = offset;
        error = inherit_sums(writer, why);
        if (error)
            break;

        if (ref && writer->inherited.shared[ref - parent->pages]) {
            struct backup_page_ref shared = *ref;
            shared.file = file;
            if (!add_page(&writer->point, &shared))
                error = backup_fail(why, -ENOMEM, "out of memory");
        } else {
            error = write_page(writer, file, base, why);
        }
        if (!error)
            error = store_sums(writer, why);
    }

    backup_reader_close(base);
    return error;
}

/* --- the point -------------------------------------------------------------------------------- */

static struct backup_point *
newest_point(const struct backup_survey *survey)
{
    for (size_t i = survey->count; i-- > 0;)
        if (survey->entries[i].point)
            return survey->entries[i].point;
    return NULL;
}

int
backup_check_key(struct backup_store *store, const struct backup_survey *survey,
                 struct target_error *why)
{
    struct backup_point *newest = newest_point(survey);
    if (!newest)
        return 0;

    int error = backup_point_unlock(store, newest, why);
    if (error)
        backup_fail(why, error, "%s; to change the encryption, use another --session", why->text);
    return error;
}

/* Points that share packs must share the key, so the salt is inherited. */
static void
choose_key(struct writer *writer)
{
    const struct backup_plan *plan = writer->plan;
    const struct backup_point *model = plan->parent ? plan->parent : newest_point(plan->survey);
    struct backup_key *key = &writer->point.key;

    writer->point.encrypted = true;
    if (model && model->encrypted && !model->superseded) {
        *key = model->key;
        if (model->unlocked) /* possibly by another spelling of the passphrase */
            return;
    } else if (writer->store->key.iterations) {
        *key = writer->store->key;
    } else {
        backup_random(key->salt, sizeof key->salt);
        key->iterations = KDF_ITERATIONS;
    }

    backup_store_derive(writer->store, key);
}

/* A pack is sent at full speed, so a limit makes them smaller: about a second's worth. */
static uint32_t
choose_pack_limit(const struct writer *writer)
{
    const struct backup_point *parent = writer->plan->parent;
    uint64_t bwlimit = writer->store->config.bwlimit;
    uint64_t bytes = writer->total + (inherits(writer->plan) ? backup_point_data_bytes(parent) : 0);
    uint64_t least = MAX_OF(bytes / SMALL_PACKS_MAX, (uint64_t)2 * BACKUP_DATA_FRAME_MAX);
    uint64_t limit = MAX_OF(bwlimit ? bwlimit : UINT64_MAX, least);
    return (uint32_t)MIN_OF(limit, (uint64_t)BACKUP_PACK_MAX);
}

static int
prepare(struct writer *writer, struct target_error *why)
{
    static const struct backup_pool_ops ops = { .work = work, .finish = finish };
    const struct backup_plan *plan = writer->plan;

    if (plan->parent) {
        int error = backup_point_unlock(writer->store, plan->parent, why);
        if (error)
            return error;
    }
    if (writer->store->passphrase)
        choose_key(writer);

    const struct backup_key *key = writer->point.encrypted ? &writer->point.key : NULL;
    writer->codec = backup_codec_new(key);
    writer->pool = backup_pool_new(&ops, writer, key, writer->store->config.bwlimit);
    if (!writer->codec || !writer->pool)
        return backup_fail(why, -ENOMEM, "out of memory");

    if (inherits(plan)) {
        int error = backup_inherit(writer->store, plan, &writer->point, &writer->inherited, why);
        if (error)
            return error;
    }

    writer->total = writer->inherited.retired_bytes;
    for (unsigned i = 0; i < plan->source_count; i++) {
        const struct backup_source *source = &plan->sources[i];
        bool has_base = inherits(plan) && backup_base_of(plan, source) >= 0;
        int error = find_wanted(writer, i, has_base ? source->changed : NULL, why);
        if (error)
            return error;
    }

    writer->pack_limit = choose_pack_limit(writer);
    return 0;
}

static int
write_files(struct writer *writer, struct target_error *why)
{
    const struct backup_plan *plan = writer->plan;

    int error = prepare(writer, why);
    if (error)
        return error;

    error = backup_point_begin(writer->store, plan->survey->folder, plan->id, why);
    for (unsigned i = 0; !error && i < plan->source_count; i++)
        error = write_file(writer, i, why);
    return error;
}

static json_t *
hash_of(const char *text)
{
    uint8_t hash[BACKUP_HASH_BYTES];
    char hex[BACKUP_HASH_TEXT_SIZE];
    backup_hash(text, strlen(text), hash);
    text_hex(hash, sizeof hash, hex);
    return json_string(hex);
}

/* Returns the text of the manifest, or NULL. */
static char *
complete_manifest(const struct writer *writer, const char *catalog)
{
    const struct backup_plan *plan = writer->plan;
    const struct backup_key *key = writer->point.encrypted ? &writer->point.key : NULL;

    json_t *files = json_array();
    for (unsigned i = 0; i < plan->source_count; i++) {
        const struct backup_source *source = &plan->sources[i];
        json_array_append(files, source->entry);
        if (!source->corrupt.end)
            continue;

        json_object_set_new(plan->manifest, BACKUP_CORRUPT_SOURCE, json_true());
        json_object_set_new(source->entry, BACKUP_CORRUPT_SOURCE,
                            json_pack("{s:I, s:I}", "offset", (json_int_t)source->corrupt.begin,
                                      "length",
                                      (json_int_t)(source->corrupt.end - source->corrupt.begin)));
    }

    json_t *encryption = json_null();
    if (key) {
        char salt[2 * BACKUP_SALT_BYTES + 1];
        text_hex(key->salt, sizeof key->salt, salt);
        encryption = json_pack("{s:s, s:s, s:I, s:s}", "cipher", "aes-256-ctr", "kdf",
                               "pbkdf2-sha256", "iterations", (json_int_t)key->iterations, "salt",
                               salt);
    }

    json_t *members = json_pack("{s:s, s:i, s:s, s:s, s:I, s:I, s:o, s:o, s:o, s:o}", "format",
                                "botella-backup", "version", BACKUP_VERSION, "point", plan->id,
                                "kind", inherits(plan) ? "incremental" : "full", "read_bytes",
                                (json_int_t)writer->read, "written_bytes",
                                (json_int_t)writer->written, "encryption", encryption,
                                "catalog_sha256", hash_of(catalog), "script_sha256",
                                hash_of(backup_script), "files", files);
    bool is_complete = json_array_size(json_object_get(members, "files")) == plan->source_count;
    if (!is_complete) {
        json_decref(members);
        return NULL;
    }
    if (json_object_update_new(plan->manifest, members))
        return NULL;

    return backup_manifest_format(plan->manifest, key);
}

static int
check_parses(const char *manifest, const char *catalog, size_t catalog_size)
{
    struct backup_point *point = NULL;
    int error = backup_manifest_parse(manifest, strlen(manifest), &point);
    if (error)
        return error;

    error = backup_catalog_parse(point, catalog, catalog_size);
    backup_point_free(point);
    return error;
}

static int
commit(struct writer *writer, struct target_error *why)
{
    size_t size = 0;
    CLEANUP_FREE char *catalog = backup_catalog_format(&writer->point, &size);
    CLEANUP_FREE char *manifest = catalog ? complete_manifest(writer, catalog) : NULL;
    if (!manifest)
        return backup_fail(why, -ENOMEM, "out of memory");
    if (size > BACKUP_CATALOG_MAX)
        return backup_fail(why, -EFBIG, TOO_LARGE);

    /* Never report a point that could not be read back. */
    int error = check_parses(manifest, catalog, size);
    if (error)
        return backup_fail(why, error, "the guest does not fit the backup format: %s",
                           bot_strerror(error));

    const struct backup_plan *plan = writer->plan;
    const struct backup_commit parts = {
        .lock = plan->lock,
        .folder = plan->survey->folder,
        .id = plan->id,
        .catalog = catalog,
        .script = backup_script,
        .manifest = manifest,
        .owner = &plan->owner,
        .spare = writer->pending,
        .spare_size = writer->pending_size,
    };
    return backup_point_commit(writer->store, &parts, why);
}

int
backup_write(struct backup_store *store, const struct backup_plan *plan, struct target_error *why)
{
    if (plan->source_count > BACKUP_FILES_MAX)
        return backup_fail(why, -E2BIG, "more than %d files", BACKUP_FILES_MAX);

    CLEANUP_FREE struct writer *writer = calloc(1, sizeof *writer);
    if (!writer)
        return backup_fail(why, -ENOMEM, "out of memory");
    writer->store = store;
    writer->plan = plan;
    store->is_writing = true;

    int error = write_files(writer, why);
    backup_pool_free(writer->pool);
    if (error)
        goto out;

    error = place_pages(writer, why);
    if (error)
        goto out;

    error = commit(writer, why);

out:
    store->is_writing = false;
    for (unsigned i = 0; i < plan->source_count; i++)
        free(writer->wanted[i]);
    backup_codec_free(writer->codec);
    free(writer->point.packs);
    free(writer->point.pages);
    free(writer->inherited.retired);
    free(writer->inherited.shared);
    free(writer->pending);
    explicit_bzero(&writer->point.key, sizeof writer->point.key);
    return error;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The catalog and the pages: lines of words, so that a shell can read them.
 *
 *      catalog     pack NAME SIZE RAW LIVE SHA256
 *                  page FILE NUMBER FRAME
 *      page        OFFSET LENGTH SKIP FRAME
 *      FRAME       PACK AT STORED RAW SHA256
 */
#include "backup/point.h"

#include "base/scope.h"
#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define LINE_SIZE 200

_Static_assert(BACKUP_PAGE_BLOCKS *LINE_SIZE <= BACKUP_FRAME_MAX, "a page fits a frame");

/* After an error, reads return nothing useful and 'failed' stays set. */
struct cursor {
    const char *at, *end;
    bool failed;
};

/* Copies the next word, which 'after' must follow. */
static void
take_word(struct cursor *cursor, char after, char *to, size_t size)
{
    size_t room = MIN_OF(size, (size_t)(cursor->end - cursor->at));
    const char *stop = cursor->failed ? NULL : memchr(cursor->at, after, room);
    size_t length = stop ? (size_t)(stop - cursor->at) : 0;

    memset(to, 0, size);
    if (!length || memchr(cursor->at, '\0', length)) {
        cursor->failed = true;
        return;
    }

    memcpy(to, cursor->at, length);
    cursor->at = stop + 1;
}

/* Reads a decimal number without leading zeros.  After an error it returns 'min'. */
static uint64_t
take_number(struct cursor *cursor, uint64_t min, uint64_t max)
{
    char word[18];
    uint64_t value = 0;
    take_word(cursor, ' ', word, sizeof word);

    for (const char *c = word; *c; c++) {
        cursor->failed |= *c < '0' || *c > '9' || (c > word && !value);
        value = value * 10 + (uint64_t)(*c & 15);
    }

    cursor->failed |= value < min || value > max;
    return cursor->failed ? min : value;
}

/* A checksum ends every line. */
static void
take_hash(struct cursor *cursor, uint8_t ret_hash[BACKUP_HASH_BYTES])
{
    char word[BACKUP_HASH_TEXT_SIZE];
    take_word(cursor, '\n', word, sizeof word);
    cursor->failed |= !backup_unhex(word, ret_hash, BACKUP_HASH_BYTES);
}

static int
compare_pack(const void *name, const void *pack)
{
    return strcmp(name, ((const struct backup_pack *)pack)->name);
}

static void
take_frame(struct cursor *cursor, const struct backup_point *point, uint32_t raw_max,
           struct backup_frame *ret_frame)
{
    char name[BACKUP_PACK_NAME_SIZE];
    take_word(cursor, ' ', name, sizeof name);
    const struct backup_pack *pack = NULL;
    if (point->pack_count)
        pack = bsearch(name, point->packs, point->pack_count, sizeof *pack, compare_pack);

    ret_frame->pack = pack ? (uint32_t)(pack - point->packs) : 0;
    ret_frame->at = (uint32_t)take_number(cursor, 0, BACKUP_PACK_MAX);
    ret_frame->stored = (uint32_t)take_number(cursor, 1, BACKUP_STORED_MAX(raw_max));
    ret_frame->raw = (uint32_t)take_number(cursor, 1, raw_max);
    take_hash(cursor, ret_frame->hash);

    cursor->failed |= !pack || ret_frame->at + ret_frame->stored > pack->size;
}

static int
format_frame(const struct backup_point *point, const struct backup_frame *frame, char *to,
             size_t size)
{
    char hex[BACKUP_HASH_TEXT_SIZE];
    text_hex(frame->hash, sizeof frame->hash, hex);
    return snprintf(to, size, "%s %" PRIu32 " %" PRIu32 " %" PRIu32 " %s\n",
                    point->packs[frame->pack].name, frame->at, frame->stored, frame->raw, hex);
}

/* --- the catalog ------------------------------------------------------------------------------ */

static bool
is_pack_name(const char name[BACKUP_PACK_NAME_SIZE])
{
    char id[BACKUP_ID_SIZE] = "";
    memcpy(id, name, sizeof id - 1);
    return backup_is_id(id) && name[sizeof id - 1] == '/' &&
           strspn(name + sizeof id, "0123456789") == BACKUP_PACK_NAME_SIZE - sizeof id - 1;
}

static void
take_pack(struct cursor *cursor, struct backup_point *point, struct backup_pack *pack)
{
    take_word(cursor, ' ', pack->name, sizeof pack->name);
    pack->size = (uint32_t)take_number(cursor, 1, BACKUP_PACK_MAX);
    pack->raw = take_number(cursor, 0, BACKUP_FILE_BYTES_MAX);
    pack->live = take_number(cursor, 0, pack->raw);
    take_hash(cursor, pack->hash);

    /* Packs are sorted, and come before all pages. */
    cursor->failed |= !is_pack_name(pack->name) || point->page_count ||
                      (point->pack_count && strcmp(pack[-1].name, pack->name) >= 0);
    point->pack_count++;
}

static int
compare_page(const void *left, const void *right)
{
    const struct backup_page_ref *a = left, *b = right;
    if (a->file != b->file)
        return a->file < b->file ? -1 : 1;
    return a->number < b->number ? -1 : a->number > b->number;
}

static void
take_page(struct cursor *cursor, struct backup_point *point, struct backup_page_ref *ref)
{
    ref->file = (uint32_t)take_number(cursor, 0, BACKUP_FILES_MAX - 1);
    ref->number = (uint32_t)take_number(cursor, 0, UINT32_MAX);
    take_frame(cursor, point, BACKUP_FRAME_MAX, &ref->frame);

    /* A page is inside its file, and pages are sorted. */
    cursor->failed |= ref->file >= point->file_count ||
                      ref->number * BACKUP_PAGE_BYTES >= point->files[ref->file].size ||
                      (point->page_count && compare_page(ref - 1, ref) >= 0);
    point->page_count++;
}

int
backup_catalog_parse(struct backup_point *point, const char *text, size_t size)
{
    struct cursor cursor = { .at = text, .end = text + size };
    assert(!point->packs && !point->pages);

    /* Every valid line has at least a pack's name and a checksum. */
    size_t most = size / (BACKUP_PACK_NAME_SIZE + BACKUP_HASH_TEXT_SIZE) + 1;
    point->packs = calloc(most, sizeof *point->packs);
    point->pages = calloc(most, sizeof *point->pages);
    if (!point->packs || !point->pages)
        return -ENOMEM;

    while (!cursor.failed && cursor.at < cursor.end) {
        char kind[8];
        take_word(&cursor, ' ', kind, sizeof kind);
        assert(point->pack_count + point->page_count < most);
        if (strcmp(kind, "pack") == 0)
            take_pack(&cursor, point, &point->packs[point->pack_count]);
        else if (strcmp(kind, "page") == 0)
            take_page(&cursor, point, &point->pages[point->page_count]);
        else
            cursor.failed = true;
    }
    return cursor.failed ? BOT_ECORRUPT : 0;
}

bool
backup_pack_has_twin(const struct backup_point *point, size_t pack)
{
    const struct backup_pack *first = &point->packs[pack];
    return pack + 1 < point->pack_count && !first->raw &&
           memcmp(first[0].hash, first[1].hash, sizeof first->hash) == 0;
}

char *
backup_catalog_format(const struct backup_point *point, size_t *ret_size)
{
    CLEANUP_FREE bool *has_page = calloc(point->pack_count + 1, sizeof *has_page);
    if (!has_page)
        return NULL;

    char *text = NULL;
    char line[LINE_SIZE];
    FILE *out = open_memstream(&text, ret_size);
    if (!out)
        return NULL;

    for (size_t i = 0; i < point->page_count; i++) {
        uint32_t pack = point->pages[i].frame.pack;
        has_page[pack] = true;
        if (backup_pack_has_twin(point, pack))
            has_page[pack + 1] = true;
    }

    for (size_t i = 0; i < point->pack_count; i++) {
        const struct backup_pack *pack = &point->packs[i];
        text_hex(pack->hash, sizeof pack->hash, line);
        if (pack->live || has_page[i])
            fprintf(out, "pack %s %" PRIu32 " %" PRIu64 " %" PRIu64 " %s\n", pack->name, pack->size,
                    pack->raw, pack->live, line);
    }

    for (size_t i = 0; i < point->page_count; i++) {
        const struct backup_page_ref *ref = &point->pages[i];
        format_frame(point, &ref->frame, line, sizeof line);
        fprintf(out, "page %" PRIu32 " %" PRIu32 " %s", ref->file, ref->number, line);
    }

    bool failed = ferror(out);
    if (fclose(out) || failed) {
        free(text);
        return NULL;
    }
    return text;
}

const struct backup_page_ref *
backup_catalog_page(const struct backup_point *point, unsigned file, uint64_t number)
{
    const struct backup_page_ref key = { .file = file, .number = (uint32_t)number };
    if (!point->page_count)
        return NULL;
    return bsearch(&key, point->pages, point->page_count, sizeof key, compare_page);
}

/* --- pages ------------------------------------------------------------------------------------ */

uint32_t
backup_block_length(const struct backup_block *block)
{
    return MIN_OF(block->frame.raw - block->skip, BACKUP_BLOCK_BYTES);
}

bool
backup_frame_equal(const struct backup_frame *a, const struct backup_frame *b)
{
    return memcmp(a, b, sizeof *a) == 0;
}

int
backup_page_parse(const struct backup_point *point, const struct backup_page_ref *ref,
                  const char *text, size_t size, struct backup_page *ret_page)
{
    struct cursor cursor = { .at = text, .end = text + size };
    uint64_t begin = ref->number * BACKUP_PAGE_BYTES;
    uint64_t end = MIN_OF(begin + BACKUP_PAGE_BYTES, point->files[ref->file].size);
    uint64_t next = begin; /* where the previous line has ended */

    memset(ret_page, 0, sizeof *ret_page);
    while (cursor.at < cursor.end) {
        struct backup_frame frame;
        uint64_t offset = take_number(&cursor, next, end);
        uint32_t length = (uint32_t)take_number(&cursor, 1, BACKUP_DATA_FRAME_MAX);
        uint32_t skip = (uint32_t)take_number(&cursor, 0, BACKUP_DATA_FRAME_MAX);
        take_frame(&cursor, point, BACKUP_DATA_FRAME_MAX, &frame);
        if (cursor.failed)
            return BOT_ECORRUPT;

        next = offset + length;
        bool is_aligned = offset % BACKUP_BLOCK_BYTES == 0 && skip % BACKUP_BLOCK_BYTES == 0;
        bool is_inside = next <= end && skip + length <= frame.raw;
        bool ends_well = length % BACKUP_BLOCK_BYTES == 0 || skip + length == frame.raw;
        if (!is_aligned || !is_inside || !ends_well)
            return BOT_ECORRUPT;

        for (uint32_t done = 0; done < length; done += BACKUP_BLOCK_BYTES)
            ret_page->blocks[(offset - begin + done) / BACKUP_BLOCK_BYTES] =
                (struct backup_block){ .frame = frame, .skip = skip + done };
    }
    return 0;
}

size_t
backup_page_format(const struct backup_point *point, uint64_t number,
                   const struct backup_page *page, char *to)
{
    size_t used = 0;
    for (unsigned i = 0, next; i < BACKUP_PAGE_BLOCKS; i = next) {
        const struct backup_block *first = &page->blocks[i];
        uint32_t length = backup_block_length(first);
        next = i + 1;
        if (!length)
            continue;

        /* Blocks that follow each other in one frame share a line. */
        while (next < BACKUP_PAGE_BLOCKS && page->blocks[next].skip == first->skip + length &&
               backup_frame_equal(&page->blocks[next].frame, &first->frame))
            length += backup_block_length(&page->blocks[next++]);

        used += (size_t)snprintf(to + used, LINE_SIZE, "%" PRIu64 " %" PRIu32 " %" PRIu32 " ",
                                 number * BACKUP_PAGE_BYTES + (uint64_t)i * BACKUP_BLOCK_BYTES,
                                 length, first->skip);
        used += (size_t)format_frame(point, &first->frame, to + used, BACKUP_FRAME_MAX - used);
    }
    return used;
}

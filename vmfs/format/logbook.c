/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/format/logbook.h"

#include "base/clock.h"
#include "base/crc32c.h"
#include "base/scope.h"
#include "base/wire.h"

#include <assert.h>
#include <errno.h>

#define MAGIC 0x624c7442U /* "BtLb" */
#define BOOK_VERSION 1
#define FLAG_GAP 1U
#define CRC_AT 4
#define COVERED_AT 8
/* A host's next visit changes only the first sector, so a power failure cannot tear it. */
#define VISITS_AT 64
#define SETTLED_AT (VISITS_AT + VMFS_LOGBOOK_VISITS * 24)
#define DOUBTS_AT (SETTLED_AT + VMFS_SLOTS_MAX * 8)
#define DOUBT_BYTES 40
#define CAUSES (VMFS_DOUBT_CAUSES_END - VMFS_DOUBT_JOURNAL)

static_assert(DOUBTS_AT + VMFS_LOGBOOK_DOUBTS * DOUBT_BYTES <= VMFS_BLOCK_BYTES);
static_assert(VMFS_SLOTS_MAX <= VMFS_MIB / 4 / VMFS_BLOCK_BYTES);

/* --- one block -------------------------------------------------------------------------------- */

static uint32_t
crc_of(const uint8_t *block)
{
    return crc32c(block + COVERED_AT, VMFS_BLOCK_BYTES - COVERED_AT);
}

void
vmfs_logbook_encode(const struct vmfs_super *super, unsigned slot, const struct vmfs_logbook *book,
                    uint8_t ret_block[VMFS_BLOCK_BYTES])
{
    assert(book->visit_count <= VMFS_LOGBOOK_VISITS && book->doubt_count <= VMFS_LOGBOOK_DOUBTS);
    memset(ret_block, 0, VMFS_BLOCK_BYTES);

    struct wire out = wire_writer(ret_block, VMFS_BLOCK_BYTES);
    wire_put32(&out, MAGIC);
    wire_seek(&out, COVERED_AT);
    wire_put16(&out, BOOK_VERSION);
    wire_put16(&out, (uint16_t)slot);
    wire_put16(&out, book->has_gap ? FLAG_GAP : 0);
    wire_put8(&out, (uint8_t)book->visit_count);
    wire_put8(&out, (uint8_t)book->doubt_count);
    wire_put_bytes(&out, vmfs_super_made_as(super), 16);
    wire_put64(&out, book->era);

    wire_seek(&out, VISITS_AT);
    for (unsigned i = 0; i < book->visit_count; i++) {
        wire_put_bytes(&out, book->visits[i].host, 16);
        wire_put64(&out, book->visits[i].count);
    }

    wire_seek(&out, SETTLED_AT);
    for (unsigned i = 0; i < VMFS_SLOTS_MAX; i++)
        wire_put64(&out, book->settled[i]);

    for (unsigned i = 0; i < book->doubt_count; i++) {
        const struct vmfs_doubt *doubt = &book->doubts[i];
        wire_put64(&out, doubt->serial);
        wire_put64(&out, doubt->inode);
        wire_put64(&out, doubt->offset);
        wire_put64(&out, doubt->length);
        wire_put64(&out, doubt->cause);
    }

    wire_seek(&out, CRC_AT);
    wire_put32(&out, crc_of(ret_block));
    assert(!wire_error(&out));
}

/* All numbers stay below 2^63, so that they can be counted up and added. */
static uint64_t
get_number(struct wire *in, bool *is_valid)
{
    uint64_t number = wire_get64(in);
    *is_valid = *is_valid && number <= INT64_MAX;
    return number;
}

static bool
decode_entries(struct wire *in, struct vmfs_logbook *book)
{
    bool is_valid = true;
    book->era = get_number(in, &is_valid);

    wire_seek(in, VISITS_AT);
    for (unsigned i = 0; i < book->visit_count; i++) {
        wire_get_bytes(in, book->visits[i].host, 16);
        book->visits[i].count = get_number(in, &is_valid);
    }

    wire_seek(in, SETTLED_AT);
    for (unsigned i = 0; i < VMFS_SLOTS_MAX; i++)
        book->settled[i] = get_number(in, &is_valid);

    for (unsigned i = 0; i < book->doubt_count; i++) {
        struct vmfs_doubt *doubt = &book->doubts[i];
        doubt->serial = get_number(in, &is_valid);
        doubt->inode = get_number(in, &is_valid);
        doubt->offset = get_number(in, &is_valid);
        doubt->length = get_number(in, &is_valid);

        uint64_t cause = wire_get64(in);
        if (cause < VMFS_DOUBT_JOURNAL || cause >= VMFS_DOUBT_CAUSES_END)
            return false;
        doubt->cause = (enum vmfs_doubt_cause)cause;
    }
    return is_valid;
}

int
vmfs_logbook_decode(const struct vmfs_super *super, unsigned slot,
                    const uint8_t block[VMFS_BLOCK_BYTES], struct vmfs_logbook *ret_book)
{
    struct wire in = wire_reader(block, VMFS_BLOCK_BYTES);
    if (wire_get32(&in) != MAGIC)
        return BOT_EMAGIC;
    if (wire_get32(&in) != crc_of(block))
        return BOT_ECHECKSUM;
    if (wire_get16(&in) != BOOK_VERSION || wire_get16(&in) != slot)
        return BOT_EMAGIC;

    struct vmfs_logbook book = { .has_gap = wire_get16(&in) & FLAG_GAP };
    book.visit_count = wire_get8(&in);
    book.doubt_count = wire_get8(&in);
    if (book.visit_count > VMFS_LOGBOOK_VISITS || book.doubt_count > VMFS_LOGBOOK_DOUBTS)
        return BOT_ECORRUPT;

    uint8_t volume[16];
    wire_get_bytes(&in, volume, sizeof volume);
    if (memcmp(volume, vmfs_super_made_as(super), sizeof volume) != 0)
        return BOT_EMAGIC;
    if (!decode_entries(&in, &book))
        return BOT_ECORRUPT;

    *ret_book = book;
    return 0;
}

/* --- changes ---------------------------------------------------------------------------------- */

static void
drop_settled(struct vmfs_logbook *book, uint64_t settled)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < book->doubt_count; i++)
        if (book->doubts[i].serial > settled)
            book->doubts[kept++] = book->doubts[i];
    book->doubt_count = kept;
}

/* Leaves one doubt about every guest for each cause. */
static void
condense(struct vmfs_logbook *book)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < book->doubt_count; i++) {
        const struct vmfs_doubt doubt = book->doubts[i];
        bool is_last = true;
        for (unsigned later = i + 1; later < book->doubt_count; later++)
            is_last = is_last && book->doubts[later].cause != doubt.cause;

        if (is_last)
            book->doubts[kept++] = (struct vmfs_doubt){ doubt.cause, .serial = doubt.serial };
    }

    assert(kept <= CAUSES);
    book->doubt_count = kept;
}

void
vmfs_logbooks_add(struct vmfs_logbooks *books, unsigned slot, const struct vmfs_doubt *doubts,
                  size_t count, uint64_t now_ns)
{
    assert(slot < books->count);
    struct vmfs_logbook *book = &books->of[slot];
    drop_settled(book, books->settled[slot]);

    uint64_t serial = MAX_OF(now_ns, books->settled[slot] + 1);
    for (unsigned i = 0; i < book->doubt_count; i++)
        serial = MAX_OF(serial, book->doubts[i].serial + 1);

    for (size_t i = 0; i < count; i++) {
        assert(doubts[i].cause >= VMFS_DOUBT_JOURNAL && doubts[i].cause < VMFS_DOUBT_CAUSES_END);
        if (book->doubt_count == VMFS_LOGBOOK_DOUBTS)
            condense(book);

        struct vmfs_doubt doubt = doubts[i];
        doubt.serial = serial;
        if (doubt.inode > INT64_MAX || doubt.offset > INT64_MAX || doubt.length > INT64_MAX)
            doubt = (struct vmfs_doubt){ doubt.cause, .serial = serial };
        book->doubts[book->doubt_count++] = doubt;
    }
}

static unsigned
find_visit(const struct vmfs_logbook *book, const uint8_t host[16])
{
    unsigned at = 0;
    while (at < book->visit_count && memcmp(book->visits[at].host, host, 16) != 0)
        at++;
    return at;
}

void
vmfs_logbooks_visit(struct vmfs_logbooks *books, unsigned slot, struct vmfs_visit visit)
{
    assert(slot < books->count);
    struct vmfs_logbook *book = &books->of[slot];

    unsigned at = find_visit(book, visit.host);
    if (at == VMFS_LOGBOOK_VISITS) {
        at--;
        books->has_gap = true;
    } else if (at == book->visit_count) {
        book->visit_count++;
    }

    memmove(book->visits + 1, book->visits, at * sizeof visit);
    book->visits[0] = visit;
}

uint64_t
vmfs_logbooks_visits(const struct vmfs_logbooks *books, unsigned slot, const uint8_t host[16])
{
    assert(slot < books->count);
    const struct vmfs_logbook *book = &books->of[slot];

    unsigned at = find_visit(book, host);
    return at < book->visit_count ? book->visits[at].count : 0;
}

/* --- on the LUN ------------------------------------------------------------------------------- */

static uint64_t
offset_of(unsigned slot)
{
    return VMFS_LOGBOOK_OFFSET + (uint64_t)slot * VMFS_BLOCK_BYTES;
}

/* A block that the array has lost is filled with what no logbook holds. */
static int
read_blocks(struct lun_queue *queue, unsigned count, uint8_t *to)
{
    int error = lun_read(queue, offset_of(0), to, (size_t)count * VMFS_BLOCK_BYTES);
    if (error != BOT_EMEDIUM)
        return error;

    for (unsigned slot = 0; slot < count; slot++) {
        uint8_t *block = to + (size_t)slot * VMFS_BLOCK_BYTES;
        error = lun_read(queue, offset_of(slot), block, VMFS_BLOCK_BYTES);
        if (error == BOT_EMEDIUM)
            memset(block, 0xff, VMFS_BLOCK_BYTES);
        else if (error)
            return error;
    }
    return 0;
}

static void
take_block(struct vmfs_logbooks *books, const struct vmfs_super *super, unsigned slot,
           const uint8_t *block)
{
    struct vmfs_logbook *book = &books->of[slot];
    books->is_blank[slot] = vmfs_is_zero(block, VMFS_BLOCK_BYTES);
    if (books->is_blank[slot])
        return;
    if (vmfs_logbook_decode(super, slot, block, book))
        book->has_gap = true;

    books->has_gap = books->has_gap || book->has_gap;
    books->era = MAX_OF(books->era, book->era);
    for (unsigned i = 0; i < VMFS_SLOTS_MAX; i++)
        books->settled[i] = MAX_OF(books->settled[i], book->settled[i]);
}

int
vmfs_logbooks_read(struct lun_queue *queue, const struct vmfs_super *super,
                   struct vmfs_logbooks **ret_books)
{
    const unsigned count = super->slot_count;
    assert(count <= VMFS_SLOTS_MAX);

    CLEANUP_FREE uint8_t *blocks = aligned_alloc(VMFS_BLOCK_BYTES,
                                                 (size_t)count * VMFS_BLOCK_BYTES);
    if (!blocks)
        return -ENOMEM;
    int error = read_blocks(queue, count, blocks);
    if (error)
        return error;

    struct vmfs_logbooks *books = calloc(1, sizeof *books);
    if (!books)
        return -ENOMEM;
    books->count = count;
    for (unsigned slot = 0; slot < count; slot++)
        take_block(books, super, slot, blocks + (size_t)slot * VMFS_BLOCK_BYTES);

    *ret_books = books;
    return 0;
}

int
vmfs_logbooks_write(struct lun_queue *queue, const struct vmfs_super *super,
                    struct vmfs_logbooks *books, unsigned slot)
{
    assert(slot < books->count);
    struct vmfs_logbook *book = &books->of[slot];

    book->has_gap = books->has_gap;
    book->era = books->era;
    memcpy(book->settled, books->settled, sizeof book->settled);
    drop_settled(book, books->settled[slot]);

    alignas(VMFS_BLOCK_BYTES) uint8_t block[VMFS_BLOCK_BYTES];
    vmfs_logbook_encode(super, slot, book, block);
    return lun_write(queue, offset_of(slot), block, sizeof block, true);
}

int
vmfs_logbook_add(struct lun_queue *queue, const struct vmfs_super *super, unsigned slot,
                 const struct vmfs_doubt *doubts, size_t count)
{
    CLEANUP_FREE struct vmfs_logbooks *books = NULL;
    int error = vmfs_logbooks_read(queue, super, &books);
    if (error)
        return error;

    /* The damage behind these doubts may have wiped it. */
    books->has_gap = books->has_gap || books->is_blank[slot];
    vmfs_logbooks_add(books, slot, doubts, count, (uint64_t)MAX_OF(clock_wall_ns(), (int64_t)0));
    return vmfs_logbooks_write(queue, super, books, slot);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Reading and writing the journal's structures.  Everything read is checked as if somebody had made it up: lengths against
 * the bytes that are there, numbers against the volume, a record against its commit.
 */
#include "vmfs/meta/journal_format.h"

#include "base/crc32c.h"
#include "base/scope.h"
#include "base/wire.h"
#include "vmfs/format/bits.h"

#include <assert.h>
#include <endian.h>
#include <string.h>

#define FIRST_ROOM (VMFS_BLOCK_BYTES - JOURNAL_FIRST_PREFIX)
#define PIECE_ROOM (VMFS_BLOCK_BYTES - JOURNAL_PIECE_PREFIX)
#define LOCK_HASHES 3u

bool
journal_place_is_valid(const struct journal_place *place, uint64_t size_bytes)
{
    return place->offset % VMFS_BLOCK_BYTES == 0 && place->bytes % VMFS_BLOCK_BYTES == 0 &&
           place->bytes >= JOURNAL_BYTES_MIN && place->offset >= VMFS_VOLUME_OFFSET && place->offset < size_bytes &&
           place->bytes <= size_bytes - place->offset;
}

uint64_t
journal_commit_bytes(uint64_t stream_bytes)
{
    if (stream_bytes <= FIRST_ROOM)
        return VMFS_BLOCK_BYTES;
    return VMFS_BLOCK_BYTES + (stream_bytes - FIRST_ROOM + PIECE_ROOM - 1) / PIECE_ROOM * VMFS_BLOCK_BYTES;
}

uint64_t
journal_stream_room(uint64_t commit_bytes)
{
    assert(commit_bytes >= VMFS_BLOCK_BYTES);
    return FIRST_ROOM + (commit_bytes / VMFS_BLOCK_BYTES - 1) * PIECE_ROOM;
}

/* CRC32C of 'size' bytes that begin with a header, its own checksum taken as zero. */
static uint32_t
journal_crc(const uint8_t *data, size_t size)
{
    size_t at = offsetof(struct vmfs_disk_header, crc);
    static const uint8_t zero[4];
    uint32_t crc = crc32c(data, at);

    crc = crc32c_add(crc, zero, sizeof(zero));
    return crc32c_add(crc, data + at + sizeof(zero), size - at - sizeof(zero));
}

static void
journal_header_encode(const struct journal_place *place, uint64_t offset, uint64_t sequence, struct vmfs_disk_header *to)
{
    memset(to, 0, sizeof(*to));
    to->magic = htole32(VMFS_MAGIC);
    to->type = htole16(VMFS_BLOCK_JOURNAL);
    to->version = htole16(VMFS_VERSION);
    to->block = htole64(offset >> VMFS_BLOCK_SHIFT);
    to->sequence = htole64(sequence);
    to->owner = htole64(place->slot);
    memcpy(to->volume, place->volume, sizeof(to->volume));
}

static int
journal_header_check(const struct journal_place *place, uint64_t offset, const struct vmfs_disk_header *header)
{
    if (le32toh(header->magic) != VMFS_MAGIC || le16toh(header->type) != VMFS_BLOCK_JOURNAL)
        return BOT_EMAGIC;
    if (le16toh(header->version) != VMFS_VERSION)
        return BOT_EVERSION;
    if (le64toh(header->block) != offset >> VMFS_BLOCK_SHIFT || le64toh(header->owner) != place->slot ||
        memcmp(header->volume, place->volume, sizeof(header->volume)))
        return BOT_EADDRESS;
    return 0;
}

/* --- commits --------------------------------------------------------------------------------------------------------------------- */

void
journal_commit_encode(const struct journal_place *place, const struct journal_commit *commit, const uint8_t *stream, uint8_t *to)
{
    struct vmfs_disk_commit *disk = (struct vmfs_disk_commit *)to;
    uint64_t bytes = journal_commit_bytes(commit->stream_bytes), left = commit->stream_bytes, part;

    journal_header_encode(place, journal_offset_of(place, commit->position), commit->last_lsn, &disk->header);
    memset(&disk->kind, 0, sizeof(*disk) - sizeof(disk->header));
    disk->kind = htole32(JOURNAL_MAGIC_COMMIT);
    disk->flags = htole32(commit->flags);
    disk->generation = htole32(place->generation);
    disk->incarnation = htole32(commit->incarnation);
    disk->position = htole64(commit->position);
    disk->previous = htole64(commit->previous);
    disk->first_lsn = htole64(commit->first_lsn);
    disk->last_lsn = htole64(commit->last_lsn);
    disk->tail_position = htole64(commit->tail_position);
    disk->tail_lsn = htole64(commit->tail_lsn);
    disk->ring_bytes = htole64(journal_ring_bytes(place));
    disk->stream_bytes = htole32(commit->stream_bytes);
    disk->records = htole32(commit->records);
    disk->twin = htole64(commit->twin);
    disk->traits = htole32(commit->traits);
    disk->changed = commit->changed;
    for (uint64_t at = 0; at < bytes; at += VMFS_BLOCK_BYTES) {
        uint32_t prefix = at ? JOURNAL_PIECE_PREFIX : JOURNAL_FIRST_PREFIX;
        struct wire w = wire_writer(to + at, JOURNAL_PIECE_PREFIX);

        if (at) {
            wire_put32(&w, JOURNAL_MAGIC_PIECE);
            wire_put32(&w, (uint32_t)(at / VMFS_BLOCK_BYTES));
        }
        part = MIN_OF(left, (uint64_t)VMFS_BLOCK_BYTES - prefix);
        memcpy(to + at + prefix, stream, part);
        memset(to + at + prefix + part, 0, VMFS_BLOCK_BYTES - prefix - part);
        stream += part;
        left -= part;
    }
    assert(left == 0);
    disk->header.crc = htole32(journal_crc(to, bytes));
}

/* Whether the fields of a commit fit each other and the ring. */
static bool
journal_commit_is_sane(const struct journal_place *place, const struct journal_commit *commit)
{
    uint64_t ring = journal_ring_bytes(place), bytes = journal_commit_bytes(commit->stream_bytes);

    return commit->position % VMFS_BLOCK_BYTES == 0 && bytes <= ring && commit->first_lsn >= 1 &&
           commit->position <= JOURNAL_POSITION_MAX &&
           commit->last_lsn < UINT64_MAX - 1 && commit->first_lsn <= commit->last_lsn + 1 &&
           commit->previous <= commit->position && commit->position - commit->previous <= ring &&
           commit->tail_position <= commit->position && commit->tail_position % VMFS_BLOCK_BYTES == 0 &&
           commit->position + bytes - commit->tail_position <= ring && commit->tail_lsn <= commit->last_lsn + 1 &&
           (uint64_t)commit->records * JOURNAL_RECORD_BYTES <= commit->stream_bytes &&
           (commit->records > 0 || commit->stream_bytes == 0) && !(commit->flags & ~JOURNAL_COMMIT_REPLAYED);
}

int
journal_commit_decode_fields(const struct journal_place *place, const uint8_t *data, uint64_t ring_at,
                             struct journal_commit *ret_commit)
{
    const struct vmfs_disk_commit *disk = (const struct vmfs_disk_commit *)data;
    struct journal_commit commit;
    int r = journal_header_check(place, place->offset + VMFS_BLOCK_BYTES + ring_at, &disk->header);

    if (r < 0)
        return r;
    if (le32toh(disk->kind) != JOURNAL_MAGIC_COMMIT)
        return BOT_EMAGIC;
    if (le32toh(disk->generation) != place->generation || le64toh(disk->ring_bytes) != journal_ring_bytes(place) ||
        le64toh(disk->position) % journal_ring_bytes(place) != ring_at)
        return BOT_EADDRESS;
    commit.flags = le32toh(disk->flags);
    commit.incarnation = le32toh(disk->incarnation);
    commit.position = le64toh(disk->position);
    commit.previous = le64toh(disk->previous);
    commit.first_lsn = le64toh(disk->first_lsn);
    commit.last_lsn = le64toh(disk->last_lsn);
    commit.tail_position = le64toh(disk->tail_position);
    commit.tail_lsn = le64toh(disk->tail_lsn);
    commit.stream_bytes = le32toh(disk->stream_bytes);
    commit.records = le32toh(disk->records);
    commit.twin = le64toh(disk->twin);
    commit.traits = le32toh(disk->traits);
    commit.changed = disk->changed;
    if (!journal_commit_is_sane(place, &commit) || le64toh(disk->header.sequence) != commit.last_lsn)
        return BOT_ECORRUPT;
    *ret_commit = commit;
    return 0;
}

int
journal_commit_decode(const struct journal_commit *commit, const uint8_t *data, uint8_t *stream)
{
    const struct vmfs_disk_header *header = (const struct vmfs_disk_header *)data;
    uint64_t bytes = journal_commit_bytes(commit->stream_bytes), left = commit->stream_bytes;

    if (le32toh(header->crc) != journal_crc(data, bytes))
        return BOT_ECHECKSUM;
    for (uint64_t at = 0; at < bytes; at += VMFS_BLOCK_BYTES) {
        uint32_t prefix = at ? JOURNAL_PIECE_PREFIX : JOURNAL_FIRST_PREFIX;
        uint64_t part = MIN_OF(left, (uint64_t)VMFS_BLOCK_BYTES - prefix);
        struct wire w = wire_reader(data + at, JOURNAL_PIECE_PREFIX);

        if (at && (wire_get32(&w) != JOURNAL_MAGIC_PIECE || wire_get32(&w) != at / VMFS_BLOCK_BYTES))
            return BOT_ECORRUPT;
        memcpy(stream, data + at + prefix, part);
        stream += part;
        left -= part;
    }
    return 0;
}

/* --- the anchor ------------------------------------------------------------------------------------------------------------------ */

void
journal_anchor_encode(const struct journal_place *place, uint64_t extent, const struct journal_commit *commit, uint8_t *to)
{
    struct vmfs_disk_anchor *disk = (struct vmfs_disk_anchor *)to;
    bool is_twin = extent != place->offset;

    memset(to, 0, VMFS_BLOCK_BYTES);
    journal_header_encode(place, extent, commit->last_lsn, &disk->header);
    disk->kind = htole32(is_twin ? JOURNAL_MAGIC_TWIN : JOURNAL_MAGIC_ANCHOR);
    disk->generation = htole32(place->generation);
    disk->position = htole64(commit->position);
    disk->last_lsn = htole64(commit->last_lsn);
    disk->ring_bytes = htole64(journal_ring_bytes(place));
    disk->journal_offset = htole64(is_twin ? place->offset : 0);
    disk->traits = htole32(commit->traits & JOURNAL_TRAIT_FILLED);
    disk->header.crc = htole32(journal_crc(to, VMFS_BLOCK_BYTES));
}

int
journal_anchor_parse(const uint8_t volume[16], uint64_t extent, const uint8_t *data, struct journal_anchor *ret_anchor)
{
    const struct vmfs_disk_anchor *disk = (const struct vmfs_disk_anchor *)data;
    struct journal_anchor anchor = {
        .place.slot = (uint16_t)le64toh(disk->header.owner),
        .place.generation = le32toh(disk->generation),
        .position = le64toh(disk->position),
        .last_lsn = le64toh(disk->last_lsn),
        .is_twin = le32toh(disk->kind) == JOURNAL_MAGIC_TWIN,
        .is_filled = le32toh(disk->traits) & JOURNAL_TRAIT_FILLED,
    };

    memcpy(anchor.place.volume, volume, sizeof(anchor.place.volume));
    int r = journal_header_check(&anchor.place, extent, &disk->header);
    if (r < 0)
        return r;
    if (!anchor.is_twin && le32toh(disk->kind) != JOURNAL_MAGIC_ANCHOR)
        return BOT_EMAGIC;
    if (le32toh(disk->header.crc) != journal_crc(data, VMFS_BLOCK_BYTES))
        return BOT_ECHECKSUM;
    if (anchor.position % VMFS_BLOCK_BYTES || anchor.position > JOURNAL_POSITION_MAX || le64toh(disk->ring_bytes) > JOURNAL_POSITION_MAX)
        return BOT_ECORRUPT;

    anchor.place.offset = anchor.is_twin ? le64toh(disk->journal_offset) : extent;
    anchor.place.bytes = le64toh(disk->ring_bytes) + VMFS_BLOCK_BYTES;
    *ret_anchor = anchor;
    return 0;
}

bool
journal_anchor_is_of(const struct journal_anchor *anchor, const struct journal_place *place)
{
    return anchor->place.slot == place->slot && anchor->place.offset == place->offset && anchor->place.bytes == place->bytes;
}

int
journal_anchor_decode(const struct journal_place *place, const uint8_t *data, uint64_t *ret_position, uint64_t *ret_last_lsn)
{
    struct journal_anchor anchor;
    int r = journal_anchor_parse(place->volume, place->offset, data, &anchor);

    if (r < 0)
        return r;
    if (anchor.is_twin || !journal_anchor_is_of(&anchor, place) || anchor.place.generation != place->generation)
        return BOT_EADDRESS;
    *ret_position = anchor.position;
    *ret_last_lsn = anchor.last_lsn;
    return 0;
}

/* --- filler ---------------------------------------------------------------------------------------------------------------------- */

void
journal_filler_encode(uint8_t *to, size_t bytes)
{
    const __le32 magic = htole32(JOURNAL_MAGIC_FILLER);

    memset(to, VMFS_FILLER_BYTE, bytes);
    for (size_t at = 0; at < bytes; at += VMFS_BLOCK_BYTES)
        memcpy(to + at, &magic, sizeof(magic));
}

static uint32_t
magic_of(const uint8_t *data)
{
    struct wire w = wire_reader(data, JOURNAL_PIECE_PREFIX);

    return wire_get32(&w);
}

bool
journal_is_filler(const uint8_t *data)
{
    return magic_of(data) == JOURNAL_MAGIC_FILLER;
}

bool
journal_block_is_ours(const struct journal_place *place, const uint8_t *data, uint64_t ring_at)
{
    const struct vmfs_disk_commit *disk = (const struct vmfs_disk_commit *)data;
    struct journal_place then = *place;
    struct journal_commit commit;

    if (journal_is_filler(data) || magic_of(data) == JOURNAL_MAGIC_PIECE)
        return true;
    then.generation = le32toh(disk->generation);
    return journal_commit_decode_fields(&then, data, ring_at, &commit) == 0;
}

/* --- changed locks --------------------------------------------------------------------------------------------------------------- */

static uint32_t
lock_bit(uint64_t address, unsigned n)
{
    return (uint32_t)(address / LOCK_PLACE_BYTES * 0x9e3779b97f4a7c15ull >> (56 - 8 * n)) & 0xff;
}

void
journal_locks_add(struct journal_locks *locks, uint64_t address)
{
    for (unsigned n = 0; n < LOCK_HASHES; n++)
        bits_set(locks->bits, lock_bit(address, n), true);
}

bool
journal_locks_may_have(const struct journal_locks *locks, uint64_t address)
{
    for (unsigned n = 0; n < LOCK_HASHES; n++)
        if (!bits_get(locks->bits, lock_bit(address, n)))
            return false;
    return true;
}

/* --- records --------------------------------------------------------------------------------------------------------------------- */

size_t
journal_record_bytes(uint64_t lines)
{
    return JOURNAL_RECORD_BYTES + (size_t)__builtin_popcountll(lines) * VMFS_LINE_BYTES;
}

size_t
journal_record_encode(const struct journal_record *record, const uint8_t *block_data, uint8_t *to)
{
    struct wire w = wire_writer(to, journal_record_bytes(record->lines));
    struct journal_shift shift = record->lines == JOURNAL_LINES_FULL ? (struct journal_shift){ 0 } : record->shift;

    assert(record->lines != 0);
    wire_put64(&w, record->lsn);
    wire_put64(&w, record->block);
    wire_put64(&w, record->version);
    wire_put64(&w, record->lock);
    wire_put64(&w, record->lock_sequence);
    wire_put64(&w, record->lines);
    wire_put32(&w, record->flags | (uint32_t)shift.to << 8 | (uint32_t)shift.from << 20);
    wire_put16(&w, record->type);
    wire_put16(&w, shift.bytes);
    for (unsigned i = 0; i < 64; i++)
        if (record->lines >> i & 1)
            wire_put_bytes(&w, block_data + i * VMFS_LINE_BYTES, VMFS_LINE_BYTES);
    assert(!wire_error(&w) && wire_left(&w) == 0);
    return wire_offset(&w);
}

static bool
shift_is_valid(const struct journal_record *record)
{
    const struct journal_shift *shift = &record->shift;

    if (!shift->bytes)
        return !shift->to && !shift->from;
    return record->lines != JOURNAL_LINES_FULL && (size_t)MIN_OF(shift->to, shift->from) >= sizeof(struct vmfs_disk_header) &&
           (unsigned)MAX_OF(shift->to, shift->from) + shift->bytes <= VMFS_BLOCK_BYTES;
}

int
journal_record_next(const struct journal_commit *commit, uint64_t size_bytes, const uint8_t *stream, size_t *at,
                    struct journal_record *ret_record)
{
    struct wire w = wire_reader(stream + *at, commit->stream_bytes - *at);
    struct journal_record record;
    size_t bytes;

    if (*at == commit->stream_bytes)
        return 0;
    record.lsn = wire_get64(&w);
    record.block = wire_get64(&w);
    record.version = wire_get64(&w);
    record.lock = wire_get64(&w);
    record.lock_sequence = wire_get64(&w);
    record.lines = wire_get64(&w);
    record.flags = wire_get32(&w);
    record.type = wire_get16(&w);
    record.shift = (struct journal_shift){ record.flags >> 8 & 0xfff, record.flags >> 20 & 0xfff, wire_get16(&w) };
    record.flags &= 0xff;
    if (!shift_is_valid(&record) || wire_error(&w) || record.lines == 0 || (record.flags & ~JOURNAL_RECORD_FRESH))
        return BOT_ECORRUPT;
    bytes = journal_record_bytes(record.lines);
    if (bytes > commit->stream_bytes - *at || record.lsn < commit->first_lsn || record.lsn > commit->last_lsn)
        return BOT_ECORRUPT;
    if (record.block < VMFS_SLOT_OFFSET >> VMFS_BLOCK_SHIFT || record.block >= size_bytes >> VMFS_BLOCK_SHIFT ||
        record.lock < VMFS_STATE_OFFSET || record.lock >= size_bytes || record.lock % LOCK_PLACE_BYTES)
        return BOT_ECORRUPT;
    if (record.version == 0 || ((record.flags & JOURNAL_RECORD_FRESH) && record.lines != JOURNAL_LINES_FULL))
        return BOT_ECORRUPT;
    record.data = w.at;
    *at += bytes;
    *ret_record = record;
    return 1;
}

void
journal_record_apply(const struct journal_record *record, uint8_t *block_data)
{
    const uint8_t *from = record->data;

    memmove(block_data + record->shift.to, block_data + record->shift.from, record->shift.bytes);
    for (unsigned i = 0; i < 64; i++) {
        if (!(record->lines >> i & 1))
            continue;
        memcpy(block_data + i * VMFS_LINE_BYTES, from, VMFS_LINE_BYTES);
        from += VMFS_LINE_BYTES;
    }
    ((struct vmfs_disk_header *)block_data)->sequence = htole64(record->version);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/read/stream.h"

#include "base/scope.h"
#include "import/bytes.h"

#include <inttypes.h>
#include <isa-l/igzip_lib.h>
#include <stdbool.h>

#define SECTOR UINT64_C(512)
#define GRAIN_MIN UINT64_C(4096)
#define GRAIN_MAX (UINT64_C(1) << 20)
#define ITEM_MAX (2 * GRAIN_MAX)
#define MARKER_BYTES 12
#define FLAGS_STREAM 0x30000U /* compressed grains, and markers */
#define DIRECTORY_AT_END UINT64_MAX

enum { AT_FLAGS = 8, AT_CAPACITY = 12, AT_GRAIN = 20, AT_ENTRIES = 44 };
enum { AT_DIRECTORY = 56, AT_OVERHEAD = 64 };
enum { MARKER_END, MARKER_TABLE, MARKER_DIRECTORY, MARKER_FOOTER };

struct stream {
    uint64_t bytes, grain_bytes;
    stream_sink *sink;
    void *arg;

    uint64_t sector;      /* of the file, at which the current item begins */
    uint64_t next_marker; /* the sectors before it are metadata */
    uint64_t tables_from; /* those from here to 'next_marker' are grain tables */
    bool has_tables_first, has_footer, has_ended;
    uint64_t next_offset; /* the end of the last grain in the disk */
    uint64_t grains, grains_named;

    size_t used, wanted; /* bytes of the current item */
    char item[ITEM_MAX];
    uint8_t grain[GRAIN_MAX];
    struct inflate_state inflation;
};

struct stream *
stream_new(uint64_t bytes, stream_sink *sink, void *arg)
{
    struct stream *stream = calloc(1, sizeof *stream);
    if (!stream)
        return NULL;

    stream->bytes = bytes;
    stream->sink = sink;
    stream->arg = arg;
    stream->wanted = SECTOR;
    return stream;
}

static int
damaged(const struct stream *stream, const char *what, struct why *why)
{
    return WHY(why, BOT_ECORRUPT, "the export is damaged at sector %" PRIu64 ": %s", stream->sector,
               what);
}

static int
take_header(struct stream *stream, struct why *why)
{
    const char *header = stream->item;
    uint64_t grain_sectors = le64_at(header, AT_GRAIN);
    uint64_t entries = le32_at(header, AT_ENTRIES);
    uint64_t directory = le64_at(header, AT_DIRECTORY);

    if (memcmp(header, "KDMV", 4) || (le32_at(header, AT_FLAGS) & FLAGS_STREAM) != FLAGS_STREAM)
        return damaged(stream, "it is not a streamOptimized VMDK", why);
    if (le64_at(header, AT_CAPACITY) != stream->bytes / SECTOR)
        return damaged(stream, "it has another size than the disk", why);
    if (!grain_sectors || grain_sectors > GRAIN_MAX / SECTOR ||
        grain_sectors * SECTOR % GRAIN_MIN || !entries)
        return damaged(stream, "its grains have an unknown size", why);

    stream->grain_bytes = grain_sectors * SECTOR;
    stream->next_marker = le64_at(header, AT_OVERHEAD);
    stream->has_tables_first = directory != DIRECTORY_AT_END;

    uint64_t table_bytes = entries * stream->grain_bytes;
    uint64_t directory_bytes = ROUND_UP(stream->bytes, table_bytes) / table_bytes * 4;
    stream->tables_from = stream->has_tables_first
                              ? directory + ROUND_UP(directory_bytes, SECTOR) / SECTOR
                              : UINT64_MAX;
    return 0;
}

/* The entries 0 and 1 both stand for zeros. */
static void
take_metadata(struct stream *stream)
{
    if (stream->sector < stream->tables_from)
        return;
    for (size_t at = 0; at < SECTOR; at += 4)
        stream->grains_named += le32_at(stream->item, at) > 1;
}

static int
take_marker(struct stream *stream, struct why *why)
{
    uint64_t sectors = le64_at(stream->item, 0);
    uint64_t type = le32_at(stream->item, MARKER_BYTES);

    if (type > MARKER_FOOTER || sectors > UINT32_MAX)
        return damaged(stream, "it has an unknown marker", why);

    stream->has_ended = type == MARKER_END;
    stream->has_footer |= type == MARKER_FOOTER;
    stream->tables_from = type == MARKER_TABLE ? 0 : UINT64_MAX;
    stream->next_marker = stream->sector + 1 + sectors;
    return 0;
}

static int
take_grain(struct stream *stream, uint32_t packed_bytes, struct why *why)
{
    struct inflate_state *inflation = &stream->inflation;
    uint64_t first_sector = le64_at(stream->item, 0);
    uint64_t offset = first_sector * SECTOR;

    if (first_sector >= stream->bytes / SECTOR || offset < stream->next_offset ||
        offset % stream->grain_bytes)
        return damaged(stream, "a grain is out of place", why);

    /* This verifies the grain's checksum. */
    isal_inflate_init(inflation);
    inflation->crc_flag = ISAL_ZLIB;
    inflation->next_in = (uint8_t *)stream->item + MARKER_BYTES;
    inflation->avail_in = packed_bytes;
    inflation->next_out = stream->grain;
    inflation->avail_out = (uint32_t)stream->grain_bytes;
    size_t size = MIN_OF(stream->grain_bytes, stream->bytes - offset);
    if (isal_inflate_stateless(inflation) != ISAL_DECOMP_OK || inflation->total_out < size)
        return damaged(stream, "a grain cannot be unpacked", why);

    stream->grains++;
    stream->next_offset = offset + size;
    return stream->sink(stream->arg, offset, (const char *)stream->grain, size, why);
}

/* The item has the bytes that were wanted.  For a grain, its first sector says how many follow. */
static int
take_item(struct stream *stream, struct why *why)
{
    uint32_t packed_bytes = (uint32_t)le32_at(stream->item, 8);
    uint64_t whole = ROUND_UP(MARKER_BYTES + (uint64_t)packed_bytes, SECTOR);
    int error = 0;

    if (!stream->sector) {
        error = take_header(stream, why);
    } else if (stream->sector < stream->next_marker) {
        take_metadata(stream);
    } else if (!packed_bytes) {
        error = take_marker(stream, why);
    } else if (whole > ITEM_MAX) {
        error = damaged(stream, "a grain is too large", why);
    } else if (stream->used < whole) {
        stream->wanted = whole;
        return 0;
    } else {
        error = take_grain(stream, packed_bytes, why);
    }

    stream->sector += stream->used / SECTOR;
    stream->used = 0;
    stream->wanted = SECTOR;
    return error;
}

int
stream_add(struct stream *stream, const char *data, size_t size, struct why *why)
{
    while (size && !stream->has_ended) {
        size_t part = MIN_OF(size, stream->wanted - stream->used);
        memcpy(stream->item + stream->used, data, part);
        stream->used += part;
        data += part;
        size -= part;

        int error = stream->used == stream->wanted ? take_item(stream, why) : 0;
        if (error)
            return error;
    }
    return 0;
}

int
stream_check_end(const struct stream *stream, struct why *why)
{
    bool has_tables = stream->has_tables_first ? stream->sector >= stream->next_marker
                                               : stream->has_footer;

    if (!has_tables || stream->used || stream->grains != stream->grains_named)
        return damaged(stream, "it ends early, or lacks grains", why);
    return 0;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/esx/lvm.h"

#include "base/scope.h"
#include "import/bytes.h"
#include "import/esx/array.h"

#include <errno.h>
#include <inttypes.h>

#define MAGIC 0xc001d00d
#define HEADER_OFFSET ESX_MIB
#define RECORD_BYTES 512
#define VOLUME_TABLE_BYTES (512 << 10) /* it ends with the names of the extents */
#define NAME_BYTES UINT64_C(256)
#define TABLE_SLOTS UINT64_C(8192)
#define TABLES_MAX 8 /* in one metadata region */
#define SLOT_BYTES 128
#define SEGMENTS_MAX (ESX_BYTES_MAX / (256 * ESX_MIB))
#define STATE_NORMAL 1

/* Offsets of fields. */
enum {
    HEADER_VERSION = 0x04,
    HEADER_VOLUMES = 0x66,
    HEADER_SEGMENTS = 0x6a,
    HEADER_TABLES = 0xbe,
    HEADER_NEXT_REGION = 0xc2,
    HEADER_ALIGNMENT = 0xca,
    HEADER_FLAGS = 0xd2,
};
enum { REGION_TABLES = 0x04, REGION_NEXT = 0x10 };
enum {
    VOLUME_SIZE = 0x00,
    VOLUME_STATE = 0x10,
    VOLUME_NAME = 0x14,
    VOLUME_UUID = 0x54,
    VOLUME_SNAPSHOT = 0x64,
    VOLUME_NUMBER = 0x70,
    VOLUME_EXTENTS = 0x90,
};
enum { SLOT_USED = 0, SLOT_VOLUME = 5, SLOT_PHYSICAL = 9, SLOT_LOGICAL = 17, SLOT_LENGTH = 25 };

struct esx_segment {
    const struct esx_extent *extent;
    uint64_t logical, physical, length;
};

/* An extent while the volume is being opened. */
struct member {
    const struct esx_extent *extent;
    uint8_t header[RECORD_BYTES], volume[RECORD_BYTES];
    uint64_t header_bytes, bitmap_bytes;
    uint64_t first; /* its lowest logical offset */
};

static int
read_extent(const struct esx_extent *extent, uint64_t offset, void *to, size_t size,
            struct why *why)
{
    bool is_inside = offset <= extent->size && size <= extent->size - offset;
    for (size_t done = 0; done < size;) {
        uint64_t at = extent->offset + offset + done;
        ssize_t got = is_inside ? pread(extent->fd, (char *)to + done, size - done, (off_t)at) : 0;
        if (got < 0)
            return WHY(why, -EIO, "cannot read %s at byte %" PRIu64 ": %m", extent->name, at);
        if (!got)
            return WHY(why, BOT_ECORRUPT, "%s is truncated: cannot read at byte %" PRIu64,
                       extent->name, at);
        done += (size_t)got;
    }
    return 0;
}

bool
esx_lvm_probe(const struct esx_extent *extent, unsigned *ret_version, bool *ret_is_system)
{
    uint8_t header[RECORD_BYTES];
    struct why why;
    if (read_extent(extent, HEADER_OFFSET, header, sizeof header, &why) ||
        le32_at(header, 0) != MAGIC)
        return false;
    *ret_version = (unsigned)le32_at(header, HEADER_VERSION);
    *ret_is_system = *ret_version == 6 && (header[HEADER_FLAGS] & 1);
    return true;
}

static int
read_member(const struct esx_extent *extent, struct member *member, struct why *why)
{
    const uint8_t *header = member->header;
    *member = (struct member){ .extent = extent, .first = UINT64_MAX };
    int error = read_extent(extent, HEADER_OFFSET, member->header, RECORD_BYTES, why);
    if (error)
        return error;
    uint64_t version = le32_at(header, HEADER_VERSION);
    if (le32_at(header, 0) != MAGIC)
        return WHY(why, BOT_EMAGIC, "%s is not a VMFS extent", extent->name);
    if (version != 3 && version != 5 && version != 6)
        return WHY(why, BOT_EVERSION, "VMFS version %" PRIu64 " is not supported", version);
    if (le32_at(header, HEADER_VOLUMES) != 1 ||
        (version == 6 && le32_at(header, HEADER_ALIGNMENT) != 4096))
        return WHY(why, BOT_EFEATURE, "%s has an unsupported LVM header", extent->name);
    member->header_bytes = version == 6 ? 4096 : 512;
    member->bitmap_bytes = version == 6 ? 4096 : 1024;
    error = read_extent(extent, HEADER_OFFSET + member->header_bytes, member->volume, RECORD_BYTES,
                        why);
    if (!error && le32_at(member->volume, VOLUME_STATE) != STATE_NORMAL)
        return WHY(why, BOT_EFEATURE, "%s is damaged, or ESXi has not finished resignaturing it",
                   extent->name);
    return error;
}

static int
check_same_volume(const struct member *a, const struct member *b, struct why *why)
{
    if (!memcmp(a->volume + VOLUME_UUID, b->volume + VOLUME_UUID, ESX_UUID_BYTES) &&
        le32_at(a->volume, VOLUME_SNAPSHOT) == le32_at(b->volume, VOLUME_SNAPSHOT))
        return 0;
    if (a->extent->fd == b->extent->fd)
        return WHY(why, BOT_EIDENTITY,
                   "%s holds more than one datastore: name one partition (for an image, see "
                   "losetup --partscan)",
                   a->extent->name);
    return WHY(why, BOT_EIDENTITY, "%s belongs to a different datastore than %s", b->extent->name,
               a->extent->name);
}

static int
damaged_table(const struct esx_extent *extent, struct why *why)
{
    return WHY(why, BOT_ECORRUPT, "the LVM table of %s is damaged", extent->name);
}

static int
add_segment(struct esx_lvm *lvm, struct member *member, uint64_t offset, struct why *why)
{
    const struct esx_extent *extent = member->extent;
    uint8_t slot[SLOT_BYTES];
    int error = read_extent(extent, offset, slot, sizeof slot, why);
    if (error)
        return error;
    const struct esx_segment segment = { extent, le64_at(slot, SLOT_LOGICAL),
                                         le64_at(slot, SLOT_PHYSICAL), le64_at(slot, SLOT_LENGTH) };
    uint64_t all = segment.logical | segment.physical | segment.length;
    if (!slot[SLOT_USED] || le32_at(slot, SLOT_VOLUME) != le32_at(member->volume, VOLUME_NUMBER) ||
        !segment.length || segment.physical <= HEADER_OFFSET || all % ESX_MIB ||
        all >= 2 * ESX_BYTES_MAX || lvm->count == SEGMENTS_MAX)
        return damaged_table(extent, why);
    if (segment.physical + segment.length > extent->size)
        return WHY(why, BOT_ECORRUPT,
                   "%s is truncated: it has %" PRIu64 " of at least %" PRIu64 " bytes",
                   extent->name, extent->size, segment.physical + segment.length);
    struct esx_segment *segments = array_grow(lvm->segments, lvm->count, sizeof segment);
    if (!segments)
        return WHY(why, -ENOMEM, "out of memory");
    lvm->segments = segments;
    segments[lvm->count++] = segment;
    member->first = MIN_OF(member->first, segment.logical);
    return 0;
}

/* The tables are in a chain of metadata regions.  A bitmap precedes each table. */
static int
add_segments(struct esx_lvm *lvm, struct member *member, struct why *why)
{
    uint64_t left = le32_at(member->header, HEADER_SEGMENTS);
    uint64_t tables = MAX_OF(le32_at(member->header, HEADER_TABLES), UINT64_C(1));
    uint64_t region = HEADER_OFFSET, next = le64_at(member->header, HEADER_NEXT_REGION);
    uint8_t header[RECORD_BYTES];
    while (left && tables && tables <= TABLES_MAX) {
        for (uint64_t i = 0; i < tables * TABLE_SLOTS; i++) {
            uint64_t offset = region + member->header_bytes + VOLUME_TABLE_BYTES +
                              (i / TABLE_SLOTS + 1) * member->bitmap_bytes + i * SLOT_BYTES;
            int error = add_segment(lvm, member, offset, why);
            if (error || !--left)
                return error;
        }
        int error = read_extent(member->extent, next, header, sizeof header, why);
        if (error)
            return error;
        if (next <= region || le32_at(header, 0) != MAGIC)
            break;
        region = next;
        tables = le32_at(header, REGION_TABLES);
        next = le64_at(header, REGION_NEXT);
    }
    return damaged_table(member->extent, why);
}

/* The first extent lists the names of all, in the order in which they begin in the volume. */
static int
report_missing(const struct member *members, size_t count, uint64_t gap, struct why *why)
{
    const struct member *head = members;
    char name[NAME_BYTES] = "";
    size_t index = 0;
    for (size_t i = 0; i < count; i++) {
        index += members[i].first < gap;
        head = members[i].first ? head : &members[i];
    }
    uint64_t total = le32_at(head->volume, VOLUME_EXTENTS);
    uint64_t names_end = HEADER_OFFSET + head->header_bytes + VOLUME_TABLE_BYTES;
    if (total && total <= count)
        return damaged_table(head->extent, why);
    if (head->first || read_extent(head->extent, names_end - (ESX_EXTENTS_MAX - index) * NAME_BYTES,
                                   name, sizeof name - 1, why))
        *name = '\0';
    return WHY(why, -ENOENT,
               "extent %zu of %" PRIu64 " of volume %.64s is missing%s%s%s: name all other LUNs of "
               "the datastore with --extents",
               index + 1, total, (const char *)head->volume + VOLUME_NAME,
               *name ? " (in ESXi: " : "", name, *name ? ")" : "");
}

static int
by_physical(const void *left, const void *right)
{
    const struct esx_segment *a = left, *b = right;
    if (a->extent != b->extent)
        return a->extent < b->extent ? -1 : 1;
    return (a->physical > b->physical) - (a->physical < b->physical);
}

static int
by_logical(const void *left, const void *right)
{
    const struct esx_segment *a = left, *b = right;
    return (a->logical > b->logical) - (a->logical < b->logical);
}

/* Each byte of the volume must have exactly one place, which is its own. */
static int
join(struct esx_lvm *lvm, const struct member *members, size_t count, struct why *why)
{
    struct esx_segment *all = lvm->segments;
    qsort(all, lvm->count, sizeof *all, by_physical);
    for (size_t i = 1; i < lvm->count; i++)
        if (all[i].extent == all[i - 1].extent &&
            all[i].physical < all[i - 1].physical + all[i - 1].length)
            return damaged_table(all[i].extent, why);
    qsort(all, lvm->count, sizeof *all, by_logical);
    for (size_t i = 0; i < lvm->count; i++) {
        if (all[i].logical > lvm->size)
            return report_missing(members, count, lvm->size, why);
        if (i && all[i].logical < lvm->size)
            return WHY(why, BOT_ECORRUPT,
                       "%s and %s hold the same part of the datastore: name each extent once",
                       all[i - 1].extent->name, all[i].extent->name);
        lvm->size += all[i].length;
    }
    for (size_t i = 0; i < count; i++)
        if (le64_at(members[i].volume, VOLUME_SIZE) > lvm->size ||
            le32_at(members[i].volume, VOLUME_EXTENTS) > count)
            return report_missing(members, count, lvm->size, why);
    return 0;
}

int
esx_lvm_open(struct esx_lvm *lvm, const struct esx_extent *extents, size_t count, struct why *why)
{
    struct member members[ESX_EXTENTS_MAX];
    *lvm = (struct esx_lvm){ 0 };
    if (!count || count > ESX_EXTENTS_MAX)
        return WHY(why, -E2BIG, "a datastore has 1 to %d extents", ESX_EXTENTS_MAX);
    for (size_t i = 0; i < count; i++) {
        int error = read_member(&extents[i], &members[i], why);
        if (!error)
            error = check_same_volume(&members[0], &members[i], why);
        if (!error)
            error = add_segments(lvm, &members[i], why);
        if (error)
            return error;
    }
    lvm->version = (unsigned)le32_at(members[0].header, HEADER_VERSION);
    memcpy(lvm->uuid, members[0].volume + VOLUME_UUID, sizeof lvm->uuid);
    return join(lvm, members, count, why);
}

void
esx_lvm_close(struct esx_lvm *lvm)
{
    free(lvm->segments);
    *lvm = (struct esx_lvm){ 0 };
}

static int
holds(const void *key, const void *element)
{
    const struct esx_segment *segment = element;
    uint64_t offset = *(const uint64_t *)key;
    return offset < segment->logical ? -1 : offset - segment->logical >= segment->length;
}

int
esx_lvm_read(const struct esx_lvm *lvm, uint64_t offset, void *to, size_t size, struct why *why)
{
    for (size_t done = 0, part; done < size; done += part, offset += part) {
        const struct esx_segment *segment = bsearch(&offset, lvm->segments, lvm->count,
                                                    sizeof *segment, holds);
        if (!segment)
            return WHY(why, BOT_ECORRUPT, "damaged: byte %" PRIu64 " is outside the volume",
                       offset);
        uint64_t within = offset - segment->logical;
        part = MIN_OF(size - done, segment->length - within);
        int error = read_extent(segment->extent, segment->physical + within, (char *)to + done,
                                part, why);
        if (error)
            return error;
    }
    return 0;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * On VMFS-5 a directory is an array of entries.  On VMFS-6 it is a header and blocks; map blocks
 * say which of these hold entries.  The hash table of names is not used.
 */
#include "import/esx/directory.h"

#include "base/scope.h"
#include "import/bytes.h"
#include "import/esx/array.h"
#include "import/esx/file.h"

#include <errno.h>
#include <inttypes.h>

#define DIRECTORY_BYTES_MAX (512 * ESX_MIB)
#define ENTRY5_BYTES 140
#define NAME5_BYTES 128
#define ENTRY6_BYTES 288
#define NAME6_BYTES 256
#define HEADER_MAGIC 0xf50001
#define HEADER_BYTES 0x10000
#define MAPS_MAX 128
#define BLOCK_BYTES 4096
#define BLOCKS_PER_MAP (UINT64_C(2) * (BLOCK_BYTES - BLOCK_CONTENT))

/* Offsets of fields. */
enum {
    ENTRY_TYPE = 0,
    ENTRY_ADDRESS = 4,
    ENTRY_GENERATION = 8,
    ENTRY5_NAME = 12,
    ENTRY6_NAME = 24
};
enum { HEADER_ENTRIES = 0x04, HEADER_MAP_COUNT = 0x0c, HEADER_MAPS = 0x10, HEADER_SELF = 0x3b8 };
enum { BLOCK_TYPE = 2, BLOCK_SLOTS = 4, BLOCK_FREE_BITS = 8, BLOCK_CONTENT = 64 };

enum { TYPE_ENTRIES = 1, TYPE_MAP = 3, TYPE_MASK = 3 };

const struct esx_entry esx_root = { .type = ESX_DIRECTORY, .address = ESX_ROOT };

struct listing {
    struct esx_file file;
    struct esx_directory *directory;
    struct why *why;
    uint64_t seen;
    uint64_t self; /* the address of "." */
};

static int
damaged(const struct listing *listing, const char *how)
{
    return WHY(listing->why, BOT_ECORRUPT, "the directory is damaged: %s", how);
}

static int
add_entry(struct listing *listing, const uint8_t *raw, size_t name_offset, size_t name_size)
{
    struct esx_directory *directory = listing->directory;
    const char *name = (const char *)raw + name_offset;
    struct esx_entry entry = { NULL, le32_at(raw, ENTRY_TYPE), le32_at(raw, ENTRY_ADDRESS),
                               le32_at(raw, ENTRY_GENERATION) };
    if (!*name || !memchr(name, '\0', name_size) || strchr(name, '/') ||
        entry.type < ESX_DIRECTORY || entry.type > ESX_RAW_MAPPING)
        return damaged(listing, "an entry has an invalid name or type");
    listing->seen++;
    if (!strcmp(name, "."))
        listing->self = entry.address;
    if (!strcmp(name, ".") || !strcmp(name, "..") || (entry.type == ESX_SYSTEM && *name == '.'))
        return 0;
    struct esx_entry *entries = array_grow(directory->entries, directory->count, sizeof entry);
    if (entries)
        directory->entries = entries;
    if (!entries || !(entry.name = strdup(name)))
        return WHY(listing->why, -ENOMEM, "out of memory");
    entries[directory->count++] = entry;
    return 0;
}

static int
list_vmfs5(struct listing *listing)
{
    uint8_t raw[ENTRY5_BYTES];
    int error = 0;
    for (uint64_t offset = 0; !error && offset < listing->file.length; offset += sizeof raw) {
        error = esx_file_read_written(&listing->file, offset, raw, sizeof raw, listing->why);
        if (!error && le32_at(raw, ENTRY_ADDRESS))
            error = add_entry(listing, raw, ENTRY5_NAME, NAME5_BYTES);
    }
    return error;
}

static int
read_block(const struct listing *listing, uint64_t number, unsigned type, uint8_t to[BLOCK_BYTES])
{
    int error = esx_file_read_written(&listing->file, HEADER_BYTES + number * BLOCK_BYTES, to,
                                      BLOCK_BYTES, listing->why);
    if (!error && le_at(to, BLOCK_TYPE, 2) != type)
        return damaged(listing, "a block has the wrong type");
    return error;
}

static int
list_block(struct listing *listing, uint64_t number)
{
    uint8_t block[BLOCK_BYTES];
    int error = read_block(listing, number, TYPE_ENTRIES, block);
    uint64_t slots = error ? 0 : le_at(block, BLOCK_SLOTS, 2);
    if (BLOCK_CONTENT + slots * ENTRY6_BYTES > BLOCK_BYTES)
        return damaged(listing, "a block has too many entries");
    for (size_t i = 0; !error && i < slots; i++)
        if (!(le32_at(block, BLOCK_FREE_BITS) >> i & 1))
            error = add_entry(listing, block + BLOCK_CONTENT + i * ENTRY6_BYTES, ENTRY6_NAME,
                              NAME6_BYTES);
    return error;
}

/* Four bits describe each block from 'first' on, the high half of a byte first. */
static int
list_map(struct listing *listing, uint64_t number, uint64_t first)
{
    uint8_t map[BLOCK_BYTES];
    int error = read_block(listing, number, TYPE_MAP, map);
    for (size_t i = 0; !error && i < BLOCKS_PER_MAP; i++)
        if ((map[BLOCK_CONTENT + i / 2] >> (i % 2 ? 0 : 4) & TYPE_MASK) == TYPE_ENTRIES)
            error = list_block(listing, first + i);
    return error;
}

static int
list_vmfs6(struct listing *listing)
{
    uint8_t header[HEADER_SELF + ENTRY6_BYTES];
    int error = esx_file_read_written(&listing->file, 0, header, sizeof header, listing->why);
    if (error)
        return error;
    if (le32_at(header, 0) != HEADER_MAGIC || le32_at(header, HEADER_MAP_COUNT) > MAPS_MAX)
        return damaged(listing, "its header is invalid");
    listing->self = le32_at(header + HEADER_SELF, ENTRY_ADDRESS);
    listing->seen = 2; /* "." and ".." are in the header */
    for (size_t i = 0; !error && i < le32_at(header, HEADER_MAP_COUNT); i++)
        error = list_map(listing, le32_at(header, HEADER_MAPS + 4 * i), i * BLOCKS_PER_MAP);
    if (!error && listing->seen != le32_at(header, HEADER_ENTRIES))
        return WHY(listing->why, BOT_ECORRUPT,
                   "the directory is damaged: it has %" PRIu64 " entries instead of %" PRIu64,
                   listing->seen, le32_at(header, HEADER_ENTRIES));
    return error;
}

static int
by_name(const void *a, const void *b)
{
    return strcmp(((const struct esx_entry *)a)->name, ((const struct esx_entry *)b)->name);
}

static int
sort(const struct listing *listing)
{
    struct esx_directory *directory = listing->directory;
    if (directory->count)
        qsort(directory->entries, directory->count, sizeof *directory->entries, by_name);
    for (size_t i = 1; i < directory->count; i++)
        if (!by_name(&directory->entries[i - 1], &directory->entries[i]))
            return damaged(listing, "two entries have the same name");
    return 0;
}

int
esx_entry_descriptor(struct esx_fs *fs, const struct esx_entry *entry,
                     struct esx_descriptor *descriptor, struct why *why)
{
    int error = esx_fs_descriptor(fs, entry->address, descriptor, why);
    if (!error && (descriptor->type != entry->type ||
                   (entry != &esx_root && descriptor->generation != entry->generation)))
        return WHY(why, BOT_ECORRUPT, "damaged: its directory entry leads to another file");
    return error;
}

int
esx_directory_read(struct esx_fs *fs, const struct esx_entry *entry,
                   struct esx_directory *directory, struct why *why)
{
    struct listing listing = { .directory = directory, .why = why };
    struct esx_descriptor descriptor;
    *directory = (struct esx_directory){ 0 };
    int error = esx_entry_descriptor(fs, entry, &descriptor, why);
    if (!error && descriptor.length > DIRECTORY_BYTES_MAX)
        error = damaged(&listing, "it is too large");
    if (!error)
        error = esx_file_open(fs, &descriptor, &listing.file, why);
    if (!error)
        error = fs->is_vmfs6 ? list_vmfs6(&listing) : list_vmfs5(&listing);
    if (!error && listing.self != entry->address)
        error = damaged(&listing, "it has no entry for itself");
    if (!error)
        error = sort(&listing);
    esx_file_close(&listing.file);
    if (error)
        esx_directory_free(directory);
    return error;
}

void
esx_directory_free(struct esx_directory *directory)
{
    while (directory->count)
        free(directory->entries[--directory->count].name);
    free(directory->entries);
    directory->entries = NULL;
}

static int
has_name(const void *name, const void *entry)
{
    return strcmp(name, ((const struct esx_entry *)entry)->name);
}

const struct esx_entry *
esx_directory_find(const struct esx_directory *directory, const char *name)
{
    if (!directory->count)
        return NULL;
    return bsearch(name, directory->entries, directory->count, sizeof *directory->entries,
                   has_name);
}

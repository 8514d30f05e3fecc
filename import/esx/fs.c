/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/esx/fs.h"

#include "base/crc32c.h"
#include "base/scope.h"
#include "import/bytes.h"
#include "import/esx/file.h"

#include <errno.h>
#include <inttypes.h>

#define SUPER_OFFSET (2 * ESX_MIB)
#define SUPER_BYTES 512
#define SUPER_MAGIC 0x2fabf15e
#define SUPER_MAGIC_LOCAL 0x2fabf15f
#define MAJOR_VMFS5 14
#define MAJOR_VMFS6 24
#define LOCK_MAGIC 0x10c00001
#define FILE_MAGIC 0x66646d64
#define POOL_MAGIC 0x72666d64
#define POOL_HEADER_BYTES 64
#define POOL_IS_NESTED 2

/* Offsets of fields. */
enum {
    SUPER_MAJOR = 0x04,
    SUPER_BLOCK_SIZE = 0xa1,
    SUPER_VOLUME_UUID = 0xb1,
    SUPER_FDC_FIRST_GROUP = 0xd1,
    SUPER_FDC_CLUSTERS = 0xd5,
    SUPER_SUB_BLOCK_SIZE = 0xd9,
    SUPER_PB2_POSITION = 0xe1,
    SUPER_PB2_ADDRESS = 0xe9,
    SUPER_ALIGNMENT = 0x134,
    SUPER_LARGE_SHIFT = 0x138,
    SUPER_POINTER_SHIFT = 0x13e,
    SUPER_ZEROING_UNIT = 0x144,
};
enum { LOCK_POSITION = 0x04, LOCK_MODE = 0x24, LOCK_OWNER_MAC = 0x32, LOCK_HOLDER_MAC = 0x5e };
enum {
    FILE_ADDRESS = 0x00,
    FILE_GENERATION = 0x04,
    FILE_TYPE = 0x0c,
    FILE_LENGTH = 0x14,
    FILE_BLOCK_SIZE = 0x1c,
    FILE_BLOCKS = 0x24,
    FILE_MTIME = 0x2c,
    FILE_CTIME = 0x30,
    FILE_ADDRESSING = 0x44,
    FILE_TO_BE_ZEROED = 0x48,
    FILE_SHARED = 0x4c,
    FILE_SIGNATURE = 0x64,
    FILE_BLOCK_SHIFT = 0x89,
};
enum {
    POOL_ITEMS = 0x00,
    POOL_CLUSTERS = 0x04,
    POOL_FIRST_GROUP = 0x08,
    POOL_ITEM_BYTES = 0x0c,
    POOL_GROUP_BYTES = 0x10,
    POOL_SIGNATURE = 0x20,
    POOL_FLAGS = 0x28,
    POOL_CHILD = 0x34,
};

enum { MODE_FREE, MODE_EXCLUSIVE, MODE_READ_ONLY, MODE_MULTI_WRITER };

/* A resource file: groups of clusters of items.  It is opened on first use, because its own pointer
 * blocks may be in another one. */
struct esx_pool {
    enum { CLOSED, OPENING, OPEN } state;
    uint64_t address, position; /* of its descriptor */
    struct esx_file file;
    uint8_t header[POOL_HEADER_BYTES];
};

static const struct {
    const char *name;
    uint64_t number; /* of its descriptor */
} system_files[ESX_KINDS] = {
    [ESX_FILE_BLOCK] = { ".fbb.sf", 1 },     [ESX_DESCRIPTOR] = { ".fdc.sf", 2 },
    [ESX_POINTER_BLOCK] = { ".pbc.sf", 3 },  [ESX_SUB_BLOCK] = { ".sbc.sf", 4 },
    [ESX_POINTER_BLOCK2] = { ".pb2.sf", 6 },
};

static int
read_descriptor(const struct esx_fs *fs, uint64_t address, uint64_t position,
                struct esx_descriptor *to, struct why *why)
{
    const struct esx_layout *layout = &fs->layout;
    const uint8_t *lock = to->raw, *file = lock + layout->sector;
    const uint8_t *content = lock + layout->descriptor_bytes - layout->resident_bytes;
    int error = esx_lvm_read(&fs->lvm, position, to->raw, layout->descriptor_bytes, why);
    if (error)
        return error;
    uint64_t mode = le32_at(lock, LOCK_MODE);
    to->position = position;
    to->type = le32_at(file, FILE_TYPE);
    to->generation = le32_at(file, FILE_GENERATION);
    to->mtime = le32_at(file, FILE_MTIME);
    to->length = le64_at(file, FILE_LENGTH);
    to->block_size = le64_at(file, FILE_BLOCK_SIZE);
    to->addressing = le32_at(file, FILE_ADDRESSING);
    to->blocks = le64_at(file, FILE_BLOCKS);
    to->blocks_to_be_zeroed = le32_at(file, FILE_TO_BE_ZEROED);
    to->shared_blocks = le32_at(file, FILE_SHARED);
    to->is_locked = mode != MODE_FREE && mode != MODE_READ_ONLY;
    memcpy(to->owner_mac, lock + (mode == MODE_MULTI_WRITER ? LOCK_HOLDER_MAC : LOCK_OWNER_MAC),
           sizeof to->owner_mac);
    to->stamp = crc32c_add(crc32c_add((uint32_t)to->blocks_to_be_zeroed, file, FILE_CTIME), content,
                           layout->resident_bytes);
    unsigned shift = file[FILE_BLOCK_SHIFT];
    if (le32_at(lock, 0) != LOCK_MAGIC || le64_at(lock, LOCK_POSITION) != position ||
        le32_at(file, FILE_ADDRESS) != address || to->length > ESX_BYTES_MAX ||
        (fs->is_vmfs6 && le32_at(file, FILE_SIGNATURE) != FILE_MAGIC) ||
        (fs->is_vmfs6 && to->blocks && (shift > 32 || to->block_size != UINT64_C(1) << shift)))
        return WHY(why, BOT_ECORRUPT, "its file descriptor is damaged");
    return 0;
}

static int
read_pool(struct esx_fs *fs, struct esx_pool *pool, struct why *why)
{
    const uint8_t *header = pool->header;
    struct esx_descriptor descriptor;
    int error = read_descriptor(fs, pool->address, pool->position, &descriptor, why);
    if (!error)
        error = esx_file_open(fs, &descriptor, &pool->file, why);
    if (!error)
        error = esx_file_read_written(&pool->file, 0, pool->header, sizeof pool->header, why);
    if (error)
        return error;
    uint64_t clusters = le32_at(header, POOL_CLUSTERS);
    uint64_t cluster_bytes = 2 * fs->layout.sector +
                             le32_at(header, POOL_ITEMS) * le32_at(header, POOL_ITEM_BYTES);
    if (descriptor.type != ESX_SYSTEM || !clusters || cluster_bytes > UINT32_MAX ||
        clusters * cluster_bytes != le32_at(header, POOL_GROUP_BYTES) ||
        (fs->is_vmfs6 &&
         (le32_at(header, POOL_SIGNATURE) != POOL_MAGIC || (header[POOL_FLAGS] & POOL_IS_NESTED))))
        return WHY(why, BOT_ECORRUPT, "its header is damaged or not supported");
    return 0;
}

static int
open_pool(struct esx_fs *fs, enum esx_kind kind, struct why *why)
{
    struct esx_pool *pool = &fs->pools[kind];
    if (pool->state == OPEN)
        return 0;
    if (pool->state == OPENING)
        return WHY(why, BOT_ECORRUPT, "damaged: its block map depends on itself");
    pool->state = OPENING;
    int error = read_pool(fs, pool, why);
    pool->state = error ? CLOSED : OPEN;
    if (!error)
        return 0;
    esx_file_close(&pool->file);
    return WHY(why, error, "system file %s: %s", system_files[kind].name, why->text);
}

int
esx_fs_locate(struct esx_fs *fs, const struct esx_address *address, uint64_t size,
              uint64_t *ret_position, struct why *why)
{
    const struct esx_pool *pool = &fs->pools[address->kind];
    const uint8_t *header = pool->header;
    int error = open_pool(fs, address->kind, why);
    if (error)
        return error;
    uint64_t items = le32_at(header, POOL_ITEMS), clusters = le32_at(header, POOL_CLUSTERS);
    uint64_t group = address->cluster / clusters, group_bytes = le32_at(header, POOL_GROUP_BYTES);
    /* A group begins with a lock and a bitmap for each of its clusters. */
    uint64_t offset = le32_at(header, POOL_FIRST_GROUP) + group * group_bytes +
                      clusters * 2 * fs->layout.sector +
                      (address->cluster % clusters * items + address->item) * size;
    if (le32_at(header, POOL_ITEM_BYTES) != size || address->item >= items ||
        group > pool->file.length / group_bytes ||
        !esx_file_position(&pool->file, offset, size, ret_position))
        return WHY(why, BOT_ECORRUPT, "damaged: %s has no item %" PRIu64 " in cluster %" PRIu64,
                   system_files[address->kind].name, address->item, address->cluster);
    return 0;
}

int
esx_fs_descriptor(struct esx_fs *fs, uint64_t address, struct esx_descriptor *descriptor,
                  struct why *why)
{
    const struct esx_address decoded = esx_address_decode(address, fs->is_vmfs6);
    uint64_t position = 0;
    if (decoded.kind != ESX_DESCRIPTOR)
        return WHY(why, BOT_ECORRUPT, "its directory entry is damaged");
    int error = esx_fs_locate(fs, &decoded, fs->layout.descriptor_bytes, &position, why);
    return error ? error : read_descriptor(fs, address, position, descriptor, why);
}

static bool
has_known_sizes(const struct esx_fs *fs, const uint8_t *super)
{
    /* A datastore that began as VMFS-3 keeps its larger blocks and sub-blocks. */
    if (!fs->is_vmfs6)
        return fs->block_size >= ESX_MIB && 8 * ESX_MIB % fs->block_size == 0 &&
               (fs->sub_block_size == 8192 || fs->sub_block_size == 65536);
    return fs->block_size == ESX_MIB && fs->sub_block_size == 65536 &&
           le32_at(super, SUPER_ALIGNMENT) == fs->layout.sector &&
           le_at(super, SUPER_LARGE_SHIFT, 2) == 9 && le_at(super, SUPER_POINTER_SHIFT, 2) == 16 &&
           le32_at(super, SUPER_ZEROING_UNIT) == ESX_MIB;
}

static int
use_super(struct esx_fs *fs, const uint8_t *super, struct why *why)
{
    static const struct esx_layout vmfs5 = { 512, 2048, 1024, 4, 256, 1024, 4 * ESX_MIB };
    static const struct esx_layout vmfs6 = { 4096, 8192, 3584, 8, 320, 8192, 7 * ESX_MIB };
    uint64_t major = le32_at(super, SUPER_MAJOR);
    fs->is_vmfs6 = fs->lvm.version == 6;
    fs->layout = fs->is_vmfs6 ? vmfs6 : vmfs5;
    fs->block_size = le64_at(super, SUPER_BLOCK_SIZE);
    fs->sub_block_size = le32_at(super, SUPER_SUB_BLOCK_SIZE);
    if (le32_at(super, 0) == SUPER_MAGIC_LOCAL)
        return WHY(why, BOT_EFEATURE, "VMFS-L, the system volume of ESXi, is not supported");
    if (le32_at(super, 0) != SUPER_MAGIC ||
        memcmp(super + SUPER_VOLUME_UUID, fs->lvm.uuid, ESX_UUID_BYTES))
        return WHY(why, BOT_ECORRUPT, "the superblock is damaged, or belongs to another volume");
    if (fs->is_vmfs6 ? major != MAJOR_VMFS6 : !major || major > MAJOR_VMFS5)
        return WHY(why, BOT_EVERSION, "on-disk version %" PRIu64 " is not supported", major);
    if (!has_known_sizes(fs, super))
        return WHY(why, BOT_EFEATURE, "its block sizes or metadata alignment are not supported");
    /* The first block of .fdc.sf follows the header, and has the descriptors of system files. */
    uint64_t first = ROUND_UP(fs->layout.header_bytes, fs->block_size) +
                     le32_at(super, SUPER_FDC_FIRST_GROUP) +
                     le32_at(super, SUPER_FDC_CLUSTERS) * 2 * fs->layout.sector;
    for (size_t kind = 0; kind < ESX_KINDS; kind++) {
        fs->pools[kind].address = system_files[kind].number << 22 | ESX_DESCRIPTOR;
        fs->pools[kind].position = first + system_files[kind].number * fs->layout.descriptor_bytes;
    }
    if (!fs->is_vmfs6) { /* there it may have been added later */
        fs->pools[ESX_POINTER_BLOCK2].address = le32_at(super, SUPER_PB2_ADDRESS);
        fs->pools[ESX_POINTER_BLOCK2].position = le64_at(super, SUPER_PB2_POSITION);
    }
    return 0;
}

/* esx_address_decode() depends on the number of file blocks in a cluster. */
static int
check_cluster_size(struct esx_fs *fs, struct why *why)
{
    const struct esx_pool *pool = &fs->pools[ESX_FILE_BLOCK];
    uint8_t child[POOL_HEADER_BYTES];
    int error = open_pool(fs, ESX_FILE_BLOCK, why);
    if (!error)
        error = esx_file_read_written(&pool->file, le32_at(pool->header, POOL_CHILD), child,
                                      sizeof child, why);
    if (!error && le32_at(child, POOL_ITEMS) != ESX_BLOCKS_PER_LARGE)
        return WHY(why, BOT_EFEATURE, "clusters of %" PRIu64 " file blocks are not supported",
                   le32_at(child, POOL_ITEMS));
    return error;
}

int
esx_fs_open(struct esx_fs *fs, const struct esx_extent *extents, size_t count, struct why *why)
{
    uint8_t super[SUPER_BYTES];
    *fs = (struct esx_fs){ .pools = calloc(ESX_KINDS, sizeof *fs->pools) };
    if (!fs->pools)
        return WHY(why, -ENOMEM, "out of memory");
    int error = esx_lvm_open(&fs->lvm, extents, count, why);
    if (!error)
        error = esx_lvm_read(&fs->lvm, SUPER_OFFSET, super, sizeof super, why);
    if (!error)
        error = use_super(fs, super, why);
    if (!error && fs->is_vmfs6)
        error = check_cluster_size(fs, why);
    return error ? error : open_pool(fs, ESX_DESCRIPTOR, why);
}

void
esx_fs_close(struct esx_fs *fs)
{
    for (size_t kind = 0; fs->pools && kind < ESX_KINDS; kind++)
        esx_file_close(&fs->pools[kind].file);
    free(fs->pools);
    fs->pools = NULL;
    esx_lvm_close(&fs->lvm);
}

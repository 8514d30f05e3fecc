/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The layout is that of Microsoft's FAT specification.  What is damaged counts as absent. */
#include "import/read/esp.h"

#include "base/scope.h"
#include "import/bytes.h"

#include <blkid.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#define ENTRY_BYTES UINT64_C(32)
#define NAME_SIZE 40
#define LONG_PART 13     /* characters of a long name in one entry */
#define READS_MAX 20000u /* of one filesystem, which ends any cycle */
#define DEPTH_MAX 3      /* \EFI\Microsoft\Boot */
#define ATTRIBUTES_LONG 0x0f
#define ATTRIBUTE_LABEL 0x08
#define ATTRIBUTE_FOLDER 0x10
#define DELETED 0xe5

struct fat {
    int fd;
    unsigned bits; /* of an entry of the table */
    uint64_t cluster_bytes, cluster_count;
    uint64_t table_at, root_at, data_at;
    unsigned reads;
    struct esp_loader *best;
};

/* A position in a folder. */
struct cursor {
    uint64_t cluster; /* 0: the root of FAT12 or FAT16, which has none */
    uint64_t at;      /* bytes into that */
};

struct entry {
    char name[NAME_SIZE];
    bool is_folder;
    uint64_t cluster;
    uint32_t written;
};

static bool
read_at(struct fat *fat, void *to, size_t size, uint64_t offset)
{
    return ++fat->reads <= READS_MAX && pread(fat->fd, to, size, (off_t)offset) == (ssize_t)size;
}

/* Returns 1, which is no cluster, after an error. */
static uint64_t
next_cluster(struct fat *fat, uint64_t cluster)
{
    uint8_t bytes[4];

    if (!read_at(fat, bytes, sizeof bytes, fat->table_at + cluster * fat->bits / 8))
        return 1;
    uint64_t value = le32_at(bytes, 0) >> (cluster * fat->bits % 8);
    value &= (UINT64_C(1) << MIN_OF(fat->bits, 28U)) - 1;
    return value ? value : 1;
}

static bool
read_slot(struct fat *fat, struct cursor *cursor, uint8_t slot[ENTRY_BYTES])
{
    if (cursor->cluster && cursor->at == fat->cluster_bytes)
        *cursor = (struct cursor){ .cluster = next_cluster(fat, cursor->cluster) };

    uint64_t start = cursor->cluster ? fat->data_at + (cursor->cluster - 2) * fat->cluster_bytes
                                     : fat->root_at;
    bool is_inside = cursor->cluster ? cursor->cluster - 2 < fat->cluster_count
                                     : start + cursor->at < fat->data_at;
    if (!is_inside || !read_at(fat, slot, ENTRY_BYTES, start + cursor->at))
        return false;

    cursor->at += ENTRY_BYTES;
    return slot[0] != 0;
}

/* The parts of a long name precede its entry, the last one first. */
static void
add_long_part(const uint8_t *slot, char name[NAME_SIZE])
{
    static const uint8_t places[LONG_PART] = { 1, 3, 5, 7, 9, 14, 16, 18, 20, 22, 24, 28, 30 };
    size_t first = ((size_t)(slot[0] & 0x1f) - 1) * LONG_PART;

    for (size_t i = 0; i < LONG_PART && first < NAME_SIZE - LONG_PART; i++) {
        uint64_t unit = le_at(slot, places[i], 2);
        name[first + i] = (char)(unit == 0xffff ? 0 : MIN_OF(unit, UINT64_C(0x7f)));
    }
}

static void
set_short_name(const uint8_t *slot, char name[NAME_SIZE])
{
    const char *text = (const char *)slot;
    int stem = 8, suffix = 3;

    while (stem && text[stem - 1] == ' ')
        stem--;
    while (suffix && text[7 + suffix] == ' ')
        suffix--;
    snprintf(name, NAME_SIZE, "%.*s%s%.*s", stem, text, suffix ? "." : "", suffix, text + 8);
}

static bool
is_usable(const char *name)
{
    for (const char *at = name; *at; at++)
        if (*at < ' ' || *at > '~' || *at == '\\')
            return false;
    return *name && *name != '.';
}

static bool
read_entry(struct fat *fat, struct cursor *cursor, struct entry *entry)
{
    uint8_t slot[ENTRY_BYTES];

    *entry = (struct entry){ 0 };
    while (read_slot(fat, cursor, slot)) {
        if (slot[0] != DELETED && slot[11] == ATTRIBUTES_LONG) {
            add_long_part(slot, entry->name);
            continue;
        }

        /* A long name that is cut here, or is not ASCII, has a short one as well. */
        if (!is_usable(entry->name) || strlen(entry->name) == NAME_SIZE - 1)
            set_short_name(slot, entry->name);
        if (slot[0] == DELETED || (slot[11] & ATTRIBUTE_LABEL) || !is_usable(entry->name)) {
            *entry = (struct entry){ 0 };
            continue;
        }

        entry->is_folder = slot[11] & ATTRIBUTE_FOLDER;
        entry->cluster = le_at(slot, 26, 2) | (fat->bits == 32 ? le_at(slot, 20, 2) << 16 : 0);
        entry->written = (uint32_t)le32_at(slot, 22);
        return true;
    }
    return false;
}

static enum esp_rank
rank_of(const char *path)
{
    if (!strcasecmp(path, "\\EFI\\BOOT\\BOOTX64.EFI"))
        return ESP_FALLBACK;
    if (has_suffix(path, "\\shimx64.efi") || has_suffix(path, "\\shim.efi"))
        return ESP_SHIM;
    if (has_suffix(path, "\\bootmgfw.efi"))
        return ESP_WINDOWS;
    if (has_suffix(path, "\\grubx64.efi") || has_suffix(path, "\\grub.efi") ||
        has_suffix(path, "\\systemd-bootx64.efi") || has_suffix(path, "\\elilo.efi"))
        return ESP_PLAIN;
    return ESP_NONE;
}

static void
search_folder(struct fat *fat, uint64_t cluster, const char *path, unsigned depth)
{
    struct cursor cursor = { .cluster = cluster };
    struct esp_loader *best = fat->best;
    struct entry entry;

    while (read_entry(fat, &cursor, &entry)) {
        struct esp_loader found = { .written = entry.written };
        if (snprintf(found.path, sizeof found.path, "%s\\%s", path, entry.name) >= ESP_PATH_SIZE)
            continue;
        if (!entry.cluster || (!depth && strcasecmp(entry.name, "EFI")))
            continue;

        if (entry.is_folder && depth < DEPTH_MAX)
            search_folder(fat, entry.cluster, found.path, depth + 1);
        found.rank = entry.is_folder ? ESP_NONE : rank_of(found.path);
        if (found.rank > best->rank ||
            (found.rank && found.rank == best->rank && found.written > best->written))
            *best = found;
    }
}

void
esp_search(int fd, uint64_t offset, struct esp_loader *best)
{
    struct fat fat = { .fd = fd, .best = best };
    uint8_t boot[512];

    if (!read_at(&fat, boot, sizeof boot, offset))
        return;
    uint64_t sector_bytes = le_at(boot, 11, 2);
    uint64_t sectors = le_at(boot, 19, 2) ? le_at(boot, 19, 2) : le32_at(boot, 32);
    uint64_t table_sectors = le_at(boot, 22, 2) ? le_at(boot, 22, 2) : le32_at(boot, 36);
    fat.cluster_bytes = sector_bytes * boot[13];
    if (!fat.cluster_bytes || sector_bytes % sizeof boot)
        return;

    fat.table_at = offset + le_at(boot, 14, 2) * sector_bytes;
    fat.root_at = fat.table_at + boot[16] * table_sectors * sector_bytes;
    fat.data_at = fat.root_at + ROUND_UP(le_at(boot, 17, 2) * ENTRY_BYTES, sector_bytes);
    uint64_t end = offset + sectors * sector_bytes;
    if (fat.data_at >= end)
        return;

    fat.cluster_count = (end - fat.data_at) / fat.cluster_bytes;
    fat.bits = !le_at(boot, 22, 2) ? 32 : fat.cluster_count < 4085 ? 12 : 16;
    search_folder(&fat, fat.bits == 32 ? le32_at(boot, 44) : 0, "", 0);
}

/* Firmware reads any partition that has FAT, whatever its type. */
static void
search_disk(int fd, struct esp_loader *best)
{
    blkid_probe probe = blkid_new_probe();
    blkid_partlist list = NULL;

    if (probe && !blkid_probe_set_device(probe, fd, 0, 0))
        list = blkid_probe_get_partitions(probe);
    for (int i = 0; list && i < blkid_partlist_numof_partitions(list); i++) {
        blkid_partition partition = blkid_partlist_get_partition(list, i);
        esp_search(fd, (uint64_t)blkid_partition_get_start(partition) * 512, best);
    }
    if (!list)
        esp_search(fd, 0, best);
    blkid_free_probe(probe);
}

int
esp_find_loader(const json_t *args, json_t **ret_result, struct why *why)
{
    struct esp_loader best = { 0 };
    const json_t *path;
    size_t i;

    json_array_foreach(json_object_get(args, "disks"), i, path) {
        CLEANUP_CLOSE int fd = open(json_string_value(path), O_RDONLY | O_CLOEXEC);
        if (fd < 0)
            return WHY_ERRNO(why, json_string_value(path));
        search_disk(fd, &best);
    }

    *ret_result = json_pack("{s:i, s:s}", "rank", best.rank, "path", best.path);
    return 0;
}

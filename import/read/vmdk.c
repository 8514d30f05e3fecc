/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/read/vmdk.h"

#include "base/scope.h"
#include "import/bytes.h"
#include "import/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>

#define SECTOR 512
#define DESCRIPTOR_BYTES_MAX (1 << 20) /* as in qemu-img */
#define SESPARSE_MAGIC 0xcafebabe
#define SESPARSE_GRAIN 4096

/* Offsets of header fields, which count sectors. */
enum { KDMV_DESCRIPTOR = 28, COWD_NEXT_FREE = 28 };
enum { SESPARSE_TABLES = 144, SESPARSE_TABLES_SIZE = 152, SESPARSE_GRAINS = 192 };

static bool
parse_sectors(const char *text, uint64_t *ret_bytes)
{
    uint64_t sectors;
    if (!parse_decimal(text, &sectors) || sectors > MACHINE_NUMBER_MAX / SECTOR)
        return false;
    *ret_bytes = sectors * SECTOR;
    return true;
}

static bool
is_known_type(const char *type)
{
    static const char *const types[] = { "FLAT", "VMFS", "SPARSE", "VMFSSPARSE", "SESPARSE" };
    for (size_t i = 0; i < ARRAY_SIZE(types); i++)
        if (!strcmp(type, types[i]))
            return true;
    return false;
}

int
vmdk_read_lines(char *text, json_t *lines, struct why *why)
{
    for (const char *line; (line = strsep(&text, "\r\n"));) {
        char mode[16] = "", size[32] = "", type[16] = "", start[32] = "0";
        uint64_t bytes, offset;
        (void)sscanf(line, "%15s %31s %15s \"%*[^\"]\" %31[0-9]", mode, size, type, start);
        if (strcasecmp(mode, "RW") && strcasecmp(mode, "RDONLY") && strcasecmp(mode, "NOACCESS"))
            continue;
        if (strcmp(mode, "RW") || !is_known_type(type) || !parse_sectors(size, &bytes) ||
            !parse_sectors(start, &offset))
            return WHY(why, BOT_ECONFIG,
                       "the extent line '%.200s' is not supported: clone the disk in VMware first",
                       line);
        json_array_append_new(lines, json_pack("{s:I, s:I}", "bytes", (json_int_t)bytes, "offset",
                                               (json_int_t)offset));
    }
    return 0;
}

/* How long a snapshot's delta of 'size' bytes must be.  qemu-img check finds lost grains, but takes
 * a lost grain table for an empty one. */
static uint64_t
delta_bytes(const char header[SECTOR], uint64_t size)
{
    if (!memcmp(header, "COWD", 4))
        return le32_at(header, COWD_NEXT_FREE) * SECTOR;
    if (le64_at(header, 0) != SESPARSE_MAGIC)
        return 0;
    uint64_t grains = le64_at(header, SESPARSE_GRAINS) * SECTOR;
    if (size > grains)
        return grains + ROUND_UP(size - grains, SESPARSE_GRAIN);
    return (le64_at(header, SESPARSE_TABLES) + le64_at(header, SESPARSE_TABLES_SIZE)) * SECTOR;
}

static int
check_extent(const json_t *line, const json_t *extent, struct why *why)
{
    const char *path = member_text(extent, "filename");
    char header[SECTOR] = "";
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    off_t end = fd < 0 ? -1 : lseek(fd, 0, SEEK_END);
    if (end < 0 || pread(fd, header, sizeof header, 0) < 0)
        return WHY_ERRNO(why, paths_name(path));
    uint64_t size = (uint64_t)end, bytes = member_number(line, "bytes");
    bool is_flat = member_is(extent, "format", "FLAT") || member_is(extent, "format", "VMFS");
    uint64_t needed = is_flat ? member_number(line, "offset") + bytes : delta_bytes(header, size);
    if (size < needed)
        return WHY(why, BOT_ECORRUPT,
                   "the extent %s is truncated: %" PRIu64 " of %" PRIu64 " bytes", paths_name(path),
                   size, needed);
    if (member_number(extent, "virtual-size") < bytes)
        return WHY(why, BOT_ECORRUPT, "the extent %s is smaller than the descriptor says",
                   paths_name(path));
    return 0;
}

int
vmdk_check(const json_t *args, json_t **ret_result, struct why *why)
{
    (void)ret_result;
    const json_t *extents = json_object_get(args, "extents");
    size_t skipped = member_number(args, "skipped");
    json_auto_t *lines = json_array();
    CLEANUP_FREE char *text = calloc(1, DESCRIPTOR_BYTES_MAX + 1);
    CLEANUP_CLOSE int fd = open(member_text(args, "path"), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (!text || fd < 0 || read(fd, text, DESCRIPTOR_BYTES_MAX) < 0)
        return WHY(why, -errno, "%m");
    if (strlen(text) == DESCRIPTOR_BYTES_MAX)
        return WHY(why, -EFBIG, "a descriptor must be smaller than 1 MiB");
    /* A sparse header without a capacity only points to the descriptor. */
    uint64_t start = memcmp(text, "KDMV", 4) ? 0 : le64_at(text, KDMV_DESCRIPTOR) * SECTOR;
    int error = vmdk_read_lines(text + MIN_OF(start, (uint64_t)DESCRIPTOR_BYTES_MAX), lines, why);
    if (!error && json_array_size(lines) + skipped != json_array_size(extents))
        return WHY(why, BOT_ECORRUPT, "it names %zu extents, but qemu-img would read %zu",
                   json_array_size(lines), json_array_size(extents) - skipped);
    for (size_t i = 0; !error && i < json_array_size(lines); i++)
        error = check_extent(json_array_get(lines, i), json_array_get(extents, skipped + i), why);
    return error;
}

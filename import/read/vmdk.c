/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/read/vmdk.h"

#include "base/scope.h"
#include "import/bytes.h"
#include "import/paths.h"
#include "import/read/delta.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>

#define SECTOR 512
#define DESCRIPTOR_BYTES_MAX (1 << 20) /* as in qemu-img */
#define KDMV_DESCRIPTOR 28             /* offset of the header field that has its sector */

static bool
parse_sectors(const char *text, uint64_t *ret_bytes)
{
    uint64_t sectors;
    if (!parse_decimal(text, &sectors) || sectors > MACHINE_NUMBER_MAX / SECTOR)
        return false;
    *ret_bytes = sectors * SECTOR;
    return true;
}

bool
vmdk_is_delta(const char *type)
{
    return !strcmp(type, "VMFSSPARSE") || !strcmp(type, "SESPARSE");
}

bool
vmdk_is_flat(const char *type)
{
    return !strcmp(type, "FLAT") || !strcmp(type, "VMFS");
}

static bool
is_known_type(const char *type)
{
    return vmdk_is_flat(type) || vmdk_is_delta(type) || !strcmp(type, "SPARSE");
}

int
vmdk_read_lines(char *text, json_t *lines, struct why *why)
{
    for (const char *line; (line = strsep(&text, "\r\n"));) {
        char mode[16] = "", size[32] = "", type[16] = "", file[1024] = "", start[32] = "0";
        uint64_t bytes, offset;
        (void)sscanf(line, "%15s %31s %15s \"%1023[^\"]\" %31[0-9]", mode, size, type, file, start);
        if (strcasecmp(mode, "RW") && strcasecmp(mode, "RDONLY") && strcasecmp(mode, "NOACCESS"))
            continue;
        if (strcmp(mode, "RW") || !is_known_type(type) || !parse_sectors(size, &bytes) ||
            !parse_sectors(start, &offset))
            return WHY(why, BOT_ECONFIG,
                       "the extent line '%.200s' is not supported: clone the disk in VMware first",
                       line);
        json_t *extent = json_pack("{s:I, s:I, s:s}", "bytes", (json_int_t)bytes, "offset",
                                   (json_int_t)offset, "type", type);
        member_set_text(extent, "file", file);
        json_array_append_new(lines, extent);
    }
    return 0;
}

static void
read_setting(const char *line, json_t *to)
{
    char key[32], value[1024], *end;
    if (sscanf(line, " %31[A-Za-z.] = \"%1023[^\"]", key, value) != 2 &&
        sscanf(line, " %31[A-Za-z.] = %1023[^\" \t]", key, value) != 2)
        return;
    uint32_t number = (uint32_t)strtoul(value, &end, 16);
    if (!strcasecmp(key, "CID") && !*end)
        member_set_number(to, "cid", number);
    else if (!strcasecmp(key, "parentCID") && !*end)
        member_set_number(to, "parent-cid", number);
    else if (!strcasecmp(key, "parentFileNameHint"))
        member_set_text(to, "parent", value);
    else if (!strcasecmp(key, "ddb.longContentID"))
        member_set_text(to, "content_id", value);
    else if (!strcasecmp(key, "ddb.uuid"))
        member_set_text(to, "uuid", value);
}

json_t *
vmdk_parse(const char *text)
{
    CLEANUP_FREE char *settings = strdup(text), *extents = strdup(text);
    json_auto_t *lines = json_array();
    json_t *found = json_object();
    struct why unused;
    for (char *rest = settings; rest;)
        read_setting(strsep(&rest, "\r\n"), found);
    if (!vmdk_read_lines(extents, lines, &unused) && json_array_size(lines) == 1)
        json_object_set(found, "extent", json_array_get(lines, 0));
    return found;
}

/* Reads the beginning of the file.  Returns where its descriptor is, or a negative error. */
static int
load(const char *path, char *text, struct why *why)
{
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0 || read(fd, text, DESCRIPTOR_BYTES_MAX) < 0)
        return WHY(why, -errno, "%m");
    if (strlen(text) == DESCRIPTOR_BYTES_MAX)
        return WHY(why, -EFBIG, "a descriptor must be smaller than 1 MiB");
    uint64_t start = memcmp(text, "KDMV", 4) ? 0 : le64_at(text, KDMV_DESCRIPTOR) * SECTOR;
    return (int)MIN_OF(start, (uint64_t)DESCRIPTOR_BYTES_MAX);
}

int
vmdk_describe(const json_t *args, json_t **ret_result, struct why *why)
{
    CLEANUP_FREE char *text = calloc(1, DESCRIPTOR_BYTES_MAX + 1);
    if (!text)
        return WHY(why, -ENOMEM, "out of memory");
    int start = load(json_str(args, "path"), text, why);
    if (start < 0)
        return start;
    *ret_result = vmdk_parse(text + start);
    if (start)
        json_object_del(*ret_result, "extent");
    return 0;
}

static int
check_delta(int fd, const char *path, uint64_t bytes, struct why *why)
{
    struct delta delta;
    int error = delta_open(fd, bytes, &delta, why);
    delta_close(&delta);
    return error ? WHY(why, error, "the extent %s is %s", paths_name(path), why->text) : 0;
}

static int
check_extent(const json_t *line, const json_t *extent, struct why *why)
{
    const char *path = json_str(extent, "filename"), *type = json_str(extent, "format");
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    off_t end = fd < 0 ? -1 : lseek(fd, 0, SEEK_END);
    if (end < 0)
        return WHY_ERRNO(why, paths_name(path));
    uint64_t size = (uint64_t)end, bytes = member_number(line, "bytes");
    if (vmdk_is_delta(type))
        return check_delta(fd, path, bytes, why);
    uint64_t needed = vmdk_is_flat(type) ? member_number(line, "offset") + bytes : 0;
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
    if (!text)
        return WHY(why, -ENOMEM, "out of memory");
    int start = load(json_str(args, "path"), text, why);
    int error = start < 0 ? start : vmdk_read_lines(text + start, lines, why);
    if (!error && json_array_size(lines) + skipped != json_array_size(extents))
        return WHY(why, BOT_ECORRUPT, "it names %zu extents, but qemu-img would read %zu",
                   json_array_size(lines), json_array_size(extents) - skipped);
    for (size_t i = 0; !error && i < json_array_size(lines); i++)
        error = check_extent(json_array_get(lines, i), json_array_get(extents, skipped + i), why);
    return error;
}

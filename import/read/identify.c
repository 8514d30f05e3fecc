/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/read/identify.h"

#include "base/file.h"
#include "base/scope.h"
#include "hypervisor/host/disk_format.h"
#include "import/esx/partition.h"
#include "import/esx/server.h"
#include "import/read/package.h"
#include "import/read/vmx.h"
#include "import/read/xl.h"
#include "import/read/xml.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define SECTOR 512
#define FOLDER_DEPTH_MAX 64

static bool
is_vmx_name(const char *name)
{
    return has_suffix(name, ".vmx") || has_suffix(name, ".vmtx");
}

static const char *
stem(const char *path, char to[NAME_MAX + 1])
{
    snprintf(to, NAME_MAX + 1, "%s", paths_name(path));
    char *dot = strrchr(to, '.');
    if (dot && dot != to)
        *dot = '\0';
    return to;
}

static int
read_vmx(const char *path, const char *name, json_t **ret_machine, struct why *why)
{
    char base[NAME_MAX + 1];
    CLEANUP_FREE char *data = NULL;
    size_t size;
    int error = file_read(path, VMX_BYTES_MAX, &data, &size);
    if (error == -EFBIG)
        return WHY(why, error, "a .vmx file may have at most %d KiB", VMX_BYTES_MAX >> 10);
    if (error)
        return WHY(why, error, "%s", bot_strerror(error));
    return vmx_read(data, size, stem(name, base), ret_machine, why);
}

static int
read_xml(const char *path, json_t **ret_source, struct why *why)
{
    CLEANUP_FREE char *data = NULL;
    size_t size;
    int error = file_read(path, XML_BYTES_MAX, &data, &size);
    if (error == -EFBIG)
        return WHY(why, error, "an XML file may have at most %d MiB", XML_BYTES_MAX >> 20);
    if (error)
        return WHY(why, error, "%s", bot_strerror(error));
    return xml_read(data, size, ret_source, why);
}

/* The last guess, as an xl configuration has no signature. */
static int
read_xl(const char *path, const char *name, json_t **ret_source, struct why *why)
{
    char base[NAME_MAX + 1];
    CLEANUP_FREE char *data = NULL;
    json_t *machine = NULL;
    size_t size;
    int error = file_read(path, XL_BYTES_MAX, &data, &size);
    if (error == -EFBIG)
        return WHY(
            why, BOT_EMAGIC,
            "not a .vmx file, OVF, OVA, libvirt XML, disk image or VMFS datastore, and an xl "
            "configuration may have at most %d KiB",
            XL_BYTES_MAX >> 10);
    if (error)
        return WHY(why, error, "%s", bot_strerror(error));
    error = xl_read(data, size, stem(name, base), &machine, why);
    if (error == BOT_EMAGIC)
        return WHY(why, error,
                   "not a .vmx file, OVF, OVA, libvirt XML, xl configuration, disk image or VMFS "
                   "datastore");
    if (!error)
        *ret_source = json_pack("{s:s, s:[o]}", "format", "xl", "guests", machine);
    return error;
}

/* In UTF-8 or UTF-16, with or without a byte order mark. */
static bool
looks_like_xml(const char head[SECTOR])
{
    size_t i = 0;
    while (i < SECTOR - 1 &&
           (head[i] ? strchr(" \t\r\n\xef\xbb\xbf\xff\xfe", head[i]) != NULL : i < 4))
        i++;
    if (head[i] != '<')
        return false;
    /* A raw disk may begin with that byte too.  UTF-16 has one zero byte in each ASCII letter. */
    bool is_wide = !head[i + 1 < SECTOR ? i + 1 : i];
    while (!is_wide && i < SECTOR && ((unsigned char)head[i] >= ' ' || strchr("\t\r\n", head[i])))
        i++;
    return is_wide || i == SECTOR;
}

static json_t *
find_vmfs(int fd)
{
    struct esx_extents found = { 0 };
    if (!esx_partition_scan(fd, "", &found))
        return NULL;
    return json_pack("{s:s, s:I}", "format", "vmfs", "version", (json_int_t)found.version);
}

/* Any file could be a raw disk, so it needs a sign of being one. */
static bool
is_raw(const char *name, const struct stat *st, const char head[SECTOR])
{
    return S_ISBLK(st->st_mode) ||
           (st->st_size && st->st_size % SECTOR == 0 &&
            (has_suffix(name, ".img") || has_suffix(name, ".raw") ||
             has_suffix(name, "-flat.vmdk") || !memcmp(head + SECTOR - 2, "\x55\xaa", 2)));
}

static const char *
format_by_name(const char *name)
{
    static const char *const formats[][2] = {
        { ".vmdk", "vmdk" }, { ".qcow2", "qcow2" }, { ".vhd", "vpc" },
        { ".vhdx", "vhdx" }, { ".vdi", "vdi" },
    };
    for (size_t i = 0; i < ARRAY_SIZE(formats); i++)
        if (has_suffix(name, formats[i][0]) && !has_suffix(name, "-flat.vmdk"))
            return formats[i][1];
    return NULL;
}

static int
image_source(const char *format, json_t **ret_source)
{
    *ret_source = json_pack("{s:s, s:s}", "format", "image", "image_format", format);
    return 0;
}

int
identify_source(const json_t *args, json_t **ret_source, struct why *why)
{
    const char *path = json_str(args, "path"), *name = json_str(args, "name");
    char head[SECTOR] = "";
    struct stat st;
    json_t *machine = NULL;
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &st) || pread(fd, head, sizeof head, 0) < 0)
        return WHY(why, -errno, "%m");
    const struct disk_format *format = disk_format_detect(path);
    if (format && format->qemu)
        return image_source(format->qemu, ret_source);
    if (format || has_suffix(name, ".ova"))
        return package_describe(path, ret_source, why);
    if (has_suffix(name, ".ovf") || has_suffix(name, ".xml") ||
        (S_ISREG(st.st_mode) && looks_like_xml(head)))
        return read_xml(path, ret_source, why);
    if (!is_vmx_name(name)) {
        if ((*ret_source = find_vmfs(fd)))
            return 0;
        if (format_by_name(name))
            return image_source(format_by_name(name), ret_source);
        if (is_raw(name, &st, head))
            return image_source(S_ISBLK(st.st_mode) && has_prefix(head, "QFI\xfb") ? "" : "raw",
                                ret_source);
    }
    int error = read_vmx(path, name, &machine, why);
    if ((error == BOT_EMAGIC || error == -EFBIG) && !is_vmx_name(name))
        return read_xl(path, name, ret_source, why);
    if (!error)
        *ret_source = json_pack("{s:s, s:[o]}", "format", "vmx", "guests", machine);
    return error;
}

/* Returns whether the last access to the datastore has failed, and makes that a problem. */
static bool
take_problem(json_t *machine)
{
    struct why why;
    int error = esx_server_take_failure(".", &why);
    if (error)
        machine_problem(machine, "%s", why.text);
    if (error == -EBUSY)
        member_set_flag(machine, "in_use", true);
    return error;
}

/* Stands for a guest, or for any number in a folder, so that --all cannot succeed without them. */
static json_t *
unreadable(const char *name, const char *path, const char *reason)
{
    json_t *machine = machine_new(name);
    if (!take_problem(machine))
        machine_problem(machine, "%s: %s", path, reason);
    member_set_text(machine, "path", path);
    return machine;
}

static json_t *
datastore_guest(const char *path, bool is_warm)
{
    char base[NAME_MAX + 1], lock[PATH_MAX + 8];
    struct why why;
    json_t *machine = NULL;
    if (read_vmx(path, path, &machine, &why))
        return unreadable(stem(path, base), path, why.text);
    member_set_text(machine, "path", path);
    if (is_warm)
        return machine;
    snprintf(lock, sizeof lock, "%s.lck", path);
    CLEANUP_CLOSE int fd = open(lock, O_RDONLY | O_CLOEXEC);
    if (!take_problem(machine) && fd >= 0)
        machine_note(machine,
                     "%s exists: if an ESXi host still runs this guest, the copy is not "
                     "consistent",
                     paths_name(lock));
    return machine;
}

/* Adds the guests in and below 'folder'.  Returns NULL, or why its list is incomplete.  'seen' has
 * the inode numbers of folders: on a damaged datastore they may form a cycle. */
static const char *
search_folder(const char *folder, unsigned depth, bool is_warm, json_t *seen, json_t *guests)
{
    CLEANUP_FREE struct dirent **entries = NULL;
    const char *failure = NULL;
    char joined[PATH_MAX], inode[32];
    struct stat st;
    if (stat(folder, &st))
        return bot_strerror(-errno);
    snprintf(inode, sizeof inode, "%llu", (unsigned long long)st.st_ino);
    if (depth > FOLDER_DEPTH_MAX || json_object_get(seen, inode))
        return "the folder is nested too deeply, or appears twice";
    member_set_flag(seen, inode, true);
    int count = scandir(folder, &entries, NULL, NULL);
    if (count < 0)
        return bot_strerror(-errno);
    for (int i = 0; i < count; i++) {
        CLEANUP_FREE struct dirent *entry = entries[i];
        const char *name = entry->d_name, *path = depth ? paths_join(folder, name, joined) : name;
        if (!*path) {
            failure = "a path in the folder is too long";
        } else if (json_array_size(guests) > DATASTORE_GUESTS_MAX) {
            continue;
        } else if (entry->d_type == DT_DIR) {
            const char *reason = search_folder(path, depth + 1, is_warm, seen, guests);
            if (reason)
                json_array_append_new(guests, unreadable(name, path, reason));
        } else if (is_vmx_name(name) && !has_prefix(name, "._")) { /* macOS leaves those */
            json_array_append_new(guests, datastore_guest(path, is_warm));
        }
    }
    return failure;
}

int
identify_datastore(const json_t *args, json_t **ret_guests, struct why *why)
{
    json_auto_t *guests = json_array(), *seen = json_object();
    if (chdir(json_str(args, "path")))
        return WHY_ERRNO(why, "cannot read the datastore");
    const char *failure = search_folder(".", 0, json_flag(args, "warm"), seen, guests);
    if (failure)
        return WHY(why, -EIO, "cannot list the folders of the datastore: %s", failure);
    if (json_array_size(guests) > DATASTORE_GUESTS_MAX)
        return WHY(why, -E2BIG, "the datastore has more than %d guests", DATASTORE_GUESTS_MAX);
    *ret_guests = json_incref(guests);
    return 0;
}

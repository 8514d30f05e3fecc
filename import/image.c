/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/image.h"

#include "base/scope.h"
#include "import/bytes.h"
#include "import/child.h"
#include "import/loop.h"
#include "import/paths.h"
#include "import/read/vmdk.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#define SECTOR 512
#define HEAD_BYTES (64 << 10)
#define VHD_TYPE_OFFSET 63
#define VHD_DIFFERENCING 4
#define VMDK_NO_PARENT 0xffffffffU
#define CHECK_LEAKS 3 /* exit status of qemu-img check: harmless */

/* One image of a chain, while it is being opened. */
struct layer {
    struct job *job;
    const json_t *roots;
    struct image *image;
    struct image_place place;
    json_t *options, *info;
    const json_t *details; /* of 'info' */
    bool has_blank_line;   /* before an extent of its VMDK descriptor */
};

const char *
image_stamp(const char *path, char to[64])
{
    struct stat st = { 0 };
    (void)stat(path, &st);
    snprintf(to, 64, "%lld %lld.%ld", (long long)st.st_size, (long long)st.st_mtim.tv_sec,
             st.st_mtim.tv_nsec);
    return to;
}

static char *
file_name_for(const json_t *options)
{
    CLEANUP_FREE char *text = json_dumps(options, JSON_COMPACT);
    char *name;
    return text && asprintf(&name, "json:%s", text) > 0 ? name : NULL;
}

static const char *
file_of(const json_t *options)
{
    while (json_object_get(options, "file"))
        options = json_object_get(options, "file");
    return member_text(options, "filename");
}

/* Turns the message of qemu-img in job->why into ours. */
static int
explain(struct job *job, const json_t *roots, const char *name)
{
    struct why *why = &job->why;
    const char *text = why->text, *end = strstr(text, "': No such file or directory");
    const char *begin = end ? strstr(text, "Could not open '/") : NULL;
    char path[PATH_MAX];
    if (begin && begin < end) {
        begin += strlen("Could not open '");
        snprintf(path, sizeof path, "%.*s", (int)(end - begin), begin);
        if (roots && !paths_is_inside(roots, path))
            return paths_refuse(path, why);
        return WHY(why, -ENOENT, "%s: the extent %s is missing", name, paths_name(path));
    }
    if (strstr(text, "Failed to get") && strstr(text, " lock"))
        return WHY(why, -EBUSY, "%s is in use: shut the guest down first", name);
    if (strstr(text, "RawDeviceMap"))
        return WHY(why, BOT_ECONFIG,
                   "%s is a raw device mapping: remove it from the .vmx, and "
                   "attach the LUN with disk.N.lun",
                   name);
    if ((end = strstr(text, "}': ")))
        text = end + strlen("}': ");
    else if (has_prefix(text, "qemu-img: "))
        text += strlen("qemu-img: ");
    return WHY(why, BOT_ECORRUPT, "%s is damaged or cannot be read: %s", name, text);
}

static int
explain_copy(struct job *job, const char *name, const char *target)
{
    struct why *why = &job->why;
    struct statvfs space;
    /* The VMDK driver reports any failed write as an invalid argument. */
    if (strstr(why->text, "No space left on device") ||
        (!statvfs(target, &space) && space.f_blocks && !space.f_bavail))
        return WHY(why, -ENOSPC, "%s: no space left on the destination", name);
    if (strstr(why->text, "error while writing"))
        return WHY(why, -EIO, "%s: cannot write to the destination: %s", name, why->text);
    return explain(job, NULL, name);
}

static bool
is_truncated_vdi(const char *head, uint64_t size)
{
    enum { MAGIC = 0x40, DATA_OFFSET = 0x158, BLOCK_SIZE = 0x178, BLOCKS_ALLOCATED = 0x184 };
    return le32_at(head, MAGIC) == 0xbeda107f &&
           size < le32_at(head, DATA_OFFSET) +
                      le32_at(head, BLOCK_SIZE) * le32_at(head, BLOCKS_ALLOCATED);
}

static int
check_head(struct layer *layer)
{
    const struct image_place *place = &layer->place;
    struct why *why = &layer->job->why;
    static const char key_safe[] = "\nencryption.keySafe";
    CLEANUP_FREE char *head = calloc(1, HEAD_BYTES);
    CLEANUP_CLOSE int fd = open(place->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (!head || fd < 0 || pread(fd, head, HEAD_BYTES, (off_t)place->offset) < 0)
        return WHY_ERRNO(why, place->name);
    if (!strcmp(place->format, "raw"))
        return 0;
    if (!memcmp(head, "conectix", 8) && head[VHD_TYPE_OFFSET] == VHD_DIFFERENCING)
        return WHY(why, BOT_ECONFIG, "%s is a differencing VHD: merge it with its parent first",
                   place->name);
    if (is_truncated_vdi(head, place->size ? place->size : (uint64_t)lseek(fd, 0, SEEK_END)))
        return WHY(why, BOT_ECORRUPT, "%s is truncated or damaged", place->name);
    layer->has_blank_line = memmem(head, HEAD_BYTES, "\n\nRW ", 5) ||
                            memmem(head, HEAD_BYTES, "\n\r\nRW ", 6);
    if (memmem(head, HEAD_BYTES, key_safe, strlen(key_safe)))
        return WHY(why, BOT_ECONFIG, "%s is encrypted: decrypt it in VMware first", place->name);
    return 0;
}

static json_t *
slice(json_t *file, uint64_t offset, uint64_t size)
{
    return json_pack("{s:s, s:I, s:I, s:o}", "driver", "raw", "offset", (json_int_t)offset, "size",
                     (json_int_t)size, "file", file);
}

static int
make_options(struct layer *layer)
{
    const struct image_place *place = &layer->place;
    struct image *image = layer->image;
    char device[LOOP_PATH_SIZE];
    struct stat st;
    bool is_device = !stat(place->path, &st) && S_ISBLK(st.st_mode);
    if (is_device) {
        int fd = loop_attach(place->path, device, &layer->job->why);
        if (fd < 0)
            return fd;
        image->loops[image->loop_count++] = fd;
        json_array_append_new(image->visible, json_string(device));
    }
    json_t *file = json_pack("{s:s, s:s}", "driver", is_device ? "host_device" : "file", "filename",
                             is_device ? device : place->path);
    if (place->size)
        file = slice(file, place->offset, ROUND_UP(place->size, SECTOR));
    layer->options = json_pack("{s:o}", "file", file);
    if (!layer->options)
        return WHY(&layer->job->why, BOT_ECONFIG, "the path of %s is not UTF-8", place->name);
    member_set_text(layer->options, "driver", place->format);
    return 0;
}

static bool
is_listed(const char *format, const char *const *list)
{
    while (*list && strcmp(*list, format))
        list++;
    return *list;
}

static bool
is_supported(const char *format)
{
    static const char *const formats[] = {
        "raw", "vmdk", "qcow2", "qed", "vpc", "vhdx", "vdi", "parallels", NULL,
    };
    return is_listed(format, formats);
}

static int
query(struct layer *layer)
{
    struct why *why = &layer->job->why;
    const char *name = layer->place.name;
    if (*layer->place.format && !is_supported(layer->place.format))
        return WHY(why, BOT_ECONFIG, "%s: the format %.32s is not supported", name,
                   layer->place.format);
    CLEANUP_FREE char *file = file_name_for(layer->options);
    const char *const argv[] = { "qemu-img", "info", "--output=json", file, NULL };
    const struct jail jail = { layer->image->visible, file_of(layer->options) };
    int status = child_qemu_img(layer->job, &jail, argv, &layer->info);
    if (status < 0)
        return status;
    if (status || !layer->info)
        return explain(layer->job, layer->roots, name);
    const char *format = member_text(layer->info, "format");
    layer->details = json_object_get(json_object_get(layer->info, "format-specific"), "data");
    if (!is_supported(format))
        return WHY(why, BOT_ECONFIG, "%s: the format %.32s is not supported", name, format);
    if (member_flag(layer->info, "encrypted"))
        return WHY(why, BOT_ECONFIG, "%s is encrypted: decrypt it with qemu-img first", name);
    if (json_object_get(layer->details, "data-file"))
        return WHY(why, BOT_EREFUSED, "%s has an external data file, which is not supported", name);
    if (!member_number(layer->info, "virtual-size"))
        return WHY(why, BOT_ECORRUPT, "%s is empty, or names no extent", name);
    member_set_text(layer->options, "driver", format);
    return 0;
}

static void
remember(struct image *image, const char *path)
{
    char stamp[64];
    member_set_text(image->files, path, image_stamp(path, stamp));
}

/* qemu-img reads an extent once more for each blank line before it.  That can be undone for the
 * first one, unless it shifts other extents against those of a parent or a child.  Returns how many
 * extents to skip. */
static size_t
skip_repeated_extents(const struct layer *layer)
{
    const json_t *extents = json_object_get(layer->details, "extents");
    struct image *image = layer->image;
    size_t repeats = 0;
    while (layer->has_blank_line && repeats + 1 < json_array_size(extents) &&
           json_equal(json_array_get(extents, 0), json_array_get(extents, repeats + 1)))
        repeats++;
    bool is_top = json_array_size(image->layers) == 1;
    bool is_only = repeats + 1 == json_array_size(extents);
    if (!is_only && (!is_top || json_object_get(layer->info, "backing-filename")))
        return 0;
    uint64_t excess = repeats * member_number(json_array_get(extents, 0), "virtual-size");
    if (is_top) {
        image->bytes -= excess;
        image->offset = is_only ? 0 : excess;
    }
    return repeats;
}

/* An uncompressed sparse extent consists of whole grains.  qemu-img check misses a cut in the last.
 */
static bool
ends_within_grain(const struct layer *layer, const json_t *extent)
{
    const char *type = member_text(extent, "format");
    const char *path = *type ? member_text(extent, "filename") : layer->place.path;
    uint64_t grain = member_number(extent, "cluster-size"), size = *type ? 0 : layer->place.size;
    struct stat st;
    if (!grain || member_flag(extent, "compressed") || (*type && strcmp(type, "SPARSE")))
        return false;
    if (!size && !stat(path, &st))
        size = (uint64_t)st.st_size;
    return size % grain;
}

static int
check_descriptor(const struct layer *layer, size_t skipped)
{
    struct job *job = layer->job;
    const char *path = file_of(layer->options);
    json_auto_t *none = NULL;
    json_auto_t *args = json_pack("{s:s, s:O, s:I}", "path", path, "extents",
                                  json_object_get(layer->details, "extents"), "skipped",
                                  (json_int_t)skipped);
    int error = child_call(job, &(struct jail){ layer->image->visible, path }, vmdk_check, args,
                           &none);
    return error ? WHY(&job->why, error, "%s: %s", layer->place.name, job->why.text) : 0;
}

static int
check_extents(struct layer *layer)
{
    struct why *why = &layer->job->why;
    json_auto_t *seen = json_object();
    char path[PATH_MAX];
    size_t i;
    const json_t *extent;
    size_t skipped = skip_repeated_extents(layer);
    json_array_foreach(json_object_get(layer->details, "extents"), i, extent) {
        const char *name = member_text(extent, "filename"), *type = member_text(extent, "format");
        if (ends_within_grain(layer, extent))
            return WHY(why, BOT_ECORRUPT,
                       "%s is truncated or damaged: a sparse extent ends within a grain",
                       layer->place.name);
        if (!*type || i < skipped) /* without a type, it is the image itself */
            continue;
        if (!paths_is_inside(layer->roots, name) || !realpath(name, path))
            return paths_refuse(name, why);
        remember(layer->image, path);
        layer->image->has_small_grains |= !strcmp(type, "VMFSSPARSE") || !strcmp(type, "SESPARSE");
        if (layer->has_blank_line && json_object_get(seen, path))
            return WHY(why, BOT_ECONFIG,
                       "%s: the extent %s would be read twice; remove any blank "
                       "line before its RW line",
                       layer->place.name, paths_name(name));
        member_set_flag(seen, path, true);
    }
    return json_object_size(seen) ? check_descriptor(layer, skipped) : 0;
}

static int open_layer(struct layer *layer, const json_t *child);

static int
open_parent(const struct layer *layer)
{
    const char *reference = member_text(layer->info, "backing-filename");
    const char *format = member_text(layer->info, "backing-filename-format");
    bool is_vmdk = member_is(layer->info, "format", "vmdk");
    struct why *why = &layer->job->why;
    char folder[PATH_MAX], path[PATH_MAX];
    if (!*reference && is_vmdk && member_number(layer->details, "parent-cid") != VMDK_NO_PARENT)
        return WHY(why, BOT_ECORRUPT, "%s is a snapshot that names no parent", layer->place.name);
    if (!*reference)
        return 0;
    int error = paths_resolve(layer->roots, paths_folder(layer->place.path, folder), reference,
                              path, why);
    if (error < 0)
        return WHY(why, error, "the parent of %s: %s", layer->place.name, why->text);
    if (json_object_get(layer->image->files, path))
        return WHY(why, BOT_ECORRUPT, "the parent %s of %s leads back into the same chain",
                   reference, layer->place.name);
    struct layer parent = { layer->job,
                            layer->roots,
                            layer->image,
                            { path, 0, 0, paths_name(path), is_vmdk ? "vmdk" : format } };
    error = open_layer(&parent, is_vmdk ? layer->details : NULL);
    if (!error)
        json_object_set(layer->options, "backing", parent.options);
    return error;
}

/* 'child' has the details of the VMDK whose parent this is.  The image owns layer->options. */
static int
open_layer(struct layer *layer, const json_t *child)
{
    struct image *image = layer->image;
    struct why *why = &layer->job->why;
    if (json_array_size(image->layers) == IMAGE_CHAIN_MAX)
        return WHY(why, -E2BIG, "a chain of snapshots may have at most %d images", IMAGE_CHAIN_MAX);
    remember(image, layer->place.path);
    int error = check_head(layer);
    if (!error)
        error = make_options(layer);
    if (error)
        return error;
    json_array_append_new(image->layers, json_pack("{s:s, s:o}", "name", layer->place.name,
                                                   "options", layer->options));
    error = query(layer);
    if (!error && child &&
        member_number(child, "parent-cid") != member_number(layer->details, "cid"))
        error = WHY(why, BOT_ECORRUPT,
                    "%s was modified after its snapshot was taken, or is not "
                    "its parent (CID mismatch)",
                    layer->place.name);
    if (!error && !image->bytes) {
        image->bytes = image->reported = member_number(layer->info, "virtual-size");
        snprintf(image->format, sizeof image->format, "%s", member_text(layer->info, "format"));
    }
    if (!error)
        error = check_extents(layer);
    image->has_mixed_sizes |= member_number(layer->info, "virtual-size") != image->bytes;
    if (!error)
        error = open_parent(layer);
    json_decref(layer->info);
    return error;
}

int
image_open(struct job *job, const json_t *roots, const struct image_place *place,
           struct image *image)
{
    *image = (struct image){
        .layers = json_array(),
        .files = json_object(),
        .visible = json_deep_copy(roots),
    };
    return open_layer(&(struct layer){ job, roots, image, *place }, NULL);
}

void
image_close(struct image *image)
{
    while (image->loop_count)
        close(image->loops[--image->loop_count]);
    json_decref(image->layers);
    json_decref(image->files);
    json_decref(image->visible);
    *image = (struct image){ 0 };
}

/* Finds data that lies beyond the end of a sparse file. */
static int
check_layer(struct job *job, const struct image *image, const json_t *layer)
{
    static const char *const checkable[] = { "vmdk", "qcow2", "vdi", "qed", "parallels", NULL };
    const json_t *options = json_object_get(layer, "options");
    if (!is_listed(member_text(options, "driver"), checkable))
        return 0;
    CLEANUP_FREE char *file = file_name_for(options);
    const char *const argv[] = { "qemu-img", "check", "-q", file, NULL };
    int status = child_qemu_img(job, &(struct jail){ image->visible, file_of(options) }, argv,
                                NULL);
    if (status <= 0 || status == CHECK_LEAKS)
        return MIN_OF(status, 0);
    return WHY(&job->why, BOT_ECORRUPT, "%s is truncated or damaged: %.200s",
               member_text(layer, "name"), job->why.text);
}

/* If 'is_overlay', 'target' holds the layer's parent, and gets only what the layer has allocated.
 */
static int
copy_layer(struct job *job, const struct image *image, size_t n, bool is_overlay,
           const char *target)
{
    const json_t *layer = json_array_get(image->layers, n);
    const json_t *options = json_object_get(layer, "options");
    json_auto_t *part = slice(json_deep_copy(options), image->offset, image->bytes);
    CLEANUP_FREE char *file = file_name_for(image->bytes == image->reported ? options : part);
    /* Sparse images come in writes of 64 KiB, for which QEMU's thread pool is the bottleneck. */
    json_auto_t *native = json_pack("{s:{s:s, s:s, s:s}}", "file", "driver", "file", "filename",
                                    target, "aio", "native");
    CLEANUP_FREE char *to = native ? file_name_for(native) : strdup(target);
    /* With -n, the backing file that -B names is neither opened nor recorded. */
    const char *mode = is_overlay ? "-Bparent" : "--target-is-zero";
    const char *const argv[] = {
        "qemu-img", "convert", "-p",  "-n", mode,  "-W", "-m", "16", "-t",
        "none",     "-S",      "64k", "-O", "raw", file, to,   NULL,
    };
    int status = child_qemu_img(job, &(struct jail){ image->visible, file_of(options), target },
                                argv, NULL);
    return status <= 0 ? status : explain_copy(job, member_text(layer, "name"), target);
}

/* Through an ESXi snapshot, qemu-img would access the base disk and its holes in grains of 512 or
 * 4096 bytes.  So the base is copied by itself, and then each snapshot over it. */
int
image_copy(struct job *job, const struct image *image, const char *target)
{
    size_t count = json_array_size(image->layers);
    size_t n = image->has_small_grains && !image->has_mixed_sizes ? count - 1 : 0;
    int error = 0;
    for (size_t i = 0; !error && i < count; i++)
        error = check_layer(job, image, json_array_get(image->layers, i));
    if (!error)
        error = copy_layer(job, image, n, false, target);
    while (!error && n-- > 0) {
        job_step(job, image->bytes, "merging the snapshot %s",
                 member_text(json_array_get(image->layers, n), "name"));
        error = copy_layer(job, image, n, true, target);
    }
    return error;
}

int
image_check_unchanged(const struct image *image, struct why *why)
{
    const char *path;
    const json_t *stamp;
    char now[64];
    json_object_foreach(image->files, path, stamp)
        if (strcmp(image_stamp(path, now), json_string_value(stamp)))
            return WHY(why, -EBUSY,
                       "%s was modified while it was read: shut the guest "
                       "down first",
                       paths_name(path));
    return 0;
}

int
image_export(struct job *job, const char *source, const char *format, const char *options,
             const char *target)
{
    json_auto_t *visible = json_pack("[s]", source);
    const char *const argv[] = {
        "qemu-img", "convert", "-p", "-f", "raw", "-O", format, "-o", options, source, target, NULL,
    };
    int status = child_qemu_img(job, &(struct jail){ visible, source, target }, argv, NULL);
    return status <= 0 ? status : explain_copy(job, paths_name(source), target);
}

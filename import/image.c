/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/image.h"

#include "base/scope.h"
#include "import/bytes.h"
#include "import/child.h"
#include "import/esx/server.h"
#include "import/loop.h"
#include "import/merge.h"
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
#define COMPARE_DIFFERS 1

/* One image of a chain, while it is being opened. */
struct layer {
    struct job *job;
    const json_t *roots;
    struct image *image;
    struct image_place place;
    json_t *entry; /* of image->layers */
    json_t *options, *info, *descriptor;
    const json_t *details; /* of 'info' */
    bool has_blank_line;   /* before an extent of its VMDK descriptor */
};

const char *
image_stamp(const char *path, char to[64])
{
    struct statx st = { 0 };
    (void)statx(AT_FDCWD, path, AT_STATX_FORCE_SYNC, STATX_SIZE | STATX_MTIME, &st);
    snprintf(to, 64, "%llu %lld.%u %x", st.stx_size, st.stx_mtime.tv_sec, st.stx_mtime.tv_nsec,
             esx_server_map_checksum(path));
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
    return json_str(options, "filename");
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
    const char *format = json_str(layer->info, "format");
    layer->details = json_object_get(json_object_get(layer->info, "format-specific"), "data");
    if (!is_supported(format))
        return WHY(why, BOT_ECONFIG, "%s: the format %.32s is not supported", name, format);
    if (json_flag(layer->info, "encrypted"))
        return WHY(why, BOT_ECONFIG, "%s is encrypted: decrypt it with qemu-img first", name);
    if (json_object_get(layer->details, "data-file"))
        return WHY(why, BOT_EREFUSED, "%s has an external data file, which is not supported", name);
    if (!member_number(layer->info, "virtual-size"))
        return WHY(why, BOT_ECORRUPT, "%s is empty, or names no extent", name);
    member_set_text(layer->options, "driver", format);
    return 0;
}

static int
describe(struct job *job, const struct image *image, const char *path, json_t **ret_descriptor)
{
    json_auto_t *args = json_pack("{s:s}", "path", path);
    int error = child_call(job, &(struct jail){ image->visible, path }, vmdk_describe, args,
                           ret_descriptor);
    return error ? WHY(&job->why, error, "%s: %s", paths_name(path), job->why.text) : 0;
}

/* Takes from the descriptor what query() would find. */
static void
adopt_descriptor(struct layer *layer)
{
    const json_t *extent = json_object_get(layer->descriptor, "extent");
    layer->info = json_pack("{s:s, s:O*, s:O*, s:o}", "format", "vmdk", "virtual-size",
                            json_object_get(extent, "bytes"), "backing-filename",
                            json_object_get(layer->descriptor, "parent"), "details",
                            json_copy(layer->descriptor));
    layer->details = json_object_get(layer->info, "details");
}

static int
query_delta(struct layer *layer, const json_t *extent)
{
    struct why *why = &layer->job->why;
    char folder[PATH_MAX], path[PATH_MAX];
    int error = paths_resolve(layer->roots, paths_folder(layer->place.path, folder),
                              json_str(extent, "file"), path, why);
    if (error < 0)
        return WHY(why, error, "%s: the extent %s", layer->place.name, why->text);
    adopt_descriptor(layer);
    json_object_set_new(json_object_get(layer->info, "details"), "extents",
                        json_pack("[{s:s, s:s}]", "filename", path, "format",
                                  json_str(extent, "type")));
    if (!json_object_get(layer->details, "extents"))
        return WHY(why, BOT_ECONFIG, "the path of %s is not UTF-8", layer->place.name);
    layer->image->deltas++;
    return 0;
}

static int
identify_layer(struct layer *layer)
{
    struct image *image = layer->image;
    if (strcmp(layer->place.format, "vmdk") || layer->place.size)
        return query(layer);
    int error = describe(layer->job, image, file_of(layer->options), &layer->descriptor);
    if (error)
        return error;
    json_object_set_new(layer->entry, "descriptor", layer->descriptor);
    if (!*image->uuid)
        snprintf(image->uuid, sizeof image->uuid, "%s", json_str(layer->descriptor, "uuid"));
    const json_t *extent = json_object_get(layer->descriptor, "extent");
    bool is_delta = vmdk_is_delta(json_str(extent, "type")) &&
                    json_object_get(layer->descriptor, "parent-cid") &&
                    image->deltas + 1 == json_array_size(image->layers);
    return is_delta ? query_delta(layer, extent) : query(layer);
}

/* How much of 'bytes' shows through the first 'count' layers, which are ESXi snapshots. */
static uint64_t
visible_bytes(const struct image *image, size_t count, uint64_t bytes)
{
    for (size_t n = 0; n < count; n++) {
        const json_t *extent = json_object_get(json_array_get(image->layers, n), "extent");
        if (extent)
            bytes = MIN_OF(bytes, member_number(extent, "bytes"));
    }
    return bytes;
}

static void
remember(struct image *image, const char *path)
{
    char stamp[64];
    member_set_text(image->files, path, image_stamp(path, stamp));
}

static void
remember_data(const struct layer *layer, const char *path)
{
    struct image *image = layer->image;
    json_t *extent = json_copy(json_object_get(layer->descriptor, "extent"));
    if (!json_object_get(image->files, path))
        remember(image, path);
    member_set_text(json_object_get(layer->entry, "stamps"), paths_name(path),
                    json_str(image->files, path));
    if (!extent)
        return;
    json_object_set_new(extent, "path", json_string(path));
    member_set_number(extent, "bytes",
                      visible_bytes(image, image->deltas, member_number(extent, "bytes")));
    json_object_set_new(layer->entry, "extent", extent);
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
    bool is_top = json_array_size(image->layers) == image->deltas + 1;
    bool is_only = repeats + 1 == json_array_size(extents);
    if (!is_only && (!is_top || json_object_get(layer->info, "backing-filename")))
        return 0;
    uint64_t excess = repeats * member_number(json_array_get(extents, 0), "virtual-size");
    if (is_top) {
        image->base_bytes -= excess;
        image->offset = is_only ? 0 : excess;
    }
    return repeats;
}

/* An uncompressed sparse extent consists of whole grains.  qemu-img check misses a cut in the last.
 */
static bool
ends_within_grain(const struct layer *layer, const json_t *extent)
{
    const char *type = json_str(extent, "format");
    const char *path = *type ? json_str(extent, "filename") : layer->place.path;
    uint64_t grain = member_number(extent, "cluster-size"), size = *type ? 0 : layer->place.size;
    struct stat st;
    if (!grain || json_flag(extent, "compressed") || (*type && strcmp(type, "SPARSE")))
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
        const char *name = json_str(extent, "filename"), *type = json_str(extent, "format");
        if (ends_within_grain(layer, extent))
            return WHY(why, BOT_ECORRUPT,
                       "%s is truncated or damaged: a sparse extent ends within a grain",
                       layer->place.name);
        if (!*type || i < skipped) /* without a type, it is the image itself */
            continue;
        if (!paths_is_inside(layer->roots, name) || !realpath(name, path))
            return paths_refuse(name, why);
        remember_data(layer, path);
        if (layer->has_blank_line && json_object_get(seen, path))
            return WHY(why, BOT_ECONFIG,
                       "%s: the extent %s would be read twice; remove any blank "
                       "line before its RW line",
                       layer->place.name, paths_name(name));
        member_set_flag(seen, path, true);
    }
    if (json_object_size(seen))
        return check_descriptor(layer, skipped);
    remember_data(layer, layer->place.path);
    return 0;
}

static int open_layer(struct layer *layer, const json_t *child);

static int
open_parent(const struct layer *layer)
{
    const char *reference = json_str(layer->info, "backing-filename");
    const char *format = json_str(layer->info, "backing-filename-format");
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
    layer->entry = json_pack("{s:o, s:{}}", "options", layer->options, "stamps");
    member_set_text(layer->entry, "name", layer->place.name);
    json_array_append_new(image->layers, layer->entry);
    error = identify_layer(layer);
    if (!error && child &&
        member_number(child, "parent-cid") != member_number(layer->details, "cid"))
        error = WHY(why, BOT_ECORRUPT,
                    "%s was modified after its snapshot was taken, or is not "
                    "its parent (CID mismatch)",
                    layer->place.name);
    uint64_t bytes = member_number(layer->info, "virtual-size");
    bool is_base = json_array_size(image->layers) == image->deltas + 1;
    if (is_base)
        image->base_bytes = image->reported = bytes;
    if (!error)
        error = check_extents(layer);
    if (!error && !image->bytes) {
        image->bytes = is_base ? image->base_bytes : bytes;
        snprintf(image->format, sizeof image->format, "%s", json_str(layer->info, "format"));
    }
    image->has_mixed_sizes |= (is_base ? image->base_bytes : bytes) != image->bytes;
    if (!error)
        error = open_parent(layer);
    json_decref(layer->info);
    return error;
}

/* Of the snapshot that VMware writes to, only the descriptor is read. */
static int
open_frozen(struct layer *top)
{
    int error = check_head(top);
    if (!error)
        error = describe(top->job, top->image, top->place.path, &top->descriptor);
    if (!error && !*json_str(top->descriptor, "parent"))
        error =
            WHY(&top->job->why, BOT_EREFUSED,
                "%s has no snapshot, so the guest writes to it: take a snapshot in VMware first",
                top->place.name);
    if (!error) {
        adopt_descriptor(top);
        error = open_parent(top);
    }
    json_decref(top->info);
    json_decref(top->descriptor);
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
    struct layer top = { job, roots, image, *place };
    return place->is_running ? open_frozen(&top) : open_layer(&top, NULL);
}

int
image_open_stream(struct job *job, const char *address, struct image *image)
{
    struct job_stream stream;
    json_t *name;
    size_t i;

    *image = (struct image){ .layers = json_array(), .stream = address };
    int error = job->hooks->describe_stream(job, address, &stream);
    if (error)
        return error;

    image->bytes = stream.bytes;
    snprintf(image->uuid, sizeof image->uuid, "%s", stream.uuid);
    json_array_foreach(stream.names, i, name)
        json_array_append_new(image->layers, json_pack("{s:O, s:b}", "name", name, "streamed", 1));
    json_decref(stream.names);
    return 0;
}

/* The descriptor's own time stamp is left out: ESXi also rewrites it for other reasons. */
json_t *
image_chain(const struct image *image)
{
    json_t *chain = json_array();
    for (size_t n = json_array_size(image->layers); n-- > 0;) {
        const json_t *layer = json_array_get(image->layers, n);
        const json_t *descriptor = json_object_get(layer, "descriptor");
        if (image->stream) {
            json_array_append_new(chain, json_deep_copy(layer));
            continue;
        }
        json_array_append_new(chain,
                              json_pack("{s:s, s:I, s:s, s:O}", "name", json_str(layer, "name"),
                                        "cid", (json_int_t)member_number(descriptor, "cid"),
                                        "content_id", json_str(descriptor, "content_id"), "stamps",
                                        json_object_get(layer, "stamps")));
    }
    return chain;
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
    if (!is_listed(json_str(options, "driver"), checkable))
        return 0;
    CLEANUP_FREE char *file = file_name_for(options);
    const char *const argv[] = { "qemu-img", "check", "-q", file, NULL };
    int status = child_qemu_img(job, &(struct jail){ image->visible, file_of(options) }, argv,
                                NULL);
    if (status <= 0 || status == CHECK_LEAKS)
        return MIN_OF(status, 0);
    return WHY(&job->why, BOT_ECORRUPT, "%s is truncated or damaged: %.200s",
               json_str(layer, "name"), job->why.text);
}

/* Names layer 'n' and its parents for qemu-img. */
static char *
name_layer(const struct image *image, size_t n)
{
    const json_t *options = json_object_get(json_array_get(image->layers, n), "options");
    uint64_t bytes = visible_bytes(image, image->deltas, image->base_bytes);
    json_auto_t *part = slice(json_deep_copy(options), image->offset, bytes);
    return file_name_for(n != image->deltas || bytes == image->reported ? options : part);
}

/* If 'is_overlay', 'target' holds the layer's parent, and gets only what the layer has allocated.
 */
static int
copy_layer(struct job *job, const struct image *image, size_t n, bool is_overlay,
           const char *target)
{
    const json_t *layer = json_array_get(image->layers, n);
    const json_t *options = json_object_get(layer, "options");
    const json_t *extent = json_object_get(layer, "extent");
    int copied = job->hooks && !is_overlay && vmdk_is_flat(json_str(extent, "type"))
                     ? job->hooks->copy_flat(job, extent, target)
                     : 1;
    if (copied <= 0)
        return copied;
    CLEANUP_FREE char *file = name_layer(image, n);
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
    return status <= 0 ? status : explain_copy(job, json_str(layer, "name"), target);
}

static int
apply_delta(struct job *job, const struct image *image, size_t n, const char *target,
            uint64_t *delta_bytes)
{
    json_t *extent = json_object_get(json_array_get(image->layers, n), "extent");
    json_auto_t *args = json_pack("{s:O, s:s}", "delta", extent, "target", target), *result = NULL;
    const struct jail jail = { image->visible, json_str(extent, "path"), target };
    int error = child_call(job, &jail, merge_apply, args, &result);
    *delta_bytes += member_number(result, "bytes");
    return error;
}

int
image_copy(struct job *job, const struct image *image, size_t present, const char *target,
           uint64_t *delta_bytes)
{
    size_t n = json_array_size(image->layers) - present;
    if (image->stream)
        return n ? job->hooks->copy_stream(job, image->stream, target, false) : 0;

    int error = 0;
    for (size_t i = image->deltas; !error && i < n; i++)
        error = check_layer(job, image, json_array_get(image->layers, i));
    if (!error && !present && n > image->deltas) {
        n = image->deltas;
        error = copy_layer(job, image, n, false, target);
    }
    while (!error && n-- > 0) {
        job_step(job, image->bytes, "merging the snapshot %s",
                 json_str(json_array_get(image->layers, n), "name"));
        error = n < image->deltas ? apply_delta(job, image, n, target, delta_bytes)
                                  : copy_layer(job, image, n, true, target);
    }
    return error;
}

static int
compare_deltas(struct job *job, const struct jail *jail, const struct image *image,
               const char *target, bool *ret_same)
{
    json_t *deltas = json_array();
    for (size_t n = image->deltas; n-- > 0;)
        json_array_append(deltas, json_object_get(json_array_get(image->layers, n), "extent"));
    json_auto_t *result = NULL;
    json_auto_t *args =
        json_pack("{s:O, s:o, s:I, s:s}", "base",
                  json_object_get(json_array_get(image->layers, image->deltas), "extent"), "deltas",
                  deltas, "bytes", (json_int_t)image->bytes, "target", target);
    int error = child_call(job, jail, merge_compare, args, &result);
    *ret_same = json_flag(result, "same");
    return error;
}

int
image_compare(struct job *job, const struct image *image, const char *target, bool *ret_same)
{
    if (image->stream) {
        int error = job->hooks->copy_stream(job, image->stream, target, true);
        *ret_same = !error;
        return error == -EILSEQ ? 0 : error;
    }

    const json_t *top = json_array_get(image->layers, 0);
    const json_t *base = json_object_get(json_array_get(image->layers, image->deltas), "extent");
    json_auto_t *visible = json_copy(image->visible);
    json_array_append_new(visible, json_string(target));
    const struct jail jail = { visible, file_of(json_object_get(top, "options")) };
    if (image->deltas && vmdk_is_flat(json_str(base, "type")))
        return compare_deltas(job, &jail, image, target, ret_same);
    CLEANUP_FREE char *file = name_layer(image, 0);
    const char *const argv[] = { "qemu-img", "compare", "-p", "-F", "raw", file, target, NULL };
    int status = child_qemu_img(job, &jail, argv, NULL);
    *ret_same = !status;
    return status <= COMPARE_DIFFERS ? MIN_OF(status, 0)
                                     : explain(job, NULL, json_str(top, "name"));
}

static int
refuse_modified(struct job *job, const char *name)
{
    return WHY(&job->why, -EBUSY, "%s was modified while it was read: %s", name,
               job->args.warm ? "leave the guest's snapshots alone, and try again"
                              : "shut the guest down first");
}

int
image_check_unchanged(struct job *job, const struct image *image)
{
    const char *path;
    const json_t *stamp, *layer;
    char now[64];
    size_t n;
    json_object_foreach(image->files, path, stamp)
        if (strcmp(image_stamp(path, now), json_string_value(stamp)))
            return refuse_modified(job, paths_name(path));
    json_array_foreach(image->layers, n, layer) {
        const json_t *before = json_object_get(layer, "descriptor");
        json_auto_t *after = NULL;
        if (!before)
            continue;
        int error = describe(job, image, file_of(json_object_get(layer, "options")), &after);
        if (error || !json_equal(before, after))
            return error ? error : refuse_modified(job, json_str(layer, "name"));
    }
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

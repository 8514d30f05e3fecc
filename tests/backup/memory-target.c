/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/backup/memory-target.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define OBJECTS_MAX 2000

struct target {
    char url[32];
};

static struct memory_object objects[OBJECTS_MAX];
static size_t count;
static int changes_left = -1;
static bool is_full;
static bool is_durable = true;
static bool (*liar)(enum memory_call call, const char *path);

void
memory_lie(bool (*denies)(enum memory_call call, const char *path))
{
    liar = denies;
}

static bool
is_denied(enum memory_call call, const struct memory_object *object)
{
    return object && liar && liar(call, object->path);
}

void
memory_set_full(bool full)
{
    is_full = full;
}

void
memory_set_durable(bool durable)
{
    is_durable = durable;
}

bool
target_is_durable(const struct target *)
{
    return is_durable;
}

void
memory_crash_after(int changes)
{
    changes_left = changes;
}

struct memory_object *
memory_object(size_t index)
{
    return index < count ? &objects[index] : NULL;
}

void
memory_clear(void)
{
    while (count)
        free(objects[--count].data);
}

static int
fail(struct target_error *why, int error, const char *path)
{
    snprintf(why->text, sizeof why->text, "%.600s: %s", path, strerror(-error));
    return error;
}

static struct memory_object *
find(const struct target *target, const char *path)
{
    size_t length = strlen(target->url) + 1;
    for (size_t i = 0; i < count; i++)
        if (!strncmp(objects[i].path, target->url, length - 1) &&
            !strcmp(objects[i].path + length, path))
            return &objects[i];
    return NULL;
}

static struct memory_object *
create(const struct target *target, const char *path)
{
    struct memory_object *object = find(target, path);
    if (object)
        return object;
    assert(count < OBJECTS_MAX);
    object = &objects[count++];
    *object = (struct memory_object){ .size = 0 };
    snprintf(object->path, sizeof object->path, "%s/%.600s", target->url, path);
    return object;
}

static int
open_object(struct target *target, const char *path, struct memory_object **ret_object,
            struct target_error *why)
{
    *ret_object = changes_left ? find(target, path) : NULL;
    return *ret_object ? 0 : fail(why, changes_left ? -ENOENT : -ENOTCONN, path);
}

int
target_open(const char *url, const struct target_options *options, struct target **ret_target,
            struct target_error *why)
{
    (void)options;
    *ret_target = malloc(sizeof **ret_target);
    if (!*ret_target)
        return fail(why, -ENOMEM, url);
    snprintf((*ret_target)->url, sizeof(*ret_target)->url, "%s", url);
    return 0;
}

void
target_close(struct target *target)
{
    free(target);
}

const char *
target_name(const struct target *target)
{
    return target->url;
}

int
target_put(struct target *target, const char *path, const void *data, size_t size,
           struct target_error *why)
{
    struct memory_object *parent;
    char other[TARGET_PATH_MAX];
    snprintf(other, sizeof other, "%.*s", (int)(strrchr(path, '/') - path), path);
    int error = open_object(target, other, &parent, why);
    if (error)
        return error;
    if (is_full && size)
        return fail(why, -ENOSPC, path);
    changes_left -= changes_left > 0;
    /* The last change before a crash is torn or complete, depending on its size. */
    bool torn = !changes_left && size % 2;
    snprintf(other, sizeof other, "%s%s", path, torn ? TARGET_PARTIAL_SUFFIX : "");
    struct memory_object *object = create(target, other);
    free(object->data);
    object->data = malloc(size + 1);
    assert(object->data);
    memcpy(object->data, data, size);
    object->size = size;
    return changes_left ? 0 : fail(why, -ENOTCONN, path);
}

int
target_get(struct target *target, const char *path, uint64_t offset, void *data, size_t size,
           struct target_error *why)
{
    struct memory_object *object;
    int error = open_object(target, path, &object, why);
    if (!object)
        return error;
    if (offset + size > object->size)
        return fail(why, -ENODATA, path);
    object->reads++;
    memcpy(data, object->data + offset, size);
    return 0;
}

int
target_size(struct target *target, const char *path, uint64_t *ret_size, struct target_error *why)
{
    struct memory_object *object;
    int error = open_object(target, path, &object, why);
    *ret_size = object ? object->size : 0;
    return is_denied(MEMORY_READ, object) ? fail(why, -ENOENT, path) : error;
}

int
target_get_all(struct target *target, const char *path, size_t max, void **ret_data,
               size_t *ret_size, struct target_error *why)
{
    uint64_t size;
    int error = target_size(target, path, &size, why);
    if (error || size > max)
        return error ? error : fail(why, -EFBIG, path);
    *ret_data = calloc(1, size + 1);
    *ret_size = size;
    assert(*ret_data);
    return target_get(target, path, 0, *ret_data, size, why);
}

static int
compare_entries(const void *a, const void *b)
{
    return strcmp(((const struct target_entry *)a)->name, ((const struct target_entry *)b)->name);
}

int
target_list(struct target *target, const char *path, struct target_listing *ret_listing,
            struct target_error *why)
{
    struct memory_object *directory;
    char prefix[2 * TARGET_PATH_MAX];
    int error = path[0] ? open_object(target, path, &directory, why) : 0;
    if (error)
        return error;
    size_t length = (size_t)snprintf(prefix, sizeof prefix, "%s/%s%s", target->url, path,
                                     path[0] ? "/" : "");
    *ret_listing = (struct target_listing){ calloc(count + 1, sizeof(struct target_entry)), 0 };
    assert(ret_listing->entries);
    for (const struct memory_object *object = objects; object < objects + count; object++)
        if (!strncmp(object->path, prefix, length) && !strchr(object->path + length, '/') &&
            !is_denied(MEMORY_LIST, object))
            ret_listing->entries[ret_listing->count++] = (struct target_entry){
                strdup(object->path + length), object->is_directory, object->size
            };
    qsort(ret_listing->entries, ret_listing->count, sizeof(struct target_entry), compare_entries);
    return 0;
}

void
target_listing_free(struct target_listing *listing)
{
    for (size_t i = 0; i < listing->count; i++)
        free(listing->entries[i].name);
    free(listing->entries);
}

int
target_remove(struct target *target, const char *path, struct target_error *why)
{
    struct memory_object *object;
    int error = open_object(target, path, &object, why);
    if (!object)
        return error;
    if (is_denied(MEMORY_REMOVE, object))
        return fail(why, -ENOENT, path);
    changes_left -= changes_left > 0;
    free(object->data);
    memmove(object, &objects[--count], sizeof *object);
    return 0;
}

int
target_mkdir(struct target *target, const char *path, struct target_error *why)
{
    char parent[TARGET_PATH_MAX];
    if (!changes_left)
        return fail(why, -ENOTCONN, path);
    snprintf(parent, sizeof parent, "%s/", path);
    for (char *slash; (slash = strrchr(parent, '/'));) {
        *slash = '\0';
        create(target, parent)->is_directory = true;
    }
    return 0;
}

int
target_lock(struct target *target, const char *path, struct target_error *why)
{
    return find(target, path) ? fail(why, -EEXIST, path) : target_mkdir(target, path, why);
}

int
target_rmdir(struct target *target, const char *path, struct target_error *why)
{
    struct target_listing listing;
    bool (*saved)(enum memory_call, const char *) = liar;
    liar = NULL;
    int error = target_list(target, path, &listing, why);
    liar = saved;
    if (error)
        return error;
    bool empty = listing.count == 0;
    target_listing_free(&listing);
    return empty ? target_remove(target, path, why) : fail(why, -ENOTEMPTY, path);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/volume_name.h"

#include <string.h>

const char *
volume_name_tag(const char *name, bool *ret_is_uuid)
{
    size_t length = strcspn(name, "=:");
    *ret_is_uuid = length == strlen("uuid") && strncasecmp(name, "uuid", length) == 0;
    bool is_label = length == strlen("label") && strncasecmp(name, "label", length) == 0;
    return name[length] && (*ret_is_uuid || is_label) ? name + length + 1 : NULL;
}

/* Skips slashes, and components that are ".". */
static const char *
next_component(const char *path)
{
    while (*path == '/' || (*path == '.' && (path[1] == '/' || !path[1])))
        path++;
    return path;
}

/* Compares text only, as the path may be another host's. */
static bool
is_same_path(const char *one, const char *other)
{
    if (*one != '/' || *other != '/')
        return strcmp(one, other) == 0;

    for (size_t length = 1; length; one += length, other += length) {
        one = next_component(one);
        other = next_component(other);
        length = strcspn(one, "/");
        if (length != strcspn(other, "/") || memcmp(one, other, length) != 0)
            return false;
    }
    return true;
}

enum volume_fit
volume_name_fit(const char *name, const char *uuid, const char *label, const char *mount_point)
{
    bool is_uuid = false;
    const char *tag = name ? volume_name_tag(name, &is_uuid) : NULL;
    const char *text = tag ? tag : name;
    if (!text || !*text)
        return VOLUME_FIT_NONE;

    /* A name without a tag may be any of the three. */
    bool may_be_uuid = !tag || is_uuid;
    bool may_be_label = !tag || !is_uuid;
    if (uuid && may_be_uuid && strcasecmp(text, uuid) == 0)
        return VOLUME_FIT_UNIQUE;
    if (mount_point && !tag && is_same_path(text, mount_point))
        return VOLUME_FIT_UNIQUE;
    if (label && may_be_label && strcmp(text, label) == 0)
        return VOLUME_FIT_LABEL;
    return VOLUME_FIT_NONE;
}

enum volume_fit
volume_name_fit_json(const char *name, const char *uuid, const json_t *volume)
{
    return volume_name_fit(name, uuid ? uuid : json_string_value(json_object_get(volume, "uuid")),
                           json_string_value(json_object_get(volume, "label")),
                           json_string_value(json_object_get(volume, "mount_point")));
}

json_t *
volume_name_find(const char *name, const json_t *volumes)
{
    enum volume_fit best = VOLUME_FIT_NONE;
    json_t *volume, *found = NULL;
    size_t i;

    json_array_foreach(volumes, i, volume) {
        enum volume_fit fit = volume_name_fit_json(name, NULL, volume);
        if (fit > best) {
            best = fit;
            found = volume;
        }
    }
    return found;
}

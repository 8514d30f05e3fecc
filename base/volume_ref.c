/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/volume_ref.h"

#include "base/table.h"
#include "base/text.h"
#include "base/volume_name.h"

const struct volume_ref *
volume_refs_find(const struct volume_refs *refs, const char *name)
{
    enum volume_fit best = VOLUME_FIT_NONE;
    const struct volume_ref *found = NULL;

    for (size_t i = 0; i < refs->count; i++) {
        const struct volume_ref *volume = &refs->items[i];
        enum volume_fit fit = volume_name_fit(name, volume->uuid, volume->label,
                                              volume->mount_point);
        if (fit > best) {
            best = fit;
            found = volume;
        }
    }
    return found;
}

const char *
volume_ref_title(const struct volume_ref *ref)
{
    return text_or_dash(ref ? ref->label : NULL);
}

json_t *
volume_refs_encode(const struct volume_refs *refs)
{
    json_t *array = json_array();
    volume_refs_foreach(*refs, ref)
        json_array_append_new(array,
                              json_pack("{s:s, s:s, s:s, s:s, s:s, s:I}", "label", ref->label,
                                        "uuid", ref->uuid, "zone", ref->zone, "mount_point",
                                        ref->mount_point, "socket", ref->socket, "total_bytes",
                                        (json_int_t)ref->total_bytes));
    return array;
}

struct volume_refs
volume_refs_decode(const json_t *array)
{
    struct volume_refs refs = { .items = calloc(json_array_size(array) + 1, sizeof *refs.items) };
    if (!refs.items)
        return refs;

    for (; refs.count < json_array_size(array); refs.count++) {
        const json_t *item = json_array_get(array, refs.count);
        struct volume_ref *ref = &refs.items[refs.count];
        text_copy(ref->label, json_str(item, "label"));
        text_copy(ref->uuid, json_str(item, "uuid"));
        text_copy(ref->zone, json_str(item, "zone"));
        text_copy(ref->mount_point, json_str(item, "mount_point"));
        text_copy(ref->socket, json_str(item, "socket"));
        ref->total_bytes = (uint64_t)json_number(item, "total_bytes");
    }
    return refs;
}

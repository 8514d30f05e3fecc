/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/volume_ref.h"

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

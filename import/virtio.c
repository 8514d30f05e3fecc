/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/virtio.h"

#include "base/scope.h"
#include "hypervisor/files/guest_snapshot.h"
#include "import/child.h"
#include "import/paths.h"
#include "import/plan.h"
#include "import/v2v.h"

#include <errno.h>
#include <string.h>

/* Also gives each of 'disks' its new file name. */
static int
take_snapshot(const struct staged_guest *guest, json_t *disks)
{
    json_auto_t *files = json_array();
    for (size_t n = 0; n < json_array_size(disks); n++) {
        json_array_append_new(files, json_sprintf(PLAN_DISK_FILE, n));
        json_object_set(json_array_get(disks, n), "file", json_array_get(files, n));
    }
    int error = staged_snapshot(guest, VIRTIO_SNAPSHOT, json_array_size(disks));
    if (error)
        return error;
    const struct guest_snapshot snapshot = { .name = VIRTIO_SNAPSHOT, .folder = guest->folder };
    error = guest_snapshot_save(&snapshot, files);
    return error ? WHY(&guest->job->why, error, "cannot save guest.conf: %s", bot_strerror(error))
                 : 0;
}

int
virtio_prepare(const struct staged_guest *guest, json_t *machine, bool *ret_has_virtio_net)
{
    json_auto_t *disks = json_deep_copy(json_object_get(machine, "disks")), *result = NULL;
    json_auto_t *paths = json_array();
    char path[PATH_MAX];
    size_t i;
    const json_t *item;
    int error = take_snapshot(guest, disks);
    if (error)
        return error;
    json_array_foreach(disks, i, item)
        json_array_append_new(paths,
                              json_string(paths_join(guest->folder, json_str(item, "file"), path)));
    json_auto_t *args = json_pack("{s:s, s:s, s:O}", "folder", guest->folder, "firmware",
                                  json_str(machine, "firmware"), "disks", disks);
    error = child_call(guest->job, &(struct jail){ .appliance_disks = paths }, v2v_convert, args,
                       &result);
    json_array_foreach(json_object_get(result, "warnings"), i, item)
        if (json_is_string(item))
            machine_note(machine, "virt-v2v: %s", json_string_value(item));
    *ret_has_virtio_net = json_flag(result, "virtio_net");
    return error;
}

int
virtio_undo(const struct staged_guest *guest)
{
    int error = staged_drop_snapshot(guest, VIRTIO_SNAPSHOT, true);
    if (error)
        return error;

    guest_snapshot_forget(
        &(struct guest_snapshot){ .name = VIRTIO_SNAPSHOT, .folder = guest->folder });
    return 0;
}

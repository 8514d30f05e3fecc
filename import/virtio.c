/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/virtio.h"

#include "base/rpc.h"
#include "base/scope.h"
#include "hypervisor/files/guest_snapshot.h"
#include "import/child.h"
#include "import/paths.h"
#include "import/plan.h"
#include "import/v2v.h"

#include <errno.h>
#include <string.h>

static json_t *
path_on_volume(const struct virtio_guest *guest, size_t n)
{
    return json_sprintf("%s/" PLAN_DISK_FILE, guest->folder + strlen(guest->volume) + 1, n);
}

/* 'files' is a path or a list of paths, and is taken over. */
static int
call_volume(const struct virtio_guest *guest, const char *call, json_t *files)
{
    struct why *why = &guest->job->why;
    struct rpc_client *client = NULL;
    json_auto_t *result = NULL;
    json_auto_t *args = json_pack("{s:o, s:s}", json_is_array(files) ? "paths" : "path", files,
                                  "snapshot", VIRTIO_SNAPSHOT);
    int error = rpc_client_open(guest->job->args.socket, &client);
    if (error)
        return WHY(why, -ENOTCONN, "the volume does not respond: %s", bot_strerror(error));
    error = rpc_client_call(client, call, json_incref(args), 0, NULL, &result);
    if (error)
        why_set(why, "snapshot " VIRTIO_SNAPSHOT ": %s", rpc_client_message(client));
    rpc_client_close(client);
    return error;
}

/* Also gives each of 'disks' its new file name. */
static int
take_snapshot(const struct virtio_guest *guest, json_t *disks)
{
    json_auto_t *files = json_array();
    json_t *paths = json_array();
    for (size_t n = 0; n < json_array_size(disks); n++) {
        json_array_append_new(files, json_sprintf(PLAN_DISK_FILE, n));
        json_array_append_new(paths, path_on_volume(guest, n));
        json_object_set(json_array_get(disks, n), "file", json_array_get(files, n));
    }
    int error = call_volume(guest, "snapshot.create", paths);
    if (error)
        return error;
    const struct guest_snapshot snapshot = { .name = VIRTIO_SNAPSHOT, .folder = guest->folder };
    error = guest_snapshot_save(&snapshot, files);
    return error ? WHY(&guest->job->why, error, "cannot save guest.conf: %s", bot_strerror(error))
                 : 0;
}

int
virtio_prepare(const struct virtio_guest *guest, json_t *machine, bool *ret_has_virtio_net)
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
virtio_undo(const struct virtio_guest *guest)
{
    for (size_t n = 0; n < GUEST_DISKS_MAX; n++) {
        int error = call_volume(guest, "snapshot.rollback", path_on_volume(guest, n));
        if (!error)
            error = call_volume(guest, "snapshot.delete", path_on_volume(guest, n));
        if (error && error != -ENOENT)
            return error;
    }
    guest_snapshot_forget(
        &(struct guest_snapshot){ .name = VIRTIO_SNAPSHOT, .folder = guest->folder });
    return 0;
}

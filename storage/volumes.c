/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "storage/volumes.h"

#include "base/scope.h"
#include "base/table.h"
#include "base/volume_name.h"
#include "cluster/host.h"
#include "storage/calls.h"
#include "storage/scrub_tally.h"

#include <errno.h>
#include <glob.h>
#include <string.h>

static void
add_status(struct storage_op *op, const char *socket, json_t *volumes)
{
    json_t *status;
    int error = storage_ask(op, socket, "volume.status", NULL, STORAGE_STATUS_MS, &status);
    if (!error) {
        json_object_set_new(status, "socket", rpc_json_text(socket));
        json_array_append_new(volumes, status);
    } else if (error == -ECANCELED) {
        if (!op->error)
            storage_fail(op, error, "cancelled");
    } else if (error != -ENOENT && error != -ECONNREFUSED) {
        storage_warn(op,
                     "the daemon of a volume does not respond on %s (%s): the state of that "
                     "volume is unknown",
                     socket, bot_strerror(error));
        op->unresponsive = true;
    }
}

json_t *
storage_volumes(struct storage_op *op)
{
    char pattern[HOST_PATH_SIZE + 32];
    glob_t found = { 0 };
    json_t *volumes = json_array();
    host_path(op->run_dir, "volume-*.sock", pattern, sizeof pattern);
    if (glob(pattern, 0, NULL, &found) == 0)
        for (size_t i = 0; i < found.gl_pathc; i++)
            add_status(op, found.gl_pathv[i], volumes);
    globfree(&found);
    return volumes;
}

bool
storage_volume_is(const json_t *volume, const char *name)
{
    const char *untagged = volume_name_tag(name, &(bool){ false });
    return volume_name_fit_json(name, NULL, volume) ||
           volume_name_fit(untagged, json_str(volume, "uuid"), json_str(volume, "label"), NULL);
}

bool
storage_volume_is_lost(const json_t *volume)
{
    return json_is_object(json_object_get(volume, "lost"));
}

bool
storage_volume_has_pr(const json_t *volume)
{
    return json_says(volume, "fence", "pr");
}

static json_t *
pick(struct storage_op *op, const json_t *volumes, const char *name)
{
    json_t *volume, *found = NULL;
    size_t i;
    json_array_foreach(volumes, i, volume) {
        if (!storage_volume_is(volume, name))
            continue;
        if (found) {
            storage_fail(op, BOT_EREFUSED,
                         "the volumes mounted on %s and on %s are both called %s: specify the "
                         "mount point",
                         json_text(found, "mount_point"), json_text(volume, "mount_point"), name);
            return NULL;
        }
        found = volume;
    }
    if (!found)
        storage_fail(op, -ENOENT, "no volume %s is mounted on this host%s", name,
                     op->unresponsive ? ", unless it is the one that does not respond" : "");
    return json_incref(found);
}

json_t *
storage_volume(struct storage_op *op, const json_t *args)
{
    json_t *volumes = storage_volumes(op);
    json_t *volume = op->error == -ECANCELED ? NULL : pick(op, volumes, json_str(args, "volume"));
    json_decref(volumes);
    op->unresponsive = false; /* the others do not matter */
    return volume;
}

json_t *
storage_select(struct storage_op *op, const json_t *args)
{
    if (!rpc_args_text(args, "volume"))
        return storage_volumes(op);
    json_t *volume = storage_volume(op, args);
    return volume ? json_pack("[o]", volume) : NULL;
}

int
storage_volume_ask(struct storage_op *op, const json_t *volume, const char *verb, json_t *args,
                   uint64_t timeout_ms, json_t **ret_result)
{
    return storage_ask(op, json_str(volume, "socket"), verb, args, timeout_ms, ret_result);
}

void
storage_fail_unresponsive(struct storage_op *op)
{
    if (op->unresponsive)
        storage_fail(op, -ETIMEDOUT, "not every mounted volume responded");
    op->unresponsive = false;
}

int
storage_collect(struct storage_op *op, json_t *entries, json_t **ret_result)
{
    if (op->error && !json_array_size(entries))
        json_decref(entries);
    else
        *ret_result = json_pack("{s:o}", "volumes", entries);
    return op->error;
}

int
storage_volume_list(struct storage_op *op, const json_t *args, json_t **ret_result)
{
    (void)args;
    return storage_collect(op, storage_volumes(op), ret_result);
}

/* A host that has missed a heartbeat may be dead, and hold any lock until it is recovered. */
static bool
all_hosts_beat(const json_t *volume)
{
    const json_t *slot;
    size_t i;

    json_array_foreach(json_object_get(volume, "slots"), i, slot) {
        bool is_late = json_number(slot, "beat_age_ms") >
                       3 * json_number(volume, "beat_interval_ms");
        if (!json_says(slot, "state", "free") && (is_late || !json_says(slot, "state", "active")))
            return false;
    }
    return true;
}

/* It is left out while reading the root directory could take long. */
static void
add_guest_data(struct storage_op *op, json_t *volume)
{
    json_auto_t *answer = NULL;
    struct scrub_tally tally;
    if (storage_volume_is_lost(volume) || json_flag(volume, "suspended") ||
        !all_hosts_beat(volume) ||
        storage_volume_ask(op, volume, "volume.scrub_tally", NULL, STORAGE_STATUS_MS, &answer))
        return;

    bool is_noted = scrub_tally_parse(json_str(answer, "tally"), &tally);
    json_object_set_new(volume, "guest_data", is_noted ? scrub_tally_encode(&tally) : json_null());
}

int
storage_volume_show(struct storage_op *op, const json_t *args, json_t **ret_result)
{
    json_t *volume = storage_volume(op, args), *answer;
    if (!volume)
        return op->error;
    *ret_result = volume;
    add_guest_data(op, volume);
    if (!storage_volume_has_pr(volume) || json_flag(volume, "read_only") ||
        storage_volume_is_lost(volume))
        return 0;
    if (storage_volume_ask(op, volume, "volume.registrations", NULL, STORAGE_STATUS_MS, &answer))
        storage_warn(op, "cannot read the registrations at the array: %s", op->reply);
    else
        json_object_set_new(volume, "registrations", answer);
    return 0;
}

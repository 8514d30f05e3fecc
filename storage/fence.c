/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * host.fence: fences a host from the volumes that are mounted here.
 *
 * Without "force" the lock layer must consider the host dead.  With it, a host with an active
 * heartbeat is fenced too, where the array blocks its writes.
 */
#include "storage/calls.h"

#include "base/table.h"
#include "storage/slots.h"
#include "storage/volumes.h"

#include <errno.h>
#include <string.h>

struct fencing {
    struct storage_op *op;
    const json_t *args;
    const char *host;
    bool force;
    json_t *plan;   /* the slots that were checked */
    json_t *labels; /* the volumes that are done */
    json_t *marked; /* by volume UUID: whether the fence mark was written */
};

static bool
is_target(const struct fencing *fencing, const json_t *slot)
{
    const char *known_uuid = rpc_args_text(fencing->args, "host_uuid");
    return !json_says(slot, "state", "free") &&
           (json_says(slot, "host", fencing->host) || json_says(slot, "host_uuid", fencing->host) ||
            (known_uuid && json_says(slot, "host_uuid", known_uuid)));
}

/* Whether the host was on 'volume' at the dry run.  It may have been recovered since. */
static bool
was_planned(const struct fencing *fencing, const json_t *volume)
{
    const char *uuid = json_str(volume, "uuid");
    const json_t *item;
    size_t i;
    json_array_foreach(json_object_get(fencing->args, "plan"), i, item)
        if (*uuid && json_is_string(item) && !strncmp(json_string_value(item), uuid, strlen(uuid)))
            return true;
    return false;
}

static int
check_alive(const struct fencing *fencing, const json_t *volume, const json_t *slot)
{
    const char *label = json_text(volume, "label");
    char age[32];
    if (!json_says(slot, "state", "active") || !storage_slot_has_heartbeat(volume, slot))
        return 0;
    text_duration((unsigned long long)json_number(slot, "beat_age_ms"), age, sizeof age);
    if (!fencing->force)
        return storage_fail(fencing->op, BOT_EREFUSED,
                            "host %s is alive: its last heartbeat on volume %s was %s ago. With "
                            "--force it is fenced anyway, and its guests there are killed and "
                            "restarted elsewhere",
                            fencing->host, label, age);
    if (!storage_volume_has_pr(volume))
        return storage_fail(fencing->op, BOT_EREFUSED,
                            "host %s is alive (heartbeat %s ago) and volume %s is fenced by time: "
                            "nothing would keep it from writing. Power that host off",
                            fencing->host, age, label);
    return 0;
}

static int
check_slot(const struct fencing *fencing, const json_t *volume, const json_t *slot)
{
    const char *label = json_text(volume, "label");
    char id[STORAGE_SLOT_ID_SIZE];
    if (json_flag(slot, "mine"))
        return storage_fail(fencing->op, BOT_EREFUSED,
                            "%s is this host: it cannot fence itself; unmount %s, or fence it "
                            "from another host",
                            fencing->host, json_text(volume, "mount_point"));
    if (storage_volume_is_lost(volume))
        return storage_fail(fencing->op, BOT_EREFUSED,
                            "this host has lost volume %s itself (%s): fence from another host",
                            label, json_text(json_object_get(volume, "lost"), "why"));
    if (!storage_is_planned(fencing->args, storage_slot_id(volume, slot, id)))
        return storage_fail(fencing->op, BOT_EREFUSED,
                            "not fenced: host %s has mounted volume %s since the confirmation",
                            fencing->host, label);
    json_array_append_new(fencing->plan, json_string(id));
    return check_alive(fencing, volume, slot);
}

static int
fence_slot(const struct fencing *fencing, const json_t *volume, const json_t *slot)
{
    const char *label = json_text(volume, "label");
    json_auto_t *forced = NULL;
    bool force = fencing->force && storage_volume_has_pr(volume);
    int error = storage_slot_recover(fencing->op, volume, slot, force ? &forced : NULL);
    json_object_set_new(fencing->marked, json_str(volume, "uuid"),
                        json_boolean(json_flag(forced, "marked")));
    if (error == BOT_EREFUSED)
        return storage_fail(fencing->op, error,
                            "volume %s: host %s is not known to be dead: that takes %lld ms "
                            "without a heartbeat, or %lld ms if it is also unreachable on the "
                            "network. Wait, or use --force",
                            label, fencing->host, storage_dead_after_ms(volume),
                            json_number(volume, "suspect_ms"));
    if (error == -ETIMEDOUT)
        return storage_fail(fencing->op, BOT_EUNKNOWN,
                            "volume %s: the recovery of host %s is still in progress; see "
                            "`botella volume show %s`",
                            label, fencing->host, label);
    if (error)
        return storage_fail(fencing->op, error, "volume %s: host %s cannot be fenced: %s", label,
                            fencing->host, bot_strerror(error));
    return 0;
}

/* Applies 'step' to each slot of the host until it fails, and lists the volumes that are done. */
static int
for_each_slot(const struct fencing *fencing, const json_t *volumes,
              int (*step)(const struct fencing *, const json_t *volume, const json_t *slot))
{
    const json_t *volume, *slot;
    size_t i, j;
    json_array_clear(fencing->labels);
    json_array_foreach(volumes, i, volume) {
        bool affected = was_planned(fencing, volume);
        json_array_foreach(json_object_get(volume, "slots"), j, slot) {
            if (!is_target(fencing, slot))
                continue;
            int error = step(fencing, volume, slot);
            if (error)
                return error;
            affected = true;
        }
        if (affected)
            json_array_append(fencing->labels, json_object_get(volume, "label"));
    }
    return 0;
}

static void
warn_of_rejoin(const struct fencing *fencing, const json_t *volumes)
{
    const json_t *volume;
    size_t i;
    json_array_foreach(volumes, i, volume) {
        const json_t *marked = json_object_get(fencing->marked, json_str(volume, "uuid"));
        if (marked ? json_is_false(marked) : was_planned(fencing, volume))
            storage_warn(fencing->op,
                         "volume %s: %s, so a standalone mount on host %s may rejoin "
                         "automatically. To keep it out, unmount it there or power that host off",
                         json_text(volume, "label"),
                         marked ? "the fence was not recorded" : "the host was already recovered",
                         fencing->host);
    }
}

/* Everything that can be refused is checked before anything is done. */
static int
fence(const struct fencing *fencing, const json_t *volumes, json_t *result)
{
    char done[600];
    int error = for_each_slot(fencing, volumes, check_slot);
    if (error)
        return error;
    if (!json_array_size(fencing->labels))
        return storage_fail(fencing->op, -ENOENT,
                            "host %s has none of the volumes mounted that are mounted here",
                            fencing->host);
    if (json_flag(fencing->args, "dry_run")) {
        json_object_set(result, "plan", fencing->plan);
        return 0;
    }
    error = for_each_slot(fencing, volumes, fence_slot);
    if (!error && fencing->force)
        warn_of_rejoin(fencing, volumes);
    if (error && json_array_size(fencing->labels))
        storage_warn(fencing->op, "host %s is fenced only from %s", fencing->host,
                     json_list(result, "volumes", done, sizeof done));
    return error;
}

int
storage_host_fence(struct storage_op *op, const json_t *args, json_t **ret_result)
{
    const struct fencing fencing = {
        .op = op,
        .args = args,
        .host = json_str(args, "host"),
        .force = json_flag(args, "force"),
        .plan = json_array(),
        .labels = json_array(),
        .marked = json_object(),
    };
    json_t *volumes = storage_volumes(op);
    json_t *result = json_pack("{s:s, s:O, s:b}", "host", fencing.host, "volumes", fencing.labels,
                               "dry_run", json_flag(args, "dry_run"));
    int error = op->error ? op->error : fence(&fencing, volumes, result);
    if (!error)
        *ret_result = json_incref(result);
    json_decref(result);
    json_decref(volumes);
    json_decref(fencing.labels);
    json_decref(fencing.marked);
    json_decref(fencing.plan);
    return error;
}

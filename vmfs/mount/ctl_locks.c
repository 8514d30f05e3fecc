/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Calls of the control socket about locks and registrations: who has what, since when. */
#include "vmfs/mount/ctl.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "lock/idle.h"
#include "vmfs/inode/inode.h"
#include "vmfs/meta/vlock.h"
#include "vmfs/volume/fence_mark.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *
kind_name(enum lock_kind kind)
{
    switch (kind) {
    case LOCK_KIND_VOLUME: return "volume";
    case LOCK_KIND_GROUP: return "group";
    case LOCK_KIND_INODE: return "file";
    case LOCK_KIND_TEST: return "test";
    }
    return "unknown";
}

/* --- lock.list ------------------------------------------------------------------------------------------------------------ */

static json_t *
json_info(const struct vmfs_lock_info *info)
{
    json_t *json = json_pack("{s:I, s:s, s:b, s:b, s:I, s:b}", "address", (json_int_t)info->address, "kind",
                             kind_name(info->kind), "held", info->held, "pinned", info->pinned, "users",
                             (json_int_t)info->users, "wanted", info->wanted);
    json_object_set_new(json, "held_ms", info->held_ms ? json_integer((json_int_t)info->held_ms) : json_null());
    json_object_set_new(json, "wanted_ms", info->wanted_ms ? json_integer((json_int_t)info->wanted_ms) : json_null());
    json_object_set_new(json, "root", info->root ? json_integer((json_int_t)info->root) : json_null());
    return json;
}

static int
by_address(const void *a, const void *b)
{
    uint64_t x = ((const struct vmfs_lock_info *)a)->address, y = ((const struct vmfs_lock_info *)b)->address;
    return (x > y) - (x < y);
}

int
vmfs_ctl_lock_list(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    CLEANUP_FREE struct vmfs_lock_info *infos = NULL;
    bool all = json_is_true(json_object_get(args, "all"));
    unsigned count;
    int err = vmfs_locks_list(vol, &infos, &count);
    if (err)
        return err;
    qsort(infos, count, sizeof *infos, by_address);
    json_t *list = json_array();
    for (unsigned i = 0; i < count; i++)
        if (all || infos[i].held || infos[i].users)
            json_array_append_new(list, json_info(&infos[i]));
    *ret_result = list;
    return 0;
}

/* --- lock.show -------------------------------------------------------------------------------------------------------------- */

/* Which record is meant: 'address', or the file at 'path' (from the volume's root). */
static int
find_address(struct vmfs_volume *vol, const json_t *args, uint64_t *ret_address)
{
    const json_t *address = json_object_get(args, "address");
    const char *path = rpc_args_text(args, "path");
    struct vmfs_inode *inode;
    if (json_is_integer(address)) {
        *ret_address = (uint64_t)json_integer_value(address);
        return json_integer_value(address) < (json_int_t)VMFS_VOLUME_OFFSET || *ret_address % LOCK_PLACE_BYTES ||
               *ret_address > vol->super.size_bytes - LOCK_PLACE_BYTES ? -EINVAL : 0;
    }
    while (path && *path == '/')
        path++;
    if (!path)
        return -EINVAL;
    int err = *path ? vmfs_walk(vol, path, &inode) : vmfs_inode_get(vol, vmfs_root(vol), 0, &inode);
    if (err)
        return err;
    *ret_address = vmfs_inode_number(inode) * LOCK_PLACE_BYTES;
    vmfs_inode_put(inode);
    return 0;
}

/* A life, and how its slot is now. */
static json_t *
json_holder(struct lockspace *ls, struct lock_host host)
{
    CLEANUP_FREE struct lock_slot_info *slots = calloc(LOCK_SLOTS_MAX, sizeof *slots);
    int count = slots ? lockspace_slots(ls, slots, LOCK_SLOTS_MAX) : 0;
    if (host.slot >= count)
        return json_null();
    json_t *json = vmfs_json_slot(&slots[host.slot], host.slot);
    bool same = slots[host.slot].generation == host.generation;
    if (!same) {            /* another life: its name and beats say nothing of this one */
        json_decref(json);
        json = json_pack("{s:i}", "slot", (int)host.slot);
    }
    json_object_set_new(json, "generation", json_integer(host.generation));
    json_object_set_new(json, "alive", json_boolean(lockspace_is_alive(ls, host)));
    json_object_set_new(json, "gone", json_boolean(!same));
    return json;
}

static json_t *
json_record(struct lockspace *ls, const struct lock_record *record)
{
    json_t *sharers = json_array();
    for (unsigned i = 0; i < record->sharer_count; i++)
        json_array_append_new(sharers, json_holder(ls, record->sharers[i]));
    json_t *json = json_pack("{s:I, s:s, s:s, s:s, s:I, s:I, s:o}", "address", (json_int_t)record->address, "kind",
                             kind_name(record->kind), "mode", lock_mode_name(record->mode), "phase",
                             lock_phase_name(record->phase), "sequence", (json_int_t)record->sequence, "parent",
                             (json_int_t)record->parent, "sharers", sharers);
    json_object_set_new(json, "owner", record->mode == LOCK_EXCLUSIVE ? json_holder(ls, record->owner) : json_null());
    json_object_set_new(json, "other", record->other.slot != LOCK_SLOT_NONE ? json_holder(ls, record->other) : json_null());
    return json;
}

int
vmfs_ctl_lock_show(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    struct lockspace *ls = vmfs_lockspace(vol);
    struct lock_record record;
    uint64_t address, asked;
    int err = ls ? find_address(vol, args, &address) : -EROFS;
    asked = address;
    if (!err)
        err = lockspace_read(ls, address, &record);
    /* A guest's disk belongs to whoever holds the guest. */
    if (!err && record.parent)
        err = lockspace_read(ls, record.parent, &record);
    if (err)
        return err;
    *ret_result = json_record(ls, &record);
    json_object_set_new(*ret_result, "asked", json_integer((json_int_t)asked));
    return 0;
}

/* --- registrations ------------------------------------------------------------------------------------------------------------ */

static json_t *
json_key(uint64_t key)
{
    char text[24];
    snprintf(text, sizeof text, "%016llx", (unsigned long long)key);
    return json_string(text);
}

static json_t *
json_registration(struct lockspace *ls, const struct lock_registration *item)
{
    CLEANUP_FREE struct lock_slot_info *slots = calloc(LOCK_SLOTS_MAX, sizeof *slots);
    int count = slots ? lockspace_slots(ls, slots, LOCK_SLOTS_MAX) : 0;
    json_t *json = json_pack("{s:o, s:i, s:b, s:b, s:b, s:o}", "key", json_key(item->key), "paths", (int)item->paths, "in_use", item->in_use, "joins",
                             item->passes, "keeps", item->keeps, "slot", item->slot < 0 ? json_null() : json_integer(item->slot));
    if (item->in_use && item->slot >= 0 && item->slot < count)
        json_object_set_new(json, "host", rpc_json_text(slots[item->slot].host_name));
    return json;
}

int
vmfs_ctl_registrations(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    struct lockspace *ls = vmfs_lockspace(vol);
    CLEANUP_FREE struct lock_registrations *all = calloc(1, sizeof *all);
    (void)args;
    int err = !all ? -ENOMEM : ls ? lockspace_registrations(ls, all) : -EROFS;
    if (err)
        return err;
    json_t *list = json_array();
    for (unsigned i = 0; i < all->count; i++)
        json_array_append_new(list, json_registration(ls, &all->items[i]));
    *ret_result = json_pack("{s:b, s:i, s:o, s:b, s:o}", "reserved", all->held, "type", (int)all->type, "holder",
                            all->holder ? json_key(all->holder) : json_null(), "more", all->more, "keys", list);
    return 0;
}

int
vmfs_ctl_forget_key(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    struct lockspace *ls = vmfs_lockspace(vol);
    const char *text = rpc_args_text(args, "key");
    char *end;
    (void)ret_result;
    unsigned long long key = text && *text ? strtoull(text, &end, 16) : 0;
    if (!key || *end)
        return -EINVAL;
    return ls ? lockspace_forget_key(ls, key) : -EROFS;
}

/* Before the fence, so that the host finds the mark.  A failure must not prevent the fence. */
static bool
mark_fenced(struct vmfs_volume *vol, struct lock_host host)
{
    struct lock_slot_info slots[LOCK_SLOTS_MAX];
    const struct lock_slot_info *info = &slots[host.slot];
    if (vol->super.fence != LOCK_FENCE_PR || host.slot >= lockspace_slots(vol->ls, slots, LOCK_SLOTS_MAX) || info->mine ||
        info->state == LOCK_SLOT_FREE || info->generation != host.generation)
        return false;
    int err = fence_mark_write(vol, host);
    if (err)
        log_warn("host %s may rejoin automatically: its fence cannot be recorded: %s", info->host_name, bot_strerror(err));
    return !err;
}

int
vmfs_ctl_force(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    struct lockspace *ls = vmfs_lockspace(vol);
    const json_t *slot = json_object_get(args, "slot"), *generation = json_object_get(args, "generation");
    if (!json_is_integer(slot) || !json_is_integer(generation) || json_integer_value(slot) < 0 ||
        json_integer_value(slot) >= LOCK_SLOTS_MAX)
        return -EINVAL;
    if (!ls)
        return -EROFS;
    const struct lock_host host = { .slot = (uint16_t)json_integer_value(slot), .generation = (uint32_t)json_integer_value(generation) };
    bool marked = mark_fenced(vol, host);
    int err = lockspace_force(ls, host.slot, host.generation);
    if (!err)
        *ret_result = json_pack("{s:b}", "marked", marked);
    return err;
}

int
vmfs_ctl_fenced(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    struct lockspace *ls = vmfs_lockspace(vol);
    (void)ret_result;
    if (!ls || !lockspace_is_suspended(ls))
        return BOT_EREFUSED;
    struct lock_host self = lockspace_self(ls);
    if (json_integer_value(json_object_get(args, "slot")) != self.slot ||
        json_integer_value(json_object_get(args, "generation")) != self.generation)
        return BOT_ESTALE;
    lockspace_give_up(ls, BOT_EFENCED, "another host reports that it has recovered this host's slot");
    return 0;
}

int
vmfs_ctl_stay_reserved(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    const json_t *stays = json_object_get(args, "stays");
    (void)ret_result;
    if (!json_is_boolean(stays))
        return -EINVAL;

    if (vmfs_lockspace(vol))
        lockspace_stay_reserved(vmfs_lockspace(vol), json_is_true(stays));
    return 0;
}

#define EXPECT_FENCE_MS 30000

int
vmfs_ctl_expect_fence(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    (void)args, (void)ret_result;
    if (!vmfs_lockspace(vol))
        return -EROFS;
    lockspace_expect_fence(vmfs_lockspace(vol), EXPECT_FENCE_MS);
    return 0;
}

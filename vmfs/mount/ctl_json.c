/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the control socket says, as JSON. */
#include "vmfs/mount/ctl.h"

#include "base/clock.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "lock/damage.h"
#include "lock/paths.h"
#include "lock/timeouts.h"
#include "vmfs/core.h"
#include "vmfs/format/super.h"
#include "vmfs/meta/budget.h"
#include "vmfs/meta/buf.h"
#include "vmfs/pool.h"
#include "vmfs/space/metamap.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <uuid.h>

#define POOL_FULL_MS 12000      /* after the last refusal; a paused guest tries again every 5 s */

const char *
vmfs_host_event_name(enum lockspace_event event)
{
    switch (event) {
    case LOCKSPACE_HOST_JOINED:
        return "joined";
    case LOCKSPACE_HOST_LEFT:
        return "left";
    case LOCKSPACE_HOST_LATE:
        return "late";
    case LOCKSPACE_HOST_BACK:
        return "back";
    case LOCKSPACE_FENCE_BEGIN:
        return "fence_begin";
    case LOCKSPACE_FENCED:
        return "fenced";
    case LOCKSPACE_REPLAYED:
        return "replayed";
    case LOCKSPACE_RECOVERED:
        return "recovered";
    case LOCKSPACE_RECOVERED_ELSEWHERE:
        return "recovered_elsewhere";
    case LOCKSPACE_LUN_LOST:
        return "lun_lost";
    case LOCKSPACE_LUN_BACK:
        return "lun_back";
    case LOCKSPACE_CAW_BROKEN:
        return "caw_broken";
    case LOCKSPACE_CAW_SOUND:
        return "caw_sound";
    case LOCKSPACE_POOL_LOW:
        return "pool_low";
    case LOCKSPACE_SUSPENDED:
        return "lun_suspended";
    case LOCKSPACE_RESUMED:
        return "lun_resumed";
    }
    return "unknown";
}

int
vmfs_uuid_parse(const char *text, uint8_t ret_uuid[16])
{
    uuid_t uuid;
    if (!text || uuid_parse(text, uuid))
        return -EINVAL;
    memcpy(ret_uuid, uuid, sizeof uuid);
    return 0;
}

static json_t *
json_uuid(const uint8_t uuid[16])
{
    char text[UUID_STR_LEN];
    uuid_unparse_lower(uuid, text);
    return json_string(text);
}

static const char *
state_name(enum lock_slot_state state)
{
    switch (state) {
    case LOCK_SLOT_FREE:
        return "free";
    case LOCK_SLOT_ACTIVE:
        return "active";
    case LOCK_SLOT_RECOVERING:
        return "recovering";
    }
    return "unknown";
}

json_t *
vmfs_json_slot(const struct lock_slot_info *info, unsigned slot)
{
    char key[24];
    json_t *json = json_pack("{s:i, s:s, s:I, s:I, s:b, s:b, s:I}",
                             "slot", (int)slot, "state", state_name(info->state),
                             "generation", (json_int_t)info->generation, "incarnation", (json_int_t)info->incarnation,
                             "mine", info->mine, "beat_matches", info->beat_matches,
                             "beat_sequence", (json_int_t)info->beat_sequence);
    json_object_set_new(json, "beat_age_ms",
                        info->beat_age_ms == UINT64_MAX ? json_null() : json_integer((json_int_t)info->beat_age_ms));
    if (info->state != LOCK_SLOT_FREE) {
        json_object_set_new(json, "host", rpc_json_text(info->host_name));
        json_object_set_new(json, "host_uuid", json_uuid(info->host_uuid));
        snprintf(key, sizeof key, "%016llx", (unsigned long long)info->key);
        json_object_set_new(json, "key", json_string(key));
    }
    if (info->state == LOCK_SLOT_RECOVERING)
        json_object_set_new(json, "recoverer", json_integer(info->recoverer.slot));
    return json;
}

static json_t *
json_slots(struct lockspace *ls)
{
    CLEANUP_FREE struct lock_slot_info *slots = calloc(LOCK_SLOTS_MAX, sizeof *slots);
    json_t *array = json_array();
    int count = slots ? lockspace_slots(ls, slots, LOCK_SLOTS_MAX) : 0;
    for (int i = 0; i < count; i++)
        json_array_append_new(array, vmfs_json_slot(&slots[i], (unsigned)i));
    return array;
}

/* The numbers of the bits that are set. */
static json_t *
json_bits(uint64_t bits)
{
    json_t *array = json_array();
    for (; bits; bits &= bits - 1)
        json_array_append_new(array, json_integer(__builtin_ctzll(bits)));
    return array;
}

static json_t *
json_space(struct vmfs_volume *vol, bool pool_full)
{
    struct statvfs st;
    if (vmfs_statfs(vol, &st))
        return json_null();
    return json_pack("{s:I, s:I, s:I, s:b}", "total_bytes", (json_int_t)(st.f_blocks * st.f_frsize),
                     "free_bytes", (json_int_t)(st.f_bfree * st.f_frsize),
                     "available_bytes", (json_int_t)(st.f_bavail * st.f_frsize), "pool_full", pool_full);
}

static json_t *
json_cache(struct vmfs_volume *vol)
{
    struct vmfs_cache_stats stats;
    vmfs_cache_stats(vol, &stats);
    const struct vmfs_budget_status budget = vmfs_budget_status(vol->budget);
    return json_pack("{s:I, s:I, s:I, s:I, s:I, s:b}", "used_bytes", (json_int_t)stats.blocks * VMFS_BLOCK_BYTES,
                     "limit_bytes", (json_int_t)stats.limit * VMFS_BLOCK_BYTES, "share_bytes", (json_int_t)budget.share_bytes,
                     "misses", (json_int_t)stats.misses, "evictions", (json_int_t)stats.evictions, "too_small", budget.is_short);
}

static json_t *
json_fault(const struct lockspace_fault *fault)
{
    return json_pack("{s:s, s:s, s:I, s:I}", "code", bot_errname(fault->error), "why", fault->why, "count", (json_int_t)fault->count,
                     "last_ns", (json_int_t)fault->last_ns);
}

static json_t *
json_lost(const struct vmfs_lost *lost)
{
    if (!lost->error)
        return json_null();
    return json_pack("{s:s, s:i, s:o, s:I}", "code", bot_errname(lost->error), "number", lost->error,
                     "why", rpc_json_text(lost->why), "since_ns", (json_int_t)lost->since_ns);
}

json_t *
vmfs_json_net_lease(const struct vmfs_net_lease *net_lease)
{
    return json_pack("{s:s, s:s}", "state", net_lease->state, "why", net_lease->error ? bot_strerror(net_lease->error) : "");
}

json_t *
vmfs_json_status(struct vmfs_volume *vol, const struct vmfs_ctl_options *options, const struct vmfs_lost *lost,
                 const struct vmfs_net_lease *net_lease)
{
    const struct vmfs_super *super = vmfs_super(vol);
    struct lockspace *ls = vmfs_lockspace(vol);
    json_t *json = json_pack("{s:o, s:o, s:o, s:o, s:o, s:b, s:i, s:I}",
                             "label", rpc_json_text(super->label), "uuid", json_uuid(super->uuid),
                             "zone", rpc_json_text(super->zone), "source", rpc_json_text(options->source),
                             "mount_point", rpc_json_text(options->mount_point), "read_only", vmfs_is_read_only(vol),
                             "pid", (int)getpid(), "now_ns", (json_int_t)clock_now_ns());
    json_object_set_new(json, "supervisor", vmfs_ctl_is_supervised(options) ? json_integer(options->supervisor) : json_null());
    json_object_set_new(json, "size_bytes", json_integer((json_int_t)super->size_bytes));
    json_object_set_new(json, "lockop", json_string(lock_op_name(super->lockop)));
    json_object_set_new(json, "fence", json_string(super->fence == LOCK_FENCE_PR ? "pr" : "time"));
    const struct lock_fencing fencing = vmfs_super_fencing(super, vol->lun);
    json_object_update_new(json, json_pack("{s:s, s:s, s:I, s:s}", "fence_method", fencing.method, "fencing", fencing.text,
                                           "failover_ms", (json_int_t)fencing.failover_ms, "durable_writes",
                                           !vol->lun->info.volatile_cache ? "plain" : vol->lun->info.fua_works ? "fua" : "flush"));
    if (options->watchdog)
        json_object_set_new(json, "watchdog", json_string(options->watchdog));
    json_object_set_new(json, "beat_interval_ms", json_integer(super->beat_interval_ms));
    json_object_set_new(json, "lease_ms", json_integer(super->lease_ms));
    json_object_set_new(json, "suspect_ms", json_integer(super->suspect_ms));
    /* 'lost' lags behind the lockspace; neither suspended nor lost would resume the guests of a fenced host. */
    bool away = ls && !lost->error && lockspace_is_unresumed(ls);
    bool stalled = !lost->error && vmfs_pool_is_stalled(vol);
    struct lockspace_fault fault;
    bool fails = lockspace_last_fault(vol->ls, false, &fault);
    bool pool_full = fails && fault.error == -ENOSPC && clock_now_ns() - fault.last_ns < POOL_FULL_MS * NS_PER_MS;
    json_object_set_new(json, "suspended", json_boolean(away || stalled));
    json_object_set_new(json, "array_error", fails ? json_fault(&fault) : json_null());
    json_object_set_new(json, "space", lost->error || away ? json_null() : json_space(vol, pool_full));
    json_object_set_new(json, "lost", json_lost(lost));
    json_object_set_new(json, "net_lease", vmfs_json_net_lease(net_lease));
    json_object_set_new(json, "rejoin", options->rejoin && lost->error != BOT_EREVERTED ? rpc_json_text(options->rejoin) : json_null());
    if (ls) {
        struct lock_host self = lockspace_self(ls);
        json_object_set_new(json, "self", json_pack("{s:i, s:I, s:I}", "slot", (int)self.slot,
                                                    "generation", (json_int_t)self.generation,
                                                    "incarnation", (json_int_t)lockspace_incarnation(ls)));
        json_object_set_new(json, "slots", json_slots(ls));
        json_object_set_new(json, "paths_down", json_bits(lockspace_paths_down(ls)));
        json_object_set_new(json, "damaged_slots", json_bits(lockspace_damaged_slots(ls)));
    }
    json_object_set_new(json, "healed_blocks", json_integer((json_int_t)atomic_load(&vol->healed)));
    json_object_set_new(json, "cache", json_cache(vol));
    uint64_t inode = vmfs_metamap_told(vol);
    json_object_set_new(json, "damaged_inode", inode ? json_integer((json_int_t)inode) : json_null());
    return json;
}

/* --- guests ------------------------------------------------------------------------------------------------------------- */

static const char *
wanted_name(enum vmfs_guest_wanted wanted)
{
    switch (wanted) {
    case VMFS_WANTED_NOTHING:
        return "nothing";
    case VMFS_WANTED_RUNNING:
        return "running";
    case VMFS_WANTED_STOPPED:
        return "stopped";
    }
    return "unknown";
}

/* A life of a host, with its name if it still has its slot. */
static json_t *
json_host(struct lockspace *ls, struct lock_host host)
{
    json_t *json = json_pack("{s:i, s:I, s:b}", "slot", (int)host.slot, "generation", (json_int_t)host.generation,
                             "alive", ls && lockspace_is_alive(ls, host));
    CLEANUP_FREE struct lock_slot_info *slots = calloc(LOCK_SLOTS_MAX, sizeof *slots);
    int count = ls && slots ? lockspace_slots(ls, slots, LOCK_SLOTS_MAX) : 0;
    if (host.slot < count && slots[host.slot].generation == host.generation) {
        json_object_set_new(json, "host", rpc_json_text(slots[host.slot].host_name));
        json_object_set_new(json, "host_uuid", json_uuid(slots[host.slot].host_uuid));
    }
    return json;
}

json_t *
vmfs_json_guest(struct vmfs_volume *vol, const struct vmfs_guest_info *info)
{
    struct lockspace *ls = vmfs_lockspace(vol);
    if (info->error)
        return json_pack("{s:s, s:s}", "name", info->name, "error", bot_strerror(info->error));
    json_t *json = json_pack("{s:s, s:o, s:s, s:b, s:b, s:b, s:s, s:o, s:I, s:i, s:i, s:I, s:I}",
                             "name", info->name, "uuid", json_uuid(info->uuid), "phase", lock_phase_name(info->phase),
                             "mine", info->mine, "held", info->held, "changing", info->changing,
                             "wanted", wanted_name(info->wanted),
                             "wanted_by", rpc_json_text(info->wanted_by),
                             "wanted_since_ns", (json_int_t)info->wanted_since_ns,
                             "deaths", (int)info->deaths, "deaths_next", (int)info->deaths_next,
                             "address", (json_int_t)info->address, "sequence", (json_int_t)info->sequence);
    json_object_set_new(json, "owner", info->owned ? json_host(ls, info->owner) : json_null());
    json_object_set_new(json, "other", info->phase != LOCK_PHASE_HELD ? json_host(ls, info->other) : json_null());
    return json;
}

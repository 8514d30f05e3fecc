/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Mounting: the parts of a volume come up in the order in which they stand on each other, and go down in reverse.
 *
 *      superblock, zone -> lockspace (own old journal is replayed in here) -> superblock again -> journal's place ->
 *      cache, locks, journal -> groups, free queue -> inodes, orphans -> keeper (thread that watches size and space)
 *
 * The lock layer calls back on its own threads, and may do so before everything is up and after it has gone down again:
 * 'open' says whether the parts may be used.
 *
 * Failure modes: what cannot be mounted leaves nothing behind but, at worst, a slot that the next mount of this host takes
 * over.  Once the volume is lost nothing is written; unmounting then only frees memory.
 */
#include "vmfs/volume/volume.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "vmfs/format/super.h"
#include "vmfs/inode/bypass.h"
#include "vmfs/flock/flock.h"
#include "vmfs/data/data.h"
#include "vmfs/data/first.h"
#include "vmfs/data/flow.h"
#include "vmfs/data/fold.h"
#include "vmfs/meta/budget.h"
#include "vmfs/meta/budget_step.h"
#include "vmfs/meta/flush.h"
#include "vmfs/space/freeq.h"
#include "vmfs/space/group.h"
#include "vmfs/volume/grow.h"
#include "vmfs/volume/request_poll.h"
#include "vmfs/inode/inode.h"
#include "vmfs/meta/journal.h"
#include "vmfs/meta/journal_relay.h"
#include "vmfs/space/metamap.h"
#include "vmfs/space/twin.h"
#include "vmfs/pool.h"
#include "vmfs/meta/replay.h"
#include "vmfs/meta/vlock.h"
#include "vmfs/meta/vlock_mend.h"
#include "vmfs/volume/recycle.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define LOCK_TIMEOUT_MS  30000u
#define KEEPER_MS        (BUDGET_ROUND_S * UINT64_C(1000))
#define LOW_SPACE_PARTS  20u            /* low: less than a twentieth is free */
#define NUMBER_BITS_SPARE 3u
#define DRAIN_MS         5000u          /* how long unmounting works through what is to be freed */

/* --- callbacks of the lock layer ----------------------------------------------------------------------------------------- */

/* Does the relay hold what this host had in (slot, generation)? */
static bool
relay_is_of(const struct vmfs_volume *vol, unsigned slot, uint32_t generation)
{
    const struct relay_head *head = vol->relay ? relay_head(vol->relay) : NULL;
    return head && head->incarnation && head->slot == slot && head->generation == generation;
}

/* Our daemon of before has answered more than it has written. */
static int
finish_journal(struct vmfs_volume *vol, const struct vmfs_super *super, unsigned slot, const struct lock_slot_info *info)
{
    struct journal_place place = { .slot = (uint16_t)slot, .generation = info->generation, .offset = info->journal_offset,
                                   .bytes = info->journal_bytes };
    uint64_t count, last;
    if (!relay_is_of(vol, slot, info->generation))
        return 0;
    memcpy(place.volume, vmfs_super_made_as(&vol->super), sizeof place.volume);
    int err = journal_relay_finish(relay_part(vol->relay, RELAY_JOURNAL, NULL), lockspace_queue(vol->ls), super, &place,
                                   &count, &last);
    if (err)
        return err;
    relay_head(vol->relay)->lsn = last;
    if (count)
        log_note("volume %s: %lu changes from memory were written to the journal", vol->super.label, (unsigned long)count);
    return 0;
}

static int
replay_journal(struct vmfs_mounted *m, const struct vmfs_super *super, unsigned slot, const struct lock_slot_info *info)
{
    struct vmfs_volume *vol = &m->vol;
    struct lun_queue *queue = lockspace_queue(vol->ls);
    struct vmfs_replay_report report = { 0 };
    char why[256] = "";
    uint64_t began_ms = clock_now_ms();
    if (!info->journal_offset)
        return 0;
    int err = finish_journal(vol, super, slot, info);
    /* A daemon that goes on under running guests cannot do without changes that they have seen. */
    unsigned trust = relay_is_of(vol, slot, info->generation) ? 0 : VMFS_TRUST_END | VMFS_CONTAIN_LOSS;
    if (!err)
        err = vmfs_replay_trusting(queue, super, slot, info, trust, &report, why, sizeof why);
    if (err) {
        log_err("volume %s: the journal of slot %u cannot be replayed: %s", vol->super.label, slot,
                why[0] ? why : bot_strerror(err));
        return err;
    }
    if (report.is_incomplete)
        log_err("volume %s: the journal of slot %u (%s) has lost commits: the guests that it was changing are in doubt, and "
                "fsck.botella finds the space that it was using", vol->super.label, slot, info->host_name);
    log_note("volume %s: journal of slot %u (%s) replayed in %lu ms: %lu commits, %lu blocks written", vol->super.label,
             slot, info->host_name, (unsigned long)(clock_now_ms() - began_ms), (unsigned long)report.commits,
             (unsigned long)report.written);
    return 0;
}

/* What the dead host had still to free becomes ours; what does not is found by the next user of the slot. */
static void
adopt(struct vmfs_mounted *m, unsigned slot, uint32_t generation)
{
    struct vmfs_volume *vol = &m->vol;
    int err = vmfs_freeq_adopt(vol, slot, generation);
    if (!err)
        err = vmfs_orphans_adopt(vol, slot, generation);
    if (err)
        log_warn("volume %s: the pending frees of slot %u wait for its next user: %s", vol->super.label, slot,
                 bot_strerror(err));
}

static int
on_replay(void *arg, unsigned slot, const struct lock_slot_info *info)
{
    struct vmfs_mounted *m = arg;
    struct vmfs_volume *vol = &m->vol;
    struct lock_host host = { .slot = (uint16_t)slot, .generation = info->generation };
    struct vmfs_super super;
    char why[256] = "";
    /* Before anything else runs, or once more, if the first lockspace was a dead host's place; later it is there and others read it. */
    bool read_only, first = vol->queue != lockspace_queue(vol->ls);
    if (first)
        vol->queue = lockspace_queue(vol->ls);
    int err = vmfs_volume_read_super(vol, vol->queue, &super, &read_only, why, sizeof why);
    if (err)
        log_err("volume %s: the journal of slot %u cannot be replayed: %s", vol->super.label, slot, why[0] ? why : bot_strerror(err));
    if (!err && first)
        err = vmfs_groups_follow(vol, &super);
    if (!err)
        err = replay_journal(m, &super, slot, info);
    if (!err)
        err = vmfs_journal_place_finish(vol, host, info->journal_offset, info->journal_bytes);
    if (err)
        return err;
    pthread_rwlock_rdlock(&m->open_lock);
    if (m->open && slot != lockspace_self(vol->ls).slot)
        adopt(m, slot, info->generation);
    pthread_rwlock_unlock(&m->open_lock);
    return 0;
}

static void
on_wanted(void *arg, uint64_t address, enum lock_mode mode, unsigned by_slot)
{
    struct vmfs_mounted *m = arg;
    if (!request_poll_has_seen(m->request_poll, address, by_slot))
        vmfs_hinted(&m->vol, address, mode, by_slot);
}

static void
on_lost(void *arg, int error, const char *why)
{
    struct vmfs_mounted *m = arg;
    pthread_rwlock_rdlock(&m->open_lock);
    if (m->open) {
        vmfs_volume_fail(&m->vol, error);
        vmfs_locks_lost(&m->vol, error);
    } else {
        m->vol.failed = error;
    }
    pthread_rwlock_unlock(&m->open_lock);
    if (m->watch.lost)
        m->watch.lost(m->arg, error, why);
}

static void
on_event(void *arg, enum lockspace_event event, unsigned slot, uint64_t now_ns)
{
    struct vmfs_mounted *m = arg;
    if (m->watch.event)
        m->watch.event(m->arg, event, slot, now_ns);
}

static void
on_voice(void *arg, const struct netlease_voice *voice)
{
    struct vmfs_mounted *m = arg;
    if (m->watch.voice)
        m->watch.voice(m->arg, voice);
}

static void
on_hint(void *arg, uint64_t address, enum lock_mode mode, struct lock_host owner)
{
    struct vmfs_mounted *m = arg;
    request_poll_expect(m->request_poll);
    if (m->watch.hint)
        m->watch.hint(m->arg, address, mode, owner);
}

static const struct lockspace_ops lock_ops = {
    .replay = on_replay, .wanted = on_wanted, .lost = on_lost, .event = on_event, .voice = on_voice,
    .hint = on_hint, .is_pinned = vmfs_lock_record_is_pinned,
};

/* --- the keeper ------------------------------------------------------------------------------------------------------------ */

static void
look_at_space(struct vmfs_mounted *m)
{
    struct vmfs_space space;
    if (vmfs_check(&m->vol) || vmfs_groups_refresh(&m->vol) || m->vol.read_only || vmfs_groups_space(&m->vol, &space))
        return;
    bool low = space.clusters_free < space.clusters / LOW_SPACE_PARTS;
    if (low != m->space_low && m->watch.space)
        m->watch.space(m->arg, low, space.clusters_free << m->vol.super.cluster_shift);
    m->space_low = low;
}

static void
look_at_damage(struct vmfs_mounted *m)
{
    uint64_t inode = vmfs_metamap_told(&m->vol);
    if (inode && inode != m->misled && m->watch.notice) {
        json_auto_t *body = json_pack("{s:I}", "inode", (json_int_t)inode);
        m->watch.notice(m->arg, "file_misled", body);
    }
    m->misled = inode;
}

static void
follow(struct vmfs_mounted *m)
{
    char why[256] = "";
    int err = vmfs_check(&m->vol) ? m->follow_error : vmfs_follow_and_finish(&m->vol, why, sizeof why);
    if (err && err != m->follow_error)
        log_warn("volume %s cannot track size changes: %s", m->vol.super.label, why[0] ? why : bot_strerror(err));
    m->follow_error = err;
}

static void *
keeper(void *arg)
{
    struct vmfs_mounted *m = arg;
    pthread_mutex_lock(&m->mutex);
    while (!m->quit) {
        struct timespec until;
        pthread_mutex_unlock(&m->mutex);
        vmfs_budget_round(m->vol.budget);
        follow(m);
        look_at_space(m);
        look_at_damage(m);
        pthread_mutex_lock(&m->mutex);
        until = clock_monotonic_after_ms(KEEPER_MS);
        if (!m->quit)
            pthread_cond_clockwait(&m->changed, &m->mutex, CLOCK_MONOTONIC, &until);
    }
    pthread_mutex_unlock(&m->mutex);
    return NULL;
}

static int
keeper_start(struct vmfs_mounted *m)
{
    int err = -pthread_create(&m->keeper, NULL, keeper, m);
    m->keeper_started = !err;
    return err;
}

static void
keeper_stop(struct vmfs_mounted *m)
{
    if (!m->keeper_started)
        return;
    pthread_mutex_lock(&m->mutex);
    m->quit = true;
    pthread_cond_broadcast(&m->changed);
    pthread_mutex_unlock(&m->mutex);
    pthread_join(m->keeper, NULL);
    m->keeper_started = false;
}

/* --- up ----------------------------------------------------------------------------------------------------------------------- */

static int
check_zone(const struct vmfs_super *super, const char *const *zones, char *why, size_t why_size)
{
    char list[256] = "";
    if (!zones || !super->zone[0])
        return 0;
    for (; *zones; zones++) {
        if (strcmp(*zones, super->zone) == 0)
            return 0;
        size_t used = strlen(list);
        snprintf(list + used, sizeof list - used, "%s%s", used ? ", " : "", *zones);
    }
    snprintf(why, why_size, "volume %s belongs to zone %s; this host to %s%s", super->label, super->zone,
             list[0] ? "" : "no zone", list);
    return BOT_EZONE;
}

static int
read_super(struct vmfs_mounted *m, const struct vmfs_mount_options *options, char *why, size_t why_size)
{
    struct vmfs_volume *vol = &m->vol;
    struct lun_queue *queue;
    bool read_only = false;
    int err = lun_queue_open(vol->lun, &(struct lun_queue_options){ .role = "tool" }, &queue);
    if (err)
        return err;
    err = vmfs_volume_read_super(vol, queue, &vol->super, &read_only, why, why_size);
    lun_queue_close(queue);
    if (!err && read_only && !options->read_only) {
        snprintf(why, why_size, "volume %s uses a feature that this version can only read: mount it read-only",
                 vol->super.label);
        err = BOT_EFEATURE;
    }
    return err ? err : check_zone(&vol->super, options->zones, why, why_size);
}

/* The relay is this daemon's from now on; if somebody was there before us, we must have his place. */
static int
take_relay(struct vmfs_volume *vol, char *why, size_t why_size)
{
    struct lock_host self = lockspace_self(vol->ls);
    if (!vol->relay || vol->read_only)
        return 0;
    struct relay_head *head = relay_head(vol->relay);
    if (head->incarnation && !relay_is_of(vol, self.slot, self.generation)) {
        snprintf(why, why_size, "other hosts have taken over this host's locks on volume %s", vol->super.label);
        return BOT_EFENCED;
    }
    memcpy(head->volume, vol->super.uuid, sizeof head->volume);
    head->slot = self.slot;
    head->generation = self.generation;
    head->incarnation = lockspace_incarnation(vol->ls);
    return 0;
}

static int
join(struct vmfs_mounted *m, const struct vmfs_mount_options *options, char *why, size_t why_size)
{
    struct vmfs_volume *vol = &m->vol;
    struct lockspace_options lock_options = {
        .host_name = options->host_name, .read_only = options->read_only, .tends_slots = true, .ops = &lock_ops, .arg = m,
    };
    const struct relay_head *head = vol->relay ? relay_head(vol->relay) : NULL;
    if (head && head->incarnation) {
        lock_options.ended = (struct lock_host){ .slot = head->slot, .generation = head->generation };
        lock_options.ended_incarnation = head->incarnation;
    }
    if (head)
        lock_options.durable_beat = &relay_head(vol->relay)->durable_beat;
    memcpy(lock_options.host_uuid, options->host_uuid, sizeof lock_options.host_uuid);
    vmfs_super_geometry(&vol->super, &lock_options.geometry);
    if (!vol->read_only)
        vmfs_bypasses_end(vol);
    int err = lockspace_join(vol->lun, &lock_options, &vol->ls, why, why_size);
    if (!err)
        err = take_relay(vol, why, why_size);
    if (err)
        return err;
    vol->queue = lockspace_queue(vol->ls);
    /* Who grows the volume waits for the hosts whose slots are active: since ours is, nothing happens without us. */
    return vmfs_follow(vol, why, why_size);
}

/* For node ids that the kernel has from a daemon of release 0.3.0. */
static void
set_number_bits(struct vmfs_volume *vol)
{
    vol->number_bits = NUMBER_BITS_SPARE;
    while (vol->super.size_bytes >> VMFS_BLOCK_SHIFT >> (vol->number_bits - NUMBER_BITS_SPARE))
        vol->number_bits++;
}

/* Where this slot's journal is; finds a place for it on the slot's first use. */
static int
find_journal(struct vmfs_volume *vol, uint64_t *ret_offset, uint64_t *ret_bytes)
{
    CLEANUP_FREE struct lock_slot_info *slots = calloc(LOCK_SLOTS_MAX, sizeof *slots);
    if (!slots)
        return -ENOMEM;
    int count = lockspace_slots(vol->ls, slots, LOCK_SLOTS_MAX);
    unsigned self = lockspace_self(vol->ls).slot;
    if (count <= (int)self)
        return -EIO;
    *ret_bytes = slots[self].journal_bytes;
    *ret_offset = slots[self].journal_offset;
    if (*ret_offset)
        return 0;
    *ret_bytes = vol->super.journal_bytes;
    return vmfs_journal_place(vol, ret_offset);
}

/* Before a cluster lock is given away: what only this host knows is written. */
static int
before_release(void *arg, struct vmfs_lock *lock)
{
    int err = vmfs_flocks_tell(arg, lock);
    return err ? err : vmfs_inodes_release_hook(arg, lock);
}

static int
open_parts(struct vmfs_mounted *m, const struct vmfs_mount_options *options)
{
    struct vmfs_volume *vol = &m->vol;
    uint64_t offset = 0, bytes = 0;
    set_number_bits(vol);
    int err = vol->read_only ? 0 : find_journal(vol, &offset, &bytes);
    if (!err)
        err = vmfs_flusher_open(vol);
    if (!err)
        err = vmfs_cache_open(vol, VMFS_CACHE_BYTES);
    if (!err && options->run_dir)
        err = vmfs_budget_open(vol, options->run_dir, "", &vol->budget);
    if (!err)
        err = vmfs_locks_open(vol);
    if (!err && !vol->read_only)
        err = vmfs_journal_open(vol, offset, bytes, NULL);
    if (!err)
        err = vmfs_groups_open(vol);
    if (!err && !vol->read_only)
        err = vmfs_metamap_open(vol);
    if (!err && !vol->read_only)
        err = vmfs_twin_open(vol);
    if (!err && !vol->read_only)
        err = vmfs_freeq_open(vol, false);
    if (!err)
        err = vmfs_flow_open(vol);
    if (!err && !vol->read_only)
        err = vmfs_firsts_open(vol);
    if (!err && !vol->read_only)
        err = vmfs_folds_open(vol);
    if (!err)
        err = vmfs_inodes_open(vol, options->lock_timeout_ms ? options->lock_timeout_ms
                                                             : LOCK_TIMEOUT_MS + vmfs_super_fencing(&vol->super, vol->lun).wait_ms);
    if (!err)
        err = vmfs_flocks_open(vol);
    if (!err && !vol->read_only) {
        vmfs_locks_set_release_hook(vol, before_release, vol);
        err = options->reopen ? options->reopen(options->arg, vol) : 0;
        if (!err && vol->relay)
            vmfs_guests_hold_again(vol);
        if (!err)
            err = vmfs_mender_start(vol, vmfs_flocks_are_told);
        if (!err)
            err = vmfs_orphans_open(vol);
        if (!err)
            vmfs_bypasses_open(vol);
    }
    return err ? err : keeper_start(m);
}

static void
set_open(struct vmfs_mounted *m, bool open)
{
    pthread_rwlock_wrlock(&m->open_lock);
    m->open = open;
    if (open && m->vol.failed && !m->vol.read_only)
        vmfs_volume_fail(&m->vol, m->vol.failed);      /* lost while it came up */
    pthread_rwlock_unlock(&m->open_lock);
}

static void
advise_repair(int error, char *why, size_t why_size)
{
    if (!why_size)
        return;
    size_t used = strlen(why);
    snprintf(why + used, why_size - used, "%s; unmount the volume on all hosts, and run fsck.botella",
             used ? "" : bot_strerror(error));
}

int
vmfs_mount(struct lun *lun, const struct vmfs_mount_options *options, struct vmfs_volume **ret_vol, char *why,
           size_t why_size)
{
    struct vmfs_mounted *m = calloc(1, sizeof *m);
    if (!m)
        return -ENOMEM;
    if (why_size)
        why[0] = '\0';
    m->vol.lun = lun;
    m->vol.read_only = options->read_only;
    m->vol.resigns = options->resigns;
    m->vol.relay = options->relay;
    m->watch = options->watch ? *options->watch : (struct vmfs_watch){ 0 };
    m->arg = options->arg;
    pthread_mutex_init(&m->mutex, NULL);
    pthread_cond_init(&m->changed, NULL);
    pthread_rwlock_init(&m->open_lock, NULL);
    pthread_mutex_init(&m->follow_mutex, NULL);
    pthread_mutex_init(&m->recycle_mutex, NULL);
    int err = read_super(m, options, why, why_size);
    bool is_volume = !err;
    if (!err)
        err = join(m, options, why, why_size);
    if (!err)
        err = open_parts(m, options);
    if (is_volume && lock_is_damage(err))
        advise_repair(err, why, why_size);
    if (err == -ENOSPC && m->vol.queue && vmfs_journal_check_room(&m->vol) == -ENOSPC)
        snprintf(why, why_size, "volume %s is full, and a new host needs %u MiB of contiguous space for its journal: "
                 "free space or grow the volume on another host; if none can mount it, enlarge the LUN and run "
                 "botella volume grow SOURCE", m->vol.super.label,
                 (unsigned)(m->vol.super.journal_bytes >> 20));
    if (err && options->reopen)
        return err;
    if (err) {
        (void)!vmfs_unmount(&m->vol);
        return err;
    }
    set_open(m, true);
    m->vol.make_room = options->read_only ? NULL : vmfs_recycle_make_room;
    *ret_vol = &m->vol;
    return 0;
}

/* --- down ---------------------------------------------------------------------------------------------------------------------- */

/* Frees what can be freed now, so that a slot that nobody uses for long holds nothing. */
static void
give_back_space(struct vmfs_volume *vol)
{
    vmfs_orphans_drain(vol);
    vmfs_folds_drain(vol, DRAIN_MS);
    vmfs_orphans_drain(vol);
    int err = vmfs_freeq_drain(vol, DRAIN_MS);
    if (err && !vmfs_check(vol))
        log_info("volume %s: some freed space stays with slot %u until its next use: %s", vol->super.label,
                 lockspace_self(vol->ls).slot, bot_strerror(err));
}

/* All blocks at home, all locks given back, nothing left in the journal; '*ret_home': that is so but for locks. */
static int
leave_clean(struct vmfs_volume *vol, bool *ret_home)
{
    int err = vmfs_check(vol);
    if (!err)
        err = vmfs_locks_release_all(vol);
    int at_home = vmfs_check(vol);
    if (!at_home)
        at_home = vmfs_checkpoint(vol, NULL);
    *ret_home = !at_home;
    return err ? err : at_home;
}

int
vmfs_unmount(struct vmfs_volume *vol)
{
    struct vmfs_mounted *m = vmfs_mounted_of(vol);
    bool home = true;
    int err = 0;
    vmfs_pool_leave(vol);
    pthread_mutex_lock(&m->recycle_mutex);
    vol->make_room = NULL;
    pthread_mutex_unlock(&m->recycle_mutex);
    if (m->open && !vol->read_only && !vmfs_check(vol))
        give_back_space(vol);
    set_open(m, false);
    request_poll_stop(m->request_poll);
    keeper_stop(m);
    vmfs_mender_stop(vol);
    vmfs_folds_stop(vol);
    vmfs_bypasses_close(vol);
    if (vol->inodes) {
        vmfs_orphans_close(vol);
        vmfs_inodes_unhold(vol);
    }
    vmfs_firsts_close(vol);
    vmfs_folds_close(vol);
    vmfs_freeq_close(vol);
    if (vol->groups && !vmfs_check(vol) && vmfs_groups_announce(vol, true))
        log_info("volume %s: other hosts may show its free space late", vol->super.label);
    vmfs_groups_close(vol);
    vmfs_flocks_end(vol);
    if (vol->journal)
        err = leave_clean(vol, &home);
    vmfs_locks_stop(vol);
    vmfs_inodes_close(vol);
    vmfs_journal_close(vol);
    vmfs_locks_close(vol);
    vmfs_flocks_close(vol);
    vmfs_cache_close(vol);
    vmfs_budget_close(vol->budget);
    vmfs_metamap_close(vol);
    vmfs_flow_close(vol);
    vmfs_flusher_close(vol);
    if (home)
        lockspace_leave(vol->ls);
    else
        lockspace_abandon(vol->ls);         /* a free slot's journal is not replayed */
    request_poll_free(m->request_poll);
    pthread_rwlock_destroy(&m->open_lock);
    pthread_mutex_destroy(&m->follow_mutex);
    pthread_mutex_destroy(&m->recycle_mutex);
    pthread_mutex_destroy(&m->mutex);
    pthread_cond_destroy(&m->changed);
    free(m);
    return err;
}

/* --- questions ------------------------------------------------------------------------------------------------------------------ */

const struct vmfs_super *
vmfs_super(const struct vmfs_volume *vol)
{
    return &vol->super;
}

struct lockspace *
vmfs_lockspace(struct vmfs_volume *vol)
{
    return vol->read_only ? NULL : vol->ls;
}

unsigned
vmfs_number_bits(const struct vmfs_volume *vol)
{
    return vol->number_bits;
}

bool
vmfs_is_read_only(const struct vmfs_volume *vol)
{
    return vol->read_only;
}

int
vmfs_check(const struct vmfs_volume *vol)
{
    int failed = vol->failed;
    return failed || vol->read_only ? failed : lockspace_check(vol->ls);
}

int
vmfs_sync_all(struct vmfs_volume *vol)
{
    if (vol->read_only)
        return 0;
    int err = vmfs_sync(vol, 0);
    if (!err && vol->lun->info.volatile_cache)
        err = lun_flush(vol->queue);
    return err;
}

int
vmfs_statfs(struct vmfs_volume *vol, struct statvfs *ret_statvfs)
{
    struct vmfs_space space;
    int err = vmfs_groups_space(vol, &space);
    if (err)
        return err;
    uint64_t inodes = space.clusters_for_small;     /* a small file takes one cluster */
    *ret_statvfs = (struct statvfs){
        .f_bsize = vmfs_cluster_bytes(vol), .f_frsize = vmfs_cluster_bytes(vol), .f_blocks = space.clusters,
        .f_bfree = space.clusters_free, .f_bavail = space.clusters_for_data, .f_files = space.inodes_used + inodes, .f_ffree = inodes,
        .f_favail = inodes, .f_namemax = VMFS_NAME_MAX,
    };
    return 0;
}

void
vmfs_hinted(struct vmfs_volume *vol, uint64_t address, enum lock_mode mode, unsigned by_slot)
{
    struct vmfs_mounted *m = vmfs_mounted_of(vol);
    (void)by_slot;
    pthread_rwlock_rdlock(&m->open_lock);
    if (m->open && !vol->read_only) {
        vmfs_locks_wanted(vol, address, mode);
        vmfs_groups_wanted(vol, address);
    }
    pthread_rwlock_unlock(&m->open_lock);
}

int
vmfs_errno(int error)
{
    switch (error) {
    case 0:
        return 0;
    case BOT_ELOCKED:
        return EBUSY;
    case BOT_ESTALE:
        return EAGAIN;
    case BOT_EZONE: case BOT_EREFUSED:
        return EPERM;
    default:
        return error < 0 && error > -1000 ? -error : EIO;
    }
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Getting groups to allocate from, the cheapest first:
 *
 *      1. one that is begun, has much free, and that nobody holds
 *      2. a new one: written first, then counted in the volume block (under the volume's lock)
 *      3. one with anything free that nobody holds
 *      4. one that another live host holds: it is asked
 *      5. one of another live host that looks full: it may have freed something that is not at home yet, and being asked tells
 *         it that somebody is short of space
 *
 * Looking at a group costs one read of its first 12 KiB (lock place, bitmap, summary), without its lock: what is seen may be
 * old, so it only says where to try.
 *
 * Beginning a group.  Its first cluster is written directly and made durable; then the volume block says that it is begun, in
 * a transaction, which is made durable before the group is used.  A crash in between leaves a group that the next one writes
 * again: nobody has looked at it.  (Nor may anybody else write it before all that we have lost has landed: the volume's lock stays here.)
 */
#include "vmfs/space/group_private.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "vmfs/meta/heal.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define LOOK_BYTES (3u * VMFS_BLOCK_BYTES)
#define LOOK_FIRST 8u           /* known groups that are read again before a new one is begun */
#define LOOK_MORE  64u
#define CHOOSE_NEAR 256u        /* groups that an allocation chooses among; the thread that it then waits for considers all */
#define SUPPLIERS_MAX 32u       /* groups that one round takes for their mirrored items */
#define REFUSED_MS 20000u       /* so long metadata waits for such a group while another host keeps it */

/* --- looking ------------------------------------------------------------------------------------------------------------------ */

static bool
is_taken(struct vmfs_volume *vol, const uint8_t *place, uint64_t address)
{
    struct lock_record record;
    if (lock_record_decode(place, address, &record))
        return false;           /* being written, or damaged: trying will tell */
    return record.mode == LOCK_EXCLUSIVE && (!vol->ls || (!lock_host_equal(record.owner, lockspace_self(vol->ls))
                                                          && lockspace_is_alive(vol->ls, record.owner)));
}

/* Reads a group's lock place and summary into 'data'.  A damaged summary comes from its mirror, as nobody would take and heal a
 * group that looks full. */
static int
read_head(struct vmfs_volume *vol, uint64_t number, uint8_t *data, bool *ret_valid)
{
    uint8_t *summary = data + VMFS_GROUP_SUMMARY * VMFS_BLOCK_BYTES;
    uint64_t block = vmfs_group_block(&vol->super, number, VMFS_GROUP_SUMMARY);
    int err = lun_read(vol->queue, vmfs_group_lock_address(&vol->super, number), data, LOOK_BYTES);
    *ret_valid = !err && !vmfs_block_check(&vol->super, summary, block, VMFS_BLOCK_SUMMARY, NULL);
    if (*ret_valid || !vmfs_has_mirror(&vol->super) || (err && err != BOT_EMEDIUM))
        return err;

    bool is_damaged;
    if (vmfs_heal_read(vol, block, summary, &is_damaged))
        return err;
    if (is_damaged)
        atomic_store(&vol->wants_scrub, true);
    if (err)
        memset(data, 0, LOCK_PLACE_BYTES);
    *ret_valid = !vmfs_block_check(&vol->super, summary, block, VMFS_BLOCK_SUMMARY, NULL);
    return 0;
}

/* Looks at one group. */
static int
look_at(struct vmfs_groups *groups, uint64_t number, uint8_t *data)
{
    struct vmfs_volume *vol = groups->vol;
    const struct vmfs_disk_summary *summary = (const void *)(data + VMFS_GROUP_SUMMARY * VMFS_BLOCK_BYTES);
    uint64_t address = vmfs_group_lock_address(&vol->super, number);
    struct vmfs_group *group = vmfs_group_find(groups, number);
    if (!group)
        return -ENOMEM;
    pthread_mutex_lock(&groups->mutex);
    group->stale = false;
    pthread_mutex_unlock(&groups->mutex);
    if (group->owned)
        return 0;
    bool valid;
    int err = read_head(vol, number, data, &valid);
    if (err) {
        SCOPED_LOCK(&groups->mutex);
        group->seen = true;     /* its counters stay, zero at first: statfs must not fail on it for ever */
        return err;
    }
    bool taken = is_taken(vol, data, address);
    SCOPED_LOCK(&groups->mutex);
    group->seen = true;
    group->seen_taken = taken;
    group->seen_free = valid ? le32toh(summary->clusters_free) : 0;
    group->seen_inodes = valid ? le32toh(summary->inode_items_free) : 0;
    group->seen_nodes = valid ? le32toh(summary->node_items_free) : 0;
    group->seen_mirrored = valid && le32toh(summary->flags) & VMFS_SUMMARY_MIRRORED;
    group->seen_chunks = valid ? le32toh(summary->inode_chunks) : 0;
    group->seen_mirror_slots = valid ? le32toh(summary->mirror_slots) : 0;
    return 0;
}

int
vmfs_groups_look(struct vmfs_groups *groups, unsigned count)
{
    CLEANUP_FREE uint8_t *data = aligned_alloc(VMFS_BLOCK_BYTES, LOOK_BYTES);
    if (!data)
        return -ENOMEM;
    int err = 0;
    for (unsigned n = 0; n < count && !err; n++) {
        pthread_mutex_lock(&groups->mutex);
        uint64_t number = groups->cursor < groups->begun ? groups->cursor : 0;
        groups->cursor = number + 1;
        pthread_mutex_unlock(&groups->mutex);
        err = look_at(groups, number, data);
        if (err == BOT_EMEDIUM)         /* the cursor comes by again and again, and the other groups can be used */
            err = 0;
    }
    return err;
}

int
vmfs_groups_look_unseen(struct vmfs_groups *groups, unsigned count, bool stale)
{
    CLEANUP_FREE uint8_t *data = aligned_alloc(VMFS_BLOCK_BYTES, LOOK_BYTES);
    int err = data ? 0 : -ENOMEM;
    pthread_mutex_lock(&groups->mutex);
    for (uint64_t n = 0; n < groups->begun && count && !err; n++) {
        const struct vmfs_group *group = groups->table[n];
        if (group && (group->owned || (group->seen && !(stale && group->stale))))
            continue;
        count--;
        pthread_mutex_unlock(&groups->mutex);
        err = look_at(groups, n, data);
        pthread_mutex_lock(&groups->mutex);
    }
    pthread_mutex_unlock(&groups->mutex);
    return err;
}

/* --- choosing ----------------------------------------------------------------------------------------------------------------- */

enum choice { CHOOSE_ROOMY, CHOOSE_SLOTS, CHOOSE_FREE, CHOOSE_INODES, CHOOSE_NODES, CHOOSE_HELD, CHOOSE_HELD_FULL };

/* Whether 'group' fits 'choice' now; under the mutex.  The last few clusters of another host are left to it, unless we have
 * none at all. */
static bool
fits(const struct vmfs_groups *groups, const struct vmfs_group *group, enum choice choice, uint64_t now_ms)
{
    if (!group || group->owned || group->damaged || !group->seen)
        return false;
    if (choice == CHOOSE_HELD_FULL)
        return group->seen_taken && group->not_before_ms <= now_ms;
    if (!group->seen_free)
        return false;
    if (choice == CHOOSE_HELD && group->seen_free <= GROUPS_FLOOR_CLUSTERS && vmfs_groups_owned_free(groups))
        return false;
    if (choice != CHOOSE_HELD && (group->seen_taken || group->not_before_ms > now_ms))
        return false;
    if (choice == CHOOSE_INODES || choice == CHOOSE_NODES)
        return choice == CHOOSE_INODES ? group->seen_inodes : group->seen_nodes;

    const struct vmfs_super *super = &groups->vol->super;
    if (choice == CHOOSE_SLOTS)
        return vmfs_mirror_room(super, group->seen_mirror_slots) > 0;
    if (choice != CHOOSE_ROOMY)
        return true;
    return group->seen_free >= super->group_clusters / 8 &&
           vmfs_mirror_room(super, group->seen_mirror_slots) >= vmfs_mirror_room_low(super);
}

/* The best group for 'choice' of those that were looked at, among 'count' from the cursor on: the first; of held ones that with most free. */
static struct vmfs_group *
choose(struct vmfs_groups *groups, enum choice choice, uint64_t count)
{
    uint64_t now_ms = clock_now_ms();
    struct vmfs_group *best = NULL;
    SCOPED_LOCK(&groups->mutex);
    for (uint64_t n = 0; n < groups->begun && n < count; n++) {
        struct vmfs_group *group = groups->table[(groups->cursor + n) % groups->begun];
        if (!fits(groups, group, choice, now_ms))
            continue;
        if (choice != CHOOSE_HELD)
            return group;               /* the cursor moves, so it is another one each time */
        if (!best || group->seen_free > best->seen_free)
            best = group;
    }
    return best;
}

bool
vmfs_groups_are_left(struct vmfs_groups *groups)
{
    uint64_t now_ms = clock_now_ms();
    SCOPED_LOCK(&groups->mutex);
    uint64_t left = groups->usable - MIN_OF(groups->begun, groups->usable);
    for (uint64_t n = 0; n < groups->begun && n < CHOOSE_NEAR && left <= GROUPS_LEFT; n++)
        left += fits(groups, groups->table[(groups->cursor + n) % groups->begun], CHOOSE_ROOMY, now_ms);
    return left > GROUPS_LEFT;
}

/* --- taking ------------------------------------------------------------------------------------------------------------------- */

static void
note_failure(struct vmfs_groups *groups, struct vmfs_group *group)
{
    SCOPED_LOCK(&groups->mutex);
    group->not_before_ms = clock_now_ms() + GROUPS_RETRY_MS;
    group->seen_taken = true;
}

/* Takes 'group''s lock, asking for up to 'timeout_ms' (0 in a transaction); on 0 the lock is begun and referenced. */
static int
take_lock(struct vmfs_groups *groups, struct vmfs_group *group, uint64_t timeout_ms, struct vmfs_lock **ret_lock)
{
    struct vmfs_volume *vol = groups->vol;
    struct vmfs_lock *lock;
    int err = vmfs_lock_get(vol, vmfs_group_lock_address(&vol->super, group->number), &lock);
    if (err)
        return err;
    err = timeout_ms ? vmfs_group_ask_lock(groups, lock, timeout_ms) : vmfs_lock_begin(vol, lock, VMFS_LOCK_WRITE, 0);
    if (err) {
        vmfs_lock_put(vol, lock);
        note_failure(groups, group);
        return err;
    }
    *ret_lock = lock;
    return 0;
}

/* In an open transaction: makes the group whose lock is begun ours, or gives the lock back.  1: it is full, and not wanted
 * 'for_items'. */
static int
own_or_end(struct vmfs_groups *groups, struct vmfs_group *group, struct vmfs_lock *lock, bool for_items)
{
    int err = group->owned ? -EALREADY : vmfs_group_own(groups, group, lock);
    if (err) {
        vmfs_group_end_lock(groups->vol, lock);
        return err;
    }
    if (for_items || vmfs_group_free(group))
        return 0;
    vmfs_group_disown(groups, group);
    return 1;
}

/* Errors of one group that do not mean that others cannot be used. */
static bool
is_of_group(struct vmfs_volume *vol, int err)
{
    return !atomic_load(&vol->failed) && (err == BOT_ELOCKED || err == -EALREADY || err == BOT_EVERSION || lock_is_damage(err));
}

static int
try_another(struct vmfs_groups *groups, enum choice choice)
{
    struct vmfs_group *group;
    if (vmfs_in_hurry())
        return -EAGAIN;
    for (unsigned tries = 0; tries < 4; tries++) {
        group = choice == CHOOSE_FREE || choice == CHOOSE_SLOTS ? choose(groups, CHOOSE_ROOMY, CHOOSE_NEAR) : NULL;
        if (!group)
            group = choose(groups, choice, CHOOSE_NEAR);
        if (!group)
            break;
        struct vmfs_lock *lock;
        int err = take_lock(groups, group, 0, &lock);
        if (!err)
            err = own_or_end(groups, group, lock, false);
        if (err <= 0 && (!err || !is_of_group(groups->vol, err)))
            return err;
    }
    return -ENOSPC;
}

int
vmfs_groups_try_more(struct vmfs_groups *groups)
{
    return try_another(groups, CHOOSE_FREE);
}

int
vmfs_groups_try_slots(struct vmfs_groups *groups)
{
    return try_another(groups, CHOOSE_SLOTS);
}

int
vmfs_groups_try_items(struct vmfs_groups *groups, uint32_t kind)
{
    return try_another(groups, kind == VMFS_CHUNK_INODES ? CHOOSE_INODES : CHOOSE_NODES);
}

/* The same outside of a transaction, with time. */
static int
take(struct vmfs_groups *groups, struct vmfs_group *group, uint64_t timeout_ms, bool for_items)
{
    struct vmfs_lock *lock;
    struct vmfs_tx *tx;
    int err = take_lock(groups, group, timeout_ms, &lock);
    if (err)
        return err;
    err = vmfs_tx_begin(groups->vol, 1, &tx);
    if (err) {
        vmfs_group_end_lock(groups->vol, lock);
        return err;
    }
    err = own_or_end(groups, group, lock, for_items);
    (void)vmfs_tx_commit(tx);
    return err;
}

int
vmfs_groups_try_one(struct vmfs_groups *groups, struct vmfs_group *group)
{
    return take(groups, group, 0, false);
}

/* --- beginning a new group ---------------------------------------------------------------------------------------------------- */

/* BOT_ELOCKED: an earlier attempt was lost.  Were the group in use when it lands it would be empty again, and its lock nobody's. */
static int
write_new(struct vmfs_groups *groups, uint64_t number)
{
    struct vmfs_volume *vol = groups->vol;
    if (groups->head_lost && !lockspace_has_landed(vol->ls))
        return BOT_ELOCKED;
    CLEANUP_FREE uint8_t *data = aligned_alloc(VMFS_BLOCK_BYTES, VMFS_GROUP_HEAD_BYTES);
    if (!data)
        return -ENOMEM;
    int err = vmfs_group_write_new(vol->queue, &vol->super, number, data, true);
    groups->head_lost = err == BOT_EUNKNOWN;
    return err ? err : lun_flush(vol->queue);
}

/* With the volume's lock begun: begins the next group; -ENOSPC if all are begun. */
static int
begin_next(struct vmfs_groups *groups, struct vmfs_lock *lock, uint64_t *ret_number)
{
    struct vmfs_volume *vol = groups->vol;
    struct vmfs_buf *buf;
    struct vmfs_tx *tx;
    int err = vmfs_buf_get(vol, lock, (VMFS_VOLUME_OFFSET >> VMFS_BLOCK_SHIFT) + 1, VMFS_BLOCK_VOLUME, 0, &buf);
    if (err)
        return err;
    uint64_t begun = le64toh(buf->volume->groups_begun);
    pthread_mutex_lock(&groups->mutex);
    bool known = groups->begun >= begun;
    groups->begun = MAX_OF(groups->begun, begun);
    bool all = begun >= groups->usable;
    pthread_mutex_unlock(&groups->mutex);
    /* Others have begun some that we have not looked at: look at those first. */
    err = !known ? -EAGAIN : all ? -ENOSPC : write_new(groups, begun);
    if (!err)
        err = vmfs_tx_begin(vol, 1, &tx);
    if (!err) {
        vmfs_tx_set(tx, buf, volume->groups_begun, htole64(begun + 1));
        err = vmfs_sync(vol, vmfs_tx_commit(tx));
    }
    vmfs_buf_put(vol, buf);
    if (!err) {
        pthread_mutex_lock(&groups->mutex);
        groups->begun = MAX_OF(groups->begun, begun + 1);
        pthread_mutex_unlock(&groups->mutex);
        *ret_number = begun;
    }
    return err;
}

/* The hosts of a full volume would else pass its lock around in each of their rounds. */
static bool
are_all_begun(struct vmfs_groups *groups)
{
    SCOPED_LOCK(&groups->mutex);
    return groups->begun >= groups->usable;
}

int
vmfs_groups_begin_new(struct vmfs_groups *groups)
{
    struct vmfs_volume *vol = groups->vol;
    struct vmfs_lock *lock;
    uint64_t number = 0;
    if (are_all_begun(groups))
        return -ENOSPC;
    int err = vmfs_lock_get(vol, VMFS_VOLUME_OFFSET, &lock);
    if (err)
        return err;
    err = vmfs_group_ask_lock(groups, lock, GROUPS_ASK_MS);
    if (err) {
        vmfs_lock_put(vol, lock);
        return err;
    }
    err = BOT_ELOCKED;
    if (pthread_mutex_trylock(&groups->beginning) == 0) {
        err = begin_next(groups, lock, &number);
        pthread_mutex_unlock(&groups->beginning);
    }
    vmfs_group_end_lock(vol, lock);
    if (err)
        return err;
    struct vmfs_group *group = vmfs_group_find(groups, number);
    err = group ? take(groups, group, 0, false) : -ENOMEM;
    return err == -EALREADY ? 0 : err;          /* an allocation has taken it first */
}

int
vmfs_groups_pause(struct vmfs_volume *vol, struct vmfs_lock *lock, uint64_t *ret_begun)
{
    struct vmfs_buf *buf;
    int err = vmfs_buf_get(vol, lock, VMFS_VOLUME_BLOCK, VMFS_BLOCK_VOLUME, 0, &buf);
    if (err)
        return err;

    pthread_mutex_lock(&vol->groups->beginning);
    *ret_begun = le64toh(buf->volume->groups_begun);
    vmfs_buf_put(vol, buf);
    return 0;
}

void
vmfs_groups_resume(struct vmfs_volume *vol)
{
    pthread_mutex_unlock(&vol->groups->beginning);
}

/* --- all together --------------------------------------------------------------------------------------------------------------- */

/* It is not chosen again before it has been looked at again. */
static void
forget_free_space(struct vmfs_groups *groups, struct vmfs_group *group)
{
    SCOPED_LOCK(&groups->mutex);
    group->seen_free = 0;
}

/* Tries groups that fit 'choice' until one is ours.  -ENOSPC: none is left. */
static int
gain_begun(struct vmfs_groups *groups, enum choice choice)
{
    struct vmfs_group *group;
    bool held = choice == CHOOSE_HELD || choice == CHOOSE_HELD_FULL;
    for (unsigned tries = choice == CHOOSE_HELD_FULL ? 7 : 0; tries < 8 && (group = choose(groups, choice, UINT64_MAX)); tries++) {
        int err = take(groups, group, held ? GROUPS_ASK_MS : 0, false);
        if (err == 1 || (err < 0 && is_of_group(groups->vol, err))) {
            if (held) {
                forget_free_space(groups, group);
                note_failure(groups, group);
            }
            continue;
        }
        return err;
    }
    return -ENOSPC;
}

/* Looks at the volume piece by piece until a group that nobody holds is found and taken. */
static int
gain_looking(struct vmfs_groups *groups, enum choice choice)
{
    int err = gain_begun(groups, choice);
    for (uint64_t done = 0; err == -ENOSPC && done < groups->begun; done += LOOK_MORE) {
        err = vmfs_groups_look(groups, (unsigned)MIN_OF(groups->begun, (uint64_t)LOOK_MORE));
        if (!err)
            err = gain_begun(groups, choice);
    }
    return err;
}

static uint64_t
count_unknown(struct vmfs_groups *groups)
{
    uint64_t count = 0;
    SCOPED_LOCK(&groups->mutex);
    for (uint64_t n = 0; n < groups->begun; n++)
        count += !groups->table[n] || !groups->table[n]->seen || groups->table[n]->stale;
    return count;
}

/* Like gain_looking(), but a large volume that is being filled is not read again for each new group. */
static int
gain_roomy(struct vmfs_groups *groups)
{
    if (groups->begun <= LOOK_MORE)
        return gain_looking(groups, CHOOSE_ROOMY);
    int err = gain_begun(groups, CHOOSE_ROOMY);
    if (err != -ENOSPC)
        return err;
    err = vmfs_groups_look(groups, LOOK_FIRST);
    for (uint64_t left = count_unknown(groups); !err; left -= LOOK_MORE) {
        err = vmfs_groups_look_unseen(groups, LOOK_MORE, true);
        if (!err)
            err = gain_begun(groups, CHOOSE_ROOMY);
        if (err != -ENOSPC || left <= LOOK_MORE)
            break;
        err = 0;
    }
    return err;
}

/* Ahead of need, so it leaves the last groups to hosts that want space. */
static int
stock_slots(struct vmfs_groups *groups)
{
    pthread_mutex_lock(&groups->mutex);
    bool has_room = vmfs_groups_have_chunk_room(groups, NULL);
    pthread_mutex_unlock(&groups->mutex);
    if (has_room || !vmfs_groups_are_left(groups))
        return 0;

    int err = gain_roomy(groups);
    if (err == -ENOSPC && vmfs_groups_are_left(groups))
        err = vmfs_groups_begin_new(groups);
    return err == -EAGAIN ? 0 : err;    /* the next round looks at the groups that others have begun */
}

/* The group that has or can make most mirrored items of 'kind', of those that another host has 'taken', or of the others. */
static struct vmfs_group *
choose_supplier(struct vmfs_groups *groups, uint32_t kind, bool taken)
{
    const struct vmfs_super *super = &groups->vol->super;
    struct vmfs_group *best = NULL;
    uint64_t most = 0;

    SCOPED_LOCK(&groups->mutex);
    for (uint64_t n = 0; n < groups->begun; n++) {
        struct vmfs_group *group = groups->table[n];
        if (!group || group->owned || group->damaged || !group->seen || group->seen_taken != taken)
            continue;

        uint64_t chunks = MIN_OF(vmfs_mirror_room(super, group->seen_mirror_slots), group->seen_free);
        uint64_t items = vmfs_group_items_mirrored(group, kind) + chunks * vmfs_chunk_items(super, kind);
        if (items > most) {
            most = items;
            best = group;
        }
    }
    return best;
}

/* 0: something has changed, so look again.  -EBUSY: only other hosts have such groups, and we do not 'ask'.  -ENOSPC: nobody has. */
static int
gain_supplier(struct vmfs_groups *groups, uint32_t kind, bool ask)
{
    int err = vmfs_groups_look_unseen(groups, GROUPS_LOOK_MAX, true);
    if (err && err != BOT_EMEDIUM)
        return err;

    struct vmfs_group *group = choose_supplier(groups, kind, false);
    if (group) {
        err = take(groups, group, 0, true);
        return is_of_group(groups->vol, err) ? 0 : err;
    }

    err = vmfs_groups_begin_new(groups);
    if (err != -ENOSPC)
        return err == -EAGAIN ? 0 : err;

    group = choose_supplier(groups, kind, true);
    if (!group)
        return -ENOSPC;
    err = ask ? take(groups, group, GROUPS_ASK_MS, true) : -EBUSY;
    return err == -EALREADY ? 0 : err;
}

static bool
can_mirror(struct vmfs_groups *groups, uint32_t kind)
{
    SCOPED_LOCK(&groups->mutex);
    return vmfs_groups_can_mirror(groups, kind, NULL);
}

static int
gain_mirrored(struct vmfs_groups *groups, uint32_t kind, bool ask)
{
    for (unsigned n = 0; !can_mirror(groups, kind); n++) {
        int err = n < SUPPLIERS_MAX ? gain_supplier(groups, kind, ask) : BOT_ELOCKED;
        if (err)
            return err;
    }
    return 0;
}

/* Metadata goes without a mirror only if no group has room for one, or if those that have cannot be had for long. */
static int
stock_mirrored(struct vmfs_groups *groups, uint32_t kind, bool ask)
{
    int err = gain_mirrored(groups, kind, ask);
    if (err == -ENOSPC && !groups->lacks_mirrored[kind]) {
        err = vmfs_checkpoint(groups->vol, NULL);       /* what we have freed in other groups */
        if (!err)
            err = vmfs_groups_look(groups, (unsigned)MIN_OF(groups->begun, (uint64_t)GROUPS_LOOK_MAX));
        if (!err)
            err = gain_mirrored(groups, kind, ask);
    }

    uint64_t *since_ms = &groups->refused_since_ms[kind];
    if (!err || err == -ENOSPC || (err == -EBUSY && !groups->lacks_mirrored[kind]))
        *since_ms = 0;
    else if (err != -EBUSY && !*since_ms)
        *since_ms = clock_now_ms();

    bool is_refused = *since_ms && clock_now_ms() - *since_ms >= array_time_scale(REFUSED_MS);
    groups->lacks_mirrored[kind] = err == -ENOSPC || is_refused;
    return err == -EBUSY ? 0 : err;
}

int
vmfs_groups_stock_mirror(struct vmfs_groups *groups)
{
    bool ask = atomic_exchange(&groups->wants_mirrored, false);
    int err = stock_slots(groups);

    for (uint32_t kind = VMFS_CHUNK_INODES; kind <= VMFS_CHUNK_NODES; kind++) {
        int kind_err = stock_mirrored(groups, kind, ask);
        if (kind_err && (!err || err == -ENOSPC))
            err = kind_err;
    }
    return err;
}

int
vmfs_groups_gain(struct vmfs_groups *groups, bool ask)
{
    int err = -ENOSPC;
    for (unsigned round = 0; round < 3 && err == -ENOSPC; round++) {
        err = gain_roomy(groups);
        if (err != -ENOSPC)
            return err;
        err = vmfs_groups_begin_new(groups);
        if (err != -EAGAIN)             /* another host has begun groups meanwhile: they may be free */
            break;
        err = -ENOSPC;
    }
    if (err == -ENOSPC || err == BOT_ELOCKED)
        err = gain_looking(groups, CHOOSE_FREE);
    if (err == -ENOSPC && ask)
        err = gain_begun(groups, CHOOSE_HELD);
    if (err == -ENOSPC && ask)
        err = gain_begun(groups, CHOOSE_HELD_FULL);
    return err;
}

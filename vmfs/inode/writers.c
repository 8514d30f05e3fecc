/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/inode/writers.h"

#include "base/clock.h"
#include "base/scope.h"
#include "vmfs/inode/orphan_private.h"
#include "vmfs/meta/vlock.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#define SLOT_BITS 6
#define SLOT_MASK 0x3fu
#define DELAY_MS 2000u

/* A tag has the slot in its low bits, and above them a hash of the mount, which is never 0. */
static __le16
mount_tag(unsigned slot, uint32_t generation, uint32_t since)
{
    uint64_t hash = ((uint64_t)generation * 37 + since) % 1023 + 1;
    return htole16((uint16_t)(hash << SLOT_BITS | slot));
}

/* NULL if the slot has none: then its entry holds for any mount. */
static __le16 *
find_tag(struct vmfs_disk_writers *writers, unsigned slot)
{
    for (size_t i = 0; i < ARRAY_SIZE(writers->mounts); i++)
        if (writers->mounts[i] && (le16toh(writers->mounts[i]) & SLOT_MASK) == slot)
            return &writers->mounts[i];
    return NULL;
}

static void
drop_slot(struct vmfs_disk_writers *writers, unsigned slot)
{
    __le16 *tag = find_tag(writers, slot);
    if (tag)
        *tag = 0;
    writers->slots &= ~htole64(1ull << slot);
}

static void
add_self(struct vmfs_disk_writers *writers, const struct lockspace *ls)
{
    struct lock_host self = lockspace_self(ls);
    writers->slots |= htole64(1ull << self.slot);
    for (size_t i = 0; i < ARRAY_SIZE(writers->mounts); i++) {
        if (!writers->mounts[i]) {
            writers->mounts[i] = mount_tag(self.slot, self.generation, lockspace_since(ls));
            return;
        }
    }
}

struct update {
    struct vmfs_inode *inode;
    bool of_running_guest;
    uint64_t expired; /* slots */
    struct vmfs_disk_writers writers;
};

/* Sets update->writers to what the inode should have.  Returns whether that is a change. */
static bool
plan(struct update *update, const struct vmfs_disk_inode *disk)
{
    struct vmfs_inode *inode = update->inode;
    if (!S_ISREG(le32toh(disk->mode)))
        return false;

    update->writers = disk->writers;
    uint64_t dropped = update->expired | 1ull << lockspace_self(inode->vol->ls).slot;
    for (; dropped; dropped &= dropped - 1)
        drop_slot(&update->writers, (unsigned)__builtin_ctzll(dropped));

    /* In this order, a concurrent last close either is seen here or sees 'is_recorded'. */
    if (!update->of_running_guest && inode->has_writer) {
        inode->is_recorded = true;
        if (inode->has_writer)
            add_self(&update->writers, inode->vol->ls);
    }

    return memcmp(&update->writers, &disk->writers, sizeof disk->writers) != 0;
}

static int
store(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    struct update *update = arg;
    if (plan(update, tree->inode->inode))
        vmfs_tx_set(tx, tree->inode, inode->writers, update->writers);
    return 0;
}

static int
apply(struct update *update)
{
    struct vmfs_inode *inode = update->inode;
    struct vmfs_access access;

    update->of_running_guest = vmfs_lock_is_pinned(inode->vol, inode->lock);
    int err = vmfs_access_map(&access, inode, false);
    if (err)
        return err;

    bool changes = plan(update, access.tree.inode->inode);
    vmfs_access_unmap(&access);
    return changes ? vmfs_inode_change_begun(inode, store, update) : 0;
}

void
vmfs_writers_add(struct vmfs_inode *inode)
{
    inode->has_writer = true;
}

int
vmfs_writers_record(struct vmfs_inode *inode)
{
    int err = apply(&(struct update){ .inode = inode });
    return err == -ESTALE ? 0 : err;
}

uint32_t
vmfs_writers_delay_ms(const struct vmfs_volume *vol)
{
    return DELAY_MS + 2 * vol->super.beat_interval_ms;
}

static int
read_slots(const struct vmfs_tree *tree, void *arg)
{
    *(uint64_t *)arg = le64toh(tree->inode->inode->writers.slots);
    return 0;
}

/* Returns false if it is to be tried again. */
static bool
try_remove(struct vmfs_inode *inode)
{
    struct vmfs_volume *vol = inode->vol;
    uint64_t slots;

    int err = vmfs_lock_begin(vol, inode->lock, VMFS_LOCK_WRITE, vmfs_writers_delay_ms(vol));
    if (!err) {
        err = vmfs_writers_record(inode);
        vmfs_lock_close(vol, inode->lock, VMFS_LOCK_WRITE);
    } else if (err == BOT_ELOCKED && !vmfs_inode_read_within(inode, read_slots, &slots, 0)) {
        return !(slots >> lockspace_self(vol->ls).slot & 1); /* the guest has migrated */
    }

    bool is_damage = err <= BOT_ECHECKSUM && err >= BOT_ECORRUPT;
    return !err || vmfs_check(vol) || is_damage;
}

void
vmfs_writers_remove(struct vmfs_inode *inode)
{
    struct vmfs_orphans *orphans = *vmfs_inodes_orphans(inode->vol);
    if (!orphans || vmfs_check(inode->vol) || try_remove(inode))
        return;

    struct closed_file *file = malloc(sizeof *file);
    if (!file)
        return;

    SCOPED_LOCK(&orphans->mutex);
    *file = (struct closed_file){
        .number = inode->number,
        .generation = inode->generation,
        .next = orphans->closed,
    };
    orphans->closed = file;
    orphans->closed_not_before_ms = clock_now_ms() + VMFS_WRITERS_RETRY_MS;
    pthread_cond_broadcast(&orphans->changed);
}

void
vmfs_writers_retry(struct vmfs_volume *vol)
{
    struct vmfs_orphans *orphans = *vmfs_inodes_orphans(vol);

    pthread_mutex_lock(&orphans->mutex);
    struct closed_file *file = orphans->closed;
    orphans->closed = NULL;
    pthread_mutex_unlock(&orphans->mutex);

    while (file) {
        struct closed_file *next = file->next;
        struct vmfs_inode *inode;
        if (!orphans->quit && !vmfs_inode_get(vol, file->number, file->generation, &inode)) {
            vmfs_writers_remove(inode);
            vmfs_inode_put(inode);
        }
        free(file);
        file = next;
    }
}

/* Which of the slots 'others' no longer have the mount that made their entry. */
static uint64_t
find_expired(struct lockspace *ls, struct vmfs_disk_writers *writers, uint64_t others)
{
    struct lock_slot_info slots[LOCK_SLOTS_MAX] = { 0 };
    uint64_t expired = 0;

    lockspace_slots(ls, slots, LOCK_SLOTS_MAX);
    for (unsigned i = 0; i < LOCK_SLOTS_MAX; i++) {
        const __le16 *tag = find_tag(writers, i);
        if (slots[i].state == LOCK_SLOT_FREE ||
            (tag && *tag != mount_tag(i, slots[i].generation, slots[i].since)))
            expired |= 1ull << i;
    }
    return expired & others;
}

int
vmfs_writers_get(struct vmfs_inode *inode, uint64_t *ret_slots)
{
    struct lockspace *ls = inode->vol->ls;
    struct update update = { .inode = inode };
    uint64_t self = 1ull << lockspace_self(ls).slot;

    int err = apply(&update);
    uint64_t others = le64toh(update.writers.slots) & ~self;
    if (!err && others && find_expired(ls, &update.writers, others)) {
        err = lockspace_look(ls); /* the entry may be newer than our view of its slot */
        update.expired = find_expired(ls, &update.writers, others);
        if (!err)
            err = apply(&update);
    }

    *ret_slots = (others & ~update.expired) | (inode->has_writer ? self : 0);
    return err;
}

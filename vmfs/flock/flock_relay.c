/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Locks of programs, for the next daemon: programs go on when this one dies, and keep what they have locked.
 *
 * Each lock of a file is an entry.  When something changes, all of the file's are written anew, and then the old ones are taken out: whoever
 * dies in between leaves a program more than it has, never less, and the request that was not answered is done again and puts that right.
 * To other hosts this one stays the same (lockspace_since()), so what their records say of it stays true.
 */
#include "vmfs/flock/flock.h"

#include "base/log.h"
#include "vmfs/relay.h"

#include <errno.h>

struct relay_flock {
    _Atomic uint32_t counts;
    uint32_t next;                      /* of the same file, or free; means nothing to the next daemon */
    uint64_t number;
    struct vmfs_span span;              /* of flock(2) only 'owner' and 'mode' */
    uint32_t generation;
    uint32_t kind;
};

static struct relay_flock *
entries_of(const struct vmfs_flocks *flocks, uint32_t *ret_max)
{
    uint64_t bytes;
    struct relay_flock *entries = relay_part(flocks->vol->relay, RELAY_FLOCKS, &bytes);
    *ret_max = (uint32_t)(bytes / sizeof *entries);
    return entries;
}

/* Puts one more before 'next'; returns its index, or 'next' if there is no room. */
static uint32_t
put(struct vmfs_flocks *flocks, const struct flock_file *file, enum vmfs_flock_kind kind, const struct vmfs_span *span, uint32_t next)
{
    uint32_t max, *begun = &relay_head(flocks->vol->relay)->flocks, new = flocks->left_free;
    struct relay_flock *entries = entries_of(flocks, &max);
    if (!new && *begun + 1 >= max) {
        log_warn("inode %lu: too many file locks: if mount.botella dies, this one is lost", (unsigned long)file->number);
        return next;
    }
    if (new)
        flocks->left_free = entries[new].next;
    else
        new = ++*begun;
    struct relay_flock *entry = &entries[new];
    entry->next = next;
    entry->number = file->number;
    entry->generation = file->generation;
    entry->kind = kind;
    entry->span = *span;
    entry->span.next = NULL;
    atomic_store(&entry->counts, 1);
    return new;
}

void
vmfs_flock_leave(struct vmfs_flocks *flocks, struct flock_file *file)
{
    uint32_t max, old = file->left, new = 0;
    if (!flocks->vol->relay)
        return;
    for (const struct flock_holder *holder = file->holders; holder; holder = holder->next)
        new = put(flocks, file, VMFS_FLOCK_FILE, &(struct vmfs_span){ .owner = holder->owner, .mode = holder->mode }, new);
    for (const struct vmfs_span *span = file->spans.first; span; span = span->next)
        new = put(flocks, file, VMFS_FLOCK_SPAN, span, new);
    file->left = new;
    for (struct relay_flock *entries = entries_of(flocks, &max); old;) {
        uint32_t next = entries[old].next;
        atomic_store(&entries[old].counts, 0);
        entries[old].next = flocks->left_free;
        flocks->left_free = old;
        old = next;
    }
}

int
vmfs_flocks_take_up(struct vmfs_flocks *flocks, int (*each)(struct vmfs_flocks *flocks, const struct vmfs_flock *had))
{
    uint32_t max, begun = relay_head(flocks->vol->relay)->flocks;
    struct relay_flock *entries = entries_of(flocks, &max);
    int err = 0;
    for (uint32_t i = 1; !err && i <= begun; i++) {
        const struct relay_flock *entry = &entries[i];
        const struct vmfs_flock had = { .number = entry->number, .generation = entry->generation, .kind = entry->kind,
                                        .mode = entry->span.mode, .owner = entry->span.owner, .span = entry->span };
        if (entry->counts)
            err = each(flocks, &had);
    }
    /* All are written anew behind these, which are free then. */
    struct flock_file *file;
    for (unsigned i = 0; !err && i < VMFS_FLOCK_BUCKETS; i++)
        LIST_FOREACH(file, &flocks->buckets[i], link)
            vmfs_flock_leave(flocks, file);
    for (uint32_t i = 1; !err && i <= begun; i++) {
        atomic_store(&entries[i].counts, 0);
        entries[i].next = flocks->left_free;
        flocks->left_free = i;
    }
    return err;
}

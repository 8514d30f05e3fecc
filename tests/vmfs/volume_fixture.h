/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A volume in memory with real cache, locks, transactions and journal, on one or more hosts, for tests of what stands on them.
 *
 *      struct volume_array array;          the LUN: made by mkfs (vmfs_mkfs_write()), with a journal set aside for each slot
 *      struct volume_host host;            a host that has it mounted
 *
 * The journals are at the end of the volume; the group in the middle belongs to the test, which may put locks and nodes where
 * volume_inode() and volume_node() say.  Groups know nothing of that: tests that allocate must not fill the volume.
 */
#ifndef BOTELLA_TESTS_VMFS_VOLUME_FIXTURE_H
#define BOTELLA_TESTS_VMFS_VOLUME_FIXTURE_H

#include "tests/vmfs/fake_lockspace.h"
#include "tests/vmfs/ram_lun.h"
#include "vmfs/meta/journal.h"
#include "vmfs/meta/replay.h"
#include "vmfs/meta/vlock.h"

struct volume_array {
    struct ram_lun *ram;
    struct vmfs_super super;
    uint64_t journal_bytes;             /* of each slot's journal */
};

#define VOLUME_INODES 256u              /* numbers of them for volume_inode() */
#define VOLUME_NODES 2048u              /* and for volume_node() */

/* The n-th inode number (block of a lock place) and the n-th block for a node that belong to the test. */
uint64_t volume_inode(const struct volume_array *array, unsigned n);
uint64_t volume_node(const struct volume_array *array, unsigned n);

struct volume_host {
    struct volume_array *array;
    struct vmfs_volume vol;             /* use this */
    struct lockspace *ls;
    unsigned number;                    /* of the host: its uuid */
    uint64_t cache_bytes;
    struct vmfs_journal_options options;
    struct vmfs_replay_report report;   /* of the last replay this host did */
    int (*replayed)(void *arg, struct volume_host *host, unsigned slot, const struct lock_slot_info *info);
    void *arg;                          /* 'replayed', if set, is called after a replay, before the slot is free (adoption) */
};

/* Makes the array: 'size' bytes (at least 256 MiB), journals of 'journal_bytes'. */
void volume_array_up(struct volume_array *array, uint64_t size, uint64_t journal_bytes, bool volatile_cache);
/* The same on a LUN that is there already (a copy of an image). */
void volume_array_on(struct volume_array *array, struct ram_lun *ram, const struct volume_array *like);
void volume_array_down(struct volume_array *array);

/* Mounts on host 'number' (0 to 15); replays its own journal if it was mounted and died without being recovered. */
void volume_host_up(struct volume_host *host, struct volume_array *array, unsigned number);
/* The same; returns the error instead of failing the test. */
int volume_host_try_up(struct volume_host *host, struct volume_array *array, unsigned number) BOT_CHECK_RESULT;
/* Unmounts: everything at home, all locks released, slot freed. */
void volume_host_down(struct volume_host *host);
/* The host dies: what is in memory is lost, its locks stay until somebody recovers it or the host comes up again. */
void volume_host_crash(struct volume_host *host);

/* Writes a free lock record for inode number 'inode'. */
void volume_lock_format(struct volume_host *host, uint64_t inode);
/* Gets the lock of 'inode' and begins it for WRITE. */
struct vmfs_lock *volume_lock_begin(struct volume_host *host, uint64_t inode);
/* Ends and puts it. */
void volume_lock_end(struct volume_host *host, struct vmfs_lock *lock);

#endif

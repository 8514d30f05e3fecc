/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Hosts that have a volume in memory mounted by vmfs_mount(), over the lockspace of fake_lockspace.h: everything is real but
 * heartbeats and fencing.
 */
#ifndef BOTELLA_TESTS_VMFS_MOUNT_FIXTURE_H
#define BOTELLA_TESTS_VMFS_MOUNT_FIXTURE_H

#include "tests/vmfs/fake_lockspace.h"
#include "tests/vmfs/ram_lun.h"
#include "vmfs/core.h"
#include "vmfs/fsck/fsck.h"
#include "vmfs/vmfs.h"

struct mount_host {
    struct vmfs_volume *vol;
    struct vmfs_inode *root;
};

/* Makes a LUN of 'size' bytes with an empty volume on it. */
struct ram_lun *mount_lun(uint64_t size, bool volatile_cache);
/* The same, with logical sectors of 'block_bytes' instead of 512. */
struct ram_lun *mount_lun_with(uint64_t size, bool volatile_cache, uint32_t block_bytes);
/* Checks it as fsck.botella does (no host has it mounted any more): fails the test if anything is wrong. */
struct fsck_result mount_lun_check(struct ram_lun *ram);
/* The same, and frees it. */
struct fsck_result mount_lun_check_and_free(struct ram_lun *ram);
/* The same; returns how many clusters are in use. */
uint64_t mount_lun_free(struct ram_lun *ram);

/* Mounts it on host 'number' (0 to 15). */
void mount_up(struct mount_host *host, struct ram_lun *ram, unsigned number);
/* The same, with what an earlier daemon has left in 'relay' (NULL: nothing). */
void mount_up_with(struct mount_host *host, struct ram_lun *ram, unsigned number, struct relay *relay);
/* Ends the free-space thread, whose I/O could meet a fault meant for the test's own.  vmfs_freeq_step() still works. */
void mount_without_freeq_thread(struct mount_host *host);
/* Also ends background copies and timed commits, so that the LUN sees only the I/O that the test asks for. */
void mount_without_timers(struct mount_host *host);
/* Does the pending background I/O now, so that it neither meets a fault meant for the test's own nor is counted with it. */
void mount_settle(struct mount_host *host);
/* Does what these hosts' mount daemons would, until the volume has all features and its mirror has no gaps. */
void mount_upgrade(struct mount_host *hosts, unsigned count);
/* Unmounts cleanly. */
void mount_down(struct mount_host *host);
/* The host dies; its slot stays. */
void mount_crash(struct mount_host *host);

/* Short forms that fail the test when the call fails. */
struct vmfs_inode *mount_make(struct vmfs_inode *dir, const char *name, mode_t mode);
/* Makes files in the root until one is in the place 'number', which a deleted one had, and returns that one.  NULL: none is, as this host
 * takes its places from another group now. */
struct vmfs_inode *mount_make_at(struct mount_host *host, uint64_t number);
struct vmfs_inode *mount_walk(struct mount_host *host, const char *path);
/* Number of entries of 'dir'; each name is told to 'each' if not NULL. */
unsigned mount_list(struct vmfs_inode *dir, void (*each)(void *arg, const char *name), void *arg);
nlink_t mount_links(struct vmfs_inode *inode);
/* Fails the test if deleted snapshots of 'inode' still have something to give back: nobody had to ask for it. */
void mount_check_reaped(struct vmfs_inode *inode);

#endif

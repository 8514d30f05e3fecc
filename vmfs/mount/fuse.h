/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The FUSE front end of a mounted volume.
 *
 *      kernel --/dev/fuse--> the LUN's thread (fuse_data.c: reads and writes that need no waiting) --> vmfs.h
 *                                  `-------> worker threads (fuse.c), for the rest (fuse_op.c) ---------^
 *
 * Node id = inode number (1 for the root), file handle = the inode's generation and a number: no state that could be lost.  Reads and
 * writes are answered from the LUN's completions; a worker is blocked only by what has to wait (metadata, locks, new space).
 */
#ifndef BOTELLA_VMFS_MOUNT_FUSE_H
#define BOTELLA_VMFS_MOUNT_FUSE_H

#include "vmfs/vmfs.h"

/* Unlisted attributes of the root directory, through which the helpers of mount(8) and umount(8) reach the daemon. */
#define VMFS_XATTR_SYNC      "trusted.botella.sync"         /* reading it makes all completed changes durable; ENOLINK: suspended */
#define VMFS_XATTR_EXIT_FILE "trusted.botella.exit-file"    /* the path of the exit file (exit_file.h) */

struct vmfs_fuse;

struct vmfs_fuse_options {
    const char *source;         /* shown as what is mounted */
    const char *mount_options;  /* more options for the kernel, "nosuid,noexec", or NULL */
    const char *exit_file;      /* the value of VMFS_XATTR_EXIT_FILE, or NULL */
    bool keeps_spans;           /* the kernel leaves the locks of fcntl(2) to us */
    bool debug;                 /* print every request */
    /* Called when the kernel caches too many inodes; must not wait for the volume.  May be NULL. */
    void (*crowded)(const char *mount_point);
    /* For the daemon after this one, and of the one before if 'device' (its /dev/fuse; becomes ours) is not -1.  NULL: there is none. */
    struct relay *relay;
    int device;
};

/* Makes one for 'vol'; the texts of 'options' must stay.  With 'device' everything that the kernel has open is open for the volume again:
 * this is then called from within vmfs_mount() (vmfs_mount_options.reopen). */
int vmfs_fuse_new(struct vmfs_volume *vol, const struct vmfs_fuse_options *options, struct vmfs_fuse **ret_fuse) BOT_CHECK_RESULT;
/* Mounts its volume on directory 'mount_point' (must stay), or goes on where it is mounted.  After an error it can only be closed. */
int vmfs_fuse_mount(struct vmfs_fuse *fuse, const char *mount_point) BOT_CHECK_RESULT;
/* The descriptor of /dev/fuse; stays ours. */
int vmfs_fuse_device(const struct vmfs_fuse *fuse);
/* Starts to serve, on threads of its own; 'ended'(arg) is called on one of them when the kernel has let go (umount). */
int vmfs_fuse_start(struct vmfs_fuse *fuse, void (*ended)(void *arg), void *arg) BOT_CHECK_RESULT;
/* The volume is lost: answers all that is under way with EIO. */
void vmfs_fuse_lost(struct vmfs_fuse *fuse);
/* After it has ended: waits for the threads and frees.  Unmounts if it never began to serve.  NULL is fine. */
void vmfs_fuse_close(struct vmfs_fuse *fuse);

#endif

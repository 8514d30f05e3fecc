/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A mounted volume as volume.c knows it; everybody else uses struct vmfs_volume (core.h) or vmfs.h. */
#ifndef BOTELLA_VMFS_VOLUME_VOLUME_H
#define BOTELLA_VMFS_VOLUME_VOLUME_H

#include "base/scope.h"
#include "vmfs/meta/buf.h"
#include "vmfs/core.h"
#include "vmfs/vmfs.h"

struct vmfs_mounted {
    struct vmfs_volume vol;
    struct vmfs_watch watch;
    void *arg;
    pthread_rwlock_t open_lock;     /* over 'open': held shared while the lock layer's callbacks use the parts */
    bool open;
    pthread_mutex_t mutex;          /* over 'quit' */
    pthread_cond_t changed;
    bool quit, keeper_started, space_low;
    pthread_t keeper;
    uint64_t misled;                /* the file that was told of last */
    int follow_error;               /* the keeper's last: told when it changes */
    pthread_mutex_t follow_mutex;   /* one thread at a time follows the volume's size; taken before any cluster lock */
    pthread_mutex_t recycle_mutex;  /* one writer at a time purges the recycle bin */
    struct purser *purser;          /* NULL: nobody keeps its logbook */
    struct request_poll *_Atomic request_poll;      /* NULL: the mount is not standalone */
};

static inline struct vmfs_mounted *
vmfs_mounted_of(struct vmfs_volume *vol)
{
    return CONTAINER_OF(vol, struct vmfs_mounted, vol);
}

/* Whoever changes the superblock of a mounted volume holds its 'follow_mutex' and begins to use the volume's lock.  (follow.c) */
int vmfs_volume_lock(struct vmfs_volume *vol, uint64_t timeout_ms, struct vmfs_lock **ret_lock) BOT_CHECK_RESULT;
int vmfs_volume_unlock(struct vmfs_volume *vol, struct vmfs_lock *lock) BOT_CHECK_RESULT;

#endif

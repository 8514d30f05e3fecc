/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The threads that have begun a read batch (base/read_batch.h), and when.  No I/O. */
#ifndef BOTELLA_VMFS_MOUNT_FUSE_BATCH_H
#define BOTELLA_VMFS_MOUNT_FUSE_BATCH_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#define FUSE_BATCHES_MAX 64
#define FUSE_BATCH_NS 5000000000ULL /* a thread may die in its batch, and its ID be used again */

struct fuse_batches {
    pthread_mutex_t mutex;
    struct fuse_batch {
        uint32_t thread; /* 0: unused */
        uint64_t began_ns;
        bool covers_files;
    } all[FUSE_BATCHES_MAX];
};

/* Replaces the thread's earlier batch, or else the oldest.  'thread' 0 is ignored: it stands for
 * every process outside our PID namespace. */
void fuse_batch_begin(struct fuse_batches *batches, uint32_t thread, uint64_t now_ns);
/* Moves the beginning of the thread's batch back, if vmfs_as_of_joined() allows it. */
void fuse_batch_join(struct fuse_batches *batches, uint32_t thread, uint64_t began_ns);
void fuse_batch_end(struct fuse_batches *batches, uint32_t thread);
/* Returns the instant whose state a request of 'thread' must see. */
uint64_t fuse_batch_as_of(struct fuse_batches *batches, uint32_t thread, uint64_t now_ns);
/* Extends the thread's batch to OPEN and READ. */
void fuse_batch_cover_files(struct fuse_batches *batches, uint32_t thread);
/* The instant for those requests; 0 outside of such a batch. */
uint64_t fuse_batch_files_as_of(struct fuse_batches *batches, uint32_t thread, uint64_t now_ns);

#endif

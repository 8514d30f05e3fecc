/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What keeps the data I/O of one file apart from what would pull the ground from under it.
 *
 * gate     Every read and write is inside the gate from before it looks at the map until its last byte has landed; it may
 *          leave on another thread.  Whoever takes a snapshot, truncates, or moves the file to another host closes the gate: then
 *          nothing is inside, and what comes waits outside.
 * ranges   Writes and discards that change what is mapped or written, and writes that must read first, hold the range of
 *          whole clusters they touch; two of them never overlap.
 * patches  A write of part of a LUN's block reads the block and writes all of it back, which would undo a write that lands in between.
 *          Its range does not stop writes in place, as they hold none.  So the gate lists those, under the mutex that they take anyway.
 *          A patch waits for the listed writes to its blocks, and later ones must take their range.  A listed write never waits for a
 *          range, so the two cannot deadlock.
 */
#ifndef BOTELLA_VMFS_INODE_GATE_H
#define BOTELLA_VMFS_INODE_GATE_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

struct vmfs_io;

struct vmfs_patch {
    uint64_t from, to;          /* bytes of the file, in whole blocks */
    LIST_ENTRY(vmfs_patch) in_gate;
};

struct vmfs_gate {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    unsigned inside;
    unsigned closed;            /* by how many: they take turns */
    LIST_HEAD(, vmfs_io) writes;        /* inside, and allowed to go to the LUN without a range */
    LIST_HEAD(, vmfs_patch) patches;
};

void vmfs_gate_init(struct vmfs_gate *gate);
void vmfs_gate_destroy(struct vmfs_gate *gate);
/* Waits while the gate is closed. */
void vmfs_gate_enter(struct vmfs_gate *gate);
/* False, without waiting, if it is closed. */
bool vmfs_gate_try_enter(struct vmfs_gate *gate);
/* The same for 'io', which is listed if it is a write.  Also false if a patch overlaps that write. */
bool vmfs_gate_try_enter_io(struct vmfs_gate *gate, struct vmfs_io *io);
/* Lists a write that is inside already.  False if a patch overlaps it. */
bool vmfs_gate_list_write(struct vmfs_gate *gate, struct vmfs_io *io);
/* Whether anybody is inside now. */
bool vmfs_gate_is_used(struct vmfs_gate *gate);
/* From any thread; does not block. */
void vmfs_gate_leave(struct vmfs_gate *gate);
/* The same for 'io', which may be listed. */
void vmfs_gate_leave_io(struct vmfs_gate *gate, struct vmfs_io *io);
/* Waits for others who have closed it, closes it and waits until nobody is inside. */
void vmfs_gate_close(struct vmfs_gate *gate);
void vmfs_gate_open(struct vmfs_gate *gate);

/* Waits until no listed write overlaps 'patch', and keeps it so until the end.  The caller holds a range around it. */
void vmfs_gate_begin_patch(struct vmfs_gate *gate, struct vmfs_patch *patch);
void vmfs_gate_end_patch(struct vmfs_gate *gate, struct vmfs_patch *patch);

struct vmfs_range {             /* belongs to who holds it */
    uint64_t from, to;
    struct vmfs_range *next;
    bool leads;                 /* who holds it looks after those that follow: */
    struct vmfs_io *followers;  /* linked by 'next', in order */
};

struct vmfs_ranges {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct vmfs_range *held;
};

void vmfs_ranges_init(struct vmfs_ranges *ranges);
void vmfs_ranges_destroy(struct vmfs_ranges *ranges);
/* Waits until nobody holds any of [from, to), then holds it; 'range->leads' is the caller's to set before. */
void vmfs_ranges_lock(struct vmfs_ranges *ranges, struct vmfs_range *range, uint64_t from, uint64_t to);
/* The same if nobody does now. */
bool vmfs_ranges_try_lock(struct vmfs_ranges *ranges, struct vmfs_range *range, uint64_t from, uint64_t to);
/* Returns those who have followed it. */
struct vmfs_io *vmfs_ranges_unlock(struct vmfs_ranges *ranges, struct vmfs_range *range);
/* If somebody who 'leads' holds any of [from, to): 'io' is his from now on. */
bool vmfs_ranges_follow(struct vmfs_ranges *ranges, struct vmfs_io *io, uint64_t from, uint64_t to);

#endif

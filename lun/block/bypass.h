/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Bypasses: disks of the kernel that stand for a file on a volume, and lead to it in one of two ways.
 *
 *      off     program --> /dev/dm-N --> /dev/loopM --> the file in the mount --> mount.botella --> LUN
 *      on      program --> /dev/dm-N --------------------------------------------------------------> LUN
 *
 * Whoever wants to use the file makes the bypass (bypass_make()); it is off.  mount.botella finds it by its id, and switches it on while
 * the file's places are its own and stay what they are (vmfs/inode/bypass.c).  To switch it off takes no memory and nobody's help: the table
 * for that lies ready in the kernel.  When that is done nothing is under way on the other way any more.
 *
 * It ends by itself: the kernel removes it, and the loop device with it, when the last program has closed it.
 *
 * The kernel's sessions (nexuses) belong to all that write to a block device.  So a key that is registered there lets a bypass in too,
 * whoever registers it and for whatever reason: every REGISTER through a block device switches the bypasses to it off first
 * (block_scsi.c), and they stay off until the lock layer has seen that this host still has its slot (lockspace_confirmed()).
 *
 * The ioctls of the device mapper are used as they are: libdevmapper is not made for threads, and a switch that waits for the LUN must
 * not keep others from theirs.  All functions may be called from any thread, and block.
 */
#ifndef BOTELLA_LUN_BLOCK_BYPASS_H
#define BOTELLA_LUN_BLOCK_BYPASS_H

#include "base/err.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define BYPASS_ID_SIZE    128
#define BYPASS_ID_PREFIX  "BOTELLA-"    /* of all ids */
#define BYPASS_PIECES_MAX 65536u

struct bypass {                 /* open descriptors, the caller's */
    int writes, reads;          /* of the disk */
    int loop;                   /* keeps the loop device: to stay open as long as the disk is, and never to be used; for writing only */
};

#define BYPASS_NONE { -1, -1, -1 }

/* Where bytes of the file lie on the LUN; one after the other they are the whole file. */
struct bypass_piece {
    uint64_t bytes, offset;
};

/* Makes the bypass 'id' for 'file', open for reading and writing; its size and block size stay those of now.  -EEXIST: there is one
 * already; -EOPNOTSUPP: this kernel has no device mapper, or no loop devices. */
int bypass_make(const char *id, int file, uint32_t block_bytes, struct bypass *ret_bypass) BOT_CHECK_RESULT;
/* BYPASS_NONE is fine, and what it becomes. */
void bypass_close(struct bypass *bypass);

/*
 * Switches 'id' on.  Waits until what is under way through the mount has ended, and then asks 'may', which must not block: false, it stays
 * off, and -EAGAIN is returned.  Who wants it off after that, and makes 'may' say no before calling bypass_off(), has it off.
 * -ENXIO: there is none (any more).
 */
int bypass_on(const char *id, dev_t lun, const struct bypass_piece *pieces, unsigned count, bool (*may)(void *arg), void *arg)
    BOT_CHECK_RESULT;

/* Returns when 'id' is off and nothing of it is under way to the LUN, or when there is none.  Clears up behind a process that died while
 * it switched. */
void bypass_off(const char *id);
/* The same for all bypasses to the block device 'lun', to a multipath device above it, or to one of its paths.  An error, which is in the
 * log: there may be one that is on. */
int bypass_off_all(dev_t lun) BOT_CHECK_RESULT;

/* Whether 'id' is on: 1, 0, -ENXIO if there is none, or why that cannot be seen. */
int bypass_is_on(const char *id) BOT_CHECK_RESULT;

/* Calls 'each' for all ids that begin with 'prefix', until it returns something else than 0, which is returned then.  An error: there may be
 * others. */
int bypass_list(const char *prefix, int (*each)(void *arg, const char *id), void *arg) BOT_CHECK_RESULT;

#endif

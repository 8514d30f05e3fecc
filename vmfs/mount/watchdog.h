/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The host watchdog for a volume whose array does not keep a stalled host out: with fence = time
 * (lock/timeouts.h, 2), or if it may forget its reservations (lockspace_may_forget()).
 *
 *      mount.botella --deadline--> RUN_DIR/watchdog/mount-XXXXXX <--reads-- botella-watchdog
 *                                                                                  | feeds
 *                                                                             /dev/watchdog
 *
 * The device takes one user, so one botella-watchdog serves all volumes; a mount.botella starts it
 * whenever there is none.  It feeds the device only while the reset would still come before every
 * deadline.  A deadline is W after the lease's end, or after the present if that is later, so a
 * mount.botella that is stopped with a write in hand never sends it to a recovered volume.
 *
 * A deadline counts while its file is locked.  A mount.botella that has died writes no more, and
 * causes no reset; nor does an outage of the LUN.
 *
 * If no device is named, the feeder takes the first that suits, and loads softdog if none does.  It
 * does so only for the machine's own run directory: any other belongs to one of several hosts on a
 * machine, which must not reset it unasked.
 */
#ifndef BOTELLA_VMFS_MOUNT_WATCHDOG_H
#define BOTELLA_VMFS_MOUNT_WATCHDOG_H

#include "base/err.h"

#include <fcntl.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define WATCHDOG_PERIOD_MS 250
#define WATCHDOG_TIMEOUT_S 4     /* asked of the device */
#define WATCHDOG_TIMEOUT_MAX_S 5 /* accepted; W is at least 6 s */
#define WATCHDOG_NEVER UINT64_MAX
#define WATCHDOG_PREFIX "mount-" /* a file with a uint64_t of clock_now_ms() */
#define WATCHDOG_FEEDER "feeder" /* locked by botella-watchdog */
#define WATCHDOG_ANY "any"       /* in place of its argument DEVICE */

struct watchdog;

/* 'device' is a path, or NULL for any; 'wait_ms' is W.  Returns 0, or an error with 'why'. */
int watchdog_start(const char *device, const char *run_dir, uint32_t wait_ms,
                   struct watchdog **ret_watchdog, char *why, size_t why_size) BOT_CHECK_RESULT;
/* The lease was renewed.  From any thread.  Accepts NULL. */
void watchdog_renew(struct watchdog *watchdog, uint64_t lease_end_ms);
/* When nothing is written any more.  Accepts NULL. */
void watchdog_stop(struct watchdog *watchdog);

/* W after its lease, a process that has kept running has no write left. */
static inline uint64_t
watchdog_deadline_ms(uint64_t now_ms, uint64_t lease_end_ms, uint32_t wait_ms)
{
    if (now_ms > lease_end_ms + wait_ms)
        return WATCHDOG_NEVER;
    return (now_ms > lease_end_ms ? now_ms : lease_end_ms) + wait_ms;
}

static inline bool
watchdog_is_locked(int fd)
{
    struct flock lock = { .l_type = F_WRLCK };
    return fcntl(fd, F_OFD_GETLK, &lock) || lock.l_type != F_UNLCK;
}

#endif

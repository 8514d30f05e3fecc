/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Kills the processes of a guest and waits for their end, without blocking the loop: QEMU, swtpm,
 * and whatever else is in its control group.  guest_clean() can follow at once.
 */
#ifndef BOTELLA_HYPERVISOR_LAUNCH_GUEST_REAP_H
#define BOTELLA_HYPERVISOR_LAUNCH_GUEST_REAP_H

#include "base/err.h"

#include <qb/qbloop.h>
#include <stdbool.h>

struct guest;

typedef void guest_reaped(struct guest *guest);

struct reaping {
    guest_reaped *done;
    bool watched; /* QEMU's pidfd is in the loop */
    qb_loop_timer_handle timer;
    uint64_t began_ms;
    struct log_look *look; /* a read of QEMU's log that others start; it is cancelled here */
};

/* Kills them, removes the group and calls 'done', possibly before it returns.  It gives up on a
 * process that hangs in the kernel.  QEMU's exit status is left for process_ended(). */
void guest_reap(struct guest *guest, guest_reaped *done);
/* Does that once QEMU has exited. */
int guest_reap_on_exit(struct guest *guest, guest_reaped *done) BOT_CHECK_RESULT;
/* Blocks instead: only while botellad starts or stops. */
void guest_reap_now(struct guest *guest);
void guest_reap_cancel(struct guest *guest);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Prestarted QEMUs, for guests that this host may have to restart.
 *
 * Such a QEMU has the command line, user, control group and confinement of a cold start, but waits
 * for the first connection to its monitor.  That is before it opens a file of the guest, allocates
 * its memory or creates a device; its taps are down and on no bridge.  A launch takes it over if it
 * would start the same QEMU, and otherwise ends it.
 *
 * Each is held by a placeholder: a struct guest that is not among the host's guests and whose state
 * machine never runs.  Its run directory is RUNDIR/ready/NAME until the takeover.
 */
#ifndef BOTELLA_HYPERVISOR_LAUNCH_GUEST_PRESTART_H
#define BOTELLA_HYPERVISOR_LAUNCH_GUEST_PRESTART_H

#include "hypervisor/guest.h"

#define PRESTART_BYTES (16u << 20) /* what each counts against the budget */
#define PRESTART_FOLDER "ready"
#define PRESTART_PENDING "its QEMU has not been started yet"

struct prestart_request {
    const char *name, *volume; /* its mount point */
    const char *definition;    /* as in guest.conf */
    unsigned priority;
    void *context;    /* the caller's */
    const char *cold; /* result: why it has no QEMU, valid until the loop goes on; NULL: it has */
};

/* Works towards a QEMU for each of 'requests', which it sorts by priority, and ends all others.
 * Starts only a few, so call it every second. */
void prestart_follow(struct guest_host *host, struct prestart_request *requests, size_t count,
                     uint64_t budget_bytes);

/* Ends those of an earlier botellad, and all of this one.  Both block. */
void prestart_sweep(struct guest_host *host);
void prestart_close(struct guest_host *host);

/* Whether the control group of that name is a placeholder's. */
bool prestart_has_group(const struct guest_host *host, const char *name);
/* The launch of a placeholder has ended. */
void prestart_launched(struct guest *holder, int error);

#endif

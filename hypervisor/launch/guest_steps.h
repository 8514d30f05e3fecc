/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A launch leads from a run record that is ours, or from an incoming migration, to a QEMU.  It is
 * the list of steps in guest_steps.c, run in order on the loop.  No step knows the next one.
 *
 * A step returns 0, or a negative error after guest_say().  For each piece of asynchronous work it
 * takes a ticket, and it lasts until all of them are done:
 *
 *      work->ticket = launch_wait(guest);
 *      ...
 *      struct guest *guest = launch_guest(&work->ticket);
 *      if (guest)
 *          launch_done(guest, error);
 *
 * After an error, or if the guest was stopped meanwhile, its state machine gets LAUNCH_FAILED.
 */
#ifndef BOTELLA_HYPERVISOR_LAUNCH_GUEST_STEPS_H
#define BOTELLA_HYPERVISOR_LAUNCH_GUEST_STEPS_H

#include "hypervisor/guest.h"

struct launch {
    uint64_t id; /* 0: none is in progress */
    bool incoming;
    bool warm;      /* it has taken over a prestarted QEMU */
    bool suspended; /* launch_own_files() has found saved memory */
    unsigned next;  /* step */
    unsigned waits; /* tickets that are not done */
    int error;      /* the first one */

    bool may_abandon; /* these three: launch_may_abandon() of the current step */
    uint64_t until_ms;
    void (*expired)(struct guest *guest);

    unsigned unchecked_media;  /* a bit for each drive */
    int console_log, qemu_log; /* borrowed from launch_open_logs() */
    bool logs_were_empty;
    ino_t inodes[3]; /* then, as in struct log_view */
};

/* May outlive the launch and the guest. */
struct launch_ticket {
    struct guest_host *host;
    uint64_t id;
};

void launch_begin(struct guest *guest, bool incoming);
struct launch_ticket launch_wait(struct guest *guest);
/* Returns NULL if the launch is over. */
struct guest *launch_guest(const struct launch_ticket *ticket);
/* Ends one launch_wait(); may be called from within the step. */
void launch_done(struct guest *guest, int error);
/* The current step's work may hang, and needs no undoing.  Its tickets become void when the guest
 * is stopped.  With 'expired' they also do after 'ms' of array time: that is called, and the launch
 * continues. */
void launch_may_abandon(struct guest *guest, uint64_t ms, void (*expired)(struct guest *guest));
/* Once a second. */
void launch_tick(struct guest *guest);

/* The definition that the guest is being launched with. */
struct guest_conf *launch_conf(struct guest *guest);

/* The steps. */
int launch_check_media(struct guest *guest);  /* guest_media.c */
int launch_own_files(struct guest *guest);    /* guest_own.c */
int launch_check_memory(struct guest *guest); /* guest_resume.c */
int launch_serve_disks(struct guest *guest);  /* guest_disks.c */
int launch_bypass_disks(struct guest *guest); /* guest_bypass.c */
int launch_open_logs(struct guest *guest);    /* guest_logs.c */
int launch_resolve(struct guest *guest);      /* guest_launch.c */
int launch_make_group(struct guest *guest);
int launch_make_folder(struct guest *guest);
int launch_run_qemu(struct guest *guest);
int launch_attach_taps(struct guest *guest);
int launch_take_prestarted(struct guest *guest); /* guest_prestart.c */

#endif

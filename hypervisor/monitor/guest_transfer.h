/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The memory transfer of a live migration.
 *
 *      destination:  attach, prepare, receive
 *      source:       rouse; attach, prepare, set_limits, drop_tls, send;
 *                    at TRANSFER_SWITCHOVER: continue
 *
 * Calls on one guest are carried out in order, so a caller need not wait between them.  A call
 * that takes 'done' returns 0, and then calls it exactly once, later; or it returns a negative
 * errno, and does not.  -ENOTCONN means that 'guest' is NULL or its QEMU is not connected.
 * Changes of phase also arrive as events, through guest_host_ops.vm_event.
 */
#ifndef BOTELLA_HYPERVISOR_MONITOR_GUEST_TRANSFER_H
#define BOTELLA_HYPERVISOR_MONITOR_GUEST_TRANSFER_H

#include "hypervisor/guest.h"

/* QEMU's name for the socket of guest_transfer_attach(). */
#define GUEST_TRANSFER_SOCKET "migration"

/* 'status' is never NULL; after an error its phase is TRANSFER_NONE. */
typedef void guest_transfer_queried(void *arg, int error, const struct transfer_status *status,
                                    const char *why);

/* Whether it sleeps, or has been paused since it arrived or was saved.  QEMU 7.2 would abort if it
 * sent the latter, whose disks are still inactive. */
bool guest_transfer_needs_rousing(const struct guest *guest);
/* Wakes the first kind.  Resumes the second and at once pauses it again. */
int guest_transfer_rouse(struct guest *guest, guest_done *done, void *arg) BOT_CHECK_RESULT;

/* Enables the features that the source, or the destination, needs. */
int guest_transfer_prepare(struct guest *guest, bool source, guest_done *done,
                           void *arg) BOT_CHECK_RESULT;
/* Applies the bandwidth limit of the guest's definition, and a downtime limit; also midway. */
int guest_transfer_set_limits(struct guest *guest, uint64_t downtime_ms, guest_done *done,
                              void *arg) BOT_CHECK_RESULT;

/* Undoes the TLS settings that release 0.5.0 or an older one has left in QEMU. */
int guest_transfer_drop_tls(struct guest *guest, guest_done *done, void *arg) BOT_CHECK_RESULT;

/* Gives QEMU a copy of 'fd', a socket that leads to the other QEMU. */
int guest_transfer_attach(struct guest *guest, int fd, guest_done *done,
                          void *arg) BOT_CHECK_RESULT;
/* These start to send memory over that socket, or to receive it. */
int guest_transfer_send(struct guest *guest, guest_done *done, void *arg) BOT_CHECK_RESULT;
int guest_transfer_receive(struct guest *guest, guest_done *done, void *arg) BOT_CHECK_RESULT;
int guest_transfer_query(struct guest *guest, guest_transfer_queried *done,
                         void *arg) BOT_CHECK_RESULT;
/* Sends the remaining state after TRANSFER_SWITCHOVER. */
int guest_transfer_continue(struct guest *guest, guest_done *done, void *arg) BOT_CHECK_RESULT;
int guest_transfer_cancel(struct guest *guest, guest_done *done, void *arg) BOT_CHECK_RESULT;
/* Closes the transfer's connection ahead of all queued calls, even if QEMU is blocked on it. */
int guest_transfer_disconnect(struct guest *guest) BOT_CHECK_RESULT;

/* Whether QEMU could miss writes to the guest's memory if the CPUs ran during a transfer. */
bool guest_transfer_needs_pause(const struct guest *guest);
/* Stops the CPUs for a transfer.  They run again after it, on whichever host has the guest. */
int guest_transfer_pause(struct guest *guest, guest_done *done, void *arg) BOT_CHECK_RESULT;
int guest_transfer_lift_bandwidth(struct guest *guest, guest_done *done,
                                  void *arg) BOT_CHECK_RESULT;
/* 'done' gets -EAGAIN while QEMU would refuse to resume the guest after a transfer. */
int guest_transfer_check_settled(struct guest *guest, guest_done *done, void *arg) BOT_CHECK_RESULT;

/* Whether QEMU aborts if it sends this guest while a failed disk request waits for its retry. */
bool guest_transfer_needs_idle_disks(const struct guest *guest);
/* 'done' gets -EIO if a request has ever failed: `cont` does not reset a -blockdev's io-status. */
int guest_transfer_check_disks(struct guest *guest, guest_done *done, void *arg) BOT_CHECK_RESULT;

/* Starts to sample how fast the guest writes to its memory, for one second.  -ENODATA: it is too
 * small for that. */
int guest_transfer_sample(struct guest *guest) BOT_CHECK_RESULT;
/* 'error' is -EAGAIN while it samples. */
typedef void guest_transfer_sampled(void *arg, int error, int64_t bytes_per_s);
int guest_transfer_dirty_rate(struct guest *guest, guest_transfer_sampled *done,
                              void *arg) BOT_CHECK_RESULT;
/* An upper bound of the guest's memory that is in use; the rest is zero and costs no bandwidth. */
uint64_t guest_transfer_resident_bytes(const struct guest *guest);
/* The unused memory that a transfer allocates on both hosts: reading a hole in a memfd fills it. */
uint64_t guest_transfer_growth_bytes(const struct guest *guest);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What QEMU reports, as types that code outside hypervisor/ can use without knowing QMP. */
#ifndef BOTELLA_HYPERVISOR_QEMU_REPORT_H
#define BOTELLA_HYPERVISOR_QEMU_REPORT_H

#include <stdbool.h>
#include <stdint.h>

/* The phase of the memory transfer of a live migration. */
enum transfer_phase {
    TRANSFER_NONE,       /* none was started */
    TRANSFER_ACTIVE,     /* any phase that is not listed here */
    TRANSFER_SWITCHOVER, /* the CPUs are stopped; waiting for guest_transfer_continue() */
    TRANSFER_COMPLETED,
    TRANSFER_FAILED,
    TRANSFER_CANCELLED,
};

/* The strings are valid during the callback only. */
struct transfer_status {
    enum transfer_phase phase;
    const char *phase_name; /* QEMU's name of the phase, for display; NULL if it reported none */
    bool has_memory;        /* the byte counts were reported */
    int64_t total_bytes, remaining_bytes, transferred_bytes;
    int throttle_percent;                   /* how much auto-converge slows the CPUs */
    int64_t passes;                         /* over the memory, including the current one */
    int64_t bytes_per_s, dirty_bytes_per_s; /* recent rates; 0 if not known yet */
    const char *failure;                    /* why it has failed; NULL if QEMU does not say */
};

/* A number that changes whenever the transfer gets further, for base/stall.h.  The bytes that were
 * sent do not serve: they also grow while QEMU spins on the memory of a device that is gone. */
static inline uint64_t
transfer_position(const struct transfer_status *status)
{
    return (uint64_t)status->remaining_bytes + ((uint64_t)status->passes << 48);
}

enum vm_event_kind {
    VM_EVENT_OTHER, /* the guest's state may have changed: see guest_machine() */
    VM_EVENT_CPUS_STOPPED,
    VM_EVENT_CPUS_RESUMED,
    VM_EVENT_TRANSFER,
    VM_EVENT_RESET,
    VM_EVENT_SLEEPS, /* it has suspended itself to RAM */
    VM_EVENT_WOKE,
    VM_EVENT_CLOCK_SET,   /* it has set its hardware clock */
    VM_EVENT_POWERED_OFF, /* by the guest itself */
    VM_EVENT_NO_SPACE,    /* a full volume has stopped the CPUs */
    VM_EVENT_IO_ERROR,    /* another disk error has */
    VM_EVENT_DEVICE_DELETED,
    VM_EVENT_PORT_OPENED,
    VM_EVENT_PORT_CLOSED,
};

struct vm_event {
    enum vm_event_kind kind;
    enum transfer_phase phase; /* TRANSFER_NONE unless the kind is VM_EVENT_TRANSFER */
    const char *phase_name;    /* as in transfer_status */
    const char *port;          /* the virtio serial port that was opened or closed, else NULL */
    int64_t clock_s;           /* CLOCK_SET: how far that is from the base that QEMU started with */
    int64_t wall_us;           /* when it happened, in microseconds since 1970; 0 if unknown */
    uint64_t seen_ns;          /* clock_now_ns() when it was received */
};

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Does KVM really work here? Found out by trying, because /dev/kvm may be there, open and answer, and still be of no
 * use: under a hypervisor that runs our kernel without hardware virtualization, KVM emulates every instruction of an
 * ordinary guest.  Such a guest boots a hundred times slower than under TCG, one core burns, and nothing seems to
 * happen.
 *
 * So QEMU is started with -accel kvm and a boot sector of our own, which goes through real, protected and long mode
 * with paging, then counts twenty million times and leaves through a debug port.  Hardware needs some 10 ms for the
 * counting, TCG 200 ms, an emulating KVM 20 s; whatever does not end within ACCEL_PROBE_MS is not KVM that works.
 *
 * A success is kept in RUNDIR/accel with what it depends on (kernel, boot, QEMU) and holds until that changes.  A failure
 * is kept for an hour if the trial had a CPU for at least a fifth of its time; otherwise the host may only have been busy.
 */
#ifndef BOTELLA_HYPERVISOR_QEMU_ACCEL_H
#define BOTELLA_HYPERVISOR_QEMU_ACCEL_H

#include "base/err.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define ACCEL_PROBE_MS 5000
#define ACCEL_FAILURE_MS 3600000

enum accel { ACCEL_TCG, ACCEL_KVM };
enum accel_wish { ACCEL_AUTO, ACCEL_FORCE_TCG, ACCEL_FORCE_KVM };

struct accel_verdict {
    enum accel accel;
    uint64_t took_ms;       /* of the try; 0 if nothing was tried */
    bool timed_out;
    bool conclusive;        /* it timed out although it had a CPU */
    char why[256];          /* a sentence */
};

/* "tcg" or "kvm". */
const char *accel_name(enum accel accel);

/* Tries the accelerator 'accel' of the QEMU program 'qemu' for at most 'limit_ms'.  Blocks so long.  Returns 0 if it
 * works, BOT_EQEMU if not (time over, or QEMU said no), another negative error if it could not be tried;
 * 'ret_verdict' is always written, its accel is 'accel' if it works and ACCEL_TCG otherwise. */
int accel_try(const char *qemu, enum accel accel, uint32_t limit_ms,
              struct accel_verdict *ret_verdict) BOT_CHECK_RESULT;

/* Decides: as wished, else as kept in 'rundir', else by trying (and keeping).  Never fails: in doubt it is TCG. */
void accel_decide(const char *qemu, enum accel_wish wish, const char *rundir, struct accel_verdict *ret_verdict);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Raw access to a guest's monitor.  Only hypervisor/ and tests may include this. */
#ifndef BOTELLA_HYPERVISOR_MONITOR_GUEST_QMP_H
#define BOTELLA_HYPERVISOR_MONITOR_GUEST_QMP_H

#include "hypervisor/guest.h"
#include "hypervisor/qemu/qmp_command.h"
#include "hypervisor/qemu/qmp_reply.h"

/* The guest's QMP connection; NULL until it is ready. */
struct qmp *guest_qmp(const struct guest *guest);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Setting this attribute on a file in .snapshots writes good data over damaged data, in place on
 * the LUN.  The name ends with the offset in decimal, and the value is the data.  It needs
 * CAP_SYS_ADMIN, and the host that runs the guest.  vmfs/snapshot/repair.h has the rules and
 * errors.
 */
#ifndef BOTELLA_BASE_REPAIR_XATTR_H
#define BOTELLA_BASE_REPAIR_XATTR_H

#define REPAIR_XATTR "trusted.botella.repair."

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Between the names that VMware, VirtualBox and libosinfo give operating systems, and ours. */
#ifndef BOTELLA_IMPORT_OS_H
#define BOTELLA_IMPORT_OS_H

/* Returns the value of "os" in guest.conf. */
const char *os_profile(const char *foreign);
/* Returns the osType of an OVF descriptor. */
const char *os_vmware_type(const char *profile);

#endif

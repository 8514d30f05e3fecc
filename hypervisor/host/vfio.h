/* SPDX-License-Identifier: GPL-2.0-or-later */
/* PCI passthrough.  Only a device that the administrator has bound to vfio-pci is given away. */
#ifndef BOTELLA_HYPERVISOR_HOST_VFIO_H
#define BOTELLA_HYPERVISOR_HOST_VFIO_H

#include "base/err.h"

#include <stddef.h>

#define VFIO_DEVICES "/sys/bus/pci/devices"

/* Finds the IOMMU group of the device at 'address' in 'devices'.  Returns its number, or -ENODEV
 * with 'why' if the device cannot be passed through. */
int vfio_group(const char *devices, const char *address, char *why,
               size_t why_size) BOT_CHECK_RESULT;

#endif

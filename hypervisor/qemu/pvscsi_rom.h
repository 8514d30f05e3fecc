/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The option ROM of pvscsi controllers in UEFI guests: pvscsi_uefi.c behind a PCI ROM header. */
#ifndef BOTELLA_HYPERVISOR_QEMU_PVSCSI_ROM_H
#define BOTELLA_HYPERVISOR_QEMU_PVSCSI_ROM_H

#include <stddef.h>
#include <stdint.h>

/* Writes the ROM into 'rom' of 'size' bytes, which must be enough.  Returns its size. */
size_t pvscsi_rom_build(uint8_t *rom, size_t size);

#endif

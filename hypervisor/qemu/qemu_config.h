/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The resolved configuration: what exactly a guest was started with.  guest.conf leaves things open ("q35", "zone", no
 * MAC); here each is decided: machine type with version, accelerator, CPU model, every PCI slot, every MAC.  Source and
 * destination of a migration build their QEMU from the same one, so that both are equal to the last register.
 *
 * It is kept as JSON with the run record; a later edit of guest.conf does not touch it and holds from the next start.
 */
#ifndef BOTELLA_HYPERVISOR_QEMU_QEMU_CONFIG_H
#define BOTELLA_HYPERVISOR_QEMU_QEMU_CONFIG_H

#include "hypervisor/qemu/accel.h"
#include "hypervisor/conf/guest_conf.h"

#include <jansson.h>

#define QEMU_CONFIG_VERSION 1

/* PCI slots on the root bus (function 0 everywhere): fixed, so that adding a disk moves nothing else.
 *   0 host bridge   1 pc: ISA, IDE, ACPI   2 display   3 rng   4 virtio-scsi   5 USB   6 watchdog   7 kept
 *   8-15 nic.0-7    16-29 disk.0-13        30 kept     31 q35: LPC, SATA, SMBus */
enum qemu_slot {
    QEMU_SLOT_DISPLAY = 2, QEMU_SLOT_RNG = 3, QEMU_SLOT_SCSI = 4, QEMU_SLOT_USB = 5, QEMU_SLOT_WATCHDOG = 6,
    QEMU_SLOT_NIC = 8, QEMU_SLOT_DISK = 16,
};

struct qemu_config {
    struct guest_conf conf;             /* with every nic's MAC filled in */
    char machine[GUEST_NAME_SIZE];      /* "pc-q35-7.2" */
    enum accel accel;
    char cpu_model[GUEST_NAME_SIZE];    /* never "zone" */
    /* Slots of this guest; of devices that it does not have they mean nothing. */
    unsigned display_slot, rng_slot, scsi_slot, usb_slot, watchdog_slot;
    unsigned nic_slots[GUEST_NICS_MAX], disk_slots[GUEST_DISKS_MAX];
};

/* What the host and the zone decide. */
struct qemu_resolver {
    const char *machine_q35, *machine_pc;   /* exact types, from qemu_machine_types() */
    enum accel accel;
    const char *zone_cpu_model;             /* for cpu.model = zone; NULL: a model that everything has */
};

/* Decides everything that 'conf' (checked) leaves open.  Returns 0 or BOT_ECONFIG with a sentence in 'why'. */
int qemu_resolve(const struct guest_conf *conf, const struct qemu_resolver *resolver, struct qemu_config *ret_config,
                 char *why, size_t why_size) BOT_CHECK_RESULT;

/* The MAC of nic 'number' of the guest with 'uuid' if guest.conf gives none: locally administered, the same
 * everywhere. */
void qemu_derive_mac(const char *uuid, unsigned number, char ret_mac[18]);

/* Returns 'config' as a JSON object (new reference), NULL when out of memory. */
json_t *qemu_config_to_json(const struct qemu_config *config) BOT_CHECK_RESULT;

/* Reads what qemu_config_to_json() made, from this version or, refused with BOT_EVERSION, a newer one.  Everything
 * is checked again: BOT_ECONFIG with a sentence in 'why'. */
int qemu_config_from_json(const json_t *json, struct qemu_config *ret_config, char *why,
                          size_t why_size) BOT_CHECK_RESULT;

/* The same as text: malloc()ed, NULL when out of memory; and back. */
char *qemu_config_format(const struct qemu_config *config) BOT_CHECK_RESULT;
int qemu_config_parse(const char *text, struct qemu_config *ret_config, char *why, size_t why_size) BOT_CHECK_RESULT;

#endif

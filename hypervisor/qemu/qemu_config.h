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
#include "hypervisor/conf/guest_level.h"

#include <jansson.h>

#define QEMU_CONFIG_VERSION 1

#define QEMU_CPU_BASE_TCG "qemu64"
#define QEMU_CPU_BASE_KVM "Nehalem"     /* x86-64-v2: what everything since 2009 has */
#define QEMU_CPU_MODEL_SIZE 320
#define QEMU_CPU_VENDOR_SIZE 16
#define QEMU_CPU_FEATURES_SIZE 4096
#define QEMU_DIMMS_MAX 16

/*
 * PCI slots (function 0 everywhere): fixed, so that adding a disk moves nothing else.
 *
 *   root    0 host bridge   1 pc: ISA, IDE, ACPI   2 display   3 rng   4 virtio-scsi   5 USB
 *           6 watchdog   7 pci.1   8-15 nic.0-7   16-29 disk.0-13   30 pci.2   31 q35: LPC, SATA
 *   pci.1   1-12 nic.0-11   13-16 passthrough   17 agent   18 balloon   19 virtio-scsi
 *           20-23 pvscsi   24-31 LSI SAS
 *   pci.2   1-30 disk.0-29   31 pci.3
 *   pci.3   1-30 disk.30-59   31 cloud-init
 *
 * A disk or NIC that has a slot on the root bus uses it, unless "hotplug" is set for it.
 *
 * With guest_has_ports(), root slots 8-17 hold PCIe root ports instead, eight each: 0-11 for the NICs, 16-18 for the first controller of each
 * kind, and from 19 on for the disks.  Only these have hot-plug, because Linux sees their slot numbers only without ACPI hot-plug.
 */
enum qemu_slot {
    QEMU_SLOT_DISPLAY = 2, QEMU_SLOT_RNG = 3, QEMU_SLOT_SCSI = 4, QEMU_SLOT_USB = 5, QEMU_SLOT_WATCHDOG = 6,
    QEMU_SLOT_BRIDGE1 = 7, QEMU_SLOT_NIC = 8, QEMU_SLOT_DISK = 16, QEMU_SLOT_BRIDGE2 = 30,
    QEMU_SLOT_PASSTHROUGH = 13, QEMU_SLOT_AGENT = 17, QEMU_SLOT_BALLOON = 18,
    QEMU_SLOT_CONTROLLER = 19, QEMU_SLOT_LAST = 31,
};
#define QEMU_BRIDGES 3
#define QEMU_ROOT_NICS 8
#define QEMU_ROOT_DISKS 14
#define QEMU_BRIDGE_DISKS 30
#define QEMU_PORT_CONTROLLER 16
#define QEMU_PORT_DISK 19
#define QEMU_PORTS (QEMU_PORT_DISK + GUEST_DISKS_MAX)
#define QEMU_PORT_BUS (QEMU_BRIDGES + 1)

struct qemu_address {
    unsigned bridge;                    /* 0: the root bus; from QEMU_PORT_BUS on: a root port */
    unsigned slot;
};

/* Storage controllers, as numbers of bits: two virtio-scsi, four pvscsi, eight LSI SAS. */
enum qemu_controller {
    QEMU_CONTROLLER_SCSI, QEMU_CONTROLLER_SCSI_BRIDGED, QEMU_CONTROLLER_PVSCSI,
    QEMU_CONTROLLER_SAS = 6, QEMU_CONTROLLERS = 14,
};
#define QEMU_PVSCSI_TARGETS 15
#define QEMU_SAS_TARGETS 8

struct qemu_config {
    struct guest_conf conf;             /* with every nic's MAC filled in */
    char machine[GUEST_NAME_SIZE];      /* "pc-q35-7.2" */
    enum accel accel;
    char cpu_model[QEMU_CPU_MODEL_SIZE];    /* never "zone" */
    /* Of the host that has started it, as in its offer; "": not known.  The features only if the model passes them all through. */
    char cpu_vendor[QEMU_CPU_VENDOR_SIZE], cpu_features[QEMU_CPU_FEATURES_SIZE];
    char cpu_surplus[QEMU_CPU_FEATURES_SIZE];   /* ",FEATURE=off" for each that only this host has; not stored */
    char clock_offset[GUEST_OFFSET_SIZE];       /* that of its hardware clock, as last known */
    unsigned nic_mtus[GUEST_NICS_MAX];  /* the least that its bridge has had since it was connected; 0: not known */
    bool shares_memory;                 /* with the server of a disk; that outlasts the disk */
    /* Slots of this guest on the root bus; of devices that it does not have they mean nothing. */
    unsigned display_slot, rng_slot, scsi_slot, usb_slot, watchdog_slot;
    unsigned nic_slots[QEMU_ROOT_NICS], disk_slots[QEMU_ROOT_DISKS];
    bool bridges;                       /* it has pci.1 to pci.3 */
    uint16_t ports[QEMU_PORTS];         /* the slot number of each root port that it has, else 0 */
    bool vhost_net;                     /* its virtio NICs offer only what vhost-net can do */
    unsigned controllers;               /* those that it has; they outlast their disks */
    unsigned boot_controllers;          /* those with a UEFI driver in their option ROM */
    unsigned dimm_count;                /* hot-added memory; conf.memory_bytes includes it */
    uint64_t dimm_bytes[QEMU_DIMMS_MAX];
};

/* What the host and the zone decide. */
struct qemu_resolver {
    const char *machine_q35, *machine_pc;   /* exact types, from qemu_machine_types() */
    enum accel accel;
    const char *zone_cpu_model;             /* for cpu.model = zone; NULL: a model that everything has */
    bool bridges;                           /* also for a guest that has nothing on them yet */
    bool vhost_net;
    uint64_t unserved;                      /* a bit for each disk that auto must leave to QEMU this time */
    const char *zone_cpu_flags;             /* follow the zone's model; may be NULL */
    struct guest_host_nodes nodes;
    const char *version;                    /* machine.version if the guest has none; may be NULL */
    const char *cpu_vendor, *cpu_features;  /* of this host; may be NULL */
};

/* "pc-q35-7.2" for "7.2"; and back, which gives "" for a type without a plain version. */
void qemu_machine_name(enum guest_machine_type machine, const char *version, char ret_type[GUEST_NAME_SIZE]);
const char *qemu_machine_version(const char *type);

struct qemu_address qemu_disk_address(const struct qemu_config *config, unsigned n);
struct qemu_address qemu_nic_address(const struct qemu_config *config, unsigned n);
struct qemu_address qemu_controller_address(const struct qemu_config *config, unsigned bit);
/* Returns the enum qemu_controller of disk 'n', or -1 if it needs none. */
int qemu_disk_controller(const struct qemu_config *config, unsigned n);
/* The memory that the guest was started with. */
uint64_t qemu_base_memory(const struct qemu_config *config);

/* Decides everything that 'conf' (checked) leaves open.  Returns 0 or BOT_ECONFIG with a sentence in 'why'. */
int qemu_resolve(const struct guest_conf *conf, const struct qemu_resolver *resolver, struct qemu_config *ret_config,
                 char *why, size_t why_size) BOT_CHECK_RESULT;

/* The MAC of nic 'number' of the guest with 'uuid' if guest.conf gives none: locally administered, the same
 * everywhere. */
void qemu_derive_mac(const char *uuid, unsigned number, char ret_mac[18]);

/* Its nic_mtus as an array, and back; what is missing or invalid is 0. */
json_t *qemu_mtus_to_json(const struct qemu_config *config);
void qemu_mtus_from_json(const json_t *json, unsigned ret_mtus[GUEST_NICS_MAX]);

/* Returns 'config' as a JSON object (new reference), NULL when out of memory. */
json_t *qemu_config_to_json(const struct qemu_config *config) BOT_CHECK_RESULT;

/* Reads what qemu_config_to_json() made, from this version or, refused with BOT_EVERSION, a newer one.  Everything
 * is checked again: BOT_ECONFIG with a sentence in 'why'. */
int qemu_config_from_json(const json_t *json, struct qemu_config *ret_config, char *why,
                          size_t why_size) BOT_CHECK_RESULT;

/* The same as text: malloc()ed, NULL when out of memory; and back. */
char *qemu_config_format(const struct qemu_config *config) BOT_CHECK_RESULT;
int qemu_config_parse(const char *text, struct qemu_config *ret_config, char *why, size_t why_size) BOT_CHECK_RESULT;

/* Sets 'cpu_vendor' and 'cpu_features' from those of the host's offer, which may be NULL. */
void qemu_config_record_cpu(struct qemu_config *config, const char *vendor, const char *features);

#endif

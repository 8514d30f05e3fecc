/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The devices that can be added to a running guest, as QMP takes them.  The command line is built
 * from the same functions, so a QEMU that receives the guest has what was hot-plugged.
 *
 * "Commands" are a JSON array of {"execute": ..., "arguments": ...}, to be run in order.  Every
 * function returns a new reference, or NULL when out of memory.
 */
#ifndef BOTELLA_HYPERVISOR_QEMU_QEMU_DEVICE_H
#define BOTELLA_HYPERVISOR_QEMU_QEMU_DEVICE_H

#include "hypervisor/qemu/qemu_config.h"

enum qemu_aio { QEMU_AIO_IO_URING, QEMU_AIO_THREADS };

/* "disk0" is the device and the node of disk.0, "nic0" device and netdev. */
#define QEMU_ID_DISK "disk%u"
#define QEMU_ID_NIC "nic%u"
#define QEMU_ID_CDROM "cdrom%u"
#define QEMU_ID_IOTHREAD "iothread%u"

/* The list of its bridges and root ports. */
json_t *qemu_bus_devices(const struct qemu_config *config);
/* The PCI device 'driver' called 'id' at 'address'; takes over 'more' (properties, or NULL). */
json_t *qemu_pci_device(const struct qemu_config *config, const char *driver, const char *id,
                        struct qemu_address address, json_t *more);
/* The storage controller with number 'bit' in config->controllers. */
json_t *qemu_controller_device(const struct qemu_config *config, unsigned bit);

/* The raw node 'name' on 'path', which 'driver' ("file", "host_device") opens with O_DIRECT. */
json_t *qemu_raw_node(const char *driver, const char *name, const char *path, enum qemu_aio aio,
                      bool readonly, bool discard);
/* Commands that add disk 'n', whose file is 'path'. */
json_t *qemu_disk_commands(const struct qemu_config *config, unsigned n, const char *path,
                           enum qemu_aio aio);
/* The same with any 'node' that is named QEMU_ID_DISK; takes it over. */
json_t *qemu_disk_commands_on(const struct qemu_config *config, unsigned n, json_t *node);
/* These two change 'node' and return it: with another name, and without O_DIRECT. */
json_t *qemu_node_named(json_t *node, const char *name);
json_t *qemu_node_cached(json_t *node);
/* Returns the file of the raw 'node' as a separate node 'child', to which 'node' then refers. */
json_t *qemu_node_split(json_t *node, const char *child, bool readonly);
/* The device of a disk with backend = vhost-user, on the character device 'chardev'. */
json_t *qemu_served_disk_device(const struct qemu_config *config, unsigned n, const char *chardev);
/* A raw LUN with reservations: a virtio-scsi controller that botella-lun serves. */
json_t *qemu_served_lun_device(const struct qemu_config *config, unsigned n, const char *chardev);

json_t *qemu_cdrom_node(unsigned n, const char *path, enum qemu_aio aio);
json_t *qemu_cdrom_device(const struct qemu_config *config, unsigned n);
/* The device that shows the node 'node', the first-boot configuration, to the guest. */
json_t *qemu_cloud_init_device(const struct qemu_config *config, const char *node);
json_t *qemu_nic_device(const struct qemu_config *config, unsigned n);

/* Whether the guest's memory needs qemu_memory_object(), and not only -m. */
bool qemu_memory_is_special(const struct qemu_config *config);
json_t *qemu_memory_object(const struct qemu_config *config, const char *id, uint64_t bytes);
/* The memory that it starts with has a block for each NUMA node. */
unsigned qemu_memory_blocks(const struct guest_conf *conf);
uint64_t qemu_memory_block_bytes(const struct qemu_config *config, unsigned k);
/* Whether those blocks are memfds of ours.  QEMU does not align its own to 2 MiB, so they cannot be
 * mapped with transparent huge pages. */
bool qemu_memory_is_passed(const struct qemu_config *config);
/* Commands that add config->dimm_bytes[k]. */
json_t *qemu_dimm_commands(const struct qemu_config *config, unsigned k);
/* Cores in a socket, counting those that can be hot-added. */
unsigned qemu_cpu_cores(const struct guest_conf *conf);
json_t *qemu_cpu_device(const struct qemu_config *config, unsigned k);

/* Whether disk or NIC 'n', as 'config' defines it, can be added and removed at run time. */
bool qemu_disk_is_pluggable(const struct qemu_config *config, unsigned n);
bool qemu_nic_is_pluggable(const struct qemu_config *config, unsigned n);

#endif

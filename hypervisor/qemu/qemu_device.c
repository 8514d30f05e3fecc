/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Builds the descriptions of a guest's devices.  All of this is visible to the guest, so a change
 * breaks the migration of guests that are running. */
#include "hypervisor/qemu/qemu_device.h"

#include "base/scope.h"
#include "hypervisor/conf/guest_profile.h"
#include "hypervisor/host/lun_scsi.h"

#include <stdio.h>
#include <string.h>

#define SERVED_QUEUES_MAX 4u /* one thread serves them all */
#define ETHERNET_MTU 1500
#define ID_SIZE 32

/* Returns 'object' with the members of 'more' added; takes both over. */
static json_t *
merged(json_t *object, json_t *more)
{
    bool good = json_object_update(object, more) == 0;
    json_decref(more);
    if (good)
        return object;
    json_decref(object);
    return NULL;
}

/* Returns 'commands' with one more; takes 'commands' and 'arguments' over. */
static json_t *
then(json_t *commands, const char *execute, json_t *arguments)
{
    json_t *command = json_pack("{s:s, s:o}", "execute", execute, "arguments", arguments);
    if (json_array_append_new(commands, command) == 0)
        return commands;
    json_decref(commands);
    return NULL;
}

/* Returns the place of 'what' in boot.order times 100, or -1. */
static int
boot_rank(const struct guest_conf *conf, const char *what)
{
    int rank = 0;
    size_t length = strlen(what);
    for (const char *word = conf->boot_order; *word; rank++) {
        word += strspn(word, ", ");
        size_t end = strcspn(word, ", ");
        if (end == length && !strncmp(word, what, length))
            return rank * 100;
        word += end;
    }
    return -1;
}

/* Gives 'device', which is number 'n' of the kind 'what', a boot index if boot.order lists that
 * kind. */
static json_t *
bootable(const struct guest_conf *conf, json_t *device, const char *what, unsigned n)
{
    int rank = boot_rank(conf, what);
    return rank < 0 ? device : merged(device, json_pack("{s:i}", "bootindex", rank + (int)n + 1));
}

json_t *
qemu_pci_device(const struct qemu_config *config, const char *driver, const char *id,
                struct qemu_address address, json_t *more)
{
    char bus[ID_SIZE], slot[ID_SIZE];
    bool express = !address.bridge && config->conf.machine == GUEST_MACHINE_Q35;
    snprintf(bus, sizeof bus, "%s.%u", express ? "pcie" : "pci", address.bridge);
    snprintf(slot, sizeof slot, "0x%x", address.slot);

    json_t *device = json_pack("{s:s, s:s, s:s, s:s}", "driver", driver, "id", id, "bus", bus,
                               "addr", slot);
    return more ? merged(device, more) : device;
}

json_t *
qemu_bus_devices(const struct qemu_config *config)
{
    static const struct qemu_address bridges[QEMU_BRIDGES] = {
        { .bridge = 0, .slot = QEMU_SLOT_BRIDGE1 },
        { .bridge = 0, .slot = QEMU_SLOT_BRIDGE2 },
        { .bridge = 2, .slot = QEMU_SLOT_LAST },
    };
    json_t *devices = json_array();
    char id[ID_SIZE];

    for (int i = 0; config->bridges && i < QEMU_BRIDGES; i++) {
        snprintf(id, sizeof id, "pci.%d", i + 1);
        json_array_append_new(devices, qemu_pci_device(config, "pci-bridge", id, bridges[i],
                                                       json_pack("{s:i}", "chassis_nr", i + 1)));
    }

    for (unsigned n = 0; n < QEMU_PORTS; n++) {
        if (!config->ports[n])
            continue;
        /* There is I/O space for only about ten ports, and virtio disks need none. */
        json_t *more = json_pack("{s:o, s:b, s:i, s:o*}", "addr",
                                 json_sprintf("0x%x.%u", QEMU_SLOT_NIC + n / 8, n % 8),
                                 "multifunction", n % 8 == 0, "slot", config->ports[n],
                                 "io-reserve", n >= QEMU_PORT_DISK ? json_integer(0) : NULL);

        snprintf(id, sizeof id, "pci.%u", QEMU_PORT_BUS + n);
        json_array_append_new(devices, qemu_pci_device(config, "pcie-root-port", id,
                                                       (struct qemu_address){ 0 }, more));
    }
    return devices;
}

/* --- disks ----------------------------------------------------------------------------------- */

/* Assigns 'device' to an I/O thread, if the guest has any.  The threads exist from the start, so
 * hot-plug need not add or remove one. */
static json_t *
threaded(const struct guest_conf *conf, json_t *device, unsigned n)
{
    unsigned count = guest_iothreads(conf);
    if (!count)
        return device;
    return merged(device,
                  json_pack("{s:o}", "iothread", json_sprintf(QEMU_ID_IOTHREAD, n % count)));
}

/* Writes the id of controller 'bit'; returns its driver. */
static const char *
controller_id(unsigned bit, char id[ID_SIZE])
{
    if (bit >= QEMU_CONTROLLER_SAS) {
        snprintf(id, ID_SIZE, "sas%u", bit - QEMU_CONTROLLER_SAS);
        return "mptsas1068";
    }
    if (bit >= QEMU_CONTROLLER_PVSCSI) {
        snprintf(id, ID_SIZE, "pvscsi%u", bit - QEMU_CONTROLLER_PVSCSI);
        return "pvscsi";
    }
    snprintf(id, ID_SIZE, "scsi%u", bit);
    return "virtio-scsi-pci";
}

json_t *
qemu_controller_device(const struct qemu_config *config, unsigned bit)
{
    char id[ID_SIZE];
    const char *driver = controller_id(bit, id);
    json_t *device = qemu_pci_device(config, driver, id, qemu_controller_address(config, bit),
                                     NULL);
    return bit < QEMU_CONTROLLER_PVSCSI ? threaded(&config->conf, device, bit) : device;
}

/* "auto-read-only" lets QEMU open the path for reading first, and for writing only when the device
 * may write: a QEMU that waits for a guest cannot open for writing what is still another host's. */
json_t *
qemu_raw_node(const char *driver, const char *name, const char *path, enum qemu_aio aio,
              bool readonly, bool discard)
{
    const char *trim = discard ? "unmap" : "ignore";
    json_t *cache = json_pack("{s:b, s:b}", "direct", true, "no-flush", false);
    json_t *file = json_pack("{s:s, s:s, s:s, s:s, s:b, s:O}", "driver", driver, "filename", path,
                             "aio", aio == QEMU_AIO_IO_URING ? "io_uring" : "threads", "discard",
                             trim, "auto-read-only", !readonly, "cache", cache);

    return json_pack("{s:s, s:s, s:b, s:b, s:s, s:o, s:o}", "driver", "raw", "node-name", name,
                     "read-only", readonly, "auto-read-only", !readonly, "discard", trim, "cache",
                     cache, "file", file);
}

/* SATA (q35: six ports) and IDE (pc: two channels of two) are filled in order: disks, then CD-ROMs.
 * Returns the device 'driver' that comes after 'disks' disk numbers and 'cdroms' CD-ROM numbers. */
static json_t *
ata_device(const struct guest_conf *conf, const char *driver, const char *id, unsigned disks,
           unsigned cdroms)
{
    unsigned port = 0;
    for (unsigned n = 0; n < disks; n++)
        port += conf->disks[n].present &&
                (conf->disks[n].bus == GUEST_BUS_SATA || conf->disks[n].bus == GUEST_BUS_IDE);
    for (unsigned n = 0; n < cdroms; n++)
        port += conf->cdroms[n].present;

    char bus[ID_SIZE];
    bool sata = conf->machine == GUEST_MACHINE_Q35;
    snprintf(bus, sizeof bus, "ide.%u", sata ? port : port / 2);
    return json_pack("{s:s, s:s, s:s, s:i}", "driver", driver, "id", id, "bus", bus, "unit",
                     sata ? 0 : (int)port % 2);
}

static json_t *
scsi_device(const struct qemu_config *config, unsigned n, const char *id)
{
    const struct guest_disk *disk = &config->conf.disks[n];
    char controller[ID_SIZE], bus[ID_SIZE + 2];
    controller_id((unsigned)qemu_disk_controller(config, n), controller);
    snprintf(bus, sizeof bus, "%s.0", controller);

    unsigned target = n;
    if (disk->bus == GUEST_BUS_PVSCSI)
        target = n % QEMU_PVSCSI_TARGETS;
    else if (disk->bus == GUEST_BUS_LSI_SAS)
        target = n % QEMU_SAS_TARGETS;
    return json_pack("{s:s, s:s, s:s, s:i}", "driver", "scsi-hd", "id", id, "bus", bus, "scsi-id",
                     (int)target);
}

static json_t *
disk_device(const struct qemu_config *config, unsigned n, const char *id, const char *drive)
{
    const struct guest_disk *disk = &config->conf.disks[n];
    const char *on_error = disk->on_error == GUEST_ON_ERROR_STOP ? "stop" : "report";

    json_t *device;
    if (disk->bus == GUEST_BUS_VIRTIO_BLK)
        device = qemu_pci_device(config, "virtio-blk-pci", id, qemu_disk_address(config, n), NULL);
    else if (qemu_disk_controller(config, n) >= 0)
        device = scsi_device(config, n, id);
    else
        device = ata_device(&config->conf, "ide-hd", id, n, 0);

    device = merged(device, json_pack("{s:s, s:s, s:s, s:s, s:s*}", "drive", drive, "werror",
                                      on_error, "rerror", on_error, "write-cache", "on", "serial",
                                      disk->serial[0] ? disk->serial : NULL));
    if (disk->bus == GUEST_BUS_VIRTIO_BLK)
        device = threaded(&config->conf, device, n);
    else if (disk->wwn[0])
        device = merged(device,
                        json_pack("{s:I}", "wwn", (json_int_t)strtoull(disk->wwn, NULL, 16)));
    /* The default of device_id is the serial number, but only up to that length. */
    if (strlen(disk->serial) > guest_disk_serial_max(GUEST_BUS_VIRTIO_BLK))
        device = merged(device, json_pack("{s:s}", "device_id", disk->serial));
    if (disk->shared)
        device = merged(device, json_pack("{s:b}", "share-rw", true));

    return bootable(&config->conf, device, "disk", n);
}

struct disk_ids {
    char disk[ID_SIZE], group[ID_SIZE], limited[ID_SIZE];
};

/* Returns whether there are I/O limits, which are a node between the file and the device. */
static bool
name_disk(const struct guest_disk *disk, unsigned n, struct disk_ids *ids)
{
    snprintf(ids->disk, sizeof ids->disk, QEMU_ID_DISK, n);
    snprintf(ids->group, sizeof ids->group, "limit%u", n);
    snprintf(ids->limited, sizeof ids->limited, "limited%u", n);
    return disk->iops || disk->bandwidth;
}

json_t *
qemu_disk_commands_on(const struct qemu_config *config, unsigned n, json_t *node)
{
    const struct guest_disk *disk = &config->conf.disks[n];
    struct disk_ids ids;
    bool limited = name_disk(disk, n, &ids);

    json_t *commands = then(json_array(), "blockdev-add", node);
    if (limited) {
        commands = then(commands, "object-add",
                        json_pack("{s:s, s:s, s:{s:I, s:I}}", "qom-type", "throttle-group", "id",
                                  ids.group, "limits", "iops-total", (json_int_t)disk->iops,
                                  "bps-total", (json_int_t)disk->bandwidth));
        commands = then(commands, "blockdev-add",
                        json_pack("{s:s, s:s, s:s, s:s, s:b}", "driver", "throttle", "node-name",
                                  ids.limited, "throttle-group", ids.group, "file", ids.disk,
                                  "read-only", disk->readonly));
    }
    return then(commands, "device_add",
                disk_device(config, n, ids.disk, limited ? ids.limited : ids.disk));
}

json_t *
qemu_disk_commands(const struct qemu_config *config, unsigned n, const char *path,
                   enum qemu_aio aio)
{
    const struct guest_disk *disk = &config->conf.disks[n];
    struct disk_ids ids;
    name_disk(disk, n, &ids);
    json_t *node = qemu_raw_node("file", ids.disk, path, aio, disk->readonly, disk->discard);
    return qemu_disk_commands_on(config, n, node);
}

json_t *
qemu_node_named(json_t *node, const char *name)
{
    json_object_set_new(node, "node-name", json_string(name));
    return node;
}

json_t *
qemu_node_cached(json_t *node)
{
    json_object_del(node, "cache");
    json_object_del(json_object_get(node, "file"), "cache");
    return node;
}

json_t *
qemu_node_split(json_t *node, const char *child, bool readonly)
{
    json_t *file = json_incref(json_object_get(node, "file"));
    json_object_set_new(file, "read-only", json_boolean(readonly));
    json_object_set_new(node, "file", json_string(child));
    return qemu_node_named(file, child);
}

json_t *
qemu_served_disk_device(const struct qemu_config *config, unsigned n, const char *chardev)
{
    const struct guest_conf *conf = &config->conf;
    char id[ID_SIZE];
    snprintf(id, sizeof id, QEMU_ID_DISK, n);
    uint64_t cpus = conf->cpu_max ? conf->cpu_max : conf->cpu_count;

    json_t *device = qemu_pci_device(config, "vhost-user-blk-pci", id, qemu_disk_address(config, n),
                                     NULL);
    device = merged(device, json_pack("{s:s, s:i}", "chardev", chardev, "num-queues",
                                      (int)MIN_OF(cpus, (uint64_t)SERVED_QUEUES_MAX)));
    return bootable(conf, device, "disk", n);
}

json_t *
qemu_served_lun_device(const struct qemu_config *config, unsigned n, const char *chardev)
{
    char id[ID_SIZE];
    snprintf(id, sizeof id, QEMU_ID_DISK, n);
    return qemu_pci_device(config, "vhost-user-scsi-pci", id, qemu_disk_address(config, n),
                           json_pack("{s:s, s:i, s:i}", "chardev", chardev, "num_queues", 1,
                                     "max_sectors", LUN_SCSI_TRANSFER_MAX / 512));
}

json_t *
qemu_cdrom_node(unsigned n, const char *path, enum qemu_aio aio)
{
    char id[ID_SIZE];
    snprintf(id, sizeof id, QEMU_ID_CDROM, n);
    return qemu_raw_node("file", id, path, aio, true, false);
}

json_t *
qemu_cdrom_device(const struct qemu_config *config, unsigned n)
{
    const struct guest_conf *conf = &config->conf;
    char id[ID_SIZE];
    snprintf(id, sizeof id, QEMU_ID_CDROM, n);
    json_t *device = ata_device(conf, "ide-cd", id, GUEST_DISKS_MAX, n);
    if (conf->cdroms[n].media == GUEST_MEDIA_INSERTED)
        device = merged(device, json_pack("{s:s}", "drive", id));
    return bootable(conf, device, "cdrom", n);
}

/* The kernels of Linux cloud images have no SATA driver; other systems have none for virtio. */
json_t *
qemu_cloud_init_device(const struct qemu_config *config, const char *node)
{
    const struct qemu_address last = { .bridge = QEMU_BRIDGES, .slot = QEMU_SLOT_LAST };
    if (!guest_profile(config->conf.os)->linux_kernel)
        return merged(ata_device(&config->conf, "ide-cd", node, GUEST_DISKS_MAX, GUEST_CDROMS_MAX),
                      json_pack("{s:s}", "drive", node));
    return merged(qemu_pci_device(config, "virtio-blk-pci", node, last, NULL),
                  json_pack("{s:s, s:s}", "drive", node, "serial", node));
}

/* --- networks -------------------------------------------------------------------------------- */

json_t *
qemu_nic_device(const struct qemu_config *config, unsigned n)
{
    static const char *const drivers[] = {
        [GUEST_NIC_VIRTIO] = "virtio-net-pci", [GUEST_NIC_E1000E] = "e1000e",
        [GUEST_NIC_E1000] = "e1000",           [GUEST_NIC_RTL8139] = "rtl8139",
        [GUEST_NIC_VMXNET3] = "vmxnet3",
    };
    const struct guest_nic *nic = &config->conf.nics[n];
    char id[ID_SIZE];
    snprintf(id, sizeof id, QEMU_ID_NIC, n);
    json_t *device = qemu_pci_device(config, drivers[nic->model], id, qemu_nic_address(config, n),
                                     NULL);

    /* A boot ROM only where it is asked for: it is part of what a migration compares. */
    const char *rom = boot_rank(&config->conf, "network") < 0 ? "" : NULL;
    device = merged(device,
                    json_pack("{s:s, s:s, s:s*}", "netdev", id, "mac", nic->mac, "romfile", rom));

    int queues = (int)guest_nic_queues(&config->conf, nic);
    if (queues > 1) /* a vector for each direction, the control queue and the configuration */
        device = merged(device, json_pack("{s:b, s:i}", "mq", true, "vectors", 2 * queues + 2));

    /* Both ends of a migration must offer an MTU, or neither; its value may differ. */
    int mtu = config->nic_mtus[n] ? (int)config->nic_mtus[n] : ETHERNET_MTU;
    if (nic->model == GUEST_NIC_VIRTIO && config->conf.hardware >= GUEST_HARDWARE_TUNED)
        device = merged(device, json_pack("{s:i, s:i}", "rx_queue_size", 1024, "host_mtu", mtu));
    return bootable(&config->conf, device, "network", n);
}

/* --- memory and processors ------------------------------------------------------------------- */

bool
qemu_memory_is_special(const struct qemu_config *config)
{
    return config->conf.memory_hugepages || config->shares_memory;
}

bool
qemu_memory_is_passed(const struct qemu_config *config)
{
    return config->conf.hardware >= 2 && !config->conf.memory_hugepages && config->shares_memory;
}

unsigned
qemu_memory_blocks(const struct guest_conf *conf)
{
    return conf->numa == GUEST_AUTO ? 1 : conf->numa;
}

static unsigned
huge_page_bytes(const struct guest_conf *conf)
{
    return conf->memory_hugepages == GUEST_HUGEPAGES_1G ? 1 << 30 : 2 << 20;
}

uint64_t
qemu_memory_block_bytes(const struct qemu_config *config, unsigned k)
{
    const struct guest_conf *conf = &config->conf;
    uint64_t page = huge_page_bytes(conf);
    uint64_t all = qemu_base_memory(config);
    uint64_t count = qemu_memory_blocks(conf);

    /* The blocks are whole huge pages, and the last one takes the rest. */
    uint64_t each = all / count / page * page;
    uint64_t bytes = k + 1 < count ? each : all - k * each;
    if (config->accel != ACCEL_TCG || conf->memory_hugepages)
        return bytes;

    /* QEMU before 9.0 loses an emulated CPU's writes during a migration if it can scan the dirty
     * pages 64 at a time ("physmem: Fix migration dirty bitmap coherency with TCG memory access").
     * It cannot if the size is no multiple of 64 pages.  With less, OVMF's SMM code crashes. */
    return conf->secure_boot ? bytes + 8192 : bytes - 8192;
}

json_t *
qemu_memory_object(const struct qemu_config *config, const char *id, uint64_t bytes)
{
    const struct guest_conf *conf = &config->conf;
    bool special = qemu_memory_is_special(config);
    json_t *object = json_pack("{s:s, s:s, s:b, s:b, s:b, s:I}", "qom-type",
                               special ? "memory-backend-memfd" : "memory-backend-ram", "id", id,
                               "share", special, "merge", conf->memory_share, "dump", false, "size",
                               (json_int_t)bytes);
    if (!conf->memory_hugepages)
        return object;

    int page = (int)huge_page_bytes(conf);
    return merged(object, json_pack("{s:b, s:i}", "hugetlb", true, "hugetlbsize", page));
}

json_t *
qemu_dimm_commands(const struct qemu_config *config, unsigned k)
{
    char memory[ID_SIZE], dimm[ID_SIZE];
    snprintf(memory, sizeof memory, "mem%u", k);
    snprintf(dimm, sizeof dimm, "dimm%u", k);

    json_t *commands = then(json_array(), "object-add",
                            qemu_memory_object(config, memory, config->dimm_bytes[k]));

    json_t *device = json_pack("{s:s, s:s, s:s, s:i}", "driver", "pc-dimm", "id", dimm, "memdev",
                               memory, "slot", (int)k);
    if (config->conf.numa > 1)
        device = merged(device, json_pack("{s:i}", "node", (int)(k % config->conf.numa)));
    return then(commands, "device_add", device);
}

unsigned
qemu_cpu_cores(const struct guest_conf *conf)
{
    uint64_t all = conf->cpu_max ? conf->cpu_max : conf->cpu_count;
    return (unsigned)(all / (guest_sockets(conf) * conf->cpu_threads));
}

json_t *
qemu_cpu_device(const struct qemu_config *config, unsigned k)
{
    char driver[sizeof config->cpu_model + 16], id[ID_SIZE];
    unsigned threads = (unsigned)config->conf.cpu_threads;
    unsigned cores = qemu_cpu_cores(&config->conf);
    snprintf(driver, sizeof driver, "%.*s-x86_64-cpu", (int)strcspn(config->cpu_model, ","),
             config->cpu_model);
    snprintf(id, sizeof id, "cpu%u", k);

    return json_pack("{s:s, s:s, s:i, s:i, s:i}", "driver", driver, "id", id, "socket-id",
                     (int)(k / threads / cores), "core-id", (int)(k / threads % cores), "thread-id",
                     (int)(k % threads));
}

/* --- what can be hot-plugged ----------------------------------------------------------------- */

/* The root bus of q35 has no hot-plug. */
static bool
slot_is_pluggable(const struct qemu_config *config, unsigned bridge)
{
    if (config->ports[0])
        return bridge >= QEMU_PORT_BUS && config->ports[bridge - QEMU_PORT_BUS];
    return bridge ? config->bridges : config->conf.machine == GUEST_MACHINE_PC;
}

bool
qemu_disk_is_pluggable(const struct qemu_config *config, unsigned n)
{
    const struct guest_disk *disk = &config->conf.disks[n];
    int bit = qemu_disk_controller(config, n);
    if (disk->backend == GUEST_BACKEND_KERNEL || disk->lun[0])
        return false;

    if (bit >= 0)
        return config->controllers & 1u << bit ||
               slot_is_pluggable(config, qemu_controller_address(config, (unsigned)bit).bridge);
    return disk->bus == GUEST_BUS_VIRTIO_BLK &&
           slot_is_pluggable(config, qemu_disk_address(config, n).bridge);
}

bool
qemu_nic_is_pluggable(const struct qemu_config *config, unsigned n)
{
    return slot_is_pluggable(config, qemu_nic_address(config, n).bridge);
}

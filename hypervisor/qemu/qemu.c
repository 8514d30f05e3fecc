/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Building the command line, part by part in the order in which QEMU wants to know: machine, memory and CPUs, backends,
 * then the devices on them.  Out of memory is remembered in the command and reported once.
 */
#include "hypervisor/qemu/qemu.h"

#include "base/scope.h"
#include "hypervisor/host/process.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <liburing.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define SERVED_QUEUES_MAX 4         /* part of what the guest sees: never to be changed for a machine type that has been used */
#define FDSET_DISKS 10u             /* the number of disk.0's set of descriptors; the console's log has 1 */

struct builder {
    struct qemu_command command;
    const struct qemu_config *config;
    const struct qemu_place *place;
    const char *bus;                    /* the PCI root bus */
    unsigned ata_ports;                 /* SATA ports or IDE units used so far */
    char *why;
    size_t why_size;
    int error;
};

/* --- the list ----------------------------------------------------------------------------------------------------- */

/* Takes over 'text' (malloc()ed; NULL marks failure). */
static void
add_taken(struct qemu_command *command, char *text)
{
    if (text && command->argc + 2 > command->size) {
        size_t size = command->size ? command->size * 2 : 64;
        char **grown = realloc(command->argv, size * sizeof *grown);
        if (grown) {
            command->argv = grown;
            command->size = size;
        }
    }
    if (!text || command->argc + 2 > command->size) {
        free(text);
        command->failed = true;
        return;
    }
    command->argv[command->argc++] = text;
    command->argv[command->argc] = NULL;
}

static void __attribute__((format(printf, 2, 3)))
add(struct builder *builder, const char *format, ...)
{
    char *text = NULL;
    va_list args;
    va_start(args, format);
    if (vasprintf(&text, format, args) < 0)
        text = NULL;
    va_end(args);
    add_taken(&builder->command, text);
}

/* Adds "OPTION JSON"; takes the reference over. */
static void
add_json(struct builder *builder, const char *option, json_t *json)
{
    add(builder, "%s", option);
    add_taken(&builder->command, json ? json_dumps(json, JSON_COMPACT | JSON_PRESERVE_ORDER) : NULL);
    json_decref(json);
}

/* Returns the number that 'fd' will have inside QEMU. */
static int
add_fd(struct builder *builder, int fd)
{
    assert(fd >= 0 && builder->command.fd_count < QEMU_FDS_MAX);
    builder->command.fds[builder->command.fd_count] = fd;
    return QEMU_FD_FIRST + (int)builder->command.fd_count++;
}

static void __attribute__((format(printf, 2, 3)))
refuse(struct builder *builder, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(builder->why, builder->why_size, format, args);
    va_end(args);
    builder->error = BOT_ECONFIG;
}

/* Paths that go into options that are not JSON must not have what separates options. */
static bool
path_fits(struct builder *builder, const char *path)
{
    if (!strchr(path, ','))
        return true;
    refuse(builder, "%s: QEMU takes no comma in this path", path);
    return false;
}

/* Writes the path of 'file', absolute or relative to the guest's directory. */
static const char *
guest_path(const struct builder *builder, const char *file, char *to, size_t size)
{
    if (*file == '/')
        snprintf(to, size, "%s", file);
    else
        snprintf(to, size, "%s/%s", builder->place->guest_directory, file);
    return to;
}

/* --- machine ------------------------------------------------------------------------------------------------------ */

static void
add_cpus(struct builder *builder)
{
    const struct guest_conf *conf = &builder->config->conf;
    uint64_t cores = conf->cpu_count / (conf->cpu_sockets * conf->cpu_threads);
    /*
     * Where there can be but one CPU, QEMU's TCG leaves out memory barriers and makes locked instructions plain ones (seen in 7.2).
     * The guest's virtio drivers need them towards QEMU's other threads: without, a notification is lost now and then, and a disk
     * or a card stands still for good.  So there could be a second CPU.
     */
    bool alone = builder->config->accel == ACCEL_TCG && conf->cpu_count == 1;
    add(builder, "-smp");
    add(builder, "cpus=%" PRIu64 ",sockets=%" PRIu64 ",cores=%" PRIu64 ",threads=%" PRIu64 "%s", conf->cpu_count,
        alone ? 2 : conf->cpu_sockets, cores, conf->cpu_threads, alone ? ",maxcpus=2" : "");
}

/* Who serves a disk past QEMU reads and writes the guest's memory. */
static bool
shares_memory(const struct guest_conf *conf)
{
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        if (conf->disks[n].present && conf->disks[n].backend == GUEST_BACKEND_VHOST_USER)
            return true;
    return false;
}

static void
add_memory(struct builder *builder)
{
    const struct guest_conf *conf = &builder->config->conf;
    uint64_t kib = conf->memory_bytes >> 10;
    /*
     * A live migration loses what an emulated CPU writes, where QEMU looks for changed pages 64 at a time: it leaves the CPU's TLB as
     * it is, and that marks no page twice.  The guest crashes on the other host.  Mended in QEMU 9.0, by "physmem: Fix migration dirty
     * bitmap coherency with TCG memory access"; not in Debian's 7.2.  A memory that is no multiple of 64 pages is looked at page by page.
     */
    if (builder->config->accel == ACCEL_TCG)
        kib -= 8;
    add(builder, "-m");
    add(builder, "size=%" PRIu64 "K", kib);
    if (shares_memory(conf)) {
        add(builder, "-object");
        add(builder, "memory-backend-memfd,id=memory,share=on,merge=off,dump=off,size=%" PRIu64 "K", kib);
    }
}

static void
add_machine(struct builder *builder)
{
    const struct qemu_config *config = builder->config;
    const struct guest_conf *conf = &config->conf;
    add(builder, "%s", builder->place->program);
    add(builder, "-name");
    add(builder, "guest=%s,debug-threads=on", conf->name);
    add(builder, "-uuid");
    add(builder, "%s", conf->uuid);
    add(builder, "-nodefaults");
    add(builder, "-no-user-config");
    add(builder, "-S");
    add(builder, "-no-shutdown");
    add(builder, "-sandbox");
    add(builder, "on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny");
    add(builder, "-msg");
    add(builder, "timestamp=on");
    add(builder, "-display");
    add(builder, "none");
    add(builder, "-machine");
    add(builder, "%s,usb=off,vmport=off,dump-guest-core=off,mem-merge=%s%s", config->machine, conf->memory_share ? "on" : "off",
        shares_memory(conf) ? ",memory-backend=memory" : "");
    add(builder, "-accel");
    add(builder, "%s", accel_name(config->accel));
    add(builder, "-cpu");
    /* With KVM a feature that this host lacks is an error, not silently left out: else a migration would find out. */
    add(builder, "%s%s%s", config->cpu_model, config->accel == ACCEL_KVM ? ",enforce=on" : "",
        conf->os == GUEST_OS_WINDOWS ? ",hv-relaxed=on,hv-vapic=on,hv-spinlocks=0x1fff,hv-time=on" : "");
    add_cpus(builder);
    add_memory(builder);
    add(builder, "-rtc");
    add(builder, "base=%s%s", conf->rtc == GUEST_RTC_LOCAL ? "localtime" : "utc",
        conf->os == GUEST_OS_WINDOWS ? ",driftfix=slew" : "");
    add(builder, "-boot");
    add(builder, "menu=off,strict=on");
    if (builder->place->incoming) {
        add(builder, "-incoming");
        add(builder, "defer");
    }
}

static void
add_kernel(struct builder *builder)
{
    const struct guest_conf *conf = &builder->config->conf;
    char path[4096];
    if (!conf->boot_kernel[0])
        return;
    add(builder, "-kernel");
    add(builder, "%s", guest_path(builder, conf->boot_kernel, path, sizeof path));
    if (conf->boot_initrd[0] && path_fits(builder, guest_path(builder, conf->boot_initrd, path, sizeof path))) {
        add(builder, "-initrd");
        add(builder, "%s", path);
    }
    if (conf->boot_append[0]) {
        add(builder, "-append");
        add(builder, "%s", conf->boot_append);
    }
}

static void
add_sockets(struct builder *builder)
{
    const struct qemu_place *place = builder->place;
    const struct guest_conf *conf = &builder->config->conf;
    add(builder, "-chardev");
    add(builder, "socket,id=qmp,fd=%d,server=on,wait=off", add_fd(builder, place->qmp_fd));
    add(builder, "-mon");
    add(builder, "chardev=qmp,mode=control");
    if (conf->serial) {
        int serial = add_fd(builder, place->serial_fd);
        /* As a descriptor: QEMU's user may not look into the directory of logs. */
        if (place->console_log_fd >= 0) {
            add(builder, "-add-fd");
            add(builder, "fd=%d,set=1", add_fd(builder, place->console_log_fd));
        }
        add(builder, "-chardev");
        add(builder, "socket,id=serial0,fd=%d,server=on,wait=off%s", serial,
            place->console_log_fd >= 0 ? ",logappend=on,logfile=/dev/fdset/1" : "");
        add(builder, "-device");
        add(builder, "isa-serial,id=serial0,chardev=serial0");
    }
    if (conf->display == GUEST_DISPLAY_VNC && path_fits(builder, place->io_directory)) {
        add(builder, "-vnc");
        add(builder, "unix:%s/vnc.sock", place->io_directory);
    }
}

/* --- devices ------------------------------------------------------------------------------------------------------ */

/* Adds PCI device 'driver' with 'id' in 'slot' and takes over 'more', an object of further properties. */
static void
add_pci(struct builder *builder, const char *driver, const char *id, unsigned slot, json_t *more)
{
    char address[16];
    snprintf(address, sizeof address, "0x%x", slot);
    json_t *device = json_pack("{s:s, s:s, s:s, s:s}", "driver", driver, "id", id, "bus", builder->bus, "addr",
                               address);
    if (device && more && json_object_update(device, more)) {
        json_decref(device);
        device = NULL;
    }
    json_decref(more);
    add_json(builder, "-device", device);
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

static void
set_bootindex(struct builder *builder, json_t *device, const char *what, unsigned number)
{
    int rank = boot_rank(&builder->config->conf, what);
    if (rank >= 0 && json_object_set_new(device, "bootindex", json_integer(rank + (int)number + 1)))
        builder->command.failed = true;
}

/* A raw file opened past the page cache by 'driver', as node 'node'.  "auto-read-only" lets QEMU open the path for reading first
 * and for writing only when the device may write: a QEMU that waits for a guest cannot open for writing what is
 * still another host's. */
static void
add_node(struct builder *builder, const char *driver, const char *node, const char *path, bool readonly, bool discard)
{
    const char *aio = builder->place->aio == QEMU_AIO_IO_URING ? "io_uring" : "threads";
    json_t *cache = json_pack("{s:b, s:b}", "direct", true, "no-flush", false);
    json_t *file = json_pack("{s:s, s:s, s:s, s:s, s:b, s:O}", "driver", driver, "filename", path, "aio", aio, "discard",
                             discard ? "unmap" : "ignore", "auto-read-only", !readonly, "cache", cache);
    json_t *raw = json_pack("{s:s, s:s, s:b, s:b, s:s, s:o, s:o}", "driver", "raw", "node-name", node, "read-only",
                            readonly, "auto-read-only", !readonly, "discard", discard ? "unmap" : "ignore", "cache",
                            cache, "file", file);
    add_json(builder, "-blockdev", raw);
}

static void
add_file_node(struct builder *builder, const char *node, const char *path, bool readonly, bool discard)
{
    add_node(builder, "file", node, path, readonly, discard);
}

/* A disk of the kernel, of which QEMU gets descriptors, as it may not open it: it chooses the one that is open as it wants.  What the guest
 * discards stays allocated: the file would no longer be whole. */
static void
add_bypass_node(struct builder *builder, const char *node, unsigned n)
{
    const struct bypass *bypass = &builder->place->bypasses[n];
    const int fds[] = { bypass->loop, bypass->reads, bypass->writes };
    char path[32];
    for (unsigned i = 0; i < ARRAY_SIZE(fds); i++) {
        add(builder, "-add-fd");
        add(builder, "fd=%d,set=%u", add_fd(builder, fds[i]), FDSET_DISKS + n);
    }
    snprintf(path, sizeof path, "/dev/fdset/%u", FDSET_DISKS + n);
    add_node(builder, "host_device", node, path, false, false);
}

/* Puts limits between 'node' and the device; returns the node that the device takes. */
static const char *
add_throttle(struct builder *builder, unsigned n, const char *node, char *name, size_t size)
{
    const struct guest_disk *disk = &builder->config->conf.disks[n];
    if (!disk->iops && !disk->bandwidth)
        return node;
    char group[32];
    snprintf(group, sizeof group, "limit%u", n);
    snprintf(name, size, "limited%u", n);
    json_t *limits = json_object();
    if ((disk->iops && json_object_set_new(limits, "iops-total", json_integer((json_int_t)disk->iops))) ||
        (disk->bandwidth && json_object_set_new(limits, "bps-total", json_integer((json_int_t)disk->bandwidth))))
        builder->command.failed = true;
    add_json(builder, "-object", json_pack("{s:s, s:s, s:o}", "qom-type", "throttle-group", "id", group, "limits",
                                           limits));
    add_json(builder, "-blockdev", json_pack("{s:s, s:s, s:s, s:s}", "driver", "throttle", "node-name", name,
                                             "throttle-group", group, "file", node));
    return name;
}

/* The place of the next disk or CD-ROM on SATA (q35: six ports) or IDE (pc: two channels of two). */
static void
set_ata_place(struct builder *builder, json_t *device)
{
    unsigned port = builder->ata_ports++;
    bool sata = builder->config->conf.machine == GUEST_MACHINE_Q35;
    char bus[16];
    snprintf(bus, sizeof bus, "ide.%u", sata ? port : port / 2);
    if (json_object_set_new(device, "bus", json_string(bus)) ||
        json_object_set_new(device, "unit", json_integer(sata ? 0 : port % 2)))
        builder->command.failed = true;
}

/*
 * A disk that mount.botella serves.  QEMU opens the file all the same, and does nothing with it: so the mount is in use as long as the
 * guest is, and the file stays.  The queues are served by one thread, so more than a few are of no use.
 */
static void
add_served_disk(struct builder *builder, unsigned n)
{
    const struct guest_conf *conf = &builder->config->conf;
    const char *socket = builder->place->disk_sockets[n];
    char id[32], node[48], path[4096];
    if (!path_fits(builder, socket))
        return;
    snprintf(id, sizeof id, QEMU_ID_DISK, n);
    snprintf(node, sizeof node, "%s-file", id);
    add_file_node(builder, node, guest_path(builder, conf->disks[n].file, path, sizeof path), true, false);
    add(builder, "-chardev");
    add(builder, "socket,id=%s-socket,path=%s,reconnect=1", id, socket);
    snprintf(node, sizeof node, "%s-socket", id);
    json_t *device = json_pack("{s:s, s:i}", "chardev", node, "num-queues", (int)MIN_OF(conf->cpu_count, (uint64_t)SERVED_QUEUES_MAX));
    set_bootindex(builder, device, "disk", n);
    add_pci(builder, "vhost-user-blk-pci", id, builder->config->disk_slots[n], device);
}

static void
add_disk(struct builder *builder, unsigned n)
{
    const struct guest_disk *disk = &builder->config->conf.disks[n];
    if (disk->backend == GUEST_BACKEND_VHOST_USER) {
        add_served_disk(builder, n);
        return;
    }
    char node[32], limited[32], path[4096];
    snprintf(node, sizeof node, QEMU_ID_DISK, n);
    if (disk->backend == GUEST_BACKEND_KERNEL && builder->place->bypasses[n].writes >= 0)
        add_bypass_node(builder, node, n);
    else
        add_file_node(builder, node, guest_path(builder, disk->file, path, sizeof path), disk->readonly, disk->discard);
    const char *drive = add_throttle(builder, n, node, limited, sizeof limited);
    const char *on_error = disk->on_error == GUEST_ON_ERROR_STOP ? "stop" : "report";
    json_t *device = json_pack("{s:s, s:s, s:s, s:s}", "drive", drive, "werror", on_error, "rerror", on_error,
                               "write-cache",
                               "on");
    if (disk->serial[0] && json_object_set_new(device, "serial", json_string(disk->serial)))
        builder->command.failed = true;
    set_bootindex(builder, device, "disk", n);
    if (disk->bus == GUEST_BUS_VIRTIO_BLK) {
        add_pci(builder, "virtio-blk-pci", node, builder->config->disk_slots[n], device);
        return;
    }
    bool scsi = disk->bus == GUEST_BUS_SCSI;
    if (json_object_set_new(device, "driver", json_string(scsi ? "scsi-hd" : "ide-hd")) ||
        json_object_set_new(device, "id", json_string(node)))
        builder->command.failed = true;
    if (!scsi)
        set_ata_place(builder, device);
    else if (json_object_set_new(device, "bus", json_string("scsi0.0")) ||
             json_object_set_new(device, "scsi-id", json_integer((json_int_t)n)))
        builder->command.failed = true;
    add_json(builder, "-device", device);
}

static void
add_disks(struct builder *builder)
{
    const struct guest_conf *conf = &builder->config->conf;
    bool scsi = false;
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        scsi = scsi || (conf->disks[n].present && conf->disks[n].bus == GUEST_BUS_SCSI);
    if (scsi)
        add_pci(builder, "virtio-scsi-pci", "scsi0", builder->config->scsi_slot, NULL);
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        if (conf->disks[n].present)
            add_disk(builder, n);
    for (unsigned n = 0; n < GUEST_CDROMS_MAX; n++) {
        if (!conf->cdroms[n].present)
            continue;
        char node[32], path[4096];
        snprintf(node, sizeof node, "cdrom%u", n);
        bool inserted = conf->cdroms[n].media == GUEST_MEDIA_INSERTED;
        if (inserted)
            add_file_node(builder, node, guest_path(builder, conf->cdroms[n].file, path, sizeof path), true, false);
        json_t *device = json_pack("{s:s, s:s, s:s*}", "driver", "ide-cd", "id", node, "drive", inserted ? node : NULL);
        set_ata_place(builder, device);
        set_bootindex(builder, device, "cdrom", n);
        add_json(builder, "-device", device);
    }
}

static void
add_nics(struct builder *builder)
{
    static const char *const drivers[] = { "virtio-net-pci", "e1000e", "e1000", "rtl8139" };
    const struct guest_conf *conf = &builder->config->conf;
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++) {
        if (!conf->nics[n].present)
            continue;
        char id[32];
        snprintf(id, sizeof id, QEMU_ID_NIC, n);
        add(builder, "-netdev");
        add(builder, "tap,id=%s,fd=%d", id, add_fd(builder, builder->place->nic_fds[n]));
        json_t *device = json_pack("{s:s, s:s}", "netdev", id, "mac", conf->nics[n].mac);
        set_bootindex(builder, device, "network", n);
        /* A boot ROM only where it is asked for: it is part of what a migration compares. */
        if (boot_rank(conf, "network") < 0 && json_object_set_new(device, "romfile", json_string("")))
            builder->command.failed = true;
        add_pci(builder, drivers[conf->nics[n].model], id, builder->config->nic_slots[n], device);
    }
}

static void
add_others(struct builder *builder)
{
    const struct qemu_config *config = builder->config;
    const struct guest_conf *conf = &config->conf;
    if (conf->display == GUEST_DISPLAY_VNC)
        add_pci(builder, "VGA", "video0", config->display_slot, NULL);
    if (conf->rng)
        add_pci(builder, "virtio-rng-pci", "rng0", config->rng_slot, NULL);
    if (conf->usb) {
        add_pci(builder, "qemu-xhci", "usb0", config->usb_slot, NULL);
        add_json(builder, "-device", json_pack("{s:s, s:s, s:s}", "driver", "usb-tablet", "id", "tablet0", "bus",
                                               "usb0.0"));
    }
    if (conf->watchdog != GUEST_WATCHDOG_NONE) {
        add(builder, "-action");
        add(builder, "watchdog=%s", conf->watchdog == GUEST_WATCHDOG_RESET ? "reset" : "pause");
        add_pci(builder, "i6300esb", "watchdog0", config->watchdog_slot, NULL);
    }
}

/* qemu.args: words separated by blanks; "..." keeps blanks, \ takes the next character as it is. */
static void
add_extra(struct builder *builder)
{
    const char *from = builder->config->conf.qemu_args;
    while (*(from += strspn(from, " \t"))) {
        char word[GUEST_TEXT_SIZE];
        size_t length = 0;
        bool quoted = false;
        for (; *from && (quoted || !strchr(" \t", *from)); from++) {
            if (*from == '"')
                quoted = !quoted;
            else if (*from == '\\' && from[1])
                word[length++] = *++from;
            else
                word[length++] = *from;
        }
        word[length] = '\0';
        if (quoted) {
            refuse(builder, "qemu.args: unterminated quote");
            return;
        }
        add(builder, "%s", word);
    }
}

/* --- whole -------------------------------------------------------------------------------------------------------- */

void
qemu_command_free(struct qemu_command *command)
{
    for (size_t i = 0; i < command->argc; i++)
        free(command->argv[i]);
    free(command->argv);
    *command = (struct qemu_command){ 0 };
}

int
qemu_command_build(const struct qemu_config *config, const struct qemu_place *place, struct qemu_command *ret_command,
                   char *why, size_t why_size)
{
    struct builder builder = { .config = config, .place = place, .why = why, .why_size = why_size,
                               .bus = config->conf.machine == GUEST_MACHINE_Q35 ? "pcie.0" : "pci.0" };
    add_machine(&builder);
    add_kernel(&builder);
    add_sockets(&builder);
    add_others(&builder);
    add_disks(&builder);
    add_nics(&builder);
    add_extra(&builder);
    if (builder.command.failed)
        builder.error = -ENOMEM;
    if (builder.error) {
        qemu_command_free(&builder.command);
        return builder.error;
    }
    *ret_command = builder.command;
    return 0;
}

enum qemu_aio
qemu_aio_here(void)
{
    struct io_uring ring;
    if (io_uring_queue_init(4, &ring, 0) < 0)
        return QEMU_AIO_THREADS;
    io_uring_queue_exit(&ring);
    return QEMU_AIO_IO_URING;
}

/* Finds "NAME   description (alias of EXACT)" in the output of -machine help. */
static int
find_alias(const char *text, const char *name, char ret_exact[GUEST_NAME_SIZE])
{
    static const char mark[] = "(alias of ";
    size_t length = strlen(name);
    for (const char *line = text; line && *line; line = strchr(line, '\n') ? strchr(line, '\n') + 1 : NULL) {
        const char *end = strchrnul(line, '\n');
        const char *alias = memmem(line, (size_t)(end - line), mark, sizeof mark - 1);
        if (strncmp(line, name, length) || line[length] != ' ' || !alias)
            continue;
        alias += sizeof mark - 1;
        size_t exact = strcspn(alias, ")\n");
        if (exact >= GUEST_NAME_SIZE)
            return BOT_EPROTO;
        memcpy(ret_exact, alias, exact);
        ret_exact[exact] = '\0';
        return 0;
    }
    return -ENOENT;
}

int
qemu_machine_types(const char *program, char ret_q35[GUEST_NAME_SIZE], char ret_pc[GUEST_NAME_SIZE])
{
    CLEANUP_FREE char *text = NULL;
    char *const argv[] = { (char *)program, (char *)"-machine", (char *)"help", NULL };
    int error = process_output(argv, 10000, &text);
    if (!error)
        error = find_alias(text, "q35", ret_q35);
    if (!error)
        error = find_alias(text, "pc", ret_pc);
    return error;
}

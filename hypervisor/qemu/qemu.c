/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Building the command line, part by part in the order in which QEMU wants to know: machine, memory and CPUs, backends,
 * then the devices on them.  Out of memory is remembered in the command and reported once.
 */
#include "hypervisor/qemu/qemu.h"

#include "base/process.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/conf/guest_clock.h"
#include "hypervisor/conf/guest_profile.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <liburing.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define BALLOON_STATS_S 5
#define HV_TIMERS ",hv-vpindex=on,hv-synic=on,hv-stimer=on"
#define FDSET_DISKS 10u             /* the number of disk.0's set of descriptors; the console's log has 1 */

struct builder {
    struct qemu_command command;
    const struct qemu_config *config;
    const struct qemu_place *place;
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

/* Adds the options that do what the QMP 'commands' do; takes the reference over. */
static void
add_commands(struct builder *builder, json_t *commands)
{
    size_t i;
    json_t *command;
    builder->command.failed = builder->command.failed || !commands;
    json_array_foreach (commands, i, command) {
        const char *execute = json_string_value(json_object_get(command, "execute"));
        char option[16];
        snprintf(option, sizeof option, "-%.*s", (int)strcspn(execute, "-_"), execute);
        add_json(builder, option, json_incref(json_object_get(command, "arguments")));
    }
    json_decref(commands);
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

/* Returns the number that 'fd' will have inside QEMU. */
static int
add_fd(struct builder *builder, int fd)
{
    _Static_assert(QEMU_FDS_MAX <= PROCESS_FDS_MAX, "QEMU must get them all");
    assert(fd >= 0);
    if (builder->command.fd_count == QEMU_FDS_MAX) {
        refuse(builder, "its devices need more than %d file descriptors: lower nic.N.queues", QEMU_FDS_MAX);
        return -1;
    }
    builder->command.fds[builder->command.fd_count] = fd;
    return QEMU_FD_FIRST + (int)builder->command.fd_count++;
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
    char most[32] = "";
    /*
     * Where there can be but one CPU, QEMU's TCG leaves out memory barriers and makes locked instructions plain ones (seen in 7.2).
     * The guest's virtio drivers need them towards QEMU's other threads: without, a notification is lost now and then, and a disk
     * or a card stands still for good.  So there could be a second CPU.
     */
    bool alone = builder->config->accel == ACCEL_TCG && conf->cpu_count == 1 && conf->cpu_max <= 1;
    if (alone || conf->cpu_max)
        snprintf(most, sizeof most, ",maxcpus=%" PRIu64, alone ? 2 : conf->cpu_max);
    add(builder, "-smp");
    add(builder, "cpus=%" PRIu64 ",sockets=%" PRIu64 ",cores=%u,threads=%" PRIu64 "%s", conf->cpu_count,
        alone ? 2 : (uint64_t)guest_sockets(conf), qemu_cpu_cores(conf), conf->cpu_threads, most);
    if (!conf->cpu_max)
        return;
    /* QEMU's default is a queue for each vCPU at its start, which differs between the two sides of a migration after a hot-add. */
    add(builder, "-global");
    add(builder, "virtio-blk-device.num-queues=%" PRIu64, MIN_OF(conf->cpu_max, (uint64_t)16));
    add(builder, "-global");
    add(builder, "virtio-scsi-device.num_queues=%" PRIu64, MIN_OF(conf->cpu_max, (uint64_t)16));
}

static void
add_memory_block(struct builder *builder, unsigned k, const char *id)
{
    const struct guest_conf *conf = &builder->config->conf;
    uint64_t bytes = qemu_memory_block_bytes(builder->config, k);
    if (conf->memory_hugepages || !qemu_memory_is_special(builder->config)) {
        add_json(builder, "-object", qemu_memory_object(builder->config, id, bytes));
        return;
    }
    add(builder, "-object");
    if (qemu_memory_is_passed(builder->config))
        add(builder, "memory-backend-file,id=%s,share=on,merge=off,dump=off,size=%" PRIu64 "K,align=2M,mem-path=/proc/self/fd/%d",
            id, bytes >> 10, add_fd(builder, builder->place->memory_fds[k]));
    else
        add(builder, "memory-backend-memfd,id=%s,share=on,merge=off,dump=off,size=%" PRIu64 "K", id, bytes >> 10);
}

static void
add_nodes(struct builder *builder)
{
    const struct guest_conf *conf = &builder->config->conf;
    for (unsigned k = 0; k < conf->numa; k++) {
        char id[24];
        snprintf(id, sizeof id, "node%u", k);
        add_memory_block(builder, k, id);
        add(builder, "-numa");
        add(builder, "node,nodeid=%u,memdev=%s", k, id);
    }
    for (unsigned socket = 0, sockets = guest_sockets(conf); socket < sockets; socket++) {
        add(builder, "-numa");
        add(builder, "cpu,node-id=%u,socket-id=%u", socket * conf->numa / sockets, socket);
    }
}

static void
add_memory(struct builder *builder)
{
    const struct guest_conf *conf = &builder->config->conf;
    uint64_t base = qemu_base_memory(builder->config), kib = 0;
    for (unsigned k = 0; k < qemu_memory_blocks(conf); k++)
        kib += qemu_memory_block_bytes(builder->config, k) >> 10;
    add(builder, "-m");
    if (conf->memory_max_bytes > base)
        add(builder, "size=%" PRIu64 "K,slots=%d,maxmem=%" PRIu64 "K", kib, QEMU_DIMMS_MAX,
            (conf->memory_max_bytes >> 10) + (kib > base >> 10 ? kib - (base >> 10) : 0));
    else
        add(builder, "size=%" PRIu64 "K", kib);
    if (conf->numa > 1)
        add_nodes(builder);
    else if (qemu_memory_is_special(builder->config))
        add_memory_block(builder, 0, "memory");
    for (unsigned k = 0; k < builder->config->dimm_count; k++)
        add_commands(builder, qemu_dimm_commands(builder->config, k));
}

/* Those that only KVM has. */
static const char *
more_enlightenments(const struct qemu_config *config)
{
    const struct guest_conf *conf = &config->conf;
    bool timers = guest_profile(conf->os)->hv_timers;
    if (config->accel != ACCEL_KVM)
        return "";
    if (conf->hardware >= 2 && (timers || conf->os == GUEST_OS_WINDOWS))
        return HV_TIMERS ",hv-tlbflush=on,hv-ipi=on,hv-runtime=on,hv-frequencies=on";
    return timers ? HV_TIMERS : "";
}

static void
add_identity(struct builder *builder)
{
    const struct guest_conf *conf = &builder->config->conf;
    char serial[2 * sizeof conf->smbios_serial] = "", *to = serial;
    for (const char *c = conf->smbios_serial; *c; c++)
        if ((*to++ = *c) == ',')
            *to++ = ',';
    if (*serial) {
        add(builder, "-smbios");
        add(builder, "type=1,serial=%s", serial);
    }
    if (conf->genid[0])
        add_json(builder, "-device", json_pack("{s:s, s:s, s:s}", "driver", "vmgenid", "id", "genid0", "guid", conf->genid));
}

static void
add_clock(struct builder *builder)
{
    const struct guest_conf *conf = &builder->config->conf;
    char base[32];
    struct tm fields;
    time_t now = time(NULL);
    now += guest_clock_offset(conf, now);
    text_copy(base, conf->rtc == GUEST_RTC_LOCAL ? "localtime" : "utc");
    if (conf->rtc == GUEST_RTC_LOCAL && conf->rtc_offset[0] && gmtime_r(&now, &fields))
        strftime(base, sizeof base, "%Y-%m-%dT%H:%M:%S", &fields);
    add(builder, "-rtc");
    add(builder, "base=%s%s", base, guest_os_is_windows(conf->os) ? ",driftfix=slew" : "");
}

/* The sources are in docs/guide/hardware.md. */
static void
add_tuning(struct builder *builder)
{
    const struct guest_conf *conf = &builder->config->conf;
    if (conf->hardware < GUEST_HARDWARE_TUNED)
        return;
    for (unsigned state = 3; state <= 4; state++) {
        add(builder, "-global");
        add(builder, "%s.disable_s%u=1", conf->machine == GUEST_MACHINE_Q35 ? "ICH9-LPC" : "PIIX4_PM", state);
    }
    if (builder->config->accel == ACCEL_KVM && guest_os_is_windows(conf->os) && !guest_has_hpet(conf)) {
        add(builder, "-global");
        add(builder, "kvm-pit.lost_tick_policy=discard");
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
    add(builder, "%s", conf->smbios_uuid[0] ? conf->smbios_uuid : conf->uuid);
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
    add(builder, "%s,usb=off,vmport=off,dump-guest-core=off,mem-merge=%s%s%s%s%s", config->machine, conf->memory_share ? "on" : "off",
        guest_has_hpet(conf) ? "" : ",hpet=off",
        qemu_memory_is_special(builder->config) && conf->numa < 2 ? ",memory-backend=memory" : "",
        conf->firmware == GUEST_FIRMWARE_UEFI ? ",pflash0=uefi-code,pflash1=uefi-vars" : "",
        conf->secure_boot ? ",smm=on" : "");
    add(builder, "-accel");
    add(builder, "%s", accel_name(config->accel));
    add(builder, "-cpu");
    /* With KVM a feature that this host lacks is an error, not silently left out: else a migration would find out. */
    add(builder, "%s%s%s%s%s%s", config->cpu_model, config->cpu_surplus, config->accel == ACCEL_KVM ? ",enforce=on" : "",
        config->accel == ACCEL_KVM && conf->hardware >= GUEST_HARDWARE_TUNED ? ",kvm-pv-unhalt=on" : "",
        guest_os_is_windows(conf->os) ? ",hv-relaxed=on,hv-vapic=on,hv-spinlocks=0x1fff,hv-time=on" : "",
        more_enlightenments(config));
    add_cpus(builder);
    add_memory(builder);
    add_clock(builder);
    add_tuning(builder);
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
    add(builder, "socket,id=qmp,fd=%d,server=on,wait=%s", add_fd(builder, place->qmp_fd), place->waits ? "on" : "off");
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
    const struct qemu_address address = { 0, slot };
    add_json(builder, "-device", qemu_pci_device(builder->config, driver, id, address, more));
}

/* The same behind the first bridge. */
static void
add_bridged(struct builder *builder, const char *driver, const char *id, unsigned slot, json_t *more)
{
    const struct qemu_address address = { 1, slot };
    add_json(builder, "-device", qemu_pci_device(builder->config, driver, id, address, more));
}

static void
add_bridges(struct builder *builder)
{
    json_auto_t *devices = qemu_bus_devices(builder->config);
    if (builder->config->ports[0]) {
        add(builder, "-global");
        add(builder, "ICH9-LPC.acpi-pci-hotplug-with-bridge-support=off");
    }
    for (size_t i = 0; i < json_array_size(devices); i++)
        add_json(builder, "-device", json_incref(json_array_get(devices, i)));
}

static void
add_file_node(struct builder *builder, const char *node, const char *path, bool readonly)
{
    add_json(builder, "-blockdev", qemu_raw_node("file", node, path, builder->place->aio, readonly, false));
}

static void
add_firmware(struct builder *builder)
{
    const struct guest_conf *conf = &builder->config->conf;
    char path[4096];
    if (conf->firmware != GUEST_FIRMWARE_UEFI)
        return;
    add_json(builder, "-blockdev",
             json_pack("{s:s, s:s, s:s, s:b}", "driver", "file", "node-name", "uefi-code", "filename",
                       qemu_firmware(conf), "read-only", true));
    guest_path(builder, conf->secure_boot ? GUEST_UEFI_SECURE_VARS_NAME : GUEST_UEFI_VARS_NAME, path,
               sizeof path);
    add_file_node(builder, "uefi-vars", path, false);
    if (conf->secure_boot) { /* only the firmware may write the keys */
        add(builder, "-global");
        add(builder, "driver=cfi.pflash01,property=secure,value=on");
    }
}

static void
add_tpm(struct builder *builder)
{
    if (!builder->config->conf.tpm)
        return;
    add(builder, "-chardev");
    add(builder, "socket,id=tpm0-socket,fd=%d", add_fd(builder, builder->place->tpm_fd));
    add(builder, "-tpmdev");
    add(builder, "emulator,id=tpm0,chardev=tpm0-socket");
    add(builder, "-device");
    add(builder, "tpm-tis,id=tpm0,tpmdev=tpm0");
}

static void
add_agent(struct builder *builder)
{
    if (!builder->config->conf.agent)
        return;
    add(builder, "-chardev");
    add(builder, "socket,id=agent0,fd=%d,server=on,wait=off", add_fd(builder, builder->place->agent_fd));
    add_bridged(builder, "virtio-serial-pci", "channels0", QEMU_SLOT_AGENT,
                json_pack("{s:i}", "max_ports", 4));
    add(builder, "-device");
    /* As JSON, like its bus: QEMU creates those devices after all others. */
    add(builder, "{\"driver\":\"virtserialport\",\"id\":\"agent0\",\"bus\":\"channels0.0\",\"nr\":1,"
                 "\"chardev\":\"agent0\",\"name\":\"org.qemu.guest_agent.0\"}");
}

static void
add_passthrough(struct builder *builder)
{
    const char *list = builder->config->conf.passthrough;
    for (unsigned i = 0; *list; i++) {
        char id[24];
        size_t length = strcspn(list, ",");
        snprintf(id, sizeof id, "hostdev%u", i);
        add_bridged(builder, "vfio-pci", id, QEMU_SLOT_PASSTHROUGH + i, json_pack("{s:s%}", "host", list, length));
        list += length + (list[length] == ',');
    }
}

/* A disk of the kernel, of which QEMU gets descriptors, as it may not open it: it chooses the one that is open as it wants.  What the guest
 * discards stays allocated: the file would no longer be whole. */
static void
add_bypass_disk(struct builder *builder, unsigned n)
{
    const struct bypass *bypass = &builder->place->bypasses[n];
    const int fds[] = { bypass->loop, bypass->reads, bypass->writes };
    char node[32], path[32];
    for (unsigned i = 0; i < ARRAY_SIZE(fds); i++) {
        add(builder, "-add-fd");
        add(builder, "fd=%d,set=%u", add_fd(builder, fds[i]), FDSET_DISKS + n);
    }
    snprintf(node, sizeof node, QEMU_ID_DISK, n);
    snprintf(path, sizeof path, "/dev/fdset/%u", FDSET_DISKS + n);
    json_t *raw = qemu_raw_node("host_device", node, path, builder->place->aio, false, false);
    add_commands(builder, qemu_disk_commands_on(builder->config, n, raw));
}

/*
 * A disk that mount.botella serves.  QEMU opens the file all the same, and does nothing with it: so the mount is in use as long as the
 * guest is, and the file stays.
 */
static void
add_served_disk(struct builder *builder, unsigned n, const char *path)
{
    const char *socket = builder->place->disk_sockets[n];
    char name[48];
    if (!path_fits(builder, socket))
        return;
    snprintf(name, sizeof name, QEMU_ID_DISK "-file", n);
    add_file_node(builder, name, path, true);
    snprintf(name, sizeof name, QEMU_ID_DISK "-socket", n);
    add(builder, "-chardev");
    add(builder, "socket,id=%s,path=%s,%s", name, socket,
        builder->place->reconnect_ms ? "reconnect-ms=1000" : "reconnect=1");
    add_json(builder, "-device", qemu_served_disk_device(builder->config, n, name));
}

static void
add_lun(struct builder *builder, unsigned n)
{
    const struct guest_disk *disk = &builder->config->conf.disks[n];
    char node[32], fd[16];
    snprintf(node, sizeof node, QEMU_ID_DISK, n);
    snprintf(fd, sizeof fd, "%d", add_fd(builder, builder->place->lun_fds[n]));
    json_t *nbd = json_pack("{s:s, s:s, s:b, s:s, s:{s:s, s:s}}", "driver", "nbd", "node-name", node,
                            "read-only", disk->readonly, "discard", disk->discard ? "unmap" : "ignore",
                            "server", "type", "fd", "str", fd);
    add_commands(builder, qemu_disk_commands_on(builder->config, n, nbd));
}

static void
add_served_lun(struct builder *builder, unsigned n)
{
    char name[48];
    snprintf(name, sizeof name, QEMU_ID_DISK "-lun", n);
    add(builder, "-chardev");
    add(builder, "socket,id=%s,fd=%d", name, add_fd(builder, builder->place->lun_fds[n]));
    add_json(builder, "-device", qemu_served_lun_device(builder->config, n, name));
}

/* During a live restore (guest_restore.h), an NBD server stands in for the file. */
static void
add_restoring_disk(struct builder *builder, unsigned n)
{
    const struct guest_disk *disk = &builder->config->conf.disks[n];
    char node[32], fd[16];
    snprintf(node, sizeof node, QEMU_ID_DISK, n);
    snprintf(fd, sizeof fd, "%d", add_fd(builder, builder->place->lun_fds[n]));
    json_t *raw = qemu_raw_node("file", node, "", builder->place->aio, disk->readonly, disk->discard);
    json_object_set_new(raw, "file", json_pack("{s:s, s:s+, s:{s:s, s:s}}", "driver", "nbd", "node-name", node,
                                               "-restore", "server", "type", "fd", "str", fd));
    add_commands(builder, qemu_disk_commands_on(builder->config, n, raw));
}

static void
add_disk(struct builder *builder, unsigned n)
{
    const struct qemu_place *place = builder->place;
    const struct guest_disk *disk = &builder->config->conf.disks[n];
    char path[GUEST_DISK_PATH_SIZE];
    int error = guest_disk_path(place->guest_directory, &builder->config->conf, n, path, sizeof path);
    if (disk->reservations)
        add_served_lun(builder, n);
    else if (disk->lun[0])
        add_lun(builder, n);
    else if (place->lun_fds[n] > 0)
        add_restoring_disk(builder, n);
    else if (error == -ENODEV)
        refuse(builder, "disk.%u: volume %s is not mounted on this host", n, disk->volume);
    else if (error)
        refuse(builder, "disk.%u: %s", n, bot_strerror(error));
    else if (disk->backend == GUEST_BACKEND_VHOST_USER)
        add_served_disk(builder, n, path);
    else if (disk->backend == GUEST_BACKEND_KERNEL && place->bypasses[n].writes >= 0)
        add_bypass_disk(builder, n);
    else
        add_commands(builder, qemu_disk_commands(builder->config, n, path, place->aio));
}

static void
add_disks(struct builder *builder)
{
    const struct qemu_config *config = builder->config;
    for (unsigned i = 0; i < guest_iothreads(&config->conf); i++) {
        add(builder, "-object");
        add(builder, "iothread,id=" QEMU_ID_IOTHREAD, i);
    }
    for (unsigned bit = 0; bit < QEMU_CONTROLLERS; bit++) {
        if (!(config->controllers & 1u << bit))
            continue;
        json_t *device = qemu_controller_device(config, bit);
        if (config->boot_controllers & 1u << bit &&
            json_object_update_new(device, json_pack("{s:s+, s:i}", "romfile", builder->place->io_directory,
                                                     "/" QEMU_PVSCSI_ROM, "romsize", QEMU_PVSCSI_ROM_BYTES)))
            builder->command.failed = true;
        add_json(builder, "-device", device);
    }
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        if (config->conf.disks[n].present)
            add_disk(builder, n);
}

static void
add_cdroms(struct builder *builder)
{
    const struct guest_conf *conf = &builder->config->conf;
    char path[4096];
    for (unsigned n = 0; n < GUEST_CDROMS_MAX; n++) {
        if (!conf->cdroms[n].present)
            continue;
        guest_path(builder, conf->cdroms[n].file, path, sizeof path);
        if (conf->cdroms[n].media == GUEST_MEDIA_INSERTED)
            add_json(builder, "-blockdev", qemu_cdrom_node(n, path, builder->place->aio));
        add_json(builder, "-device", qemu_cdrom_device(builder->config, n));
    }
    if (conf->cloud_init) {
        add_file_node(builder, "cloud-init", guest_path(builder, GUEST_CLOUD_INIT_NAME, path, sizeof path), true);
        add_json(builder, "-device", qemu_cloud_init_device(builder->config, "cloud-init"));
    }
}

/* Writes "OPTION=7", or "OPTIONs=7:8". */
static void
add_queue_fds(struct builder *builder, const char *option, const int *fds, unsigned count, char *to, size_t size)
{
    size_t used = (size_t)snprintf(to, size, "%s%s", option, count > 1 ? "s" : "");
    for (unsigned q = 0; q < count && used < size; q++)
        used += (size_t)snprintf(to + used, size - used, "%c%d", q ? ':' : '=', add_fd(builder, fds[q]));
}

static void
add_nics(struct builder *builder)
{
    const struct qemu_place *place = builder->place;
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++) {
        if (!builder->config->conf.nics[n].present)
            continue;
        char tap[64], vhost[64] = "";
        unsigned queues = guest_nic_queues(&builder->config->conf, &builder->config->conf.nics[n]);
        add_queue_fds(builder, ",fd", place->nic_fds[n], queues, tap, sizeof tap);
        if (place->vhost_fds[n][0] > 0)
            add_queue_fds(builder, ",vhost=on,vhostfd", place->vhost_fds[n], queues, vhost, sizeof vhost);
        add(builder, "-netdev");
        add(builder, "tap,id=" QEMU_ID_NIC "%s%s", n, tap, vhost);
        add_json(builder, "-device", qemu_nic_device(builder->config, n));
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
    if (conf->balloon)
        add_bridged(builder, "virtio-balloon-pci", "balloon0", QEMU_SLOT_BALLOON,
                    json_pack("{s:b, s:b, s:i}", "deflate-on-oom", true, "free-page-reporting", true,
                              "guest-stats-polling-interval", BALLOON_STATS_S));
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
    struct builder builder = { .config = config, .place = place, .why = why, .why_size = why_size };
    add_machine(&builder);
    add_identity(&builder);
    add_kernel(&builder);
    add_sockets(&builder);
    add_bridges(&builder);
    add_firmware(&builder);
    add_tpm(&builder);
    add_others(&builder);
    add_agent(&builder);
    add_passthrough(&builder);
    add_disks(&builder);
    add_cdroms(&builder);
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

const char *
qemu_firmware(const struct guest_conf *conf)
{
    return conf->secure_boot ? QEMU_OVMF_SECURE_CODE : QEMU_OVMF_CODE;
}

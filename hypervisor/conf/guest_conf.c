/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Reading, checking and writing guest.conf.  base/conf.c knows lines, guest_key.c knows keys, this file knows the
 * whole.
 *
 * All wrong keys and values of a file are told in one go; what is only visible with the whole file (missing keys,
 * topology, buses, duplicates) is checked when every line could be read.
 */
#include "hypervisor/conf/guest_conf.h"

#include "base/conf.h"
#include "base/file.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_drill.h"
#include "hypervisor/conf/guest_key.h"
#include "hypervisor/conf/guest_level.h"
#include "hypervisor/conf/guest_profile.h"
#include "hypervisor/conf/guest_text.h"

#include <assert.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define KEYS_MAX 1536   /* more than all keys with all numbers */

/* What was found so far: which keys in which line, and how many errors. */
struct reader {
    const char *file;
    bool on_disk;       /* 'file' is the path that the text was read from */
    const struct guest_conf_report *report;
    int error;
    size_t seen_count;
    struct {
        struct guest_key_ref ref;
        unsigned line;
    } seen[KEYS_MAX];
};

void
guest_conf_collect(void *arg, const char *message)
{
    struct guest_conf_text *text = arg;
    if (text->used < text->size)
        text->used += (size_t)snprintf(text->text + text->used, text->size - text->used, "%s%s", text->used ? "\n" : "",
                                       message);
}

void
guest_conf_defaults(struct guest_conf *conf)
{
    *conf = (struct guest_conf){
        .version = GUEST_CONF_VERSION, .hardware = 1, .agent_set_time = true,
        .cpu_count = 1, .cpu_threads = 1, .cpu_sockets = 1, .cpu_weight = 100, .cpu_model = "zone",
        .boot_order = "disk,cdrom,network",
        .serial = true, .rng = true, .display = GUEST_DISPLAY_VNC,
        .failover = GUEST_FAILOVER_RESTART, .failover_priority = 100, .failover_limit = 3,
        .start = GUEST_START_MANUAL, .start_order = 100, .shutdown_timeout_ms = 120000,
        .migrate = GUEST_MIGRATE_LIVE, .migrate_downtime_ms = 300, .drill.enabled = true,
    };
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        conf->disks[n].discard = conf->disks[n].backup = true;
}

void
guest_conf_defaults_of(const struct guest_conf *conf, struct guest_conf *defaults)
{
    guest_conf_defaults(defaults);
    guest_profile_apply(guest_profile(conf->os), conf->machine, defaults);
}

/* Tells an error in 'line' (0: of the whole file). */
static void __attribute__((format(printf, 3, 4)))
tell(struct reader *reader, unsigned line, const char *format, ...)
{
    char message[2048];
    size_t used = (size_t)(line ? snprintf(message, sizeof message, "%.256s:%u: ", reader->file, line)
                                : snprintf(message, sizeof message, "%.256s: ", reader->file));
    va_list args;
    va_start(args, format);
    vsnprintf(message + used, sizeof message - used, format, args);
    va_end(args);
    if (!reader->error)
        reader->error = BOT_ECONFIG;
    if (reader->report && reader->report->say)
        reader->report->say(reader->report->arg, message);
}

/* Returns the line in which 'name' was set, or 0. */
static unsigned
line_of(const struct reader *reader, const char *name)
{
    char why[1];
    struct guest_key_ref ref;
    if (guest_key_find(name, &ref, why, sizeof why))
        return 0;
    for (size_t i = 0; i < reader->seen_count; i++)
        if (reader->seen[i].ref.key == ref.key && reader->seen[i].ref.number == ref.number)
            return reader->seen[i].line;
    return 0;
}

static unsigned
line_of_number(const struct reader *reader, const char *prefix, unsigned number, const char *key)
{
    char name[64];
    snprintf(name, sizeof name, "%s.%u.%s", prefix, number, key);
    return line_of(reader, name);
}

/* Returns the line of the first key of 'group' with 'number'. */
static unsigned
line_of_group(const struct reader *reader, enum guest_key_group group, unsigned number)
{
    for (size_t i = 0; i < reader->seen_count; i++)
        if (reader->seen[i].ref.group == group && reader->seen[i].ref.number == number)
            return reader->seen[i].line;
    return 0;
}

/* --- what only the whole shows ------------------------------------------------------------------------------------ */

static void
check_general(struct reader *reader, const struct guest_conf *conf)
{
    if (!conf->uuid[0])
        tell(reader, 0, "uuid is missing: add one, as uuidgen(1) prints it, and never change it");
    if (!conf->name[0])
        tell(reader, 0, "name is missing");
    if (!conf->memory_bytes)
        tell(reader, 0, "memory is missing: add a size such as 2G");
    else if (conf->memory_bytes % (1u << 20))
        tell(reader, line_of(reader, "memory"), "memory must be a whole number of MiB");
    uint64_t per_core = conf->cpu_sockets * conf->cpu_threads;
    if (conf->cpu_max % per_core)
        tell(reader, line_of(reader, "cpu.max"),
             "cpu.max must be a multiple of cpu.sockets times cpu.threads");
    if (!conf->cpu_max && conf->cpu_count % per_core)
        tell(reader, line_of(reader, conf->cpu_sockets > 1 ? "cpu.sockets" : "cpu.threads"),
             "cpu.count (%u) must be a multiple of cpu.sockets (%u) times cpu.threads (%u)", (unsigned)conf->cpu_count,
             (unsigned)conf->cpu_sockets, (unsigned)conf->cpu_threads);
    if (conf->boot_initrd[0] && !conf->boot_kernel[0])
        tell(reader, line_of(reader, "boot.initrd"), "boot.initrd needs boot.kernel");
    if (conf->boot_append[0] && !conf->boot_kernel[0])
        tell(reader, line_of(reader, "boot.append"), "boot.append needs boot.kernel");
}

static void
check_memory(struct reader *reader, const struct guest_conf *conf)
{
    uint64_t page = conf->memory_hugepages == GUEST_HUGEPAGES_1G ? 1u << 30 : 2u << 20;
    unsigned huge = line_of(reader, "memory.hugepages"), max = line_of(reader, "memory.max");
    if (conf->memory_max_bytes && conf->memory_max_bytes < conf->memory_bytes)
        tell(reader, max, "memory.max must be at least as much as memory");
    if (conf->memory_max_bytes % (1u << 20))
        tell(reader, max, "memory.max must be a whole number of MiB");
    if (conf->memory_hugepages && conf->memory_bytes % page)
        tell(reader, huge, "with memory.hugepages, memory must be a multiple of %u MiB",
             (unsigned)(page >> 20));
    if (conf->memory_hugepages && conf->memory_share)
        tell(reader, huge, "huge pages cannot be merged: memory.hugepages needs memory.share = no");
    if (conf->balloon && (conf->memory_hugepages || conf->passthrough[0]))
        tell(reader, line_of(reader, "balloon"), "balloon cannot free memory of a guest with %s",
             conf->memory_hugepages ? "memory.hugepages" : "passthrough");
}

static void
check_machine(struct reader *reader, const struct guest_conf *conf)
{
    if (conf->cpu_max && conf->cpu_max < conf->cpu_count)
        tell(reader, line_of(reader, "cpu.max"), "cpu.max must be at least cpu.count");
    if (conf->secure_boot && conf->firmware != GUEST_FIRMWARE_UEFI)
        tell(reader, line_of(reader, "secure-boot"), "secure-boot needs firmware = uefi");
    if (conf->secure_boot && conf->machine != GUEST_MACHINE_Q35)
        tell(reader, line_of(reader, "secure-boot"), "secure-boot needs machine = q35");
    if (conf->hardware == GUEST_HARDWARE_PORTS && conf->machine != GUEST_MACHINE_Q35)
        tell(reader, line_of(reader, "hardware"), "hardware = 3 needs machine = q35");
    if (conf->pcie_ports && (conf->hardware < GUEST_HARDWARE_PORTS || conf->machine != GUEST_MACHINE_Q35))
        tell(reader, line_of(reader, "pcie-ports"), "pcie-ports needs hardware = 4 and machine = q35");
    const char *obstacle = guest_numa_obstacle(conf, conf->numa);
    if (obstacle)
        tell(reader, line_of(reader, "numa"), "numa = %u: %s", conf->numa, obstacle);
}

/* What a disk is made of: a file, here or on another volume, or a LUN. */
static void
check_storage(struct reader *reader, const struct guest_conf *conf, unsigned n)
{
    const struct guest_disk *disk = &conf->disks[n];
    const char *key = disk->lun[0] ? "lun" : "file";
    if (disk->lun[0] && (disk->file[0] || disk->volume[0]))
        tell(reader, line_of_number(reader, "disk", n, "lun"),
             "disk.%u.lun excludes disk.%u.file and disk.%u.volume", n, n, n);
    if (disk->shared && !disk->lun[0])
        tell(reader, line_of_number(reader, "disk", n, "shared"),
             "disk.%u.shared needs disk.%u.lun: a disk file has one writer", n, n);
    if ((disk->lun[0] && disk->backend == GUEST_BACKEND_VHOST_USER) ||
        ((disk->lun[0] || disk->volume[0]) && disk->backend == GUEST_BACKEND_KERNEL))
        tell(reader, line_of_number(reader, "disk", n, "backend"),
             "disk.%u.backend must be file or auto for %s", n, disk->lun[0] ? "a LUN" : "a disk on another volume");
    for (unsigned m = 0; m < n; m++) {
        const struct guest_disk *other = &conf->disks[m];
        if (other->present && !strcmp(other->file, disk->file) && !strcmp(other->lun, disk->lun) &&
            !strcmp(other->volume, disk->volume))
            tell(reader, line_of_number(reader, "disk", n, key),
                 "disk.%u.%s is the same as disk.%u.%s", n, key, m, key);
    }
}

/* Such a disk is served by vhost-user, past QEMU's block layer. */
static void
check_reservations(struct reader *reader, const struct guest_conf *conf, unsigned n)
{
    const struct guest_disk *disk = &conf->disks[n];
    unsigned line = line_of_number(reader, "disk", n, "reservations");
    if (!disk->lun[0] || !disk->shared || disk->bus != GUEST_BUS_SCSI)
        tell(reader, line, "disk.%u.reservations needs disk.%u.lun, disk.%u.shared = yes and disk.%u.bus = scsi", n, n, n, n);
    if (disk->readonly || disk->iops || disk->bandwidth || disk->serial[0] || disk->wwn[0])
        tell(reader, line, "disk.%u.reservations excludes the disk's keys readonly, iops, bandwidth, serial and wwn", n);
    if (conf->memory_share || conf->memory_hugepages || conf->memory_max_bytes > conf->memory_bytes)
        tell(reader, line, "disk.%u.reservations excludes memory.share, memory.hugepages and memory.max", n);
}

size_t
guest_disk_serial_max(enum guest_bus bus)
{
    return bus == GUEST_BUS_SCSI || bus == GUEST_BUS_PVSCSI || bus == GUEST_BUS_LSI_SAS ? 36 : 20;
}

static void
check_disk(struct reader *reader, const struct guest_conf *conf, unsigned n)
{
    const struct guest_disk *disk = &conf->disks[n];
    if (!disk->file[0] && !disk->lun[0]) {
        tell(reader, line_of_group(reader, GUEST_KEYS_DISK, n), "disk.%u has no file: add disk.%u.file = NAME", n,
             n);
        return;
    }
    if (disk->bus == GUEST_BUS_IDE && conf->machine != GUEST_MACHINE_PC)
        tell(reader, line_of_number(reader, "disk", n, "bus"), "disk.%u.bus = ide needs machine = pc", n);
    if (disk->bus == GUEST_BUS_SATA && conf->machine != GUEST_MACHINE_Q35)
        tell(reader, line_of_number(reader, "disk", n, "bus"), "disk.%u.bus = sata needs machine = q35", n);
    if (disk->readonly && (disk->bus == GUEST_BUS_SATA || disk->bus == GUEST_BUS_IDE))
        tell(reader, line_of_number(reader, "disk", n, "readonly"),
             "disk.%u.readonly: %s disks cannot be read-only; use virtio-blk or scsi", n,
             disk->bus == GUEST_BUS_IDE ? "IDE" : "SATA");
    if (strlen(disk->serial) > guest_disk_serial_max(disk->bus))
        tell(reader, line_of_number(reader, "disk", n, "serial"),
             "disk.%u.serial must be a string of 1 to 20 bytes on this bus; scsi, pvscsi and lsi-sas allow 36", n);
    for (unsigned m = 0; m < n && disk->wwn[0]; m++)
        if (conf->disks[m].present && !strcmp(conf->disks[m].wwn, disk->wwn))
            tell(reader, line_of_number(reader, "disk", n, "wwn"), "disk.%u.wwn is the same as disk.%u.wwn", n, m);
    check_storage(reader, conf, n);
    if (disk->reservations)
        check_reservations(reader, conf, n);
}

/* What QEMU does not do itself it cannot limit either, and memory that others see, too, is not merged.  Where the kernel writes, the array may
 * refuse a write for a moment. */
static void
check_backend(struct reader *reader, const struct guest_conf *conf, unsigned n)
{
    const struct guest_disk *disk = &conf->disks[n];
    unsigned line = line_of_number(reader, "disk", n, "backend");
    if (disk->backend == GUEST_BACKEND_KERNEL && disk->readonly)
        tell(reader, line, "disk.%u.backend = kernel needs a writable disk", n);
    if (disk->backend == GUEST_BACKEND_KERNEL && disk->on_error != GUEST_ON_ERROR_STOP)
        tell(reader, line, "disk.%u.backend = kernel needs disk.%u.on-error = stop", n, n);
    if (disk->backend != GUEST_BACKEND_VHOST_USER)
        return;
    if (disk->bus != GUEST_BUS_VIRTIO_BLK)
        tell(reader, line, "disk.%u.backend = vhost-user needs disk.%u.bus = virtio-blk", n, n);
    if (disk->iops || disk->bandwidth)
        tell(reader, line, "disk.%u.backend = vhost-user does not support I/O limits: remove disk.%u.iops and disk.%u.bandwidth", n, n, n);
    if (conf->memory_share)
        tell(reader, line, "disk.%u.backend = vhost-user needs memory.share = no", n);
}

/* SATA and IDE have six and four places, and CD-ROMs need theirs. */
static void
check_ports(struct reader *reader, const struct guest_conf *conf)
{
    unsigned used = conf->cloud_init && !guest_profile(conf->os)->linux_kernel;
    unsigned places = conf->machine == GUEST_MACHINE_Q35 ? 6 : 4;
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        used += conf->disks[n].present && (conf->disks[n].bus == GUEST_BUS_SATA || conf->disks[n].bus == GUEST_BUS_IDE);
    for (unsigned n = 0; n < GUEST_CDROMS_MAX; n++) {
        used += conf->cdroms[n].present;
        if (conf->cdroms[n].present && !conf->cdroms[n].file[0])
            tell(reader, line_of_group(reader, GUEST_KEYS_CDROM, n), "cdrom.%u has no file", n);
    }
    if (used > places)
        tell(reader, 0, "%u disks and CD-ROMs on %s, which has %u ports: put disks on virtio-blk or scsi", used,
             places == 6 ? "SATA" : "IDE", places);
}

static void
check_nic(struct reader *reader, const struct guest_conf *conf, unsigned n)
{
    const struct guest_nic *nic = &conf->nics[n];
    if (!nic->network[0])
        tell(reader, line_of_group(reader, GUEST_KEYS_NIC, n), "nic.%u has no network: add nic.%u.network = NAME", n,
             n);
    if (nic->model == GUEST_NIC_E1000E && conf->machine != GUEST_MACHINE_Q35)
        tell(reader, line_of_number(reader, "nic", n, "model"), "nic.%u.model = e1000e needs machine = q35", n);
    if (nic->queues > 1 && nic->model != GUEST_NIC_VIRTIO)
        tell(reader, line_of_number(reader, "nic", n, "queues"), "nic.%u.queues needs nic.%u.model = virtio-net", n, n);
    if (nic->filter == GUEST_FILTER_IP && !nic->addresses[0])
        tell(reader, line_of_number(reader, "nic", n, "filter"), "nic.%u.filter = ip needs nic.%u.addresses", n, n);
    if (nic->limit && nic->limit < 8192)
        tell(reader, line_of_number(reader, "nic", n, "limit"), "nic.%u.limit is in bytes per second: give at least 8K", n);
    if (nic->slot && !guest_has_ports(conf))
        tell(reader, line_of_number(reader, "nic", n, "slot"), "nic.%u.slot needs hardware = 3, or pcie-ports = yes", n);
    for (unsigned m = 0; m < n && nic->slot; m++)
        if (conf->nics[m].present && conf->nics[m].slot == nic->slot)
            tell(reader, line_of_number(reader, "nic", n, "slot"), "nic.%u.slot is the same as nic.%u.slot", n, m);
    for (unsigned m = 0; m < n && nic->mac[0]; m++)
        if (conf->nics[m].present && !strcasecmp(conf->nics[m].mac, nic->mac))
            tell(reader, line_of_number(reader, "nic", n, "mac"), "nic.%u.mac is the same as nic.%u.mac", n, m);
}

/* Returns what a test copy must not have and 'conf' has, or NULL. */
static const char *
harm_of(const struct guest_conf *conf)
{
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        if (conf->disks[n].present && conf->disks[n].lun[0])
            return "a raw LUN";
    for (unsigned n = 0; n < GUEST_NICS_MAX && !conf->trial.site; n++)
        if (conf->nics[n].present && !guest_is_island(conf->nics[n].network, NULL))
            return "a NIC on a real network";

    if (conf->passthrough[0] || conf->qemu_args[0])
        return "passthrough or qemu.args";
    if (conf->failover != GUEST_FAILOVER_OFF || conf->start != GUEST_START_MANUAL)
        return "failover = restart or start = auto";
    if (strcmp(conf->tags, conf->trial.site ? GUEST_SITE_TEST_TAG : "") != 0 || conf->is_template)
        return "other tags, or be a template";
    return NULL;
}

/* A test copy has the addresses of its original, and no job protects it. */
static void
check_trial(struct reader *reader, const struct guest_conf *conf)
{
    if (guest_is_copy(conf)) {
        const char *harm = harm_of(conf);
        if (harm)
            tell(reader, line_of(reader, "trial.of"),
                 "a test copy cannot have %s; to use it as an ordinary guest, remove trial.of and its MAC addresses", harm);
        return;
    }

    for (unsigned n = 0; n < GUEST_NICS_MAX; n++)
        if (conf->nics[n].present && guest_is_island(conf->nics[n].network, NULL))
            tell(reader, line_of_number(reader, "nic", n, "network"),
                 "nic.%u.network is a bridge for the test copies of a drill: choose another network", n);
}

static void
check_whole(struct reader *reader, const struct guest_conf *conf)
{
    check_general(reader, conf);
    check_trial(reader, conf);
    check_memory(reader, conf);
    check_machine(reader, conf);
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        if (conf->disks[n].present)
            check_disk(reader, conf, n), check_backend(reader, conf, n);
    check_ports(reader, conf);
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++)
        if (conf->nics[n].present)
            check_nic(reader, conf, n);
}

int
guest_conf_check(const struct guest_conf *conf, const char *file, const struct guest_conf_report *report)
{
    CLEANUP_FREE struct reader *reader = calloc(1, sizeof *reader);
    if (!reader)
        return -ENOMEM;
    reader->file = file;
    reader->report = report;
    check_whole(reader, conf);
    return reader->error;
}

/* --- lines -------------------------------------------------------------------------------------------------------- */

/* A no-break space is part of a free text, and of a file name if there is such a file. */
static const char *
value_of(const struct reader *reader, const struct guest_key *key, const struct conf_entry *entry)
{
    char path[GUEST_PATH_SIZE * 4];
    bool is_file = key->kind == GUEST_KEY_FILE || key->kind == GUEST_KEY_PATH;
    if (!entry->literal || (!is_file && key->kind != GUEST_KEY_TEXT))
        return entry->value;
    if (!is_file || !reader->on_disk)
        return entry->literal;
    const char *slash = strrchr(reader->file, '/');
    snprintf(path, sizeof path, "%.*s%s", slash ? (int)(slash + 1 - reader->file) : 0, reader->file,
             entry->literal);
    return access(path, F_OK) && errno == ENOENT ? entry->value : entry->literal;
}

static void
read_entry(struct reader *reader, struct guest_conf *conf, const struct conf_entry *entry)
{
    char why[1536];
    struct guest_key_ref ref;
    if (guest_key_find(entry->key, &ref, why, sizeof why)) {
        tell(reader, entry->line, "%s", why);
        return;
    }
    unsigned earlier = line_of(reader, entry->key);
    if (earlier) {
        tell(reader, entry->line, "%s was already set in line %u", entry->key, earlier);
        return;
    }
    assert(reader->seen_count < KEYS_MAX);
    reader->seen[reader->seen_count].ref = ref;
    reader->seen[reader->seen_count++].line = entry->line;
    if (guest_key_set(conf, &ref, value_of(reader, ref.key, entry), why, sizeof why))
        tell(reader, entry->line, "%s", why);
}

/* The version decides how the rest is to be read, so it goes first, wherever it stands. */
static int
read_version(struct reader *reader, const struct conf *lines)
{
    const struct conf_entry *entry = conf_find(lines, "version");
    uint64_t version = 0;
    if (!entry) {
        tell(reader, 0, "version is missing: add version = %d", GUEST_CONF_VERSION);
    } else if (text_u64(entry->value, &version) == 0 && version > GUEST_CONF_VERSION) {
        tell(reader, entry->line, "version %.20s was written by a newer Botella; this one knows version %d",
             entry->value,
             GUEST_CONF_VERSION);
        return BOT_EVERSION;
    }
    return 0;
}

/* Sets 'key' ahead of its turn, if the file has a valid value for it; returns whether it has. */
static bool
read_early(struct guest_conf *conf, const struct conf *lines, const char *key)
{
    char why[1];
    struct guest_key_ref ref;
    const struct conf_entry *entry = conf_find(lines, key);
    return entry && !guest_key_find(key, &ref, why, sizeof why) &&
           !guest_key_set(conf, &ref, entry->value, why, sizeof why);
}

/* The OS profile decides the defaults of other keys, so it goes before them. */
static void
read_profile(struct guest_conf *conf, const struct conf *lines)
{
    if (!read_early(conf, lines, "os"))
        return;
    const struct guest_profile *profile = guest_profile(conf->os);
    bool chosen = read_early(conf, lines, "machine");
    guest_profile_apply(profile, chosen ? conf->machine : profile->machine, conf);
}

static int
read_all(struct reader *reader, struct guest_conf *conf, const struct conf *lines)
{
    int error = read_version(reader, lines);
    read_profile(conf, lines);
    for (size_t i = 0; i < lines->count && !error; i++)
        read_entry(reader, conf, &lines->entries[i]);
    if (!error && !reader->error)
        check_whole(reader, conf);
    return error ? error : reader->error;
}

static int
parse(const char *text, size_t size, const char *file, bool on_disk,
      const struct guest_conf_report *report, struct guest_conf *ret_conf)
{
    CLEANUP_FREE struct reader *reader = calloc(1, sizeof *reader);
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    if (!reader || !conf)
        return -ENOMEM;
    reader->file = file;
    reader->on_disk = on_disk;
    reader->report = report;
    guest_conf_defaults(conf);
    if (size > GUEST_CONF_BYTES_MAX) {
        tell(reader, 0, "the file has %zu bytes; at most %d are allowed", size, GUEST_CONF_BYTES_MAX);
        return reader->error;
    }
    struct conf *lines = NULL;
    struct conf_error why;
    int error = conf_parse(file, text, size, &lines, &why);
    if (error) {
        if (report && report->say)
            report->say(report->arg, why.text);
        return error;
    }
    error = read_all(reader, conf, lines);
    conf_free(lines);
    if (!error)
        *ret_conf = *conf;
    return error;
}

int
guest_conf_parse(const char *text, size_t size, const char *file, const struct guest_conf_report *report,
                 struct guest_conf *ret_conf)
{
    return parse(text, size, file, false, report, ret_conf);
}

int
guest_conf_read(const char *path, const struct guest_conf_report *report, struct guest_conf *ret_conf)
{
    CLEANUP_FREE char *text = NULL;
    size_t size = 0;
    int error = file_read(path, GUEST_CONF_BYTES_MAX, &text, &size);
    if (error) {
        char message[1024];
        snprintf(message, sizeof message, "%.512s: cannot be read: %s", path, bot_strerror(error));
        if (report && report->say)
            report->say(report->arg, message);
        return error;
    }
    return parse(text, size, path, true, report, ret_conf);
}

/* --- writing ------------------------------------------------------------------------------------------------------ */

struct writer {
    FILE *to;
    bool failed;
    const struct guest_conf *conf, *defaults;
};

/* Writes a line; returns false without memory. */
static bool
write_line(FILE *to, const char *key, const char *value)
{
    char *quoted = conf_quote(value);
    bool good = quoted && fprintf(to, "%s = %s\n", key, quoted) > 0;
    free(quoted);
    return good;
}

static void
write_key(void *arg, const struct guest_key_ref *ref)
{
    struct writer *writer = arg;
    const struct guest_conf *conf = writer->conf;
    bool there = ref->group == GUEST_KEYS_GENERAL || (ref->group == GUEST_KEYS_DISK &&
                                                      conf->disks[ref->number].present) ||
                 (ref->group == GUEST_KEYS_CDROM && conf->cdroms[ref->number].present) ||
                 (ref->group == GUEST_KEYS_NIC && conf->nics[ref->number].present);
    if (!there || ref->key->kind == GUEST_KEY_UNSUPPORTED)
        return;
    char name[64], value[GUEST_TEXT_SIZE], normal[GUEST_TEXT_SIZE];
    guest_key_name(ref, name, sizeof name);
    guest_key_value(conf, ref, value);
    guest_key_value(writer->defaults, ref, normal);
    if (*value && (strcmp(value, normal) || !strcmp(name, "version")))
        writer->failed = !write_line(writer->to, name, value) || writer->failed;
}

char *
guest_conf_format(const struct guest_conf *conf)
{
    CLEANUP_FREE struct guest_conf *defaults = malloc(sizeof *defaults);
    char *text = NULL;
    size_t size;
    FILE *to = open_memstream(&text, &size);
    if (!defaults || !to) {
        if (to)
            fclose(to);
        free(text);
        return NULL;
    }
    guest_conf_defaults_of(conf, defaults);
    struct writer writer = { to, false, conf, defaults };
    guest_key_walk(write_key, &writer);
    if (fclose(to) || writer.failed) {
        free(text);
        return NULL;
    }
    return text;
}

int
guest_conf_edit(const char *text, const char *key, const char *value, const char *file,
                const struct guest_conf_report *report, char **ret_text)
{
    char why[1536];
    struct guest_key_ref ref;
    int error = guest_key_find(key, &ref, why, sizeof why);
    if (error) {
        if (report && report->say)
            report->say(report->arg, why);
        return error;
    }
    CLEANUP_FREE char *edited = NULL;
    if (!value && !guest_text_has(text, key))
        return -ENOENT;
    json_t *settings = json_pack("{s:s?}", key, value);
    error = settings ? guest_text_apply(text, settings, &edited, why, sizeof why) : -EINVAL;
    json_decref(settings);
    if (error)
        return error;
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    if (!conf)
        return -ENOMEM;
    error = guest_conf_parse(edited, strlen(edited), file, report, conf);
    if (error)
        return error;
    *ret_text = edited;
    edited = NULL;
    return 0;
}

struct taking {
    struct guest_conf *to;
    const struct guest_conf *from;
};

static void
take_key(void *arg, const struct guest_key_ref *ref)
{
    const struct taking *taking = arg;
    const struct guest_key *key = ref->key;
    if (ref->group == GUEST_KEYS_GENERAL && key->at_once)
        memcpy((char *)taking->to + key->offset, (const char *)taking->from + key->offset, key->size);
}

void
guest_conf_take_placement(struct guest_conf *conf, const struct guest_conf *from)
{
    guest_key_walk(take_key, &(struct taking){ conf, from });
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/plan.h"

#include "base/conf.h"
#include "base/crc32c.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_level.h"
#include "import/network_map.h"
#include "import/os.h"

#include <ctype.h>
#include <errno.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>

#define SATA_PORTS 6
#define IDE_PORTS 4
#define SMBIOS_SERIAL_MAX 64
#define WWN_DIGITS 16
#define NOTE_TOOLS                                                                                 \
    "Windows may have its PVSCSI and VMXNET3 drivers from VMware Tools: keep those installed, or " \
    "import with --generic or --virtio"

struct plan {
    json_t *machine, *keys;
    const struct plan_options *options;
    bool is_pc, is_uefi, is_windows, is_old_windows;
    size_t ata_ports; /* free */
};

const char *
plan_name(const char *text, char *to, size_t size)
{
    size_t length = 0;
    for (; *text && length < size - 1; text++) {
        if (isalnum((unsigned char)*text) || *text == '_' || (length && strchr(".-", *text)))
            to[length++] = *text;
        else if (length && to[length - 1] != '-')
            to[length++] = '-';
    }
    while (length && to[length - 1] == '-')
        length--;
    to[length] = '\0';
    return to;
}

/* Sets a key, unless the user has.  Returns the value that counts. */
static const char *
set(const struct plan *plan, const char *key, const char *value)
{
    const json_t *settings = plan->options->settings;
    member_set_text(plan->keys, key,
                    json_object_get(settings, key) ? json_str(settings, key) : value);
    return json_str(plan->keys, key);
}

static const char *
key_of(const char *kind, size_t n, const char *name, char to[48])
{
    snprintf(to, 48, "%s.%zu.%s", kind, n, name);
    return to;
}

static const char *
set_device(const struct plan *plan, const char *kind, size_t n, const char *name, const char *value)
{
    char key[48];
    return set(plan, key_of(kind, n, name, key), value);
}

static bool
is_overridden(const struct plan *plan, const char *kind, size_t n, const char *name)
{
    char key[48];
    return json_object_get(plan->options->settings, key_of(kind, n, name, key));
}

static void
set_number(const struct plan *plan, const char *key, uint64_t number, const char *unit)
{
    char text[32];
    snprintf(text, sizeof text, "%llu%s", (unsigned long long)number, unit);
    set(plan, key, text);
}

static bool
set_flag(const struct plan *plan, const char *key, bool flag)
{
    (void)text_bool(set(plan, key, flag ? "yes" : "no"), &flag);
    return flag;
}

static void
plan_identity(const struct plan *plan)
{
    const char *uuid = json_str(plan->machine, "uuid");
    const char *description = json_str(plan->machine, "description");
    char text[GUEST_TEXT_SIZE];
    size_t length = MIN_OF(strlen(description), sizeof text - 1);
    while (length && (description[length] & 0xc0) == 0x80)
        length--;
    snprintf(text, sizeof text, "%.*s", (int)length, description);
    text_tidy(text);
    set_number(plan, "version", GUEST_CONF_VERSION, "");
    set(plan, "uuid", *uuid && !plan->options->new_identity ? uuid : plan->options->uuid);
    set(plan, "name", plan->options->name);
    set(plan, "description", text);
    set(plan, "tags", json_str(plan->machine, "tags"));
    if (json_flag(plan->machine, "template"))
        set_flag(plan, "template", true);
    if (member_number(plan->machine, "start_order"))
        set_number(plan, "start.order", member_number(plan->machine, "start_order"), "");
    if (description[length])
        machine_note(plan->machine, "the description is cut to %zu bytes", length);
}

static void
plan_smbios(const struct plan *plan)
{
    static const char *const keys[][2] = {
        { "smbios_uuid", "smbios.uuid" },
        { "smbios_serial", "smbios.serial" },
        { "genid", "genid" },
    };
    for (size_t i = 0; i < ARRAY_SIZE(keys) && !plan->options->new_identity; i++) {
        const char *value = json_str(plan->machine, keys[i][0]);
        if (strlen(value) > SMBIOS_SERIAL_MAX)
            machine_note(plan->machine, "%s is too long to be kept", keys[i][1]);
        else
            set(plan, keys[i][1], value);
    }
}

static void
plan_platform(struct plan *plan)
{
    json_t *machine = plan->machine;
    const json_t *first_disk = json_array_get(json_object_get(machine, "disks"), 0);
    const char *os = set(plan, "os", os_profile(json_str(machine, "os")));
    plan->is_windows = has_prefix(os, "windows");
    plan->is_old_windows = !strcasecmp(os, "windows-xp") || !strcasecmp(os, "windows-2003");
    set_number(plan, "cpu.count", member_number(machine, "vcpus"), "");
    if (member_number(machine, "sockets") && !json_object_get(plan->options->settings, "cpu.count"))
        set_number(plan, "cpu.sockets", member_number(machine, "sockets"), "");
    set_number(plan, "memory", member_number(machine, "memory_mib"), "M");
    plan->is_uefi = !strcasecmp(set(plan, "firmware", json_str(machine, "firmware")), "uefi");
    bool secure = set_flag(plan, "secure-boot", plan->is_uefi && json_flag(machine, "secure_boot"));
    bool wants_pc = *json_str(machine, "machine")
                        ? member_is(machine, "machine", "pc")
                        : plan->is_old_windows || member_is(first_disk, "bus", "ide");
    plan->is_pc = !strcasecmp(set(plan, "machine", wants_pc && !secure ? "pc" : "q35"), "pc");
    plan->ata_ports = (plan->is_pc ? IDE_PORTS : SATA_PORTS) -
                      json_array_size(json_object_get(machine, "cdroms"));
    if (set_flag(plan, "tpm", json_flag(machine, "tpm")) && json_flag(machine, "tpm"))
        machine_note(machine,
                     "the TPM starts empty: have the BitLocker or LUKS recovery key ready");
    const char *rtc = json_str(machine, "rtc");
    const char *offset = json_str(machine, "rtc_offset");
    set(plan, "rtc", *rtc ? rtc : plan->is_windows ? "local" : "utc");
    if (*offset)
        set(plan, "rtc.offset", offset);
    if (json_flag(machine, "agent"))
        set_flag(plan, "agent", true);
}

/* The same controller if QEMU has it; else the one that most systems can boot from. */
static const char *
choose_bus(struct plan *plan, const char *bus, size_t n)
{
    static const char *const same[] = { "virtio-blk", "scsi", "pvscsi" };
    if (plan->options->virtio_disks)
        return "virtio-blk";
    if (plan->options->generic)
        bus = "sata";
    for (size_t i = 0; i < ARRAY_SIZE(same); i++)
        if (!strcmp(bus, same[i]))
            return same[i];
    if (!strcmp(bus, "lsi-sas") && !(plan->is_uefi && n == 0))
        return "lsi-sas";
    if (!strcmp(bus, "xen") && !plan->is_windows)
        return "virtio-blk";
    if (!plan->ata_ports)
        return "lsi-sas";
    plan->ata_ports--;
    return plan->is_pc ? "ide" : "sata";
}

static bool
is_wwn_free(const struct plan *plan, const char *wwn, size_t n)
{
    char key[48];
    while (n-- > 0)
        if (member_is(plan->keys, key_of("disk", n, "wwn", key), wwn))
            return false;
    return true;
}

static void
plan_disk_identity(const struct plan *plan, const json_t *disk, size_t n, const char *bus)
{
    const char *serial = json_str(disk, "serial"), *digits = json_str(disk, "wwn");
    bool is_scsi = !strcasecmp(bus, "lsi-sas") || has_suffix(bus, "scsi");
    int limit = (int)guest_disk_serial_max(is_scsi ? GUEST_BUS_SCSI : GUEST_BUS_SATA);
    char wwn[WWN_DIGITS + 3];
    if (strlen(serial) <= (size_t)limit)
        set_device(plan, "disk", n, "serial", serial);
    else
        machine_note(plan->machine,
                     "disk.%zu: the serial number %.64s is too long to be kept: %s allows %d bytes",
                     n, serial, bus, limit);
    digits += has_prefix(digits, "0x") ? 2 : 0;
    snprintf(wwn, sizeof wwn, "0x%.16s", digits);
    if (strlen(digits) == WWN_DIGITS && strcasecmp(bus, "virtio-blk") && is_wwn_free(plan, wwn, n))
        set_device(plan, "disk", n, "wwn", wwn);
    else if (*digits)
        machine_note(plan->machine, "disk.%zu: its WWN is not kept", n);
}

static int
plan_disk(struct plan *plan, const json_t *disk, size_t n, struct why *why)
{
    const char *from = json_str(disk, "bus");
    char file[32];
    if (is_overridden(plan, "disk", n, "file") || is_overridden(plan, "disk", n, "volume") ||
        is_overridden(plan, "disk", n, "lun"))
        return WHY(why, -EINVAL,
                   "the place of disk.%zu cannot be set: use botella disk move after "
                   "the import",
                   n);
    snprintf(file, sizeof file, PLAN_DISK_FILE, n);
    set_device(plan, "disk", n, "file", file);
    bool chosen = is_overridden(plan, "disk", n, "bus");
    const char *bus = set_device(plan, "disk", n, "bus", chosen ? "" : choose_bus(plan, from, n));
    if (plan->is_windows && !strcmp(bus, "pvscsi"))
        machine_note(plan->machine, NOTE_TOOLS);
    if (!chosen && !plan->options->virtio_disks && strcmp(bus, from))
        machine_note(plan->machine,
                     "disks on a controller of type %.32s are now on %s: the guest "
                     "needs that driver at boot",
                     from, bus);
    if (!strcmp(bus, "virtio-blk"))
        set_device(plan, "disk", n, "backend", "auto");
    plan_disk_identity(plan, disk, n, bus);
    if (json_flag(disk, "readonly") && strcmp(bus, "sata") && strcmp(bus, "ide"))
        set_device(plan, "disk", n, "readonly", "yes");
    return 0;
}

static const char *
choose_model(const struct plan *plan, const char *model)
{
    static const char *const same[] = { "virtio-net", "vmxnet3", "e1000", "rtl8139" };
    if (plan->options->virtio_disks)
        return plan->options->virtio_nics ? "virtio-net" : "e1000";
    if (plan->options->generic && strcmp(model, "e1000"))
        model = member_is(plan->keys, "os", "windows-2008") ||
                        member_is(plan->keys, "os", "windows-7")
                    ? "e1000"
                    : "e1000e";
    for (size_t i = 0; i < ARRAY_SIZE(same); i++)
        if (!strcmp(model, same[i]))
            return same[i];
    if (plan->is_old_windows)
        return "rtl8139";
    return !strcmp(model, "e1000e") && !plan->is_pc ? "e1000e" : "e1000";
}

/* Whether 'bridge' is the name of 'network', with dashes for blanks. */
static bool
spells(const char *bridge, const char *network)
{
    for (; *network; network++, bridge++)
        if (*bridge != (*network == ' ' ? '-' : *network))
            return false;
    return !*bridge;
}

/* A name that two networks could share gets a hash of the whole. */
static void
name_bridge(const struct plan *plan, const char *network, char bridge[GUEST_NAME_SIZE])
{
    char stem[IFNAMSIZ - 7];
    size_t i;
    const json_t *nic;
    bool is_clear = spells(plan_name(network, bridge, IFNAMSIZ), network);
    json_array_foreach(json_object_get(plan->machine, "nics"), i, nic) {
        const char *other = json_str(nic, "network");
        if (strchr(network, ' ') && strcmp(other, network) && spells(bridge, other))
            is_clear = false;
    }
    if (!*network)
        snprintf(bridge, GUEST_NAME_SIZE, "unmapped");
    else if (!is_clear)
        snprintf(bridge, GUEST_NAME_SIZE, "%s-%06x",
                 *plan_name(network, stem, sizeof stem) ? stem : "net",
                 crc32c_add(0, network, strlen(network)) & 0xffffff);
}

/* These name their NICs by MAC address, and have no virtio drivers for PCIe. */
static bool
is_old_linux(const struct plan *plan)
{
    static const char *const names[] = { "rhel4",        "rhel5",  "rhel6", "centos6",
                                         "oraclelinux6", "sles10", "sles11" };
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        if (has_prefix(json_str(plan->machine, "os"), names[i]))
            return true;
    return false;
}

/* Gives the guest PCIe root ports.  Returns NULL, or the setting that the user has overridden. */
static const char *
plan_ports(const struct plan *plan)
{
    /* The keys are validated before those of every new guest are added. */
    char tuned[12];
    snprintf(tuned, sizeof tuned, "%d", GUEST_HARDWARE_TUNED);
    unsigned long level = strtoul(set(plan, "hardware", tuned), NULL, 10);

    if (level < GUEST_HARDWARE_TUNED)
        return level == GUEST_HARDWARE_PORTS ? NULL : "hardware=3";
    return set_flag(plan, "pcie-ports", true) ? NULL : "pcie-ports=yes";
}

/* udev calls a NIC "ens" and the number of its slot. */
static void
plan_nic_slot(const struct plan *plan, uint64_t slot, size_t n)
{
    char key[48], text[24];
    if (plan->is_windows)
        machine_note(plan->machine, "Windows sees new NICs: set its static addresses again");
    if (!slot || plan->is_windows || is_old_linux(plan))
        return;
    snprintf(text, sizeof text, "%llu", (unsigned long long)slot);
    const char *needs = plan->is_pc                 ? "machine=q35"
                        : slot > GUEST_NIC_SLOT_MAX ? "a lower slot number"
                                                    : plan_ports(plan);
    for (size_t other = 0; other < n; other++)
        if (member_is(plan->keys, key_of("nic", other, "slot", key), text))
            needs = "a slot of its own";
    if (needs)
        machine_note(
            plan->machine,
            "nic.%zu loses its name ens%s, and any address that is bound to it: that needs %s", n,
            text, needs);
    else
        set_device(plan, "nic", n, "slot", text);
}

static void
plan_nic(const struct plan *plan, const json_t *nic, size_t n)
{
    const char *network = json_str(nic, "network"), *from = json_str(nic, "model");
    char bridge[GUEST_NAME_SIZE];
    if (network_map_find(plan->options->networks, network, bridge))
        machine_note(plan->machine, "--network does not name \"%s\", so it gets the default, %s",
                     network, bridge);
    if (!strcmp(bridge, "none")) {
        machine_note(plan->machine, "NICs on \"%s\" are left out", network);
        return;
    }
    if (!*bridge && !is_overridden(plan, "nic", n, "network")) {
        name_bridge(plan, network, bridge);
        machine_note(plan->machine,
                     "the network \"%s\" is not mapped with --network: its NICs "
                     "need a bridge %s on every host",
                     network, bridge);
    }
    set_device(plan, "nic", n, "network", bridge);
    const char *model = set_device(plan, "nic", n, "model", choose_model(plan, from));
    if (strcmp(model, from) && !is_overridden(plan, "nic", n, "model"))
        machine_note(plan->machine, "NICs of type %.32s are now %s", from, model);
    if (plan->is_windows && !strcmp(model, "vmxnet3"))
        machine_note(plan->machine, NOTE_TOOLS);
    if (!plan->options->new_identity)
        set_device(plan, "nic", n, "mac", json_str(nic, "mac"));
    if (!json_flag(nic, "connected"))
        set_device(plan, "nic", n, "link", "down");
    plan_nic_slot(plan, member_number(nic, "slot"), n);
}

static int
plan_devices(struct plan *plan, struct why *why)
{
    const json_t *disks = json_object_get(plan->machine, "disks");
    const json_t *nics = json_object_get(plan->machine, "nics");
    char text[GUEST_NAME_SIZE];
    for (size_t n = 0; n < json_array_size(disks); n++) {
        int error = plan_disk(plan, json_array_get(disks, n), n, why);
        if (error)
            return error;
    }
    for (size_t n = 0; n < json_array_size(json_object_get(plan->machine, "cdroms")); n++) {
        snprintf(text, sizeof text, PLAN_CDROM_FILE, n);
        set_device(plan, "cdrom", n, "file", text);
    }
    for (size_t n = 0; n < json_array_size(nics); n++)
        plan_nic(plan, json_array_get(nics, n), n);
    (void)network_map_find(plan->options->networks, NULL, text);
    if (json_flag(plan->machine, "bare") && strcmp(text, "none"))
        set_device(plan, "nic", 0, "network", text);
    return 0;
}

static int
check_limits(const json_t *machine, struct why *why)
{
    static const struct {
        const char *key, *words;
        size_t limit;
    } limits[] = {
        { "disks", "disks", GUEST_DISKS_MAX },
        { "cdroms", "CD images", GUEST_CDROMS_MAX },
        { "nics", "NICs", GUEST_NICS_MAX },
    };
    const char *problem =
        json_string_value(json_array_get(json_object_get(machine, "problems"), 0));
    if (problem)
        return WHY(why, BOT_ECONFIG, "%s", problem);
    for (size_t i = 0; i < ARRAY_SIZE(limits); i++) {
        size_t count = json_array_size(json_object_get(machine, limits[i].key));
        if (count > limits[i].limit)
            return WHY(why, -E2BIG, "the guest has %zu %s; the limit is %zu", count,
                       limits[i].words, limits[i].limit);
    }
    return 0;
}

char *
plan_format_keys(json_t *keys)
{
    char *text = NULL;
    size_t size;
    const char *key;
    const json_t *value;
    FILE *to = open_memstream(&text, &size);
    if (!to)
        return NULL;
    json_object_foreach(keys, key, value) {
        CLEANUP_FREE char *quoted = conf_quote(json_string_value(value));
        fprintf(to, "%s = %s\n", key, quoted ? quoted : "");
    }
    return fclose(to) ? NULL : text;
}

static int
validate(const char *text, struct why *why)
{
    char said[700] = "";
    struct guest_conf_text collected = { said, sizeof said, 0 };
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    if (!text || !conf)
        return WHY(why, -ENOMEM, "out of memory");
    int error = guest_conf_parse(text, strlen(text), GUEST_CONF_NAME,
                                 &(struct guest_conf_report){ guest_conf_collect, &collected },
                                 conf);
    said[strcspn(said, "\n")] = '\0';
    return error ? WHY(why, error, "%s; give another value as KEY=VALUE", said) : 0;
}

/* Adds the keys that every new guest gets. */
static int
complete(const struct plan *plan, const char *text, char **ret_text, struct why *why)
{
    struct conf *conf = NULL;
    struct conf_error unused;
    int error = guest_level_complete(text, plan->options->level, ret_text, why->text,
                                     sizeof why->text);
    if (error || conf_parse("", *ret_text, strlen(*ret_text), &conf, &unused))
        return error;
    for (size_t i = 0; i < conf->count; i++)
        member_set_text(plan->keys, conf->entries[i].key, conf->entries[i].value);
    conf_free(conf);
    return 0;
}

int
plan_guest(json_t *machine, const struct plan_options *options, json_t **ret_keys, char **ret_text,
           struct why *why)
{
    json_auto_t *keys = json_object();
    struct plan plan = { machine, keys, options };
    const char *key;
    const json_t *value;
    int error = check_limits(machine, why);
    if (error)
        return error;
    plan_identity(&plan);
    plan_smbios(&plan);
    plan_platform(&plan);
    error = plan_devices(&plan, why);
    if (error)
        return error;
    json_object_foreach(options->settings, key, value) {
        if (!strcmp(key, "name") || strpbrk(key, "\r\n=#") || !json_is_string(value))
            return WHY(why, -EINVAL, "%.64s cannot be set as KEY=VALUE%s", key,
                       strcmp(key, "name") ? "" : ": use --name");
        set(&plan, key, "");
    }
    CLEANUP_FREE char *text = plan_format_keys(keys);
    error = validate(text, why);
    if (!error)
        error = complete(&plan, text, ret_text, why);
    if (!error)
        *ret_keys = json_incref(keys);
    return error;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the settings of a .vmx file mean. */
#include "import/read/vmx.h"

#include "base/scope.h"
#include "base/text.h"

#include <byteswap.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define CONTROLLERS_MAX 4
#define NICS_MAX 64
#define DEFAULT_MEMORY_MIB 32

struct vmx {
    const json_t *settings;
    json_t *machine;
    json_t *used; /* keys and whole devices that are imported, or have their own note */
};

/* The value of DEVICE.KEY, or of KEY if 'device' is NULL; "" if it is not set. */
static const char *
get(const struct vmx *vmx, const char *device, const char *key)
{
    char name[96];
    snprintf(name, sizeof name, "%s%s%s", device ? device : "", device ? "." : "", key);
    if (json_object_get(vmx->settings, name))
        member_set_flag(vmx->used, name, true);
    return json_str(vmx->settings, name);
}

static bool
get_flag(const struct vmx *vmx, const char *device, const char *key, bool otherwise)
{
    char text[32];
    bool flag = otherwise;
    snprintf(text, sizeof text, "%s", get(vmx, device, key));
    text_tidy(text);
    if (*text && text_bool(text, &flag))
        machine_problem(vmx->machine, "%s.%s is \"%s\", not TRUE or FALSE", device, key, text);
    return flag;
}

/* For a setting whose invalid value is no reason to refuse the guest. */
static bool
is_on(const struct vmx *vmx, const char *device, const char *key)
{
    const char *text = get(vmx, device, key);
    bool flag;
    return *text && (text_bool(text, &flag) || flag);
}

static int
get_count(const struct vmx *vmx, const char *key, uint64_t *count, struct why *why)
{
    const char *text = get(vmx, NULL, key);
    if (*text && (!parse_decimal(text, count) || !*count || *count > UINT32_MAX))
        return WHY(why, BOT_ECONFIG, "%s is \"%.64s\", not a positive whole number", key, text);
    return 0;
}

static int
read_size(const struct vmx *vmx, struct why *why)
{
    uint64_t vcpus = 1, memory = DEFAULT_MEMORY_MIB, cores = 1;
    int error = get_count(vmx, "numvcpus", &vcpus, why);
    if (!error)
        error = get_count(vmx, "memsize", &memory, why);
    if (!*get(vmx, NULL, "memsize"))
        machine_note(vmx->machine, "memSize is not set: %d MiB is assumed", DEFAULT_MEMORY_MIB);
    member_set_number(vmx->machine, "vcpus", vcpus);
    member_set_number(vmx->machine, "memory_mib", memory);
    (void)parse_decimal(get(vmx, "cpuid", "corespersocket"), &cores);
    if (cores && vcpus % cores == 0)
        member_set_number(vmx->machine, "sockets", vcpus / cores);
    else if (cores)
        machine_note(vmx->machine, "cpuid.coresPerSocket does not divide numvcpus and is ignored");
    return error;
}

static int
read_firmware(const struct vmx *vmx, struct why *why)
{
    char firmware[32];
    snprintf(firmware, sizeof firmware, "%s", get(vmx, NULL, "firmware"));
    text_tidy(firmware);
    if (has_prefix(firmware, "efi") || !strcasecmp(firmware, "uefi")) {
        member_set_text(vmx->machine, "firmware", "uefi");
        member_set_flag(vmx->machine, "secure_boot",
                        get_flag(vmx, "uefi", "secureboot.enabled", false));
    } else if (*firmware && strcasecmp(firmware, "bios")) {
        return WHY(why, BOT_ECONFIG, "firmware is \"%s\", not bios or efi", firmware);
    }
    machine_set_clock(vmx->machine, get(vmx, "rtc", "difffromutc"));
    member_set_flag(vmx->machine, "tpm", get_flag(vmx, "vtpm", "present", false));
    return 0;
}

static const char *
scsi_bus(const char *model)
{
    if (!strcasecmp(model, "pvscsi"))
        return "pvscsi";
    if (has_prefix(model, "lsisas"))
        return "lsi-sas";
    return !strcasecmp(model, "lsilogic") ? "lsilogic" : "buslogic";
}

static void
read_drive(const struct vmx *vmx, const char *controller, const char *drive, const char *bus)
{
    const char *type = get(vmx, drive, "devicetype"), *file = get(vmx, drive, "filename");
    const char *sharing = get(vmx, controller, "sharedbus");
    if (strcasestr(type, "cdrom") || (!*type && has_suffix(file, ".iso"))) {
        if (has_suffix(file, ".iso"))
            machine_note(vmx->machine, "%s: the CD image %s is not imported", drive, file);
        else
            machine_note(vmx->machine, "%s: the CD drive is not imported", drive);
        member_set_flag(vmx->used, drive, true);
        return;
    }
    if (strcasestr(type, "passthru") && !has_suffix(file, ".vmdk")) {
        machine_note(vmx->machine, "%s: the SCSI device %s is not imported", drive, file);
        member_set_flag(vmx->used, drive, true);
        return;
    }
    if (!*file) {
        machine_problem(vmx->machine, "the disk %s has no fileName", drive);
        return;
    }
    json_t *disk = machine_add_disk(vmx->machine, file, bus);
    member_set_text(disk, "format", "vmdk");
    member_set_text(disk, "address", drive);
    const char *mode = get(vmx, drive, "mode");
    bool is_shared = strcasestr(get(vmx, drive, "sharing"), "multi-writer") ||
                     (*sharing && strcasecmp(sharing, "none"));
    if (strcasestr(mode, "nonpersistent"))
        machine_note(vmx->machine, "%s was nonpersistent: it now keeps what is written", drive);
    else if (*mode && strcasecmp(mode, "persistent"))
        machine_note(vmx->machine, "%s was %.32s: snapshots and backups now include it", drive,
                     mode);
    if (is_shared)
        machine_note(vmx->machine, "%s was shared with other guests: this is a private copy",
                     drive);
    if (is_shared || (*mode && strcasecmp(mode, "persistent")))
        member_set_flag(disk, "independent", true);
}

static void
read_drives(const struct vmx *vmx)
{
    static const struct {
        const char *name;
        unsigned units;
    } kinds[] = { { "scsi", 256 }, { "nvme", 256 }, { "sata", 30 }, { "ide", 2 } };
    char controller[16], drive[32];
    for (size_t i = 0; i < ARRAY_SIZE(kinds) * CONTROLLERS_MAX; i++) {
        size_t kind = i / CONTROLLERS_MAX;
        snprintf(controller, sizeof controller, "%s%zu", kinds[kind].name, i % CONTROLLERS_MAX);
        const char *bus = kind ? kinds[kind].name : scsi_bus(get(vmx, controller, "virtualdev"));
        bool enabled = get_flag(vmx, controller, "present", true);
        for (unsigned unit = 0; unit < kinds[kind].units; unit++) {
            snprintf(drive, sizeof drive, "%s:%u", controller, unit);
            bool present = get_flag(vmx, drive, "present", false);
            if (present && enabled)
                read_drive(vmx, controller, drive, bus);
            else if (has_suffix(get(vmx, drive, "filename"), ".vmdk"))
                machine_note(vmx->machine, "%s is not marked as present: %s is not imported", drive,
                             get(vmx, drive, "filename"));
        }
    }
}

static void
read_boot_disk(const struct vmx *vmx)
{
    char first[32];
    size_t i;
    const json_t *disk;
    const char *order = get(vmx, "bios", "hddorder");
    snprintf(first, sizeof first, "%.*s", (int)strcspn(order, ", "), order);
    json_array_foreach(json_object_get(vmx->machine, "disks"), i, disk) {
        if (member_is(disk, "address", first)) {
            machine_boot_from(vmx->machine, i);
            return;
        }
    }
    json_object_del(vmx->used, "bios.hddorder");
}

static bool
get_bits(const struct vmx *vmx, const char *key, uint64_t *ret_bits)
{
    const char *text = get(vmx, NULL, key);
    char *end;
    errno = 0;
    *ret_bits = strtoull(text, &end, 10); /* a negative number wraps */
    return *text && !*end && !errno;
}

/* The guest sees two little-endian numbers; QEMU takes the same 16 bytes as a GUID. */
static void
read_generation(const struct vmx *vmx)
{
    uint64_t low, high;
    char guid[40];
    if (!get_bits(vmx, "vm.genid", &low) || !get_bits(vmx, "vm.genidx", &high)) {
        json_object_del(vmx->used, "vm.genid");
        return;
    }
    snprintf(guid, sizeof guid, "%08x%04x%04x%016" PRIx64, (uint32_t)low, (uint16_t)(low >> 32),
             (uint16_t)(low >> 48), bswap_64(high));
    machine_set_id(vmx->machine, "genid", guid);
}

static void
read_identity(const struct vmx *vmx)
{
    uint64_t version = 0;
    (void)parse_decimal(get(vmx, "virtualhw", "version"), &version);
    machine_set_uuid(vmx->machine, get(vmx, "uuid", "bios"));
    machine_set_vmware_smbios(vmx->machine, version, get(vmx, "acpi", "smbiosversion2.7"));
    read_generation(vmx);
    if (is_on(vmx, "disk", "enableuuid"))
        member_set_flag(vmx->machine, "disk_uuids", true);
}

static const char *
nic_network(const struct vmx *vmx, const char *nic)
{
    static const char *const keys[] = {
        "networkname", "dvs.portgroupid", "opaquenetwork.id", "vnet", "connectiontype",
    };
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        if (*get(vmx, nic, keys[i]))
            return get(vmx, nic, keys[i]);
    return "bridged";
}

static void
read_nics(const struct vmx *vmx)
{
    char nic[16];
    for (unsigned n = 0; n < NICS_MAX; n++) {
        snprintf(nic, sizeof nic, "ethernet%u", n);
        if (!get_flag(vmx, nic, "present", false))
            continue;
        const char *type = get(vmx, nic, "addresstype"), *model = get(vmx, nic, "virtualdev");
        const char *fixed = get(vmx, nic, "address");
        const char *generated = get(vmx, nic, "generatedaddress");
        bool is_generated = !strcasecmp(type, "generated") || !strcasecmp(type, "vpx");
        const char *mac = (is_generated && *generated) || !*fixed ? generated : fixed;
        json_t *added = machine_add_nic(vmx->machine, mac, *model ? model : "vlance",
                                        nic_network(vmx, nic));
        member_set_flag(added, "connected", get_flag(vmx, nic, "startconnected", true));
        machine_set_nic_slot(added, get(vmx, nic, "pcislotnumber"));
    }
}

static void
note_the_rest(const struct vmx *vmx)
{
    static const char *const devices[][2] = {
        { "serial", "serial port" },         { "parallel", "parallel port" },
        { "floppy", "floppy drive" },        { "pcipassthru", "PCI passthrough device" },
        { "sharedfolder", "shared folder" }, { "nvdimm0:", "NVDIMM" },
    };
    char device[32];
    for (size_t i = 0; i < ARRAY_SIZE(devices); i++) {
        for (unsigned n = 0; n < 32; n++) {
            snprintf(device, sizeof device, "%s%u", devices[i][0], n);
            if (!is_on(vmx, device, "present"))
                continue;
            machine_note(vmx->machine, "%s: the %s is not imported", device, devices[i][1]);
            member_set_flag(vmx->used, device, true);
        }
    }
    member_set_flag(vmx->used, "sound", true);
    if (is_on(vmx, "sound", "present"))
        machine_note(vmx->machine, "the sound card is not imported");
    if (*get(vmx, "checkpoint", "vmstate"))
        machine_note(vmx->machine, "the guest was suspended: its memory is not imported, and it "
                                   "boots as after a power failure");
    if (!strcasecmp(get(vmx, NULL, "cleanshutdown"), "false")) {
        machine_note(vmx->machine, VMX_NOTE_UNCLEAN);
        member_set_flag(vmx->machine, "unclean", true);
    }
    if (has_prefix(get(vmx, NULL, "guestos"), "arm-"))
        machine_problem(vmx->machine, "this is an ARM guest; only x86 guests can run here");
}

static int
check_kind(const struct vmx *vmx, struct why *why)
{
    static const char *const usual[] = {
        "config.version", "virtualhw.version", "memsize", "guestos", "displayname", "numvcpus",
    };
    if (*get(vmx, "encryption", "data") && !*get(vmx, NULL, "memsize"))
        return WHY(why, BOT_ECONFIG, "the guest is encrypted: decrypt it in VMware first");
    for (size_t i = 0; i < ARRAY_SIZE(usual); i++)
        if (*get(vmx, NULL, usual[i]))
            return 0;
    return WHY(why, BOT_EMAGIC, "not a .vmx file: it has no config.version, memSize or guestOS");
}

int
vmx_read(const char *data, size_t size, const char *name, json_t **ret_machine, struct why *why)
{
    if (size > VMX_BYTES_MAX)
        return WHY(why, -EFBIG, "a .vmx file may have at most %d KiB", VMX_BYTES_MAX >> 10);
    json_auto_t *machine = machine_new(name);
    json_auto_t *settings = vmx_parse_settings(data, size, machine);
    if (!settings)
        return WHY(why, BOT_EMAGIC, "not a .vmx file, or damaged: it has bytes that are not text");
    json_auto_t *used = json_object();
    const struct vmx vmx = { settings, machine, used };
    int error = check_kind(&vmx, why);
    if (!error)
        error = read_size(&vmx, why);
    if (!error)
        error = read_firmware(&vmx, why);
    if (error)
        return error;
    member_set_text(machine, "name", get(&vmx, NULL, "displayname"));
    member_set_text(machine, "description", get(&vmx, NULL, "annotation"));
    member_set_text(machine, "os", get(&vmx, NULL, "guestos"));
    read_identity(&vmx);
    read_drives(&vmx);
    read_boot_disk(&vmx);
    read_nics(&vmx);
    note_the_rest(&vmx);
    vmx_note_unused(settings, used, machine);
    *ret_machine = json_incref(machine);
    return 0;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * VMware has no virtio devices, so they are described as LSI Logic SAS and E1000.  Elements in our
 * own namespace have the real ones, for an import into another Botella cluster.
 */
#include "import/ovf_write.h"

#include "base/scope.h"
#include "hypervisor/qemu/qemu_config.h"
#include "import/os.h"

#include <libxml/tree.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define CIM "http://schemas.dmtf.org/wbem/wscim/1/cim-schema/2/"
#define OVF "http://schemas.dmtf.org/ovf/envelope/1"
#define STREAM_FORMAT "http://www.vmware.com/interfaces/specifications/vmdk.html#streamOptimized"
#define SCSI_INITIATOR 7
#define FIRST_NIC_UNIT 7

enum { RESOURCE_IDE = 5, RESOURCE_SCSI = 6, RESOURCE_SATA = 20 };

static const struct controller {
    const char *bus, *subtype;
    unsigned type, units;
} controllers[] = {
    [GUEST_BUS_VIRTIO_BLK] = { "virtio-blk", "lsilogicsas", RESOURCE_SCSI, 15 },
    [GUEST_BUS_SCSI] = { "scsi", "lsilogicsas", RESOURCE_SCSI, 15 },
    [GUEST_BUS_LSI_SAS] = { "lsi-sas", "lsilogicsas", RESOURCE_SCSI, 15 },
    [GUEST_BUS_PVSCSI] = { "pvscsi", "VirtualSCSI", RESOURCE_SCSI, 15 },
    [GUEST_BUS_SATA] = { "sata", "vmware.sata.ahci", RESOURCE_SATA, 30 },
    [GUEST_BUS_IDE] = { "ide", "PIIX4", RESOURCE_IDE, 2 },
};

static const char *const nic_models[][2] = {
    [GUEST_NIC_VIRTIO] = { "virtio-net", "E1000" }, [GUEST_NIC_E1000E] = { "e1000e", "E1000E" },
    [GUEST_NIC_E1000] = { "e1000", "E1000" },       [GUEST_NIC_RTL8139] = { "rtl8139", "E1000" },
    [GUEST_NIC_VMXNET3] = { "vmxnet3", "VmxNet3" },
};

__attribute__((format(printf, 3, 4))) static xmlNode *
element(xmlNode *parent, const char *name, const char *format, ...)
{
    char text[GUEST_TEXT_SIZE];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    return xmlNewTextChild(parent, NULL, BAD_CAST name, BAD_CAST text);
}

__attribute__((format(printf, 3, 4))) static void
attribute(xmlNode *node, const char *name, const char *format, ...)
{
    char text[GUEST_TEXT_SIZE];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    xmlNewProp(node, BAD_CAST name, BAD_CAST text);
}

static xmlNode *
group(xmlNode *parent, const char *name, const char *info)
{
    xmlNode *node = xmlNewChild(parent, NULL, BAD_CAST name, NULL);
    if (info)
        element(node, "Info", "%s", info);
    return node;
}

static void
extension(xmlNode *parent, const char *name, const char *text)
{
    attribute(element(parent, name, "%s", text), "ovf:required", "false");
}

static void
setting(xmlNode *hardware, const char *key, const char *value)
{
    xmlNode *node = group(hardware, "vmw:Config", NULL);
    attribute(node, "ovf:required", "false");
    attribute(node, "vmw:key", "%s", key);
    attribute(node, "vmw:value", "%s", value);
}

/* The schema wants the elements of an Item in alphabetical order.  Returns its InstanceID. */
static unsigned long
identify(xmlNode *item)
{
    unsigned long id = xmlChildElementCount(item->parent);
    element(item, "rasd:InstanceID", "%lu", id);
    return id;
}

static void
write_size(xmlNode *hardware, const struct guest_conf *conf)
{
    xmlNode *item = group(hardware, "Item", NULL);
    element(item, "rasd:AllocationUnits", "hertz * 10^6");
    element(item, "rasd:ElementName", "CPUs");
    identify(item);
    element(item, "rasd:ResourceType", "3");
    element(item, "rasd:VirtualQuantity", "%llu", (unsigned long long)conf->cpu_count);
    attribute(element(item, "vmw:CoresPerSocket", "%llu",
                      (unsigned long long)(conf->cpu_count / MAX_OF(conf->cpu_sockets, 1U))),
              "ovf:required", "false");
    item = group(hardware, "Item", NULL);
    element(item, "rasd:AllocationUnits", "byte * 2^20");
    element(item, "rasd:ElementName", "Memory");
    identify(item);
    element(item, "rasd:ResourceType", "4");
    element(item, "rasd:VirtualQuantity", "%llu", (unsigned long long)(conf->memory_bytes >> 20));
}

static unsigned long
write_controller(xmlNode *hardware, const struct controller *controller, unsigned address)
{
    xmlNode *item = group(hardware, "Item", NULL);
    element(item, "rasd:Address", "%u", address);
    element(item, "rasd:ElementName", "%s controller %u", controller->subtype, address);
    unsigned long id = identify(item);
    element(item, "rasd:ResourceSubType", "%s", controller->subtype);
    element(item, "rasd:ResourceType", "%u", controller->type);
    return id;
}

static void
write_disks(xmlNode *hardware, const struct guest_conf *conf, const struct ovf_disk *disks,
            size_t count)
{
    /* The controller that is being filled, by the first bus of its subtype. */
    struct filling {
        unsigned long id;
        unsigned used;
    } states[ARRAY_SIZE(controllers)] = { 0 };
    unsigned addresses[RESOURCE_SATA + 1] = { 0 };
    for (size_t i = 0; i < count; i++) {
        const struct controller *controller = &controllers[conf->disks[disks[i].number].bus];
        struct filling *state = states;
        while (strcmp(controllers[state - states].subtype, controller->subtype))
            state++;
        if (!state->id || state->used == controller->units)
            *state = (struct filling){
                write_controller(hardware, controller, addresses[controller->type]++),
            };
        unsigned unit = state->used++;
        xmlNode *item = group(hardware, "Item", NULL);
        element(item, "rasd:AddressOnParent", "%u",
                unit + (controller->type == RESOURCE_SCSI && unit >= SCSI_INITIATOR));
        element(item, "rasd:ElementName", "Hard disk %zu", i + 1);
        element(item, "rasd:HostResource", "ovf:/disk/disk%zu", i);
        identify(item);
        element(item, "rasd:Parent", "%lu", state->id);
        element(item, "rasd:ResourceType", "17");
        extension(item, "botella:BotellaBus", controller->bus);
    }
}

static void
write_nic(xmlNode *hardware, const struct guest_conf *conf, unsigned n)
{
    const struct guest_nic *nic = &conf->nics[n];
    char derived[18];
    qemu_derive_mac(conf->uuid, n, derived);
    xmlNode *item = group(hardware, "Item", NULL);
    element(item, "rasd:Address", "%s", nic->mac[0] ? nic->mac : derived);
    element(item, "rasd:AddressOnParent", "%u", FIRST_NIC_UNIT + n);
    element(item, "rasd:AutomaticAllocation", "%s", nic->link == GUEST_LINK_UP ? "true" : "false");
    element(item, "rasd:Connection", "%s", nic->network);
    element(item, "rasd:ElementName", "Network adapter %u", n + 1);
    identify(item);
    element(item, "rasd:ResourceSubType", "%s", nic_models[nic->model][1]);
    element(item, "rasd:ResourceType", "10");
    extension(item, "botella:BotellaModel", nic_models[nic->model][0]);
}

static void
write_hardware(xmlNode *system, const struct guest_conf *conf, const struct ovf_disk *disks,
               size_t count)
{
    xmlNode *hardware = group(system, "VirtualHardwareSection", "Virtual hardware");
    xmlNode *family = group(hardware, "System", NULL);
    element(family, "vssd:ElementName", "Virtual Hardware Family");
    element(family, "vssd:InstanceID", "0");
    element(family, "vssd:VirtualSystemIdentifier", "%s", conf->name);
    element(family, "vssd:VirtualSystemType", "vmx-14");
    write_size(hardware, conf);
    write_disks(hardware, conf, disks, count);
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++)
        if (conf->nics[n].present)
            write_nic(hardware, conf, n);
    if (conf->tpm) {
        xmlNode *item = group(hardware, "Item", NULL);
        attribute(item, "ovf:required", "false");
        element(item, "rasd:ElementName", "Virtual TPM");
        identify(item);
        element(item, "rasd:ResourceSubType", "vmware.vtpm");
        element(item, "rasd:ResourceType", "1");
    }
    setting(hardware, "uuid", conf->uuid);
    setting(hardware, "firmware", conf->firmware == GUEST_FIRMWARE_UEFI ? "efi" : "bios");
    setting(hardware, "bootOptions.efiSecureBootEnabled", conf->secure_boot ? "true" : "false");
    extension(hardware, "botella:BotellaMachine", conf->machine == GUEST_MACHINE_PC ? "pc" : "q35");
    extension(hardware, "botella:BotellaClock", conf->rtc == GUEST_RTC_LOCAL ? "local" : "utc");
    if (*conf->rtc_offset)
        extension(hardware, "botella:BotellaClockOffset", conf->rtc_offset);
    if (*conf->smbios_uuid)
        extension(hardware, "botella:BotellaSmbiosUuid", conf->smbios_uuid);
    if (*conf->smbios_serial)
        extension(hardware, "botella:BotellaSmbiosSerial", conf->smbios_serial);
}

static void
write_system(xmlNode *envelope, const struct guest_conf *conf, const struct ovf_disk *disks,
             size_t count)
{
    char words[] = GUEST_OS_WORDS, *rest = words;
    const char *profile = strsep(&rest, "|");
    for (unsigned n = 0; n < (unsigned)conf->os; n++)
        profile = strsep(&rest, "|");
    xmlNode *system = group(envelope, "VirtualSystem", "A virtual machine");
    attribute(system, "ovf:id", "%s", conf->name);
    element(system, "Name", "%s", conf->name);
    if (conf->description[0])
        element(group(system, "AnnotationSection", "Description"), "Annotation", "%s",
                conf->description);
    xmlNode *os = group(system, "OperatingSystemSection", "Operating system");
    attribute(os, "ovf:id", "1");
    attribute(os, "vmw:osType", "%s", os_vmware_type(profile));
    write_hardware(system, conf, disks, count);
}

static void
write_files(xmlNode *envelope, const struct ovf_disk *disks, size_t count)
{
    xmlNode *references = group(envelope, "References", NULL);
    xmlNode *section = group(envelope, "DiskSection", "Virtual disks");
    for (size_t i = 0; i < count; i++) {
        xmlNode *file = group(references, "File", NULL), *disk = group(section, "Disk", NULL);
        attribute(file, "ovf:href", "%s", disks[i].file);
        attribute(file, "ovf:id", "file%zu", i);
        attribute(file, "ovf:size", "%llu", (unsigned long long)disks[i].file_bytes);
        attribute(disk, "ovf:capacity", "%llu", (unsigned long long)disks[i].capacity_bytes);
        attribute(disk, "ovf:diskId", "disk%zu", i);
        attribute(disk, "ovf:fileRef", "file%zu", i);
        attribute(disk, "ovf:format", STREAM_FORMAT);
    }
}

static void
write_networks(xmlNode *envelope, const struct guest_conf *conf)
{
    xmlNode *section = group(envelope, "NetworkSection", "Logical networks");
    for (const struct guest_nic *nic = conf->nics; nic < conf->nics + GUEST_NICS_MAX; nic++) {
        const struct guest_nic *first = conf->nics;
        while (first < nic && !(first->present && !strcmp(first->network, nic->network)))
            first++;
        if (nic->present && first == nic)
            attribute(group(section, "Network", NULL), "ovf:name", "%s", nic->network);
    }
}

char *
ovf_write(const struct guest_conf *conf, const struct ovf_disk *disks, size_t count)
{
    xmlChar *text = NULL;
    int size;
    xmlDoc *document = xmlNewDoc(BAD_CAST "1.0");
    xmlNode *envelope = xmlNewDocNode(document, NULL, BAD_CAST "Envelope", NULL);
    xmlDocSetRootElement(document, envelope);
    attribute(envelope, "xmlns", OVF);
    attribute(envelope, "xmlns:ovf", OVF);
    attribute(envelope, "xmlns:rasd", CIM "CIM_ResourceAllocationSettingData");
    attribute(envelope, "xmlns:vssd", CIM "CIM_VirtualSystemSettingData");
    attribute(envelope, "xmlns:vmw", "http://www.vmware.com/schema/ovf");
    attribute(envelope, "xmlns:botella", "urn:botella:ovf:1");
    write_files(envelope, disks, count);
    write_networks(envelope, conf);
    write_system(envelope, conf, disks, count);
    xmlDocDumpFormatMemoryEnc(document, &text, &size, "UTF-8", 1);
    xmlFreeDoc(document);
    char *copy = text ? strdup((char *)text) : NULL;
    xmlFree(text);
    return copy;
}

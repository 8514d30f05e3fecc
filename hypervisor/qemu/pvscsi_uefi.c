/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A UEFI driver for the pvscsi controller.  It runs in the guest's firmware, not on the host:
 * Debian's OVMF has no such driver, and guests from VMware boot from these disks.
 *
 * It provides the Extended SCSI Pass Thru Protocol, on which the firmware's own disk driver builds.
 * One command at a time is put on the request ring, and the completion ring is polled.  Our guests
 * have no IOMMU, so an address is its own DMA address.
 */
#define GNU_EFI_USE_MS_ABI
#include <efi/efi.h>

#define PCI_ID 0x07c015adU /* device and vendor */
#define TARGETS 16
#define TARGET_BYTES 16 /* of a target's name in the protocol; only the first is used */
#define POLL_US 20

enum { REG_COMMAND = 0, REG_DATA = 4, REG_STATUS = 8, REG_KICK = 0x3014 };
enum { COMMAND_RESET = 1, COMMAND_SETUP_RINGS = 3 };
enum { FLAG_NO_DATA = 4, FLAG_READ = 8, FLAG_WRITE = 16 };
enum { HOST_OK = 0, HOST_NO_TARGET = 0x11, HOST_SHORT_TRANSFER = 0x12 };
enum { ADAPTER_SELECTION_TIMEOUT = 0x11, ADAPTER_OTHER = 0x7f }; /* the protocol's */
enum { ATTRIBUTE_PHYSICAL = 1, ATTRIBUTE_LOGICAL = 2 };

/* --- the device ------------------------------------------------------------------------------ */

struct request {
    UINT64 context, data, data_bytes, sense;
    UINT32 sense_bytes, flags;
    UINT8 cdb[16], cdb_bytes, lun[8], tag, bus, target, unused[60];
};

struct completion {
    UINT64 context, data_bytes;
    UINT32 sense_bytes;
    UINT16 host_status, scsi_status;
    UINT32 unused[2];
};

#define REQUESTS (EFI_PAGE_SIZE / sizeof(struct request))
#define COMPLETIONS (EFI_PAGE_SIZE / sizeof(struct completion))

struct rings {
    struct request requests[REQUESTS];
    struct completion completions[COMPLETIONS];
    volatile UINT32 request_head, request_tail, request_order, completion_head, completion_tail;
};
_Static_assert(__builtin_offsetof(struct rings, request_head) == 2 * EFI_PAGE_SIZE, "a page each");

union ring_setup {
    struct {
        UINT32 request_pages, completion_pages;
        UINT64 state_page, request_page[32], completion_page[32];
    };
    UINT32 words[132];
};

/* --- the protocol, which gnu-efi does not declare -------------------------------------------- */

struct packet {
    UINT64 timeout;
    void *in, *out, *sense, *cdb;
    UINT32 in_bytes, out_bytes;
    UINT8 cdb_bytes, direction, adapter_status, target_status, sense_bytes;
};

struct adapter {
    struct mode *mode;
    void *functions[7];
    /* The protocol ends here. */
    struct mode {
        UINT32 adapter_id, attributes, alignment;
    } own_mode;
    EFI_PCI_IO_PROTOCOL *pci;
    struct rings *rings;
};

static EFI_GUID pass_thru_guid = {
    0x143b7632, 0xb81b, 0x4cb7, { 0xab, 0xd3, 0xb6, 0x25, 0xa5, 0xb9, 0xbf, 0xfe }
};
static EFI_GUID pci_guid = EFI_PCI_IO_PROTOCOL_GUID;
static EFI_GUID binding_guid = EFI_DRIVER_BINDING_PROTOCOL_GUID;
static EFI_BOOT_SERVICES *boot;

static void
write_register(struct adapter *adapter, UINT64 offset, UINT32 value)
{
    adapter->pci->Mem.Write(adapter->pci, EfiPciIoWidthUint32, 0, offset, 1, &value);
}

/* There is no time limit: storage that does not answer holds the guest up, as it does later. */
static const struct completion *
execute(struct adapter *adapter, UINT8 target, const struct packet *packet)
{
    struct rings *rings = adapter->rings;
    struct request *request = &rings->requests[rings->request_head % REQUESTS];
    BOOLEAN writes = packet->direction != 0;

    boot->SetMem(request, sizeof *request, 0);
    boot->CopyMem(request->cdb, packet->cdb, packet->cdb_bytes);
    request->cdb_bytes = packet->cdb_bytes;
    request->target = target;
    request->data = (UINTN)(writes ? packet->out : packet->in);
    request->data_bytes = writes ? packet->out_bytes : packet->in_bytes;
    request->sense = (UINTN)packet->sense;
    request->sense_bytes = packet->sense_bytes;
    if (!request->data_bytes)
        request->flags = FLAG_NO_DATA;
    else
        request->flags = writes ? FLAG_WRITE : FLAG_READ;

    /* The device must see the whole request before the new head. */
    __sync_synchronize();
    rings->request_head++;
    write_register(adapter, REG_KICK, 0);

    while (rings->completion_head == rings->completion_tail)
        boot->Stall(POLL_US);
    __sync_synchronize();
    return &rings->completions[rings->completion_tail++ % COMPLETIONS];
}

static EFI_STATUS EFIAPI
pass_thru(struct adapter *adapter, const UINT8 *target, UINT64 lun, struct packet *packet,
          EFI_EVENT event)
{
    (void)event;
    if (*target >= TARGETS || lun || packet->cdb_bytes > 16 || packet->direction > 1)
        return EFI_INVALID_PARAMETER;

    const struct completion *done = execute(adapter, *target, packet);
    packet->sense_bytes = (UINT8)done->sense_bytes;
    packet->target_status = (UINT8)done->scsi_status;
    packet->adapter_status = 0;
    if (done->host_status == HOST_OK || done->host_status == HOST_SHORT_TRANSFER)
        return EFI_SUCCESS;

    BOOLEAN absent = done->host_status == HOST_NO_TARGET;
    packet->in_bytes = 0;
    packet->out_bytes = 0;
    packet->adapter_status = absent ? ADAPTER_SELECTION_TIMEOUT : ADAPTER_OTHER;
    return absent ? EFI_TIMEOUT : EFI_DEVICE_ERROR;
}

/* A name of all ones asks for the first target. */
static EFI_STATUS EFIAPI
next_target(struct adapter *adapter, UINT8 **target)
{
    (void)adapter;
    UINT8 next = (UINT8)(**target + 1);
    if (next >= TARGETS)
        return EFI_NOT_FOUND;
    boot->SetMem(*target, TARGET_BYTES, 0);
    **target = next;
    return EFI_SUCCESS;
}

static EFI_STATUS EFIAPI
next_target_lun(struct adapter *adapter, UINT8 **target, UINT64 *lun)
{
    *lun = 0;
    return next_target(adapter, target);
}

static EFI_STATUS EFIAPI
build_path(struct adapter *adapter, const UINT8 *target, UINT64 lun, SCSI_DEVICE_PATH **ret_path)
{
    (void)adapter;
    if (*target >= TARGETS || lun)
        return EFI_NOT_FOUND;
    if (EFI_ERROR(boot->AllocatePool(EfiBootServicesData, sizeof **ret_path, (void **)ret_path)))
        return EFI_OUT_OF_RESOURCES;
    **ret_path = (SCSI_DEVICE_PATH){
        .Header = { MESSAGING_DEVICE_PATH, MSG_SCSI_DP, { sizeof **ret_path, 0 } }, .Pun = *target
    };
    return EFI_SUCCESS;
}

static EFI_STATUS EFIAPI
read_path(struct adapter *adapter, const SCSI_DEVICE_PATH *path, UINT8 **target, UINT64 *lun)
{
    (void)adapter;
    if (path->Header.Type != MESSAGING_DEVICE_PATH || path->Header.SubType != MSG_SCSI_DP)
        return EFI_UNSUPPORTED;
    if (path->Pun >= TARGETS || path->Lun)
        return EFI_NOT_FOUND;
    boot->SetMem(*target, TARGET_BYTES, 0);
    **target = (UINT8)path->Pun;
    *lun = 0;
    return EFI_SUCCESS;
}

static EFI_STATUS EFIAPI
no_reset(void)
{
    return EFI_UNSUPPORTED;
}

/* --- binding to a controller ----------------------------------------------------------------- */

static EFI_STATUS
set_up(struct adapter *adapter)
{
    EFI_PCI_IO_PROTOCOL *pci = adapter->pci;
    union ring_setup setup;
    UINT32 result = 1;
    EFI_STATUS status =
        pci->Attributes(pci, EfiPciIoAttributeOperationEnable,
                        EFI_PCI_IO_ATTRIBUTE_MEMORY | EFI_PCI_IO_ATTRIBUTE_BUS_MASTER, NULL);
    if (EFI_ERROR(status))
        return status;

    boot->SetMem(&setup, sizeof setup, 0);
    setup.request_pages = 1;
    setup.completion_pages = 1;
    setup.request_page[0] = (UINTN)adapter->rings >> EFI_PAGE_SHIFT;
    setup.completion_page[0] = setup.request_page[0] + 1;
    setup.state_page = setup.request_page[0] + 2;

    write_register(adapter, REG_COMMAND, COMMAND_RESET);
    write_register(adapter, REG_COMMAND, COMMAND_SETUP_RINGS);
    for (UINTN i = 0; i < sizeof setup.words / sizeof setup.words[0]; i++)
        write_register(adapter, REG_DATA, setup.words[i]);
    pci->Mem.Read(pci, EfiPciIoWidthUint32, 0, REG_STATUS, 1, &result);
    return result ? EFI_DEVICE_ERROR : EFI_SUCCESS;
}

/* The rings take three pages, and the adapter a fourth. */
#define PAGES 4

static EFI_STATUS
add_adapter(EFI_HANDLE controller, EFI_PCI_IO_PROTOCOL *pci)
{
    /* In the order of the protocol's members. */
    static void *const functions[] = { pass_thru, next_target_lun, build_path, read_path,
                                       no_reset,  no_reset,        next_target };
    union {
        EFI_PHYSICAL_ADDRESS address;
        UINT8 *bytes;
    } pages;
    EFI_STATUS status = boot->AllocatePages(AllocateAnyPages, EfiBootServicesData, PAGES,
                                            &pages.address);
    if (EFI_ERROR(status))
        return status;

    boot->SetMem(pages.bytes, (UINTN)PAGES * EFI_PAGE_SIZE, 0);
    struct adapter *adapter = (void *)(pages.bytes + (UINTN)(PAGES - 1) * EFI_PAGE_SIZE);
    boot->CopyMem(adapter->functions, (void *)functions, sizeof functions);
    adapter->own_mode = (struct mode){
        .adapter_id = ~0U,
        .attributes = ATTRIBUTE_PHYSICAL | ATTRIBUTE_LOGICAL,
    };
    adapter->mode = &adapter->own_mode;
    adapter->pci = pci;
    adapter->rings = (void *)pages.bytes;

    status = set_up(adapter);
    if (!EFI_ERROR(status))
        status = boot->InstallProtocolInterface(&controller, &pass_thru_guid, EFI_NATIVE_INTERFACE,
                                                adapter);
    if (EFI_ERROR(status))
        boot->FreePages(pages.address, PAGES);
    return status;
}

static EFI_STATUS
open_pci(EFI_DRIVER_BINDING_PROTOCOL *self, EFI_HANDLE controller, EFI_PCI_IO_PROTOCOL **ret_pci)
{
    return boot->OpenProtocol(controller, &pci_guid, (void **)ret_pci, self->DriverBindingHandle,
                              controller, EFI_OPEN_PROTOCOL_BY_DRIVER);
}

static EFI_STATUS
close_pci(EFI_DRIVER_BINDING_PROTOCOL *self, EFI_HANDLE controller)
{
    return boot->CloseProtocol(controller, &pci_guid, self->DriverBindingHandle, controller);
}

static EFI_STATUS EFIAPI
supported(EFI_DRIVER_BINDING_PROTOCOL *self, EFI_HANDLE controller, EFI_DEVICE_PATH *rest)
{
    (void)rest;
    EFI_PCI_IO_PROTOCOL *pci;
    UINT32 id = 0;
    EFI_STATUS status = open_pci(self, controller, &pci);
    if (EFI_ERROR(status))
        return status;

    pci->Pci.Read(pci, EfiPciIoWidthUint32, 0, 1, &id);
    close_pci(self, controller);
    return id == PCI_ID ? EFI_SUCCESS : EFI_UNSUPPORTED;
}

static EFI_STATUS EFIAPI
start(EFI_DRIVER_BINDING_PROTOCOL *self, EFI_HANDLE controller, EFI_DEVICE_PATH *rest)
{
    (void)rest;
    EFI_PCI_IO_PROTOCOL *pci;
    EFI_STATUS status = open_pci(self, controller, &pci);
    if (EFI_ERROR(status))
        return status;

    status = add_adapter(controller, pci);
    if (EFI_ERROR(status))
        close_pci(self, controller);
    return status;
}

static EFI_STATUS EFIAPI
stop(EFI_DRIVER_BINDING_PROTOCOL *self, EFI_HANDLE controller, UINTN count, EFI_HANDLE *children)
{
    (void)count, (void)children;
    struct adapter *adapter;
    EFI_STATUS status = boot->HandleProtocol(controller, &pass_thru_guid, (void **)&adapter);
    if (!EFI_ERROR(status))
        status = boot->UninstallProtocolInterface(controller, &pass_thru_guid, adapter);
    if (EFI_ERROR(status))
        return status;

    write_register(adapter, REG_COMMAND, COMMAND_RESET);
    boot->FreePages((UINTN)adapter->rings, PAGES);
    return close_pci(self, controller);
}

EFI_STATUS efi_main(EFI_HANDLE image, EFI_SYSTEM_TABLE *system);

EFI_STATUS
efi_main(EFI_HANDLE image, EFI_SYSTEM_TABLE *system)
{
    static EFI_DRIVER_BINDING_PROTOCOL binding = {
        .Supported = supported,
        .Start = start,
        .Stop = stop,
        .Version = 0x10,
    };

    boot = system->BootServices;
    binding.ImageHandle = image;
    binding.DriverBindingHandle = image;
    return boot->InstallProtocolInterface(&image, &binding_guid, EFI_NATIVE_INTERFACE, &binding);
}

/* The start-up code of gnu-efi 3.0.18 calls this.  The library's own version would link in 37 KiB
 * that are not used, and the driver would outgrow its ROM. */
EFI_STATUS entry(EFI_HANDLE image, EFI_SYSTEM_TABLE *system) __asm__("_entry")
    __attribute__((alias("efi_main")));

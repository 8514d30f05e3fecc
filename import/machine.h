/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The description of a foreign guest: what every reader produces and `import --inspect` prints.
 * It is JSON because it comes from a sandboxed process.
 *
 *      { name, uuid?, description?, os?, vcpus, sockets?, memory_mib, firmware, secure_boot, tpm,
 *        machine?, rtc?, rtc_offset?, agent?, bare? (only a disk image),
 *        smbios_uuid?, smbios_serial?, genid?, disk_uuids? (it sees those of its VMDKs), unclean?,
 *        disks:  [{ file?, format?, bus, address?, capacity_bytes?, serial?, wwn?, readonly?,
 *                   chunked_bytes?, independent? }],
 *        cdroms: [{ file }],
 *        nics:   [{ mac?, model, network, connected, slot? }],
 *        notes: [what is not carried over], problems: [what prevents the import] }
 *
 * A bus or a model has its name in guest.conf if QEMU emulates it, else the source's.  A disk
 * without a file is empty.
 */
#ifndef BOTELLA_IMPORT_MACHINE_H
#define BOTELLA_IMPORT_MACHINE_H

#include "base/json_member.h"

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#define VSPHERE_SCHEME "vsphere://"
#define MACHINE_NOTES_MAX 250
#define MACHINE_NUMBER_MAX (1ULL << 60)

json_t *machine_new(const char *name);

/* Add a sentence to "notes" or "problems", unless it is there already. */
void machine_note(json_t *machine, const char *format, ...) __attribute__((format(printf, 2, 3)));
void machine_problem(json_t *machine, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void machine_drop_note(json_t *machine, const char *text);

/* Takes 32 hexadecimal digits with any separators.  Anything else but "" gets a note. */
void machine_set_uuid(json_t *machine, const char *text);
/* The same for another member. */
void machine_set_id(json_t *machine, const char *key, const char *text);
/* Derives from its UUID what VMware's firmware has shown.  'smbios_27' is the value of the setting
 * acpi.smbiosVersion2.7, or "". */
void machine_set_vmware_smbios(json_t *machine, uint64_t hardware_version, const char *smbios_27);
/* Derives the serial number and the WWN of a disk from the ddb.uuid of its VMDK. */
void machine_set_disk_uuid(json_t *machine, json_t *disk, const char *text);
/* Return the new entry (borrowed).  'file' and 'mac' may be "". */
json_t *machine_add_disk(json_t *machine, const char *file, const char *bus);
json_t *machine_add_nic(json_t *machine, const char *mac, const char *model, const char *network);
/* Takes VMware's pciSlotNumber. */
void machine_set_nic_slot(json_t *nic, const char *text);
/* Makes disk 'index' the first. */
void machine_boot_from(json_t *machine, size_t index);

/* Members of any object.  A text is stored as one line of UTF-8, and not at all if it is empty. */
void member_set_text(json_t *object, const char *key, const char *text);
void member_set_number(json_t *object, const char *key, uint64_t number);
void member_set_flag(json_t *object, const char *key, bool flag);
/* Returns 0 for a member that is absent or negative.  Unlike json_integer_value(), it cannot turn
 * a negative size or offset from a sandboxed process into a huge one. */
uint64_t member_number(const json_t *object, const char *key);
/* Unlike json_says(), it ignores the case of letters, as foreign formats do, and an absent member
 * equals "". */
bool member_is(const json_t *object, const char *key, const char *text);

/* Reads a decimal number up to MACHINE_NUMBER_MAX; blanks around it are allowed. */
bool parse_decimal(const char *text, uint64_t *ret_number);
/* Whether 'text' begins or ends with 'part', in any case. */
bool has_prefix(const char *text, const char *part);
bool has_suffix(const char *text, const char *part);

/* Its hardware clock is that many 'seconds' ahead of UTC.  Text that is no time zone is ignored. */
void machine_set_clock(json_t *machine, const char *seconds);
/* The same for a clock that may have counted from the local time of its host. */
void machine_adjust_clock(json_t *machine, bool is_local, const char *seconds);

#endif

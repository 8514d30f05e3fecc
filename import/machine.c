/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/machine.h"

#include "base/rpc.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_clock.h"

#include <ctype.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define VMWARE_FIRST_WITH_SMBIOS_27 13

static json_t *
one_line(const char *text)
{
    CLEANUP_FREE char *copy = strdup(text);
    for (char *at = copy; at && *at; at++)
        if ((unsigned char)*at < ' ' || *at == 0x7f)
            *at = ' ';
    return copy ? rpc_json_text(copy) : NULL;
}

void
member_set_text(json_t *object, const char *key, const char *text)
{
    if (*text)
        json_object_set_new(object, key, one_line(text));
}

void
member_set_number(json_t *object, const char *key, uint64_t number)
{
    json_object_set_new(object, key, json_integer((json_int_t)number));
}

void
member_set_flag(json_t *object, const char *key, bool flag)
{
    json_object_set_new(object, key, json_boolean(flag));
}

uint64_t
member_number(const json_t *object, const char *key)
{
    json_int_t number = json_integer_value(json_object_get(object, key));
    return number < 0 ? 0 : (uint64_t)number;
}

bool
member_is(const json_t *object, const char *key, const char *text)
{
    return !strcasecmp(json_str(object, key), text);
}

bool
parse_decimal(const char *text, uint64_t *ret_number)
{
    char *end;
    text += strspn(text, " \t");
    if (!isdigit((unsigned char)*text))
        return false;
    uint64_t number = strtoull(text, &end, 10);
    if (number > MACHINE_NUMBER_MAX || end[strspn(end, " \t")])
        return false;
    *ret_number = number;
    return true;
}

bool
has_prefix(const char *text, const char *part)
{
    return !strncasecmp(text, part, strlen(part));
}

bool
has_suffix(const char *text, const char *part)
{
    size_t length = strlen(text), part_length = strlen(part);
    return length >= part_length && !strcasecmp(text + length - part_length, part);
}

json_t *
machine_new(const char *name)
{
    return json_pack("{s:o, s:i, s:i, s:s, s:b, s:b, s:[], s:[], s:[], s:[], s:[]}", "name",
                     one_line(name), "vcpus", 1, "memory_mib", 0, "firmware", "bios", "secure_boot",
                     false, "tpm", false, "disks", "cdroms", "nics", "notes", "problems");
}

__attribute__((format(printf, 2, 0))) static void
add_sentence(json_t *list, const char *format, va_list args)
{
    char text[600];
    size_t i;
    const json_t *other;
    vsnprintf(text, sizeof text, format, args);
    json_auto_t *sentence = one_line(text);
    json_array_foreach(list, i, other)
        if (json_equal(other, sentence))
            return;
    if (json_array_size(list) < MACHINE_NOTES_MAX)
        json_array_append(list, sentence);
    else
        json_array_set_new(list, MACHINE_NOTES_MAX - 1, json_string("more are not shown"));
}

void
machine_note(json_t *machine, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    add_sentence(json_object_get(machine, "notes"), format, args);
    va_end(args);
}

void
machine_problem(json_t *machine, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    add_sentence(json_object_get(machine, "problems"), format, args);
    va_end(args);
}

void
machine_drop_note(json_t *machine, const char *text)
{
    json_t *notes = json_object_get(machine, "notes");
    json_auto_t *unwanted = json_string(text);
    for (size_t i = json_array_size(notes); i-- > 0;)
        if (json_equal(json_array_get(notes, i), unwanted))
            json_array_remove(notes, i);
}

/* Fills each x of 'pattern' with the next digit of 'text'.  False unless they match in number. */
static bool
fill_digits(char *pattern, const char *text)
{
    bool all_zero = true;
    for (; *text; text++) {
        if (strchr(" :-.{}", *text))
            continue;
        char *slot = strchr(pattern, 'x');
        if (!slot || !isxdigit((unsigned char)*text))
            return false;
        *slot = (char)tolower((unsigned char)*text);
        all_zero &= *text == '0';
    }
    return !strchr(pattern, 'x') && !all_zero;
}

void
machine_set_id(json_t *machine, const char *key, const char *text)
{
    char uuid[] = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";
    if (fill_digits(uuid, text))
        member_set_text(machine, key, uuid);
    else if (*text)
        machine_note(machine, "\"%.64s\" is not a UUID: the guest gets a new one", text);
}

void
machine_set_uuid(json_t *machine, const char *text)
{
    machine_set_id(machine, "uuid", text);
}

/* VMware stores the bytes in order.  Since SMBIOS 2.6, a guest reads the first three fields as
 * little-endian numbers. */
void
machine_set_vmware_smbios(json_t *machine, uint64_t hardware_version, const char *smbios_27)
{
    const char *uuid = json_str(machine, "uuid");
    char serial[] = "VMware-xx xx xx xx xx xx xx xx-xx xx xx xx xx xx xx xx", seen[40];
    bool is_swapped = hardware_version >= VMWARE_FIRST_WITH_SMBIOS_27;
    if (!fill_digits(serial, uuid))
        return;
    (void)text_bool(smbios_27, &is_swapped);
    snprintf(seen, sizeof seen, "%.2s%.2s%.2s%.2s-%.2s%.2s-%.2s%.2s%.18s", uuid + 6, uuid + 4,
             uuid + 2, uuid, uuid + 11, uuid + 9, uuid + 16, uuid + 14, uuid + 18);
    member_set_text(machine, "smbios_uuid", is_swapped ? seen : uuid);
    member_set_text(machine, "smbios_serial", serial);
}

/* The UUID is a WWN of 128 bits (NAA 6).  QEMU has only those of 64 bits (NAA 5). */
void
machine_set_disk_uuid(json_t *machine, json_t *disk, const char *text)
{
    char serial[] = "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx", wwn[20];
    if (!fill_digits(serial, text)) {
        machine_note(machine, "%s has no ddb.uuid: its serial number and WWN are not kept",
                     json_str(disk, "file"));
        return;
    }
    snprintf(wwn, sizeof wwn, "0x5%.15s", serial + 1);
    member_set_text(disk, "serial", serial);
    member_set_text(disk, "wwn", wwn);
    machine_note(machine, "disk.EnableUUID: WWNs are shortened to 64 bits, so the names in "
                          "/dev/disk/by-id change; check fstab, LVM and multipath");
}

json_t *
machine_add_disk(json_t *machine, const char *file, const char *bus)
{
    json_t *disk = json_object();
    member_set_text(disk, "file", file);
    member_set_text(disk, "bus", bus);
    return json_array_append_new(json_object_get(machine, "disks"), disk) ? NULL : disk;
}

static const char *
nic_model(const char *model)
{
    if (has_prefix(model, "virtio"))
        return "virtio-net";
    return *model ? model : "unknown";
}

json_t *
machine_add_nic(json_t *machine, const char *mac, const char *model, const char *network)
{
    char address[] = "xx:xx:xx:xx:xx:xx", lower[32];
    json_t *nic = json_pack("{s:n}", "mac");
    if (fill_digits(address, mac) && strchr("02468ace", address[1]))
        member_set_text(nic, "mac", address);
    else if (*mac)
        machine_note(machine, "\"%.64s\" is not a unicast MAC address: the NIC gets a new one",
                     mac);
    snprintf(lower, sizeof lower, "%s", nic_model(model));
    text_lower(lower);
    member_set_text(nic, "model", lower);
    json_object_set_new(nic, "network", one_line(network));
    member_set_flag(nic, "connected", true);
    return json_array_append_new(json_object_get(machine, "nics"), nic) ? NULL : nic;
}

/* Bits 10 to 12 are the function of the bridge, which the guest sees added: 1184 is ens161. */
void
machine_set_nic_slot(json_t *nic, const char *text)
{
    uint64_t number;
    if (parse_decimal(text, &number) && number && number < 8 * 1024)
        member_set_number(nic, "slot", number % 1024 + number / 1024);
}

void
machine_boot_from(json_t *machine, size_t index)
{
    json_t *disks = json_object_get(machine, "disks");
    if (index && !json_array_insert(disks, 0, json_array_get(disks, index)))
        json_array_remove(disks, index + 1);
}

void
machine_set_clock(json_t *machine, const char *seconds)
{
    char offset[GUEST_OFFSET_SIZE];
    char *end;
    long long number = strtoll(seconds, &end, 10);

    /* With 0, Windows may as well be in a time zone of that offset. */
    if (*end || !guest_clock_format(number, offset) || strcmp(offset, "+00:00") == 0)
        return;
    member_set_text(machine, "rtc", "local");
    member_set_text(machine, "rtc_offset", offset);
}

void
machine_adjust_clock(json_t *machine, bool is_local, const char *seconds)
{
    if (!is_local)
        machine_set_clock(machine, seconds);
    else if (strtoll(seconds, NULL, 10) != 0)
        machine_note(machine, "its clock was %.16s s ahead of its host's time: set rtc.offset",
                     seconds);
}

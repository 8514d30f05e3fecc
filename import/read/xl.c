/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/read/xl.h"

#include "base/scope.h"
#include "base/text.h"
#include "import/read/vmx.h"

#include <ctype.h>
#include <errno.h>
#include <regex.h>
#include <string.h>

#define DEVICES_MAX 1024

/* xl reads numbers as C does: 0x400 and 02000 are 1024.  An absent key leaves '*number' alone. */
static int
read_number(const json_t *settings, const char *key, uint64_t *number, struct why *why)
{
    const char *text = json_str(settings, key);
    char *end;
    if (!json_object_get(settings, key))
        return 0;
    *number = strtoull(text, &end, 0);
    if (!isdigit((unsigned char)*text) || *end || !*number || *number > UINT32_MAX)
        return WHY(why, BOT_ECONFIG, "%s must be a positive number without a unit, not \"%.32s\"",
                   key, text);
    return 0;
}

static bool
is_enabled(const json_t *settings, const char *key)
{
    return json_array_size(json_object_get(settings, key)) ||
           (*json_str(settings, key) && !member_is(settings, key, "0"));
}

static int
read_size(const json_t *settings, json_t *machine, struct why *why)
{
    uint64_t mib = 0, vcpus = 1;
    const char *cpus_key = json_object_get(settings, "vcpus") ? "vcpus" : "maxvcpus";
    int error = read_number(settings, "memory", &mib, why);
    if (!error)
        error = read_number(settings, cpus_key, &vcpus, why);
    if (!error && !mib)
        return WHY(why, BOT_ECONFIG, "the memory size is missing: add a line memory = MIB");
    member_set_number(machine, "memory_mib", mib);
    member_set_number(machine, "vcpus", vcpus);
    return error;
}

static bool
is_hvm(const json_t *settings)
{
    return member_is(settings, json_object_get(settings, "type") ? "type" : "builder", "hvm");
}

static void
read_platform(const json_t *settings, json_t *machine)
{
    const char *kernel = json_str(settings, "kernel");
    if (json_object_get(settings, "type") && !is_hvm(settings) &&
        !member_is(settings, "type", "pv") && !member_is(settings, "type", "pvh"))
        machine_problem(machine, "the type \"%.32s\" is not pv, pvh or hvm",
                        json_str(settings, "type"));
    if (member_is(settings, "bios", "ovmf") || member_is(settings, "firmware", "ovmf") ||
        member_is(settings, "firmware", "uefi"))
        member_set_text(machine, "firmware", "uefi");
    if (is_enabled(settings, "viridian"))
        member_set_text(machine, "os", "windows");
    member_set_text(machine, "rtc", is_enabled(settings, "localtime") ? "local" : "utc");
    machine_adjust_clock(machine, is_enabled(settings, "localtime"),
                         json_str(settings, "rtc_timeoffset"));
    member_set_flag(machine, "tpm", is_enabled(settings, "vtpm"));
    if (!is_hvm(settings))
        machine_note(machine, "the guest was paravirtualized: its disk needs a boot loader and a "
                              "kernel with drivers for KVM");
    if (*kernel && !has_suffix(kernel, "hvmloader"))
        machine_note(machine, "the kernel %s is not imported: see boot.kernel in guest.conf(5)",
                     kernel);
    if (!is_enabled(settings, "viridian"))
        machine_note(machine, "the guest has no /dev/xvd* devices here: mount by UUID or label");
}

static void
note_losses(const json_t *settings, json_t *machine)
{
    static const char *const dropped[] = {
        "pci",
        "usbdev",
        "p9",
        "channel",
        "soundhw",
        "vsnd",
        "virtio",
        "vnuma",
        "cpus",
        "cap",
        "cpuid",
        "smbios",
        "maxmem",
        "device_model_args",
        "device_model_args_hvm",
    };
    for (size_t i = 0; i < ARRAY_SIZE(dropped); i++)
        if (is_enabled(settings, dropped[i]))
            machine_note(machine, "the setting %s is not imported", dropped[i]);
    if (!is_enabled(settings, "disk"))
        machine_note(machine, "the configuration has no disk");
}

static void
read_nic(const json_t *settings, const char *spec, json_t *machine)
{
    CLEANUP_FREE char *copy = strdup(spec);
    json_auto_t *nic = json_pack("{s:s, s:s}", "bridge", "xenbr0", "model", "rtl8139");
    for (char *rest = copy, *value; (value = strsep(&rest, ","));) {
        char *key = strsep(&value, "=");
        text_tidy(key);
        text_lower(key);
        if (value) {
            text_tidy(value);
            member_set_text(nic, key, value);
        } else if (*key && strcmp(key, "trusted") && strcmp(key, "untrusted")) {
            machine_problem(machine, "the vif \"%.200s\" is not a list of KEY=VALUE", spec);
        }
    }
    bool emulated = is_hvm(settings) && !member_is(nic, "type", "vif");
    machine_add_nic(machine, json_str(nic, "mac"),
                    emulated           ? json_str(nic, "model")
                    : is_hvm(settings) ? "netfront"
                                       : "virtio",
                    json_str(nic, "bridge"));
    if (json_object_get(nic, "vlan"))
        machine_note(machine, "the VLAN tag of a NIC is not imported: use a bridge in that VLAN");
    if (json_object_get(nic, "rate") || json_object_get(nic, "ip"))
        machine_note(machine, "rate= and ip= of a vif are not imported: see nic.N.limit and "
                              "nic.N.filter in guest.conf(5)");
}

static void
read_disk(const json_t *settings, const char *spec, json_t *machine)
{
    xl_read_disk(spec, is_hvm(settings), member_is(settings, "hdtype", "ahci"), machine);
}

static int
read_list(const json_t *settings, const char *key,
          void (*read_one)(const json_t *, const char *, json_t *), json_t *machine,
          struct why *why)
{
    const json_t *list = json_object_get(settings, key), *spec;
    size_t i;
    if (list && (!json_is_array(list) || json_array_size(list) > DEVICES_MAX))
        return WHY(why, BOT_ECONFIG, "%s must be a list in [ ] of at most %d strings", key,
                   DEVICES_MAX);
    json_array_foreach(list, i, spec) {
        if (!json_is_string(spec))
            return WHY(why, BOT_ECONFIG, "entry %zu of %s is not a string", i + 1, key);
        read_one(settings, json_string_value(spec), machine);
    }
    return 0;
}

/* The files have no fixed extension, and one with a syntax error should be reported as such. */
static bool
looks_like_xl(const char *text)
{
    regex_t setting;
    if (regcomp(&setting, "(^|[^a-z0-9._])(disk|vif|memory|vcpus)[^!-~]{0,32}\\+?=",
                REG_EXTENDED | REG_ICASE | REG_NOSUB))
        return false;
    bool found = !regexec(&setting, text, 0, NULL, 0);
    regfree(&setting);
    return found;
}

int
xl_read(const char *data, size_t size, const char *name, json_t **ret_machine, struct why *why)
{
    CLEANUP_FREE char *text = vmx_decode(data, size);
    json_auto_t *settings = json_object(), *machine = machine_new(name);
    if (!text || !looks_like_xl(text))
        return WHY(why, BOT_EMAGIC, "not an xl configuration");
    int error = xl_parse_settings(text, settings, machine, why);
    if (!error)
        error = read_size(settings, machine, why);
    if (!error)
        error = read_list(settings, "disk", read_disk, machine, why);
    if (!error)
        error = read_list(settings, "vif", read_nic, machine, why);
    if (error)
        return error;
    member_set_text(machine, "name", json_str(settings, "name"));
    machine_set_uuid(machine, json_str(settings, "uuid"));
    read_platform(settings, machine);
    note_losses(settings, machine);
    *ret_machine = json_incref(machine);
    return 0;
}

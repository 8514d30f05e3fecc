/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Names the settings of a .vmx file that the import drops.  A setting counts as important unless it
 * is listed here.  Values are never shown, as some are passwords.
 */
#include "import/read/vmx.h"

#include "base/scope.h"
#include "base/text.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#define KEYS_PER_NOTE 8
#define KEYS_MAX 400

/* Patterns for KEY=VALUE. */
/* clang-format off */
static const char *const harmless[] = {
    /* VMware's own records */
    ".encoding=*", "config.version=*", "virtualhw.productcompatibility=*", "extendedconfigfile=*",
    "nvram=*", "vc.uuid=*", "uuid.location=*", "uuid.action=*", "vm.createdate=*",
    "vm.lastpowerrequesttimestamp=*", "softpoweroff=*", "migrate.hostlog=*", "vmotion.*",
    "sched.swap.derivedname=*", "numa.autosize.*", "monitor.phys_bits_used=*", "hostcpuid.*",
    "guestcpuid.*", "usercpuid.*", "toolsinstallmanager.*", "tools.remindinstall=*",
    "guestos.detailed.data=*", "guestinfo.detailed.data=*", "vmxstats.filename=*", "*ctkenabled=*",
    "ethernet*.generatedaddressoffset=*", "ethernet*.dvs.*", "ethernet*.displayname=*",
    /* Its user interface */
    "gui.*", "msg.autoanswer=*", "powertype.*", "*.allowguestconnectioncontrol=*",
    /* Defaults */
    "*.shares=normal", "sched.*.min=0", "sched.mem.minsize=0", "sched.*.affinity=all",
    "sched.cpu.units=*", "sched.cpu.latencysensitivity=normal", "sched.*.throughputcap=off",
    "*.hotadd=false", "vhv.enable=false", "tools.synctime=false", "replay.supported=false",
    "chipset.onlinestandby=false", "evccompatibilitymode=false", "*.startconnected=true",
    "ethernet*.wakeonpcktrcv=false", "ethernet*.connectiontype=bridged", "scsi*.sharedbus=none",
    "remotedisplay.maxconnections=-1", "migrate.encryptionmode=opportunistic",
};

/* Settings that nearly every guest has. */
static const struct {
    const char *patterns[3], *note;
} common[] = {
    { { "*.pcislotnumber=*", "pcibridge*" },
      "pciSlotNumber: devices get other PCI addresses, so the names in /dev/disk/by-path change" },
    { { "svga.*" }, "svga: the display adapter is replaced" },
    { { "vmci*", "toolscripts.*", "tools.upgrade.policy=*" },
      "vmci, toolScripts: VMware Tools stop working; install qemu-guest-agent" },
    { { "usb*", "ehci*" }, "USB controllers and devices are not imported; usb=yes adds a tablet" },
};
/* clang-format on */

static bool
matches(const char *const *patterns, size_t count, const char *setting)
{
    for (size_t i = 0; i < count && patterns[i]; i++)
        if (!fnmatch(patterns[i], setting, FNM_CASEFOLD))
            return true;
    return false;
}

static bool
is_covered(const json_t *settings, const json_t *used, const char *key)
{
    char device[64], present[80];
    bool is_present = true;
    snprintf(device, sizeof device, "%.*s", (int)strcspn(key, "."), key);
    snprintf(present, sizeof present, "%s.present", device);
    (void)text_bool(json_str(settings, present), &is_present);
    return !is_present || json_object_get(used, key) ||
           (json_object_get(used, device) && json_object_get(settings, present));
}

/* Returns whether the key needs no further mention. */
static bool
explain(const char *key, const char *value, json_t *machine)
{
    char setting[256];
    snprintf(setting, sizeof setting, "%.200s=%.*s", key, (int)strcspn(value, "="), value);
    for (size_t i = 0; i < ARRAY_SIZE(common); i++) {
        if (matches(common[i].patterns, ARRAY_SIZE(common[i].patterns), setting)) {
            machine_note(machine, "%s", common[i].note);
            return true;
        }
    }
    return matches(harmless, ARRAY_SIZE(harmless), setting);
}

static void
note_keys(const char *const *keys, size_t count, json_t *machine)
{
    char list[KEYS_PER_NOTE * 68] = "";
    for (size_t i = 0, length = 0; i < count; i++, length = strlen(list))
        snprintf(list + length, sizeof list - length, "%s%.64s", i ? ", " : "", keys[i]);
    machine_note(machine, "settings that are not imported: %s", list);
}

static int
by_name(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

void
vmx_note_unused(json_t *settings, const json_t *used, json_t *machine)
{
    CLEANUP_FREE const char **keys = calloc(json_object_size(settings) + 1, sizeof *keys);
    size_t count = 0, left = 0;
    const char *key;
    const json_t *value;
    if (!keys) {
        machine_problem(machine, "out of memory");
        return;
    }
    json_object_foreach(settings, key, value)
        if (!is_covered(settings, used, key))
            keys[count++] = key;
    qsort(keys, count, sizeof *keys, by_name);
    for (size_t i = 0; i < count; i++)
        if (!explain(keys[i], json_str(settings, keys[i]), machine))
            keys[left++] = keys[i];
    for (size_t i = 0; i < left && i < KEYS_MAX; i += KEYS_PER_NOTE)
        note_keys(keys + i, MIN_OF(left - i, (size_t)KEYS_PER_NOTE), machine);
    if (left > KEYS_MAX)
        machine_note(machine, "%zu more settings are not imported", left - KEYS_MAX);
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/conf/guest_profile.h"

#include "base/scope.h"

#include <assert.h>
#include <string.h>

#define PC .machine = GUEST_MACHINE_PC
#define WINDOWS .emulated = true, .hv_timers = true

static const struct guest_profile profiles[] = {
    [GUEST_OS_LINUX] = { .linux_kernel = true },
    [GUEST_OS_WINDOWS] = { 0 }, /* without a version, only the Hyper-V enlightenments */
    [GUEST_OS_OTHER] = { 0 },
    [GUEST_OS_RHEL5] = { .linux_kernel = true, PC },
    [GUEST_OS_RHEL6] = { .linux_kernel = true, PC },
    [GUEST_OS_RHEL7] = { .linux_kernel = true },
    [GUEST_OS_RHEL8] = { .linux_kernel = true },
    [GUEST_OS_RHEL9] = { .linux_kernel = true, .cpu_level = 2 },
    [GUEST_OS_RHEL10] = { .linux_kernel = true, .cpu_level = 3 },
    [GUEST_OS_WINDOWS_XP] = { .emulated = true, PC, .nic = GUEST_NIC_RTL8139 },
    [GUEST_OS_WINDOWS_2003] = { .emulated = true, PC, .nic = GUEST_NIC_E1000 },
    [GUEST_OS_WINDOWS_2008] = { WINDOWS, .nic = GUEST_NIC_E1000 },
    [GUEST_OS_WINDOWS_7] = { WINDOWS, .nic = GUEST_NIC_E1000 },
    [GUEST_OS_WINDOWS_2012] = { WINDOWS, .nic = GUEST_NIC_E1000E },
    [GUEST_OS_WINDOWS_8] = { WINDOWS, .nic = GUEST_NIC_E1000E },
    [GUEST_OS_WINDOWS_2016] = { WINDOWS, .nic = GUEST_NIC_E1000E },
    [GUEST_OS_WINDOWS_10] = { WINDOWS, .nic = GUEST_NIC_E1000E },
    [GUEST_OS_WINDOWS_2019] = { WINDOWS, .nic = GUEST_NIC_E1000E },
    [GUEST_OS_WINDOWS_2022] = { WINDOWS, .nic = GUEST_NIC_E1000E },
    [GUEST_OS_WINDOWS_11] = { WINDOWS, .nic = GUEST_NIC_E1000E, .cpu_level = 2, .trusted = true },
    [GUEST_OS_WINDOWS_2025] = { WINDOWS, .nic = GUEST_NIC_E1000E, .cpu_level = 2 },
};

const struct guest_profile *
guest_profile(enum guest_os os)
{
    assert((size_t)os < ARRAY_SIZE(profiles));
    return &profiles[os];
}

bool
guest_os_is_windows(enum guest_os os)
{
    /* The versions of Windows are the last values of the enum. */
    return os == GUEST_OS_WINDOWS || os >= GUEST_OS_WINDOWS_XP;
}

void
guest_profile_apply(const struct guest_profile *profile, enum guest_machine_type machine,
                    struct guest_conf *conf)
{
    conf->machine = profile->machine;
    if (profile->trusted) {
        conf->firmware = GUEST_FIRMWARE_UEFI;
        conf->secure_boot = true;
        conf->tpm = true;
    }
    if (!profile->emulated)
        return;

    conf->rtc = GUEST_RTC_LOCAL;
    conf->rng = false;
    /* The tablet is on a USB 3 controller, for which Windows has a driver since e1000e's time. */
    conf->usb = profile->nic == GUEST_NIC_E1000E;

    /* The pc machine has neither SATA nor PCI Express, which e1000e needs. */
    bool pc = machine == GUEST_MACHINE_PC;
    enum guest_nic_model nic = pc && profile->nic == GUEST_NIC_E1000E ? GUEST_NIC_E1000
                                                                      : profile->nic;
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        conf->disks[n].bus = pc ? GUEST_BUS_IDE : GUEST_BUS_SATA;
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++)
        conf->nics[n].model = nic;
}

const struct guest_minimum *
guest_profile_minimum(const char *os)
{
    static const struct guest_minimum all[] = {
        { "windows-11", 2, 4, 64 },
        { "windows-10", 1, 2, 32 },
        { "windows-2016", 1, 2, 32 },
        { "windows-2019", 1, 2, 32 },
        { "windows-2022", 1, 2, 32 },
        { "windows-2025", 1, 2, 32 },
        { 0 },
    };

    for (const struct guest_minimum *least = all; os && least->os; least++)
        if (strcmp(least->os, os) == 0)
            return least;
    return NULL;
}

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * OS profiles: what "os = ..." in guest.conf stands for.  A profile chooses hardware for which the
 * system's installer has drivers.  It only changes defaults; a key in the file wins.
 */
#ifndef BOTELLA_HYPERVISOR_CONF_GUEST_PROFILE_H
#define BOTELLA_HYPERVISOR_CONF_GUEST_PROFILE_H

#include "hypervisor/conf/guest_conf.h"

struct guest_profile {
    bool linux_kernel;
    bool emulated;  /* has no virtio drivers, and keeps local time */
    bool trusted;   /* requires UEFI, Secure Boot and a TPM */
    bool hv_timers; /* uses Hyper-V's synthetic timers and interrupts */
    enum guest_machine_type machine;
    enum guest_nic_model nic; /* if 'emulated' */
    unsigned cpu_level;       /* needs x86-64-vN; 0: any CPU */
};

const struct guest_profile *guest_profile(enum guest_os os);

/* What the system's installer demands, by Microsoft's system requirements. */
struct guest_minimum {
    const char *os;
    unsigned cpus, memory_gib, disk_gib;
};

/* 'os' is the value of that key.  Returns NULL if nothing is known. */
const struct guest_minimum *guest_profile_minimum(const char *os);

/* Changes the defaults in 'conf' to those of 'profile'.  The buses and NICs suit 'machine', the
 * type that the guest really has; conf->machine becomes the default type, which the key overrides.
 */
void guest_profile_apply(const struct guest_profile *profile, enum guest_machine_type machine,
                         struct guest_conf *conf);

#endif

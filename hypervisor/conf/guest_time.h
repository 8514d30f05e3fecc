/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Time limits for a guest's QEMU (base/time_limit.h). */
#ifndef BOTELLA_HYPERVISOR_CONF_GUEST_TIME_H
#define BOTELLA_HYPERVISOR_CONF_GUEST_TIME_H

#include "base/time_limit.h"
#include "hypervisor/conf/guest_conf.h"

/* For QEMU to set up or free 'bytes' of the guest's memory. */
static inline uint32_t
guest_time_setup_ms(const struct guest_conf *conf, uint32_t base_ms, uint64_t bytes)
{
    bool is_pinned = conf->passthrough[0] || conf->memory_hugepages != GUEST_HUGEPAGES_NO;
    return time_limit_ms(base_ms, is_pinned ? TIME_LIMIT_PIN : TIME_LIMIT_MAP, bytes);
}

/* The same for all of it: QEMU starts or exits. */
static inline uint32_t
guest_time_start_ms(const struct guest_conf *conf, uint32_t base_ms)
{
    return guest_time_setup_ms(conf, base_ms, conf->memory_bytes);
}

/* For a step of a migration or of saving the memory, other than the copy itself. */
static inline uint32_t
guest_time_scan_ms(const struct guest_conf *conf, uint32_t base_ms)
{
    return time_limit_ms(base_ms, TIME_LIMIT_SCAN, conf->memory_bytes);
}

#endif

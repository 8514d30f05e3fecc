/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Screenshots of running guests. */
#ifndef BOTELLA_HYPERVISOR_MONITOR_GUEST_SCREEN_H
#define BOTELLA_HYPERVISOR_MONITOR_GUEST_SCREEN_H

#include "hypervisor/guest.h"

#define GUEST_SCREEN_BYTES_MAX (32u << 20)

struct guest_screen {
    uint8_t *png;
    size_t size;
    uint32_t width, height;
};

/* Without an error, 'screen->png' is the callee's to free. */
typedef void guest_screen_done(void *arg, int error, const struct guest_screen *screen,
                               const char *why);

/* 'done' is called exactly once, possibly before this returns. */
void guest_screenshot(struct guest *guest, guest_screen_done *done, void *arg);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a guest's run record says beside who has it (struct vmfs_lock's 'app', VMFS_LOCK_APP_BYTES of them):
 *
 *      0  version 1 | 1 wanted | 2 deaths | 3 unused | 4 wanted since, ns since 1970 | 12 uuid 16 | 28 wanted by 35
 */
#ifndef BOTELLA_VMFS_GUEST_GUEST_APP_H
#define BOTELLA_VMFS_GUEST_GUEST_APP_H

#include "vmfs/vmfs.h"
#include "vmfs/meta/vlock.h"

#define RUN_NAME "run.json"     /* the file whose lock is the record */

struct vmfs_guest_app {
    uint8_t uuid[16];
    uint8_t wanted;             /* enum vmfs_guest_wanted */
    uint8_t deaths;             /* of hosts in a row, each soon after the guest was started there */
    char by[VMFS_GUEST_BY_MAX + 1];
    int64_t since_ns;           /* of the wall clock */
};

/* A new record says nothing, and neither does one that was made anew after damage. */
bool vmfs_guest_app_is_written(const uint8_t *bytes);
/* Bytes of another version count as none: all zero. */
void vmfs_guest_app_decode(const uint8_t *from, struct vmfs_guest_app *ret_app);
void vmfs_guest_app_encode(const struct vmfs_guest_app *app, uint8_t to[VMFS_LOCK_APP_BYTES]);

/* The deaths in a row, one more now.  Clocks of hosts that differ make this count wrong by one or two, and nothing else. */
uint8_t vmfs_guest_app_deaths_next(const struct vmfs_guest_app *app);

#endif

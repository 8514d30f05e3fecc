/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Access to the guests' logs.  One thread does it in order, as the system disk may stall. */
#ifndef BOTELLA_HYPERVISOR_MONITOR_GUEST_LOGS_H
#define BOTELLA_HYPERVISOR_MONITOR_GUEST_LOGS_H

#include "hypervisor/guest.h"

/* Shortens its console log if that is too long. */
void guest_logs_trim(const struct guest *guest);
/* Deletes its two current logs, but no rotated ones. */
void guest_logs_discard(const struct guest *guest);
/* As logs_remove(). */
void guest_logs_remove(struct guest_host *host, const char *name);

struct log_look;

struct log_view {
    char *tail; /* ends with NUL */
    size_t size;
    off_t end;
    ino_t inodes[3]; /* of the QEMU program and both logs; 0: missing */
};

struct log_query {
    const char *guest;
    bool console; /* else the log of QEMU */
    off_t from;
    size_t max; /* bytes at its end */
    /* 'view' is NULL if the disk has not responded in time, or is known to stall; in the latter
     * case the call comes at once. */
    void (*done)(void *arg, struct log_view *view);
    void *arg;
};

/* '*handle' must be NULL, and is so again when 'done' is called. */
void guest_logs_look(struct guest_host *host, const struct log_query *query,
                     struct log_look **handle);
/* 'done' is not called.  '*handle' may be NULL, and the host may be closed. */
void guest_logs_cancel(struct log_look **handle);

#endif

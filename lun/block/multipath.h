/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A dm-multipath device and its effective settings.  They are read from the kernel, because
 * multipathd's built-in entries for many arrays override the "defaults" of multipath.conf.
 * An NVMe namespace counts as one too.  No command is sent to the LUN.
 */
#ifndef BOTELLA_LUN_BLOCK_MULTIPATH_H
#define BOTELLA_LUN_BLOCK_MULTIPATH_H

#include "base/err.h"

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#define MULTIPATH_PATHS_MAX 16
#define MULTIPATH_CONF "/etc/multipath.conf"
#define MULTIPATH_NEVER UINT_MAX
#define MULTIPATH_WHY_SIZE 512

/* Of each setting, the worst among the controllers of a fabric. */
struct multipath_nvme {
    char host_id[40]; /* "": PCI Express, which has no settings */
    char subsystem[224];
    bool has_two_hosts;
    bool gives_up;      /* ctrl_loss_tmo is finite */
    bool is_accessible; /* by a live controller, in a usable ANA state */
    unsigned keep_alive_s, fail_s, reconnect_s;
    char names[MULTIPATH_PATHS_MAX][24];
};

struct multipath {
    char name[128];
    char wwid[128];     /* "": multipathd has not created it */
    bool queues;        /* queue_if_no_path */
    char key_file[256]; /* a configuration file with a reservation_key, for whichever LUN */
    unsigned path_count, failed_count;
    dev_t paths[MULTIPATH_PATHS_MAX];
    bool failed[MULTIPATH_PATHS_MAX];
    bool is_nvme;
    struct multipath_nvme nvme;
};

/* The longest of all paths; 0 if their transport has none. */
struct multipath_timeouts {
    unsigned notice_s; /* until the iSCSI initiator notices a silent path */
    unsigned fail_s;   /* from then until its I/O fails, or MULTIPATH_NEVER */
};

/* Returns 0, -ENOTBLK if 'node' is no mapped device or namespace, or another error with 'why'. */
int multipath_read(const char *node, struct multipath *ret_map, char *why,
                   size_t why_size) BOT_CHECK_RESULT;
struct multipath_timeouts multipath_timeouts(const struct multipath *map);

/* If 'node' has queue_if_no_path and a path that has failed, switches that off.  While all paths
 * work the setting does no harm, and stays for the alarm to show.  Returns 1 if it has switched, 0,
 * or an error. */
int multipath_end_queueing(const char *node) BOT_CHECK_RESULT;

/* Whether a path has failed, or there is only one where there could be more. */
bool multipath_is_degraded(const struct multipath *map);

/* Whether its settings defeat fencing; 'why' (may be NULL) then has the cause and the remedy. */
bool multipath_is_unsafe(const struct multipath *map, char *why, size_t why_size);

#endif

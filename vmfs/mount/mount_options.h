/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What mount.botella is asked to do: its command line, the options of mount(8), the host's configuration. */
#ifndef BOTELLA_VMFS_MOUNT_MOUNT_OPTIONS_H
#define BOTELLA_VMFS_MOUNT_MOUNT_OPTIONS_H

#include "base/err.h"

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define MOUNT_ZONES_MAX 16

/* Exit codes of mount(8). */
enum { MOUNT_OK = 0, MOUNT_USAGE = 1, MOUNT_SYSTEM = 2, MOUNT_FAILED = 32 };

struct mount_options {
    const char *source, *dir;
    const char *shown;                      /* what was asked for, if it was a label or UUID, and so the mount's name; else NULL */
    char *found;                            /* where that is */
    bool read_only, foreground, debug, fake, verbose, sloppy, help, version;
    bool remount;                           /* it is mounted, and 'given' is to change: remount.h */
    bool rejoin;                            /* it is mounted again when it was lost: then with 'given' */
    bool standalone;                        /* no botellad relays lock requests or mounts it again */
    bool range_locks;                       /* the default, said aloud: those of fcntl(2) hold between hosts */
    bool trust_fua;                         /* struct lun_options */
    bool no_xcopy;                          /* accepted, without effect */
    bool local_locks;                       /* they stay in the kernel, QEMU's image locks included */
    char *given;                            /* what all -o said, joined by commas */
    char *host_name, *host_id;              /* of this host; host_id as text */
    uint8_t host_uuid[16];
    char *zones[MOUNT_ZONES_MAX + 1];       /* NULL at the end */
    unsigned zone_count;
    bool zones_given;                       /* on the command line: those of the configuration do not count */
    char *run_dir, *ctl;                    /* where sockets are; path of the control socket */
    char *state_dir;                        /* of the cluster's host; NULL: it is none */
    char *initiator, *secret_file;          /* iSCSI */
    char *filter;                           /* of the LUN, for tests */
    char *watchdog;                         /* a device, "off" or NULL: any */
    uint64_t suspend_ms;                    /* how long to wait for a LUN that is away */
    unsigned data_threads;                  /* 0: default */
    uint32_t timeout_ms;                    /* of each I/O; 0: default */
    const char *resume;                     /* for supervisor_take(): this daemon goes on after another one; NULL: it mounts */
    const char *lost;                       /* for rejoin_check(): this mount replaces a dead one; else NULL */
    char kernel[1024];                      /* options for the kernel: nosuid, noexec ... */
};

/* Reads the command line.  On -EINVAL a message is in 'why'. */
int mount_options_parse(int argc, char **argv, struct mount_options *ret_options, char *why, size_t why_size)
    BOT_CHECK_RESULT;
/* Adds who this host is, from botella.conf and cluster.conf, where the command line does not say it. */
int mount_options_configure(struct mount_options *options, char *why, size_t why_size) BOT_CHECK_RESULT;
/* Looks where the volume is, if 'source' says what is on it.  The mount goes on to be called so: then `mount -a` sees that it is there. */
int mount_options_find(struct mount_options *options, char *why, size_t why_size) BOT_CHECK_RESULT;
/* Stores the absolute paths, as the daemon changes its directory, and creates the run directory.  'options' may then point to 'source'. */
int mount_options_resolve(struct mount_options *options, char source[PATH_MAX], char dir[PATH_MAX], char *why, size_t why_size)
    BOT_CHECK_RESULT;
void mount_options_usage(void);
void mount_options_clear(struct mount_options *options);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * This host: where its files are, who it is, and the cluster it belongs to.
 *
 * /etc/botella/botella.conf is this host's own:
 *
 *      host = alpha                        its name in the roster
 *      uuid = 77c1...                      made when it joined
 *      run-dir = /run/botella              sockets
 *      state-dir = /var/lib/botella        tokens, run time state that survives a restart
 *      corosync-dir = /etc/corosync        where corosync.conf and authkey go; empty: they are not written
 *      listen = 0.0.0.0                    address the channel and the ping listen on; default: all
 *      network-lease = on                  on, required, off: daemon/local/net_lease.h
 *      accel = auto                        auto, kvm, tcg: daemon/local/guests_qemu.h
 *      scan = 10.0.0.5, 10.0.1.5           where volumes are looked for, besides on block devices: vmfs/volume/find.h
 *
 * Everything can be moved: the environment variable BOTELLA_ROOT (or --root) is put before every default path, so
 * hosts in mount namespaces, tests and packages' build trees work without touching the real ones.
 */
#ifndef BOTELLA_CLUSTER_HOST_H
#define BOTELLA_CLUSTER_HOST_H

#include "cluster/roster.h"

#define HOST_PATH_SIZE 256

enum host_lease { HOST_LEASE_ON, HOST_LEASE_REQUIRED, HOST_LEASE_OFF };

struct host {
    char conf_dir[HOST_PATH_SIZE];      /* /etc/botella: botella.conf, cluster.conf, pki/, cluster.key */
    char run_dir[HOST_PATH_SIZE];
    char state_dir[HOST_PATH_SIZE];
    char corosync_dir[HOST_PATH_SIZE];  /* "" = not ours to write */
    char listen[ROSTER_ADDRESS_SIZE];   /* "" = all */
    enum host_lease network_lease;
    char accel[8];                      /* in lower case; "" = not set */
    char scan[512];                     /* "" = nowhere */
    char name[ROSTER_NAME_SIZE];        /* "" = belongs to no cluster yet */
    char uuid[ROSTER_UUID_SIZE];
    struct roster *roster;              /* NULL without cluster */
    const struct roster_host *self;     /* in 'roster'; NULL if we are not in it (any more) */
};

/* Fills '*host' with the default paths below 'root' (NULL: $BOTELLA_ROOT, or "").  No files are read.  Returns 0 or
 * -ENAMETOOLONG. */
int host_init(struct host *host, const char *root) BOT_CHECK_RESULT;

/* Reads botella.conf and cluster.conf.  Returns 0; -ENOENT if there is no botella.conf (the host belongs to no
 * cluster); another errno value or BOT_ECONFIG: '*why' tells. */
int host_read(struct host *host, struct conf_error *why) BOT_CHECK_RESULT;

/* Reads cluster.conf again.  On failure the old roster stays. */
int host_reread_roster(struct host *host, struct conf_error *why) BOT_CHECK_RESULT;

/* Takes 'roster' (taken over) as the new one, in memory only.  Pointers into the old one are no longer valid. */
void host_set_roster(struct host *host, struct roster *roster);

/* Writes botella.conf (mode 0644), with comments.  Returns 0 or a negative error. */
int host_write(const struct host *host) BOT_CHECK_RESULT;

/* Frees what 'host' owns (not itself). */
void host_clear(struct host *host);

/* Writes the path of file 'name' in a folder of the host ("%s/%s") into 'to'; returns 'to'; cut paths assert. */
const char *host_path(const char *folder, const char *name, char *to, size_t size);

/* "on", "required", "off". */
const char *host_lease_name(enum host_lease lease);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * By which path a guest's data comes, and how long the guest will be down.
 *
 *                      while it runs        when it is off
 *      LUN is here     LUN                  LUN
 *      VMFS-5, NFS     its files by HTTPS   its files by HTTPS
 *      VMFS-6          export of a snapshot its files by HTTPS
 *      vSAN            none                 export
 *
 * An export has whole disks, so there is only one warm pass.  If one disk needs it, all take it.
 */
#ifndef BOTELLA_IMPORT_VSPHERE_ROUTE_H
#define BOTELLA_IMPORT_VSPHERE_ROUTE_H

#include "import/esx/lvm.h"
#include "import/vsphere/guest.h"

#define ROUTE_SHORT_MS UINT64_C(15000) /* an outage, or a warm pass, that is short */

struct route {
    bool is_warm;          /* this command takes snapshots */
    bool exports_snapshot; /* warm passes need that */
    bool has_no_files;     /* it is on vSAN */
    uint64_t bytes;        /* that its copy takes at most */
    uint64_t cold_ms;      /* an estimate for copying all of it */
    uint64_t downtime_ms;  /* an estimate for this command, without shutdown and boot */
};

/* As of the last refresh. */
struct route route_plan(const struct remote *remote);
/* Estimates how long it takes to download what the guest has written since its last snapshot;
 * 0 if vSphere does not say. */
uint64_t route_backlog_ms(const struct remote *remote);
/* Writes a duration in words; returns 'to'. */
const char *route_format_ms(uint64_t ms, char to[32]);

/* The block devices of one datastore, as struct datastore_source names them. */
struct lun_devices {
    char first[PATH_MAX];
    char others[ESX_EXTENTS_MAX * PATH_MAX];
};

/* Whether this host has the LUNs of the datastore, by the option "luns" or else by their names. */
bool route_find_lun(const struct remote *remote, const json_t *store, struct lun_devices *devices);
/* Checks that each entry of such a 'map' names exactly one datastore. */
int route_check_luns(json_t *objects, const char *map, struct why *why) BOT_CHECK_RESULT;

#endif

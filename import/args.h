/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the importer is to do.  These are the arguments of the call "import" or "inspect", or those
 * that the move from vSphere makes up for one of its passes (import/vsphere/pass.h).
 *
 * All members are borrowed.  A text that was not given is "", never NULL.
 */
#ifndef BOTELLA_IMPORT_ARGS_H
#define BOTELLA_IMPORT_ARGS_H

#include <jansson.h>
#include <stdbool.h>

/* Tells which import has made a guest.  Its UUID cannot, as clones in VMware may share that.  With
 * this prefix, the file is moved and deleted with the guest. */
#define IMPORT_MARK_NAME ".snapshot-.imported"

struct import_args {
    /* What is read. */
    const char *source;  /* an absolute path, or a URL of VSPHERE_SCHEME */
    const char *extents; /* the other LUNs of a VMFS datastore, separated by commas */
    const char *allow;   /* other folders that may hold disks, separated by commas */
    const char *guest;   /* the name or path of the one guest to take */
    bool all;            /* take all guests of the source */
    const json_t *only;  /* if this is an array, 'all' takes just the guests that it names */
    bool ignore_locks;   /* read files that ESXi has locked */

    /* Where it goes. */
    const char *mount_point; /* of the volume */
    const char *socket;      /* the volume's control socket */
    const char *botellad;    /* its socket */
    json_t *uuids;           /* of the cluster's guests; the importer adds each new one */
    const json_t *level;     /* as in struct plan_options (import/plan.h) */

    /* How the guest is defined. */
    const char *name; /* "": derived from its name in the source */
    /* An object with the options that a warm copy stores for later passes: "network", "conf",
     * "new_identity" and "generic".  Other members are ignored. */
    json_t *options;
    const char *mark; /* for IMPORT_MARK_NAME in its folder; NULL: none */

    /* What is done.  Without 'warm', 'cutover' and 'abandon', the import is cold. */
    bool warm;      /* copy a running guest up to its last snapshot, and publish nothing */
    bool cutover;   /* finish a warm copy, and publish it */
    bool abandon;   /* remove a warm copy */
    bool dry_run;   /* check and report, but write nothing */
    bool plan_only; /* with 'dry_run': do not open the disks either */
    bool replaces;  /* with 'plan_only': the guest that has its name will have been deleted */
    bool streams;   /* the disks are not read from their files; see struct job_hooks */
    bool virtio;    /* install virtio drivers */
    bool verify;    /* compare the whole disks with the source after the copy */
};

/* The result borrows from 'call', the arguments of the verb with the additions of botellad. */
struct import_args import_args_parse(json_t *call);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The arguments of a call for a vSphere server.  botellad has checked that they fit together. */
#ifndef BOTELLA_IMPORT_VSPHERE_ARGS_H
#define BOTELLA_IMPORT_VSPHERE_ARGS_H

#include "import/args.h"
#include "import/vsphere/client.h"
#include "import/vsphere/estate.h"

/* What the call does with each selected guest. */
enum batch_goal {
    GOAL_INSPECT, /* describe it */
    GOAL_WATCH,   /* as GOAL_ABANDON, if its snapshots fill a datastore */
    GOAL_IMPORT,  /* copy it while it is off, and change nothing in VMware */
    GOAL_WARM,    /* copy it from snapshots while it runs */
    GOAL_CUTOVER, /* shut it down, finish the copy, and start that */
    GOAL_ABANDON, /* delete the snapshots and the warm copy, unless the cutover has begun */
    GOAL_REVERT,  /* the same, and undo a cutover */
};

struct batch_args {
    enum batch_goal goal;
    struct vsphere_server server;
    struct estate_selection selection;
    struct import_args import; /* those that any import has; each pass derives its own from them */
    uint64_t shutdown_ms;      /* how long each guest may take to shut down in VMware */
    bool cold;                 /* a cutover takes no snapshot, and copies after the shutdown */
    bool no_start;             /* a cutover does not start the copy */
};

/* The result borrows from 'call'. */
struct batch_args batch_args_parse(json_t *call);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Decides what to do next with one guest, from what both sides show now.  No I/O.
 *
 * Whatever was interrupted, and whoever has interfered:
 *
 *  - The copy is started only while the original is off and disconnected, and the original only
 *    while the copy is stopped and disconnected.
 *  - A copy is built on, started or reported only with proof that it has the original's data.
 *  - A copy that may have run is never deleted.
 *  - A guest that was to move warm is not copied from the start while it is down, unless that is
 *    quick.
 */
#ifndef BOTELLA_IMPORT_VSPHERE_STEP_H
#define BOTELLA_IMPORT_VSPHERE_STEP_H

#include "import/vsphere/estate.h"
#include "import/vsphere/journal.h"

enum aim {
    AIM_IMPORT, /* these five are the goals of import/vsphere/args.h */
    AIM_WARM,
    AIM_CUTOVER,
    AIM_ABANDON,
    AIM_REVERT,
    AIM_RESTORE, /* one of the first three has failed: the guest shall run in VMware as before */
    AIM_RESUME,  /* a revert has failed: it shall run here as before */
};

/* The guest that a cutover has published here. */
enum copy {
    COPY_NONE,
    COPY_FRESH,   /* it has never run */
    COPY_STOPPED, /* it may have data of its own */
    COPY_WANTED,  /* it should run, but is not known to */
    COPY_RUNS,
};

/* Whether that was made from the data that the original has now. */
enum proof { PROOF_NONE, PROOF_SAME, PROOF_DIFFERS };

/* The unpublished copy of the warm passes. */
enum warmth {
    WARM_NONE,
    WARM_STALE, /* nothing proves what it holds */
    WARM_BEGUN, /* no pass has completed it */
    WARM_USABLE,
};

struct sight {
    /* The original. */
    enum estate_power power; /* unknown if vCenter has lost its host, or asks a question */
    bool may_be_stopping;    /* it is on, but has been asked to shut down */
    bool is_connected;       /* a NIC connects at power on */
    bool is_cut_off;         /* a NIC that this move has disconnected still is */
    bool is_unplugged;       /* it has booted again, without a NIC that was connected by hand */
    bool has_snapshots;      /* of this move, or a delta that they have left */

    /* This side. */
    enum copy copy;
    enum proof proof;
    enum warmth warmth;
    bool is_quick; /* copying all of it would be no long outage */

    /* The journal; see there. */
    enum journal_state state;
    bool has_origin, was_running, was_asked, has_started, was_serving, has_retired;

    /* The command: its options, and what it has done. */
    bool cold, no_start;
    bool is_checked;     /* STEP_CHECK has passed */
    bool has_copied;     /* the warm passes have ended, or a plain import has */
    bool has_seen_off;   /* since it has begun or continued the cutover */
    bool has_shut_down;  /* it was on before that */
    bool has_powered_on; /* the original */
    bool is_retired;     /* the copy has the keys that keep it from its networks */
};

enum action {
    STEP_DONE,
    STEP_REFUSE,
    STEP_CHECK, /* that all later steps can succeed */

    /* In VMware. */
    STEP_SHUT_DOWN, /* begins the cutover, and returns when the original is off */
    STEP_AWAIT_OFF,
    STEP_DISCONNECT,
    STEP_RECONNECT,
    STEP_POWER_ON,
    STEP_PLUG_IN,
    STEP_DELETE_SNAPSHOTS,

    /* Copying. */
    STEP_COPY_WARM, /* takes snapshots */
    STEP_COPY_REST, /* this one and the next publish the copy */
    STEP_COPY_ALL,
    STEP_COMPARE,
    STEP_DROP_WARM,

    /* The copy. */
    STEP_START, /* and as STEP_FINISH */
    STEP_STOP,
    STEP_RETIRE,
    STEP_REINSTATE, /* undoes that */
    STEP_DISCARD,   /* into the recycle bin */

    /* Only the journal. */
    STEP_FALL_BACK, /* to JOURNAL_COPYING */
    STEP_FINISH,    /* JOURNAL_MOVED */
    STEP_TURN_BACK, /* JOURNAL_REVERTING */
    STEP_FORGET,
};

enum refusal {
    REFUSAL_UNKNOWN_POWER,
    REFUSAL_CUTOVER_BEGUN,
    REFUSAL_REVERT_BEGUN,
    REFUSAL_RUNNING,   /* a plain import needs it off */
    REFUSAL_RESTARTED, /* somebody has started the original during the cutover */
    REFUSAL_DIVERGED,  /* each side may have data that the other lacks */
    REFUSAL_COPY_GONE,
    REFUSAL_LONG_OUTAGE,
};

struct step {
    enum action action;
    enum refusal refusal; /* for STEP_REFUSE */
};

struct step step_next(enum aim aim, const struct sight *sight);

#endif

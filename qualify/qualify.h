/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * `botella qualify`: tests an array and some hosts on a spare LUN.
 *
 * One thread of one botellad gives steps to the hosts, where botella-qualify carries them out
 * (step.h), and compares what different hosts have seen.  While hosts are fenced and paths are cut,
 * the test volume is hidden from botellad, so failover does not react.
 */
#ifndef BOTELLA_QUALIFY_QUALIFY_H
#define BOTELLA_QUALIFY_QUALIFY_H

#include "base/op.h"

#define QUALIFY_NAME "botella-qualify" /* of the test volume and the test guest */
#define QUALIFY_GUEST_DISK "8M"

struct qualify {
    struct op op;  /* its result is the report; its reason also says what a check has shown */
    json_t *hosts; /* their names */
    /* Makes all 'calls' at once, and waits.  Each is { host, args } for a step, or { verb, args },
     * and gets "result", or "error" and "message". */
    void (*call)(struct qualify *qualify, json_t *calls);

    bool by_intents;
    bool by_cable, is_unattended; /* the administrator fails the paths; and has not done so */
    char uuid[40];                /* of the test volume; "": none was made */
    bool shared;                  /* botellad has seen that volume */
    bool is_repeating;            /* the present check, after a stall */
    long long stalled_ms;         /* the longest that a host has stood still during it */
    long long longest_pause_ms;   /* of a write, during a fence or without a path */
};

/* Blocks.  Returns 0 with a report, whatever its verdict, or a negative error with 'why'. */
int qualify_run(struct qualify *qualify);

#endif

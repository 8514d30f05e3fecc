/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Moves one guest from vSphere, or back: it looks at both sides, does what import/vsphere/step.h
 * decides, and looks again.  If that fails, the same loop returns the guest to where it ran.
 */
#ifndef BOTELLA_IMPORT_VSPHERE_MOVE_H
#define BOTELLA_IMPORT_VSPHERE_MOVE_H

#include "import/vsphere/guest.h"

struct outcome {
    json_t *report;   /* the guest's entry in the result, or NULL if there is nothing to say */
    const char *runs; /* here, vmware, both or nowhere; NULL: unknown */
    bool has_changed; /* something at either side, or the guest is down */
};

/* The caller releases the report.  An error leaves none. */
int move_run(struct remote *remote, enum batch_goal goal, struct outcome *outcome) BOT_CHECK_RESULT;
/* Only checks, as of the last refresh.  If the guest would be copied, its report has its "conf". */
int move_preview(struct remote *remote, enum batch_goal goal,
                 struct outcome *outcome) BOT_CHECK_RESULT;

/* Compares the baseline of a guest that move_run() has moved (import/baseline.h), if it has one,
 * and adds that to its 'report'.  The outcome has none. */
int move_confirm(struct remote *remote, json_t *report, struct outcome *outcome) BOT_CHECK_RESULT;

#endif

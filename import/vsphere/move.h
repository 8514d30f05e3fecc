/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Moves one guest from vSphere, or back, through the states of import/vsphere/journal.h.
 *
 * The original is off and disconnected before the copy is published.  On the way back, the copy is
 * off and disconnected before the original is restored.
 */
#ifndef BOTELLA_IMPORT_VSPHERE_MOVE_H
#define BOTELLA_IMPORT_VSPHERE_MOVE_H

#include "import/vsphere/guest.h"

/* Each sets '*report', which must be NULL, to the guest's entry in the result, unless there is
 * nothing to say.  The caller releases it, also after an error. */
int move_forward(struct remote *remote, json_t **report) BOT_CHECK_RESULT;
/* Without 'reverts', it refuses a guest whose cutover has begun. */
int move_back(struct remote *remote, bool reverts, json_t **report) BOT_CHECK_RESULT;

#endif

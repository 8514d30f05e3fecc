/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One run of the importer for a guest in vSphere.  Each disk is read from its LUN if this host has
 * that, and otherwise by HTTPS. */
#ifndef BOTELLA_IMPORT_VSPHERE_PASS_H
#define BOTELLA_IMPORT_VSPHERE_PASS_H

#include "import/vsphere/guest.h"

enum pass_kind {
    PASS_PLAN,    /* a dry run that opens no disk */
    PASS_WARM,    /* brings the warm copy of a running guest up to its last snapshot */
    PASS_CUTOVER, /* finishes the warm copy of a guest that is off, and publishes it */
    PASS_COLD,    /* copies all of a guest that is off, and publishes it */
};

/* Releases '*report', and sets it to the guest's entry in the result of import_run(), or to NULL
 * after an error. */
int pass_run(struct remote *remote, enum pass_kind kind, json_t **report) BOT_CHECK_RESULT;

#endif

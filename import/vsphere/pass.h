/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One run of the importer for a guest in vSphere, by the paths of import/vsphere/route.h. */
#ifndef BOTELLA_IMPORT_VSPHERE_PASS_H
#define BOTELLA_IMPORT_VSPHERE_PASS_H

#include "import/vsphere/guest.h"

enum pass_kind {
    PASS_PLAN,    /* a dry run that opens no disk */
    PASS_WARM,    /* brings the warm copy of a running guest up to its last snapshot */
    PASS_CUTOVER, /* finishes the warm copy of a guest that is off, and publishes it */
    PASS_COLD,    /* copies all of a guest that is off, and publishes it */
    PASS_COMPARE, /* only for pass_compare() */
};

/* It takes the guest as of the last refresh, and fails with -EAGAIN if that is outdated.  After
 * success, '*report' is replaced by the guest's entry in the result of import_run(), if any. */
int pass_run(struct remote *remote, enum pass_kind kind, json_t **report) BOT_CHECK_RESULT;

/* Compares a guest that is off with the disks in 'folder', likewise.  -EILSEQ: they differ. */
int pass_compare(struct remote *remote, const char *folder) BOT_CHECK_RESULT;

#endif

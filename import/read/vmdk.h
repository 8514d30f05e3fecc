/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Checks a VMDK descriptor against what qemu-img has made of it.  qemu-img leaves out the extent
 * lines that it does not understand, and reads zeros after the end of a file.
 */
#ifndef BOTELLA_IMPORT_READ_VMDK_H
#define BOTELLA_IMPORT_READ_VMDK_H

#include "import/machine.h"
#include "import/why.h"

/* Appends {bytes, offset} to 'lines' for each extent line of 'text', which is overwritten. */
int vmdk_read_lines(char *text, json_t *lines, struct why *why) BOT_CHECK_RESULT;

/* Runs in a jail.  'args' is {path, extents, skipped}: the descriptor, its extents as qemu-img
 * lists them, and how many of the first are repetitions.  There is no result. */
int vmdk_check(const json_t *args, json_t **ret_result, struct why *why) BOT_CHECK_RESULT;

#endif
